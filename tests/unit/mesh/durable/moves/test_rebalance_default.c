/* test_rebalance_default.c - tests what a new node receives while rebalance.auto is not set. */
#include <string.h>

#include "mesh/loop/core.h"
#include "proto/event.h"
#include "tests/unit/mesh/durable/devices.h"
#include "tests/unit/mesh/returners.h"

enum { GUESTS_MAX = 80, NOBODY = CLUSTER_NODES };

static struct guest {
    struct returner returner;
    uint32_t node, moves; /* the MOVEs that it has received */
} guests[GUESTS_MAX];
static uint32_t guests_count;
static uint32_t unreachable; /* a node, or CLUSTER_NODES for none */
static bool follows;

static void begin(void)
{
    devices_begin();
    guests_count = 0;
    unreachable = NOBODY;
    follows = true;
    returners_take_any_node = true;
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.sessions_max = 256;
        cluster_nodes[node].config.session_reconnect_ms = RETURNER_RECONNECT_MS;
    }
}

static void end(void)
{
    returners_take_any_node = false;
    cluster_end();
}

TestSuite(default_round, .init = begin, .fini = end);

static uint32_t open_guests(uint32_t node, uint32_t count, const char *desk)
{
    while (count-- > 0)
        guests[guests_count++] = (struct guest){returners_open(node, desk), node, 0};
    return guests[guests_count - 1].returner.connection;
}

static void follow_move(struct guest *guest)
{
    const struct message *message = cluster_find(guest->returner.connection, KIND_MOVE, 0);
    struct client_move move;
    uint32_t to = 0;
    if (message == NULL)
        return;
    cr_assert_eq(schema_decode(&client_move_schema, message->fields, &move), ERROR_OK);
    while (!client_lists_node(move.nodes, span_text(cluster_nodes[to].config.name)))
        cr_assert_lt(++to, CLUSTER_NODES);
    guest->moves++;
    if (follows && to != unreachable) {
        returners_move(&guest->returner, to);
        guest->node = to;
    }
}

static void run_s(uint32_t seconds)
{
    for (uint64_t end_ns = cluster_now_ns + seconds * 1000 * MS_NS; cluster_now_ns < end_ns;) {
        cluster_wait_ms(500);
        for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
            if (cluster_nodes[node].mesh != NULL)
                mesh_receive(
                    cluster_nodes[node].mesh,
                    &(struct mesh_input){.type = MESH_LAGGED,
                                         .now_ns = cluster_now_ns,
                                         .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS});
        }
        cluster_settle();
        for (uint32_t i = 0; i < guests_count; i++) {
            if (cluster_letters(guests[i].returner.connection, KIND_PING) > 0)
                cr_assert(returners_stay(&guests[i].returner));
            follow_move(&guests[i]);
            cluster_forget(guests[i].returner.connection);
        }
    }
}

static uint32_t guests_at(uint32_t node)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < guests_count; i++) {
        cr_assert(returners_stay(&guests[i].returner), "guest %u is connected", i);
        cluster_forget(guests[i].returner.connection);
        count += guests[i].node == node;
    }
    return count;
}

static uint32_t count_moves(void)
{
    uint32_t moves = 0;
    for (uint32_t i = 0; i < guests_count; i++)
        moves += guests[i].moves;
    return moves;
}

static void expect_cause(uint32_t node, const char *cause)
{
    struct strbuf why;
    const char *remedy;
    client_spread_describe(cluster_nodes[node].mesh, &why, &remedy);
    cr_assert(remedy != NULL && cluster_heard(node, NOTICE_CLIENTS_UNEVEN));
    strbuf_add_span(&why, span_of("", 1));
    cr_assert_not_null(strstr(why.text, cause), "%s", why.text);
}

static void command(uint32_t node, uint8_t action)
{
    const struct command round = {.verb = COMMAND_REBALANCE, .action = action};
    cluster_say(emitters_open(node), KIND_COMMAND, 2, &command_schema, &round, (struct span){0});
}

