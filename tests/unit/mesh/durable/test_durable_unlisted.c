/* test_durable_unlisted.c - a session still exists, although one node's directory has no host for
 * it, or shows one that seems to have continued and ended it. */
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

enum { RECOVERY_MS = 20000 };

static void begin(void)
{
    devices_begin();
    cluster_disks_begin();
}

static void end(void)
{
    cluster_disks_clear();
    cluster_end();
}

TestSuite(unlisted, .init = begin, .fini = end);

static void cut_power(uint32_t node)
{
    (void)cluster_disks_save(node);
    cluster_crash(node);
    cluster_refuse(node);
}

/* The session moves to node 1, which fails before any of its entries has reached the publisher's
 * node. No replica adopts it, so its former host is all that this node has seen. */
static void publish_after_an_unseen_move(uint32_t delay_ms)
{
    cluster_nodes[1].config.copies_number = 0;
    devices_start(3);
    uint32_t publisher = emitters_open(2);
    cluster_disconnect(devices_subscriber(0, 1));
    cluster_hold(1, 2, CHANNEL_FORWARD);
    cluster_disconnect(devices_resume(1, DURABLE()));
    cut_power(1);
    cluster_drop_held();
    cluster_wait_ms(delay_ms);
    devices_emit(publisher, 1, "1");
    cluster_disks_restore(1, 0);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(devices_resume(1, DURABLE()), "1");
}

Test(unlisted, a_message_waits_for_a_lost_host_that_its_node_has_never_seen_listed)
{
    publish_after_an_unseen_move(3000);
}

Test(unlisted, a_node_pulls_the_entries_of_a_lost_host_that_only_other_members_have)
{
    publish_after_an_unseen_move(RECOVERY_MS);
}

/* Node 0 fails while it still lists a session that it has passed on. Its subscriptions stay in use
 * for a while, although the client has ended that session on its next host. */
Test(unlisted, the_hints_for_a_session_that_a_lost_node_had_passed_on_end_with_a_fresh_login)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(0, 1));
    cluster_hold(2, 1, CHANNEL_FORWARD);
    cluster_disconnect(devices_resume(1, DURABLE()));
    cluster_wait_ms(2000);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 1);
    cut_power(0);
    cluster_release_all();
    cluster_wait_ms(1000);
    (void)devices_open(1, DURABLE(.is_fresh = true));
    uint32_t publisher = emitters_open(2);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT(publisher, "ok");
    cr_assert_eq(devices_total(COUNTER_hints), 0);
}

/* Node 0 returns and takes the session back from its adopter. Node 2 has yet to learn of that
 * return, and sees only that the adopter has given up the name. */
Test(unlisted, a_login_waits_for_a_host_that_has_returned_to_other_members)
{
    devices_start(2);
    cluster_disconnect(devices_subscriber(0, 1));
    cluster_nodes[0].config.copies_number = 2;
    devices_restart(2, 1);
    cluster_cut_off(0);
    cluster_wait_ms(RECOVERY_MS);
    cluster_disconnect(devices_resume(1, DURABLE()));
    cluster_disconnect(devices_resume(0, DURABLE()));
    for (uint32_t from = 0; from < 2; from++) {
        cluster_hold(from, 2, CHANNEL_GOSSIP);
        cluster_hold(2, from, CHANNEL_GOSSIP);
    }
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_heal(0);
    for (uint32_t ms = 0; cluster_count(0, COUNTER_sessions_merged) == 0; ms += 10) {
        cr_assert_lt(ms, RECOVERY_MS);
        cluster_wait_ms(10);
    }
    cluster_wait_ms(1100);
    uint32_t device = devices_hello(2, DURABLE());
    cluster_wait_ms(100);
    cluster_release_all();
    cr_assert_str_eq(devices_answer(device), "resumed");
}

/* The adopter accepts a message for the session and restarts. The third node continues from that
 * very state, but lets the session expire. The copy of its first host then returns without it. */
Test(unlisted, a_file_is_offered_to_a_copy_that_is_older_than_its_successor)
{
    cluster_nodes[1].config.hint_window_ms = cluster_nodes[2].config.hint_window_ms = 0;
    devices_start(3);
    uint32_t device = devices_open(0, (struct device){.expiry_s = 8});
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    uint32_t adopter = devices_replicas_at(1) > 0 ? 1 : 2, third = 3 - adopter;
    cluster_cut_off(0);
    devices_await_adoption(1);
    devices_emit(emitters_open(adopter), 1, "1");
    cut_power(adopter);
    cluster_nodes[adopter].config.hint_window_ms = cluster_nodes[0].config.hint_window_ms;
    cluster_nodes[adopter].config.expect = 3;
    cluster_nodes[adopter].config.topics_wait_ms = 10 * RECOVERY_MS;
    cluster_disks_restore(adopter, third);
    cluster_wait_ms(RECOVERY_MS);
    cr_assert_eq(cluster_count(third, COUNTER_sessions_offline), 0);
    cluster_heal(0);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(device, "1");
}

/* The client logs in again on node 0 behind a partition. The other side raises the epoch of its own
 * copy twice and lets that expire, while node 0 restarts from its file. */
Test(unlisted, a_file_with_a_later_login_outlasts_a_copy_with_a_higher_epoch)
{
    cluster_nodes[1].config.hint_window_ms = 0;
    devices_start(2);
    uint32_t device = devices_open(0, (struct device){.expiry_s = 30});
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_cut_off(0);
    devices_await_adoption(1);
    cluster_disconnect(device);
    cluster_wait_ms(10000);
    cluster_disconnect(devices_resume(0, DURABLE()));
    devices_emit(emitters_open(0), 1, "1");
    cut_power(0);
    cut_power(1);
    cluster_heal(0);
    cluster_disks_restore(1, 1);
    cluster_wait_ms(5000);
    cluster_nodes[0].config.expect = 3;
    cluster_nodes[0].config.topics_wait_ms = 10 * RECOVERY_MS;
    cluster_disks_restore(0, 1);
    cluster_wait_ms(2 * RECOVERY_MS);
    cr_assert_eq(cluster_count(1, COUNTER_sessions_offline), 0);
    devices_restart(2, 1);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1");
}

/* The host chooses a node that has just started for the replica, and fails before that node has
 * received it. So does the former holder. Only ranks decide, so the test tries several sessions. */
Test(unlisted, a_file_outlasts_a_holder_that_has_never_received_the_session)
{
    static const char *const names[] = {"a", "b", "c", "d", "e", "f"};
    devices_start(2);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        uint32_t device = devices_open(0, DURABLE(.name = names[i]));
        SUBSCRIBE(device, "jobs/+", .delivery = 1);
        cluster_disconnect(device);
    }
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_start(2);
    cluster_wait_ms(500);
    cut_power(0);
    cut_power(1);
    cluster_drop_held();
    cluster_wait_ms(RECOVERY_MS);
    cluster_disks_restore(0, 2);
    cluster_wait_ms(RECOVERY_MS);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        (void)devices_resume(0, DURABLE(.name = names[i]));
}
