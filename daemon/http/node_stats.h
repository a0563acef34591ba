/* node_stats.h - what the core's thread reports to the I/O threads for health checks and metrics.
 * Memory: one block per report and thread, which the receiver keeps until the next one. */
#ifndef WEFT_DAEMON_HTTP_NODE_STATS_H
#define WEFT_DAEMON_HTTP_NODE_STATS_H

#include "daemon/stream/thread_messages.h"
#include "mesh/mesh.h"

struct node_stats {
    struct thread_message message;
    uint64_t at_ns; /* on the monotonic clock */
    bool is_stopping;
    uint64_t certificate_ends_s, mqtt_certificate_ends_s; /* since 1970; 0: there is none */
    struct histogram iterations;                          /* of the core's loop */
    struct mesh_stats mesh;                               /* it points into what follows */
    struct request_series series[];                       /* and then the member rows */
};

/* What does not change while the node runs. */
struct node_identity {
    const char *name, *cluster, *zone;
    uint64_t instance;
    uint64_t started_ms; /* since 1970 */
};

#endif
