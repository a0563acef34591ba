#include "daemon/mqtt/mqtt_subscribe.h"

#include "daemon/mqtt/mqtt_outbound.h"
#include "daemon/mqtt/mqtt_output.h"
#include "daemon/mqtt/mqtt_topic.h"
#include "proto/command.h"

#include <stdlib.h>

enum {
    FILTERS_MAX = 10000, /* per packet; a session cannot have more subscriptions */
    PENDING = 0x40,      /* marks a code that the core has yet to confirm; no reason code has it */
};

struct mqtt_request {
    struct mqtt_request *next;
    uint64_t first_serial;
    uint32_t count, pending;
    uint16_t id;
    bool is_subscribe, replays_stats;
    uint8_t codes[];
};

/* ---- $SYS ---- */

static bool matches_stats(struct span selector)
{
    for (size_t i = 0; mqtt_topic_is_system(selector) && mqtt_stats_path(i) != NULL; i++) {
        if (mqtt_topic_matches(selector, span_text(mqtt_stats_path(i))))
            return true;
    }
    return false;
}

void mqtt_subscribe_check_stats(struct mqtt_session *session, uint64_t correlation)
{
    /* Like the statistics it requires view_mesh, and the node answers it from its own state. */
    static const struct command members = {.verb = COMMAND_MEMBERS};
    (void)mqtt_output_to_core(session, &(struct mqtt_native){.kind = KIND_COMMAND,
                                                             .wants_answer = true,
                                                             .correlation = correlation,
                                                             .schema = &command_schema,
                                                             .fields = &members});
}

void mqtt_subscribe_send_stats(struct mqtt_session *session, bool is_replay)
{
    session->has_stats = false;
    for (size_t i = 0; mqtt_stats_path(i) != NULL; i++) {
        char text[MQTT_STATS_TEXT_BYTES];
        uint32_t cursor = 0;
        struct emit_delivery delivery = {.path = span_text(mqtt_stats_path(i)),
                                         .type = VALUE_STRING,
                                         .is_retained = true,
                                         .is_replay = is_replay};
        delivery.tag = mqtt_filters_next(&session->filters, delivery.path, &cursor);
        if (delivery.tag == 0)
            continue;
        session->has_stats = true;
        mqtt_outbound_publish(session, &delivery,
                              mqtt_stats_format(&session->context->stats, i, text));
    }
}

/* ---- SUBACK and UNSUBACK ---- */

static void send_reply(struct mqtt_session *session, const struct mqtt_request *request)
{
    struct bytebuf *packets = &session->context->to_client;
    bool is_v5 = session->version == MQTT_V5;
    size_t codes = is_v5 || request->is_subscribe ? request->count : 0;
    size_t body_bytes = (is_v5 ? 3 : 2) + codes;
    if (mqtt_packet_bytes(body_bytes) > session->packet_bytes_max) {
        mqtt_output_fail(session, MQTT_PACKET_TOO_LARGE,
                         "SUBACK or UNSUBACK exceeds the client's Maximum Packet Size");
        return;
    }
    struct writer writer = mqtt_output_begin(packets, mqtt_packet_bytes(body_bytes));
    mqtt_packet_put_header(&writer, request->is_subscribe ? MQTT_SUBACK : MQTT_UNSUBACK,
                           body_bytes);
    mqtt_packet_put_u16(&writer, request->id);
    if (is_v5)
        mqtt_packet_put_varint(&writer, 0);
    for (size_t i = 0; i < codes; i++) {
        bool has_code = is_v5 || request->codes[i] < MQTT_UNSPECIFIED_ERROR;
        writer_u8(&writer, has_code ? request->codes[i] : MQTT_UNSPECIFIED_ERROR);
    }
    mqtt_output_commit(packets, &writer);
    if (request->replays_stats)
        mqtt_subscribe_send_stats(session, true);
}

static void send_replies(struct mqtt_session *session)
{
    while (session->state == MQTT_OPEN && session->requests != NULL &&
           session->requests->pending == 0) {
        struct mqtt_request *request = session->requests;
        session->requests = request->next;
        session->pending_filters -= request->count;
        send_reply(session, request);
        free(request);
    }
}

