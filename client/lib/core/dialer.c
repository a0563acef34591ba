/* dialer.c - connection attempts. Names are resolved here because libzmq would block its only I/O
 * thread, and with it all clients of the context, and would try only the first address. */
#include "client/lib/core/dialer.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/client.h"
#include "client/lib/core/dial_limiter.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/reactor.h"
#include "client/lib/net/servers.h"
#include "client/lib/net/tls.h"
#include "client/lib/net/transport.h"

void dialer_set_failure(struct weft_client *client, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(client->failure, sizeof client->failure, format, arguments);
    va_end(arguments);
    client->refusal = WEFT_OK;
    failure_rank_note(client);
}

/* Connect timeout in the first round after a keepalive timeout. A hung process still accepts
 * connections, and a load balancer or a name with several addresses may lead to it again. */
enum { FAILOVER_CONNECT_MS = 1000 };

static uint32_t connect_timeout_ms(const struct weft_client *client)
{
    uint32_t limit_ms = client->options.connect_timeout_ms;
    bool is_short = client->keepalive.is_failing_over && client->servers.rounds == 0;
    return is_short && limit_ms > FAILOVER_CONNECT_MS ? FAILOVER_CONNECT_MS : limit_ms;
}

enum {
    ATTEMPT_DELAY_MS = 250, /* until the next address is dialled too; RFC 8305 recommends it */
    /* Only the session's node resumes it without loss, so it gets time to repeat a lost SYN. */
    HOME_DELAY_MS = 1250,
    PARKED_MAX = 16, /* TCP gives up a silent address after 12 delays */
};

static void set_connect_timer(struct weft_client *client)
{
    const struct servers *servers = &client->servers;
    struct dial_attempt *attempt = &client->dialer.current;
    bool is_home =
        servers->is_home_first && servers->rounds == 0 && servers->next == 1 && attempt->tried == 0;
    uint32_t delay_ms = is_home ? HOME_DELAY_MS : ATTEMPT_DELAY_MS;
    uint64_t now_ns = reactor_now_ns();
    attempt->timeout_ms = connect_timeout_ms(client);
    attempt->deadline_ns = now_ns + client_ms_to_ns(attempt->timeout_ms);
    reactor_set_client_timer(client, delay_ms < attempt->timeout_ms
                                         ? now_ns + client_ms_to_ns(delay_ms)
                                         : attempt->deadline_ns);
}

/* ---- parked attempts ---- */

struct parked {
    struct timer timer; /* must be first; the attempt's deadline */
    struct list_node link;
    struct weft_client *client;
    enum client_state state; /* RESOLVING or DIALING */
    struct dial_attempt attempt;
    struct transport transport;
    uint32_t guesses; /* as in struct servers */
    char server[];    /* a copy, because the list may change */
};

static void on_parked_deadline(struct timer *timer, uint64_t now_ns)
{
    struct weft_client *client = ((struct parked *)timer)->client;
    (void)now_ns;
    reactor_make_ready(client->context, client);
}

/* Parks the current attempt. Returns false without memory. */
static bool park_attempt(struct weft_client *client)
{
    const char *server = servers_current(&client->servers);
    size_t bytes = strlen(server) + 1;
    struct parked *parked = malloc(sizeof *parked + bytes);
    if (parked == NULL || !timer_heap_reserve(&client->context->timers, 1)) {
        free(parked);
        return false;
    }
    *parked = (struct parked){
        .timer.fire = on_parked_deadline,
        .client = client,
        .state = client->state,
        .attempt = client->dialer.current,
        .transport = client->connection.transport,
        .guesses = client->servers.guesses,
    };
    memcpy(parked->server, server, bytes);
    client->connection.transport = (struct transport){.state = TRANSPORT_NONE, .tcp = -1};
    list_append(&client->dialer.parked, &parked->link);
    client->dialer.parked_count++;
    reactor_set_timer(client->context, &parked->timer, parked->attempt.deadline_ns);
    return true;
}

/* Frees a parked attempt whose transport has been closed or taken. */
static void free_parked(struct weft_client *client, struct parked *parked)
{
    timer_heap_remove(&client->context->timers, &parked->timer);
    timer_heap_release(&client->context->timers, 1);
    list_remove(&client->dialer.parked, &parked->link);
    client->dialer.parked_count--;
    free(parked);
}

void dialer_drop_parked(struct weft_client *client)
{
    for (struct list_node *node = client->dialer.parked.first, *next; node != NULL; node = next) {
        struct parked *parked = CONTAINER_OF(node, struct parked, link);
        next = node->next;
        transport_close(&parked->transport, 0);
        free_parked(client, parked);
    }
}

void dialer_abandon_parked(struct weft_client *client)
{
    for (struct list_node *node = client->dialer.parked.first; node != NULL; node = node->next)
        transport_abandon(&CONTAINER_OF(node, struct parked, link)->transport);
    dialer_drop_parked(client);
}

