#include "tests/sim/workloads/concern.h"

/* With --texts observers add pieces to a few values and edit a large one, and visitors read them:
 * they are slow, lose their lines, come back at any node, and start anew. Nobody does anything
 * else.
 * In quiet nothing disturbs the mesh but what is done here: all readers must get all pieces. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/check_texts.h"
#include "tests/sim/workloads/movers.h"

enum {
    CHANGE_PERCENT = 40, /* of an observer's alarms */
    BURST_MOST = 12,
    ANEW_PERCENT = 4, /* of changes */
    REMOVE_PERCENT = 2,
    EDIT_PERCENT = 70, /* of the changes of the edited path */
    SETTLE_MS = 2500,
    STEPS = 3,
    PIECES_MOST = 40,
};

struct texts_work {
    struct check_texts check;
    struct movers movers;
};

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct texts_work *work = calloc(1, sizeof *work);
    require(work != NULL);
    work->movers = (struct movers){
        .clients = clients, .name = "texts", .check = &work->check, .lacks = check_texts_lacks};
    if (world->subject == SUBJECT_TEXTS)
        clients->grant_every = MOVERS_GRANT;
    check_texts_init(&work->check, world, faults, clients);
    return work;
}

static void destroy(void *state)
{
    struct texts_work *work = state;
    check_texts_clear(&work->check);
    free(work);
}

static enum text_way draw_way(struct world *world, uint32_t path)
{
    return path == CHECK_TEXTS_EDITED && movers_draw(world, 100) < EDIT_PERCENT ? TEXT_BEGINS_ANEW
                                                                                : TEXT_GROWS;
}

/* ---- in a storm ------------------------------------------------------------------------------*/

static void change(struct texts_work *work, struct world *world, uint32_t client)
{
    uint32_t path = movers_draw(world, CHECK_TEXTS_PATHS), way = movers_draw(world, 100);
    if (work->movers.clients->is_quiet || movers_draw(world, 100) >= CHANGE_PERCENT)
        return;
    if (way < ANEW_PERCENT)
        check_texts_change(&work->check, world, client, path, TEXT_BEGINS_ANEW);
    else if (way < ANEW_PERCENT + REMOVE_PERCENT)
        check_texts_change(&work->check, world, client, path, TEXT_REMOVED);
    uint32_t open = check_texts_open(&work->check, client);
    for (uint32_t i = open; i < 1 + movers_draw(world, BURST_MOST); i++)
        check_texts_change(&work->check, world, client, path, draw_way(world, path));
}

static void alarm(void *state, struct world *world, uint32_t client)
{
    struct texts_work *work = state;
    struct sim_clients *clients = work->movers.clients;
    if (client >= clients->observers)
        movers_alarm(clients, world, client);
    else if (clients->all[client].state == CLIENT_OPEN)
        change(work, world, client);
}

/* ---- in quiet --------------------------------------------------------------------------------*/

/* Adds some pieces to each text, and waits until nodes have them. */
static void add(struct texts_work *work, struct world *world)
{
    uint32_t pieces = 1 + movers_draw(world, PIECES_MOST);
    for (uint32_t i = 0; i < pieces * CHECK_TEXTS_PATHS && !world_has_failed(world); i++) {
        uint32_t client = movers_draw_node(world, UINT32_MAX);
        if (sim_clients_is_present(work->movers.clients, world, client))
            check_texts_change(&work->check, world, client, i % CHECK_TEXTS_PATHS,
                               draw_way(world, i % CHECK_TEXTS_PATHS));
        if (movers_draw(world, 4) == 0)
            world_run_ms(world, 1 + movers_draw(world, MOVERS_STEP_MS));
    }
    world_run_ms(world, SETTLE_MS);
}

static void be_away(struct texts_work *work, struct world *world)
{
    movers_scatter(&work->movers, world);
    add(work, world);
    movers_await(&work->movers, world, "after an absence");
}

static void be_slow(struct texts_work *work, struct world *world)
{
    movers_slow_down(&work->movers, world);
    add(work, world);
    movers_await(&work->movers, world, "after it read nothing");
}

/* A node ends, and with it perhaps the sequencer of a text. The others have all pieces. */
static void lose_node(struct texts_work *work, struct world *world)
{
    uint32_t node = movers_draw_node(world, UINT32_MAX);
    if (movers_draw_node(world, node) == UINT32_MAX)
        return;
    world_crash(world, node);
    add(work, world);
    movers_await(&work->movers, world, "after a node ended");
    if (world_has_failed(world))
        return;
    world_start(world, node);
    add(work, world);
    movers_await_node(&work->movers, world, node);
    movers_await(&work->movers, world, "after a node started");
}

static void probe(void *state, struct world *world)
{
    static void (*const steps[])(struct texts_work *, struct world *) = {be_away, be_slow,
                                                                         lose_node};
    struct texts_work *work = state;
    movers_await(&work->movers, world, "in quiet");
    check_texts_count(&work->check, world);
    for (uint32_t path = 0; path < CHECK_TEXTS_PATHS; path++) {
        uint32_t client = movers_draw_node(world, UINT32_MAX);
        if (sim_clients_is_present(work->movers.clients, world, client))
            check_texts_change(&work->check, world, client, path, TEXT_BEGINS_ANEW);
    }
    world_run_ms(world, MOVERS_TOLD_MS); /* what is still under way from before is over, too */
    work->check.strict = work->check.changes_count + 1;
    for (int i = 0; i < STEPS && !world_has_failed(world); i++)
        steps[movers_draw(world, sizeof steps / sizeof steps[0])](work, world);
    check_texts_count(&work->check, world);
    work->check.strict = 0;
}

const struct concern workload_texts = {
    .subjects = SUBJECT_BIT(SUBJECT_TEXTS),
    .create = create,
    .destroy = destroy,
    .alarm = alarm,
    .probe = probe,
};
