/* test_merge_outdated_host.c - a former host returns after the session's current host is lost.
 * Until a replica has merged with it, it is the only live host, and lacks later subscriptions. */
#include "tests/unit/mesh/durable/devices.h"

enum { HOST = 2 };

TestSuite(outdated_host, .init = devices_begin, .fini = cluster_end);

Test(outdated_host, keeps_a_waiting_message_for_a_subscription_that_it_has_missed)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    devices_start(3);
    cluster_disconnect(devices_open(HOST, DURABLE()));
    devices_await_replicas();
    cluster_cut_off(HOST);
    devices_await_adoption(1);
    cluster_wait_ms(10000);
    uint32_t device = devices_resume(1, DURABLE());
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    uint32_t publisher = emitters_open(0);
    EMIT(publisher, "other", "", .delivery = 1); /* its node obtains a lease for routing */
    devices_await(publisher, KIND_EMITTED);
    cluster_forget(publisher);
    cluster_stop(1);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_crash(1);
    cluster_wait_ms(8000);
    cluster_heal(HOST);
    cluster_wait_ms(15000);
    EXPECT(publisher, "ok");
    EXPECT_VALUES(devices_resume(0, DURABLE()), "1");
}
