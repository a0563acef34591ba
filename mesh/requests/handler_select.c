/* handler_select.c - chooses one handler from a ranked pool. */
#include "mesh/requests/handler_select.h"

#include "mesh/requests/affinity.h"
#include "mesh/requests/handler_fit.h"
#include "mesh/requests/handler_value.h"
#include "mesh/requests/traffic_split.h"
#include "mesh/session_timeouts.h"

/* A handler here is clearly busier than another one if it is slow, and has more requests in flight
 * than BUSY_TIMES the other's and BUSY_MIN. This node knows only its own requests to the other one.
 * So with 1 instead of 2, nodes that are equally busy would swap half of their requests. */
enum { BUSY_TIMES = 2, BUSY_MIN = 2 };

/* A handler here has fallen behind if its oldest request is so old. Its requests are counted at
 * most once in BEHIND_CHECK_NS, because it may hold thousands on purpose. */
#define BEHIND_NS (100 * MS_NS)
#define BEHIND_CHECK_NS (10 * MS_NS)

/* A fast handler gets a run of requests, which share one route and travel as one pack. A run is as
 * long as what the handler has just answered in 5 ms, so it delays no request by more. */
enum { RUN_MIN = 4, RUN_MAX = 32 };

static uint32_t load_of(const struct requests *requests, const struct handler_entry *entry)
{
    return inflight_load(requests->table, entry->session);
}

/* Picks two candidates at random, and returns the less loaded one. */
static const struct handler_entry *pick_of_two(struct requests *requests,
                                               const struct handler_pool *pool,
                                               const uint8_t *candidates, size_t count)
{
    if (count == 1)
        return &pool->entries[candidates[0]];
    struct random *random = &requests->env.context->random;
    uint64_t first = random_below(random, count);
    uint64_t second = random_below(random, count - 1);
    second += second >= first;
    const struct handler_entry *a = &pool->entries[candidates[first]];
    const struct handler_entry *b = &pool->entries[candidates[second]];
    return load_of(requests, b) < load_of(requests, a) ? b : a;
}

/* Returns the least loaded of all candidates; a random one among equals. */
static const struct handler_entry *pick_least_loaded(struct requests *requests,
                                                     const struct handler_pool *pool,
                                                     const uint8_t *candidates, size_t count)
{
    size_t start = count == 1 ? 0 : random_below(&requests->env.context->random, count);
    const struct handler_entry *best = &pool->entries[candidates[start]];
    uint32_t least = load_of(requests, best);
    for (size_t i = 1; i < count && least > 0; i++) {
        const struct handler_entry *entry = &pool->entries[candidates[(start + i) % count]];
        uint32_t load = load_of(requests, entry);
        best = load < least ? entry : best;
        least = load < least ? load : least;
    }
    return best;
}

/* Returns whether the handler's oldest request is older than BEHIND_NS. */
static bool is_behind(struct requests *requests, struct local_handler *handler)
{
    uint64_t now_ns = requests->env.context->now_ns;
    if (handler->in_flight == 0 || now_ns < handler->behind_check_ns)
        return handler->in_flight > 0 && handler->is_behind;
    uint64_t oldest_ns = now_ns, number = local_handlers_number(handler);
    const struct inflight *at =
        inflight_first(requests->table, INFLIGHT_HANDLER, INFLIGHT_AT_SESSION, handler->session);
    while (at != NULL) {
        uint32_t next = at->ends[INFLIGHT_HANDLER].next;
        if (at->local_handler == number && at->handed_ns < oldest_ns)
            oldest_ns = at->handed_ns;
        at = next == INFLIGHT_NONE ? NULL : inflight_at(requests->table, next);
    }
    handler->is_behind = now_ns - oldest_ns > BEHIND_NS;
    handler->behind_check_ns =
        handler->is_behind ? now_ns + BEHIND_CHECK_NS : oldest_ns + BEHIND_NS;
    return handler->is_behind;
}

/* Returns the nearest handler that has none of this node's requests, or NULL. */
static const struct handler_entry *find_idle(struct requests *requests,
                                             const struct handler_pool *pool)
{
    MEMORY_UNINITIALIZED uint8_t candidates[POOL_ENTRIES_MAX];
    for (enum rank rank = RANK_HERE; rank <= RANK_MESH; rank++) {
        size_t count = handler_pool_collect(pool, rank, rank, candidates);
        const struct handler_entry *entry =
            count == 0 ? NULL : pick_least_loaded(requests, pool, candidates, count);
        if (entry != NULL && load_of(requests, entry) == 0)
            return entry;
    }
    return NULL;
}

