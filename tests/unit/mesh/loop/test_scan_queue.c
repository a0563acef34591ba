/* test_scan_queue.c - tests that scans wait while the node is in debt, in turns and in each
 * caller's order, and one that does not get its turn changes nothing. The caller is on node 0. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "proto/pack.h"
#include "tests/unit/mesh/cluster.h"

static uint32_t caller, target; /* only the target has the property `tier` */

TestSuite(scan_queue, .fini = cluster_end);

static struct filter_pacer *pacer_of(uint32_t node)
{
    filter_pacer_advance(cluster_nodes[node].mesh->backlog.scans.pacer, cluster_now_ns);
    return cluster_nodes[node].mesh->backlog.scans.pacer;
}

/* Lets the node's next scan wait that long, at most 2 s. */
static void block_ms(uint32_t node, int64_t ms)
{
    pacer_of(node)->credit_ns = -ms * (int64_t)MS_NS / 2;
}

/* Starts two nodes, with the target and its direct handler on one that is in debt for 500 ms. */
static void begin(uint32_t node)
{
    const struct registration direct = {.path = span_text("ask"), .kind = HANDLER_DIRECT};
    cluster_pair();
    caller = cluster_open(0, NULL, NULL);
    target = cluster_open(node, "tier", "gold");
    cluster_say(target, KIND_REGISTER, 1, &registration_schema, &direct, (struct span){0});
    cluster_register(target, "work");
    cluster_wait_ms(2000); /* the nodes know each other's clocks */
    cluster_forget(target);
    block_ms(node, 500);
}

static void send_command(uint32_t client, uint64_t correlation, struct command command)
{
    cluster_say(client, KIND_COMMAND, correlation, &command_schema, &command, (struct span){0});
}

static struct command closing(uint32_t timeout_ms)
{
    return (struct command){
        .verb = COMMAND_CLOSE, .filter = span_text("has tier"), .timeout_ms = timeout_ms};
}

static struct result result_of(uint32_t client, uint64_t correlation)
{
    const struct message *message = cluster_find(client, KIND_RESULT, correlation);
    struct result result;
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    return result;
}

static void send_request(uint32_t client, uint64_t correlation, struct request request,
                         const char *value)
{
    request.type = VALUE_STRING;
    request.path = request.path.bytes > 0 ? request.path : span_text("ask");
    cluster_say(client, KIND_REQUEST, correlation, &request_schema, &request, span_text(value));
}

static void broadcast(uint32_t client, uint64_t correlation, const char *value)
{
    send_request(client, correlation, (struct request){.filter = span_text("has tier")}, value);
}

/* Returns the values of the requests that the target has received, in their order. */
static const char *received(void)
{
    static char text[CLUSTER_INBOX + 1];
    size_t count = 0;
    for (size_t i = 0; i < cluster_clients[target].unacked_count; i++) {
        const struct message *message = &cluster_clients[target].letters[i].message;
        if (message->kind == KIND_REQUEST)
            text[count++] = (char)message->body.data[0];
    }
    text[count] = '\0';
    return text;
}

static void expect_wait(uint32_t node)
{
    cluster_repeats = true;
    begin(node);
    send_command(caller, 2, closing(0));
    cluster_wait_ms(450);
    cr_assert(!cluster_clients[target].is_cut && cluster_find(caller, KIND_RESULT, 2) == NULL);
    uint32_t late = cluster_open(node, "tier", "late");
    cluster_wait_ms(100);
    struct result result = result_of(caller, 2);
    cr_assert(result.is_complete && result.applied == 2 && cluster_clients[late].is_cut);
    cr_assert_eq(cluster_count(node, COUNTER_commands_applied), 2);
    cr_assert_eq(cluster_count(node, COUNTER_filter_scans_delayed), 1);
}

Test(scan_queue, a_command_waits_on_its_own_node_and_matches_when_it_runs)
{
    expect_wait(0);
}

Test(scan_queue, a_command_waits_on_another_node_and_runs_once)
{
    expect_wait(1);
}

static void expect_others_to_pass(uint32_t node)
{
    begin(node);
    uint32_t other = cluster_open(0, NULL, NULL);
    send_command(caller, 2, closing(0));
    cluster_request(other, 1, "work", "a");
    cr_assert_str_eq(received(), "a");
    send_command(other, 2,
                 (struct command){.verb = COMMAND_LIST_SESSIONS,
                                  .filter = span_text("$Principal is 'ada'")});
    cr_assert(result_of(other, 2).is_complete);
}

Test(scan_queue, other_clients_and_their_lookups_do_not_wait)
{
    expect_others_to_pass(0);
}

Test(scan_queue, other_clients_of_the_same_peer_do_not_wait)
{
    expect_others_to_pass(1);
}

