/* The connection's thread reads a call and writes the response. In between, the call belongs to the
 * first thread, which has each token's session and the idempotency cache:
 *
 *     submit_call --API_CALL--> execute_call .. on_completed --API_RETURN--> on_call_returned
 *     on_close  --API_CANCEL--> cancel_call                 --API_RETURN--> on_call_returned
 *     pull_stream --API_PULL--> on_pulled .. return_pull    --API_RETURN--> on_call_returned
 *
 * A pull waits on the first thread until a streamed response has pieces, and brings them back. The
 * next pull follows when the socket has taken them, and acknowledges them to the handler. */
#include "daemon/http/api.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "daemon/http/api_batch.h"
#include "daemon/http/api_http.h"
#include "proto/value.h"

enum {
    BUDGET_BYTES = 64 * 1024 * 1024, /* for unfinished bodies, and for the calls of each class */
    IDEMPOTENCY_KEY_BYTES_MAX = 255,
};

struct call_message {
    struct thread_message message;
    struct http_call *call;
};

struct http_call {
    struct api_request request; /* must be first */
    struct http_context *http;
    struct client_connection *connection; /* NULL: the client is gone */
    struct list_node in_calls;
    struct call_message submitted, cancelled, pulled;
    unsigned messages_away; /* how many of those the first thread has */
    struct bytebuf chunk;   /* what `pulled` brings back */
    bool has_head;          /* of a streamed response */
    bool awaits_socket;     /* the next pull follows when it is writable */
    struct trace_context trace;
    bool allows_origin;
    struct reassembly unfinished;
    uint8_t *body; /* once it is complete */
    size_t body_bytes;
    enum value_type body_type; /* if the body is the value */
    enum api_class class;
    size_t charged_bytes; /* to its class */
    union socket_address address;
    struct span token;
    struct api_key key;
    bool is_idempotent;
    struct idempotency_id name;
    /* The first thread's: */
    struct http_context *first;
    bool is_completed;
    bool has_pull; /* it waits for pieces */
    size_t text_bytes;
    char text[]; /* the query and its NUL, then the token */
};

static void free_call(struct http_call *call)
{
    struct http_context *http = call->http;
    list_remove(&http->calls, &call->in_calls);
    atomic_fetch_sub(&http->shared->call_bytes[call->class], call->charged_bytes);
    api_batch_destroy(&call->request.batch);
    api_routes_clear(&call->request.message);
    api_params_clear(&call->request.params);
    bytebuf_clear(&call->request.response);
    bytebuf_clear(&call->request.parts.json);
    api_stream_free(&call->request.stream.output);
    api_stream_free(&call->chunk);
    free(reassembly_take(&http->bodies, &call->unfinished));
    free(call->body);
    sodium_memzero(call->text, call->text_bytes);
    free(call);
}

static void refuse_call(struct http_call *call, int status, enum error code, const char *errmsg)
{
    api_http_refuse(call->connection, call->allows_origin, status, code, errmsg);
    free_call(call);
}

/* ---- on the first thread ---- */

static void return_call(struct http_call *call, struct call_message *message)
{
    io_pool_send(&call->first->io->pool, call->http->io->pool.own, &message->message,
                 MESSAGE_API_RETURN);
}

static void return_pull(struct api_request *request)
{
    struct http_call *call = (struct http_call *)request;
    if (!call->has_pull || (!call->is_completed && request->stream.taken == request->stream.offset))
        return;
    call->has_pull = false;
    call->chunk = api_stream_take(&request->stream);
    return_call(call, &call->pulled);
}

static void on_pulled(struct http_call *call)
{
    api_sessions_acknowledge(&call->request);
    call->has_pull = true;
    return_pull(&call->request);
}

/* The pull returns last, so that the connection's thread does not send another one. */
static void complete_call(struct http_call *call)
{
    call->is_completed = true;
    return_call(call, &call->submitted);
    return_pull(&call->request);
}

static void on_completed(struct api_request *request)
{
    struct http_call *call = (struct http_call *)request;
    struct http_context *first = call->first;
    if (idempotency_is_first(request))
        idempotency_complete(&first->idempotency, request);
    /* A draining node refuses logins, and a retry at another node would run the call again. */
    else if (call->is_idempotent && request->status == 503 && first->stats->is_stopping &&
             api_sessions_is_verified(&first->shared->api_tokens, &call->key))
        (void)idempotency_replay(&first->idempotency, request, &call->name);
    complete_call(call);
}

