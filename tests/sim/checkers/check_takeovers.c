#include "tests/sim/checkers/check_takeovers.h"

/* In a storm a session may be lost: its node can die within milliseconds of a change, or with all
 * copies. Then only its epochs are judged. In quiet nothing explains a loss. */

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/command.h"

enum {
    MOVES = 3,
    DRAINS_MAX = 2,
    DRAIN_MS = 2000,  /* a drain without connected clients is over by then */
    HOME_MS = 10000,  /* until every client has its session; after a death that must be noticed */
    ANEW_MS = 20000,  /* until clients whose sessions are lost have new ones */
    AGREE_MS = 60000, /* until a node that starts again is known to all */
    STEP_MS = 50,
    SETTLE_MS = 500,  /* copies are there */
    CLOSED_MS = 1000, /* a close is final if its node lives for so long */
};

struct check_takeovers_of {
    struct session_id session; /* it must keep */
    uint32_t asked, told;      /* the last value it set, and the last one that was acknowledged */
    uint32_t found;            /* the value that its session has, as asked last */
    bool is_closed;            /* its session must not come back */
};

static uint64_t correlation_of(uint32_t value, bool is_question)
{
    return sim_clients_correlation(MATTER_MOVE, value << 1 | is_question);
}

static void welcome_judge(struct check_takeovers *check, struct world *world, uint32_t client,
                          const struct client_welcome *welcome)
{
    const struct sim_client *record = &check->clients->all[client];
    struct check_takeovers_of *of = &check->by_client[client];
    bool is_same_node = record->dialled == record->node && record->dialled_life == record->life;
    if (of->is_closed)
        world_fail(world, "takeovers", "client %u has its session back, which it closed", client);
    if (welcome->epoch < record->epoch || (welcome->epoch == record->epoch && !is_same_node))
        world_fail(world, "takeovers", "client %u comes to %s in epoch %u, after epoch %u", client,
                   world->nodes[record->dialled].name, welcome->epoch, record->epoch);
}

static void result_take(struct check_takeovers_of *of, const struct message *message)
{
    uint32_t value = (uint32_t)message->correlation >> 1;
    struct result result;
    struct session_row row;
    struct property property;
    struct span rows = message->body;
    enum error error;
    if (schema_decode(&result_schema, message->fields, &result) != ERROR_OK ||
        result.code != ERROR_OK)
        return;
    if ((message->correlation & 1) == 0) {
        of->told = value > of->told ? value : of->told;
        return;
    }
    of->found = 0;
    if (schema_group_next(&session_row_schema, &rows, &row, &error) &&
        schema_group_next(&property_schema, &row.properties, &property, &error))
        for (size_t i = 0; i < property.value.bytes; i++)
            of->found = of->found * 10 + property.value.data[i] - '0';
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_takeovers *check = state;
    const struct sim_client *record = &check->clients->all[client];
    struct client_welcome welcome;
    if (!record->can_move)
        return;
    if (message->kind == KIND_WELCOME &&
        schema_decode(&client_welcome_schema, message->fields, &welcome) == ERROR_OK) {
        if (record->state == CLIENT_RESUMING)
            welcome_judge(check, world, client, &welcome);
        else
            check->by_client[client] = (struct check_takeovers_of){.session = welcome.session};
    }
    if (message->kind == KIND_RESULT && sim_clients_matter(message->correlation) == MATTER_MOVE)
        result_take(&check->by_client[client], message);
}

void check_takeovers_init(struct check_takeovers *check, struct sim_clients *clients)
{
    *check = (struct check_takeovers){
        .clients = clients,
        .by_client = calloc(clients->count, sizeof *check->by_client),
    };
    require(check->by_client != NULL);
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = check, .on_heard = on_heard});
}

void check_takeovers_clear(struct check_takeovers *check)
{
    free(check->by_client);
}

static void command(struct check_takeovers *check, struct world *world, uint32_t client,
                    uint32_t value, bool is_question)
{
    char text[16];
    uint8_t group[64];
    struct writer writer;
    (void)snprintf(text, sizeof text, "%" PRIu32, value);
    const struct property property = {.key = span_text("count"), .value = span_text(text)};
    struct command fields = {
        .verb = is_question ? COMMAND_GET_PROPERTIES : COMMAND_SET_PROPERTIES,
        .session = check->clients->all[client].session,
        .keys = span_text(is_question ? "count" : ""),
    };
    writer_init(&writer, group, sizeof group);
    if (!is_question)
        schema_group_encode(&property_schema, &property, &writer);
    sim_clients_say(check->clients, world, client, KIND_COMMAND, correlation_of(value, is_question),
                    &command_schema, &fields, span_of(group, sizeof group - writer.left));
}

void check_takeovers_change(struct check_takeovers *check, struct world *world, uint32_t client)
{
    check->by_client[client].asked = ++check->values;
    command(check, world, client, check->values, false);
}

/* ---- in quiet --------------------------------------------------------------------------------*/

static uint32_t first_of(const struct check_takeovers *check)
{
    return check->clients->observers;
}

