/* pool_workers.h - the workers of a pool. Each runs `jobs` jobs at a time, and keeps further
 * requests in a FIFO queue. A job is a timer, so that a large pool needs no cores. Like a blocking
 * handler, a worker finishes a job that it has started, and skips a cancelled one that waits. */
#ifndef WEFT_BENCH_POOL_WORKERS_H
#define WEFT_BENCH_POOL_WORKERS_H

#include "bench/pool_driver.h"

/* Runs the workers until the parent ends the process. Returns false if they could not run. */
bool pool_workers_run(struct pool_side *side);

/* ---- called by drivers ---- */

/* Starts or queues a job. A probe or a corrupt payload is returned at once. */
void pool_workers_on_request(struct pool_link *link, const struct pool_reply *reply,
                             const void *data, size_t bytes);

/* Drops a request unless its job has started. */
void pool_workers_on_cancelled(struct pool_link *link, uint64_t responder);

#endif
