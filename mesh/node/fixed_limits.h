/* fixed_limits.h - reports the limits that no setting raises, and whose effect no caller receives
 * as an error. */
#ifndef WEFT_MESH_NODE_FIXED_LIMITS_H
#define WEFT_MESH_NODE_FIXED_LIMITS_H

#include "proto/span.h"

enum fixed_limit {
    FIXED_LIMIT_GAPS_JOINED,
    FIXED_LIMIT_GAPS_DROPPED,
    FIXED_LIMIT_RETRIES,
    FIXED_LIMIT_ORIGINS,
    FIXED_LIMIT_SESSION_ENDS,
    FIXED_LIMIT_TOPIC_SEARCH,
    FIXED_LIMIT_FILTER_INDEXES,
    FIXED_LIMIT_COMMAND_PAUSE,
    FIXED_LIMIT_COMMAND_ORDER,
    FIXED_LIMITS,
};

struct context;

/* Increments the limit's counter, and logs `fixed-limit` at most once per minute and limit, so that
 * a frequent one does not hide the others. `selector` is the selector or property key that has
 * caused it, or empty. */
void fixed_limits_report(struct context *context, enum fixed_limit limit, struct span selector);

#endif
