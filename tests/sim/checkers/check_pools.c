/* check_pools.c - checks a pool of workers after faults have ended. */
#include "tests/sim/checkers/check_pools.h"

#include "tests/sim/checkers/check_scheduling.h"
#include "tests/sim/workloads/movers.h"

static const uint64_t MS = 1000000;

static void set_pool_mode(struct pool_probe *probe, enum worker_mode mode)
{
    for (uint32_t i = 0; i < WORKERS_OF_POOL; i++)
        sim_workers_set_mode(probe->world, &probe->workers->all[i], mode);
}

/* Registers the workers that are not, and gives a concurrency to those that have none. */
static bool register_workers(struct pool_probe *probe)
{
    uint32_t registered = 0;
    probe->slots = 0;
    for (struct worker *worker = probe->workers->all; worker < probe->workers->all + WORKERS;
         worker++) {
        const struct sim_client *record = &probe->clients->all[worker->client];
        if (!pool_probe_is_present(probe, worker->client))
            movers_come(probe->clients, probe->world, worker->client);
        else if (record->held == 0)
            sim_workers_register(probe->workers, probe->world, worker,
                                 (uint16_t)(1 + movers_draw(probe->world, 3)));
        else if (worker->concurrency == 0)
            sim_workers_unregister(probe->workers, probe->world, worker);
        else
            registered += record->asked == 0;
        probe->slots += worker->path == JOB_PATH_POOL ? worker->concurrency : 0;
    }
    return registered == WORKERS;
}

static void gather_workers(struct pool_probe *probe)
{
    movers_come_home(&(struct movers){.clients = probe->clients, .name = "pools"}, probe->world);
    pool_probe_await_that(probe, register_workers, "all workers are registered");
    pool_probe_await_idle(probe);
    world_run_ms(probe->world, KNOWN_MS);
}

/* Waits for the requests after the first `from`, which must all be answered by workers. */
static void await_answers(struct pool_probe *probe, uint32_t from)
{
    pool_probe_await_idle(probe);
    for (uint32_t i = from; i < probe->jobs->count; i++) {
        const struct job *job = &probe->jobs->jobs[i];
        bool may_be_refused = job->ask.timeout_ms < PATIENT_MS;
        if (job->ask.outcome > ERROR_HANDLER_ERROR && !may_be_refused)
            world_fail(probe->world, "pools", "in quiet, job %u ends with %s", i + 1,
                       error_name(job->ask.outcome));
    }
}

/* I144, which check_jobs judges. */
static void use_keys(struct pool_probe *probe)
{
    uint32_t from = probe->jobs->count;
    for (uint32_t client = 0; client < probe->clients->observers; client++) {
        if (!pool_probe_is_present(probe, client))
            continue;
        for (uint32_t key = 1; key <= JOB_KEYS; key++)
            pool_probe_send_jobs(probe, client, 1, JOB_PATH_POOL, key);
        pool_probe_send_jobs(probe, client, 4, JOB_PATH_STICKY, 0);
    }
    await_answers(probe, from);
}

/* Sends one request for each slot of the blocked pool. Returns a worker that is not full then. */
static const struct worker *fill_pool(struct pool_probe *probe, uint32_t client)
{
    const struct worker *unfilled = NULL;
    uint32_t from = probe->jobs->count;
    bool was_unhealthy[WORKERS_OF_POOL];
    for (uint32_t i = 0; i < WORKERS_OF_POOL; i++)
        was_unhealthy[i] = probe->workers->all[i].was_unhealthy;
    set_pool_mode(probe, WORKER_BLOCKED);
    pool_probe_send_jobs(probe, client, probe->slots, JOB_PATH_POOL, 0);
    world_run_ms(probe->world, IDLE_MS);
    for (uint32_t i = 0; i < WORKERS_OF_POOL; i++) {
        struct worker *worker = &probe->workers->all[i];
        worker->was_unhealthy = was_unhealthy[i]; /* no node avoids it for so short a time */
        if (worker->count < worker->concurrency && (unfilled == NULL || !worker->was_unhealthy))
            unfilled = worker;
    }
    set_pool_mode(probe, WORKER_HEALTHY);
    await_answers(probe, from);
    return unfilled;
}

