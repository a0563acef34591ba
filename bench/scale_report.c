/* scale_report.c - writes the table, JSON and chart of `weftbench scale`. */
#include "bench/scale_report.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#include "bench/chart.h"
#include "bench/report.h"
#include "bench/result.h"
#include "bench/workload.h"

enum { TITLE_BYTES = 160 };

/* A node that has used this much of its limit has hardly waited for work. */
static const double LIMIT_REACHED_SHARE = 0.9;

/* The figures that each row copies from its run's result. */
static const struct {
    const char *key, *path, *heading[2];
    int decimals;
} columns[] = {
    {"per_s", "cost.operation.per_s", {"done", "per s"}, 0},
    {"busiest_node_cpu_us", "cost.operation.busiest_node_cpu_us", {"CPU us,", "busiest"}, 2},
    {"cpu_us", "cost.operation.cpu_us", {"CPU us,", "all"}, 2},
    {"frames", "cost.operation.frames", {"peer", "frames"}, 2},
    {"messages", "cost.operation.messages", {"peer", "messages"}, 2},
    {"p50_us", "latency_us.p50", {"p50", "us"}, 0},
    {"p99_us", "latency_us.p99", {"p99", "us"}, 0},
};

enum { COLUMNS = sizeof columns / sizeof columns[0] };

/* Returns the operations per second at which the busiest node would use one whole core. */
static double estimate_capacity(const cJSON *result)
{
    return 1e6 / result_number(result, "cost.operation.busiest_node_cpu_us");
}

/* A run's rate includes the time in which its last operations finish, which under a limit can be a
 * second. A closed loop begins one operation for each that ends, so those that it began within the
 * duration give the steady rate. */
static double steady_rate(const struct bench_settings *settings, const cJSON *result)
{
    double per_s = result_number(result, "cost.operation.per_s");
    enum workload_engine engine = settings->workload->engine;
    if (settings->number > 0 || (engine != ENGINE_CALLS && engine != ENGINE_TRAFFIC))
        return per_s;
    double seconds = result_number(result, "sent") / result_number(result, "rate_done");
    return result_failures(result) > 0
               ? per_s
               : per_s * seconds / result_number(result, "settings.duration_s");
}

struct scale_measurement scale_report_measure(const struct bench_settings *settings, uint32_t nodes,
                                              const cJSON *result)
{
    double per_us = result_number(result, "cost.operation.per_s") / 1e6;
    double busiest = per_us * result_number(result, "cost.operation.busiest_node_cpu_us");
    return (struct scale_measurement){
        .capacity_per_s = steady_rate(settings, result),
        .busiest_share = busiest,
        .mean_share = per_us * result_number(result, "cost.operation.cpu_us") / nodes,
        .has_reached_limit = busiest >= LIMIT_REACHED_SHARE * settings->cpu_limit};
}

/* Returns the capacity per share that the busiest node has used, relative to the first size. */
static double compute_gain(const struct bench_settings *settings, const cJSON *const *results,
                           uint32_t row)
{
    struct scale_measurement first = scale_report_measure(settings, settings->sizes[0], results[0]);
    struct scale_measurement own =
        scale_report_measure(settings, settings->sizes[row], results[row]);
    return own.capacity_per_s / own.busiest_share / (first.capacity_per_s / first.busiest_share);
}

static void print_cell(int width, int decimals, double value)
{
    if (isfinite(value))
        printf(" %*.*f", width, decimals, value);
    else
        printf(" %*s", width, "-");
}

static void end_row(const cJSON *result)
{
    if (result_is_saturated(result))
        printf(" *");
    if (!result_has_passed(result))
        printf(" FAIL");
    result_print_failures(stdout, result);
    puts("");
}