Test(default_round, two_new_nodes_get_equal_shares_and_nobody_moves_twice)
{
    devices_start(3);
    (void)open_guests(0, 60, "eu");
    run_s(25);
    cr_assert_eq(count_moves(), 0);
    run_s(30);
    cr_assert(guests_at(0) == 20 && guests_at(1) == 20 && count_moves() == 40);
    run_s(200);
    cr_assert_eq(count_moves(), 40);
    cr_assert_not(cluster_heard(0, NOTICE_CLIENTS_UNEVEN));
    cr_assert_eq(cluster_count(0, COUNTER_rebalance_active), 0);
}

Test(default_round, two_senders_do_not_overfill_a_receiver)
{
    devices_start(3);
    (void)open_guests(0, 31, "eu");
    (void)open_guests(1, 31, "eu");
    run_s(55);
    cr_assert(guests_at(0) == 21 && guests_at(1) == 21, "%u, %u", guests_at(0), guests_at(1));
}

/* The moved sessions still count at their old node when the round ends. */
Test(default_round, an_automatic_round_that_succeeds_logs_no_uneven_spread)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.rounds = MESH_ROUNDS_FULL;
    devices_start(3);
    (void)open_guests(0, 60, "eu");
    run_s(90);
    cr_assert(guests_at(1) >= 18 && guests_at(2) >= 18, "%u, %u", guests_at(1), guests_at(2));
    for (uint32_t node = 0; node < 3; node++)
        cr_assert_not(cluster_heard(node, NOTICE_CLIENTS_UNEVEN));
}

Test(default_round, an_even_cluster_starts_no_round)
{
    devices_start(3);
    (void)open_guests(0, 5, "eu");
    run_s(60);
    for (uint32_t node = 0; node < 3; node++)
        cr_assert_not(cluster_heard(node, NOTICE_REBALANCE_STARTED) ||
                      cluster_heard(node, NOTICE_CLIENTS_UNEVEN));
}

Test(default_round, clients_that_have_not_agreed_or_would_lose_something_stay)
{
    cluster_nodes[0].config.rebalance_exclude = "desk is 'fixed'";
    devices_start(2);
    (void)open_guests(0, 2, "fixed");
    cluster_register(open_guests(0, 1, "worker"), "work");
    SUBSCRIBE(open_guests(0, 1, "reader"), "jobs/+", .delivery = 0);
    cluster_say(open_guests(0, 1, "listener"), KIND_LISTEN, 7, &listen_schema,
                &(struct listen){.what = LISTEN_MEMBER}, (struct span){0});
    returners_take_any_node = false;
    (void)open_guests(0, 20, "eu");
    uint32_t device = devices_open(0, DURABLE());
    run_s(50);
    cr_assert(count_moves() == 0 && guests_at(0) == 25 && devices_closed(device) == 0);
    expect_cause(0, "1 named or MQTT, 20 with one address, 1 that handle "
                    "paths, 1 that could miss emitted messages, 1 that could miss events, 2 that "
                    "match rebalance.exclude");
    cr_assert(cluster_heard(1, NOTICE_CLIENTS_UNEVEN), "the empty node logs it too");
    cr_assert_eq(cluster_nodes[0].mesh->round.due_ns, 0, "it is not repeated");
}

Test(default_round, few_clients_are_asked_to_go_where_none_arrives)
{
    devices_start(3);
    unreachable = 2;
    (void)open_guests(0, 60, "eu");
    run_s(70);
    cr_assert(guests_at(1) == 20 && count_moves() == 30, "%u, %u", guests_at(1), count_moves());
    expect_cause(0, "40 that could move but have not reached an emptier node");
    unreachable = NOBODY;
    run_s(80);
    cr_assert_eq(guests_at(2), 20, "the round is repeated");
}

Test(default_round, repetitions_end)
{
    devices_start(2);
    follows = false;
    (void)open_guests(0, 14, "eu");
    run_s(1);
    cluster_nodes[0].mesh->round.repeats = 4;
    run_s(1100);
    cr_assert(count_moves() == 20 && guests_at(0) == 14, "%u", count_moves());
    cr_assert_eq(cluster_nodes[0].mesh->round.due_ns, 0);
}

Test(default_round, stays_within_a_zone)
{
    cluster_nodes[2].config.zone = "us";
    devices_start(3);
    (void)open_guests(0, 40, "eu");
    run_s(50);
    cr_assert(guests_at(1) == 20 && guests_at(2) == 0);
    cr_assert(cluster_heard(2, NOTICE_CLIENTS_UNEVEN));
}

