/* test_requests_late.c - checks requests and commands that reach a node after their time is over.
 *
 * Node 0 asks, node 1 serves. The clock of node 1 is an hour ahead, so a time that was not
 * converted is always wrong. A cut keeps frames in TCP and delivers them later; no link is reported
 * as lost. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "tests/unit/mesh/cluster.h"

#define HOUR_NS (UINT64_C(3600) * 1000000000)

enum { OPENED_LATE_MS = 20 };

static uint32_t handler, caller;

static void set_up(void)
{
    cluster_begin();
    cluster_nodes[1].ahead_ns = HOUR_NS;
    for (uint32_t i = 0; i < 2; i++) {
        cluster_nodes[i].config.sessions_max = 1024;
        cluster_nodes[i].config.requests_in_flight_max = 128;
        cluster_start(i);
    }
    cluster_wait_ms(5000);
    handler = cluster_open(1, NULL, NULL);
    caller = cluster_open(0, NULL, NULL);
    cluster_register(handler, "work");
}

TestSuite(requests_late, .init = set_up, .fini = cluster_end);

static void ask(uint32_t client, uint64_t number, uint32_t timeout_ms)
{
    struct request request = {
        .path = span_text("work"), .type = VALUE_STRING, .timeout_ms = timeout_ms};
    cluster_say(client, KIND_REQUEST, number, &request_schema, &request, span_text("x"));
}

static void cut(void)
{
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_hold(0, 1, CHANNEL_GOSSIP);
    cluster_hold(1, 0, CHANNEL_GOSSIP);
}

static void heal(void)
{
    cluster_nodes[0].waits_to[1] = cluster_nodes[1].waits_to[0] = 0;
    cluster_release();
}

/* Returns the time left that its only request told the handler; 0: it got no request. */
static uint32_t left_ms(void)
{
    struct request request;
    const struct message *message = cluster_find(handler, KIND_REQUEST, 0);
    if (message == NULL)
        return 0;
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 1);
    cr_assert_eq(schema_decode(&request_schema, message->fields, &request), ERROR_OK);
    return request.timeout_ms;
}

Test(requests_late, order_01_a_request_of_1_s_does_not_come_out_of_a_cut_of_8_s)
{
    cut();
    ask(caller, 1, 1000);
    cluster_wait_ms(8000);
    enum error outcome = cluster_outcome(caller, 1);
    cr_assert(outcome == ERROR_TIMEOUT || outcome == ERROR_HANDLER_LOST);
    heal();
    cluster_wait_ms(5000);
    cr_assert_eq(left_ms(), 0);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 1);
    ask(caller, 2, 1000);
    cr_assert_neq(left_ms(), 0, "it goes on");
}

Test(requests_late, order_02_a_request_of_10_s_comes_out_of_a_short_cut_with_what_is_left)
{
    cut();
    ask(caller, 1, 10000);
    cluster_wait_ms(1000);
    heal();
    cr_assert_geq(left_ms(), 9000);
    cr_assert_leq(left_ms(), 9000 + OPENED_LATE_MS);
}

Test(requests_late, order_03_time_in_the_callers_queue_and_time_in_tcp_add_up)
{
    cluster_clog_forward(0, 1);
    ask(caller, 1, 1000);
    cluster_wait_ms(900);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_mend_forward(0, 1);
    cluster_wait_ms(2000);
    cluster_nodes[0].waits_to[1] = 0;
    cluster_release();
    cr_assert_eq(left_ms(), 0);
    cr_assert_eq(cluster_count(1, COUNTER_requests_handed_over), 0);
}

Test(requests_late, order_04_a_request_of_1_s_unread_by_a_node_that_stood_for_8_s_is_refused)
{
    cluster_stop(1);
    ask(caller, 1, 1000);
    cluster_wait_ms(8000);
    cluster_go_on(1, true);
    cluster_wait_ms(5000);
    cr_assert_eq(left_ms(), 0);
    cr_assert_eq(cluster_count(1, COUNTER_requests_handed_over), 0);
}

Test(requests_late, order_05_a_request_that_was_read_before_the_node_stood_is_withdrawn)
{
    cluster_nodes[1].stops_before_pull = true;
    ask(caller, 1, 1000);
    cr_assert(cluster_nodes[1].is_standing);
    cr_assert_eq(cluster_count(1, COUNTER_requests_handed_over), 1, "into its queue");
    cluster_wait_ms(8000);
    cluster_go_on(1, true);
    cr_assert_eq(left_ms(), 0);
}

