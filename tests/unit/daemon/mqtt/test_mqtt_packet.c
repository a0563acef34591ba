/* test_mqtt_packet.c - framing, and the reason code of each kind of invalid packet. */
#include "tests/unit/daemon/mqtt/peers.h"

#include <criterion/criterion.h>

TestSuite(mqtt_packet, .init = mqtt_peers_init, .fini = mqtt_peers_clear);

Test(mqtt_packet, a_length_has_up_to_four_bytes)
{
    static const size_t lengths[] = {0, 127, 128, 16383, 16384, 2097151, 2097152, MQTT_VARINT_MAX};
    struct mqtt_packet packet;
    for (size_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++) {
        uint8_t header[MQTT_HEADER_BYTES_MAX];
        struct writer writer;
        writer_init(&writer, header, sizeof(header));
        mqtt_packet_put_header(&writer, MQTT_PINGREQ, lengths[i]);
        size_t bytes = sizeof(header) - writer.left;
        cr_assert_eq(mqtt_packet_next(span_of(header, bytes - 1), &packet), MQTT_FRAMING_PARTIAL);
        cr_assert_eq(packet.bytes, 0);
        (void)mqtt_packet_next(span_of(header, bytes), &packet);
        cr_assert(packet.bytes == bytes + lengths[i] && !packet.is_padded);
        cr_assert_eq(packet.bytes, mqtt_packet_bytes(lengths[i]));
    }
    cr_assert_eq(mqtt_packet_next(peers_bytes("30 ffffffff"), &packet), MQTT_FRAMING_INVALID);
}

static const struct {
    const char *packet;
    enum mqtt_reason reason;
} invalid[] = {
    {"00", MQTT_MALFORMED_PACKET},
    {"36 \"a\" 0001 00", MQTT_MALFORMED_PACKET},        /* QoS 3 */
    {"38 \"a\" 00", MQTT_MALFORMED_PACKET},             /* DUP at QoS 0 */
    {"30 0005 'a' 00", MQTT_MALFORMED_PACKET},          /* truncated */
    {"30 0002 c080 00", MQTT_MALFORMED_PACKET},         /* overlong UTF-8 */
    {"30 0003 eda080 00", MQTT_MALFORMED_PACKET},       /* a surrogate */
    {"30 0001 00 00", MQTT_MALFORMED_PACKET},           /* NUL */
    {"30 \"a\" 8000", MQTT_MALFORMED_PACKET},           /* a padded length */
    {"30 \"a\" 02 7f00", MQTT_MALFORMED_PACKET},        /* an unknown property */
    {"30 \"a\" 05 11 00000001", MQTT_MALFORMED_PACKET}, /* one of CONNECT */
    {"30 \"a\" 04 0101 0101", MQTT_PROTOCOL_ERROR},     /* repeated */
    {"30 \"a\" 02 0102", MQTT_PROTOCOL_ERROR},          /* out of range */
    {"30 \"a\" 02 0b01", MQTT_PROTOCOL_ERROR},          /* a subscription identifier */
    {"30 \"a\" 04 08 \"#\"", MQTT_PROTOCOL_ERROR},      /* the response topic */
    {"30 \"a/+\" 00", MQTT_PROTOCOL_ERROR},
    {"30 \"\" 00", MQTT_PROTOCOL_ERROR},
    {"30 \"\" 03 23 0001", MQTT_PROTOCOL_ERROR}, /* an alias without a name */
    {"30 \"a\" 03 23 0000", MQTT_TOPIC_ALIAS_INVALID},
    {"30 \"a\" 03 23 0021", MQTT_TOPIC_ALIAS_INVALID},
    {"32 \"a\" 0000 00", MQTT_PROTOCOL_ERROR},
    {"40 00", MQTT_MALFORMED_PACKET},
    {"40 0001 01", MQTT_PROTOCOL_ERROR}, /* no such reason */
    {"40 0001 00 00 00", MQTT_MALFORMED_PACKET},
    {"60 0001", MQTT_MALFORMED_PACKET},
    {"80 0001 00 \"a\" 00", MQTT_MALFORMED_PACKET},
    {"82 0001 00", MQTT_PROTOCOL_ERROR},
    {"82 0001 00 \"a\"", MQTT_MALFORMED_PACKET},
    {"82 0001 00 \"a\" 40", MQTT_MALFORMED_PACKET},
    {"82 0001 00 \"a\" 03", MQTT_PROTOCOL_ERROR},
    {"82 0001 00 \"a\" 30", MQTT_PROTOCOL_ERROR},
    {"82 0001 02 0b00 \"a\" 00", MQTT_PROTOCOL_ERROR},
    {"82 0001 00 \"ok\" 00 \"#/a\" 00", MQTT_MALFORMED_PACKET},
    {"82 0001 00 \"$share/g/a\" 04", MQTT_PROTOCOL_ERROR}, /* No Local */
    {"a2 0001 00", MQTT_PROTOCOL_ERROR},
    {"c0 00", MQTT_MALFORMED_PACKET},
    {"d0", MQTT_PROTOCOL_ERROR},
    {"e0 00 05 11 00000001", MQTT_PROTOCOL_ERROR}, /* an expiry after 0 */
    {"f0", MQTT_PROTOCOL_ERROR},
    {PEERS_V5, MQTT_PROTOCOL_ERROR},
};

Test(mqtt_packet, an_invalid_packet_ends_the_session_and_has_no_effect)
{
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        peers_open(PEERS_V5);
        mqtt_peers_send(invalid[i].packet);
        cr_assert(peers_session->state == MQTT_ENDED, "%s", invalid[i].packet);
        peers_expect_end(MQTT_DISCONNECT, invalid[i].reason);
        cr_assert(peers_core_is_idle(), "%s", invalid[i].packet);
        cr_assert_eq(peers_context.counters[MQTT_COUNT_INVALID], i + 1);
    }
}

Test(mqtt_packet, before_version_5_an_invalid_packet_just_closes)
{
    peers_open(PEERS_V311);
    mqtt_peers_send("82 0001 \"a\" 04");
    cr_assert(peers_session->state == MQTT_ENDED && peers_client_is_idle());
}

Test(mqtt_packet, only_version_5_requires_the_shortest_length)
{
    peers_open(PEERS_V311);
    peers_write(peers_bytes("c0 8000"));
    peers_expect("d0");
    peers_open(PEERS_V5);
    peers_write(peers_bytes("c0 8000"));
    peers_expect_end(MQTT_DISCONNECT, MQTT_MALFORMED_PACKET);
}

Test(mqtt_packet, an_oversized_packet_is_refused_by_its_header)
{
    peers_open(PEERS_V5);
    peers_write(peers_bytes("30 fcbf3f")); /* exactly the limit */
    cr_assert_eq(peers_session->state, MQTT_OPEN);
    peers_open(PEERS_V5);
    peers_write(peers_bytes("30 fdbf3f"));
    peers_expect_end(MQTT_DISCONNECT, MQTT_PACKET_TOO_LARGE);
    peers_restart();
    peers_write(peers_bytes("10 808008"));
    cr_assert(peers_session->state == MQTT_ENDED && peers_context.buffered_bytes == 0);
}
