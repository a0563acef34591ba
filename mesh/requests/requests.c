/* requests.c - the path of a request: caller -> this node -> [the handler's node] -> handler.
 *
 *     session -> requests_from_session -> requests_send -+-> dispatch_to_handler: a local session
 *     moved, lost -> requests_route ------^              +-> forward_to_node: see forwarded.h
 *     a free slot (request_scheduler.h) --^              +-> hold_request: all are busy
 *
 * There is one hop: a selected node never forwards. The body is not copied here. A queue copies a
 * request that outlives its frame, and an idempotent request has a copy for retries.
 *
 * (R3) an outcome that means "not executed" is only returned before the first hand-over, or after
 *      "moved" */
#include "mesh/requests/requests.h"

#include "mesh/base/strbuf.h"
#include "mesh/node/peer_clock.h"
#include "mesh/requests/affinity.h"
#include "mesh/requests/direct_target.h"
#include "mesh/requests/dispatch.h"
#include "mesh/requests/handler_select.h"
#include "mesh/requests/prefetch.h"
#include "mesh/requests/request_trace.h"
#include "mesh/requests/responses.h"
#include "mesh/requests/scatter.h"
#include "mesh/requests/scatter_local.h"
#include "mesh/requests/stream_state.h"
#include "mesh/requests/traffic_split.h"
#include "mesh/requests/wait_chain.h"
#include "mesh/service_base/peers.h"
#include "mesh/service_base/session_lookup.h"
#include "mesh/sessions/quotas.h"
#include "mesh/sessions/session_resume.h"
#include "proto/device_call.h"
#include "proto/path.h"

enum { NUMBER_BYTES = 8 };

bool requests_value_is_valid(uint8_t type, struct span body)
{
    if (type == VALUE_INT64 || type == VALUE_DOUBLE)
        return body.bytes == NUMBER_BYTES;
    return type == VALUE_JSON || type == VALUE_STRING || type == VALUE_BINARY;
}

