/* test_backlog.c - input beyond what one turn takes waits, in order, and none of it is lost. */
#include <criterion/criterion.h>

#include "proto/topic.h"
#include "tests/unit/mesh/cluster.h"

enum { SETS = 40, TURN_WORK = 3 * 300, UNKNOWN_KIND = 250 };

/* At the end of frames, in a message of a kind that nodes skip. */
static uint32_t padding_bytes;

/* Starts a node that takes some ten messages a turn. */
static void begin_with(uint64_t queue_memory_max)
{
    cluster_begin();
    cluster_nodes[0].config.work_budget = TURN_WORK;
    cluster_nodes[0].config.queue_memory_max = queue_memory_max;
    cluster_start(0);
    cluster_wait_ms(5000);
}

static void begin(void)
{
    begin_with(1024 * 1024);
}

TestSuite(backlog, .init = begin, .fini = cluster_end);

/* One frame with SETs of one topic: 1, 2, .. */
static void say_sets(uint32_t client, const char *path, uint64_t first, uint32_t sets)
{
    static uint8_t frame[SETS * 128 + 128 * 1024];
    struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
    struct writer writer;
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
    for (uint64_t i = first; i < first + sets; i++) {
        struct topic_set set = {.path = span_text(path), .type = VALUE_STRING};
        uint8_t value = (uint8_t)i;
        message_encode(&topic_set_schema, &set, KIND_SET, MESSAGE_WANTS_ANSWER, i, 1, &writer);
        writer_u8(&writer, value);
    }
    if (padding_bytes > 0) {
        message_encode(NULL, NULL, UNKNOWN_KIND, 0, 0, padding_bytes, &writer);
        (void)writer_claim(&writer, padding_bytes);
    }
    cr_assert(!writer.is_bad);
    cluster_say_bytes(client, frame, sizeof frame - writer.left);
}

static uint64_t updates(void)
{
    return cluster_count(0, COUNTER_topic_updates);
}

Test(backlog, a_large_frame_takes_several_turns_in_order)
{
    uint32_t reader = cluster_open(0, NULL, NULL), writer = cluster_open(0, NULL, NULL);
    struct subscription all = {.selector = span_text("a")};
    cluster_say(reader, KIND_SUBSCRIBE, 1, &subscription_schema, &all, span_text(""));
    say_sets(writer, "a", 20, SETS);
    cr_assert_gt(updates(), 0);
    cr_assert_lt(updates(), SETS);
    cluster_wait_ms(100);
    cr_assert_eq(updates(), SETS);
    cr_assert_eq(cluster_letters(writer, KIND_TOPIC), SETS);
    uint8_t expected = 20;
    for (size_t i = 0; i < cluster_clients[reader].unacked_count; i++) {
        const struct message *message = &cluster_clients[reader].letters[i].message;
        if (message->kind == KIND_UPDATE)
            cr_assert_eq(message->body.data[0], expected++);
    }
    cr_assert_eq(expected, 20 + SETS);
}

Test(backlog, others_are_answered_in_between)
{
    uint32_t writer = cluster_open(0, NULL, NULL), other = cluster_open(0, NULL, NULL);
    say_sets(writer, "a", 1, SETS);
    struct topic_set set = {.path = span_text("b"), .type = VALUE_STRING};
    cluster_say(other, KIND_SET, 7, &topic_set_schema, &set, span_text("x"));
    cr_assert_not_null(cluster_find(other, KIND_TOPIC, 7));
    cr_assert_lt(updates(), SETS);
}

Test(backlog, connections_with_long_frames_take_turns)
{
    uint32_t one = cluster_open(0, NULL, NULL), other = cluster_open(0, NULL, NULL);
    say_sets(one, "a", 1, SETS);
    say_sets(other, "a", 1, SETS);
    cluster_wait_ms(0); /* one turn */
    size_t ahead = cluster_letters(one, KIND_TOPIC), behind = cluster_letters(other, KIND_TOPIC);
    cr_assert_lt(behind, SETS);
    cr_assert_lt(ahead, SETS);
    cr_assert_lt(ahead, behind + SETS / 4);
    cluster_wait_ms(100);
    cr_assert_eq(updates(), 2 * SETS);
}

