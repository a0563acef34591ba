/* traffic_worker.h - a worker process of traffic.h. Each runs its share of the publishers and
 * subscribers on topics of its own, so it verifies its messages without the others. */
#ifndef WEFT_BENCH_TRAFFIC_WORKER_H
#define WEFT_BENCH_TRAFFIC_WORKER_H

#include "bench/load.h"
#include "bench/worker.h"

struct traffic_report {
    struct worker_report common;
    struct load_counts counts;
};

/* Connects, waits for the start, and runs the load.
 *   job  a struct worker_job */
int traffic_worker_run(const void *job, uint32_t number, int commands, int reports);

#endif
