/* fleet_worker.c - a process has fewer connection slots than devices, and device d always uses slot
 * d mod slots. In a turn, the slot's previous device disconnects, and the next one connects, does
 * the tasks of the phase and stays online. The last slot is the backend's.
 *
 * Events only queue their slot. advance_slot then compares its state with what the turn needs, so a
 * lost connection needs no handling of its own at any step. */
#include "bench/fleet_worker.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "bench/load.h"
#include "bench/machine.h"
#include "bench/mqtt_packets.h"

enum {
    TURNS_MAX = 96,          /* at a time; mosquitto's listen backlog is 100 */
    RETRIES_MAX = 256,       /* per sweep, so that a failover does not overflow a listen backlog */
    TELEMETRY_WINDOW = 900,  /* not yet received; mosquitto queues 1,000 messages for a client */
    FAILED_CHECKS_MAX = 200, /* each waits for --timeout, so a lost fleet would take days */
    STALLED_TIMEOUTS = 6,    /* without progress, after which the run ends */
    DESCRIPTORS_SPARE = 64,
};

static const uint64_t SWEEP_NS = 100000000, AVOID_NS = 1000000000, WARNING_NS = 10000000000;

struct slot {
    struct fleet_client client; /* first, because it is the owner of the connection */
    struct slot *next_queued;
    bool is_queued, is_used;
    bool has_turn, is_leaving; /* leaving: the turn's previous device is still there */
    bool must_retry;           /* its connection has failed */
    uint32_t next_device, server;
    uint64_t active_ns, connecting_ns, telemetry_ns;
};

struct fleet_worker {
    struct fleet_part part; /* first, so that a client leads here */
    struct fleet_command command;
    struct fleet_report report;
    struct slot *slots, *queued;
    uint32_t slots_count, open_turns, failed_checks;
    uint64_t now_ns, phase_ns, progress_ns, timeout_ns;
    uint64_t avoided_until_ns[BENCH_NODES_MAX];
    char failure[400]; /* the last one */
    uint64_t next_warning_ns;
};

/* ---- connections ---- */

static struct fleet_worker *queue_slot(struct slot *slot)
{
    struct fleet_worker *worker = (void *)slot->client.part;
    slot->active_ns = worker->now_ns;
    if (!slot->is_queued) {
        slot->is_queued = true;
        slot->next_queued = worker->queued;
        worker->queued = slot;
    }
    return worker;
}

static size_t on_input(void *owner, const uint8_t *input, size_t bytes)
{
    (void)queue_slot(owner);
    return fleet_client_receive(owner, input, bytes);
}

static void on_ended(void *owner, const char *why)
{
    struct slot *slot = owner;
    struct fleet_worker *worker = queue_slot(slot);
    enum fleet_state state = slot->client.state;
    slot->client.state = CLIENT_OFFLINE;
    if (state == CLIENT_CLOSING)
        return;
    slot->must_retry = true;
    worker->report.counts[FLEET_connections_lost] += state == CLIENT_ONLINE;
    if (state == CLIENT_CONNECTING)
        worker->avoided_until_ns[slot->server] = worker->now_ns + AVOID_NS;
    snprintf(worker->failure, sizeof worker->failure, "%s: %s",
             worker->part.settings->servers[slot->server], why);
    if (state == CLIENT_CONNECTING && worker->now_ns >= worker->next_warning_ns) {
        worker->next_warning_ns = worker->now_ns + WARNING_NS;
        fprintf(stderr, "weftbench: a device could not log in to %s\n", worker->failure);
    }
}

/* Keeps a device on one server, and spreads those of a failing server evenly over the others. */
static uint32_t choose_server(const struct fleet_worker *worker, uint32_t device)
{
    uint32_t servers = worker->part.settings->servers_count, usable[BENCH_NODES_MAX], count = 0;
    if (worker->avoided_until_ns[device % servers] <= worker->now_ns)
        return device % servers;
    for (uint32_t i = 0; i < servers; i++)
        if (worker->avoided_until_ns[i] <= worker->now_ns)
            usable[count++] = i;
    return count == 0 ? (uint32_t)(worker->now_ns / SWEEP_NS % servers)
                      : usable[device / servers % count];
}

/* ---- turns ---- */

