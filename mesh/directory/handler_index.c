/* handler_index.c - a lookup walks up from the path with one hash per level, so its cost depends on
 * the path's depth and not on the number of registrations. Ordered listings are rare, so new paths
 * wait in a separate list that is sorted and merged on demand.
 *
 * (H1) a path exists exactly while it has a registration
 * (H2) the registrations of a path ascend by node, shard and session
 * (H3) those of a session are found from by_session, even if two shards have it */
#include "mesh/directory/handler_index.h"

#include "mesh/base/require.h"
#include "mesh/base/slots.h"
#include "mesh/directory/directory_shard.h"
#include "proto/path.h"

enum { RUNS = 32 }; /* run i holds 2^i paths: more than there can be */

static bool is_interest(uint8_t kind)
{
    return kind == OWNERSHIP_KIND_NODE_INTEREST || kind == OWNERSHIP_KIND_SESSION_INTEREST;
}

static bool has_path_record(uint8_t kind)
{
    return !is_interest(kind) && kind != OWNERSHIP_KIND_ROOM && kind != OWNERSHIP_KIND_NAME;
}

static struct span text_of(const struct handler_path *path)
{
    return span_of(path->text, path->bytes);
}

static void push_path(struct handler_path **list, struct handler_path *path)
{
    path->previous = NULL;
    path->next = *list;
    if (*list != NULL)
        (*list)->previous = path;
    *list = path;
}

static void unlist_path(struct handler_path **list, struct handler_path *path)
{
    *(path->previous == NULL ? list : &path->previous->next) = path->next;
    if (path->next != NULL)
        path->next->previous = path->previous;
}

static bool is_before(const struct handler_path *a, const struct handler_path *b)
{
    return handler_index_compare_paths(a->kind, text_of(a), b->kind, text_of(b)) < 0;
}

/* Merges two sorted lists, along `next` only. */
static struct handler_path *merge_paths(struct handler_path *a, struct handler_path *b)
{
    struct handler_path *first = NULL;
    struct handler_path **end = &first;
    while (a != NULL && b != NULL) {
        struct handler_path **lower = is_before(a, b) ? &a : &b;
        *end = *lower;
        *lower = (*lower)->next;
        end = &(*end)->next;
    }
    *end = a != NULL ? a : b;
    return first;
}

/* Sorts a list by merging from the bottom: run i is empty or holds 2^i paths, like the bits of a
 * counter. */
static struct handler_path *sort_paths(struct handler_path *list)
{
    struct handler_path *runs[RUNS] = {0};
    while (list != NULL) {
        struct handler_path *run = list;
        list = list->next;
        run->next = NULL;
        int i = 0;
        for (; i < RUNS - 1 && runs[i] != NULL; i++) {
            run = merge_paths(runs[i], run);
            runs[i] = NULL;
        }
        runs[i] = run;
    }
    struct handler_path *sorted = NULL;
    for (int i = 0; i < RUNS; i++)
        sorted = merge_paths(sorted, runs[i]);
    return sorted;
}

static void merge_unordered(struct handler_path **ordered, struct handler_path **unordered)
{
    if (*unordered == NULL)
        return;
    *ordered = merge_paths(*ordered, sort_paths(*unordered));
    *unordered = NULL;
    struct handler_path *previous = NULL;
    for (struct handler_path *path = *ordered; path != NULL; path = path->next) {
        path->previous = previous;
        path->is_ordered = true;
        previous = path;
    }
}

static uint32_t hash_session(const struct hashset *set, struct session_id session)
{
    return hashmap_spread(set->salt, (struct hashmap_key){session.instance, session.serial});
}

static uint32_t hash_name(const struct hashset *set, struct span path)
{
    return (uint32_t)hashmap_digest(set->salt, path).low;
}

static uint32_t hash_by_session(const struct hashset *set, struct hashset_link *link)
{
    return hash_session(set, CONTAINER_OF(link, struct handler, of_session)->session);
}

static uint32_t hash_by_name(const struct hashset *set, struct hashset_link *link)
{
    return hash_name(set, handler_index_path(CONTAINER_OF(link, struct handler, of_name.link)));
}

