/* presence_entries.h - decides which sessions count as present in their rooms, across node failures
 * and session moves. */
#ifndef WEFT_MESH_DIRECTORY_PRESENCE_ENTRIES_H
#define WEFT_MESH_DIRECTORY_PRESENCE_ENTRIES_H

#include "mesh/directory/presence_index.h"
#include "mesh/replication/log.h"

/* An entry is one session in one room, as its node reports: a registration of the room kind.
 *
 *   the session's host reports HERE  counts while the host is alive or in its grace period
 *   another node has the session     counts for ENTRIES_MOVE_MS, or until that node has an entry
 *   now, or will soon                for the room too
 *   it has moved without its client  counts for rooms.grace, in multiples of ENTRIES_MOVE_MS
 *   it was adopted without a client  counts during the lost host's grace period
 *   it was closed at another node    does not count again when its former host returns
 *   anything else                    does not count
 *
 * Memory: MEMORY_DIRECTORY. If that runs out, a moving session may leave its rooms and come
 * back. */

enum {
    ENTRIES_OF_SESSION_MAX = 64,
    /* Of all registrations of a node: the others are left for handlers. */
    ENTRIES_OF_NODE_MAX = 200000,
    ENTRIES_OF_MESH_MAX = 1 << 21, /* in the mesh: some 800 MB on each node */
    ENTRIES_MOVE_MS = 3000,        /* a client reenters its rooms at its new node immediately */
    ENTRIES_PATH_BYTES = 2,        /* see docs/internals/node-protocol.md */
};

struct directory_shard;
struct directory_index;

/* A session that continues on another node, and when its old entries expire. */
struct entries_hold {
    struct session_id session;
    uint64_t until_ns;
};

struct presence_entries {
    struct directory_index *directory;
    struct context *context;
    struct directory_shard *moved; /* entries that their nodes have ended, but that still count */
    struct directory_shard *swept; /* shards whose entries are being reevaluated incrementally */
    struct directory_shard *discarded; /* destroyed shards that are being freed incrementally */
    struct entries_hold *holds;        /* from holds_first to holds_end; the oldest comes first */
    uint32_t holds_first, holds_end, holds_capacity;
    struct deadline work;
    /* Returns whether a session is known to have been closed. NULL: none is. */
    bool (*has_ended)(const void *owner, struct session_id session);
    const void *owner;
};

void presence_entries_init(struct presence_entries *entries, struct directory_index *directory,
                           struct context *context);
void presence_entries_clear(struct presence_entries *entries); /* all shards must be destroyed */

/* Handles a new registration, if it is an entry. Until presence_entries_evaluate it counts like the
 * one it replaces (NULL: none). Returns false and changes nothing if out of memory. */
bool presence_entries_added(struct presence_entries *entries, struct handler *handler,
                            const struct handler *before);

enum entries_end {
    ENTRIES_LEFT,      /* the session has left the room, or has a newer entry */
    ENTRIES_CLOSED,    /* the session has ended at this node */
    ENTRIES_FORGOTTEN, /* a snapshot replaces all that the node has, or the node is forgotten */
};

/* Handles the end of a registration, if it is an entry. Returns true if it stays in the index
 * because the session may have moved; otherwise the caller removes it. */
bool presence_entries_ended(struct presence_entries *entries, struct handler *handler,
                            enum entries_end reason);

/* Reevaluates whether the session's entries count. Call it after each change of the session or its
 * entries. O(1) for sessions without registrations. */
void presence_entries_evaluate(struct presence_entries *entries, struct session_id session);

/* Lets the entries that a lost node has for a session expire, because its client has opened another
 * session under the same name. */
void presence_entries_replaced(struct presence_entries *entries, struct session_id session);

/* Reevaluates all sessions of a shard, incrementally. */
void presence_entries_shard_changed(struct presence_entries *entries,
                                    struct directory_shard *shard);
void presence_entries_shard_ended(struct presence_entries *entries, struct directory_shard *shard);

/* Frees a destroyed shard incrementally. */
void presence_entries_discard(struct presence_entries *entries, struct directory_shard *shard);

/* Iterates over a local session's entries, starting with *cursor = 0. Returns false at the end. The
 * caller may change the entry just returned, but must restart after ending it. *entry is valid
 * until the directory changes. O(its registrations). */
bool presence_entries_of_session(const struct presence_entries *entries, struct session_id session,
                                 uint32_t *cursor, struct room_entry *entry);

/* Returns whether others already see exactly this entry of a local session. */
bool presence_entries_has(const struct presence_entries *entries, struct session_id session,
                          const struct room_entry *entry);

/* Finds the path for a local session's entry, and sets entry->number if it is 0. Returns false if a
 * limit prevents another entry. */
bool presence_entries_path(const struct presence_entries *entries, struct session_id session,
                           struct room_entry *entry, uint8_t path[ENTRIES_PATH_BYTES]);

#endif
