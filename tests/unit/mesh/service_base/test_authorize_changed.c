/* test_authorize_changed.c - what is at work when an operator takes a permission away. The
 * session that loses it is on node 0, and the operator on node 1. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "proto/event.h"
#include "proto/topic.h"
#include "tests/unit/mesh/cluster_files.h"
#include "tests/unit/mesh/visitors.h"

static const struct mesh_permission entries[] = {{"desk", "*"}, {"*", "view_session"}};
static uint32_t desk, operator;

static void two(void)
{
    cluster_begin();
    cluster_nodes[0].config.permissions = entries;
    cluster_nodes[0].config.permissions_count = 2;
    cluster_nodes[0].config.anonymous_roles = "desk";
    cluster_nodes[0].config.session_reconnect_ms = 60000;
    for (uint32_t i = 0; i < 2; i++)
        cluster_start(i);
    cluster_wait_ms(5000);
    desk = cluster_open(0, NULL, NULL);
    operator= cluster_open(1, NULL, NULL);
}

TestSuite(authorize_changed, .init = two, .fini = cluster_end);

static void take_role(void)
{
    const struct role role = {.name = span_text("desk")};
    uint8_t group[32];
    struct writer writer;
    writer_init(&writer, group, sizeof group);
    schema_group_encode(&role_schema, &role, &writer);
    const struct command command = {.verb = COMMAND_CHANGE_ROLES,
                                    .session = cluster_clients[desk].session,
                                    .remove_roles = span_of(group, sizeof group - writer.left)};
    cr_assert_eq(cluster_command(operator, & command, 5).code, ERROR_OK);
}

static enum error error_of(uint64_t correlation)
{
    struct client_error error;
    const struct message *message = cluster_find(desk, KIND_ERROR, correlation);
    cr_assert_not_null(message, "%d", (int)correlation);
    cr_assert_eq(schema_decode(&client_error_schema, message->fields, &error), ERROR_OK);
    return (enum error)error.code;
}

static void set(uint32_t client, uint64_t correlation, const char *path)
{
    const struct topic_set set = {.path = span_text(path), .type = 2};
    cluster_say(client, KIND_SET, correlation, &topic_set_schema, &set, span_text("x"));
}

/* Returns the answer to a SET or REMOVE; code OVERLOADED: there is none yet. */
static struct topic_result topic_answer(uint64_t correlation)
{
    struct topic_result result = {.code = ERROR_OVERLOADED};
    const struct message *message = cluster_find(desk, KIND_TOPIC, correlation);
    if (message != NULL)
        cr_assert_eq(schema_decode(&topic_result_schema, message->fields, &result), ERROR_OK);
    return result;
}

Test(authorize_changed, end_all_that_stands_before_the_command_is_answered)
{
    const struct listen sessions = {.what = LISTEN_SESSION, .filter = span_text("all")};
    const struct listen members = {.what = LISTEN_MEMBER};
    const struct subscription prices = {.selector = span_text("prices")};
    set(operator, 6, "prices");
    cluster_wait_ms(500);
    cluster_register(desk, "orders");
    cluster_say(desk, KIND_LISTEN, 11, &listen_schema, &members, (struct span){0});
    cluster_say(desk, KIND_LISTEN, 12, &listen_schema, &sessions, (struct span){0});
    cluster_say(desk, KIND_SUBSCRIBE, 13, &subscription_schema, &prices, (struct span){0});
    cr_assert_eq(cluster_letters(desk, KIND_DONE), 4);
    cr_assert_eq(cluster_letters(desk, KIND_UPDATE), 1);
    take_role();
    cr_assert_eq(cluster_letters(desk, KIND_UNREGISTER), 1);
    cr_assert_eq(error_of(11), ERROR_ACCESS_DENIED);
    cr_assert_null(cluster_find(desk, KIND_ERROR, 12), "everybody may still view sessions");
    struct unsubscribed ended;
    const struct message *message = cluster_find(desk, KIND_UNSUBSCRIBED, 0);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&unsubscribed_schema, message->fields, &ended), ERROR_OK);
    cr_assert_eq(ended.reason, UNSUBSCRIBED_AUTHORIZATION);
    set(operator, 7, "prices");
    cluster_wait_ms(500);
    cr_assert_eq(cluster_letters(desk, KIND_UPDATE), 1);
}

