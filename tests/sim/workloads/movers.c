#include "tests/sim/workloads/movers.h"

static const uint64_t MS = 1000000;

enum {
    CALL_MS = 4000, /* a node looks for a session for 3 s */
    TRICKLE_MOST = 8,
    AGREE_MS = 60000,
};

uint32_t movers_draw(struct world *world, uint32_t below)
{
    return (uint32_t)random_below(&world->random[STREAM_MOVERS], below);
}

uint32_t movers_draw_node(struct world *world, uint32_t except)
{
    uint32_t start = movers_draw(world, world->nodes_count);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        uint32_t node = (start + i) % world->nodes_count;
        if (node != except && node != world->spare && world_is_running(world, node) &&
            !world->nodes[node].is_apart && !world_is_paused(world, node))
            return node;
    }
    return UINT32_MAX;
}

bool movers_are_slow(const struct sim_clients *clients, uint32_t client)
{
    return clients->all[client].credit < clients->grant_every;
}

void movers_come(struct sim_clients *clients, struct world *world, uint32_t client)
{
    uint32_t node = movers_draw_node(world, UINT32_MAX);
    if (node == UINT32_MAX)
        return;
    if (clients->all[client].state == CLIENT_AWAY)
        sim_clients_call(clients, world, client, node, 0, SIM_CLIENTS_MOVER_MS);
    else if (clients->all[client].state == CLIENT_APART)
        sim_clients_resume(clients, world, client, node);
}

/* Of a client with a session. */
static void change(struct sim_clients *clients, struct world *world, uint32_t client)
{
    uint32_t choice = clients->is_quiet ? 100 : movers_draw(world, 100);
    bool is_slow = movers_are_slow(clients, client);
    if (choice < 6)
        sim_clients_break(clients, world, client, (enum line_break)movers_draw(world, LINE_BREAKS));
    else if (choice < 8)
        sim_clients_leave(clients, world, client);
    else if (choice < 20)
        sim_clients_take(clients, world, client, 0);
    else if (choice < 26 && is_slow)
        sim_clients_take(clients, world, client, movers_draw(world, TRICKLE_MOST));
    else if ((choice < 40 || clients->is_quiet) && is_slow)
        sim_clients_take(clients, world, client, MOVERS_TAKE_ALL);
}

void movers_alarm(struct sim_clients *clients, struct world *world, uint32_t client)
{
    const struct sim_client *record = &clients->all[client];
    bool is_long = world->now_ns - record->since_ns > CALL_MS * MS;
    if (record->state == CLIENT_OPEN)
        change(clients, world, client);
    else if (record->state == CLIENT_RESUMING && is_long)
        sim_clients_break(clients, world, client, LINE_CLOSED);
    else if (is_long && (record->state == CLIENT_CALLING || record->state == CLIENT_LEAVING))
        sim_clients_vanish(clients, world, client);
    else if (!clients->is_quiet && movers_draw(world, 4) == 0)
        movers_come(clients, world, client);
}

/* ---- in quiet --------------------------------------------------------------------------------*/

void movers_come_home(const struct movers *movers, struct world *world)
{
    struct sim_clients *clients = movers->clients;
    uint32_t away = 1;
    for (uint32_t ms = 0; ms < MOVERS_HOME_MS && away > 0 && !world_has_failed(world);
         ms += MOVERS_STEP_MS) {
        away = 0;
        for (uint32_t client = clients->observers; client < clients->count; client++) {
            bool is_present = sim_clients_is_present(clients, world, client);
            if (clients->all[client].state == CLIENT_OPEN && !is_present)
                sim_clients_break(clients, world, client, LINE_CLOSED);
            movers_come(clients, world, client);
            if (is_present && movers_are_slow(clients, client))
                sim_clients_take(clients, world, client, MOVERS_TAKE_ALL);
            away += !is_present;
        }
        world_run_ms(world, MOVERS_STEP_MS);
    }
    if (away > 0 && !world_has_failed(world))
        world_fail(world, movers->name, "%u clients have no session in quiet", away);
}

void movers_await(const struct movers *movers, struct world *world, const char *when)
{
    const char *lacks = NULL;
    movers_come_home(movers, world);
    for (uint32_t ms = 0; ms < MOVERS_TOLD_MS && !world_has_failed(world); ms += MOVERS_STEP_MS) {
        lacks = movers->lacks(movers->check, world);
        if (lacks == NULL)
            return;
        world_run_ms(world, MOVERS_STEP_MS);
    }
    if (!world_has_failed(world))
        world_fail(world, movers->name, "%s %s", when, lacks);
}

void movers_scatter(const struct movers *movers, struct world *world)
{
    struct sim_clients *clients = movers->clients;
    for (uint32_t client = clients->observers; client < clients->count; client++) {
        uint32_t way = movers_draw(world, LINE_BREAKS + 2);
        if (way < LINE_BREAKS)
            sim_clients_break(clients, world, client, (enum line_break)way);
        else if (way == LINE_BREAKS)
            sim_clients_leave(clients, world, client);
    }
}

void movers_slow_down(const struct movers *movers, struct world *world)
{
    struct sim_clients *clients = movers->clients;
    for (uint32_t client = clients->observers; client < clients->count; client++)
        if (movers_draw(world, 2) == 0)
            sim_clients_take(clients, world, client, movers_draw(world, TRICKLE_MOST));
}

void movers_await_node(const struct movers *movers, struct world *world, uint32_t node)
{
    if (!world_run_until(world, world_agrees, AGREE_MS) && !world_has_failed(world))
        world_fail(world, movers->name, "%s is not known to all after its restart",
                   world->nodes[node].name);
}
