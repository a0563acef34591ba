/* pool_model.c - computes a pool's arrivals and service times, and models an ideal queue. */
#include "bench/pool_model.h"

#include "bench/draw.h"
#include "bench/timers.h"

void pool_model_next_arrival(const struct bench_settings *settings,
                             struct pool_model_arrival *arrival)
{
    /* The gap is measured in expected arrivals, so that it can span phases of different rates. */
    double gap = draw_exponential(settings->seed, DRAW_ARRIVAL, ++arrival->number);
    uint64_t end_ns = settings->warmup_ns;
    for (uint32_t i = 0; i < settings->pool.phases_count; i++) {
        const struct bench_phase *phase = &settings->pool.phases[i];
        end_ns += phase->duration_ns;
        if (arrival->at_ns >= end_ns)
            continue;
        uint64_t gap_ns = (uint64_t)(gap * 1e9 / phase->rate + 0.5);
        if (gap_ns < end_ns - arrival->at_ns) {
            arrival->at_ns += gap_ns;
            return;
        }
        gap -= (double)(end_ns - arrival->at_ns) * phase->rate / 1e9;
        gap = gap < 0 ? 0 : gap;
        arrival->at_ns = end_ns;
    }
    arrival->at_ns = UINT64_MAX;
}

uint64_t pool_model_phase_start_ns(const struct bench_settings *settings, uint32_t phase)
{
    uint64_t start_ns = settings->warmup_ns;
    for (uint32_t i = 0; i < phase; i++)
        start_ns += settings->pool.phases[i].duration_ns;
    return start_ns;
}

uint32_t pool_model_phase_at(const struct bench_settings *settings, uint64_t at_ns)
{
    uint64_t end_ns = settings->warmup_ns;
    for (uint32_t i = 0; at_ns >= settings->warmup_ns && i < settings->pool.phases_count; i++) {
        end_ns += settings->pool.phases[i].duration_ns;
        if (at_ns < end_ns)
            return i;
    }
    return settings->pool.phases_count;
}

uint64_t pool_model_service_ns(const struct bench_settings *settings, uint64_t number)
{
    if (!settings->pool.is_exponential)
        return settings->pool.service_ns;
    return (uint64_t)((double)settings->pool.service_ns *
                      draw_exponential(settings->seed, DRAW_SERVICE, number));
}

double pool_model_capacity(const struct bench_settings *settings)
{
    const struct bench_pool *pool = &settings->pool;
    return pool->service_ns == 0 ? 0 : 1e9 * pool->workers * pool->jobs / (double)pool->service_ns;
}

bool pool_model_ideal(const struct bench_settings *settings,
                      struct histogram latency[BENCH_PHASES_MAX])
{
    size_t slots = (size_t)settings->pool.workers * settings->pool.jobs;
    struct timers ends; /* of the last job in each slot that has had one */
    if (!timers_init(&ends, slots))
        return false;
    struct pool_model_arrival arrival = {0};
    for (pool_model_next_arrival(settings, &arrival); arrival.at_ns != UINT64_MAX;
         pool_model_next_arrival(settings, &arrival)) {
        uint64_t start_ns = arrival.at_ns;
        if (ends.count == slots) {
            start_ns = timers_next_ns(&ends) > start_ns ? timers_next_ns(&ends) : start_ns;
            (void)timers_take(&ends);
        }
        uint64_t end_ns = start_ns + pool_model_service_ns(settings, arrival.number);
        timers_add(&ends, end_ns, NULL);
        uint32_t phase = pool_model_phase_at(settings, arrival.at_ns);
        if (phase < settings->pool.phases_count)
            histogram_add(&latency[phase], end_ns - arrival.at_ns);
    }
    timers_clear(&ends);
    return true;
}
