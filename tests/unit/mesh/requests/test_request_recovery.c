/* test_request_recovery.c - checks what becomes of requests, and of questions to authentication
 * handlers, when a handler's connection is lost and its session goes on. */
#include <criterion/criterion.h>

#include "mesh/sessions/session_resume.h"
#include "tests/unit/mesh/visitors.h"

TestSuite(request_recovery, .init = cluster_begin, .fini = cluster_end);

enum { RECONNECT_MS = 30000 };

/* A handler whose client may return. */
struct handler {
    uint32_t client;
    struct session_id session;
    uint8_t token[TOKEN_BYTES];
    bool has_recovered; /* as the last WELCOME says */
};

static void say_hello(struct handler *handler, uint32_t node, struct client_hello hello)
{
    struct client_welcome welcome;
    hello.version_min = hello.version_max = 1;
    handler->client = cluster_connect(node);
    cluster_say(handler->client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    const struct message *message = cluster_find(handler->client, KIND_WELCOME, 1);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    handler->session = welcome.session;
    handler->has_recovered = welcome.recovered;
    if (welcome.token.bytes > 0)
        memcpy(handler->token, welcome.token.data, TOKEN_BYTES);
}

static struct handler lasting(uint32_t node, bool returns_at_once)
{
    struct handler handler;
    say_hello(
        &handler, node,
        (struct client_hello){.reconnect_ms = RECONNECT_MS, .returns_at_once = returns_at_once});
    return handler;
}

static struct handler serving(uint32_t node, bool returns_at_once)
{
    struct handler handler = lasting(node, returns_at_once);
    cluster_register(handler.client, "work");
    cluster_forget(handler.client);
    return handler;
}

/* received: numbered messages; 1 is the answer to the registration */
static void come_back(struct handler *handler, uint32_t node, uint64_t received)
{
    say_hello(handler, node,
              (struct client_hello){.session = handler->session,
                                    .token = span_of(handler->token, TOKEN_BYTES),
                                    .received_seq = received});
}

static void ask(uint32_t caller, uint64_t correlation, bool is_idempotent)
{
    struct request request = {
        .path = span_text("work"), .type = VALUE_STRING, .is_idempotent = is_idempotent};
    cluster_say(caller, KIND_REQUEST, correlation, &request_schema, &request, span_text("x"));
}

static bool has_outcome(uint32_t caller, uint64_t correlation)
{
    return cluster_find(caller, KIND_RESPONSE, correlation) != NULL;
}

Test(request_recovery, an_idempotent_request_goes_to_another_handler_at_once)
{
    cluster_pair();
    for (uint32_t node = 0; node < 2; node++) { /* the caller's node, and another one */
        struct handler first =
            serving(0, node == 0); /* with both answers of its client to "returns at once" */
        uint32_t caller = cluster_open(node, NULL, NULL);
        ask(caller, 1, true);
        uint64_t number = cluster_find(first.client, KIND_REQUEST, 0)->correlation;
        struct handler second = serving(1, true);
        cluster_disconnect(first.client);
        const struct message *again = cluster_find(second.client, KIND_REQUEST, 0);
        cr_assert_not_null(again);
        cluster_respond(second.client, again->correlation, "done");
        cr_assert_eq(cluster_outcome(caller, 1), ERROR_OK);
        come_back(&first, 0, 2);
        cr_assert_not_null(cluster_find(first.client, KIND_CANCEL, number), "it is told");
        uint64_t late = cluster_count(0, COUNTER_responses_late);
        cluster_respond(first.client, number, "too late");
        cr_assert_eq(cluster_count(0, COUNTER_responses_late), late + 1);
        cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 1);
        cluster_say(first.client, KIND_GOODBYE, 0, &client_goodbye_schema,
                    &(struct client_goodbye){.reason = CLOSE_REASON_CLOSED_BY_CLIENT},
                    (struct span){0});
        cluster_say(second.client, KIND_GOODBYE, 0, &client_goodbye_schema,
                    &(struct client_goodbye){.reason = CLOSE_REASON_CLOSED_BY_CLIENT},
                    (struct span){0});
        cluster_wait_ms(1000);
    }
}

Test(request_recovery, any_other_request_waits_for_a_client_that_returns_and_then_ends)
{
    cluster_pair();
    struct handler first = serving(0, true);
    uint32_t near = cluster_open(0, NULL, NULL), far = cluster_open(1, NULL, NULL);
    ask(near, 1, false);
    ask(far, 1, false);
    struct handler second = serving(1, true);
    cluster_disconnect(first.client);
    cluster_wait_ms(SESSION_AWAY_MS - 100);
    cr_assert(!has_outcome(near, 1) && !has_outcome(far, 1));
    cluster_wait_ms(200);
    cr_assert_eq(cluster_outcome(near, 1), ERROR_HANDLER_LOST);
    cr_assert_eq(cluster_outcome(far, 1), ERROR_HANDLER_LOST);
    cr_assert_eq(cluster_letters(second.client, KIND_REQUEST), 0, "it may have been executed");
    cluster_wait_ms(RECONNECT_MS);
    cr_assert_eq(cluster_letters(near, KIND_RESPONSE), 1, "told once");
}