/* Returns whether the other handler's node is busy too: it passes requests to the fast handler
 * here, and answers much later than that. Counting cannot show it, because the load here includes
 * the requests of all nodes, and the other's only those of this one. Saturated nodes would swap
 * most of their requests, one by one, which costs several times as much as serving their own.
 * Such a handler therefore gets one request at a time, which keeps its latency known. */
static bool would_swap(const struct requests *requests, const struct local_handler *handler,
                       const struct handler_entry *here, const struct handler_entry *other)
{
    return local_handlers_has_forwarder(handler, other->instance, requests->env.context->now_ns) &&
           handler_health_outruns(&requests->health, here->session, RUN_MIN, other->session);
}

/* Returns another handler if the local one has fallen behind or is clearly busier, else the local
 * one. Sets *load_max to the load at which the selection must be repeated. */
static const struct handler_entry *offload_busy_handler(struct requests *requests,
                                                        const struct handler_pool *pool,
                                                        const struct handler_entry *here,
                                                        uint32_t *load_max)
{
    MEMORY_UNINITIALIZED uint8_t candidates[POOL_ENTRIES_MAX];
    uint32_t load = load_of(requests, here);
    struct local_handler *handler = load == 0 ? NULL : handler_pool_local(requests, here);
    const struct handler_entry *other =
        handler != NULL && is_behind(requests, handler) ? find_idle(requests, pool) : NULL;
    if (other != NULL) {
        *load_max = 1;
        return other;
    }
    if (pool->candidates_count == pool->count || pool->is_shared)
        return here;
    *load_max = BUSY_MIN + 1;
    if (load <= BUSY_MIN)
        return here;
    *load_max = UINT32_MAX;
    if (!local_handlers_are_slow(requests->local_handlers, handler))
        return here;
    for (enum rank rank = RANK_ZONE; rank <= RANK_MESH; rank++) {
        size_t count = handler_pool_collect(pool, rank, rank, candidates);
        uint32_t run = 1; /* longer after a search, so that not every request repeats it */
        while (count > 0) {
            other = pick_of_two(requests, pool, candidates, count);
            if (!would_swap(requests, handler, here, other))
                break;
            if (load_of(requests, other) == 0) {
                *load_max = 1;
                return other;
            }
            uint8_t *picked = memchr(candidates, (int)(other - pool->entries), count);
            *picked = candidates[--count];
            run = RUN_MAX;
            *load_max = load + run;
        }
        if (count == 0)
            continue;
        if (load > BUSY_TIMES * load_of(requests, other) + BUSY_MIN) {
            *load_max = (load - BUSY_MIN) / BUSY_TIMES + 1;
            return other;
        }
        *load_max = load + run;
    }
    return here;
}

static void set_choice(const struct requests *requests, const struct handler_entry *entry,
                       struct choice *choice)
{
    const struct handler_value value = handler_value_decode(entry->value);
    bool is_local = entry->instance == requests->env.context->instance;
    uint16_t concurrency = entry->state == SESSION_ACTIVE ? value.concurrency : 0;
    *choice = (struct choice){
        .session = entry->session,
        .instance = entry->instance,
        .path = entry->path,
        .keys = value.keys,
        .is_local = is_local,
        .concurrency = concurrency,
        .is_random = is_local && concurrency > 0, /* each request needs a free slot */
        .is_run = concurrency > 0,
        .load_max = concurrency > 0 ? concurrency : UINT32_MAX,
    };
}

static bool begin_trial(struct requests *requests, const struct choice *choice)
{
    bool is_unresponsive = requests->health.unresponsive > 0 &&
                           handler_health_begin_trial(&requests->health, choice->session);
    bool is_failing =
        requests->failures.suspects > 0 &&
        handler_failures_begin_trial(&requests->failures, choice->session, choice->path_key);
    return is_unresponsive || is_failing;
}

/* Chooses among several handlers. */
static void choose_by_load(struct requests *requests, const struct choice_search *search,
                           const struct handler_pool *pool, struct choice *choice)
{
    uint32_t load_max = UINT32_MAX;
    /* A wrong guess costs a handler with a concurrency a round trip, so all are compared. */
    const struct handler_entry *entry = (pool->is_limited ? pick_least_loaded : pick_of_two)(
        requests, pool, pool->candidates, pool->candidates_count);
    if (search->kind == HANDLER_REQUEST && search->scope == CHOICE_MESH &&
        pool->ranks[entry - pool->entries] == RANK_HERE &&
        handler_value_decode(entry->value).concurrency == 0)
        entry = offload_busy_handler(requests, pool, entry, &load_max);
    set_choice(requests, entry, choice);
    choice->path_key = pool->path_key;
    choice->is_trial = pool->path_key != 0 && !pool->is_busy && begin_trial(requests, choice);
    choice->is_random |= choice->is_trial;
    if (pool->candidates_count > 1 && !choice->is_random) {
        uint32_t run = handler_health_peak(&requests->health, entry->session);
        uint32_t end = load_of(requests, entry) + (run < RUN_MAX ? run : RUN_MAX);
        choice->is_run = run >= RUN_MIN;
        choice->is_random = !choice->is_run;
        load_max = end < load_max ? end : load_max;
    }
    if (load_max < choice->load_max)
        choice->load_max = load_max;
}

