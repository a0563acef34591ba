/* test_quorum.c - three nodes with writes.min_members 2 keep all that they have acknowledged. */
#include "mesh/session_timeouts.h"
#include "proto/durable.h"
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

enum { HOST = 2, RECOVERY_MS = 20000, DEFAULT_GRACE_MS = 15000, ALL_DISKS = 7 };
static uint32_t holder, third; /* the node with the replica, and the remaining one */

static void begin(void)
{
    devices_begin();
    cluster_disks_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.min_members = 2;
        cluster_nodes[node].config.drain_limit_ms = 10000;
        cluster_nodes[node].config.will_grace_ms = DEFAULT_GRACE_MS;
    }
    devices_start(3);
}

static void end(void)
{
    cluster_disks_clear();
    cluster_end();
}

TestSuite(quorum, .init = begin, .fini = end);

static void find_holder(void)
{
    devices_await_replicas();
    holder = devices_replicas_at(0) > 0 ? 0 : 1;
    third = 1 - holder;
}

/* Returns a connected subscriber that has received the message "1", and not acknowledged it. */
static uint32_t open_session(uint8_t level)
{
    uint32_t device = devices_subscriber(HOST, level);
    devices_emit(emitters_open(HOST), level, "1");
    find_holder();
    EXPECT_VALUES(device, "1");
    return device;
}

/* Lets time pass, while the disks of these nodes complete every fsync. */
static void run_disks(uint32_t nodes, uint32_t ms)
{
    for (uint32_t waited_ms = 0; waited_ms < ms; waited_ms += 20) {
        for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
            if ((nodes >> node & 1) != 0)
                cluster_disks_sync(node);
        }
        cluster_wait_ms(20);
    }
}

static void sync_always(void)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.syncs_always = true;
    run_disks(ALL_DISKS, 200);
}

static void cut_power(uint32_t node)
{
    (void)cluster_disks_save(node);
    cluster_crash(node);
    cluster_refuse(node);
}

static void restore_pair(uint32_t first, uint32_t second)
{
    cluster_disks_restore(first, first);
    cluster_disks_restore(second, first);
    cluster_wait_ms(2 * RECOVERY_MS);
}

/* ---- commits ---- */

Test(quorum, a_message_waits_for_the_successor_of_a_silent_replica)
{
    cluster_disconnect(open_session(1));
    uint32_t publisher = emitters_open(HOST);
    sync_always();
    cluster_hold(HOST, holder, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    run_disks(1 << HOST, 4000);
    EXPECT(publisher, "");
    run_disks(ALL_DISKS, 500);
    EXPECT(publisher, "ok");
}

Test(quorum, a_replica_whose_disk_hangs_is_replaced_and_not_chosen_again)
{
    cluster_disconnect(open_session(1));
    uint32_t publisher = emitters_open(HOST);
    sync_always();
    for (int i = 0; i < 12; i++) {
        EMIT(publisher, "jobs/a", "2", .delivery = 1);
        run_disks(ALL_DISKS & ~(1U << holder), i == 0 ? 2600 : 400);
        EXPECT(publisher, "ok");
    }
    cr_assert_str_eq(devices_answer(devices_hello(holder, DURABLE())), "NOT_READY");
    run_disks(ALL_DISKS, 2000);
    cr_assert_eq(devices_replicas_at(third), 0);
}

Test(quorum, the_setting_adds_the_replicas_that_a_majority_needs)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.min_members = 3;
        cluster_nodes[node].config.sessions_need_majority = true;
    }
    cluster_disconnect(open_session(1));
    cr_assert_eq(devices_replicas_at(0) + devices_replicas_at(1), 2);
}

Test(quorum, a_login_that_has_not_committed_is_refused_when_the_node_sends_it_away)
{
    cluster_cut_off(HOST);
    uint32_t device = devices_hello(HOST, DURABLE(.is_fresh = true));
    cr_assert_str_eq(devices_answer(device), "NOT_READY");
    cr_assert_eq(cluster_letters(device, KIND_WELCOME), 0);
}

/* ---- copies that stay ---- */