static void admit_next_device(struct fleet_worker *worker, struct slot *slot)
{
    static const uint32_t tasks[] = {
        [PHASE_PROVISION] = TASK_SUBSCRIBE_FIRST | TASK_SUBSCRIBE_SECOND | TASK_STATUS,
        [PHASE_RUN] = TASK_COMMAND,
        [PHASE_CHECK] = TASK_SUBSCRIBE_STATUS | TASK_COMMAND,
        [PHASE_REMOVE] = TASK_CLEAR_STATUS,
    };
    enum fleet_phase phase = worker->command.phase;
    uint32_t device = slot->next_device, count = worker->part.count;
    slot->is_leaving = false;
    slot->is_used = true;
    slot->connecting_ns = worker->now_ns;
    slot->client.device = slot->client.addressee = device;
    /* The opposite device is offline if at most half of the fleet is connected. */
    if (phase == PHASE_RUN)
        slot->client.addressee = (device + count / 2) % count;
    slot->client.tasks = tasks[phase];
    if (device == count)
        slot->client.tasks &= TASK_SUBSCRIBE_FIRST | TASK_SUBSCRIBE_SECOND;
}

/* Returns false while messages are missing and may still arrive. */
static bool check_device(struct fleet_worker *worker, const struct slot *slot)
{
    struct fleet_device *device = &worker->part.devices[slot->client.device];
    uint64_t *counts = worker->report.counts;
    device->broadcasts.acknowledged = worker->command.broadcasts;
    uint32_t commands = fleet_ledger_missing(&device->commands);
    uint32_t broadcasts = fleet_ledger_missing(&device->broadcasts);
    bool is_complete = commands == 0 && broadcasts == 0 && device->has_status;
    if (!is_complete && worker->now_ns - slot->active_ns < worker->timeout_ns)
        return false;
    if (!is_complete && worker->failed_checks++ == 0)
        fprintf(stderr,
                "weftbench: messages are missing, first for the client wb%08" PRIx32 "d%" PRIu32
                "\n",
                (uint32_t)worker->part.settings->seed,
                slot->client.device * worker->part.settings->procs + worker->part.process);
    counts[FLEET_commands_lost] += commands;
    counts[FLEET_broadcasts_lost] += broadcasts;
    counts[FLEET_statuses_lost] += !device->has_status;
    counts[FLEET_checked]++;
    return true;
}

static void advance_slot(struct fleet_worker *worker, struct slot *slot)
{
    struct fleet_client *client = &slot->client;
    enum fleet_phase phase = worker->command.phase;
    if (client->state == CLIENT_OFFLINE && !slot->must_retry) {
        if (slot->is_leaving && client->tasks == 0)
            admit_next_device(worker, slot);
        slot->server = choose_server(worker, client->device);
        fleet_client_connect(client, slot->server, phase == PHASE_REMOVE);
    }
    if (client->state != CLIENT_ONLINE)
        return;
    if (slot->connecting_ns != 0 && phase == PHASE_RUN)
        histogram_add(&worker->report.latency, worker->now_ns - slot->connecting_ns);
    slot->connecting_ns = 0;
    if (!slot->has_turn || client->tasks != 0)
        return;
    if (slot->is_leaving) {
        /* The broker closes first, so that this host does not run out of ports in TIME_WAIT. */
        mqtt_packets_disconnect(&client->socket, false);
        client->state = CLIENT_CLOSING;
    } else if (phase != PHASE_CHECK || check_device(worker, slot)) {
        slot->has_turn = false;
        worker->open_turns--;
        worker->progress_ns = worker->now_ns;
    }
}

static void begin_turn(struct fleet_worker *worker, struct slot *slot, uint32_t device)
{
    slot->has_turn = slot->is_leaving = true;
    slot->next_device = device;
    worker->open_turns++;
    (void)queue_slot(slot);
}

static uint64_t turns_due(const struct fleet_worker *worker)
{
    const struct bench_settings *settings = worker->part.settings;
    enum fleet_phase phase = worker->command.phase;
    if (phase == PHASE_RUN)
        return (uint64_t)((double)(worker->now_ns - worker->phase_ns) / 1e9 * settings->rate /
                          settings->procs);
    if (phase == PHASE_CHECK && worker->failed_checks >= FAILED_CHECKS_MAX)
        return 0;
    return phase == PHASE_NONE || phase == PHASE_SETTLE ? 0 : worker->part.count;
}

