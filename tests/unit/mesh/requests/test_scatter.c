/* test_scatter.c - checks requests to filters: the number of sessions, the outcome of each
 * and the end, with and without losses. */
#include <criterion/criterion.h>
#include <string.h>

#include "mesh/loop/core.h"
#include "tests/unit/mesh/returners.h"

TestSuite(scatter, .init = cluster_begin, .fini = cluster_end);

static uint32_t listener(uint32_t node, const char *tier)
{
    uint32_t client = cluster_open(node, "tier", tier);
    struct registration registration = {.kind = HANDLER_DIRECT, .path = span_text("chat")};
    cluster_say(client, KIND_REGISTER, 7001, &registration_schema, &registration, (struct span){0});
    cr_assert_not_null(cluster_find(client, KIND_DONE, 7001));
    return client;
}

static void ask(uint32_t caller, uint64_t correlation, const char *filter, uint32_t timeout_ms)
{
    struct request request = {.path = span_text("chat"),
                              .type = VALUE_STRING,
                              .timeout_ms = timeout_ms,
                              .filter = span_text(filter)};
    cluster_say(caller, KIND_REQUEST, correlation, &request_schema, &request, span_text("hello"));
}

static void answer(uint32_t client, const char *value)
{
    const struct message *message = cluster_find(client, KIND_REQUEST, 0);
    cr_assert_not_null(message);
    cluster_respond(client, message->correlation, value);
}

static struct spread spread_of(uint32_t caller, uint64_t correlation)
{
    struct spread spread;
    const struct message *message = cluster_find(caller, KIND_SPREAD, correlation);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&spread_schema, message->fields, &spread), ERROR_OK);
    return spread;
}

static struct response end_of(uint32_t caller, uint64_t correlation)
{
    struct response response;
    const struct message *message = cluster_find(caller, KIND_RESPONSE, correlation);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&response_schema, message->fields, &response), ERROR_OK);
    return response;
}

/* Returns the outcome of that session that the caller got; MOVED: none. */
static enum error part_of(uint32_t caller, uint32_t of)
{
    for (size_t i = 0; i < cluster_clients[caller].unacked_count; i++) {
        const struct message *message = &cluster_clients[caller].letters[i].message;
        struct part part;
        if (message->kind != KIND_PART)
            continue;
        cr_assert_eq(schema_decode(&part_schema, message->fields, &part), ERROR_OK);
        cr_assert_eq(part.number, 0, "the members' own");
        if (session_id_equal(part.session, cluster_clients[of].session))
            return (enum error)part.outcome;
    }
    return ERROR_MOVED;
}

/* Returns the result of that node from a body of groups. */
static struct node_answer node_in(struct span body, const char *name)
{
    struct node_answer answer = {.code = ERROR_MOVED};
    enum error error;
    while (schema_group_next(&node_answer_schema, &body, &answer, &error)) {
        if (span_equal(answer.node, span_text(name)))
            return answer;
    }
    return (struct node_answer){.code = ERROR_MOVED};
}

Test(scatter, say_how_many_then_of_each_then_the_end)
{
    cluster_pair();
    uint32_t near = listener(0, "gold"), far = listener(1, "gold"), other = listener(1, "trial");
    uint32_t caller = cluster_open(0, NULL, NULL);
    ask(caller, 9, "tier is 'gold'", 5000);
    struct spread spread = spread_of(caller, 9);
    cr_assert_eq(spread.sent, 2);
    cr_assert_eq(spread.nodes_asked, 2);
    cr_assert_eq(spread.nodes_answered, 2);
    struct span body = cluster_find(caller, KIND_SPREAD, 9)->body;
    cr_assert_eq(node_in(body, cluster_nodes[1].config.name).matched, 1);
    cr_assert_eq(cluster_letters(other, KIND_REQUEST), 0);
    answer(far, "from afar");
    cr_assert_eq(part_of(caller, far), ERROR_OK);
    cr_assert_null(cluster_find(caller, KIND_RESPONSE, 9));
    answer(near, "from here");
    cr_assert_eq(cluster_letters(caller, KIND_PART), 2);
    struct response end = end_of(caller, 9);
    cr_assert_eq(end.outcome, ERROR_OK);
    cr_assert_eq(end.sent, 2);
    cr_assert_eq(end.answered, 2);
    cr_assert_eq(end.nodes_answered, 2);
    cr_assert_eq(cluster_count(0, COUNTER_requests_ok), 1);
    cr_assert_eq(cluster_count(0, COUNTER_parts_answered), 2);
}

