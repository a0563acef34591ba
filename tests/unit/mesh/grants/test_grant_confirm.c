/* test_grant_confirm.c - a confirmed revocation holds through failures, restarts and partitions. */
#include <criterion/criterion.h>

#include "mesh/grants/grant_confirm.h"
#include "proto/topic.h"
#include "tests/unit/mesh/grants/grantees.h"

TestSuite(grant_confirm, .fini = cluster_end);

static const struct span no_file = {0};

static void start_with_ada(uint32_t min_members)
{
    grantees_begin(min_members);
    grantees_start();
    grantees_set(0, "ada 1 channel=7");
}

static uint32_t open_tab(uint32_t node, const char *principal)
{
    uint32_t client = grantees_login(node, principal).connection;
    cr_assert(grantees_subscribe(client, "ch/7"));
    return client;
}

static bool may_read(uint32_t node, const char *principal)
{
    uint32_t client = grantees_login(node, principal).connection;
    bool is_accepted = grantees_subscribe(client, "ch/7");
    cluster_say(client, KIND_GOODBYE, 0, &client_goodbye_schema,
                &(struct client_goodbye){.reason = CLOSE_REASON_CLOSED_BY_CLIENT}, no_file);
    return is_accepted;
}

static void release(uint32_t from, uint32_t to)
{
    cluster_nodes[from].waits_to[to] = 0;
    cluster_release();
}

Test(grant_confirm, a_revocation_ends_delivery_and_rooms_on_every_node)
{
    const struct registration room = {.kind = HANDLER_ROOM, .path = span_text("ch/7")};
    uint32_t ada[CLUSTER_NODES], bob[CLUSTER_NODES];
    start_with_ada(1);
    grantees_set(0, "bob 1 channel=7");
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        ada[i] = open_tab(i, "ada");
        bob[i] = open_tab(i, "bob");
        cluster_say(ada[i], KIND_REGISTER, 9, &registration_schema, &room, no_file);
    }
    grantees_publish(1, "ch/7", "a");
    grantees_set(0, "ada 2");
    grantees_publish(2, "ch/7", "b");
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cr_assert_not_null(cluster_find(ada[i], KIND_UNREGISTER, 0));
        cr_assert_str_eq(grantees_received(ada[i]), "a!");
        cr_assert_str_eq(grantees_received(bob[i]), "ab");
    }
    grantees_set(1, "ada 3 channel=7");
    grantees_publish(0, "ch/7", "c");
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cr_assert_str_eq(grantees_received(ada[i]), "c");
}

Test(grant_confirm, a_revocation_applies_before_the_next_entry_of_the_same_push)
{
    grantees_begin(1);
    grantees_launch(0, no_file);
    grantees_await(0);
    grantees_launch(1, no_file);
    grantees_await(1);
    grantees_set(0, "ada 1 channel=0,1,2,3,4,5,6,7");
    uint32_t ada = grantees_login(1, "ada").connection;
    char path[] = "ch/0";
    const struct topic_set set = {.path = span_text(path), .type = VALUE_STRING};
    for (;; path[3]++) { /* until node 0 is the sequencer */
        cr_assert_lt(path[3], '8');
        cluster_say(grantees_backends[0], KIND_SET, 5, &topic_set_schema, &set, span_text("a"));
        if (cluster_count(0, COUNTER_topic_updates) > 0)
            break;
    }
    cr_assert(grantees_subscribe(ada, path));
    cluster_break_forward(0, 1); /* node 1 will pull both entries at once */
    (void)grantees_send(grantees_backends[0], grantees_encode("ada 2"));
    cluster_say(grantees_backends[0], KIND_SET, 6, &topic_set_schema, &set, span_text("b"));
    cluster_mend_forward(0, 1);
    cluster_wait_ms(1000);
    cr_assert_str_eq(grantees_received(ada), "a!");
}

Test(grant_confirm, a_session_that_resumes_from_its_copy_has_no_revoked_access)
{
    start_with_ada(1);
    struct returner ada = grantees_login(2, "ada");
    cr_assert(grantees_subscribe(ada.connection, "ch/7"));
    cluster_wait_ms(2000);
    cluster_crash(2);
    grantees_set(0, "ada 2 channel=9");
    returners_move(&ada, 1);
    grantees_publish(0, "ch/7", "a");
    cr_assert_null(strchr(grantees_received(ada.connection), 'a'));
    cr_assert_not(grantees_subscribe(ada.connection, "ch/7"));
    cr_assert(grantees_subscribe(ada.connection, "ch/9"));
}

Test(grant_confirm, a_revocation_outlives_its_node_and_reaches_a_joiner)
{
    start_with_ada(1);
    grantees_set(2, "ada 2");
    cluster_crash(2);
    cluster_wait_ms(5000);
    grantees_launch(2, no_file);
    grantees_await(2);
    grantees_expect("ada 2");
    cr_assert_not(may_read(2, "ada"));
}