Test(request_recovery, a_client_that_is_back_in_time_answers_what_it_has_in_hand)
{
    cluster_pair();
    struct handler handler = serving(0, true);
    uint32_t caller = cluster_open(1, NULL, NULL);
    ask(caller, 1, false);
    ask(caller, 2, true);
    uint64_t number = cluster_find(handler.client, KIND_REQUEST, 0)->correlation;
    uint64_t idempotent = cluster_clients[handler.client].letters[1].message.correlation;
    cluster_disconnect(handler.client);
    cluster_wait_ms(SESSION_AWAY_MS - 100);
    come_back(&handler, 0, 3);
    cluster_wait_ms(SESSION_AWAY_MS);
    cr_assert_eq(cluster_letters(handler.client, KIND_CANCEL), 0);
    cluster_respond(handler.client, number, "done");
    cluster_respond(handler.client, idempotent, "done");
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_OK);
    cr_assert_eq(cluster_outcome(caller, 2), ERROR_OK, "there was no other handler");
}

Test(request_recovery, a_client_that_did_not_promise_to_return_is_waited_for)
{
    cluster_pair();
    struct handler handler = serving(0, false);
    uint32_t caller = cluster_open(0, NULL, NULL);
    ask(caller, 1, false);
    uint64_t number = cluster_find(handler.client, KIND_REQUEST, 0)->correlation;
    cluster_disconnect(handler.client);
    cluster_wait_ms(3 * SESSION_AWAY_MS);
    cr_assert(!has_outcome(caller, 1));
    come_back(&handler, 0, 2);
    cluster_respond(handler.client, number, "done");
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_OK);
}

Test(request_recovery, what_never_left_goes_to_another_handler_also_when_it_comes_later)
{
    cluster_pair();
    struct handler first = serving(0, false);
    uint32_t near = cluster_open(0, NULL, NULL), far = cluster_open(1, NULL, NULL);
    cluster_disconnect(first.client);
    ask(near, 1, false); /* there is no other handler yet */
    ask(far, 1, false);
    struct handler second = serving(1, true);
    cluster_wait_ms(SESSION_AWAY_MS);
    cr_assert_eq(cluster_letters(second.client, KIND_REQUEST), 2);
    for (size_t i = 0; i < cluster_clients[second.client].unacked_count; i++) {
        const struct message *message = &cluster_clients[second.client].letters[i].message;
        if (message->kind == KIND_REQUEST)
            cluster_respond(second.client, message->correlation, "done");
    }
    cr_assert_eq(cluster_outcome(near, 1), ERROR_OK);
    cr_assert_eq(cluster_outcome(far, 1), ERROR_OK);
    come_back(&first, 0, 1);
    cr_assert_eq(cluster_letters(first.client, KIND_REQUEST), 0);
}

Test(request_recovery, what_was_told_as_lost_is_not_sent_again)
{
    cluster_pair();
    struct handler handler = serving(0, true);
    uint32_t caller = cluster_open(1, NULL, NULL);
    ask(caller, 1, false);
    cluster_disconnect(handler.client);
    cluster_wait_ms(SESSION_AWAY_MS + 100);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_HANDLER_LOST);
    come_back(&handler, 0, 1); /* the request was lost with the connection */
    cr_assert_eq(cluster_letters(handler.client, KIND_REQUEST), 0);
    cr_assert_gt(cluster_letters(handler.client, KIND_CANCEL), 0);
    ask(caller, 2, false);
    cr_assert_eq(cluster_letters(handler.client, KIND_REQUEST), 1, "it serves as before");
}

Test(request_recovery, a_request_to_a_session_has_no_other_handler)
{
    cluster_pair();
    struct handler handler = lasting(0, true);
    struct registration registration = {.kind = HANDLER_DIRECT, .path = span_text("work")};
    cluster_say(handler.client, KIND_REGISTER, 9, &registration_schema, &registration,
                (struct span){0});
    (void)serving(1, true);
    uint32_t caller = cluster_open(1, NULL, NULL);
    struct request request = {.path = span_text("work"),
                              .type = VALUE_STRING,
                              .is_idempotent = true,
                              .to = handler.session};
    cluster_say(caller, KIND_REQUEST, 1, &request_schema, &request, span_text("x"));
    cr_assert_eq(cluster_letters(handler.client, KIND_REQUEST), 1);
    cluster_disconnect(handler.client);
    cluster_wait_ms(SESSION_AWAY_MS - 100);
    cr_assert(!has_outcome(caller, 1));
    cluster_wait_ms(200);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_HANDLER_LOST);
}