static bool may_serve(const struct world *world, uint32_t node)
{
    return world_is_running(world, node) && !world->nodes[node].is_apart && node != world->spare;
}

/* Draws a node that serves clients, or UINT32_MAX. */
static uint32_t draw_node(struct world *world, uint32_t except)
{
    uint32_t start = (uint32_t)random_below(&world->random[STREAM_TAKEOVERS], world->nodes_count);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        uint32_t node = (start + i) % world->nodes_count;
        if (node != except && may_serve(world, node))
            return node;
    }
    return UINT32_MAX;
}

/* Runs the world until each client has a session. The clients' alarms let them come back. */
static void await_home(struct check_takeovers *check, struct world *world, const char *when)
{
    uint32_t away = 0;
    for (uint32_t ms = 0; ms <= HOME_MS && !world_has_failed(world); ms += STEP_MS) {
        away = UINT32_MAX;
        for (uint32_t client = first_of(check); client < check->clients->count; client++)
            if (!check->by_client[client].is_closed &&
                !sim_clients_is_present(check->clients, world, client))
                away = client;
        if (away == UINT32_MAX)
            return;
        world_run_ms(world, STEP_MS);
    }
    if (!world_has_failed(world))
        world_fail(world, "takeovers", "client %u has no session %d s %s", away, HOME_MS / 1000,
                   when);
}

/* Each client must have the session that it had, and the session the value that it was given. */
static void judge_all(struct check_takeovers *check, struct world *world, const char *when)
{
    const struct sim_clients *clients = check->clients;
    for (uint32_t client = first_of(check); client < clients->count; client++)
        if (!check->by_client[client].is_closed)
            command(check, world, client, 0, true);
    world_run_ms(world, SETTLE_MS);
    for (uint32_t client = first_of(check); client < clients->count; client++) {
        const struct check_takeovers_of *of = &check->by_client[client];
        if (of->is_closed || world_has_failed(world))
            continue;
        if (of->told != of->asked || of->found != of->asked)
            world_fail(world, "takeovers",
                       "%s the session of client %u has the value %u; it was given %u", when,
                       client, of->found, of->asked);
    }
}

static void change_all(struct check_takeovers *check, struct world *world)
{
    for (uint32_t client = first_of(check); client < check->clients->count; client++)
        if (!check->by_client[client].is_closed)
            check_takeovers_change(check, world, client);
    world_run_ms(world, SETTLE_MS);
}

/* Clients that have no session open one: in quiet they do not by themselves. */
static void open_all(struct check_takeovers *check, struct world *world)
{
    for (uint32_t ms = 0; ms < HOME_MS / 2 && !world_has_failed(world); ms += STEP_MS) {
        for (uint32_t client = first_of(check); client < check->clients->count; client++)
            if (check->clients->all[client].state == CLIENT_AWAY)
                sim_clients_call(check->clients, world, client, draw_node(world, UINT32_MAX), 0,
                                 SIM_CLIENTS_MOVER_MS);
        world_run_ms(world, STEP_MS);
    }
    await_home(check, world, "after they called");
}

static void move_all(struct check_takeovers *check, struct world *world)
{
    struct random *random = &world->random[STREAM_TAKEOVERS];
    struct sim_clients *clients = check->clients;
    for (uint32_t client = first_of(check); client < clients->count; client++) {
        if (clients->all[client].state == CLIENT_OPEN ||
            clients->all[client].state == CLIENT_RESUMING)
            sim_clients_break(clients, world, client, (enum line_break)random_below(random, 3));
        if (clients->all[client].state == CLIENT_APART)
            sim_clients_resume(clients, world, client, draw_node(world, UINT32_MAX));
    }
    world_run_ms(world, random_below(random, 2) == 0 ? 1 : STEP_MS);
}

static void start_again(struct world *world, uint32_t node)
{
    if (world_has_failed(world))
        return;
    world_start(world, node);
    if (!world_run_until(world, world_agrees, AGREE_MS) && !world_has_failed(world))
        world_fail(world, "takeovers", "%s is not known to all after its restart",
                   world->nodes[node].name);
    world_run_ms(world, SETTLE_MS);
}

static void die(struct check_takeovers *check, struct world *world, uint32_t node)
{
    if (random_below(&world->random[STREAM_TAKEOVERS], 3) == 0)
        world_stop(world, node);
    else
        world_crash(world, node);
    for (uint32_t ms = 0; ms < HOME_MS && world->nodes[node].core != NULL; ms += STEP_MS)
        world_run_ms(world, STEP_MS);
    await_home(check, world, "after its node ended");
    judge_all(check, world, "after a node ended");
}

