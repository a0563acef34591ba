/* test_pool_model.c - tests a pool's arrivals, timers and ideal queue. */
#include "bench/pool_model.h"

#include <criterion/criterion.h>
#include <math.h>

#include "bench/call_options.h"
#include "bench/timers.h"

static const uint64_t SECOND_NS = 1000000000, MS_NS = 1000000;

static struct histogram ideal[BENCH_PHASES_MAX];

static void assert_near(double value, double expected, double tolerance)
{
    cr_assert(fabs(value / expected - 1) < tolerance, "%g is not about %g", value, expected);
}

static struct bench_settings steady(uint32_t workers, uint32_t jobs, double rate)
{
    return (struct bench_settings){.seed = 1,
                                   .pool = {.workers = workers,
                                            .jobs = jobs,
                                            .service_ns = 50 * MS_NS,
                                            .phases = {{rate, 20000 * SECOND_NS}},
                                            .phases_count = 1}};
}

Test(pool_model, each_phase_has_its_rate_and_the_warm_up_that_of_the_first)
{
    const struct bench_settings settings = {
        .warmup_ns = 5 * SECOND_NS,
        .pool = {.phases = {{2000, 10 * SECOND_NS}, {1, MS_NS}, {500, 60 * SECOND_NS}},
                 .phases_count = 3}};
    uint32_t counts[4] = {0};
    struct pool_model_arrival arrival = {0};
    for (pool_model_next_arrival(&settings, &arrival); arrival.at_ns != UINT64_MAX;
         pool_model_next_arrival(&settings, &arrival))
        counts[pool_model_phase_at(&settings, arrival.at_ns)]++;
    assert_near(counts[0], 20000, 0.04);
    cr_assert_eq(counts[1], 0);
    assert_near(counts[2], 30000, 0.04);
    assert_near(counts[3], 10000, 0.04);
    cr_assert_eq(pool_model_phase_at(&settings, 15 * SECOND_NS - 1), 0);
    cr_assert_eq(pool_model_phase_at(&settings, 15 * SECOND_NS), 1);
    cr_assert_eq(pool_model_phase_at(&settings, pool_model_phase_start_ns(&settings, 3)), 3);
}

/* In M/M/1, latency is exponential with a mean of 1 / (service rate - arrival rate). */
Test(pool_model, one_worker_with_exponential_jobs_agrees_with_queueing_theory)
{
    struct bench_settings settings = steady(1, 1, 10);
    settings.pool.is_exponential = true;
    cr_assert(pool_model_ideal(&settings, ideal));
    assert_near(histogram_mean(&ideal[0]), 100e6, 0.03);
    assert_near((double)histogram_quantile(&ideal[0], 0.99), 100e6 * log(100), 0.06);
}

/* In M/D/1 at half load, the mean wait is half a job (Pollaczek-Khinchine). */
Test(pool_model, fixed_jobs_wait_half_as_long)
{
    const struct bench_settings settings = steady(1, 1, 10);
    cr_assert(pool_model_ideal(&settings, ideal));
    assert_near(histogram_mean(&ideal[0]), 75e6, 0.03);
    cr_assert_eq(ideal[0].min, 50 * MS_NS);
}

/* In M/M/4 at half load, 4/23 of the requests wait (Erlang C), for half a job on average. */
Test(pool_model, all_slots_share_one_queue)
{
    struct bench_settings settings = steady(2, 2, 40);
    settings.pool.is_exponential = true;
    assert_near(pool_model_capacity(&settings), 80, 1e-9);
    cr_assert(pool_model_ideal(&settings, ideal));
    assert_near(histogram_mean(&ideal[0]), 50e6 + 25e6 * 4 / 23, 0.01);
}

Test(pool_model, timers_come_earliest_first_with_their_items)
{
    static char items[101];
    struct timers timers;
    cr_assert(timers_init(&timers, sizeof items));
    for (size_t i = 0; i < sizeof items; i++)
        timers_add(&timers, i * 37 % sizeof items, &items[i * 37 % sizeof items]);
    for (size_t i = 0; i < sizeof items; i++) {
        cr_assert_eq(timers_next_ns(&timers), i);
        cr_assert_eq(timers_take(&timers), &items[i]);
    }
    cr_assert_eq(timers_next_ns(&timers), UINT64_MAX);
    timers_clear(&timers);
}

Test(pool_model, random_keys_are_equally_likely)
{
    const struct bench_settings settings = {.keys = 4};
    uint32_t counts[4] = {0};
    for (uint64_t number = 1; number <= 40000; number++)
        counts[call_options_key_index(&settings, number)]++;
    for (int i = 0; i < 4; i++)
        assert_near(counts[i], 10000, 0.04);
}
