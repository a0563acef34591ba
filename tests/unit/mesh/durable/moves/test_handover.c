/* test_handover.c - acknowledged messages while a session moves, and while a member of a group
 * declines or passes them on. Each test has one failure, at the worst moment. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(handover, .init = devices_begin, .fini = cluster_end);

#define JOIN(client) SUBSCRIBE(client, "jobs/+", .group = span_text("workers"), .delivery = 1)

static void release_all(void)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        memset(cluster_nodes[node].waits_to, 0, sizeof cluster_nodes[node].waits_to);
    cluster_release();
}

static void start_with_two_replicas(void)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 2;
    devices_start(3);
}

/* Node 0 hands its session to node 1, whose entries never reach the publisher on node 2. */
Test(handover, a_session_that_falls_back_to_its_former_host_never_leaves_the_directory)
{
    start_with_two_replicas();
    uint32_t publisher = emitters_open(2);
    cluster_disconnect(devices_subscriber(0, 1));
    devices_emit(publisher, 1, "1");
    cluster_hold(1, 2, CHANNEL_FORWARD);
    (void)devices_hello(1, DURABLE());
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    cr_assert_eq(cluster_count(1, COUNTER_sessions_taken), 1);
    uint64_t closed = cluster_count(0, COUNTER_sessions_closed);
    cluster_crash(1);
    devices_await(publisher, KIND_EMITTED);
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1 2");
    cr_assert_eq(cluster_count(0, COUNTER_sessions_adopted), 1);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_closed), closed);
}

Test(handover, a_session_that_returns_to_its_former_host_has_its_new_subscriptions_and_terms)
{
    start_with_two_replicas();
    uint32_t publisher = emitters_open(0), witness = devices_witness(0);
    cluster_disconnect(devices_subscriber(0, 1));
    devices_emit(publisher, 1, "1");
    cluster_hold(2, 1, CHANNEL_FORWARD);
    uint32_t device = devices_resume(1, DURABLE(.has_will = true));
    emitters_request(device, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("other"), .delivery = 1});
    emitters_request(device, KIND_UNSUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/+")});
    cluster_wait_ms(100);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 1);
    cluster_crash(1);
    devices_await(witness, KIND_DELIVER);
    EXPECT_VALUES(witness, "offline");
    devices_emit(publisher, 1, "2");
    EMIT(publisher, "other", "3", .delivery = 1);
    devices_await(publisher, KIND_EMITTED);
    cr_assert_eq(cluster_count(0, COUNTER_emit_subscriptions), 2);
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1 3");
}

Test(handover, a_released_host_takes_the_session_back_in_place)
{
    devices_start(3);
    uint32_t publisher = emitters_open(0);
    cluster_disconnect(devices_subscriber(0, 1));
    devices_emit(publisher, 1, "1");
    cluster_hold(2, 1, CHANNEL_FORWARD);
    cluster_disconnect(devices_resume(1, DURABLE()));
    devices_emit(publisher, 1, "2");
    uint64_t closed = cluster_count(0, COUNTER_sessions_closed);
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1 2");
    cr_assert_eq(cluster_count(0, COUNTER_sessions_closed), closed);
}

Test(handover, a_released_host_stays_listed_until_a_lost_successor_can_have_been_adopted)
{
    cluster_nodes[1].config.copies_number = 0;
    devices_start(3);
    cluster_disconnect(devices_subscriber(0, 1));
    cluster_hold(2, 1, CHANNEL_FORWARD);
    (void)devices_resume(1, DURABLE());
    cluster_crash(1);
    for (uint32_t ms = 0; cluster_count(0, COUNTER_deaths) == 0; ms += 10) {
        cr_assert_lt(ms, 10000);
        cluster_wait_ms(10);
    }
    cluster_wait_ms(9000);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 1);
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 0);
}

/* The message and TAKE are read in one loop iteration, so the replica gets only the transfer. */
Test(handover, a_message_that_leaves_with_the_transfer_is_acknowledged_after_it)
{
    devices_start(2);
    uint32_t publisher = emitters_open(0);
    cluster_disconnect(devices_subscriber(0, 1));
    cluster_wait_ms(200);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    (void)devices_hello(1, DURABLE());
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_nodes[0].stops_before_pull = true;
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_nodes[1].waits_to[0] = 0;
    cluster_go_on(0, false);
    cluster_wait_ms(600);
    EXPECT(publisher, "");
    release_all();
    devices_await(publisher, KIND_EMITTED);
    EXPECT_VALUES(devices_resume(1, DURABLE()), "1");
}

