/* pushed_subscriptions.h - the subscriptions that controllers have made for a named session.
 *
 * A named session's value subscriptions end with its connection. Its client repeats its own at the
 * next login, but does not know those of a controller. The session's record therefore lists them,
 * and each login restores them. As in session_overrides.h, each change has a timestamp, and the
 * later one wins when two copies of the session merge.
 * Memory: one block of MEMORY_SUBSCRIPTIONS, in the format of `pushed` in proto/durable.h. */
#ifndef WEFT_MESH_TOPICS_READ_PUSHED_SUBSCRIPTIONS_H
#define WEFT_MESH_TOPICS_READ_PUSHED_SUBSCRIPTIONS_H

#include "mesh/topics/topics.h"

/* Returns whether the list has room for the selector, or has it already. */
bool pushed_subscriptions_admit(const struct session *session, struct span selector);

/* Records that a subscription has begun or ended. Does nothing for a session without a name. */
void pushed_subscriptions_note(struct topics *topics, struct session *session, struct span selector,
                               bool is_removed);

/* Returns whether a controller has made that subscription, and it has not ended. */
bool pushed_subscriptions_has(const struct session *session, struct span selector);

/* Iterates over those selectors, from *rest = session->pushed until it returns false. */
bool pushed_subscriptions_next(struct span *rest, struct span *selector);

/* Subscribes a session that has logged in. Limits do not apply, and read_topic is checked for each
 * topic that is delivered. */
void pushed_subscriptions_restore(struct topics *topics, struct session *session);

/* Takes over the later changes from the record of another copy, and applies them to the session's
 * current subscriptions. */
void pushed_subscriptions_merge(struct topics *topics, struct session *session, struct span packed);

#endif
