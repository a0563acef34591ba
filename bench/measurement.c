#include "bench/measurement.h"

#include <stdio.h>
#include <unistd.h>

#include "bench/machine.h"
#include "bench/stop.h"
#include "bench/worker.h"

static const uint64_t HEAD_START_NS = 50000000; /* so that all processes begin together */
/* A server confirms a NATS subscription, or a worker of a pool, before the others know it. */
static const uint64_t LONG_HEAD_START_NS = 500000000;

static const struct worker_report *report_of(const struct measurement *measurement, uint32_t number)
{
    return procs_head(measurement->procs, number);
}

static bool have_reached(const struct measurement *measurement, enum worker_stage stage)
{
    for (uint32_t i = 0; i < measurement->settings->procs; i++)
        if (report_of(measurement, i)->stage < stage)
            return false;
    return true;
}

static void sample_timeline(struct measurement *measurement, bool is_last)
{
    const struct worker_report *reports[BENCH_PROCS_MAX];
    for (uint32_t i = 0; i < measurement->settings->procs; i++)
        reports[i] = report_of(measurement, i);
    timeline_sample(&measurement->timeline, reports, machine_now_ns(), is_last);
}

static void continue_timeline(struct measurement *measurement)
{
    struct timeline *timeline = &measurement->timeline;
    uint64_t now_ns = machine_now_ns();
    if (timeline->settings == NULL || measurement->measure_ns == 0 ||
        now_ns < measurement->measure_ns)
        return;
    if (timeline->begin_ns == 0)
        timeline_begin(timeline, measurement->measure_ns);
    members_poll(&measurement->members, now_ns);
    if (now_ns >= timeline_due_ns(timeline))
        sample_timeline(measurement, false);
}

bool measurement_pump(struct measurement *measurement, int timeout_ms)
{
    bool is_whole = procs_pump(measurement->procs, timeout_ms);
    meter_keepalive(&measurement->meter);
    continue_timeline(measurement);
    return is_whole && !stop_is_requested();
}

static bool pump_until(struct measurement *measurement, enum worker_stage stage)
{
    while (!have_reached(measurement, stage))
        if (!measurement_pump(measurement, MEASUREMENT_POLL_MS))
            return false;
    return true;
}

void measurement_read_meter(struct measurement *measurement)
{
    meter_read(&measurement->meter, measurement->procs);
}

/* Starts the workers, and takes the first reading when the warm-up is over. Without one, it
 * precedes the start, because a short run could end before this process is scheduled again. */
static bool warm_up(struct measurement *measurement)
{
    const struct bench_settings *settings = measurement->settings;
    if (settings->warmup_ns == 0)
        measurement_read_meter(measurement);
    bool waits_long = settings->protocol == PROTOCOL_NATS || settings->pool.workers > 0;
    const struct worker_start command = {machine_now_ns() +
                                         (waits_long ? LONG_HEAD_START_NS : HEAD_START_NS)};
    measurement->measure_ns = command.start_ns + settings->warmup_ns;
    if (!procs_command(measurement->procs, &command, sizeof command))
        return false;
    for (uint64_t now_ns; (now_ns = machine_now_ns()) < measurement->measure_ns;) {
        uint64_t left_ms = (measurement->measure_ns - now_ns) / 1000000 + 1;
        if (!measurement_pump(measurement,
                              left_ms < MEASUREMENT_POLL_MS ? (int)left_ms : MEASUREMENT_POLL_MS))
            return false;
    }
    if (settings->warmup_ns > 0)
        measurement_read_meter(measurement);
    return true;
}

static void collect_names(struct measurement *measurement)
{
    for (uint32_t i = 0; i < measurement->settings->procs; i++)
        for (uint32_t j = 0; j < measurement->settings->servers_count; j++)
            if (report_of(measurement, i)->nodes[j][0] != '\0')
                memcpy(measurement->nodes[j], report_of(measurement, i)->nodes[j],
                       BENCH_NAME_BYTES);
}

static void on_member_event(void *user, const char *event, const char *name)
{
    timeline_add_event(user, machine_now_ns(), event, name);
}

/* Watching the members costs the nodes CPU time, which would distort the cost of a light load, so
 * it is done only for somebody who looks at the result. */
static void prepare_timeline(struct measurement *measurement)
{
    const struct bench_settings *settings = measurement->settings;
    struct timeline *timeline = &measurement->timeline;
    timeline->settings = settings;
    timeline->members = &measurement->members;
    timeline->out = settings->shows_timeline || isatty(STDERR_FILENO) != 0 ? stderr : NULL;
    if (measurement->meter.client == NULL ||
        (timeline->out == NULL && settings->svg_file == NULL && !settings->follows))
        return;
    enum weft_error error =
        members_begin(&measurement->members, measurement->meter.client, on_member_event, timeline);
    if (error != WEFT_OK)
        fprintf(stderr, "weftbench: the timeline lacks the members, which need view_mesh: %s\n",
                weft_error_name(error));
}

bool measurement_begin(struct measurement *measurement, const struct spawn *spawn)
{
    const struct bench_settings *settings = measurement->settings;
    if (!pump_until(measurement, WORKER_READY))
        return false;
    collect_names(measurement);
    meter_begin(&measurement->meter, settings, spawn, measurement->nodes);
    meter_connect(&measurement->meter);
    if (settings->mode == MODE_SINGLE)
        prepare_timeline(measurement);
    return true;
}

bool measurement_run(struct measurement *measurement, const struct spawn *spawn)
{
    bool has_run = measurement_begin(measurement, spawn) && warm_up(measurement) &&
                   pump_until(measurement, WORKER_DONE);
    measurement_end_timeline(measurement);
    return has_run;
}

void measurement_end_timeline(struct measurement *measurement)
{
    if (measurement->timeline.begin_ns != 0)
        sample_timeline(measurement, true);
}

void measurement_end(struct measurement *measurement, bool has_run)
{
    if (has_run) {
        measurement_read_meter(measurement);
        measurement->meter.queries += measurement->members.counter_queries;
        members_end(&measurement->members);
    }
    meter_end(&measurement->meter);
}
