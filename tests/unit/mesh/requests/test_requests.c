/* test_requests.c - checks that each request gets exactly one outcome, the right one. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "mesh/queue/send_queue.h"
#include "mesh/requests/dispatch.h"
#include "mesh/requests/handler_select.h"
#include "tests/unit/mesh/cluster.h"

TestSuite(requests, .init = cluster_begin, .fini = cluster_end);

static struct request request_in(const struct message *message)
{
    struct request request;
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&request_schema, message->fields, &request), ERROR_OK);
    return request;
}

Test(requests, cross_the_mesh_and_come_back)
{
    cluster_pair();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "/echo/");
    cluster_request(caller, 5, "echo/below", "hello");
    const struct message *asked = cluster_find(handler, KIND_REQUEST, 0);
    struct request request = request_in(asked);
    cr_assert(span_equal(request.path, span_text("echo/below")));
    cr_assert(session_id_equal(request.sender, cluster_clients[caller].session));
    cr_assert(span_equal(asked->body, span_text("hello")));
    cluster_respond(handler, asked->correlation, "back");
    cr_assert_eq(cluster_outcome(caller, 5), ERROR_OK);
    cr_assert(span_equal(cluster_find(caller, KIND_RESPONSE, 5)->body, span_text("back")));
    cr_assert_eq(cluster_count(0, COUNTER_requests_forwarded), 1);
    cr_assert_eq(cluster_count(1, COUNTER_requests_handed_over), 1);
    cr_assert_eq(cluster_count(1, COUNTER_responses_forwarded), 1);
    cr_assert_eq(cluster_count(0, COUNTER_requests_ok), 1);
}

Test(requests, to_a_handler_here_send_nothing_to_any_peer)
{
    cluster_pair();
    uint32_t handler = cluster_open(0, NULL, NULL), far = cluster_open(1, NULL, NULL);
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "echo");
    cluster_register(far, "echo");
    uint64_t frames = cluster_count(0, COUNTER_forward_frames_out);
    for (uint64_t i = 1; i <= 5; i++) {
        cluster_request(caller, i, "echo", "x");
        cluster_respond(handler, cluster_find(handler, KIND_REQUEST, 0)->correlation, "y");
        cluster_forget(handler);
        cr_assert_eq(cluster_outcome(caller, i), ERROR_OK);
    }
    cr_assert_eq(cluster_count(0, COUNTER_requests_forwarded), 0);
    /* The nodes may compare their logs meanwhile, but nothing leaves for each request. */
    cr_assert_lt(cluster_count(0, COUNTER_forward_frames_out), frames + 5);
    cr_assert_eq(cluster_letters(far, KIND_REQUEST), 0);
}

Test(requests, the_most_specific_path_wins_over_the_nearer_handler)
{
    cluster_pair();
    uint32_t near = cluster_open(0, NULL, NULL), far = cluster_open(1, NULL, NULL);
    cluster_register(near, "a");
    cluster_register(far, "a/b");
    cluster_request(near, 1, "a/b/c", "x");
    cr_assert_eq(cluster_letters(near, KIND_REQUEST), 0);
    cr_assert_eq(cluster_letters(far, KIND_REQUEST), 1);
}

Test(requests, nobody_serves_are_said_so_at_once)
{
    cluster_pair();
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_request(caller, 9, "nobody/here", "x");
    struct response response;
    const struct message *message = cluster_find(caller, KIND_RESPONSE, 9);
    cr_assert_eq(schema_decode(&response_schema, message->fields, &response), ERROR_OK);
    cr_assert_eq(response.outcome, ERROR_NO_HANDLER);
    cr_assert(
        span_equal(response.message, span_text("no handler for nobody/here on 2 of 2 nodes")));
}

Test(requests, with_a_bad_path_or_value_are_answered_and_go_nowhere)
{
    cluster_pair();
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_request(caller, 1, "a//b", "x");
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_INVALID_PATH);
    struct request request = {.path = span_text("a"), .type = VALUE_INT64};
    cluster_say(caller, KIND_REQUEST, 2, &request_schema, &request, span_text("short"));
    cr_assert_eq(cluster_outcome(caller, 2), ERROR_INVALID_ARGUMENT);
    cr_assert_eq(cluster_count(0, COUNTER_requests_other), 2);
}

