/* emitter.h - emitted messages: publish/subscribe that is routed by interest. A message travels
 * only to the nodes with a matching subscription, and needs no sequencer or per-path state. See
 * docs/internals/emit.md.
 * Memory: the index in MEMORY_DIRECTORY, subscriptions in MEMORY_TABLES, level 0 messages in
 * MEMORY_QUEUES, and all others in MEMORY_INBOXES. */
#ifndef WEFT_MESH_EMIT_EMITTER_H
#define WEFT_MESH_EMIT_EMITTER_H

#include "mesh/service_base/service_env.h"

struct emitter;

/* The parts of struct emitter (state.h) that emitter.c keeps for itself. */
struct emitter_tables {
    struct emit_peer *peers; /* by the slot in env.peers; the first is this node */
    uint8_t *scratch;        /* EMIT_SCRATCH_BYTES, for encoding one message's fields */
};

struct emitter_status {
    uint64_t sync_barrier; /* that emitter_is_synced awaits .. */
    uint64_t synced_ns;    /* .. and when it last returned true; 0: not yet */
    uint64_t heard_ns;     /* when a client was last known to be reachable */
};

struct emitter *emitter_new(const struct service_env *env);
void emitter_destroy(struct emitter **emitter);

/* Returns whether a SUBSCRIBE or UNSUBSCRIBE is for this module. */
bool emitter_is_subscription(const struct message *message);

/* Handles EMIT, ACK or such a subscription. Returns an error if the message is malformed. */
enum error emitter_from_session(struct emitter *emitter, struct session *session,
                                const struct message *message);

/* Backpressure: returns whether such a message should stay in the backlog after waited_ns. */
bool emitter_must_wait(struct emitter *emitter, const struct session *session,
                       const struct message *message, uint64_t waited_ns);

/* Records that a message is over the session's rate limit, and returns whether it gets its ERROR. A
 * level 0 EMIT that wants no answer gets one per second. */
bool emitter_reports_rejection(struct emitter *emitter, struct session *session,
                               const struct message *message);

/* Handles EMIT_FORWARD, EMIT_ACK, BARRIER or BARRIER_DONE. An error is a protocol violation. */
enum error emitter_from_node(struct emitter *emitter, const struct node *node,
                             const struct message *message);

/* Continues the work that the last input made possible. Call it after each message. */
void emitter_update(struct emitter *emitter);

/* Sends this iteration's acknowledgements to other nodes. Call it before a pull. */
void emitter_flush(struct emitter *emitter);

/* Opens the commit gate (commit_gate.h) up to this ticket. */
void emitter_committed(struct emitter *emitter, uint64_t ticket);

/* Returns whether all members have answered a barrier, which it starts if necessary. From then on
 * this node knows every subscription that was acknowledged without it. */
bool emitter_is_synced(struct emitter *emitter);

void emitter_node_joined(struct emitter *emitter, const struct node *node);
void emitter_node_gone(struct emitter *emitter, const struct node *node);
void emitter_link_up(struct emitter *emitter, uint64_t instance);
void emitter_link_lost(struct emitter *emitter);

/* Records that a client has just reached this node. */
void emitter_client_reached(struct emitter *emitter);

/* Handles bits of enum session_change, and new permissions. */
void emitter_session_changed(struct emitter *emitter, struct session *session, unsigned changes);
void emitter_permissions_changed(struct emitter *emitter, struct session *session);

/* Stops sending a session's inbox while the loss of its connection waits behind held input. A
 * group's level 2 message would otherwise count as sent, and no other member would get it.
 *
 * With follows_stall, the client has probably given up on this node, and may have stored newer
 * values through another one. The retained messages in that input are therefore refused, unless it
 * ends with GOODBYE, after which a client does not send them again. */
void emitter_session_hung_up(struct emitter *emitter, const struct session *session,
                             bool follows_stall);
void emitter_goodbye_queued(struct emitter *emitter, const struct session *session);

/* Frees all state of a session. Its groups' messages go to other members. */
void emitter_session_ended(struct emitter *emitter, struct session *session);

/* Returns whether the session subscribes to the path outside of groups. The caller must check that
 * it may read the path. */
bool emitter_is_subscribed(struct emitter *emitter, const struct session *session,
                           struct span path);

/* Returns how many messages of the session are in the window. */
uint32_t emitter_in_flight(const struct emitter *emitter, const struct session *session);

/* Returns whether the session has messages of level 1 or 2, or subscribes to them. */
bool emitter_needs_inbox(const struct emitter *emitter, const struct session *session);

/* Returns whether the session's inbox has messages. */
bool emitter_has_unacknowledged(const struct emitter *emitter, const struct session *session);

/* Lets a session that has moved finish the inbox that it has left here. Poll it from the time when
 * all nodes route to the new host, which also gets every later message. Returns true when the
 * client has acknowledged the earlier ones, which sets leaving.is_drained, or has stalled. */
bool emitter_drain_inbox(struct emitter *emitter, struct session *session);

/* Sets the gauges. */
void emitter_report(const struct emitter *emitter);

void emitter_check(const struct emitter *emitter);

#endif
