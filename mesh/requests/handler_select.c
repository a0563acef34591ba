/* handler_select.c - ranks the registrations of a path. */
#include "mesh/requests/handler_select.h"

#include "mesh/requests/local_handlers.h"
#include "mesh/requests/registrations.h"
#include "proto/path.h"

/* Registrations considered per selection, whose cost is linear in it. If a path has more, each
 * selection draws a new sample of local and remote ones. */
enum { ENTRIES_MAX = 128 };

/* A handler here is clearly busier than another one if it is slow, and has more requests in flight
 * than BUSY_TIMES the other's and BUSY_MIN. This node knows only its own requests to the other one.
 * So with 1 instead of 2, nodes that are equally busy would swap half of their requests. */
enum { BUSY_TIMES = 2, BUSY_MIN = 2 };

/* Lower is better. */
enum rank {
    RANK_HERE,
    RANK_ZONE,
    RANK_MESH,
    RANK_UNRESPONSIVE,
    RANK_LINK_DOWN,
    RANK_DISCONNECTED,
    RANK_UNREACHABLE, /* known, but there is no link now */
    RANK_MOVED,       /* replied "moved", or does not exist */
};

static bool is_gone(const struct choice_search *search, uint64_t instance)
{
    for (size_t i = 0; i < search->gone_count; i++) {
        if (search->gone[i] == instance)
            return true;
    }
    return false;
}

static enum rank rank_by_location(const struct requests *requests,
                                  const struct handler_entry *entry,
                                  const struct choice_search *search)
{
    enum rank disconnected = search->needs_connected ? RANK_UNREACHABLE : RANK_DISCONNECTED;
    if (!session_id_is_none(search->except) && session_id_equal(entry->session, search->except) &&
        (search->except_at == 0 || search->except_at == entry->instance))
        return RANK_MOVED;
    if (entry->instance == requests->env.context->instance) {
        if (sessions_find(requests->env.sessions, entry->session) == NULL)
            return RANK_MOVED;
        return entry->state == SESSION_ACTIVE ? RANK_HERE : disconnected;
    }
    if (search->scope == CHOICE_LOCAL || is_gone(search, entry->instance))
        return RANK_MOVED;
    const struct node *node = peers_find(requests->env.peers, entry->instance);
    const struct link *link = links_of_instance(requests->env.context->links, entry->instance);
    if (node == NULL || link == NULL || !link->forward_open)
        return RANK_UNREACHABLE;
    if (entry->state != SESSION_ACTIVE)
        return disconnected;
    if (!link->forward_up)
        return RANK_LINK_DOWN;
    return node->is_in_zone ? RANK_ZONE : RANK_MESH;
}

/* Returns whether the search must consider the health of handlers. Missing-topic notices have no
 * answer, so they cannot serve as trials. */
static bool checks_health(const struct requests *requests, const struct choice_search *search)
{
    return requests->health.unresponsive > 0 && search->kind != HANDLER_MISSING_TOPIC;
}

static enum rank rank_of(const struct requests *requests, const struct handler_entry *entry,
                         const struct choice_search *search)
{
    enum rank rank = rank_by_location(requests, entry, search);
    return checks_health(requests, search) && rank < RANK_UNRESPONSIVE &&
                   handler_health_is_avoided(&requests->health, entry->session)
               ? RANK_UNRESPONSIVE
               : rank;
}

/* Picks two candidates at random, and returns the less loaded one. */
static const struct handler_entry *pick_of_two(struct requests *requests,
                                               const struct handler_entry *entries,
                                               const uint8_t *candidates, size_t candidates_count)
{
    if (candidates_count == 1)
        return &entries[candidates[0]];
    struct random *random = &requests->env.context->random;
    uint64_t first = random_below(random, candidates_count);
    uint64_t second = random_below(random, candidates_count - 1);
    second += second >= first;
    const struct handler_entry *a = &entries[candidates[first]];
    const struct handler_entry *b = &entries[candidates[second]];
    bool is_b_freer =
        inflight_load(requests->table, b->session) < inflight_load(requests->table, a->session);
    return is_b_freer ? b : a;
}

/* Finds the best registrations of one path that have this rank or a worse one. Returns how many
 * there are, and their rank. */
static size_t collect_best(const struct requests *requests, const struct choice_search *search,
                           const struct handler_entry *entries, size_t entries_count,
                           enum rank from, uint8_t *candidates, enum rank *best)
{
    size_t count = 0;
    *best = RANK_MOVED;
    for (size_t i = 0; i < entries_count; i++) {
        enum rank rank = rank_of(requests, &entries[i], search);
        if (rank == RANK_MOVED || rank < from || rank > *best)
            continue;
        if (rank < *best)
            count = 0;
        *best = rank;
        candidates[count++] = (uint8_t)i;
    }
    return count;
}

/* Returns whether any request handler of the path requests sharing. */
static bool is_shared(const struct choice_search *search, const struct handler_entry *entries,
                      size_t entries_count)
{
    bool is_shared = false;
    if (search->kind != HANDLER_REQUEST || search->scope != CHOICE_MESH)
        return false;
    for (size_t i = 0; i < entries_count && !is_shared; i++)
        is_shared = registrations_is_shared(entries[i].value);
    return is_shared;
}

/* Finds all registrations that can get a request now, wherever they are. Returns how many. */
static size_t collect_reachable(const struct requests *requests, const struct choice_search *search,
                                const struct handler_entry *entries, size_t entries_count,
                                uint8_t *candidates)
{
    size_t count = 0;
    for (size_t i = 0; i < entries_count; i++) {
        if (rank_of(requests, &entries[i], search) <= RANK_MESH)
            candidates[count++] = (uint8_t)i;
    }
    return count;
}

