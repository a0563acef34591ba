/* interest_index.c - the interests and groups at the nodes of a selector trie.
 *
 * (I1) A group exists exactly while it has a member. */
#include "mesh/emit/interest_index.h"

#include "proto/emit_node.h"
#include "proto/path.h"
#include "proto/selector.h"

static struct memory *memory_of(const struct interest_index *index)
{
    return &index->context->memory;
}

static bool has_entries(const void *item)
{
    const struct selector_node *node = item;
    return node->local != NULL || node->interests.count > 0 || node->groups.count > 0;
}

bool interest_index_init(struct interest_index *index, struct context *context)
{
    *index = (struct interest_index){.context = context};
    slots_init(&index->groups, &context->memory);
    uint64_t salt = random_u64(&context->random);
    hashmap_init(&index->by_group, &context->memory, MEMORY_DIRECTORY, salt);
    return selector_trie_init(&index->trie, &context->memory, MEMORY_DIRECTORY, salt,
                              sizeof(struct selector_node), has_entries);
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
    for (uint32_t number = 0; (node = slots_next(&index->trie.nodes, &number)) != NULL;) {
        require(node->local == NULL);
        free_interests(index, &node->interests);
    }
    selector_trie_clear(&index->trie);
    slots_clear(&index->groups);
    hashmap_clear(&index->by_group);
}

uint64_t interest_index_id(struct span group, struct span selector)
{
    uint64_t salt = group.bytes == 0 ? 0 : hashmap_digest(0, group).low | 1;
    return hashmap_digest(salt, selector).low | 1;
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
    struct span key = handler_index_path(handler);
    if (handler->kind == OWNERSHIP_KIND_NODE_INTEREST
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
    struct selector_node *node = selector_trie_get(&index->trie, selector);
    if (node == NULL)
        return false;
    struct interest *added = memory_new(memory_of(index), MEMORY_DIRECTORY, sizeof *added);
    struct interest_group *group = added == NULL || name.bytes == 0
                                       ? NULL
                                       : get_group(index, node, interest_index_id(name, selector));
    if (added == NULL || (name.bytes > 0 && (group == NULL || group->node != node))) {
        memory_free(memory_of(index), MEMORY_DIRECTORY, added, sizeof *added);
        selector_trie_prune(&index->trie, node);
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
    selector_trie_prune(&index->trie, node);
}

struct selector_node *interest_index_match(struct interest_index *index, struct span path)
{
    return selector_trie_match(&index->trie, path, true);
}

bool interest_index_is_hidden(struct span selector, struct span path)
{
    return path.data[0] == '$' && selector.data[0] != '$';
}
