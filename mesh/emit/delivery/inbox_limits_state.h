/* inbox_limits_state.h - the parts of struct emitter that inbox_limits.h owns. */
#ifndef WEFT_MESH_EMIT_DELIVERY_INBOX_LIMITS_STATE_H
#define WEFT_MESH_EMIT_DELIVERY_INBOX_LIMITS_STATE_H

#include "mesh/emit/records.h"

/* The last survey of the inboxes. */
struct inbox_survey {
    uint64_t number, next_ns;
    uint64_t largest_bytes; /* of one tenant's inboxes */
    bool spares_prompt;     /* subscribers that keep up were left out */
};

/* The memory of inboxes that exist twice for a while, which must not cost any messages. */
struct superseded_inboxes {
    uint64_t bytes; /* of staged copies, and of orphans whose sessions another node has adopted */
};

#endif
