/* requests.c - the path of a request: caller -> this node -> [the handler's node] -> handler.
 *
 *     session -> requests_from_session -> route_request -+-> send_to_handler -> local session
 *     moved, lost -> requests_route ------^              +-> forward_to_node -> the handler's node
 *     node ----> requests_from_node -+-> send_to_chosen -> local session
 *                                    +-> moved: the request returns for another selection
 *
 * There is one hop: a selected node never forwards. The body is not copied here. A queue copies a
 * request that outlives its frame, and an idempotent request has a copy for retries.
 *
 * (R3) an outcome that means "not executed" is only returned before the first hand-over, or after
 *      "moved" */
#include "mesh/requests/requests.h"

#include "mesh/base/strbuf.h"
#include "mesh/node/peer_clock.h"
#include "mesh/requests/direct_target.h"
#include "mesh/requests/dispatch.h"
#include "mesh/requests/handler_select.h"
#include "mesh/requests/responses.h"
#include "mesh/requests/scatter.h"
#include "mesh/requests/scatter_local.h"
#include "mesh/service_base/peers.h"
#include "mesh/service_base/session_lookup.h"
#include "mesh/sessions/quotas.h"
#include "proto/path.h"

enum { NUMBER_BYTES = 8 };

bool requests_value_is_valid(uint8_t type, struct span body)
{
    if (type == VALUE_INT64 || type == VALUE_DOUBLE)
        return body.bytes == NUMBER_BYTES;
    return type == VALUE_JSON || type == VALUE_STRING || type == VALUE_BINARY;
}

static enum error send_to_handler(struct requests *requests, struct inflight *inflight,
                                  const struct payload *payload, const struct choice *choice)
{
    struct session *session = sessions_find(requests->env.sessions, choice->session);
    require(session != NULL); /* handler_select_find checked it */
    struct local_handler *local_handler =
        local_handlers_find(requests->local_handlers, session->slot, HANDLER_REQUEST, choice->path);
    require(local_handler != NULL); /* registrations here are in the directory and in this table */
    return dispatch_to_session(requests, inflight, payload, session, local_handler);
}

/* Forwards the request with the caller's properties that the selected handler wants. */
static enum error forward_to_node(struct requests *requests, struct inflight *inflight,
                                  const struct payload *payload, const struct choice *choice)
{
    const struct node *node = peers_find(requests->env.peers, choice->instance);
    require(node != NULL); /* handler_select_find checked it */
    const struct session *caller =
        sessions_at(requests->env.sessions, inflight->ends[INFLIGHT_CALLER].slot);
    struct payload forwarded = *payload;
    forwarded.properties = dispatch_properties(requests, caller, choice->keys);
    return dispatch_to_node(requests, inflight, &forwarded, node, choice->session);
}

void requests_end_unserved(struct requests *requests, struct inflight *inflight, enum error outcome,
                           struct span text)
{
    if (inflight->retries > 0)
        responses_end(
            requests, inflight, ERROR_HANDLER_LOST,
            span_text("the handler was lost before it answered, and no other was available"));
    else
        responses_end(requests, inflight, outcome, text);
}

static void end_queue_full(struct requests *requests, struct inflight *inflight)
{
    requests_end_unserved(requests, inflight, ERROR_OVERLOADED,
                          span_text("the queue to the handler is full; try again later"));
}

static void end_no_handler(struct requests *requests, struct inflight *inflight, struct span path)
{
    struct strbuf text;
    strbuf_start(&text, "no handler for ");
    strbuf_add_span(&text, path);
    strbuf_add(&text, " on ");
    strbuf_add_number(&text, requests->env.peers->count);
    strbuf_add(&text, " of ");
    strbuf_add_number(&text, requests->env.peers->count);
    strbuf_add(&text, " nodes");
    requests_end_unserved(requests, inflight, ERROR_NO_HANDLER, strbuf_span(&text));
}

bool requests_must_wait(const struct requests *requests, const struct inflight *inflight,
                        struct span path)
{
    return inflight->is_to_session
               ? moving_handlers_awaits_direct(&requests->moving, inflight->to, path)
               : moving_handlers_find(&requests->moving, HANDLER_REQUEST, path) != NULL;
}

