/* handler_slots.c - reserves the slots of local handlers, and gives waiting nodes their turns.
 *
 * (S1) a handler's `reserved` is the number of its reservations; those of a removed handler remain
 *      until they expire, and count for nothing
 * (S2) while nodes wait for a handler that has a free slot, it is due (local_handlers_set_due) */
#include "mesh/requests/handler_slots.h"

#include "mesh/requests/adaptive_limit.h"
#include "proto/kind.h"

/* A frozen node keeps a slot idle for so long, once. A later request is admitted like any other. */
#define OFFER_NS (500 * MS_NS)

/* A slot that is kept for an offer, or for a cancelled request that may still run. */
struct reservation {
    struct keyed_record header;
    struct deadline deadline;
    uint64_t handler;  /* local_handlers_number */
    uint32_t node;     /* the slot of the node that has the offer; 0: it is a request */
    uint64_t begun_ns; /* when the offer or the request was sent */
    uint64_t trace_key, caller_instance; /* of that request, for request_reports_correct */
};

void handler_slots_init(struct requests *requests)
{
    struct context *context = requests->env.context;
    keyed_init(&requests->reservations, &context->memory, context->instance);
}

void handler_slots_clear(struct requests *requests)
{
    struct reservation *at;
    for (uint32_t cursor = 0; (at = keyed_next(&requests->reservations, &cursor)) != NULL;)
        timer_wheel_cancel(requests->env.context->deadlines, &at->deadline);
    keyed_clear(&requests->reservations);
}

/* A handler's number has a generation in its upper half, so the two kinds of keys never meet. */
static struct hashmap_key key_of_offer(const struct local_handler *handler, uint32_t node,
                                       uint64_t offer)
{
    return (struct hashmap_key){local_handlers_number(handler), (uint64_t)node << 32 | offer};
}

static struct hashmap_key key_of_request(uint32_t session, uint64_t number)
{
    return (struct hashmap_key){session, number};
}

static bool is_waiting(const struct local_handler *handler, uint32_t node)
{
    return handler->waiting != NULL && handler->waiting[node] != 0;
}

/* Adds a node to the turns. Without memory it gets no offer, and asks again. */
static void add_turn(struct requests *requests, struct local_handler *handler, uint32_t node,
                     uint16_t callers)
{
    local_handlers_set_due(requests->local_handlers, handler);
    if (!local_handlers_reserve_turns(requests->local_handlers, handler))
        return;
    handler->waiting_count += handler->waiting[node] == 0;
    handler->waiting[node] = callers > 0 ? callers : 1;
}

static void remove_turn(struct requests *requests, struct local_handler *handler, uint32_t node)
{
    local_handlers_set_due(requests->local_handlers, handler);
    if (!is_waiting(handler, node))
        return;
    handler->waiting[node] = 0;
    handler->waiting_count--;
}

static struct local_handler *handler_of(struct requests *requests,
                                        const struct reservation *reservation)
{
    return local_handlers_of_number(requests->local_handlers, reservation->handler);
}

static void release_slot(struct requests *requests, struct reservation *reservation)
{
    struct local_handler *handler = handler_of(requests, reservation);
    if (handler != NULL) {
        handler->reserved--;
        local_handlers_set_due(requests->local_handlers, handler);
    }
    timer_wheel_cancel(requests->env.context->deadlines, &reservation->deadline);
    keyed_remove(&requests->reservations, reservation);
}

/* Ends a reservation that was not used. Its node, if it has one, loses its turns. */
static void withdraw_slot(struct requests *requests, struct reservation *reservation)
{
    struct local_handler *handler = handler_of(requests, reservation);
    if (handler != NULL && reservation->node != 0)
        remove_turn(requests, handler, reservation->node);
    release_slot(requests, reservation);
}

static void expire_slot(struct deadline *due)
{
    withdraw_slot(due->owner, CONTAINER_OF(due, struct reservation, deadline));
}

/* Returns NULL if there is no memory, or the key is in use. */
static struct reservation *reserve_slot(struct requests *requests, struct local_handler *handler,
                                        struct hashmap_key key, uint64_t lasts_ns)
{
    struct reservation *reservation =
        keyed_find(&requests->reservations, key) != NULL
            ? NULL
            : keyed_add(&requests->reservations, key, sizeof *reservation);
    if (reservation == NULL)
        return NULL;
    reservation->handler = local_handlers_number(handler);
    reservation->begun_ns = requests->env.context->now_ns;
    reservation->deadline = deadline_make(expire_slot, requests);
    context_set_timer(requests->env.context, &reservation->deadline, lasts_ns);
    handler->reserved++;
    return reservation;
}

