/* unhosted.h - lists the subscriptions of a session that was read from the file, but for which this
 * node has no room. No shard has them after a restart, so publishers would not keep hints for it.
 * Memory: a directory entry for the session, and one for each subscription above level 0. */
#ifndef WEFT_MESH_DURABLE_STORAGE_UNHOSTED_H
#define WEFT_MESH_DURABLE_STORAGE_UNHOSTED_H

#include "mesh/durable/durable_state.h"

/* Adds the entries that are missing. Returns false if the directory has no memory for some. */
bool unhosted_list(struct durable *durable, struct named *named);

/* Removes a replica's entries, if any, except those that a hosted session has taken over. */
void unhosted_withdraw(struct durable *durable, struct named *named);

#endif