Test(requests, end_with_timeout_and_a_late_answer_is_dropped)
{
    cluster_pair();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    struct request request = {.path = span_text("slow"), .type = VALUE_STRING, .timeout_ms = 700};
    cluster_say(caller, KIND_REQUEST, 3, &request_schema, &request, span_text("x"));
    cluster_wait_ms(600);
    cr_assert_null(cluster_find(caller, KIND_RESPONSE, 3));
    cluster_wait_ms(200);
    cr_assert_eq(cluster_outcome(caller, 3), ERROR_TIMEOUT);
    const struct message *asked = cluster_find(handler, KIND_REQUEST, 0);
    cr_assert_not_null(cluster_find(handler, KIND_CANCEL, asked->correlation));
    cluster_respond(handler, asked->correlation, "late");
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 1);
    cr_assert_eq(cluster_count(1, COUNTER_responses_late), 1);
}

Test(requests, that_are_answered_twice_have_one_outcome)
{
    cluster_pair();
    uint32_t handler = cluster_open(0, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "echo");
    cluster_request(caller, 3, "echo", "x");
    uint64_t number = cluster_find(handler, KIND_REQUEST, 0)->correlation;
    cluster_respond(handler, number, "one");
    cluster_respond(handler, number, "two");
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 1);
    cr_assert_eq(cluster_count(0, COUNTER_responses_late), 1);
}

Test(requests, of_another_session_cannot_be_answered)
{
    cluster_pair();
    uint32_t handler = cluster_open(0, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    uint32_t stranger = cluster_open(0, NULL, NULL);
    cluster_register(handler, "echo");
    cluster_request(caller, 3, "echo", "x");
    cluster_respond(stranger, cluster_find(handler, KIND_REQUEST, 0)->correlation, "forged");
    cr_assert_null(cluster_find(caller, KIND_RESPONSE, 3));
}

Test(requests, cancelled_by_the_caller_end_cancelled_and_the_handler_hears)
{
    cluster_pair();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    cluster_request(caller, 4, "slow", "x");
    cluster_say(caller, KIND_CANCEL, 4, NULL, NULL, (struct span){0});
    cr_assert_eq(cluster_outcome(caller, 4), ERROR_CANCELLED);
    cr_assert_eq(cluster_letters(handler, KIND_CANCEL), 1);
}

Test(requests, of_a_caller_who_goes_are_cancelled_at_the_handler)
{
    cluster_pair();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    cluster_request(caller, 4, "slow", "x");
    cluster_disconnect(caller);
    cr_assert_eq(cluster_letters(handler, KIND_CANCEL), 1);
}

Test(requests, are_lost_with_the_session_that_had_them)
{
    cluster_pair();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    cluster_request(caller, 4, "slow", "x");
    cluster_disconnect(handler);
    cr_assert_eq(cluster_outcome(caller, 4), ERROR_HANDLER_LOST);
    cluster_wait_ms(500);
    cluster_request(caller, 5, "slow", "x");
    cr_assert_eq(cluster_outcome(caller, 5), ERROR_NO_HANDLER);
}

Test(requests, are_lost_when_the_link_that_carried_them_breaks)
{
    cluster_pair();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    cluster_request(caller, 4, "slow", "x");
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 1);
    cluster_break_forward(0, 1);
    cr_assert_eq(cluster_outcome(caller, 4), ERROR_HANDLER_LOST);
    cluster_mend_forward(0, 1);
    cr_assert_eq(cluster_letters(handler, KIND_CANCEL), 1, "nobody waits for its answer");
}

Test(requests, are_lost_when_the_handlers_node_dies)
{
    cluster_pair();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    cluster_request(caller, 4, "slow", "x");
    cluster_crash(1);
    cr_assert_eq(cluster_outcome(caller, 4), ERROR_HANDLER_LOST);
    cluster_wait_ms(30000);
    cluster_request(caller, 5, "slow", "x");
    cr_assert_eq(cluster_outcome(caller, 5), ERROR_NO_HANDLER);
}

