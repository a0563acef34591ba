/* workload.h - the table of weftbench's workloads, by subcommand. */
#ifndef WEFT_BENCH_WORKLOAD_H
#define WEFT_BENCH_WORKLOAD_H

#include "bench/bench.h"

#define WORKLOAD_NAMES                                                                             \
    "req, stream, direct, broadcast, session, missing, auth, pubsub, emit, mqtt, nats, fleet, "    \
    "conn, churn or cmd"

/* The part of weftbench that runs a workload. */
enum workload_engine {
    ENGINE_CALLS,   /* req.h */
    ENGINE_POOL,    /* pool.h */
    ENGINE_PUBSUB,  /* pubsub.h */
    ENGINE_TRAFFIC, /* traffic.h */
    ENGINE_FLEET,   /* fleet.h */
    ENGINE_CONN,    /* conn.h */
    ENGINE_CMD,     /* cmd.h */
};

struct workload {
    const char *name;
    enum workload_engine engine;
    enum bench_protocol protocol;
    const char *unit; /* the operation whose cost is reported */
    /* The default of `scale`, and the first rate of `capacity`. It is low, so that many nodes fit
     * on one machine without saturating it. */
    double rate;
    const char *commands; /* the choices for its argument; NULL: it takes none */
};

/* Returns NULL if there is no workload of that name. */
const struct workload *workload_find(const char *name);

/* Returns the workload that `req` or `nats` becomes with --pool. */
const struct workload *workload_of_pool(enum bench_protocol protocol);

/* Returns whether a list such as "a, b and c" or "a or b" contains the name. */
bool workload_is_listed(const char *list, const char *name);

#endif
