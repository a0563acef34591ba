/* shared_clock.c - the wall clock can only move this clock forward. */
#include "mesh/node/shared_clock.h"

#include "mesh/node/context.h"

enum {
    STEP_MS_MIN = 100, /* no client changes sides faster, so members need not learn of less */
    /* A larger step is followed once it has lasted so long, because a cluster that has started with
     * wrong clocks must eventually agree with a node that starts alone with the right one. */
    STEP_LASTING_MS = 3600000,
    AHEAD_MS_MAX = 500, /* requests in one millisecond get successive numbers, and so run ahead */
    BACKLOG_MS = 500,   /* in this time, a node reads the input that has waited for it */
};

static void set_clock(struct context *context, uint64_t ms)
{
    struct shared_clock *clock = &context->clock;
    uint64_t before_ms = clock->ms + (context->now_ns - clock->at_ns) / MS_NS;
    if (clock->issued_ms != 0 && ms > before_ms + SHARED_CLOCK_STEP_MS_MAX) {
        clock->jumped_ms += ms - before_ms;
        clock->issued_ms += ms - before_ms;
    }
    if (clock->issued_ms != 0 && ms >= before_ms + STEP_MS_MIN) {
        clock->step_ms = ms - before_ms;
        clock->step_ns = context->now_ns;
    }
    clock->ms = ms;
    clock->at_ns = context->now_ns;
}

uint64_t shared_clock_ms(struct context *context)
{
    struct shared_clock *clock = &context->clock;
    uint64_t ms = clock->ms == 0 ? 0 : clock->ms + (context->now_ns - clock->at_ns) / MS_NS;
    uint64_t step_ms =
        clock->state == SHARED_CLOCK_ALONE || context->wall_ms < ms ? 0 : context->wall_ms - ms;
    if (step_ms <= SHARED_CLOCK_STEP_MS_MAX) {
        clock->behind_ns = 0;
    } else if (clock->behind_ns == 0) {
        clock->behind_ns = context->now_ns;
        clock->has_stepped = true;
    }
    if (context->wall_ms <= ms ||
        (clock->behind_ns != 0 && context->now_ns - clock->behind_ns < STEP_LASTING_MS * MS_NS))
        return ms;
    clock->has_stepped |= step_ms >= STEP_MS_MIN;
    clock->behind_ns = 0;
    set_clock(context, context->wall_ms);
    return clock->ms;
}

uint64_t shared_clock_arrival_ms(struct context *context)
{
    uint64_t ms = shared_clock_ms(context);
    const struct shared_clock *clock = &context->clock;
    bool is_recent = context->now_ns - clock->step_ns < BACKLOG_MS * MS_NS && clock->step_ms < ms;
    return is_recent ? ms - clock->step_ms : ms;
}

void shared_clock_note_member(struct context *context)
{
    if (shared_clock_ms(context) != 0 && context->clock.state == SHARED_CLOCK_ALONE)
        context->clock.state = SHARED_CLOCK_SHARED;
}

void shared_clock_begin_issuing(struct context *context)
{
    context->clock.issued_ms = shared_clock_ms(context);
}

void shared_clock_advance(struct context *context, uint64_t ms)
{
    if (ms > shared_clock_ms(context) && ms < SHARED_CLOCK_MAX)
        set_clock(context, ms);
}

bool shared_clock_join(struct context *context, uint64_t ms)
{
    uint64_t own_ms = shared_clock_ms(context);
    if (ms == 0 || ms >= SHARED_CLOCK_MAX)
        return false;
    context->clock.state = SHARED_CLOCK_JOINED;
    set_clock(context, ms); /* if the wall clock is only slightly ahead, that is a step */
    return (ms > own_ms ? ms - own_ms : own_ms - ms) > SHARED_CLOCK_STEP_MS_MAX;
}

uint64_t shared_clock_error_ms(struct context *context, uint64_t reading_ms, uint64_t jump_ms)
{
    uint64_t ms = reading_ms + jump_ms;
    return ms >= context->clock.issued_ms && ms <= shared_clock_ms(context) + AHEAD_MS_MAX ? jump_ms
                                                                                           : 0;
}

void shared_clock_correct(struct context *context, uint8_t *reading, uint64_t jump_ms)
{
    struct reader reader;
    struct writer writer;
    reader_init(&reader, span_of(reading, sizeof jump_ms));
    writer_init(&writer, reading, sizeof jump_ms);
    uint64_t ms = reader_u64(&reader);
    writer_u64(&writer, ms + shared_clock_error_ms(context, ms, jump_ms));
}

bool shared_clock_take_step(struct context *context)
{
    (void)shared_clock_ms(context);
    bool has_stepped = context->clock.has_stepped;
    context->clock.has_stepped = false;
    return has_stepped;
}
