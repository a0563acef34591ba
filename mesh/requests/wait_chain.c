/* wait_chain.c - links nested requests to their parents, and computes their chains.
 *
 * (W1) a handler's `waiting_jobs` is the number of its requests whose `children` is not 0 */
#include "mesh/requests/wait_chain.h"

#include "proto/hash.h"

enum { BITS_PER_POOL = 5, BIT_INDEX_BITS = 6 };

/* Returns the set of one pool. It is part of the node protocol. */
static uint64_t set_of(struct span path)
{
    uint64_t hash = hash_mix(hash_fnv1a(HASH_FNV1A_SEED, path)), set = 0;
    for (int i = 0; i < BITS_PER_POOL; i++, hash >>= BIT_INDEX_BITS)
        set |= UINT64_C(1) << hash % 64;
    return set;
}

bool wait_chain_has(uint64_t pools, struct span path)
{
    return pools != 0 && (set_of(path) & ~pools) == 0;
}

/* Returns the request with that number if the child's caller is serving it, or else NULL. */
static struct inflight *find_parent(struct requests *requests, const struct inflight *child,
                                    uint64_t number)
{
    struct inflight *parent = inflight_of_number(requests->table, number);
    return parent != nullptr && parent->ends[INFLIGHT_HANDLER].end_type == INFLIGHT_AT_SESSION &&
                   parent->ends[INFLIGHT_HANDLER].slot == child->ends[INFLIGHT_CALLER].slot
               ? parent
               : nullptr;
}

/* Returns the handler whose slot the request holds, or NULL. */
static struct local_handler *find_holder(struct requests *requests, const struct inflight *inflight)
{
    struct local_handler *handler =
        local_handlers_of_number(requests->local_handlers, inflight->local_handler);
    return handler != nullptr && inflight->selection.is_limited && inflight->count == 1 ? handler
                                                                                        : nullptr;
}

void wait_chain_link(struct requests *requests, struct inflight *inflight, uint64_t parent)
{
    struct inflight *job = find_parent(requests, inflight, parent);
    struct local_handler *handler = job == nullptr ? nullptr : find_holder(requests, job);
    if (job == nullptr || (handler == nullptr && job->chain.lineage == 0))
        return;
    inflight->parent = parent;
    if (handler != nullptr && job->children++ == 0)
        handler->waiting_jobs++;
    wait_chain_update(requests, inflight);
}

void wait_chain_update(struct requests *requests, struct inflight *inflight)
{
    const struct inflight *job = find_parent(requests, inflight, inflight->parent);
    const struct local_handler *handler = job == nullptr ? nullptr : find_holder(requests, job);
    inflight->chain = job == nullptr ? (struct wait_chain){} : job->chain;
    if (handler == nullptr)
        return;
    struct span path = local_handlers_path(handler);
    const struct wait_chain waiting = request_queues_chain(requests, path);
    inflight->chain.lineage |= set_of(path) | waiting.lineage;
    if (handler->waiting_jobs >= handler->concurrency)
        inflight->chain.blocked |= set_of(path) | waiting.blocked;
}

void wait_chain_unlink(struct requests *requests, struct inflight *inflight)
{
    struct inflight *job = find_parent(requests, inflight, inflight->parent);
    struct local_handler *handler = job == nullptr ? nullptr : find_holder(requests, job);
    if (handler != nullptr && job->children > 0 && --job->children == 0)
        handler->waiting_jobs--;
}
