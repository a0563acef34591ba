/* event_queue.h - holds the simulator's future events in virtual time. Events of the same
 * instant keep the order in which they were planned, so each run can be repeated.
 * Memory: one growing heap; a frame belongs to its event until that is taken. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_EVENT_QUEUE_H
#define WEFT_TESTS_SIM_SIMULATOR_EVENT_QUEUE_H

#include <stddef.h>
#include <stdint.h>

enum event_kind {
    EVENT_TICK,
    EVENT_FRAME,           /* arrives at a node: channel, connection, frame */
    EVENT_ANSWER,          /* arrives at the node that dialled: link, frame */
    EVENT_CONNECTION_LOST, /* a node learns: channel, connection */
    EVENT_DIAL,            /* a node's link tries to connect: link, channel */
    EVENT_LINK_UP,
    EVENT_LINK_LOST,
    EVENT_LINK_REFUSED, /* the answer of a plain connect */
    EVENT_ORPHAN,       /* a closed connection's frame tries again: to node, from; number: until;
                           dial: ms between two attempts */
    EVENT_PUMP,         /* a link's pipe may send its head: link, channel */
    EVENT_RESOLVED,     /* seed */
    EVENT_PASSWORD,     /* a check is done: link and dial its number, connection what it gave */
    EVENT_WRITTEN,      /* documents are on the disk: number of their order */
    EVENT_SAVE,         /* topics are written to the disk: see disk_topics.c */
    EVENT_STOP,         /* SIGTERM */
    EVENT_CLIENT,       /* at a client: link its number; connection, frame; without: lost */
    EVENT_CLIENT_DUE,   /* a client's alarm `number`: link */
    EVENT_FRONT_END,    /* from a core to its MQTT front end: connection, frame; without: closed */
    EVENT_FAULT,        /* the fault schedule's entry `number` begins or ends */
};

struct event_queue_event {
    uint64_t at_ns;
    uint64_t order; /* planned as the order-th; above that, once it was postponed, the rank */
    enum event_kind kind;
    uint32_t node;
    uint32_t life;                /* of that node; an event of a past life is void */
    uint32_t link, channel, dial; /* dial: the link's attempt this belongs to */
    uint32_t connection;
    uint64_t number;
    uint32_t from;         /* node a frame came from */
    uint64_t stood_ns;     /* how long it waited because its node's process was stopped */
    bool has_slot;         /* it has its turn at a slow node */
    uint32_t stream, turn; /* see event_queue_arrive; 0: none */
    uint8_t *frame;
    size_t bytes;
};

struct event_queue_stream {
    uint32_t arrived, taken; /* the highest turns */
};

struct event_queue {
    struct event_queue_event *heap;
    size_t count, capacity;
    uint64_t planned; /* events ever planned */
    struct event_queue_stream *streams;
    uint32_t streams_count;
};

/* Plans an event and gives it its order. Postponed events keep theirs. */
void event_queue_plan(struct event_queue *queue, struct event_queue_event event);

/* Postpones an event for a stopped node. When the node wakes, it reads its sources one after the
 * other, in the order of their ranks. */
void event_queue_postpone(struct event_queue *queue, struct event_queue_event event,
                          uint64_t until_ns, uint32_t rank);

/* Numbers an event within its stream, such as one direction of a connection, unless it has a turn
 * already. Call it before the event is postponed. stream > 0. */
void event_queue_arrive(struct event_queue *queue, struct event_queue_event *event,
                        uint32_t stream);

/* Exchanges an event that is about to be handled for the oldest one of its stream. Ranks and slots
 * would otherwise let it overtake, for example at the instant when its node wakes. */
void event_queue_keep_order(struct event_queue *queue, struct event_queue_event *event);

/* Returns the earliest event, or NULL. */
const struct event_queue_event *event_queue_first(const struct event_queue *queue);

/* Removes and returns the earliest event. There must be one. */
struct event_queue_event event_queue_take(struct event_queue *queue);

/* Plans all events that wait for a node from now on, each_ns apart, in their old order. Returns
 * the end of the last one. O(events). */
uint64_t event_queue_hasten(struct event_queue *queue, uint32_t node, uint64_t now_ns,
                            uint64_t each_ns);

/* Frees everything, frames too. */
void event_queue_clear(struct event_queue *queue);

#endif
