/* sync_progress.h - reports the progress of a node that joins, or that catches up with the logs of
 * the other members.
 * Memory: the state is part of struct mesh. */
#ifndef WEFT_MESH_LOOP_SYNC_PROGRESS_H
#define WEFT_MESH_LOOP_SYNC_PROGRESS_H

#include "mesh/stats.h"

struct mesh;

struct sync_progress {
    struct mesh_sync_stats stats;
    uint64_t received_before; /* bytes of all logs, when this node was last up to date */
    uint64_t began_ns;        /* that time */
    uint64_t gained_ns;       /* when it last received more than the members wrote */
    uint64_t log_ns, warn_ns; /* when the next lines are due */
};

/* Updates `stats`, and logs them when that is due. Call it about once a second. */
void sync_progress_update(struct mesh *mesh);

#endif
