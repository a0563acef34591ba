#include "tests/sim/workloads/devices/rounds.h"

#include "tests/sim/checkers/devices/settle.h"
#include "tests/sim/simulator/disk_topics.h"
#include "tests/sim/workloads/devices/device.h"
#include "tests/sim/workloads/devices/habits.h"
#include "tests/sim/workloads/movers.h"

enum {
    ROUNDS = 2,
    SAFETY_FAILURES = 2,
    SILENT_MS_MOST = 1200, /* below the time in which others declare a node dead */
    SAVED_MS = 2500,       /* a power cut loses the last 2 s */
    KEEPALIVE_MS = 1500,
    UNPLUGGED_MS_MOST = 25000,
    SPLIT_MS = 22000, /* detection and the wait for an adoption are over by then */
    RECOVER_MS = 60000,
    STEP_MS = 20,
};

static void run(struct fleet *fleet, uint32_t ms)
{
    world_run_ms(fleet->world, ms);
    fleet_update(fleet);
}

/* Returns for how long a failure lasts. With --outlast, a whole hint window is added. */
static uint32_t prolong(const struct fleet *fleet, uint32_t ms)
{
    return ms + (fleet->world->outlasts_hints ? WORLD_HINT_WINDOW_MS : 0);
}

/* Returns while messages and logins are in transit. A hop takes about a millisecond. */
static void rush(struct fleet *fleet)
{
    habits_rush(fleet);
    run(fleet, fleet_draw(fleet, 12));
}

static bool are_all_ready(struct world *world)
{
    for (uint32_t node = 0; node < world->nodes_count; node++)
        if (world->nodes[node].core != NULL && !world->nodes[node].is_ready)
            return false;
    return world_agrees(world);
}

static void await(struct fleet *fleet, bool (*holds)(struct world *), const char *what)
{
    if (!world_run_until(fleet->world, holds, RECOVER_MS) && !world_has_failed(fleet->world))
        world_fail(fleet->world, promises_name(PROMISE_SERVICE), "in quiet, %s", what);
    fleet_update(fleet);
}

static void start_all(struct fleet *fleet)
{
    struct world *world = fleet->world;
    fleet_update(fleet);
    for (uint32_t node = 0; node < world->nodes_count; node++)
        if (node != world->spare && world->nodes[node].core == NULL)
            world_start(world, node);
    await(fleet, are_all_ready, "nodes do not agree, or are not ready");
}

static uint32_t count_running(const struct world *world)
{
    uint32_t count = 0;
    for (uint32_t node = 0; node < world->nodes_count; node++)
        count += world_is_running(world, node);
    return count;
}

static void await_replicas(struct fleet *fleet)
{
    if (count_running(fleet->world) > 1)
        await(fleet, incidents_are_repaired, "replicas are not rebuilt");
}

static void await_exit(struct fleet *fleet, uint32_t node)
{
    struct world *world = fleet->world;
    for (uint32_t ms = 0; ms < RECOVER_MS && world->nodes[node].core != NULL; ms += STEP_MS)
        run(fleet, STEP_MS);
    if (world->nodes[node].core != NULL && !world_has_failed(world))
        world_fail(world, promises_name(PROMISE_SERVICE), "n%u does not stop", node);
}

/* ---- losses ----------------------------------------------------------------------------------*/

/* The node returns during the failover, after it, or not before the verdicts. */
static void go_on_without(struct fleet *fleet, uint32_t detection_ms)
{
    run(fleet, prolong(fleet, fleet_draw(fleet, detection_ms)));
    if (fleet_chance(fleet, 50))
        start_all(fleet);
    run(fleet, detection_ms / 2);
}

static void crash(struct fleet *fleet, uint32_t node)
{
    world_crash(fleet->world, node);
    go_on_without(fleet, 1000);
}

static void restart(struct fleet *fleet, uint32_t node)
{
    world_crash(fleet->world, node);
    start_all(fleet);
    run(fleet, 500);
}

static void vanish(struct fleet *fleet, uint32_t node)
{
    world_vanish(fleet->world, node);
    go_on_without(fleet, 7000);
}

static void cut_from(struct fleet *fleet, uint32_t node, uint32_t others, bool is_mutual,
                     void (*change)(struct world *, uint32_t, uint32_t))
{
    for (uint32_t other = 0; other < fleet->world->nodes_count; other++) {
        if (other == node || (others & NODE_BIT(other)) == 0)
            continue;
        change(fleet->world, node, other);
        if (is_mutual)
            change(fleet->world, other, node);
    }
}

/* Its last frames reach only some of the others. No firewall rejects them, because a partition
 * before the loss would be a second failure. */
