/* adoption.h - turns replicas into hosted sessions: those that were sent here for that purpose, and
 * orphans, whose node is lost. orphan_review.h decides when. */
#ifndef WEFT_MESH_DURABLE_RECOVERY_ADOPTION_H
#define WEFT_MESH_DURABLE_RECOVERY_ADOPTION_H

#include "mesh/durable/named_state.h"

struct adoption {
    struct list returning; /* replicas of handovers that wait for a released session to close */
    struct named_scan replica_scan; /* finds orphans, and replicas that are no longer needed */
    uint64_t orphans_ns;            /* when the orphans are reviewed next */
    uint32_t orphans_left;          /* in the running review */
    uint64_t orphans_round;
    uint64_t overflow_log_ns; /* when those that do not fit may be logged again */
    uint64_t barrier;         /* covers earlier adoptions .. */
    uint32_t uncovered;       /* .. but not so many */
};

/* Makes a new review of all orphans begin at the next adoption_update. */
static inline void adoption_restart_review(struct adoption *adoption)
{
    adoption->orphans_ns = 0;
}

/* Makes the running review look at one more orphan. */
static inline void adoption_extend_review(struct adoption *adoption)
{
    adoption->orphans_left++;
}

/* Forgets a replica that ends, if it is a handover that waits. */
static inline void adoption_forget_replica(struct adoption *adoption, struct replica_part *replica)
{
    list_remove(&adoption->returning, &replica->in_returning);
}

/* Hosts or merges a replica that its source has transferred, or drops it. */
void adoption_accept(struct durable *durable, struct named *named, enum durable_transfer kind);

/* Handles DURABLE_RELEASE for an orphan that this node has offered to the session's host. */
void adoption_released(struct durable *durable, const struct durable_op *op);

/* Ends a local login, if one waits for this replica, which does not fit. */
void adoption_fail_login(struct durable *durable, const struct named *named);

/* Makes a peer's replicas orphans, or ordinary replicas again, and drops those that it has swept.
 * They are scanned in slices, which adoption_continue_scan runs. */
void adoption_scan_replicas(struct durable *durable, const struct durable_peer *peer);
void adoption_continue_scan(struct durable *durable);

/* Adopts or drops the orphans that are due, within a budget. */
void adoption_update(struct durable *durable);

/* Accepts the handovers that had to wait for the end of a released session of their name. */
void adoption_accept_returning(struct durable *durable);

#endif
