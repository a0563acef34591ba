/* routing_pause.h - pauses the routing of level 1 and 2 messages at the end of a partition.
 *
 * A session may have moved from node A to node B behind the cut. If the rest of A's directory log
 * arrives first, no node lists the session, and a message that is routed at that moment would be
 * acknowledged without being kept for it. Routing therefore pauses, and this node asks all members
 * which logs they have (a *survey*). It resumes once it has every log as far as they have it. That
 * includes the log of a B that has not returned, whose sessions then get hints.
 *
 * A durable session on this node may also have a copy whose subscriptions this node has yet to
 * learn. If it gets a message without a matching subscription, it therefore refuses that one and
 * all later ones until the pause ends, and their publishers' nodes keep them.
 *
 * No timeout ends the pause, so publishers may get OUTCOME_UNKNOWN while it lasts. */
#ifndef WEFT_MESH_EMIT_RECOVERY_ROUTING_PAUSE_H
#define WEFT_MESH_EMIT_RECOVERY_ROUTING_PAUSE_H

#include "mesh/emit/state.h"

/* Returns whether routing is paused. The directory may then lack sessions that exist, so the
 * absence of a session proves nothing. */
static inline bool routing_pause_is_active(const struct emitter *emitter)
{
    return emitter->pause.survey_ns != 0;
}

/* Returns whether messages must wait, for that pause or for
 * mesh/durable/majority/routing_lease.h. */
static inline bool routing_pause_holds_messages(const struct emitter *emitter)
{
    return routing_pause_is_active(emitter) ||
           (emitter->gate.lease_ns != 0 && emit_now_ns(emitter) >= emitter->gate.lease_ns);
}

/* Begins or extends the pause after a partition or a stall. Nodes that were lost at about `lost_ns`
 * or later are expected to return too; UINT64_MAX: none is. */
void routing_pause_begin(struct emitter *emitter, uint64_t lost_ns);

/* Handle a change of membership. Call them before lost_hosts_add and lost_hosts_remove. */
void routing_pause_node_gone(struct emitter *emitter);
void routing_pause_node_joined(struct emitter *emitter, uint64_t instance);

/* Encodes the `logs` of struct emit_barrier in scratch memory. Returns false without memory. */
bool routing_pause_encode_logs(struct emitter *emitter, struct span *logs);

/* Records which logs a member has, if it answers a barrier of the survey. */
void routing_pause_note_answer(struct emitter *emitter, struct emit_peer *peer, uint64_t barrier,
                               const struct emit_barrier *answer);

/* Pulls the missing logs, and ends the pause once all are here. Call it before each review of the
 * lost hosts, whose timer it shares. */
void routing_pause_review(struct emitter *emitter);

void routing_pause_clear(struct emitter *emitter);

#endif
