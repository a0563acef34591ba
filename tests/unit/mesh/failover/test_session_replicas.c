/* test_session_replicas.c - after the loss of its node a session goes on from its copy. Node 0
 * hosts the session at first. */
#include <criterion/criterion.h>

#include "mesh/failover/failover.h"
#include "mesh/failover/session_replicas.h"
#include "mesh/filter/program.h"
#include "mesh/loop/core.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/session_match.h"
#include "proto/topic.h"
#include "tests/unit/mesh/returners.h"

static struct returner client;
static uint32_t controller; /* at node 2 */

static void three(void)
{
    returners_cluster(3, 1);
    client = returners_open(0, "fx");
    controller = cluster_open(2, NULL, NULL);
    returners_change_roles(controller, &client, "trader", "");
    cluster_wait_ms(500);
}

TestSuite(session_replicas, .init = three, .fini = cluster_end);

static void goes_on_at(uint32_t node)
{
    uint32_t before = client.epoch;
    returners_hello(&client, node);
    for (int i = 0; i < 40 && returners_answer(&client) == ERROR_NOT_READY; i++)
        cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&client), ERROR_OK, "%s", error_name(returners_answer(&client)));
    cr_assert_gt(client.epoch, before);
    cr_assert(returners_stay(&client));
    cluster_wait_ms(500);
    cr_assert_str_eq(returners_property(client.connection, &client, "desk"), "fx");
    cr_assert_str_eq(returners_property(client.connection, &client, "$Roles"), "\"trader\"");
}

static uint64_t replicas(void)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        sum += cluster_nodes[i].mesh == NULL ? 0 : cluster_count(i, COUNTER_copies_held);
    return sum;
}

Test(session_replicas, keep_the_session_after_its_node_died)
{
    cr_assert_eq(replicas(), 1);
    cluster_crash(0);
    goes_on_at(1);
    cr_assert_eq(cluster_count(1, COUNTER_sessions_failed_over), 1);
}

Test(session_replicas, keep_it_also_at_the_member_that_holds_the_copy)
{
    cluster_crash(0);
    goes_on_at(2);
}

Test(session_replicas, keep_it_after_one_node_after_the_other_died)
{
    cluster_crash(0);
    goes_on_at(1);
    cluster_wait_ms(2000);
    cluster_crash(1);
    goes_on_at(2);
}

/* Returns the node that keeps the copy, whichever of the others has the session. */
static uint32_t first_ranked(struct session_id session)
{
    uint8_t bucket = (uint8_t)(session.serial % RECORD_BUCKETS);
    uint64_t hash = topic_path_hash(span_of(&bucket, 1)), most = 0;
    uint32_t first = 0;
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        uint64_t weight = topic_weight(hash, mesh_instance(cluster_nodes[i].mesh));
        first = weight > most ? i : first;
        most = weight > most ? weight : most;
    }
    return first;
}

/* Replaces the client by one whose copy node 0 would keep, or would not. */
static void choose_client(bool is_first)
{
    while ((first_ranked(client.session) == 0) != is_first) {
        returners_close(controller, &client);
        client = returners_open(0, "fx");
        returners_change_roles(controller, &client, "trader", "");
    }
    cluster_wait_ms(500);
}

static void is_lost_at(uint32_t node, struct returner *returner)
{
    returners_hello(returner, node);
    cluster_wait_ms(4000);
    cr_assert_eq(returners_answer(returner), ERROR_NO_SUCH_SESSION, "it opens a new one");
}

/* They have the roles from before the move. */
Test(session_replicas, of_the_former_node_are_not_used_if_the_next_one_died_before_its_first)
{
    choose_client(false);
    uint32_t holder = first_ranked(client.session), next = 3 - holder;
    cluster_hold(next, holder, CHANNEL_FORWARD);
    returners_move(&client, next);
    returners_change_roles(client.connection, &client, "late", "");
    cluster_wait_ms(500);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_given), 1, "it has heard the claim");
    cluster_crash(next);
    is_lost_at(0, &client);
}

