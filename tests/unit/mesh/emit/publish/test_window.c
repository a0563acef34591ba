/* test_window.c - levels 1 and 2 between nodes, and between a node and its subscriber. */
#include "tests/unit/mesh/emit/emitters.h"

static uint32_t publisher, reader;

static void set_up(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.emit_window = 16;
        cluster_nodes[i].config.emit_timeout_ms = 8000;
        cluster_nodes[i].config.inbox_messages = 4;
    }
    pubsub_open();
    publisher = emitters_open(0);
    reader = emitters_open_as(1, (struct client_hello){.window = 2});
    SUBSCRIBE(reader, "a", .delivery = 2);
}

TestSuite(window, .init = set_up, .fini = cluster_end);

static void stop_holding(uint32_t from, uint32_t to)
{
    cluster_nodes[from].waits_to[to] = 0;
    cluster_release();
}

Test(window, the_inbox_sends_within_the_window_and_drops_beyond_its_limit)
{
    for (char value[] = "1"; value[0] <= '5'; value[0]++)
        EMIT(publisher, "a", value, .delivery = 1);
    EXPECT(publisher, "ok ok ok ok ok-1");
    EXPECT(reader, "a=1/1@1 a=2/1@2");
    cr_assert(cluster_heard(1, NOTICE_INBOX_FULL));

    EMIT(reader, "b", "", .delivery = 1);                   /* answers do not wait for the window */
    emitters_ack(reader, (struct emit_ack){.position = 3}); /* not sent yet */
    emitters_ack(reader, (struct emit_ack){.position = UINT64_MAX, .more = 9});
    emitters_ack(reader, (struct emit_ack){.position = 2});
    EXPECT(reader, "ok a-1 a=3/1@3"); /* MISSED reports the dropped message */
    emitters_ack(reader, (struct emit_ack){.position = 1, .more = 2});
    EXPECT(reader, "a=4/1@4");
    cr_assert_eq(cluster_count(1, COUNTER_inbox_messages), 1);
}

Test(window, level_2_has_two_stages_and_keys)
{
    EMIT(publisher, "a", "1", .delivery = 2, .key = 7);
    EMIT(publisher, "a", "1", .delivery = 2, .key = 7);
    emitters_ack(publisher, (struct emit_ack){.key = 7});
    EMIT(publisher, "a", "2", .delivery = 2, .key = 7);
    EXPECT(publisher, "ok ok ok");
    emitters_ack(reader, (struct emit_ack){.position = 1, .more = 1, .is_received = true});
    EXPECT(reader, "a=1/2@1 a=2/2@2 stub@1 stub@2");
    EMIT(publisher, "a", "3", .delivery = 2);
    EXPECT(reader, "");
    emitters_ack(reader, (struct emit_ack){.position = 1});
    EXPECT(reader, "a=3/2@3");
}

Test(window, a_retry_waits_for_the_first_attempt_even_after_its_timeout)
{
    cluster_hold(1, 0, CHANNEL_FORWARD);
    EMIT(publisher, "a", "1", .delivery = 2, .key = 7);
    cluster_wait_ms(8100);
    EXPECT(publisher, "OUTCOME_UNKNOWN");
    EMIT(publisher, "a", "1", .delivery = 2, .key = 7);
    EXPECT(publisher, "");
    stop_holding(1, 0);
    EXPECT(publisher, "ok");
    EXPECT(reader, "a=1/2@1");
    cr_assert_eq(cluster_count(0, COUNTER_emit_window_messages), 0);
}

Test(window, only_unsent_entries_expire)
{
    for (char value[] = "1"; value[0] <= '4'; value[0]++)
        EMIT(publisher, "a", value, .delivery = 1, .ttl_ms = 1000);
    cluster_wait_ms(1001);
    EMIT(publisher, "a", "5", .delivery = 1); /* it displaces the expired ones */
    EXPECT(publisher, "ok ok ok ok ok");
    emitters_ack(reader, (struct emit_ack){.position = 1, .more = 1});
    EXPECT(reader, "a=1/1@1 a=2/1@2 a=5/1@5");
    cr_assert_eq(cluster_count(1, COUNTER_emit_expired), 2);
}

