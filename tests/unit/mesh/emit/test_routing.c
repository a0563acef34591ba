/* test_routing.c - a message reaches the matching subscriptions, and only their nodes. */
#include "mesh/loop/core.h"
#include "tests/unit/mesh/emit/emitters.h"

static uint32_t publisher, near, far;

static void set_up(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.sessions_max = 32;
        cluster_nodes[i].config.session_queue_messages = 16;
    }
    pubsub_open();
    publisher = emitters_open(0);
    near = emitters_open(0);
    far = emitters_open(1);
}

TestSuite(routing, .init = set_up, .fini = cluster_end);

Test(routing, only_interested_nodes_receive_a_message)
{
    SUBSCRIBE(near, "a/+", .delivery = 1);
    EMIT(publisher, "a/b", "1", .delivery = 0);
    EMIT(publisher, "a/b", "2", .delivery = 1);
    EXPECT(near, "a/b=1 a/b=2/1@1");
    EXPECT(publisher, "ok");
    cr_assert_eq(cluster_count(0, COUNTER_emit_forwarded), 0);

    SUBSCRIBE(far, "a/**", .delivery = 0);
    EMIT(publisher, "a", "3", .delivery = 0);
    EMIT(publisher, "a/b/c", "4", .delivery = 2);
    EMIT(publisher, "b", "5", .delivery = 0);
    EXPECT(far, "a=3 a/b/c=4");
    EXPECT(near, "");
    cr_assert_eq(cluster_count(1, COUNTER_emit_arrived), 2);
    cr_assert_eq(cluster_count(2, COUNTER_emit_arrived), 0);
}

Test(routing, node_interest_is_shared_and_lingers_for_five_seconds)
{
    uint32_t other = emitters_open(1);
    SUBSCRIBE(far, "a", .delivery = 0);
    SUBSCRIBE(other, "a", .delivery = 1);
    cr_assert_eq(cluster_count(2, COUNTER_emit_interests), 1);
    emitters_request(far, KIND_UNSUBSCRIBE, (struct subscription){.selector = span_text("a")});
    emitters_request(far, KIND_UNSUBSCRIBE, (struct subscription){.selector = span_text("a")});
    EXPECT(far, "done NO_SUCH_TOPIC");
    cluster_disconnect(other);
    cluster_wait_ms(4900);
    cr_assert_eq(cluster_count(2, COUNTER_emit_interests), 1);
    cluster_wait_ms(200);
    cr_assert_eq(cluster_count(2, COUNTER_emit_interests), 0);
}

Test(routing, overlapping_subscriptions_yield_one_delivery_at_the_highest_level)
{
    SUBSCRIBE(far, "**", .delivery = 0);
    SUBSCRIBE(far, "a/+", .delivery = 2);
    SUBSCRIBE(far, "+/b", .delivery = 1);
    EMIT(publisher, "a/b", "1", .delivery = 2);
    EMIT(publisher, "c/b", "2", .delivery = 2);
    EMIT(publisher, "a/b", "3", .delivery = 1);
    EXPECT(far, "a/b=1/2@1 c/b=2/1@2 a/b=3/1@3");
    cr_assert_eq(cluster_count(0, COUNTER_emit_forwarded), 3);
}

Test(routing, a_leading_wildcard_does_not_match_a_leading_dollar)
{
    EMIT(publisher, "$x/kept", "0", .retain = true);
    SUBSCRIBE(far, "**", .delivery = 0);
    SUBSCRIBE(far, "+/+", .delivery = 0);
    SUBSCRIBE(near, "$x/+", .delivery = 0);
    EMIT(publisher, "$x/y", "1", .delivery = 0);
    EMIT(publisher, "x/$y", "2", .delivery = 0);
    EXPECT(far, "x/$y=2");
    EXPECT(near, "$x/kept=0+replay+retained $x/y=1");
}

Test(routing, skip_own_omits_only_the_sessions_own_messages)
{
    SUBSCRIBE(near, "a", .skip_own = true, .delivery = 1);
    EMIT(near, "a", "1", .delivery = 0);
    EMIT(near, "a", "2", .delivery = 1);
    EMIT(publisher, "a", "3", .delivery = 0);
    EXPECT(near, "ok a=3");
}

Test(routing, values_and_published_messages_arrive_once_as_updates)
{
    SUBSCRIBE(far, "t/**", .delivery = 1);
    SUBSCRIBE(near, "t/**", .delivery = 0);
    cr_assert_eq(pubsub_subscribe(near, "t/**"), ERROR_OK);
    cluster_forget(near);
    cr_assert_eq(pubsub_set(publisher, "t/value", "1").code, ERROR_OK);
    cr_assert_eq(pubsub_publish(publisher, "t/chat", "2").code, ERROR_OK);
    const struct topic_set append = {
        .path = span_text("t/value"), .type = VALUE_STRING, .mode = TOPIC_SET_APPEND};
    cr_assert_eq(pubsub_set_as(publisher, &append, "3").code, ERROR_OK);
    cluster_wait_ms(100);
    cr_assert_eq(pubsub_remove(publisher, "t/value").code, ERROR_OK);
    EXPECT(far, "t/value:=1 t/chat:=2 t/value:=13");
    EXPECT(near, "t/value:=1 t/chat:=2 t/value:=13 gone");
}

static void emit_unread(unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        EMIT(publisher, i % 2 == 0 ? "a/x" : "a/y", "", .delivery = 0);
}

