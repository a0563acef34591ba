/* test_event_receiver.c - LISTEN and EVENT between nodes that come late, are wrong, or are
 * hostile. */
#include <criterion/criterion.h>

#include "mesh/events/event_subscriptions.h"
#include "mesh/events/listeners.h"
#include "mesh/loop/core.h"
#include "mesh/service_base/tombstones.h"
#include "tests/unit/mesh/heard_events.h"

TestSuite(event_receiver, .init = heard_events_trio, .fini = cluster_end);

/* Returns the first subscription on that node. */
static struct event_subscription *subscription_at(uint32_t node)
{
    struct event_subscription *subscription =
        records_next(cluster_nodes[node].mesh->services->events.subscriptions->records, NULL);
    cr_assert_not_null(subscription, "no session listens");
    return subscription;
}

/* Hands node a a message with these fields and body, as if from node c. */
static enum error from_c(enum kind kind, const struct schema *schema, const void *fields,
                         struct span body)
{
    static uint8_t encoded[1024];
    size_t bytes = schema_measure(schema, fields);
    struct writer writer;
    cr_assert_leq(bytes, sizeof encoded);
    writer_init(&writer, encoded, bytes);
    schema_encode(schema, fields, &writer);
    struct message message = {
        .kind = (uint8_t)kind, .fields = span_of(encoded, bytes), .body = body};
    uint64_t instance = mesh_instance(cluster_nodes[2].mesh);
    return listeners_from_node(&cluster_nodes[0].mesh->services->events, instance, &message);
}

static enum error event_from_c(const struct event *event, struct span body)
{
    return from_c(KIND_EVENT, &event_schema, event, body);
}

/* Makes the next event of c's stream for the listener on a, whose feed must be in that state. */
static struct event next_event_of(enum event_feed_state state)
{
    const struct event_subscription *subscription = subscription_at(0);
    const struct event_feed *feed =
        event_receiver_find(subscription, mesh_instance(cluster_nodes[2].mesh));
    cr_assert_not_null(feed);
    cr_assert_eq(feed->state, state);
    return (struct event){
        .what = LISTEN_SESSION,
        .session = subscription->listener,
        .number = subscription->number,
        .epoch = feed->epoch,
        .sequence = feed->sequence + 1,
    };
}

static struct event next_event(void)
{
    return next_event_of(FEED_LIVE);
}

static struct span item(uint8_t *buffer, size_t room, const struct session_item *value)
{
    struct writer writer;
    writer_init(&writer, buffer, room);
    schema_group_encode(&session_item_schema, value, &writer);
    return span_of(buffer, room - writer.left);
}

Test(event_receiver, ignore_what_was_under_way_to_a_listener_that_is_over_or_began_anew)
{
    uint8_t buffer[256];
    struct session_item ghost = {
        .id = {1, 2}, .event = EVENT_SESSION_OPENED, .state = SESSION_ACTIVE};
    struct span body = item(buffer, sizeof buffer, &ghost);
    uint32_t listener = heard_events_listen(0, "has tier", "tier");
    heard_events_take(listener);
    uint64_t c = mesh_instance(cluster_nodes[2].mesh);
    struct event event = next_event();
    event.number++;
    cr_assert_eq(event_from_c(&event, body), ERROR_OK);
    event = next_event();
    event.session.serial++;
    cr_assert_eq(event_from_c(&event, body), ERROR_OK);
    cr_assert_eq(cluster_count(0, COUNTER_session_event_resyncs), 0);
    event_receiver_begin(&cluster_nodes[0].mesh->services->events,
                         event_receiver_find(subscription_at(0), c));
    event = next_event_of(FEED_REQUESTED);
    event.epoch--;
    cr_assert_eq(event_from_c(&event, body), ERROR_OK);
    cluster_wait_ms(1000);
    cr_assert_eq(heard_events_take(listener), 0);
    cr_assert_eq(cluster_count(0, COUNTER_session_event_resyncs), 1, "the one that was begun");
}

