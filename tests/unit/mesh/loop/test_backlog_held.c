/* test_backlog_held.c - updates wait while many subscribers lag, in order and not for ever, and
 * nothing else waits with them. */
#include <criterion/criterion.h>

#include "proto/topic.h"
#include "tests/unit/mesh/cluster.h"

enum {
    MANY = 80, /* readers that can hold up updates; ten can't */
    FEW = 10,
    QUEUE = 400,
    FRAME = 20, /* SETs */
    CREDIT = 50,
    QUEUE_MEMORY = 640 * 1024, /* of node 0 */
};

static uint32_t readers[MANY], readers_count;
static uint64_t received[MANY]; /* numbered messages */
static uint8_t expected[MANY];  /* the next update */

static void grant(uint32_t reader)
{
    const struct client_grant grant = {
        .received_seq = received[reader], .messages_limit = CREDIT, .bytes_limit = 1 << 20};
    cluster_say(readers[reader], KIND_GRANT, 0, &client_grant_schema, &grant, span_text(""));
}

/* A node of short turns, and sessions that want all updates of `a` and have little credit. */
static void begin(uint32_t nodes, uint32_t count)
{
    cluster_begin();
    cluster_nodes[0].config.queue_memory_max = QUEUE_MEMORY;
    for (uint32_t i = 0; i < nodes; i++) {
        cluster_nodes[i].config.work_budget = 3 * 300;
        cluster_nodes[i].config.session_queue_messages = QUEUE;
        cluster_nodes[i].config.sessions_max = MANY + 8;
        cluster_start(i);
    }
    cluster_wait_ms(5000);
    readers_count = count;
    const struct subscription all = {.selector = span_text("a")};
    for (uint32_t i = 0; i < count; i++) {
        readers[i] = cluster_open(0, NULL, NULL);
        cluster_say(readers[i], KIND_SUBSCRIBE, 1, &subscription_schema, &all, span_text(""));
        cr_assert_not_null(cluster_find(readers[i], KIND_DONE, 1));
        cluster_forget(readers[i]);
        received[i] = 1;
        expected[i] = 1;
        grant(i);
    }
}

TestSuite(backlog_held, .fini = cluster_end);

/* One frame with FRAME values of `a`: first, first + 1, .. */
static void say_sets(uint32_t client, uint32_t first)
{
    uint8_t frame[FRAME * 64];
    struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
    const struct topic_set set = {
        .path = span_text("a"), .type = VALUE_STRING, .policy = TOPIC_POLICY_OFF};
    struct writer writer;
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
    for (uint32_t i = first; i < first + FRAME; i++) {
        message_encode(&topic_set_schema, &set, KIND_SET, MESSAGE_WANTS_ANSWER, i, 1, &writer);
        writer_u8(&writer, (uint8_t)i);
    }
    cr_assert(!writer.is_bad);
    cluster_say_bytes(client, frame, sizeof frame - writer.left);
}

/* Each reader looks at what it was sent, in order and without a gap, and wants more. */
static void read_all(void)
{
    cr_assert_eq(cluster_count(0, COUNTER_sessions_closed), 0);
    for (uint32_t i = 0; i < readers_count; i++) {
        const struct cluster_client *client = &cluster_clients[readers[i]];
        for (size_t at = 0; at < client->unacked_count; at++) {
            const struct message *message = &client->letters[at].message;
            received[i] += kind_is_numbered(message->kind);
            if (message->kind == KIND_UPDATE && message->body.bytes == 1) /* of `a` */
                cr_assert_eq(message->body.data[0], expected[i]++);
        }
        cluster_forget(readers[i]);
        grant(i);
    }
}

static uint64_t updates(void)
{
    return cluster_count(0, COUNTER_topic_updates);
}

/* The writer says so many frames, as fast as the node takes them. */
static void publish(uint32_t writer, uint32_t first_frame, uint32_t frames)
{
    for (uint32_t i = first_frame; i < first_frame + frames; i++) {
        say_sets(writer, 1 + i * FRAME);
        cluster_wait_ms(2);
        cluster_forget(writer);
    }
}

/* The writer looks at its answers each millisecond, the readers after ten. */
static void read_on(uint32_t writer)
{
    for (uint32_t i = 0; i < 10; i++) {
        cluster_wait_ms(1);
        cluster_forget(writer);
    }
    read_all();
}

