/* login_clock.h - the clock that orders logins across a partition.
 *
 * Two nodes that cannot reach each other can order a client's requests only by time. If they used
 * their wall clocks, a step of one clock would make an earlier Clean Start discard a later session.
 * This clock therefore starts from the wall clock and then runs monotonically. Members exchange it
 * whenever they probe each other, and follow the one that is furthest ahead.
 * Memory: struct login_clock belongs to the caller. Zeroed, it starts at its first reading. */
#ifndef WEFT_MESH_EMIT_LOGIN_CLOCK_H
#define WEFT_MESH_EMIT_LOGIN_CLOCK_H

#include "mesh/node/context.h"

#define LOGIN_CLOCK_MAX (UINT64_C(1) << 60) /* no clock is that far; records need room above it */

struct login_clock {
    uint64_t ms, at_ns; /* a reading, and the monotonic time at which it was valid */
    uint64_t behind_ns; /* since when the wall clock has been far ahead of it; 0: it is not */
    bool has_stepped;
    bool is_shared; /* see login_clock_share */
};

/* Returns the time in milliseconds. It is the Unix time, unless a wall clock has been wrong. */
uint64_t login_clock_read(struct login_clock *clock, const struct context *context);

/* Records that the node has a member. Until then, the clock follows any step ahead at once. */
void login_clock_share(struct login_clock *clock, const struct context *context);

/* Advances the clock to another node's reading or to a login's number, if that is later. */
void login_clock_advance(struct login_clock *clock, const struct context *context, uint64_t ms);

/* Takes the reading of a running cluster, even if this node's wall clock is far ahead of it. Only a
 * node that has not served any login may do so. */
void login_clock_join(struct login_clock *clock, const struct context *context, uint64_t ms);

/* Returns true once after the wall clock has stepped ahead. The caller then probes its members, so
 * that their clocks agree again before a partition can separate them. */
bool login_clock_take_step(struct login_clock *clock, const struct context *context);

#endif
