/* test_moving_handlers.c - requests, logins and notices wait for a handler that its node moves.
 * The workers here cannot open a second connection, like the clients of named sessions. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "mesh/session_timeouts.h"
#include "proto/missing.h"
#include "proto/topic.h"
#include "tests/unit/mesh/returners.h"
#include "tests/unit/mesh/visitors.h"

static uint32_t caller; /* at node 2 */

static void start_cluster(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.drain_limit_ms = 30000;
        cluster_nodes[i].config.copies_number = 1;
        cluster_nodes[i].config.session_reconnect_ms = RETURNER_RECONNECT_MS;
    }
    visitors_city(3, "handler:corp,anonymous");
    caller = cluster_open(2, NULL, NULL);
}

TestSuite(moving_handlers, .init = start_cluster, .fini = cluster_end);

static void drain(uint32_t node)
{
    cluster_tell(cluster_connect(node), MESH_DRAIN);
    cluster_wait_ms(300);
}

static uint32_t serve(uint32_t node, enum handler_kind kind, const char *path)
{
    uint32_t client = cluster_open(node, NULL, NULL);
    const struct registration registration = {.kind = (uint8_t)kind, .path = span_text(path)};
    cluster_say(client, KIND_REGISTER, 9, &registration_schema, &registration, (struct span){0});
    cluster_wait_ms(200);
    cr_assert_not_null(cluster_find(client, KIND_DONE, 9));
    return client;
}

static void answer_first(uint32_t worker)
{
    const struct message *request = cluster_find(worker, KIND_REQUEST, 0);
    cr_assert_not_null(request);
    cluster_respond(worker, request->correlation, "done");
}

static void subscribe(uint32_t client, const char *selector)
{
    const struct subscription subscription = {.selector = span_text(selector)};
    cluster_say(client, KIND_SUBSCRIBE, 1, &subscription_schema, &subscription, (struct span){0});
    cluster_wait_ms(50);
}

static void disconnect(struct session_id session)
{
    const struct command command = {.verb = COMMAND_DISCONNECT, .session = session};
    (void)cluster_command(caller, &command, 500);
    cluster_wait_ms(50);
}

Test(moving_handlers, requests_wait_in_order_and_do_not_go_to_the_parent)
{
    uint32_t parent = serve(1, HANDLER_REQUEST, "desk");
    (void)serve(0, HANDLER_REQUEST, "desk/fx");
    drain(0);
    cluster_request(caller, 1, "desk/fx/eur", "1");
    cluster_request(caller, 2, "desk/fx/eur", "2");
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE) + cluster_letters(parent, KIND_REQUEST), 0);
    uint32_t next = serve(1, HANDLER_REQUEST, "desk/fx");
    cr_assert_eq(cluster_letters(next, KIND_REQUEST), 2);
    cr_assert(span_equal(cluster_find(next, KIND_REQUEST, 0)->body, span_text("1")));
    answer_first(next);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_OK);
    cr_assert_eq(cluster_count(2, COUNTER_handler_move_waits), 2);
    cluster_disconnect(next);
    cr_assert_eq(cluster_outcome(caller, 2), ERROR_HANDLER_LOST, "it is not repeated");
    cluster_wait_ms(HANDLER_OVERLAP_MS + 1500);
    cr_assert(cluster_nodes[0].is_stopped);
}

Test(moving_handlers, a_request_fails_as_unexecuted_at_its_deadline)
{
    const struct request request = {
        .path = span_text("desk"), .type = VALUE_STRING, .timeout_ms = 500};
    (void)serve(0, HANDLER_REQUEST, "desk");
    drain(0);
    cluster_say(caller, KIND_REQUEST, 1, &request_schema, &request, span_text("tea"));
    cluster_request(caller, 2, "desk", "tea");
    cluster_say(caller, KIND_CANCEL, 2, NULL, NULL, (struct span){0});
    cluster_wait_ms(600);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_CLUSTER_ROUTING);
    cr_assert_eq(cluster_outcome(caller, 2), ERROR_CANCELLED);
    cr_assert_eq(cluster_count(2, COUNTER_handler_move_timeouts), 1);
    cr_assert(cluster_heard(2, NOTICE_HANDLER_MOVE_TIMEOUT));
}