Test(session_replicas, of_the_former_node_are_dropped_within_a_minute)
{
    choose_client(true);
    uint32_t holder = cluster_count(1, COUNTER_copies_held) == 1 ? 1 : 2;
    returners_move(&client, 3 - holder);
    cluster_wait_ms(500);
    cr_assert_eq(cluster_count(0, COUNTER_copies_held), 1);
    cr_assert_eq(cluster_count(holder, COUNTER_copies_held), 1);
    cluster_wait_ms(70000);
    cr_assert_eq(cluster_count(0, COUNTER_copies_held), 1);
    cr_assert_eq(cluster_count(holder, COUNTER_copies_held), 0);
}

/* Has node 0 tell the member that the session was closed in that epoch. */
static void say_closed(uint32_t holder, uint32_t epoch)
{
    struct services *services = cluster_nodes[holder].mesh->services;
    struct session_record record = {.session = client.session, .epoch = epoch, .is_closed = true};
    struct record_copy copy = {.bucket = (uint8_t)(client.session.serial % RECORD_BUCKETS)};
    uint8_t fields[64], body[64];
    struct writer fields_writer, body_writer;
    writer_init(&fields_writer, fields, sizeof fields);
    schema_encode(&record_copy_schema, &copy, &fields_writer);
    writer_init(&body_writer, body, sizeof body);
    schema_group_encode(&session_record_schema, &record, &body_writer);
    const struct message message = {
        .kind = KIND_COPY,
        .fields = span_of(fields, sizeof fields - fields_writer.left),
        .body = span_of(body, sizeof body - body_writer.left),
    };
    const struct node *from = peers_find(&services->peers, mesh_instance(cluster_nodes[0].mesh));
    cr_assert_eq(session_replicas_from_node(&services->failover, from, &message), ERROR_OK);
}

Test(session_replicas, stay_if_the_session_was_closed_in_an_older_epoch)
{
    choose_client(false);
    uint32_t holder = first_ranked(client.session);
    returners_move(&client, 3 - holder);
    cluster_wait_ms(500);
    say_closed(holder, 0);
    cr_assert_eq(cluster_count(holder, COUNTER_copies_held), 1);
    say_closed(holder, 1);
    cr_assert_eq(cluster_count(holder, COUNTER_copies_held), 0);
}

Test(session_replicas, have_a_role_as_soon_as_its_change_is_answered)
{
    returners_change_roles(controller, &client, "", "trader");
    returners_change_roles(controller, &client, "trader", "");
    cluster_crash(0);
    goes_on_at(1);
}

Test(session_replicas, that_are_newer_win_against_those_of_a_member_that_was_cut_off)
{
    uint32_t holder = cluster_count(1, COUNTER_copies_held) == 1 ? 1 : 2;
    uint32_t near = cluster_open(0, NULL, NULL);
    returners_change_roles(near, &client, "old", "");
    cluster_wait_ms(500);
    cluster_cut_off(holder);
    cluster_wait_ms(10000);
    returners_change_roles(near, &client, "", "old");
    cluster_wait_ms(500);
    cluster_crash(0);
    cluster_heal(holder);
    cluster_wait_ms(10000);
    cr_assert_eq(replicas(), 2);
    goes_on_at(holder); /* without the role that was removed */
}

Test(session_replicas, end_what_the_lost_side_of_a_split_changed)
{
    uint32_t near = cluster_open(0, NULL, NULL);
    cluster_cut_off(0);
    cluster_wait_ms(10000);
    goes_on_at(1);
    returners_change_roles(near, &client, "lost", "trader");
    returners_change_roles(client.connection, &client, "kept", "");
    cluster_heal(0);
    cluster_wait_ms(10000);
    cr_assert_str_eq(returners_property(near, &client, "$Roles"), "\"kept\",\"trader\"");
}

Test(session_replicas, are_missing_if_the_node_dies_at_once)
{
    struct returner fresh = returners_open(0, "bonds");
    cluster_crash(0);
    is_lost_at(1, &fresh);
}

Test(session_replicas, are_missing_if_their_member_dies_just_before_the_node)
{
    uint32_t holder = cluster_count(1, COUNTER_copies_held) == 1 ? 1 : 2;
    cluster_crash(holder);
    cluster_crash(0);
    cluster_wait_ms(10000);
    is_lost_at(3 - holder, &client);
}

