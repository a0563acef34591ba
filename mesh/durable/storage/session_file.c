/* session_file.c - a reader tolerates missing blocks, and changes of sessions that it does not
 * know, because a replacing file begins in the middle of the stream of changes.
 *
 * A power cut can keep an unsynced block and lose the one before it. The later block's marks would
 * then cover messages that the inbox lacks, and their publishers' retries would be acknowledged and
 * dropped as duplicates. If commits wait for the disk, such a block is therefore *tentative*, and a
 * change in it is skipped if it builds on missing entries. Nothing in it was acknowledged yet.
 *
 * After a damaged block, acknowledged changes can be missing in the same way. The later ones are
 * used, because the file may be the only copy. But they no longer advance a session's version and
 * marks, so an intact copy prevails, or adds what this one lacks. */
#include "mesh/durable/storage/session_file.h"

#include "mesh/durable/host/mark_expiry.h"
#include "mesh/durable/named.h"
#include "mesh/durable/replicas/state_codec.h"
#include "mesh/durable/storage/shard_file.h"
#include "mesh/durable/storage/state_draft.h"
#include "mesh/durable/storage/tombstone_file.h"
#include "mesh/service_base/last_members.h"
#include "mesh/service_base/lost_reports.h"

/* An idle node records that it is running, because expiry timers stand still while it is not. */
#define CLOCK_NS (60000 * MS_NS)

enum { CLOCK_TOLERANCE_MS = 5000 }; /* above the delay of a member's reading of its clock */

static_assert(DURABLE_BLOCK_HEAD_BYTES + MESH_PERSIST_PART_BYTES + DURABLE_OP_BYTES_MAX <=
                  MESH_PERSIST_BYTES_MAX,
              "a block has space for one more chunk");

static bool is_stored(const struct durable *durable, const struct named *named)
{
    return named->session == NULL
               ? named->replica.state != REPLICA_SUPERSEDED || durable->quorum.replicas > 0
               : named->host.is_stored;
}

/* The host of a session goes first after a restart, and then its replicas in their order. */
static uint8_t rank_of(const struct named *named)
{
    if (named->session != NULL)
        return 0;
    const struct replica_part *replica = &named->replica;
    unsigned rank = (unsigned)replica->rank + named_is_stale(replica) + (replica->source != NULL);
    return rank < UINT8_MAX ? (uint8_t)rank : UINT8_MAX;
}

/* Returns false if the session continues in the next block. */
static bool write_session(struct durable *durable, struct named *named,
                          enum durable_channel channel, const struct state_cursor *since)
{
    if (!state_draft_write(durable, &durable->file.drafts[channel], named,
                           &durable->file.writers[channel], since, rank_of(named)))
        return false;
    named->is_in_file = true;
    return true;
}

/* Returns whether to write more sessions. A draft advances with every block, or else the messages
 * that keep arriving would make its slices ever larger. */
static bool may_write(const struct durable *durable, enum durable_channel channel)
{
    return durable->file.writers[channel].bytes < MESH_PERSIST_PART_BYTES ||
           durable->file.drafts[channel].walk.named != NULL;
}

/* Writes the members and the expected nodes if they have changed. The stream of changes always ends
 * with the latest list, so a dump needs only one. A drained node leaves an empty list. */
static void write_nodes(struct durable *durable, enum durable_channel channel)
{
    const struct service_env *env = &durable->env;
    uint64_t *saved = &durable->file.nodes_saved[channel];
    uint64_t current = durable->file.is_emptied ? UINT64_MAX : 1 + env->lost_nodes->changes;
    if (!env->lost_nodes->is_shared || *saved == current ||
        (channel == DURABLE_DUMP && (*saved != 0 || durable->file.is_emptied)))
        return;
    size_t bytes = durable->file.is_emptied ? 0 : lost_reports_save(env, NULL);
    uint8_t *list = memory_new(&env->context->memory, MEMORY_TABLES, bytes + 1);
    struct writer writer;
    require_memory(list);
    writer_init(&writer, list, bytes);
    if (bytes > 0)
        (void)lost_reports_save(env, &writer);
    op_stream_write(&durable->file.writers[channel],
                    &(struct durable_op){.type = DURABLE_EXPECTED, .bytes = span_of(list, bytes)});
    memory_free(&env->context->memory, MEMORY_TABLES, list, bytes + 1);
    *saved = current;
}

/* Does the same for the list of last_members.h, which a drained node needs too. */
static void write_members(struct durable *durable, enum durable_channel channel)
{
    const struct span list = last_members_save(&durable->env);
    uint64_t *saved = &durable->file.members_saved[channel];
    uint64_t current = durable->env.last_members->changes;
    if (*saved == current || (channel == DURABLE_DUMP && (*saved != 0 || list.bytes == 0)))
        return;
    op_stream_write(&durable->file.writers[channel],
                    &(struct durable_op){.type = DURABLE_MEMBERS, .bytes = list});
    *saved = current;
}