Test(moving_handlers, the_wait_ends_if_the_client_does_not_return)
{
    (void)serve(0, HANDLER_REQUEST, "desk");
    drain(0);
    cluster_request(caller, 1, "desk", "tea");
    cluster_wait_ms(HANDLER_RETURN_MS - 1000);
    cr_assert_null(cluster_find(caller, KIND_RESPONSE, 1));
    cluster_wait_ms(1500);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_NO_HANDLER);
    cr_assert_eq(cluster_count(2, COUNTER_handler_move_timeouts), 1);
}

Test(moving_handlers, nobody_waits_for_a_client_that_crashes_or_unregisters)
{
    const struct registration other = {.kind = HANDLER_REQUEST, .path = span_text("other")};
    uint32_t worker = serve(0, HANDLER_REQUEST, "desk");
    cluster_register(worker, "other");
    cluster_request(caller, 1, "desk", "keeps its connection");
    drain(0);
    cluster_request(caller, 2, "desk", "tea");
    cluster_request(caller, 3, "other", "tea");
    cluster_say(worker, KIND_UNREGISTER, 8, &registration_schema, &other, (struct span){0});
    cluster_wait_ms(200);
    cr_assert_not_null(cluster_find(worker, KIND_DONE, 8));
    cr_assert_eq(cluster_outcome(caller, 3), ERROR_NO_HANDLER);
    cr_assert_null(cluster_find(caller, KIND_RESPONSE, 2));
    cluster_disconnect(worker);
    cluster_wait_ms(200);
    cr_assert_eq(cluster_outcome(caller, 2), ERROR_NO_HANDLER);
}

Test(moving_handlers, two_on_one_node_that_call_each_other_move_in_turn)
{
    uint32_t one = serve(0, HANDLER_REQUEST, "one"), two = serve(0, HANDLER_REQUEST, "two");
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    cluster_wait_ms(60);
    cluster_request(one, 1, "two", "tea");
    cluster_request(two, 1, "one", "tea");
    answer_first(two);
    cluster_wait_ms(200);
    cr_assert_eq(cluster_outcome(one, 1), ERROR_OK);
    cr_assert_not_null(cluster_find(one, KIND_GOODBYE, 0));
    answer_first(serve(1, HANDLER_REQUEST, "one"));
    cr_assert_eq(cluster_outcome(two, 1), ERROR_OK);
}

Test(moving_handlers, two_that_call_each_other_do_not_block_overlapping_drains)
{
    uint32_t one = serve(0, HANDLER_REQUEST, "one"), two = serve(1, HANDLER_REQUEST, "two");
    cluster_tell(cluster_connect(1), MESH_DRAIN);
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    cluster_wait_ms(60);
    cluster_request(one, 1, "two", "tea");
    cluster_request(two, 1, "one", "tea");
    cluster_wait_ms(HANDLER_CALLS_MS + 300);
    cr_assert_not_null(cluster_find(one, KIND_GOODBYE, 0));
    cr_assert_not_null(cluster_find(two, KIND_GOODBYE, 0));
    cr_assert_eq(cluster_outcome(one, 1), ERROR_CLUSTER_ROUTING);
}

Test(moving_handlers, a_request_for_a_disconnected_client_waits_or_fails_as_unexecuted)
{
    struct returner worker = returners_open(0, "fx");
    cluster_register(worker.connection, "desk");
    sessions_find(cluster_nodes[0].mesh->sessions, worker.session)->returns_at_once = true;
    disconnect(worker.session);
    cluster_request(caller, 1, "desk", "tea");
    cluster_wait_ms(3000);
    cr_assert_null(cluster_find(caller, KIND_RESPONSE, 1));
    cluster_wait_ms(HANDLER_RETURN_MS);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_CLUSTER_ROUTING);
}

