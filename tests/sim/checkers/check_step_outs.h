/* check_step_outs.h - judges broken links by the faults that were injected, the log, and the
 * clients' results (I132, I133).
 * Memory: the caller's. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_STEP_OUTS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_STEP_OUTS_H

#include "tests/sim/workloads/churn/caller.h"
#include "tests/sim/workloads/links/node_writers.h"

struct check_step_outs {
    struct caller caller;
    const struct node_writers *writers;
    uint32_t broken[NODE_WRITERS_NODES_MAX]; /* bits: its peers across a fault of this round */
    uint32_t out, returning;                 /* bits */
    uint64_t out_ns[NODE_WRITERS_NODES_MAX];
};

void check_step_outs_init(struct check_step_outs *check, struct world *world,
                          const struct node_writers *writers);

/* Requires that all writes since then have succeeded, except the last second's and those at the
 * node `bad`. UINT32_MAX: there is no such node. */
void check_step_outs_service(struct check_step_outs *check, uint64_t since_ns, uint32_t bad);

/* Runs the world until all nodes serve again, which they must within a minute of the repair. */
void check_step_outs_return(struct check_step_outs *check);

/* Requires that every node has every acknowledged write. */
void check_step_outs_data(struct check_step_outs *check);

#endif
