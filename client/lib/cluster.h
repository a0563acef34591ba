/* cluster.h - the cluster as a client has learned it from its nodes, for weftbench --follow. */
#ifndef WEFT_CLIENT_LIB_CLUSTER_H
#define WEFT_CLIENT_LIB_CLUSTER_H

#include <stdint.h>

struct weft_client;

/* Returns the next client address that the live members advertise, or NULL after the last one.
 * *cursor begins at 0. The address is valid until the next progress call. */
const char *cluster_next_address(const struct weft_client *client, uint32_t *cursor);

/* Returns whether the client has dialled this address last, rather than another of its list. */
bool cluster_is_at(const struct weft_client *client, const char *address);

/* Declares that any node will do for a new client, as a list of several addresses does. */
void cluster_accept_any_node(struct weft_client *client);

#endif
