#include "daemon/base/worker.h"

#include <czmq.h>
#include <sodium.h>
#include <sys/resource.h>

/* Below the event loop, but with half its share of a busy core. At 10 the share is a tenth, and on
 * a loaded machine logins time out before their password is hashed. */
enum { WORKER_NICENESS = 3 };

/* Runs in the thread: receives a job's index, runs the job, and sends the index back. */
static void *worker_run(void *worker_in)
{
    struct worker *worker = worker_in;
    zsock_t *pipe = worker->thread_pipe;
    if (worker->is_nice)
        (void)setpriority(PRIO_PROCESS, 0, WORKER_NICENESS); /* of this thread alone, on Linux */
    zsock_signal(pipe, 0);
    for (;;) {
        char *command = NULL;
        uint32_t number = 0;
        int taken = (int)TEMP_FAILURE_RETRY(zsock_recv(pipe, "s4", &command, &number));
        bool is_job = taken == 0 && command != NULL && streq(command, "WORK");
        zstr_free(&command);
        if (!is_job)
            break;
        if (atomic_load_explicit(&worker->is_submitted[number], memory_order_acquire)) {
            worker->work(worker->jobs + number * worker->bytes);
            atomic_store_explicit(&worker->is_submitted[number], false, memory_order_release);
        }
        zsock_send(pipe, "4", number);
    }
    return NULL;
}

static void close_pipe(struct worker *worker)
{
    zsock_t *pipe = worker->pipe, *thread_pipe = worker->thread_pipe;
    zsock_destroy(&pipe);
    zsock_destroy(&thread_pipe);
    worker->pipe = worker->thread_pipe = NULL;
}

/* A zactor would not do: its thread is detached, so the destructors of its thread-local data could
 * race with OpenSSL's exit handler, which frees the same data. */
bool worker_open(struct worker *worker, struct poller *poller, enum poller_source source)
{
    zsock_t *thread_pipe = NULL;
    worker->pipe = zsys_create_pipe(&thread_pipe);
    worker->thread_pipe = thread_pipe;
    if (worker->pipe == NULL)
        return false;
    if (pthread_create(&worker->thread, NULL, worker_run, worker) != 0) {
        close_pipe(worker);
        return false;
    }
    (void)zsock_wait(worker->pipe);
    return poller_add(poller, zsock_fd(worker->pipe), source, 0);
}

void worker_clear(struct worker *worker)
{
    if (worker->pipe == NULL)
        return;
    (void)TEMP_FAILURE_RETRY(zstr_send(worker->pipe, "STOP"));
    (void)pthread_join(worker->thread, NULL);
    close_pipe(worker);
}

void *worker_idle_job(struct worker *worker)
{
    uint32_t at = 0;
    if (worker->jobs == NULL)
        worker->jobs = sodium_allocarray(worker->count, worker->bytes);
    if (worker->jobs == NULL)
        return NULL;
    while (at < worker->count && worker->is_in_progress[at])
        at++;
    return at == worker->count ? NULL : worker->jobs + at * worker->bytes;
}

bool worker_submit(struct worker *worker, const void *job)
{
    uint32_t number = (uint32_t)((size_t)((const uint8_t *)job - worker->jobs) / worker->bytes);
    atomic_store_explicit(&worker->is_submitted[number], true, memory_order_release);
    worker->is_in_progress[number] = zsock_send(worker->pipe, "s4", "WORK", number) == 0;
    return worker->is_in_progress[number];
}

void *worker_next_done(struct worker *worker, bool *is_done)
{
    uint32_t number = 0;
    while ((poller_socket_events(zsock_resolve(worker->pipe)) & ZMQ_POLLIN) != 0) {
        if (zsock_recv(worker->pipe, "4", &number) != 0)
            continue;
        worker->is_in_progress[number] = false;
        *is_done = !atomic_load_explicit(&worker->is_submitted[number], memory_order_acquire);
        return worker->jobs + number * worker->bytes;
    }
    return NULL;
}

void *worker_await(struct worker *worker, uint32_t ms, bool *is_done)
{
    void *job = worker_next_done(worker, is_done);
    for (uint32_t waited = 0; job == NULL && waited < ms; waited++) {
        (void)usleep(1000);
        job = worker_next_done(worker, is_done);
    }
    return job;
}
