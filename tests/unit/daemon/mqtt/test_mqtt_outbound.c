/* test_mqtt_outbound.c - DELIVER and UPDATE become PUBLISH, and acknowledgments become ACK. */
#include "tests/unit/daemon/mqtt/peers.h"

#include <criterion/criterion.h>

TestSuite(mqtt_outbound, .init = mqtt_peers_init, .fini = mqtt_peers_clear);

static struct emit_delivery queued(const char *path, uint64_t position, uint8_t level)
{
    return (struct emit_delivery){.path = span_text(path), .position = position, .delivery = level};
}

static void expect_ack(uint64_t position, uint16_t more, bool is_received)
{
    struct emit_ack ack;
    (void)peers_take(KIND_ACK, &emit_ack_schema, &ack);
    cr_assert(ack.position == position && ack.more == more && ack.is_received == is_received);
}

Test(mqtt_outbound, identifiers_wrap_and_consecutive_acknowledgments_merge)
{
    peers_open(PEERS_V311);
    peers_deliver(queued("a", 65535, 1), "'x'");
    peers_deliver(queued("a", 65536, 1), "");
    peers_deliver(queued("a", 65537, 1), "");
    peers_expect("32 \"a\" ffff 'x'");
    peers_expect("32 \"a\" 0001");
    peers_expect("32 \"a\" 0002");
    peers_write(peers_bytes("4002 ffff 4002 0001 4002 0002"));
    expect_ack(65535, 2, false);
    peers_write(peers_bytes("4002 0002 4002 ffff"));
    expect_ack(65537, 0, false);
    expect_ack(65535, 0, false);
}

Test(mqtt_outbound, qos_2_sends_pubrel_only_for_the_stub)
{
    struct emit_delivery again = queued("a", 1, 2);
    again.is_redelivery = true;
    peers_open(PEERS_V5);
    peers_deliver(again, "");
    peers_expect("3c \"a\" 0001 00");
    mqtt_peers_send("50 0001");
    expect_ack(1, 0, true);
    cr_assert(peers_client_is_idle());
    peers_deliver((struct emit_delivery){.position = 1, .is_stub = true}, "");
    peers_expect("62 0001");
    mqtt_peers_send("70 0001");
    expect_ack(1, 0, false);
    peers_deliver(queued("a", 2, 2), "");
    peers_expect("34 \"a\" 0002 00");
    mqtt_peers_send("50 0002 80");
    expect_ack(2, 0, false);
    mqtt_peers_send("50 0009");
    peers_expect("62 0009 92");
}

Test(mqtt_outbound, what_the_client_cannot_receive_is_settled)
{
    peers_open("10 \"MQTT\" 05 02 003c 05 27 00000014 \"id\"");
    peers_deliver(queued("c++", 1, 1), "");
    expect_ack(1, 0, false);
    peers_deliver(queued("a", 2, 2), "'thirteen byte'");
    expect_ack(2, 0, false);
    peers_deliver(queued("a", 3, 1), "'twelve bytes'");
    peers_expect("32 \"a\" 0003 00 'twelve bytes'");
    cr_assert_eq(peers_context.counters[MQTT_COUNT_OVERSIZED], 1);
}

static void miss(uint64_t count)
{
    peers_answer(KIND_MISSED, 0, &topic_missed_schema,
                 &(struct topic_missed){.path = span_text("a"), .count = count}, "");
}

Test(mqtt_outbound, the_next_message_reports_what_was_missed)
{
    struct emit_delivery again = queued("a", 1, 2);
    again.is_redelivery = true;
    peers_open(PEERS_V5);
    peers_deliver_shared(queued("a", 0, 0), "", 7);
    peers_expect("30 \"a\" 00");
    miss(10);
    miss(2);
    peers_deliver(again, "");
    peers_expect("3c \"a\" 0001 00");
    peers_deliver_shared(queued("a", 0, 0), "", 7);
    peers_expect("30 \"a\" 12 26 \"weft-missed\" \"12\"");
    peers_deliver_shared(queued("a", 0, 0), "", 7);
    peers_expect("30 \"a\" 00");
    cr_assert_eq(peers_context.counters[MQTT_COUNT_MISSED], 12);
}

Test(mqtt_outbound, that_report_waits_for_a_message_with_space_for_it)
{
    peers_open("10 \"MQTT\" 05 02 003c 05 27 00000017 \"id\"");
    peers_deliver(queued("a", 0, 0), "'more than the client takes'");
    peers_deliver(queued("a", 0, 0), "'x'");
    peers_expect("30 \"a\" 00 'x'");
    peers_deliver(queued("a", 0, 0), "");
    peers_expect("30 \"a\" 11 26 \"weft-missed\" \"1\"");
}

