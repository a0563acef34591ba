/* dispatch.c - encodes and queues requests.
 *
 * (R2) a request is handed over at most once: only dispatch_to_session queues it to a handler, and
 *      it is rerouted only after it was removed from that queue, or the handler or its node
 *      replied "moved"; an idempotent one also after a loss */
#include "mesh/requests/dispatch.h"

#include "mesh/node/peer_clock.h"
#include "mesh/queue/send_queue.h"
#include "mesh/requests/handler_slots.h"
#include "mesh/requests/request_trace.h"
#include "mesh/requests/stream_state.h"
#include "mesh/requests/traffic_split.h"
#include "mesh/requests/wait_chain.h"
#include "mesh/sessions/large_messages.h"
#include "proto/pack.h"

void dispatch_deadline(struct requests *requests, struct inflight *inflight, uint32_t timeout_ms)
{
    inflight->deadline.expire = requests->on_timeout;
    inflight->deadline.owner = requests;
    context_set_timer(requests->env.context, &inflight->deadline, timeout_ms * MS_NS);
}

/* Returns the remaining time, rounded up and never 0. */
static uint32_t left_ms(const struct requests *requests, const struct inflight *inflight)
{
    uint64_t now_ns = requests->env.context->now_ns, end_ns = inflight->deadline.at_ns;
    return end_ns <= now_ns ? 1 : (uint32_t)((end_ns - now_ns + MS_NS - 1) / MS_NS);
}

/* Starts a route with the fields that every request has. */
static struct cached_route *begin_route(struct requests *requests, const struct inflight *inflight,
                                        const struct payload *payload)
{
    struct cached_route *route = &requests->route_cache->route;
    route_cache_clear(requests->route_cache); /* the cached route is overwritten */
    route->load_max = UINT32_MAX;
    route->is_transient = payload->is_transient;
    route->selection = inflight->selection;
    route->request = (struct request){
        .path = payload->path,
        .type = payload->type,
        .timeout_ms = left_ms(requests, inflight),
        .is_idempotent = inflight->is_idempotent,
        .sender = inflight->sender,
        .affinity_used = payload->affinity,
        .headers = payload->headers,
    };
    if (inflight->stream != nullptr) {
        route->request.window = inflight->stream->window;
        route->request.gap_ms = inflight->stream->gap_ms;
    }
    return route;
}

static uint8_t kind_of(const struct inflight *inflight)
{
    return inflight->count > 1 ? KIND_REQUESTS : KIND_REQUEST;
}

bool dispatch_has_space(const struct requests *requests, const struct session *session,
                        size_t bytes)
{
    const struct send_queue *queue = &session->outbound;
    uint32_t owed = dispatch_replies_owed(requests, session);
    return queue->others == 0 || (owed < send_queue_share_left(queue, QUEUE_FOR_HANDLERS) &&
                                  send_queue_admits(queue, QUEUE_FOR_HANDLERS, bytes, owed));
}

/* Raises a busy handler's limits until the requests' share equals the configured limits. The
 * reserve for its own replies then comes on top, and does not reduce the number of callers. */
static void add_reserve(const struct mesh_config *config, struct send_queue *queue)
{
    size_t bytes = (size_t)config->session_queue_bytes * 16 / QUEUE_FOR_HANDLERS;
    send_queue_raise_limits(queue, config->session_queue_messages * 16 / QUEUE_FOR_HANDLERS, 0);
    if (bytes > queue->bytes_max)
        queue->bytes_max = bytes;
}

/* Returns false, and logs it, if the route leads to a local handler without space. */
static bool admit_request(struct requests *requests, const struct cached_route *route, size_t bytes)
{
    if (route->queue->others == 0 || route->end_type != INFLIGHT_AT_SESSION)
        return true;
    const struct session *session = CONTAINER_OF(route->queue, struct session, outbound);
    if (dispatch_has_space(requests, session, bytes))
        return true;
    add_reserve(requests->env.context->config, route->queue);
    if (dispatch_has_space(requests, session, bytes))
        return true;
    route->local_handler->refused++;
    sessions_log_congested(requests->env.sessions, session,
                           "its handlers are behind, so further requests fail with OVERLOADED");
    return false;
}

