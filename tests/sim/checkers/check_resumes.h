/* check_resumes.h - checks sessions that outlive their lines (I10).
 * A client that returns to its node in time gets its session back. Nothing is lost or repeated,
 * or the client is told that something is lost. A client that returns too late gets no session.
 * Memory: check_resumes_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_RESUMES_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_RESUMES_H

#include "tests/sim/workloads/workload.h"

struct check_resumes_of; /* one client */

struct check_resumes {
    struct sim_clients *clients;
    const struct workload *workload; /* explains ends */
    const struct faults *faults;
    struct check_resumes_of *by_client;
    uint64_t expired; /* clients that returned too late */
};

void check_resumes_init(struct check_resumes *check, struct world *world,
                        const struct faults *faults, struct workload *workload);
void check_resumes_clear(struct check_resumes *check);

#endif
