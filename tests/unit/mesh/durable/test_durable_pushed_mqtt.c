/* test_durable_pushed_mqtt.c - a controller subscribes an MQTT session to emitted messages. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(durable_pushed_mqtt, .init = devices_begin, .fini = cluster_end);

static uint32_t controller, device;
static struct session_id id;

static void send_command(uint8_t verb)
{
    const struct command change = {.verb = verb, .session = id, .selector = span_text("jobs/+")};
    cluster_forget(controller);
    cluster_say(controller, KIND_COMMAND, 1, &command_schema, &change, (struct span){});
}

static enum error await_result()
{
    struct result result;
    devices_await(controller, KIND_RESULT);
    cr_assert_eq(
        schema_decode(&result_schema, cluster_find(controller, KIND_RESULT, 1)->fields, &result),
        ERROR_OK);
    cluster_forget(controller);
    return result.code;
}

static enum error command(uint8_t verb)
{
    send_command(verb);
    return await_result();
}

static void log_in(uint32_t node, struct device terms, const char *answer)
{
    cluster_transport = MESH_TRANSPORT_MQTT;
    device = devices_hello(node, terms);
    cr_assert_str_eq(devices_answer(device), answer);
    cluster_transport = MESH_TRANSPORT_ZMQ;
    id = cluster_clients[device].session;
    cluster_wait_ms(100);
}

static void begin(struct device terms)
{
    devices_start(3);
    controller = emitters_open(0);
    log_in(0, terms, "new");
    cluster_forget(device);
}

static void emit(const char *value)
{
    devices_emit(controller, 1, value);
    cluster_wait_ms(100);
}

Test(durable_pushed_mqtt, it_receives_retained_and_live_messages_until_the_controller_ends_that)
{
    begin((struct device){});
    EMIT(controller, "jobs/a", "old", .retain = true);
    cluster_wait_ms(100);
    cr_assert_eq(command(COMMAND_SUBSCRIBE), ERROR_OK);
    cluster_wait_ms(100);
    EXPECT(device, "jobs/a=old+replay+retained");
    cr_assert_eq(command(COMMAND_SUBSCRIBE), ERROR_OK);
    emit("1");
    EXPECT(device, "jobs/a=1/1@1");
    cr_assert_eq(command(COMMAND_UNSUBSCRIBE), ERROR_OK);
    emit("2");
    EXPECT(device, "");
}

Test(durable_pushed_mqtt, it_is_made_and_ended_offline_and_outlasts_failovers)
{
    begin(DURABLE());
    controller = emitters_open(2);
    log_in(1, DURABLE(), "resumed");
    devices_await_replicas();
    cluster_crash(1);
    devices_await_adoption(1);
    cr_assert_eq(command(COMMAND_SUBSCRIBE), ERROR_OK);
    emit("1");
    log_in(0, DURABLE(), "resumed");
    EXPECT_VALUES(device, "1");
    emitters_ack(device, (struct emit_ack){.position = 1, .more = UINT16_MAX});
    log_in(2, DURABLE(), "resumed");
    cluster_forget(device);
    emit("2");
    EXPECT_VALUES(device, "2");
    cluster_disconnect(device);
    cr_assert_eq(command(COMMAND_UNSUBSCRIBE), ERROR_OK);
    emit("3");
    log_in(0, DURABLE(), "resumed");
    cr_assert_null(strchr(devices_values(device), '3'));
}

Test(durable_pushed_mqtt, the_result_waits_until_all_members_know_the_subscription)
{
    begin((struct device){});
    cluster_hold(0, 2, CHANNEL_FORWARD);
    send_command(COMMAND_SUBSCRIBE);
    cluster_wait_ms(1500);
    cr_assert_eq(cluster_letters(controller, KIND_RESULT), 0);
    cr_assert_eq(await_result(), ERROR_OUTCOME_UNKNOWN);
}

Test(durable_pushed_mqtt, a_subscription_of_the_device_keeps_its_options)
{
    begin((struct device){});
    SUBSCRIBE(device, "jobs/+", .delivery = 0);
    cr_assert_eq(command(COMMAND_SUBSCRIBE), ERROR_OK);
    cr_assert_eq(command(COMMAND_UNSUBSCRIBE), ERROR_INVALID_ARGUMENT);
    emit("1");
    EXPECT(device, "jobs/a=1");
}
