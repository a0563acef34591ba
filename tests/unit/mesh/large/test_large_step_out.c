/* test_large_step_out.c - tests that a node with broken links steps out, but only if others can
 * serve. */
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"
#include "tests/unit/mesh/returners.h"

TestSuite(step_out, .init = devices_begin, .fini = cluster_end);

enum { BAD = 2, RECOVERY_MS = 20000, RETURN_MS = 60000 };

/* Frames to its forward port vanish, although connections are accepted. */
static void block_port(uint32_t node)
{
    for (uint32_t from = 0; from < CLUSTER_NODES; from++) {
        if (from != node)
            cluster_hold(from, node, CHANNEL_FORWARD);
    }
}

/* A new session's directory entry goes to every member. */
static void send_to_all(uint32_t node)
{
    cluster_disconnect(emitters_open(node));
}

static uint64_t await_out(uint64_t is_out, uint64_t limit_ms)
{
    uint64_t ms = 0;
    for (; cluster_count(BAD, COUNTER_stepped_out) != is_out; ms += 100) {
        cr_assert_lt(ms, limit_ms);
        cluster_wait_ms(100);
    }
    return ms;
}

static void step_out(void)
{
    block_port(BAD);
    send_to_all(0);
    (void)await_out(1, RECOVERY_MS);
    cluster_wait_ms(5000);
}

static uint64_t repair(void)
{
    cluster_drop_held();
    uint64_t ms = await_out(0, RETURN_MS);
    cluster_wait_ms(3000);
    return ms;
}

static void expect_all_to_stay(void)
{
    send_to_all(0);
    send_to_all(1);
    cluster_wait_ms(RETURN_MS);
    cr_assert_gt(devices_total(COUNTER_links_failed), 0);
    cr_assert_eq(devices_total(COUNTER_step_outs), 0);
}

Test(step_out, one_busy_link_leads_to_tests_of_the_idle_ones)
{
    devices_start(CLUSTER_NODES);
    block_port(BAD);
    for (int i = 0; i < 4; i++)
        send_to_all(0);
    (void)await_out(1, RECOVERY_MS);
    (void)repair();
    cr_assert_eq(devices_total(COUNTER_step_outs), 1);
    cr_assert_eq(membership_alive(cluster_nodes[BAD].mesh->membership), CLUSTER_NODES);
}

/* Its leases are not renewed from the fault on, and the others notice its loss only much later.
 * That can take 10 s for the verdict, and 9 s for the suspicion. Three nodes are faster at both, so
 * the test holds the verdict back. */
Test(step_out, its_sessions_fail_over_although_it_leaves_long_after_the_fault)
{
    returners_cluster(3, 1);
    struct returner client = returners_open(BAD, "fx");
    returners_change_roles(client.connection, &client, "trader", "");
    cluster_nodes[BAD].config.steps_out = false;
    for (uint32_t node = 0; node < BAD; node++) {
        cluster_break_forward(BAD, node);
        cluster_break_forward(node, BAD);
    }
    cluster_wait_ms(15000);
    cluster_nodes[BAD].config.steps_out = true;
    (void)await_out(1, RECOVERY_MS);
    cluster_wait_ms(10000);
    returners_move(&client, 0);
    cr_assert_str_eq(returners_property(client.connection, &client, "$Roles"), "\"trader\"");
}

Test(step_out, it_adopts_nothing_and_emits_no_will)
{
    devices_start(3);
    uint32_t witness = devices_witness(0);
    static const char *const names[] = {"p", "q", "r", "s", "t", "u"};
    for (uint32_t i = 0; i < 6; i++)
        (void)devices_open(i % 2, DURABLE(.name = names[i], .has_will = true));
    uint32_t device = devices_open(BAD, DURABLE(.has_will = true));
    devices_await_replicas();
    cr_assert_gt(devices_replicas_at(BAD), 0);
    block_port(BAD);
    send_to_all(0);
    (void)await_out(1, RECOVERY_MS);
    devices_await(device, KIND_GOODBYE);
    (void)devices_resume(0, DURABLE(.has_will = true));
    cr_assert_str_eq(devices_answer(devices_hello(BAD, DURABLE())), "CLUSTER_REPARTITION");
    cluster_wait_ms(3 * DEVICES_GRACE_MS);
    (void)repair();
    cr_assert_eq(cluster_count(BAD, COUNTER_sessions_adopted), 0);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
    EXPECT_VALUES(witness, "");
}