/* Returns the outcome of a search, which is ERROR_OK if the pool has candidates. A node serves no
 * session before it has synchronized, so only another node's request can come at such a moment. */
static enum error outcome_of(const struct requests *requests, const struct handler_pool *pool)
{
    if (pool->best < RANK_UNREACHABLE)
        return ERROR_OK;
    return pool->best == RANK_MOVED && requests->env.status->is_synced ? ERROR_NO_HANDLER
                                                                       : ERROR_CLUSTER_ROUTING;
}

static void choose_handler(struct requests *requests, const struct choice_search *search,
                           const struct handler_pool *pool, struct choice *choice)
{
    if (pool->count == 1)
        set_choice(requests, &pool->entries[0], choice);
    else
        choose_by_load(requests, search, pool, choice);
    choice->is_busy = pool->is_busy;
}

enum error handler_select_find(struct requests *requests, const struct choice_search *search,
                               struct choice *choice)
{
    MEMORY_UNINITIALIZED struct handler_pool pool;
    handler_pool_rank(requests, search, &pool);
    if (pool.best < RANK_UNREACHABLE)
        choose_handler(requests, search, &pool, choice);
    return outcome_of(requests, &pool);
}

bool handler_select_has_connected(struct requests *requests, enum handler_kind kind,
                                  struct span path)
{
    MEMORY_UNINITIALIZED struct handler_pool pool;
    const struct choice_search search = {.kind = kind, .path = path, .needs_connected = true};
    handler_pool_rank(requests, &search, &pool);
    return pool.best < RANK_UNREACHABLE;
}

struct local_handler *handler_select_record(const struct requests *requests,
                                            const struct choice *choice)
{
    const struct handler_entry entry = {.session = choice->session, .path = choice->path};
    return handler_pool_local(requests, &entry);
}

uint64_t handler_select_fallback(struct requests *requests, const struct local_handler *handler,
                                 struct span path)
{
    MEMORY_UNINITIALIZED struct handler_pool pool;
    if (!handler->is_away)
        return 0;
    const struct choice_search search = {
        .kind = HANDLER_REQUEST, .path = path, .skips_disconnected = true};
    handler_pool_rank(requests, &search, &pool);
    return pool.best < RANK_UNREACHABLE ? pool.entries[pool.candidates[0]].instance : 0;
}

bool handler_select_local(struct requests *requests, struct span path, struct choice *choice)
{
    const struct choice_search search = {
        .kind = HANDLER_REQUEST, .path = path, .scope = CHOICE_LOCAL};
    if (handler_select_find(requests, &search, choice) != ERROR_OK)
        return false;
    return sessions_is_attached(sessions_find(requests->env.sessions, choice->session)) ||
           !handler_select_has_connected(requests, HANDLER_REQUEST, path);
}

/* ---- the requests of local callers ---- */

struct key_search {
    const struct requests *requests;
    const struct choice_search *search;
    enum rank worst;
};

/* Health is no reason to move a key, because each node judges it differently. Silence is. */
static bool can_own_keys(void *user, const struct handler_entry *entry)
{
    const struct key_search *keys = user;
    return handler_pool_locate(keys->requests, entry, keys->search) <= keys->worst;
}

static void choose_by_key(struct requests *requests, const struct choice_search *search,
                          const struct handler_pool *pool, const struct inflight *inflight,
                          struct choice *choice)
{
    const struct directory *directory = requests->env.directory;
    struct key_search keys = {requests, search, pool->best > RANK_MESH ? pool->best : RANK_MESH};
    struct handler_entry owner = pool->entries[pool->candidates[0]];
    uint64_t hash = inflight->selection.affinity;
    if (hash == 0) {
        struct strbuf key;
        hash = affinity_hash(affinity_default_key(inflight->sender, &key));
    }
    bool awaits_moving =
        directory_has_moving_handlers(directory) &&
        requests->env.context->now_ns - inflight->begun_ns < HANDLER_RETURN_MS * MS_NS;
    bool is_moving = false;
    if (pool->has_shares || awaits_moving)
        is_moving = affinity_find_in_group(directory, owner.path, hash, can_own_keys, &keys,
                                           awaits_moving, &owner);
    else
        (void)affinity_find(directory, owner.path, hash, can_own_keys, &keys, &owner);
    set_choice(requests, &owner, choice);
    choice->affinity = hash;
    choice->is_moving = is_moving;
    choice->is_busy = !choice->is_moving && handler_pool_is_busy(requests, &owner, search);
}

