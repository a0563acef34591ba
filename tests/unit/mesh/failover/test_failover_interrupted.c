/* test_failover_interrupted.c - a client moves from node 0 to node 1, which crashes before node 0
 * has seen its claim. Node 0 goes on hosting the session, so whatever it confirms to a controller
 * must survive the client's next failover, in every combination below. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "tests/unit/mesh/returners.h"

/* What node 2 has received from node 1 before the crash. */
enum reach { REACH_NOTHING, REACH_REPLICA, REACH_CLAIM, REACHES };

/* When node 0 executes the commands, relative to the client's next failover. */
enum moment { BEFORE_HELLO, AFTER_WELCOME, BEHIND_CLAIM, MOMENTS };

static struct returner client;
static uint32_t controller; /* at node 0 */
static bool has_sent_replica;

TestSuite(failover_interrupted, .fini = cluster_end);

static void hold_after_replica(uint32_t from, uint32_t to, const struct message *message)
{
    if (from != 1 || to != 2)
        return;
    if (has_sent_replica && message->kind != KIND_COPY)
        cluster_hold(1, 2, CHANNEL_FORWARD);
    has_sent_replica |= message->kind == KIND_COPY && message->body.bytes > 0;
}

static void crash_during_move(enum reach reach)
{
    returners_cluster(3, 2);
    client = returners_open(0, "fx");
    controller = cluster_open(0, NULL, NULL);
    returners_change_roles(controller, &client, "old", "");
    returners_hello(&client, 1);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    if (reach == REACH_NOTHING)
        cluster_hold(1, 2, CHANNEL_FORWARD);
    has_sent_replica = false;
    cluster_tap = reach == REACH_REPLICA ? hold_after_replica : NULL;
    cr_assert(returners_stay(&client));
    cluster_wait_ms(1); /* a timer sends the claim */
    cluster_tap = NULL;
    cluster_crash(1);
    cluster_drop_held();
    cluster_hold(2, 0, CHANNEL_FORWARD); /* or node 0 would get the claim from there */
    cluster_wait_ms(10000);
    cluster_release_all();
    struct session_location seen =
        directory_locate(cluster_nodes[2].mesh->directory, client.session);
    cr_assert_eq(seen.epoch_highest, reach == REACH_CLAIM);
    cr_assert_eq(returners_hosted(0), 2, "the client's and the controller's");
}

static void command_at_former_host(void)
{
    returners_change_roles(controller, &client, "new", "old");
    returners_set_property(controller, &client, "desk", "bonds");
}

static void fail_over(uint32_t node, enum moment moment)
{
    if (moment == BEFORE_HELLO)
        command_at_former_host();
    returners_hello(&client, node);
    cluster_wait_ms(1500);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    if (moment == AFTER_WELCOME)
        command_at_former_host();
    if (moment == BEHIND_CLAIM)
        cluster_hold(node, 0, CHANNEL_FORWARD);
    cr_assert(returners_stay(&client));
    if (moment == BEHIND_CLAIM)
        command_at_former_host();
    cluster_release_all();
    cluster_wait_ms(1000);
}

Test(failover_interrupted, keeps_what_the_former_host_has_confirmed)
{
    for (enum reach reach = 0; reach < REACHES; reach++) {
        for (enum moment moment = 0; moment < MOMENTS; moment++) {
            for (uint32_t node = moment == BEHIND_CLAIM ? 2 : 0; node <= 2; node += 2) {
                crash_during_move(reach);
                fail_over(node, moment);
                cr_expect_str_eq(returners_property(controller, &client, "$Roles"), "\"new\"",
                                 "reach %d, moment %d, node %u", reach, moment, node);
                cr_expect_str_eq(returners_property(controller, &client, "desk"), "bonds",
                                 "reach %d, moment %d, node %u", reach, moment, node);
                cluster_end();
            }
        }
    }
}

/* Node 0 is cut off while node 1 hosts the session, so that both can confirm commands. */
Test(failover_interrupted, keeps_what_both_hosts_have_confirmed)
{
    for (uint32_t node = 0; node <= 2; node += 2) {
        returners_cluster(3, 2);
        client = returners_open(0, "fx");
        controller = cluster_open(0, NULL, NULL);
        returners_change_roles(controller, &client, "old", "");
        cluster_cut_off(0);
        cluster_wait_ms(8000);
        returners_move(&client, 1);
        returners_change_roles(client.connection, &client, "moved", "");
        returners_set_property(client.connection, &client, "desk", "metals");
        cluster_crash(1);
        cluster_heal(0);
        cluster_wait_ms(8000);
        fail_over(node, BEFORE_HELLO);
        cr_expect_str_eq(returners_property(controller, &client, "$Roles"), "\"moved\",\"new\"");
        cr_expect_str_eq(returners_property(controller, &client, "desk"), "bonds");
        cluster_end();
    }
}

