/* missing.h - notifies a handler, or its node, of a subscription to a topic that does not exist.
 * Memory: spans point into the frame or at the caller's bytes. */
#ifndef WEFT_PROTO_MISSING_H
#define WEFT_PROTO_MISSING_H

#include "proto/schema.h"

enum { MISSING_NODES_BYTES_MAX = 512 };

/* KIND_MISSING_TOPIC, not answered. Body: groups of struct property of the subscriber. */
struct missing_topic {
    struct span selector;
    struct session_id session; /* the subscriber */
    struct span nodes;         /* comma-separated names of the nodes that forwarded it */
    /* to a handler: earlier notices for this selector that were merged or dropped */
    uint32_t coalesced;
    struct session_id handler; /* between nodes: the handler session that the sender chose */
    /* between nodes: the handler has no space, and the subscriber's node should retry */
    bool is_returned;
};

extern const struct schema missing_topic_schema;

#endif
