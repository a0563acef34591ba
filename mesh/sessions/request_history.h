/* request_history.h - the recent failed and slowest requests of this node's callers, without
 * payloads, for the command RECENT.
 *
 * Records are grouped by outcome, and within it by a key, usually of the handler's path. When the
 * table is full, the outcome with the most records gives up the oldest one of its largest group. A
 * flood of one failure, or the slow requests of one path, therefore displace only their own kind.
 * Memory: 2.5 MiB in MEMORY_TABLES, touched as used. */
#ifndef WEFT_MESH_SESSIONS_REQUEST_HISTORY_H
#define WEFT_MESH_SESSIONS_REQUEST_HISTORY_H

#include "mesh/node/context.h"
#include "mesh/sessions/trace_buffer.h"

enum {
    REQUEST_HISTORY_RECORDS = 4096,
    /* Of the successful requests, each group keeps this many per period. Periods follow the wall
     * clock, so that a handler's node can tell which requests its callers' nodes will keep. */
    REQUEST_HISTORY_SLOWEST = 4,
    REQUEST_HISTORY_PERIOD_MS = 30000,
    /* Faster successes are never kept, which spares them everything but one comparison. */
    REQUEST_HISTORY_SLOW_MS = 10,
    /* Failures of one group beyond this rate are only counted. That bounds the cost of a flood, and
     * lets the table cover over three minutes of it. */
    REQUEST_HISTORY_BURST = 500,
    REQUEST_HISTORY_INTERVAL_MS = 50,
};

struct request_category {
    enum error outcome;
    uint64_t key;
};

struct request_history;

/* Returns nullptr without memory. */
struct request_history *request_history_new(struct context *context);
void request_history_destroy(struct request_history **history);

/* Returns whether to add a request that took so long. If a failure is not wanted, `count` requests
 * are added to the count of its group's newest record. */
bool request_history_admit(struct request_history *history, struct request_category category,
                           uint64_t took_us, uint32_t count);

/* Copies the row of an admitted request. Long texts are truncated. */
void request_history_add(struct request_history *history, struct request_category category,
                         const struct trace_row *row);

/* Finds a recent record by its request's ID. The row is valid until the history changes. O(1); may
 * miss an older record. */
bool request_history_find(const struct request_history *history, uint64_t request,
                          struct trace_row *row);

/* Replaces the record that request_history_find has just returned by a changed row. */
void request_history_amend(struct request_history *history, const struct trace_row *row);

/* Returns the record at an index from 0, in no particular order; nullptr behind the last. */
const struct trace_entry *request_history_at(const struct request_history *history, uint32_t index);

#endif
