/* losses.h - the MISSED messages that a session is owed.
 *
 * A connection is owed one for each path or selector, and they end with it. A durable session must
 * also learn of what its inbox has dropped while it was offline, or just before its connection
 * broke. The inbox therefore keeps a summary, which is replicated and stored with it. Each login
 * reports that summary, until the client acknowledges a message that was sent behind the report.
 * Memory: up to 256 entries per connection, from the message pool. */
#ifndef WEFT_MESH_EMIT_DELIVERY_LOSSES_H
#define WEFT_MESH_EMIT_DELIVERY_LOSSES_H

#include "mesh/emit/state.h"

/* Adds that many messages of a path, or at least that many of a selector. */
void losses_add(struct emitter *emitter, struct recipient *recipient, struct span path,
                bool is_selector, uint64_t count);

/* Sends them while the session's queue has space. */
void losses_send(struct emitter *emitter, struct recipient *recipient);

void losses_clear(struct emitter *emitter, struct recipient *recipient);

/* Adds a dropped message to the summary of a durable session's inbox. O(subscriptions). */
void losses_note_drop(struct emitter *emitter, struct recipient *recipient, struct span path);

/* Records that a durable subscription was confirmed while a node was absent. If that node is only
 * cut off, it keeps no messages for the subscription. */
void losses_note_unannounced(struct emitter *emitter, const struct emit_subscription *subscription);

/* Adds what such a node may have accepted to the summary: messages for those subscriptions, or with
 * has_dropped for any. Returns whether there is such a subscription; the caller then wakes it. */
bool losses_note_absence(struct emitter *emitter, struct recipient *recipient, bool has_dropped);

/* Makes the connection report the summary. The caller wakes the recipient. O(subscriptions). */
void losses_report_summary(struct emitter *emitter, struct recipient *recipient);

/* Takes over the summary of another copy of the session. Returns whether that adds to it. */
bool losses_merge(struct emitter *emitter, struct recipient *recipient, struct inbox_drops other);

/* Removes from the summary what an acknowledgement shows the client to have received. */
void losses_confirm(struct emitter *emitter, struct recipient *recipient);

#endif
