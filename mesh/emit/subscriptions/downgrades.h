/* downgrades.h - the former levels of a durable session's subscriptions, while its replicas still
 * have them. Level 0 does not wait for a commit, so an adopter would deliver such a message again.
 * Memory: the pool of emit_message.h; one record per unanswered SUBSCRIBE or UNSUBSCRIBE. */
#ifndef WEFT_MESH_EMIT_SUBSCRIPTIONS_DOWNGRADES_H
#define WEFT_MESH_EMIT_SUBSCRIPTIONS_DOWNGRADES_H

#include "mesh/emit/state.h"

/* Records that a subscription outside groups has had that level before the recipient's last
 * change. */
void downgrades_add(struct emitter *emitter, struct recipient *recipient, struct span selector,
                    uint8_t level);

/* Returns the highest former level for a path whose change has not committed; 0: none. */
uint8_t downgrades_level(const struct emitter *emitter, const struct recipient *recipient,
                         struct span path);

/* Frees the records up to that ticket. */
void downgrades_forget(struct emitter *emitter, struct recipient *recipient, uint64_t ticket);

#endif
