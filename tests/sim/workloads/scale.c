/* scale.c - takes a large cluster through a start, departures and starvation. The events follow
 * each other on the survivors. Node 0 is the seed, and the nodes with the highest numbers are lost
 * first. */
#include "tests/sim/workloads/scale.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/kind.h"
#include "tests/sim/checkers/devices/inspect.h"
#include "tests/sim/simulator/processors.h"
#include "tests/sim/simulator/world.h"

enum {
    INPUT_NS = 150000, /* a lone frame costs a real node 0.1 to 0.2 ms, mostly in the kernel */
    PAIRS_PER_PROCESSOR = 5000, /* 100 nodes get two processors */
    SETTLE_MS = 60000,
    HOLD_MS = 5000, /* deferred work counts too */
    STARVED_MS = 30000,
    STARVED_INPUT_NS = 100000000, /* a node can then barely handle its idle traffic */
};

struct trial {
    struct world *world;
    uint32_t running; /* the nodes below this number */
    uint64_t false_deaths, alone;
    uint64_t messages[UINT8_MAX + 1]; /* by kind */
};

static void on_notice(void *state, struct world *world, uint32_t node,
                      const struct mesh_notice *notice)
{
    struct trial *trial = state;
    trial->alone += notice->code == NOTICE_ALONE && node != 0;
    if (notice->code == NOTICE_MEMBER && views_state(notice->texts[1]) == VIEW_DEAD)
        trial->false_deaths += world_node_named(world, notice->texts[0]) < trial->running;
}

static void on_gossip(void *state, struct world *world, uint32_t node,
                      const struct message *message, const struct gossip_swim *swim)
{
    (void)world, (void)node, (void)swim;
    ((struct trial *)state)->messages[message->kind]++;
}

static void on_forward(void *state, struct world *world, uint32_t node,
                       const struct envelope *envelope, const struct message *message)
{
    (void)envelope;
    on_gossip(state, world, node, message, NULL);
}

/* Returns whether all running nodes agree on the members, are ready and hold back no write. */
static bool has_settled(struct world *world)
{
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        const struct world_node *n = &world->nodes[node];
        if (n->core != NULL &&
            (!n->is_ready || n->was_told_to_stop || !inspect_orders_writes(core_mesh(n->core))))
            return false;
    }
    return world_agrees(world);
}

static uint32_t count_processors(const struct world *world)
{
    return (world->nodes_count * world->nodes_count - 1) / PAIRS_PER_PROCESSOR + 1;
}

static void start_all(struct trial *trial)
{
    static const uint32_t seed[] = {0};
    for (; trial->running < trial->world->nodes_count; trial->running++) {
        world_set_seeds(trial->world, trial->running, seed, 1);
        world_start(trial->world, trial->running);
    }
}

static void lose(struct trial *trial, uint32_t count, void (*end)(struct world *, uint32_t))
{
    for (; count > 0 && trial->running > 1; count--)
        end(trial->world, --trial->running);
}

static void stay_idle(struct trial *trial)
{
    (void)trial;
}

static void stop_one(struct trial *trial)
{
    lose(trial, 1, world_stop);
}

static void kill_tenth(struct trial *trial)
{
    lose(trial, (trial->running + 9) / 10, world_crash);
}

static void silence_tenth(struct trial *trial)
{
    lose(trial, (trial->running + 9) / 10, world_vanish);
}

static void kill_third(struct trial *trial)
{
    lose(trial, trial->running / 3, world_crash);
}

static void starve_all(struct trial *trial)
{
    processors_set(trial->world, trial->running, STARVED_INPUT_NS);
    world_run_ms(trial->world, STARVED_MS);
    processors_set(trial->world, count_processors(trial->world), INPUT_NS);
}

/* The budgets are frames that the average node receives, including the idle traffic. They are the
 * same at every size, so they fail for any exchange in which all nodes address all others. */
static const struct scale_event {
    const char *name;
    void (*cause)(struct trial *);
    uint32_t forward_max, gossip_max;
    bool is_per_peer; /* each pair of nodes has to meet, or to meet again */
    bool may_kill;    /* an answer can take longer than the longest suspicion */
} events[] = {
    {"all start at once", start_all, 20, 20, true, false},
    {"idle", stay_idle, 10, 25, false, false},
    {"one leaves", stop_one, 15, 50, false, false},
    {"a tenth is killed", kill_tenth, 50, 200, false, false},
    {"a tenth falls silent", silence_tenth, 100, 400, false, false},
    {"a third is killed", kill_third, 50, 400, false, false},
    {"all starve for 30 s", starve_all, 20, 60, true, true},
};

