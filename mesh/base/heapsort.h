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

/* Moves the item at `at` down to its place in a max-heap. */
static inline void heapsort_sift(uint8_t *heap, size_t count, size_t item_bytes, size_t at,
                                 heapsort_compare *compare, const void *context)
{
    for (size_t child; (child = 2 * at + 1) < count; at = child) {
        if (child + 1 < count &&
            compare(heap + child * item_bytes, heap + (child + 1) * item_bytes, context) < 0)
            child++;
        if (compare(heap + at * item_bytes, heap + child * item_bytes, context) >= 0)
            break;
        heapsort_swap(heap + at * item_bytes, heap + child * item_bytes, item_bytes);
    }
}

/* Selects the `limit` smallest items of a series (top-k), in O(log limit) per item. `offered` is
 * the number of earlier calls, and `limit` is at least 1. Sort the kept items afterwards. */
static inline void heapsort_offer(void *items, size_t limit, size_t item_bytes, size_t offered,
                                  const void *item, heapsort_compare *compare)
{
    require(item_bytes <= HEAPSORT_ITEM_BYTES_MAX);
    if (offered < limit) {
        memcpy((uint8_t *)items + offered * item_bytes, item, item_bytes);
        for (size_t at = limit / 2; offered == limit - 1 && at > 0; at--)
            heapsort_sift(items, limit, item_bytes, at - 1, compare, NULL);
    } else if (compare(items, item, NULL) > 0) {
        memcpy(items, item, item_bytes);
        heapsort_sift(items, limit, item_bytes, 0, compare, NULL);
    }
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
        heapsort_sift(heap, count, item_bytes, root, compare, context);
    }
}

#endif
