/* replay.h - sends the current values to a new subscription. A replay is paced and never dropped:
 * it fills at most a quarter of the session's queue, inbox or quota. It skips the paths whose live
 * values the session has received since it subscribed, so an old value never follows a newer one.
 * Memory: a cursor per replaying session, and a hash of each such path; MEMORY_TABLES. */
#ifndef WEFT_MESH_EMIT_SUBSCRIPTIONS_REPLAY_H
#define WEFT_MESH_EMIT_SUBSCRIPTIONS_REPLAY_H

#include "mesh/emit/records.h"

/* This module's part of struct emitter. */
struct replays {
    struct list ready, blocked, late;
    uint64_t round_ns, blocked_ns;
    uint64_t late_until_ns; /* until then, some subscription may be stale */
    uint32_t budget;        /* left in the round */
};

/* Prepares a session for replay_expect. Returns false without memory. */
bool replay_reserve(struct emitter *emitter, struct recipient *recipient);

/* Notes that the subscription gets a replay, or a new one, after its reply. */
void replay_expect(struct emitter *emitter, struct emit_subscription *subscription);

/* Starts that replay, if there is one (NULL: none). With wants_end, SNAPSHOTS_SENT follows the
 * session's replays. */
void replay_start(struct emitter *emitter, struct recipient *recipient,
                  struct emit_subscription *subscription, bool wants_end);

void replay_cancel(struct emitter *emitter, struct emit_subscription *subscription);

/* Frees the state of a session whose replays have all been cancelled. */
void replay_clear(struct emitter *emitter, struct recipient *recipient);

/* Removes the replayed values of the path that still wait in the inbox. */
void replay_withdraw(struct emitter *emitter, struct recipient *recipient, struct span path);

/* Records that the session receives a live value of the path. is_overtaking: not by its inbox. */
void replay_supersede(struct emitter *emitter, struct recipient *recipient, struct span path,
                      bool is_overtaking);

/* Replays a retained value that has just been stored, if the subscription's barrier did not wait
 * for it and the session has not received its message. */
struct retained_value;
void replay_late_value(struct emitter *emitter, struct emit_subscription *subscription,
                       const struct retained_value *value);

/* Queues a retained message as a replayed value of the subscription, behind the live messages. */
void replay_message(struct emitter *emitter, const struct emit_subscription *subscription,
                    struct emit_message *message);

/* Replays the retry of a retained message whose first attempt was delivered, but not stored, if the
 * session has subscribed in between. In doubt it replays the message too. */
struct selector_node;
void replay_retry(struct emitter *emitter, const struct recipient *recipient,
                  const struct selector_node *matches, struct emit_message *message);

/* Records a value that a connected session may not read only because grants are suspended. If it
 * may read the path afterwards, it gets the latest one at level 0. Beyond half of memory.inboxes, a
 * subscription that matches the path is replayed instead. The clearing of a retained message is
 * kept until memory.inboxes is full, and then reported as a loss, which disconnects an MQTT client.
 *   message  a retained one, which may not be stored yet; nullptr: the topic's value */
void replay_note_missed(struct emitter *emitter, struct recipient *recipient, struct span path,
                        struct emit_message *message);

/* Continues the replays of a session that can receive again. */
void replay_wake(struct emitter *emitter, struct recipient *recipient);

/* Sends within this millisecond's budget. */
void replay_update(struct emitter *emitter);

#endif
