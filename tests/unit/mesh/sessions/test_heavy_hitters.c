/* test_heavy_hitters.c - a frequent key is found among many rare ones. */
#include <criterion/criterion.h>

#include "mesh/sessions/heavy_hitters.h"

Test(heavy_hitters, a_late_key_with_one_percent_comes_first)
{
    static struct heavy_hitters hitters;
    const struct trace_row rare = {.event = span_text("rare")}, busy = {.event = span_text("busy")};
    for (uint64_t i = 1; i <= 100000; i++) {
        heavy_hitters_add(&hitters, i * UINT64_C(0x9e3779b97f4a7c15), &rare, 1);
        if (i > 50000 && i % 100 == 0)
            heavy_hitters_add(&hitters, 7, &busy, 10);
    }
    uint16_t slots[HEAVY_HITTERS_MAX];
    struct trace_row row;
    cr_assert_eq(heavy_hitters_rank(&hitters, slots), HEAVY_HITTERS_MAX);
    cr_assert(heavy_hitters_read(&hitters, slots[0], &row) && span_equal(row.event, busy.event));
    cr_assert(row.count > 490 && row.count <= 500 && row.bytes == 10 * row.count);
}
