/* disk_sync.h - lets acknowledgements wait for the disk, as `topics.fsync` demands.
 *
 * Each file is written in numbered batches. The daemon seals a batch at a moment when it has taken
 * every change, and reports its number after fsync. Whatever the node has in memory now is
 * therefore on disk once the open batch is, and all who wait meanwhile share one fsync.
 *
 * By default, a second node's memory takes the place of the disk, so an acknowledgement waits only
 * while no peer can confirm it. With `interval`, only disk_sync_force waits.
 * Memory: held messages are copied into MEMORY_QUEUES. */
#ifndef WEFT_MESH_NODE_DISK_SYNC_H
#define WEFT_MESH_NODE_DISK_SYNC_H

#include "common/list.h"
#include "mesh/mesh_config.h"

struct context;
struct outgoing;

struct disk_sync {
    struct {
        uint64_t sealed, synced; /* numbers of batches, from 1 */
        uint64_t progress_ns;    /* of the last fsync, or of the first request after it */
        bool is_awaited;         /* the open batch is */
    } files[MESH_FILES];
    struct list held;    /* messages to peers, oldest first */
    uint64_t failing_ns; /* since when the disk has been failing; 0: it works */
    bool has_peer;       /* another member confirms this node's writes; see write_acks.h */
};

/* How much of an ascending counter is on disk. Two slots suffice, because one batch is open while
 * at most one other is being written. Zeroed: nothing. */
struct disk_progress {
    uint64_t synced;
    struct {
        uint64_t batch, value;
    } pending[2];
};

void disk_sync_clear(struct context *context);

/* Requests an fsync, and returns the batch that will contain the node's present state. It does so
 * in either mode. Without a file, it returns 0, which is always done. */
uint64_t disk_sync_force(struct context *context, enum mesh_file file);

/* Does the same if writes of topics wait for the disk now, and otherwise returns 0. */
uint64_t disk_sync_request(struct context *context, enum mesh_file file);

bool disk_sync_is_done(const struct context *context, enum mesh_file file, uint64_t batch);

/* Returns the highest value of a counter whose state is on disk. Requests an fsync if its present
 * value is new. */
uint64_t disk_sync_track(struct context *context, enum mesh_file file,
                         struct disk_progress *progress, uint64_t value);

/* Does the same in every mode, on a node that has files. */
uint64_t disk_sync_track_forced(struct context *context, enum mesh_file file,
                                struct disk_progress *progress, uint64_t value);

/* With `always`, sends a message to a peer once the present topics and term are on disk. Such
 * messages keep their order, but others overtake them. One is dropped if the link is down or the
 * disk fails. It must have a schema. */
void disk_sync_send(struct context *context, uint64_t peer, const struct outgoing *message);

/* Returns whether all acknowledgements would wait for a disk that fails, or lags by 10 s. */
bool disk_sync_is_failing(const struct context *context);

/* Returns whether those of topic writes would, which is also so on a node without a peer. */
bool disk_sync_refuses_writes(const struct context *context);

/* Returns for how long the file's next fsync has been awaited. */
uint64_t disk_sync_delay_ns(const struct context *context, enum mesh_file file);

/* Ends the open batch if it is awaited. Returns the number of the last sealed one. */
uint64_t disk_sync_seal(struct context *context, enum mesh_file file);

/* Records that all batches up to this one are on disk, and sends the messages that waited. */
void disk_sync_complete(struct context *context, enum mesh_file file, uint64_t batch);

#endif
