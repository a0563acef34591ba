/* subscription_limits.h - admission control for subscriptions, to values and to emitted messages.
 *
 * Only the subscriber's node refuses a subscription, and only a new one. Its peers store it
 * whatever their own usage, and a session that changes nodes keeps all that it has, because either
 * refusal would lose messages without the client's knowledge.
 * Memory: none of its own. */
#ifndef WEFT_MESH_SESSIONS_SUBSCRIPTION_LIMITS_H
#define WEFT_MESH_SESSIONS_SUBSCRIPTION_LIMITS_H

#include "mesh/base/shapes.h"
#include "mesh/sessions/sessions.h"

/* The state for one kind of subscription. */
enum { SELECTORS_OF_SESSION_MAX = 10000, SELECTOR_BYTES_OF_SESSION_MAX = 1 << 20 };

struct subscription_limits {
    struct sessions *sessions;
    uint32_t count, count_max; /* of the node */
    struct shapes shapes;
};

/* Returns NULL if the session may add a subscription, or else a static message for LIMIT_REACHED.
 *   held, held_bytes  its subscriptions of this kind, and the size of their text */
const char *subscription_limits_admit(const struct subscription_limits *limits,
                                      const struct session *session, struct span selector,
                                      uint32_t held, size_t held_bytes);

/* Counts a subscription, regardless of the limits. Returns false without memory. */
bool subscription_limits_add(struct subscription_limits *limits, struct session *session,
                             struct span selector);

void subscription_limits_remove(struct subscription_limits *limits, struct session *session,
                                struct span selector);

#endif
