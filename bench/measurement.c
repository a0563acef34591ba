#include "bench/measurement.h"

#include <inttypes.h>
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

static bool pump(struct measurement *measurement, int timeout_ms)
{
    meter_keepalive(&measurement->meter);
    return procs_pump(measurement->procs, timeout_ms) && !stop_is_requested();
}

static bool pump_until(struct measurement *measurement, enum worker_stage stage)
{
    bool is_on_terminal = isatty(STDERR_FILENO) != 0;
    while (!have_reached(measurement, stage)) {
        if (!pump(measurement, MEASUREMENT_POLL_MS))
            return false;
        uint64_t sent = 0;
        for (uint32_t i = 0; i < measurement->settings->procs; i++)
            sent += report_of(measurement, i)->tally.sent;
        if (is_on_terminal && stage == WORKER_DONE)
            fprintf(stderr, "\r%" PRIu64 " %s sent   ", sent, measurement->unit);
    }
    if (is_on_terminal)
        fprintf(stderr, "\r%40s\r", "");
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
        if (!pump(measurement, left_ms < MEASUREMENT_POLL_MS ? (int)left_ms : MEASUREMENT_POLL_MS))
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

bool measurement_begin(struct measurement *measurement, const struct spawn *spawn)
{
    const struct bench_settings *settings = measurement->settings;
    if (!pump_until(measurement, WORKER_READY))
        return false;
    collect_names(measurement);
    meter_begin(&measurement->meter, settings, spawn, measurement->nodes);
    meter_connect(&measurement->meter);
    return true;
}

bool measurement_run(struct measurement *measurement, const struct spawn *spawn)
{
    return measurement_begin(measurement, spawn) && warm_up(measurement) &&
           pump_until(measurement, WORKER_DONE);
}

void measurement_end(struct measurement *measurement, bool has_run)
{
    if (has_run)
        measurement_read_meter(measurement);
    meter_end(&measurement->meter);
}
