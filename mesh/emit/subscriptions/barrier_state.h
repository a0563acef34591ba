/* barrier_state.h - the part of struct emitter that barrier.h owns. */
#ifndef WEFT_MESH_EMIT_SUBSCRIPTIONS_BARRIER_STATE_H
#define WEFT_MESH_EMIT_SUBSCRIPTIONS_BARRIER_STATE_H

#include "mesh/emit/records.h"

struct barrier {
    uint64_t started, passed, wanted; /* numbers of barriers */
    uint64_t head, write_number;      /* of this node when the current one started */
    uint64_t started_ns;
    bool is_partial;        /* the current one has skipped a member */
    bool wants_logs;        /* it began during a pause of routing */
    uint64_t incomplete;    /* the last one that did, or timed out */
    uint64_t complete;      /* the last one that did neither */
    uint64_t held_until_ns; /* when the leases of lost nodes end */
    uint64_t whole;         /* the last complete one, while no node was absent or catching up */
    struct list awaited, lagging, requesting; /* peers */
    struct retry repeated;                    /* paces barrier_repeat */
    uint64_t at_retry;        /* the latest in which some node expected a value to be stored late */
    uint64_t paused_until_ns; /* see barrier_expect_pause */
    bool lacks_values;        /* a member has answered the current one before its writes ended */
};

#endif