Test(requests_late, order_06_a_clients_request_of_1_s_unread_for_8_s_is_overloaded)
{
    uint32_t near = cluster_open(1, NULL, NULL);
    cluster_stop(1);
    ask(near, 1, 1000);
    cluster_wait_ms(8000);
    cluster_go_on(1, true);
    cr_assert_eq(cluster_outcome(near, 1), ERROR_OVERLOADED);
    cr_assert_eq(left_ms(), 0);
}

Test(requests_late, order_07_a_clients_request_of_10_s_unread_for_8_s_has_2_s_left)
{
    uint32_t near = cluster_open(1, NULL, NULL);
    cluster_stop(1);
    ask(near, 1, 10000);
    cluster_wait_ms(8000);
    cluster_go_on(1, true);
    cr_assert_geq(left_ms(), 2000 - OPENED_LATE_MS);
    cr_assert_leq(left_ms(), 2000);
}

Test(requests_late, order_08_of_a_pack_each_is_refused)
{
    enum { ASKED = 60 }; /* few enough for the list of messages that a test client keeps */
    uint8_t frame[8192];
    struct writer writer;
    struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
    struct request request = {.path = span_text("work"), .type = VALUE_STRING, .timeout_ms = 1000};
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
    for (uint64_t i = 0; i < ASKED; i++)
        message_encode(&request_schema, &request, KIND_REQUEST, MESSAGE_WANTS_ANSWER, 64 + i, 0,
                       &writer);
    cluster_stop(1);
    cluster_say_bytes(caller, frame, sizeof frame - writer.left);
    cr_assert_eq(cluster_count(0, COUNTER_requests_forwarded), ASKED);
    cluster_wait_ms(8000);
    cluster_go_on(1, true);
    cluster_wait_ms(5000);
    cr_assert_eq(left_ms(), 0);
    cr_assert_eq(cluster_count(1, COUNTER_requests_withdrawn), ASKED);
}

Test(requests_late,
     order_09_what_comes_from_an_old_connection_behind_the_new_ones_is_judged_by_itself)
{
    cluster_hold(0, 1, CHANNEL_FORWARD);
    ask(caller, 1, 1000);
    cluster_break_forward(0, 1);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_HANDLER_LOST);
    cluster_nodes[0].waits_to[1] = 0;
    cluster_mend_forward(0, 1);
    ask(caller, 2, 10000);
    cr_assert_geq(left_ms(), 9000);
    cluster_wait_ms(3000);
    cluster_release();
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 1, "the new one alone");
}

/* Replaces the forward connection of node 0. What the old one holds is not released yet. */
static void reconnect(void)
{
    cluster_break_forward(0, 1);
    cluster_nodes[0].waits_to[1] = 0;
    cluster_nodes[0].reconnections++;
    cluster_mend_forward(0, 1);
}

Test(requests_late, a_request_of_an_old_connection_does_not_follow_a_later_one)
{
    cluster_hold(0, 1, CHANNEL_FORWARD);
    ask(caller, 1, 10000);
    reconnect();
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_HANDLER_LOST);
    ask(caller, 2, 5000);
    cluster_release();
    cr_assert(left_ms() > 0 && left_ms() <= 5000, "the later one alone");
    cr_assert_eq(cluster_count(1, COUNTER_frames_superseded), 1);
}

Test(requests_late, nor_does_one_whose_connection_has_delivered_no_frame_before)
{
    cluster_nodes[0].reconnections++;
    cluster_hold(0, 1, CHANNEL_FORWARD);
    ask(caller, 1, 10000);
    reconnect();
    ask(caller, 2, 5000);
    cluster_release();
    cr_assert(left_ms() > 0 && left_ms() <= 5000, "the later one alone");
    ask(caller, 3, 5000);
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 2, "the new connection works");
}

Test(requests_late, nor_does_the_rest_of_a_frame_in_the_backlog)
{
    enum { ASKED = 40 };
    uint8_t frame[4096];
    struct writer writer;
    struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
    struct request request = {.path = span_text("work"), .type = VALUE_STRING};
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
    for (uint32_t i = 0; i < ASKED; i++) {
        request.timeout_ms = 10000 + 100 * i; /* equal requests would form one pack */
        message_encode(&request_schema, &request, KIND_REQUEST, MESSAGE_WANTS_ANSWER, 1 + i, 0,
                       &writer);
    }
    struct mesh_config *config = &cluster_nodes[1].config;
    uint32_t budget = config->work_budget;
    config->work_budget = 300;
    cluster_say_bytes(caller, frame, sizeof frame - writer.left);
    config->work_budget = budget;
    uint64_t handed = cluster_count(1, COUNTER_requests_handed_over);
    cr_assert(handed > 0 && handed < ASKED);
    reconnect();
    ask(caller, 100, 5000);
    cr_assert_eq(cluster_count(1, COUNTER_requests_handed_over), handed + 1);
    cluster_wait_ms(100);
    cr_assert_eq(cluster_count(1, COUNTER_requests_handed_over), handed + 1);
}

