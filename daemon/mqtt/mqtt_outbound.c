#include "daemon/mqtt/mqtt_outbound.h"

#include "daemon/mqtt/mqtt_message.h"
#include "daemon/mqtt/mqtt_output.h"
#include "daemon/mqtt/mqtt_topic.h"
#include "proto/selector.h"

#include <inttypes.h>
#include <stdio.h>

static_assert((int)EMIT_POSITIONS_SPAN <= (int)MQTT_PACKET_IDS, "identifiers must be unique");

enum { NUMBER_PROPERTY_BYTES = 5, MISSED_PROPERTY_BYTES = 32 };

static uint16_t id_of_position(uint64_t position)
{
    return (uint16_t)(1 + (position - 1) % MQTT_PACKET_IDS);
}

/* Returns the latest delivered position that has this identifier; 0: none. */
static uint64_t position_of_id(const struct mqtt_session *session, uint16_t id)
{
    uint64_t top = session->top_position;
    uint64_t top_id = id_of_position(top);
    uint64_t distance = top_id >= id ? top_id - id : top_id + MQTT_PACKET_IDS - id;
    return distance < top ? top - distance : 0;
}

/* ---- PUBLISH ---- */

static void apply_tag(uint64_t tag, const struct emit_delivery *delivery,
                      struct mqtt_publish *publish, struct writer *properties)
{
    uint32_t id = (uint32_t)(tag & MQTT_TAG_ID_MASK);
    publish->retain |= delivery->is_retained && (tag & MQTT_TAG_RETAIN_AS_PUBLISHED) != 0;
    if (id != 0)
        mqtt_packet_put_property(properties,
                                 &(struct mqtt_property){.id = MQTT_SUBSCRIPTION_ID, .number = id});
}

/* Applies the options of the subscriptions that the delivery is for [MQTT-3.3.4-4]. */
static void apply_tags(const struct mqtt_session *session, const struct emit_delivery *delivery,
                       struct mqtt_publish *publish, struct writer *properties)
{
    uint32_t cursor = 0;
    uint64_t tag = 0;
    if (delivery->is_replay || delivery->is_group) {
        apply_tag(delivery->tag, delivery, publish, properties);
        return;
    }
    while (cursor < session->filters.count &&
           (tag = mqtt_filters_next(&session->filters, delivery->path, &cursor)) != 0)
        apply_tag(tag, delivery, publish, properties);
}

/* Replaces the topic by its alias, or assigns the next free one. Aliases are never reassigned,
 * because a client with more topics than aliases would then get none that it knows. */
static void apply_alias(struct mqtt_session *session, struct mqtt_publish *publish,
                        struct writer *properties)
{
    struct mqtt_aliases *aliases = &session->aliases_out;
    struct mqtt_publish aliased = *publish;
    uint16_t known = mqtt_aliases_find(aliases, publish->topic);
    uint16_t alias = known != 0 ? known : (uint16_t)(aliases->count + 1);
    size_t left = properties->left;
    if (known == 0 && aliases->count == aliases->max)
        return;
    mqtt_packet_put_property(properties,
                             &(struct mqtt_property){.id = MQTT_TOPIC_ALIAS, .number = alias});
    aliased.properties.encoded.bytes += left - properties->left;
    if (known != 0)
        aliased.topic = (struct span){0};
    if (mqtt_packet_measure_publish(&aliased, MQTT_V5) <= session->packet_bytes_max &&
        (known != 0 || mqtt_aliases_set(aliases, alias, publish->topic)))
        *publish = aliased;
}

static void add_missed(struct mqtt_session *session, uint64_t count)
{
    if (session->version == MQTT_V5)
        session->missed =
            count < UINT32_MAX - session->missed ? session->missed + (uint32_t)count : UINT32_MAX;
}

/* Reports the messages that the client has missed. The report waits for a later message if it does
 * not fit into this one, or if the client may discard this one as a repeat. */
