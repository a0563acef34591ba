/* test_named_login_order.c - which session a client keeps when its logins on several nodes could
 * not see each other. */
#include "tests/unit/mesh/durable/devices.h"

enum { PARTITION_MS = 20000, RECOVERY_MS = 15000 };

TestSuite(login_order, .init = devices_begin, .fini = cluster_end);

/* A login waits for a silent member. Its client gives up, without the node noticing, and logs in at
 * that member. The abandoned login completes last, but it must not replace the connection that the
 * client is using. */
Test(login_order, an_abandoned_login_that_completes_late_does_not_replace_the_next_one)
{
    devices_start(2);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    uint32_t abandoned = devices_hello(0, DURABLE());
    cluster_wait_ms(500);
    uint32_t device = devices_open(1, DURABLE(.is_fresh = true));
    cr_assert_eq(cluster_letters(abandoned, KIND_WELCOME), 0);
    cr_assert_str_eq(devices_answer(abandoned), "new");

    cluster_release_all();
    cluster_wait_ms(RECOVERY_MS);
    cr_assert_eq(devices_closed(device), 0);
    cr_assert_eq(devices_closed(abandoned), CLOSE_REASON_REPLACED);
}

/* Node 0 falls silent while it lists a clean session. The client replaces that one with a durable
 * session there, and then moves to node 1, which still has the old entry. A clean session has
 * nothing to resume, but the entry may be outdated, so the login must wait for node 0. */
Test(login_order, a_silent_node_with_an_outdated_clean_session_is_awaited)
{
    devices_start(2);
    (void)devices_open(0, (struct device){.is_fresh = true});
    cluster_hold(0, 1, CHANNEL_FORWARD);
    uint32_t first = devices_open(0, DURABLE());
    cluster_disconnect(first);
    uint32_t second = devices_hello(1, DURABLE());
    cluster_wait_ms(3000);

    cluster_release_all();
    cr_assert_str_eq(devices_answer(second), "resumed");
    cr_assert(session_id_equal(cluster_clients[second].session, cluster_clients[first].session));
}

/* Leaves two sessions with one name: one that was opened fresh on node 2, which is cut off, and a
 * later one on node 0, which subscribes. */
static void open_on_both_sides(void)
{
    cluster_nodes[2].config.copies_number = 0;
    devices_start(3);
    cluster_disconnect(devices_open(2, DURABLE(.is_fresh = true)));
    cluster_cut_off(2);
    cluster_wait_ms(PARTITION_MS);
    cluster_disconnect(devices_subscriber(0, 1));
}

/* The client returns to the session that it once opened fresh, and takes it to node 1. That node
 * has the replica of the later session, whose host crashes. The fresh login discarded only what
 * came before it, so the replica's message must be delivered. */
Test(login_order, a_fresh_login_does_not_discard_the_replica_of_a_later_session)
{
    open_on_both_sides();
    devices_emit(emitters_open(1), 1, "1");
    cluster_disconnect(devices_resume(2, DURABLE()));
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_heal(2);
    cluster_wait_ms(5000);
    uint32_t device = devices_resume(1, DURABLE());
    cr_assert_eq(cluster_count(1, COUNTER_sessions_taken), 1);
    EXPECT_VALUES(device, "");

    cluster_crash(0);
    cluster_drop_held();
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(device, "1");
}

/* The later session is lost without a replica, so the publisher's node keeps a hint for it. The
 * client returns to the session that it once opened fresh, which must inherit the hint. */
Test(login_order, a_fresh_login_does_not_discard_the_hints_of_a_later_session)
{
    cluster_nodes[0].config.copies_number = 0;
    open_on_both_sides();
    cluster_cut_off(0);
    cluster_wait_ms(PARTITION_MS);
    devices_emit(emitters_open(1), 1, "1");
    cr_assert_eq(cluster_count(1, COUNTER_hints), 1);
    uint32_t device = devices_resume(2, DURABLE());

    cluster_heal(2);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(device, "1");
}
