/* test_retained_joiners.c - the retained values of a member that returns are delivered to
 * subscribers, because they have missed its messages. A subscriber that has missed nothing must not
 * receive a value in addition to its message. */
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/topics/index/log_writers.h"
#include "tests/unit/mesh/emit/emitters.h"

enum { A = 0, B = 1, C = 2, ALL = 7 };

TestSuite(retained_joiners, .init = cluster_begin, .fini = cluster_end);

/* Emits a retained message to a path that the node sequences. Requires that it arrives once. */
static void expect_one_delivery(uint32_t reader, uint32_t sequencer)
{
    char expected[64];
    const char *path = pubsub_path_of(sequencer, ALL, 0);
    EMIT(emitters_open(sequencer), path, "v", .retain = true);
    cluster_wait_ms(100);
    (void)snprintf(expected, sizeof expected, "%s=v+retained", path);
    EXPECT(reader, expected);
}

/* B is declared dead and returns while A still waits for the third node and admits no clients. */
Test(retained_joiners, a_member_that_returned_before_this_node_was_ready_has_nothing_repeated)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.expect = 3;
    cluster_start(A);
    cluster_start(B);
    cluster_wait_ms(2000);
    cluster_stop(B);
    cluster_wait_ms(15000);
    cr_assert_eq(cluster_count(A, COUNTER_deaths), 1);
    cluster_go_on(B, true);
    cluster_wait_ms(100);
    cr_assert_not(cluster_heard(A, NOTICE_READY));
    cluster_start(C);
    uint64_t ms = pubsub_await_ready(A) + pubsub_await_ready(B);
    cr_assert_lt(ms, 1500, "the return is recent");
    uint32_t reader = emitters_open(A);
    SUBSCRIBE(reader, "**", .delivery = 0);
    expect_one_delivery(reader, B);
}

/* C joins through B while A is paused. A then queries B for what it has missed, and B reports the
 * empty log of C before any gossip does. When that arrives, A knows the log, but C is no member
 * that has returned. */
Test(retained_joiners, a_new_member_whose_log_was_reported_first_has_nothing_repeated)
{
    for (uint32_t i = B; i <= C; i++)
        cluster_nodes[i].config.gossip.suspicion_factor = 200; /* they do not declare A dead */
    cluster_start(A);
    cluster_start(B);
    cluster_wait_ms(5000);
    uint32_t reader = emitters_open(A);
    SUBSCRIBE(reader, "**", .delivery = 0);
    cluster_hold(B, A, CHANNEL_GOSSIP);
    cluster_hold(C, A, CHANNEL_GOSSIP);
    cluster_stop(A);
    cluster_nodes[C].seed = B;
    cluster_start(C);
    cluster_wait_ms(8000);
    cluster_go_on(A, true);
    cluster_wait_ms(100);
    const struct log_writer *log =
        log_writers_find(cluster_nodes[A].mesh->topics, mesh_instance(cluster_nodes[C].mesh));
    cr_assert_not_null(log);
    cr_assert_not(log->has_joined);
    pubsub_release(B, A);
    pubsub_release(C, A);
    cr_assert_lt(pubsub_await_ready(C), 1500);
    cr_assert_eq(cluster_count(B, COUNTER_deaths) + cluster_count(A, COUNTER_deaths), 0);
    expect_one_delivery(reader, C);
}