/* Prints the messages per node, by kind, to show what has exceeded a budget. */
static void print_messages(const struct trial *trial)
{
    printf("   ");
    for (unsigned kind = 0; kind <= UINT8_MAX; kind++) {
        if (trial->messages[kind] >= trial->running)
            printf(" %s %" PRIu64, kind_name(kind), trial->messages[kind] / trial->running);
    }
    printf("\n");
}

static bool run_event(struct trial *trial, const struct scale_event *event)
{
    struct world *world = trial->world;
    uint64_t from_ns = world->now_ns;
    uint64_t forward = world_counter(world, COUNTER_forward_frames_in);
    uint64_t gossip = world_counter(world, COUNTER_gossip_frames_in);
    *trial = (struct trial){.world = world, .running = trial->running};
    event->cause(trial);
    bool is_settled = world_run_until(world, has_settled, SETTLE_MS);
    double took_s = (double)(world->now_ns - from_ns) / 1e9;
    world_run_ms(world, HOLD_MS);
    is_settled = is_settled && has_settled(world);
    forward = (world_counter(world, COUNTER_forward_frames_in) - forward) / trial->running;
    gossip = (world_counter(world, COUNTER_gossip_frames_in) - gossip) / trial->running;
    uint64_t factor = event->is_per_peer ? trial->running : 1;
    /* A member that returns from a false death synchronizes once more, which takes barriers.
     * That counts at most once per peer, so that a storm cannot raise its own budget for ever. */
    uint64_t returns = trial->false_deaths / trial->running;
    uint64_t forward_max = event->forward_max * (factor + (returns < factor ? returns : factor));
    /* The coordinator of the views polls each member twice a second, and changes the view. */
    if (world->min_members > 1)
        forward_max = 2 * forward_max + 4 * (uint64_t)(took_s + HOLD_MS / 1000.0);
    bool has_passed = is_settled && (trial->false_deaths == 0 || event->may_kill) &&
                      trial->alone == 0 && forward <= forward_max &&
                      gossip <= event->gossip_max * factor;
    printf("  %s %-20s %s after %4.1f s; frames per node: forward %4" PRIu64 ", gossip %4" PRIu64
           "; %" PRIu64 " false deaths, %" PRIu64 " alone\n",
           has_passed ? "PASS" : "FAIL", event->name, is_settled ? "settled" : "unsettled", took_s,
           forward, gossip, trial->false_deaths, trial->alone);
    print_messages(trial);
    fflush(stdout);
    return has_passed;
}

static bool run_trial(uint64_t seed, uint32_t nodes, bool has_majority)
{
    struct trial trial = {.world = world_new(seed, nodes), .running = 1};
    bool has_passed = true;
    if (has_majority)
        trial.world->min_members = nodes / 2 + 1;
    processors_set(trial.world, count_processors(trial.world), INPUT_NS);
    printf("scale: %" PRIu32 " nodes on %" PRIu32 " processors, seed %" PRIu64 "\n", nodes,
           count_processors(trial.world), seed);
    world_watch(trial.world, (struct world_watcher){.state = &trial,
                                                    .on_notice = on_notice,
                                                    .on_gossip = on_gossip,
                                                    .on_forward = on_forward});
    world_set_seeds(trial.world, 0, &(uint32_t){0}, 0);
    world_start(trial.world, 0);
    world_run_ms(trial.world, 1000);
    for (size_t i = 0; i < sizeof events / sizeof events[0] && has_settled(trial.world); i++)
        has_passed = run_event(&trial, &events[i]) && has_passed;
    has_passed = has_passed && has_settled(trial.world) && !world_has_failed(trial.world);
    processors_destroy(trial.world);
    world_destroy(&trial.world);
    return has_passed;
}

bool scale_measure(const struct measure_options *options)
{
    bool has_passed = true;
    for (uint32_t run = 0; run == 0 || run < options->runs; run++)
        has_passed &= run_trial(options->seed + run, options->nodes == 0 ? 100 : options->nodes,
                                options->has_majority);
    return has_passed;
}
