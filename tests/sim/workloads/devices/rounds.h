/* rounds.h - injects one failure at a time while devices are busy, and ends periods. Storms mostly
 * exceed the single failure that the promises allow, so rounds supply most obligations. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_DEVICES_ROUNDS_H
#define WEFT_TESTS_SIM_WORKLOADS_DEVICES_ROUNDS_H

#include "tests/sim/workloads/devices/fleet.h"

/* Repairs the cluster after a storm, gives the verdicts on it, and plays some rounds. */
void rounds_play(struct fleet *fleet);

#endif
