/* test_mqtt_read_ahead.c - a throttled client's PINGREQ is answered early, and only once. */
#include "daemon/mqtt/mqtt_read_ahead.h"
#include "tests/unit/daemon/mqtt/peers.h"

#include <criterion/criterion.h>

TestSuite(mqtt_read_ahead, .init = mqtt_peers_init, .fini = mqtt_peers_clear);

/* Fills the window with one message of 512 KiB. Returns the correlation of its barrier. */
static uint64_t throttle(void)
{
    static uint8_t packet[4 + 512 * 1024] = {0x30, 0x80, 0x80, 0x20, 0, 1, 'a'};
    peers_open(PEERS_V311);
    peers_write(span_of(packet, sizeof(packet)));
    (void)peers_take(KIND_EMIT, NULL, NULL);
    return peers_take(KIND_PING, NULL, NULL).correlation;
}

static void write_bytewise(struct span bytes)
{
    for (size_t at = 0; at < bytes.bytes; at++)
        peers_write(span_of(bytes.data + at, 1));
}

Test(mqtt_read_ahead, pings_are_answered_once_wherever_it_begins)
{
    static const char input[] = "c000 3207 \"a\" 0001 c000 c000 3205 \"b\" 0002 c000";
    for (size_t begin = 0; begin <= peers_bytes(input).bytes; begin++) {
        uint64_t barrier = throttle();
        const struct span bytes = peers_bytes(input);
        peers_write(span_of(bytes.data, begin));
        mqtt_session_read_ahead(peers_session);
        write_bytewise(span_of(bytes.data + begin, bytes.bytes - begin));
        peers_write(span_text(""));
        for (int i = 0; i < 3; i++)
            peers_expect("d0");
        cr_assert(peers_client_is_idle() && peers_core_is_idle());
        peers_answer(KIND_PONG, barrier, NULL, NULL, "");
        for (int i = 0; i < 5; i++)
            (void)peers_take(i % 2 == 0 ? KIND_ACK : KIND_EMIT, NULL, NULL);
        cr_assert(peers_client_is_idle() && peers_session->read_ahead == NULL);
        mqtt_peers_send("c0");
        peers_expect("d0");
    }
}

Test(mqtt_read_ahead, it_stops_at_its_limits_and_at_disconnect)
{
    static const uint8_t packet[4 + 512 * 1024] = {0x30, 0x80, 0x80, 0x20, 0, 1, 'a'};
    peers_context.settings.receive_max = 1;
    (void)throttle();
    mqtt_session_read_ahead(peers_session);
    while (mqtt_read_ahead_state(peers_session) == MQTT_READ_AHEAD_OPEN)
        peers_write(span_of(packet, sizeof(packet)));
    cr_assert_eq(peers_context.read_ahead_bytes / sizeof(packet),
                 MQTT_READ_AHEAD_BYTES_MAX / (512 * 1024));
    uint64_t barrier = throttle();
    mqtt_session_read_ahead(peers_session);
    mqtt_peers_send("32 \"a\" 0001");
    cr_assert_eq(mqtt_read_ahead_state(peers_session), MQTT_READ_AHEAD_OPEN);
    mqtt_peers_send("32 \"a\" 0002");
    cr_assert_eq(mqtt_read_ahead_state(peers_session), MQTT_READ_AHEAD_FULL);
    mqtt_peers_send("e0");
    cr_assert_eq(mqtt_read_ahead_state(peers_session), MQTT_READ_AHEAD_OFF);
    peers_answer(KIND_PONG, barrier, NULL, NULL, "");
    uint64_t first = peers_take(KIND_EMIT, NULL, NULL).correlation;
    (void)peers_take(KIND_EMIT, NULL, NULL);
    peers_answer(KIND_EMITTED, first, NULL, NULL, "");
    (void)peers_take(KIND_GOODBYE, NULL, NULL);
}