/* Returns whether an attempt at this address of the current server is parked. The host is empty for
 * a lookup and for a server without a name; NULL matches all. */
static bool is_parked(const struct weft_client *client, const char *host)
{
    for (struct list_node *node = client->dialer.parked.first; node != NULL; node = node->next) {
        const struct parked *parked = CONTAINER_OF(node, struct parked, link);
        if (strcmp(parked->server, servers_current(&client->servers)) == 0 &&
            (host == NULL || strcmp(parked->attempt.host, host) == 0))
            return true;
    }
    return false;
}

bool dialer_is_pending(const struct weft_client *client)
{
    return is_parked(client, NULL);
}

/* Advances a parked attempt. Returns whether it has connected, failed or timed out. */
static bool poll_parked(struct parked *parked)
{
    struct transport *transport = &parked->transport;
    struct resolver_answer answer;
    bool is_late = reactor_now_ns() >= parked->attempt.deadline_ns;
    if (parked->state == CLIENT_RESOLVING)
        return is_late ||
               resolver_read(parked->client->context->resolver, parked->attempt.lookup, &answer);
    if (transport->state != TRANSPORT_LOST) { /* only reading shows that the node has closed it */
        zmq_msg_t frame;
        (void)zmq_msg_init(&frame);
        (void)transport_receive(transport, &frame);
        transport_free_frame(&frame);
    }
    transport_check(transport);
    if (transport->state == TRANSPORT_LOST && parked->client->state == CLIENT_GREETING) {
        /* Its failure is reported later. Until then, epoll would report the socket continuously. */
        enum transport_failure failure = transport->failure;
        transport_close(transport, 0);
        transport->state = TRANSPORT_LOST;
        transport->failure = failure;
    }
    return is_late || transport->state == TRANSPORT_UP || transport->state == TRANSPORT_LOST;
}

/* Swaps a parked attempt for the current one. */
static void restore_attempt(struct weft_client *client, struct parked *parked, uint32_t server)
{
    if (client->state == CLIENT_WAITING)
        client->servers.next = client->servers.current; /* it has not been dialled yet */
    else if (!park_attempt(client))
        transport_close(&client->connection.transport, 0);
    client->servers.current = server;
    client->servers.guesses = parked->guesses;
    client->state = parked->state;
    client->dialer.current = parked->attempt;
    client->connection.transport = parked->transport;
    free_parked(client, parked);
    if (client->connection.transport.state == TRANSPORT_UP)
        set_connect_timer(client); /* it may have waited for another node's answer */
    else
        reactor_set_client_timer(client, client->dialer.current.deadline_ns);
}

bool dialer_unpark(struct weft_client *client)
{
    /* An attempt that has timed out is ended by its timer first. */
    bool is_busy =
        client->state == CLIENT_GREETING ||
        (client->state != CLIENT_WAITING && reactor_now_ns() >= client->dialer.current.deadline_ns);
    for (struct list_node *node = client->dialer.parked.first, *next; node != NULL; node = next) {
        struct parked *parked = CONTAINER_OF(node, struct parked, link);
        next = node->next;
        if (!poll_parked(parked) || is_busy)
            continue;
        uint32_t server = servers_find(&client->servers, parked->server);
        if (server < client->servers.count) {
            restore_attempt(client, parked, server);
            return true;
        }
        transport_close(&parked->transport, 0); /* its node has left the cluster */
        free_parked(client, parked);
    }
    return false;
}

/* ---- the current attempt ---- */

enum { ENDPOINT_BYTES = ADDRESS_BYTES_MAX + 16 };

/* Writes host:port; without the port if that is `usual`. */
static void format_endpoint(char endpoint[ENDPOINT_BYTES], struct span host, struct span port,
                            const char *usual)
{
    bool is_usual = span_equal(port, span_text(usual));
    (void)snprintf(endpoint, ENDPOINT_BYTES, "%.*s%s%.*s", (int)host.bytes, (const char *)host.data,
                   is_usual ? "" : ":", is_usual ? 0 : (int)port.bytes, (const char *)port.data);
}

/* Creates the TLS state for the host. Returns NULL with the failure set. */
static struct tls *create_tls(struct weft_client *client, struct span host)
{
    char name[ENDPOINT_BYTES], errmsg[TLS_ERRMSG_BYTES] = "out of memory";
    const struct tls_ca *ca = client->dialer.ca;
    size_t bracket = host.data[0] == '[';
    (void)snprintf(name, sizeof name, "%.*s", (int)(host.bytes - 2 * bracket),
                   (const char *)host.data + bracket);
    if (ca == NULL)
        ca = tls_ca_get(&client->context->cas, NULL, errmsg);
    struct tls *tls = ca == NULL ? NULL : tls_new(ca, name);
    if (tls == NULL)
        dialer_set_failure(client, "%s: %s", servers_current(&client->servers), errmsg);
    return tls;
}

