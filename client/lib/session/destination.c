/* destination.c - directs a client's reconnection to the nodes that a MOVE names. */
#include "client/lib/session/destination.h"

#include <stdlib.h>

#include "client/lib/client.h"
#include "client/lib/core/reactor.h"
#include "client/lib/net/servers.h"

/* Half of what a node waits for the move. CURVE over a round trip of 400 ms needs less. */
enum { ROUND_MS = 2500 };

static bool may_be_balanced(const struct servers *servers)
{
    for (uint32_t i = 0; i < servers->count; i++) {
        const struct server *server = &servers->list[i];
        if (server->is_given && (server->is_advertised || server->was_advertised))
            return false;
    }
    return !servers_has_several(servers);
}

void destination_set(struct weft_client *client, const struct client_move *move,
                     struct span addresses)
{
    struct destination *destination = &client->destination;
    size_t bytes = move->nodes.bytes + addresses.bytes;
    struct writer writer;
    destination_clear(destination);
    if (move->nodes.bytes == 0 || may_be_balanced(&client->servers) ||
        (destination->memory = malloc(bytes)) == NULL)
        return;
    writer_init(&writer, destination->memory, bytes);
    writer_span(&writer, move->nodes);
    writer_span(&writer, addresses);
    destination->nodes = span_of(destination->memory, move->nodes.bytes);
    destination->addresses = span_of(destination->memory + move->nodes.bytes, addresses.bytes);
    destination->is_optional = move->is_optional;
}

void destination_clear(struct destination *destination)
{
    free(destination->memory);
    *destination = (struct destination){0};
}

void destination_begin(struct weft_client *client)
{
    struct destination *destination = &client->destination;
    struct span addresses = destination->addresses;
    struct node_address node;
    enum error error = ERROR_OK;
    uint32_t placed = 0;
    if (destination->memory == NULL)
        return;
    while (schema_group_next(&node_address_schema, &addresses, &node, &error)) {
        if (client_lists_node(destination->nodes, node.node))
            placed = servers_promote(&client->servers, node.address, placed,
                                     reactor_random(client->context));
    }
    destination->candidates = servers_promote_unknown(&client->servers, placed);
    destination->until_ns =
        destination->is_optional ? UINT64_MAX : reactor_now_ns() + client_ms_to_ns(ROUND_MS);
}

void destination_fill_hello(const struct weft_client *client, struct client_hello *hello)
{
    hello->takes_any_node = !client->options.no_reconnect && servers_has_several(&client->servers);
    if (reactor_now_ns() < client->destination.until_ns)
        hello->nodes = client->destination.nodes;
}

enum destination_step destination_advance(struct weft_client *client)
{
    struct destination *destination = &client->destination;
    struct servers *servers = &client->servers;
    if (destination->until_ns == 0 ||
        (servers->rounds == 0 && servers->current < destination->candidates))
        return DESTINATION_DIAL;
    if (client->dialer.parked_count > 0 && reactor_now_ns() < destination->until_ns) {
        if (!destination->is_optional) /* the result of an attempt also restarts the timer */
            reactor_set_client_timer(client, destination->until_ns);
        return DESTINATION_WAIT;
    }
    if (destination->is_optional)
        return DESTINATION_STAY;
    destination_clear(destination);
    servers->next = servers->rounds = 0;
    return DESTINATION_SEARCH;
}
