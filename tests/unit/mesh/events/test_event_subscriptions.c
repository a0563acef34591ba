/* test_event_subscriptions.c - a session that listens to sessions gets each event once,
 * from all nodes. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/events/event_subscriptions.h"
#include "mesh/events/listeners.h"
#include "mesh/filter/filter.h"
#include "mesh/filter/program.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/heard_events.h"

TestSuite(event_subscriptions, .init = heard_events_trio, .fini = cluster_end);

enum { ANY = CLUSTER_CLIENTS };

Test(event_subscriptions, begin_with_all_that_match_on_every_node)
{
    uint32_t clients[CLUSTER_NODES];
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        clients[i] = cluster_open(i, "tier", "gold");
        cluster_open(i, "tier", "none");
    }
    uint32_t listener = heard_events_listen(1, "tier is 'gold'", "tier");
    cr_assert_eq(heard_events_take(listener), CLUSTER_NODES);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cr_assert_eq(heard_events_of(clients[i], EVENT_SESSION_OPENED), 1);
    for (size_t i = 0; i < heard_events_count; i++) {
        cr_assert_str_eq(heard_events[i].value, "gold");
        cr_assert_eq(heard_events[i].properties, 1);
        cr_assert_eq(heard_events[i].state, SESSION_ACTIVE);
        cr_assert_not(heard_events[i].is_resync);
    }
}

Test(event_subscriptions, hear_of_opening_and_closing_anywhere_once)
{
    uint32_t listener = heard_events_listen(0, "has tier", "tier");
    cr_assert_eq(heard_events_take(listener), 0);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        uint32_t client = cluster_open(i, "tier", "gold");
        cluster_open(i, "other", "x");
        cr_assert_eq(heard_events_take(listener), 1);
        cr_assert_eq(heard_events_of(client, EVENT_SESSION_OPENED), 1);
        cr_assert_eq(heard_events[0].node, (char)('a' + i));
        struct command close = {.verb = COMMAND_CLOSE, .session = cluster_clients[client].session};
        cluster_command(listener, &close, 100 + i);
        cr_assert_eq(heard_events_take(listener), 1);
        cr_assert_eq(heard_events_of(client, EVENT_SESSION_CLOSED), 1);
        cr_assert_eq(heard_events[0].reason, CLOSE_REASON_CLOSED_BY_CONTROLLER);
        cr_assert_eq(heard_events[0].state, SESSION_CLOSED);
        cr_assert_eq(heard_events[0].properties, 0);
    }
}

Test(event_subscriptions, get_changes_and_sessions_that_enter_and_leave)
{
    uint32_t here = cluster_open(0, "tier", "gold");
    uint32_t there = cluster_open(2, "tier", "none");
    uint32_t listener = heard_events_listen(0, "tier is 'gold' or tier is 'best'", "tier");
    cr_assert_eq(heard_events_take(listener), 1);
    heard_events_change(here, "tier", "best");
    heard_events_change(there, "tier", "gold");
    cr_assert_eq(heard_events_take(listener), 2);
    cr_assert_eq(heard_events_of(here, EVENT_SESSION_UPDATED), 1);
    cr_assert_eq(heard_events_of(there, EVENT_SESSION_ENTERED), 1);
    heard_events_change(there, "colour", "red"); /* not asked for */
    heard_events_change(here, "tier", "none");
    heard_events_change(there, "tier", "none");
    cr_assert_eq(heard_events_take(listener), 2);
    cr_assert_eq(heard_events_of(here, EVENT_SESSION_LEFT), 1);
    cr_assert_eq(heard_events_of(there, EVENT_SESSION_LEFT), 1);
    cr_assert_eq(heard_events[0].state, SESSION_ACTIVE);
    heard_events_change(there, "tier", "never");
    cluster_disconnect(there);
    cluster_wait_ms(500);
    cr_assert_eq(heard_events_take(listener), 0, "who left is not told of");
}

