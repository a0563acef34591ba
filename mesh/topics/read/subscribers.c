/* subscribers.c - subscribers_check verifies (U1), (U2) of snapshot_delivery.c and (V1) of
 * permission_recheck.c. */
#include "mesh/topics/read/subscribers.h"

#include "mesh/node/fixed_limits.h"
#include "mesh/topics/delivery/catch_up.h"
#include "mesh/topics/delivery/delivery.h"
#include "mesh/topics/read/permission_recheck.h"
#include "mesh/topics/read/snapshot_delivery.h"
#include "proto/kind.h"

/* Dropped topics per session; the list is searched linearly. */
enum { DROPPED_MAX = 1024 };

enum { SUBSCRIPTIONS_OF_NODE_MAX = 1 << 20 };

bool subscribers_init(struct topics *topics)
{
    struct memory *memory = &topics->context->memory;
    struct subscribers *all = memory_new(memory, MEMORY_TABLES, sizeof *all);
    topics->subscribers = all;
    if (all == NULL)
        return false;
    all->limits = (struct subscription_limits){.sessions = topics->sessions,
                                               .count_max = SUBSCRIPTIONS_OF_NODE_MAX};
    all->capacity = sessions_capacity(topics->sessions);
    all->list = memory_new(memory, MEMORY_TABLES, all->capacity * sizeof all->list[0]);
    all->past_sets = memory_new(memory, MEMORY_TABLES, all->capacity * sizeof all->past_sets[0]);
    snapshot_delivery_init(topics);
    catch_up_init(topics);
    permission_recheck_init(topics);
    return all->list != NULL && all->past_sets != NULL;
}

/* Frees the records of dropped topics that no longer exist. */
static void prune_dropped(struct topics *topics, struct subscriber *subscriber)
{
    struct dropped **at = &subscriber->dropped;
    while (*at != NULL) {
        if (!topic_tree_has_value(topic_tree_of_key(&topics->tree, (*at)->key)))
            subscriber_state_forget_dropped(topics, subscriber, at);
        else
            at = &(*at)->next;
    }
}

struct subscription_entry *subscribers_find(const struct topics *topics,
                                            const struct session *session, struct span selector)
{
    return subscription_index_find(&topics->subscriptions, session->slot, selector);
}

bool subscribers_has_topic(struct topics *topics, const struct subscription_entry *subscription,
                           struct topic_search *search)
{
    if (search->node == subscription->node)
        return search->is_found;
    *search = (struct topic_search){.node = subscription->node, .steps = search->steps};
    struct span selector = subscription_index_text(subscription);
    struct topic *next, *topic = topic_tree_first(&topics->tree, TOPIC_ENTRY_SET);
    uint32_t end = search->steps + TOPIC_SEARCH_STEPS_MAX;
    for (; topic != NULL && !search->is_found && search->steps++ < end; topic = next) {
        const struct history *history = history_at(topic);
        if (topic_tree_step_indexed(&topics->tree, selector, topic, &next))
            search->is_found =
                history == NULL ? topic_tree_has_value(topic) : history_exists(history);
    }
    if (topic != NULL && !search->is_found)
        fixed_limits_report(topics->context, FIXED_LIMIT_TOPIC_SEARCH, selector);
    return search->is_found;
}

static void remove_subscription(struct topics *topics, struct subscriber *subscriber,
                                struct subscription_entry *subscription)
{
    subscription_index_set_waitlist(subscription, NULL);
    subscriber_state_unfollow(subscriber);
    if (subscriber->in_snapshot == subscription)
        snapshot_delivery_stop(topics, subscriber);
    subscriber_state_unlink(subscriber, subscription);
    subscriber->subscriptions_bytes -= subscription->bytes;
    subscription_limits_remove(&topics->subscribers->limits,
                               sessions_at(topics->sessions, subscription->session),
                               subscription_index_text(subscription));
    subscription_index_remove(&topics->subscriptions, subscription);
    subscriber->subscriptions--;
    if (subscriber->first != NULL)
        return;
    while (subscriber->dropped != NULL)
        subscriber_state_forget_dropped(topics, subscriber, &subscriber->dropped);
    catch_up_forget_all(topics, subscriber);
    permission_recheck_cancel(subscriber);
    permissions_set_clear(&subscriber->permissions);
    subscriber->is_paused = false;
}