/* Returns the answer to a command. The test cluster must have run long enough. */
static struct result result_of(uint32_t client, uint64_t number)
{
    struct result result;
    const struct message *message = cluster_find(client, KIND_RESULT, number);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    return result;
}

static void command_a_standing_node(struct command command)
{
    command.timeout_ms = 1000;
    cluster_stop(1);
    cluster_say(caller, KIND_COMMAND, 5, &command_schema, &command, (struct span){0});
    cluster_wait_ms(8000);
    (void)result_of(caller, 5);
    cluster_go_on(1, true);
    cluster_wait_ms(5000);
}

Test(requests_late, order_10_a_session_that_was_to_be_closed_by_id_lives)
{
    command_a_standing_node(
        (struct command){.verb = COMMAND_CLOSE, .session = cluster_clients[handler].session});
    cr_assert_eq(result_of(caller, 5).code, ERROR_OUTCOME_UNKNOWN, "its node cannot know");
    cr_assert_not(cluster_clients[handler].is_cut);
    cr_assert_eq(cluster_count(1, COUNTER_commands_applied), 0);
}

Test(requests_late, order_10_sessions_that_were_to_be_closed_by_filter_live)
{
    uint32_t trial = cluster_open(1, "tier", "trial");
    command_a_standing_node(
        (struct command){.verb = COMMAND_CLOSE, .filter = span_text("tier is 'trial'")});
    cr_assert_not(result_of(caller, 5).is_complete);
    cr_assert_not(cluster_clients[trial].is_cut);
    cr_assert_eq(cluster_count(1, COUNTER_commands_applied), 0);
}

Test(requests_late, order_10_a_clients_own_command_unread_for_8_s_is_refused)
{
    uint32_t near = cluster_open(1, NULL, NULL);
    struct command command = {
        .verb = COMMAND_CLOSE, .session = cluster_clients[handler].session, .timeout_ms = 1000};
    cluster_stop(1);
    cluster_say(near, KIND_COMMAND, 5, &command_schema, &command, (struct span){0});
    command = (struct command){.verb = COMMAND_MEMBERS, .timeout_ms = 1000};
    cluster_say(near, KIND_COMMAND, 6, &command_schema, &command, (struct span){0});
    cluster_wait_ms(8000);
    cluster_go_on(1, true);
    cr_assert_eq(result_of(near, 5).code, ERROR_CLUSTER_ROUTING);
    cr_assert_not(cluster_clients[handler].is_cut);
    cr_assert_eq(result_of(near, 6).code, ERROR_OK, "a question does no harm");
}

Test(requests_late, order_11_a_change_of_many_sessions_ends_where_its_time_is_over)
{
    enum { MANY = 300 }; /* more than two slices */
    for (uint32_t i = 0; i < MANY; i++)
        cluster_open(1, "tier", "trial");
    struct command command = {
        .verb = COMMAND_SET_CONFLATED, .filter = span_text("tier is 'trial'"), .timeout_ms = 1000};
    cluster_nodes[1].stops_before_pull = true; /* after the first slice */
    cluster_say(caller, KIND_COMMAND, 5, &command_schema, &command, (struct span){0});
    uint64_t applied = cluster_count(1, COUNTER_commands_applied);
    cr_assert(applied > 0 && applied < MANY);
    cluster_wait_ms(8000);
    cluster_go_on(1, true);
    cluster_wait_ms(5000);
    cr_assert_eq(cluster_count(1, COUNTER_commands_applied), applied);
}

/* Makes the caller close itself and the handler by filter, while node 1's reply is held. */
static void close_all_without_reply(void)
{
    struct command command = {
        .verb = COMMAND_CLOSE, .filter = span_text("all"), .timeout_ms = 1000};
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_say(caller, KIND_COMMAND, 5, &command_schema, &command, (struct span){0});
    cr_assert_not(cluster_clients[caller].is_cut);
}

Test(requests_late, a_requester_closes_itself_at_the_deadline_if_a_node_is_silent)
{
    close_all_without_reply();
    cluster_wait_ms(1100);
    cr_assert_eq(result_of(caller, 5).applied, 1);
    cr_assert(cluster_clients[caller].is_cut);
}

