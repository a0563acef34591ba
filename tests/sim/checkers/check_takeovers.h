/* check_takeovers.h - checks sessions that follow their clients to other nodes (I37, I38).
 * A client that comes back to any node has the same session, in a later epoch. In quiet that holds
 * for each client, also after its node died or nodes drained while it was away, and the session is
 * as the client left it. A closed session stays closed.
 * Memory: check_takeovers_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_TAKEOVERS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_TAKEOVERS_H

#include "tests/sim/workloads/sim_clients.h"

struct check_takeovers_of; /* one client */

struct check_takeovers {
    struct sim_clients *clients;
    struct check_takeovers_of *by_client;
    uint32_t values; /* given to properties so far */
    bool keeps_away; /* clients that have lost their connections must not resume now */
};

void check_takeovers_init(struct check_takeovers *check, struct sim_clients *clients);
void check_takeovers_clear(struct check_takeovers *check);

/* Has the client give its session a property with a new value. */
void check_takeovers_change(struct check_takeovers *check, struct world *world, uint32_t client);

/* In quiet: lets clients move, and nodes die. */
void check_takeovers_probe(struct check_takeovers *check, struct world *world);

#endif
