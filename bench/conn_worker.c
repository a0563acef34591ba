#include "bench/conn_worker.h"

/* Open loop: session k is due at start + k / rate, regardless of earlier ones. Closed loop: as fast
 * as the nodes allow, with a window of sessions opening. With --number the oldest session is
 * evicted for the next. A session's slot is its number modulo the table's size. */

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/event_loop.h"
#include "bench/login.h"
#include "bench/machine.h"
#include "bench/procs.h"
#include "client/weft_emit.h"

enum {
    WINDOW_CLOSED = 64, /* in flight in a closed loop: more only wait in the nodes' queues */
    WINDOW_OPEN = 1000, /* with a rate: a stall must not use up the descriptors */
    DESCRIPTORS = 2,    /* over ZeroMQ: a session, and as many again while it dials */
    DESCRIPTORS_SPARE = 64,
    KEY_BYTES = 24,
    WORD_BYTES = 32,
    EXPIRY_S = 60, /* of durable sessions, in case the run is killed */
};

static const uint64_t SECOND_NS = 1000000000;
static const uint64_t REPORT_NS = REPORT_INTERVAL_MS * UINT64_C(1000000);

struct session {
    struct conn_worker *worker;
    struct weft_client *client;
    struct weft_session_id id;
    uint64_t from_ns;
    uint32_t number;
    bool was_open, is_open;
};

struct conn_worker {
    const struct conn_job *job;
    uint32_t first; /* number of its first session: its own number */
    struct weft_context *context;
    struct session *sessions;
    uint32_t slots, wanted; /* sessions at a time; in all */
    uint32_t in_flight;
    uint64_t reported_ns;
    bool has_changed;
    struct conn_report report;
};

/* Returns how many of `count` numbers belong to this process. */
static uint32_t share(const struct conn_worker *worker, uint64_t count)
{
    return count <= worker->first
               ? 0
               : (uint32_t)((count - worker->first - 1) / worker->job->processes + 1);
}

/* ---- reporting ---- */

static bool send_report(struct conn_worker *worker, int reports, bool is_last)
{
    worker->reported_ns = machine_now_ns();
    worker->has_changed = false;
    return procs_send_report(reports, &worker->report, sizeof worker->report, NULL, 0, is_last);
}

/* Sends the report with the ids of all open sessions. */
static bool report_ids(struct conn_worker *worker, int reports)
{
    struct weft_session_id *ids = calloc(worker->slots + 1, sizeof *ids);
    size_t count = 0;
    for (uint32_t i = 0; ids != NULL && i < worker->slots; i++)
        if (worker->sessions[i].is_open)
            ids[count++] = worker->sessions[i].id;
    bool is_sent = ids != NULL && procs_send_report(reports, &worker->report, sizeof worker->report,
                                                    ids, count * sizeof *ids, false);
    free(ids);
    return is_sent;
}

/* ---- session callbacks ---- */

static void count_node(struct conn_report *report, struct weft_text name, uint32_t server)
{
    for (uint32_t i = 0; i < BENCH_NODES_MAX; i++) {
        if (report->nodes[i].name[0] == '\0') {
            snprintf(report->nodes[i].name, BENCH_NAME_BYTES, "%.*s", (int)name.bytes, name.data);
            report->nodes[i].server = server;
        }
        if (strlen(report->nodes[i].name) == name.bytes &&
            memcmp(report->nodes[i].name, name.data, name.bytes) == 0) {
            report->nodes[i].opened++;
            return;
        }
    }
}

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    struct session *session = user;
    struct conn_report *report = &session->worker->report;
    (void)client;
    session->id = opened->session;
    report->established += !session->is_open; /* a session that migrates stays open */
    session->is_open = true;
    session->worker->has_changed = true;
    if (session->was_open) {
        report->reopened++;
        report->resumed += opened->is_resumed;
        return;
    }
    session->was_open = true;
    session->worker->in_flight--;
    report->opened++;
    report->last_opened_ns = machine_now_ns();
    histogram_add(&report->latency, report->last_opened_ns - session->from_ns);
    count_node(report, opened->node,
               session->number % session->worker->job->settings->servers_count);
}

static void count_refusal(struct conn_report *report, enum weft_error error)
{
    uint32_t number = (uint32_t)error;
    report->refused[number < BENCH_OUTCOMES ? number : BENCH_OUTCOMES - 1]++;
}

static void mark_closed(struct session *session)
{
    if (session->is_open)
        session->worker->report.established--;
    session->is_open = false;
    session->worker->has_changed = true;
}

