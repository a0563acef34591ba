/* sim_workers.c - simulates workers as the client libraries implement them. */
#include "tests/sim/workloads/workers/sim_workers.h"

#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/request.h"
#include "tests/sim/workloads/movers.h"
#include "tests/sim/workloads/speech.h"

static const uint64_t MS = 1000000;

enum {
    SLOW_MS = 1500,
    REJECTED_PERCENT = 5,
    /* A node keeps a slot for at least this long, also if its clock is fast. */
    SLOT_KEPT_MS = REGISTRATION_SLOT_GRACE_MS * 9 / 10,
};

struct worker *sim_workers_find(struct sim_workers *workers, uint32_t client)
{
    uint32_t first = workers->jobs->clients->observers;
    return client >= first && client < first + WORKERS ? &workers->all[client - first] : NULL;
}

void sim_workers_set_mode(struct world *world, struct worker *worker, enum worker_mode mode)
{
    static const char *const names[] = {"healthy", "slow", "failing", "blocked", "hanging"};
    if (worker->mode != mode)
        world_note(world, "worker %u is %s", worker->client, names[mode]);
    worker->mode = mode;
}

/* ---- registering -----------------------------------------------------------------------------*/

static void send_registration(struct sim_workers *workers, struct world *world,
                              const struct worker *worker, enum kind kind)
{
    struct registration registration = {.kind = HANDLER_REQUEST,
                                        .path = span_text(sim_clients_paths[worker->path])};
    if (kind == KIND_REGISTER) {
        registration.concurrency = worker->concurrency;
        registration.hands_back = worker->hands_back;
        registration.is_shared = workers->is_shared;
        registration.is_sticky = worker->path == JOB_PATH_STICKY;
        /* A canary in the pool would idle beside waiting requests, which its checkers forbid. */
        registration.has_share = workers->is_shared && worker == &workers->all[WORKERS_OF_POOL];
        registration.share = registration.has_share ? REGISTRATION_SHARE_ALL / 3 : 0;
    }
    sim_clients_register_as(workers->jobs->clients, world, worker->client, kind, worker->path,
                            &registration);
}

void sim_workers_register(struct sim_workers *workers, struct world *world, struct worker *worker,
                          uint16_t concurrency)
{
    const struct sim_client *record = &workers->jobs->clients->all[worker->client];
    if (record->state != CLIENT_OPEN || record->asked != 0 || record->held != 0)
        return;
    world_note(world, "worker %u at %s has concurrency %u", worker->client,
               world->nodes[record->node].name, concurrency);
    worker->concurrency = concurrency;
    worker->hands_back = concurrency > 0 && movers_draw(world, 4) > 0;
    worker->registration++;
    send_registration(workers, world, worker, KIND_REGISTER);
}

void sim_workers_unregister(struct sim_workers *workers, struct world *world, struct worker *worker)
{
    if (workers->jobs->clients->all[worker->client].held != 0)
        send_registration(workers, world, worker, KIND_UNREGISTER);
}

/* A session that is new or has changed nodes has neither a registration nor requests. */
static void on_open(void *state, struct world *world, uint32_t client)
{
    struct sim_workers *workers = state;
    struct worker *worker = sim_workers_find(workers, client);
    struct sim_client *record = &workers->jobs->clients->all[client];
    (void)world;
    if (worker == NULL || (worker->visit == record->visit && worker->epoch == record->epoch &&
                           worker->node == record->node))
        return;
    worker->was_unhealthy &= worker->visit == record->visit;
    worker->visit = record->visit;
    worker->epoch = record->epoch;
    worker->node = record->node;
    worker->count = 0;
    record->held = 0;
    record->asked = 0;
}

static void on_over(void *state, struct world *world, uint32_t client)
{
    struct worker *worker = sim_workers_find(state, client);
    (void)world;
    if (worker != NULL)
        worker->count = 0;
}

/* ---- serving ---------------------------------------------------------------------------------*/

static void remove_task(struct worker *worker, uint32_t index)
{
    worker->count--;
    memmove(&worker->tasks[index], &worker->tasks[index + 1],
            (worker->count - index) * sizeof *worker->tasks);
}

