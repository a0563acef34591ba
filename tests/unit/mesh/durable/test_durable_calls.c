/* test_durable_calls.c - calls from and to a session that has one connection while it moves. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "mesh/loop/services.h"
#include "mesh/session_timeouts.h"
#include "tests/unit/mesh/durable/devices.h"
#include "tests/unit/mesh/returners.h"

static uint32_t pump;   /* a durable session at node 0, with the direct handler `valve` */
static uint32_t office; /* at node 2; it serves `desk` */
static struct session_id target;

static void listen_directly(uint32_t client)
{
    const struct registration direct = {.kind = HANDLER_DIRECT, .path = span_text("valve")};
    cluster_say(client, KIND_REGISTER, 9, &registration_schema, &direct, (struct span){0});
    cluster_wait_ms(100);
}

static void start_cluster(void)
{
    devices_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.drain_limit_ms = 30000;
        cluster_nodes[i].config.session_reconnect_ms = RETURNER_RECONNECT_MS;
    }
    devices_start(3);
    office = cluster_open(2, NULL, NULL);
    cluster_register(office, "desk");
    pump = devices_open(0, DURABLE(.resends_calls = true));
    target = cluster_clients[pump].session;
    listen_directly(pump);
}

TestSuite(moving_calls, .init = start_cluster, .fini = cluster_end);

static void drain(void)
{
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    cluster_wait_ms(300);
}

static void disconnect(void)
{
    static uint64_t correlation = 500;
    const struct command command = {.verb = COMMAND_DISCONNECT, .session = target};
    (void)cluster_command(office, &command, correlation++);
    cluster_wait_ms(50);
}

static void call_by_id(uint32_t caller, uint64_t correlation, const char *path, const char *value)
{
    const struct request request = {.path = span_text(path), .type = VALUE_STRING, .to = target};
    cluster_say(caller, KIND_REQUEST, correlation, &request_schema, &request, span_text(value));
}

/* Returns the number of the client's only request, which must have that value. */
static uint64_t take_request(uint32_t client, const char *value)
{
    cr_assert_eq(cluster_letters(client, KIND_REQUEST), 1);
    const struct message *request = cluster_find(client, KIND_REQUEST, 0);
    uint64_t number = request->correlation;
    cr_assert(span_equal(request->body, span_text(value)));
    cluster_forget(client);
    return number;
}

static void return_at(uint32_t node)
{
    pump = devices_resume(node, DURABLE(.resends_calls = true));
    cluster_wait_ms(HANDLER_OVERLAP_MS + 200); /* its login alone does not end the wait */
    listen_directly(pump);
}

Test(moving_calls, requests_by_id_wait_in_order_until_the_handler_is_registered)
{
    drain();
    call_by_id(office, 1, "valve", "first");
    call_by_id(office, 2, "valve", "second");
    call_by_id(office, 3, "other", "it never listened here");
    cr_assert_eq(cluster_outcome(office, 3), ERROR_UNHANDLED);
    return_at(1);
    cr_assert_eq(cluster_letters(pump, KIND_REQUEST), 2);
    cr_assert(span_equal(cluster_find(pump, KIND_REQUEST, 0)->body, span_text("first")));
    cr_assert_eq(devices_total(COUNTER_handler_move_timeouts), 0);
    cluster_wait_ms(HANDLER_OVERLAP_MS + 1500);
    cr_assert(cluster_nodes[0].is_stopped);
}

Test(moving_calls, requests_by_id_wait_for_each_of_several_disconnections)
{
    static const uint32_t nodes[] = {0, 2, 2, 1, 0};
    for (uint32_t i = 0; i < sizeof nodes / sizeof nodes[0]; i++) {
        disconnect();
        call_by_id(office, 1 + i, "valve", "open");
        return_at(nodes[i]);
        cluster_respond(pump, take_request(pump, "open"), "done");
        cr_assert_eq(cluster_outcome(office, 1 + i), ERROR_OK);
    }
}

Test(moving_calls, a_request_by_id_that_crosses_the_announcement_waits)
{
    cluster_hold(2, 0, CHANNEL_FORWARD);
    call_by_id(office, 1, "valve", "open");
    drain();
    cluster_release_all();
    return_at(1);
    (void)take_request(pump, "open");
}

