/* test_large_side_roster.c - nodes that join the smaller side do not make it the larger one. A
 * node that has crashed without refusing connections stands for the other side. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "mesh/topics/topics.h"
#include "tests/unit/mesh/topics/pubsub.h"

enum { A, B, C, D, E, F };

static void join(uint32_t node)
{
    cluster_launch(node);
    (void)pubsub_await_ready(node);
    cluster_wait_ms(2000);
}

static void lose(uint32_t node)
{
    cluster_crash(node);
    cluster_wait_ms(15000);
}

static void open_cluster()
{
    cluster_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.requires_larger_side = true;
    cluster_start(A);
    join(B);
    join(C);
}

TestSuite(side_roster, .init = open_cluster, .fini = cluster_end);

/* Appends at every running node, to paths of all of them. */
static void expect_appends(enum error expected)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        if (cluster_nodes[node].mesh == nullptr)
            continue;
        uint32_t client = cluster_open(node, nullptr, nullptr);
        for (uint8_t path = 'a'; path < 'i'; path++) {
            const struct topic_set set = {
                .path = span_of(&path, 1), .type = VALUE_STRING, .mode = TOPIC_SET_APPEND};
            struct topic_result result;
            cluster_say(client, KIND_SET, path, &topic_set_schema, &set, span_text("+"));
            cluster_wait_ms(20);
            const struct message *answer = cluster_find(client, KIND_TOPIC, path);
            cr_assert_not_null(answer, "node %u", node);
            cr_assert_eq(schema_decode(&topic_result_schema, answer->fields, &result), ERROR_OK);
            cr_assert_eq(result.code, expected, "node %u: %s", node, error_name(result.code));
        }
    }
}

static void remove_node(uint32_t node, uint32_t at)
{
    const struct command remove = {.verb = COMMAND_REMOVE_NODE,
                                   .node = span_text(cluster_nodes[node].config.name)};
    cr_assert_eq(cluster_command(cluster_open(at, nullptr, nullptr), &remove, 5).code, ERROR_OK);
    cluster_wait_ms(2000);
}

static void outnumber_the_absent()
{
    lose(B);
    lose(C);
    join(D);
    join(E);
}

Test(side_roster, new_nodes_do_not_count_until_a_former_one_is_back)
{
    outnumber_the_absent();
    expect_appends(ERROR_CLUSTER_REPARTITION);
    join(B);
    expect_appends(ERROR_OK);
    lose(B); /* three of five */
    expect_appends(ERROR_OK);
}

Test(side_roster, a_removal_ends_the_refusals)
{
    outnumber_the_absent();
    remove_node(B, D);
    expect_appends(ERROR_OK); /* of A and C, A has the lower name */
}

Test(side_roster, a_restart_changes_nothing)
{
    outnumber_the_absent();
    lose(D);
    join(D);
    expect_appends(ERROR_CLUSTER_REPARTITION);
    cluster_nodes[A].config.seeds = 1;
    cluster_nodes[A].seed = D;
    lose(A);
    join(A);
    expect_appends(ERROR_CLUSTER_REPARTITION);
}

Test(side_roster, a_node_that_joins_before_the_detection_does_not_count)
{
    cluster_crash(B);
    cluster_crash(C);
    cluster_launch(D);
    cluster_wait_ms(15000);
    (void)pubsub_await_ready(D);
    expect_appends(ERROR_CLUSTER_REPARTITION);
}

Test(side_roster, a_joiner_learns_of_losses_however_old)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.hint_window_ms = 1000;
    outnumber_the_absent();
    expect_appends(ERROR_CLUSTER_REPARTITION);
}

Test(side_roster, the_larger_side_grows_without_a_lost_node)
{
    lose(C);
    join(D);
    join(E);
    lose(B); /* A alone remains of the first three */
    expect_appends(ERROR_OK);
}
