/* amendments.h - applies amendments: messages that erase or replace an earlier one, their target.
 *
 * The target is rewritten in place, so snapshots and compacted files hold only its current content.
 * A replaced message keeps its version, number, time and author. An erased one keeps its version,
 * number and identity; it still counts toward the rule's `last`, and is encoded as a STUB. An
 * amendment that another one supersedes is erased in the same way.
 *
 * An amendment is newer than its target, and retention trims the oldest first. It therefore
 * outlives the target, and applies again if an old file or another log brings the original.
 *
 * Whether an amendment counts toward `last` is recorded in its entry, because all nodes must trim
 * alike. A new one does not count, but a file can hold amendments that do.
 * Memory: 32 to 64 bytes of MEMORY_TABLES per target. */
#ifndef WEFT_MESH_TOPICS_STORE_AMENDMENTS_H
#define WEFT_MESH_TOPICS_STORE_AMENDMENTS_H

#include "mesh/topics/index/history.h"

/* Returns whether a SET with `amends` names a message that readers can get or, with `notify`, one
 * that they may have received earlier. `history` may be NULL. */
bool amendments_has_target(const struct topics *topics, const struct history *history,
                           const struct topic_set *set);

/* Fills in the parts of a new amendment, and reports if the path has too many. */
void amendments_prepare(struct topics *topics, const struct history *history,
                        const struct topic_set *set, struct topic_parts *parts);

/* Applies a linked amendment to its target, or the current amendment to a linked message.
 * history_reserve_amendment must have succeeded for an amendment. Without memory, an entry that
 * must change is dropped instead. Returns false if that was `entry`. */
bool amendments_apply(struct topics *topics, struct topic *entry);

/* Erases a message of which another log has an erased copy. It may be dropped, as above. */
void amendments_erase_copy(struct topics *topics, struct topic *message);

#endif