Test(session_replicas, bring_it_back_to_its_own_node_after_a_restart)
{
    cluster_crash(0);
    cluster_nodes[0].config.random_seed[1] = 1;
    cluster_nodes[0].config.seeds = 1;
    cluster_nodes[0].seed = 1;
    cluster_nodes[0].notices_count = 0;
    cluster_start(0);
    for (int i = 0; i < 200 && !cluster_heard(0, NOTICE_READY); i++)
        cluster_wait_ms(100);
    cr_assert(cluster_heard(0, NOTICE_READY));
    goes_on_at(0);
}

Test(session_replicas, of_sessions_that_can_not_move_are_not_made)
{
    cluster_open(0, "desk", "fx");
    cluster_wait_ms(500);
    cr_assert_eq(replicas(), 1);
}

Test(session_replicas, end_with_the_session)
{
    returners_close(controller, &client);
    cluster_wait_ms(500);
    cr_assert_eq(replicas(), 0);
    cluster_crash(0);
    returners_hello(&client, 1);
    cluster_wait_ms(4000);
    cr_assert_eq(returners_answer(&client), ERROR_NO_SUCH_SESSION);
}

/* Does what a close by filter does on each node. */
static void end_matching(const char *text)
{
    for (uint32_t i = 1; i < CLUSTER_NODES; i++) {
        struct services *services = cluster_nodes[i].mesh->services;
        struct filter *filter;
        struct command_result answer;
        cr_assert(session_match_parse(&services->env, span_text(text), &filter, &answer));
        failover_match_stranded(
            &services->failover,
            &(struct stranded_command){.filter = filter, .revokes = true, .closes = true});
        filter_destroy(&filter);
    }
}

/* The node that kept the copy has the session now, and ends it. */
Test(session_replicas, end_with_the_session_also_at_its_own_node)
{
    uint32_t holder = cluster_count(1, COUNTER_copies_held) == 1 ? 1 : 2;
    cluster_crash(0);
    goes_on_at(holder);
    cluster_wait_ms(500);
    returners_close(cluster_open(holder, NULL, NULL), &client);
    cluster_wait_ms(500);
    returners_hello(&client, 3 - holder);
    cluster_wait_ms(3000);
    cr_assert_eq(returners_answer(&client), ERROR_NO_SUCH_SESSION);
}

Test(session_replicas, end_with_what_a_filter_closes_while_their_node_is_lost)
{
    end_matching("desk is 'fx'"); /* its node lives, and decides */
    cr_assert_eq(replicas(), 1);
    cluster_crash(0);
    cluster_wait_ms(3000);
    end_matching("desk is 'bonds'");
    cr_assert_eq(replicas(), 1);
    end_matching("desk is 'fx'");
    cr_assert_eq(replicas(), 0);
    is_lost_at(1, &client);
}

Test(session_replicas, end_also_if_the_client_is_welcomed_already)
{
    cluster_crash(0);
    returners_hello(&client, 1);
    for (int i = 0; i < 40 && returners_answer(&client) == ERROR_NOT_READY; i++)
        cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    end_matching("desk is 'fx'");
    cr_assert(!returners_stay(&client));
    is_lost_at(2, &client);
}

Test(session_replicas, move_to_another_member_when_theirs_is_lost)
{
    uint32_t holder = cluster_count(1, COUNTER_copies_held) == 1 ? 1 : 2;
    cluster_crash(holder);
    cluster_wait_ms(3000);
    cr_assert_eq(replicas(), 1);
    cluster_crash(0);
    goes_on_at(3 - holder);
}

Test(session_replicas, are_whole_after_a_link_was_lost)
{
    uint32_t holder = cluster_count(1, COUNTER_copies_held) == 1 ? 1 : 2;
    cluster_break_forward(0, holder);
    struct returner second = returners_open(0, "bonds");
    returners_close(client.connection, &second);
    returners_open(0, "bonds");
    cr_assert_gt(cluster_count(0, COUNTER_copies_due), 0);
    cluster_mend_forward(0, holder);
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_count(0, COUNTER_copies_due), 0);
    cr_assert_eq(replicas(), 2);
    cluster_crash(0);
    goes_on_at(3 - holder);
}

