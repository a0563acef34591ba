/* handlers.c - handler registration and incoming requests. */
#include "client/lib/api/handlers.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/client.h"
#include "client/lib/core/arguments.h"
#include "client/lib/core/calls.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/nested.h"
#include "client/lib/core/reactor.h"
#include "client/lib/core/send_buffer.h"
#include "proto/path.h"
#include "proto/selector.h"

/* The pause before a withdrawn handler is registered again. It doubles up to the maximum. */
enum { WITHDRAWN_PAUSE_MS = 1000, WITHDRAWN_PAUSE_MAX_MS = 5000 };

static void clear_handler(struct handler *handler)
{
    concurrency_detach(handler->limiter);
    free(handler->path);
    free(handler->keys);
    free(handler->reason);
    free(handler->data.bytes);
}

void handlers_clear(struct handlers *handlers)
{
    for (uint32_t i = 0; i < handlers->count; i++)
        clear_handler(&handlers->items[i]);
    free(handlers->items);
    *handlers = (struct handlers){0};
}

/* Returns the index of the handler, or where it would be inserted. */
static uint32_t find_index(const struct handlers *handlers, enum handler_kind kind,
                           struct span path, bool *is_found)
{
    uint32_t from = 0;
    uint32_t to = handlers->count;
    *is_found = false;
    while (from < to) {
        uint32_t middle = from + (to - from) / 2;
        const struct handler *handler = &handlers->items[middle];
        int order = kind != handler->kind ? (int)kind - (int)handler->kind
                                          : span_compare(path, span_text(handler->path));
        if (order == 0) {
            *is_found = true;
            return middle;
        }
        if (order < 0)
            to = middle;
        else
            from = middle + 1;
    }
    return from;
}

const struct handler *handlers_find(const struct handlers *handlers, enum handler_kind kind,
                                    struct span path)
{
    bool is_found;
    uint32_t at = find_index(handlers, kind, path, &is_found);
    return is_found ? &handlers->items[at] : NULL;
}

/* Returns the handler at the path or nearest above it, or the direct one at the path, or NULL. */
static const struct handler *handler_for(const struct handlers *handlers, struct span path,
                                         bool is_direct)
{
    const struct handler *handler = NULL;
    if (is_direct)
        return handlers_find(handlers, HANDLER_DIRECT, path);
    for (; handler == NULL && path.bytes > 0; path = path_parent(path))
        handler = handlers_find(handlers, HANDLER_REQUEST, path);
    return handler;
}

/* Caches handler_for by the field_cache number of the request's fields. */
static const struct handler *handler_cached(struct handlers *handlers,
                                            const struct request *request, uint64_t fields)
{
    if (handlers->cached_fields == fields)
        return &handlers->items[handlers->cached_index];
    const struct handler *handler =
        handler_for(handlers, request->path, !session_id_is_none(request->to));
    handlers->cached_fields = handler == NULL ? 0 : fields;
    handlers->cached_index = handler == NULL ? 0 : (uint32_t)(handler - handlers->items);
    return handler;
}

static struct handler *handler_numbered(const struct handlers *handlers, uint64_t number)
{
    for (uint32_t i = 0; i < handlers->count; i++) {
        if (handlers->items[i].number == number)
            return &handlers->items[i];
    }
    return NULL;
}

const char *handlers_path_of(const struct slot *slot)
{
    const struct handlers *handlers = &slot->client->handlers;
    for (uint32_t i = 0; i < handlers->count; i++) {
        if ((uint32_t)handlers->items[i].number == slot->handler)
            return handlers->items[i].path;
    }
    return nullptr;
}

static void remove_handler(struct handlers *handlers, uint32_t at)
{
    clear_handler(&handlers->items[at]);
    handlers->count--;
    handlers->cached_fields = 0;
    memmove(&handlers->items[at], &handlers->items[at + 1],
            (handlers->count - at) * sizeof *handlers->items);
}

