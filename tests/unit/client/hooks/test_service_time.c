/* test_service_time.c - tests which queued posts are dropped. */
#include "client/hooks/service_time.h"

#include <criterion/criterion.h>

static struct service_time steady(uint64_t took_ms)
{
    struct service_time time = {0};
    for (unsigned i = 0; i < 64; i++)
        service_time_record(&time, took_ms);
    return time;
}

Test(service_time, nothing_is_dropped_before_the_first_response)
{
    cr_assert_not(service_time_is_too_late(&(struct service_time){0}, 1, 10000));
}

Test(service_time, a_risky_post_yields_only_to_a_better_one)
{
    const struct service_time time = steady(800);
    cr_assert(service_time_is_too_late(&time, 700, 700), "it would time out");
    cr_assert(service_time_is_too_late(&time, 900, 3000));
    cr_assert_not(service_time_is_too_late(&time, 900, 900));
    cr_assert_not(service_time_is_too_late(&time, 1100, 3000));
}

Test(service_time, one_fast_response_ends_the_drops_after_an_outage)
{
    struct service_time time = steady(10000);
    service_time_record(&time, 5);
    cr_assert_not(service_time_is_too_late(&time, 9000, 9900));
}

/* One slot, jobs of 100 ms, and an arrival every 25 ms with 1 s to live. */
Test(service_time, every_post_of_an_overloaded_queue_finishes_in_time)
{
    struct service_time time = {0};
    uint64_t oldest_ms = 0;
    for (uint64_t now = 0; now < 30000; now += 100) {
        while (service_time_is_too_late(&time, oldest_ms + 1000 - now, 1000))
            oldest_ms += 25;
        cr_assert(oldest_ms <= now, "the slot is used");
        cr_assert(now + 100 < oldest_ms + 1000, "at %u ms", (unsigned)now);
        oldest_ms += 25;
        service_time_record(&time, 100);
    }
}