static void fade(struct fleet *fleet, uint32_t node)
{
    uint32_t others = fleet_draw(fleet, NODE_BIT(fleet->world->nodes_count));
    enum network_cut cut_kind = fleet->world->cut_kind;
    incidents_impair(&fleet->incidents, fleet->world, NODE_BIT(node));
    fleet->world->cut_kind = CUT_DROPS;
    cut_from(fleet, node, others, false, world_cut);
    rush(fleet);
    run(fleet, fleet_chance(fleet, 50) ? 0 : fleet_draw(fleet, SILENT_MS_MOST));
    world_vanish(fleet->world, node);
    cut_from(fleet, node, others, false, world_mend);
    fleet->world->cut_kind = cut_kind;
    go_on_without(fleet, 7000);
}

/* The second node fails as soon as the metrics allow it. */
static void crash_twice(struct fleet *fleet, uint32_t node)
{
    world_crash(fleet->world, node);
    if (count_running(fleet->world) < 2 || fleet_chance(fleet, 30))
        start_all(fleet);
    await_replicas(fleet);
    crash(fleet, movers_draw_node(fleet->world, UINT32_MAX));
}

static void stop(struct fleet *fleet, uint32_t node)
{
    (fleet_chance(fleet, 70) ? world_drain : world_stop)(fleet->world, node);
    await_exit(fleet, node);
    go_on_without(fleet, 1000);
}

/* A rolling restart waits only for readiness, as Kubernetes does. */
static void roll(struct fleet *fleet, uint32_t first)
{
    struct world *world = fleet->world;
    for (uint32_t i = 0; i < world->nodes_count && i < 3 && !world_has_failed(world); i++) {
        uint32_t node = (first + i) % world->nodes_count;
        if (!world_is_running(world, node))
            continue;
        world_drain(world, node);
        await_exit(fleet, node);
        start_all(fleet);
    }
}

/* ---- impairments -----------------------------------------------------------------------------*/

/* Some clients notice the silence, as by their keepalive, and return within the grace period. */
static void abandon(struct fleet *fleet, uint32_t node)
{
    for (uint32_t i = 0; i < fleet->count; i++) {
        struct device *device = &fleet->devices[i];
        if (device->state != DEVICE_OPEN || device->node != node || device->is_steady ||
            device->is_twin || fleet_chance(fleet, 30))
            continue;
        device_leave(fleet, device, ENDING_BROKEN);
        device->return_ns = fleet->world->now_ns + fleet_draw(fleet, FLEET_GRACE_MS) * MS_NS;
    }
}

static void freeze(struct fleet *fleet, uint32_t node)
{
    uint32_t ms = prolong(fleet, 1 + fleet_draw(fleet, fleet_chance(fleet, 50) ? 2000 : 12000));
    incidents_impair(&fleet->incidents, fleet->world, NODE_BIT(node));
    world_pause(fleet->world, node, ms, false);
    if (ms > KEEPALIVE_MS) {
        run(fleet, KEEPALIVE_MS);
        abandon(fleet, node);
        ms -= KEEPALIVE_MS;
    }
    run(fleet, ms + 500);
}

static void reset_links(struct fleet *fleet, uint32_t node)
{
    incidents_impair(&fleet->incidents, fleet->world, UINT32_MAX);
    for (int i = 0; i < 6; i++) {
        for (uint32_t link = 0; link < fleet->world->nodes[node].links.count / 2; link++)
            if (fleet_chance(fleet, 60))
                network_reset(fleet->world, node, link, CHANNEL_FORWARD);
        run(fleet, fleet_draw(fleet, 400));
        node = movers_draw_node(fleet->world, UINT32_MAX);
        rush(fleet);
    }
}

static void cut_for(struct fleet *fleet, uint32_t node, uint32_t others, uint32_t ms)
{
    cut_from(fleet, node, others, true, world_cut);
    run(fleet, ms);
    cut_from(fleet, node, others, true, world_mend);
    run(fleet, 1000);
}

static void cut_link(struct fleet *fleet, uint32_t node)
{
    uint32_t other = NODE_BIT(movers_draw_node(fleet->world, node));
    incidents_impair(&fleet->incidents, fleet->world, NODE_BIT(node) | other);
    if (fleet->world->outlasts_hints)
        incidents_note_bridged(&fleet->incidents, node, (uint32_t)__builtin_ctz(other));
    cut_for(fleet, node, other, prolong(fleet, fleet_draw(fleet, 8000)));
}

/* With --mqtt, the node is unplugged in about half of these rounds: it loses its clients too. */
static void isolate(struct fleet *fleet, uint32_t node)
{
    uint32_t ms = prolong(fleet, 3000 + fleet_draw(fleet, fleet_chance(fleet, 70) ? 8000 : 25000));
    incidents_impair(&fleet->incidents, fleet->world, NODE_BIT(node));
    if (fleet->world->subject == SUBJECT_MQTT && ms % 2 == 0 && ms <= UNPLUGGED_MS_MOST) {
        fleet->incidents.unplugged = NODE_BIT(node);
        clients_unplug(fleet->world, node, ms);
    }
    cut_for(fleet, node, UINT32_MAX, ms);
}

