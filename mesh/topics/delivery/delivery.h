/* delivery.h - encodes a topic change once and queues it for the local subscribers.
 * Memory: the caller owns a topic_message and keeps its topic alive until delivery_message_clear.
 * The encoded form is shared between queues and accounted by the outbox. */
#ifndef WEFT_MESH_TOPICS_DELIVERY_DELIVERY_H
#define WEFT_MESH_TOPICS_DELIVERY_DELIVERY_H

#include "mesh/topics/delivery/topic_delta.h"
#include "mesh/topics/index/history.h"

struct topic_message {
    struct span path;
    const struct topic *topic;     /* of a whole value */
    const struct history *history; /* NULL: it concerns a value */
    const struct topic *late;      /* of a MISSED: the first entry with HISTORY_LATE */
    /* of a MISSED that only advances the cursor: what sessions with `amendments` get instead */
    struct topic_message *amendment;
    /* For an appended value: its buffer, and the full value for clients without pieces. */
    struct append_buffer *append;
    struct topic_message *plain;
    struct topic_delta *delta; /* of a value that replaces a large one; otherwise NULL */
    struct topic_update value;
    struct unsubscribed ended;
    struct topic_missed missed;
    struct outgoing outgoing;
    struct update update;
};

/* Prepare an UPDATE with TOPIC_MARK_* marks, or an UNSUBSCRIBED. */
void delivery_message_of_value(struct topic_message *message, const struct topic *topic,
                               uint8_t marks);
void delivery_message_of_end(struct topic_message *message, const struct topic *topic,
                             enum unsubscribed_reason reason);

/* Prepare a published message, or a MISSED: messages up to the cursor are lost. MISSED is
 * sent only to clients that support it. */
void delivery_message_of_published(struct topic_message *message, const struct history *history,
                                   const struct topic *published);
void delivery_message_of_missed(struct topic_message *message, struct span path,
                                struct history_loss loss, const struct history_cursor *cursor);

/* Sends the topic's value to one session, marked as a snapshot. */
void delivery_send_snapshot(struct topics *topics, struct session *session,
                            const struct topic *topic);

/* Queues the message for one session. Closes the session when out of memory. */
void delivery_send(struct topics *topics, struct session *session, struct topic_message *message);

/* Releases the encoded form after the last delivery_send. */
void delivery_message_clear(struct topics *topics, struct topic_message *message);

/* Returns whether any session has a subscription of either kind. */
static inline bool delivery_has_receivers(const struct topics *topics)
{
    return topics->subscriptions.count > 0 || topics->is_observed;
}

/* Passes the retained values in skipped.missed to the observer, if they are still current. */
void delivery_report_missed(struct topics *topics);

/* Returns a topic's value as subscribers have received it, with the options of its EMIT. */
struct retained_value delivery_retained_value(const struct topics *topics,
                                              const struct topic *topic);

/* Sends a message to all subscribers of its path and clears it. */
void delivery_fanout(struct topics *topics, struct topic_message *message);

/* Returns a delta whose base is the topic's value as last delivered. */
struct topic_delta delivery_delta_from(struct topic *topic);

/* Send a new value, or the removal of a topic or history, to all its subscribers. `delta` may be
 * NULL. */
void delivery_fanout_value(struct topics *topics, const struct topic *topic, bool is_resync,
                           struct topic_delta *delta);
void delivery_fanout_removed(struct topics *topics, const struct topic *topic);

/* Sends a published message to all subscribers that are not catching up on its history.
 * Sessions without `amendments` get a MISSED with count 0 in place of an amendment. */
void delivery_fanout_published(struct topics *topics, struct history *history,
                               struct topic *published);

/* Reports to the same subscribers that messages up to history->delivered are lost. Sessions with
 * `late` get those that have HISTORY_LATE instead, from the entry `late` on (NULL: none). */
void delivery_fanout_missed(struct topics *topics, const struct history *history,
                            struct history_loss loss, const struct topic *late);

#endif
