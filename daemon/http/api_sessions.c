#include "daemon/http/api_sessions.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "daemon/http/api_admin.h"
#include "daemon/http/http_context.h"

#define IDLE_NS (300 * CLOCK_S_NS)
#define RETRY_NS (200 * CLOCK_MS_NS)

/* No attempt of a write begins later. A silent node is declared dead within this time. */
#define WRITE_RETRIES_NS (10 * CLOCK_S_NS)

static const char pieces_lost[] = "pieces of the response were lost";

struct api_session {
    struct api_sessions *sessions;
    struct local_session *local;
    struct api_key key;
    struct list_node in_all, in_idle, in_bucket;
    struct list calls;
    uint64_t idle_since_ns;
    bool is_open;
    bool is_retired; /* it gets no new calls, and ends with its last one */
    bool is_in_callback;
};

/* ---- tokens ---- */

static size_t bucket_of(const struct api_key *key)
{
    return (size_t)(key->bytes[0] | key->bytes[1] << 8) % API_SESSIONS_BUCKETS;
}

static uint64_t tag_of(const struct api_key *key)
{
    uint64_t tag;
    memcpy(&tag, key->bytes + sizeof(tag), sizeof(tag));
    return tag | 1;
}

struct api_key api_sessions_key(const struct api_tokens *tokens, struct span token,
                                const union socket_address *address)
{
    struct api_key key;
    struct address from;
    if (token.bytes == 0) { /* a login handler may admit one address only */
        address_of_socket(address, &from);
        token = span_of(from.host, strlen(from.host) + 1); /* no token has a NUL */
    }
    crypto_generichash(key.bytes, sizeof(key.bytes), token.data, token.bytes, tokens->secret,
                       sizeof(tokens->secret));
    return key;
}

bool api_sessions_is_verified(const struct api_tokens *tokens, const struct api_key *key)
{
    return atomic_load(&tokens->verified[bucket_of(key)]) == tag_of(key);
}

static void set_verified(const struct api_session *session, bool is_verified)
{
    struct api_tokens *tokens = session->sessions->tokens;
    if (is_verified || api_sessions_is_verified(tokens, &session->key))
        atomic_store(&tokens->verified[bucket_of(&session->key)],
                     is_verified ? tag_of(&session->key) : 0);
}

struct client_hello api_sessions_hello(struct span token, const char *environment)
{
    static const char mark[] = "weft_"; /* weft_NAME_SECRET */
    struct client_hello hello = {.version_min = WIRE_VERSION_MIN,
                                 .version_max = WIRE_VERSION_MAX,
                                 .takes_large = true,
                                 .client_type = span_text("other"),
                                 .environment = span_text(environment)};
    size_t end = token.bytes;
    if (token.bytes > sizeof mark - 1 && memcmp(token.data, mark, sizeof mark - 1) == 0) {
        while (end > sizeof mark && token.data[end - 1] != '_')
            end--;
        struct span name = span_of(token.data + sizeof mark - 1, end - sizeof mark);
        if (name.bytes <= PRINCIPAL_BYTES_MAX && span_is_text(name)) /* else nobody has it */
            hello.principal = name;
    }
    return hello;
}

/* ---- sessions ---- */

static void free_session(struct api_session *session)
{
    struct api_sessions *sessions = session->sessions;
    list_remove(&sessions->all, &session->in_all);
    list_remove(&sessions->idle, &session->in_idle);
    list_remove(&sessions->by_key[bucket_of(&session->key)], &session->in_bucket);
    local_session_close(session->local);
    free(session);
}

static struct api_session *longest_idle(const struct api_sessions *sessions)
{
    return CONTAINER_OF(sessions->idle.first, struct api_session, in_idle);
}

/* Unlinks it through `sessions` first: static analysis cannot see that free_session does so. */
static void free_longest_idle(struct api_sessions *sessions)
{
    struct api_session *session = longest_idle(sessions);
    list_remove(&sessions->idle, sessions->idle.first);
    free_session(session);
}

