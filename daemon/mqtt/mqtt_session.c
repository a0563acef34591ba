/* (M1) Packets take effect in order. While the session waits for the core, they stay in `input`.
 * (M2) The core holds a bounded amount of a session's messages: a PING follows each BARRIER_BYTES,
 *      and input waits while more than WINDOW_BYTES are not confirmed by a PONG. A client that the
 *      core slows down is therefore slowed down by TCP, even at QoS 0.
 * (M3) A PUBLISH waits for the SUBACK of every earlier SUBSCRIBE. Until then other nodes may not
 *      know the subscription, and would drop a reply to the message. The driver limits the wait. */
#include "daemon/mqtt/mqtt_session.h"

#include "daemon/mqtt/mqtt_inbound.h"
#include "daemon/mqtt/mqtt_login.h"
#include "daemon/mqtt/mqtt_outbound.h"
#include "daemon/mqtt/mqtt_output.h"
#include "daemon/mqtt/mqtt_read_ahead.h"
#include "daemon/mqtt/mqtt_subscribe.h"
#include "proto/client.h"
#include "proto/command.h"

#include <stdlib.h>

#include "daemon/mqtt/mqtt_calls.h"
#include "daemon/mqtt/mqtt_requests.h"

enum {
    BARRIER_BYTES = 64 * 1024,
    WINDOW_BYTES = 4 * BARRIER_BYTES,
    PENDING_FILTERS_MAX = 1024,
    WAITING_BYTES_MAX = 256, /* of the pings and the DISCONNECT of a client that awaits CONNACK */
    GRANT_MESSAGES = 2048,   /* of 1 MiB each, they use half of the byte credit */
};

struct mqtt_session *mqtt_session_new(struct mqtt_context *context, struct session_id random)
{
    struct mqtt_session *session = malloc(sizeof(*session));
    if (session != NULL)
        *session = (struct mqtt_session){.context = context,
                                         .settings = context->settings,
                                         .packet_bytes_max = UINT32_MAX,
                                         .random = random};
    return session;
}

static void free_input(struct mqtt_session *session)
{
    session->context->buffered_bytes -= session->input.capacity;
    bytebuf_clear(&session->input);
}

void mqtt_session_destroy(struct mqtt_session **session)
{
    struct mqtt_session *self = *session;
    if (self == NULL)
        return;
    if (self->state == MQTT_CONNECTING) /* the client gave up before its CONNACK */
        self->context->counters[MQTT_COUNT_REFUSED]++;
    free_input(self);
    mqtt_read_ahead_clear(self);
    free(self->replies.ring);
    free(self->qos2_ids);
    mqtt_aliases_clear(&self->aliases_in);
    mqtt_aliases_clear(&self->aliases_out);
    mqtt_subscribe_clear(self);
    mqtt_calls_clear(self);
    free(self);
    *session = NULL;
}

void mqtt_session_clear_context(struct mqtt_context *context)
{
    bytebuf_clear(&context->to_client);
    bytebuf_clear(&context->to_core);
    bytebuf_clear(&context->scratch);
    for (size_t i = 0; i < sizeof(context->caches) / sizeof(context->caches[0]); i++) {
        bytebuf_clear(&context->caches[i].packets);
        context->caches[i].content = 0;
    }
}

bool mqtt_session_wants_input(const struct mqtt_session *session)
{
    if (session->state != MQTT_OPEN)
        return session->state == MQTT_NEW;
    return !session->is_held &&
           session->replies.end - session->replies.first <= session->settings.receive_max &&
           session->pending_filters <= PENDING_FILTERS_MAX &&
           session->sent_bytes - session->processed_bytes <= WINDOW_BYTES;
}

bool mqtt_session_is_only_waiting(const struct mqtt_session *session)
{
    struct span rest = span_of(session->input.data, session->input.bytes);
    if (session->state != MQTT_CONNECTING || rest.bytes > WAITING_BYTES_MAX)
        return false;
    while (rest.bytes > 0) {
        struct mqtt_packet packet;
        if (mqtt_packet_next(rest, &packet) != MQTT_FRAMING_COMPLETE ||
            (packet.type != MQTT_PINGREQ && packet.type != MQTT_DISCONNECT))
            return false;
        rest = span_of(rest.data + packet.bytes, rest.bytes - packet.bytes);
    }
    return true;
}

/* Completes the outputs of a call. If either has a gap for lack of memory, both are dropped, which
 * to the client and the core is a lost connection. */
