/* test_hint_queues.c - messages for a session whose only node is cut off. */
#include "mesh/durable/named.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"

enum { FAR = 2 };

static uint32_t publisher;

static void begin(void)
{
    devices_begin();
    cluster_nodes[FAR].config.copies_number = 0;
}

TestSuite(hint_queues, .init = begin, .fini = cluster_end);

/* Leaves the message "1" in the session's inbox, and cuts its node off. */
static void lose_session(void)
{
    devices_start(3);
    cluster_disconnect(devices_subscriber(FAR, 2));
    publisher = emitters_open(1);
    devices_emit(publisher, 2, "1");
    cluster_cut_off(FAR);
    cluster_wait_ms(20000);
}

static void heal(void)
{
    cluster_heal(FAR);
    cluster_wait_ms(15000);
    cr_assert_eq(devices_total(COUNTER_hints), 0);
}

static void expect_resumed(const char *expected)
{
    uint32_t device = devices_resume(0, DURABLE());
    cluster_wait_ms(100);
    EXPECT_VALUES(device, expected);
}

Test(hint_queues, outlast_the_time_for_which_a_lost_shard_is_otherwise_kept)
{
    lose_session();
    devices_emit(publisher, 2, "2");
    cluster_wait_ms(11 * 60000);
    devices_emit(emitters_open(1), 2, "3");
    cr_assert_eq(devices_total(COUNTER_hints), 2);
    heal();
    expect_resumed("1 2 3");
}

Test(hint_queues, are_acknowledged_only_when_their_replica_has_them)
{
    lose_session();
    cluster_hold(1, 0, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    cluster_wait_ms(500);
    EXPECT(publisher, "");
    cluster_nodes[1].waits_to[0] = 0;
    cluster_release();
    devices_await(publisher, KIND_EMITTED);
}

Test(hint_queues, survive_their_node_whose_successor_pulls_the_subscriptions)
{
    lose_session();
    devices_emit(publisher, 2, "2");
    devices_restart(1, 0);
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_count(0, COUNTER_hints), 1);
    devices_emit(emitters_open(1), 2, "2");
    heal();
    expect_resumed("1 2 2");
}

Test(hint_queues, do_not_multiply_when_their_node_is_declared_dead_repeatedly)
{
    lose_session();
    devices_emit(publisher, 2, "2");
    for (int i = 0; i < 3; i++) {
        cluster_cut_off(1);
        cluster_wait_ms(15000);
        cluster_heal(1);
        cluster_wait_ms(15000);
        cr_assert_eq(devices_total(COUNTER_hints), 2);
    }
    heal();
    expect_resumed("1 2");
}

Test(hint_queues, go_to_a_new_session_which_later_gets_the_old_inbox_wherever_it_is)
{
    lose_session();
    devices_emit(publisher, 2, "2");
    uint32_t device = devices_open(0, DURABLE());
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "2");
    SUBSCRIBE(device, "jobs/+", .delivery = 2);
    devices_emit(publisher, 2, "3");
    cluster_disconnect(devices_resume(1, DURABLE()));
    devices_emit(publisher, 2, "4");
    heal();
    expect_resumed("2 3 4 1");
}

Test(hint_queues, go_to_a_new_session_that_stays_new_until_its_client_is_welcomed)
{
    lose_session();
    devices_emit(publisher, 2, "2");
    cluster_hold(0, 1, CHANNEL_FORWARD);
    uint32_t device = devices_hello(0, DURABLE());
    for (int ms = 0; ms < 10000 && cluster_count(0, COUNTER_sessions_unreplicated) == 0; ms++)
        cluster_wait_ms(1);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_unreplicated), 1, "the session is open");
    cr_assert_eq(cluster_letters(device, KIND_WELCOME), 0);
    cluster_disconnect(device);
    cluster_heal(FAR); /* before the publisher's node learns of the new session */
    cluster_nodes[0].waits_to[1] = 0;
    cluster_release();
    heal();
    cluster_disconnect(devices_open(1, DURABLE()));
    expect_resumed("1 2");
}

Test(hint_queues, are_discarded_by_a_fresh_login)
{
    lose_session();
    devices_emit(publisher, 2, "2");
    cluster_disconnect(devices_open(0, DURABLE(.is_fresh = true)));
    devices_emit(publisher, 2, "3");
    heal();
    expect_resumed("");
    cr_assert_eq(devices_total(COUNTER_hints_dropped), 0);
}

