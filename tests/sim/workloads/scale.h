/* scale.h - takes a cluster of whole nodes through a simultaneous start, departures and starvation,
 * while the nodes pay for each input with time on shared processors. Recovery work that grows when
 * answers are slow then feeds on itself, as it does on a real machine.
 *
 * After each event, the cluster must settle in time and within a budget of frames per node. No
 * joiner may begin alone, and no running node may be declared dead unless it is starving. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_SCALE_H
#define WEFT_TESTS_SIM_WORKLOADS_SCALE_H

#include "tests/sim/workloads/measure.h"

/* Prints a line for each event. Returns false if one has failed its checks. */
bool scale_measure(const struct measure_options *options);

#endif
