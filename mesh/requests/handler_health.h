/* handler_health.h - passive health checks of handler sessions, with a circuit breaker for each.
 *
 * A node judges local and remote handlers alike, from the requests and logins that it sends them.
 * A handler is unresponsive once they have waited for some seconds and it has answered none.
 * Selection then prefers any other handler, except for an occasional trial request. Any answer
 * restores it, so a handler that is slow but works keeps its share.
 * Memory: a record in MEMORY_TABLES for each handler session that was used in the last minutes. */
#ifndef WEFT_MESH_REQUESTS_HANDLER_HEALTH_H
#define WEFT_MESH_REQUESTS_HANDLER_HEALTH_H

#include "mesh/base/slots.h"
#include "mesh/requests/inflight.h"
#include "mesh/service_base/service_env.h"

struct health_record;

struct handler_health {
    const struct service_env *env;
    struct slots records;
    struct hashmap by_session;
    struct health_record *last; /* found last; consecutive responses mostly share a handler */
    uint32_t unresponsive;      /* records in that state */
    uint64_t scan_ns, prune_ns; /* when each is due next */
};

void handler_health_init(struct handler_health *health, const struct service_env *env);
void handler_health_clear(struct handler_health *health);

/* Records that the handler has answered a request that was sent at sent_ns. */
void handler_health_answered(struct handler_health *health, struct session_id handler,
                             uint64_t sent_ns);

/* Does the same for `count` requests, which also measure its pace. */
void handler_health_served(struct handler_health *health, struct session_id handler,
                           uint64_t sent_ns, uint32_t count);

/* Returns the most requests that the handler has lately answered within 5 ms. */
uint32_t handler_health_peak(const struct handler_health *health, struct session_id handler);

/* Returns whether the handler's last pace was at least pace_min, and both its mean latency and its
 * present silence are below two thirds of the other handler's mean latency. */
bool handler_health_outruns(const struct handler_health *health, struct session_id handler,
                            uint32_t pace_min, struct session_id other);

/* Records that a request that was sent at sent_ns has timed out or was cancelled. */
void handler_health_abandoned(struct handler_health *health, struct session_id handler,
                              uint64_t sent_ns);

/* Does the same for a handler with a concurrency, but not for the first request since its last
 * answer. That may be one bad job, and avoiding the handler would leave its other slots idle. */
void handler_health_job_abandoned(struct handler_health *health, struct session_id handler,
                                  uint64_t sent_ns);

/* Finds unresponsive handlers before their requests time out. Call it before choosing among several
 * handlers. O(requests in flight) twice a second, and otherwise O(1). */
void handler_health_scan(struct handler_health *health, struct inflight_table *table);

/* Returns whether the handler is unresponsive and no trial is due. */
bool handler_health_is_avoided(const struct handler_health *health, struct session_id handler);

/* Records that the handler was selected. Returns true if the request is a trial, in which case the
 * next request must be routed anew. */
bool handler_health_begin_trial(struct handler_health *health, struct session_id handler);

/* Returns whether the request reflects its handler's health. One that a caller can aim at a
 * handler, by its ID or with a key, does not. */
static inline bool handler_health_applies(const struct inflight *inflight)
{
    enum inflight_end_type handler = inflight->ends[INFLIGHT_HANDLER].end_type;
    return !inflight->is_to_session && inflight->selection.affinity == 0 &&
           (handler == INFLIGHT_AT_SESSION || handler == INFLIGHT_AT_NODE);
}

#endif
