/* measure.h - runs experiments with the product's defaults: how fast changes become known, what
 * that costs, and how many healthy nodes are declared dead. Prints a line for each. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_MEASURE_H
#define WEFT_TESTS_SIM_WORKLOADS_MEASURE_H

#include <stdint.h>

#define MEASURE_NAMES                                                                              \
    "crash, vanish, outage, split, join, idle, stall, loss, restart, start or scale"

struct measure_options {
    const char *what;
    uint64_t seed;
    uint32_t nodes, runs; /* 0: the experiment's own choice */
    bool has_majority;    /* scale: writes.min_members is a majority */
    bool is_alone; /* membership alone; in crash, vanish, outage, split, idle the nodes know each
                             other */
};

bool measure_is_known(const char *what);

/* Runs an experiment. Returns false if it did not reach its end. */
bool measure_run(const struct measure_options *options);

#endif
