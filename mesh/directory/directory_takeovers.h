/* directory_takeovers.h - decides which node hosts a session that several have.
 *
 * Claims resolve conflicts between hosts: the highest claim wins, then the highest instance. A node
 * claims a session, with the session's epoch, when a client fails over to it. During a partition
 * both sides may have the session; afterwards one keeps it. */
#ifndef WEFT_MESH_DIRECTORY_DIRECTORY_TAKEOVERS_H
#define WEFT_MESH_DIRECTORY_DIRECTORY_TAKEOVERS_H

#include "mesh/directory/directory_shard.h"

/* Returns the shard of the live node that hosts the session, else that of the lost node that had it
 * last, else NULL. O(nodes that host sessions of the same origin). */
const struct directory_shard *directory_takeovers_find(const struct directory_index *index,
                                                       struct session_id session);

/* Returns the highest claim of any live or lost node on the session; 0: none. */
uint32_t directory_takeovers_highest(const struct directory_index *index,
                                     struct session_id session);

/* Returns whether a scan has finished a slice, of about a millisecond. It continues when the caller
 * resets scan.visited. */
static inline bool directory_takeovers_is_paused(const struct directory_index *index)
{
    return index->scan.visited >= 4096;
}

/* Returns whether this node may have lost sessions. Inline because every request checks it. */
static inline bool directory_takeovers_may_be_lost(const struct directory_index *index)
{
    return index->named_count > 0 || (index->scan.is_due && !directory_takeovers_is_paused(index));
}

/* Notes that another node's entry about the session was applied, and may have won it. O(log
 * tables). */
void directory_takeovers_entry_applied(struct directory_index *index, struct session_id session);

/* Records that another node's shard is now live and may have won sessions. O(its tables). */
void directory_takeovers_shard_shown(const struct directory_shard *shard);

/* Returns the next session that this node still has and that another live node has won; false:
 * none. Each is returned once, unless something changes. */
bool directory_takeovers_next_lost(struct directory_index *index, struct session_id *session,
                                   uint64_t *winner);

#endif
