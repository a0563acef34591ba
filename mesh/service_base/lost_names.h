/* lost_names.h - lists the lost nodes that a result has not reached, although it may be complete.
 * Memory: struct lost_names is fixed-size and owned by the caller; nothing to free. */
#ifndef WEFT_MESH_SERVICE_BASE_LOST_NAMES_H
#define WEFT_MESH_SERVICE_BASE_LOST_NAMES_H

#include "mesh/service_base/service_env.h"
#include "proto/client.h"

/* Names with commas between them. Only `bytes` needs to be initialized. */
struct lost_names {
    size_t bytes;
    uint8_t text[NODE_NAMES_BYTES_MAX];
};

/* Appends a node's name, unless it is unknown, is listed already, or does not fit. */
void lost_names_add(struct lost_names *names, const struct node *node);

/* Replaces `names` with the lost nodes that may only be frozen or cut off, and returns the text. */
struct span lost_names_silent(const struct service_env *env, struct lost_names *names);

/* Likewise for those that would make a result incomplete if they were silent instead of refusing
 * connections. */
struct span lost_names_crashed(const struct service_env *env, struct lost_names *names);

#endif
