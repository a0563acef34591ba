/* lost_hosts.h - tracks what has become of the durable sessions that a lost node had listed.
 *
 * While one of them is unreachable, the directory keeps that node's shard for sessions.hint_window,
 * so that messages are still addressed to its subscriptions. Nodes that start meanwhile pull the
 * shard from a member, or read it from their file (mesh/durable/shard_file.h).
 * Memory: MEMORY_TABLES; a hash map entry per session whose fate is known. */
#ifndef WEFT_MESH_EMIT_LOST_HOSTS_H
#define WEFT_MESH_EMIT_LOST_HOSTS_H

#include "mesh/emit/state.h"

/* A session's fate only advances in this order, until its host returns. */
enum session_fate {
    FATE_UNREACHABLE,
    FATE_CONTINUED, /* a live node has hosted it since; if none does now, it has ended */
    FATE_REPLACED,  /* its client has a new session, which inherits its messages */
    FATE_DISCARDED, /* its client has asked for a fresh session */
};

/* A lost node's shard that must outlast a restart of this node. */
struct kept_shard {
    uint64_t instance;
    uint64_t head;     /* of its log */
    uint64_t until_ms; /* the Unix time at which its hint window ends */
    bool may_return;   /* see lost_nodes_may_return */
};

void lost_hosts_init(struct emitter *emitter);
void lost_hosts_clear(struct emitter *emitter);

/* Record that a member is lost or has left, and that a node is a member (again). */
void lost_hosts_add(struct emitter *emitter, uint64_t instance);
void lost_hosts_remove(struct emitter *emitter, uint64_t instance);

/* Advances to the shard with the next higher instance. Returns false if there is none. */
bool lost_hosts_next_kept(const struct emitter *emitter, struct kept_shard *kept);

/* Adds such a shard to the directory. Returns false if its window has ended, the directory knows
 * that node already, or the entries are malformed or do not fit. */
bool lost_hosts_restore(struct emitter *emitter, const struct kept_shard *kept,
                        struct span entries);

/* Pauses routing until this node's directory has caught up after a partition or a stall. */
void lost_hosts_await_rejoin(struct emitter *emitter, uint64_t lost_ns);

/* Encodes the `logs` of struct emit_barrier in scratch memory. Returns false without memory. */
bool lost_hosts_encode_logs(struct emitter *emitter, struct span *logs);

/* Records which logs a member has, if it answers a barrier of the pause. */
void lost_hosts_note_answer(struct emitter *emitter, struct emit_peer *peer, uint64_t barrier,
                            const struct emit_barrier *answer);

/* Examines a new directory entry of OWNERSHIP_KIND_NAME. Returns a session that it has replaced,
 * or none. */
struct session_id lost_hosts_note_name(struct emitter *emitter, const struct handler *handler);

/* Returns the fate of a session at a location whose host is down. */
enum session_fate lost_hosts_fate(const struct emitter *emitter, struct session_id session,
                                  const struct session_location *at);

/* Returns whether messages are still addressed to a durable session's interest in a lost shard. */
bool lost_hosts_is_awaited(const struct emitter *emitter, const struct interest *interest);

/* Returns whether this node has pulled the shards that members keep, or has given that up. */
bool lost_hosts_are_pulled(const struct emitter *emitter);

#endif
