/* test_marks.c - tests the gaps of marks, through which a merge admits another copy's messages. */
#include <criterion/criterion.h>

#include "mesh/emit/delivery/marks.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/cluster.h"

static struct context *context;
static struct marks marks;

static void set_up(void)
{
    cluster_begin();
    cluster_start(0);
    cluster_wait_ms(5000);
    context = &cluster_nodes[0].mesh->context;
}

static void clear(void)
{
    marks_clear(&marks, &context->memory);
    cluster_end();
}

TestSuite(marks, .init = set_up, .fini = clear);

/* Lets the copy receive 10, 20 and so on from each origin, with an adoption before each. */
static void adopt_repeatedly(uint64_t origins, uint64_t rounds)
{
    for (uint64_t round = 1; round <= rounds; round++) {
        marks_open_gaps(&marks);
        marks_list_gaps(&marks, context);
        for (uint64_t origin = 1; origin <= origins; origin++)
            cr_assert(marks_admit(&marks, context, origin, 10 * round, false));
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
    cr_assert(marks_admit(&other, context, 1, 10, false));
    marks_list_overtaken(&marks, context, &other, false);
    marks_list_overtaken(&marks, context, &other, true);
    marks_merge(&marks, context, &other);
    marks_clear(&other, &context->memory);
    for (uint64_t seq = 1; seq <= 10000; seq++) /* beyond the limit of retries */
        marks_add_retry(&marks, context, 2, seq);
    for (uint32_t at = 0; at < marks.count; at++)
        marks.all[at].expires_s = marks.all[at].origin != 1;
    marks_expire(&marks, &context->memory, 1);
    cr_assert(marks_admit_overtaken(&marks, context, 1, 5, 0));
    cr_assert_not(marks_admit_overtaken(&marks, context, 1, 5, 0));
    cr_assert(marks_admit_overtaken(&marks, context, 1, 5, 77));
    cr_assert_not(marks_admit_overtaken(&marks, context, 1, 11, 0));

    for (uint32_t at = 0; at < marks.count; at++)
        marks.all[at].expires_s = 1;
    marks_expire(&marks, &context->memory, 1);
    cr_assert_eq(marks.gaps->count, 0);
}

/* Checks the counter, and the number of log lines since the last call. */
static void expect_reported(enum counter counter, uint64_t total, size_t lines)
{
    cluster_nodes[0].notices_count = 0;
    cluster_tell(cluster_connect(0), MESH_TICK);
    cr_assert_eq(cluster_count(0, counter), total);
    cr_assert_eq(cluster_nodes[0].notices_count, lines);
    if (lines > 0)
        cr_assert_not_null(strstr(cluster_said(0, NOTICE_FIXED_LIMIT), counters_name(counter)));
}

Test(marks, joined_gaps_are_reported)
{
    adopt_repeatedly(1, 4);
    expect_reported(COUNTER_dedup_gaps_joined, 0, 0);
    marks_list_gaps(&marks, context);
    expect_reported(COUNTER_dedup_gaps_joined, 1, 1);
    expect_reported(COUNTER_dedup_gaps_dropped, 0, 0);
}

Test(marks, a_gap_that_cannot_be_joined_is_reported_as_dropped)
{
    adopt_repeatedly(MARKS_GAPS_MAX + 1, 1);
    expect_reported(COUNTER_dedup_gaps_dropped, 1, 1);
}

Test(marks, a_gap_that_a_majority_session_drops_is_reported)
{
    marks.drops_gaps = true;
    adopt_repeatedly(1, 17);
    expect_reported(COUNTER_dedup_gaps_dropped, 1, 1);
}

Test(marks, forgotten_origins_and_retries_are_each_logged_once_per_minute)
{
    for (uint64_t origin = 1; origin <= 1024 + 3; origin++)
        marks_raise(&marks, context, origin, 1);
    expect_reported(COUNTER_dedup_origins_evicted, 3, 1);
    for (uint64_t seq = 1; seq <= 4096; seq++)
        marks_add_retry(&marks, context, 1, seq);
    expect_reported(COUNTER_dedup_retries_trimmed, 0, 0);
    marks_add_retry(&marks, context, 1, 4097);
    expect_reported(COUNTER_dedup_retries_trimmed, 1, 1);
    cluster_wait_ms(65000);
    marks_raise(&marks, context, 2000, 1);
    expect_reported(COUNTER_dedup_origins_evicted, 4, 1);
}
