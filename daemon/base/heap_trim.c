/* heap_trim.c - asking malloc how much is free would visit every free block, so two cheap signs
 * stand in for that: the process has grown, perhaps by a burst between two samples, or the core has
 * freed much, perhaps long after the process has grown. */
#include "daemon/base/heap_trim.h"

enum {
    CHANGE_BYTES = 16 * 1024 * 1024,
    CALM_PERCENT = 10, /* of one core */
    CALM_SAMPLES = 5,  /* bursts that come more often would only map the pages again */
};

bool heap_trim_is_due(struct heap_trim *trim, const struct heap_sample *sample)
{
    uint64_t busy_ns = (sample->cpu_us - trim->cpu_us) * 1000;
    bool is_calm = 100 * busy_ns < CALM_PERCENT * (sample->now_ns - trim->sampled_ns);
    trim->sampled_ns = sample->now_ns;
    trim->cpu_us = sample->cpu_us;
    trim->calm_samples = is_calm ? trim->calm_samples + 1 : 0;
    if (trim->least_resident == 0 || sample->resident_bytes < trim->least_resident)
        trim->least_resident = sample->resident_bytes;
    if (sample->used_bytes > trim->most_used)
        trim->most_used = sample->used_bytes;
    if (trim->calm_samples < CALM_SAMPLES ||
        (sample->resident_bytes - trim->least_resident < CHANGE_BYTES &&
         trim->most_used - sample->used_bytes < CHANGE_BYTES))
        return false;
    trim->calm_samples = 0;
    trim->least_resident = sample->resident_bytes;
    trim->most_used = sample->used_bytes;
    return true;
}
