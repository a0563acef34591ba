/* replicator.h - keeps the replicas of the hosted sessions current. The changes of one loop
 * iteration share a ticket, which commits when every holder has acknowledged them.
 *
 * Holders are chosen by rendezvous hashing of the session's bucket, among the staying members and
 * preferably in other zones. A former one stays until its successors have the session. One that
 * fails is dropped, and until it is replaced the session's changes commit without a replica. */
#ifndef WEFT_MESH_DURABLE_REPLICAS_REPLICATOR_H
#define WEFT_MESH_DURABLE_REPLICAS_REPLICATOR_H

#include "mesh/durable/named_state.h"

/* The members that should hold the replicas of a bucket, best first. A *bucket* is one of the
 * RECORD_BUCKETS classes into which a host's sessions fall by their ID. Placing buckets instead of
 * sessions keeps a change of membership cheap, and lets one word describe what a member holds. */
struct replica_targets {
    uint32_t count;
    struct durable_peer *peers[TARGETS_OF_BUCKET_MAX];
};

struct replicator {
    bool has_new_peers, needs_sweep;
    bool reports_buckets;          /* it has a file, and has had a session */
    struct named_scan hosted_scan; /* compares holders with targets */
    struct replica_targets targets[RECORD_BUCKETS];
    uint64_t placement;   /* counts their changes */
    struct list placing;  /* sessions whose holders differ from their targets */
    struct list blocking; /* sessions without whose new replicas nothing commits */
    uint64_t notice_ns;   /* when DURABLE_COPYING is due */
};

/* Makes the next durable_update choose the targets again. */
static inline void replicator_peers_changed(struct replicator *replicator)
{
    replicator->has_new_peers = true;
}

/* Takes a session that ends out of the queues for placement. */
static inline void replicator_cancel_placement(struct replicator *replicator,
                                               struct hosted_part *host)
{
    list_remove(&replicator->placing, &host->in_placing);
    list_remove(&replicator->blocking, &host->in_blocking);
}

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
