#include "tests/sim/workloads/concern.h"

/* With --messages observers publish messages to a few paths, and visitors read them: they are slow,
 * lose their lines, come back at any node, and start anew. Nobody does anything else.
 * In quiet all must have been told to all. Then nothing disturbs the mesh but what is done here, so
 * nobody may miss a message without a cause. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/check_messages.h"
#include "tests/sim/workloads/movers.h"

enum {
    SHORT_PERCENT = 50, /* of the seeds have short queues */
    SHORT_MESSAGES = 40,
    PUBLISH_PERCENT = 25, /* of an observer's alarms */
    BURST_PERCENT = 8,    /* of what it does then */
    BURST_MOST = 30,
    REMOVE_PERMILLE = 10,
    LAST_MOST = 12,   /* past messages that a new reader wants */
    SETTLE_MS = 2500, /* late messages are told as missed after a second, one more follows */
    STEPS = 3,
};

struct messages_work {
    struct check_messages check;
    struct movers movers;
};

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct messages_work *work = calloc(1, sizeof *work);
    require(work != NULL);
    work->movers = (struct movers){.clients = clients,
                                   .name = "messages",
                                   .check = &work->check,
                                   .lacks = check_messages_lacks};
    if (world->subject == SUBJECT_MESSAGES && movers_draw(world, 100) < SHORT_PERCENT) {
        world->queue_messages = SHORT_MESSAGES;
        clients->grant_every = MOVERS_GRANT;
    }
    check_messages_init(&work->check, world, faults, clients);
    return work;
}

static void destroy(void *state)
{
    struct messages_work *work = state;
    check_messages_clear(&work->check);
    free(work);
}

/* ---- in a storm ------------------------------------------------------------------------------*/

/* Answers may come all at once, when a node has collected what others had: there must be room. */
static void publish(struct messages_work *work, struct world *world, uint32_t client)
{
    uint32_t path = movers_draw(world, CHECK_MESSAGES_PATHS);
    bool is_burst = movers_draw(world, 100) < BURST_PERCENT;
    uint32_t messages = is_burst ? 1 + movers_draw(world, BURST_MOST) : 1;
    uint32_t open = check_messages_open(&work->check, client);
    for (uint32_t i = open; i < messages; i++)
        check_messages_publish(&work->check, world, client, path);
}

static void observe(struct messages_work *work, struct world *world, uint32_t client)
{
    if (work->movers.clients->is_quiet || work->movers.clients->all[client].state != CLIENT_OPEN)
        return;
    if (movers_draw(world, 100) < PUBLISH_PERCENT)
        publish(work, world, client);
    if (movers_draw(world, 1000) < REMOVE_PERMILLE && !work->check.is_removing)
        check_messages_remove(&work->check, world, client,
                              movers_draw(world, CHECK_MESSAGES_PATHS));
}

/* Of those that leave, some are programs that start anew. */
static void alarm(void *state, struct world *world, uint32_t client)
{
    struct messages_work *work = state;
    struct sim_clients *clients = work->movers.clients;
    bool was_open = clients->all[client].state == CLIENT_OPEN;
    if (client < clients->observers) {
        observe(work, world, client);
        return;
    }
    movers_alarm(clients, world, client);
    if (was_open && clients->all[client].state == CLIENT_LEAVING && movers_draw(world, 3) == 0)
        check_messages_forget(&work->check, client, movers_draw(world, LAST_MOST));
}

/* ---- in quiet --------------------------------------------------------------------------------*/

static bool is_waiting(const struct messages_work *work, const struct world *world)
{
    for (uint32_t client = 0; client < work->movers.clients->observers; client++)
        if (sim_clients_is_present(work->movers.clients, world, client) &&
            check_messages_open(&work->check, client) > 0)
            return true;
    return false;
}

/* Lets observers publish so many messages to each path, and waits for the answers. */
static void publish_all(struct messages_work *work, struct world *world, uint32_t count)
{
    struct check_messages *check = &work->check;
    for (uint32_t i = 0; i < count * CHECK_MESSAGES_PATHS && !world_has_failed(world); i++) {
        uint32_t client = movers_draw_node(world, UINT32_MAX);
        if (sim_clients_is_present(work->movers.clients, world, client))
            check_messages_publish(check, world, client, i % CHECK_MESSAGES_PATHS);
        if (movers_draw(world, 8) == 0)
            world_run_ms(world, MOVERS_STEP_MS);
    }
    for (uint32_t ms = 0; ms < MOVERS_TOLD_MS && is_waiting(work, world); ms += MOVERS_STEP_MS)
        world_run_ms(world, MOVERS_STEP_MS);
    if (is_waiting(work, world) && !world_has_failed(world))
        world_fail(world, "messages", "in quiet, a message has no answer");
}

