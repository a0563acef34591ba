/* following.c - a follower receives every message of its selector in the same form. It has no other
 * subscription, because the batches of two selectors would lose the publisher's order. */
#include "mesh/emit/delivery/following.h"

#include "mesh/emit/delivery/broadcasts.h"
#include "mesh/emit/delivery/recipient.h"

/* A batch costs three allocations per pull, which is as much as this many single deliveries. */
enum { SUBSCRIBERS_MIN = 8 };

static struct emit_subscription *first_of(const struct recipient *recipient)
{
    require(recipient->subscriptions.first != NULL);
    return EMIT_ITEM(recipient->subscriptions.first, emit_subscription, of_recipient);
}

static bool may_follow(const struct emitter *emitter, const struct recipient *recipient)
{
    if (recipient->subscriptions.count != 1 || recipient->replay != NULL ||
        recipient->held.messages.count > 0 || recipient->skips_level_0 ||
        !recipient_is_listening(recipient))
        return false;
    const struct emit_subscription *subscription = first_of(recipient);
    const struct local_selector *selector = subscription->selector;
    return subscription->group_bytes == 0 && subscription->level == 0 && !subscription->skip_own &&
           selector->listed.count + selector->following.count >= SUBSCRIBERS_MIN &&
           permissions_cover_emitted(
               sessions_permissions_of(emitter->env.sessions, recipient->session),
               &recipient->session->permissions, emit_selector_text(selector));
}

void following_stop(struct emitter *emitter, struct recipient *recipient)
{
    broadcasts_catch_up(emitter, recipient);
    if (recipient->follower.groups == NULL)
        return;
    struct emit_subscription *subscription = first_of(recipient);
    struct local_selector *selector = subscription->selector;
    fanout_unfollow(&recipient->follower);
    list_remove(&selector->following, &subscription->of_selector);
    list_append(&selector->listed, &subscription->of_selector);
    if (selector->following.count > 0)
        return;
    memory_free(&emitter->env.context->memory, MEMORY_TABLES, selector->batches,
                sizeof *selector->batches);
    selector->batches = NULL;
}

/* An offline session receives messages only by address. Leaving it in `listed` would make each
 * level 0 message for a fleet visit all of its devices, however few are connected. */
static void set_unlisted(struct recipient *recipient, bool is_unlisted)
{
    struct list_node *at = recipient->subscriptions.first;
    if (is_unlisted == recipient->is_unlisted) /* only a new subscription can be out of place */
        at = is_unlisted ? recipient->subscriptions.last : NULL;
    recipient->is_unlisted = is_unlisted;
    for (; at != NULL; at = at->next) {
        struct emit_subscription *own = CONTAINER_OF(at, struct emit_subscription, of_recipient);
        if (own->group_bytes > 0 || !own->is_addressed)
            continue;
        list_remove(&own->selector->listed, &own->of_selector);
        if (!is_unlisted)
            list_append(&own->selector->listed, &own->of_selector);
    }
}

void following_update(struct emitter *emitter, struct recipient *recipient)
{
    bool is_offline = recipient->session->is_durable && !sessions_is_attached(recipient->session);
    broadcasts_catch_up(emitter, recipient);
    if (is_offline)
        following_stop(emitter, recipient);
    set_unlisted(recipient, is_offline);
    if (!may_follow(emitter, recipient)) {
        following_stop(emitter, recipient);
        return;
    }
    struct emit_subscription *subscription = first_of(recipient);
    struct local_selector *selector = subscription->selector;
    if (selector->batches == NULL)
        selector->batches =
            memory_new(&emitter->env.context->memory, MEMORY_TABLES, sizeof *selector->batches);
    if (selector->batches == NULL || recipient->follower.groups != NULL)
        return;
    list_remove(&selector->listed, &subscription->of_selector);
    list_append(&selector->following, &subscription->of_selector);
    fanout_follow(selector->batches, &recipient->follower, &recipient->session->outbound);
}
