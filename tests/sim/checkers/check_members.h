/* check_members.h - checks that all live nodes agree on the members of the mesh within the bound
 * after the last fault (I20), and that no undisturbed node is declared dead.
 * It sees the nodes' notices and the fault schedule.
 * Memory: the caller's. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_MEMBERS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_MEMBERS_H

#include "tests/sim/simulator/faults.h"
#include "tests/sim/simulator/world.h"

struct check_members {
    const struct faults *faults;
    uint64_t false_deaths; /* of nodes that no fault touched */
    uint64_t *suspected;   /* [node]: its present instance, if any node suspected it */
};

void check_members_init(struct check_members *check, struct world *world,
                        const struct faults *faults);
void check_members_clear(struct check_members *check);

/* Returns how long agreement may take after the last fault: the longest suspicion, 6 log2(N)
 * gossip intervals, and one round of anti-entropy. */
uint64_t check_members_bound_ms(const struct world *world);

/* Runs until all agree and still do so a while later. Fails the world if that takes longer than
 * the bound. */
void check_members_converge(struct check_members *check, struct world *world);

/* Fails the world if an undisturbed node is held dead for longer than the bound. */
void check_members_look(struct check_members *check, struct world *world);

#endif