Test(mqtt_outbound, a_publisher_cannot_forge_that_report)
{
    uint8_t headers[64];
    struct writer writer;
    struct emit_delivery forged = queued("a", 0, 0);
    writer_init(&writer, headers, sizeof(headers));
    mqtt_message_add_header(&writer, "weft-missed", span_text("5"));
    forged.headers = span_of(headers, sizeof(headers) - writer.left);
    peers_open(PEERS_V5);
    peers_deliver(forged, "");
    peers_expect("30 \"a\" 00");
}

Test(mqtt_outbound, before_version_5_a_loss_is_only_counted)
{
    peers_open(PEERS_V311);
    miss(3);
    peers_deliver(queued("a", 0, 0), "");
    peers_expect("30 \"a\"");
    cr_assert_eq(peers_context.counters[MQTT_COUNT_MISSED], 3);
}

Test(mqtt_outbound, the_first_topics_get_the_aliases)
{
    peers_open("10 \"MQTT\" 05 02 003c 03 22 0001 \"id\"");
    peers_deliver(queued("a", 0, 0), "");
    peers_deliver(queued("b", 0, 0), "");
    peers_deliver(queued("a", 0, 0), "");
    peers_expect("30 \"a\" 03 23 0001");
    peers_expect("30 \"b\" 00");
    peers_expect("30 \"\" 03 23 0001");
}

Test(mqtt_outbound, values_arrive_as_text_unless_an_emit_has_stored_them)
{
    struct topic_update update = {.path = span_text("#e/a"), .type = VALUE_INT64};
    peers_open(PEERS_V311);
    peers_answer(KIND_UPDATE, 0, &topic_update_schema, &update, "feffffffffffffff");
    peers_expect("30 \"/a\" '-2'");
    update.type = VALUE_DOUBLE;
    peers_answer(KIND_UPDATE, 0, &topic_update_schema, &update, "9a9999999999b93f");
    peers_expect("30 \"/a\" '0.1'");
    peers_answer(KIND_UPDATE, 0, &topic_update_schema, &update, "343333333333d33f");
    peers_expect("30 \"/a\" '0.30000000000000004'");
    update.is_emitted = true;
    peers_answer(KIND_UPDATE, 0, &topic_update_schema, &update, "9a9999999999b93f");
    cr_assert(peers_client_is_idle());
}

Test(mqtt_outbound, a_shared_frame_is_translated_once_for_sessions_that_are_alike)
{
    peers_open(PEERS_V311);
    peers_deliver_shared(queued("a", 0, 0), "'a longer payload'", 7);
    peers_open(PEERS_V311);
    peers_deliver_shared(queued("not read", 0, 0), "", 7);
    peers_expect("30 \"a\" 'a longer payload'");
    cr_assert_eq(peers_session->received_seq, 1);
    peers_open(PEERS_V5);
    peers_deliver_shared(queued("a", 0, 0), "'a longer payload'", 7);
    peers_expect("30 \"a\" 00 'a longer payload'");
    peers_open("10 \"MQTT\" 05 02 003c 05 27 00000014 \"id\"");
    peers_deliver_shared(queued("a", 0, 0), "'a longer payload'", 7);
    cr_assert(peers_client_is_idle());
    peers_open("10 \"MQTT\" 05 02 003c 03 22 0001 \"id\"");
    peers_deliver_shared(queued("a", 0, 0), "'a longer payload'", 7);
    peers_expect("30 \"a\" 03 23 0001 'a longer payload'");
    cr_assert_eq(peers_context.counters[MQTT_COUNT_SENT], 4);
}

Test(mqtt_outbound, credit_is_renewed_and_pings_are_answered)
{
    struct client_grant grant;
    peers_open(PEERS_V311);
    for (int i = 0; i < 2048; i++)
        peers_deliver(queued("a", 0, 0), "");
    (void)peers_take(KIND_GRANT, &client_grant_schema, &grant);
    cr_assert(grant.received_seq == 2048 && peers_core_is_idle());
    peers_answer(KIND_PING, 9, NULL, NULL, "");
    cr_assert_eq(peers_take(KIND_PONG, NULL, NULL).correlation, 9);
}

Test(mqtt_outbound, the_ping_of_a_takeover_is_answered_behind_the_input)
{
    peers_open(PEERS_V311);
    peers_answer(KIND_PING, CLIENT_PING_AFTER_INPUT | 9, NULL, NULL, "");
    mqtt_peers_send("30 \"a\"");
    (void)peers_take(KIND_EMIT, NULL, NULL);
    cr_assert(peers_core_is_idle());
    mqtt_session_confirm_input(peers_session);
    peers_write(span_text(""));
    cr_assert_eq(peers_take(KIND_PONG, NULL, NULL).correlation, CLIENT_PING_AFTER_INPUT | 9);
}
