/* test_cpu_limit.c - tests the token bucket of --cpu-limit, in virtual time. */
#include <criterion/criterion.h>

#include "bench/cpu_limit.h"

static const uint64_t SECOND_NS = 1000000000;

/* Returns the cores that a process with that many busy threads uses over ten seconds. */
static double run_busy(struct cpu_limit_bucket *bucket, uint64_t threads, uint64_t interval_ns)
{
    uint64_t total_ns = 0;
    bool may_run = true;
    for (uint64_t now_ns = 0; now_ns < 10 * SECOND_NS; now_ns += interval_ns) {
        uint64_t used_ns = may_run ? threads * interval_ns : 0;
        total_ns += used_ns;
        may_run = cpu_limit_charge(bucket, interval_ns, used_ns);
    }
    return (double)total_ns / 10e9;
}

Test(cpu_limit, the_share_holds_with_several_threads_and_a_late_limiter)
{
    for (int percent = 1; percent <= 100; percent += 11)
        for (uint64_t threads = 1; threads <= 3; threads++)
            for (uint64_t interval_ns = 2000000; interval_ns <= 10000000; interval_ns *= 5) {
                struct cpu_limit_bucket bucket = {.share = percent / 100.0};
                cr_assert_float_eq(run_busy(&bucket, threads, interval_ns), bucket.share, 0.0031);
            }
}

Test(cpu_limit, an_idle_process_saves_only_a_short_burst)
{
    struct cpu_limit_bucket bucket = {.share = 0.05};
    cr_assert(cpu_limit_charge(&bucket, 60 * SECOND_NS, 0));
    cr_assert(cpu_limit_charge(&bucket, 0, 4000000));
    cr_assert(!cpu_limit_charge(&bucket, 0, 2000000));
}
