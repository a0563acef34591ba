/* conn_worker.h - a worker process that opens and holds sessions, and reports their counts. This
 * leaves the measuring process free to send commands, and keeps each process within its descriptor
 * limit. */
#ifndef WEFT_BENCH_CONN_WORKER_H
#define WEFT_BENCH_CONN_WORKER_H

#include "bench/bench.h"

enum {
    CONN_SESSIONS_MAX = 4000, /* in one process, over ZeroMQ: two descriptors each, and more while
                                   sessions connect */
    CONN_WEBSOCKETS_MAX = 10000, /* as many as a struct weft_context takes */
    CONN_REASONS = 16,           /* enum weft_close_reason, with spare values */
};

/* The job of all processes. A process has the sessions whose number is its own number modulo
 * `processes`. */
struct conn_job {
    const struct bench_settings *settings;
    uint32_t processes;
    uint64_t start_ns; /* on machine_now_ns */
};

struct conn_node {
    char name[BENCH_NAME_BYTES]; /* empty: this and all later entries are unused */
    uint32_t server;             /* the server through which the node was first reached */
    uint32_t opened;
};

enum conn_stage { CONN_OPENING, CONN_HOLDING };

/* All counts so far. Sent after changes, at most five times a second, and at each new stage. The
 * report that begins CONN_HOLDING has a tail: the ids of all open sessions (struct
 * weft_session_id). */
struct conn_report {
    enum conn_stage stage;
    uint32_t begun;                   /* sessions that it tried to open */
    uint32_t opened;                  /* opened at least once */
    uint32_t established;             /* open now */
    uint32_t ended;                   /* evicted by this process (--number) */
    uint32_t abandoned;               /* refused permanently, or out of descriptors */
    uint32_t reopened;                /* opened again after their connection was lost */
    uint32_t resumed;                 /* of these, resumed as the same session */
    uint32_t unanswered;              /* attempts to open that got no answer */
    uint32_t refused[BENCH_OUTCOMES]; /* refused attempts to open, by enum weft_error */
    uint32_t closed[CONN_REASONS];    /* open sessions that ended, by enum weft_close_reason */
    uint32_t closed_b;                /* of these, sessions of half b */
    uint64_t last_opened_ns;          /* on machine_now_ns */
    struct histogram latency;         /* from connecting (with a rate: from when it was due) to
                                         open */
    struct conn_node nodes[BENCH_NODES_MAX];
};

/* Returns how many sessions a client process may have. */
static inline uint32_t conn_worker_sessions_max(const struct bench_settings *settings)
{
    return settings->transport == TRANSPORT_ZMQ ? CONN_SESSIONS_MAX : CONN_WEBSOCKETS_MAX;
}

/* Runs such a process (procs.h). Opens the sessions, holds them until the other end of
 * `commands` is closed, ends them, and reports.
 *   job  a struct conn_job */
int conn_worker_run(const void *job, uint32_t number, int commands, int reports);

#endif
