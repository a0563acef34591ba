/* pool.c - runs callers against a pool of workers, on weft or on NATS. */
#include "bench/pool.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "bench/measurement.h"
#include "bench/pool_callers.h"
#include "bench/pool_nats.h"
#include "bench/pool_report.h"
#include "bench/pool_weft.h"
#include "bench/pool_workers.h"
#include "bench/report.h"
#include "bench/req_report.h"

enum { CALLERS, WORKERS, PROCESSES };

struct pool {
    const struct bench_settings *settings;
    struct pool_stats *stats;
    struct measurement measurement;
    struct req_report report;
    struct pool_report details;
};

static int run_side(const void *job, uint32_t number, int commands, int reports)
{
    const struct pool *pool = job;
    const struct bench_settings *settings = pool->settings;
    struct pool_side *side = procs_require(calloc(1, sizeof *side));
    side->worker = (struct worker){.settings = settings,
                                   .commands = commands,
                                   .reports = reports,
                                   .report = &side->report,
                                   .report_bytes = sizeof side->report};
    side->driver = settings->protocol == PROTOCOL_NATS ? &pool_nats_driver : &pool_weft_driver;
    side->stats = pool->stats;
    side->buffer = procs_require(malloc(settings->size_bytes));
    snprintf(side->path, sizeof side->path, "weftbench/%016" PRIx64, settings->seed);
    bool has_run = number == CALLERS ? pool_callers_run(side) : pool_workers_run(side);
    sockets_destroy(&side->sockets);
    worker_clear(&side->worker);
    free(side->buffer);
    free(side);
    return has_run ? BENCH_PASSED : BENCH_NOT_RUN;
}

static bool measure(struct pool *pool, const struct spawn *spawn)
{
    struct procs *procs = procs_begin(PROCESSES, sizeof(struct worker_report), run_side, pool);
    if (procs == NULL)
        return false;
    pool->measurement = (struct measurement){.settings = pool->settings, .procs = procs};
    bool has_run = measurement_run(&pool->measurement, spawn);
    measurement_end(&pool->measurement, has_run);
    procs_end_first(procs, 1); /* the workers must answer until the callers have ended */
    procs_end(procs);
    const struct worker_report *callers = procs_head(procs, CALLERS);
    const struct worker_report *workers = procs_head(procs, WORKERS);
    tally_add(&pool->report.tally, &callers->tally);
    tally_add(&pool->report.tally, &workers->tally);
    pool->report.seconds = (double)(callers->stopped_ns - pool->measurement.measure_ns) / 1e9;
    pool->report.meter = pool->measurement.meter;
    pool->report.timeline = &pool->measurement.timeline;
    memcpy(pool->report.nodes, pool->report.meter.names, sizeof pool->report.nodes);
    procs_destroy(&procs);
    return has_run;
}

static enum bench_exit report(struct pool *pool)
{
    if (!pool_report_init(&pool->details, pool->settings, pool->stats))
        return BENCH_NOT_RUN;
    pool->report.pool = &pool->details;
    if (report_table_is_wanted(pool->settings))
        req_report_print(pool->settings, &pool->report);
    if (!req_report_write(pool->settings, &pool->report))
        return BENCH_NOT_RUN;
    return req_report_has_passed(pool->settings, &pool->report) ? BENCH_PASSED : BENCH_FAILED;
}

enum bench_exit pool_run(const struct bench_settings *settings, struct spawn *spawn)
{
    static struct pool pool;
    pool.settings = settings;
    pool.stats = pool_stats_new();
    if (pool.stats == NULL)
        perror("weftbench");
    enum bench_exit code =
        pool.stats != NULL && measure(&pool, spawn) ? report(&pool) : BENCH_NOT_RUN;
    pool_stats_destroy(&pool.stats);
    return code;
}