static void cut_sides(struct fleet *fleet, uint32_t side,
                      void (*change)(struct world *, uint32_t, uint32_t))
{
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++)
        if ((side & NODE_BIT(node)) != 0)
            cut_from(fleet, node, ~side, true, change);
}

/* Sends devices of these nodes away for half of a split, so that full inboxes are cut off. */
static void leave_backlogs(struct fleet *fleet, uint32_t side)
{
    for (uint32_t i = 0; i < fleet->count; i++) {
        struct device *device = &fleet->devices[i];
        if (device->state != DEVICE_OPEN || device->is_steady || device->is_twin ||
            device->expiry_s < SPLIT_MS / 1000 || (side & NODE_BIT(device->node)) == 0 ||
            fleet_chance(fleet, 30))
            continue;
        device_leave(fleet, device, ENDING_CLEAN);
        device->return_ns = fleet->world->now_ns + SPLIT_MS / 2 * MS_NS;
    }
    run(fleet, 500);
    rush(fleet);
}

/* Prefers a node of the larger side that has hints. */
static uint32_t draw_victim(struct world *world, uint32_t side, uint32_t except)
{
    for (uint32_t node = 0; node < world->nodes_count; node++)
        if ((side & NODE_BIT(node)) == 0 && world_is_running(world, node) &&
            core_counter(world->nodes[node].core, COUNTER_hints) > 0)
            return node;
    return movers_draw_node(world, except);
}

/* Cuts off up to half of the nodes, for long enough that messages become hints. Meanwhile a node of
 * the other side may crash with its hints. */
static void split(struct fleet *fleet, uint32_t node)
{
    struct world *world = fleet->world;
    uint32_t side = NODE_BIT(node), running = count_running(world);
    while ((uint32_t)__builtin_popcount(side) < running / 2)
        side |= NODE_BIT(movers_draw_node(world, node));
    leave_backlogs(fleet, side);
    world_note(world, "the smaller side is 0x%x", side);
    incidents_impair(&fleet->incidents, world, UINT32_MAX);
    cut_sides(fleet, side, world_cut);
    fleet->incidents.sides_ns = world->now_ns + SPLIT_MS / 2 * MS_NS;
    run(fleet, prolong(fleet, SPLIT_MS + fleet_draw(fleet, SPLIT_MS)));
    fleet->incidents.sides_end_ns = world->now_ns;
    uint32_t victim = draw_victim(world, side, node);
    if ((side & NODE_BIT(victim)) == 0 && running > 2 && world->copies > 0 &&
        running - running / 2 >= world->min_members) {
        world_crash(world, victim);
        fleet->incidents.beyond_ns = UINT64_MAX;
        run(fleet, fleet_draw(fleet, SPLIT_MS));
    }
    cut_sides(fleet, side, world_mend);
    run(fleet, 1000);
}

/* ---- the whole cluster -----------------------------------------------------------------------*/

static void black_out(struct fleet *fleet, uint32_t node)
{
    struct world *world = fleet->world;
    bool is_clean = fleet_chance(fleet, 50) && !world->syncs_always;
    if (world->disk_topics == NULL) {
        crash(fleet, node);
        return;
    }
    if (world->syncs_always) {
        disk_topics_slow_down(world);
        rush(fleet);
        run(fleet, fleet_draw(fleet, 300));
    } else if (!is_clean) {
        settle_period(fleet, false);
        run(fleet, SAVED_MS);
    }
    for (uint32_t i = 0; i < world->nodes_count; i++)
        if (world_is_running(world, i))
            (is_clean ? world_stop : disk_topics_cut)(world, i);
    for (uint32_t i = 0; i < world->nodes_count; i++)
        await_exit(fleet, i);
    run(fleet, fleet_draw(fleet, 1000));
    world->expect = world->nodes_count - (world->spare != UINT32_MAX);
    start_all(fleet);
    world->expect = 0;
    fleet->incidents.loss_ns = world->now_ns; /* timers paused meanwhile */
    fleet->is_busy = true;
    run(fleet, 1000);
}

/* ---- majorities ------------------------------------------------------------------------------*/

/* A minority is lost with its disks, just after its links to another node have failed. */
static void lose_minority(struct fleet *fleet, uint32_t node)
{
    struct world *world = fleet->world;
    uint32_t other = NODE_BIT(movers_draw_node(world, node));
    incidents_impair(&fleet->incidents, world, UINT32_MAX);
    fleet->incidents.beyond_ns = UINT64_MAX;
    cut_from(fleet, node, other, true, world_cut);
    run(fleet, fleet_draw(fleet, 3000));
    for (uint32_t lost = node; count_running(world) > world->min_members;) {
        world_vanish(world, lost);
        disk_topics_wipe(world, lost);
        lost = movers_draw_node(world, UINT32_MAX);
    }
    cut_from(fleet, node, other, true, world_mend);
    run(fleet, 8000 + fleet_draw(fleet, 8000));
}

