#include "bench/mqtt_packets.h"

#include <stdio.h>

enum {
    KEEPALIVE_S = 65535, /* no pings; some brokers refuse 0 */
    PROPERTY_SESSION_EXPIRY = 0x11,
    PROPERTY_RECEIVE_MAXIMUM = 0x21,
    FLAGS_WILL_QOS_1 = 0x0c,
    CONNECT_BYTES_MAX = 256, /* without the login */
};

/* ---- encoding ---- */

static uint8_t *put_u16(uint8_t *at, size_t value)
{
    at[0] = (uint8_t)(value >> 8);
    at[1] = (uint8_t)value;
    return at + 2;
}

static uint8_t *put_text(uint8_t *at, const char *text)
{
    size_t bytes = strlen(text);
    return mempcpy(put_u16(at, bytes), text, bytes);
}

/* Queues a fixed header, and returns the space for the rest of the packet. */
static uint8_t *begin_packet(struct connection *to, unsigned first, size_t bytes)
{
    size_t digits = 1u + (bytes >= 1 << 7) + (bytes >= 1 << 14) + (bytes >= 1 << 21);
    uint8_t *at = sockets_reserve(to, 1 + digits + bytes);
    *at++ = (uint8_t)first;
    for (; digits > 0; digits--, bytes >>= 7)
        *at++ = (uint8_t)((bytes & 0x7f) | (digits > 1 ? 0x80 : 0));
    return at;
}

void mqtt_packets_connect(struct connection *to, const struct bench_settings *settings,
                          const char *name, uint16_t expiry_s, const char *will)
{
    static const uint8_t expiry[] = {5, PROPERTY_SESSION_EXPIRY, 0, 0};
    bool is_v5 = settings->mqtt_version == 5;
    const char *user = settings->user, *password = settings->password;
    if (user == NULL && password != NULL && !is_v5)
        user = ""; /* a token names its user, but 3.1.1 permits no password without the field */
    uint8_t head[CONNECT_BYTES_MAX], *at = put_text(head, "MQTT");
    *at++ = is_v5 ? 5 : 4;
    *at++ = (uint8_t)((user != NULL) << 7 | (password != NULL) << 6 |
                      (will != NULL ? FLAGS_WILL_QOS_1 : 0) | (expiry_s == 0) << 1);
    at = put_u16(at, KEEPALIVE_S);
    if (is_v5 && expiry_s > 0)
        at = put_u16(mempcpy(at, expiry, sizeof expiry), expiry_s);
    else if (is_v5)
        *at++ = 0;
    at = put_text(at, name);
    if (will != NULL && is_v5)
        *at++ = 0;
    if (will != NULL)
        at = put_u16(put_text(at, will), 0);
    size_t bytes = (size_t)(at - head);
    size_t login_bytes =
        (user == NULL ? 0 : 2 + strlen(user)) + (password == NULL ? 0 : 2 + strlen(password));
    at = mempcpy(begin_packet(to, CONNECT << 4, bytes + login_bytes), head, bytes);
    if (user != NULL)
        at = put_text(at, user);
    if (password != NULL)
        (void)put_text(at, password);
}

void mqtt_packets_subscribe(struct connection *to, bool is_v5, uint32_t identifier,
                            const char *filter, uint32_t level)
{
    uint8_t *at = begin_packet(to, SUBSCRIBE << 4 | 2, 5 + strlen(filter) + is_v5);
    at = put_u16(at, identifier);
    if (is_v5)
        *at++ = 0;
    *put_text(at, filter) = (uint8_t)level;
}

void mqtt_packets_publish(struct connection *to, bool is_v5, const struct packet *message)
{
    size_t head_bytes = 2 + strlen(message->topic) + (message->level > 0 ? 2 : 0) + is_v5;
    uint8_t *at = begin_packet(to, PUBLISH << 4 | message->level << 1 | message->is_retained,
                               head_bytes + message->bytes);
    at = put_text(at, message->topic);
    if (message->level > 0)
        at = put_u16(at, message->identifier);
    if (is_v5)
        *at++ = 0;
    memcpy(at, message->payload, message->bytes);
}

void mqtt_packets_acknowledge(struct connection *to, enum packet_type type, uint32_t identifier)
{
    (void)put_u16(begin_packet(to, type << 4 | (type == PUBREL ? 2 : 0), 2), identifier);
}

void mqtt_packets_disconnect(struct connection *to, bool ends_session)
{
    static const uint8_t expire_now[] = {0, 5, PROPERTY_SESSION_EXPIRY, 0, 0, 0, 0};
    size_t bytes = ends_session ? sizeof expire_now : 0;
    memcpy(begin_packet(to, DISCONNECT << 4, bytes), expire_now, bytes);
}

