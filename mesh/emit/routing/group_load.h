/* group_load.h - finds the local members of groups that are falling behind. Such a member is marked
 * as busy in the directory, so that all nodes prefer the others, and passes its backlog to them.
 * Members that keep up cause no traffic, and still take turns. */
#ifndef WEFT_MESH_EMIT_ROUTING_GROUP_LOAD_H
#define WEFT_MESH_EMIT_ROUTING_GROUP_LOAD_H

#include "mesh/emit/records.h"

/* This module's part of struct emitter. */
struct group_load {
    struct list loaded; /* the recipients that are being reviewed */
};

/* Reviews a member that has received a message periodically, until it has caught up. */
void group_load_watch(struct emitter *emitter, struct recipient *recipient);

/* Stops reviewing a recipient that is about to be freed. */
static inline void group_load_forget(struct group_load *load, struct recipient *recipient)
{
    list_remove(&load->loaded, &recipient->load.link);
}

#endif
