/* request_queues.c - queues requests by path and lane, with admission control. */
#include "mesh/requests/request_queues.h"

#include "mesh/queue/outbox.h"
#include "mesh/requests/requests.h"
#include "mesh/requests/wait_chain.h"
#include "proto/kind.h"

#define POLL_NS (50 * MS_NS)
#define UNUSED_NS (600000 * MS_NS) /* so that monitoring sees a queue's totals */
#define LOG_NS (60000 * MS_NS)

/* A worker without a concurrency makes no offers. It returns requests only when it has just gone,
 * which the directory shows a moment later. */
#define BUSY_NS (1000 * MS_NS)
#define GONE_NS (50 * MS_NS)

/* A worker's service time counts for so long after it last had a free slot. */
#define OBSERVED_NS (5000 * MS_NS)

/* A chain lasts for one or two such periods. Nodes repeat theirs whenever a mark ends. */
#define CHAIN_NS (BUSY_NS + 4 * POLL_NS)

enum { QUEUES_MAX = 4096, LANES_MAX = 1 << 16 };

void request_queues_init(struct requests *requests, deadline_fn *poll)
{
    struct context *context = requests->env.context;
    keyed_init(&requests->queues.paths, &context->memory, context->instance);
    keyed_init(&requests->queues.lanes, &context->memory, context->instance);
    keyed_init(&requests->queues.flows, &context->memory, context->instance);
    requests->queues.poll = deadline_make(poll, requests);
}

void request_queues_clear(struct requests *requests)
{
    struct request_queues *queues = &requests->queues;
    const struct request_lane *lane;
    timer_wheel_cancel(requests->env.context->deadlines, &queues->poll);
    for (uint32_t cursor = 0; (lane = keyed_next(&queues->lanes, &cursor)) != NULL;) {
        while (lane->requests.waiting > 0)
            request_queues_remove(requests, flow_queue_first(&lane->requests));
    }
    keyed_clear(&queues->flows);
    keyed_clear(&queues->lanes);
    keyed_clear(&queues->paths);
}

static struct hashmap_key key_of_path(const struct requests *requests, struct span path)
{
    return hashmap_key_of_bytes(&requests->queues.paths.by_key, path);
}

static struct hashmap_key key_of_lane(struct hashmap_key path, struct session_id worker)
{
    return (struct hashmap_key){path.high ^ worker.instance, path.low ^ worker.serial};
}

struct request_lane *request_queues_find(const struct requests *requests, struct span path,
                                         struct session_id worker)
{
    const struct keyed *lanes = &requests->queues.lanes;
    return keyed_count(lanes) == 0
               ? NULL
               : keyed_find(lanes, key_of_lane(key_of_path(requests, path), worker));
}

/* Removes the queues that have had no lane for that long. */
static void prune_queues(struct requests *requests, uint64_t unused_ns)
{
    struct request_queue *queue;
    for (uint32_t cursor = 0; (queue = keyed_next(&requests->queues.paths, &cursor)) != NULL;) {
        if (queue->lanes == 0 && requests->env.context->now_ns - queue->used_ns >= unused_ns)
            keyed_remove(&requests->queues.paths, queue);
    }
}

static struct request_queue *get_queue(struct requests *requests, struct span path)
{
    struct keyed *paths = &requests->queues.paths;
    struct hashmap_key key = key_of_path(requests, path);
    struct request_queue *queue = keyed_find(paths, key);
    if (queue != NULL)
        return queue;
    if (keyed_count(paths) == QUEUES_MAX)
        prune_queues(requests, 0);
    if (keyed_count(paths) < QUEUES_MAX)
        queue = keyed_add(paths, key, sizeof *queue + path.bytes);
    if (queue != NULL) {
        queue->path_bytes = (uint16_t)path.bytes;
        memcpy(queue->path, path.data, path.bytes);
    }
    return queue;
}

struct request_lane *request_queues_get(struct requests *requests, struct span path,
                                        struct session_id worker)
{
    struct request_queues *queues = &requests->queues;
    struct request_lane *lane = request_queues_find(requests, path, worker);
    if (lane != NULL)
        return lane;
    if (keyed_count(&queues->lanes) == 0)
        context_set_timer(requests->env.context, &queues->poll, POLL_NS);
    struct request_queue *queue = get_queue(requests, path);
    if (queue != NULL && keyed_count(&queues->lanes) < LANES_MAX)
        lane = keyed_add(&queues->lanes, key_of_lane(queue->header.key, worker), sizeof *lane);
    if (lane == NULL)
        return NULL;
    lane->queue = queue;
    lane->worker = worker;
    queue->lanes++;
    return lane;
}

