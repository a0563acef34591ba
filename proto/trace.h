/* trace.h - the row of the commands TRACE, RECENT, TOP and SUBSCRIBERS: something that happened to
 * a client, or is true of it.
 * Memory: spans point into the frame or at the caller's bytes. */
#ifndef WEFT_PROTO_TRACE_H
#define WEFT_PROTO_TRACE_H

#include "proto/schema.h"

enum {
    TRACE_PAYLOAD_BYTES_MAX = 256, /* longer ones are truncated */
    TRACE_LEASE_MS = 5000,         /* a node ends a trace that is not polled for this long */
};

/* `action` of TRACE and TOP. Both return rows. */
enum trace_action { TRACE_POLL, TRACE_STOP };

/* The events that front ends report too. docs/operations/tracing.md lists all. */
#define TRACE_HANDSHAKE_FAILED "handshake_failed"
#define TRACE_LOGIN_REFUSED "login_refused"
#define TRACE_PUBLISH_REFUSED "publish_refused"
#define TRACE_SUBSCRIBE_REFUSED "subscribe_refused"
#define TRACE_DROPPED "dropped"
#define TRACE_DISCONNECTED "disconnected"

/* Why a connection ended: an enum close_reason, or one of these, which clients and session events
 * all know as CONNECTION_LOST. X(number, NAME, text) */
#define DISCONNECT_REASON_LIST(X)                                                                  \
    X(64, KEEPALIVE_TIMEOUT, "keepalive_timeout")                                                  \
    X(65, STALLED, "stalled")                                                                      \
    X(66, REFUSED, "refused")                                                                      \
    X(67, REBALANCED, "rebalanced")                                                                \
    X(68, BY_CONTROLLER, "disconnected_by_controller")

enum disconnect_reason {
#define DISCONNECT_ENUM(number, name, text) DISCONNECT_##name = (number),
    DISCONNECT_REASON_LIST(DISCONNECT_ENUM)
#undef DISCONNECT_ENUM
};

struct trace_row {
    struct span event;
    uint64_t at_ms; /* wall clock of its node; of repeated events, the last one */
    struct session_id session;
    struct span principal, name, address, transport;
    struct span path;   /* or a selector */
    struct span reason; /* one word, for scripts */
    struct span detail; /* for display */
    struct span group;
    uint8_t delivery;  /* enum emit_level */
    uint64_t position; /* in the session's inbox */
    uint64_t count;    /* of repeated events, or of messages; 0: one */
    uint64_t bytes;    /* of the whole payload, or of all messages */
    uint8_t type;      /* enum value_type of `payload`; 0: it is not shown */
    struct span payload;
    uint8_t cause; /* from a front end to its core: why the connection ended */
};

extern const struct schema trace_row_schema;

/* Returns the name of a close reason or a disconnect reason; "" for 0. */
const char *trace_reason_name(unsigned reason);

/* Returns an address without its port and brackets. */
struct span trace_host(struct span address);

#endif
