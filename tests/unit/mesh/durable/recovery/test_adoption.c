/* test_adoption.c - sessions and their messages while nodes fail, stop, and lose contact. */
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"
#include "tests/unit/mesh/returners.h"

TestSuite(adoption, .init = devices_begin, .fini = cluster_end);

static void release_all(void)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        memset(cluster_nodes[node].waits_to, 0, sizeof cluster_nodes[node].waits_to);
    cluster_release();
}

Test(adoption, an_offline_session_survives_while_publishing_continues)
{
    devices_start(3);
    uint32_t publisher = emitters_open(0);
    cluster_disconnect(devices_subscriber(1, 1));
    devices_emit(publisher, 1, "1");
    cluster_crash(1);
    devices_emit(publisher, 1, "2");
    devices_emit(publisher, 1, "3");
    EXPECT(devices_resume(2, DURABLE()), "jobs/a=1/1@1 jobs/a=2/1@2 jobs/a=3/1@3");
}

Test(adoption, nothing_is_acknowledged_or_delivered_before_the_replica_has_it)
{
    devices_start(2);
    uint32_t device = devices_subscriber(1, 1), publisher = emitters_open(0);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_wait_ms(100);
    EXPECT(device, "");
    EXPECT(publisher, "");
    cluster_crash(1);
    devices_await(publisher, KIND_EMITTED);
    EXPECT(devices_resume(0, DURABLE()), "jobs/a=1/1@1");
}

Test(adoption, the_replica_drops_a_retransmission_of_what_it_has)
{
    devices_start(2);
    (void)devices_subscriber(1, 2);
    uint32_t publisher = emitters_open(0);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 2);
    cluster_wait_ms(5);
    cluster_stop(1);
    release_all();
    cluster_crash(1);
    devices_await(publisher, KIND_EMITTED);
    cr_assert_eq(cluster_count(0, COUNTER_emit_deduplicated), 1);
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1");
}

Test(adoption, unacknowledged_deliveries_and_stubs_keep_their_positions)
{
    devices_start(2);
    uint32_t device = devices_subscriber(1, 2), publisher = emitters_open(0);
    devices_emit(publisher, 1, "1");
    devices_emit(publisher, 2, "2");
    emitters_ack(device, (struct emit_ack){.position = 2, .is_received = true});
    cluster_wait_ms(5);
    EXPECT(device, "jobs/a=1/1@1 jobs/a=2/2@2 stub@2");
    cluster_crash(1);
    EXPECT(devices_resume(0, DURABLE()), "jobs/a=1/1@1+again stub@2");
}

Test(adoption, only_deliveries_within_the_window_count_as_sent)
{
    devices_start(2);
    uint32_t device = devices_open(1, DURABLE(.window = 1)), publisher = emitters_open(0);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    devices_emit(publisher, 1, "1");
    devices_emit(publisher, 1, "2");
    devices_emit(publisher, 1, "3");
    emitters_ack(device, (struct emit_ack){.position = 1});
    cluster_wait_ms(5);
    EXPECT_VALUES(device, "1 2");
    cluster_crash(1);
    EXPECT(devices_resume(0, DURABLE()), "jobs/a=2/1@2+again jobs/a=3/1@3");
}

Test(adoption, a_session_survives_every_node_in_turn)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(0, 1));
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        const char value[] = {(char)('1' + node), '\0'};
        devices_emit(emitters_open(node), 1, value);
        cluster_crash(node);
        cluster_wait_ms(3000);
        devices_await_replicas();
        devices_restart(node, (node + 1) % CLUSTER_NODES);
    }
    EXPECT_VALUES(devices_resume(2, DURABLE()), "1 2 3");
}

Test(adoption, publishers_do_not_wait_for_a_session_that_was_replaced_after_its_node_was_lost)
{
    devices_start(3);
    uint32_t publisher = emitters_open(0);
    (void)devices_subscriber(1, 1);
    cluster_crash(1);
    (void)devices_open(2, DURABLE(.is_fresh = true));
    uint64_t began_ns = cluster_now_ns;
    cluster_wait_ms(3000);
    devices_emit(publisher, 1, "1");
    cr_assert_lt(cluster_now_ns - began_ns, 5000 * MS_NS);
    cr_assert_eq(cluster_count(0, COUNTER_emit_unreached), 0);
}

Test(adoption, a_node_that_joins_meanwhile_reaches_the_session)
{
    devices_start(2);
    cluster_disconnect(devices_subscriber(1, 1));
    cluster_crash(1);
    devices_restart(2, 0);
    devices_emit(emitters_open(2), 1, "1");
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1");
}

