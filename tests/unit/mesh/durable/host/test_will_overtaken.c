/* test_will_overtaken.c - wills and retained values that are still pending when their client
 * returns. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(late_wills, .init = devices_begin, .fini = cluster_end);

/* The will's delay is longer than the session's expiry, so the will is due when the session ends.
 * The replica is slow to answer at the expiry, which keeps the session for a moment longer. A
 * client that resumes it in that moment has returned in time, and must not be reported as
 * offline. */
Test(late_wills, a_delayed_will_waits_while_an_expiring_session_can_be_resumed)
{
    const struct device terms = {.expiry_s = 2, .will_delay_s = 60, .has_will = true};
    devices_start(2);
    uint32_t witness = devices_witness(0), device = devices_open(0, terms);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_disconnect(device);
    cluster_wait_ms(1900);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_wait_ms(200);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_overdue), 1, "it has outlasted its expiry");
    device = devices_hello(0, terms);
    cluster_wait_ms(200);
    cluster_release_all();
    cr_assert_str_eq(devices_answer(device), "resumed");
    cluster_wait_ms(1000);
    EXPECT_VALUES(witness, "");
}

/* A node is cut off just before it emits a will, which then waits behind a level 2 message that
 * cannot commit. The will times out, its session ends, and the client stores a new status on the
 * other side. After the partition, the will must not overwrite that. */
Test(late_wills, an_overdue_will_of_an_ended_session_does_not_overwrite_a_later_value)
{
    const struct device terms = {.expiry_s = 3, .will_delay_s = 1, .has_will = true};
    char value[64];
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    devices_start(3);
    uint32_t publisher = devices_open(0, DURABLE(.name = "source"));
    cluster_disconnect(devices_open(0, terms));
    cluster_wait_ms(900);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_hold(2, 0, CHANNEL_FORWARD);
    cluster_wait_ms(200);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    cluster_nodes[1].waits_to[0] = cluster_nodes[2].waits_to[0] = 0;
    cluster_release(); /* the replica's answer, for which the will has waited */
    cluster_cut_off(0);
    cluster_drop_held();
    cluster_wait_ms(400);
    cr_assert_eq(cluster_count(0, COUNTER_wills_emitted), 1);
    cluster_wait_ms(cluster_nodes[0].config.emit_timeout_ms + 5000);
    cr_assert_eq(cluster_count(0, COUNTER_emit_timeouts), 2);
    cr_assert_eq(cluster_count(0, COUNTER_emit_retain_failed), 0, "its write has not begun");
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 1, "only the publisher's is left");
    uint32_t device = devices_open(1, DURABLE());
    EMIT(device, "status", "online", .delivery = 1, .retain = true);
    devices_await(device, KIND_EMITTED);
    cluster_heal(0);
    cluster_wait_ms(15000);
    cr_assert_eq(pubsub_fetch(emitters_open(2), "status", value), 1);
    cr_assert_str_eq(value, "online");
}

/* Two retained writes of a client are lost on their way. The client logs in elsewhere and
 * stores a newer value, which its old node learns while it is probing its peers after a stall. The
 * first write then fails, upon which the old connection ends, and the session with it. The second
 * write must not be retried either, although its login can no longer be looked up. */
Test(late_wills, no_write_of_a_replaced_login_is_retried_after_its_session_has_ended)
{
    char value[64];
    devices_start(3);
    uint32_t old = devices_open(0, (struct device){0}), reader = emitters_open(1);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(old, "status", "old", .delivery = 1, .retain = true);
    cluster_wait_ms(500);
    EMIT(old, "mode", "old", .delivery = 1, .retain = true);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_hold(2, 0, CHANNEL_FORWARD);
    uint32_t device = devices_open(1, (struct device){.is_fresh = true});
    EMIT(device, "mode", "new", .delivery = 1, .retain = true);
    cluster_stop(0);
    cluster_wait_ms(1600);
    EXPECT(device, "ok");
    cluster_nodes[1].waits_to[0] = cluster_nodes[2].waits_to[0] = 0;
    cluster_go_on(0, true);
    cluster_forget(old);
    devices_await(old, KIND_ERROR);
    EXPECT(old, "OUTCOME_UNKNOWN");
    cluster_disconnect(old);
    cluster_drop_held();
    cluster_wait_ms(15000);
    cr_assert_eq(pubsub_fetch(reader, "mode", value), 1);
    cr_assert_str_eq(value, "new");
}
