/* test_durable_expected_nodes.c - which absent nodes a member expects, how joiners and restarted
 * nodes learn of them, and how an operator removes one. */
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/service_base/lost_reports.h"
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

enum { NEAR, LOST, OTHER };
enum { FAILOVER_MS = 15000, SPREAD_MS = 1500, WINDOW_MS = 120000 };

static void begin(void)
{
    devices_begin();
    cluster_disks_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.hint_window_ms = WINDOW_MS;
}

static void end(void)
{
    cluster_disks_clear();
    cluster_end();
}

TestSuite(expected_nodes, .init = begin, .fini = end);

static const struct service_env *env_of(uint32_t node)
{
    return &cluster_nodes[node].mesh->services->env;
}

/* Requires that the node expects that many others, and that its gauge agrees. */
#define EXPECT_ABSENT(node, count)                                                                 \
    do {                                                                                           \
        cr_assert_eq(cluster_count(node, COUNTER_nodes_absent), count);                            \
        cr_assert_eq(lost_nodes_first_expected(env_of(node)) != 0, (count) != 0);                  \
    } while (0)

/* Starts a cluster with a durable session on LOST, and returns the instance of that node. */
static uint64_t start(uint32_t nodes)
{
    devices_start(nodes);
    cluster_disconnect(devices_subscriber(LOST, 1));
    cluster_wait_ms(500);
    return cluster_nodes[LOST].mesh->context.instance;
}

static void cut_off(uint32_t node)
{
    cluster_cut_off(node);
    cluster_wait_ms(FAILOVER_MS);
}

static void heal(uint32_t node)
{
    cluster_heal(node);
    cluster_wait_ms(2 * FAILOVER_MS);
}

static void crash(uint32_t node)
{
    cluster_crash(node);
    cluster_wait_ms(FAILOVER_MS);
}

static struct node_answer answers[CLUSTER_NODES];

static struct result run_at(uint32_t node, struct command command)
{
    uint32_t operator= emitters_open(node);
    struct result result = cluster_command(operator, & command, 1);
    (void)cluster_answers(operator, 1, answers, CLUSTER_NODES);
    cluster_disconnect(operator);
    cluster_wait_ms(SPREAD_MS);
    return result;
}

static struct result remove_at(uint32_t node, uint32_t removed, bool is_dry)
{
    return run_at(node, (struct command){.verb = COMMAND_REMOVE_NODE,
                                         .node = span_text(cluster_nodes[removed].config.name),
                                         .dry_run = is_dry});
}

/* ---- who is expected ---- */

Test(expected_nodes, a_lost_node_is_expected_until_it_returns)
{
    (void)start(3);
    EXPECT_ABSENT(NEAR, 0);
    cut_off(LOST);
    EXPECT_ABSENT(NEAR, 1);
    EXPECT_ABSENT(LOST, 2);
    heal(LOST);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        EXPECT_ABSENT(node, 0);
}

Test(expected_nodes, a_node_that_has_left_or_was_replaced_is_not_expected)
{
    (void)start(3);
    cluster_tell(cluster_connect(OTHER), MESH_STOP);
    crash(LOST);
    EXPECT_ABSENT(NEAR, 1);
    devices_restart(LOST, NEAR);
    cluster_wait_ms(SPREAD_MS);
    EXPECT_ABSENT(NEAR, 0);
    EXPECT_ABSENT(LOST, 0);
}

Test(expected_nodes, a_joiner_expects_a_lost_node_for_the_rest_of_its_window)
{
    uint64_t instance = start(2);
    crash(LOST);
    cluster_wait_ms(WINDOW_MS / 2);
    devices_restart(OTHER, NEAR);
    cr_assert_eq(lost_nodes_first_expected(env_of(OTHER)), instance);
    uint64_t left_ms = lost_nodes_left_ms(env_of(NEAR), instance);
    cluster_tell(cluster_connect(NEAR), MESH_STOP); /* the only witness */
    cluster_wait_ms(left_ms - SPREAD_MS);
    EXPECT_ABSENT(OTHER, 1);
    cr_assert_eq(lost_nodes_given_up_ms(env_of(OTHER)), 0);
    cluster_wait_ms(2 * SPREAD_MS);
    EXPECT_ABSENT(OTHER, 0);
    cr_assert_neq(lost_nodes_given_up_ms(env_of(OTHER)), 0);
}

Test(expected_nodes, a_node_that_restarts_alone_expects_the_members_in_its_file)
{
    (void)start(3);
    cr_assert(cluster_disks_save(LOST));
    cluster_cut_off(LOST);
    cluster_crash(LOST);
    cluster_disks_restore(LOST, NEAR);
    cluster_wait_ms(FAILOVER_MS);
    EXPECT_ABSENT(LOST, 2);
    heal(LOST);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        EXPECT_ABSENT(node, 0);
}