Test(adoption, a_retry_at_level_1_through_another_node_is_delivered)
{
    devices_start(3);
    uint32_t device = devices_subscriber(0, 1),
             publisher = devices_open(1, DURABLE(.name = "source"));
    cluster_hold(1, 0, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_crash(1);
    devices_emit(emitters_open(2), 1, "1");
    EXPECT_VALUES(device, "1");
}

Test(adoption, a_retry_at_level_2_reaches_only_those_that_lack_the_message)
{
    cluster_nodes[1].config.copies_number = 2;
    devices_start(3);
    const struct device source = DURABLE(.name = "source");
    uint32_t reached = emitters_open(0), missed = emitters_open(2),
             publisher = devices_open(1, source);
    SUBSCRIBE(reached, "jobs/+", .delivery = 2);
    SUBSCRIBE(missed, "jobs/+", .delivery = 2);
    /* The replicas answer late, so that only the routing of the message is held. */
    cluster_hold(2, 1, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    cluster_wait_ms(5);
    EXPECT_VALUES(reached, "");
    cluster_nodes[2].waits_to[1] = 0;
    cluster_hold(1, 2, CHANNEL_FORWARD);
    cluster_release();
    cluster_wait_ms(5);
    EXPECT_VALUES(reached, "1");
    EXPECT_VALUES(missed, "");
    cluster_crash(1);

    publisher = devices_resume(0, source);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
    EXPECT_VALUES(reached, "");
    EXPECT_VALUES(missed, "1");
}

Test(adoption, a_released_key_is_free_on_the_next_node)
{
    devices_start(2);
    const struct device source = DURABLE(.name = "source");
    uint32_t device = devices_subscriber(0, 2), publisher = devices_open(1, source);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    EMIT(publisher, "jobs/a", "2", .delivery = 2, .key = 8);
    cluster_wait_ms(10);
    emitters_ack(publisher, (struct emit_ack){.key = 7});
    cluster_wait_ms(5);
    cluster_crash(1);
    publisher = devices_resume(0, source);
    EMIT(publisher, "jobs/a", "2", .delivery = 2, .key = 8);
    EMIT(publisher, "jobs/a", "3", .delivery = 2, .key = 7);
    cluster_wait_ms(10);
    EXPECT(publisher, "ok ok");
    EXPECT_VALUES(device, "1 2 3");
}

static void fail_during_handover(bool has_claimed)
{
    devices_start(3);
    uint32_t publisher = emitters_open(0);
    cluster_disconnect(devices_subscriber(0, 1));
    devices_emit(publisher, 1, "1");
    cluster_hold(has_claimed ? 2 : 0, 1, CHANNEL_FORWARD);
    uint32_t device = devices_hello(1, DURABLE());
    cluster_wait_ms(20);
    cr_assert_eq(cluster_letters(device, KIND_WELCOME), 0);
    cr_assert_eq(cluster_count(1, COUNTER_sessions_taken), has_claimed);
    cluster_crash(1);
    devices_emit(publisher, 1, "2");
    EXPECT_VALUES(devices_resume(2, DURABLE()), "1 2");
}

Test(adoption, a_session_survives_its_next_node_before_the_claim)
{
    fail_during_handover(false);
}

Test(adoption, a_session_survives_its_next_node_after_the_claim)
{
    fail_during_handover(true);
}

Test(adoption, other_members_get_the_group_messages_that_cannot_repeat_level_2)
{
    devices_start(2);
    uint32_t member = devices_open(1, (struct device){.window = 2});
    uint32_t publisher = emitters_open(0), other = emitters_open(0);
    SUBSCRIBE(member, "jobs/+", .delivery = 2, .group = span_text("workers"));
    devices_emit(publisher, 1, "1");
    devices_emit(publisher, 2, "sent");
    devices_emit(publisher, 2, "unsent");
    SUBSCRIBE(other, "jobs/+", .delivery = 2, .group = span_text("workers"));
    cluster_crash(1);
    devices_await_adoption(1);
    cluster_wait_ms(100);
    EXPECT_VALUES(other, "1 unsent");
}

Test(adoption, a_connected_client_gets_the_messages_of_both_sides_of_a_partition)
{
    devices_start(2);
    uint32_t device = devices_subscriber(1, 2), near = emitters_open(1), far = emitters_open(0);
    devices_emit(far, 2, "before");
    cluster_cut_off(1);
    devices_await_adoption(1);
    devices_emit(far, 2, "far");
    devices_emit(near, 2, "near");
    cluster_heal(1);
    cluster_wait_ms(5000);
    devices_emit(far, 2, "after");
    cr_assert_eq(devices_closed(device), 0);
    EXPECT_VALUES(device, "before near far after");
    cr_assert_eq(cluster_count(1, COUNTER_sessions_merged), 1);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0);
}

Test(adoption, an_isolated_minority_does_not_repeat_what_its_publisher_has_retried)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    devices_start(3);
    const struct device source = DURABLE(.name = "source");
    uint32_t device = devices_subscriber(0, 2), publisher = devices_open(1, source);
    for (uint32_t node = 0; node < CLUSTER_NODES; node += 2) {
        for (enum channel channel = CHANNEL_GOSSIP; channel <= CHANNEL_FORWARD; channel++) {
            cluster_hold(1, node, channel);
            cluster_hold(node, 1, channel);
        }
    }
    EMIT(publisher, "jobs/b", "1", .delivery = 2, .key = 7);
    publisher = devices_resume(2, source);
    EMIT(publisher, "jobs/b", "1", .delivery = 2, .key = 7);
    cluster_wait_ms(3000);
    release_all();
    cluster_wait_ms(6000);
    EXPECT_VALUES(device, "1");
}

