/* pool_workers.c - runs a pool's workers, whose jobs are timers. */
#include "bench/pool_workers.h"

#include <stdio.h>
#include <stdlib.h>

#include "bench/call_options.h"
#include "bench/draw.h"
#include "bench/ledger.h"
#include "bench/machine.h"
#include "bench/pool_model.h"
#include "bench/procs.h"
#include "bench/timers.h"

static const uint64_t OPENING_NS = 20000000000;

enum { KEY_MOVED = UINT16_MAX };

struct job {
    TAILQ_ENTRY(job) entry;
    struct pool_worker *worker;
    struct payload payload;
    struct pool_reply reply;
};

TAILQ_HEAD(jobs, job);

/* One session. A worker and the successor that replaces it have the same link.number. */
struct pool_worker {
    struct pool_link link;
    struct workers *workers;
    struct jobs waiting;
    uint32_t running;
};

struct workers {
    struct pool_side *side;
    const struct bench_settings *settings;
    struct pool_worker *all; /* the pool, then the successors */
    uint32_t opened;
    struct timers running; /* the ends of the jobs */
    struct ledger ledger;
    uint16_t *owners; /* by affinity key: 0, its worker's number + 1, or KEY_MOVED; NULL: no keys */
};

/* ---- jobs ---- */

static void respond(const struct job *job, bool is_failure)
{
    struct pool_side *side = job->worker->link.side;
    uint32_t bytes = side->worker.settings->size_bytes;
    payload_write(&job->payload, side->buffer, bytes);
    side->driver->respond(&job->worker->link, &job->reply, side->buffer, bytes, is_failure);
}

static void record_key(struct workers *workers, uint32_t worker, uint64_t number)
{
    uint16_t *owner = &workers->owners[call_options_key_index(workers->settings, number)];
    if (*owner == 0) {
        *owner = (uint16_t)(worker + 1);
        workers->side->stats->keys[worker]++;
    } else if (*owner != worker + 1 && *owner != KEY_MOVED) {
        *owner = KEY_MOVED;
        workers->side->stats->moved_keys++;
    }
}

/* Counts the start of a job, and returns whether it fails. */
static bool execute(const struct pool_worker *worker, const struct payload *payload,
                    uint64_t now_ns)
{
    struct workers *workers = worker->workers;
    const struct bench_settings *settings = workers->settings;
    uint64_t start_ns = workers->side->stats->start_ns;
    if (start_ns == 0 || payload->from_ns < start_ns + settings->warmup_ns)
        return false;
    pool_stats_execution(workers->side->stats, settings, worker->link.number,
                         payload->from_ns - start_ns, now_ns - start_ns);
    if (workers->owners != NULL)
        record_key(workers, worker->link.number, payload->sequence);
    return worker->link.number < settings->pool.failing &&
           draw_uniform(settings->seed, DRAW_FAILURE, payload->sequence) <
               settings->pool.failure_share;
}

static void start_waiting(struct pool_worker *worker, uint64_t now_ns)
{
    struct workers *workers = worker->workers;
    struct job *job = TAILQ_FIRST(&worker->waiting);
    while (job != NULL && worker->running < workers->settings->pool.jobs) {
        struct job *next = TAILQ_NEXT(job, entry);
        TAILQ_REMOVE(&worker->waiting, job, entry);
        if (execute(worker, &job->payload, now_ns)) {
            respond(job, true);
            free(job);
        } else {
            uint64_t service_ns = pool_model_service_ns(workers->settings, job->payload.sequence);
            timers_add(&workers->running, now_ns + service_ns, job);
            worker->running++;
        }
        job = next;
    }
}

void pool_workers_on_request(struct pool_link *link, const struct pool_reply *reply,
                             const void *data, size_t bytes)
{
    struct pool_worker *worker = (void *)link;
    struct workers *workers = worker->workers;
    const struct pool_driver *driver = link->side->driver;
    struct bench_checks *checks = &link->side->report.tally.checks;
    struct payload payload;
    bool is_intact = payload_read(data, bytes, &payload) && payload.run == workers->settings->seed;
    checks->corrupt += !is_intact;
    if (!is_intact || payload.sequence == 0) {
        driver->respond(link, reply, data, bytes, false);
        return;
    }
    checks->duplicate += ledger_admit(&workers->ledger, 0, 0, payload.sequence) == TALLY_DUPLICATE;
    if (workers->settings->pool.service_ns == 0) {
        driver->respond(link, reply, data, bytes, execute(worker, &payload, machine_now_ns()));
        return;
    }
    struct job *job = procs_require(malloc(sizeof *job));
    *job = (struct job){.worker = worker, .payload = payload, .reply = *reply};
    TAILQ_INSERT_TAIL(&worker->waiting, job, entry);
    start_waiting(worker, machine_now_ns());
}

void pool_workers_on_cancelled(struct pool_link *link, uint64_t responder)
{
    struct pool_worker *worker = (void *)link;
    struct job *job = TAILQ_FIRST(&worker->waiting);
    while (job != NULL && job->reply.responder != responder)
        job = TAILQ_NEXT(job, entry);
    if (job == NULL || link->is_closed)
        return;
    TAILQ_REMOVE(&worker->waiting, job, entry);
    respond(job, true); /* frees the slot, if it has one */
    free(job);
}

