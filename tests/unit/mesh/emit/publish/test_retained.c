/* test_retained.c - retained messages, their replay, and the barrier that orders the two. */
#include <stdio.h>

#include "tests/unit/mesh/emit/emitters.h"

static uint32_t publisher, reader;
static char path[32]; /* node 2 sequences it */

static void set_up(void)
{
    cluster_begin();
    cluster_nodes[1].config.session_queue_messages = 16;
    pubsub_open();
    publisher = emitters_open(0);
    reader = emitters_open_as(1, (struct client_hello){.window = 1});
    (void)snprintf(path, sizeof path, "%s", pubsub_path_of(2, 7, 0));
}

TestSuite(retained, .init = set_up, .fini = cluster_end);

/* Returns the words with `path` in front of each. */
static const char *at_path(const char *first, const char *second)
{
    static char text[256];
    (void)snprintf(text, sizeof text, "%s%s%s%s%s", path, first, second == NULL ? "" : " ",
                   second == NULL ? "" : path, second == NULL ? "" : second);
    return text;
}

static void stop_holding(uint32_t from, uint32_t to)
{
    cluster_nodes[from].waits_to[to] = 0;
    cluster_release();
    cluster_wait_ms(20);
}

Test(retained, messages_arrive_once_and_in_order_and_others_see_values)
{
    uint32_t ordinary = emitters_open(2);
    char value[64];
    SUBSCRIBE(reader, "**", .delivery = 0);
    cr_assert_eq(pubsub_subscribe(ordinary, "**"), ERROR_OK);
    cluster_forget(ordinary);
    EMIT(publisher, "x", "1", .retain = true);
    EMIT(publisher, "y", "2", .delivery = 0);
    EMIT(publisher, "y", "3", .retain = true, .delivery = 1);
    EMIT(publisher, "x", "4", .retain = true, .type = VALUE_JSON);
    EMIT(publisher, "y", "", .retain = true, .clears = true, .delivery = 1);
    cluster_wait_ms(20);
    EXPECT(reader, "x=1+retained y=2 y=3+retained x=4+retained y=+retained");
    EXPECT(ordinary, "x:=1+emitted y:=3+emitted x:=4+emitted gone");
    EXPECT(publisher, "ok ok");
    cr_assert_eq(pubsub_fetch(reader, "**", value), 1);
    cr_assert_str_eq(value, "4");
}

Test(retained, replay_has_the_level_and_the_headers_also_on_a_node_that_joins_later)
{
    cluster_end();
    cluster_pair();
    publisher = emitters_open(0);
    uint8_t headers[32];
    struct writer writer;
    writer_init(&writer, headers, sizeof headers);
    schema_group_encode(&emit_header_schema, &(struct emit_header){.name = span_text("k")},
                        &writer);
    EMIT(publisher, "a", "1", .retain = true, .delivery = 1, .ttl_ms = 60000,
         .headers = {headers, sizeof headers - writer.left});
    EMIT(publisher, "b", "2", .retain = true, .ttl_ms = 1000);
    cr_assert_eq(pubsub_set(publisher, "c", "3").code, ERROR_OK);
    cluster_wait_ms(2000);
    cluster_start(2);
    cluster_wait_ms(2000);
    uint32_t late = emitters_open(2);
    SUBSCRIBE(late, "+", .delivery = 2, .wants_end = true);
    EXPECT(late, "c=3+replay a=1/1@1+replay+retained+headers end");
}

Test(retained, the_option_replay_decides_whether_values_are_sent)
{
    EMIT(publisher, "a", "1", .retain = true);
    SUBSCRIBE(reader, "a", .replay = TOPIC_REPLAY_NEVER, .wants_end = true);
    SUBSCRIBE(reader, "a", .replay = TOPIC_REPLAY_IF_NEW);
    EXPECT(reader, "end");
    SUBSCRIBE(reader, "a", .replay = TOPIC_REPLAY_ALWAYS);
    SUBSCRIBE(reader, "+", .replay = TOPIC_REPLAY_IF_NEW);
    EXPECT(reader, "a=1+replay+retained a=1+replay+retained");
}