static bool send_registration(struct weft_client *client, enum kind kind, struct handler *handler);
static void await_permission(struct weft_client *client, struct handler *handler);

static bool stop_at_current(struct weft_client *client, struct handler *handler)
{
    handler->is_at_former = false;
    return !client_is_in_session(client) || send_registration(client, KIND_UNREGISTER, handler);
}

static void on_retry(struct timer *timer, uint64_t now_ns)
{
    struct slot *slot = (struct slot *)timer;
    struct weft_client *client = slot->client;
    struct handler *handler = handler_numbered(&client->handlers, slot->of.handler);
    (void)now_ns;
    if (restoration_is_due(slot, false) && handler != NULL && !handler->is_stopping &&
        restoration_is_pending(&handler->restoration))
        (void)send_registration(client, KIND_REGISTER, handler);
}

/* Completes weft_stop_handler, unless requests that the handler must serve still wait. */
static void end_stop(struct weft_client *client, struct handler *handler)
{
    const struct handler stopped = *handler;
    if (concurrency_has_waiting(handler->limiter)) {
        handler->is_answered = handler->is_stopped = client->handlers.has_stopped = true;
        return;
    }
    remove_handler(&client->handlers, (uint32_t)(handler - client->handlers.items));
    if (stopped.registered != NULL)
        stopped.registered(client, WEFT_OK, client_text(span_text("")), stopped.user);
}

void handlers_end_stopped(struct weft_client *client)
{
    struct handlers *handlers = &client->handlers;
    bool has_stopped = false;
    for (uint32_t i = 0; i < handlers->count; i++) {
        struct handler *handler = &handlers->items[i];
        if (handler->is_stopped && !concurrency_has_waiting(handler->limiter)) {
            reactor_make_ready(client->context, client); /* for others: the list changes now */
            end_stop(client, handler);
            return;
        }
        has_stopped = has_stopped || handler->is_stopped;
    }
    handlers->has_stopped = has_stopped;
}

/* Handles the reply to REGISTER or UNREGISTER. */
static void on_reply(struct slot *slot, const struct client_error *reply)
{
    struct weft_client *client = slot->client;
    struct handler *handler = handler_numbered(&client->handlers, slot->of.handler);
    enum restoration_outcome outcome = RESTORATION_FINAL;
    if (handler != NULL && !handler->is_stopping)
        outcome = restoration_on_reply(&handler->restoration, slot, reply, on_retry);
    if (outcome == RESTORATION_RETRYING)
        return;
    if (outcome == RESTORATION_FINAL)
        slot_table_release(&client->slots, slot);
    if (handler == NULL || (handler->is_at_former && stop_at_current(client, handler)))
        return;
    if (handler->is_draining) {
        handler->is_answered = true;
        return;
    }
    if (handler->is_stopping) { /* an error means that the node did not have it */
        end_stop(client, handler);
        return;
    }
    handler->is_answered = true;
    handler->answer = (enum weft_error)reply->code;
    if (handler->occupied != concurrency_occupied(handler->limiter)) {
        client->concurrency.is_report_due = true;
        reactor_make_ready(client->context, client);
    }
    last_error_store_reason(&handler->reason, reply->text);
    if (handler->withdrawal == WITHDRAWAL_SENT && reply->code != ERROR_OK)
        await_permission(client, handler);
    if (handler->registered != NULL)
        handler->registered(client, (enum weft_error)reply->code, client_text(reply->text),
                            handler->user);
}

static struct registration registration_of(const struct handler *handler)
{
    return (struct registration){
        .kind = (uint8_t)handler->kind,
        .path = span_text(handler->path),
        .keys = span_text(handler->keys),
        .is_shared = handler->is_shared,
        .type = handler->data.type,
        .concurrency = handler->kind == HANDLER_DIRECT ? 0 : handler->concurrency,
        .is_sticky = handler->is_sticky,
        .hands_back = handler->kind == HANDLER_REQUEST && handler->concurrency > 0,
        .occupied = concurrency_occupied(handler->limiter),
        .has_share = handler->rollout.has_share,
        .share = handler->rollout.share,
        .version = span_text(handler->rollout.version),
    };
}

