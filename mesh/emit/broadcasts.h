/* broadcasts.h - delivers a level 0 message in slices if it has very many local subscribers that
 * cannot share batches (following.h), such as devices that also have a topic of their own.
 *
 * Other traffic does not wait for a broadcast. Instead, a session is served out of turn before it
 * receives anything else or its subscriptions change, so it sees the same order as without slices.
 * Memory: a record in MEMORY_INBOXES per pending message, and a reference to it. */
#ifndef WEFT_MESH_EMIT_BROADCASTS_H
#define WEFT_MESH_EMIT_BROADCASTS_H

#include "mesh/emit/last_retained.h"

struct broadcast {
    struct list_node link;
    uint64_t number;
    void (*deliver)(struct emitter *emitter, struct broadcast *broadcast,
                    struct recipient *recipient);
    struct emit_message *message;    /* holds a reference */
    struct shared_message *shared;   /* likewise; NULL until `deliver` needs it */
    struct session_id sender;        /* as in struct arrival */
    bool is_stored, is_uncharged;    /* likewise */
    struct retained_receipt receipt; /* likewise */
    uint32_t selectors_count;
    uint64_t *selectors; /* the ids of the large ones that matched */
};

/* Returns the deliveries per slice. Each costs a fraction of an addressed one. */
static inline uint32_t broadcasts_slice(const struct emitter *emitter)
{
    return 4 * emitter->env.context->config->emit_slice;
}

static inline bool broadcasts_is_large(const struct emitter *emitter,
                                       const struct local_selector *selector)
{
    return selector->listed.count > 1 && selector->listed.count > broadcasts_slice(emitter);
}

/* Queues a message for the listed subscribers of the large selectors among the matches of its path.
 * If too many are pending, the oldest is completed at once, which slows the publishers down.
 *   served  those that already have it, linked by `next` */
void broadcasts_add(struct emitter *emitter, struct broadcast broadcast,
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
