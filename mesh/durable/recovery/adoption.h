/* adoption.h - turns replicas into hosted sessions: those that were sent here for that purpose, and
 * orphans, whose node is lost. orphan_review.h decides when. */
#ifndef WEFT_MESH_DURABLE_RECOVERY_ADOPTION_H
#define WEFT_MESH_DURABLE_RECOVERY_ADOPTION_H

#include "mesh/durable/name_index.h"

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