static uint32_t draw_count(struct world *world)
{
    static const uint32_t most[] = {1, 4, CHECK_MESSAGES_LAST, 2 * CHECK_MESSAGES_LAST};
    return movers_draw(world, most[movers_draw(world, sizeof most / sizeof most[0])]);
}

static void be_away(struct messages_work *work, struct world *world)
{
    movers_scatter(&work->movers, world);
    world_run_ms(world, 1 + movers_draw(world, SETTLE_MS));
    publish_all(work, world, draw_count(world));
    movers_await(&work->movers, world, "after an absence");
}

static void be_slow(struct messages_work *work, struct world *world)
{
    movers_slow_down(&work->movers, world);
    publish_all(work, world, draw_count(world));
    movers_await(&work->movers, world, "after it read nothing");
}

/* Programs that start get the last messages, as many as they want. */
static void start_anew(struct messages_work *work, struct world *world)
{
    struct sim_clients *clients = work->movers.clients;
    for (uint32_t client = clients->observers; client < clients->count; client++) {
        sim_clients_leave(clients, world, client);
        check_messages_forget(&work->check, client, movers_draw(world, LAST_MOST));
    }
    world_run_ms(world, SETTLE_MS);
    movers_await(&work->movers, world, "after it started anew");
}

static void publish_before(struct messages_work *work, struct world *world)
{
    publish_all(work, world, draw_count(world));
    start_anew(work, world);
}

static void remove_path(struct messages_work *work, struct world *world)
{
    uint32_t client = movers_draw_node(world, UINT32_MAX);
    if (!sim_clients_is_present(work->movers.clients, world, client))
        return;
    check_messages_remove(&work->check, world, client, movers_draw(world, CHECK_MESSAGES_PATHS));
    for (uint32_t ms = 0; ms < MOVERS_TOLD_MS && work->check.is_removing; ms += MOVERS_STEP_MS)
        world_run_ms(world, MOVERS_STEP_MS);
    world_run_ms(world, SETTLE_MS);
    publish_before(work, world);
}

/* A node ends, and with it perhaps the sequencer of a path. The others have all messages. */
static void lose_node(struct messages_work *work, struct world *world)
{
    uint32_t node = movers_draw_node(world, UINT32_MAX);
    if (movers_draw_node(world, node) == UINT32_MAX)
        return;
    world_run_ms(world, SETTLE_MS);
    check_messages_settle(&work->check);
    if (movers_draw(world, 3) == 0)
        world_stop(world, node);
    else
        world_crash(world, node);
    for (uint32_t ms = 0; ms < MOVERS_HOME_MS && world->nodes[node].core != NULL;
         ms += MOVERS_STEP_MS)
        world_run_ms(world, MOVERS_STEP_MS);
    if (movers_draw(world, 2) == 0)
        start_anew(work, world);
    publish_all(work, world, draw_count(world));
    movers_await(&work->movers, world, "after a node ended");
    if (world_has_failed(world))
        return;
    world_start(world, node);
    movers_await_node(&work->movers, world, node);
    if (movers_draw(world, 2) == 0)
        start_anew(work, world);
    publish_all(work, world, draw_count(world));
    movers_await(&work->movers, world, "after a node started");
}

/* Sets the rule, each time anew: the nodes that had it may all have ended. */
static void set_rule(struct messages_work *work, struct world *world)
{
    uint32_t client = movers_draw_node(world, UINT32_MAX);
    work->check.has_rule = false;
    if (!sim_clients_is_present(work->movers.clients, world, client))
        return;
    check_messages_keep(&work->check, world, client);
    world_run_ms(world, SETTLE_MS);
    if (!work->check.has_rule && !world_has_failed(world))
        world_fail(world, "messages", "in quiet, KEEP has no answer");
}

static void probe(void *state, struct world *world)
{
    static void (*const steps[])(struct messages_work *, struct world *) = {
        be_away, be_slow, publish_before, remove_path, lose_node};
    struct messages_work *work = state;
    movers_await(&work->movers, world, "in quiet");
    set_rule(work, world);
    publish_all(work, world, 1); /* numbers may jump here, if a split is over */
    world_run_ms(world, SETTLE_MS);
    movers_await(&work->movers, world, "in quiet");
    check_messages_count(&work->check, world);
    check_messages_set_strict(&work->check, world, true);
    for (int i = 0; i < STEPS && !world_has_failed(world); i++)
        steps[movers_draw(world, sizeof steps / sizeof steps[0])](work, world);
    check_messages_count(&work->check, world);
    check_messages_set_strict(&work->check, world, false);
}

const struct concern workload_messages = {
    .subjects = SUBJECT_BIT(SUBJECT_MESSAGES),
    .create = create,
    .destroy = destroy,
    .alarm = alarm,
    .probe = probe,
};
