/* test_adoption_renewals.c - a session continues from a replica that has seen a subscription
 * end, but has missed that the client has made it again. */
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"

enum { HOST = 2 };

TestSuite(renewed_subscriptions, .init = devices_begin, .fini = cluster_end);

/* The holder stalls and is given up, and the third node has no memory for another replica. The
 * host's listing cannot tell the adopter which of the two requests was the later one. It must keep
 * the message, because its own stall makes it likely that the replica is outdated. */
Test(renewed_subscriptions, a_stalled_replica_keeps_a_message_despite_its_earlier_cancellation)
{
    const struct subscription jobs = {.selector = span_text("jobs/+"), .delivery = 1};
    devices_start(3);
    uint32_t device = devices_subscriber(HOST, 1);
    devices_await_replicas();
    uint32_t holder = devices_replicas_at(0) > 0 ? 0 : 1, near = 1 - holder;
    emitters_request(device, KIND_UNSUBSCRIBE, (struct subscription){.selector = jobs.selector});
    devices_await(device, KIND_DONE);
    cluster_forget(device);
    SUBSCRIBE(device, "log", .delivery = 1);
    EMIT(emitters_open(HOST), "log", "0", .delivery = 1); /* an empty replica would always fit */
    devices_await(device, KIND_DELIVER);
    cluster_wait_ms(2000);

    struct memory *memory = &cluster_nodes[near].mesh->context.memory;
    uint64_t too_much = 4 * cluster_nodes[near].config.inbox_memory_max;
    cr_assert(memory_reserve(memory, MEMORY_INBOXES, too_much));
    cluster_stop(holder);
    emitters_request(device, KIND_SUBSCRIBE, jobs);
    devices_await(device, KIND_DONE);
    cluster_crash(HOST);
    memory_release(memory, MEMORY_INBOXES, too_much);

    uint32_t publisher = emitters_open(near);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_drop_held();
    cluster_hold(near, holder, CHANNEL_FORWARD);
    cluster_go_on(holder, true);
    devices_await_adoption(1);
    cluster_release_all();
    devices_await(publisher, KIND_EMITTED);
    cluster_wait_ms(10000);
    EXPECT_VALUES(devices_resume(near, DURABLE()), "0 1");
}
