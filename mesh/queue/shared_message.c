/* shared_message.c - small updates are shared as well as large ones, so that all their queue
 * records have one size and a newer value replaces an older one in place. */
#include "mesh/queue/shared_message.h"

/* Capacity of a block of each class beside its header; blocks have 128 to 2,048 bytes. Twice as
 * many classes would save an eighth of the memory of small updates; half as many would double it.
 * Above the last class a malloc costs little beside the copy. */
static const uint32_t class_bytes[SHARED_CLASSES] = {104, 232, 488, 1000, 2024};

/* Kept for the next burst; as much as chain.c keeps. */
enum { SPARE_BYTES_MAX = 8 * 1024 * 1024 };

/* A block on a free list. */
struct shared_spare {
    struct shared_spare *next;
};

void shared_message_pool_init(struct shared_pool *pool, struct memory *memory)
{
    *pool = (struct shared_pool){.memory = memory, .kind = MEMORY_QUEUES};
}

static size_t block_bytes(uint32_t size_class, uint32_t bytes)
{
    return sizeof(struct shared_message) +
           (size_class < SHARED_CLASSES ? class_bytes[size_class] : bytes);
}

void shared_message_pool_trim(struct shared_pool *pool)
{
    for (uint32_t i = 0; i < SHARED_CLASSES; i++) {
        while (pool->spare[i] != NULL) {
            struct shared_spare *spare = pool->spare[i];
            pool->spare[i] = spare->next;
            memory_free(pool->memory, pool->kind, spare, block_bytes(i, 0));
        }
    }
    pool->spare_bytes = 0;
}

struct shared_message *shared_message_new(struct shared_pool *pool, uint32_t bytes)
{
    uint32_t size_class = 0;
    while (size_class < SHARED_CLASSES && class_bytes[size_class] < bytes)
        size_class++;
    void *block;
    if (size_class < SHARED_CLASSES && pool->spare[size_class] != NULL) {
        block = pool->spare[size_class];
        pool->spare[size_class] = pool->spare[size_class]->next;
        __builtin_prefetch(pool->spare[size_class]); /* a long list has left the cache */
        pool->spare_bytes -= block_bytes(size_class, bytes);
    } else {
        block = memory_new(pool->memory, pool->kind, block_bytes(size_class, bytes));
    }
    struct shared_message *message = block;
    if (message != NULL)
        *message =
            (struct shared_message){.references = 1, .bytes = bytes, .size_class = size_class};
    return message;
}

void shared_message_release(struct shared_pool *pool, struct shared_message *message)
{
    require(message->references > 0);
    if (--message->references > 0)
        return;
    uint32_t size_class = message->size_class;
    size_t bytes = block_bytes(size_class, message->bytes);
    if (size_class == SHARED_CLASSES || pool->spare_bytes + bytes > SPARE_BYTES_MAX) {
        memory_free(pool->memory, pool->kind, message, bytes);
        return;
    }
    void *block = message;
    struct shared_spare *spare = block;
    spare->next = pool->spare[size_class];
    pool->spare[size_class] = spare;
    pool->spare_bytes += bytes;
}
