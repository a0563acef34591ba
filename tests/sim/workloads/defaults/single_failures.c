#include "tests/sim/workloads/defaults/single_failures.h"

/* Each round is one failure under load, the recovery, and an inspection in a whole cluster. A node
 * could pass the inspection by refusing everything, so probes also demand the documented service:
 * after the recovery, and at the end of each failure that outlasts its detection. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "mesh/base/timer_wheel.h"
#include "tests/sim/simulator/disk_topics.h"
#include "tests/sim/simulator/loop.h"

enum {
    ROUNDS = 3,
    CALM_GAP_MS = 160,
    BURST_GAP_MS = 8,
    BURST_MS = 80,
    REUNION_GAP_MS = 30,
    REUNION_MS = 1500,
    STRIKE_EVENTS = 12,  /* per node: about what one write of each client causes */
    DETECTED_MS = 12000, /* every failure is detected, and every role taken over, by then */
    FULL_MS = 3000,      /* a full disk is reported by then */
    OUTAGE_MS_MOST = 20000,
    /* After a partition of this length, often only the larger side has declared the other dead. */
    CRITICAL_MS = 2300,
    CRITICAL_SPREAD_MS = 700,
    PROBES_MS = 2000, /* a freeze lasts so much longer for them */
    ANSWER_MS = 2000,
    SWAP_ATTEMPTS = 4, /* a producer's retry can change the base of a probe */
    SETTLE_MS = 4000,
    RECOVERY_MS = 90000,
    AGREEMENT_MS = 20000,
    STEP_MS = 10,
    /* The last node returns this long after the first at most, which is within topics.wait, or
     * within the shorter wait for members on the same machine. */
    RETURN_MS = 50000,
    LOCAL_RETURN_MS = 12000,
};

enum failure {
    FAILURE_CRASH,
    FAILURE_FREEZE,
    FAILURE_FULL_DISK,
    FAILURE_STOP_ALL,
    FAILURE_SURVIVOR, /* all nodes but one stop, and that one crashes */
    FAILURE_PARTITION,
};

enum service { SERVICE_ALL, SERVICE_PLAIN, SERVICE_NONE };

struct single_failures {
    struct world *world;
    struct check_acknowledged check;
    struct data_clients clients;
    bool is_one_machine;
};

static uint32_t draw(struct world *world, uint32_t below)
{
    return (uint32_t)random_below(&world->random[STREAM_PHASES], below);
}

static uint32_t all_nodes(const struct world *world)
{
    return (1U << world->nodes_count) - 1;
}

static void shuffle_nodes(struct world *world, uint32_t order[DATA_CLIENTS_NODES_MAX])
{
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        uint32_t other = draw(world, i + 1);
        order[i] = order[other];
        order[other] = i;
    }
}

static bool is_port_vacant(const void *owner, const char *address)
{
    const struct world *world = owner;
    uint32_t node = world_node_at(world, addresses_host(span_text(address)));
    return node != UINT32_MAX && world->nodes[node].core == nullptr;
}

static void configure_node(void *state, struct mesh_config *config)
{
    const struct single_failures *run = state;
    config->syncs_alone = config->awaits_last_members = config->requires_larger_side = true;
    config->is_port_vacant = run->is_one_machine ? is_port_vacant : nullptr;
    config->owner = run->world;
}

/* ---- load and probes -------------------------------------------------------------------------*/

/* Lets the clients write: fast at first, because something has just happened. */
static void run_load(struct single_failures *run, uint32_t ms)
{
    data_clients_set_pace(&run->clients, BURST_GAP_MS);
    world_run_ms(run->world, ms < BURST_MS ? ms : BURST_MS);
    run->clients.gap_ms = CALM_GAP_MS;
    if (ms > BURST_MS)
        world_run_ms(run->world, ms - BURST_MS);
}