Test(retained, a_subscription_waits_for_the_value_of_an_earlier_message)
{
    EMIT(publisher, path, "old", .retain = true);
    cluster_hold(2, 1, CHANNEL_FORWARD);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(publisher, path, "new", .retain = true);
    emitters_request(reader, KIND_SUBSCRIBE, (struct subscription){.selector = span_text(path)});
    cluster_wait_ms(20);
    stop_holding(2, 1);
    EXPECT(reader, "");
    stop_holding(0, 2);
    cr_assert_not_null(cluster_find(reader, KIND_DONE, 0));
    cr_assert_str_eq(emitters_received(reader) + strlen("done "),
                     at_path("=new+replay+retained", NULL));
}

Test(retained, a_value_that_the_barrier_gave_up_on_is_replayed_when_it_comes)
{
    EMIT(publisher, path, "old", .retain = true);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(publisher, path, "new", .retain = true);
    emitters_request(reader, KIND_SUBSCRIBE, (struct subscription){.selector = span_text(path)});
    cluster_wait_ms(2000);
    cr_assert_str_eq(emitters_received(reader) + strlen("done "),
                     at_path("=old+replay+retained", NULL));
    stop_holding(0, 2);
    EMIT(publisher, path, "live", .retain = true);
    cluster_wait_ms(20000);
    EXPECT(reader, at_path("=new+replay+retained", "=live+retained"));
}

Test(retained, it_is_also_replayed_if_the_next_barrier_has_begun_meanwhile)
{
    uint32_t local = emitters_open(0), other = emitters_open(0);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(publisher, path, "new", .retain = true);
    emitters_request(local, KIND_SUBSCRIBE, (struct subscription){.selector = span_text(path)});
    emitters_request(other, KIND_SUBSCRIBE, (struct subscription){.selector = span_text("x")});
    cluster_wait_ms(1500);
    EXPECT(local, "done");
    stop_holding(0, 2);
    EXPECT(local, at_path("=new+replay+retained", NULL));
}

Test(retained, an_ordinary_subscription_begins_with_the_value)
{
    EMIT(publisher, "a", "1", .retain = true);
    cr_assert_eq(pubsub_subscribe(reader, "a"), ERROR_OK);
    cluster_wait_ms(5);
    struct pubsub_event event;
    cr_assert(pubsub_event(reader, 0, &event));
    cr_assert(event.update.is_snapshot && event.update.is_emitted);
}

Test(retained, no_old_value_follows_a_message_during_a_slow_replay)
{
    for (char name[] = "p/a"; name[2] <= 'f'; name[2]++)
        EMIT(publisher, name, "old", .retain = true);
    cluster_tell(reader, MESH_CONNECTION_FULL);
    emitters_request(reader, KIND_SUBSCRIBE, (struct subscription){.selector = span_text("p/+")});
    cluster_wait_ms(20);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_hold(2, 1, CHANNEL_FORWARD);
    EMIT(publisher, "p/f", "new", .retain = true);
    cluster_tell(reader, MESH_CONNECTION_WRITABLE);
    cluster_wait_ms(20);
    EXPECT(reader, "done p/a=old+replay+retained p/b=old+replay+retained p/c=old+replay+retained "
                   "p/d=old+replay+retained p/f=new+retained p/e=old+replay+retained");
}

Test(retained, nor_does_one_that_waits_in_the_inbox)
{
    EMIT(publisher, "p/a", "old", .retain = true, .delivery = 1);
    EMIT(publisher, "p/b", "old", .retain = true, .delivery = 1);
    SUBSCRIBE(reader, "p/+", .delivery = 1);
    EMIT(publisher, "p/b", "new", .retain = true);
    emitters_ack(reader, (struct emit_ack){.position = 1});
    EXPECT(reader, "p/a=old/1@1+replay+retained p/b=new+retained");
}

Test(retained, writes_outlive_their_session_and_their_sequencer)
{
    char value[64];
    cluster_hold(0, 2, CHANNEL_FORWARD);
    for (int i = 0; i < 100; i++)
        EMIT(publisher, path, i < 99 ? "early" : "last", .retain = true);
    cluster_disconnect(publisher);
    cluster_crash(2);
    cluster_wait_ms(15000);
    cr_assert_eq(pubsub_fetch(reader, path, value), 1);
    cr_assert_str_eq(value, "last");
    cr_assert_eq(cluster_count(0, COUNTER_emit_window_messages), 0);
    cr_assert_eq(cluster_count(0, COUNTER_emit_retain_failed), 0);
}

