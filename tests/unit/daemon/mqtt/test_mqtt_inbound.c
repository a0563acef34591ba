/* test_mqtt_inbound.c - PUBLISH becomes EMIT; acknowledgments, errors and flow control. */
#include "tests/unit/daemon/mqtt/peers.h"

#include <criterion/criterion.h>
#include <stdio.h>

TestSuite(mqtt_inbound, .init = mqtt_peers_init, .fini = mqtt_peers_clear);

static struct emit emit;

static uint64_t publish(const char *packet)
{
    mqtt_peers_send(packet);
    return peers_take(KIND_EMIT, &emit_schema, &emit).correlation;
}

static void confirm(uint64_t correlation)
{
    peers_answer(KIND_EMITTED, correlation, NULL, NULL, "");
}

Test(mqtt_inbound, payloads_are_labeled)
{
    static const struct {
        const char *packet;
        enum value_type type;
    } rows[] = {{"30 \"a\" 00 '21.5'", VALUE_JSON},
                {"30 \"a\" 00 ' [1]'", VALUE_JSON},
                {"30 \"a\" 00 '{on'", VALUE_STRING},
                {"30 \"a\" 00", VALUE_STRING},
                {"30 \"a\" 00 ff", VALUE_BINARY},
                {"30 \"a\" 00 6100", VALUE_BINARY},
                {"30 \"a\" 1b 03 \"application/octet-stream\" '1'", VALUE_BINARY}};
    peers_open(PEERS_V5);
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        (void)publish(rows[i].packet);
        cr_assert_eq(emit.type, rows[i].type, "%s", rows[i].packet);
    }
    peers_context.settings.payloads = MQTT_PAYLOADS_BINARY;
    peers_open(PEERS_V311);
    (void)publish("31 \"a\"");
    cr_assert(emit.type == VALUE_BINARY && emit.retain && emit.clears);
}

static uint8_t type_with(const char *content_type, unsigned format)
{
    char packet[128];
    snprintf(packet, sizeof(packet), "30 \"a\" %02zx 01%02x 03 \"%s\" 2031",
             strlen(content_type) + 5, format, content_type);
    (void)publish(packet);
    return emit.type;
}

Test(mqtt_inbound, a_binary_content_type_can_make_the_payload_binary)
{
    static const char *const binary[] = {"application/x-protobuf",
                                         "protobuf",
                                         "image/png",
                                         "application/senml+cbor",
                                         "application/json+gzip",
                                         "application/ubjson",
                                         "application/protobuf; proto=a.Text"};
    static const char *const text[] = {"",
                                       "JSON",
                                       "text/plain",
                                       "utf-8",
                                       "application/senml+json",
                                       "application/json ; charset=utf-8"};
    peers_open(PEERS_V5);
    cr_assert_eq(type_with(binary[0], 0), VALUE_JSON, "by default");
    peers_context.settings.payloads = MQTT_PAYLOADS_CONTENT_TYPE;
    peers_open(PEERS_V5);
    for (size_t i = 0; i < sizeof(binary) / sizeof(binary[0]); i++)
        cr_assert_eq(type_with(binary[i], 0), VALUE_BINARY, "%s", binary[i]);
    for (size_t i = 0; i < sizeof(text) / sizeof(text[0]); i++)
        cr_assert_eq(type_with(text[i], 0), VALUE_JSON, "%s", text[i]);
    cr_assert_eq(type_with("application/vnd.acme", 1), VALUE_JSON, "it is declared as UTF-8");
}

Test(mqtt_inbound, properties_become_headers_and_return_unchanged)
{
    static const char *const expected[][2] = {{":text", "1"},     {":type", "t"},
                                              {":reply", "#e/r"}, {":correlation", "c"},
                                              {"::k", "1"},       {"k", ""}};
#define PROPERTIES "0101 03 \"t\" 08 \"/r\" 09 \"c\" 26 \":k\" \"1\" 26 \"k\" \"\""
    struct emit_header header;
    enum error error;
    peers_open(PEERS_V5);
    (void)publish("30 \"a\" 22 02 0000000a " PROPERTIES);
    struct span rest = emit.headers;
    for (size_t i = 0; i < sizeof(expected) / sizeof(expected[0]); i++) {
        cr_assert(schema_group_next(&emit_header_schema, &rest, &header, &error));
        cr_assert(span_equal(header.name, span_text(expected[i][0])) &&
                  span_equal(header.value, span_text(expected[i][1])));
    }
    cr_assert(rest.bytes == 0 && emit.ttl_ms == 10000);
    peers_deliver(
        (struct emit_delivery){
            .path = emit.path, .headers = emit.headers, .ttl_ms = emit.ttl_ms, .age_ms = 3500},
        "");
    peers_expect("30 \"a\" 22 02 00000007 " PROPERTIES);
}

Test(mqtt_inbound, an_alias_stands_for_its_latest_name)
{
    peers_open(PEERS_V5);
    (void)publish("30 \"a\" 03 23 0002");
    (void)publish("30 \"b\" 03 23 0002");
    (void)publish("30 \"\" 03 23 0002");
    cr_assert(span_equal(emit.path, span_text("b")) && emit.headers.bytes == 0);
    mqtt_peers_send("30 \"\" 03 23 0001");
    peers_expect_end(MQTT_DISCONNECT, MQTT_PROTOCOL_ERROR);
}

