#include "tests/sim/checkers/check_commands.h"

/* A checker cannot see when exactly a node evaluated a filter. But a session that opened before
 * the command and outlives the result was there. One that began after the result, or had ended
 * before as its node knew, was not. So N lies between two counts, which are equal in quiet. */

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/check_expiry.h"
#include "tests/sim/simulator/clocks.h"

static const uint64_t MS = 1000000;

enum {
    LATE_MS = 300,
    LIST_MS = 500,
    MARKS = 64, /* commands by filter leave their number at one of so many keys */
    ROWS_MAX = 1000,
};

/* Filters, and the teams that match, a bit each; team 0 has no such property. */
static const struct {
    const char *text;
    uint32_t teams;
} filters[CHECK_COMMANDS_FILTERS] = {
    {"team is 'red'", 2},
    {"team in ['red', \"blue\"] and has team", 6},
    {"not team eq 'red' and has team", 12},
    {"team matches 'gr.*n' or team is 'blue'", 12},
    {"all", 15},
    {"not has team", 1},
    {"team ne 'green'", 7},
    {"(team is 'green' or team is 'red') and not team is 'green'", 2},
};

static void on_called(void *state, struct world *world, uint32_t client);
static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message);
static void on_over(void *state, struct world *world, uint32_t client);
static void on_gone(void *state, struct world *world, uint32_t connection);
static void on_client(void *state, struct world *world, uint32_t connection,
                      const struct message *message);
static void on_delivered(void *state, struct world *world, uint32_t client, uint64_t correlation,
                         uint64_t stood_ns);

void check_commands_init(struct check_commands *check, struct world *world,
                         const struct faults *faults, struct sim_clients *clients)
{
    *check = (struct check_commands){.faults = faults, .clients = clients};
    world_watch(world, (struct world_watcher){.state = check, .on_client = on_client});
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = check,
                                                            .on_called = on_called,
                                                            .on_heard = on_heard,
                                                            .on_over = on_over,
                                                            .on_gone = on_gone,
                                                            .on_delivered = on_delivered});
}

void check_commands_clear(struct check_commands *check)
{
    free(check->stays);
    free(check->issued);
}

static struct issued *order_at(const struct check_commands *check, uint64_t number)
{
    return number == 0 || number > check->count ? NULL : &check->issued[number - 1];
}

/* ---- sessions from outside -------------------------------------------------------------------*/

static void on_called(void *state, struct world *world, uint32_t client)
{
    struct check_commands *check = state;
    const struct sim_client *record = &check->clients->all[client];
    if (check->stays_count == check->stays_capacity) {
        check->stays_capacity = check->stays_capacity == 0 ? 256 : 2 * check->stays_capacity;
        check->stays = realloc(check->stays, check->stays_capacity * sizeof *check->stays);
        require(check->stays != NULL);
    }
    check->stays[check->stays_count++] =
        (struct stay){.client = client,
                      .connection = world->clients->lines[client].connection,
                      .team = record->team,
                      .may_wait = record->reconnect_ms > 0,
                      .instance = world->nodes[record->node].instance,
                      .called_ns = world->now_ns,
                      .welcomed_ns = UINT64_MAX,
                      .over_ns = UINT64_MAX,
                      .gone_ns = UINT64_MAX};
}

/* The client's last one; NULL: there was none. */
static struct stay *stay_of(const struct check_commands *check, uint32_t client)
{
    for (uint32_t i = check->stays_count; i > 0; i--)
        if (check->stays[i - 1].client == client)
            return &check->stays[i - 1];
    return NULL;
}

static void on_over(void *state, struct world *world, uint32_t client)
{
    struct check_commands *check = state;
    struct stay *stay = stay_of(check, client);
    if (stay != NULL)
        stay->over_ns = world->now_ns;
    if (stay != NULL && check->clients->all[client].was_told_last)
        stay->gone_ns = world->now_ns;
    for (uint32_t i = check->settled; i < check->count; i++)
        check->issued[i].is_over |= check->issued[i].asker == client;
}

static void on_gone(void *state, struct world *world, uint32_t connection)
{
    struct check_commands *check = state;
    for (uint32_t i = check->stays_count; i > 0; i--) {
        if (check->stays[i - 1].connection != connection)
            continue;
        if (!check->stays[i - 1].may_wait)
            check->stays[i - 1].gone_ns = world->now_ns;
        return;
    }
}