Test(routing, a_slow_subscriber_loses_level_0_and_receives_the_count)
{
    SUBSCRIBE(far, "a/+", .delivery = 0);
    cluster_tell(far, MESH_CONNECTION_FULL);
    emit_unread(13);
    cluster_wait_ms(50);
    cluster_tell(far, MESH_CONNECTION_WRITABLE);
    cluster_wait_ms(50);
    EXPECT(far, "a/x= a/y= a/x= a/y= a/x= a/y= a/x= a/y= a/x-3 a/y-2");
    cr_assert_eq(cluster_count(1, COUNTER_emit_dropped_queue), 5);
}

Test(routing, many_subscribers_share_batches_and_lose_like_others)
{
    uint32_t readers[12];
    for (size_t i = 0; i < 12; i++) {
        readers[i] = emitters_open(1);
        SUBSCRIBE(readers[i], "a/+", .delivery = 0);
    }
    cluster_tell(readers[11], MESH_CONNECTION_FULL);
    emit_unread(10);
    cluster_wait_ms(50);
    SUBSCRIBE(readers[10], "b", .delivery = 0); /* it leaves the batches */
    EMIT(publisher, "b", "1", .delivery = 0);
    cluster_tell(readers[11], MESH_CONNECTION_WRITABLE);
    cluster_wait_ms(50);
    for (size_t i = 0; i < 10; i++)
        EXPECT(readers[i], "a/x= a/y= a/x= a/y= a/x= a/y= a/x= a/y= a/x= a/y=");
    EXPECT(readers[10], "a/x= a/y= a/x= a/y= a/x= a/y= a/x= a/y= a/x= a/y= b=1");
    EXPECT(readers[11], "a/x= a/y= a/x= a/y= a/x= a/y= a/x= a/y= a/x-1 a/y-1");
}

Test(routing, invalid_messages_are_refused_and_level_0_reports_once_a_second)
{
    static uint8_t headers[4000];
    struct writer writer;
    writer_init(&writer, headers, sizeof headers);
    const struct emit_header header = {.name = span_text("k"), .value = span_text("\xff")};
    schema_group_encode(&emit_header_schema, &header, &writer);
    SUBSCRIBE(far, "**", .delivery = 2);
    EMIT(publisher, "a/+", "", .delivery = 1);
    EMIT(publisher, "a", "", .delivery = 3);
    EMIT(publisher, "a", "", .delivery = 1, .key = 1);
    EMIT(publisher, "a", "", .delivery = 1, .ttl_ms = 999);
    EMIT(publisher, "a", "x", .delivery = 1, .type = VALUE_INT64);
    EMIT(publisher, "a", "x", .delivery = 1, .retain = true, .clears = true);
    EMIT(publisher, "a", "", .delivery = 1, .headers = {headers, sizeof headers - writer.left});
    EMIT(publisher, "a", "", .delivery = 1, .retain = true, .headers = {headers, sizeof headers});
    EXPECT(publisher, "INVALID_PATH INVALID_ARGUMENT INVALID_ARGUMENT INVALID_ARGUMENT "
                      "INVALID_ARGUMENT INVALID_ARGUMENT INVALID_ARGUMENT LIMIT_REACHED");
    for (int i = 0; i < 5; i++) {
        EMIT(publisher, "a//b", "", .delivery = 0);
        cluster_wait_ms(300);
    }
    EXPECT(publisher, "INVALID_PATH INVALID_PATH");
    EXPECT(far, "");
    cr_assert_eq(cluster_count(0, COUNTER_emit_refused), 13);
}

/* Emits at that rate for 100 ms, and returns the frames that node 0 has sent to other nodes. */
static uint64_t frames_at(unsigned per_ms)
{
    uint64_t before = cluster_count(0, COUNTER_forward_frames_out);
    for (unsigned i = 0; i < 100 * per_ms; i++) {
        EMIT(publisher, "a", "", .delivery = 0);
        cluster_now_ns += 1000000 / per_ms;
    }
    cluster_wait_ms(3);
    return cluster_count(0, COUNTER_forward_frames_out) - before;
}

Test(routing, a_node_without_load_delays_nothing)
{
    SUBSCRIBE(far, "a", .delivery = 0);
    cluster_clients[far].discards = true;
    cr_assert_geq(frames_at(5), 500);
}

Test(routing, only_a_busy_link_gathers_level_0_messages)
{
    cluster_nodes[0].mesh->context.counters[COUNTER_links_paced] = 1;
    SUBSCRIBE(far, "a", .delivery = 0);
    cluster_clients[far].discards = true;
    cr_assert_geq(frames_at(1), 100);
    cr_assert_lt(frames_at(5), 150);
    cr_assert_eq(cluster_count(1, COUNTER_emit_arrived), 600);

    cluster_wait_ms(10);
    EMIT(publisher, "a", "", .delivery = 0);
    cr_assert_eq(cluster_count(1, COUNTER_emit_arrived), 601);
}

Test(routing, a_congested_link_holds_level_0_for_a_second_and_then_drops)
{
    static char large[900 * 1024];
    memset(large, 'x', sizeof large - 1);
    SUBSCRIBE(far, "far", .delivery = 0);
    SUBSCRIBE(near, "near", .delivery = 0);
    cluster_clog_forward(0, 1);
    for (int i = 0; i < 6; i++)
        EMIT(publisher, "far", large, .delivery = 0);
    EMIT(publisher, "near", "1", .delivery = 0);
    cluster_wait_ms(900);
    EXPECT(near, "");
    cluster_wait_ms(200);
    EXPECT(near, "near=1");
    cr_assert_eq(cluster_count(0, COUNTER_emit_dropped_link), 1);
    cr_assert(cluster_heard(0, NOTICE_LINK_CONGESTED));
}
