/* revision.h - orders the copies of a name by how much they know of its client.
 *
 * Epochs and versions cannot do that, because an outdated copy raises both when it is adopted. A
 * revision advances only on the node at which the client has last logged in, and all other copies
 * keep the one that they began with. The highest revision therefore knows which messages the client
 * has acknowledged, and which packet identifiers it holds. Whatever other copies have besides that
 * is a message that was never sent to the client, which a merge can append. */
#ifndef WEFT_MESH_DURABLE_RECOVERY_REVISION_H
#define WEFT_MESH_DURABLE_RECOVERY_REVISION_H

#include "mesh/durable/durable_state.h"

static inline struct revision revision_of_hosted(const struct named *named)
{
    const struct hosted_part *host = &named->host;
    return host->name.is_served ? (struct revision){host->name.number, named->version}
                                : host->revision;
}

static inline struct revision revision_of_replica(const struct named *named,
                                                  const struct durable_record *record)
{
    return record->served_number == 0
               ? (struct revision){record->number, named->version}
               : (struct revision){record->served_number, record->served_version};
}

static inline bool revision_is_later(struct revision a, struct revision b)
{
    return a.number != b.number ? a.number > b.number : a.version > b.version;
}

#endif