Test(window, a_link_reset_loses_and_repeats_nothing)
{
    cluster_repeats = true;
    cluster_hold(0, 1, CHANNEL_FORWARD);
    EMIT(publisher, "a", "1", .delivery = 1);
    cluster_clog_forward(0, 1);
    EMIT(publisher, "a", "2", .delivery = 1);
    cluster_break_forward(0, 1);
    cluster_nodes[0].waits_to[1] = 0;
    cluster_mend_forward(0, 1);
    cluster_release(); /* the old connection's frame comes last */
    EXPECT(publisher, "ok ok");
    EXPECT(reader, "a=1/1@1 a=2/1@2");
    cr_assert_eq(cluster_count(1, COUNTER_inbox_messages), 2);
}

Test(window, a_gap_is_retransmitted)
{
    cluster_hold(0, 1, CHANNEL_FORWARD);
    EMIT(publisher, "a", "1", .delivery = 1);
    cluster_nodes[0].waits_to[1] = 0;
    EMIT(publisher, "a", "2", .delivery = 1);
    EXPECT(reader, "a=1/1@1 a=2/1@2");
    cr_assert_eq(cluster_count(0, COUNTER_emit_retransmitted), 2);
}

Test(window, a_lost_acknowledgement_keeps_its_exceptions)
{
    for (int i = 0; i < 4; i++)
        EMIT(publisher, "a", "", .delivery = 1);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    EMIT(publisher, "a", "", .delivery = 1);
    cluster_nodes[1].waits_to[0] = 0;
    emitters_ack(reader, (struct emit_ack){.position = 1});
    EMIT(publisher, "a", "", .delivery = 1);
    EXPECT(publisher, "ok ok ok ok ok-1 ok");
}

Test(window, without_a_link_a_message_waits_and_is_then_refused)
{
    uint32_t other = emitters_open(0), third = emitters_open(2);
    SUBSCRIBE(third, "**", .delivery = 1);
    cluster_break_forward(0, 1);
    EMIT(publisher, "a", "1", .delivery = 1);
    EMIT(other, "b", "2", .delivery = 1);
    EXPECT(other, "ok");
    cluster_wait_ms(4900);
    EXPECT(publisher, "");
    cluster_wait_ms(200);
    EXPECT(publisher, "CLUSTER_ROUTING");
    EXPECT(third, "b=2/1@1");
}

Test(window, one_node_holds_up_half_of_the_window_at_most)
{
    uint32_t other = emitters_open(0);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    for (int i = 0; i < 9; i++)
        EMIT(publisher, "a", "", .delivery = 1);
    EMIT(other, "b", "", .delivery = 1);
    EXPECT(other, "ok");
    cluster_wait_ms(5100);
    EXPECT(publisher, "LIMIT_REACHED");
    cr_assert_eq(cluster_count(0, COUNTER_emit_window_messages), 8);
}

Test(window, the_death_of_a_node_ends_the_wait_for_it)
{
    cluster_hold(0, 1, CHANNEL_FORWARD);
    EMIT(publisher, "a", "", .delivery = 1);
    cluster_crash(1);
    cluster_wait_ms(7000);
    EXPECT(publisher, "ok");
    cr_assert_eq(cluster_count(0, COUNTER_emit_unreached), 1);
}

Test(window, too_few_members_refuse_all_but_plain_level_0)
{
    cluster_nodes[0].config.min_members = 3;
    cluster_hold(0, 1, CHANNEL_FORWARD);
    EMIT(publisher, "a", "", .delivery = 1);
    cluster_crash(1);
    cluster_wait_ms(7000);
    EMIT(publisher, "a", "", .delivery = 1);
    EMIT(publisher, "a", "", .delivery = 0);
    EXPECT(publisher, "OUTCOME_UNKNOWN CLUSTER_REPARTITION");
    EMIT(publisher, "a", "", .retain = true);
    EXPECT(publisher, "CLUSTER_REPARTITION");
}

Test(window, at_the_nodes_limit_only_the_large_inboxes_drop)
{
    static char large[400 * 1024];
    memset(large, 'x', sizeof large - 1);
    cluster_nodes[1].config.inbox_memory_max = 1024 * 1024;
    cluster_clients[reader].discards = true;
    uint32_t small = emitters_open(1);
    SUBSCRIBE(small, "b", .delivery = 1);
    for (int i = 0; i < 3; i++)
        EMIT(publisher, "a", large, .delivery = 1);
    EMIT(publisher, "b", "1", .delivery = 1);
    EXPECT(publisher, "ok ok ok-1 ok");
    EXPECT(small, "b=1/1@1");
}
