/* backup_shard.h - selects one node's share of the sessions in a backup, for `--shard I/N`.
 *
 * A message precedes the sessions whose inboxes hold it, so this takes two passes over the blocks:
 * the first collects what the shard needs, and the second copies only that.
 * Memory: up to 64 bytes per message of the shard, and the state of the largest session. */
#ifndef WEFT_DAEMON_STORAGE_BACKUP_SHARD_H
#define WEFT_DAEMON_STORAGE_BACKUP_SHARD_H

#include "proto/durable.h"

struct backup_shard {
    uint32_t index, count;
    struct session_id *needed; /* ids of messages, and numbers of states that come in pieces */
    size_t needed_count, needed_capacity;
    struct backup_pieces {
        uint64_t number; /* counts the channel's states in pieces */
        uint8_t *data;
        size_t bytes;
    } pieces[DURABLE_CHANNELS];
    bool lacks_memory;
};

/* Parses "I/N". Returns false unless 0 <= I < N <= 10,000. */
bool backup_shard_init(struct backup_shard *shard, const char *text);
void backup_shard_clear(struct backup_shard *shard);

/* Takes the next block of the first pass. */
void backup_shard_collect(struct backup_shard *shard, const struct durable_block *block);

/* Ends the first pass. Returns false if it ran out of memory. */
bool backup_shard_rewind(struct backup_shard *shard);

/* Encodes the shard's part of the next block, which is never larger than the block. */
void backup_shard_filter(struct backup_shard *shard, const struct durable_block *block,
                         struct writer *writer);

#endif
