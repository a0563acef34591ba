#include "tests/sim/workloads/churn/autoscaler.h"

#include <stdlib.h>

#include "mesh/base/require.h"
#include "mesh/base/timer_wheel.h"
#include "tests/sim/checkers/check_contents.h"
#include "tests/sim/checkers/check_remains.h"
#include "tests/sim/simulator/disk_topics.h"

enum {
    ROUNDS = 8,
    LIMIT_MS = 60000,
    SETTLE_MS = 5000,       /* entries of lost nodes and of files are adopted by then */
    PAUSE_MS_MOST = 300000, /* between rounds */
    DAY_MS = 25 * 3600000,  /* removals are forgotten by then */
    REDIALED_MS = 20000,    /* every departed address, and every seed, is tried by then */
    SLIGHTLY_LATE_MS = 900, /* a second SYN gets through before a node stops waiting */
    VERY_LATE_MS = 4000,
    DETECTION_MS = 10000,
};

enum arrival { ON_TIME, SLIGHTLY_LATE, LATE_WITH_EXPECT, LATE_AND_ALONE, ARRIVALS };

struct autoscaler {
    struct world *world;
    struct caller caller;
    struct check_contents contents;
    struct check_remains remains;
    uint32_t joiners[AUTOSCALER_SPARE_NODES];
    uint32_t joiners_count;
};

static uint32_t draw(struct world *world, uint32_t below)
{
    return (uint32_t)random_below(&world->random[STREAM_PHASES], below);
}

static uint32_t draw_node(struct world *world, bool is_running)
{
    uint32_t node = draw(world, world->nodes_count);
    while (world_is_running(world, node) != is_running)
        node = (node + 1) % world->nodes_count;
    return node;
}

static bool is_joiner(const struct autoscaler *scaler, uint32_t node)
{
    for (uint32_t i = 0; i < scaler->joiners_count; i++) {
        if (scaler->joiners[i] == node)
            return true;
    }
    return false;
}

/* Updates everybody's seeds, as a DNS name would. An entry that is not listed leads a node to
 * itself. */
static void list_seeds(struct autoscaler *scaler, bool lists_departed)
{
    struct world *world = scaler->world;
    uint32_t seeds[MESH_SEEDS_MAX];
    uint32_t count = world->nodes_count < MESH_SEEDS_MAX ? world->nodes_count : MESH_SEEDS_MAX;
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        for (uint32_t i = 0; i < count; i++)
            seeds[i] =
                lists_departed || world_is_running(world, i) || is_joiner(scaler, i) ? i : node;
        world_set_seeds(world, node, seeds, count);
    }
}

static bool has_settled(struct world *world)
{
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        const struct world_node *n = &world->nodes[node];
        if (world_is_running(world, node) && (!n->is_ready || n->was_told_to_stop))
            return false;
    }
    return world_agrees(world);
}

static void settle(struct world *world)
{
    if (!world_run_until(world, has_settled, LIMIT_MS))
        world_fail(world, "churn", "the nodes do not form one ready cluster");
    world_run_ms(world, SETTLE_MS);
}

static void wipe_volume(struct world *world, uint32_t node)
{
    if (world->disk_topics != NULL)
        disk_topics_wipe(world, node);
}

static void draw_joiners(struct autoscaler *scaler, uint32_t count)
{
    while (scaler->joiners_count < count) {
        uint32_t node = draw_node(scaler->world, false);
        if (!is_joiner(scaler, node))
            scaler->joiners[scaler->joiners_count++] = node;
    }
}

/* Cuts or mends the paths between the joiners and all others. */
static void change_paths(struct autoscaler *scaler,
                         void (*change)(struct world *, uint32_t, uint32_t))
{
    struct world *world = scaler->world;
    for (uint32_t from = 0; from < world->nodes_count; from++) {
        for (uint32_t to = 0; to < world->nodes_count; to++) {
            if (is_joiner(scaler, from) != is_joiner(scaler, to))
                change(world, from, to);
        }
    }
}

/* Checks each joiner in the millisecond in which it becomes ready. */
static void watch_joiners(struct autoscaler *scaler, uint32_t limit_ms)
{
    struct world *world = scaler->world;
    uint32_t waiting = (UINT32_C(1) << scaler->joiners_count) - 1;
    for (uint32_t ms = 0; ms < limit_ms && waiting != 0 && !world_has_failed(world); ms++) {
        world_run_ms(world, 1);
        for (uint32_t i = 0; i < scaler->joiners_count; i++) {
            if ((waiting >> i & 1) == 0 || !world->nodes[scaler->joiners[i]].is_ready)
                continue;
            waiting &= ~(UINT32_C(1) << i);
            check_contents_verify(&scaler->contents, &scaler->caller, scaler->joiners[i], "ready");
        }
    }
}

static void start_joiners(struct autoscaler *scaler, enum arrival arrival)
{
    struct world *world = scaler->world;
    world_note(world, "%u nodes start, arrival %d", scaler->joiners_count, (int)arrival);
    world->expect = arrival == LATE_WITH_EXPECT ? scaler->joiners_count + 1 : 0;
    for (uint32_t i = 0; i < scaler->joiners_count; i++) {
        if (draw(world, 2) == 0)
            world_move(world, scaler->joiners[i]);
        if (draw(world, 4) == 0)
            wipe_volume(world, scaler->joiners[i]);
    }
    list_seeds(scaler, draw(world, 2) == 0);
    for (uint32_t i = 0; i < scaler->joiners_count; i++) {
        world_start(world, scaler->joiners[i]);
        world_run_ms(world, draw(world, 3));
    }
    world->expect = 0;
}