Test(requests, that_never_left_a_handlers_queue_go_to_the_next_handler)
{
    cluster_pair();
    uint32_t first = cluster_open(0, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    uint32_t second = cluster_open(1, NULL, NULL);
    cluster_register(first, "work");
    cluster_register(second, "work");
    cluster_tell(first, MESH_CONNECTION_FULL);
    cluster_request(caller, 4, "work", "precious");
    cr_assert_eq(cluster_letters(first, KIND_REQUEST), 0);
    cluster_disconnect(first);
    const struct message *asked = cluster_find(second, KIND_REQUEST, 0);
    cr_assert_not_null(asked);
    cr_assert(span_equal(asked->body, span_text("precious")));
    cluster_respond(second, asked->correlation, "done");
    cr_assert_eq(cluster_outcome(caller, 4), ERROR_OK);
    cr_assert_eq(cluster_count(0, COUNTER_requests_rerouted), 1);
}

Test(requests, that_never_left_the_handlers_node_go_back_and_to_the_next_handler)
{
    cluster_pair();
    uint32_t far = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(far, "work");
    cluster_tell(far, MESH_CONNECTION_FULL);
    cluster_request(caller, 4, "work", "precious");
    uint32_t near = cluster_open(0, NULL, NULL);
    cluster_register(near, "work");
    cluster_disconnect(far);
    const struct message *asked = cluster_find(near, KIND_REQUEST, 0);
    cr_assert_not_null(asked);
    cr_assert(span_equal(asked->body, span_text("precious")));
    cr_assert_eq(cluster_letters(far, KIND_REQUEST), 0);
}

Test(requests, that_never_left_for_a_lost_node_go_to_the_next_handler)
{
    cluster_pair();
    uint32_t far = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(far, "work");
    cluster_break_forward(0, 1);
    cluster_request(caller, 4, "work", "precious");
    cr_assert_eq(cluster_letters(far, KIND_REQUEST), 0);
    cluster_mend_forward(0, 1);
    cr_assert_eq(cluster_letters(far, KIND_REQUEST), 1);
    cr_assert(span_equal(cluster_find(far, KIND_REQUEST, 0)->body, span_text("precious")));
}

Test(requests, beyond_the_limit_are_overloaded_and_the_others_go_on)
{
    cluster_pair();
    uint32_t handler = cluster_open(0, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    for (uint64_t i = 1; i <= 9; i++)
        cluster_request(caller, i, "slow", "x");
    cr_assert_eq(cluster_outcome(caller, 9), ERROR_OVERLOADED);
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 8);
    cluster_respond(handler, cluster_find(handler, KIND_REQUEST, 0)->correlation, "y");
    cluster_request(caller, 10, "slow", "x");
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 9);
}

Test(requests, without_a_number_are_refused_as_malformed)
{
    cluster_pair();
    uint32_t handler = cluster_open(0, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    cluster_request(caller, 0, "slow", "x");
    cr_assert_not_null(cluster_find(caller, KIND_ERROR, 0));
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 0);
}

Test(requests, with_a_number_in_use_are_refused_as_malformed)
{
    cluster_pair();
    uint32_t handler = cluster_open(0, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "slow");
    cluster_request(caller, 1, "slow", "x");
    cluster_request(caller, 1, "slow", "x");
    cr_assert_not_null(cluster_find(caller, KIND_ERROR, 1));
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 1);
}

/* A subscriber that does not read for a while, and has 28 of 32 messages waiting. */
Test(requests, are_not_refused_because_updates_of_topics_wait)
{
    cluster_end();
    cluster_begin();
    cluster_nodes[0].config.session_queue_messages = 32;
    cluster_start(0);
    cluster_wait_ms(100);
    uint32_t handler = cluster_open(0, NULL, NULL), writer = cluster_open(0, NULL, NULL);
    uint32_t caller = cluster_open(0, NULL, NULL);
    struct subscription subscription = {.selector = span_text("t/+")};
    cluster_register(handler, "a");
    cluster_say(caller, KIND_SUBSCRIBE, 1, &subscription_schema, &subscription, (struct span){0});
    cluster_wait_ms(50);
    cluster_tell(caller, MESH_CONNECTION_FULL);
    for (uint64_t i = 0; i < 28; i++) {
        const uint8_t path[] = {'t', '/', (uint8_t)('A' + i)};
        struct topic_set set = {.path = span_of(path, sizeof path),
                                .type = VALUE_STRING,
                                .policy = TOPIC_POLICY_ALWAYS};
        cluster_say(writer, KIND_SET, 1 + i, &topic_set_schema, &set, span_text("x"));
    }
    cluster_wait_ms(50);
    cluster_request(caller, 2, "a", "x");
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 1);
    cluster_respond(handler, cluster_find(handler, KIND_REQUEST, 0)->correlation, "y");
    cluster_tell(caller, MESH_CONNECTION_WRITABLE);
    cluster_wait_ms(50);
    cr_assert_eq(cluster_outcome(caller, 2), ERROR_OK);
    cr_assert_eq(cluster_letters(caller, KIND_UPDATE), 28);
}

