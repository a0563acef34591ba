/* handler_load.h - sums this node's workers and request queues by path, for the metrics.
 *
 * Clients choose the paths, so at most STATS_PATHS_MAX get their own series, and all others are
 * summed up by kind. Registrations and queues come and go with their totals, but a series must not
 * decrease. Each is therefore sampled, and only its growth since the previous sample is added. This
 * costs a request nothing, and loses what a worker does between its last sample and its end.
 * Memory: none until there is a handler or a queue; then 40 KB of MEMORY_TABLES, and about 150
 * bytes for each of them. */
#ifndef WEFT_MESH_COMMANDS_HANDLER_LOAD_H
#define WEFT_MESH_COMMANDS_HANDLER_LOAD_H

#include "mesh/stats.h"

struct handler_load;
struct commands;
struct handler_row;

struct queue_cursor {
    uint32_t step, queue;
};

/* Returns whether handlers of that kind are workers, which share the load of a path. */
bool handler_load_is_worker(uint8_t kind);

/* Describes the next queue of logins or requests, from a zeroed cursor until false. */
bool handler_load_next_queue(const struct commands *commands, struct queue_cursor *cursor,
                             struct handler_row *row);

/* Takes a sample, and fills in the paths of `stats`. The work per call is bounded, so thousands of
 * registrations take several calls. */
void handler_load_report(struct commands *commands, struct mesh_stats *stats);

void handler_load_destroy(struct handler_load **load);

#endif
