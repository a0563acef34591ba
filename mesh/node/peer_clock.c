/* peer_clock.c - upper and lower bounds on a peer's clock offset, widened by drift. */
#include "mesh/node/peer_clock.h"

#include "mesh/write_timeouts.h"

enum {
    /* A slower ack does not replace a better measurement, because requests may start late by its
     * round trip. A busy machine sometimes needs half of this, so a lower limit would reject most
     * samples. */
    RTT_MAX_MS = 500,
    DRIFT_ONE_IN = 10000, /* 100 ppm: twice what two quartz clocks drift apart */
    STEP_MS = 50,         /* more than clocks drift apart between two pings */
    ROUNDED_MS = 2,       /* both clocks are truncated to milliseconds */
};

static_assert(RTT_MAX_MS <= SET_UNBEGUN_MS - SET_BEGIN_MS,
              "a sequencer's clock is known well enough");

static uint64_t now_ms(const struct context *context)
{
    return context->now_ns / MS_NS;
}

uint64_t peer_clock_until_ms(const struct context *context, const struct link *link,
                             uint64_t end_ns)
{
    if (link == NULL || (link->clock.measured_ms == 0 && !link->clock.has_offset_min))
        return 0;
    if (link->clock.measured_ms == 0)
        return end_ns / MS_NS + ROUNDED_MS + (uint64_t)link->clock.offset_min_ms;
    uint64_t drift_ms = (now_ms(context) - link->clock.measured_ms) / DRIFT_ONE_IN;
    return end_ns / MS_NS + ROUNDED_MS + drift_ms + (uint64_t)link->clock.offset_max_ms;
}

uint32_t peer_clock_left_ms(const struct context *context, uint32_t timeout_ms, uint64_t until_ms)
{
    uint64_t late_ms = context->late_ns / MS_NS;
    if (until_ms == 0)
        return late_ms >= timeout_ms ? 0 : timeout_ms - (uint32_t)late_ms;
    if (until_ms <= now_ms(context))
        return 0;
    uint64_t left_ms = until_ms - now_ms(context);
    return left_ms < timeout_ms ? (uint32_t)left_ms : timeout_ms;
}

void peer_clock_on_ack(const struct context *context, struct link *link, uint64_t peer_ms,
                       uint64_t sent_ms)
{
    if (link == NULL || peer_ms == 0)
        return;
    struct peer_clock *clock = &link->clock;
    uint64_t rtt_ms = now_ms(context) - sent_ms;
    if (rtt_ms > RTT_MAX_MS && clock->measured_ms != 0 && rtt_ms > clock->rtt_ms)
        return;
    bool is_lowest = clock->measured_ms == 0 || rtt_ms < clock->rtt_min_ms;
    *clock = (struct peer_clock){
        .offset_max_ms = (int64_t)(peer_ms - sent_ms),
        .measured_ms = now_ms(context),
        .rtt_ms = rtt_ms,
        .rtt_min_ms = is_lowest ? rtt_ms : clock->rtt_min_ms,
        .offset_min_ms = (int64_t)(peer_ms - now_ms(context)),
        .has_offset_min = true,
    };
}

void peer_clock_observe(const struct context *context, struct link *link, uint64_t peer_ms)
{
    if (link == NULL || peer_ms == 0)
        return;
    struct peer_clock *clock = &link->clock;
    int64_t offset_min_ms = (int64_t)(peer_ms - now_ms(context));
    if (!clock->has_offset_min || offset_min_ms > clock->offset_min_ms)
        clock->offset_min_ms = offset_min_ms;
    clock->has_offset_min = true;
    uint64_t further_ms = peer_ms - now_ms(context) - (uint64_t)clock->offset_max_ms;
    uint64_t drift_ms = 1 + (now_ms(context) - clock->measured_ms) / DRIFT_ONE_IN;
    if (clock->measured_ms != 0 && (int64_t)further_ms > (int64_t)drift_ms) {
        clock->measured_ms = 0;
        clock->is_outdated = true;
    }
}

/* The pings that have queued up in a pause reveal it step by step, so the last measurement counts
 * even if it is outdated, but only for a timestamp that is well ahead of all earlier ones. */
uint64_t peer_clock_jump_ms(const struct context *context, const struct link *link,
                            uint64_t peer_ms)
{
    if (link == NULL || peer_ms == 0 || (link->clock.measured_ms == 0 && !link->clock.is_outdated))
        return 0;
    uint64_t offset_ms = peer_ms - now_ms(context);
    int64_t step_ms = (int64_t)(offset_ms - (uint64_t)link->clock.offset_min_ms);
    int64_t jump_ms = (int64_t)(offset_ms - (uint64_t)link->clock.offset_max_ms);
    return step_ms >= STEP_MS && jump_ms > 0 ? (uint64_t)jump_ms : 0;
}
