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

Test(retries, bring_a_retained_value_to_sessions_that_opened_after_the_first_attempt)
{
    uint32_t early = emitters_open(1), device = devices_open(0, DURABLE());
    SUBSCRIBE(early, "**", .delivery = 2);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(device, path, "retried", .delivery = 2, .key = 1, .retain = true);
    devices_await(early, KIND_DELIVER);
    cluster_crash(0);
    device = devices_resume(2, DURABLE());
    uint32_t late = emitters_open(1);
    SUBSCRIBE(late, "**", .delivery = 2);
    EXPECT_VALUES(late, "");
    EMIT(device, path, "retried", .delivery = 2, .key = 1, .retain = true);
    devices_await(device, KIND_EMITTED);
    EXPECT_VALUES(early, "retried");
    EXPECT_VALUES(late, "retried");
}