Test(adoption, a_side_without_any_replica_acknowledges_and_keeps_a_hint)
{
    cluster_nodes[1].config.copies_number = 0;
    devices_start(2);
    (void)devices_subscriber(1, 1);
    uint32_t publisher = emitters_open(0);
    cluster_cut_off(1);
    cluster_wait_ms(4000);
    devices_emit(publisher, 1, "1");
    cr_assert_eq(cluster_count(0, COUNTER_hints), 1);
}

Test(adoption, a_drain_loses_nothing_and_causes_no_will)
{
    devices_start(3);
    const struct device terms = DURABLE(.has_will = true);
    uint32_t device = devices_open(1, terms), publisher = emitters_open(0);
    SUBSCRIBE(device, "jobs/+", .delivery = 2);
    devices_emit(publisher, 2, "1");
    cluster_nodes[1].config.drain_limit_ms = 0;
    const struct mesh_input drain = {.type = MESH_DRAIN,
                                     .now_ns = cluster_now_ns,
                                     .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS};
    mesh_receive(cluster_nodes[1].mesh, &drain);
    devices_await(device, KIND_GOODBYE);
    cr_assert_eq(devices_closed(device), CLOSE_REASON_NODE_STOPPING);
    devices_emit(publisher, 2, "2");
    device = devices_resume(2, terms);
    cluster_wait_ms(2 * DEVICES_GRACE_MS);
    cr_assert(cluster_nodes[1].is_stopped);
    EXPECT(device, "jobs/a=1/2@1+again jobs/a=2/2@2");
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
}

Test(adoption, an_unnamed_session_keeps_its_subscriptions_when_it_fails_over)
{
    returners_cluster(2, 1);
    struct returner returner = returners_open(1, "a");
    SUBSCRIBE(returner.connection, "jobs/+", .delivery = 1);
    cluster_wait_ms(500);
    cluster_crash(1);
    cluster_wait_ms(5000);
    returners_move(&returner, 0);
    devices_emit(emitters_open(0), 1, "1");
    EXPECT_VALUES(returner.connection, "1");
}

/* Ranks depend on the session's id, so each of the two replicas is the older one in one test. */
static void adopt_with_an_older_replica_at(uint32_t node)
{
    /* Crashed nodes refuse no connections here, so the session would await its host's return. */
    cluster_nodes[0].config.hint_window_ms = cluster_nodes[2].config.hint_window_ms = 0;
    const struct device terms = {.expiry_s = 1};
    cluster_nodes[1].config.copies_number = 2;
    devices_start(3);
    uint32_t device = devices_open(1, terms), publisher = emitters_open(node);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    devices_await_replicas();
    cluster_hold(1, node, CHANNEL_FORWARD);
    EMIT(device, "other", "1", .delivery = 2, .key = 1);
    cluster_wait_ms(5);
    cluster_crash(1);
    devices_await_adoption(1);
    devices_emit(publisher, 1, "1");
    cluster_wait_ms(2400);
    cr_assert_str_eq(devices_answer(devices_hello(0, terms)), "new");
}

