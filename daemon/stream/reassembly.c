#include "daemon/stream/reassembly.h"

#include "proto/envelope.h"

#include <malloc.h>
#include <stdlib.h>

/* Blocks that grow side by side leave holes in the heap, which stay resident: up to a third of the
 * budget. They are returned to the system whenever this much has been evicted. */
enum { TRIM_BYTES = 16 * 1024 * 1024 };

bool reassembly_append(struct reassembly_pool *pool, struct reassembly *message, struct span part)
{
    if (part.bytes > pool->message_bytes_max - message->bytes)
        return false;
    size_t bytes = message->bytes + part.bytes;
    if (message->block == NULL || bytes > message->capacity) {
        size_t capacity = message->bytes == 0 ? bytes : 2 * bytes; /* most arrive in one part */
        if (capacity > pool->message_bytes_max)
            capacity = pool->message_bytes_max;
        uint8_t *block = realloc(message->block, pool->front_bytes + capacity + 1);
        if (block == NULL)
            return false;
        if (message->block == NULL)
            list_append(&pool->unfinished, &message->node);
        pool->used_bytes += capacity - message->capacity;
        message->block = block;
        message->capacity = (uint32_t)capacity;
    }
    if (part.bytes > 0)
        memcpy(message->block + pool->front_bytes + message->bytes, part.data, part.bytes);
    message->bytes = (uint32_t)bytes;
    return true;
}

struct reassembly *reassembly_find_victim(struct reassembly_pool *pool)
{
    struct reassembly *victim = NULL;
    /* With many threads, each one's budget can be smaller than a large message. */
    if (pool->used_bytes <= pool->budget_bytes ||
        (pool->message_bytes_max > CLIENT_FRAME_BYTES_MAX &&
         pool->used_bytes <= 2 * pool->message_bytes_max))
        return NULL;
    for (struct list_node *at = pool->unfinished.first; at != NULL; at = at->next) {
        struct reassembly *other = CONTAINER_OF(at, struct reassembly, node);
        if (victim == NULL ||
            (other->is_trusted == victim->is_trusted ? other->capacity > victim->capacity
                                                     : victim->is_trusted))
            victim = other;
    }
    pool->evicted_bytes += victim == NULL ? 0 : victim->capacity;
    if (pool->evicted_bytes >= TRIM_BYTES) {
        pool->evicted_bytes = 0;
        (void)malloc_trim(0);
    }
    return victim;
}

void *reassembly_take(struct reassembly_pool *pool, struct reassembly *message)
{
    void *block = message->block;
    list_remove(&pool->unfinished, &message->node);
    pool->used_bytes -= message->capacity;
    *message = (struct reassembly){0};
    return block;
}
