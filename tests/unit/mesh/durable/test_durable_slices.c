/* test_durable_slices.c - a node with more sessions than its background tasks take in one slice. */
#include <stdio.h>

#include "mesh/durable/durable_state.h"
#include "mesh/loop/core.h"
#include "mesh/session_timeouts.h"
#include "mesh/sessions/session_table.h"
#include "tests/unit/mesh/durable/devices.h"

enum { DEVICES = 1100, SLICE = 64, PER_BARRIER = 512, EXPIRY_S = 60 };

static struct device device_of(uint32_t i)
{
    static char name[16];
    (void)snprintf(name, sizeof name, "d%u", i);
    return DURABLE(.name = name);
}

/* Gives node 0 offline sessions while it is alone, which is cheaper, and then starts the others. */
static void start_with_copies(uint32_t copies)
{
    devices_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.sessions_max = 2 * DEVICES;
        cluster_nodes[i].config.copies_number = copies;
    }
    devices_start(1);
    uint32_t client = cluster_connect(0);
    for (uint32_t i = 0; i < DEVICES; i++) {
        const struct client_hello hello = {.version_min = 1,
                                           .version_max = 1,
                                           .name = span_text(device_of(i).name),
                                           .expiry_s = EXPIRY_S};
        cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
        cluster_disconnect(client);
        cluster_forget(client);
    }
    devices_restart(1, 0);
    devices_restart(2, 0);
    cluster_wait_ms(1000);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), DEVICES);
}

/* Lets a node adopt one more slice, after which it waits as if a member had fallen behind. */
static void allow_one_slice(uint32_t node)
{
    struct durable *durable = cluster_nodes[node].mesh->services->durable;
    durable->adoption.uncovered = PER_BARRIER - 1;
    durable->adoption.barrier = UINT64_MAX;
}

TestSuite(slices, .fini = cluster_end);

Test(slices, a_login_outwaits_a_long_adoption_and_its_session_goes_first)
{
    enum { WAITING = 8 }; /* enough for each node to hold some of them */
    uint32_t clients[WAITING];
    start_with_copies(1);
    allow_one_slice(1);
    allow_one_slice(2);
    cluster_crash(0);
    cluster_wait_ms(18000);
    for (uint32_t i = 0; i < WAITING; i++)
        clients[i] = devices_hello(1, device_of(DEVICES - 1 - i));
    cluster_wait_ms(100);
    allow_one_slice(1);
    allow_one_slice(2);
    for (uint32_t i = 0; i < WAITING; i++)
        cr_assert_str_eq(devices_answer(clients[i]), "resumed");
    cr_assert_eq(devices_total(COUNTER_sessions_adopted), (uint64_t)4 * SLICE);
}

Test(slices, a_second_replica_outwaits_the_first)
{
    start_with_copies(2);
    allow_one_slice(1);
    cluster_crash(0);
    cluster_wait_ms(12000);
    cr_assert_lt(devices_total(COUNTER_sessions_adopted), DEVICES);
    cluster_nodes[1].mesh->services->durable->adoption.barrier = 0;
    cluster_wait_ms(3000);
    cr_assert_eq(devices_total(COUNTER_sessions_adopted), DEVICES);
    cr_assert_eq(devices_total(COUNTER_sessions_merged), 0);
}

Test(slices, a_node_that_was_declared_dead_resolves_all_conflicts)
{
    start_with_copies(1);
    cluster_stop(0);
    devices_await_adoption(DEVICES);
    cluster_go_on(0, true);
    cluster_wait_ms(10000);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), DEVICES);
    (void)devices_resume(0, device_of(DEVICES - 1));
}

Test(slices, delayed_releases_end_only_a_slice_of_pushed_sessions_at_once)
{
    start_with_copies(0);
    cluster_wait_ms(PUSH_RETURN_MS);
    cluster_nodes[0].config.drain_limit_ms = 10000;
    cluster_hold(1, 2, CHANNEL_FORWARD); /* the receivers release nothing before their barriers */
    cluster_hold(2, 1, CHANNEL_FORWARD);
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    cluster_wait_ms(500);
    cr_assert_eq(cluster_count(1, COUNTER_sessions_offline) +
                     cluster_count(2, COUNTER_sessions_offline),
                 MIGRATION_PUSHES_MAX);
    cluster_release_all();
    cluster_wait_ms(2000);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_migrated), DEVICES);
}

Test(slices, a_long_iteration_does_not_expire_more_sessions)
{
    start_with_copies(0);
    cluster_crash(1);
    cluster_crash(2);
    cluster_wait_ms((EXPIRY_S - 20) * UINT64_C(1000));
    for (int i = 0; i < 500; i++) { /* inputs without a pull */
        cluster_now_ns += 50 * MS_NS;
        mesh_receive(cluster_nodes[0].mesh,
                     &(struct mesh_input){.type = MESH_LAGGED,
                                          .now_ns = cluster_now_ns,
                                          .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS});
    }
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), DEVICES);
    cluster_wait_ms(3000);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 0);
}

