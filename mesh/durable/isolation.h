/* isolation.h - without writes.min_members, clients tell a failed peer from a failed network.
 *
 * A node that has lost a replica and hears from nobody may be cut off, while the others serve its
 * clients. They would later receive its wills, which are false, and the level 2 messages that their
 * publishers have retried elsewhere. So it postpones both until it has contact with a member or
 * with a client that uses emitted messages. Everything else continues. */
#ifndef WEFT_MESH_DURABLE_ISOLATION_H
#define WEFT_MESH_DURABLE_ISOLATION_H

#include "mesh/durable/durable_state.h"

/* Call when a member has fallen silent, before anything commits without it. */
void isolation_suspect(struct durable *durable);

/* Ends the suspicion after a contact. Polls in O(members + sessions). */
void isolation_update(struct durable *durable);

static inline bool isolation_is_suspected(const struct durable *durable)
{
    return durable->isolation.since_ns != 0;
}

#endif
