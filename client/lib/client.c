/* client.c - creates and destroys clients, and applies the default options. */
#include "client/lib/client.h"

#include <errno.h>
#include <stdlib.h>

#include "client/lib/core/arguments.h"
#include "client/lib/core/send_buffer.h"
#include "client/lib/options.h"
#include "client/lib/session/teardown.h"

enum {
    RECONNECT_MS = 60000,
    CONNECT_TIMEOUT_MS = 5000,
    REQUEST_TIMEOUT_MS = 10000,
    IN_FLIGHT_MAX = 65536,
    QUEUE_BYTES_MAX = 16 * 1024 * 1024,
    /* Above the usual number in flight: with 1024 requests in flight and as much credit, the first
     * few without credit would travel in small frames from then on. Also bounds a slow client's
     * lag. */
    GRANT_MESSAGES = 2048,
    GRANT_BYTES = 2 * 1024 * 1024, /* twice the default messages.max_bytes */

};

static void on_timer(struct timer *timer, uint64_t now_ns)
{
    (void)now_ns;
    struct weft_client *client = (struct weft_client *)timer;
    session_on_timer(client);
}

static uint32_t or_default(uint32_t value, uint32_t fallback)
{
    return value == 0 ? fallback : value;
}

static void apply_defaults(struct weft_options *options)
{
    options->reconnect_ms = options->ends_with_connection || options->no_reconnect
                                ? 0
                                : or_default(options->reconnect_ms, RECONNECT_MS);
    options->connect_timeout_ms = or_default(options->connect_timeout_ms, CONNECT_TIMEOUT_MS);
    options->request_timeout_ms = or_default(options->request_timeout_ms, REQUEST_TIMEOUT_MS);
    options->in_flight_max = or_default(options->in_flight_max, IN_FLIGHT_MAX);
    options->queue_bytes_max = or_default(options->queue_bytes_max, QUEUE_BYTES_MAX);
    options->grant_messages = or_default(options->grant_messages, GRANT_MESSAGES);
    options->grant_bytes = or_default(options->grant_bytes, GRANT_BYTES);
    if (options->servers == NULL)
        options->servers = "127.0.0.1";
    if (options->client_type == NULL)
        options->client_type = "c";
    if (options->environment == NULL)
        options->environment = "libweft " WEFT_VERSION;
}

static struct property wire_property(const struct weft_property *property)
{
    return (struct property){.key = span_text(property->key), .value = span_text(property->value)};
}

/* Copies a span to the end of the writer's buffer, and returns the copy. */
static struct span copy_span(struct writer *writer, struct span bytes)
{
    if (bytes.bytes == 0)
        return (struct span){0};
    struct span copy = span_of(writer->next, bytes.bytes);
    writer_span(writer, bytes);
    return copy;
}

/* Copies what every HELLO has into one allocation. */
static bool store_hello(struct weft_client *client, const struct weft_options *options)
{
    struct client_hello hello = {
        .version_min = WIRE_VERSION_MIN,
        .version_max = WIRE_VERSION_MAX,
        .takes_large = true,
        .takes_packs = true,
        .takes_paths = true,
        .takes_pieces = true,
        .takes_deltas = true,
        .takes_mergeable = true,
        .returns_at_once = !options->no_reconnect,
        .resends_calls = !options->no_reconnect,
        .can_move = true,
        .mesh = span_text(options->mesh),
        .client_type = span_text(options->client_type),
        .environment = span_text(options->environment),
        .principal = span_text(options->principal),
        .credentials = span_of(options->credentials, options->credentials_bytes),
        .reconnect_ms = options->reconnect_ms,
    };
    size_t properties_bytes = 0;
    for (size_t i = 0; i < options->properties_count; i++) {
        struct property property = wire_property(&options->properties[i]);
        properties_bytes += 4 + schema_measure(&property_schema, &property);
    }
    size_t bytes = hello.mesh.bytes + hello.client_type.bytes + hello.environment.bytes +
                   hello.principal.bytes + hello.credentials.bytes + properties_bytes;
    client->hello_memory = malloc(bytes + 1);
    client->hello_bytes = bytes;
    if (client->hello_memory == NULL)
        return false;
    struct writer writer;
    writer_init(&writer, client->hello_memory, bytes);
    hello.mesh = copy_span(&writer, hello.mesh);
    hello.client_type = copy_span(&writer, hello.client_type);
    hello.environment = copy_span(&writer, hello.environment);
    hello.principal = copy_span(&writer, hello.principal);
    hello.credentials = copy_span(&writer, hello.credentials);
    client->hello_properties = span_of(writer.next, properties_bytes);
    for (size_t i = 0; i < options->properties_count; i++) {
        struct property property = wire_property(&options->properties[i]);
        schema_group_encode(&property_schema, &property, &writer);
    }
    client->hello = hello;
    return !writer.is_bad;
}