/* Opens a connection to the server's address, or to the chosen one of its name. */
static bool connect_to(struct weft_client *client)
{
    const struct weft_context *context = client->context;
    const struct keys *keys = &client->keys;
    const char *server = servers_current(&client->servers);
    struct server_parts parts = servers_parts(server);
    bool has_name = client->dialer.current.lookup != 0;
    char address[ENDPOINT_BYTES], host[ENDPOINT_BYTES];
    struct transport_web web = {.host = host, .path = parts.path};
    const struct transport_keys pair = {
        .public_key = keys->public_key,
        .secret_key = keys->secret_key,
        .server_key = keys->count == 0 ? NULL : keys->servers[servers_key(&client->servers)],
    };
    format_endpoint(address, has_name ? span_text(client->dialer.current.host) : parts.host,
                    parts.port, "");
    format_endpoint(host, parts.host, parts.port, parts.is_secure ? "443" : "80");
    if (parts.is_secure && (web.tls = create_tls(client, parts.host)) == NULL)
        return false;
    void *zmq = keys->count > 0 && parts.path == NULL ? reactor_zmq(client->context) : NULL;
    if (!transport_open(&client->connection.transport, zmq, context->epoll, client, address,
                        keys->count == 0 ? NULL : &pair, parts.path == NULL ? NULL : &web)) {
        dialer_set_failure(client, "out of sockets or file descriptors while connecting to %s",
                           server);
        return false;
    }
    client->state = CLIENT_DIALING;
    set_connect_timer(client);
    reactor_make_ready(client->context, client);
    return true;
}

static bool begin_lookup(struct weft_client *client, const char *server)
{
    struct span name = servers_parts(server).host;
    char host[ADDRESS_BYTES_MAX + 1];
    const char *reason = "out of memory or file descriptors for the lookup";
    struct resolver *resolver = reactor_resolver(client->context);
    (void)snprintf(host, sizeof host, "%.*s", (int)name.bytes, (const char *)name.data);
    client->dialer.current.lookup = resolver == NULL ? 0 : resolver_lookup(resolver, host, &reason);
    if (client->dialer.current.lookup == 0) {
        dialer_set_failure(client, "%s can't be dialled: %s", server, reason);
        return false;
    }
    client->state = CLIENT_RESOLVING;
    set_connect_timer(client);
    reactor_make_ready(client->context, client); /* the result may be cached */
    return true;
}

enum weft_error weft_trust(struct weft_client *client, const char *authorities_file)
{
    char errmsg[TLS_ERRMSG_BYTES] = "a CA certificate file is required";
    if (client == NULL)
        return WEFT_INVALID_ARGUMENT;
    const struct tls_ca *found = authorities_file == NULL
                                     ? NULL
                                     : tls_ca_get(&client->context->cas, authorities_file, errmsg);
    if (found == NULL)
        return last_error_set(client, WEFT_INVALID_ARGUMENT, "%s", errmsg);
    client->dialer.ca = found;
    return WEFT_OK;
}

bool dialer_begin(struct weft_client *client)
{
    const char *server = servers_current(&client->servers);
    client->dialer.current = (struct dial_attempt){0};
    if (is_parked(client, ""))
        return false;
    if (dial_limiter_is_refused(&client->context->dial_limiter, server, reactor_now_ns())) {
        dialer_set_failure(client, "nothing answers at %s", server);
        return false;
    }
    return servers_is_name(server) ? begin_lookup(client, server) : connect_to(client);
}

static uint32_t choose_first(struct weft_client *client, const struct resolver_answer *answer)
{
    for (uint32_t i = 0; i < answer->count; i++) {
        if (strcmp(answer->addresses[i], client->dialer.home) == 0)
            return i;
    }
    return client->dialer.begins_anywhere
               ? (uint32_t)(reactor_random(client->context) % answer->count)
               : 0;
}

static bool connect_to_next(struct weft_client *client, const struct resolver_answer *answer)
{
    struct dial_attempt *attempt = &client->dialer.current;
    attempt->addresses = answer->count;
    for (; attempt->tried < answer->count; attempt->tried++) {
        const char *host = answer->addresses[(attempt->first + attempt->tried) % answer->count];
        if (!is_parked(client, host)) {
            memcpy(attempt->host, host, sizeof attempt->host);
            return connect_to(client);
        }
    }
    return false;
}

