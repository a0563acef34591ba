/* inbox_watch.h - finds the inboxes that are about to lose messages, at their own limit, at their
 * tenant's quota or at memory.inboxes. Each is nearly full from 80% on, until it is below 60%.
 * Memory: none of its own. */
#ifndef WEFT_MESH_EMIT_DELIVERY_INBOX_WATCH_H
#define WEFT_MESH_EMIT_DELIVERY_INBOX_WATCH_H

#include "mesh/emit/state.h"

/* Starts a sweep over all inboxes, unless one is running. The gauges change when it ends. */
void inbox_watch_start(struct emitter *emitter);

/* Returns the session that inbox_fullest_permille describes; NULL: none, or it has ended. */
const struct session *inbox_watch_fullest(const struct emitter *emitter);

/* Returns a session of the fullest tenant that is near the inbox_bytes of its quota, and sets
 * *permille to that tenant's use; NULL: there is none. */
const struct session *inbox_watch_fullest_tenant(const struct emitter *emitter, uint64_t *permille);

#endif
