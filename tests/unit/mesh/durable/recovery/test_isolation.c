/* test_isolation.c - a node without writes.min_members that loses its peers silently. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(isolation, .init = devices_begin, .fini = cluster_end);

static void fall_silent(void)
{
    for (enum channel channel = CHANNEL_GOSSIP; channel <= CHANNEL_FORWARD; channel++) {
        cluster_hold(0, 1, channel);
        cluster_hold(1, 0, channel);
    }
}

static void end_silence(void)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        memset(cluster_nodes[node].waits_to, 0, sizeof cluster_nodes[node].waits_to);
    cluster_release();
}

Test(isolation, a_node_that_hears_nobody_emits_no_wills)
{
    devices_start(2);
    const struct device near = DURABLE(.name = "near", .has_will = true);
    uint32_t watcher = devices_open(1, DURABLE(.name = "watcher")), old = devices_open(1, near);
    SUBSCRIBE(watcher, "status", .delivery = 1);
    (void)devices_open(0, DURABLE(.name = "far", .has_will = true));
    cluster_wait_ms(1000);
    cluster_cut_off(1);
    cluster_wait_ms(1000);
    cluster_disconnect(old);
    cluster_disconnect(watcher);
    (void)devices_resume(0, near);
    watcher = devices_resume(0, DURABLE(.name = "watcher"));
    cluster_wait_ms(3 * DEVICES_GRACE_MS);
    cluster_heal(1);
    cluster_wait_ms(10000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
    EXPECT_VALUES(watcher, "");
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0);
}

Test(isolation, does_not_repeat_what_its_publisher_has_retried)
{
    devices_start(2);
    const struct device source = DURABLE(.name = "source");
    uint32_t device = devices_subscriber(0, 2), publisher = devices_open(1, source);
    fall_silent();
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    cluster_wait_ms(8000);
    cluster_disconnect(publisher);
    publisher = devices_resume(0, source);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
    end_silence();
    cluster_wait_ms(15000);
    EXPECT_VALUES(device, "1");
}

Test(isolation, does_not_end_when_a_held_message_is_processed)
{
    devices_start(2);
    const struct device source = DURABLE(.name = "source");
    uint32_t device = devices_subscriber(0, 2), publisher = devices_open(1, source);
    fall_silent();
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    EMIT(publisher, "other", "waits behind it for 5 s", .delivery = 0);
    cluster_wait_ms(12000);
    cluster_disconnect(publisher);
    publisher = devices_resume(0, source);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
    end_silence();
    cluster_wait_ms(15000);
    EXPECT_VALUES(device, "1");
}

Test(isolation, does_not_let_later_messages_overtake_that_retry)
{
    devices_start(2);
    const struct device source = DURABLE(.name = "source");
    uint32_t device = devices_subscriber(0, 2), publisher = devices_open(1, source);
    fall_silent();
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    cluster_wait_ms(8000);
    cluster_disconnect(publisher);
    publisher = devices_resume(0, source);
    end_silence();
    cluster_wait_ms(15000);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "1 2");
}

Test(isolation, ends_when_an_idle_client_answers_a_ping)
{
    devices_start(2);
    uint32_t witness = devices_witness(0);
    (void)devices_open(1, DURABLE(.has_will = true));
    cluster_stop(1);
    devices_await_adoption(1);
    cluster_wait_ms(2 * DEVICES_GRACE_MS);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
    cr_assert_eq(cluster_letters(witness, KIND_PING), 1);
    cluster_forget(witness);
    cluster_say(witness, KIND_PONG, 0, NULL, NULL, (struct span){0});
    cluster_wait_ms(5500);
    EXPECT_VALUES(witness, "offline");
}

Test(isolation, is_ruled_out_by_refused_connections)
{
    devices_start(2);
    uint32_t witness = devices_witness(0);
    (void)devices_open(1, DURABLE(.has_will = true));
    cluster_wait_ms(2000);
    cluster_crash(1);
    for (int i = 0; i < 150 && devices_total(COUNTER_sessions_adopted) == 0; i++) {
        const struct mesh_input refused = {.type = MESH_LINK_REFUSED,
                                           .link = MESH_LINK_NONE,
                                           .now_ns = cluster_now_ns,
                                           .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS};
        mesh_receive(cluster_nodes[0].mesh, &refused);
        cluster_wait_ms(100);
    }
    cluster_wait_ms(DEVICES_GRACE_MS + 100);
    EXPECT_VALUES(witness, "offline");
}

Test(isolation, is_no_reason_to_skip_the_will_of_a_takeover_with_min_members)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    devices_start(3);
    uint32_t witness = devices_witness(2);
    (void)devices_open(0, DURABLE(.has_will = true));
    (void)devices_resume(1, DURABLE());
    EXPECT_VALUES(witness, "offline");
}

Test(isolation, a_takeover_waits_for_a_will_that_waits_for_min_members)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    devices_start(3);
    uint32_t witness = devices_witness(0);
    (void)devices_open(0, DURABLE(.has_will = true));
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_crash(2);
    cluster_wait_ms(8000);
    cluster_forget(witness);
    uint32_t device = devices_hello(0, DURABLE());
    cluster_wait_ms(3000);
    end_silence();
    cr_assert_str_eq(devices_answer(device), "resumed");
    cluster_wait_ms(100);
    EXPECT_VALUES(witness, "offline");
}

Test(isolation, does_not_swallow_the_will_of_a_takeover)
{
    devices_start(2);
    uint32_t witness = devices_witness(0);
    (void)devices_open(0, DURABLE(.has_will = true));
    cluster_stop(1);
    cluster_wait_ms(8000);
    cluster_forget(witness);
    (void)devices_resume(0, DURABLE());
    EXPECT_VALUES(witness, "offline");
}

Test(isolation, a_login_that_returns_before_the_members_waits_for_them)
{
    devices_start(2);
    uint32_t old = devices_subscriber(1, 2), publisher = devices_open(0, DURABLE(.name = "source"));
    devices_emit(publisher, 2, "1");
    cluster_wait_ms(1000);
    fall_silent();
    cluster_wait_ms(8000);
    cluster_disconnect(old);
    uint32_t moved = devices_resume(0, DURABLE());
    cluster_disconnect(moved);
    uint32_t back = devices_hello(1, DURABLE());
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_letters(back, KIND_WELCOME), 0);
    end_silence();
    cr_assert_str_eq(devices_answer(back), "resumed");
}

Test(isolation, lasts_until_a_living_member_has_answered)
{
    devices_start(2);
    uint32_t old = devices_open(1, DURABLE(.has_will = true));
    cluster_wait_ms(1000);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_disconnect(old);
    cluster_wait_ms(3000);
    uint32_t back = devices_hello(1, DURABLE(.name = "other", .is_fresh = true));
    cluster_wait_ms(5000);
    cr_assert_eq(cluster_letters(back, KIND_WELCOME), 0);
    end_silence();
    cr_assert_str_eq(devices_answer(back), "new");
}

Test(isolation, wills_wait_while_all_members_are_silent)
{
    devices_start(2);
    uint32_t old = devices_open(1, DURABLE(.has_will = true)), witness = devices_witness(1);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_disconnect(old);
    for (int i = 0; i < 20; i++) {
        cluster_wait_ms(200);
        cluster_say(witness, KIND_PONG, 0, NULL, NULL, (struct span){0});
    }
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
    cluster_wait_ms(8000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 1);
}

Test(isolation, does_not_end_when_an_earlier_login_completes)
{
    devices_start(2);
    uint32_t old = devices_open(1, DURABLE(.name = "near", .has_will = true));
    (void)devices_open(0, DURABLE());
    cluster_wait_ms(1000);
    fall_silent();
    uint32_t late = devices_hello(1, DURABLE());
    cluster_disconnect(old);
    cr_assert_str_eq(devices_answer(late), "resumed");
    cluster_wait_ms(8000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
}

Test(isolation, drops_the_will_of_a_session_that_a_fresh_one_has_replaced)
{
    devices_start(2);
    uint32_t old = devices_open(1, DURABLE(.has_will = true)), witness = devices_witness(0);
    cluster_wait_ms(1000);
    fall_silent();
    cluster_disconnect(old);
    uint32_t fresh = devices_open(0, (struct device){.is_fresh = true});
    cluster_wait_ms(12000);
    devices_goodbye(fresh, (struct client_goodbye){.reason = CLOSE_REASON_CLOSED_BY_CLIENT});
    cluster_wait_ms(1000);
    end_silence();
    cluster_wait_ms(15000);
    EXPECT_VALUES(witness, "");
}

Test(isolation, does_not_merge_a_discarded_session_into_the_fresh_one)
{
    devices_start(2);
    uint32_t publisher = devices_open(0, DURABLE(.name = "source"));
    cluster_disconnect(devices_subscriber(0, 1));
    devices_emit(publisher, 1, "old");
    cluster_wait_ms(1000);
    fall_silent();
    cluster_wait_ms(8000);
    uint32_t fresh = devices_open(0, DURABLE(.is_fresh = true));
    end_silence();
    cluster_wait_ms(15000);
    EXPECT_VALUES(fresh, "");
}

Test(isolation, a_copy_that_no_client_has_resumed_cancels_no_message)
{
    devices_start(2);
    uint32_t device = devices_subscriber(0, 2);
    uint32_t publisher = devices_open(1, DURABLE(.name = "source", .has_will = true));
    fall_silent();
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    for (int i = 0; i < 150 && cluster_count(0, COUNTER_wills_emitted) == 0; i++) {
        cluster_say(device, KIND_PONG, 0, NULL, NULL, (struct span){0});
        cluster_wait_ms(100);
    }
    cr_assert_eq(cluster_count(0, COUNTER_wills_emitted), 1);
    end_silence();
    cluster_wait_ms(15000);
    EXPECT_VALUES(device, "1");
}

Test(isolation, a_session_that_was_discarded_behind_a_cut_link_is_not_resumed)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(0, 1));
    devices_emit(emitters_open(0), 1, "old");
    cluster_break_forward(0, 1);
    cluster_break_forward(1, 0);
    cluster_wait_ms(5000);
    cluster_hold(2, 0, CHANNEL_FORWARD); /* which delays the new name */
    cluster_disconnect(devices_open(1, DURABLE(.is_fresh = true)));
    uint32_t device = devices_hello(0, DURABLE());
    cluster_wait_ms(300);
    end_silence();
    cluster_wait_ms(3000);
    cluster_mend_forward(0, 1);
    cluster_mend_forward(1, 0);
    cr_assert_str_eq(devices_answer(device), "resumed");
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "");
}