Test(moving_handlers, a_second_drain_waits_until_the_first_move_has_ended)
{
    struct returner worker = returners_open(0, "fx");
    uint32_t former = worker.connection;
    cluster_register(former, "desk");
    cluster_request(caller, 1, "desk", "keeps its first connection");
    drain(0);
    returners_move(&worker, 1);
    uint32_t second = worker.connection;
    drain(1);
    cluster_wait_ms(8000);
    cr_assert_null(cluster_find(worker.connection, KIND_GOODBYE, 0));
    answer_first(former);
    cluster_wait_ms(1000);
    returners_move(&worker, 2);
    cluster_wait_ms(3000);
    struct client_goodbye goodbye;
    const struct message *last = cluster_find(second, KIND_GOODBYE, 0);
    cr_assert_not_null(last);
    cr_assert_eq(schema_decode(&client_goodbye_schema, last->fields, &goodbye), ERROR_OK);
    cr_assert(goodbye.is_drained, "it has lost nothing of its inbox");
}

/* A client that finds no other node in time receives GOODBYE. */
Test(moving_handlers, a_closed_session_resumes_while_its_node_waits_for_it)
{
    struct returner worker = returners_open(0, "fx");
    cluster_register(worker.connection, "desk");
    drain(0);
    cluster_wait_ms(5200);
    cr_assert_not_null(cluster_find(worker.connection, KIND_GOODBYE, 0));
    cluster_request(caller, 1, "desk", "tea");
    returners_move(&worker, 1);
    cluster_register(worker.connection, "desk");
    answer_first(worker.connection);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_OK);
}

Test(moving_handlers, a_login_that_is_being_decided_completes)
{
    uint32_t handler = serve(0, HANDLER_AUTHENTICATION, "corp");
    uint32_t ada = visitors_hello(2, "ada", "secret");
    drain(0);
    cluster_wait_ms(500);
    cr_assert_null(cluster_find(handler, KIND_GOODBYE, 0));
    visitors_decide(handler, DECISION_ALLOW);
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
}

Test(moving_handlers, logins_wait_except_that_of_the_handler)
{
    (void)serve(0, HANDLER_AUTHENTICATION, "corp");
    drain(0);
    uint32_t ada = visitors_hello(2, "ada", "secret");
    cluster_wait_ms(500);
    cr_assert_null(cluster_find(ada, KIND_REFUSED, 0));
    visitors_decide(serve(1, HANDLER_AUTHENTICATION, "corp"), DECISION_ALLOW);
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
    cr_assert_eq(cluster_count(1, COUNTER_handler_move_waits), 0);
}

Test(moving_handlers, a_login_waits_for_one_step_timeout)
{
    struct client_refused refused;
    (void)serve(0, HANDLER_AUTHENTICATION, "corp");
    drain(0);
    uint32_t ada = visitors_hello(2, "ada", "secret");
    cluster_wait_ms(cluster_nodes[2].config.auth_step_timeout_ms + 100);
    const struct message *message = cluster_find(ada, KIND_REFUSED, 0);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_refused_schema, message->fields, &refused), ERROR_OK);
    cr_assert_gt(refused.retry_after_ms, 0, "the refusal is temporary");
    cr_assert_eq(cluster_count(2, COUNTER_handler_move_timeouts), 1);
}

Test(moving_handlers, notices_wait)
{
    (void)serve(0, HANDLER_MISSING_TOPIC, "prices");
    drain(0);
    subscribe(caller, "prices/tea");
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_letters(serve(1, HANDLER_MISSING_TOPIC, "prices"), KIND_MISSING_TOPIC), 1);
    cr_assert_eq(cluster_count(2, COUNTER_missing_topics_unheard), 0);
}