static uint64_t draw_done_ns(const struct sim_workers *workers, struct world *world,
                             const struct worker *worker, const struct job *job)
{
    if (worker->mode == WORKER_HANGING)
        return UINT64_MAX;
    if (worker->mode == WORKER_FAILING)
        return world->now_ns;
    if (worker->mode == WORKER_SLOW)
        return world->now_ns + movers_draw(world, SLOW_MS + 1) * MS;
    uint64_t ms =
        job->length_ms != 0 ? job->length_ms : movers_draw(world, 2 * workers->service_ms + 1);
    return world->now_ns + ms * worker->slowness * MS;
}

static enum error draw_answer(struct world *world, const struct worker *worker)
{
    if (worker->mode == WORKER_FAILING)
        return ERROR_HANDLER_ERROR;
    return movers_draw(world, 100) < REJECTED_PERCENT ? ERROR_REJECTED : ERROR_OK;
}

static void answer_task(struct sim_workers *workers, struct world *world, struct worker *worker,
                        const struct task *task, enum error outcome)
{
    struct response response = {.outcome = (uint16_t)outcome};
    if (task->done_ns != 0) {
        uint32_t ms = (uint32_t)((world->now_ns - task->started_ns) / MS),
                 *longest = worker->longest_ms;
        longest[1] = ms > longest[0] ? longest[0] : ms > longest[1] ? ms : longest[1];
        longest[0] = ms > longest[0] ? ms : longest[0];
    }
    if (task->done_ns != 0 && worker->hands_back) {
        response.run_us = (uint32_t)((world->now_ns - task->started_ns) / 1000 + 1);
        response.wait_us = (uint32_t)((task->started_ns - task->received_ns) / 1000);
    }
    check_jobs_answer(workers->jobs, world, worker->client, task->correlation, task->number,
                      response);
}

/* Makes the nested request of a job that has done its own work. Returns whether it still waits. */
static bool awaits_child(struct sim_workers *workers, struct world *world,
                         const struct worker *worker, struct task *task)
{
    struct check_jobs *jobs = workers->jobs;
    uint32_t nesting = jobs->jobs[task->number - 1].nesting;
    bool has_ended = task->ended_ns <= world->now_ns;
    if (task->child != 0) {
        const struct ask *child = &jobs->jobs[task->child - 1].ask;
        if (has_ended)
            check_jobs_cancel(jobs, world, task->child);
        return !has_ended && !child->is_over && !child->may_be_silent;
    }
    if (nesting == JOB_CALLS_NONE || has_ended ||
        jobs->clients->all[worker->client].state != CLIENT_OPEN)
        return false;
    const struct job_options options = {
        .path = nesting % JOB_NESTING_BASE == JOB_CALLS_STICKY ? JOB_PATH_STICKY : JOB_PATH_POOL,
        .timeout_ms = (uint32_t)((task->ended_ns - world->now_ns) / MS + 1),
        .nesting = nesting / JOB_NESTING_BASE,
        .parent = task->correlation};
    check_jobs_send(jobs, world, worker->client, options);
    task->child = jobs->count;
    return true;
}

/* Returns true if the task is over. */
static bool run_task(struct sim_workers *workers, struct world *world, struct worker *worker,
                     uint32_t index)
{
    struct task *task = &worker->tasks[index];
    bool has_ended = task->ended_ns <= world->now_ns;
    uint64_t grace_ms = task->needs_answer ? REGISTRATION_SLOT_GRACE_MS : 0;
    if (has_ended)
        worker->expired_ns = world->now_ns;
    if (has_ended && world->now_ns >= task->ended_ns + grace_ms * MS)
        return true;
    if (task->done_ns == 0 && (has_ended || task->is_recalled)) {
        answer_task(workers, world, worker, task, has_ended ? ERROR_HANDLER_ERROR : ERROR_MOVED);
        return true;
    }
    if (task->done_ns == 0 && (worker->concurrency == 0 || index < worker->concurrency)) {
        struct job *job = &workers->jobs->jobs[task->number - 1];
        job->is_started = true;
        task->started_ns = world->now_ns;
        task->done_ns = draw_done_ns(workers, world, worker, job);
    }
    if (task->done_ns == 0 || task->done_ns > world->now_ns || worker->mode == WORKER_BLOCKED ||
        awaits_child(workers, world, worker, task))
        return false;
    answer_task(workers, world, worker, task, draw_answer(world, worker));
    return true;
}

