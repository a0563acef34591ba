/* replicator.h - keeps the replicas of the hosted sessions current. The changes of one loop
 * iteration share a ticket, which commits when every holder has acknowledged them.
 *
 * Holders are chosen by rendezvous hashing of the session's bucket, among the staying members and
 * preferably in other zones. A former one stays until its successors have the session. One that
 * fails is dropped, and until it is replaced the session's changes commit without a replica. */
#ifndef WEFT_MESH_DURABLE_REPLICAS_REPLICATOR_H
#define WEFT_MESH_DURABLE_REPLICAS_REPLICATOR_H

#include "mesh/durable/durable_state.h"

/* Chooses the targets after peers have changed, and queues the sessions for placement. The
 * sessions are scanned in slices, which replicator_continue_scan runs. */
void replicator_choose_targets(struct durable *durable);
void replicator_continue_scan(struct durable *durable);

/* Handles DURABLE_REFUSED of a replica. Sessions that the peer does not hold yet go to the next
 * member, until replicator_retry_peer. */
void replicator_refused(struct durable *durable, struct durable_peer *peer, uint64_t handle);
void replicator_retry_peer(struct durable *durable, struct durable_peer *peer);

/* Queues a session for placement, which is paced. */
void replicator_place_later(struct durable *durable, struct named *named);

/* Abandons the stream to a peer, which then holds no session. */
void replicator_drop_peer(struct durable *durable, struct durable_peer *peer, uint64_t pause_ms);

/* Releases the former holders of a session once the present ones have it. */
void replicator_confirm(struct durable *durable, struct named *named);

/* Makes all holders drop a session. */
void replicator_forget(struct durable *durable, struct named *named);

/* Returns whether replicator_transfer would be a small step. Otherwise the inbox is being copied
 * in slices (inbox_copy.h), and the caller asks again. */
bool replicator_prepare_transfer(struct durable *durable, struct named *named, uint64_t instance,
                                 enum durable_transfer kind);

/* Sends a session to a member that will host or merge it. That one ceases to be a holder. */
void replicator_transfer(struct durable *durable, struct named *named, struct durable_peer *peer,
                         enum durable_transfer kind);

/* Writes the changes to the streams. */
void replicator_flush(struct durable *durable);

/* Ranks the members that can take a bucket's hint queues. Returns how many. */
uint32_t replicator_rank_for_hints(const struct durable *durable, uint8_t bucket,
                                   uint64_t *instances, uint32_t limit);

#endif
