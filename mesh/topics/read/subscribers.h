/* subscribers.h - adds and removes the subscriptions of local sessions.
 * Memory: a fixed table by session slot, touched as used; see also subscription_index.h. */
#ifndef WEFT_MESH_TOPICS_READ_SUBSCRIBERS_H
#define WEFT_MESH_TOPICS_READ_SUBSCRIBERS_H

#include "mesh/topics/delivery/subscriber_state.h"

bool subscribers_init(struct topics *topics);
void subscribers_clear(struct topics *topics);

/* Returns NULL if the limits allow subscribers_add, or else a message for LIMIT_REACHED. */
const char *subscribers_admit(const struct topics *topics, const struct session *session,
                              struct span selector);

/* See topics_subscribe. subscribers_remove returns whether it found one. */
enum error subscribers_add(struct topics *topics, struct session *session, struct span selector,
                           uint32_t last);
bool subscribers_remove(struct topics *topics, struct session *session, struct span selector);

/* Sends UNSUBSCRIBED for a selector that the client has not ended itself. */
void subscribers_send_ended(struct topics *topics, struct session *session, struct span selector);

/* Returns the session's subscription to a normalized selector, or NULL. */
struct subscription_entry *subscribers_find(const struct topics *topics,
                                            const struct session *session, struct span selector);

/* A path takes two steps, but wildcards can take one for every topic or tombstone. These take a
 * few milliseconds. */
enum { TOPIC_SEARCH_STEPS_MAX = 16384 };

/* A series of searches while no topic changes, zeroed at first. It remembers the last result,
 * because many subscriptions can have one selector. */
struct topic_search {
    const struct subscription_node *node;
    uint32_t steps; /* of all of them */
    bool is_found;
};

/* Returns whether the subscription matches a topic, or false after TOPIC_SEARCH_STEPS_MAX. */
bool subscribers_has_topic(struct topics *topics, const struct subscription_entry *subscription,
                           struct topic_search *search);

/* Handles queue overflows between inputs: starts catch-up for skipped messages, and sends
 * UNSUBSCRIBED for topics dropped by backpressure. */
void subscribers_end_dropped(struct topics *topics);

void subscribers_session_ended(struct topics *topics, struct session *session);

void subscribers_check(const struct topics *topics);

#endif
