/* workload_workers.c - runs the callers and the worker faults of --workers. */
#include "tests/sim/workloads/concern.h"

/* With --workers, callers on all nodes send requests to pools of workers, steadily and in bursts,
 * and cancel some. Some jobs are long, or call a pool. Workers turn slow, fail and hang. They
 * unregister, leave, end without a GOODBYE, and lose their connections, after which they return to
 * any node. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/check_pools.h"
#include "tests/sim/workloads/movers.h"
#include "tests/sim/workloads/speech.h"

enum {
    BURST_MAX = 40,
    BURST_PERCENT = 6,
    CANCEL_PERCENT = 15,
    STORM_LEAST_MS = 2000, /* a shorter period of load is the cluster's start, and is not probed */
};

struct pools {
    struct check_jobs jobs;
    struct sim_workers workers;
    uint32_t timer;   /* a line without a connection, of which only the alarm is used */
    uint32_t load_ms; /* since the last probe */
    bool is_probing, had_faults;
    bool must_move[WORKERS_VISITORS];
    /* Drawn for each seed. The chances are for each alarm of a visitor. */
    uint32_t service_ms, pause_ms, mode_percent, churn_percent, unlimited_percent, nesting_percent;
    bool return_at_once;
};

/* ---- callers ---------------------------------------------------------------------------------*/

static struct job_options draw_options(const struct pools *pools, struct world *world)
{
    uint32_t path = movers_draw(world, 10), hurry = movers_draw(world, 10);
    struct job_options options = {.path = path < 8   ? JOB_PATH_POOL
                                          : path < 9 ? JOB_PATH_STICKY
                                                     : JOB_PATH_PARENT};
    options.timeout_ms = 20 + movers_draw(world, hurry < 2 ? 300 : hurry < 9 ? 3000 : 15000);
    options.key = movers_draw(world, 4) == 0 ? 1 + movers_draw(world, JOB_KEYS) : 0;
    options.headers = movers_draw(world, 3) == 0 ? pools->jobs.count : 0;
    options.is_idempotent = movers_draw(world, 4) == 0;
    if (movers_draw(world, 100) < pools->nesting_percent)
        options.nesting = movers_draw(world, JOB_NESTING_BASE * JOB_NESTING_BASE);
    if (movers_draw(world, 20) == 0)
        options.length_ms = 10 * pools->service_ms;
    return options;
}

/* Half of the bursts have equal fields, so that they travel as packs. */
static void send_load(struct pools *pools, struct world *world)
{
    struct check_jobs *jobs = &pools->jobs;
    uint32_t client = movers_draw(world, jobs->clients->count - WORKERS);
    client += client >= jobs->clients->observers ? WORKERS : 0;
    if (jobs->clients->all[client].state != CLIENT_OPEN)
        return;
    uint32_t count =
        movers_draw(world, 100) < BURST_PERCENT ? 2 + movers_draw(world, BURST_MAX) : 1;
    bool is_uniform = movers_draw(world, 2) == 0;
    struct job_options options = draw_options(pools, world);
    speech_gather(jobs->clients, client);
    for (uint32_t i = 0; i < count; i++)
        check_jobs_send(jobs, world, client, is_uniform ? options : draw_options(pools, world));
    speech_end(jobs->clients, world);
    if (movers_draw(world, 100) < CANCEL_PERCENT)
        check_jobs_cancel(
            jobs, world,
            jobs->count - movers_draw(world, jobs->count < BURST_MAX ? jobs->count : BURST_MAX));
}

/* ---- visitors --------------------------------------------------------------------------------*/

static void reconnect(struct sim_clients *clients, struct world *world, uint32_t client)
{
    const struct sim_client *record = &clients->all[client];
    const struct world_node *home = &world->nodes[record->node];
    bool is_home_up = world_is_running(world, record->node) && !home->is_apart &&
                      !home->was_told_to_stop && record->node != world->spare;
    if (record->state == CLIENT_APART && is_home_up && movers_draw(world, 3) > 0)
        sim_clients_resume(clients, world, client, record->node);
    else
        movers_come(clients, world, client);
}

static void disturb(struct pools *pools, struct world *world, uint32_t client)
{
    struct sim_clients *clients = pools->jobs.clients;
    struct worker *worker = sim_workers_find(&pools->workers, client);
    uint32_t choice = movers_draw(world, 6);
    if (choice == 0)
        sim_clients_leave(clients, world, client);
    else if (choice == 1)
        sim_clients_vanish(clients, world, client);
    else if (choice < 4 && worker != NULL)
        sim_workers_unregister(&pools->workers, world, worker);
    else
        sim_clients_break(clients, world, client, (enum line_break)movers_draw(world, LINE_BREAKS));
}

static void change_worker(struct pools *pools, struct world *world, struct worker *worker)
{
    bool is_unlimited = movers_draw(world, 100) < pools->unlimited_percent;
    if (movers_draw(world, 100) < pools->mode_percent)
        sim_workers_set_mode(world, worker, (enum worker_mode)movers_draw(world, WORKER_MODES));
    else if (movers_draw(world, 8) == 0)
        sim_workers_set_mode(world, worker, WORKER_HEALTHY);
    sim_workers_register(&pools->workers, world, worker,
                         (uint16_t)(is_unlimited ? 0 : 1 + movers_draw(world, 3)));
}

