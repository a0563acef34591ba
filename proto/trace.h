/* trace.h - the row of the commands TRACE, RECENT, TOP and SUBSCRIBERS: something that happened to
 * a client, or is true of it.
 * Memory: spans point into the frame or at the caller's bytes. */
#ifndef WEFT_PROTO_TRACE_H
#define WEFT_PROTO_TRACE_H

#include "proto/schema.h"

enum {
    TRACE_PAYLOAD_BYTES_MAX = 256, /* longer ones are truncated */
    TRACE_LEASE_MS = 5000,         /* a node ends a trace that is not polled for this long */
    /* The header `traceparent` of W3C Trace Context, and the trace ID in it, both hexadecimal. */
    TRACE_PARENT_BYTES = 55,
    TRACE_ID_OFFSET = 3,
    TRACE_ID_BYTES = 32,
    SERVED_TEXT_BYTES_MAX = 128, /* longer ones are truncated */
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

/* The events of a request. It ends with one of the last two, on its caller's node. */
#define TRACE_REQUEST "request"
#define TRACE_DELIVER_REQUEST "deliver_request"
#define TRACE_SERVED "served"
#define TRACE_RESPONSE "response"
#define TRACE_CALL_FAILED "call_failed"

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
    /* The rest is for the events of a request. */
    uint64_t request; /* its ID, the same on every node */
    struct span traceparent;
    struct session_id worker;
    struct span worker_principal, worker_name, worker_node;
    uint64_t took_us, waited_us, travelled_us, ran_us;
    bool is_timed;   /* the last three add up to the first; else only the first two are known */
    uint32_t ahead;  /* requests that the worker had when it received this one */
    uint8_t retries; /* after its worker was lost */
};

/* KIND_SERVED: requests have ended on their handler's node (mesh/requests/request_reports.h). */
struct served {
    uint64_t trace_key;       /* a multiple of 64 */
    uint64_t which;           /* bit N stands for the request with the key trace_key + N */
    struct session_id worker; /* none: they had none here */
    struct span principal, name;
    uint64_t waited_us, ran_us;
    uint32_t ahead;
    /* It corrects an earlier report: the worker's late answer shows that `waited_us` of the time in
     * the worker had passed before the job began. */
    bool is_correction;
};

extern const struct schema trace_row_schema;
extern const struct schema served_schema;

/* Returns the ID by which people know the request with that trace key. */
uint64_t trace_request_id(uint64_t trace_key);

/* Returns the first header `traceparent`, in any case, if it has TRACE_PARENT_BYTES; otherwise an
 * empty span. `headers` are groups of emit_header. */
struct span trace_find_parent(struct span headers);

/* Returns whether the text is a traceparent by W3C Trace Context. */
bool trace_is_valid_parent(struct span text);

/* Returns whether two texts are equal apart from the case of ASCII letters. */
bool trace_is_same_word(struct span a, struct span b);

/* Returns the name of a close reason or a disconnect reason; "" for 0. */
const char *trace_reason_name(unsigned reason);

/* Returns an address without its port and brackets. */
struct span trace_host(struct span address);

#endif