Test(moving_calls, a_request_by_id_fails_as_unexecuted_if_the_client_stays_away)
{
    disconnect();
    call_by_id(office, 1, "valve", "open");
    cluster_wait_ms(HANDLER_RETURN_MS - 500);
    cr_assert_null(cluster_find(office, KIND_RESPONSE, 1));
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_outcome(office, 1), ERROR_UNHANDLED);
    cr_assert_eq(cluster_count(2, COUNTER_handler_move_timeouts), 1);
}

/* Stops node 0 with the default drain, which disconnects the pump only at its end. */
static void stop_by_default(void)
{
    cluster_nodes[0].config.drain_limit_ms = MESH_DRAIN_AUTO;
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    devices_await(pump, KIND_GOODBYE);
}

static void await_failover(void)
{
    devices_await_adoption(1);
    cluster_wait_ms(500);
    cr_assert(cluster_nodes[0].is_stopped);
}

static void call_by_filter(uint64_t correlation)
{
    const struct request request = {
        .path = span_text("valve"), .type = VALUE_STRING, .filter = span_text("has $Name")};
    cluster_say(office, KIND_REQUEST, correlation, &request_schema, &request, span_text("open"));
}

static enum error outcome_of_part(uint64_t correlation)
{
    struct part part;
    devices_await(office, KIND_PART);
    const struct message *message = cluster_find(office, KIND_PART, correlation);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&part_schema, message->fields, &part), ERROR_OK);
    return (enum error)part.outcome;
}

static void expect_requests_to_outwait_the_stop(void)
{
    stop_by_default();
    call_by_id(office, 2, "valve", "open");
    call_by_filter(3);
    await_failover();
    call_by_id(office, 4, "valve", "open");
    call_by_filter(5);
    return_at(1);
    cr_assert_eq(cluster_letters(pump, KIND_REQUEST), 4);
    cr_assert_eq(devices_total(COUNTER_handler_move_timeouts), 0);
}

Test(moving_calls, requests_wait_for_a_busy_session_after_its_node_has_left)
{
    call_by_id(office, 1, "valve", "open");
    cluster_respond(pump, take_request(pump, "open"), "done");
    expect_requests_to_outwait_the_stop();
}

Test(moving_calls, requests_wait_for_an_idle_session_after_its_node_has_left)
{
    expect_requests_to_outwait_the_stop();
}

Test(moving_calls, a_session_that_has_returned_after_a_stop_is_not_awaited_again)
{
    stop_by_default();
    await_failover();
    pump = devices_resume(1, DURABLE());
    listen_directly(pump);
    for (uint64_t number = 1; number <= HANDLER_RETURN_MS / 250; number++) {
        call_by_id(office, number, "valve", "open");
        cluster_respond(pump, take_request(pump, "open"), "done");
        cluster_wait_ms(250);
    }
    cr_assert_eq(cluster_nodes[1].mesh->services->requests.moving.count, 0);
}

Test(moving_calls, the_wait_after_a_stop_ends_if_the_client_stays_away)
{
    stop_by_default();
    await_failover();
    call_by_id(office, 1, "valve", "open");
    call_by_filter(2);
    cluster_wait_ms(HANDLER_RETURN_MS - 1500);
    cr_assert_null(cluster_find(office, KIND_RESPONSE, 1));
    cluster_wait_ms(1500);
    cr_assert_eq(cluster_outcome(office, 1), ERROR_UNHANDLED);
    cr_assert_eq(outcome_of_part(2), ERROR_UNHANDLED);
    cr_assert_eq(cluster_count(2, COUNTER_handler_move_timeouts), 2);
}

Test(moving_calls, a_queued_request_by_id_follows_an_unnamed_session)
{
    struct returner worker = returners_open(0, "fx");
    target = worker.session;
    listen_directly(worker.connection);
    cluster_disconnect(worker.connection);
    call_by_id(office, 1, "valve", "open");
    cluster_hold(0, 2,
                 CHANNEL_FORWARD); /* a library registers in the frame that commits the move */
    returners_move(&worker, 1);
    listen_directly(worker.connection);
    cluster_release_all();
    (void)take_request(worker.connection, "open");
}

