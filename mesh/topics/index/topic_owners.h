/* topic_owners.h - tracks the sessions that own topics (remove_with_session) and detects their end.
 *
 * A session has ended once it has been absent from the directory for a second; orphans.h then
 * removes its topics. If its node is lost, the node may return with it, so the reconnect timeout
 * applies instead. It also applies to a session that arrived with older topics and was never in the
 * directory, because a new node does not know the sessions of nodes lost before it started.
 *
 * The smaller side of a partition removes no owned topics, not even those of the clients that it
 * loses, because they may have failed over. A removal by the other side merges like any other
 * write.
 * Memory: MEMORY_TOPICS, one record per session. */
#ifndef WEFT_MESH_TOPICS_INDEX_TOPIC_OWNERS_H
#define WEFT_MESH_TOPICS_INDEX_TOPIC_OWNERS_H

#include "mesh/topics/internal.h"

void topic_owners_init(struct topics *topics);
void topic_owners_clear(struct topics *topics);

/* Returns the session's record, creating it if necessary. Returns NULL without memory. */
struct topic_owner *topic_owners_get(struct topics *topics, struct session_id session);

/* Drops one topic's reference and frees the record with the last one. Accepts NULL. */
void topic_owners_release(struct topics *topics, struct topic_owner *owner);

/* Iterates over all records, from *cursor == 0 until it returns NULL. */
struct topic_owner *topic_owners_next(const struct topics *topics, uint32_t *cursor);

struct topic_owner *topic_owners_find(const struct topics *topics, struct session_id session);

/* Marks the subscriptions to a topic that is about to be removed, if its owner's end is the cause.
 * A missing-topic handler may then create it again, but must not undo a client's removal. */
void topic_owners_note_removal(struct topics *topics, const struct topic *topic);

/* Records the result of a directory lookup. Returns true if the session has just ended. */
bool topic_owners_update(struct topics *topics, struct topic_owner *owner,
                         enum topic_owner_state state, uint32_t epoch, bool is_minority);

void topic_owners_check(const struct topics *topics);

/* Returns the session whose end removes the topic; NULL: none. */
static inline const struct topic_owner *topic_owners_of(const struct topic *topic)
{
    return topic_tree_has_value(topic) ? topic->owner : NULL;
}

#endif
