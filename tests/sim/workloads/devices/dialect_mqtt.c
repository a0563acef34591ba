#include "tests/sim/workloads/devices/dialect.h"

/* Written from the MQTT 3.1.1 and 5.0 specifications. It shares no code with the front end, so
 * that the two cannot agree on a mistake. */

#include <stdio.h>
#include <string.h>

enum packet_type {
    CONNECT = 1,
    CONNACK,
    PUBLISH,
    PUBACK,
    PUBREC,
    PUBREL,
    PUBCOMP,
    SUBSCRIBE,
    SUBACK,
    UNSUBSCRIBE,
    UNSUBACK,
    DISCONNECT = 14,
};

enum {
    MESSAGE_EXPIRY = 0x02,
    SUBSCRIPTION_ID = 0x0B,
    SESSION_EXPIRY = 0x11,
    WILL_DELAY = 0x18,
    RECEIVE_MAXIMUM = 0x21,
    USER_PROPERTY = 0x26,
};

enum {
    FAILURE = 0x80, /* and all higher reason codes */
    TAKEN_OVER = 0x8E,
    WITH_WILL = 0x04,
    SLOT_IDS = 0xFF00, /* packet identifiers of SUBSCRIBE and UNSUBSCRIBE */
    HEAD_BYTES = 4,
};

static bool is_v5(const struct device *device)
{
    return device->protocol == PROTOCOL_MQTT5;
}

/* ---- encoding --------------------------------------------------------------------------------*/

static void put_be(struct writer *writer, uint32_t value, int bytes)
{
    while (bytes-- > 0)
        writer_u8(writer, (uint8_t)(value >> 8 * bytes));
}

static void put_string(struct writer *writer, struct span text)
{
    put_be(writer, (uint32_t)text.bytes, 2);
    writer_span(writer, text);
}

static void put_property(struct writer *writer, uint8_t property, uint32_t value, int bytes)
{
    if (value == 0)
        return;
    writer_u8(writer, property);
    put_be(writer, value, bytes);
}

/* Reserves the longest header; end_packet moves the body up to the real one. */
static uint8_t *begin_packet(struct writer *writer, enum packet_type type, unsigned flags)
{
    uint8_t *start = writer->next;
    put_be(writer, ((unsigned)type << 4 | flags) << 24, HEAD_BYTES);
    return start;
}

static void end_packet(struct writer *writer, uint8_t *start)
{
    size_t bytes = (size_t)(writer->next - start) - HEAD_BYTES, at = 1;
    for (size_t rest = bytes; at == 1 || rest > 0; rest >>= 7)
        start[at++] = (uint8_t)((rest & 0x7F) | (rest > 0x7F ? 0x80 : 0));
    memmove(start + at, start + HEAD_BYTES, bytes);
    writer->next -= HEAD_BYTES - at;
    writer->left += HEAD_BYTES - at;
}

/* All property lists here are shorter than 128 bytes. */
static uint8_t *begin_properties(struct writer *writer)
{
    uint8_t *length = writer->next;
    writer_u8(writer, 0);
    return length;
}

static void end_properties(const struct writer *writer, uint8_t *length)
{
    *length = (uint8_t)(writer->next - length - 1);
}

static void put_message_properties(struct writer *writer, const struct entry *entry,
                                   struct span path, uint32_t will_delay_s)
{
    uint8_t *length = begin_properties(writer);
    put_property(writer, WILL_DELAY, will_delay_s, 4);
    put_property(writer, MESSAGE_EXPIRY, entry->ttl_ms / 1000, 4);
    if (entry->has_header) {
        writer_u8(writer, USER_PROPERTY);
        put_string(writer, span_text(DIALECT_HEADER));
        put_string(writer, path);
    }
    end_properties(writer, length);
}

static void connect(struct fleet *fleet, struct device *device, const struct entry *will)
{
    char text[LEDGER_TEXT_BYTES];
    struct writer *writer = &fleet->writer;
    uint8_t *start = begin_packet(writer, CONNECT, 0);
    unsigned flags = 0x80 | (device->is_fresh ? 0x02u : 0);
    if (will != NULL)
        flags |= 0x04 | (unsigned)will->level << 3 | (will->retain ? 0x20u : 0);
    put_string(writer, span_text("MQTT"));
    writer_u8(writer, is_v5(device) ? 5 : 4);
    writer_u8(writer, (uint8_t)flags);
    /* Nothing enforces a keepalive here, but it paces the deliveries of a backlog. */
    put_be(writer, device->index % 2 == 0 ? 0 : 60, 2);
    if (is_v5(device)) {
        uint8_t *length = begin_properties(writer);
        put_property(writer, SESSION_EXPIRY, device->is_durable ? device->expiry_s : 0, 4);
        put_property(writer, RECEIVE_MAXIMUM, device->window, 2);
        end_properties(writer, length);
    }
    put_string(writer, span_text(device->name));
    if (will != NULL) {
        struct span path = ledger_path(will, text);
        if (is_v5(device))
            put_message_properties(writer, will, path, device->will_delay_s);
        put_string(writer, path);
        put_string(writer, ledger_payload(will));
    }
    put_string(writer, span_text(device->principal));
    end_packet(writer, start);
}

