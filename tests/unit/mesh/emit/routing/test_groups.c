/* test_groups.c - each message goes to one member of a group, and to another if that one fails. */
#include "tests/unit/mesh/emit/emitters.h"

static const struct mesh_permission all[] = {{"*", "*"}};
static const struct mesh_permission narrow[] = {{"*", "read_topic:jobs/open"}};
static uint32_t publisher, first, second;

#define JOIN(client) SUBSCRIBE(client, "jobs/+", .group = span_text("workers"), .delivery = 2)

static void set_up(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.inbox_messages = 4;
    pubsub_open();
    publisher = emitters_open(0);
    first = emitters_open_as(1, (struct client_hello){.window = 2, .reconnect_ms = 10000});
    second = emitters_open(2);
    JOIN(first);
}

TestSuite(groups, .init = set_up, .fini = cluster_end);

static void set_permissions(uint32_t client, const struct mesh_permission *permissions)
{
    cluster_nodes[cluster_clients[client].node].config.permissions = permissions;
    cluster_tell(client, MESH_RECONFIGURED);
    cluster_wait_ms(10);
}

Test(groups, members_take_turns_beside_other_subscriptions)
{
    JOIN(second);
    SUBSCRIBE(second, "jobs/+", .delivery = 0);
    EMIT(publisher, "jobs/a", "1", .delivery = 0);
    EMIT(publisher, "jobs/a", "2", .delivery = 0);
    EMIT(publisher, "jobs/a", "3", .delivery = 1);
    EMIT(publisher, "jobs/a", "4", .delivery = 1);
    cr_assert_eq(pubsub_set(publisher, "jobs/a", "5").code, ERROR_OK);
    EXPECT(first, "jobs/a=1+group jobs/a=3/1@1+group");
    EXPECT(second, "jobs/a=1 jobs/a=2 jobs/a=2+group jobs/a=3 jobs/a=4/1@1+group jobs/a=4 "
                   "jobs/a:=5");
}

/* Leaves `first` with a sent message of each level, and an unsent one of level 2. */
static void fill_first(void)
{
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    EMIT(publisher, "jobs/a", "2", .delivery = 2);
    EMIT(publisher, "jobs/a", "3", .delivery = 2);
    EXPECT(first, "jobs/a=1/1@1+group jobs/a=2/2@2+group");
    JOIN(second);
}

static void expect_passed_on(uint64_t left)
{
    cluster_wait_ms(10);
    EXPECT(second, "jobs/a=1/1@1+group jobs/a=3/2@2+group");
    cr_assert_eq(cluster_count(1, COUNTER_inbox_messages), left);
}

Test(groups, a_disconnected_member_keeps_only_sent_level_2_messages)
{
    fill_first();
    cluster_disconnect(first);
    expect_passed_on(1);
    EMIT(publisher, "jobs/a", "4", .delivery = 1);
    EMIT(publisher, "jobs/a", "5", .delivery = 1);
    EXPECT(second, "jobs/a=4/1@3+group jobs/a=5/1@4+group");
}

Test(groups, so_does_one_that_unsubscribes)
{
    fill_first();
    emitters_request(
        first, KIND_UNSUBSCRIBE,
        (struct subscription){.selector = span_text("jobs/+"), .group = span_text("workers")});
    expect_passed_on(2); /* the level 1 message still counts toward its window */
    emitters_ack(first, (struct emit_ack){.position = 1});
    cr_assert_eq(cluster_count(1, COUNTER_inbox_messages), 1);
}

Test(groups, a_member_that_joins_later_gets_the_jobs_of_a_disconnected_one)
{
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_wait_ms(2000);
    cluster_disconnect(first);
    cluster_wait_ms(2000);
    JOIN(second);
    cluster_wait_ms(500);
    EXPECT(second, "jobs/a=1/1@1+group");
}

static void close_first(void)
{
    cluster_say(first, KIND_GOODBYE, 0, &client_goodbye_schema,
                &(struct client_goodbye){.reason = CLOSE_REASON_CLOSED_BY_CLIENT},
                (struct span){0});
}

Test(groups, a_declined_level_2_message_goes_to_another_member_once)
{
    const struct emit_ack rest = {
        .position = 1, .more = UINT16_MAX, .is_received = true, .is_declined = true};
    fill_first();
    emitters_ack(first, rest);
    emitters_ack(first, rest);
    close_first();
    cluster_wait_ms(10);
    EXPECT(second, "jobs/a=2/2@1+group jobs/a=1/1@2+group jobs/a=3/2@3+group");
    cr_assert_eq(cluster_count(1, COUNTER_emit_unreached), 0);
}

Test(groups, a_level_2_message_that_ends_with_its_member_is_counted_and_logged)
{
    fill_first();
    close_first();
    expect_passed_on(0);
    cr_assert_eq(cluster_count(1, COUNTER_emit_unreached), 1);
    cr_assert(cluster_heard(1, NOTICE_MESSAGES_ABANDONED));
}

Test(groups, a_member_that_may_not_read_everything_is_suspended)
{
    fill_first();
    set_permissions(first, narrow);
    EXPECT(second, "jobs/a=3/2@1+group");
    EMIT(publisher, "jobs/open", "4", .delivery = 0);
    EMIT(publisher, "jobs/open", "5", .delivery = 0);
    EXPECT(second, "jobs/open=4+group jobs/open=5+group");
    emitters_request(
        first, KIND_SUBSCRIBE,
        (struct subscription){.selector = span_text("jobs/+"), .group = span_text("g")});
    EXPECT(first, "ACCESS_DENIED");

    set_permissions(first, all);
    EMIT(publisher, "jobs/a", "6", .delivery = 0);
    EMIT(publisher, "jobs/a", "7", .delivery = 0);
    EXPECT(first, "jobs/+-1 jobs/a=7+group");
}