Test(isolation, a_returning_host_merges_an_inbox_that_newer_messages_have_overtaken)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    devices_start(3);
    cluster_disconnect(devices_subscriber(0, 1));
    devices_emit(emitters_open(1), 1, "1");
    devices_emit(emitters_open(2), 1, "1");
    cluster_cut_off(0);
    cluster_wait_ms(15000);
    uint32_t adopter = cluster_count(1, COUNTER_sessions_adopted) == 1 ? 1 : 2;
    uint32_t publisher = emitters_open(3 - adopter);
    devices_emit(publisher, 1, "2");
    cluster_stop(adopter);
    EMIT(publisher, "jobs/a", "3", .delivery = 1);
    cluster_wait_ms(20000);
    cluster_heal(0);
    cluster_wait_ms(20000);
    uint32_t device = devices_resume(0, DURABLE());
    cluster_wait_ms(100);
    cr_assert_not_null(strchr(devices_values(device), '2'));
}

Test(isolation, an_outdated_copy_accepts_no_messages_while_its_node_probes)
{
    devices_start(3);
    uint32_t device = devices_open(0, DURABLE()), publisher = emitters_open(0);
    cluster_cut_off(0);
    devices_await_adoption(1);
    uint32_t adopter = cluster_count(1, COUNTER_sessions_adopted) == 1 ? 1 : 2;
    cluster_wait_ms(1000);
    cluster_hold(3 - adopter, adopter, CHANNEL_FORWARD); /* so that its probe gets no answer */
    cluster_stop(adopter);
    cluster_wait_ms(1600);
    cluster_go_on(adopter, true);
    cluster_heal(0);
    cluster_wait_ms(3000);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_wait_ms(500);
    end_silence();
    cluster_wait_ms(10000);
    EXPECT(publisher, "ok");
    EXPECT_VALUES(device, "1");
}

