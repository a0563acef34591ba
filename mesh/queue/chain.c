/* chain.c - invariants:
 * (C1) every block of a chain has at least one run that was not removed
 * (C2) a free list holds blocks of its size; a block for a run larger than all sizes is never in a
 *      list */
#include "mesh/queue/chain.h"

#include "mesh/base/require.h"

enum {
    ALIGN = 8,
    /* Fits a dozen small messages. With twice as much, 100,000 waiting sessions hold 200 MiB. */
    BLOCK_BYTES_MIN = 1024,
    SPARE_BYTES_MAX = 8 * 1024 * 1024, /* kept for the next burst */
    SIZE_NONE = CHAIN_SIZES,
};

struct chain_block {
    struct chain_block *next;
    uint32_t capacity, used, taken; /* bytes; runs lie from taken to used */
    uint32_t size;                  /* index of its size; SIZE_NONE: larger than all */
    uint8_t bytes[];
};

struct run {
    uint32_t bytes;   /* with this header and padding */
    uint32_t is_void; /* 0 or 1; 32 bits wide, so that the content is aligned */
    uint8_t content[];
};

static_assert(sizeof(struct chain_block) % ALIGN == 0, "runs start aligned");
static_assert(offsetof(struct run, content) % ALIGN == 0, "a run's content is aligned");

void chain_pool_init(struct chain_pool *pool, struct memory *memory, enum memory_kind kind)
{
    *pool = (struct chain_pool){.memory = memory, .kind = kind};
}

/* Returns the capacity of a block of that size, excluding its header. */
static uint32_t capacity_of(uint32_t size)
{
    return ((uint32_t)BLOCK_BYTES_MIN << size) - (uint32_t)sizeof(struct chain_block);
}

static size_t bytes_of(const struct chain_block *block)
{
    return sizeof *block + block->capacity;
}

static struct chain_block *spare_take(struct chain_pool *pool, uint32_t size)
{
    struct chain_block *block = pool->spare[size];
    if (block != NULL) {
        pool->spare[size] = block->next;
        pool->spare_bytes -= bytes_of(block);
    }
    return block;
}

void chain_pool_trim(struct chain_pool *pool)
{
    for (uint32_t size = 0; size < CHAIN_SIZES; size++) {
        struct chain_block *block;
        while ((block = spare_take(pool, size)) != NULL)
            memory_free(pool->memory, pool->kind, block, bytes_of(block));
    }
}

/* Returns the smallest size with this capacity. */
static uint32_t size_for(size_t bytes)
{
    uint32_t size = 0;
    while (size < CHAIN_SIZES && capacity_of(size) < bytes)
        size++;
    return size;
}

static struct chain_block *block_of(struct chain_pool *pool, uint32_t size, uint32_t needed)
{
    struct chain_block *block = size == SIZE_NONE ? NULL : spare_take(pool, size);
    if (block != NULL)
        return block;
    uint32_t capacity = size == SIZE_NONE ? needed : capacity_of(size);
    block = memory_new(pool->memory, pool->kind, sizeof *block + capacity);
    if (block != NULL) {
        block->capacity = capacity;
        block->size = size;
    }
    return block;
}

/* Returns a block for a chain that holds so many bytes; a smaller one if memory is short. */
static struct chain_block *block_new(struct chain_pool *pool, size_t held, uint32_t needed)
{
    uint32_t min = size_for(needed), size = size_for(held / 2);
    size = size < CHAIN_SIZES ? size : CHAIN_SIZES - 1;
    struct chain_block *block = block_of(pool, size > min ? size : min, needed);
    if (block == NULL && size > min)
        block = block_of(pool, min, needed);
    if (block == NULL)
        return NULL;
    block->next = NULL;
    block->used = 0;
    block->taken = 0;
    return block;
}

static void block_release(struct chain_pool *pool, struct chain_block *block)
{
    if (block->size == SIZE_NONE || pool->spare_bytes + bytes_of(block) > SPARE_BYTES_MAX) {
        memory_free(pool->memory, pool->kind, block, bytes_of(block));
        return;
    }
    block->next = pool->spare[block->size];
    pool->spare[block->size] = block;
    pool->spare_bytes += bytes_of(block);
}

static struct run *run_at(struct chain_block *block, uint32_t at)
{
    void *bytes = &block->bytes[at];
    return bytes;
}

/* Not inline, so that the rest of chain_push can be, where messages are queued. */
__attribute__((noinline)) static struct chain_block *
append_block(struct chain_pool *pool, struct chain *chain, uint32_t needed)
{
    struct chain_block *block = block_new(pool, chain->bytes, needed);
    if (block == NULL)
        return NULL;
    if (chain->last == NULL)
        chain->first = block;
    else
        chain->last->next = block;
    chain->last = block;
    return block;
}