/* Returns at a random point in the processing of one write of each client. */
static void await_strike(struct single_failures *run)
{
    struct world *world = run->world;
    data_clients_set_pace(&run->clients, CALM_GAP_MS);
    uint64_t until_ns = world->now_ns + BURST_GAP_MS * MS_NS;
    for (uint32_t events = draw(world, STRIKE_EVENTS * world->nodes_count * world->nodes_count);
         events > 0 && event_queue_first(&world->events)->at_ns < until_ns; events--)
        loop_step(world);
}

/* Returns the error code of one write, or ERROR_TIMEOUT without an answer. */
static unsigned try_write(struct single_failures *run, uint32_t node, enum topic_family family)
{
    uint32_t number = 0;
    for (uint32_t ms = 0; ms < ANSWER_MS && !world_has_failed(run->world); ms++) {
        if (number == 0)
            number = data_clients_write(&run->clients, node, family);
        world_run_ms(run->world, 1);
        const struct recorded_write *write = &run->check.writes[number];
        if (write->outcome != WRITE_OPEN)
            return write->outcome == WRITE_ACKNOWLEDGED || write->code != 0 ? write->code
                                                                            : ERROR_SESSION_CLOSED;
    }
    return ERROR_TIMEOUT;
}

static void probe_node(struct single_failures *run, uint32_t node, enum service service)
{
    static const enum topic_family families[] = {FAMILY_REGISTER, FAMILY_LOG, FAMILY_CHAIN};
    for (uint32_t i = 0; i < 3 && !world_has_failed(run->world); i++) {
        bool is_due = service == SERVICE_ALL || (service == SERVICE_PLAIN && i == 0);
        unsigned due = is_due ? ERROR_OK : ERROR_CLUSTER_REPARTITION;
        unsigned code = try_write(run, node, families[i]);
        for (uint32_t n = 1; n < SWAP_ATTEMPTS && code == ERROR_UNSATISFIED_CONSTRAINT; n++)
            code = try_write(run, node, families[i]);
        run->check.promises->checked[PROMISE_SERVICE]++;
        if (code != due)
            world_fail(run->world, "available", "write %u at %s ends with %s instead of %s",
                       run->check.count, run->world->nodes[node].name, error_name(code),
                       error_name(due));
    }
}

static void probe_nodes(struct single_failures *run, uint32_t nodes, enum service service)
{
    run->clients.gap_ms = 0;
    for (uint32_t node = 0; node < run->world->nodes_count; node++)
        if ((nodes >> node & 1) != 0)
            probe_node(run, node, service);
}

/* Probes nodes that reach only each other. A tie goes to the side with the lowest name. */
static void probe_side(struct single_failures *run, uint32_t side)
{
    uint32_t twice = 2 * (uint32_t)__builtin_popcount(side), count = run->world->nodes_count;
    bool is_larger = twice > count || (twice == count && (side & 1) != 0);
    probe_nodes(run, side, is_larger ? SERVICE_ALL : SERVICE_PLAIN);
}

/* ---- failures --------------------------------------------------------------------------------*/

/* Favors the times at which a refused port and a silent member are detected. */
static uint32_t draw_outage_ms(struct world *world)
{
    switch (draw(world, 5)) {
    case 0:
        return 150 + draw(world, 450);
    case 1:
        return 200 + draw(world, 3000);
    case 2:
        return CRITICAL_MS + draw(world, CRITICAL_SPREAD_MS);
    case 3:
        return 2000 + draw(world, 6000);
    default:
        return DETECTED_MS + draw(world, OUTAGE_MS_MOST - DETECTED_MS);
    }
}

/* Ends a process, or its whole machine, which may also lose what it has not synced. */
static void kill_node(struct single_failures *run, uint32_t node)
{
    struct world *world = run->world;
    if (!run->is_one_machine && draw(world, 2) == 0)
        world_vanish(world, node);
    if (draw(world, 3) != 0)
        disk_topics_cut(world, node);
    else
        world_crash(world, node);
}

static void stop_node(struct single_failures *run, uint32_t node)
{
    if (!run->world->nodes[node].was_told_to_stop)
        world_stop(run->world, node);
    for (uint32_t ms = 0; run->world->nodes[node].core != nullptr; ms += STEP_MS) {
        if (ms > RECOVERY_MS)
            world_fail(run->world, "available", "%s does not stop", run->world->nodes[node].name);
        if (world_has_failed(run->world))
            return;
        world_run_ms(run->world, STEP_MS);
    }
}

