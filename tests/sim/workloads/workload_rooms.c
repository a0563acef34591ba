#include "tests/sim/workloads/concern.h"

/* With --rooms visitors enter rooms, change what they say of themselves, leave, lose their lines
 * and come back at any node. Everybody watches all rooms, observers too. Nobody does anything else.
 * In quiet every node must know who is where. Then the mesh is disturbed in one way after the
 * other, and nobody may hear that a user left who stayed. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/check_rooms.h"
#include "tests/sim/workloads/movers.h"

static const uint64_t MS = 1000000;

enum {
    SHORT_PERCENT = 50, /* of the seeds have short queues */
    SHORT_MESSAGES = 40,
    CALL_MS = 4000, /* a node looks for a session for 3 s */
    HOME_MS = 30000,
    TOLD_MS = 1500,   /* in a small room, and a moment for the network */
    GONE_MS = 150000, /* rooms.node_grace, and what it takes to notice */
    AGREE_MS = 60000,
    AWAY_MOST_MS = 8000, /* less than sessions wait for movers */
    SPLIT_MOST_MS = 40000,
    CALM_MS = 15000, /* until all links work again, and young nodes know who has moved */
    SLOW_CHANGES = 40,
    SLOW_MS = 300,
    STEP_MS = 50,
    STEPS = 4,
};

struct rooms_work {
    struct check_rooms check;
    struct sim_clients *clients;
    bool are_away, are_slow; /* nobody comes back for now, or takes what comes */
};

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct rooms_work *work = calloc(1, sizeof *work);
    require(work != NULL);
    work->clients = clients;
    if (world->subject == SUBJECT_ROOMS)
        world->auth_chain = "anonymous,allow";
    if (world->subject == SUBJECT_ROOMS && movers_draw(world, 100) < SHORT_PERCENT) {
        world->queue_messages = SHORT_MESSAGES;
        clients->grant_every = MOVERS_GRANT;
    }
    check_rooms_init(&work->check, world, faults, clients);
    return work;
}

static void destroy(void *state)
{
    struct rooms_work *work = state;
    check_rooms_clear(&work->check);
    free(work);
}

static void change(struct rooms_work *work, struct world *world, uint32_t client)
{
    uint32_t room = movers_draw(world, CHECK_ROOMS);
    if (movers_draw(world, 3) == 0)
        check_rooms_leave(&work->check, world, client, room);
    else
        check_rooms_enter(&work->check, world, client, room);
}

static void act(struct rooms_work *work, struct world *world, uint32_t client)
{
    uint32_t choice = movers_draw(world, 100);
    if (choice < 6)
        sim_clients_break(work->clients, world, client,
                          (enum line_break)movers_draw(world, LINE_BREAKS));
    else if (choice < 8)
        sim_clients_leave(work->clients, world, client);
    else if (choice < 14)
        check_rooms_take(&work->check, world, client, 0);
    else if (choice < 28 && movers_are_slow(work->clients, client))
        check_rooms_take(&work->check, world, client, MOVERS_TAKE_ALL);
    else if (choice < 50 && !movers_are_slow(work->clients, client))
        change(work, world, client);
}

static void alarm(void *state, struct world *world, uint32_t client)
{
    struct rooms_work *work = state;
    struct sim_clients *clients = work->clients;
    const struct sim_client *record = &clients->all[client];
    bool is_long = world->now_ns - record->since_ns > CALL_MS * MS;
    check_rooms_go_on(&work->check, world, client);
    if (client < clients->observers)
        return;
    if (record->state == CLIENT_OPEN && !clients->is_quiet)
        act(work, world, client);
    else if (record->state == CLIENT_OPEN && movers_are_slow(work->clients, client) &&
             !work->are_slow)
        check_rooms_take(&work->check, world, client, MOVERS_TAKE_ALL);
    else if (record->state == CLIENT_RESUMING && is_long)
        sim_clients_break(clients, world, client, LINE_CLOSED);
    else if (is_long && record->state == CLIENT_LEAVING)
        sim_clients_vanish(clients, world, client);
    else if (!work->are_away && (clients->is_quiet || movers_draw(world, 4) == 0))
        movers_come(clients, world, client);
}

