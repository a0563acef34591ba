/* test_departure.c - tests what a drain leaves behind. In the first tests, it reaches its limit
 * while a client is moving its session to the node that had the replica. The draining node then has
 * no replica, but has lost nothing. */
#include "tests/unit/mesh/durable/devices.h"

enum { DRAIN_LIMIT_MS = 1000 };

TestSuite(departure, .init = devices_begin, .fini = cluster_end);

/* Returns the node that has the session's replica, once node 0 has begun to stop. */
static uint32_t drain_to_limit(void)
{
    cluster_nodes[0].config.drain_limit_ms = DRAIN_LIMIT_MS;
    devices_start(3);
    uint32_t device = devices_subscriber(0, 1);
    devices_await_replicas();
    cluster_disconnect(device);
    devices_emit(emitters_open(1), 1, "1");
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    cluster_wait_ms(DRAIN_LIMIT_MS + 100);
    cr_assert(cluster_heard(0, NOTICE_DRAINED) && !cluster_nodes[0].is_stopped);
    return devices_replicas_at(1) > 0 ? 1 : 2;
}

static void expect_complete_drain(uint32_t device)
{
    cluster_release_all();
    cluster_wait_ms(2000);
    cr_assert(cluster_nodes[0].is_stopped);
    cr_assert_eq(cluster_nodes[0].stopped_with, NOTICE_LEFT);
    cr_assert_str_eq(devices_answer(device), "resumed");
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "1");
}

Test(departure, a_session_that_its_receiver_hosts_is_safe_before_the_release)
{
    uint32_t holder = drain_to_limit();
    cluster_hold(3 - holder, holder, CHANNEL_FORWARD); /* the answer to the receiver's barrier */
    uint32_t device = devices_hello(holder, DURABLE());
    cluster_wait_ms(1500);
    expect_complete_drain(device);
}

Test(departure, waits_for_a_transfer_that_begins_after_the_members_have_confirmed)
{
    uint32_t holder = drain_to_limit(), other = 3 - holder;
    cluster_hold(other, 0, CHANNEL_FORWARD); /* its confirmation comes last */
    cluster_wait_ms(200);
    cluster_hold(0, holder, CHANNEL_FORWARD);
    uint32_t device = devices_hello(holder, DURABLE());
    cluster_nodes[other].waits_to[0] = 0;
    cluster_release();
    cluster_wait_ms(200);
    expect_complete_drain(device);
}

Test(departure, the_default_drain_lets_a_durable_client_finish_and_moves_no_session_or_replica)
{
    devices_start(3);
    uint32_t busy = devices_open(0, DURABLE(.name = "busy")), worker = cluster_open(1, NULL, NULL);
    cluster_disconnect(devices_subscriber(0, 1));
    cluster_disconnect(devices_open(1, DURABLE(.name = "of-1")));
    cluster_disconnect(devices_open(2, DURABLE(.name = "of-2")));
    devices_await_replicas();
    const uint32_t replicas[] = {devices_replicas_at(0), devices_replicas_at(1),
                                 devices_replicas_at(2)};
    cluster_register(worker, "work");
    cluster_request(busy, 7, "work", "tea");
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    cluster_wait_ms(4000);
    cr_assert_eq(devices_closed(busy), 0);
    cr_assert_eq(devices_total(COUNTER_sessions_migrated), 0);
    for (uint32_t node = 0; node < 3; node++)
        cr_assert_eq(devices_replicas_at(node), replicas[node], "node %u", node);
    cluster_respond(worker, cluster_find(worker, KIND_REQUEST, 0)->correlation, "done");
    cr_assert_eq(cluster_outcome(busy, 7), ERROR_OK);
    cluster_wait_ms(100);
    cr_assert(cluster_heard(0, NOTICE_DRAINED));
    cr_assert_eq(devices_closed(busy), CLOSE_REASON_NODE_STOPPING);
    cluster_wait_ms(2000);
    cr_assert(cluster_nodes[0].is_stopped && cluster_nodes[0].stopped_with == NOTICE_LEFT);
}

Test(departure, a_shutdown_after_a_crash_blames_the_lost_member_and_not_the_capacity)
{
    cluster_nodes[0].config.drain_limit_ms = cluster_nodes[1].config.drain_limit_ms = 5000;
    devices_start(3);
    cluster_disconnect(devices_subscriber(0, 1));
    cluster_crash(2);
    cluster_wait_ms(15000);
    cluster_tell(cluster_connect(1), MESH_DRAIN);
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    cluster_wait_ms(5000);
    cr_assert(cluster_nodes[0].is_stopped);
    cr_assert_eq(cluster_nodes[0].stopped_with, NOTICE_DRAIN_ALONE);
}