Test(event_receiver, restart_when_the_stream_goes_on_in_another_epoch)
{
    uint8_t buffer[256];
    struct session_item ghost = {
        .id = {1, 2}, .event = EVENT_SESSION_OPENED, .state = SESSION_ACTIVE};
    struct span body = item(buffer, sizeof buffer, &ghost);
    uint32_t listener = heard_events_listen(0, "has tier", "tier");
    heard_events_take(listener);
    struct event event = next_event();
    event.epoch++;
    for (int i = 0; i < 10; i++)
        cr_assert_eq(event_from_c(&event, body), ERROR_OK);
    cluster_wait_ms(1000);
    cr_assert_eq(heard_events_take(listener), 0, "what was told in it is not");
    cr_assert_eq(cluster_count(0, COUNTER_session_event_resyncs), 1, "ten cost one restart");
}

/* Messages of a broken link may arrive after those of the next link. */
Test(event_receiver, are_not_led_back_by_a_listen_that_a_later_one_has_overtaken)
{
    uint32_t before = cluster_open(0, "tier", "gold");
    uint32_t listener = heard_events_listen(2, "has tier", "tier");
    struct services *services = cluster_nodes[2].mesh->services;
    uint64_t instance = mesh_instance(cluster_nodes[0].mesh);
    const struct event_subscription *subscription = subscription_at(2);
    struct listen late = {
        .what = LISTEN_SESSION,
        .listener = subscription->listener,
        .number = subscription->number,
        .epoch = event_receiver_find(subscription, instance)->epoch,
        .filter = span_text("has tier"),
        .keys = span_text("tier"),
    };
    cr_assert_eq(heard_events_take(listener), 1);
    event_subscriptions_node_gone(&services->events, instance);
    event_subscriptions_node_joined(&services->events, instance);
    cluster_wait_ms(1000);
    cr_assert_gt(event_receiver_find(subscription, instance)->epoch, late.epoch);
    heard_events_take(listener);
    cr_assert_eq(from_c(KIND_LISTEN, &listen_schema, &late, (struct span){0}), ERROR_OK);
    uint32_t after = cluster_open(0, "tier", "best");
    heard_events_change(before, "tier", "best");
    cluster_wait_ms(1000);
    cr_assert_eq(heard_events_take(listener), 2);
    cr_assert_eq(heard_events_of(after, EVENT_SESSION_OPENED), 1);
    cr_assert_eq(heard_events_of(before, EVENT_SESSION_UPDATED), 1);
}

Test(event_receiver, begin_anew_after_a_gap_and_tell_nothing_twice)
{
    uint32_t there = cluster_open(2, "tier", "gold");
    uint32_t listener = heard_events_listen(0, "has tier", "tier");
    cr_assert_eq(heard_events_take(listener), 1);
    struct event event = next_event();
    event.sequence += 5;
    cr_assert_eq(event_from_c(&event, (struct span){0}), ERROR_OK);
    cluster_wait_ms(1000);
    cr_assert_eq(heard_events_take(listener), 0);
    cr_assert_eq(cluster_count(0, COUNTER_session_event_resyncs), 1);
    heard_events_change(there, "tier", "best");
    cr_assert_eq(heard_events_take(listener), 1, "and the stream goes on");
}