Test(event_subscriptions, tell_each_of_many_changes_in_order)
{
    static const char *const values[] = {"1", "2", "3", "4", "5"};
    uint32_t there = cluster_open(1, "n", "0");
    uint32_t listener = heard_events_listen(0, "has n", "n");
    heard_events_take(listener);
    for (size_t i = 0; i < 5; i++)
        heard_events_change(there, "n", values[i]);
    cr_assert_eq(heard_events_take(listener), 5);
    for (size_t i = 0; i < 5; i++)
        cr_assert_str_eq(heard_events[i].value, values[i]);
}

Test(event_subscriptions, are_told_that_a_lost_nodes_sessions_are_unreachable_and_then_gone)
{
    uint32_t there = cluster_open(2, "tier", "gold");
    uint32_t listener = heard_events_listen(0, "has tier", "");
    heard_events_take(listener);
    cr_assert_gt(heard_events[0].properties, 5, "no keys: all");
    cluster_crash(2);
    cluster_wait_ms(10000);
    cr_assert_eq(heard_events_take(listener), 1);
    cr_assert_eq(heard_events_of(there, EVENT_SESSION_UNREACHABLE), 1);
    cr_assert_gt(heard_events[0].properties, 5);
    cluster_wait_ms(70000);
    cr_assert_eq(heard_events_take(listener), 1);
    cr_assert_eq(heard_events_of(there, EVENT_SESSION_GONE), 1);
    cr_assert_gt(heard_events[0].properties, 5);
    cr_assert_eq(heard_events[0].node, 'c');
    cluster_wait_ms(700000);
    cr_assert_eq(heard_events_take(listener), 0);
}

Test(event_subscriptions, are_told_once_that_sessions_are_lost_also_when_the_name_is_used_again)
{
    uint32_t there = cluster_open(2, "tier", "gold");
    uint32_t listener = heard_events_listen(0, "has tier", "");
    heard_events_take(listener);
    cluster_crash(2);
    cluster_wait_ms(80000);
    cr_assert_eq(heard_events_take(listener), 2);
    cr_assert_eq(heard_events_of(there, EVENT_SESSION_GONE), 1);
    cluster_nodes[2].config.random_seed[0] ^= 1; /* a new instance */
    cluster_start(2);
    cluster_wait_ms(30000);
    cr_assert_eq(heard_events_take(listener), 0);
}

/* A node is held dead, another one takes its name, and then has to give it back. */
Test(event_subscriptions, hear_again_of_a_node_that_was_thought_replaced_and_is_back)
{
    uint32_t there = cluster_open(2, "tier", "gold"), later = cluster_open(2, "other", "x");
    uint32_t listener = heard_events_listen(0, "has tier", "tier");
    struct services *services = cluster_nodes[0].mesh->services;
    uint64_t instance = mesh_instance(cluster_nodes[2].mesh);
    cr_assert_eq(heard_events_take(listener), 1);
    event_subscriptions_node_gone(&services->events, instance);
    cluster_wait_ms(1000);
    cr_assert_eq(heard_events_take(listener), 1);
    cr_assert_eq(heard_events_of(there, EVENT_SESSION_UNREACHABLE), 1);
    event_subscriptions_node_joined(&services->events, instance);
    cluster_wait_ms(1000);
    cr_assert_eq(heard_events_take(listener), 1);
    cr_assert_eq(heard_events_of(there, EVENT_SESSION_REACHABLE), 1);
    heard_events_change(later, "tier", "best");
    cr_assert_eq(heard_events_take(listener), 1);
    cr_assert_eq(heard_events_of(later, EVENT_SESSION_ENTERED), 1);
}

Test(event_subscriptions, hear_again_of_a_node_that_comes_back_when_it_is_long_forgotten)
{
    uint32_t there = cluster_open(2, "tier", "gold");
    uint32_t listener = heard_events_listen(0, "has tier", "tier");
    uint64_t instance = mesh_instance(cluster_nodes[2].mesh);
    event_subscriptions_node_gone(&cluster_nodes[0].mesh->services->events, instance);
    for (int i = 0; i < 20; i++) {
        cluster_wait_ms(40000);
        cluster_say(there, KIND_PING, 0, NULL, NULL, (struct span){0});
        cluster_say(listener, KIND_PING, 0, NULL, NULL, (struct span){0});
    }
    heard_events_take(listener);
    heard_events_change(there, "tier", "best");
    cluster_wait_ms(1000);
    cr_assert_eq(heard_events_take(listener), 1);
    cr_assert_eq(heard_events_of(there, EVENT_SESSION_OPENED), 1);
}

