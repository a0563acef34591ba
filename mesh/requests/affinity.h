/* affinity.h - rendezvous hashing (Thaler and Ravishankar, 1998) of affinity keys. A key belongs to
 * the worker with the highest score for it, so all nodes agree without any shared state, a new
 * worker takes only its share of the keys, and a lost one's keys spread over the rest.
 *
 * If a handler of the path has a share, a key first belongs to a group (split_groups.h), and then
 * to the worker with the highest score in it.
 *
 * A worker's identity is derived from its principal and name, which survive its restart, or else
 * from its session ID, which survives a move. These hashes are part of the node protocol. */
#ifndef WEFT_MESH_REQUESTS_AFFINITY_H
#define WEFT_MESH_REQUESTS_AFFINITY_H

#include "mesh/service_base/service_env.h"

/* Returns the hash of a key, which is never 0. */
uint64_t affinity_hash(struct span key);

/* Returns a caller's key at a sticky path, which is its session ID as text. */
struct span affinity_default_key(struct session_id caller, struct strbuf *text);

/* Returns the identity of a local session. */
uint64_t affinity_identity(const struct session *session);

/* Returns whether a registration can take keys now. */
typedef bool affinity_filter(void *user, const struct handler_entry *entry);

/* Finds the owner of a key among all request handlers of exactly that path that pass the filter,
 * and returns its score; 0: there is none. O(registrations of the path). */
uint64_t affinity_find(const struct directory *directory, struct span path, uint64_t hash,
                       affinity_filter *filter, void *user, struct handler_entry *owner);

/* Does the same for a path that may have shares. With awaits_moving, the path's moving handlers
 * (moving_handlers.h) keep their keys. Returns true if one of those owns the key. *owner is then
 * the next best handler in its group, or unchanged if there is none. */
bool affinity_find_in_group(const struct directory *directory, struct span path, uint64_t hash,
                            affinity_filter *filter, void *user, bool awaits_moving,
                            struct handler_entry *owner);

#endif
