/* shared_clock.h - the time by which nodes order logins and controllers' changes, and date losses.
 *
 * Two nodes that cannot reach each other can order requests only by time. With wall clocks, one
 * wrong clock would let an earlier Clean Start discard a later session. This clock therefore starts
 * from the wall clock and then runs monotonically. In a cluster with named sessions, members
 * exchange it in their probes (mesh/durable/recovery/peer_sync.h), and follow the one that is
 * ahead.
 * Memory: it is part of struct context. Zeroed, it starts at its first reading. */
#ifndef WEFT_MESH_NODE_SHARED_CLOCK_H
#define WEFT_MESH_NODE_SHARED_CLOCK_H

#include <stdint.h>

#define SHARED_CLOCK_MAX (UINT64_C(1) << 60) /* no clock is that far; records need room above it */

/* The monotonic clock can stand still while a virtual machine is paused, and the wall clock is then
 * the one that is right. Steps of up to this size are therefore followed at once. */
enum { SHARED_CLOCK_STEP_MS_MAX = 60000 };

struct context;

enum shared_clock_state {
    SHARED_CLOCK_ALONE,  /* the node has had no member, and follows any step ahead at once */
    SHARED_CLOCK_SHARED, /* members may depend on it */
    SHARED_CLOCK_JOINED, /* it was taken from a running cluster */
};

struct shared_clock {
    uint64_t ms, at_ns; /* a reading, and the monotonic time at which it was valid */
    uint64_t behind_ns; /* since when the wall clock has been far ahead of it; 0: it is not */
    uint64_t issued_ms; /* the first reading that a client's request may have; 0: none yet */
    /* The sum of its steps beyond SHARED_CLOCK_STEP_MS_MAX since then. No member follows such a
     * step on its own, so it shows that all earlier readings were too low by that much. */
    uint64_t jumped_ms;
    uint64_t step_ms, step_ns; /* its latest step ahead, and the monotonic time of that */
    enum shared_clock_state state;
    bool has_stepped;
};

/* Returns the time in milliseconds. It is the Unix time, unless a wall clock has been wrong. */
uint64_t shared_clock_ms(struct context *context);

/* Returns the time at which the current input may have arrived. Just after a step, that is the time
 * before it, because the step may end a pause of the machine, during which the input has waited. */
uint64_t shared_clock_arrival_ms(struct context *context);

/* Records that the node has a member. */
void shared_clock_note_member(struct context *context);

/* Records that the node begins to serve. Earlier numbers may come from a file, and thus from a
 * clock that was right, so a jump does not apply to them. */
void shared_clock_begin_issuing(struct context *context);

/* Advances the clock to another node's reading or to a login's number, if that is later. */
void shared_clock_advance(struct context *context, uint64_t ms);

/* Takes the reading of a running cluster, even if this node's wall clock is far ahead of it. Only a
 * node that has not served any client may do so. Returns whether its own time was wrong. */
bool shared_clock_join(struct context *context, uint64_t ms);

/* Returns by how much a reading was too low: jump_ms, which is a part of jumped_ms, if it was taken
 * while this node served and before that jump, and otherwise 0. */
uint64_t shared_clock_error_ms(struct context *context, uint64_t reading_ms, uint64_t jump_ms);

/* Corrects a reading that is stored as a u64 of the wire format in the same way. */
void shared_clock_correct(struct context *context, uint8_t *reading, uint64_t jump_ms);

/* Returns true once after the wall clock has stepped ahead. The caller then probes its members, so
 * that their clocks agree again before a partition can separate them. */
bool shared_clock_take_step(struct context *context);

#endif