Test(moving_calls, overlapping_requests_by_id_do_not_hold_up_a_drain)
{
    call_by_id(office, 1, "valve", "first");
    uint64_t first = take_request(pump, "first");
    drain();
    call_by_id(office, 2, "valve", "second");
    uint64_t second = take_request(pump, "second");
    cluster_respond(pump, first, "done");
    cluster_wait_ms(BUSY_DIRECT_MS);
    call_by_id(office, 3, "valve", "third");
    cluster_respond(pump, second, "done");
    cluster_wait_ms(100);
    cr_assert_eq(devices_closed(pump), CLOSE_REASON_NODE_STOPPING);
    return_at(1);
    (void)take_request(pump, "third");
}

Test(moving_calls, a_long_call_delays_neither_quick_ones_nor_its_callbacks)
{
    cluster_request(pump, 1, "desk", "long");
    (void)take_request(office, "long");
    drain();
    cluster_request(pump, 2, "desk", "quick");
    (void)take_request(office, "quick");
    for (uint64_t number = 1; number <= 2; number++) {
        call_by_id(office, number, "valve", "progress");
        (void)take_request(pump, "progress");
        cluster_wait_ms(BUSY_DIRECT_MS);
    }
}

/* Leaves the pump's second call with the office, and its third unread. Returns the former. */
static uint64_t overlap_calls(void)
{
    cluster_request(pump, 1, "desk", "first");
    uint64_t first = take_request(office, "first");
    drain();
    cluster_request(pump, 2, "desk", "second");
    uint64_t second = take_request(office, "second");
    cluster_respond(office, first, "done");
    cluster_wait_ms(100);
    cluster_request(pump, 3, "desk", "third");
    cluster_wait_ms(100);
    cr_assert_null(cluster_find(office, KIND_REQUEST, 0));
    return second;
}

Test(moving_calls, overlapping_calls_are_left_for_the_next_node)
{
    struct client_goodbye goodbye;
    cluster_respond(office, overlap_calls(), "done");
    cluster_wait_ms(200);
    cr_assert_eq(cluster_outcome(pump, 2), ERROR_OK);
    const struct message *message = cluster_find(pump, KIND_GOODBYE, 0);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_goodbye_schema, message->fields, &goodbye), ERROR_OK);
    cr_assert_eq(goodbye.received_seq, 3, "REGISTER and two requests");
    cluster_wait_ms(BUSY_PAUSE_MS);
    cr_assert_null(cluster_find(office, KIND_REQUEST, 0), "the third would run twice");
}

Test(moving_calls, the_pause_is_bounded)
{
    (void)overlap_calls();
    cluster_wait_ms(BUSY_PAUSE_MS);
    (void)take_request(office, "third");
}

Test(moving_calls, a_response_gets_past_paused_calls)
{
    (void)overlap_calls();
    call_by_id(office, 1, "valve", "progress");
    cluster_respond(pump, take_request(pump, "progress"), "done");
    cluster_wait_ms(100);
    cr_assert_eq(cluster_outcome(office, 1), ERROR_OK);
}

Test(moving_calls, a_client_that_closes_has_its_paused_calls_processed)
{
    (void)overlap_calls();
    devices_goodbye(pump, (struct client_goodbye){.reason = CLOSE_REASON_CLOSED_BY_CLIENT});
    cluster_wait_ms(50);
    cr_assert_eq(cluster_count(0, COUNTER_requests_received), 3);
    cr_assert_eq(devices_closed(pump), CLOSE_REASON_CLOSED_BY_CLIENT);
}

Test(moving_calls, an_emitted_message_is_answered_before_the_connection_ends)
{
    const struct emit emit = {.path = span_text("jobs/a"), .type = VALUE_STRING, .delivery = 1};
    SUBSCRIBE(office, "jobs/+", .delivery = 1);
    cluster_request(pump, 1, "desk", "long");
    uint64_t number = take_request(office, "long");
    drain();
    cluster_wait_ms(1500);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_say(pump, KIND_EMIT, 2, &emit_schema, &emit, span_text("last"));
    cluster_respond(office, number, "done");
    cluster_wait_ms(200);
    cluster_release_all();
    devices_await(pump, KIND_GOODBYE);
    cr_assert_not_null(cluster_find(pump, KIND_EMITTED, 2));
}