Test(scatter, where_nothing_matches_end_at_once)
{
    cluster_pair();
    uint32_t caller = cluster_open(0, NULL, NULL);
    ask(caller, 9, "tier is 'none'", 5000);
    cr_assert_eq(spread_of(caller, 9).sent, 0);
    cr_assert_eq(end_of(caller, 9).outcome, ERROR_OK);
}

Test(scatter, with_a_bad_filter_make_no_peer_hear_of_them)
{
    cluster_pair();
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_wait_ms(300);
    uint64_t frames = cluster_count(0, COUNTER_forward_frames_out);
    ask(caller, 9, "tier is gold", 5000);
    struct client_error error;
    const struct message *message = cluster_find(caller, KIND_ERROR, 9);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_error_schema, message->fields, &error), ERROR_OK);
    cr_assert_eq(error.code, ERROR_INVALID_FILTER);
    cr_assert_eq(error.column, 9);
    cr_assert_eq(cluster_count(0, COUNTER_forward_frames_out), frames);
    cr_assert_eq(cluster_count(0, COUNTER_requests_other), 1);
}

Test(scatter, tell_of_those_that_do_not_listen)
{
    cluster_pair();
    uint32_t deaf = cluster_open(1, "tier", "gold"), caller = cluster_open(0, NULL, NULL);
    ask(caller, 9, "tier is 'gold'", 5000);
    cr_assert_eq(part_of(caller, deaf), ERROR_UNHANDLED);
    cr_assert_eq(end_of(caller, 9).outcome, ERROR_OK);
}

Test(scatter, include_the_caller_if_it_matches)
{
    cluster_pair();
    uint32_t caller = listener(0, "gold");
    ask(caller, 9, "tier is 'gold'", 5000);
    answer(caller, "myself");
    cr_assert_eq(part_of(caller, caller), ERROR_OK);
    cr_assert_eq(end_of(caller, 9).answered, 1);
}

Test(scatter, at_the_deadline_name_those_that_said_nothing)
{
    cluster_pair();
    uint32_t near = listener(0, "gold"), far = listener(1, "gold");
    uint32_t caller = cluster_open(0, NULL, NULL);
    ask(caller, 9, "tier is 'gold'", 700);
    answer(near, "here");
    cluster_wait_ms(600);
    cr_assert_null(cluster_find(caller, KIND_RESPONSE, 9));
    cluster_wait_ms(400);
    cr_assert_eq(part_of(caller, far), ERROR_TIMEOUT);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 1);
    cr_assert_eq(end_of(caller, 9).answered, 2);
    cr_assert_eq(cluster_letters(far, KIND_CANCEL), 1);
    answer(far, "late");
    cr_assert_eq(cluster_letters(caller, KIND_PART), 2);
}

Test(scatter, name_the_node_that_died)
{
    cluster_pair();
    uint32_t near = listener(0, "gold"), far = listener(1, "gold"), second = listener(1, "gold");
    uint32_t caller = cluster_open(0, NULL, NULL);
    ask(caller, 9, "tier is 'gold'", 5000);
    answer(near, "here");
    answer(second, "here");
    cluster_crash(1);
    struct response end = end_of(caller, 9);
    cr_assert_eq(end.outcome, ERROR_HANDLER_LOST);
    cr_assert_eq(end.sent, 3);
    cr_assert_eq(end.answered, 2);
    cr_assert_eq(end.nodes_answered, 1);
    struct node_answer lost =
        node_in(cluster_find(caller, KIND_RESPONSE, 9)->body, cluster_nodes[1].config.name);
    cr_assert_eq(lost.code, ERROR_HANDLER_LOST);
    cr_assert_eq(lost.applied, 1);
    cr_assert_eq(lost.failed, 1);
    cr_assert_eq(part_of(caller, far), ERROR_MOVED, "of that one nothing is said but in the end");
    cr_assert_eq(cluster_count(0, COUNTER_parts_failed), 1);
}

