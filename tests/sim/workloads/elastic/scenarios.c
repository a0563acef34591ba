#include "tests/sim/workloads/elastic/scenarios.h"

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/views.h"
#include "tests/sim/simulator/disk_topics.h"
#include "tests/sim/workloads/elastic/population.h"

enum { LIMIT_MS = 120000, GRACE_MS = 16000, WITHHELD_MS = 121000, SAVED_MS = 2500 };

struct stage {
    struct world *world;
    struct population population;
    uint32_t sessions_max;
    uint64_t inbox_bytes;
    bool rebalances;
    uint32_t incomplete;        /* drains */
    uint32_t balanced, stalled; /* nodes that have logged these outcomes */
};

static uint32_t draw(struct stage *stage, uint32_t below)
{
    return (uint32_t)random_below(&stage->world->random[STREAM_PHASES], below);
}

static void expect(struct stage *stage, bool holds, const char *check, const char *claim)
{
    if (!holds && !world_has_failed(stage->world))
        world_fail(stage->world, check, "expected that %s", claim);
}

static void on_notice(void *state, struct world *world, uint32_t node,
                      const struct mesh_notice *notice)
{
    struct stage *stage = state;
    if (world->disk_topics != NULL)
        disk_topics_on_notice(world->disk_topics, world, node, notice);
    if (notice->code != NOTICE_REBALANCE_FINISHED)
        return;
    stage->balanced += span_equal(notice->texts[0], span_text("balanced"));
    stage->stalled += span_equal(notice->texts[0], span_text("stalled"));
}

static void on_stopped(void *state, struct world *world, uint32_t node, enum mesh_notice_code why)
{
    if (world->disk_topics != NULL) /* like the daemon before it exits */
        disk_topics_flush(world, node);
    ((struct stage *)state)->incomplete +=
        why == NOTICE_DRAIN_INCOMPLETE || why == NOTICE_DRAIN_ALONE;
}

/* ---- steps ---- */

static uint64_t sum_gauge(const struct world *world, enum counter gauge)
{
    uint64_t sum = 0;
    for (uint32_t node = 0; node < world->nodes_count; node++)
        sum += world->nodes[node].core == NULL ? 0 : core_counter(world->nodes[node].core, gauge);
    return sum;
}

static bool have_exited(struct world *world)
{
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        if (world->nodes[node].core != NULL && world->nodes[node].was_told_to_stop)
            return false;
    }
    return true;
}

static bool are_ready(struct world *world)
{
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        if (world->nodes[node].core != NULL && !world->nodes[node].is_ready)
            return false;
    }
    return world_agrees(world);
}

static bool is_replicated(struct world *world)
{
    return are_ready(world) && sum_gauge(world, COUNTER_sessions_unreplicated) == 0;
}

static void await_replicas(struct stage *stage)
{
    expect(stage, world_run_until(stage->world, is_replicated, LIMIT_MS), "replicas",
           "all sessions are hosted and replicated");
}

/* Starts those of the first `count` nodes that are not running. */
static void launch_nodes(struct stage *stage, uint32_t count)
{
    static const uint32_t seeds[SCENARIOS_NODES] = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9};
    stage->world->expect = count;
    for (uint32_t node = 0; node < count && !world_has_failed(stage->world); node++) {
        if (stage->world->nodes[node].core != NULL)
            continue;
        world_set_seeds(stage->world, node, seeds, count);
        stage->world->sessions_max = stage->sessions_max;
        world_start(stage->world, node);
        stage->world->nodes[node].config.inbox_memory_max = stage->inbox_bytes;
        stage->world->nodes[node].config.rounds =
            stage->rebalances ? MESH_ROUNDS_FULL : MESH_ROUNDS_DEFAULT;
    }
}

static void start_nodes(struct stage *stage, uint32_t count)
{
    launch_nodes(stage, count);
    expect(stage, world_run_until(stage->world, are_ready, LIMIT_MS), "service", "nodes are ready");
}

static void begin(struct stage *stage, uint32_t nodes, uint32_t sessions, uint32_t online)
{
    start_nodes(stage, nodes);
    population_create(&stage->population, sessions, online);
    await_replicas(stage);
}

static void use_files(struct stage *stage)
{
    if (stage->world->disk_topics == NULL)
        stage->world->disk_topics = disk_topics_new(SCENARIOS_NODES);
}

/* Drains every `step`th node of a range, up to `gap_ms` apart. They must finish before their limit,
 * unless the survivors are full. */
