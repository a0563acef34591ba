/* test_scatter_lost.c - tests that a request to a filter, like a listing, is not complete without
 * the sessions of a crashed node, whichever member learns of the crash first. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/unit/mesh/returners.h"

enum { CRASHED = 0, REQUEST = 9 };

static uint32_t callers[3];

static void start_cluster(void)
{
    returners_cluster(3, 1);
    callers[1] = cluster_open(1, NULL, NULL);
    callers[2] = cluster_open(2, NULL, NULL);
}

TestSuite(scatter_lost, .init = start_cluster, .fini = cluster_end);

static uint64_t broadcast(uint32_t node, const char *filter)
{
    const struct request request = {.path = span_text("chat"),
                                    .type = VALUE_STRING,
                                    .timeout_ms = 5000,
                                    .filter = span_text(filter)};
    cluster_forget(callers[node]);
    cluster_say(callers[node], KIND_REQUEST, REQUEST, &request_schema, &request, span_text("hi"));
    return cluster_outcome(callers[node], REQUEST);
}

/* Opens sessions until both survivors have a replica. filters[n] matches one that only n has. */
static void open_replicated(char filters[3][32])
{
    for (int i = 0; filters[1][0] == '\0' || filters[2][0] == '\0'; i++) {
        char desk[16];
        uint64_t held = cluster_count(1, COUNTER_copies_held);
        cr_assert_lt(i, 32);
        snprintf(desk, sizeof desk, "%d", i);
        (void)returners_open(CRASHED, desk);
        cluster_wait_ms(200);
        snprintf(filters[cluster_count(1, COUNTER_copies_held) > held ? 1 : 2], sizeof filters[0],
                 "desk is '%s'", desk);
    }
}

/* Returns the first survivor that declares the node dead. Its gossip is still in transit. */
static uint32_t crash_with_one_witness(void)
{
    cluster_crash(CRASHED);
    cluster_refuse(CRASHED);
    cluster_stop(2); /* otherwise both timers would expire in the same instant */
    cluster_wait_ms(30);
    cluster_go_on(2, false);
    for (int ms = 0; cluster_count(1, COUNTER_deaths) + cluster_count(2, COUNTER_deaths) == 0;
         ms++) {
        cr_assert_lt(ms, 15000);
        cluster_release_all();
        cluster_hold(1, 2, CHANNEL_GOSSIP);
        cluster_hold(2, 1, CHANNEL_GOSSIP);
        cluster_wait_ms(1);
    }
    cr_assert_eq(cluster_count(1, COUNTER_deaths) + cluster_count(2, COUNTER_deaths), 1);
    return cluster_count(1, COUNTER_deaths) == 1 ? 1 : 2;
}

Test(scatter_lost, fails_while_the_node_with_the_replica_has_not_seen_the_crash)
{
    char filters[3][32] = {{0}};
    open_replicated(filters);
    uint32_t witness = crash_with_one_witness(), other = 3 - witness;
    cr_expect_eq(broadcast(witness, filters[other]), ERROR_CLUSTER_ROUTING);

    cluster_release_all();
    cluster_wait_ms(1000);
    cr_expect_eq(broadcast(witness, filters[other]), ERROR_CLUSTER_ROUTING);
    cr_expect_eq(broadcast(witness, "desk is 'none'"), ERROR_OK);
}

Test(scatter_lost, a_listing_is_incomplete_then_too)
{
    char filters[3][32] = {{0}};
    open_replicated(filters);
    uint32_t witness = crash_with_one_witness(), caller = callers[witness];
    const struct command listing = {.verb = COMMAND_LIST_SESSIONS,
                                    .filter = span_text(filters[3 - witness])};
    struct result result;
    cluster_say(caller, KIND_COMMAND, REQUEST, &command_schema, &listing, (struct span){0});
    cluster_release_all();
    cluster_wait_ms(6000);
    cr_assert_eq(
        schema_decode(&result_schema, cluster_find(caller, KIND_RESULT, REQUEST)->fields, &result),
        ERROR_OK);
    cr_expect_not(result.is_complete);
}

Test(scatter_lost, succeeds_while_a_member_has_not_seen_the_replacement_join)
{
    callers[0] = cluster_open(0, NULL, NULL);
    cluster_crash(2);
    cluster_refuse(2);
    while (cluster_count(0, COUNTER_deaths) + cluster_count(1, COUNTER_deaths) < 2)
        cluster_wait_ms(100);
    cluster_hold(0, 1, CHANNEL_GOSSIP);
    cluster_hold(2, 1, CHANNEL_GOSSIP);
    cluster_start(2);
    cluster_wait_ms(100);
    cr_expect_eq(broadcast(0, "desk is 'none'"), ERROR_OK);
}