/* Lets a handler on node 0 receive two notices, of which it serves one. */
static uint32_t leave_one_notice_unserved(void)
{
    const struct topic_set set = {.path = span_text("prices/rice"), .type = VALUE_STRING};
    uint32_t first = serve(0, HANDLER_MISSING_TOPIC, "prices");
    subscribe(caller, "prices/rice");
    subscribe(caller, "prices/tea");
    cr_assert_eq(cluster_letters(first, KIND_MISSING_TOPIC), 2);
    cluster_say(first, KIND_SET, 2, &topic_set_schema, &set, span_text("7"));
    cluster_wait_ms(200);
    return first;
}

static void expect_unserved_notice(uint32_t handler)
{
    struct missing_topic notice;
    cr_assert_eq(cluster_letters(handler, KIND_MISSING_TOPIC), 1);
    struct span fields = cluster_find(handler, KIND_MISSING_TOPIC, 0)->fields;
    cr_assert_eq(schema_decode(&missing_topic_schema, fields, &notice), ERROR_OK);
    cr_assert(span_equal(notice.selector, span_text("prices/tea")));
}

Test(moving_handlers, notices_of_a_lost_handler_go_to_its_successor)
{
    cluster_disconnect(leave_one_notice_unserved());
    uint32_t second = serve(0, HANDLER_MISSING_TOPIC, "prices");
    cluster_wait_ms(5000);
    expect_unserved_notice(second);
}

Test(moving_handlers, notices_of_a_lost_node_go_to_another_handler)
{
    (void)leave_one_notice_unserved();
    uint32_t second = serve(1, HANDLER_MISSING_TOPIC, "prices");
    cluster_wait_ms(3000);
    cr_assert_eq(cluster_letters(second, KIND_MISSING_TOPIC), 0);
    cluster_crash(0);
    cluster_wait_ms(15000);
    expect_unserved_notice(second);
}

/* The subscription begins while the owner of its topic has no registration on a live node. */
Test(moving_handlers, a_topic_that_ends_with_a_moving_or_lost_handler_is_reported)
{
    const struct topic_set set = {
        .path = span_text("prices/tea"), .type = VALUE_STRING, .remove_with_session = true};
    for (uint32_t crashes = 0; crashes < 2; crashes++) {
        cluster_end();
        start_cluster();
        struct returner owner = returners_open(0, "fx");
        const struct registration fields = {.kind = HANDLER_MISSING_TOPIC,
                                            .path = span_text("prices")};
        cluster_say(owner.connection, KIND_REGISTER, 9, &registration_schema, &fields,
                    (struct span){0});
        cluster_say(owner.connection, KIND_SET, 2, &topic_set_schema, &set, span_text("7"));
        cluster_wait_ms(500);
        if (crashes) {
            cluster_crash(0);
            while (cluster_count(2, COUNTER_deaths) == 0)
                cluster_wait_ms(50);
        } else {
            drain(0);
        }
        subscribe(caller, "prices/tea");
        returners_move(&owner, 1);
        uint32_t next = serve(1, HANDLER_MISSING_TOPIC, "prices");
        cluster_wait_ms(1000);
        cr_assert_eq(cluster_letters(next, KIND_MISSING_TOPIC), 0, "crashes: %u", crashes);
        returners_close(caller, &owner);
        cluster_wait_ms(3000);
        cr_assert_eq(cluster_letters(next, KIND_MISSING_TOPIC), 1, "crashes: %u", crashes);
    }
}

/* Lets what the caller's node has sent since cluster_hold reach node 0 in the instant in which that
 * withdraws its handlers, before the next regular push of its log. */
static void cross_with_drain(void)
{
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    while (!directory_has_moving_handlers(cluster_nodes[0].mesh->directory))
        cluster_wait_ms(1);
    cluster_release_all();
    cluster_wait_ms(500);
}