/* Returns whether a local handler makes its callers wait. */
static bool is_slow(struct requests *requests, const struct handler_entry *entry)
{
    const struct session *session = sessions_find(requests->env.sessions, entry->session);
    require(session != NULL); /* rank_of checked it */
    struct local_handler *local_handler =
        local_handlers_find(requests->local_handlers, session->slot, HANDLER_REQUEST, entry->path);
    return local_handler != NULL &&
           local_handlers_are_slow(requests->local_handlers, local_handler);
}

/* Returns a remote handler if the local one is clearly busier, else the local one. Sets *load_max
 * to the load at which the selection must be repeated. */
static const struct handler_entry *
offload_busy_handler(struct requests *requests, const struct choice_search *search,
                     const struct handler_entry *entries, size_t entries_count,
                     const struct handler_entry *here, uint32_t *load_max)
{
    MEMORY_UNINITIALIZED uint8_t candidates[ENTRIES_MAX];
    uint32_t load = inflight_load(requests->table, here->session);
    *load_max = BUSY_MIN + 1;
    if (load <= BUSY_MIN)
        return here;
    *load_max = UINT32_MAX;
    if (!is_slow(requests, here))
        return here;
    for (enum rank rank = RANK_ZONE; rank <= RANK_MESH; rank++) {
        size_t count =
            collect_best(requests, search, entries, entries_count, rank, candidates, &rank);
        if (rank > RANK_MESH)
            break;
        const struct handler_entry *other = pick_of_two(requests, entries, candidates, count);
        uint32_t others = inflight_load(requests->table, other->session);
        if (load > BUSY_TIMES * others + BUSY_MIN) {
            *load_max = (load - BUSY_MIN) / BUSY_TIMES + 1;
            return other;
        }
        *load_max = load + 1;
    }
    return here;
}

enum error handler_select_find(struct requests *requests, const struct choice_search *search,
                               struct choice *choice)
{
    MEMORY_UNINITIALIZED struct handler_entry entries[ENTRIES_MAX];
    MEMORY_UNINITIALIZED uint8_t candidates[ENTRIES_MAX];
    enum rank best = RANK_MOVED;
    size_t entries_count = 0, candidates_count = 0;
    /* If all nodes have replied that they no longer serve the path, its parent is tried. */
    for (struct span path = search->path; path.bytes > 0 && best == RANK_MOVED;
         path = path_parent(entries[0].path)) {
        entries_count = directory_find_handlers(requests->env.directory, search->kind, path,
                                                entries, ENTRIES_MAX);
        if (entries_count == 0)
            break;
        if (entries_count > 1 && search->kind != HANDLER_MISSING_TOPIC)
            handler_health_scan(&requests->health, requests->table);
        candidates_count =
            collect_best(requests, search, entries, entries_count, RANK_HERE, candidates, &best);
        if (search->scope == CHOICE_LOCAL)
            break; /* handlers on other nodes are more specific */
    }
    /* A node serves no session before it has synchronized. So only a request from another node can
     * come at such a moment. */
    if (best == RANK_MOVED)
        return requests->env.status->is_synced ? ERROR_NO_HANDLER : ERROR_CLUSTER_ROUTING;
    if (best == RANK_UNREACHABLE)
        return ERROR_CLUSTER_ROUTING;
    bool is_for_all = best <= RANK_ZONE && candidates_count < entries_count &&
                      is_shared(search, entries, entries_count);
    if (is_for_all)
        candidates_count = collect_reachable(requests, search, entries, entries_count, candidates);
    const struct handler_entry *entry =
        pick_of_two(requests, entries, candidates, candidates_count);
    uint32_t load_max = UINT32_MAX;
    if (!is_for_all && best == RANK_HERE && entries_count > candidates_count &&
        search->scope == CHOICE_MESH && search->kind == HANDLER_REQUEST)
        entry = offload_busy_handler(requests, search, entries, entries_count, entry, &load_max);
    bool is_trial = checks_health(requests, search) &&
                    handler_health_begin_trial(&requests->health, entry->session);
    *choice = (struct choice){
        .session = entry->session,
        .instance = entry->instance,
        .path = entry->path,
        .keys = registrations_keys(entry->value),
        .is_local = entry->instance == requests->env.context->instance,
        .is_random = candidates_count > 1 || is_trial,
        .load_max = load_max,
    };
    return ERROR_OK;
}

bool handler_select_has_connected(struct requests *requests, enum handler_kind kind,
                                  struct span path)
{
    const struct choice_search search = {.kind = kind, .path = path, .needs_connected = true};
    struct choice choice;
    return handler_select_find(requests, &search, &choice) == ERROR_OK;
}

enum error handler_select_request(struct requests *requests, struct span path,
                                  const struct inflight *inflight, enum choice_scope scope,
                                  struct choice *choice)
{
    const struct choice_search search = {
        .kind = HANDLER_REQUEST,
        .path = path,
        .scope = scope,
        .gone = inflight->moved_from,
        .gone_count = inflight->moves,
    };
    enum error error = handler_select_find(requests, &search, choice);
    if (error != ERROR_OK || scope != CHOICE_LOCAL)
        return error;
    const struct session *session = sessions_find(requests->env.sessions, choice->session);
    bool is_away = session != NULL && session->is_connection_lost;
    return is_away && handler_select_has_connected(requests, HANDLER_REQUEST, path)
               ? ERROR_NO_HANDLER
               : ERROR_OK;
}
