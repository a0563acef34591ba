/* test_durable_slow_writes.c - a session changes nodes while its replay waits for the write of a
 * retained message. */
#include <stdio.h>

#include "tests/unit/mesh/durable/devices.h"

TestSuite(slow_writes, .init = devices_begin, .fini = cluster_end);

/* The client receives a retained message whose write is slow, and moves before its replay. The new
 * host does not know that the client has had this message. If it replayed the stored value without
 * waiting for the write, the client would receive the old value after the new one. */
Test(slow_writes, a_moved_session_gets_no_old_value_after_a_newer_message)
{
    char path[32];
    devices_start(3);
    (void)snprintf(path, sizeof path, "%s", pubsub_path_of(2, 7, 0));
    uint32_t publisher = emitters_open(0), device = devices_open(1, DURABLE());
    EMIT(publisher, path, "old", .delivery = 1, .retain = true);
    devices_await(publisher, KIND_EMITTED);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(publisher, path, "slow", .delivery = 1, .retain = true);
    cluster_nodes[0].waits_to[2] = 0; /* only the write stays behind */
    emitters_request(device, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text(path), .delivery = 1});
    cluster_wait_ms(20);
    EMIT(publisher, path, "new", .delivery = 1, .retain = true);
    devices_await(device, KIND_DELIVER);
    emitters_ack(device, (struct emit_ack){.position = 1});
    EXPECT_VALUES(device, "new");

    cluster_disconnect(device);
    device = devices_resume(0, DURABLE());
    cluster_wait_ms(2500);
    EXPECT_VALUES(device, "");
    cluster_release_all();
    cluster_wait_ms(500);
    EXPECT_VALUES(device, "new");
}