void subscribers_session_ended(struct topics *topics, struct session *session)
{
    struct subscriber *subscriber = subscriber_state_of(topics, session->slot);
    fanout_session_ended(&session->outbound);
    subscriber->wants_end = false;
    while (subscriber->first != NULL)
        remove_subscription(topics, subscriber, subscriber->first);
    catch_up_forget_all(topics, subscriber);
    subscriber->supports_missed = subscriber->wants_late = false;
}

void subscribers_clear(struct topics *topics)
{
    struct subscribers *all = topics->subscribers;
    struct memory *memory = &topics->context->memory;
    if (all == NULL)
        return;
    for (uint32_t i = 0; all->list != NULL && i < sessions_used(topics->sessions); i++) {
        while (all->list[i].first != NULL)
            remove_subscription(topics, &all->list[i], all->list[i].first);
        catch_up_forget_all(topics, &all->list[i]);
    }
    snapshot_delivery_clear(topics);
    catch_up_clear(topics);
    memory_free(memory, MEMORY_TABLES, all->list, all->capacity * sizeof all->list[0]);
    memory_free(memory, MEMORY_TABLES, all->past_sets, all->capacity * sizeof all->past_sets[0]);
    memory_free(memory, MEMORY_TABLES, all, sizeof *all);
    topics->subscribers = NULL;
}

/* Records how many past messages the client requests. */
static void set_last(struct topics *topics, struct subscriber *subscriber,
                     struct subscription_entry *subscription, uint32_t last)
{
    if (subscription->last == 0)
        subscription->subscribed_at = topics->subscribers->changes;
    if (last != 0)
        subscription->last = last;
    subscriber->supports_missed = subscriber->supports_missed || last != 0;
}

const char *subscribers_admit(const struct topics *topics, const struct session *session,
                              struct span selector)
{
    const struct subscriber *subscriber = subscriber_state_of(topics, session->slot);
    if (subscribers_find(topics, session, selector) != NULL)
        return NULL;
    return subscription_limits_admit(&topics->subscribers->limits, session, selector,
                                     subscriber->subscriptions, subscriber->subscriptions_bytes);
}

enum error subscribers_add(struct topics *topics, struct session *session, struct span selector,
                           uint32_t last)
{
    struct subscriber *subscriber = subscriber_state_of(topics, session->slot);
    struct subscription_entry *subscription =
        subscription_index_find(&topics->subscriptions, session->slot, selector);
    subscriber_state_unfollow(subscriber);
    if (subscription != NULL) {
        subscription->subscribe_seq = ++subscriber->subscribe_seq;
        set_last(topics, subscriber, subscription, last);
        snapshot_delivery_restart(topics, subscriber, subscription);
        return ERROR_OK;
    }
    if (!subscription_limits_add(&topics->subscribers->limits, session, selector))
        return ERROR_LIMIT_REACHED;
    subscription = subscription_index_add(&topics->subscriptions, session->slot, selector);
    if (subscription == NULL) {
        subscription_limits_remove(&topics->subscribers->limits, session, selector);
        return ERROR_LIMIT_REACHED;
    }
    if (subscriber->subscriptions++ == 0) {
        permissions_set_copy(&subscriber->permissions, &session->permissions);
        subscriber->generation = session->reloads % SESSIONS_GENERATIONS;
    }
    subscriber->subscriptions_bytes += subscription->bytes;
    subscription->subscribe_seq = ++subscriber->subscribe_seq;
    set_last(topics, subscriber, subscription, last);
    subscriber_state_link(subscriber, subscription);
    sessions_changed(topics->sessions, session, SESSION_CHANGED_RECORD);
    return ERROR_OK;
}

