/* test_durable_role_inboxes.c - tests inbox limits per role, lowered limits, and the warning at
 * 80%. */
#include <stdio.h>

#include "mesh/emit/delivery/inbox_watch.h"
#include "mesh/emit/delivery/recipient.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"

static struct mesh_role_inbox roles[2];
static struct mesh_inbox_limits *const limits = &roles[0].limits;
static uint32_t publisher;
static struct session_id pump;

static void begin(void)
{
    devices_begin();
    roles[0] = (struct mesh_role_inbox){"device", {.messages = 10}};
    roles[1] = (struct mesh_role_inbox){"backend", {.messages = 20}};
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        struct mesh_config *config = &cluster_nodes[node].config;
        config->inbox_messages = 4;
        config->anonymous_roles = "device";
        config->role_inboxes = roles;
        config->role_inboxes_count = 2;
    }
}

TestSuite(role_inboxes, .init = begin, .fini = cluster_end);

/* Leaves an offline subscriber on node 0, and a publisher on the last node. */
static void start(uint32_t nodes)
{
    devices_start(nodes);
    publisher = emitters_open(nodes - 1);
    uint32_t device = devices_subscriber(0, 1);
    pump = cluster_clients[device].session;
    cluster_disconnect(device);
    cluster_wait_ms(500);
}

static void submit(uint32_t node, enum mesh_input_type type)
{
    uint32_t any = cluster_connect(node);
    cluster_tell(any, type);
    cluster_disconnect(any);
    cluster_wait_ms(50);
}

static void publish(uint32_t first, uint32_t last)
{
    char value[16];
    for (uint32_t i = first; i <= last; i++) {
        snprintf(value, sizeof value, "%u", i);
        EMIT(publisher, "jobs/a", value, .delivery = 1);
        devices_await(publisher, KIND_EMITTED);
        cluster_forget(publisher);
    }
}

static const struct inbox *inbox_on(uint32_t node)
{
    const struct mesh *mesh = cluster_nodes[node].mesh;
    return &recipient_find(mesh->services->emitter, sessions_find(mesh->sessions, pump))->inbox;
}

/* Runs a sweep, and returns the number of its warnings. */
static uint32_t sweep(uint32_t node)
{
    uint32_t warnings = 0;
    cluster_nodes[node].notices_count = 0;
    submit(node, MESH_LAGGED);
    for (size_t i = 0; i < cluster_nodes[node].notices_count; i++)
        warnings += cluster_nodes[node].notices[i] == NOTICE_INBOX_NEARLY_FULL;
    return warnings;
}

static void set_limit(uint32_t messages)
{
    limits->messages = messages;
    submit(0, MESH_RECONFIGURED);
}

static void expect_inbox(uint32_t node, const char *expected)
{
    uint32_t device = devices_resume(node, DURABLE());
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, expected);
}

Test(role_inboxes, a_reload_and_a_new_role_reach_an_offline_session)
{
    start(1);
    publish(1, 30);
    cr_assert_eq(inbox_on(0)->count, 10);
    set_limit(12);
    publish(1, 30);
    cr_assert_eq(inbox_on(0)->count, 12);
    uint8_t group[32];
    struct writer writer;
    writer_init(&writer, group, sizeof group);
    schema_group_encode(&role_schema, &(struct role){span_text("backend")}, &writer);
    const struct command command = {.verb = COMMAND_CHANGE_ROLES,
                                    .session = pump,
                                    .add_roles = span_of(group, sizeof group - writer.left)};
    cr_assert_eq(cluster_command(cluster_open(0, NULL, NULL), &command, 1).code, ERROR_OK);
    publish(1, 30);
    cr_assert_eq(inbox_on(0)->count, 20);
    set_limit(25);
    publish(1, 30);
    cr_assert_eq(inbox_on(0)->count, 25, "the highest applies, in any order");
}

