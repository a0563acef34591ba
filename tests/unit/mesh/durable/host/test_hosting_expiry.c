/* test_hosting_expiry.c - a session's expiry passes on one node while another node has an older
 * copy of it. If the newer copy ended, the client would resume the older one, and would never learn
 * that acknowledged messages are missing. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(expiry_copies, .init = devices_begin, .fini = cluster_end);

enum {
    EXPIRY_MS = 40000,
    FAILOVER_MS = 15000, /* a node that is cut off has been declared dead by then */
    MERGE_MS = 20000,    /* and the copies have merged this long after its return */
    STALL_MS = 1600,     /* the node notices it, but is not declared dead */
};

static const struct device terms = {.expiry_s = EXPIRY_MS / 1000};

static uint32_t subscribe_at(uint32_t node, struct device device_terms)
{
    uint32_t device = devices_open(node, device_terms);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    return device;
}

static void wait_until(uint64_t since_ns, uint64_t ms)
{
    cr_assert_leq(cluster_now_ns, since_ns + ms * MS_NS);
    cluster_wait_ms(ms - (cluster_now_ns - since_ns) / MS_NS);
}

/* Moves the session from node 0 to node 1, and cuts node 0 off after it has answered the barrier
 * but before it is released. Node 0 therefore continues its copy, which node 1 believes closed.
 * Then leaves the message "1" in the copy on node 1. Returns when the client disconnected there. */
static uint64_t move_without_release(void)
{
    cluster_nodes[1].config.copies_number = 0; /* node 0 must not be known as a replica */
    devices_start(3);
    cluster_disconnect(subscribe_at(0, terms));
    cluster_wait_ms(500);
    cluster_hold(2, 1, CHANNEL_FORWARD);
    uint32_t device = devices_hello(1, terms);
    cluster_wait_ms(50);
    cr_assert_eq(cluster_count(1, COUNTER_sessions_taken), 1);
    cr_assert_eq(cluster_letters(device, KIND_WELCOME), 0);
    cluster_cut_off(0);
    cluster_release_all();
    cr_assert_eq(cluster_letters(device, KIND_WELCOME), 1, "the barrier has skipped nobody");
    cr_assert_str_eq(devices_answer(device), "resumed");
    cluster_wait_ms(FAILOVER_MS);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 1);
    cluster_disconnect(device);
    uint64_t offline_ns = cluster_now_ns;
    devices_emit(emitters_open(1), 1, "1");
    return offline_ns;
}

/* The expiry passes during the partition, and the client then resumes the former host's copy. */
Test(expiry_copies, a_former_host_that_missed_its_release_postpones_the_expiry)
{
    wait_until(move_without_release(), EXPIRY_MS + 5000);
    uint32_t device = devices_resume(0, terms);
    cluster_heal(0);
    cluster_wait_ms(MERGE_MS);
    EXPECT_VALUES(device, "1");
}

/* The client resumes the former host's copy, and that node returns just before the expiry. Node 1
 * sees both copies listed, but they cannot merge yet, because the other's frames are delayed. */
Test(expiry_copies, a_copy_that_is_about_to_merge_does_not_expire)
{
    uint64_t offline_ns = move_without_release();
    wait_until(offline_ns, EXPIRY_MS - 15000);
    uint32_t device = devices_resume(0, terms);
    wait_until(offline_ns, EXPIRY_MS - 3000);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_heal(0);
    wait_until(offline_ns, EXPIRY_MS + 500);
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 0);
    cluster_release_all();
    cluster_wait_ms(MERGE_MS);
    EXPECT_VALUES(device, "1");
}

/* The host loses both replicas at once, and each of them adopts the session. One returns and
 * merges. The session must still outlast its expiry, because the client resumes the other's
 * copy. */
static void return_one_of_two_replicas(uint32_t first)
{
    const uint32_t second = 3 - first;
    cluster_nodes[0].config.copies_number = 2;
    devices_start(3);
    cluster_disconnect(subscribe_at(0, terms));
    uint64_t offline_ns = cluster_now_ns;
    uint32_t publisher = emitters_open(0);
    cluster_cut_off(1);
    cluster_cut_off(2);
    devices_emit(publisher, 1, "1");
    wait_until(offline_ns, FAILOVER_MS);
    cr_assert_eq(devices_total(COUNTER_sessions_adopted), 2);
    cluster_heal(first);
    wait_until(offline_ns, EXPIRY_MS + 10000);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_merged), 1);
    uint32_t device = devices_resume(second, terms);
    cluster_heal(second);
    cluster_wait_ms(MERGE_MS);
    EXPECT_VALUES(device, "1");
}

/* The order of the replicas depends on the session's id, so each returns first in one test. */
Test(expiry_copies, the_second_of_two_lost_replicas_is_awaited_after_node_1_has_returned)
{
    return_one_of_two_replicas(1);
}

Test(expiry_copies, the_second_of_two_lost_replicas_is_awaited_after_node_2_has_returned)
{
    return_one_of_two_replicas(2);
}

/* The host crashes while one of its two replicas is cut off, so both adopt the session without
 * knowing of each other. The host is replaced. The expiry of the copy with the message passes when
 * the other adopter is a member again, but its directory has not arrived yet. */
