/* test_named_control_absent.c - a change by filter is incomplete for as long as a durable session
 * exists only on absent nodes, and no longer. A request to a filter reports such sessions. */
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/sessions/session_capacity.h"
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

enum { NEAR, HOST, OTHER }; /* controllers connect to NEAR */
enum { FAILOVER_MS = 15000 };

static void begin(void)
{
    devices_begin();
    cluster_disks_begin();
}

static void end(void)
{
    cluster_disks_clear();
    cluster_end();
}

TestSuite(absent_sessions, .init = begin, .fini = end);

static struct {
    struct result result;
    char node[64], text[256]; /* of the row with an error; empty: there is none */
} last;

/* Runs a command for all named sessions at a node, and returns whether its result is complete. */
static bool run_at(uint32_t node, struct command command, struct span body)
{
    struct node_answer rows[CLUSTER_NODES + 1];
    uint32_t controller = emitters_open(node);
    command.filter = span_text("has $Name");
    cluster_say(controller, KIND_COMMAND, 1, &command_schema, &command, body);
    devices_await(controller, KIND_RESULT);
    memset(&last, 0, sizeof last);
    cr_assert_eq(schema_decode(&result_schema, cluster_find(controller, KIND_RESULT, 1)->fields,
                               &last.result),
                 ERROR_OK);
    for (size_t i = cluster_answers(controller, 1, rows, CLUSTER_NODES + 1); i-- > 0;) {
        if (rows[i].code == ERROR_OK)
            continue;
        snprintf(last.node, sizeof last.node, "%.*s", (int)rows[i].node.bytes, rows[i].node.data);
        snprintf(last.text, sizeof last.text, "%.*s", (int)rows[i].text.bytes, rows[i].text.data);
    }
    cluster_disconnect(controller);
    cr_assert_eq(last.result.code, ERROR_OK);
    return last.result.is_complete;
}

#define RUN(...) run_at(NEAR, (struct command){__VA_ARGS__}, (struct span){0})

static void expect_missed(uint32_t keeper)
{
    cr_assert_not(RUN(.verb = COMMAND_CLOSE));
    cr_assert_str_eq(last.node, cluster_nodes[keeper].config.name);
    cr_assert_not_null(strstr(last.text, "weftctl node remove"), "%s", last.text);
}

static void expect_closed(uint32_t sessions)
{
    cr_assert(RUN(.verb = COMMAND_CLOSE), "%s: %s", last.node, last.text);
    cr_assert_eq(last.result.applied, sessions);
}

/* Leaves an offline session on HOST and in its file. It has no subscription. */
static void open_session(uint32_t copies)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = copies;
    devices_start(3);
    cluster_disconnect(devices_open(HOST, DURABLE()));
    cluster_wait_ms(500);
    cr_assert(cluster_disks_save(HOST));
}

static void crash(uint32_t node)
{
    cluster_crash(node);
    cluster_refuse(node);
}

static void restore(uint32_t node)
{
    cluster_disks_restore(node, NEAR);
    cluster_wait_ms(FAILOVER_MS);
}

Test(absent_sessions, a_session_without_replicas_is_missed_until_its_host_restarts)
{
    open_session(0);
    crash(HOST);
    cluster_wait_ms(FAILOVER_MS);
    expect_missed(HOST);
    restore(HOST);
    expect_closed(1);
}

Test(absent_sessions, every_change_listing_and_dry_run_is_incomplete)
{
    uint8_t role[16], property[32];
    struct writer roles, properties;
    writer_init(&roles, role, sizeof role);
    writer_init(&properties, property, sizeof property);
    schema_group_encode(&role_schema, &(struct role){span_text("op")}, &roles);
    schema_group_encode(&property_schema,
                        &(struct property){.key = span_text("site"), .is_absent = true},
                        &properties);
    open_session(0);
    crash(HOST);
    cluster_wait_ms(FAILOVER_MS);
    cr_assert_not(RUN(.verb = COMMAND_CLOSE, .expect_max = 5));
    cr_assert_not(RUN(.verb = COMMAND_DISCONNECT));
    cr_assert_not(RUN(.verb = COMMAND_SET_CONFLATED));
    cr_assert_not(RUN(.verb = COMMAND_SUBSCRIBE, .selector = span_text("news")));
    cr_assert_not(RUN(.verb = COMMAND_UNSUBSCRIBE, .selector = span_text("news")));
    cr_assert_not(
        RUN(.verb = COMMAND_CHANGE_ROLES, .remove_roles = span_of(role, sizeof role - roles.left)));
    cr_assert_not(run_at(NEAR, (struct command){.verb = COMMAND_SET_PROPERTIES},
                         span_of(property, sizeof property - properties.left)));
    cr_assert_not(RUN(.verb = COMMAND_LIST_SESSIONS));
    cr_assert_not(RUN(.verb = COMMAND_CLOSE, .dry_run = true));
    cr_assert_not(RUN(.verb = COMMAND_CLOSE, .dry_run = true, .expect_max = 5));
}