/* The cache is consulted only now, so that a revoked caller gets no stored response. */
static void on_authenticated(struct api_request *request)
{
    struct http_call *call = (struct http_call *)request;
    enum idempotency_verdict verdict =
        call->is_idempotent ? idempotency_begin(&call->first->idempotency, request, &call->name)
                            : IDEMPOTENCY_FIRST;
    if (verdict == IDEMPOTENCY_FIRST) {
        if (request->batch != NULL)
            api_batch_start(request->batch);
        else
            api_sessions_send(request);
        return;
    }
    api_sessions_withdraw(request);
    if (verdict == IDEMPOTENCY_CONFLICT)
        api_sessions_refuse(request, ERROR_INVALID_ARGUMENT,
                            "this Idempotency-Key was used for a call with different fields");
    else if (verdict == IDEMPOTENCY_NO_MEMORY)
        api_sessions_refuse(request, ERROR_OVERLOADED, "the node has no memory for the call");
    if (verdict != IDEMPOTENCY_PENDING)
        on_completed(request);
}

static void execute_call(struct http_context *first, struct http_call *call)
{
    call->first = first;
    api_sessions_submit(&first->sessions, &call->request, &call->key, call->token, &call->address);
}

/* A call in the idempotency cache continues, because its client may retry. So does a batch that
 * has begun, so that a lost connection does not cut it in half. */
static void cancel_call(struct http_call *call)
{
    if (!call->is_completed && !idempotency_is_first(&call->request) &&
        !api_batch_has_started(call->request.batch)) {
        idempotency_cancel(&call->request);
        api_sessions_withdraw(&call->request);
        complete_call(call);
    }
    return_call(call, &call->cancelled);
}

/* ---- on the connection's thread ---- */

static void send_to_first(struct http_call *call, struct call_message *message,
                          enum thread_message_kind kind)
{
    message->call = call;
    call->messages_away++;
    io_pool_send(&call->http->io->pool, IO_POOL_FIRST, &message->message, kind);
}

static void pull_stream(struct client_connection *connection)
{
    struct http_call *call = connection->application_state;
    call->awaits_socket = stream_is_blocked(&connection->stream);
    if (!call->awaits_socket)
        send_to_first(call, &call->pulled, MESSAGE_API_PULL);
}

static void on_writable(struct client_connection *connection)
{
    const struct http_call *call = connection->application_state;
    if (call->awaits_socket)
        pull_stream(connection);
}

/* Writes output of a stream, the first time with the head, and frees it. The type is fixed, because
 * a page from a handler would run with the origin of the API. */
static void write_chunk(struct http_call *call, struct bytebuf *output)
{
    const struct http_response head = {
        .status = 200,
        .type = call->request.params.raw ? "application/octet-stream" : "application/x-ndjson",
        .headers = "X-Accel-Buffering: no\r\n",
        .is_chunked = true,
    };
    if (output->has_failed)
        connection_evict(call->connection);
    if (!call->has_head)
        api_http_respond(call->connection, call->allows_origin, head);
    call->has_head = true;
    http_server_write_chunk(call->connection, span_of(output->data, output->bytes));
    api_stream_free(output);
}

static void respond_to_call(struct http_call *call)
{
    struct api_request *request = &call->request;
    if (request->status != 200 || !api_stream_is_wanted(&request->params)) {
        api_http_respond_json(call->connection, call->allows_origin, request->status,
                              request->retry_after_ms, &request->response);
        return;
    }
    write_chunk(call, &call->chunk);
    write_chunk(call, &request->stream.output);
    http_server_end_chunks(call->connection, !request->stream.is_incomplete);
}

static void on_call_returned(struct http_call *call, const struct call_message *message)
{
    if (--call->messages_away == 0) {
        if (call->connection != NULL)
            respond_to_call(call);
        free_call(call);
    } else if (message == &call->pulled && call->connection != NULL) {
        write_chunk(call, &call->chunk);
        pull_stream(call->connection);
    }
}

void api_dispatch(struct http_context *http, struct thread_message *message)
{
    struct http_call *call = ((struct call_message *)message)->call;
    if (message->kind == MESSAGE_API_CALL)
        execute_call(http, call);
    else if (message->kind == MESSAGE_API_PULL)
        on_pulled(call);
    else if (message->kind == MESSAGE_API_CANCEL)
        cancel_call(call);
    else
        on_call_returned(call, (struct call_message *)message);
}

