/* test_durable_bridges.c - a mosquitto bridge gets no more level 2 messages than it accepts. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(bridges, .init = devices_begin, .fini = cluster_end);

/* Returns how many of 30 messages a client with that protocol level gets before it acknowledges. */
static size_t count_in_flight(uint8_t mqtt_version, uint8_t level)
{
    const struct client_hello hello = {.version_min = 1,
                                       .version_max = 1,
                                       .name = span_text("bridge"),
                                       .mqtt_version = mqtt_version,
                                       .is_fresh = true,
                                       .window = 1024};
    uint32_t bridge = cluster_connect(0), publisher = emitters_open(0);
    cluster_transport = MESH_TRANSPORT_MQTT;
    cluster_say(bridge, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    cluster_transport = MESH_TRANSPORT_ZMQ;
    (void)devices_answer(bridge);
    cluster_forget(bridge);
    SUBSCRIBE(bridge, "cmd", .delivery = level);
    for (uint64_t key = 1; key <= 30; key++)
        EMIT(publisher, "cmd", "x", .delivery = 2, .key = key);
    cluster_wait_ms(100);
    return cluster_letters(bridge, KIND_DELIVER);
}

Test(bridges, only_level_2_before_mqtt_5_is_limited_to_the_default_of_mosquitto)
{
    devices_start(1);
    cr_assert_eq(count_in_flight(0x84, 2), 20);
    cr_assert_eq(count_in_flight(0x84, 1), 30);
    cr_assert_eq(count_in_flight(0x85, 2), 30);
    cr_assert_eq(count_in_flight(4, 2), 30);
}
