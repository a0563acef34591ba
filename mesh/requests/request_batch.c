/* request_batch.c - finds the route of each request, and sends a route's requests as one entry and
 * one message.
 *
 * (B1) of the routes whose choice is one session, at most one has unsent requests
 * (B2) the numbers in a batch ascend, from above all that its session has in flight */
#include "mesh/requests/request_batch.h"

#include "mesh/directory/handler_index.h"
#include "mesh/node/peer_clock.h"
#include "mesh/requests/affinity.h"
#include "mesh/requests/dispatch.h"
#include "mesh/requests/request_trace.h"
#include "mesh/requests/scatter_table.h"
#include "mesh/sessions/keepalive.h"
#include "proto/path.h"
#include "proto/word.h"

/* What this node may add to the caller's fields, besides properties: two session IDs, a timeout, a
 * deadline and a default affinity key. */
enum { ADDED_FIELDS_BYTES = 128 };

enum { MIXED_PACK_BYTES_MAX = 2 * PACK_BYTES_AIM }; /* a sender may overshoot by a request */

static_assert(REQUEST_BATCH_REQUESTS_MAX <= UINT8_MAX + 1, "requests are linked by one byte");

/* Returns how many requests a message has if they are suitable for a batch, and otherwise 0. */
static uint32_t count_suitable(const struct message *message)
{
    if (message->kind == KIND_REQUEST)
        return message->body.bytes <= REQUEST_BATCH_VALUE_BYTES_MAX;
    if (message->kind != KIND_REQUESTS || message->body.bytes > MIXED_PACK_BYTES_MAX)
        return 0;
    uint32_t count = pack_count(message);
    return count <= REQUEST_BATCH_UNIFORM_MAX || !pack_is_uniform(message) ? count : 0;
}

static bool has_fields(const struct message *message, struct span shared_fields)
{
    struct span path, others;
    return pack_split_fields(message->fields, &path, &others) && span_equal(others, shared_fields);
}

bool request_batch_is_worthwhile(const struct message *message, struct reader rest)
{
    struct span path, shared_fields;
    struct message next;
    enum error error;
    if (message->kind == KIND_REQUESTS && !pack_is_uniform(message))
        return message->body.bytes <= MIXED_PACK_BYTES_MAX;
    return message_next(&rest, &next, &error) &&
           (next.kind == KIND_REQUEST || next.kind == KIND_REQUESTS) &&
           pack_split_fields(message->fields, &path, &shared_fields) &&
           has_fields(&next, shared_fields) && count_suitable(message) > 0 &&
           count_suitable(&next) > 0;
}

static bool is_plain(const struct request *request)
{
    return session_id_is_none(request->to) && request->filter.bytes == 0 && request->window == 0 &&
           request->total_ms == 0 && request->parent == 0 && request->response_path.bytes == 0 &&
           (request->headers.bytes == 0 || request_validate_headers(request->headers) == nullptr);
}

bool request_batch_begin(struct request_batch *batch, struct requests *requests,
                         struct session *session, const struct message *message, uint32_t count_max)
{
    struct context *context = requests->env.context;
    struct request *request = &batch->request;
    struct span path;
    if (!pack_split_fields(message->fields, &path, &batch->shared_fields) ||
        schema_decode(&request_schema, message->fields, request) != ERROR_OK || !is_plain(request))
        return false;
    if (request->timeout_ms == 0)
        request->timeout_ms = context->config->request_timeout_ms;
    request->timeout_ms = peer_clock_left_ms(context, request->timeout_ms, 0);
    batch->requests = requests;
    batch->session = session;
    batch->fields = message->fields;
    batch->last_number = inflight_highest_number(requests->table, session->slot);
    batch->count = batch->routes_count = 0;
    batch->leaf = nullptr;
    batch->count_max =
        count_max < REQUEST_BATCH_REQUESTS_MAX ? count_max : REQUEST_BATCH_REQUESTS_MAX;
    memset(batch->recent, 0, sizeof batch->recent);
    return request->timeout_ms > 0;
}

