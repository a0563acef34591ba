/* test_failover_content.c - what a client finds of its handlers, topics and rights at another node.
 * Node 0 hosts the session at first. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "proto/topic.h"
#include "tests/unit/mesh/returners.h"
#include "tests/unit/mesh/visitors.h"

static struct returner client;
static uint32_t controller; /* at node 2 */

static void three(void)
{
    returners_cluster(3, 1);
    client = returners_open(0, "fx");
    controller = cluster_open(2, NULL, NULL);
    cluster_wait_ms(500);
}

TestSuite(failover_content, .init = three, .fini = cluster_end);

static enum error ask(const char *path, uint64_t correlation)
{
    cluster_request(controller, correlation, path, "tea");
    const struct message *asked = cluster_find(client.connection, KIND_REQUEST, 0);
    if (asked != NULL)
        cluster_respond(client.connection, asked->correlation, "done");
    cluster_forget(client.connection);
    return cluster_outcome(controller, correlation);
}

/* A client says them again in the order in which it has them. */
Test(failover_content, knows_handlers_of_a_second_frame_a_little_later)
{
    cluster_register(client.connection, "one");
    cluster_register(client.connection, "two");
    cluster_wait_ms(100);
    cr_assert_eq(ask("two", 4), ERROR_OK);
    returners_hello(&client, 1);
    cluster_wait_ms(100);
    cr_assert_eq(returners_answer(&client), ERROR_OK);
    cluster_register(client.connection, "one");
    cluster_wait_ms(100);
    cr_assert_eq(ask("one", 5), ERROR_OK);
    cr_assert_eq(ask("two", 6), ERROR_NO_HANDLER);
    cluster_register(client.connection, "two");
    cluster_wait_ms(100);
    cr_assert_eq(ask("two", 7), ERROR_OK);
}

static enum error subscribe(uint64_t correlation)
{
    const struct subscription prices = {.selector = span_text("prices")};
    cluster_say(client.connection, KIND_SUBSCRIBE, correlation, &subscription_schema, &prices,
                (struct span){0});
    cluster_wait_ms(500);
    return cluster_find(client.connection, KIND_DONE, correlation) != NULL
               ? ERROR_OK
               : visitors_error(client.connection, correlation);
}

/* Sets the topic, and returns how many updates of it the client has then. */
static size_t updates_after(const char *value, uint64_t correlation)
{
    struct topic_set set = {.path = span_text("prices"), .type = VALUE_STRING};
    cluster_say(controller, KIND_SET, correlation, &topic_set_schema, &set, span_text(value));
    cluster_wait_ms(500);
    return cluster_letters(client.connection, KIND_UPDATE);
}

/* The client does not know that a controller ended its selector while it was away. So it subscribes
 * again, if it still may. */
Test(failover_content, brings_an_ended_selector_back_only_if_the_client_wants_it)
{
    struct command end = {.verb = COMMAND_UNSUBSCRIBE, .selector = span_text("prices")};
    static struct mesh_permission nothing[] = {{"*", "update_topic"}};
    cr_assert_eq(subscribe(50), ERROR_OK);
    cr_assert_eq(updates_after("7", 51), 1);
    cluster_disconnect(client.connection);
    end.session = client.session;
    cr_assert_eq(cluster_command(controller, &end, 52).code, ERROR_OK);
    returners_move(&client, 1);
    cr_assert_eq(updates_after("8", 53), 0);
    cr_assert_eq(subscribe(54), ERROR_OK);
    cr_assert_eq(updates_after("9", 55), 2, "the value that there was, and the new one");
    cluster_nodes[0].config.permissions = nothing;
    cluster_nodes[0].config.permissions_count = 1;
    cluster_tell(cluster_connect(0), MESH_RECONFIGURED);
    returners_move(&client, 0);
    cr_assert_eq(updates_after("10", 56), 0);
    cr_assert_eq(subscribe(57), ERROR_ACCESS_DENIED);
}

TestSuite(failover_login, .init = cluster_begin, .fini = cluster_end);

Test(failover_login, ends_an_authentication_that_is_under_way)
{
    visitors_city(2, "anonymous,handler:gate");
    client = returners_open(0, "fx");
    uint32_t gate = visitors_handler(1, "gate"), former = client.connection;
    visitors_reauthenticate(former, 70, "ann", "secret");
    cluster_wait_ms(100);
    returners_move(&client, 1);
    cluster_wait_ms(100);
    cr_assert_eq(visitors_error(former, 70), ERROR_CLUSTER_ROUTING);
    visitors_decide(gate, DECISION_ALLOW);
    cluster_wait_ms(500);
    cr_assert_eq(returners_hosted(0), 0);
    cr_assert_str_eq(returners_property(client.connection, &client, "$Principal"), "");
}

/* The draining node keeps the session for its old connection, so it could grant what no other node
 * would know. */
Test(failover_login, grants_nothing_at_a_node_that_drains)
{
    visitors_city(2, "anonymous,handler:gate");
    cluster_nodes[0].config.drain_limit_ms = 20000;
    client = returners_open(0, "fx");
    uint32_t gate = visitors_handler(1, "gate"), former = client.connection;
    cluster_tell(former, MESH_DRAIN);
    visitors_reauthenticate(former, 70, "ann", "secret");
    cluster_wait_ms(100);
    returners_move(&client, 1);
    cluster_wait_ms(100);
    cr_assert_eq(visitors_error(former, 70), ERROR_CLUSTER_ROUTING);
    visitors_decide(gate, DECISION_ALLOW);
    visitors_reauthenticate(former, 71, "ann", "secret");
    cr_assert_eq(visitors_error(former, 71), ERROR_CLUSTER_ROUTING);
    cluster_wait_ms(500);
    cr_assert_null(cluster_find(former, KIND_DONE, 0));
    cr_assert_str_eq(returners_property(client.connection, &client, "$Principal"), "");
}

Test(failover_login, takes_back_what_a_handler_gave_at_another_node)
{
    visitors_city(2, "anonymous,handler:gate");
    client = returners_open(0, "fx");
    uint32_t gate = visitors_handler(1, "gate");
    visitors_reauthenticate(client.connection, 70, "ann", "secret");
    visitors_decide_with(gate, DECISION_ALLOW, "tenant=a");
    cluster_wait_ms(100);
    returners_move(&client, 1);
    cr_assert_str_eq(returners_property(client.connection, &client, "tenant"), "a");
    cluster_forget(gate);
    visitors_reauthenticate(client.connection, 71, "ben", "secret");
    visitors_decide(gate, DECISION_ALLOW);
    cr_assert_str_eq(returners_property(client.connection, &client, "$Principal"), "ben");
    cr_assert_null(returners_property(client.connection, &client, "tenant"));
    cr_assert_str_eq(returners_property(client.connection, &client, "desk"), "fx");
}