Test(requests, of_one_session_are_no_more_than_its_queue_has_room_for)
{
    cluster_end();
    cluster_begin();
    cluster_nodes[0].config.session_queue_messages = 32;
    cluster_nodes[0].config.requests_in_flight_max = 64;
    cluster_start(0);
    cluster_wait_ms(100);
    uint32_t handler = cluster_open(0, NULL, NULL), second = cluster_open(0, NULL, NULL);
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "a");
    cluster_register(second, "b");
    for (uint64_t i = 1; i <= 30; i++) /* the handlers read, so no queue is full */
        cluster_request(caller, i, i % 2 == 0 ? "a" : "b", "x");
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST) + cluster_letters(second, KIND_REQUEST),
                 24);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 6);
    cr_assert_eq(cluster_outcome(caller, 25), ERROR_OVERLOADED);
    cluster_tell(caller, MESH_CONNECTION_FULL);
    cluster_disconnect(handler); /* all outcomes come at once, and the caller does not read */
    cluster_disconnect(second);
    cluster_tell(caller, MESH_CONNECTION_WRITABLE);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 30);
    cr_assert_null(cluster_find(caller, KIND_GOODBYE, 0), "and the session stays");
    cluster_request(caller, 31, "nobody", "x");
    cr_assert_eq(cluster_outcome(caller, 31), ERROR_NO_HANDLER, "there is room again");
}

Test(requests, whose_time_is_over_while_they_wait_are_not_handed_over)
{
    cluster_pair();
    uint32_t near = cluster_open(0, NULL, NULL), far = cluster_open(1, NULL, NULL);
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_register(near, "near");
    cluster_register(far, "far");
    cluster_tell(near, MESH_CONNECTION_FULL);
    cluster_tell(far, MESH_CONNECTION_FULL);
    struct request request = {.path = span_text("near"), .type = VALUE_STRING, .timeout_ms = 300};
    cluster_say(caller, KIND_REQUEST, 1, &request_schema, &request, span_text("x"));
    request.path = span_text("far");
    cluster_say(caller, KIND_REQUEST, 2, &request_schema, &request, span_text("x"));
    cluster_wait_ms(500);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_TIMEOUT);
    cr_assert_eq(cluster_outcome(caller, 2), ERROR_TIMEOUT);
    cluster_tell(near, MESH_CONNECTION_WRITABLE);
    cluster_tell(far, MESH_CONNECTION_WRITABLE);
    cr_assert_eq(cluster_letters(near, KIND_REQUEST), 0);
    cr_assert_eq(cluster_letters(far, KIND_REQUEST), 0);
    cr_assert_eq(cluster_letters(near, KIND_CANCEL), 1, "of a number it never heard: nothing");
    cr_assert_eq(cluster_count(0, COUNTER_requests_withdrawn), 1);
    cr_assert_eq(cluster_count(1, COUNTER_requests_withdrawn), 1);
}

Test(requests, cancelled_while_they_wait_are_not_handed_over)
{
    cluster_pair();
    uint32_t far = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(far, "far");
    cluster_tell(far, MESH_CONNECTION_FULL);
    cluster_request(caller, 1, "far", "x");
    cluster_say(caller, KIND_CANCEL, 1, NULL, NULL, (struct span){0});
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_CANCELLED);
    cluster_tell(far, MESH_CONNECTION_WRITABLE);
    cr_assert_eq(cluster_letters(far, KIND_REQUEST), 0);
}

static void ask_idempotent(uint32_t caller, uint64_t correlation, const char *path)
{
    struct request request = {.path = span_text(path), .type = VALUE_STRING, .is_idempotent = true};
    cluster_say(caller, KIND_REQUEST, correlation, &request_schema, &request,
                span_text("precious"));
}

