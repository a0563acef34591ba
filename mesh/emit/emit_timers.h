/* emit_timers.h - the deadlines of mesh/emit, by purpose. emit_wake_at (state.h) sets them. */
#ifndef WEFT_MESH_EMIT_EMIT_TIMERS_H
#define WEFT_MESH_EMIT_EMIT_TIMERS_H

#include "mesh/service_base/service_env.h"

enum emit_timer {
    EMIT_TIMER_PACING, /* of barriers */
    EMIT_TIMER_BARRIER,
    EMIT_TIMER_SYNC,      /* repeats the barrier of a starting node */
    EMIT_TIMER_LINGER,    /* withdraws unused node interest */
    EMIT_TIMER_TRANSFERS, /* sends what waited for a link, and retransmits */
    EMIT_TIMER_ROUTES,    /* looks for the new hosts of sessions */
    EMIT_TIMER_ROUTING,   /* ends the pause between two slices */
    EMIT_TIMER_SWEEP,     /* reviews the routes that are stalled or have hints */
    EMIT_TIMER_LOST_HOSTS,
    EMIT_TIMER_LOSSES,    /* logs dropped hints */
    EMIT_TIMER_MEMBERS,   /* repeats the barrier of subscriptions that a member may lack */
    EMIT_TIMER_WINDOW,    /* emit.timeout */
    EMIT_TIMER_RETAINED,  /* retries writes */
    EMIT_TIMER_CONGESTED, /* retries recipients whose queue was full */
    EMIT_TIMER_SLOW,      /* retries those that have reached their limit in slow_start.h */
    EMIT_TIMER_SHRINK,    /* frees the rings of empty inboxes */
    EMIT_TIMER_REPLAY,
    EMIT_TIMER_BROADCASTS,
    EMIT_TIMER_ABSENCE, /* reports possible losses after this node was considered dead */
    EMIT_TIMER_REPORTS, /* see absence.h */
    EMIT_TIMER_LOAD,    /* reviews the members of groups */
    EMIT_TIMER_WATCH,   /* continues the sweep of inbox_watch.h */
    EMIT_TIMERS
};

struct emit_timers {
    struct deadline all[EMIT_TIMERS];
};

/* Makes a timer call `expire` with that owner, at that time or earlier. */
static inline void emit_timers_advance(struct emit_timers *timers, const struct service_env *env,
                                       enum emit_timer timer, deadline_fn *expire, void *owner,
                                       uint64_t at_ns)
{
    struct deadline *deadline = &timers->all[timer];
    if (!timer_wheel_is_set(deadline) || deadline->at_ns > at_ns) {
        deadline->expire = expire;
        deadline->owner = owner;
        timer_wheel_set(env->context->deadlines, deadline, at_ns);
    }
}

static inline void emit_timers_cancel(struct emit_timers *timers, struct timer_wheel *wheel,
                                      enum emit_timer timer)
{
    timer_wheel_cancel(wheel, &timers->all[timer]);
}

static inline bool emit_timers_is_set(const struct emit_timers *timers, enum emit_timer timer)
{
    return timer_wheel_is_set(&timers->all[timer]);
}

#endif
