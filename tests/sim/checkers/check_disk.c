#include "tests/sim/checkers/check_disk.h"

#include <inttypes.h>

#include "tests/sim/simulator/disk_topics.h"
#include "tests/sim/simulator/world.h"

static const uint64_t MS = 1000000;

enum {
    STEPS = 2,
    KEPT_MS = 2000, /* what was confirmed so long ago is on the disk */
    STEP_MS = 20,
    SERVED_MS = 60000,
    AGREE_MS = 20000,
    ANSWER_MS = 60,
};

struct probe {
    struct check_sets *sets;
    uint32_t first; /* number of the first change that counts */
};

static uint32_t draw(struct world *world, uint32_t below)
{
    return (uint32_t)random_below(&world->random[STREAM_DISKS], below);
}

/* ---- clients ---------------------------------------------------------------------------------*/

/* Lets those clients whose nodes serve set and remove topics. */
static void change(const struct probe *probe, struct world *world, uint32_t ms)
{
    struct check_sets *sets = probe->sets;
    for (uint32_t i = 0; i < ms / STEP_MS && !world_has_failed(world); i++) {
        uint32_t client = draw(world, sets->clients->observers);
        enum set_way way = draw(world, 6) == 0 ? SET_REMOVES : SET_PLAINLY;
        if (sim_clients_is_present(sets->clients, world, client))
            check_sets_ask(sets, world, client, draw(world, CHECK_SETS_FEW), way, 0);
        world_run_ms(world, STEP_MS);
    }
}

static bool are_served(const struct probe *probe, const struct world *world)
{
    for (uint32_t client = 0; client < probe->sets->clients->observers; client++)
        if (world->nodes[client].core != NULL &&
            !sim_clients_is_present(probe->sets->clients, world, client))
            return false;
    return true;
}

/* Waits until all nodes that run serve clients. */
static void await_service(const struct probe *probe, struct world *world, const char *when)
{
    for (uint32_t ms = 0; ms < SERVED_MS && !are_served(probe, world); ms += STEP_MS)
        world_run_ms(world, STEP_MS);
    if (!are_served(probe, world) && !world_has_failed(world))
        world_fail(world, "disk", "%s, some nodes serve no clients", when);
}

/* ---- what must be there ----------------------------------------------------------------------*/

/* Whether a change had an answer at that moment, and was done. */
static bool was_done(const struct set *set, uint64_t at_ns)
{
    return set->is_told && set->code == ERROR_OK && set->told_ns <= at_ns;
}

/* Whether a change was over before that one was asked for. */
static bool came_before(const struct set *set, const struct set *other)
{
    return set->is_told && set->told_ns < other->asked_ns;
}

/* Returns the newest value that was confirmed by then; NULL: none. */
static const struct set *newest_value(const struct probe *probe, uint32_t path, uint64_t at_ns)
{
    const struct set *found = NULL;
    for (uint32_t i = probe->first; i < probe->sets->count; i++) {
        const struct set *set = &probe->sets->sets[i];
        if (set->path == path && !set->is_remove && was_done(set, at_ns) &&
            (found == NULL || topic_version_compare(&found->version, &set->version) < 0))
            found = set;
    }
    return found;
}

/* Whether the last change of the topic is a removal that was over by then. */
static bool is_removed(const struct probe *probe, uint32_t path, uint64_t at_ns)
{
    const struct set *last = NULL;
    uint64_t answered_ns = 0; /* of all earlier changes; a full disk can delay one for seconds */
    bool is_last = false;
    for (uint32_t i = probe->first; i < probe->sets->count; i++) {
        const struct set *set = &probe->sets->sets[i];
        if (set->path != path || (set->is_remove && set->is_told && set->removed == 0))
            continue;
        is_last = answered_ns < set->asked_ns;
        answered_ns = set->told_ns > answered_ns ? set->told_ns : answered_ns;
        last = set;
        if (!set->is_told || set->told_ns > at_ns)
            return false;
    }
    return is_last && last->is_remove && last->code == ERROR_OK;
}

/* Whether somebody has removed the topic since that value was set, or may have. */
static bool may_be_gone(const struct probe *probe, const struct set *value)
{
    for (uint32_t i = probe->first; i < probe->sets->count; i++) {
        const struct set *set = &probe->sets->sets[i];
        if (set->path == value->path && set->is_remove && !came_before(set, value))
            return true;
    }
    return false;
}

