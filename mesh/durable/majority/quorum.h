/* quorum.h - with writes.min_members, a change commits only when enough replicas have it.
 *
 * By default, a host that gives up a replica commits what was waiting for it. Here it first sends
 * those sessions to another member, and commits nothing until that one has acknowledged them.
 * Sessions for which nothing waits get their new replica in the background, as they do by default.
 *
 * If the host and the required replicas are writes.min_members nodes, any majority has every
 * committed change. ballot.h and routing_lease.h then make sure that the cluster finds it. */
#ifndef WEFT_MESH_DURABLE_MAJORITY_QUORUM_H
#define WEFT_MESH_DURABLE_MAJORITY_QUORUM_H

#include "mesh/durable/durable_state.h"

/* Derives the number of required replicas from the settings and from the members' releases. */
void quorum_configure(struct durable *durable);

/* Lets commits continue once every waiting change has been sent to enough replicas. */
void quorum_update(struct durable *durable);

#endif
