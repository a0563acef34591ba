/* check_missing.h - checks which handlers are told of subscriptions to missing topics (I25).
 * Only registered handlers are told, and only of real subscriptions: each once, or as part of a
 * count, and once more for each handler that may have been lost. A node tells its handlers of one
 * selector at most once a second. In quiet exactly one handler of the mesh is told: one at the
 * longest path, preferably on the subscriber's node.
 * Memory: check_missing_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_MISSING_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_MISSING_H

#include "tests/sim/simulator/faults.h"
#include "tests/sim/workloads/sim_clients.h"

enum { CHECK_MISSING_SELECTORS = 6, CHECK_MISSING_TEXT_BYTES = 32 };

/* What was told of one selector at one node, in one of its lives. */
struct missing_told {
    uint32_t life;
    uint64_t since_ns; /* by its clock: no session missed the topic before */
    uint64_t heard;
};

/* A probe: a selector of its own, and the handler that was told. */
struct missing_probe {
    char selector[CHECK_MISSING_TEXT_BYTES];
    uint32_t subscriber, heard, handler;
};

struct check_missing {
    const struct faults *faults;
    struct sim_clients *clients;
    uint64_t said[CHECK_MISSING_SELECTORS], heard[CHECK_MISSING_SELECTORS];
    struct missing_told *told; /* [node * CHECK_MISSING_SELECTORS + selector] */
    struct missing_probe *probes;
    uint32_t probes_count, probes_made, registrations;
    uint64_t notices, coalesced;
    uint64_t handler_lines; /* connections that handlers have had */
};

void check_missing_init(struct check_missing *check, struct world *world,
                        const struct faults *faults, struct sim_clients *clients);
void check_missing_clear(struct check_missing *check);

/* Makes a client register for missing topics at a path, by its number. */
void check_missing_register(struct check_missing *check, struct world *world, uint32_t client,
                            uint32_t path);

/* Makes a client subscribe to a missing topic. */
void check_missing_subscribe(struct check_missing *check, struct world *world, uint32_t client,
                             uint32_t selector);

/* In quiet: each observer subscribes to a missing topic. Runs the world for a while. */
void check_missing_probe(struct check_missing *check, struct world *world);

#endif
