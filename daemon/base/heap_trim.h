/* heap_trim.h - decides when to return free heap memory to the system. malloc only does so at the
 * top of a heap, so one small block can pin all that a burst has freed. malloc_trim releases the
 * rest, but blocks allocations meanwhile, so it waits until the node is nearly idle.
 * Memory: the caller's, zeroed at first. */
#ifndef WEFT_DAEMON_BASE_HEAP_TRIM_H
#define WEFT_DAEMON_BASE_HEAP_TRIM_H

#include <stdint.h>

struct heap_sample {
    uint64_t now_ns;
    uint64_t cpu_us;         /* of all threads, since the start */
    uint64_t resident_bytes; /* of the process */
    uint64_t used_bytes;     /* what the core has allocated */
};

struct heap_trim {
    uint64_t sampled_ns, cpu_us;
    uint32_t calm_samples;              /* in a row */
    uint64_t least_resident, most_used; /* in bytes, since the last trim */
};

/* Takes a sample, about once a second. Returns true if the caller should call malloc_trim now. */
bool heap_trim_is_due(struct heap_trim *trim, const struct heap_sample *sample);

#endif
