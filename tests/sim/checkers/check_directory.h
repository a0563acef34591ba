/* check_directory.h - checks that every node knows all sessions and handlers (I17), and each
 * session at one node (I6).
 * Nothing of an old instance (I18) or of a dead node (I19) may remain. The observers ask the
 * nodes as clients, and the checker compares the answers with what clients were told.
 * Memory: check_directory_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_DIRECTORY_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_DIRECTORY_H

#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

struct check_directory_view {
    bool was_told_counts, was_told_handlers;
    uint32_t sessions, handlers; /* in its directory */
    uint32_t sessions_here;
    uint64_t hash;
    uint32_t rows_right, rows_wrong; /* of its list of handlers */
};

struct check_directory {
    struct sim_clients *clients;
    struct check_directory_view *views; /* the answers of each node in this round */
    struct session_id *over;            /* ended sessions, the oldest first */
    uint32_t over_count, over_capacity;
    uint64_t round;   /* the correlation of its questions */
    uint64_t lookups; /* by-id questions under way in this round */
    uint32_t wrong;   /* answers to them */
    char difference[160];
};

void check_directory_init(struct check_directory *check, struct world *world,
                          struct sim_clients *clients);
void check_directory_clear(struct check_directory *check);

/* Runs until every directory is right. Fails the world if that takes longer than the bound.
 * Members must agree and clients must be quiet. */
void check_directory_converge(struct check_directory *check, struct world *world);

#endif