Test(adoption, a_newer_replica_does_not_revive_a_session_that_has_expired_on_node_0)
{
    adopt_with_an_older_replica_at(0);
}

Test(adoption, a_newer_replica_does_not_revive_a_session_that_has_expired_on_node_2)
{
    adopt_with_an_older_replica_at(2);
}

/* The copy on the other side of a partition has expired, while the session itself continued. Each
 * of the two replicas is the first to adopt in one test. */
static void fail_after_a_copy_has_expired_at(uint32_t node)
{
    const struct device terms = {.expiry_s = 1};
    cluster_nodes[1].config.copies_number = 2;
    devices_start(3);
    uint32_t device = devices_open(1, terms), publisher = emitters_open(2 - node);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_cut_off(node);
    devices_await_adoption(1);
    cluster_wait_ms(1500);
    cluster_heal(node);
    cluster_wait_ms(4000);
    cr_assert_eq(devices_closed(device), 0);
    cluster_hold(node, 2 - node, CHANNEL_FORWARD);
    cluster_crash(1);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    devices_await_adoption(2);
    cluster_wait_ms(300);
    release_all();
    devices_await(publisher, KIND_EMITTED);
    EXPECT_VALUES(devices_resume(node, terms), "1");
}

Test(adoption, a_copy_that_expired_on_node_0_in_a_partition_does_not_end_the_session)
{
    fail_after_a_copy_has_expired_at(0);
}

Test(adoption, a_copy_that_expired_on_node_2_in_a_partition_does_not_end_the_session)
{
    fail_after_a_copy_has_expired_at(2);
}

Test(adoption, an_older_replica_does_not_revive_a_session_that_its_node_has_adopted_and_ended)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 2;
    devices_start(3);
    cluster_disconnect(devices_subscriber(1, 1));
    cluster_hold(1, 2, CHANNEL_FORWARD); /* so node 2 keeps the replica from node 1 */
    (void)devices_resume(0, DURABLE());
    cluster_crash(1);
    cluster_wait_ms(1000);
    cluster_crash(0);
    for (int ms = 0; ms < 5000 && devices_total(COUNTER_sessions_adopted) == 0; ms++)
        cluster_wait_ms(1);
    cr_assert_eq(devices_total(COUNTER_sessions_adopted), 1);
    devices_goodbye(devices_open(2, (struct device){.is_fresh = true}), (struct client_goodbye){0});
    cluster_wait_ms(7000);
    (void)devices_open(2, DURABLE());
}

Test(adoption, a_member_whose_link_has_never_been_up_delays_no_delivery)
{
    devices_start(1);
    uint32_t device = devices_subscriber(0, 1), publisher = emitters_open(0);
    services_node_joined(cluster_nodes[0].mesh->services, 4711, span_text("firewalled"),
                         span_text(""));
    cluster_wait_ms(600);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cr_assert_gt(cluster_clients[device].unacked_count, 0, "no time has passed");
    EXPECT_VALUES(device, "1");
}

Test(adoption, awaits_a_copy_behind_a_partition_that_began_before_this_node_started)
{
    devices_start(3);
    uint32_t device = devices_open(2, (struct device){.expiry_s = 1});
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_cut_off(2);
    cluster_wait_ms(10000);
    devices_emit(emitters_open(0), 1, "1");
    for (uint32_t node = 0; node < 2; node++) {
        devices_restart(node, 1 - node);
        cluster_wait_ms(4000);
    }
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 1);
    cluster_heal(2);
    cluster_wait_ms(10000);
    EXPECT_VALUES(device, "1");
}

Test(adoption, remembers_a_copy_behind_a_partition_after_its_host_has_restarted)
{
    const struct device terms = {.expiry_s = 30};
    cluster_nodes[1].config.copies_number = 2;
    devices_start(3);
    uint32_t device = devices_open(1, terms);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_cut_off(2);
    cluster_wait_ms(15000);
    cluster_disconnect(device);
    (void)devices_resume(2, terms);
    cluster_wait_ms(1000);
    cluster_cut_off(1);
    devices_await_adoption(2);
    cluster_crash(1);
    cluster_nodes[1].is_cut_off = false;
    devices_restart(1, 0);
    devices_emit(emitters_open(0), 1, "1");
    for (int i = 0; i < 4; i++) {
        cluster_wait_ms(10000);
        (void)devices_resume(2, terms);
    }
    cluster_heal(2);
    cluster_wait_ms(15000);
    device = devices_resume(2, terms);
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "1");
}
