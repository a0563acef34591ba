/* run.h - runs one simulation with the given options and returns its result.
 *
 *     [boot] -> agree -> ( [storm] -> [heal] -> agree -> [calm] )* -> over
 */
#ifndef WEFT_TESTS_SIM_SIMULATOR_RUN_H
#define WEFT_TESTS_SIM_SIMULATOR_RUN_H

#include <stdint.h>

#include "tests/sim/simulator/faults.h"
#include "tests/sim/simulator/tally.h"

struct run_options {
    uint64_t seed;
    uint32_t nodes;
    uint64_t ms;         /* virtual */
    uint32_t asks;       /* requests in a row, where a client asks a path */
    uint32_t topic_kib;  /* each node's memory of topics, to be filled; 0: never full */
    bool drains_briefly; /* as in struct world */
    bool mixes_paths;    /* as in struct world */
    bool flaps;          /* as in struct world */
    bool syncs_always;   /* as in struct world */
    bool is_strict;      /* as in struct world */
    uint32_t faults;     /* a bit for each kind that may be on */
    bool has_controllers;
    enum world_subject subject;
    bool has_splits;
    bool rejects;        /* cuts answer, as a firewall does */
    bool outlasts_hints; /* as in struct world */
    bool forges;         /* corrupted frames arrive although the workload has devices */
    bool is_swarm;       /* the seed draws which are */
    bool is_safe;        /* sessions.safety is majority */
    bool has_majority;   /* as writes.min_members */
    bool ignores_wall; /* wall clocks never jump: for the comparison with a run in which they do */
    /* No jump moves a node's shared clock, which dates its writes, and so rightly changes a run. */
    bool spares_shared_clock;
    const char *trace; /* a file to write, or NULL */
};

struct run_result {
    char failed_check[WORLD_CHECK_BYTES]; /* empty: passed */
    double failed_at_s;                   /* virtual */
    uint64_t events, hash;
    double virtual_s, wall_s, cpu_s;
    uint64_t gossip_bytes, forward_bytes, false_deaths;
    struct tally tally;
};

/* Runs one world to its end. Deterministic but for wall_s. */
void run_world(const struct run_options *options, struct run_result *result);

#endif
