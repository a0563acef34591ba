/* inbox_limits.h - decides which messages are lost when an inbox, a tenant's quota or
 * memory.inboxes is full. Expired messages always go first.
 * Memory: none of its own. */
#ifndef WEFT_MESH_EMIT_INBOX_LIMITS_H
#define WEFT_MESH_EMIT_INBOX_LIMITS_H

#include "mesh/emit/state.h"

/* Returns whether the inbox takes a message of that size, for a caller that can wait or choose
 * another session. It may evict entries from the largest inboxes of the node. */
bool inbox_limits_has_space(struct emitter *emitter, struct recipient *recipient, size_t bytes);

/* Does the same for a message that is otherwise lost: applies sessions.inbox_overflow, and counts
 * and logs what is dropped. */
bool inbox_limits_admit(struct emitter *emitter, struct recipient *recipient,
                        const struct emit_message *message);

/* Returns whether the node's inboxes have reached three quarters of memory.inboxes. */
bool inbox_limits_is_tight(const struct emitter *emitter);

/* Returns the limit that another message of the inbox's mean size would exceed; NULL: none. */
const char *inbox_limits_reached(const struct emitter *emitter, const struct recipient *recipient);

/* Discards the messages that were queued during a suspension of grants, unless the resumed grants
 * permit them. An offline session could otherwise receive them under a later grant. */
void inbox_limits_discard_denied(struct emitter *emitter, struct recipient *recipient);

#endif