/* Starts an authentication handler whose session outlives its connection. */
static struct handler judge_at(uint32_t node)
{
    struct handler handler = lasting(node, false);
    cr_assert_eq(visitors_register(handler.client, "corp"), ERROR_OK);
    cluster_wait_ms(500);
    return handler;
}

Test(request_recovery, a_session_that_missed_a_request_has_not_recovered)
{
    struct registration registration = {.kind = HANDLER_DIRECT, .path = span_text("work")};
    struct request request = {.path = span_text("work"), .type = VALUE_STRING, .timeout_ms = 1000};
    cluster_pair();
    struct handler target = lasting(0, false);
    uint32_t caller = cluster_open(1, NULL, NULL);
    cluster_say(target.client, KIND_REGISTER, 1, &registration_schema, &registration,
                (struct span){0});
    request.to = target.session;
    cluster_disconnect(target.client);
    cluster_say(caller, KIND_REQUEST, 1, &request_schema, &request, span_text("x"));
    cluster_wait_ms(2000);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_TIMEOUT);
    come_back(&target, 0, 1);
    cr_assert(!target.has_recovered);
    cluster_disconnect(target.client);
    come_back(&target, 0, 2);
    cr_assert(target.has_recovered, "it was told");
}

Test(request_recovery, a_login_is_decided_by_another_handler)
{
    visitors_city(3, "anonymous,handler:corp");
    for (uint32_t node = 0; node < 2; node++) {
        struct handler first = judge_at(0);
        uint32_t ada = visitors_hello(node, "ada", "x");
        uint64_t number = cluster_find(first.client, KIND_AUTHENTICATE, 0)->correlation;
        struct handler second = judge_at(2);
        cluster_disconnect(first.client);
        cr_assert_not_null(cluster_find(second.client, KIND_AUTHENTICATE, 0));
        come_back(&first, 0, 2);
        visitors_say_decision(first.client, number, DECISION_DENY, (struct span){0});
        cr_assert_eq(visitors_answer(ada), ERROR_NOT_READY, "it is not asked any more");
        visitors_decide(second.client, DECISION_ALLOW);
        cr_assert_eq(visitors_answer(ada), ERROR_OK);
        cluster_disconnect(first.client);
        cluster_disconnect(second.client);
        cluster_wait_ms(RECONNECT_MS + 1000);
    }
}

Test(request_recovery, a_login_waits_for_the_only_handler)
{
    visitors_city(1, "anonymous,handler:corp");
    struct handler handler = judge_at(0);
    uint32_t ada = visitors_hello(0, "ada", "x");
    uint64_t number = cluster_find(handler.client, KIND_AUTHENTICATE, 0)->correlation;
    cluster_disconnect(handler.client);
    cluster_wait_ms(1000);
    come_back(&handler, 0, 2);
    visitors_say_decision(handler.client, number, DECISION_ALLOW, (struct span){0});
    cr_assert_eq(visitors_answer(ada), ERROR_OK);
}

/* Returns a caller on node 0, for whose handler of work/eu the node has stopped waiting. */
static uint32_t abandon_handler(struct handler *handler, uint32_t node)
{
    *handler = lasting(node, true);
    cluster_register(handler->client, "work/eu");
    cluster_tell(handler->client, MESH_CONNECTION_LOST);
    cluster_wait_ms(SESSION_AWAY_MS + 100);
    return cluster_open(0, NULL, NULL);
}

Test(request_recovery, the_parent_serves_once_the_node_has_stopped_waiting)
{
    cluster_pair();
    uint32_t parent = serving(1, true).client;
    for (uint32_t node = 0; node < 2; node++) {
        struct handler handler;
        uint32_t caller = abandon_handler(&handler, node);
        cluster_request(caller, 1, "work/eu/cart", "x");
        cr_assert_eq(cluster_letters(parent, KIND_REQUEST), 1);
        come_back(&handler, node, 1);
        cluster_wait_ms(100);
        cluster_request(caller, 2, "work/eu/cart", "x");
        cr_assert_eq(cluster_letters(handler.client, KIND_REQUEST), 1);
        cluster_say(handler.client, KIND_UNREGISTER, 2, &registration_schema,
                    &(struct registration){.kind = HANDLER_REQUEST, .path = span_text("work/eu")},
                    (struct span){0});
        cluster_wait_ms(100);
        cluster_forget(parent);
    }
}

