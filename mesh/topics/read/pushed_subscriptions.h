/* pushed_subscriptions.h - the subscriptions that controllers have made or ended.
 *
 * A named session's value subscriptions end with its connection. Its client repeats its own at the
 * next login, but does not know those of a controller. The session's record therefore lists them,
 * and each login restores them. As in session_overrides.h, each change has a timestamp, and the
 * later one wins when two copies of the session merge.
 *
 * An unnamed session has a list too. Its client can miss that a controller has ended one of its own
 * subscriptions, and would then restore it. And when a client ends its own subscription, the list
 * shows whether a controller still wants that selector.
 *
 * A client that misses the end of a controller's subscription would find its topics absent at the
 * next node, and report them as removed. UNSUBSCRIBED therefore comes with a PING, and is repeated
 * after each move until a PONG has arrived.
 *
 * An MQTT session is subscribed to emitted messages instead, which its record holds anyway. The
 * list has such a selector as PUSHED_SUPERSEDED, only to order it among commands that arrive late.
 * Memory: one block of MEMORY_SUBSCRIPTIONS, in the format of `pushed` in proto/durable.h. */
#ifndef WEFT_MESH_TOPICS_READ_PUSHED_SUBSCRIPTIONS_H
#define WEFT_MESH_TOPICS_READ_PUSHED_SUBSCRIPTIONS_H

#include "mesh/topics/topics.h"

enum pushed_state {
    PUSHED_ACTIVE,
    PUSHED_ENDED,
    PUSHED_SUPERSEDED, /* it was subscribed again, so an older copy's PUSHED_ENDED must not apply */
    PUSHED_ENDING,     /* like PUSHED_ENDED, but the client may not have received UNSUBSCRIBED */
    PUSHED_SUSPENDED,  /* the client's own subscription, which has lost its permission */
    PUSHED_SUSPENDING, /* the same with a wildcard, until the client has confirmed the notices */
};

/* Returns whether the list has room for the selector, or has it already. */
bool pushed_subscriptions_admit(const struct session *session, struct span selector);

/* Returns whether an absent client's list can take the selector without forgetting a removal. */
bool pushed_subscriptions_keeps_all(const struct session *session, struct span selector);

/* Records that a subscription has begun or ended. */
void pushed_subscriptions_note(struct topics *topics, struct session *session, struct span selector,
                               enum pushed_state state);

/* Ends a subscription, if there is one, on behalf of a controller, and notifies the client. */
void pushed_subscriptions_end(struct topics *topics, struct session *session, struct span selector);

/* Handles PONG, which shows that the client has received the earlier UNSUBSCRIBEDs. */
void pushed_subscriptions_confirm(struct topics *topics, struct session *session);

/* Lists the subscriptions that a connected session's permissions no longer allow, and unlists those
 * that they allow again. */
void pushed_subscriptions_suspend(struct topics *topics, struct session *session);

/* Returns whether a client may restore a subscription that its permissions do not allow. It takes
 * the topics that it then lacks for removed, unless it receives UNSUBSCRIBED for each. The node can
 * send that for a path, but must not reveal the paths that match a wildcard. Such a subscription is
 * therefore restored only if the client has confirmed those notices before it moved. */
bool pushed_subscriptions_may_restore(const struct topics *topics, const struct session *session,
                                      struct span selector);

/* Returns whether the selector is listed in that state. */
bool pushed_subscriptions_is(const struct session *session, struct span selector,
                             enum pushed_state state);

/* Returns whether that subscription was ended, and nobody has asked for it since. */
bool pushed_subscriptions_has_ended(const struct session *session, struct span selector);

/* Iterates over the active ones, from *rest = `pushed` of its extras until it returns false. */
bool pushed_subscriptions_next(struct span *rest, struct span *selector);

/* Adds the active ones that the session lacks, and repeats unconfirmed ends, as after a login.
 * Limits do not apply, and read_topic is checked for each topic that is delivered. */
void pushed_subscriptions_restore(struct topics *topics, struct session *session);

/* Takes over the later changes from the record of another copy, and applies them to the session's
 * current subscriptions. */
void pushed_subscriptions_merge(struct topics *topics, struct session *session, struct span packed);

/* Does the same for one subscription that a controller began or ended at that time. Returns false
 * if the list has a later change. */
bool pushed_subscriptions_merge_one(struct topics *topics, struct session *session,
                                    struct span selector, enum pushed_state state, uint64_t stamp);

/* Corrects the timestamps after the shared clock has jumped by that much. */
void pushed_subscriptions_shift(struct context *context, struct session *session, uint64_t jump_ms);

#endif
