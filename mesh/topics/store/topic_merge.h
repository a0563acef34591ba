/* topic_merge.h - merges log entries into the tree and writes this node's own log.
 * For each path the highest version (term, instance, n) over all logs wins, so nodes that have
 * merged the same entries agree, whatever the order. A removal stays as a tombstone, from which
 * nodes that missed it learn of it.
 * Memory: MEMORY_TOPICS. */
#ifndef WEFT_MESH_TOPICS_STORE_TOPIC_MERGE_H
#define WEFT_MESH_TOPICS_STORE_TOPIC_MERGE_H

#include "mesh/topics/internal.h"

enum {
    TOMBSTONES_MAX = 100000,
    TOMBSTONE_TTL_HOURS = 24,
    /* Beyond TOMBSTONES_MAX, tombstones still stay this long, which covers a member that lags or is
     * reading a snapshot. With half of it, a joiner might miss some. */
    TOMBSTONE_TTL_MIN_S = 60,
};

/* Merges one entry of that writer's log and delivers the change to local subscribers. Returns
 * ERROR_OK also if the entry is superseded, or conflicts with another at its position (which is
 * counted). ERROR_LIMIT_REACHED: out of memory, and nothing changed. */
enum error topic_merge_entry(struct topics *topics, struct log_writer *log_writer,
                             const struct topic_entry *entry);

/* Returns a new term, above all known ones. */
uint64_t topic_merge_new_term(struct topics *topics);

/* Assigns the next version of a topic (NULL: a new one) that this node sequences: the next `n` if
 * this node wrote the current version, otherwise the first of a new term. A view continues all
 * values of earlier eras in its first term, so that millions of them do not use up its terms. */
void topic_merge_next_version(struct topics *topics, const struct topic *topic,
                              struct topic_entry *entry);

/* Returns the topic as a log entry with the full value, but without a TTL or the options of an
 * EMIT. The result points into the topic. */
struct topic_entry topic_merge_entry_of(const struct topic *topic);

/* The same with both, which it encodes in `parts`. */
enum { TOPIC_MERGE_TTL_BYTES = TOPIC_PARTS_BYTES_MAX };
struct topic_entry topic_merge_entry_with_ttl(const struct topics *topics,
                                              const struct topic *topic,
                                              uint8_t parts[TOPIC_MERGE_TTL_BYTES]);

/* Returns whether the write is a retained message that a member of the previous release has
 * resubmitted after a partition, and that must not replace the topic. */
bool topic_merge_is_outdated(const struct topic *topic, const struct topic_set *set);

/* topic_merge_drop frees an entry locally. topic_merge_end_value turns it into a history head with
 * that version, and notifies subscribers that its value is gone. */
void topic_merge_drop(struct topics *topics, struct topic *topic);

/* The same, but subscribers learn that a value is gone. */
void topic_merge_retract(struct topics *topics, struct topic *topic);
void topic_merge_end_value(struct topics *topics, struct topic *topic,
                           const struct topic_version *version);

/* Frees tombstones that are too old or too many. */
void topic_merge_expire_tombstones(struct topics *topics);

void topic_merge_clear(struct topics *topics);

void topic_merge_check(const struct topics *topics);

/* Assigns the next position to a versioned entry, merges it, and appends it to this node's log.
 * Local subscribers receive a value before any peer has it; log_flush pushes it later.
 * ERROR_LIMIT_REACHED: nothing was written. */
enum error topic_merge_write(struct topics *topics, struct topic_entry *entry);

/* The same for an entry with `parts`, which it encodes first. */
enum error topic_merge_write_parts(struct topics *topics, struct topic_entry *entry,
                                   const struct topic_parts *parts);

/* Writes a current entry into this node's log, with the version that it has. */
enum error topic_merge_write_copy(struct topics *topics, const struct topic *topic);

/* Logs the value or tombstone on which a call in a view has succeeded without a change, so that a
 * quorum confirms that this node still sequenced it. A version of an earlier era gets a new one,
 * or an unacknowledged entry from a view in between could supersede it. */
enum error topic_merge_reaffirm(struct topics *topics, const struct topic *topic);

/* Removes a value, or renews a tombstone, in a new term. See later_writes.h for its time. */
enum error topic_merge_write_removal(struct topics *topics, const struct topic *topic,
                                     uint64_t time_ms, bool is_dated);

/* Returns the entry and the parts that repeat a value or tombstone, dated with the time that it
 * has. Their spans point into the topic. */
struct topic_entry topic_merge_entry_anew(const struct topics *topics, const struct topic *topic,
                                          struct topic_parts *parts);

/* Writes such an entry to its topic, in a new term. */
enum error topic_merge_write_anew(struct topics *topics, const struct topic *topic,
                                  struct topic_entry *entry, const struct topic_parts *parts);

#endif