Test(scatter, over_a_link_that_is_lost_leave_nothing_behind)
{
    cluster_pair();
    uint32_t far = listener(1, "gold"), caller = cluster_open(0, NULL, NULL);
    ask(caller, 9, "tier is 'gold'", 60000);
    cluster_break_forward(0, 1);
    cr_assert_eq(end_of(caller, 9).outcome, ERROR_HANDLER_LOST);
    cluster_mend_forward(0, 1);
    cr_assert_eq(cluster_letters(far, KIND_CANCEL), 1, "whom it asked is told, and its share ends");
}

/* One of two nodes is lost before it has counted. `near` matches on the caller's node, or nobody
 * does. */
static struct response end_without_the_other_node(const char *near_tier)
{
    cluster_pair();
    uint32_t near = listener(0, near_tier), caller = cluster_open(0, NULL, NULL);
    cluster_stop(1);
    ask(caller, 9, "tier is 'gold'", 20000);
    cr_assert_null(cluster_find(caller, KIND_SPREAD, 9));
    cluster_crash(1);
    if (cluster_letters(near, KIND_REQUEST) > 0)
        answer(near, "here");
    return end_of(caller, 9);
}

Test(scatter, that_a_session_has_got_do_not_end_as_if_nothing_was_done)
{
    struct response end = end_without_the_other_node("gold");
    cr_assert_eq(end.answered, 1);
    cr_assert_eq(end.outcome, ERROR_HANDLER_LOST);
    cr_assert(strncmp((const char *)end.message.data, "sessions may have executed it", 29) == 0);
}

Test(scatter, that_no_session_has_got_say_so)
{
    cr_assert_eq(end_without_the_other_node("trial").outcome, ERROR_CLUSTER_ROUTING);
}

Test(scatter, cancelled_end_once_and_those_asked_hear_of_it)
{
    cluster_pair();
    uint32_t near = listener(0, "gold"), far = listener(1, "gold");
    uint32_t caller = cluster_open(0, NULL, NULL);
    ask(caller, 9, "tier is 'gold'", 5000);
    cluster_say(caller, KIND_CANCEL, 9, NULL, NULL, (struct span){0});
    cr_assert_eq(end_of(caller, 9).outcome, ERROR_CANCELLED);
    cr_assert_eq(cluster_letters(near, KIND_CANCEL), 1);
    cr_assert_eq(cluster_letters(far, KIND_CANCEL), 1);
    answer(far, "late");
    cr_assert_eq(cluster_letters(caller, KIND_PART), 0);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 1);
}

Test(scatter, of_a_caller_who_goes_are_cancelled_everywhere)
{
    cluster_pair();
    uint32_t near = listener(0, "gold"), far = listener(1, "gold");
    uint32_t caller = cluster_open(0, NULL, NULL);
    ask(caller, 9, "tier is 'gold'", 5000);
    cluster_disconnect(caller);
    cr_assert_eq(cluster_letters(near, KIND_CANCEL), 1);
    cr_assert_eq(cluster_letters(far, KIND_CANCEL), 1);
    cr_assert_eq(cluster_count(0, COUNTER_requests_cancelled), 1);
}