/* Its session is over from here on, whatever it hears before that. */
static void on_client(void *state, struct world *world, uint32_t connection,
                      const struct message *message)
{
    struct check_commands *check = state;
    if (message->kind != KIND_GOODBYE)
        return;
    struct stay *stay = stay_of(check, connections_dialler(&world->connections, connection)->node);
    if (stay != NULL)
        stay->is_told = true;
}

/* Whether it was there all the time from then until now. */
static bool was_there(const struct check_commands *check, const struct stay *stay,
                      uint64_t since_ns)
{
    return stay->welcomed_ns <= since_ns && stay->over_ns == UINT64_MAX && !stay->is_told &&
           check->clients->all[stay->client].state == CLIENT_OPEN;
}

static bool matches(const struct stay *stay, const struct issued *issued)
{
    if (issued->filter == CHECK_COMMANDS_FILTERS)
        return session_id_equal(stay->id, issued->target);
    return (filters[issued->filter].teams >> stay->team & 1) != 0;
}

static uint32_t node_of(const struct world *world, uint64_t instance)
{
    for (uint32_t node = 0; node < world->nodes_count && node < 32; node++)
        if (world->nodes[node].instance == instance)
            return node;
    return UINT32_MAX;
}

const struct stay *check_commands_stay(const struct check_commands *check, uint32_t client)
{
    return stay_of(check, client);
}

bool check_commands_may_reach(const struct issued *issued, const struct stay *stay)
{
    return !issued->is_dry && matches(stay, issued);
}

bool check_commands_has_reached(const struct world *world, const struct issued *issued,
                                const struct stay *stay)
{
    uint32_t node = node_of(world, stay->instance);
    if (!issued->is_over || issued->code != ERROR_OK || !check_commands_may_reach(issued, stay))
        return false;
    return issued->filter == CHECK_COMMANDS_FILTERS ||
           (stay->welcomed_ns <= issued->said_ns && node != UINT32_MAX &&
            (issued->done_at >> node & 1) != 0);
}

bool check_commands_explain_end(const struct check_commands *check, uint32_t client)
{
    const struct stay *stay = stay_of(check, client);
    for (uint32_t i = 0; stay != NULL && i < check->count; i++) {
        const struct issued *issued = &check->issued[i];
        /* However long ago: what waited in a link is carried out when it arrives. */
        if (issued->verb == COMMAND_CLOSE && !issued->is_dry && matches(stay, issued))
            return true;
    }
    return false;
}

/* ---- giving ----------------------------------------------------------------------------------*/

static void property_write(struct writer *writer, const char *key, uint32_t value)
{
    char text[16];
    snprintf(text, sizeof text, "%" PRIu32, value);
    struct property property = {.key = span_text(key), .value = span_text(text)};
    schema_group_encode(&property_schema, &property, writer);
}

/* By id the order is seen in the values before: one key; by filter each has a key of its own. */
static void key_of(const struct issued *issued, uint32_t number, char key[16])
{
    if (issued->filter == CHECK_COMMANDS_FILTERS)
        snprintf(key, 16, "chain");
    else
        snprintf(key, 16, "m%" PRIu32, number % MARKS);
}

static struct span role_write(uint8_t bytes[64])
{
    struct role role = {.name = span_text(WORLD_ROLE)};
    struct writer writer;
    writer_init(&writer, bytes, 64);
    schema_group_encode(&role_schema, &role, &writer);
    return span_of(bytes, 64 - writer.left);
}