static void advance_slots(struct fleet_worker *worker)
{
    for (uint64_t due = turns_due(worker);;) {
        while (worker->queued != NULL) {
            struct slot *slot = worker->queued;
            worker->queued = slot->next_queued;
            slot->is_queued = false;
            advance_slot(worker, slot);
        }
        uint32_t device = (uint32_t)(worker->report.turns % worker->part.count);
        struct slot *next = &worker->slots[device % worker->slots_count];
        if (worker->report.turns >= due || worker->open_turns >= TURNS_MAX || next->has_turn)
            return;
        worker->report.turns++;
        begin_turn(worker, next, device);
    }
}

/* ---- periodic work ---- */

static void start_tasks(const struct fleet_worker *worker, struct slot *slot, uint32_t tasks)
{
    if (slot->client.tasks == 0)
        slot->active_ns = worker->now_ns;
    fleet_client_start(&slot->client, tasks);
}

static void send_telemetry(struct fleet_worker *worker, uint32_t unacknowledged)
{
    const uint64_t *counts = worker->report.counts;
    uint64_t sent = counts[FLEET_telemetry] + unacknowledged,
             interval_ns = worker->part.settings->interval_ns;
    for (uint32_t i = 0; i < worker->slots_count; i++) {
        struct slot *slot = &worker->slots[i];
        if (sent >= counts[FLEET_telemetry_received] + TELEMETRY_WINDOW)
            return;
        if (slot->telemetry_ns == 0)
            slot->telemetry_ns = worker->phase_ns + interval_ns / worker->slots_count * i;
        if (slot->telemetry_ns > worker->now_ns || slot->is_leaving ||
            slot->client.state != CLIENT_ONLINE)
            continue;
        slot->telemetry_ns +=
            ((worker->now_ns - slot->telemetry_ns) / interval_ns + 1) * interval_ns;
        start_tasks(worker, slot, TASK_TELEMETRY);
        sent++;
    }
}

/* Handles retries and timeouts, the backend's first. Returns how many slots have pending tasks. */
static uint32_t sweep_slots(struct fleet_worker *worker)
{
    uint32_t retries = 0, busy = 0;
    worker->report.connected = 0;
    for (uint32_t i = worker->slots_count + 1; i-- > 0;) {
        struct slot *slot = &worker->slots[i];
        struct fleet_client *client = &slot->client;
        busy += client->tasks != 0;
        worker->report.connected += client->state == CLIENT_ONLINE && i < worker->slots_count;
        if (slot->must_retry && retries++ < RETRIES_MAX) {
            slot->must_retry = false;
            (void)queue_slot(slot);
        }
        if (client->state == CLIENT_OFFLINE ||
            worker->now_ns - slot->active_ns < worker->timeout_ns)
            continue;
        if (client->state == CLIENT_ONLINE && client->tasks == 0) {
            advance_slot(worker, slot);
        } else {
            worker->report.counts[FLEET_connections_lost] += client->state == CLIENT_CONNECTING;
            sockets_fail(&client->socket, "no response within --timeout");
        }
    }
    return busy;
}

/* Returns false while telemetry is missing and may still arrive. */
static bool check_telemetry(struct fleet_worker *worker)
{
    uint64_t missing = 0;
    for (uint32_t i = 0; i < worker->part.count; i++)
        missing += fleet_ledger_missing(&worker->part.devices[i].telemetry);
    worker->report.counts[FLEET_telemetry_lost] = missing;
    return missing == 0 || worker->now_ns - worker->progress_ns > worker->timeout_ns;
}

/* Returns false, after printing the reason, if the run cannot continue. */
static bool sweep(struct fleet_worker *worker)
{
    enum fleet_phase phase = worker->command.phase;
    const uint64_t *counts = worker->report.counts;
    if (worker->part.process == 0 && counts[FLEET_broadcasts] < worker->command.broadcasts)
        start_tasks(worker, &worker->slots[worker->slots_count], TASK_BROADCAST);
    uint32_t busy = sweep_slots(worker);
    if (phase == PHASE_RUN)
        send_telemetry(worker, busy);
    if (busy == 0 && worker->open_turns == 0 && worker->report.turns >= turns_due(worker) &&
        (phase != PHASE_CHECK || check_telemetry(worker))) {
        worker->report.finished = phase;
        worker->progress_ns = worker->now_ns;
    }
    uint64_t patience_ns = worker->timeout_ns * (counts[FLEET_connects] > 0 ? STALLED_TIMEOUTS : 1);
    if (!worker->part.is_denied &&
        worker->now_ns - worker->progress_ns <= patience_ns + 2 * SWEEP_NS)
        return true;
    fprintf(stderr,
            "weftbench: the fleet cannot continue after %" PRIu64
            " connections; check the broker's %s: %s\n",
            counts[FLEET_connects],
            worker->part.is_denied ? "users and permissions" : "address and limits",
            worker->failure);
    return false;
}

