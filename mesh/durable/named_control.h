/* named_control.h - what session control needs from this directory: whether a session may be
 * changed here, and when a change has reached the nodes that could continue the session. */
#ifndef WEFT_MESH_DURABLE_NAMED_CONTROL_H
#define WEFT_MESH_DURABLE_NAMED_CONTROL_H

#include "mesh/durable/durable.h"

/* Returns whether another node may have a newer copy of a local session, so that a command must
 * wait: the session is in transfer, is about to merge, or this node has just stalled. */
bool named_control_is_moving(const struct durable *durable, const struct session *session);

/* Returns whether a member has a copy of a local session, or another session of its name, so that
 * one of the two is about to give way. */
bool named_control_has_rival(const struct durable *durable, const struct session *session);

/* Returns whether that rival is a different session, and has stayed for longer than a merge takes.
 * One of the two is then ending, and keeps the name only until it has emitted its will. */
bool named_control_has_lasting_namesake(const struct durable *durable,
                                        const struct session *session);

/* Returns bits of enum result_gap for the sessions that await adoption here, or soon elsewhere. */
uint8_t named_control_gaps(const struct durable *durable);

struct lost_host;
struct lost_names;

/* Returns an absent node that may still have the unreachable sessions of a lost host; NULL: none.
 *
 * That is the host itself, which may be running or may restart from its file, until an operator
 * removes it or another process serves under its name. After that, it is any node that was lost too
 * early to adopt its replicas of these sessions, because it adopts them when it returns. */
const struct node *named_control_find_keeper(const struct service_env *env,
                                             const struct lost_host *host);

/* Returns bits of enum result_gap for the durable sessions of lost nodes that no member has
 * continued. Any filter may match these, because the directory does not have their properties. If
 * `keeper` is not NULL, *keeper is set to an absent node that may bring them back. */
uint8_t named_control_lost_gaps(const struct durable *durable, const struct node **keeper);

/* Returns the number of these sessions at their last count, and replaces `keepers` with the absent
 * nodes that may bring them back. O(lost nodes) if there are none. */
uint32_t named_control_count_stranded(const struct durable *durable, struct lost_names *keepers);

/* Returns whether this node has replicas from a member that is suspected or unreachable. */
bool named_control_may_adopt(const struct durable *durable);

/* Returns the proof for a session's tombstone (tombstones.h); NULL if no client can resume it. */
const uint8_t *named_control_proof(const struct durable *durable, const struct session *session);

/* Makes the current ticket cover a change of a named session. Returns false if it has no replicas
 * to wait for. */
bool named_control_changed(struct durable *durable, const struct session *session);

/* Makes the current ticket wait until a member has read all that this node has sent it so far.
 * Returns false for a member that is known to be silent. */
bool named_control_fence(struct durable *durable, uint64_t instance);

/* Returns the current ticket, and makes sure that an input follows when it has committed. */
uint64_t named_control_ticket(struct durable *durable);
bool named_control_has_committed(const struct durable *durable, uint64_t ticket);

/* Returns whether other nodes may have considered this one dead since that time. */
bool named_control_was_absent(const struct durable *durable, uint64_t since_ns);

/* Ends the grace period of the will of a session that is about to be closed. Its client can no
 * longer resume the session, and a late will would overwrite what the controller writes next. */
void named_control_end_grace(struct durable *durable, const struct session *session);

/* Returns whether the session in that slot, if any, has an unfinished will that is due by then. */
bool named_control_has_due_will(const struct durable *durable, uint32_t slot, uint64_t by_ns);

#endif
