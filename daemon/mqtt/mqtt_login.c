#include "daemon/mqtt/mqtt_login.h"

#include "daemon/mqtt/mqtt_message.h"
#include "daemon/mqtt/mqtt_output.h"
#include "daemon/mqtt/mqtt_topic.h"
#include "proto/client.h"

#include <inttypes.h>
#include <stdio.h>

enum { ASSIGNED_ID_BYTES = 40, CONNACK_PROPERTIES_BYTES_MAX = 32 + ASSIGNED_ID_BYTES };

static const char *const environments[] = {
    [MQTT_V31] = "MQTT 3.1", [MQTT_V311] = "MQTT 3.1.1", [MQTT_V5] = "MQTT 5.0"};

static struct span assigned_id(const struct mqtt_session *session, char text[ASSIGNED_ID_BYTES])
{
    snprintf(text, ASSIGNED_ID_BYTES, "auto-%016" PRIx64 "%016" PRIx64, session->random.instance,
             session->random.serial);
    return span_text(text);
}

static uint16_t lower(uint32_t value, uint16_t max)
{
    return value < max ? (uint16_t)value : max;
}

/* ---- CONNECT ---- */

/* Encodes the will's group. Returns false after it has ended the session. */
static bool encode_will(struct mqtt_session *session, const struct mqtt_publish *will,
                        struct writer *writer)
{
    struct mqtt_topic_buffer buffer;
    struct emit emit;
    enum mqtt_reason reason =
        mqtt_message_to_emit(will, session->settings.payloads, &session->context->scratch, &emit);
    enum mqtt_topic_result result = mqtt_topic_to_path(will->topic, &buffer, &emit.path);
    /* A will on a read-only topic is dropped, like any that is not permitted. */
    if (reason == MQTT_SUCCESS && result == MQTT_TOPIC_OK && !mqtt_topic_is_read_only(emit.path))
        schema_group_encode(&emit_schema, &emit, writer);
    if (result == MQTT_TOPIC_INVALID || reason == MQTT_PROTOCOL_ERROR)
        mqtt_output_fail(session, MQTT_PROTOCOL_ERROR,
                         "a topic of the will is empty or contains a wildcard");
    else if (result != MQTT_TOPIC_OK || reason == MQTT_TOPIC_NAME_INVALID)
        mqtt_output_fail(session, MQTT_TOPIC_NAME_INVALID,
                         "a topic of the will exceeds 1,024 bytes, or 255 per level");
    else if (reason != MQTT_SUCCESS || writer->is_bad || will->payload.bytes > WILL_VALUE_BYTES_MAX)
        mqtt_output_fail(session, MQTT_PACKET_TOO_LARGE,
                         "the will's payload exceeds 32 KiB, or its properties are too large");
    return session->state != MQTT_ENDED;
}

/* Returns false after it has ended the session. */
static bool check_connect(struct mqtt_session *session, const struct mqtt_connect *connect)
{
    bool needs_id =
        connect->version == MQTT_V31 || (connect->version == MQTT_V311 && !connect->is_clean);
    if (mqtt_packet_has(&connect->properties, MQTT_AUTH_METHOD))
        mqtt_output_fail(session, MQTT_BAD_AUTH_METHOD, "enhanced authentication is not supported");
    else if (connect->client_id.bytes == 0 && needs_id)
        mqtt_output_fail(session, MQTT_CLIENT_ID_INVALID,
                         "a persistent session, and any of MQTT 3.1, needs a client identifier");
    else if (connect->client_id.bytes > SESSION_NAME_BYTES_MAX)
        mqtt_output_fail(session, MQTT_CLIENT_ID_INVALID,
                         "the client identifier exceeds 256 bytes");
    else if (connect->user_name.bytes > PRINCIPAL_BYTES_MAX ||
             connect->password.bytes > CREDENTIALS_BYTES_MAX)
        mqtt_output_fail(session, MQTT_BAD_CREDENTIALS,
                         "the user name exceeds 256 bytes, or the password 16 KiB");
    return session->state != MQTT_ENDED;
}

static void apply_options(struct mqtt_session *session, const struct mqtt_connect *connect)
{
    const struct mqtt_settings *settings = &session->settings;
    const struct mqtt_properties *properties = &connect->properties;
    bool is_v5 = connect->version == MQTT_V5;
    session->is_bridge = connect->is_bridge;
    session->has_assigned_id = connect->client_id.bytes == 0;
    session->has_capped_keepalive =
        is_v5 && settings->keepalive_max_s > 0 &&
        (connect->keepalive_s == 0 || connect->keepalive_s > settings->keepalive_max_s);
    session->keepalive_s =
        session->has_capped_keepalive ? settings->keepalive_max_s : connect->keepalive_s;
    session->expiry_s = mqtt_packet_number(properties, MQTT_SESSION_EXPIRY,
                                           is_v5 || connect->is_clean ? 0 : UINT32_MAX);
    session->wants_reasons = mqtt_packet_number(properties, MQTT_REQUEST_PROBLEM_INFO, 1) != 0;
    session->packet_bytes_max = mqtt_packet_number(properties, MQTT_PACKET_SIZE_MAX, UINT32_MAX);
    session->aliases_in.max = settings->aliases_max;
    session->aliases_out.max =
        lower(mqtt_packet_number(properties, MQTT_TOPIC_ALIAS_MAX, 0), settings->aliases_max);
}