bool dialer_on_resolved(struct weft_client *client)
{
    struct resolver_answer answer;
    if (!resolver_read(client->context->resolver, client->dialer.current.lookup, &answer))
        return true;
    if (answer.count == 0) {
        dialer_set_failure(client, "%s: the name does not resolve here: %s",
                           servers_current(&client->servers), answer.reason);
        return false;
    }
    uint32_t v6 = 0;
    for (uint32_t i = 0; i < answer.count; i++)
        v6 += answer.addresses[i][0] == '[';
    client->dialer.current.names_others = v6 > 1 || answer.count - v6 > 1;
    if (client->dialer.current.names_others &&
        client->servers.list[client->servers.current].is_given)
        client->servers.names_several = true;
    client->dialer.current.first = choose_first(client, &answer);
    return connect_to_next(client, &answer);
}

bool dialer_retry(struct weft_client *client)
{
    struct resolver_answer answer;
    const struct transport *transport = &client->connection.transport;
    bool has_other_key = client->state == CLIENT_DIALING &&
                         transport->failure == TRANSPORT_HANDSHAKE_FAILED &&
                         transport->ops == NULL &&
                         servers_key_failed(&client->servers, reactor_random(client->context));
    bool is_over = client->state != CLIENT_DIALING && client->state != CLIENT_GREETING;
    if (!has_other_key && (is_over || client->dialer.current.lookup == 0))
        return false;
    transport_close(&client->connection.transport, 0);
    if (has_other_key)
        return connect_to(client);
    client->dialer.current.tried++;
    return resolver_read(client->context->resolver, client->dialer.current.lookup, &answer) &&
           connect_to_next(client, &answer);
}

void dialer_on_success(struct weft_client *client)
{
    client->best_failure.rank = FAILURE_SILENT;
    if (client->dialer.current.lookup != 0)
        memcpy(client->dialer.home, client->dialer.current.host, sizeof client->dialer.home);
    else
        dial_limiter_mark_reachable(&client->context->dial_limiter,
                                    servers_current(&client->servers));
}

/* Formats the server as configured, followed by its resolved address. */
static const char *describe_server(const struct weft_client *client,
                                   char text[CLIENT_FAILURE_BYTES])
{
    const char *server = servers_current(&client->servers);
    if (client->dialer.current.lookup == 0)
        return server;
    (void)snprintf(text, CLIENT_FAILURE_BYTES, "%s (%s)", server, client->dialer.current.host);
    return text;
}

/* A node that aborts the handshake requires keys, has another key, or is out of descriptors. */
void dialer_report_refusal(struct weft_client *client)
{
    char text[CLIENT_FAILURE_BYTES];
    const char *server = describe_server(client, text);
    bool has_keys = client->keys.count > 0;
    if (client->connection.transport.reason != NULL) {
        dialer_set_failure(client, "%s %s", server, client->connection.transport.reason);
        return;
    }
    switch (client->connection.transport.failure) {
    case TRANSPORT_UNREACHABLE:
        if (client->dialer.current.lookup == 0)
            dial_limiter_mark_refused(&client->context->dial_limiter, server, reactor_now_ns());
        dialer_set_failure(client, "nothing answers at %s", server);
        return;
    case TRANSPORT_HANDSHAKE_FAILED:
        dialer_set_failure(client,
                           has_keys ? "%s aborted the handshake: it has none of the given server "
                                      "keys, does not use keys, or is at its connection limit"
                                    : "%s aborted the handshake: it requires keys (key, server "
                                      "key), is not a weft node, or is at its connection limit",
                           server);
        return;
    case TRANSPORT_KEY_REFUSED:
        dialer_set_failure(client, "%s rejected our key: it is not in its curve.clients", server);
        return;
    }
}

static void report_timeout(struct weft_client *client)
{
    char text[CLIENT_FAILURE_BYTES];
    unsigned limit_ms = client->dialer.current.timeout_ms;
    if (client->state == CLIENT_RESOLVING)
        dialer_set_failure(client, "the name of %s was not resolved within %u ms",
                           servers_current(&client->servers), limit_ms);
    else if (client->state == CLIENT_GREETING)
        dialer_set_failure(client,
                           "%s accepted the connection but opened no session within %u ms: is it a "
                           "client port (7310), not a peer port (7311, 7312)?",
                           describe_server(client, text), limit_ms);
    else
        dialer_set_failure(client, "%s did not answer within %u ms", describe_server(client, text),
                           limit_ms);
}

bool dialer_on_timer(struct weft_client *client)
{
    const struct dialer *dialer = &client->dialer;
    if (reactor_now_ns() >= dialer->current.deadline_ns) {
        report_timeout(client);
        return true;
    }
    bool has_others = client->servers.count > 1 || dialer->current.addresses > 1;
    if (client->state != CLIENT_GREETING && has_others && dialer->parked_count < PARKED_MAX &&
        park_attempt(client))
        return true;
    reactor_set_client_timer(client, dialer->current.deadline_ns);
    return false;
}