/* Else its answers would fill its own queue. */
Test(backlog, credit_counts_though_its_frame_waits)
{
    uint32_t writer = cluster_open(0, NULL, NULL);
    struct client_grant grant = {.messages_limit = 2, .bytes_limit = 1 << 20};
    cluster_say(writer, KIND_GRANT, 0, &client_grant_schema, &grant, span_text(""));
    say_sets(writer, "a", 1, SETS);
    cr_assert_eq(cluster_letters(writer, KIND_TOPIC), 2);
    grant.messages_limit = SETS;
    cluster_say(writer, KIND_GRANT, 0, &client_grant_schema, &grant, span_text(""));
    cr_assert_lt(updates(), SETS);
    cr_assert_eq(cluster_letters(writer, KIND_TOPIC), updates());
}

Test(backlog, later_frames_of_the_client_wait_behind_the_first)
{
    uint32_t writer = cluster_open(0, NULL, NULL);
    say_sets(writer, "a", 1, SETS / 2);
    say_sets(writer, "a", 1 + SETS / 2, SETS / 2);
    cluster_wait_ms(100);
    cr_assert_eq(updates(), SETS);
    for (uint64_t i = 0; i < SETS; i++)
        cr_assert_eq(cluster_clients[writer].letters[i + 1].message.correlation, i + 1);
}

Test(backlog, a_client_that_hangs_up_behind_its_frame_has_said_it)
{
    uint32_t writer = cluster_open(0, NULL, NULL);
    say_sets(writer, "a", 1, SETS);
    cluster_disconnect(writer);
    cr_assert_lt(updates(), SETS);
    cluster_wait_ms(100);
    cr_assert_eq(updates(), SETS);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_closed), 1);
}

/* The daemon may report thousands of them in one turn. */
Test(backlog, connections_that_end_together_take_several_turns)
{
    enum { CLIENTS = 8 };
    uint32_t clients[CLIENTS];
    for (uint32_t i = 0; i < CLIENTS; i++)
        clients[i] = cluster_open(0, NULL, NULL);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        struct mesh_input input = {.type = MESH_CONNECTION_LOST,
                                   .channel = CHANNEL_CLIENT,
                                   .connection = clients[i],
                                   .now_ns = cluster_now_ns};
        mesh_receive(cluster_nodes[0].mesh, &input);
    }
    cr_assert_gt(cluster_count(0, COUNTER_sessions_closed), 0);
    cr_assert_lt(cluster_count(0, COUNTER_sessions_closed), CLIENTS);
    cluster_wait_ms(100);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_closed), CLIENTS);
}

Test(backlog, a_node_stops_behind_what_it_was_told_before)
{
    uint32_t writer = cluster_open(0, NULL, NULL);
    say_sets(writer, "a", 1, SETS);
    cluster_tell(writer, MESH_STOP);
    cr_assert_not(cluster_nodes[0].is_stopped);
    cluster_wait_ms(5000);
    cr_assert(cluster_nodes[0].is_stopped);
    cr_assert_eq(updates(), SETS);
}

/* The client learns how many messages were taken, and sends the others again. */
Test(backlog, who_resumes_meanwhile_says_the_rest_again)
{
    uint32_t writer = cluster_connect(0), back = cluster_connect(0);
    struct client_hello hello = {
        .version_min = 1, .version_max = 1, .client_type = span_text("c"), .reconnect_ms = 60000};
    cluster_say(writer, KIND_HELLO, 1, &client_hello_schema, &hello, span_text(""));
    struct client_welcome welcome;
    const struct message *message = cluster_find(writer, KIND_WELCOME, 1);
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    say_sets(writer, "a", 1, SETS);
    hello.session = welcome.session;
    hello.token = welcome.token;
    cluster_say(back, KIND_HELLO, 1, &client_hello_schema, &hello, span_text(""));
    message = cluster_find(back, KIND_WELCOME, 1);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    uint64_t taken = updates();
    cr_assert_lt(taken, SETS);
    cr_assert_eq(welcome.received_seq, taken);
    cluster_wait_ms(100);
    cr_assert_eq(updates(), taken);
    say_sets(back, "a", 1 + taken, SETS - (uint32_t)taken);
    cluster_wait_ms(100);
    cr_assert_eq(updates(), SETS);
}

/* Without memory for a copy everything is taken at once, and the turn is long. */
Test(backlog, without_memory_nothing_waits)
{
    cluster_end();
    begin_with(64 * 1024);
    uint32_t writer = cluster_open(0, NULL, NULL);
    padding_bytes = 100 * 1024;
    say_sets(writer, "a", 1, SETS);
    cr_assert_eq(updates(), SETS);
}
