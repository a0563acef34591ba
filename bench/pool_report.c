/* pool_report.c - adds a pool's figures to the text and JSON reports. */
#include "bench/pool_report.h"

#include <inttypes.h>
#include <stdio.h>

#include "bench/pool_model.h"

enum { SECONDS_PRINTED = 12 };

bool pool_report_init(struct pool_report *report, const struct bench_settings *settings,
                      const struct pool_stats *stats)
{
    report->settings = settings;
    report->stats = stats;
    if (settings->rate == 0 || settings->pool.service_ns == 0 ||
        pool_model_ideal(settings, report->ideal))
        return true;
    perror("weftbench");
    return false;
}

static double p99_us(const struct histogram *latency)
{
    return (double)histogram_quantile(latency, 0.99) / 1e3;
}

/* Returns the successes in time during a phase, as a share of what the workers can do in it. */
static double capacity_share(const struct pool_report *report, uint32_t phase)
{
    double seconds = (double)report->settings->pool.phases[phase].duration_ns / 1e9;
    return (double)report->stats->phases[phase].completed /
           (pool_model_capacity(report->settings) * seconds);
}

/* ---- the table ---- */

static void print_phase(const struct pool_report *report, uint32_t number)
{
    const struct bench_phase *plan = &report->settings->pool.phases[number];
    const struct pool_stats_phase *phase = &report->stats->phases[number];
    printf("phase %" PRIu32 "    %g s: %" PRIu64 " of %" PRIu64 " succeeded in time", number + 1,
           (double)plan->duration_ns / 1e9, phase->in_time, phase->sent);
    if (report->settings->pool.service_ns > 0)
        printf(", %.1f%% of the capacity", 100 * capacity_share(report, number));
    if (phase->in_time < phase->sent)
        printf("; the last failure was due after %.2f s", (double)phase->recovery_ns / 1e9);
    printf("\n           %" PRIu64 " of %" PRIu64 " executions started after the deadline; p99 "
           "%.0f us",
           phase->late_starts, phase->executions, p99_us(&phase->latency));
    if (report->ideal[number].count > 0)
        printf(", in an ideal queue %.0f", p99_us(&report->ideal[number]));
    puts("");
}

static void print_keys(const struct pool_report *report)
{
    uint32_t all = 0, most = 0;
    for (uint32_t i = 0; i < report->settings->pool.workers; i++) {
        all += report->stats->keys[i];
        most = report->stats->keys[i] > most ? report->stats->keys[i] : most;
    }
    printf("keys       %" PRIu32 " used, at most %" PRIu32 " of one worker; %" PRIu32
           " reached several workers\n",
           all, most, report->stats->moved_keys);
}

void pool_report_print(const struct pool_report *report)
{
    const struct bench_settings *settings = report->settings;
    const struct bench_pool *pool = &settings->pool;
    printf("pool       %" PRIu32 " workers x %" PRIu32 " jobs%s", pool->workers, pool->jobs,
           pool->declares_concurrency ? ", declared as concurrency" : "");
    if (pool->service_ns > 0)
        printf(", capacity %.0f/s", pool_model_capacity(settings));
    if (pool->replace_ns > 0)
        printf("; %" PRIu32 " replaced", report->stats->replaced);
    puts("");
    for (uint32_t i = 0; i < pool->phases_count; i++)
        print_phase(report, i);
    if (pool->failing > 0 && pool_stats_seconds(settings) > 0) {
        printf("failing    %% of the executions in each second:");
        for (uint32_t i = 0; i < pool_stats_seconds(settings) && i < SECONDS_PRINTED; i++)
            printf(" %.1f", 100 * pool_stats_failing_share(report->stats, i));
        puts(pool_stats_seconds(settings) > SECONDS_PRINTED ? " .." : "");
    }
    if (settings->affinity != NULL)
        print_keys(report);
}

/* ---- JSON ---- */

static cJSON *phase_json(const struct pool_report *report, uint32_t number)
{
    const struct bench_phase *plan = &report->settings->pool.phases[number];
    const struct pool_stats_phase *phase = &report->stats->phases[number];
    cJSON *object = cJSON_CreateObject();
    cJSON_AddNumberToObject(object, "rate", plan->rate);
    cJSON_AddNumberToObject(object, "duration_s", (double)plan->duration_ns / 1e9);
    cJSON_AddNumberToObject(object, "sent", (double)phase->sent);
    cJSON_AddNumberToObject(object, "in_time", (double)phase->in_time);
    if (report->settings->pool.service_ns > 0)
        cJSON_AddNumberToObject(object, "capacity_share", capacity_share(report, number));
    cJSON_AddNumberToObject(object, "recovery_s", (double)phase->recovery_ns / 1e9);
    cJSON_AddNumberToObject(object, "executions", (double)phase->executions);
    cJSON_AddNumberToObject(object, "late_starts", (double)phase->late_starts);
    cJSON_AddNumberToObject(object, "p99_us", p99_us(&phase->latency));
    if (report->ideal[number].count > 0)
        cJSON_AddNumberToObject(object, "ideal_p99_us", p99_us(&report->ideal[number]));
    return object;
}

void pool_report_json(cJSON *to, const struct pool_report *report)
{
    const struct bench_settings *settings = report->settings;
    const struct bench_pool *pool = &settings->pool;
    const struct pool_stats *stats = report->stats;
    cJSON *object = cJSON_AddObjectToObject(to, "pool");
    cJSON_AddNumberToObject(object, "workers", pool->workers);
    cJSON_AddNumberToObject(object, "jobs", pool->jobs);
    cJSON_AddBoolToObject(object, "concurrency", pool->declares_concurrency);
    cJSON_AddNumberToObject(object, "service_us", (double)pool->service_ns / 1e3);
    cJSON_AddBoolToObject(object, "exponential", pool->is_exponential);
    cJSON_AddNumberToObject(object, "replaced", stats->replaced);
    cJSON *list = cJSON_AddArrayToObject(object, "phases");
    for (uint32_t i = 0; i < pool->phases_count; i++)
        cJSON_AddItemToArray(list, phase_json(report, i));
    list = cJSON_AddArrayToObject(object, "executions");
    for (uint32_t i = 0; i < pool->workers; i++)
        cJSON_AddItemToArray(list, cJSON_CreateNumber((double)stats->executions[i]));
    if (pool->failing > 0) {
        list = cJSON_AddArrayToObject(object, "failing_shares");
        for (uint32_t i = 0; i < pool_stats_seconds(settings); i++)
            cJSON_AddItemToArray(list, cJSON_CreateNumber(pool_stats_failing_share(stats, i)));
    }
    if (settings->affinity != NULL) {
        cJSON_AddNumberToObject(object, "moved_keys", stats->moved_keys);
        list = cJSON_AddArrayToObject(object, "keys");
        for (uint32_t i = 0; i < pool->workers; i++)
            cJSON_AddItemToArray(list, cJSON_CreateNumber(stats->keys[i]));
    }
}
