#include "bench/traffic_worker.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "bench/driver_emit.h"
#include "bench/driver_mqtt.h"
#include "bench/driver_nats.h"
#include "bench/machine.h"
#include "bench/procs.h"

enum { DESCRIPTORS_SPARE = 64 };

struct traffic_worker {
    struct worker worker;
    struct sockets *sockets; /* NULL with libweft */
    struct load load;
    struct traffic_report report;
};

static bool poll_sockets(struct worker *worker, uint64_t until_ns)
{
    const struct traffic_worker *self = (const void *)worker; /* its first member */
    return sockets_poll(self->sockets, worker->commands, until_ns);
}

static void on_ended(void *endpoint, const char *why)
{
    load_on_closed(endpoint, why);
}

static void on_writable(void *endpoint)
{
    load_resume(endpoint);
}

static bool prepare_driver(struct traffic_worker *self)
{
    const struct bench_settings *settings = self->worker.settings;
    uint32_t connections = self->load.publishers + self->load.subscribers;
    bool is_mqtt = settings->protocol == PROTOCOL_MQTT;
    if (settings->protocol == PROTOCOL_WEFT) {
        bool is_prepared = worker_prepare(&self->worker, connections, connections, "sessions");
        self->load.driver = &driver_emit;
        self->load.transport = self->worker.context;
        return is_prepared;
    }
    if (!procs_reserve_descriptors(connections + DESCRIPTORS_SPARE, "the connections"))
        return false;
    const struct sockets_handler handler = {is_mqtt ? driver_mqtt_receive : driver_nats_receive,
                                            on_ended, on_writable};
    self->sockets = sockets_new(settings, handler);
    self->load.driver = is_mqtt ? &driver_mqtt : &driver_nats;
    self->load.transport = self->sockets;
    self->worker.poll = poll_sockets;
    return self->sockets != NULL;
}

/* Returns whether `progress` has not changed for --timeout. */
static bool is_stalled(const struct worker *worker, uint64_t progress, uint64_t *seen,
                       uint64_t *seen_ns)
{
    uint64_t now_ns = machine_now_ns();
    if (progress != *seen || *seen_ns == 0) {
        *seen = progress;
        *seen_ns = now_ns;
    }
    return now_ns - *seen_ns > worker->settings->timeout_ms * UINT64_C(1000000);
}

static bool open_connections(struct traffic_worker *self)
{
    struct load *load = &self->load;
    uint64_t seen = 0, seen_ns = 0;
    while (!load_open(load) && self->report.counts.disconnected == 0) {
        if (worker_poll(&self->worker, UINT64_MAX))
            return false;
        if (is_stalled(&self->worker, load->ready, &seen, &seen_ns)) {
            fprintf(stderr,
                    "weftbench: only %" PRIu32 " of %" PRIu32 " connections were accepted within "
                    "--timeout; check the addresses and the broker's limits\n",
                    load->ready, load->publishers + load->subscribers);
            return false;
        }
    }
    return self->report.counts.disconnected == 0;
}

/* Sends until the time is over, then waits for the rest as long as there is progress. */
static bool run_load(struct traffic_worker *self)
{
    struct worker *worker = &self->worker;
    struct load *load = &self->load;
    uint64_t seen = 0, seen_ns = 0;
    while (!worker->is_ending) {
        uint64_t next_ns = load_send(load);
        if (next_ns == 0 && (load_is_settled(load) ||
                             is_stalled(worker, load->receipts + load->accepted, &seen, &seen_ns)))
            break;
        worker->is_ending = worker_poll(worker, next_ns == 0 ? UINT64_MAX : next_ns);
        if (!worker_send_report_if_due(worker))
            return false;
    }
    load_finish(load);
    self->report.common.stage = WORKER_DONE;
    return worker_send_report(worker, false) && worker_finish(worker);
}

static bool run_worker(struct traffic_worker *self)
{
    if (!load_init(&self->load)) {
        perror("weftbench");
        return false;
    }
    if (!prepare_driver(self) || !open_connections(self))
        return false;
    uint64_t start_ns = worker_start_await(&self->worker);
    if (start_ns == 0)
        return false;
    load_start(&self->load, start_ns);
    return run_load(self);
}

int traffic_worker_run(const void *job, uint32_t number, int commands, int reports)
{
    const struct bench_settings *settings = ((const struct worker_job *)job)->settings;
    struct traffic_worker *self = calloc(1, sizeof *self);
    if (self == NULL)
        return BENCH_NOT_RUN;
    self->worker = (struct worker){.settings = settings,
                                   .commands = commands,
                                   .reports = reports,
                                   .report = &self->report.common,
                                   .report_bytes = sizeof self->report};
    self->load = (struct load){.settings = settings,
                               .tally = &self->report.common.tally,
                               .counts = &self->report.counts,
                               .nodes = self->report.common.nodes,
                               .process = number};
    bool has_run = run_worker(self);
    load_clear(&self->load);
    sockets_destroy(&self->sockets);
    worker_clear(&self->worker);
    free(self);
    return has_run ? BENCH_PASSED : BENCH_NOT_RUN;
}