Test(quorum, a_drain_keeps_its_file_if_too_few_nodes_stay)
{
    cluster_disconnect(open_session(1));
    for (uint32_t node = HOST; node > 0; node--) {
        cluster_tell(cluster_connect(node), MESH_DRAIN);
        run_disks(ALL_DISKS, 4000);
        cr_assert(cluster_nodes[node].is_stopped);
        cut_power(node);
    }
    cut_power(0);
    restore_pair(1, HOST);
    devices_emit(emitters_open(HOST), 1, "2");
    EXPECT_VALUES(devices_resume(HOST, DURABLE()), "1 2");
}

Test(quorum, a_message_that_can_no_longer_commit_does_not_hold_up_the_last_drain)
{
    cluster_disconnect(open_session(1));
    uint32_t publisher = emitters_open(HOST);
    cluster_hold(HOST, holder, CHANNEL_FORWARD);
    cluster_hold(HOST, third, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_tell(cluster_connect(node), MESH_DRAIN);
    run_disks(ALL_DISKS, 5000);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cr_assert(cluster_nodes[node].is_stopped, "node %u", node);
        cr_assert_eq(cluster_nodes[node].stopped_with, NOTICE_LEFT);
    }
    cr_assert_eq(cluster_letters(publisher, KIND_EMITTED), 0);
    cr_assert_eq(devices_closed(publisher), CLOSE_REASON_NODE_STOPPING);
}

Test(quorum, the_file_that_a_drain_has_kept_brings_back_no_session_that_has_ended)
{
    cluster_disconnect(open_session(1));
    for (uint32_t node = HOST; node > 0; node--) {
        cluster_tell(cluster_connect(node), MESH_DRAIN);
        run_disks(ALL_DISKS, 4000);
        cut_power(node);
    }
    cut_power(0);
    restore_pair(0, HOST);
    cluster_disconnect(devices_open(0, (struct device){.is_fresh = true}));
    for (uint32_t node = 0; node < CLUSTER_NODES;
         node += 2) { /* their logs still show the session */
        cluster_wait_ms(RECOVERY_MS);
        cut_power(node);
        cluster_disks_restore(node, HOST - node);
    }
    cluster_wait_ms(RECOVERY_MS);
    cluster_disks_restore(1, 0);
    cluster_wait_ms(RECOVERY_MS);
    (void)devices_open(0, DURABLE());
}

/* The former host answers a census while it is still starting, and adopts its file afterwards. */
Test(quorum, a_session_does_not_expire_before_a_starting_node_has_offered_its_file)
{
    uint32_t device = devices_open(HOST, (struct device){.expiry_s = 5});
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    find_holder();
    cluster_wait_ms(1000);
    cut_power(HOST);
    cluster_wait_ms(RECOVERY_MS);
    cluster_nodes[HOST].config.expect = 4;
    cluster_nodes[HOST].config.topics_wait_ms = RECOVERY_MS;
    cluster_disks_restore(HOST, 0);
    cluster_wait_ms(RECOVERY_MS / 2);
    cr_assert_eq(devices_total(COUNTER_sessions_overdue), 1);
    cluster_wait_ms(RECOVERY_MS);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0);
}

Test(quorum, an_orphan_stays_until_its_adopter_has_a_replica)
{
    cluster_nodes[HOST].config.copies_number = 2;
    cluster_nodes[HOST].config.min_members = 3; /* which places the second replica */
    cluster_disconnect(open_session(1));
    sync_always();
    cut_power(HOST);
    cluster_wait_ms(RECOVERY_MS);
    cr_assert_eq(devices_total(COUNTER_sessions_adopted), 1);
    cr_assert_eq(devices_replicas_at(0) + devices_replicas_at(1), 2);
    run_disks(ALL_DISKS, 3000);
    cr_assert_eq(devices_replicas_at(0) + devices_replicas_at(1), 1);
}

/* ---- ballots ---- */

/* The holder misses the client's receipt, and its file has the better rank. */
Test(quorum, the_latest_file_continues_the_session)
{
    uint32_t device = open_session(2);
    cut_power(holder);
    cluster_wait_ms(RECOVERY_MS);
    emitters_ack(device, (struct emit_ack){.position = 1, .is_received = true});
    emitters_ack(device, (struct emit_ack){.position = 1});
    cluster_wait_ms(1000);
    cut_power(third);
    cut_power(HOST);
    restore_pair(holder, third);
    cr_assert_eq(cluster_count(holder, COUNTER_sessions_adopted), 0);
    EXPECT(devices_resume(holder, DURABLE()), "");
}