/* Moves chunks into the block until it is full. */
static size_t fill_block(struct durable *durable, enum durable_channel channel, uint8_t *block)
{
    struct op_writer *ops = &durable->file.writers[channel];
    const struct durable_block head = {.channel = (uint8_t)channel,
                                       .run_ms = durable_run_ms(durable),
                                       .wall_ms = durable->env.context->wall_ms};
    struct writer writer;
    writer_init(&writer, block, MESH_PERSIST_BYTES_MAX);
    durable_block_encode_head(&head, &writer);
    if (channel == DURABLE_CHANGES) {
        struct context *context = durable->env.context;
        const struct durable_op tentative = {.type = DURABLE_TENTATIVE};
        if (!disk_sync_is_done(context, MESH_FILE_SESSIONS, durable->file.batch))
            schema_group_encode(&durable_op_schema, &tentative, &writer);
        if (context->config->syncs_always ||
            (context->config->syncs_alone && context->disk.files[MESH_FILE_SESSIONS].is_awaited))
            durable->file.batch = context->disk.files[MESH_FILE_SESSIONS].sealed + 1;
    }
    while (ops->first != NULL && MESH_PERSIST_BYTES_MAX - writer.left <
                                     MESH_PERSIST_PART_BYTES + DURABLE_BLOCK_HEAD_BYTES) {
        struct op_chunk *chunk = op_stream_pop(ops);
        writer_span(&writer, span_of(chunk->data, chunk->bytes));
        op_stream_free_chunk(ops->memory, chunk);
    }
    require(!writer.is_bad);
    return MESH_PERSIST_BYTES_MAX - writer.left;
}

static bool is_clock_due(const struct durable *durable)
{
    uint64_t idle_ns = durable_now_ns(durable) - durable->file.written_ns;
    return durable->table.named.count > 0 && durable->file.written_ns != 0 &&
           (idle_ns >= CLOCK_NS || (idle_ns > 0 && durable->node.stage == DURABLE_LEFT));
}

void session_file_init(struct durable *durable, uint64_t salt)
{
    struct memory *memory = &durable->env.context->memory;
    for (int channel = 0; channel < DURABLE_CHANNELS; channel++) {
        op_stream_writer_init(&durable->file.writers[channel], memory, salt);
        op_stream_reader_init(&durable->file.readers[channel], &durable->emitter->store, salt);
    }
}

void session_file_clear(struct durable *durable)
{
    for (int channel = 0; channel < DURABLE_CHANNELS; channel++) {
        state_draft_clear(&durable->file.drafts[channel]);
        op_stream_writer_clear(&durable->file.writers[channel]);
        op_stream_reader_clear(&durable->file.readers[channel]);
        shard_file_clear(durable, (enum durable_channel)channel);
    }
}

size_t session_file_changes(struct durable *durable, uint8_t *block)
{
    struct op_writer *ops = &durable->file.writers[DURABLE_CHANGES];
    struct list *unsaved = &durable->file.unsaved;
    session_file_restored(durable);
    tombstone_file_write(durable, DURABLE_CHANGES, ops);
    /* An awaited batch also covers the changes between its blocks. */
    if (!durable->file.is_continuing || (durable->file.round_left == 0 && ops->first == NULL) ||
        durable->env.context->disk.files[MESH_FILE_SESSIONS].is_awaited)
        durable->file.round_left = unsaved->count;
    for (; durable->file.round_left > 0 && may_write(durable, DURABLE_CHANGES);
         durable->file.round_left--) {
        struct named *named = EMIT_ITEM(unsaved->first, named, in_unsaved);
        if (named == NULL)
            continue;
        if (!write_session(durable, named, DURABLE_CHANGES, &named->saved))
            break;
        list_remove(unsaved, &named->in_unsaved);
        named->saved = state_codec_cursor(durable, named);
        if (named->handle == durable->file.dumping)
            durable->file.is_dump_outdated = true;
    }
    if (durable->file.round_left == 0) {
        state_draft_clear(&durable->file.drafts[DURABLE_CHANGES]);
        op_stream_forget(ops);
    }
    write_nodes(durable, DURABLE_CHANGES);
    write_members(durable, DURABLE_CHANGES);
    shard_file_write(durable, DURABLE_CHANGES, ops);
    durable->file.is_continuing = false;
    if (ops->first == NULL && !is_clock_due(durable))
        return 0;
    size_t bytes = fill_block(durable, DURABLE_CHANGES, block);
    durable->file.is_continuing = bytes >= MESH_PERSIST_PART_BYTES;
    durable->file.written_ns = durable_now_ns(durable);
    return bytes;
}

