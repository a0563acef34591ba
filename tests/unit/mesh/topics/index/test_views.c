/* test_views.c - with views, a retry gets a definite answer after a single failure. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/topics/index/views.h"
#include "tests/unit/mesh/tenants.h"
#include "tests/unit/mesh/topics/writers.h"

static uint32_t coordinator, survivor, victim;
static char own_path[32]; /* the survivor sequences it */

static void set_up(void)
{
    static const struct mesh_permission everything = {"*", "*"};
    cluster_begin();
    tenants_configure(&everything, 1);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.min_members = 2;
    messages_open();
    cluster_wait_ms(5 * SECOND);
    uint64_t instance = cluster_nodes[0].mesh->topics->views.coordinator;
    for (coordinator = 0; mesh_instance(cluster_nodes[coordinator].mesh) != instance;)
        cr_assert_lt(++coordinator, CLUSTER_NODES);
    survivor = (coordinator + 1) % CLUSTER_NODES;
    victim = (coordinator + 2) % CLUSTER_NODES;
    (void)snprintf(own_path, sizeof own_path, "%s", pubsub_path_of(survivor, ALL, 0));
}

TestSuite(views, .init = set_up, .fini = cluster_end);

/* Crashes the victim while the first attempt of an append is in transit. The coordinator learns of
 * the death late, so the survivor adopts an entry of the victim's log in the old view. Requires
 * that the retry is executed. */
static void expect_retry_after_early_adoption(void)
{
    uint64_t began_ns = cluster_now_ns;
    const struct topics *topics = cluster_nodes[survivor].mesh->topics;
    const struct view_record *view = topics->views.served;
    struct topic_set set = {
        .path = span_text(own_path), .mode = TOPIC_SET_APPEND, .producer = {7, 9}, .seq = 1};
    writers_silence(victim, true);
    (void)writers_send(clients[victim], set, "a");
    cluster_nodes[coordinator].config.gossip.suspicion_factor = 100;
    cluster_crash(victim);
    for (int ms = 0, suspected_ms = 0; cluster_count(survivor, COUNTER_topics_adopted) == 0; ms++) {
        cr_assert_lt(ms, 20 * SECOND);
        cluster_wait_ms(1);
        if (cluster_count(coordinator, COUNTER_suspicions) > 0 &&
            cluster_count(survivor, COUNTER_suspicions) > 0 && ++suspected_ms == SECOND)
            cluster_hold(survivor, coordinator, CHANNEL_GOSSIP);
    }
    cr_assert(views_is_serving(topics) && topics->views.served == view);
    pubsub_release(survivor, coordinator);
    cluster_wait_ms(2 * SECOND);

    set.age_ms = (cluster_now_ns - began_ns) / MS_NS;
    uint64_t retry = writers_send(clients[survivor], set, "a");
    cluster_wait_ms(SECOND);
    unsigned code = writers_result(clients[survivor], retry).code;
    cr_assert_eq(code, ERROR_OK, "the retry got code %u", code);
    writers_expect_value(set.path, "a");
}

/* Any node writes retention rules, in any view, so a rule usually lies beyond the cut of the
 * serving view. Unlike a value there, its adoption does not mean that receipts may be missing. */
Test(views, the_adoption_of_a_crashed_members_rule_does_not_fail_a_retry)
{
    cr_assert_eq(keep_last(clients[victim], pubsub_path_of(survivor, ALL, 1), 10), ERROR_OK);
    expect_retry_after_early_adoption();
}

/* The same holds for a grant record. */
Test(views, the_adoption_of_a_crashed_members_grant_does_not_fail_a_retry)
{
    tenants_grant(clients[victim], pubsub_path_of(survivor, ALL, 1), "channel=7");
    expect_retry_after_early_adoption();
}
