/* permission_recheck.c - compares what a session could read under the retained old permissions with
 * what it can read now. If they change again before that, all its snapshots are resent.
 *
 * (V1) While a recheck is due, the session is queued for a slice and receives values only of topics
 *      that it could read before and still can. */
#include "mesh/topics/read/permission_recheck.h"

#include "mesh/sessions/permission_changes.h"
#include "mesh/sessions/session_table.h"
#include "mesh/topics/delivery/catch_up.h"
#include "mesh/topics/delivery/delivery.h"
#include "mesh/topics/index/history.h"
#include "mesh/topics/read/snapshot_delivery.h"
#include "proto/kind.h"

void permission_recheck_init(struct topics *topics)
{
    for (uint32_t i = 0; i < SESSIONS_GENERATIONS; i++)
        topics->subscribers->pasts[i].permissions = sessions_generation(topics->sessions, i);
}

/* Suspended grants revoke nothing: updates stop, because the session lacks the permission, and the
 * recheck after the suspension compares with the values from before it. */
static void pause_subscriber(struct subscriber *subscriber, const struct session *session)
{
    const struct permission_set before = subscriber->permissions;
    subscriber->permissions = session->permissions;
    subscriber->permissions.claims = before.claims;
    subscriber->permissions.grants = before.grants;
    subscriber->is_paused = true;
}

/* A refused subscription leaves no state here, so its client has to repeat it. The notice is only
 * advisory and must not fill a queue: clients also retry periodically, and after a reconnect. */
static void notify_client(struct topics *topics, struct session *session)
{
    const struct outgoing message = {.kind = KIND_PERMISSIONS_CHANGED};
    if (session->takes_rechecks && session->phase == SESSION_PHASE_OPEN &&
        sessions_is_attached(session) && subscriber_state_has_space(session))
        sessions_send(topics->sessions, session, &message);
}

void permission_recheck_schedule(struct topics *topics, struct session *session)
{
    struct subscriber *subscriber = subscriber_state_of(topics, session->slot);
    struct past_permissions *past = &topics->subscribers->pasts[subscriber->generation];
    if (!topics->grants.is_suspended)
        notify_client(topics, session);
    if (subscriber->first == NULL)
        return;
    subscriber_state_unfollow(subscriber);
    /* Most changes concern other permissions, and a recheck may scan every selected topic. */
    enum permission_difference difference =
        permissions_compare(past->permissions, &subscriber->permissions,
                            sessions_permissions_of(topics->sessions, session),
                            &session->permissions, PERMISSION_READ_TOPIC);
    subscriber->generation = session->reloads % SESSIONS_GENERATIONS;
    if (difference == PERMISSIONS_OTHER_VALUES && session->permissions.awaits_grants) {
        pause_subscriber(subscriber, session);
        return;
    }
    bool is_same = difference == PERMISSIONS_SAME && !subscriber->is_paused;
    subscriber->needs_resend = subscriber->needs_resend || subscriber->is_paused;
    subscriber->is_paused = false;
    if (!is_same && subscriber->past == NULL) {
        subscriber->past = past;
        subscriber->past_permissions = &topics->subscribers->past_sets[session->slot];
        permissions_set_copy(subscriber->past_permissions, &subscriber->permissions);
        past->rechecks++;
    } else if (!is_same) {
        subscriber->needs_resend = true;
    }
    permissions_set_copy(&subscriber->permissions, &session->permissions);
    if (is_same)
        subscriber_state_follow(topics, subscriber, session);
    else
        snapshot_delivery_begin(topics, session);
}

void permission_recheck_before_reload(struct topics *topics)
{
    const struct past_permissions *past =
        &topics->subscribers->pasts[(topics->sessions->reloads + 1) % SESSIONS_GENERATIONS];
    for (uint32_t slot = 0; past->rechecks > 0; slot++) {
        struct subscriber *subscriber = subscriber_state_of(topics, slot);
        struct work_budget unlimited = {0};
        if (subscriber->past == past)
            permission_recheck_run(topics, subscriber, sessions_at(topics->sessions, slot),
                                   &unlimited);
    }
}

void permission_recheck_cancel(struct subscriber *subscriber)
{
    if (subscriber->past != NULL) {
        subscriber->past->rechecks--;
        permissions_set_clear(subscriber->past_permissions);
    }
    subscriber->past = NULL;
    subscriber->needs_resend = false;
}

static void send_revoked(struct topics *topics, struct session *session, const struct topic *topic)
{
    struct topic_message message;
    delivery_message_of_end(&message, topic, UNSUBSCRIBED_AUTHORIZATION);
    delivery_send(topics, session, &message);
    delivery_message_clear(topics, &message);
}