enum error dispatch_by_route(struct requests *requests, struct inflight *inflight,
                             const struct cached_route *route, struct span body)
{
    if (!admit_request(requests, route, body.bytes))
        return ERROR_LIMIT_REACHED;
    struct outgoing message = {
        .kind = kind_of(inflight),
        .flags = MESSAGE_WANTS_ANSWER | inflight_pack_flags(inflight),
        .correlation = inflight_number(inflight),
        .schema = route->encoded.bytes > 0 ? NULL : &request_schema,
        .fields = &route->request,
        .encoded_fields = route->encoded,
        .body = body,
        .is_copied = route->is_transient,
        .consumes_credit = true,
    };
    enum error error = send_queue_send(route->queue, &message);
    if (error != ERROR_OK) {
        if (route->end_type == INFLIGHT_AT_SESSION &&
            send_queue_is_oversized(route->queue, body.bytes))
            large_messages_report(requests->env.sessions,
                                  CONTAINER_OF(route->queue, struct session, outbound));
        return error;
    }
    inflight->selection = route->selection;
    if (route->selection.split != 0)
        traffic_split_count(requests, &route->selection, inflight->count);
    inflight->queued = route->queue->queued_total;
    inflight->handed_ns = requests->env.context->now_ns;
    uint32_t load =
        inflight_assign(requests->table, inflight, route->end_type, route->slot, route->handler);
    if (load >= route->load_max)
        route_cache_clear(requests->route_cache);
    if (route->end_type == INFLIGHT_AT_NODE) {
        requests->env.context->counters[COUNTER_requests_forwarded] += inflight->count;
        return ERROR_OK;
    }
    inflight->local_handler = local_handlers_number(route->local_handler);
    inflight->ahead = load - inflight->count;
    inflight->sequence = (uint32_t)route->local_handler->requests;
    local_handlers_began(route->local_handler, inflight->count);
    requests->env.context->counters[COUNTER_requests_handed_over] += inflight->count;
    return ERROR_OK;
}

struct span dispatch_properties(struct requests *requests, const struct session *session,
                                struct span text)
{
    if (text.bytes == 0) /* the usual case: return before a kilobyte of keys is zeroed */
        return (struct span){0};
    struct property_keys keys;
    if (properties_keys_parse(&keys, text) != ERROR_OK)
        return (struct span){0};
    struct writer writer;
    writer_init(&writer, requests->sender, sizeof requests->sender);
    properties_encode(&session->properties, &keys, &writer);
    return span_of(requests->sender, sizeof requests->sender - writer.left);
}

/* Selects by key among the properties that the caller's node sent. Stops at a malformed group. */
static struct span pick_properties(struct requests *requests, struct span properties,
                                   struct span text)
{
    struct property_keys keys;
    struct property property;
    enum error error;
    if (text.bytes == 0 || properties.bytes == 0 || properties_keys_parse(&keys, text) != ERROR_OK)
        return (struct span){0};
    struct writer writer; /* a group is never longer written than it was read: it fits */
    writer_init(&writer, requests->sender, sizeof requests->sender);
    while (schema_group_next(&property_schema, &properties, &property, &error)) {
        if (properties_keys_have(&keys, property.key))
            schema_group_encode(&property_schema, &property, &writer);
    }
    return span_of(requests->sender, sizeof requests->sender - writer.left);
}

/* Returns the properties of the caller that the registration requests. */
static struct span properties_for(struct requests *requests, const struct inflight *inflight,
                                  const struct payload *payload,
                                  const struct local_handler *local_handler)
{
    const struct inflight_end *caller = &inflight->ends[INFLIGHT_CALLER];
    if (local_handler->keys_bytes == 0)
        return (struct span){0};
    if (caller->end_type == INFLIGHT_AT_SESSION)
        return dispatch_properties(requests, sessions_at(requests->env.sessions, caller->slot),
                                   local_handlers_keys(local_handler));
    return pick_properties(requests, payload->properties, local_handlers_keys(local_handler));
}

enum error dispatch_to_session(struct requests *requests, struct inflight *inflight,
                               const struct payload *payload, struct session *session,
                               struct local_handler *local_handler)
{
    struct cached_route *route = begin_route(requests, inflight, payload);
    if (local_handler->kind == HANDLER_DIRECT)
        route->request.to = session->id;
    else
        handler_silence_watch(&requests->silence, session->slot);
    if (inflight->stream != nullptr)
        inflight->stream->registered_bytes = local_handler->path_bytes;
    route->request.properties = properties_for(requests, inflight, payload, local_handler);
    inflight->is_prefetched = route->request.may_hand_back =
        local_handler->hands_back && prefetch_begin(requests, local_handler, inflight, payload);
    route->queue = &session->outbound;
    route->end_type = INFLIGHT_AT_SESSION;
    route->slot = session->slot;
    route->handler = session->id;
    route->takes_packs = session->supports_packs;
    route->local_handler = local_handler;
    dispatch_fit_headers(&route->request);
    route_cache_encode(route);
    return dispatch_by_route(requests, inflight, route, payload->body);
}

