/* test_retained_relays.c - retained values that reach a subscriber's node through a third one. */
#include "tests/unit/mesh/emit/emitters.h"

enum { NEAR, SEQUENCER, THIRD };

TestSuite(retained_relays, .init = cluster_pair, .fini = cluster_end);

static void release_from(uint32_t node)
{
    cluster_nodes[node].waits_to[NEAR] = 0;
    cluster_release();
}

/* A message is retained behind a partition. A third node joins that side, loses the sequencer and
 * adopts the value. When all links are back, the subscriber's node gets the value from the log of
 * the adopter, which it has never lost. The subscriber has missed the message all the same, and
 * must receive the value. */
Test(retained_relays, a_missed_value_is_delivered_if_it_arrives_from_its_adopter)
{
    char value[64];
    uint32_t reader = emitters_open(NEAR), fetcher = emitters_open(NEAR);
    SUBSCRIBE(reader, "x", .delivery = 0);
    cluster_cut_off(NEAR);
    cluster_wait_ms(20000);
    EMIT(emitters_open(SEQUENCER), "x", "apart", .retain = true);
    cluster_nodes[THIRD].seed = SEQUENCER;
    cluster_start(THIRD);
    cluster_wait_ms(5000);
    cluster_cut_off(SEQUENCER);
    cluster_wait_ms(20000);
    cr_assert_eq(cluster_count(THIRD, COUNTER_topics_adopted), 1);

    cluster_keep_all_in();
    cluster_hold(SEQUENCER, NEAR, CHANNEL_FORWARD);
    cluster_hold(THIRD, NEAR, CHANNEL_FORWARD);
    cluster_heal(SEQUENCER);
    cluster_heal(NEAR);
    cluster_wait_ms(10000);
    cr_assert_eq(pubsub_fetch(fetcher, "x", value), 0);
    release_from(THIRD);
    cluster_wait_ms(2000);
    cr_assert_eq(pubsub_fetch(fetcher, "x", value), 1);
    /* An earlier report of the partition from the sequencer would also deliver the value. */
    cluster_wait_ms(15000);
    release_from(SEQUENCER);
    cluster_wait_ms(5000);
    EXPECT(reader, "x=apart+retained");
}
