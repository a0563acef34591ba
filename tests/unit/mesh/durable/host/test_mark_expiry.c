/* test_mark_expiry.c - the marks of a departed node expire, unless a retry can still arrive. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(mark_expiry, .init = devices_begin, .fini = cluster_end);

/* Leaves a mark of node 1 in an offline session on node 0, and crashes node 1. */
static uint64_t emit_and_crash(void)
{
    devices_start(2);
    uint64_t origin = mesh_instance(cluster_nodes[1].mesh);
    uint32_t device = devices_subscriber(0, 1);
    devices_emit(emitters_open(1), 1, "1");
    emitters_ack(device, (struct emit_ack){.position = 1});
    cluster_disconnect(device);
    cluster_crash(1);
    return origin;
}

Test(mark_expiry, a_dead_node_keeps_its_mark_until_it_is_replaced)
{
    uint64_t origin = emit_and_crash();
    cluster_wait_ms(600000);
    cr_assert(devices_have_mark(0, origin));
    devices_restart(1, 0);
    cluster_wait_ms(40000);
    cr_assert_not(devices_have_mark(0, origin));
}

Test(mark_expiry, a_late_retry_at_level_2_is_still_recognized)
{
    const struct device source = DURABLE(.name = "source");
    cluster_nodes[1].config.copies_number = 2;
    devices_start(3);
    uint64_t origin = mesh_instance(cluster_nodes[1].mesh);
    uint32_t device = devices_subscriber(0, 1), publisher = devices_open(1, source);
    SUBSCRIBE(emitters_open(2), "jobs/+", .delivery = 2);
    /* The intent is replicated, but the message reaches only node 0, and stays unanswered. */
    cluster_hold(2, 1, CHANNEL_FORWARD);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    cluster_wait_ms(5);
    cluster_nodes[2].waits_to[1] = 0;
    cluster_hold(1, 2, CHANNEL_FORWARD);
    cluster_release();
    cluster_wait_ms(5);
    EXPECT_VALUES(device, "1");
    emitters_ack(device, (struct emit_ack){.position = 1});
    cluster_disconnect(device);
    cluster_crash(1);
    cluster_nodes[1].waits_to[2] = 0;
    devices_restart(1, 0);
    cluster_wait_ms(600000);

    publisher = devices_resume(1, source);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
    EXPECT_VALUES(devices_resume(0, DURABLE()), "");
    emitters_ack(publisher, (struct emit_ack){.key = 7});
    cluster_wait_ms(40000);
    cr_assert_not(devices_have_mark(0, origin));
}
