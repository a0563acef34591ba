/* test_login_clock.c - which changes of the wall clock the login clock follows. */
#include "mesh/emit/login_clock.h"

#include <criterion/criterion.h>

enum { START_MS = 1000000, DAY_MS = 86400000, HOUR_MS = 3600000 };

static struct context context = {.now_ns = MS_NS, .wall_ms = START_MS};
static struct login_clock login_clock = {.is_shared = true};

static uint64_t read_after(uint64_t ms)
{
    context.now_ns += ms * MS_NS;
    context.wall_ms += ms;
    return login_clock_read(&login_clock, &context) - START_MS;
}

Test(login_clock, follows_a_step_only_after_it_has_lasted_for_an_hour)
{
    cr_assert_eq(read_after(0), 0);
    context.wall_ms += DAY_MS;
    cr_assert(login_clock_take_step(&login_clock, &context));
    cr_assert_eq(read_after(HOUR_MS - 1), HOUR_MS - 1);
    cr_assert_not(login_clock_take_step(&login_clock, &context));
    cr_assert_eq(read_after(1), HOUR_MS + DAY_MS);
    context.wall_ms += DAY_MS;
    cr_assert_eq(read_after(0), HOUR_MS + DAY_MS, "the next step must last too");
}

Test(login_clock, ignores_an_earlier_or_impossible_time)
{
    cr_assert_eq(read_after(0), 0);
    context.wall_ms = 1;
    login_clock_advance(&login_clock, &context, START_MS - 1);
    login_clock_advance(&login_clock, &context, UINT64_MAX);
    login_clock_join(&login_clock, &context, 0); /* from a member of release 0.5.0 */
    cr_assert_eq(read_after(5), 5);
}

/* A machine without a battery starts its node before the time has been set. */
Test(login_clock, follows_any_step_until_the_node_has_a_member)
{
    login_clock.is_shared = false;
    cr_assert_eq(read_after(0), 0);
    context.wall_ms += DAY_MS;
    cr_assert_eq(read_after(0), DAY_MS);
}
