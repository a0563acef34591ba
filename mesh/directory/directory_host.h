/* directory_host.h - replicates one other node's directory log. Combines the position in the log
 * (replica.h) with the resulting shard, and expires the shards of lost nodes.
 * Memory: one record per node, MEMORY_DIRECTORY. */
#ifndef WEFT_MESH_DIRECTORY_DIRECTORY_HOST_H
#define WEFT_MESH_DIRECTORY_DIRECTORY_HOST_H

#include "mesh/directory/directory_shard.h"
#include "mesh/replication/replica.h"
#include "mesh/replication/replica_set.h"

enum {
    HOST_RING_BLOCKS = 2, /* some 2,300 entries: twenty seconds at 100 changes a second */
};

struct host {
    struct replica replica; /* the first member, see directory_host_of */
    struct directory_shard *shard;
    struct directory_shard *staged; /* only while replica.in_snapshot */
    struct ring ring;               /* the newest entries, for peers that can't reach the writer */
    uint64_t unstored_version;      /* of its log: there was no memory to get this far */
    struct deadline drop;
    bool is_kept; /* beyond `drop`, for the hints of its durable sessions */
    /* When a lost host's sessions leave their rooms. If it returns after that, when they are
     * present again, unless its log has caught up earlier. */
    struct deadline grace;
    bool is_broken; /* the connection to it broke, so its process has probably ended */
    uint64_t
        acknowledged; /* its acknowledged position in this node's log; see registration_acks.h */
    bool is_silent;   /* it did not acknowledge in time, and is not awaited until it does */
    uint8_t cursor[LOG_CURSOR_BYTES_MAX]; /* last entry of the staged snapshot */
};

/* Returns the host that contains this replica. */
static inline struct host *directory_host_of(const struct replica *replica)
{
    return (struct host *)(uintptr_t)replica;
}

/* Makes a host without shard, lost and not followed, and adds it to the replicas. Its number
 * there is the slot of its deadlines. Returns NULL if out of memory. */
struct host *directory_host_new(struct directory_index *directory, struct replica_set *replicas,
                                uint64_t instance);

/* Removes the host from the replicas and frees it. */
void directory_host_destroy(struct host **host, struct replica_set *replicas);

/* Makes the host's shard LIVE and follows its log: the node has joined. O(1). */
void directory_host_joined(struct host *host, struct log *log);

/* Mark the host's shard LOST until the drop deadline. O(1). After directory_host_gone the node
 * never returns, but its sessions may resume on other nodes. */
void directory_host_failed(struct host *host, struct log *log);
void directory_host_gone(struct host *host, struct log *log);

/* Handle LOG_ENTRIES and LOG_SNAPSHOT of this host's log; host is NULL for an unknown writer.
 * Return ERROR_OK, or ERROR_INVALID_MESSAGE: a violation, and nothing changed. */
enum error directory_host_entries_received(struct host *host, struct log *log, uint64_t peer,
                                           const struct message *message,
                                           const struct log_entries *entries);
enum error directory_host_chunk_received(struct host *host, struct log *log, uint64_t peer,
                                         const struct message *message,
                                         const struct log_snapshot *snapshot);

#endif