struct request_lane *request_queues_mark_busy(struct requests *requests, struct span path,
                                              struct session_id worker, bool is_limited)
{
    struct request_lane *lane = request_queues_get(requests, path, worker);
    if (lane != NULL)
        lane->busy_until_ns = requests->env.context->now_ns + (is_limited ? BUSY_NS : GONE_NS);
    route_cache_reset(requests->route_cache);
    return lane;
}

bool request_queues_await_offer(struct requests *requests, const struct node *node,
                                struct span path, struct session_id worker, bool is_limited)
{
    const struct wait_chain chain = request_queues_chain(requests, path);
    const struct offer wanted = {.path = path,
                                 .handler = worker,
                                 .callers = request_queues_callers(requests, path, worker),
                                 .lineage = chain.lineage,
                                 .blocked = chain.blocked};
    const struct outgoing message = {
        .kind = KIND_OFFER_WANTED, .schema = &offer_schema, .fields = &wanted};
    if (is_limited && !request_queues_is_busy(requests, path, worker))
        (void)peers_send(requests->env.peers, node, &message);
    return request_queues_mark_busy(requests, path, worker, is_limited) != NULL;
}

/* A mark ends at a poll, and not by the clock, so that no new request overtakes waiting ones. */
bool request_queues_is_busy(const struct requests *requests, struct span path,
                            struct session_id worker)
{
    const struct request_lane *lane = request_queues_find(requests, path, worker);
    return lane != NULL && lane->busy_until_ns != 0 && lane->offer == 0;
}

uint16_t request_queues_callers(const struct requests *requests, struct span path,
                                struct session_id worker)
{
    const struct request_lane *own = request_queues_find(requests, path, worker);
    const struct request_lane *shared = request_queues_find(requests, path, (struct session_id){0});
    size_t callers = (own == NULL ? 0 : own->requests.flows.count) +
                     (shared == NULL ? 0 : shared->requests.flows.count);
    return callers == 0 ? 1 : callers < UINT16_MAX ? (uint16_t)callers : UINT16_MAX;
}

static struct wait_chain chain_of(const struct request_queue *queue, uint64_t now_ns)
{
    if (queue == NULL || now_ns - queue->chained_ns >= 2 * CHAIN_NS)
        return (struct wait_chain){};
    return (struct wait_chain){queue->chains[0].lineage | queue->chains[1].lineage,
                               queue->chains[0].blocked | queue->chains[1].blocked};
}

struct wait_chain request_queues_chain(const struct requests *requests, struct span path)
{
    return chain_of(keyed_find(&requests->queues.paths, key_of_path(requests, path)),
                    requests->env.context->now_ns);
}

void request_queues_add_chain(struct requests *requests, struct span path, struct wait_chain chain)
{
    struct context *context = requests->env.context;
    struct request_queue *queue = chain.lineage == 0 ? NULL : get_queue(requests, path);
    if (queue == NULL)
        return;
    queue->has_new_chain |= (chain.blocked & ~chain_of(queue, context->now_ns).blocked) != 0;
    uint64_t age_ns = context->now_ns - queue->chained_ns;
    if (age_ns >= CHAIN_NS) {
        queue->chains[1] = age_ns < 2 * CHAIN_NS ? queue->chains[0] : (struct wait_chain){};
        queue->chains[0] = (struct wait_chain){};
        queue->chained_ns = context->now_ns;
    }
    queue->chains[0].lineage |= chain.lineage;
    queue->chains[0].blocked |= chain.blocked;
    queue->used_ns = context->now_ns;
    if (!timer_wheel_is_set(&requests->queues.poll))
        context_set_timer(context, &requests->queues.poll, UNUSED_NS);
}

static uint64_t reserve_ns(const struct inflight *inflight, struct service_time service)
{
    return service_time_reserve_ns(service, inflight->deadline.at_ns - inflight->begun_ns);
}

static struct request_lane *lane_of(const struct inflight *inflight)
{
    return CONTAINER_OF(inflight->waiter->flow->queue, struct request_lane, requests);
}

bool request_queues_is_late(const struct requests *requests, const struct inflight *inflight,
                            struct service_time service)
{
    return requests->env.context->now_ns + reserve_ns(inflight, service) > inflight->deadline.at_ns;
}

