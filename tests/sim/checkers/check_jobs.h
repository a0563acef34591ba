/* check_jobs.h - sends requests to pools of workers, and checks what becomes of each (I140 to
 * I144). It has one truthful outcome in time, and runs at most once unless it is idempotent. Its
 * value, key and headers arrive intact, and so do those of its response. It does not go to the
 * parent path while its own has a worker. While the workers are stable, a key has one worker.
 * Memory: check_jobs_clear frees it. */
#ifndef WEFT_TESTS_SIM_CHECKERS_CHECK_JOBS_H
#define WEFT_TESTS_SIM_CHECKERS_CHECK_JOBS_H

#include "proto/request.h"
#include "tests/sim/checkers/check_outcomes.h"

/* Indexes of sim_clients_paths. The first is the parent of the second. */
enum job_path { JOB_PATH_PARENT = 0, JOB_PATH_POOL = 1, JOB_PATH_STICKY = 8 };

enum { JOB_KEYS = 12 };

enum job_nesting { JOB_CALLS_NONE, JOB_CALLS_POOL, JOB_CALLS_STICKY, JOB_NESTING_BASE };

struct job_options {
    enum job_path path;
    uint32_t timeout_ms;
    uint32_t key;     /* 1 to JOB_KEYS; 0: none */
    uint32_t headers; /* a number from which they are made; 0: none */
    bool is_idempotent;
    uint32_t length_ms; /* at a worker of ordinary speed; 0: the worker draws it */
    uint32_t nesting; /* the requests that it makes, one within the other: digits of job_nesting */
    uint64_t parent;  /* as in struct request */
};

/* A registration that the caller's node must know. The numbers are those of struct sim_client. */
struct known_worker {
    uint32_t client; /* UINT32_MAX: none */
    uint32_t path, line, registrations;
};

/* A request. */
struct job {
    struct ask ask;
    uint32_t key, headers, length_ms, nesting;
    bool is_started;
    struct known_worker own, parent; /* of its path and of the parent path, when it was sent */
    uint64_t sent_ns;
};

struct check_jobs {
    const struct faults *faults;
    struct sim_clients *clients;
    struct job *jobs; /* [number - 1] */
    uint32_t count, capacity;
    uint32_t settled; /* so many of the first have ended */
    bool is_calm;     /* every node must know every confirmed registration */
    /* The workers have not changed since the request with this number; 0: they may change. */
    uint32_t stable_from;
    /* The worker of each key of the pool, and then of each caller of the sticky path; 0: none. */
    uint32_t *owners;
};

void check_jobs_init(struct check_jobs *check, const struct faults *faults,
                     struct sim_clients *clients);
void check_jobs_clear(struct check_jobs *check);

/* Sends a request from a client that has a connection. */
void check_jobs_send(struct check_jobs *check, struct world *world, uint32_t client,
                     struct job_options options);
void check_jobs_cancel(struct check_jobs *check, struct world *world, uint32_t number);

/* Returns the number of the request that a worker has received, or 0 if it is none of these. */
uint32_t check_jobs_number(const struct check_jobs *check, const struct message *message);

/* Sends a worker's response, of which only the outcome and the times count. The outcome is OK,
 * REJECTED, HANDLER_ERROR, or MOVED for a request that it hands back. */
void check_jobs_answer(struct check_jobs *check, struct world *world, uint32_t client,
                       uint64_t correlation, uint32_t number, struct response response);

/* Forgets which worker has which key. */
void check_jobs_forget_keys(struct check_jobs *check);

/* Fails the world if an outcome is overdue, and updates `settled`. */
void check_jobs_look(struct check_jobs *check, struct world *world);

#endif