static void alarm(void *state, struct world *world, uint32_t client)
{
    struct pools *pools = state;
    struct sim_clients *clients = pools->jobs.clients;
    struct worker *worker = sim_workers_find(&pools->workers, client);
    enum client_state now = clients->all[client].state;
    if (client < clients->observers)
        return;
    if (worker != NULL && clients->is_quiet && !pools->is_probing)
        sim_workers_set_mode(world, worker, WORKER_HEALTHY);
    if (now == CLIENT_AWAY || now == CLIENT_APART) {
        if (!pools->is_probing && (now == CLIENT_APART || !clients->is_quiet))
            reconnect(clients, world, client);
    } else if (now != CLIENT_OPEN) {
        movers_alarm(clients, world, client);
    } else if (!clients->is_quiet && movers_draw(world, 100) < pools->churn_percent) {
        disturb(pools, world, client);
    } else if (!clients->is_quiet && worker != NULL) {
        change_worker(pools, world, worker);
    }
}

static void on_hello(void *state, struct world *world, uint32_t client, struct client_hello *hello)
{
    struct pools *pools = state;
    (void)world;
    hello->returns_at_once = pools->return_at_once && client >= pools->jobs.clients->observers;
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct pools *pools = state;
    uint32_t observers = pools->jobs.clients->observers;
    (void)world;
    if (message->kind == KIND_MOVE && client >= observers)
        pools->must_move[client - observers] = true;
}

/* A visitor has only one connection, so it closes that before it resumes its session elsewhere. */
static void leave_draining_nodes(struct pools *pools, struct world *world)
{
    struct sim_clients *clients = pools->jobs.clients;
    for (uint32_t i = 0; i < WORKERS_VISITORS; i++) {
        uint32_t client = clients->observers + i;
        if (pools->must_move[i] && clients->all[client].state == CLIENT_OPEN) {
            uint32_t node = movers_draw_node(world, clients->all[client].node);
            sim_clients_break(clients, world, client, LINE_CLOSED);
            if (node != UINT32_MAX && clients->all[client].state == CLIENT_APART)
                sim_clients_resume(clients, world, client, node);
        }
        pools->must_move[i] = false;
    }
}

/* ---- the concern -----------------------------------------------------------------------------*/

static void on_tick(void *state, struct world *world, uint32_t timer)
{
    struct pools *pools = state;
    leave_draining_nodes(pools, world);
    sim_workers_tick(&pools->workers, world);
    for (uint32_t node = 0; node < world->nodes_count; node++)
        pools->had_faults |= world->nodes[node].is_apart;
    if (!pools->is_probing)
        pools->jobs.is_calm = !pools->had_faults && world_agrees(world);
    if (!pools->jobs.clients->is_quiet) {
        pools->load_ms += WORKERS_TICK_MS;
        if (movers_draw(world, pools->pause_ms) < WORKERS_TICK_MS)
            send_load(pools, world);
    }
    clients_wake_in(world, timer, WORKERS_TICK_MS);
}

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    if (world->subject != SUBJECT_WORKERS)
        return NULL;
    struct pools *pools = calloc(1, sizeof *pools);
    require(pools != NULL);
    check_jobs_init(&pools->jobs, faults, clients);
    sim_workers_init(&pools->workers, &pools->jobs);
    pools->workers.is_shared = movers_draw(world, 3) == 0;
    pools->workers.service_ms = pools->service_ms = 5U << movers_draw(world, 7);
    pools->pause_ms = 20U << movers_draw(world, 3);
    pools->mode_percent = 3 * movers_draw(world, 4);
    pools->churn_percent = 3 * movers_draw(world, 4);
    pools->unlimited_percent = movers_draw(world, 4) == 0 ? 30 : 0;
    pools->nesting_percent = 15 * movers_draw(world, 3);
    pools->return_at_once = movers_draw(world, 4) > 0;
    for (unsigned fault = 0; fault < FAULTS; fault++)
        pools->had_faults |= faults_is_on(faults, (enum fault)fault);
    sim_clients_watch(clients, (struct sim_clients_watcher){
                                   .state = pools, .on_hello = on_hello, .on_heard = on_heard});
    pools->timer =
        clients_add_guests(world, 1, (struct clients_owner){.state = pools, .on_due = on_tick});
    clients_wake_in(world, pools->timer, WORKERS_TICK_MS);
    return pools;
}

static void destroy(void *state)
{
    struct pools *pools = state;
    if (pools != NULL) {
        sim_workers_clear(&pools->workers);
        check_jobs_clear(&pools->jobs);
    }
    free(pools);
}

static void look(void *state, struct world *world)
{
    check_jobs_look(&((struct pools *)state)->jobs, world);
}

static void probe(void *state, struct world *world)
{
    struct pools *pools = state;
    if (pools->load_ms < STORM_LEAST_MS)
        return;
    for (uint32_t i = 0; i < WORKERS; i++)
        sim_workers_set_mode(world, &pools->workers.all[i], WORKER_HEALTHY);
    pools->is_probing = true;
    check_pools_probe(&pools->workers, world, pools->had_faults, pools->return_at_once);
    pools->is_probing = false;
    pools->workers.service_ms = pools->service_ms;
    pools->load_ms = 0;
}

const struct concern workload_workers = {
    .subjects = SUBJECT_BIT(SUBJECT_WORKERS),
    .create = create,
    .destroy = destroy,
    .alarm = alarm,
    .look = look,
    .probe = probe,
};
