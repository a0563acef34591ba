/* test_durable_pushed.c - a durable session keeps the subscriptions of controllers. */
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/loop/event_pump.h"
#include "mesh/topics/read/pushed_subscriptions.h"
#include "proto/selector.h"
#include "tests/unit/mesh/durable/devices.h"

TestSuite(durable_pushed, .init = devices_begin, .fini = cluster_end);

static uint32_t controller, device;
static struct session_id id;

static void command(uint32_t client, uint8_t verb, const char *selector)
{
    const struct command change = {.verb = verb, .session = id, .selector = span_text(selector)};
    struct result result;
    cluster_forget(client);
    cluster_say(client, KIND_COMMAND, 1, &command_schema, &change, (struct span){0});
    devices_await(client, KIND_RESULT);
    cr_assert_eq(
        schema_decode(&result_schema, cluster_find(client, KIND_RESULT, 1)->fields, &result),
        ERROR_OK);
    cr_assert_eq(result.code, ERROR_OK);
}

/* The device is on node 0, and is subscribed to `a`. */
static void begin(void)
{
    devices_start(3);
    controller = emitters_open(2);
    (void)pubsub_set(controller, "a", "1");
    (void)pubsub_set(controller, "b", "2");
    device = devices_open(0, DURABLE());
    id = cluster_clients[device].session;
    command(controller, COMMAND_SUBSCRIBE, "a");
    cluster_wait_ms(100);
    EXPECT(device, "a:=1");
}

static uint32_t resume(uint32_t node)
{
    device = devices_resume(node, DURABLE());
    cluster_wait_ms(100);
    return device;
}

static void answer_ping(void)
{
    cr_assert_eq(cluster_letters(device, KIND_PING), 1);
    cluster_say(device, KIND_PONG, 0, NULL, NULL, (struct span){0});
}

static struct session *session_at(uint32_t node)
{
    return sessions_find(cluster_nodes[node].mesh->sessions, id);
}

Test(durable_pushed, outlast_a_disconnect_a_handover_and_a_crash)
{
    begin();
    cluster_disconnect(device);
    EXPECT(resume(0), "a:=1");
    EXPECT(resume(1), "a:=1");
    devices_await_replicas();
    cluster_crash(1);
    devices_await_adoption(1);
    EXPECT(resume(0), "a:=1");
    (void)pubsub_set(controller, "a", "3");
    cluster_wait_ms(100);
    EXPECT(device, "a:=3");
}

Test(durable_pushed, can_be_made_and_ended_offline)
{
    begin();
    cluster_disconnect(device);
    command(controller, COMMAND_UNSUBSCRIBE, "a");
    command(controller, COMMAND_SUBSCRIBE, "b");
    EXPECT(resume(1), "gone b:=2");
}

/* The client would otherwise take the absence of the topics for their removal. */
Test(durable_pushed, their_end_is_reported_until_the_client_has_confirmed_it)
{
    enum { CONNECTED, OFFLINE, UNNOTICED, STATES };
    enum { SAME_NODE, OTHER_NODE, CRASH, MOVES };
    for (uint32_t i = 0; i < STATES * MOVES; i++) {
        uint32_t state = i % STATES, move = i / STATES;
        cluster_end();
        devices_begin();
        begin();
        if (state == OFFLINE)
            cluster_disconnect(device);
        command(controller, COMMAND_UNSUBSCRIBE, "a");
        if (state == CONNECTED)
            answer_ping();
        cluster_wait_ms(500);
        if (move == CRASH) {
            cluster_crash(0);
            devices_await_adoption(1);
        }
        const char *news = emitters_received(resume(move == SAME_NODE ? 0 : 1));
        cr_assert_str_eq(news, state == CONNECTED ? "" : "gone", "story %u", i);
        cluster_say(device, KIND_PONG, 0, NULL, NULL, (struct span){0});
        EXPECT(resume(2), "");
    }
}

Test(durable_pushed, are_listed_while_the_session_is_offline)
{
    struct session_row row;
    enum error error;
    begin();
    cluster_disconnect(device);
    const struct command get = {.verb = COMMAND_GET_PROPERTIES, .session = id, .limit = 10};
    cluster_forget(controller);
    cr_assert_eq(cluster_command(controller, &get, 1).code, ERROR_OK);
    struct span rows = cluster_find(controller, KIND_RESULT, 1)->body;
    cr_assert(schema_group_next(&session_row_schema, &rows, &row, &error));
    cr_assert_eq(row.selectors_total, 1);
}

Test(durable_pushed, end_at_the_replicas_when_the_client_unsubscribes)
{
    begin();
    cr_assert_eq(pubsub_subscribe(device, "b"), ERROR_OK);
    cr_assert_eq(pubsub_unsubscribe(device, "a"), ERROR_OK);
    cluster_wait_ms(500);
    cluster_crash(0);
    devices_await_adoption(1);
    EXPECT(resume(1), "");
}

/* Subscribes and unsubscribes as a library does, and returns without reading what follows DONE. */
static void subscribe_and_stop(const char *selector)
{
    const struct subscription fields = {.selector = span_text(selector), .keeps_pushed = true};
    cr_assert_eq(pubsub_subscribe(device, selector), ERROR_OK);
    cluster_wait_ms(100);
    cluster_forget(device);
    cluster_say(device, KIND_UNSUBSCRIBE, 1, &subscription_schema, &fields, (struct span){0});
    cluster_wait_ms(100);
    cr_assert_not_null(cluster_find(device, KIND_DONE, 1));
}

