/* test_durable_broadcast.c - messages for more sessions than a slice has, and for offline ones. */
#include <stdio.h>

#include "tests/unit/mesh/durable/devices.h"

enum { DEVICES = 60 };

static uint32_t publisher, clients[DEVICES];

static struct device device_of(uint32_t i)
{
    static char names[DEVICES][16];
    (void)snprintf(names[i], sizeof names[i], "d%u", i);
    return DURABLE(.name = names[i]);
}

static void set_up(void)
{
    devices_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.emit_slice = 2;
        cluster_nodes[i].config.sessions_max = 2 * DEVICES;
    }
    devices_start(3);
    publisher = emitters_open(0);
    for (uint32_t i = 0; i < DEVICES; i++) {
        clients[i] = devices_open(i % 3, device_of(i));
        SUBSCRIBE(clients[i], "all", .delivery = 1);
    }
}

TestSuite(broadcast, .init = set_up, .fini = cluster_end);

Test(broadcast, takes_slices_and_later_messages_wait)
{
    uint32_t last = clients[DEVICES - 1], ordinary = emitters_open(1);
    SUBSCRIBE(last, "own", .delivery = 1);
    SUBSCRIBE(ordinary, "all", .delivery = 1);
    EMIT(publisher, "all", "1", .delivery = 1);
    EMIT(publisher, "own", "2", .delivery = 1);
    EMIT(publisher, "all", "3", .delivery = 0);
    cluster_wait_ms(5);
    EXPECT(publisher, "");
    EXPECT(last, "");
    cluster_wait_ms(1000);
    EXPECT(publisher, "ok ok");
    EXPECT(ordinary, "all=1/1@1 all=3");
    EXPECT(clients[0], "all=1/1@1 all=3");
    cr_assert_not_null(strstr(emitters_received(last), "own=2/1@2"));
}

Test(broadcast, merges_overlapping_subscriptions_and_keeps_groups)
{
    uint32_t last = clients[DEVICES - 1];
    SUBSCRIBE(last, "all", .delivery = 2);
    SUBSCRIBE(last, "+", .delivery = 1);
    SUBSCRIBE(last, "all", .delivery = 1, .group = span_text("g"));
    EMIT(publisher, "all", "1", .delivery = 2);
    devices_await(publisher, KIND_EMITTED);
    cr_assert_eq(cluster_letters(last, KIND_DELIVER), 2);
    const char *received = emitters_received(last);
    cr_assert(strstr(received, "all=1/2") != NULL && strstr(received, "+group") != NULL);
}

Test(broadcast, reaches_a_session_once_that_adds_an_overlapping_subscription_meanwhile)
{
    for (uint32_t i = 0; i < 4; i++) {
        uint32_t device = devices_open(i % 2, DURABLE(.is_fresh = true));
        SUBSCRIBE(device, "all", .delivery = 0);
        EMIT(publisher, "all", "1", .delivery = 1);
        cluster_wait_ms(i < 2 ? 1 : 35); /* while its targets are collected, or sent */
        SUBSCRIBE(device, "+", .delivery = 1);
        cluster_wait_ms(1000);
        EXPECT(publisher, "ok");
        EXPECT_VALUES(device, "1");
    }
}

Test(broadcast, is_not_repeated_at_level_0_after_a_message_from_another_node)
{
    uint32_t device = clients[1], other = emitters_open(2);
    SUBSCRIBE(device, "+", .delivery = 0);
    SUBSCRIBE(device, "own/a", .delivery = 1);
    EMIT(publisher, "all", "1", .delivery = 1);
    for (int ms = 0; ms < 1000 && cluster_letters(device, KIND_DELIVER) == 0; ms++)
        cluster_wait_ms(1);
    emitters_request(device, KIND_UNSUBSCRIBE, (struct subscription){.selector = span_text("all")});
    EMIT(other, "own/a", "2", .delivery = 1);
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "1 2");
}

Test(broadcast, reaches_sessions_that_move_or_lose_their_node_meanwhile)
{
    for (uint32_t i = 0; i < DEVICES; i++)
        cluster_disconnect(clients[i]);
    EMIT(publisher, "all", "1", .delivery = 1);
    for (uint32_t i = 0; i < DEVICES; i += 7)
        cluster_disconnect(devices_resume((i + 1) % 3, device_of(i)));
    EMIT(publisher, "all", "2", .delivery = 1);
    cluster_crash(1);
    cluster_wait_ms(15000);
    EXPECT(publisher, "ok ok");
    for (uint32_t i = 0; i < DEVICES; i++)
        EXPECT_VALUES(devices_resume(2, device_of(i)), "1 2");
}

Test(broadcast, level_0_reaches_a_session_that_was_offline)
{
    cluster_disconnect(clients[1]);
    EMIT(publisher, "all", "1", .delivery = 0);
    cluster_wait_ms(10);
    uint32_t returned = devices_resume(1, device_of(1));
    EMIT(publisher, "all", "2", .delivery = 0);
    cluster_wait_ms(10);
    EXPECT(returned, "all=2");
}

Test(broadcast, a_group_finds_the_member_that_returns)
{
    for (uint32_t i = 0; i < DEVICES; i++) {
        SUBSCRIBE(clients[i], "jobs/a", .delivery = 1, .group = span_text("g"));
        cluster_disconnect(clients[i]);
    }
    cluster_wait_ms(10);
    devices_emit(publisher, 1, "1");
    cluster_wait_ms(2000);
    uint32_t returned = devices_resume(1, device_of(31));
    cluster_wait_ms(2000);
    EMIT(publisher, "jobs/a", "2", .delivery = 0);
    EXPECT_VALUES(returned, "1 2");
}

