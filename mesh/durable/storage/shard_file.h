/* shard_file.h - stores the directory shards of lost nodes in the sessions file, for as long as
 * mesh/emit/recovery/lost_hosts.h keeps them. If all nodes on one side of a partition restart,
 * nothing else has the subscriptions of the other side, whose messages would be acknowledged and
 * discarded.
 * Memory: MEMORY_TABLES; a record per shard and channel, and its entries while the file is read. */
#ifndef WEFT_MESH_DURABLE_STORAGE_SHARD_FILE_H
#define WEFT_MESH_DURABLE_STORAGE_SHARD_FILE_H

#include "mesh/durable/named_state.h"

struct shard_file {
    struct list shards[DURABLE_CHANNELS]; /* that each channel has carried */
};

/* Writes what the channel lacks, until its writer has enough for a block. */
void shard_file_write(struct durable *durable, enum durable_channel channel, struct op_writer *ops);

/* Forgets what the channel has carried, so that all shards are written to it again. */
void shard_file_clear(struct durable *durable, enum durable_channel channel);

/* Reads a DURABLE_SHARD of the file. A shard that lacks a part is ignored. */
void shard_file_read(struct durable *durable, enum durable_channel channel,
                     const struct durable_op *op);

/* Passes the shards to lost_hosts.h, once the whole file is read. */
void shard_file_restore(struct durable *durable);

#endif