static void drain_nodes(struct stage *stage, uint32_t from, uint32_t to, uint32_t step,
                        uint32_t gap_ms)
{
    for (uint32_t node = from; node < to && !world_has_failed(stage->world); node += step) {
        world_drain(stage->world, node);
        world_run_ms(stage->world, draw(stage, gap_ms + 1));
    }
    expect(stage,
           world_run_until(stage->world, have_exited, WORLD_DRAIN_MS / 2) && stage->incomplete == 0,
           "drains", "the drains are complete");
}

static uint32_t draw_gap_ms(struct stage *stage)
{
    static const uint32_t gaps_ms[] = {0, 20, 300, 2500};
    return gaps_ms[draw(stage, 4)];
}

static void stop_publishing(struct stage *stage)
{
    stage->population.is_publishing = false;
    world_run_ms(stage->world, SAVED_MS);
}

/* ---- drains ---- */

static void stop_two_of_five(struct stage *stage)
{
    begin(stage, 5, 90, 30);
    drain_nodes(stage, 3, 5, 1, draw_gap_ms(stage));
    expect(stage, world_counter(stage->world, COUNTER_sessions_adopted) == 0, "drains",
           "no session is left to adoption");
    if (draw(stage, 2) == 0) /* the replicas have moved as well, so it need not wait */
        world_crash(stage->world, draw(stage, 3));
}

static void stop_seven_of_ten(struct stage *stage)
{
    begin(stage, 10, 90, 30);
    drain_nodes(stage, 3, 10, 1, draw_gap_ms(stage));
}

static void crash_during_drain(struct stage *stage)
{
    begin(stage, 4, 90, 30);
    world_drain(stage->world, 3);
    world_run_ms(stage->world, draw(stage, 40));
    world_crash(stage->world, draw(stage, 4));
    expect(stage, world_run_until(stage->world, have_exited, LIMIT_MS), "drains", "the drain ends");
}

static void stop_all(struct stage *stage)
{
    use_files(stage);
    begin(stage, 4, 60, 20);
    drain_nodes(stage, 0, 4, 1, draw_gap_ms(stage));
    start_nodes(stage, 4);
}

/* The last node must take all sessions, although no member is left to hold their replicas. */
static void stop_all_but_one(struct stage *stage)
{
    uint32_t first = draw(stage, 2);
    begin(stage, 5, 90, 30);
    drain_nodes(stage, first, first + 4, 1, draw_gap_ms(stage));
}

/* Sessions that were on disk before the drain must be on some disk at any moment of it. */
static void cut_power_in_drain(struct stage *stage)
{
    use_files(stage);
    begin(stage, 4, 60, 1);
    stop_publishing(stage);
    world_drain(stage->world, 2);
    world_drain(stage->world, 3);
    world_run_ms(stage->world, draw(stage, 1200));
    for (uint32_t node = 0; node < 4; node++) {
        if (stage->world->nodes[node].core != NULL)
            disk_topics_cut(stage->world, node);
    }
    start_nodes(stage, 4);
}

static void drain_last_reachable(struct stage *stage)
{
    use_files(stage);
    begin(stage, 2, 40, 1);
    stop_publishing(stage);
    world_crash(stage->world, 1);
    world_run_ms(stage->world, draw(stage, 2) * 10000);
    world_drain(stage->world, 0);
    expect(stage, world_run_until(stage->world, have_exited, LIMIT_MS) && stage->incomplete == 1,
           "drains", "a node that can reach no member reports an incomplete drain");
    start_nodes(stage, 2);
}

static void lose_zone(struct stage *stage)
{
    uint32_t zone = draw(stage, 3);
    stage->world->has_zones = true;
    begin(stage, 6, 90, 30);
    world_crash(stage->world, zone);
    world_crash(stage->world, zone + 3);
    await_replicas(stage);
}

/* ---- restarts during a partition ---- */

enum { NEAR_NODES = 2 }; /* the publisher's side */

static bool is_partition_detected(struct world *world)
{
    for (uint32_t node = 0; node < NEAR_NODES; node++) {
        for (uint32_t far = NEAR_NODES; far < world->nodes_count; far++) {
            const struct view *view = views_at(world->views, node, far);
            if (view->state == VIEW_ALIVE || view->state == VIEW_SUSPECT)
                return false;
        }
    }
    return true;
}

/* Stops the publisher's side as early as its files must have the other side's shards. */
static void stop_near_side(struct stage *stage)
{
    struct world *world = stage->world;
    bool drains = draw(stage, 2) == 0;
    if (!drains) {
        expect(stage, world_run_until(world, is_partition_detected, LIMIT_MS), "service",
               "the other side is declared dead");
        world_run_ms(world, SAVED_MS);
    }
    for (uint32_t node = 0; node < NEAR_NODES; node++)
        (drains ? world_drain : disk_topics_cut)(world, node);
    expect(stage, world_run_until(world, have_exited, LIMIT_MS), "drains", "the drains end");
}

