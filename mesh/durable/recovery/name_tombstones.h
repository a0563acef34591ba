/* name_tombstones.h - keeps a named session ended after it was discarded, closed or has expired.
 *
 * A node that is frozen or cut off may still have a copy of that session. While the client's new
 * session exists, its name shows that the old one was discarded. A tombstone in the directory shows
 * the same after it has ended. It names the last login that it covers, and whichever node has a
 * copy with no later login ends that copy. The tombstone is removed when a census has found no such
 * copy, or after sessions.hint_window. tests/model/census.pml models this.
 *
 * If a tombstone's writer is lost, the member with the lowest instance writes it again, and so
 * does any member that sees its session return.
 * Memory: about 250 bytes of MEMORY_DIRECTORY on every node for each tombstone. */
#ifndef WEFT_MESH_DURABLE_RECOVERY_NAME_TOMBSTONES_H
#define WEFT_MESH_DURABLE_RECOVERY_NAME_TOMBSTONES_H

#include "mesh/durable/named_state.h"
#include "mesh/queue/chain.h"

struct name_entry;

struct name_tombstones {
    struct chain written; /* by this node, the oldest first */
    uint32_t count;
    uint64_t census, requested_ns; /* the one that is awaited; 0: none */
    uint64_t confirmed_ns;         /* a census that began then or later has passed */
    uint64_t round;
    bool are_ignored; /* a member has listed a session that one of them ends */
};

/* Leaves a tombstone for a session that has ended here, if another copy may need one. */
void name_tombstones_write(struct durable *durable, const struct named *named);

/* Returns the number of the last login with that name that a tombstone covers; 0: there is none. */
uint64_t name_tombstones_find(const struct durable *durable, const struct name_key *key);

/* Converts a directory path to the key of its name. Returns false if it is not a tombstone. */
bool name_tombstones_parse(struct span path, struct name_key *key);

/* Applies a tombstone to a session that its client has resumed since, behind a partition. What the
 * client has done since then stays, but its earlier subscriptions end. It may rely on them, so it
 * is disconnected, and its next login is told that the session is new.
 *   number  of the name's tombstone; 0: there is none now, but one may still await its census
 * Returns whether it has closed the connection. */
bool name_tombstones_apply(struct durable *durable, struct named *named, uint64_t number);

/* Voids the running census if a member has just listed a login that a tombstone covers. That copy
 * may have left a replica on a member that has already answered. */
void name_tombstones_note_login(struct durable *durable, const struct name_key *key,
                                const struct name_entry *entry);

/* Takes over the tombstones of a member that is gone, if this node is the one to do so. That
 * includes those of controllers' closes. */
void name_tombstones_inherit(struct durable *durable, uint64_t instance);

/* Takes over the tombstones of lost nodes that a member evidently lacks, because it hosts their
 * sessions. The first heir may have missed the end of such a node's log. O(those tombstones). */
void name_tombstones_reassert(struct durable *durable);

/* Writes a tombstone from the file again, unless this node has one that covers as much. */
void name_tombstones_restore(struct durable *durable, const struct name_key *key,
                             struct span value);

/* Removes a slice of the tombstones that are no longer needed, once they are many or old. There
 * must be at least one. */
void name_tombstones_update(struct durable *durable);

/* Does that work early, because a barrier is about to send a frame to every member anyway. It is
 * the emitter's on_barrier, whose owner is the struct durable. */
void name_tombstones_join_barrier(void *owner);

void name_tombstones_clear(struct durable *durable);

#endif