/* Returns false if the process should end. */
static bool read_command(struct fleet_worker *worker, int commands)
{
    enum fleet_phase before = worker->command.phase;
    struct pollfd descriptor = {.fd = commands, .events = POLLIN};
    if (poll(&descriptor, 1, 0) <= 0)
        return true;
    if (read(commands, &worker->command, sizeof worker->command) != sizeof worker->command)
        return false;
    if (worker->command.phase == before)
        return true;
    worker->phase_ns = worker->progress_ns = worker->now_ns;
    worker->report.turns = 0;
    if (worker->command.phase == PHASE_PROVISION || worker->command.phase == PHASE_REMOVE)
        begin_turn(worker, &worker->slots[worker->slots_count], worker->part.count);
    return true;
}

static bool run_phases(struct fleet_worker *worker, int commands, int reports)
{
    for (uint64_t sweep_ns = 0;;) {
        /* A run wakes up more often than it sweeps, so that its turns are evenly spaced. */
        uint64_t until_ns =
            worker->command.phase == PHASE_RUN ? worker->now_ns + SWEEP_NS / 10 : sweep_ns;
        bool has_command = sockets_poll(worker->part.sockets, commands, until_ns);
        worker->now_ns = machine_now_ns();
        if (has_command || worker->now_ns >= sweep_ns) {
            sweep_ns = worker->now_ns + SWEEP_NS;
            bool is_last = !read_command(worker, commands);
            if ((!is_last && !sweep(worker)) ||
                !procs_send_report(reports, &worker->report, sizeof worker->report, NULL, 0,
                                   is_last))
                return false;
            if (is_last)
                return true;
        }
        advance_slots(worker);
    }
}

static bool prepare_worker(struct fleet_worker *worker)
{
    struct fleet_part *part = &worker->part;
    const struct bench_settings *settings = part->settings;
    worker->slots_count = load_share(settings, part->process, settings->connected);
    worker->timeout_ns = settings->timeout_ms * UINT64_C(1000000);
    worker->slots = calloc(worker->slots_count + 1, sizeof *worker->slots);
    part->count = load_share(settings, part->process, settings->clients);
    part->counts = worker->report.counts;
    part->devices = calloc(part->count + 1, sizeof *part->devices);
    part->payload = malloc(settings->size_bytes);
    if (worker->slots == NULL || part->devices == NULL || part->payload == NULL) {
        perror("weftbench");
        return false;
    }
    for (uint32_t i = 0; i <= worker->slots_count; i++)
        worker->slots[i].client.part = part;
    part->sockets = sockets_new(settings, (struct sockets_handler){on_input, on_ended, NULL});
    return part->sockets != NULL &&
           procs_reserve_descriptors(worker->slots_count + DESCRIPTORS_SPARE,
                                     "the --connected devices");
}

int fleet_worker_run(const void *job, uint32_t number, int commands, int reports)
{
    static struct fleet_worker worker;
    worker.part = (struct fleet_part){.settings = job, .process = number};
    bool has_run = prepare_worker(&worker) && run_phases(&worker, commands, reports);
    for (uint32_t i = 0; worker.slots != NULL && i <= worker.slots_count; i++) {
        struct fleet_client *client = &worker.slots[i].client;
        if (client->state == CLIENT_ONLINE)
            mqtt_packets_disconnect(&client->socket, false);
        if (worker.slots[i].is_used)
            sockets_close(&client->socket, false);
    }
    sockets_destroy(&worker.part.sockets);
    free(worker.slots);
    free(worker.part.devices);
    free(worker.part.payload);
    return has_run ? BENCH_PASSED : BENCH_NOT_RUN;
}