/* The message's origin has ended with the power cut, and no running node has ever known it. */
Test(quorum, a_late_file_repeats_nothing)
{
    cluster_disconnect(open_session(2));
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cut_power(node);
        cluster_nodes[node].config.topics_wait_ms = 1000;
    }
    cluster_disks_restore(HOST, HOST);
    cluster_disks_restore(third, HOST);
    while (mesh_lacks_members(cluster_nodes[HOST].mesh) ||
           mesh_stage(cluster_nodes[HOST].mesh) != MESH_READY)
        cluster_wait_ms(20);
    uint32_t device = devices_resume(HOST, DURABLE());
    EXPECT_VALUES(device, "1");
    emitters_ack(device, (struct emit_ack){.position = 1});
    cluster_disconnect(devices_resume(third, DURABLE()));
    cluster_wait_ms(3 * RECOVERY_MS);
    cluster_disks_restore(holder, HOST);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT(devices_resume(third, DURABLE()), "");
}

Test(quorum, a_cut_off_node_resumes_no_outdated_session)
{
    cluster_disconnect(open_session(2));
    cluster_cut_off(HOST);
    cluster_wait_ms(RECOVERY_MS);
    uint32_t device = devices_resume(third, DURABLE());
    emitters_ack(device, (struct emit_ack){.position = 1, .is_received = true});
    emitters_ack(device, (struct emit_ack){.position = 1});
    cluster_wait_ms(1000);
    cluster_crash(third);
    cluster_wait_ms(RECOVERY_MS);
    cluster_heal(HOST);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT(devices_resume(HOST, DURABLE()), "");
}

Test(quorum, a_new_name_does_not_wait_for_a_silent_node)
{
    cluster_disconnect(open_session(1));
    cluster_hold(1, 0, CHANNEL_FORWARD);
    uint64_t began_ns = cluster_now_ns;
    (void)devices_open(0, DURABLE(.name = "valve"));
    cr_assert_lt(cluster_now_ns - began_ns, 3000 * MS_NS);
}

/* ---- publishers ---- */

Test(quorum, a_cut_off_node_acknowledges_nothing_before_it_has_noticed)
{
    uint32_t publisher = emitters_open(HOST);
    devices_emit(publisher, 1, "1");
    cluster_cut_off(HOST);
    cluster_wait_ms(1500);
    cr_assert(!mesh_lacks_members(cluster_nodes[HOST].mesh));
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    cluster_wait_ms(100);
    EXPECT(publisher, "");
    cluster_heal(HOST);
    devices_await(publisher, KIND_EMITTED);
}

