/* trace_buffer.h - bounded storage for trace rows: a plain buffer, and a ring of recent events.
 * Memory: fixed-size and the caller's; both are empty when zeroed, and are touched only as used. */
#ifndef WEFT_MESH_SESSIONS_TRACE_BUFFER_H
#define WEFT_MESH_SESSIONS_TRACE_BUFFER_H

#include "proto/trace.h"

enum {
    TRACE_BUFFER_BYTES = 256 * 1024, /* about 1,500 events */
    TRACE_RING_INDEX = 2048,
};

struct trace_entry {
    uint64_t key, until_ns; /* in a ring, events with this key are merged into it until then */
    uint64_t at_ms, count;
    uint32_t bytes;
    uint8_t fields[];
};

struct trace_buffer {
    uint32_t bytes;
    uint64_t words[TRACE_BUFFER_BYTES / 8];
};

/* Copies a row to the end. Returns NULL if it does not fit. */
struct trace_entry *trace_buffer_append(struct trace_buffer *buffer, const struct trace_row *row);

/* Iterates over the entries, oldest first; *at starts at 0. Returns NULL at the end. */
const struct trace_entry *trace_buffer_next(const struct trace_buffer *buffer, uint32_t *at);

/* Returns false if the row had a text that is not valid on the wire. */
bool trace_buffer_decode(const struct trace_entry *entry, struct trace_row *row);

/* When the newer half is full, the older one is discarded. */
struct trace_ring {
    uint32_t newer;
    uint32_t index[TRACE_RING_INDEX]; /* by key: 1 + an offset in the newer half; 0: none */
    struct trace_buffer halves[2];
};

/* Adds the row's count to an event with that key of the last minute, so that a client that repeats
 * itself does not displace the others. Returns false if it finds none. O(1). */
bool trace_buffer_ring_merge(struct trace_ring *ring, uint64_t key, uint64_t now_ns,
                             const struct trace_row *row);

void trace_buffer_ring_add(struct trace_ring *ring, uint64_t key, uint64_t now_ns,
                           const struct trace_row *row);

#endif
