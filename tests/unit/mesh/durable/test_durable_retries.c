/* test_durable_retries.c - level 2 retries that reach subscribers which lack the first attempt. */
#include <stdio.h>

#include "tests/unit/mesh/durable/devices.h"

static char path[32]; /* node 2 sequences it */

static void set_up(void)
{
    devices_begin();
    pubsub_open();
    (void)snprintf(path, sizeof path, "%s", pubsub_path_of(2, 7, 0));
}

TestSuite(retries, .init = set_up, .fini = cluster_end);

Test(retries, reach_a_node_that_was_considered_dead_at_the_first_attempt)
{
    uint32_t reader = emitters_open(2), device = devices_open(0, DURABLE());
    uint32_t other = emitters_open(0);
    SUBSCRIBE(reader, "**", .delivery = 2);
    devices_emit(other, 1, "before");
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_hold(0, 2, CHANNEL_GOSSIP);
    cluster_hold(1, 2, CHANNEL_GOSSIP);
    cluster_wait_ms(500); /* so that the device resumes before node 0 would repeat the write */
    EMIT(device, path, "retried", .delivery = 2, .key = 1, .retain = true);
    for (int i = 0; i < 50 && !cluster_count(0, COUNTER_emit_unreached); i++)
        cluster_wait_ms(100);
    cr_assert_eq(cluster_count(0, COUNTER_emit_unreached), 1);
    cluster_disconnect(device);
    device = devices_resume(1, DURABLE());
    cluster_nodes[0].waits_to[2] = cluster_nodes[1].waits_to[2] = 0;
    cluster_wait_ms(10000);
    devices_emit(other, 1, "after");
    EXPECT_VALUES(reader, "before after");
    EMIT(device, path, "retried", .delivery = 2, .key = 1, .retain = true);
    devices_await(device, KIND_EMITTED);
    EXPECT_VALUES(reader, "retried");
}

Test(retries, bring_a_retained_value_to_subscriptions_made_after_the_first_attempt)
{
    uint32_t early = emitters_open(1), device = devices_open(0, DURABLE());
    uint32_t idle = emitters_open(1);
    SUBSCRIBE(early, "**", .delivery = 2);
    SUBSCRIBE(idle, "other", .delivery = 2);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(device, path, "retried", .delivery = 2, .key = 1, .retain = true);
    devices_await(early, KIND_DELIVER);
    cluster_crash(0);
    device = devices_resume(2, DURABLE());
    uint32_t late = emitters_open(1);
    SUBSCRIBE(late, "**", .delivery = 2);
    SUBSCRIBE(idle, "**", .delivery = 2);
    EXPECT_VALUES(late, "");
    EXPECT_VALUES(idle, "");
    EMIT(device, path, "retried", .delivery = 2, .key = 1, .retain = true);
    devices_await(device, KIND_EMITTED);
    EXPECT_VALUES(early, "retried");
    EXPECT_VALUES(late, "retried");
    EXPECT_VALUES(idle, "retried");
}

/* The reader lacks the first attempt of the older message only, so only that retry is new to it. */
static void retry_old_and_new(uint32_t reader, uint8_t level)
{
    uint32_t device = devices_open(0, DURABLE());
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(device, path, "old", .delivery = 2, .key = 1, .retain = true);
    cluster_wait_ms(2500);
    emitters_request(reader, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text(path), .delivery = level});
    cluster_wait_ms(100);
    EMIT(device, path, "new", .delivery = 2, .key = 2, .retain = true);
    devices_await(reader, KIND_DELIVER);
    cluster_crash(0);
    device = devices_resume(2, DURABLE());
    EMIT(device, path, "old", .delivery = 2, .key = 1, .retain = true);
    EMIT(device, path, "new", .delivery = 2, .key = 2, .retain = true);
    cluster_wait_ms(10000);
    EXPECT_VALUES(reader, "new old new");
}

Test(retries, of_an_older_retained_message_are_followed_by_the_newer_value)
{
    retry_old_and_new(emitters_open(1), 1);
}

Test(retries, that_also_holds_at_level_0)
{
    retry_old_and_new(emitters_open(1), 0);
}

Test(retries, and_for_a_durable_subscriber)
{
    retry_old_and_new(devices_open(1, DURABLE(.name = "reader")), 1);
}

static void pause_with_stopped_clock(uint32_t pause_ms, bool hangs_up)
{
    static const char *const paths[] = {"v/a", "v/b", "v/c", "v/d", "v/e", "v/f"};
    const struct device valve = {.is_fresh = true};
    devices_start(3);
    cluster_wait_ms(5000);
    uint32_t first = devices_open(2, valve);
    cluster_stop(2);
    for (int i = 0; i < 6; i++)
        EMIT(first, paths[i], "old", .delivery = 1, .retain = true);
    if (hangs_up)
        cluster_disconnect(first);
    while (cluster_count(0, COUNTER_deaths) == 0)
        cluster_wait_ms(100);
    uint32_t second = devices_open(0, valve), reader = emitters_open(1);
    for (int i = 0; i < 6; i++)
        EMIT(second, paths[i], "new", .delivery = 1, .retain = true);
    cluster_wait_ms(pause_ms);
    EXPECT(second, "ok ok ok ok ok ok");
    cluster_go_on(2, false);
    cluster_wait_ms(15000);
    cr_assert(cluster_heard(2, NOTICE_PAUSED));
    SUBSCRIBE(reader, "v/+", .delivery = 0);
    cluster_wait_ms(100);
    EXPECT_VALUES(reader, "new new new new new new");
}

TestSuite(stopped_clock, .init = devices_begin, .fini = cluster_end);

Test(stopped_clock, the_input_of_a_replaced_login_overwrites_nothing)
{
    pause_with_stopped_clock(500, false);
}

Test(stopped_clock, nor_does_that_of_a_closed_connection)
{
    pause_with_stopped_clock(8000, true);
}
