/* routing_lease.h - keeps a node from routing messages by an outdated directory, if sessions are
 * stored on a majority (quorum.h).
 *
 * The majority confirms subscriptions without a node that it has declared dead. That node takes
 * seconds longer to notice, and would acknowledge messages without keeping them for those
 * subscriptions. It therefore routes levels 1 and 2 only under a lease, which is shorter than any
 * failure detection. writes.min_members nodes with the same members grant it. One that accepts
 * another's verdict on the holder sooner takes part in no barrier until the lease has ended.
 * Nor does any node after a verdict that rests on refused connections.
 *
 * After a start or an outage, some subscriptions exist only in files and orphans. Members grant the
 * first lease once all theirs have a host, and a barrier then brings the hosts' entries. */
#ifndef WEFT_MESH_DURABLE_MAJORITY_ROUTING_LEASE_H
#define WEFT_MESH_DURABLE_MAJORITY_ROUTING_LEASE_H

#include "mesh/durable/replicas/peer_state.h"

struct routing_lease {
    uint64_t requested_ns; /* of the last request that enough members have granted */
    uint64_t renew_ns;
    uint64_t seq;     /* of the last message before the last request */
    uint64_t barrier; /* that followed the first grants; 0: there were none yet */
};

/* Forgets all requests and grants, because the quorum has changed. */
static inline void routing_lease_reset(struct routing_lease *lease)
{
    *lease = (struct routing_lease){0};
}

/* Requests the lease if that is due, and applies the grants. O(members) in that case. */
void routing_lease_update(struct durable *durable);

/* Handles DURABLE_LEASE and DURABLE_LEASED. */
void routing_lease_receive(struct durable *durable, struct durable_peer *peer,
                           const struct durable_op *op);

#endif
