/* sim_workers.h - simulates workers as the client libraries implement them. Each serves one path,
 * runs at most `concurrency` requests at once, and then answers every request that it receives. A
 * worker fails the world if its node sends it more than that number, unless it may hand the request
 * back (I141). Workers differ in speed, and their jobs can make nested requests.
 * Memory: sim_workers_clear frees it. */
#ifndef WEFT_TESTS_SIM_WORKLOADS_WORKERS_SIM_WORKERS_H
#define WEFT_TESTS_SIM_WORKLOADS_WORKERS_SIM_WORKERS_H

#include "tests/sim/checkers/check_jobs.h"

/* The first visitors are workers: those of the pool, those of the sticky path, and one of the
 * parent path. The other visitors and the observers are callers. */
enum {
    WORKERS_OF_POOL = 5,
    WORKERS_OF_STICKY_PATH = 2,
    WORKERS = WORKERS_OF_POOL + WORKERS_OF_STICKY_PATH + 1,
    WORKERS_VISITORS = WORKERS + 3,
    WORKERS_TICK_MS = 5,
};

enum worker_mode {
    WORKER_HEALTHY,
    WORKER_SLOW,
    WORKER_FAILING, /* answers HANDLER_ERROR at once */
    WORKER_BLOCKED, /* finishes nothing until its mode changes */
    WORKER_HANGING, /* never finishes the requests that it starts in this mode */
    WORKER_MODES
};

/* A request that a worker has received and not answered. */
struct task {
    uint64_t correlation;
    uint32_t number;
    uint32_t line, registration; /* as in struct sim_client, when it arrived */
    uint64_t received_ns, started_ns;
    uint64_t ended_ns; /* by its deadline or a CANCEL */
    uint64_t done_ns;  /* 0: not started; UINT64_MAX: never */
    bool needs_answer; /* also after it has ended */
    bool may_hand_back, is_recalled;
    uint32_t child; /* the number of its nested request; 0: none yet */
};

struct worker {
    uint32_t client;
    enum job_path path;
    enum worker_mode mode;
    uint16_t concurrency;        /* of its last registration */
    uint32_t registration;       /* its number */
    bool hands_back;             /* otherwise its library is that of 0.8.0 */
    uint32_t slowness;           /* its jobs take so many times as long */
    uint32_t longest_ms[2];      /* its two longest jobs, the longer first; a checker clears them */
    uint64_t expired_ns;         /* when a request last ended before its job */
    uint32_t visit, epoch, node; /* of its session, when it was last opened */
    bool was_unhealthy;          /* in this session, so nodes may avoid it */
    uint64_t full_ns;            /* when it last had no free slot */
    struct task *tasks;          /* oldest first */
    uint32_t count, capacity;
};

struct sim_workers {
    struct check_jobs *jobs;
    struct worker all[WORKERS];
    uint32_t service_ms; /* the mean for a healthy worker */
    bool is_shared;
};

void sim_workers_init(struct sim_workers *workers, struct check_jobs *jobs);
void sim_workers_clear(struct sim_workers *workers);

/* Returns the worker that this client is, or NULL. */
struct worker *sim_workers_find(struct sim_workers *workers, uint32_t client);

/* Register or unregister the worker's path, unless that is done or a call is pending. */
void sim_workers_register(struct sim_workers *workers, struct world *world, struct worker *worker,
                          uint16_t concurrency);
void sim_workers_unregister(struct sim_workers *workers, struct world *world,
                            struct worker *worker);

void sim_workers_set_mode(struct world *world, struct worker *worker, enum worker_mode mode);

/* Starts and finishes the requests that are due. Call it every WORKERS_TICK_MS. */
void sim_workers_tick(struct sim_workers *workers, struct world *world);

#endif