/* A session whose dump spans blocks replaces, when it ends, the changes that came in between. They
 * are therefore written again. */
static void finish_dump(struct durable *durable)
{
    struct named *named = slots_get(&durable->table.named, durable->file.dumping_slot);
    if (named == NULL || named->handle != durable->file.dumping) {
        op_stream_write(
            &durable->file.writers[DURABLE_DUMP],
            &(struct durable_op){.type = DURABLE_DROP, .handle = durable->file.dumping});
    } else if (durable->file.is_dump_outdated) {
        named->saved = (struct state_cursor){0};
        named_mark_unsaved(durable, named);
    }
    durable->file.dumping = 0;
}

/* Writes sessions for one block. Returns the last one that is complete, or NULL. */
static const struct named *dump_sessions(struct durable *durable, uint32_t *cursor)
{
    struct state_draft *draft = &durable->file.drafts[DURABLE_DUMP];
    const struct named *last = NULL;
    while (may_write(durable, DURABLE_DUMP)) {
        struct named *named = draft->walk.named != NULL ? draft->walk.named
                                                        : slots_next(&durable->table.named, cursor);
        if (named != NULL && is_stored(durable, named) && !durable->file.is_emptied) {
            if (!write_session(durable, named, DURABLE_DUMP, &(struct state_cursor){0}))
                break;
            last = named;
        }
        state_draft_clear(draft);
        if (named == NULL)
            break;
    }
    return last;
}

size_t session_file_all(struct durable *durable, uint8_t *block, uint32_t *cursor)
{
    struct op_writer *ops = &durable->file.writers[DURABLE_DUMP];
    session_file_restored(durable);
    if (*cursor == 0) {
        op_stream_writer_clear(ops);
        state_draft_clear(&durable->file.drafts[DURABLE_DUMP]);
        shard_file_clear(durable, DURABLE_DUMP);
        op_stream_forget(&durable->file.writers[DURABLE_CHANGES]); /* the new file lacks them */
        durable->file.dumping = durable->file.nodes_saved[DURABLE_DUMP] = 0;
        durable->file.members_saved[DURABLE_DUMP] = 0;
    }
    if (durable->file.dumping != 0 && ops->first == NULL)
        finish_dump(durable);
    const struct named *last = durable->file.dumping == 0 ? dump_sessions(durable, cursor) : NULL;
    if (ops->first == NULL) { /* all sessions are written */
        if (*cursor != UINT32_MAX)
            tombstone_file_write(durable, DURABLE_DUMP, ops);
        write_nodes(durable, DURABLE_DUMP);
        write_members(durable, DURABLE_DUMP);
        shard_file_write(durable, DURABLE_DUMP, ops);
        *cursor = ops->first == NULL ? *cursor : UINT32_MAX;
    }
    if (ops->first == NULL)
        op_stream_forget(ops);
    if (ops->first == NULL)
        return 0;
    size_t bytes = fill_block(durable, DURABLE_DUMP, block);
    if (ops->first != NULL && last != NULL) {
        durable->file.dumping = last->handle;
        durable->file.dumping_slot = last->slot;
        durable->file.is_dump_outdated = false;
    }
    return bytes;
}

/* ---- restoring ---- */

static void restore_op(struct durable *durable, const struct op_reader *reader,
                       const struct durable_op *op, bool is_tentative)
{
    struct named *named = named_find_replica(durable, NULL, op->handle);
    if (op->type == DURABLE_SHARD)
        shard_file_read(durable, (enum durable_channel)(reader - durable->file.readers), op);
    if (op->type == DURABLE_TOMBSTONE)
        tombstone_file_read(durable, op);
    if (op->type == DURABLE_EXPECTED)
        lost_reports_load(&durable->env, op->bytes);
    if (op->type == DURABLE_MEMBERS) {
        last_members_load(&durable->env, op->bytes);
        durable->file.members_saved[DURABLE_CHANGES] = durable->env.last_members->changes;
    }
    if (op->type == DURABLE_DROP && named != NULL)
        named_destroy(durable, named);
    if (op->type != DURABLE_STATE || !state_codec_is_valid(op) || op->kept_bytes > 0)
        return;
    if (is_tentative && state_codec_lacks_entries(named, reader, op))
        return;
    if (named == NULL && op->is_whole)
        named = named_new_replica(durable, NULL, op->handle);
    if (named == NULL)
        return;
    struct durable_op applied = *op;
    struct replica_part *replica = &named->replica;
    if (op->is_whole && !state_codec_lacks_entries(named, reader, op))
        replica->file_holes = durable->file.holes;
    bool is_damaged = replica->file_holes != durable->file.holes;
    if (is_damaged) {
        applied.version = named->version > 0 ? named->version : 1;
        applied.marks = applied.retries = (struct span){0};
    }
    durable->env.context->counters[COUNTER_emit_dropped_inbox] +=
        state_codec_apply(durable, named, reader, &applied);
    if (is_damaged)
        replica->rank = ORPHAN_RANKS_MAX;
}

