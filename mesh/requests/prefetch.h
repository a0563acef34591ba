/* prefetch.h - sends requests to a worker before it has a free slot, so that it does not idle for a
 * round trip between short jobs. Its library queues them, and reports how long each job ran.
 *
 * Such a request is bound to its worker, which is harmless only while the jobs are as short as
 * expected. If the worker answers nothing for longer, the node recalls what has not started, and
 * sends nothing ahead until the next answer. A handler that blocks its thread cannot answer a
 * recall, and the node cannot reroute what may have started. So a worker at which a request was
 * stuck gets nothing ahead for ten minutes.
 * Memory: each such request has a copy (inflight_copy), from which it is rerouted. */
#ifndef WEFT_MESH_REQUESTS_PREFETCH_H
#define WEFT_MESH_REQUESTS_PREFETCH_H

#include "mesh/requests/requests.h"

/* Returns how many requests the handler may get beyond its concurrency. Jobs that wait for nested
 * requests take unpredictably long, and may need the next slot for those. */
static inline uint32_t prefetch_depth(const struct local_handler *handler)
{
    return handler->tuning == nullptr || handler->waiting_jobs > 0 || handler->occupied > 0
               ? 0
               : handler->tuning->prefetch.depth;
}

/* Prepares a request that is about to be queued to a handler with `hands_back`. Returns whether it
 * exceeds the concurrency, and can be taken back. */
bool prefetch_begin(struct requests *requests, struct local_handler *handler,
                    struct inflight *inflight, const struct payload *payload);

/* Examines a request that leaves the handler, after running for that time or 0. */
void prefetch_ended(struct local_handler *handler, const struct inflight *inflight, uint32_t run_us,
                    uint64_t now_ns);

/* Adapts the depth to an answer that has the job's times, and took that long. */
void prefetch_answered(struct requests *requests, struct local_handler *handler,
                       const struct inflight *inflight, const struct response *response,
                       uint64_t took_ns);

/* Records how long another node took to use an offer, during which the slot was reserved. */
void prefetch_offer_taken(struct local_handler *handler, uint64_t took_ns);

#endif
