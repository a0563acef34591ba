/* test_room_members.c - in which rooms sessions are, as all nodes see it. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/presence/room_members.h"
#include "tests/unit/mesh/listed_users.h"
#include "tests/unit/mesh/returners.h"
#include "tests/unit/mesh/visitors.h"

static uint64_t correlation = 500;

static void begin(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.session_reconnect_ms = RETURNER_RECONNECT_MS;
}

TestSuite(room_members, .init = begin, .fini = cluster_end);

static uint32_t log_in(uint32_t node, const char *principal)
{
    uint32_t client = visitors_hello(node, principal, "");
    cr_assert_eq(visitors_answer(client), ERROR_OK);
    return client;
}

/* Returns the code of the answer. */
static enum error say(uint32_t client, enum kind kind, const char *room, const char *data)
{
    const struct registration registration = {
        .kind = HANDLER_ROOM, .path = span_text(room), .type = 2};
    cluster_forget(client);
    cluster_say(client, kind, ++correlation, &registration_schema, &registration, span_text(data));
    if (cluster_find(client, KIND_DONE, correlation) != NULL)
        return ERROR_OK;
    return visitors_error(client, correlation);
}

static void enter(uint32_t client, const char *room, const char *data)
{
    cr_assert_eq(say(client, KIND_REGISTER, room, data), ERROR_OK);
}

static void all_see(const char *room, const char *expected)
{
    cluster_wait_ms(50);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        struct mesh *mesh = cluster_nodes[i].mesh;
        if (mesh != NULL)
            cr_assert_str_eq(listed_users(mesh->directory, room), expected, "node %u", i);
    }
}

Test(room_members, shows_a_session_to_all_nodes_until_it_leaves)
{
    visitors_city(2, "allow");
    uint32_t ada = log_in(0, "ada"), bob = log_in(1, "bob");
    enter(ada, "/chat/7/", "busy");
    enter(bob, "chat/7", "");
    all_see("chat/7", "ada 1 busy, bob 1 ");
    enter(ada, "chat/7", "free");
    all_see("chat/7", "ada 1 free, bob 1 ");
    cr_assert_eq(say(bob, KIND_UNREGISTER, "chat/7", ""), ERROR_OK);
    cr_assert_eq(say(bob, KIND_UNREGISTER, "chat/7", ""), ERROR_OK, "leaving is never refused");
    all_see("chat/7", "ada 1 free");
    enter(ada, "chat/8", "");
    cr_assert_eq(say(ada, KIND_UNREGISTER, "", ""), ERROR_OK);
    all_see("chat/7", "");
    all_see("chat/8", "");
}

Test(room_members, refuses_what_is_no_room_or_too_much)
{
    static char data[ROOM_MEMBER_BYTES_MAX + 1];
    visitors_city(1, "allow");
    uint32_t ada = log_in(0, "ada");
    cr_assert_eq(say(ada, KIND_REGISTER, "chat//7", ""), ERROR_INVALID_PATH);
    cr_assert_eq(say(ada, KIND_REGISTER, "chat/+", ""), ERROR_INVALID_PATH);
    cr_assert_eq(say(ada, KIND_REGISTER, "chat/**", ""), ERROR_INVALID_PATH);
    memset(data, 'x', ROOM_MEMBER_BYTES_MAX - strlen("chatada"));
    enter(ada, "chat", data);
    data[strlen(data)] = 'x';
    cr_assert_eq(say(ada, KIND_REGISTER, "chat", data), ERROR_LIMIT_REACHED);
}

Test(room_members, allows_64_changes_and_then_one_a_second)
{
    char room[16];
    visitors_city(1, "allow");
    uint32_t ada = log_in(0, "ada");
    for (int i = 0; i < ROOM_MEMBER_CHANGES_MAX; i++) {
        snprintf(room, sizeof room, "r%d", i);
        enter(ada, room, "");
    }
    enter(ada, "r0", "");
    cr_assert_eq(say(ada, KIND_REGISTER, "r0", "new"), ERROR_LIMIT_REACHED);
    cluster_wait_ms(1100);
    enter(ada, "r0", "new");
    cr_assert_eq(say(ada, KIND_REGISTER, "r0", "newer"), ERROR_LIMIT_REACHED);
    cluster_wait_ms(1100);
    cr_assert_eq(say(ada, KIND_REGISTER, "r64", ""), ERROR_LIMIT_REACHED, "it is in 64 rooms");
    all_see("r0", "ada 1 new");
}

