/* interest_index.c - the trie. Literal children are found by a hash of parent and segment.
 *
 * (I1) Every node except the root has children, interests, groups or a local selector.
 * (I2) A group exists exactly while it has a member. */
#include "mesh/emit/interest_index.h"

#include "proto/emit_node.h"
#include "proto/path.h"
#include "proto/selector.h"

static struct memory *memory_of(const struct interest_index *index)
{
    return &index->context->memory;
}

static struct selector_node *node_new(struct interest_index *index, struct span segment)
{
    size_t bytes = sizeof(struct selector_node) + segment.bytes;
    struct selector_node *node = memory_new(memory_of(index), MEMORY_DIRECTORY, bytes);
    if (node == NULL)
        return NULL;
    if (!slots_add(&index->nodes, node, &node->number)) {
        memory_free(memory_of(index), MEMORY_DIRECTORY, node, bytes);
        return NULL;
    }
    node->bytes = (uint8_t)segment.bytes;
    if (segment.bytes > 0)
        memcpy(node->segment, segment.data, segment.bytes);
    return node;
}

static void node_free(struct interest_index *index, struct selector_node *node)
{
    slots_remove(&index->nodes, node->number);
    memory_free(memory_of(index), MEMORY_DIRECTORY, node, sizeof *node + node->bytes);
}

bool interest_index_init(struct interest_index *index, struct context *context)
{
    *index = (struct interest_index){.context = context};
    slots_init(&index->nodes, &context->memory);
    slots_init(&index->groups, &context->memory);
    uint64_t salt = random_u64(&context->random);
    hashmap_init_trusted(&index->by_segment, &context->memory, MEMORY_DIRECTORY, salt);
    hashmap_init(&index->by_group, &context->memory, MEMORY_DIRECTORY, salt);
    index->root = node_new(index, (struct span){0});
    return index->root != NULL;
}

static void free_interests(struct interest_index *index, struct list *list)
{
    struct interest *interest;
    while ((interest = interest_of(list->first)) != NULL) {
        list_remove(list, &interest->link);
        memory_free(memory_of(index), MEMORY_DIRECTORY, interest, sizeof *interest);
    }
}

void interest_index_clear(struct interest_index *index)
{
    struct selector_node *node;
    struct interest_group *group;
    if (index->context == NULL)
        return;
    for (uint32_t number = 0; (group = slots_next(&index->groups, &number)) != NULL;) {
        free_interests(index, &group->members);
        memory_free(memory_of(index), MEMORY_DIRECTORY, group, sizeof *group);
    }
    for (uint32_t number = 0; (node = slots_next(&index->nodes, &number)) != NULL;) {
        require(node->local == NULL);
        free_interests(index, &node->interests);
        node_free(index, node);
    }
    slots_clear(&index->nodes);
    slots_clear(&index->groups);
    hashmap_clear(&index->by_segment);
    hashmap_clear(&index->by_group);
}

uint64_t interest_index_id(struct span group, struct span selector)
{
    uint64_t salt = group.bytes == 0 ? 0 : hashmap_digest(0, group).low | 1;
    return hashmap_digest(salt, selector).low | 1;
}

/* The digest has 128 salted bits, so different segments never share a key. */
static struct hashmap_key child_key(const struct selector_node *parent, struct hashmap_key digest)
{
    digest.high += parent->number;
    return digest;
}

static struct selector_node *find_literal(const struct interest_index *index,
                                          const struct selector_node *parent,
                                          struct hashmap_key digest)
{
    uint32_t number = hashmap_get(&index->by_segment, child_key(parent, digest));
    return number == HASHMAP_NONE ? NULL : slots_get(&index->nodes, number);
}

static bool has_entries(const struct selector_node *node)
{
    return node->local != NULL || node->interests.count > 0 || node->groups.count > 0;
}

void interest_index_prune(struct interest_index *index, struct selector_node *node)
{
    while (node->parent != NULL && !has_entries(node) && node->literals == 0 && node->any == NULL &&
           node->rest == NULL) {
        struct selector_node *parent = node->parent;
        if (parent->any == node) {
            parent->any = NULL;
        } else if (parent->rest == node) {
            parent->rest = NULL;
        } else {
            struct span segment = span_of(node->segment, node->bytes);
            hashmap_remove(&index->by_segment,
                           child_key(parent, hashmap_key_of_bytes(&index->by_segment, segment)));
            parent->literals--;
        }
        node_free(index, node);
        node = parent;
    }
}

static struct selector_node *get_child(struct interest_index *index, struct selector_node *parent,
                                       struct span segment)
{
    struct selector_node **wildcard = selector_is_any(segment)    ? &parent->any
                                      : selector_is_rest(segment) ? &parent->rest
                                                                  : NULL;
    struct hashmap_key digest = hashmap_key_of_bytes(&index->by_segment, segment);
    struct selector_node *child =
        wildcard != NULL ? *wildcard : find_literal(index, parent, digest);
    if (child != NULL || (child = node_new(index, segment)) == NULL)
        return child;
    child->parent = parent;
    if (wildcard != NULL)
        return *wildcard = child;
    if (!hashmap_put(&index->by_segment, child_key(parent, digest), child->number)) {
        node_free(index, child);
        return NULL;
    }
    parent->literals++;
    return child;
}

struct selector_node *interest_index_node(struct interest_index *index, struct span selector)
{
    struct selector_node *node = index->root;
    while (selector.bytes > 0) {
        struct selector_node *child = get_child(index, node, selector_segment(&selector));
        if (child == NULL) {
            interest_index_prune(index, node);
            return NULL;
        }
        node = child;
    }
    return node;
}

