/* test_named_login.c - names, expiry, offline inboxes and handover, without failures. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(names, .init = devices_begin, .fini = cluster_end);

Test(names, an_offline_session_collects_messages_of_levels_1_and_2)
{
    devices_start(1);
    uint32_t device = devices_subscriber(0, 2), publisher = emitters_open(0);
    const struct session_id id = cluster_clients[device].session;
    devices_emit(publisher, 1, "sent");
    EXPECT(device, "jobs/a=sent/1@1");
    cluster_disconnect(device);
    EMIT(publisher, "jobs/a", "lost", .delivery = 0);
    devices_emit(publisher, 2, "queued");
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 1);

    device = devices_resume(0, DURABLE());
    cr_assert(session_id_equal(cluster_clients[device].session, id));
    cr_assert_eq(cluster_clients[device].letters[1].message.kind, KIND_SUBSCRIPTIONS);
    EXPECT(device, "jobs/a=sent/1@1+again jobs/a=queued/2@2");
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 0);
}

Test(names, a_session_ends_at_its_expiry)
{
    devices_start(1);
    const struct device terms = {.expiry_s = 2};
    cluster_disconnect(devices_open(0, terms));
    cluster_wait_ms(1900);
    cluster_disconnect(devices_resume(0, terms));
    cluster_wait_ms(2020);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 0);
    (void)devices_open(0, terms);
}

Test(names, the_expiry_is_limited_by_the_node)
{
    cluster_nodes[0].config.session_expiry_max_ms = 1000;
    devices_start(1);
    cluster_disconnect(devices_open(0, (struct device){.expiry_s = UINT32_MAX}));
    cluster_wait_ms(1001);
    (void)devices_open(0, DURABLE());
}

Test(names, goodbye_ends_a_session_unless_it_detaches)
{
    devices_start(1);
    devices_goodbye(devices_open(0, DURABLE()), (struct client_goodbye){.detach = true});
    devices_goodbye(devices_resume(0, DURABLE()), (struct client_goodbye){0});
    devices_goodbye(devices_open(0, DURABLE()),
                    (struct client_goodbye){.detach = true, .expiry_s = 1});
    cluster_wait_ms(1001);
    (void)devices_open(0, DURABLE());
}

Test(names, a_fresh_login_discards_the_session_on_any_node)
{
    devices_start(2);
    uint32_t old = devices_subscriber(0, 1), publisher = emitters_open(0);
    devices_emit(publisher, 1, "old");
    uint32_t device = devices_open(1, DURABLE(.is_fresh = true));
    cr_assert_eq(devices_closed(old), CLOSE_REASON_REPLACED);
    devices_emit(publisher, 1, "unwanted");
    EXPECT(device, "");
}

Test(names, principals_have_separate_names)
{
    cluster_nodes[0].config.auth_chain = cluster_nodes[1].config.auth_chain = "jwt";
    devices_start(2);
    uint32_t first = devices_open(0, DURABLE(.principal = "ann"));
    (void)devices_open(1, DURABLE(.principal = "bob"));
    cr_assert_eq(devices_closed(first), 0);
}

Test(names, of_two_simultaneous_logins_one_remains)
{
    devices_start(3);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    cluster_hold(2, 1, CHANNEL_FORWARD);
    uint32_t first = devices_hello(1, DURABLE(.is_fresh = true));
    uint32_t second = devices_hello(2, DURABLE(.is_fresh = true));
    cluster_wait_ms(10);
    cluster_nodes[1].waits_to[2] = cluster_nodes[2].waits_to[1] = 0;
    cluster_release();
    cluster_wait_ms(500);
    cr_assert_eq(devices_closed(first) + devices_closed(second), CLOSE_REASON_REPLACED);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0);
}

Test(names, a_session_moves_back_and_forth_without_a_gap_or_a_repeat)
{
    devices_start(3);
    uint32_t device = devices_subscriber(0, 1), publisher = emitters_open(2);
    for (uint32_t move = 1; move <= 2; move++) {
        uint32_t old = device;
        EMIT(publisher, "jobs/a", "1", .delivery = 1);
        device = devices_hello(move % 2, DURABLE());
        EMIT(publisher, "jobs/a", "2", .delivery = 1);
        cluster_wait_ms(1);
        EMIT(publisher, "jobs/a", "3", .delivery = 1);
        cr_assert_str_eq(devices_answer(device), "resumed");
        cluster_wait_ms(50);
        cr_assert_eq(devices_closed(old), CLOSE_REASON_REPLACED);
        EXPECT(publisher, "ok ok ok");
        EXPECT_VALUES(device, "1 2 3");
        emitters_ack(device, (struct emit_ack){.position = 3 * move - 2, .more = 2});
    }
}

Test(names, a_publisher_waits_for_a_session_that_has_moved_behind_a_broken_link)
{
    devices_start(3);
    (void)devices_subscriber(0, 1);
    uint32_t publisher = emitters_open(2);
    cluster_break_forward(1, 2);
    cluster_break_forward(2, 1);
    uint32_t device = devices_resume(1, DURABLE());
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_wait_ms(1500);
    EXPECT(publisher, "");
    cluster_mend_forward(1, 2);
    cluster_mend_forward(2, 1);
    cluster_wait_ms(1500);
    EXPECT(publisher, "ok");
    EXPECT_VALUES(device, "1");
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0);
}

Test(names, no_message_overtakes_one_whose_refusal_the_client_may_have_missed)
{
    devices_start(2);
    uint32_t device = devices_subscriber(1, 1), publisher = devices_open(0, DURABLE(.name = "p"));
    cluster_break_forward(0, 1);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_wait_ms(4000);
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    cluster_wait_ms(1100);
    cluster_mend_forward(0, 1);
    cluster_wait_ms(1000);
    EXPECT(publisher, "CLUSTER_ROUTING CLUSTER_ROUTING");
    devices_emit(publisher, 1, "3");
    EXPECT_VALUES(device, "3");
}

Test(names, no_message_overtakes_the_refused_one_that_it_names)
{
    devices_start(2);
    uint32_t device = devices_subscriber(1, 1), publisher = emitters_open(0);
    EMIT(publisher, "jobs/a", "1", .delivery = 1, .seq = 1);
    cluster_wait_ms(100);
    EMIT(publisher, "jobs/a", "3", .delivery = 1, .seq = 3, .after = 2);
    cluster_wait_ms(100);
    EXPECT(publisher, "ok CLUSTER_ROUTING");
    EMIT(publisher, "jobs/a", "2", .delivery = 1, .seq = 2);
    EMIT(publisher, "jobs/a", "3", .delivery = 1, .seq = 3, .after = 2);
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "1 2 3");
}

Test(names, a_login_is_refused_while_the_live_host_is_unreachable)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(1, 1));
    cluster_break_forward(2, 1);
    cr_assert_str_eq(devices_answer(devices_hello(2, DURABLE())), "CLUSTER_ROUTING");
    (void)devices_resume(0, DURABLE());
}

Test(names, a_full_offline_inbox_drops_the_newest_and_affects_no_other)
{
    cluster_nodes[0].config.inbox_messages = 2;
    devices_start(1);
    cluster_disconnect(devices_subscriber(0, 1));
    uint32_t publisher = emitters_open(0), other = emitters_open(0);
    SUBSCRIBE(other, "jobs/+", .delivery = 0);
    devices_emit(publisher, 1, "1");
    devices_emit(publisher, 1, "2");
    EMIT(publisher, "jobs/a", "3", .delivery = 1);
    EXPECT(publisher, "ok-1");
    cr_assert_eq(cluster_count(0, COUNTER_emit_dropped_inbox), 1);
    EXPECT_VALUES(other, "1 2 3");
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1 2");
}

Test(names, handlers_end_with_the_connection)
{
    devices_start(1);
    uint32_t device = devices_open(0, DURABLE()), caller = emitters_open(0);
    cluster_register(device, "pump/start");
    cluster_disconnect(device);
    (void)devices_resume(0, DURABLE());
    cluster_request(caller, 5, "pump/start", "{}");
    cr_assert_eq(cluster_outcome(caller, 5), ERROR_NO_HANDLER);
}

Test(names, group_messages_of_an_offline_member_go_to_one_that_connects_later)
{
    devices_start(2);
    uint32_t device = devices_open(0, DURABLE()), publisher = emitters_open(0);
    SUBSCRIBE(device, "jobs/+", .delivery = 1, .group = span_text("workers"));
    cluster_disconnect(device);
    devices_emit(publisher, 1, "1");
    uint32_t other = emitters_open(1);
    SUBSCRIBE(other, "jobs/+", .delivery = 1, .group = span_text("workers"));
    cluster_wait_ms(1100);
    EXPECT_VALUES(other, "1");
    EXPECT_VALUES(devices_resume(0, DURABLE()), "");
}

Test(names, a_handover_that_is_late_still_waits_for_the_messages_of_its_group)
{
    devices_start(3);
    const struct device terms = DURABLE(.has_will = true, .window = 1);
    uint32_t device = devices_open(0, terms), publisher = emitters_open(0);
    SUBSCRIBE(device, "jobs/+", .delivery = 2, .group = span_text("workers"));
    devices_emit(publisher, 2, "1");
    devices_emit(publisher, 2, "2");
    uint32_t other = emitters_open(2);
    SUBSCRIBE(other, "jobs/+", .delivery = 2, .group = span_text("workers"));
    (void)devices_witness(2);
    cluster_hold(2, 0, CHANNEL_FORWARD);
    device = devices_hello(1, DURABLE());
    cluster_wait_ms(8000); /* of which it waits 7 s for its will */
    cluster_nodes[2].waits_to[0] = 0;
    cluster_release();
    cr_assert_str_eq(devices_answer(device), "resumed");
    cluster_wait_ms(100);
    EXPECT_VALUES(other, "2");
    EXPECT_VALUES(device, "1");
}