bool requests_pack_is_valid(uint8_t type, const struct message *pack)
{
    struct message rest = *pack, first;
    if (requests_value_is_valid(type, (struct span){})) /* and so at any size */
        return true;
    while (pack_next(&rest, rest.kind, &first)) {
        if (!requests_value_is_valid(type, first.body))
            return false;
    }
    return true;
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
    struct request_lane *lane = choice->concurrency > 0
                                    ? request_queues_find(requests, choice->path, choice->session)
                                    : NULL;
    struct slot_claim claim = {};
    if (lane != NULL && (lane->offer != 0 || lane->service.typical_us != 0))
        claim = (struct slot_claim){
            lane->offer, request_queues_callers(requests, choice->path, choice->session)};
    enum error error =
        dispatch_to_node(requests, inflight, &forwarded, node, choice->session, claim);
    if (error == ERROR_OK && lane != NULL)
        lane->offer = 0;
    return error;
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

void requests_shed(struct requests *requests, struct inflight *inflight, struct span path,
                   const char *why)
{
    request_queues_report_shed(requests, path, why);
    requests_end_unserved(requests, inflight, ERROR_OVERLOADED, span_text(why));
}

bool requests_end_if_away(struct requests *requests, struct inflight *inflight,
                          const struct local_handler *handler)
{
    if (!handler->is_away ||
        inflight->deadline.at_ns > requests->env.context->now_ns + SESSION_AWAY_MS * MS_NS)
        return false;
    requests_end_unserved(requests, inflight, ERROR_CLUSTER_ROUTING,
                          span_text(REQUESTS_HANDLER_AWAY));
    return true;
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

/* A request that has had a handler keeps that one's series. */
static void label_unserved(const struct requests *requests, struct inflight *inflight,
                           struct span path)
{
    if (!inflight->is_to_session && inflight->selection.path_bytes == 0)
        inflight->selection.series = request_metrics_of_unserved(requests, path);
}

static void hold_for_move(struct requests *requests, struct inflight *inflight,
                          const struct payload *payload)
{
    if (inflight->copy == NULL && !inflight_copy(requests->table, inflight, payload)) {
        requests_end_unserved(requests, inflight, ERROR_OVERLOADED,
                              span_text("too many requests wait for moving handlers; try again"));
        return;
    }
    inflight->moves = 0; /* the handler may return to the node that replied "moved" */
    (void)inflight_assign(requests->table, inflight, INFLIGHT_AT_MOVE, 0, (struct session_id){0});
    count(requests->env.context, COUNTER_handler_move_waits);
}

/* Takes care of the request, and returns true, if its handler is moving (moving_handlers.h). */
static bool hold_if_moving(struct requests *requests, struct inflight *inflight,
                           const struct payload *payload)
{
    if (!requests_must_wait(requests, inflight, payload->path))
        return false;
    label_unserved(requests, inflight, payload->path);
    if (!send_between_leaving(requests, inflight, payload))
        hold_for_move(requests, inflight, payload);
    return true;
}

bool requests_await_offer(struct requests *requests, const struct choice *choice)
{
    if (choice->is_local || choice->concurrency == 0)
        return false;
    const struct request_lane *lane = request_queues_find(requests, choice->path, choice->session);
    return (lane == NULL || lane->offer == 0) &&
           request_queues_await_offer(requests, peers_find(requests->env.peers, choice->instance),
                                      choice->path, choice->session, true);
}

/* Returns whether this node's own requests may already fill the chosen worker. It then gets no more
 * without an offer, so that a frozen node cannot swallow them. The load includes the session's
 * other paths, in which case the offer comes at once. */
static bool may_be_full(const struct requests *requests, const struct choice *choice)
{
    return choice->concurrency > 0 && !choice->is_busy &&
           inflight_load(requests->table, choice->session) >= choice->concurrency;
}

/* Returns ERROR_MOVED if the path's only handlers are moving. */
enum error requests_select(struct requests *requests, struct inflight *inflight,
                           const struct payload *payload, struct choice *choice)
{
    if (requests_must_wait(requests, inflight, payload->path))
        return ERROR_MOVED;
    enum error error;
    do
        error = handler_select_request(requests, payload->path, inflight, choice);
    while (error == ERROR_OK && may_be_full(requests, choice) &&
           requests_await_offer(requests, choice));
    if (error != ERROR_OK || !choice->is_local ||
        handler_select_fallback(requests, handler_select_record(requests, choice), payload->path) ==
            0)
        return error;
    inflight->skips_disconnected = true;
    return handler_select_request(requests, payload->path, inflight, choice);
}

static void handle_no_choice(struct requests *requests, struct inflight *inflight,
                             const struct payload *payload, enum error error)
{
    label_unserved(requests, inflight, payload->path);
    if (error == ERROR_MOVED)
        require(hold_if_moving(requests, inflight, payload));
    else if (error == ERROR_NO_HANDLER)
        end_no_handler(requests, inflight, payload->path);
    else
        requests_end_unserved(
            requests, inflight, error,
            span_text("the nodes that serve the path can't be reached now; try again"));
}

/* Lets the request wait for the choice, which is busy or stands in for a moving worker. */
static void hold_request(struct requests *requests, struct inflight *inflight,
                         const struct payload *payload, const struct choice *choice)
{
    if (choice->is_moving) {
        hold_for_move(requests, inflight, payload);
        return;
    }
    const char *why = request_queues_add(requests, choice->path, handler_select_lane(choice),
                                         inflight, payload, choice->has_spare);
    if (why != NULL) {
        requests_shed(requests, inflight, choice->path, why);
    } else if (choice->is_local) {
        struct local_handler *handler = handler_select_record(requests, choice);
        if (prefetch_depth(handler) > 0)
            local_handlers_set_due(requests->local_handlers, handler);
    }
}

bool requests_send(struct requests *requests, struct inflight *inflight,
                   const struct payload *payload, enum error error, const struct choice *choice)
{
    MEMORY_UNINITIALIZED struct payload keyed;
    if (error != ERROR_OK) {
        handle_no_choice(requests, inflight, payload, error);
        return false;
    }
    if (choice->affinity != 0 && payload->affinity.bytes == 0) {
        keyed = *payload;
        keyed.affinity = affinity_default_key(inflight->sender, &requests->default_key);
        payload = &keyed;
    }
    inflight->selection = (struct selection){.affinity = choice->affinity,
                                             .path_key = choice->path_key,
                                             .path_bytes = (uint16_t)choice->path.bytes,
                                             .is_limited = choice->concurrency > 0,
                                             .split = choice->split};
    inflight->selection.series = request_metrics_of_path(
        requests->metrics, choice->path, choice->concurrency > 0, requests->env.context->now_ns);
    if (choice->is_busy || choice->is_moving) {
        hold_request(requests, inflight, payload, choice);
        return false;
    }
    struct local_handler *local_handler =
        choice->is_local ? handler_select_record(requests, choice) : NULL;
    if (local_handler != NULL && requests_end_if_away(requests, inflight, local_handler))
        return false;
    error = local_handler != NULL ? dispatch_to_handler(requests, inflight, payload, local_handler)
                                  : forward_to_node(requests, inflight, payload, choice);
    if (error != ERROR_OK)
        end_queue_full(requests, inflight);
    requests->route_cache->route.load_max = choice->load_max;
    requests->route_cache->route.is_run = choice->is_run;
    return error == ERROR_OK && !choice->is_random;
}

bool requests_take_copy(struct requests *requests, struct inflight *inflight,
                        struct payload *payload)
{
    *payload = *inflight_copied(inflight);
    bool has_memory = payload_detach(payload, &requests->env.context->scratch);
    if (!inflight->is_idempotent || inflight->is_to_session)
        inflight_drop_copy(requests->table, inflight);
    if (!has_memory)
        requests_end_unserved(requests, inflight, ERROR_OVERLOADED,
                              span_text("this node has no memory for the request; try again"));
    return has_memory;
}

/* Routes a request that has just arrived. Returns true if its route can be cached. */
static bool route_arrival(struct requests *requests, struct inflight *inflight,
                          const struct payload *payload)
{
    MEMORY_UNINITIALIZED struct choice choice;
    if (hold_if_moving(requests, inflight, payload))
        return false;
    enum error error = handler_select_arrival(requests, payload->path, inflight, &choice);
    if (error == ERROR_OK &&
        (requests->route_cache->pool.best == RANK_DISCONNECTED ||
         (may_be_full(requests, &choice) && requests_await_offer(requests, &choice))))
        error = requests_select(requests, inflight, payload, &choice);
    return requests_send(requests, inflight, payload, error, &choice) &&
           (choice.load_max == UINT32_MAX ||
            inflight_load(requests->table, choice.session) < choice.load_max);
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
    struct choice choice;
    if (inflight->selection.split != 0) /* it has come back unserved */
        traffic_split_count(requests, &inflight->selection, -1);
    inflight->selection.split = 0;
    if (requests_end_denied(requests, inflight, payload->path))
        return;
    if (inflight->is_to_session)
        requests_direct_route(requests, inflight, payload);
    else
        (void)requests_send(requests, inflight, payload,
                            requests_select(requests, inflight, payload, &choice), &choice);
}

bool requests_may_retry(const struct inflight *inflight)
{
    return inflight->copy != NULL && inflight->is_idempotent && !inflight->is_to_session &&
           inflight->ends[INFLIGHT_CALLER].end_type == INFLIGHT_AT_SESSION &&
           inflight->retries < INFLIGHT_RETRIES_MAX;
}

static void retry_request(struct requests *requests, struct inflight *inflight)
{
    struct payload payload = {.properties = {0}};
    struct context *context = requests->env.context;
    inflight->retries++;
    inflight->selection.split = 0; /* the lost attempt may have run, so it counts for a share */
    inflight_renumber(inflight); /* the same handler may get it, and still run its first attempt */
    if (inflight->copy != NULL)  /* a request split from a pack may have no copy */
        payload = *inflight_copied(inflight);
    if (inflight->copy == NULL || !payload_detach(&payload, &context->scratch)) {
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

bool requests_admit(const struct requests *requests, const struct session *session, uint32_t count)
{
    return has_capacity(requests, session, count) &&
           (!quotas_apply(session) || take_share(requests, session, count));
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
    if (request->window != 0 && request->filter.bytes > 0)
        return refusal_of(ERROR_INVALID_ARGUMENT, "a request to a filter cannot take a stream");
    if (request->affinity.bytes > 0 && !is_to_path)
        return refusal_of(ERROR_INVALID_ARGUMENT,
                          "only a request to a path's handlers can have an affinity key");
    const char *why =
        request->headers.bytes == 0 ? NULL : request_validate_headers(request->headers);
    if (why != NULL)
        return refusal_of(ERROR_INVALID_ARGUMENT, why);
    return (struct refusal){.outcome = ERROR_OK};
}

void requests_retain(struct requests *requests, struct inflight *inflight,
                     const struct payload *payload)
{
    if (inflight->is_idempotent && !inflight->is_to_session &&
        !inflight_copy(requests->table, inflight, payload))
        count(requests->env.context, COUNTER_requests_not_copied);
}

/* The number must be nonzero and unused, or the caller could not distinguish two outcomes. */
static bool number_is_free(struct requests *requests, const struct session *session,
                           uint64_t number)
{
    return number != 0 && scatter_table_find(requests, session->slot, number, 1) == NULL &&
           (number > inflight_highest_number(requests->table, session->slot) ||
            inflight_of_caller(requests->table, INFLIGHT_AT_SESSION, session->id.serial, number) ==
                NULL);
}

static void init_inflight(struct requests *requests, struct inflight *inflight,
                          const struct session *session, const struct request *request)
{
    inflight->sender = session->id;
    inflight->is_idempotent = request->is_idempotent;
    dispatch_deadline(requests, inflight, request->timeout_ms);
}

static void retain_cached(struct requests *requests, struct inflight *inflight, struct span body)
{
    const struct payload payload = route_cache_payload(&requests->route_cache->route, body);
    requests_retain(requests, inflight, &payload);
}

static enum error route_cached_from_session(struct requests *requests,
                                            const struct session *session,
                                            const struct message *message, struct refusal *refusal)
{
    const struct cached_route *route = &requests->route_cache->route;
    if (!number_is_free(requests, session, message->correlation))
        return ERROR_INVALID_MESSAGE;
    count(requests->env.context, COUNTER_requests_received);
    struct inflight *inflight = begin_inflight(requests, session, message->correlation, refusal);
    if (inflight == NULL)
        return ERROR_OK;
    init_inflight(requests, inflight, session, &route->request);
    request_trace_begin(requests, inflight, route->request.path, requests->route_cache->traceparent,
                        message->body);
    if (inflight->is_idempotent)
        retain_cached(requests, inflight, message->body);
    if (dispatch_by_route(requests, inflight, route, message->body) != ERROR_OK) {
        inflight->selection.series = route->selection.series;
        end_queue_full(requests, inflight);
    }
    return ERROR_OK;
}

/* Returns false if it has refused a device's call: with ERROR if the device could not receive the
 * response, and otherwise with a response. */
static __attribute__((noinline)) bool admit_device_call(struct requests *requests,
                                                        struct session *session,
                                                        struct span response_path,
                                                        const struct message *message)
{
    bool is_resent = (message->flags & DEVICE_CALL_RESENT) != 0;
    uint64_t number = message->correlation;
    struct strbuf text;
    struct span parsed;
    if (path_parse(response_path, &parsed) != ERROR_OK ||
        !sessions_is_permitted(requests->env.sessions, session, PERMISSION_READ_TOPIC, parsed) ||
        (!is_resent && !requests->is_subscribed(requests->emitter, session, parsed))) {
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
    request_metrics_refused(requests, message, responses_counter(ERROR_CLUSTER_ROUTING));
    responses_refuse(requests, session, number, ERROR_CLUSTER_ROUTING,
                     span_text("this node is about to disconnect you; call again afterwards"));
    return false;
}

/* Completes a local caller's new entry, and routes it. Returns true if the route can be cached. */
static bool route_new(struct requests *requests, struct inflight *inflight,
                      const struct session *session, const struct request *request,
                      const struct payload *payload)
{
    inflight->is_to_session = !session_id_is_none(request->to);
    init_inflight(requests, inflight, session, request);
    request_trace_begin(requests, inflight, payload->path,
                        request_trace_find_parent(requests, payload->headers), payload->body);
    if (!stream_state_open(requests->env.context, inflight, request, payload->path)) {
        responses_end(requests, inflight, ERROR_OVERLOADED, span_text(STREAM_NO_MEMORY));
        return false;
    }
    requests_retain(requests, inflight, payload);
    if (payload->affinity.bytes > 0)
        inflight->selection.affinity = affinity_hash(payload->affinity);
    if (request->parent != 0)
        wait_chain_link(requests, inflight, request->parent);
    if (!inflight->is_to_session)
        return route_arrival(requests, inflight, payload) && inflight->parent == 0 &&
               request->window == 0;
    inflight->to = request->to;
    requests_direct_route(requests, inflight, payload);
    return false;
}

static enum error route_from_session(struct requests *requests, struct session *session,
                                     const struct message *message, struct refusal *refusal)
{
    struct request request;
    struct route_cache *route_cache = requests->route_cache;
    route_cache_clear(route_cache);
    enum error error = request_read(message, &request);
    if (error != ERROR_OK)
        return error;
    uint64_t number = message->correlation;
    if (!number_is_free(requests, session, number))
        return ERROR_INVALID_MESSAGE;
    if (request.response_path.bytes > 0 &&
        !admit_device_call(requests, session, request.response_path, message))
        return ERROR_OK;
    struct payload payload = {.type = request.type,
                              .body = message->body,
                              .headers = request.headers,
                              .affinity = request.affinity};
    if (request.timeout_ms == 0)
        request.timeout_ms = requests->env.context->config->request_timeout_ms;
    request.gap_ms = request.timeout_ms;
    if (request.total_ms != 0 && request.total_ms < request.timeout_ms)
        request.timeout_ms = request.total_ms;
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
    if (inflight != NULL && route_new(requests, inflight, session, &request, &payload))
        route_cache_store(route_cache, INFLIGHT_AT_SESSION, session->slot, message);
    return ERROR_OK;
}

enum error requests_from_session(struct requests *requests, struct session *session,
                                 const struct message *message)
{
    struct refusal refusal = {.outcome = ERROR_OK};
    struct tracer *tracer = &requests->env.sessions->tracer;
    tracer_set_call(tracer, session, message);
    enum error error =
        route_cache_matches(requests->route_cache, INFLIGHT_AT_SESSION, session->slot, message)
            ? route_cached_from_session(requests, session, message, &refusal)
            : route_from_session(requests, session, message, &refusal);
    if (refusal.outcome != ERROR_OK) {
        request_metrics_refused(requests, message, responses_counter(refusal.outcome));
        responses_refuse(requests, session, message->correlation, refusal.outcome, refusal.text);
    }
    tracer_set_call(tracer, nullptr, nullptr);
    return error;
}

/* Sends a CANCEL to the handler. Returns the request's own entry, split from its pack. */
static struct inflight *withdraw_request(struct requests *requests, struct inflight *inflight,
                                         uint64_t correlation)
{
    uint32_t index = inflight_index_of(inflight, correlation);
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

static void end_not_found(struct requests *requests, struct inflight *inflight, enum error code)
{
    responses_end(requests, inflight, code, span_text(session_lookup_errmsg(code)));
}

static void send_direct(struct requests *requests, struct inflight *inflight,
                        const struct payload *payload, struct session *session)
{
    struct strbuf text;
    struct local_handler *local_handler;
    enum error outcome =
        direct_target_find(requests, session, payload->path, &local_handler, &text);
    if (outcome != ERROR_OK && direct_target_is_hidden(requests, inflight, payload, session)) {
        end_not_found(requests, inflight, ERROR_NO_SUCH_SESSION);
    } else if (outcome != ERROR_OK) {
        responses_end(requests, inflight, outcome, strbuf_span(&text));
    } else if (dispatch_to_session(requests, inflight, payload, session, local_handler) !=
               ERROR_OK) {
        responses_end(requests, inflight, ERROR_OVERLOADED,
                      span_text("the session's queue is full; try again later"));
    }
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
    enum error error =
        dispatch_to_node(requests, inflight, &forwarded, node, inflight->to, (struct slot_claim){});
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
                            session_lookup_owner(&requests->env, inflight->to), HAND_BACK_NONE);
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
