/* test_pool_stats.c - tests the statistics of a run with a pool. */
#include "bench/pool_stats.h"

#include <criterion/criterion.h>

#define MS(count) ((count)*UINT64_C(1000000))

static struct pool_stats stats;

/* The phases last from 1 to 11 s, and from then to 16 s. */
static const struct bench_settings settings = {
    .warmup_ns = MS(1000),
    .duration_ns = MS(15000),
    .timeout_ms = 2000,
    .pool = {.workers = 3,
             .failing = 1,
             .phases = {{100, MS(10000)}, {10, MS(5000)}},
             .phases_count = 2}};

Test(pool_stats, a_success_uses_the_capacity_of_the_phase_in_which_it_ends)
{
    cr_assert(pool_stats_outcome(&stats, &settings, WEFT_OK, MS(900), MS(1100)));
    cr_assert(pool_stats_outcome(&stats, &settings, WEFT_OK, MS(10900), MS(11100)));
    cr_assert(pool_stats_outcome(&stats, &settings, WEFT_OK, MS(15900), MS(16100)));
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(stats.phases[i].sent, 1);
        cr_assert_eq(stats.phases[i].in_time, 1);
        cr_assert_eq(stats.phases[i].completed, 1);
        cr_assert_eq(stats.phases[i].recovery_ns, 0);
    }
}

Test(pool_stats, recovery_ends_with_the_last_request_that_fails_or_is_late)
{
    cr_assert(pool_stats_outcome(&stats, &settings, WEFT_OK, MS(12500), MS(14501)));
    cr_assert(pool_stats_outcome(&stats, &settings, WEFT_TIMEOUT, MS(12000), MS(14000)));
    cr_assert(!pool_stats_outcome(&stats, &settings, WEFT_OVERLOADED, MS(11000), MS(11001)));
    cr_assert_eq(stats.phases[1].recovery_ns, MS(1500));
    cr_assert_eq(stats.phases[1].sent, 3);
    cr_assert_eq(stats.phases[1].in_time + stats.phases[1].completed, 0);
    cr_assert_eq(stats.phases[1].latency.count, 2);
}

Test(pool_stats, executions_count_by_the_time_of_their_request)
{
    pool_stats_execution(&stats, &settings, 0, MS(999), MS(1000));
    pool_stats_execution(&stats, &settings, 0, MS(10000), MS(12000));
    pool_stats_execution(&stats, &settings, 1, MS(10999), MS(13000));
    cr_assert_eq(stats.phases[0].executions, 2);
    cr_assert_eq(stats.phases[0].late_starts, 1);
    cr_assert_eq(stats.phases[1].executions, 0);
    cr_assert_eq(stats.executions[0], 1);
    cr_assert_eq(pool_stats_seconds(&settings), 15);
    cr_assert_eq((int)(100 * pool_stats_failing_share(&stats, 9)), 50);
    cr_assert_eq((int)(100 * pool_stats_failing_share(&stats, 0)), 0);
}
