/* calls.c - requests, scatter requests and retries. The node ends a call at its deadline; the
 * slot's timer fires half a second later, in case the node cannot answer. */
#include "client/lib/core/calls.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/client.h"
#include "client/lib/core/arguments.h"
#include "client/lib/core/headers.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/nested.h"
#include "client/lib/core/reactor.h"
#include "client/lib/core/timer_heap.h"
#include "proto/value.h"

static_assert(sizeof(struct request) <= FIELD_CACHE_STRUCT_BYTES_MAX, "the last request is kept");
static_assert(sizeof(struct response) <= FIELD_CACHE_STRUCT_BYTES_MAX, "and the last response");

static bool is_value_type(unsigned type)
{
    return type >= VALUE_JSON && type <= VALUE_DOUBLE;
}

bool calls_value_encode(const struct weft_value *value, uint8_t scratch[8], uint8_t *type,
                        struct span *body)
{
    *type = VALUE_BINARY;
    *body = (struct span){0};
    if (value == NULL || value->type == 0)
        return true;
    if (!is_value_type(value->type))
        return false;
    *type = (uint8_t)value->type;
    *body = span_of(value->data, value->bytes);
    if (value->type != WEFT_INT64 && value->type != WEFT_DOUBLE)
        return value->data != NULL || value->bytes == 0;
    uint64_t bits = (uint64_t)value->int64;
    if (value->type == WEFT_DOUBLE)
        memcpy(&bits, &value->number, sizeof bits);
    struct writer writer;
    writer_init(&writer, scratch, 8);
    writer_u64(&writer, bits);
    *body = span_of(scratch, 8);
    return true;
}

enum weft_error calls_value_check(const struct weft_client *client, const struct weft_value *value,
                                  uint8_t scratch[8], uint8_t *type, struct span *body)
{
    if (!calls_value_encode(value, scratch, type, body))
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the value has an unknown type, or its data is NULL");
    if (*type != VALUE_STRING && *type != VALUE_JSON)
        return WEFT_OK;
    const char *reason = value_validate(*type, *body);
    if (reason == NULL)
        return WEFT_OK;
    return last_error_set(client, WEFT_INVALID_ARGUMENT,
                          "the value is %s; other bytes can be sent as binary", reason);
}

void calls_value_decode(struct weft_value *value, unsigned type, struct span body)
{
    bool is_number = type == VALUE_INT64 || type == VALUE_DOUBLE;
    value->type = is_value_type(type) ? (enum weft_value_type)type : WEFT_BINARY;
    value->data = body.data;
    value->bytes = body.bytes;
    value->int64 = 0;
    value->number = 0;
    if (!is_number)
        return;
    if (body.bytes != 8) {
        value->type = WEFT_BINARY;
        return;
    }
    struct reader reader;
    reader_init(&reader, body);
    uint64_t bits = reader_u64(&reader);
    if (type == VALUE_INT64)
        value->int64 = (int64_t)bits;
    else
        memcpy(&value->number, &bits, sizeof bits);
}

enum weft_error calls_check(const struct weft_client *client, size_t bytes)
{
    if (!client_accepts_calls(client))
        return WEFT_SESSION_CLOSED;
    if (bytes > client->message_bytes_max)
        return WEFT_LIMIT_REACHED;
    if (!send_buffer_has_space(&client->connection.buffer, bytes))
        return WEFT_OVERLOADED;
    return WEFT_OK;
}

void calls_end(struct slot *slot, enum weft_error outcome)
{
    const struct client_error reply = {
        .code = (uint16_t)outcome,
        .text = span_text(weft_error_sentence(outcome)),
    };
    slot->on_reply(slot, &reply);
}

static void on_deadline(struct timer *timer, uint64_t now_ns)
{
    (void)now_ns;
    calls_end((struct slot *)timer, WEFT_TIMEOUT);
}

