/* advertised.c - adds the addresses that nodes advertise to a client's list of servers. */
#include "client/lib/session/advertised.h"

#include "client/lib/client.h"
#include "client/lib/session/migration.h"

void advertised_add(struct weft_client *client, struct span addresses)
{
    struct node_address node;
    enum error error = ERROR_OK;
    while (schema_group_next(&node_address_schema, &addresses, &node, &error))
        servers_learn(&client->servers, node.address);
}

void advertised_replace(struct weft_client *client, struct span addresses)
{
    if (addresses.bytes == 0)
        return;
    servers_learn_begin(&client->servers);
    advertised_add(client, addresses);
    if (client->migration != NULL && client->migration->scout != NULL)
        advertised_add(client->migration->scout, addresses);
}
