/* test_authorize_given.c - a session gives any role with `modify_session`, but not one that
 * leads to permissions which only an operator has. */
#include <criterion/criterion.h>

#include "tests/unit/mesh/cluster.h"

TestSuite(authorize_given, .init = cluster_begin, .fini = cluster_end);

static struct mesh_permission entries[] = {
    {"help", "modify_session"}, {"desk", "view_mesh"},          {"admin", "*"},
    {"pusher", "configure"},    {"gate", "authenticate"},       {"half", "view_mesh"},
    {"half", "configure"},      {"everything_but", "view_mesh"}};

static void nodes_start(uint32_t count, const char *chain)
{
    for (uint32_t i = 0; i < count; i++) {
        cluster_nodes[i].config.permissions = entries;
        cluster_nodes[i].config.permissions_count = sizeof entries / sizeof entries[0];
        cluster_nodes[i].config.auth_chain = chain;
        cluster_start(i);
    }
    cluster_wait_ms(5000);
}

/* Opens a session with those roles. */
static uint32_t open_as(uint32_t node, const char *roles)
{
    cluster_nodes[node].config.anonymous_roles = roles;
    uint32_t any = cluster_connect(node);
    cluster_tell(any, MESH_RECONFIGURED);
    cluster_disconnect(any);
    uint32_t client = cluster_open(node, NULL, NULL);
    cluster_wait_ms(200); /* until all nodes know it */
    return client;
}

static struct span group_of(const char *role)
{
    static uint8_t groups[128];
    struct role one = {.name = span_text(role)};
    struct writer writer;
    writer_init(&writer, groups, sizeof groups);
    schema_group_encode(&role_schema, &one, &writer);
    return span_of(groups, sizeof groups - writer.left);
}

static uint64_t correlation = 100;

static enum error gives(uint32_t asker, uint32_t to, const char *role)
{
    struct command command = {.verb = COMMAND_CHANGE_ROLES,
                              .session = cluster_clients[to].session,
                              .add_roles = group_of(role)};
    return (enum error)cluster_command(asker, &command, ++correlation).code;
}

static enum error may_push(uint32_t client)
{
    struct command command = {.verb = COMMAND_GET_SHARED};
    return (enum error)cluster_command(client, &command, ++correlation).code;
}

Test(authorize_given, with_modify_session_are_all_but_configure)
{
    nodes_start(2, "anonymous");
    uint32_t helper = open_as(0, "help"), here = open_as(0, "desk"), there = open_as(1, "desk");
    uint32_t targets[] = {helper, here, there};
    for (size_t i = 0; i < sizeof targets / sizeof targets[0]; i++) {
        cr_assert_eq(gives(helper, targets[i], "desk"), ERROR_OK);
        cr_assert_eq(gives(helper, targets[i], "gate"), ERROR_OK, "no handler is asked here");
        cr_assert_eq(gives(helper, targets[i], "unheard-of"), ERROR_OK);
        cr_assert_eq(gives(helper, targets[i], "admin"), ERROR_ACCESS_DENIED);
        cr_assert_eq(gives(helper, targets[i], "pusher"), ERROR_ACCESS_DENIED);
        cr_assert_eq(gives(helper, targets[i], "half"), ERROR_ACCESS_DENIED);
        cr_assert_eq(may_push(targets[i]), ERROR_ACCESS_DENIED);
    }
    struct command command = {.verb = COMMAND_CHANGE_ROLES,
                              .session = cluster_clients[there].session,
                              .add_roles = group_of("pusher")};
    struct result result = cluster_command(helper, &command, ++correlation);
    cr_assert(
        span_equal(result.text, span_text("role 'pusher' grants the permission configure, so "
                                          "only a session that has this permission can assign "
                                          "the role")));
}