static void print_measurements(const struct bench_settings *settings, const cJSON *const *results,
                               uint32_t count)
{
    bool is_saturated = false, is_below_limit = false;
    puts("       capacity/s  % core,  % core,           CPU us,     peer      p50      p99\n"
         "nodes  (measured)  busiest     mean     gain      all   frames       us       us");
    for (uint32_t i = 0; i < count; i++) {
        struct scale_measurement row =
            scale_report_measure(settings, settings->sizes[i], results[i]);
        printf("%5" PRIu32, settings->sizes[i]);
        print_cell(11, 0, row.capacity_per_s);
        print_cell(8, 2, 100 * row.busiest_share);
        print_cell(8, 2, 100 * row.mean_share);
        print_cell(8, 2, compute_gain(settings, results, i));
        print_cell(8, 2, result_number(results[i], "cost.operation.cpu_us"));
        print_cell(8, 2, result_number(results[i], "cost.operation.frames"));
        print_cell(8, 0, result_number(results[i], "latency_us.p50"));
        print_cell(8, 0, result_number(results[i], "latency_us.p99"));
        if (!row.has_reached_limit)
            printf(" +");
        end_row(results[i]);
        is_saturated = is_saturated || result_is_saturated(results[i]);
        is_below_limit = is_below_limit || !row.has_reached_limit;
    }
    printf(
        "\nEach node was limited to %g%% of a core, and the latency includes its pauses. The gain\n"
        "compares the capacity per share that the busiest node used with the first row's.\n"
        "CPU time and frames between nodes are per %s.\n",
        100 * settings->cpu_limit, settings->workload->unit);
    if (is_below_limit)
        printf("+ No node reached its limit, so the cluster can do more. Raise the load\n"
               "  (%s--clients), or lower --cpu-limit.\n",
               workload_is_listed("cmd and conn", settings->subcommand) ? "" : "--pipeline or ");
    if (is_saturated)
        puts("* This machine was saturated, so the nodes also waited for a core. Stop other "
             "programs,\n"
             "  or lower --cpu-limit or --nodes.");
}

static void print_estimate(uint32_t nodes, const cJSON *result)
{
    printf("%5" PRIu32, nodes);
    for (size_t i = 0; i < COLUMNS; i++)
        print_cell(8, columns[i].decimals, result_number(result, columns[i].path));
    print_cell(11, 0, estimate_capacity(result));
    end_row(result);
}

static void print_estimates(const struct bench_settings *settings, const cJSON *const *results,
                            uint32_t count)
{
    bool is_saturated = false;
    for (int line = 0; line < 2; line++) {
        printf("%5s", line == 0 ? "" : "nodes");
        for (size_t i = 0; i < COLUMNS; i++)
            printf(" %8s", columns[i].heading[line]);
        printf(" %11s\n", line == 0 ? "capacity/s" : "(estimate)");
    }
    for (uint32_t i = 0; i < count; i++) {
        print_estimate(settings->sizes[i], results[i]);
        is_saturated = is_saturated || result_is_saturated(results[i]);
    }
    printf(
        "\nCPU time, and frames and messages between nodes, are per %s. The capacity is an\n"
        "estimate for separate machines: the rate at which the busiest node would use one core.\n"
        "It compares the sizes at this load; under a higher one, nodes batch and do more.\n"
        "At a light load, it can be over 50 times too low, and overstates the growth by about a\n"
        "quarter. To measure the capacity instead, add --cpu-limit 5.\n",
        settings->workload->unit);
    if (is_saturated)
        puts("* This machine was saturated. Nodes that wait for a core batch more, which flatters\n"
             "  their CPU time and the estimate, and raises the latency. Lower --rate or --nodes.");
}

static void add_measurement(cJSON *to, const struct bench_settings *settings,
                            const cJSON *const *results, uint32_t row)
{
    struct scale_measurement own =
        scale_report_measure(settings, settings->sizes[row], results[row]);
    cJSON_AddNumberToObject(to, "measured_capacity_per_s", own.capacity_per_s);
    cJSON_AddNumberToObject(to, "limit_share", settings->cpu_limit);
    cJSON_AddNumberToObject(to, "busiest_node_share", own.busiest_share);
    cJSON_AddNumberToObject(to, "mean_node_share", own.mean_share);
    cJSON_AddNumberToObject(to, "gain", compute_gain(settings, results, row));
    cJSON_AddBoolToObject(to, "limit_reached", own.has_reached_limit);
}