Test(default_round, does_not_run_with_an_explicit_false)
{
    cluster_nodes[0].config.rounds = MESH_ROUNDS_NONE;
    devices_start(2);
    (void)open_guests(0, 30, "eu");
    run_s(50);
    cr_assert_eq(count_moves(), 0);
    expect_cause(0, "rebalance.auto is false");
}

Test(default_round, can_be_stopped)
{
    cluster_nodes[0].config.rebalance_rate = 1;
    devices_start(2);
    (void)open_guests(0, 60, "eu");
    run_s(35);
    command(1, REBALANCE_STOP);
    run_s(1);
    uint32_t moves = count_moves();
    run_s(100);
    cr_assert(moves > 0 && moves < 10 && count_moves() == moves, "%u", moves);
    cr_assert_eq(cluster_count(0, COUNTER_rebalance_active), 0);
}

Test(default_round, an_invited_client_finishes_its_call_at_its_former_node)
{
    const struct request request = {
        .path = span_text("work"), .type = VALUE_STRING, .timeout_ms = 60000};
    devices_start(2);
    uint32_t worker = emitters_open(0);
    cluster_register(worker, "work");
    uint32_t former = open_guests(0, 1, "eu");
    (void)open_guests(0, 20, "eu");
    follows = false;
    for (int seconds = 0; guests[0].moves == 0; seconds++) {
        cr_assert_lt(seconds, 40);
        run_s(1);
    }
    cluster_say(former, KIND_REQUEST, 50, &request_schema, &request, span_text("x"));
    returners_move(&guests[0].returner, 1);
    run_s(10);
    cluster_respond(worker, cluster_find(worker, KIND_REQUEST, 0)->correlation, "done");
    cr_assert_not_null(cluster_find(former, KIND_RESPONSE, 50));
    run_s(1);
    cr_assert_eq(devices_closed(former), CLOSE_REASON_MOVED);
}

Test(default_round, a_full_round_by_zone_balances_each_zone)
{
    for (uint32_t node = 0; node < 3; node++) {
        cluster_nodes[node].config.rebalances_by_zone = true;
        cluster_nodes[node].config.zone = node == 2 ? "us" : "eu";
    }
    devices_start(3);
    returners_take_any_node = false;
    (void)open_guests(0, 60, "eu");
    command(2, REBALANCE_START);
    run_s(20);
    cr_assert(guests_at(1) >= 25 && guests_at(2) == 0, "%u, %u", guests_at(1), guests_at(2));
    for (uint32_t node = 0; node < 3; node++)
        cr_assert(cluster_heard(node, NOTICE_REBALANCE_FINISHED));
}

Test(default_round, a_node_refuses_a_hello_for_others_without_counting_it)
{
    devices_start(1);
    struct returner other = returners_open(0, "eu");
    const struct client_hello hello = {.version_min = 1,
                                       .version_max = 1,
                                       .can_move = true,
                                       .session = other.session,
                                       .token = span_of(other.token, TOKEN_BYTES),
                                       .nodes = span_text("elsewhere,anywhere")};
    uint32_t working = other.connection;
    other.connection = cluster_connect(0);
    cluster_say(other.connection, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    cr_assert_eq(returners_answer(&other), ERROR_MOVED);
    cr_assert(!cluster_clients[working].is_cut && cluster_count(0, COUNTER_sessions_refused) == 0);
}

/* It could not move again until that request has ended, so a stop of the new node would end it. */
Test(default_round, a_client_that_awaits_a_long_request_stays)
{
    const struct request poll = {.path = span_text("w"), .type = VALUE_STRING, .timeout_ms = 80000};
    cluster_nodes[0].config.requests_in_flight_max = 256;
    devices_start(2);
    uint32_t worker = cluster_open(0, NULL, NULL);
    cluster_register(worker, "w");
    (void)open_guests(0, 40, "eu");
    for (uint32_t i = 0; i < guests_count; i += 2)
        cluster_say(guests[i].returner.connection, KIND_REQUEST, 900, &request_schema, &poll,
                    span_text("x"));
    run_s(55);
    cr_assert_geq(count_moves(), 15);
    for (uint32_t i = 0; i < guests_count; i += 2)
        cr_assert_eq(guests[i].moves, 0);
}
