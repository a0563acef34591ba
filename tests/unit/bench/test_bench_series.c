/* test_bench_series.c - tests the decisions of `scale` and `capacity`. */
#include <criterion/criterion.h>

#include "bench/capacity.h"
#include "bench/result.h"
#include "bench/scale.h"
#include "bench/scale_report.h"
#include "bench/workload.h"

Test(series, the_search_ends_within_five_percent_from_above_and_below)
{
    for (uint32_t limit = 0; limit < 1000000; limit += 1 + limit / 7) {
        struct capacity_search search = {0, 0};
        double rate = 200;
        for (int steps = 0; rate > 0; steps++) {
            cr_assert_lt(steps, 20);
            rate = capacity_next_rate(&search, rate, rate <= limit);
        }
        cr_assert(search.met <= limit && search.met * 1.05 >= limit, "limit %u", limit);
    }
}

static const char *judge_step(int sent, int rate_done, int min_ms, int p99_ms)
{
    const struct bench_settings run = {.rate = 100, .duration_ns = 1000000000, .p99_ns = 300000000};
    char text[256];
    snprintf(text, sizeof text,
             "{\"verdict\":\"PASS\",\"sent\":%d,\"rate_done\":%d,"
             "\"latency_us\":{\"min\":%de3,\"p99\":%de3}}",
             sent, rate_done, min_ms, p99_ms);
    cJSON *result = cJSON_Parse(text);
    const char *miss = capacity_find_miss(&run, result);
    cJSON_Delete(result);
    return miss == NULL ? "ok" : miss;
}

Test(series, a_rate_must_be_sustained)
{
    cr_assert_str_eq(judge_step(100, 99, 1, 300), "ok");
    cr_assert_str_eq(judge_step(100, 99, 1, 301), "too slow");
    cr_assert_str_eq(judge_step(90, 90, 1, 2), "not all sent");
    cr_assert_str_eq(judge_step(100, 83, 10, 200), "falls behind");
    cr_assert_str_eq(judge_step(100, 83, 190, 200), "ok", "a constant latency is no backlog");
}

static struct bench_settings scale_to(uint32_t nodes, const char *name, uint32_t publishers)
{
    const struct bench_settings per_node = {.mode = MODE_SCALE,
                                            .subcommand = name,
                                            .workload = workload_find(name),
                                            .clients = 10,
                                            .handlers = 5,
                                            .rate = 100,
                                            .publishers = publishers,
                                            .topics = 1,
                                            .size_bytes = 128,
                                            .route = ROUTE_REMOTE};
    struct bench_settings run;
    cr_assert_null(scale_settings(&per_node, nodes, &run));
    run.servers_count = nodes;
    return run;
}

Test(series, the_work_per_node_is_the_same_at_every_size)
{
    for (uint32_t nodes = 1; nodes <= BENCH_SPAWN_MAX; nodes++) {
        struct bench_settings run = scale_to(nodes, "emit", 0);
        cr_assert_float_eq(run.rate, 100 * nodes, 1e-6);
        cr_assert(run.clients == 10 * nodes && run.publishers == run.clients);
        cr_assert_eq(scale_to(nodes, "churn", 0).number, 300 * nodes);
        run = scale_to(nodes, "broadcast", 0);
        cr_assert_float_eq(run.rate * bench_recipients(&run), 500 * nodes, 1e-6);
        for (uint32_t publishers = 0; publishers < 2; publishers++) {
            run = scale_to(nodes, "pubsub", publishers);
            cr_assert_float_eq(run.rate * run.clients, 1000 * nodes, 1e-6);
            cr_assert_eq(run.publishers, publishers == 0 ? 1 : nodes);
        }
    }
}

Test(series, a_measurement_omits_the_time_in_which_the_last_calls_finish)
{
    struct bench_settings settings = {.workload = workload_find("broadcast"), .cpu_limit = 0.05};
    cJSON *result = cJSON_Parse("{\"settings\":{\"duration_s\":4},\"sent\":1000,\"rate_done\":200,"
                                "\"cost\":{\"operation\":{\"per_s\":2000,\"cpu_us\":40,"
                                "\"busiest_node_cpu_us\":24}}}");
    struct scale_measurement row = scale_report_measure(&settings, 2, result);
    cr_assert_float_eq(row.capacity_per_s, 2500, 1e-6);
    cr_assert_float_eq(row.busiest_share, 0.048, 1e-9);
    cr_assert_float_eq(row.mean_share, 0.04, 1e-9);
    cr_assert(row.has_reached_limit);
    settings.cpu_limit = 0.06;
    settings.number = 1000; /* a run of so many calls has no duration */
    row = scale_report_measure(&settings, 2, result);
    cr_assert_float_eq(row.capacity_per_s, 2000, 1e-6);
    cr_assert(!row.has_reached_limit);
    cJSON_Delete(result);
}

static bool is_saturated(const char *text)
{
    cJSON *result = cJSON_Parse(text);
    bool is = result_is_saturated(result);
    cJSON_Delete(result);
    return is;
}

Test(series, a_busy_machine_or_generator_is_saturated)
{
    cr_assert(is_saturated("{\"cost\":{\"machine_busy_share\":0.85}}"));
    cr_assert(is_saturated("{\"cost\":{\"machine_busy_share\":0.1,\"busiest_client_share\":1}}"));
    cr_assert(!is_saturated("{\"cost\":{\"machine_busy_share\":0.7,\"busiest_client_share\":0}}"));
}
