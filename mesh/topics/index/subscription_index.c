/* subscription_index.c - the subscriptions at the nodes of a selector trie.
 *
 * (N1) A session has at most one subscription per selector. */
#include "mesh/topics/index/subscription_index.h"

#include "mesh/base/require.h"
#include "mesh/base/slots.h"
#include "proto/path.h"
#include "proto/request.h"
#include "proto/selector.h"

struct span subscription_index_text(const struct subscription_entry *subscription)
{
    return span_of(subscription->text, subscription->bytes);
}

static bool has_subscriptions(const void *item)
{
    const struct subscription_node *node = item;
    return node->listed != NULL || node->groups.ready.followers != NULL ||
           node->groups.slow.followers != NULL;
}

bool subscription_index_init(struct subscription_index *index, struct memory *memory, uint64_t salt)
{
    *index = (struct subscription_index){.memory = memory};
    slots_init(&index->records, memory);
    hashmap_init(&index->by_owner, memory, MEMORY_SUBSCRIPTIONS, salt);
    return selector_trie_init(&index->trie, memory, MEMORY_SUBSCRIPTIONS, salt,
                              sizeof(struct subscription_node), has_subscriptions);
}

static struct hashmap_key owner_key(const struct subscription_node *node, uint32_t session)
{
    return (struct hashmap_key){.high = node->trie.number, .low = session};
}

struct subscription_entry *subscription_index_at(const struct subscription_index *index,
                                                 const struct subscription_node *node,
                                                 uint32_t session)
{
    uint32_t number = hashmap_get(&index->by_owner, owner_key(node, session));
    return number == HASHMAP_NONE ? NULL : slots_get(&index->records, number);
}

struct subscription_entry *subscription_index_find(const struct subscription_index *index,
                                                   uint32_t session, struct span selector)
{
    const struct subscription_node *node = selector_trie_find(&index->trie, selector);
    return node == NULL ? NULL : subscription_index_at(index, node, session);
}

static void link_to_node(struct subscription_entry *subscription)
{
    struct subscription_entry **list = &subscription->node->listed;
    subscription->previous_here = NULL;
    subscription->next_here = *list;
    if (*list != NULL)
        (*list)->previous_here = subscription;
    *list = subscription;
}

static void unlink_from_node(struct subscription_entry *subscription)
{
    struct subscription_entry **list = &subscription->node->listed;
    *(subscription->previous_here == NULL ? list : &subscription->previous_here->next_here) =
        subscription->next_here;
    if (subscription->next_here != NULL)
        subscription->next_here->previous_here = subscription->previous_here;
}

void subscription_index_follow(struct subscription_entry *subscription, struct send_queue *queue)
{
    struct subscription_node *node = subscription->node;
    if (queue == NULL) {
        fanout_unfollow(&subscription->follower);
        link_to_node(subscription);
        return;
    }
    unlink_from_node(subscription);
    fanout_follow(&node->groups, &subscription->follower, queue);
}

static struct subscription_entry *record_new(struct subscription_index *index, uint32_t session,
                                             struct span selector)
{
    size_t bytes = sizeof(struct subscription_entry) + selector.bytes;
    struct subscription_entry *subscription =
        memory_new(index->memory, MEMORY_SUBSCRIPTIONS, bytes);
    if (subscription == NULL)
        return NULL;
    if (!slots_add(&index->records, subscription, &subscription->number)) {
        memory_free(index->memory, MEMORY_SUBSCRIPTIONS, subscription, bytes);
        return NULL;
    }
    subscription->session = session;
    subscription->bytes = (uint16_t)selector.bytes;
    memcpy(subscription->text, selector.data, selector.bytes);
    return subscription;
}

static void record_free(struct subscription_index *index, struct subscription_entry *subscription)
{
    slots_remove(&index->records, subscription->number);
    memory_free(index->memory, MEMORY_SUBSCRIPTIONS, subscription,
                sizeof *subscription + subscription->bytes);
}

