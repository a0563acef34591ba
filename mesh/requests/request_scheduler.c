/* request_scheduler.c - assigns free handler slots to waiting requests, and sheds the late ones.
 *
 * A worker with a free slot serves the callers in turn, on whichever node and in whichever lane
 * they wait, and takes a request that it can finish in time. That request still goes through the
 * usual selection, so it follows every change of the path's workers and of their health. */
#include "mesh/requests/request_scheduler.h"

#include "mesh/requests/handler_select.h"
#include "mesh/requests/handler_slots.h"
#include "mesh/requests/handler_value.h"
#include "mesh/requests/wait_chain.h"
#include "proto/kind.h"

enum { SEARCHED_MAX = 32 }; /* flows, and requests in each, for one that suits a worker */

/* While handlers keep registering, a worker's lane is selected for this seldom, per lane. */
constexpr uint64_t SELECTION_NS_PER_LANE = 4 * MS_NS;

static void shed_request(struct requests *requests, const struct request_lane *lane,
                         struct inflight *inflight, const char *why)
{
    requests_shed(requests, inflight, request_queues_path(lane->queue), why);
}

/* Returns whether the request waits for the chosen worker in this lane. */
static bool is_in_lane(const struct request_lane *lane, const struct choice *choice)
{
    return span_equal(choice->path, request_queues_path(lane->queue)) &&
           session_id_equal(lane->worker, handler_select_lane(choice));
}

/* Sends a waiting request, sheds it, or learns that its worker is busy. Returns false if it must
 * go on waiting, and nothing has changed. */
static bool serve_request(struct requests *requests, struct request_lane *lane,
                          struct inflight *inflight)
{
    struct choice choice;
    struct payload payload;
    bool is_late = request_queues_is_late(requests, inflight, lane->service);
    enum error error = requests_select(requests, inflight, inflight_copied(inflight), &choice);
    if (error == ERROR_OK && choice.is_busy && is_in_lane(lane, &choice)) {
        if (!is_late || choice.has_spare)
            return false;
        shed_request(requests, lane, inflight, REQUEST_QUEUES_TOO_LATE);
        return true;
    }
    /* Sending the lane's requests without offers would bring back all but a few. */
    if (error == ERROR_OK && !choice.is_busy && !choice.is_trial && !is_late &&
        requests_await_offer(requests, &choice))
        return true;
    if (error == ERROR_OK && !choice.is_busy)
        flow_queue_end_turn(inflight->waiter->flow, requests->env.context->now_ns);
    request_queues_remove(requests, inflight);
    if (requests_take_copy(requests, inflight, &payload) &&
        !requests_end_denied(requests, inflight, payload.path))
        (void)requests_send(requests, inflight, &payload, error, &choice);
    return true;
}

/* What a worker looks for in a lane. */
struct pick {
    struct service_time service;
    bool must_fit; /* most of its jobs would finish in the time left, and not only a typical one */
};

static bool suits_worker(const struct requests *requests, const struct inflight *inflight,
                         struct pick pick)
{
    return !request_queues_is_late(requests, inflight, pick.service) &&
           (!pick.must_fit || service_time_fits(pick.service, inflight->deadline.at_ns -
                                                                  requests->env.context->now_ns));
}

/* Returns the oldest request of the flow that suits the worker, or NULL. Those that it passes over
 * remain for other workers. Requests with a key have no other, and must not be overtaken. */
static struct inflight *pick_from_flow(struct requests *requests, const struct request_lane *lane,
                                       const struct flow *flow, struct pick pick)
{
    struct inflight *newest = flow_queue_request(flow->waiters.last);
    bool is_keyed = !session_id_is_none(lane->worker);
    struct list_node *at = flow->waiters.first;
    bool suits_newest = suits_worker(requests, newest, pick);
    for (int i = 0; at != nullptr && (is_keyed || i < SEARCHED_MAX); i++) {
        struct inflight *inflight = flow_queue_request(at);
        if (suits_worker(requests, inflight, pick))
            return inflight;
        if (is_keyed && !suits_newest)
            return nullptr;
        at = at->next;
        if (is_keyed)
            shed_request(requests, lane, inflight, REQUEST_QUEUES_TOO_LATE);
    }
    return suits_newest ? newest : nullptr;
}

