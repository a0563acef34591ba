/* handler_slots.h - enforces the concurrency of local request handlers. Only a worker's own node
 * knows how busy it is, so the other nodes learn it by trying, and then ask for its free slots.
 * This is late binding: no request waits behind one worker while another is idle.
 *
 *     caller's node                             handler's node
 *         REQUEST                          ->   all slots are taken
 *         tries other workers, or waits    <-   RESPONSE: MOVED, HAND_BACK_BUSY
 *                                               a slot is free, and it is that node's turn
 *         takes its next waiting request   <-   OFFER, which reserves the slot
 *         REQUEST with the offer           ->   the node keeps its turns
 *         or OFFER_DECLINED                ->   it gets no further offers
 *
 * OFFER_WANTED asks for offers without a request. Each node, including this one, gets as many turns
 * in a round as it has waiting callers, so callers are equal wherever they are. While slots are
 * free, no message is added.
 *
 * A slot is free when the handler has answered, and not when the caller gives up, because a blocked
 * worker would otherwise be sent more.
 * Memory: a record in MEMORY_TABLES for each reserved slot. */
#ifndef WEFT_MESH_REQUESTS_HANDLER_SLOTS_H
#define WEFT_MESH_REQUESTS_HANDLER_SLOTS_H

#include "mesh/requests/prefetch.h"

void handler_slots_init(struct requests *requests);
void handler_slots_clear(struct requests *requests);

static inline uint32_t handler_slots_taken(const struct local_handler *handler)
{
    return handler->in_flight + handler->reserved + handler->occupied;
}

/* Returns whether a request that waits may be sent, perhaps before a slot is free (prefetch.h). */
static inline bool handler_slots_has_space(const struct local_handler *handler)
{
    return handler_slots_taken(handler) < handler->concurrency + prefetch_depth(handler);
}

/* Returns whether a request may be sent now. One that has just arrived needs a free slot, because
 * another worker may have one, and must not overtake the nodes that wait. */
static inline bool handler_slots_is_open(const struct local_handler *handler)
{
    if (handler->is_own_turn)
        return handler_slots_has_space(handler);
    return handler_slots_taken(handler) < handler->concurrency && handler->waiting_count == 0;
}

/* Decides on another node's request. If that node does not know the handler's service time, a
 * request with too little time left is returned too, and the offer that follows has that time. */
bool handler_slots_admit(struct requests *requests, struct local_handler *handler,
                         const struct inflight *inflight, struct slot_claim claim);

/* Measures a request that has just ended at a handler with a concurrency. response: the handler's,
 * or NULL. */
void handler_slots_ended(struct requests *requests, struct local_handler *handler,
                         const struct inflight *inflight, enum error outcome,
                         const struct response *response);

/* Offers a free slot to the node whose turn it is. Returns false if that is this node. */
bool handler_slots_offer(struct requests *requests, struct local_handler *handler);

/* Handles OFFER_WANTED and OFFER_DECLINED. An error is a protocol violation. */
enum error handler_slots_from_node(struct requests *requests, const struct node *node,
                                   const struct message *message);

/* Keeps the slot of a request that is about to end without its handler's answer, if it has one. */
void handler_slots_keep(struct requests *requests, const struct inflight *inflight);

/* Frees the slot if the session has answered such a request. */
void handler_slots_answered_late(struct requests *requests, uint32_t session, uint64_t number,
                                 const struct response *response);

/* Frees the slots of such requests, because the session's client may never have received them. */
void handler_slots_connection_lost(struct requests *requests, const struct session *session);

/* Measures a stream at its first piece. Only that must fit into a request's timeout. */
void handler_slots_stream_began(struct requests *requests, struct local_handler *handler,
                                const struct inflight *inflight);

#endif
