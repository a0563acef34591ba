#include "tests/sim/checkers/check_expiry.h"

static const uint64_t MS = 1000000;

enum { BEGUN_LATE_MS = 1000 }; /* as in check_outcomes.c */

bool check_expiry_was_over(const struct check_commands *check, const struct world *world,
                           const struct issued *issued, const struct stay *stay, uint64_t then_ns)
{
    uint32_t node = check->clients->all[stay->client].node;
    return issued->came_ns != 0 &&
           then_ns > issued->came_ns + (issued->timeout_ms + BEGUN_LATE_MS) * MS &&
           world_could_tell_time(world, issued->asker_node, issued->came_ns) &&
           world_could_tell_time(world, node, issued->came_ns);
}

/* Of the commands that close this session one is in time. */
static void judge_close(const struct check_commands *check, struct world *world,
                        const struct stay *stay)
{
    uint32_t late = 0;
    for (uint32_t i = 0; i < check->count; i++) {
        const struct issued *issued = &check->issued[i];
        if (issued->verb != COMMAND_CLOSE || !check_commands_may_reach(issued, stay))
            continue;
        if (!check_expiry_was_over(check, world, issued, stay, world->now_ns))
            return;
        late = i + 1;
    }
    if (late != 0 && !faults_can_forge(check->faults))
        world_fail(world, "expiry", "command %u closes client %u when its time is over", late,
                   stay->client);
}

static void on_client(void *state, struct world *world, uint32_t connection,
                      const struct message *message)
{
    const struct check_commands *check = state;
    struct client_goodbye goodbye;
    const struct sim_dialler *dialler = connections_dialler(&world->connections, connection);
    if (message->kind != KIND_GOODBYE ||
        schema_decode(&client_goodbye_schema, message->fields, &goodbye) != ERROR_OK ||
        goodbye.reason != CLOSE_REASON_CLOSED_BY_CONTROLLER)
        return;
    const struct stay *stay = check_commands_stay(check, dialler->node);
    if (stay != NULL && world->clients->lines[stay->client].connection == connection)
        judge_close(check, world, stay);
}

void check_expiry_init(struct check_commands *check, struct world *world)
{
    world_watch(world, (struct world_watcher){.state = check, .on_client = on_client});
}
