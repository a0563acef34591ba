/* grant_log.h - writes grant records to this node's log, and reports who replicates it.
 *
 * When a partition heals, the isolated node could receive later messages from one log before a
 * revocation from another. So a node that has confirmed a write while a member was dead sends it
 * GRANTS_SUSPEND ahead of any entry. Only such a node does, because an isolated node also declares
 * members dead, and must not interrupt their grants unless it has written records itself. */
#ifndef WEFT_MESH_TOPICS_WRITE_GRANT_LOG_H
#define WEFT_MESH_TOPICS_WRITE_GRANT_LOG_H

#include "mesh/topics/store/grant_store.h"

/* Returns whether this node may write: it has `writes.min_members` and is not leaving. */
bool grant_log_is_writable(const struct topics *topics);

/* Appends the record to this node's log and applies it. ERROR_LIMIT_REACHED: out of memory. */
enum error grant_log_write(struct topics *topics, const struct stored_grants *record);

/* Pushes the log to all peers now. Returns its head, for grant_log_is_replicated. */
uint64_t grant_log_push(struct topics *topics);

/* Returns whether a peer of any release has this node's log up to that head, or none is needed. */
bool grant_log_is_replicated(const struct topics *topics, uint64_t head);

/* Returns whether this node has yet to begin its first collection, before which it admits no
 * clients. That collection brings it every record that a live member has by then. */
bool grant_log_is_joining(const struct topics *topics);

/* Returns whether this node is collecting logs, and so may not know all members yet. */
bool grant_log_is_collecting(const struct topics *topics);

/* Records that this node has confirmed a write, which the dead members may lack. */
void grant_log_confirmed(struct topics *topics);

/* Records that a member which has just returned may lack a write. With `writes.min_members` above
 * 1 it does nothing, because a node that was away for long has suspended its grants itself. */
void grant_log_member_missed(struct topics *topics, uint64_t instance);

/* Sends GRANTS_SUSPEND if the member may lack a confirmed write. Called on each confirmation, when
 * it returns and when a link to it comes up, until it has answered a collection. */
void grant_log_warn_member(struct topics *topics, uint64_t instance);

#endif
