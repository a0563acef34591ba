/* window.h - the messages that this node has accepted and not yet handed to all destinations, the
 * replies to their publishers, and the keys of level 2.
 *
 *     window_add -> unrouted -> routing.h -> window_release, once per destination -> reply
 *
 * Memory: the pool of emit_message.h; the keys in MEMORY_TABLES. */
#ifndef WEFT_MESH_EMIT_PUBLISH_WINDOW_H
#define WEFT_MESH_EMIT_PUBLISH_WINDOW_H

#include "mesh/emit/recovery/routing_pause.h"
#include "mesh/emit/state.h"

enum { WINDOW_KEYS_OF_SESSION_MAX = 65536 }; /* one for each packet identifier of MQTT */

/* The member of a group that a level 2 message is sent to. It is replicated with the key, so that a
 * retry through another node goes to the same member, which alone knows whether it has arrived. */
struct window_choice {
    struct list_node of_key;
    uint64_t group;
    struct session_id member;
    uint8_t level;
};

/* A publisher's level 2 key, until an ACK releases it. */
struct window_key {
    struct list_node of_recipient;
    struct list choices;
    uint64_t key;
    struct window_entry *entry; /* the newest EMIT with the key; NULL: it has ended */
    uint64_t origin, seq;       /* of its message; origin 0: it has succeeded */
    uint64_t version;           /* of the recipient when it was added */
    uint64_t digest;            /* of its message's path and value; 0: unknown */
    uint32_t connection;        /* of the recipient, that has used it last */
    uint32_t dropped;
    uint32_t number;
    bool may_be_released;   /* it was restored after a crash, which may have lost its release */
    bool has_served_groups; /* the attempt at `origin` has, or will unless that node fails */
};

void window_init(struct emitter *emitter);
void window_clear(struct emitter *emitter);

static inline bool window_is_full(const struct emitter *emitter)
{
    return emitter->window.entries.count >= emitter->env.context->config->emit_window ||
           emitter->window.bytes >= EMIT_WINDOW_BYTES_MAX;
}

/* Adds an entry that takes a reference to the message, if there is one. It waits for one
 * window_release, which routing makes after window_enqueue. */
struct window_entry *window_add(struct emitter *emitter, struct emit_message *message,
                                uint64_t seq);
void window_enqueue(struct emitter *emitter, struct window_entry *entry);

/* Makes the entry a publisher's. With is_awaited, its connection gets EMITTED or ERROR. */
void window_set_owner(struct window_entry *entry, struct recipient *recipient, uint64_t correlation,
                      bool is_awaited);

/* Queues a message for another member of the group than `member`. */
struct window_entry *window_reassign(struct emitter *emitter, struct emit_message *message,
                                     uint64_t group, uint8_t level, struct session_id member);

/* Ends one wait of the entry. After the last one, replies and frees it. */
void window_release(struct emitter *emitter, struct window_entry *entry);

/* Sends EMITTED. */
void window_send_result(struct emitter *emitter, struct session *session, uint64_t correlation,
                        struct emit_result result);

/* Returns whether the failure of an EMIT that awaits no reply is reported: one per second is. */
bool window_may_report(struct emitter *emitter, struct recipient *recipient);

/* Finds, adds (NULL at the limit or without memory) and removes a key. */
struct window_key *window_find_key(const struct emitter *emitter, const struct recipient *recipient,
                                   uint64_t key);
struct window_key *window_add_key(struct emitter *emitter, struct recipient *recipient,
                                  uint64_t key);
void window_remove_key(struct emitter *emitter, struct recipient *recipient,
                       struct window_key *key);

void window_add_choice(struct emitter *emitter, struct window_key *key,
                       struct window_choice choice);

/* Returns the member that the first attempt with that key (NULL: none) has chosen, or NULL. */
const struct window_choice *window_find_choice(const struct window_key *key, uint64_t group);

/* Forgets that member, because the entry goes to another one. */
void window_revoke_choice(struct emitter *emitter, const struct window_entry *entry,
                          uint64_t group);

/* Returns the key of a publisher's entry, unless it has since been used for another message. */
struct window_key *window_key_of(const struct emitter *emitter, const struct window_entry *entry);

/* Refuses the recipient's unrouted messages whose keys were added after that version, and its level
 * 1 messages behind them. The client resends those too, and they must not overtake its retries. */
void window_cancel_unrouted(struct emitter *emitter, struct recipient *recipient, uint64_t version);

/* Returns whether window_leave_behind would leave a group's message without a replica. */
bool window_has_group_messages(const struct emitter *emitter, const struct recipient *recipient);

/* Prepares a session for its next host, which must not give groups a second copy of the level 2
 * messages that this node is still routing for it. O(window), if there are any. */
void window_leave_behind(struct emitter *emitter, struct recipient *recipient);

/* Counts and logs messages, if any, that a session's replicas no longer protect. */
void window_report_left_behind(struct emitter *emitter, struct session_id session,
                               uint32_t messages);

/* Lets the messages that an inbox passes to other members of its groups go on without it, because
 * its positions are about to change. They also stay in that inbox, and may thus repeat. */
void window_detach_reassignments(struct emitter *emitter, struct recipient *recipient);

/* Stops the pending retained writes of a session that continues elsewhere, where they could replace
 * later ones. O(pending writes). */
void window_withdraw(struct emitter *emitter, struct session_id sender);

/* Does that for all connections that have ended, after a stall in which their clients may have
 * written newer values through other nodes. */
void window_withdraw_abandoned(struct emitter *emitter);

/* Returns the oldest unrouted entry, or NULL if there is none or it must wait. */
static inline struct window_entry *window_next_routable(const struct emitter *emitter)
{
    struct window_entry *entry = EMIT_ITEM(emitter->window.unrouted.first, window_entry, queued);
    if (entry == NULL || routing_pause_holds_messages(emitter))
        return NULL;
    if (entry->ticket == 0)
        return entry;
    return entry->ticket <= emitter->gate.committed && entry->seq > emitter->gate.held_seq ? entry
                                                                                           : NULL;
}

/* Records that no member of the entry's group has space for its message. */
void window_drop_for_group(struct emitter *emitter, struct window_entry *entry);

/* Numbers a message that this node accepts, whether or not it enters the window. */
static inline uint64_t window_next_seq(struct emitter *emitter)
{
    return ++emitter->window.seq;
}

/* Takes the entry from window_next_routable. It is `routing` until window_end_routing. */
static inline void window_begin_routing(struct emitter *emitter, struct window_entry *entry)
{
    list_remove(&emitter->window.unrouted, &entry->queued);
    emitter->window.routing = entry;
}

static inline void window_end_routing(struct emitter *emitter)
{
    emitter->window.routing = NULL;
}

/* Counts a target toward the window's bytes, until it ends or becomes a hint. */
static inline void window_charge_target(struct emitter *emitter)
{
    emitter->window.bytes += sizeof(struct target);
}

static inline void window_discharge_target(struct emitter *emitter)
{
    emitter->window.bytes -= sizeof(struct target);
}

#endif
