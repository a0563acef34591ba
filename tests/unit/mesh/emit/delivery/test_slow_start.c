/* test_slow_start.c - a client with a keepalive gets as many messages as it processes in time. */
#include "tests/unit/mesh/emit/emitters.h"

static uint32_t publisher, reader;
static uint64_t acknowledged;

static void queue_messages(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        EMIT(publisher, "a", "x", .delivery = 1);
    cluster_wait_ms(10);
}

static void open_reader(uint16_t keepalive_s)
{
    pubsub_open();
    publisher = emitters_open(0);
    reader = emitters_open_as(0, (struct client_hello){.keepalive_s = keepalive_s});
    SUBSCRIBE(reader, "a", .delivery = 1);
    cluster_clients[publisher].discards = cluster_clients[reader].discards = true;
    acknowledged = 0;
}

static uint64_t in_flight(void)
{
    return cluster_count(0, COUNTER_emit_delivered) - acknowledged;
}

static void acknowledge(uint64_t count)
{
    emitters_ack(reader,
                 (struct emit_ack){.position = acknowledged + 1, .more = (uint16_t)(count - 1)});
    acknowledged += count;
}

TestSuite(slow_start, .init = cluster_begin, .fini = cluster_end);

Test(slow_start, a_client_without_a_keepalive_gets_its_whole_window)
{
    open_reader(0);
    queue_messages(200);
    cr_assert_eq(in_flight(), 200);
}

Test(slow_start, the_limit_of_a_fast_client_quadruples_in_each_round_trip)
{
    open_reader(60);
    queue_messages(500);
    for (uint64_t limit = 20; limit <= 320; limit *= 4) {
        cr_assert_eq(in_flight(), limit);
        acknowledge(limit);
    }
    cr_assert_eq(cluster_count(0, COUNTER_emit_slow_clients), 0);
}

enum { KEEPALIVE_S = 3, MESSAGE_MS = 25, IN_A_THIRD = KEEPALIVE_S * 1000 / 3 / MESSAGE_MS };

/* Processes that many messages, and acknowledges them singly or after all that were in flight. */
static uint64_t most_in_flight(uint64_t count, bool is_in_bursts)
{
    uint64_t most = 0, end = acknowledged + count;
    while (acknowledged < end) {
        uint64_t done = is_in_bursts ? in_flight() : 1;
        cr_assert_gt(in_flight(), 0);
        most = in_flight() > most ? in_flight() : most;
        cluster_wait_ms(done * MESSAGE_MS);
        acknowledge(done);
    }
    return most;
}

Test(slow_start, a_slow_client_has_a_third_of_its_keepalive_of_work)
{
    open_reader(KEEPALIVE_S);
    for (int is_in_bursts = 0; is_in_bursts <= 1; is_in_bursts++) {
        queue_messages(400);
        uint64_t most = most_in_flight(400, is_in_bursts);
        cr_assert(most > 20 && most <= IN_A_THIRD + 2, "%d", (int)most);
    }
    cr_assert_eq(cluster_count(0, COUNTER_emit_slow_clients), 1);
    cr_assert(cluster_heard(0, NOTICE_QUEUE_CONGESTED));
}

Test(slow_start, the_limit_falls_when_a_fast_client_becomes_slow)
{
    open_reader(KEEPALIVE_S);
    queue_messages(600);
    acknowledge(20);
    cr_assert_eq(in_flight(), 80);
    (void)most_in_flight(200, false);
    cr_assert_leq(most_in_flight(380, false), IN_A_THIRD + 2);
}

Test(slow_start, a_client_that_collects_a_batch_gets_it_and_then_waits_no_more)
{
    open_reader(8);
    queue_messages(100);
    cluster_wait_ms(2500);
    cr_assert_eq(in_flight(), 80);
    cluster_wait_ms(2500);
    cr_assert_eq(in_flight(), 100);
    acknowledge(100);
    cluster_wait_ms(10000);
    queue_messages(300);
    cr_assert_eq(in_flight(), 300);
}

/* It processes all messages in flight before it writes, for 11 s at first and then for 20 s. */
Test(slow_start, a_slow_publisher_that_acknowledges_in_bursts_is_not_taken_to_collect_a_batch)
{
    open_reader(60);
    EMIT(reader, "status", "online", .delivery = 1);
    queue_messages(400);
    for (int burst = 0; burst < 4; burst++) {
        uint64_t count = in_flight();
        cr_assert(count >= 20 && count <= 37, "%d", (int)count);
        cluster_wait_ms(count * 550);
        cr_assert_eq(in_flight(), count);
        acknowledge(count);
    }
}

Test(slow_start, a_publisher_that_collects_a_batch_gets_it_after_half_of_its_keepalive)
{
    open_reader(20);
    EMIT(reader, "status", "online", .delivery = 1);
    queue_messages(500);
    cluster_wait_ms(9000);
    cr_assert_eq(in_flight(), 20);
    cluster_wait_ms(2000);
    cr_assert_eq(in_flight(), 500);
    cr_assert_eq(cluster_count(0, COUNTER_emit_limits_raised), 1);
    cr_assert(cluster_heard(0, NOTICE_QUEUE_CONGESTED));
}

Test(slow_start, level_0_does_not_overtake_messages_that_wait_for_the_limit)
{
    open_reader(60);
    queue_messages(30);
    EMIT(publisher, "a", "last", .delivery = 0);
    cluster_wait_ms(1500);
    cr_assert_eq(in_flight(), 20);
    cluster_wait_ms(1500);
    cr_assert_eq(in_flight(), 31);
}
