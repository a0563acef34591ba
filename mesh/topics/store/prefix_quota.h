/* prefix_quota.h - limits the stored bytes at and below path prefixes (topics.quotas).
 *
 * A `+` in a rule gives each prefix that it matches a quota of its own. As in topic_quota.h, the
 * limits apply to what a sequencer accepts, never to what a node merges.
 * Memory: a counter in MEMORY_TOPICS for each limited prefix that has values. */
#ifndef WEFT_MESH_TOPICS_STORE_PREFIX_QUOTA_H
#define WEFT_MESH_TOPICS_STORE_PREFIX_QUOTA_H

#include "mesh/topics/internal.h"

/* Forgets all usage if the configured prefixes have changed, and returns whether they have. */
bool prefix_quota_reconfigured(struct topics *topics);
void prefix_quota_clear(struct topics *topics);

/* Adds bytes, which may be negative, to the usage of the path's limited prefixes. O(rules). */
void prefix_quota_charge(struct topics *topics, struct span path, int64_t bytes);

/* Returns whether that many more bytes fit under all of them. Logs a prefix that is full. */
bool prefix_quota_admit(struct topics *topics, struct span path, uint64_t bytes);

#endif
