/* test_will_grace.c - by default, a will waits until its client can have noticed a lost node. */
#include "tests/unit/mesh/durable/devices.h"

enum { KEEPALIVE_S = 60, GRACE_MS = 135000, RECONNECT_MS = 15000, LOST = 1 };
enum { DETECTION_MS = 10000 }; /* by the other nodes, at most */

TestSuite(will_grace, .init = cluster_begin, .fini = cluster_end);

static const struct device mqtt = {
    .has_will = true, .expiry_s = DEVICES_HOUR_S, .keepalive_s = KEEPALIVE_S};
static uint32_t device;

static void start(struct device terms)
{
    devices_start(3);
    device = devices_open(LOST, terms);
    cluster_wait_ms(200);
}

/* Expects one will, which is at least that late, and no later than the nodes need to react. */
static void expect_will_after_ms(uint32_t ms)
{
    cluster_wait_ms(ms - 1000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
    cluster_wait_ms(1000 + DETECTION_MS);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 1);
}

Test(will_grace, covers_two_keepalive_intervals_of_an_mqtt_client)
{
    start(mqtt);
    cluster_crash(LOST);
    expect_will_after_ms(GRACE_MS);
}

Test(will_grace, covers_those_of_a_library_whose_session_is_not_durable)
{
    start((struct device){.has_will = true, .is_fresh = true, .ping_interval_s = KEEPALIVE_S});
    cluster_crash(LOST);
    expect_will_after_ms(GRACE_MS);
}

Test(will_grace, is_short_for_a_client_without_a_keepalive)
{
    start(DURABLE(.has_will = true));
    cluster_crash(LOST);
    expect_will_after_ms(RECONNECT_MS);
}

Test(will_grace, is_exactly_the_setting_if_there_is_one)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.will_grace_ms = RECONNECT_MS;
    start(mqtt);
    cluster_crash(LOST);
    expect_will_after_ms(RECONNECT_MS);
}

Test(will_grace, lets_a_client_return_that_notices_the_loss_late)
{
    start(mqtt);
    cluster_crash(LOST);
    cluster_wait_ms(2000 * KEEPALIVE_S);
    (void)devices_resume(0, DURABLE()); /* without a will, because it answers no heartbeat */
    cluster_wait_ms(GRACE_MS);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
}

Test(will_grace, does_not_delay_the_will_of_a_client_that_fails_itself)
{
    start(mqtt);
    cluster_disconnect(device);
    cluster_wait_ms(1000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 1);
}

static void give_up_during_freeze(uint32_t freeze_ms)
{
    devices_start(1);
    device = devices_open(0, mqtt);
    cluster_wait_ms(200);
    cluster_stop(0);
    cluster_disconnect(device);
    cluster_wait_ms(freeze_ms);
    cluster_go_on(0, true);
}

Test(will_grace, begins_at_the_end_of_a_freeze_that_is_shorter_than_the_keepalive_allows)
{
    give_up_during_freeze(90000);
    expect_will_after_ms(RECONNECT_MS);
}

Test(will_grace, stays_short_after_a_brief_freeze)
{
    give_up_during_freeze(2000);
    expect_will_after_ms(RECONNECT_MS);
}