static void run_tasks(struct sim_workers *workers, struct world *world, struct worker *worker)
{
    if (workers->jobs->clients->all[worker->client].is_frozen)
        return;
    if (worker->count >= worker->concurrency)
        worker->full_ns = world->now_ns;
    for (uint32_t i = 0; i < worker->count;) {
        if (run_task(workers, world, worker, i))
            remove_task(worker, i);
        else
            i++;
    }
}

void sim_workers_tick(struct sim_workers *workers, struct world *world)
{
    for (struct worker *worker = workers->all; worker < workers->all + WORKERS; worker++) {
        worker->was_unhealthy |= worker->mode != WORKER_HEALTHY;
        speech_gather(workers->jobs->clients, worker->client);
        run_tasks(workers, world, worker);
        speech_end(workers->jobs->clients, world);
    }
}

/* I141. The limit applies to one registration and connection. */
static void check_concurrency(const struct sim_workers *workers, struct world *world,
                              const struct worker *worker)
{
    const struct task *last = &worker->tasks[worker->count - 1];
    uint32_t held = 0;
    for (const struct task *task = worker->tasks; task <= last; task++)
        held += task->line == last->line && task->registration == last->registration &&
                world->now_ns - task->received_ns < SLOT_KEPT_MS * MS;
    if (worker->concurrency != 0 && held > worker->concurrency && !last->may_hand_back)
        fail_unless_forged(workers->jobs->faults, world, "concurrency",
                           "with job %u, client %u holds %u requests, but its concurrency is %u",
                           last->number, worker->client, held, worker->concurrency);
}

static void add_task(struct sim_workers *workers, struct world *world, struct worker *worker,
                     const struct message *message)
{
    struct request request;
    uint32_t number = check_jobs_number(workers->jobs, message);
    if (number == 0 || request_read(message, &request) != ERROR_OK)
        return; /* check_jobs reports it */
    if (worker->count == worker->capacity) {
        worker->capacity = worker->capacity == 0 ? 16 : 2 * worker->capacity;
        worker->tasks = realloc(worker->tasks, worker->capacity * sizeof *worker->tasks);
        require(worker->tasks != NULL);
    }
    worker->tasks[worker->count++] =
        (struct task){.correlation = message->correlation,
                      .number = number,
                      .line = workers->jobs->clients->all[worker->client].line,
                      .registration = worker->registration,
                      .received_ns = world->now_ns,
                      .ended_ns = world->now_ns + request.timeout_ms * MS,
                      .needs_answer = worker->concurrency != 0,
                      .may_hand_back = request.may_hand_back};
    check_concurrency(workers, world, worker);
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct worker *worker = sim_workers_find(state, client);
    if (worker == NULL || (message->kind != KIND_REQUEST && message->kind != KIND_CANCEL))
        return;
    if (message->kind == KIND_REQUEST)
        add_task(state, world, worker, message);
    struct cancel cancel = {};
    if (message->kind == KIND_CANCEL)
        require(schema_decode(&cancel_schema, message->fields, &cancel) == ERROR_OK);
    for (uint32_t i = 0; i < worker->count && message->kind == KIND_CANCEL; i++) {
        struct task *task = &worker->tasks[i];
        if (task->correlation != message->correlation)
            continue;
        task->is_recalled |= cancel.is_recall;
        if (!cancel.is_recall && task->ended_ns > world->now_ns)
            task->ended_ns = world->now_ns;
    }
    run_tasks(state, world, worker);
}

void sim_workers_init(struct sim_workers *workers, struct check_jobs *jobs)
{
    *workers = (struct sim_workers){.jobs = jobs};
    for (uint32_t i = 0; i < WORKERS; i++) {
        workers->all[i].client = jobs->clients->observers + i;
        workers->all[i].slowness = 1;
        workers->all[i].path = i < WORKERS_OF_POOL ? JOB_PATH_POOL
                               : i < WORKERS - 1   ? JOB_PATH_STICKY
                                                   : JOB_PATH_PARENT;
    }
    sim_clients_watch(jobs->clients, (struct sim_clients_watcher){.state = workers,
                                                                  .on_open = on_open,
                                                                  .on_over = on_over,
                                                                  .on_heard = on_heard});
}

void sim_workers_clear(struct sim_workers *workers)
{
    for (uint32_t i = 0; i < WORKERS; i++)
        free(workers->all[i].tasks);
}