uint32_t weft_retry_after_ms(const struct weft_client *client)
{
    uint64_t now_ns = reactor_now_ns();
    return client->retry_ns <= now_ns ? 0 : (uint32_t)((client->retry_ns - now_ns) / 1000000 + 1);
}

enum weft_error calls_send_in(struct weft_client *client, struct send_buffer *buffer,
                              const struct call *call, struct slot **slot)
{
    struct timer_heap *timers = &client->context->timers;
    if (call->timeout_ms > REQUEST_TIMEOUT_MS_MAX)
        return last_error_timeout(client, call->timeout_ms);
    enum weft_error error =
        calls_check(client, message_measure(call->schema, call->fields) + call->body.bytes);
    if (error != WEFT_OK)
        return error;
    struct slot *taken =
        slot_table_acquire(&client->slots, timers, client, call->slot_kind, call->on_reply);
    if (taken == NULL)
        return WEFT_OVERLOADED;
    if (!send_buffer_put(buffer, call->schema, call->fields, call->kind, slot_table_number(taken),
                         call->body)) {
        slot_table_release(&client->slots, taken);
        return WEFT_OVERLOADED;
    }
    taken->user = call->user;
    taken->started_ns =
        call->slot_kind == SLOT_REQUEST ? reactor_recent_ns(client->context) : reactor_now_ns();
    taken->timer.fire = on_deadline;
    reactor_set_timer(client->context, &taken->timer,
                      taken->started_ns + client_ms_to_ns(call->timeout_ms + CLIENT_GRACE_MS));
    reactor_make_ready(client->context, client);
    *slot = taken;
    return WEFT_OK;
}

enum weft_error calls_send(struct weft_client *client, const struct call *call, struct slot **slot)
{
    return calls_send_in(client, &client->connection.buffer, call, slot);
}

struct slot *calls_send_untimed(struct weft_client *client, enum slot_kind slot_kind,
                                slot_reply_fn *on_reply, enum kind kind,
                                const struct schema *schema, const void *fields, struct span body)
{
    return calls_send_untimed_on(client, SLOT_CURRENT, slot_kind, on_reply, kind, schema, fields,
                                 body);
}

struct slot *calls_send_untimed_on(struct weft_client *client, enum slot_route route,
                                   enum slot_kind slot_kind, slot_reply_fn *on_reply,
                                   enum kind kind, const struct schema *schema, const void *fields,
                                   struct span body)
{
    struct slot *slot =
        slot_table_acquire(&client->slots, &client->context->timers, client, slot_kind, on_reply);
    if (slot == NULL)
        return NULL;
    slot->route = route;
    if (!send_buffer_put(&client_connection(client, route)->buffer, schema, fields, (uint8_t)kind,
                         slot_table_number(slot), body)) {
        slot_table_release(&client->slots, slot);
        return NULL;
    }
    reactor_make_ready(client->context, client);
    return slot;
}

/* Ends a request. Its slot is free before the callback runs. */
static void end_request(struct slot *slot, struct weft_response *response, uint64_t now_ns)
{
    struct weft_client *client = slot->client;
    weft_response_fn *callback = slot->of.response;
    void *user = slot->user;
    response->took_us = now_ns > slot->started_ns ? (now_ns - slot->started_ns) / 1000 : 0;
    response->at_ns = now_ns;
    slot_table_release(&client->slots, slot);
    if (!client->is_destroyed && callback != NULL)
        callback(client, response, user);
}

static void on_reply(struct slot *slot, const struct client_error *reply)
{
    uint64_t now_ns = slot->client->context->recent_ns;
    struct weft_response response = {
        .outcome = (enum weft_error)reply->code,
        .message = client_text(reply->text),
    };
    end_request(slot, &response, now_ns != 0 ? now_ns : reactor_now_ns());
}

/* Returns whether a request has none of the fields that calls_request does not compare. */
static bool is_plain(const struct request *request)
{
    return (request->filter.bytes | request->affinity.bytes | request->headers.bytes |
            request->parent) == 0;
}

