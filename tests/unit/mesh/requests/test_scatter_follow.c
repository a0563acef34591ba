/* test_scatter_follow.c - tests that a request to a filter reaches a session once, whenever it
 * moves from node 0 to node 1. The caller is on node 2. */
#include <criterion/criterion.h>

#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/session_timeouts.h"
#include "tests/unit/mesh/returners.h"

static uint32_t caller;

static void start_cluster(void)
{
    returners_cluster(3, 1);
    cluster_nodes[0].config.drain_limit_ms = 30000;
    caller = cluster_open(2, NULL, NULL);
}

TestSuite(scatter_follow, .init = start_cluster, .fini = cluster_end);

static uint32_t serve(uint32_t client)
{
    const struct registration chat = {.kind = HANDLER_DIRECT, .path = span_text("chat")};
    cluster_say(client, KIND_REGISTER, 7001, &registration_schema, &chat, (struct span){0});
    return client;
}

static struct returner open_page(void)
{
    struct returner page = returners_open(0, "a");
    (void)serve(page.connection);
    cluster_wait_ms(500);
    return page;
}

static void move_page(struct returner *page)
{
    returners_move(page, 1);
    (void)serve(page->connection);
    cluster_wait_ms(100);
}

static uint32_t open_named(uint32_t node, uint32_t expiry_s)
{
    const struct client_hello hello = {
        .version_min = 1, .version_max = 1, .name = span_text("page"), .expiry_s = expiry_s};
    uint32_t client = cluster_connect(node);
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    for (int i = 0; i < 500 && cluster_letters(client, KIND_WELCOME) == 0; i++)
        cluster_wait_ms(10);
    cr_assert_eq(cluster_letters(client, KIND_WELCOME), 1);
    (void)serve(client);
    cluster_wait_ms(200);
    return client;
}

static void drain(void)
{
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    cluster_wait_ms(300);
}

static void broadcast(uint32_t timeout_ms)
{
    const struct request request = {.path = span_text("chat"),
                                    .type = VALUE_STRING,
                                    .timeout_ms = timeout_ms,
                                    .filter = span_text("desk is 'a' or has $Name")};
    cluster_forget(caller);
    cluster_say(caller, KIND_REQUEST, 9, &request_schema, &request, span_text("hello"));
}

static void expect_one_part(enum error outcome)
{
    struct part part;
    cr_assert_eq(cluster_outcome(caller, 9), ERROR_OK);
    cr_assert_eq(cluster_letters(caller, KIND_PART), 1);
    cr_assert_eq(schema_decode(&part_schema, cluster_find(caller, KIND_PART, 9)->fields, &part),
                 ERROR_OK);
    cr_assert_eq(part.outcome, outcome, "%s", error_name((enum error)part.outcome));
}

static void expect_delivery(uint32_t client)
{
    cluster_release_all();
    cluster_wait_ms(300);
    cr_assert_eq(cluster_letters(client, KIND_REQUEST), 1);
    cr_assert(span_equal(cluster_find(client, KIND_REQUEST, 0)->body, span_text("hello")));
    cluster_respond(client, cluster_find(client, KIND_REQUEST, 0)->correlation, "seen");
    expect_one_part(ERROR_OK);
}

/* The link that is held decides who counts the session: nobody, both nodes, or only the old one. */
static const uint32_t held_links[][2] = {{2, 0}, {2, 1}, {1, 2}};

Test(scatter_follow, an_unnamed_session_that_moves_during_the_count_is_reached_once)
{
    for (uint32_t i = 0; i < 12; i++) {
        struct returner page = open_page();
        uint32_t former = page.connection;
        if (i / 3 % 2 == 1)
            drain();
        cluster_hold(held_links[i % 3][0], held_links[i % 3][1], CHANNEL_FORWARD);
        broadcast(5000);
        move_page(&page);
        cluster_repeats = i >= 6;
        expect_delivery(page.connection);
        cr_assert_eq(cluster_letters(former, KIND_REQUEST), 0);
        cr_assert_eq(cluster_count(2, COUNTER_parts_followed), 1);
        cluster_end();
        start_cluster();
    }
}

