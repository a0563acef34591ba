#include "tests/sim/simulator/run.h"

/* Safety is judged at each step, by checkers that hear every notice and see every frame; agreement
 * after each storm, in the part of the mesh that was healed. Some runs storm from the first moment:
 * then the mesh comes up in bad weather. */

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "tests/sim/checkers/check_directory.h"
#include "tests/sim/checkers/check_ends.h"
#include "tests/sim/checkers/check_incarnations.h"
#include "tests/sim/checkers/check_links.h"
#include "tests/sim/checkers/check_members.h"
#include "tests/sim/checkers/check_resumes.h"
#include "tests/sim/checkers/check_sessions.h"
#include "tests/sim/checkers/durability.h"
#include "tests/sim/simulator/disk_topics.h"
#include "tests/sim/simulator/disks.h"
#include "tests/sim/simulator/world.h"
#include "tests/sim/workloads/churn/autoscaler.h"
#include "tests/sim/workloads/defaults/single_failures.h"
#include "tests/sim/workloads/elastic/scenarios.h"
#include "tests/sim/workloads/links/bad_links.h"
#include "tests/sim/workloads/login_storm.h"
#include "tests/sim/workloads/transfers/slow_links.h"
#include "tests/sim/workloads/workload.h"

static const uint64_t MS = 1000000;

enum {
    STAGGER_MS = 500,
    STORM_LEAST_MS = 6000,
    STORM_MOST_MS = 40000,
    CALM_MS = 3000,
    IN_FLIGHT_MS = 50, /* a healthy network delivers every frame, and connects, well within this */
};

struct run {
    struct world *world;
    struct faults *faults;
    struct check_members members;
    struct check_incarnations incarnations;
    struct workload *workload;
    struct check_directory directory;
    struct check_links links;
    struct check_sessions sessions;
    struct check_resumes resumes;
    struct run_result *result;
    uint64_t end_ns;
    bool has_stormed;
    bool has_majority; /* all nodes return in quiet, because a minority would refuse writes */
};

static double wall_now_s(void)
{
    struct timespec now = {0};
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void start_all(struct run *run)
{
    struct world *world = run->world;
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        if (node == world->spare)
            continue;
        if (world->nodes[node].core == NULL)
            world_start(world, node);
        world_run_ms(
            world, random_below(&world->random[STREAM_NODES], STAGGER_MS / world->nodes_count + 1));
    }
}

/* S, once a second. */
static void look(struct run *run)
{
    check_members_look(&run->members, run->world);
    check_links_look(&run->links, run->world);
    workload_look(run->workload, run->world);
}

/* Returns whether any node holds a running node for one that left. */
static bool is_held_left(const struct world *world, uint32_t node)
{
    for (uint32_t by = 0; by < world->nodes_count; by++) {
        const struct view *view = views_at(world->views, by, node);
        if (world_is_running(world, by) && view->state == VIEW_LEFT &&
            view->instance == world->nodes[node].instance)
            return true;
    }
    return false;
}

/* `left` is final for an instance, also when a changed byte said it: that process is started anew,
 * as its operator would do. */
static void restart_forged(struct run *run)
{
    struct world *world = run->world;
    for (uint32_t node = 0; faults_can_forge(run->faults) && node < world->nodes_count; node++) {
        if (!world_is_running(world, node) || node == world->spare || !is_held_left(world, node))
            continue;
        world_crash(world, node);
        world_start(world, node);
    }
}

/* A frame that a fault has delayed blocks its connection for seconds after the fault has ended. The
 * probes demand full service, which only a healthy network owes: a node that knows a peer's clock
 * only from such late frames sends early deadlines, and the peer refuses its calls. */
static void probe(struct run *run)
{
    struct world *world = run->world;
    uint64_t arrival_ns = network_last_arrival_ns(world);
    if (arrival_ns > world->now_ns + IN_FLIGHT_MS * MS)
        world_run_ms(world, (arrival_ns - world->now_ns) / MS + 1);
    workload_probe(run->workload, world);
}

