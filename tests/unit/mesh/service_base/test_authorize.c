/* test_authorize.c - how permissions are judged, and what a change takes back. The permission
 * of each message is in test_authorize_matrix.c. */
#include <criterion/criterion.h>

#include "mesh/sessions/permissions.h"
#include "proto/event.h"
#include "tests/unit/mesh/cluster.h"

TestSuite(authorize, .init = cluster_begin, .fini = cluster_end);

static struct mesh_permission entries[4];

/* Two nodes; on the first, each session has the permissions of the two entries (NULL: none). */
static void entries_set(const char *one, const char *other)
{
    struct mesh_config *config = &cluster_nodes[0].config;
    entries[0] = (struct mesh_permission){"*", one};
    entries[1] = (struct mesh_permission){"*", other};
    config->permissions = entries;
    config->permissions_count = other != NULL ? 2 : one != NULL ? 1 : 0;
}

static void pair(const char *one, const char *other)
{
    cluster_begin();
    entries_set(one, other);
    cluster_start(0);
    cluster_start(1);
    cluster_wait_ms(5000);
}

static void reconfigure(uint32_t client, const char *one, const char *other)
{
    entries_set(one, other);
    cluster_tell(client, MESH_RECONFIGURED);
}

static enum error result_of(uint32_t client, uint8_t verb, uint64_t correlation)
{
    struct command command = {.verb = verb};
    return (enum error)cluster_command(client, &command, correlation).code;
}

Test(authorize, to_read_logs_are_those_for_nodes_and_for_sessions)
{
    static const struct {
        const char *one, *other;
        enum error settings, log_lines;
    } cases[] = {
        {"view_mesh", "view_session", ERROR_OK, ERROR_OK},
        {"view_mesh", NULL, ERROR_OK, ERROR_ACCESS_DENIED},
        {"view_session", NULL, ERROR_ACCESS_DENIED, ERROR_ACCESS_DENIED},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cluster_end();
        pair(cases[i].one, cases[i].other);
        uint32_t client = cluster_open(0, NULL, NULL);
        cr_assert_eq(result_of(client, COMMAND_SETTINGS, 2), cases[i].settings);
        cr_assert_eq(result_of(client, COMMAND_LOG_LINES, 3), cases[i].log_lines);
    }
}

static enum error answer_to(uint32_t client, uint64_t correlation)
{
    if (cluster_find(client, KIND_DONE, correlation) != NULL)
        return ERROR_OK;
    const struct message *message = cluster_find(client, KIND_ERROR, correlation);
    struct client_error error;
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_error_schema, message->fields, &error), ERROR_OK);
    cr_assert_gt(error.text.bytes, 0);
    return (enum error)error.code;
}

static enum error registers(uint32_t client, uint64_t correlation, const char *path)
{
    struct registration registration = {.kind = HANDLER_REQUEST, .path = span_text(path)};
    cluster_say(client, KIND_REGISTER, correlation, &registration_schema, &registration,
                (struct span){0});
    cluster_wait_ms(100); /* DONE comes when all nodes know */
    return answer_to(client, correlation);
}

static enum error listens(uint32_t client, uint64_t correlation, uint8_t what)
{
    struct listen listen = {.what = what};
    cluster_say(client, KIND_LISTEN, correlation, &listen_schema, &listen, (struct span){0});
    return answer_to(client, correlation);
}

static enum error commands(uint32_t client, uint64_t correlation, uint8_t verb,
                           struct session_id session)
{
    struct command command = {.verb = verb, .session = session};
    return (enum error)cluster_command(client, &command, correlation).code;
}

Test(authorize, are_judged_before_anybody_is_looked_for)
{
    pair(NULL, NULL);
    uint32_t client = cluster_open(0, NULL, NULL), victim = cluster_open(1, NULL, NULL);
    struct session_id nobody = cluster_clients[victim].session;
    nobody.serial ^= 1;
    struct command there = {.verb = COMMAND_CLOSE, .session = cluster_clients[victim].session};
    struct command not = {.verb = COMMAND_CLOSE, .session = nobody};
    struct result a = cluster_command(client, &there, 2), b = cluster_command(client, &not, 3);
    cr_assert_eq(a.code, ERROR_ACCESS_DENIED);
    cr_assert_eq(b.code, ERROR_ACCESS_DENIED);
    cr_assert(span_equal(a.text, b.text), "nobody learns which of them is there");
    cr_assert_gt(a.text.bytes, 0);
    cr_assert_eq(cluster_count(0, COUNTER_commands_forwarded), 0);
    cr_assert_not(cluster_clients[victim].is_cut);
    cluster_request(client, 4, "a", "x");
    cr_assert_eq(cluster_outcome(client, 4), ERROR_DENIED);
    cr_assert_eq(cluster_count(0, COUNTER_requests_denied), 1);
    cr_assert_eq(cluster_count(0, COUNTER_requests_forwarded), 0);
}

