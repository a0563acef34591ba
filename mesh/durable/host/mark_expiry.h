/* mark_expiry.h - removes the duplicate-detection marks (mesh/emit/delivery/marks.h) of departed
 * nodes.
 *
 * A mark is needed while a message with that origin can arrive again. A node that knows of such a
 * possibility *pins* the origin with a directory entry, which also reaches nodes that join later:
 *
 * - The origin has just left, and its last frames may be in transit.
 * - It was declared dead, but may only be paused or cut off, and retransmit when it returns.
 * - A session here has an unanswered level 2 message, whose retry will keep that origin.
 *
 * A sweep removes the marks of origins that are neither members nor pinned. Hosts and replicas each
 * sweep their own copy, so nothing is replicated, and marks from files expire like any others.
 * With a majority (quorum.h), none expires while a node is missing. Its file may hold messages that
 * the client has received since, and only the marks keep a merge from delivering them again.
 * Memory: a record for each of this node's pins, in MEMORY_TABLES. */
#ifndef WEFT_MESH_DURABLE_HOST_MARK_EXPIRY_H
#define WEFT_MESH_DURABLE_HOST_MARK_EXPIRY_H

#include "mesh/base/timer_wheel.h"

struct durable;

struct mark_expiry {
    struct list pins; /* oldest first */
    struct deadline timer;
    uint32_t session_slot, named_slot; /* where the running sweep continues */
    uint64_t owner, position;          /* and within a large inbox; owner 0: at its start */
    uint64_t work;                     /* that it has done */
    bool needs_sweep;                  /* another one must follow */
    bool is_whole;                     /* no node is missing */
    uint32_t held_until_s;             /* with a majority, no mark expires before then */
};

void mark_expiry_init(struct durable *durable);
void mark_expiry_clear(struct durable *durable);

/* Pins a member that is gone. is_permanent: it has left or was replaced, and never returns. */
void mark_expiry_node_gone(struct durable *durable, uint64_t instance, bool is_permanent);

/* Returns whether the marks of an origin cannot expire at present. */
bool mark_expiry_is_kept(const struct durable *durable, uint64_t origin);

/* Schedules a sweep, because a session has arrived whose marks may name unknown nodes. */
void mark_expiry_request_sweep(struct durable *durable);

#endif