Test(role_inboxes, a_member_of_a_group_has_the_limit_of_its_role)
{
    devices_start(1);
    publisher = emitters_open(0);
    uint32_t device = devices_open(0, DURABLE());
    SUBSCRIBE(device, "jobs/+", .group = span_text("workers"), .delivery = 1);
    cluster_disconnect(device);
    publish(1, 9);
    cr_assert_eq(sweep(0), 1);
    expect_inbox(0, "1 2 3 4 5 6 7 8 9");
}

Test(role_inboxes, an_inbox_above_its_limit_stops_growing_and_moves_whole)
{
    start(2);
    publish(1, 8);
    set_limit(5);
    publish(9, 9);
    expect_inbox(1, "1 2 3 4 5 6 7 8");
}

Test(role_inboxes, drop_oldest_exchanges_one_for_one_also_after_a_failover)
{
    cluster_nodes[0].config.inbox_drops_oldest = cluster_nodes[1].config.inbox_drops_oldest = true;
    start(2);
    publish(1, 8);
    set_limit(5);
    publish(9, 9);
    cluster_crash(0);
    devices_await_adoption(1);
    publish(10, 10);
    cr_assert_eq(sweep(1), 1);
    cr_assert_eq(cluster_count(1, COUNTER_inbox_fullest_permille), 1600);
    expect_inbox(1, "3 4 5 6 7 8 9 10");
}

Test(role_inboxes, messages_of_varying_size_do_not_erode_an_inbox_above_its_bytes)
{
    cluster_nodes[0].config.inbox_drops_oldest = true;
    limits->messages = 1000;
    start(1);
    publish(1, 31);
    uint64_t bytes = inbox_on(0)->bytes;
    limits->bytes = (uint32_t)bytes / 4;
    submit(0, MESH_RECONFIGURED);
    for (uint32_t i = 0; i < 100; i++) {
        publish(98, 100 + i % 3);
        cr_assert_leq(inbox_on(0)->bytes, bytes);
        cr_assert_geq(inbox_on(0)->bytes, bytes - bytes / 20);
    }
    /* Only the last notice keeps its text, so those of the conditions must not follow it. */
    struct condition *conditions = cluster_nodes[0].mesh->conditions.all;
    for (unsigned i = 0; i < STATS_CONDITIONS; i++)
        conditions[i].is_logged = strcmp(conditions_name(i), "inbox-nearly-full") == 0 ||
                                  strcmp(conditions_name(i), "messages-dropped") == 0;
    cr_assert_eq(sweep(0), 1);
    cr_assert_not_null(strstr(cluster_said(0, NOTICE_INBOX_NEARLY_FULL), "limits.inbox_bytes"));
}

Test(role_inboxes, an_inbox_far_above_its_limit_is_neither_blocked_nor_compacted)
{
    enum { MESSAGES = EMIT_POSITIONS_SPAN + 100 };
    cluster_nodes[0].config.inbox_drops_oldest = true;
    start(1);
    publish(1, 1);
    const struct mesh *mesh = cluster_nodes[0].mesh;
    struct emitter *emitter = mesh->services->emitter;
    struct recipient *recipient = recipient_find(emitter, sessions_find(mesh->sessions, pump));
    const struct inbox_entry entry = *inbox_slot(&recipient->inbox, recipient->inbox.first);
    while (recipient->inbox.count < MESSAGES)
        recipient_append(emitter, recipient, &entry);
    uint64_t next = recipient->inbox.next;
    publish(2, 4);
    cr_assert_eq(recipient->inbox.count, MESSAGES);
    cr_assert_eq(recipient->inbox.next, next + 3);
}

Test(role_inboxes, a_merge_keeps_a_copy_above_the_limit)
{
    start(2);
    publisher = emitters_open(0);
    cluster_cut_off(1);
    cluster_wait_ms(15000);
    publish(1, 8);
    set_limit(5);
    uint32_t device = devices_resume(1, DURABLE());
    cluster_heal(1);
    cluster_wait_ms(15000);
    EXPECT_VALUES(device, "1 2 3 4 5 6 7 8");
}

