#include "tests/sim/checkers/check_ties.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/topic.h"
#include "tests/sim/simulator/faults.h"

enum {
    TOPICS = 6, /* of each client: each node orders some */
    STEP_MS = 100,
    ANSWER_MS = 500,
    HOME_MS = 10000, /* until the clients that were away have their sessions */
    AGREE_MS = 60000,
    /* A session that nobody closed is over by then, and its topics are removed. */
    GONE_MS = 70000,
    DEAD_MS = 5000,    /* until most nodes have declared an isolated one dead */
    OUTAGE_MS = 25000, /* until that node has ended its sessions, and could remove their topics */
};

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_ties *check = state;
    struct topic_result result;
    struct topic_rows rows;
    if (sim_clients_matter(message->correlation) != MATTER_TIE)
        return;
    if (message->kind == KIND_TOPICS && client < check->clients->observers &&
        schema_decode(&topic_rows_schema, message->fields, &rows) == ERROR_OK)
        check->counted[client] = rows.total;
    if (message->kind == KIND_TOPIC &&
        schema_decode(&topic_result_schema, message->fields, &result) == ERROR_OK) {
        check->tied[client] += result.code == ERROR_OK;
        if (result.code != ERROR_OK)
            world_fail(world, "ties", "in quiet a SET ends with %s", error_name(result.code));
    }
}

void check_ties_init(struct check_ties *check, struct sim_clients *clients)
{
    *check = (struct check_ties){
        .clients = clients,
        .tied = calloc(clients->count, sizeof *check->tied),
        .counted = calloc(clients->observers + 1, sizeof *check->counted),
        .away = UINT32_MAX,
    };
    require(check->tied != NULL && check->counted != NULL);
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = check, .on_heard = on_heard});
}

void check_ties_clear(struct check_ties *check)
{
    free(check->tied);
    free(check->counted);
}

bool check_ties_keeps_away(const struct check_ties *check, uint32_t client)
{
    return check->away != UINT32_MAX && check->clients->all[client].node == check->away;
}

static bool is_here(const struct check_ties *check, const struct world *world, uint32_t client)
{
    return check->clients->all[client].can_move &&
           sim_clients_is_present(check->clients, world, client);
}

/* Returns whether a node can die while another one has its sessions and topics. */
static bool has_two_nodes(const struct check_ties *check, const struct world *world)
{
    uint32_t nodes = 0;
    for (uint32_t client = 0; client < check->clients->observers; client++)
        nodes += sim_clients_is_present(check->clients, world, client);
    return nodes > 1;
}

static void tie(struct check_ties *check, struct world *world, uint32_t client)
{
    char path[48];
    for (uint32_t i = 0; i < TOPICS; i++) {
        (void)snprintf(path, sizeof path, "tied/%" PRIu32 "/%" PRIu32 "/%" PRIu32, check->round,
                       client, i);
        const struct topic_set fields = {
            .path = span_text(path), .type = VALUE_BINARY, .remove_with_session = true};
        sim_clients_say(check->clients, world, client, KIND_SET,
                        sim_clients_correlation(MATTER_TIE, i), &topic_set_schema, &fields,
                        (struct span){0});
    }
}

/* Returns an observer whose node has another number of topics than those of living sessions, or
 * UINT32_MAX. */
static uint32_t odd_one(struct check_ties *check, struct world *world, uint32_t *wanted)
{
    char selector[32];
    (void)snprintf(selector, sizeof selector, "tied/%" PRIu32 "/**", check->round);
    const struct topic_fetch fields = {
        .selector = span_text(selector), .limit = 1, .without_values = true};
    *wanted = 0;
    for (uint32_t client = check->clients->observers; client < check->clients->count; client++)
        *wanted += check->tied[client];
    for (uint32_t client = 0; client < check->clients->observers; client++) {
        check->counted[client] = UINT32_MAX;
        if (sim_clients_is_present(check->clients, world, client))
            sim_clients_say(check->clients, world, client, KIND_FETCH,
                            sim_clients_correlation(MATTER_TIE, 0), &topic_fetch_schema, &fields,
                            (struct span){0});
    }
    world_run_ms(world, ANSWER_MS);
    for (uint32_t client = 0; client < check->clients->observers; client++)
        if (sim_clients_is_present(check->clients, world, client) &&
            check->counted[client] != UINT32_MAX && check->counted[client] != *wanted)
            return client;
    return UINT32_MAX;
}