Test(moving_handlers, a_login_that_crosses_the_announcement_waits)
{
    (void)serve(0, HANDLER_AUTHENTICATION, "corp");
    cluster_hold(2, 0, CHANNEL_FORWARD);
    uint32_t ada = visitors_hello(2, "ada", "secret");
    cross_with_drain();
    cr_assert_null(cluster_find(ada, KIND_REFUSED, 0));
    visitors_decide(serve(1, HANDLER_AUTHENTICATION, "corp"), DECISION_ALLOW);
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
}

Test(moving_handlers, a_notice_that_crosses_the_announcement_waits)
{
    (void)serve(0, HANDLER_MISSING_TOPIC, "prices");
    cluster_hold(2, 0, CHANNEL_FORWARD);
    subscribe(caller, "prices/tea");
    cross_with_drain();
    expect_unserved_notice(serve(1, HANDLER_MISSING_TOPIC, "prices"));
}

Test(moving_handlers, a_request_that_crosses_a_disconnection_waits)
{
    uint32_t worker = serve(0, HANDLER_REQUEST, "desk"), admin = cluster_open(0, NULL, NULL);
    const struct command command = {.verb = COMMAND_DISCONNECT,
                                    .session = cluster_clients[worker].session};
    cluster_hold(2, 0, CHANNEL_FORWARD);
    cluster_request(caller, 1, "desk", "tea");
    cluster_say(admin, KIND_COMMAND, 1, &command_schema, &command, (struct span){0});
    cluster_release_all();
    cluster_wait_ms(500);
    cr_assert_null(cluster_find(caller, KIND_RESPONSE, 1));
    answer_first(serve(1, HANDLER_REQUEST, "desk"));
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_OK);
}

Test(moving_handlers, no_node_waits_for_a_handler_when_all_stop)
{
    (void)serve(0, HANDLER_REQUEST, "desk");
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_tell(cluster_connect(node), MESH_DRAIN);
    cluster_wait_ms(HANDLER_RETURN_MS - 1000);
    cr_assert(cluster_nodes[0].is_stopped);
}

Test(moving_handlers, logins_wait_again_during_the_next_move)
{
    (void)serve(0, HANDLER_AUTHENTICATION, "corp");
    for (uint32_t move = 0; move < 2; move++) {
        drain(move);
        uint32_t ada = visitors_hello(2, "ada", "secret");
        cluster_wait_ms(500);
        cr_assert_null(cluster_find(ada, KIND_REFUSED, 0), "move %u", move);
        visitors_decide(serve(move + 1, HANDLER_AUTHENTICATION, "corp"), DECISION_ALLOW);
        cr_assert_eq(visitors_answer(ada), ERROR_OK);
        cluster_wait_ms(10000);
    }
}

Test(moving_handlers, a_key_waits_for_its_moving_worker_for_at_most_five_seconds)
{
    uint32_t moving = serve(0, HANDLER_REQUEST, "desk"), other = serve(1, HANDLER_REQUEST, "desk");
    char key[] = "a";
    const struct request request = {
        .path = span_text("desk"), .type = VALUE_STRING, .affinity = span_text(key)};
    for (key[0] = 'a' - 1; cluster_letters(moving, KIND_REQUEST) == 0;) {
        key[0]++;
        cluster_say(caller, KIND_REQUEST, (uint64_t)key[0], &request_schema, &request,
                    span_text("x"));
    }
    cluster_forget(other);
    drain(0); /* its request keeps the worker connected */
    cluster_say(caller, KIND_REQUEST, 1, &request_schema, &request, span_text("x"));
    cluster_wait_ms(HANDLER_RETURN_MS - 100);
    cr_assert_eq(cluster_letters(other, KIND_REQUEST), 0);
    cluster_wait_ms(200);
    cr_assert_eq(cluster_letters(other, KIND_REQUEST), 1);
}
