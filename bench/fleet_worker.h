/* fleet_worker.h - one client process of `weftbench fleet`. */
#ifndef WEFT_BENCH_FLEET_WORKER_H
#define WEFT_BENCH_FLEET_WORKER_H

#include "bench/fleet_client.h"
#include "bench/procs.h"

enum fleet_phase {
    PHASE_NONE,
    PHASE_PROVISION, /* each device creates its session and its status */
    PHASE_RUN,       /* devices take turns, until the next command */
    PHASE_SETTLE,    /* everything that was sent is acknowledged */
    PHASE_CHECK,     /* each device resumes its session, and must have all its messages */
    PHASE_REMOVE,    /* each device removes its session and its status */
};

struct fleet_command {
    enum fleet_phase phase;
    uint32_t broadcasts; /* wanted since the start */
};

struct fleet_report {
    enum fleet_phase finished;
    uint32_t connected;
    uint64_t turns; /* begun in this phase */
    uint64_t counts[FLEET_COUNTS_END];
    struct histogram latency; /* from a turn's first connection attempt to CONNACK, in PHASE_RUN */
};

/* The job is a struct bench_settings. */
procs_work fleet_worker_run;

#endif