/* Revokes the history, or starts the replay that the subscription requests. */
static void recheck_history(struct topics *topics, struct subscriber *subscriber,
                            struct session *session, const struct subscription_entry *subscription,
                            const struct history *history, bool is_end)
{
    if (is_end) {
        catch_up_forget(topics, subscriber, history);
        send_revoked(topics, session, history->head);
    } else if (subscription->last != 0) {
        catch_up_begin(topics, subscriber, session, subscription, history);
    }
}

/* The recheck of one subscription. */
struct recheck {
    struct topics *topics;
    struct subscriber *subscriber;
    struct session *session;
    const struct subscription_entry *subscription;
    struct work_budget *left;
};

/* Sends the difference for one topic. A value that does not fit follows in a new snapshot. */
static void recheck_topic(const struct recheck *recheck, const struct topic *topic)
{
    struct topics *topics = recheck->topics;
    struct subscriber *subscriber = recheck->subscriber;
    struct session *session = recheck->session;
    const struct subscription_entry *subscription = recheck->subscription;
    const struct history *history = history_at(topic);
    struct span path = topic_tree_path(topic);
    if (history == NULL ? !topic_tree_has_value(topic) : !history_exists(history))
        return;
    bool could_read = subscriber_state_could_read(subscriber, path);
    if (could_read == subscriber_state_may_read(topics, session, path) ||
        !subscriber_state_covers(subscriber, subscription, path, history, could_read) ||
        *subscriber_state_dropped(subscriber, topic->key) != NULL ||
        subscriber_state_has_another(topics, subscriber, subscription, path, subscription->number,
                                     could_read))
        return;
    if (history != NULL) {
        recheck_history(topics, subscriber, session, subscription, history, could_read);
        return;
    }
    subscriber->needs_resend =
        subscriber->needs_resend || (!could_read && !subscriber_state_has_space(session));
    if (!could_read && subscriber->needs_resend)
        return;
    if (could_read)
        send_revoked(topics, session, topic);
    else
        delivery_send_snapshot(topics, session, topic);
    recheck->left->topics--;
}

/* Rechecks the topics that a selector matches and, unless it is NULL, that belong to the scope. */
static void recheck_selected(const struct recheck *recheck, struct span selector,
                             const struct permission_scope *scope)
{
    const struct topic_tree *tree = &recheck->topics->tree;
    const struct topic *topic = topic_tree_next_selected(tree, selector, (struct span){0});
    for (; recheck->session->phase == SESSION_PHASE_OPEN && topic != NULL;
         topic = topic_tree_next_selected_after(tree, selector, topic)) {
        recheck->left->scans--;
        if (scope == NULL || permission_changes_is_in_scope(scope, topic_tree_path(topic)))
            recheck_topic(recheck, topic);
    }
}

static void recheck_scope(void *recheck, const struct permission_scope *scope)
{
    recheck_selected(recheck, scope->selector, scope);
}

void permission_recheck_run(struct topics *topics, struct subscriber *subscriber,
                            struct session *session, struct work_budget *left)
{
    /* Looking up a value costs about this fraction of scanning a topic. */
    enum { VALUES_PER_SCAN = 4 };
    struct recheck recheck = {
        .topics = topics, .subscriber = subscriber, .session = session, .left = left};
    const struct permissions *rules = sessions_permissions_of(topics->sessions, session);
    struct permission_set before = session->permissions; /* borrows the old values */
    before.claims = subscriber->past_permissions->claims;
    before.grants = subscriber->past_permissions->grants;
    const struct permission_change change = {.permissions = rules,
                                             .before = &before,
                                             .after = &session->permissions,
                                             .permission = PERMISSION_READ_TOPIC,
                                             .principal = session_table_principal(session)};
    enum permission_difference difference =
        permissions_compare(subscriber->past->permissions, subscriber->past_permissions,
                            change.permissions, change.after, change.permission);
    for (recheck.subscription = subscriber->first; recheck.subscription != NULL;
         recheck.subscription = recheck.subscription->next_of_session) {
        struct span selector = subscription_index_text(recheck.subscription);
        if (difference == PERMISSIONS_OTHER_RULES)
            recheck_selected(&recheck, selector, NULL);
        else if (difference == PERMISSIONS_OTHER_VALUES)
            left->scans -=
                (int64_t)(permission_changes_visit(&change, selector, recheck_scope, &recheck) /
                          VALUES_PER_SCAN);
    }
    for (uint32_t i = subscriber->needs_resend ? subscriber->subscriptions : 0; i > 0; i--)
        snapshot_delivery_restart(topics, subscriber, subscriber->first);
    permission_recheck_cancel(subscriber);
}
