/* replies.h - defers the DONE of SUBSCRIBE, UNSUBSCRIBE and ACK until a barrier has passed and the
 * session's ticket has committed, and then starts the subscription's replay.
 *
 * A barrier skips silent members, which would acknowledge messages without routing them to the new
 * subscription. At levels 1 and 2, the reply therefore also waits until every member has answered
 * or is declared dead, and fails after emit.timeout.
 *
 * A barrier also gives up on retained writes, whose messages the session may have received already.
 * A replay at levels 1 and 2 therefore waits for a complete barrier, for up to a third of
 * emit.timeout. After that it starts anyway, and the missing values follow when they are stored.
 * Memory: chains in MEMORY_INBOXES. A session's replies must fit into its queue, which bounds
 * them. */
#ifndef WEFT_MESH_EMIT_SUBSCRIPTIONS_REPLIES_H
#define WEFT_MESH_EMIT_SUBSCRIPTIONS_REPLIES_H

#include "mesh/emit/records.h"

/* This module's part of struct emitter. */
struct replies {
    struct chain queues[3]; /* DONEs that wait for a barrier, for all members, and for a ticket */
};

struct reply {
    uint64_t correlation;
    uint64_t barrier;      /* 0: it does not wait for one, nor for earlier replies that do */
    uint64_t subscription; /* id of the one whose replay follows; 0: none */
    bool wants_end;
    bool is_silent;     /* no DONE is sent */
    bool needs_members; /* the subscription has level 1 or 2 */
    bool needs_values;  /* it has a replay, even if silent, and that level or a pause */
    bool is_new;        /* it has replaced none */

    /* Set by replies_add: */
    struct recipient_ref recipient;
    uint32_t serial;
    uint64_t ticket, deadline_ns;
};

void replies_add(struct emitter *emitter, struct recipient *recipient, struct reply reply);

/* Sends those that are due. Calls `undo` for each new subscription that has failed. */
typedef void replies_undo_fn(struct emitter *emitter, struct emit_subscription *subscription);
void replies_update(struct emitter *emitter, replies_undo_fn *undo);

static inline bool replies_are_empty(const struct replies *replies)
{
    return chain_is_empty(&replies->queues[0]) && chain_is_empty(&replies->queues[1]) &&
           chain_is_empty(&replies->queues[2]);
}

void replies_clear(struct emitter *emitter);

#endif
