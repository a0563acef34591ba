/* handler_fit.c - demotes the workers that are too slow for a request, and chooses a spare. */
#include "mesh/requests/handler_fit.h"

struct service_time handler_fit_service(const struct requests *requests,
                                        const struct handler_entry *entry)
{
    if (entry->instance == requests->env.context->instance)
        return local_handlers_service(handler_pool_local(requests, entry),
                                      requests->env.context->now_ns);
    const struct request_lane *lane = request_queues_find(requests, entry->path, entry->session);
    return lane == nullptr ? (struct service_time){} : lane->service;
}

/* A worker that fails is no spare, because OVERLOADED tells the caller that nothing was
 * executed. */
static bool is_unresponsive_and_free(const struct requests *requests,
                                     const struct choice_search *search,
                                     const struct handler_entry *entry)
{
    return handler_health_is_avoided(&requests->health, entry->session) &&
           !handler_pool_is_busy(requests, entry, search);
}

/* A busy worker of unknown speed gets an eighth of the timeout to show that it is faster. */
static bool is_worth_waiting(const struct requests *requests, const struct inflight *inflight,
                             struct service_time service)
{
    if (service.typical_us != 0)
        return !request_queues_is_late(requests, inflight, service);
    return requests->env.context->now_ns - inflight->begun_ns <
           (inflight->deadline.at_ns - inflight->begun_ns) / 8;
}

bool handler_fit_rank(struct requests *requests, const struct choice_search *search,
                      const struct inflight *inflight, struct handler_pool *pool)
{
    uint64_t now_ns = requests->env.context->now_ns, end_ns = inflight->deadline.at_ns;
    uint64_t left_ns = end_ns > now_ns ? end_ns - now_ns : 0, spare_us = UINT64_MAX;
    size_t spare = pool->count;
    bool may_wait = false;
    for (size_t i = 0; i < pool->count; i++) {
        const struct handler_entry *entry = &pool->entries[i];
        if (pool->ranks[i] > RANK_AVOIDED ||
            (pool->ranks[i] == RANK_AVOIDED && !is_unresponsive_and_free(requests, search, entry)))
            continue;
        const struct service_time service = handler_fit_service(requests, entry);
        bool fits = service_time_fits(service, left_ns);
        uint64_t cost_us = pool->ranks[i] == RANK_AVOIDED ? UINT32_MAX : service.typical_us;
        if (pool->ranks[i] == RANK_BUSY) {
            may_wait |= fits && is_worth_waiting(requests, inflight, service);
        } else if (pool->ranks[i] == RANK_AVOIDED || !fits) {
            pool->ranks[i] = RANK_AVOIDED;
            spare = cost_us < spare_us ? i : spare;
            spare_us = cost_us < spare_us ? cost_us : spare_us;
        }
    }
    if (spare == pool->count)
        return false;
    handler_pool_settle(requests, search, pool);
    if (pool->best < RANK_BUSY || may_wait)
        return pool->is_busy;
    pool->candidates[0] = (uint8_t)spare;
    pool->candidates_count = 1;
    pool->is_busy = false;
    return false;
}
