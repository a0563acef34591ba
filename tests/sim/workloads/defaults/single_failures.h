/* single_failures.h - runs nodes with the daemon's defaults through one failure at a time. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_DEFAULTS_SINGLE_FAILURES_H
#define WEFT_TESTS_SIM_WORKLOADS_DEFAULTS_SINGLE_FAILURES_H

#include "tests/sim/workloads/defaults/data_clients.h"

/* Runs a world whose nodes are stopped, and adds the checked obligations to `promises`. */
void single_failures_run(struct world *world, struct promises *promises);

#endif