/* Closes a session without calls, or adds it to the idle ones. */
static void check_idle(struct api_session *session)
{
    struct api_sessions *sessions = session->sessions;
    if (session->calls.first != NULL || session->is_in_callback)
        return;
    if (session->is_retired) {
        free_session(session);
        return;
    }
    session->idle_since_ns = clock_now_ns();
    list_append(&sessions->idle, &session->in_idle);
    if (sessions->idle.count > API_SESSIONS_IDLE_MAX)
        free_longest_idle(sessions);
}

static void retire_session(struct api_session *session)
{
    list_remove(&session->sessions->by_key[bucket_of(&session->key)], &session->in_bucket);
    session->is_retired = true;
    check_idle(session);
}

/* ---- calls ---- */

/* After an uncertain attempt, only an error about the write itself proves that it did not run: the
 * sequencer looks for the key before it checks the write. */
static void set_error(struct api_request *call, const struct api_error *error)
{
    const struct api_error unknown = api_routes_error(ERROR_OUTCOME_UNKNOWN, (struct span){0});
    if (call->stream.pieces > 0) {
        call->status = 200;
        api_stream_fail(&call->stream, &call->params, error);
        return;
    }
    if (call->is_uncertain && !error->may_have_run && error->status != 400 && error->status != 409)
        error = &unknown;
    call->status = error->status;
    call->has_not_run = !error->may_have_run;
    call->retry_after_ms = error->retry_after_ms;
    bytebuf_reset(&call->response);
    api_routes_add_error(&call->response, error);
    bytebuf_append(&call->response, "\n", 1);
}

void api_sessions_refuse(struct api_request *call, enum error code, const char *errmsg)
{
    const struct api_error error = api_routes_error(code, span_text(errmsg));
    set_error(call, &error);
}

static void set_result(struct api_request *call, const struct message *message)
{
    call->status = 200;
    if (api_stream_is_wanted(&call->params)) {
        if (!api_stream_complete(&call->stream, &call->params, message))
            api_sessions_refuse(call, ERROR_OUTCOME_UNKNOWN, pieces_lost);
        return;
    }
    bytebuf_reset(&call->response);
    bytebuf_append(&call->response, "{", 1);
    call->route->render(&call->response, message, &call->params);
    if (message->kind == KIND_RESPONSE && api_params_have(&call->params, PARAM_FILTER))
        api_routes_add_parts(&call->response, &call->parts);
    bytebuf_append(&call->response, "}\n", 2);
}

static struct list *inflight_bucket(struct api_sessions *sessions, uint64_t correlation)
{
    return &sessions->by_correlation[correlation % API_SESSIONS_BUCKETS];
}

static void remove_inflight(struct api_request *call)
{
    list_remove(inflight_bucket(call->session->sessions, call->correlation), &call->in_flight);
    call->correlation = 0;
}

static void detach_call(struct api_request *call)
{
    struct api_session *session = call->session;
    remove_inflight(call);
    list_remove(&session->sessions->retries, &call->in_retries);
    list_remove(&session->calls, &call->in_session);
    call->session = NULL;
    check_idle(session);
}

static void fail_call(struct api_request *call, enum error code, const char *errmsg)
{
    if (call->session != NULL)
        detach_call(call);
    api_sessions_refuse(call, code, errmsg);
    call->completed(call);
}

void api_sessions_withdraw(struct api_request *call)
{
    if (call->session == NULL)
        return;
    if (call->correlation != 0 && call->message.kind == KIND_REQUEST)
        local_session_cancel(call->session->local, call->correlation);
    detach_call(call);
}

static void abort_stream(struct api_request *call, enum error code, const char *errmsg)
{
    api_sessions_withdraw(call);
    fail_call(call, code, errmsg);
}

void api_sessions_acknowledge(struct api_request *call)
{
    struct api_stream *stream = &call->stream;
    if (call->session == nullptr ||
        2 * (stream->taken - stream->acknowledged) < call->message.of.request.window)
        return;
    stream->acknowledged = stream->taken;
    if (!local_session_consumed(call->session->local, call->correlation, stream->taken))
        abort_stream(call, ERROR_OUTCOME_UNKNOWN, "the node has no memory for the stream");
}

