/* test_will.c - when a will is emitted, and when it is not. */
#include "tests/unit/mesh/durable/devices.h"

TestSuite(wills, .init = devices_begin, .fini = cluster_end);

static const struct device clean = {.has_will = true, .is_fresh = true};

static void expect_status(uint32_t client, const char *expected)
{
    char value[64];
    cr_assert_eq(pubsub_fetch(client, "status", value), 1);
    cr_assert_str_eq(value, expected, "%s", value);
}

static void report_online(uint32_t device)
{
    EMIT(device, "status", "online", .delivery = 1, .retain = true);
    devices_await(device, KIND_EMITTED);
    cluster_wait_ms(50);
}

Test(wills, follow_a_lost_connection_or_a_goodbye_that_requests_them)
{
    devices_start(1);
    uint32_t witness = devices_witness(0);
    devices_goodbye(devices_open(0, clean), (struct client_goodbye){0});
    EXPECT_VALUES(witness, "");
    devices_goodbye(devices_open(0, clean), (struct client_goodbye){.fire_will = true});
    EXPECT_VALUES(witness, "offline");
    cluster_disconnect(devices_open(0, clean));
    EXPECT_VALUES(witness, "offline");
    cr_assert_eq(cluster_count(0, COUNTER_wills_emitted), 2);
}

Test(wills, come_before_the_messages_of_a_takeover)
{
    devices_start(3);
    uint32_t witness = devices_witness(2);
    (void)devices_open(0, DURABLE(.has_will = true));
    uint32_t device = devices_hello(1, DURABLE(.has_will = true));
    cr_assert_str_eq(devices_answer(device), "resumed");
    report_online(device);
    EXPECT_VALUES(witness, "offline online");
    expect_status(witness, "online");
}

Test(wills, are_discarded_if_the_client_resumes_within_their_delay)
{
    devices_start(2);
    const struct device terms = DURABLE(.has_will = true, .will_delay_s = 2);
    uint32_t witness = devices_witness(0);
    cluster_disconnect(devices_open(0, terms));
    cluster_wait_ms(1500);
    uint32_t device = devices_resume(1, terms);
    cluster_wait_ms(1000);
    cluster_disconnect(device);
    cluster_wait_ms(1990);
    EXPECT_VALUES(witness, "");
    cluster_wait_ms(20);
    EXPECT_VALUES(witness, "offline");
}

Test(wills, are_emitted_when_the_session_expires_before_their_delay)
{
    devices_start(1);
    uint32_t witness = devices_witness(0);
    cluster_disconnect(
        devices_open(0, (struct device){.has_will = true, .will_delay_s = 5, .expiry_s = 2}));
    cluster_wait_ms(1990);
    EXPECT_VALUES(witness, "");
    cluster_wait_ms(20);
    EXPECT_VALUES(witness, "offline");
}

Test(wills, are_emitted_once_after_the_grace_period_if_node_and_client_are_lost)
{
    devices_start(3);
    uint32_t witness = devices_witness(0);
    (void)devices_open(1, clean);
    cluster_crash(1);
    devices_await_adoption(1);
    cluster_wait_ms(DEVICES_GRACE_MS - 500);
    EXPECT_VALUES(witness, "");
    cluster_wait_ms(DEVICES_GRACE_MS);
    EXPECT_VALUES(witness, "offline");
}

Test(wills, of_an_adopted_session_that_has_expired_delay_no_publisher)
{
    devices_start(3);
    uint32_t witness = devices_witness(0), publisher = emitters_open(0);
    SUBSCRIBE(devices_open(1, (struct device){.expiry_s = 1, .has_will = true}), "jobs/+",
              .delivery = 1);
    devices_restart(1, 0);
    devices_await_adoption(1);
    for (int i = 0; i < 10; i++) {
        cluster_wait_ms(500);
        EMIT(publisher, "jobs/a", "1", .delivery = 1);
        cluster_wait_ms(50);
        cr_assert_eq(cluster_letters(publisher, KIND_EMITTED), 1);
        cluster_forget(publisher);
    }
    EXPECT_VALUES(witness, "offline");
}

Test(wills, are_discarded_if_the_client_returns_within_the_grace_period)
{
    devices_start(3);
    uint32_t witness = devices_witness(0);
    (void)devices_open(1, clean);
    (void)devices_open(1, DURABLE(.name = "fan", .has_will = true));
    cluster_crash(1);
    (void)devices_open(2, (struct device){.is_fresh = true});
    (void)devices_resume(2, DURABLE(.name = "fan"));
    cluster_wait_ms(2 * DEVICES_GRACE_MS);
    EXPECT_VALUES(witness, "");
}

Test(wills, are_discarded_by_a_brief_fresh_login_that_could_not_reach_their_node)
{
    devices_start(2);
    uint32_t witness = devices_witness(0);
    (void)devices_open(1, clean);
    cluster_stop(1);
    devices_goodbye(devices_open(0, clean), (struct client_goodbye){0});
    cluster_crash(1);
    cluster_wait_ms(10000 + 2 * DEVICES_GRACE_MS);
    EXPECT_VALUES(witness, "");
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0);
}

