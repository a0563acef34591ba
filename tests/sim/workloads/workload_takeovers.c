#include "tests/sim/workloads/concern.h"

/* With --movers all visitors are clients that come back at any node, and do nothing else. Their
 * lines break often, also while a HELLO waits. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/check_drains.h"
#include "tests/sim/checkers/check_joins.h"
#include "tests/sim/checkers/check_renewals.h"
#include "tests/sim/checkers/check_takeovers.h"
#include "tests/sim/checkers/check_ties.h"

static const uint64_t MS = 1000000;

enum {
    CALL_MS = 4000, /* a node looks for a session for 3 s */
    BREAK_PERCENT = 30,
    CHANGE_PERCENT = 30,
};

struct takeovers_work {
    struct check_takeovers check;
    struct check_drains drains;
    struct check_ties ties;
    struct check_joins joins;
    struct check_renewals renewals;
};

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct takeovers_work *work = calloc(1, sizeof *work);
    (void)faults;
    require(work != NULL);
    check_takeovers_init(&work->check, clients);
    check_drains_init(&work->drains, clients);
    check_ties_init(&work->ties, clients);
    check_joins_init(&work->joins, clients);
    check_renewals_init(&work->renewals, clients);
    if (world->subject == SUBJECT_MOVERS)
        world->auth_chain = "anonymous,handler:" WORLD_GATE;
    return work;
}

static void destroy(void *state)
{
    struct takeovers_work *work = state;
    check_takeovers_clear(&work->check);
    check_ties_clear(&work->ties);
    check_renewals_clear(&work->renewals);
    free(work);
}

static bool is_there(const struct world *world, uint32_t node)
{
    return world_is_running(world, node) && !world->nodes[node].is_apart && node != world->spare;
}

/* Draws a node to call. In quiet, clients find one that is there, if only one is. */
static uint32_t draw_node(struct world *world, bool is_quiet)
{
    uint32_t node = (uint32_t)random_below(&world->random[STREAM_TAKEOVERS], world->nodes_count);
    for (uint32_t i = 1; is_quiet && i < world->nodes_count && !is_there(world, node); i++)
        node = (node + 1) % world->nodes_count;
    return node;
}

static void alarm(void *state, struct world *world, uint32_t client)
{
    struct takeovers_work *work = state;
    struct sim_clients *clients = work->check.clients;
    struct random *random = &world->random[STREAM_TAKEOVERS];
    if (client < clients->observers)
        return;
    const struct sim_client *record = &clients->all[client];
    uint32_t node = draw_node(world, clients->is_quiet);
    uint64_t draw = clients->is_quiet ? 100 : random_below(random, 100);
    bool is_long = world->now_ns - record->since_ns > CALL_MS * MS;
    if (record->state == CLIENT_AWAY && !clients->is_quiet && is_there(world, node))
        sim_clients_call(clients, world, client, node, 0, SIM_CLIENTS_MOVER_MS);
    else if (record->state == CLIENT_APART && is_there(world, node) && !work->check.keeps_away &&
             !check_ties_keeps_away(&work->ties, client))
        sim_clients_resume(clients, world, client, node);
    else if (record->state == CLIENT_RESUMING && (is_long || draw < BREAK_PERCENT))
        sim_clients_break(clients, world, client, LINE_CLOSED);
    else if (record->state == CLIENT_OPEN && draw < BREAK_PERCENT)
        sim_clients_break(clients, world, client, (enum line_break)random_below(random, 3));
    else if (record->state == CLIENT_OPEN && draw < BREAK_PERCENT + CHANGE_PERCENT)
        check_takeovers_change(&work->check, world, client);
}

static void probe(void *state, struct world *world)
{
    struct takeovers_work *work = state;
    check_takeovers_probe(&work->check, world);
    check_ties_probe(&work->ties, world);
    check_joins_probe(&work->joins, world);
    check_drains_probe(&work->drains, world);
    check_renewals_probe(&work->renewals, world);
}

static bool explains_end(const void *state, uint32_t client, enum close_reason reason)
{
    return check_drains_explains(&((const struct takeovers_work *)state)->drains, client, reason);
}

const struct concern workload_takeovers = {
    .subjects = SUBJECT_BIT(SUBJECT_MOVERS),
    .create = create,
    .destroy = destroy,
    .alarm = alarm,
    .probe = probe,
    .explains_end = explains_end,
};
