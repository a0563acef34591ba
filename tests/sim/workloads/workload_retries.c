#include "tests/sim/workloads/concern.h"

/* With --retries, producers pipeline sets, appends and messages, and retry them. Nobody does
 * anything else. In quiet, one node after another fails while they write. With --majority, a series
 * of partitions and pauses follows, too fast for the cluster to settle in between. With --fsync,
 * nodes restart with their files. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/check_retries.h"
#include "tests/sim/workloads/movers.h"

enum {
    WRITE_PERCENT = 50, /* of an observer's alarms, and of the steps in quiet */
    BURST_MOST = 8,
    OPEN_MOST = 40,
    STEP_MS = 20,
    BUSY_STEPS = 15,
    SILENT_MS_MOST = 1200, /* below the time in which others declare it dead */
    FROZEN_MS_MOST = 9000,
    SETTLE_MS = 4000, /* a lost node's entries are adopted by then */
    ROUNDS = 3,
    PARTITIONS = 6,
    PARTITION_MS_MOST = 9000,
};

enum failure {
    FAILURE_CRASH,
    FAILURE_RESTART, /* before the others notice */
    FAILURE_VANISH,
    FAILURE_SILENCE, /* its frames do not arrive, and then it crashes */
    FAILURE_STOP,
    FAILURE_FREEZE, /* and resume */
    FAILURES
};

struct retries_work {
    struct check_retries check;
    struct movers movers;
};

static const char *lacks_nothing(const void *state, const struct world *world)
{
    (void)state;
    (void)world;
    return NULL;
}

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct retries_work *work = calloc(1, sizeof *work);
    require(work != NULL);
    (void)world;
    work->movers = (struct movers){.clients = clients, .name = "retries", .lacks = lacks_nothing};
    check_retries_init(&work->check, faults, clients);
    return work;
}

static void destroy(void *state)
{
    struct retries_work *work = state;
    check_retries_clear(&work->check);
    free(work);
}

static void write_some(struct retries_work *work, struct world *world)
{
    uint32_t producer = movers_draw(world, CHECK_RETRIES_PRODUCERS);
    uint32_t burst = 1 + movers_draw(world, BURST_MOST);
    if (movers_draw(world, 100) < WRITE_PERCENT && check_retries_open(&work->check) < OPEN_MOST) {
        for (uint32_t i = 0; i < burst; i++)
            check_retries_write(&work->check, producer, movers_draw(world, CHECK_RETRIES_PATHS));
    }
    check_retries_pump(&work->check, world);
}

static void alarm(void *state, struct world *world, uint32_t client)
{
    struct retries_work *work = state;
    (void)client;
    if (!work->movers.clients->is_quiet)
        write_some(work, world);
}

/* ---- in quiet --------------------------------------------------------------------------------*/

/* Lets the producers write, and returns while their last writes are in transit. */
static void be_busy(struct retries_work *work, struct world *world, uint32_t ms)
{
    for (uint32_t i = 0; i < BUSY_STEPS; i++) {
        world_run_ms(world, ms / BUSY_STEPS);
        write_some(work, world);
    }
    world_run_ms(world, movers_draw(world, 3));
}

static void await_replies(struct retries_work *work, struct world *world)
{
    while (check_retries_open(&work->check) > 0 && !world_has_failed(world)) {
        check_retries_pump(&work->check, world);
        world_run_ms(world, STEP_MS);
    }
}

static void verify(struct retries_work *work, struct world *world)
{
    world_run_ms(world, SETTLE_MS);
    check_retries_fetch_all(&work->check, world);
    for (uint32_t ms = 0; ms < MOVERS_TOLD_MS && work->check.open_fetches > 0; ms += STEP_MS)
        world_run_ms(world, STEP_MS);
    if (work->check.open_fetches > 0 && !world_has_failed(world))
        world_fail(world, "retries", "in quiet, a FETCH has no answer");
}

/* Only what it sends to some of the others is lost, so that their copies of its log differ. */
static void silence_and_crash(struct retries_work *work, struct world *world, uint32_t node)
{
    uint32_t spared = movers_draw(world, 2 * world->nodes_count);
    for (uint32_t to = 0; to < world->nodes_count; to++)
        if (to != node && to != spared)
            world_cut(world, node, to);
    be_busy(work, world, movers_draw(world, SILENT_MS_MOST));
    world_crash(world, node);
    if (world->disk_topics == NULL) {
        be_busy(work, world, BUSY_STEPS * STEP_MS);
        await_replies(work, world);
    }
    for (uint32_t to = 0; to < world->nodes_count; to++)
        if (to != node && to != spared)
            world_mend(world, node, to);
    if (world->disk_topics == NULL)
        return;
    world_start(world, node);       /* its file brings back writes that no peer has */
    world_run_ms(world, SETTLE_MS); /* the retries are late, as from a client that knows one node */
}

static void inject(struct retries_work *work, struct world *world, uint32_t node,
                   enum failure failure)
{
    uint32_t frozen_ms = 1 + movers_draw(world, FROZEN_MS_MOST);
    world_note(world, "failure %d of node %u", (int)failure, node);
    if (failure == FAILURE_SILENCE) {
        silence_and_crash(work, world, node);
    } else if (failure == FAILURE_FREEZE) {
        world_pause(world, node, frozen_ms, false);
        be_busy(work, world, frozen_ms);
    } else if (failure == FAILURE_VANISH) {
        world_vanish(world, node);
    } else if (failure == FAILURE_STOP) {
        world_stop(world, node);
    } else {
        world_crash(world, node);
    }
    if (failure == FAILURE_RESTART)
        world_start(world, node);
}

