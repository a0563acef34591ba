/* holdback.h - level 0 messages that wait behind the unsent entries of an inbox. They would
 * otherwise overtake those, and a subscriber could end with the older of two retained values.
 * It is plain data, is not replicated, and ends with the connection; recipient.h sends from it.
 * Memory: a record in MEMORY_INBOXES per message, and a reference to it. */
#ifndef WEFT_MESH_EMIT_DELIVERY_HOLDBACK_H
#define WEFT_MESH_EMIT_DELIVERY_HOLDBACK_H

#include "mesh/emit/records.h"

/* This module's part of struct emitter. */
struct holdback {
    uint64_t bytes; /* of the held messages of all sessions */
};

struct held_message {
    struct list_node link;
    struct emit_message *message;
    uint64_t position; /* it is due once the inbox's cursor has reached this */
    uint64_t tag;      /* of the subscription, in a group or a replay */
    uint32_t cost;     /* its part of emitter->holdback.bytes */
    bool is_group, is_replay;
};

/* Returns whether a new level 0 message must wait. Replayed values are superseded instead. */
static inline bool holdback_is_needed(const struct recipient *recipient)
{
    const struct inbox *inbox = &recipient->inbox;
    return recipient->held.messages.first != NULL ||
           inbox->count > inbox->in_flight + inbox->replays_waiting;
}

static inline struct held_message *holdback_first(const struct recipient *recipient)
{
    return EMIT_ITEM(recipient->held.messages.first, held_message, link);
}

/* Appends a message. Returns false at the limits that the session's queue has for it, or if the
 * held messages of all sessions use an eighth of memory.inboxes.
 *   is_shared  the message was allocated for another receiver
 *   tagged     the subscription in a group, or the one to which it is replayed; otherwise NULL */
bool holdback_push(struct emitter *emitter, struct recipient *recipient,
                   struct emit_message *message, bool is_shared,
                   const struct emit_subscription *tagged);

void holdback_remove(struct emitter *emitter, struct recipient *recipient,
                     struct held_message *held);
void holdback_clear(struct emitter *emitter, struct recipient *recipient);

#endif