/* All nodes drain or lose their power in turn, and any majority returns before the others. */
static void stop_in_turn(struct fleet *fleet, uint32_t node)
{
    struct world *world = fleet->world;
    incidents_impair(&fleet->incidents, world, UINT32_MAX);
    fleet->incidents.beyond_ns = fleet->incidents.damaged_ns = UINT64_MAX;
    for (; node != UINT32_MAX; node = movers_draw_node(world, UINT32_MAX)) {
        (fleet_chance(fleet, 60) ? world_drain : disk_topics_cut)(world, node);
        await_exit(fleet, node);
        run(fleet, fleet_chance(fleet, 50) ? 0 : fleet_draw(fleet, 3000));
        if (world_has_failed(world))
            return;
    }
    while (count_running(world) < world->min_members) {
        node = fleet_draw(fleet, world->nodes_count);
        if (world->nodes[node].core == NULL)
            world_start(world, node);
    }
    run(fleet, prolong(fleet, 5000 + fleet_draw(fleet, 15000)));
    start_all(fleet);
    fleet->incidents.loss_ns = world->now_ns; /* timers paused meanwhile */
}

static void stay_calm(struct fleet *fleet, uint32_t node)
{
    (void)node;
    for (int i = 0; i < 6; i++) {
        run(fleet, fleet_draw(fleet, 600));
        rush(fleet);
    }
}

/* ---- rounds ----------------------------------------------------------------------------------*/

static const struct {
    const char *name;
    void (*inject)(struct fleet *fleet, uint32_t node);
} failures[] = {
    {"calm", stay_calm},         {"crash", crash},        {"crash", crash},
    {"restart", restart},        {"vanish", vanish},      {"fade", fade},
    {"twice", crash_twice},      {"stop", stop},          {"roll", roll},
    {"freeze", freeze},          {"reset", reset_links},  {"link", cut_link},
    {"isolate", isolate},        {"blackout", black_out}, {"split", split}, /* only with --splits */
    {"minority", lose_minority}, {"turns", stop_in_turn},                   /* only with --safety */
};

static void play_round(struct fleet *fleet)
{
    struct world *world = fleet->world;
    const uint32_t last = sizeof failures / sizeof failures[0] - 1 - SAFETY_FAILURES;
    uint32_t choice = world->has_splits ? last : fleet_draw(fleet, last);
    if (count_running(world) < 2)
        choice = 0;
    if (world->is_safe)
        choice = fleet_chance(fleet, 50) ? choice : last + 1 + fleet_draw(fleet, SAFETY_FAILURES);
    else if (world->syncs_always && world->disk_topics != NULL && fleet_chance(fleet, 60))
        for (choice = 0; failures[choice].inject != black_out;)
            choice++;
    for (uint32_t i = 0; i < fleet->count; i++)
        fleet->devices[i].is_asleep &= fleet_chance(fleet, 50);
    fleet->is_busy = true;
    run(fleet, 300 + fleet_draw(fleet, 1200));
    await_replicas(fleet);
    rush(fleet);
    /* A node with clients is the more likely victim. */
    uint32_t node = fleet->devices[fleet_draw(fleet, fleet->count)].node;
    if (!world_is_running(world, node) || fleet_chance(fleet, 30))
        node = movers_draw_node(world, UINT32_MAX);
    world_note(world, "round: %s of n%u", failures[choice].name, node);
    faults_disturb(world, true);
    if (!world_has_failed(world))
        failures[choice].inject(fleet, node);
    if (count_running(world) < world->min_members) /* the others would refuse all devices */
        start_all(fleet);
    await(fleet, world_agrees, "nodes do not agree");
    settle_period(fleet, false);
    start_all(fleet);
    faults_disturb(world, false);
}

void rounds_play(struct fleet *fleet)
{
    struct world *world = fleet->world;
    faults_disturb(world, true);
    if (world->spare != UINT32_MAX)
        world_crash(world, world->spare);
    start_all(fleet);
    faults_disturb(world, false);
    settle_period(fleet, false);
    fleet->incidents.is_scripted = true;
    for (int i = 0; i < (world->has_splits ? 1 : ROUNDS) && !world_has_failed(world); i++)
        play_round(fleet);
    if (world->subject == SUBJECT_MQTT) /* a will that should have been dropped shows by then */
        run(fleet, FLEET_GRACE_MS + 1000);
    settle_period(fleet, true);
    await_replicas(fleet);
    fleet->incidents.is_scripted = false;
}