/* ---- decoding ---- */

struct cursor {
    const uint8_t *at;
    size_t left;
    bool is_short; /* a read went past the end, and returned 0 */
};

static void skip(struct cursor *cursor, size_t bytes)
{
    cursor->is_short = cursor->is_short || bytes > cursor->left;
    bytes = cursor->is_short ? cursor->left : bytes;
    cursor->at += bytes;
    cursor->left -= bytes;
}

static uint32_t take_u8(struct cursor *cursor)
{
    uint32_t byte = cursor->left > 0 ? cursor->at[0] : 0;
    skip(cursor, 1);
    return byte;
}

static uint32_t take_u16(struct cursor *cursor)
{
    uint32_t high = take_u8(cursor);
    return high << 8 | take_u8(cursor);
}

static uint32_t take_varint(struct cursor *cursor)
{
    uint32_t value = 0, byte = 0x80;
    for (unsigned shift = 0; shift < 28 && byte >= 0x80; shift += 7) {
        byte = take_u8(cursor);
        value |= (byte & 0x7f) << shift;
    }
    return value;
}

void mqtt_packets_fail(struct connection *connection, const char *what, uint32_t code)
{
    char why[96];
    snprintf(why, sizeof why, "%s 0x%02x", what, code);
    sockets_fail(connection, why);
}

bool mqtt_packets_fail_login(struct connection *connection, uint32_t reason)
{
    /* A bad user name or password, or no authorization, in 3.1.1 and in 5. */
    bool is_denied =
        reason == 4 || reason == 5 || reason == 0x86 || reason == REASON_NOT_AUTHORIZED;
    mqtt_packets_fail(connection,
                      is_denied
                          ? "check --user and --password-file: the broker refused it with CONNACK"
                          : "the broker refused it with CONNACK",
                      reason);
    return is_denied;
}

/* Finds Receive Maximum among the properties that a CONNACK can have. */
static void read_limits(struct packet *packet, struct cursor *body)
{
    (void)take_varint(body);
    while (body->left > 0) {
        uint32_t id = take_u8(body);
        if (id == PROPERTY_RECEIVE_MAXIMUM) {
            packet->receive_max = take_u16(body);
        } else if (id == 0x11 || id == 0x27) {
            skip(body, 4);
        } else if (id == 0x13 || id == 0x22) {
            skip(body, 2);
        } else if (id == 0x24 || id == 0x25 || id >= 0x28) {
            skip(body, 1);
        } else { /* a string, or with 0x26 two */
            for (int i = id == 0x26 ? 2 : 1; i > 0; i--)
                skip(body, take_u16(body));
        }
    }
}

/* Returns false for a type that a broker does not send. */
static bool read_body(struct packet *packet, bool is_v5, struct cursor *body)
{
    if (packet->type == PUBLISH) {
        skip(body, take_u16(body));
        if (packet->level > 0)
            packet->identifier = take_u16(body);
        if (is_v5)
            skip(body, take_varint(body));
        packet->payload = body->at;
        packet->bytes = body->left;
    } else if (packet->type >= PUBACK && packet->type <= PUBCOMP) {
        packet->identifier = take_u16(body);
        if (body->left > 0)
            packet->reason = take_u8(body);
    } else if (packet->type == SUBACK) {
        packet->identifier = take_u16(body);
        if (is_v5)
            skip(body, take_varint(body));
        packet->reason = take_u8(body);
    } else if (packet->type == CONNACK) {
        packet->has_session = (take_u8(body) & 1) != 0;
        packet->reason = take_u8(body);
        packet->receive_max = UINT16_MAX;
        if (is_v5 && packet->reason == 0)
            read_limits(packet, body);
    } else {
        return false;
    }
    return true;
}

size_t mqtt_packets_decode(struct connection *from, bool is_v5, const uint8_t *input, size_t bytes,
                           struct packet *packet)
{
    struct cursor rest = {input, bytes, false};
    uint32_t first = take_u8(&rest);
    size_t body_bytes = take_varint(&rest);
    if (rest.is_short || rest.left < body_bytes)
        return 0;
    struct cursor body = {rest.at, body_bytes, false};
    *packet = (struct packet){
        .type = first >> 4, .level = first >> 1 & 3, .is_retained = (first & 1) != 0};
    if (packet->type == DISCONNECT)
        mqtt_packets_fail(from, "the broker sent DISCONNECT", take_u8(&body));
    else if (!read_body(packet, is_v5, &body))
        mqtt_packets_fail(from,
                          "the server is no MQTT broker, or sent an unexpected packet:", first);
    else if (body.is_short)
        mqtt_packets_fail(from, "the broker sent a truncated packet:", first);
    else
        return bytes - rest.left + body_bytes;
    return 0;
}