static void on_close(struct client_connection *connection)
{
    struct http_call *call = connection->application_state;
    if (call == NULL)
        return;
    call->connection = NULL;
    if (call->messages_away > 0)
        send_to_first(call, &call->cancelled, MESSAGE_API_CANCEL);
    else
        free_call(call);
}

/* Reads the fields of the body. If the query names the path, the body is the value. Returns NULL,
 * or what is wrong. */
static const char *read_body(struct http_call *call, char errmsg[PARAMS_ERRMSG_BYTES])
{
    const struct api_route *route = call->request.route;
    struct api_params *params = &call->request.params;
    struct span body =
        span_of(call->body == NULL ? (uint8_t *)call->text : call->body, call->body_bytes);
    bool takes_value = (route->allowed >> PARAM_VALUE & 1) != 0;
    if (takes_value && api_params_have(params, PARAM_PATH) && !api_params_have(params, PARAM_VALUE))
        api_params_take_value(params, call->body_type, body);
    else if (!api_params_read_object(params, body, route->allowed, errmsg))
        return errmsg;
    return (params->names & route->needed) == route->needed
               ? NULL
               : api_params_missing(params, route->needed, errmsg);
}

static void hash_content(struct http_call *call)
{
    crypto_generichash_state state;
    crypto_generichash_init(&state, NULL, 0, IDEMPOTENCY_HASH_BYTES);
    crypto_generichash_update(&state, (const uint8_t *)&call->body_bytes, sizeof(call->body_bytes));
    crypto_generichash_update(&state, (const uint8_t *)call->text, call->text_bytes);
    crypto_generichash_update(&state, call->body, call->body_bytes);
    crypto_generichash_final(&state, call->name.content, IDEMPOTENCY_HASH_BYTES);
}

/* Builds the message of the call, or those of a batch. Returns NULL, or what is wrong. */
static const char *encode_call(struct api_request *request, size_t bytes_max,
                               char errmsg[PARAMS_ERRMSG_BYTES])
{
    if (request->batch != NULL)
        return api_batch_parse(request, errmsg);
    const char *problem = request->route->encode(&request->params, &request->message);
    return problem != NULL ? problem : api_sessions_validate(&request->message, bytes_max, errmsg);
}

/* Returns why the call cannot have a streamed response, or NULL. */
static const char *validate_stream(const struct http_call *call)
{
    if (call->is_idempotent)
        return "a streamed response is not stored for retries; omit the Idempotency-Key";
    if (http_server_request(call->connection)->is_http_1_0)
        return "a streamed response needs HTTP/1.1, which can report that it is incomplete; "
               "in nginx, set proxy_http_version 1.1";
    return NULL;
}

/* Charges memory to the call's class. Beyond the budget, refuses the call and returns false. */
static bool charge_call(struct http_call *call, size_t bytes)
{
    call->charged_bytes += bytes;
    if (atomic_fetch_add(&call->http->shared->call_bytes[call->class], bytes) + bytes <=
        BUDGET_BYTES)
        return true;
    refuse_call(call, 503, ERROR_OVERLOADED,
                "request bodies in flight use too much memory; try again");
    return false;
}

static void submit_call(struct http_call *call)
{
    struct api_request *request = &call->request;
    char errmsg[PARAMS_ERRMSG_BYTES];
    call->body_bytes = call->unfinished.bytes;
    call->body = reassembly_take(&call->http->bodies, &call->unfinished);
    if (!charge_call(call, call->body_bytes + call->text_bytes))
        return;
    if (call->is_idempotent)
        hash_content(call);
    const char *problem = read_body(call, errmsg);
    if (problem == NULL && api_params_have(&request->params, PARAM_WRITES)) {
        size_t bytes = api_batch_new(request);
        if (!charge_call(call, bytes))
            return;
        if (request->batch == NULL) {
            refuse_call(call, 503, ERROR_OVERLOADED, "the node has no memory for the call");
            return;
        }
    }
    if (problem == NULL)
        problem = encode_call(request, connection_io(call->connection)->message_bytes_max, errmsg);
    if (request->message.kind != KIND_SET)
        request->cluster_key[0] = '\0';
    if (request->message.is_repeatable)
        call->is_idempotent = false;
    bool is_stream = api_stream_is_wanted(&request->params);
    if (problem == NULL && is_stream)
        problem = validate_stream(call);
    if (problem != NULL) {
        refuse_call(call, 400, ERROR_INVALID_ARGUMENT, problem);
        return;
    }
    send_to_first(call, &call->submitted, MESSAGE_API_CALL);
    if (is_stream)
        send_to_first(call, &call->pulled, MESSAGE_API_PULL);
}

