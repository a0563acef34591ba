/* persist.h - serializes topics into blocks for the daemon's file, and restores them at startup.
 *
 * A block holds the node's highest term (u64), the highest term of an expired tombstone (u64), and
 * entries encoded as in LOG_ENTRIES, among them the receipts of identified writes. Merging is
 * order-independent, so any sequence of whole blocks is a valid state. A restored file acts as the
 * log of a dead node: members exchange it and adopt its newest entries as after any loss, see
 * orphans.h.
 *
 * A file that is older than a removal which the cluster has forgotten would bring that topic back.
 * Nodes that start together exchange their files before they can know this, so files are
 * *provisional* at first: their entries are served, but not adopted, and can still be discarded.
 * They are confirmed by a serving member whose own are, or else by mesh/loop/lifecycle.c.
 * Memory: one log writer for the file. */
#ifndef WEFT_MESH_TOPICS_STORE_PERSIST_H
#define WEFT_MESH_TOPICS_STORE_PERSIST_H

#include "mesh/topics/internal.h"

/* Encodes the next unpersisted entries into a block of MESH_PERSIST_BYTES_MAX bytes and marks them
 * as persisted. Returns the block's size, or 0 if there is nothing to write. */
size_t persist_changes(struct topics *topics, uint8_t *block);

/* Encodes the next block of a full dump, from *cursor == 0 until it returns 0. Concurrent changes
 * are left to persist_changes. */
size_t persist_all(const struct topics *topics, uint8_t *block, uint32_t *cursor);

/* The positions of one log that remain to be encoded. */
struct persist_tail {
    uint64_t writer, after;
    uint64_t until; /* 0: the log's end at the first call */
};

/* Encodes the next block of a log's tail. Returns 0 at the end. O(entries after tail->after). */
size_t persist_tail(struct topics *topics, uint8_t *block, struct persist_tail *tail);

/* Merges a block before the node joins. Returns false and changes nothing if it is malformed.
 * Without memory, entries are omitted. */
bool persist_restore(struct topics *topics, struct span block);

/* Restarts the adoption delay of the file's entries, when the first collection has ended. In a
 * running cluster, it logs the receipts that only the file has. */
void persist_joined(struct topics *topics);

/* Returns whether that term would outdate this node's file, although no member is known to have
 * ever had the file's data. */
bool persist_is_in_doubt(struct topics *topics, uint64_t forgotten);

/* Resolves that doubt about a serving cluster, by keeping the file for good if the cluster is
 * unrelated. Returns false if the members' logs have yet to arrive. */
bool persist_resolve_doubt(struct topics *topics);

/* Takes a peer's highest expired tombstone term, and discards the older provisional files, and this
 * node's own if it admits no clients yet. Returns whether it did; dead logs must then be collected
 * again. */
bool persist_discard_if_stale(struct topics *topics, uint64_t forgotten);

#endif
