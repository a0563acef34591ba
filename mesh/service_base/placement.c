#include "mesh/service_base/placement.h"

#include "proto/topic.h"

uint32_t placement_rank(const struct peers *peers, uint8_t bucket, placement_filter_fn *is_eligible,
                        const void *self, uint64_t instances[], uint32_t limit)
{
    uint64_t weights[PLACEMENT_RANKED_MAX];
    uint64_t hash = topic_path_hash(span_of(&bucket, 1));
    const struct node *node = NULL;
    uint32_t count = 0;
    require(limit <= PLACEMENT_RANKED_MAX);
    while ((node = peers_next(peers, node)) != NULL) {
        uint64_t weight = topic_weight(hash, node->instance);
        uint32_t rank = count;
        while (rank > 0 && weights[rank - 1] < weight)
            rank--;
        if (rank == limit || !is_eligible(self, node->instance)) /* few get as far as the filter */
            continue;
        count += count < limit;
        for (uint32_t i = count - 1; i > rank; i--) {
            weights[i] = weights[i - 1];
            instances[i] = instances[i - 1];
        }
        weights[rank] = weight;
        instances[rank] = node->instance;
    }
    return count;
}

struct zone_search {
    const struct peers *peers;
    placement_filter_fn *is_eligible;
    const void *self;
    const uint64_t *chosen;
    uint32_t count;
    bool needs_new_zone;
};

static bool is_candidate(const void *self, uint64_t instance)
{
    const struct zone_search *search = self;
    struct span zone = peers_zone(peers_find(search->peers, instance));
    bool is_new_zone = !span_equal(zone, span_text(search->peers->context->config->zone));
    for (uint32_t i = 0; i < search->count; i++) {
        if (search->chosen[i] == instance)
            return false;
        if (span_equal(zone, peers_zone(peers_find(search->peers, search->chosen[i]))))
            is_new_zone = false;
    }
    return (is_new_zone || !search->needs_new_zone) && search->is_eligible(search->self, instance);
}

static bool has_other_zone(const struct peers *peers)
{
    struct span own = span_text(peers->context->config->zone);
    for (const struct node *node = NULL; (node = peers_next(peers, node)) != NULL;) {
        if (!span_equal(peers_zone(node), own))
            return true;
    }
    return false;
}

uint32_t placement_spread(const struct peers *peers, uint8_t bucket,
                          placement_filter_fn *is_eligible, const void *self, uint64_t instances[],
                          uint32_t limit)
{
    struct zone_search search = {peers, is_eligible, self, instances, 0, has_other_zone(peers)};
    while (search.needs_new_zone && search.count < limit &&
           placement_rank(peers, bucket, is_candidate, &search, instances + search.count, 1) > 0)
        search.count++;
    search.needs_new_zone = false;
    return search.count + placement_rank(peers, bucket, is_candidate, &search,
                                         instances + search.count, limit - search.count);
}
