#include "tests/sim/checkers/check_roles.h"

/* When a role is changed is not seen, only when that was asked for and when it was told. A change
 * that was told before a question was put, while every other way round had been told before that
 * one was given, and none was given until the answer came, decides what the answer must be. What
 * was never told may be carried out at any time. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/request.h"

enum { CAPACITY_FIRST = 64, TIMEOUT_MS = 5000 };

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message);

void check_roles_init(struct check_roles *check, const struct check_commands *commands)
{
    *check = (struct check_roles){.commands = commands};
    sim_clients_watch(commands->clients,
                      (struct sim_clients_watcher){.state = check, .on_heard = on_heard});
}

void check_roles_clear(struct check_roles *check)
{
    free(check->asks);
}

void check_roles_ask(struct check_roles *check, struct world *world, uint32_t client)
{
    struct sim_clients *clients = check->commands->clients;
    struct request request = {
        .path = span_text(WORLD_ROLE_PATH), .type = VALUE_BINARY, .timeout_ms = TIMEOUT_MS};
    if (check->count == check->capacity) {
        check->capacity = check->capacity == 0 ? CAPACITY_FIRST : 2 * check->capacity;
        check->asks = realloc(check->asks, check->capacity * sizeof *check->asks);
        require(check->asks != NULL);
    }
    check->asks[check->count++] =
        (struct role_ask){client, clients->all[client].visit, world->now_ns};
    sim_clients_say(clients, world, client, KIND_REQUEST,
                    sim_clients_correlation(MATTER_ROLE, check->count), &request_schema, &request,
                    (struct span){0});
}

/* Whether the other way round may have been carried out behind this change, up to now. */
static bool is_open(const struct check_commands *commands, const struct world *world,
                    const struct stay *stay, bool has, uint64_t said_ns)
{
    for (uint32_t i = 0; i < commands->count; i++) {
        const struct issued *issued = &commands->issued[i];
        if (issued->verb != COMMAND_CHANGE_ROLES || issued->adds == has ||
            !check_commands_may_reach(issued, stay))
            continue;
        if (!check_commands_has_reached(world, issued, stay) || issued->told_ns > said_ns)
            return true;
    }
    return false;
}

/* Whether the session surely has the role, or surely has it not, since then. */
static bool is_certain(const struct check_commands *commands, const struct world *world,
                       const struct stay *stay, bool has, uint64_t since_ns)
{
    if (commands->clients->all[stay->client].is_named)
        return false; /* others decide about its roles too */
    if (has && !is_open(commands, world, stay, true, 0))
        return true; /* as at first */
    for (uint32_t i = 0; i < commands->count; i++) {
        const struct issued *issued = &commands->issued[i];
        if (issued->verb == COMMAND_CHANGE_ROLES && issued->adds == has &&
            check_commands_has_reached(world, issued, stay) && issued->told_ns <= since_ns &&
            !is_open(commands, world, stay, has, issued->said_ns))
            return true;
    }
    return false;
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_roles *check = state;
    const struct check_commands *commands = check->commands;
    uint32_t number = (uint32_t)message->correlation;
    struct response response;
    if (message->kind != KIND_RESPONSE || sim_clients_matter(message->correlation) != MATTER_ROLE ||
        number == 0 || number > check->count ||
        schema_decode(&response_schema, message->fields, &response) != ERROR_OK)
        return;
    const struct role_ask *ask = &check->asks[number - 1];
    const struct stay *stay = check_commands_stay(commands, client);
    bool is_denied = response.outcome == ERROR_DENIED;
    if (ask->client != client || ask->visit != commands->clients->all[client].visit ||
        stay == NULL) {
        world_fail(world, "roles", "client %u is told an outcome of what it never asked", client);
        return;
    }
    /* Its node was full, or read it when its time was over: both are looked at before rights. */
    if (response.outcome == ERROR_OVERLOADED)
        return;
    check->denied += is_denied;
    check->accepted += !is_denied;
    bool is_wrong = is_certain(commands, world, stay, is_denied, ask->said_ns);
    check->certain += is_certain(commands, world, stay, !is_denied, ask->said_ns);
    if (is_wrong && !faults_can_forge(commands->faults))
        world_fail(world, "roles", "client %u is %s, though its role was %s", client,
                   is_denied ? "denied" : "let through", is_denied ? "given to it" : "taken away");
}