/* ---- in quiet --------------------------------------------------------------------------------*/

/* Waits until all clients have a session at a node that is not apart. */
static void come_home(struct rooms_work *work, struct world *world)
{
    struct sim_clients *clients = work->clients;
    uint32_t away = 1;
    for (uint32_t ms = 0; ms < HOME_MS && away > 0 && !world_has_failed(world); ms += STEP_MS) {
        away = 0;
        for (uint32_t client = clients->observers; client < clients->count; client++) {
            bool is_present = sim_clients_is_present(clients, world, client);
            if (clients->all[client].state == CLIENT_OPEN && !is_present &&
                world->nodes[clients->all[client].node].is_apart)
                sim_clients_break(clients, world, client, LINE_CLOSED);
            away += !is_present;
        }
        world_run_ms(world, STEP_MS);
    }
    if (away > 0 && !world_has_failed(world))
        world_fail(world, "rooms", "%u clients have no session in quiet", away);
}

/* Waits until each watcher knows who is where; then asks each node. */
static void await_truth(struct rooms_work *work, struct world *world, uint32_t most_ms,
                        const char *when)
{
    struct check_rooms *check = &work->check;
    const char *lacks = check_rooms_lacks(check, world);
    for (uint32_t ms = 0; ms < most_ms && lacks != NULL && !world_has_failed(world);
         ms += STEP_MS) {
        world_run_ms(world, STEP_MS);
        lacks = check_rooms_lacks(check, world);
    }
    for (uint32_t client = 0; client < work->clients->observers && lacks == NULL; client++) {
        if (!sim_clients_is_present(work->clients, world, client))
            continue;
        check_rooms_ask(check, world, client);
        for (uint32_t ms = 0; ms < TOLD_MS && check->answers < CHECK_ROOMS; ms += STEP_MS)
            world_run_ms(world, STEP_MS);
        lacks = check->answers < CHECK_ROOMS ? "a node does not say who is in a room"
                                             : check_rooms_differ(check, world);
    }
    if (lacks != NULL && !world_has_failed(world))
        world_fail(world, "rooms", "%s %s", when, lacks);
}

/* Some enter, change or leave. All hear of it at once. */
static void change_some(struct rooms_work *work, struct world *world)
{
    for (uint32_t client = work->clients->observers; client < work->clients->count; client++)
        if (movers_draw(world, 2) == 0)
            change(work, world, client);
    world_run_ms(world, TOLD_MS);
    await_truth(work, world, STEP_MS, "after changes");
}

static void be_away(struct rooms_work *work, struct world *world)
{
    struct sim_clients *clients = work->clients;
    work->are_away = true;
    for (uint32_t client = clients->observers; client < clients->count; client++)
        if (movers_draw(world, 2) == 0 && clients->all[client].state == CLIENT_OPEN)
            sim_clients_break(clients, world, client,
                              (enum line_break)movers_draw(world, LINE_BREAKS));
    world_run_ms(world, 1 + movers_draw(world, AWAY_MOST_MS));
    work->are_away = false;
    come_home(work, world);
    await_truth(work, world, AWAY_MOST_MS, "after an absence");
}

/* Some take nothing, while more happens than their queues hold. */
static void be_slow(struct rooms_work *work, struct world *world)
{
    struct sim_clients *clients = work->clients;
    work->are_slow = true;
    for (uint32_t client = clients->observers; client < clients->count; client++)
        if (movers_draw(world, 2) == 0 && clients->all[client].state == CLIENT_OPEN)
            check_rooms_take(&work->check, world, client, 0);
    for (uint32_t i = 0; i < SLOW_CHANGES; i++) {
        uint32_t client =
            clients->observers + movers_draw(world, clients->count - clients->observers);
        if (!movers_are_slow(work->clients, client))
            change(work, world, client);
        world_run_ms(world, SLOW_MS);
    }
    work->are_slow = false;
    await_truth(work, world, HOME_MS, "after some took nothing");
}