void subscribers_end_dropped(struct topics *topics)
{
    struct session *session = NULL;
    uint32_t key;
    while ((session = sessions_next_passed(topics->sessions, session)) != NULL) {
        catch_up_take_passed(topics, session);
        if (subscriber_state_of(topics, session->slot)->first != NULL)
            snapshot_delivery_begin(topics, session);
    }
    while ((session = catch_up_next_stalled(topics)) != NULL)
        snapshot_delivery_begin(topics, session);
    while (sessions_next_ended_subscription(topics->sessions, &session, &key)) {
        struct subscriber *subscriber = subscriber_state_of(topics, session->slot);
        const struct topic *topic = topic_tree_of_key(&topics->tree, key);
        struct dropped *dropped = NULL;
        if (topic == NULL || subscriber->first == NULL ||
            *subscriber_state_dropped(subscriber, key) != NULL)
            continue; /* the topic or the subscription has ended anyway */
        if (subscriber->dropped_count == DROPPED_MAX)
            prune_dropped(topics, subscriber);
        if (subscriber->dropped_count < DROPPED_MAX)
            dropped = memory_new(&topics->context->memory, MEMORY_TABLES, sizeof *dropped);
        if (dropped == NULL) {
            sessions_close(
                topics->sessions, session, CLOSE_REASON_QUEUE_LIMIT_REACHED,
                span_text("the session lost more topics to backpressure than a node can track"));
            continue;
        }
        struct topic_message message;
        subscriber_state_unfollow(subscriber);
        *dropped = (struct dropped){
            .next = subscriber->dropped, .key = key, .subscribe_seq = subscriber->subscribe_seq};
        subscriber->dropped = dropped;
        subscriber->dropped_count++;
        delivery_message_of_end(&message, topic, UNSUBSCRIBED_BACK_PRESSURE);
        delivery_send(topics, session, &message);
        delivery_message_clear(topics, &message);
    }
}

bool subscribers_remove(struct topics *topics, struct session *session, struct span selector)
{
    struct subscription_entry *subscription =
        subscription_index_find(&topics->subscriptions, session->slot, selector);
    if (subscription == NULL)
        return false;
    remove_subscription(topics, subscriber_state_of(topics, session->slot), subscription);
    subscriber_state_follow(topics, subscriber_state_of(topics, session->slot), session);
    sessions_changed(topics->sessions, session, SESSION_CHANGED_RECORD);
    return true;
}

void subscribers_send_ended(struct topics *topics, struct session *session, struct span selector)
{
    struct unsubscribed fields = {.selector = selector, .reason = UNSUBSCRIBED_REQUESTED};
    struct outgoing message = {
        .kind = KIND_UNSUBSCRIBED, .schema = &unsubscribed_schema, .fields = &fields};
    sessions_send(topics->sessions, session, &message);
}

void subscribers_check(const struct topics *topics)
{
    uint32_t subscriptions = 0;
    subscription_index_check(&topics->subscriptions);
    for (uint32_t i = 0; i < sessions_used(topics->sessions); i++) {
        const struct subscriber *subscriber = subscriber_state_of(topics, i);
        const struct subscription_entry *at = subscriber->first;
        bool has_pending = false;
        uint32_t count = 0, bytes = 0;
        for (; at != NULL; at = at->next_of_session, count++) {
            bytes += at->bytes;
            require(at->session == i);
            require((at->snapshot == SNAPSHOT_SENDING) == (at == subscriber->in_snapshot));
            require(has_pending || at->snapshot == SNAPSHOT_COMPLETE || at == subscriber->waiting);
            has_pending = has_pending || at->snapshot != SNAPSHOT_COMPLETE;
        }
        require(has_pending == (subscriber->waiting != NULL));
        require(count == subscriber->subscriptions && bytes == subscriber->subscriptions_bytes);
        require((subscriber->in_snapshot != NULL) == (subscriber->cursor != NULL));
        require(subscriber->is_queued || (!has_pending && subscriber->past == NULL));
        catch_up_check(topics, subscriber);
        subscriptions += count;
    }
    require(subscriptions == topics->subscriptions.count);
    const struct snapshot_delivery *delivery = &topics->subscribers->delivery;
    require((delivery->ready.first == NULL && delivery->full.first == NULL) ||
            timer_wheel_is_set(&delivery->deadline));
}