Test(requests_late, a_requester_whose_node_stalls_beyond_the_deadline_stays_open)
{
    struct node_answer answers[3];
    uint32_t near = cluster_open(0, NULL, NULL);
    close_all_without_reply();
    cluster_stop(0);
    cluster_wait_ms(2100);
    cluster_go_on(0, true);
    cr_assert(cluster_clients[near].is_cut);
    cr_assert_not(cluster_clients[caller].is_cut);
    struct result result = result_of(caller, 5);
    cr_assert(result.matched == 2 && result.applied == 1 && result.failed == 1);
    cr_assert_eq(result.nodes_answered, 1);
    cr_assert_eq(cluster_answers(caller, 5, answers, 3), 2);
    cr_assert(span_equal(answers[0].node, span_text("b")));
    cr_assert_eq(answers[0].code, ERROR_CLUSTER_ROUTING);
    cr_assert(span_equal(answers[1].node, span_text("a")));
    cr_assert(answers[1].matched == 2 && answers[1].applied == 1 && answers[1].failed == 1);
}

Test(requests_late, a_requester_in_the_first_slice_stays_open_if_the_next_slice_is_too_late)
{
    enum { MANY = 300 }; /* more than two slices */
    for (uint32_t i = 0; i < MANY; i++)
        cluster_open(0, NULL, NULL);
    struct command command = {
        .verb = COMMAND_CLOSE, .filter = span_text("all"), .timeout_ms = 1000};
    cluster_nodes[0].stops_before_pull = true; /* after the first slice */
    cluster_say(caller, KIND_COMMAND, 5, &command_schema, &command, (struct span){0});
    uint64_t applied = cluster_count(0, COUNTER_commands_applied);
    cr_assert_eq(applied, 127, "a slice of 128 that includes the requester");
    cluster_wait_ms(1200);
    cluster_go_on(0, true);
    cr_assert_not(cluster_clients[caller].is_cut);
    cr_assert_eq(result_of(caller, 5).applied, applied);
    cr_assert_eq(result_of(caller, 5).failed, MANY + 1 - applied);
}

/* The clock of node 0 stood still, and that of node 1 did not: by node 1's clock, what node 0 sends
 * is over. */
Test(requests_late, order_19_a_caller_whose_clock_stood_is_refused_until_the_next_ping)
{
    cluster_hold(1, 0, CHANNEL_GOSSIP); /* no ping tells node 0 yet */
    cluster_stop(0);
    cluster_wait_ms(400); /* too short to be considered dead */
    cluster_go_on(0, false);
    ask(caller, 1, 300);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_OVERLOADED);
    cr_assert_eq(left_ms(), 0);
    cluster_nodes[1].waits_to[0] = 0;
    cluster_release();
    cluster_wait_ms(5000);
    ask(caller, 2, 300);
    cr_assert_geq(left_ms(), 250);
}

Test(requests_late, order_22_a_machine_that_slept_for_an_hour_begins_nothing_old)
{
    uint32_t near = cluster_open(1, NULL, NULL);
    cluster_stop(1);
    ask(caller, 1, 1000);
    ask(near, 1, 300000);
    cluster_wait_ms(3600 * 1000);
    cluster_go_on(1, true);
    cluster_wait_ms(5000);
    cr_assert(cluster_clients[near].is_cut || cluster_outcome(near, 1) == ERROR_OVERLOADED);
    cr_assert_eq(cluster_count(1, COUNTER_requests_handed_over), 0);
}

/* Node 0 runs an older version: it sends no time by the receiver's clock. */
static void forget_clocks(void)
{
    struct links *links = cluster_nodes[0].mesh->context.links;
    struct link *link = NULL;
    while ((link = links_next(links, link)) != NULL)
        link->clock = (struct peer_clock){0};
}

Test(requests_late, order_23_a_request_without_a_deadline_unread_by_a_node_that_stood_is_refused)
{
    cluster_stop(1);
    forget_clocks();
    ask(caller, 1, 1000);
    cluster_wait_ms(8000);
    cluster_go_on(1, true);
    cluster_wait_ms(5000);
    cr_assert_eq(left_ms(), 0);
    cr_assert_eq(cluster_count(1, COUNTER_requests_handed_over), 0);
}

Test(requests_late, order_24_a_request_without_a_deadline_comes_out_of_a_cut_as_before)
{
    cut();
    forget_clocks();
    ask(caller, 1, 1000);
    cluster_wait_ms(2000);
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_TIMEOUT);
    heal();
    cr_assert_eq(cluster_count(1, COUNTER_requests_handed_over), 1, "nothing told that it is late");
}