/* A node ends in one of four ways, and starts again. */
static void lose_node(struct rooms_work *work, struct world *world)
{
    uint32_t node = movers_draw_node(world, UINT32_MAX), way = movers_draw(world, 4);
    if (movers_draw_node(world, node) == UINT32_MAX)
        return;
    if (way == 0)
        world_stop(world, node);
    else if (way == 1)
        world_drain(world, node);
    else if (way == 2)
        world_vanish(world, node);
    else
        world_crash(world, node);
    for (uint32_t ms = 0; ms < HOME_MS && world_is_running(world, node); ms += STEP_MS)
        world_run_ms(world, STEP_MS);
    come_home(work, world);
    await_truth(work, world, GONE_MS, "after a node ended");
    if (world_has_failed(world))
        return;
    if (world->nodes[node].core != NULL)
        world_end(world, node, false);
    world_start(world, node);
    if (!world_run_until(world, world_agrees, AGREE_MS) && !world_has_failed(world))
        world_fail(world, "rooms", "%s is not known to all after its restart",
                   world->nodes[node].name);
    world_run_ms(world, CALM_MS);
    await_truth(work, world, GONE_MS, "after a node started");
}

static void split(struct rooms_work *work, struct world *world)
{
    uint32_t ms = 1 + movers_draw(world, SPLIT_MOST_MS), nodes = world->nodes_count;
    bool is_there[WORLD_NODES_MAX];
    for (uint32_t node = 0; node < nodes; node++)
        is_there[node] = movers_draw(world, 2) == 0;
    for (uint32_t from = 0; from < nodes; from++)
        for (uint32_t to = 0; to < nodes; to++)
            if (is_there[from] != is_there[to])
                world_cut(world, from, to);
    world_run_ms(world, ms);
    for (uint32_t from = 0; from < nodes; from++)
        for (uint32_t to = 0; to < nodes; to++)
            if (is_there[from] != is_there[to])
                world_mend(world, from, to);
    if (!world_run_until(world, world_agrees, AGREE_MS) && !world_has_failed(world))
        world_fail(world, "rooms", "nodes do not agree after a split");
    world_run_ms(world, CALM_MS);
    come_home(work, world);
    await_truth(work, world, GONE_MS, "after a split");
}

static void stand_still(struct rooms_work *work, struct world *world)
{
    uint32_t node = movers_draw_node(world, UINT32_MAX);
    bool is_suspended = movers_draw(world, 2) == 0;
    world_pause(world, node, 1 + movers_draw(world, SPLIT_MOST_MS), is_suspended);
    while (world_is_paused(world, node) && !world_has_failed(world))
        world_run_ms(world, STEP_MS);
    if (!world_run_until(world, world_agrees, AGREE_MS) && !world_has_failed(world))
        world_fail(world, "rooms", "nodes do not agree after one stood still");
    world_run_ms(world, CALM_MS);
    come_home(work, world);
    await_truth(work, world, GONE_MS, "after a node stood still");
}

static void probe(void *state, struct world *world)
{
    static void (*const steps[])(struct rooms_work *, struct world *) = {
        change_some, be_away, be_slow, lose_node, split, stand_still};
    struct rooms_work *work = state;
    come_home(work, world);
    await_truth(work, world, GONE_MS, "in quiet");
    faults_disturb(world, true);
    check_rooms_set_strict(&work->check, world, true);
    for (int i = 0; i < STEPS && !world_has_failed(world); i++)
        steps[movers_draw(world, sizeof steps / sizeof steps[0])](work, world);
    check_rooms_set_strict(&work->check, world, false);
    faults_disturb(world, false);
}

const struct concern workload_rooms = {
    .subjects = SUBJECT_BIT(SUBJECT_ROOMS),
    .create = create,
    .destroy = destroy,
    .alarm = alarm,
    .probe = probe,
};