static void finish_call(struct mqtt_session *session)
{
    struct mqtt_context *context = session->context;
    mqtt_output_flush_acks(session);
    if (session->state == MQTT_OPEN &&
        session->sent_bytes - session->barrier_bytes >= BARRIER_BYTES) {
        uint64_t correlation = mqtt_output_call(MQTT_CALL_BARRIER, session->sent_bytes);
        session->barrier_bytes = session->sent_bytes;
        (void)mqtt_output_to_core(
            session, &(struct mqtt_native){.kind = KIND_PING, .correlation = correlation});
    }
    if (!context->to_client.has_failed && !context->to_core.has_failed)
        return;
    context->to_client.has_failed = context->to_core.has_failed = false;
    context->to_client.bytes = context->to_core.bytes = 0;
    session->state = MQTT_ENDED;
}

void mqtt_session_close(struct mqtt_session *session, enum mqtt_reason reason, const char *why)
{
    session->context->counters[MQTT_COUNT_TIMEOUTS] += reason == MQTT_KEEP_ALIVE_TIMEOUT;
    mqtt_output_end(session, reason, span_text(why));
    finish_call(session);
}

void mqtt_session_publish_stats(struct mqtt_session *session)
{
    if (session->has_stats && session->state == MQTT_OPEN)
        mqtt_subscribe_check_stats(session, MQTT_CALL_STATS);
    finish_call(session);
}

void mqtt_session_keep_alive(struct mqtt_session *session)
{
    if (session->state == MQTT_OPEN)
        (void)mqtt_output_to_core(session, &(struct mqtt_native){.kind = KIND_PONG});
    finish_call(session);
}

void mqtt_session_confirm_input(struct mqtt_session *session)
{
    (void)mqtt_output_to_core(
        session, &(struct mqtt_native){.kind = KIND_PONG, .correlation = session->input_ping});
    session->input_ping = 0;
    finish_call(session);
}

void mqtt_session_read_ahead(struct mqtt_session *session)
{
    if (session->state == MQTT_OPEN && !mqtt_session_wants_input(session))
        mqtt_read_ahead_begin(session);
    finish_call(session);
}

void mqtt_session_answer_unread_ping(struct mqtt_session *session)
{
    mqtt_output_pingresp(session);
    finish_call(session);
}

/* ---- from the client ---- */

static void handle_ack(struct mqtt_session *session, const struct mqtt_packet *packet)
{
    struct mqtt_ack ack;
    enum mqtt_reason reason = mqtt_packet_decode_ack(packet, session->version, &ack);
    if (reason != MQTT_SUCCESS)
        mqtt_output_fail(session, reason, "invalid PUBACK, PUBREC, PUBREL or PUBCOMP");
    else if (packet->type == MQTT_PUBREL)
        mqtt_inbound_on_pubrel(session, ack);
    else
        mqtt_outbound_on_ack(session, (enum mqtt_type)packet->type, ack);
}

static void handle_ping(struct mqtt_session *session, const struct mqtt_packet *packet)
{
    if (packet->body.bytes > 0) {
        mqtt_output_fail(session, MQTT_MALFORMED_PACKET, "invalid PINGREQ");
        return;
    }
    if (!mqtt_read_ahead_take_ping(session))
        mqtt_output_pingresp(session);
    /* An empty ACK tells the core that clients can reach it; see
     * mesh/durable/recovery/isolation.h. */
    (void)mqtt_output_to_core(session, &(struct mqtt_native){.kind = KIND_ACK});
}

static void handle_packet(struct mqtt_session *session, const struct mqtt_packet *packet)
{
    if (!mqtt_packet_has_valid_header(packet, session->version) || packet->type == 0) {
        mqtt_output_fail(session, MQTT_MALFORMED_PACKET, "invalid fixed header");
        return;
    }
    switch (packet->type) {
    case MQTT_PUBLISH:
        mqtt_inbound_on_publish(session, packet);
        break;
    case MQTT_PUBACK:
    case MQTT_PUBREC:
    case MQTT_PUBREL:
    case MQTT_PUBCOMP:
        handle_ack(session, packet);
        break;
    case MQTT_SUBSCRIBE:
    case MQTT_UNSUBSCRIBE:
        mqtt_subscribe_on_packet(session, packet);
        break;
    case MQTT_PINGREQ:
        handle_ping(session, packet);
        break;
    case MQTT_DISCONNECT:
        mqtt_login_on_disconnect(session, packet);
        break;
    default:
        mqtt_output_fail(session, MQTT_PROTOCOL_ERROR,
                         "a second CONNECT, AUTH, or a packet that only servers send");
        break;
    }
}