void check_commands_give(struct check_commands *check, struct world *world, uint32_t client,
                         const struct issued *issued)
{
    if (check->count == check->capacity) {
        check->capacity = check->capacity == 0 ? 256 : 2 * check->capacity;
        check->issued = realloc(check->issued, check->capacity * sizeof *check->issued);
        require(check->issued != NULL);
    }
    uint32_t number = check->count + 1;
    struct issued *given = &check->issued[check->count++];
    *given = *issued;
    given->asker = client;
    given->asker_visit = check->clients->all[client].visit;
    given->asker_node = check->clients->all[client].node;
    given->said_ns = world->now_ns;
    given->code = ERROR_TIMEOUT; /* until it is told */
    bool is_by_id = issued->filter == CHECK_COMMANDS_FILTERS;
    struct command command = {.verb = (uint8_t)issued->verb,
                              .session = issued->target,
                              .filter = span_text(is_by_id ? "" : filters[issued->filter].text),
                              .keys = span_text(issued->verb == COMMAND_LIST_SESSIONS ? "*U" : ""),
                              .limit = issued->verb == COMMAND_LIST_SESSIONS ? ROWS_MAX : 0,
                              .timeout_ms = issued->timeout_ms,
                              .dry_run = issued->is_dry,
                              .expect_max = issued->expect_max};
    if (issued->verb == COMMAND_GET_PROPERTIES) /* $StartTime would bring in the wall clock */
        command.keys = span_text("*U");
    uint8_t body[64];
    uint8_t role_bytes[64];
    char key[16];
    struct writer writer;
    if (issued->verb == COMMAND_CHANGE_ROLES)
        *(issued->adds ? &command.add_roles : &command.remove_roles) = role_write(role_bytes);
    writer_init(&writer, body, sizeof body);
    key_of(given, number, key);
    if (issued->verb == COMMAND_SET_PROPERTIES)
        property_write(&writer, key, number);
    sim_clients_ask(check->clients, world, client, KIND_COMMAND,
                    sim_clients_correlation(MATTER_COMMAND, number), &command_schema, &command,
                    span_of(body, sizeof body - writer.left));
}

static void on_delivered(void *state, struct world *world, uint32_t client, uint64_t correlation,
                         uint64_t stood_ns)
{
    struct check_commands *check = state;
    bool is_ours = sim_clients_matter(correlation) == MATTER_COMMAND;
    struct issued *issued = is_ours ? order_at(check, (uint32_t)correlation) : NULL;
    const struct world_node *node = &world->nodes[check->clients->all[client].node];
    if (issued == NULL)
        return;
    issued->came_ns = world->now_ns - stood_ns;
    issued->own_deadline_ns = clocks_read_ns(&node->clock, world->now_ns) + issued->timeout_ms * MS;
}

/* ---- results ---------------------------------------------------------------------------------*/

/* A node's count lies between those that were there and those that may have been. */
static void judge_count(const struct check_commands *check, struct world *world,
                        const struct issued *issued, const struct node_answer *part)
{
    uint32_t least = 0, most = 0;
    for (uint32_t i = 0; i < check->stays_count; i++) {
        const struct stay *stay = &check->stays[i];
        if (stay->instance != part->instance || !matches(stay, issued))
            continue;
        least += was_there(check, stay, issued->said_ns);
        most += stay->gone_ns == UINT64_MAX || stay->gone_ns >= issued->said_ns;
    }
    /* The second round of two is about those pinned in the first that still match. */
    if (part->matched < least || part->matched > most)
        fail_unless_forged(check->faults, world, "commands",
                           "%.*s says that %u sessions match %s, but there are %u to %u",
                           (int)part->node.bytes, (const char *)part->node.data, part->matched,
                           filters[issued->filter].text, least, most);
}

