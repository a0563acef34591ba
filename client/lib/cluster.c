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

bool cluster_is_at(const struct weft_client *client, const char *address)
{
    struct servers wanted; /* completes the address as the client's list has it */
    if (!servers_init(&wanted, address))
        return false;
    bool is_at = servers_find(&client->servers, wanted.list[0].address) == client->servers.current;
    servers_clear(&wanted);
    return is_at;
}

void cluster_accept_any_node(struct weft_client *client)
{
    client->servers.names_several = true;
}
