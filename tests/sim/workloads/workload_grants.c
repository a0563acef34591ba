#include "tests/sim/workloads/concern.h"

/* With --grants, observers write grant records and publish, and visitors are users who subscribe
 * and come back at any node. Half of the seeds require a majority for writes, and a third have
 * topics files, with which nodes restart. In quiet, a node crashes in the middle of revocations. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/check_grants.h"
#include "tests/sim/simulator/disk_topics.h"
#include "tests/sim/workloads/movers.h"

enum {
    WRITE_PERCENT = 20, /* of an observer's alarms */
    REPEAT_PERCENT = 10,
    SUBSCRIBE_PERCENT = 30, /* of a user's alarms, since a denied subscription does not resume */
    STEP_MS = 100,
    BUSY_STEPS = 10,
    SETTLE_MS = 20000, /* adoption, and a few comparisons of heads */
};

/* Only anonymous sessions, the observers, have the role. */
static const struct mesh_permission permissions[] = {
    {WORLD_ROLE, "*"},
    {"*", "read:ch/*{grant.channel}"},
};

struct grants_work {
    struct check_grants check;
    struct movers movers;
};

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct grants_work *work = calloc(1, sizeof *work);
    require(work != NULL);
    work->movers = (struct movers){.clients = clients, .name = "grants"};
    check_grants_init(&work->check, world, faults, clients);
    if (world->subject != SUBJECT_GRANTS)
        return work;
    bool has_idle_spare = world->spare != UINT32_MAX && !faults_is_on(faults, FAULT_NAMESAKE);
    world->auth_chain = "anonymous,allow";
    world->permissions = permissions;
    world->permissions_count = sizeof permissions / sizeof permissions[0];
    if (movers_draw(world, 2) == 0)
        world->min_members = (world->nodes_count - has_idle_spare) / 2 + 1;
    if (movers_draw(world, 3) == 0)
        world->disk_topics = disk_topics_new(world->nodes_count);
    return work;
}

static void destroy(void *state)
{
    struct grants_work *work = state;
    check_grants_clear(&work->check);
    free(work);
}

static void act_as_backend(struct grants_work *work, struct world *world, uint32_t observer)
{
    uint32_t choice = movers_draw(world, 100);
    uint32_t user = movers_draw(world, CHECK_GRANTS_USERS);
    uint8_t channels = (uint8_t)movers_draw(world, CHECK_GRANTS_ALL + 1);
    if (work->movers.clients->all[observer].state != CLIENT_OPEN)
        return;
    check_grants_publish(&work->check, world, observer, movers_draw(world, CHECK_GRANTS_CHANNELS));
    if (choice < WRITE_PERCENT)
        check_grants_write(&work->check, world, observer, user, channels);
    else if (choice < WRITE_PERCENT + REPEAT_PERCENT)
        check_grants_repeat(&work->check, world, observer);
}

static void alarm(void *state, struct world *world, uint32_t client)
{
    struct grants_work *work = state;
    struct sim_clients *clients = work->movers.clients;
    if (client < clients->observers) {
        if (!clients->is_quiet)
            act_as_backend(work, world, client);
        return;
    }
    movers_alarm(clients, world, client);
    if (!clients->is_quiet && movers_draw(world, 100) < SUBSCRIBE_PERCENT)
        check_grants_subscribe(&work->check, world, client);
}

/* ---- in quiet --------------------------------------------------------------------------------*/

static uint32_t count_nodes(const struct world *world, bool are_apart)
{
    uint32_t count = 0;
    for (uint32_t node = 0; node < world->nodes_count; node++)
        count += world_is_running(world, node) && world->nodes[node].is_apart == are_apart;
    return count;
}

static void await_convergence(struct grants_work *work, struct world *world)
{
    const char *difference = "";
    for (uint32_t ms = 0; ms < SETTLE_MS && difference != NULL && !world_has_failed(world);
         ms += STEP_MS) {
        check_grants_list(&work->check, world);
        world_run_ms(world, STEP_MS);
        difference = check_grants_difference(&work->check, world);
    }
    if (difference != NULL && !world_has_failed(world))
        world_fail(world, "grants", "in quiet, %s", difference);
}

/* Grants everything, and requires that writes succeed and that every user receives something. */
static void await_access(struct grants_work *work, struct world *world)
{
    struct sim_clients *clients = work->movers.clients;
    struct check_grants *check = &work->check;
    uint64_t since_ns = world->now_ns;
    uint32_t wanted[CHECK_GRANTS_USERS];
    for (uint32_t user = 0; user < CHECK_GRANTS_USERS; user++)
        wanted[user] = check->newest[user] + 1;
    for (uint32_t ms = 0; ms < SETTLE_MS && !world_has_failed(world); ms += STEP_MS) {
        uint32_t observer = movers_draw_node(world, UINT32_MAX), missing = 0;
        movers_come_home(&work->movers, world);
        for (uint32_t user = 0; user < CHECK_GRANTS_USERS; user++) {
            missing += check->acknowledged[user] < wanted[user];
            if (check->acknowledged[user] < wanted[user] && observer != UINT32_MAX)
                check_grants_write(check, world, observer, user, CHECK_GRANTS_ALL);
        }
        for (uint32_t client = clients->observers; client < clients->count; client++) {
            missing += check->received_ns[client] < since_ns;
            check_grants_subscribe(check, world, client);
        }
        if (missing == 0)
            return;
        if (observer != UINT32_MAX)
            check_grants_publish(check, world, observer, movers_draw(world, CHECK_GRANTS_CHANNELS));
        world_run_ms(world, STEP_MS);
    }
    if (!world_has_failed(world))
        world_fail(world, "grants", "in quiet, a write fails or a user lacks granted access");
}

