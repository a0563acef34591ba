/* session_backup.c - each node's handles begin at a random number, so the parts of all members form
 * one valid stream. A session that has moved can be in two parts, and its copies merge at
 * startup. */
#include "mesh/durable/storage/session_backup.h"

#include "mesh/durable/name_index.h"
#include "mesh/durable/replicas/state_codec.h"
#include "mesh/durable/storage/state_draft.h"

enum {
    PRESERVED_BYTES_MAX = 64 * 1024 * 1024,
    WALK_SLOTS = 4096, /* visited per block, because most may be replicas */
};

void session_backup_begin(struct durable *durable, struct session_backup *backup)
{
    uint64_t salt = random_u64(&durable->env.context->random);
    *backup = (struct session_backup){.memory.limit[MEMORY_INBOXES] = UINT64_MAX};
    op_stream_writer_init(&backup->ops, &backup->memory, salt);
    hashmap_init_trusted(&backup->preserved, &backup->memory, MEMORY_INBOXES, salt);
    durable->backup = backup;
}

void session_backup_end(struct durable *durable)
{
    state_draft_clear(&durable->backup->draft);
    op_stream_writer_clear(&durable->backup->ops);
    hashmap_clear(&durable->backup->preserved);
    durable->backup = NULL;
}

/* Returns whether this node answers for it: it hosts the session, or no member has the queue. */
static bool is_responsible(const struct named *named)
{
    if (named->session != NULL)
        return named->host.is_stored && named->host.life != HOST_OVER;
    return name_index_is_queue(&named->key) &&
           (named->replica.source == NULL || !named->replica.source->is_member);
}

static bool is_needed(const struct session_backup *backup, const struct named *named)
{
    return is_responsible(named) &&
           hashmap_get(&backup->preserved, (struct hashmap_key){.low = named->handle}) ==
               HASHMAP_NONE;
}

static void write_session(struct durable *durable, struct named *named)
{
    state_codec_write(durable, named, &durable->backup->ops, &(struct state_cursor){0}, 0,
                      DURABLE_STAYS);
    durable->backup->sessions += named->session != NULL;
}

void session_backup_preserve(struct durable *durable, struct named *named)
{
    struct session_backup *backup = durable->backup;
    if (backup == NULL || backup->is_walked || backup->has_overflowed ||
        named->slot < backup->cursor || !is_needed(backup, named))
        return;
    if (backup->ops.bytes < PRESERVED_BYTES_MAX &&
        hashmap_put(&backup->preserved, (struct hashmap_key){.low = named->handle}, 0))
        write_session(durable, named);
    else
        backup->has_overflowed = true;
}

static void walk_sessions(struct durable *durable, struct session_backup *backup)
{
    for (int i = 0; i < WALK_SLOTS && backup->ops.bytes < MESH_PERSIST_PART_BYTES; i++) {
        struct named *named = slots_next(&durable->table.named, &backup->cursor);
        if (named == NULL) {
            op_stream_forget(&backup->ops);
            backup->is_walked = true;
            return;
        }
        if (!is_needed(backup, named))
            continue;
        if (!state_draft_write(durable, &backup->draft, named, &backup->ops,
                               &(struct state_cursor){0}, 0)) {
            backup->cursor = named->slot;
            return;
        }
        backup->sessions += named->session != NULL;
    }
}

size_t session_backup_next(struct durable *durable, uint8_t *block)
{
    struct session_backup *backup = durable->backup;
    /* Members have run for different times. With their own run_ms, a restore would take the
     * difference for elapsed time, and expire the sessions of the younger ones. */
    const struct durable_block head = {.channel = DURABLE_DUMP,
                                       .wall_ms = durable->env.context->wall_ms};
    struct writer writer;
    if (!backup->is_walked)
        walk_sessions(durable, backup);
    if (backup->is_walked && backup->ops.first == NULL)
        return 0;
    writer_init(&writer, block, MESH_PERSIST_BYTES_MAX);
    durable_block_encode_head(&head, &writer);
    while (backup->ops.first != NULL &&
           MESH_PERSIST_BYTES_MAX - writer.left < MESH_PERSIST_PART_BYTES) {
        struct op_chunk *chunk = op_stream_pop(&backup->ops);
        writer_span(&writer, span_of(chunk->data, chunk->bytes));
        op_stream_free_chunk(&backup->memory, chunk);
    }
    require(!writer.is_bad);
    return MESH_PERSIST_BYTES_MAX - writer.left;
}
