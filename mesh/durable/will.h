/* will.h - emits the will of a session without a connection. The will passes through the window at
 * any level, and the name stays taken until it is answered, so "offline" never overtakes the next
 * connection's "online". */
#ifndef WEFT_MESH_DURABLE_WILL_H
#define WEFT_MESH_DURABLE_WILL_H

#include "mesh/durable/durable_state.h"

/* Returns NULL if the session has no will or a valid one, and otherwise a message and *code. */
const char *will_validate(const struct session *session, enum error *code);

/* Emits or drops the will if it is due, and otherwise sets the session's timer. */
void will_update(struct durable *durable, struct named *named);

/* Discards a will that was not emitted yet. */
void will_drop(struct durable *durable, struct named *named);

/* Records that the will has been answered. */
void will_finished(struct durable *durable, struct named *named);

/* Informs the node from which the session was adopted, if it ever returns, that its client is
 * no longer to be considered connected there. */
void will_oust_former_host(struct durable *durable, struct named *named);

#endif