static void expect_only_the_pushed_one_to_continue(void)
{
    subscribe_and_stop("b");
    subscribe_and_stop("a");
    (void)pubsub_set(controller, "a", "3");
    (void)pubsub_set(controller, "b", "4");
    cluster_wait_ms(100);
    EXPECT(device, "done a:=1 a:=3");
}

Test(durable_pushed, outlast_the_clients_own_subscription_of_the_selector)
{
    begin();
    expect_only_the_pushed_one_to_continue();
    EXPECT(resume(1), "a:=3");
}

Test(durable_pushed, outlast_it_in_an_unnamed_session_too)
{
    begin();
    device = emitters_open(0);
    id = cluster_clients[device].session;
    command(controller, COMMAND_SUBSCRIBE, "a");
    expect_only_the_pushed_one_to_continue();
}

/* After a move, libweft repeats every UNSUBSCRIBE that its former node had not acknowledged. */
Test(durable_pushed, are_not_restarted_by_a_repeated_unsubscription)
{
    const struct subscription fields = {
        .selector = span_text("a"), .keeps_pushed = true, .replay = TOPIC_REPLAY_IF_NEW};
    begin();
    cr_assert_eq(pubsub_subscribe(device, "a"), ERROR_OK);
    cluster_wait_ms(100);
    cluster_forget(device);
    for (int i = 0; i < 3; i++) {
        cluster_say(device, KIND_UNSUBSCRIBE, 1, &subscription_schema, &fields, (struct span){0});
        cluster_wait_ms(100);
    }
    (void)pubsub_set(controller, "a", "3");
    cluster_wait_ms(100);
    EXPECT(device, "done a:=1 done done a:=3");
}

Test(durable_pushed, end_with_the_session)
{
    begin();
    device = devices_open(1, DURABLE(.is_fresh = true));
    cluster_wait_ms(100);
    EXPECT(device, "");
}

Test(durable_pushed, deliver_only_what_the_new_login_may_read)
{
    begin();
    cluster_disconnect(device);
    struct mesh_config *config = &cluster_nodes[1].config;
    static const struct mesh_permission only_b = {"*", "read_topic:b"};
    config->permissions = &only_b;
    config->permissions_count = 1;
    cluster_tell(cluster_connect(1), MESH_RECONFIGURED);
    EXPECT(resume(1), "");
    EXPECT(resume(0), "a:=1");
}

Test(durable_pushed, changes_behind_a_partition_reach_the_connected_copy)
{
    begin();
    cluster_cut_off(0);
    devices_await_adoption(1);
    command(controller, COMMAND_UNSUBSCRIBE, "a");
    command(controller, COMMAND_SUBSCRIBE, "b");
    cluster_heal(0);
    cluster_wait_ms(15000);
    cluster_say(device, KIND_PONG, 0, NULL, NULL, (struct span){0});
    EXPECT(resume(1), "b:=2");
}

Test(durable_pushed, only_the_latest_removals_are_remembered)
{
    begin();
    size_t bytes = 0;
    for (int i = 0; i < 300; i++) {
        char selector[16];
        snprintf(selector, sizeof selector, "job/%03d", i);
        bytes = sessions_extras(session_at(0))->pushed.bytes;
        command(controller, COMMAND_UNSUBSCRIBE, selector);
    }
    cr_assert_eq(sessions_extras(session_at(0))->pushed.bytes, bytes);
    EXPECT(resume(1), "a:=1");
}

Test(durable_pushed, more_removals_are_remembered_while_the_client_is_away)
{
    char selector[200];
    begin();
    cluster_disconnect(device);
    for (int i = 0; i < 300; i++) {
        snprintf(selector, sizeof selector, "job/%0190d", i);
        command(controller, COMMAND_UNSUBSCRIBE, selector);
    }
    snprintf(selector, sizeof selector, "job/%0190d", 0);
    (void)resume(1);
    cr_assert(pushed_subscriptions_has_ended(session_at(1), span_text(selector)));
    cluster_disconnect(device);
    for (int i = 300; i < 330; i++) {
        snprintf(selector, sizeof selector, "job/%0190d", i);
        command(controller, COMMAND_UNSUBSCRIBE, selector);
    }
    cr_assert_leq(sessions_extras(session_at(1))->pushed.bytes, 64 * 1024 + 100);
    cr_assert_gt(cluster_count(1, COUNTER_limit_refusals), 0);
}

Test(durable_pushed, a_damaged_list_yields_valid_selectors_in_order)
{
    static const char rows[] = "11111111\0\3\0a/+22222222\1\1\0b33333333\0\4\0c/**";
    begin();
    cluster_disconnect(device);
    for (size_t i = 0; i < sizeof rows * 8; i++) {
        uint8_t bytes[sizeof rows];
        memcpy(bytes, rows, sizeof rows);
        bytes[i / 8] ^= (uint8_t)(1U << i % 8);
        pushed_subscriptions_merge(cluster_nodes[0].mesh->topics, session_at(0),
                                   span_of(bytes, sizeof bytes));
    }
    event_pump_dispatch(cluster_nodes[0].mesh);
    struct span rest = sessions_extras(session_at(0))->pushed, previous = {0}, selector, normal;
    for (; pushed_subscriptions_next(&rest, &selector); previous = selector) {
        cr_assert_gt(span_compare(selector, previous), 0);
        cr_assert_eq(selector_parse(selector, &normal), ERROR_OK);
    }
    cr_assert(pushed_subscriptions_is(session_at(0), span_text("c/**"), PUSHED_ACTIVE));
}
