/* shared_message.h - reference-counted message that is encoded once for many queues.
 * Memory: MEMORY_QUEUES, charged once. Small messages come from free lists, so steady traffic
 * allocates nothing. */
#ifndef WEFT_MESH_QUEUE_SHARED_MESSAGE_H
#define WEFT_MESH_QUEUE_SHARED_MESSAGE_H

#include "mesh/base/memory.h"

enum { SHARED_CLASSES = 5 };

/* Head and body as they are written. Holders read the members and set none. */
struct shared_message {
    uint32_t references;
    uint32_t bytes;      /* of head and body */
    uint32_t head_bytes; /* of the head; the caller of shared_message_new sets it */
    uint32_t size_class; /* SHARED_CLASSES: larger than all classes */
    uint32_t counted;    /* for send_queue.c; 0 otherwise */
    uint32_t unused;
    uint8_t content[];
};

struct shared_spare;

struct shared_pool {
    struct memory *memory;
    enum memory_kind kind; /* MEMORY_QUEUES, unless the owner sets another before use */
    struct shared_spare *spare[SHARED_CLASSES]; /* the free lists */
    size_t spare_bytes;
};

void shared_message_pool_init(struct shared_pool *pool, struct memory *memory);

/* Frees the blocks on the free lists. */
void shared_message_pool_trim(struct shared_pool *pool);

/* Returns an uninitialized message with one reference. Returns NULL if out of memory, even if the
 * pool has spare blocks of other sizes. O(1). */
struct shared_message *shared_message_new(struct shared_pool *pool, uint32_t bytes);

/* Takes a reference. */
static inline struct shared_message *shared_message_hold(struct shared_message *message)
{
    message->references++;
    return message;
}

/* Releases a reference. The last one frees the message. */
void shared_message_release(struct shared_pool *pool, struct shared_message *message);

#endif
