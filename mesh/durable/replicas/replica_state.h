/* replica_state.h - the states of a copy that this node stores, but does not host.
 *
 *                  its source is lost, or                a live node lists the
 *                  the file has been read                session from this state on
 *     FOLLOWING  ------------------------->  ORPHANED  ---------------------------->  SUPERSEDED
 *         ^                                    |   ^        that node is lost too       |   |
 *         |          its source returns        |   +------------------------------------+   |
 *         +------------------------------------+--------------------------------------------+
 *
 * In the last two states it is an *orphan*, and orphan_review.h decides whether it is adopted,
 * merged, offered to the session's host or dropped. A following replica ends when its source drops
 * or transfers it. named_set_replica_state is the only setter.
 *
 * (R1) Exactly the orphans are in durable->table.orphans, so that the review visits each of them.
 * (R2) Exactly the superseded ones have a `seen_at`. Only they are exempt from memory.inboxes,
 *      because their successor's replica may be here too.
 * (R3) Only an orphan can lack room, because a transfer that does not fit is refused instead. */
#ifndef WEFT_MESH_DURABLE_REPLICAS_REPLICA_STATE_H
#define WEFT_MESH_DURABLE_REPLICAS_REPLICA_STATE_H

#include "mesh/durable/durable_state.h"

static inline bool replica_state_is_orphan(const struct replica_part *replica)
{
    return replica->state != REPLICA_FOLLOWING;
}

/* Asserts the combinations that can occur between two inputs. */
static inline void replica_state_check(const struct durable *durable,
                                       const struct replica_part *replica)
{
    bool is_orphan = replica_state_is_orphan(replica);
    bool is_superseded = replica->state == REPLICA_SUPERSEDED;
    require(is_orphan == list_has(&durable->table.orphans, &replica->in_orphans)); /* (R1) */
    require(is_superseded == (replica->seen_at != 0));                             /* (R2) */
    require(is_superseded || replica->superseded_bytes == 0);
    require(is_orphan || !replica->is_overflow); /* (R3) */
}

#endif