Test(step_out, the_will_of_a_client_that_stays_away_is_emitted_once)
{
    devices_start(3);
    (void)devices_open(BAD, DURABLE(.has_will = true));
    devices_await_replicas();
    step_out();
    cluster_wait_ms(2 * DEVICES_GRACE_MS);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 1);
    (void)repair();
    cluster_wait_ms(2 * DEVICES_GRACE_MS);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 1);
    cr_assert_eq(cluster_count(BAD, COUNTER_wills_emitted), 0);
}

Test(step_out, it_expires_no_topic_that_the_others_keep_renewing)
{
    char value[64];
    devices_start(3);
    const struct topic_set set = {
        .path = span_text(pubsub_path_of(BAD, 7, 0)), .type = VALUE_STRING, .ttl_ms = 30000};
    cr_assert_eq(pubsub_set_as(emitters_open(0), &set, "1").code, ERROR_OK);
    step_out();
    cr_assert_eq(pubsub_set_as(emitters_open(0), &set, "2").code, ERROR_OK);
    cluster_wait_ms(16000);
    cr_assert_eq(topics_count(cluster_nodes[BAD].mesh->topics), 1);
    (void)repair();
    cr_assert_eq(pubsub_fetch(emitters_open(BAD), "**", value), 1);
    cr_assert_str_eq(value, "2");
}

Test(step_out, it_returns_later_after_each_relapse_but_within_a_minute)
{
    uint64_t ms[5];
    devices_start(3);
    for (int i = 0; i < 5; i++) {
        step_out();
        ms[i] = repair();
    }
    cr_assert(ms[0] < ms[1] && ms[1] < ms[2] && ms[2] < ms[3]);
}

Test(step_out, it_serves_again_if_the_others_fail)
{
    devices_start(3);
    step_out();
    cluster_crash(0);
    cluster_wait_ms(RETURN_MS);
    cr_assert_not(cluster_heard(BAD, NOTICE_STEPPING_IN), "one member still serves");
    cluster_crash(1);
    (void)await_out(0, 25000);
    cr_assert_eq(pubsub_set(emitters_open(BAD), "a", "1").code, ERROR_OK);
}

Test(step_out, it_emits_no_will_for_the_clients_that_it_sent_away_if_it_is_then_cut_off)
{
    devices_start(3);
    (void)devices_open(BAD, DURABLE(.has_will = true));
    devices_await_replicas();
    step_out();
    (void)devices_resume(0, DURABLE(.has_will = true));
    cluster_cut_off(BAD);
    (void)await_out(0, 25000);
    (void)devices_witness(BAD);
    cluster_wait_ms(RETURN_MS);
    cr_assert_eq(cluster_count(BAD, COUNTER_wills_emitted), 0);
}

Test(step_out, it_stays_out_while_the_others_restore_their_majority)
{
    for (uint32_t node = 0; node < 3; node++)
        cluster_nodes[node].config.min_members = 2;
    devices_start(3);
    step_out();
    cluster_crash(1);
    cluster_wait_ms(RETURN_MS);
    cr_assert_not(cluster_heard(BAD, NOTICE_STEPPING_IN));
    devices_restart(1, 0);
    cr_assert_eq(pubsub_set(emitters_open(0), "a", "1").code, ERROR_OK);
}

