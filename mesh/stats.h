/* stats.h - a snapshot of the node's state for health checks and metrics.
 * Memory: the caller owns the fixed-size struct; what it points to is in scratch memory. */
#ifndef WEFT_MESH_STATS_H
#define WEFT_MESH_STATS_H

#include "mesh/counters.h"
#include "proto/client.h"
#include "proto/gossip.h"
#include "proto/span.h"

/* The stage of a node; it only advances. */
enum mesh_stage {
    MESH_CREATED,   /* no input yet */
    MESH_JOINING,   /* looks for the mesh */
    MESH_SYNCING,   /* a member, or alone; awaits the peers' logs */
    MESH_EXPECTING, /* synchronized, with fewer members than config.expect */
    MESH_READY,
    MESH_LEAVING,    /* draining: serves until its clients have moved (drain.h) */
    MESH_STOPPING,   /* has notified clients and members that it leaves */
    MESH_TERMINATED, /* MESH_STOPPED was output: inputs are ignored */
};

enum {
    STATS_MEMORY_KINDS = 9,
    STATS_CONDITIONS = 15,
    STATS_MEMBERS_MAX = 1000, /* encoding them takes less than a millisecond */
};

struct mesh_memory_stats {
    const char *kind;
    uint64_t used, limit; /* bytes */
};

/* The progress of a node that joins or catches up. Rates are in bytes per second. */
struct mesh_sync_stats {
    bool is_active;
    bool is_behind; /* the members keep writing faster than this node receives */
    uint64_t received_bytes, receive_rate, write_rate;
};

enum {
    STATS_PATHS_MAX = 100,      /* that are reported one by one */
    STATS_PATH_BYTES_MAX = 256, /* of those */
    STATS_PATH_KINDS = 2,       /* HANDLER_REQUEST and HANDLER_AUTHENTICATION */
};

enum path_value {
    /* Gauges of the connected workers on this node, and of its queue: */
    PATH_WORKERS,
    PATH_UNLIMITED, /* workers without a concurrency */
    PATH_CONCURRENCY,
    PATH_BUSY,
    PATH_SILENT, /* workers that count in none of the above but PATH_WORKERS */
    PATH_WAITING,
    PATH_GAUGES,
    /* Counters: */
    PATH_REQUESTS = PATH_GAUGES, /* that have ended */
    PATH_ERRORS,
    PATH_BUSY_US,
    PATH_QUEUED,
    PATH_REFUSED,
    PATH_VALUES,
};

/* The load of a path; see mesh/commands/handler_load.h. */
struct path_stats {
    uint64_t values[PATH_VALUES];
    uint8_t kind; /* enum handler_kind */
    uint16_t path_bytes;
    char path[STATS_PATH_BYTES_MAX];
};

enum {
    STATS_OUTCOMES = COUNTER_requests_other - COUNTER_requests_ok + 1,
    STATS_VERSION_BYTES_MAX = 64,
};

/* Requests that have ended; see mesh/requests/request_metrics.h. */
struct request_totals {
    uint64_t outcomes[STATS_OUTCOMES]; /* in the order of their counters */
    struct histogram durations;
};

struct request_series {
    struct request_totals totals;
    uint16_t path_bytes;
    uint8_t version_bytes;
    char path[STATS_PATH_BYTES_MAX], version[STATS_VERSION_BYTES_MAX];
};

/* The requests that have no series of their own. */
enum request_sum : uint8_t {
    REQUEST_SUM_SESSION, /* to a session instead of a path's handlers */
    REQUEST_SUM_UNKNOWN, /* no handler was selected, and no series covers the path */
    REQUEST_SUM_OTHER,   /* the table is full, or the path too long */
    REQUEST_SUM_ENDED,   /* their series has ended; keeps a sum of all series from decreasing */
    REQUEST_SUMS,
};

struct request_stats {
    struct request_totals sums[REQUEST_SUMS];
    const struct request_series *series;
    uint32_t count; /* at most STATS_PATHS_MAX */
};

static inline void stats_add_totals(struct request_totals *sum, const struct request_totals *part)
{
    for (unsigned i = 0; i < STATS_OUTCOMES; i++)
        sum->outcomes[i] += part->outcomes[i];
    for (unsigned i = 0; i <= HISTOGRAM_BOUNDS; i++)
        sum->durations.counts[i] += part->durations.counts[i];
    sum->durations.sum_ns += part->durations.sum_ns;
}

struct mesh_stats {
    enum mesh_stage stage;
    const char *obstacle;                /* see lifecycle_obstacle */
    char blocked_by[NAME_BYTES_MAX + 1]; /* see lifecycle_blocking_member; empty: none */
    bool lacks_members;                  /* writes are refused: see mesh_lacks_members */
    bool is_disk_failing;                /* writes are refused: see disk_sync_is_failing */
    uint32_t expect;                     /* members that must be alive before the node is ready */
    uint32_t members[MEMBER_LEFT + 1];   /* by enum member_state */
    uint32_t sessions;                   /* on this node, also disconnected ones */
    uint32_t directory_sessions, directory_handlers; /* in the whole mesh, as this node knows it */
    uint32_t rooms; /* occupied in the mesh, or watched on this node */
    uint32_t topics;
    uint64_t behind; /* replication lag: known entries of peers' logs not yet received */
    struct mesh_sync_stats sync;
    bool conditions[STATS_CONDITIONS]; /* which are active; see conditions.h */
    struct mesh_memory_stats memory[STATS_MEMORY_KINDS];
    struct histogram requests; /* latency of requests from callers on this node */
    uint64_t counters[COUNTERS];
    struct span member_rows; /* groups of struct member_row, STATS_MEMBERS_MAX at most */
    bool has_public_paths;   /* a client without a login may list the handlers */
    uint32_t paths_count;
    struct path_stats paths[STATS_PATHS_MAX];
    struct path_stats other_paths[STATS_PATH_KINDS]; /* the sums of the rest, by kind - 1 */
    struct path_stats ended_paths[STATS_PATH_KINDS]; /* likewise of the series that have ended */
    struct request_stats callers, workers;
};

#endif