/* Nodes up to 0.8.0 take an update for a registration. So it is complete, is sent only for a
 * handler that they have or are asked for, and has a correlation for which their ERROR finds no
 * slot. */
void handlers_report_occupied(struct weft_client *client)
{
    enum { NO_SLOT = SEND_BUFFER_UNANSWERED + 1 };
    client->concurrency.is_report_due = false;
    for (uint32_t i = 0; i < client->handlers.count; i++) {
        struct handler *handler = &client->handlers.items[i];
        bool is_registered = handler->withdrawal == WITHDRAWAL_SENT ||
                             (handler->is_answered && handler->answer == WEFT_OK);
        if (handler->occupied == concurrency_occupied(handler->limiter) || !is_registered ||
            handler->is_stopping)
            continue;
        struct registration update = registration_of(handler);
        update.is_update = true;
        if (send_buffer_put(&client->connection.buffer, &registration_schema, &update,
                            KIND_REGISTER, NO_SLOT, (struct span){}))
            handler->occupied = update.occupied;
    }
}

/* Sends REGISTER or UNREGISTER, whose reply goes to `on_answer`. */
static bool send_for(struct weft_client *client, enum kind kind, struct handler *handler,
                     slot_reply_fn *on_answer)
{
    bool is_new = kind == KIND_REGISTER;
    handler->is_answered = false;
    if (is_new)
        concurrency_on_register(handler->limiter);
    const struct registration registration = registration_of(handler);
    /* A node that still has a withdrawn handler ignores this message, so an update must follow. */
    if (handler->withdrawal == WITHDRAWAL_NONE)
        handler->occupied = registration.occupied;
    else
        client->concurrency.is_report_due = true;
    struct span data = span_of(handler->data.bytes, is_new ? handler->data.length : 0);
    enum slot_route route = handler->is_at_former ? SLOT_FORMER : SLOT_CURRENT;
    struct slot *slot = calls_send_untimed_on(client, route, SLOT_REGISTRATION, on_answer, kind,
                                              &registration_schema, &registration, data);
    if (slot != NULL)
        slot->of.handler = handler->number;
    return slot != NULL;
}

static bool send_registration(struct weft_client *client, enum kind kind, struct handler *handler)
{
    return send_for(client, kind, handler, on_reply);
}

/* Handles the reply to an attempt for a withdrawn handler, which the program is not notified of. */
static void on_attempt_reply(struct slot *slot, const struct client_error *reply)
{
    struct weft_client *client = slot->client;
    struct handler *handler = handler_numbered(&client->handlers, slot->of.handler);
    slot_table_release(&client->slots, slot);
    if (handler != NULL && handler->withdrawal == WITHDRAWAL_SENT && reply->code != ERROR_OK &&
        reply->code != ERROR_HANDLER_CONFLICT)
        await_permission(client, handler);
}

static void on_attempt_due(struct timer *timer, uint64_t now_ns)
{
    struct slot *slot = (struct slot *)timer;
    struct weft_client *client = slot->client;
    struct handler *handler = handler_numbered(&client->handlers, slot->of.handler);
    (void)now_ns;
    if (!restoration_is_due(slot, false) || handler == NULL ||
        handler->withdrawal != WITHDRAWAL_WAITING)
        return;
    handler->withdrawal = WITHDRAWAL_SENT;
    if (!send_for(client, KIND_REGISTER, handler, on_attempt_reply))
        await_permission(client, handler);
}

/* Schedules the next attempt for a withdrawn handler. A new node voids the timer's slot, but is
 * sent all handlers anyway. Without memory, the handler waits for that. */
