/* directory_shard.h - one node's part of the directory: the sessions and registrations that its log
 * produces, their snapshots, and the indexes that all shards share.
 *
 *   STAGED   a snapshot in transfer; invisible to lookups
 *   LIVE     the node is alive: counted in the totals, found by lookups
 *   LOST     the node is lost: kept, and found only as "its node is lost"
 *
 * Switching between LIVE and LOST is O(1), because a lookup checks the shard that it ends at.
 * Memory: MEMORY_DIRECTORY. */
#ifndef WEFT_MESH_DIRECTORY_DIRECTORY_SHARD_H
#define WEFT_MESH_DIRECTORY_DIRECTORY_SHARD_H

#include "mesh/directory/handler_index.h"
#include "mesh/directory/presence_entries.h"
#include "mesh/directory/session_index.h"
#include "mesh/replication/replica.h"
#include "proto/directory_entry.h"

struct directory_totals {
    uint32_t sessions, handlers;
    uint32_t connected; /* of the sessions */
    uint64_t hash;      /* sum of the entries' hashes, so the order of adding does not matter */
};

/* Progress of the scan for sessions lost to other nodes (see the claims in directory.h). */
struct directory_scan {
    bool is_due;
    bool in_table; /* `at` was checked; otherwise all sessions of its origin are still to check */
    uint32_t visited; /* sessions in the current slice */
    struct session_id at;
};

/* Remote entries about local sessions that one message can carry without forcing a full scan. A
 * stopping node hands over a few thousand per second, in many messages. */
enum { DIRECTORY_NAMED_MAX = 1024 };

struct directory_index {
    struct memory *memory;
    struct origins origins;
    struct handler_index handlers;
    struct presence_index rooms;
    struct presence_entries entries;
    struct directory_totals live;      /* the sum over all live shards */
    uint32_t shards_created;           /* number of shards ever made */
    const struct directory_shard *own; /* this node's shard; NULL until it is made */
    struct directory_scan scan;
    struct directory_loss {
        struct session_id session;
        uint64_t winner;
    } named[DIRECTORY_NAMED_MAX]; /* own sessions that others have won */
    uint32_t named_count;
    bool may_be_incomplete; /* see directory_is_incomplete */
};

void directory_shard_index_init(struct directory_index *directory, struct context *context,
                                uint64_t salt);
/* All shards must be destroyed. */
void directory_shard_index_clear(struct directory_index *directory);

void directory_shard_totals_add(struct directory_totals *totals,
                                const struct directory_totals *part);
void directory_shard_totals_subtract(struct directory_totals *totals,
                                     const struct directory_totals *part);

/* What one node may host: ten times what a node is built for, so that no node fills the directories
 * of all. Entries beyond are not applied. */
enum {
    SHARD_SESSIONS_MAX = 1 << 20,
    SHARD_REGISTRATIONS_MAX = 1 << 18,
    SHARD_PSEUDO_MAX = 1 << 22, /* in addition, registrations under pseudo-sessions */
    SHARD_ORIGINS_MAX = 4096,   /* nodes that created sessions which this one hosts */
    SHARD_FREED_AT_ONCE = 128   /* registrations: some 200 us */
};

enum shard_visibility { SHARD_STAGED, SHARD_LOST, SHARD_LIVE };

struct directory_shard {
    struct directory_index *directory;
    uint64_t writer;          /* instance */
    uint32_t creation_number; /* the older of two shards of one writer has the lower number */
    enum shard_visibility visibility;
    struct directory_totals totals;
    uint32_t registrations; /* of any kind; the totals count only known kinds */
    uint32_t pseudo;        /* of these, the kinds from OWNERSHIP_KIND_NODE_INTEREST on */
    uint64_t lost_ns; /* LOST: when its node was lost; 0: it was never live, or is destroyed */
    struct sorted_set registered; /* struct handler, by kind, path and session */
    struct hosted **tables;       /* ascending by origin */
    uint32_t tables_count, tables_capacity;
    bool is_gone;    /* LOST: its node has left or was replaced, and never returns */
    bool is_present; /* its sessions count in their rooms: it is alive or in its grace period */
    /* Used by presence_entries.c: */
    bool is_swept;
    struct handler *swept;        /* the next one to reevaluate */
    struct directory_shard *next; /* in entries->swept or ->discarded */
};

/* Makes an empty shard, STAGED. Returns NULL if out of memory. */
struct directory_shard *directory_shard_new(struct directory_index *directory, uint64_t writer);

/* Destroys the shard. Large numbers of registrations are freed incrementally. */
void directory_shard_destroy(struct directory_shard **shard);

/* Frees up to `max` registrations of a destroyed shard, and then the shard. Returns false if some
 * remain. */
bool directory_shard_free(struct directory_shard *shard, uint32_t max);

/* Prepares a complete snapshot for lookups. False: no memory, and the shard must be destroyed.
 * O(sessions). */
bool directory_shard_settle(struct directory_shard *shard);

/* Makes the shard LIVE or LOST. A staged shard must be settled first. O(1). */
void directory_shard_show(struct directory_shard *shard, enum shard_visibility visibility);

/* Applies a log entry. Each sets or removes a key, so applying it twice, or late and followed by
 * all later ones again, gives the same result. Returns ERROR_OK, or ERROR_LIMIT_REACHED with
 * nothing changed. O(log entries). A staged shard accepts only snapshot entries, in ascending
 * order. */
enum error directory_shard_apply(struct directory_shard *shard,
                                 const struct directory_entry *entry);

/* Returns the session's state and claim; state 0: not hosted here. O(1). */
struct session_value directory_shard_session(const struct directory_shard *shard,
                                             struct session_id session);

/* Returns the table of the first origin at or above this one; NULL: none. O(log tables). */
const struct hosted *directory_shard_table_from(const struct directory_shard *shard,
                                                uint64_t origin);

/* Asserts that totals and hash are the sums over the entries. O(entries). */
void directory_shard_check(const struct directory_shard *shard);

/* Snapshots are split into chunks whose entries ascend by key: sessions (instance, serial), then
 * registrations (kind, path, session). A chunk begins after a cursor, the last entry of the
 * previous chunk, so any replica can send the next chunk at any time without per-peer state. */

/* Writes the entries after the cursor (NULL: from the start), as many as fit into `max` bytes.
 * Returns the number of bytes; *is_last: there are no more entries. O(entries written). */
size_t directory_shard_snapshot_write(const struct directory_shard *shard,
                                      const struct directory_entry *cursor, uint8_t *out,
                                      size_t max, bool *is_last);

/* Applies a chunk to a staged shard. `cursor` is the last entry so far, NULL at the start.
 * *last_entry becomes the chunk's last entry, if it has one. ERROR_INVALID_MESSAGE: malformed or
 * not ascending; ERROR_LIMIT_REACHED: no memory. After an error the shard can't be used. */
enum error directory_shard_snapshot_read(struct directory_shard *shard, struct span chunk,
                                         const struct directory_entry *cursor,
                                         struct span *last_entry);

/* Decodes the cursor of a LOG_PULL. False: malformed. */
bool directory_shard_snapshot_cursor(struct span encoded, uint64_t writer,
                                     struct directory_entry *cursor);

#endif
