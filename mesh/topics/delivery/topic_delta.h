/* topic_delta.h - delivers a large value as its difference from the value that it replaces.
 *
 * The delta is computed once per change, for the first subscriber that can use it. Every subscriber
 * has the base, because it receives every change of the topic, and conflation keeps the newest. A
 * session whose queue would conflate the update gets the whole value instead, so the slow consumer
 * policies apply unchanged.
 *
 * The delta is a byte-wise diff, which serves every type exactly. JSON Patch would lose
 * formatting, and VCDIFF would add a dependency to three libraries.
 * Memory: the caller owns struct topic_delta, and keeps the base alive until topic_delta_clear. */
#ifndef WEFT_MESH_TOPICS_DELIVERY_TOPIC_DELTA_H
#define WEFT_MESH_TOPICS_DELIVERY_TOPIC_DELTA_H

#include "mesh/topics/delivery/subscriber_state.h"

struct topic_delta {
    /* Set by the caller: */
    struct topic_version base_version;
    struct span base;
    struct delta_backoff *backoff; /* the topic's */
    bool is_tried;
    struct update update; /* its message is NULL unless a delta was worthwhile */
};

/* Returns whether the session's client has the base of the next change. */
bool topic_delta_is_accepted(const struct topics *topics, const struct session *session);

/* Returns the delta that can replace a whole value's UPDATE, or NULL if none is worthwhile. Only
 * the first call computes it. */
const struct update *topic_delta_get(struct topics *topics, struct topic_delta *delta,
                                     const struct outgoing *whole, const struct update *update);

void topic_delta_clear(struct topics *topics, struct topic_delta *delta);

#endif