static void await_permission(struct weft_client *client, struct handler *handler)
{
    struct weft_context *context = client->context;
    struct slot *slot =
        slot_table_acquire(&client->slots, &context->timers, client, SLOT_REGISTRATION, NULL);
    handler->withdrawal = WITHDRAWAL_WAITING;
    if (slot == NULL)
        return;
    uint32_t most_ms = 2 * handler->pause_ms;
    most_ms = most_ms < WITHDRAWN_PAUSE_MAX_MS ? most_ms : WITHDRAWN_PAUSE_MAX_MS;
    handler->pause_ms = most_ms;
    uint64_t pause_ms = most_ms - reactor_random(context) % (most_ms / 2);
    slot->of.handler = handler->number;
    slot->timer.fire = on_attempt_due;
    reactor_set_timer(context, &slot->timer, reactor_now_ns() + client_ms_to_ns(pause_ms));
}

void handlers_register_all(struct weft_client *client)
{
    for (uint32_t i = 0; i < client->handlers.count; i++) {
        struct handler *handler = &client->handlers.items[i];
        restoration_begin(&handler->restoration);
        if (handler->withdrawal == WITHDRAWAL_WAITING)
            handler->withdrawal = WITHDRAWAL_SENT;
        (void)send_registration(client, handler->is_stopping ? KIND_UNREGISTER : KIND_REGISTER,
                                handler);
    }
}

void handlers_on_former_end(struct weft_client *client)
{
    for (uint32_t i = 0; i < client->handlers.count; i++) {
        if (client->handlers.items[i].is_at_former)
            (void)stop_at_current(client, &client->handlers.items[i]);
    }
}

void handlers_on_unregister(struct weft_client *client, const struct message *message)
{
    struct registration decoded;
    bool is_found = false;
    if (schema_decode(&registration_schema, message->fields, &decoded) != ERROR_OK)
        return;
    uint32_t at =
        find_index(&client->handlers, (enum handler_kind)decoded.kind, decoded.path, &is_found);
    if (!is_found || client->handlers.items[at].is_stopping)
        return;
    struct handler *handler = &client->handlers.items[at];
    handler->is_answered = true;
    handler->answer = WEFT_ACCESS_DENIED;
    if (handler->kind != HANDLER_ROOM && handler->withdrawal != WITHDRAWAL_WAITING) {
        handler->pause_ms = WITHDRAWN_PAUSE_MS;
        await_permission(client, handler);
    }
    if (handler->registered != NULL)
        handler->registered(
            client, WEFT_ACCESS_DENIED,
            client_text(span_text(decoded.kind == HANDLER_ROOM
                                      ? "the session may no longer be in this room: its roles or "
                                        "the node's permissions have changed"
                                      : "the session may no longer serve this path: its roles or "
                                        "the node's permissions have changed")),
            handler->user);
}

bool handlers_is_answered(const struct weft_client *client, enum handler_kind kind,
                          const char *path, enum weft_error *answer)
{
    struct span normal;
    bool is_found = false;
    uint32_t at = 0;
    if (arguments_normalize_path(path, &normal))
        at = find_index(&client->handlers, kind, normal, &is_found);
    if (!is_found || !client->handlers.items[at].is_answered)
        return false;
    const struct handler *handler = &client->handlers.items[at];
    *answer = last_error_explain(client, handler->answer, handler->reason);
    return true;
}

static bool insert_handler(struct handlers *handlers, uint32_t at, struct handler handler)
{
    struct handler *items = realloc(handlers->items, (handlers->count + 1) * sizeof *items);
    if (items == NULL)
        return false;
    memmove(&items[at + 1], &items[at], (handlers->count - at) * sizeof *items);
    items[at] = handler;
    handlers->items = items;
    handlers->count++;
    handlers->cached_fields = 0;
    return true;
}

/* Returns whether the program was notified that the node refused or withdrew the handler. It stays
 * in the list, because this node or the next may accept it later. */
static bool is_refused(const struct handler *handler)
{
    if (handler->withdrawal != WITHDRAWAL_NONE)
        return !handler->is_stopping;
    return handler->is_answered && handler->answer != WEFT_OK && !handler->is_stopping &&
           handler->restoration.state != RESTORATION_PENDING;
}

