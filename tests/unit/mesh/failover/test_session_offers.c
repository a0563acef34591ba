/* test_session_offers.c - a drain hands over the unnamed sessions whose clients are away. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "mesh/sessions/session_table.h"
#include "tests/unit/mesh/returners.h"

enum { LIMIT_MS = 15000, CLIENTS = 6 };

static struct returner client;

static void three(void)
{
    returners_cluster(3, 1);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.drain_limit_ms = LIMIT_MS;
    client = returners_open(0, "fx");
    cluster_wait_ms(200);
}

TestSuite(session_offers, .init = three, .fini = cluster_end);

static void begin_drain(uint32_t node)
{
    cluster_tell(cluster_connect(node), MESH_DRAIN);
}

static void await_stop(uint32_t node, uint32_t within_ms)
{
    for (uint32_t ms = 0; ms < within_ms && !cluster_nodes[node].is_stopped; ms += 50)
        cluster_wait_ms(50);
    cr_assert(cluster_nodes[node].is_stopped);
    cluster_wait_ms(200);
}

static void leave_and_drain(void)
{
    cluster_disconnect(client.connection);
    begin_drain(0);
    await_stop(0, 1000);
}

static enum error resume(struct returner *returner, uint32_t node)
{
    returners_hello(returner, node);
    for (int i = 0; i < 40 && returners_answer(returner) == ERROR_NOT_READY; i++)
        cluster_wait_ms(100);
    enum error error = returners_answer(returner);
    cr_assert(error != ERROR_OK || returners_stay(returner));
    cluster_wait_ms(100);
    return error;
}

static uint32_t host_of(struct session_id id)
{
    bool is_at_1 = sessions_find(cluster_nodes[1].mesh->sessions, id) != NULL;
    cr_assert_neq(is_at_1, sessions_find(cluster_nodes[2].mesh->sessions, id) != NULL);
    return is_at_1 ? 1 : 2;
}

/* Several sessions, so that the second node has the replicas of some. */
static void drain_two_nodes(bool is_frozen, bool is_simultaneous)
{
    struct returner all[CLIENTS];
    uint32_t controller = cluster_open(2, NULL, NULL);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        all[i] = returners_open(0, "fx");
        returners_set_property(controller, &all[i], "zone", "7");
        if (!is_frozen)
            cluster_disconnect(all[i].connection);
    }
    cluster_disconnect(client.connection);
    begin_drain(0);
    if (!is_simultaneous)
        await_stop(0, LIMIT_MS / 2);
    begin_drain(1);
    await_stop(0, LIMIT_MS / 2);
    await_stop(1, LIMIT_MS / 2);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        returners_set_property(controller, &all[i], "desk", "bonds");
        cr_assert_eq(resume(&all[i], 2), ERROR_OK);
        cr_assert_str_eq(returners_property(controller, &all[i], "zone"), "7");
        cr_assert_str_eq(returners_property(controller, &all[i], "desk"), "bonds");
    }
}

Test(session_offers, disconnected_sessions_survive_successive_drains)
{
    drain_two_nodes(false, false);
}

Test(session_offers, disconnected_sessions_survive_simultaneous_drains)
{
    drain_two_nodes(false, true);
}

Test(session_offers, sessions_of_frozen_clients_survive_successive_drains)
{
    drain_two_nodes(true, false);
}

Test(session_offers, the_session_keeps_its_address_and_the_rest_of_its_reconnect_time)
{
    uint32_t controller = cluster_open(2, NULL, NULL);
    cluster_disconnect(client.connection);
    cluster_wait_ms(RETURNER_RECONNECT_MS / 2);
    begin_drain(0);
    await_stop(0, 1000);
    cr_assert_eq(
        cluster_count(1, COUNTER_sessions_taken) + cluster_count(2, COUNTER_sessions_taken), 1);
    cr_assert_str_eq(returners_property(controller, &client, "$ServerName"),
                     host_of(client.session) == 1 ? "b" : "c");
    cr_assert_not_null(returners_property(controller, &client, "$ClientIP"));
    cluster_wait_ms(RETURNER_RECONNECT_MS / 2 - 2000);
    cr_assert_not_null(returners_property(controller, &client, "desk"));
    cluster_wait_ms(2500);
    cr_assert_null(returners_property(controller, &client, "desk"));
}