/* Checks in quiet, in this order: members, their directories, then requests and the rest. */
static void converge(struct run *run)
{
    struct world *world = run->world;
    workload_set_quiet(run->workload, world, true);
    restart_forged(run);
    check_members_converge(&run->members, world);
    check_links_converge(&run->links, world);
    /* A changed byte in a log entry makes another valid entry, which no node can notice. */
    if (!faults_can_forge(run->faults) && world_has_devices(world)) {
        uint64_t from_ns = world->now_ns;
        probe(run);
        if (!run->has_stormed) /* their rounds would leave no time for it */
            run->end_ns += world->now_ns - from_ns;
    } else if (!faults_can_forge(run->faults)) {
        check_directory_converge(&run->directory, world);
        probe(run);
    }
    look(run);
    workload_set_quiet(run->workload, world, false);
}

static void storm(struct run *run)
{
    struct world *world = run->world;
    uint64_t left_ms = run->end_ns > world->now_ns ? (run->end_ns - world->now_ns) / MS : 0;
    uint64_t most_ms = left_ms / 2 < STORM_MOST_MS ? left_ms / 2 : STORM_MOST_MS;
    uint64_t ms = STORM_LEAST_MS;
    if (most_ms > STORM_LEAST_MS)
        ms += random_below(&world->random[STREAM_PHASES], most_ms - STORM_LEAST_MS);
    run->has_stormed = true;
    faults_begin(run->faults, world, ms);
    for (; ms > 0 && !world_has_failed(world); ms -= ms < 1000 ? ms : 1000) {
        world_run_ms(world, ms < 1000 ? ms : 1000);
        look(run);
    }
    /* With disks, all nodes lose their power in quiet, and those that were apart would be alone. */
    faults_end(run->faults, world,
               world->nodes_count > 2 && world->disk_topics == NULL && !world_has_devices(world) &&
                   !run->has_majority);
    if (run->has_majority)
        start_all(run);
    converge(run);
}

static void play(struct run *run)
{
    struct world *world = run->world;
    bool boots_in_storm = random_below(&world->random[STREAM_PHASES], 4) == 0;
    if (!boots_in_storm) {
        start_all(run);
        converge(run);
    }
    do {
        storm(run);
        world_run_ms(world, CALM_MS);
        look(run);
    } while (world->now_ns < run->end_ns && !world_has_failed(world));
}

static void count_events(const struct run *run)
{
    struct run_result *result = run->result;
    tally_finish(&result->tally, run->world, run->faults);
    workload_count(run->workload, &result->tally);
    promises_add(&result->tally.promises, durability_counts(run->world->durability));
    result->tally.items[TALLY_LINK_FAILED] += run->links.failed;
    result->tally.items[TALLY_EXPIRED] += run->resumes.expired;
    result->false_deaths = run->members.false_deaths;
}

static void take_stock(const struct world *world, struct run_result *result)
{
    memcpy(result->failed_check, world->failed_check, sizeof result->failed_check);
    result->failed_at_s = (double)world->failed_ns / 1e9;
    result->events = world->steps;
    result->hash = world->hash;
    result->virtual_s = (double)world->now_ns / 1e9;
    result->gossip_bytes = world->gossip_bytes;
    result->forward_bytes = world->forward_bytes;
}

static struct world *churning_world(const struct run_options *options)
{
    struct world *world = world_new(options->seed, options->nodes + AUTOSCALER_SPARE_NODES);
    world->subject = options->subject;
    if (options->seed % 4 != 0) {
        world->disk_topics = disk_topics_new(world->nodes_count);
        world_watch(world, (struct world_watcher){.state = world->disk_topics,
                                                  .on_notice = disk_topics_on_notice});
    }
    return world;
}

/* A namesake would be an additional node, of which writes.min_members is no majority any more. */
static uint32_t faults_of(const struct run_options *options)
{
    return options->faults & ~((uint32_t)options->is_safe << FAULT_NAMESAKE);
}

