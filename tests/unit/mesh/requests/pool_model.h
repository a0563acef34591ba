/* pool_model.h - runs workers and callers against the test cluster, in steps of a millisecond. The
 * workers behave as the libraries do, and the callers send at random times. */
#ifndef WEFT_TESTS_UNIT_MESH_REQUESTS_POOL_MODEL_H
#define WEFT_TESTS_UNIT_MESH_REQUESTS_POOL_MODEL_H

#include "tests/unit/mesh/requests/workers.h"

enum { MODEL_TASKS_MAX = 8192, MODEL_OUTCOMES = ERROR_CANCELLED + 1 };

struct model_task {
    uint64_t correlation;
    uint64_t arrives_ms, started_ms, done_ms; /* started_ms 0: it waits */
    bool is_cancelled, is_recalled;
};

enum model_lengths { MODEL_CONSTANT, MODEL_EXPONENTIAL, MODEL_UNIFORM /* up to twice the mean */ };

struct model_worker {
    uint32_t node;
    uint16_t servers; /* how many jobs it runs at once; 0: all */
    bool is_declared; /* that is its concurrency */
    uint32_t job_ms;  /* the mean; may be changed */
    uint32_t next_ms; /* the next job takes this long instead; 0: it does not */
    enum model_lengths lengths;
    uint32_t round_trip_ms;
    bool blocks; /* it hands nothing back while a job runs */
    bool fails;  /* its jobs end with HANDLER_ERROR; may be changed */
    bool has_share;
    uint16_t share; /* as in struct registration */
    const char *version;
    /* Set by the model: */
    uint32_t client, started, count, most;
    struct model_task *tasks;
};

struct model_caller {
    uint32_t node;
    uint32_t per_second, timeout_ms; /* may be changed */
    uint32_t keys;                   /* it draws one of so many; 0: none */
    /* Set by the model: */
    uint32_t client;
    uint64_t number;
    uint32_t sent, outcomes[MODEL_OUTCOMES]; /* since model_reset */
};

void model_begin(void);
void model_end(void);

/* Add a worker of the path "jobs", or a caller. The record lasts until model_end. */
struct model_worker *model_add_worker(struct model_worker worker);
struct model_caller *model_add_caller(struct model_caller caller);

/* Withdraws the worker's handler. No time passes, so other nodes do not know it yet. */
void model_unregister(const struct model_worker *worker);

/* Sends requests at once, beside those of the caller's rate. */
void model_send(struct model_caller *caller, uint32_t count);

void model_run_ms(uint32_t ms);

/* Clears the counts of all callers and workers. */
void model_reset(void);

#endif
