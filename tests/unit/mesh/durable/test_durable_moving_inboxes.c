/* test_durable_moving_inboxes.c - a small inbox on a full node, while large ones change nodes. */
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"

enum { LIMIT_BYTES = 256 * 1024 };

static void begin(void)
{
    devices_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.inbox_memory_max = LIMIT_BYTES;
}

TestSuite(moving_inboxes, .init = begin, .fini = cluster_end);

/* One tenant's inbox fills the node, and is then frozen for a handover. It can lose no message in
 * that state, but the other tenant must not be treated as the largest in its place. */
Test(moving_inboxes, a_small_tenant_loses_nothing_while_the_largest_inbox_is_handed_over)
{
    const struct device noisy = DURABLE(.principal = "noisy"),
                        quiet = DURABLE(.principal = "quiet");
    char large[4096] = {0};
    memset(large, 'x', sizeof large - 1);
    cluster_nodes[0].config.auth_chain = cluster_nodes[1].config.auth_chain = "jwt,anonymous";
    cluster_nodes[0].config.copies_number = 0;
    devices_start(2);
    uint32_t publisher = emitters_open(0), device = devices_open(0, quiet);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_disconnect(device);
    devices_emit(publisher, 1, "1");
    device = devices_open(0, noisy);
    SUBSCRIBE(device, "bulk", .delivery = 1);
    cluster_disconnect(device);
    for (int i = 0; i < 100 && cluster_count(0, COUNTER_emit_dropped_inbox) == 0; i++) {
        EMIT(publisher, "bulk", large, .delivery = 1);
        cluster_forget(publisher);
    }
    cr_assert_eq(cluster_count(0, COUNTER_emit_dropped_inbox), 1);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_clients[devices_hello(1, noisy)].discards = true;
    cluster_wait_ms(100);
    EMIT(publisher, "jobs/a", "2", .delivery = 1);
    cr_assert_eq(cluster_count(1, COUNTER_sessions_taken), 0);
    cluster_release_all();
    cr_assert_eq(cluster_count(1, COUNTER_sessions_taken), 1, "the handover was on its way");
    device = devices_resume(0, quiet);
    EXPECT_VALUES(device, "1 2");
}

/* Streams hold the messages of large inboxes for a while, which can take a node with a low limit
 * far beyond it. A small inbox keeps its replica there, and so survives the crash of its host. */
Test(moving_inboxes, a_small_inbox_keeps_its_replica_while_large_ones_are_in_transit)
{
    enum { IN_TRANSIT_BYTES = 4 * LIMIT_BYTES };
    devices_start(2);
    struct memory *memory = &cluster_nodes[1].mesh->context.memory;
    cluster_disconnect(devices_subscriber(0, 1));
    devices_await_replicas();
    cr_assert(memory_reserve(memory, MEMORY_INBOXES, IN_TRANSIT_BYTES));
    devices_emit(emitters_open(0), 1, "1");
    cluster_crash(0);
    memory_release(memory, MEMORY_INBOXES, IN_TRANSIT_BYTES);
    cluster_wait_ms(15000);
    uint32_t device = devices_hello(1, DURABLE());
    (void)devices_answer(device);
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "1");
}