Test(scatter, take_a_session_that_closes_for_lost_or_for_none)
{
    cluster_pair();
    uint32_t far = listener(1, "gold"), waiting = listener(1, "gold");
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_tell(waiting, MESH_CONNECTION_FULL);
    ask(caller, 9, "tier is 'gold'", 5000);
    cluster_disconnect(far);
    cluster_disconnect(waiting);
    cr_assert_eq(part_of(caller, far), ERROR_HANDLER_LOST);
    cr_assert_eq(part_of(caller, waiting), ERROR_NO_SUCH_SESSION);
    cr_assert_eq(end_of(caller, 9).outcome, ERROR_OK);
}

Test(scatter, whose_frames_come_twice_ask_once_and_tell_once)
{
    cluster_pair();
    uint32_t far = listener(1, "gold"), second = listener(1, "gold");
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_repeats = true;
    ask(caller, 9, "tier is 'gold'", 5000);
    cr_assert_eq(cluster_letters(far, KIND_REQUEST), 1);
    answer(far, "one");
    cr_assert_null(cluster_find(caller, KIND_RESPONSE, 9));
    answer(second, "two");
    cluster_repeats = false;
    cr_assert_eq(cluster_letters(caller, KIND_PART), 2);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 1);
    cr_assert_eq(end_of(caller, 9).answered, 2);
}

Test(scatter, ask_more_than_the_first_window_as_answers_come)
{
    enum { LISTENERS = 40 };
    uint32_t listeners[LISTENERS];
    cluster_end();
    cluster_begin();
    cluster_nodes[1].config.requests_in_flight_max = 64;
    cluster_nodes[1].config.sessions_max = 64;
    cluster_start(0);
    cluster_start(1);
    cluster_wait_ms(3000);
    for (uint32_t i = 0; i < LISTENERS; i++)
        listeners[i] = listener(1, "gold");
    uint32_t caller = cluster_open(0, NULL, NULL);
    ask(caller, 9, "tier is 'gold'", 5000);
    cr_assert_eq(spread_of(caller, 9).sent, LISTENERS);
    size_t asked = 0;
    for (uint32_t i = 0; i < LISTENERS; i++)
        asked += cluster_letters(listeners[i], KIND_REQUEST);
    cr_assert_eq(asked, 8);
    cluster_wait_ms(200); /* no session answers; the others are asked all the same */
    for (uint32_t i = 0; i < LISTENERS; i++)
        answer(listeners[i], "here");
    cr_assert_eq(cluster_letters(caller, KIND_PART), LISTENERS);
    cr_assert_eq(end_of(caller, 9).outcome, ERROR_OK);
}

Test(scatter, give_a_small_window_to_one_node_at_a_time)
{
    for (uint32_t node = 0; node < 3; node++) {
        cluster_nodes[node].config.session_queue_messages = 1000;
        cluster_nodes[node].config.sessions_max = 32;
        cluster_nodes[node].config.requests_in_flight_max = 64;
        cluster_start(node);
    }
    cluster_wait_ms(8000);
    for (uint32_t i = 0; i < 16; i++)
        (void)listener(1 + i % 2, "gold");
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_wait_ms(300);
    uint64_t before = cluster_count(0, COUNTER_forward_messages_out);
    ask(caller, 9, "tier is 'gold'", 5000);
    cluster_wait_ms(100);
    for (uint32_t client = 0; client < caller; client++)
        answer(client, "here");
    cr_assert_eq(end_of(caller, 9).answered, 16);
    cr_assert_eq(cluster_count(0, COUNTER_forward_messages_out) - before, 4,
                 "each node gets the request and one allowance");
}