Test(room_members, ends_when_the_client_is_away_and_goes_on_when_it_is_back)
{
    returners_cluster(2, 1);
    struct returner client = returners_open(0, "fx");
    enter(client.connection, "chat", "hi");
    all_see("chat", " 1 hi");
    cluster_disconnect(client.connection);
    cluster_wait_ms(14000);
    all_see("chat", " 1 hi");
    cluster_wait_ms(2000);
    all_see("chat", "");
    returners_hello(&client, 0);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    all_see("chat", " 1 hi");
}

Test(room_members, ends_when_a_ping_is_not_answered)
{
    visitors_city(2, "allow");
    enter(log_in(0, "ada"), "chat", "");
    cluster_wait_ms(59000);
    all_see("chat", "ada 1 ");
    cluster_wait_ms(18000);
    all_see("chat", "");
}

Test(room_members, goes_on_at_the_next_node_without_a_gap)
{
    returners_cluster(3, 1);
    struct returner client = returners_open(0, "fx");
    enter(client.connection, "chat", "hi");
    all_see("chat", " 1 hi");
    returners_move(&client, 1);
    for (int i = 0; i < 20; i++)
        all_see("chat", " 1 hi");
    enter(client.connection, "chat", "hi");
    for (int i = 0; i < 80; i++)
        all_see("chat", " 1 hi");
    returners_move(&client, 2);
    all_see("chat", " 1 hi");
    cluster_wait_ms(ENTRIES_MOVE_MS);
    all_see("chat", "");
}

Test(room_members, lets_users_of_a_killed_node_stay_for_a_while)
{
    returners_cluster(3, 1);
    struct returner client = returners_open(0, "fx"), other = returners_open(0, "fx");
    enter(client.connection, "chat", "hi");
    enter(other.connection, "chat", "ho");
    all_see("chat", " 1 hi,  1 ho");
    cluster_crash(0);
    cluster_wait_ms(8000);
    all_see("chat", " 1 hi,  1 ho");
    returners_move(&client, 1);
    enter(client.connection, "chat", "hi");
    all_see("chat", " 1 hi,  1 ho");
    cluster_wait_ms(16000);
    all_see("chat", " 1 hi");
}

/* ---- rights and names ---- */

static const struct mesh_permission chatters[] = {
    {"chatter", "enter_room:chat/**"}, {"chatter", "enter_room:online"}, {"*", "enter_room:lobby"}};

/* Node 0 lets only chatters into rooms. */
static void guarded(const char *everyone)
{
    for (uint32_t i = 0; i < 2; i++) {
        cluster_nodes[i].config.permissions = chatters;
        cluster_nodes[i].config.permissions_count = 3;
        cluster_nodes[i].config.rooms_everyone = everyone;
    }
    visitors_city(2, "users,allow");
}

/* Logs a user in who has that role, "" for none. */
static uint32_t log_in_as(uint32_t node, const char *principal, const char *role)
{
    uint32_t client = visitors_hello(node, principal, "secret");
    cluster_check(0, MESH_PASSWORD_VALID, role);
    cr_assert_eq(visitors_answer(client), ERROR_OK);
    return client;
}

Test(room_members, needs_the_permission_for_the_path)
{
    guarded("");
    uint32_t ada = log_in_as(0, "ada", "");
    cr_assert_eq(say(ada, KIND_REGISTER, "chat/7", ""), ERROR_ACCESS_DENIED);
    enter(ada, "lobby", "");
    all_see("lobby", "ada 1 ");
}

Test(room_members, ends_when_the_permission_is_taken_away)
{
    guarded("online");
    uint32_t ada = log_in_as(0, "ada", "chatter");
    enter(ada, "chat/7", "");
    enter(ada, "lobby", "");
    all_see("online", "ada 1 ");
    cluster_forget(ada);
    cluster_nodes[0].config.permissions = chatters + 2;
    cluster_nodes[0].config.permissions_count = 1;
    cluster_tell(ada, MESH_RECONFIGURED);
    all_see("chat/7", "");
    all_see("online", "");
    all_see("lobby", "ada 1 ");
    struct registration ended;
    const struct message *message = cluster_find(ada, KIND_UNREGISTER, 0);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&registration_schema, message->fields, &ended), ERROR_OK);
    cr_assert_eq(ended.kind, HANDLER_ROOM);
    cr_assert(span_equal(ended.path, span_text("chat/7")));
    cr_assert_eq(cluster_letters(ada, KIND_UNREGISTER), 1, "it has not entered the other one");
}

