/* directory_search.c - prefers active sessions to disconnected ones, and local ones to remote. */
#include "mesh/directory/directory_search.h"

#include "mesh/base/slots.h"
#include "proto/path.h"

struct search {
    const struct handler_path *path;
    uint32_t own_first, own_count; /* the registrations of this node */
    uint32_t own_start, start;     /* where to begin among this node's and among the others */
    struct handler_entry *entries;
    size_t count, max;
    size_t own_max; /* of the entries, for this node's active sessions */
};

static enum session_state state_of(const struct handler *handler)
{
    uint8_t state = directory_shard_session(handler->shard, handler->session).state;
    return state == SESSION_DISCONNECTED ? SESSION_DISCONNECTED : SESSION_ACTIVE;
}

static struct handler_entry entry_of(const struct handler *handler, enum session_state state)
{
    return (struct handler_entry){.instance = handler->shard->writer,
                                  .session = handler->session,
                                  .path = handler_index_path(handler),
                                  .value = handler_index_value(handler),
                                  .state = state};
}

struct handler_entry directory_search_entry(const struct handler *handler)
{
    return entry_of(handler, state_of(handler));
}

/* Adds the live local or remote registrations in that state, wrapping around, while they fit. */
static void search_collect(struct search *search, bool is_own, enum session_state state)
{
    uint32_t others = search->path->count - search->own_count;
    uint32_t count = is_own ? search->own_count : others;
    uint32_t i = is_own ? search->own_start : search->start;
    size_t max = is_own && state == SESSION_ACTIVE ? search->own_max : search->max;
    for (uint32_t seen = 0; seen < count && search->count < max; seen++) {
        uint32_t skipped = i < search->own_first ? 0 : search->own_count;
        const struct handler *at = search->path->at[is_own ? search->own_first + i : i + skipped];
        if (at->shard->visibility == SHARD_LIVE && state_of(at) == state)
            search->entries[search->count++] = entry_of(at, state);
        i = i + 1 == count ? 0 : i + 1;
    }
}

/* Finds this node's registrations, and chooses where to begin. If not all fit, that is random, so
 * that each gets its share. */
static void search_partition(struct search *search, const struct directory_shard *own,
                             struct random *random)
{
    const struct handler_path *path = search->path;
    search->own_first = handler_index_range(path, own, &search->own_count);
    search->own_start = search->start = 0;
    search->own_max = search->max;
    if (path->count <= search->max)
        return;
    uint32_t others = path->count - search->own_count;
    /* Rounding down leaves a place for a remote one. Two local ones allow a choice by load. */
    size_t share = search->max * search->own_count / path->count;
    if (search->max > 2)
        search->own_max = share > 2 ? share : 2;
    uint64_t draw = random_u64(random);
    search->own_start = search->own_count == 0 ? 0 : (uint32_t)(draw % search->own_count);
    search->start = others == 0 ? 0 : (uint32_t)(draw % others);
}

size_t directory_search_path(struct directory_index *index, struct random *random,
                             enum handler_kind kind, struct span path,
                             struct handler_entry *entries, size_t max)
{
    struct search search = {.entries = entries, .max = max};
    for (; path.bytes > 0 && search.count == 0; path = path_parent(path)) {
        search.path = handler_index_at_cached(&index->handlers, (uint8_t)kind, path);
        if (search.path == NULL)
            continue;
        search_partition(&search, index->own, random);
        search_collect(&search, true, SESSION_ACTIVE);
        search_collect(&search, false, SESSION_ACTIVE);
        if (search.count == search.path->count)
            break; /* usually none is left to check */
        search_collect(&search, true, SESSION_DISCONNECTED);
        search_collect(&search, false, SESSION_DISCONNECTED);
    }
    return search.count;
}

const struct handler_path *directory_search_nearest(struct directory_index *index, struct span path,
                                                    bool *is_leaf)
{
    for (; path.bytes > 0; path = path_parent(path)) {
        const struct handler_path *at =
            handler_index_at_cached(&index->handlers, HANDLER_REQUEST, path);
        if (at != nullptr) {
            *is_leaf = handler_index_is_leaf(&index->handlers, path);
            return at;
        }
    }
    return nullptr;
}

/* Returns whether this version knows the path's kind. Later kinds sort after all known ones. */
static bool is_known(const struct handler_path *path)
{
    return path != NULL && path->kind <= HANDLER_MISSING_TOPIC;
}

bool directory_search_next(struct directory_index *index, uint64_t *cursor, enum handler_kind *kind,
                           struct handler_entry *entry)
{
    const struct handler_path *path;
    uint32_t position = (uint32_t)*cursor;
    if (*cursor == 0)
        path = handler_index_in_order(&index->handlers);
    else
        path = slots_get(&index->handlers.paths, (uint32_t)(*cursor >> 32));
    while (is_known(path) &&
           (position >= path->count || path->at[position]->shard->visibility != SHARD_LIVE)) {
        bool is_end = position >= path->count;
        path = is_end ? path->next : path;
        position = is_end ? 0 : position + 1;
    }
    if (!is_known(path))
        return false;
    *cursor = (uint64_t)path->number << 32 | (position + 1);
    *kind = (enum handler_kind)path->kind;
    *entry = directory_search_entry(path->at[position]);
    return true;
}
