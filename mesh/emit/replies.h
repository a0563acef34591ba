/* replies.h - defers the DONE of SUBSCRIBE, UNSUBSCRIBE and ACK until a barrier has passed and the
 * session's ticket has committed, and then starts the subscription's replay.
 * Memory: chains in MEMORY_INBOXES. A session's replies must fit into its queue, which bounds
 * them. */
#ifndef WEFT_MESH_EMIT_REPLIES_H
#define WEFT_MESH_EMIT_REPLIES_H

#include "mesh/emit/state.h"

struct reply {
    uint64_t correlation;
    uint64_t barrier;      /* 0: it does not wait for one, nor for earlier replies that do */
    uint64_t subscription; /* id of the one whose replay follows; 0: none */
    bool wants_end;
    bool is_silent; /* no DONE is sent */

    /* Set by replies_add: */
    struct recipient_ref recipient;
    uint32_t serial;
    uint64_t ticket;
};

void replies_add(struct emitter *emitter, struct recipient *recipient, struct reply reply);

/* Sends those that are due. */
void replies_update(struct emitter *emitter);

static inline bool replies_are_empty(const struct emitter *emitter)
{
    return chain_is_empty(&emitter->replies[0]) && chain_is_empty(&emitter->replies[1]);
}

#endif
