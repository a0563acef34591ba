/* arena.c - a list of individually allocated blocks. */
#include "mesh/base/arena.h"

#include <string.h>

struct arena_block {
    alignas(16) struct arena_block *next;
    size_t bytes; /* with this header */
};

void arena_init(struct arena *arena, struct memory *memory)
{
    *arena = (struct arena){.memory = memory};
}

void *arena_new(struct arena *arena, size_t bytes)
{
    if (bytes >= SIZE_MAX - sizeof(struct arena_block))
        return NULL;
    bytes += sizeof(struct arena_block) + 1;
    uint64_t max = arena->memory->limit[MEMORY_QUEUES] / ARENA_SHARE;
    if (bytes > max || arena->bytes > max - bytes)
        return NULL;
    struct arena_block *block = memory_new(arena->memory, MEMORY_QUEUES, bytes);
    if (block == NULL)
        return NULL;
    block->bytes = bytes;
    block->next = arena->first;
    arena->first = block;
    arena->bytes += bytes;
    return block + 1;
}

struct span arena_copy(struct arena *arena, struct span bytes)
{
    void *copy = arena_new(arena, bytes.bytes);
    if (copy == NULL)
        return (struct span){0};
    if (bytes.bytes > 0)
        memcpy(copy, bytes.data, bytes.bytes);
    return span_of(copy, bytes.bytes);
}

void arena_clear(struct arena *arena)
{
    while (arena->first != NULL) {
        struct arena_block *block = arena->first;
        arena->first = block->next;
        arena->bytes -= block->bytes;
        memory_free(arena->memory, MEMORY_QUEUES, block, block->bytes);
    }
}