static void apply_missed(struct mqtt_session *session, struct mqtt_publish *publish,
                         struct writer *properties)
{
    char number[MQTT_MESSAGE_NUMBER_BYTES];
    struct mqtt_publish reporting = *publish;
    struct writer writer = *properties;
    if (publish->qos == 2 && publish->is_duplicate)
        return;
    snprintf(number, sizeof(number), "%" PRIu32, session->missed);
    mqtt_packet_put_property(&writer,
                             &(struct mqtt_property){.id = MQTT_USER_PROPERTY,
                                                     .name = span_text(MQTT_MESSAGE_MISSED),
                                                     .value = span_text(number)});
    reporting.properties.encoded.bytes += properties->left - writer.left;
    if (mqtt_packet_measure_publish(&reporting, MQTT_V5) > session->packet_bytes_max)
        return;
    *publish = reporting;
    *properties = writer;
    session->missed = 0;
}

/* Adds RETAIN and the properties, which point into the scratch buffer. False: out of memory. */
static __attribute__((noinline)) bool apply_options(struct mqtt_session *session,
                                                    const struct emit_delivery *delivery,
                                                    struct span headers, bool is_message,
                                                    struct mqtt_publish *publish)
{
    struct bytebuf *scratch = &session->context->scratch;
    size_t bytes_max = 2 * (delivery->headers.bytes + headers.bytes) + MISSED_PROPERTY_BYTES +
                       ((size_t)session->filters.count + 3) * NUMBER_PROPERTY_BYTES;
    struct writer properties = mqtt_output_begin(scratch, bytes_max);
    apply_tags(session, delivery, publish, &properties);
    if (session->version == MQTT_V5)
        mqtt_message_put_properties(delivery, &properties);
    if (headers.bytes > 0)
        mqtt_message_put_user_properties(headers, &properties);
    publish->properties.encoded = span_of(scratch->data, bytes_max - properties.left);
    if (!properties.is_bad && session->missed > 0 && is_message)
        apply_missed(session, publish, &properties);
    if (!properties.is_bad && session->aliases_out.max > 0)
        apply_alias(session, publish, &properties);
    return !properties.is_bad;
}

/* Returns false if the client cannot receive the message.
 *   headers     of a request or a response; with them, the caller tries again, so nothing is lost
 *   is_message  it is neither of these */
static bool write_publish(struct mqtt_session *session, const struct emit_delivery *delivery,
                          struct span headers, bool is_message, struct span value)
{
    struct mqtt_context *context = session->context;
    char number[MQTT_MESSAGE_NUMBER_BYTES];
    struct mqtt_topic_buffer buffer __attribute__((uninitialized));
    struct mqtt_publish publish = {.payload = mqtt_message_payload(delivery->type, value, number),
                                   .retain = delivery->is_replay};
    if (delivery->position != 0) {
        publish.id = id_of_position(delivery->position);
        publish.qos = delivery->delivery == EMIT_EXACTLY_ONCE ? 2 : 1;
        publish.is_duplicate = delivery->is_redelivery;
    }
    if (!mqtt_topic_of_path(delivery->path, &buffer, &publish.topic))
        return false;
    bool has_options = !mqtt_outbound_is_plain(session) || delivery->headers.bytes > 0 ||
                       delivery->ttl_ms > 0 || delivery->tag != 0 || headers.bytes > 0;
    if (has_options && !apply_options(session, delivery, headers, is_message, &publish)) {
        context->to_client.has_failed = true;
        return true;
    }
    size_t bytes = mqtt_packet_measure_publish(&publish, session->version);
    if (bytes > session->packet_bytes_max) {
        if (headers.bytes > 0)
            return false;
        context->counters[MQTT_COUNT_OVERSIZED]++;
        add_missed(session, is_message);
        mqtt_output_trace(session, TRACE_DROPPED, delivery->path, "too_large",
                          "the message exceeds the client's Maximum Packet Size");
        return false;
    }
    struct writer writer = mqtt_output_begin(&context->to_client, bytes);
    mqtt_packet_encode_publish(&publish, session->version, &writer);
    mqtt_output_commit(&context->to_client, &writer);
    context->counters[MQTT_COUNT_SENT]++;
    return true;
}

