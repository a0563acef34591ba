/* test_grant_confirm_healing.c - with the default writes.min_members, a node that returns from a
 * partition delivers nothing that was written after a revocation. Node 2 is cut off, and the value
 * and the revocation are in the logs of different nodes. */
#include <criterion/criterion.h>

#include "proto/topic.h"
#include "tests/unit/mesh/grants/grantees.h"

static uint32_t ada, bob;

static uint32_t open_tab(uint32_t node, const char *principal)
{
    uint32_t client = grantees_login(node, principal).connection;
    cr_assert(grantees_subscribe(client, "ch/7"));
    return client;
}

static void begin(void)
{
    grantees_begin(1);
    grantees_start();
    grantees_set(0, "ada 1 channel=7; bob 1 channel=7");
    ada = open_tab(2, "ada");
    bob = open_tab(2, "bob");
}

TestSuite(grant_healing, .init = begin, .fini = cluster_end);

static void partition(void)
{
    cluster_cut_off(2);
    cluster_wait_ms(15000);
    cr_assert_eq(cluster_count(2, COUNTER_grants_suspended), 0, "it honors its last records");
}

/* Writes a value, and heals the partition so that one member's frames come last. */
static void heal_with_late(uint32_t late)
{
    const struct topic_set set = {.path = span_text("ch/7"), .type = VALUE_STRING};
    cluster_say(grantees_backends[1], KIND_SET, 0, &topic_set_schema, &set, span_text("x"));
    cluster_wait_ms(100);
    cluster_hold(late, 2, CHANNEL_FORWARD);
    cluster_heal(2);
    cluster_wait_ms(6000);
    cluster_release_all();
    cluster_wait_ms(8000);
}

static void expect_only_bob_receives(void)
{
    cr_assert_null(strchr(grantees_received(ada), 'x'));
    cr_assert_not_null(strchr(grantees_received(bob), 'x'));
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cr_assert_eq(cluster_count(node, COUNTER_grants_suspended), 0);
}

Test(grant_healing, no_value_overtakes_a_revocation_in_another_log)
{
    for (uint32_t writer = 0; writer < 2; writer++) { /* either node may sequence the topic */
        cluster_end();
        begin();
        partition();
        grantees_set(writer, "ada 2");
        heal_with_late(writer);
        expect_only_bob_receives();
        cr_assert(!cluster_heard(0, NOTICE_GRANTS_SUSPENDED) &&
                  !cluster_heard(1, NOTICE_GRANTS_SUSPENDED));
    }
}

Test(grant_healing, nor_does_one_after_the_nodes_have_forgotten_each_other)
{
    for (uint32_t writer = 0; writer < 2; writer++) {
        cluster_end();
        begin();
        partition();
        cluster_wait_ms(700000);
        cluster_crash(1); /* any loss makes node 0 forget the members that were lost long ago */
        grantees_launch(1, (struct span){});
        for (uint32_t node = 0; node < 2; node++)
            grantees_await(node);
        grantees_set(writer, "ada 2");
        ada = open_tab(2, "ada");
        bob = open_tab(2, "bob");
        heal_with_late(writer);
        expect_only_bob_receives();
    }
}

Test(grant_healing, nor_does_one_of_a_node_that_has_started_since_the_revocation)
{
    partition();
    grantees_set(0, "ada 2");
    cluster_crash(1);
    grantees_launch(1, (struct span){});
    grantees_await(1);
    heal_with_late(0);
    expect_only_bob_receives();
}

Test(grant_healing, a_second_partition_does_not_end_the_suspension_at_once)
{
    partition();
    grantees_set(0, "ada 2");
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_heal(2);
    for (int i = 0; i < 5000 && cluster_count(2, COUNTER_grants_suspended) == 0; i++)
        cluster_wait_ms(1);
    cluster_cut_off(2);
    cluster_drop_held();
    cluster_wait_ms(60000);
    cr_assert_eq(cluster_count(2, COUNTER_grants_suspended), 1);
    cluster_wait_ms(600000);
    cr_assert_eq(cluster_count(2, COUNTER_grants_suspended), 0, "the others may never return");
}

Test(grant_healing, a_partition_without_a_write_suspends_nothing)
{
    partition();
    heal_with_late(0);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cr_assert_not(cluster_heard(node, NOTICE_GRANTS_SUSPENDED));
    cr_assert_not_null(strchr(grantees_received(ada), 'x'));
}
