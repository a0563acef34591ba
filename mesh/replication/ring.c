/* ring.c - a block is a slotted page. Entries grow from its start and their 32-bit end offsets
 * backwards from its end, so the entries from any version on are contiguous and ready to send.
 *
 *     +---------+---------+------ ... ------+------+------+------+
 *     | entry 0 | entry 1 |      free       | ...  | end1 | end0 |
 *     +---------+---------+------ ... ------+------+------+------+
 *
 * (R1) The versions in the blocks are contiguous and end at `head`. */
#include "mesh/replication/ring.h"

#include "mesh/base/require.h"

enum { END_BYTES = sizeof(uint32_t) };

struct ring_block {
    uint64_t before;  /* version of the entry before the first one here */
    uint64_t full_ns; /* when ring_expire first saw a newer block; 0: not yet */
    uint32_t count;
    uint32_t bytes;  /* of entries */
    size_t capacity; /* of `data` */
    uint8_t data[];
};

void ring_init(struct ring *ring, struct memory *memory, uint32_t blocks_max)
{
    require(blocks_max >= 1 && blocks_max <= RING_BLOCKS_MAX);
    *ring = (struct ring){.memory = memory,
                          .blocks_max = blocks_max,
                          .block_bytes = RING_BLOCK_BYTES,
                          .bytes_max = SIZE_MAX};
}

void ring_enlarge(struct ring *ring, uint32_t block_bytes, size_t bytes_max)
{
    require(ring->count == 0 && block_bytes <= RING_BLOCK_BYTES_MAX);
    ring->block_bytes = block_bytes;
    ring->bytes_max = bytes_max;
}

void ring_resize(struct ring *ring, size_t bytes)
{
    size_t each = bytes / ring->blocks_max;
    ring->block_bytes = each > RING_BLOCK_BYTES ? (uint32_t)each : RING_BLOCK_BYTES;
}

static struct ring_block *block_at(const struct ring *ring, uint32_t index)
{
    return ring->blocks[(ring->first + index) % ring->blocks_max];
}

static void oldest_drop(struct ring *ring)
{
    struct ring_block *block = ring->blocks[ring->first];
    ring->blocks[ring->first] = NULL;
    ring->bytes -= sizeof *block + block->capacity;
    memory_free(ring->memory, MEMORY_DIRECTORY, block, sizeof *block + block->capacity);
    ring->first = (ring->first + 1) % ring->blocks_max;
    ring->count--;
}

void ring_clear(struct ring *ring)
{
    while (ring->count > 0)
        oldest_drop(ring);
    ring->first = 0;
}

void ring_expire(struct ring *ring, uint64_t now_ns, uint64_t retention_ns)
{
    for (uint32_t i = ring->count; i > 1 && block_at(ring, i - 2)->full_ns == 0; i--)
        block_at(ring, i - 2)->full_ns = now_ns;
    while (ring->count > 1 && now_ns - block_at(ring, 0)->full_ns >= retention_ns)
        oldest_drop(ring);
}

static bool block_has_space(const struct ring_block *block, size_t bytes)
{
    return block->bytes + bytes + END_BYTES * ((size_t)block->count + 1) <= block->capacity;
}

/* Returns the end of an entry. */
static uint32_t end_of(const struct ring_block *block, uint64_t index)
{
    uint32_t end;
    if (index + 1 >= block->count)
        return block->bytes;
    memcpy(&end, block->data + block->capacity - END_BYTES * (index + 1), sizeof end);
    return end;
}

static void end_set(struct ring_block *block)
{
    block->count++;
    memcpy(block->data + block->capacity - (size_t)END_BYTES * block->count, &block->bytes,
           END_BYTES);
}

/* Starts a block that can hold the entry. Drops the oldest ones if there are too many blocks or
 * bytes. */
