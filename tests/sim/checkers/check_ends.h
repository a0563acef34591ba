/* check_ends.h - checks that a process ends by itself only if it was told to stop, or if another
 * node has its name (I30). */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_ENDS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_ENDS_H

#include "tests/sim/simulator/faults.h"
#include "tests/sim/simulator/world.h"

void check_ends_init(struct world *world, struct faults *faults);

#endif