Test(authorize, of_a_path_hold_where_the_selector_matches)
{
    pair("send_to_handler:public/**", "register_handler:public/+");
    uint32_t client = cluster_open(0, NULL, NULL);
    cr_assert_eq(registers(client, 2, "public/a"), ERROR_OK);
    cr_assert_eq(registers(client, 3, "public"), ERROR_ACCESS_DENIED);
    cr_assert_eq(registers(client, 4, "public/a/b"), ERROR_ACCESS_DENIED);
    cluster_request(client, 5, "/public/a/b/c/", "x");
    cr_assert_eq(cluster_letters(client, KIND_REQUEST), 1);
    cluster_request(client, 6, "private", "x");
    cr_assert_eq(cluster_outcome(client, 6), ERROR_DENIED);
}

Test(authorize, of_the_asker_are_judged_on_its_own_node_only)
{
    pair("modify_session", NULL);
    uint32_t controller = cluster_open(1, NULL, NULL), client = cluster_open(0, NULL, NULL);
    struct session_id here = cluster_clients[client].session;
    cr_assert_eq(commands(controller, 2, COMMAND_GET_PROPERTIES, here), ERROR_OK,
                 "that node's lists allow it");
    cr_assert_eq(commands(client, 3, COMMAND_GET_PROPERTIES, cluster_clients[controller].session),
                 ERROR_ACCESS_DENIED);
}

Test(authorize, that_are_taken_away_end_what_stands_at_once)
{
    pair("*", NULL);
    uint32_t client = cluster_open(0, NULL, NULL), caller = cluster_open(1, NULL, NULL);
    cr_assert_eq(registers(client, 2, "public/a"), ERROR_OK);
    cr_assert_eq(registers(client, 3, "private/a"), ERROR_OK);
    cr_assert_eq(registers(client, 4, "private/b"), ERROR_OK);
    cr_assert_eq(listens(client, 5, LISTEN_MEMBER), ERROR_OK);
    cluster_forget(client);
    reconfigure(client, "register_handler:public/**", NULL);
    cr_assert_eq(cluster_letters(client, KIND_UNREGISTER), 2);
    struct registration registration;
    const struct message *message = cluster_find(client, KIND_UNREGISTER, 0);
    cr_assert_eq(schema_decode(&registration_schema, message->fields, &registration), ERROR_OK);
    cr_assert_eq(registration.kind, HANDLER_REQUEST);
    cr_assert_eq(memcmp(registration.path.data, "private/", 8), 0);
    cr_assert_eq(answer_to(client, 5), ERROR_ACCESS_DENIED, "no more events come");
    cluster_wait_ms(500);
    cluster_request(caller, 6, "private/a", "x");
    cr_assert_eq(cluster_outcome(caller, 6), ERROR_NO_HANDLER);
    cluster_request(caller, 7, "public/a", "x");
    cr_assert_eq(cluster_letters(client, KIND_REQUEST), 1);
    size_t events = cluster_letters(client, KIND_EVENT);
    cluster_crash(1);
    cluster_wait_ms(60000);
    cr_assert_eq(cluster_letters(client, KIND_EVENT), events);
}

Test(authorize, that_stay_disturb_nobody)
{
    pair("*", NULL);
    uint32_t client = cluster_open(0, NULL, NULL);
    cr_assert_eq(registers(client, 2, "a"), ERROR_OK);
    cr_assert_eq(listens(client, 3, LISTEN_MEMBER), ERROR_OK);
    cluster_forget(client);
    reconfigure(client, "register_handler", "view_mesh");
    cr_assert_eq(cluster_clients[client].unacked_count, 0);
}

Test(authorize, come_with_the_roles_of_anonymous_sessions)
{
    pair(NULL, NULL);
    uint32_t before = cluster_open(0, NULL, NULL);
    entries[0] = (struct mesh_permission){"guest", "view_session"};
    cluster_nodes[0].config.permissions_count = 1;
    cluster_nodes[0].config.anonymous_roles = "zebra,guest";
    cluster_tell(before, MESH_RECONFIGURED);
    uint32_t client = cluster_open(0, NULL, NULL);
    struct command command = {.verb = COMMAND_GET_PROPERTIES,
                              .session = cluster_clients[client].session,
                              .keys = span_text("$Roles")};
    cr_assert_eq(cluster_command(client, &command, 2).code, ERROR_OK);
    struct span rows = cluster_find(client, KIND_RESULT, 2)->body, properties;
    struct session_row row;
    struct property property;
    enum error error;
    cr_assert(schema_group_next(&session_row_schema, &rows, &row, &error));
    properties = row.properties;
    cr_assert(schema_group_next(&property_schema, &properties, &property, &error));
    cr_assert(span_equal(property.value, span_text("\"guest\",\"zebra\"")));
    cr_assert_eq(commands(before, 3, COMMAND_GET_PROPERTIES, cluster_clients[client].session),
                 ERROR_ACCESS_DENIED, "a session keeps the roles that it opened with");
}

