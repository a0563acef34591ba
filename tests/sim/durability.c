#include "tests/sim/durability.h"

#include <stdlib.h>

#include "mesh/base/require.h"

/* After a partition, the two sides need this time to reconnect and exchange their entries. */
#define RECOVERY_NS (UINT64_C(5000) * 1000000)

struct holder {
    uint64_t era;      /* of the last view that its process has installed; 0: none */
    uint64_t wiped_ns; /* when it last lost its files */
    bool has_data;     /* it has installed a view, and has not lost its data since */
    bool is_split;     /* it serves without another node that runs */
};

struct durability {
    struct promises counts;
    uint64_t several_ns;    /* when too many nodes had last lost their data */
    uint64_t split_ns;      /* until when a partition had effects; UINT64_MAX: it lasts */
    uint64_t ended_ns;      /* when a process last ended */
    uint64_t era, lost_era; /* the highest installed one, now and at the last loss of data */
    uint32_t losses;        /* of data, since a majority last installed a new view */
    bool is_cutting;        /* all nodes are losing their power at once */
    uint32_t splits;        /* nodes with is_split */
    struct holder nodes[];
};

bool durability_has_majority(const struct world *world)
{
    return world->min_members > 1 && world->older == NULL;
}

static bool has_synced_files(const struct world *world)
{
    return world->syncs_always && world->disk_topics != NULL;
}

bool durability_has_synced(const struct world *world, uint32_t node, uint64_t since_ns)
{
    return has_synced_files(world) && node != world->spare && world_is_running(world, node) &&
           world->durability->nodes[node].wiped_ns < since_ns;
}

static bool is_serving(const struct world *world, uint32_t node)
{
    return world_is_running(world, node) && world->nodes[node].is_ready;
}

static bool sees_alive(const struct world *world, uint32_t by, uint32_t of)
{
    const struct view *view = views_at(world->views, by, of);
    return by == of || (view->instance == world->nodes[of].instance &&
                        (view->state == VIEW_ALIVE || view->state == VIEW_SUSPECT));
}

/* ---- by default ------------------------------------------------------------------------------*/

/* A starting node sequences before it is ready, so its false death is a partition too. */
static bool is_left_out(const struct world *world, uint32_t by, uint32_t of)
{
    const struct view *view = views_at(world->views, by, of);
    if (view->instance == world->nodes[of].instance)
        return view->state == VIEW_DEAD && world_is_running(world, of);
    return by != of && is_serving(world, of);
}

static void update_split(struct durability *durability, const struct world *world, uint32_t node)
{
    bool is_split = false;
    for (uint32_t of = 0; of < world->nodes_count && is_serving(world, node); of++)
        is_split |= is_left_out(world, node, of);
    if (is_split == durability->nodes[node].is_split)
        return;
    durability->nodes[node].is_split = is_split;
    durability->splits += is_split ? 1 : UINT32_MAX;
    durability->split_ns = durability->splits > 0 ? UINT64_MAX : world->now_ns + RECOVERY_NS;
}

/* Faults can delay new copies for any time, so any two ends after a write count as several. */
static void note_crash(struct durability *durability, const struct world *world)
{
    uint32_t serving = 0;
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        serving += is_serving(world, node);
        if (durability->nodes[node].is_split)
            update_split(durability, world, node);
    }
    if (durability->is_cutting && has_synced_files(world))
        return;
    durability->several_ns = serving == 0 ? world->now_ns : durability->ended_ns;
    durability->ended_ns = world->now_ns;
}

/* ---- with a majority -------------------------------------------------------------------------*/

/* Rule 2 of the manual: until the next view, only a minority may lose its data. */
static void lose_data(struct durability *durability, const struct world *world, uint32_t node)
{
    if (!durability->nodes[node].has_data)
        return;
    durability->nodes[node].has_data = false;
    durability->lost_era = durability->era;
    if (++durability->losses >= world->min_members)
        durability->several_ns = world->now_ns;
}