Test(requests, that_may_be_repeated_go_to_another_handler_when_theirs_is_lost)
{
    cluster_pair();
    uint32_t far = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    uint32_t near = cluster_open(0, NULL, NULL);
    cluster_register(far, "work");
    ask_idempotent(caller, 4, "work");
    cr_assert_eq(cluster_letters(far, KIND_REQUEST), 1);
    cluster_register(near, "work");
    cluster_crash(1);
    const struct message *asked = cluster_find(near, KIND_REQUEST, 0);
    cr_assert_not_null(asked);
    cr_assert(span_equal(asked->body, span_text("precious")));
    cluster_respond(near, asked->correlation, "done");
    cr_assert_eq(cluster_outcome(caller, 4), ERROR_OK);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 1);
    cr_assert_eq(cluster_count(0, COUNTER_requests_retried), 1);
}

Test(requests, that_may_be_repeated_are_when_the_session_elsewhere_closes)
{
    cluster_pair();
    uint32_t far = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(far, "work");
    ask_idempotent(caller, 4, "work");
    uint32_t near = cluster_open(0, NULL, NULL);
    cluster_register(near, "work");
    cluster_disconnect(far);
    cr_assert_eq(cluster_letters(near, KIND_REQUEST), 1);
}

Test(requests, that_were_lost_and_find_nobody_else_are_lost_and_not_denied)
{
    cluster_pair();
    uint32_t near = cluster_open(0, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(near, "work");
    ask_idempotent(caller, 4, "work");
    cluster_disconnect(near);
    cr_assert_eq(cluster_outcome(caller, 4), ERROR_HANDLER_LOST, "NO_HANDLER would be a lie");
    cr_assert_eq(cluster_count(0, COUNTER_requests_retried), 1);
}

Test(requests, are_repeated_a_few_times_and_no_more)
{
    cluster_pair();
    uint32_t caller = cluster_open(0, NULL, NULL);
    uint32_t handlers[5];
    for (int i = 0; i < 5; i++) {
        handlers[i] = cluster_open(0, NULL, NULL);
        cluster_register(handlers[i], "work");
    }
    ask_idempotent(caller, 4, "work");
    for (int lost = 0; lost < 4; lost++) {
        for (int i = 0; i < 5; i++) {
            if (cluster_letters(handlers[i], KIND_REQUEST) > 0) {
                cluster_forget(handlers[i]);
                cluster_disconnect(handlers[i]);
                break;
            }
        }
    }
    cr_assert_eq(cluster_outcome(caller, 4), ERROR_HANDLER_LOST);
    cr_assert_eq(cluster_count(0, COUNTER_requests_retried), 3);
    cr_assert_eq(cluster_count(0, COUNTER_requests_handed_over), 4);
}

Test(requests, that_find_no_room_for_their_copy_are_asked_once)
{
    cluster_end();
    cluster_begin();
    cluster_nodes[0].config.queue_memory_max = 1024 * 1024; /* an eighth of it is for copies */
    cluster_start(0);
    cluster_start(1);
    cluster_wait_ms(3000);
    uint32_t near = cluster_open(0, NULL, NULL), second = cluster_open(0, NULL, NULL);
    uint32_t caller = cluster_open(0, NULL, NULL);
    static uint8_t value[150000];
    struct request request = {
        .path = span_text("work"), .type = VALUE_BINARY, .is_idempotent = true};
    cluster_register(near, "work");
    cluster_say(caller, KIND_REQUEST, 4, &request_schema, &request, span_of(value, sizeof value));
    cr_assert_eq(cluster_letters(near, KIND_REQUEST), 1);
    cluster_register(second, "work");
    cluster_disconnect(near);
    cr_assert_eq(cluster_outcome(caller, 4), ERROR_HANDLER_LOST);
    cr_assert_eq(cluster_count(0, COUNTER_requests_not_copied), 1);
}

Test(requests, are_counted_for_each_handler_by_every_node)
{
    cluster_pair();
    uint32_t near = cluster_open(0, NULL, NULL), far = cluster_open(1, NULL, NULL);
    uint32_t caller = cluster_open(0, NULL, NULL);
    cluster_register(near, "near");
    cluster_register(far, "far");
    cluster_request(caller, 1, "far", "x");
    cluster_respond(far, cluster_find(far, KIND_REQUEST, 0)->correlation, "y");
    cluster_forget(far);
    cluster_request(caller, 2, "far", "x");
    struct response refusal = {.outcome = ERROR_REJECTED, .message = span_text("sold out")};
    cluster_say(far, KIND_RESPONSE, cluster_find(far, KIND_REQUEST, 0)->correlation,
                &response_schema, &refusal, (struct span){0});
    cluster_request(caller, 3, "near", "x");
    struct handler_row row = cluster_handler_stats(caller, 50, "far");
    cr_assert_eq(row.requests, 2);
    cr_assert_eq(row.errors, 1);
    cr_assert_eq(row.in_flight, 0);
    cr_assert(span_equal(row.last_error, span_text("REJECTED: sold out")));
    row = cluster_handler_stats(caller, 51, "near");
    cr_assert_eq(row.in_flight, 1);
    cr_assert_eq(row.requests, 1);
}

Test(requests, where_nobody_serves_a_path_any_more_those_above_it_do)
{
    cluster_pair();
    uint32_t above = cluster_open(0, NULL, NULL), below = cluster_open(1, NULL, NULL);
    cluster_register(above, "a");
    cluster_register(below, "a/b");
    const uint64_t gone[] = {cluster_clients[below].session.instance};
    struct choice_search search = {.kind = HANDLER_REQUEST, .path = span_text("a/b/c")};
    struct services *services = cluster_nodes[0].mesh->services;
    struct choice choice;
    cr_assert_eq(handler_select_find(&services->requests, &search, &choice), ERROR_OK);
    cr_assert(session_id_equal(choice.session, cluster_clients[below].session));
    search.gone = gone;
    search.gone_count = 1;
    cr_assert_eq(handler_select_find(&services->requests, &search, &choice), ERROR_OK);
    cr_assert(session_id_equal(choice.session, cluster_clients[above].session));
    cr_assert(choice.is_local);
    search.path = span_text("a-b");
    cr_assert_eq(handler_select_find(&services->requests, &search, &choice), ERROR_NO_HANDLER);
}

/* A request that was given to another handler must not leave to the first one before its
 * GOODBYE. */
Test(requests, that_go_to_a_node_again_ignore_a_duplicate_of_its_first_answer)
{
    cluster_pair();
    uint32_t handler = cluster_open(1, NULL, NULL), caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "a");
    cluster_register(handler, "a/b");
    cluster_stop(1);
    struct registration registration = {.kind = HANDLER_REQUEST, .path = span_text("a/b")};
    cluster_say(handler, KIND_UNREGISTER, 8, &registration_schema, &registration, (struct span){0});
    registration.path = span_text("a");
    cluster_say(handler, KIND_UNREGISTER, 7, &registration_schema, &registration, (struct span){0});
    cluster_request(caller, 1, "a/b", "x");
    cluster_say(handler, KIND_REGISTER, 9, &registration_schema, &registration, (struct span){0});
    cluster_repeats = true;
    cluster_go_on(1, true);
    cluster_wait_ms(10);
    cr_assert_eq(cluster_count(0, COUNTER_requests_rerouted), 1);
    cluster_respond(handler, cluster_find(handler, KIND_REQUEST, 0)->correlation, "y");
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_OK);
}

