/* quorum.h - with writes.min_members, a change commits only when enough replicas have it.
 *
 * By default, a host that gives up a replica commits what was waiting for it. Here it first sends
 * those sessions to another member, and commits nothing until that one has acknowledged them.
 * Sessions for which nothing waits get their new replica in the background, as they do by default.
 *
 * If the host and the required replicas are writes.min_members nodes, any majority has every
 * committed change. ballot.h and routing_lease.h then make sure that the cluster finds it.
 *
 * A replica that a quorum needs is never refused for memory.inboxes, because its host could then
 * commit nothing. The hosts' own limits bound such replicas. A replica, an orphan or a file is
 * dropped only after its successor has committed, or the copies would briefly be fewer than a
 * quorum. */
#ifndef WEFT_MESH_DURABLE_MAJORITY_QUORUM_H
#define WEFT_MESH_DURABLE_MAJORITY_QUORUM_H

#include "mesh/durable/durable.h"

struct quorum {
    uint32_t replicas; /* without which nothing commits */
    bool is_majority;  /* with their host, they are writes.min_members nodes */
    bool is_repairing; /* a change that has not committed may lack some of them */
    uint64_t ticket;   /* earlier ones commit only together with it */
};

/* Holds all commits until quorum_update finds enough replicas again. */
static inline void quorum_begin_repair(struct quorum *quorum)
{
    quorum->is_repairing = true;
}

/* Makes all earlier tickets commit only together with this one. */
static inline void quorum_hold_until(struct quorum *quorum, uint64_t ticket)
{
    quorum->ticket = ticket;
}

/* Derives the number of required replicas from the settings and from the members' releases. */
void quorum_configure(struct durable *durable);

/* Lets commits continue once every waiting change has been sent to enough replicas. */
void quorum_update(struct durable *durable);

#endif
