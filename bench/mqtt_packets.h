/* mqtt_packets.h - encodes and decodes the MQTT 3.1.1 and 5 packets that the workloads use. It
 * shares no code with the node, so that a mistake cannot hide by being made at both ends. */
#ifndef WEFT_BENCH_MQTT_PACKETS_H
#define WEFT_BENCH_MQTT_PACKETS_H

#include "bench/sockets.h"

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

enum { REASON_FAILURE = 0x80, REASON_NOT_AUTHORIZED = 0x87, REASON_QUOTA_EXCEEDED = 0x97 };

struct packet {
    uint32_t type;
    uint32_t identifier;
    uint32_t reason;      /* of a SUBACK also the granted QoS */
    uint32_t receive_max; /* CONNACK */
    bool has_session;     /* CONNACK */
    /* PUBLISH: */
    uint32_t level;
    bool is_retained;
    const char *topic; /* only when sending */
    const void *payload;
    size_t bytes;
};

/* Queues a CONNECT with the login of the settings.
 *   expiry_s  0: a clean session      will  the topic of an empty will at QoS 1, or NULL */
void mqtt_packets_connect(struct connection *to, const struct bench_settings *settings,
                          const char *name, uint16_t expiry_s, const char *will);
void mqtt_packets_subscribe(struct connection *to, bool is_v5, uint32_t identifier,
                            const char *filter, uint32_t level);
void mqtt_packets_publish(struct connection *to, bool is_v5, const struct packet *message);
void mqtt_packets_acknowledge(struct connection *to, enum packet_type type, uint32_t identifier);

/* Queues a DISCONNECT. Only MQTT 5 can end a persistent session with it. */
void mqtt_packets_disconnect(struct connection *to, bool ends_session);

/* Decodes the first packet and returns its size, or 0 if it is incomplete. A malformed packet or a
 * DISCONNECT fails the connection, and also returns 0. */
size_t mqtt_packets_decode(struct connection *from, bool is_v5, const uint8_t *input, size_t bytes,
                           struct packet *packet);

/* Fails the connection for a CONNACK's reason. Returns whether the credentials were the cause. */
bool mqtt_packets_fail_login(struct connection *connection, uint32_t reason);

/* Fails the connection with a text that ends in a reason code. */
void mqtt_packets_fail(struct connection *connection, const char *what, uint32_t code);

#endif