const char *weft_dropped_properties(const struct weft_client *client)
{
    return client->dropped == NULL ? "" : client->dropped;
}

/* Clears the pointers to the caller's memory, which may be gone from now on. */
static void forget_pointers(struct weft_options *options)
{
    options->context = NULL;
    options->servers = NULL;
    options->key_file = options->server_keys = NULL;
    options->mesh = options->principal = options->client_type = options->environment = NULL;
    options->credentials = NULL;
    options->properties = NULL;
}

/* Makes a client that has no context yet. Returns NULL and sets errno after an error. */
static struct weft_client *create_client(const struct weft_options *options)
{
    errno = EINVAL;
    if (options == NULL)
        return NULL;
    struct weft_options complete = *options;
    apply_defaults(&complete);
    char unused_errmsg[ARGUMENTS_ERRMSG_BYTES]; /* weft_check_options reports it */
    if (!options_validate(&complete, unused_errmsg))
        return NULL;
    struct weft_client *client = calloc(1, sizeof *client);
    if (client == NULL)
        return NULL;
    errno = EINVAL;
    if (!servers_init(&client->servers, complete.servers)) {
        free(client);
        return NULL;
    }
    char errmsg[KEYSTORE_ERRMSG_BYTES];
    if (!servers_keys_init(&client->keys, &complete, errmsg)) {
        teardown_free(client);
        errno = EKEYREJECTED;
        return NULL;
    }
    servers_set_keys(&client->servers, client->keys.count);
    if (!store_hello(client, &complete)) {
        teardown_free(client);
        errno = ENOMEM;
        return NULL;
    }
    client->options = complete;
    forget_pointers(&client->options);
    client->timer.fire = on_timer;
    client->message_bytes_max = CLIENT_MESSAGE_BYTES_MAX;
    client->connection.transport.tcp = -1;
    send_buffer_init(&client->connection.buffer, complete.queue_bytes_max);
    slot_table_init(&client->slots, complete.in_flight_max);
    return client;
}

struct weft_client *weft_new(const struct weft_options *options)
{
    struct weft_client *client = create_client(options);
    if (client == NULL)
        return NULL;
    client->context = options->context;
    if (client->context == NULL) {
        client->context = weft_context_new(1);
        client->owns_context = true;
    }
    if (client->context == NULL || !reactor_add(client->context, client)) {
        if (client->owns_context && client->context != NULL)
            weft_context_destroy(&client->context);
        teardown_free(client);
        errno = EMFILE;
        return NULL;
    }
    session_begin(client);
    return client;
}

static void release_posted(struct weft_client *client, void *user)
{
    (void)user;
    teardown_release(client);
}

/* A child's cleanup must not take a shared context from its parent, but a daemon may go on to use
 * the other clients. The release therefore waits until the context is run or destroyed. */
static bool postpone_release(struct weft_client *client)
{
    task_queue_drop(&client->context->tasks, client);
    if (weft_post(client, release_posted, NULL) != WEFT_OK)
        return false;
    reactor_uncount(client->context, client);
    return true;
}

void weft_destroy(struct weft_client **client_in)
{
    struct weft_client *client = client_in == NULL ? NULL : *client_in;
    if (client == NULL)
        return;
    *client_in = NULL;
    struct weft_context *context = client->context;
    bool owns_context = client->owns_context;
    if (ownership_is_inherited(&context->ownership)) {
        if (!owns_context && !context->is_progressing && postpone_release(client))
            return;
        ownership_renounce(context);
    }
    reactor_claim(context);
    teardown_release(client);
    if (!owns_context)
        return;
    if (context->is_progressing)
        context->is_doomed = true;
    else
        weft_context_destroy(&context);
}

struct weft_context *weft_context_of(struct weft_client *client)
{
    return client->context;
}

bool weft_is_open(const struct weft_client *client)
{
    return client->state == CLIENT_OPEN && !client->is_disowned;
}

bool weft_is_closed(const struct weft_client *client)
{
    return client->state == CLIENT_CLOSED || client->is_disowned;
}

struct weft_session_id weft_session(const struct weft_client *client)
{
    return client_id(client->session);
}

const char *weft_node(const struct weft_client *client)
{
    return client->node;
}

enum weft_error weft_last_refusal(const struct weft_client *client)
{
    return client->refusal;
}

const char *weft_last_failure(const struct weft_client *client)
{
    return failure_rank_text(client);
}

int weft_fd(const struct weft_client *client)
{
    return weft_context_fd(client->context);
}

int weft_progress(struct weft_client *client)
{
    return weft_context_progress(client->context);
}

int weft_run(struct weft_client *client, int timeout_ms)
{
    return weft_context_run(client->context, timeout_ms);
}