Test(backlog_held, readers_that_read_in_bursts_lose_nothing)
{
    begin(1, MANY);
    uint32_t writer = cluster_open(0, NULL, NULL);
    for (uint32_t i = 0; i < 3; i++) {
        publish(writer, 10 * i, 10);
        read_all();
    }
    for (uint32_t i = 0; i < 30; i++) {
        read_on(writer);
    }
    cr_assert_eq(updates(), 30 * FRAME);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_closed), 0);
    for (uint32_t i = 0; i < MANY; i++)
        cr_assert_eq(expected[i], (uint8_t)(1 + 30 * FRAME));
}

Test(backlog_held, readers_that_never_read_hold_up_updates_once)
{
    begin(1, MANY);
    uint32_t writer = cluster_open(0, NULL, NULL), other = cluster_open(0, NULL, NULL);
    publish(writer, 0, 15);
    cr_assert_lt(updates(), 15 * FRAME);
    const struct subscription selector = {.selector = span_text("b")};
    cluster_say(other, KIND_SUBSCRIBE, 1, &subscription_schema, &selector, span_text(""));
    cr_assert_not_null(cluster_find(other, KIND_DONE, 1));
    for (uint32_t i = 0; i < 4000; i++) {
        cluster_wait_ms(1);
        cluster_forget(writer);
    }
    cr_assert_eq(updates(), 15 * FRAME);
    publish(writer, 15, 15);
    cr_assert_eq(updates(), 30 * FRAME);
    cr_assert_eq(cluster_count(0, COUNTER_sessions_closed), MANY);
}

Test(backlog_held, a_few_slow_readers_hold_up_nothing)
{
    begin(1, FEW);
    uint32_t writer = cluster_open(0, NULL, NULL);
    publish(writer, 0, 15);
    cr_assert_eq(updates(), 15 * FRAME);
}

/* Their grants come behind SETs that wait for these grants. */
Test(backlog_held, readers_that_publish_do_not_wait_for_themselves)
{
    begin(1, MANY);
    uint32_t writer = cluster_open(0, NULL, NULL);
    publish(writer, 0, 10);
    cr_assert_lt(updates(), 10 * FRAME);
    const struct topic_set set = {.path = span_text("b"), .type = VALUE_STRING};
    for (uint32_t i = 0; i < MANY; i++)
        cluster_say(readers[i], KIND_SET, 2, &topic_set_schema, &set, span_text("x"));
    for (uint32_t i = 0; i < 20; i++) {
        read_on(writer);
    }
    cr_assert_eq(updates(), 10 * FRAME + MANY);
}

/* What comes behind them over the same link goes on. */
Test(backlog_held, updates_of_a_peer_wait_alone)
{
    begin(2, MANY);
    uint32_t writer = cluster_open(1, NULL, NULL), caller = cluster_open(1, NULL, NULL);
    uint32_t handler = cluster_open(0, NULL, NULL);
    cluster_clients[writer].discards = true; /* the peer confirms hundreds of SETs at once */
    cluster_register(handler, "ping");
    cluster_wait_ms(500);
    for (uint32_t i = 0; i < 3; i++) {
        publish(writer, 10 * i, 10);
        cluster_request(caller, 10 + i, "ping", "x");
        const struct message *request = cluster_find(handler, KIND_REQUEST, 0);
        cr_assert_not_null(request);
        cluster_respond(handler, request->correlation, "y");
        cr_assert_eq(cluster_outcome(caller, 10 + i), ERROR_OK);
        cluster_forget(handler);
        read_all();
    }
    for (uint32_t i = 0; i < 30; i++) {
        read_on(writer);
    }
    cr_assert_eq(cluster_count(0, COUNTER_sessions_closed), 0);
    for (uint32_t i = 0; i < MANY; i++)
        cr_assert_eq(expected[i], (uint8_t)(1 + 30 * FRAME));
}

/* Nobody who follows `c` lags. */
Test(backlog_held, sets_of_other_topics_go_on)
{
    begin(1, MANY);
    uint32_t writer = cluster_open(0, NULL, NULL), other = cluster_open(0, NULL, NULL);
    publish(writer, 0, 10);
    cr_assert_lt(updates(), 10 * FRAME);
    const struct topic_set set = {.path = span_text("c"), .type = VALUE_STRING};
    cluster_say(other, KIND_SET, 2, &topic_set_schema, &set, span_text("x"));
    cr_assert_not_null(cluster_find(other, KIND_TOPIC, 2));
    cr_assert_lt(updates(), 10 * FRAME);
}

/* Finds a path, the text and one more digit, that node 0 orders: the version of its first value
 * says so. */