Test(groups, a_revoked_permission_stops_what_waits_in_the_inbox)
{
    SUBSCRIBE(first, "other", .delivery = 1);
    for (int i = 0; i < 4; i++)
        EMIT(publisher, "other", "", .delivery = 1);
    cluster_forget(first);
    set_permissions(first, narrow);
    emitters_ack(first, (struct emit_ack){.position = 1, .more = 1});
    EXPECT(first, "");
    cr_assert_eq(cluster_count(1, COUNTER_emit_denied), 2);
}

Test(groups, a_full_member_is_skipped_and_a_full_group_drops)
{
    for (int i = 0; i < 5; i++)
        EMIT(publisher, "jobs/a", "", .delivery = 1);
    EXPECT(publisher, "ok ok ok ok ok-1");
    JOIN(second);
    cluster_wait_ms(200);
    EMIT(publisher, "jobs/a", "1", .delivery = 2);
    EMIT(publisher, "jobs/a", "2", .delivery = 2);
    EXPECT(publisher, "ok ok");
    EXPECT(second, "jobs/a=1/2@1+group jobs/a=2/2@2+group");
}

Test(groups, a_member_learns_of_what_its_full_group_has_dropped)
{
    for (int i = 0; i < 6; i++)
        EMIT(publisher, "jobs/a", "", .delivery = (uint8_t)(1 + i % 2));
    EXPECT(publisher, "ok ok ok ok ok-1 ok-1");
    cluster_wait_ms(200);
    EXPECT(first, "jobs/a=/1@1+group jobs/a=/2@2+group jobs/a-2");
    cr_assert(cluster_heard(1, NOTICE_INBOX_FULL));
    cr_assert_eq(cluster_count(0, COUNTER_emit_dropped_inbox) +
                     cluster_count(1, COUNTER_emit_dropped_inbox),
                 2);
}

Test(groups, a_message_for_a_member_that_has_just_ended_goes_to_another)
{
    JOIN(second);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 2);
    close_first();
    cluster_nodes[0].waits_to[1] = 0;
    cluster_release();
    cluster_wait_ms(20);
    EXPECT(second, "jobs/a=1/2@1+group");
    EXPECT(publisher, "ok");
}

Test(groups, after_a_node_is_lost_only_level_1_goes_to_another_member)
{
    cluster_hold(0, 1, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    EMIT(publisher, "jobs/a", "2", .delivery = 2);
    JOIN(second);
    cluster_crash(1);
    cluster_wait_ms(20000);
    EXPECT(second, "jobs/a=1/1@1+group");
    EXPECT(publisher, "ok ok");
    cr_assert_eq(cluster_count(0, COUNTER_emit_unreached), 1);
}

Test(groups, a_member_on_a_suspected_node_gets_jobs_only_if_there_is_no_other)
{
    SUBSCRIBE(first, "own", .group = span_text("workers"), .delivery = 2);
    JOIN(second);
    cluster_stop(1);
    for (int ms = 0; cluster_count(0, COUNTER_suspicions) == 0; ms += 10) {
        cr_assert_lt(ms, 5000);
        cluster_wait_ms(10);
    }
    EMIT(publisher, "jobs/a", "1", .delivery = 2);
    EMIT(publisher, "jobs/a", "2", .delivery = 2);
    EXPECT(second, "jobs/a=1/2@1+group jobs/a=2/2@2+group");
    EMIT(publisher, "own", "3", .delivery = 2);
    cluster_go_on(1, true);
    cluster_wait_ms(1000);
    EXPECT(first, "own=3/2@1+group");
    EMIT(publisher, "jobs/a", "4", .delivery = 2);
    EMIT(publisher, "jobs/a", "5", .delivery = 2);
    EXPECT(first, "jobs/a=4/2@2+group");
}

Test(groups, nothing_is_sent_to_a_closed_connection_whose_input_is_held)
{
    SUBSCRIBE(second, "other", .delivery = 1);
    cluster_break_forward(1, 2);
    EMIT(first, "other", "held", .delivery = 1);
    cluster_disconnect(first);
    EMIT(publisher, "jobs/a", "1", .delivery = 2);
    uint32_t third = emitters_open(0);
    JOIN(third);
    cluster_mend_forward(1, 2);
    cluster_wait_ms(100);
    EXPECT(second, "other=held/1@1");
    EXPECT(third, "jobs/a=1/2@1+group");
}

Test(groups, messages_on_their_way_to_a_silent_member_leave_the_window_free)
{
    cluster_nodes[1].config.inbox_messages = 100;
    for (char value[] = "1"; value[0] <= '6'; value[0]++)
        EMIT(publisher, "jobs/a", value, .delivery = 1);
    EXPECT(first, "jobs/a=1/1@1+group jobs/a=2/1@2+group");
    JOIN(second);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_count(1, COUNTER_emit_reassigned), 2);
    emitters_ack(first, (struct emit_ack){.position = 1, .more = 1});
    EXPECT(first, "jobs/a=5/1@5+group jobs/a=6/1@6+group");
}
