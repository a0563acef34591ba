#include "bench/req.h"

/* Requesters and echo handlers are sessions of worker processes (req_worker.h). Each path belongs
 * to one node's handlers, so the path determines the route: a requester on node i uses the path of
 * node i (local), of another node (remote), or of a random one (mixed). This process starts all
 * workers at once, keeps the timeline, reads the meters at the start and end of the measurement,
 * and aggregates. */

#include <stdlib.h>
#include <string.h>

#include "bench/follow.h"
#include "bench/machine.h"
#include "bench/measurement.h"
#include "bench/report.h"
#include "bench/req_report.h"
#include "bench/req_worker.h"
#include "bench/stop.h"

static const uint64_t HEAD_START_NS = 50000000; /* so that all processes begin together */

struct req {
    const struct bench_settings *settings;
    struct worker_job job;
    struct procs *procs;
    struct measurement measurement;
    struct bench_settings reported; /* with the nodes that --follow has added */
    struct req_report report;
};

static const struct worker_report *report_of(const struct req *req, uint32_t number)
{
    return procs_head(req->procs, number);
}

/* ---- before ---- */

static bool start_workers(struct req *req)
{
    const struct bench_settings *settings = req->settings;
    const struct worker_start command = {machine_now_ns() + HEAD_START_NS};
    req->measurement.measure_ns = command.start_ns + settings->warmup_ns;
    return procs_command(req->procs, &command, sizeof command);
}

/* ---- meanwhile ---- */

static bool are_done(const struct req *req)
{
    for (uint32_t i = 0; i < req_worker_calling(req->settings); i++)
        if (report_of(req, i)->stage < WORKER_DONE)
            return false;
    return true;
}

/* Reads the processes' reports until then, or until all callers are done. Returns false if one
 * has failed, or a signal came. */
static bool pump_until(struct req *req, uint64_t until_ns)
{
    for (;;) {
        uint64_t now_ns = machine_now_ns();
        if (now_ns >= until_ns || are_done(req))
            return true;
        uint64_t left_ms = (until_ns - now_ns) / 1000000 + 1;
        if (!measurement_pump(&req->measurement,
                              left_ms < MEASUREMENT_POLL_MS ? (int)left_ms : MEASUREMENT_POLL_MS))
            return false;
    }
}

/* Returns false if a process has failed. */
static bool run_measurement(struct req *req)
{
    bool has_meter = false;
    if (pump_until(req, req->measurement.measure_ns)) {
        if (req->settings->warmup_ns > 0)
            measurement_read_meter(&req->measurement);
        /* Calls that are answered after --duration count, so their cost must count too. A signal
         * from a terminal also reaches spawned nodes, which then cannot be read. */
        has_meter =
            pump_until(req, UINT64_MAX) || (stop_is_requested() && req->settings->spawn == 0);
    }
    bool is_whole = stop_is_requested() || are_done(req);
    measurement_end(&req->measurement, has_meter);
    return is_whole;
}

/* ---- after ---- */

/* Compares the requests that were answered with those that the handlers received. */
static void find_lost(struct req *req)
{
    const struct bench_settings *settings = req->settings;
    size_t cells = (size_t)settings->clients * settings->servers_count;
    uint64_t *sums = calloc(2 * cells, sizeof *sums);
    for (uint32_t i = 0; sums != NULL && i < settings->procs; i++) {
        size_t bytes;
        const uint64_t *marks = procs_tail(req->procs, i, &bytes);
        for (size_t j = 0; bytes == 2 * cells * sizeof *sums && j < 2 * cells; j++)
            sums[j] += marks[j];
    }
    if (sums != NULL) {
        const struct tally_marks all = {sums, sums + cells};
        req->report.tally.checks.lost += tally_lost(&all, cells);
    }
    free(sums);
}

static void add_up(struct req *req)
{
    for (uint32_t i = 0; i < req->settings->procs; i++) {
        const struct worker_report *report = report_of(req, i);
        tally_add(&req->report.tally, &report->tally);
        double seconds = report->stopped_ns > req->measurement.measure_ns
                             ? (double)(report->stopped_ns - req->measurement.measure_ns) / 1e9
                             : 0;
        if (i < req_worker_calling(req->settings) && seconds > req->report.seconds)
            req->report.seconds = seconds;
    }
    if (req->settings->checks)
        find_lost(req);
    /* While a caller or handler moves, requests take two routes and may overtake each other. */
    if (req->report.tally.reconnects > 0)
        req->report.tally.checks.reordered = 0;
}

static bool run(struct req *req, const struct spawn *spawn)
{
    req->measurement.settings = req->settings;
    req->measurement.procs = req->procs;
    if (!measurement_begin(&req->measurement, spawn))
        return false;
    if (req->settings->warmup_ns == 0) /* a short run could end before a later reading */
        measurement_read_meter(&req->measurement);
    bool is_whole = start_workers(req) && run_measurement(req);
    meter_end(&req->measurement.meter);
    req->report.meter = req->measurement.meter;
    req->report.timeline = &req->measurement.timeline;
    if (req->settings->follows)
        follow_add_costs(&req->reported, &req->report.meter, &req->measurement.members);
    memcpy(req->report.nodes, req->report.meter.names, sizeof req->report.nodes);
    return is_whole;
}

enum bench_exit req_run(const struct bench_settings *settings, struct spawn *spawn)
{
    static struct req req;
    req = (struct req){.settings = settings, .job = {settings}, .reported = *settings};
    req.procs =
        procs_begin(settings->procs, sizeof(struct worker_report), req_worker_run, &req.job);
    if (req.procs == NULL)
        return BENCH_NOT_RUN;
    bool has_run = run(&req, spawn);
    /* Callers first: handlers must answer until the last caller has ended. */
    procs_end_first(req.procs, req_worker_calling(settings));
    measurement_end_timeline(&req.measurement); /* with the calls that a signal found in flight */
    procs_end(req.procs);
    if (has_run)
        add_up(&req);
    procs_destroy(&req.procs);
    if (!has_run)
        return BENCH_NOT_RUN;
    if (report_table_is_wanted(settings))
        req_report_print(&req.reported, &req.report);
    if (!req_report_write(&req.reported, &req.report))
        return BENCH_NOT_RUN;
    return req_report_has_passed(settings, &req.report) ? BENCH_PASSED : BENCH_FAILED;
}
