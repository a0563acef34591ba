/* test_expiry.c - a session that can have messages expires only after a census. */
#include "mesh/loop/core.h"
#include "mesh/sessions/session_terms.h"
#include "tests/unit/mesh/durable/devices.h"

enum {
    EXPIRY_MS = 3000,
    FAILOVER_MS = 15000, /* a node that is cut off has been declared dead by then */
    MERGE_MS = 20000,    /* and the copies have merged this long after its return */
    WINDOW_MS = 60000,
};

static const struct device terms = {.expiry_s = EXPIRY_MS / 1000};

static void begin(void)
{
    devices_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.hint_window_ms = WINDOW_MS;
}

TestSuite(census_expiry, .init = begin, .fini = cluster_end);

static void leave_subscribed(uint32_t node, struct device device, uint8_t level)
{
    uint32_t client = devices_open(node, device);
    SUBSCRIBE(client, "jobs/+", .delivery = level);
    cluster_disconnect(client);
}

/* Node 2 is absent, and has never had the session, which is overdue on node 0 with one message. */
static void become_overdue(void)
{
    devices_start(3);
    cluster_cut_off(2);
    cluster_wait_ms(FAILOVER_MS);
    leave_subscribed(0, terms, 1);
    cluster_wait_ms(2 * EXPIRY_MS);
    devices_emit(emitters_open(1), 1, "1");
    cr_assert_eq(cluster_count(0, COUNTER_sessions_overdue), 1);
}

static void expect_ended(uint64_t dropped)
{
    cr_assert_eq(devices_total(COUNTER_sessions_overdue), 0);
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0);
    cr_assert_eq(devices_total(COUNTER_hints_dropped), dropped);
}

Test(census_expiry, is_punctual_while_no_node_is_absent)
{
    devices_start(3);
    leave_subscribed(0, terms, 1);
    devices_emit(emitters_open(1), 1, "1");
    cluster_wait_ms(EXPIRY_MS - 100);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_offline), 1);
    cluster_wait_ms(150);
    expect_ended(0);
}

Test(census_expiry, does_not_wait_for_a_node_that_has_left)
{
    devices_start(3);
    cluster_tell(cluster_connect(2), MESH_STOP);
    cluster_wait_ms(3000);
    leave_subscribed(0, terms, 1);
    cluster_wait_ms(EXPIRY_MS + 50);
    expect_ended(0);
}

Test(census_expiry, does_not_hold_a_session_without_subscriptions)
{
    devices_start(3);
    cluster_cut_off(2);
    cluster_wait_ms(FAILOVER_MS);
    cluster_disconnect(devices_open(0, terms));
    cluster_wait_ms(EXPIRY_MS + 50);
    expect_ended(0);
}

Test(census_expiry, an_overdue_session_accepts_messages_and_can_be_resumed)
{
    become_overdue();
    uint32_t device = devices_resume(1, terms);
    cluster_wait_ms(1000);
    EXPECT_VALUES(device, "1");
    cr_assert_eq(devices_total(COUNTER_sessions_overdue), 0);
}

Test(census_expiry, follows_the_return_of_the_absent_node)
{
    become_overdue();
    cluster_heal(2);
    cluster_wait_ms(MERGE_MS);
    expect_ended(0);
}

Test(census_expiry, follows_a_restart_but_not_a_refused_connection)
{
    become_overdue();
    cluster_crash(2);
    cluster_heal(2);
    cluster_refuse(2);
    cluster_wait_ms(FAILOVER_MS);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_overdue), 1);
    devices_restart(2, 0);
    cluster_wait_ms(2000);
    expect_ended(0);
}

Test(census_expiry, is_reported_at_the_end_of_the_hint_window)
{
    become_overdue();
    cluster_wait_ms(WINDOW_MS - FAILOVER_MS - 3 * EXPIRY_MS);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_overdue), 1);
    cluster_wait_ms(FAILOVER_MS + EXPIRY_MS);
    expect_ended(1);
    cr_assert(cluster_heard(0, NOTICE_HINTS_DROPPED));
}

/* Login numbers follow the fastest clock, and stay ahead after it has been corrected. */
Test(census_expiry, is_reported_even_if_a_clock_was_ahead_at_the_login)
{
    const uint64_t hour_ms = UINT64_C(1000) * DEVICES_HOUR_S;
    cluster_wall_ms += hour_ms;
    become_overdue();
    cluster_wall_ms -= hour_ms;
    cluster_wait_ms(WINDOW_MS - 2 * EXPIRY_MS);
    expect_ended(1);
}

Test(census_expiry, is_reported_when_a_full_node_needs_the_room)
{
    cluster_nodes[0].config.sessions_max = 2;
    become_overdue();
    (void)emitters_open(0);
    cluster_wait_ms(2000);
    expect_ended(1);
    cr_assert(cluster_heard(0, NOTICE_HINTS_DROPPED));
    (void)emitters_open(0);
}

Test(census_expiry, is_reported_before_other_sessions_lack_memory)
{
    static char value[20000];
    memset(value, 'x', sizeof value - 1);
    cluster_nodes[0].config.inbox_memory_max = 2 * 1024 * 1024;
    become_overdue();
    uint32_t publisher = emitters_open(0), valid = devices_open(0, DURABLE(.name = "fan"));
    SUBSCRIBE(valid, "other", .delivery = 1);
    cluster_disconnect(valid);
    for (int i = 0; i < 110; i++) {
        EMIT(publisher, i < 50 ? "jobs/a" : "other", value, .delivery = 1);
        cluster_wait_ms(10);
        EXPECT(publisher, "ok");
    }
    cr_assert_eq(devices_total(COUNTER_emit_dropped_inbox), 0);
    cr_assert_eq(devices_total(COUNTER_sessions_overdue), 0);
    cr_assert_eq(devices_total(COUNTER_hints_dropped), 51);
}

