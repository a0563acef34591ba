#include "tests/sim/workloads/churn/caller.h"

#include "mesh/base/require.h"
#include "proto/emit.h"

enum { FRAME_BYTES = 1024, ANSWER_MS = 30000, EXPIRY_S = 7 * 24 * 3600, WINDOW = 64 };

static void send_message(struct caller *caller, enum kind kind, uint64_t correlation,
                         const struct schema *schema, const void *fields, struct span body)
{
    uint8_t frame[FRAME_BYTES];
    struct writer writer;
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&(struct envelope){.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT},
                    &writer);
    message_encode(schema, fields, (uint8_t)kind, correlation != 0 ? MESSAGE_WANTS_ANSWER : 0,
                   correlation, body.bytes, &writer);
    writer_span(&writer, body);
    require(!writer.is_bad);
    clients_send(caller->world, 0, frame, sizeof frame - writer.left, 0);
}

static void keep_answer(struct caller *caller, const struct message *message)
{
    struct writer writer;
    writer_init(&writer, caller->bytes, sizeof caller->bytes);
    writer_span(&writer, message->fields);
    writer_span(&writer, message->body);
    require(!writer.is_bad);
    caller->answer = *message;
    caller->answer.fields.data = caller->bytes;
    caller->answer.body.data = caller->bytes + message->fields.bytes;
}

static void on_frame(void *state, struct world *world, uint32_t client, struct span frame)
{
    struct caller *caller = state;
    struct reader reader;
    struct envelope envelope;
    struct message message;
    struct emit_delivery delivery;
    enum error error;
    (void)world;
    (void)client;
    reader_init(&reader, frame);
    require(envelope_decode(&reader, CHANNEL_CLIENT, &envelope) == ERROR_OK);
    while (message_next(&reader, &message, &error)) {
        if (message.kind == KIND_PING) {
            send_message(caller, KIND_PONG, 0, NULL, NULL, (struct span){0});
        } else if (message.kind == KIND_DELIVER) {
            require(schema_decode(&emit_delivery_schema, message.fields, &delivery) == ERROR_OK);
            caller->deliveries++;
            send_message(caller, KIND_ACK, 0, &emit_ack_schema,
                         &(struct emit_ack){.position = delivery.position}, (struct span){0});
        } else if (message.correlation == caller->correlation) {
            keep_answer(caller, &message);
        }
    }
}

static void ignore_event(void *state, struct world *world, uint32_t number)
{
    (void)state;
    (void)world;
    (void)number;
}

void caller_init(struct caller *caller, struct world *world)
{
    caller->world = world;
    (void)clients_new(world, 1,
                      (struct clients_owner){.state = caller,
                                             .on_frame = on_frame,
                                             .on_lost = ignore_event,
                                             .on_due = ignore_event,
                                             .on_gone = ignore_event});
}

const struct message *caller_call(struct caller *caller, enum kind kind,
                                  const struct schema *schema, const void *fields, struct span body)
{
    struct world *world = caller->world;
    caller->answer = (struct message){0};
    if (world_has_failed(world))
        return &caller->answer;
    send_message(caller, kind, ++caller->correlation, schema, fields, body);
    for (uint32_t ms = 0; ms < ANSWER_MS && caller->answer.kind == 0 && !world_has_failed(world);
         ms++)
        world_run_ms(world, 1);
    uint8_t answer = caller->answer.kind;
    if (answer == 0 || answer == KIND_ERROR || answer == KIND_REFUSED)
        world_fail(world, "churn", "a message of kind %d is answered with kind %d", (int)kind,
                   answer);
    return &caller->answer;
}

void caller_open(struct caller *caller, uint32_t node, const char *name)
{
    const struct client_hello hello = {.version_min = WIRE_VERSION_MIN,
                                       .version_max = WIRE_VERSION_MAX,
                                       .name = span_text(name),
                                       .expiry_s = name[0] == '\0' ? 0 : EXPIRY_S,
                                       .window = WINDOW};
    struct client_welcome welcome;
    clients_connect(caller->world, 0, node);
    const struct message *answer =
        caller_call(caller, KIND_HELLO, &client_hello_schema, &hello, (struct span){0});
    if (schema_decode(&client_welcome_schema, answer->fields, &welcome) == ERROR_OK)
        caller->session = welcome.session;
}

void caller_grant_all(struct caller *caller)
{
    const struct client_grant grant = {.messages_limit = UINT32_MAX, .bytes_limit = UINT32_MAX};
    send_message(caller, KIND_GRANT, 0, &client_grant_schema, &grant, (struct span){0});
}

void caller_close(struct caller *caller)
{
    clients_hang_up(caller->world, 0);
}
