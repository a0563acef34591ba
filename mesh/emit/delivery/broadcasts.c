/* broadcasts.c - the oldest message visits the subscriptions of a selector by rotating their list.
 * Unlike a cursor, that needs no repair when subscriptions are added or removed between slices.
 *
 * (B1) A recipient has had all messages up to its `broadcast` that are for it, and no later one.
 * (B2) Its subscriptions have not changed since any of the later ones arrived. */
#include "mesh/emit/delivery/broadcasts.h"

#include "mesh/emit/delivery/recipient.h"
#include "mesh/emit/routing/link_receiver.h"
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

/* Delivers the message once, at the highest level among the session's subscriptions.
 *   reached  one of those, which spares a lookup; may be NULL */
static void serve_recipient(struct emitter *emitter, struct broadcast *broadcast,
                            struct recipient *recipient, const struct emit_subscription *reached)
{
    int level = -1;
    if (recipient->broadcast >= broadcast->number)
        return;
    for (uint32_t i = 0; i < broadcast->selectors_count && level < broadcast->level; i++) {
        const struct emit_subscription *own =
            reached != NULL && reached->id == broadcast->selectors[i]
                ? reached
                : emit_subscription_of(emitter, recipient, broadcast->selectors[i]);
        if (own != NULL && own->level > level && !(own->is_addressed && broadcast->level > 0) &&
            !(own->skip_own && session_id_equal(recipient->session->id, broadcast->sender)) &&
            !(broadcast->is_stored && last_retained_covers(emitter, &broadcast->receipt, own)))
            level = own->level;
    }
    recipient->broadcast = broadcast->number;
    if (level >= 0)
        broadcast->deliver(emitter, broadcast, recipient,
                           emit_lower_level(broadcast->level, (uint8_t)level));
}

void broadcasts_deliver_pending(struct emitter *emitter, struct recipient *recipient)
{
    /* A follower has had the messages in batches, and an offline session has missed them. */
    bool is_due = recipient->broadcast < emitter->broadcasts.made &&
                  recipient->follower.groups == NULL && !recipient->is_unlisted;
    uint64_t position = recipient->inbox.next;
    for (struct broadcast *at = broadcast_at(emitter->broadcasts.pending.first);
         is_due && at != NULL; at = broadcast_at(at->link.next))
        serve_recipient(emitter, at, recipient, NULL);
    recipient->broadcast = emitter->broadcasts.made;
    if (recipient->inbox.next != position) /* or the caller's reply or value would overtake them */
        recipient_update(emitter);
}

static uint64_t ticket_of(const struct broadcast *broadcast)
{
    return broadcast->level > 0 ? UINT64_MAX - broadcast->number : broadcast->ticket;
}

/* Releases the acknowledgement, unless its sender is gone. */
static void acknowledge_broadcast(struct emitter *emitter, const struct broadcast *broadcast)
{
    struct emit_peer *peer = emit_peer_of(emitter, broadcast->origin);
    if (peer == NULL)
        return;
    if (peer != emitter->tables.peers)
        link_receiver_release(emitter, peer, ticket_of(broadcast), broadcast->ticket,
                              broadcast->dropped);
    struct list_node *at = peer == emitter->tables.peers ? peer->out.transfers.first : NULL;
    for (; at != NULL; at = at->next) {
        struct transfer *transfer = CONTAINER_OF(at, struct transfer, of_peer);
        if (transfer->ticket == ticket_of(broadcast)) {
            transfer->ticket = broadcast->ticket;
            transfer->dropped += broadcast->dropped;
            return;
        }
    }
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
    uint32_t cost = oldest->level > 0 ? BROADCASTS_INBOX_COST : 1;
    for (; selector != NULL && *left > 0 && budget > 0; --*left) {
        struct emit_subscription *next =
            CONTAINER_OF(selector->listed.first, struct emit_subscription, of_selector);
        list_remove(&selector->listed, &next->of_selector);
        list_append(&selector->listed, &next->of_selector);
        serve_recipient(emitter, oldest, next->recipient, next);
        budget -= cost < budget ? cost : budget;
    }
    if (*left == 0 && ++emitter->broadcasts.selector == oldest->selectors_count) {
        emitter->broadcasts.selector = 0;
        if (oldest->level > 0)
            acknowledge_broadcast(emitter, oldest);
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

uint64_t broadcasts_add(struct emitter *emitter, struct broadcast broadcast,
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
    return ticket_of(added);
}