/* The adopter would have notified the former host, but fails before the partition ends. */
static void retry_across_partition(bool ends_on_minority)
{
    const struct device source = DURABLE(.name = "source");
    uint32_t publisher = devices_open(HOST, source);
    find_holder();
    cluster_disconnect(devices_subscriber(third, 2));
    cluster_wait_ms(1000);
    cluster_hold(HOST, holder, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    cluster_cut_off(HOST);
    cluster_drop_held();
    if (ends_on_minority) {
        cluster_wait_ms(3000);
        devices_goodbye(publisher, (struct client_goodbye){0});
    }
    cluster_wait_ms(RECOVERY_MS);
    publisher = devices_resume(third, source);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
    cut_power(holder);
    cluster_wait_ms(RECOVERY_MS);
    cluster_heal(HOST);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(devices_resume(third, DURABLE()), "1");
}

Test(quorum, a_returning_host_drops_the_message_that_its_client_has_retried)
{
    retry_across_partition(false);
}

Test(quorum, it_does_so_too_if_its_own_copy_has_ended)
{
    retry_across_partition(true);
}

/* The publisher has neither subscriptions nor an inbox, so nothing else keeps its session. */
static void retry_while_overdue(uint32_t apart_ms)
{
    const struct device source = {.name = "source", .expiry_s = 10};
    uint32_t publisher = devices_open(HOST, source);
    find_holder();
    cluster_disconnect(devices_subscriber(third, 2));
    cluster_wait_ms(1000);
    cluster_hold(HOST, holder, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    cluster_cut_off(HOST);
    cluster_drop_held();
    devices_await_adoption(1);
    publisher = devices_resume(third, source);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
    cluster_wait_ms(apart_ms);
    cluster_heal(HOST);
    cluster_wait_ms(RECOVERY_MS);
    EXPECT_VALUES(devices_resume(third, DURABLE()), "1");
}

Test(quorum, it_does_so_too_if_its_own_copy_is_overdue)
{
    retry_while_overdue(2 * RECOVERY_MS);
}

Test(quorum, it_does_so_too_if_its_own_copy_has_expired_after_the_hint_window)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.hint_window_ms = RECOVERY_MS;
    retry_while_overdue(5 * RECOVERY_MS);
}

/* The session still expects a retry, but for the identity that the crashed adopter has given it. */
Test(quorum, it_does_so_too_if_the_node_of_the_retry_has_crashed)
{
    const struct device source = DURABLE(.name = "source");
    uint32_t publisher = devices_open(HOST, source);
    find_holder();
    cluster_disconnect(devices_subscriber(third, 2));
    cluster_wait_ms(1000);
    cluster_hold(HOST, holder, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    cluster_cut_off(HOST);
    cluster_drop_held();
    cluster_wait_ms(RECOVERY_MS);
    publisher = devices_resume(holder, source);
    cluster_hold(third, holder, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    cluster_crash(holder);
    cluster_drop_held();
    devices_restart(holder, third);
    cluster_wait_ms(RECOVERY_MS);
    cluster_heal(HOST);
    cluster_wait_ms(RECOVERY_MS);
    publisher = devices_resume(third, source);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
    EXPECT_VALUES(devices_resume(third, DURABLE()), "1");
}

/* Its key has reached the replica, so the retry will have the identity of the first attempt. */
Test(quorum, a_returning_host_routes_the_message_whose_retry_is_still_expected)
{
    const struct device source = DURABLE(.name = "source");
    uint32_t publisher = devices_open(HOST, source), other = emitters_open(HOST);
    find_holder();
    cluster_disconnect(devices_subscriber(third, 2));
    devices_emit(other, 1, "1");
    cluster_wait_ms(2000);
    cluster_hold(holder, HOST, CHANNEL_FORWARD);
    cluster_hold(third, HOST, CHANNEL_FORWARD);
    EMIT(other, "jobs/a", "2", .delivery = 1);
    EMIT(publisher, "jobs/a", "3", .delivery = 2, .key = 7);
    cluster_cut_off(HOST);
    cluster_drop_held();
    cluster_wait_ms(RECOVERY_MS);
    publisher = devices_resume(third, source);
    cluster_heal(HOST);
    cluster_wait_ms(RECOVERY_MS);
    devices_emit(emitters_open(HOST), 1, "4");
    EMIT(publisher, "jobs/a", "3", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
    EXPECT_VALUES(devices_resume(third, DURABLE()), "1 2 3 4");
}

static void hold_between(uint32_t first, uint32_t second)
{
    cluster_nodes[first].waits_to[second] = cluster_nodes[second].waits_to[first] =
        1 << CHANNEL_GOSSIP | 1 << CHANNEL_FORWARD;
}

/* The adopter lacks the key when the client asks for the session. The host then reaches the third
 * node for a moment, and the ballot of the login finds the key there. */
Test(quorum, it_routes_it_too_if_the_key_is_found_after_the_login_has_begun)
{
    const struct device source = DURABLE(.name = "source");
    uint32_t publisher = devices_open(HOST, source), other = emitters_open(HOST);
    find_holder();
    cluster_disconnect(devices_subscriber(third, 2));
    devices_emit(other, 1, "1");
    cluster_wait_ms(2000);
    cluster_hold(HOST, holder, CHANNEL_FORWARD);
    cluster_hold(HOST, third, CHANNEL_FORWARD);
    EMIT(other, "jobs/a", "2", .delivery = 1);
    EMIT(publisher, "jobs/a", "3", .delivery = 2, .key = 7);
    cluster_wait_ms(3000);
    hold_between(HOST, holder);
    hold_between(HOST, third);
    devices_await_adoption(1);
    cluster_wait_ms(5000);
    cluster_hold(holder, third, CHANNEL_FORWARD);
    publisher = devices_hello(holder, source);
    cluster_wait_ms(600);
    cluster_disconnect(publisher);
    cluster_nodes[HOST].waits_to[third] = cluster_nodes[third].waits_to[HOST] = 0;
    cluster_release();
    hold_between(HOST, third);
    cluster_nodes[holder].waits_to[third] = 0;
    cluster_release();
    cluster_wait_ms(RECOVERY_MS);
    publisher = devices_resume(holder, source);
    cluster_release_all();
    cluster_wait_ms(RECOVERY_MS);
    devices_emit(emitters_open(HOST), 1, "4");
    EMIT(publisher, "jobs/a", "3", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
    EXPECT_VALUES(devices_resume(third, DURABLE()), "1 2 3 4");
}

/* The partition moves from node 2 to node 1. Node 2 has long suspected node 1, and node 0 accepts
 * its verdict, although it has just granted node 1 a lease. */
Test(quorum, no_subscription_is_confirmed_while_an_excluded_node_has_a_lease)
{
    for (uint32_t apart_ms = 3000; apart_ms <= 8000; apart_ms += 250) {
        end();
        begin();
        uint32_t device = devices_open(0, DURABLE()), publisher = emitters_open(1);
        cluster_cut_off(2);
        for (uint32_t waited_ms = 0; waited_ms < apart_ms; waited_ms += 250) {
            EMIT(publisher, "ticks", "1", .delivery = 1);
            cluster_wait_ms(250);
            cluster_forget(publisher);
        }
        cluster_cut_off(1);
        cluster_heal(2);
        const struct subscription jobs = {
            .selector = span_text("jobs/+"), .emitted = true, .delivery = 1};
        cluster_say(device, KIND_SUBSCRIBE, 99, &subscription_schema, &jobs, (struct span){0});
        for (int i = 0; i < 300 && cluster_find(device, KIND_DONE, 99) == NULL; i++)
            cluster_wait_ms(10);
        cluster_forget(publisher);
        EMIT(publisher, "jobs/a", "1", .delivery = 1);
        cluster_wait_ms(100);
        cr_assert_eq(cluster_letters(publisher, KIND_EMITTED), 0, "after %u ms", apart_ms);
    }
}

/* Refused connections make the others declare node 1 dead long before its lease has ended. Node 0
 * has received nothing from it for unheard_ms. If that is not 0, only node 2 has granted the lease,
 * and after a second the subscription's barrier has skipped node 1. */
static void subscribe_across_rejecting_firewall(uint32_t unheard_ms)
{
    uint32_t device = devices_open(0, DURABLE()), publisher = emitters_open(1);
    devices_await_replicas();
    devices_emit(publisher, 1, "0");
    cluster_wait_ms(unheard_ms == 0 ? 0 : 4 * ROUTING_LEASE_MS);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    emitters_request(device, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/+"),
                                           .delivery = 1,
                                           .replay = TOPIC_REPLAY_NEVER});
    cluster_wait_ms(unheard_ms);
    devices_emit(publisher, 1, "0");
    cluster_cut_off(1);
    cluster_drop_held();
    cluster_refuse(1);
    devices_await(device, KIND_DONE);
    cluster_forget(publisher);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_wait_ms(100);
    cr_assert_eq(cluster_letters(publisher, KIND_EMITTED), 0);
}

Test(quorum, a_rejecting_firewall_does_not_shorten_a_lease)
{
    subscribe_across_rejecting_firewall(0);
}

Test(quorum, nor_one_that_another_member_has_granted)
{
    subscribe_across_rejecting_firewall(20);
}

Test(quorum, nor_one_of_a_node_that_the_barrier_has_skipped)
{
    subscribe_across_rejecting_firewall(1100);
}

/* The file has the first message's key, but not the second's. The nodes that restart have never met
 * the host, and must still report to it from which revision the client has continued. */
Test(quorum, a_returning_host_drops_a_retried_message_if_its_session_continued_from_a_file)
{
    const struct device source = DURABLE(.name = "source");
    uint32_t publisher = devices_open(HOST, source);
    find_holder();
    cluster_disconnect(devices_subscriber(third, 2));
    cluster_wait_ms(1000);
    cluster_hold(holder, HOST, CHANNEL_FORWARD);
    cluster_hold(third, HOST, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    cluster_hold(HOST, holder, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "2", .delivery = 2, .key = 8);
    cluster_cut_off(HOST);
    cluster_drop_held();
    cut_power(holder);
    cut_power(third);
    restore_pair(holder, third);
    publisher = devices_resume(holder, source);
    cluster_heal(HOST);
    cluster_wait_ms(2 * RECOVERY_MS);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    EMIT(publisher, "jobs/a", "2", .delivery = 2, .key = 8);
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_letters(publisher, KIND_EMITTED), 2);
    EXPECT_VALUES(devices_resume(third, DURABLE()), "1 2");
}

/* The old host's copy has a subscription, so it waits for absent nodes. If the copy with the key
 * expired meanwhile, the client would resume the old one, and its retry would count as new. */
Test(quorum, a_copy_with_a_level_2_key_does_not_expire_before_an_older_one)
{
    const struct device source = {.name = "source", .expiry_s = 30};
    uint32_t publisher = devices_open(HOST, source);
    SUBSCRIBE(publisher, "other", .delivery = 1);
    find_holder();
    cluster_disconnect(devices_subscriber(third, 2));
    cluster_cut_off(HOST);
    cluster_wait_ms(RECOVERY_MS);
    publisher = devices_resume(third, source);
    emitters_request(publisher, KIND_UNSUBSCRIBE,
                     (struct subscription){.selector = span_text("other")});
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
    cluster_disconnect(publisher);
    cluster_wait_ms(2 * RECOVERY_MS);
    cluster_crash(holder);
    cluster_heal(HOST);
    cluster_wait_ms(2 * RECOVERY_MS);
    publisher = devices_resume(HOST, source);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
    EXPECT_VALUES(devices_resume(third, DURABLE()), "1");
}

/* The adopter crashes as the partition ends. Until its replica has merged, the returning host has a
 * copy without the subscription, and may get the messages for it. */
Test(quorum, a_returning_host_keeps_the_messages_for_a_subscription_that_it_has_missed)
{
    for (uint32_t crashed_ms = 0; crashed_ms <= 3000; crashed_ms += 250) {
        end();
        begin();
        for (uint32_t node = 0; node < CLUSTER_NODES; node++)
            cluster_nodes[node].config.hint_window_ms = RECOVERY_MS;
        (void)devices_open(HOST, DURABLE());
        find_holder();
        cluster_cut_off(HOST);
        cluster_wait_ms(RECOVERY_MS);
        uint32_t device = devices_resume(holder, DURABLE());
        SUBSCRIBE(device, "jobs/+", .delivery = 1);
        cluster_disconnect(device);
        cluster_wait_ms(3 * RECOVERY_MS);
        uint32_t publisher = emitters_open(third);
        size_t acknowledged = 0, sent = 0;
        hold_between(HOST, holder);
        cluster_heal(HOST);
        for (uint32_t ms = 0; ms < RECOVERY_MS; ms += 10) {
            if (ms == crashed_ms)
                cluster_crash(holder);
            if (ms < 6000 && sent < acknowledged + 50) {
                EMIT(publisher, "jobs/a", "1", .delivery = 1);
                sent++;
            }
            cluster_wait_ms(10);
            acknowledged += cluster_letters(publisher, KIND_EMITTED);
            cluster_forget(publisher);
        }
        cluster_drop_held();
        cr_assert_gt(acknowledged, 0, "after %u ms", crashed_ms);
        uint64_t before = devices_total(COUNTER_emit_delivered);
        cluster_hold(third, third, CHANNEL_CLIENT); /* until it is ready for that many messages */
        device = devices_hello(third, DURABLE());
        cluster_clients[device].discards = true;
        cluster_release_all();
        cluster_wait_ms(3000);
        uint64_t delivered = devices_total(COUNTER_emit_delivered) - before;
        cr_assert_geq(delivered, acknowledged, "after %u ms: %d of %d", crashed_ms, (int)delivered,
                      (int)acknowledged);
    }
}

enum later_login { HAS_RETRIED, WAS_IDLE, IS_FOUND_LATE };

/* The replica has the first message's key, but not the second's. The client logs in elsewhere, and
 * that node crashes, so only a replica tells the returning host of that login. If the crashed node
 * restarts at once, the host routes both messages before it learns of the login. */
static const char *return_after_later_login(enum later_login login, bool is_new_message)
{
    const struct device source = DURABLE(.name = "source");
    uint32_t publisher = devices_open(HOST, source);
    find_holder();
    cluster_disconnect(devices_subscriber(holder, 2));
    cluster_wait_ms(1000);
    cluster_hold(holder, HOST, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    cluster_hold(HOST, holder, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "2", .delivery = 2, .key = 8);
    cluster_cut_off(HOST);
    cluster_drop_held();
    cluster_wait_ms(RECOVERY_MS);
    publisher = devices_resume(third, source);
    if (login == HAS_RETRIED) {
        EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
        EMIT(publisher, "jobs/a", "2", .delivery = 2, .key = 8);
    }
    cluster_wait_ms(1000);
    cluster_crash(third);
    cluster_wait_ms(login == IS_FOUND_LATE ? 4 : RECOVERY_MS);
    cluster_heal(HOST);
    if (login == IS_FOUND_LATE)
        devices_restart(third, HOST);
    cluster_wait_ms(RECOVERY_MS);
    publisher = devices_resume(holder, source);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    EMIT(publisher, "jobs/a", "2", .delivery = 2, .key = 8, .is_first = is_new_message);
    cluster_wait_ms(RECOVERY_MS);
    return devices_values(devices_resume(holder, DURABLE()));
}

Test(quorum, a_later_login_on_a_crashed_node_repeats_no_message_of_the_returning_host)
{
    for (enum later_login login = HAS_RETRIED; login <= IS_FOUND_LATE; login++) {
        const char *values = return_after_later_login(login, false);
        cr_expect_str_eq(values, "1 2", "case %d: %s", (int)login, values);
        end();
        begin();
    }
}

Test(quorum, a_later_login_may_have_released_the_key_of_a_message_that_was_routed)
{
    const char *values = return_after_later_login(IS_FOUND_LATE, true);
    cr_assert_str_eq(values, "1 2 2");
}

/* ---- wills ---- */

Test(quorum, a_minority_sends_its_clients_away_in_time)
{
    uint32_t device = devices_open(HOST, DURABLE(.has_will = true));
    cluster_cut_off(HOST);
    cluster_wait_ms(DEFAULT_GRACE_MS - 3000);
    cr_assert_eq(devices_closed(device), CLOSE_REASON_NODE_STOPPING);
    (void)devices_resume(0, DURABLE());
    cluster_heal(HOST);
    cluster_wait_ms(2 * RECOVERY_MS);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
}

Test(quorum, the_grace_period_restarts_for_a_client_that_left_during_the_outage)
{
    uint32_t device = devices_open(0, DURABLE(.has_will = true));
    cut_power(1);
    cut_power(2);
    cluster_disconnect(device);
    cluster_wait_ms(2 * RECOVERY_MS);
    devices_restart(1, 0);
    cluster_wait_ms(DEFAULT_GRACE_MS - 3000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
    cluster_wait_ms(5000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 1);
}

Test(quorum, the_will_of_a_session_in_a_file_outlasts_the_loss_of_the_majority)
{
    (void)devices_open(HOST, DURABLE(.has_will = true));
    find_holder();
    cluster_wait_ms(3000);
    cut_power(HOST);
    cut_power(holder);
    cluster_wait_ms(RECOVERY_MS);
    cluster_disks_restore(HOST, third);
    cluster_wait_ms(2 * RECOVERY_MS);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 1);
}

/* The host's file has the later revision. Whichever copy wins, one will must remain. */
Test(quorum, two_files_that_are_adopted_at_once_keep_their_will)
{
    uint32_t device = devices_open(HOST, DURABLE(.has_will = true));
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    find_holder();
    cluster_wait_ms(3000);
    cluster_hold(HOST, holder, CHANNEL_FORWARD);
    emitters_request(device, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("news"), .delivery = 1});
    cut_power(HOST);
    cluster_drop_held();
    devices_await_adoption(1);
    cluster_wait_ms(20);
    cut_power(holder);
    cluster_wait_ms(800);
    cluster_disks_restore(holder, third);
    cluster_disks_restore(HOST, third);
    cluster_wait_ms(3 * RECOVERY_MS);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 1);
}

Test(quorum, the_grace_period_starts_when_a_stalled_disk_recovers)
{
    uint32_t device = devices_open(HOST, DURABLE(.has_will = true));
    sync_always();
    cluster_disconnect(device);
    run_disks(ALL_DISKS & ~(1U << HOST), RECOVERY_MS);
    run_disks(ALL_DISKS, DEFAULT_GRACE_MS - 2000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
    run_disks(ALL_DISKS, 3000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 1);
}

Test(quorum, a_publisher_that_a_failed_link_disconnects_gets_the_grace_period)
{
    SUBSCRIBE(emitters_open(1), "jobs/+", .delivery = 1);
    cluster_transport = MESH_TRANSPORT_MQTT;
    uint32_t device = devices_open(HOST, DURABLE(.has_will = true));
    cluster_break_forward(HOST, 1);
    cluster_wait_ms(RECOVERY_MS);
    EMIT(device, "jobs/a", "1", .delivery = 1);
    devices_await(device, KIND_ERROR);
    EXPECT(device, "CLUSTER_ROUTING");
    cluster_disconnect(device);
    cluster_wait_ms(DEFAULT_GRACE_MS - 2000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
    cluster_wait_ms(3000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 1);
}

Test(quorum, the_grace_period_starts_when_a_thaw_restores_the_majority)
{
    uint32_t device = devices_open(HOST, DURABLE(.has_will = true));
    cut_power(1);
    cluster_wait_ms(RECOVERY_MS);
    cluster_stop(HOST);
    cluster_wait_ms(RECOVERY_MS);
    cluster_go_on(HOST, true);
    cluster_disconnect(device);
    cluster_wait_ms(DEFAULT_GRACE_MS - 2000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
    cluster_wait_ms(4000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 1);
}

/* ---- without writes.min_members ---- */

/* The last node to stop has received all sessions, and then its disk is lost. */
Test(quorum, by_default_a_shutdown_in_order_leaves_two_files_with_each_session)
{
    for (uint32_t first = 0; first < CLUSTER_NODES; first++) {
        uint32_t second = (first + 1) % CLUSTER_NODES;
        end();
        devices_begin();
        cluster_disks_begin();
        for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
            cluster_nodes[node].config.expect = 3;
            cluster_nodes[node].config.topics_wait_ms = 3000;
            cluster_nodes[node].config.drain_limit_ms = 10000;
        }
        devices_start(3);
        cluster_disconnect(open_session(1));
        for (uint32_t turn = 0; turn < CLUSTER_NODES; turn++) {
            uint32_t node = (first + turn) % CLUSTER_NODES;
            cluster_tell(cluster_connect(node), MESH_DRAIN);
            run_disks(ALL_DISKS, 4000);
            cr_assert(cluster_nodes[node].is_stopped);
            cr_assert_eq(cluster_nodes[node].stopped_with, NOTICE_LEFT, "turn %u", turn);
            cut_power(node);
        }
        restore_pair(first, second);
        devices_emit(emitters_open(first), 1, "2");
        EXPECT_VALUES(devices_resume(first, DURABLE()), "1 2");
    }
}

TestSuite(quorum_without_files, .init = devices_begin, .fini = cluster_end);

/* The host has forgotten the holder by the time it returns. The holder must still drop its stale
 * replica, or it would refuse its vote for a new session once the tombstone has gone. */
Test(quorum_without_files, a_holder_that_was_long_absent_drops_the_replica_of_an_ended_session)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    devices_start(3);
    uint32_t device = open_session(1);
    cluster_cut_off(holder);
    cluster_wait_ms(RECOVERY_MS);
    devices_goodbye(device, (struct client_goodbye){0});
    devices_goodbye(devices_open(HOST, DURABLE(.name = "valve")),
                    (struct client_goodbye){.detach = true});
    cluster_wait_ms(2 * PEER_LOST_MS);
    cluster_heal(holder);
    cluster_wait_ms(RECOVERY_MS);
    cr_assert_eq(devices_replicas_at(holder) + devices_replicas_at(third), 1);
}
