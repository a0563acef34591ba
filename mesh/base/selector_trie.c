/* selector_trie.c - literal children are found by a hash of parent and segment.
 *
 * (T1) Every node except the root has children or is used. */
#include "mesh/base/selector_trie.h"

#include "proto/selector.h"

static struct trie_node *node_new(struct selector_trie *trie)
{
    struct trie_node *node =
        memory_new(trie->nodes.memory, trie->by_segment.kind, trie->node_bytes);
    if (node == NULL || slots_add(&trie->nodes, node, &node->number))
        return node;
    memory_free(trie->nodes.memory, trie->by_segment.kind, node, trie->node_bytes);
    return NULL;
}

static void node_free(struct selector_trie *trie, struct trie_node *node)
{
    slots_remove(&trie->nodes, node->number);
    memory_free(trie->nodes.memory, trie->by_segment.kind, node, trie->node_bytes);
}

bool selector_trie_init(struct selector_trie *trie, struct memory *memory, enum memory_kind kind,
                        uint64_t salt, size_t node_bytes, trie_is_used_fn *is_used)
{
    *trie = (struct selector_trie){.node_bytes = node_bytes, .is_used = is_used};
    slots_init(&trie->nodes, memory);
    hashmap_init_trusted(&trie->by_segment, memory, kind, salt);
    trie->root = node_new(trie);
    return trie->root != NULL;
}

void selector_trie_clear(struct selector_trie *trie)
{
    struct trie_node *node;
    for (uint32_t number = 0; (node = slots_next(&trie->nodes, &number)) != NULL;)
        node_free(trie, node);
    slots_clear(&trie->nodes);
    hashmap_clear(&trie->by_segment);
}

/* The digest has 128 salted bits, so different segments never share a key. */
static struct hashmap_key child_key(const struct trie_node *parent, struct hashmap_key digest)
{
    digest.high += parent->number;
    return digest;
}

static struct trie_node *find_literal(const struct selector_trie *trie,
                                      const struct trie_node *parent, struct hashmap_key digest)
{
    uint32_t number = hashmap_get(&trie->by_segment, child_key(parent, digest));
    return number == HASHMAP_NONE ? NULL : slots_get(&trie->nodes, number);
}

void *selector_trie_find(const struct selector_trie *trie, struct span selector)
{
    struct trie_node *node = trie->root;
    while (node != NULL && selector.bytes > 0) {
        struct span segment = selector_segment(&selector);
        node = selector_is_any(segment) ? node->any
               : selector_is_rest(segment)
                   ? node->rest
                   : find_literal(trie, node, hashmap_key_of_bytes(&trie->by_segment, segment));
    }
    return node;
}

void selector_trie_prune(struct selector_trie *trie, void *start)
{
    struct trie_node *node = start;
    while (node->parent != NULL && !trie->is_used(node) && node->literals == 0 &&
           node->any == NULL && node->rest == NULL) {
        struct trie_node *parent = node->parent;
        if (parent->any == node) {
            parent->any = NULL;
        } else if (parent->rest == node) {
            parent->rest = NULL;
        } else {
            hashmap_remove(&trie->by_segment, node->key);
            parent->literals--;
        }
        node_free(trie, node);
        node = parent;
    }
}

static struct trie_node *get_child(struct selector_trie *trie, struct trie_node *parent,
                                   struct span segment)
{
    struct trie_node **wildcard = selector_is_any(segment)    ? &parent->any
                                  : selector_is_rest(segment) ? &parent->rest
                                                              : NULL;
    struct hashmap_key digest = hashmap_key_of_bytes(&trie->by_segment, segment);
    struct trie_node *child = wildcard != NULL ? *wildcard : find_literal(trie, parent, digest);
    if (child != NULL || (child = node_new(trie)) == NULL)
        return child;
    child->parent = parent;
    if (wildcard != NULL)
        return *wildcard = child;
    child->key = child_key(parent, digest);
    if (!hashmap_put(&trie->by_segment, child->key, child->number)) {
        node_free(trie, child);
        return NULL;
    }
    parent->literals++;
    return child;
}

void *selector_trie_get(struct selector_trie *trie, struct span selector)
{
    struct trie_node *node = trie->root;
    while (selector.bytes > 0) {
        struct trie_node *child = get_child(trie, node, selector_segment(&selector));
        if (child == NULL) {
            selector_trie_prune(trie, node);
            return NULL;
        }
        node = child;
    }
    return node;
}

static void push_node(struct trie_node **list, struct trie_node *node)
{
    if (node == NULL)
        return;
    node->next = *list;
    *list = node;
}

/* Returns the children of the front that match the segment, and adds the selectors that end in two
 * stars to *found. */
static struct trie_node *advance_front(const struct selector_trie *trie,
                                       const struct trie_node *front, struct span segment,
                                       bool hides_dollar, struct trie_node **found)
{
    struct trie_node *next = NULL;
    struct hashmap_key digest = {0};
    bool has_digest = false;
    for (; front != NULL; front = front->next) {
        if (front->parent != NULL || segment.data[0] != '$' || !hides_dollar) {
            push_node(found, front->rest);
            push_node(&next, front->any);
        }
        if (front->literals == 0)
            continue;
        if (!has_digest)
            digest = hashmap_key_of_bytes(&trie->by_segment, segment);
        has_digest = true;
        push_node(&next, find_literal(trie, front, digest));
    }
    return next;
}

void *selector_trie_match(struct selector_trie *trie, struct span path, bool hides_dollar)
{
    struct trie_node *found = NULL, *front = trie->root;
    while (path.bytes > 0 && front != NULL)
        front = advance_front(trie, front, selector_segment(&path), hides_dollar, &found);
    while (front != NULL) {
        struct trie_node *node = front;
        front = node->next;
        push_node(&found, node->rest);
        if (trie->is_used(node))
            push_node(&found, node);
    }
    return found;
}
