/* check_limits.h - checks that sessions get the calls that their limit allows, and no more (I54).
 * The checker has its own count of what is left of a session's second. Clients ask for a path that
 * nobody serves, so their node answers at once.
 * Memory: check_limits_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_LIMITS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_LIMITS_H

#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

struct limited_call {
    uint32_t client, visit, line;
    uint64_t delivered_ns;
    bool is_told;
    bool was_alone; /* its session had no other call under way */
    bool is_due;    /* within the limit: it may not wait */
};

/* What is left of a session's second, in calls times 10^9. It is between these two: answers that
 * came late, and the first moment at another node, leave a doubt. */
struct limited_client {
    uint32_t visit, epoch;
    uint64_t least, most, at_ns;
    uint32_t first;      /* earlier calls may be lost */
    uint32_t open;       /* later ones without an answer */
    uint64_t unclear_ns; /* until then, lost calls may still be carried out */
};

struct check_limits {
    const struct faults *faults;
    struct sim_clients *clients;
    struct limited_client *all; /* by client */
    struct limited_call *calls; /* [number - 1] */
    uint32_t count, capacity;
    bool is_strict;
};

void check_limits_init(struct check_limits *check, struct world *world, const struct faults *faults,
                       struct sim_clients *clients);
void check_limits_clear(struct check_limits *check);

/* Lets a client make one call. */
void check_limits_ask(struct check_limits *check, struct world *world, uint32_t client);

/* Sets whether nothing disturbs the mesh, so that calls come when they are said. */
void check_limits_set_strict(struct check_limits *check, const struct world *world, bool is_strict);

/* In quiet: says what a present client lacks, or NULL. state: the struct check_limits. */
const char *check_limits_lacks(const void *state, const struct world *world);

#endif
