/* fuzz_backup_shard.c - splits the input, as operations of a sessions block, into two shards. Each
 * must be a valid block that is no larger, and no state may be missing from both. */
#include <stdlib.h>

#include "daemon/storage/backup_shard.h"
#include "mesh/base/require.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static size_t count_states(struct span ops)
{
    struct durable_op op;
    enum error error;
    size_t count = 0;
    while (schema_group_next(&durable_op_schema, &ops, &op, &error))
        count += op.type == DURABLE_STATE;
    return count;
}

static size_t count_shard_states(const char *name, const struct durable_block *block)
{
    size_t bytes = DURABLE_BLOCK_HEAD_BYTES + block->ops.bytes;
    uint8_t *buffer = malloc(bytes);
    struct backup_shard shard;
    struct durable_block filtered;
    struct writer writer;
    require(buffer != NULL && backup_shard_init(&shard, name));
    backup_shard_collect(&shard, block);
    require(backup_shard_rewind(&shard));
    writer_init(&writer, buffer, bytes);
    backup_shard_filter(&shard, block, &writer);
    require(!writer.is_bad);
    require(durable_block_decode(span_of(buffer, bytes - writer.left), &filtered));
    size_t count = count_states(filtered.ops);
    backup_shard_clear(&shard);
    free(buffer);
    return count;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    const struct durable_block block = {.channel = (uint8_t)(data[0] % DURABLE_CHANNELS),
                                        .ops = span_of(data + 1, size - 1)};
    require(count_shard_states("0/2", &block) + count_shard_states("1/2", &block) >=
            count_states(block.ops));
    return 0;
}
