#include "tests/sim/workloads/devices/dialect.h"

#include "proto/emit.h"

enum { GRANT_EVERY = 64, CREDIT_MESSAGES = 1024, CREDIT_BYTES = 4 * 1024 * 1024 };

/* The upper half of a correlation; the lower one has the identifier or slot. */
enum call { CALL_OTHER, CALL_EMIT, CALL_RELEASE, CALL_SUBSCRIBE, CALL_UNSUBSCRIBE };

static void put(struct fleet *fleet, enum kind kind, enum call call, uint32_t id,
                const struct schema *schema, const void *fields, struct span body)
{
    struct writer *writer = &fleet->writer;
    bool wants_answer = call != CALL_OTHER && (call != CALL_EMIT || id != 0);
    if (writer->left == FLEET_OUTPUT_BYTES)
        envelope_encode(&(struct envelope){.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT},
                        writer);
    message_encode(schema, fields, (uint8_t)kind, wants_answer ? MESSAGE_WANTS_ANSWER : 0,
                   (uint64_t)call << 32 | id, body.bytes, writer);
    writer_span(writer, body);
}

/* Room for the spans of a struct emit. */
struct emit_room {
    char path[LEDGER_TEXT_BYTES];
    uint8_t headers[2 * LEDGER_TEXT_BYTES];
};

static struct emit emit_of(const struct entry *entry, struct emit_room *room)
{
    struct span path = ledger_path(entry, room->path);
    struct writer writer;
    writer_init(&writer, room->headers, sizeof room->headers);
    if (entry->has_header)
        schema_group_encode(&emit_header_schema,
                            &(struct emit_header){span_text(DIALECT_HEADER), path}, &writer);
    return (struct emit){.path = path,
                         .type = VALUE_STRING,
                         .headers = span_of(room->headers, sizeof room->headers - writer.left),
                         .delivery = entry->level,
                         .key = entry->level == 2 && entry->will == 0 ? entry->number : 0,
                         .ttl_ms = entry->ttl_ms,
                         .retain = entry->retain,
                         .clears = entry->clears};
}

static void connect(struct fleet *fleet, struct device *device, const struct entry *will)
{
    struct client_hello hello = {.version_min = WIRE_VERSION_MIN,
                                 .version_max = WIRE_VERSION_MAX,
                                 .principal = span_text(device->principal),
                                 .name = span_text(device->name),
                                 .is_fresh = device->is_fresh && device->name[0] != '\0',
                                 .expiry_s = device->is_durable ? device->expiry_s : 0,
                                 .window = device->window};
    uint8_t group[256];
    if (will != NULL) {
        struct emit_room room;
        struct emit emit = emit_of(will, &room);
        struct writer writer;
        writer_init(&writer, group, sizeof group);
        schema_group_encode(&emit_schema, &emit, &writer);
        hello.will = span_of(group, sizeof group - writer.left);
        hello.will_value = ledger_payload(will);
        hello.will_delay_s = device->will_delay_s;
    }
    put(fleet, KIND_HELLO, CALL_OTHER, 1, &client_hello_schema, &hello, (struct span){0});
}

static void disconnect(struct fleet *fleet, struct device *device, bool fires_will)
{
    struct client_goodbye goodbye = {.reason = CLOSE_REASON_CLOSED_BY_CLIENT,
                                     .detach = device->is_durable,
                                     .fire_will = fires_will};
    put(fleet, KIND_GOODBYE, CALL_OTHER, 0, &client_goodbye_schema, &goodbye, (struct span){0});
}

static void publish(struct fleet *fleet, struct device *device, const struct entry *entry,
                    uint16_t id)
{
    struct emit_room room;
    struct emit emit = emit_of(entry, &room);
    (void)device;
    put(fleet, KIND_EMIT, CALL_EMIT, id, &emit_schema, &emit, ledger_payload(entry));
}

static void release(struct fleet *fleet, struct device *device, const struct inflight *inflight)
{
    (void)device;
    put(fleet, KIND_ACK, CALL_RELEASE, inflight->id, &emit_ack_schema,
        &(struct emit_ack){.key = inflight->number}, (struct span){0});
}

static void subscribe(struct fleet *fleet, struct device *device, uint32_t slot, bool is_leaving)
{
    char text[LEDGER_TEXT_BYTES];
    struct subscription subscription = {
        .selector = ledger_selector(device->index, slot, text),
        .emitted = true,
        .delivery = device->slots[slot].level,
        .group = span_text(ledger_group(slot)),
        .skip_own = device->skips_own && slot < SLOT_GROUP,
        .replay = device->slots[slot].wants_replay ? TOPIC_REPLAY_ALWAYS : TOPIC_REPLAY_NEVER,
        .tag = slot};
    put(fleet, is_leaving ? KIND_UNSUBSCRIBE : KIND_SUBSCRIBE,
        is_leaving ? CALL_UNSUBSCRIBE : CALL_SUBSCRIBE, slot, &subscription_schema, &subscription,
        (struct span){0});
}

static void acknowledge(struct fleet *fleet, struct device *device, struct held_ack ack)
{
    (void)device;
    put(fleet, KIND_ACK, CALL_OTHER, 0, &emit_ack_schema,
        &(struct emit_ack){.position = ack.position, .is_received = ack.kind == ACK_RECEIVED},
        (struct span){0});
}

