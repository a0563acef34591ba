/* test_handover_late_oust.c - an isolated host meets its session's new host before the adopter. */
#include "tests/unit/mesh/durable/devices.h"

enum { ISOLATED, NODES = 3 };

TestSuite(late_oust, .init = devices_begin, .fini = cluster_end);

static void fall_silent(void)
{
    for (uint32_t node = 1; node < NODES; node++) {
        for (enum channel channel = CHANNEL_GOSSIP; channel <= CHANNEL_FORWARD; channel++) {
            cluster_hold(ISOLATED, node, channel);
            cluster_hold(node, ISOLATED, channel);
        }
    }
}

/* The host accepts a level 2 message whose key reaches no replica. One node adopts the session, and
 * the client resumes it on another, which routes the retry as a new message. Only the adopter can
 * report that to the host, which must still have the session then to cancel the original. */
Test(late_oust, still_cancels_a_message_that_was_retried_on_a_third_node)
{
    devices_start(NODES);
    const struct device source = DURABLE(.name = "source");
    uint32_t publisher = devices_open(ISOLATED, source);
    uint32_t device = devices_subscriber(1, 2);
    fall_silent();
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    cluster_wait_ms(8000);
    cluster_disconnect(publisher);
    devices_await_adoption(1);
    uint32_t adopter = cluster_count(1, COUNTER_sessions_adopted) == 1 ? 1 : 2;
    publisher = devices_resume(NODES - adopter, source);
    EMIT(publisher, "jobs/a", "1", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
    cluster_wait_ms(3000);

    cluster_drop_held();
    cluster_hold(adopter, ISOLATED, CHANNEL_FORWARD);
    cluster_wait_ms(2000);
    cluster_release_all();
    cluster_wait_ms(15000);
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 1);
    EXPECT_VALUES(device, "1");
}