/* Returns the next request that suits the worker. If none does, the estimate may be wrong, and the
 * worker has nothing better to do, so this returns the one with the most time left. */
static struct inflight *pick_request(struct requests *requests, const struct request_lane *lane,
                                     struct pick pick)
{
    struct inflight *best = nullptr;
    struct list_node *turn = lane->requests.flows.first;
    for (int i = 0; turn != nullptr && i < SEARCHED_MAX; i++, turn = turn->next) {
        const struct flow *flow = CONTAINER_OF(turn, struct flow, turn);
        struct inflight *inflight = pick_from_flow(requests, lane, flow, pick);
        if (inflight != nullptr)
            return inflight;
        inflight = flow_queue_request(session_id_is_none(lane->worker) ? flow->waiters.last
                                                                       : flow->waiters.first);
        if (best == nullptr || inflight->deadline.at_ns > best->deadline.at_ns)
            best = inflight;
    }
    return best;
}

/* The selection may keep the first pick for a faster worker, which must not hold up the others. */
static bool serve_lane(struct requests *requests, struct request_lane *lane,
                       struct service_time service)
{
    if (lane == nullptr || lane->requests.waiting == 0)
        return false;
    return serve_request(requests, lane,
                         pick_request(requests, lane, (struct pick){service, false})) ||
           (session_id_is_none(lane->worker) &&
            serve_request(requests, lane,
                          pick_request(requests, lane, (struct pick){service, true})));
}

/* Serves one request that the worker could take, from its own lane or the shared one. Each lane
 * gets as many turns as it has callers. Returns false if there is none. */
static bool serve_worker(struct requests *requests, struct span path, struct session_id worker,
                         struct service_time service)
{
    struct request_lane *own = request_queues_find(requests, path, worker);
    struct request_lane *shared = request_queues_find(requests, path, (struct session_id){});
    bool is_own_turn = own != nullptr;
    if (own != nullptr)
        request_queues_observe(own, worker, service, requests->env.context->now_ns);
    if (shared != nullptr)
        request_queues_observe(shared, worker, service, requests->env.context->now_ns);
    if (own != nullptr && shared != nullptr) {
        if (++own->turn >= own->requests.flows.count + shared->requests.flows.count)
            own->turn = 0;
        is_own_turn = own->turn < own->requests.flows.count;
    }
    return serve_lane(requests, is_own_turn ? own : shared, service) ||
           serve_lane(requests, is_own_turn ? shared : own, service);
}

/* Gives a local handler's free slots to this node's callers and to other nodes, in turn. */
static void assign_slots(struct requests *requests, struct local_handler *handler)
{
    struct session_id worker = sessions_at(requests->env.sessions, handler->session)->id;
    const struct service_time service =
        local_handlers_service(handler, requests->env.context->now_ns);
    while (handler_slots_has_space(handler)) {
        if (handler_slots_offer(requests, handler))
            continue;
        uint32_t before = handler->in_flight;
        handler->is_own_turn = true;
        while (handler->in_flight == before &&
               serve_worker(requests, local_handlers_path(handler), worker, service))
            continue;
        handler->is_own_turn = false;
        if (handler->in_flight != before)
            continue;
        handler->turns_left = 0;
        if (handler->waiting_count == 0)
            return;
    }
}

void request_scheduler_update(struct requests *requests)
{
    struct local_handler *handler;
    while ((handler = local_handlers_take_due(requests->local_handlers)) != NULL)
        assign_slots(requests, handler);
}

enum error request_scheduler_offer(struct requests *requests, const struct node *node,
                                   const struct message *message)
{
    struct offer offer;
    enum error error = schema_decode(&offer_schema, message->fields, &offer);
    if (error != ERROR_OK)
        return error;
    if (message->correlation == 0 || message->correlation > UINT16_MAX ||
        session_id_is_none(offer.handler))
        return ERROR_INVALID_MESSAGE;
    struct request_lane *lane = request_queues_mark_busy(requests, offer.path, offer.handler, true);
    if (lane != NULL) {
        const struct service_time service = {offer.service_us, offer.deviation_us};
        lane->offer = (uint16_t)message->correlation;
        while (lane->offer != 0 && serve_worker(requests, offer.path, offer.handler, service))
            continue;
        if (lane->offer == 0) /* requests_send has taken it */
            return ERROR_OK;
        lane->busy_until_ns = lane->offer = 0;
    }
    const struct outgoing declined = {.kind = KIND_OFFER_DECLINED,
                                      .correlation = message->correlation,
                                      .encoded_fields = message->fields};
    (void)peers_send(requests->env.peers, node, &declined);
    return ERROR_OK;
}