static void judge_vector(struct check_commands *check, struct world *world, struct issued *issued,
                         const struct result *result, struct span body)
{
    struct node_answer part;
    struct result sum = {0};
    enum error error = ERROR_OK;
    bool is_list = issued->verb == COMMAND_LIST_SESSIONS, is_early = false;
    while (schema_group_next(&node_answer_schema, &body, &part, &error)) {
        sum.nodes_asked++;
        sum.matched += part.matched;
        sum.applied += part.applied;
        sum.failed += part.failed;
        /* Such a node has executed the command, but without the earlier writes. */
        is_early |= part.code == ERROR_OUTCOME_UNKNOWN;
        if (part.code != ERROR_OK && part.code != ERROR_OUTCOME_UNKNOWN)
            continue;
        judge_count(check, world, issued, &part);
        uint32_t node = node_of(world, part.instance);
        if (part.applied + part.failed == part.matched && node != UINT32_MAX)
            issued->done_at |= UINT32_C(1) << node;
        issued->spares_asker |= issued->verb == COMMAND_CLOSE && node == issued->asker_node &&
                                part.failed > 0 &&
                                world->now_ns > issued->came_ns + issued->timeout_ms * MS;
    }
    bool changes = !is_list && !issued->is_dry && result->code == ERROR_OK;
    if (sum.nodes_asked != result->nodes_asked || sum.matched != result->matched ||
        sum.applied != result->applied || sum.failed != result->failed)
        fail_unless_forged(check->faults, world, "commands",
                           "of %u + %u of %u sessions at %u nodes the total is %u + %u of %u at %u",
                           sum.applied, sum.failed, sum.matched, sum.nodes_asked, result->applied,
                           result->failed, result->matched, result->nodes_asked);
    if (result->is_complete != (result->nodes_asked == result->nodes_answered && !is_early))
        fail_unless_forged(check->faults, world, "commands",
                           "%u of %u nodes answered: complete is wrong", result->nodes_answered,
                           result->nodes_asked);
    if (!changes && sum.applied > 0)
        fail_unless_forged(check->faults, world, "commands",
                           "a dry or refused command says that it was applied to %u", sum.applied);
    if (!changes)
        issued->done_at = 0;
    if (changes && issued->expect_max > 0 && result->matched > issued->expect_max)
        fail_unless_forged(check->faults, world, "commands",
                           "%u sessions were changed, %u were expected at most", result->matched,
                           issued->expect_max);
    check->matched += result->matched;
    check->refused += result->code == ERROR_LIMIT_REACHED && issued->expect_max > 0;
    check->incomplete += !result->is_complete;
}

/* The values before make a chain: none comes before two, and each was set here. */
static void judge_chain(const struct check_commands *check, struct world *world,
                        struct issued *issued, struct span rows)
{
    struct property property;
    enum error error = ERROR_OK;
    issued->previous = 0;
    while (schema_group_next(&property_schema, &rows, &property, &error)) {
        char text[16] = "";
        if (property.is_absent || property.value.bytes >= sizeof text)
            continue;
        memcpy(text, property.value.data, property.value.bytes);
        issued->previous = (uint32_t)strtoul(text, NULL, 10);
        const struct issued *before = order_at(check, issued->previous);
        if (before == NULL || !session_id_equal(before->target, issued->target) ||
            before->verb != COMMAND_SET_PROPERTIES)
            fail_unless_forged(check->faults, world, "commands",
                               "a session's value was %s, which no command set there", text);
    }
    for (uint32_t i = 0; i < check->count; i++) {
        const struct issued *other = &check->issued[i];
        if (other != issued && other->verb == issued->verb && other->is_over &&
            other->code == ERROR_OK && session_id_equal(other->target, issued->target) &&
            other->previous == issued->previous)
            fail_unless_forged(check->faults, world, "commands",
                               "two changes of a session both came after %u", issued->previous);
    }
}

static void judge_list(struct check_commands *check, struct world *world,
                       const struct issued *issued, struct span body);

static void on_result(struct check_commands *check, struct world *world, uint32_t client,
                      const struct message *message)
{
    struct result result;
    uint64_t number = (uint32_t)message->correlation;
    struct issued *issued = order_at(check, number);
    if (issued == NULL || issued->asker != client ||
        issued->asker_visit != check->clients->all[client].visit ||
        schema_decode(&result_schema, message->fields, &result) != ERROR_OK) {
        world_fail(world, "commands", "client %u is told a result of what it never asked", client);
        return;
    }
    if (issued->is_over)
        world_fail(world, "commands", "command %" PRIu64 " has a second result", number);
    bool is_by_id = issued->filter == CHECK_COMMANDS_FILTERS;
    issued->code = (enum error)result.code;
    check->done[issued->verb % CHECK_COMMANDS_VERBS] += result.code == ERROR_OK;
    if (!is_by_id && (result.code == ERROR_OK || result.nodes_asked > 0))
        judge_vector(check, world, issued, &result, message->body);
    else if (is_by_id && issued->verb == COMMAND_SET_PROPERTIES && result.code == ERROR_OK)
        judge_chain(check, world, issued, message->body);
    if (issued->verb == COMMAND_LIST_SESSIONS && result.code == ERROR_OK)
        judge_list(check, world, issued, message->body);
    issued->is_over = true;
    issued->told_ns = world->now_ns;
}

