/* routing.h - sends a message that this node has accepted to the nodes and sessions that are
 * interested in it, and processes their acknowledgements. */
#ifndef WEFT_MESH_EMIT_ROUTING_ROUTING_H
#define WEFT_MESH_EMIT_ROUTING_ROUTING_H

#include "mesh/emit/delivery/arrival.h"
#include "mesh/emit/publish/window.h"
#include "mesh/emit/routing/transfers.h"

/* Routes a level 0 message without the window: one encoding, and one append per destination. */
void routing_send_once(struct emitter *emitter, struct arrival *arrival);

/* Delivers a level 1 message without the window, if nothing has to be awaited: no earlier message
 * is pending, and only ordinary subscriptions of this node match, too few for slices. Otherwise
 * returns false.
 *   dropped  receives the number of full inboxes */
bool routing_deliver_directly(struct emitter *emitter, struct arrival *arrival, uint32_t *dropped);

/* Chooses a member of each group for a level 2 message in advance, and stores them in its key. */
void routing_choose_members(struct emitter *emitter, const struct window_entry *entry,
                            struct window_key *key);

/* Sends a message again, at level 0, to the members that have returned after `since_ns`. */
void routing_send_to_returned(struct emitter *emitter, const struct emit_message *message,
                              uint64_t since_ns);

/* Routes the window's new entries, and delivers and acknowledges those for this node. After one
 * slice of work, it pauses until the next tick. */
void routing_update(struct emitter *emitter);

/* Adds a new subscription to the message that is between two slices, if that matches. Its node
 * assumes that the session was addressed, and would skip the session's level 0 subscriptions. */
void routing_interest_added(struct emitter *emitter, const struct interest *interest);

static inline bool routing_has_work(const struct emitter *emitter)
{
    const struct transfer *transfer = transfers_first(emitter->tables.peers);
    return (window_next_routable(emitter) != NULL ||
            (transfer != NULL && transfer->ticket <= emitter->gate.committed) ||
            emitter->routes.touched.first != NULL) &&
           !emit_timers_is_set(&emitter->timers, EMIT_TIMER_ROUTING);
}

/* Handles EMIT_ACK. An error is a protocol violation. */
enum error routing_acknowledged(struct emitter *emitter, struct emit_peer *peer,
                                const struct message *message);

/* Ends the transfers to a member that is gone. */
void routing_peer_lost(struct emitter *emitter, struct emit_peer *peer);

/* Why a message should wait before it is accepted. */
enum routing_obstacle {
    OBSTACLE_NONE,
    OBSTACLE_CONGESTED, /* level 0: a link has just become congested, or a broadcast is ahead */
    OBSTACLE_FULL,      /* other levels: an interested node holds half of the window */
    OBSTACLE_NO_LINK,   /* other levels: the link to an interested node is down */
};

/* Returns whether routing_find_obstacle can find anything. Amortized O(1). */
bool routing_has_obstacles(struct emitter *emitter);

/* Returns the obstacle of a message with these matches, and the member that causes it. */
enum routing_obstacle routing_find_obstacle(struct emitter *emitter,
                                            const struct selector_node *matches, uint8_t level,
                                            uint64_t *instance);

#endif
