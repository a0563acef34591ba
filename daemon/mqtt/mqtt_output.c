#include "daemon/mqtt/mqtt_output.h"

#include "proto/client.h"
#include "proto/emit.h"

enum connack_code { /* before version 5 */
                    CONNACK_NONE,
                    CONNACK_BAD_VERSION,
                    CONNACK_BAD_CLIENT_ID,
                    CONNACK_UNAVAILABLE,
                    CONNACK_NOT_AUTHORIZED = 5,
};

static inline bool append_message(struct mqtt_session *session, const struct mqtt_native *message)
{
    static const struct envelope envelope = {.version = WIRE_VERSION_MIN,
                                             .channel = CHANNEL_CLIENT};
    struct bytebuf *frame = &session->context->to_core;
    /* Reserving the most that fields can take saves measuring them. */
    struct writer writer =
        mqtt_output_begin(frame, ENVELOPE_CLIENT_BYTES + MESSAGE_HEADER_BYTES +
                                     MESSAGE_FIELDS_BYTES_MAX + message->body.bytes);
    if (frame->bytes == 0)
        envelope_encode(&envelope, &writer);
    size_t left = writer.left;
    message_encode(message->schema, message->fields, (uint8_t)message->kind,
                   (uint8_t)(message->flags | (message->wants_answer ? MESSAGE_WANTS_ANSWER : 0)),
                   message->correlation, message->body.bytes, &writer);
    writer_span(&writer, message->body);
    if (left - writer.left > session->settings.packet_bytes_max + MQTT_RESERVED_BYTES)
        return false;
    session->sent_bytes += left - writer.left;
    mqtt_output_commit(frame, &writer);
    return true;
}

void mqtt_output_flush_acks(struct mqtt_session *session)
{
    if (session->acks_count == 0)
        return;
    const struct emit_ack ack = {.position = session->acks_first,
                                 .more = (uint16_t)(session->acks_count - 1)};
    session->acks_count = 0;
    (void)append_message(
        session,
        &(struct mqtt_native){.kind = KIND_ACK, .schema = &emit_ack_schema, .fields = &ack});
}

bool mqtt_output_to_core(struct mqtt_session *session, const struct mqtt_native *message)
{
    mqtt_output_flush_acks(session);
    return append_message(session, message);
}

void mqtt_output_settle(struct mqtt_session *session, uint64_t position)
{
    if (position != session->acks_first + session->acks_count || session->acks_count == UINT16_MAX)
        mqtt_output_flush_acks(session);
    if (session->acks_count++ == 0)
        session->acks_first = position;
}

void mqtt_output_ack(struct mqtt_session *session, enum mqtt_type type, struct mqtt_ack ack)
{
    struct bytebuf *packets = &session->context->to_client;
    struct writer writer = mqtt_output_begin(packets, MQTT_ACK_BYTES_MAX);
    mqtt_packet_encode_ack(type, ack, session->version, &writer);
    mqtt_output_commit(packets, &writer);
}

void mqtt_output_pingresp(struct mqtt_session *session)
{
    static const uint8_t pingresp[] = {MQTT_PINGRESP << 4, 0};
    bytebuf_append(&session->context->to_client, pingresp, sizeof(pingresp));
}

static enum connack_code connack_code_of(enum mqtt_reason reason)
{
    if (reason == MQTT_UNSUPPORTED_VERSION)
        return CONNACK_BAD_VERSION;
    if (reason == MQTT_CLIENT_ID_INVALID)
        return CONNACK_BAD_CLIENT_ID;
    if (reason == MQTT_MALFORMED_PACKET || reason == MQTT_PROTOCOL_ERROR ||
        reason == MQTT_PACKET_TOO_LARGE)
        return CONNACK_NONE;
    bool is_permanent = reason == MQTT_BAD_CREDENTIALS || reason == MQTT_NOT_AUTHORIZED ||
                        reason == MQTT_TOPIC_NAME_INVALID;
    return is_permanent ? CONNACK_NOT_AUTHORIZED : CONNACK_UNAVAILABLE;
}