static struct ring_block *block_start(struct ring *ring, size_t entry_bytes)
{
    size_t capacity = ring->block_bytes - sizeof(struct ring_block);
    if (entry_bytes + END_BYTES > capacity)
        capacity = entry_bytes + END_BYTES;
    size_t bytes = sizeof(struct ring_block) + capacity;
    while (ring->count > 0 &&
           (ring->count == ring->blocks_max || ring->bytes + bytes > ring->bytes_max))
        oldest_drop(ring);
    struct ring_block *block = memory_new(ring->memory, MEMORY_DIRECTORY, bytes);
    if (block == NULL)
        return NULL;
    ring->blocks[(ring->first + ring->count) % ring->blocks_max] = block;
    ring->count++;
    ring->bytes += bytes;
    block->capacity = capacity;
    block->before = ring->head;
    return block;
}

bool ring_append(struct ring *ring, struct span entry)
{
    require(entry.bytes > 0 && entry.bytes <= RING_ENTRY_BYTES_MAX);
    struct ring_block *block = ring->count == 0 ? NULL : block_at(ring, ring->count - 1);
    if (block == NULL || !block_has_space(block, entry.bytes))
        block = block_start(ring, entry.bytes);
    if (block == NULL)
        return false;
    memcpy(block->data + block->bytes, entry.data, entry.bytes);
    block->bytes += (uint32_t)entry.bytes;
    end_set(block);
    ring->head++;
    return true;
}

void ring_skip(struct ring *ring)
{
    ring_clear(ring);
    ring->head++;
}

void ring_restart(struct ring *ring, uint64_t head)
{
    ring_clear(ring);
    ring->head = head;
}

uint64_t ring_floor(const struct ring *ring)
{
    return ring->count == 0 ? ring->head : block_at(ring, 0)->before;
}

/* Returns the bytes of the block's entries up to and including `version`. */
static uint32_t block_end(const struct ring_block *block, uint64_t version)
{
    if (version <= block->before)
        return 0;
    return end_of(block, version - block->before - 1);
}

/* Returns the newest version in the block whose end is at most `bytes` after that of `after`. */
static uint64_t block_reach(const struct ring_block *block, uint64_t after, size_t bytes)
{
    uint64_t low = after;
    uint64_t high = block->before + block->count;
    uint32_t start = block_end(block, after);
    while (low < high) {
        uint64_t middle = low + (high - low + 1) / 2;
        if (block_end(block, middle) - start <= bytes)
            low = middle;
        else
            high = middle - 1;
    }
    return low;
}

size_t ring_measure(const struct ring *ring, uint64_t after, size_t limit, uint64_t *last)
{
    require(after >= ring_floor(ring) && after <= ring->head);
    size_t bytes = 0;
    *last = after;
    for (uint32_t i = 0; i < ring->count; i++) {
        const struct ring_block *block = block_at(ring, i);
        uint64_t newest = block->before + block->count;
        if (newest <= *last)
            continue;
        uint64_t reach = block_reach(block, *last, limit - bytes);
        bytes += block_end(block, reach) - block_end(block, *last);
        *last = reach;
        if (reach < newest)
            break;
    }
    return bytes;
}

size_t ring_entry_bytes(const struct ring *ring, uint64_t version)
{
    require(version > ring_floor(ring) && version <= ring->head);
    uint32_t i = 0;
    while (block_at(ring, i)->before + block_at(ring, i)->count < version)
        i++;
    return block_end(block_at(ring, i), version) - block_end(block_at(ring, i), version - 1);
}

void ring_copy(const struct ring *ring, uint64_t after, uint64_t last, uint8_t *out)
{
    require(after >= ring_floor(ring) && after <= last && last <= ring->head);
    for (uint32_t i = 0; i < ring->count; i++) {
        const struct ring_block *block = block_at(ring, i);
        uint32_t start = block_end(block, after);
        uint32_t end = block_end(block, last);
        if (block->before + block->count <= after || end <= start)
            continue;
        memcpy(out, block->data + start, end - start);
        out += end - start;
    }
}