/* Returns the stored value at `path`, or "". */
static const char *stored(void)
{
    static char value[64];
    return pubsub_fetch(reader, path, value) == 1 ? value : "";
}

Test(retained, a_clear_removes_a_value_that_has_not_reached_its_node_yet)
{
    uint32_t other = emitters_open(2);
    cluster_hold(2, 0, CHANNEL_FORWARD);
    EMIT(other, path, "old", .retain = true, .delivery = 1);
    cluster_wait_ms(100);
    cr_assert_str_eq(stored(), "old");
    EMIT(publisher, path, "", .retain = true, .clears = true, .delivery = 1);
    cluster_wait_ms(20);
    stop_holding(2, 0);
    EXPECT(publisher, "ok");
    cr_assert_str_eq(stored(), "");
}

Test(retained, a_clear_keeps_messages_that_have_not_reached_its_node_yet)
{
    uint32_t other = emitters_open(2);
    cluster_hold(2, 0, CHANNEL_FORWARD);
    cr_assert_eq(pubsub_publish(other, path, "kept").code, ERROR_OK);
    EMIT(publisher, path, "", .retain = true, .clears = true, .delivery = 1);
    cluster_wait_ms(20);
    stop_holding(2, 0);
    EXPECT(publisher, "ok");
    cr_assert_eq(pubsub_remove(other, path).count, 1, "the history still exists");
}

Test(retained, a_clear_of_a_path_without_a_value_succeeds_on_every_node)
{
    for (uint32_t node = 0; node < 3; node++) {
        uint32_t client = emitters_open(node);
        EMIT(client, path, "", .retain = true, .clears = true, .delivery = 1);
        cluster_wait_ms(20);
        EXPECT(client, "ok");
    }
}

Test(retained, a_write_that_a_broken_link_has_lost_is_repeated_when_the_link_is_up)
{
    EMIT(publisher, path, "old", .retain = true);
    for (int clears = 1; clears >= 0; clears--) {
        cluster_hold(0, 2, CHANNEL_FORWARD);
        EMIT(publisher, path, clears ? "" : "new", .retain = true, .clears = clears);
        cluster_break_forward(0, 2);
        cluster_nodes[0].waits_to[2] = 0;
        cluster_mend_forward(0, 2);
        cluster_wait_ms(100);
        cr_assert_str_eq(stored(), clears ? "" : "new");
    }
    EMIT(publisher, path, "last", .retain = true);
    cluster_release(); /* the first attempts come late */
    cluster_wait_ms(100);
    cr_assert_str_eq(stored(), "last");
}

Test(retained, a_write_whose_reply_is_lost_is_repeated_once_it_can_no_longer_begin)
{
    cluster_hold(2, 0, CHANNEL_FORWARD);
    EMIT(publisher, path, "first", .retain = true);
    cluster_nodes[2].waits_to[0] = 0;
    EMIT(publisher, path, "second", .retain = true);
    cluster_wait_ms(5700);
    cr_assert_str_eq(stored(), "second");
}

Test(retained, a_write_that_came_from_a_node_considered_dead_is_repeated_when_it_is_back)
{
    SUBSCRIBE(publisher, "x", .delivery = 0); /* only a node with an interest is notified */
    cluster_stop(0);
    cluster_wait_ms(8000);
    cluster_hold(0, 1, CHANNEL_GOSSIP);
    cluster_hold(0, 2, CHANNEL_GOSSIP);
    cluster_go_on(0, false);
    EMIT(publisher, path, "new", .retain = true);
    cluster_wait_ms(100);
    cr_assert_str_eq(stored(), "");
    cluster_nodes[0].waits_to[1] = cluster_nodes[0].waits_to[2] = 0;
    cluster_release();
    cluster_wait_ms(2000);
    cr_assert_str_eq(stored(), "new");
}

