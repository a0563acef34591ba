/* check_remains.h - checks that nodes that are long gone appear neither in the sessions file nor in
 * the lists of logs that nodes exchange (I83).
 * Memory: the caller's. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_REMAINS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_REMAINS_H

#include "tests/sim/workloads/churn/caller.h"

enum { CHECK_REMAINS_DEPARTURES_MAX = 64, CHECK_REMAINS_QUIET_MS = 70000 };

struct departure {
    uint64_t instance, at_ns;
    bool is_graceful;
    bool is_overdue; /* every node has since had an occasion to drop its log */
};

struct check_remains {
    struct departure departures[CHECK_REMAINS_DEPARTURES_MAX];
    uint32_t count;
    struct session_id device;
    uint8_t block[MESH_PERSIST_BYTES_MAX];
};

void check_remains_init(struct check_remains *check, struct world *world);

/* Sends a message to a durable session through that node, which leaves a mark in the session. */
void check_remains_emit(struct check_remains *check, struct caller *caller, uint32_t node);

/* Records that a node has ended, once the others have noticed. */
void check_remains_departed(struct check_remains *check, const struct world *world, uint32_t node,
                            bool is_graceful);

/* Checks the sessions that a node would write to a new file. Call it when no node has started or
 * ended for CHECK_REMAINS_QUIET_MS, which covers topics.wait. */
void check_remains_verify(struct check_remains *check, struct world *world, uint32_t node);

#endif
