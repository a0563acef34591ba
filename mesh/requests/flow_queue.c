/* flow_queue.c - queues requests in one flow per caller, and serves the flows round robin. */
#include "mesh/requests/flow_queue.h"

/* After so long without waiting requests, the workers may be others. */
#define FORGET_NS (1000 * MS_NS)

/* The rate is known from SERVED_MIN requests on, and rests on at most SERVED_MAX. That keeps its
 * error near a tenth for exponential service times, and still follows a change of the workers. */
enum { SERVED_MIN = 16, SERVED_MAX = 128 };

static struct hashmap_key key_of(const struct flow_queue *queue, const struct inflight *inflight)
{
    return (struct hashmap_key){(uintptr_t)queue, inflight->ends[INFLIGHT_CALLER].slot};
}

struct flow *flow_queue_flow(const struct keyed *flows, const struct flow_queue *queue,
                             const struct inflight *inflight)
{
    return keyed_find(flows, key_of(queue, inflight));
}

uint64_t flow_queue_estimate_ns(const struct flow_queue *queue, const struct flow *flow)
{
    if (queue->served < SERVED_MIN)
        return 0;
    /* Each turn of this caller follows at most one request of every other. */
    uint64_t own = flow == NULL ? 0 : flow->waiters.count;
    uint64_t ahead = (own + 1) * queue->flows.count;
    if (ahead > queue->waiting)
        ahead = queue->waiting;
    return ahead * ((queue->serving_ns - queue->longest_ns) / queue->served);
}

/* Returns the waiter that a request follows. One that was handed back may be older than others. */
static struct list_node *find_predecessor(const struct flow *flow, const struct inflight *inflight)
{
    struct list_node *at = flow->waiters.last;
    for (; at != NULL; at = at->previous) {
        const struct inflight *other = flow_queue_request(at);
        if (other->begun_ns < inflight->begun_ns ||
            (other->begun_ns == inflight->begun_ns &&
             other->caller_correlation < inflight->caller_correlation))
            break;
    }
    return at;
}

bool flow_queue_add(struct keyed *flows, struct flow_queue *queue, struct inflight *inflight,
                    bool is_reentrant, uint64_t now_ns)
{
    struct memory *memory = flows->records.memory;
    struct flow_waiter *waiter = memory_new(memory, MEMORY_TABLES, sizeof *waiter);
    struct hashmap_key key = key_of(queue, inflight);
    if (is_reentrant)
        key.low = UINT64_MAX;
    struct flow *flow = keyed_find(flows, key);
    if (waiter != NULL && flow == NULL)
        flow = keyed_add(flows, key, sizeof *flow);
    if (waiter == NULL || flow == NULL) {
        memory_free(memory, MEMORY_TABLES, waiter, sizeof *waiter);
        return false;
    }
    if (flow->waiters.count == 0)
        (is_reentrant ? list_prepend : list_append)(&queue->flows, &flow->turn);
    if (queue->waiting++ == 0) {
        if (now_ns - queue->updated_ns >= FORGET_NS)
            queue->serving_ns = queue->longest_ns = queue->served = 0;
        queue->updated_ns = now_ns;
    }
    *waiter = (struct flow_waiter){.flow = flow, .inflight = inflight};
    list_insert_after(&flow->waiters, find_predecessor(flow, inflight), &waiter->link);
    flow->queue = queue;
    flow->is_reentrant = is_reentrant;
    flow->nested += inflight->parent != 0;
    flow->bytes += payload_bytes(inflight_copied(inflight));
    inflight->waiter = waiter;
    return true;
}

struct inflight *flow_queue_first(const struct flow_queue *queue)
{
    const struct flow *flow = LIST_ITEM(queue->flows.first, struct flow, turn);
    return flow == NULL ? NULL : flow_queue_request(flow->waiters.first);
}

void flow_queue_end_turn(struct flow *flow, uint64_t now_ns)
{
    struct flow_queue *queue = flow->queue;
    uint64_t took_ns = now_ns - queue->updated_ns;
    if (!flow->is_reentrant) {
        list_remove(&queue->flows, &flow->turn);
        list_append(&queue->flows, &flow->turn);
    }
    if (queue->served == SERVED_MAX) {
        queue->served /= 2;
        queue->serving_ns /= 2;
        queue->longest_ns /= 2;
    }
    queue->served++;
    queue->serving_ns += took_ns;
    queue->longest_ns = took_ns > queue->longest_ns ? took_ns : queue->longest_ns;
    queue->updated_ns = now_ns;
}

void flow_queue_remove(struct keyed *flows, struct inflight *inflight, uint64_t now_ns)
{
    struct flow_waiter *waiter = inflight->waiter;
    struct flow *flow = waiter->flow;
    struct flow_queue *queue = flow->queue;
    list_remove(&flow->waiters, &waiter->link);
    memory_free(flows->records.memory, MEMORY_TABLES, waiter, sizeof *waiter);
    inflight->waiter = NULL;
    flow->nested -= inflight->parent != 0;
    flow->bytes -= payload_bytes(inflight_copied(inflight));
    if (--queue->waiting == 0)
        queue->updated_ns = now_ns;
    if (flow->waiters.count > 0)
        return;
    list_remove(&queue->flows, &flow->turn);
    keyed_remove(flows, flow);
}