/* If anything overtook the scan, the target would be closed before it, or get a request. */
static void expect_order(uint32_t node)
{
    begin(node);
    const struct session_id id = cluster_clients[target].session;
    send_command(caller, 2, closing(0));
    send_command(caller, 3, (struct command){.verb = COMMAND_CLOSE, .session = id});
    send_request(caller, 4, (struct request){.to = id}, "a");
    cluster_request(caller, 5, "work", "b");
    cluster_wait_ms(1000);
    cr_assert_eq(result_of(caller, 2).applied, 1);
    cr_assert_eq(result_of(caller, 3).code, ERROR_NO_SUCH_SESSION);
    cr_assert_str_eq(received(), "");
}

Test(scan_queue, later_calls_of_the_caller_stay_behind)
{
    expect_order(0);
}

Test(scan_queue, later_calls_of_the_caller_stay_behind_on_another_node)
{
    expect_order(1);
}

static void expect_turns(uint32_t node)
{
    begin(node);
    uint32_t other = cluster_open(0, NULL, NULL);
    broadcast(caller, 1, "a");
    broadcast(caller, 2, "b");
    broadcast(caller, 3, "c");
    broadcast(other, 1, "1");
    broadcast(other, 2, "2");
    cluster_wait_ms(1000);
    cr_assert_str_eq(received(), "a1b2c");
}

Test(scan_queue, callers_take_turns)
{
    expect_turns(0);
}

Test(scan_queue, callers_of_a_peer_take_turns)
{
    expect_turns(1);
}

Test(scan_queue, each_request_of_a_pack_takes_a_turn)
{
    const struct request request = {
        .path = span_text("ask"), .type = VALUE_STRING, .filter = span_text("has tier")};
    uint8_t body[3 * (PACK_LENGTH_BYTES + 1)];
    struct writer writer;
    writer_init(&writer, body, sizeof body);
    for (uint8_t value = 'a'; value <= 'c'; value++) {
        writer_u32(&writer, 1);
        writer_u8(&writer, value);
    }
    begin(0);
    uint32_t other = cluster_open(0, NULL, NULL);
    cluster_say(caller, KIND_REQUESTS, 1, &request_schema, &request, span_of(body, sizeof body));
    broadcast(other, 1, "1");
    broadcast(caller, 4, "d");
    cluster_wait_ms(1000);
    cr_assert_str_eq(received(), "a1bcd");
}

static void expect_cancel(uint32_t node)
{
    begin(node);
    for (uint64_t i = 1; i <= 3; i++)
        broadcast(caller, i, (char[]){(char)('0' + i), '\0'});
    cluster_say(caller, KIND_CANCEL, 1, NULL, NULL, (struct span){0});
    cluster_say(caller, KIND_CANCEL, 2, NULL, NULL, (struct span){0});
    cluster_wait_ms(1000);
    cr_assert_str_eq(received(), "3");
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_CANCELLED);
    cr_assert_eq(cluster_outcome(caller, 2), ERROR_CANCELLED);
}

Test(scan_queue, a_cancelled_request_reaches_nobody)
{
    expect_cancel(0);
}

Test(scan_queue, a_cancelled_request_reaches_nobody_on_another_node)
{
    expect_cancel(1);
}

Test(scan_queue, a_cancel_stays_behind_a_request_that_follows_a_scan)
{
    begin(1);
    broadcast(caller, 1, "a");
    cluster_request(caller, 2, "work", "b");
    cluster_say(caller, KIND_CANCEL, 2, NULL, NULL, (struct span){0});
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_letters(target, KIND_CANCEL), 1);
}

Test(scan_queue, what_expires_changes_nothing)
{
    begin(0);
    send_command(caller, 2, closing(200));
    send_request(caller, 3, (struct request){.filter = span_text("all"), .timeout_ms = 300}, "a");
    cluster_wait_ms(200);
    cr_assert_eq(result_of(caller, 2).code, ERROR_LIMIT_REACHED);
    cluster_wait_ms(100);
    cr_assert_eq(cluster_outcome(caller, 3), ERROR_OVERLOADED);
    cr_assert(cluster_heard(0, NOTICE_SCAN_REFUSED));
    cluster_wait_ms(2000);
    cr_assert(!cluster_clients[target].is_cut && received()[0] == '\0');
    cr_assert_eq(cluster_count(0, COUNTER_filter_scans_expired), 2);
}

