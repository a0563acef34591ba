/* tombstones.h - directory entries for the sessions that a controller has closed. A paused node, a
 * replica or a transfer in progress may still have a copy of such a session. Whichever node hosts
 * that copy closes it when it sees the tombstone, and a client that returns receives the reason.
 *
 * A tombstone lasts for sessions.reconnect plus a minute. While a member is lost, that minute
 * becomes sessions.hint_window, and at least an hour, because that member may return with a copy.
 * Memory: about 250 bytes of MEMORY_DIRECTORY on every node for each tombstone. */
#ifndef WEFT_MESH_SERVICE_BASE_TOMBSTONES_H
#define WEFT_MESH_SERVICE_BASE_TOMBSTONES_H

#include "mesh/queue/chain.h"
#include "mesh/service_base/service_env.h"

enum { TOMBSTONE_PROOF_BYTES = 16 };

/* Those that this node has written. */
struct tombstones {
    struct chain_pool pool;
    struct chain written; /* the oldest first */
    uint32_t count;
    struct deadline sweep;
};

/* `env` must not move. */
void tombstones_init(struct service_env *env);
void tombstones_clear(const struct service_env *env);

/* Writes a tombstone. `proof` identifies the session's client, the only one that may read the text:
 * it has TOMBSTONE_PROOF_BYTES of the hash of its token, or of its principal and name. */
void tombstones_add(const struct service_env *env, struct session_id id, const uint8_t *proof,
                    struct span text);

/* Writes the tombstones of a member that is gone again, so that they outlast its directory.
 * Without takes_all, it writes only those whose sessions have returned on a member. */
void tombstones_inherit(const struct service_env *env, const struct directory_shard *shard,
                        bool takes_all);

/* Writes a tombstone from the file again, given the value of its entry. */
void tombstones_restore(const struct service_env *env, struct session_id id, struct span value);

bool tombstones_has(const struct service_env *env, struct session_id id);

/* Records a session's end for nodes that would otherwise expect its failover. Such an entry closes
 * no copy, and only tombstones_has_ended sees it, besides the controllers' closes. */
void tombstones_note_end(const struct service_env *env, struct session_id id);
bool tombstones_has_ended(const struct service_env *env, struct session_id id);

/* Closes a local session if it has a tombstone, and returns whether it did. */
bool tombstones_enforce(const struct service_env *env, struct session *session);

/* Returns whether the client with this proof has a tombstone, and if so fills in its REFUSED. */
bool tombstones_refusal(const struct service_env *env, struct session_id id, const uint8_t *proof,
                        struct client_refused *refused);

/* Converts a directory path of OWNERSHIP_KIND_NAME. Returns false if it is not a tombstone. */
bool tombstones_parse(struct span path, struct session_id *id);

#endif
