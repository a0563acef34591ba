/* retained.h - stores retained messages as topic values. The node is the writer: it writes each
 * path in order, and retries until emit.timeout, even after the publisher's session has ended.
 *
 * While a member is absent, a value also has the time of its message on the shared clock.
 * Versions do not order the sides of a partition by time, so the path's sequencer compares those
 * times when it merges the other side's log. If the later message has the lower version, it
 * writes that value again under a new term, and all nodes deliver it as a missed value. The
 * sequencer may get that log from a node that has already discarded the message, so its writer
 * also resubmits it, as a SET in mode 2 that replaces only an earlier message. A will takes the
 * time of the value that it replaces, so that it cannot override what its client has since
 * published on the other side.
 *
 * A node whose clock stood still in a pause reads old input as new. Sequencers therefore refuse
 * the writes of a session whose name has a later login on another node. Once the node notices
 * the pause or that login, it no longer repeats them. A client that takes a new name for each
 * connection leaves no such login. A node that has stalled therefore refuses the retained
 * messages of a named session whose connection has meanwhile ended without GOODBYE.
 * Memory: a record from the pool of emit_message.h for each path with pending writes. */
#ifndef WEFT_MESH_EMIT_PUBLISH_RETAINED_H
#define WEFT_MESH_EMIT_PUBLISH_RETAINED_H

#include "mesh/emit/records.h"

/* This module's part of struct emitter. */
struct retained {
    struct slots paths;
    struct hashmap by_path;
    struct list pending;     /* window entries, by write_number */
    struct list due, failed; /* paths */
    uint64_t write_number;
    uint64_t recent_until_ns;    /* other nodes may still lack a write until then */
    uint64_t recipients_at_loss; /* recipients.made when a member was last lost */
    uint64_t barrier_at_loss;    /* barrier.started at that time */
    uint64_t retry_until_ns;     /* a retry may store an abandoned write until then */
};

void retained_init(struct emitter *emitter);
void retained_clear(struct emitter *emitter);

/* Makes a routed entry wait for its write. */
void retained_add(struct emitter *emitter, struct window_entry *entry);

/* Records the outcome of retained_values_write. */
void retained_written(struct emitter *emitter, uint64_t token, enum error code);

/* Returns whether all writes up to this value of retained.write_number have ended. */
bool retained_is_settled(const struct emitter *emitter, uint64_t write_number);

/* Starts writes, and ends the entries of finished ones. */
void retained_update(struct emitter *emitter);

/* Records which recipients and barriers precede the loss of a member. */
void retained_node_gone(struct emitter *emitter);

/* Makes the answers to barriers carry the head of the topics until then, as after a write. */
void retained_stay_recent(struct emitter *emitter, uint64_t until_ns);

#endif