Test(event_subscriptions, are_told_that_sessions_of_a_node_that_is_back_are_reachable_or_closed)
{
    uint32_t stays = cluster_open(2, "tier", "gold");
    uint32_t goes = cluster_open(2, "tier", "gold");
    uint32_t changes = cluster_open(2, "tier", "gold");
    uint32_t listener = heard_events_listen(0, "has tier", "tier");
    cr_assert_eq(heard_events_take(listener), 3);
    cluster_cut_off(2);
    cluster_wait_ms(30000);
    cr_assert_eq(heard_events_take(listener), 3);
    cr_assert_eq(heard_events_of(ANY, EVENT_SESSION_UNREACHABLE), 3);
    cluster_disconnect(goes);
    heard_events_change(changes, "tier", "best");
    uint32_t comes = cluster_open(2, "tier", "gold");
    cluster_wait_ms(1000);
    cr_assert_eq(heard_events_take(listener), 0);
    cluster_heal(2);
    cluster_wait_ms(30000);
    heard_events_take(listener);
    cr_assert_eq(heard_events_of(stays, EVENT_SESSION_REACHABLE), 1);
    cr_assert_eq(heard_events_of(changes, EVENT_SESSION_REACHABLE), 1);
    cr_assert_eq(heard_events_of(changes, EVENT_SESSION_UPDATED), 1);
    cr_assert_eq(heard_events_of(goes, EVENT_SESSION_CLOSED), 1);
    cr_assert_eq(heard_events_of(comes, EVENT_SESSION_OPENED), 1);
    cr_assert_eq(heard_events_count, 5);
    for (size_t i = 0; i < heard_events_count; i++) {
        if (heard_events[i].event == EVENT_SESSION_CLOSED)
            cr_assert_eq(heard_events[i].reason, CLOSE_REASON_CONNECTION_LOST, "the owner's word");
    }
    cluster_wait_ms(10000);
    cr_assert_eq(heard_events_take(listener), 0);
}

Test(event_subscriptions, survive_a_link_that_breaks_without_loss_or_double)
{
    uint32_t first = cluster_open(2, "tier", "gold");
    uint32_t listener = heard_events_listen(0, "has tier", "tier");
    heard_events_take(listener);
    cluster_break_forward(2, 0);
    uint32_t second = cluster_open(2, "tier", "gold");
    heard_events_change(first, "tier", "best");
    cluster_mend_forward(2, 0);
    cluster_wait_ms(10000);
    heard_events_take(listener);
    cr_assert_eq(heard_events_of(second, EVENT_SESSION_OPENED), 1);
    cr_assert_eq(heard_events_of(first, EVENT_SESSION_UPDATED), 1);
    cr_assert_eq(heard_events_count, 2);
    cr_assert_gt(cluster_count(0, COUNTER_session_event_resyncs), 0);
    cluster_disconnect(second);
    cluster_wait_ms(500);
    cr_assert_eq(heard_events_take(listener), 1);
}

Test(event_subscriptions, hear_of_a_node_that_joins_later)
{
    cluster_end();
    cluster_begin();
    cluster_start(0);
    cluster_start(1);
    cluster_wait_ms(5000);
    uint32_t listener = heard_events_listen(0, "has tier", "tier");
    heard_events_take(listener);
    cluster_start(2);
    cluster_wait_ms(5000);
    uint32_t there = cluster_open(2, "tier", "gold");
    cluster_wait_ms(500);
    cr_assert_eq(heard_events_take(listener), 1);
    cr_assert_eq(heard_events_of(there, EVENT_SESSION_OPENED), 1);
}

