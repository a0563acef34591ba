/* handler_pace.c - adapts an authentication handler's concurrency limit to its latency. Saturation
 * is judged against the latency at a quarter of the load, and not against the lowest latency. A
 * handler that answers some logins from a cache, or whose backend has become slower, would
 * otherwise look saturated at any load. */
#include "mesh/auth/handler_pace.h"

enum {
    ONE = 1024,        /* in fixed point */
    SAMPLES_MAX = 16,  /* of a moving average */
    CLASS_SAMPLES = 4, /* a load class may get few samples while the load passes through it */
    JUMP = 4,
    LATENCY_US_MIN = 100, /* below that, a measurement is noise */
    /* Before the first decision, a burst waits for this fraction of the timeout. That is the time
     * by which a slow handler without a limit of its own must undercut the timeout. */
    FIRST_PATIENCE_DIVISOR = 16,
    BACKOFF_TIMEOUTS_MIN = 2,
    BACKOFF_TIMEOUTS_MAX = 32,
};

static unsigned class_of(uint64_t load)
{
    unsigned number = 0;
    while ((load >>= 1) > 0 && number + 1 < HANDLER_PACE_CLASSES)
        number++;
    return number;
}

static uint64_t average(uint64_t mean, uint64_t sample, uint64_t samples)
{
    return (mean * (samples - 1) + sample) / samples;
}

/* Updates the load and the share of timeouts. Returns how many samples the averages span. */
static uint64_t add_sample(struct handler_pace *pace, uint32_t load, bool is_timeout)
{
    uint64_t samples = load < 2 ? 2 : load < SAMPLES_MAX ? load : SAMPLES_MAX;
    pace->load = average(pace->load, (uint64_t)load * ONE, pace->load == 0 ? 1 : samples);
    pace->timeouts = average(pace->timeouts, is_timeout ? ONE : 0, samples);
    return samples;
}

void handler_pace_decided(struct handler_pace *pace, uint32_t load, uint64_t took_ns)
{
    uint64_t took_us = took_ns / 1000 > LATENCY_US_MIN ? took_ns / 1000 : LATENCY_US_MIN;
    uint64_t samples = add_sample(pace, load, false);
    uint64_t *at_load_us = &pace->latency_at_us[class_of(load)];
    uint64_t mean_us = pace->latency_us == 0 ? took_us : pace->latency_us;
    uint64_t off_us = took_us > mean_us ? took_us - mean_us : mean_us - took_us;
    pace->deviation_us = average(pace->deviation_us, off_us, samples);
    pace->latency_us = average(mean_us, took_us, samples);
    /* After a jump, the former value would make the higher loads look saturated. */
    *at_load_us = average(*at_load_us, took_us, took_us > JUMP * *at_load_us ? 1 : CLASS_SAMPLES);
}

/* The backoff doubles if the timeouts return soon after it, because a handler that is very slow and
 * serial shows its saturation in no other way. */
void handler_pace_timed_out(struct handler_pace *pace, uint32_t load, uint64_t timeout_ns,
                            uint64_t now_ns)
{
    const uint64_t longest_ns = BACKOFF_TIMEOUTS_MAX * timeout_ns;
    bool is_backing_off = now_ns < pace->backoff_ends_ns;
    (void)add_sample(pace, load, true);
    if (pace->timeouts <= ONE / 2 || (load == 1 && !is_backing_off))
        return;
    if (pace->backoff_ns == 0 || now_ns >= pace->backoff_ends_ns + longest_ns)
        pace->backoff_ns = BACKOFF_TIMEOUTS_MIN * timeout_ns;
    else if (!is_backing_off && pace->backoff_ns < longest_ns)
        pace->backoff_ns *= 2;
    pace->backoff_ends_ns = now_ns + pace->backoff_ns;
}

/* Returns the latency at about a quarter of the present load, or the present one if unknown. */
static uint64_t base_latency_us(const struct handler_pace *pace)
{
    unsigned number = class_of(pace->load / ONE);
    for (unsigned above = number < 2 ? 1 : number - 1; above > 0; above--) {
        if (pace->latency_at_us[above - 1] != 0)
            return pace->latency_at_us[above - 1];
    }
    return pace->latency_us;
}

static bool is_saturated(const struct handler_pace *pace, uint64_t now_ns)
{
    return now_ns < pace->backoff_ends_ns ||
           (pace->load >= 2 * ONE && 2 * pace->latency_us > 3 * base_latency_us(pace));
}

uint32_t handler_pace_limit(const struct handler_pace *pace, uint64_t timeout_ns, uint64_t now_ns)
{
    uint64_t limit = 0;
    if (pace->latency_us > 0) {
        uint64_t target_us = (timeout_ns / 1000 + base_latency_us(pace)) / 2;
        uint64_t decided = pace->load * (ONE - pace->timeouts) / ONE;
        limit = decided * target_us / pace->latency_us / ONE;
    }
    limit++; /* so that it can grow from any value */
    if (limit < HANDLER_PACE_FIRST_LIMIT && !is_saturated(pace, now_ns))
        return HANDLER_PACE_FIRST_LIMIT;
    return limit < UINT16_MAX ? (uint32_t)limit : UINT16_MAX;
}

/* The average lags while a burst fills the handler's queue. */
uint64_t handler_pace_latency_ns(const struct handler_pace *pace, uint32_t load, uint64_t now_ns)
{
    if (is_saturated(pace, now_ns) && pace->load > 0 && (uint64_t)load * ONE > pace->load)
        return pace->latency_us * load * ONE / pace->load * 1000;
    return pace->latency_us * 1000;
}

uint64_t handler_pace_patience_ns(const struct handler_pace *pace, uint64_t timeout_ns,
                                  uint64_t now_ns)
{
    uint64_t slow_ns = (pace->latency_us + 2 * pace->deviation_us) * 1000;
    if (is_saturated(pace, now_ns))
        return 0;
    if (pace->latency_us == 0)
        return timeout_ns / FIRST_PATIENCE_DIVISOR;
    return slow_ns + 2 < timeout_ns ? (timeout_ns - slow_ns) / 2 : 1;
}
