/* check_renewals.h - checks that a login has the same end wherever its session goes (I51).
 * Half of the clients renew their logins when they are asked, and keep their sessions. The others
 * lose theirs when the grace is over, and not before. Meanwhile one node dies.
 * Memory: check_renewals_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_RENEWALS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_RENEWALS_H

#include "tests/sim/workloads/sim_clients.h"

struct check_renewals_of; /* one client */

struct check_renewals {
    struct sim_clients *clients;
    struct check_renewals_of *by_client;
    uint64_t lasts_ms; /* what the handler says of logins: as in DECISION */
};

void check_renewals_init(struct check_renewals *check, struct sim_clients *clients);
void check_renewals_clear(struct check_renewals *check);

/* In quiet: lets all movers log in, and one node die. */
void check_renewals_probe(struct check_renewals *check, struct world *world);

#endif
