/* reply_tracker.c - an array of variable-size records, searched linearly. */
#include "mesh/service_base/reply_tracker.h"

bool reply_tracker_init(struct reply_tracker *tracker, const struct peers *peers,
                        const struct node *only, size_t bytes)
{
    const struct node *node = only == NULL ? peers_next(peers, NULL) : only;
    uint32_t count = only == NULL ? peers->count : 1;
    struct tracked_node *at = memory_new(&peers->context->memory, MEMORY_QUEUES, count * bytes);
    *tracker = (struct reply_tracker){.nodes = at, .bytes = bytes, .count = at == NULL ? 0 : count};
    for (at = reply_tracker_next(tracker, NULL); at != NULL; at = reply_tracker_next(tracker, at)) {
        at->instance = node->instance;
        node = peers_next(peers, node);
    }
    reply_tracker_reset(tracker);
    return tracker->nodes != NULL;
}

void reply_tracker_clear(struct reply_tracker *tracker, struct memory *memory)
{
    memory_free(memory, MEMORY_QUEUES, tracker->nodes, tracker->count * tracker->bytes);
    *tracker = (struct reply_tracker){0};
}

void *reply_tracker_next(const struct reply_tracker *tracker, const void *after)
{
    char *first = (char *)tracker->nodes;
    size_t at = after == NULL ? 0 : (size_t)((const char *)after - first) + tracker->bytes;
    return at < tracker->count * tracker->bytes ? first + at : NULL;
}

void *reply_tracker_find(const struct reply_tracker *tracker, uint64_t instance)
{
    struct tracked_node *node = NULL;
    while ((node = reply_tracker_next(tracker, node)) != NULL && node->instance != instance)
        ;
    return node;
}

bool reply_tracker_end(struct reply_tracker *tracker, uint64_t instance, enum error code)
{
    struct tracked_node *node = reply_tracker_find(tracker, instance);
    if (node == NULL || node->state != REPLY_PENDING)
        return false;
    node->state = code == ERROR_OK ? REPLY_RECEIVED : REPLY_LOST;
    node->code = (uint16_t)code;
    tracker->waiting--;
    return true;
}

void reply_tracker_reset(struct reply_tracker *tracker)
{
    struct tracked_node *node = NULL;
    while ((node = reply_tracker_next(tracker, node)) != NULL)
        node->state = REPLY_PENDING;
    tracker->waiting = tracker->count;
}
