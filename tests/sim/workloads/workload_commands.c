#include "tests/sim/workloads/concern.h"

/* Client control: visitors command one session by its id, or many by a filter; they change roles,
 * and ask what only a role allows. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/check_expiry.h"
#include "tests/sim/checkers/check_repeats.h"
#include "tests/sim/checkers/check_roles.h"

enum { LOST_TRIES = 4 };

struct commands {
    struct check_commands check;
    struct check_roles roles;
    struct check_repeats repeats;
};

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct commands *commands = calloc(1, sizeof *commands);
    require(commands != NULL);
    check_commands_init(&commands->check, world, faults, clients);
    check_expiry_init(&commands->check, world);
    check_roles_init(&commands->roles, &commands->check);
    check_repeats_init(&commands->repeats, world, faults);
    return commands;
}

static void destroy(void *state)
{
    struct commands *commands = state;
    check_commands_clear(&commands->check);
    check_roles_clear(&commands->roles);
    check_repeats_clear(&commands->repeats);
    free(commands);
}

/* Returns a random client. With is_lost, prefers one whose node has ended: other nodes may not
 * know that yet. */
static uint32_t draw_client(const struct sim_clients *clients, const struct world *world,
                            struct random *random, bool is_lost)
{
    uint32_t client = (uint32_t)random_below(random, clients->count);
    for (int tries = 0; is_lost && tries < LOST_TRIES; tries++) {
        const struct sim_client *record = &clients->all[client];
        if (!session_id_is_none(record->session) && world->nodes[record->node].core == NULL)
            break;
        client = (uint32_t)random_below(random, clients->count);
    }
    return client;
}

/* To one session as often as to many; closing is rare, and never of observers. */
static void command(void *state, struct world *world, uint32_t client)
{
    static const enum command_verb verbs[] = {COMMAND_SET_PROPERTIES, COMMAND_SET_PROPERTIES,
                                              COMMAND_SET_PROPERTIES, COMMAND_SET_CONFLATED,
                                              COMMAND_LIST_SESSIONS,  COMMAND_CLOSE};
    struct check_commands *check = &((struct commands *)state)->check;
    struct random *random = &world->random[STREAM_VISITORS];
    const struct sim_clients *clients = check->clients;
    struct issued issued = {.verb = verbs[random_below(random, sizeof verbs / sizeof verbs[0])],
                            .filter = (uint32_t)random_below(random, CHECK_COMMANDS_FILTERS),
                            .timeout_ms = 300 + (uint32_t)random_below(random, 5000)};
    uint64_t draw = random_below(random, 10);
    uint32_t other = draw_client(clients, world, random, draw < 2);
    if (draw < 4) {
        issued.filter = CHECK_COMMANDS_FILTERS;
        issued.target = clients->all[other].session;
        if (issued.verb == COMMAND_LIST_SESSIONS)
            issued.verb = COMMAND_GET_PROPERTIES;
    } else if (draw == 5) {
        issued.is_dry = issued.verb != COMMAND_LIST_SESSIONS;
    } else if (draw == 6 && issued.verb != COMMAND_LIST_SESSIONS) {
        issued.expect_max = 1 + (uint32_t)random_below(random, 4);
    }
    if (draw < 2 || random_below(random, 4) == 0)
        issued.timeout_ms = 60000;
    bool hits_observers = draw < 4 ? other < clients->observers : issued.filter >= 4;
    if (issued.verb == COMMAND_CLOSE && (hits_observers || random_below(random, 3) != 0))
        issued.verb = COMMAND_SET_PROPERTIES;
    bool hits_readers = draw < 4 ? other >= clients->readers : issued.filter >= 4;
    if (issued.verb == COMMAND_SET_CONFLATED && hits_readers) /* theirs is others' matter */
        issued.verb = COMMAND_SET_PROPERTIES;
    if (draw < 4 && session_id_is_none(issued.target))
        return;
    check_commands_give(check, world, client, &issued);
}

/* Taken away as often as given, of one session more often than of a team. */
static void change_roles(void *state, struct world *world, uint32_t client)
{
    struct check_commands *check = &((struct commands *)state)->check;
    struct random *random = &world->random[STREAM_ROLES];
    struct issued issued = {.verb = COMMAND_CHANGE_ROLES,
                            .filter = (uint32_t)random_below(random, CHECK_COMMANDS_FILTERS),
                            .timeout_ms = 300 + (uint32_t)random_below(random, 5000),
                            .adds = random_below(random, 2) == 0};
    uint32_t other = (uint32_t)random_below(random, check->clients->count);
    if (random_below(random, 3) != 0) {
        issued.filter = CHECK_COMMANDS_FILTERS;
        issued.target = check->clients->all[other].session;
    }
    if (issued.filter != CHECK_COMMANDS_FILTERS || !session_id_is_none(issued.target))
        check_commands_give(check, world, client, &issued);
}

static void ask_vault(void *state, struct world *world, uint32_t client)
{
    check_roles_ask(&((struct commands *)state)->roles, world, client);
}

static void look(void *state, struct world *world)
{
    check_commands_look(&((struct commands *)state)->check, world);
}

static void probe(void *state, struct world *world)
{
    check_commands_probe(&((struct commands *)state)->check, world);
}

static bool explains_end(const void *state, uint32_t client, enum close_reason reason)
{
    const struct commands *commands = state;
    return reason == CLOSE_REASON_CLOSED_BY_CONTROLLER &&
           check_commands_explain_end(&commands->check, client);
}

static void count(const void *state, struct tally *tally)
{
    const struct commands *commands = state;
    const struct check_commands *check = &commands->check;
    tally->items[TALLY_COMMAND_CHANGED] += check->done[COMMAND_SET_PROPERTIES];
    tally->items[TALLY_COMMAND_CLOSED] += check->done[COMMAND_CLOSE];
    tally->items[TALLY_COMMAND_CONFLATED] += check->done[COMMAND_SET_CONFLATED];
    tally->items[TALLY_COMMAND_LISTED] += check->done[COMMAND_LIST_SESSIONS];
    tally->items[TALLY_COMMAND_REFUSED] += check->refused;
    tally->items[TALLY_COMMAND_INCOMPLETE] += check->incomplete;
    tally->items[TALLY_COMMAND_ROLES] += check->done[COMMAND_CHANGE_ROLES];
    tally->items[TALLY_COMMAND_REPEATED] += commands->repeats.repeated;
    tally->items[TALLY_OUTCOME_DENIED] += commands->roles.denied;
    tally->items[TALLY_ROLE_CERTAIN] += commands->roles.certain;
}

static const struct concern_act acts[] = {
    {"commands one session, or a team", 0, 7, command},
    {"changes roles of one session, or of a team", 0, 4, change_roles},
    {"asks what needs a role", 0, 6, ask_vault},
};

const struct concern workload_commands = {
    .subjects = SUBJECTS_MIXED,
    .acts = acts,
    .acts_count = sizeof acts / sizeof acts[0],
    .create = create,
    .destroy = destroy,
    .look = look,
    .probe = probe,
    .explains_end = explains_end,
    .count = count,
};