Test(session_offers, the_session_has_a_replica_again)
{
    leave_and_drain();
    uint32_t host = host_of(client.session);
    cluster_crash(host);
    cluster_wait_ms(12000);
    cr_assert_eq(resume(&client, 3 - host), ERROR_OK);
}

Test(session_offers, a_client_that_another_one_has_superseded_is_refused)
{
    struct returner outdated = client;
    cr_assert_eq(resume(&client, 1), ERROR_OK);
    cr_assert_eq(resume(&client, 0), ERROR_OK);
    leave_and_drain();
    cr_assert_eq(resume(&outdated, 1), ERROR_NO_SUCH_SESSION);
    cr_assert_eq(resume(&outdated, 2), ERROR_NO_SUCH_SESSION);
    cr_assert_eq(resume(&client, 2), ERROR_OK);
}

/* Its WELCOME had the epoch that the handover has taken since. */
Test(session_offers, a_client_that_never_confirmed_its_move_gets_a_later_epoch)
{
    cluster_disconnect(client.connection);
    returners_hello(&client, 1);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cluster_disconnect(client.connection);
    begin_drain(0);
    await_stop(0, LIMIT_MS / 2);
    cr_assert_eq(resume(&client, host_of(client.session)), ERROR_OK);
    cr_assert_eq(client.epoch, 2);
}

Test(session_offers, a_session_whose_client_is_arriving_elsewhere_is_not_given_away)
{
    cluster_disconnect(client.connection);
    returners_hello(&client, 1);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    begin_drain(0);
    cluster_wait_ms(1000);
    cr_assert(returners_stay(&client));
    await_stop(0, 1000);
    cr_assert_eq(host_of(client.session), 1);
    cr_assert_eq(cluster_count(2, COUNTER_sessions_taken), 0);
}

/* Node 0 must neither give the record to both nodes, nor deny the session once it has closed it. */
Test(session_offers, a_client_waits_for_a_claim_that_its_node_has_not_seen)
{
    for (unsigned has_old_node_seen = 0; has_old_node_seen < 2; has_old_node_seen++) {
        (void)returners_open(0, "stays"); /* it keeps the drain going */
        cluster_nodes[2].mesh->sessions->is_ready = false;
        cluster_disconnect(client.connection);
        cluster_hold(1, 2, CHANNEL_FORWARD);
        begin_drain(0);
        while (cluster_count(1, COUNTER_sessions_taken) == 0 && !cluster_nodes[0].is_stopped)
            cluster_wait_ms(1);
        cluster_nodes[2].mesh->sessions->is_ready = true;
        if (has_old_node_seen)
            cluster_wait_ms(50);
        returners_hello(&client, 2);
        cluster_wait_ms(100);
        cr_assert_eq(returners_answer(&client), ERROR_NOT_READY, "it has no answer yet");
        cluster_release_all();
        cluster_wait_ms(500);
        cr_assert_eq(returners_answer(&client), ERROR_OK);
        cr_assert_eq(client.epoch, 2);
        cluster_end();
        three();
    }
}

Test(session_offers, a_close_by_filter_waits_for_a_session_that_the_drain_has_closed)
{
    const struct command close = {.verb = COMMAND_CLOSE, .filter = span_text("desk is 'fx'")};
    uint32_t controller = cluster_open(2, NULL, NULL);
    struct result result;
    begin_drain(0);
    while (cluster_find(client.connection, KIND_GOODBYE, 0) == NULL)
        cluster_wait_ms(50);
    cluster_say(controller, KIND_COMMAND, 7, &command_schema, &close, (struct span){0});
    cluster_wait_ms(3000);
    const struct message *message = cluster_find(controller, KIND_RESULT, 7);
    cr_assert_eq(schema_decode(&result_schema, message->fields, &result), ERROR_OK);
    cr_assert(result.applied == 1 || !result.is_complete);
}

Test(session_offers, full_members_take_sessions_with_and_without_their_clients)
{
    struct returner connected = returners_open(0, "bonds");
    uint32_t controller = cluster_open(2, NULL, NULL);
    (void)cluster_open(1, NULL, NULL);
    cluster_nodes[1].mesh->sessions->limit = cluster_nodes[2].mesh->sessions->limit = 1;
    cluster_disconnect(client.connection);
    begin_drain(0);
    cr_assert_eq(resume(&connected, 1), ERROR_OK);
    await_stop(0, LIMIT_MS / 2);
    cr_assert_str_eq(returners_property(controller, &client, "desk"), "fx");
    cr_assert_eq(resume(&client, 2), ERROR_OK);
}