static void send_message(struct api_request *call)
{
    struct api_message *message = &call->message;
    if (call->params.until_complete)
        api_until_complete_prepare(&call->attempts, &call->params, &message->of.command,
                                   clock_now_ns());
    call->correlation = local_session_send(call->session->local, (enum kind)message->kind,
                                           message->schema, &message->of, message->body);
    if (call->correlation == 0)
        fail_call(call, ERROR_OVERLOADED, "the node has no memory for the call");
    else
        list_append(inflight_bucket(call->session->sessions, call->correlation), &call->in_flight);
}

static size_t message_bytes(const struct api_message *message)
{
    return message_measure(message->schema, &message->of) + message->body.bytes;
}

static void drop_cluster_key(struct api_request *call)
{
    call->cluster_key[0] = '\0';
    call->message.of.set.key = (struct span){0};
}

static uint32_t count_members(const struct api_request *call)
{
    return call->session->sessions->io->http->stats->mesh.members[MEMBER_ALIVE];
}

void api_sessions_send(struct api_request *call)
{
    if (call->cluster_key[0] != '\0') {
        call->members = count_members(call);
        call->wait_end_ns = clock_now_ns() + WRITE_RETRIES_NS;
        call->message.of.set.key = span_text(call->cluster_key);
        if (message_bytes(&call->message) > call->session->sessions->io->message_bytes_max)
            drop_cluster_key(call);
    }
    if (call->params.wait_ms > 0)
        call->wait_end_ns = clock_now_ns() + call->params.wait_ms * CLOCK_MS_NS;
    send_message(call);
}

void api_sessions_send_with(struct api_request *call, const struct api_request *authenticated)
{
    call->session = authenticated->session;
    list_append(&call->session->calls, &call->in_session);
    api_sessions_send(call);
}

unsigned api_sessions_count_calls(const struct api_request *authenticated)
{
    return authenticated->session->calls.count;
}

static void add_retry(struct api_sessions *sessions, struct api_request *call)
{
    if (sessions->retries.first == NULL || call->resend_ns < sessions->retry_ns)
        sessions->retry_ns = call->resend_ns;
    list_append(&sessions->retries, &call->in_retries);
}

static void resend_at(struct api_request *call, uint64_t at_ns)
{
    remove_inflight(call);
    call->resend_ns = at_ns;
    add_retry(call->session->sessions, call);
}

void api_sessions_retry(struct api_sessions *sessions)
{
    if (sessions->retries.first == NULL || clock_now_ns() < sessions->retry_ns)
        return;
    uint64_t now_ns = clock_now_ns();
    sessions->retry_ns = UINT64_MAX;
    for (unsigned left = sessions->retries.count; left > 0 && sessions->retries.first != NULL;
         left--) {
        struct api_request *call =
            CONTAINER_OF(sessions->retries.first, struct api_request, in_retries);
        list_remove(&sessions->retries, &call->in_retries);
        if (call->params.until_complete && now_ns < call->resend_ns)
            add_retry(sessions, call);
        else
            send_message(call);
    }
}

/* Returns the call that a message responds to; NULL: none waits for it. */
static struct api_request *find_call(struct api_session *session, uint64_t correlation)
{
    for (struct list_node *at = inflight_bucket(session->sessions, correlation)->first; at != NULL;
         at = at->next) {
        struct api_request *call = CONTAINER_OF(at, struct api_request, in_flight);
        if (call->correlation == correlation && call->session == session)
            return call;
    }
    return NULL;
}

/* A node that has lost most of its members may be cut off from the caller too. A retry would then
 * run for nobody, and later supersede what the other side has acknowledged meanwhile. */
static bool should_retry(const struct api_request *call, enum error code)
{
    if (call->stream.pieces > 0 || 2 * count_members(call) < call->members)
        return false;
    bool is_temporary = call->cluster_key[0] != '\0'
                            ? code == ERROR_CLUSTER_REPARTITION || code == ERROR_OUTCOME_UNKNOWN
                            : code == ERROR_NO_HANDLER || code == ERROR_UNHANDLED ||
                                  code == ERROR_OFFLINE || code == ERROR_CLUSTER_ROUTING;
    return is_temporary && clock_now_ns() < call->wait_end_ns;
}