Test(grant_confirm, a_live_member_that_lacks_the_record_is_named)
{
    start_with_ada(1);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    for (uint32_t node = 0; node < 2; node++) { /* the retry finds the record stored */
        struct grantees_result found = grantees_try(node, "ada 2");
        cr_assert_eq(found.result.code, ERROR_OUTCOME_UNKNOWN);
        cr_assert_not_null(strstr(found.text, "from node c;"), "%s", found.text);
        cr_assert_eq(cluster_count(node, COUNTER_grant_writes_unconfirmed), 1);
    }
    cr_assert_eq(grantees_try(1, "ada 1 channel=7").result.code, ERROR_OUTCOME_UNKNOWN,
                 "a stale write waits for the record that superseded it");
    release(0, 2);
    release(1, 2);
    grantees_set(1, "ada 2");
    cr_assert_not(may_read(2, "ada"));
}

Test(grant_confirm, a_retry_waits_until_members_have_the_record_from_a_third_log)
{
    start_with_ada(1);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    (void)grantees_send(grantees_backends[0], grantees_encode("ada 2"));
    uint64_t retry = grantees_send(grantees_backends[1], grantees_encode("ada 2"));
    cr_assert(grantees_result(grantees_backends[1], retry, 50).is_pending);
    release(0, 2);
    cr_assert_eq(grantees_result(grantees_backends[1], retry, 200).result.applied, 1);
}

Test(grant_confirm, a_stalled_member_delays_a_write_until_it_is_declared_dead)
{
    start_with_ada(2);
    uint32_t ada = open_tab(2, "ada");
    cluster_stop(2);
    enum error code = ERROR_OUTCOME_UNKNOWN;
    for (int i = 0; i < 5 && code == ERROR_OUTCOME_UNKNOWN; i++)
        code = grantees_try(1, "ada 2").result.code;
    cr_assert_eq(code, ERROR_OK);
    grantees_publish(0, "ch/7", "a");
    cluster_go_on(2, true);
    cluster_wait_ms(10000);
    cr_assert_null(strchr(grantees_received(ada), 'a'));
    cr_assert(cluster_heard(2, NOTICE_GRANTS_SUSPENDED) && cluster_heard(2, NOTICE_GRANTS_RESUMED));
    grantees_expect("ada 2");
}

Test(grant_confirm, pending_writes_are_limited)
{
    start_with_ada(1);
    cluster_break_forward(0, 2);
    uint32_t backend = grantees_backends[0];
    for (uint32_t i = 0; i < GRANT_WRITES_PENDING_MAX; i++)
        (void)grantees_send(backend, grantees_encode("ada 1 channel=7"));
    struct grantees_result found = grantees_try(0, "ada 2");
    cr_assert_eq(found.result.code, ERROR_LIMIT_REACHED);
    cr_assert_not_null(strstr(found.text, "4,096"));
    grantees_expect("ada 1 channel=7");
}

static void start_with_files(void)
{
    grantees_begin(1);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.persists_topics = true;
    grantees_start();
    grantees_set(0, "ada 1 channel=7; bob 1 channel=7");
}

static void restart_all(const struct span files[CLUSTER_NODES])
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_crash(i);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.expect = CLUSTER_NODES;
        grantees_launch(i, files[i]);
    }
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        grantees_await(i);
}

Test(grant_confirm, a_stale_file_never_restores_revoked_access)
{
    start_with_files();
    struct span stale = grantees_save(2);
    cluster_crash(2);
    grantees_set(1, "ada 2");
    grantees_launch(2, stale);
    grantees_await(2);
    cr_assert(!may_read(2, "ada") && may_read(2, "bob"));
    restart_all((struct span[]){stale, grantees_save(1), stale});
    grantees_expect("ada 2; bob 1 channel=7");
    cr_assert(!may_read(0, "ada") && may_read(0, "bob"));
    restart_all((struct span[]){no_file, no_file, no_file});
    grantees_expect("");
    cr_assert_not(may_read(0, "bob"));
}

Test(grant_confirm, records_survive_in_a_file_that_is_too_old_for_topics)
{
    const struct topic_set set = {.path = span_text("gone"), .type = VALUE_STRING};
    const struct topic_remove remove = {.selector = set.path};
    start_with_files();
    cluster_say(grantees_backends[0], KIND_SET, 5, &topic_set_schema, &set, span_text("v"));
    cluster_crash(1);
    cluster_cut_off(2);
    cluster_wait_ms(20000);
    grantees_set(2, "ada 2");
    struct span file = grantees_save(2);
    cluster_crash(2);
    cluster_heal(2);
    cluster_say(grantees_backends[0], KIND_SET, 6, &topic_set_schema, &set, span_text("w"));
    cluster_say(grantees_backends[0], KIND_REMOVE, 7, &topic_remove_schema, &remove, no_file);
    cluster_disconnect(grantees_backends[0]);
    cluster_wait_ms(25 * 3600 * 1000);
    grantees_launch(2, file);
    grantees_await(2);
    grantees_await(0);
    cr_assert(cluster_heard(2, NOTICE_TOPICS_OUTDATED));
    cluster_wait_ms(10000);
    grantees_expect("ada 2; bob 1 channel=7");
}