void *chain_push(struct chain_pool *pool, struct chain *chain, size_t bytes)
{
    if (bytes > UINT32_MAX / 2)
        return NULL;
    uint32_t needed = (uint32_t)((sizeof(struct run) + bytes + ALIGN - 1) / ALIGN * ALIGN);
    struct chain_block *block = chain->last;
    if (block == NULL || block->capacity - block->used < needed)
        block = append_block(pool, chain, needed);
    if (block == NULL)
        return NULL;
    struct run *run = run_at(block, block->used);
    *run = (struct run){.bytes = needed};
    block->used += needed;
    chain->bytes += needed;
    return run->content;
}

void *chain_front(const struct chain *chain)
{
    return chain->first == NULL ? NULL : run_at(chain->first, chain->first->taken)->content;
}

void chain_pop(struct chain_pool *pool, struct chain *chain)
{
    struct chain_block *block = chain->first;
    require(block != NULL);
    uint32_t bytes = run_at(block, block->taken)->bytes;
    block->taken += bytes;
    chain->bytes -= bytes;
    if (block->taken < block->used)
        return;
    chain->first = block->next;
    if (chain->first == NULL)
        chain->last = NULL;
    block_release(pool, block);
}

void *chain_next(const struct chain *chain, struct chain_cursor *cursor)
{
    if (cursor->block == NULL) {
        if (chain->first == NULL)
            return NULL;
        *cursor = (struct chain_cursor){chain->first, chain->first->taken};
    } else if (cursor->at == cursor->block->used) {
        if (cursor->block->next == NULL)
            return NULL;
        *cursor = (struct chain_cursor){cursor->block->next, 0};
    }
    struct run *run = run_at(cursor->block, cursor->at);
    cursor->at += run->bytes;
    return run->content;
}

size_t chain_run_bytes(const void *content)
{
    const uint8_t *bytes = content;
    const void *run = bytes - sizeof(struct run);
    return ((const struct run *)run)->bytes - sizeof(struct run);
}

void chain_mark_removed(void *content)
{
    uint8_t *bytes = content;
    void *run = bytes - sizeof(struct run);
    ((struct run *)run)->is_void = 1;
}

/* The destination of a compaction. */
struct squeeze {
    struct chain_pool *pool;
    struct chain *chain;
    struct chain_block *before, *block; /* the block that takes them, and the one before */
    uint32_t from, at;                  /* its runs lie from `from` to `at` */
};

/* Advances to the next block. Frees the old one if it received nothing. */
static void squeeze_move_on(struct squeeze *to)
{
    struct chain_block *done = to->block, *next = done->next;
    done->used = to->at;
    if (to->at > to->from) {
        to->before = done;
    } else {
        if (to->before == NULL)
            to->chain->first = next;
        else
            to->before->next = next;
        block_release(to->pool, done);
    }
    to->block = next;
    to->from = 0;
    to->at = 0;
}

/* Moves a run. It never moves forward: the block that takes it is its own or an earlier one. */
static void squeeze_take(struct squeeze *to, const struct chain_block *its, const struct run *run)
{
    uint32_t bytes = run->bytes;
    while (to->block != its && to->block->capacity - to->at < bytes)
        squeeze_move_on(to);
    memmove(&to->block->bytes[to->at], run, bytes);
    to->at += bytes;
}

void chain_compact(struct chain_pool *pool, struct chain *chain, struct chain_cursor cursor)
{
    struct chain_block *block = cursor.block == NULL ? chain->first : cursor.block;
    if (block == NULL)
        return;
    uint32_t at = cursor.block == NULL ? block->taken : cursor.at;
    /* A cursor within a block follows a run that stays, so that block is never freed. */
    struct squeeze to = {pool, chain, NULL, block, block->taken, at};
    while (block != NULL) {
        struct chain_block *next = block->next;
        uint32_t end = block->used;
        while (at < end) {
            const struct run *run = run_at(block, at);
            at += run->bytes; /* before the move may overwrite it */
            if (run->is_void == 0)
                squeeze_take(&to, block, run);
            else
                chain->bytes -= run->bytes;
        }
        block = next;
        at = 0;
    }
    while (to.block != NULL) {
        squeeze_move_on(&to);
    }
    chain->last = to.before;
}

void chain_clear(struct chain_pool *pool, struct chain *chain)
{
    while (chain->first != NULL)
        chain_pop(pool, chain);
}
