/* test_rebalance.c - which clients a round moves, and what a drain keeps of an inbox that has no
 * replica. */
#include <stdio.h>

#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"
#include "tests/unit/mesh/returners.h"

TestSuite(rebalance, .init = devices_begin, .fini = cluster_end);

static uint32_t controller;

static uint32_t open_named(const char *name, uint32_t expiry_s)
{
    const struct client_hello hello = {.version_min = 1,
                                       .version_max = 1,
                                       .name = span_text(name),
                                       .expiry_s = expiry_s,
                                       .can_move = true};
    uint32_t client = cluster_connect(0);
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    cr_assert_str_eq(devices_answer(client), "new");
    cluster_forget(client);
    return client;
}

static uint32_t change(uint32_t client, uint8_t verb)
{
    const struct command command = {
        .verb = verb, .session = cluster_clients[client].session, .selector = span_text("news")};
    cluster_say(controller, KIND_COMMAND, 1, &command_schema, &command, (struct span){0});
    return client;
}

static uint32_t own_topic(uint32_t client, const char *path)
{
    const struct topic_set set = {
        .path = span_text(path), .type = VALUE_STRING, .remove_with_session = true};
    cr_assert_eq(pubsub_set_as(client, &set, "yes").code, ERROR_OK);
    return client;
}

static uint32_t serve(uint32_t client)
{
    cluster_register(client, "work");
    return client;
}

static uint32_t serve_directly(uint32_t client)
{
    const struct registration direct = {.kind = HANDLER_DIRECT, .path = span_text("work")};
    cluster_say(client, KIND_REGISTER, 9, &registration_schema, &direct, (struct span){0});
    return client;
}

static uint32_t subscribe(uint32_t client)
{
    SUBSCRIBE(client, "jobs/+", .delivery = 1);
    return client;
}

/* Adds so many clients that cannot move that the round wants all others to leave node 0. */
static void start_round(void)
{
    const struct command start = {.verb = COMMAND_REBALANCE, .action = REBALANCE_START};
    for (int i = 0; i < 40; i++)
        (void)emitters_open(0);
    cluster_wait_ms(1000);
    cluster_say(controller, KIND_COMMAND, 2, &command_schema, &start, (struct span){0});
}

static void begin(void)
{
    cluster_nodes[0].config.sessions_max = 128;
    devices_start(2);
    controller = emitters_open(1);
    cluster_clients[controller].discards = true;
}

Test(rebalance, moves_only_the_sessions_that_lose_nothing)
{
    begin();
    const uint32_t staying[] = {
        serve(returners_open(0, "worker").connection),
        serve(open_named("worker", DEVICES_HOUR_S)),
        serve_directly(open_named("callable", 0)),
        serve(serve_directly(returners_open(0, "both").connection)),
        subscribe(returners_open(0, "reader").connection),
        subscribe(open_named("reader", 0)),
        change(open_named("changed", 0), COMMAND_SET_CONFLATED),
        change(open_named("pushed", 0), COMMAND_SUBSCRIBE),
        own_topic(open_named("owner", 0), "online/1"),
    };
    const uint32_t moving[] = {
        open_named("plain", 0),
        own_topic(change(returners_open(0, "desk").connection, COMMAND_SUBSCRIBE), "online/2"),
        own_topic(change(subscribe(open_named("durable", DEVICES_HOUR_S)), COMMAND_SUBSCRIBE),
                  "online/3"),
        serve_directly(open_named("page", DEVICES_HOUR_S)),
        serve_directly(returners_open(0, "page").connection),
    };
    start_round();
    cluster_wait_ms(3000);
    for (size_t i = 0; i < sizeof staying / sizeof staying[0]; i++)
        cr_assert(cluster_letters(staying[i], KIND_MOVE) == 0 && devices_closed(staying[i]) == 0,
                  "session %zu", i);
    for (size_t i = 0; i < sizeof moving / sizeof moving[0]; i++)
        cr_assert_eq(cluster_letters(moving[i], KIND_MOVE), 1, "session %zu", i);
    cr_assert_eq(devices_closed(moving[0]), CLOSE_REASON_NODE_STOPPING);
    cr_assert_eq(devices_closed(moving[2]), CLOSE_REASON_NODE_STOPPING);
}

Test(rebalance, a_named_session_that_is_changed_after_it_was_chosen_stays)
{
    begin();
    uint32_t client = open_named("late", 0);
    start_round();
    for (int i = 0; i < 300 && cluster_letters(client, KIND_MOVE) == 0; i++)
        cluster_wait_ms(10);
    cr_assert_eq(cluster_letters(client, KIND_MOVE), 1);
    (void)change(client, COMMAND_SET_CONFLATED);
    cluster_wait_ms(6000);
    cr_assert_eq(devices_closed(client), CLOSE_REASON_NONE);
}

