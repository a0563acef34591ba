/* capacity.c - searches for the highest rate that keeps p99 below a limit. */
#include "bench/capacity.h"

/* Each step is a whole open-loop run with new sessions, so that the queues of an overloaded step do
 * not delay the next one. The rate doubles until it misses the limit, and is then bisected. */

#include <math.h>

#include "bench/cost.h"
#include "bench/report.h"
#include "bench/result.h"
#include "bench/run.h"
#include "bench/settings.h"
#include "bench/stop.h"

static const double PRECISION = 0.05, RATE_MAX = 1e8;

/* One stall can spoil a step, and the search would never look above that rate again. */
enum { ATTEMPTS = 2 };

struct capacity {
    const struct bench_settings *settings;
    struct capacity_search search;
    cJSON *steps;
    const cJSON *missed; /* the result at search.missed */
    bool is_faulty;      /* a check has failed that overload does not explain */
};

double capacity_next_rate(struct capacity_search *search, double rate, bool has_met)
{
    if (has_met)
        search->met = rate;
    else
        search->missed = rate;
    if (search->missed == 0)
        return 2 * rate > RATE_MAX ? 0 : 2 * rate;
    double next = floor((search->met + search->missed) / 2);
    return next <= search->met || search->missed <= search->met * (1 + PRECISION) ? 0 : next;
}

const char *capacity_find_miss(const struct bench_settings *run, const cJSON *result)
{
    double seconds = (double)run->duration_ns / 1e9, sent = result_number(result, "sent");
    if (result_number(result, "latency_us.p99") * 1e3 > (double)run->p99_ns)
        return "too slow";
    /* The verdict of req and its like applies --max-failed. */
    if (!result_has_passed(result) ||
        (result_item(result, "failed_percent") == NULL && result_failures(result) > 0))
        return "failed";
    if (sent < floor(floor(run->rate * seconds) * (1 - PRECISION)))
        return "not all sent";
    /* A queue that grows throughout a short step may not reach the limit, but would in a longer
     * one. It shows in how late the step has ended, unless that is negligible against the limit. */
    double late_s = (sent - result_failures(result)) / result_number(result, "rate_done") -
                    seconds - result_number(result, "latency_us.min") / 1e6;
    return late_s > fmax(PRECISION * seconds, (double)run->p99_ns / 1e9 / 100) ? "falls behind"
                                                                               : NULL;
}

/* Runs one step, and stores whether it has met the limit. Returns false if it could not run. */
static bool run_step(struct capacity *capacity, double rate, bool *has_met)
{
    struct bench_settings run = *capacity->settings;
    run.rate = rate;
    run.seed += (uint64_t)cJSON_GetArraySize(capacity->steps);
    cJSON *result =
        settings_complete(&run) != NULL || stop_is_requested() ? NULL : run_in_child(&run);
    if (result == NULL)
        return false;
    const char *miss = capacity_find_miss(&run, result);
    FILE *out = report_table_is_wanted(&run) ? stdout : stderr;
    fprintf(out, "%8.0f/s offered %8.0f/s done  p50 %8.0f us  p99 %8.0f us  %s", rate,
            result_number(result, "rate_done"), result_number(result, "latency_us.p50"),
            result_number(result, "latency_us.p99"), miss == NULL ? "ok" : miss);
    result_print_failures(out, result);
    fputs("\n", out);
    *has_met = miss == NULL;
    capacity->is_faulty |= result_number(result, "checks.corrupt") > 0 ||
                           result_number(result, "checks.duplicate") > 0 ||
                           result_number(result, "checks.reordered") > 0;
    cJSON *step = cJSON_CreateObject();
    cJSON_AddNumberToObject(step, "rate", rate);
    cJSON_AddBoolToObject(step, "met", *has_met);
    cJSON_AddItemToObject(step, "result", result);
    cJSON_AddItemToArray(capacity->steps, step);
    return true;
}

/* Returns whether the search has come to its end. */
static bool search_rates(struct capacity *capacity)
{
    double rate = capacity->settings->rate;
    while (rate > 0) {
        bool has_met = false;
        for (int attempt = 0; attempt < ATTEMPTS && !has_met; attempt++)
            if (!run_step(capacity, rate, &has_met) || capacity->is_faulty)
                return false;
        if (!has_met)
            capacity->missed = result_item(
                cJSON_GetArrayItem(capacity->steps, cJSON_GetArraySize(capacity->steps) - 1),
                "result");
        rate = capacity_next_rate(&capacity->search, rate, has_met);
    }
    return true;
}

static void print_summary(const struct capacity *capacity, bool is_complete)
{
    double limit_ms = (double)capacity->settings->p99_ns / 1e6;
    if (capacity->search.met > 0)
        printf("capacity   %s%.0f/s with p99 below %g ms\n", is_complete ? "" : "at least ",
               capacity->search.met, limit_ms);
    else
        printf("capacity   no rate that was tried has kept p99 below %g ms without failures\n",
               limit_ms);
    if (result_number(capacity->missed, "cost.busiest_client_share") > COST_GENERATOR_SHARE_MAX)
        puts("           A client process was the bottleneck; raise --procs.");
    else if (result_is_saturated(capacity->missed))
        puts("           This machine was saturated; run weftbench on a machine of its own.");
}

enum bench_exit capacity_run(const struct bench_settings *settings)
{
    struct bench_settings first = *settings;
    const char *problem = settings_complete(&first);
    if (problem != NULL) {
        fprintf(stderr, "weftbench: %s\n", problem);
        return BENCH_USAGE;
    }
    cJSON *root = report_json_begin_series(settings, "capacity");
    struct capacity capacity = {.settings = settings,
                                .steps = cJSON_AddArrayToObject(root, "steps")};
    bool is_complete = search_rates(&capacity);
    bool has_passed = is_complete && capacity.search.met > 0;
    if (report_table_is_wanted(settings) && cJSON_GetArraySize(capacity.steps) > 0) {
        print_summary(&capacity, is_complete);
        puts(has_passed ? "PASS" : is_complete ? "FAIL" : "FAIL: the search has not finished");
    }
    cJSON_AddNumberToObject(root, "p99_limit_us", (double)settings->p99_ns / 1e3);
    cJSON_AddNumberToObject(root, "rate", capacity.search.met);
    cJSON_AddBoolToObject(root, "saturated", result_is_saturated(capacity.missed));
    if (!report_json_end(root, settings, has_passed) || !(is_complete || capacity.is_faulty))
        return BENCH_NOT_RUN;
    return has_passed ? BENCH_PASSED : BENCH_FAILED;
}
