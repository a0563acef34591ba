/* pool_callers.h - the callers of a pool. In an open loop they take turns at sending the arrivals
 * of pool_model.h, and latency counts from the scheduled time. In a closed loop, each keeps
 * `pipeline` requests outstanding. */
#ifndef WEFT_BENCH_POOL_CALLERS_H
#define WEFT_BENCH_POOL_CALLERS_H

#include "bench/pool_driver.h"

/* Runs the callers until the parent ends the process. Returns false if they could not run. */
bool pool_callers_run(struct pool_side *side);

/* ---- called by drivers ---- */

/* Ends a call. With WEFT_OK, the response must be the request's payload. */
void pool_callers_on_response(struct pool_call *call, const struct weft_response *response);

/* Returns the call to which a response with this payload belongs, or NULL if it has ended. */
struct pool_call *pool_callers_find(struct pool_link *link, const struct payload *payload);

#endif
