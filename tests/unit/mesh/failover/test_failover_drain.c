/* test_failover_drain.c - a node that drains, and its clients. Node 0 drains. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "tests/unit/mesh/returners.h"

enum { LIMIT_MS = 20000 };

static struct returner client;
static uint32_t caller; /* at node 2 */
static uint64_t number = 1000;

static void three(void)
{
    returners_cluster(3, 1);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.drain_limit_ms = LIMIT_MS;
    client = returners_open(0, "fx");
    cluster_register(client.connection, "work");
    caller = cluster_open(2, NULL, NULL);
    cluster_wait_ms(500);
}

TestSuite(failover_drain, .init = three, .fini = cluster_end);

static void drain(uint32_t node)
{
    cluster_tell(cluster_connect(node), MESH_DRAIN);
    cluster_wait_ms(100);
}

static enum close_reason goodbye(uint32_t connection)
{
    const struct message *message = cluster_find(connection, KIND_GOODBYE, 0);
    struct client_goodbye said = {.reason = CLOSE_REASON_NONE};
    if (message != NULL)
        cr_assert_eq(schema_decode(&client_goodbye_schema, message->fields, &said), ERROR_OK);
    return (enum close_reason)said.reason;
}

/* Answers the requests that the connection got, and forgets them. Returns how many. */
static uint32_t answer_all(uint32_t connection)
{
    uint64_t asked[CLUSTER_INBOX];
    uint32_t count = 0;
    const struct cluster_client *said = &cluster_clients[connection];
    for (size_t i = 0; i < said->unacked_count; i++) {
        if (said->letters[i].message.kind == KIND_REQUEST)
            asked[count++] = said->letters[i].message.correlation;
    }
    cluster_forget(connection);
    for (uint32_t i = 0; i < count; i++)
        cluster_respond(connection, asked[i], "done");
    return count;
}

/* The calls would be in transit when node 0 leaves, and their outcome would then be unknown. */
Test(failover_drain, sends_no_call_for_an_ended_session_to_a_node_that_is_about_to_leave)
{
    const struct request request = {
        .path = span_text("work"), .type = VALUE_STRING, .to = client.session};
    const struct command command = {.verb = COMMAND_SET_CONFLATED, .session = client.session};
    cluster_say(client.connection, KIND_GOODBYE, 0, &client_goodbye_schema,
                &(struct client_goodbye){.reason = CLOSE_REASON_CLOSED_BY_CLIENT},
                (struct span){0});
    cluster_wait_ms(500);
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    for (int ms = 0; ms < LIMIT_MS && cluster_nodes[0].mesh->stage != MESH_STOPPING; ms += 10)
        cluster_wait_ms(10);
    cluster_wait_ms(100);
    cr_assert_not(cluster_nodes[0].is_stopped);
    cluster_hold(2, 0, CHANNEL_FORWARD);
    cluster_say(caller, KIND_REQUEST, 7, &request_schema, &request, span_text("tea"));
    cluster_say(caller, KIND_COMMAND, 8, &command_schema, &command, (struct span){0});
    cluster_wait_ms(3000);
    cr_assert(cluster_nodes[0].is_stopped);
    const struct message *reply = cluster_find(caller, KIND_RESULT, 8);
    struct result result;
    cr_assert_not_null(reply);
    cr_assert_eq(schema_decode(&result_schema, reply->fields, &result), ERROR_OK);
    cr_expect_eq(result.code, ERROR_CLUSTER_ROUTING, "%d", result.code);
    cr_expect_eq(cluster_outcome(caller, 7), ERROR_CLUSTER_ROUTING, "%d",
                 cluster_outcome(caller, 7));
    cr_expect_eq(cluster_command(caller, &command, 9).code, ERROR_NO_SUCH_SESSION);
}

Test(failover_drain, ends_what_began_here)
{
    uint32_t former = client.connection;
    cluster_request(caller, 7, "work", "tea");
    drain(0);
    cr_assert_eq(cluster_letters(former, KIND_MOVE), 1);
    returners_move(&client, 1);
    cluster_register(client.connection, "work");
    cluster_wait_ms(4000);
    cr_assert_eq(goodbye(former), CLOSE_REASON_NONE, "a request is under way");
    cr_assert_eq(answer_all(former), 1);
    cr_assert_eq(cluster_outcome(caller, 7), ERROR_OK);
    cluster_wait_ms(2000);
    cr_assert_eq(goodbye(former), CLOSE_REASON_MOVED);
    cr_assert(cluster_heard(0, NOTICE_DRAINED));
    cr_assert(cluster_nodes[0].is_stopped);
    cr_assert_str_eq(returners_property(caller, &client, "desk"), "fx");
}