Test(event_subscriptions, hear_nothing_behind_unlisten_and_are_gone_with_their_session)
{
    struct listen listen = {.what = LISTEN_SESSION};
    uint32_t listener = heard_events_listen(0, "has tier", "tier");
    uint32_t other = heard_events_listen(0, "has tier", "tier");
    cluster_say(listener, KIND_UNLISTEN, 8, &listen_schema, &listen, (struct span){0});
    cr_assert_not_null(cluster_find(listener, KIND_DONE, 8));
    cluster_say(listener, KIND_UNLISTEN, 9, &listen_schema, &listen, (struct span){0});
    cr_assert_not_null(cluster_find(listener, KIND_DONE, 9), "also without a LISTEN");
    cluster_open(1, "tier", "gold");
    cluster_wait_ms(500);
    cr_assert_eq(heard_events_take(listener), 0);
    cr_assert_eq(heard_events_take(other), 1);
    cluster_disconnect(other);
    cluster_wait_ms(500);
    cluster_open(1, "tier", "gold");
    cluster_wait_ms(500);
}

Test(event_subscriptions, whose_patterns_find_no_steps_left_hear_of_it_later)
{
    uint32_t baited = cluster_open(0, "tier", HEARD_EVENTS_BAIT),
             changed = cluster_open(0, "tier", "b");
    uint32_t listener = heard_events_listen(1, "tier matches '(ab)+'", "tier");
    cr_assert_eq(heard_events_take(listener), 0);
    struct command bomb = {.verb = COMMAND_LIST_SESSIONS, .filter = span_text(heard_events_bomb())};
    cluster_command(baited, &bomb, 50);
    heard_events_change(changed, "tier", "ab");
    cluster_wait_ms(3000);
    cr_assert_null(cluster_find(listener, KIND_ERROR, 7));
    cr_assert_eq(heard_events_take(listener), 1);
    cr_assert(heard_events_of(changed, EVENT_SESSION_OPENED) +
                  heard_events_of(changed, EVENT_SESSION_ENTERED) ==
              1);
}

/* Overdraws the time for scans on node 0 by 100 ms. */
static void overdraw(void)
{
    struct filter_pacer *pacer = filter_engine_pacer(cluster_nodes[0].mesh->services->env.filters);
    filter_pacer_advance(pacer, cluster_now_ns);
    pacer->credit_ns = -100 * (int64_t)MS_NS;
}

Test(event_subscriptions, whose_snapshots_find_no_time_to_scan_go_on_in_a_moment)
{
    uint32_t there = cluster_open(0, "tier", "gold");
    for (uint32_t node = 0; node < 2; node++) {
        overdraw();
        uint32_t listener = heard_events_listen(node, "has tier", "tier");
        cr_assert_eq(heard_events_take(listener), 1, "well before the stream restarts");
        cr_assert_eq(heard_events_of(there, EVENT_SESSION_OPENED), 1);
    }
}

/* The patterns of 1,000 listeners do not delay a node that joins. */
Test(event_subscriptions, whose_patterns_find_no_time_to_be_read_hear_of_it_later)
{
    struct filter_engine *filters = cluster_nodes[1].mesh->services->env.filters;
    struct diagnostics complaints;
    struct filter *filter;
    char range[] = "\xc4\x80-\xef\xbf\xbd", text[512];
    uint32_t there = cluster_open(1, "tier", "gold");
    int used = snprintf(text, sizeof text, "tier matches '(?i)[a-z");
    for (int i = 0; i < 40; i++)
        used += snprintf(&text[used], sizeof text - (size_t)used, "%s", range);
    snprintf(&text[used], sizeof text - (size_t)used, "]+'");
    while (filter_parse_shared(filters, cluster_now_ns, span_text(text), &filter, &complaints) ==
           ERROR_OK)
        filter_destroy(&filter);
    uint32_t listener = heard_events_listen(0, text, "tier");
    cr_assert_eq(heard_events_take(listener), 0);
    cluster_wait_ms(3000);
    cr_assert_eq(heard_events_take(listener), 1);
    cr_assert_eq(heard_events_of(there, EVENT_SESSION_OPENED), 1);
}

