/* request_metrics.h - counts the outcomes and durations of requests for the metrics, in two tables.
 *
 *     callers   by path, on the caller's node, which also sees what never reaches a worker
 *     workers   by path and version, on the worker's node
 *
 * A series is named after a registered path and never after a request's, so callers cannot create
 * any. Prometheus computes rates from the differences between samples, and would miss whatever a
 * series has counted before its first one. Each node therefore starts a series for the paths of the
 * whole cluster, before its own clients call them.
 * Memory: 130 KB of MEMORY_TABLES, touched as used. */
#ifndef WEFT_MESH_REQUESTS_REQUEST_METRICS_H
#define WEFT_MESH_REQUESTS_REQUEST_METRICS_H

#include "mesh/stats.h"
#include "proto/envelope.h"

struct local_handler;
struct requests;

/* Series are numbered from 0: first those of enum request_sum, then the named ones. */
enum { REQUEST_METRICS_SERIES = REQUEST_SUMS + STATS_PATHS_MAX };

struct request_metrics_table {
    uint8_t tags[REQUEST_METRICS_SERIES]; /* a hash of each name; 0: unused, or a sum */
    uint8_t count;                        /* of named series */
    uint8_t last_found;
    /* No series was idle that an ordinary path, or a preferred one, could replace. It saves further
     * searches until the next report. */
    bool lacks_spare[2];
    struct request_metrics_use {
        bool is_preferred;
        uint64_t registered_ns; /* when its path was last found registered */
        uint64_t active_ns;     /* when its totals had last grown; 0: never */
        uint64_t requests;      /* what they were then */
    } uses[REQUEST_METRICS_SERIES];
    struct request_series series[REQUEST_METRICS_SERIES];
};

struct request_metrics {
    struct request_metrics_table callers, workers;
    uint32_t next_path;                   /* where the sweep of the directory continues */
    const struct local_handler *swept;    /* likewise of the local workers; records never move */
    uint64_t sweep_ns, complete_sweep_ns; /* when that sweep began, and the last complete one */
    uint64_t reported_ns;
};

/* The slow path of request_metrics_of_path. */
uint8_t request_metrics_search(struct request_metrics *metrics, struct span path, bool is_limited,
                               uint64_t now_ns);

/* Returns the callers' series of a registered path. is_limited: a worker has a concurrency. */
static inline uint8_t request_metrics_of_path(struct request_metrics *metrics, struct span path,
                                              bool is_limited, uint64_t now_ns)
{
    const struct request_series *last = &metrics->callers.series[metrics->callers.last_found];
    return span_equal(span_of(last->path, last->path_bytes), path)
               ? metrics->callers.last_found
               : request_metrics_search(metrics, path, is_limited, now_ns);
}

/* Returns the callers' series for a request for which no handler was selected: that of the most
 * specific path that is or lately was registered, or else REQUEST_SUM_UNKNOWN. O(depth). */
uint8_t request_metrics_of_unserved(const struct requests *requests, struct span path);

/* Returns the workers' series of a new request handler. It lasts as long as the registration. */
uint8_t request_metrics_of_worker(struct request_metrics *metrics, struct span path,
                                  struct span version, bool is_limited, uint64_t now_ns);

/* Records `count` requests that have ended. outcome: from responses_counter. */
static inline void request_metrics_record(struct request_metrics_table *table, uint8_t series,
                                          enum counter outcome, uint64_t took_ns, uint32_t count)
{
    struct request_totals *totals = &table->series[series].totals;
    totals->outcomes[outcome - COUNTER_requests_ok] += count;
    counters_histogram_add(&totals->durations, took_ns, count);
}

/* Counts a REQUEST that was refused on arrival. It has no duration. */
void request_metrics_refused(const struct requests *requests, const struct message *message,
                             enum counter outcome);

/* Starts and ends series, with bounded work, and fills in the requests' part of `stats`. */
void request_metrics_report(struct requests *requests, struct mesh_stats *stats);

#endif
