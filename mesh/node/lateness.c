/* lateness.c - measures overload, and stretches retries and timeouts accordingly. The level decays
 * exponentially, so it is proportional to the share of time in which something was overdue. A tenth
 * of the time doubles the timers, and a third gives the factor 9. */
#include "mesh/node/lateness.h"

#define NS_PER_MS UINT64_C(1000000)

enum {
    NOISE_MS = 10,       /* a few time slices, for which any busy machine makes a thread wait */
    SAMPLE_MS_MAX = 400, /* beyond the level, because a single stall predicts no other */
    TOLERATED_MS = 300,
    STEP_MS = 140,       /* of the level, for each increment of the factor */
    LEVEL_MS_MAX = 3000, /* timers are back to normal 9 s after any overload */
    HALF_LIFE_MS = 3000, /* a node measures a few times per second, and less often if it is slow */
};

static_assert(SAMPLE_MS_MAX < TOLERATED_MS + STEP_MS, "a single stall stretches nothing");

/* Interpolates linearly within a half-life, which needs no math library. */
static uint64_t decay_level(const struct lateness *lateness, uint64_t now_ns)
{
    uint64_t age_ms = (now_ns - lateness->noted_ns) / NS_PER_MS;
    if (age_ms / HALF_LIFE_MS >= 32)
        return 0;
    uint64_t level_ns = lateness->level_ns >> age_ms / HALF_LIFE_MS;
    return level_ns - level_ns / 2 * (age_ms % HALF_LIFE_MS) / HALF_LIFE_MS;
}

void lateness_note(struct lateness *lateness, uint64_t now_ns, uint64_t late_ns)
{
    if (late_ns < NOISE_MS * NS_PER_MS)
        return;
    uint64_t level_ns = decay_level(lateness, now_ns);
    if (late_ns > SAMPLE_MS_MAX * NS_PER_MS + level_ns)
        late_ns = SAMPLE_MS_MAX * NS_PER_MS + level_ns;
    if (late_ns > now_ns - lateness->noted_ns) /* overlapping delays count once */
        late_ns = now_ns - lateness->noted_ns;
    level_ns += late_ns;
    lateness->level_ns = level_ns < LEVEL_MS_MAX * NS_PER_MS ? level_ns : LEVEL_MS_MAX * NS_PER_MS;
    lateness->noted_ns = now_ns;
}

uint32_t lateness_stretch(const struct lateness *lateness, uint64_t now_ns, uint32_t max)
{
    uint64_t level_ms = decay_level(lateness, now_ns) / NS_PER_MS;
    if (level_ms < TOLERATED_MS)
        return 1;
    uint64_t factor = 1 + (level_ms - TOLERATED_MS) / STEP_MS;
    return factor < max ? (uint32_t)factor : max;
}
