/* ring.h - ring buffer of a writer's newest encoded entries, for peers that missed some. Its floor
 * is the newest version that it no longer holds.
 * Memory: up to `blocks_max` blocks of MEMORY_DIRECTORY, allocated on demand. An entry takes its
 * size plus four bytes; one larger than a block gets a block of its own. */
#ifndef WEFT_MESH_REPLICATION_RING_H
#define WEFT_MESH_REPLICATION_RING_H

#include "mesh/base/memory.h"
#include "proto/envelope.h"

enum {
    RING_BLOCK_BYTES = 16 * 1024,
    RING_BLOCK_BYTES_MAX = 64 * 1024, /* for ring_enlarge */
    RING_BLOCKS_MAX = 64,
    RING_ENTRY_BYTES_MAX = LARGE_FRAME_BYTES_MAX
};

struct ring_block;

struct ring {
    struct memory *memory;
    struct ring_block *blocks[RING_BLOCKS_MAX]; /* the oldest at `first`, wrapping at blocks_max */
    uint32_t blocks_max;
    uint32_t block_bytes;
    size_t bytes, bytes_max; /* of all blocks */
    uint32_t first, count;
    uint64_t head; /* version of the newest entry; 0: none yet */
};

/* Prepares an empty ring. blocks_max: 1..RING_BLOCKS_MAX. */
void ring_init(struct ring *ring, struct memory *memory, uint32_t blocks_max);
void ring_clear(struct ring *ring);

/* Sets the size of blocks, at most RING_BLOCK_BYTES_MAX, and of all blocks together. The ring must
 * be empty. */
void ring_enlarge(struct ring *ring, uint32_t block_bytes, size_t bytes_max);

/* Sizes future blocks so that the ring holds about that many bytes, but no fewer than at first. */
void ring_resize(struct ring *ring, size_t bytes);

/* Appends an entry of 1 to RING_ENTRY_BYTES_MAX bytes as version head + 1. If all blocks are full,
 * the oldest is dropped. Returns false and changes nothing without memory. */
bool ring_append(struct ring *ring, struct span entry);

/* Drops the blocks that have been full for retention_ns. Must be called periodically. */
void ring_expire(struct ring *ring, uint64_t now_ns, uint64_t retention_ns);

/* Advances the head without storing the entry, which empties the ring. */
void ring_skip(struct ring *ring);

/* Drops all entries. The next one is head + 1. */
void ring_restart(struct ring *ring, uint64_t head);

/* Returns the floor: the ring has the versions floor + 1 .. head. */
uint64_t ring_floor(const struct ring *ring);

/* Returns the size of as many whole entries after `after` (floor..head) as fit into `limit` bytes.
 * *last is the version of the last one, or `after` if none fits. O(blocks + log entries). */
size_t ring_measure(const struct ring *ring, uint64_t after, size_t limit, uint64_t *last);

/* Returns the bytes of one entry. version: floor + 1 .. head. */
size_t ring_entry_bytes(const struct ring *ring, uint64_t version);

/* Copies the entries after + 1 .. last contiguously; ring_measure gives their size. */
void ring_copy(const struct ring *ring, uint64_t after, uint64_t last, uint8_t *out);

#endif