struct interest_group *interest_index_group(const struct interest_index *index, uint64_t id)
{
    uint32_t number = hashmap_get(&index->by_group, (struct hashmap_key){.low = id});
    return number == HASHMAP_NONE ? NULL : slots_get(&index->groups, number);
}

static struct interest_group *get_group(struct interest_index *index, struct selector_node *node,
                                        uint64_t id)
{
    struct interest_group *group = interest_index_group(index, id);
    if (group != NULL || !hashmap_reserve(&index->by_group, index->by_group.count + 1))
        return group;
    group = memory_new(memory_of(index), MEMORY_DIRECTORY, sizeof *group);
    if (group == NULL || !slots_add(&index->groups, group, &group->number)) {
        memory_free(memory_of(index), MEMORY_DIRECTORY, group, sizeof *group);
        return NULL;
    }
    require(hashmap_put(&index->by_group, (struct hashmap_key){.low = id}, group->number));
    group->id = id;
    group->node = node;
    list_append(&node->groups, &group->of_node);
    return group;
}

/* Splits a registration. False: it is malformed, perhaps of a later version, or it is this node's
 * own node interest, for which the local selector stands. */
static bool decode_registration(const struct interest_index *index, const struct handler *handler,
                                struct session_interest *value, struct span *group,
                                struct span *selector)
{
    struct span key = handler_index_path(handler->path);
    if (handler->path->kind == OWNERSHIP_KIND_NODE_INTEREST
            ? handler->shard->writer == index->context->instance
            : schema_decode(&session_interest_schema, handler_index_value(handler), value) !=
                      ERROR_OK ||
                  value->group_bytes >= key.bytes || session_id_is_none(value->session))
        return false;
    *group = span_of(key.data, value->group_bytes);
    return selector_parse(span_of(key.data + group->bytes, key.bytes - group->bytes), selector) ==
           ERROR_OK;
}

bool interest_index_add(struct interest_index *index, const struct handler *handler,
                        struct interest **interest)
{
    struct session_interest value = {0};
    struct span name, selector;
    if (!decode_registration(index, handler, &value, &name, &selector))
        return true;
    struct selector_node *node = interest_index_node(index, selector);
    if (node == NULL)
        return false;
    struct interest *added = memory_new(memory_of(index), MEMORY_DIRECTORY, sizeof *added);
    struct interest_group *group = added == NULL || name.bytes == 0
                                       ? NULL
                                       : get_group(index, node, interest_index_id(name, selector));
    if (added == NULL || (name.bytes > 0 && (group == NULL || group->node != node))) {
        memory_free(memory_of(index), MEMORY_DIRECTORY, added, sizeof *added);
        interest_index_prune(index, node);
        return group != NULL; /* two groups with one id: the later one receives nothing */
    }
    *added = (struct interest){.shard = handler->shard,
                               .node = node,
                               .group = group,
                               .session = value.session,
                               .level = value.delivery,
                               .is_durable = value.is_durable,
                               .skip_own = value.skip_own};
    list_append(group != NULL ? &group->members : &node->interests, &added->link);
    index->count++;
    *interest = added;
    return true;
}

void interest_index_remove(struct interest_index *index, struct interest *interest)
{
    struct interest_group *group = interest->group;
    struct selector_node *node = interest->node;
    list_remove(group != NULL ? &group->members : &node->interests, &interest->link);
    memory_free(memory_of(index), MEMORY_DIRECTORY, interest, sizeof *interest);
    index->count--;
    if (group != NULL && group->members.count == 0) {
        list_remove(&node->groups, &group->of_node);
        hashmap_remove(&index->by_group, (struct hashmap_key){.low = group->id});
        slots_remove(&index->groups, group->number);
        memory_free(memory_of(index), MEMORY_DIRECTORY, group, sizeof *group);
    }
    interest_index_prune(index, node);
}

static void push_node(struct selector_node **list, struct selector_node *node)
{
    if (node == NULL)
        return;
    node->next = *list;
    *list = node;
}

/* Returns the children of the front that match the segment, and adds the selectors that end in two
 * stars to *found. */
static struct selector_node *advance_front(const struct interest_index *index,
                                           const struct selector_node *front, struct span segment,
                                           struct selector_node **found)
{
    struct selector_node *next = NULL;
    struct hashmap_key digest = {0};
    bool has_digest = false;
    for (; front != NULL; front = front->next) {
        if (front->parent != NULL || segment.data[0] != '$') {
            push_node(found, front->rest);
            push_node(&next, front->any);
        }
        if (front->literals == 0)
            continue;
        if (!has_digest)
            digest = hashmap_key_of_bytes(&index->by_segment, segment);
        has_digest = true;
        push_node(&next, find_literal(index, front, digest));
    }
    return next;
}

struct selector_node *interest_index_match(struct interest_index *index, struct span path)
{
    struct selector_node *found = NULL, *front = index->root;
    while (path.bytes > 0 && front != NULL)
        front = advance_front(index, front, selector_segment(&path), &found);
    while (front != NULL) {
        struct selector_node *node = front;
        front = node->next;
        push_node(&found, node->rest);
        if (has_entries(node))
            push_node(&found, node);
    }
    return found;
}

bool interest_index_is_hidden(struct span selector, struct span path)
{
    return path.data[0] == '$' && selector.data[0] != '$';
}