Test(mqtt_inbound, acknowledgments_keep_the_order_of_the_publishes)
{
    enum { COUNT = 20 };
    uint64_t calls[COUNT];
    char text[64];
    peers_open(PEERS_V5);
    for (unsigned i = 0; i < COUNT; i++) {
        snprintf(text, sizeof(text), "32 \"a\" %04x 00", i + 1);
        calls[i] = publish(text);
    }
    mqtt_peers_send("32 \"$SYS/x\" 0100 00");
    for (unsigned i = COUNT - 1; i > 0; i--)
        confirm(calls[i]);
    cr_assert(peers_client_is_idle() && peers_core_is_idle());
    peers_fail(calls[0], ERROR_ACCESS_DENIED);
    peers_expect("40 0001 87");
    for (unsigned i = 1; i < COUNT; i++) {
        snprintf(text, sizeof(text), "40 %04x", i + 1);
        peers_expect(text);
    }
    peers_expect("40 0100 87");
    cr_assert_eq(peers_context.counters[MQTT_COUNT_REJECTED], 2);
}

Test(mqtt_inbound, a_failure_is_acknowledged_only_if_a_retry_cannot_succeed)
{
    peers_open(PEERS_V311);
    peers_fail(publish("32 \"a\" 0001"), ERROR_ACCESS_DENIED);
    peers_expect("40 0001");
    peers_fail(publish("32 \"a\" 0002"), ERROR_LIMIT_REACHED);
    cr_assert(peers_session->state == MQTT_ENDED && peers_client_is_idle());
    peers_open(PEERS_V5);
    peers_fail(publish("30 \"a\" 00"), ERROR_CLUSTER_ROUTING);
    peers_fail(publish("32 \"a\" 0001 00"), ERROR_LIMIT_REACHED);
    peers_expect("40 0001 97");
    peers_fail(publish("33 \"a\" 0002 00"), ERROR_TOPIC_EXISTS_MISMATCH);
    peers_expect("40 0002 90");
    peers_fail(publish("32 \"a\" 0003 00"), ERROR_OUTCOME_UNKNOWN);
    peers_expect_end(MQTT_DISCONNECT, MQTT_SERVER_BUSY);
}

Test(mqtt_inbound, qos_2_holds_its_slot_until_the_key_is_released)
{
    struct emit_ack ack;
    peers_context.settings.receive_max = 1;
    peers_open(PEERS_V5);
    peers_fail(publish("34 \"a\" 0006 00"), ERROR_ACCESS_DENIED);
    peers_expect("50 0006 87");
    confirm(publish("34 \"a\" 0007 00"));
    peers_expect("50 0007");
    confirm(publish("3c \"a\" 0007 00"));
    cr_assert(emit.key == 7 && emit.delivery == 2);
    peers_expect("50 0007");
    for (int i = 0; i < 2; i++) {
        mqtt_peers_send("62 0007");
        uint64_t call = peers_take(KIND_ACK, &emit_ack_schema, &ack).correlation;
        cr_assert(ack.key == 7 && peers_client_is_idle());
        peers_answer(KIND_DONE, call, NULL, NULL, "");
        peers_expect(i == 0 ? "70 0007" : "70 0007 92");
    }
    confirm(publish("34 \"a\" 0008 00"));
    peers_expect("50 0008");
    confirm(publish("32 \"a\" 0009 00"));
    peers_expect("40 0009");
    mqtt_peers_send("34 \"a\" 000a 00");
    peers_expect_end(MQTT_DISCONNECT, MQTT_RECEIVE_MAX_EXCEEDED);
}

Test(mqtt_inbound, before_version_5_a_full_window_pauses_input)
{
    peers_context.settings.receive_max = 1;
    peers_open(PEERS_V311);
    uint64_t first = publish("32 \"a\" 0001");
    (void)publish("32 \"a\" 0002");
    mqtt_peers_send("32 \"c\" 0003");
    cr_assert(!mqtt_session_wants_input(peers_session) && peers_core_is_idle());
    confirm(first);
    (void)peers_take(KIND_EMIT, &emit_schema, &emit);
    cr_assert(span_equal(emit.path, span_text("c")));
}

Test(mqtt_inbound, qos_0_pauses_until_the_core_has_caught_up)
{
    static uint8_t packet[100 * 1024];
    static const uint8_t payload[99 * 1024];
    const struct mqtt_publish message = {.topic = span_text("a"),
                                         .payload = span_of(payload, sizeof(payload))};
    struct writer writer;
    uint64_t barrier = 0;
    writer_init(&writer, packet, sizeof(packet));
    mqtt_packet_encode_publish(&message, MQTT_V311, &writer);
    peers_open(PEERS_V311);
    for (int i = 0; i < 3; i++) {
        cr_assert(mqtt_session_wants_input(peers_session));
        peers_write(span_of(packet, sizeof(packet) - writer.left));
        (void)peers_take(KIND_EMIT, NULL, NULL);
        barrier = peers_take(KIND_PING, NULL, NULL).correlation;
    }
    cr_assert_not(mqtt_session_wants_input(peers_session));
    peers_answer(KIND_PONG, barrier, NULL, NULL, "");
    cr_assert(mqtt_session_wants_input(peers_session));
}
