#include "tests/sim/workloads/concern.h"

/* With --expiry, observers set values with a TTL, and publish, replace and erase messages. Nobody
 * does anything else. In quiet, one node fails or is cut off meanwhile. With odd seeds, nodes have
 * disks, so they return with old files. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/check_amendments.h"
#include "tests/sim/checkers/check_ttls.h"
#include "tests/sim/workloads/movers.h"

enum {
    REFRESHED_PATHS = 4, /* in quiet, the other values are set once */
    STEP_MS = 100,
    BEFORE_MS_MOST = CHECK_TTLS_MS,
    AWAY_MS_MOST = 3 * CHECK_TTLS_MS / 2,
    SPLIT_MS_LEAST = 8000, /* both sides have taken over by then */
    SETTLE_MS = 4000,      /* a lost node's entries are adopted by then */
    WRITE_MS = 6000,       /* a write is executed by then, or never */
    HOUR_MS = 3600 * 1000,
};

enum failure { FAILURE_CRASH, FAILURE_VANISH, FAILURE_FREEZE, FAILURE_SPLIT, FAILURES };

struct expiry_work {
    struct check_ttls ttls;
    struct check_amendments amendments;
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
    struct expiry_work *work = calloc(1, sizeof *work);
    require(work != NULL);
    work->movers = (struct movers){.clients = clients, .name = "expiry", .lacks = lacks_nothing};
    if (world->subject == SUBJECT_EXPIRY) { /* the checkers subscribe */
        check_ttls_init(&work->ttls, faults, clients);
        check_amendments_init(&work->amendments, faults, clients);
    }
    return work;
}

static void destroy(void *state)
{
    struct expiry_work *work = state;
    check_ttls_clear(&work->ttls);
    check_amendments_clear(&work->amendments);
    free(work);
}

static void alarm(void *state, struct world *world, uint32_t client)
{
    struct expiry_work *work = state;
    if (work->movers.clients->is_quiet || work->movers.clients->all[client].state != CLIENT_OPEN)
        return;
    check_amendments_act(&work->amendments, world, client);
    if (movers_draw(world, 16) == 0)
        check_ttls_write(&work->ttls, world, client, movers_draw(world, CHECK_TTLS_PATHS));
}

/* ---- in quiet --------------------------------------------------------------------------------*/

/* Draws an observer that can write now; UINT32_MAX: none this time. */
static uint32_t draw_client(const struct expiry_work *work, struct world *world)
{
    uint32_t client = movers_draw(world, work->movers.clients->observers);
    return sim_clients_is_present(work->movers.clients, world, client) &&
                   !world_is_paused(world, client)
               ? client
               : UINT32_MAX;
}

static void be_busy(struct expiry_work *work, struct world *world, uint32_t ms)
{
    for (uint32_t step = 0; step <= ms / STEP_MS && !world_has_failed(world); step++) {
        world_run_ms(world, STEP_MS);
        uint32_t client = draw_client(work, world);
        if (client == UINT32_MAX)
            continue;
        check_amendments_act(&work->amendments, world, client);
        if (step % 2 == 0)
            check_ttls_write(&work->ttls, world, client, movers_draw(world, REFRESHED_PATHS));
    }
}

static void verify(struct expiry_work *work, struct world *world)
{
    if (world_has_failed(world))
        return;
    check_ttls_fetch_all(&work->ttls, world);
    check_amendments_fetch_all(&work->amendments, world);
    for (uint32_t ms = 0;
         work->ttls.open_fetches + work->amendments.open_fetches > 0 && !world_has_failed(world);
         ms += STEP_MS) {
        if (ms >= MOVERS_TOLD_MS)
            world_fail(world, "expiry", "in quiet, a FETCH has no answer");
        world_run_ms(world, STEP_MS);
    }
}

static void begin_round(struct expiry_work *work, bool is_storm)
{
    check_ttls_begin_round(&work->ttls, is_storm);
    check_amendments_begin_round(&work->amendments, is_storm);
}

static void set_split(struct world *world, uint32_t node, bool is_split)
{
    for (uint32_t other = 0; other < world->nodes_count; other++) {
        if (other == node)
            continue;
        (is_split ? world_cut : world_mend)(world, node, other);
        (is_split ? world_cut : world_mend)(world, other, node);
    }
}

/* A node that restarts finds its wall clock an hour ahead. */
static void lose_node(struct expiry_work *work, struct world *world, uint32_t node)
{
    enum failure failure = (enum failure)movers_draw(world, FAILURES);
    uint32_t away_ms = 1 + movers_draw(world, AWAY_MS_MOST);
    world_note(world, "failure %d of node %u for %u ms", (int)failure, node, away_ms);
    faults_disturb(world, true);
    if (failure == FAILURE_FREEZE) {
        world_pause(world, node, away_ms, false);
        work->ttls.delay_ms = away_ms;
    } else if (failure == FAILURE_SPLIT) {
        away_ms += SPLIT_MS_LEAST;
        set_split(world, node, true);
        work->ttls.may_be_early = true;
    } else if (failure == FAILURE_VANISH) {
        world_vanish(world, node);
    } else {
        world_crash(world, node);
    }
    be_busy(work, world, away_ms);
    if (world_has_failed(world))
        return;
    if (failure == FAILURE_SPLIT)
        set_split(world, node, false);
    if (world->nodes[node].core == NULL) {
        world->nodes[node].wall_offset_ms += HOUR_MS;
        world_start(world, node);
    }
    be_busy(work, world, 10 * STEP_MS);
    movers_await_node(&work->movers, world, node);
    faults_disturb(world, false);
}

static void probe(void *state, struct world *world)
{
    struct expiry_work *work = state;
    if (work->ttls.count + work->amendments.count > 0) {
        world_run_ms(world, WRITE_MS + CHECK_TTLS_MS + CHECK_TTLS_GRACE_MS);
        verify(work, world);
    }
    uint32_t node = movers_draw_node(world, UINT32_MAX), client = movers_draw_node(world, node);
    begin_round(work, true);
    if (world_has_failed(world) || client == UINT32_MAX ||
        !sim_clients_is_present(work->movers.clients, world, client))
        return;
    check_amendments_keep(&work->amendments, world, client);
    world_run_ms(world, SETTLE_MS);
    if (!work->amendments.has_rule && !world_has_failed(world))
        world_fail(world, "expiry", "in quiet, KEEP has no answer");
    begin_round(work, false);
    for (uint32_t path = 0; path < CHECK_TTLS_PATHS; path++)
        check_ttls_write(&work->ttls, world, client, path);
    be_busy(work, world, movers_draw(world, BEFORE_MS_MOST));
    lose_node(work, world, node);
    world_run_ms(world, WRITE_MS);
    verify(work, world);
    begin_round(work, true);
    be_busy(work, world, 10 * STEP_MS); /* messages that all sides of the next storm have */
}

const struct concern workload_expiry = {
    .subjects = SUBJECT_BIT(SUBJECT_EXPIRY),
    .create = create,
    .destroy = destroy,
    .alarm = alarm,
    .probe = probe,
};
