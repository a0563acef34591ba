/* check_incarnations.h - checks that incarnations only rise, and only by their own member's word
 * (I21). Only that word may make a dead member alive again (I20). It sees gossip as it is sent,
 * and notices.
 * Memory: check_incarnations_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_INCARNATIONS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_INCARNATIONS_H

#include "tests/sim/simulator/faults.h"
#include "tests/sim/simulator/world.h"

struct incarnation_told; /* what one node said last of another */

struct check_incarnations {
    const struct faults *faults;
    uint64_t *said;                /* [node]: the highest that its present instance sent */
    uint64_t *said_by;             /* [node]: that instance */
    struct incarnation_told *told; /* [by * nodes + of] */
    uint32_t *lives;               /* [node]: the life in which it was said */
};

void check_incarnations_init(struct check_incarnations *check, struct world *world,
                             const struct faults *faults);
void check_incarnations_clear(struct check_incarnations *check);

#endif
