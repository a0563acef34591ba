/* test_durable_groups.c - durable members of groups, whose inboxes are replicated. */
#include "tests/unit/mesh/durable/devices.h"

#define JOIN(client) SUBSCRIBE(client, "jobs/+", .group = span_text("workers"), .delivery = 1)

TestSuite(durable_groups, .init = devices_begin, .fini = cluster_end);

Test(durable_groups, a_replica_knows_what_was_sent_past_a_reassigned_message)
{
    devices_start(3);
    uint32_t publisher = emitters_open(0), device = devices_open(1, DURABLE(.window = 1));
    JOIN(device);
    SUBSCRIBE(device, "own", .delivery = 2);
    devices_emit(publisher, 1, "1");
    devices_emit(publisher, 1, "2");
    EMIT(publisher, "own", "3", .delivery = 2);
    JOIN(emitters_open(2));
    cluster_stop(2);
    cluster_wait_ms(6000);
    cr_assert_eq(cluster_count(1, COUNTER_emit_reassigned), 1);
    emitters_ack(device, (struct emit_ack){.position = 1});
    cluster_wait_ms(100);
    EXPECT(device, "jobs/a=1/1@1+group own=3/2@3");

    cluster_crash(1);
    devices_await_adoption(1);
    device = devices_resume(0, DURABLE());
    cluster_wait_ms(100);
    EXPECT(device, "jobs/a=2/1@2+again+group own=3/2@3+again");
}
