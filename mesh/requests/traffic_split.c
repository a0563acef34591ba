/* traffic_split.c - chooses a group by its credit. Credits are in parts of a request, of which
 * REGISTRATION_SHARE_ALL make one. A new credit is due with the probability of its share, so a
 * record that is dropped, or that there is no memory for, costs only precision. */
#include "mesh/requests/traffic_split.h"

#include "mesh/requests/handler_fit.h"
#include "mesh/requests/split_groups.h"

#define UNUSED_NS (300000 * MS_NS)

/* A group that was busy catches up on this many requests, which evens out the lengths of jobs, and
 * does not flood it after a stall. */
enum { CREDIT_MAX = 16 * REGISTRATION_SHARE_ALL };

struct group_credit {
    uint64_t share; /* the group's, as in struct handler_value */
    int32_t credit;
    uint16_t threshold; /* it is due for a request that takes its credit above this */
    uint16_t weight;    /* 0 for the main group, which needs no credit */
};

struct split_record {
    struct keyed_record header;
    uint64_t used_ns;
    uint8_t count;
    struct group_credit credits[SPLIT_GROUPS_MAX];
};

/* A pool, as one request sees it. */
struct split_view {
    struct split_groups groups;
    uint32_t free; /* a bit for each group with a free entry */
    uint8_t group_of[POOL_ENTRIES_MAX];
    bool is_free[POOL_ENTRIES_MAX]; /* usable, not busy, and fast enough */
};

static struct hashmap_key key_of(uint32_t path_key)
{
    return (struct hashmap_key){path_key, path_key};
}

static void prune_if_due(struct requests *requests, uint64_t now_ns)
{
    struct split_record *record;
    if (now_ns - requests->splits_pruned_ns < UNUSED_NS)
        return;
    requests->splits_pruned_ns = now_ns;
    for (uint32_t cursor = 0; (record = keyed_next(&requests->splits, &cursor)) != nullptr;) {
        if (now_ns - record->used_ns >= UNUSED_NS)
            keyed_remove(&requests->splits, record);
    }
}

/* Returns nullptr without memory. */
static struct split_record *get_record(struct requests *requests, uint32_t path_key)
{
    struct split_record *record = keyed_find(&requests->splits, key_of(path_key));
    if (record != nullptr)
        return record;
    prune_if_due(requests, requests->env.context->now_ns);
    return keyed_add(&requests->splits, key_of(path_key), sizeof *record);
}

static uint16_t draw_threshold(struct requests *requests)
{
    return (uint16_t)random_below(&requests->env.context->random, REGISTRATION_SHARE_ALL);
}

/* A group that is not usable has no credit, so it gets no burst when it returns. */
static void update_record(struct requests *requests, struct split_record *record,
                          const struct split_groups *groups)
{
    for (uint8_t i = 0; i < groups->count; i++) {
        struct group_credit *credit = &record->credits[i];
        if (i >= record->count || credit->share != groups->shares[i])
            *credit = (struct group_credit){.share = groups->shares[i],
                                            .threshold = draw_threshold(requests)};
        credit->weight = i == groups->main ? 0 : groups->weights[i];
    }
    record->count = groups->count;
    record->used_ns = requests->env.context->now_ns;
}

/* Returns the worst rank at which a handler is usable. A standby is left out, and replaces the
 * others only if they are silent or gone. Errors may be the callers' fault, and timeouts the
 * load's, so they are no reason to use a version that was given no traffic. */
static enum rank find_usable_rank(const struct handler_pool *pool, const uint64_t *shares,
                                  bool *is_standby_only)
{
    enum rank best = RANK_MOVED;
    for (size_t i = 0; i < pool->count; i++) {
        if (pool->ranks[i] < best && !handler_value_is_standby(shares[i]))
            best = (enum rank)pool->ranks[i];
    }
    *is_standby_only = best > RANK_AVOIDED && pool->best < best;
    return best > RANK_BUSY ? best : RANK_BUSY;
}

static bool can_start(const struct requests *requests, const struct choice_search *search,
                      const struct handler_pool *pool, size_t index, uint64_t left_ns)
{
    const struct handler_entry *entry = &pool->entries[index];
    if (pool->ranks[index] >= RANK_BUSY)
        return pool->ranks[index] > RANK_BUSY && !handler_pool_is_busy(requests, entry, search);
    return !pool->is_limited || service_time_fits(handler_fit_service(requests, entry), left_ns);
}

