/* extension.h - lets a conflated session's queue hold the last update of any number of topics.
 * Internal to mesh/queue.
 *
 * Conflation leaves one update per topic, which does not help when more topics change or end than
 * the queue has places. Such a queue is extended beyond its limits until the client has caught up.
 * The updates stay in the queue, so they keep their order with replies, revocations and deltas, and
 * a removal is reported even if the node has long forgotten the topic.
 *
 *     within its limits --full after conflation--> extended --half of the limits is free--> within
 *                                                     +--sends nothing for 30 s--> OVERFULL
 *
 * Memory: MEMORY_QUEUES. An update costs at most one record, because queues share its bytes. */
#ifndef WEFT_MESH_QUEUE_EXTENSION_H
#define WEFT_MESH_QUEUE_EXTENSION_H

#include "mesh/queue/send_queue.h"

/* Clients grant credit for about 500 messages at once, so a callback that takes 50 ms per update
 * still counts as reading. */
enum { EXTENSION_STALLED_MS = 30000 };

static inline bool extension_is_active(const struct send_queue *queue)
{
    return queue->extra_messages > 0;
}

/* Extends a queue that has just been conflated. Returns false if it is no session's queue, if
 * conflation is off, or if it is full of messages that cannot merge. O(waiting records). */
bool extension_grow(struct send_queue *queue);

/* Records that an extended queue has sent a frame, and ends the extension once it is short. */
void extension_sent(struct send_queue *queue);

/* Ends the extension, if there is one. The caller ensures that the content fits the limits. */
void extension_end(struct send_queue *queue);

/* Returns the ms until the first of outbox->extended has stalled; UINT32_MAX: there is none. */
uint32_t extension_wait_ms(const struct outbox *outbox);

#endif