/* Checks as much of a header as has arrived, so that nothing invalid or oversized is buffered. */
static bool admit_packet(struct mqtt_session *session, const struct mqtt_packet *packet,
                         enum mqtt_framing framing, struct span input)
{
    bool is_first = session->state == MQTT_NEW;
    /* A TLS record begins with 0x16 0x03, which reads as a CONNECT with invalid flags. */
    bool is_tls = is_first && input.bytes >= 2 && input.data[0] == 0x16 && input.data[1] == 3;
    if (is_tls || (is_first && packet->type != MQTT_CONNECT))
        mqtt_output_fail(session, MQTT_PROTOCOL_ERROR,
                         "the first packet is not CONNECT; TLS and WebSocket have their own ports");
    else if (framing == MQTT_FRAMING_INVALID)
        mqtt_output_fail(session, MQTT_MALFORMED_PACKET, "invalid remaining length");
    else if (packet->bytes <=
             (is_first ? MQTT_CONNECT_BYTES_MAX : session->settings.packet_bytes_max))
        return framing == MQTT_FRAMING_COMPLETE;
    else if (packet->type == MQTT_PUBLISH && session->version != MQTT_V5)
        mqtt_inbound_on_oversized(session, packet, input);
    else
        mqtt_output_fail(session, MQTT_PACKET_TOO_LARGE,
                         is_first ? "CONNECT exceeds 128 KiB"
                                  : "a packet exceeds messages.max_bytes, less 8 KiB");
    return false;
}

/* Handles a run of PUBACKs without a reason code, which is most of what a busy subscriber sends.
 * Returns the rest. */
static struct span handle_plain_acks(struct mqtt_session *session, struct span input)
{
    enum { BYTES = 4 };
    while (input.bytes >= BYTES && input.data[0] == MQTT_PUBACK << 4 && input.data[1] == 2 &&
           (input.data[2] | input.data[3]) != 0 && mqtt_session_wants_input(session)) {
        const struct mqtt_ack ack = {.id = (uint16_t)(input.data[2] << 8 | input.data[3])};
        mqtt_outbound_on_ack(session, MQTT_PUBACK, ack);
        input = span_of(input.data + BYTES, input.bytes - BYTES);
    }
    return input;
}

/* A connection that is being taken over has no time to wait. */
static bool must_hold(const struct mqtt_session *session, const struct mqtt_packet *packet)
{
    return packet->type == MQTT_PUBLISH && session->input_ping == 0 &&
           mqtt_subscribe_is_awaited(session);
}

/* Handles complete packets until the session must wait. Returns the rest. */
static struct span handle_packets(struct mqtt_session *session, struct span input)
{
    if (session->oversized.left_bytes > 0 && session->state == MQTT_OPEN)
        input = mqtt_inbound_skip(session, input);
    while (input.bytes > 0 && mqtt_session_wants_input(session)) {
        struct mqtt_packet packet;
        enum mqtt_framing framing = mqtt_packet_next(input, &packet);
        if (!admit_packet(session, &packet, framing, input)) {
            if (session->oversized.left_bytes == 0)
                break;
            input = mqtt_inbound_skip(session, input);
            continue;
        }
        if (session->requests != NULL && must_hold(session, &packet)) {
            session->is_held = true;
            break;
        }
        if (session->state == MQTT_NEW)
            mqtt_login_on_connect(session, &packet);
        else
            handle_packet(session, &packet);
        input = span_of(input.data + packet.bytes, input.bytes - packet.bytes);
        if (packet.type == MQTT_PUBACK)
            input = handle_plain_acks(session, input);
    }
    return input;
}

static void buffer_input(struct mqtt_session *session, struct span bytes)
{
    size_t capacity = session->input.capacity;
    if (session->state == MQTT_ENDED)
        return;
    bytebuf_append(&session->input, bytes.data, bytes.bytes);
    session->context->buffered_bytes += session->input.capacity - capacity;
    if (session->input.has_failed)
        mqtt_output_end(session, MQTT_SERVER_BUSY, span_text("out of memory"));
}

