/* arena.h - scratch memory that lives until the current pull ends, such as the bodies of generated
 * responses. A request on the fast path needs none.
 * Memory: blocks of MEMORY_QUEUES, freed together by arena_clear. */
#ifndef WEFT_MESH_BASE_ARENA_H
#define WEFT_MESH_BASE_ARENA_H

#include "mesh/base/memory.h"
#include "proto/writer.h"

enum { ARENA_SHARE = 2 }; /* the arena may use half of MEMORY_QUEUES */

struct arena_block;

struct arena {
    struct memory *memory;
    struct arena_block *first;
    size_t bytes; /* of all blocks */
};

void arena_init(struct arena *arena, struct memory *memory);

/* Allocates zeroed bytes, at least one. Returns NULL if MEMORY_QUEUES is full or the arena has used
 * its share: responses to one frame must not displace queued messages. */
void *arena_new(struct arena *arena, size_t bytes);

/* Does the same, and starts a writer on the bytes. */
static inline void *arena_new_writer(struct arena *arena, size_t bytes, struct writer *writer)
{
    void *memory = arena_new(arena, bytes);
    writer_init(writer, memory, memory == NULL ? 0 : bytes);
    return memory;
}

/* Copies the bytes. The result's data is NULL if out of memory, even for an empty span. */
struct span arena_copy(struct arena *arena, struct span bytes);

/* Frees all allocations. Called when the pull ends. */
void arena_clear(struct arena *arena);

#endif
