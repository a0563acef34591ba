/* test_durable_limits.c - full inboxes of offline sessions, and a node without memory for a peer's
 * subscription. */
#include "mesh/emit/delivery/recipient.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"

TestSuite(durable_limits, .init = devices_begin, .fini = cluster_end);

Test(durable_limits, one_old_message_outlasts_any_number_of_expired_ones)
{
    enum { MESSAGES = 8 };
    cluster_nodes[0].config.inbox_messages = MESSAGES;
    devices_start(2);
    uint32_t publisher = emitters_open(0), device = devices_subscriber(0, 1);
    const struct mesh *mesh = cluster_nodes[0].mesh;
    const struct session *session = sessions_find(mesh->sessions, cluster_clients[device].session);
    const struct inbox *inbox = &recipient_find(mesh->services->emitter, session)->inbox;
    devices_emit(publisher, 1, "first");
    cluster_disconnect(device);
    for (uint32_t round = 0; round < 10; round++) {
        for (uint32_t i = 1; i < MESSAGES; i++)
            EMIT(publisher, "jobs/a", "stale", .delivery = 1, .ttl_ms = 1000);
        cluster_wait_ms(1100);
        cluster_forget(publisher);
        cr_assert_leq(inbox->next - inbox->first, 3 * MESSAGES, "it would run out of positions");
    }
    devices_emit(publisher, 1, "second");
    cr_assert_eq(cluster_count(0, COUNTER_emit_dropped_inbox), 0);
    device = devices_resume(1, DURABLE());
    cluster_wait_ms(1000);
    cr_assert_str_eq(devices_values(device), "first second");
}

Test(durable_limits, the_replica_drops_the_oldest_too)
{
    cluster_nodes[0].config.inbox_messages = 4;
    cluster_nodes[0].config.inbox_drops_oldest = true;
    devices_start(2);
    uint32_t publisher = emitters_open(1), device = devices_subscriber(0, 2);
    devices_await_replicas();
    devices_emit(publisher, 1, "sent");
    devices_emit(publisher, 2, "once"); /* the client remembers its position */
    cluster_disconnect(device);
    for (char value[] = "1"; value[0] <= '9'; value[0]++)
        devices_emit(publisher, 1, value);
    cluster_crash(0);
    devices_await_adoption(1);
    device = devices_resume(1, DURABLE());
    cluster_wait_ms(1000);
    cr_assert_str_eq(devices_values(device), "once 7 8 9");
}

/* The node that does not adopt has the orphan and the adopter's replica for some seconds. */
Test(durable_limits, an_inbox_that_a_failover_doubles_costs_no_other_session_a_message)
{
    enum { LIMIT_BYTES = 1024 * 1024, MESSAGE_BYTES = 32 * 1024 };
    static const char *const names[] = {"a", "b", "c"};
    static char value[MESSAGE_BYTES];
    memset(value, 'x', sizeof value - 1);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.copies_number = 2;
        cluster_nodes[node].config.inbox_memory_max = LIMIT_BYTES;
    }
    devices_start(3);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        uint32_t device = devices_open(node, DURABLE(.name = names[node]));
        SUBSCRIBE(device, names[node], .delivery = 1);
        cluster_disconnect(device);
        uint32_t publisher = emitters_open(node);
        for (int i = 0; i < 9; i++)
            EMIT(publisher, names[node], value, .delivery = 1);
        cluster_wait_ms(100);
    }
    cluster_crash(2);
    devices_await_adoption(1);
    cluster_wait_ms(500);
    for (uint32_t node = 0; node < 2; node++)
        EMIT(emitters_open(node), names[node], "small", .delivery = 1);
    cluster_wait_ms(100);
    cr_assert_eq(devices_total(COUNTER_emit_dropped_inbox), 0);
}

Test(durable_limits, a_small_inbox_keeps_its_replica_where_large_ones_are_refused)
{
    devices_start(2);
    uint32_t publisher = emitters_open(0), device = devices_subscriber(0, 1);
    struct memory *memory = &cluster_nodes[1].mesh->context.memory;
    uint64_t of_others = cluster_nodes[1].config.inbox_memory_max / 10 * 18;
    devices_await_replicas();
    cluster_disconnect(device);
    cr_assert(memory_reserve(memory, MEMORY_INBOXES, of_others));
    devices_emit(publisher, 1, "kept");
    memory_release(memory, MEMORY_INBOXES, of_others);
    cr_assert_eq(cluster_count(1, COUNTER_copies_refused), 0);
}

Test(durable_limits, a_node_that_lacks_a_subscription_acknowledges_nothing)
{
    devices_start(2);
    uint32_t publisher = emitters_open(0), reader = emitters_open(1);
    struct memory *memory = &cluster_nodes[0].mesh->context.memory;
    const struct memory before = *memory;
    memory->limit[MEMORY_DIRECTORY] = memory->used[MEMORY_DIRECTORY];
    memory->limit[MEMORY_SUBSCRIPTIONS] = memory->used[MEMORY_SUBSCRIPTIONS];
    emitters_request(reader, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/+"), .delivery = 1});
    devices_await(reader, KIND_DONE);
    EMIT(publisher, "jobs/a", "lost", .delivery = 1);
    EXPECT(publisher, "CLUSTER_ROUTING");
    memcpy(memory->limit, before.limit, sizeof before.limit);
    cluster_wait_ms(10000);
    devices_emit(publisher, 1, "found");
    cr_assert_str_eq(devices_values(reader), "found");
}