/* I145. Nodes may still avoid a worker that was unhealthy, or that a fault has made seem so. */
static void use_all_slots(struct pool_probe *probe, bool had_faults)
{
    struct world *world = probe->world;
    uint64_t end_ns = world->now_ns + RECOVERY_MS * MS;
    for (uint32_t client = 0; client < probe->clients->observers && !world_has_failed(world);) {
        const struct worker *unfilled =
            pool_probe_is_present(probe, client) ? fill_pool(probe, client) : NULL;
        if (unfilled == NULL)
            client++;
        else if (world->now_ns > end_ns || (!had_faults && !unfilled->was_unhealthy))
            world_fail(world, "pools", "requests from %s wait, but client %u has a free slot",
                       world->nodes[client].name, unfilled->client);
        else
            world_run_ms(world, KNOWN_MS);
    }
}

/* I145. Returns true once all requests have ended. */
static bool check_waiting_jobs(struct pool_probe *probe)
{
    uint64_t since_ns = probe->world->now_ns - IDLE_MS * MS;
    for (uint32_t i = probe->jobs->settled; i < probe->jobs->count; i++) {
        const struct job *job = &probe->jobs->jobs[i];
        if (job->ask.is_over || job->is_started || job->sent_ns > since_ns)
            continue;
        for (uint32_t w = 0; w < WORKERS_OF_POOL; w++) {
            const struct worker *worker = &probe->workers->all[w];
            if (worker->full_ns < since_ns &&
                (job->key == 0 || probe->jobs->owners[job->key - 1] == worker->client))
                world_fail(probe->world, "pools", "job %u waits, but client %u has a free slot",
                           i + 1, worker->client);
        }
    }
    return pool_probe_is_idle(probe);
}

/* Sends about twice what the pool can do, of which a part has keys or is in a hurry. */
static void overload_pool(struct pool_probe *probe)
{
    enum { BURSTS = 10, HURRY_MS = 300 };
    struct world *world = probe->world;
    uint32_t from = probe->jobs->count;
    for (uint32_t i = 0; i < BURSTS && !world_has_failed(world); i++) {
        uint32_t key = movers_draw(world, 4) == 0 ? 1 + movers_draw(world, JOB_KEYS) : 0;
        pool_probe_send_jobs(probe, pool_probe_draw_caller(probe), 2 * probe->slots, JOB_PATH_POOL,
                             key);
        const struct job_options hurried = {.path = JOB_PATH_POOL,
                                            .timeout_ms = 1 + movers_draw(world, HURRY_MS)};
        check_jobs_send(probe->jobs, world, pool_probe_draw_caller(probe), hurried);
        world_run_ms(world, SERVICE_MS);
        if (movers_draw(world, 2) == 0)
            check_jobs_cancel(probe->jobs, world, probe->jobs->count);
    }
    pool_probe_await_that(probe, check_waiting_jobs, "the overload has ended");
    await_answers(probe, from);
}

static bool has_last_ended(struct pool_probe *probe)
{
    return probe->jobs->jobs[probe->jobs->count - 1].ask.is_over;
}

