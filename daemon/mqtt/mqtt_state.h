/* mqtt_state.h - the state of an MQTT connection, and what the connections of one thread share.
 * Memory: see mqtt_session.h. A context is zeroed, except for its settings. */
#ifndef WEFT_DAEMON_MQTT_MQTT_STATE_H
#define WEFT_DAEMON_MQTT_MQTT_STATE_H

#include "daemon/base/bytebuf.h"
#include "daemon/mqtt/mqtt_aliases.h"
#include "daemon/mqtt/mqtt_filters.h"
#include "daemon/mqtt/mqtt_message.h"
#include "daemon/mqtt/mqtt_packet.h"
#include "daemon/mqtt/mqtt_stats.h"
#include "proto/envelope.h"
#include "proto/trace.h"

enum {
    /* Maximum Packet Size is this much below messages.max_bytes, because the native message needs
     * space for an escaped path and the headers of a retained value. */
    MQTT_RESERVED_BYTES = 8 * 1024,
    MQTT_CONNECT_BYTES_MAX = 128 * 1024, /* a client that has not logged in gets less memory */
};

/* A connection uses the values from when it was opened. */
struct mqtt_settings {
    uint32_t packet_bytes_max;
    uint16_t keepalive_max_s; /* 0: no cap */
    uint16_t receive_max, inflight_max, aliases_max;
    uint8_t payloads;     /* enum mqtt_payloads */
    bool closes_silently; /* mqtt.silent_close */
};

#define MQTT_SETTINGS_DEFAULT                                                                      \
    {                                                                                              \
        .packet_bytes_max = CLIENT_MESSAGE_BYTES_MAX - MQTT_RESERVED_BYTES, .receive_max = 1024,   \
        .inflight_max = 1024, .aliases_max = 32                                                    \
    }

enum mqtt_counter {
    MQTT_COUNT_CONNECTS,       /* that were accepted */
    MQTT_COUNT_REFUSED,        /* connections that ended before they had a session */
    MQTT_COUNT_INVALID,        /* malformed or oversized packets, and protocol errors */
    MQTT_COUNT_TIMEOUTS,       /* of the keepalive */
    MQTT_COUNT_RECEIVED,       /* PUBLISH packets */
    MQTT_COUNT_SENT,           /* PUBLISH packets */
    MQTT_COUNT_REJECTED,       /* publishes that failed */
    MQTT_COUNT_OVERSIZED,      /* deliveries above the client's Maximum Packet Size */
    MQTT_COUNT_WITHHELD,       /* deliveries on the topics of mqtt.requests */
    MQTT_COUNT_MISSED,         /* messages that the core has reported with MISSED */
    MQTT_COUNT_REQUESTS,       /* to devices */
    MQTT_COUNT_CALLS,          /* from devices */
    MQTT_COUNT_BYTES_RECEIVED, /* the driver counts these three */
    MQTT_COUNT_BYTES_SENT,
    MQTT_COUNT_READ_AHEAD_FULL,
    MQTT_COUNTERS,
};

enum mqtt_incident {
    MQTT_INCIDENT_CLOSED,
    MQTT_INCIDENT_REJECTED,
    MQTT_INCIDENT_WITHHELD,
    MQTT_INCIDENT_UNREAD,
    MQTT_INCIDENTS
};

struct mqtt_session;

/* The translation of the latest frame that was the same for several sessions. */
struct mqtt_cache {
    uint64_t content; /* 0: empty */
    uint32_t messages, publishes;
    struct bytebuf packets;
};

