/* topic_quota.h - admission control for the number and total size of topics.
 *
 * Limits apply to what a sequencer accepts, never to what a node merges, because a replica that
 * refused an entry would diverge permanently. Every node holds every topic, so the smallest limits
 * among the serving members apply to all. They travel in LOG_COLLECT and LOG_COLLECTED.
 *
 * Each sequencer checks only the topics that it knows. The N sides of a partition can therefore
 * accept up to N times the limit; connected nodes exceed it by what they accept during one push. */
#ifndef WEFT_MESH_TOPICS_STORE_TOPIC_QUOTA_H
#define WEFT_MESH_TOPICS_STORE_TOPIC_QUOTA_H

#include "mesh/topics/internal.h"

/* Returns the topic's accounted size, which unlike its memory is the same on every node. Tombstones
 * cost nothing, so that removing always frees quota. */
uint64_t topic_quota_cost(const struct topic *topic);

/* Adds the topic's size to the usage (sign 1), or subtracts it (-1). */
void topic_quota_charge(struct topics *topics, const struct topic *topic, int sign);

/* Accounts for bytes that were appended to the topic's value. */
void topic_quota_charge_piece(struct topics *topics, const struct topic *topic, size_t bytes);

/* Applies topics.quotas. O(topics) if its prefixes have changed. */
void topic_quota_reconfigured(struct topics *topics);

/* Returns this node's configured limits. */
struct topic_limits topic_quota_own(const struct topics *topics);

/* Stores a member's limits (0: none announced). */
void topic_quota_limits_received(struct topics *topics, struct log_writer *log_writer,
                                 uint64_t bytes_max, uint64_t entries_max);

/* Recomputes the limits after a node joined, left or began to serve.
 * O(members). */
void topic_quota_members_changed(struct topics *topics);

/* Call before serving a LOG_PULL. A peer that is no member here yet is joining, so it catches up
 * by snapshot too. */
void topic_quota_pull_received(struct topics *topics, uint64_t peer);

/* Returns NULL if a value of that size fits. Otherwise counts the refusal and returns a static
 * message for LIMIT_REACHED. `topic` is NULL or a tombstone if the SET creates it. O(1). */
const char *topic_quota_admit(struct topics *topics, const struct topic *topic, struct span path,
                              size_t value_bytes);

/* Returns the usage of the tighter limit in percent. It can exceed 100 after a partition. */
uint32_t topic_quota_percent(const struct topics *topics);

/* Recomputes the limits, and makes a new member catch up by snapshot. A returning one does so if
 * values expire, because the TTLs in the ring are as old as its absence. */
void topic_quota_member_joined(struct topics *topics, const struct log_writer *log_writer);

#endif