Test(names, a_frozen_member_delays_a_fresh_login_and_its_subscriptions_only_once)
{
    devices_start(3);
    cluster_stop(2);
    uint64_t began_ns = cluster_now_ns;
    uint32_t device = devices_open(0, (struct device){.is_fresh = true});
    for (int i = 0; i < 10; i++)
        SUBSCRIBE(device, "jobs/+", .delivery = 0);
    cr_assert_lt(cluster_now_ns - began_ns, 1400 * MS_NS);
}

Test(names, a_session_stays_discarded_after_a_brief_fresh_login_that_could_not_reach_it)
{
    devices_start(2);
    (void)devices_subscriber(1, 1);
    cluster_stop(1);
    devices_goodbye(devices_open(0, (struct device){.is_fresh = true}), (struct client_goodbye){0});
    cr_assert_str_eq(devices_answer(devices_hello(0, DURABLE())), "new");
}

Test(names, level_0_does_not_wait_behind_welcome_unless_the_client_has_subscribed_meanwhile)
{
    devices_start(3);
    uint32_t publisher = emitters_open(0);
    cluster_disconnect(devices_subscriber(0, 1));
    cluster_hold(2, 0, CHANNEL_FORWARD);
    uint32_t device = devices_hello(0, DURABLE());
    cluster_wait_ms(20);
    EMIT(publisher, "jobs/a", "early", .ttl_ms = 1000);
    emitters_request(device, KIND_SUBSCRIBE, (struct subscription){.selector = span_text("x")});
    EMIT(publisher, "x", "subscribed", .delivery = 0);
    cr_assert_eq(cluster_letters(device, KIND_WELCOME), 0);
    cr_assert_str_eq(devices_answer(device), "resumed");
    EMIT(publisher, "jobs/a", "late", .delivery = 0);
    EXPECT_VALUES(device, "subscribed late");
}

Test(names, an_ended_session_from_a_fast_clock_does_not_replace_the_next_one)
{
    cluster_nodes[0].config.copies_number = 2;
    devices_start(3);
    cluster_wall_ms += 60000;
    uint32_t device = devices_open(0, (struct device){.is_fresh = true, .has_will = true});
    cluster_wall_ms -= 60000;
    devices_await_replicas();
    cluster_hold(0, 1, CHANNEL_FORWARD); /* so node 1 keeps its replica */
    devices_goodbye(device, (struct client_goodbye){0});
    device = devices_open(2, DURABLE());
    cluster_crash(0);
    cluster_wait_ms(6000);
    cr_assert_eq(devices_closed(device), 0);
}
