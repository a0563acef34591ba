/* payload.h - what travels from the caller to the handler.
 * Memory: spans point into a frame, into scratch memory, or into a copy that its owner frees. */
#ifndef WEFT_MESH_REQUESTS_PAYLOAD_H
#define WEFT_MESH_REQUESTS_PAYLOAD_H

#include "mesh/base/arena.h"

struct payload {
    struct span path;
    uint8_t type;      /* enum value_type */
    bool is_transient; /* the body is gone before the pull ends, so a queue copies it at once */
    struct span body;
    struct span properties; /* the caller's, as its node sent them, or as they are to be sent */
    struct span headers;
    struct span affinity; /* the key; empty: none */
};

/* Returns the size of a copy. */
static inline size_t payload_bytes(const struct payload *payload)
{
    return payload->path.bytes + payload->body.bytes + payload->properties.bytes +
           payload->headers.bytes + payload->affinity.bytes;
}

/* Copies the content into payload_bytes of memory, and returns the payload that points there. */
struct payload payload_copy(const struct payload *payload, void *memory);

/* Replaces the content by a copy that lasts until the pull ends, because its owner may end first.
 * Returns false, and changes nothing, without memory. */
bool payload_detach(struct payload *payload, struct arena *scratch);

#endif
