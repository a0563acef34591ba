/* array.h - growable arrays on the heap. The core uses memory_grow instead.
 * Memory: the owner keeps the pointer and the capacity, both zero at first, and frees the block. */
#ifndef WEFT_COMMON_ARRAY_H
#define WEFT_COMMON_ARRAY_H

#include <stdlib.h>
#include <string.h>

/* Ensures a capacity of `count` items. A smaller array at least doubles, and the pointer at `array`
 * is updated; new items are undefined. Returns false and changes nothing if out of memory. */
static inline bool array_reserve(void *array, size_t item_bytes, size_t *capacity, size_t count)
{
    if (count <= *capacity)
        return true;
    size_t larger = count > 2 * *capacity ? count : 2 * *capacity;
    void *items;
    memcpy((void *)&items, array, sizeof items);
    void *moved = realloc(items, larger * item_bytes);
    if (moved == NULL)
        return false;
    memcpy(array, (const void *)&moved, sizeof moved);
    *capacity = larger;
    /* cppcheck-suppress memleak ; memcpy has handed the block to the owner */
    return true;
}

/* Calls array_reserve with the address and the item size of the pointer `items`. */
#define ARRAY_RESERVE(items, capacity, count)                                                      \
    array_reserve((void *)&(items), sizeof((items)[0]), capacity, count)

#endif
