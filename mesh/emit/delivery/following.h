/* following.h - moves the subscribers of a popular selector into the shared batches of
 * mesh/queue/fanout.h, so that a message costs one append for all of them.
 * Memory: one `struct groups` in MEMORY_TABLES for each selector with followers. */
#ifndef WEFT_MESH_EMIT_DELIVERY_FOLLOWING_H
#define WEFT_MESH_EMIT_DELIVERY_FOLLOWING_H

#include "mesh/emit/state.h"

/* Makes the recipient a follower exactly if it may be one now, and lists its subscriptions at their
 * selectors unless it is offline. */
void following_update(struct emitter *emitter, struct recipient *recipient);

/* Ends that, after queuing its part of the open batches. Call it before a subscription changes. */
void following_stop(struct emitter *emitter, struct recipient *recipient);

#endif
