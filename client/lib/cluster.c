/* cluster.c - reports what a client has learned about the cluster from its nodes. */
#include "client/lib/cluster.h"

#include "client/lib/client.h"

const char *cluster_next_address(const struct weft_client *client, uint32_t *cursor)
{
    while (*cursor < client->servers.count) {
        const struct server *server = &client->servers.list[(*cursor)++];
        if (server->is_advertised)
            return server->address;
    }
    return NULL;
}

void cluster_accept_any_node(struct weft_client *client)
{
    client->servers.names_several = true;
}