Test(session_replicas, expire_at_a_member_that_its_node_can_not_reach)
{
    uint32_t holder = cluster_count(1, COUNTER_copies_held) == 1 ? 1 : 2;
    cluster_break_forward(0, holder);
    returners_change_roles(client.connection, &client, "", "trader");
    cluster_wait_ms(30000); /* the lease lasts 27 s */
    cluster_crash(0);
    cluster_wait_ms(3000);
    is_lost_at(3 - holder, &client);
}

Test(session_replicas, are_not_used_while_the_sessions_node_lives)
{
    cluster_break_forward(1, 0);
    returners_hello(&client, 1);
    cluster_wait_ms(4000);
    cr_assert_eq(returners_answer(&client), ERROR_CLUSTER_ROUTING);
}

Test(session_replicas, win_against_a_node_that_was_cut_off)
{
    uint32_t before = client.connection;
    cluster_cut_off(0);
    cluster_wait_ms(10000);
    goes_on_at(1);
    cluster_heal(0);
    cluster_wait_ms(10000);
    cr_assert_eq(returners_hosted(0), 0);
    cr_assert_eq(returners_hosted(1), 1);
    cr_assert(cluster_clients[before].is_cut);
    cr_assert(returners_stay(&client));
}

Test(session_replicas, are_followed_back_across_a_split)
{
    cluster_cut_off(0);
    cluster_wait_ms(10000);
    goes_on_at(1);
    client.received_seq = 1000; /* as counted at node 1 */
    goes_on_at(0);              /* it has the session in the old epoch, and no node to ask */
    cr_assert_eq(client.epoch, 2);
    cluster_heal(0);
    cluster_wait_ms(10000);
    cr_assert_eq(returners_hosted(0), 1);
    cr_assert_eq(returners_hosted(1), 0);
    cr_assert(returners_stay(&client));
}

Test(session_replicas, are_dropped_when_the_client_stays_away)
{
    cluster_crash(0);
    cluster_wait_ms(RETURNER_RECONNECT_MS + 140000);
    cr_assert_eq(replicas(), 0);
}

Test(session_replicas, keep_it_after_its_node_was_stopped)
{
    returners_change_roles(controller, &client, "late", "");
    cluster_tell(client.connection, MESH_STOP);
    returners_hello(&client, 1); /* while the node leaves */
    cluster_wait_ms(1000);
    cr_assert(cluster_nodes[0].is_stopped);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cr_assert(returners_stay(&client));
    cluster_wait_ms(100);
    cr_assert_str_eq(returners_property(controller, &client, "$Roles"), "\"late\",\"trader\"");
}

static void survives_a_stop(struct returner *returner)
{
    cluster_tell(returner->connection, MESH_STOP);
    cluster_wait_ms(1000);
    cr_assert(cluster_nodes[0].is_stopped);
    returners_hello(returner, 1);
    cr_assert_eq(returners_answer(returner), ERROR_OK);
    cr_assert(returners_stay(returner));
    cluster_wait_ms(100);
    cr_assert_str_eq(returners_property(controller, returner, "desk"), "fx");
}

Test(session_replicas, keep_the_first_session_of_a_bucket_that_opened_just_before_a_stop)
{
    struct returner young = client;
    while (session_replicas_bucket(young.session) == session_replicas_bucket(client.session))
        young = returners_open(0, "fx");
    survives_a_stop(&young);
}

Test(session_replicas, keep_a_session_if_the_links_returned_just_before_a_stop)
{
    for (uint32_t to = 1; to < CLUSTER_NODES; to++)
        cluster_break_forward(0, to);
    struct returner unreplicated = returners_open(0, "fx");
    cluster_wait_ms(50);
    for (uint32_t to = 1; to < CLUSTER_NODES; to++)
        cluster_mend_forward(0, to);
    survives_a_stop(&unreplicated);
}

