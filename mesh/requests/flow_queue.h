/* flow_queue.h - a queue of waiting requests in which the callers take turns (round robin), so that
 * one caller's flood does not delay the others. Each caller's requests keep their order. The queue
 * measures how fast it is served, and so estimates how long a new request would wait.
 *
 * Reentrant requests, for which the pool's own jobs wait, share one flow that is always first.
 * Memory: a record in MEMORY_TABLES for each request and each caller. A zeroed queue is empty. */
#ifndef WEFT_MESH_REQUESTS_FLOW_QUEUE_H
#define WEFT_MESH_REQUESTS_FLOW_QUEUE_H

#include "mesh/base/keyed.h"
#include "mesh/requests/inflight.h"

struct flow_queue {
    struct list flows; /* the callers, in the order of their turns */
    uint32_t waiting;
    uint32_t served;     /* recently, */
    uint64_t serving_ns; /* and the time that this took while requests waited */
    uint64_t longest_ns; /* of one service, which does not count */
    uint64_t updated_ns; /* of the last service, or when the queue ceased or began to be empty */
};

/* The requests of one caller in one queue. */
struct flow {
    struct keyed_record header;
    struct list_node turn;
    struct flow_queue *queue;
    struct list waiters; /* oldest first */
    size_t bytes;        /* of their copies */
    uint32_t nested;     /* those that have a parent (wait_chain.h) */
    bool is_reentrant;
};

struct flow_waiter {
    struct list_node link;
    struct flow *flow;
    struct inflight *inflight;
};

/* Returns the flow of the request's caller, or NULL. `flows` has those of all queues. */
struct flow *flow_queue_flow(const struct keyed *flows, const struct flow_queue *queue,
                             const struct inflight *inflight);

/* Returns how long a further request of that flow (NULL: a new one) would wait; 0: unknown. */
uint64_t flow_queue_estimate_ns(const struct flow_queue *queue, const struct flow *flow);

/* Adds a local caller's request, which has a copy, and sets inflight->waiter. Returns false, and
 * changes nothing, without memory. */
bool flow_queue_add(struct keyed *flows, struct flow_queue *queue, struct inflight *inflight,
                    bool is_reentrant, uint64_t now_ns);

/* Returns the request of an entry of flow->waiters. */
static inline struct inflight *flow_queue_request(struct list_node *waiter)
{
    return CONTAINER_OF(waiter, struct flow_waiter, link)->inflight;
}

/* Returns the request whose turn it is, or NULL. */
struct inflight *flow_queue_first(const struct flow_queue *queue);

/* Ends the turn of a flow, because one of its requests is about to be served. */
void flow_queue_end_turn(struct flow *flow, uint64_t now_ns);

void flow_queue_remove(struct keyed *flows, struct inflight *inflight, uint64_t now_ns);

#endif
