/* recipient_state.h - the part of struct emitter that recipient.h owns. */
#ifndef WEFT_MESH_EMIT_DELIVERY_RECIPIENT_STATE_H
#define WEFT_MESH_EMIT_DELIVERY_RECIPIENT_STATE_H

#include "mesh/emit/records.h"

struct recipients {
    struct recipient **by_slot;           /* of their sessions */
    uint64_t made;                        /* the number of the newest */
    struct list waiting[RECIPIENT_WAITS]; /* recipients; the list RECIPIENT_IDLE is unused */
    struct list shrinking;                /* those whose empty inbox still has its ring */
};

/* Makes the next recipient_update visit a recipient, unless it already waits for something. */
static inline void recipient_state_wake_idle(struct recipients *recipients,
                                             struct recipient *recipient)
{
    if (recipient->wait == RECIPIENT_IDLE) {
        recipient->wait = RECIPIENT_READY;
        list_append(&recipients->waiting[RECIPIENT_READY], &recipient->waiting);
    }
}

#endif