void handler_index_init(struct handler_index *handlers, struct memory *memory, uint64_t salt)
{
    *handlers = (struct handler_index){.memory = memory};
    slots_init(&handlers->paths, memory);
    hashmap_init_trusted(&handlers->by_path, memory, MEMORY_DIRECTORY, salt);
    hashset_init(&handlers->by_session, memory, MEMORY_DIRECTORY, ~salt, hash_by_session);
    hashset_init_doubly_linked(&handlers->by_name, memory, MEMORY_DIRECTORY, salt, hash_by_name);
}

void handler_index_clear(struct handler_index *handlers)
{
    require(handlers->by_session.count == 0 && handlers->paths.count == 0);
    slots_clear(&handlers->paths);
    hashmap_clear(&handlers->by_path);
    hashset_clear(&handlers->by_session);
    hashset_clear(&handlers->by_name);
}

struct directory_entry handler_index_entry(const struct handler *handler)
{
    return (struct directory_entry){.type = OWNERSHIP_HANDLER_REGISTERED,
                                    .handler_kind = handler->kind,
                                    .path = handler_index_path(handler),
                                    .session = handler->session,
                                    .value = handler_index_value(handler)};
}

int handler_index_compare_paths(uint8_t kind_a, struct span path_a, uint8_t kind_b,
                                struct span path_b)
{
    if (kind_a != kind_b)
        return kind_a < kind_b ? -1 : 1;
    return span_compare(path_a, path_b);
}

/* Returns the key of kind and path. Different kinds may share a key, because paths are compared
 * after the lookup. */
static struct hashmap_key key_of(const struct handler_index *handlers, uint8_t kind,
                                 struct span path)
{
    struct hashmap_key key = hashmap_key_of_bytes(&handlers->by_path, path);
    key.high ^= (uint64_t)kind << 56;
    return key;
}

static struct handler_path *first_of_key(const struct handler_index *handlers,
                                         struct hashmap_key key)
{
    uint32_t number = hashmap_get(&handlers->by_path, key);
    return number == HASHMAP_NONE ? NULL : slots_get(&handlers->paths, number);
}

static bool is_at(const struct handler_path *path, uint8_t kind, struct span text)
{
    return path->kind == kind && span_equal(text_of(path), text);
}

static struct handler_path *path_find(const struct handler_index *handlers, uint8_t kind,
                                      struct span text)
{
    struct handler_path *path = first_of_key(handlers, key_of(handlers, kind, text));
    while (path != NULL && !is_at(path, kind, text))
        path = path->next_of_key;
    return path;
}

const struct handler_path *handler_index_at(const struct handler_index *handlers, uint8_t kind,
                                            struct span path)
{
    require(has_path_record(kind));
    return path_find(handlers, kind, path);
}

const struct handler_path *handler_index_at_cached(struct handler_index *handlers, uint8_t kind,
                                                   struct span path)
{
    const struct handler_path *last = handlers->last_found;
    if (last != NULL && is_at(last, kind, path))
        return last;
    const struct handler_path *found = path_find(handlers, kind, path);
    if (found != NULL)
        handlers->last_found = found;
    return found;
}

static size_t ancestor_of(const struct handler_index *handlers, struct span path)
{
    return key_of(handlers, HANDLER_REQUEST, path).low % HANDLER_INDEX_ANCESTORS;
}

bool handler_index_is_leaf(const struct handler_index *handlers, struct span path)
{
    return handlers->below[ancestor_of(handlers, path)] == 0;
}

static void count_ancestors(struct handler_index *handlers, const struct handler_path *path,
                            int change)
{
    if (path->kind != HANDLER_REQUEST)
        return;
    for (struct span at = path_parent(text_of(path)); at.bytes > 0; at = path_parent(at))
        handlers->below[ancestor_of(handlers, at)] += (uint32_t)change;
}

static size_t path_record_bytes(size_t text_bytes)
{
    return sizeof(struct handler_path) + text_bytes;
}

