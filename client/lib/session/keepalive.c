/* keepalive.c - idle detection.
 *
 *     last frame --5 s--> [wait for another client's recent PING] --> PING --2.5 s--> timeout
 *
 * A PONG may be queued behind a large frame, so a connection that moves bytes does not time out. */
#include "client/lib/session/keepalive.h"

#include "client/lib/client.h"
#include "client/lib/core/connection.h"
#include "client/lib/core/reactor.h"
#include "client/lib/net/transport.h"
#include "client/lib/session/migration.h"

static uint64_t idle_timeout_ns(const struct weft_client *client)
{
    uint32_t timeout_ms = client->options.silence_ms;
    bool has_others = client->servers.count > 1 || client->dialer.current.names_others;
    if (timeout_ms == 0)
        timeout_ms = has_others ? KEEPALIVE_IDLE_MS : KEEPALIVE_ALONE_MS;
    return client_ms_to_ns(timeout_ms);
}

void keepalive_fill_hello(const struct weft_client *client, struct client_hello *hello)
{
    uint64_t interval_s = (idle_timeout_ns(client) - 1) / client_ms_to_ns(1000) + 1;
    if (hello->will.bytes > 0)
        hello->ping_interval_s = interval_s < UINT16_MAX ? (uint16_t)interval_s : UINT16_MAX;
}

/* Returns the shared liveness of the client's node, updated with this client's last frame. */
static struct node_liveness *node_of(const struct weft_client *client)
{
    uint64_t name = envelope_mesh_name_hash(span_text(client->node));
    struct node_liveness *node = &client->context->liveness[name % LIVENESS_NODES];
    if (node->name != name)
        *node = (struct node_liveness){.name = name};
    if (node->last_seen_ns < client->last_seen_ns)
        node->last_seen_ns = client->last_seen_ns;
    return node;
}

/* Returns when the node was last seen: by any client, or by this one if it cannot rely on
 * others. */
static uint64_t last_seen_ns(const struct weft_client *client, const struct node_liveness *node,
                             uint64_t now_ns)
{
    bool is_own = client->options.silence_ms != 0 || client->keepalive.is_pinged ||
                  now_ns - client->last_seen_ns >= client_ms_to_ns(KEEPALIVE_ALONE_MS);
    return is_own ? client->last_seen_ns : node->last_seen_ns;
}

void keepalive_begin(struct weft_client *client)
{
    client->keepalive = (struct keepalive){0};
    (void)node_of(client);
    reactor_set_client_timer(client, client->last_seen_ns + idle_timeout_ns(client));
}

/* Sends PING, unless another client has just done so. */
static void ping_node(struct weft_client *client, struct node_liveness *node, uint64_t now_ns)
{
    uint64_t quarter_ns = idle_timeout_ns(client) / 4;
    bool is_pinged = client->options.silence_ms == 0 && node->pinged_ns > node->last_seen_ns;
    if (is_pinged && now_ns - node->pinged_ns < quarter_ns) {
        reactor_set_client_timer(client, node->pinged_ns + quarter_ns);
        return;
    }
    if (!is_pinged)
        node->pinged_ns = now_ns;
    client->keepalive.is_pinged = true;
    client->keepalive.seen = transport_traffic(&client->connection.transport);
    connection_ping(client);
    uint64_t end_ns = node->pinged_ns + 2 * quarter_ns, soonest_ns = now_ns + quarter_ns;
    reactor_set_client_timer(client, end_ns > soonest_ns ? end_ns : soonest_ns);
}

/* Pings the former node of a migration, and gives it up if it stays silent, because writes and
 * messages wait for it. It shares the current connection's timer, so that takes about three idle
 * timeouts. */
static void check_former(struct weft_client *client, uint64_t now_ns, bool was_stalled)
{
    struct migration *migration = client->migration;
    uint64_t timeout_ns = idle_timeout_ns(client);
    if (migration == NULL || migration->scout != NULL ||
        now_ns - migration->last_seen_ns < timeout_ns ||
        now_ns - migration->pinged_ns < timeout_ns / 2)
        return;
    struct traffic traffic = transport_traffic(&migration->former.transport);
    if (migration->pinged_ns < migration->last_seen_ns || was_stalled)
        (void)send_buffer_put(&migration->former.buffer, NULL, NULL, KIND_PING, 1,
                              (struct span){0});
    else if (!traffic_has_progressed(&migration->seen, &traffic))
        migration->is_over = true;
    migration->pinged_ns = now_ns;
    migration->seen = traffic;
    reactor_make_ready(client->context, client);
}

bool keepalive_on_timer(struct weft_client *client)
{
    uint64_t now_ns = reactor_now_ns(), timeout_ns = idle_timeout_ns(client);
    struct node_liveness *node = node_of(client);
    uint64_t last_ns = last_seen_ns(client, node, now_ns);
    /* If this process was stalled, the node's replies may still be in transit. */
    bool was_stalled = now_ns - client->timer.due_ns >= timeout_ns / 2;
    check_former(client, now_ns, was_stalled);
    if (now_ns - last_ns < timeout_ns) {
        client->keepalive.is_pinged = false;
        reactor_set_client_timer(client, last_ns + timeout_ns);
        return false;
    }
    if (!client->keepalive.is_pinged || was_stalled) {
        ping_node(client, node, now_ns);
        return false;
    }
    struct traffic traffic = transport_traffic(&client->connection.transport);
    client->keepalive.is_failing_over = !traffic_has_progressed(&client->keepalive.seen, &traffic);
    client->keepalive.seen = traffic;
    reactor_set_client_timer(client, now_ns + timeout_ns / 2);
    return client->keepalive.is_failing_over;
}
