/* check_transfers.h - checks that a node catches up within a time that follows from the stored
 * bytes and the rates of its link and the writes (I130), and that it then has the same contents as
 * the others (I131). It sees only readiness, and what a client can fetch.
 * Memory: the caller's. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_TRANSFERS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_TRANSFERS_H

#include "proto/topic.h"
#include "tests/sim/workloads/churn/caller.h"
#include "tests/sim/workloads/transfers/steady_writer.h"

struct fetched_topics { /* in the order of their paths */
    uint32_t count;
    uint64_t hash; /* of all paths, versions and values */
    struct topic_version versions[STEADY_WRITER_TOPICS_MAX];
};

struct check_transfers {
    struct caller caller;
    const struct steady_writer *writer;
    uint32_t reference; /* a node that is never absent */
    struct fetched_topics wanted, found;
};

void check_transfers_init(struct check_transfers *check, struct world *world,
                          const struct steady_writer *writer, uint32_t reference);

/* Runs the world until the node is ready and has what the reference has now. Its link must be
 * limited, and faster than the writes. */
void check_transfers_await(struct check_transfers *check, uint32_t node);

/* Runs the world until all running nodes have the same values and history. The writer must pause.
 *   node  the one whose link is limited */
void check_transfers_compare(struct check_transfers *check, uint32_t node);

#endif
