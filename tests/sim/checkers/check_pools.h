/* check_pools.h - checks a pool of workers after faults have ended (I145 to I147, I154). Every slot
 * can be used from every node, no request waits beside an idle worker, a flood starves no other
 * caller, a failing worker is avoided, a frozen one loses its keys, and the parent path takes over
 * from workers that have ended.
 * Memory: none of its own. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_POOLS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_POOLS_H

#include "tests/sim/workloads/workers/sim_workers.h"

/* Runs the world for up to a few minutes, and may drain and restart a node. Only this function may
 * connect and register the workers meanwhile.
 *   had_faults      nodes may have taken healthy workers for unresponsive
 *   return_at_once  the workers have promised to reconnect immediately */
void check_pools_probe(struct sim_workers *workers, struct world *world, bool had_faults,
                       bool return_at_once);

#endif