/* Sends a request to all named sessions from NEAR, and checks its RESPONSE. */
static void expect_stranded(const char *nodes, uint32_t sessions)
{
    const struct request request = {.path = span_text("rpc"),
                                    .type = VALUE_STRING,
                                    .timeout_ms = 1000,
                                    .filter = span_text("has $Name")};
    struct response response;
    uint32_t caller = emitters_open(NEAR);
    cluster_say(caller, KIND_REQUEST, 1, &request_schema, &request, span_text("x"));
    devices_await(caller, KIND_RESPONSE);
    cr_assert_eq(
        schema_decode(&response_schema, cluster_find(caller, KIND_RESPONSE, 1)->fields, &response),
        ERROR_OK);
    cr_assert_eq(response.outcome, ERROR_OK);
    cr_assert(span_equal(response.stranded_nodes, span_text(nodes)));
    cr_assert_eq(response.stranded_sessions, sessions);
}

Test(absent_sessions, a_request_succeeds_and_reports_the_sessions_until_their_host_restarts)
{
    open_session(0);
    expect_stranded("", 0);
    crash(HOST);
    cluster_wait_ms(FAILOVER_MS);
    expect_stranded("b", 1);
    restore(HOST);
    expect_stranded("", 0);
}

Test(absent_sessions, a_caller_without_view_session_does_not_learn_their_number)
{
    static const struct mesh_permission rules[] = {{"*", "send_to_session"}};
    open_session(0);
    crash(HOST);
    cluster_wait_ms(FAILOVER_MS);
    cluster_nodes[NEAR].config.permissions = rules;
    cluster_nodes[NEAR].config.permissions_count = 1;
    cluster_tell(cluster_connect(NEAR), MESH_RECONFIGURED);
    expect_stranded("b", 0);
}

Test(absent_sessions, a_request_does_not_report_adopted_sessions)
{
    open_session(1);
    crash(HOST);
    cluster_wait_ms(FAILOVER_MS);
    expect_stranded("", 0);
}

/* The command is sent in the millisecond in which its node declares the host dead. */
Test(absent_sessions, an_ordinary_crash_delays_a_command_only_until_the_adoption)
{
    open_session(1);
    crash(HOST);
    for (int ms = 0; ms < FAILOVER_MS && cluster_count(NEAR, COUNTER_deaths) == 0; ms++)
        cluster_wait_ms(1);
    expect_closed(1);
    cr_assert_lt(last.result.took_us, 500 * 1000);
    expect_closed(0);
}

Test(absent_sessions, a_session_that_is_lost_in_a_restart_without_a_file_is_not_missed)
{
    open_session(0);
    devices_restart(HOST, NEAR);
    expect_closed(0);
}

/* The host restarts without its file, but the other absent node may still have a replica. */
Test(absent_sessions, a_host_that_is_lost_with_its_replica_leaves_commands_waiting_for_both)
{
    const struct command close = {.verb = COMMAND_CLOSE};
    open_session(1);
    const uint32_t holder = devices_replicas_at(NEAR) > 0 ? NEAR : OTHER;
    const uint32_t survivor = holder == NEAR ? OTHER : NEAR;
    cluster_cut_off(holder);
    crash(HOST);
    cluster_wait_ms(FAILOVER_MS);
    cr_assert_not(run_at(survivor, close, (struct span){0}));
    cr_assert_str_eq(last.node, cluster_nodes[HOST].config.name);
    devices_restart(HOST, survivor);
    cr_assert_not(run_at(survivor, close, (struct span){0}));
    cr_assert_str_eq(last.node, cluster_nodes[holder].config.name);
    cluster_heal(holder);
    cluster_wait_ms(2 * FAILOVER_MS);
    cr_assert(run_at(survivor, close, (struct span){0}), "%s", last.text);
    cr_assert_eq(last.result.applied, 1);
}

