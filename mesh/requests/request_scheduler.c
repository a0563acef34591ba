/* request_scheduler.c - assigns free handler slots to waiting requests, and sheds expired ones. A
 * waiting request goes through the usual selection when it is first in its lane, so it follows
 * every change of the path's workers and of their health. */
#include "mesh/requests/request_scheduler.h"

#include "mesh/requests/handler_select.h"
#include "mesh/requests/handler_slots.h"
#include "proto/kind.h"

static void shed_request(struct requests *requests, struct request_lane *lane,
                         struct inflight *inflight)
{
    requests_shed(requests, inflight, request_queues_path(lane->queue), REQUEST_QUEUES_TOO_LATE);
}

/* Returns whether the request waits for the chosen worker in this lane. */
static bool is_in_lane(const struct request_lane *lane, const struct choice *choice)
{
    return span_equal(choice->path, request_queues_path(lane->queue)) &&
           session_id_equal(lane->worker, handler_select_lane(choice));
}

/* Serves or sheds the lane's first request. Returns false if it must wait, or there is none. */
static bool serve_first(struct requests *requests, struct request_lane *lane)
{
    struct inflight *inflight = flow_queue_first(&lane->requests);
    struct choice choice;
    struct payload payload;
    if (inflight == NULL)
        return false;
    if (request_queues_is_late(requests, inflight)) {
        shed_request(requests, lane, inflight);
        return true;
    }
    enum error error = requests_select(requests, inflight, inflight_copied(inflight), &choice);
    if (error == ERROR_OK && choice.is_busy && is_in_lane(lane, &choice))
        return false;
    /* Sending the lane's requests without offers would bring back all but a few. */
    if (error == ERROR_OK && !choice.is_busy && !choice.is_trial &&
        requests_await_offer(requests, &choice))
        return true;
    if (error == ERROR_OK && !choice.is_busy)
        flow_queue_end_turn(&lane->requests, requests->env.context->now_ns);
    request_queues_remove(requests, inflight);
    if (requests_take_copy(requests, inflight, &payload) &&
        !requests_end_denied(requests, inflight, payload.path))
        (void)requests_send(requests, inflight, &payload, error, &choice);
    return true;
}

/* Serves one request that the worker could take: the older one, if both its own lane and the shared
 * lane have one. Returns false if there is none. */
static bool serve_worker(struct requests *requests, struct span path, struct session_id worker,
                         struct service_time service)
{
    struct request_lane *lanes[] = {request_queues_find(requests, path, worker),
                                    request_queues_find(requests, path, (struct session_id){0})};
    uint64_t begun_ns[] = {UINT64_MAX, UINT64_MAX};
    for (size_t i = 0; i < 2; i++) {
        if (lanes[i] == NULL || lanes[i]->requests.waiting == 0) {
            lanes[i] = NULL;
            continue;
        }
        begun_ns[i] = flow_queue_first(&lanes[i]->requests)->begun_ns;
        request_queues_observe(lanes[i]->queue, service);
    }
    size_t older = begun_ns[1] < begun_ns[0];
    return (lanes[older] != NULL && serve_first(requests, lanes[older])) ||
           (lanes[!older] != NULL && serve_first(requests, lanes[!older]));
}

/* Gives a local handler's free slots to this node's callers and to other nodes, in turn. */
static void assign_slots(struct requests *requests, struct local_handler *handler)
{
    struct session_id worker = sessions_at(requests->env.sessions, handler->session)->id;
    while (handler_slots_has_free(handler)) {
        if (handler_slots_offer(requests, handler))
            continue;
        uint32_t before = handler->in_flight;
        handler->is_own_turn = true;
        while (handler->in_flight == before &&
               serve_worker(requests, local_handlers_path(handler), worker, handler->service))
            continue;
        handler->is_own_turn = false;
        if (handler->in_flight == before && handler->waiting_count == 0)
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

/* Sheds each caller's oldest requests while they are late. */
static void shed_late(struct requests *requests, struct request_lane *lane)
{
    for (struct list_node *turn = lane->requests.flows.first, *next; turn != NULL; turn = next) {
        struct list_node *at = CONTAINER_OF(turn, struct flow, turn)->waiters.first;
        next = turn->next;
        while (at != NULL) {
            struct inflight *inflight = CONTAINER_OF(at, struct flow_waiter, link)->inflight;
            if (!request_queues_is_late(requests, inflight))
                break;
            at = at->next;
            shed_request(requests, lane, inflight);
        }
    }
}

void request_scheduler_poll(struct deadline *due)
{
    struct requests *requests = due->owner;
    struct request_lane *lane;
    request_queues_expire(requests);
    for (uint32_t cursor = 0; (lane = keyed_next(&requests->queues.lanes, &cursor)) != NULL;) {
        shed_late(requests, lane);
        while (serve_first(requests, lane))
            continue;
    }
}
