/* test_will_after_close.c - tests that the result of a close follows the will, but never fails for
 * it. */
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"

TestSuite(will_after_close, .init = devices_begin, .fini = cluster_end);

static uint32_t controller, witness;

/* The device is on node 0, and has no replica, so only its will needs the witness's node 2. */
static void start(uint32_t controller_node, struct device device)
{
    for (uint32_t node = 0; node < 3; node++)
        cluster_nodes[node].config.copies_number = 0;
    devices_start(3);
    controller = emitters_open(controller_node);
    witness = devices_witness(2);
    (void)devices_open(0, device);
}

static void send_command(uint64_t correlation, struct command command)
{
    cluster_say(controller, KIND_COMMAND, correlation, &command_schema, &command, (struct span){0});
}

static bool has_succeeded(uint64_t correlation)
{
    struct result result;
    const struct message *message = cluster_find(controller, KIND_RESULT, correlation);
    if (message == NULL)
        return false;
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert(result.code == ERROR_OK && result.gaps == 0);
    return true;
}

static struct session_id device_id(void)
{
    struct sessions *sessions = cluster_nodes[0].mesh->sessions;
    return sessions_at(sessions, sessions_used(sessions) - 1)->id;
}

Test(will_after_close, the_result_waits_for_the_will)
{
    for (uint32_t i = 0; i < 3 * 2 * 2; i++) {
        struct command command = {.verb = i % 2 == 0 ? COMMAND_CLOSE : COMMAND_DISCONNECT,
                                  .fire_will = i % 2 == 1};
        start(i / 4 > 0, (struct device){.has_will = true, .expiry_s = i / 2 % 2 * DEVICES_HOUR_S});
        if (i / 4 == 2)
            command.filter = span_text("has $Name");
        else
            command.session = device_id();
        cluster_hold(0, 2, CHANNEL_FORWARD);
        send_command(1, command);
        cluster_wait_ms(300);
        cr_assert_not(has_succeeded(1), "case %u", i);
        memset(cluster_nodes[0].waits_to, 0, sizeof cluster_nodes[0].waits_to);
        cluster_release();
        cluster_wait_ms(100);
        cr_assert(has_succeeded(1), "case %u", i);
        EXPECT_VALUES(witness, "offline");
        cluster_end();
        devices_begin();
    }
}

Test(will_after_close, a_will_that_is_stuck_fails_no_close)
{
    static const uint32_t timeouts_ms[] = {10000, 400}, waits_ms[] = {1050, 200};
    for (uint32_t i = 0; i < 2; i++) {
        start(1, DURABLE(.has_will = true));
        cluster_hold(0, 2, CHANNEL_FORWARD);
        send_command(1, (struct command){.verb = COMMAND_CLOSE,
                                         .session = device_id(),
                                         .timeout_ms = timeouts_ms[i]});
        cluster_wait_ms(waits_ms[i]);
        cr_assert(has_succeeded(1), "case %u", i);
        cluster_end();
        devices_begin();
    }
}

Test(will_after_close, a_close_ends_the_grace_period_and_the_delay)
{
    start(1, DURABLE(.has_will = true, .will_delay_s = 60));
    send_command(1, (struct command){.verb = COMMAND_DISCONNECT, .session = device_id()});
    cluster_wait_ms(100);
    cr_assert(has_succeeded(1));
    EXPECT_VALUES(witness, "");
    send_command(2, (struct command){.verb = COMMAND_CLOSE, .session = device_id()});
    cluster_wait_ms(100);
    cr_assert(has_succeeded(2));
    EXPECT_VALUES(witness, "offline");
}
