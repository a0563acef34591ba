#include "tests/sim/simulator/event_queue.h"

#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"

enum { RANK_BITS = 20 };

static bool is_before(const struct event_queue_event *a, const struct event_queue_event *b)
{
    return a->at_ns != b->at_ns ? a->at_ns < b->at_ns : a->order < b->order;
}

void event_queue_plan(struct event_queue *queue, struct event_queue_event event)
{
    if (queue->count == queue->capacity) {
        queue->capacity = queue->capacity == 0 ? 1024 : queue->capacity * 2;
        queue->heap = realloc(queue->heap, queue->capacity * sizeof *queue->heap);
        require(queue->heap != NULL);
    }
    if (event.order == 0)
        event.order = ++queue->planned;
    size_t at = queue->count++;
    while (at > 0 && is_before(&event, &queue->heap[(at - 1) / 2])) {
        queue->heap[at] = queue->heap[(at - 1) / 2];
        at = (at - 1) / 2;
    }
    queue->heap[at] = event;
}

void event_queue_postpone(struct event_queue *queue, struct event_queue_event event,
                          uint64_t until_ns, uint32_t rank)
{
    const uint64_t planned = UINT64_MAX >> RANK_BITS;
    event.stood_ns += until_ns - event.at_ns;
    event.at_ns = until_ns;
    event.order = (event.order & planned) | (uint64_t)rank << (64 - RANK_BITS);
    event_queue_plan(queue, event);
}

void event_queue_arrive(struct event_queue *queue, struct event_queue_event *event, uint32_t stream)
{
    if (event->turn != 0)
        return;
    if (stream >= queue->streams_count) {
        uint32_t count = 2 * stream;
        struct event_queue_stream *grown = realloc(queue->streams, count * sizeof *grown);
        require(grown != NULL);
        memset(grown + queue->streams_count, 0, (count - queue->streams_count) * sizeof *grown);
        queue->streams = grown;
        queue->streams_count = count;
    }
    event->stream = stream;
    event->turn = ++queue->streams[stream].arrived;
}

void event_queue_keep_order(struct event_queue *queue, struct event_queue_event *event)
{
    if (event->turn == 0)
        return;
    struct event_queue_stream *stream = &queue->streams[event->stream];
    for (size_t i = 0; i < queue->count && event->turn != stream->taken + 1; i++) {
        struct event_queue_event older = queue->heap[i], *place = &queue->heap[i];
        if (older.stream != event->stream || older.turn > event->turn)
            continue;
        *place = *event;
        place->at_ns = older.at_ns;
        place->order = older.order;
        place->has_slot = older.has_slot;
        older.at_ns = event->at_ns;
        *event = older;
    }
    stream->taken = event->turn;
}

const struct event_queue_event *event_queue_first(const struct event_queue *queue)
{
    return queue->count == 0 ? NULL : &queue->heap[0];
}

/* Puts an event where nothing below it is earlier, from a place that is free. */
static void sink(struct event_queue *queue, size_t at, struct event_queue_event event)
{
    for (;;) {
        size_t child = 2 * at + 1;
        if (child + 1 < queue->count && is_before(&queue->heap[child + 1], &queue->heap[child]))
            child++;
        if (child >= queue->count || !is_before(&queue->heap[child], &event))
            break;
        queue->heap[at] = queue->heap[child];
        at = child;
    }
    queue->heap[at] = event;
}

struct event_queue_event event_queue_take(struct event_queue *queue)
{
    require(queue->count > 0);
    struct event_queue_event first = queue->heap[0];
    struct event_queue_event last = queue->heap[--queue->count];
    sink(queue, 0, last);
    return first;
}

static int by_turn(const void *a, const void *b)
{
    return is_before(*(struct event_queue_event *const *)a, *(struct event_queue_event *const *)b)
               ? -1
               : 1;
}

uint64_t event_queue_hasten(struct event_queue *queue, uint32_t node, uint64_t now_ns,
                            uint64_t each_ns)
{
    struct event_queue_event **turns = calloc(queue->count + 1, sizeof(struct event_queue_event *));
    size_t count = 0;
    require(turns != NULL);
    for (size_t i = 0; i < queue->count; i++)
        if (queue->heap[i].node == node && queue->heap[i].has_slot)
            turns[count++] = &queue->heap[i];
    qsort(turns, count, sizeof(struct event_queue_event *), by_turn);
    for (size_t i = 0; i < count; i++)
        turns[i]->at_ns = now_ns + i * each_ns;
    free(turns);
    for (size_t i = queue->count; i > 0; i--)
        sink(queue, i - 1, queue->heap[i - 1]);
    return now_ns + count * each_ns;
}

void event_queue_clear(struct event_queue *queue)
{
    for (size_t i = 0; i < queue->count; i++)
        free(queue->heap[i].frame);
    free(queue->heap);
    free(queue->streams);
    *queue = (struct event_queue){.heap = NULL};
}
