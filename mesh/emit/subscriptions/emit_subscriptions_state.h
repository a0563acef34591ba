/* emit_subscriptions_state.h - the part of struct emitter that emit_subscriptions.h owns. */
#ifndef WEFT_MESH_EMIT_SUBSCRIPTIONS_EMIT_SUBSCRIPTIONS_STATE_H
#define WEFT_MESH_EMIT_SUBSCRIPTIONS_EMIT_SUBSCRIPTIONS_STATE_H

#include "mesh/emit/records.h"
#include "mesh/sessions/subscription_limits.h"

struct emit_subscriptions {
    struct slots slots;
    struct hashmap by_id; /* from recipient and id */
    struct subscription_limits limits;
    struct list lingering;
};

#endif