/* Sends a REQUEST. The caller sets the target, affinity key and headers in `fields`, and slot_kind,
 * on_reply, user and parent in `call`. Returns the errors of weft_request. */
static enum weft_error calls_request(struct weft_client *client, const char *path,
                                     const struct weft_value *value,
                                     const struct weft_request_options *options,
                                     struct request *fields, struct call *call, struct slot **slot)
{
    struct field_cache *cache = &client->context->sent_request;
    const struct request *last = field_cache_last(cache, &request_schema);
    struct span normal;
    uint8_t type;
    bool is_idempotent = options != NULL && options->is_idempotent;
    if (!arguments_normalize_path_cached(path, last == NULL ? span_of(NULL, 0) : last->path,
                                         &normal))
        return last_error_path(client, path);
    enum weft_error error = calls_value_check(client, value, call->number, &type, &call->body);
    if (error != WEFT_OK)
        return error;
    call->kind = KIND_REQUEST;
    call->schema = &request_schema;
    call->fields = fields;
    call->timeout_ms = client->options.request_timeout_ms;
    if (options != NULL && options->timeout_ms > 0)
        call->timeout_ms = options->timeout_ms;
    if (call->parent != nullptr &&
        (error = nested_inherit(client, call->parent, &call->timeout_ms, fields)) != WEFT_OK)
        return error;
    /* Compares the arguments, not `fields`: reading what was just written is slow. */
    bool is_last = last != NULL && normal.data == last->path.data && type == last->type &&
                   call->timeout_ms == last->timeout_ms && is_idempotent == last->is_idempotent &&
                   session_id_equal(fields->to, last->to) && is_plain(fields) && is_plain(last);
    if (!is_last) {
        fields->path = normal;
        fields->type = type;
        fields->timeout_ms = call->timeout_ms;
        fields->is_idempotent = is_idempotent;
    }
    field_cache_encode(cache, &call->schema, &call->fields, is_last);
    return calls_send(client, call, slot);
}

/* Cancels a child, unless its client is closing, which ends it anyway. */
static void cancel_if_open(struct weft_client *client, uint64_t request)
{
    if (!client->is_destroyed && client_accepts_calls(client))
        (void)weft_cancel(client, request);
}

static void cancel_child(struct child_link *child)
{
    struct slot *slot = CONTAINER_OF(child, struct slot, child);
    cancel_if_open(slot->client, slot_table_number(slot));
}

static void adopt_slot(struct slot *parent, struct slot *slot)
{
    nested_adopt(parent, slot->client, &slot->child, cancel_child);
    slot->is_linked = true;
}

/* Sends a request to a path or to a session. parent may be NULL. */
static enum weft_error send_request(struct weft_client *client, struct slot *parent,
                                    struct request *fields, const char *path,
                                    const struct weft_value *value,
                                    const struct weft_request_options *options,
                                    weft_response_fn *callback, void *user, uint64_t *request)
{
    struct call call = {
        .slot_kind = SLOT_REQUEST,
        .on_reply = on_reply,
        .user = user,
        .parent = parent,
    };
    struct slot *slot = NULL;
    enum weft_error error = calls_request(client, path, value, options, fields, &call, &slot);
    if (error != WEFT_OK)
        return error;
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): last_error_* never return WEFT_OK */
    slot->of.response = callback;
    if (parent != nullptr)
        adopt_slot(parent, slot);
    if (request != NULL)
        *request = slot_table_number(slot);
    return WEFT_OK;
}

enum weft_error weft_request(struct weft_client *client, const char *path,
                             const struct weft_value *value,
                             const struct weft_request_options *options, weft_response_fn *callback,
                             void *user, uint64_t *request)
{
    static const struct request nothing; /* a copy is faster than the zeroes that gcc writes */
    struct request fields = nothing;
    return send_request(client, nested_running_parent(), &fields, path, value, options, callback,
                        user, request);
}

