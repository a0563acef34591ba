#include "bench/driver_mqtt.h"

#include <stdio.h>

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
    DISCONNECT = 14,
};

enum {
    IDENTIFIERS = 65535,
    KEEPALIVE_S = 65535, /* no pings; some brokers refuse 0 */
    /* MQTT 3.1.1 cannot announce a limit for QoS 2, and mosquitto drops what exceeds this one. */
    V3_QOS2_WINDOW = 20,
    PROPERTY_RECEIVE_MAXIMUM = 0x21,
    REASON_FAILURE = 0x80,
    REASON_NOT_AUTHORIZED = 0x87,
    REASON_QUOTA_EXCEEDED = 0x97,
    CONTROL_BYTES_MAX = 256, /* of a CONNECT or SUBSCRIBE, without the login */
};

static bool is_v5(const struct endpoint *endpoint)
{
    return endpoint->load->settings->mqtt_version == 5;
}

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
static uint8_t *begin_packet(struct endpoint *endpoint, unsigned first, size_t bytes)
{
    size_t digits = 1u + (bytes >= 1 << 7) + (bytes >= 1 << 14) + (bytes >= 1 << 21);
    uint8_t *at = sockets_reserve(endpoint, 1 + digits + bytes);
    *at++ = (uint8_t)first;
    for (; digits > 0; digits--, bytes >>= 7)
        *at++ = (uint8_t)((bytes & 0x7f) | (digits > 1 ? 0x80 : 0));
    return at;
}

static void send_connect(struct endpoint *endpoint, bool is_persistent)
{
    /* Session Expiry Interval: ten minutes, in case this process is killed. */
    static const uint8_t expiry[] = {5, 0x11, 0, 0, 600 >> 8, 600 & 0xff};
    const struct bench_settings *settings = endpoint->load->settings;
    const char *user = settings->user, *password = user == NULL ? NULL : settings->password;
    uint8_t head[CONTROL_BYTES_MAX], *at = put_text(head, "MQTT");
    *at++ = is_v5(endpoint) ? 5 : 4;
    *at++ = (uint8_t)((user != NULL) << 7 | (password != NULL) << 6 | !is_persistent << 1);
    at = put_u16(at, KEEPALIVE_S);
    if (is_v5(endpoint) && is_persistent)
        at = mempcpy(at, expiry, sizeof expiry);
    else if (is_v5(endpoint))
        *at++ = 0;
    size_t bytes = (size_t)(put_text(at, endpoint->name) - head);
    size_t login_bytes =
        (user == NULL ? 0 : 2 + strlen(user)) + (password == NULL ? 0 : 2 + strlen(password));
    at = mempcpy(begin_packet(endpoint, CONNECT << 4, bytes + login_bytes), head, bytes);
    if (user != NULL)
        at = put_text(at, user);
    if (password != NULL)
        (void)put_text(at, password);
}

static void send_subscribe(struct endpoint *endpoint)
{
    const struct bench_settings *settings = endpoint->load->settings;
    char filter[2 * LOAD_TOPIC_BYTES];
    snprintf(filter, sizeof filter, "%s%s",
             settings->shape == SHAPE_SHARED ? "$share/weftbench/" : "", endpoint->topic);
    uint8_t body[CONTROL_BYTES_MAX], *at = put_u16(body, 1);
    if (is_v5(endpoint))
        *at++ = 0;
    at = put_text(at, filter);
    *at++ = (uint8_t)settings->level;
    memcpy(begin_packet(endpoint, SUBSCRIBE << 4 | 2, (size_t)(at - body)), body,
           (size_t)(at - body));
}

static void send_ack(struct endpoint *endpoint, enum packet_type type, uint32_t identifier)
{
    (void)put_u16(begin_packet(endpoint, type << 4 | (type == PUBREL ? 2 : 0), 2), identifier);
}

static void open_endpoint(struct endpoint *endpoint)
{
    const struct bench_settings *settings = endpoint->load->settings;
    if (!is_v5(endpoint) && settings->level == 2 && settings->rate > 0)
        endpoint->window = V3_QOS2_WINDOW;
    sockets_open(endpoint);
    send_connect(endpoint, settings->is_persistent);
}

static enum weft_error publish(struct endpoint *endpoint, const void *payload, size_t bytes)
{
    uint32_t level = endpoint->load->settings->level;
    size_t head_bytes = 2 + strlen(endpoint->topic) + (level > 0 ? 2 : 0) + is_v5(endpoint);
    uint8_t *at = begin_packet(endpoint, PUBLISH << 4 | level << 1, head_bytes + bytes);
    at = put_text(at, endpoint->topic);
    if (level > 0)
        at = put_u16(at, 1 + endpoint->sent % IDENTIFIERS);
    if (is_v5(endpoint))
        *at++ = 0;
    memcpy(at, payload, bytes);
    return WEFT_OK;
}

