#include "tests/sim/checkers/check_joins.h"

#include "proto/command.h"
#include "proto/error.h"

static const uint64_t MS = 1000000;

enum {
    JOIN_MS = 40,       /* a node has said its name to its seeds by then, or not yet */
    HOLD_MS = 160,      /* what they tell it is late, and others know it before */
    EXCUSED_MS = 20000, /* a link that could not be opened meanwhile may be called failed */
    STEP_MS = 20,
    ASK_MS = 2000, /* as long as a node needs to join */
    TIMEOUT_MS = 8000,
    AGREE_MS = 60000,
};

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_joins *check = state;
    struct result result;
    (void)client;
    if (message->kind != KIND_RESULT || sim_clients_matter(message->correlation) != MATTER_JOIN ||
        schema_decode(&result_schema, message->fields, &result) != ERROR_OK)
        return;
    check->answered++;
    if (result.code != ERROR_OK || !result.is_complete)
        world_fail(world, "joins", "a question while a node joins ends with %s, %u of %u answer",
                   error_name(result.code), result.nodes_answered, result.nodes_asked);
}

void check_joins_init(struct check_joins *check, struct sim_clients *clients)
{
    *check = (struct check_joins){.clients = clients};
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = check, .on_heard = on_heard});
}

static void ask(struct check_joins *check, struct world *world, uint32_t except)
{
    const struct command command = {.verb = COMMAND_STATUS, .timeout_ms = TIMEOUT_MS};
    for (uint32_t client = 0; client < check->clients->observers; client++) {
        if (client == except || !sim_clients_is_present(check->clients, world, client))
            continue;
        check->asked++;
        sim_clients_say(check->clients, world, client, KIND_COMMAND,
                        sim_clients_correlation(MATTER_JOIN, check->asked), &command_schema,
                        &command, (struct span){0});
    }
}

/* Changes what the node's seeds send it. */
static void hold_seeds(struct world *world, uint32_t node,
                       void (*change)(struct world *world, uint32_t from, uint32_t to))
{
    for (uint32_t i = 0; i < world->nodes[node].config.seeds; i++)
        change(world, world->nodes[node].seeds[i], node);
}

void check_joins_probe(struct check_joins *check, struct world *world)
{
    uint32_t node = (uint32_t)random_below(&world->random[STREAM_TAKEOVERS], world->nodes_count);
    if (world_has_failed(world) || !sim_clients_is_present(check->clients, world, node))
        return;
    world_crash(world, node);
    if (!world_run_until(world, world_agrees, AGREE_MS)) /* its loss ends no answer */
        return;
    world_start(world, node);
    world_run_ms(world, 1 + random_below(&world->random[STREAM_TAKEOVERS], JOIN_MS));
    hold_seeds(world, node, world_hold);
    world->nodes[node].behind_until_ns = world->now_ns + EXCUSED_MS * MS; /* for other checkers */
    for (uint32_t ms = 0; ms < ASK_MS && !world_has_failed(world); ms += STEP_MS) {
        if (ms == HOLD_MS)
            hold_seeds(world, node, world_release);
        ask(check, world, node);
        world_run_ms(world, STEP_MS);
    }
    world_run_ms(world, TIMEOUT_MS + 1000);
    if (!world_has_failed(world) && check->answered != check->asked)
        world_fail(world, "joins", "%u of %u questions have no answer",
                   check->asked - check->answered, check->asked);
    if (!world_has_failed(world) && !world_run_until(world, world_agrees, AGREE_MS))
        world_fail(world, "joins", "%s is not known to all after its restart",
                   world->nodes[node].name);
}
