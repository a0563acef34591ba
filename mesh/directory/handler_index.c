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

enum { RUNS = 32 }; /* run i holds 2^i paths: more than there can be */

void handler_index_path_order_insert(struct handler_path **list, struct handler_path *path)
{
    path->previous = NULL;
    path->next = *list;
    if (*list != NULL)
        (*list)->previous = path;
    *list = path;
}

void handler_index_path_order_remove(struct handler_path **list, struct handler_path *path)
{
    *(path->previous == NULL ? list : &path->previous->next) = path->next;
    if (path->next != NULL)
        path->next->previous = path->previous;
}

static bool is_before(const struct handler_path *a, const struct handler_path *b)
{
    return handler_index_compare_paths(a->kind, handler_index_path(a), b->kind,
                                       handler_index_path(b)) < 0;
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

void handler_index_path_order_merge(struct handler_path **ordered, struct handler_path **unordered)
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

void handler_index_init(struct handler_index *handlers, struct memory *memory, uint64_t salt)
{
    *handlers = (struct handler_index){.memory = memory};
    slots_init(&handlers->slots, memory);
    slots_init(&handlers->paths, memory);
    hashmap_init_trusted(&handlers->by_path, memory, MEMORY_DIRECTORY, salt);
    hashmap_init_trusted(&handlers->by_session, memory, MEMORY_DIRECTORY, ~salt);
}

void handler_index_clear(struct handler_index *handlers)
{
    require(handlers->slots.count == 0 && handlers->paths.count == 0);
    slots_clear(&handlers->slots);
    slots_clear(&handlers->paths);
    hashmap_clear(&handlers->by_path);
    hashmap_clear(&handlers->by_session);
}

struct span handler_index_path(const struct handler_path *path)
{
    return span_of(path->text, path->bytes);
}

struct span handler_index_value(const struct handler *handler)
{
    return span_of(handler->value, handler->value_bytes);
}

int handler_index_compare_paths(uint8_t kind_a, struct span path_a, uint8_t kind_b,
                                struct span path_b)
{
    if (kind_a != kind_b)
        return kind_a < kind_b ? -1 : 1;
    size_t bytes = path_a.bytes < path_b.bytes ? path_a.bytes : path_b.bytes;
    int order = bytes == 0 ? 0 : memcmp(path_a.data, path_b.data, bytes);
    if (order != 0 || path_a.bytes == path_b.bytes)
        return order;
    return path_a.bytes < path_b.bytes ? -1 : 1;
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
    return path->kind == kind && span_equal(handler_index_path(path), text);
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
        handler_index_path_order_insert(&handlers->unordered, path);
        return path;
    }
    if (is_numbered)
        slots_remove(&handlers->paths, path->number);
    memory_free(handlers->memory, MEMORY_DIRECTORY, path, bytes);
    return NULL;
}

static void path_remove(struct handler_index *handlers, struct handler_path *path)
{
    struct hashmap_key key = key_of(handlers, path->kind, handler_index_path(path));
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
    handler_index_path_order_remove(path->is_ordered ? &handlers->ordered : &handlers->unordered,
                                    path);
    slots_remove(&handlers->paths, path->number);
    if (handlers->last_found == path)
        handlers->last_found = NULL;
    memory_free(handlers->memory, MEMORY_DIRECTORY, path->at, path->capacity * sizeof path->at[0]);
    memory_free(handlers->memory, MEMORY_DIRECTORY, path, path_record_bytes(path->bytes));
}