static void close_endpoint(struct endpoint *endpoint)
{
    static const uint8_t expire_now[] = {0, 5, 0x11, 0, 0, 0, 0};
    bool removes = endpoint->load->settings->is_persistent && endpoint->is_ready;
    if (removes && !is_v5(endpoint)) { /* only a clean connection removes a 3.1.1 session */
        sockets_close(endpoint, false);
        sockets_open(endpoint);
        send_connect(endpoint, false);
    }
    size_t bytes = removes && is_v5(endpoint) ? sizeof expire_now : 0;
    memcpy(begin_packet(endpoint, DISCONNECT << 4, bytes), expire_now, bytes);
    sockets_close(endpoint, removes && !is_v5(endpoint));
}

const struct load_driver driver_mqtt = {open_endpoint, publish, close_endpoint};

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

static void fail(struct endpoint *endpoint, const char *what, uint32_t code)
{
    char why[96];
    snprintf(why, sizeof why, "%s 0x%02x", what, code);
    load_on_closed(endpoint, why);
}

/* Finds Receive Maximum among the properties that a CONNACK can have. */
static void read_limits(struct endpoint *endpoint, struct cursor *body)
{
    (void)take_varint(body);
    while (body->left > 0) {
        uint32_t id = take_u8(body);
        if (id == PROPERTY_RECEIVE_MAXIMUM) {
            uint32_t limit = take_u16(body);
            endpoint->window = limit < endpoint->window ? limit : endpoint->window;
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

static void on_connack(struct endpoint *endpoint, struct cursor *body)
{
    uint32_t reason = take_u16(body) & 0xff;
    if (reason != 0) {
        fail(endpoint, "the broker refused it with CONNACK", reason);
        return;
    }
    if (is_v5(endpoint))
        read_limits(endpoint, body);
    if (endpoint->is_publisher)
        load_on_ready(endpoint);
    else
        send_subscribe(endpoint);
}

static void on_suback(struct endpoint *endpoint, struct cursor *body)
{
    skip(body, 2);
    if (is_v5(endpoint))
        skip(body, take_varint(body));
    uint32_t granted = take_u8(body);
    if (granted == endpoint->load->settings->level)
        load_on_ready(endpoint);
    else
        fail(endpoint, "the broker did not grant the subscription's QoS: SUBACK", granted);
}

static void on_publish(struct endpoint *endpoint, uint32_t level, struct cursor *body)
{
    skip(body, take_u16(body));
    uint32_t identifier = level > 0 ? take_u16(body) : 0;
    if (is_v5(endpoint))
        skip(body, take_varint(body));
    load_on_message(endpoint, body->at, body->left);
    if (level > 0)
        send_ack(endpoint, level == 1 ? PUBACK : PUBREC, identifier);
}

static void on_ack(struct endpoint *endpoint, enum packet_type type, struct cursor *body)
{
    uint32_t identifier = take_u16(body), reason = body->left > 0 ? take_u8(body) : 0;
    if (type == PUBREL || (type == PUBREC && reason < REASON_FAILURE)) {
        send_ack(endpoint, type == PUBREL ? PUBCOMP : PUBREL, identifier);
        return;
    }
    uint64_t behind = (1 + endpoint->sent % IDENTIFIERS + IDENTIFIERS - identifier) % IDENTIFIERS;
    load_on_outcome(endpoint, endpoint->sent - behind,
                    reason < REASON_FAILURE           ? WEFT_OK
                    : reason == REASON_NOT_AUTHORIZED ? WEFT_ACCESS_DENIED
                    : reason == REASON_QUOTA_EXCEEDED ? WEFT_LIMIT_REACHED
                                                      : WEFT_REJECTED);
}

size_t driver_mqtt_receive(struct endpoint *endpoint, const uint8_t *input, size_t bytes)
{
    struct cursor rest = {input, bytes, false};
    uint32_t first = take_u8(&rest), type = first >> 4;
    size_t body_bytes = take_varint(&rest);
    if (rest.is_short || rest.left < body_bytes)
        return 0;
    struct cursor body = {rest.at, body_bytes, false};
    if (type == PUBLISH)
        on_publish(endpoint, first >> 1 & 3, &body);
    else if (type >= PUBACK && type <= PUBCOMP)
        on_ack(endpoint, (enum packet_type)type, &body);
    else if (type == CONNACK)
        on_connack(endpoint, &body);
    else if (type == SUBACK)
        on_suback(endpoint, &body);
    else if (type == DISCONNECT)
        fail(endpoint, "the broker sent DISCONNECT", take_u8(&body));
    else
        fail(endpoint, "the server is no MQTT broker, or sent an unexpected packet:", first);
    if (body.is_short)
        fail(endpoint, "the broker sent a truncated packet:", first);
    return bytes - rest.left + body_bytes;
}
