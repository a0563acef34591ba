/* adaptive_limit.h - gives a concurrency to a local request handler that has declared none, while
 * it is overloaded. Its requests then wait at their callers' nodes, which refuse what cannot finish
 * in time, instead of expiring in the worker.
 *
 * A handler that holds requests on purpose also has many, and answers them late. So a limit begins
 * only on the evidence of a queue that has grown too long: the handler answers its oldest requests
 * first, its latency has risen, and requests expire whose timeouts used to suffice.
 *
 *     unlimited --- that evidence ---> limited, and reviewed after each half timeout
 *         ^                               |
 *         +--- the limit is not reached for 10 s, or most requests expire even one at a time */
#ifndef WEFT_MESH_REQUESTS_ADAPTIVE_LIMIT_H
#define WEFT_MESH_REQUESTS_ADAPTIVE_LIMIT_H

#include "mesh/requests/requests.h"

/* With fewer requests in flight, the order of the answers shows nothing. */
enum { ADAPTIVE_LIMIT_BACKLOG_MIN = 8 };

/* Examines a request of an unlimited handler that has just ended, and has left such a backlog. */
void adaptive_limit_watch(struct requests *requests, struct local_handler *handler,
                          const struct inflight *inflight, enum error outcome);

/* Counts a request that has just ended at a handler with `has_adaptive_limit`. */
void adaptive_limit_count(struct requests *requests, struct local_handler *handler,
                          const struct inflight *inflight, enum error outcome);

/* Begins, adapts or ends a limit. It is requests->on_limit_review. */
void adaptive_limit_review(struct deadline *due);

#endif