Test(authorize_given, to_configure_come_from_sessions_that_have_them)
{
    nodes_start(2, "anonymous");
    uint32_t admin = open_as(0, "admin"), pusher = open_as(0, "help,pusher");
    uint32_t there = open_as(1, "desk"), here = open_as(0, "desk");
    cr_assert_eq(gives(admin, there, "admin"), ERROR_OK);
    cr_assert_neq(may_push(there), ERROR_ACCESS_DENIED);
    cr_assert_eq(gives(pusher, here, "admin"), ERROR_OK);
    cr_assert_neq(may_push(here), ERROR_ACCESS_DENIED);
}

Test(authorize_given, can_be_taken_away_by_all_who_change_sessions)
{
    nodes_start(2, "anonymous");
    uint32_t helper = open_as(0, "help"), admin = open_as(1, "admin");
    struct command command = {.verb = COMMAND_CHANGE_ROLES,
                              .session = cluster_clients[admin].session,
                              .remove_roles = group_of("admin")};
    cr_assert_eq(cluster_command(helper, &command, ++correlation).code, ERROR_OK);
    cr_assert_eq(may_push(admin), ERROR_ACCESS_DENIED);
}

Test(authorize_given, by_filter_are_judged_before_any_node_is_asked)
{
    nodes_start(2, "anonymous");
    uint32_t helper = open_as(0, "help"), there = open_as(1, "desk");
    struct command command = {.verb = COMMAND_CHANGE_ROLES, .filter = span_text("all")};
    const uint64_t before = cluster_count(0, COUNTER_commands_forwarded);
    for (unsigned way = 0; way < 3; way++) {
        command.add_roles = group_of("admin");
        command.dry_run = way == 1;
        command.expect_max = way == 2 ? 100 : 0;
        cr_assert_eq(cluster_command(helper, &command, ++correlation).code, ERROR_ACCESS_DENIED);
    }
    cr_assert_eq(cluster_count(0, COUNTER_commands_forwarded), before);
    cr_assert_eq(may_push(there), ERROR_ACCESS_DENIED);
    command.expect_max = 0;
    command.add_roles = group_of("everything_but");
    struct result result = cluster_command(helper, &command, ++correlation);
    cr_assert_eq(result.code, ERROR_OK);
    cr_assert_eq(result.applied, 2);
}

Test(authorize_given, to_authenticate_are_guarded_where_handlers_are_asked)
{
    nodes_start(1, "anonymous,handler:corporate");
    uint32_t helper = open_as(0, "help"), gate = open_as(0, "help,gate");
    cr_assert_eq(gives(helper, helper, "gate"), ERROR_ACCESS_DENIED);
    cr_assert_eq(gives(gate, helper, "gate"), ERROR_OK);
}

/* The first node that is asked for a session can name another one. Until then, the asker may have
 * lost its permission. */
Test(authorize_given, are_judged_again_before_a_second_node_is_asked)
{
    nodes_start(2, "anonymous");
    uint32_t helper = open_as(0, "help,admin"), admin = open_as(0, "admin");
    struct command command = {
        .verb = COMMAND_CLOSE,
        .session = {.instance = mesh_instance(cluster_nodes[1].mesh), .serial = 12345}};
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_say(helper, KIND_COMMAND, 7, &command_schema, &command, (struct span){0});
    command = (struct command){.verb = COMMAND_CHANGE_ROLES,
                               .session = cluster_clients[helper].session,
                               .remove_roles = group_of("admin")};
    cr_assert_eq(cluster_command(admin, &command, ++correlation).code, ERROR_OK);
    command.remove_roles = group_of("help");
    cr_assert_eq(cluster_command(admin, &command, ++correlation).code, ERROR_OK);
    cr_assert_null(cluster_find(helper, KIND_RESULT, 7));
    cluster_nodes[1].waits_to[0] = 0;
    cluster_release();
    cluster_settle();
    struct result result;
    const struct message *message = cluster_find(helper, KIND_RESULT, 7);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert_eq(result.code, ERROR_ACCESS_DENIED);
}