const struct handler_path *handler_index_in_order(struct handler_index *handlers)
{
    handler_index_path_order_merge(&handlers->ordered, &handlers->unordered);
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

static struct hashmap_key session_key(struct session_id session)
{
    return (struct hashmap_key){.high = session.instance, .low = session.serial};
}

struct handler *handler_index_first(const struct handler_index *handlers, struct session_id session)
{
    uint32_t number = hashmap_get(&handlers->by_session, session_key(session));
    return number == HASHMAP_NONE ? NULL : slots_get(&handlers->slots, number);
}

struct handler *handler_index_of_session(const struct handler_index *handlers,
                                         const struct directory_shard *shard,
                                         struct session_id session)
{
    struct handler *handler = handler_index_first(handlers, session);
    while (handler != NULL && handler->shard != shard)
        handler = handler->next_of_session;
    return handler;
}

struct handler *handler_index_find(const struct handler_index *handlers,
                                   const struct directory_shard *shard, uint8_t kind,
                                   struct span path, struct session_id session)
{
    const struct handler_path *at = path_find(handlers, kind, path);
    uint32_t index = at == NULL ? 0 : index_of(at, shard, session);
    struct handler *handler = at == NULL || index == at->count ? NULL : at->at[index];
    bool is_it =
        handler != NULL && handler->shard == shard && session_id_equal(handler->session, session);
    return is_it ? handler : NULL;
}

static bool path_grow(struct handler_index *handlers, struct handler_path *path)
{
    if (path->count < path->capacity)
        return true;
    uint32_t capacity = path->capacity == 0 ? 1 : 2 * path->capacity;
    struct handler **at = memory_resize(handlers->memory, MEMORY_DIRECTORY, path->at,
                                        path->capacity * sizeof at[0], capacity * sizeof at[0]);
    if (at == NULL)
        return false;
    path->at = at;
    path->capacity = capacity;
    return true;
}

/* Adds the registration to those of its path. Returns false if out of memory. */
static bool link_at_path(struct handler_index *handlers, struct handler *handler,
                         struct handler_path *path)
{
    if (!path_grow(handlers, path))
        return false;
    uint32_t index = index_of(path, handler->shard, handler->session);
    memmove(path->at + index + 1, path->at + index, (path->count - index) * sizeof path->at[0]);
    path->at[index] = handler;
    path->count++;
    handler->path = path;
    return true;
}

static void unlink_from_path(struct handler *handler)
{
    struct handler_path *path = handler->path;
    uint32_t index = index_of(path, handler->shard, handler->session);
    while (path->at[index] != handler)
        index++; /* an older value of the same key is beside it until it is removed */
    path->count--;
    memmove(path->at + index, path->at + index + 1, (path->count - index) * sizeof path->at[0]);
}

static size_t record_bytes(size_t value_bytes)
{
    return sizeof(struct handler) + value_bytes;
}

/* Makes a record that is found by its session. NULL: no memory, unchanged. */
static struct handler *record_add(struct handler_index *handlers, struct session_id session,
                                  struct span value)
{
    size_t bytes = record_bytes(value.bytes);
    struct handler *handler = memory_new(handlers->memory, MEMORY_DIRECTORY, bytes);
    if (handler == NULL)
        return NULL;
    handler->session = session;
    handler->value_bytes = (uint32_t)value.bytes;
    if (value.bytes > 0)
        memcpy(handler->value, value.data, value.bytes);
    handler->next_of_session = handler_index_first(handlers, session);
    handler->count = 1 + (handler->next_of_session == NULL ? 0 : handler->next_of_session->count);
    bool is_numbered = slots_add(&handlers->slots, handler, &handler->number);
    if (is_numbered && hashmap_put(&handlers->by_session, session_key(session), handler->number))
        return handler;
    if (is_numbered)
        slots_remove(&handlers->slots, handler->number);
    memory_free(handlers->memory, MEMORY_DIRECTORY, handler, bytes);
    return NULL;
}

static void record_remove(struct handler_index *handlers, struct handler *handler)
{
    struct hashmap_key key = session_key(handler->session);
    struct handler *first = handler_index_first(handlers, handler->session);
    if (first == handler && handler->next_of_session == NULL) {
        hashmap_remove(&handlers->by_session, key);
    } else if (first == handler) {
        require(hashmap_put(&handlers->by_session, key, handler->next_of_session->number));
    } else {
        for (; first->next_of_session != handler; first = first->next_of_session)
            first->count--;
        first->count--;
        first->next_of_session = handler->next_of_session;
    }
    slots_remove(&handlers->slots, handler->number);
    memory_free(handlers->memory, MEMORY_DIRECTORY, handler, record_bytes(handler->value_bytes));
}

static void link_at_content(struct handler *handler, struct directory_shard *shard)
{
    handler->shard = shard;
    handler->previous = NULL;
    handler->next = shard->registered;
    if (handler->next != NULL)
        handler->next->previous = handler;
    shard->registered = handler;
}

static void unlink_from_content(struct handler *handler)
{
    struct directory_shard *shard = handler->shard;
    *(handler->previous == NULL ? &shard->registered : &handler->previous->next) = handler->next;
    if (handler->next != NULL)
        handler->next->previous = handler->previous;
    if (shard->swept == handler)
        shard->swept = handler->next;
}

struct handler *handler_index_add(struct handler_index *handlers, struct directory_shard *shard,
                                  uint8_t kind, struct span path, struct session_id session,
                                  struct span value)
{
    struct handler *handler = record_add(handlers, session, value);
    if (handler == NULL)
        return NULL;
    struct handler_path *at = path_find(handlers, kind, path);
    if (at == NULL)
        at = path_add(handlers, kind, path);
    handler->shard = shard;
    if (at != NULL && link_at_path(handlers, handler, at)) {
        link_at_content(handler, shard);
        handlers->listeners_changes += kind == OWNERSHIP_KIND_LISTENER;
        return handler;
    }
    if (at != NULL && at->count == 0)
        path_remove(handlers, at);
    record_remove(handlers, handler);
    return NULL;
}

void handler_index_remove(struct handler_index *handlers, struct handler *handler)
{
    struct handler_path *path = handler->path;
    handlers->listeners_changes += path->kind == OWNERSHIP_KIND_LISTENER;
    if (handler->interest != NULL && handlers->observer.removed != NULL)
        handlers->observer.removed(handlers->observer.self, handler->interest);
    unlink_from_path(handler);
    unlink_from_content(handler);
    record_remove(handlers, handler);
    if (path->count == 0)
        path_remove(handlers, path);
}

void handler_index_move(struct handler_index *handlers, struct handler *handler,
                        struct directory_shard *shard)
{
    struct handler_path *path = handler->path;
    unlink_from_path(handler);
    unlink_from_content(handler);
    link_at_content(handler, shard);
    bool is_linked = link_at_path(handlers, handler, path); /* cannot fail: it was just removed */
    require(is_linked);
}
