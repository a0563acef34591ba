/* forwarded.c - delivers another node's request to a local handler, or returns it. */
#include "mesh/requests/forwarded.h"

#include "mesh/node/peer_clock.h"
#include "mesh/requests/affinity.h"
#include "mesh/requests/dispatch.h"
#include "mesh/requests/handler_select.h"
#include "mesh/requests/handler_slots.h"
#include "mesh/requests/request_trace.h"
#include "mesh/requests/responses.h"
#include "mesh/requests/scatter_local.h"
#include "mesh/requests/stream_state.h"
#include "proto/path.h"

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

static void hand_back(struct requests *requests, struct inflight *inflight,
                      const struct payload *payload, enum hand_back reason)
{
    if (reason == HAND_BACK_BUSY)
        count(requests->env.context, COUNTER_requests_handed_back);
    responses_end_moved(requests, inflight, payload, 0, reason);
}

/* Sends another node's request to that local handler, returns it, or refuses it. Returns true if
 * the next request like this one would be sent too. */
static bool deliver_forwarded(struct requests *requests, struct inflight *inflight,
                              const struct payload *payload, struct local_handler *local_handler,
                              struct slot_claim claim)
{
    struct context *context = requests->env.context;
    uint64_t fallback = handler_select_fallback(requests, local_handler, payload->path);
    if (fallback != 0) {
        hand_back(requests, inflight, payload, HAND_BACK_AWAY);
        return false;
    }
    if (requests_end_if_away(requests, inflight, local_handler))
        return false;
    local_handlers_add_forwarder(local_handler, inflight->caller_key, context->now_ns);
    inflight->selection.is_limited = local_handler->concurrency > 0;
    if (local_handler->concurrency > 0 &&
        !handler_slots_admit(requests, local_handler, inflight, claim))
        hand_back(requests, inflight, payload, HAND_BACK_BUSY);
    else if (dispatch_to_handler(requests, inflight, payload, local_handler) != ERROR_OK)
        end_handler_full(requests, inflight);
    else
        return local_handler->concurrency == 0;
    return false;
}

/* Finds a substitute for the handler that another node has chosen. If there is none, returns the
 * request to that node, and NULL. *is_random: the next request may get a different one. */
static struct local_handler *find_substitute(struct requests *requests, struct inflight *inflight,
                                             const struct payload *payload, bool *is_random)
{
    struct choice choice;
    if (!handler_select_local(requests, payload->path, &choice)) {
        hand_back(requests, inflight, payload,
                  payload->affinity.bytes > 0 ? HAND_BACK_BUSY : HAND_BACK_NONE);
        return NULL;
    }
    struct local_handler *local_handler = handler_select_record(requests, &choice);
    /* Only the caller's node may give a key to another worker, which it does as soon as its
     * directory agrees. Until then, it treats the chosen one as busy. Likewise, only that node can
     * count a request against a share. */
    if ((payload->affinity.bytes > 0 || local_handler->has_share) &&
        sessions_is_attached(sessions_find(requests->env.sessions, choice.session))) {
        hand_back(requests, inflight, payload, HAND_BACK_BUSY);
        return NULL;
    }
    *is_random = choice.is_random;
    return local_handler;
}

/* Sends the request to the handler that the caller's node chose, if it still serves the path; else
 * to another one here. Returns true if the next request like this one would go the same way. */
static bool send_to_chosen(struct requests *requests, struct inflight *inflight,
                           const struct payload *payload, const struct request *request)
{
    bool is_random = false;
    const struct session *session = sessions_find(requests->env.sessions, request->handler);
    struct local_handler *local_handler =
        session == NULL || !sessions_is_attached(session)
            ? NULL
            : local_handlers_find_above(requests->local_handlers, session->slot, HANDLER_REQUEST,
                                        payload->path);
    if (local_handler == NULL) {
        local_handler = find_substitute(requests, inflight, payload, &is_random);
        if (local_handler != nullptr) /* there, it may overtake requests from another pack */
            count(requests->env.context, COUNTER_requests_rerouted);
    }
    return local_handler != NULL &&
           deliver_forwarded(requests, inflight, payload, local_handler,
                             (struct slot_claim){request->offer, request->callers}) &&
           !is_random;
}

void forwarded_reroute(struct requests *requests, struct inflight *inflight,
                       const struct payload *payload)
{
    bool is_random;
    struct local_handler *local_handler = find_substitute(requests, inflight, payload, &is_random);
    if (local_handler == NULL)
        return;
    /* Only the caller's node has the properties that another handler wants. */
    if (local_handler->keys_bytes > 0 &&
        handler_select_fallback(requests, local_handler, payload->path) == 0)
        hand_back(requests, inflight, payload,
                  local_handler->concurrency > 0 ? HAND_BACK_BUSY : HAND_BACK_NONE);
    else
        (void)deliver_forwarded(requests, inflight, payload, local_handler, (struct slot_claim){});
}

static enum error route_cached_from_node(struct requests *requests, const struct node *node,
                                         const struct message *message)
{
    const struct cached_route *route = &requests->route_cache->route;
    if (message->correlation == 0 || (message->correlation & INFLIGHT_NUMBER_FOREIGN) != 0)
        return ERROR_INVALID_MESSAGE;
    struct inflight *inflight =
        begin_forwarded(requests, node, &route->request, message->correlation);
    if (inflight == nullptr)
        return ERROR_OK;
    request_trace_begin_forwarded(requests, inflight, route->request.path,
                                  requests->route_cache->traceparent, 0);
    if (dispatch_by_route(requests, inflight, route, message->body) != ERROR_OK)
        end_handler_full(requests, inflight);
    return ERROR_OK;
}

