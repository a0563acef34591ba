#include "tests/sim/workloads/concern.h"

/* With --limits sessions may make few calls a second. Some clients ask for many at once, some for
 * one after the other, some seldom. They lose their lines and come back at any node.
 * While checkers ask the nodes, there are no limits. So they change in the midst of a run, as when
 * an operator changes them. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/check_limits.h"
#include "tests/sim/simulator/loop.h"
#include "tests/sim/workloads/movers.h"

enum {
    COUNTING_PERCENT = 25, /* of the seeds have limits that only count */
    STEPS = 4,
    ASK_MS = 3000,
    SELDOM_MS = 1000,
    GREEDY_PERCENT = 5, /* of the steps */
    GREEDY_TIMES = 3,
    BREAK_PERMILLE = 20,
};

struct limits_work {
    bool are_limited;
    struct check_limits check;
    struct movers movers;
};

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct limits_work *work = calloc(1, sizeof *work);
    require(work != NULL);
    work->movers = (struct movers){
        .clients = clients, .name = "limits", .check = &work->check, .lacks = check_limits_lacks};
    check_limits_init(&work->check, world, faults, clients);
    return work;
}

static void destroy(void *state)
{
    struct limits_work *work = state;
    check_limits_clear(&work->check);
    free(work);
}

static void set_limits(struct limits_work *work, struct world *world, bool are_limited)
{
    static const uint32_t rates[] = {5, 10, 30};
    uint32_t calls = rates[movers_draw(world, sizeof rates / sizeof rates[0])];
    world->rate.calls = are_limited ? calls : 0;
    world->only_counts_rates = movers_draw(world, 100) < COUNTING_PERCENT;
    work->are_limited = are_limited;
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        world->nodes[node].config.rate = world->rate;
        world->nodes[node].config.only_counts_rates = world->only_counts_rates;
        if (world_is_running(world, node) && !world_is_paused(world, node))
            loop_tell(world, node, &(struct mesh_input){.type = MESH_RECONFIGURED});
    }
}

/* Called every MOVERS_STEP_MS. One client asks for many at once, the next for one after the other,
 * the third seldom. */
static void ask(struct limits_work *work, struct world *world, uint32_t client)
{
    uint32_t calls = 0, habit = client % 3;
    bool is_free = work->check.all[client].open == 0;
    if (habit == 0 && movers_draw(world, 100) < GREEDY_PERCENT)
        calls = 1 + movers_draw(world, GREEDY_TIMES * world->rate.calls);
    else if (habit == 1)
        calls = is_free;
    else if (habit == 2)
        calls = is_free && movers_draw(world, SELDOM_MS / MOVERS_STEP_MS) == 0;
    while (calls-- > 0)
        check_limits_ask(&work->check, world, client);
}

static void alarm(void *state, struct world *world, uint32_t client)
{
    struct limits_work *work = state;
    bool is_quiet = work->movers.clients->is_quiet;
    bool are_wanted = !is_quiet || work->check.is_strict;
    if (work->are_limited != are_wanted)
        set_limits(work, world, are_wanted);
    if (client < work->movers.clients->observers)
        return;
    movers_alarm(work->movers.clients, world, client);
    if (!is_quiet)
        ask(work, world, client);
}

/* ---- in quiet --------------------------------------------------------------------------------*/

/* Lets all ask for a while. Clients without a line come to any node. */
static void ask_on(struct limits_work *work, struct world *world, uint32_t break_permille)
{
    struct sim_clients *clients = work->movers.clients;
    for (uint32_t ms = 0; ms < ASK_MS && !world_has_failed(world); ms += MOVERS_STEP_MS) {
        for (uint32_t client = clients->observers; client < clients->count; client++) {
            ask(work, world, client);
            if (clients->all[client].state == CLIENT_OPEN &&
                movers_draw(world, 1000) < break_permille)
                sim_clients_break(clients, world, client,
                                  (enum line_break)movers_draw(world, LINE_BREAKS));
            else
                movers_come(clients, world, client);
        }
        world_run_ms(world, MOVERS_STEP_MS);
    }
}

static void stay(struct limits_work *work, struct world *world)
{
    ask_on(work, world, 0);
}

static void move(struct limits_work *work, struct world *world)
{
    ask_on(work, world, BREAK_PERMILLE);
}

static void lose_node(struct limits_work *work, struct world *world)
{
    uint32_t node = movers_draw_node(world, UINT32_MAX);
    if (movers_draw_node(world, node) == UINT32_MAX)
        return;
    world_crash(world, node);
    ask_on(work, world, 0);
    world_start(world, node);
    movers_await_node(&work->movers, world, node);
}

static void probe(void *state, struct world *world)
{
    static void (*const steps[])(struct limits_work *, struct world *) = {stay, move, lose_node};
    struct limits_work *work = state;
    movers_await(&work->movers, world, "in quiet");
    set_limits(work, world, true);
    check_limits_set_strict(&work->check, world, true);
    for (int i = 0; i < STEPS && !world_has_failed(world); i++) {
        steps[movers_draw(world, sizeof steps / sizeof steps[0])](work, world);
        movers_await(&work->movers, world, "after it asked");
    }
    check_limits_set_strict(&work->check, world, false);
    set_limits(work, world, false);
}

const struct concern workload_limits = {
    .subjects = SUBJECT_BIT(SUBJECT_LIMITS),
    .create = create,
    .destroy = destroy,
    .alarm = alarm,
    .probe = probe,
};