/* Two services that this node is draining would wait for each other, because each keeps its
 * connection until its calls have ended. So the one in the lower slot still reaches the other here,
 * becomes idle, and moves first. Returns true if the request was sent like that, or has ended. */
static bool send_between_leaving(struct requests *requests, struct inflight *inflight,
                                 const struct payload *payload)
{
    const struct session *caller =
        sessions_at(requests->env.sessions, inflight->ends[INFLIGHT_CALLER].slot);
    if (inflight->is_to_session || !caller->has_served || caller->leaving.state != SESSION_UNLISTED)
        return false;
    struct session *session = moving_handlers_find_local(&requests->moving, payload->path);
    if (session == NULL || session->slot <= caller->slot)
        return false;
    struct local_handler *local_handler = local_handlers_find_above(
        requests->local_handlers, session->slot, HANDLER_REQUEST, payload->path);
    if (local_handler == NULL)
        return false;
    if (dispatch_to_session(requests, inflight, payload, session, local_handler) != ERROR_OK)
        end_queue_full(requests, inflight);
    return true;
}

/* Takes care of the request, and returns true, if its handler is moving (moving_handlers.h). */
static bool hold_if_moving(struct requests *requests, struct inflight *inflight,
                           const struct payload *payload)
{
    if (!requests_must_wait(requests, inflight, payload->path))
        return false;
    if (send_between_leaving(requests, inflight, payload))
        return true;
    if (inflight->copy == NULL &&
        !inflight_copy(requests->table, inflight, payload->path, payload->type, payload->body)) {
        requests_end_unserved(requests, inflight, ERROR_OVERLOADED,
                              span_text("too many requests wait for moving handlers; try again"));
        return true;
    }
    inflight->moves = 0; /* the handler may return to the node that replied "moved" */
    (void)inflight_assign(requests->table, inflight, INFLIGHT_AT_MOVE, 0, (struct session_id){0});
    count(requests->env.context, COUNTER_handler_move_waits);
    return true;
}

/* Chooses a handler and sends the request. Returns true if the next request like this one would go
 * the same way. */
static bool route_request(struct requests *requests, struct inflight *inflight,
                          const struct payload *payload)
{
    struct choice choice;
    if (hold_if_moving(requests, inflight, payload))
        return false;
    enum error error =
        handler_select_request(requests, payload->path, inflight, CHOICE_MESH, &choice);
    if (error == ERROR_NO_HANDLER) {
        end_no_handler(requests, inflight, payload->path);
        return false;
    }
    if (error == ERROR_CLUSTER_ROUTING) {
        requests_end_unserved(
            requests, inflight, error,
            span_text("the nodes that serve the path can't be reached now; try again"));
        return false;
    }
    error = choice.is_local ? send_to_handler(requests, inflight, payload, &choice)
                            : forward_to_node(requests, inflight, payload, &choice);
    if (error != ERROR_OK)
        end_queue_full(requests, inflight);
    requests->route_cache->route.load_max = choice.load_max;
    return error == ERROR_OK && !choice.is_random;
}

bool requests_end_denied(struct requests *requests, struct inflight *inflight, struct span path)
{
    struct strbuf text;
    const struct session *caller =
        sessions_at(requests->env.sessions, inflight->ends[INFLIGHT_CALLER].slot);
    enum permission permission =
        inflight->is_to_session ? PERMISSION_SEND_TO_SESSION : PERMISSION_SEND_TO_HANDLER;
    if (sessions_is_permitted(requests->env.sessions, caller, permission, path))
        return false;
    enum error code =
        sessions_format_denied(requests->env.sessions, caller, permission, path, &text);
    requests_end_unserved(requests, inflight, code == ERROR_NOT_READY ? code : ERROR_DENIED,
                          strbuf_span(&text));
    return true;
}

void requests_route(struct requests *requests, struct inflight *inflight,
                    const struct payload *payload)
{
    if (requests_end_denied(requests, inflight, payload->path))
        return;
    if (inflight->is_to_session)
        requests_direct_route(requests, inflight, payload);
    else
        (void)route_request(requests, inflight, payload);
}

bool requests_may_retry(const struct inflight *inflight)
{
    return inflight->copy != NULL && inflight->retries < INFLIGHT_RETRIES_MAX;
}