Test(slices, tasks_take_turns_in_busy_iterations)
{
    enum { TASKS = 3 };
    uint64_t last[TASKS] = {0};
    devices_begin();
    devices_start(1);
    struct mesh *mesh = cluster_nodes[0].mesh;
    uint32_t client = cluster_connect(0);
    for (uint32_t iteration = 0; iteration <= 2 * TASKS; iteration++) {
        bool is_busy = iteration < 2 * TASKS;
        outbox_charge(mesh->context.outbox, is_busy ? mesh->context.config->work_budget : 0);
        for (uint32_t task = 0; task < TASKS; task++)
            cr_assert_eq(durable_admit_slice(mesh->services->durable, &last[task]),
                         !is_busy || task == iteration % TASKS, "%u in %u", task, iteration);
        cluster_tell(client, MESH_LAGGED);
    }
}

/* ---- reloads ---- */

/* Parks a subscriber of `jobs/+` in a slot that the first slice of a reload does not reach. */
static struct session *park_subscriber(const char *group)
{
    uint32_t client = devices_open(0, DURABLE());
    SUBSCRIBE(client, "jobs/+", .delivery = 1, .group = span_text(group));
    cluster_disconnect(client);
    cluster_wait_ms(10);
    return sessions_find(cluster_nodes[0].mesh->sessions, cluster_clients[client].session);
}

static void restrict_reading(uint32_t client)
{
    static const struct mesh_permission narrow[] = {{"*", "read_topic:jobs/open"},
                                                    {"*", "update_topic"}};
    cluster_nodes[0].config.permissions = narrow;
    cluster_nodes[0].config.permissions_count = 2;
    cluster_tell(client, MESH_RECONFIGURED);
}

Test(slices, a_reload_binds_offline_sessions_before_its_sweep_reaches_them)
{
    start_with_copies(0);
    const struct session *session = park_subscriber("");
    uint32_t publisher = emitters_open(0), reloads = session->reloads;
    restrict_reading(publisher);
    cr_assert_eq(session->reloads, reloads);
    EMIT(publisher, "jobs/secret", "1", .delivery = 1);
    cr_assert_eq(cluster_count(0, COUNTER_emit_denied), 1);
    EMIT(publisher, "jobs/open", "2", .delivery = 1);
    EXPECT_VALUES(devices_resume(0, DURABLE()), "2");
}

Test(slices, repeated_reloads_reach_the_last_offline_member_of_a_group)
{
    start_with_copies(0);
    (void)park_subscriber("g");
    uint32_t client = emitters_open(0);
    restrict_reading(client);
    cr_assert_eq(cluster_count(0, COUNTER_emit_interests), 1);
    restrict_reading(client);
    restrict_reading(client);
    cr_assert_eq(cluster_count(0, COUNTER_emit_interests), 0);
}

Test(slices, a_ban_ends_offline_sessions_in_slices)
{
    static struct span anonymous;
    start_with_copies(0);
    anonymous = span_text("");
    uint32_t client = emitters_open(0);
    cluster_nodes[0].config.banned = &anonymous;
    cluster_nodes[0].config.banned_count = 1;
    cluster_tell(client, MESH_RECONFIGURED);
    cr_assert_eq(devices_closed(client), CLOSE_REASON_ACCESS_DENIED);
    cr_assert_gt(sessions_open(cluster_nodes[0].mesh->sessions), DEVICES / 2);
    cluster_wait_ms(3000);
    cr_assert_eq(sessions_open(cluster_nodes[0].mesh->sessions), 0);
}

/* ---- shutdown ---- */

Test(slices, a_stop_closes_sessions_in_slices_and_misses_none)
{
    enum { CLIENTS = 300 };
    uint32_t clients[CLIENTS];
    devices_begin();
    cluster_nodes[0].config.sessions_max = DEVICES;
    devices_start(2);
    for (uint32_t i = 0; i < CLIENTS; i++)
        clients[i] = i % 10 == 9 ? devices_open(0, device_of(i)) : emitters_open(0);
    cluster_tell(clients[0], MESH_STOP);
    cr_assert_eq(devices_closed(clients[CLIENTS - 1]), 0);
    cluster_disconnect(clients[CLIENTS - 2]);
    cluster_tell(clients[0], MESH_STOP);
    cluster_wait_ms(3000);
    for (uint32_t i = 0; i < CLIENTS; i++)
        cr_assert(i == CLIENTS - 2 || devices_closed(clients[i]) == CLOSE_REASON_NODE_STOPPING);
    cr_assert(cluster_nodes[0].is_stopped);
    devices_await_adoption(CLIENTS / 10);
}

Test(slices, a_departure_counts_the_sessions_at_risk_in_slices)
{
    enum { AUDITED = 101 };
    start_with_copies(0);
    struct mesh *mesh = cluster_nodes[0].mesh;
    const struct departure *departure = &mesh->services->durable->departure;
    cluster_nodes[0].config.work_budget = 4 * (AUDITED - 1);
    cluster_nodes[0].config.drain_limit_ms = 100;
    cluster_hold(0, 1, CHANNEL_FORWARD); /* no session can leave */
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    for (uint32_t ms = 0, before = 0; ms < 5000 && mesh->shutdown.at_risk == 0; ms++) {
        cluster_wait_ms(1);
        cr_assert_leq(departure->at_risk, before + AUDITED);
        before = departure->at_risk;
    }
    cr_assert_eq(mesh->shutdown.at_risk, DEVICES);
    cluster_wait_ms(3000);
    cr_assert_eq(cluster_nodes[0].stopped_with, NOTICE_DRAIN_INCOMPLETE);
}