/* A 3.1.1 client causes its will by closing without DISCONNECT. */
static void disconnect(struct fleet *fleet, struct device *device, bool fires_will)
{
    if (fires_will && !is_v5(device))
        return;
    uint8_t *start = begin_packet(&fleet->writer, DISCONNECT, 0);
    if (fires_will)
        writer_u8(&fleet->writer, WITH_WILL);
    end_packet(&fleet->writer, start);
}

static void publish(struct fleet *fleet, struct device *device, const struct entry *entry,
                    uint16_t id)
{
    char text[LEDGER_TEXT_BYTES];
    struct writer *writer = &fleet->writer;
    struct span path = ledger_path(entry, text);
    unsigned flags = (entry->sends > 1 ? 8u : 0) | (unsigned)entry->level << 1 | entry->retain;
    uint8_t *start = begin_packet(writer, PUBLISH, flags);
    put_string(writer, path);
    if (entry->level > 0)
        put_be(writer, id, 2);
    if (is_v5(device))
        put_message_properties(writer, entry, path, 0);
    writer_span(writer, ledger_payload(entry));
    end_packet(writer, start);
}

static void put_ack(struct writer *writer, enum packet_type type, uint16_t id)
{
    uint8_t *start = begin_packet(writer, type, type == PUBREL ? 2 : 0);
    put_be(writer, id, 2);
    end_packet(writer, start);
}

static void release(struct fleet *fleet, struct device *device, const struct inflight *inflight)
{
    (void)device;
    put_ack(&fleet->writer, PUBREL, inflight->id);
}

static void acknowledge(struct fleet *fleet, struct device *device, struct held_ack ack)
{
    static const enum packet_type types[] = {
        [ACK_SETTLE] = PUBACK, [ACK_RECEIVED] = PUBREC, [ACK_COMPLETE] = PUBCOMP};
    (void)device;
    put_ack(&fleet->writer, types[ack.kind], (uint16_t)ack.position);
}

static void subscribe(struct fleet *fleet, struct device *device, uint32_t slot, bool is_leaving)
{
    char selector[LEDGER_TEXT_BYTES], filter[2 * LEDGER_TEXT_BYTES];
    struct writer *writer = &fleet->writer;
    (void)ledger_selector(device->index, slot, selector);
    char *rest = strchr(selector, '*');
    if (rest != NULL)
        memcpy(rest, "#", 2);
    if (slot >= SLOT_GROUP)
        snprintf(filter, sizeof filter, "$share/%s/%s", ledger_group(slot), selector);
    uint8_t *start = begin_packet(writer, is_leaving ? UNSUBSCRIBE : SUBSCRIBE, 2);
    put_be(writer, SLOT_IDS + slot, 2);
    unsigned options = device->slots[slot].level;
    if (is_v5(device)) {
        uint8_t *length = begin_properties(writer);
        put_property(writer, SUBSCRIPTION_ID, is_leaving ? 0 : slot, 1);
        end_properties(writer, length);
        options |= (device->skips_own && slot < SLOT_GROUP ? 0x04u : 0) |
                   (device->slots[slot].wants_replay ? 0 : 0x20u);
    }
    put_string(writer, span_text(slot >= SLOT_GROUP ? filter : selector));
    if (!is_leaving)
        writer_u8(writer, (uint8_t)options);
    end_packet(writer, start);
}

/* ---- decoding --------------------------------------------------------------------------------*/

static uint16_t take_u16(struct reader *reader)
{
    unsigned high = reader_u8(reader);
    return (uint16_t)(high << 8 | reader_u8(reader));
}

static uint32_t take_varint(struct reader *reader)
{
    uint32_t value = 0, byte = 0x80;
    for (int shift = 0; shift < 28 && byte >= 0x80; shift += 7) {
        byte = reader_u8(reader);
        value |= (byte & 0x7F) << shift;
    }
    return value;
}

static struct span take_string(struct reader *reader)
{
    return reader_span(reader, take_u16(reader));
}