static void lost_some(struct check_commands *check, uint32_t client)
{
    for (uint32_t i = check->settled; i < check->count; i++)
        check->issued[i].may_be_silent |= check->issued[i].asker == client;
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_commands *check = state;
    struct client_welcome welcome;
    if (sim_clients_is_lossy(message))
        lost_some(check, client);
    struct stay *stay = stay_of(check, client);
    if (message->kind == KIND_WELCOME && stay != NULL &&
        check->clients->all[client].state == CLIENT_CALLING &&
        schema_decode(&client_welcome_schema, message->fields, &welcome) == ERROR_OK) {
        stay->id = welcome.session;
        stay->welcomed_ns = world->now_ns;
    } else if (message->kind == KIND_RESULT &&
               sim_clients_matter(message->correlation) == MATTER_COMMAND) {
        on_result(check, world, client, message);
    }
}

/* ---- what sessions have ----------------------------------------------------------------------*/

static const struct stay *stay_named(const struct check_commands *check, struct session_id id)
{
    for (uint32_t i = check->stays_count; i > 0; i--)
        if (session_id_equal(check->stays[i - 1].id, id))
            return &check->stays[i - 1];
    return NULL;
}

/* A mark is of a command that may have been carried out there. Returns its number. */
static uint32_t judge_mark(const struct check_commands *check, struct world *world,
                           const struct stay *stay, const struct property *property)
{
    char text[16] = "";
    if (property->value.bytes < sizeof text)
        memcpy(text, property->value.data, property->value.bytes);
    uint32_t number = (uint32_t)strtoul(text, NULL, 10);
    const struct issued *issued = order_at(check, number);
    if (issued == NULL || issued->verb != COMMAND_SET_PROPERTIES || issued->is_dry ||
        !matches(stay, issued))
        fail_unless_forged(check->faults, world, "commands",
                           "a session of team %u bears the mark %.*s of command %s", stay->team,
                           (int)property->key.bytes, (const char *)property->key.data, text);
    return number;
}

/* Whether a command may have run there after one that was given later: when the later one was
 * given, it had neither expired nor been reported as done on that node. */
static bool came_late(const struct check_commands *check, const struct world *world,
                      const struct stay *stay, uint32_t number, uint32_t later)
{
    const struct issued *issued = order_at(check, number);
    uint32_t node = node_of(world, stay->instance);
    uint64_t later_ns = order_at(check, later)->said_ns;
    return issued != NULL && ((issued->done_at >> node & 1) == 0 || issued->told_ns > later_ns) &&
           !check_expiry_was_over(check, world, issued, stay, later_ns);
}

/* What the session must have, for it was there when it was done. */
static void judge_marks(const struct check_commands *check, struct world *world,
                        const struct stay *stay, const uint32_t marks[MARKS])
{
    uint32_t latest[MARKS] = {0};
    uint32_t node = node_of(world, stay->instance);
    for (uint32_t i = 0; i < check->count; i++) {
        const struct issued *issued = &check->issued[i];
        bool is_change = issued->verb == COMMAND_SET_PROPERTIES || issued->verb == COMMAND_CLOSE;
        bool is_done = issued->is_over && issued->code == ERROR_OK && is_change &&
                       issued->filter != CHECK_COMMANDS_FILTERS && node != UINT32_MAX &&
                       (issued->done_at >> node & 1) != 0 &&
                       was_there(check, stay, issued->said_ns) && matches(stay, issued);
        bool is_spared = issued->spares_asker && stay->client == issued->asker;
        if (is_done && issued->verb == COMMAND_CLOSE && !is_spared)
            fail_unless_forged(check->faults, world, "commands",
                               "client %u lives on after close command %u", stay->client, i + 1);
        if (issued->verb == COMMAND_SET_PROPERTIES && issued->filter != CHECK_COMMANDS_FILTERS &&
            matches(stay, issued) && !issued->is_dry)
            latest[(i + 1) % MARKS] = is_done ? i + 1 : 0; /* 0: unknown */
    }
    for (uint32_t i = 0; i < MARKS; i++)
        if (latest[i] != 0 && marks[i] != latest[i] &&
            !came_late(check, world, stay, marks[i], latest[i]))
            fail_unless_forged(check->faults, world, "commands",
                               "client %u lacks the change of command %u", stay->client, latest[i]);
}