bool handler_slots_admit(struct requests *requests, struct local_handler *handler,
                         const struct inflight *inflight, struct slot_claim claim)
{
    uint32_t node = inflight->ends[INFLIGHT_CALLER].slot;
    uint64_t now_ns = requests->env.context->now_ns, end_ns = inflight->deadline.at_ns;
    struct reservation *reservation =
        keyed_find(&requests->reservations, key_of_offer(handler, node, claim.offer));
    bool suits = claim.callers > 0 || claim.offer != 0 ||
                 service_time_fits(local_handlers_service(handler, now_ns),
                                   end_ns > now_ns ? end_ns - now_ns : 0);
    /* A disconnected handler frees no slots, and its requests wait as any other handler's do. */
    bool is_granted = reservation != NULL || (suits && handler_slots_is_open(handler)) ||
                      !sessions_is_attached(sessions_at(requests->env.sessions, handler->session));
    if (reservation != NULL) {
        prefetch_offer_taken(handler, now_ns - reservation->begun_ns);
        release_slot(requests, reservation);
    }
    /* A node that has taken an offer expects the next one, even if this one had expired. */
    if (!is_granted || claim.offer != 0)
        add_turn(requests, handler, node, claim.callers);
    return is_granted;
}

/* Adds a job that has finished to the service time. Failures do not count, because they are often
 * instant. */
static void time_job(struct requests *requests, struct local_handler *handler,
                     const struct response *response, uint64_t took_ns)
{
    uint64_t run_ns = response->run_us * UINT64_C(1000);
    if (response->outcome == ERROR_OK || response->outcome == ERROR_REJECTED)
        service_time_add(&handler->tuning->jobs, run_ns != 0 && run_ns < took_ns ? run_ns : took_ns,
                         requests->env.context->now_ns);
}

void handler_slots_stream_began(struct requests *requests, struct local_handler *handler,
                                const struct inflight *inflight)
{
    uint64_t now_ns = requests->env.context->now_ns;
    if (handler->kind != HANDLER_REQUEST || handler->concurrency == 0 ||
        !local_handlers_tune(requests->local_handlers, handler))
        return;
    handler->tuning->prefetch.depth = 0; /* what is sent ahead could wait for the whole stream */
    if (!inflight->is_prefetched)
        service_time_add(&handler->tuning->jobs, now_ns - inflight->handed_ns, now_ns);
}

void handler_slots_ended(struct requests *requests, struct local_handler *handler,
                         const struct inflight *inflight, enum error outcome,
                         const struct response *response)
{
    uint64_t now_ns = requests->env.context->now_ns, took_ns = now_ns - inflight->handed_ns;
    if (handler->kind != HANDLER_REQUEST || !local_handlers_tune(requests->local_handlers, handler))
        return;
    if (handler->has_adaptive_limit) {
        adaptive_limit_count(requests, handler, inflight, outcome);
        if (inflight->handed_ns < handler->tuning->limit.changed_ns)
            return;
    }
    prefetch_ended(handler, inflight, response == NULL ? 0 : response->run_us, now_ns);
    if (response != NULL)
        time_job(requests, handler, response, took_ns);
    else if ((outcome == ERROR_TIMEOUT || outcome == ERROR_CANCELLED) && !inflight->is_prefetched)
        service_time_add_stopped(&handler->tuning->jobs, took_ns, now_ns);
    if (response != NULL && response->run_us != 0 && handler->hands_back)
        prefetch_answered(requests, handler, inflight, response, took_ns);
}

/* Returns the slot of the node whose turn it is, or 0 for this one, which is part of every
 * round. */
static uint32_t take_turn(const struct requests *requests, struct local_handler *handler)
{
    if (handler->waiting_count == 0)
        return handler->turn = handler->turns_left = 0;
    if (handler->turns_left == 0 || (handler->turn != 0 && !is_waiting(handler, handler->turn))) {
        do
            handler->turn = handler->turn + 1 < requests->env.peers->used ? handler->turn + 1 : 0;
        while (handler->turn != 0 && !is_waiting(handler, handler->turn));
        handler->turns_left =
            handler->turn != 0
                ? handler->waiting[handler->turn]
                : request_queues_callers(requests, local_handlers_path(handler),
                                         sessions_at(requests->env.sessions, handler->session)->id);
    }
    handler->turns_left--;
    return handler->turn;
}

