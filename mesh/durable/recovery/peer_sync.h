/* peer_sync.h - makes sure that this node knows what other members have done with named sessions,
 * after it has started, stalled, been declared dead or lacked writes.min_members.
 *
 *     PROBING   until every member has answered a new probe, and its directory log is here. This
 *               node's sessions may have been adopted, so it commits, adopts and emits nothing.
 *     SETTLING  until no member is about to adopt sessions. Only logins wait.
 *
 * Both phases are bounded, because the last node must keep serving. Nodes that start together
 * from files wait for each other's sessions for up to topics.wait. */
#ifndef WEFT_MESH_DURABLE_RECOVERY_PEER_SYNC_H
#define WEFT_MESH_DURABLE_RECOVERY_PEER_SYNC_H

#include "mesh/durable/durable_state.h"

/* Starts over with PROBING. With may_be_dead, it waits even for members that seem lost. */
void peer_sync_begin(struct durable *durable, bool may_be_dead);

/* Probes one member, without any effect on the phase. */
void peer_sync_probe(struct durable *durable, struct durable_peer *peer);

void peer_sync_answered(struct durable *durable, struct durable_peer *peer,
                        const struct durable_ack *ack);

/* Returns whether the directory has what the member had when it answered the last probe. */
bool peer_sync_is_current(const struct durable *durable, const struct durable_peer *peer);

/* Returns whether this node is reading what has waited in the kernel while it was stalled. */
bool peer_sync_follows_stall(const struct durable *durable);

/* Advances the phase. O(members). */
void peer_sync_update(struct durable *durable);

/* Begins when this node has enough members again. It also waits for those that were lost and have
 * not returned yet, since they may have adopted its sessions. */
void peer_sync_rejoin(struct durable *durable);

/* Probes the members for their clocks once the cluster has named sessions, and after each step. */
void peer_sync_exchange_clocks(struct durable *durable);

/* Clears `lacks_answers` if writes.min_members have answered peer_sync_probe_members. */
void peer_sync_probe_members(struct durable *durable);
void peer_sync_count_answers(struct durable *durable);

#endif