Test(scatter_follow, a_durable_session_that_moves_during_the_count_is_reached_once)
{
    for (uint32_t i = 0; i < 3; i++) {
        (void)open_named(0, 3600);
        cluster_hold(held_links[i][0], held_links[i][1], CHANNEL_FORWARD);
        broadcast(10000);
        expect_delivery(open_named(1, 3600));
        cluster_end();
        start_cluster();
    }
}

Test(scatter_follow, waits_for_a_slow_client_whose_session_a_drain_has_closed)
{
    struct returner page = open_page();
    drain();
    while (cluster_letters(page.connection, KIND_GOODBYE) == 0)
        cluster_wait_ms(1);
    broadcast(5000);
    cluster_wait_ms(2000);
    cr_assert_null(cluster_find(caller, KIND_RESPONSE, 9));
    page.unseen_epochs = 1;
    move_page(&page);
    expect_delivery(page.connection);
}

Test(scatter_follow, waits_for_a_durable_session_until_the_deadline_or_a_cancellation)
{
    (void)open_named(0, 3600);
    drain();
    broadcast(500);
    cluster_wait_ms(600);
    expect_one_part(ERROR_CLUSTER_ROUTING);
    cr_assert(cluster_heard(2, NOTICE_HANDLER_MOVE_TIMEOUT));
    broadcast(5000);
    cluster_wait_ms(100);
    cluster_say(caller, KIND_CANCEL, 9, NULL, NULL, (struct span){0});
    cr_assert_eq(cluster_outcome(caller, 9), ERROR_CANCELLED);
    broadcast(5000);
    cluster_wait_ms(2000);
    expect_delivery(open_named(2, 3600));
}

Test(scatter_follow, the_wait_ends_if_the_client_does_not_return)
{
    (void)open_named(0, 3600);
    drain();
    broadcast(20000);
    cluster_wait_ms(HANDLER_RETURN_MS + 500);
    expect_one_part(ERROR_UNHANDLED);
    cr_assert_eq(cluster_count(2, COUNTER_handler_move_timeouts), 1);
}

Test(scatter_follow, reports_a_named_client_until_it_has_its_next_session)
{
    (void)open_named(0, 0);
    drain();
    broadcast(5000);
    cluster_wait_ms(3000);
    expect_one_part(ERROR_NO_SUCH_SESSION);
    uint32_t next = open_named(1, 0);
    broadcast(5000);
    expect_delivery(next);
}

enum { FLEET = 140 }; /* its names exceed SPREAD_MOVERS_BYTES_MAX */

