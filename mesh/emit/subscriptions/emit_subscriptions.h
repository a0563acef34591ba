/* emit_subscriptions.h - the subscriptions with `emitted` of local sessions, and the directory
 * entries that attract messages to them:
 *
 *     node interest     one per selector, for all ordinary sessions; withdrawn 5 s after the last
 *     session interest  one per subscription of a durable session or in a group
 *
 * Both are registered under a pseudo-session, so they do not count toward a session's handlers.
 * Memory: MEMORY_SUBSCRIPTIONS. */
#ifndef WEFT_MESH_EMIT_SUBSCRIPTIONS_EMIT_SUBSCRIPTIONS_H
#define WEFT_MESH_EMIT_SUBSCRIPTIONS_EMIT_SUBSCRIPTIONS_H

#include "mesh/emit/state.h"

void emit_subscriptions_init(struct emitter *emitter);
void emit_subscriptions_clear(struct emitter *emitter); /* no recipient may have any */

/* Handles SUBSCRIBE or UNSUBSCRIBE with `emitted`, and replies now or later. */
void emit_subscriptions_from_session(struct emitter *emitter, struct session *session,
                                     const struct message *message,
                                     const struct subscription *fields);

/* Measure and write a session's subscriptions as groups of struct subscription. Their `replay` is
 * what another node should do: a durable session gets only replays that have not finished. */
size_t emit_subscriptions_measure(const struct emitter *emitter, const struct session *session);
void emit_subscriptions_encode(const struct emitter *emitter, const struct session *session,
                               struct writer *writer);

/* Adds one of these to a session, without a reply or a check of permissions or limits. Returns
 * ERROR_INVALID_ARGUMENT, ERROR_INVALID_PATH or ERROR_LIMIT_REACHED if nothing has changed. */
enum error emit_subscriptions_restore(struct emitter *emitter, struct session *session,
                                      const struct subscription *fields, uint64_t stamp);

/* Subscribes an MQTT session on behalf of a controller, at level 1 and with a replay. If its client
 * has subscribed to that selector itself, its options stay. Other nodes know the subscription after
 * the next barrier. Returns ERROR_ACCESS_DENIED or ERROR_LIMIT_REACHED if nothing has changed. */
enum error emit_subscriptions_push(struct emitter *emitter, struct session *session,
                                   struct span selector);

/* Ends such a subscription. Returns false if there is none, or the client has made it its own. */
bool emit_subscriptions_end_pushed(struct emitter *emitter, struct session *session,
                                   struct span selector);

/* Returns whether a subscription of another copy is later than this copy's subscription or
 * cancellation with the same group and selector, or this copy has neither. */
bool emit_subscriptions_is_later(const struct emitter *emitter, const struct recipient *recipient,
                                 const struct subscription *fields, uint64_t stamp);

/* Restores such a subscription within the session's limits. Otherwise counts it as refused, and
 * returns false. */
bool emit_subscriptions_merge(struct emitter *emitter, struct session *session,
                              const struct subscription *fields, uint64_t stamp);

/* Applies a cancellation from a record, unless the session has a later request for that id. */
void emit_subscriptions_cancel(struct emitter *emitter, struct recipient *recipient, uint64_t id,
                               uint64_t stamp);

/* Adds or removes the directory entries of such groups for a durable session that no node hosts.
 * Those of a local session with that id stay as they are. Returns false if one did not fit. */
bool emit_subscriptions_list_unhosted(struct emitter *emitter, struct session_id id,
                                      struct span groups, bool is_listed);

/* Returns the highest level of the session's matching subscriptions outside groups; -1: none. */
static inline int emit_subscriptions_level(const struct emitter *emitter,
                                           const struct recipient *recipient,
                                           const struct selector_node *matches)
{
    int level = -1;
    for (const struct selector_node *node = matches; node != NULL; node = node->trie.next) {
        const struct emit_subscription *subscription =
            node->local == NULL ? NULL : emit_subscription_of(emitter, recipient, node->local->id);
        if (subscription != NULL && subscription->level > level)
            level = subscription->level;
    }
    return level;
}

/* Returns whether another node lists a subscription of the session at one of a path's `matches`,
 * and this copy has not seen its client end it. */
bool emit_subscriptions_is_listed(const struct recipient *recipient,
                                  const struct selector_node *matches, struct span path);

/* Removes all of a session's subscriptions. With keeps_interest, its session interest stays in the
 * directory, because this node is leaving and another will adopt the session. */
void emit_subscriptions_remove_all(struct emitter *emitter, struct recipient *recipient,
                                   bool keeps_interest);

/* Measure and encode them for a record, with their stamps: only what follows recipient->kept_bytes,
 * or with 0 everything. */
size_t emit_subscriptions_measure_from(const struct emitter *emitter, const struct session *session,
                                       uint32_t kept_bytes);
void emit_subscriptions_encode_from(const struct emitter *emitter, const struct session *session,
                                    uint32_t kept_bytes, struct writer *writer);

/* Advances kept_bytes, because the replicas were sent the current subscriptions. */
void emit_subscriptions_replicated(struct recipient *recipient);

/* Removes all of a session's subscriptions before these (groups of struct subscription) are
 * restored. Their session interest stays in the directory meanwhile. */
void emit_subscriptions_reset(struct emitter *emitter, struct recipient *recipient,
                              struct span restored);

/* Suspends and resumes the session's memberships in groups, after its permissions have changed. */
void emit_subscriptions_recheck(struct emitter *emitter, struct recipient *recipient);

/* Removes a subscription that could not be confirmed. */
void emit_subscriptions_undo(struct emitter *emitter, struct emit_subscription *subscription);

/* Updates the directory entries of the session's groups after a change of `load.is_busy`. */
void emit_subscriptions_announce_load(struct emitter *emitter, const struct recipient *recipient);

#endif
