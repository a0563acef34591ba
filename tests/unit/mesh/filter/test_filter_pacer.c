/* test_filter_pacer.c - tests that scans get a third of the time, by what they take and not by
 * estimate. */
#include "mesh/filter/filter_pacer.h"

#include <criterion/criterion.h>

#define MS UINT64_C(1000000)

/* Scans as fast as the pacer allows for 100 s. Returns the percentage of the time in scans. */
static uint64_t share_of(uint64_t estimate_ns, uint64_t takes_ns)
{
    struct filter_pacer pacer;
    uint64_t now_ns = 0, scanned_ns = 0;
    filter_pacer_init(&pacer);
    while (now_ns < 100000 * MS) {
        filter_pacer_charge(&pacer, estimate_ns);
        scanned_ns += takes_ns;
        filter_pacer_advance(&pacer, now_ns += takes_ns);
        filter_pacer_advance(&pacer, now_ns += filter_pacer_wait_ns(&pacer));
    }
    cr_assert_eq(pacer.charged_ns, scanned_ns);
    return scanned_ns * 100 / now_ns;
}

Test(filter_pacer, scans_get_a_third_on_slow_and_on_fast_machines)
{
    cr_assert_eq(share_of(12 * MS, 12 * MS), 33);
    cr_assert_eq(share_of(75 * MS, 350 * MS), 33);
    cr_assert_eq(share_of(12 * MS, 2 * MS), 33);
}

Test(filter_pacer, small_scans_are_free)
{
    struct filter_pacer pacer;
    filter_pacer_init(&pacer);
    for (uint64_t i = 1; i <= 100000; i++) {
        filter_pacer_charge(&pacer, FILTER_PACER_FREE_NS - 1);
        cr_assert_eq(filter_pacer_deadline_ns(&pacer), UINT64_MAX);
        filter_pacer_advance(&pacer, i * FILTER_PACER_FREE_NS);
    }
    cr_assert(filter_pacer_has_credit(&pacer) && pacer.charged_ns == 0);
}

Test(filter_pacer, the_estimate_stops_further_scans_of_the_same_input)
{
    struct filter_pacer pacer;
    filter_pacer_init(&pacer);
    filter_pacer_charge(&pacer, FILTER_PACER_BURST_NS);
    filter_pacer_advance(&pacer, 0);
    cr_assert_not(filter_pacer_has_credit(&pacer));
    cr_assert_lt(filter_pacer_deadline_ns(&pacer), MS);
}

Test(filter_pacer, a_suspended_process_is_not_charged_for_it)
{
    struct filter_pacer pacer;
    filter_pacer_init(&pacer);
    filter_pacer_charge(&pacer, 12 * MS);
    filter_pacer_advance(&pacer, 60000 * MS);
    cr_assert(filter_pacer_has_credit(&pacer) && pacer.charged_ns < 100 * MS);
}