static void be_busy(struct grants_work *work, struct world *world)
{
    struct sim_clients *clients = work->movers.clients;
    for (uint32_t i = 0; i < BUSY_STEPS; i++) {
        world_run_ms(world, STEP_MS);
        for (uint32_t client = 0; client < clients->count; client++) {
            if (client < clients->observers)
                act_as_backend(work, world, client);
            else
                movers_come(clients, world, client);
        }
    }
    world_run_ms(world, movers_draw(world, 3));
}

/* The others keep running, so even the restarted node must honor every revocation. */
static void restart_node(struct grants_work *work, struct world *world)
{
    uint32_t node = movers_draw_node(world, UINT32_MAX);
    if (node == UINT32_MAX || count_nodes(world, false) < 2 || count_nodes(world, true) > 0)
        return;
    check_grants_cover_all(&work->check, true);
    be_busy(work, world);
    faults_disturb(world, true);
    world_crash(world, node);
    if (movers_draw(world, 2) == 0)
        be_busy(work, world);
    world_start(world, node);
    be_busy(work, world);
    movers_await_node(&work->movers, world, node);
    faults_disturb(world, false);
    be_busy(work, world);
    await_convergence(work, world);
    check_grants_cover_all(&work->check, false);
}

static void set_cut(struct world *world, uint32_t a, uint32_t b, bool is_cut)
{
    (is_cut ? world_cut : world_mend)(world, a, b);
    (is_cut ? world_cut : world_mend)(world, b, a);
}

static void set_isolated(struct world *world, uint32_t node, bool is_cut)
{
    for (uint32_t other = 0; other < world->nodes_count; other++)
        if (other != node)
            set_cut(world, node, other, is_cut);
}

/* A minority keeps its users through a short cut, which ends soon after it has noticed. It
 * disconnects them in a long one. */
static void run_isolated(struct world *world, uint32_t node)
{
    enum { LONG_CUT_MS = 20000, EARLIEST_MS = 500, POLL_MS = 100 };
    bool is_short = world->seed % 2 == 0;
    world_run_ms(world, EARLIEST_MS);
    for (uint32_t ms = EARLIEST_MS; ms < LONG_CUT_MS; ms += POLL_MS) {
        const struct core *core = world->nodes[node].core;
        if (is_short && (core == NULL || mesh_lacks_members(core_mesh(core))))
            return;
        world_run_ms(world, POLL_MS);
    }
}

/* With --flap, an isolated node misses revocations, and then reaches one peer for a moment. It may
 * receive later values without the revocations, so its grants must stay suspended afterwards. */
static void flap_link(struct grants_work *work, struct world *world)
{
    enum { CONTACT_MS = 30, REDIAL_MS = 60000, REVOCATION_MS = 4000 };
    struct sim_clients *clients = work->movers.clients;
    uint32_t node = clients->all[clients->observers].node;
    uint32_t writer = movers_draw_node(world, node), peer = movers_draw_node(world, node);
    if (peer == UINT32_MAX || count_nodes(world, true) > 0)
        return;
    faults_disturb(world, true);
    set_isolated(world, node, true);
    world_run_ms(world, REVOCATION_MS);
    for (uint32_t user = 0; user < CHECK_GRANTS_USERS; user++)
        check_grants_write(&work->check, world, writer, user, 0);
    world_run_ms(world, BUSY_STEPS * STEP_MS);
    run_isolated(world, node);
    set_cut(world, node, peer, false);
    for (uint32_t ms = 0; ms < REDIAL_MS && views_at(world->views, node, peer)->state != VIEW_ALIVE;
         ms++)
        world_run_ms(world, 1);
    world_run_ms(world, movers_draw(world, CONTACT_MS));
    set_cut(world, node, peer, true);
    run_isolated(world, node);
    check_grants_subscribe(&work->check, world, clients->observers);
    world_run_ms(world, STEP_MS);
    set_isolated(world, node, false);
    (void)world_run_until(world, world_agrees, REDIAL_MS);
    await_convergence(work, world);
    faults_disturb(world, false);
}

static void probe(void *state, struct world *world)
{
    struct grants_work *work = state;
    if (count_nodes(world, false) < world->min_members)
        return; /* only a minority was healed, which neither adopts entries nor grants access */
    await_convergence(work, world);
    await_access(work, world);
    if (!world_has_failed(world))
        (world->flaps ? flap_link : restart_node)(work, world);
}

const struct concern workload_grants = {
    .subjects = SUBJECT_BIT(SUBJECT_GRANTS),
    .create = create,
    .destroy = destroy,
    .alarm = alarm,
    .probe = probe,
};
