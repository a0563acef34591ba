/* history_merge.h - publishes and merges messages, and expires them by age. */
#ifndef WEFT_MESH_TOPICS_STORE_HISTORY_MERGE_H
#define WEFT_MESH_TOPICS_STORE_HISTORY_MERGE_H

#include "mesh/topics/index/history.h"

/* Publishes a SET with TOPIC_SET_MESSAGE that this node sequences. */
void history_merge_publish(struct topics *topics, const struct topic_set *set, struct span body,
                           struct topic_result *result);

/* Removes all messages by writing a floor. ERROR_LIMIT_REACHED: nothing changed. */
enum error history_merge_remove(struct topics *topics, struct history *history);

/* Deletes the messages up to `version` on all nodes. Returns false without memory. */
bool history_merge_raise_floor(struct topics *topics, struct history *history,
                               const struct topic_version *version, uint64_t number);

/* Delivers this node's own messages after topics->confirmed has risen from `before`. */
void history_merge_confirmed(struct topics *topics, uint64_t before);

/* Writes a crash stub into every history, with the first term after a crash of the whole cluster.
 * Readers learn that messages may be lost, and their numbers are not reused. */
void history_merge_mark_crash(struct topics *topics, uint64_t term);

/* Frees a message or floor locally, as if it had never arrived. */
void history_merge_drop(struct topics *topics, struct topic *topic);

/* Returns whether a message of that version, which is not stored, would be dropped on arrival. */
bool history_merge_is_superseded(struct topics *topics, struct span path,
                                 const struct topic_version *version);

/* First step in merging a MESSAGE, AMENDMENT, STUB or FLOOR: finds or creates the history,
 * replacing an older value. HISTORY_SUPERSEDED: the entry must not be merged. */
enum history_verdict { HISTORY_READY, HISTORY_SUPERSEDED, HISTORY_NO_MEMORY };
enum history_verdict history_merge_prepare(struct topics *topics, const struct topic_entry *entry);

/* Second step, once the entry is in the tree. */
void history_merge_commit(struct topics *topics, struct topic *topic, uint8_t entry_type);

/* Frees a history that a value or tombstone supersedes. The caller reuses its head entry. */
void history_merge_end(struct topics *topics, struct topic *head, const struct topic_entry *entry);

void history_merge_init(struct topics *topics);
void history_merge_clear(struct topics *topics);

/* Drops the messages that are too old, locally, before the node admits clients. O(histories). */
void history_merge_open(struct topics *topics);

/* Rebuilds the rules, and schedules a sweep in which every history refreshes its own. */
void history_merge_rules_changed(struct topics *topics);

#endif