static void start_node(struct single_failures *run, uint32_t node)
{
    if (!world_has_failed(run->world))
        world_start(run->world, node);
}

static void run_crash(struct single_failures *run, uint32_t node)
{
    struct world *world = run->world;
    uint32_t ms = draw(world, 5) == 0 ? draw(world, 200) : draw_outage_ms(world);
    uint32_t others = all_nodes(world) & ~(1U << node);
    kill_node(run, node);
    run_load(run, ms);
    if (ms >= DETECTED_MS && run->is_one_machine)
        probe_nodes(run, others, SERVICE_ALL);
    else if (ms >= DETECTED_MS)
        probe_side(run, others);
    start_node(run, node);
}

static void run_freeze(struct single_failures *run, uint32_t node)
{
    struct world *world = run->world;
    uint32_t ms = draw_outage_ms(world);
    world_pause(world, node, ms + (ms >= DETECTED_MS ? PROBES_MS : 0), false);
    run_load(run, ms);
    if (ms >= DETECTED_MS)
        probe_side(run, all_nodes(world) & ~(1U << node));
    run->clients.gap_ms = CALM_GAP_MS;
    while (world_is_paused(world, node))
        world_run_ms(world, 1);
}

static void set_cuts(struct world *world, uint32_t side,
                     void (*change)(struct world *, uint32_t, uint32_t))
{
    for (uint32_t from = 0; from < world->nodes_count; from++)
        for (uint32_t to = 0; to < world->nodes_count; to++)
            if ((side >> from & 1) != (side >> to & 1))
                change(world, from, to);
}

static void run_partition(struct single_failures *run)
{
    static const enum network_cut kinds[] = {CUT_DROPS, CUT_DROPS, CUT_REFUSES, CUT_RESETS};
    struct world *world = run->world;
    uint32_t side = 1 + draw(world, all_nodes(world) - 1), ms = draw_outage_ms(world);
    if (draw(world, 4) == 0)
        ms = CRITICAL_MS + draw(world, CRITICAL_SPREAD_MS);
    world->cut_kind = kinds[draw(world, 4)];
    world_note(world, "defaults: nodes %#x are cut off for %u ms, kind %d", side, ms,
               (int)world->cut_kind);
    set_cuts(world, side, world_cut);
    run_load(run, ms);
    if (ms >= DETECTED_MS) {
        probe_side(run, side);
        probe_side(run, all_nodes(world) & ~side);
    }
    await_strike(run);
    world_note(world, "defaults: the partition ends");
    set_cuts(world, side, world_mend);
}

static void run_full_disk(struct single_failures *run, uint32_t node)
{
    struct world *world = run->world;
    uint32_t ms = 200 + draw(world, 3 * FULL_MS), ending = draw(world, 4);
    disk_topics_fill(world, node, true);
    run_load(run, ms);
    if (ms >= FULL_MS)
        probe_nodes(run, all_nodes(world), world->nodes_count == 1 ? SERVICE_NONE : SERVICE_ALL);
    await_strike(run);
    if (ending == 0)
        kill_node(run, node);
    else if (ending != 1)
        stop_node(run, node);
    world_note(world, "defaults: the disk has space again");
    disk_topics_fill(world, node, false);
    if (ending == 1)
        return;
    run_load(run, draw(world, 2000));
    start_node(run, node);
}

static void start_all(struct single_failures *run)
{
    struct world *world = run->world;
    uint32_t order[DATA_CLIENTS_NODES_MAX] = {};
    uint32_t left_ms = run->is_one_machine ? LOCAL_RETURN_MS : RETURN_MS;
    shuffle_nodes(world, order);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        static const uint32_t gaps_ms[] = {20, 500, 4000, 4000, 10000, RETURN_MS};
        uint32_t ms = draw(world, gaps_ms[draw(world, 6)]) % (left_ms + 1);
        if (i > 0) {
            world_run_ms(world, ms);
            left_ms -= ms;
        }
        start_node(run, order[i]);
    }
}

