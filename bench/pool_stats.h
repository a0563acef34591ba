/* pool_stats.h - the figures of a run with a pool, beyond its tally. Times count from the start of
 * the warm-up.
 * Memory: a mapping that survives a fork. The callers' process writes the figures of requests, the
 * workers' process those of executions, and the parent reads them after both have ended. */
#ifndef WEFT_BENCH_POOL_STATS_H
#define WEFT_BENCH_POOL_STATS_H

#include "bench/bench.h"

enum { POOL_STATS_SECONDS = 3600 }; /* for which the failing workers' share is kept */

/* The requests that were due in one phase. */
struct pool_stats_phase {
    uint64_t sent, in_time;
    uint64_t completed;       /* in time and during this phase, whenever they were due */
    uint64_t recovery_ns;     /* from its start until the last unsuccessful request was due */
    struct histogram latency; /* of requests that succeeded or timed out */
    uint64_t executions, late_starts;
};

struct pool_stats {
    /* Set by the callers, because a request can overtake the command that starts the workers. */
    _Atomic uint64_t start_ns;
    struct pool_stats_phase phases[BENCH_PHASES_MAX];
    struct {
        uint64_t all, failing;
    } seconds[POOL_STATS_SECONDS];       /* executions after the warm-up, by their request's time */
    uint64_t executions[BENCH_POOL_MAX]; /* by worker, with its successor's */
    uint32_t keys[BENCH_POOL_MAX];       /* affinity keys that a worker saw first */
    uint32_t moved_keys;                 /* that a second worker saw as well */
    uint32_t replaced;                   /* workers */
};

/* Returns zeroed figures, or NULL. */
struct pool_stats *pool_stats_new(void);
void pool_stats_destroy(struct pool_stats **stats);

/* Counts a request's outcome. It is in time if it is WEFT_OK within the timeout after due_ns.
 * Returns whether its latency counts, which is so unless it failed before its deadline. */
bool pool_stats_outcome(struct pool_stats *stats, const struct bench_settings *settings,
                        enum weft_error outcome, uint64_t due_ns, uint64_t now_ns);

/* Counts the start of a job whose request was due at due_ns. */
void pool_stats_execution(struct pool_stats *stats, const struct bench_settings *settings,
                          uint32_t worker, uint64_t due_ns, uint64_t now_ns);

/* Returns the number of whole seconds with figures. */
uint32_t pool_stats_seconds(const struct bench_settings *settings);

/* Returns the failing workers' share of the executions in one of these. */
double pool_stats_failing_share(const struct pool_stats *stats, uint32_t second);

#endif