static void on_lost(struct weft_client *client, struct weft_text errmsg, void *user)
{
    struct session *session = user;
    struct conn_report *report = &session->worker->report;
    (void)errmsg;
    if (!session->is_open && weft_last_refusal(client) != WEFT_OK)
        count_refusal(report, weft_last_refusal(client));
    else if (!session->is_open)
        report->unanswered++;
    if (!session->was_open && weft_last_refusal(client) == WEFT_OK)
        login_warn_unreachable(client);
    mark_closed(session);
}

/* Returns the property bench_half: `a` for the first half of all sessions, `b` for the second.
 * Servers are assigned round-robin, so every node has half of each. */
static const char *conn_worker_half(const struct bench_settings *settings, uint32_t number)
{
    uint64_t sessions = settings->number > 0 ? settings->number : settings->clients;
    return number < sessions / 2 ? "a" : "b";
}

static void on_closed(struct weft_client *client, const struct weft_closed *closed, void *user)
{
    struct session *session = user;
    struct conn_report *report = &session->worker->report;
    uint32_t reason = (uint32_t)closed->reason;
    (void)client;
    if (session->was_open) {
        report->closed[reason < CONN_REASONS ? reason : CONN_REASONS - 1]++;
        report->closed_b +=
            conn_worker_half(session->worker->job->settings, session->number)[0] == 'b';
    } else {
        count_refusal(report, closed->error);
        report->abandoned++;
        session->worker->in_flight--;
    }
    mark_closed(session);
}

/* ---- opening ---- */

/* Starts a session. Returns false if resources are exhausted, which is logged once. */
static bool open_session(struct conn_worker *worker, uint32_t index, uint64_t from_ns)
{
    const struct bench_settings *settings = worker->job->settings;
    struct session *session = &worker->sessions[index % worker->slots];
    char run[KEY_BYTES], number[KEY_BYTES];
    struct weft_property properties[BENCH_PROPERTIES + 3];
    memcpy(properties, settings->properties,
           settings->properties_count * sizeof settings->properties[0]);
    *session = (struct session){.worker = worker,
                                .number = worker->first + index * worker->job->processes,
                                .from_ns = from_ns};
    snprintf(run, sizeof run, "%llu", (unsigned long long)settings->seed);
    snprintf(number, sizeof number, "%u", session->number);
    struct weft_property *own = properties + settings->properties_count;
    own[0] = (struct weft_property){"bench_run", run};
    own[1] = (struct weft_property){"bench_number", number};
    own[2] = (struct weft_property){"bench_half", conn_worker_half(settings, session->number)};
    /* `cmd` selects by this, because a node with authentication drops the offered properties. */
    char environment[48];
    snprintf(environment, sizeof environment, "weftbench %s %s", run, own[2].value);
    struct weft_options options = {
        .environment = environment,
        .context = worker->context,
        .servers = settings->servers[session->number % settings->servers_count],
        .properties = properties,
        .properties_count = settings->properties_count + 3,
        .no_reconnect = !settings->reconnects,
        .ends_with_connection = !settings->reconnects,
        .opened = on_opened,
        .lost = on_lost,
        .closed = on_closed,
        .user = session,
    };
    worker->report.begun++;
    session->client = login_new_client(settings, &options);
    weft_begin_anywhere(session->client); /* of a name's addresses */
    if (session->client == NULL) {
        if (worker->report.abandoned++ == 0)
            perror("weftbench: can't make a session");
        return false;
    }
    if (settings->is_persistent || settings->by == SELECT_NAME) {
        char name[3 * KEY_BYTES];
        snprintf(name, sizeof name, "weftbench-%s-%s", run, number);
        (void)weft_set_name(session->client, name, settings->is_persistent ? EXPIRY_S : 0, false);
    }
    worker->in_flight++;
    return true;
}

/* Frees the next session's slot, evicting the oldest if needed. Returns whether it is free. */
static bool reserve_slot(struct conn_worker *worker, uint32_t index)
{
    struct session *old = &worker->sessions[index % worker->slots];
    if (index < worker->slots || old->client == NULL)
        return true;
    if (!old->was_open && !weft_is_closed(old->client))
        return false; /* it is being opened */
    worker->report.ended += old->is_open;
    worker->report.established -= old->is_open;
    weft_close(old->client); /* also a durable session */
    weft_destroy(&old->client);
    return true;
}

