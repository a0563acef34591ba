/* steady_writer.c - simulates a client that changes topics at a steady rate. */
#include "tests/sim/workloads/transfers/steady_writer.h"

#include <stdio.h>

#include "mesh/base/require.h"
#include "proto/kind.h"
#include "proto/topic.h"

enum {
    PATH_BYTES = 32,
    IDLE_MS = 100,
    GAP_MS_MIN = 10, /* more writes of small values would only cost CPU time */
    PIECES = 8,      /* appends that fill a value */
    PASSING_EVERY = 8,
    MESSAGE_PERCENT = 5,
    MESSAGE_BYTES = 100,
    RETAINED = 50,
    GRANT_EVERY = 256, /* answers; within the initial credit */
};

static uint32_t draw(struct steady_writer *writer, uint32_t below)
{
    return (uint32_t)random_below(&writer->world->random[STREAM_TOPICS], below);
}

/* Sends a message whose body repeats a letter that differs from that of the previous one. */
static void send_message(struct steady_writer *writer, enum kind kind, const struct schema *schema,
                         const void *fields, uint32_t body_bytes)
{
    static uint8_t frame[CLIENT_FRAME_BYTES_MAX];
    uint64_t correlation = kind == KIND_PONG || kind == KIND_GRANT ? 0 : ++writer->sent;
    struct writer out;
    writer_init(&out, frame, sizeof frame);
    envelope_encode(&(struct envelope){.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT},
                    &out);
    message_encode(schema, fields, (uint8_t)kind, correlation != 0 ? MESSAGE_WANTS_ANSWER : 0,
                   correlation, body_bytes, &out);
    require(!out.is_bad && body_bytes <= out.left);
    size_t head_bytes = sizeof frame - out.left;
    memset(frame + head_bytes, 'a' + (int)(correlation % 26), body_bytes);
    clients_send(writer->world, writer->client, frame, head_bytes + body_bytes, 0);
}

static bool is_passing(uint32_t topic)
{
    return topic % PASSING_EVERY == PASSING_EVERY - 1;
}

static struct span path_of(uint32_t topic, char path[PATH_BYTES])
{
    snprintf(path, PATH_BYTES, "%s/%04u",
             is_passing(topic) ? STEADY_WRITER_PASSING : STEADY_WRITER_LASTING, topic);
    return span_text(path);
}

static uint32_t send_set(struct steady_writer *writer, struct span path, enum topic_set_mode mode,
                         uint32_t bytes)
{
    const struct topic_set set = {.path = path, .type = VALUE_BINARY, .mode = (uint8_t)mode};
    send_message(writer, KIND_SET, &topic_set_schema, &set, bytes);
    return bytes;
}

static uint32_t overwrite(struct steady_writer *writer, uint32_t topic)
{
    char path[PATH_BYTES];
    writer->sizes[topic] = writer->value_bytes - draw(writer, writer->value_bytes / 2);
    return send_set(writer, path_of(topic, path), TOPIC_SET_ANY, writer->sizes[topic]);
}

/* Sends one write, and returns the size of its body. */
static uint32_t change_topic(struct steady_writer *writer)
{
    char path[PATH_BYTES];
    uint32_t topic = draw(writer, writer->hot_topics), piece = writer->value_bytes / PIECES;
    if (draw(writer, 100) < MESSAGE_PERCENT)
        return send_set(writer, span_text(STEADY_WRITER_HISTORY), TOPIC_SET_MESSAGE, MESSAGE_BYTES);
    if (is_passing(topic) && draw(writer, 2) == 0) {
        const struct topic_remove removal = {.selector = path_of(topic, path)};
        send_message(writer, KIND_REMOVE, &topic_remove_schema, &removal, 0);
        return 0;
    }
    if (draw(writer, 100) >= writer->append_percent ||
        writer->sizes[topic] + piece > writer->value_bytes)
        return overwrite(writer, topic);
    writer->sizes[topic] += piece;
    return send_set(writer, path_of(topic, path), TOPIC_SET_APPEND, piece);
}

static void on_due(void *state, struct world *world, uint32_t client)
{
    struct steady_writer *writer = state;
    uint64_t gap_ms = IDLE_MS;
    if (writer->bytes_per_s > 0) {
        uint64_t bytes = change_topic(writer) + STEADY_WRITER_ENTRY_BYTES;
        gap_ms = 1 + bytes * 1000 / writer->bytes_per_s;
    }
    clients_wake_in(world, client, gap_ms < GAP_MS_MIN ? GAP_MS_MIN : gap_ms);
}

static void count_answer(struct steady_writer *writer, const struct message *message)
{
    struct topic_result result = {0};
    const struct client_grant grant = {.received_seq = writer->answered, /* WELCOME has no number */
                                       .messages_limit = UINT32_MAX,
                                       .bytes_limit = UINT32_MAX};
    if (++writer->answered % GRANT_EVERY == 0)
        send_message(writer, KIND_GRANT, &client_grant_schema, &grant, 0);
    if (message->kind == KIND_WELCOME || message->kind == KIND_DONE)
        return;
    require(schema_decode(&topic_result_schema, message->fields, &result) == ERROR_OK);
    if (result.code == ERROR_OK || result.code == ERROR_CLUSTER_REPARTITION)
        return;
    writer->failed++;
    writer->last_failure = (enum error)result.code;
    world_note(writer->world, "a write fails with %s: %.*s", error_name(writer->last_failure),
               (int)result.text.bytes, (const char *)result.text.data);
}

static void on_frame(void *state, struct world *world, uint32_t client, struct span frame)
{
    struct reader reader;
    struct envelope envelope;
    struct message message;
    enum error error;
    (void)world;
    (void)client;
    reader_init(&reader, frame);
    require(envelope_decode(&reader, CHANNEL_CLIENT, &envelope) == ERROR_OK);
    while (message_next(&reader, &message, &error)) {
        if (message.kind == KIND_PING)
            send_message(state, KIND_PONG, NULL, NULL, 0);
        else if (message.correlation != 0)
            count_answer(state, &message);
    }
}

static void on_lost(void *state, struct world *world, uint32_t client)
{
    (void)state;
    (void)client;
    world_fail(world, "service", "the writer has lost its connection");
}

void steady_writer_start(struct steady_writer *writer, struct world *world, uint32_t node)
{
    const struct client_hello hello = {.version_min = WIRE_VERSION_MIN,
                                       .version_max = WIRE_VERSION_MAX};
    const struct topic_rule rule = {.selector = span_text(STEADY_WRITER_HISTORY), .last = RETAINED};
    const struct clients_owner owner = {
        .state = writer, .on_frame = on_frame, .on_lost = on_lost, .on_due = on_due};
    writer->world = world;
    writer->client = clients_add_guests(world, 1, owner);
    clients_connect(world, writer->client, node);
    send_message(writer, KIND_HELLO, &client_hello_schema, &hello, 0);
    world_run_ms(world, IDLE_MS);
    send_message(writer, KIND_KEEP, &topic_rule_schema, &rule, 0);
    for (uint32_t topic = 0; topic < writer->topics; topic++) {
        (void)overwrite(writer, topic);
        world_run_ms(world, 1);
    }
    clients_wake_in(world, writer->client, IDLE_MS);
}