Test(wills, are_discarded_if_the_client_returns_with_another_name_and_the_same_will)
{
    devices_start(2);
    uint32_t witness = devices_witness(0);
    (void)devices_open(1, clean);
    cluster_crash(1);
    devices_await_adoption(1);
    report_online(devices_open(0, (struct device){.name = "pump-2", .has_will = true}));
    cluster_wait_ms(2 * DEVICES_GRACE_MS);
    EXPECT_VALUES(witness, "online");
    expect_status(witness, "online");
}

Test(wills, of_a_partition_make_the_client_reconnect_after_it)
{
    devices_start(2);
    uint32_t witness = devices_witness(0), device = devices_open(1, DURABLE(.has_will = true));
    report_online(device);
    cluster_cut_off(1);
    devices_await_adoption(1);
    emitters_ack(witness, (struct emit_ack){0}); /* this side has a client, too */
    cluster_wait_ms(DEVICES_GRACE_MS + 100);
    EXPECT_VALUES(witness, "online offline");
    cluster_heal(1);
    devices_await(device, KIND_GOODBYE);
    cr_assert_eq(devices_closed(device), CLOSE_REASON_CONNECTION_LOST);
    cluster_wait_ms(2000);
    report_online(devices_resume(1, DURABLE(.has_will = true)));
    expect_status(witness, "online");
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 1);
}

Test(wills, are_not_emitted_by_a_node_that_was_frozen)
{
    devices_start(3);
    uint32_t witness = devices_witness(0), old = devices_open(1, DURABLE(.has_will = true));
    cluster_stop(1);
    cluster_disconnect(old);
    report_online(devices_resume(2, DURABLE(.has_will = true)));
    cluster_go_on(1, true);
    cluster_wait_ms(2 * DEVICES_GRACE_MS);
    EXPECT_VALUES(witness, "online");
    cr_assert_eq(devices_total(COUNTER_sessions_offline), 0);
}

Test(wills, and_acknowledgments_stop_without_enough_members)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    devices_start(3);
    uint32_t device = devices_open(1, clean), publisher = emitters_open(1);
    cluster_cut_off(1);
    cluster_disconnect(device);
    for (int i = 0; i < 30 && !mesh_lacks_members(cluster_nodes[1].mesh); i++)
        cluster_wait_ms(500);
    EMIT(publisher, "jobs/a", "1", .delivery = 1);
    EXPECT(publisher, "CLUSTER_REPARTITION");
    cr_assert_str_eq(devices_answer(devices_hello(1, clean)), "CLUSTER_REPARTITION");
    cr_assert_eq(cluster_count(1, COUNTER_wills_emitted), 0);
}

Test(wills, its_lost_write_is_not_repeated_after_a_login_that_could_not_wait_for_it)
{
    char value[64];
    devices_start(3);
    uint32_t device = devices_open(0, (struct device){.has_will = true});
    uint32_t reader = emitters_open(1);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_disconnect(device);
    device = devices_open(1, (struct device){.is_fresh = true});
    cluster_nodes[0].waits_to[1] = cluster_nodes[0].waits_to[2] = 0;
    EMIT(device, "status", "online", .delivery = 1, .retain = true);
    devices_await(device, KIND_EMITTED);
    cluster_wait_ms(7000);
    cr_assert_eq(cluster_count(0, COUNTER_wills_emitted), 1);
    cr_assert_eq(pubsub_fetch(reader, "status", value), 1);
    cr_assert_str_eq(value, "online");
}

/* The survivor keeps the ended session for its will, and has no room for another one. */
static void return_under_another_name(void)
{
    devices_start(2);
    uint32_t witness = devices_witness(0);
    (void)devices_open(1, clean);
    cluster_crash(1);
    devices_await_adoption(1);
    cr_assert_str_eq(devices_answer(devices_hello(0, (struct device){.name = "stranger"})),
                     "LIMIT_REACHED");
    (void)devices_open(0, (struct device){.name = "other", .has_will = true, .is_fresh = true});
    cluster_wait_ms(2 * DEVICES_GRACE_MS);
    EXPECT_VALUES(witness, "");
}

Test(wills, do_not_keep_their_own_client_out_of_a_full_node)
{
    cluster_nodes[0].config.sessions_max = 2;
    return_under_another_name();
}

Test(wills, do_not_keep_their_own_client_out_of_a_quota)
{
    static const struct mesh_quota quota = {.role = "*", .claim = "", .limits = {.sessions = 2}};
    cluster_nodes[0].config.quotas = &quota;
    cluster_nodes[0].config.quotas_count = 1;
    return_under_another_name();
}

/* The adopted session exceeds the quota, so its end alone would not make room for a login. */
Test(wills, are_discarded_only_for_a_login_that_is_admitted)
{
    static const struct mesh_quota quota = {.role = "*", .claim = "", .limits = {.sessions = 1}};
    cluster_nodes[0].config.quotas = &quota;
    cluster_nodes[0].config.quotas_count = 1;
    return_under_another_name();
}