static void judge_row(const struct check_commands *check, struct world *world,
                      const struct session_row *row)
{
    static const char *const teams[] = {"", "red", "blue", "green"};
    const struct stay *stay = stay_named(check, row->id);
    struct span properties = row->properties;
    struct property property;
    enum error error = ERROR_OK;
    uint32_t marks[MARKS] = {0};
    if (stay == NULL || stay->over_ns != UINT64_MAX)
        return; /* check_directory checks which sessions exist */
    while (schema_group_next(&property_schema, &properties, &property, &error)) {
        bool is_team = span_equal(property.key, span_text("team"));
        if (is_team && !span_equal(property.value, span_text(teams[stay->team])))
            fail_unless_forged(check->faults, world, "commands",
                               "client %u has another team than it said", stay->client);
        if (is_team || property.key.bytes == 0)
            continue;
        uint32_t number = judge_mark(check, world, stay, &property);
        if (property.key.data[0] == 'm')
            marks[number % MARKS] = number;
    }
    judge_marks(check, world, stay, marks);
}

static void judge_list(struct check_commands *check, struct world *world,
                       const struct issued *issued, struct span body)
{
    struct node_answer part;
    struct session_row row;
    enum error error = ERROR_OK;
    if (issued->asker >= check->clients->observers)
        return; /* in the storm the last word is not yet said */
    check->lists++;
    while (schema_group_next(&node_answer_schema, &body, &part, &error))
        while (schema_group_next(&session_row_schema, &part.rows, &row, &error))
            judge_row(check, world, &row);
}

/* ---- what is not heard -----------------------------------------------------------------------*/

static bool is_late(const struct check_commands *check, const struct world *world,
                    const struct issued *issued)
{
    const struct world_node *node = &world->nodes[check->clients->all[issued->asker].node];
    uint64_t woken_ns =
        node->paused_until_ns > node->busy_until_ns ? node->paused_until_ns : node->busy_until_ns;
    uint64_t since_ns = check->clients->all[issued->asker].since_ns; /* it may have been apart */
    woken_ns = since_ns > woken_ns ? since_ns : woken_ns;
    return issued->own_deadline_ns != 0 && world->now_ns > woken_ns + LATE_MS * MS &&
           clocks_read_ns(&node->clock, world->now_ns) > issued->own_deadline_ns + LATE_MS * MS;
}

void check_commands_look(struct check_commands *check, struct world *world)
{
    for (uint32_t i = check->settled; i < check->count; i++) {
        const struct issued *issued = &check->issued[i];
        if (issued->is_over || issued->may_be_silent) {
            check->settled += i == check->settled;
        } else if (sim_clients_is_present(check->clients, world, issued->asker) &&
                   is_late(check, world, issued)) {
            world_fail(world, "commands", "command %u of client %u has no result", i + 1,
                       issued->asker);
            return;
        }
    }
}

/* An answer may be lost with its link; then only the deadline ends the wait. But no command
 * waits for a node that is gone. */
static void look_for_dead(const struct check_commands *check, struct world *world)
{
    for (uint32_t i = check->settled; i < check->count; i++) {
        const struct issued *issued = &check->issued[i];
        if (!issued->is_over && !issued->may_be_silent &&
            issued->filter == CHECK_COMMANDS_FILTERS &&
            issued->target.instance !=
                world->nodes[check->clients->all[issued->asker].node].instance &&
            sim_clients_is_present(check->clients, world, issued->asker) &&
            node_of(world, issued->target.instance) == UINT32_MAX)
            fail_unless_forged(check->faults, world, "commands",
                               "command %u still waits for a node that is gone", i + 1);
    }
}

void check_commands_probe(struct check_commands *check, struct world *world)
{
    uint64_t lists = check->lists;
    look_for_dead(check, world);
    struct issued list = {.verb = COMMAND_LIST_SESSIONS, .filter = 4, .timeout_ms = LIST_MS};
    for (uint32_t client = 0; client < check->clients->observers; client++) {
        if (!sim_clients_is_present(check->clients, world, client))
            continue;
        check_commands_give(check, world, client, &list);
        world_run_ms(world, LIST_MS);
        if (check->lists == lists)
            fail_unless_forged(check->faults, world, "commands",
                               "in quiet, no node lists the sessions");
        return;
    }
}