enum weft_error handlers_add(struct weft_client *client, const char *path, const char *keys,
                             struct handler handler)
{
    struct handlers *handlers = &client->handlers;
    struct span normal;
    bool is_found;
    if (!arguments_normalize_path(path, &normal))
        return last_error_path(client, path);
    if (!client_accepts_calls(client))
        return WEFT_SESSION_CLOSED;
    if (client->shutdown.state != SHUTDOWN_NONE && handler.kind != HANDLER_ROOM)
        return WEFT_SESSION_CLOSED;
    uint32_t at = find_index(handlers, handler.kind, normal, &is_found);
    if (is_found && !is_refused(&handlers->items[at]))
        return WEFT_HANDLER_CONFLICT;
    /* The library's own registration would conflict at the node, and may have other options. */
    if (is_found && handlers->items[at].withdrawal == WITHDRAWAL_SENT &&
        !stop_at_current(client, &handlers->items[at]))
        return WEFT_LIMIT_REACHED;
    if (is_found)
        remove_handler(handlers, at);
    if (handlers->count >= HANDLERS_MAX)
        return WEFT_LIMIT_REACHED;
    handler.path = strndup((const char *)normal.data, normal.bytes);
    handler.keys = strdup(keys == NULL ? "" : keys);
    handler.number = ++handlers->last_number;
    if (handler.concurrency > 0 && handler.path != NULL)
        handler.limiter =
            concurrency_attach(client, handler.kind, handler.path, handler.concurrency);
    if (handler.path == NULL || handler.keys == NULL ||
        (handler.concurrency > 0 && handler.limiter == NULL) ||
        !insert_handler(handlers, at, handler)) {
        handler.data.bytes = NULL; /* the caller's */
        clear_handler(&handler);
        return WEFT_LIMIT_REACHED;
    }
    if (client_is_in_session(client) &&
        !send_registration(client, KIND_REGISTER, &handlers->items[at])) {
        handlers->items[at].data.bytes = NULL; /* the caller's */
        remove_handler(handlers, at);
        return WEFT_LIMIT_REACHED;
    }
    return WEFT_OK;
}

enum weft_error handlers_update(struct weft_client *client, const char *room, struct room_data data)
{
    struct span normal;
    bool is_found;
    if (!arguments_normalize_path(room, &normal))
        return last_error_path(client, room);
    uint32_t at = find_index(&client->handlers, HANDLER_ROOM, normal, &is_found);
    if (!is_found)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the client is not in the room '%.100s'; call weft_enter_room first",
                              room);
    struct handler *handler = &client->handlers.items[at];
    struct room_data former = handler->data;
    handler->data = data;
    if (client_is_in_session(client) && !send_registration(client, KIND_REGISTER, handler)) {
        handler->data = former;
        return WEFT_LIMIT_REACHED;
    }
    free(former.bytes);
    return WEFT_OK;
}

enum weft_error weft_serve(struct weft_client *client, const char *path,
                           const struct weft_serve_options *options, weft_request_fn *callback,
                           weft_registered_fn *registered, void *user)
{
    static const struct weft_serve_options defaults;
    struct span normal;
    struct rollout rollout;
    options = options == NULL ? &defaults : options;
    if (!arguments_normalize_path(path, &normal))
        return last_error_path(client, path);
    if (callback == NULL)
        return last_error_callback(client);
    enum weft_error error = serve_options_check(client, options, &rollout);
    if (error != WEFT_OK)
        return error;
    const struct handler handler = {
        .kind = options->is_direct ? HANDLER_DIRECT : HANDLER_REQUEST,
        .is_shared = options->is_shared,
        .is_sticky = options->is_sticky,
        .concurrency = (uint16_t)options->concurrency,
        .rollout = rollout,
        .of.request = callback,
        .registered = registered,
        .user = user,
    };
    return handlers_add(client, path, options->keys, handler);
}