Test(event_subscriptions, are_not_told_that_a_session_left_when_its_filter_was_not_evaluated)
{
    uint32_t there = cluster_open(0, "tier", "gold");
    uint32_t listener = heard_events_listen(0, "tier matches '(a+)+[bc]' or has tier", "tier");
    cr_assert_eq(heard_events_take(listener), 1);
    overdraw();
    heard_events_change(there, "tier", HEARD_EVENTS_BAIT);
    cluster_wait_ms(3000);
    cr_assert_eq(heard_events_take(listener), 1);
    cr_assert_eq(heard_events_of(there, EVENT_SESSION_UPDATED), 1);
}

Test(event_subscriptions, begin_anew_with_a_second_listen)
{
    uint32_t listener = heard_events_listen(0, "tier is 'gold'", "tier");
    cluster_open(1, "tier", "gold");
    uint32_t other = cluster_open(2, "tier", "best");
    cluster_wait_ms(500);
    cr_assert_eq(heard_events_take(listener), 1);
    struct listen listen = {.what = LISTEN_SESSION, .filter = span_text("tier is 'best'")};
    cluster_say(listener, KIND_LISTEN, 8, &listen_schema, &listen, (struct span){0});
    cr_assert_not_null(cluster_find(listener, KIND_DONE, 8));
    cluster_wait_ms(500);
    const struct message *message = cluster_find(listener, KIND_EVENT, 0);
    struct event event;
    cr_assert_not_null(message);
    cr_assert_eq(message->correlation, 8);
    cr_assert_eq(schema_decode(&event_schema, message->fields, &event), ERROR_OK);
    cr_assert_eq(event.sequence, 1);
    cr_assert(session_id_equal(event.session, cluster_clients[other].session));
    cr_assert_eq(cluster_letters(listener, KIND_EVENT), 1);
}

/* Sends HELLO for a session that can be resumed, or with a token to resume it. */
static struct client_welcome hello(uint32_t client, struct session_id session, struct span token)
{
    struct client_welcome welcome;
    struct client_hello said = {
        .version_min = 1,
        .version_max = 1,
        .reconnect_ms = 60000,
        .session = session,
        .token = token,
    };
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &said, (struct span){0});
    const struct message *message = cluster_find(client, KIND_WELCOME, 1);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    return welcome;
}

Test(event_subscriptions, hear_of_clients_that_go_away_and_come_back)
{
    uint32_t there = cluster_connect(2);
    struct client_welcome welcome = hello(there, (struct session_id){0}, (struct span){0});
    cluster_clients[there].session = welcome.session;
    uint32_t listener = heard_events_listen(0, "$ClientType is 'other'", "$ServerName");
    cr_assert_eq(heard_events_take(listener), 1);
    cluster_disconnect(there);
    cluster_wait_ms(500);
    cr_assert_eq(heard_events_take(listener), 1);
    cr_assert_eq(heard_events_of(there, EVENT_SESSION_DISCONNECTED), 1);
    cr_assert_eq(heard_events[0].state, SESSION_DISCONNECTED);
    cr_assert_str_eq(heard_events[0].value, "c");
    uint32_t late = heard_events_listen(1, "$ClientType is 'other'", "");
    cr_assert_eq(heard_events_take(late), 1);
    cr_assert_eq(heard_events[0].event, EVENT_SESSION_OPENED);
    cr_assert_eq(heard_events[0].state, SESSION_DISCONNECTED, "it matches like any other");
    hello(cluster_connect(2), welcome.session, welcome.token);
    cluster_wait_ms(500);
    cr_assert_eq(heard_events_take(listener), 1);
    cr_assert_eq(heard_events_of(there, EVENT_SESSION_RECONNECTED), 1);
    cr_assert_eq(heard_events[0].state, SESSION_ACTIVE);
}

