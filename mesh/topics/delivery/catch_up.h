/* catch_up.h - replays retained messages to a session that lags behind a history.
 *
 * A session lags when it subscribes with `last` or with cursors from an earlier connection, or when
 * its queue is half full and skips a message. It then has a record with its cursor in that history.
 * While the record exists, live messages of the history skip the session, and its slices in
 * snapshot_delivery.h send what follows the cursor, in order. The record is freed when the cursor
 * reaches history->delivered, and the next message is live. One thread does both, so the switch
 * causes neither a gap nor a duplicate. Messages that are no longer retained are reported as
 * MISSED.
 *
 * Replayed messages are encoded per session, which at 0.1 us costs less than the socket does.
 * Memory: MEMORY_TABLES, one record per session and history. */
#ifndef WEFT_MESH_TOPICS_DELIVERY_CATCH_UP_H
#define WEFT_MESH_TOPICS_DELIVERY_CATCH_UP_H

#include "mesh/topics/delivery/subscriber_state.h"

enum {
    /* A burst may leave a session behind on more paths, as long as the node has fewer records than
     * CATCH_UPS_OF_NODE_MAX. Beyond both, the session is closed with queue_limit_reached. */
    CATCH_UPS_OF_SESSION_MAX = 10000,
    CATCH_UPS_OF_NODE_MAX = 1 << 20,
    /* histories that one snapshot replays concurrently */
    CATCH_UPS_OF_SNAPSHOT_MAX = 64,
};

void catch_up_init(struct topics *topics);

void catch_up_clear(struct topics *topics);

/* Records the client's cursors (groups of topic_place), parked until a snapshot reaches their
 * histories. Returns an error if they are malformed. */
ERROR_MUST_CHECK
enum error catch_up_add_cursors(struct topics *topics, struct session *session,
                                struct span selector, struct span cursors);

/* Starts the replay that the subscription requests, once its snapshot has reached the history. */
void catch_up_begin(struct topics *topics, struct subscriber *subscriber, struct session *session,
                    const struct subscription_entry *subscription, const struct history *history);

/* Creates records for the messages that the send queue skipped. Must precede catch_up_send, whose
 * replay may include them. */
void catch_up_take_passed(struct topics *topics, struct session *session);

/* Returns whether the session is behind in the history, so that live messages skip it. */
bool catch_up_is_active(const struct topics *topics, const struct subscriber *subscriber,
                        const struct history *history);

/* Serves a live message or MISSED to a session that is ahead of this node in the history, with the
 * session's own numbers. Returns false if it is not, and must get the common one. */
bool catch_up_forward(struct topics *topics, struct subscriber *subscriber, struct session *session,
                      const struct history *history);

/* Returns a session that catch_up_forward found congested, which needs slices now; NULL: none. */
struct session *catch_up_next_stalled(struct topics *topics);

/* Returns whether the replay is blocked: the last slice is still queued, or the client is ahead. */
bool catch_up_must_wait(const struct topics *topics, const struct subscriber *subscriber,
                        const struct session *session);

/* Replays one slice. */
void catch_up_send(struct topics *topics, struct subscriber *subscriber, struct session *session,
                   struct work_budget *left);

/* Frees the session's record for a history that was removed or became unreadable. */
void catch_up_forget(struct topics *topics, struct subscriber *subscriber,
                     const struct history *history);

/* Unparks the cursors that no snapshot reached. Called when all snapshots are complete. */
void catch_up_activate_cursors(struct subscriber *subscriber);

/* Frees all records of a session that ends or has no subscriptions left. */
void catch_up_forget_all(struct topics *topics, struct subscriber *subscriber);

void catch_up_check(const struct topics *topics, const struct subscriber *subscriber);

#endif