struct mqtt_context {
    struct mqtt_settings settings;
    struct span request_selectors, call_selectors; /* mqtt.requests and mqtt.calls */
    /* By first byte: whether a topic can be in mqtt.requests. Most need no further test. */
    bool may_be_request[UINT8_MAX + 1];
    struct mqtt_stats stats;
    struct bytebuf to_client, to_core;
    uint64_t counters[MQTT_COUNTERS];
    /* Optional: called for the log when a client is at fault. */
    void (*report)(struct mqtt_session *session, enum mqtt_incident incident,
                   enum mqtt_reason reason, struct span why);
    /* Optional: called with refusals, drops and disconnects that the core does not see. */
    void (*trace)(struct mqtt_session *session, const struct trace_row *row);
    struct span connecting; /* the client identifier, while its CONNECT is handled */
    size_t buffered_bytes;  /* the capacity of all sessions' input buffers */
    size_t read_ahead_bytes;
    struct bytebuf scratch;
    struct mqtt_cache caches[2]; /* before version 5, and version 5 */
};

enum mqtt_state { MQTT_NEW, MQTT_CONNECTING, MQTT_OPEN, MQTT_ENDED };

/* What a correlation number stands for: one of these in its low bits, and a serial above. */
enum mqtt_call {
    MQTT_CALL_NONE,    /* its answer is ignored */
    MQTT_CALL_QOS0,    /* answered only if it fails */
    MQTT_CALL_REPLY,   /* an entry of `replies` */
    MQTT_CALL_FILTER,  /* a filter of one of `requests` */
    MQTT_CALL_STATS,   /* checks the permission to view $SYS */
    MQTT_CALL_BARRIER, /* a PING; the serial is `sent_bytes` */
    MQTT_CALL_HANDLER, /* one of `calls` */
    MQTT_CALL_BITS = 3,
};

/* The acknowledgments that the client is owed, in the order of its packets. */
struct mqtt_replies {
    struct mqtt_reply *ring;
    uint32_t capacity;   /* a power of two */
    uint32_t first, end; /* serials; they wrap around */
};

struct mqtt_session {
    /* What each message needs comes first, to share a cache line. */
    struct mqtt_context *context;
    uint8_t state, version; /* enum mqtt_state, enum mqtt_version */
    bool is_bridge, is_resumed, has_assigned_id;
    bool wants_reasons; /* Request Problem Information */
    bool has_stats;     /* it has subscribed to $SYS */
    bool is_held;       /* `input` begins with a PUBLISH that waits for SUBACK */
    uint16_t keepalive_s;
    uint32_t packet_bytes_max; /* that the client accepts */
    uint32_t pending_filters;  /* of `requests` */
    uint32_t missed;           /* version 5: lost messages that no PUBLISH has reported yet */
    uint64_t received_seq;     /* numbered messages from the core */
    uint64_t top_position;     /* the highest that was delivered */
    /* Bytes of messages for the core: all, up to the latest barrier, and as far as processed. */
    uint64_t sent_bytes, barrier_bytes, processed_bytes;
    struct mqtt_settings settings;
    uint16_t acks_count; /* consecutive positions from acks_first that the core must be sent */
    uint64_t acks_first;
    struct bytebuf input;               /* what could not be handled yet */
    struct mqtt_read_ahead *read_ahead; /* what follows `input`; only while no input is wanted */
    struct mqtt_replies replies;
    struct {
        uint32_t left_bytes; /* 0: none */
        uint16_t id;
        uint8_t qos;
    } oversized;         /* a PUBLISH that is being skipped */
    uint32_t unreleased; /* bits that are set in `qos2_ids` */
    uint8_t *qos2_ids;   /* version 5: packet identifiers that await PUBREL; NULL: none */
    struct mqtt_aliases aliases_in, aliases_out;
    struct mqtt_filters filters;
    struct mqtt_request *requests, *last_request; /* SUBSCRIBE and UNSUBSCRIBE, oldest first */
    struct mqtt_calls *calls;                     /* NULL: it has called no handler */
    uint64_t filter_serials;
    uint64_t overdue_serials; /* while a filter below this is unanswered, no PUBLISH waits */
    uint64_t input_ping;      /* the PING that awaits mqtt_session_confirm_input; 0: none */
    uint32_t expiry_s;        /* as the client requested it */
    bool has_capped_keepalive;
    struct session_id random;
    void *user; /* the driver's */
};

#endif
