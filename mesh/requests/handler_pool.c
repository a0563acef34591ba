/* handler_pool.c - ranks the registrations of a path. */
#include "mesh/requests/handler_pool.h"

#include "mesh/requests/handler_slots.h"
#include "mesh/requests/handler_value.h"
#include "mesh/requests/pool_sample.h"
#include "proto/path.h"

static bool is_gone(const struct choice_search *search, const struct handler_entry *entry)
{
    for (size_t i = 0; i < search->gone_count; i++) {
        if (search->gone[i] == entry->instance)
            return entry->path.bytes >= search->gone_path_bytes;
    }
    return false;
}

static enum rank rank_connected(const struct handler_entry *entry,
                                const struct choice_search *search, enum rank by_location)
{
    return handler_value_is_silent(entry->value) && search->kind == HANDLER_REQUEST ? RANK_SILENT
                                                                                    : by_location;
}

enum rank handler_pool_locate(const struct requests *requests, const struct handler_entry *entry,
                              const struct choice_search *search)
{
    enum rank disconnected = search->needs_connected ? RANK_UNREACHABLE : RANK_DISCONNECTED;
    if (!session_id_is_none(search->except) && session_id_equal(entry->session, search->except) &&
        (search->except_at == 0 || search->except_at == entry->instance))
        return RANK_MOVED;
    if (entry->state != SESSION_ACTIVE && search->skips_disconnected)
        return RANK_MOVED;
    if (entry->instance == requests->env.context->instance) {
        if (sessions_find(requests->env.sessions, entry->session) == NULL)
            return RANK_MOVED;
        return entry->state == SESSION_ACTIVE ? rank_connected(entry, search, RANK_HERE)
                                              : disconnected;
    }
    if (search->scope == CHOICE_LOCAL || is_gone(search, entry))
        return RANK_MOVED;
    const struct node *node = peers_find(requests->env.peers, entry->instance);
    const struct link *link = links_of_instance(requests->env.context->links, entry->instance);
    if (node == NULL || link == NULL || !link->forward_open)
        return RANK_UNREACHABLE;
    if (entry->state != SESSION_ACTIVE)
        return disconnected;
    if (!link->forward_up)
        return RANK_LINK_DOWN;
    return rank_connected(entry, search, node->is_in_zone ? RANK_ZONE : RANK_MESH);
}

struct local_handler *handler_pool_local(const struct requests *requests,
                                         const struct handler_entry *entry)
{
    const struct session *session = sessions_find(requests->env.sessions, entry->session);
    require(session != NULL); /* handler_pool_locate checked it */
    struct local_handler *handler =
        local_handlers_find(requests->local_handlers, session->slot, HANDLER_REQUEST, entry->path);
    require(handler != NULL); /* registrations here are in the directory and in this table */
    return handler;
}

bool handler_pool_is_busy(const struct requests *requests, const struct handler_entry *entry,
                          const struct choice_search *search)
{
    if (search->kind != HANDLER_REQUEST)
        return search->is_busy != NULL &&
               search->is_busy(search->user, entry->session, entry->instance);
    if (entry->state != SESSION_ACTIVE) /* its node decides how long requests wait for it */
        return false;
    if (entry->instance != requests->env.context->instance)
        return request_queues_is_busy(requests, entry->path, entry->session);
    return handler_value_decode(entry->value).concurrency > 0 &&
           !handler_slots_is_open(handler_pool_local(requests, entry));
}

size_t handler_pool_collect(const struct handler_pool *pool, enum rank first, enum rank last,
                            uint8_t candidates[POOL_ENTRIES_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < pool->count; i++) {
        if (pool->ranks[i] >= first && pool->ranks[i] <= last)
            candidates[count++] = (uint8_t)i;
    }
    return count;
}

static void read_options(struct handler_pool *pool)
{
    for (size_t i = 0; i < pool->count; i++) {
        const struct handler_value value = handler_value_decode(pool->entries[i].value);
        pool->is_shared |= value.is_shared;
        pool->is_sticky |= value.is_sticky;
        pool->is_limited |= value.concurrency > 0;
        pool->has_shares |= value.share != 0;
    }
}

/* Removes the standbys from the first `count` candidates, and returns how many remain. They get no
 * requests, so a suspect would wait forever for its comparison with them. */
static size_t drop_standbys(struct handler_pool *pool, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        struct span value = pool->entries[pool->candidates[i]].value;
        if (!handler_value_is_standby(handler_value_decode(value).share))
            pool->candidates[kept++] = pool->candidates[i];
    }
    return kept > 0 ? kept : count;
}