static void view_pool(const struct requests *requests, const struct choice_search *search,
                      const struct handler_pool *pool, uint64_t left_ns, struct split_view *view)
{
    MEMORY_UNINITIALIZED uint64_t shares[POOL_ENTRIES_MAX];
    bool is_standby_only;
    for (size_t i = 0; i < pool->count; i++)
        shares[i] = handler_value_decode(pool->entries[i].value).share;
    enum rank usable = find_usable_rank(pool, shares, &is_standby_only);
    view->groups = (struct split_groups){};
    view->free = 0;
    for (size_t i = 0; i < pool->count && !is_standby_only; i++) {
        if (pool->ranks[i] <= usable)
            split_groups_add(&view->groups, shares[i]);
    }
    split_groups_weigh(&view->groups);
    for (size_t i = 0; i < pool->count; i++) {
        view->group_of[i] = split_groups_find(&view->groups, shares[i]);
        view->is_free[i] = !is_standby_only && pool->ranks[i] <= usable &&
                           can_start(requests, search, pool, i, left_ns);
        view->free |= (uint32_t)view->is_free[i] << view->group_of[i];
    }
}

/* Returns the free group that is furthest past its threshold, or else the main one. */
static struct split_choice choose_group(const struct split_record *record,
                                        const struct split_view *view)
{
    uint8_t group = view->groups.main;
    uint32_t run = UINT32_MAX;
    int32_t most = 0;
    for (uint8_t i = 0; i < record->count; i++) {
        const struct group_credit *credit = &record->credits[i];
        if (credit->weight == 0 || (view->free >> i & 1) == 0)
            continue;
        int32_t lacking = credit->threshold - credit->credit;
        uint32_t before = lacking < credit->weight ? 1 : (uint32_t)(lacking / credit->weight);
        run = before < run ? before : run;
        if (credit->weight - lacking > most) {
            most = credit->weight - lacking;
            group = i;
        }
    }
    return (struct split_choice){(uint8_t)(group + 1), run};
}

/* Only the main group is waited for. If it has a share, the plain handlers take its overflow. */
static bool may_serve(const struct split_view *view, uint8_t group, size_t index)
{
    if (group != view->groups.main)
        return view->group_of[index] == group && view->is_free[index];
    return view->group_of[index] == group ||
           (view->group_of[index] == SPLIT_PLAIN && (view->free >> group & 1) == 0);
}

struct split_choice traffic_split_choose(struct requests *requests,
                                         const struct choice_search *search,
                                         const struct handler_pool *pool,
                                         const struct inflight *inflight,
                                         struct handler_pool *group)
{
    MEMORY_UNINITIALIZED struct split_view view;
    MEMORY_UNINITIALIZED struct split_record unsaved;
    uint64_t now_ns = requests->env.context->now_ns, end_ns = inflight->deadline.at_ns;
    struct split_record *record = get_record(requests, pool->path_key);
    if (record == nullptr) {
        record = &unsaved;
        record->count = 0;
    }
    view_pool(requests, search, pool, end_ns > now_ns ? end_ns - now_ns : 0, &view);
    update_record(requests, record, &view.groups);
    const struct split_choice choice = choose_group(record, &view);
    memcpy(group, pool,
           offsetof(struct handler_pool, entries) + pool->count * sizeof pool->entries[0]);
    for (size_t i = 0; i < pool->count; i++) {
        if (!may_serve(&view, choice.split - 1, i))
            group->ranks[i] = RANK_MOVED;
    }
    handler_pool_settle(requests, search, group);
    return choice;
}

void traffic_split_count(struct requests *requests, const struct selection *selection,
                         int32_t count)
{
    struct split_record *record = keyed_find(&requests->splits, key_of(selection->path_key));
    for (uint8_t i = 0; record != nullptr && i < record->count; i++) {
        struct group_credit *credit = &record->credits[i];
        int32_t sum = credit->credit + count * credit->weight;
        if (i + 1 == selection->split && credit->weight > 0) {
            sum -= count * REGISTRATION_SHARE_ALL;
            credit->threshold = draw_threshold(requests);
        }
        credit->credit = sum > CREDIT_MAX ? CREDIT_MAX : sum < -CREDIT_MAX ? -CREDIT_MAX : sum;
    }
}