/* The names in the files are those of members again, although every instance is new. */
Test(expected_nodes, after_a_power_cut_each_node_is_expected_until_it_has_restarted)
{
    (void)start(3);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cr_assert(cluster_disks_save(node));
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_crash(node);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_disks_restore(node, 0);
        cluster_wait_ms(FAILOVER_MS);
        for (uint32_t running = 0; running <= node; running++)
            EXPECT_ABSENT(running, CLUSTER_NODES - 1 - node);
    }
}

Test(expected_nodes, an_old_file_does_not_bring_back_a_node_that_has_left_since)
{
    (void)start(3);
    cr_assert(cluster_disks_save(LOST));
    crash(LOST);
    cluster_tell(cluster_connect(OTHER), MESH_STOP);
    cluster_wait_ms(FAILOVER_MS);
    cluster_disks_restore(LOST, NEAR);
    cluster_wait_ms(FAILOVER_MS);
    EXPECT_ABSENT(LOST, 0);
    EXPECT_ABSENT(NEAR, 0);
}

/* The restarted node is cut off at first, so it decides alone whether to trust its file. */
static void restart_alone_after_departure(uint64_t downtime_ms)
{
    (void)start(3);
    cr_assert(cluster_disks_save(LOST));
    crash(LOST);
    cluster_tell(cluster_connect(OTHER), MESH_STOP);
    cluster_wait_ms(downtime_ms);
    cluster_cut_off(LOST);
    cluster_disks_restore(LOST, NEAR);
    cluster_wait_ms(FAILOVER_MS);
    heal(LOST);
    cr_assert_eq(env_of(LOST)->peers->count, 2);
    EXPECT_ABSENT(LOST, 0);
    EXPECT_ABSENT(NEAR, 0);
}

Test(expected_nodes, the_members_correct_a_node_that_expects_one_that_has_left)
{
    restart_alone_after_departure(FAILOVER_MS);
}

Test(expected_nodes, a_file_from_before_the_window_brings_back_no_forgotten_node)
{
    restart_alone_after_departure(3 * WINDOW_MS);
}

/* Lets NEAR load a list of that many absent nodes, without its last cut_bytes. */
static void load_list(uint32_t nodes, size_t cut_bytes)
{
    static uint8_t list[(LOST_NODES_MAX + 1) * 32];
    struct writer writer;
    writer_init(&writer, list, sizeof list);
    for (uint32_t i = 0; i < nodes; i++) {
        char name[16];
        writer_u64(&writer, 1000 + i);
        writer_u64(&writer, 1);
        writer_u64(&writer, env_of(NEAR)->context->wall_ms);
        writer_u8(&writer, LOST_EXPECTED);
        writer_u8(&writer, (uint8_t)snprintf(name, sizeof name, "x%u", i));
        writer_span(&writer, span_text(name));
    }
    lost_reports_load(env_of(NEAR), span_of(list, sizeof list - writer.left - cut_bytes));
    lost_nodes_settle(env_of(NEAR), false);
    cluster_tell(cluster_connect(NEAR), MESH_CONNECTION_LOST);
    cluster_wait_ms(SPREAD_MS);
}

Test(expected_nodes, three_hundred_absent_nodes_reach_every_member)
{
    devices_start(3);
    load_list(300, 0);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        EXPECT_ABSENT(node, 300);
}

Test(expected_nodes, a_list_ends_at_a_truncated_row_and_at_the_size_of_the_table)
{
    devices_start(1);
    load_list(3, 1);
    EXPECT_ABSENT(NEAR, 2);
    load_list(LOST_NODES_MAX + 1, 0);
    EXPECT_ABSENT(NEAR, LOST_NODES_MAX);
    cr_assert_eq(cluster_count(NEAR, COUNTER_nodes_forgotten), 1);
}

/* ---- removal ---- */

Test(expected_nodes, a_removal_ends_the_wait_on_every_member_and_a_dry_run_does_not)
{
    (void)start(3);
    crash(LOST);
    cr_assert_eq(remove_at(NEAR, LOST, true).matched, 2);
    EXPECT_ABSENT(NEAR, 1);
    cr_assert_geq(remove_at(NEAR, LOST, false).applied, 1);
    cr_assert(cluster_heard(NEAR, NOTICE_NODE_REMOVED));
    EXPECT_ABSENT(NEAR, 0);
    EXPECT_ABSENT(OTHER, 0);
    struct result again = remove_at(OTHER, LOST, false);
    cr_assert(again.matched == 2 && again.applied == 0);
}