/* Rule 3: a node without data must not complete a majority that leaves out a node with data. */
static bool has_started_apart(const struct durability *durability, const struct world *world,
                              uint32_t node, uint64_t members)
{
    uint32_t holders = 0, reached = 0, candidates = 0;
    for (uint32_t of = 0; of < world->nodes_count; of++) {
        bool has_data = durability->nodes[of].has_data;
        holders += has_data;
        reached += has_data && world_is_running(world, of) && sees_alive(world, node, of);
        candidates += has_data || world_is_running(world, of);
    }
    return !durability->nodes[node].has_data && members < candidates && reached < holders &&
           reached < world->min_members;
}

static void note_view(struct durability *durability, const struct world *world, uint32_t node,
                      uint64_t era, uint64_t members)
{
    uint32_t installed = 0, holders = 0;
    if (has_started_apart(durability, world, node, members))
        durability->split_ns = UINT64_MAX;
    durability->nodes[node].has_data = true;
    durability->nodes[node].era = era;
    durability->era = era > durability->era ? era : durability->era;
    for (uint32_t of = 0; of < world->nodes_count; of++) {
        installed += durability->nodes[of].era == era;
        holders += durability->nodes[of].has_data;
    }
    if (installed >= world->min_members && era > durability->lost_era)
        durability->losses = 0;
    if (durability->split_ns == UINT64_MAX && installed == holders && installed == members)
        durability->split_ns = world->now_ns;
}

/* ---- events and verdicts ---------------------------------------------------------------------*/

static void on_notice(void *state, struct world *world, uint32_t node,
                      const struct mesh_notice *notice)
{
    if (!durability_has_majority(world)) {
        if (notice->code == NOTICE_MEMBER || notice->code == NOTICE_READY)
            update_split(state, world, node);
    } else if (notice->code == NOTICE_VIEW_INSTALLED || notice->code == NOTICE_VIEW_RECOVERED) {
        note_view(state, world, node, notice->values[0], notice->values[1]);
    }
}

struct durability *durability_new(struct world *world)
{
    struct durability *durability =
        calloc(1, sizeof *durability + world->nodes_count * sizeof durability->nodes[0]);
    require(durability != NULL);
    world_watch(world, (struct world_watcher){.state = durability, .on_notice = on_notice});
    return durability;
}

void durability_destroy(struct durability **durability)
{
    free(*durability);
    *durability = NULL;
}

void durability_note_end(struct world *world, uint32_t node)
{
    if (world->durability == NULL)
        return;
    world->durability->nodes[node].era = 0;
    if (!durability_has_majority(world))
        note_crash(world->durability, world);
    else if (!has_synced_files(world) || node == world->spare) /* a namesake does not return */
        lose_data(world->durability, world, node);
}

void durability_note_power_cut(struct world *world, bool begins)
{
    world->durability->is_cutting = begins;
}

void durability_note_wipe(struct world *world, uint32_t node)
{
    if (world->durability == NULL)
        return;
    world->durability->nodes[node].wiped_ns = world->now_ns;
    lose_data(world->durability, world, node);
}

enum waiver durability_waiver(const struct world *world, uint64_t sent_ns)
{
    if (sent_ns <= world->durability->split_ns)
        return durability_has_majority(world) ? WAIVER_STARTED_APART : WAIVER_PARTITION;
    return sent_ns <= world->durability->several_ns ? WAIVER_BEYOND : WAIVER_NONE;
}

void durability_count(const struct world *world, enum waiver waiver, bool is_kept)
{
    struct promises *counts = &world->durability->counts;
    enum promise promise = durability_has_majority(world) ? PROMISE_MAJORITY
                           : has_synced_files(world)      ? PROMISE_SYNCED
                                                          : PROMISE_WRITE;
    if (waiver == WAIVER_NONE)
        counts->checked[promise]++;
    else if (is_kept)
        counts->kept[promise]++;
    else
        counts->excused[promise][waiver]++;
}

const struct promises *durability_counts(const struct durability *durability)
{
    return &durability->counts;
}
