/* test_broadcasts.c - level 1 and 2 messages for more clean sessions than a slice has. */
#include "mesh/loop/core.h"
#include "tests/unit/mesh/emit/emitters.h"

enum { SESSIONS = 20, SLICE = 2 };

/* The subscribers are on node 0, and there is a publisher on nodes 0 and 1. */
static uint32_t publishers[2], clients[SESSIONS];

static void set_up(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.emit_slice = SLICE;
        cluster_nodes[i].config.sessions_max = 2 * SESSIONS;
        cluster_nodes[i].config.inbox_messages = 3;
    }
    pubsub_open();
    for (uint32_t node = 0; node < 2; node++)
        publishers[node] = emitters_open(node);
    for (uint32_t i = 0; i < SESSIONS; i++) {
        clients[i] = emitters_open(0);
        SUBSCRIBE(clients[i], "all", .delivery = 1);
    }
}

TestSuite(broadcasts, .init = set_up, .fini = cluster_end);

/* Runs node 0 for one iteration, and returns how many messages it has delivered in it. */
static uint64_t run_iteration(void)
{
    uint64_t before = cluster_count(0, COUNTER_emit_delivered);
    cluster_now_ns += MS_NS;
    cluster_tell(publishers[0], MESH_TICK);
    return cluster_count(0, COUNTER_emit_delivered) - before;
}

Test(broadcasts, take_slices_and_are_acknowledged_after_the_last)
{
    for (uint32_t node = 0; node < 2; node++) {
        EMIT(publishers[node], "all", "1", .delivery = 1);
        cr_assert_leq(cluster_count(0, COUNTER_emit_delivered), node * SESSIONS + SLICE);
        for (int i = 0; cluster_count(0, COUNTER_emit_delivered) < (node + 1) * SESSIONS; i++) {
            cr_assert_lt(i, 100);
            EXPECT(publishers[node], "");
            cr_assert_leq(run_iteration(), SLICE);
        }
        cluster_wait_ms(5);
        EXPECT(publishers[node], "ok");
    }
    for (uint32_t i = 0; i < SESSIONS; i++)
        EXPECT(clients[i], "all=1/1@1 all=1/1@2");
}

Test(broadcasts, each_acknowledgement_counts_its_own_full_inboxes)
{
    SUBSCRIBE(clients[0], "first", .delivery = 1);
    SUBSCRIBE(clients[1], "first", .delivery = 1);
    SUBSCRIBE(clients[1], "+", .delivery = 1); /* it is served at once */
    for (int i = 0; i < 2; i++)
        EMIT(publishers[0], "first", "0", .delivery = 1);
    EXPECT(publishers[0], "ok ok");
    for (int i = 0; i < 4; i++)
        EMIT(publishers[1], "all", "1", .delivery = 1);
    cluster_wait_ms(200);
    EXPECT(publishers[1], "ok ok-2 ok-2 ok-20");
    EMIT(publishers[0], "all", "2", .delivery = 1);
    cluster_wait_ms(200);
    EXPECT(publishers[0], "ok-20");
}

Test(broadcasts, are_not_overtaken)
{
    uint32_t last = clients[SESSIONS - 1], leaver = clients[SESSIONS - 2];
    SUBSCRIBE(last, "own", .delivery = 1);
    EMIT(publishers[1], "all", "1", .delivery = 1);
    EMIT(publishers[1], "own", "2", .delivery = 0);
    EMIT(publishers[1], "all", "3", .delivery = 0);
    EMIT(publishers[1], "own", "4", .delivery = 1);
    emitters_request(leaver, KIND_UNSUBSCRIBE, (struct subscription){.selector = span_text("all")});
    cluster_wait_ms(100);
    EXPECT(last, "all=1/1@1 own=2 all=3 own=4/1@2");
    EXPECT(leaver, "all=1/1@1 all=3 done");
    EXPECT(clients[0], "all=1/1@1 all=3");
    EXPECT(publishers[1], "ok ok");
}

Test(broadcasts, arrive_once_at_the_highest_level_of_overlapping_subscriptions)
{
    SUBSCRIBE(clients[0], "all/**", .delivery = 0);
    SUBSCRIBE(clients[1], "all/**", .delivery = 2);
    SUBSCRIBE(publishers[0], "all", .delivery = 2, .skip_own = true);
    for (uint32_t i = 2; i < SESSIONS; i++)
        SUBSCRIBE(clients[i], "+", .delivery = i % 2 == 0 ? 0 : 2);
    EMIT(publishers[0], "all", "1", .delivery = 2);
    cluster_wait_ms(100);
    for (uint32_t i = 0; i < SESSIONS; i++)
        EXPECT(clients[i], i % 2 == 0 ? "all=1/1@1" : "all=1/2@1");
    EXPECT(publishers[0], "ok");
}

Test(broadcasts, are_for_those_who_were_subscribed_and_outlast_their_publishers_node)
{
    EMIT(publishers[1], "all", "1", .delivery = 1);
    EMIT(publishers[0], "all", "2", .delivery = 1);
    cluster_crash(1);
    cluster_disconnect(clients[SESSIONS - 1]);
    uint32_t late = emitters_open(0);
    emitters_request(late, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("all"), .delivery = 1});
    cluster_wait_ms(15000);
    EXPECT(late, "done");
    EXPECT(publishers[0], "ok");
    for (uint32_t i = 0; i < SESSIONS - 1; i++)
        EXPECT(clients[i], "all=1/1@1 all=2/1@2");
}
