/* test_large_lost_nodes.c - a joiner judges a loss as its witnesses do. */
#include "mesh/loop/core.h"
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