Test(request_recovery, a_request_that_waited_for_an_ended_worker_goes_to_the_parent)
{
    cluster_pair();
    uint32_t parent = serving(1, true).client, caller = cluster_open(0, NULL, NULL);
    struct handler handler = lasting(1, true);
    cluster_register(handler.client, "work/eu");
    cluster_tell(handler.client, MESH_CONNECTION_LOST);
    cluster_request(caller, 1, "work/eu", "x");
    cluster_wait_ms(SESSION_AWAY_MS - 100);
    cr_assert_eq(cluster_letters(parent, KIND_REQUEST), 0);
    cluster_wait_ms(200);
    cr_assert_eq(cluster_letters(parent, KIND_REQUEST), 1);
}

Test(request_recovery, without_a_parent_the_request_fails_as_not_executed)
{
    struct handler handler;
    cluster_pair();
    uint32_t caller = abandon_handler(&handler, 1);
    cluster_request(caller, 1, "work/eu", "x");
    cluster_wait_ms(SESSION_AWAY_MS);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_CLUSTER_ROUTING);
    const struct request brief = {
        .path = span_text("work/eu"), .type = VALUE_STRING, .timeout_ms = 50};
    cluster_say(caller, KIND_REQUEST, 2, &request_schema, &brief, span_text("x"));
    cr_assert_eq(cluster_outcome(caller, 2), ERROR_CLUSTER_ROUTING, "not TIMEOUT");
}

static struct handler serving_one_at_a_time(uint32_t node)
{
    struct handler handler = lasting(node, true);
    const struct registration registration = {
        .kind = HANDLER_REQUEST, .path = span_text("work"), .concurrency = 1};
    cluster_say(handler.client, KIND_REGISTER, 2, &registration_schema, &registration,
                (struct span){0});
    cluster_wait_ms(500);
    return handler;
}

Test(request_recovery, a_retry_at_the_same_handler_has_a_new_number)
{
    cluster_pair();
    struct handler first = serving_one_at_a_time(0);
    uint32_t caller = cluster_open(0, NULL, NULL);
    ask(caller, 1, true);
    uint64_t number = cluster_find(first.client, KIND_REQUEST, 0)->correlation;
    (void)serving_one_at_a_time(0);
    ask(caller, 2, false); /* occupies the other handler */
    cluster_disconnect(first.client);
    come_back(&first, 0, 2);
    cluster_wait_ms(100);
    cr_assert_neq(cluster_find(first.client, KIND_REQUEST, 0)->correlation, number);
}

Test(request_recovery, a_cancelled_request_that_a_client_never_received_keeps_no_slot)
{
    cluster_pair();
    struct handler handler = serving_one_at_a_time(0);
    uint32_t caller = cluster_open(0, NULL, NULL);
    ask(caller, 1, false); /* into a half-open connection */
    cluster_say(caller, KIND_CANCEL, 1, NULL, NULL, (struct span){0});
    come_back(&handler, 0, 1);
    ask(caller, 2, false);
    cr_assert_eq(cluster_letters(handler.client, KIND_REQUEST), 1);
}

Test(request_recovery, the_whole_queue_of_an_ended_worker_goes_to_the_parent)
{
    cluster_pair();
    struct handler handler = serving_one_at_a_time(1);
    uint32_t parent = cluster_open(0, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    const struct registration child = {
        .kind = HANDLER_REQUEST, .path = span_text("shop/eu"), .concurrency = 1};
    cluster_say(handler.client, KIND_REGISTER, 3, &registration_schema, &child, (struct span){0});
    cluster_register(parent, "shop");
    for (uint64_t number = 1; number <= 6; number++)
        cluster_request(caller, number, "shop/eu", "x");
    cluster_disconnect(handler.client);
    cluster_wait_ms(SESSION_AWAY_MS + 100);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_HANDLER_LOST);
    cr_assert_eq(cluster_letters(parent, KIND_REQUEST), 5);
}

Test(request_recovery, a_handler_that_returns_gets_no_more_than_its_concurrency)
{
    cluster_pair();
    struct handler handler = serving_one_at_a_time(0);
    uint32_t callers[] = {cluster_open(0, NULL, NULL), cluster_open(1, NULL, NULL)};
    cluster_disconnect(handler.client);
    cluster_wait_ms(100);
    for (uint64_t number = 0; number < 6; number++)
        ask(callers[number % 2], number + 1, false);
    come_back(&handler, 0, 1);
    for (int served = 0; served < 6; served++) {
        cluster_wait_ms(200);
        cr_assert_eq(cluster_letters(handler.client, KIND_REQUEST), 1);
        uint64_t number = cluster_find(handler.client, KIND_REQUEST, 0)->correlation;
        cluster_forget(handler.client);
        cluster_respond(handler.client, number, "done");
    }
    for (uint64_t number = 0; number < 6; number++)
        cr_assert_eq(cluster_outcome(callers[number % 2], number + 1), ERROR_OK);
}
