/* test_mqtt_subscribe.c - SUBSCRIBE and UNSUBSCRIBE, subscription options, and $SYS. */
#include "tests/unit/daemon/mqtt/peers.h"

#include "proto/command.h"

#include <criterion/criterion.h>

TestSuite(mqtt_subscribe, .init = mqtt_peers_init, .fini = mqtt_peers_clear);

static struct subscription subscription;

static uint64_t take_call(enum kind kind)
{
    return peers_take(kind, &subscription_schema, &subscription).correlation;
}

static void confirm(uint64_t correlation)
{
    peers_answer(KIND_DONE, correlation, NULL, NULL, "");
}

static void subscribe(const char *packet)
{
    mqtt_peers_send(packet);
    confirm(take_call(KIND_SUBSCRIBE));
    peers_expect("90 0001 00 00");
}

static void deliver_retained(const char *path)
{
    peers_deliver((struct emit_delivery){.path = span_text(path), .is_retained = true}, "");
}

Test(mqtt_subscribe, suback_waits_for_all_filters_while_input_continues)
{
    peers_open(PEERS_V5);
    mqtt_peers_send("82 0005 00 \"a/#\" 26 \"$share/g/b\" 01 \"c\" 00");
    uint64_t first = take_call(KIND_SUBSCRIBE);
    cr_assert(span_equal(subscription.selector, span_text("a/**")) && subscription.emitted);
    cr_assert(subscription.delivery == 2 && subscription.skip_own);
    cr_assert_eq(subscription.replay, TOPIC_REPLAY_NEVER);
    uint64_t second = take_call(KIND_SUBSCRIBE);
    cr_assert(span_equal(subscription.group, span_text("g")));
    peers_fail(take_call(KIND_SUBSCRIBE), ERROR_ACCESS_DENIED);
    peers_fail(second, ERROR_LIMIT_REACHED);
    mqtt_peers_send("a2 0006 00 \"x\"");
    peers_fail(take_call(KIND_UNSUBSCRIBE), ERROR_NO_SUCH_TOPIC);
    mqtt_peers_send("c0");
    peers_expect("d0");
    confirm(first);
    peers_expect("90 0005 00 02 97 80");
    peers_expect("b0 0006 00 11");
}

/* Sends two pairs of SUBSCRIBE and PUBLISH in one piece. Returns the first correlation. */
static uint64_t send_pipeline(void)
{
    peers_open(PEERS_V311);
    peers_write(peers_bytes("82 06 0001 \"a\" 01 30 03 \"x\" 82 06 0002 \"b\" 01 30 03 \"y\""));
    uint64_t first = take_call(KIND_SUBSCRIBE);
    cr_assert(peers_core_is_idle() && !mqtt_session_wants_input(peers_session));
    return first;
}

static void take_emit(const char *path)
{
    struct emit emit;
    (void)peers_take(KIND_EMIT, &emit_schema, &emit);
    cr_assert(span_equal(emit.path, span_text(path)));
}

Test(mqtt_subscribe, a_publish_waits_for_each_earlier_suback)
{
    confirm(send_pipeline());
    peers_expect("90 0001 01");
    take_emit("x");
    uint64_t second = take_call(KIND_SUBSCRIBE);
    cr_assert(peers_core_is_idle());
    peers_fail(second, ERROR_ACCESS_DENIED);
    take_emit("y");
    mqtt_peers_send("a2 0003 \"a\"");
    (void)take_call(KIND_UNSUBSCRIBE);
    mqtt_peers_send("30 \"z\"");
    take_emit("z");
}

Test(mqtt_subscribe, no_publish_waits_while_a_subscription_is_overdue)
{
    uint64_t first = send_pipeline();
    mqtt_session_release_hold(peers_session);
    mqtt_peers_send("30 \"z\"");
    take_emit("x");
    uint64_t second = take_call(KIND_SUBSCRIBE);
    take_emit("y");
    take_emit("z");
    confirm(first);
    confirm(second);
    mqtt_peers_send("82 0003 \"c\" 01");
    (void)take_call(KIND_SUBSCRIBE);
    mqtt_peers_send("30 \"z\"");
    cr_assert(peers_core_is_idle(), "the next one waits again");
}

Test(mqtt_subscribe, a_waiting_publish_precedes_the_end_of_its_connection)
{
    peers_fail(send_pipeline(), ERROR_CLUSTER_ROUTING);
    take_emit("x");
    (void)take_call(KIND_SUBSCRIBE);
    take_emit("y");
    cr_assert_eq(peers_session->state, MQTT_ENDED);
}

