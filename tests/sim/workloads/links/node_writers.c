/* node_writers.c - simulates a client at each node that keeps creating topics. */
#include "tests/sim/workloads/links/node_writers.h"

#include <stdio.h>

#include "mesh/base/require.h"
#include "proto/kind.h"
#include "proto/topic.h"

enum { GAP_MS = 200, LARGE_BYTES = 2000, LARGE_EVERY = 3, GRANT_EVERY = 128 };

struct outgoing_call {
    enum kind kind;
    uint32_t body_bytes;
    uint64_t correlation;
    const struct schema *schema;
    const void *fields;
};

static void send_message(struct world *world, uint32_t client, const struct outgoing_call *call)
{
    uint8_t frame[2 * LARGE_BYTES] = {0};
    struct writer out;
    writer_init(&out, frame, sizeof frame);
    envelope_encode(&(struct envelope){.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT},
                    &out);
    message_encode(call->schema, call->fields, (uint8_t)call->kind,
                   call->correlation != 0 ? MESSAGE_WANTS_ANSWER : 0, call->correlation,
                   call->body_bytes, &out);
    clients_send(world, client, frame, sizeof frame - out.left + call->body_bytes, 0);
}

static void on_due(void *state, struct world *world, uint32_t client)
{
    struct node_writers *writers = state;
    uint32_t node = client - writers->first_client;
    char path[32];
    clients_wake_in(world, client, GAP_MS);
    if (!writers->clients[node].is_connected) {
        const struct client_hello hello = {.version_min = WIRE_VERSION_MIN,
                                           .version_max = WIRE_VERSION_MAX};
        writers->clients[node].is_connected = true;
        clients_connect(world, client, node);
        send_message(world, client,
                     &(struct outgoing_call){KIND_HELLO, 0, 1, &client_hello_schema, &hello});
    }
    if (writers->is_paused)
        return;
    require(writers->count < NODE_WRITERS_WRITES_MAX);
    snprintf(path, sizeof path, NODE_WRITERS_PREFIX "%u", writers->count);
    writers->writes[writers->count++] = (struct node_write){.sent_ns = world->now_ns, .node = node};
    const struct topic_set set = {.path = span_text(path), .type = VALUE_BINARY};
    uint32_t bytes =
        random_below(&world->random[STREAM_TOPICS], LARGE_EVERY) == 0 ? LARGE_BYTES : 1;
    if (writers->clients[node].is_welcome) /* otherwise the write counts as failed */
        send_message(
            world, client,
            &(struct outgoing_call){KIND_SET, bytes, writers->count, &topic_set_schema, &set});
}

static void on_lost(void *state, struct world *world, uint32_t client)
{
    struct node_writers *writers = state;
    (void)world;
    memset(&writers->clients[client - writers->first_client], 0, sizeof writers->clients[0]);
}

static void note_result(struct node_writers *writers, struct world *world, uint32_t client,
                        const struct message *message)
{
    struct topic_result result;
    const struct client_grant grant = {
        .received_seq = ++writers->clients[client - writers->first_client].answers,
        .messages_limit = UINT32_MAX,
        .bytes_limit = UINT32_MAX};
    require(schema_decode(&topic_result_schema, message->fields, &result) == ERROR_OK);
    writers->writes[message->correlation - 1].is_acknowledged = result.code == ERROR_OK;
    if (result.code != ERROR_OK)
        world_note(world, "write %u fails: %.*s", (unsigned)message->correlation - 1,
                   (int)result.text.bytes, (const char *)result.text.data);
    if (grant.received_seq % GRANT_EVERY == 0)
        send_message(world, client,
                     &(struct outgoing_call){KIND_GRANT, 0, 0, &client_grant_schema, &grant});
}

static void on_frame(void *state, struct world *world, uint32_t client, struct span frame)
{
    struct node_writers *writers = state;
    struct reader reader;
    struct envelope envelope;
    struct message message;
    enum error error;
    reader_init(&reader, frame);
    require(envelope_decode(&reader, CHANNEL_CLIENT, &envelope) == ERROR_OK);
    while (message_next(&reader, &message, &error)) {
        if (message.kind == KIND_PING) {
            send_message(world, client, &(struct outgoing_call){.kind = KIND_PONG});
        } else if (message.kind == KIND_WELCOME) {
            writers->clients[client - writers->first_client].is_welcome = true;
        } else if (message.kind == KIND_TOPIC) {
            note_result(writers, world, client, &message);
        } else if (message.kind == KIND_REFUSED || message.kind == KIND_GOODBYE) {
            clients_hang_up(world, client);
            on_lost(writers, world, client);
            return;
        }
    }
}

void node_writers_start(struct node_writers *writers, struct world *world)
{
    const struct clients_owner owner = {
        .state = writers, .on_frame = on_frame, .on_lost = on_lost, .on_due = on_due};
    writers->first_client = clients_add_guests(world, world->nodes_count, owner);
    for (uint32_t node = 0; node < world->nodes_count; node++)
        clients_wake_in(world, writers->first_client + node, 1 + node);
}