Test(hint_queues, a_fresh_login_does_not_discard_a_session_that_is_opened_later)
{
    devices_start(3);
    cluster_disconnect(devices_open(FAR, DURABLE(.is_fresh = true)));
    cluster_cut_off(FAR);
    cluster_wait_ms(20000);
    cluster_disconnect(devices_subscriber(0, 2));
    devices_emit(emitters_open(1), 2, "1");
    cluster_wait_ms(1000);
    uint32_t device = devices_resume(FAR, DURABLE());
    heal();
    EXPECT_VALUES(device, "1");
}

Test(hint_queues, are_counted_and_logged_when_the_window_ends)
{
    cluster_nodes[1].config.hint_window_ms = 40000;
    lose_session();
    devices_emit(publisher, 2, "2");
    cluster_wait_ms(40000);
    cr_assert_eq(devices_total(COUNTER_hints_dropped), 1);
    cr_assert(cluster_heard(1, NOTICE_HINTS_DROPPED));
    heal();
    expect_resumed("1");
}

Test(hint_queues, can_be_disabled_and_the_publisher_learns_of_the_drop)
{
    cluster_nodes[1].config.hint_window_ms = 0;
    lose_session();
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    EXPECT(publisher, "ok-1");
    cr_assert(cluster_heard(1, NOTICE_HINTS_DROPPED));
}

Test(hint_queues, of_a_group_go_to_the_next_member_that_appears)
{
    devices_start(3);
    uint32_t far = devices_open(FAR, DURABLE()), near = emitters_open(0);
    SUBSCRIBE(far, "jobs/+", .delivery = 1, .group = span_text("workers"));
    cluster_cut_off(FAR);
    cluster_wait_ms(45000);
    devices_emit(emitters_open(1), 1, "1");
    cr_assert_eq(devices_total(COUNTER_hints), 1);
    SUBSCRIBE(near, "jobs/+", .delivery = 1, .group = span_text("workers"));
    cluster_wait_ms(1000);
    EXPECT_VALUES(near, "1");
    cr_assert_eq(devices_total(COUNTER_hints), 0);
}

Test(hint_queues, resume_in_slices_beyond_the_size_of_the_window)
{
    cluster_nodes[1].config.emit_window = 256;
    lose_session();
    for (int i = 0; i < 3000; i++) {
        if (i % 500 == 0) /* the test's clients give no credit */
            publisher = emitters_open(1);
        devices_emit(publisher, 1, "2");
    }
    heal();
    cr_assert_eq(cluster_count(FAR, COUNTER_inbox_messages), 3001);
    cr_assert_eq(devices_total(COUNTER_inbox_messages), 3001);
}

Test(hint_queues, are_not_needed_for_a_copy_whose_client_is_across_the_partition)
{
    devices_start(2);
    uint32_t device = devices_open(1, (struct device){.expiry_s = 5});
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_stop(1);
    devices_await_adoption(1);
    cluster_wait_ms(20000);
    devices_emit(emitters_open(0), 1, "1");
    cluster_go_on(1, true);
    cluster_wait_ms(10000);
    EXPECT_VALUES(device, "1");
}

Test(hint_queues, that_no_member_has_room_for_are_reported_by_a_drain)
{
    cluster_nodes[0].config.hint_memory_max = 1;
    cluster_nodes[1].config.drain_limit_ms = 5000;
    lose_session();
    devices_emit(publisher, 1, "2");
    cluster_wait_ms(500);
    devices_emit(publisher, 1, "3");
    cr_assert_eq(cluster_count(0, COUNTER_copies_refused), 1);
    const struct mesh_input drain = {.type = MESH_DRAIN,
                                     .now_ns = cluster_now_ns,
                                     .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS};
    mesh_receive(cluster_nodes[1].mesh, &drain);
    cluster_wait_ms(30000);
    cr_assert(cluster_nodes[1].is_stopped && cluster_heard(1, NOTICE_HINTS_DROPPED));
}

/* Cuts node 0 off, and moves the session from node 1 to FAR. Only node 1 then returns. */
static void begin_partial_return(uint32_t expiry_s)
{
    const struct device terms = {.expiry_s = expiry_s};
    devices_start(3);
    uint32_t device = devices_open(1, terms);
    SUBSCRIBE(device, "jobs/+", .delivery = 2);
    cluster_cut_off(0);
    cluster_wait_ms(20000);
    devices_emit(emitters_open(0), 2, "1");
    (void)devices_resume(FAR, terms);
    cluster_wait_ms(1000);
    cluster_cut_off(FAR);
    cluster_wait_ms(20000);
    cluster_heal(0);
}