static void send_hello(struct mqtt_session *session, const struct mqtt_connect *connect)
{
    uint8_t will[WILL_FIELDS_BYTES_MAX];
    char name[ASSIGNED_ID_BYTES];
    struct writer writer;
    writer_init(&writer, will, sizeof(will));
    if (connect->has_will && !encode_will(session, &connect->will, &writer))
        return;
    bool has_will = writer.left < sizeof(will);
    const struct client_hello hello = {
        .version_min = WIRE_VERSION_MIN,
        .version_max = WIRE_VERSION_MIN,
        .environment = span_text(environments[connect->version]),
        .principal = connect->user_name,
        .credentials = connect->password,
        .name = session->has_assigned_id ? assigned_id(session, name) : connect->client_id,
        .closes_at_limit = connect->version != MQTT_V5,
        .mqtt_version = (uint8_t)(connect->version | (connect->is_bridge ? 0x80 : 0)),
        .takes_large = true,
        .is_fresh = connect->is_clean,
        .keepalive_s = session->keepalive_s,
        .expiry_s = session->expiry_s,
        .will = span_of(will, sizeof(will) - writer.left),
        .will_value = has_will ? connect->will.payload : (struct span){0},
        .will_delay_s =
            has_will ? mqtt_packet_number(&connect->will.properties, MQTT_WILL_DELAY, 0) : 0,
        .window = lower(mqtt_packet_number(&connect->properties, MQTT_RECEIVE_MAX, UINT16_MAX),
                        session->settings.inflight_max),
    };
    (void)mqtt_output_to_core(session, &(struct mqtt_native){.kind = KIND_HELLO,
                                                             .wants_answer = true,
                                                             .schema = &client_hello_schema,
                                                             .fields = &hello});
    session->state = MQTT_CONNECTING;
}

void mqtt_login_on_connect(struct mqtt_session *session, const struct mqtt_packet *packet)
{
    struct mqtt_connect connect;
    enum mqtt_reason reason = mqtt_packet_decode_connect(packet, &connect);
    session->version = connect.version;
    if (reason != MQTT_SUCCESS) {
        mqtt_output_fail(session, reason,
                         reason == MQTT_UNSUPPORTED_VERSION
                             ? "the protocol version is not 3.1, 3.1.1 or 5"
                             : "invalid CONNECT");
        return;
    }
    apply_options(session, &connect);
    session->context->connecting = connect.client_id;
    if (check_connect(session, &connect))
        send_hello(session, &connect);
    session->context->connecting = (struct span){0};
}

/* ---- CONNACK ---- */

static void put_number(struct writer *writer, enum mqtt_property_id id, uint32_t number)
{
    mqtt_packet_put_property(writer, &(struct mqtt_property){.id = (uint8_t)id, .number = number});
}

static void put_limits(const struct mqtt_session *session, uint32_t expiry_s, struct writer *writer)
{
    char name[ASSIGNED_ID_BYTES];
    if (session->aliases_in.max > 0)
        put_number(writer, MQTT_TOPIC_ALIAS_MAX, session->aliases_in.max);
    put_number(writer, MQTT_RECEIVE_MAX, session->settings.receive_max);
    put_number(writer, MQTT_PACKET_SIZE_MAX, session->settings.packet_bytes_max);
    if (expiry_s != session->expiry_s)
        put_number(writer, MQTT_SESSION_EXPIRY, expiry_s);
    if (session->has_capped_keepalive)
        put_number(writer, MQTT_SERVER_KEEP_ALIVE, session->keepalive_s);
    if (session->has_assigned_id)
        mqtt_packet_put_property(writer,
                                 &(struct mqtt_property){.id = MQTT_ASSIGNED_CLIENT_ID,
                                                         .value = assigned_id(session, name)});
}

void mqtt_login_on_welcome(struct mqtt_session *session, const struct message *message)
{
    struct bytebuf *packets = &session->context->to_client;
    uint8_t properties[CONNACK_PROPERTIES_BYTES_MAX];
    struct client_welcome welcome;
    struct writer writer;
    if (schema_decode(&client_welcome_schema, message->fields, &welcome) != ERROR_OK) {
        mqtt_output_end(session, MQTT_UNSPECIFIED_ERROR, (struct span){0});
        return;
    }
    writer_init(&writer, properties, sizeof(properties));
    put_limits(session, welcome.expiry_s, &writer);
    size_t properties_bytes = sizeof(properties) - writer.left;
    size_t body_bytes = session->version == MQTT_V5 ? 3 + properties_bytes : 2;
    if (mqtt_packet_bytes(body_bytes) > session->packet_bytes_max) {
        mqtt_output_fail(session, MQTT_PACKET_TOO_LARGE,
                         "CONNACK exceeds the client's Maximum Packet Size");
        return;
    }
    writer = mqtt_output_begin(packets, mqtt_packet_bytes(body_bytes));
    mqtt_packet_put_header(&writer, MQTT_CONNACK, body_bytes);
    writer_u8(&writer, welcome.is_resumed && session->version != MQTT_V31);
    writer_u8(&writer, MQTT_SUCCESS);
    if (session->version == MQTT_V5) {
        mqtt_packet_put_varint(&writer, properties_bytes);
        writer_span(&writer, span_of(properties, properties_bytes));
    }
    mqtt_output_commit(packets, &writer);
    session->is_resumed = welcome.is_resumed;
    session->state = MQTT_OPEN;
    session->context->counters[MQTT_COUNT_CONNECTS]++;
}

