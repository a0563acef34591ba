/* test_durable_one_failure.c - publishers and new clients while one node or link is impaired. */
#include <stdio.h>

#include "tests/unit/mesh/durable/devices.h"

TestSuite(one_failure, .init = devices_begin, .fini = cluster_end);

static void stop_holding(uint32_t from, uint32_t to)
{
    cluster_nodes[from].waits_to[to] = 0;
    cluster_release();
}

static uint64_t ms_since(uint64_t began_ns)
{
    return (cluster_now_ns - began_ns) / MS_NS;
}

static void await_answers(uint32_t publisher, size_t count)
{
    for (int i = 0; i < 150 && cluster_letters(publisher, KIND_EMITTED) < count; i++)
        cluster_wait_ms(100);
}

/* Returns which of the nodes 0 and 2 replicates the only session, which node 1 hosts. */
static uint32_t find_replica(void)
{
    uint32_t publisher = emitters_open(1);
    devices_emit(publisher, 1, "0");
    cr_assert_eq(
        cluster_count(0, COUNTER_inbox_messages) + cluster_count(2, COUNTER_inbox_messages), 1);
    return cluster_count(0, COUNTER_inbox_messages) == 1 ? 0 : 2;
}

Test(one_failure, a_subscription_is_confirmed_only_when_a_slow_node_routes_to_it)
{
    cluster_nodes[1].config.copies_number = 0; /* so that only the barrier delays the reply */
    devices_start(3);
    uint32_t device = devices_open(1, DURABLE()), publisher = emitters_open(2);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    emitters_request(device, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/+"), .delivery = 1});
    cluster_wait_ms(500);
    EXPECT(device, "");
    stop_holding(1, 2);
    EXPECT(device, "done");
    devices_emit(publisher, 1, "1");
    EXPECT_VALUES(device, "1");
}

Test(one_failure, a_link_reset_neither_loses_nor_repeats_for_a_durable_session)
{
    devices_start(3);
    uint32_t device = devices_subscriber(1, 1), publisher = emitters_open(0);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 1); /* its acknowledgement is in flight */
    cluster_hold(0, 1, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "2", .delivery = 1); /* it is in flight itself */
    cluster_break_forward(0, 1);
    cluster_break_forward(1, 0);
    EMIT(publisher, "jobs/a", "3", .delivery = 1);
    cluster_nodes[0].waits_to[1] = cluster_nodes[1].waits_to[0] = 0;
    cluster_mend_forward(0, 1);
    cluster_mend_forward(1, 0);
    await_answers(publisher, 3);
    cluster_release(); /* the frames of the old connections come last */
    cluster_wait_ms(100);
    EXPECT(publisher, "ok ok ok");
    EXPECT(device, "jobs/a=1/1@1 jobs/a=2/1@2 jobs/a=3/1@3");
}

Test(one_failure, an_acknowledged_message_outlives_its_publishers_node_in_a_clean_session)
{
    devices_start(2);
    uint32_t device = devices_open(1, (struct device){.is_fresh = true, .window = 1});
    uint32_t publisher = emitters_open(0);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    devices_emit(publisher, 1, "1");
    devices_emit(publisher, 1, "2");
    cluster_crash(0);
    cluster_wait_ms(7000);
    EXPECT_VALUES(device, "1");
    emitters_ack(device, (struct emit_ack){.position = 1});
    EXPECT_VALUES(device, "2");
}

Test(one_failure, a_replica_that_dies_under_load_is_rebuilt_before_the_gauge_returns_to_0)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(1, 1));
    uint32_t replica = find_replica(), other = 2 - replica, publisher = emitters_open(other);
    cluster_hold(1, replica, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_crash(replica);
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    EXPECT(publisher, "");
    await_answers(publisher, 2);
    EXPECT(publisher, "ok ok");
    EMIT(publisher, "jobs/a", "3", .delivery = 1);
    devices_await_replicas();
    cluster_crash(1);
    EXPECT_VALUES(devices_resume(other, DURABLE()), "0 1 2 3");
}

Test(one_failure, the_gauge_counts_the_sessions_that_need_a_replica_and_have_none)
{
    devices_start(2);
    (void)devices_open(0, DURABLE());
    (void)devices_open(0, (struct device){.name = "will", .has_will = true});
    (void)devices_open(0, (struct device){.name = "plain"});
    SUBSCRIBE(devices_open(0, (struct device){.name = "member"}), "jobs/+", .delivery = 1,
              .group = span_text("workers"));
    (void)devices_open(1, DURABLE(.name = "adopted"));
    cr_assert_eq(devices_total(COUNTER_sessions_unreplicated), 0);
    cluster_crash(1);
    devices_await_adoption(1);
    cluster_wait_ms(3000);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_unreplicated), 4);
    devices_restart(1, 0);
    devices_await_replicas();
}

Test(one_failure, a_side_with_neither_host_nor_replica_acknowledges_10_s_after_their_death)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(1, 1));
    uint32_t alone = 2 - find_replica(), publisher = emitters_open(alone);
    struct mesh_stats stats = {0};
    cluster_cut_off(alone);
    for (int i = 0; i < 150 && stats.members[MEMBER_DEAD] < 2; i++) {
        cluster_wait_ms(100);
        mesh_get_stats(cluster_nodes[alone].mesh, &stats);
    }
    uint64_t dead_ns = cluster_now_ns;
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    await_answers(publisher, 1);
    EXPECT(publisher, "ok");
    cr_assert_leq(ms_since(dead_ns), 10000 + 300); /* parked routes are checked every 250 ms */
    cr_assert_eq(cluster_count(alone, COUNTER_hints), 1);
}