static void move_behind_partition(uint32_t expiry_s)
{
    begin_partial_return(expiry_s);
    cluster_wait_ms(60000);
    devices_emit(emitters_open(0), 2, "2");
}

Test(hint_queues, are_kept_for_a_session_whose_new_host_returns_late)
{
    cluster_nodes[1].config.copies_number = 0;
    move_behind_partition(DEVICES_HOUR_S);
    cr_assert_eq(cluster_count(0, COUNTER_hints), 2);
    heal();
    expect_resumed("1 2");
}

Test(hint_queues, are_kept_if_the_only_node_that_knows_the_new_host_is_lost_again)
{
    cluster_nodes[1].config.copies_number = 0;
    begin_partial_return(DEVICES_HOUR_S);
    cluster_cut_off(1);                     /* node 0 has its log, but not yet that of FAR */
    devices_emit(emitters_open(0), 1, "2"); /* no subscription matches it during the pause */
    cluster_wait_ms(60000);
    devices_emit(emitters_open(0), 2, "3");
    cr_assert_eq(cluster_count(0, COUNTER_hints), 3);
    cluster_heal(FAR);
    cluster_wait_ms(15000);
    cr_assert_eq(cluster_count(0, COUNTER_hints), 0);
    expect_resumed("1 2 3");
}

Test(hint_queues, are_not_needed_for_a_copy_whose_original_has_moved_on)
{
    cluster_nodes[1].config.copies_number = 2;
    move_behind_partition(30);
    heal();
    expect_resumed("1 2");
}

Test(hint_queues, cannot_replace_the_answer_of_a_returning_member)
{
    cluster_keep_all_in();
    cluster_nodes[1].config.emit_timeout_ms = 14000;
    lose_session();
    cluster_hold(FAR, 0, CHANNEL_FORWARD);
    cluster_hold(FAR, 1, CHANNEL_FORWARD);
    cluster_heal(FAR);
    cluster_wait_ms(20000);
    publisher = emitters_open(1);
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    devices_await(publisher, KIND_ERROR);
    cr_assert_eq(cluster_count(1, COUNTER_emit_timeouts), 1);

    cluster_nodes[FAR].waits_to[0] = 0; /* node 0 can now answer for it */
    cluster_release();
    cluster_wait_ms(20000);
    devices_emit(emitters_open(1), 1, "3");
}

/* A barrier that skips a silent member can also skip one that is only late. */
Test(hint_queues, a_late_member_does_not_hide_the_copy_of_a_silent_one)
{
    cluster_nodes[0].config.copies_number = 0;
    devices_start(3);
    uint32_t device = devices_open(0, (struct device){.expiry_s = 1}), slot = 0;
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    struct durable *durable = cluster_nodes[0].mesh->services->durable;
    struct named *named = slots_next(&durable->table.named, &slot);
    cluster_cut_off(FAR);
    for (uint32_t node = FAR; node > 0; node--)
        named_note_absent_copy(durable, named,
                               cluster_nodes[node].mesh->services->durable->env.context->instance);
    cluster_wait_ms(20000);
    cluster_disconnect(device);
    devices_emit(emitters_open(0), 1, "1");
    cluster_wait_ms(20000);
    expect_resumed("1");
}

/* A session accepts other publishers' messages as soon as its move ends. Each end of the move
 * meets another phase of the sweep, which would deliver the hints too, but up to 250 ms later. */
Test(hint_queues, that_a_moving_session_has_refused_follow_it_at_once)
{
    for (uint64_t delay_ms = 0; delay_ms <= 200; delay_ms += 100) {
        devices_start(3);
        cluster_disconnect(devices_subscriber(0, 1));
        publisher = emitters_open(1);
        cluster_hold(1, 0, CHANNEL_FORWARD);
        EMIT(publisher, "jobs/a", "1", .delivery = 1);
        cluster_wait_ms(11000);
        cr_assert_eq(cluster_count(1, COUNTER_hints), 1);
        cluster_hold(0, FAR, CHANNEL_FORWARD);
        uint32_t device = devices_hello(FAR, DURABLE());
        cluster_nodes[1].waits_to[0] = 0;
        cluster_release();
        cluster_wait_ms(50 + delay_ms);
        cr_assert_eq(cluster_count(1, COUNTER_hints), 1);
        cluster_release_all();
        cluster_wait_ms(20);
        EXPECT_VALUES(device, "1");
        cluster_end();
        begin();
    }
}
