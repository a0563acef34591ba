/* worker.h - the life cycle shared by the worker processes of timed runs: raise limits,
 * open sessions, report READY, wait for the start, and report progress five times a second.
 * Each workload embeds struct worker as its first member and does the measuring.
 * Memory: the worker owns its context and marks. */
#ifndef WEFT_BENCH_WORKER_H
#define WEFT_BENCH_WORKER_H

#include "bench/tally.h"

struct worker_job {
    const struct bench_settings *settings;
};

enum worker_stage { WORKER_OPENING, WORKER_READY, WORKER_DONE };

/* The only command: measure. */
struct worker_start {
    uint64_t start_ns; /* on machine_now_ns: the warm-up begins */
};

/* The first part of every such process's report. */
struct worker_report {
    enum worker_stage stage;
    uint64_t at_ns; /* on machine_now_ns: when the report was sent */
    /* On machine_now_ns: when the last request was sent or the last result came, whichever was
     * later. 0: not yet, or not in this process. */
    uint64_t stopped_ns;
    char nodes[BENCH_NODES_MAX][BENCH_NAME_BYTES]; /* names of the nodes that its sessions are
                                                      on, by server */
    struct tally tally;
};

struct worker {
    const struct bench_settings *settings;
    struct weft_context *context;
    int commands, reports;
    bool is_ending; /* `commands` was closed */
    uint64_t reported_ns;
    struct worker_report *report; /* followed by the subcommand's own part; report_bytes in all */
    size_t report_bytes;
    uint64_t *marks; /* the tail of the report; NULL: none */
    size_t marks_count;
    bool always_sends_marks;                /* with each report, not only with the last */
    void (*refresh)(struct worker *worker); /* runs before each report, to update it; may be NULL */
    bool (*poll)(struct worker *worker, uint64_t until_ns); /* replaces the context; NULL: no */
};

/* Reserves descriptors for `own` of the run's sessions, and creates a context for them and the
 * marks, all zero. Returns false and prints the reason on stderr if that fails.
 *   what  a name for the sessions */
bool worker_prepare(struct worker *worker, uint32_t sessions, uint64_t own, const char *what);

/* Runs the sessions, at most until until_ns. Returns true on a command or a closed pipe. */
bool worker_poll(struct worker *worker, uint64_t until_ns);

/* Send a report; worker_send_report_if_due only if the last one is 200 ms old. Return false if
 * the parent no longer reads.
 *   is_last  the process is about to end */
bool worker_send_report(struct worker *worker, bool is_last);
bool worker_send_report_if_due(struct worker *worker);

enum worker_opening { WORKER_NOT_YET, WORKER_OPEN, WORKER_REFUSED };

/* Waits at most limit_ns until `check_open` returns WORKER_OPEN. It sets *culprit to a session that
 * is not open yet, or NULL. On failure prints the reason and returns false. */
bool worker_open(struct worker *worker, uint64_t limit_ns,
                 enum worker_opening (*check_open)(const struct worker *worker,
                                                   const struct weft_client **culprit));

/* Reports READY and waits for the start. Returns the time at which it begins, or 0 if it will
 * not come. */
uint64_t worker_start_await(struct worker *worker);

/* Runs until stopped, then sends the final report. Returns false if the parent no longer reads. */
bool worker_finish(struct worker *worker);

/* Frees the context and the marks. The sessions must be closed first. */
void worker_clear(struct worker *worker);

#endif