Test(event_receiver, tell_what_a_comparison_finds_as_a_resync)
{
    uint8_t buffer[256];
    struct session_item ghost = {
        .id = {1, 2}, .event = EVENT_SESSION_OPENED, .state = SESSION_ACTIVE};
    uint32_t there = cluster_open(2, "tier", "gold");
    uint32_t listener = heard_events_listen(0, "has tier", "tier");
    cr_assert_eq(heard_events_take(listener), 1);
    struct event event = next_event();
    cr_assert_eq(event_from_c(&event, item(buffer, sizeof buffer, &ghost)), ERROR_OK);
    ghost.id = cluster_clients[there].session;
    ghost.event = EVENT_SESSION_LEFT;
    event = next_event();
    cr_assert_eq(event_from_c(&event, item(buffer, sizeof buffer, &ghost)), ERROR_OK);
    cr_assert_eq(heard_events_take(listener), 2);
    event = next_event();
    event.sequence++;
    cr_assert_eq(event_from_c(&event, (struct span){0}), ERROR_OK);
    cluster_wait_ms(1000);
    cr_assert_eq(heard_events_take(listener), 2);
    cr_assert_eq(heard_events_of(there, EVENT_SESSION_OPENED), 1);
    cr_assert_eq(heard_events_of(CLUSTER_CLIENTS, EVENT_SESSION_CLOSED), 1, "nobody has it");
    for (size_t i = 0; i < 2; i++) {
        cr_assert(heard_events[i].is_resync);
        cr_assert_eq(heard_events[i].reason, CLOSE_REASON_NONE);
    }
}

Test(event_receiver, do_not_reopen_a_closed_session_that_a_returning_node_still_lists)
{
    uint8_t buffer[256], proof[TOMBSTONE_PROOF_BYTES] = {0};
    const struct session_item copy = {
        .id = {1, 2}, .event = EVENT_SESSION_OPENED, .state = SESSION_ACTIVE};
    uint32_t listener = heard_events_listen(0, "has tier", "tier");
    tombstones_add(&cluster_nodes[0].mesh->services->env, copy.id, proof, span_text("closed"));
    struct event event = next_event();
    event.sequence++; /* a gap, so that the stream restarts */
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cr_assert_eq(event_from_c(&event, (struct span){0}), ERROR_OK);
    cluster_wait_ms(200);
    event = next_event_of(FEED_REQUESTED);
    event.is_slice = true;
    cr_assert_eq(event_from_c(&event, item(buffer, sizeof buffer, &copy)), ERROR_OK);
    cr_assert_eq(heard_events_take(listener), 0);
}

Test(event_receiver, of_malformed_items_are_a_strike_and_begin_anew)
{
    static const uint8_t half[] = {9, 0, 0, 0, 1};
    uint32_t listener = heard_events_listen(0, "has tier", "tier");
    struct event event = next_event();
    cr_assert_eq(event_from_c(&event, span_of(half, sizeof half)), ERROR_INVALID_MESSAGE);
    event = (struct event){.what = LISTEN_MEMBER};
    cr_assert_eq(event_from_c(&event, (struct span){0}), ERROR_INVALID_MESSAGE);
    struct listen listen = {.what = LISTEN_SESSION, .listener = {1, 2}};
    cr_assert_eq(from_c(KIND_LISTEN, &listen_schema, &listen, (struct span){0}),
                 ERROR_INVALID_MESSAGE, "an epoch is missing");
    listen.epoch = 1;
    cr_assert_eq(from_c(KIND_LISTEN, &listen_schema, &listen, (struct span){0}), ERROR_OK,
                 "a listener that is not known yet");
    cluster_wait_ms(1000);
    cluster_open(2, "tier", "gold");
    cluster_wait_ms(500);
    cr_assert_eq(heard_events_take(listener), 1);
}

Test(event_receiver, end_with_a_listener_that_a_node_can_not_serve)
{
    uint32_t listener = heard_events_listen(0, "has tier", "tier");
    struct event event = next_event();
    event.code = ERROR_LIMIT_REACHED;
    cr_assert_eq(event_from_c(&event, (struct span){0}), ERROR_OK);
    cluster_wait_ms(100);
    struct client_error said;
    const struct message *message = cluster_find(listener, KIND_ERROR, 7);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_error_schema, message->fields, &said), ERROR_OK);
    cr_assert_eq(said.code, ERROR_LIMIT_REACHED);
    cr_assert_gt(said.text.bytes, 0);
    cluster_open(1, "tier", "gold");
    cluster_wait_ms(500);
    cr_assert_eq(heard_events_take(listener), 0, "nothing comes after it");
    cr_assert_eq(cluster_count(0, COUNTER_session_listeners_ended), 1);
    struct listen again = {.what = LISTEN_SESSION, .filter = span_text("has tier")};
    cluster_say(listener, KIND_LISTEN, 9, &listen_schema, &again, (struct span){0});
    cr_assert_not_null(cluster_find(listener, KIND_DONE, 9), "it may try again");
}

