/* topic_observer.h - the callbacks by which mesh/topics reports to mesh/emit, a higher layer. */
#ifndef WEFT_MESH_TOPICS_TOPIC_OBSERVER_H
#define WEFT_MESH_TOPICS_TOPIC_OBSERVER_H

#include "mesh/queue/conflation.h"

/* For this long after a node's return, the values that are pulled count as missed. */
enum { RETAINED_CATCH_UP_MS = 30000 };

/* A topic's value, with the options of the EMIT that stored it. */
struct retained_value {
    struct span path, value, headers, principal;
    struct session_id sender; /* of a value that is being written */
    uint64_t published_ms;    /* of such a value, as in struct topic_parts */
    uint64_t ttl_ms;          /* the time left; 0: it does not expire */
    uint8_t type;             /* enum value_type */
    uint8_t level;            /* enum emit_level */
    bool is_emitted;
};

/* A new value or a published message. */
struct topic_change {
    struct span path;
    const struct outgoing *message;        /* its UPDATE, with the whole value */
    struct update update;                  /* how to queue it; without `message` */
    const struct retained_value *retained; /* instead: a value that an EMIT has stored */
    uint64_t merged_ns; /* of a missed value that is reported later; otherwise 0 */
    bool is_missed;     /* that EMIT was probably not routed to this node */
};

struct topic_observer {
    void *self;
    void (*changed)(void *self, const struct topic_change *change);
    /* Must not call into mesh/topics. */
    void (*written)(void *self, uint64_t token, enum error code);
    /* Returns whether a later login elsewhere has replaced that node's session. */
    bool (*is_replaced)(void *self, struct session_id session, uint64_t instance);
};

#endif