/* Finishes the jobs that are due. Returns when the next one is, or 0 if any were finished. */
static uint64_t finish_due(struct workers *workers, uint64_t now_ns)
{
    if (timers_next_ns(&workers->running) > now_ns)
        return timers_next_ns(&workers->running);
    while (timers_next_ns(&workers->running) <= now_ns) {
        struct job *job = timers_take(&workers->running);
        struct pool_worker *worker = job->worker;
        worker->running--;
        respond(job, false);
        free(job);
        start_waiting(worker, now_ns);
    }
    return 0;
}

/* ---- sessions ---- */

static void open_next(struct workers *workers)
{
    const struct bench_settings *settings = workers->settings;
    uint32_t number = workers->opened % settings->pool.workers, server = 0;
    if (settings->route == ROUTE_MIXED)
        server = number % settings->servers_count;
    else if (settings->route == ROUTE_REMOTE)
        server = 1 + number % (settings->servers_count - 1);
    struct pool_worker *worker = &workers->all[workers->opened++];
    *worker = (struct pool_worker){
        .link = {.side = workers->side, .number = number, .server = server, .is_worker = true},
        .workers = workers};
    TAILQ_INIT(&worker->waiting);
    workers->side->driver->open(&worker->link);
}

/* Replaces one worker at a time: opens its successor, and shuts it down once that is registered.
 * Returns when to continue at the latest. */
static uint64_t replace_due(struct workers *workers, uint64_t now_ns)
{
    const struct bench_pool *pool = &workers->settings->pool;
    struct pool_side *side = workers->side;
    uint32_t next = side->stats->replaced;
    if (pool->replace_ns == 0 || next == pool->workers)
        return UINT64_MAX;
    uint64_t due_ns = side->start_ns + workers->settings->warmup_ns + (next + 1) * pool->replace_ns;
    if (workers->opened == pool->workers + next) {
        if (due_ns > now_ns)
            return due_ns;
        open_next(workers);
        return 0;
    }
    if (!workers->all[pool->workers + next].link.is_ready) {
        if (now_ns > due_ns + OPENING_NS) {
            fprintf(stderr, "weftbench: a new worker was not registered within 20 s\n");
            side->has_failed = true;
        }
        return UINT64_MAX;
    }
    side->driver->shut_down(&workers->all[next].link);
    side->stats->replaced++;
    return 0;
}

static bool open_pool(struct workers *workers)
{
    struct pool_side *side = workers->side;
    uint64_t deadline_ns = machine_now_ns() + OPENING_NS;
    while (workers->opened < workers->settings->pool.workers)
        open_next(workers);
    for (uint32_t ready = 0; ready < workers->opened && !side->has_failed;) {
        if (workers->all[ready].link.is_ready) {
            ready++;
        } else if (machine_now_ns() >= deadline_ns) {
            fprintf(stderr, "weftbench: the workers were not registered within 20 s\n");
            return false;
        } else if (worker_poll(&side->worker, deadline_ns)) {
            return false;
        }
    }
    return !side->has_failed;
}

static bool serve(struct workers *workers)
{
    struct pool_side *side = workers->side;
    const struct bench_pool *pool = &workers->settings->pool;
    while (!side->worker.is_ending) {
        if (pool->replace_ns == 0 || side->stats->replaced == pool->workers)
            side->report.stage = WORKER_DONE; /* the run ends when the callers are done, too */
        uint64_t now_ns = machine_now_ns();
        uint64_t job_ns = finish_due(workers, now_ns), replace_ns = replace_due(workers, now_ns);
        side->worker.is_ending =
            worker_poll(&side->worker, job_ns < replace_ns ? job_ns : replace_ns);
        if (side->has_failed || !worker_send_report_if_due(&side->worker))
            return false;
    }
    return worker_finish(&side->worker);
}

static void clear_workers(struct workers *workers)
{
    for (uint32_t i = 0; i < workers->opened; i++) {
        struct pool_worker *worker = &workers->all[i];
        worker->link.is_closed = true;
        workers->side->driver->close(&worker->link);
        for (struct job *job = TAILQ_FIRST(&worker->waiting), *next; job != NULL; job = next) {
            next = TAILQ_NEXT(job, entry);
            free(job);
        }
    }
    while (workers->running.count > 0)
        free(timers_take(&workers->running));
    timers_clear(&workers->running);
    ledger_clear(&workers->ledger);
    free(workers->owners);
    free(workers->all);
}

bool pool_workers_run(struct pool_side *side)
{
    const struct bench_settings *settings = side->worker.settings;
    uint32_t sessions = settings->pool.workers * (settings->pool.replace_ns > 0 ? 2 : 1);
    struct workers workers = {.side = side,
                              .settings = settings,
                              .all = procs_require(calloc(sessions, sizeof *workers.all))};
    if (settings->affinity != NULL)
        workers.owners = procs_require(calloc(settings->keys + 1, sizeof *workers.owners));
    if (!timers_init(&workers.running, (size_t)sessions * settings->pool.jobs) ||
        !ledger_init(&workers.ledger, SHAPE_PAIRS, 1, 1))
        perror("weftbench");
    else if (side->driver->prepare(side, sessions) && open_pool(&workers))
        side->start_ns = worker_start_await(&side->worker);
    bool has_run = side->start_ns != 0 && serve(&workers);
    clear_workers(&workers);
    return has_run;
}
