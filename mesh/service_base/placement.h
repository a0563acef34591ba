/* placement.h - chooses the nodes that hold the replicas of a bucket of sessions, by rendezvous
 * hashing. All nodes rank alike, so a node finds replicas without asking who holds them. */
#ifndef WEFT_MESH_SERVICE_BASE_PLACEMENT_H
#define WEFT_MESH_SERVICE_BASE_PLACEMENT_H

#include "mesh/service_base/peers.h"

enum { PLACEMENT_RANKED_MAX = 16 };

typedef bool placement_filter_fn(const void *self, uint64_t instance);

/* Fills in up to `limit` eligible live members, best first, and returns their number.
 * O(members). */
uint32_t placement_rank(const struct peers *peers, uint8_t bucket, placement_filter_fn *is_eligible,
                        const void *self, uint64_t instances[], uint32_t limit);

/* Like placement_rank, but prefers zones that have no copy yet. This node's zone has one. */
uint32_t placement_spread(const struct peers *peers, uint8_t bucket,
                          placement_filter_fn *is_eligible, const void *self, uint64_t instances[],
                          uint32_t limit);

#endif