/* Returns the code with which a LISTEN is refused. */
static struct client_error refusal(uint32_t client, uint64_t correlation, struct span filter,
                                   struct span keys)
{
    struct client_error said;
    struct listen listen = {.what = LISTEN_SESSION, .filter = filter, .keys = keys};
    cluster_say(client, KIND_LISTEN, correlation, &listen_schema, &listen, (struct span){0});
    const struct message *message = cluster_find(client, KIND_ERROR, correlation);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_error_schema, message->fields, &said), ERROR_OK);
    return said;
}

Test(event_subscriptions, with_a_bad_filter_or_keys_are_refused_before_a_peer_hears_of_it)
{
    char keys[3 * 200]; /* two characters and a comma each */
    uint32_t client = cluster_open(0, NULL, NULL);
    cluster_wait_ms(500);
    uint64_t entries = cluster_count(0, COUNTER_log_entries_out);
    struct client_error said = refusal(client, 2, span_text("tier is\n gold"), (struct span){0});
    cr_assert_eq(said.code, ERROR_INVALID_FILTER);
    cr_assert_eq(said.line, 2);
    cr_assert_eq(said.column, 2);
    said = refusal(client, 3, (struct span){0}, (struct span){0});
    cr_assert_eq(said.code, ERROR_INVALID_FILTER);
    for (size_t i = 0; i < sizeof keys; i += 3) {
        keys[i] = (char)('a' + i / 3 / 20);
        keys[i + 1] = (char)('a' + i / 3 % 20);
        keys[i + 2] = ',';
    }
    said = refusal(client, 4, span_text("all"), span_of(keys, sizeof keys));
    cr_assert_eq(said.code, ERROR_INVALID_ARGUMENT);
    cluster_wait_ms(500);
    cr_assert_eq(cluster_count(0, COUNTER_log_entries_out), entries);
}

Test(event_subscriptions, of_a_slow_client_wait_for_it_and_lose_nothing)
{
    enum { SESSIONS = 40 };
    uint32_t clients[SESSIONS];
    cluster_end();
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.sessions_max = 64;
        cluster_nodes[i].config.session_queue_messages = 16;
        cluster_start(i);
    }
    cluster_wait_ms(5000);
    uint32_t listener = heard_events_listen(0, "has n", "n");
    heard_events_take(listener);
    struct client_grant nothing = {.received_seq = 0, .messages_limit = 0, .bytes_limit = 0};
    cluster_say(listener, KIND_GRANT, 0, &client_grant_schema, &nothing, (struct span){0});
    for (uint32_t i = 0; i < SESSIONS; i++)
        clients[i] = cluster_open(i % CLUSTER_NODES, "n", "0");
    cluster_wait_ms(5000);
    cr_assert_eq(cluster_letters(listener, KIND_EVENT), 0);
    cr_assert_not(cluster_clients[listener].is_cut, "its queue is not full");
    cr_assert_eq(heard_events_take(listener), SESSIONS);
    for (uint32_t i = 0; i < SESSIONS; i++)
        cr_assert_eq(heard_events_of(clients[i], EVENT_SESSION_OPENED), 1);
    for (uint32_t i = 0; i < SESSIONS; i++)
        cluster_disconnect(clients[i]);
    cluster_wait_ms(5000);
    cr_assert_eq(heard_events_take(listener), SESSIONS);
    cr_assert_eq(heard_events_of(ANY, EVENT_SESSION_CLOSED), SESSIONS);
}

Test(event_subscriptions, with_short_queues_are_told_in_slices_that_fit)
{
    enum { SESSIONS = 40 };
    cluster_end();
    cluster_begin();
    for (uint32_t i = 0; i < 2; i++) {
        cluster_nodes[i].config.sessions_max = SESSIONS + 1;
        cluster_nodes[i].config.session_queue_messages = 16;
        cluster_start(i);
    }
    cluster_wait_ms(3000);
    for (uint32_t i = 0; i < SESSIONS; i++)
        cluster_open(1, "tier", "gold");
    uint32_t listener = heard_events_listen(0, "has tier", "tier");
    cluster_wait_ms(200);
    cr_assert_eq(heard_events_take(listener), SESSIONS);
    cr_assert_eq(cluster_count(0, COUNTER_session_event_resyncs), 0);
}