Test(failover_drain, waits_for_a_client_that_reads_the_backlog_before_its_move)
{
    enum { BACKLOG = 3 };
    uint32_t former = client.connection;
    const struct session *session = sessions_of_connection(cluster_nodes[0].mesh->sessions, former);
    struct client_grant grant = {.received_seq = session->outbound.credit_messages_sent,
                                 .bytes_limit = UINT32_MAX};
    cluster_say(former, KIND_GRANT, 0, &client_grant_schema, &grant, (struct span){0});
    for (uint64_t i = 1; i <= BACKLOG; i++)
        cluster_request(former, i, "nobody", "tea");
    drain(0);
    for (grant.messages_limit = 1; grant.messages_limit <= BACKLOG + 1; grant.messages_limit++) {
        cluster_wait_ms(2000);
        cr_assert_eq(goodbye(former), CLOSE_REASON_NONE);
        cluster_say(former, KIND_GRANT, 0, &client_grant_schema, &grant, (struct span){0});
    }
    cr_assert_eq(cluster_letters(former, KIND_MOVE), 1);
}

/* Returns the roles by which node 0 judges what comes over the old connection. */
static const char *roles_here(void)
{
    static char text[64];
    struct span roles = {0};
    const struct session *session = sessions_find(cluster_nodes[0].mesh->sessions, client.session);
    cr_assert(session != NULL &&
              properties_find(&session->properties, span_text("$Roles"), &roles));
    cr_assert_lt(roles.bytes, sizeof text);
    memcpy(text, roles.data, roles.bytes);
    text[roles.bytes] = '\0';
    return text;
}

Test(failover_drain, takes_roles_away_also_from_the_old_connection)
{
    returners_change_roles(caller, &client, "trader", "");
    cluster_request(caller, 7, "work", "tea"); /* keeps the old connection */
    drain(0);
    returners_move(&client, 1);
    cluster_wait_ms(100);
    cr_assert_str_eq(roles_here(), "\"trader\"");
    for (int i = 0; i < 4; i++) { /* over longer than a node tells changes unasked */
        returners_change_roles(caller, &client, "", "trader");
        cluster_wait_ms(10);
        cr_assert_str_eq(roles_here(), "", "round %d", i);
        returners_change_roles(caller, &client, "trader", "");
        cluster_wait_ms(2000);
        cr_assert_str_eq(roles_here(), "\"trader\"", "round %d", i);
    }
}

Test(failover_drain, ends_the_old_connection_when_the_session_is_closed)
{
    uint32_t former = client.connection;
    cluster_request(caller, 7, "work", "tea");
    drain(0);
    returners_move(&client, 1);
    cluster_wait_ms(3000);
    cr_assert_eq(goodbye(former), CLOSE_REASON_NONE);
    returners_close(caller, &client);
    cluster_wait_ms(500);
    cr_assert_eq(goodbye(former), CLOSE_REASON_MOVED);
}

/* The claim and the end of the session reach the old node in one message. */
Test(failover_drain, keeps_no_session_that_its_client_closes_on_arrival)
{
    uint32_t former = client.connection;
    drain(0);
    returners_hello(&client, 1);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cluster_say(client.connection, KIND_GOODBYE, 0, &client_goodbye_schema,
                &(struct client_goodbye){.reason = CLOSE_REASON_CLOSED_BY_CLIENT},
                (struct span){0});
    cluster_disconnect(former);
    cluster_wait_ms(8000);
    cr_assert_null(returners_property(caller, &client, "desk"));
    cr_assert_eq(cluster_count(0, COUNTER_sessions_migrated), 0);
}

