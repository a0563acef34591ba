/* test_merge_group_messages.c - a group's message that went to the losing one of two sessions. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(merged_groups, .init = devices_begin, .fini = cluster_end);

/* A client has a session on each side of a partition. When that ends, the publisher's node learns
 * of both before node 0 learns of the newer one. A group's message goes to the older session, and
 * the publisher's next message raises the mark of the newer one above it. */
static uint32_t split_messages(uint32_t copies)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = copies;
    devices_start(3);
    uint32_t publisher = emitters_open(2);
    cluster_cut_off(1);
    cluster_wait_ms(15000);
    uint32_t older = devices_open(0, DURABLE());
    SUBSCRIBE(older, "jobs/+", .group = span_text("workers"), .delivery = 2);
    cluster_disconnect(older);
    cluster_wait_ms(100);
    uint32_t device = devices_open(1, DURABLE());
    SUBSCRIBE(device, "news", .delivery = 1);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_heal(1);
    cluster_wait_ms(30);
    EMIT(publisher, "news", "1", .delivery = 1);
    EMIT(publisher, "jobs/a", "job", .delivery = 2, .key = 7);
    EMIT(publisher, "news", "2", .delivery = 1);
    EXPECT(publisher, "ok ok ok");
    EXPECT_VALUES(device, "1 2");
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 0);
    return device;
}

Test(merged_groups, a_level_2_message_survives_although_the_winners_mark_has_passed_it)
{
    uint32_t device = split_messages(0);
    cluster_release_all();
    cluster_wait_ms(15000);
    EXPECT_VALUES(device, "job");
}

Test(merged_groups, the_losers_replica_does_not_repeat_it)
{
    uint32_t device = split_messages(1);
    cluster_hold(0, 2, CHANNEL_FORWARD); /* the replica never learns of the merge */
    cluster_nodes[1].waits_to[0] = 0;
    cluster_release();
    cluster_wait_ms(1000);
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 1);
    cluster_crash(0);
    cluster_wait_ms(20000);
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 2);
    EXPECT_VALUES(device, "job");
}

/* The host refuses a message because the inbox is full, and is cut off before it can say so. The
 * publisher's node then delivers it to the adopted copy. The host's mark has passed the message,
 * but must not make the merge skip it. */
Test(merged_groups, a_message_that_the_winner_had_refused_survives)
{
    cluster_nodes[1].config.inbox_messages = 1;
    devices_start(2);
    uint32_t publisher = emitters_open(0), device = devices_open(1, DURABLE());
    SUBSCRIBE(device, "jobs/+", .group = span_text("workers"), .delivery = 2);
    SUBSCRIBE(device, "news", .delivery = 1);
    EMIT(publisher, "news", "1", .delivery = 1);
    EXPECT(publisher, "ok");
    EXPECT_VALUES(device, "1");
    cluster_hold(1, 0, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "job", .delivery = 2, .key = 7);
    cluster_cut_off(1);
    cluster_drop_held();
    devices_await_adoption(1);
    devices_await(publisher, KIND_EMITTED);
    emitters_ack(device, (struct emit_ack){.position = 1});
    cluster_wait_ms(15000);

    cluster_heal(1);
    cluster_wait_ms(15000);
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 1);
    EXPECT_VALUES(device, "job");
}

/* Both copies have the job, at different positions. The other copy's position 2 is empty, which
 * must not be taken to mean that it has passed the job on. */
Test(merged_groups, a_message_that_both_copies_have_at_different_positions_survives)
{
    devices_start(2);
    uint32_t publisher = emitters_open(0), device = devices_open(1, DURABLE(.window = 1));
    SUBSCRIBE(device, "jobs/+", .group = span_text("workers"), .delivery = 2);
    SUBSCRIBE(device, "news", .delivery = 1);
    SUBSCRIBE(device, "extra", .delivery = 1);
    EMIT(publisher, "news", "1", .delivery = 1);
    devices_await_replicas();
    cluster_hold(1, 0, CHANNEL_FORWARD);
    emitters_request(device, KIND_UNSUBSCRIBE,
                     (struct subscription){.selector = span_text("extra")});
    EMIT(publisher, "extra", "2", .delivery = 1);
    EMIT(publisher, "jobs/a", "job", .delivery = 2, .key = 7);
    cluster_cut_off(1);
    cluster_drop_held();
    cluster_disconnect(device);
    devices_await_adoption(1);
    cluster_wait_ms(15000);
    device = devices_resume(0, DURABLE(.window = 2));
    EXPECT_VALUES(device, "1 2");
    emitters_ack(device, (struct emit_ack){.position = 2});
    cluster_disconnect(device);
    cluster_wait_ms(100);
    device = devices_resume(1, DURABLE(.window = 1));
    EXPECT_VALUES(device, "1");

    cluster_heal(1);
    cluster_wait_ms(15000);
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 1);
    emitters_ack(device, (struct emit_ack){.position = 1});
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "job");
}

/* A node crashes while a job is passing between two of its members. Both adopted sessions have the
 * job, and pass it to the third member. */
Test(merged_groups, a_member_does_not_take_a_job_that_it_still_holds)
{
    uint32_t members[3];
    devices_start(2);
    uint32_t publisher = emitters_open(1);
    for (uint32_t i = 0; i < 3; i++)
        members[i] = devices_open(i / 2, DURABLE(.name = (const char *[]){"a", "b", "c"}[i]));
    SUBSCRIBE(members[0], "jobs/+", .group = span_text("workers"), .delivery = 1);
    devices_emit(publisher, 1, "job");
    SUBSCRIBE(members[1], "jobs/+", .group = span_text("workers"), .delivery = 1);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_disconnect(members[0]);
    cluster_wait_ms(10);
    cluster_crash(0);
    cluster_drop_held();
    devices_await_adoption(2);
    SUBSCRIBE(members[2], "jobs/+", .group = span_text("workers"), .delivery = 1);
    cluster_wait_ms(5000);
    cr_assert_geq(cluster_count(1, COUNTER_emit_reassigned), 2);
    EXPECT_VALUES(members[2], "job");
}