static void give_credit(struct fleet *fleet, struct device *device)
{
    bool is_slow = device->slow_ns == UINT64_MAX;
    struct client_grant grant = {.received_seq = device->received,
                                 .messages_limit = is_slow ? 0 : CREDIT_MESSAGES,
                                 .bytes_limit = is_slow ? 0 : CREDIT_BYTES};
    device->granted = device->received;
    put(fleet, KIND_GRANT, CALL_OTHER, 0, &client_grant_schema, &grant, (struct span){0});
}

/* ---- decoding --------------------------------------------------------------------------------*/

static enum error decode_delivery(const struct message *message, struct reply *reply)
{
    struct emit_delivery fields;
    struct emit_header header;
    enum error error = schema_decode(&emit_delivery_schema, message->fields, &fields);
    if (error != ERROR_OK)
        return error;
    reply->kind = fields.is_stub ? REPLY_RELEASE : REPLY_DELIVERY;
    reply->delivery = (struct delivery){.path = fields.path,
                                        .payload = message->body,
                                        .position = fields.position,
                                        .level = fields.delivery,
                                        .group = fields.is_group ? (uint8_t)fields.tag : 0,
                                        .is_replay = fields.is_replay,
                                        .is_redelivery = fields.is_redelivery};
    while (schema_group_next(&emit_header_schema, &fields.headers, &header, &error))
        if (span_equal(header.name, span_text(DIALECT_HEADER)))
            reply->delivery.header = header.value;
    return error;
}

static enum error decode_answer(const struct message *message, struct reply *reply)
{
    static const enum reply_kind kinds[] = {REPLY_MALFORMED, REPLY_ANSWER, REPLY_RELEASED,
                                            REPLY_SUBSCRIBED, REPLY_UNSUBSCRIBED};
    struct client_error failure = {0};
    struct emit_result result = {0};
    enum error error = ERROR_OK;
    if (message->kind == KIND_ERROR)
        error = schema_decode(&client_error_schema, message->fields, &failure);
    else if (message->kind == KIND_EMITTED)
        error = schema_decode(&emit_result_schema, message->fields, &result);
    uint64_t call = message->correlation >> 32;
    *reply = (struct reply){.kind = call <= CALL_UNSUBSCRIBE ? kinds[call] : REPLY_MALFORMED,
                            .id = (uint16_t)message->correlation,
                            .code = failure.code,
                            .may_be_dropped = result.dropped > 0};
    return error;
}

static enum error decode_greeting(const struct message *message, struct reply *reply)
{
    struct client_welcome welcome;
    struct client_refused refused;
    struct client_goodbye goodbye;
    enum error error;
    if (message->kind == KIND_WELCOME) {
        error = schema_decode(&client_welcome_schema, message->fields, &welcome);
        *reply = (struct reply){.kind = REPLY_ACCEPTED, .is_resumed = welcome.is_resumed};
    } else if (message->kind == KIND_REFUSED) {
        error = schema_decode(&client_refused_schema, message->fields, &refused);
        *reply = (struct reply){.kind = REPLY_REFUSED, .code = refused.code};
    } else {
        error = schema_decode(&client_goodbye_schema, message->fields, &goodbye);
        *reply = (struct reply){.kind = REPLY_CLOSED,
                                .code = goodbye.reason,
                                .is_replaced = goodbye.reason == CLOSE_REASON_REPLACED};
    }
    return error;
}

static void decode_message(struct fleet *fleet, struct device *device,
                           const struct message *message, reply_handler *handle)
{
    struct reply reply = {0};
    enum error error;
    uint8_t kind = message->kind;
    device->received += kind_is_numbered(kind);
    if (kind == KIND_PING)
        put(fleet, KIND_PONG, CALL_OTHER, 0, NULL, NULL, (struct span){0});
    if (kind == KIND_WELCOME || kind == KIND_REFUSED || kind == KIND_GOODBYE)
        error = decode_greeting(message, &reply);
    else if (kind == KIND_DONE || kind == KIND_ERROR || kind == KIND_EMITTED)
        error = decode_answer(message, &reply);
    else if (kind == KIND_DELIVER)
        error = decode_delivery(message, &reply);
    else if (kind == KIND_UPDATE) /* only emitted messages change these paths */
        error = ERROR_INVALID_MESSAGE;
    else
        return;
    if (error != ERROR_OK)
        reply.kind = REPLY_MALFORMED;
    handle(fleet, device, &reply);
}

static void decode(struct fleet *fleet, struct device *device, struct span frame,
                   reply_handler *handle)
{
    struct reader reader;
    struct envelope envelope;
    struct message message;
    reader_init(&reader, frame);
    enum error error = envelope_decode(&reader, CHANNEL_CLIENT, &envelope);
    while (error == ERROR_OK && device->state != DEVICE_AWAY &&
           message_next(&reader, &message, &error))
        decode_message(fleet, device, &message, handle);
    if (error != ERROR_OK)
        handle(fleet, device, &(struct reply){.kind = REPLY_MALFORMED});
    if (device->state == DEVICE_OPEN && device->received - device->granted >= GRANT_EVERY)
        give_credit(fleet, device);
}

const struct dialect dialect_native = {connect,   disconnect,  publish,     release,
                                       subscribe, acknowledge, give_credit, decode};