static void retry_request(struct requests *requests, struct inflight *inflight)
{
    struct payload payload = {.properties = {0}};
    struct context *context = requests->env.context;
    inflight->retries++;
    if (inflight->copy != NULL) { /* a request split from a pack may have no copy */
        inflight_copied(inflight, &payload.path, &payload.type, &payload.body);
        /* The entry and its copy may end before the pull does. */
        payload.path = arena_copy(&context->scratch, payload.path);
        payload.body = arena_copy(&context->scratch, payload.body);
    }
    if (payload.path.data == NULL || payload.body.data == NULL) {
        requests_end_unserved(requests, inflight, ERROR_HANDLER_LOST, (struct span){0});
        return;
    }
    count(context, COUNTER_requests_retried);
    requests_route(requests, inflight, &payload);
}

/* Sends each request of a pack alone: the first may change which handler is best for the second. */
void requests_retry(struct requests *requests, struct inflight *inflight)
{
    for (uint32_t left = inflight->left; left > 0; left--)
        retry_request(requests, inflight_split(requests->table, inflight,
                                               (uint32_t)__builtin_ctzll(inflight->open)));
}

/* The outcome of a request that is not accepted. */
struct refusal {
    enum error outcome; /* ERROR_OK: it is accepted */
    struct span text;
};

static struct refusal refusal_of(enum error outcome, const char *text)
{
    return (struct refusal){.outcome = outcome, .text = span_text(text)};
}

static struct refusal refusal_denied(struct requests *requests, const struct session *caller,
                                     enum permission permission, struct span path)
{
    struct strbuf text;
    enum error code =
        sessions_format_denied(requests->env.sessions, caller, permission, path, &text);
    return (struct refusal){
        .outcome = code == ERROR_NOT_READY ? code : ERROR_DENIED,
        .text = arena_copy(&requests->env.context->scratch, strbuf_span(&text)),
    };
}

/* Returns whether the session may have `count` more requests in flight. All outcomes may arrive at
 * once, and must fit into its queue beside the refusals of further requests. */
static bool has_capacity(const struct requests *requests, const struct session *session,
                         uint32_t count)
{
    return inflight_of_session(requests->table, session->slot) + count <=
           send_queue_share_left(&session->outbound, QUEUE_FOR_REQUESTS);
}

static uint32_t count_requests(const void *table, const struct session *session)
{
    return inflight_of_session(table, session->slot);
}

static bool take_share(const struct requests *requests, const struct session *session,
                       uint32_t count)
{
    struct context *context = requests->env.context;
    const struct quota_share share = {QUOTA_TABLE_REQUESTS, inflight_own(requests->table),
                                      context->config->requests_in_flight_max, count_requests,
                                      requests->table};
    return quotas_take_share(context, session, &share, count);
}

/* Allocates an entry for the session's request. Returns NULL if the request is refused. */
static struct inflight *begin_inflight(struct requests *requests, const struct session *session,
                                       uint64_t number, struct refusal *refusal)
{
    if (!has_capacity(requests, session, 1)) {
        *refusal =
            refusal_of(ERROR_OVERLOADED, "the session's in-flight requests and unread responses "
                                         "have reached its queue limit (sessions.queue_messages)");
        return NULL;
    }
    if (quotas_apply(session) && !take_share(requests, session, 1)) {
        *refusal =
            refusal_of(ERROR_OVERLOADED, "the tenant has used up its share of requests.in_flight");
        return NULL;
    }
    struct inflight *inflight = inflight_alloc(requests->table, INFLIGHT_AT_SESSION, session->slot,
                                               session->id.serial, number, 1);
    if (inflight == NULL)
        *refusal = refusal_of(
            ERROR_OVERLOADED,
            "this node has reached its limit of in-flight requests (requests.in_flight)");
    return inflight;
}

/* Validates and authorizes a request before any lookup, so that a refusal reveals no served
 * path. */
