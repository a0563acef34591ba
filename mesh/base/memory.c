/* memory.c - counts requested bytes and not malloc's overhead, so that simulated and real runs
 * reach their limits at the same step on every machine. */
#include "mesh/base/memory.h"

#include <stdlib.h>

#include "mesh/base/require.h"

void *memory_new(struct memory *memory, enum memory_kind kind, size_t bytes)
{
    if (!memory_reserve(memory, kind, bytes))
        return NULL;
    /* calloc may return NULL for 0 bytes, which would look like a lack of memory. */
    void *block = calloc(1, bytes == 0 ? 1 : bytes);
    if (block == NULL)
        memory_release(memory, kind, bytes);
    return block;
}

void *memory_resize(struct memory *memory, enum memory_kind kind, void *block, size_t old_bytes,
                    size_t new_bytes)
{
    void *other = memory_new(memory, kind, new_bytes);
    if (other == NULL)
        return NULL;
    if (block != NULL)
        memcpy(other, block, old_bytes < new_bytes ? old_bytes : new_bytes);
    memory_free(memory, kind, block, old_bytes);
    return other;
}

void *memory_extend(struct memory *memory, enum memory_kind kind, void *block, size_t old_bytes,
                    size_t new_bytes)
{
    require(new_bytes > old_bytes);
    if (!memory_reserve(memory, kind, new_bytes))
        return NULL;
    void *other = realloc(block, new_bytes);
    memory_release(memory, kind, other == NULL ? new_bytes : old_bytes);
    return other;
}

bool memory_grow(struct memory *memory, enum memory_kind kind, void *array, size_t item_bytes,
                 uint32_t count, uint32_t *capacity, uint32_t first)
{
    if (count < *capacity)
        return true;
    uint32_t larger = *capacity == 0 ? first : 2 * *capacity;
    void *items;
    memcpy((void *)&items, array, sizeof items);
    items = memory_resize(memory, kind, items, *capacity * item_bytes, larger * item_bytes);
    if (items == NULL)
        return false;
    memcpy(array, (const void *)&items, sizeof items);
    *capacity = larger;
    return true;
}

void memory_free(struct memory *memory, enum memory_kind kind, void *block, size_t bytes)
{
    if (block == NULL)
        return;
    memory_release(memory, kind, bytes);
    free(block);
}