static void send_parcels(struct population *population)
{
    for (uint32_t client = 1; client < population->count; client++)
        population_send_parcel(population, client);
}

/* Some far sessions have no replica on the near side, so only the stored shards have their
 * subscriptions. The others exist on both sides, and must merge. All receive parcels instead of
 * broadcasts, because a partition may reorder messages. */
static void restart_in_partition(struct stage *stage)
{
    struct world *world = stage->world;
    struct population *population = &stage->population;
    uint32_t nodes = NEAR_NODES + 1 + draw(stage, 2), sessions = 6 * nodes;
    use_files(stage);
    launch_nodes(stage, nodes);
    if (nodes == NEAR_NODES + 1) /* or else all its replicas would be on the near side */
        world->nodes[NEAR_NODES].config.copies_number = 0;
    population->omits_wills = true;
    population->balancing = BALANCING_FIXED;
    for (uint32_t client = 0; client < sessions; client++)
        population->all[client].node = client % nodes;
    start_nodes(stage, nodes);
    population_create(population, sessions, 1);
    stop_publishing(stage);
    for (uint32_t near = 0; near < NEAR_NODES; near++) {
        for (uint32_t far = NEAR_NODES; far < nodes; far++) {
            world_cut(world, near, far);
            world_cut(world, far, near);
        }
    }
    for (uint32_t round = 0; round < 2 && !world_has_failed(world); round++) {
        stop_near_side(stage);
        launch_nodes(stage, NEAR_NODES);
        world_run_ms(world, GRACE_MS);
        send_parcels(population);
    }
    if (draw(stage, 3) == 0)
        stop_near_side(stage);
    world_heal(world);
    start_nodes(stage, nodes);
    world_run_ms(world, GRACE_MS);
    uint64_t hosted = sum_gauge(world, COUNTER_sessions_offline);
    send_parcels(population);
    population->balancing = BALANCING_RANDOM;
    population_verify(population);
    expect(stage, hosted == sessions - 1, "merges", "the copies have merged before any login");
}

/* ---- full nodes ---- */

static void drain_into_full_nodes(struct stage *stage)
{
    use_files(stage);
    stage->sessions_max = 40;
    begin(stage, 3, 93, 1);
    world_drain(stage->world, 2);
    expect(stage, world_run_until(stage->world, have_exited, LIMIT_MS) && stage->incomplete == 1,
           "drains", "the node reports an incomplete drain");
    stage->sessions_max = POPULATION_MAX;
    start_nodes(stage, 3);
}

static void expect_rest(struct stage *stage)
{
    world_run_ms(stage->world, 10000);
    uint64_t before = world_counter(stage->world, COUNTER_sessions_migrated);
    world_run_ms(stage->world, 10000);
    expect(stage, world_counter(stage->world, COUNTER_sessions_migrated) == before, "shedding",
           "shedding comes to rest");
}

static void restart_small_nodes(struct stage *stage)
{
    stage->sessions_max = 100;
    begin(stage, 3, 180, 1);
    for (uint32_t i = 0; i < 10; i++) {
        drain_nodes(stage, i % 3, i % 3 + 1, 1, 0);
        start_nodes(stage, 3);
    }
    await_replicas(stage);
    world_crash(stage->world, draw(stage, 3));
    await_replicas(stage);
    start_nodes(stage, 3);
    expect_rest(stage);
    for (uint32_t node = 0; node < 3 && !world_has_failed(stage->world); node++)
        expect(stage, core_counter(stage->world->nodes[node].core, COUNTER_sessions_offline) <= 80,
               "shedding", "no node stays above 0.8");
}

/* The orphans exceed even the spare slots, and wait for longer than the lost node is remembered. */
static void overflow_last_node(struct stage *stage)
{
    stage->sessions_max = 320;
    begin(stage, 2, 620, 1);
    stop_publishing(stage);
    world_crash(stage->world, 1 - stage->population.all[0].node);
    world_run_ms(stage->world, draw(stage, 2) == 0 ? 5000 : 90000);
    expect(stage, sum_gauge(stage->world, COUNTER_sessions_unhosted) == 620 - 320 - 256, "unhosted",
           "the orphans that do not fit are reported");
    start_nodes(stage, 3);
    await_replicas(stage);
}