Test(absent_sessions, a_node_that_has_stopped_keeps_its_sessions_in_its_file)
{
    open_session(0);
    cluster_tell(cluster_connect(HOST), MESH_STOP);
    cluster_wait_ms(FAILOVER_MS);
    cr_assert(cluster_nodes[HOST].is_stopped);
    expect_missed(HOST);
    cluster_crash(HOST);
    restore(HOST);
    expect_closed(1);
}

Test(absent_sessions, a_partition_counts_for_longer_than_unnamed_sessions_last)
{
    open_session(0);
    cluster_cut_off(HOST);
    cluster_wait_ms(FAILOVER_MS + cluster_nodes[NEAR].config.session_reconnect_ms);
    expect_missed(HOST);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 1);
    cluster_heal(HOST);
    cluster_wait_ms(2 * FAILOVER_MS);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0, "the close has arrived as a hint");
    expect_closed(0);
}

Test(absent_sessions, a_firewall_that_rejects_connections_hides_no_session)
{
    open_session(0);
    cluster_cut_off(HOST);
    cluster_wait_ms(FAILOVER_MS);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        lost_nodes_refused(&cluster_nodes[node].mesh->services->env,
                           cluster_nodes[HOST].mesh->context.instance);
    expect_missed(HOST);
}

Test(absent_sessions, a_node_that_has_joined_since_gets_the_same_result)
{
    cluster_nodes[HOST].config.copies_number = 0;
    devices_start(2);
    cluster_disconnect(devices_open(HOST, DURABLE()));
    crash(HOST);
    cluster_wait_ms(FAILOVER_MS);
    devices_restart(OTHER, NEAR);
    cr_assert_not(run_at(OTHER, (struct command){.verb = COMMAND_CLOSE}, (struct span){0}));
    cr_assert_not_null(strstr(last.text, "weftctl node remove"), "%s", last.text);
}

Test(absent_sessions, the_end_of_the_hint_window_makes_commands_complete)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.hint_window_ms = 20000;
    open_session(0);
    crash(HOST);
    cluster_wait_ms(FAILOVER_MS);
    expect_missed(HOST);
    cluster_wait_ms(FAILOVER_MS);
    expect_closed(0);
}

Test(absent_sessions, a_session_without_room_is_missed_and_the_result_names_the_limit)
{
    enum { ROOM = 8, DEVICES = ROOM + SPARE_TRANSIT_SLOTS + 1 };
    struct node_answer rows[2];
    cluster_nodes[NEAR].config.sessions_max = ROOM;
    cluster_nodes[HOST].config.sessions_max = 2 * DEVICES;
    devices_start(2);
    uint32_t controller = emitters_open(NEAR);
    for (uint32_t i = 0; i < DEVICES; i++) {
        char name[16];
        snprintf(name, sizeof name, "pump-%u", i);
        (void)devices_hello(HOST, DURABLE(.name = name));
    }
    cluster_wait_ms(500);
    crash(HOST);
    cluster_wait_ms(FAILOVER_MS);
    cr_assert_gt(cluster_count(NEAR, COUNTER_sessions_unhosted), 0);
    const struct command change = {.verb = COMMAND_SET_CONFLATED, .filter = span_text("has site")};
    cr_assert_not(cluster_command(controller, &change, 1).is_complete);
    cr_assert_eq(cluster_answers(controller, 1, rows, 2), 2);
    snprintf(last.text, sizeof last.text, "%.*s", (int)rows[1].text.bytes, rows[1].text.data);
    cr_assert_not_null(strstr(last.text, "sessions.max"), "%s", last.text);
}

static void restart_gracefully(uint32_t node, uint32_t seed)
{
    cluster_tell(cluster_connect(node), MESH_STOP);
    cluster_wait_ms(5000);
    devices_restart(node, seed);
    cluster_wait_ms(5000);
}

Test(absent_sessions, a_close_outlasts_a_rolling_restart_of_the_nodes_that_know_it)
{
    open_session(1);
    cluster_cut_off(HOST);
    cluster_wait_ms(FAILOVER_MS);
    cr_assert_not(RUN(.verb = COMMAND_CLOSE), "the host may have new sessions");
    cr_assert_eq(last.result.applied, 1);
    restart_gracefully(NEAR, OTHER);
    restart_gracefully(OTHER, NEAR);
    restart_gracefully(NEAR, OTHER);
    cluster_heal(HOST);
    cluster_wait_ms(2 * FAILOVER_MS);
    cr_assert_eq(devices_total(COUNTER_nodes_absent), 0);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0);
}
