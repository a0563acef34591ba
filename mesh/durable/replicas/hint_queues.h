/* hint_queues.h - replicates, persists and adopts the hints of mesh/emit/recovery/hints.h.
 *
 * A hint queue has the form of a session's replica, so streams and the sessions file carry it like
 * one. It is no session, though: it takes no slot, and is not in the directory. When its node is
 * lost, each holder adds the hints to its own routes and queues. Copies therefore never merge.
 * Memory: MEMORY_INBOXES, charged to memory.hints. */
#ifndef WEFT_MESH_DURABLE_REPLICAS_HINT_QUEUES_H
#define WEFT_MESH_DURABLE_REPLICAS_HINT_QUEUES_H

#include "mesh/durable/durable_state.h"

void hint_queues_init(struct durable *durable);
void hint_queues_clear(struct durable *durable);

/* Adopts the queues of lost nodes and of the file, and reviews the holders of this node's own. */
void hint_queues_update(struct durable *durable);

/* Writes the changed queues to their holders. Call it before replicator_flush. */
void hint_queues_flush(struct durable *durable);

/* Makes the next flush replace the lost holders of the queues whose changes have not committed. */
void hint_queues_resend(struct durable *durable);

/* Handles a member's refusal of a replica. Returns false if the handle is not that of a queue. */
bool hint_queues_refused(struct durable *durable, struct durable_peer *peer, uint64_t handle);

/* Logs the sessions with hints that no staying member holds, at the end of a drain. Returns their
 * number. O(hints). */
uint32_t hint_queues_report_stranded(struct durable *durable);

/* Returns whether other nodes have all hints that this one is responsible for, if any can. */
bool hint_queues_are_flushed(const struct durable *durable);

#endif
