/* heapsort.h - in-place sorting in O(n log n) for any input. Unlike qsort, it does not allocate,
 * and orders equal items the same way on every machine. Inline, so that it is specialized per
 * caller. */
#ifndef WEFT_MESH_BASE_HEAPSORT_H
#define WEFT_MESH_BASE_HEAPSORT_H

#include "mesh/base/require.h"
#include "proto/span.h"

enum { HEAPSORT_ITEM_BYTES_MAX = 64 };

/* Returns below 0, 0 or above 0. */
typedef int heapsort_compare(const void *a, const void *b, const void *context);

static inline void heapsort_swap(uint8_t *a, uint8_t *b, size_t item_bytes)
{
    uint8_t spare[HEAPSORT_ITEM_BYTES_MAX];
    memcpy(spare, a, item_bytes);
    memcpy(a, b, item_bytes);
    memcpy(b, spare, item_bytes);
}

/* Sorts the items in ascending order. */
static inline void heapsort_items(void *items, size_t count, size_t item_bytes,
                                  heapsort_compare *compare, const void *context)
{
    uint8_t *heap = items;
    require(item_bytes <= HEAPSORT_ITEM_BYTES_MAX);
    for (size_t root = count / 2; count > 1;) {
        if (root > 0) /* still building the max-heap */
            root--;
        else
            heapsort_swap(heap, heap + --count * item_bytes, item_bytes);
        for (size_t at = root, child; (child = 2 * at + 1) < count; at = child) {
            if (child + 1 < count &&
                compare(heap + child * item_bytes, heap + (child + 1) * item_bytes, context) < 0)
                child++;
            if (compare(heap + at * item_bytes, heap + child * item_bytes, context) >= 0)
                break;
            heapsort_swap(heap + at * item_bytes, heap + child * item_bytes, item_bytes);
        }
    }
}

#endif
