/* request_packs.c - sends a pack on the route of the request before it. */
#include "mesh/requests/request_packs.h"

#include "mesh/requests/dispatch.h"
#include "mesh/requests/request_trace.h"
#include "mesh/requests/scatter_table.h"

/* Returns false, and changes nothing, if the `count` requests of the pack cannot be sent as one. */
static bool send_pack(struct requests *requests, const struct session *session,
                      const struct message *pack, uint32_t count)
{
    const struct cached_route *route = &requests->route_cache->route;
    struct inflight_table *table = requests->table;
    uint64_t first = pack->correlation, key = session->id.serial;
    if (first <= inflight_highest_number(table, session->slot) &&
        !inflight_are_free(table, INFLIGHT_AT_SESSION, key, first, count))
        return false;
    struct inflight *inflight =
        inflight_alloc(table, INFLIGHT_AT_SESSION, session->slot, key, first, count);
    if (inflight == nullptr)
        return false;
    inflight->sender = route->request.sender;
    inflight->is_idempotent = route->request.is_idempotent;
    dispatch_deadline(requests, inflight, route->request.timeout_ms);
    if (inflight->is_idempotent) {
        const struct payload payload = route_cache_payload(route, pack->body);
        requests_retain(requests, inflight, &payload);
    }
    if (dispatch_by_route(requests, inflight, route, pack->body) != ERROR_OK) {
        inflight_release(table, inflight);
        return false;
    }
    request_trace_begin(requests, inflight, route->request.path, requests->route_cache->traceparent,
                        pack->body);
    return true;
}

/* Returns how many of a pack's requests remain in the run of the cached route's handler. */
static uint32_t limit_to_run(const struct requests *requests, uint32_t count)
{
    const struct cached_route *route = &requests->route_cache->route;
    if (count < 2 || !route->is_run)
        return count;
    uint32_t load = inflight_load(requests->table, route->handler);
    return load + count <= route->load_max ? count
           : load < route->load_max        ? route->load_max - load
                                           : 0;
}

bool request_packs_from_session(struct requests *requests, const struct session *session,
                                struct message *pack)
{
    uint32_t all =
        route_cache_pack_count(requests->route_cache, INFLIGHT_AT_SESSION, session->slot, pack);
    uint32_t count = limit_to_run(requests, all);
    if (count < 2 || !requests_admit(requests, session, count) ||
        scatter_table_find(requests, session->slot, pack->correlation, count) != nullptr)
        return false;
    struct message part = *pack, rest = *pack, first;
    for (uint32_t i = 0; count < all && i < count; i++)
        require(pack_next(&rest, KIND_REQUEST, &first));
    rest.body.bytes = count < all ? rest.body.bytes : 0;
    part.body.bytes -= rest.body.bytes;
    if (!send_pack(requests, session, &part, count))
        return false;
    *pack = rest;
    requests->env.context->counters[COUNTER_requests_received] += count;
    return true;
}