static void judge(struct check_ties *check, struct world *world, uint32_t limit_ms,
                  const char *when)
{
    uint32_t wanted = 0, odd = 0;
    for (uint32_t ms = 0; ms <= limit_ms && !world_has_failed(world); ms += ANSWER_MS) {
        odd = odd_one(check, world, &wanted);
        if (odd == UINT32_MAX)
            return;
    }
    if (!world_has_failed(world))
        world_fail(world, "ties", "%s has %u topics of living sessions, not %u, %s",
                   world->nodes[odd].name, check->counted[odd], wanted, when);
}

static void leave(struct check_ties *check, struct world *world, uint32_t client)
{
    check->tied[client] = 0;
    sim_clients_leave(check->clients, world, client);
}

/* Waits until the clients of that node have their sessions again. */
static void await_home(struct check_ties *check, struct world *world, uint32_t patient)
{
    for (uint32_t ms = 0; ms < HOME_MS && !world_has_failed(world); ms += STEP_MS) {
        uint32_t away = 0;
        for (uint32_t client = patient; client < check->clients->count; client++)
            away += check->tied[client] > 0 && !is_here(check, world, client);
        if (away == 0)
            return;
        world_run_ms(world, STEP_MS);
    }
    if (!world_has_failed(world))
        world_fail(world, "ties", "a client has no session %d s after it came back",
                   HOME_MS / 1000);
}

static void set_isolated(struct world *world, uint32_t node, bool is_isolated)
{
    for (uint32_t other = 0; other < world->nodes_count; other++) {
        if (other == node)
            continue;
        (is_isolated ? world_cut : world_mend)(world, node, other);
        (is_isolated ? world_cut : world_mend)(world, other, node);
    }
    world_set_apart(world, node, is_isolated);
}

/* Cuts a client's node off from its peers and its clients, who fail over, until it has ended its
 * copies of their sessions. It must be the smaller side, so at least two others have to run. */
static void survive_outage(struct check_ties *check, struct world *world, uint32_t first)
{
    struct sim_clients *clients = check->clients;
    uint32_t node = clients->all[first].node, present = 0;
    for (uint32_t client = 0; client < clients->observers; client++)
        present += sim_clients_is_present(clients, world, client);
    if (world_has_failed(world) || present < 3 || present < clients->observers)
        return;
    world_run_ms(world, 2 * ANSWER_MS); /* copies of the sessions are there */
    faults_disturb(world, true);
    set_isolated(world, node, true);
    for (uint32_t client = clients->observers; client < clients->count; client++)
        if (clients->all[client].state == CLIENT_OPEN && clients->all[client].node == node)
            sim_clients_break(clients, world, client, LINE_CLOSED);
    world_run_ms(world, DEAD_MS);
    await_home(check, world, first);
    world_run_ms(world, OUTAGE_MS);
    set_isolated(world, node, false);
    if (!world_has_failed(world) && !world_run_until(world, world_agrees, AGREE_MS))
        world_fail(world, "ties", "%s does not return from its outage", world->nodes[node].name);
    world_run_ms(world, DEAD_MS);
    faults_disturb(world, false);
    judge(check, world, 0, "after a node returned from an outage");
}

void check_ties_probe(struct check_ties *check, struct world *world)
{
    struct random *random = &world->random[STREAM_TAKEOVERS];
    uint32_t first = UINT32_MAX, last = UINT32_MAX;
    if (!has_two_nodes(check, world))
        return;
    check->round++;
    for (uint32_t client = check->clients->observers; client < check->clients->count; client++) {
        check->tied[client] = 0;
        if (world_has_failed(world) || !is_here(check, world, client))
            continue;
        first = first == UINT32_MAX ? client : first;
        last = client;
        tie(check, world, client);
    }
    if (first == UINT32_MAX)
        return;
    world_run_ms(world, 2 * ANSWER_MS); /* copies of the sessions are there */
    judge(check, world, 0, "after they were set");
    uint32_t node = check->clients->all[first].node;
    check->away = node;
    world_crash(world, node);
    world_start(world, node);
    world_run_ms(world, 1 + random_below(random, SIM_CLIENTS_MOVER_MS * 3 / 4));
    if (check->clients->all[last].node != node && last != first)
        leave(check, world, last); /* the new node may not have heard of its session */
    check->away = UINT32_MAX;
    await_home(check, world, first);
    judge(check, world, GONE_MS, "after the node of some was started again");
    if (!world_has_failed(world) && !world_run_until(world, world_agrees, AGREE_MS))
        world_fail(world, "ties", "%s is not known to all after its restart",
                   world->nodes[node].name);
    if (random_below(random, 4) == 0)
        survive_outage(check, world, first);
    leave(check, world, first);
    judge(check, world, GONE_MS, "after a session ended");
}