Test(census_expiry, an_overdue_session_counts_toward_its_quota_only_when_it_is_resumed)
{
    static const struct mesh_quota quota = {"*", "", {.sessions = 2}};
    cluster_nodes[0].config.quotas = &quota;
    cluster_nodes[0].config.quotas_count = 1;
    become_overdue();
    (void)devices_open(0, (struct device){.name = "fan"});
    cluster_disconnect(devices_open(0, (struct device){.name = "lamp"}));
    cluster_wait_ms(100);
    (void)devices_resume(0, terms);
    cr_assert_str_eq(devices_answer(devices_hello(0, (struct device){.name = "lamp"})),
                     "LIMIT_REACHED");
}

Test(census_expiry, does_not_hold_up_a_will)
{
    devices_start(3);
    cluster_cut_off(2);
    cluster_wait_ms(FAILOVER_MS);
    uint32_t witness = devices_witness(1);
    leave_subscribed(
        0, (struct device){.expiry_s = terms.expiry_s, .has_will = true, .will_delay_s = 600}, 1);
    cluster_wait_ms(EXPIRY_MS + 1500);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_overdue), 1);
    EXPECT_VALUES(witness, "offline");
}

/* The client leaves its host, and gets a substitute session on a node that has no copy and that the
 * host has no reason to associate with the session. */
Test(census_expiry, keeps_messages_for_a_substitute_behind_a_partition)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 0;
    devices_start(3);
    cluster_cut_off(2);
    cluster_wait_ms(FAILOVER_MS);
    leave_subscribed(0, terms, 1);
    uint32_t device = devices_open(2, terms);
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    devices_emit(emitters_open(1), 1, "1");
    cluster_wait_ms(3 * EXPIRY_MS);
    devices_emit(emitters_open(1), 1, "2");
    cluster_heal(2);
    cluster_wait_ms(MERGE_MS);
    EXPECT_VALUES(device, "1 2");
}

/* The user is missing only from the file of node 0, so its client can log in at node 2. */
Test(census_expiry, keeps_the_messages_of_a_suspended_session_beyond_its_grace_period)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 0;
    cluster_nodes[0].config.users_grace_ms = EXPIRY_MS;
    devices_start(3);
    cluster_cut_off(2);
    cluster_wait_ms(FAILOVER_MS);
    uint32_t device = devices_subscriber(0, 1);
    struct session_terms *suspended =
        sessions_find(cluster_nodes[0].mesh->sessions, cluster_clients[device].session)->terms;
    suspended->has_password = true;
    suspended->missing_password = 1;
    suspended->missing_until_ns = cluster_now_ns + EXPIRY_MS * MS_NS;
    cluster_disconnect(device);
    devices_emit(emitters_open(1), 1, "1");
    device = devices_open(2, DURABLE());
    cluster_wait_ms(3 * EXPIRY_MS);
    cr_expect_eq(cluster_count(0, COUNTER_sessions_overdue), 1);
    cluster_heal(2);
    cluster_wait_ms(MERGE_MS);
    EXPECT_VALUES(device, "1");
}

/* The client subscribes at one side of a partition, and then stays connected to the other. */
Test(census_expiry, keeps_a_level_0_subscription_for_the_merge)
{
    devices_start(2);
    cluster_disconnect(devices_open(0, DURABLE()));
    cluster_cut_off(1);
    cluster_wait_ms(FAILOVER_MS);
    uint32_t device = devices_resume(1, terms);
    SUBSCRIBE(device, "jobs/+", .delivery = 0);
    cluster_disconnect(device);
    device = devices_resume(0, DURABLE());
    cluster_wait_ms(2 * EXPIRY_MS);
    cluster_heal(1);
    cluster_wait_ms(MERGE_MS);
    devices_emit(emitters_open(1), 1, "1");
    EXPECT_VALUES(device, "1");
}

/* A node that has heard from nobody holds logins back for longer than this session lasts. */
Test(census_expiry, waits_for_a_login_that_a_returning_node_holds_back)
{
    devices_start(3);
    uint32_t device = devices_open(2, (struct device){.expiry_s = 1, .has_will = true});
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_cut_off(2);
    cluster_wait_ms(2 * FAILOVER_MS);
    devices_emit(emitters_open(0), 1, "1");
    cluster_heal(2);
    devices_await(device, KIND_GOODBYE); /* because the other side has emitted its will */
    EXPECT_VALUES(devices_resume(2, terms), "1");
}

Test(census_expiry, does_not_report_a_message_that_another_member_of_its_group_gets)
{
    become_overdue();
    uint32_t device = devices_resume(0, terms);
    SUBSCRIBE(device, "work", .group = span_text("workers"), .delivery = 1);
    cluster_disconnect(device);
    EMIT(emitters_open(1), "work", "w", .delivery = 1);
    uint32_t other = devices_open(0, DURABLE(.name = "valve"));
    SUBSCRIBE(other, "work", .group = span_text("workers"), .delivery = 1);
    cluster_disconnect(other);
    cluster_wait_ms(2 * WINDOW_MS);
    cr_assert_eq(devices_total(COUNTER_hints_dropped), 1);
    EXPECT_VALUES(devices_resume(0, DURABLE(.name = "valve")), "w");
}