Test(scatter, of_a_caller_that_does_not_read_wait_and_do_not_end_it)
{
    enum { LISTENERS = 40 };
    uint32_t listeners[LISTENERS];
    cluster_end();
    cluster_begin();
    cluster_nodes[0].config.session_queue_messages = 32;
    cluster_nodes[1].config.requests_in_flight_max = 64;
    cluster_nodes[1].config.sessions_max = 64;
    cluster_start(0);
    cluster_start(1);
    cluster_wait_ms(3000);
    for (uint32_t i = 0; i < LISTENERS; i++)
        listeners[i] = listener(1, "gold");
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_tell(caller, MESH_CONNECTION_FULL);
    ask(caller, 9, "tier is 'gold'", 60000);
    for (int round = 0; round < 20; round++) {
        cluster_wait_ms(100);
        for (uint32_t i = 0; i < LISTENERS; i++) {
            if (cluster_letters(listeners[i], KIND_REQUEST) > 0)
                answer(listeners[i], "here");
        }
        if (round == 9) {
            cr_assert_lt(cluster_count(0, COUNTER_parts_answered), 32);
            cluster_tell(caller, MESH_CONNECTION_WRITABLE);
        }
    }
    cr_assert_null(cluster_find(caller, KIND_GOODBYE, 0));
    cr_assert_eq(cluster_letters(caller, KIND_PART), LISTENERS);
    cr_assert_eq(end_of(caller, 9).outcome, ERROR_OK);
}

Test(scatter, beyond_the_share_of_one_session_are_overloaded)
{
    cluster_end();
    cluster_begin();
    cluster_nodes[1].config.requests_in_flight_max = 64;
    cluster_start(0);
    cluster_start(1);
    cluster_wait_ms(3000);
    (void)listener(1, "gold");
    uint32_t caller = cluster_open(0, NULL, NULL);
    for (uint64_t i = 1; i <= 17; i++)
        ask(caller, i, "tier is 'gold'", 5000);
    cr_assert_eq(end_of(caller, 17).outcome, ERROR_OVERLOADED);
    cr_assert_null(cluster_find(caller, KIND_RESPONSE, 16));
}

/* Answers all requests that the listener has received. */
static void answer_all(uint32_t client, const char *value)
{
    for (size_t i = 0; i < cluster_clients[client].unacked_count; i++) {
        const struct message *message = &cluster_clients[client].letters[i].message;
        if (message->kind == KIND_REQUEST)
            cluster_respond(client, message->correlation, value);
    }
    cluster_forget(client);
}

/* Counts and forgets the parts that have a value. Requires that no request has failed. */
static size_t take_parts(uint32_t caller)
{
    size_t parts = 0;
    for (size_t i = 0; i < cluster_clients[caller].unacked_count; i++) {
        const struct message *message = &cluster_clients[caller].letters[i].message;
        parts += message->kind == KIND_PART && message->body.bytes > 0;
        if (message->kind == KIND_RESPONSE)
            cr_assert_eq(end_of(caller, message->correlation).outcome, ERROR_OK);
    }
    cluster_forget(caller);
    return parts;
}

/* The windows open fully, and then all responses arrive while the caller does not read. */
static void ask_concurrently(uint32_t count, const char *value)
{
    enum { LISTENERS = 20 };
    uint32_t listeners[LISTENERS];
    size_t parts = 0;
    cluster_nodes[1].config.requests_in_flight_max = 1024;
    cluster_nodes[1].config.sessions_max = 64;
    cluster_start(0);
    cluster_start(1);
    cluster_wait_ms(3000);
    for (uint32_t i = 0; i < LISTENERS; i++)
        listeners[i] = listener(1, "gold");
    uint32_t caller = cluster_open(0, NULL, NULL);
    for (uint32_t i = 1; i <= count; i++)
        ask(caller, i, "tier is 'gold'", 30000);
    for (int round = 0; round < 2 * LISTENERS; round++) {
        cluster_wait_ms(100);
        cluster_tell(caller, MESH_CONNECTION_FULL);
        for (uint32_t i = 0; i < LISTENERS; i++)
            answer_all(listeners[i], value);
        parts += take_parts(caller);
        cluster_tell(caller, MESH_CONNECTION_WRITABLE);
        parts += take_parts(caller);
    }
    cr_assert_eq(parts, count * LISTENERS, "%u requests got %zu parts", count, parts);
    cr_assert_eq(cluster_count(0, COUNTER_requests_ok), count);
}

Test(scatter, of_one_caller_share_its_queue)
{
    for (uint32_t count = 1; count <= 16; count += 5) {
        cluster_nodes[0].config.session_queue_messages = 60;
        ask_concurrently(count, "hi");
        cluster_end();
        cluster_begin();
    }
}