uint32_t request_batch_fit(const struct request_batch *batch, const struct message *message)
{
    uint32_t count = count_suitable(message);
    return count > 0 && batch->count + count <= batch->count_max &&
                   has_fields(message, batch->shared_fields)
               ? count
               : 0;
}

/* ---- sending ---- */

/* Writes the body of the route's pack, and fills in its members if it has a list of them. */
static void write_pack(const struct request_batch *batch, const struct batch_route *route,
                       struct pack_members *members, struct writer *body)
{
    const struct batch_request *first = &batch->items[route->first], *item = first;
    for (uint32_t i = 0; i < route->count; i++, item = &batch->items[item->next]) {
        if (route->has_paths)
            pack_write(body, item->path);
        pack_write(body, item->value);
        if (members != nullptr)
            pack_members_add(members, item->number - first->number, item->path);
    }
    require(!body->is_bad);
}

static void send_entry(const struct request_batch *batch, const struct batch_route *route,
                       struct inflight *inflight, const struct payload *payload)
{
    struct requests *requests = batch->requests;
    requests->env.context->counters[COUNTER_requests_received] += route->count;
    requests->env.context->counters[COUNTER_requests_packed] += route->count > 1 ? route->count : 0;
    route_cache_clear(requests->route_cache);
    inflight->sender = batch->session->id;
    inflight->is_idempotent = batch->request.is_idempotent;
    dispatch_deadline(requests, inflight, batch->request.timeout_ms);
    request_trace_begin(requests, inflight, payload->path,
                        request_trace_find_parent(requests, payload->headers), payload->body);
    requests_retain(requests, inflight, payload);
    (void)requests_send(requests, inflight, payload, ERROR_OK, &route->choice);
}

/* Sends the route's requests to its choice. Returns false, and changes nothing, if they would
 * together exceed a limit. */
static bool send_together(const struct request_batch *batch, const struct batch_route *route)
{
    MEMORY_UNINITIALIZED uint8_t bytes[PACK_BYTES_AIM];
    struct requests *requests = batch->requests;
    const struct session *session = batch->session;
    struct memory *memory = &requests->env.context->memory;
    const struct batch_request *first = &batch->items[route->first];
    uint32_t span = (uint32_t)(batch->items[route->last].number - first->number) + 1;
    struct pack_members *members = nullptr;
    if (scatter_table_find(requests, session->slot, first->number, span) != nullptr ||
        !requests_admit(requests, session, route->count))
        return false;
    if ((route->has_paths || span > route->count) &&
        (members = pack_members_new(memory, route->has_paths ? route->paths_bytes : 0)) == nullptr)
        return false;
    struct payload payload = {.path = first->path,
                              .type = batch->request.type,
                              .is_transient = route->count > 1,
                              .body = first->value,
                              .headers = batch->request.headers,
                              .affinity = batch->request.affinity};
    if (route->count > 1) {
        struct writer body;
        writer_init(&body, bytes, sizeof bytes);
        write_pack(batch, route, members, &body);
        payload.body = span_of(bytes, sizeof bytes - body.left);
    }
    struct inflight *inflight =
        inflight_alloc_pack(requests->table, INFLIGHT_AT_SESSION, session->slot, session->id.serial,
                            first->number, route->count, members);
    if (inflight != nullptr)
        send_entry(batch, route, inflight, &payload);
    return inflight != nullptr;
}

/* Lets each request of the route meet the limits on its own. */
[[gnu::cold]] static void send_singly(const struct request_batch *batch,
                                      const struct batch_route *route)
{
    struct session *session = batch->session;
    const struct batch_request *item = &batch->items[route->first];
    for (uint32_t i = 0; i < route->count && session->phase == SESSION_PHASE_OPEN; i++) {
        const struct message message = {.kind = KIND_REQUEST,
                                        .correlation = item->number,
                                        .fields = batch->fields,
                                        .body = item->value,
                                        .path = item->path};
        enum error error = requests_from_session(batch->requests, session, &message);
        if (error != ERROR_OK) /* a request to a filter has its number */
            keepalive_violation(batch->requests->env.sessions, session, item->number, error,
                                span_text(error_description(error)));
        item = &batch->items[item->next];
    }
}

