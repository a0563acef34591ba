/* test_timeline.c - tests a run's figures second by second, and their chart. */
#include "bench/timeline.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "bench/result.h"
#include "bench/timeline_chart.h"
#include "bench/workload.h"

static const uint64_t MS_NS = 1000000, BEGIN_NS = 5000000000;

static struct bench_settings settings;
static struct members members;
static struct timeline timeline;
static struct worker_report report;

static void begin(void)
{
    settings =
        (struct bench_settings){.workload = workload_find("req"), .subcommand = "req", .procs = 1};
    timeline.settings = &settings;
    timeline.members = &members;
    timeline_begin(&timeline, BEGIN_NS);
}

static void answer(uint32_t count, uint64_t latency_ns)
{
    report.tally.outcomes[WEFT_OK] += count;
    for (uint32_t i = 0; i < count; i++)
        histogram_add(&report.tally.latency, latency_ns);
}

static void sample(uint64_t reported_ms, uint64_t now_ms, bool is_last)
{
    const struct worker_report *reports[] = {&report};
    report.at_ns = BEGIN_NS + reported_ms * MS_NS;
    timeline_sample(&timeline, reports, BEGIN_NS + now_ms * MS_NS, is_last);
}

static double figure(int second, const char *key)
{
    return result_number(cJSON_GetArrayItem(result_item(timeline.json, "seconds"), second), key);
}

Test(timeline, a_steady_rate_does_not_depend_on_the_age_of_the_reports)
{
    begin();
    answer(800, MS_NS);
    sample(800, 1000, false);
    answer(1200, MS_NS);
    sample(2000, 2010, false);
    cr_assert_float_eq(figure(0, "per_s"), 1000, 1e-9);
    cr_assert_float_eq(figure(1, "per_s"), 1000, 1e-9);
    cr_assert_eq(timeline_due_ns(&timeline), BEGIN_NS + 3000 * MS_NS);
}

Test(timeline, a_slow_second_does_not_affect_the_next_one)
{
    begin();
    answer(100, 50 * MS_NS);
    sample(1000, 1000, false);
    answer(100, MS_NS);
    sample(2000, 2000, false);
    cr_assert_float_eq(figure(0, "p99_us"), 50000, 400);
    cr_assert_float_eq(figure(1, "p99_us"), 1000, 8);
}

Test(timeline, a_short_rest_is_kept_only_if_it_has_failures)
{
    begin();
    sample(1000, 1000, false);
    sample(1050, 1050, true);
    cr_assert_eq(timeline.samples, 1);
    report.tally.outcomes[WEFT_TIMEOUT] = 2;
    sample(1100, 1100, true);
    cr_assert_float_eq(figure(1, "outcomes.TIMEOUT"), 2, 1e-9);
}

Test(timeline, the_last_part_of_the_duration_is_kept)
{
    begin();
    settings.duration_ns = 1500 * MS_NS;
    sample(1000, 1030, false);
    answer(50, MS_NS);
    sample(1500, 1505, true);
    cr_assert_float_eq(figure(1, "per_s"), 100, 1e-9);
}

Test(timeline, no_two_samples_have_the_same_time)
{
    begin();
    sample(1000, 1000, false);
    report.tally.outcomes[WEFT_TIMEOUT] = 1;
    sample(1010, 1010, true);
    cr_assert_float_eq(figure(1, "at_s"), 1.1, 1e-9);
}

Test(timeline, the_heading_precedes_an_early_event)
{
    char text[1024] = "";
    begin();
    timeline.out = fmemopen(text, sizeof text - 1, "w");
    timeline_add_event(&timeline, BEGIN_NS, "joined", "a");
    sample(1000, 1000, false);
    cr_assert_eq(fclose(timeline.out), 0);
    cr_assert(strstr(text, "second") == text + 1 && strstr(text + 2, "second") == NULL, "%s", text);
}

Test(timeline, simultaneous_events_get_a_row_each_in_the_chart)
{
    begin();
    for (int i = 0; i < 20; i++)
        timeline_add_event(&timeline, BEGIN_NS, "joined", "a");
    char *chart = timeline_chart_draw(timeline.json);
    const char *row = strstr(chart, "y='20' text-anchor='start'");
    cr_assert(row != NULL && strstr(row + 1, "y='20' text-anchor='start'") == NULL);
    cr_assert_not_null(strstr(chart, ">and 4 more<"));
    free(chart);
}

Test(timeline, the_chart_survives_missing_figures_and_markup_in_names)
{
    begin();
    sample(1000, 1000, false);
    timeline_add_event(&timeline, BEGIN_NS, "joined", "<a&b>");
    char *charts[] = {timeline_chart_draw(timeline.json), timeline_chart_draw(NULL)};
    cr_assert_not_null(strstr(charts[0], ">?a?b? joined<"));
    for (int i = 0; i < 2; i++) {
        cr_assert(strstr(charts[i], "nan") == NULL && strstr(charts[i], "inf") == NULL);
        free(charts[i]);
    }
}
