#include "daemon/mqtt/mqtt_inbound.h"

#include "daemon/mqtt/mqtt_calls.h"
#include "daemon/mqtt/mqtt_message.h"
#include "daemon/mqtt/mqtt_output.h"
#include "daemon/mqtt/mqtt_requests.h"
#include "daemon/mqtt/mqtt_topic.h"
#include "proto/selector.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    RING_CAPACITY_MIN = 4,
    QOS2_IDS_BYTES = (UINT16_MAX + 1) / 8,
    PUBLISH_HEAD_BYTES_MAX = MQTT_HEADER_BYTES_MAX + 2 + UINT16_MAX + 2, /* topic and identifier */
};

struct mqtt_reply {
    uint16_t id;
    uint8_t reason;
    uint8_t type : 4;
    uint8_t is_ready : 1;
};

/* ---- packet identifiers of QoS 2 ---- */

static bool is_unreleased(const struct mqtt_session *session, uint16_t id)
{
    return session->qos2_ids != NULL && (session->qos2_ids[id / 8] >> id % 8 & 1) != 0;
}

/* Returns false without memory. */
static bool add_unreleased(struct mqtt_session *session, uint16_t id)
{
    if (session->qos2_ids == NULL)
        session->qos2_ids = calloc(1, QOS2_IDS_BYTES);
    if (session->qos2_ids == NULL)
        return false;
    session->qos2_ids[id / 8] |= (uint8_t)(1 << id % 8);
    session->unreleased++;
    return true;
}

/* Returns whether the identifier was unreleased. */
static bool remove_unreleased(struct mqtt_session *session, uint16_t id)
{
    if (!is_unreleased(session, id))
        return false;
    session->qos2_ids[id / 8] &= (uint8_t) ~(1 << id % 8);
    if (--session->unreleased == 0) {
        free(session->qos2_ids);
        session->qos2_ids = NULL;
    }
    return true;
}

/* ---- replies ---- */

static struct mqtt_reply *reply_at(const struct mqtt_replies *replies, uint32_t serial)
{
    return &replies->ring[serial & (replies->capacity - 1)];
}

static __attribute__((noinline)) bool grow_ring(struct mqtt_replies *replies)
{
    struct mqtt_replies grown = *replies;
    grown.capacity = replies->capacity == 0 ? RING_CAPACITY_MIN : 2 * replies->capacity;
    grown.ring = calloc(grown.capacity, sizeof(*grown.ring));
    if (grown.ring == NULL)
        return false;
    for (uint32_t serial = replies->first; serial != replies->end; serial++)
        *reply_at(&grown, serial) = *reply_at(replies, serial);
    free(replies->ring);
    *replies = grown;
    return true;
}

/* Returns the correlation of the new reply; 0 after it has ended the session. */
static uint64_t add_reply(struct mqtt_session *session, struct mqtt_reply reply)
{
    struct mqtt_replies *replies = &session->replies;
    if (replies->end - replies->first == replies->capacity && !grow_ring(replies)) {
        mqtt_output_end(session, MQTT_SERVER_BUSY, span_text("out of memory"));
        return 0;
    }
    *reply_at(replies, replies->end) = reply;
    return mqtt_output_call(MQTT_CALL_REPLY, replies->end++);
}

/* Completes a reply, and sends all that no earlier one holds up. */
static inline void complete_reply(struct mqtt_session *session, uint32_t serial,
                                  enum mqtt_reason reason)
{
    struct mqtt_replies *replies = &session->replies;
    reply_at(replies, serial)->is_ready = true;
    if (reason != MQTT_SUCCESS)
        reply_at(replies, serial)->reason = (uint8_t)reason;
    while (replies->first != replies->end && reply_at(replies, replies->first)->is_ready) {
        struct mqtt_reply reply = *reply_at(replies, replies->first++);
        /* A refusal ends a QoS 2 exchange [MQTT-4.3.3-9]. */
        if (reply.type == MQTT_PUBREC && reply.reason != MQTT_SUCCESS)
            (void)remove_unreleased(session, reply.id);
        mqtt_output_ack(session, (enum mqtt_type)reply.type,
                        (struct mqtt_ack){.id = reply.id, .reason = reply.reason});
    }
}

/* ---- PUBLISH ---- */

