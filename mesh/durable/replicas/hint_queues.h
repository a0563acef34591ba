/* hint_queues.h - replicates, persists and adopts the hints of mesh/emit/recovery/hints.h.
 *
 * A hint queue has the form of a session's replica, so streams and the sessions file carry it like
 * one. It is no session, though: it takes no slot, and is not in the directory. When its node is
 * lost, each holder adds the hints to its own routes and queues. Copies therefore never merge.
 * Memory: MEMORY_INBOXES, charged to memory.hints. */
#ifndef WEFT_MESH_DURABLE_REPLICAS_HINT_QUEUES_H
#define WEFT_MESH_DURABLE_REPLICAS_HINT_QUEUES_H

#include "mesh/durable/named_state.h"

struct hint_queues {
    struct list queues, dirty; /* this node's */
    struct list replicas;      /* of other nodes' queues, and those from the file */
    struct hashmap adopted;    /* the hints in its queues that other nodes have made */
    uint64_t ticket, placed;   /* of the last change, and of the last queue for a new holder */
    uint64_t review_ns;
};

/* Lists the replica of a queue for the reviews. Returns false if it was listed already. */
static inline bool hint_queues_add_replica(struct hint_queues *hints, struct replica_part *replica)
{
    if (list_has(&hints->replicas, &replica->in_queues))
        return false;
    list_append(&hints->replicas, &replica->in_queues);
    return true;
}

/* Forgets a replica that ends, whether or not it is that of a queue. */
static inline void hint_queues_forget_replica(struct hint_queues *hints,
                                              struct replica_part *replica)
{
    list_remove(&hints->replicas, &replica->in_queues);
}

void hint_queues_init(struct durable *durable);
void hint_queues_clear(struct durable *durable);

/* Adopts the queues of lost nodes and of the file, and reviews the holders of this node's own. */
void hint_queues_update(struct durable *durable);

/* Writes the changed queues to their holders. Call it before replicator_flush. */
void hint_queues_flush(struct durable *durable);

/* Makes the next flush replace the lost holders of the queues whose changes have not committed. */
void hint_queues_resend(struct durable *durable);

/* Handles a member's refusal of a replica. Returns false if the handle is not that of a queue. */
bool hint_queues_refused(struct durable *durable, struct durable_peer *peer, uint64_t handle);

/* Logs the sessions with hints that no staying member holds, at the end of a drain. Returns their
 * number. O(hints). */
uint32_t hint_queues_report_stranded(struct durable *durable);

/* Returns whether other nodes have all hints that this one is responsible for, if any can. */
bool hint_queues_are_flushed(const struct durable *durable);

#endif