static uint8_t code_of_error(const struct mqtt_request *request, enum error code)
{
    if (code == ERROR_INVALID_PATH)
        return MQTT_TOPIC_FILTER_INVALID;
    if (!request->is_subscribe && code == ERROR_NO_SUCH_TOPIC)
        return MQTT_NO_SUBSCRIPTION_EXISTED;
    /* A denial too is 0x80, as in 3.1.1, which Paho's conformance suite expects. */
    return request->is_subscribe && code == ERROR_LIMIT_REACHED ? MQTT_QUOTA_EXCEEDED
                                                                : MQTT_UNSPECIFIED_ERROR;
}

void mqtt_subscribe_on_answer(struct mqtt_session *session, uint64_t serial, enum error code)
{
    struct mqtt_request *request = session->requests;
    while (request != NULL && serial - request->first_serial >= request->count)
        request = request->next;
    if (request == NULL || (request->codes[serial - request->first_serial] & PENDING) == 0)
        return;
    if (mqtt_subscribe_refusal_closes(code)) {
        mqtt_output_end(session, MQTT_SERVER_BUSY,
                        span_text("this node cannot confirm the subscription now; connect again"));
        return;
    }
    uint8_t *result = &request->codes[serial - request->first_serial];
    *result = code == ERROR_OK ? *result & (uint8_t)~PENDING : code_of_error(request, code);
    if (code != ERROR_OK)
        mqtt_filters_revert(&session->filters, mqtt_output_call(MQTT_CALL_FILTER, serial));
    request->pending--;
    send_replies(session);
}

bool mqtt_subscribe_is_awaited(const struct mqtt_session *session)
{
    const struct mqtt_request *request = session->requests;
    if (request != NULL && request->first_serial < session->overdue_serials)
        return false;
    while (request != NULL && !request->is_subscribe)
        request = request->next;
    return request != NULL;
}

/* ---- SUBSCRIBE and UNSUBSCRIBE ---- */

/* Returns false after it has ended the session, before any filter has taken effect. */
static bool check_filters(struct mqtt_session *session, struct mqtt_subscribe subscribe)
{
    struct mqtt_topic_buffer buffer;
    struct mqtt_filter filter;
    struct span group, selector;
    if (subscribe.count > FILTERS_MAX)
        mqtt_output_fail(session, MQTT_QUOTA_EXCEEDED, "a packet has more than 10,000 filters");
    while (session->state == MQTT_OPEN && mqtt_packet_next_filter(&subscribe, &filter)) {
        if (mqtt_topic_to_selector(filter.text, &buffer, &group, &selector) == MQTT_TOPIC_INVALID)
            mqtt_output_fail(session, MQTT_MALFORMED_PACKET,
                             "a topic filter is empty, or has a misplaced wildcard or share name");
        else if (group.bytes > 0 && filter.no_local)
            mqtt_output_fail(session, MQTT_PROTOCOL_ERROR, "a shared subscription has No Local");
    }
    return session->state == MQTT_OPEN;
}

static void set_options(const struct mqtt_session *session, const struct mqtt_filter *filter,
                        uint32_t id, struct subscription *subscription)
{
    bool is_shared = subscription->group.bytes > 0;
    subscription->delivery = filter->qos;
    subscription->skip_own = !is_shared && (filter->no_local || session->is_bridge);
    subscription->replay = filter->retain_handling; /* both count alike */
    subscription->tag = id;
    if (filter->retain_as_published || session->is_bridge)
        subscription->tag |= MQTT_TAG_RETAIN_AS_PUBLISHED;
    if (!is_shared && matches_stats(subscription->selector))
        subscription->tag |= MQTT_TAG_STATS;
}

