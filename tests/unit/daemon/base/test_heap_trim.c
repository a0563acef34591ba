/* test_heap_trim.c - the heap is trimmed once after a burst, and never under load. */
#include <criterion/criterion.h>

#include "daemon/base/heap_trim.h"

static struct heap_trim trim;
static struct heap_sample sample;

/* Returns the number of trims in that many seconds. Sizes are in MiB. */
static unsigned run_s(unsigned seconds, uint64_t cpu_percent, uint64_t resident, uint64_t used)
{
    unsigned trims = 0;
    while (seconds-- > 0) {
        sample =
            (struct heap_sample){sample.now_ns + 1000000000, sample.cpu_us + cpu_percent * 10000,
                                 resident << 20, used << 20};
        trims += heap_trim_is_due(&trim, &sample);
    }
    return trims;
}

Test(heap_trim, follows_a_burst_between_two_samples_when_the_node_is_calm)
{
    cr_assert_eq(run_s(60, 1, 18, 5), 0);
    cr_assert_eq(run_s(60, 30, 110, 5), 0);
    cr_assert_eq(run_s(4, 1, 110, 5), 0);
    cr_assert_eq(run_s(1, 1, 110, 5), 1);
    cr_assert_eq(run_s(60, 1, 20, 5), 0);
    cr_assert_eq(run_s(60, 1, 110, 5), 1);
}

Test(heap_trim, is_repeated_only_when_the_memory_that_was_in_use_is_freed)
{
    cr_assert_eq(run_s(1, 1, 18, 5), 0);
    cr_assert_eq(run_s(600, 1, 110, 95), 1);
    cr_assert_eq(run_s(600, 1, 110, 5), 1);
}