/* Stops the nodes together or in turn, and restarts them. The last one may crash instead. */
static void run_stops(struct single_failures *run, bool has_crash)
{
    struct world *world = run->world;
    uint32_t order[DATA_CLIENTS_NODES_MAX] = {}, count = world->nodes_count - has_crash;
    bool is_in_turn = draw(world, 2) == 0;
    shuffle_nodes(world, order);
    for (uint32_t i = 0; i < count; i++) {
        world_stop(world, order[i]);
        if (is_in_turn)
            stop_node(run, order[i]);
        run_load(run, is_in_turn ? draw(world, 3000) : draw(world, 3) * draw(world, 20));
    }
    for (uint32_t i = 0; i < count; i++)
        stop_node(run, order[i]);
    if (has_crash) {
        uint32_t ms = draw(world, 2) == 0 ? draw(world, 1000) : draw(world, 2 * SETTLE_MS);
        run_load(run, ms);
        if (ms >= SETTLE_MS)
            probe_nodes(run, 1U << order[count], SERVICE_ALL);
        await_strike(run);
        kill_node(run, order[count]);
    }
    for (uint32_t node = 0; node < world->nodes_count && !world_has_failed(world); node++)
        if (!run->is_one_machine && draw(world, 3) == 0)
            world_vanish(world, node); /* its machine is switched off */
    world_run_ms(world, draw(world, 3000));
    start_all(run);
}

static void run_failure(struct single_failures *run)
{
    static const char *const names[] = {"crash",    "freeze",   "full disk",
                                        "stop all", "survivor", "partition"};
    struct world *world = run->world;
    uint32_t node = draw(world, world->nodes_count);
    uint32_t drawn =
        draw(world, world->nodes_count == 1 ? FAILURE_SURVIVOR : FAILURE_PARTITION + 3);
    enum failure failure = drawn < FAILURE_PARTITION ? (enum failure)drawn : FAILURE_PARTITION;
    run_load(run, 100 + draw(world, 1500));
    await_strike(run);
    world_note(world, "defaults: failure: %s, node %u", names[failure], node);
    if (failure == FAILURE_CRASH)
        run_crash(run, node);
    else if (failure == FAILURE_FREEZE)
        run_freeze(run, node);
    else if (failure == FAILURE_FULL_DISK)
        run_full_disk(run, node);
    else if (failure == FAILURE_PARTITION)
        run_partition(run);
    else
        run_stops(run, failure == FAILURE_SURVIVOR);
}

/* ---- recovery and inspection -----------------------------------------------------------------*/

/* TCP's backoff can keep a connection stalled for as long again as the partition has lasted. */
static bool has_stalled_link(const struct sim_links *links)
{
    for (uint32_t i = 0; i < links->count; i++)
        if (links->links[i].is_open && links->links[i].stall_ms != 0)
            return true;
    return false;
}

static bool is_whole(struct world *world)
{
    for (uint32_t node = 0; node < world->nodes_count; node++)
        if (!world_is_running(world, node) || !world->nodes[node].is_ready ||
            has_stalled_link(&world->nodes[node].links))
            return false;
    return world_agrees(world);
}

/* Keeps the clients busy while the nodes find each other again. */
static void run_reunion(struct single_failures *run)
{
    run_load(run, BURST_MS);
    data_clients_set_pace(&run->clients, REUNION_GAP_MS);
    world_run_ms(run->world, REUNION_MS);
    run->clients.gap_ms = CALM_GAP_MS;
}

/* A writer notices only after seconds that its node's machine was switched off. */
static bool are_writers_connected(const struct single_failures *run)
{
    for (uint32_t node = 0; node < run->world->nodes_count; node++)
        if (run->clients.all[node].state != DATA_CLIENT_OPEN ||
            run->world->clients->lines[node].is_cut)
            return false;
    return true;
}

