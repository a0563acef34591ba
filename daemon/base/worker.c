#include "daemon/base/worker.h"

#include <czmq.h>
#include <sodium.h>
#include <sys/resource.h>

/* Below the event loop, but with half its share of a busy core. At 10 the share is a tenth, and on
 * a loaded machine logins time out before their password is hashed. */
enum { WORKER_NICENESS = 3 };

/* A message in the pipe is one byte: a job's index, or this. */
enum { WORKER_STOP = WORKER_JOBS_MAX };

static bool send_index(void *pipe, uint8_t index)
{
    return TEMP_FAILURE_RETRY(zmq_send(zsock_resolve(pipe), &index, 1, 0)) == 1;
}

static bool receive_index(void *pipe, uint8_t *index, int flags)
{
    return TEMP_FAILURE_RETRY(zmq_recv(zsock_resolve(pipe), index, 1, flags)) == 1;
}

/* Runs in the thread: receives a job's index, runs the job, and sends the index back. */
static void *worker_run(void *worker_in)
{
    struct worker *worker = worker_in;
    uint8_t index = 0;
    if (worker->name != NULL)
        (void)pthread_setname_np(pthread_self(), worker->name);
    if (worker->is_nice)
        (void)setpriority(PRIO_PROCESS, 0, WORKER_NICENESS); /* of this thread alone, on Linux */
    zsock_signal(worker->thread_pipe, 0);
    while (receive_index(worker->thread_pipe, &index, 0) && index != WORKER_STOP) {
        worker->handoffs++;
        worker->work(worker->jobs + index * worker->bytes);
        worker->handoffs++;
        (void)send_index(worker->thread_pipe, index);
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
    (void)send_index(worker->pipe, WORKER_STOP);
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
    uint8_t index = (uint8_t)((size_t)((const uint8_t *)job - worker->jobs) / worker->bytes);
    worker->handoffs++;
    return worker->is_in_progress[index] = send_index(worker->pipe, index);
}

void *worker_next_done(struct worker *worker)
{
    uint8_t index = 0;
    if (!receive_index(worker->pipe, &index, ZMQ_DONTWAIT))
        return NULL;
    worker->handoffs++;
    worker->is_in_progress[index] = false;
    return worker->jobs + index * worker->bytes;
}

void *worker_await(struct worker *worker, uint32_t ms)
{
    void *job = worker_next_done(worker);
    for (uint32_t waited = 0; job == NULL && waited < ms; waited++) {
        (void)usleep(1000);
        job = worker_next_done(worker);
    }
    return job;
}