static bool write_json(const struct bench_settings *settings, const cJSON *const *results,
                       uint32_t count, bool has_passed)
{
    cJSON *root = report_json_begin_series(settings, "scale");
    cJSON *rows = cJSON_AddArrayToObject(root, "rows");
    for (uint32_t i = 0; i < count; i++) {
        cJSON *row = cJSON_CreateObject();
        cJSON_AddNumberToObject(row, "nodes", settings->sizes[i]);
        for (size_t j = 0; j < COLUMNS; j++)
            cJSON_AddNumberToObject(row, columns[j].key,
                                    result_number(results[i], columns[j].path));
        cJSON_AddNumberToObject(row, "estimated_capacity_per_s", estimate_capacity(results[i]));
        cJSON_AddBoolToObject(row, "saturated", result_is_saturated(results[i]));
        if (settings->cpu_limit > 0)
            add_measurement(row, settings, results, i);
        cJSON_AddItemToObject(row, "result", cJSON_Duplicate(results[i], true));
        cJSON_AddItemToArray(rows, row);
    }
    return report_json_end(root, settings, has_passed);
}

static struct chart_point locate_point(const struct bench_settings *settings, uint32_t nodes,
                                       const cJSON *result)
{
    if (settings->cpu_limit == 0)
        return (struct chart_point){estimate_capacity(result), nodes, result_is_saturated(result)};
    struct scale_measurement own = scale_report_measure(settings, nodes, result);
    return (struct chart_point){own.capacity_per_s, nodes,
                                result_is_saturated(result) || !own.has_reached_limit};
}

static bool write_chart(const struct bench_settings *settings, const cJSON *const *results,
                        uint32_t count)
{
    struct chart_point points[BENCH_SPAWN_MAX];
    char title[TITLE_BYTES], limit[TITLE_BYTES];
    const struct chart_texts estimated = {
        title,
        "At one core and the same load per node. Under a higher load, nodes batch and do more.",
        "At hollow points the machine was saturated, which flatters the estimate."};
    const struct chart_texts measured = {
        title, limit, "At hollow points no node reached its limit, or the machine was saturated."};
    bool is_measured = settings->cpu_limit > 0;
    uint32_t drawn = 0;
    for (uint32_t i = 0; i < count; i++) {
        points[drawn] = locate_point(settings, settings->sizes[i], results[i]);
        drawn += result_has_passed(results[i]) && isfinite(points[drawn].capacity);
    }
    snprintf(limit, sizeof limit, "Each node is limited to %g%% of a core.",
             100 * settings->cpu_limit);
    snprintf(title, sizeof title, "%s capacity in %ss per second (%s%s%s)",
             is_measured ? "Measured" : "Estimated", settings->workload->unit, settings->subcommand,
             settings->command == NULL ? "" : " ",
             settings->command == NULL ? "" : settings->command);
    char *svg = chart_draw(is_measured ? &measured : &estimated, points, drawn);
    bool is_written = report_write_file(settings->svg_file, svg);
    free(svg);
    return is_written;
}

enum bench_exit scale_report_write(const struct bench_settings *settings,
                                   const cJSON *const *results, uint32_t count, bool is_complete)
{
    bool has_passed = is_complete;
    for (uint32_t i = 0; i < count; i++)
        has_passed = has_passed && result_has_passed(results[i]);
    if (report_table_is_wanted(settings)) {
        if (settings->cpu_limit > 0)
            print_measurements(settings, results, count);
        else
            print_estimates(settings, results, count);
        puts(has_passed ? "PASS" : is_complete ? "FAIL" : "FAIL: not all runs took place");
    }
    bool is_written = write_json(settings, results, count, has_passed);
    if (settings->svg_file != NULL && !write_chart(settings, results, count))
        is_written = false;
    if (!is_written || !is_complete)
        return BENCH_NOT_RUN;
    return has_passed ? BENCH_PASSED : BENCH_FAILED;
}
