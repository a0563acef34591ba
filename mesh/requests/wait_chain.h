/* wait_chain.h - detects deadlocks among pools whose handlers make requests, by edge chasing
 * (Chandy, Misra and Haas, 1983).
 *
 * A job keeps its slot while it waits for a nested request. If all jobs of a worker do, that worker
 * is blocked. A nested request carries the set of the blocked pools that wait for it, directly or
 * through other pools. If it would have to wait for one of those, it is refused instead, which ends
 * its job and frees a slot. Any other nested request waits like an ordinary one, so pools that call
 * each other in one direction only are never affected.
 *
 * A set is a Bloom filter of the pools' paths. With three pools in it, one in 2,000 other pools is
 * taken for a member. */
#ifndef WEFT_MESH_REQUESTS_WAIT_CHAIN_H
#define WEFT_MESH_REQUESTS_WAIT_CHAIN_H

#include "mesh/requests/requests.h"

/* Returns whether a set of struct wait_chain has the pool of that path. */
bool wait_chain_has(uint64_t pools, struct span path);

/* Links a local caller's new request to the one that its session serves under that number. Does
 * nothing if that one has ended, or no job with a slot waits for it. */
void wait_chain_link(struct requests *requests, struct inflight *inflight, uint64_t parent);

/* Brings the chain of a linked request up to date. */
void wait_chain_update(struct requests *requests, struct inflight *inflight);

/* Unlinks a request that ends. */
void wait_chain_unlink(struct requests *requests, struct inflight *inflight);

/* Does the opposite for a parent that leaves its handler. */
static inline void wait_chain_release(struct local_handler *handler, struct inflight *inflight)
{
    if (inflight->children == 0)
        return;
    inflight->children = 0;
    handler->waiting_jobs--;
}

#endif
