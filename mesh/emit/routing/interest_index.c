/* interest_index.c - the interests and groups at the nodes of a selector trie.
 *
 * (I1) A group exists exactly while it has a member. */
#include "mesh/emit/routing/interest_index.h"

#include "proto/emit_node.h"
#include "proto/path.h"
#include "proto/selector.h"

struct offline_session {
    struct hashset_link link;
    struct session_id id;
    struct list memberships;
};

static void *new_record(const struct interest_index *index, size_t bytes)
{
    return memory_new(&index->context->memory, MEMORY_SUBSCRIPTIONS, bytes);
}

static void free_record(const struct interest_index *index, void *record, size_t bytes)
{
    memory_free(&index->context->memory, MEMORY_SUBSCRIPTIONS, record, bytes);
}

static size_t interest_bytes(bool is_member)
{
    return is_member ? sizeof(struct group_member) : sizeof(struct interest);
}

/* -- counts by shard -- */

static uint32_t find_shard(const struct shard_counts *counts, const struct directory_shard *shard)
{
    uint32_t at = 0;
    while (at < counts->count && counts->all[at].shard != shard)
        at++;
    return at;
}

static bool count_interest(const struct interest_index *index, struct shard_counts *counts,
                           const struct interest *interest)
{
    uint32_t at = find_shard(counts, interest->shard);
    if (at == counts->capacity) {
        uint32_t capacity = 2 * at + 2;
        struct shard_count *all =
            memory_resize(&index->context->memory, MEMORY_SUBSCRIPTIONS, counts->all,
                          at * sizeof *all, capacity * sizeof *all);
        if (all == NULL)
            return false;
        counts->all = all;
        counts->capacity = capacity;
    }
    if (at == counts->count)
        counts->all[counts->count++] = (struct shard_count){.shard = interest->shard};
    counts->all[at].interests++;
    return true;
}

static void uncount_interest(struct shard_counts *counts, const struct interest *interest)
{
    struct shard_count *found = &counts->all[find_shard(counts, interest->shard)];
    if (--found->interests == 0)
        *found = counts->all[--counts->count];
}

static void free_counts(const struct interest_index *index, const struct shard_counts *counts)
{
    free_record(index, counts->all, counts->capacity * sizeof *counts->all);
}

/* -- offline members -- */

static uint32_t hash_session(const struct hashset *set, struct session_id id)
{
    return hashmap_spread(set->salt, (struct hashmap_key){id.instance, id.serial});
}

static uint32_t hash_offline(const struct hashset *set, struct hashset_link *link)
{
    return hash_session(set, ((const struct offline_session *)link)->id);
}

static struct offline_session *find_offline(const struct interest_index *index,
                                            struct session_id id)
{
    struct hashset_link *link = hashset_chain(&index->offline, hash_session(&index->offline, id));
    while (link != NULL && !session_id_equal(((struct offline_session *)link)->id, id))
        link = link->next;
    return (struct offline_session *)link;
}

void interest_index_set_offline(struct interest_index *index, struct group_member *member)
{
    struct offline_session *session = find_offline(index, member->interest.session);
    if (session == NULL) {
        session = new_record(index, sizeof *session);
        if (session == NULL)
            return;
        session->id = member->interest.session;
        if (!hashset_add(&index->offline, &session->link)) {
            free_record(index, session, sizeof *session);
            return;
        }
    }
    member->offline = session;
    list_append(&session->memberships, &member->of_session);
    list_remove(&member->group->members, &member->interest.link);
    list_append(&member->group->offline, &member->interest.link);
}

static void restore_member(struct interest_index *index, struct group_member *member)
{
    struct offline_session *session = member->offline;
    require(session != NULL);
    member->offline = NULL;
    list_remove(&member->group->offline, &member->interest.link);
    list_append(&member->group->members, &member->interest.link);
    list_remove(&session->memberships, &member->of_session);
    if (session->memberships.count > 0)
        return;
    hashset_remove(&index->offline, &session->link);
    free_record(index, session, sizeof *session);
}

