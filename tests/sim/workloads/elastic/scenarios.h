/* scenarios.h - directed runs with drains, restarts, full nodes and rebalancing rounds. The
 * seed modulo the number of scenarios selects one, and the rest of it varies timing and victims. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_ELASTIC_SCENARIOS_H
#define WEFT_TESTS_SIM_WORKLOADS_ELASTIC_SCENARIOS_H

#include "tests/sim/simulator/world.h"

enum { SCENARIOS_NODES = 10 };

/* Runs a scenario in a world of SCENARIOS_NODES stopped nodes. */
void scenarios_run(struct world *world);

#endif
