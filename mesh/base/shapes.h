/* shapes.h - limits the wildcard patterns in a selector trie, which bounds the cost of a match. */
#ifndef WEFT_MESH_BASE_SHAPES_H
#define WEFT_MESH_BASE_SHAPES_H

#include "proto/span.h"

/* A shape is the set of segment positions at which a selector has a `+`. A lookup follows one
 * branch per shape, and ten positions allow a thousand shapes, so their number is limited
 * (LIMIT_REACHED). Shapes with a single `+` are few and always allowed. */
enum {
    SHAPES_MAX = 128,           /* for all sessions of a node */
    SHAPES_OF_SESSION_MAX = 32, /* introduced by one session */
    SHAPES_SEGMENTS_MAX = 64,   /* a `+` must be among this many leading segments */
};

struct shapes {
    uint32_t count;
    struct shape {
        uint64_t wildcards; /* bits: the segments that are a `+` */
        uint32_t users;     /* subscriptions */
        uint32_t session;   /* slot that it is charged to; SHAPES_NO_SESSION once that has left */
    } list[SHAPES_MAX];
};

#define SHAPES_NO_SESSION UINT32_MAX

/* Counts a subscription's shape. Returns false and changes nothing at a limit. */
bool shapes_add(struct shapes *shapes, uint32_t session, struct span selector);

void shapes_remove(struct shapes *shapes, struct span selector);

/* Stops charging shapes to a session that has no subscriptions left; its slot may be reused. */
void shapes_session_left(struct shapes *shapes, uint32_t session);

#endif