/* It holds all others dead until it has called them. */
Test(session_replicas, are_not_used_by_a_node_that_slept_for_a_day_before_it_has_reached_another)
{
    enum { MINUTES = 62 }; /* members are forgotten after an hour here */
    uint32_t holder = cluster_count(1, COUNTER_copies_held) == 1 ? 1 : 2;
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.gossip.tombstone_h = 1;
    cluster_stop(holder);
    for (int i = 0; i < MINUTES; i++) {
        cluster_wait_ms(60000);
        cr_assert(returners_stay(&client));
        cluster_forget(client.connection);
    }
    returners_change_roles(client.connection, &client, "", "trader");
    cluster_disconnect(client.connection);
    returners_hello(&client, holder);
    cluster_go_on(holder, true);
    for (int i = 0; i < 20 && returners_answer(&client) == ERROR_NOT_READY; i++)
        cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cr_assert(returners_stay(&client));
    cluster_wait_ms(500);
    cr_assert_str_eq(returners_property(client.connection, &client, "$Roles"), "");
}

TestSuite(session_replicas_members, .fini = cluster_end);

Test(session_replicas_members, of_two_one_is_enough)
{
    returners_cluster(3, 2);
    client = returners_open(0, "fx");
    returners_change_roles(client.connection, &client, "trader", "");
    cluster_wait_ms(500);
    cr_assert_eq(replicas(), 2);
    cluster_crash(1);
    cluster_crash(0);
    cluster_wait_ms(10000);
    goes_on_at(2);
}

Test(session_replicas_members, that_came_before_a_new_one_are_asked_too)
{
    enum { CLIENTS = 7 };
    struct returner many[CLIENTS];
    uint32_t chosen = 0;
    returners_cluster(2, 1);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        many[i] = returners_open(0, "fx");
        returners_change_roles(many[i].connection, &many[i], "trader", "");
    }
    cluster_wait_ms(500);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_start(2);
    cluster_wait_ms(2000);
    cluster_break_forward(0, 2);
    while (chosen < CLIENTS && first_ranked(many[chosen].session) != 2)
        chosen++;
    cr_assert_lt(chosen, CLIENTS, "node 2 is to keep a copy now");
    client = many[chosen];
    returners_change_roles(client.connection, &client, "", "trader");
    returners_change_roles(client.connection, &client, "trader", "");
    cluster_wait_ms(20000);
    cr_assert_eq(cluster_count(2, COUNTER_copies_held), 0);
    cluster_crash(0);
    cluster_wait_ms(3000);
    goes_on_at(2);
}

enum { MANY = 7 }; /* sessions, so that each node ranks first for one */

/* Node 1 keeps all copies. Then node 2 comes, and has to keep that of the client from now on. */
static void replace_holder(uint32_t wait_ms)
{
    struct returner many[MANY];
    uint32_t chosen = 0;
    returners_cluster(2, 1);
    for (uint32_t i = 0; i < MANY; i++) {
        many[i] = returners_open(0, "fx");
        returners_change_roles(many[i].connection, &many[i], "trader", "");
        returners_change_roles(many[i].connection, &many[i], "early", "");
    }
    cluster_start(2);
    cluster_wait_ms(wait_ms);
    while (chosen < MANY && first_ranked(many[chosen].session) != 2)
        chosen++;
    cr_assert_lt(chosen, MANY, "node 2 keeps a copy now");
    cr_assert_gt(cluster_count(2, COUNTER_copies_held), 0);
    client = many[chosen];
    returners_change_roles(client.connection, &client, "", "early");
}

Test(session_replicas_members, that_came_before_a_new_one_drop_theirs_in_the_end)
{
    replace_holder(45000);
    cr_assert_eq(replicas(), MANY);
    cluster_crash(2);
    cluster_crash(0);
    cluster_wait_ms(10000);
    is_lost_at(1, &client);
}

Test(session_replicas_members, that_came_before_a_new_one_stand_in_if_it_is_lost_soon)
{
    replace_holder(12000);
    cluster_crash(2);
    cluster_crash(0);
    cluster_wait_ms(10000);
    goes_on_at(1); /* without the role that was removed */
}

TestSuite(session_replicas_memory, .fini = cluster_end);

