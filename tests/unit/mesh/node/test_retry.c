/* test_retry.c - tests that a request is repeated less often the longer it waits, the larger the
 * cluster is, and the later things happen. */
#include "mesh/node/retry.h"

#include <criterion/criterion.h>

static struct mesh_config config;
static struct context context;

static void set_up(void)
{
    mesh_config_defaults(&config);
    context = (struct context){.config = &config, .now_ns = 100000 * MS_NS, .peers = 2};
}

TestSuite(retry, .init = set_up);

static void be_late(uint64_t after_ms, uint64_t late_ms)
{
    context.now_ns += after_ms * MS_NS;
    lateness_note(&context.lateness, context.now_ns, late_ms * MS_NS);
}

Test(retry, backs_off_until_it_is_reset)
{
    static const uint64_t pauses_ms[] = {50, 100, 200, 400, 400};
    struct retry retry = {0};
    for (size_t i = 0; i < sizeof pauses_ms / sizeof pauses_ms[0]; i++) {
        cr_assert(retry_is_due(&retry, &context));
        retry_sent(&retry, &context, 50);
        context.now_ns += pauses_ms[i] * MS_NS - 1;
        cr_assert_not(retry_is_due(&retry, &context));
        context.now_ns++;
    }
    retry_sent(&retry, &context, 50);
    retry_reset(&retry);
    cr_assert(retry_is_due(&retry, &context));
}

Test(retry, waits_longer_in_a_large_cluster_but_not_above_a_second)
{
    context.peers = 100;
    cr_assert_eq(retry_pause_ns(&context, 50, 0), 400 * MS_NS);
    cr_assert_eq(retry_pause_ns(&context, 50, UINT32_MAX), 1000 * MS_NS);
}

Test(retry, is_not_stretched_by_a_single_stall_or_by_scheduling_noise)
{
    be_late(60000, 60000);
    for (int timer = 0; timer < 10; timer++)
        be_late(0, 60000);
    cr_assert_eq(context_stretch(&context), 1);
    for (int i = 0; i < 1000; i++)
        be_late(10, 9);
    cr_assert_eq(context_stretch(&context), 1);
}

Test(retry, is_stretched_within_the_bound_of_local_health_for_as_long_as_overload_lasts)
{
    for (int i = 0; i < 60; i++)
        be_late(500, 400);
    cr_assert_eq(retry_pause_ns(&context, 50, 0), 450 * MS_NS);
    context.now_ns += 12000 * MS_NS;
    cr_assert_eq(retry_pause_ns(&context, 50, 0), 50 * MS_NS);
}