enum weft_error weft_request_to(struct weft_client *client, struct weft_session_id session,
                                const char *path, const struct weft_value *value,
                                const struct weft_request_options *options,
                                weft_response_fn *callback, void *user, uint64_t *request)
{
    struct request fields = {.to = {.instance = session.instance, .serial = session.serial}};
    if (session_id_is_none(fields.to))
        return last_error_session(client);
    return send_request(client, nested_running_parent(), &fields, path, value, options, callback,
                        user, request);
}

struct retry {
    struct timer timer; /* must be first: the fired timer is cast to its retry */
    struct weft_client *client;
    struct retry *next;
    uint64_t request; /* the number that the program knows */
    uint64_t attempt; /* that of the attempt in flight; 0: between attempts */
    uint64_t started_ns, until_ns;
    uint32_t pause_ms;
    struct child_link child;
    uint64_t deadline_ns; /* of a parent in another context, which has no link; else UINT64_MAX */
    struct weft_value value;
    struct weft_request_options options;
    weft_response_fn *callback;
    void *user;
    const char *path;
    struct span affinity, headers;
    char memory[]; /* the value's data, the path, the affinity key and the headers */
};

/* Cancels the request with this number. Returns false if there is none. Sets *attempt to the number
 * of the attempt in flight; 0: the request ends in the next progress call. */
static bool calls_retry_cancel(struct weft_client *client, uint64_t request, uint64_t *attempt)
{
    struct retry *retry = client->retries;
    while (retry != NULL && retry->request != request)
        retry = retry->next;
    if (retry == NULL)
        return false;
    retry->until_ns = 0;
    *attempt = retry->attempt;
    if (retry->attempt == 0)
        reactor_set_timer(client->context, &retry->timer, reactor_now_ns());
    return true;
}

enum weft_error weft_cancel(struct weft_client *client, uint64_t request)
{
    if (calls_retry_cancel(client, request, &request) && request == 0)
        return WEFT_OK;
    struct slot *slot = slot_table_find_any(&client->slots, request);
    if (slot != nullptr && slot->kind == SLOT_STREAM) {
        slot->of.cancel(slot);
        return WEFT_OK;
    }
    if (slot == NULL || (slot->kind != SLOT_REQUEST && slot->kind != SLOT_MATCHING))
        return last_error_set(client, WEFT_INVALID_ARGUMENT, "the request has already ended");
    if (!send_buffer_put(&client_connection(client, slot->route)->buffer, NULL, NULL, KIND_CANCEL,
                         request, (struct span){0}))
        return WEFT_LIMIT_REACHED;
    reactor_make_ready(client->context, client);
    return WEFT_OK;
}

bool calls_on_response(struct weft_client *client, const struct message *message)
{
    struct slot *slot = slot_table_find(&client->slots, message->correlation, SLOT_REQUEST);
    if (slot == NULL)
        return false;
    const struct response *decoded =
        field_cache_decode(&client->context->received_response, &response_schema, message->fields);
    if (decoded == NULL) {
        calls_end(slot, WEFT_INVALID_MESSAGE);
        return true;
    }
    struct weft_response response = {
        .outcome = (enum weft_error)decoded->outcome,
        .message = client_text(decoded->message),
    };
    struct weft_context *context = client->context;
    if (decoded->outcome == ERROR_OK)
        calls_value_decode(&response.value, decoded->type, message->body);
    else
        app_code_store(&context->app_code, decoded->app_code);
    context->received.headers = decoded->headers;
    end_request(slot, &response, client->last_seen_ns);
    context->received.headers = (struct span){0};
    app_code_clear(&context->app_code);
    return true;
}

/* ---- scatter requests ----
 * The node ends one at most 250 ms after its deadline, which is before the slot's timer fires. */

