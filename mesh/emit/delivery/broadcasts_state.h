/* broadcasts_state.h - the part of struct emitter that broadcasts.h owns. */
#ifndef WEFT_MESH_EMIT_DELIVERY_BROADCASTS_STATE_H
#define WEFT_MESH_EMIT_DELIVERY_BROADCASTS_STATE_H

#include "mesh/emit/records.h"

struct broadcasts {
    struct list pending;
    uint64_t bytes, made;
    uint32_t selector; /* the index of the one that the oldest has reached .. */
    uint32_t left;     /* .. and its subscriptions to visit; 0: it has not begun */
};

#endif
