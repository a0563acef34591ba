/* request_trace.h - turns the beginning and the end of a request into events, for the active traces
 * (tracer.h) and for the history of failed and slow requests (request_history.h).
 *
 * A request's ID is a hash of its trace key: the instance of the caller's node plus the number that
 * the request first had there. A handler's node knows both, so the key travels only with a request
 * that has been renumbered. Requests that never get an entry are recorded by client_events.h.
 * Memory: allocates nothing. */
#ifndef WEFT_MESH_REQUESTS_REQUEST_TRACE_H
#define WEFT_MESH_REQUESTS_REQUEST_TRACE_H

#include "mesh/requests/requests.h"
#include "mesh/sessions/session_table.h"

struct scatter;

/* Lets the tracer identify the requests that this node sends to its clients. */
void request_trace_init(struct requests *requests);

/* Returns the trace key of the request with that number on that node. The keys of a pack differ
 * only in the lowest six bits, as its numbers do. */
static inline uint64_t request_trace_key(uint64_t instance, uint64_t number)
{
    return instance - instance % PACK_MESSAGES_MAX + number;
}

/* Returns the request's traceparent, and keeps it for the requests that will use its route. */
static inline struct span request_trace_find_parent(struct requests *requests, struct span headers)
{
    return requests->route_cache->traceparent =
               headers.bytes == 0 ? (struct span){} : trace_find_parent(headers);
}

/* The slow paths of the two functions below. */
void request_trace_offer_arrival(struct requests *requests, const struct inflight *inflight,
                                 struct span body);
void request_trace_offer_end(struct requests *requests, const struct inflight *inflight,
                             enum error outcome, struct span text, const struct response *response);

/* Labels the new entry of a local caller's request or pack, and traces its arrival. The entry must
 * still have its first number. */
static inline void request_trace_begin(struct requests *requests, struct inflight *inflight,
                                       struct span path, struct span traceparent, struct span body)
{
    inflight->trace_key =
        request_trace_key(requests->env.context->instance, inflight_number(inflight));
    inflight_label(requests->table, inflight, path, traceparent);
    if (tracer_is_active(&requests->env.sessions->tracer))
        request_trace_offer_arrival(requests, inflight, body);
}

/* Labels the new entry of another node's request or pack. `key` is that of the request, or 0. */
static inline void request_trace_begin_forwarded(struct requests *requests,
                                                 struct inflight *inflight, struct span path,
                                                 struct span traceparent, uint64_t key)
{
    inflight->trace_key =
        key != 0 ? key : request_trace_key(inflight->caller_key, inflight->caller_correlation);
    inflight_label(requests->table, inflight, path, traceparent);
}

/* Records the end of the entry's open requests. Call it once, before the response is sent and while
 * the entry has its handler. response: the one that ends them, or nullptr. */
static inline void request_trace_end(struct requests *requests, const struct inflight *inflight,
                                     enum error outcome, struct span text,
                                     const struct response *response)
{
    /* A short job of a limited worker may have waited long on its caller's node. */
    if (outcome != ERROR_OK || inflight->selection.is_limited ||
        requests->env.context->now_ns - inflight->begun_ns >= REQUEST_HISTORY_SLOW_MS * MS_NS ||
        tracer_is_active(&requests->env.sessions->tracer))
        request_trace_offer_end(requests, inflight, outcome, text, response);
}

/* Do the same for a request to a filter, whose parts share its ID. */
void request_trace_begin_scatter(struct requests *requests, struct scatter *scatter,
                                 const struct payload *payload);
void request_trace_end_scatter(struct requests *requests, const struct scatter *scatter,
                               enum error outcome, struct span text);

#endif