static void scale_up(struct autoscaler *scaler, uint32_t count)
{
    struct world *world = scaler->world;
    enum arrival arrival = (enum arrival)draw(world, ARRIVALS);
    uint32_t late_ms = arrival == SLIGHTLY_LATE ? draw(world, SLIGHTLY_LATE_MS)
                                                : VERY_LATE_MS + draw(world, 2 * VERY_LATE_MS);
    draw_joiners(scaler, count);
    if (arrival != ON_TIME)
        change_paths(scaler, world_cut);
    start_joiners(scaler, arrival);
    if (arrival == LATE_AND_ALONE) /* they serve without the cluster, as documented */
        world_run_ms(world, late_ms);
    else if (arrival != ON_TIME)
        watch_joiners(scaler, late_ms);
    if (arrival != ON_TIME)
        change_paths(scaler, world_mend);
    if (arrival != LATE_AND_ALONE)
        watch_joiners(scaler, LIMIT_MS);
    settle(world);
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        if (world_is_running(world, node))
            check_contents_verify(&scaler->contents, &scaler->caller, node, "volumes");
    }
    while (scaler->joiners_count > 0)
        check_remains_emit(&scaler->remains, &scaler->caller,
                           scaler->joiners[--scaler->joiners_count]);
}

static void change_topics(struct autoscaler *scaler)
{
    check_contents_change(&scaler->contents, &scaler->caller, draw_node(scaler->world, true));
    world_run_ms(scaler->world, SETTLE_MS / 2);
}

static void remove_node(struct autoscaler *scaler)
{
    static void (*const ends[])(struct world *, uint32_t) = {world_stop, world_drain, world_crash,
                                                             world_vanish};
    struct world *world = scaler->world;
    uint32_t node = draw_node(world, true);
    ends[draw(world, sizeof ends / sizeof ends[0])](world, node);
    settle(world);
    check_remains_departed(&scaler->remains, world, node, world->nodes[node].was_told_to_stop);
}

/* Simulating a day would take too long, so all nodes sleep through it. */
static void skip_day(struct world *world)
{
    for (uint32_t node = 0; node < world->nodes_count; node++)
        world_pause(world, node, DAY_MS, false);
    world_run_ms(world, DAY_MS + LIMIT_MS);
    settle(world);
}

/* Runs a second cluster, of which one node has the name and address of a departed member. */
static void run_stranger(struct autoscaler *scaler)
{
    struct world *world = scaler->world;
    list_seeds(scaler, false);
    world_run_ms(world, REDIALED_MS);
    draw_joiners(scaler, 2);
    world_move(world, scaler->joiners[0]);
    for (uint32_t i = 0; i < 2; i++) {
        wipe_volume(world, scaler->joiners[i]);
        world_set_seeds(world, scaler->joiners[i], scaler->joiners, i);
        world_start(world, scaler->joiners[i]);
        world_run_ms(world, REDIALED_MS);
    }
    while (scaler->joiners_count > 0) {
        uint32_t node = scaler->joiners[--scaler->joiners_count];
        check_contents_verify(&(struct check_contents){0}, &scaler->caller, node, "stranger");
        world_crash(world, node);
        wipe_volume(world, node);
    }
}

static void run_round(struct autoscaler *scaler)
{
    struct world *world = scaler->world;
    uint32_t count = 1 + draw(world, AUTOSCALER_SPARE_NODES);
    scale_up(scaler, count);
    change_topics(scaler);
    for (uint32_t i = 0; i < count && !world_has_failed(world); i++) {
        remove_node(scaler);
        change_topics(scaler);
    }
    uint32_t pause_ms = draw(world, PAUSE_MS_MOST);
    world_run_ms(world, pause_ms);
    for (uint32_t node = 0; pause_ms >= CHECK_REMAINS_QUIET_MS && node < world->nodes_count;
         node++) {
        if (world_is_running(world, node))
            check_remains_verify(&scaler->remains, world, node);
    }
    uint32_t interlude = draw(world, 6);
    if (interlude == 0 && !world_has_failed(world))
        run_stranger(scaler);
    else if (interlude == 1)
        skip_day(world);
}

static void lose_machines(struct world *world, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        world_vanish(world, draw_node(world, true));
    if (!world_run_until(world, world_agrees, DETECTION_MS))
        world_fail(world, "detection", "the loss of %u machines is not known after 10 s", count);
}

void autoscaler_run(struct world *world)
{
    uint32_t size = world->nodes_count - AUTOSCALER_SPARE_NODES;
    struct autoscaler *scaler = calloc(1, sizeof *scaler);
    require(scaler != NULL);
    scaler->world = world;
    world->network.spread_ns = draw(world, 10) * MS_NS;
    caller_init(&scaler->caller, world);
    check_remains_init(&scaler->remains, world);
    for (uint32_t node = 0; node < size; node++) {
        list_seeds(scaler, false);
        world_start(world, node);
    }
    settle(world);
    change_topics(scaler);
    for (int round = 0; round < ROUNDS && !world_has_failed(world); round++)
        run_round(scaler);
    if (!world_has_failed(world))
        lose_machines(world, draw(world, size));
    free(scaler);
}