enum weft_error weft_handle_with(struct weft_client *client, const char *path,
                                 const struct weft_handler_options *options,
                                 weft_request_fn *callback, weft_registered_fn *registered,
                                 void *user)
{
    const struct weft_serve_options all = serve_options_from(options);
    return weft_serve(client, path, &all, callback, registered, user);
}

enum weft_error weft_handle_shared(struct weft_client *client, const char *path,
                                   const struct weft_handler_options *options,
                                   weft_request_fn *callback, weft_registered_fn *registered,
                                   void *user)
{
    struct weft_serve_options all = serve_options_from(options);
    all.is_shared = true;
    return weft_serve(client, path, &all, callback, registered, user);
}

enum weft_error weft_handle(struct weft_client *client, const char *path, weft_request_fn *callback,
                            weft_registered_fn *registered, void *user)
{
    return weft_handle_with(client, path, NULL, callback, registered, user);
}

enum weft_error handlers_remove(struct weft_client *client, enum handler_kind kind,
                                const char *path)
{
    struct span normal;
    bool is_found;
    if (!arguments_normalize_path(path, &normal))
        return last_error_path(client, path);
    uint32_t at = find_index(&client->handlers, kind, normal, &is_found);
    if (!is_found)
        return last_error_set(client, WEFT_INVALID_ARGUMENT, "there is no handler at '%.100s'",
                              path);
    if (!stop_at_current(client, &client->handlers.items[at]))
        return WEFT_LIMIT_REACHED;
    remove_handler(&client->handlers, at);
    return WEFT_OK;
}

/* Sends UNREGISTER for a handler that serves until the reply. Returns false without memory. */
static bool begin_stop(struct weft_client *client, struct handler *handler)
{
    handler->number = ++client->handlers.last_number; /* a reply to REGISTER no longer finds it */
    handler->is_stopping = true;
    handler->is_at_former = client->migration != NULL && client->migration->scout == NULL;
    if (client_is_in_session(client) && !send_registration(client, KIND_UNREGISTER, handler))
        return false;
    concurrency_stop(handler->limiter);
    return true;
}

void handlers_drain(struct weft_client *client)
{
    for (uint32_t i = 0; i < client->handlers.count; i++) {
        struct handler *handler = &client->handlers.items[i];
        if (handler->kind == HANDLER_ROOM || handler->is_stopping)
            continue;
        handler->is_draining = true;
        (void)begin_stop(client, handler); /* otherwise it serves until the time limit */
    }
}

bool handlers_are_drained(const struct handlers *handlers)
{
    for (uint32_t i = 0; i < handlers->count; i++) {
        if (handlers->items[i].is_stopping && !handlers->items[i].is_answered)
            return false;
    }
    return true;
}

enum weft_error weft_stop_handler(struct weft_client *client, enum weft_handler_kind kind,
                                  const char *path, weft_registered_fn *stopped)
{
    struct span normal;
    bool is_found;
    if (!arguments_normalize_path(path, &normal))
        return last_error_path(client, path);
    if (!client_accepts_calls(client))
        return WEFT_SESSION_CLOSED;
    uint32_t at = find_index(&client->handlers, (enum handler_kind)kind, normal, &is_found);
    if (!is_found || client->handlers.items[at].is_stopping)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "there is no running handler at '%.100s'", path);
    struct handler handler = client->handlers.items[at];
    handler.registered = stopped;
    if (!begin_stop(client, &handler))
        return WEFT_LIMIT_REACHED;
    client->handlers.items[at] = handler;
    return WEFT_OK;
}

enum weft_error weft_unhandle(struct weft_client *client, const char *path)
{
    return handlers_remove(client, HANDLER_REQUEST, path);
}

enum weft_error weft_unhandle_direct(struct weft_client *client, const char *path)
{
    return handlers_remove(client, HANDLER_DIRECT, path);
}