static void lose_node(struct retries_work *work, struct world *world)
{
    uint32_t node = movers_draw_node(world, UINT32_MAX);
    enum failure failure = (enum failure)movers_draw(world, FAILURES);
    uint32_t others = 0; /* a namesake may have kept a node from restarting after the storm */
    for (uint32_t other = 0; other < world->nodes_count; other++)
        others += other != node && world_is_running(world, other);
    if (movers_draw_node(world, node) == UINT32_MAX || others < world->min_members)
        return;
    bool returns =
        failure == FAILURE_FREEZE || (failure == FAILURE_SILENCE && world->disk_topics != NULL);
    check_retries_begin_round(&work->check, returns ? RETRIES_RETURNS : RETRIES_LOSS);
    be_busy(work, world, BUSY_STEPS * STEP_MS);
    faults_disturb(world, true);
    inject(work, world, node, failure);
    be_busy(work, world, BUSY_STEPS * STEP_MS);
    await_replies(work, world);
    for (uint32_t ms = 0;
         failure == FAILURE_STOP && ms < MOVERS_HOME_MS && world->nodes[node].core != NULL;
         ms += STEP_MS)
        world_run_ms(world, STEP_MS);
    if (world_has_failed(world))
        return;
    if (world->nodes[node].core == NULL)
        world_start(world, node);
    be_busy(work, world, BUSY_STEPS * STEP_MS);
    await_replies(work, world);
    movers_await_node(&work->movers, world, node);
    faults_disturb(world, false);
    verify(work, world);
}

/* Separates a random set of nodes from the others, by losing or delaying frames, perhaps in one
 * direction only, and perhaps with one node that reaches both sides. */
static void partition(struct retries_work *work, struct world *world, uint32_t ms)
{
    uint32_t nodes = world->nodes_count, side = movers_draw(world, UINT32_MAX);
    uint32_t bridge = movers_draw(world, 3 * nodes);
    bool is_one_way = movers_draw(world, 4) == 0, is_delay = movers_draw(world, 2) == 0;
    world_note(world, "partition %#x for %u ms, bridge %u, one way %d, delay %d", side, ms, bridge,
               is_one_way, is_delay);
    for (int is_healing = 0; is_healing < 2; is_healing++) {
        for (uint32_t pair = 0; pair < nodes * nodes; pair++) {
            uint32_t from = pair / nodes, to = pair % nodes;
            bool is_inside = (side >> from % 32 & 1) != 0;
            if (is_inside == ((side >> to % 32 & 1) != 0) || (is_one_way && is_inside) ||
                from == bridge || to == bridge)
                continue;
            if (is_delay)
                (is_healing ? world_release : world_hold)(world, from, to);
            else
                (is_healing ? world_mend : world_cut)(world, from, to);
        }
        be_busy(work, world, is_healing ? movers_draw(world, 1 + ms / 2) : ms);
    }
}

static void partition_repeatedly(struct retries_work *work, struct world *world)
{
    check_retries_begin_round(&work->check, RETRIES_MAJORITY);
    be_busy(work, world, BUSY_STEPS * STEP_MS);
    faults_disturb(world, true);
    for (int i = 0; i < PARTITIONS && !world_has_failed(world); i++) {
        uint32_t ms = 1 + movers_draw(world, PARTITION_MS_MOST);
        uint32_t node = movers_draw_node(world, UINT32_MAX);
        if (movers_draw(world, 3) == 0 && node != UINT32_MAX && !world_is_paused(world, node))
            world_pause(world, node, ms, movers_draw(world, 2) == 0);
        partition(work, world, ms);
    }
    if (!world_run_until(world, world_agrees, 3 * MOVERS_HOME_MS) && !world_has_failed(world))
        world_fail(world, "retries", "the members do not agree after the partitions");
    be_busy(work, world, SETTLE_MS); /* a version that lacks a write now supersedes it */
    await_replies(work, world);
    faults_disturb(world, false);
    verify(work, world);
}

static void probe(void *state, struct world *world)
{
    struct retries_work *work = state;
    verify(work, world);
    uint32_t client = movers_draw_node(world, UINT32_MAX);
    if (world_has_failed(world) || !sim_clients_is_present(work->movers.clients, world, client))
        return;
    check_retries_keep(&work->check, world, client);
    world_run_ms(world, SETTLE_MS);
    if (!work->check.has_rule && !world_has_failed(world))
        world_fail(world, "retries", "in quiet, KEEP has no answer");
    if (world->min_members > 1 && !world_has_failed(world))
        partition_repeatedly(work, world);
    for (int i = 0; i < ROUNDS && !world_has_failed(world); i++)
        lose_node(work, world);
    check_retries_begin_round(&work->check, RETRIES_STORM);
}

const struct concern workload_retries = {
    .subjects = SUBJECT_BIT(SUBJECT_RETRIES),
    .create = create,
    .destroy = destroy,
    .alarm = alarm,
    .probe = probe,
};