Test(isolation, a_session_does_not_expire_after_a_handover_to_a_node_that_is_cut_off)
{
    const struct device brief = {.expiry_s = 3};
    devices_start(2);
    uint32_t device = devices_open(0, brief), publisher = emitters_open(0);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_disconnect(device);
    cluster_wait_ms(500);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    device = devices_hello(1, brief);
    cluster_nodes[0].waits_to[1] = 0;
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_release();
    cr_assert_eq(cluster_count(1, COUNTER_sessions_taken), 1);
    fall_silent();
    cr_assert_str_eq(devices_answer(device), "resumed");
    cluster_wait_ms(10000);
    devices_emit(publisher, 1, "1");
    end_silence();
    cluster_wait_ms(10000);
    EXPECT_VALUES(device, "1");
}

Test(isolation, a_session_does_not_expire_after_moving_away_from_a_replica_that_is_cut_off)
{
    const struct device brief = {.expiry_s = 3};
    cluster_nodes[0].config.copies_number = 2;
    cluster_nodes[1].config.copies_number = 0;
    devices_start(3);
    uint32_t device = devices_open(0, brief);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_disconnect(device);
    cluster_wait_ms(500);
    cluster_cut_off(2);
    cluster_disconnect(devices_resume(1, brief));
    cluster_wait_ms(15000);
    devices_emit(emitters_open(1), 1, "1");
    cluster_heal(2);
    EXPECT_VALUES(devices_resume(1, brief), "1");
}