/* Rejects a request before any callback runs. REJECTED guarantees that it was not executed. */
static void reject_request(struct weft_client *client, uint64_t correlation, const char *reason)
{
    const struct response response = {.outcome = ERROR_REJECTED, .message = span_text(reason)};
    reactor_make_ready(client->context, client);
    (void)send_buffer_put(&client_connection(client, client->reading_from)->buffer,
                          &response_schema, &response, KIND_RESPONSE, correlation,
                          (struct span){0});
}

void weft_watch_cancelled(struct weft_client *client, weft_cancelled_fn *callback, void *user)
{
    client->handlers.cancelled = callback;
    client->handlers.cancelled_user = user;
}

void handlers_cancel_slot(struct slot *slot)
{
    struct weft_client *client = slot->client;
    uint64_t responder = slot_table_number(slot);
    if (!client_accepts_calls(client) && !concurrency_is_cancelled(slot))
        client->shutdown.has_lost_requests = true;
    struct stream_writer writer = {};
    if (slot->kind == SLOT_INCOMING)
        nested_cancel(slot);
    if (slot->kind == SLOT_INCOMING && slot_table_writer(slot) != nullptr)
        writer = *slot->writer;
    bool is_held = concurrency_cancel(slot);
    if (client->shutdown.state == SHUTDOWN_DRAINING && !client->is_destroyed)
        reactor_make_ready(client->context, client); /* it may have been the last one */
    if (!is_held || client->is_destroyed)
        return;
    if (writer.space != nullptr)
        writer.space(client, responder, WEFT_CANCELLED, writer.user);
    else if (client->handlers.cancelled != NULL)
        client->handlers.cancelled(client, responder, client->handlers.cancelled_user);
}

static void on_deadline(struct timer *timer, uint64_t now_ns)
{
    (void)now_ns;
    handlers_cancel_slot((struct slot *)timer);
}

void handlers_set_deadline(struct slot *slot, uint64_t timeout_ms)
{
    if (slot->timer.is_set)
        return;
    slot->timer.fire = on_deadline;
    reactor_set_timer(slot->client->context, &slot->timer,
                      reactor_now_ns() + client_ms_to_ns(timeout_ms));
}

struct slot *handlers_slot(const struct weft_client *client, uint64_t responder,
                           enum slot_kind kind)
{
    struct slot *slot = slot_table_find(&client->slots, responder, kind);
    if (slot == NULL || slot->route != SLOT_LOST)
        return slot;
    if (slot->user != NULL)
        (void)concurrency_finish(slot);
    return NULL;
}

static void set_request_deadline(struct slot *slot, uint32_t timeout_ms)
{
    uint64_t time_ms = timeout_ms == 0 ? REQUEST_TIMEOUT_MS_MAX : timeout_ms;
    handlers_set_deadline(slot, time_ms + CLIENT_GRACE_MS);
}

/* Calls the handler. Inlined, because every request passes through it. */
__attribute__((always_inline)) static inline void
start_request(struct weft_client *client, const struct handler *handler, struct slot *slot,
              const struct request *request, struct span path, struct span body,
              uint32_t timeout_ms)
{
    uint64_t responder = slot_table_number(slot);
    struct weft_incoming incoming = {
        .responder = responder,
        .path = client_text(path),
        .sender = client_id(request->sender),
        .timeout_ms = timeout_ms,
        .is_direct = !session_id_is_none(request->to),
        .properties = {.data = request->properties.data, .bytes = request->properties.bytes},
    };
    calls_value_decode(&incoming.value, request->type, body);
    struct weft_context *context = client->context;
    uint64_t started_ns = handler->limiter != nullptr ? reactor_now_ns() : 0;
    slot->deadline_ns =
        timeout_ms == 0 ? UINT64_MAX : reactor_callback_ns(context) + client_ms_to_ns(timeout_ms);
    slot->handler = (uint32_t)handler->number;
    slot->window_bytes = request->window;
    slot->gap_ms = request->gap_ms;
    context->received =
        (struct received){request->headers, request->affinity_used, client, responder};
    handler->of.request(client, &incoming, handler->user);
    context->received = (struct received){0};
    if (started_ns != 0)
        concurrency_after_callback(client, started_ns);
    /* Most are answered in the callback, and need no timer. */
    if (!client->is_destroyed && slot->kind == SLOT_INCOMING &&
        slot_table_number(slot) == responder && slot->deadline_ns != SLOT_DEADLINE_STREAMING)
        set_request_deadline(slot, timeout_ms);
}