/* Ends a request. Its slot is free before the last callback runs. */
static void end_scatter(struct slot *slot, struct weft_end *what)
{
    struct weft_client *client = slot->client;
    const struct weft_matching_calls *calls = slot->of.matching;
    void *user = slot->user;
    what->took_us = (reactor_now_ns() - slot->started_ns) / 1000;
    slot_table_release(&client->slots, slot);
    if (!client->is_destroyed && calls->end != NULL)
        calls->end(client, what, user);
}

static void on_scatter_reply(struct slot *slot, const struct client_error *reply)
{
    struct weft_end what = {
        .outcome = (enum weft_error)reply->code,
        .message = client_text(reply->text),
        .line = reply->line,
        .column = reply->column,
    };
    result_coverage_of_response(&slot->client->coverage, &(struct response){0});
    end_scatter(slot, &what);
}

void calls_scatter_on_response(struct weft_client *client, const struct message *message)
{
    struct slot *slot = slot_table_find(&client->slots, message->correlation, SLOT_MATCHING);
    struct response decoded;
    if (slot == NULL)
        return;
    if (schema_decode(&response_schema, message->fields, &decoded) != ERROR_OK) {
        calls_end(slot, WEFT_INVALID_MESSAGE);
        return;
    }
    struct weft_end what = {
        .outcome = (enum weft_error)decoded.outcome,
        .message = client_text(decoded.message),
        .sent = decoded.sent,
        .answered = decoded.answered,
        .nodes_asked = decoded.nodes_asked,
        .nodes_answered = decoded.nodes_answered,
        .nodes = client_rows(message->body),
    };
    result_coverage_of_response(&client->coverage, &decoded);
    end_scatter(slot, &what);
}

void calls_scatter_on_spread(struct weft_client *client, const struct message *message)
{
    struct spread decoded;
    const struct slot *slot = slot_table_find(&client->slots, message->correlation, SLOT_MATCHING);
    if (slot == NULL || slot->of.matching->sent == NULL ||
        schema_decode(&spread_schema, message->fields, &decoded) != ERROR_OK)
        return;
    const struct weft_sent what = {
        .sent = decoded.sent,
        .nodes_asked = decoded.nodes_asked,
        .nodes_answered = decoded.nodes_answered,
        .nodes = client_rows(message->body),
    };
    slot->of.matching->sent(client, &what, slot->user);
}

void calls_scatter_on_part(struct weft_client *client, const struct message *message)
{
    struct part decoded;
    const struct slot *slot = slot_table_find(&client->slots, message->correlation, SLOT_MATCHING);
    if (slot == NULL || slot->of.matching->part == NULL ||
        schema_decode(&part_schema, message->fields, &decoded) != ERROR_OK)
        return;
    struct weft_part what = {
        .session = client_id(decoded.session),
        .outcome = (enum weft_error)decoded.outcome,
        .message = client_text(decoded.message),
    };
    if (decoded.outcome == ERROR_OK)
        calls_value_decode(&what.value, decoded.type, message->body);
    else
        app_code_store(&client->context->app_code, decoded.app_code);
    client->part_name = decoded.name;
    client->part_principal = decoded.principal;
    client->context->received.headers = decoded.headers;
    slot->of.matching->part(client, &what, slot->user);
    client->context->received.headers = (struct span){0};
    app_code_clear(&client->context->app_code);
    client->part_name = client->part_principal = (struct span){0};
}

struct weft_text weft_part_name(const struct weft_client *client)
{
    return client_text(client->part_name);
}

struct weft_text weft_part_principal(const struct weft_client *client)
{
    return client_text(client->part_principal);
}