void interest_index_set_online(struct interest_index *index, struct session_id session)
{
    const struct offline_session *found;
    while ((found = find_offline(index, session)) != NULL)
        restore_member(index,
                       CONTAINER_OF(found->memberships.first, struct group_member, of_session));
}

/* -- the walk -- */

void interest_index_walk_add(struct interest_index *index, struct audience *audience)
{
    audience->cursor = interest_of(audience->interests.first);
    list_append(&index->walk, &audience->of_walk);
}

static void advance_cursor(struct interest_index *index, struct audience *audience)
{
    audience->cursor = interest_of(audience->cursor->link.next);
    if (audience->cursor == NULL)
        list_remove(&index->walk, &audience->of_walk);
}

const struct interest *interest_index_walk_next(struct interest_index *index)
{
    struct audience *audience = LIST_ITEM(index->walk.first, struct audience, of_walk);
    if (audience == NULL)
        return NULL;
    const struct interest *interest = audience->cursor;
    advance_cursor(index, audience);
    return interest;
}

/* -- the index -- */

static bool has_entries(const void *item)
{
    const struct selector_node *node = item;
    return node->local != NULL || node->sole != NULL || node->audience != NULL;
}

bool interest_index_init(struct interest_index *index, struct context *context)
{
    *index = (struct interest_index){.context = context};
    slots_init(&index->groups, &context->memory);
    uint64_t salt = random_u64(&context->random);
    hashmap_init(&index->by_group, &context->memory, MEMORY_SUBSCRIPTIONS, salt);
    hashset_init(&index->offline, &context->memory, MEMORY_SUBSCRIPTIONS, salt, hash_offline);
    return selector_trie_init(&index->trie, &context->memory, MEMORY_SUBSCRIPTIONS, salt,
                              sizeof(struct selector_node), has_entries);
}

static void free_interests(struct interest_index *index, struct list *list)
{
    struct interest *interest;
    while ((interest = interest_of(list->first)) != NULL) {
        list_remove(list, &interest->link);
        free_record(index, interest, interest_bytes(interest->is_member));
    }
}

static void free_group(struct interest_index *index, struct interest_group *group)
{
    list_remove(&group->node->audience->groups, &group->of_node);
    hashmap_remove(&index->by_group, (struct hashmap_key){.low = group->id});
    slots_remove(&index->groups, group->number);
    free_counts(index, &group->shards);
    free_record(index, group, sizeof *group);
}

static void free_audience(struct interest_index *index, struct selector_node *node)
{
    free_counts(index, &node->audience->shards);
    free_record(index, node->audience, sizeof *node->audience);
    node->audience = NULL;
}

void interest_index_clear(struct interest_index *index)
{
    struct selector_node *node;
    struct interest_group *group;
    if (index->context == NULL)
        return;
    for (uint32_t number = 0; (group = slots_next(&index->groups, &number)) != NULL;) {
        while (group->offline.first != NULL)
            restore_member(index, group_member_of(group->offline.first));
        free_interests(index, &group->members);
        free_group(index, group);
    }
    for (struct hashset_cursor at = {0}; (node = hashset_next(&index->trie.nodes, &at)) != NULL;) {
        require(node->local == NULL);
        free_record(index, node->sole, sizeof *node->sole);
        if (node->audience != NULL) {
            free_interests(index, &node->audience->interests);
            free_audience(index, node);
        }
    }
    hashset_clear(&index->offline);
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
    group = new_record(index, sizeof *group);
    if (group == NULL || !slots_add(&index->groups, group, &group->number)) {
        free_record(index, group, sizeof *group);
        return NULL;
    }
    require(hashmap_put(&index->by_group, (struct hashmap_key){.low = id}, group->number));
    group->id = id;
    group->node = node;
    list_append(&node->audience->groups, &group->of_node);
    return group;
}