enum error forwarded_request(struct requests *requests, struct node *node,
                             const struct message *message)
{
    struct request request;
    struct payload payload = {.body = message->body};
    struct route_cache *route_cache = requests->route_cache;
    if (route_cache_matches(route_cache, INFLIGHT_AT_NODE, node->slot, message))
        return route_cached_from_node(requests, node, message);
    route_cache_clear(route_cache);
    enum error error = request_read(message, &request);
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
    payload.headers = request.headers;
    payload.affinity = request.affinity_used;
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
    request_trace_begin_forwarded(requests, inflight, payload.path,
                                  request_trace_find_parent(requests, payload.headers),
                                  request.trace_key);
    if (!stream_state_open(requests->env.context, inflight, &request, payload.path)) {
        responses_end(requests, inflight, ERROR_OVERLOADED, span_text(STREAM_NO_MEMORY));
        return ERROR_OK;
    }
    inflight->chain = (struct wait_chain){request.lineage, request.blocked};
    if (!session_id_is_none(request.to)) {
        inflight->is_to_session = true;
        inflight->to = request.to;
        requests_direct_accept(requests, inflight, &payload);
        return ERROR_OK;
    }
    if (payload.affinity.bytes > 0)
        inflight->selection.affinity = affinity_hash(payload.affinity);
    if (send_to_chosen(requests, inflight, &payload, &request) && request.lineage == 0 &&
        request.window == 0)
        route_cache_store(route_cache, INFLIGHT_AT_NODE, node->slot, message);
    return ERROR_OK;
}

/* ---- packs ---- */

/* Returns the handler that the pack's node has chosen, if it can take the pack at once. */
static struct local_handler *find_pack_handler(struct requests *requests,
                                               const struct message *pack,
                                               const struct request *request, struct span path)
{
    const struct session *session = sessions_find(requests->env.sessions, request->handler);
    if (session == nullptr || !sessions_is_attached(session) || !session->supports_packs ||
        (!pack_is_uniform(pack) && !session->supports_paths))
        return nullptr;
    struct local_handler *handler =
        local_handlers_find_above(requests->local_handlers, session->slot, HANDLER_REQUEST, path);
    return handler != nullptr && !handler->is_away && handler->concurrency == 0 ? handler : nullptr;
}

/* Lists the paths of a pack. Returns nullptr without memory, or unless the handler serves each. */
static struct pack_members *list_paths(struct requests *requests, const struct message *pack,
                                       struct span registered)
{
    MEMORY_UNINITIALIZED struct span paths[PACK_MESSAGES_MAX];
    struct message rest = *pack, first;
    uint32_t count = 0, bytes = 0;
    for (; pack_next(&rest, KIND_REQUEST, &first); count++) {
        if (path_parse(first.path, &paths[count]) != ERROR_OK ||
            paths[count].bytes != first.path.bytes || !path_is_at_or_above(registered, first.path))
            return nullptr;
        bytes += (uint32_t)first.path.bytes;
    }
    struct pack_members *members = pack_members_new(&requests->env.context->memory, bytes);
    for (uint32_t i = 0; members != nullptr && i < count; i++)
        pack_members_add(members, i, paths[i]);
    return members;
}

/* Decodes the fields of a pack. Returns false unless its requests are plain and still in time. */
static bool decode_pack(struct requests *requests, const struct message *pack,
                        struct request *request, struct payload *payload)
{
    if (schema_decode(&request_schema, pack->fields, request) != ERROR_OK ||
        !session_id_is_none(request->to) || request->filter.bytes > 0 || request->window != 0 ||
        request->lineage != 0 || request->trace_key != 0 || request->timeout_ms == 0 ||
        !requests_pack_is_valid(request->type, pack))
        return false;
    *payload = (struct payload){.type = request->type,
                                .body = pack->body,
                                .properties = request->properties,
                                .headers = request->headers,
                                .affinity = request->affinity_used};
    request->timeout_ms =
        peer_clock_left_ms(requests->env.context, request->timeout_ms, request->until_ms);
    return request->timeout_ms > 0 && path_parse(request->path, &payload->path) == ERROR_OK;
}

bool forwarded_pack(struct requests *requests, const struct node *node, const struct message *pack)
{
    struct inflight_table *table = requests->table;
    struct request request;
    struct payload payload;
    struct local_handler *handler;
    struct pack_members *members = nullptr;
    uint64_t first = pack->correlation;
    uint32_t count = pack_count(pack);
    if (count < 2 || first == 0 || (first & INFLIGHT_NUMBER_FOREIGN) != 0 ||
        !decode_pack(requests, pack, &request, &payload) ||
        (handler = find_pack_handler(requests, pack, &request, payload.path)) == nullptr ||
        !inflight_are_free(table, INFLIGHT_AT_NODE, node->instance, first, count) ||
        (!pack_is_uniform(pack) &&
         (members = list_paths(requests, pack, local_handlers_path(handler))) == nullptr))
        return false;
    struct inflight *inflight = inflight_alloc_pack(table, INFLIGHT_AT_NODE, node->slot,
                                                    node->instance, first, count, members);
    if (inflight == nullptr)
        return false;
    inflight->sender = request.sender;
    inflight->is_idempotent = request.is_idempotent;
    if (payload.affinity.bytes > 0)
        inflight->selection.affinity = affinity_hash(payload.affinity);
    dispatch_deadline(requests, inflight, request.timeout_ms);
    local_handlers_add_forwarder(handler, node->instance, requests->env.context->now_ns);
    if (dispatch_to_handler(requests, inflight, &payload, handler) != ERROR_OK) {
        inflight_release(table, inflight);
        return false;
    }
    request_trace_begin_forwarded(requests, inflight, payload.path,
                                  request_trace_find_parent(requests, payload.headers), 0);
    return true;
}