Test(requests, that_are_taken_back_do_not_leave_however_many_wait_before_them)
{
    enum { REQUESTS = 1500 };
    cluster_start(0);
    cluster_wait_ms(5000);
    uint32_t client = cluster_open(0, NULL, NULL), taken = 0;
    struct mesh *mesh = cluster_nodes[0].mesh;
    struct send_queue *queue =
        &sessions_find(mesh->sessions, cluster_clients[client].session)->outbound;
    struct request request = {.path = span_text("a"), .type = VALUE_STRING, .timeout_ms = 1};
    struct outgoing outgoing = {.kind = KIND_REQUEST,
                                .schema = &request_schema,
                                .fields = &request,
                                .consumes_credit = true};
    for (outgoing.correlation = 1; outgoing.correlation <= REQUESTS; outgoing.correlation++)
        cr_assert_eq(send_queue_send(queue, &outgoing), ERROR_OK);
    const struct reclaimed *reclaimed = dispatch_reclaim_session(&mesh->context, queue, NULL, NULL);
    for (; reclaimed != NULL; reclaimed = reclaimed->next)
        taken++;
    cr_assert_eq(taken, REQUESTS);
    struct waiting walk = {.position = 0};
    struct message message;
    while (send_queue_waiting_next(queue, &walk, &message))
        cr_assert_eq(message.kind, KIND_CANCEL);
    send_queue_drop_all(queue);
    cluster_tell(client, MESH_TICK);
}