static struct handler_path *path_add(struct handler_index *handlers, uint8_t kind, struct span text)
{
    size_t bytes = path_record_bytes(text.bytes);
    struct handler_path *path = memory_new(handlers->memory, MEMORY_DIRECTORY, bytes);
    if (path == NULL)
        return NULL;
    path->kind = kind;
    path->bytes = (uint32_t)text.bytes;
    memcpy(path->text, text.data, text.bytes);
    struct hashmap_key key = key_of(handlers, kind, text);
    path->next_of_key = first_of_key(handlers, key);
    bool is_numbered = slots_add(&handlers->paths, path, &path->number);
    if (is_numbered && hashmap_put(&handlers->by_path, key, path->number)) {
        push_path(&handlers->unordered, path);
        count_ancestors(handlers, path, 1);
        return path;
    }
    if (is_numbered)
        slots_remove(&handlers->paths, path->number);
    memory_free(handlers->memory, MEMORY_DIRECTORY, path, bytes);
    return NULL;
}

static void path_remove(struct handler_index *handlers, struct handler_path *path)
{
    struct hashmap_key key = key_of(handlers, path->kind, text_of(path));
    struct handler_path *first = first_of_key(handlers, key);
    require(first != NULL);
    if (first == path && path->next_of_key == NULL) {
        hashmap_remove(&handlers->by_path, key);
    } else if (first == path) {
        require(hashmap_put(&handlers->by_path, key, path->next_of_key->number)); /* no new key */
    } else {
        while (first->next_of_key != path)
            first = first->next_of_key;
        first->next_of_key = path->next_of_key;
    }
    unlist_path(path->is_ordered ? &handlers->ordered : &handlers->unordered, path);
    slots_remove(&handlers->paths, path->number);
    count_ancestors(handlers, path, -1);
    if (handlers->last_found == path)
        handlers->last_found = NULL;
    memory_free(handlers->memory, MEMORY_DIRECTORY, path->at, path->capacity * sizeof path->at[0]);
    memory_free(handlers->memory, MEMORY_DIRECTORY, path, path_record_bytes(path->bytes));
}

const struct handler_path *handler_index_in_order(struct handler_index *handlers)
{
    merge_unordered(&handlers->ordered, &handlers->unordered);
    return handlers->ordered;
}

/* Compares by node, then by shard (the older first), then by session. */
static bool handlers_is_before(const struct handler *handler, const struct directory_shard *shard,
                               struct session_id session)
{
    if (handler->shard != shard) {
        uint64_t a = handler->shard->writer;
        uint64_t b = shard->writer;
        return a != b ? a < b : handler->shard->creation_number < shard->creation_number;
    }
    if (handler->session.instance != session.instance)
        return handler->session.instance < session.instance;
    return handler->session.serial < session.serial;
}

