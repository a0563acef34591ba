/* broadcasts.c - the oldest message visits the subscriptions of a selector by rotating their list.
 * Unlike a cursor, that needs no repair when subscriptions are added or removed between slices.
 *
 * (B1) A recipient has had all messages up to its `broadcast` that are for it, and no later one.
 * (B2) Its subscriptions have not changed since any of the later ones arrived. */
#include "mesh/emit/broadcasts.h"

#include "mesh/queue/outbox.h"

enum { PENDING_MAX = 64, PENDING_BYTES_MAX = 16 * 1024 * 1024 };

static struct broadcast *broadcast_at(struct list_node *node)
{
    return LIST_ITEM(node, struct broadcast, link);
}

static void free_broadcast(struct emitter *emitter, struct broadcast *broadcast)
{
    list_remove(&emitter->broadcasts.pending, &broadcast->link);
    emitter->broadcasts.bytes -= broadcast->message->bytes;
    conflation_unshare(emitter->env.context->outbox, &broadcast->shared);
    emit_message_release(&emitter->store.pool, broadcast->message);
    emit_message_pool_release(&emitter->store.pool, broadcast->selectors);
    emit_message_pool_release(&emitter->store.pool, broadcast);
}

void broadcasts_clear(struct emitter *emitter)
{
    struct broadcast *oldest;
    while ((oldest = broadcast_at(emitter->broadcasts.pending.first)) != NULL)
        free_broadcast(emitter, oldest);
}

static void serve_subscription(struct emitter *emitter, struct broadcast *broadcast,
                               const struct emit_subscription *subscription)
{
    struct recipient *recipient = subscription->recipient;
    if (recipient->broadcast >= broadcast->number ||
        (subscription->skip_own && session_id_equal(recipient->session->id, broadcast->sender)) ||
        (broadcast->is_stored && last_retained_covers(emitter, &broadcast->receipt, subscription)))
        return;
    recipient->broadcast = broadcast->number;
    broadcast->deliver(emitter, broadcast, recipient);
}

void broadcasts_deliver_pending(struct emitter *emitter, struct recipient *recipient)
{
    /* A follower has had the messages in batches, and an offline session has missed them. */
    bool is_due = recipient->broadcast < emitter->broadcasts.made &&
                  recipient->follower.groups == NULL && !recipient->is_unlisted;
    for (struct broadcast *at = broadcast_at(emitter->broadcasts.pending.first);
         is_due && at != NULL; at = broadcast_at(at->link.next)) {
        for (uint32_t i = 0; i < at->selectors_count && recipient->broadcast < at->number; i++) {
            const struct emit_subscription *subscription =
                emit_subscription_of(emitter, recipient, at->selectors[i]);
            if (subscription != NULL)
                serve_subscription(emitter, at, subscription);
        }
    }
    recipient->broadcast = emitter->broadcasts.made;
}

/* Returns the selector that the oldest message has reached; NULL if it no longer exists. */
static struct local_selector *find_selector(struct emitter *emitter, const struct broadcast *oldest)
{
    uint64_t id = oldest->selectors[emitter->broadcasts.selector];
    const struct selector_node *node =
        interest_index_match(&emitter->index, emit_message_path(oldest->message));
    while (node != NULL && (node->local == NULL || node->local->id != id))
        node = node->trie.next;
    return node == NULL ? NULL : node->local;
}

/* Continues the oldest message at one selector. Returns what remains of the budget. */
static uint32_t advance_oldest(struct emitter *emitter, uint32_t budget)
{
    struct broadcast *oldest =
        CONTAINER_OF(emitter->broadcasts.pending.first, struct broadcast, link);
    struct local_selector *selector = find_selector(emitter, oldest);
    uint32_t *left = &emitter->broadcasts.left;
    uint32_t listed = selector == NULL ? 0 : selector->listed.count;
    if (*left == 0 || *left > listed)
        *left = listed;
    for (; selector != NULL && *left > 0 && budget > 0; --*left, budget--) {
        struct list_node *next = selector->listed.first;
        list_remove(&selector->listed, next);
        list_append(&selector->listed, next);
        serve_subscription(emitter, oldest,
                           CONTAINER_OF(next, struct emit_subscription, of_selector));
    }
    if (*left == 0 && ++emitter->broadcasts.selector == oldest->selectors_count) {
        emitter->broadcasts.selector = 0;
        free_broadcast(emitter, oldest);
    }
    return budget;
}

static void deliver_slice(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    uint32_t budget = broadcasts_slice(emitter);
    while (budget > 0 && emitter->broadcasts.pending.first != NULL)
        budget = advance_oldest(emitter, budget);
    if (emitter->broadcasts.pending.first != NULL)
        emit_wake_in(emitter, EMIT_TIMER_BROADCASTS, deliver_slice, 0);
}

static void list_selectors(struct emitter *emitter, struct broadcast *broadcast,
                           const struct selector_node *matches)
{
    size_t matched = 0;
    for (const struct selector_node *node = matches; node != NULL; node = node->trie.next)
        matched++;
    broadcast->selectors = emit_message_pool_take(&emitter->store.pool, matched * sizeof(uint64_t));
    for (const struct selector_node *node = matches; node != NULL; node = node->trie.next) {
        if (node->local != NULL && broadcasts_is_large(emitter, node->local))
            broadcast->selectors[broadcast->selectors_count++] = node->local->id;
    }
    require(broadcast->selectors_count > 0);
}

void broadcasts_add(struct emitter *emitter, struct broadcast broadcast,
                    const struct selector_node *matches, struct recipient *served)
{
    struct list *pending = &emitter->broadcasts.pending;
    struct broadcast *added = emit_message_pool_take(&emitter->store.pool, sizeof *added);
    *added = broadcast;
    added->number = ++emitter->broadcasts.made;
    list_selectors(emitter, added, matches);
    for (; served != NULL; served = served->next)
        served->broadcast = added->number;
    while (pending->count >= PENDING_MAX || emitter->broadcasts.bytes > PENDING_BYTES_MAX)
        (void)advance_oldest(emitter, UINT32_MAX);
    /* Matching another path has overwritten the links of the caller's matches. */
    (void)interest_index_match(&emitter->index, emit_message_path(added->message));
    list_append(pending, &added->link);
    emitter->broadcasts.bytes += added->message->bytes;
    emit_wake_in(emitter, EMIT_TIMER_BROADCASTS, deliver_slice, 0);
}