struct subscription_entry *subscription_index_add(struct subscription_index *index,
                                                  uint32_t session, struct span selector)
{
    require(selector.bytes > 0 && selector.bytes <= PATH_BYTES_MAX);
    struct subscription_node *node = selector_trie_get(&index->trie, selector);
    if (node == NULL)
        return NULL;
    struct hashmap_key key = owner_key(node, session);
    require(hashmap_get(&index->by_owner, key) == HASHMAP_NONE);
    struct subscription_entry *subscription = record_new(index, session, selector);
    if (subscription == NULL || !hashmap_put(&index->by_owner, key, subscription->number)) {
        if (subscription != NULL)
            record_free(index, subscription);
        selector_trie_prune(&index->trie, node);
        return NULL;
    }
    subscription->node = node;
    link_to_node(subscription);
    index->count++;
    return subscription;
}

void subscription_index_remove(struct subscription_index *index,
                               struct subscription_entry *subscription)
{
    struct subscription_node *node = subscription->node;
    require(!subscription_index_follows(subscription));
    unlink_from_node(subscription);
    hashmap_remove(&index->by_owner, owner_key(node, subscription->session));
    record_free(index, subscription);
    index->count--;
    if (!has_subscriptions(node))
        list_remove(&index->orphaned, &node->in_orphaned);
    selector_trie_prune(&index->trie, node);
}

struct subscription_node *subscription_index_of_path(struct subscription_index *index,
                                                     struct span path)
{
    return selector_trie_match(&index->trie, path, false);
}

void subscription_index_set_waitlist(struct subscription_entry *subscription, struct list *waitlist)
{
    subscription->node->waiting += waitlist != NULL;
    subscription->node->waiting -= subscription->waitlist != NULL;
    if (subscription->waitlist != NULL)
        list_remove(subscription->waitlist, &subscription->in_waitlist);
    subscription->waitlist = waitlist;
    if (waitlist != NULL)
        list_append(waitlist, &subscription->in_waitlist);
}

void subscription_index_move_waitlist(struct list *from, struct list *to)
{
    while (from->first != NULL)
        subscription_index_set_waitlist(
            CONTAINER_OF(from->first, struct subscription_entry, in_waitlist), to);
}

void subscription_index_move_selector(struct subscription_node *node, struct list *waitlist)
{
    for (struct subscription_entry *at = node->listed; at != NULL; at = at->next_here)
        subscription_index_set_waitlist(at, waitlist);
    for (const struct follower *at = node->groups.ready.followers; at != NULL; at = at->next)
        subscription_index_set_waitlist(subscription_index_of_follower(at), waitlist);
    for (const struct follower *at = node->groups.slow.followers; at != NULL; at = at->next)
        subscription_index_set_waitlist(subscription_index_of_follower(at), waitlist);
}

void subscription_index_mark_orphaned(struct subscription_index *index, struct span path)
{
    struct subscription_node *node = subscription_index_of_path(index, path);
    for (; node != NULL; node = node->trie.next) {
        if (!list_has(&index->orphaned, &node->in_orphaned))
            list_append(&index->orphaned, &node->in_orphaned);
    }
}

void subscription_index_take_orphaned(struct subscription_index *index, struct list *waitlist)
{
    while (index->orphaned.first != NULL) {
        struct subscription_node *node =
            CONTAINER_OF(index->orphaned.first, struct subscription_node, in_orphaned);
        list_remove(&index->orphaned, &node->in_orphaned);
        subscription_index_move_selector(node, waitlist);
    }
}

void subscription_index_clear(struct subscription_index *index)
{
    struct subscription_entry *subscription;
    uint32_t number = 0;
    while ((subscription = slots_next(&index->records, &number)) != NULL)
        subscription_index_remove(index, subscription);
    selector_trie_clear(&index->trie);
    slots_clear(&index->records);
    hashmap_clear(&index->by_owner);
}

void subscription_index_check(const struct subscription_index *index)
{
    const struct subscription_node *node;
    struct hashset_cursor cursor = {0};
    uint32_t listed = 0;
    while ((node = hashset_next(&index->trie.nodes, &cursor)) != NULL) {
        require(node->trie.parent == NULL || has_subscriptions(node) || node->trie.literals > 0 ||
                node->trie.has_any || node->trie.has_rest);
        for (const struct subscription_entry *at = node->listed; at != NULL; at = at->next_here)
            listed += at->node == node;
    }
    const struct subscription_entry *subscription;
    for (uint32_t number = 0; (subscription = slots_next(&index->records, &number)) != NULL;)
        listed += subscription_index_follows(subscription);
    require(listed == index->count && index->records.count == index->count);
}
