/* test_durable_refusals.c - the order of an MQTT publisher's messages after a refusal. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(refusals, .init = devices_begin, .fini = cluster_end);

/* Opens the session that the front end would. */
static uint32_t open_mqtt(uint32_t node, const char *environment)
{
    const struct client_hello hello = {.version_min = 1,
                                       .version_max = 1,
                                       .closes_at_limit = strcmp(environment, "MQTT 5.0") != 0,
                                       .name = span_text("source"),
                                       .expiry_s = DEVICES_HOUR_S};
    uint32_t client = cluster_connect(node);
    cluster_transport = MESH_TRANSPORT_MQTT;
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    cluster_transport = MESH_TRANSPORT_ZMQ;
    (void)devices_answer(client);
    cluster_forget(client);
    return client;
}

/* "5" and "6" are refused. "7" is within the limit again. */
static void exceed_the_rate_limit(uint32_t publisher)
{
    cluster_wait_ms(1000);
    for (char value[] = "1"; value[0] <= '6'; value[0]++)
        EMIT(publisher, "jobs/a", value, .delivery = 1);
    cluster_wait_ms(1500);
    EMIT(publisher, "jobs/a", "7", .delivery = 1);
    cluster_wait_ms(1500);
}

Test(refusals, nothing_overtakes_a_message_over_the_rate_limit_that_mqtt_3_will_resend)
{
    cluster_nodes[0].config.rate.calls = 2;
    devices_start(2);
    uint32_t device = devices_subscriber(1, 1), publisher = open_mqtt(0, "MQTT 3.1.1");
    exceed_the_rate_limit(publisher);
    cr_assert_eq(cluster_letters(publisher, KIND_ERROR), 3);
    cluster_disconnect(publisher);
    publisher = open_mqtt(0, "MQTT 3.1.1");
    for (char value[] = "5"; value[0] <= '7'; value[0]++)
        devices_emit(publisher, 1, value);
    EXPECT_VALUES(device, "1 2 3 4 5 6 7");
}

Test(refusals, mqtt_5_continues_after_a_message_over_the_rate_limit)
{
    cluster_nodes[0].config.rate.calls = 2;
    devices_start(2);
    uint32_t device = devices_subscriber(1, 1);
    cluster_disconnect(open_mqtt(0, "MQTT 3.1.1")); /* the current connection's version counts */
    uint32_t publisher = open_mqtt(0, "MQTT 5.0");
    exceed_the_rate_limit(publisher);
    cr_assert_eq(cluster_letters(publisher, KIND_ERROR), 2);
    EXPECT_VALUES(device, "1 2 3 4 7");
}

Test(refusals, nothing_overtakes_a_message_beyond_the_window_that_mqtt_3_will_resend)
{
    cluster_nodes[0].config.emit_window = 4; /* of which one node may hold up half */
    devices_start(2);
    uint32_t reader = emitters_open(1), publisher = open_mqtt(0, "MQTT 3.1.1");
    SUBSCRIBE(reader, "jobs/+", .delivery = 1);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    for (char value[] = "1"; value[0] <= '3'; value[0]++)
        EMIT(publisher, "jobs/a", value, .delivery = 1);
    cluster_wait_ms(4000);
    EMIT(publisher, "jobs/a", "4", .delivery = 1);
    cluster_wait_ms(1100);
    EXPECT(publisher, "LIMIT_REACHED");
    cluster_nodes[0].waits_to[1] = 0;
    cluster_release();
    cluster_wait_ms(1000);
    EXPECT_VALUES(reader, "1 2");
}

Test(refusals, nothing_overtakes_a_retry_that_the_window_of_the_next_node_cannot_take)
{
    cluster_nodes[0].config.emit_window = 4;
    cluster_nodes[1].config.copies_number = 2;
    devices_start(3);
    uint32_t reader = emitters_open(2), other = emitters_open(0);
    uint32_t publisher = open_mqtt(1, "MQTT 5.0");
    SUBSCRIBE(reader, "jobs/+", .delivery = 2);
    cluster_hold(0, 1, CHANNEL_FORWARD); /* the replicas get the intent, and nothing is routed */
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    cluster_crash(1);
    publisher = open_mqtt(0, "MQTT 5.0");
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(other, "jobs/a", "a", .delivery = 1);
    EMIT(other, "jobs/a", "b", .delivery = 1);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    cluster_wait_ms(4000);
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    cluster_wait_ms(1100);
    EXPECT(publisher, "OUTCOME_UNKNOWN");
    cluster_nodes[0].waits_to[2] = 0;
    cluster_release();
    cluster_wait_ms(1000);
    EXPECT_VALUES(reader, "a b");
}

Test(refusals, a_refusal_at_qos_0_does_not_silence_a_connection_that_stays_open)
{
    cluster_nodes[0].config.min_members = 2;
    devices_start(2);
    uint32_t device = devices_subscriber(0, 0), publisher = open_mqtt(0, "MQTT 3.1.1");
    cluster_cut_off(1);
    for (int i = 0; i < 30 && !mesh_lacks_members(cluster_nodes[0].mesh); i++)
        cluster_wait_ms(500);
    EMIT(publisher, "jobs/a", "1", .retain = true);
    EXPECT(publisher, "CLUSTER_REPARTITION");
    cluster_heal(1);
    cluster_wait_ms(8000);
    EMIT(publisher, "jobs/a", "2", .delivery = 0);
    cr_assert_eq(devices_closed(publisher), 0);
    EXPECT_VALUES(device, "2");
}
