/* views.h - the views that this node knows, and what follows from the one that serves.
 *
 * A view binds an era to one list of members, over which paths are hashed. Its cut has the highest
 * position of each log among a quorum that had stopped confirming earlier eras, and therefore
 * contains every acknowledged write. docs/internals/replication.md has the protocol; change no rule
 * without tests/model/.
 *
 * A receipt or a waiting write from an earlier era succeeds only if the chain of predecessors
 * leads back to its view, and every cut on the way contains it. Otherwise later versions may not
 * build on that write, and the result is OUTCOME_UNKNOWN.
 *
 * A value from a file or from beyond the cut may contain appends whose receipts are missing. A
 * node that uses it moves the receipt horizon (receipts.h), and sends that with its next entry,
 * so that no retry runs twice. For a file, the horizon moves only to when the node first saw it,
 * and not at all if another log has the same value within the cut. A view that needed newcomers
 * moves it too.
 * Memory: up to VIEWS_MAX records in MEMORY_DIRECTORY, with about 50 bytes per log. */
#ifndef WEFT_MESH_TOPICS_INDEX_VIEWS_H
#define WEFT_MESH_TOPICS_INDEX_VIEWS_H

#include "mesh/topics/internal.h"

struct view_record {
    struct log_view fields; /* as received */
    uint64_t received_ns;
    uint64_t *members; /* behind `cut`, in the same block */
    uint32_t member_count, log_count;
    struct log_head cut[];
};

/* Returns whether this node may sequence in a view. Raising the term into a later era, for whatever
 * reason, ends that at once. */
static inline bool views_is_serving(const struct topics *topics)
{
    return topics->term < topics->views.term_limit;
}

/* Returns whether writes must wait for a view. */
static inline bool views_is_changing(const struct topics *topics)
{
    return topics->views.is_enabled && !views_is_serving(topics);
}

/* Stores a record unless its era is known. `cut` has well-formed groups of log_head. Returns false
 * without memory. */
bool views_add(struct topics *topics, const struct log_view *fields, struct span cut);

/* Frees the records that no receipt can need any more, or all of them. */
void views_expire(struct topics *topics);
void views_clear(struct topics *topics);

/* Returns the record with the highest era, or NULL. */
const struct view_record *views_newest(const struct topics *topics);

uint64_t views_age_ms(const struct topics *topics, const struct view_record *view);

/* Returns how many members must install the view, and confirm each of its writes. */
uint32_t views_quorum(const struct topics *topics, const struct view_record *view);

/* Returns whether the member, which may be this node, is known to have installed the view last. */
bool views_is_installed_at(const struct view_record *view, const struct log_writer *member);

/* Returns whether a quorum has. O(members). */
bool views_is_installed_by_quorum(struct topics *topics, const struct view_record *view);

/* Returns whether the view that served last builds on an entry that was written in `era`. If not, a
 * view in between may have continued the path without it. */
bool views_has_kept(const struct topics *topics, uint64_t era, uint64_t writer, uint64_t position);

/* Returns whether views apply, and the topic's version is from before the serving one. */
bool views_is_inherited(const struct topics *topics, const struct topic *topic);

/* Moves the receipt horizon of all nodes if the version (NULL: none) may contain appends whose
 * receipts some of them lack. Call it before the version is used for a write or a copy. */
void views_prepare_use(struct topics *topics, const struct topic *topic);

/* Returns whether the coordinator is dead, or has been silent for VIEW_SILENCE_MS. */
bool views_has_lost_coordinator(struct topics *topics);

/* Sends LOG_VIEW with this node's state, unless the peer is unreachable. */
void views_send(struct topics *topics, const struct log_writer *peer, struct log_view fields,
                struct span body);

/* Sends it to every serving peer. */
void views_broadcast(struct topics *topics, struct log_view fields);

/* Sends the records that are newer than the peer's, oldest first. */
void views_send_records(struct topics *topics, const struct log_writer *peer);

#endif