enum error dispatch_to_node(struct requests *requests, struct inflight *inflight,
                            const struct payload *payload, const struct node *node,
                            struct session_id handler, struct slot_claim claim)
{
    struct link *link = peers_link(requests->env.peers, node);
    if (link == NULL)
        return ERROR_CLUSTER_ROUTING;
    struct cached_route *route = begin_route(requests, inflight, payload);
    if (inflight->is_to_session)
        route->request.to = handler;
    else
        route->request.handler = handler;
    route->request.properties = payload->properties;
    route->request.until_ms =
        peer_clock_until_ms(requests->env.context, link, inflight->deadline.at_ns);
    route->queue = &link->forward;
    route->end_type = INFLIGHT_AT_NODE;
    route->slot = node->slot;
    route->handler = handler;
    route->takes_packs = true;
    route->request.offer = claim.offer;
    route->request.callers = claim.callers;
    route->request.lineage = inflight->chain.lineage;
    route->request.blocked = inflight->chain.blocked;
    if (inflight->trace_key !=
        request_trace_key(requests->env.context->instance, inflight_number(inflight)))
        route->request.trace_key = inflight->trace_key;
    dispatch_fit_headers(&route->request);
    route_cache_encode(route);
    return dispatch_by_route(requests, inflight, route, payload->body);
}

/* Queues a CANCEL. Unlike sessions_send, it does not close a session whose queue is full: without
 * the CANCEL the response is just dropped, and a node has its own deadline. */
static void send_cancel(struct send_queue *queue, uint64_t number, bool consumes_credit)
{
    const struct outgoing cancel = {
        .kind = KIND_CANCEL,
        .correlation = number,
        .consumes_credit = consumes_credit,
    };
    (void)send_queue_send(queue, &cancel);
}

void dispatch_cancel(struct requests *requests, struct inflight *inflight, uint64_t which)
{
    const struct inflight_end *handler = &inflight->ends[INFLIGHT_HANDLER];
    uint64_t number = inflight_number(inflight);
    struct session *session = handler->end_type == INFLIGHT_AT_SESSION
                                  ? sessions_at(requests->env.sessions, handler->slot)
                                  : NULL;
    struct send_queue *queue = NULL;
    if (session != NULL && session->phase == SESSION_PHASE_OPEN) {
        queue = &session->outbound;
        session->has_missed |= inflight->is_to_session && !sessions_is_attached(session);
    } else if (handler->end_type == INFLIGHT_AT_NODE) {
        queue = peers_queue(requests->env.peers, &requests->env.peers->slots[handler->slot]);
    }
    if (queue == NULL)
        return;
    if (which == inflight->open &&
        send_queue_waiting_replace(queue, inflight->queued, kind_of(inflight), number,
                                   KIND_CANCEL)) {
        requests->env.context->counters[COUNTER_requests_withdrawn] += inflight->left;
        inflight->is_withdrawn = true;
        return;
    }
    if (session != NULL && sessions_is_attached(session))
        handler_slots_keep(requests, inflight);
    if (session != NULL && stream_state_has_begun(inflight)) { /* it has no deadline of its own */
        sessions_send(requests->env.sessions, session,
                      &(struct outgoing){.kind = KIND_CANCEL, .correlation = number});
        return;
    }
    for (; which != 0 && (session == NULL || dispatch_has_space(requests, session, 0));
         which &= which - 1)
        send_cancel(queue, number + (uint64_t)__builtin_ctzll(which), session != NULL);
}

void dispatch_abandon(struct requests *requests, struct inflight *inflight, uint64_t which)
{
    if (handler_health_applies(inflight) && inflight->selection.is_limited)
        handler_health_job_abandoned(&requests->health, inflight->handler, inflight->handed_ns);
    else if (handler_health_applies(inflight))
        handler_health_abandoned(&requests->health, inflight->handler, inflight->handed_ns);
    dispatch_cancel(requests, inflight, which);
}

