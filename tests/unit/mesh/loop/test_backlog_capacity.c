/* test_backlog_capacity.c - a client's messages are held while its queue is full. */
#include <criterion/criterion.h>

#include "proto/topic.h"
#include "tests/unit/mesh/cluster.h"

enum {
    QUEUE = 100, /* messages of a session */
    MANY = 500,  /* in one frame, and in one turn */
    CREDIT = 50,
};

static uint32_t client;
static uint64_t received; /* numbered messages */
static uint32_t answers[MANY + 1];

static void grant(uint32_t messages)
{
    const struct client_grant grant = {
        .received_seq = received, .messages_limit = messages, .bytes_limit = 1 << 20};
    cluster_say(client, KIND_GRANT, 0, &client_grant_schema, &grant, span_text(""));
}

static void begin(void)
{
    cluster_begin();
    cluster_nodes[0].config.session_queue_messages = QUEUE;
    cluster_nodes[0].config.requests_in_flight_max = MANY;
    cluster_start(0);
    cluster_wait_ms(5000);
    client = cluster_open(0, NULL, NULL);
    cluster_forget(client);
    received = 0;
    memset(answers, 0, sizeof answers);
    grant(CREDIT);
}

TestSuite(backlog_capacity, .init = begin, .fini = cluster_end);

/* One frame with MANY messages of that kind, numbered from 1. */
static void say_many(enum kind kind, const struct schema *schema, const void *fields)
{
    static uint8_t frame[MANY * 64];
    struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
    struct writer writer;
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
    for (uint32_t i = 1; i <= MANY; i++) {
        message_encode(schema, fields, kind, MESSAGE_WANTS_ANSWER, i, 1, &writer);
        writer_u8(&writer, 'x');
    }
    cr_assert(!writer.is_bad);
    cluster_say_bytes(client, frame, sizeof frame - writer.left);
}

static void say_sets(void)
{
    const struct topic_set set = {.path = span_text("a"), .type = VALUE_STRING};
    say_many(KIND_SET, &topic_set_schema, &set);
}

/* Reads what has come, and grants as much again. Returns how many answers came. */
static uint32_t read_answers(enum kind kind)
{
    const struct cluster_client *self = &cluster_clients[client];
    uint32_t count = 0;
    for (size_t at = 0; at < self->unacked_count; at++) {
        const struct message *message = &self->letters[at].message;
        received += kind_is_numbered(message->kind);
        if (message->kind == kind) {
            cr_assert_leq(message->correlation, MANY);
            answers[message->correlation]++;
            count++;
        }
    }
    cluster_forget(client);
    grant(CREDIT);
    return count;
}

/* The client reads at its own speed, and each message has one answer. */
static void expect_all_answered(enum kind kind)
{
    for (uint32_t count = 0; count < MANY;) {
        uint32_t more = read_answers(kind);
        cr_assert_gt(more, 0);
        count += more;
        cluster_wait_ms(10);
    }
    for (uint32_t i = 1; i <= MANY; i++)
        cr_assert_eq(answers[i], 1);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_closed), 0);
}

Test(backlog_capacity, of_sets)
{
    say_sets();
    expect_all_answered(KIND_TOPIC);
    cr_assert_eq(cluster_count(0, COUNTER_topic_updates), MANY);
}

Test(backlog_capacity, of_requests)
{
    const struct request request = {.path = span_text("nobody"), .type = VALUE_STRING};
    say_many(KIND_REQUEST, &request_schema, &request);
    expect_all_answered(KIND_RESPONSE);
}

/* As before: a client that reads nothing fills its queue and is closed. */
Test(backlog_capacity, is_not_waited_for_if_the_client_reads_nothing)
{
    say_sets();
    cluster_wait_ms(5000);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_closed), 0);
    cluster_wait_ms(6000);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_closed), 1);
}

/* What it said before that does not count again when its turn comes. */
Test(backlog_capacity, credit_counts_once)
{
    say_sets();
    for (uint32_t i = 0; i < 3; i++)
        grant(CREDIT + i);
    expect_all_answered(KIND_TOPIC);
}

/* The node waits for it, but not for long. */
Test(backlog_capacity, does_not_hold_up_the_end_of_a_node)
{
    say_sets();
    cluster_tell(client, MESH_STOP);
    cr_assert_not(cluster_nodes[0].is_stopped);
    cluster_wait_ms(1000);
    cr_assert(cluster_nodes[0].is_stopped);
}
