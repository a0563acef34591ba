/* test_replies.c - subscriptions that a live member has not confirmed. */
#include "tests/unit/mesh/emit/emitters.h"

static uint32_t reader;

static void begin(void)
{
    cluster_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_start(node);
    cluster_wait_ms(3000);
    reader = emitters_open(0);
    SUBSCRIBE(reader, "old", .delivery = 1);
    cluster_hold(0, 2, CHANNEL_FORWARD);
}

TestSuite(replies, .init = begin, .fini = cluster_end);

static void request(const char *selector, uint8_t level)
{
    emitters_request(reader, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text(selector), .delivery = level});
}

Test(replies, wait_for_the_member_above_level_0_and_stay_in_order)
{
    request("a", 0);
    request("b", 1);
    request("c", 0);
    cluster_wait_ms(5000);
    EXPECT(reader, "done");
    cluster_nodes[0].waits_to[2] = 0;
    cluster_release();
    cluster_wait_ms(500);
    EXPECT(reader, "done done");
}

Test(replies, succeed_when_it_is_declared_dead)
{
    request("b", 1);
    cluster_wait_ms(2000);
    cluster_crash(2);
    cluster_wait_ms(8000);
    EXPECT(reader, "done");
}

Test(replies, fail_after_the_timeout_and_undo_only_a_new_subscription)
{
    request("old", 1);
    request("new", 1);
    cluster_wait_ms(31000);
    EXPECT(reader, "CLUSTER_ROUTING CLUSTER_ROUTING");
    cr_assert_eq(cluster_count(0, COUNTER_emit_subscriptions), 1);
}
