/* requests.h - the request/reply service: validates requests and routes them to a handler of a
 * path, or directly to one session. */
#ifndef WEFT_MESH_REQUESTS_REQUESTS_H
#define WEFT_MESH_REQUESTS_REQUESTS_H

#include "mesh/node/log_limiter.h"
#include "mesh/requests/handler_failures.h"
#include "mesh/requests/handler_health.h"
#include "mesh/requests/handler_silence.h"
#include "mesh/requests/moving_handlers.h"
#include "mesh/requests/recent_moves.h"
#include "mesh/requests/request_metrics.h"
#include "mesh/requests/request_queues.h"
#include "mesh/requests/request_reports.h"
#include "mesh/requests/route_cache.h"
#include "mesh/requests/stream_backlog.h"
#include "mesh/service_base/lost_names.h"
#include "mesh/service_base/service_env.h"
#include "proto/field_cache.h"

#define REQUESTS_HANDLER_AWAY "the handler's client was disconnected, and has not returned"

struct choice;
struct emitter;
struct filter;

/* What a forwarded request says about its turn: the fields of the same names in struct request. */
struct slot_claim {
    uint16_t offer, callers;
};

/* A large path that had no handler with a share at that directory_handler_changes. */
struct plain_path {
    uint32_t number; /* of its struct handler_path */
    uint64_t changes;
};

enum { REQUESTS_PLAIN_PATHS = 16 };

struct requests {
    struct service_env env;
    struct inflight_table *table;
    deadline_fn *on_timeout;         /* of its records: request_recovery_due */
    deadline_fn *on_limit_review;    /* adaptive_limit_review */
    struct route_cache *route_cache; /* route of the last request */
    struct field_cache response;     /* the last one decoded: the next often has the same fields */
    struct local_handlers *local_handlers;
    struct records *scatters;       /* requests to filters that began here */
    uint32_t *first_scatter;        /* slot + 1 of each session's newest one */
    size_t scatter_bytes;           /* of their copies */
    struct deadline follow_poll;    /* of their parts that wait for moving sessions */
    struct records *scatter_shares; /* this node's shares of requests to filters */
    struct hashmap shares_by_origin;
    struct recent_moves recent;
    /* Reports the sessions that a filter may miss here: command_coverage_of_request. */
    void (*report_gaps)(void *owner, const struct filter *filter, struct span scope,
                        struct spread *spread);
    /* Reports the durable sessions of absent nodes: command_coverage_count_stranded. */
    uint32_t (*count_stranded)(void *owner, struct lost_names *keepers);
    void *gaps_owner;
    struct missing_topics *missing;
    struct request_metrics *metrics;
    struct handler_health health;
    struct handler_failures failures;
    struct handler_silence silence;
    struct request_queues queues;
    struct keyed reservations; /* of handler_slots.h */
    struct keyed splits;       /* of traffic_split.h */
    uint64_t splits_pruned_ns;
    struct plain_path plain_paths[REQUESTS_PLAIN_PATHS]; /* of pool_sample.h */
    struct moving_handlers moving;
    struct stream_backlogs backlogs;
    bool (*is_subscribed)(struct emitter *emitter, const struct session *session, struct span path);
    struct emitter *emitter;
    /* Stands for the registration that MQTT devices lack. Its number is LOCAL_HANDLERS_NONE. */
    struct local_handler device_handler;
    struct log_limiter denied_recipients;
    struct strbuf default_key;                    /* of the cached route */
    uint8_t sender[REQUEST_PROPERTIES_BYTES_MAX]; /* properties of a caller (dispatch.h) */
    struct request_reports reports;
};

/* Handles REQUEST from a local session. Returns ERROR_OK if it has or will have an outcome. After
 * an error the message is malformed and does not count as a request. */
enum error requests_from_session(struct requests *requests, struct session *session,
                                 const struct message *message);

