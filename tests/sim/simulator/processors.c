/* processors.c - simulates a few processors that the nodes share. Only a node's next input is in
 * the world's queue. The time that it takes is determined when it begins, so a backlog drains
 * faster once the other nodes are idle. */
#include "tests/sim/simulator/processors.h"

#include <stdlib.h>

#include "common/list.h"
#include "mesh/base/require.h"

struct waiting_input {
    struct list_node link;
    struct event_queue_event event;
};

struct processors {
    uint32_t count;
    uint64_t input_ns;
    struct run_queue {
        struct list waiting;
        uint64_t busy_until_ns;
        bool has_planned;
    } queues[]; /* by node */
};

void processors_set(struct world *world, uint32_t count, uint64_t input_ns)
{
    if (world->processors == NULL)
        world->processors =
            calloc(1, sizeof(struct processors) + world->nodes_count * sizeof(struct run_queue));
    require(world->processors != NULL && count > 0);
    world->processors->count = count;
    world->processors->input_ns = input_ns;
}

static struct event_queue_event take_input(struct run_queue *queue)
{
    struct waiting_input *input = LIST_ITEM(queue->waiting.first, struct waiting_input, link);
    require(input != NULL);
    struct event_queue_event event = input->event;
    list_remove(&queue->waiting, &input->link);
    free(input);
    return event;
}

void processors_destroy(struct world *world)
{
    for (uint32_t node = 0; world->processors != NULL && node < world->nodes_count; node++) {
        while (world->processors->queues[node].waiting.count > 0)
            free(take_input(&world->processors->queues[node]).frame);
    }
    free(world->processors);
    world->processors = NULL;
}

static uint64_t duration_ns(const struct world *world, const struct event_queue_event *event)
{
    const struct processors *all = world->processors;
    uint32_t busy = 1;
    require(all->count > 0);
    if (event->kind == EVENT_TICK &&
        (event->has_slot || event->number != world->nodes[event->node].ticks))
        return 0; /* it needs no wake-up of its own, or was canceled */
    for (uint32_t node = 0; node < world->nodes_count; node++)
        busy += all->queues[node].busy_until_ns > world->now_ns;
    return all->input_ns * (busy > all->count ? busy : all->count) / all->count;
}

bool processors_defer(struct world *world, const struct event_queue_event *event)
{
    struct run_queue *queue = &world->processors->queues[event->node];
    bool must_wait =
        !event->has_slot && (queue->has_planned || queue->busy_until_ns > world->now_ns);
    if (must_wait) {
        struct waiting_input *input = calloc(1, sizeof *input);
        require(input != NULL);
        input->event = *event;
        list_append(&queue->waiting, &input->link);
    } else {
        queue->has_planned = false;
        queue->busy_until_ns = world->now_ns + duration_ns(world, event);
    }
    if (!queue->has_planned && queue->waiting.count > 0) {
        struct event_queue_event next = take_input(queue);
        next.at_ns = queue->busy_until_ns;
        next.has_slot = queue->has_planned = true;
        event_queue_plan(&world->events, next);
    }
    return must_wait;
}