/* I146 */
static void flood_pool(struct pool_probe *probe)
{
    enum { ROUNDS = 20 };
    uint32_t from = probe->jobs->count, flooder = pool_probe_draw_caller(probe),
             other = pool_probe_draw_caller(probe);
    if (flooder == other)
        return;
    uint32_t keyed = movers_draw(probe->world, 3); /* neither, the flood, or the other request */
    for (uint32_t i = 0; i < ROUNDS * probe->slots; i++)
        pool_probe_send_jobs(probe, flooder, 1, JOB_PATH_POOL, keyed == 1 ? 1 + i % JOB_KEYS : 0);
    world_run_ms(probe->world, SERVICE_MS);
    pool_probe_send_jobs(probe, other, 1, JOB_PATH_POOL, keyed == 2);
    pool_probe_await_that(probe, has_last_ended, "a request beside a flood has ended");
    uint32_t served = 0;
    for (uint32_t i = from; i < probe->jobs->count; i++)
        served += probe->jobs->jobs[i].ask.is_over;
    if (served > ROUNDS * probe->slots / 2)
        world_fail(probe->world, "pools", "job %u has waited for %u requests of another caller",
                   probe->jobs->count, served);
    await_answers(probe, from);
}

/* I147. The failing worker is the one that the caller's node has just chosen. It keeps its keys. */
static void fail_one_worker(struct pool_probe *probe)
{
    enum { PAUSE_MS = 30, REQUESTS = 100, FAILURES_MAX = 10 };
    uint32_t caller = pool_probe_draw_caller(probe), failures = 0;
    pool_probe_send_jobs(probe, caller, 1, JOB_PATH_POOL, 0);
    await_answers(probe, probe->jobs->count - 1);
    struct worker *worker =
        sim_workers_find(probe->workers, probe->jobs->jobs[probe->jobs->count - 1].ask.handler);
    if (world_has_failed(probe->world))
        return;
    sim_workers_set_mode(probe->world, worker, WORKER_FAILING);
    for (uint32_t i = 0; i < 2 * REQUESTS; i++) {
        pool_probe_send_jobs(probe, caller, 1, JOB_PATH_POOL, 0);
        world_run_ms(probe->world, PAUSE_MS);
    }
    pool_probe_await_idle(probe);
    for (uint32_t i = probe->jobs->count - REQUESTS; i < probe->jobs->count; i++)
        failures += probe->jobs->jobs[i].ask.handler == worker->client;
    if (failures > FAILURES_MAX)
        world_fail(probe->world, "pools", "after 3 s, the failing client %u gets %u of %d requests",
                   worker->client, failures, REQUESTS);
    use_keys(probe);
    sim_workers_set_mode(probe->world, worker, WORKER_HEALTHY);
}

/* I154. The worker of a key freezes, and later goes on. */
static void freeze_worker(struct pool_probe *probe)
{
    enum { PAUSE_MS = 500, TIMEOUT_MS = 2000, FAILOVER_MS = 10000 };
    struct check_jobs *jobs = probe->jobs;
    struct world *world = probe->world;
    const struct job_options keyed = {.path = JOB_PATH_POOL, .timeout_ms = TIMEOUT_MS, .key = 1};
    uint32_t client = jobs->owners[0];
    jobs->stable_from = 0;
    probe->clients->all[client].is_frozen = true;
    for (uint32_t ms = 0; ms <= FAILOVER_MS; ms += PAUSE_MS) {
        check_jobs_send(jobs, world, pool_probe_draw_caller(probe), keyed);
        world_run_ms(world, PAUSE_MS);
    }
    if (!jobs->jobs[jobs->count - 1].is_started)
        world_fail(world, "pools", "after 10 s, the frozen client %u still has its key", client);
    probe->clients->all[client].is_frozen = false;
    sim_clients_say(probe->clients, world, client, KIND_PONG, 0, NULL, NULL, (struct span){0});
    pool_probe_await_idle(probe);
    world_run_ms(world, KNOWN_MS);
    jobs->stable_from = jobs->count + 1;
    use_keys(probe);
}