static void report_rejection(struct mqtt_session *session, enum mqtt_reason reason, struct span why)
{
    struct mqtt_context *context = session->context;
    context->counters[MQTT_COUNT_REJECTED]++;
    if (context->report != NULL)
        context->report(session, MQTT_INCIDENT_REJECTED, reason, why);
}

/* Assigns or looks up the topic alias. Returns false after it has ended the session. */
static bool resolve_alias(struct mqtt_session *session, struct mqtt_publish *publish)
{
    struct mqtt_aliases *aliases = &session->aliases_in;
    uint16_t alias = (uint16_t)mqtt_packet_number(&publish->properties, MQTT_TOPIC_ALIAS, 0);
    /* One byte over the limit of a path is enough to refuse the name again. */
    struct span stored =
        span_of(publish->topic.data,
                publish->topic.bytes > PATH_BYTES_MAX ? PATH_BYTES_MAX + 1 : publish->topic.bytes);
    if (alias == 0 || alias > aliases->max)
        mqtt_output_fail(session, MQTT_TOPIC_ALIAS_INVALID,
                         "a topic alias is 0 or above Topic Alias Maximum (mqtt.aliases_max)");
    else if (stored.bytes == 0)
        publish->topic = mqtt_aliases_get(aliases, alias);
    else if (!mqtt_aliases_set(aliases, alias, stored))
        mqtt_output_end(session, MQTT_SERVER_BUSY, span_text("out of memory"));
    return session->state != MQTT_ENDED;
}

/* Returns as add_reply does. Some clients, such as MQTT.js, ignore Receive Maximum. That is safe
 * at QoS 1, because a client is not read while many replies are pending. A QoS 2 exchange stays
 * open until its PUBREL is read, so a pause cannot limit those. */
static inline uint64_t begin_exchange(struct mqtt_session *session,
                                      const struct mqtt_publish *publish)
{
    bool is_counted =
        session->version == MQTT_V5 && publish->qos == 2 && !is_unreleased(session, publish->id);
    if (is_counted && session->unreleased >= session->settings.receive_max) {
        mqtt_output_fail(session, MQTT_RECEIVE_MAX_EXCEEDED,
                         "more open QoS 2 publishes than Receive Maximum (mqtt.receive_max)");
        return 0;
    }
    if (is_counted && !add_unreleased(session, publish->id)) {
        mqtt_output_end(session, MQTT_SERVER_BUSY, span_text("out of memory"));
        return 0;
    }
    return add_reply(session,
                     (struct mqtt_reply){.id = publish->id,
                                         .type = publish->qos == 1 ? MQTT_PUBACK : MQTT_PUBREC});
}

static const char *explain_refusal(enum mqtt_reason reason)
{
    if (reason == MQTT_NOT_AUTHORIZED)
        return "clients may not publish under $SYS, except to " EMIT_BRIDGE_STATES;
    if (reason == MQTT_TOPIC_NAME_INVALID)
        return "a topic name exceeds 1,024 bytes, or 255 per level";
    return "the properties exceed 32 KiB, or 3 KiB if retained, or the message messages.max_bytes";
}

static __attribute__((noinline)) void refuse_publish(struct mqtt_session *session,
                                                     const struct mqtt_publish *publish,
                                                     enum mqtt_reason reason, const char *why)
{
    report_rejection(session, reason, span_text(why));
    mqtt_output_trace(session, TRACE_PUBLISH_REFUSED, publish->topic, "INVALID_ARGUMENT", why);
    if (publish->qos > 0)
        complete_reply(session, session->replies.end - 1, reason);
}

static bool is_call(const struct mqtt_session *session, const struct mqtt_publish *publish,
                    struct span path)
{
    return mqtt_packet_has(&publish->properties, MQTT_RESPONSE_TOPIC) &&

           selector_list_matches(session->context->call_selectors, path);
}

/* Handles a PUBLISH that is a call or an answer. Its acknowledgement does not wait for the handler,
 * which would delay those of all later packets. It waits for the reply to an empty ACK, which
 * follows a refusal of the call. */