Test(mqtt_subscribe, a_takeover_ends_the_wait_for_suback)
{
    (void)send_pipeline();
    peers_answer(KIND_PING, CLIENT_PING_AFTER_INPUT, NULL, NULL, "");
    take_emit("x");
    (void)take_call(KIND_SUBSCRIBE);
    take_emit("y");
    cr_assert(mqtt_session_wants_input(peers_session));
}

Test(mqtt_subscribe, before_version_5_there_is_one_failure_code)
{
    peers_open(PEERS_V311);
    mqtt_peers_send("82 0005 \"a\" 01");
    peers_fail(take_call(KIND_SUBSCRIBE), ERROR_LIMIT_REACHED);
    peers_expect("90 0005 80");
    mqtt_peers_send("a2 0006 \"a\"");
    peers_fail(take_call(KIND_UNSUBSCRIBE), ERROR_NO_SUCH_TOPIC);
    peers_expect("b0 0006");
}

Test(mqtt_subscribe, a_delivery_has_the_options_of_all_matching_subscriptions)
{
    peers_open(PEERS_V5);
    subscribe("82 0001 02 0b01 \"a/b\" 00");
    subscribe("82 0001 02 0b02 \"+/b\" 08");
    subscribe("82 0001 02 0b03 \"a/a\" 00");
    subscribe("82 0001 02 0b04 \"$share/g/a/b\" 00");
    peers_deliver(
        (struct emit_delivery){.path = span_text("a/b"), .is_group = true, .tag = subscription.tag},
        "");
    peers_expect("30 \"a/b\" 02 0b04");
    mqtt_peers_send("82 0001 02 0b05 \"#\" 00");
    peers_fail(take_call(KIND_SUBSCRIBE), ERROR_ACCESS_DENIED);
    peers_expect("90 0001 00 80");
    deliver_retained("a/b");
    peers_expect("31 \"a/b\" 04 0b01 0b02");
    deliver_retained("$x/b");
    peers_expect("30 \"$x/b\" 00");
    subscribe("82 0001 00 \"+/b\" 00");
    mqtt_peers_send("a2 0002 00 \"a/a\"");
    deliver_retained("a/b");
    deliver_retained("a/a");
    peers_expect("30 \"a/b\" 02 0b01");
    peers_expect("30 \"a/a\" 00");
}

Test(mqtt_subscribe, a_resumed_session_recovers_its_options)
{
    peers_open(PEERS_V5);
    /* selector "a", emitted, tag 9 with Retain As Published */
    peers_answer(KIND_SUBSCRIPTIONS, 0, NULL, NULL, "0c000000 0101 'a' 860101 0b04 09000010");
    deliver_retained("a");
    peers_expect("31 \"a\" 02 0b09");
}

Test(mqtt_subscribe, a_bridge_gets_no_local_and_retain_as_published)
{
    peers_open("10 \"MQTT\" 84 02 003c \"id\"");
    mqtt_peers_send("82 0001 \"#\" 00");
    (void)take_call(KIND_SUBSCRIBE);
    cr_assert(subscription.skip_own);
    deliver_retained("a");
    peers_expect("31 \"a\"");
}

static void answer_check(enum error code)
{
    uint64_t correlation = peers_take(KIND_COMMAND, NULL, NULL).correlation;
    peers_answer(KIND_RESULT, correlation, &result_schema, &(struct result){.code = (uint16_t)code},
                 "");
}

Test(mqtt_subscribe, statistics_need_the_permission_each_time)
{
    peers_context.stats.values[MQTT_STAT_UPTIME_S] = 12;
    peers_open(PEERS_V311);
    for (int i = 0; i < 2; i++) {
        mqtt_peers_send("82 0001 \"$SYS/+/uptime\" 00");
        peers_fail(take_call(KIND_SUBSCRIBE), ERROR_ACCESS_DENIED); /* it needs no read_topic */
        answer_check(i == 0 ? ERROR_ACCESS_DENIED : ERROR_OK);
        peers_expect(i == 0 ? "90 0001 80" : "90 0001 00");
    }
    peers_expect("31 \"$SYS/broker/uptime\" '12 seconds'");
    for (int i = 0; i < 2; i++) {
        mqtt_session_publish_stats(peers_session);
        peers_write((struct span){0});
        answer_check(i == 0 ? ERROR_ACCESS_DENIED : ERROR_OK);
    }
    peers_expect("30 \"$SYS/broker/uptime\" '12 seconds'");
    cr_assert(peers_client_is_idle());
}
