/* test_hosting_unread_input.c - tests a takeover that overtakes packets in an MQTT client's
 * socket. */
#include "mesh/session_timeouts.h"
#include "tests/unit/mesh/durable/devices.h"

TestSuite(unread_input, .init = devices_begin, .fini = cluster_end);

static uint32_t open_mqtt(struct device device)
{
    cluster_transport = MESH_TRANSPORT_MQTT;
    uint32_t client = devices_open(0, device);
    cluster_transport = MESH_TRANSPORT_ZMQ;
    return client;
}

Test(unread_input, a_last_value_and_goodbye_take_effect_first)
{
    for (uint32_t i = 0; i < 4; i++) {
        const struct device device = {.has_will = true, .expiry_s = i / 2 * DEVICES_HOUR_S};
        devices_start(2);
        uint32_t witness = devices_witness(1), old = open_mqtt(device);
        uint32_t next = devices_hello(i % 2, device);
        cluster_wait_ms(50);
        cluster_say(old, KIND_PONG, 0, NULL, NULL, (struct span){0}); /* of a heartbeat */
        cluster_wait_ms(50);
        cr_assert_eq(devices_closed(old), 0, "case %u", i);
        EMIT(old, "status", "asleep", .retain = true);
        devices_goodbye(old, (struct client_goodbye){.detach = device.expiry_s > 0});
        const char *answer = devices_answer(next);
        cr_assert_str_eq(answer, device.expiry_s > 0 ? "resumed" : "new");
        cluster_wait_ms(2 * DEVICES_GRACE_MS);
        EXPECT_VALUES(witness, "asleep");
        cluster_end();
        devices_begin();
    }
}

Test(unread_input, the_takeover_proceeds_as_soon_as_the_front_end_answers)
{
    devices_start(2);
    uint32_t old = open_mqtt(DURABLE());
    (void)devices_hello(1, DURABLE());
    cluster_wait_ms(50);
    cr_assert_eq(cluster_letters(old, KIND_PING), 1);
    cluster_say(old, KIND_PONG, cluster_find(old, KIND_PING, 0)->correlation, NULL, NULL,
                (struct span){0});
    cr_assert_eq(devices_closed(old), CLOSE_REASON_REPLACED);
}

Test(unread_input, the_takeover_waits_at_most_a_second)
{
    devices_start(2);
    uint32_t old = open_mqtt(DURABLE());
    (void)devices_hello(1, DURABLE());
    cluster_wait_ms(TAKEOVER_INPUT_MS + 100);
    cr_assert_eq(devices_closed(old), CLOSE_REASON_REPLACED);
}