Test(session_replicas_memory, is_limited_and_what_is_refused_is_counted)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.copies_memory_max = 0;
    cluster_start(0);
    cluster_start(1);
    cluster_wait_ms(5000);
    client = returners_open(0, "fx");
    cluster_wait_ms(500);
    cr_assert_eq(cluster_count(1, COUNTER_copies_held), 0);
    cr_assert_eq(cluster_count(1, COUNTER_copies_refused), 1);
    cluster_crash(0);
    cluster_wait_ms(10000);
    is_lost_at(1, &client);
}

Test(session_replicas, wait_for_a_node_that_may_be_dead)
{
    enum { CLIENTS = 6 };
    struct returner many[CLIENTS];
    for (size_t i = 0; i < CLIENTS; i++)
        many[i] = returners_open(0, "bonds");
    cluster_wait_ms(500);
    cluster_crash(0);
    for (size_t i = 0; i < CLIENTS; i++)
        returners_hello(&many[i], 1);
    cluster_wait_ms(3000);
    for (size_t i = 0; i < CLIENTS; i++) {
        cr_assert_eq(returners_answer(&many[i]), ERROR_OK);
        cr_assert(returners_stay(&many[i]));
    }
    cr_assert_eq(cluster_count(1, COUNTER_sessions_failed_over), CLIENTS);
}

static void request_matching(uint32_t caller, uint64_t correlation, const char *filter)
{
    const struct request request = {
        .path = span_text("ping"), .type = VALUE_STRING, .filter = span_text(filter)};
    cluster_say(caller, KIND_REQUEST, correlation, &request_schema, &request, span_text("x"));
}

Test(session_replicas, that_wait_for_their_client_make_only_matching_requests_incomplete)
{
    uint64_t instance = cluster_nodes[0].mesh->context.instance;
    cluster_crash(0);
    cluster_wait_ms(10000);
    uint32_t caller = cluster_open(1, NULL, NULL);
    request_matching(caller, 3, "has nothing"); /* a silent node may still run, with any session */
    cr_assert_eq(cluster_outcome(caller, 3), ERROR_CLUSTER_ROUTING);
    lost_nodes_refused(&cluster_nodes[1].mesh->services->env, instance);
    request_matching(caller, 1, "has desk");
    cr_assert_eq(cluster_outcome(caller, 1), ERROR_CLUSTER_ROUTING);
    request_matching(caller, 2, "has nothing");
    cr_assert_eq(cluster_outcome(caller, 2), ERROR_OK);
}

static enum error get_session_at(uint32_t node, struct session_id session)
{
    const struct command command = {.verb = COMMAND_GET_PROPERTIES, .session = session};
    return (enum error)cluster_command(cluster_open(node, NULL, NULL), &command, 1).code;
}

Test(session_replicas, a_node_that_has_joined_since_a_crash_does_not_deny_the_session)
{
    cluster_crash(0);
    cluster_wait_ms(10000);
    cluster_nodes[0].config.random_seed[1]++;
    cluster_nodes[0].config.seeds = 1;
    cluster_nodes[0].seed = 1;
    cluster_start(0);
    cluster_wait_ms(5000);
    cr_assert_eq(get_session_at(0, client.session), ERROR_CLUSTER_ROUTING);
    cr_assert_eq(get_session_at(0, (struct session_id){7, 7}), ERROR_NO_SUCH_SESSION);
    returners_move(&client, 2);
    cluster_wait_ms(100);
    cr_assert_eq(get_session_at(0, client.session), ERROR_OK);
}

/* A listener that has changed nodes learns of the end of such a session only in this way. */
Test(session_replicas, the_session_of_a_crashed_node_ends_after_the_reconnect_time)
{
    uint64_t instance = cluster_nodes[0].mesh->context.instance;
    cluster_crash(0);
    cluster_wait_ms(10000);
    lost_nodes_refused(&cluster_nodes[1].mesh->services->env, instance);
    cr_assert_eq(get_session_at(1, client.session), ERROR_CLUSTER_ROUTING);
    cluster_wait_ms(cluster_nodes[1].config.session_reconnect_ms);
    cr_assert_eq(get_session_at(1, client.session), ERROR_NO_SUCH_SESSION);
    cr_assert_eq(get_session_at(2, client.session), ERROR_CLUSTER_ROUTING, "it may be cut off");
}
