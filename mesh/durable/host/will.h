/* will.h - emits the will of a session without a connection. The will passes through the window at
 * any level, and the name stays taken until it is answered, so "offline" never overtakes the next
 * connection's "online".
 *
 * A node that emits a will reports it to the absent nodes when they return, and a client that is
 * connected there is made to reconnect. Ordering the two sides' writes could not replace that,
 * because the will of an adopted copy can be emitted after the client's latest message. */
#ifndef WEFT_MESH_DURABLE_HOST_WILL_H
#define WEFT_MESH_DURABLE_HOST_WILL_H

#include "mesh/durable/durable_state.h"

/* Returns NULL if the session has no will or a valid one, and otherwise a message and *code. */
const char *will_validate(const struct session *session, enum error *code);

/* Emits or drops the will if it is due, and otherwise sets the session's timer. */
void will_update(struct durable *durable, struct named *named);

/* Returns whether a takeover would discard a will that is due, and waits only for the members to
 * confirm that this node is not cut off, or that its grants are current. */
bool will_awaits_members(const struct durable *durable, const struct named *named);

/* Returns whether auth.chain has a step that can be slow enough to need postponements. */
bool will_awaits_logins(const struct durable *durable);

/* Calls will_postpone on the hosts of the sessions with this name or grace key. */
void will_request_postponement(struct durable *durable, const struct name_key *key,
                               uint64_t age_ms);

/* Extends the grace period or delay of a will that is not due yet, because of a login that began
 * age_ms ago and has not been decided. */
void will_postpone(struct durable *durable, struct session_id id, uint64_t age_ms);

/* Returns a local session that stays only for the grace period of a will that the login has too, if
 * the login may need its slot or its share of a quota. Its client is back under another name. */
struct named *will_find_predecessor(const struct durable *durable, const struct session *login);

/* Discards a will that was not emitted yet. */
void will_drop(struct durable *durable, struct named *named);

/* Does that for all hosted sessions, because other nodes have taken over. O(sessions). */
void will_drop_all(struct durable *durable);

/* Ends the connection of a session (NULL: none), and gives its will the grace period. */
void will_force_reconnect(struct durable *durable, struct session *session, const char *why);

/* Makes the clients with this name or will key reconnect, because a node that could not reach them
 * has emitted their will. They then publish their state again. Their wills get a grace period. */
void will_reported(struct durable *durable, struct span key);

/* Records that the will has been answered. */
void will_finished(struct durable *durable, struct named *named);

/* Makes a node discard the will that this copy has emitted, if any. A replica that was cut off at
 * that time has adopted the session with its will, and outranks this copy when it returns. */
void will_report_to_adopter(struct durable *durable, struct named *named, uint64_t instance);

/* Informs the node from which the session was adopted, if it ever returns, that its client is
 * no longer to be considered connected there. */
void will_oust_former_host(struct durable *durable, struct named *named);

/* Does that for the copy that the client is about to resume. The former host then also cancels the
 * unrouted level 2 messages whose keys this copy lacks, because their retries count as new
 * messages. No other copy may cause that: if the resumed one had such a key, receivers would drop
 * the retry as a duplicate of a message that was never sent. */
void will_supersede_former_host(struct durable *durable, struct named *named);

/* With a majority, the login's ballot can still find a copy with more keys. Those messages are
 * therefore cancelled only by this call, when the session is resumed. */
void will_report_revision(struct durable *durable, struct named *named);

#endif