/* The old value waits unrouted on node 0, because its intent cannot commit. */
Test(isolation, an_unrouted_value_of_a_replaced_login_is_not_written)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    cluster_nodes[0].config.emit_timeout_ms = 60000;
    devices_start(3);
    uint32_t device = devices_open(0, DURABLE());
    cluster_cut_off(0);
    EMIT(device, "jobs/a", "0", .delivery = 2, .key = 7);
    EMIT(device, "status", "old", .delivery = 1, .retain = true);
    cluster_wait_ms(12000);
    device = devices_open(1, DURABLE(.is_fresh = true));
    EMIT(device, "status", "new", .delivery = 1, .retain = true);
    devices_await(device, KIND_EMITTED);
    cluster_heal(0);
    cluster_wait_ms(15000);
    uint32_t witness = devices_witness(2);
    cluster_wait_ms(100);
    EXPECT_VALUES(witness, "new");
}

Test(isolation, a_session_does_not_expire_while_its_replica_is_silent)
{
    devices_start(3);
    uint32_t device = devices_open(0, (struct device){.expiry_s = 4});
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    uint32_t publisher = emitters_open(0);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_disconnect(device);
    for (int i = 0; i < 80; i++) { /* its clients show the node that it is not alone */
        EMIT(publisher, "other", "1", .delivery = 0);
        cluster_wait_ms(100);
    }
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 1);
    cr_assert_gt(cluster_count(0, COUNTER_replica_timeouts), 0);
    cluster_wait_ms(20000); /* the members stay alive, but that proves nothing about their copies */
    cr_assert_eq(cluster_count(0, COUNTER_sessions_overdue), 1);
    cluster_release_all();
    cluster_wait_ms(5000);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 0);
}

Test(isolation, a_session_does_not_expire_before_the_silence_of_its_replica_is_noticed)
{
    const struct device brief = {.expiry_s = 2};
    devices_start(2);
    uint32_t device = devices_open(0, brief), publisher = emitters_open(0);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_disconnect(device);
    cluster_wait_ms(1500);
    fall_silent();
    cluster_wait_ms(10000);
    devices_emit(publisher, 1, "1");
    device = devices_resume(1, brief);
    end_silence();
    cluster_wait_ms(15000);
    EXPECT_VALUES(device, "1");
}