Test(failover_drain, leaves_no_gap_between_two_handlers)
{
    uint32_t former = client.connection, by_former = 0, by_new = 0;
    drain(0);
    returners_move(&client, 1);
    cluster_register(client.connection, "work");
    for (int i = 0; i < 80; i++) {
        cluster_request(caller, ++number, "work", "tea");
        by_former += answer_all(former);
        by_new += answer_all(client.connection);
        cr_assert_eq(cluster_outcome(caller, number), ERROR_OK, "request %d", i);
        cluster_forget(caller);
        cluster_wait_ms(50);
    }
    cr_assert_eq(by_former + by_new, 80);
    cr_assert_gt(by_former, 0);
    cr_assert_gt(by_new, 0);
}

/* The caller's node hears late that the handler is gone there. */
Test(failover_drain, sends_requests_on_that_come_after_the_handler_has_gone)
{
    enum { REQUESTS = 6 };
    uint32_t other = cluster_open(0, NULL, NULL);
    cluster_register(other, "long");
    cluster_wait_ms(200);
    cluster_request(caller, 7, "long", "tea"); /* keeps node 0 */
    drain(0);
    returners_move(&client, 1);
    cluster_register(client.connection, "work");
    cluster_wait_ms(500);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_wait_ms(3000);
    for (int i = 0; i < REQUESTS; i++)
        cluster_request(caller, ++number, "work", "tea");
    uint32_t at_former = REQUESTS - answer_all(client.connection);
    cr_assert_gt(at_former, 0, "some were sent to the handler's former node");
    cluster_nodes[0].waits_to[2] = 0;
    cluster_release();
    cluster_wait_ms(200);
    cr_assert_eq(answer_all(client.connection), at_former);
    for (int i = 0; i < REQUESTS; i++)
        cr_assert_eq(cluster_outcome(caller, number - (uint64_t)i), ERROR_OK);
}

Test(failover_drain, shows_a_session_only_at_its_new_node)
{
    uint32_t neighbour = returners_open(0, "bonds").connection;
    struct command list = {.verb = COMMAND_LIST_SESSIONS, .filter = span_text("desk is 'fx'")};
    drain(0);
    returners_move(&client, 1);
    cluster_wait_ms(200);
    cr_assert_str_eq(returners_property(neighbour, &client, "$ServerName"),
                     cluster_nodes[1].config.name);
    cr_assert_eq(cluster_command(caller, &list, ++number).total, 1);
    cr_assert_eq(returners_hosted(0), 2, "its first connection is in use");
}

Test(failover_drain, does_not_need_the_first_connection)
{
    uint32_t former = client.connection;
    drain(0);
    returners_move(&client, 1);
    cluster_disconnect(former);
    cluster_wait_ms(1000);
    cr_assert(returners_stay(&client));
    cr_assert_str_eq(returners_property(caller, &client, "desk"), "fx");
    cr_assert(cluster_nodes[0].is_stopped, "nobody is left");
}

Test(failover_drain, cuts_what_takes_longer_than_its_limit)
{
    uint32_t former = client.connection;
    cluster_nodes[0].config.drain_limit_ms = 6000;
    cluster_request(caller, 7, "work", "tea");
    drain(0);
    returners_move(&client, 1);
    cluster_wait_ms(5000);
    cr_assert_not(cluster_nodes[0].is_stopped);
    cluster_wait_ms(2000);
    cr_assert(cluster_nodes[0].is_stopped);
    cr_assert_eq(goodbye(former), CLOSE_REASON_MOVED);
    cr_assert_eq(cluster_outcome(caller, 7), ERROR_HANDLER_LOST);
    cr_assert(returners_stay(&client));
}

Test(failover_drain, sends_clients_on_if_another_node_drains_too)
{
    (void)returners_open(1, "bonds");
    drain(0);
    drain(1);
    returners_hello(&client, 1);
    cr_assert_eq(returners_answer(&client), ERROR_LEAVING);
    returners_move(&client, 2);
    cluster_wait_ms(8000);
    cr_assert(cluster_nodes[0].is_stopped && cluster_nodes[1].is_stopped);
    cr_assert(returners_stay(&client));
}

/* The client has its WELCOME from node 1, but has not sent the frame that completes the move when
 * that node begins to drain too. */