/* Schedules another attempt of a change with untilComplete. Otherwise returns false, and sets the
 * verdict. */
static bool repeat_change(struct api_request *call, const struct message *message,
                          struct api_error *error, char errmsg[PARAMS_ERRMSG_BYTES])
{
    uint64_t next_ns =
        api_until_complete_evaluate(&call->attempts, &call->params, &call->message.of.command,
                                    message, clock_now_ns(), error, errmsg);
    if (next_ns == 0)
        return false;
    call->is_uncertain = true;
    resend_at(call, next_ns);
    return true;
}

static void complete_call(struct api_request *call, const struct message *message)
{
    char errmsg[PARAMS_ERRMSG_BYTES];
    struct api_error error = api_routes_error_of(message);
    if (!call->params.until_complete)
        api_admin_check_result(call->route, &call->params, message, &error, errmsg);
    else if (repeat_change(call, message, &error, errmsg))
        return;
    if (error.code == ERROR_VERSION_MISMATCH && call->cluster_key[0] != '\0' &&
        !call->is_uncertain) {
        remove_inflight(call);
        drop_cluster_key(call);
        send_message(call);
        return;
    }
    if (!error.is_final && should_retry(call, error.code)) {
        call->is_uncertain = call->is_uncertain || error.code == ERROR_OUTCOME_UNKNOWN;
        resend_at(call, clock_now_ns() + RETRY_NS);
        return;
    }
    if (error.code == ERROR_OK)
        set_result(call, message);
    else
        set_error(call, &error);
    detach_call(call);
    call->completed(call);
}

/* ---- the local session's events ---- */

static void on_opened(void *user, const struct message *welcome)
{
    struct api_session *session = user;
    struct list_node *next = session->calls.first;
    (void)welcome;
    session->is_open = session->is_in_callback = true;
    if (!session->is_retired)
        set_verified(session, true);
    for (unsigned left = session->calls.count; left > 0; left--) { /* batches append calls */
        struct api_request *call = CONTAINER_OF(next, struct api_request, in_session);
        next = next->next;
        call->authenticated(call);
    }
    session->is_in_callback = false;
    if (!list_has(&session->sessions->idle, &session->in_idle))
        check_idle(session);
}

static void on_message(void *user, const struct local_delivery *delivery)
{
    struct api_session *session = user;
    const struct message *message = &delivery->message;
    struct api_request *call = find_call(session, message->correlation);
    local_session_acknowledge(session->local, delivery->sequence);
    switch (message->kind) {
    case KIND_MOVE: /* the node drains and refuses the next login, so new calls get 503 */
        retire_session(session);
        break;
    case KIND_PART:
        if (call != NULL)
            api_routes_collect_part(&call->parts, message);
        break;
    case KIND_STREAM_DATA:
        if (call != nullptr && api_stream_add(&call->stream, &call->params, message))
            call->streamed(call);
        else if (call != nullptr)
            abort_stream(call, ERROR_OUTCOME_UNKNOWN, pieces_lost);
        break;
    case KIND_DONE:
    case KIND_EMITTED:
    case KIND_ERROR:
    case KIND_TOPIC:
    case KIND_TOPICS:
    case KIND_RESPONSE:
    case KIND_RESULT:
        if (call != NULL)
            complete_call(call, message);
        break;
    default:
        break;
    }
}

static void on_ended(void *user, enum error code, struct span errmsg)
{
    struct api_session *session = user;
    struct api_error error = api_routes_error(code, errmsg);
    if (!session->is_open && code == ERROR_ACCESS_DENIED)
        error.status = 401;
    if (error.status == 401 || (session->is_open && !session->is_retired))
        set_verified(session, false);
    session->is_in_callback = true;
    while (session->calls.last != NULL) {
        struct api_request *call =
            CONTAINER_OF(session->calls.last, struct api_request, in_session);
        if (call->correlation == 0 && error.may_have_run) {
            fail_call(call, ERROR_NOT_READY, "the token's session has ended, and nothing was done");
            continue;
        }
        detach_call(call);
        set_error(call, &error);
        call->completed(call);
    }
    free_session(session);
}