/* Begins what is due; returns when the next one is. */
static uint64_t begin_due(struct conn_worker *worker)
{
    const struct bench_settings *settings = worker->job->settings;
    uint32_t window = settings->rate > 0 ? WINDOW_OPEN : WINDOW_CLOSED;
    while (worker->report.begun < worker->wanted) {
        uint64_t now_ns = machine_now_ns(), due_ns = now_ns;
        uint32_t index = worker->report.begun;
        uint64_t number = worker->first + (uint64_t)index * worker->job->processes;
        if (settings->rate > 0)
            due_ns = worker->job->start_ns + (uint64_t)((double)number * 1e9 / settings->rate);
        if (due_ns > now_ns)
            return due_ns;
        if (worker->in_flight >= window || !reserve_slot(worker, index))
            break;
        (void)open_session(worker, index, due_ns);
    }
    return UINT64_MAX;
}

/* ---- the process ---- */

/* Runs one loop iteration. Returns false if the parent has requested a stop. */
static bool run_iteration(struct conn_worker *worker, int commands, uint64_t until_ns)
{
    (void)weft_context_progress(worker->context);
    return !event_loop_poll(worker->context, commands, until_ns);
}

static bool is_open_over(const struct conn_worker *worker, uint64_t deadline_ns)
{
    const struct conn_report *report = &worker->report;
    return report->opened + report->abandoned >= worker->wanted || machine_now_ns() >= deadline_ns;
}

static bool prepare_worker(struct conn_worker *worker, const struct conn_job *job, uint32_t number)
{
    const struct bench_settings *settings = job->settings;
    uint32_t window = settings->rate > 0 ? WINDOW_OPEN : WINDOW_CLOSED;
    char what[WORD_BYTES];
    worker->job = job;
    worker->first = number;
    worker->slots = share(worker, settings->clients);
    worker->wanted = share(worker, settings->number > 0 ? settings->number : settings->clients);
    if (worker->slots > worker->wanted)
        worker->slots = worker->wanted;
    snprintf(what, sizeof what, "%u sessions", worker->slots);
    uint64_t each = settings->transport == TRANSPORT_ZMQ ? DESCRIPTORS : 1;
    if (!procs_reserve_descriptors(each * (worker->slots + window) + DESCRIPTORS_SPARE, what))
        return false;
    worker->context = weft_context_new(worker->slots + 1);
    worker->sessions = calloc(worker->slots + 1, sizeof *worker->sessions);
    if (worker->context != NULL && worker->sessions != NULL)
        return true;
    perror("weftbench");
    return false;
}

static bool report_changes(struct conn_worker *worker, int reports)
{
    bool is_due = worker->has_changed && machine_now_ns() - worker->reported_ns >= REPORT_NS;
    return !is_due || send_report(worker, reports, false);
}

/* Opens all sessions. Returns false on a stop request, or if the parent no longer reads. */
static bool open_all(struct conn_worker *worker, int commands, int reports)
{
    uint64_t deadline_ns = worker->job->start_ns + worker->job->settings->opening_ns;
    uint64_t now_ns;
    while ((now_ns = machine_now_ns()) < worker->job->start_ns)
        if (!run_iteration(worker, commands, worker->job->start_ns))
            return false;
    while (!is_open_over(worker, deadline_ns)) {
        uint64_t next_ns = begin_due(worker);
        if (!run_iteration(worker, commands,
                           next_ns < now_ns + SECOND_NS ? next_ns : now_ns + SECOND_NS) ||
            !report_changes(worker, reports))
            return false;
        now_ns = machine_now_ns();
    }
    return true;
}

static int hold_sessions(struct conn_worker *worker, int commands, int reports)
{
    if (open_all(worker, commands, reports)) {
        worker->report.stage = CONN_HOLDING;
        bool is_running = report_ids(worker, reports);
        while (is_running && run_iteration(worker, commands, UINT64_MAX))
            is_running = report_changes(worker, reports);
    }
    return send_report(worker, reports, true) ? BENCH_PASSED : BENCH_NOT_RUN;
}

int conn_worker_run(const void *job, uint32_t number, int commands, int reports)
{
    struct conn_worker *worker = calloc(1, sizeof *worker);
    if (worker == NULL)
        return BENCH_NOT_RUN;
    int code = prepare_worker(worker, job, number) ? hold_sessions(worker, commands, reports)
                                                   : BENCH_NOT_RUN;
    for (uint32_t i = 0; worker->sessions != NULL && i < worker->slots; i++)
        if (worker->sessions[i].client != NULL)
            weft_close(worker->sessions[i].client);
    weft_context_destroy(&worker->context);
    free(worker->sessions);
    free(worker);
    return code;
}
