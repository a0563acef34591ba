/* test_marks.c - the gaps of marks, through which a merge admits another copy's messages. */
#include <criterion/criterion.h>

#include "mesh/emit/marks.h"

static struct memory memory = {.limit = {[MEMORY_INBOXES] = UINT64_MAX}};
static struct marks marks;

static void clear(void)
{
    marks_clear(&marks, &memory);
}

TestSuite(marks, .fini = clear);

/* Lets the copy receive 10, 20 and so on from each origin, with an adoption before each. */
static void adopt_repeatedly(uint64_t origins, uint64_t rounds)
{
    for (uint64_t round = 1; round <= rounds; round++) {
        marks_open_gaps(&marks);
        marks_list_gaps(&marks, &memory);
        for (uint64_t origin = 1; origin <= origins; origin++)
            cr_assert(marks_admit(&marks, &memory, origin, 10 * round, false));
    }
}

static void expect_all_gaps(uint64_t origins, uint64_t rounds)
{
    for (uint64_t origin = 1; origin <= origins; origin++) {
        for (uint64_t round = 1; round <= rounds; round++)
            cr_assert(marks_lack(&marks, origin, 10 * round - 5), "origin %d, round %d",
                      (int)origin, (int)round);
        cr_assert_not(marks_lack(&marks, origin, 10 * rounds));
    }
}

Test(marks, many_adoptions_lose_no_gap_of_an_origin)
{
    adopt_repeatedly(1, 10);
    expect_all_gaps(1, 10);
    cr_assert_not(marks_lack(&marks, 1, 80), "only the oldest gaps are joined");
}

Test(marks, a_full_list_loses_no_gap)
{
    adopt_repeatedly(MARKS_GAPS_MAX / 2, 4);
    cr_assert_eq(marks.gaps->count, MARKS_GAPS_MAX);
    expect_all_gaps(MARKS_GAPS_MAX / 2, 4);
}