static void path_find(uint32_t client, char path[8])
{
    struct topic_result result = {.instance = 0};
    size_t last = strlen(path);
    for (path[last] = '0'; path[last] <= '9'; path[last]++) {
        const struct topic_set set = {.path = span_text(path), .type = VALUE_STRING};
        cluster_say(client, KIND_SET, 1, &topic_set_schema, &set, span_text("xx"));
        cluster_wait_ms(100);
        const struct message *answer = cluster_find(client, KIND_TOPIC, 1);
        cr_assert_not_null(answer);
        cr_assert_eq(schema_decode(&topic_result_schema, answer->fields, &result), ERROR_OK);
        cluster_forget(client);
        if (result.instance == mesh_instance(cluster_nodes[0].mesh))
            return;
    }
    cr_assert_fail("node 0 orders none of ten topics");
}

/* A sequencer takes the operations of a node in their order, and drops others as repeats. */
Test(backlog_held, a_removal_does_not_overtake_a_set_of_the_same_node)
{
    begin(2, MANY);
    char followed[8] = "a/", other[8] = "b/";
    uint32_t writer = cluster_open(0, NULL, NULL), far = cluster_open(1, NULL, NULL);
    path_find(far, followed);
    path_find(far, other);
    const struct subscription below = {.selector = span_text("a/+")};
    const struct topic_set set = {.path = span_text(followed), .type = VALUE_STRING};
    const struct topic_remove removal = {.selector = span_text(other)};
    for (uint32_t i = 0; i < MANY; i++)
        cluster_say(readers[i], KIND_SUBSCRIBE, 2, &subscription_schema, &below, span_text(""));
    publish(writer, 0, 10);
    cluster_say(far, KIND_SET, 2, &topic_set_schema, &set, span_text("yy"));
    cr_assert_null(cluster_find(far, KIND_TOPIC, 2));
    cluster_say(far, KIND_REMOVE, 3, &topic_remove_schema, &removal, span_text(""));
    for (uint32_t i = 0; i < 30; i++) {
        read_on(writer);
    }
    cr_assert_not_null(cluster_find(far, KIND_TOPIC, 2));
    cr_assert_not_null(cluster_find(far, KIND_TOPIC, 3));
}

/* What waits is taken first when there is no memory to let a later operation wait behind it. */
Test(backlog_held, a_set_that_finds_no_memory_does_not_overtake_those_that_wait)
{
    static char large[QUEUE_MEMORY];
    begin(2, MANY);
    char followed[8] = "a/", other[8] = "b/";
    uint32_t writer = cluster_open(0, NULL, NULL), far = cluster_open(1, NULL, NULL);
    path_find(far, followed);
    path_find(far, other);
    const struct subscription below = {.selector = span_text("a/+")};
    struct topic_set set = {.path = span_text(followed), .type = VALUE_STRING};
    for (uint32_t i = 0; i < MANY; i++)
        cluster_say(readers[i], KIND_SUBSCRIBE, 2, &subscription_schema, &below, span_text(""));
    publish(writer, 0, 10);
    cluster_say(far, KIND_SET, 2, &topic_set_schema, &set, span_text("yy"));
    cr_assert_null(cluster_find(far, KIND_TOPIC, 2));
    set.path = span_text(other);
    cluster_say(far, KIND_SET, 3, &topic_set_schema, &set, span_of(large, sizeof large));
    for (uint32_t i = 0; i < 30; i++) {
        read_on(writer);
    }
    cr_assert_not_null(cluster_find(far, KIND_TOPIC, 2));
    cr_assert_not_null(cluster_find(far, KIND_TOPIC, 3));
}

/* The readers hear goodbye first, so nothing waits for them any more. */
Test(backlog_held, a_node_stops_soon_and_says_what_became_of_sets)
{
    begin(1, MANY);
    uint32_t writer = cluster_open(0, NULL, NULL);
    publish(writer, 0, 10);
    uint64_t before = updates();
    cr_assert_lt(before, 10 * FRAME);
    cluster_tell(writer, MESH_STOP);
    uint64_t answered = before + cluster_letters(writer, KIND_TOPIC);
    for (uint32_t i = 0; i < 1000 && !cluster_nodes[0].is_stopped; i++) {
        cluster_forget(writer);
        cluster_wait_ms(1);
        answered += cluster_letters(writer, KIND_TOPIC);
    }
    cr_assert(cluster_nodes[0].is_stopped);
    cr_assert_eq(updates(), 10 * FRAME);
    cr_assert_eq(answered, 10 * FRAME);
}