static size_t on_body(struct client_connection *connection, uint8_t *data, size_t bytes,
                      bool is_last)
{
    struct http_call *call = connection->application_state;
    struct http_context *http = http_context_of(connection);
    struct reassembly_pool *bodies = &http->bodies;
    struct reassembly *victim;
    if (call == NULL)
        return bytes;
    if (is_last)
        submit_call(call);
    else if (bytes > bodies->message_bytes_max - call->unfinished.bytes)
        refuse_call(call, 413, ERROR_LIMIT_REACHED,
                    "the body is limited to messages.max_bytes, 1 MiB by default");
    else if (!reassembly_append(bodies, &call->unfinished, span_of(data, bytes)))
        refuse_call(call, 503, ERROR_OVERLOADED, "the node has no memory for the call");
    while ((victim = reassembly_find_victim(bodies)) != NULL) {
        atomic_fetch_add(&http->io->counters->evicted, 1);
        refuse_call(CONTAINER_OF(victim, struct http_call, unfinished), 503, ERROR_OVERLOADED,
                    "request bodies in flight use too much memory; try again");
    }
    return bytes;
}

/* ---- a new call ---- */

static void list_routes(char *text, size_t capacity)
{
    size_t bytes = 0;
    const char *before = "unknown call; valid calls are ";
    for (const struct api_route *route = NULL;
         (route = api_routes_next(route)) != NULL && bytes < capacity; before = ", ")
        bytes += (size_t)snprintf(text + bytes, capacity - bytes, "%s%s", before, route->name);
    if (bytes < capacity)
        (void)snprintf(text + bytes, capacity - bytes, " and events");
}

/* Returns the route of a valid request. Refuses any other, and returns NULL. */
static const struct api_route *find_route(struct client_connection *connection,
                                          const struct http_request *request, bool allows_origin)
{
    const struct api_route *route = api_routes_find(request->path + strlen("/api/"));
    bool is_post = request->method == METHOD_POST;
    bool is_get = request->method == METHOD_GET || request->method == METHOD_HEAD;
    bool has_body = request->is_chunked || request->content_length > 0;
    const char *problem = NULL;
    if (has_body && !is_post)
        problem = "a GET takes its fields in the query string, and has no body";
    else if (has_body && request->headers[HEADER_CONTENT_ENCODING][0] != '\0')
        problem = "Content-Encoding is not supported; send the body uncompressed";
    else if (strlen(request->headers[HEADER_IDEMPOTENCY_KEY]) > IDEMPOTENCY_KEY_BYTES_MAX)
        problem = "the Idempotency-Key is too long";
    if (route == NULL) {
        char routes[600];
        list_routes(routes, sizeof(routes));
        api_http_refuse(connection, allows_origin, 404, ERROR_INVALID_PATH, routes);
    } else if (!is_post && !(is_get && route->reads)) {
        api_http_refuse(connection, allows_origin, 405, ERROR_INVALID_ARGUMENT,
                        route->reads ? "this call needs GET or POST" : "this call needs POST");
    } else if (problem != NULL) {
        api_http_refuse(connection, allows_origin, 400, ERROR_INVALID_ARGUMENT, problem);
    } else if (request->content_length > connection_io(connection)->message_bytes_max) {
        api_http_refuse(connection, allows_origin, 413, ERROR_LIMIT_REACHED,
                        "the body is limited to messages.max_bytes, 1 MiB by default");
    } else {
        return route;
    }
    return NULL;
}

static enum value_type type_of_body(const struct http_request *request)
{
    const char *type = request->headers[HEADER_CONTENT_TYPE];
    if (strncasecmp(type, "application/json", strlen("application/json")) == 0)
        return VALUE_JSON;
    return strncasecmp(type, "text/", strlen("text/")) == 0 ? VALUE_STRING : VALUE_BINARY;
}

/* A key is scoped to its route and caller. In this node's cache, the caller is the token, or the
 * address if there is none. In the cluster it is the principal, which the core adds, or else the
 * address. */