Test(failover_drain, sends_on_a_client_that_was_still_arriving)
{
    drain(0);
    returners_hello(&client, 1);
    cluster_wait_ms(50);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    drain(1);
    cr_assert_eq(cluster_letters(client.connection, KIND_MOVE), 0);
    cr_assert(returners_stay(&client));
    cluster_wait_ms(500);
    cr_assert_eq(cluster_letters(client.connection, KIND_MOVE), 1);
}

Test(failover_drain, ends_in_time_also_if_all_nodes_drain)
{
    uint32_t former = client.connection;
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        (void)returners_open(i, "bonds");
        cluster_request(caller, 100 + i, "work", "tea"); /* keeps clients at nodes 0 and 2 */
    }
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        drain(i);
    returners_hello(&client, 1);
    cr_assert_eq(returners_answer(&client), ERROR_LEAVING);
    cluster_wait_ms(LIMIT_MS + 2000);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cr_assert(cluster_nodes[i].is_stopped);
    cr_assert_eq(goodbye(former), CLOSE_REASON_NODE_STOPPING);
}

Test(failover_drain, may_be_killed_meanwhile)
{
    struct returner other = returners_open(0, "bonds");
    cluster_wait_ms(500);
    drain(0);
    returners_move(&client, 1);
    cluster_wait_ms(200);
    cluster_crash(0);
    cluster_wait_ms(8000);
    cr_assert(returners_stay(&client));
    returners_move(&other, 2);
    cluster_wait_ms(200);
    cr_assert_str_eq(returners_property(caller, &client, "desk"), "fx");
    cr_assert_str_eq(returners_property(caller, &other, "desk"), "bonds");
}

Test(failover_drain, tells_a_client_goodbye_that_does_not_go)
{
    uint32_t former = client.connection;
    drain(0);
    cluster_wait_ms(4000);
    cr_assert_eq(goodbye(former), CLOSE_REASON_NONE);
    cluster_wait_ms(2000);
    cr_assert_eq(goodbye(former), CLOSE_REASON_NODE_STOPPING);
    returners_move(&client, 1);
}

/* MOVE waits in its queue. */
Test(failover_drain, tells_a_client_goodbye_that_gives_no_credit)
{
    const struct client_grant none = {.received_seq = 0};
    uint32_t former = client.connection;
    cluster_say(former, KIND_GRANT, 0, &client_grant_schema, &none, (struct span){0});
    drain(0);
    cr_assert_eq(cluster_letters(former, KIND_MOVE), 0);
    cluster_wait_ms(LIMIT_MS + 2000);
    cr_assert(cluster_nodes[0].is_stopped);
    client.unseen_epochs = 1;
    returners_move(&client, 1);
    cluster_wait_ms(200);
    cr_assert_str_eq(returners_property(caller, &client, "desk"), "fx");
}

Test(failover_drain, does_not_wait_for_clients_that_are_away)
{
    cluster_disconnect(client.connection);
    cluster_wait_ms(200);
    drain(0);
    cluster_wait_ms(500);
    cr_assert(cluster_nodes[0].is_stopped);
    client.unseen_epochs = 1;
    returners_move(&client, 1);
    cluster_wait_ms(200);
    cr_assert_str_eq(returners_property(caller, &client, "desk"), "fx");
}

Test(failover_drain, ends_sessions_that_can_not_move)
{
    uint32_t old = cluster_open(0, NULL, NULL);
    cluster_register(old, "old");
    cluster_wait_ms(200);
    cluster_request(caller, 7, "old", "tea");
    drain(0);
    cluster_wait_ms(2000);
    cr_assert_eq(goodbye(old), CLOSE_REASON_NONE);
    cr_assert_eq(answer_all(old), 1);
    cr_assert_eq(cluster_outcome(caller, 7), ERROR_OK);
    cluster_wait_ms(200);
    cr_assert_eq(goodbye(old), CLOSE_REASON_NODE_STOPPING);
}

Test(failover_drain, stops_at_once_if_told_so_again)
{
    uint32_t former = client.connection;
    cluster_request(caller, 7, "work", "tea");
    drain(0);
    cluster_tell(former, MESH_STOP);
    cluster_wait_ms(1000);
    cr_assert(cluster_nodes[0].is_stopped);
    cr_assert_eq(goodbye(former), CLOSE_REASON_NODE_STOPPING);
    cr_assert_eq(cluster_outcome(caller, 7), ERROR_HANDLER_LOST);
}
