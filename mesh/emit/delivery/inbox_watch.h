/* inbox_watch.h - finds the inboxes that are about to lose messages, for the gauges and the log.
 * Memory: none of its own. */
#ifndef WEFT_MESH_EMIT_DELIVERY_INBOX_WATCH_H
#define WEFT_MESH_EMIT_DELIVERY_INBOX_WATCH_H

#include "mesh/emit/state.h"

/* Starts a sweep over all inboxes, unless one is running. The gauges change when it ends. */
void inbox_watch_start(struct emitter *emitter);

/* Returns the session that inbox_fullest_permille describes; NULL: none, or it has ended. */
const struct session *inbox_watch_fullest(const struct emitter *emitter);

#endif