/* A client closes its session and tries to have it back after its node died. */
static void close_one(struct check_takeovers *check, struct world *world)
{
    struct sim_clients *clients = check->clients;
    uint32_t client = first_of(check);
    struct sim_client *record = &clients->all[client];
    uint32_t node = record->node, other = draw_node(world, node);
    if (other == UINT32_MAX || record->state != CLIENT_OPEN)
        return;
    check->by_client[client].is_closed = true;
    sim_clients_leave(clients, world, client);
    world_run_ms(world, CLOSED_MS);
    world_crash(world, node);
    record->state = CLIENT_APART;
    sim_clients_resume(clients, world, client, other);
    await_home(check, world, "after its node died");
    world_run_ms(world, HOME_MS);
    start_again(world, node);
}

/* Has each client open a session that has none, until all are home. */
static void all_home(struct check_takeovers *check, struct world *world, const char *when)
{
    for (uint32_t ms = 0; ms < ANEW_MS && !world_has_failed(world); ms += STEP_MS) {
        uint32_t away = 0;
        for (uint32_t client = first_of(check); client < check->clients->count; client++) {
            if (check->clients->all[client].state == CLIENT_AWAY)
                sim_clients_call(check->clients, world, client, draw_node(world, UINT32_MAX), 0,
                                 SIM_CLIENTS_MOVER_MS);
            away += !sim_clients_is_present(check->clients, world, client);
        }
        if (away == 0)
            return;
        world_run_ms(world, STEP_MS);
    }
    await_home(check, world, when);
}

/* Two nodes drain, in turn or at once, while the clients are away. */
static void drain_while_away(struct check_takeovers *check, struct world *world)
{
    struct sim_clients *clients = check->clients;
    uint32_t left = draw_node(world, UINT32_MAX), drains = 0, drained[DRAINS_MAX];
    uint32_t pause_ms = random_below(&world->random[STREAM_TAKEOVERS], 2) == 0 ? 0 : DRAIN_MS;
    all_home(check, world, "before nodes drain");
    change_all(check, world);
    check->keeps_away = true;
    for (uint32_t client = first_of(check); client < clients->count; client++)
        sim_clients_break(clients, world, client, LINE_CLOSED);
    world_run_ms(world, SETTLE_MS);
    for (uint32_t node = 0; node < world->nodes_count && drains < DRAINS_MAX; node++) {
        if (node == left || !may_serve(world, node))
            continue;
        drained[drains++] = node;
        world_drain(world, node);
        world_run_ms(world, pause_ms);
    }
    world_run_ms(world, DRAIN_MS);
    check->keeps_away = false;
    for (uint32_t client = first_of(check); client < clients->count; client++)
        if (clients->all[client].state == CLIENT_APART)
            sim_clients_resume(clients, world, client, left);
    await_home(check, world, "after nodes drained without it");
    judge_all(check, world, "after nodes drained without its client");
    for (uint32_t i = 0; i < drains; i++) {
        for (uint32_t ms = 0; ms < AGREE_MS && world->nodes[drained[i]].core != NULL; ms += STEP_MS)
            world_run_ms(world, STEP_MS);
        start_again(world, drained[i]);
    }
}

/* Nodes that start again become the ones to keep copies, in place of others. Then sessions change,
 * and their node is lost together with most of those that keep copies. A client may have to open a
 * new session now. But no session comes back as it was before its last change. */
static void holders_change(struct check_takeovers *check, struct world *world)
{
    uint32_t owner = draw_node(world, UINT32_MAX), left = draw_node(world, owner);
    bool is_lost[WORLD_NODES_MAX] = {false};
    for (uint32_t node = 0; node < world->nodes_count && !world_has_failed(world); node++) {
        if (node == owner || node == left || !may_serve(world, node))
            continue;
        is_lost[node] = true;
        world_crash(world, node);
        world_run_ms(world, SETTLE_MS);
        start_again(world, node);
    }
    all_home(check, world, "after other nodes were started again");
    change_all(check, world);
    is_lost[owner] = true;
    for (uint32_t node = 0; node < world->nodes_count; node++)
        if (is_lost[node])
            world_crash(world, node);
    all_home(check, world, "after most nodes died");
    judge_all(check, world, "after most nodes died");
    for (uint32_t node = 0; node < world->nodes_count && !world_has_failed(world); node++)
        if (is_lost[node])
            start_again(world, node);
}

void check_takeovers_probe(struct check_takeovers *check, struct world *world)
{
    uint32_t node = draw_node(world, UINT32_MAX);
    if (first_of(check) == check->clients->count || draw_node(world, node) == UINT32_MAX)
        return; /* no clients, or nowhere to go */
    open_all(check, world);
    change_all(check, world);
    for (int i = 0; i < MOVES && !world_has_failed(world); i++)
        move_all(check, world);
    await_home(check, world, "after they moved");
    judge_all(check, world, "after it moved");
    die(check, world, node);
    start_again(world, node);
    if (random_below(&world->random[STREAM_TAKEOVERS], 2) == 0)
        change_all(check, world); /* else the copies must have found a new place by themselves */
    node = draw_node(world, node);
    die(check, world, node);
    start_again(world, node);
    if (!world_has_failed(world))
        drain_while_away(check, world);
    if (!world_has_failed(world))
        close_one(check, world);
    if (!world_has_failed(world))
        holders_change(check, world);
}