Test(scan_queue, another_node_answers_in_time_for_what_expires)
{
    struct node_answer answers[3];
    begin(1);
    send_command(caller, 2, closing(200));
    send_request(caller, 3, (struct request){.filter = span_text("has tier"), .timeout_ms = 300},
                 "a");
    cluster_wait_ms(2000);
    struct result result = result_of(caller, 2);
    cr_assert(!result.is_complete && result.nodes_answered == 2);
    cr_assert_eq(cluster_answers(caller, 2, answers, 3), 2);
    cr_assert_eq(answers[1].code, ERROR_LIMIT_REACHED);
    cr_assert_eq(cluster_outcome(caller, 3), ERROR_LIMIT_REACHED);
    cr_assert(!cluster_clients[target].is_cut && received()[0] == '\0');
}

static bool has_reason_of_expiry(struct span text)
{
    char copy[STRBUF_BYTES + 1];
    (void)snprintf(copy, sizeof copy, "%.*s", (int)text.bytes, (const char *)text.data);
    return strstr(copy, ": other filters kept the node busy") != NULL;
}

Test(scan_queue, the_caller_learns_that_a_scan_has_expired_on_another_node)
{
    struct command counted = closing(200);
    struct response response;
    counted.expect_max = 1;
    begin(1);
    send_command(caller, 2, counted);
    send_request(caller, 3, (struct request){.filter = span_text("has tier"), .timeout_ms = 300},
                 "a");
    cluster_wait_ms(2000);
    cr_expect(has_reason_of_expiry(result_of(caller, 2).text));
    cr_assert_eq(
        schema_decode(&response_schema, cluster_find(caller, KIND_RESPONSE, 3)->fields, &response),
        ERROR_OK);
    cr_expect(has_reason_of_expiry(response.message));
}

Test(scan_queue, a_second_round_does_not_wait_behind_a_later_scan)
{
    struct command counted = closing(0);
    counted.expect_max = 1;
    begin(1);
    send_command(caller, 2, counted);
    broadcast(caller, 3, "a");
    cluster_wait_ms(100);
    block_ms(1, 2000); /* for the turn after the next */
    cluster_wait_ms(450);
    cr_assert_eq(result_of(caller, 2).applied, 1);
    cr_assert_null(cluster_find(caller, KIND_SPREAD, 3));
}

Test(scan_queue, other_charges_do_not_starve_a_scan_and_its_client_is_pinged)
{
    begin(0);
    block_ms(0, 2000);
    send_command(caller, 2, closing(0));
    cluster_forget(caller);
    for (int i = 0; i < 21; i++) {
        cluster_wait_ms(100);
        block_ms(0, 2000);
    }
    cr_assert_geq(cluster_letters(caller, KIND_PING), 1);
    cr_assert_eq(result_of(caller, 2).applied, 1);
}

Test(scan_queue, a_command_runs_although_its_caller_has_hung_up)
{
    begin(0);
    send_command(caller, 2, closing(0));
    cluster_disconnect(caller);
    cluster_wait_ms(1000);
    cr_assert(cluster_clients[target].is_cut);
}

Test(scan_queue, a_command_of_a_lost_node_is_dropped)
{
    begin(1);
    send_command(caller, 2, closing(0));
    services_node_gone(cluster_nodes[1].mesh->services, mesh_instance(cluster_nodes[0].mesh), 1,
                       EVENT_MEMBER_FAILED);
    cluster_wait_ms(600);
    cr_assert_not(cluster_clients[target].is_cut);
}

Test(scan_queue, a_node_that_stops_answers_those_that_wait)
{
    begin(0);
    send_command(caller, 2, closing(0));
    mesh_receive(cluster_nodes[0].mesh,
                 &(struct mesh_input){.type = MESH_STOP, .now_ns = cluster_now_ns});
    cluster_wait_ms(100);
    cr_assert_eq(result_of(caller, 2).code, ERROR_LIMIT_REACHED);
    cr_assert_eq(cluster_count(0, COUNTER_commands_applied), 0);
}

Test(scan_queue, the_caller_that_fills_the_queue_is_refused_and_no_other)
{
    static char value[4096];
    memset(value, 'x', sizeof value - 1);
    begin(0);
    cluster_nodes[0].mesh->context.memory.limit[MEMORY_QUEUES] = 1024 * 1024;
    uint32_t other = cluster_open(0, NULL, NULL);
    broadcast(other, 1, "a");
    send_command(caller, 1, closing(0));
    for (uint64_t i = 2; i < 22; i++)
        cluster_request(caller, i, "nowhere", value);
    cluster_wait_ms(10);
    cr_assert_eq(result_of(caller, 1).code, ERROR_LIMIT_REACHED);
    cr_assert_eq(cluster_outcome(caller, 21), ERROR_NO_HANDLER);
    cr_assert_eq(cluster_count(0, COUNTER_filter_scans_refused), 1);
    cluster_wait_ms(1000);
    cr_assert_str_eq(received(), "a");
}