Test(role_inboxes, the_warning_comes_once_for_each_crossing)
{
    start(2);
    publish(1, 7);
    cr_assert_eq(sweep(0), 0);
    cr_assert_eq(cluster_count(0, COUNTER_inbox_fullest_permille), 700);
    publish(8, 8);
    cr_assert_eq(sweep(0), 1);
    cr_assert_eq(sweep(0), 0);
    cr_assert_eq(sweep(1), 0, "a replica causes none");
    cr_assert_eq(devices_total(COUNTER_inboxes_nearly_full), 1);
    cr_assert(
        session_id_equal(inbox_watch_fullest(cluster_nodes[0].mesh->services->emitter)->id, pump));
    set_limit(20);
    cr_assert_eq(sweep(0), 0);
    cr_assert_eq(cluster_count(0, COUNTER_inboxes_nearly_full), 0);
    publish(9, 16);
    cr_assert_eq(sweep(0), 1);
    (void)devices_open(0, DURABLE(.is_fresh = true));
    cr_assert_eq(sweep(0), 0);
    cr_assert_eq(cluster_count(0, COUNTER_inbox_fullest_permille), 0);
    cr_assert_null(inbox_watch_fullest(cluster_nodes[0].mesh->services->emitter));
}

Test(role_inboxes, expired_messages_cause_no_warning)
{
    start(1);
    for (int i = 0; i < 9; i++)
        EMIT(publisher, "jobs/a", "stale", .delivery = 1, .ttl_ms = 1000);
    cluster_wait_ms(1100);
    cr_assert_eq(sweep(0), 0);
}

Test(role_inboxes, a_session_stays_dormant_after_a_failover_until_it_connects)
{
    limits->dormant_ms = 60000;
    start(2);
    publish(1, 11);
    cr_assert_eq(sweep(0), 1);
    cr_assert_eq(cluster_count(0, COUNTER_emit_dropped_dormant), 0);
    cluster_wait_ms(61000);
    cr_assert_eq(sweep(0), 0);
    cr_assert_eq(cluster_count(0, COUNTER_inbox_fullest_permille), 0);
    cluster_crash(0);
    devices_await_adoption(1);
    publisher = emitters_open(1);
    publish(12, 12);
    cr_assert_eq(sweep(1), 0);
    cr_assert_eq(cluster_count(1, COUNTER_inboxes_dormant), 1);
    cr_assert_eq(cluster_count(1, COUNTER_emit_dropped_dormant), 1);
    (void)devices_resume(1, DURABLE());
    cr_assert_eq(sweep(1), 1);
    cr_assert_eq(cluster_count(1, COUNTER_inboxes_dormant), 0);
}

Test(role_inboxes, a_connected_backend_is_logged_before_an_offline_fleet)
{
    cluster_nodes[0].config.sessions_max = 2 * INBOX_WARNINGS_MAX;
    start(1);
    for (char name[] = "a"; name[0] < 'a' + INBOX_WARNINGS_MAX; name[0]++) {
        uint32_t device = devices_open(0, DURABLE(.name = name));
        SUBSCRIBE(device, "jobs/+", .delivery = 1);
        cluster_disconnect(device);
    }
    uint32_t backend = devices_open(0, DURABLE(.name = "backend"));
    SUBSCRIBE(backend, "jobs/+", .delivery = 1);
    cluster_wait_ms(100);
    publish(1, 8);
    cr_assert_eq(sweep(0), INBOX_WARNINGS_MAX);
    const struct mesh *mesh = cluster_nodes[0].mesh;
    const struct session *session = sessions_find(mesh->sessions, cluster_clients[backend].session);
    cr_assert(recipient_find(mesh->services->emitter, session)->has_warned);
    cr_assert_eq(sweep(0), 2);
}