static void expire_at_the_return_of_a_rival(struct device device_terms)
{
    const uint64_t expiry_ms = (uint64_t)device_terms.expiry_s * 1000;
    cluster_disconnect(subscribe_at(0, device_terms));
    uint64_t offline_ns = cluster_now_ns;
    cluster_cut_off(2);
    cluster_wait_ms(1000);
    cluster_crash(0);
    wait_until(offline_ns, FAILOVER_MS);
    cr_assert_geq(cluster_count(1, COUNTER_sessions_adopted), 1);
    cr_assert_eq(cluster_count(2, COUNTER_sessions_adopted), 1);
    devices_restart(0, 1);
    devices_emit(emitters_open(1), 1, "1");
    wait_until(offline_ns, expiry_ms - 15000);
    uint32_t device = devices_resume(2, device_terms);
    wait_until(offline_ns, expiry_ms - 3000);
    cluster_hold(2, 0, CHANNEL_FORWARD);
    cluster_hold(2, 1, CHANNEL_FORWARD);
    cluster_heal(2);
    wait_until(offline_ns, expiry_ms + 1500);
    EXPECT_VALUES(device, ""); /* the copies have not merged yet */
    cluster_release_all();
    cluster_wait_ms(MERGE_MS);
    EXPECT_VALUES(device, "1");
}

Test(expiry_copies, an_adopted_copy_waits_for_the_directory_of_a_returning_member)
{
    cluster_nodes[0].config.copies_number = 2;
    devices_start(3);
    expire_at_the_return_of_a_rival(terms);
}

/* The same happens more than a minute after the host was replaced. If the adopter still counted
 * that host as the one node with another copy, it would not wait for the returning member. That
 * member hosts a second session, whose replica the adopter holds. */
Test(expiry_copies, a_host_that_was_replaced_long_ago_does_not_hide_a_returning_adopter)
{
    cluster_nodes[0].config.copies_number = cluster_nodes[2].config.copies_number = 2;
    devices_start(3);
    cluster_disconnect(devices_open(2, DURABLE(.name = "second")));
    expire_at_the_return_of_a_rival((struct device){.expiry_s = 100});
}

/* A replica's node is cut off, and another process runs under its name for a while, so the host
 * considers it replaced for good. It returns nevertheless, and becomes the replica again. In the
 * next partition, the host must await its copy like that of any other member. */
Test(expiry_copies, a_member_that_was_once_considered_replaced_is_awaited_again)
{
    cluster_nodes[2].config.name = cluster_nodes[1].config.name;
    devices_start(2);
    cluster_cut_off(1);
    cluster_wait_ms(FAILOVER_MS);
    devices_restart(2, 0);
    cluster_crash(2);
    cluster_wait_ms(FAILOVER_MS);
    cr_assert_eq(cluster_count(0, COUNTER_deaths), 2, "both processes have been members");
    cluster_heal(1);
    cluster_wait_ms(MERGE_MS);
    cluster_disconnect(subscribe_at(0, terms));
    uint64_t offline_ns = cluster_now_ns;
    cluster_cut_off(1);
    devices_emit(emitters_open(0), 1, "1");
    wait_until(offline_ns, EXPIRY_MS + 5000);
    cr_assert_eq(cluster_count(1, COUNTER_sessions_adopted), 1);
    uint32_t device = devices_resume(1, terms);
    cluster_heal(1);
    cluster_wait_ms(MERGE_MS);
    EXPECT_VALUES(device, "1");
}

/* The session moves to node 1 just as node 2 is cut off with a replica of the former host, which
 * is then replaced. With writes.min_members, node 2 can adopt that replica only after its return.
 * It answers node 1 at once, but stalls and must first probe a slow member. The session must last
 * until then, or the client that waits at node 2 would resume the replica. */
Test(expiry_copies, a_session_lasts_until_a_returning_minority_can_have_adopted_its_replica)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    cluster_nodes[0].config.copies_number = 2;
    cluster_nodes[1].config.copies_number = 0; /* its own replica would replace the old one */
    devices_start(3);
    cluster_disconnect(subscribe_at(0, terms));
    cluster_wait_ms(500);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_hold(2, 1, CHANNEL_FORWARD);
    uint32_t device = devices_hello(1, terms);
    cluster_wait_ms(50);
    cluster_cut_off(2);
    cluster_drop_held();
    cr_assert_str_eq(devices_answer(device), "resumed");
    cluster_disconnect(device);
    uint64_t offline_ns = cluster_now_ns;
    cluster_wait_ms(FAILOVER_MS);
    devices_emit(emitters_open(1), 1, "1");
    devices_restart(0, 1);
    wait_until(offline_ns, EXPIRY_MS + 5000);
    cr_assert(mesh_lacks_members(cluster_nodes[2].mesh));

    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    cluster_heal(2);
    cluster_wait_ms(1000);
    cluster_stop(2);
    cluster_wait_ms(STALL_MS);
    cluster_nodes[1].waits_to[2] = 0;
    cluster_go_on(2, true);
    cluster_wait_ms(3000);
    cr_assert_not(mesh_lacks_members(cluster_nodes[2].mesh));
    cr_assert_eq(cluster_count(2, COUNTER_sessions_adopted), 0);
    device = devices_hello(2, terms);
    cluster_wait_ms(500);
    cluster_release_all();
    cr_assert_str_eq(devices_answer(device), "resumed");
    cluster_wait_ms(MERGE_MS);
    EXPECT_VALUES(device, "1");
}
