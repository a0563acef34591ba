/* login_clock.c - the wall clock can only move this clock forward. */
#include "mesh/emit/login_clock.h"

enum {
    STEP_MS_MIN = 100, /* no client changes sides faster, so members need not learn of less */
    /* The monotonic clock can stand still while a virtual machine is paused, and the wall clock is
     * then the one that is right. Steps of up to this size are therefore followed at once. */
    STEP_MS_MAX = 60000,
    /* A larger step is followed once it has lasted so long, because a cluster that has started with
     * wrong clocks must eventually agree with a node that starts alone with the right one. */
    STEP_LASTING_MS = 3600000,
};

static void set_clock(struct login_clock *clock, const struct context *context, uint64_t ms)
{
    clock->ms = ms;
    clock->at_ns = context->now_ns;
}

uint64_t login_clock_read(struct login_clock *clock, const struct context *context)
{
    uint64_t ms = clock->ms + (context->now_ns - clock->at_ns) / MS_NS;
    uint64_t step_ms =
        !clock->is_shared || clock->ms == 0 || context->wall_ms < ms ? 0 : context->wall_ms - ms;
    if (step_ms <= STEP_MS_MAX) {
        clock->behind_ns = 0;
    } else if (clock->behind_ns == 0) {
        clock->behind_ns = context->now_ns;
        clock->has_stepped = true;
    }
    if (context->wall_ms <= ms ||
        (clock->behind_ns != 0 && context->now_ns - clock->behind_ns < STEP_LASTING_MS * MS_NS))
        return ms;
    clock->has_stepped |= step_ms >= STEP_MS_MIN;
    set_clock(clock, context, context->wall_ms);
    clock->behind_ns = 0;
    return clock->ms;
}

void login_clock_share(struct login_clock *clock, const struct context *context)
{
    (void)login_clock_read(clock, context);
    clock->is_shared = true;
}

void login_clock_advance(struct login_clock *clock, const struct context *context, uint64_t ms)
{
    if (ms > login_clock_read(clock, context) && ms < LOGIN_CLOCK_MAX)
        set_clock(clock, context, ms);
}

void login_clock_join(struct login_clock *clock, const struct context *context, uint64_t ms)
{
    if (ms != 0 && ms < login_clock_read(clock, context))
        set_clock(clock, context, ms); /* the next reading undoes this if the difference is small */
    login_clock_advance(clock, context, ms);
}

bool login_clock_take_step(struct login_clock *clock, const struct context *context)
{
    (void)login_clock_read(clock, context);
    bool has_stepped = clock->has_stepped;
    clock->has_stepped = false;
    return has_stepped;
}
