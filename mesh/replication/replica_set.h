/* replica_set.h - the replicas of one stream: lookup by writer, serving pulls, and anti-entropy.
 * Nodes periodically compare the heads of all logs to find what pushes and gossip missed. A
 * comparison takes 8 bytes; if the hashes differ, 24 bytes per writer follow.
 * Memory: MEMORY_DIRECTORY; the replicas belong to the module. */
#ifndef WEFT_MESH_REPLICATION_REPLICA_SET_H
#define WEFT_MESH_REPLICATION_REPLICA_SET_H

#include "mesh/base/hashmap.h"
#include "mesh/base/records.h"
#include "mesh/base/slots.h"
#include "mesh/replication/log.h"
#include "mesh/stats.h"

struct replica;

enum { HEADS_MAX = 4096 }; /* in one message */

/* Encodes heads as groups in the scratch arena. Returns false without memory. */
bool replica_set_heads_encode(struct log *log, const struct log_head *heads, uint32_t count,
                              struct span *encoded);

/* Returns whether the body consists of at most HEADS_MAX well-formed heads. */
bool replica_set_heads_are_valid(struct span body);

/* Sends LOG_COLLECTED with these fields and heads. */
void replica_set_heads_send_collected(struct log *log, uint64_t peer, uint64_t correlation,
                                      const struct log_collected *fields,
                                      const struct log_head *heads, uint32_t count);

/* Decodes the next head. Returns false at the end (*error is ERROR_OK) or if it is malformed. */
bool replica_set_heads_next(struct span *body, struct log_head *head, enum error *error);

struct replica_set {
    struct log *log; /* this node's own */
    struct slots slots;
    struct hashmap by_writer;
};

void replica_set_init(struct replica_set *replicas, struct log *log, uint64_t salt);
void replica_set_clear(struct replica_set *replicas); /* must be empty */

/* Initializes and adds a replica, not yet followed. Returns false without memory. */
bool replica_set_add(struct replica_set *replicas, struct replica *replica, uint64_t writer);

/* Stops following the replica and removes it. */
void replica_set_remove(struct replica_set *replicas, struct replica *replica);

/* Returns the replica of a writer; NULL if it is unknown, or this node itself. O(1). */
struct replica *replica_set_find(const struct replica_set *replicas, uint64_t writer);

/* Iterates from *number == 0 until it returns NULL. The current replica may be removed. */
struct replica *replica_set_next(const struct replica_set *replicas, uint32_t *number);

/* Redirects the pulls whose source has died. */
void replica_set_peer_lost(const struct replica_set *replicas, uint64_t peer);

/* Returns whether every followed replica has been complete once. O(writers). */
bool replica_set_are_synced(const struct replica_set *replicas);

/* Returns how many known entries of live writers are missing here. O(writers). */
uint64_t replica_set_lag(const struct replica_set *replicas);

/* Adds the bytes that have ever been received, and the rates. Sets `is_active` if a replica has
 * been behind for a second. O(writers). */
void replica_set_add_progress(const struct replica_set *replicas, struct mesh_sync_stats *stats);

/* Handles LOG_HEADS: responds to a differing hash with all heads, or pulls what received heads show
 * to be missing. Returns ERROR_INVALID_MESSAGE if it is malformed. */
enum error replica_set_heads_received(const struct replica_set *replicas, uint64_t peer,
                                      const struct message *message);

/* Compares heads with a random peer. Call it when the log's `compare` timer is due. */
void replica_set_compare(const struct replica_set *replicas);

/* Collects the heads of all writers in the scratch arena, this node's first; with_dead includes
 * dead writers. Returns how many there are; 0 without memory. */
uint32_t replica_set_heads(const struct replica_set *replicas, bool with_dead,
                           struct log_head **heads);

enum pull_verdict {
    PULL_DONE,    /* answered, or the peer cannot be reached now */
    PULL_REFUSED, /* a protocol violation */
    PULL_CHUNK,   /* the module answers with a chunk of that writer's state */
};

/* Checks LOG_PULL and serves it from a ring if possible. *replica is NULL for this node's own
 * log. */
enum pull_verdict replica_set_pull_received(const struct replica_set *replicas, uint64_t peer,
                                            const struct message *message, struct log_pull *pull,
                                            struct replica **replica);

#endif