Test(event_receiver, have_a_limit_of_listeners_on_a_node_with_an_answer)
{
    cluster_end();
    cluster_begin();
    for (uint32_t i = 0; i < 2; i++) {
        cluster_nodes[i].config.sessions_max = 300;
        cluster_start(i);
    }
    cluster_wait_ms(5000);
    struct listen listen = {.what = LISTEN_SESSION, .filter = span_text("has nothing")};
    uint32_t first = 0;
    for (uint32_t i = 0; i < EVENT_SUBSCRIPTIONS_MAX; i++) {
        uint32_t client = cluster_open(0, NULL, NULL);
        first = i == 0 ? client : first;
        cluster_say(client, KIND_LISTEN, 7, &listen_schema, &listen, (struct span){0});
        cr_assert_not_null(cluster_find(client, KIND_DONE, 7));
    }
    uint32_t last = cluster_open(0, NULL, NULL);
    struct client_error said;
    cluster_say(last, KIND_LISTEN, 7, &listen_schema, &listen, (struct span){0});
    const struct message *message = cluster_find(last, KIND_ERROR, 7);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_error_schema, message->fields, &said), ERROR_OK);
    cr_assert_eq(said.code, ERROR_LIMIT_REACHED);
    cluster_say(first, KIND_LISTEN, 8, &listen_schema, &listen, (struct span){0});
    cr_assert_not_null(cluster_find(first, KIND_DONE, 8), "it has a place already");
    cluster_disconnect(first);
    cluster_say(last, KIND_LISTEN, 9, &listen_schema, &listen, (struct span){0});
    cr_assert_not_null(cluster_find(last, KIND_DONE, 9), "a place is free again");
    cluster_wait_ms(1000);
}

Test(event_receiver, a_snapshot_completes_on_a_link_that_delays_every_slice)
{
    (void)heard_events_listen(0, "has tier", "tier");
    struct event_feed *feed =
        event_receiver_find(subscription_at(0), mesh_instance(cluster_nodes[2].mesh));
    cr_assert_not_null(feed);
    cluster_hold(2, 0, CHANNEL_FORWARD);
    event_receiver_begin(&cluster_nodes[0].mesh->services->events, feed);
    /* The link is known to be slow, so its connection is not replaced. */
    links_of_instance(cluster_nodes[2].mesh->context.links, mesh_instance(cluster_nodes[0].mesh))
        ->progress.doublings = 2;
    cluster_wait_ms(5500); /* the second attempt has been under way for 3.5 s */
    cluster_release_all();
    cr_assert_eq(feed->state, FEED_LIVE);
    cr_assert_eq(cluster_count(0, COUNTER_session_event_resyncs), 2);
}

Test(event_receiver, a_listen_lost_during_overload_is_repeated_when_the_overload_has_ended)
{
    struct context *context = &cluster_nodes[0].mesh->context;
    (void)heard_events_listen(0, "has tier", "tier");
    struct event_feed *feed =
        event_receiver_find(subscription_at(0), mesh_instance(cluster_nodes[2].mesh));
    cr_assert_not_null(feed);
    context->lateness = (struct lateness){.level_ns = 1500 * MS_NS, .noted_ns = context->now_ns};
    cr_assert_eq(context_stretch(context), 9); /* a timeout of 18 s, if the overload lasted */
    cluster_hold(0, 2, CHANNEL_FORWARD);
    event_receiver_begin(&cluster_nodes[0].mesh->services->events, feed);
    cluster_wait_ms(300);
    cluster_drop_held();
    cluster_wait_ms(3000);
    cr_assert_eq(feed->state, FEED_REQUESTED, "the overload still stretches the timeout");
    cluster_wait_ms(3500);
    cr_assert_eq(feed->state, FEED_LIVE);
}
