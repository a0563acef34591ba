#include "tests/sim/simulator/orphans.h"

#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "tests/sim/simulator/latency.h"
#include "tests/sim/simulator/world.h"

static const uint64_t MS = 1000000;

enum {
    KERNEL_FRAMES = 10, /* so many of those that wait are the kernel's, the others ZeroMQ's */
    AGAIN_FIRST_MS = 200,
    AGAIN_MAX_MS = 1000, /* less than TCP's, or old frames would come long after the heal */
};

void orphans_leave(struct world *world, uint32_t node, const struct sim_link *link,
                   enum channel channel, uint64_t until_ns)
{
    struct event_queue_event event = {.at_ns = world->now_ns + AGAIN_FIRST_MS * MS,
                                      .kind = EVENT_ORPHAN,
                                      .node = link->peer,
                                      .life = link->peer_life,
                                      .channel = channel,
                                      .connection = link->connection,
                                      .from = node,
                                      .dial = AGAIN_FIRST_MS,
                                      .number = until_ns};
    const struct sim_frame *frame = link->first;
    for (int i = 0; i < KERNEL_FRAMES && frame != NULL; i++, frame = frame->next) {
        struct event_queue_event sent = event;
        sent.bytes = frame->bytes;
        sent.frame = malloc(frame->bytes + 1);
        require(sent.frame != NULL);
        memcpy(sent.frame, frame->data, frame->bytes);
        event_queue_plan(&world->events, sent);
        world->frames_orphaned++;
    }
    event_queue_plan(&world->events, event); /* without a frame: the end */
}

void orphans_step(struct world *world, struct event_queue_event event)
{
    const struct world_node *peer = &world->nodes[event.node];
    if (peer->core == NULL || peer->life != event.life || world->now_ns >= event.number) {
        free(event.frame);
        return;
    }
    if (world_is_cut(world, event.from, event.node) ||
        world_is_held(world, event.from, event.node) ||
        world_is_cut(world, event.node, event.from)) {
        event.dial = event.dial * 2 < AGAIN_MAX_MS ? event.dial * 2 : AGAIN_MAX_MS;
        event.at_ns = world->now_ns + event.dial * MS;
    } else { /* those of one connection go at one instant, and stay in order */
        event.kind = event.frame == NULL ? EVENT_CONNECTION_LOST : EVENT_FRAME;
        event.at_ns = world->now_ns + latency_least_ns(world, event.from, event.node);
    }
    event_queue_plan(&world->events, event);
}
