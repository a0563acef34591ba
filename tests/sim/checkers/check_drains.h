/* check_drains.h - checks that nobody notices when a node drains (I39). In quiet, clients of all
 * other nodes ask a handler whose node drains. Its client uses two lines meanwhile, for which two
 * simulated clients are needed. Each request must be answered with OK, and the node must be gone in
 * time.
 * Memory: none. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_DRAINS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_DRAINS_H

#include "tests/sim/workloads/sim_clients.h"

struct check_drains {
    struct sim_clients *clients;
    bool is_on, is_told;   /* told: MOVE has come */
    uint32_t former, next; /* clients: the session's first line, and its second one */
    uint32_t asked, answered;
};

void check_drains_init(struct check_drains *check, struct sim_clients *clients);

/* Returns whether the client's line ends because its session uses another one. */
bool check_drains_explains(const struct check_drains *check, uint32_t client,
                           enum close_reason reason);

void check_drains_probe(struct check_drains *check, struct world *world);

#endif
