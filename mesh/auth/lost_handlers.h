/* lost_handlers.h - remembers authentication handlers that were lost with their node, or are moving
 * to another one, so that their step is not skipped as if they had never been registered.
 *
 * A node that starts after the loss never sees the lost node's part of the directory. Every node
 * that notices a loss therefore announces it in its own part, as OWNERSHIP_KIND_LOST_HANDLER.
 * Memory: a fixed table inside struct auth. */
#ifndef WEFT_MESH_AUTH_LOST_HANDLERS_H
#define WEFT_MESH_AUTH_LOST_HANDLERS_H

#include "mesh/requests/registrations.h"
#include "mesh/service_base/service_env.h"
#include "mesh/sessions/auth_chain.h"

enum { LOST_HANDLERS_MAX = 64 }; /* beyond that, a new loss replaces the oldest */

struct lost_handler {
    struct deadline expiry; /* when its session can no longer resume; not set: the entry is free */
    struct auth_chain_rule rule;
    struct session_id session;
    uint32_t others;               /* live handlers of the same name at the last check */
    bool is_checked, has_returned; /* by lost_handlers_update */
    uint16_t value_bytes;
    uint8_t value[sizeof REGISTRATIONS_PRINCIPAL + PRINCIPAL_BYTES_MAX]; /* of its announcement */
};

struct lost_handlers {
    const struct service_env *env;
    uint32_t count;
    struct lost_handler all[LOST_HANDLERS_MAX];
};

void lost_handlers_clear(struct lost_handlers *lost);

/* Remembers the handlers of a node that has failed, left or restarted. */
void lost_handlers_node_gone(struct lost_handlers *lost, uint64_t instance);

/* Remember the handlers of a local session while the directory still has them: before a drain
 * withdraws them, or if the session or its connection ends, but its client is expected back. */
void lost_handlers_session_leaving(struct lost_handlers *lost, const struct session *session);
void lost_handlers_session_ending(struct lost_handlers *lost, const struct session *session);

/* Forgets the handlers that have returned or were replaced. O(1) if none is lost. */
void lost_handlers_update(struct lost_handlers *lost);

/* Returns whether any live node remembers a lost handler of that name. */
bool lost_handlers_has(const struct lost_handlers *lost, struct span name);

/* Returns whether such a handler, or a registered one that is not anonymous, has this principal. */
bool lost_handlers_has_principal(const struct lost_handlers *lost, struct span name,
                                 struct span principal);

#endif