/* Gives the late ones among each caller's oldest requests their last chance. A request with a key
 * must not overtake an older one. */
static void serve_late(struct requests *requests, struct request_lane *lane)
{
    int passes_max = session_id_is_none(lane->worker) ? SEARCHED_MAX : 1;
    for (struct list_node *turn = lane->requests.flows.first, *next; turn != nullptr; turn = next) {
        struct list_node *at = CONTAINER_OF(turn, struct flow, turn)->waiters.first;
        next = turn->next;
        for (int passed = 0; at != nullptr && passed < passes_max;) {
            struct inflight *inflight = flow_queue_request(at);
            at = at->next;
            passed += !request_queues_is_late(requests, inflight, lane->service) ||
                      !serve_request(requests, lane, inflight);
        }
    }
}

/* Sheds the nested requests for which the pool has become blocked, newest first. */
static void break_deadlocks(struct requests *requests, const struct request_lane *lane)
{
    struct span path = request_queues_path(lane->queue);
    for (struct list_node *turn = lane->requests.flows.first, *next; turn != nullptr; turn = next) {
        const struct flow *flow = CONTAINER_OF(turn, struct flow, turn);
        next = turn->next;
        for (struct list_node *at = flow->nested > 0 ? flow->waiters.last : nullptr;
             at != nullptr;) {
            struct inflight *inflight = flow_queue_request(at);
            at = at->previous;
            if (inflight->parent == 0)
                continue;
            wait_chain_update(requests, inflight);
            if (wait_chain_has(inflight->chain.blocked, path))
                shed_request(requests, lane, inflight, REQUEST_QUEUES_DEADLOCK);
            else
                request_queues_add_chain(requests, path, inflight->chain);
        }
    }
}

/* Returns whether a worker's lane can go on waiting without a new selection, which hashes a key
 * against every worker. Selecting at each poll would cost the square of the pool's size. */
static bool keeps_worker(struct requests *requests, const struct request_lane *lane)
{
    const struct directory *directory = requests->env.directory;
    const struct choice_search search = {.kind = HANDLER_REQUEST};
    struct span path = request_queues_path(lane->queue);
    struct handler_entry worker;
    if (session_id_is_none(lane->worker) ||
        (lane->selected_changes != directory_handler_changes(directory) &&
         requests->env.context->now_ns - lane->selected_ns >=
             keyed_count(&requests->queues.lanes) * SELECTION_NS_PER_LANE) ||
        !directory_find_worker(directory, path, lane->worker, &worker) ||
        handler_pool_locate(requests, &worker, &search) > RANK_MESH)
        return false;
    if (worker.instance == requests->env.context->instance)
        return handler_pool_is_busy(requests, &worker, &search);
    return lane->busy_until_ns != 0 ||
           (handler_value_decode(worker.value).concurrency > 0 &&
            request_queues_await_offer(requests, peers_find(requests->env.peers, worker.instance),
                                       path, lane->worker, true));
}

void request_scheduler_poll(struct deadline *due)
{
    struct requests *requests = due->owner;
    struct request_lane *lane;
    request_queues_expire(requests);
    for (uint32_t cursor = 0; (lane = keyed_next(&requests->queues.lanes, &cursor)) != nullptr;) {
        break_deadlocks(requests, lane);
        serve_late(requests, lane);
        if (lane->requests.waiting == 0 || keeps_worker(requests, lane))
            continue;
        lane->selected_ns = requests->env.context->now_ns;
        lane->selected_changes = directory_handler_changes(requests->env.directory);
        while (lane->requests.waiting > 0 &&
               serve_request(requests, lane, flow_queue_first(&lane->requests)))
            continue;
    }
}
