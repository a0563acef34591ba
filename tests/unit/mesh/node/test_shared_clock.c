/* test_shared_clock.c - which changes of the wall clock the shared clock follows. */
#include "mesh/node/shared_clock.h"

#include <criterion/criterion.h>

#include "mesh/node/context.h"

enum { START_MS = 1000000, DAY_MS = 86400000, HOUR_MS = 3600000 };

static struct context context = {.now_ns = MS_NS, .wall_ms = START_MS};

static uint64_t read_after(uint64_t ms)
{
    context.now_ns += ms * MS_NS;
    context.wall_ms += ms;
    return shared_clock_ms(&context) - START_MS;
}

Test(shared_clock, follows_a_step_only_after_it_has_lasted_for_an_hour)
{
    shared_clock_note_member(&context);
    cr_assert_eq(read_after(0), 0);
    context.wall_ms += DAY_MS;
    cr_assert(shared_clock_take_step(&context));
    cr_assert_eq(read_after(HOUR_MS - 1), HOUR_MS - 1);
    cr_assert_not(shared_clock_take_step(&context));
    cr_assert_eq(read_after(1), HOUR_MS + DAY_MS);
    context.wall_ms += DAY_MS;
    cr_assert_eq(read_after(0), HOUR_MS + DAY_MS, "the next step must last too");
}

Test(shared_clock, ignores_an_earlier_or_impossible_time)
{
    cr_assert_eq(read_after(0), 0);
    context.wall_ms = 1;
    shared_clock_advance(&context, START_MS - 1);
    shared_clock_advance(&context, UINT64_MAX);
    cr_assert_not(shared_clock_join(&context, 0));
    cr_assert_eq(read_after(5), 5);
}

/* A machine without a battery starts its node before the time has been set. */
Test(shared_clock, follows_any_step_until_the_node_has_a_member)
{
    cr_assert_eq(read_after(0), 0);
    context.wall_ms += DAY_MS;
    cr_assert_eq(read_after(0), DAY_MS);
}
