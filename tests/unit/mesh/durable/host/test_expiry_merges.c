/* test_expiry_merges.c - a copy with an acknowledged message falls due on a node that has restarted
 * or has lost its peers, and therefore knows little about the other copies. It must last until it
 * has merged, because the client resumes one of those and is told that its session is present. */
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

enum {
    EXPIRY_MS = 30000,
    FAILOVER_MS = 15000, /* a node that is cut off has been declared dead by then */
    MERGE_MS = 20000,    /* and the copies have merged this long after its return */
};

static const struct device terms = {.expiry_s = EXPIRY_MS / 1000};

static void begin(void)
{
    devices_begin();
    cluster_disks_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 2;
}

static void end(void)
{
    cluster_disks_clear();
    cluster_end();
}

TestSuite(expiry_merges, .init = begin, .fini = end);

static uint32_t subscribe_at(uint32_t node)
{
    uint32_t device = devices_open(node, terms);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    devices_await_replicas();
    return device;
}

/* The client stays connected to node 2 behind a partition. Node 1 adopts the session, crashes and
 * restarts from its file, so its new process has never seen node 2. Only node 0 expects that. */
Test(expiry_merges, a_restarted_adopter_waits_for_a_host_that_it_has_never_seen)
{
    devices_start(3);
    uint32_t device = subscribe_at(2);
    cluster_cut_off(0);
    cluster_cut_off(2);
    devices_await_adoption(2);
    cr_assert(cluster_disks_save(1));
    cluster_crash(1);
    cluster_wait_ms(FAILOVER_MS);
    cluster_heal(0);
    cluster_disks_restore(1, 0);
    cluster_wait_ms(FAILOVER_MS);
    devices_emit(emitters_open(1), 1, "1");
    cluster_wait_ms(EXPIRY_MS);
    cluster_heal(2);
    cluster_wait_ms(MERGE_MS);
    EXPECT_VALUES(device, "1");
}

/* The host crashes, and the client resumes the replica. The host restarts behind a partition that
 * began after its file was written. It finds no member, and adopts the session from that file. */
Test(expiry_merges, a_host_that_restarts_alone_waits_for_the_replicas_in_its_file)
{
    devices_start(3);
    (void)subscribe_at(0);
    cr_assert(cluster_disks_save(0));
    cluster_cut_off(0);
    cluster_crash(0);
    devices_await_adoption(1);
    uint32_t device = devices_resume(1, terms);
    cluster_disks_restore(0, 1);
    cluster_wait_ms(FAILOVER_MS);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_adopted), 1);
    devices_emit(emitters_open(0), 1, "1");
    cluster_wait_ms(EXPIRY_MS);
    cluster_heal(0);
    cluster_wait_ms(MERGE_MS);
    EXPECT_VALUES(device, "1");
}

/* A member adopts the session of a frozen host, and accepts a message for it. The third node stops.
 * The host resumes, sends that member a replica of its older copy, and stops before the two have
 * merged. No node is absent now, but below writes.min_members nothing can merge. */
Test(expiry_merges, a_node_without_enough_members_waits_until_it_can_merge_its_own_orphan)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    cluster_nodes[1].config.copies_number = 1;
    devices_start(3);
    (void)subscribe_at(1);
    const uint32_t adopter = devices_replicas_at(0) > 0 ? 0 : 2, third = 2 - adopter;
    cluster_stop(1);
    devices_await_adoption(1);
    cluster_wait_ms(FAILOVER_MS);
    devices_emit(emitters_open(adopter), 1, "1");
    cluster_tell(cluster_connect(third), MESH_STOP);
    cluster_wait_ms(3000);
    cluster_tell(cluster_connect(1), MESH_STOP);
    cluster_go_on(1, true);
    cluster_wait_ms(EXPIRY_MS / 2);
    cr_assert(cluster_nodes[1].is_stopped && mesh_lacks_members(cluster_nodes[adopter].mesh));
    cr_assert_eq(devices_replicas_at(adopter), 1);
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 0);
    devices_restart(third, adopter);
    uint32_t device = devices_resume(adopter, terms);
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "1");
}