/* Chooses again if the choice is too slow for the request, or a spare may be better than
 * waiting. */
static __attribute__((noinline)) void choose_by_time(struct requests *requests,
                                                     const struct choice_search *search,
                                                     const struct handler_pool *pool,
                                                     const struct inflight *inflight,
                                                     struct choice *choice)
{
    uint64_t now_ns = requests->env.context->now_ns, end_ns = inflight->deadline.at_ns;
    const struct handler_entry chosen = {
        .session = choice->session, .instance = choice->instance, .path = choice->path};
    if (choice->is_busy ? requests->health.unresponsive == 0
                        : service_time_fits(handler_fit_service(requests, &chosen),
                                            end_ns > now_ns ? end_ns - now_ns : 0))
        return;
    struct handler_pool ranked = *pool;
    bool has_spare = handler_fit_rank(requests, search, inflight, &ranked);
    choose_handler(requests, search, &ranked, choice);
    choice->has_spare = has_spare;
    choice->is_random = true;
}

static inline void choose_without_key(struct requests *requests, const struct choice_search *search,
                                      const struct handler_pool *pool,
                                      const struct inflight *inflight, struct choice *choice)
{
    choose_handler(requests, search, pool, choice);
    if (pool->is_limited && pool->count > 1 && pool->best <= RANK_BUSY && !choice->is_trial)
        choose_by_time(requests, search, pool, inflight, choice);
}

/* Chooses in the group whose turn it is. The route may be cached until another group is due. */
static __attribute__((noinline)) void choose_by_share(struct requests *requests,
                                                      const struct choice_search *search,
                                                      const struct handler_pool *pool,
                                                      const struct inflight *inflight,
                                                      struct choice *choice)
{
    MEMORY_UNINITIALIZED struct handler_pool group;
    const struct split_choice split =
        traffic_split_choose(requests, search, pool, inflight, &group);
    choose_without_key(requests, search, &group, inflight, choice);
    choice->split = choice->is_busy ? 0 : split.split;
    if (split.run == UINT32_MAX)
        return;
    uint32_t end = inflight_load(requests->table, choice->session) + split.run;
    choice->load_max = end < choice->load_max ? end : choice->load_max;
    choice->is_run = true;
}

static enum error choose_for_request(struct requests *requests, const struct choice_search *search,
                                     const struct handler_pool *pool,
                                     const struct inflight *inflight, struct choice *choice)
{
    if (pool->best >= RANK_UNREACHABLE)
        return outcome_of(requests, pool);
    if (inflight->selection.affinity != 0 || pool->is_sticky)
        choose_by_key(requests, search, pool, inflight, choice);
    else if (pool->has_shares && pool->count > 1)
        choose_by_share(requests, search, pool, inflight, choice);
    else
        choose_without_key(requests, search, pool, inflight, choice);
    return ERROR_OK;
}

enum error handler_select_request(struct requests *requests, struct span path,
                                  const struct inflight *inflight, struct choice *choice)
{
    MEMORY_UNINITIALIZED struct handler_pool pool;
    const struct choice_search search = {
        .kind = HANDLER_REQUEST,
        .path = path,
        .gone = inflight->moved_from,
        .gone_count = inflight->moves,
        .gone_path_bytes = inflight->moved_path_bytes,
        .skips_disconnected = inflight->skips_disconnected,
    };
    handler_pool_rank(requests, &search, &pool);
    return choose_for_request(requests, &search, &pool, inflight, choice);
}

const struct handler_pool *handler_select_rank_arrival(struct requests *requests, struct span path)
{
    struct route_cache *cache = requests->route_cache;
    const struct choice_search search = {.kind = HANDLER_REQUEST, .path = path};
    if (!cache->has_pool || !span_equal(cache->pool_path, path))
        handler_pool_rank(requests, &search, &cache->pool);
    cache->has_pool = true;
    cache->pool_path = path;
    return &cache->pool;
}

enum error handler_select_arrival(struct requests *requests, struct span path,
                                  const struct inflight *inflight, struct choice *choice)
{
    struct route_cache *cache = requests->route_cache;
    const struct choice_search search = {.kind = HANDLER_REQUEST, .path = path};
    const struct handler_pool *pool = handler_select_rank_arrival(requests, path);
    enum error error = choose_for_request(requests, &search, pool, inflight, choice);
    /* A trial changes its handler's rank, and so does a request that takes a local slot. */
    cache->has_pool =
        error == ERROR_OK && !choice->is_trial && !(choice->is_local && choice->concurrency > 0);
    return error;
}
