/* login_storm.h - the scenario of --logins, with a small sessions.max and a short grace period. It
 * checks I86 and I87, and fails if a run does not reach both limits. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_LOGIN_STORM_H
#define WEFT_TESTS_SIM_WORKLOADS_LOGIN_STORM_H

#include "tests/sim/simulator/world.h"

/* Starts the nodes of a new world, which needs at least two, and runs the scenario. */
void login_storm_run(struct world *world);

#endif
