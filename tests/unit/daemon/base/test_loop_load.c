/* test_loop_load.c - when a node counts as busy. */
#include "daemon/base/loop_load.h"

#include <criterion/criterion.h>

static bool is_high_after(struct loop_load *load, uint64_t percent)
{
    bool was_high = load->is_high;
    load->busy_ns = LOOP_LOAD_PERIOD_NS / 100 * percent;
    cr_assert_not(loop_load_update(load, load->since_ns + LOOP_LOAD_PERIOD_NS - 1));
    bool has_changed = loop_load_update(load, load->since_ns + LOOP_LOAD_PERIOD_NS);
    cr_assert_eq(has_changed, load->is_high != was_high);
    return load->is_high;
}

Test(loop_load, has_hysteresis)
{
    struct loop_load load = {0};
    cr_assert_not(is_high_after(&load, LOOP_LOAD_HIGH_PERCENT - 1));
    cr_assert(is_high_after(&load, LOOP_LOAD_HIGH_PERCENT));
    cr_assert(is_high_after(&load, LOOP_LOAD_LOW_PERCENT));
    cr_assert_not(is_high_after(&load, LOOP_LOAD_LOW_PERCENT - 1));
}