/* A death can still be declared after the failure has ended, so the cluster must stay whole. */
static void await_recovery(struct single_failures *run)
{
    struct world *world = run->world;
    for (uint32_t ms = 0, whole_ms = 0; whole_ms < SETTLE_MS || !are_writers_connected(run);
         ms += STEP_MS) {
        if (ms > RECOVERY_MS)
            world_fail(world, "available", "the cluster is not whole after its failure");
        if (world_has_failed(world))
            return;
        world_run_ms(world, STEP_MS);
        whole_ms = is_whole(world) ? whole_ms + STEP_MS : 0;
    }
    world_note(world, "defaults: the cluster is whole");
}

/* Returns a node whose topics differ from those of the first, or UINT32_MAX. */
static uint32_t find_dissenter(struct single_failures *run)
{
    const struct data_client *all = run->clients.all;
    data_clients_fetch_all(&run->clients);
    world_run_ms(run->world, STEP_MS);
    for (uint32_t node = 0; node < run->world->nodes_count; node++)
        if (all[node].rows == nullptr || !span_equal(span_of(all[node].rows, all[node].rows_bytes),
                                                     span_of(all[0].rows, all[0].rows_bytes)))
            return node;
    return UINT32_MAX;
}

static void inspect_topics(struct single_failures *run)
{
    struct world *world = run->world;
    const struct data_client *first = &run->clients.all[0];
    uint32_t node;
    while (data_clients_are_busy(&run->clients) && !world_has_failed(world))
        world_run_ms(world, STEP_MS);
    for (uint32_t ms = 0; (node = find_dissenter(run)) != UINT32_MAX; ms += 1000) {
        if (ms >= AGREEMENT_MS)
            world_fail(world, "converged", "%s has other topics than %s", world->nodes[node].name,
                       world->nodes[0].name);
        if (world_has_failed(world))
            return;
        world_run_ms(world, 1000);
    }
    check_acknowledged_topics(&run->check, world, span_of(first->rows, first->rows_bytes));
}

/* Lets the subscriber empty its inbox at any node. It is offline during the next failure. */
static void inspect_inbox(struct single_failures *run)
{
    struct world *world = run->world;
    uint32_t node = draw(world, world->nodes_count);
    for (uint32_t ms = 0; ms < AGREEMENT_MS && !world_has_failed(world); ms += 100) {
        data_clients_attach(&run->clients, node);
        world_run_ms(world, 100);
        if (data_clients_is_attached(&run->clients) && check_acknowledged_missing(&run->check) == 0)
            break;
    }
    if (world_has_failed(world))
        return;
    if (!data_clients_is_attached(&run->clients))
        world_fail(world, "available", "%s does not admit the subscriber", world->nodes[node].name);
    check_acknowledged_inbox(&run->check, world);
    data_clients_detach(&run->clients);
}

void single_failures_run(struct world *world, struct promises *promises)
{
    struct single_failures *run = calloc(1, sizeof *run);
    require(run != nullptr);
    run->world = world;
    run->check.promises = promises;
    run->is_one_machine = draw(world, 3) == 0;
    world_note(world, "defaults: %s", run->is_one_machine ? "one machine" : "separate machines");
    world->set_limits = configure_node;
    world->limits_state = run;
    world->drains_briefly = true;
    world->disk_topics = disk_topics_new(world->nodes_count);
    world_watch(world, (struct world_watcher){.state = world->disk_topics,
                                              .on_notice = disk_topics_on_notice});
    data_clients_init(&run->clients, world, &run->check);
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        start_node(run, node);
        world_run_ms(world, draw(world, 100));
    }
    data_clients_set_pace(&run->clients, 0);
    await_recovery(run);
    inspect_inbox(run);
    for (uint32_t round = 0; round < ROUNDS && !world_has_failed(world); round++) {
        run_failure(run);
        run_reunion(run);
        await_recovery(run);
        probe_nodes(run, all_nodes(world), SERVICE_ALL);
        inspect_topics(run);
        inspect_inbox(run);
    }
    data_clients_clear(&run->clients);
    world->set_limits = nullptr;
    free(run);
}