static void restart_with_full_inboxes(struct stage *stage)
{
    stage->inbox_bytes = 64 * POPULATION_PAYLOAD_BYTES_MAX;
    begin(stage, 4, 29, 1);
    stop_publishing(stage);
    for (uint32_t i = 0; i < 2 * 28; i++)
        population_send_parcel(&stage->population, 1 + i % 28);
    /* The new node is too small for its share of the replicas. */
    stage->inbox_bytes /= 8;
    world_crash(stage->world, 3);
    start_nodes(stage, 4);
    expect_rest(stage);
    await_replicas(stage);
    world_crash(stage->world, draw(stage, 3));
    stage->inbox_bytes *= 8;
    start_nodes(stage, 4);
    stage->population.balancing = BALANCING_RANDOM;
}

/* ---- rebalancing ---- */

/* Adds a fourth node, and runs a round. Returns the number of evictions. */
static uint32_t run_round(struct stage *stage, enum balancing balancing)
{
    enum { RATE = 20 };
    struct population *population = &stage->population;
    uint32_t evictions = 0;
    population->balancing = balancing;
    start_nodes(stage, 4);
    if (!stage->rebalances)
        population_command(
            population,
            &(struct command){.verb = COMMAND_REBALANCE, .action = REBALANCE_START, .limit = RATE});
    for (uint32_t s = 1; s < LIMIT_MS / 1000 && stage->balanced + stage->stalled < 4; s++) {
        world_run_ms(stage->world, 1000);
        evictions = 0;
        for (uint32_t i = 0; i < population->count; i++) {
            evictions += population->all[i].evictions;
            expect(stage, population->all[i].evictions <= 1, "rebalance", "nobody moves twice");
        }
        expect(stage, stage->rebalances || evictions <= s * RATE, "rebalance", "the rate holds");
    }
    stop_publishing(stage);
    return evictions;
}

static void rebalance_to_new_node(struct stage *stage)
{
    stage->rebalances = draw(stage, 2) == 0;
    begin(stage, 3, 400, 240);
    uint32_t evictions = run_round(stage, BALANCING_LEAST);
    expect(stage, stage->balanced == 4 && evictions <= 90, "rebalance",
           "the round ends balanced, and moves little more than a quarter");
    for (uint32_t node = 0; node < 4 && !world_has_failed(stage->world); node++) {
        int clients = (int)population_connected_at(&stage->population, node);
        int offline = (int)core_counter(stage->world->nodes[node].core, COUNTER_sessions_offline);
        expect(stage, abs(clients - 60) <= 9 && abs(offline - 40) <= 6, "rebalance",
               "each node is within 15% of the means");
    }
}

static void rebalance_with_fixed_addresses(struct stage *stage)
{
    begin(stage, 3, 240, 240);
    uint32_t evictions = run_round(stage, BALANCING_FIXED);
    expect(stage, stage->stalled == 4 && evictions <= 100, "rebalance",
           "the round stalls after at most 100 evictions");
}

static void disconnect_all(struct stage *stage)
{
    struct population *population = &stage->population;
    begin(stage, 3, 60, 40);
    population_command(population,
                       &(struct command){.verb = COMMAND_DISCONNECT, .filter = span_text("all")});
    stop_publishing(stage);
    for (uint32_t i = 0; i < 40; i++)
        expect(stage, population->all[i].evictions == (i > 0), "disconnect",
               "all other clients are disconnected once");
    world_run_ms(stage->world, WITHHELD_MS);
}

void scenarios_run(struct world *world)
{
    static void (*const scenarios[])(struct stage *) = {
        stop_two_of_five,     stop_seven_of_ten,     stop_all,
        stop_all_but_one,     cut_power_in_drain,    drain_into_full_nodes,
        restart_small_nodes,  overflow_last_node,    restart_with_full_inboxes,
        crash_during_drain,   rebalance_to_new_node, rebalance_with_fixed_addresses,
        disconnect_all,       drain_last_reachable,  lose_zone,
        restart_in_partition,
    };
    struct stage *stage = calloc(1, sizeof *stage);
    require(stage != NULL);
    static const struct mesh_permission everything = {"*", "*"};
    world->permissions = &everything;
    world->permissions_count = 1;
    stage->world = world;
    stage->sessions_max = POPULATION_MAX;
    stage->inbox_bytes = UINT64_C(256) << 20;
    world->network.spread_ns = draw(stage, 5) * UINT64_C(1000000);
    if (draw(stage, 2) == 0)
        use_files(stage);
    population_init(&stage->population, world);
    world_watch(world, (struct world_watcher){
                           .state = stage, .on_notice = on_notice, .on_stopped = on_stopped});
    scenarios[world->seed % (sizeof scenarios / sizeof scenarios[0])](stage);
    world_run_ms(world, draw(stage, 3000));
    population_verify(&stage->population);
    world_run_ms(world, GRACE_MS);
    free(stage);
}
