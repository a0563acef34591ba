/* scale.c - runs a workload on clusters of several sizes. */
#include "bench/scale.h"

#include <inttypes.h>
#include <stdlib.h>

#include "bench/pool_settings.h"
#include "bench/result.h"
#include "bench/run.h"
#include "bench/scale_report.h"
#include "bench/settings.h"
#include "bench/stop.h"
#include "bench/workload.h"

/* The calls or messages that each client keeps in flight under a CPU limit. They must outlast the
 * pauses of the other nodes. Fewer suffice where each one fans out, or opens a session. */
enum { PIPELINE_CHEAP = 200, PIPELINE_COSTLY = 10 };

void scale_choose_load(struct bench_settings *settings)
{
    if (settings->mode != MODE_SCALE || settings->cpu_limit == 0 ||
        workload_is_listed("churn and fleet", settings->subcommand))
        settings->rate = settings->workload->rate;
    else if (workload_is_listed("req, direct, session, emit and mqtt", settings->subcommand))
        settings->pipeline = PIPELINE_CHEAP;
    else if (!workload_is_listed("conn and cmd", settings->subcommand))
        settings->pipeline = PIPELINE_COSTLY;
}

/* Where every message reaches all receivers, only the senders or the receivers may multiply,
 * because the total load would otherwise grow with the square of the size. */
static void multiply_load(struct bench_settings *run, uint32_t nodes)
{
    bool is_to_many = bench_is(run, "broadcast") && run->by == SELECT_MANY;
    bool fans_out =
        bench_is(run, "pubsub") || is_to_many || bench_is(run, "cmd") || run->shape == SHAPE_FANOUT;
    bool adds_senders = !fans_out || run->publishers > 0;
    if (adds_senders) {
        if (run->shape == SHAPE_SHARED && run->publishers == 0)
            run->publishers = 1;
        run->rate *= nodes;
        run->number *= nodes;
        run->publishers *= nodes;
        run->connected *= nodes;
        run->pool.workers *= nodes;
        if (run->topics > 1 || bench_is(run, "pubsub"))
            run->topics *= nodes;
    }
    if (!fans_out || !adds_senders)
        run->clients *= nodes;
    /* The recipients on the sender's node get no remote broadcast. */
    if (is_to_many && run->route != ROUTE_MIXED)
        run->rate *= (double)nodes / (run->route == ROUTE_REMOTE ? nodes - 1 : 1);
}

const char *scale_settings(const struct bench_settings *per_node, uint32_t nodes,
                           struct bench_settings *run)
{
    *run = *per_node;
    run->spawn = nodes;
    if (nodes == 1 && run->route == ROUTE_REMOTE)
        run->route = ROUTE_LOCAL;
    multiply_load(run, nodes);
    if (run->pool.phases_count > 0)
        return "scale takes --rate and --duration instead of --phases";
    if (run->pool.workers > BENCH_POOL_MAX)
        return "--pool counts per node, and all nodes together take at most 1000 workers";
    const char *problem = pool_settings_validate(run);
    return problem != NULL ? problem : settings_complete(run);
}

static int compare_costs(const void *one, const void *other)
{
    double a = result_number(*(cJSON *const *)one, "cost.operation.busiest_node_cpu_us");
    double b = result_number(*(cJSON *const *)other, "cost.operation.busiest_node_cpu_us");
    return (a > b) - (a < b);
}

/* Returns the result that represents a size: a failed one, or else that of the median cost. */
static const cJSON *choose_result(cJSON **results)
{
    size_t count = 0;
    for (; count < BENCH_RUNS_MAX && results[count] != NULL; count++)
        if (!result_has_passed(results[count]))
            return results[count];
    qsort(results, count, sizeof(cJSON *), compare_costs);
    return results[count / 2];
}

/* The sizes take turns, so that a drift in the machine's speed affects all alike. */
static bool run_sizes(const struct bench_settings *settings, cJSON *results[][BENCH_RUNS_MAX])
{
    uint32_t total = settings->sizes_count * settings->runs_per_size;
    for (uint32_t i = 0; i < total; i++) {
        struct bench_settings run;
        uint32_t size = i % settings->sizes_count;
        (void)scale_settings(settings, settings->sizes[size], &run);
        fprintf(stderr,
                "weftbench: run %" PRIu32 " of %" PRIu32 ": %" PRIu32 " node%s, %" PRIu32
                " clients\n",
                i + 1, total, run.spawn, run.spawn == 1 ? "" : "s", run.clients);
        cJSON *result = stop_is_requested() ? NULL : run_in_child(&run);
        if (result == NULL)
            return false;
        results[size][i / settings->sizes_count] = result;
    }
    return true;
}

enum bench_exit scale_run(const struct bench_settings *settings)
{
    cJSON *results[BENCH_SPAWN_MAX][BENCH_RUNS_MAX] = {{NULL}};
    const cJSON *chosen[BENCH_SPAWN_MAX];
    for (uint32_t i = 0; i < settings->sizes_count; i++) {
        struct bench_settings run;
        const char *problem = scale_settings(settings, settings->sizes[i], &run);
        if (problem != NULL) {
            fprintf(stderr, "weftbench: at --nodes %" PRIu32 ": %s\n", run.spawn, problem);
            return BENCH_USAGE;
        }
    }
    bool is_complete = run_sizes(settings, results);
    uint32_t count = 0;
    for (; count < settings->sizes_count && results[count][0] != NULL; count++)
        chosen[count] = choose_result(results[count]);
    enum bench_exit code =
        count == 0 ? BENCH_NOT_RUN : scale_report_write(settings, chosen, count, is_complete);
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t j = 0; j < BENCH_RUNS_MAX; j++)
            cJSON_Delete(results[i][j]);
    return code;
}