static void hash_idempotency_key(struct http_call *call, const char *key)
{
    const struct api_route *route = call->request.route;
    uint8_t hash[API_CLUSTER_KEY_BYTES / 2];
    crypto_generichash_state state;
    crypto_generichash_init(&state, NULL, 0, sizeof(hash));
    crypto_generichash_update(&state, (const uint8_t *)route->name, strlen(route->name) + 1);
    crypto_generichash_update(&state, (const uint8_t *)key, strlen(key));
    crypto_generichash_final(&state, hash, sizeof(hash));
    crypto_generichash(call->name.key, IDEMPOTENCY_HASH_BYTES, hash, sizeof(hash), call->key.bytes,
                       sizeof(call->key.bytes));
    char *cluster_key = call->request.cluster_key;
    sodium_bin2hex(cluster_key, API_CLUSTER_KEY_BYTES + 1, hash, sizeof(hash));
    if (call->token.bytes > 0)
        return;
    struct address guest;
    address_of_socket(&call->address, &guest);
    crypto_generichash(hash, sizeof(hash), (const uint8_t *)guest.host, strlen(guest.host), NULL,
                       0);
    sodium_bin2hex(cluster_key + API_CLUSTER_KEY_BYTES, API_CLUSTER_KEY_BYTES + 1, hash,
                   sizeof(hash));
}

/* Copies what the call needs of its request, because it may outlive the connection. */
static struct http_call *new_call(struct client_connection *connection,
                                  const struct http_request *request)
{
    struct http_context *http = http_context_of(connection);
    const struct api_tokens *tokens = &http->shared->api_tokens;
    struct span token = http_access_token(request);
    size_t query_bytes = strlen(request->query) + 1;
    struct http_call *call = calloc(1, sizeof(*call) + query_bytes + token.bytes);
    if (call == NULL)
        return NULL;
    call->text_bytes = query_bytes + token.bytes;
    memcpy(call->text, request->query, query_bytes);
    if (token.bytes > 0)
        memcpy(call->text + query_bytes, token.data, token.bytes);
    call->token = span_of(call->text + query_bytes, token.bytes);
    call->address = http_access_client_address(connection, request);
    call->key = api_sessions_key(tokens, token, &call->address);
    if (token.bytes > 0)
        call->class = api_sessions_is_verified(tokens, &call->key) ? API_CLASS_VERIFIED
                                                                   : API_CLASS_UNVERIFIED;
    call->unfinished.is_trusted = call->class == API_CLASS_VERIFIED;
    call->body_type = type_of_body(request);
    trace_context_parse(&call->trace, span_text(request->headers[HEADER_TRACEPARENT]),
                        span_text(request->headers[HEADER_TRACESTATE]));
    call->request.params.trace = call->trace.parent[0] == '\0' ? nullptr : &call->trace;
    call->request.authenticated = on_authenticated;
    call->request.streamed = return_pull;
    call->request.completed = on_completed;
    call->http = http;
    call->connection = connection;
    list_append(&http->calls, &call->in_calls);
    return call;
}

static void on_request(struct client_connection *connection, struct http_request *request)
{
    const char *key = request->headers[HEADER_IDEMPOTENCY_KEY];
    char errmsg[PARAMS_ERRMSG_BYTES];
    bool allows_origin;
    if (!api_http_admit(connection, request, &allows_origin))
        return;
    const struct api_route *route = find_route(connection, request, allows_origin);
    if (route == NULL)
        return;
    struct http_call *call = new_call(connection, request);
    if (call == NULL) {
        connection_evict(connection);
        return;
    }
    connection->application_state = call;
    call->request.route = route;
    call->allows_origin = allows_origin;
    call->is_idempotent = key[0] != '\0' && !route->reads;
    if (call->is_idempotent)
        hash_idempotency_key(call, key);
    if (!api_params_read_query(&call->request.params, call->text, route->allowed, NULL, errmsg))
        refuse_call(call, 400, ERROR_INVALID_ARGUMENT, errmsg);
}

const struct frontend api_frontend = {
    .open = on_request, .receive = on_body, .writable = on_writable, .close = on_close};

void api_init(struct http_context *http)
{
    http->bodies = (struct reassembly_pool){.message_bytes_max = http->io->message_bytes_max,
                                            .budget_bytes = BUDGET_BYTES / http->io->pool.count};
    http->sessions.io = http->io;
    http->sessions.tokens = &http->shared->api_tokens;
}

void api_clear(struct http_context *http)
{
    for (struct list_node *at = http->calls.first, *next; at != NULL; at = next) {
        next = at->next;
        free_call(CONTAINER_OF(at, struct http_call, in_calls));
    }
    idempotency_clear(&http->idempotency);
}