/* Returns false for a property that no device has asked for. */
static bool decode_properties(struct reader *body, struct delivery *delivery)
{
    struct reader reader;
    reader_init(&reader, reader_span(body, take_varint(body)));
    while (reader.left > 0 && !reader.is_bad) {
        uint8_t property = reader_u8(&reader);
        if (property == SUBSCRIPTION_ID) {
            uint32_t slot = take_varint(&reader);
            delivery->group = slot >= SLOT_GROUP ? (uint8_t)slot : delivery->group;
        } else if (property == USER_PROPERTY) {
            struct span name = take_string(&reader), value = take_string(&reader);
            if (!span_equal(name, span_text("weft-missed")))
                delivery->header = value;
        } else if (property == MESSAGE_EXPIRY) {
            (void)reader_span(&reader, 4);
        } else {
            return false;
        }
    }
    return !reader.is_bad;
}

/* MQTT 3.1.1 does not name the subscription, so such a device has at most one on these paths. */
static uint8_t infer_group(const struct device *device, struct span path)
{
    if (path.bytes > 0 && path.data[0] == 'x')
        return path.data[path.bytes - 1] == 'c' ? SLOT_SECRET_GROUP : 0;
    if (path.bytes == 0 || path.data[0] != 'j')
        return 0;
    return device->slots[SLOT_GROUP].is_wanted ? SLOT_GROUP : SLOT_EXACT_GROUP;
}

static void decode_publish(const struct device *device, unsigned flags, struct reader *body,
                           struct reply *reply)
{
    struct delivery *delivery = &reply->delivery;
    reply->kind = REPLY_DELIVERY;
    *delivery = (struct delivery){.path = take_string(body),
                                  .level = flags >> 1 & 3,
                                  .is_replay = (flags & 1) != 0,
                                  .is_redelivery = (flags & 8) != 0};
    if (delivery->level > 0)
        delivery->position = take_u16(body);
    if (!is_v5(device))
        delivery->group = infer_group(device, delivery->path);
    else if (!decode_properties(body, delivery))
        reply->kind = REPLY_MALFORMED;
    delivery->payload = reader_span(body, body->left);
}

static uint16_t take_failure(struct reader *body)
{
    uint8_t reason = body->left > 0 ? reader_u8(body) : 0;
    return reason >= FAILURE ? reason : 0;
}

static struct reply decode_packet(const struct device *device, unsigned first, struct reader *body)
{
    struct reply reply = {.kind = REPLY_MALFORMED};
    unsigned type = first >> 4;
    if (type == PUBLISH) {
        decode_publish(device, first & 15, body, &reply);
    } else if (type == CONNACK) {
        reply.is_resumed = reader_u8(body) == 1;
        reply.code = reader_u8(body);
        reply.kind = reply.code == 0 ? REPLY_ACCEPTED : REPLY_REFUSED;
    } else if (type == PUBACK || type == PUBREC) {
        reply = (struct reply){.kind = REPLY_ANSWER, .id = take_u16(body), .may_be_dropped = true};
        reply.code = take_failure(body);
    } else if (type == PUBCOMP) {
        reply = (struct reply){.kind = REPLY_RELEASED, .id = take_u16(body)};
    } else if (type == PUBREL) {
        reply = (struct reply){.kind = REPLY_RELEASE, .delivery.position = take_u16(body)};
    } else if (type == SUBACK || type == UNSUBACK) {
        reply.kind = type == SUBACK ? REPLY_SUBSCRIBED : REPLY_UNSUBSCRIBED;
        reply.id = (uint16_t)(take_u16(body) - SLOT_IDS);
        if (is_v5(device))
            (void)reader_span(body, take_varint(body));
        reply.code = take_failure(body);
    } else if (type == DISCONNECT && is_v5(device)) {
        reply = (struct reply){.kind = REPLY_CLOSED, .code = take_failure(body)};
        reply.is_replaced = reply.code == TAKEN_OVER;
    }
    return reply;
}

/* The front end writes whole packets. */
static void decode(struct fleet *fleet, struct device *device, struct span frame,
                   reply_handler *handle)
{
    struct reader reader, body;
    reader_init(&reader, frame);
    while (reader.left > 0 && !reader.is_bad && device->state != DEVICE_AWAY) {
        unsigned first = reader_u8(&reader);
        reader_init(&body, reader_span(&reader, take_varint(&reader)));
        struct reply reply = decode_packet(device, first, &body);
        if (reader.is_bad || body.is_bad)
            reply.kind = REPLY_MALFORMED;
        handle(fleet, device, &reply);
    }
}

const struct dialect dialect_mqtt = {connect,   disconnect,  publish, release,
                                     subscribe, acknowledge, NULL,    decode};