void dispatch_withdrawn(struct requests *requests, struct inflight *inflight)
{
    struct local_handler *local_handler =
        local_handlers_of_number(requests->local_handlers, inflight->local_handler);
    if (local_handler != NULL) {
        wait_chain_release(local_handler, inflight);
        local_handlers_withdrawn(requests->local_handlers, local_handler);
    }
    inflight->local_handler = LOCAL_HANDLERS_NONE;
    (void)inflight_assign(requests->table, inflight, INFLIGHT_AT_NONE, 0, (struct session_id){0});
}

/* Reclaiming: a link's queue is copied, emptied and refilled, because links are seldom lost. A
 * session's queue may hold shared updates, so each request is replaced in place. */

struct reclaim_list {
    struct reclaimed *first, **end;
};

/* A message that is resent after a resume may have been received before, so it stays. */
static bool is_reclaimable(const struct send_queue *queue, const struct waiting *walk,
                           const struct message *message)
{
    return !send_queue_waiting_is_resend(queue, walk) &&
           (message->kind == KIND_REQUEST || message->kind == KIND_REQUESTS ||
            message->kind == KIND_COMMAND);
}

static bool has_reclaimable(const struct send_queue *queue)
{
    struct waiting walk = {.position = 0};
    struct message message;
    while (send_queue_waiting_next(queue, &walk, &message)) {
        if (is_reclaimable(queue, &walk, &message))
            return true;
    }
    return false;
}

/* Appends a copy. Returns false if there is no memory. */
static bool append_copy(struct context *context, struct reclaim_list *list,
                        const struct message *message)
{
    if (kind_is_secret(message->kind))
        return true; /* auth_handlers.h retries with another handler */
    struct reclaimed *reclaimed = arena_new(&context->scratch, sizeof *reclaimed);
    struct span fields = arena_copy(&context->scratch, message->fields);
    struct span body = arena_copy(&context->scratch, message->body);
    struct span path = arena_copy(&context->scratch, message->path);
    if (reclaimed == NULL || fields.data == NULL || body.data == NULL || path.data == nullptr)
        return false;
    reclaimed->message = *message;
    reclaimed->message.fields = fields;
    reclaimed->message.body = body;
    reclaimed->message.path = path;
    *list->end = reclaimed;
    list->end = &reclaimed->next;
    return true;
}

/* Appends a message, and of a pack each request alone. Returns false, and appends nothing, if there
 * is no memory. */
static bool append_unpacked(struct context *context, struct reclaim_list *list,
                            const struct message *message)
{
    struct reclaimed **end = list->end;
    struct message pack = *message, first;
    if (message->kind != KIND_REQUESTS)
        return append_copy(context, list, message);
    while (pack_next(&pack, KIND_REQUEST, &first)) {
        if (append_copy(context, list, &first))
            continue;
        *end = NULL;
        list->end = end;
        return false;
    }
    return true;
}

struct reclaimed *dispatch_reclaim_link(struct context *context, struct send_queue *queue)
{
    if (!has_reclaimable(queue))
        return NULL;
    struct reclaim_list wanted = {.end = &wanted.first}, others = {.end = &others.first};
    struct waiting walk = {.position = 0};
    struct message message;
    while (send_queue_waiting_next(queue, &walk, &message)) {
        if (is_reclaimable(queue, &walk, &message))
            (void)append_unpacked(context, &wanted, &message);
        else
            (void)append_copy(context, &others, &message);
    }
    send_queue_drop_all(queue);
    for (struct reclaimed *other = others.first; other != NULL; other = other->next) {
        struct outgoing outgoing = {
            .kind = other->message.kind,
            .flags = other->message.flags,
            .correlation = other->message.correlation,
            .encoded_fields = other->message.fields,
            .body = other->message.body,
            .consumes_credit = kind_is_numbered(other->message.kind),
        };
        (void)send_queue_send(queue, &outgoing); /* it was in this queue before: it fits */
    }
    return wanted.first;
}

struct reclaimed *dispatch_reclaim_session(struct context *context, struct send_queue *queue,
                                           reclaim_predicate *predicate, void *user)
{
    struct reclaim_list wanted = {.end = &wanted.first};
    struct waiting walk = {.position = 0};
    struct message message;
    while (send_queue_waiting_next(queue, &walk, &message)) {
        if (message.kind != KIND_COMMAND && is_reclaimable(queue, &walk, &message) &&
            (predicate == NULL || predicate(user, &message)) &&
            append_unpacked(context, &wanted, &message))
            send_queue_waiting_replace_this(queue, &walk, message.correlation, KIND_CANCEL);
    }
    return wanted.first;
}