Test(failover_interrupted, gives_no_role_to_a_principal_that_has_logged_in_since)
{
    crash_during_move(REACH_REPLICA);
    command_at_former_host();
    struct mesh *mesh = cluster_nodes[0].mesh;
    const struct property_set other = {
        .count = 1, .items = {{.key = span_text("$Principal"), .value = span_text("other")}}};
    cr_assert_eq(properties_change(&sessions_find(mesh->sessions, client.session)->properties,
                                   &mesh->context.memory, &other),
                 ERROR_OK);
    fail_over(2, MOMENTS);
    cr_assert_str_eq(returners_property(controller, &client, "$Roles"), "\"old\"");
}

static void add_roles(uint32_t asker, char letter)
{
    for (unsigned i = 0; i <= ROLES_MAX / 2; i++) {
        returners_change_roles(asker, &client, (char[]){letter, (char)('a' + i), '\0'}, "");
        cluster_forget(asker);
    }
}

static void check_closed_at_limit(uint32_t node)
{
    cluster_wait_ms(1000);
    cr_assert_not_null(cluster_find(client.connection, KIND_GOODBYE, 0));
    cr_assert_null(returners_property(controller, &client, "desk"));
    cr_assert_eq(cluster_count(node, COUNTER_session_overrides_dropped), 1);
    cr_assert(cluster_heard(node, NOTICE_LIMIT_REACHED));
}

Test(failover_interrupted, closes_a_session_whose_two_copies_do_not_fit_together)
{
    returners_cluster(3, 2);
    client = returners_open(0, "fx");
    controller = cluster_open(0, NULL, NULL);
    cluster_wait_ms(100);
    cluster_cut_off(0);
    cluster_wait_ms(8000);
    returners_move(&client, 1);
    add_roles(client.connection, 'a');
    cluster_crash(1);
    cluster_heal(0);
    cluster_wait_ms(8000);
    add_roles(controller, 'b');
    returners_hello(&client, 2);
    cluster_wait_ms(1500);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    (void)returners_stay(&client);
    check_closed_at_limit(2);
}

Test(failover_interrupted, closes_a_session_that_cannot_take_a_late_change_of_its_former_host)
{
    returners_cluster(3, 0);
    client = returners_open(0, "fx");
    controller = cluster_open(0, NULL, NULL);
    returners_hello(&client, 1);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_hold(2, 0, CHANNEL_FORWARD);
    cr_assert(returners_stay(&client));
    add_roles(client.connection, 'a');
    add_roles(controller, 'b');
    cluster_release_all();
    check_closed_at_limit(1);
}

/* Node 1 stalls before or just after the client's first frame. It keeps the client's connection, so
 * its claim arrives when node 0 has long been confirming commands alone. */
Test(failover_interrupted, keeps_what_the_former_host_has_confirmed_while_the_new_one_was_frozen)
{
    static const uint64_t pauses_ms[] = {4500, 8000, 15000};
    for (unsigned i = 0; i < 6; i++) {
        bool has_claimed = i % 2 == 1;
        returners_cluster(3, 2);
        client = returners_open(0, "fx");
        controller = cluster_open(0, NULL, NULL);
        returners_change_roles(controller, &client, "old", "");
        returners_hello(&client, 1);
        cr_assert_eq(returners_answer(&client), ERROR_OK);
        cluster_hold(1, 0, CHANNEL_FORWARD);
        cluster_hold(1, 2, CHANNEL_FORWARD);
        cr_assert(!has_claimed || returners_stay(&client));
        cluster_stop(1);
        cluster_wait_ms(pauses_ms[i / 2]);
        command_at_former_host();
        cluster_go_on(1, true);
        (void)returners_stay(&client);
        cluster_release_all();
        cluster_wait_ms(4000);
        cr_expect_str_eq(returners_property(controller, &client, "$Roles"), "\"new\"", "%u", i);
        cr_expect_str_eq(returners_property(controller, &client, "desk"), "bonds", "%u", i);
        cluster_end();
    }
}

Test(failover_interrupted, brings_back_no_subscription_that_the_client_has_ended_since)
{
    const struct subscription news = {.selector = span_text("news")};
    returners_cluster(3, 1);
    client = returners_open(0, "fx");
    uint32_t former = client.connection;
    returners_hello(&client, 1);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_say(former, KIND_SUBSCRIBE, 7, &subscription_schema, &news, (struct span){0});
    cr_assert(returners_stay(&client));
    cluster_say(client.connection, KIND_SUBSCRIBE, 8, &subscription_schema, &news,
                (struct span){0});
    cluster_say(client.connection, KIND_UNSUBSCRIBE, 9, &subscription_schema, &news,
                (struct span){0});
    cluster_release_all();
    cluster_wait_ms(100);
    const struct mesh *mesh = cluster_nodes[1].mesh;
    cr_assert_not(topics_is_subscribed(mesh->topics, sessions_find(mesh->sessions, client.session),
                                       news.selector));
}
