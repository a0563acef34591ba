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
 * OFFER_WANTED asks for offers without a request. This node's own callers take turns with the other
 * nodes. While slots are free, no message is added.
 *
 * A slot is free when the handler has answered, and not when the caller gives up, because a blocked
 * worker would otherwise be sent more.
 * Memory: a record in MEMORY_TABLES for each reserved slot. */
#ifndef WEFT_MESH_REQUESTS_HANDLER_SLOTS_H
#define WEFT_MESH_REQUESTS_HANDLER_SLOTS_H

#include "mesh/requests/requests.h"

void handler_slots_init(struct requests *requests);
void handler_slots_clear(struct requests *requests);

static inline bool handler_slots_has_free(const struct local_handler *handler)
{
    return handler->in_flight + handler->reserved < handler->concurrency;
}

/* Returns whether a local caller's request may take a slot now. */
static inline bool handler_slots_is_open(const struct local_handler *handler)
{
    return handler_slots_has_free(handler) && (handler->waiting_count == 0 || handler->is_own_turn);
}

/* Decides on another node's request, which has that offer or 0. */
bool handler_slots_admit(struct requests *requests, struct local_handler *handler,
                         const struct inflight *inflight, uint16_t offer);

/* Offers a free slot to the node whose turn it is. Returns false if that is this node. */
bool handler_slots_offer(struct requests *requests, struct local_handler *handler);

/* Handles OFFER_WANTED and OFFER_DECLINED. An error is a protocol violation. */
enum error handler_slots_from_node(struct requests *requests, const struct node *node,
                                   const struct message *message);

/* Keeps the slot of a request that is about to end without its handler's answer, if it has one. */
void handler_slots_keep(struct requests *requests, const struct inflight *inflight);

/* Frees the slot if the session has answered such a request. */
void handler_slots_answered_late(struct requests *requests, uint32_t session, uint64_t number,
                                 enum error outcome);

/* Frees the slots of such requests, because the session's client may never have received them. */
void handler_slots_connection_lost(struct requests *requests, const struct session *session);

#endif