/* Returns the session of a key, which is opened if there is none. NULL without memory. */
static struct api_session *get_session(struct api_sessions *sessions, const struct api_key *key,
                                       struct span token, const union socket_address *address)
{
    static const struct local_session_handler handler = {
        .opened = on_opened, .receive = on_message, .ended = on_ended};
    struct list *bucket = &sessions->by_key[bucket_of(key)];
    for (struct list_node *at = bucket->first; at != NULL; at = at->next) {
        struct api_session *known = CONTAINER_OF(at, struct api_session, in_bucket);
        if (sodium_memcmp(known->key.bytes, key->bytes, sizeof(key->bytes)) == 0)
            return known;
    }
    struct api_session *session = calloc(1, sizeof(*session));
    struct client_hello hello = api_sessions_hello(token, ENVIRONMENT_OF_CALLS);
    const struct local_session_options options = {.transport = MESH_TRANSPORT_HTTP,
                                                  .address = address,
                                                  .hello = &hello,
                                                  .handler = &handler,
                                                  .user = session};
    hello.credentials = token;
    if (session == NULL || (session->local = local_session_open(sessions->io, &options)) == NULL) {
        free(session);
        return NULL;
    }
    session->sessions = sessions;
    session->key = *key;
    list_append(bucket, &session->in_bucket);
    list_append(&sessions->all, &session->in_all);
    return session;
}

const char *api_sessions_validate(const struct api_message *message, size_t bytes_max,
                                  char errmsg[PARAMS_ERRMSG_BYTES])
{
    size_t bytes = message_bytes(message);
    for (size_t i = 0; i < message->schema->fields_count; i++) {
        const struct field *field = &message->schema->fields[i];
        struct span text;
        if (field->type != FIELD_TEXT && field->type != FIELD_GROUPS)
            continue;
        memcpy(&text, (const char *)&message->of + field->offset, sizeof text);
        if (text.bytes > field->max) {
            (void)snprintf(errmsg, PARAMS_ERRMSG_BYTES, "%s is limited to %llu bytes", field->name,
                           (unsigned long long)field->max);
            return errmsg;
        }
    }
    if (bytes <= bytes_max)
        return NULL;
    return bytes_max == CLIENT_MESSAGE_BYTES_MAX ? "the call exceeds 1 MiB"
                                                 : "the call exceeds messages.max_bytes";
}

void api_sessions_submit(struct api_sessions *sessions, struct api_request *call,
                         const struct api_key *key, struct span token,
                         const union socket_address *address)
{
    struct api_session *session = get_session(sessions, key, token, address);
    if (session == NULL) {
        fail_call(call, ERROR_OVERLOADED, "the node has no memory for the call");
    } else if (session->calls.count >= API_SESSIONS_CALLS_MAX) {
        fail_call(call, ERROR_LIMIT_REACHED,
                  "1,024 calls with this token are in flight; wait for some to complete");
    } else {
        list_remove(&sessions->idle, &session->in_idle);
        list_append(&session->calls, &call->in_session);
        call->session = session;
        if (session->is_open)
            call->authenticated(call);
    }
}

void api_sessions_renew(struct api_sessions *sessions)
{
    struct list_node *next;
    for (size_t i = 0; i < API_SESSIONS_BUCKETS; i++)
        atomic_store(&sessions->tokens->verified[i], 0);
    for (struct list_node *at = sessions->all.first; at != NULL; at = next) {
        next = at->next;
        retire_session(CONTAINER_OF(at, struct api_session, in_all));
    }
}

void api_sessions_expire(struct api_sessions *sessions, uint64_t now_ns)
{
    while (sessions->idle.first != NULL &&
           longest_idle(sessions)->idle_since_ns + IDLE_NS <= now_ns)
        free_longest_idle(sessions);
}

void api_sessions_close_all(struct api_sessions *sessions)
{
    for (struct list_node *first; (first = sessions->all.first) != NULL;) {
        list_remove(&sessions->all, first);
        on_ended(CONTAINER_OF(first, struct api_session, in_all), ERROR_SESSION_CLOSED,
                 (struct span){0});
    }
}
