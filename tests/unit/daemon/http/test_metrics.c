/* test_metrics.c - the page for Prometheus has all that the core counts. */
#include "daemon/http/metrics.h"

#include <criterion/criterion.h>
#include <stdio.h>

static struct bytebuf page;
static struct node_stats stats;
static bool has_token;
static const struct node_identity identity = {
    .name = "eu\\a", .cluster = "the \"mesh\"", .zone = "", .started_ms = 1500};

static void begin(void)
{
    memset(&stats, 0, sizeof(stats));
    has_token = true;
    for (int i = 0; i < STATS_MEMORY_KINDS; i++)
        stats.mesh.memory[i].kind = "x";
}

static void end(void)
{
    bytebuf_clear(&page);
}

TestSuite(metrics, .init = begin, .fini = end);

/* Returns the page with a NUL behind it. */
static const char *written(void)
{
    bytebuf_reset(&page);
    metrics_write(&page, &identity, &stats, 0, has_token);
    bytebuf_printf(&page, "%c", '\0');
    cr_assert_not(page.has_failed);
    return page.data;
}

static void has(const char *line)
{
    cr_expect_not_null(strstr(written(), line), "%s", line);
}

Test(metrics, every_counter_of_the_core_is_there)
{
    for (int i = 0; i < COUNTERS; i++) {
        stats.mesh.counters[i] = 1234567000;
        const char *text = written();
        bool is_there = strstr(text, " 1234567000\n") != NULL || /* the number itself, or in s */
                        strstr(text, " 1234567\n") != NULL || strstr(text, " 1234.567\n") != NULL;
        is_there |= i == COUNTER_uptime_s; /* process_start_time_seconds says it */
        cr_expect(is_there, "%s", counters_name((enum counter)i));
        stats.mesh.counters[i] = 0;
    }
}

Test(metrics, names_are_written_so_that_any_text_can_be_read)
{
    has("weft_node_info{node=\"eu\\\\a\",zone=\"\",cluster=\"the \\\"mesh\\\"\"} 1\n");
    has("process_start_time_seconds 1.5\n");
}

Test(metrics, paths_are_escaped_and_the_rest_is_summed_up)
{
    stats.mesh.paths_count = 2;
    stats.mesh.paths[0] = (struct path_stats){
        .kind = 1,
        .path = "a\"} 1\n\\%s, and no further",
        .path_bytes = 9,
        .values = {[PATH_CONCURRENCY] = 8, [PATH_BUSY_US] = 2500000, [PATH_WAITING] = 3}};
    stats.mesh.paths[1] =
        (struct path_stats){.kind = 2,
                            .path = "corp",
                            .path_bytes = 4,
                            .values = {[PATH_CONCURRENCY] = 8, [PATH_UNLIMITED] = 1}};
    stats.mesh.other_paths[0].values[PATH_REFUSED] = 7;
    has("\nweft_handler_concurrency{kind=\"request\",path=\"a\\\"} 1\\n\\\\%s\"} 8\n");
    has("%s\"} 2.5\n");
    has("\nweft_handler_concurrency{kind=\"auth\",path=\"corp\"} +Inf\n");
    has("\nweft_handler_requests_refused_total{kind=\"request\",path=\"/other\"} 7\n");
    has("# TYPE weft_handler_requests_waiting gauge\n");
    has("# TYPE weft_handler_requests_total counter\n");
}

Test(metrics, paths_that_are_not_public_are_summed_up_without_a_token)
{
    stats.mesh.paths_count = 2;
    for (int i = 0; i < 2; i++)
        stats.mesh.paths[i] = (struct path_stats){
            .kind = 1, .path = "acme", .path_bytes = 4, .values = {[PATH_REFUSED] = 10}};
    stats.mesh.other_paths[0].values[PATH_REFUSED] = 7;
    has_token = false;
    cr_expect_null(strstr(written(), "acme"));
    has("\nweft_handler_requests_refused_total{kind=\"request\",path=\"/other\"} 27\n");
    stats.mesh.has_public_paths = true;
    has("path=\"acme\"} 10\n");
}

Test(metrics, outcomes_and_versions_are_named_only_with_a_token)
{
    const struct request_series series = {.totals = {.outcomes = {5}, .durations = {.counts = {5}}},
                                          .path = "acme",
                                          .path_bytes = 4,
                                          .version = "beta\"",
                                          .version_bytes = 5};
    stats.mesh.callers = (struct request_stats){.series = &series, .count = 1};
    stats.mesh.callers.sums[REQUEST_SUM_ENDED].outcomes[0] = 2;
    stats.mesh.workers = stats.mesh.callers;
    has("\nweft_path_requests_total{path=\"acme\",outcome=\"ok\"} 5\n");
    has("\nweft_path_requests_total{path=\"acme\",outcome=\"overloaded\"} 0\n");
    has("\nweft_path_requests_total{path=\"/other\",outcome=\"ok\"} 0\n");
    has("\nweft_path_request_duration_seconds_bucket{path=\"acme\",le=\"+Inf\"} 5\n");
    has("\nweft_worker_request_duration_seconds_count{path=\"acme\",version=\"beta\\\"\"} 5\n");
    has("\nweft_handler_requests_refused_total{kind=\"request\",path=\"acme\"} 0\n");
    has_token = false;
    cr_expect(strstr(written(), "acme") == NULL && strstr(written(), "beta") == NULL);
    has("\nweft_path_requests_total{path=\"/other\",outcome=\"ok\"} 7\n");
    has("\nweft_worker_requests_total{path=\"/other\",version=\"\",outcome=\"ok\"} 7\n");
}

Test(metrics, buckets_of_a_histogram_add_up)
{
    counters_histogram_add(&stats.mesh.requests, 40000, 1);
    counters_histogram_add(&stats.mesh.requests, 50000, 2);
    counters_histogram_add(&stats.mesh.requests, UINT64_C(150000000), 4);
    counters_histogram_add(&stats.mesh.requests, UINT64_C(200000000000), 8);
    has("weft_request_duration_seconds_bucket{le=\"5e-05\"} 3\n");
    has("weft_request_duration_seconds_bucket{le=\"0.1\"} 3\n");
    has("weft_request_duration_seconds_bucket{le=\"0.2\"} 7\n");
    has("weft_request_duration_seconds_bucket{le=\"100\"} 7\n");
    has("weft_request_duration_seconds_bucket{le=\"+Inf\"} 15\n");
    has("weft_request_duration_seconds_count 15\n");
    has("weft_request_duration_seconds_sum 1600.60014\n");
}