static __attribute__((noinline)) void pass_request_reply(struct mqtt_session *session,
                                                         const struct mqtt_publish *publish,
                                                         const struct emit *emit)
{
    bool is_repeat = publish->qos == 2 && is_unreleased(session, publish->id);
    bool is_answer = mqtt_requests_is_answer(session, emit->path);
    uint64_t reply = publish->qos > 0 ? begin_exchange(session, publish) : MQTT_CALL_QOS0;
    const char *why = NULL;
    if (reply == 0)
        return;
    session->context->counters[MQTT_COUNT_RECEIVED]++;
    if (!is_repeat)
        why = is_answer ? mqtt_requests_on_answer(session, emit, publish->payload)
                        : mqtt_calls_begin(session, emit, publish, reply);
    if (why != NULL)
        refuse_publish(session, publish,
                       is_answer ? MQTT_IMPLEMENTATION_ERROR : MQTT_QUOTA_EXCEEDED, why);
    else if (publish->qos > 0)
        (void)mqtt_output_to_core(
            session,
            &(struct mqtt_native){.kind = KIND_ACK, .wants_answer = true, .correlation = reply});
}

static void emit_publish(struct mqtt_session *session, const struct mqtt_publish *publish)
{
    struct mqtt_topic_buffer buffer __attribute__((uninitialized));
    struct emit emit;
    enum mqtt_reason reason = mqtt_message_to_emit(publish, session->settings.payloads,
                                                   &session->context->scratch, &emit);
    enum mqtt_topic_result result = mqtt_topic_to_path(publish->topic, &buffer, &emit.path);
    if (result == MQTT_TOPIC_INVALID || reason == MQTT_PROTOCOL_ERROR) {
        mqtt_output_fail(session, MQTT_PROTOCOL_ERROR,
                         "a topic name or response topic is empty or contains a wildcard");
        return;
    }
    bool is_valid = result == MQTT_TOPIC_OK && reason == MQTT_SUCCESS;
    if (is_valid &&
        (is_call(session, publish, emit.path) || mqtt_requests_is_answer(session, emit.path))) {
        pass_request_reply(session, publish, &emit);
        return;
    }
    const struct mqtt_native message = {
        .kind = KIND_EMIT,
        .wants_answer = publish->qos > 0,
        .correlation = publish->qos > 0 ? begin_exchange(session, publish) : MQTT_CALL_QOS0,
        .schema = &emit_schema,
        .fields = &emit,
        .body = publish->payload,
    };
    if (message.correlation == 0)
        return;
    session->context->counters[MQTT_COUNT_RECEIVED]++;
    emit.key = publish->qos == 2 ? publish->id : 0;
    if (result == MQTT_TOPIC_TOO_LONG)
        reason = MQTT_TOPIC_NAME_INVALID;
    else if (mqtt_topic_is_read_only(emit.path))
        reason = MQTT_NOT_AUTHORIZED;
    else if (reason == MQTT_SUCCESS && !mqtt_output_to_core(session, &message))
        reason = MQTT_QUOTA_EXCEEDED;
    if (reason != MQTT_SUCCESS)
        refuse_publish(session, publish, reason, explain_refusal(reason));
}

void mqtt_inbound_on_publish(struct mqtt_session *session, const struct mqtt_packet *packet)
{
    struct mqtt_publish publish;
    enum mqtt_reason reason = mqtt_packet_decode_publish(packet, session->version, &publish);
    if (reason != MQTT_SUCCESS)
        mqtt_output_fail(session, reason, "invalid PUBLISH");
    else if (mqtt_packet_has(&publish.properties, MQTT_SUBSCRIPTION_ID))
        mqtt_output_fail(session, MQTT_PROTOCOL_ERROR,
                         "a client's PUBLISH has a subscription identifier");
    else if (!mqtt_packet_has(&publish.properties, MQTT_TOPIC_ALIAS) ||
             resolve_alias(session, &publish))
        emit_publish(session, &publish);
}

void mqtt_inbound_on_oversized(struct mqtt_session *session, const struct mqtt_packet *packet,
                               struct span input)
{
    struct mqtt_packet head = *packet;
    struct mqtt_publish publish;
    size_t at = 2;
    if (input.bytes < PUBLISH_HEAD_BYTES_MAX)
        return;
    while (input.data[at - 1] >= 0x80) /* the remaining length, which is valid */
        at++;
    head.body = span_of(input.data + at, PUBLISH_HEAD_BYTES_MAX - at);
    if (!mqtt_packet_has_valid_header(&head, session->version) ||
        mqtt_packet_decode_publish(&head, session->version, &publish) != MQTT_SUCCESS) {
        mqtt_output_fail(session, MQTT_MALFORMED_PACKET, "invalid PUBLISH");
        return;
    }
    /* The topic is known only now; the acknowledgement follows once the rest has been skipped. */
    char why[128];
    snprintf(why, sizeof(why),
             "a PUBLISH of %zu bytes exceeds the limit of %u (messages.max_bytes, less 8 KiB)",
             (size_t)packet->bytes, session->settings.packet_bytes_max);
    report_rejection(session, MQTT_PACKET_TOO_LARGE, span_text(why));
    mqtt_output_trace(session, TRACE_PUBLISH_REFUSED, publish.topic, "INVALID_ARGUMENT", why);
    session->oversized.left_bytes = (uint32_t)packet->bytes;
    session->oversized.id = publish.id;
    session->oversized.qos = publish.qos;
}