/* Refusals can overflow the caller's queue and so close it. Its further requests are dropped then,
 * like the rest of its frame. */
static void flush_route(const struct request_batch *batch, struct batch_route *route)
{
    if (route->count > 0 && batch->session->phase == SESSION_PHASE_OPEN &&
        !send_together(batch, route))
        send_singly(batch, route);
    route->count = 0;
}

void request_batch_end(struct request_batch *batch)
{
    for (uint32_t i = 0; i < batch->routes_count; i++)
        flush_route(batch, &batch->routes[i]);
}

/* ---- routing ---- */

/* Paths mostly differ at their ends. A collision only costs a lookup. */
static uint8_t *recent_of(struct request_batch *batch, struct span path)
{
    constexpr uint64_t odd = 0x9e3779b97f4a7c15;
    uint64_t end = path.bytes < sizeof end ? word_load_short(path)
                                           : word_load(path.data + path.bytes - sizeof end);
    return &batch->recent[((end + path.bytes) * odd >> 56) % REQUEST_BATCH_ROUTES_MAX];
}

/* Returns the route to the handlers of that path, which may be new, or nullptr at the limit. */
static struct batch_route *route_of(struct request_batch *batch, const struct handler_path *path)
{
    struct batch_route *route = batch->routes, *end = route + batch->routes_count;
    while (route < end && route->registered.data != path->text)
        route++;
    if (route < end)
        return route;
    if (batch->routes_count == REQUEST_BATCH_ROUTES_MAX)
        return nullptr;
    batch->routes_count++;
    route->registered = span_of(path->text, path->bytes);
    route->room = route->count = 0;
    return route;
}

/* Returns the route of a path that is not a recent one, or nullptr if its request must be refused,
 * must wait, or finds no place. Normalizes the path. */
static struct batch_route *resolve_path(struct request_batch *batch, struct span *path)
{
    struct requests *requests = batch->requests;
    if (path_parse(*path, path) != ERROR_OK ||
        !sessions_is_permitted(requests->env.sessions, batch->session, PERMISSION_SEND_TO_HANDLER,
                               *path) ||
        moving_handlers_find(&requests->moving, HANDLER_REQUEST, *path) != nullptr)
        return nullptr;
    if (batch->leaf != nullptr && path_is_at_or_above(batch->leaf->registered, *path))
        return batch->leaf;
    bool is_leaf = false;
    const struct handler_path *found =
        directory_find_path(requests->env.directory, *path, &is_leaf);
    struct batch_route *route = found == nullptr ? nullptr : route_of(batch, found);
    batch->leaf = is_leaf ? route : nullptr;
    return route;
}

/* Notes how many requests may follow the route's new choice, and which of them can share a pack. */
static void measure_room(const struct request_batch *batch, struct batch_route *route)
{
    struct requests *requests = batch->requests;
    const struct choice *choice = &route->choice;
    const struct session *local =
        choice->is_local ? sessions_find(requests->env.sessions, choice->session) : nullptr;
    uint32_t load = inflight_load(requests->table, choice->session);
    size_t fields_bytes = ADDED_FIELDS_BYTES + batch->shared_fields.bytes +
                          dispatch_properties(requests, batch->session, choice->keys).bytes;
    bool takes_packs =
        (local == nullptr || local->supports_packs) && fields_bytes < PACK_FIELDS_BYTES_MAX;
    route->room = choice->is_random || load >= choice->load_max ? 1 : choice->load_max - load;
    route->path_bytes_max = takes_packs ? PACK_FIELDS_BYTES_MAX - fields_bytes : 0;
    route->takes_paths = local != nullptr
                             ? local->supports_paths
                             : features_are_all_current(&requests->env.context->features);
}

/* Chooses the route's handler. Returns false if its requests need free slots, or may have to wait.
 * The pool is checked first, because a choice may begin a trial, and must then be used. */
