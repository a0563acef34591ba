/* mqtt_packet.h - the codec of MQTT 3.1, 3.1.1 and 5 packets. Integers are big-endian.
 *
 *     +------+-------+------------------+-----------------+------------+---------+
 *     | type | flags | remaining length | variable header | properties | payload |
 *     | 4 b  | 4 b   | 1 to 4 bytes     |                 | version 5  |         |
 *     +------+-------+------------------+-----------------+------------+---------+
 *
 * Decoders return MQTT_SUCCESS, or the reason code with which the connection must be closed.
 * Memory: spans point into the input. Nothing is allocated. */
#ifndef WEFT_DAEMON_MQTT_MQTT_PACKET_H
#define WEFT_DAEMON_MQTT_MQTT_PACKET_H

#include "proto/reader.h"
#include "proto/writer.h"

enum mqtt_version { MQTT_V31 = 3, MQTT_V311 = 4, MQTT_V5 = 5 };

enum mqtt_type {
    MQTT_CONNECT = 1,
    MQTT_CONNACK,
    MQTT_PUBLISH,
    MQTT_PUBACK,
    MQTT_PUBREC,
    MQTT_PUBREL,
    MQTT_PUBCOMP,
    MQTT_SUBSCRIBE,
    MQTT_SUBACK,
    MQTT_UNSUBSCRIBE,
    MQTT_UNSUBACK,
    MQTT_PINGREQ,
    MQTT_PINGRESP,
    MQTT_DISCONNECT,
    MQTT_AUTH,
};

enum mqtt_reason {
    MQTT_SUCCESS = 0x00,
    MQTT_NO_MATCHING_SUBSCRIBERS = 0x10,
    MQTT_NO_SUBSCRIPTION_EXISTED = 0x11,
    MQTT_UNSPECIFIED_ERROR = 0x80, /* this and all higher codes are failures */
    MQTT_MALFORMED_PACKET = 0x81,
    MQTT_PROTOCOL_ERROR = 0x82,
    MQTT_IMPLEMENTATION_ERROR = 0x83,
    MQTT_UNSUPPORTED_VERSION = 0x84,
    MQTT_CLIENT_ID_INVALID = 0x85,
    MQTT_BAD_CREDENTIALS = 0x86,
    MQTT_NOT_AUTHORIZED = 0x87,
    MQTT_SERVER_UNAVAILABLE = 0x88,
    MQTT_SERVER_BUSY = 0x89,
    MQTT_SERVER_SHUTTING_DOWN = 0x8b,
    MQTT_BAD_AUTH_METHOD = 0x8c,
    MQTT_KEEP_ALIVE_TIMEOUT = 0x8d,
    MQTT_SESSION_TAKEN_OVER = 0x8e,
    MQTT_TOPIC_FILTER_INVALID = 0x8f,
    MQTT_TOPIC_NAME_INVALID = 0x90,
    MQTT_PACKET_ID_IN_USE = 0x91,
    MQTT_PACKET_ID_NOT_FOUND = 0x92,
    MQTT_RECEIVE_MAX_EXCEEDED = 0x93,
    MQTT_TOPIC_ALIAS_INVALID = 0x94,
    MQTT_PACKET_TOO_LARGE = 0x95,
    MQTT_QUOTA_EXCEEDED = 0x97,
    MQTT_ADMINISTRATIVE_ACTION = 0x98,
    MQTT_PAYLOAD_FORMAT_INVALID = 0x99,
    MQTT_USE_ANOTHER_SERVER = 0x9c,
};

enum mqtt_property_id {
    MQTT_PAYLOAD_FORMAT = 0x01,
    MQTT_MESSAGE_EXPIRY = 0x02,
    MQTT_CONTENT_TYPE = 0x03,
    MQTT_RESPONSE_TOPIC = 0x08,
    MQTT_CORRELATION_DATA = 0x09,
    MQTT_SUBSCRIPTION_ID = 0x0b,
    MQTT_SESSION_EXPIRY = 0x11,
    MQTT_ASSIGNED_CLIENT_ID = 0x12,
    MQTT_SERVER_KEEP_ALIVE = 0x13,
    MQTT_AUTH_METHOD = 0x15,
    MQTT_AUTH_DATA = 0x16,
    MQTT_REQUEST_PROBLEM_INFO = 0x17,
    MQTT_WILL_DELAY = 0x18,
    MQTT_REQUEST_RESPONSE_INFO = 0x19,
    MQTT_SERVER_REFERENCE = 0x1c,
    MQTT_REASON_STRING = 0x1f,
    MQTT_RECEIVE_MAX = 0x21,
    MQTT_TOPIC_ALIAS_MAX = 0x22,
    MQTT_TOPIC_ALIAS = 0x23,
    MQTT_USER_PROPERTY = 0x26,
    MQTT_PACKET_SIZE_MAX = 0x27,
    MQTT_PROPERTY_IDS,
};

enum {
    MQTT_HEADER_BYTES_MAX = 5,
    MQTT_ACK_BYTES_MAX = 5,
    MQTT_VARINT_MAX = 0x0fffffff,
    MQTT_PACKET_IDS = 65535, /* from 1 */
};

struct mqtt_packet {
    uint8_t type, flags;
    bool is_padded; /* its length is not in the shortest form, which version 5 requires */
    size_t bytes;   /* of the whole packet; 0: not known yet */
    struct span body;
};