/* Handle CANCEL from the caller. The outcome is CANCELLED, unless the request has already ended. */
void requests_cancel_from_session(struct requests *requests, const struct session *session,
                                  uint64_t correlation);
void requests_cancel_from_node(struct requests *requests, const struct node *node,
                               uint64_t correlation);

/* Ends a request that no handler gets. If it was sent once and lost, it may have been executed:
 * then the outcome is HANDLER_LOST, whatever is found now. */
void requests_end_unserved(struct requests *requests, struct inflight *inflight, enum error outcome,
                           struct span text);

/* Ends a request with OVERLOADED because the handlers of that path are busy. */
void requests_shed(struct requests *requests, struct inflight *inflight, struct span path,
                   const char *why);

/* Ends a request, and returns true, if the node has stopped waiting for its handler, and the
 * request would time out before the next check. TIMEOUT would suggest that it may have run. */
bool requests_end_if_away(struct requests *requests, struct inflight *inflight,
                          const struct local_handler *handler);

/* Ends a request, and returns true, if its local caller is no longer permitted to resend it. */
bool requests_end_denied(struct requests *requests, struct inflight *inflight, struct span path);

/* Reroutes a request that has no handler, if its caller is still permitted; else ends it. */
void requests_route(struct requests *requests, struct inflight *inflight,
                    const struct payload *payload);

/* The two steps of requests_route for a request to a path. The second sends the request, lets it
 * wait, or ends it, and returns true if the next request like this one would go the same way. */
enum error requests_select(struct requests *requests, struct inflight *inflight,
                           const struct payload *payload, struct choice *choice);
bool requests_send(struct requests *requests, struct inflight *inflight,
                   const struct payload *payload, enum error error, const struct choice *choice);

/* Marks a remote choice with a concurrency as busy, and asks it for offers. Returns false, and does
 * nothing, for any other choice, and for one that is offering a slot now. */
bool requests_await_offer(struct requests *requests, const struct choice *choice);

/* Returns the content of a request that has waited, and drops its copy unless it may be retried.
 * Without memory, ends the request and returns false. */
bool requests_take_copy(struct requests *requests, struct inflight *inflight,
                        struct payload *payload);

/* A request may be retried after its handler was lost if it is idempotent, has a copy, and is below
 * INFLIGHT_RETRIES_MAX. requests_retry requires an entry without a handler. */
bool requests_may_retry(const struct inflight *inflight);
void requests_retry(struct requests *requests, struct inflight *inflight);

/* Returns whether the bytes can be a value of that type. */
bool requests_value_is_valid(uint8_t type, struct span body);

/* Returns the same for all values of a pack that pack_count has accepted. */
bool requests_pack_is_valid(uint8_t type, const struct message *pack);

/* Direct requests go to one session, which must listen on the path (direct_target.h).
 * session_lookup.h finds its node. */

/* Sends a local caller's request to the session or its node, or ends it. */
void requests_direct_route(struct requests *requests, struct inflight *inflight,
                           const struct payload *payload);

/* Delivers another node's request, or ends it; with "moved" if the session is not local. */
void requests_direct_accept(struct requests *requests, struct inflight *inflight,
                            const struct payload *payload);

/* Handles "moved" from `previous`, which named `owner` or 0: tries one more node, or ends. */
void requests_direct_moved(struct requests *requests, struct inflight *inflight,
                           const struct node *previous, uint64_t owner,
                           const struct payload *payload);

/* Returns whether the session's queue and its tenant's quota allow `count` more requests. */
bool requests_admit(const struct requests *requests, const struct session *session, uint32_t count);

/* Retains a copy of a local caller's request or pack, if it may be retried. */
void requests_retain(struct requests *requests, struct inflight *inflight,
                     const struct payload *payload);

/* Returns whether the request's handler is moving (moving_handlers.h). */
bool requests_must_wait(const struct requests *requests, const struct inflight *inflight,
                        struct span path);

#endif