static enum weft_error send_scatter(struct weft_client *client, struct slot *parent,
                                    const char *filter, struct span headers, const char *path,
                                    const struct weft_value *value,
                                    const struct weft_request_options *options,
                                    const struct weft_matching_calls *calls, void *user,
                                    uint64_t *request)
{
    static const struct weft_matching_calls no_calls;
    struct request fields = {.filter = span_text(filter), .headers = headers};
    if (fields.filter.bytes == 0) /* on the wire, it would mean a request to a path */
        return last_error_filter(client, WEFT_INVALID_ARGUMENT);
    if (fields.filter.bytes > FILTER_BYTES_MAX || !span_is_text(fields.filter))
        return last_error_filter(client, WEFT_INVALID_FILTER);
    struct call call = {
        .slot_kind = SLOT_MATCHING, .user = user, .on_reply = on_scatter_reply, .parent = parent};
    struct slot *slot;
    enum weft_error error = calls_request(client, path, value, options, &fields, &call, &slot);
    if (error != WEFT_OK)
        return error;
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): last_error_* never return WEFT_OK */
    slot->of.matching = calls == NULL ? &no_calls : calls;
    if (parent != nullptr)
        adopt_slot(parent, slot);
    if (request != NULL)
        *request = slot_table_number(slot);
    return WEFT_OK;
}

enum weft_error weft_request_matching(struct weft_client *client, const char *filter,
                                      const char *path, const struct weft_value *value,
                                      const struct weft_request_options *options,
                                      const struct weft_matching_calls *calls, void *user,
                                      uint64_t *request)
{
    return send_scatter(client, nested_running_parent(), filter, (struct span){0}, path, value,
                        options, calls, user, request);
}

static void free_retry(struct retry *retry)
{
    struct weft_client *client = retry->client;
    struct retry **link = &client->retries;
    while (*link != retry)
        link = &(*link)->next;
    *link = retry->next;
    slot_table_unlink_child(&retry->child);
    timer_heap_remove(&client->context->timers, &retry->timer);
    timer_heap_release(&client->context->timers, 1);
    free(retry);
}

static void end_retry(struct retry *retry, const struct weft_response *response)
{
    struct retry copy = *retry;
    struct weft_response last = *response;
    if (last.at_ns > copy.started_ns)
        last.took_us = (last.at_ns - copy.started_ns) / 1000;
    free_retry(retry);
    if (copy.callback != NULL)
        copy.callback(copy.client, &last, copy.user);
}

static void fail_retry(struct retry *retry, enum weft_error outcome)
{
    const struct weft_response response = {
        .outcome = outcome,
        .message = client_text(span_text(weft_error_sentence(outcome))),
        .at_ns = reactor_now_ns(),
    };
    end_retry(retry, &response);
}

static void on_retry_response(struct weft_client *client, const struct weft_response *response,
                              void *user)
{
    struct retry *retry = user;
    uint64_t now_ns = reactor_now_ns();
    retry->attempt = 0;
    bool is_unserved =
        response->outcome == WEFT_NO_HANDLER || response->outcome == WEFT_CLUSTER_ROUTING;
    uint64_t next_ns = now_ns + client_ms_to_ns(retry->pause_ms);
    const struct slot *parent = retry->child.parent;
    uint64_t deadline_ns = parent != nullptr ? nested_deadline_ns(parent) : retry->deadline_ns;
    if (!is_unserved || now_ns >= retry->until_ns || next_ns >= deadline_ns || client->is_closing) {
        end_retry(retry, response);
        return;
    }
    retry->pause_ms =
        retry->pause_ms < CALLS_RETRY_PAUSE_MAX_MS ? 2 * retry->pause_ms : CALLS_RETRY_PAUSE_MAX_MS;
    reactor_set_timer(client->context, &retry->timer,
                      next_ns < retry->until_ns ? next_ns : retry->until_ns);
}