/* Sends a request to the client's session, and returns the number under which it has arrived. */
static uint64_t call_directly(uint32_t client, uint64_t correlation)
{
    const struct request request = {.path = span_text("work"),
                                    .type = VALUE_STRING,
                                    .timeout_ms = 60000,
                                    .to = cluster_clients[client].session};
    cluster_forget(client);
    cluster_say(controller, KIND_REQUEST, correlation, &request_schema, &request, span_text("x"));
    cr_assert_not_null(cluster_find(client, KIND_REQUEST, 0));
    return cluster_find(client, KIND_REQUEST, 0)->correlation;
}

Test(rebalance, a_session_moves_only_between_its_requests)
{
    begin();
    const struct returner returner = returners_open(0, "page");
    uint32_t page = serve_directly(returner.connection);
    cluster_clients[page].session = returner.session;
    uint64_t number = call_directly(page, 50);
    start_round();
    cluster_wait_ms(3000);
    cr_assert_eq(cluster_letters(page, KIND_MOVE), 0);
    cluster_respond(page, number, "done");
    cluster_wait_ms(500);
    cr_assert_eq(cluster_letters(page, KIND_MOVE), 1);
    number = call_directly(page, 51);
    cluster_wait_ms(6000);
    cr_assert_not(cluster_clients[page].is_cut);
    cluster_respond(page, number, "done");
    cluster_wait_ms(500);
    cr_assert(cluster_clients[page].is_cut);
}

Test(rebalance, a_named_caller_moves_only_between_its_broadcasts)
{
    const struct request request = {.path = span_text("work"),
                                    .type = VALUE_STRING,
                                    .timeout_ms = 60000,
                                    .filter = span_text("all")};
    begin();
    uint32_t page = serve_directly(open_named("page", 0));
    uint32_t caller = open_named("caller", DEVICES_HOUR_S);
    cluster_say(caller, KIND_REQUEST, 50, &request_schema, &request, span_text("x"));
    start_round();
    cluster_wait_ms(3000);
    cr_assert_eq(cluster_letters(caller, KIND_MOVE), 0);
    cluster_respond(page, cluster_find(page, KIND_REQUEST, 0)->correlation, "done");
    cluster_wait_ms(500);
    cr_assert_eq(cluster_letters(caller, KIND_MOVE), 1);
}

Test(rebalance, a_busy_session_that_stays_receives_requests_again)
{
    begin();
    uint32_t page = serve_directly(open_named("page", DEVICES_HOUR_S));
    start_round();
    for (int i = 0; i < 300 && cluster_letters(page, KIND_MOVE) == 0; i++)
        cluster_wait_ms(10);
    cr_assert_eq(cluster_letters(page, KIND_MOVE), 1);
    cluster_wait_ms(10);
    (void)call_directly(page, 50);
    cluster_wait_ms(6000);
    (void)call_directly(page, 51);
}

/* Moves a subscriber that has not acknowledged its messages. Returns its former connection. */
static uint32_t drain_subscriber(uint32_t messages)
{
    cluster_nodes[0].config.drain_limit_ms = 60000;
    devices_start(2);
    struct returner subscriber = returners_open(0, "reader");
    uint32_t former = subscribe(subscriber.connection);
    controller = emitters_open(1);
    for (uint32_t i = 0; i < messages; i++)
        devices_emit(controller, 1, "before");
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    cluster_wait_ms(100);
    returners_move(&subscriber, 1);
    return former;
}

static bool is_drained(uint32_t client)
{
    struct client_goodbye goodbye;
    devices_await(client, KIND_GOODBYE);
    cr_assert_eq(schema_decode(&client_goodbye_schema,
                               cluster_find(client, KIND_GOODBYE, 0)->fields, &goodbye),
                 ERROR_OK);
    cr_assert_eq(goodbye.reason, CLOSE_REASON_MOVED);
    return goodbye.is_drained;
}

Test(rebalance, a_drain_waits_while_a_slow_subscriber_finishes_its_inbox)
{
    uint32_t former = drain_subscriber(4);
    for (uint64_t position = 1; position <= 4; position++) {
        cluster_wait_ms(3000);
        cr_assert_eq(devices_closed(former), CLOSE_REASON_NONE);
        devices_emit(controller, 1, "at both nodes");
        emitters_ack(former, (struct emit_ack){.position = position});
    }
    cr_assert(is_drained(former));
}

Test(rebalance, a_drain_gives_up_the_inbox_of_a_stalled_subscriber)
{
    cr_assert_not(is_drained(drain_subscriber(1)));
}