enum mqtt_framing { MQTT_FRAMING_COMPLETE, MQTT_FRAMING_PARTIAL, MQTT_FRAMING_INVALID };

/* Validated properties. Zeroed: none. */
struct mqtt_properties {
    struct span encoded;
    uint64_t present; /* a bit for each enum mqtt_property_id */
};

struct mqtt_property {
    uint8_t id;
    uint32_t number;
    struct span name, value; /* name: of a user property */
};

/* A PUBLISH, or the will of a CONNECT. */
struct mqtt_publish {
    struct span topic, payload;
    struct mqtt_properties properties;
    uint16_t id;
    uint8_t qos;
    bool retain, is_duplicate;
};

struct mqtt_connect {
    uint8_t version; /* enum mqtt_version; 0: not known. It is set even if decoding fails later */
    bool is_bridge;  /* mosquitto's flag in the protocol level */
    bool is_clean, has_will;
    uint16_t keepalive_s;
    struct mqtt_properties properties;
    struct span client_id, user_name, password;
    struct mqtt_publish will;
};

/* A PUBACK, PUBREC, PUBREL or PUBCOMP. */
struct mqtt_ack {
    uint16_t id;
    uint8_t reason;
};

/* A SUBSCRIBE or UNSUBSCRIBE. */
struct mqtt_subscribe {
    uint16_t id;
    bool has_options; /* it is a SUBSCRIBE */
    struct mqtt_properties properties;
    struct span filters; /* for mqtt_packet_next_filter */
    uint32_t count;
};

struct mqtt_filter {
    struct span text;
    uint8_t qos, retain_handling;
    bool no_local, retain_as_published;
};

struct mqtt_disconnect {
    uint8_t reason;
    struct mqtt_properties properties;
};

/* Reads the packet at the start of the input. A partial packet has its type and flags, if the input
 * is not empty, and `bytes` once its length is complete. */
enum mqtt_framing mqtt_packet_next(struct span input, struct mqtt_packet *packet);

/* Returns whether the flags and the length's form are valid for the type and version. */
bool mqtt_packet_has_valid_header(const struct mqtt_packet *packet, unsigned version);

enum mqtt_reason mqtt_packet_decode_connect(const struct mqtt_packet *packet,
                                            struct mqtt_connect *connect);
enum mqtt_reason mqtt_packet_decode_publish(const struct mqtt_packet *packet, unsigned version,
                                            struct mqtt_publish *publish);
enum mqtt_reason mqtt_packet_decode_ack(const struct mqtt_packet *packet, unsigned version,
                                        struct mqtt_ack *ack);
enum mqtt_reason mqtt_packet_decode_subscribe(const struct mqtt_packet *packet, unsigned version,
                                              struct mqtt_subscribe *subscribe);
enum mqtt_reason mqtt_packet_decode_disconnect(const struct mqtt_packet *packet, unsigned version,
                                               struct mqtt_disconnect *disconnect);

/* Consume the next element of decoded filters or properties. Return false at the end. */
bool mqtt_packet_next_filter(struct mqtt_subscribe *subscribe, struct mqtt_filter *filter);
bool mqtt_packet_next_property(struct span *rest, struct mqtt_property *property);

static inline bool mqtt_packet_has(const struct mqtt_properties *properties,
                                   enum mqtt_property_id id)
{
    return (properties->present >> id & 1) != 0;
}

/* Returns the value of an integer property, or `absent`. */
uint32_t mqtt_packet_number(const struct mqtt_properties *properties, enum mqtt_property_id id,
                            uint32_t absent);

static inline size_t mqtt_packet_varint_bytes(size_t value)
{
    return value < 1 << 7 ? 1 : value < 1 << 14 ? 2 : value < 1 << 21 ? 3 : 4;
}

/* Returns the size of a packet with that remaining length. */
static inline size_t mqtt_packet_bytes(size_t body_bytes)
{
    return 1 + mqtt_packet_varint_bytes(body_bytes) + body_bytes;
}

static inline void mqtt_packet_put_varint(struct writer *writer, size_t value)
{
    for (; value >= 0x80; value >>= 7)
        writer_u8(writer, (uint8_t)(value | 0x80));
    writer_u8(writer, (uint8_t)value);
}

static inline void mqtt_packet_put_u16(struct writer *writer, uint16_t value)
{
    writer_u16(writer, __builtin_bswap16(value));
}

/* Appends a string or binary data of at most 65,535 bytes. */
static inline void mqtt_packet_put_string(struct writer *writer, struct span text)
{
    mqtt_packet_put_u16(writer, (uint16_t)text.bytes);
    writer_span(writer, text);
}

/* Appends the fixed header of any packet but PUBLISH. */
void mqtt_packet_put_header(struct writer *writer, enum mqtt_type type, size_t body_bytes);

/* Appends a property in the encoding of its id. It takes at most 5 bytes more than its spans. */
void mqtt_packet_put_property(struct writer *writer, const struct mqtt_property *property);

/* Returns the size of the packet that mqtt_packet_encode_publish writes. */
size_t mqtt_packet_measure_publish(const struct mqtt_publish *publish, unsigned version);
void mqtt_packet_encode_publish(const struct mqtt_publish *publish, unsigned version,
                                struct writer *writer);

/* Appends at most MQTT_ACK_BYTES_MAX bytes. The reason is omitted before version 5. */
void mqtt_packet_encode_ack(enum mqtt_type type, struct mqtt_ack ack, unsigned version,
                            struct writer *writer);

#endif