Test(retained, a_path_with_history_is_refused_before_delivery)
{
    cr_assert_eq(pubsub_publish(publisher, "chat", "1").code, ERROR_OK);
    SUBSCRIBE(reader, "chat", .delivery = 0);
    cluster_forget(publisher);
    EMIT(publisher, "chat", "2", .retain = true, .delivery = 2, .key = 1);
    EMIT(publisher, "chat", "3", .delivery = 2, .key = 1); /* the refusal has freed the key */
    EXPECT(publisher, "TOPIC_EXISTS_MISMATCH ok");
    EXPECT(reader, "chat=3");
}

Test(retained, text_replaces_a_message_of_any_type_but_no_value_that_was_set)
{
    const struct topic_set json = {.path = span_text("set"), .type = VALUE_JSON};
    const struct topic_set append = {
        .path = span_text(path), .type = VALUE_STRING, .mode = TOPIC_SET_APPEND};
    EMIT(publisher, path, "0", .retain = true, .delivery = 1, .type = VALUE_JSON);
    cluster_wait_ms(20);
    cr_assert_eq(pubsub_set_as(publisher, &append, "x").code, ERROR_TOPIC_EXISTS_MISMATCH);
    cr_assert_eq(pubsub_set(publisher, path, "auto").code, ERROR_OK);
    cr_assert_eq(pubsub_set_as(publisher, &json, "0").code, ERROR_OK);
    cr_assert_eq(pubsub_set(publisher, "set", "auto").code, ERROR_TOPIC_EXISTS_MISMATCH);
}

Test(retained, subscribers_converge_after_a_partition)
{
    SUBSCRIBE(reader, path, .delivery = 0);
    cluster_cut_off(1);
    cluster_wait_ms(15000);
    EMIT(publisher, path, "apart", .retain = true);
    cluster_heal(1);
    cluster_wait_ms(15000);
    EMIT(publisher, path, "together", .retain = true);
    cluster_wait_ms(100);
    EXPECT(reader, at_path("=apart+retained", "=together+retained"));
}

Test(retained, a_value_that_is_merged_after_a_partition_does_not_hide_the_next)
{
    SUBSCRIBE(reader, "x", .delivery = 0);
    cluster_cut_off(1);
    cluster_wait_ms(15000);
    EMIT(publisher, "x", "apart", .retain = true);
    cluster_heal(1);
    cluster_wait_ms(15000);
    EXPECT(reader, "x=apart+retained");

    /* The reader's node has to pull the first value, and so treats it as missed. */
    cluster_hold(2, 0, CHANNEL_FORWARD);
    cluster_break_forward(2, 1);
    EMIT(publisher, path, "first", .retain = true);
    EMIT(publisher, path, "second", .retain = true);
    emitters_request(reader, KIND_SUBSCRIBE, (struct subscription){.selector = span_text(path)});
    cluster_mend_forward(2, 1);
    cluster_wait_ms(500);
    EXPECT(reader, at_path("=first+retained", NULL));
    cluster_wait_ms(3000);
    cluster_forget(reader);
    stop_holding(2, 0);
    EXPECT(reader, at_path("=second+replay+retained", NULL));
}

Test(retained, a_node_that_has_caught_up_after_its_absence_repeats_no_pulled_value)
{
    SUBSCRIBE(reader, path, .delivery = 0);
    cluster_cut_off(1);
    cluster_wait_ms(15000);
    cluster_heal(1);
    cluster_wait_ms(15000);
    EMIT(publisher, path, "pushed", .retain = true);
    cluster_wait_ms(100);
    cluster_break_forward(2, 1);
    EMIT(publisher, path, "pulled", .retain = true);
    cluster_wait_ms(100);
    cluster_hold(2, 1, CHANNEL_FORWARD); /* which loses the push */
    cluster_mend_forward(2, 1);
    cluster_nodes[2].waits_to[1] = 0;
    cluster_wait_ms(5000);
    EXPECT(reader, at_path("=pushed+retained", "=pulled+retained"));
    cr_assert_str_eq(stored(), "pulled");
}