static enum weft_error send_attempt(struct retry *retry, struct slot *parent)
{
    struct request fields = {.affinity = retry->affinity, .headers = retry->headers};
    struct weft_request_options options = retry->options;
    if (retry->deadline_ns != UINT64_MAX) {
        uint64_t now_ns = reactor_now_ns();
        if (now_ns >= retry->deadline_ns)
            return WEFT_TIMEOUT;
        uint64_t left_ms = (retry->deadline_ns - now_ns - 1) / 1000000U + 1;
        if (left_ms <
            (options.timeout_ms ? options.timeout_ms : retry->client->options.request_timeout_ms))
            options.timeout_ms = (uint32_t)left_ms;
    }
    enum weft_error error = send_request(retry->client, parent, &fields, retry->path, &retry->value,
                                         &options, on_retry_response, retry, &retry->attempt);
    if (error == WEFT_OK && parent != nullptr) /* the retry's own link cancels it */
        slot_table_unlink_child(&slot_table_find_any(&retry->client->slots, retry->attempt)->child);
    return error;
}

static void cancel_retry(struct child_link *child)
{
    const struct retry *retry = CONTAINER_OF(child, struct retry, child);
    cancel_if_open(retry->client, retry->request);
}

static void on_retry_timer(struct timer *timer, uint64_t now_ns)
{
    struct retry *retry = (struct retry *)timer;
    (void)now_ns;
    enum weft_error error =
        retry->until_ns == 0 ? WEFT_CANCELLED : send_attempt(retry, retry->child.parent);
    if (error != WEFT_OK)
        fail_retry(retry, error);
}

/* Copies bytes to *to, advances it, and returns the copy. */
static struct span append_copy(char **to, struct span from)
{
    struct span copy = span_of(*to, from.bytes);
    if (from.bytes > 0)
        memcpy(*to, from.data, from.bytes);
    *to += from.bytes;
    return copy;
}

/* Like send_request, but retries for up to wait_ms while the path has no handler. */
static enum weft_error send_retried(struct weft_client *client, struct slot *parent,
                                    struct request *fields, const char *path,
                                    const struct weft_value *value,
                                    const struct weft_request_options *options, uint32_t wait_ms,
                                    weft_response_fn *callback, void *user, uint64_t *request)
{
    static const struct weft_value nothing = {.type = WEFT_BINARY};
    value = value == NULL ? &nothing : value;
    if (wait_ms == 0 || path == NULL || !session_id_is_none(fields->to))
        return send_request(client, parent, fields, path, value, options, callback, user, request);
    bool has_data = value->type != WEFT_INT64 && value->type != WEFT_DOUBLE && value->data != NULL;
    size_t bytes = has_data ? value->bytes : 0, path_bytes = strlen(path) + 1;
    struct retry *retry =
        malloc(sizeof *retry + bytes + path_bytes + fields->affinity.bytes + fields->headers.bytes);
    if (retry == NULL || !timer_heap_reserve(&client->context->timers, 1)) {
        free(retry);
        return WEFT_OVERLOADED;
    }
    uint64_t now_ns = reactor_now_ns();
    static const struct weft_request_options defaults = {0};
    *retry = (struct retry){
        .timer.fire = on_retry_timer,
        .client = client,
        .next = client->retries,
        .started_ns = now_ns,
        .until_ns = now_ns + client_ms_to_ns(wait_ms),
        .pause_ms = CALLS_RETRY_PAUSE_MS,
        .deadline_ns = UINT64_MAX,
        .value = *value,
        .options = options == NULL ? defaults : *options,
        .callback = callback,
        .user = user,
    };
    client->retries = retry;
    char *to = retry->memory;
    if (has_data)
        retry->value.data = append_copy(&to, span_of(value->data, bytes)).data;
    retry->path = (const char *)append_copy(&to, span_of(path, path_bytes)).data;
    retry->affinity = append_copy(&to, fields->affinity);
    retry->headers = append_copy(&to, fields->headers);
    if (parent != nullptr)
        nested_adopt(parent, client, &retry->child, cancel_retry);
    if (parent != nullptr && retry->child.parent == nullptr)
        retry->deadline_ns = nested_deadline_ns(parent);
    enum weft_error error = send_attempt(retry, parent);
    if (error != WEFT_OK) {
        free_retry(retry);
        return error;
    }
    retry->request = retry->attempt;
    if (request != NULL)
        *request = retry->request;
    return WEFT_OK;
}

