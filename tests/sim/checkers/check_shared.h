/* check_shared.h - checks the shared configuration from outside. It reads documents with code of
 * its own.
 *   I40  the rights in force are those that every current document gives
 *   I41  a replaced document never returns to a node, unless its disk had not got the new one
 *   I42  a push is on a disk when it is acknowledged
 *   I43  nodes that agree on members have the same documents soon after
 *   I44  a node that starts has the documents before it opens sessions
 *   I77  concurrent bans merge, and none that reached a disk is dropped
 * Memory: check_shared_clear frees all. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_SHARED_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_SHARED_H

#include "proto/command.h"
#include "tests/sim/workloads/sim_clients.h"

enum { CHECK_SHARED_USERS = 4, CHECK_SHARED_ROLES = 3, CHECK_SHARED_WORDS = 5 };

enum { CHECK_SHARED_BANS = 1024 }; /* the users b0, b1 .., each of whom is banned at most once */

extern const char *const check_shared_words[CHECK_SHARED_WORDS]; /* permissions in documents */

/* What a node had in this life. */
struct shared_life {
    uint32_t life;
    uint64_t versions[SHARED_CURRENT_MAX]; /* current; 0 ends them */
    bool bans[CHECK_SHARED_BANS];          /* in force */
    uint64_t *replaced;
    size_t replaced_count;
    uint64_t ready_ns; /* when it was ready; 0: it is not */
    uint64_t ready_with[SHARED_CURRENT_MAX];
    size_t ready_replaced; /* how many of `replaced` it had then */
};

struct check_shared {
    struct sim_clients *clients;
    struct shared_life *lives; /* by node */
    uint32_t count;
    uint64_t conflicts, acknowledged;
};

void check_shared_init(struct check_shared *check, struct world *world,
                       struct sim_clients *clients);
void check_shared_clear(struct check_shared *check);

/* Checks the answer to a push at the client's node. Returns the new version; 0: it was refused. */
uint64_t check_shared_answer(struct check_shared *check, struct world *world, uint32_t client,
                             const struct message *message);

/* Returns whether all nodes that take part and run have the same documents. */
bool check_shared_agrees(const struct check_shared *check, const struct world *world);

/* Returns whether the node had the document, or one that replaces it, when it became ready. */
bool check_shared_was_ready_with(const struct check_shared *check, uint32_t node, uint64_t version);

#endif