/* Starts two nodes with that many silent sessions, and returns a caller. */
static uint32_t start_with_silent(uint32_t in_flight, uint32_t queue_messages, uint32_t silent)
{
    for (uint32_t i = 0; i < 2; i++) {
        cluster_nodes[i].config.requests_in_flight_max = in_flight;
        cluster_nodes[i].config.sessions_max = 256;
    }
    cluster_nodes[0].config.session_queue_messages = queue_messages;
    cluster_start(0);
    cluster_start(1);
    cluster_wait_ms(3000);
    for (uint32_t i = 0; i < silent; i++)
        cluster_clients[listener(1, "gold")].discards = true;
    return cluster_open(0, NULL, NULL);
}

Test(scatter, reach_the_others_while_many_wait_for_a_silent_session)
{
    uint32_t caller = start_with_silent(65536, 10000, 1), healthy = listener(1, "gold");
    for (uint64_t i = 1; i <= 300; i++) {
        ask(caller, i, "tier is 'gold'", 10000);
        cluster_wait_ms(20);
        answer_all(healthy, "seen");
        cr_assert_eq(take_parts(caller), 1);
    }
    cluster_clients[caller].discards = true;
    cluster_wait_ms(3900);
    cr_assert_eq(cluster_count(0, COUNTER_parts_answered), 300, "it keeps its whole deadline");
    cluster_wait_ms(6500);
    cr_assert_eq(cluster_count(0, COUNTER_requests_ok), 300);
}

Test(scatter, pass_more_silent_sessions_than_the_callers_queue_holds)
{
    uint32_t caller = start_with_silent(1024, 32, 50), healthy = listener(1, "gold");
    ask(caller, 9, "tier is 'gold'", 5000);
    cluster_wait_ms(3000);
    answer(healthy, "seen");
    cluster_tell(caller, MESH_CONNECTION_FULL); /* all timeouts come at once */
    cluster_wait_ms(3000);
    cluster_tell(caller, MESH_CONNECTION_WRITABLE);
    cr_assert_eq(cluster_letters(caller, KIND_PART), 51);
    cr_assert_eq(end_of(caller, 9).outcome, ERROR_OK);
    cr_assert_geq(cluster_count(0, COUNTER_parts_overdue), 50);
}

static void expect_limit_at(uint32_t node)
{
    cr_assert_gt(cluster_count(node, COUNTER_filter_requests_limited), 0);
    cr_assert_not_null(strstr(cluster_said(node, NOTICE_LIMIT_REACHED), "requests.in_flight"));
}

Test(scatter, are_refused_while_too_many_parts_wait)
{
    uint32_t caller = start_with_silent(2048, 10000, 80);
    for (uint64_t i = 1; i <= 21; i++) {
        ask(caller, i, "tier is 'gold'", 60000);
        cluster_wait_ms(500);
    }
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 1);
    cr_assert_eq(end_of(caller, 21).outcome, ERROR_OVERLOADED);
    expect_limit_at(0);
}

Test(scatter, keep_parts_in_the_window_beyond_the_limit)
{
    uint32_t caller = start_with_silent(32, 16, 40);
    ask(caller, 9, "tier is 'gold'", 5000);
    cluster_wait_ms(4900);
    cr_assert_eq(cluster_count(0, COUNTER_parts_overdue), 24);
    cluster_wait_ms(600);
    cr_assert_eq(end_of(caller, 9).outcome, ERROR_TIMEOUT);
    expect_limit_at(0);
}

Test(scatter, report_the_sessions_for_which_their_node_has_no_entry)
{
    uint32_t caller = start_with_silent(8, 10000, 8), last = listener(1, "gold");
    ask(caller, 9, "tier is 'gold'", 5000);
    cluster_wait_ms(100);
    cr_assert_eq(part_of(caller, last), ERROR_OVERLOADED);
    expect_limit_at(1);
}