Test(grant_confirm, a_minority_suspends_grants_until_it_has_every_revocation)
{
    start_with_ada(2);
    grantees_set(0, "bob 1 channel=7");
    uint32_t ada = open_tab(2, "ada"), bob = open_tab(2, "bob"), other = open_tab(1, "bob");
    grantees_publish(0, "ch/7", "a");
    cluster_cut_off(2);
    for (int i = 0; i < 200 && cluster_count(2, COUNTER_grants_suspended) == 0; i++)
        cluster_wait_ms(100);
    /* The partition ends before the node sends its users away. */
    cr_assert_eq(cluster_count(2, COUNTER_grants_suspended), 1);
    cr_assert_str_eq(grantees_received(ada), "a");
    cr_assert_str_eq(grantees_received(bob), "a");
    cr_assert_not(may_read(2, "bob"));
    cr_assert_eq(grantees_try(2, "eve 1").result.code, ERROR_CLUSTER_REPARTITION);
    grantees_set(0, "ada 2");
    grantees_publish(1, "ch/7", "b");
    cluster_heal(2);
    cluster_wait_ms(10000);
    cr_assert_eq(cluster_count(2, COUNTER_grants_suspended), 0);
    grantees_publish(1, "ch/7", "c");
    cr_assert_str_eq(grantees_received(ada), "!");
    cr_assert_not_null(strchr(grantees_received(bob), 'c'));
    cr_assert_str_eq(grantees_received(other), "abc");
    cr_assert(!cluster_heard(0, NOTICE_GRANTS_SUSPENDED) &&
              !cluster_heard(1, NOTICE_GRANTS_SUSPENDED));
    grantees_expect("ada 2; bob 1 channel=7");
}

Test(grant_confirm, a_lasting_minority_disconnects_users_but_not_operators)
{
    start_with_ada(2);
    uint32_t ada = open_tab(2, "ada");
    cluster_cut_off(2);
    cluster_wait_ms(25000);
    cr_assert(cluster_heard(2, NOTICE_MINORITY));
    cr_assert(cluster_clients[ada].is_cut && !cluster_clients[grantees_backends[2]].is_cut);
    cluster_heal(2);
    cluster_wait_ms(10000);
    cr_assert(may_read(2, "ada"));
}

Test(grant_confirm, a_member_that_rejoins_before_it_notices_the_partition_is_suspended)
{
    start_with_ada(2);
    uint32_t ada = open_tab(2, "ada");
    cluster_cut_off(2);
    while (cluster_count(0, COUNTER_deaths) == 0 || cluster_count(1, COUNTER_deaths) == 0)
        cluster_wait_ms(10);
    grantees_set(0, "ada 2");
    cr_assert_not(cluster_heard(2, NOTICE_GRANTS_SUSPENDED));
    cluster_hold(0, 2, CHANNEL_FORWARD); /* the log with the revocation comes last */
    cluster_heal(2);
    for (int i = 0; i < 500 && !cluster_heard(2, NOTICE_GRANTS_SUSPENDED); i++)
        cluster_wait_ms(10);
    cr_assert(cluster_heard(2, NOTICE_GRANTS_SUSPENDED));
    release(0, 2);
    grantees_publish(1, "ch/7", "a");
    cluster_wait_ms(5000);
    cr_assert_null(strchr(grantees_received(ada), 'a'));
    cr_assert_eq(cluster_count(2, COUNTER_grants_suspended), 0);
    cr_assert_not(cluster_heard(1, NOTICE_GRANTS_SUSPENDED));
}

Test(grant_confirm, a_suspension_ends_when_new_members_make_up_the_number)
{
    start_with_ada(3);
    cluster_crash(2);
    cluster_wait_ms(5000);
    cr_assert_not(may_read(0, "ada"));
    grantees_launch(2, no_file);
    grantees_await(2);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cr_assert(may_read(i, "ada"));
}

Test(grant_confirm, the_highest_revision_wins_after_a_partition_of_25_hours)
{
    grantees_begin(1);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) /* fewer events to simulate */
        cluster_nodes[i].config.gossip.redial_ms = cluster_nodes[i].config.gossip.sync_ms = 60000;
    for (uint32_t i = 0; i < 2; i++) {
        grantees_launch(i, no_file);
        grantees_await(i);
    }
    grantees_set(0, "ada 1 channel=7; bob 1 channel=7");
    cluster_cut_off(1);
    cluster_wait_ms(20000);
    grantees_set(0, "ada 3; bob 2");
    grantees_set(1, "ada 2 channel=7,9; bob 3 channel=9");
    cr_assert(may_read(1, "ada"), "the isolated side honors its own records");
    cluster_wait_ms(25 * 3600 * 1000);
    cluster_heal(1);
    cluster_wait_ms(200000);
    grantees_await(0);
    grantees_await(1);
    grantees_expect("ada 3; bob 3 channel=9");
}