/* Node 1 orders half of the topics, and can't be reached for a moment. */
Test(authorize_changed, refuse_updates_that_wait)
{
    enum { TOPICS = 16 };
    uint64_t waiting = 0;
    operator= cluster_open(0, NULL, NULL);
    cluster_break_forward(0, 1);
    for (uint64_t i = 0; i < TOPICS; i++) {
        char path[8];
        (void)snprintf(path, sizeof path, "t%d", (int)i);
        uint64_t parked = cluster_count(0, COUNTER_topic_updates_parked);
        set(desk, 100 + i, path); /* the others are executed, and wait only for confirmation */
        waiting |= (cluster_count(0, COUNTER_topic_updates_parked) - parked) << i;
    }
    cr_assert_neq(waiting, 0);
    take_role();
    cluster_mend_forward(0, 1);
    cluster_wait_ms(500);
    for (uint64_t i = 0; i < TOPICS; i++)
        cr_assert_eq(topic_answer(100 + i).code,
                     (waiting >> i & 1) != 0 ? ERROR_ACCESS_DENIED : ERROR_OK);
}

/* Makes more topics than are looked at in one slice. */
static void topics_make(unsigned count)
{
    uint32_t maker = 0;
    for (unsigned i = 0; i < count; i++) {
        char path[16];
        if (i % 500 == 0)
            maker = cluster_open(0, NULL, NULL); /* a session reads so many answers */
        (void)snprintf(path, sizeof path, "many/%04u", i);
        set(maker, i + 1, path);
        cluster_forget(maker);
    }
    cluster_wait_ms(500);
}

Test(authorize_changed, hide_topics_from_a_fetch_at_work)
{
    const struct topic_fetch fetch = {.selector = span_text("many/**"), .limit = 10000};
    struct topic_rows rows;
    topics_make(3000);
    cluster_say(desk, KIND_FETCH, 30, &topic_fetch_schema, &fetch, (struct span){0});
    cr_assert_null(cluster_find(desk, KIND_TOPICS, 30));
    take_role();
    cluster_wait_ms(1000);
    const struct message *message = cluster_find(desk, KIND_TOPICS, 30);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&topic_rows_schema, message->fields, &rows), ERROR_OK);
    cr_assert_lt(rows.total, 3000);
}

/* Each round takes some topics, and waits for the node that orders them. */
Test(authorize_changed, spare_topics_from_a_removal_at_work)
{
    const struct topic_remove remove = {.selector = span_text("many/**")};
    topics_make(3000);
    operator= cluster_open(0, NULL, NULL);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_say(desk, KIND_REMOVE, 30, &topic_remove_schema, &remove, (struct span){0});
    cr_assert_eq(topic_answer(30).code, ERROR_OVERLOADED);
    take_role();
    cluster_nodes[1].waits_to[0] = 0;
    cluster_release();
    cluster_wait_ms(1000);
    cr_assert_eq(topic_answer(30).code, ERROR_OK);
    cr_assert_leq(topic_answer(30).count, 64, "one round");
}

/* Nothing is changed anywhere before each member has counted its sessions. */
Test(authorize_changed, stop_a_command_between_its_rounds)
{
    const struct command command = {
        .verb = COMMAND_CLOSE, .filter = span_text("all"), .expect_max = 100};
    struct result result;
    operator= cluster_open(0, NULL, NULL);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_say(desk, KIND_COMMAND, 30, &command_schema, &command, (struct span){0});
    cr_assert_null(cluster_find(desk, KIND_RESULT, 30));
    take_role();
    cluster_nodes[1].waits_to[0] = 0;
    cluster_release();
    cluster_wait_ms(100);
    const struct message *message = cluster_find(desk, KIND_RESULT, 30);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert_eq(result.code, ERROR_ACCESS_DENIED);
    cr_assert_eq(result.applied, 0);
    cr_assert_not(cluster_clients[operator].is_cut);
}