/* Passes a filter to the core. Returns its reason code, with PENDING if an answer follows. */
static uint8_t call_core(struct mqtt_session *session, struct mqtt_request *request,
                         const struct mqtt_filter *filter, uint32_t id)
{
    struct mqtt_topic_buffer buffer;
    struct subscription subscription = {.emitted = true};
    uint64_t correlation = mqtt_output_call(MQTT_CALL_FILTER, session->filter_serials++);
    if (mqtt_topic_to_selector(filter->text, &buffer, &subscription.group,
                               &subscription.selector) != MQTT_TOPIC_OK) {
        if (request->is_subscribe)
            mqtt_output_trace(session, TRACE_SUBSCRIBE_REFUSED, filter->text, "INVALID_PATH",
                              "the topic filter is malformed or too long");
        return MQTT_TOPIC_FILTER_INVALID;
    }
    if (request->is_subscribe)
        set_options(session, filter, id, &subscription);
    if (subscription.group.bytes == 0 &&
        !mqtt_filters_set(&session->filters, subscription.selector, subscription.tag, correlation))
        return MQTT_UNSPECIFIED_ERROR;
    /* The statistics need view_mesh instead of read_topic. The core still gets the subscription,
     * so that a durable session keeps it, and refuses it without that permission. */
    bool is_stats = (subscription.tag & MQTT_TAG_STATS) != 0;
    const struct mqtt_native message = {
        .kind = request->is_subscribe ? KIND_SUBSCRIBE : KIND_UNSUBSCRIBE,
        .wants_answer = true,
        .correlation = is_stats ? MQTT_CALL_NONE : correlation,
        .schema = &subscription_schema,
        .fields = &subscription,
    };
    (void)mqtt_output_to_core(session, &message);
    if (is_stats) {
        session->has_stats = true;
        request->replays_stats |= filter->retain_handling != TOPIC_REPLAY_NEVER;
        mqtt_subscribe_check_stats(session, correlation);
    }
    request->pending++;
    return PENDING | filter->qos;
}

void mqtt_subscribe_on_packet(struct mqtt_session *session, const struct mqtt_packet *packet)
{
    struct mqtt_subscribe subscribe;
    struct mqtt_filter filter;
    enum mqtt_reason reason = mqtt_packet_decode_subscribe(packet, session->version, &subscribe);
    if (reason != MQTT_SUCCESS) {
        mqtt_output_fail(session, reason,
                         subscribe.has_options ? "invalid SUBSCRIBE" : "invalid UNSUBSCRIBE");
        return;
    }
    if (!check_filters(session, subscribe))
        return;
    struct mqtt_request *request = malloc(sizeof(*request) + subscribe.count);
    if (request == NULL) {
        mqtt_output_end(session, MQTT_SERVER_BUSY, span_text("out of memory"));
        return;
    }
    *request = (struct mqtt_request){.first_serial = session->filter_serials,
                                     .id = subscribe.id,
                                     .is_subscribe = subscribe.has_options};
    uint32_t id = mqtt_packet_number(&subscribe.properties, MQTT_SUBSCRIPTION_ID, 0);
    for (; mqtt_packet_next_filter(&subscribe, &filter); request->count++)
        request->codes[request->count] = call_core(session, request, &filter, id);
    if (session->requests == NULL)
        session->requests = request;
    else
        session->last_request->next = request;
    session->last_request = request;
    session->pending_filters += request->count;
    send_replies(session);
}

void mqtt_subscribe_on_resumed(struct mqtt_session *session, const struct message *message)
{
    struct span rest = message->body;
    struct subscription subscription;
    enum error error;
    while (schema_group_next(&subscription_schema, &rest, &subscription, &error)) {
        if (subscription.group.bytes > 0 || subscription.selector.bytes == 0 ||
            subscription.tag == EMIT_TAG_MQTT_PUSHED)
            continue;
        session->has_stats |= (subscription.tag & MQTT_TAG_STATS) != 0;
        if (!mqtt_filters_set(&session->filters, subscription.selector, subscription.tag, 0))
            mqtt_output_end(session, MQTT_SERVER_BUSY, span_text("out of memory"));
    }
}

void mqtt_subscribe_clear(struct mqtt_session *session)
{
    while (session->requests != NULL) {
        struct mqtt_request *request = session->requests;
        session->requests = request->next;
        free(request);
    }
    mqtt_filters_clear(&session->filters);
}
