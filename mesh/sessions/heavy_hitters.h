/* heavy_hitters.h - finds the most frequent keys of a stream in bounded memory, with a Misra-Gries
 * summary for each of 64 hash buckets. A key with more than a ninth of its bucket's messages is
 * always present. Its count is exact from when it got its slot, and so is never too high.
 * Memory: fixed-size and the caller's; empty when zeroed. */
#ifndef WEFT_MESH_SESSIONS_HEAVY_HITTERS_H
#define WEFT_MESH_SESSIONS_HEAVY_HITTERS_H

#include "proto/request.h"
#include "proto/trace.h"

enum {
    HEAVY_HITTERS_WAYS = 8,
    HEAVY_HITTERS_MAX = 64 * HEAVY_HITTERS_WAYS,
    HEAVY_HITTERS_LABEL_BYTES = PATH_BYTES_MAX + 64,
};

struct heavy_hitter {
    uint64_t key, weight; /* at weight 0, another key may take the slot */
    uint64_t count, bytes;
    uint32_t label_bytes;
};

struct heavy_hitters {
    struct heavy_hitter slots[HEAVY_HITTERS_MAX];
    uint8_t labels[HEAVY_HITTERS_MAX][HEAVY_HITTERS_LABEL_BYTES];
};

/* Counts a message of that size. `key` is a hash; the label is copied if the key is new. O(1). */
void heavy_hitters_add(struct heavy_hitters *hitters, uint64_t key, const struct trace_row *label,
                       uint64_t bytes);

/* Lists the slots that are in use, the highest count first, and returns their number. */
uint32_t heavy_hitters_rank(const struct heavy_hitters *hitters, uint16_t slots[HEAVY_HITTERS_MAX]);

/* Returns a slot's label with its count and bytes; false if the label did not fit. */
bool heavy_hitters_read(const struct heavy_hitters *hitters, uint16_t slot, struct trace_row *row);

#endif