static bool join_audience(struct interest_index *index, struct interest *interest)
{
    struct audience *audience = interest->node->audience;
    if (!count_interest(index, &audience->shards, interest))
        return false;
    list_append(&audience->interests, &interest->link);
    return true;
}

static bool reserve_audience(struct interest_index *index, struct selector_node *node)
{
    if (node->audience == NULL)
        node->audience = new_record(index, sizeof *node->audience);
    if (node->audience != NULL && node->sole != NULL) {
        if (join_audience(index, node->sole))
            node->sole = NULL;
        else
            free_audience(index, node);
    }
    return node->audience != NULL;
}

static bool join_group(struct interest_index *index, struct group_member *member, uint64_t id)
{
    struct interest_group *group = member->group = get_group(index, member->interest.node, id);
    if (group != NULL && count_interest(index, &group->shards, &member->interest)) {
        list_append(&group->members, &member->interest.link);
        return true;
    }
    if (group != NULL && group->shards.count == 0)
        free_group(index, group);
    return false;
}

static void leave_group(struct interest_index *index, struct group_member *member)
{
    if (member->offline != NULL)
        restore_member(index, member);
    list_remove(&member->group->members, &member->interest.link);
    uncount_interest(&member->group->shards, &member->interest);
    if (member->group->shards.count == 0)
        free_group(index, member->group);
}

/* Adds an interest to its node, or to a group there. Returns false without memory. */
static bool link_interest(struct interest_index *index, struct interest *interest, uint64_t group)
{
    struct selector_node *node = interest->node;
    if (group == 0 && node->sole == NULL && node->audience == NULL) {
        node->sole = interest;
        return true;
    }
    if (!reserve_audience(index, node))
        return false;
    return group == 0 ? join_audience(index, interest)
                      : join_group(index, group_member_of(&interest->link), group);
}

/* Frees what the node no longer needs, which may be all of it. */
static void shrink_node(struct interest_index *index, struct selector_node *node)
{
    const struct audience *audience = node->audience;
    if (audience != NULL && audience->interests.count <= 1 && audience->groups.count == 0 &&
        audience->cursor == NULL) {
        node->sole = interest_of(audience->interests.first);
        free_audience(index, node);
    }
    selector_trie_prune(&index->trie, node);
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
    uint64_t id = name.bytes == 0 ? 0 : interest_index_id(name, selector);
    const struct interest_group *group = id == 0 ? NULL : interest_index_group(index, id);
    bool is_id_taken = group != NULL && group->node != node; /* the later group receives nothing */
    struct interest *added = is_id_taken ? NULL : new_record(index, interest_bytes(id != 0));
    if (added != NULL)
        *added = (struct interest){.shard = handler->shard,
                                   .node = node,
                                   .session = value.session,
                                   .level = value.delivery,
                                   .is_durable = value.is_durable,
                                   .skip_own = value.skip_own,
                                   .is_busy = value.is_busy,
                                   .is_member = id != 0};
    if (added == NULL || !link_interest(index, added, id)) {
        free_record(index, added, interest_bytes(id != 0));
        shrink_node(index, node);
        return is_id_taken;
    }
    index->count++;
    *interest = added;
    return true;
}

void interest_index_remove(struct interest_index *index, struct interest *interest)
{
    struct selector_node *node = interest->node;
    struct audience *audience = node->audience;
    if (interest->is_member) {
        leave_group(index, group_member_of(&interest->link));
    } else if (audience == NULL) {
        node->sole = NULL;
    } else {
        if (audience->cursor == interest)
            advance_cursor(index, audience);
        list_remove(&audience->interests, &interest->link);
        uncount_interest(&audience->shards, interest);
    }
    free_record(index, interest, interest_bytes(interest->is_member));
    index->count--;
    shrink_node(index, node);
}

struct selector_node *interest_index_match(struct interest_index *index, struct span path)
{
    return selector_trie_match(&index->trie, path, true);
}

bool interest_index_is_hidden(struct span selector, struct span path)
{
    return path.data[0] == '$' && selector.data[0] != '$';
}
