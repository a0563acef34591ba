/* test_handover_returning_host.c - a host returns to a cluster that has adopted its session. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(returning_host, .init = devices_begin, .fini = cluster_end);

/* The host is cut off for so long that the others drop its directory, and the client subscribes
 * there meanwhile. After the partition, the publisher's node learns of the subscription before the
 * adopter does. It addresses the adopted copy, which has the higher epoch but no such subscription.
 * That copy must leave the message to the host instead of acknowledging it undelivered. */
Test(returning_host, gets_a_message_for_a_subscription_that_the_adopted_copy_lacks)
{
    devices_start(3);
    cluster_disconnect(devices_open(0, DURABLE()));
    cluster_cut_off(0);
    cluster_wait_ms(11 * 60000);
    cr_assert_eq(devices_total(COUNTER_sessions_adopted), 1);
    uint32_t adopter = cluster_count(1, COUNTER_sessions_adopted) == 1 ? 1 : 2;
    uint32_t publisher = emitters_open(3 - adopter), device = devices_resume(0, DURABLE());
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_hold(0, adopter, CHANNEL_FORWARD);
    cluster_heal(0);
    cluster_wait_ms(1000);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    cluster_wait_ms(500);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 1, "the adopted copy still exists");
    cluster_release_all();
    cluster_wait_ms(20000);
    EXPECT(publisher, "ok");
    EXPECT_VALUES(device, "1");
}