/* Lowers the rank of the handlers that fail far more often than the others. */
static void avoid_failing(struct requests *requests, struct handler_pool *pool)
{
    MEMORY_UNINITIALIZED const struct handler_entry *entries[POOL_ENTRIES_MAX];
    MEMORY_UNINITIALIZED bool is_avoided[POOL_ENTRIES_MAX];
    size_t count = handler_pool_collect(pool, RANK_HERE, RANK_MESH, pool->candidates);
    if (count == 0)
        return;
    if (pool->has_shares)
        count = drop_standbys(pool, count);
    for (size_t i = 0; i < count; i++)
        entries[i] = &pool->entries[pool->candidates[i]];
    handler_failures_compare(&requests->failures, pool->path_key, entries, count, is_avoided);
    for (size_t i = 0; i < count; i++) {
        if (is_avoided[i])
            pool->ranks[pool->candidates[i]] = RANK_AVOIDED;
    }
}

static void rank_health(struct requests *requests, const struct choice_search *search,
                        struct handler_pool *pool)
{
    pool->path_key = handler_failures_path_key(search->kind, pool->entries[0].path);
    handler_health_scan(&requests->health, requests->table);
    for (size_t i = 0; requests->health.unresponsive > 0 && i < pool->count; i++) {
        if (pool->ranks[i] <= RANK_MESH &&
            handler_health_is_avoided(&requests->health, pool->entries[i].session))
            pool->ranks[i] = RANK_AVOIDED;
    }
    /* A comparison of only some of the handlers would restore those that it finds alone. */
    if (requests->failures.suspects > 0 && search->scope == CHOICE_MESH)
        avoid_failing(requests, pool);
}

static void rank_entries(struct requests *requests, const struct choice_search *search,
                         struct handler_pool *pool)
{
    if (search->kind == HANDLER_REQUEST)
        read_options(pool);
    for (size_t i = 0; i < pool->count; i++)
        pool->ranks[i] = (uint8_t)handler_pool_locate(requests, &pool->entries[i], search);
    /* Missing-topic notices have no answer, so they show nothing about a handler's health. */
    if (pool->count > 1 && search->kind != HANDLER_MISSING_TOPIC)
        rank_health(requests, search, pool);
    bool may_be_busy =
        pool->is_limited || search->is_busy != NULL || keyed_count(&requests->queues.lanes) > 0;
    for (size_t i = 0; i < pool->count; i++) {
        if (may_be_busy && pool->ranks[i] <= RANK_MESH &&
            handler_pool_is_busy(requests, &pool->entries[i], search))
            pool->ranks[i] = RANK_BUSY;
        if (pool->ranks[i] < pool->best)
            pool->best = (enum rank)pool->ranks[i];
    }
}

/* Keeps those of the last resorts that have a free slot. If none has, the pool is busy. */
static void drop_busy_candidates(const struct requests *requests,
                                 const struct choice_search *search, struct handler_pool *pool)
{
    size_t kept = 0;
    for (size_t i = 0; i < pool->candidates_count; i++) {
        if (!handler_pool_is_busy(requests, &pool->entries[pool->candidates[i]], search))
            pool->candidates[kept++] = pool->candidates[i];
    }
    pool->is_busy = kept == 0;
    if (kept > 0)
        pool->candidates_count = kept;
}

static void list_candidates(const struct requests *requests, const struct choice_search *search,
                            struct handler_pool *pool)
{
    bool is_for_all = pool->is_shared && pool->best < RANK_MESH;
    pool->candidates_count = handler_pool_collect(
        pool, pool->best, is_for_all ? RANK_MESH : pool->best, pool->candidates);
    pool->is_busy = pool->best == RANK_BUSY;
    if (pool->best > RANK_BUSY)
        drop_busy_candidates(requests, search, pool);
}

void handler_pool_rank(struct requests *requests, const struct choice_search *search,
                       struct handler_pool *pool)
{
    pool->best = RANK_MOVED;
    /* If all nodes have replied that they no longer serve the path, its parent is tried. */
    for (struct span path = search->path; path.bytes > 0;
         path = path_parent(pool->entries[0].path)) {
        pool->count = directory_find_handlers(requests->env.directory, search->kind, path,
                                              pool->entries, POOL_ENTRIES_MAX);
        if (pool->count == POOL_ENTRIES_MAX && search->kind == HANDLER_REQUEST &&
            search->scope == CHOICE_MESH)
            pool_sample_include_shares(requests, pool);
        pool->path_key = 0;
        pool->is_shared = pool->is_sticky = pool->is_limited = pool->has_shares = false;
        rank_entries(requests, search, pool);
        /* In CHOICE_LOCAL, the handlers on other nodes are more specific than a parent. */
        if (pool->count == 0 || pool->best != RANK_MOVED || search->scope == CHOICE_LOCAL)
            break;
    }
    if (pool->best < RANK_UNREACHABLE)
        list_candidates(requests, search, pool);
}

void handler_pool_settle(const struct requests *requests, const struct choice_search *search,
                         struct handler_pool *pool)
{
    pool->best = RANK_MOVED;
    for (size_t i = 0; i < pool->count; i++)
        pool->best = pool->ranks[i] < pool->best ? (enum rank)pool->ranks[i] : pool->best;
    list_candidates(requests, search, pool);
}