/* Takes the role of a session whose client is away for a moment. */
Test(authorize_changed, hold_for_a_client_that_comes_back)
{
    struct client_hello hello = {.version_min = 1, .version_max = 1, .reconnect_ms = 60000};
    const struct registration orders = {.kind = HANDLER_REQUEST, .path = span_text("orders")};
    struct client_welcome welcome;
    uint8_t token[TOKEN_BYTES];
    desk = cluster_connect(0);
    cluster_say(desk, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    const struct message *message = cluster_find(desk, KIND_WELCOME, 1);
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    memcpy(token, welcome.token.data, sizeof token);
    hello.session = cluster_clients[desk].session = welcome.session;
    hello.token = span_of(token, sizeof token);
    cluster_wait_ms(500);
    cluster_disconnect(desk);
    take_role();
    desk = cluster_connect(0);
    cluster_say(desk, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    message = cluster_find(desk, KIND_WELCOME, 1);
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    cr_assert(session_id_equal(welcome.session, hello.session));
    cluster_say(desk, KIND_REGISTER, 31, &registration_schema, &orders, (struct span){0});
    cr_assert_eq(error_of(31), ERROR_ACCESS_DENIED);
}

/* ---- the shared configuration ---- */

static void shared_two(void)
{
    cluster_begin();
    cluster_files_begin();
    for (uint32_t i = 0; i < 2; i++) {
        cluster_nodes[i].config.auth_chain = "allow";
        cluster_start(i);
    }
    cluster_wait_ms(5000);
    operator= cluster_open(0, NULL, NULL);
}

static void shared_end(void)
{
    cluster_end();
    cluster_files_clear();
}

TestSuite(authorize_pushed, .init = shared_two, .fini = shared_end);

static void push(const char *text)
{
    const struct command command = {.verb = COMMAND_PUSH_SHARED};
    struct result result;
    cluster_say(operator, KIND_COMMAND, 40, &command_schema, &command, span_text(text));
    const struct message *message = cluster_find(operator, KIND_RESULT, 40);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert_eq(result.code, ERROR_OK);
}

Test(authorize_pushed, end_what_stands_on_other_nodes)
{
    const struct listen members = {.what = LISTEN_MEMBER};
    desk = cluster_open(1, NULL, NULL);
    cluster_register(desk, "orders");
    cluster_say(desk, KIND_LISTEN, 11, &listen_schema, &members, (struct span){0});
    push("role * view_session modify_session");
    cr_assert_eq(cluster_letters(desk, KIND_UNREGISTER), 1);
    cr_assert_eq(error_of(11), ERROR_ACCESS_DENIED);
}

Test(authorize_pushed, end_the_sessions_of_a_user_who_is_shut_out)
{
    uint32_t bobs[2], alice = visitors_hello(1, "alice", "");
    for (uint32_t i = 0; i < 2; i++) {
        bobs[i] = visitors_hello(i, "bob", "");
        cr_assert_eq(visitors_answer(bobs[i]), ERROR_OK);
    }
    push("user bob");
    for (uint32_t i = 0; i < 2; i++) {
        cr_assert(cluster_clients[bobs[i]].is_cut);
        cr_assert_eq(visitors_answer(visitors_hello(i, "bob", "")), ERROR_ACCESS_DENIED);
    }
    cr_assert(!cluster_clients[alice].is_cut);
}

Test(authorize_pushed, judge_logins_that_wait)
{
    for (uint32_t i = 0; i < 2; i++)
        cluster_nodes[i].config.auth_chain = "anonymous,handler:corp";
    cluster_tell(operator, MESH_RECONFIGURED);
    uint32_t there = cluster_open(1, NULL, NULL);
    cluster_tell(there, MESH_RECONFIGURED);
    uint32_t handler = visitors_handler(0, "corp"), bob = visitors_hello(1, "bob", "x");
    uint64_t number = cluster_find(handler, KIND_AUTHENTICATE, 0)->correlation;
    cluster_forget(handler);
    push("user bob");
    visitors_say_decision(handler, number, DECISION_ALLOW, (struct span){0});
    cr_assert_eq(visitors_answer(bob), ERROR_NOT_READY, "it was asked anew");
    visitors_decide(handler, DECISION_ALLOW);
    cr_assert_eq(visitors_answer(bob), ERROR_ACCESS_DENIED);
}