/* What is wrong with a topic as a node has it; NULL: nothing. A removal has no version. */
static const char *fault_of(const struct probe *probe, const struct topic_version *now,
                            uint32_t path, uint64_t at_ns)
{
    const struct set *value = newest_value(probe, path, at_ns);
    if (now->term != 0 && is_removed(probe, path, at_ns))
        return "although it was removed";
    if (value == NULL || (now->term == 0 && may_be_gone(probe, value)))
        return NULL;
    return topic_version_compare(now, &value->version) < 0 ? "older than a confirmed value" : NULL;
}

/* Writes the topic's changes into the trace, for whoever looks for the reason. */
static void note_changes(const struct probe *probe, struct world *world, uint32_t path)
{
    for (uint32_t i = probe->first; i < probe->sets->count; i++) {
        const struct set *set = &probe->sets->sets[i];
        if (set->path == path)
            world_note(world, "%s asked at %.3f, %s at %.3f: version %" PRIu64 ".%" PRIu64,
                       set->is_remove ? "REMOVE" : "SET", (double)set->asked_ns / 1e9,
                       set->is_told ? error_name(set->code) : "no answer",
                       (double)set->told_ns / 1e9, set->version.term, set->version.n);
    }
}

/* Checks the topics of all nodes that serve, as they have them now. */
static void judge(const struct probe *probe, struct world *world, uint64_t at_ns, const char *when)
{
    struct check_sets *sets = probe->sets;
    check_sets_ask_all(sets, world);
    world_run_ms(world, ANSWER_MS);
    for (uint32_t node = 0; node < sets->clients->observers; node++) {
        const struct set_view *view = &sets->views[node];
        if (view->round != sets->round)
            continue;
        for (uint32_t path = 0; path < CHECK_SETS_FEW && !world_has_failed(world); path++) {
            const struct topic_version *now = &view->versions[path];
            const char *fault = fault_of(probe, now, path, at_ns);
            if (fault == NULL)
                continue;
            note_changes(probe, world, path);
            world_fail(world, "disk", "%s, %s has %s at %" PRIu64 ".%" PRIu64 ", %s", when,
                       world->nodes[node].name, check_sets_path(path), now->term, now->n, fault);
        }
    }
}

/* Waits until all nodes have the same topics, and checks them again. */
static void agree(const struct probe *probe, struct world *world, uint64_t at_ns, const char *when)
{
    const char *found = "";
    if (!world_run_until(world, world_agrees, SERVED_MS) && !world_has_failed(world))
        world_fail(world, "disk", "%s, nodes do not know each other", when);
    for (uint32_t ms = 0; ms < AGREE_MS && found != NULL && !world_has_failed(world);
         ms += 2 * ANSWER_MS) {
        check_sets_ask_all(probe->sets, world);
        world_run_ms(world, ANSWER_MS);
        found = check_sets_difference(probe->sets, world);
        world_run_ms(world, ANSWER_MS);
    }
    if (found != NULL && !world_has_failed(world))
        world_fail(world, "disk", "%s, %s", when, found);
    check_sets_count_lost(probe->sets, world);
    judge(probe, world, at_ns, when);
}

/* ---- power cuts ------------------------------------------------------------------------------*/

static void start_all(struct world *world)
{
    uint32_t start = draw(world, world->nodes_count);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        uint32_t node = (start + i) % world->nodes_count;
        if (node == world->spare || world->nodes[node].core != NULL)
            continue;
        world_start(world, node);
        world_run_ms(world, draw(world, 2000));
    }
}

/* Cuts the power of all nodes but one, within a second. Clients go on. */
static void cut_all(const struct probe *probe, struct world *world, uint32_t except)
{
    uint32_t start = draw(world, world->nodes_count);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        uint32_t node = (start + i) % world->nodes_count;
        if (node == except || world->nodes[node].core == NULL)
            continue;
        disk_topics_cut(world, node);
        change(probe, world, draw(world, 1000 / world->nodes_count));
    }
}