/* Writes a failed CONNACK or a DISCONNECT of version 5. The text is omitted if it does not fit. */
static void put_last_packet(const struct mqtt_session *session, enum mqtt_reason reason,
                            struct span why, struct writer *writer)
{
    uint8_t copy[TEXT_BYTES_MAX];
    why = mqtt_message_clean_text(why, copy);
    bool is_connack = session->state != MQTT_OPEN;
    size_t fixed = is_connack ? 2 : 1, properties = why.bytes == 0 ? 0 : 3 + why.bytes;
    if (mqtt_packet_bytes(fixed + mqtt_packet_varint_bytes(properties) + properties) >
        session->packet_bytes_max)
        properties = 0;
    mqtt_packet_put_header(writer, is_connack ? MQTT_CONNACK : MQTT_DISCONNECT,
                           fixed + mqtt_packet_varint_bytes(properties) + properties);
    if (is_connack)
        writer_u8(writer, 0);
    writer_u8(writer, (uint8_t)reason);
    mqtt_packet_put_varint(writer, properties);
    if (properties > 0)
        mqtt_packet_put_property(writer,
                                 &(struct mqtt_property){.id = MQTT_REASON_STRING, .value = why});
}

void mqtt_output_trace(struct mqtt_session *session, const char *event, struct span path,
                       const char *reason, const char *why)
{
    struct trace_row row = {
        .event = span_text(event), .reason = span_text(reason), .detail = span_text(why)};
    if (path.bytes <= PATH_BYTES_MAX)
        row.path = path;
    if (session->context->trace != NULL)
        session->context->trace(session, &row);
}

/* The core ignores this if it has ended the connection itself, as it has while connecting. */
static void trace_end(struct mqtt_session *session, enum mqtt_reason reason, struct span why)
{
    const struct mqtt_context *context = session->context;
    struct trace_row row = {
        .event = span_text(TRACE_DISCONNECTED), .cause = DISCONNECT_REFUSED, .detail = why};
    if (context->trace == NULL || session->state == MQTT_CONNECTING)
        return;
    if (session->state == MQTT_NEW) {
        row.event = span_text(TRACE_LOGIN_REFUSED);
        row.reason = span_text(error_name(ERROR_INVALID_MESSAGE));
        row.transport = span_text("mqtt");
        if (context->connecting.bytes <= SESSION_NAME_BYTES_MAX)
            row.name = context->connecting;
    } else if (reason == MQTT_KEEP_ALIVE_TIMEOUT) {
        row.cause = DISCONNECT_KEEPALIVE_TIMEOUT;
    } else if (reason == MQTT_PACKET_TOO_LARGE) {
        row.cause = CLOSE_REASON_MESSAGE_TOO_LARGE;
    } else if (reason == MQTT_MALFORMED_PACKET || reason == MQTT_PROTOCOL_ERROR) {
        row.cause = CLOSE_REASON_INVALID_MESSAGE;
    }
    context->trace(session, &row);
}

/* Returns whether the client should simply connect again. Every client does so after a closed
 * connection, but libmosquitto 2.0.11 ends its loop at any DISCONNECT, and mosquitto_sub exits at
 * any CONNACK that refuses it. */
static bool is_transient(const struct mqtt_session *session, enum mqtt_reason reason)
{
    return reason == MQTT_UNSPECIFIED_ERROR || reason == MQTT_SERVER_UNAVAILABLE ||
           reason == MQTT_SERVER_BUSY || reason == MQTT_SERVER_SHUTTING_DOWN ||
           reason == MQTT_USE_ANOTHER_SERVER ||
           (reason == MQTT_QUOTA_EXCEEDED && session->state == MQTT_CONNECTING);
}

void mqtt_output_end(struct mqtt_session *session, enum mqtt_reason reason, struct span why)
{
    struct mqtt_context *context = session->context;
    if (session->state == MQTT_ENDED)
        return;
    struct writer writer = mqtt_output_begin(&context->to_client, 16 + why.bytes);
    bool has_version = session->version != 0 || reason == MQTT_UNSUPPORTED_VERSION;
    bool has_packet = !session->settings.closes_silently || !is_transient(session, reason);
    if (has_packet && session->version == MQTT_V5) {
        put_last_packet(session, reason, why, &writer);
    } else if (has_packet && session->state != MQTT_OPEN && has_version &&
               connack_code_of(reason) != CONNACK_NONE) {
        mqtt_packet_put_header(&writer, MQTT_CONNACK, 2);
        mqtt_packet_put_u16(&writer, (uint16_t)connack_code_of(reason));
    }
    mqtt_output_commit(&context->to_client, &writer);
    trace_end(session, reason, why);
    context->counters[MQTT_COUNT_REFUSED] += session->state != MQTT_OPEN;
    session->state = MQTT_ENDED;
}

void mqtt_output_fail(struct mqtt_session *session, enum mqtt_reason reason, const char *why)
{
    struct mqtt_context *context = session->context;
    if (session->state == MQTT_ENDED)
        return;
    context->counters[MQTT_COUNT_INVALID]++;
    if (context->report != NULL)
        context->report(session, MQTT_INCIDENT_CLOSED, reason, span_text(why));
    mqtt_output_end(session, reason, span_text(why));
}