void mqtt_login_on_refused(struct mqtt_session *session, const struct message *message)
{
    struct client_refused refused;
    enum mqtt_reason reason = MQTT_SERVER_UNAVAILABLE;
    if (schema_decode(&client_refused_schema, message->fields, &refused) != ERROR_OK)
        refused = (struct client_refused){.code = ERROR_INTERNAL};
    if (refused.code == ERROR_ACCESS_DENIED && refused.retry_after_ms == 0)
        reason = MQTT_BAD_CREDENTIALS;
    else if (refused.code == ERROR_LIMIT_REACHED)
        reason = MQTT_QUOTA_EXCEEDED;
    else if (refused.code == ERROR_INVALID_PATH)
        reason = MQTT_TOPIC_NAME_INVALID;
    else if (refused.code == ERROR_INVALID_ARGUMENT)
        reason = MQTT_IMPLEMENTATION_ERROR;
    mqtt_output_end(session, reason, refused.text);
}

/* ---- DISCONNECT ---- */

void mqtt_login_on_disconnect(struct mqtt_session *session, const struct mqtt_packet *packet)
{
    struct mqtt_disconnect disconnect;
    enum mqtt_reason reason = mqtt_packet_decode_disconnect(packet, session->version, &disconnect);
    if (reason != MQTT_SUCCESS) {
        mqtt_output_fail(session, reason, "invalid DISCONNECT");
        return;
    }
    uint32_t expiry_s =
        mqtt_packet_number(&disconnect.properties, MQTT_SESSION_EXPIRY, session->expiry_s);
    if (expiry_s > 0 && session->expiry_s == 0) {
        mqtt_output_fail(session, MQTT_PROTOCOL_ERROR,
                         "DISCONNECT sets a session expiry, but that of CONNECT was 0");
        return;
    }
    const struct client_goodbye goodbye = {
        .reason = CLOSE_REASON_CLOSED_BY_CLIENT,
        .detach = expiry_s > 0,
        .fire_will = disconnect.reason != MQTT_SUCCESS,
        .expiry_s = expiry_s == session->expiry_s ? 0 : expiry_s,
    };
    (void)mqtt_output_to_core(session, &(struct mqtt_native){.kind = KIND_GOODBYE,
                                                             .schema = &client_goodbye_schema,
                                                             .fields = &goodbye});
    session->state = MQTT_ENDED;
}

static enum mqtt_reason reason_of_close(const struct mqtt_session *session,
                                        const struct client_goodbye *goodbye)
{
    /* Administrative Action would not tell `session disconnect` from the final `session close`. */
    if (goodbye->cause != GOODBYE_CAUSE_NONE && session->settings.closes_silently)
        return MQTT_USE_ANOTHER_SERVER;
    if (goodbye->cause != GOODBYE_CAUSE_NONE)
        return goodbye->cause == GOODBYE_CAUSE_REBALANCE ? MQTT_USE_ANOTHER_SERVER
                                                         : MQTT_ADMINISTRATIVE_ACTION;
    switch (goodbye->reason) {
    case CLOSE_REASON_CLOSED_BY_CONTROLLER:
        return MQTT_ADMINISTRATIVE_ACTION;
    case CLOSE_REASON_QUEUE_LIMIT_REACHED:
        return MQTT_QUOTA_EXCEEDED;
    case CLOSE_REASON_MESSAGE_TOO_LARGE:
        return MQTT_PACKET_TOO_LARGE;
    case CLOSE_REASON_ACCESS_DENIED:
    case CLOSE_REASON_EXPIRED:
        return MQTT_NOT_AUTHORIZED;
    case CLOSE_REASON_NODE_STOPPING:
        return MQTT_SERVER_SHUTTING_DOWN;
    case CLOSE_REASON_MOVED:
    case CLOSE_REASON_REPLACED:
        return MQTT_SESSION_TAKEN_OVER;
    default:
        return MQTT_UNSPECIFIED_ERROR;
    }
}

void mqtt_login_on_goodbye(struct mqtt_session *session, const struct message *message)
{
    struct client_goodbye goodbye;
    if (schema_decode(&client_goodbye_schema, message->fields, &goodbye) != ERROR_OK)
        goodbye = (struct client_goodbye){.reason = CLOSE_REASON_INTERNAL_ERROR};
    /* CONNACK has no codes for most close reasons. */
    mqtt_output_end(session,
                    session->state == MQTT_OPEN ? reason_of_close(session, &goodbye)
                                                : MQTT_SERVER_UNAVAILABLE,
                    goodbye.text);
}
