/* pool_probe.h - the steps that the checks of a quiet pool share (check_pools.h).
 * Memory: none of its own. */
#ifndef WEFT_TESTS_SIM_CHECKERS_POOL_PROBE_H
#define WEFT_TESTS_SIM_CHECKERS_POOL_PROBE_H

#include "tests/sim/workloads/workers/sim_workers.h"

enum {
    STEP_MS = 10,
    SERVICE_MS = 40,
    IDLE_MS = 250,      /* many round trips, which take a few ms in quiet */
    PATIENT_MS = 60000, /* a timeout that no queue of these probes can exceed */
    /* Longer than a hung request keeps its slot, and than the interval between the trials of a
     * worker that is avoided. */
    RECOVERY_MS = 90000,
    KNOWN_MS = 1000, /* until all nodes know of a change */
};

struct pool_probe {
    struct sim_workers *workers;
    struct check_jobs *jobs;
    struct sim_clients *clients;
    struct world *world;
    uint32_t slots; /* of the pool */
};

bool pool_probe_is_present(const struct pool_probe *probe, uint32_t client);

/* Draws a caller that is present. */
uint32_t pool_probe_draw_caller(const struct pool_probe *probe);

/* Sends requests with the timeout PATIENT_MS. */
void pool_probe_send_jobs(struct pool_probe *probe, uint32_t client, uint32_t count,
                          enum job_path path, uint32_t key);

/* Runs the world until a condition holds, or fails it. */
void pool_probe_await_that(struct pool_probe *probe, bool (*holds)(struct pool_probe *),
                           const char *claim);

/* Return whether all requests and jobs have ended, or wait for that. */
bool pool_probe_is_idle(struct pool_probe *probe);
void pool_probe_await_idle(struct pool_probe *probe);

#endif