Test(handover, a_message_that_a_live_host_has_refused_waits_for_the_next_host)
{
    cluster_keep_all_in();
    devices_start(3);
    uint32_t publisher = emitters_open(2);
    cluster_disconnect(devices_subscriber(0, 1));
    cluster_wait_ms(200);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    uint32_t device = devices_hello(1, DURABLE());
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    cluster_nodes[0].waits_to[1] = 0;
    cluster_release();
    cluster_wait_ms(11000);
    EXPECT(publisher, "");
    release_all();
    devices_await(publisher, KIND_EMITTED);
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "1");
}

Test(handover, the_adopter_of_a_member_declines_what_that_has_declined)
{
    start_with_two_replicas();
    uint32_t publisher = emitters_open(2), other = emitters_open(2);
    uint32_t member = devices_open(1, DURABLE());
    JOIN(member);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    cluster_hold(2, 1, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    emitters_request(
        member, KIND_UNSUBSCRIBE,
        (struct subscription){.selector = span_text("jobs/+"), .group = span_text("workers")});
    cluster_nodes[2].waits_to[1] = 0;
    cluster_release();
    /* This change carries the mark to the replica on node 0. */
    emitters_request(member, KIND_SUBSCRIBE, (struct subscription){.selector = span_text("other")});
    emitters_request(other, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/+"),
                                           .group = span_text("workers"),
                                           .delivery = 1});
    cluster_stop(2);
    cluster_crash(1);
    devices_await_adoption(1);
    cluster_go_on(2, false);
    devices_await(publisher, KIND_EMITTED);
    cluster_wait_ms(100);
    EXPECT_VALUES(other, "1");
}

Test(handover, a_member_that_leaves_its_group_keeps_a_message_until_another_has_it)
{
    devices_start(3);
    uint32_t publisher = emitters_open(1), member = devices_open(1, DURABLE(.window = 1));
    JOIN(member);
    devices_emit(publisher, 1, "sent");
    devices_emit(publisher, 1, "unsent");
    uint32_t without_replica = cluster_count(0, COUNTER_inbox_messages) == 0 ? 0 : 2;
    uint32_t other = emitters_open(without_replica);
    JOIN(other);
    cluster_hold(1, without_replica, CHANNEL_FORWARD);
    emitters_request(
        member, KIND_UNSUBSCRIBE,
        (struct subscription){.selector = span_text("jobs/+"), .group = span_text("workers")});
    cluster_wait_ms(100);
    cluster_crash(1);
    devices_await_adoption(1);
    cluster_wait_ms(100);
    EXPECT_VALUES(other, "sent unsent");
}

Test(handover, an_overflow_is_reported_although_an_ended_member_was_tried_next)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.inbox_messages = 1;
    devices_start(2);
    uint32_t publisher = emitters_open(0), full = emitters_open(0);
    JOIN(devices_open(1, DURABLE()));
    cluster_crash(1);
    devices_await_adoption(1);
    (void)devices_open(0, (struct device){.is_fresh = true});
    JOIN(full);
    devices_emit(publisher, 1, "1");
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    cluster_wait_ms(20);
    EXPECT(publisher, "ok-1");
    cr_assert_eq(cluster_count(0, COUNTER_emit_dropped_inbox), 1);
}

Test(handover, a_member_that_was_full_a_moment_ago_takes_the_messages_of_one_that_ends)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.inbox_messages = 1;
    devices_start(1);
    uint32_t publisher = emitters_open(0), full = emitters_open(0), ending = emitters_open(0);
    JOIN(full);
    devices_emit(publisher, 1, "1");
    JOIN(ending);
    devices_emit(publisher, 1, "2");
    cr_assert_eq(cluster_count(0, COUNTER_emit_reassigned), 1);
    emitters_ack(full, (struct emit_ack){.position = 1});
    devices_goodbye(ending, (struct client_goodbye){0});
    EXPECT_VALUES(full, "1 2");
}

