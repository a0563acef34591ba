/* scale.h - `weftbench scale`: runs a workload on clusters of several sizes, with the same load per
 * node. */
#ifndef WEFT_BENCH_SCALE_H
#define WEFT_BENCH_SCALE_H

#include "bench/bench.h"

/* Sets the load of a series for which neither --rate nor --pipeline is given. */
void scale_choose_load(struct bench_settings *settings);

/* Derives the settings of the run on that many nodes. Returns an error, or NULL. */
const char *scale_settings(const struct bench_settings *per_node, uint32_t nodes,
                           struct bench_settings *run);

/* Measures all sizes, and reports those that were finished, even after a signal or an error. */
enum bench_exit scale_run(const struct bench_settings *settings);

#endif