static struct refusal validate_request(struct requests *requests, const struct session *session,
                                       const struct request *request, struct payload *payload)
{
    bool is_to_path = session_id_is_none(request->to) && request->filter.bytes == 0;
    enum permission permission =
        is_to_path ? PERMISSION_SEND_TO_HANDLER : PERMISSION_SEND_TO_SESSION;
    if (path_parse(request->path, &payload->path) != ERROR_OK)
        return refusal_of(
            ERROR_INVALID_PATH,
            "the path must be segments of 1 to 255 bytes joined by /, at most 1024 bytes in total");
    if (!sessions_is_permitted(requests->env.sessions, session, permission, payload->path))
        return refusal_denied(requests, session, permission, payload->path);
    if (!requests_value_is_valid(request->type, payload->body))
        return refusal_of(ERROR_INVALID_ARGUMENT,
                          "the value's type is not 1 to 5, or its size does not match the type");
    if (!session_id_is_none(request->to) && request->filter.bytes > 0)
        return refusal_of(ERROR_INVALID_ARGUMENT,
                          "a request goes to a session or to a filter, not to both");
    return (struct refusal){.outcome = ERROR_OK};
}

static void retain_for_retry(struct requests *requests, struct inflight *inflight,
                             const struct payload *payload)
{
    if (inflight->is_idempotent && !inflight->is_to_session &&
        !inflight_copy(requests->table, inflight, payload->path, payload->type, payload->body))
        count(requests->env.context, COUNTER_requests_not_copied);
}

/* The number must be nonzero and unused, or the caller could not distinguish two outcomes. */
static bool number_is_free(struct requests *requests, const struct session *session,
                           uint64_t number)
{
    return number != 0 && scatter_table_find(requests, session->slot, number, 1) == NULL &&
           inflight_of_caller(requests->table, INFLIGHT_AT_SESSION, session->id.serial, number) ==
               NULL;
}

static void init_inflight(struct requests *requests, struct inflight *inflight,
                          const struct session *session, const struct request *request,
                          const struct payload *payload)
{
    inflight->sender = session->id;
    inflight->is_idempotent = request->is_idempotent;
    dispatch_deadline(requests, inflight, request->timeout_ms);
    retain_for_retry(requests, inflight, payload);
}

static enum error route_cached_from_session(struct requests *requests,
                                            const struct session *session,
                                            const struct message *message, struct refusal *refusal)
{
    const struct cached_route *route = &requests->route_cache->route;
    const struct payload payload = {
        .path = route->request.path,
        .type = route->request.type,
        .body = message->body,
    };
    if (!number_is_free(requests, session, message->correlation))
        return ERROR_INVALID_MESSAGE;
    count(requests->env.context, COUNTER_requests_received);
    struct inflight *inflight = begin_inflight(requests, session, message->correlation, refusal);
    if (inflight == NULL)
        return ERROR_OK;
    init_inflight(requests, inflight, session, &route->request, &payload);
    if (dispatch_by_route(requests, inflight, route, message->body) != ERROR_OK)
        end_queue_full(requests, inflight);
    return ERROR_OK;
}

/* Returns false if it has refused a device's call: with ERROR if the device could not receive the
 * response, and otherwise with a response. */
static __attribute__((noinline)) bool admit_device_call(struct requests *requests,
                                                        struct session *session,
                                                        struct span response_path, uint64_t number)
{
    struct strbuf text;
    struct span parsed;
    if (path_parse(response_path, &parsed) != ERROR_OK ||
        !requests->is_subscribed(requests->emitter, session, parsed)) {
        strbuf_start(&text,
                     "the caller is not subscribed to, or may not read, its response topic ");
        strbuf_add_span(&text, response_path);
        sessions_send_error(requests->env.sessions, session, number, ERROR_ACCESS_DENIED,
                            strbuf_span(&text));
        return false;
    }
    if (!direct_target_is_leaving(requests, session))
        return true;
    count(requests->env.context, COUNTER_requests_received);
    responses_refuse(requests, session, number, ERROR_CLUSTER_ROUTING,
                     span_text("this node is about to disconnect you; call again afterwards"));
    return false;
}

