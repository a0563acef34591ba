/* reply_tracker.h - tracks which nodes have replied to a fanned-out request or command.
 * Memory: one block of MEMORY_QUEUES. */
#ifndef WEFT_MESH_SERVICE_BASE_REPLY_TRACKER_H
#define WEFT_MESH_SERVICE_BASE_REPLY_TRACKER_H

#include "mesh/service_base/peers.h"

/* A node starts PENDING, and returns to it with reply_tracker_reset. LOST: it failed or timed out,
 * possibly after RECEIVED. */
enum reply_state { REPLY_PENDING, REPLY_RECEIVED, REPLY_LOST };

/* The first member of each per-node record. */
struct tracked_node {
    uint64_t instance;
    enum reply_state state;
    uint16_t code;      /* LOST: the reason */
    uint8_t name_bytes; /* for records that append the node's name; fills padding here */
};

struct reply_tracker {
    struct tracked_node *nodes; /* records of `bytes` bytes; iterate with reply_tracker_next */
    size_t bytes;
    uint32_t count, waiting; /* waiting: those that are PENDING */
};

/* Tracks every member, or just `only` if it is not NULL, in zeroed records of `bytes` bytes.
 * Returns false without memory. */
bool reply_tracker_init(struct reply_tracker *tracker, const struct peers *peers,
                        const struct node *only, size_t bytes);
void reply_tracker_clear(struct reply_tracker *tracker, struct memory *memory); /* may be zeroed */

/* Iterates in slot order. Starts and ends with NULL. */
void *reply_tracker_next(const struct reply_tracker *tracker, const void *after);

/* Returns the node's record, or NULL if it is not tracked. O(nodes). */
void *reply_tracker_find(const struct reply_tracker *tracker, uint64_t instance);

/* Marks a node RECEIVED for ERROR_OK, else LOST. Returns false unless it was PENDING. */
bool reply_tracker_end(struct reply_tracker *tracker, uint64_t instance, enum error code);

/* Marks all nodes PENDING. */
void reply_tracker_reset(struct reply_tracker *tracker);

#endif