Test(room_members, shows_every_user_in_the_room_for_everyone)
{
    guarded("online");
    uint32_t ada = log_in_as(0, "ada", "chatter");
    log_in_as(1, "bob", "chatter");
    log_in_as(1, "eve", "");
    cluster_open(0, NULL, NULL);
    all_see("online", "ada 1 , bob 1 ");
    cr_assert_eq(say(ada, KIND_UNREGISTER, "", ""), ERROR_OK);
    all_see("online", "bob 1 ");
    enter(ada, "", "");
    all_see("online", "ada 1 , bob 1 ");
    enter(ada, "online", "busy");
    all_see("online", "ada 1 busy, bob 1 ");
    cr_assert_eq(say(ada, KIND_UNREGISTER, "online", ""), ERROR_OK);
    all_see("online", "bob 1 ");
    enter(ada, "chat/7", "");
    all_see("online", "ada 1 , bob 1 ");
}

Test(room_members, follows_a_new_room_for_everyone)
{
    guarded("online");
    uint32_t ada = log_in_as(0, "ada", "chatter"), bob = log_in_as(0, "bob", "chatter");
    enter(bob, "online", "here");
    cluster_nodes[0].config.rooms_everyone = "lobby";
    cluster_tell(ada, MESH_RECONFIGURED);
    all_see("online", "bob 1 here");
    all_see("lobby", "ada 1 , bob 1 ");
    cluster_nodes[0].config.rooms_everyone = "";
    cluster_tell(ada, MESH_RECONFIGURED);
    all_see("lobby", "");
}

Test(room_members, follows_it_in_slices_while_users_log_in)
{
    guarded("online");
    uint32_t ada = log_in_as(0, "ada", "chatter");
    log_in_as(0, "bob", "chatter");
    cluster_nodes[0].config.work_budget = 100; /* one session per slice */
    cluster_nodes[0].config.rooms_everyone = "lobby";
    cluster_tell(ada, MESH_RECONFIGURED);
    cr_assert(mesh_is_reloading(cluster_nodes[0].mesh));
    log_in_as(0, "eve", "chatter");
    all_see("online", "");
    all_see("lobby", "ada 1 , bob 1 , eve 1 ");
    cluster_nodes[0].config.rooms_everyone = "";
    cluster_tell(ada, MESH_RECONFIGURED);
    all_see("lobby", "");
}

Test(room_members, shows_who_the_user_is_after_another_login)
{
    visitors_city(2, "allow");
    uint32_t client = log_in(0, "ada");
    enter(client, "chat", "{\"name\":\"eve\"}");
    all_see("chat", "ada 1 {\"name\":\"eve\"}");
    visitors_reauthenticate(client, 7, "eve", "");
    all_see("chat", "eve 1 {\"name\":\"eve\"}");
}

Test(room_members, a_returning_node_does_not_show_a_session_that_has_closed_elsewhere)
{
    returners_cluster(3, 1);
    struct returner client = returners_open(0, "fx");
    enter(client.connection, "chat", "hi");
    all_see("chat", " 1 hi");
    cluster_stop(0);
    cluster_wait_ms(8000);
    returners_move(&client, 1);
    enter(client.connection, "chat", "hi");
    const struct client_goodbye goodbye = {.reason = CLOSE_REASON_CLOSED_BY_CLIENT};
    cluster_say(client.connection, KIND_GOODBYE, 0, &client_goodbye_schema, &goodbye,
                (struct span){0});
    cluster_wait_ms(ENTRIES_MOVE_MS);
    cluster_go_on(0, true);
    for (int ms = 0; ms < 5000; ms += 10) {
        cr_assert_str_eq(listed_users(cluster_nodes[2].mesh->directory, "chat"), "", "%d ms", ms);
        cluster_wait_ms(10);
    }
}
