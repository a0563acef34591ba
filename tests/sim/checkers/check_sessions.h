/* check_sessions.h - checks that session ids never repeat (I7), and that a session ends with a
 * reason that is true (I9).
 * Memory: check_sessions_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_SESSIONS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_SESSIONS_H

#include "tests/sim/workloads/workload.h"

struct check_sessions {
    struct sim_clients *clients;
    const struct workload *workload; /* explains ends */
    struct session_id *ids;          /* all ids that were ever given, a hash table */
    uint32_t count, capacity;
    uint64_t told[16]; /* ends of sessions, by reason */
};

void check_sessions_init(struct check_sessions *check, struct workload *workload);
void check_sessions_clear(struct check_sessions *check);

#endif
