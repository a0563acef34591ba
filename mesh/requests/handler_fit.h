/* handler_fit.h - corrects the ranking of a pool for one request, by the time that it has left.
 *
 * A free worker that is too slow for the request, or that seems unresponsive, is a spare. It gets
 * the request unless another free worker can finish it in time, or a busy one is worth waiting for.
 * So no request is refused while a worker is free. */
#ifndef WEFT_MESH_REQUESTS_HANDLER_FIT_H
#define WEFT_MESH_REQUESTS_HANDLER_FIT_H

#include "mesh/requests/requests.h"

/* Returns a worker's service time, as far as this node knows it. */
struct service_time handler_fit_service(const struct requests *requests,
                                        const struct handler_entry *entry);

/* Ranks the pool again. Returns whether the request must wait although it has a spare. */
bool handler_fit_rank(struct requests *requests, const struct choice_search *search,
                      const struct inflight *inflight, struct handler_pool *pool);

#endif
