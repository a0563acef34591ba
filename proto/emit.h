/* emit.h - client messages for emitted messages: publish/subscribe that is routed by interest.
 * Memory: spans point into the frame or at the caller's bytes. */
#ifndef WEFT_PROTO_EMIT_H
#define WEFT_PROTO_EMIT_H

#include "proto/topic.h"

enum {
    EMIT_HEADERS_BYTES_MAX = 32 * 1024,
    EMIT_RETAINED_HEADERS_BYTES_MAX = 3 * 1024, /* they are stored in the parts of a topic entry */
    EMIT_TTL_MS_MIN = 1000,
    /* The positions of a session's unacknowledged deliveries differ by less than this, so that a
     * front end can derive 16-bit identifiers from them. */
    EMIT_POSITIONS_SPAN = 65535,
    /* In the `tag` of an MQTT client's subscription: it matches the statistics under $SYS. */
    EMIT_TAG_MQTT_STATS = 1 << 29,
    EMIT_TAG_MQTT_PUSHED = 1 << 30, /* likewise: a controller has made it */
};

#define EMIT_TTL_MS_MAX (UINT64_C(1000) * 3600 * 24 * 3653) /* 10 years */

/* Where a mosquitto bridge retains its state. These are ordinary paths, also for MQTT clients. */
#define EMIT_BRIDGE_STATES "$SYS/broker/connection/+/state"

enum emit_level { EMIT_AT_MOST_ONCE, EMIT_AT_LEAST_ONCE, EMIT_EXACTLY_ONCE, EMIT_LEVELS };

/* KIND_EMIT, answered by EMITTED or ERROR. Body: the value. */
struct emit {
    struct span path;
    uint8_t type;        /* enum value_type */
    struct span headers; /* groups of emit_header */
    uint8_t delivery;    /* enum emit_level */
    uint64_t key;        /* level 2: identifies retries until an ACK releases it; not 0 */
    uint64_t ttl_ms;     /* discarded if undelivered after this time; 0: never */
    bool with_sender;    /* subscribers receive the session's principal */
    bool retain;         /* also stores the value as the path's topic value */
    bool clears;         /* with retain: removes the topic instead; the body is empty */
    bool is_first;       /* with a key: it is no retry, even if a crash has left that key behind */
    uint64_t seq;        /* numbers the messages that the client resends after a refusal */
    uint64_t after;      /* refuse it unless that `seq` has been accepted; 0: no condition */
};

/* A group: one header of an emitted message. */
struct emit_header {
    struct span name;
    struct span value;
};

/* KIND_EMITTED: an EMIT has succeeded. */
struct emit_result {
    uint32_t dropped; /* subscribers whose inbox was full */
};

/* KIND_DELIVER: an emitted message, or a replayed value. Body: the value. The fields from
 * `position` on differ between receivers, so a sender can append them to the shared ones. */
struct emit_delivery {
    struct span path; /* empty with is_stub */
    uint8_t type;
    struct span headers;
    struct span principal; /* the sender, if it was emitted `with_sender` */
    uint64_t origin, seq;  /* identify the message: the publisher's node, and a number there */
    uint64_t ttl_ms;
    bool is_retained;   /* it was emitted with `retain` */
    bool clears;        /* as in struct emit */
    bool is_event;      /* a node has emitted it under $SYS/brokers, for MQTT clients */
    uint64_t position;  /* levels 1 and 2: its position in the session's inbox, from 1 */
    uint8_t delivery;   /* enum emit_level */
    uint64_t age_ms;    /* with ttl_ms: how much of it has passed */
    bool is_replay;     /* a stored value, for the subscription with `tag` */
    bool is_redelivery; /* it may have been sent before */
    bool is_stub;  /* level 2: the node has recorded ACK `is_received`; only `position` is set */
    bool is_group; /* for the group subscription with `tag` */
    uint64_t tag;
};

/* KIND_ACK: settles deliveries, or releases a publisher's key. */
struct emit_ack {
    uint64_t position; /* 0: none */
    uint16_t more;     /* this many following positions are acknowledged too */
    bool is_received;  /* level 2, first stage: the node answers with a stub */
    bool is_declined;  /* no callback has received it, so a group can pass it on at level 2 */
    uint64_t key;      /* 0: none */
    /* Before a detach: no callback has received a group's message from this position on. */
    uint64_t unread_from;
};

extern const struct schema emit_schema;
extern const struct schema emit_header_schema;
extern const struct schema emit_result_schema;
extern const struct schema emit_delivery_schema;
extern const struct schema emit_ack_schema;

/* Returns whether a front end whose clients resend only after a reconnect, as in MQTT, closes the
 * connection after this result instead of acknowledging the message. The core must then refuse the
 * connection's later messages, which would overtake the resent one. Permanent failures are
 * acknowledged, or they would be resent forever. closes_at_limit: as in HELLO. */
bool emit_refusal_closes(unsigned code, bool closes_at_limit);

#endif