/* A rolling restart waits only for readiness, so the next node may stop at once. */
Test(handover, a_frozen_session_is_replicated_again_when_its_receiver_is_lost)
{
    devices_start(2);
    cluster_disconnect(devices_subscriber(0, 1));
    devices_emit(emitters_open(0), 1, "1");
    cluster_hold(0, 1, CHANNEL_FORWARD);
    (void)devices_hello(1, DURABLE());
    cluster_crash(1);
    release_all();
    devices_restart(1, 0);
    cluster_nodes[0].config.drain_limit_ms = 0;
    const struct mesh_input drain = {.type = MESH_DRAIN,
                                     .now_ns = cluster_now_ns,
                                     .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS};
    mesh_receive(cluster_nodes[0].mesh, &drain);
    devices_await_adoption(1);
    EXPECT_VALUES(devices_resume(1, DURABLE()), "1");
}

Test(handover, the_old_host_stays_listed_while_a_death_may_be_refuted)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(2, 1));
    cluster_cut_off(2);
    devices_await_adoption(1);
    uint32_t host = (uint32_t)cluster_count(1, COUNTER_sessions_adopted);
    cluster_wait_ms(1500);
    (void)devices_resume(1 - host, DURABLE());
    cluster_wait_ms(500);
    cr_assert_eq(cluster_count(host, COUNTER_sessions_offline), 1);
    cluster_wait_ms(6000);
    cr_assert_eq(cluster_count(host, COUNTER_sessions_offline), 0);
}

Test(handover, a_merged_copy_stays_listed_until_every_member_knows_the_winner)
{
    cluster_nodes[1].config.copies_number = 2;
    devices_start(3);
    cluster_disconnect(devices_subscriber(1, 1));
    cluster_cut_off(2);
    cluster_wait_ms(15000);
    (void)devices_resume(2, DURABLE());
    cluster_hold(2, 0, CHANNEL_FORWARD);
    cluster_heal(2);
    cluster_wait_ms(12000);
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 1);
    cr_assert_eq(cluster_count(1, COUNTER_sessions_offline), 1);
    release_all();
    cluster_wait_ms(5000);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0);
}

Test(handover, a_replacement_does_not_serve_alone_while_its_name_is_still_taken)
{
    cluster_nodes[0].config.copies_number = 0;
    cluster_nodes[0].config.gossip.period_ms = 2000; /* the verdict takes longer than 3 s */
    devices_start(2);
    cluster_disconnect(devices_subscriber(0, 1));
    cluster_cut_off(1);
    cluster_nodes[2].config.name = cluster_nodes[1].config.name;
    devices_restart(2, 0);
    cr_assert_not(cluster_heard(2, NOTICE_ALONE));
    devices_emit(emitters_open(2), 1, "1");
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1");
}

Test(handover, does_not_thaw_a_session_that_has_ended_at_its_receiver)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(0, 1));
    cluster_hold(0, 1, CHANNEL_FORWARD);
    uint32_t device = devices_hello(1, DURABLE());
    cluster_wait_ms(10);
    cluster_nodes[0].waits_to[1] = 0;
    cluster_hold(1, 0, CHANNEL_FORWARD); /* so RELEASE does not arrive */
    cluster_release();
    cr_assert_str_eq(devices_answer(device), "resumed");
    cluster_wait_ms(5000); /* until node 2 has relayed the name */
    devices_goodbye(device, (struct client_goodbye){0});
    cluster_wait_ms(10000);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0);
}

Test(handover, a_merge_releases_the_positions_that_the_client_holds_from_the_other_copy)
{
    devices_start(2);
    uint32_t device = devices_subscriber(0, 2), publisher = emitters_open(0);
    cluster_cut_off(1);
    cluster_wait_ms(10000);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
    EXPECT(device, "jobs/a=1/2@1");
    emitters_ack(device, (struct emit_ack){.position = 1, .is_received = true});
    cluster_disconnect(device);
    device = devices_resume(1, DURABLE());
    cluster_heal(1);
    cluster_wait_ms(15000);
    devices_emit(emitters_open(1), 2, "2");
    EXPECT(device, "stub@1 stub@4700 jobs/a=2/2@4700"); /* its copy here has skipped positions */
}