static struct world *world_of(const struct run_options *options)
{
    if (options->subject == SUBJECT_ELASTIC)
        return world_new(options->seed, SCENARIOS_NODES);
    bool has_spare = options->subject != SUBJECT_TRANSFERS && options->subject != SUBJECT_LINKS &&
                     options->subject != SUBJECT_DEFAULTS &&
                     (faults_of(options) >> FAULT_NAMESAKE & 1) != 0;
    struct world *world = world_new(options->seed, options->nodes + has_spare);
    if (has_spare)
        world->spare = options->nodes;
    world->subject = options->subject;
    if (options->subject == SUBJECT_SHARED)
        world->disks = disks_new(world->nodes_count);
    if (options->subject == SUBJECT_DISKS ||
        (options->subject == SUBJECT_RETRIES && options->syncs_always) ||
        (options->subject == SUBJECT_EXPIRY && options->seed % 2 == 1))
        world->disk_topics = disk_topics_new(world->nodes_count);
    world->has_splits = options->has_splits;
    world->outlasts_hints = options->outlasts_hints;
    if (options->rejects) /* the seed's lowest bits already select other settings */
        world->cut_kind = options->seed / 4 % 2 == 0 ? CUT_REFUSES : CUT_RESETS;
    world->detects_flips = world_has_devices(world) && !options->forges;
    world->ignores_wall = options->ignores_wall;
    world->spares_shared_clock = options->spares_shared_clock;
    world->has_controllers = options->has_controllers;
    world->asks_in_a_row = options->asks;
    world->mixes_paths = options->mixes_paths;
    world->is_strict = options->is_strict;
    world->flaps = options->flaps;
    world->drains_briefly = options->drains_briefly;
    world->is_safe = options->is_safe;
    world->syncs_always = options->syncs_always;
    world->topic_memory = (uint64_t)options->topic_kib * 1024;
    return world;
}

static void run_storms(struct world *world, const struct run_options *options,
                       struct run_result *result)
{
    struct run run = {.world = world, .result = result, .has_majority = options->has_majority};
    run.end_ns = run.world->now_ns + options->ms * MS;
    run.faults = faults_new(run.world, faults_of(options), options->is_swarm);
    world->durability = durability_new(world);
    check_members_init(&run.members, run.world, run.faults);
    check_incarnations_init(&run.incarnations, run.world, run.faults);
    check_links_init(&run.links, run.world, run.faults);
    check_ends_init(run.world, run.faults);
    run.workload = workload_new(run.world, run.faults);
    check_directory_init(&run.directory, run.world, workload_clients(run.workload));
    check_sessions_init(&run.sessions, run.workload);
    check_resumes_init(&run.resumes, run.world, run.faults, run.workload);
    tally_init(&result->tally, run.world);
    play(&run);
    count_events(&run);
    check_members_clear(&run.members);
    check_incarnations_clear(&run.incarnations);
    check_links_clear(&run.links);
    check_directory_clear(&run.directory);
    check_sessions_clear(&run.sessions);
    check_resumes_clear(&run.resumes);
    workload_destroy(&run.workload);
    durability_destroy(&world->durability);
    faults_destroy(&run.faults);
}

void run_world(const struct run_options *options, struct run_result *result)
{
    double started_s = wall_now_s();
    bool is_churn = options->subject == SUBJECT_CHURN;
    struct world *world = is_churn ? churning_world(options) : world_of(options);
    FILE *trace = options->trace == NULL ? NULL : fopen(options->trace, "w");
    if (options->trace != NULL && trace == NULL)
        fprintf(stderr, "weftsim: cannot write the trace to %s\n", options->trace);
    world->trace = trace;
    if (options->has_majority)
        world->min_members = options->nodes / 2 + 1;
    *result = (struct run_result){0};
    if (is_churn)
        autoscaler_run(world);
    else if (options->subject == SUBJECT_ELASTIC)
        scenarios_run(world);
    else if (options->subject == SUBJECT_TRANSFERS)
        slow_links_run(world);
    else if (options->subject == SUBJECT_LINKS)
        bad_links_run(world);
    else if (options->subject == SUBJECT_DEFAULTS)
        single_failures_run(world, &result->tally.promises);
    else if (options->subject == SUBJECT_LOGINS)
        login_storm_run(world);
    else
        run_storms(world, options, result);
    take_stock(world, result);
    if (trace != NULL && fclose(trace) != 0)
        fprintf(stderr, "weftsim: the trace in %s is not complete\n", options->trace);
    world_destroy(&world);
    result->wall_s = wall_now_s() - started_s;
}
