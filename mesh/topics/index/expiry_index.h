/* expiry_index.h - the deadlines of values with a TTL, in a binary min-heap.
 *
 * Deadlines are on the monotonic clock. A log entry carries the time that is left when it is
 * encoded, so the wall clocks of nodes need not agree; only the topics file depends on one.
 * Memory: 16 to 64 bytes of MEMORY_TOPICS per value with a TTL. */
#ifndef WEFT_MESH_TOPICS_INDEX_EXPIRY_INDEX_H
#define WEFT_MESH_TOPICS_INDEX_EXPIRY_INDEX_H

#include "mesh/topics/internal.h"

struct expiry_item {
    uint64_t check_ns; /* the deadline, or a later time after expiry_index_postpone */
    struct topic *topic;
};

static inline bool expiry_index_has(const struct topic *topic)
{
    return topic_tree_has_value(topic) && topic->expires_ns != 0;
}

void expiry_index_clear(struct topics *topics); /* must be empty */

/* Makes room for one more value. Returns false without memory. */
bool expiry_index_reserve(struct topics *topics);

/* Gives a deadline to a value that has none, after expiry_index_reserve. O(log values). */
void expiry_index_add(struct topics *topics, struct topic *topic, uint64_t ttl_ms);

/* Removes a value's deadline. The room for it stays reserved. O(log values). */
void expiry_index_remove(struct topics *topics, struct topic *topic);

/* Returns the time that is left, at least 1; 0: the topic does not expire. */
uint64_t expiry_index_left_ms(const struct topics *topics, const struct topic *topic);

/* Returns the value whose check is due first, or NULL if none is due. */
struct topic *expiry_index_next_due(const struct topics *topics);

/* Moves the check of that value to a later time. Its deadline stays. */
void expiry_index_postpone(struct topics *topics, struct topic *topic, uint64_t check_ns);

/* Sets the timer to the first check, but not before expiry.resume_ns. */
void expiry_index_schedule(struct topics *topics);

/* From now on, counts the values with a deadline up to that time in expiry.awaited. O(values). */
void expiry_index_await(struct topics *topics, uint64_t until_ns);

void expiry_index_check(const struct topics *topics);

#endif