bool session_file_restore(struct durable *durable, struct span block)
{
    const struct context *context = durable->env.context;
    struct durable_block head;
    struct durable_op op;
    durable->file.holes += block.bytes == 0;
    if (!durable_block_decode(block, &head) || head.run_ms > INT64_MAX)
        return false;
    durable->file.is_restoring = true;
    durable->file.run_base_ms =
        head.run_ms > durable->file.run_base_ms ? head.run_ms : durable->file.run_base_ms;
    durable->file.run_since_ns = context->now_ns;
    struct op_reader *reader = &durable->file.readers[head.channel];
    uint64_t delay_ms = context->wall_ms > head.wall_ms ? context->wall_ms - head.wall_ms : 0;
    bool is_tentative = false;
    durable->file.age_ms = delay_ms;
    durable->file.read_ms = context->wall_ms;
    while (op_stream_read(reader, &head.ops, context->now_ns, delay_ms, &op)) {
        is_tentative = is_tentative || op.type == DURABLE_TENTATIVE;
        restore_op(durable, reader, &op, is_tentative);
    }
    return true;
}

void session_file_restored(struct durable *durable)
{
    struct named *named;
    if (!durable->file.is_restoring)
        return;
    tombstone_file_restore(durable);
    durable->file.is_restoring = false;
    shard_file_restore(durable);
    durable->file.written_ns = durable_now_ns(durable);
    for (int channel = 0; channel < DURABLE_CHANNELS; channel++)
        op_stream_reader_clear(&durable->file.readers[channel]);
    for (uint32_t slot = 0; (named = slots_next(&durable->table.named, &slot)) != NULL;) {
        durable->file.has_sessions = named->is_in_file = true;
        named->saved = state_codec_cursor(durable, named);
        named_set_replica_state(durable, named, REPLICA_ORPHANED, 0);
        mark_expiry_request_sweep(durable); /* any change in the file may have added a mark */
    }
}

/* Returns by how much the wall clock was ahead of all members' when the file was read. A lead above
 * the file's age was there when it was written too, so it has not distorted that age. */
static uint64_t clock_lead_ms(const struct durable *durable)
{
    uint64_t epoch_ms = durable->env.context->members_epoch_ms;
    uint64_t members_ms = epoch_ms + durable->file.run_since_ns / MS_NS;
    if (epoch_ms == 0 || durable->file.read_ms < members_ms + CLOCK_TOLERANCE_MS)
        return 0;
    uint64_t lead_ms = durable->file.read_ms - members_ms;
    if (lead_ms > durable->file.age_ms + CLOCK_TOLERANCE_MS)
        return 0;
    return lead_ms < durable->file.age_ms ? lead_ms : durable->file.age_ms;
}

void session_file_correct_downtime(struct durable *durable)
{
    uint64_t lead_ms = clock_lead_ms(durable);
    struct hashmap corrected; /* inboxes share their messages */
    struct named *named;
    hashmap_init_trusted(&corrected, &durable->env.context->memory, MEMORY_TABLES, 0);
    durable->file.age_ms -= lead_ms;
    for (uint32_t slot = 0;
         lead_ms > 0 && (named = slots_next(&durable->table.named, &slot)) != NULL;) {
        const struct inbox *inbox = &named->replica.inbox;
        if (named->session != NULL || named->replica.source != NULL || inbox->expires_ns == 0)
            continue;
        for (uint64_t position = inbox->first; position < inbox->next; position++) {
            const struct inbox_entry *entry = inbox_at(inbox, position);
            struct emit_message *message = entry == NULL ? NULL : entry->message;
            const struct hashmap_key key = hashmap_key_of_number((uintptr_t)message);
            if (message == NULL || hashmap_get(&corrected, key) != HASHMAP_NONE)
                continue;
            if (!hashmap_put(&corrected, key, 0))
                require_memory_failed();
            emit_message_reduce_age(message, durable->file.run_since_ns, lead_ms);
        }
        named_restart_walks(named); /* the file has the wrong ages by now */
        named_mark_unsaved(durable, named);
    }
    hashmap_clear(&corrected);
}