static void log_fleet_in(uint32_t node, uint32_t clients[FLEET])
{
    for (uint32_t i = 0; i < FLEET; i++) {
        char name[SESSION_NAME_BYTES_MAX + 1];
        (void)snprintf(name, sizeof name, "%0*u", SESSION_NAME_BYTES_MAX, i);
        const struct client_hello hello = {
            .version_min = 1, .version_max = 1, .name = span_text(name), .expiry_s = 3600};
        clients[i] = cluster_connect(node);
        cluster_say(clients[i], KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    }
    for (uint32_t i = 0; i < FLEET; i++) {
        for (int ms = 0; ms < 5000 && cluster_letters(clients[i], KIND_WELCOME) == 0; ms++)
            cluster_wait_ms(1);
        (void)serve(clients[i]);
    }
    cluster_wait_ms(200);
}

Test(scatter_follow, names_every_session_that_has_left_a_node_without_other_matches)
{
    uint32_t clients[FLEET];
    cluster_end();
    cluster_begin();
    for (uint32_t node = 0; node < 3; node++) {
        cluster_nodes[node].config.sessions_max = 1024;
        cluster_nodes[node].config.requests_in_flight_max = 4096;
        cluster_start(node);
    }
    cluster_wait_ms(3000);
    caller = cluster_open(2, NULL, NULL);
    log_fleet_in(0, clients);
    cluster_hold(2, 0, CHANNEL_FORWARD);
    broadcast(20000);
    log_fleet_in(1, clients);
    cluster_release_all();
    for (uint32_t answered = 0, i = 0, turns = 0; answered < FLEET; i = (i + 1) % FLEET) {
        const struct message *request = cluster_find(clients[i], KIND_REQUEST, 0);
        struct part part;
        cr_assert_lt(turns++, 100 * FLEET);
        cluster_wait_ms(1);
        if (request == NULL)
            continue;
        cluster_forget(caller);
        cluster_respond(clients[i], request->correlation, "seen");
        cluster_forget(clients[i]);
        cr_assert_eq(schema_decode(&part_schema, cluster_find(caller, KIND_PART, 9)->fields, &part),
                     ERROR_OK);
        cr_assert_eq(part.name.bytes, SESSION_NAME_BYTES_MAX, "part %u", answered);
        answered++;
    }
}

Test(scatter_follow, ignores_the_properties_from_before_a_move)
{
    struct returner page = open_page();
    move_page(&page);
    returners_set_property(caller, &page, "desk", "b");
    cluster_hold(0, 2, CHANNEL_FORWARD); /* the move now seems to overlap the count */
    broadcast(5000);
    cluster_wait_ms(1000);
    cluster_release_all();
    cluster_wait_ms(100);
    cr_assert_eq(cluster_outcome(caller, 9), ERROR_OK);
    cr_assert_eq(cluster_letters(caller, KIND_PART), 0);
}

static void request_desk(void)
{
    const struct request request = {.path = span_text("chat"),
                                    .type = VALUE_STRING,
                                    .timeout_ms = 5000,
                                    .filter = span_text("desk is 'a'")};
    cluster_forget(caller);
    cluster_say(caller, KIND_REQUEST, 9, &request_schema, &request, (struct span){0});
}

Test(scatter_follow, ignores_them_also_if_an_index_no_longer_lists_the_session)
{
    (void)cluster_open(1, NULL, NULL);
    for (int i = 0; i < 2; i++) {
        request_desk();
        cluster_wait_ms(100);
    }
    struct returner page = open_page();
    move_page(&page);
    returners_set_property(caller, &page, "desk", "b");
    cluster_hold(0, 2, CHANNEL_FORWARD);
    request_desk();
    cluster_wait_ms(1000);
    cluster_release_all();
    cluster_wait_ms(100);
    cr_assert_eq(cluster_count(1, COUNTER_filter_lookups), 1);
    cr_assert_eq(cluster_outcome(caller, 9), ERROR_OK);
    cr_assert_eq(cluster_letters(caller, KIND_PART), 0);
}

Test(scatter_follow, a_count_that_outlasts_the_reports_is_incomplete_and_repeats_nothing)
{
    struct returner page = open_page();
    cluster_hold(2, 1, CHANNEL_FORWARD);
    broadcast(20000);
    move_page(&page);
    cluster_wait_ms(RECENT_MOVES_MS);
    cluster_release_all();
    cluster_wait_ms(300);
    cr_assert_eq(cluster_letters(page.connection, KIND_REQUEST), 1);
    cluster_respond(page.connection, cluster_find(page.connection, KIND_REQUEST, 0)->correlation,
                    "seen");
    cr_assert_eq(cluster_outcome(caller, 9), ERROR_HANDLER_LOST);
}

Test(scatter_follow, moving_sessions_are_paced_and_do_not_close_a_slow_caller)
{
    uint32_t pages[7];
    cluster_nodes[2].config.session_queue_messages = 16;
    caller = cluster_open(2, NULL, NULL);
    for (uint32_t i = 0; i < 7; i++) {
        struct returner page = open_page();
        pages[i] = page.connection;
        returners_hello(&page, 1);
    }
    cluster_tell(caller, MESH_CONNECTION_FULL);
    for (uint32_t i = 0; i < 3; i++) {
        broadcast(100);
        cluster_wait_ms(400);
    }
    cluster_tell(caller, MESH_CONNECTION_WRITABLE);
    cluster_wait_ms(500);
    cr_assert_eq(cluster_letters(caller, KIND_GOODBYE), 0);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 3);
    cr_assert_eq(cluster_letters(pages[0], KIND_REQUEST), 1);
}