Test(retained, a_silent_member_delays_subscriptions_once)
{
    cluster_hold(1, 2, CHANNEL_FORWARD);
    emitters_request(reader, KIND_SUBSCRIBE, (struct subscription){.selector = span_text("a")});
    emitters_request(reader, KIND_UNSUBSCRIBE, (struct subscription){.selector = span_text("a")});
    cluster_wait_ms(950);
    EXPECT(reader, "");
    cluster_wait_ms(150);
    EXPECT(reader, "done done");
    for (char selector[] = "a"; selector[0] <= 'z'; selector[0]++)
        SUBSCRIBE(reader, selector, .delivery = 0);
    cr_assert_eq(cluster_count(1, COUNTER_emit_barrier_timeouts), 1);

    stop_holding(1, 2);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    emitters_request(reader, KIND_SUBSCRIBE, (struct subscription){.selector = span_text("0")});
    cluster_wait_ms(500);
    EXPECT(reader, "");
}

Test(retained, a_retry_after_a_failed_write_does_not_reach_a_group_again)
{
    uint32_t member = emitters_open(1);
    SUBSCRIBE(member, path, .group = span_text("workers"), .delivery = 2);
    cluster_nodes[0].config.emit_timeout_ms = 1000;
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(publisher, path, "1", .delivery = 2, .key = 7, .retain = true);
    cluster_wait_ms(12000);
    EXPECT(publisher, "OUTCOME_UNKNOWN");
    cr_assert_eq(cluster_count(0, COUNTER_emit_retain_failed), 1);
    stop_holding(0, 2);
    EMIT(publisher, path, "1", .delivery = 2, .key = 7, .retain = true);
    cluster_wait_ms(100);
    EXPECT(publisher, "ok");
    EXPECT(member, at_path("=1/2@1+group+retained", NULL));
}

Test(retained, a_node_whose_write_is_stuck_is_not_skipped_by_later_barriers)
{
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(publisher, path, "stuck", .retain = true);
    emitters_request(reader, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("first"), .emitted = true});
    cluster_wait_ms(1500);
    cr_assert_eq(cluster_letters(reader, KIND_DONE), 1);
    cluster_forget(reader);
    cluster_hold(1, 0, CHANNEL_FORWARD); /* node 0 does not learn of the next subscription */
    emitters_request(reader, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text("second"), .emitted = true});
    cluster_wait_ms(500);
    cr_assert_eq(cluster_letters(reader, KIND_DONE), 0);
}

Test(retained, a_subscription_between_a_failed_write_and_its_retry_gets_the_value)
{
    SUBSCRIBE(emitters_open(1), path, .delivery = 2); /* its node sees the first attempt */
    cluster_nodes[0].config.emit_timeout_ms = 1000;
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(publisher, path, "1", .delivery = 2, .key = 7, .retain = true);
    cluster_wait_ms(12000);
    EXPECT(publisher, "OUTCOME_UNKNOWN");
    stop_holding(0, 2);
    SUBSCRIBE(reader, path, .delivery = 0);
    EXPECT(reader, "");
    EMIT(publisher, path, "1", .delivery = 2, .key = 7, .retain = true);
    cluster_wait_ms(100);
    EXPECT(publisher, "ok");
    EXPECT(reader, at_path("=1+replay+retained", NULL));
}

Test(retained, it_also_does_if_the_retry_is_late)
{
    uint32_t older = emitters_open(1), later = emitters_open(1), elsewhere = emitters_open(0);
    SUBSCRIBE(older, path, .delivery = 2);
    cluster_nodes[0].config.emit_timeout_ms = 1000;
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(publisher, path, "1", .delivery = 2, .key = 7, .retain = true);
    cluster_wait_ms(12000);
    EXPECT(publisher, "OUTCOME_UNKNOWN");
    stop_holding(0, 2);
    SUBSCRIBE(reader, path, .delivery = 0);
    cluster_wait_ms(20000);
    SUBSCRIBE(later, path, .delivery = 2);
    SUBSCRIBE(elsewhere, path, .delivery = 1);
    cluster_wait_ms(100);
    EMIT(publisher, path, "1", .delivery = 2, .key = 7, .retain = true);
    cluster_wait_ms(100);
    EXPECT(publisher, "ok");
    EXPECT(reader, at_path("=1+replay+retained", NULL));
    EXPECT(later, at_path("=1/2@1+replay+retained", NULL));
    EXPECT(elsewhere, at_path("=1/1@1+retained", NULL)); /* its node has seen no attempt */
    EXPECT(older, at_path("=1/2@1+retained", NULL));
}