static enum error route_from_session(struct requests *requests, struct session *session,
                                     const struct message *message, struct refusal *refusal)
{
    struct request request;
    struct route_cache *route_cache = requests->route_cache;
    route_cache_clear(route_cache);
    enum error error = schema_decode(&request_schema, message->fields, &request);
    if (error != ERROR_OK)
        return error;
    uint64_t number = message->correlation;
    if (!number_is_free(requests, session, number))
        return ERROR_INVALID_MESSAGE;
    if (request.response_path.bytes > 0 &&
        !admit_device_call(requests, session, request.response_path, number))
        return ERROR_OK;
    struct payload payload = {.type = request.type, .body = message->body};
    if (request.timeout_ms == 0)
        request.timeout_ms = requests->env.context->config->request_timeout_ms;
    count(requests->env.context, COUNTER_requests_received);
    request.timeout_ms = peer_clock_left_ms(requests->env.context, request.timeout_ms, 0);
    *refusal =
        request.timeout_ms > 0
            ? validate_request(requests, session, &request, &payload)
            : refusal_of(
                  ERROR_OVERLOADED,
                  "the request may have waited longer than its timeout, because this node was "
                  "stalled or the session is rate limited; no handler received it; try again");
    if (refusal->outcome != ERROR_OK)
        return ERROR_OK;
    if (request.filter.bytes > 0) {
        scatter_from_session(requests, session, &request, &payload, number, request.timeout_ms);
        return ERROR_OK;
    }
    struct inflight *inflight = begin_inflight(requests, session, number, refusal);
    if (inflight == NULL)
        return ERROR_OK;
    inflight->is_to_session = !session_id_is_none(request.to);
    init_inflight(requests, inflight, session, &request, &payload);
    if (inflight->is_to_session) {
        inflight->to = request.to;
        requests_direct_route(requests, inflight, &payload);
    } else if (route_request(requests, inflight, &payload)) {
        route_cache_store(route_cache, INFLIGHT_AT_SESSION, session->slot, message);
    }
    return ERROR_OK;
}

enum error requests_from_session(struct requests *requests, struct session *session,
                                 const struct message *message)
{
    struct refusal refusal = {.outcome = ERROR_OK};
    enum error error =
        route_cache_matches(requests->route_cache, INFLIGHT_AT_SESSION, session->slot, message)
            ? route_cached_from_session(requests, session, message, &refusal)
            : route_from_session(requests, session, message, &refusal);
    if (refusal.outcome != ERROR_OK)
        responses_refuse(requests, session, message->correlation, refusal.outcome, refusal.text);
    return error;
}

/* Sends the request to the handler that the caller's node chose, if it still serves the path; else
 * to another one here. *is_random: the next request may go to a different one. */
static enum error send_to_chosen(struct requests *requests, struct inflight *inflight,
                                 const struct payload *payload, struct session_id chosen,
                                 bool *is_random)
{
    struct choice choice = {.is_random = false};
    struct session *session = sessions_find(requests->env.sessions, chosen);
    struct local_handler *local_handler =
        session == NULL ? NULL
                        : local_handlers_find_above(requests->local_handlers, session->slot,
                                                    HANDLER_REQUEST, payload->path);
    *is_random = false;
    if (local_handler != NULL && !session->is_connection_lost)
        return dispatch_to_session(requests, inflight, payload, session, local_handler);
    enum error error =
        handler_select_request(requests, payload->path, inflight, CHOICE_LOCAL, &choice);
    *is_random = choice.is_random;
    return error == ERROR_OK ? send_to_handler(requests, inflight, payload, &choice) : ERROR_MOVED;
}

static void refuse_node(struct requests *requests, const struct node *node, uint64_t correlation,
                        const char *reason)
{
    struct response response = {.outcome = ERROR_OVERLOADED, .message = span_text(reason)};
    struct outgoing message = {
        .kind = KIND_RESPONSE,
        .correlation = correlation,
        .schema = &response_schema,
        .fields = &response,
    };
    if (peers_send(requests->env.peers, node, &message))
        count(requests->env.context, COUNTER_responses_forwarded);
}

/* Allocates an entry for another node's request. Returns NULL for a duplicate, or if refused. */
static struct inflight *begin_forwarded(struct requests *requests, const struct node *node,
                                        const struct request *request, uint64_t number)
{
    if (inflight_of_caller(requests->table, INFLIGHT_AT_NODE, node->instance, number) != NULL)
        return NULL; /* a duplicate frame */
    struct inflight *inflight =
        inflight_alloc(requests->table, INFLIGHT_AT_NODE, node->slot, node->instance, number, 1);
    if (inflight == NULL) {
        refuse_node(requests, node, number, "the handler's node has too many requests in flight");
        return NULL;
    }
    inflight->sender = request->sender;
    inflight->is_idempotent = request->is_idempotent;
    dispatch_deadline(requests, inflight, request->timeout_ms);
    return inflight;
}

