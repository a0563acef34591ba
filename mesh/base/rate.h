/* rate.h - measures bytes per second over the last five to ten seconds.
 * Memory: the caller's; it begins zeroed. */
#ifndef WEFT_MESH_BASE_RATE_H
#define WEFT_MESH_BASE_RATE_H

#include <stdint.h>

struct rate {
    uint64_t total;
    struct {
        uint64_t at_ns, total;
    } older, newer; /* where the last two periods began */
};

void rate_add(struct rate *rate, uint64_t now_ns, uint64_t bytes);
uint64_t rate_per_second(const struct rate *rate, uint64_t now_ns);

#endif