Test(retained, a_replay_at_level_1_waits_for_a_slow_write_of_its_own_node)
{
    uint32_t local = emitters_open(0);
    EMIT(publisher, path, "old", .retain = true);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(publisher, path, "new", .retain = true);
    cluster_nodes[0].waits_to[2] = 0; /* only the write stays behind */
    emitters_request(local, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text(path), .delivery = 1});
    cluster_wait_ms(2500);
    EXPECT(local, "");
    stop_holding(0, 2);
    cluster_wait_ms(500);
    cr_assert_str_eq(emitters_received(local) + strlen("done "),
                     at_path("=new+replay+retained", NULL));
}

Test(retained, a_sequencer_that_has_only_heard_a_suspicion_catches_up_after_its_death)
{
    EMIT(publisher, path, "before", .retain = true, .delivery = 1);
    cluster_wait_ms(100);
    for (uint32_t node = 0; node < 2; node++)
        cluster_hold(2, node, CHANNEL_GOSSIP); /* its refutation comes too late */
    while (cluster_count(0, COUNTER_deaths) == 0 || cluster_count(1, COUNTER_deaths) == 0)
        cluster_wait_ms(10);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    EMIT(publisher, path, "apart", .retain = true, .delivery = 1);
    cluster_wait_ms(50);
    for (uint32_t node = 0; node < 2; node++) {
        cluster_nodes[2].waits_to[node] = 0;
        cluster_hold(2, node, CHANNEL_FORWARD); /* it cannot pull what it has missed */
    }
    cluster_nodes[0].waits_to[2] = cluster_nodes[1].waits_to[2] = 0;
    cluster_wait_ms(1500);
    EMIT(publisher, path, "after", .retain = true, .delivery = 1);
    cluster_wait_ms(50);
    cluster_nodes[2].waits_to[1] = 0;
    stop_holding(2, 0);
    cluster_wait_ms(8000);
    EXPECT(publisher, "ok ok ok");
    cr_assert_str_eq(stored(), "after");
}

Test(retained, a_replay_leaves_most_of_a_quota_to_live_messages)
{
    static const struct mesh_quota quota = {
        .role = "*", .claim = "", .limits = {.inbox_bytes = 4096}};
    char name[32];
    cluster_end();
    cluster_begin();
    cluster_nodes[0].config.quotas = &quota;
    cluster_nodes[0].config.quotas_count = 1;
    cluster_start(0);
    publisher = emitters_open(0);
    cluster_clients[publisher].discards = true;
    for (int i = 0; i < 100; i++) {
        (void)snprintf(name, sizeof name, "fleet/%d", i);
        EMIT(publisher, name, "here", .delivery = 1, .retain = true);
    }
    reader = emitters_open_as(0, (struct client_hello){.window = 1});
    SUBSCRIBE(reader, "fleet/+", .delivery = 1);
    cluster_wait_ms(100);
    for (int i = 0; i < 10; i++)
        EMIT(publisher, "fleet/live", "1", .delivery = 1);
    cluster_wait_ms(100);
    cr_assert_eq(cluster_count(0, COUNTER_emit_dropped_inbox), 0);
}

Test(retained, unacknowledged_values_of_a_replay_leave_most_of_the_inbox_to_live_messages)
{
    char name[32];
    cluster_end();
    cluster_begin();
    cluster_nodes[0].config.inbox_messages = 20;
    cluster_start(0);
    publisher = emitters_open(0);
    cluster_clients[publisher].discards = true;
    for (int i = 0; i < 30; i++) {
        (void)snprintf(name, sizeof name, "fleet/%d", i);
        EMIT(publisher, name, "here", .delivery = 1, .retain = true);
    }
    reader = emitters_open_as(0, (struct client_hello){.window = 100});
    SUBSCRIBE(reader, "fleet/+", .delivery = 1);
    cluster_wait_ms(100);
    for (int i = 0; i < 10; i++)
        EMIT(publisher, "fleet/live", "1", .delivery = 1);
    cluster_wait_ms(100);
    cr_assert_eq(cluster_count(0, COUNTER_emit_dropped_inbox), 0);
}