static void end_handler_full(struct requests *requests, struct inflight *inflight)
{
    responses_end(requests, inflight, ERROR_OVERLOADED,
                  span_text("the handler's queue is full; try again later"));
}

void requests_route_here(struct requests *requests, struct inflight *inflight,
                         const struct payload *payload)
{
    struct choice choice;
    enum error error =
        handler_select_request(requests, payload->path, inflight, CHOICE_LOCAL, &choice);
    struct session *session =
        error == ERROR_OK ? sessions_find(requests->env.sessions, choice.session) : NULL;
    const struct local_handler *local_handler =
        session == NULL ? NULL
                        : local_handlers_find_above(requests->local_handlers, session->slot,
                                                    HANDLER_REQUEST, payload->path);
    /* Only the caller's node has the properties that another handler wants. */
    if (local_handler == NULL || local_handler->keys_bytes > 0)
        responses_end_moved(requests, inflight, payload, 0);
    else if (send_to_handler(requests, inflight, payload, &choice) != ERROR_OK)
        end_handler_full(requests, inflight);
}

static enum error route_cached_from_node(struct requests *requests, const struct node *node,
                                         const struct message *message)
{
    const struct cached_route *route = &requests->route_cache->route;
    if (message->correlation == 0 || (message->correlation & INFLIGHT_NUMBER_FOREIGN) != 0)
        return ERROR_INVALID_MESSAGE;
    struct inflight *inflight =
        begin_forwarded(requests, node, &route->request, message->correlation);
    if (inflight != NULL && dispatch_by_route(requests, inflight, route, message->body) != ERROR_OK)
        end_handler_full(requests, inflight);
    return ERROR_OK;
}

enum error requests_from_node(struct requests *requests, struct node *node,
                              const struct message *message)
{
    struct request request;
    struct payload payload = {.body = message->body};
    struct route_cache *route_cache = requests->route_cache;
    if (route_cache_matches(route_cache, INFLIGHT_AT_NODE, node->slot, message))
        return route_cached_from_node(requests, node, message);
    route_cache_clear(route_cache);
    enum error error = schema_decode(&request_schema, message->fields, &request);
    if (error != ERROR_OK)
        return error;
    bool is_to_filter = request.filter.bytes > 0;
    bool is_poll = (message->correlation & INFLIGHT_NUMBER_FOREIGN) != 0;
    if (path_parse(request.path, &payload.path) != ERROR_OK || message->correlation == 0 ||
        !requests_value_is_valid(request.type, message->body) || request.timeout_ms == 0 ||
        is_to_filter != is_poll)
        return ERROR_INVALID_MESSAGE;
    payload.type = request.type;
    payload.properties = request.properties;
    request.timeout_ms =
        peer_clock_left_ms(requests->env.context, request.timeout_ms, request.until_ms);
    if (request.timeout_ms == 0 && !is_to_filter) {
        count(requests->env.context, COUNTER_requests_withdrawn);
        refuse_node(requests, node, message->correlation,
                    "the request may have waited longer than its timeout before the handler's node "
                    "read it; no handler received it; try again");
        return ERROR_OK;
    }
    if (is_to_filter) { /* even after its timeout: the reply is a SPREAD */
        scatter_local_from_node(requests, node, &request, &payload, message->correlation);
        return ERROR_OK;
    }
    struct inflight *inflight = begin_forwarded(requests, node, &request, message->correlation);
    if (inflight == NULL)
        return ERROR_OK;
    if (!session_id_is_none(request.to)) {
        inflight->is_to_session = true;
        inflight->to = request.to;
        requests_direct_accept(requests, inflight, &payload);
        return ERROR_OK;
    }
    bool is_random;
    error = send_to_chosen(requests, inflight, &payload, request.handler, &is_random);
    if (error == ERROR_MOVED)
        responses_end_moved(requests, inflight, &payload, 0);
    else if (error != ERROR_OK)
        end_handler_full(requests, inflight);
    else if (!is_random)
        route_cache_store(route_cache, INFLIGHT_AT_NODE, node->slot, message);
    return ERROR_OK;
}

