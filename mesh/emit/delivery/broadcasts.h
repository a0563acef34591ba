/* broadcasts.h - delivers a message in slices if it has very many local subscribers that neither
 * share batches (following.h) nor get it by address, such as devices with clean sessions.
 *
 * Other messages do not wait for a broadcast. Instead, a session is served out of turn before it
 * receives anything else or its subscriptions change, so it sees the same order as without slices.
 * Above level 0, the acknowledgement follows the last slice, because it counts the full inboxes.
 * Memory: a record in MEMORY_INBOXES per pending message, and a reference to it. */
#ifndef WEFT_MESH_EMIT_DELIVERY_BROADCASTS_H
#define WEFT_MESH_EMIT_DELIVERY_BROADCASTS_H

#include "mesh/emit/recovery/last_retained.h"
#include "mesh/emit/state.h"

struct broadcast {
    struct list_node link;
    uint64_t number;
    void (*deliver)(struct emitter *emitter, struct broadcast *broadcast,
                    struct recipient *recipient, uint8_t level);
    struct emit_message *message;    /* holds a reference */
    struct shared_message *shared;   /* likewise; NULL until `deliver` needs it */
    struct session_id sender;        /* as in struct arrival */
    bool is_stored, is_uncharged;    /* likewise */
    struct retained_receipt receipt; /* likewise */
    uint8_t level;                   /* likewise */
    uint64_t origin, ticket;         /* likewise */
    uint32_t dropped;                /* sessions whose inbox was full */
    uint32_t selectors_count;
    uint64_t *selectors; /* the ids of the large ones that matched */
};

enum { BROADCASTS_INBOX_COST = 4 }; /* of a delivery above level 0, in those of level 0 */

/* Returns the level 0 deliveries per slice. */
static inline uint32_t broadcasts_slice(const struct emitter *emitter)
{
    return BROADCASTS_INBOX_COST * emitter->env.context->config->emit_slice;
}

static inline bool broadcasts_is_large(const struct emitter *emitter,
                                       const struct local_selector *selector)
{
    return selector->listed.count > 1 && selector->listed.count > broadcasts_slice(emitter);
}

/* Queues a message for the listed subscribers of the large selectors among the matches of its path.
 * If too many are pending, the oldest is completed at once, which slows the publishers down.
 * Returns the ticket for the acknowledgement: above level 0, a placeholder that never commits, and
 * that the last slice replaces by the broadcast's own.
 *   served  those that already have it, linked by `next` */
uint64_t broadcasts_add(struct emitter *emitter, struct broadcast broadcast,
                        const struct selector_node *matches, struct recipient *served);

void broadcasts_deliver_pending(struct emitter *emitter, struct recipient *recipient);

/* Delivers all pending messages that are for this session. */
static inline void broadcasts_catch_up(struct emitter *emitter, struct recipient *recipient)
{
    if (emitter->broadcasts.pending.first != NULL)
        broadcasts_deliver_pending(emitter, recipient);
}

void broadcasts_clear(struct emitter *emitter);

#endif