/* Returns the index of the first registration that is not before these values. */
static uint32_t index_of(const struct handler_path *path, const struct directory_shard *shard,
                         struct session_id session)
{
    uint32_t low = 0;
    uint32_t high = path->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (handlers_is_before(path->at[middle], shard, session))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

uint32_t handler_index_range(const struct handler_path *path, const struct directory_shard *shard,
                             uint32_t *count)
{
    struct session_id last = {.instance = UINT64_MAX, .serial = UINT64_MAX};
    uint32_t first = index_of(path, shard, (struct session_id){0});
    uint32_t end = index_of(path, shard, last);
    bool has_last = end < path->count && path->at[end]->shard == shard;
    *count = end - first + (has_last ? 1 : 0);
    return first;
}

static struct handler *find_session(struct hashset_link *link, struct session_id session)
{
    for (; link != NULL; link = link->next) {
        struct handler *handler = CONTAINER_OF(link, struct handler, of_session);
        if (session_id_equal(handler->session, session))
            return handler;
    }
    return NULL;
}

struct handler *handler_index_first(const struct handler_index *handlers, struct session_id session)
{
    const struct hashset *set = &handlers->by_session;
    return find_session(hashset_chain(set, hash_session(set, session)), session);
}

struct handler *handler_index_next_of_session(const struct handler *handler)
{
    return find_session(handler->of_session.next, handler->session);
}

struct handler *handler_index_of_session(const struct handler_index *handlers,
                                         const struct directory_shard *shard,
                                         struct session_id session)
{
    struct handler *handler = handler_index_first(handlers, session);
    while (handler != NULL && handler->shard != shard)
        handler = handler_index_next_of_session(handler);
    return handler;
}

static const struct handler *find_name(struct hashset_link *link, struct span path)
{
    for (; link != NULL; link = link->next) {
        const struct handler *handler = CONTAINER_OF(link, struct handler, of_name.link);
        if (span_equal(handler_index_path(handler), path))
            return handler;
    }
    return NULL;
}

const struct handler *handler_index_first_name(const struct handler_index *handlers,
                                               struct span path)
{
    return find_name(hashset_chain(&handlers->by_name, hash_name(&handlers->by_name, path)), path);
}

const struct handler *handler_index_next_name(const struct handler *handler)
{
    return find_name(handler->of_name.link.next, handler_index_path(handler));
}

/* Compares in the order of snapshots. */
static int compare_entry(const struct handler *handler, const struct directory_entry *entry)
{
    int order = handler_index_compare_paths(handler->kind, handler_index_path(handler),
                                            entry->handler_kind, entry->path);
    const struct session_id *a = &handler->session, *b = &entry->session;
    if (order != 0)
        return order;
    if (a->instance != b->instance)
        return a->instance < b->instance ? -1 : 1;
    return (a->serial > b->serial) - (a->serial < b->serial);
}

static bool is_below(const void *handler, const void *entry)
{
    return compare_entry(handler, entry) < 0;
}

static bool is_not_above(const void *handler, const void *entry)
{
    return compare_entry(handler, entry) <= 0;
}

struct handler *handler_index_find(const struct directory_shard *shard, uint8_t kind,
                                   struct span path, struct session_id session)
{
    const struct directory_entry key = {.handler_kind = kind, .path = path, .session = session};
    struct handler *handler =
        sorted_set_get(&shard->registered, sorted_set_seek(&shard->registered, is_below, &key));
    return handler != NULL && compare_entry(handler, &key) == 0 ? handler : NULL;
}

struct sorted_position handler_index_after(const struct directory_shard *shard,
                                           const struct directory_entry *entry)
{
    return sorted_set_seek(&shard->registered, is_not_above, entry);
}

static struct sorted_position position_of(const struct handler *handler)
{
    const struct sorted_set *set = &handler->shard->registered;
    const struct directory_entry key = handler_index_entry(handler);
    struct sorted_position at = sorted_set_seek(set, is_below, &key);
    while (sorted_set_get(set, at) != handler)
        at = sorted_set_next(set, at); /* past a newer value of the same key */
    return at;
}

struct handler *handler_index_first_of_shard(const struct directory_shard *shard)
{
    return sorted_set_get(&shard->registered, (struct sorted_position){0});
}

struct handler *handler_index_next_of_shard(const struct handler *handler)
{
    const struct sorted_set *set = &handler->shard->registered;
    return sorted_set_get(set, sorted_set_next(set, position_of(handler)));
}

/* Adds the registration to those of its path. Returns false if out of memory. */
static bool link_at_path(struct handler_index *handlers, struct handler *handler)
{
    if (handler->kind == OWNERSHIP_KIND_NAME)
        return hashset_add(&handlers->by_name, &handler->of_name.link);
    if (!has_path_record(handler->kind))
        return true;
    struct handler_path *path = path_find(handlers, handler->kind, handler_index_path(handler));
    if (path == NULL)
        path = path_add(handlers, handler->kind, handler_index_path(handler));
    if (path == NULL || !MEMORY_GROW(handlers->memory, MEMORY_DIRECTORY, path->at, path->count,
                                     &path->capacity, 1)) {
        if (path != NULL && path->count == 0)
            path_remove(handlers, path);
        return false;
    }
    uint32_t index = index_of(path, handler->shard, handler->session);
    memmove(path->at + index + 1, path->at + index, (path->count - index) * sizeof path->at[0]);
    path->at[index] = handler;
    path->count++;
    return true;
}

static void unlink_from_path(struct handler_index *handlers, struct handler *handler)
{
    if (handler->kind == OWNERSHIP_KIND_NAME)
        hashset_remove(&handlers->by_name, &handler->of_name.link);
    if (!has_path_record(handler->kind))
        return;
    struct handler_path *path = path_find(handlers, handler->kind, handler_index_path(handler));
    require(path != NULL);
    uint32_t index = index_of(path, handler->shard, handler->session);
    while (path->at[index] != handler)
        index++; /* an older value of the same key is beside it until it is removed */
    path->count--;
    memmove(path->at + index, path->at + index + 1, (path->count - index) * sizeof path->at[0]);
    if (path->count == 0)
        path_remove(handlers, path);
}

static bool link_at_shard(struct handler_index *handlers, struct handler *handler,
                          struct directory_shard *shard)
{
    const struct directory_entry key = handler_index_entry(handler);
    return sorted_set_insert(&shard->registered, handlers->memory,
                             sorted_set_seek(&shard->registered, is_below, &key), handler);
}

static void unlink_from_shard(struct handler_index *handlers, const struct handler *handler)
{
    struct directory_shard *shard = handler->shard;
    if (shard->swept == handler)
        shard->swept = handler_index_next_of_shard(handler);
    sorted_set_remove(&shard->registered, handlers->memory, position_of(handler));
}

/* Adds a registration to all its indexes, or without memory to none. */
static bool link_handler(struct handler_index *handlers, struct handler *handler)
{
    if (!link_at_shard(handlers, handler, handler->shard))
        return false;
    if (link_at_path(handlers, handler)) {
        if (is_interest(handler->kind) || hashset_add(&handlers->by_session, &handler->of_session))
            return true;
        unlink_from_path(handlers, handler);
    }
    unlink_from_shard(handlers, handler);
    return false;
}

static size_t record_bytes(size_t data_bytes)
{
    size_t bytes = offsetof(struct handler, data) + data_bytes;
    return bytes > sizeof(struct handler) ? bytes : sizeof(struct handler);
}

static enum memory_kind memory_kind_of(uint8_t kind)
{
    return is_interest(kind) ? MEMORY_SUBSCRIPTIONS : MEMORY_DIRECTORY;
}

static bool is_moving(uint8_t kind)
{
    return kind > OWNERSHIP_KIND_MOVING && kind <= OWNERSHIP_KIND_RETURNED;
}

struct handler *handler_index_add(struct handler_index *handlers, struct directory_shard *shard,
                                  const struct directory_entry *entry)
{
    size_t bytes = record_bytes(entry->path.bytes + entry->value.bytes);
    struct handler *handler =
        memory_new(handlers->memory, memory_kind_of(entry->handler_kind), bytes);
    if (handler == NULL)
        return NULL;
    handler->shard = shard;
    handler->session = entry->session;
    handler->kind = entry->handler_kind;
    handler->path_bytes = (uint16_t)entry->path.bytes;
    handler->value_bytes = (uint16_t)entry->value.bytes;
    memcpy(handler->data, entry->path.data, entry->path.bytes);
    if (entry->value.bytes > 0)
        memcpy(handler->data + entry->path.bytes, entry->value.data, entry->value.bytes);
    if (!link_handler(handlers, handler)) {
        memory_free(handlers->memory, memory_kind_of(handler->kind), handler, bytes);
        return NULL;
    }
    handlers->listeners_changes += handler->kind == OWNERSHIP_KIND_LISTENER;
    handlers->handler_changes += is_moving(handler->kind);
    handlers->moving += is_moving(handler->kind);
    if (handler->kind <= HANDLER_MISSING_TOPIC)
        handler->number = ++handlers->handler_changes;
    return handler;
}

void handler_index_remove(struct handler_index *handlers, struct handler *handler)
{
    handlers->listeners_changes += handler->kind == OWNERSHIP_KIND_LISTENER;
    handlers->handler_changes += is_moving(handler->kind);
    handlers->moving -= is_moving(handler->kind);
    if (!is_interest(handler->kind))
        hashset_remove(&handlers->by_session, &handler->of_session);
    else if (handler->interest != NULL && handlers->observer.removed != NULL)
        handlers->observer.removed(handlers->observer.self, handler->interest);
    unlink_from_path(handlers, handler);
    unlink_from_shard(handlers, handler);
    memory_free(handlers->memory, memory_kind_of(handler->kind), handler,
                record_bytes((size_t)handler->path_bytes + handler->value_bytes));
}

bool handler_index_move(struct handler_index *handlers, struct handler *handler,
                        struct directory_shard *shard)
{
    require(handler->kind == OWNERSHIP_KIND_ROOM);
    if (!link_at_shard(handlers, handler, shard))
        return false;
    unlink_from_shard(handlers, handler);
    handler->shard = shard;
    return true;
}
