/* check_ties.h - checks topics that are removed with their session (I45). In quiet, clients of one
 * node are away for seconds while that node dies and is started again at once. Sometimes
 * a node is then cut off for longer than its sessions last. All topics of sessions that go on must
 * stay, and those of sessions that end must go.
 * Memory: check_ties_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_TIES_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_TIES_H

#include "tests/sim/workloads/sim_clients.h"

struct check_ties {
    struct sim_clients *clients;
    uint32_t *tied;    /* by client: how many topics are tied to its session */
    uint32_t *counted; /* by observer: how many its node has, as asked last */
    uint32_t round;    /* topics of an earlier one may still be there */
    uint32_t away;     /* clients of this node do not come back yet; UINT32_MAX: none */
};

void check_ties_init(struct check_ties *check, struct sim_clients *clients);
void check_ties_clear(struct check_ties *check);

/* Returns whether a client that has lost its line stays away. */
bool check_ties_keeps_away(const struct check_ties *check, uint32_t client);

void check_ties_probe(struct check_ties *check, struct world *world);

#endif