bool handler_slots_offer(struct requests *requests, struct local_handler *handler)
{
    uint32_t slot = take_turn(requests, handler);
    if (slot == 0)
        return false;
    const struct node *node = &requests->env.peers->slots[slot];
    handler->last_offer = (uint16_t)(handler->last_offer % UINT16_MAX + 1);
    const struct service_time service =
        local_handlers_service(handler, requests->env.context->now_ns);
    const struct offer offer = {
        .path = local_handlers_path(handler),
        .handler = sessions_at(requests->env.sessions, handler->session)->id,
        .service_us = service.typical_us,
        .deviation_us = service.deviation_us,
    };
    const struct outgoing message = {.kind = KIND_OFFER,
                                     .correlation = handler->last_offer,
                                     .schema = &offer_schema,
                                     .fields = &offer};
    struct reservation *reservation =
        node->instance != 0 && peers_send(requests->env.peers, node, &message)
            ? reserve_slot(requests, handler, key_of_offer(handler, slot, handler->last_offer),
                           OFFER_NS)
            : NULL;
    if (reservation == NULL)
        remove_turn(requests, handler, slot);
    else
        reservation->node = slot;
    return true;
}

enum error handler_slots_from_node(struct requests *requests, const struct node *node,
                                   const struct message *message)
{
    struct offer offer;
    enum error error = schema_decode(&offer_schema, message->fields, &offer);
    const struct session *session =
        error == ERROR_OK ? sessions_find(requests->env.sessions, offer.handler) : NULL;
    struct local_handler *handler =
        session == NULL ? NULL
                        : local_handlers_find(requests->local_handlers, session->slot,
                                              HANDLER_REQUEST, offer.path);
    if (handler == NULL || handler->concurrency == 0 || node->slot == 0)
        return error;
    struct reservation *reservation = keyed_find(
        &requests->reservations, key_of_offer(handler, node->slot, (uint16_t)message->correlation));
    if (message->kind == KIND_OFFER_WANTED) {
        add_turn(requests, handler, node->slot, offer.callers);
        request_queues_add_chain(requests, offer.path,
                                 (struct wait_chain){offer.lineage, offer.blocked});
    } else if (reservation != NULL) {
        withdraw_slot(requests, reservation);
    }
    return ERROR_OK;
}

void handler_slots_keep(struct requests *requests, const struct inflight *inflight)
{
    struct local_handler *handler =
        local_handlers_of_number(requests->local_handlers, inflight->local_handler);
    /* Only a client that has declared its concurrency answers such requests. */
    if (handler == NULL || handler->concurrency == 0 || handler->kind != HANDLER_REQUEST ||
        handler->has_adaptive_limit)
        return;
    struct reservation *reservation =
        reserve_slot(requests, handler, key_of_request(handler->session, inflight_number(inflight)),
                     REGISTRATION_SLOT_GRACE_MS * MS_NS);
    if (reservation == NULL)
        return;
    reservation->begun_ns = inflight->handed_ns;
    reservation->trace_key = inflight->trace_key;
    reservation->caller_instance = inflight->ends[INFLIGHT_CALLER].end_type == INFLIGHT_AT_NODE
                                       ? inflight->caller_key
                                       : requests->env.context->instance;
}

void handler_slots_answered_late(struct requests *requests, uint32_t session, uint64_t number,
                                 const struct response *response)
{
    struct reservation *reservation =
        keyed_find(&requests->reservations, key_of_request(session, number));
    if (reservation == NULL)
        return;
    struct local_handler *handler = handler_of(requests, reservation);
    if (handler != NULL && handler->tuning != NULL && !response->is_stream)
        time_job(requests, handler, response,
                 requests->env.context->now_ns - reservation->begun_ns);
    if (response->wait_us >= MS_NS / 1000)
        request_reports_correct(requests, reservation->caller_instance, reservation->trace_key,
                                response->wait_us);
    release_slot(requests, reservation);
}

void handler_slots_connection_lost(struct requests *requests, const struct session *session)
{
    struct reservation *at;
    for (uint32_t cursor = 0; (at = keyed_next(&requests->reservations, &cursor)) != NULL;) {
        if (at->node == 0 && at->header.key.high == session->slot)
            release_slot(requests, at);
    }
}