/* Each node has 20 subscribers, and a slice of a level 0 message has 8. */
Test(broadcast, level_0_takes_slices_and_reaches_everyone_in_order)
{
    EMIT(publisher, "all", "1", .delivery = 0);
    EMIT(publisher, "all", "2", .delivery = 0);
    cluster_wait_ms(1);
    cr_assert_lt(devices_total(COUNTER_emit_delivered), DEVICES);
    cluster_disconnect(clients[0]);
    cluster_disconnect(clients[DEVICES - 1]);
    cluster_wait_ms(20);
    for (uint32_t i = 1; i < DEVICES - 1; i++)
        EXPECT(clients[i], "all=1 all=2");
}

Test(broadcast, later_messages_neither_overtake_level_0_nor_wait_for_it)
{
    SUBSCRIBE(clients[57], "a", .delivery = 1);
    SUBSCRIBE(clients[58], "b", .delivery = 1);
    SUBSCRIBE(clients[59], "a", .group = span_text("g"));
    EMIT(publisher, "all", "1", .delivery = 0);
    EMIT(publisher, "a", "2", .delivery = 0);
    EXPECT(clients[57], "all=1 a=2");
    EMIT(publisher, "b", "3", .delivery = 1);
    cluster_wait_ms(20);
    EXPECT(clients[57], "");
    EXPECT_VALUES(clients[58], "1 3");
    EXPECT_VALUES(clients[59], "1 2");
}

Test(broadcast, level_0_arrives_once_through_overlapping_selectors_and_batches)
{
    uint32_t follower = emitters_open(0);
    SUBSCRIBE(follower, "all", .delivery = 0);
    SUBSCRIBE(publisher, "all", .skip_own = true);
    SUBSCRIBE(clients[0], "all/**", .delivery = 0);
    for (uint32_t i = 0; i < DEVICES; i++)
        SUBSCRIBE(clients[i], "+", .delivery = 0);
    EMIT(publisher, "all", "1", .delivery = 0);
    SUBSCRIBE(follower, "other", .delivery = 0);
    cluster_wait_ms(20);
    EXPECT(publisher, "");
    EXPECT(follower, "all=1");
    for (uint32_t i = 0; i < DEVICES; i++)
        EXPECT(clients[i], "all=1");
}

Test(broadcast, level_0_is_for_those_who_were_subscribed_when_it_arrived)
{
    const struct subscription all = {.selector = span_text("all")};
    uint32_t late = emitters_open(0);
    EMIT(publisher, "all", "1", .delivery = 0);
    emitters_request(late, KIND_SUBSCRIBE, all);
    for (uint32_t i = 0; i < DEVICES; i++)
        emitters_request(clients[i], KIND_UNSUBSCRIBE, all);
    cluster_wait_ms(20);
    EXPECT(late, "done");
    for (uint32_t i = 0; i < DEVICES; i++)
        EXPECT(clients[i], "all=1 done");
}

Test(broadcast, a_burst_at_level_0_is_bounded_and_loses_nothing)
{
    enum { MESSAGES = 70 }; /* six more than may be pending */
    for (uint32_t i = 0; i < MESSAGES; i++)
        EMIT(publisher, "all", i < 6 ? "1" : "2", .delivery = 0);
    EXPECT_VALUES(clients[0], "1 1 1 1 1 1");
    for (uint32_t i = 0; i < DEVICES; i++)
        cluster_clients[clients[i]].discards = true;
    cluster_wait_ms(500);
    cr_assert_eq(devices_total(COUNTER_emit_delivered), (uint64_t)MESSAGES * DEVICES);
    EMIT(publisher, "all", "pending at the end", .delivery = 0);
}

/* The publisher's node is cut off between two slices, for longer than values are remembered as
 * skipped. The subscriber must get the value, as a message or when the nodes meet again. */
Test(broadcast, a_retained_value_does_not_overtake_its_message)
{
    uint32_t ordinary = emitters_open(1);
    SUBSCRIBE(ordinary, "all", .delivery = 1);
    EMIT(publisher, "all", "1", .delivery = 1, .retain = true);
    cluster_wait_ms(5);
    EXPECT(ordinary, "");
    cluster_cut_off(0);
    cluster_wait_ms(30000);
    cluster_heal(0);
    cluster_wait_ms(20000);
    cr_assert_not_null(strstr(emitters_received(ordinary), "all=1"));
}

Test(broadcast, level_1_reaches_durable_and_clean_sessions_of_one_selector_once)
{
    uint32_t clean[] = {emitters_open(0), emitters_open(1)};
    for (uint32_t i = 0; i < 2; i++) {
        SUBSCRIBE(clean[i], "all", .delivery = 1);
        SUBSCRIBE(clients[i], "all", .delivery = 0);
    }
    EMIT(publisher, "all", "1", .delivery = 1);
    cluster_wait_ms(1000);
    EXPECT(publisher, "ok");
    for (uint32_t i = 0; i < DEVICES; i++)
        EXPECT(clients[i], i < 2 ? "all=1" : "all=1/1@1");
    for (uint32_t i = 0; i < 2; i++)
        EXPECT(clean[i], "all=1/1@1");
}