static void handle_buffered(struct mqtt_session *session)
{
    struct bytebuf *input = &session->input;
    if (input->bytes == 0)
        return;
    session->is_held = false;
    struct span rest = handle_packets(session, span_of(input->data, input->bytes));
    if (rest.bytes == 0) {
        free_input(session);
    } else if (rest.bytes < input->bytes) {
        memmove(input->data, rest.data, rest.bytes);
        input->bytes = rest.bytes;
    }
}

static inline void handle_input(struct mqtt_session *session, struct span bytes)
{
    bool is_direct = session->input.bytes == 0;
    struct span rest = is_direct ? handle_packets(session, bytes) : bytes;
    if (rest.bytes > 0)
        buffer_input(session, rest);
    if (!is_direct)
        handle_buffered(session);
}

void mqtt_session_from_client(struct mqtt_session *session, struct span bytes)
{
    if (session->read_ahead != NULL)
        mqtt_read_ahead_push(session, bytes);
    else
        handle_input(session, bytes);
    finish_call(session);
}

/* Handles the input that has waited, until the session must wait again. */
static inline void resume_input(struct mqtt_session *session)
{
    handle_buffered(session);
    while (session->read_ahead != NULL && mqtt_session_wants_input(session)) {
        struct span piece = mqtt_read_ahead_front(session);
        if (piece.bytes == 0) {
            mqtt_read_ahead_clear(session);
            return;
        }
        handle_input(session, piece);
        mqtt_read_ahead_pop(session);
    }
}

static void release_hold(struct mqtt_session *session)
{
    if (!session->is_held)
        return;
    session->overdue_serials = UINT64_MAX; /* includes the SUBSCRIBE packets in `input` */
    resume_input(session);
    session->overdue_serials = session->filter_serials;
}

void mqtt_session_release_hold(struct mqtt_session *session)
{
    release_hold(session);
    finish_call(session);
}

/* ---- from the core ---- */

/* The credit is unlimited: the core stops sending when the driver does not take its frames. */
static void grant_credit(struct mqtt_session *session)
{
    const struct client_grant grant = {.received_seq = session->received_seq,
                                       .messages_limit = UINT32_MAX,
                                       .bytes_limit = UINT32_MAX};
    (void)mqtt_output_to_core(session, &(struct mqtt_native){.kind = KIND_CREDIT,
                                                             .schema = &client_grant_schema,
                                                             .fields = &grant});
}

static struct client_error outcome_of(const struct message *message)
{
    struct client_error error = {.code = ERROR_OK};
    struct result result;
    if (message->kind == KIND_ERROR &&
        schema_decode(&client_error_schema, message->fields, &error) != ERROR_OK)
        return (struct client_error){.code = ERROR_INTERNAL};
    if (message->kind == KIND_RESULT)
        error.code = schema_decode(&result_schema, message->fields, &result) == ERROR_OK
                         ? result.code
                         : ERROR_INTERNAL;
    return error;
}

static void handle_answer(struct mqtt_session *session, const struct message *message)
{
    enum { CALL_MASK = (1 << MQTT_CALL_BITS) - 1 };
    uint64_t correlation = message->correlation;
    if ((correlation & CALL_MASK) == MQTT_CALL_HANDLER) /* the refusal is that of its PUBLISH */
        correlation = mqtt_calls_on_refusal(session, correlation);
    uint64_t serial = correlation >> MQTT_CALL_BITS;
    struct client_error outcome = outcome_of(message);
    enum error code = (enum error)outcome.code;
    switch (correlation & CALL_MASK) {
    case MQTT_CALL_QOS0:
        if (code != ERROR_OK)
            mqtt_inbound_on_loss(session, code, outcome.text);
        break;
    case MQTT_CALL_REPLY:
        mqtt_inbound_on_answer(session, serial, code, outcome.text);
        break;
    case MQTT_CALL_FILTER:
        if (mqtt_subscribe_refusal_closes(code)) /* what has waited must not be lost for that */
            release_hold(session);
        mqtt_subscribe_on_answer(session, serial, code);
        break;
    case MQTT_CALL_STATS:
        if (code == ERROR_OK)
            mqtt_subscribe_send_stats(session, false);
        break;
    case MQTT_CALL_BARRIER:
        session->processed_bytes = serial;
        break;
    default:
        break;
    }
}