/* Adds or removes one role of a session, on any node. */
static enum error changes_role(uint32_t client, uint64_t correlation, struct session_id session,
                               const char *role, bool is_added)
{
    struct role one = {.name = span_text(role)};
    struct command command = {.verb = COMMAND_CHANGE_ROLES, .session = session};
    uint8_t group[128];
    struct writer writer;
    writer_init(&writer, group, sizeof group);
    schema_group_encode(&role_schema, &one, &writer);
    struct span groups = span_of(group, sizeof group - writer.left);
    if (is_added)
        command.add_roles = groups;
    else
        command.remove_roles = groups;
    return (enum error)cluster_command(client, &command, correlation).code;
}

Test(authorize, follow_the_roles_before_their_change_is_acknowledged)
{
    pair("view_mesh", NULL);
    entries[1] = (struct mesh_permission){"trader", "send_to_handler:orders"};
    entries[2] = (struct mesh_permission){"trader", "register_handler:orders"};
    cluster_nodes[0].config.permissions_count = 3;
    uint32_t client = cluster_open(0, NULL, NULL), controller = cluster_open(1, NULL, NULL);
    cluster_tell(client, MESH_RECONFIGURED);
    struct session_id session = cluster_clients[client].session;
    cr_assert_eq(registers(client, 2, "orders"), ERROR_ACCESS_DENIED);
    cr_assert_eq(changes_role(controller, 3, session, "trader", true), ERROR_OK);
    cr_assert_eq(registers(client, 4, "orders"), ERROR_OK);
    cluster_request(client, 5, "orders", "x");
    cr_assert_eq(cluster_letters(client, KIND_REQUEST), 1);
    cr_assert_eq(changes_role(controller, 6, session, "trader", false), ERROR_OK);
    cr_assert_eq(cluster_letters(client, KIND_UNREGISTER), 1, "what stood is taken back");
    cluster_request(client, 7, "orders", "x");
    cr_assert_eq(cluster_outcome(client, 7), ERROR_DENIED);
    cr_assert_eq(registers(client, 8, "orders"), ERROR_ACCESS_DENIED);
    cr_assert_eq(listens(client, 9, LISTEN_MEMBER), ERROR_OK, "everybody's stays");
    cluster_wait_ms(500);
    cluster_request(controller, 10, "orders", "x");
    cr_assert_eq(cluster_outcome(controller, 10), ERROR_NO_HANDLER);
}

Test(authorize, are_not_the_callers_to_give_itself)
{
    pair("view_session", NULL);
    uint32_t client = cluster_open(0, "$Roles", "\"admin\"");
    entries[1] = (struct mesh_permission){"admin", "*"};
    cluster_nodes[0].config.permissions_count = 2;
    cluster_tell(client, MESH_RECONFIGURED);
    struct session_id own = cluster_clients[client].session;
    cr_assert_eq(changes_role(client, 2, own, "admin", true), ERROR_ACCESS_DENIED);
    cr_assert_eq(commands(client, 3, COMMAND_SET_PROPERTIES, own), ERROR_ACCESS_DENIED);
    cr_assert_eq(commands(client, 4, COMMAND_MEMBERS, own), ERROR_ACCESS_DENIED);
}

Test(authorize, are_not_needed_to_give_something_up)
{
    pair("*", NULL);
    uint32_t client = cluster_open(0, NULL, NULL);
    struct registration nothing = {.kind = HANDLER_REQUEST, .path = span_text("a")};
    struct listen listen = {.what = LISTEN_MEMBER};
    reconfigure(client, NULL, NULL);
    cluster_say(client, KIND_UNREGISTER, 2, &registration_schema, &nothing, (struct span){0});
    cr_assert_eq(answer_to(client, 2), ERROR_NO_HANDLER);
    cluster_say(client, KIND_UNLISTEN, 3, &listen_schema, &listen, (struct span){0});
    cr_assert_eq(answer_to(client, 3), ERROR_OK);
}
