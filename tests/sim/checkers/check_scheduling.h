/* check_scheduling.h - checks the scheduler of a quiet pool under a real mix (I152, I153): job
 * lengths that vary and change, workers of different speeds, keys, and nested requests.
 * Memory: none of its own. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_SCHEDULING_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_SCHEDULING_H

#include "tests/sim/checkers/pool_probe.h"

/* Requires that all workers are registered, idle and healthy, and that the keys' owners are
 * known. */
void check_scheduling_probe(struct pool_probe *probe);

#endif
