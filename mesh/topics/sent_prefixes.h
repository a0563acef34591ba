/* sent_prefixes.h - remembers how much of a value a snapshot has sent to a peer.
 *
 * An append moves a whole value to the end of its log, ahead of the snapshot's cursor. Values that
 * keep growing would thus be sent without end, however little is written. When the cursor meets
 * such a value again, the chunk carries only its new suffix, as a piece.
 *
 * The records are only hints. The receiver verifies that it has the prefix. If not, because a chunk
 * was lost, it changes `suffixes` in its pulls, which invalidates its records.
 * Memory: MEMORY_DIRECTORY, a hash map entry per peer and value, until a minute after the last. */
#ifndef WEFT_MESH_TOPICS_SENT_PREFIXES_H
#define WEFT_MESH_TOPICS_SENT_PREFIXES_H

#include "mesh/topics/store/topic_merge.h"

/* Returns the number under which a pull's sender is recorded, or 0 if it needs whole values. */
uint64_t sent_prefixes_receiver(uint64_t peer, const struct log_pull *pull);

/* Records that the receiver is being sent the topic's current value. */
void sent_prefixes_record(struct topics *topics, uint64_t receiver, const struct topic *topic);

/* Returns whether the receiver was sent a prefix of the value. *entry is then the rest, and points
 * into the topic and `parts`. */
bool sent_prefixes_make_suffix(const struct topics *topics, uint64_t receiver,
                               const struct topic *topic, uint8_t parts[TOPIC_MERGE_TTL_BYTES],
                               struct topic_entry *entry);

/* Frees the records if they are idle or mostly outdated. Must be called periodically. */
void sent_prefixes_expire(struct topics *topics);

#endif