/* Returns how long a clean login and 200 level 0 subscriptions take, one after the other. */
static uint64_t subscribe_200_times(const char *name)
{
    uint64_t began_ns = cluster_now_ns;
    uint32_t device = devices_open(0, (struct device){.name = name, .is_fresh = true});
    for (int i = 0; i < 200; i++) {
        char selector[32];
        (void)snprintf(selector, sizeof selector, "%s/%d", name, i);
        SUBSCRIBE(device, selector, .delivery = 0);
        cluster_forget(device);
    }
    return ms_since(began_ns);
}

Test(one_failure, a_frozen_member_delays_a_clean_login_and_200_subscriptions_by_one_second)
{
    devices_start(3);
    uint64_t healthy_ms = subscribe_200_times("first");
    cluster_stop(2);
    /* The login's answer is polled in steps of up to an eighth of the wait. */
    cr_assert_leq(subscribe_200_times("second"), healthy_ms + 1000 + 1000 / 8);
    cr_assert_geq(cluster_count(0, COUNTER_emit_barriers), 2 * 200);
    cr_assert_eq(cluster_count(0, COUNTER_emit_barrier_timeouts), 1);
}

Test(one_failure, an_isolated_host_below_min_members_confirms_nothing_and_emits_no_will)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    devices_start(3);
    uint32_t device = devices_subscriber(1, 1), publisher = emitters_open(1);
    uint32_t near = devices_witness(1), far = devices_witness(0);
    uint32_t lost = devices_open(1, (struct device){.name = "fan", .has_will = true});
    cluster_cut_off(1);
    EMIT(publisher, "jobs/a", "before", .delivery = 1);
    for (int i = 0; i < 30 && !mesh_lacks_members(cluster_nodes[1].mesh); i++)
        cluster_wait_ms(500);
    cluster_disconnect(lost);
    EMIT(publisher, "jobs/a", "after", .delivery = 1);
    emitters_request(device, KIND_SUBSCRIBE, (struct subscription){.selector = span_text("more")});
    cluster_wait_ms(3 * DEVICES_GRACE_MS);
    EXPECT(publisher, "CLUSTER_REPARTITION");
    EXPECT(device, "");
    EXPECT_VALUES(near, "");
    EXPECT_VALUES(far, "offline");
    cluster_heal(1);
    cluster_wait_ms(8000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 1);
}

/* The client gives up on a frozen node and logs in at another. Then the first one continues. */
static void abandon_a_login(void)
{
    const struct device terms = {.is_fresh = true, .has_will = true};
    uint32_t witness = devices_witness(0);
    cluster_stop(1);
    cluster_wait_ms(6000);
    uint32_t device = devices_open(0, terms), abandoned = devices_hello(1, terms);
    cluster_go_on(1, true);
    cr_assert_str_eq(devices_answer(abandoned), "NOT_READY");
    cluster_disconnect(abandoned);
    cluster_wait_ms(2 * DEVICES_GRACE_MS);
    cr_assert_eq(devices_closed(device), 0);
    EXPECT_VALUES(witness, "");
    (void)devices_open(1, DURABLE(.name = "later"));
}

Test(one_failure, a_login_that_has_waited_at_a_frozen_node_is_refused)
{
    devices_start(2);
    (void)devices_open(1, DURABLE(.name = "resident"));
    abandon_a_login();
}

Test(one_failure, so_is_one_at_a_node_that_had_no_named_session)
{
    devices_start(2);
    abandon_a_login();
}

Test(one_failure, an_idle_node_does_not_count_as_frozen)
{
    cluster_nodes[0].config.gossip.period_ms = 60000;
    devices_start(1);
    cluster_wait_ms(20000);
    (void)devices_open(0, DURABLE());
}

/* The host drops two expired messages and sends a later one, of which its replica learns nothing.
 * The client may hold the one at level 2, as far as the adopter knows, so that becomes a stub. */
Test(one_failure, expired_messages_do_not_follow_a_later_one_after_a_crash)
{
    devices_start(2);
    uint32_t device = devices_subscriber(0, 2), publisher = emitters_open(0);
    devices_await_replicas();
    cluster_hold(1, 0, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 1, .ttl_ms = 1000);
    EMIT(publisher, "jobs/a", "2", .delivery = 2, .ttl_ms = 1000);
    EMIT(publisher, "jobs/a", "3", .delivery = 1, .ttl_ms = 60000);
    cluster_wait_ms(1200);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    stop_holding(1, 0);
    EXPECT(device, "jobs/a=3/1@3");
    cluster_crash(0);
    cluster_drop_held();
    devices_await_adoption(1);
    device = devices_resume(1, DURABLE());
    cluster_wait_ms(100);
    EXPECT(device, "stub@2 jobs/a=3/1@3+again");
    cr_assert_eq(cluster_count(1, COUNTER_emit_expired), 2);
}
