/* log_limiter.h - rate limiting for log lines that unknown peers can trigger: one per minute and
 * source. When the table is full, the source that expires first is evicted and may be logged early.
 * Memory: fixed size, the caller's. */
#ifndef WEFT_MESH_NODE_LOG_LIMITER_H
#define WEFT_MESH_NODE_LOG_LIMITER_H

#include <stdint.h>

enum { LOG_LIMITER_SOURCES = 64 };

struct log_limiter {
    struct {
        uint64_t source, until_ns;
    } entries[LOG_LIMITER_SOURCES];
};

/* Returns whether a line may be logged now, and if so suppresses the source for a minute. `source`
 * is a nonzero hash of node and reason. */
bool log_limiter_admit(struct log_limiter *limiter, uint64_t source, uint64_t now_ns);

#endif
