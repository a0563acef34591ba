/* test_large_lost_nodes.c - tests that a joiner judges a loss as its witnesses do. */
#include <time.h>

#include "mesh/directory/directory.c"
#include "mesh/loop/core.h"
#include "mesh/service_base/lost_reports.h"
#include "tests/unit/mesh/durable/devices.h"

TestSuite(lost_nodes, .init = devices_begin, .fini = cluster_end);

enum { LOST = 2, JOINER = 3 };

static const struct service_env *env_at(uint32_t node)
{
    return &cluster_nodes[node].mesh->services->env;
}

static bool is_close_complete(uint32_t node)
{
    const struct command close = {.verb = COMMAND_CLOSE, .filter = span_text("state is 'stolen'")};
    uint32_t controller = cluster_open(node, NULL, NULL);
    struct node_answer answers[CLUSTER_NODES];
    cluster_say(controller, KIND_COMMAND, 9, &command_schema, &close, (struct span){0});
    devices_await(controller, KIND_RESULT);
    size_t count = cluster_answers(controller, 9, answers, CLUSTER_NODES);
    while (count > 0 && answers[count - 1].code == ERROR_OK)
        count--;
    return count == 0;
}

static void join_after_loss(bool is_refusing)
{
    devices_start(3);
    cluster_cut_off(LOST);
    if (is_refusing)
        cluster_refuse(LOST);
    cluster_wait_ms(10000);
    cluster_launch(JOINER);
    (void)pubsub_await_ready(JOINER);
}

Test(lost_nodes, a_silent_node_makes_a_joiners_command_incomplete_without_named_sessions)
{
    join_after_loss(false);
    cr_assert_not(is_close_complete(JOINER));
    cr_assert_not(env_at(JOINER)->lost_nodes->is_shared);
    cluster_wait_ms(cluster_nodes[0].config.session_reconnect_ms);
    cr_assert(is_close_complete(JOINER));
}

Test(lost_nodes, the_joiner_learns_the_age_of_the_loss)
{
    join_after_loss(false);
    const struct lost_node *seen = &env_at(0)->lost_nodes->all[0];
    const struct lost_node *learned = lost_nodes_find(env_at(JOINER), seen->node.instance);
    cr_assert_not_null(learned);
    cr_assert_geq(learned->lost_ms, seen->lost_ms);
    cr_assert_leq(learned->lost_ms, seen->lost_ms + 1000);
}

Test(lost_nodes, a_refusing_one_does_not)
{
    join_after_loss(true);
    cr_assert(is_close_complete(JOINER));
}

Test(lost_nodes, witnesses_do_not_report_a_loss_to_each_other)
{
    devices_start(3);
    cluster_cut_off(LOST);
    cluster_wait_ms(10000);
    for (uint32_t node = 0; node < LOST; node++) {
        cr_assert_eq(env_at(node)->lost_nodes->count, 1);
        cr_assert_eq(env_at(node)->lost_nodes->all[0].list_ns, 0);
    }
}

Test(lost_nodes, a_later_refusal_reaches_the_joiner)
{
    join_after_loss(false);
    for (uint32_t node = 0; node < LOST; node++)
        lost_nodes_refused(env_at(node), mesh_instance(cluster_nodes[LOST].mesh));
    cluster_wait_ms(3000);
    cr_assert(is_close_complete(JOINER));
}

/* Returns the lowest CPU time of several reviews, with this many records in the table. */
static clock_t review_cost(const struct service_env *env, uint32_t records)
{
    clock_t lowest = 0;
    for (uint32_t i = env->lost_nodes->count; i < records; i++) {
        const struct lost_report report = {.instance = i,
                                           .lost_ms = shared_clock_ms(env->context),
                                           .state = LOST_ENDED,
                                           .name = span_text("old")};
        lost_nodes_merge(env, &report, LOST_LEARNED);
    }
    for (int round = 0; round < 5; round++) {
        clock_t began = clock();
        lost_reports_review(env);
        clock_t cost = clock() - began;
        lowest = round == 0 || cost < lowest ? cost : lowest;
    }
    cr_assert_eq(env->lost_nodes->count, records);
    return lowest;
}

Test(lost_nodes, reviewing_and_freeing_the_reports_of_crashed_nodes_take_linear_time)
{
    static const uint8_t path[9] = {'x'};
    devices_start(3);
    cluster_cut_off(LOST);
    cluster_wait_ms(10000);
    const struct service_env *env = env_at(0);
    struct directory_shard crashed = {.visibility = SHARD_LOST};
    struct handler_index *index = &env->directory->index.handlers;
    enum { REPORTS = 40000 };
    static struct handler *reports[REPORTS];
    clock_t began = clock();
    for (uint32_t i = 0; i < REPORTS; i++) {
        const struct directory_entry entry = {.session = {1, i},
                                              .handler_kind = OWNERSHIP_KIND_NAME,
                                              .path = span_of(path, sizeof path)};
        reports[i] = handler_index_add(index, &crashed, &entry);
    }
    clock_t adding = clock() - began;
    clock_t one = review_cost(env, 1), many = review_cost(env, 300);
    began = clock();
    for (uint32_t i = 0; i < REPORTS; i++)
        handler_index_remove(index, reports[i]);
    clock_t freeing = clock() - began;
    /* A search through the newer reports would make this ratio over 100. */
    cr_assert_lt(freeing, 20 * adding, "%ld and %ld", (long)adding, (long)freeing);
    /* A pass for each record would make the ratio about 100. */
    cr_assert_lt(many, 20 * one, "%ld and %ld", (long)one, (long)many);
}
