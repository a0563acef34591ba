/* test_adoption_former_successor.c - a member has adopted a session during a partition, and has
 * given it back. If it is later lost together with the host, no newer replica is to be awaited. */
#include "mesh/session_timeouts.h"
#include "tests/unit/mesh/durable/devices.h"

enum { HOST = 2 };

TestSuite(former_successor, .init = devices_begin, .fini = cluster_end);

Test(former_successor, does_not_delay_a_replica_that_the_host_has_renewed)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 2;
    devices_start(3);
    (void)devices_subscriber(HOST, 1);
    devices_await_replicas();
    cluster_cut_off(HOST);
    devices_await_adoption(1);
    cluster_wait_ms(500);
    uint32_t adopter = cluster_count(0, COUNTER_sessions_adopted) > 0 ? 0 : 1, last = 1 - adopter;
    cluster_heal(HOST);
    cluster_wait_ms(15000);
    cr_assert_eq(cluster_count(HOST, COUNTER_sessions_merged), 1);
    cr_assert_eq(cluster_count(last, COUNTER_sessions_adopted), 0);
    cluster_crash(adopter);
    cluster_refuse(adopter);
    cluster_crash(HOST);
    cluster_refuse(HOST);
    cluster_wait_ms(2 * ORPHAN_RANK_MS);
    cr_assert_eq(cluster_count(last, COUNTER_sessions_adopted), 1);
}
