/* pool_sample.c - stratified sampling, in which the handlers with equal `share` are a stratum. */
#include "mesh/requests/pool_sample.h"

#include "mesh/directory/directory_search.h"
#include "mesh/requests/split_groups.h"

/* The strata take at most 80 of the 128 entries, which leaves the sample's local handlers. */
enum { STRATA_MAX = SPLIT_GROUPS_MAX + 4, PER_STRATUM = 4 };

struct strata {
    size_t count, entries_count;
    uint64_t shares[STRATA_MAX];
    uint8_t sizes[STRATA_MAX];
    struct handler_entry entries[STRATA_MAX * PER_STRATUM];
};

static void offer_handler(struct strata *strata, const struct handler *handler)
{
    uint64_t share = handler_value_decode(handler_index_value(handler)).share;
    size_t at = 0;
    while (at < strata->count && strata->shares[at] != share)
        at++;
    if (at == STRATA_MAX || strata->sizes[at] == PER_STRATUM ||
        !moving_handlers_is_connected(handler))
        return;
    strata->count += at == strata->count;
    strata->shares[at] = share;
    strata->sizes[at]++;
    strata->entries[strata->entries_count++] = directory_search_entry(handler);
}

static bool has_shares(const struct handler_path *all)
{
    for (uint32_t i = 0; i < all->count; i++) {
        if (handler_value_decode(handler_index_value(all->at[i])).share != 0)
            return true;
    }
    return false;
}

static bool has_entry(const struct strata *strata, const struct handler_entry *entry)
{
    for (size_t i = 0; i < strata->entries_count; i++) {
        if (session_id_equal(strata->entries[i].session, entry->session) &&
            strata->entries[i].instance == entry->instance)
            return true;
    }
    return false;
}

static void merge_strata(struct requests *requests, const struct handler_path *all,
                         struct handler_pool *pool)
{
    struct strata strata = {};
    uint64_t start = random_below(&requests->env.context->random, all->count);
    for (uint32_t i = 0; i < all->count; i++)
        offer_handler(&strata, all->at[(start + i) % all->count]);
    size_t kept = 0;
    for (size_t i = 0; i < pool->count && kept + strata.entries_count < POOL_ENTRIES_MAX; i++) {
        if (!has_entry(&strata, &pool->entries[i]))
            pool->entries[kept++] = pool->entries[i];
    }
    memcpy(&pool->entries[kept], strata.entries, strata.entries_count * sizeof strata.entries[0]);
    pool->count = kept + strata.entries_count;
}

void pool_sample_include_shares(struct requests *requests, struct handler_pool *pool)
{
    const struct directory *directory = requests->env.directory;
    const struct handler_path *all =
        directory_registered_at(directory, HANDLER_REQUEST, pool->entries[0].path);
    struct plain_path *plain = &requests->plain_paths[all->number % REQUESTS_PLAIN_PATHS];
    uint64_t changes = directory_handler_changes(directory);
    if (plain->number == all->number && plain->changes == changes)
        return;
    if (has_shares(all))
        merge_strata(requests, all, pool);
    else
        *plain = (struct plain_path){all->number, changes};
}