static bool choose_handler(struct request_batch *batch, struct batch_route *route, struct span path)
{
    struct requests *requests = batch->requests;
    uint64_t now_ns = requests->env.context->now_ns;
    if (batch->session->phase != SESSION_PHASE_OPEN)
        return false;
    const struct handler_pool *pool = handler_select_rank_arrival(requests, path);
    if (pool->best > RANK_MESH || pool->is_limited)
        return false;
    struct span key = batch->request.affinity;
    const struct inflight sample = {
        .sender = batch->session->id,
        .deadline.at_ns = now_ns + batch->request.timeout_ms * MS_NS,
        .selection.affinity = key.bytes > 0 ? affinity_hash(key) : 0,
        .begun_ns = now_ns,
    };
    const struct choice *choice = &route->choice;
    if (handler_select_arrival(requests, path, &sample, &route->choice) != ERROR_OK ||
        choice->is_busy || choice->is_moving || choice->concurrency > 0)
        return false;
    measure_room(batch, route);
    return true;
}

/* Returns whether the request can join the route's unsent ones. */
static bool can_join(const struct request_batch *batch, const struct batch_route *route,
                     const struct batch_request *item, bool is_other_path)
{
    const struct batch_request *first = &batch->items[route->first];
    size_t bytes = route->paths_bytes + route->values_bytes + item->path.bytes + item->value.bytes;
    return route->count < PACK_MESSAGES_MAX && item->number - first->number < PACK_MEMBERS_SPAN &&
           first->path.bytes <= route->path_bytes_max && (!is_other_path || route->takes_paths) &&
           bytes <= PACK_BYTES_AIM - 2 * PACK_LENGTH_BYTES * PACK_MESSAGES_MAX;
}

/* Lets the route's next pack begin with that request. Keeps B1. */
static void begin_pack(struct request_batch *batch, struct batch_route *route, uint8_t first)
{
    for (uint32_t i = 0; i < batch->routes_count; i++) {
        struct batch_route *other = &batch->routes[i];
        if (other->count > 0 && session_id_equal(other->choice.session, route->choice.session))
            flush_route(batch, other);
    }
    route->first = route->last = first;
    route->has_paths = false;
    route->paths_bytes = route->values_bytes = 0;
}

bool request_batch_add(struct request_batch *batch, const struct message *request)
{
    struct batch_request *item = &batch->items[batch->count];
    struct span others;
    *item = (struct batch_request){request->correlation, request->path, request->body, 0};
    if (item->number <= batch->last_number || item->value.bytes > REQUEST_BATCH_VALUE_BYTES_MAX ||
        !requests_value_is_valid(batch->request.type, item->value) ||
        (item->path.bytes == 0 && !pack_split_fields(request->fields, &item->path, &others)) ||
        item->path.bytes > PATH_BYTES_MAX)
        return false;
    uint8_t *recent = recent_of(batch, item->path);
    struct batch_route *route = *recent == 0 ? nullptr : &batch->routes[*recent - 1];
    bool is_other_path = route == nullptr || !span_equal(route->last_path, item->path);
    if (is_other_path) {
        if ((route = resolve_path(batch, &item->path)) == nullptr)
            return false;
        *recent = (uint8_t)(route - batch->routes + 1);
        is_other_path = route->count > 0 && !span_equal(route->last_path, item->path);
        route->last_path = item->path;
    }
    if (route->room == 0 && !choose_handler(batch, route, item->path))
        return false;
    if (route->count == 0 || !can_join(batch, route, item, is_other_path))
        begin_pack(batch, route, (uint8_t)batch->count);
    else
        route->has_paths |= is_other_path;
    route->last = batch->items[route->last].next = (uint8_t)batch->count++;
    route->count++;
    route->paths_bytes += (uint32_t)item->path.bytes;
    route->values_bytes += (uint32_t)item->value.bytes;
    batch->last_number = item->number;
    if (--route->room == 0) /* the next choice must see their load */
        flush_route(batch, route);
    return true;
}