/* Sends a CANCEL to the handler. Returns the request's own entry, split from its pack. */
static struct inflight *withdraw_request(struct requests *requests, struct inflight *inflight,
                                         uint64_t correlation)
{
    uint32_t index = (uint32_t)(correlation - inflight->caller_correlation);
    dispatch_abandon(requests, inflight, inflight_mask(index, 1));
    return inflight_split(requests->table, inflight, index);
}

void requests_cancel_from_session(struct requests *requests, const struct session *session,
                                  uint64_t correlation)
{
    struct inflight *inflight =
        inflight_of_caller(requests->table, INFLIGHT_AT_SESSION, session->id.serial, correlation);
    if (inflight == NULL) { /* or its outcome is on its way already */
        scatter_cancel(requests, session, correlation);
        return;
    }
    responses_end(requests, withdraw_request(requests, inflight, correlation), ERROR_CANCELLED,
                  span_text("cancelled by the caller"));
}

void requests_cancel_from_node(struct requests *requests, const struct node *node,
                               uint64_t correlation)
{
    struct inflight *inflight =
        inflight_of_caller(requests->table, INFLIGHT_AT_NODE, node->instance, correlation);
    if (inflight == NULL) {
        scatter_local_cancel(requests, (struct scatter_origin){node->instance, correlation});
        return;
    }
    responses_forget(requests, withdraw_request(requests, inflight, correlation), ERROR_CANCELLED);
}

static void send_direct(struct requests *requests, struct inflight *inflight,
                        const struct payload *payload, struct session *session)
{
    struct strbuf text;
    struct local_handler *local_handler;
    enum error outcome =
        direct_target_find(requests, session, payload->path, &local_handler, &text);
    if (outcome != ERROR_OK) {
        responses_end(requests, inflight, outcome, strbuf_span(&text));
    } else if (dispatch_to_session(requests, inflight, payload, session, local_handler) !=
               ERROR_OK) {
        responses_end(requests, inflight, ERROR_OVERLOADED,
                      span_text("the session's queue is full; try again later"));
    }
}

static void end_not_found(struct requests *requests, struct inflight *inflight, enum error code)
{
    responses_end(requests, inflight, code, span_text(session_lookup_errmsg(code)));
}

/* Sends the request to the session's node, with all properties of the caller: only that node knows
 * which ones the session wants. */
static void forward_direct(struct requests *requests, struct inflight *inflight,
                           const struct payload *payload, const struct node *node)
{
    const struct session *caller =
        sessions_at(requests->env.sessions, inflight->ends[INFLIGHT_CALLER].slot);
    struct payload forwarded = *payload;
    forwarded.properties = dispatch_properties(requests, caller, span_text("*F,*U"));
    enum error error = dispatch_to_node(requests, inflight, &forwarded, node, inflight->to);
    if (error == ERROR_CLUSTER_ROUTING)
        end_not_found(requests, inflight, error);
    else if (error != ERROR_OK)
        responses_end(requests, inflight, ERROR_OVERLOADED,
                      span_text("the queue to the session's node is full; try again later"));
}

/* Returns the local session that a request addresses, or NULL. A session that has moved on serves
 * here only as long as it has its old connection. */
static struct session *find_target(const struct requests *requests, const struct inflight *inflight)
{
    struct session *here = sessions_find(requests->env.sessions, inflight->to);
    return here == NULL || here->is_retired ? NULL : here;
}

/* Holds the request, or sends it to a local session. Returns false if it must be forwarded. */
static bool take_direct(struct requests *requests, struct inflight *inflight,
                        const struct payload *payload)
{
    struct session *here = find_target(requests, inflight);
    if (hold_if_moving(requests, inflight, payload))
        return true;
    if (here != NULL)
        send_direct(requests, inflight, payload, here);
    return here != NULL;
}