struct span mqtt_inbound_skip(struct mqtt_session *session, struct span input)
{
    const struct mqtt_publish publish = {.id = session->oversized.id,
                                         .qos = session->oversized.qos};
    uint32_t *left_bytes = &session->oversized.left_bytes;
    size_t bytes = input.bytes < *left_bytes ? input.bytes : *left_bytes;
    *left_bytes -= (uint32_t)bytes;
    if (*left_bytes == 0 && (publish.qos == 0 || begin_exchange(session, &publish) != 0)) {
        session->context->counters[MQTT_COUNT_RECEIVED]++;
        if (publish.qos > 0)
            complete_reply(session, session->replies.end - 1, MQTT_PACKET_TOO_LARGE);
    }
    return span_of(input.data + bytes, input.bytes - bytes);
}

void mqtt_inbound_on_pubrel(struct mqtt_session *session, struct mqtt_ack ack)
{
    const struct emit_ack release = {.key = ack.id};
    bool is_known = remove_unreleased(session, ack.id);
    /* A resumed session may have identifiers that only the core knows. */
    const struct mqtt_reply reply = {
        .id = ack.id,
        .type = MQTT_PUBCOMP,
        .reason = is_known || session->is_resumed ? MQTT_SUCCESS : MQTT_PACKET_ID_NOT_FOUND,
    };
    const struct mqtt_native message = {.kind = KIND_ACK,
                                        .wants_answer = true,
                                        .correlation = add_reply(session, reply),
                                        .schema = &emit_ack_schema,
                                        .fields = &release};
    if (message.correlation != 0)
        (void)mqtt_output_to_core(session, &message);
}

/* ---- answers ---- */

static enum mqtt_reason reason_of_error(unsigned code)
{
    switch (code) {
    case ERROR_ACCESS_DENIED:
    case ERROR_DENIED:
        return MQTT_NOT_AUTHORIZED;
    case ERROR_INVALID_PATH:
    case ERROR_TOPIC_EXISTS_MISMATCH:
        return MQTT_TOPIC_NAME_INVALID;
    case ERROR_LIMIT_REACHED:
    case ERROR_OVERLOADED:
        return MQTT_QUOTA_EXCEEDED;
    case ERROR_INVALID_ARGUMENT:
    case ERROR_VERSION_MISMATCH:
        return MQTT_IMPLEMENTATION_ERROR;
    default:
        return MQTT_SERVER_BUSY;
    }
}

static bool is_pending(const struct mqtt_replies *replies, uint64_t serial)
{
    return (uint32_t)serial - replies->first < replies->end - replies->first;
}

void mqtt_inbound_on_answer(struct mqtt_session *session, uint64_t serial, enum error code,
                            struct span text)
{
    const struct mqtt_replies *replies = &session->replies;
    if (!is_pending(replies, serial))
        return;
    if (code != ERROR_OK && reply_at(replies, (uint32_t)serial)->type == MQTT_PUBCOMP)
        code = ERROR_OUTCOME_UNKNOWN; /* PUBCOMP cannot report a failure */
    enum mqtt_reason reason = code == ERROR_OK ? MQTT_SUCCESS : reason_of_error(code);
    if (reason != MQTT_SUCCESS)
        report_rejection(session, reason, text);
    if (emit_refusal_closes(code, session->version != MQTT_V5))
        mqtt_output_end(session, reason, text);
    else
        complete_reply(session, (uint32_t)serial, reason);
}

void mqtt_inbound_on_loss(struct mqtt_session *session, enum error code, struct span text)
{
    report_rejection(session, reason_of_error(code), text);
}