Test(expected_nodes, the_log_names_the_caller_and_not_a_principal_in_the_command)
{
    char expected[64];
    (void)start(2);
    crash(LOST);
    const struct command command = {.verb = COMMAND_REMOVE_NODE,
                                    .node = span_text(cluster_nodes[LOST].config.name),
                                    .principal = span_text("ana")};
    cr_assert_eq(cluster_command(emitters_open(NEAR), &command, 1).applied, 1);
    snprintf(expected, sizeof expected, "%s||", cluster_nodes[LOST].config.name);
    cr_assert_str_eq(cluster_said(NEAR, NOTICE_NODE_REMOVED), expected);
}

Test(expected_nodes, every_member_refuses_to_remove_a_live_node)
{
    (void)start(3);
    cr_assert_eq(remove_at(NEAR, LOST, false).applied, 0);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cr_assert_eq(answers[i].code, ERROR_UNSATISFIED_CONSTRAINT);
}

Test(expected_nodes, a_member_that_was_cut_off_learns_of_a_removal)
{
    uint64_t instance = start(3);
    crash(LOST);
    cut_off(OTHER);
    cr_assert_eq(remove_at(NEAR, LOST, false).applied, 1);
    heal(OTHER);
    EXPECT_ABSENT(NEAR, 0);
    EXPECT_ABSENT(OTHER, 0);
    cr_assert(lost_nodes_is_removed(env_of(OTHER), instance));
}

Test(expected_nodes, a_removal_survives_a_restart)
{
    (void)start(2);
    crash(LOST);
    cr_assert(cluster_disks_save(NEAR));
    (void)remove_at(NEAR, LOST, false);
    cr_assert(cluster_disks_save(NEAR));
    cluster_crash(NEAR);
    cluster_disks_restore(NEAR, NEAR);
    cluster_wait_ms(FAILOVER_MS);
    EXPECT_ABSENT(NEAR, 0);
}

Test(expected_nodes, a_removed_node_that_returns_gets_its_hints_and_is_expected_after_the_next_loss)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 0;
    devices_start(3);
    uint32_t device = devices_subscriber(LOST, 1), emitter = emitters_open(NEAR);
    cut_off(LOST);
    devices_emit(emitter, 1, "1");
    (void)remove_at(NEAR, LOST, false);
    devices_emit(emitter, 1, "2");
    cr_assert_eq(cluster_count(NEAR, COUNTER_hints), 2);
    heal(LOST);
    EXPECT_VALUES(device, "1 2");
    cut_off(LOST);
    EXPECT_ABSENT(NEAR, 1);
    EXPECT_ABSENT(OTHER, 1);
}

Test(expected_nodes, the_sessions_of_a_removed_node_merge_when_it_returns)
{
    devices_start(3);
    uint32_t device = devices_subscriber(LOST, 1);
    devices_await_replicas();
    cut_off(LOST);
    (void)remove_at(NEAR, LOST, false);
    devices_emit(emitters_open(NEAR), 1, "1");
    heal(LOST);
    EXPECT_VALUES(device, "1");
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 1);
}

Test(expected_nodes, a_removal_does_not_lower_the_minimum_of_members)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 3;
    (void)start(3);
    crash(LOST);
    cr_assert_eq(remove_at(NEAR, LOST, false).matched, 2);
    cr_assert(mesh_lacks_members(cluster_nodes[NEAR].mesh));
}

static void expect_commands_complete_after_removal(void)
{
    const struct command close = {.verb = COMMAND_CLOSE, .filter = span_text("has $Name")};
    cr_assert_not(run_at(NEAR, close).is_complete);
    cr_assert_eq(remove_at(NEAR, LOST, false).matched, 2);
    cr_assert(run_at(NEAR, close).is_complete);
    cr_assert(run_at(OTHER, close).is_complete);
}

Test(expected_nodes, commands_by_filter_no_longer_wait_for_a_removed_node)
{
    cluster_nodes[LOST].config.copies_number = 0;
    (void)start(3);
    crash(LOST);
    expect_commands_complete_after_removal();
}

Test(expected_nodes, a_node_that_has_left_with_sessions_in_its_file_can_be_removed)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 0;
    (void)start(3);
    cluster_tell(cluster_connect(LOST), MESH_STOP);
    cluster_wait_ms(FAILOVER_MS);
    expect_commands_complete_after_removal();
}

/* The only witness of the departure is replaced before the node that has missed it returns. */
Test(expected_nodes, a_node_that_has_left_during_a_partition_is_not_expected_afterwards)
{
    (void)start(3);
    cut_off(LOST);
    cluster_tell(cluster_connect(OTHER), MESH_STOP);
    cluster_wait_ms(5000);
    cluster_nodes[OTHER].config.name = "spare";
    devices_restart(OTHER, NEAR);
    cluster_wait_ms(SPREAD_MS);
    devices_restart(NEAR, OTHER);
    heal(LOST);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        EXPECT_ABSENT(node, 0);
}
