/* worker.h - a background thread for blocking work: password and token checks, DNS, file writes.
 * Memory: the caller frees the jobs. A job belongs to the thread while it is in progress, and the
 * struct must not move while the thread runs. */
#ifndef WEFT_DAEMON_BASE_WORKER_H
#define WEFT_DAEMON_BASE_WORKER_H

#include <pthread.h>
#include <stdatomic.h>

#include "daemon/base/poller.h"

enum { WORKER_JOBS_MAX = 64 };

struct worker {
    pthread_t thread;
    void *pipe, *thread_pipe; /* zsock_t: the two ends; NULL without a thread */
    void (*work)(void *job);
    uint8_t *jobs; /* `count` of them, each of `bytes` bytes; NULL: not needed so far */
    size_t bytes;
    uint32_t count;
    bool is_nice;     /* runs at a low priority */
    const char *name; /* of the thread, or NULL */
    bool is_in_progress[WORKER_JOBS_MAX];
    /* Each side increments it when it gives or takes a job. The pipe orders their accesses too, but
     * sanitizers cannot see that. */
    atomic_uint handoffs;
};

/* Starts the thread; work, bytes, count and is_nice must be set. Call it before any port is open:
 * czmq aborts without a free descriptor, which a connection flood could cause. Returns false
 * without memory. */
bool worker_open(struct worker *worker, struct poller *poller, enum poller_source source);

/* Ends the thread after its submitted jobs, and joins it. */
void worker_clear(struct worker *worker);

/* Returns an idle job, or NULL. The first call allocates secure memory unless `jobs` is set. */
void *worker_idle_job(struct worker *worker);

/* Submits a job. The send may consume the wakeup for finished jobs, so collect them next. Returns
 * false if the job could not be sent. */
bool worker_submit(struct worker *worker, const void *job);

/* Returns the next finished job, or NULL. */
void *worker_next_done(struct worker *worker);

/* Like worker_next_done, but waits up to `ms`. NULL means that the thread hangs. */
void *worker_await(struct worker *worker, uint32_t ms);

#endif