Test(step_out, it_does_not_serve_after_a_rolling_restart_of_the_others)
{
    devices_start(3);
    step_out();
    for (uint32_t node = 0; node < BAD; node++) {
        cluster_crash(node);
        cluster_wait_ms(3000);
        devices_restart(node, 1 - node);
    }
    for (uint32_t ms = 0; ms < RETURN_MS; ms += 100, cluster_wait_ms(100))
        cr_assert(mesh_lacks_members(cluster_nodes[BAD].mesh));
    cr_assert_eq(membership_alive(cluster_nodes[0].mesh->membership), 2);
    (void)repair();
    cr_assert_eq(membership_alive(cluster_nodes[0].mesh->membership), 3);
}

Test(step_out, it_does_not_serve_because_gossip_alone_is_back)
{
    for (uint32_t node = 0; node < 3; node++)
        cluster_nodes[node].config.min_members = 2;
    devices_start(3);
    step_out();
    cluster_cut_off(BAD);
    cluster_wait_ms(RECOVERY_MS);
    cr_assert(cluster_heard(BAD, NOTICE_STEPPING_IN));
    cluster_heal(BAD);
    for (uint32_t ms = 0; ms < RECOVERY_MS; ms += 100, cluster_wait_ms(100))
        cr_assert(mesh_lacks_members(cluster_nodes[BAD].mesh));
    (void)repair();
}

Test(step_out, it_rejoins_only_once_if_its_only_contact_restarts)
{
    devices_start(5);
    for (uint32_t node = 1; node < 5; node++) {
        if (node != BAD)
            cluster_nodes[node].waits_to[BAD] = cluster_nodes[BAD].waits_to[node] = UINT8_MAX;
    }
    (void)await_out(1, RECOVERY_MS);
    cluster_wait_ms(5000);
    cluster_crash(0);
    cluster_wait_ms(3000);
    devices_restart(0, 1);
    cluster_wait_ms(2 * RETURN_MS);
    cr_assert_eq(cluster_count(BAD, COUNTER_step_outs), 2);
    cr_assert_eq(cluster_count(BAD, COUNTER_stepped_out), 1);
}

Test(step_out, a_joiner_steps_out_and_later_receives_everything)
{
    char value[64];
    devices_start(2);
    cr_assert_eq(pubsub_set(emitters_open(0), "a", "1").code, ERROR_OK);
    block_port(BAD);
    cluster_launch(BAD);
    step_out();
    SUBSCRIBE(emitters_open(0), "jobs/+", .delivery = 1);
    cluster_wait_ms(RETURN_MS);
    cluster_drop_held();
    (void)await_out(0, RETURN_MS);
    (void)pubsub_await_ready(BAD);
    cr_assert_eq(pubsub_fetch(emitters_open(BAD), "a", value), 1);
    cr_assert_not(cluster_heard(BAD, NOTICE_INCOMPLETE));
}

Test(step_out, the_setting_brings_it_back_and_keeps_it_in)
{
    devices_start(3);
    step_out();
    cluster_nodes[BAD].config.steps_out = false;
    (void)await_out(0, RECOVERY_MS);
    cluster_wait_ms(RETURN_MS);
    cr_assert_eq(devices_total(COUNTER_step_outs), 1);
}

Test(step_out, not_in_a_pair)
{
    devices_start(2);
    block_port(1);
    expect_all_to_stay();
}

Test(step_out, not_for_a_single_link)
{
    devices_start(3);
    cluster_hold(0, BAD, CHANNEL_FORWARD);
    expect_all_to_stay();
}

Test(step_out, not_if_all_are_affected)
{
    devices_start(3);
    for (uint32_t node = 0; node < 3; node++)
        block_port(node);
    expect_all_to_stay();
}

Test(step_out, not_below_min_members)
{
    for (uint32_t node = 0; node < 3; node++)
        cluster_nodes[node].config.min_members = 3;
    devices_start(3);
    block_port(BAD);
    expect_all_to_stay();
}

Test(step_out, not_for_a_majority_of_joiners)
{
    devices_start(3);
    for (uint32_t node = 3; node < 7; node++) {
        cluster_nodes[node].config.expect = CLUSTER_NODES;
        cluster_launch(node);
    }
    cluster_wait_ms(3000);
    block_port(BAD);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    expect_all_to_stay();
}