bool mqtt_outbound_write(struct mqtt_session *session, const struct emit_delivery *delivery,
                         struct span headers, struct span value)
{
    return (headers.bytes > 0 && write_publish(session, delivery, headers, false, value)) ||
           write_publish(session, delivery, (struct span){0}, false, value);
}

static __attribute__((noinline)) void report_withheld(struct mqtt_session *session,
                                                      struct span path)
{
    struct mqtt_context *context = session->context;
    context->counters[MQTT_COUNT_WITHHELD]++;
    if (context->report != NULL)
        context->report(session, MQTT_INCIDENT_WITHHELD, MQTT_NOT_AUTHORIZED, path);
    mqtt_output_trace(session, TRACE_DROPPED, path, "requests_only",
                      "the topic is in mqtt.requests, where MQTT clients receive only requests");
}

/* A device cannot distinguish a message from a request. Every message passes this point, whichever
 * node accepted it, and also if it was queued or retained before mqtt.requests was set.
 * `flatten` keeps the encoder inline here, although requests and calls use it too. */
__attribute__((flatten)) void mqtt_outbound_publish(struct mqtt_session *session,
                                                    const struct emit_delivery *delivery,
                                                    struct span value)
{
    const struct mqtt_context *context = session->context;
    if (delivery->path.bytes > 0 && context->may_be_request[delivery->path.data[0]] &&
        selector_list_matches(context->request_selectors, delivery->path))
        report_withheld(session, delivery->path);
    else if (write_publish(session, delivery, (struct span){0}, true, value))
        return;
    if (delivery->position != 0)
        mqtt_output_settle(session, delivery->position); /* [MQTT-3.1.2-25] */
}

bool mqtt_outbound_on_deliver(struct mqtt_session *session, const struct message *message)
{
    struct emit_delivery delivery;
    if (schema_decode(&emit_delivery_schema, message->fields, &delivery) != ERROR_OK)
        return false;
    if (delivery.position > session->top_position)
        session->top_position = delivery.position;
    if (delivery.is_stub)
        mqtt_output_ack(session, MQTT_PUBREL,
                        (struct mqtt_ack){.id = id_of_position(delivery.position)});
    else
        mqtt_outbound_publish(session, &delivery, message->body);
    return delivery.position == 0 && !delivery.is_stub;
}

void mqtt_outbound_on_update(struct mqtt_session *session, const struct message *message)
{
    struct topic_update update;
    if (schema_decode(&topic_update_schema, message->fields, &update) != ERROR_OK ||
        update.is_emitted)
        return;
    const struct emit_delivery delivery = {.path = update.path,
                                           .type = update.type,
                                           .is_retained = update.number == 0,
                                           .is_replay = update.is_snapshot && update.number == 0};
    mqtt_outbound_publish(session, &delivery, message->body);
}

void mqtt_outbound_on_missed(struct mqtt_session *session, const struct message *message)
{
    struct topic_missed missed;
    if (schema_decode(&topic_missed_schema, message->fields, &missed) != ERROR_OK)
        return;
    uint64_t count = missed.count > 0 ? missed.count : 1;
    session->context->counters[MQTT_COUNT_MISSED] += count;
    add_missed(session, count);
}

/* ---- acknowledgments ---- */

void mqtt_outbound_on_ack(struct mqtt_session *session, enum mqtt_type type, struct mqtt_ack ack)
{
    const struct emit_ack received = {.position = position_of_id(session, ack.id),
                                      .is_received = true};
    bool is_first_stage = type == MQTT_PUBREC && ack.reason < MQTT_UNSPECIFIED_ERROR;
    if (received.position != 0 && is_first_stage)
        (void)mqtt_output_to_core(session, &(struct mqtt_native){.kind = KIND_ACK,
                                                                 .schema = &emit_ack_schema,
                                                                 .fields = &received});
    else if (received.position != 0)
        mqtt_output_settle(session, received.position); /* also on an error [MQTT-4.4.0-2] */
    else if (is_first_stage && !session->is_resumed) /* otherwise a redelivery may be under way */
        mqtt_output_ack(session, MQTT_PUBREL,
                        (struct mqtt_ack){.id = ack.id, .reason = MQTT_PACKET_ID_NOT_FOUND});
}