/* A node was away while topics were changed. */
static void lose_one(struct probe *probe, struct world *world)
{
    uint32_t node = draw(world, world->nodes_count);
    if (node == world->spare || world->nodes_count < 2)
        return;
    disk_topics_cut(world, node);
    change(probe, world, draw(world, 4000));
    world_run_ms(world, KEPT_MS);
    uint64_t at_ns = world->now_ns - KEPT_MS * MS;
    start_all(world);
    await_service(probe, world, "after a node's restart");
    agree(probe, world, at_ns, "after a node's restart");
}

/* All lose their power. One may have been away before, or its disk was full for a while. */
static void lose_all(struct probe *probe, struct world *world)
{
    uint32_t node = draw(world, world->nodes_count);
    bool is_away = draw(world, 2) == 0 && node != world->spare && world->nodes_count > 1;
    disk_topics_fill(world, node, !is_away);
    if (is_away)
        disk_topics_cut(world, node);
    change(probe, world, draw(world, 6000));
    disk_topics_fill(world, node, false);
    world_run_ms(world, KEPT_MS);
    change(probe, world, draw(world, 3000));
    uint64_t at_ns = world->now_ns - KEPT_MS * MS;
    cut_all(probe, world, UINT32_MAX);
    if (world->syncs_always)
        at_ns = world->now_ns;
    world->expect = world->nodes_count - (world->spare != UINT32_MAX);
    start_all(world);
    await_service(probe, world, "after a power cut");
    judge(probe, world, at_ns, "when clients are served after a power cut");
    agree(probe, world, at_ns, "after a power cut");
    world->expect = 0;
}

/* The node that lost its power last comes back last. Meanwhile clients have changed topics. */
static void newest_comes_last(struct probe *probe, struct world *world)
{
    uint32_t last = draw(world, world->nodes_count);
    if (last == world->spare || world->nodes_count < 2 || !world_is_running(world, last))
        return;
    world_run_ms(world, KEPT_MS); /* a new age of terms must be on all disks, too */
    cut_all(probe, world, last);
    change(probe, world, draw(world, 3000));
    world_run_ms(world, KEPT_MS);
    disk_topics_cut(world, last);
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        if (node != last && node != world->spare)
            world_start(world, node);
        world_run_ms(world, draw(world, 500));
    }
    await_service(probe, world, "after a power cut");
    change(probe, world, draw(world, 3000));
    world_run_ms(world, KEPT_MS);
    uint64_t at_ns = world->now_ns;
    world_start(world, last);
    await_service(probe, world, "after the last restart");
    agree(probe, world, at_ns, "when the newest disk comes last");
}

/* All lose their power at the same moment, in the middle of writes. Each acknowledged write is on
 * two disks, so one of them may be lost as well. That excludes a node that ran alone, and a cluster
 * with a namesake, which does not return and so takes a disk with it already. */
static void lose_all_at_once(struct probe *probe, struct world *world)
{
    uint32_t members = world->nodes_count - (world->spare != UINT32_MAX);
    disk_topics_slow_down(world);
    change(probe, world, 200 + draw(world, 1500));
    uint32_t running = 0;
    bool has_namesake = world->spare != UINT32_MAX && world->nodes[world->spare].core != NULL;
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        running += world->nodes[node].core != NULL;
        if (world->nodes[node].core != NULL)
            disk_topics_cut(world, node);
    }
    if (running > 1 && !has_namesake && draw(world, 4) > 0)
        disk_topics_wipe(world, draw(world, members));
    world->expect = members;
    start_all(world);
    await_service(probe, world, "after a sudden power cut");
    uint64_t at_ns = world->now_ns;
    judge(probe, world, at_ns, "when clients are served after a sudden power cut");
    agree(probe, world, at_ns, "after a sudden power cut");
    world->expect = 0;
}

void check_disk_probe(struct check_sets *sets, struct world *world)
{
    static void (*const steps[])(struct probe *, struct world *) = {lose_one, lose_all,
                                                                    newest_comes_last};
    struct probe probe = {.sets = sets, .first = sets->count};
    for (int i = 0; i < STEPS && !world_has_failed(world); i++) {
        if (world->syncs_always && draw(world, 4) > 0)
            lose_all_at_once(&probe, world);
        else
            steps[draw(world, sizeof steps / sizeof steps[0])](&probe, world);
        probe.first = sets->count;
    }
}
