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

Test(marks, an_overtaken_message_is_admitted_for_as_long_as_its_origin_has_a_mark)
{
    struct marks other = {0};
    cr_assert(marks_admit(&other, &memory, 1, 10, false));
    marks_list_overtaken(&marks, &memory, &other, false);
    marks_list_overtaken(&marks, &memory, &other, true);
    marks_merge(&marks, &memory, &other);
    marks_clear(&other, &memory);
    for (uint64_t seq = 1; seq <= 10000; seq++) /* beyond the limit of retries */
        marks_add_retry(&marks, &memory, 2, seq);
    for (uint32_t at = 0; at < marks.count; at++)
        marks.all[at].expires_s = marks.all[at].origin != 1;
    marks_expire(&marks, &memory, 1);
    cr_assert(marks_admit_overtaken(&marks, &memory, 1, 5, 0));
    cr_assert_not(marks_admit_overtaken(&marks, &memory, 1, 5, 0));
    cr_assert(marks_admit_overtaken(&marks, &memory, 1, 5, 77));
    cr_assert_not(marks_admit_overtaken(&marks, &memory, 1, 11, 0));

    for (uint32_t at = 0; at < marks.count; at++)
        marks.all[at].expires_s = 1;
    marks_expire(&marks, &memory, 1);
    cr_assert_eq(marks.gaps->count, 0);
}