/* Handles a message of an open session. Returns whether its translation may be cached. */
static bool handle_message(struct mqtt_session *session, const struct message *message)
{
    switch (message->kind) {
    case KIND_DELIVER:
        return mqtt_outbound_on_deliver(session, message);
    case KIND_UPDATE:
        mqtt_outbound_on_update(session, message);
        return true;
    case KIND_MISSED:
        mqtt_outbound_on_missed(session, message);
        return false;
    case KIND_EMITTED:
    case KIND_DONE:
    case KIND_ERROR:
    case KIND_RESULT:
    case KIND_PONG:
        handle_answer(session, message);
        return false;
    case KIND_REQUEST:
        mqtt_requests_on_request(session, message);
        return false;
    case KIND_RESPONSE:
        mqtt_calls_on_response(session, message);
        return false;
    case KIND_SUBSCRIPTIONS:
        mqtt_subscribe_on_resumed(session, message);
        return false;
    case KIND_PING:
        if ((message->correlation & CLIENT_PING_AFTER_INPUT) != 0)
            session->input_ping = message->correlation;
        else
            (void)mqtt_output_to_core(
                session,
                &(struct mqtt_native){.kind = KIND_PONG, .correlation = message->correlation});
        return false;
    case KIND_GOODBYE:
        mqtt_login_on_goodbye(session, message);
        return false;
    default:
        return false;
    }
}

static void handle_handshake(struct mqtt_session *session, const struct message *message)
{
    if (message->kind == KIND_WELCOME)
        mqtt_login_on_welcome(session, message);
    else if (message->kind == KIND_REFUSED)
        mqtt_login_on_refused(session, message);
    else if (message->kind == KIND_GOODBYE)
        mqtt_login_on_goodbye(session, message);
    if (session->state == MQTT_OPEN)
        grant_credit(session);
}

/* Returns whether the frame's translation may be cached. */
static bool handle_frame(struct mqtt_session *session, struct span frame)
{
    struct reader reader;
    struct message message;
    enum error error;
    bool is_common = true;
    reader_init(&reader, frame);
    (void)reader_take(&reader, ENVELOPE_CLIENT_BYTES);
    while (session->state != MQTT_ENDED && message_next(&reader, &message, &error)) {
        session->received_seq += kind_is_numbered(message.kind);
        if (session->state == MQTT_OPEN) {
            is_common &= handle_message(session, &message);
        } else {
            is_common = false;
            handle_handshake(session, &message);
        }
    }
    return is_common;
}

/* Translates a frame that other sessions get too, or copies its translation. */
static void handle_shared_frame(struct mqtt_session *session, struct span frame, uint64_t content)
{
    struct mqtt_context *context = session->context;
    struct mqtt_cache *cache = &context->caches[session->version == MQTT_V5];
    struct bytebuf *packets = &context->to_client;
    uint64_t *counters = context->counters;
    if (cache->content == content && cache->packets.bytes <= session->packet_bytes_max) {
        bytebuf_append(packets, cache->packets.data, cache->packets.bytes);
        session->received_seq += cache->messages;
        counters[MQTT_COUNT_SENT] += cache->publishes;
        return;
    }
    size_t from = packets->bytes;
    uint64_t received_seq = session->received_seq, sent = counters[MQTT_COUNT_SENT];
    uint64_t skipped = counters[MQTT_COUNT_OVERSIZED] + counters[MQTT_COUNT_WITHHELD];
    if (!handle_frame(session, frame) ||
        counters[MQTT_COUNT_OVERSIZED] + counters[MQTT_COUNT_WITHHELD] != skipped ||
        packets->has_failed)
        return;
    bytebuf_reset(&cache->packets);
    if (packets->bytes > from)
        bytebuf_append(&cache->packets, packets->data + from, packets->bytes - from);
    cache->content = cache->packets.has_failed ? 0 : content;
    cache->messages = (uint32_t)(session->received_seq - received_seq);
    cache->publishes = (uint32_t)(counters[MQTT_COUNT_SENT] - sent);
}

void mqtt_session_from_core(struct mqtt_session *session, struct span frame, uint64_t content)
{
    uint64_t grants = session->received_seq / GRANT_MESSAGES;
    if (content != 0 && session->state == MQTT_OPEN && mqtt_outbound_is_plain(session))
        handle_shared_frame(session, frame, content);
    else
        (void)handle_frame(session, frame);
    if (session->state == MQTT_OPEN && (session->received_seq / GRANT_MESSAGES != grants ||
                                        frame.bytes > CLIENT_MESSAGE_BYTES_MAX))
        grant_credit(session);
    resume_input(session);
    finish_call(session);
}
