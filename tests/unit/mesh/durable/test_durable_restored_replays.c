/* test_durable_restored_replays.c - subscriptions that change nodes before their replay has
 * ended. */
#include <stdio.h>

#include "tests/unit/mesh/durable/devices.h"

TestSuite(restored_replays, .init = devices_begin, .fini = cluster_end);

/* Emits a retained level 2 message on node 0, whose write never reaches its sequencer, node 2. The
 * message is routed only when a replica has its intent, so the intent must pass first. */
static void emit_and_lose_write(uint32_t publisher, const char *path)
{
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_hold(2, 0, CHANNEL_FORWARD);
    EMIT(publisher, path, "value", .delivery = 2, .key = 7, .retain = true);
    cluster_wait_ms(10);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_nodes[1].waits_to[0] = cluster_nodes[2].waits_to[0] = 0;
    cluster_release();
    cluster_wait_ms(10);
    cluster_drop_held();
}

/* A retained level 2 message is routed, but its write is lost with the publisher's node. A session
 * on that node has subscribed in between, and is adopted before its replay. The publisher's retry
 * is a duplicate to that session, which has had a later message from the same node. It must receive
 * the value nevertheless, because neither the first attempt nor the replay had it. */
Test(restored_replays, get_the_retry_of_a_value_whose_write_was_lost)
{
    const struct device sensor = DURABLE(.name = "sensor");
    char path[32], value[64];
    devices_start(3);
    uint32_t device = devices_subscriber(0, 1), publisher = devices_open(0, sensor);
    devices_await_replicas();
    (void)snprintf(path, sizeof path, "%s", pubsub_path_of(2, 7, 0));
    emit_and_lose_write(publisher, path);
    devices_emit(emitters_open(0), 1, "later");
    emitters_ack(device, (struct emit_ack){.position = 1});
    EXPECT_VALUES(device, "later");
    emitters_request(device, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text(path), .delivery = 1});
    cluster_wait_ms(500);
    EXPECT(device, "");
    EXPECT(publisher, "");
    cluster_crash(0);
    devices_await_adoption(2);
    cluster_wait_ms(5000);

    device = devices_resume(1, DURABLE());
    publisher = devices_resume(1, sensor);
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "");
    cr_assert_eq(pubsub_fetch(emitters_open(1), path, value), 0, "the write is lost");
    EMIT(publisher, path, "value", .delivery = 2, .key = 7, .retain = true);
    devices_await(publisher, KIND_EMITTED);
    cluster_wait_ms(1000);
    cr_assert_eq(devices_total(COUNTER_emit_deduplicated), 1);
    EXPECT_VALUES(device, "value");
}

/* A session moves before its replay, and adds an overlapping level 0 subscription while its login
 * waits for the publisher's node. That node knows the restored subscription from the former host,
 * and addresses its message to the session. The new host must not deliver it at level 0 too. */
Test(restored_replays, do_not_make_an_overlapping_subscription_repeat_a_message)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 0;
    devices_start(3);
    uint32_t publisher = emitters_open(0), bystander = emitters_open(2);
    uint32_t device = devices_open(1, DURABLE());
    SUBSCRIBE(bystander, "jobs/+", .delivery = 1);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    emitters_request(device, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/+"), .delivery = 1});
    cluster_wait_ms(20);
    EXPECT(device, "");
    cluster_disconnect(device);

    cluster_hold(2, 0, CHANNEL_FORWARD);
    device = devices_hello(2, DURABLE());
    cluster_wait_ms(20);
    cr_assert_eq(cluster_count(2, COUNTER_sessions_taken), 1);
    emitters_request(device, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/a"), .delivery = 0});
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_wait_ms(20);
    EXPECT_VALUES(bystander, "1");
    cr_assert_eq(cluster_letters(device, KIND_WELCOME), 0);
    cluster_release_all();
    cr_assert_str_eq(devices_answer(device), "resumed");
    devices_await(publisher, KIND_EMITTED);
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "1");
}