enum weft_error weft_request_when_handled(struct weft_client *client, const char *path,
                                          const struct weft_value *value,
                                          const struct weft_request_options *options,
                                          uint32_t wait_ms, weft_response_fn *callback, void *user,
                                          uint64_t *request)
{
    struct request fields = {0};
    return send_retried(client, nested_running_parent(), &fields, path, value, options, wait_ms,
                        callback, user, request);
}

void calls_retry_end_all(struct weft_client *client, enum weft_error outcome)
{
    struct retry *retry = client->retries;
    while (retry != NULL && !client->is_destroyed) {
        bool pauses = retry->attempt == 0;
        struct retry *next = retry->next;
        if (pauses)
            fail_retry(retry, outcome);
        retry = pauses ? client->retries : next; /* the callback may have ended others */
    }
}

void calls_retry_clear(struct weft_client *client)
{
    for (struct retry *retry = client->retries, *next; retry != NULL; retry = next) {
        next = retry->next;
        free_retry(retry);
    }
}

/* ---- requests with all options ---- */

static const struct weft_call_options call_defaults;

enum weft_error calls_prepare(const struct weft_client *client,
                              const struct weft_call_options *options, bool is_scatter,
                              struct slot **parent, struct header_block *headers)
{
    struct span affinity = span_text(options->affinity);
    bool has_session = options->to.instance != 0 || options->to.serial != 0;
    headers->groups = (struct span){0};
    headers->memory = NULL;
    if (nested_find_parent(client, options, parent) != WEFT_OK)
        return WEFT_INVALID_ARGUMENT;
    if (is_scatter && (has_session || options->wait_ms > 0))
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "a request to a filter can't have the options `to` and wait_ms");
    if (affinity.bytes > 0 && (is_scatter || has_session))
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "a request to a session or a filter can't have an affinity key");
    if (affinity.bytes > REQUEST_AFFINITY_BYTES_MAX || !span_is_text(affinity))
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the affinity key is not valid UTF-8, or has more than %d bytes",
                              REQUEST_AFFINITY_BYTES_MAX);
    return headers_encode(client, headers, options->headers, options->headers_count);
}

enum weft_error weft_request_with(struct weft_client *client, const char *path,
                                  const struct weft_value *value,
                                  const struct weft_call_options *options,
                                  weft_response_fn *callback, void *user, uint64_t *request)
{
    struct header_block headers;
    options = options == NULL ? &call_defaults : options;
    struct slot *parent = nullptr;
    enum weft_error error = calls_prepare(client, options, false, &parent, &headers);
    if (error != WEFT_OK)
        return error;
    const struct weft_request_options basic = {options->timeout_ms, options->is_idempotent};
    struct request fields = {
        .to = {.instance = options->to.instance, .serial = options->to.serial},
        .affinity = span_text(options->affinity),
        .headers = headers.groups,
    };
    error = send_retried(client, parent, &fields, path, value, &basic, options->wait_ms, callback,
                         user, request);
    headers_clear(&headers);
    return error;
}

enum weft_error weft_request_matching_with(struct weft_client *client, const char *filter,
                                           const char *path, const struct weft_value *value,
                                           const struct weft_call_options *options,
                                           const struct weft_matching_calls *calls, void *user,
                                           uint64_t *request)
{
    struct header_block headers;
    options = options == NULL ? &call_defaults : options;
    struct slot *parent = nullptr;
    enum weft_error error = calls_prepare(client, options, true, &parent, &headers);
    if (error != WEFT_OK)
        return error;
    const struct weft_request_options basic = {options->timeout_ms, options->is_idempotent};
    error = send_scatter(client, parent, filter, headers.groups, path, value, &basic, calls, user,
                         request);
    headers_clear(&headers);
    return error;
}
