#include "bench/req_worker.h"

#include <stdio.h>
#include <stdlib.h>

#include "bench/login.h"
#include "bench/op_auth.h"
#include "bench/op_command.h"
#include "bench/op_missing.h"
#include "bench/op_request.h"
#include "bench/op_stream.h"
#include "bench/requesters.h"
#include "bench/responders.h"

static const uint64_t OPENING_NS = 20000000000;

/* Limits the sessions that one process's calls in flight have opened. */
enum { CALL_SESSIONS_MAX = 1000 };

struct req_worker {
    struct worker worker;
    struct requesters requesters;
    struct responders responders;
    struct worker_report report;
};

static const struct operation *find_operation(const struct bench_settings *settings)
{
    if (bench_is(settings, "session"))
        return op_command_find(settings->command);
    if (bench_is(settings, "stream"))
        return settings->path != NULL ? &op_stream_external : &op_stream_built_in;
    if (bench_is(settings, "direct"))
        return &op_request_direct;
    if (bench_is(settings, "broadcast"))
        return &op_request_broadcast;
    if (bench_is(settings, "missing"))
        return &op_missing_topic;
    if (bench_is(settings, "auth"))
        return &op_auth_login;
    return settings->path != NULL ? &op_request_external : &op_request_echo;
}

uint32_t req_worker_calling(const struct bench_settings *settings)
{
    return find_operation(settings)->serve == NULL ? settings->procs : (settings->procs + 1) / 2;
}

/* ---- setting up ---- */

static bool assign_sessions(struct req_worker *self, uint32_t number)
{
    const struct worker *worker = &self->worker;
    const struct bench_settings *settings = worker->settings;
    const struct operation *operation = find_operation(settings);
    uint32_t calling = req_worker_calling(settings);
    uint32_t answering = settings->procs == 1 ? 1 : settings->procs - calling;
    uint64_t *seen = worker->marks == NULL ? NULL : worker->marks + worker->marks_count / 2;
    self->requesters =
        (struct requesters){.settings = settings,
                            .operation = operation,
                            .context = worker->context,
                            .tally = &self->report.tally,
                            .answered = worker->marks,
                            .first = number,
                            /* A process without callers gets no share of the load. */
                            .step = calling < settings->clients ? calling : settings->clients,
                            .is_over = true};
    self->responders = (struct responders){.settings = settings,
                                           .operation = operation,
                                           .context = worker->context,
                                           .tally = &self->report.tally,
                                           .seen = seen,
                                           .first = settings->procs == 1 ? 0 : number - calling,
                                           .step = answering};
    bool calls = number < calling;
    bool answers = operation->serve != NULL && (settings->procs == 1 || number >= calling);
    if ((answers && !responders_open(&self->responders)) ||
        (calls && !requesters_open(&self->requesters))) {
        perror("weftbench: can't make a session");
        return false;
    }
    return true;
}

static bool prepare_worker(struct req_worker *self, uint32_t number)
{
    struct worker *worker = &self->worker;
    const struct bench_settings *settings = worker->settings;
    const struct operation *operation = find_operation(settings);
    uint32_t sessions = settings->clients +
                        (operation->has_target ? settings->clients : responders_wanted(settings));
    uint32_t own = sessions / settings->procs;
    sessions += responders_spare(settings) + settings->follows; /* and its scout */
    if (operation->release == requesters_close_session)
        sessions += CALL_SESSIONS_MAX;
    if (settings->checks && operation->serve != NULL)
        worker->marks_count = 2 * (size_t)settings->clients * settings->servers_count;
    return worker_prepare(worker, sessions, own, "callers and handlers") &&
           assign_sessions(self, number);
}

/* Checks whether every session is open and every handler is registered. */
static enum worker_opening check_open(const struct worker *worker,
                                      const struct weft_client **culprit)
{
    const struct req_worker *self = (const void *)worker;
    const struct weft_client *closed = NULL, *silent = NULL;
    bool are_open = requesters_are_open(&self->requesters, &closed);
    bool are_registered = responders_are_registered(&self->responders, &silent);
    *culprit = closed != NULL ? closed : silent;
    if (self->responders.refused > 0) {
        fprintf(stderr, "weftbench: a handler could not be registered\n");
        *culprit = NULL;
        return WORKER_REFUSED;
    }
    return are_open && are_registered ? WORKER_OPEN : WORKER_NOT_YET;
}

/* ---- the run ---- */

static void follow_cluster(struct worker *worker)
{
    responders_follow(&((struct req_worker *)worker)->responders);
}

/* Callers send until they are done; handlers answer until the end. Returns false if the parent
 * no longer reads. */
static bool run_measurement(struct req_worker *self)
{
    struct worker *worker = &self->worker;
    struct requesters *requesters = &self->requesters;
    while (!worker->is_ending && !requesters_are_done(requesters)) {
        worker->is_ending = worker_poll(worker, requesters_send(requesters));
        if (!worker_send_report_if_due(worker))
            return false;
    }
    requesters_stop(requesters);
    self->report.stopped_ns = requesters->stopped_ns;
    self->report.stage = WORKER_DONE;
    if (!worker_send_report(worker, false))
        return false;
    if (requesters->operation->audit != NULL) {
        while (!worker->is_ending) /* so that the meter does not count the audit */
            worker->is_ending = worker_poll(worker, UINT64_MAX);
        for (uint32_t i = 0; i < requesters->count; i++)
            requesters->operation->audit(&requesters->all[i]);
    }
    return worker_finish(worker);
}

static bool run_worker(struct req_worker *self)
{
    if (!worker_open(&self->worker, OPENING_NS, check_open) ||
        !requesters_probe(&self->requesters, self->worker.commands))
        return false;
    for (uint32_t i = 0; i < self->requesters.count; i++)
        login_name_node(self->worker.settings, self->requesters.all[i].client,
                        self->requesters.all[i].node, self->report.nodes);
    responders_name_nodes(&self->responders, self->report.nodes);
    uint64_t start_ns = worker_start_await(&self->worker);
    if (start_ns == 0)
        return false;
    if (self->worker.settings->follows && self->responders.count > 0)
        self->worker.refresh = follow_cluster;
    if (self->requesters.count > 0)
        requesters_begin(&self->requesters, start_ns);
    return run_measurement(self);
}

int req_worker_run(const void *job, uint32_t number, int commands, int reports)
{
    struct req_worker *self = calloc(1, sizeof *self);
    if (self == NULL)
        return BENCH_NOT_RUN;
    self->worker = (struct worker){.settings = ((const struct worker_job *)job)->settings,
                                   .commands = commands,
                                   .reports = reports,
                                   .report = &self->report,
                                   .report_bytes = sizeof self->report};
    bool has_run = prepare_worker(self, number) && run_worker(self);
    requesters_clear(&self->requesters);
    responders_clear(&self->responders);
    worker_clear(&self->worker);
    free(self);
    return has_run ? BENCH_PASSED : BENCH_NOT_RUN;
}