void handlers_start_turn(struct weft_client *client, const struct turn *turn)
{
    struct request request;
    if (schema_decode(&request_schema, turn->fields, &request) != ERROR_OK)
        return; /* impossible: it was decoded on arrival */
    start_request(client, handlers_find(&client->handlers, turn->kind, turn->path), turn->slot,
                  &request, request.path, turn->body, turn->timeout_ms);
}

void handlers_on_request(struct weft_client *client, const struct message *message)
{
    struct field_cache *cache = &client->context->received_request;
    const struct request *decoded = field_cache_decode(cache, &request_schema, message->fields);
    struct span path = message->path;
    if (decoded == NULL || (path.bytes > 0 && path_parse(path, &path) != ERROR_OK)) {
        reject_request(client, message->correlation,
                       "the request could not be parsed; not executed");
        return;
    }
    uint32_t timeout_ms = decoded->timeout_ms;
    if (!client_time_left(client, &timeout_ms)) { /* it timed out while earlier callbacks ran */
        concurrency_drop(client, SLOT_INCOMING, message->correlation);
        return;
    }
    const struct handler *handler =
        path.bytes > 0 ? handler_for(&client->handlers, path, !session_id_is_none(decoded->to))
                       : handler_cached(&client->handlers, decoded, cache->number);
    if (handler == nullptr && decoded->may_hand_back) {
        concurrency_hand_back_unread(client, message->correlation);
        return;
    }
    if (handler == NULL) {
        reject_request(client, message->correlation,
                       "the handler was just removed from the path; not executed");
        return;
    }
    struct timer_heap *timers = &client->context->timers;
    struct slot *slot = slot_table_acquire(&client->slots, timers, client, SLOT_INCOMING, NULL);
    if (slot == NULL) {
        reject_request(client, message->correlation,
                       "the handler has too many requests in progress; not executed");
        return;
    }
    slot->route = client->reading_from;
    slot->of.correlation = message->correlation;
    slot->user = NULL;
    slot->is_cancelled = false;
    if (handler->limiter != NULL) {
        set_request_deadline(slot, timeout_ms);
        if (!concurrency_admit(handler->limiter, slot, message, timeout_ms, decoded->may_hand_back))
            return;
    }
    start_request(client, handler, slot, decoded, path.bytes > 0 ? path : decoded->path,
                  message->body, timeout_ms);
}

struct weft_text weft_received_affinity(const struct weft_client *client)
{
    return client_text(client->context->received.affinity);
}

/* Finds a request by the node's number, for which there is no index. Bulk cancellations arrive in
 * request order, so the search starts after the last hit. */
static struct slot *incoming_find(struct weft_client *client, uint64_t correlation)
{
    uint32_t begin = client->handlers.cancelled_at, at = begin;
    bool is_wrapped = false;
    for (;;) {
        struct slot *slot = slot_table_next(&client->slots, &at);
        if (is_wrapped && (slot == NULL || slot->index >= begin))
            return NULL;
        if (slot == NULL) {
            is_wrapped = true;
            at = 0;
        } else if (slot->kind == SLOT_INCOMING && slot->of.correlation == correlation &&
                   slot->route == client->reading_from) {
            client->handlers.cancelled_at = at;
            return slot;
        }
    }
}

void handlers_on_cancel(struct weft_client *client, uint64_t correlation, bool is_recall)
{
    struct slot *slot = incoming_find(client, correlation);
    if (slot != nullptr && is_recall)
        concurrency_recall(slot);
    else if (slot != nullptr)
        handlers_cancel_slot(slot);
}
