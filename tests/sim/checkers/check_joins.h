/* check_joins.h - checks questions to nodes that have just started (I46). In quiet, a node is
 * started again, and clients of the others ask all nodes for their status all the time. Each answer
 * must be complete, also if the new node hears the question before it knows who asks.
 * Memory: none. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_JOINS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_JOINS_H

#include "tests/sim/workloads/sim_clients.h"

struct check_joins {
    struct sim_clients *clients;
    uint32_t asked, answered;
};

void check_joins_init(struct check_joins *check, struct sim_clients *clients);

void check_joins_probe(struct check_joins *check, struct world *world);

#endif
