/* pool_model.h - the load on a pool as a function of the settings: when requests arrive, how long
 * their jobs take, and what an ideal queue makes of them. Times count from the start of the
 * warm-up, which has the rate of the first phase. Requests are numbered from 1. */
#ifndef WEFT_BENCH_POOL_MODEL_H
#define WEFT_BENCH_POOL_MODEL_H

#include "bench/bench.h"

/* A position in the Poisson process of the arrivals. It starts as all zero. */
struct pool_model_arrival {
    uint64_t number, at_ns;
};

/* Advances to the next arrival of an open loop. After the last one, at_ns is UINT64_MAX. */
void pool_model_next_arrival(const struct bench_settings *settings,
                             struct pool_model_arrival *arrival);

/* Returns when a phase begins. For phases_count, that is the end of the last one. */
uint64_t pool_model_phase_start_ns(const struct bench_settings *settings, uint32_t phase);

/* Returns the phase of a time, or phases_count for one in the warm-up or after the end. */
uint32_t pool_model_phase_at(const struct bench_settings *settings, uint64_t at_ns);

uint64_t pool_model_service_ns(const struct bench_settings *settings, uint64_t number);

/* Returns the jobs per second that the workers can do, or 0 if jobs take no time. */
double pool_model_capacity(const struct bench_settings *settings);

/* Adds each request's latency in an ideal system to the histogram of its phase. That system has one
 * unbounded FIFO queue for all workers, and no delays, failures or timeouts. Returns false without
 * memory. */
bool pool_model_ideal(const struct bench_settings *settings,
                      struct histogram latency[BENCH_PHASES_MAX]);

#endif
