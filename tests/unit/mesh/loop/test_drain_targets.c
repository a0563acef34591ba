/* test_drain_targets.c - tests the addresses that the clients of node 0 receive when it drains. */
#include <criterion/criterion.h>

#include "tests/unit/mesh/returners.h"

enum { NODE_1 = 1 << 1, NODE_2 = 1 << 2, ALL_NODES = 7 };

TestSuite(drain_targets, .fini = cluster_end);

static void start(const char *zone_0, const char *zone_1, const char *zone_2)
{
    const char *zones[] = {zone_0, zone_1, zone_2};
    cluster_begin();
    for (uint32_t i = 0; i < 3; i++) {
        cluster_nodes[i].config.zone = zones[i];
        cluster_nodes[i].config.drain_limit_ms = 20000;
        cluster_nodes[i].config.auth_chain = "anonymous,handler:work";
        cluster_start(i);
    }
    cluster_wait_ms(8000);
}

static bool takes_any_node;

static uint32_t open_client(uint32_t node, bool takes_addresses)
{
    const struct client_hello hello = {.version_min = 1,
                                       .version_max = 1,
                                       .client_type = span_text("c"),
                                       .reconnect_ms = RETURNER_RECONNECT_MS,
                                       .can_move = true,
                                       .takes_any_node = takes_any_node,
                                       .takes_addresses = takes_addresses};
    uint32_t client = cluster_connect(node);
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    cr_assert_not_null(cluster_find(client, KIND_WELCOME, 1));
    return client;
}

static uint32_t open_worker(uint32_t node, enum handler_kind kind)
{
    const struct registration registration = {.kind = (uint8_t)kind, .path = span_text("work")};
    uint32_t worker = open_client(node, true);
    cluster_say(worker, KIND_REGISTER, 2, &registration_schema, &registration, (struct span){0});
    cluster_wait_ms(500);
    cr_assert_not_null(cluster_find(worker, KIND_DONE, 2));
    return worker;
}

static void drain(uint32_t node)
{
    cluster_tell(cluster_connect(node), MESH_DRAIN);
    cluster_wait_ms(100);
}

/* Returns a bit for each node in the list of the client's first message of that kind. */
static unsigned listed(uint32_t client, enum kind kind)
{
    const struct message *message = cluster_find(client, kind, 0);
    struct node_address address;
    enum error error;
    unsigned nodes = 0;
    cr_assert_not_null(message);
    for (struct span rest = message->body;
         schema_group_next(&node_address_schema, &rest, &address, &error);) {
        for (uint32_t i = 0; i < 3; i++)
            nodes |= (unsigned)span_equal(address.node, span_text(cluster_nodes[i].config.name))
                     << i;
    }
    return nodes;
}

Test(drain_targets, a_client_is_sent_to_its_zone_and_later_learns_all_nodes)
{
    start("eu", "us", "eu");
    uint32_t client = open_client(0, true), older = open_client(0, false);
    drain(0);
    cr_assert_eq(listed(client, KIND_MOVE), NODE_2);
    cr_assert_eq(listed(older, KIND_MOVE), NODE_1 | NODE_2, "it could not learn the rest");
    cluster_forget(client);
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_letters(client, KIND_PONG), 1);
    cr_assert_eq(listed(client, KIND_PONG), ALL_NODES);
}

Test(drain_targets, a_client_that_follows_names_receives_all_addresses)
{
    struct client_move move;
    start("eu", "us", "eu");
    takes_any_node = true;
    uint32_t client = open_client(0, true);
    takes_any_node = false;
    drain(0);
    cr_assert_eq(listed(client, KIND_MOVE), NODE_1 | NODE_2);
    cr_assert_eq(
        schema_decode(&client_move_schema, cluster_find(client, KIND_MOVE, 0)->fields, &move),
        ERROR_OK);
    cr_assert(span_equal(move.nodes, span_text(cluster_nodes[2].config.name)) && !move.is_optional);
}

Test(drain_targets, the_last_node_of_a_zone_sends_its_clients_anywhere)
{
    start("eu", "us", "asia");
    uint32_t client = open_client(0, true);
    drain(0);
    cr_assert_eq(listed(client, KIND_MOVE), NODE_1 | NODE_2);
}

Test(drain_targets, a_member_that_stops_too_is_no_target)
{
    start("eu", "us", "eu");
    uint32_t client = open_client(0, true);
    cluster_nodes[2].config.drain_limit_ms = MESH_DRAIN_AUTO;
    (void)open_client(2, true);
    drain(2);
    drain(0);
    cr_assert_eq(listed(client, KIND_MOVE), NODE_1);
}

static void expect_even_spread(enum handler_kind kind)
{
    uint32_t workers[4], sent[NODE_2 + 1] = {0};
    start("", "", "");
    (void)open_worker(1, kind);
    (void)open_worker(1, kind);
    for (uint32_t i = 0; i < 4; i++)
        workers[i] = open_worker(0, kind);
    drain(0);
    for (uint32_t i = 0; i < 4; i++) {
        unsigned nodes = listed(workers[i], KIND_MOVE);
        cr_assert(nodes == NODE_1 || nodes == NODE_2);
        sent[nodes]++;
    }
    cr_assert(sent[NODE_1] == 1 && sent[NODE_2] == 3, "%u and %u", sent[NODE_1], sent[NODE_2]);
}

Test(drain_targets, workers_go_where_their_path_has_the_fewest)
{
    expect_even_spread(HANDLER_REQUEST);
}

Test(drain_targets, login_handlers_do_too)
{
    expect_even_spread(HANDLER_AUTHENTICATION);
}

Test(drain_targets, a_worker_stays_in_its_zone_even_beside_another)
{
    start("eu", "us", "eu");
    (void)open_worker(2, HANDLER_REQUEST);
    uint32_t worker = open_worker(0, HANDLER_REQUEST);
    drain(0);
    cr_assert_eq(listed(worker, KIND_MOVE), NODE_2);
}
