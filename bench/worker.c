#include "bench/worker.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "bench/event_loop.h"
#include "bench/login.h"
#include "bench/machine.h"
#include "bench/procs.h"

static const uint64_t REPORT_NS = REPORT_INTERVAL_MS * UINT64_C(1000000);

enum { DESCRIPTORS_SPARE = 64, WORD_BYTES = 48 };

bool worker_prepare(struct worker *worker, uint32_t sessions, uint64_t own, const char *what)
{
    char words[WORD_BYTES];
    snprintf(words, sizeof words, "%u %s", sessions, what);
    if (!procs_reserve_descriptors(own * bench_descriptors(worker->settings) + DESCRIPTORS_SPARE,
                                   words))
        return false;
    if (worker->marks_count > 0)
        worker->marks = calloc(worker->marks_count, sizeof *worker->marks);
    worker->context = weft_context_new(sessions);
    if (worker->context != NULL && (worker->marks_count == 0 || worker->marks != NULL))
        return true;
    perror("weftbench");
    return false;
}

bool worker_poll(struct worker *worker, uint64_t until_ns)
{
    if (worker->poll != NULL)
        return worker->poll(worker, until_ns);
    if (worker->settings->rate > 0) /* what was due leaves now; in a closed loop it has left */
        (void)weft_context_progress(worker->context);
    return event_loop_poll(worker->context, worker->commands, until_ns);
}

bool worker_send_report(struct worker *worker, bool is_last)
{
    bool has_tail = worker->marks != NULL && (is_last || worker->always_sends_marks);
    worker->report->at_ns = worker->reported_ns = machine_now_ns();
    if (worker->refresh != NULL)
        worker->refresh(worker);
    return procs_send_report(worker->reports, worker->report, worker->report_bytes,
                             has_tail ? worker->marks : NULL,
                             has_tail ? worker->marks_count * sizeof *worker->marks : 0, is_last);
}

bool worker_send_report_if_due(struct worker *worker)
{
    return machine_now_ns() - worker->reported_ns < REPORT_NS || worker_send_report(worker, false);
}

bool worker_open(struct worker *worker, uint64_t limit_ns,
                 enum worker_opening (*check_open)(const struct worker *worker,
                                                   const struct weft_client **culprit))
{
    uint64_t deadline_ns = machine_now_ns() + limit_ns;
    const struct weft_client *culprit = NULL;
    enum worker_opening opening = WORKER_NOT_YET;
    while (opening == WORKER_NOT_YET && machine_now_ns() < deadline_ns) {
        if (worker_poll(worker, deadline_ns))
            return false;
        opening = check_open(worker, &culprit);
        if (opening == WORKER_NOT_YET && culprit != NULL && weft_is_closed(culprit))
            opening = WORKER_REFUSED;
        else if (opening == WORKER_NOT_YET && culprit != NULL)
            login_warn_unreachable(culprit);
    }
    if (opening != WORKER_OPEN && culprit != NULL)
        fprintf(stderr, "weftbench: a session could not be opened: %s\n",
                weft_last_failure(culprit));
    return opening == WORKER_OPEN;
}

uint64_t worker_start_await(struct worker *worker)
{
    struct worker_start start;
    worker->report->stage = WORKER_READY;
    if (!worker_send_report(worker, false))
        return 0;
    while (!worker_poll(worker, UINT64_MAX))
        if (!worker_send_report_if_due(worker))
            return 0;
    if (read(worker->commands, &start, sizeof start) != (ssize_t)sizeof start)
        return 0;
    /* Receives nothing meanwhile: only the caller can tell which messages are measured. */
    while (machine_now_ns() < start.start_ns && !worker->is_ending)
        worker->is_ending = event_loop_wait(-1, worker->commands, start.start_ns);
    return start.start_ns;
}

bool worker_finish(struct worker *worker)
{
    while (!worker->is_ending) {
        worker->is_ending = worker_poll(worker, UINT64_MAX);
        if (!worker_send_report_if_due(worker))
            return false;
    }
    return worker_send_report(worker, true);
}

void worker_clear(struct worker *worker)
{
    weft_context_destroy(&worker->context);
    free(worker->marks);
}