/* Drains a worker's node under load. Afterwards, the same sessions must have the same keys. */
static void drain_node(struct pool_probe *probe)
{
    struct world *world = probe->world;
    const struct sim_client *all = probe->clients->all;
    uint32_t node = all[probe->workers->all[0].client].node, visits = 0;
    if (node == 0)
        return; /* the seed of all others */
    for (uint32_t client = probe->clients->observers; client < probe->clients->count; client++)
        visits += all[client].visit;
    probe->jobs->stable_from = 0;
    probe->jobs->is_calm = false;
    pool_probe_send_jobs(probe, pool_probe_draw_caller(probe), 4 * probe->slots, JOB_PATH_POOL, 0);
    world_drain(world, node);
    for (uint32_t ms = 0; world->nodes[node].core != NULL && !world_has_failed(world);
         ms += SERVICE_MS) {
        if (ms > WORLD_DRAIN_MS + KNOWN_MS)
            world_fail(world, "pools", "%s has not finished its drain", world->nodes[node].name);
        uint32_t key = movers_draw(world, JOB_KEYS + 1);
        pool_probe_send_jobs(probe, pool_probe_draw_caller(probe), 2, JOB_PATH_POOL, key);
        world_run_ms(world, SERVICE_MS);
        register_workers(probe);
    }
    if (world_has_failed(world))
        return;
    world_start(world, node);
    movers_await_node(&(struct movers){.name = "pools"}, world, node);
    gather_workers(probe);
    for (uint32_t client = probe->clients->observers; client < probe->clients->count; client++)
        visits -= all[client].visit;
    if (visits != 0)
        check_jobs_forget_keys(probe->jobs);
    probe->jobs->owners[JOB_KEYS + node] = 0; /* that observer has a new session */
    probe->jobs->stable_from = probe->jobs->count + 1;
    use_keys(probe);
}

/* I147. The processes of the pool end without a GOODBYE, so their sessions remain for a while. */
static void end_pool(struct pool_probe *probe)
{
    enum { AWAITED_MS = 2000 };
    uint32_t from = probe->jobs->count;
    probe->jobs->stable_from = 0;
    for (uint32_t i = 0; i < WORKERS_OF_POOL; i++)
        sim_clients_break(probe->clients, probe->world, probe->workers->all[i].client, LINE_CLOSED);
    world_run_ms(probe->world, AWAITED_MS + IDLE_MS);
    for (uint32_t client = 0; client < probe->clients->observers; client++)
        if (pool_probe_is_present(probe, client))
            pool_probe_send_jobs(probe, client, 1, JOB_PATH_POOL, 0);
    await_answers(probe, from);
    if (probe->jobs->count > from &&
        probe->world->now_ns > probe->jobs->jobs[from].sent_ns + KNOWN_MS * MS)
        world_fail(probe->world, "pools", "workers that have ended hide their parent path");
}

void check_pools_probe(struct sim_workers *workers, struct world *world, bool had_faults,
                       bool return_at_once)
{
    struct check_jobs *jobs = workers->jobs;
    struct pool_probe probe = {
        .workers = workers, .jobs = jobs, .clients = jobs->clients, .world = world};
    workers->service_ms = SERVICE_MS;
    gather_workers(&probe);
    for (struct worker *worker = workers->all; worker < workers->all + WORKERS; worker++)
        worker->longest_ms[0] = worker->longest_ms[1] = 0;
    check_jobs_forget_keys(jobs);
    jobs->is_calm = true;
    jobs->stable_from = jobs->count + 1;
    use_keys(&probe);
    if (!world_has_failed(world)) {
        use_all_slots(&probe, had_faults);
        overload_pool(&probe);
        flood_pool(&probe);
        check_scheduling_probe(&probe);
    }
    uint32_t choice = world_has_failed(world) ? UINT32_MAX : movers_draw(world, 4);
    if (choice == 0)
        fail_one_worker(&probe);
    else if (choice == 1)
        drain_node(&probe);
    else if (choice == 2 && return_at_once)
        end_pool(&probe);
    else if (choice == 3)
        freeze_worker(&probe);
    jobs->stable_from = 0;
    jobs->is_calm = false;
}
