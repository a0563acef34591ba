/* retry.h - paces the requests that a node repeats to its peers.
 *
 * A link loses nothing while it is up, so an answer that is missing is nearly always just late, and
 * a repeat would add to the work that delays it. A request therefore stays outstanding until it is
 * answered, until an event shows that it may be lost, or for a pause. The pause grows with each
 * attempt, with the number of members, and with the measured lateness.
 * Memory: struct retry is embedded in the requester's record of a peer, and begins zeroed. */
#ifndef WEFT_MESH_NODE_RETRY_H
#define WEFT_MESH_NODE_RETRY_H

#include "mesh/node/context.h"

struct retry {
    uint64_t sent_ns;
    uint32_t pause_ms; /* without overload */
    uint32_t attempts; /* that have had no answer */
};

/* Returns the pause after a request that follows so many unanswered ones. first_ms is the first
 * pause in a small, healthy cluster. */
uint64_t retry_pause_ns(const struct context *context, uint32_t first_ms, uint32_t attempts);

/* Applies the current lateness, because overload may begin or end during a pause. */
static inline bool retry_is_due(const struct retry *retry, const struct context *context)
{
    uint64_t waited_ns = context->now_ns - retry->sent_ns;
    return waited_ns >= retry->pause_ms * MS_NS &&
           waited_ns >= context_stretch_ns(context, retry->pause_ms);
}

/* Records that the request was sent. */
void retry_sent(struct retry *retry, const struct context *context, uint32_t first_ms);

/* Allows the next request at once, after an answer or an event such as a new connection. */
static inline void retry_reset(struct retry *retry)
{
    *retry = (struct retry){0};
}

#endif