const char *request_queues_add(struct requests *requests, struct span path,
                               struct session_id worker, struct inflight *inflight,
                               const struct payload *payload, bool has_spare)
{
    static const char no_space[] =
        "all handlers are busy, and too many requests wait for them (memory.queues)";
    struct context *context = requests->env.context;
    struct keyed *flows = &requests->queues.flows;
    if (wait_chain_has(inflight->chain.blocked, path))
        return REQUEST_QUEUES_DEADLOCK;
    struct request_lane *lane = request_queues_get(requests, path, worker);
    if (lane == NULL)
        return REQUEST_QUEUES_TOO_MANY;
    bool is_reentrant = wait_chain_has(inflight->chain.lineage, path);
    const struct flow *flow = flow_queue_flow(flows, &lane->requests, inflight);
    uint64_t wait_ns = is_reentrant ? 0 : flow_queue_estimate_ns(&lane->requests, flow);
    if (!has_spare &&
        context->now_ns + wait_ns + reserve_ns(inflight, lane->service) > inflight->deadline.at_ns)
        return REQUEST_QUEUES_TOO_LATE;
    /* A caller may hold only as much as remains free, which leaves space for the others. */
    if (flow != NULL &&
        flow->bytes + payload_bytes(payload) > inflight_copies_left(requests->table))
        return no_space;
    if ((inflight->copy == NULL && !inflight_copy(requests->table, inflight, payload)) ||
        !flow_queue_add(flows, &lane->requests, inflight, is_reentrant, context->now_ns))
        return no_space;
    request_queues_add_chain(requests, path, inflight->chain);
    (void)inflight_assign(requests->table, inflight, INFLIGHT_AT_QUEUE, 0, (struct session_id){0});
    lane->queue->waiting++;
    lane->queue->queued++;
    count(context, COUNTER_requests_queued);
    return NULL;
}

void request_queues_remove(struct requests *requests, struct inflight *inflight)
{
    lane_of(inflight)->queue->waiting--;
    flow_queue_remove(&requests->queues.flows, inflight, requests->env.context->now_ns);
    (void)inflight_assign(requests->table, inflight, INFLIGHT_AT_NONE, 0, (struct session_id){0});
}

void request_queues_report_shed(struct requests *requests, struct span path, const char *why)
{
    struct context *context = requests->env.context;
    struct request_queue *queue = get_queue(requests, path);
    count(context, COUNTER_requests_shed);
    if (queue != NULL) {
        queue->refused++;
        queue->used_ns = context->now_ns;
        if (queue->logged_ns != 0 && context->now_ns - queue->logged_ns < LOG_NS)
            return;
        queue->logged_ns = context->now_ns;
    }
    outbox_notice(context->outbox, NOTICE_HANDLERS_OVERLOADED, NULL,
                  (struct span[3]){path, span_text(why)});
}

void request_queues_observe(struct request_lane *lane, struct session_id worker,
                            struct service_time service, uint64_t now_ns)
{
    if (!session_id_equal(worker, lane->fastest) && now_ns - lane->observed_ns < OBSERVED_NS &&
        service.typical_us >= lane->service.typical_us)
        return;
    lane->service = service;
    lane->fastest = worker;
    lane->observed_ns = now_ns;
}

/* A worker's lane outlasts its requests while it has the worker's service time. */
static bool is_needed(const struct request_lane *lane, uint64_t now_ns)
{
    return lane->busy_until_ns != 0 || lane->requests.waiting > 0 ||
           (!session_id_is_none(lane->worker) && lane->service.typical_us != 0 &&
            now_ns - lane->observed_ns < OBSERVED_NS);
}

void request_queues_expire(struct requests *requests)
{
    struct request_queues *queues = &requests->queues;
    struct context *context = requests->env.context;
    struct request_lane *lane;
    for (uint32_t cursor = 0; (lane = keyed_next(&queues->lanes, &cursor)) != NULL;) {
        lane->queue->used_ns = context->now_ns;
        /* Without its mark, the worker's node is asked for offers again, with the new chain. */
        if (lane->busy_until_ns != 0 &&
            (lane->busy_until_ns <= context->now_ns || lane->queue->has_new_chain))
            lane->busy_until_ns = 0;
        if (is_needed(lane, context->now_ns))
            continue;
        lane->queue->lanes--;
        keyed_remove(&queues->lanes, lane);
    }
    struct request_queue *queue;
    for (uint32_t cursor = 0; (queue = keyed_next(&queues->paths, &cursor)) != NULL;)
        queue->has_new_chain = false;
    prune_queues(requests, UNUSED_NS);
    if (keyed_count(&queues->paths) > 0)
        context_set_timer(context, &queues->poll,
                          keyed_count(&queues->lanes) > 0 ? POLL_NS : UNUSED_NS);
}

const struct request_queue *request_queues_next(const struct requests *requests, uint32_t *cursor)
{
    return keyed_next(&requests->queues.paths, cursor);
}
