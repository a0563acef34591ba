/* test_quorum_disks.c - a failing disk costs a healthy majority no more than its node's crash. */
#include <stdio.h>

#include "proto/topic.h"
#include "proto/value.h"
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

enum { FAILING = 2, FAILOVER_MS = 9000, RECOVERY_MS = 15000, STEP_MS = 50, PATHS = 12 };

static void begin(void)
{
    devices_begin();
    cluster_disks_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.min_members = 2;
        cluster_nodes[node].config.will_grace_ms = 15000;
    }
    devices_start(3);
}

static void end(void)
{
    cluster_disks_clear();
    cluster_end();
}

TestSuite(quorum_disks, .init = begin, .fini = end);

static void report_unsaved(uint32_t node, bool is_failing)
{
    const enum counter gauge = COUNTER_topics_file_unsaved_seconds;
    mesh_receive(cluster_nodes[node].mesh,
                 &(struct mesh_input){.type = MESH_COUNTED,
                                      .now_ns = cluster_now_ns,
                                      .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS,
                                      .counter = gauge,
                                      .amount = is_failing ? 1 : -cluster_count(node, gauge)});
    cluster_settle();
}

/* Lets time pass, while the disks of these nodes fail, and the others complete every fsync. */
static void run_with_failing(uint32_t nodes, uint32_t ms)
{
    for (uint32_t waited_ms = 0; waited_ms < ms; waited_ms += STEP_MS) {
        for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
            bool is_failing = (nodes >> node & 1) != 0;
            cluster_nodes[node].config.syncs_always = true;
            if (cluster_nodes[node].mesh == NULL)
                continue;
            if (waited_ms % 1000 == 0)
                report_unsaved(node, is_failing);
            if (!is_failing)
                cluster_disks_sync(node);
        }
        cluster_wait_ms(STEP_MS);
    }
}

static void expect_writes(uint32_t node, uint32_t failing)
{
    uint32_t writer = emitters_open(node);
    for (uint64_t number = 1; number <= PATHS; number++) {
        char path[16];
        snprintf(path, sizeof path, "path/%u", (unsigned)number);
        const struct topic_set set = {.path = span_text(path), .type = VALUE_BINARY};
        cluster_say(writer, KIND_SET, number, &topic_set_schema, &set, span_text("1"));
    }
    run_with_failing(failing, 1000);
    for (uint64_t number = 1; number <= PATHS; number++) {
        struct topic_result result;
        const struct message *reply = cluster_find(writer, KIND_TOPIC, number);
        cr_assert_not_null(reply);
        cr_assert_eq(schema_decode(&topic_result_schema, reply->fields, &result), ERROR_OK);
        cr_assert_eq(result.code, ERROR_OK, "%s", error_name(result.code));
    }
}

Test(quorum_disks, the_others_take_over_the_paths_and_sessions)
{
    uint32_t ordinary = emitters_open(FAILING);
    uint32_t device = devices_open(FAILING, DURABLE(.has_will = true));
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    devices_emit(emitters_open(0), 1, "1");
    run_with_failing(1 << FAILING, FAILOVER_MS);
    cr_assert_eq(devices_closed(ordinary), CLOSE_REASON_NODE_STOPPING);
    cr_assert_eq(devices_closed(device), CLOSE_REASON_NODE_STOPPING);
    expect_writes(0, 1 << FAILING);
    device = devices_hello(0, DURABLE());
    run_with_failing(1 << FAILING, 1000);
    cr_assert_str_eq(devices_answer(device), "resumed");
    EXPECT_VALUES(device, "1");
    run_with_failing(0, 2 * RECOVERY_MS);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
}

/* The others may not have noticed the withdrawal yet, or be in the middle of a failover. */
Test(quorum_disks, the_node_returns_whenever_its_disk_recovers)
{
    for (uint32_t failing_ms = 1000; failing_ms < FAILOVER_MS; failing_ms += 1100) {
        run_with_failing(1 << FAILING, failing_ms);
        run_with_failing(0, RECOVERY_MS);
        cr_assert_eq(devices_total(COUNTER_nodes_absent), 0);
        expect_writes(FAILING, 0);
    }
}

Test(quorum_disks, nodes_stay_while_too_few_disks_work)
{
    uint32_t ordinary = emitters_open(FAILING);
    run_with_failing(1 << FAILING, 1000);
    run_with_failing(1 << FAILING | 1, RECOVERY_MS);
    cr_assert_eq(devices_total(COUNTER_deaths), 0);
    cr_assert_eq(devices_closed(ordinary), 0);
    run_with_failing(1 << FAILING, FAILOVER_MS);
    expect_writes(0, 1 << FAILING);
}

/* Node 2 is down when node 1 restarts. Node 0 never stops, and routes nothing until the sessions in
 * the file of node 1 have a host. */
static void restart_beside_absent_node(bool keeps_disk)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.sessions_need_majority = true;
        cluster_nodes[node].config.expect = CLUSTER_NODES;
    }
    uint32_t device = devices_open(1, DURABLE());
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_crash(2);
    run_with_failing(0, FAILOVER_MS);
    cluster_crash(1);
    cluster_refuse(1);
    if (!keeps_disk)
        cluster_disks_clear();
    cluster_disks_restore(1, 0);
    run_with_failing(0, RECOVERY_MS);
}

Test(quorum_disks, a_node_that_restarts_with_its_sessions_does_not_wait_for_an_absent_one)
{
    restart_beside_absent_node(true);
    uint32_t publisher = emitters_open(0);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    run_with_failing(0, 1000);
    EXPECT(publisher, "ok");
}

Test(quorum_disks, a_node_that_restarts_without_them_does_wait)
{
    restart_beside_absent_node(false);
    cr_assert_str_eq(devices_answer(devices_hello(1, DURABLE())), "NOT_READY");
}
