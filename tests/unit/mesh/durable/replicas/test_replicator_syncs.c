/* test_replicator_syncs.c - a synced message costs each node one fsync. */
#include "mesh/session_timeouts.h"
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

static uint32_t device, clients[CLUSTER_NODES];

/* Completes one fsync on each of the first nodes. */
static void sync_nodes(uint32_t count)
{
    for (uint32_t node = 0; node < count; node++) {
        cluster_disks_sync(node);
        cluster_tell(clients[node], MESH_CONNECTION_WRITABLE); /* makes the cluster pull */
    }
}

static void begin(void)
{
    devices_begin();
    cluster_disks_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 2;
    devices_start(3);
    device = devices_subscriber(0, 1);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        clients[node] = emitters_open(node);
    devices_await_replicas();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.syncs_always = true;
    /* The first message also syncs what was written before `always` was set. */
    EMIT(clients[1], "jobs/a", "0", .delivery = 1);
    sync_nodes(3);
    sync_nodes(3);
    EXPECT_VALUES(device, "0");
    EMIT(clients[1], "jobs/a", "1", .delivery = 1);
}

static void end(void)
{
    cluster_disks_clear();
    cluster_end();
}

TestSuite(replicator_syncs, .init = begin, .fini = end);

Test(replicator_syncs, sending_or_receiving_an_acknowledgment_requests_no_fsync)
{
    sync_nodes(3);
    EXPECT_VALUES(device, "1");
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cr_assert_not(mesh_persist_is_awaited(cluster_nodes[node].mesh, MESH_FILE_SESSIONS));
}

/* Its answers to pings show that it only waits for its disk. */
Test(replicator_syncs, a_replica_with_a_slow_disk_is_not_given_up)
{
    sync_nodes(2);
    cluster_wait_ms(2 * REPLICA_TIMEOUT_MS);
    cr_assert_eq(devices_total(COUNTER_replica_timeouts), 0);
    EXPECT_VALUES(device, "");
    sync_nodes(3);
    EXPECT_VALUES(device, "1");
}