void requests_direct_route(struct requests *requests, struct inflight *inflight,
                           const struct payload *payload)
{
    enum error code;
    if (take_direct(requests, inflight, payload))
        return;
    const struct node *node = session_lookup_node(&requests->env, inflight->to, &code);
    if (node == NULL)
        end_not_found(requests, inflight, code);
    else
        forward_direct(requests, inflight, payload, node);
}

void requests_direct_accept(struct requests *requests, struct inflight *inflight,
                            const struct payload *payload)
{
    struct session *here = find_target(requests, inflight);
    if (here != NULL && !requests_must_wait(requests, inflight, payload->path))
        send_direct(requests, inflight, payload, here);
    else
        responses_end_moved(requests, inflight, payload,
                            session_lookup_owner(&requests->env, inflight->to));
}

void requests_direct_moved(struct requests *requests, struct inflight *inflight,
                           const struct node *previous, uint64_t owner,
                           const struct payload *payload)
{
    enum error code;
    if (take_direct(requests, inflight, payload))
        return;
    if (owner == 0 || owner == previous->instance) { /* this node may know the next host already */
        uint64_t known = session_lookup_owner(&requests->env, inflight->to);
        owner = known != 0 && known != previous->instance ? known : owner;
    }
    const struct node *node = session_lookup_next(&requests->env, inflight->to, previous, owner,
                                                  inflight->moves > 0, &code);
    inflight->moves++;
    count(requests->env.context, COUNTER_requests_rerouted);
    if (node == NULL)
        end_not_found(requests, inflight, code);
    else
        forward_direct(requests, inflight, payload, node);
}

/* Sends all requests of the pack by the cached route. Returns false, and changes nothing, if that
 * fails. */
static bool route_pack(struct requests *requests, enum inflight_end_type end_type, uint32_t slot,
                       uint64_t caller_key, const struct message *pack, uint32_t count)
{
    const struct cached_route *route = &requests->route_cache->route;
    struct inflight_table *table = requests->table;
    if (!inflight_are_free(table, end_type, caller_key, pack->correlation, count))
        return false;
    struct inflight *inflight =
        inflight_alloc(table, end_type, slot, caller_key, pack->correlation, count);
    if (inflight == NULL)
        return false;
    inflight->sender = route->request.sender;
    inflight->is_idempotent = route->request.is_idempotent;
    dispatch_deadline(requests, inflight, route->request.timeout_ms);
    if (end_type == INFLIGHT_AT_SESSION)
        retain_for_retry(requests, inflight,
                         &(struct payload){.path = route->request.path,
                                           .type = route->request.type,
                                           .body = pack->body});
    if (dispatch_by_route(requests, inflight, route, pack->body) == ERROR_OK)
        return true;
    inflight_release(table, inflight);
    return false;
}

/* Returns how many requests match the cached route; below 2 they are handled one by one. */
static uint32_t cached_pack_count(const struct requests *requests, enum inflight_end_type end_type,
                                  uint32_t slot, const struct message *pack)
{
    const struct cached_route *route = &requests->route_cache->route;
    bool is_cached = route_cache_matches(requests->route_cache, end_type, slot, pack) &&
                     route->takes_packs && pack->correlation != 0;
    return is_cached ? pack_count(pack) : 0;
}

bool requests_pack_from_session(struct requests *requests, const struct session *session,
                                const struct message *pack)
{
    uint32_t count = cached_pack_count(requests, INFLIGHT_AT_SESSION, session->slot, pack);
    if (count < 2 || !has_capacity(requests, session, count) ||
        (quotas_apply(session) && !take_share(requests, session, count)) ||
        scatter_table_find(requests, session->slot, pack->correlation, count) != NULL ||
        !route_pack(requests, INFLIGHT_AT_SESSION, session->slot, session->id.serial, pack, count))
        return false;
    requests->env.context->counters[COUNTER_requests_received] += count;
    return true;
}

bool requests_pack_from_node(struct requests *requests, const struct node *node,
                             const struct message *pack)
{
    uint32_t count = cached_pack_count(requests, INFLIGHT_AT_NODE, node->slot, pack);
    return count >= 2 && (pack->correlation & INFLIGHT_NUMBER_FOREIGN) == 0 &&
           route_pack(requests, INFLIGHT_AT_NODE, node->slot, node->instance, pack, count);
}
