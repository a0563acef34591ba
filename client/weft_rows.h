/* weft_rows.h - iterators for the rows inside results. <weft.h> includes it.
 *
 *     struct weft_rows nodes = result->nodes;
 *     struct weft_node_answer answer;
 *     while (weft_next_node(&nodes, &answer)) {
 *         struct weft_session_row session;
 *         while (weft_next_session(&answer.rows, &session))
 *             printf("%.*s\n", (int)session.node.bytes, session.node.data);
 *     }
 *
 * Each weft_next_.. function decodes the next row into the struct and advances the rows. It returns
 * false at the end, and at a malformed row. Texts and rows point into the result: they are valid as
 * long as it is, and there is nothing to free. */
#ifndef WEFT_ROWS_H
#define WEFT_ROWS_H

#include "weft.h"

#ifdef __cplusplus
extern "C" {
#endif

/* What one node answered. */
struct weft_node_answer {
    struct weft_text node;
    uint64_t instance;     /* of the node; changes with each start */
    enum weft_error error; /* WEFT_CLUSTER_ROUTING: it did not answer */
    struct weft_text text;
    uint32_t matched, applied, failed, total, removed;
    uint64_t took_us;
    struct weft_rows rows; /* for the weft_next_.. function that the call names */
};

enum weft_session_state { WEFT_SESSION_ACTIVE = 1, WEFT_SESSION_DISCONNECTED = 2 };

enum weft_handler_kind {
    WEFT_HANDLER_REQUEST = 1,
    WEFT_HANDLER_AUTHENTICATION = 2,
    WEFT_HANDLER_MISSING_TOPIC = 3,
    WEFT_HANDLER_DIRECT = 4, /* only in weft_handler_stats: other nodes do not know of it */
};

struct weft_session_row {
    struct weft_session_id id;
    enum weft_session_state state;
    struct weft_text node;       /* that hosts it */
    struct weft_rows properties; /* for weft_next_property */
    bool is_conflated;           /* see weft_set_conflated */
    uint8_t copies;              /* replicas: other nodes with its newest state */
    uint16_t peak_kib;           /* KiB sent in its busiest second, at most 65535 */
    uint32_t peak_calls;         /* calls in that second; 0: its node does not count them */
    uint64_t queue_messages, queue_bytes; /* queued for its client */
    uint64_t conflated_total;             /* updates conflated since it opened */
    uint32_t lag_ms; /* how long the oldest message has waited; 0: none waits */
    uint32_t epoch;  /* counts its nodes, from 0 */
};

struct weft_property_row {
    struct weft_text key, value;
    bool is_absent; /* among previous values: the session did not have the key */
};

struct weft_member_row {
    struct weft_text name, zone, version, address;
    uint64_t instance, incarnation;
    enum weft_member_state state;
    uint32_t sessions;
    uint64_t lag_us, rtt_us;
    bool is_self;        /* it is the node that answers */
    bool is_link_failed; /* it is alive, but its link to the node that answers does not work */
};

struct weft_handler_row {
    enum weft_handler_kind kind;
    struct weft_text path, node;
    struct weft_session_id session;
    enum weft_session_state state;
    /* Only in weft_handler_stats: */
    uint32_t in_flight;
    uint64_t requests, errors, mean_us, p99_us;
    struct weft_text last_error;
};

struct weft_status_row {
    bool is_ready;
    uint8_t topics_full;                  /* percent of the limit of topics, at most 255 */
    uint32_t members, sessions, handlers; /* in the node's directory */
    uint32_t topics;
    uint32_t sessions_here;
    uint64_t members_hash, directory_hash, topics_hash; /* equal on all nodes when they agree */
    uint64_t behind; /* log entries that other nodes have announced and this one still lacks */
};

struct weft_counter_row {
    struct weft_text name;
    uint64_t value;
};

/* One observation of a member. */
struct weft_verdict_row {
    uint64_t at_ms;           /* wall clock of the node that answers */
    struct weft_text by;      /* node that made the observation; `?`: not known any more */
    struct weft_text event;   /* human-readable: joined, unanswered, suspected, dead, .. */
    struct weft_text helpers; /* nodes that were asked to ping the member too, joined by ',' */
    uint32_t rtt_us, confirmations;
    uint64_t incarnation;
};

WEFT_EXPORT bool weft_next_node(struct weft_rows *nodes, struct weft_node_answer *answer);
WEFT_EXPORT bool weft_next_session(struct weft_rows *rows, struct weft_session_row *row);
WEFT_EXPORT bool weft_next_property(struct weft_rows *rows, struct weft_property_row *row);
WEFT_EXPORT bool weft_next_member(struct weft_rows *rows, struct weft_member_row *row);
WEFT_EXPORT bool weft_next_handler(struct weft_rows *rows, struct weft_handler_row *row);
WEFT_EXPORT bool weft_next_status(struct weft_rows *rows, struct weft_status_row *row);
WEFT_EXPORT bool weft_next_counter(struct weft_rows *rows, struct weft_counter_row *row);
WEFT_EXPORT bool weft_next_verdict(struct weft_rows *rows, struct weft_verdict_row *row);

/* Looks up a key in the rows for weft_next_property, without advancing them. Returns whether it is
 * there. Sets *value, which may be NULL, to its value, or to an empty text if it is not. */
WEFT_EXPORT bool weft_find_property(struct weft_rows properties, const char *key,
                                    struct weft_text *value);

#ifdef __cplusplus
}
#endif

#endif
