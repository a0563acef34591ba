/* shard_file.c - a shard is written as a snapshot in parts. It changes only if more of its log is
 * pulled, and is then written again. The earlier snapshot stays valid until that is complete. */
#include "mesh/durable/storage/shard_file.h"

#include "mesh/durable/durable_state.h"
#include "mesh/emit/api/lost_sessions.h"

enum { PART_BYTES = 16 * 1024 };

struct stored_shard {
    struct list_node link;
    struct kept_shard kept;
    bool is_complete;
    uint32_t bytes;   /* written or read so far */
    uint8_t *entries; /* those that were read */
    size_t cursor_bytes;
    uint8_t cursor[LOG_CURSOR_BYTES_MAX]; /* the last entry that was written */
};

static struct stored_shard *shard_at(struct list_node *node)
{
    return LIST_ITEM(node, struct stored_shard, link);
}

/* Returns the latest record of that node's shard, or NULL. */
static struct stored_shard *find_shard(const struct list *shards, uint64_t instance)
{
    struct stored_shard *shard = shard_at(shards->last);
    while (shard != NULL && shard->kept.instance != instance)
        shard = shard_at(shard->link.previous);
    return shard;
}

static struct stored_shard *add_shard(struct durable *durable, struct list *shards,
                                      const struct kept_shard *kept)
{
    struct stored_shard *shard =
        memory_new(&durable->env.context->memory, MEMORY_TABLES, sizeof *shard);
    require_memory(shard);
    shard->kept = *kept;
    list_append(shards, &shard->link);
    return shard;
}

static void free_shard(struct durable *durable, struct list *shards, struct stored_shard *shard)
{
    struct memory *memory = &durable->env.context->memory;
    list_remove(shards, &shard->link);
    memory_free(memory, MEMORY_TABLES, shard->entries, shard->bytes);
    memory_free(memory, MEMORY_TABLES, shard, sizeof *shard);
}

static void forget_shard(struct durable *durable, struct list *shards, uint64_t instance)
{
    struct stored_shard *shard;
    while ((shard = find_shard(shards, instance)) != NULL)
        free_shard(durable, shards, shard);
}

void shard_file_clear(struct durable *durable, enum durable_channel channel)
{
    struct list *shards = &durable->shard_file.shards[channel];
    while (shards->first != NULL)
        free_shard(durable, shards, shard_at(shards->first));
}

/* ---- writing ---- */

static void write_part(struct durable *durable, struct op_writer *ops, struct stored_shard *shard)
{
    const struct kept_shard *kept = &shard->kept;
    uint8_t part[PART_BYTES];
    struct directory_entry entry;
    enum error error;
    bool has_cursor = directory_shard_snapshot_cursor(span_of(shard->cursor, shard->cursor_bytes),
                                                      kept->instance, &entry);
    size_t bytes = directory_shard_snapshot_write(
        directory_find_shard(durable->env.directory, kept->instance), has_cursor ? &entry : NULL,
        part, sizeof part, &shard->is_complete);
    struct span rest = span_of(part, bytes);
    op_stream_write(ops, &(struct durable_op){.type = DURABLE_SHARD,
                                              .handle = kept->instance,
                                              .version = kept->head,
                                              .until_ms = kept->until_ms,
                                              .is_fresh = kept->may_return,
                                              .offset = shard->bytes,
                                              .bytes = rest,
                                              .is_whole = shard->is_complete});
    shard->bytes += (uint32_t)bytes;
    for (shard->cursor_bytes = 0; rest.bytes > 0;) {
        shard->cursor_bytes = rest.bytes;
        require(directory_entry_next(&rest, kept->instance, &entry, &error));
    }
    require(shard->cursor_bytes <= sizeof shard->cursor);
    memcpy(shard->cursor, part + bytes - shard->cursor_bytes, shard->cursor_bytes);
}

static bool next_kept(const struct durable *durable, struct kept_shard *kept)
{
    return !durable->file.is_emptied && lost_hosts_next_kept(durable->emitter, kept);
}

static void drop_released(struct durable *durable, struct op_writer *ops, struct list *shards)
{
    struct stored_shard *next;
    for (struct stored_shard *shard = shard_at(shards->first); shard != NULL; shard = next) {
        uint64_t instance = shard->kept.instance;
        struct kept_shard kept = {.instance = instance - 1};
        next = shard_at(shard->link.next);
        if (next_kept(durable, &kept) && kept.instance == instance)
            continue;
        op_stream_write(ops, &(struct durable_op){.type = DURABLE_SHARD, .handle = instance});
        free_shard(durable, shards, shard);
    }
}

void shard_file_write(struct durable *durable, enum durable_channel channel, struct op_writer *ops)
{
    struct list *shards = &durable->shard_file.shards[channel];
    if (!routing_pause_is_active(durable->emitter)) /* until then, the partition may not be over */
        drop_released(durable, ops, shards);
    for (struct kept_shard kept = {0}; next_kept(durable, &kept);) {
        struct stored_shard *shard = find_shard(shards, kept.instance);
        if (shard == NULL || shard->kept.head != kept.head ||
            shard->kept.until_ms != kept.until_ms) {
            forget_shard(durable, shards, kept.instance);
            shard = add_shard(durable, shards, &kept);
        }
        while (!shard->is_complete && ops->bytes < MESH_PERSIST_PART_BYTES)
            write_part(durable, ops, shard);
    }
}

/* ---- reading ---- */

void shard_file_read(struct durable *durable, enum durable_channel channel,
                     const struct durable_op *op)
{
    const struct kept_shard kept = {op->handle, op->version, op->until_ms, op->is_fresh};
    struct list *shards = &durable->shard_file.shards[channel];
    if (kept.head == 0) {
        forget_shard(durable, &durable->shard_file.shards[DURABLE_CHANGES], kept.instance);
        forget_shard(durable, &durable->shard_file.shards[DURABLE_DUMP], kept.instance);
        return;
    }
    struct stored_shard *shard =
        op->offset == 0 ? add_shard(durable, shards, &kept) : find_shard(shards, kept.instance);
    bool is_next_part = shard != NULL && !shard->is_complete && shard->kept.head == kept.head &&
                        shard->bytes == op->offset;
    if (!is_next_part || op->bytes.bytes == 0 || op->bytes.bytes > UINT32_MAX - shard->bytes)
        return;
    shard->entries = memory_resize(&durable->env.context->memory, MEMORY_TABLES, shard->entries,
                                   shard->bytes, shard->bytes + op->bytes.bytes);
    require_memory(shard->entries);
    memcpy(shard->entries + shard->bytes, op->bytes.data, op->bytes.bytes);
    shard->bytes += (uint32_t)op->bytes.bytes;
    shard->is_complete = op->is_whole;
}

/* The first snapshot of a shard wins, so the newest goes first. One that the changes have completed
 * is at least as new as that of the dump, or is followed by one that is. */
void shard_file_restore(struct durable *durable)
{
    struct list saved = {0};
    for (enum durable_channel channel = DURABLE_CHANGES; channel < DURABLE_CHANNELS; channel++) {
        for (const struct stored_shard *shard = shard_at(durable->shard_file.shards[channel].last);
             shard != NULL; shard = shard_at(shard->link.previous)) {
            if (shard->is_complete && lost_hosts_restore(durable->emitter, &shard->kept,
                                                         span_of(shard->entries, shard->bytes)))
                add_shard(durable, &saved, &shard->kept)->is_complete = true;
        }
        shard_file_clear(durable, channel);
    }
    durable->shard_file.shards[DURABLE_CHANGES] = saved;
}
