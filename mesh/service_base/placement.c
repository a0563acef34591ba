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
        if (!is_eligible(self, node->instance))
            continue;
        while (rank > 0 && weights[rank - 1] < weight)
            rank--;
        if (rank == limit)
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
