/* tombstone_file.c - the directory does not announce removals. Tombstones of one kind are removed
 * roughly in the order of their creation, so they are numbered, and the file records the number of
 * the oldest one that is left. Restoring a removed one is harmless, because an end is final. */
#include "mesh/durable/storage/tombstone_file.h"

#include "mesh/durable/durable_state.h"
#include "mesh/durable/recovery/name_tombstones.h"
#include "mesh/service_base/tombstones.h"

struct stored_tombstone {
    struct list_node link;
    uint64_t number;
    size_t bytes;
    uint8_t entry[]; /* its directory path, which has DURABLE_KEY_BYTES, and its value */
};

static struct stored_tombstone *tombstone_at(struct list_node *node)
{
    return LIST_ITEM(node, struct stored_tombstone, link);
}

static void append_tombstone(struct durable *durable, struct tombstone_log *log, uint64_t number,
                             struct span entry)
{
    struct stored_tombstone *stored =
        memory_new(&durable->env.context->memory, MEMORY_TABLES, sizeof *stored + entry.bytes);
    require_memory(stored);
    *stored = (struct stored_tombstone){.number = number, .bytes = entry.bytes};
    memcpy(stored->entry, entry.data, entry.bytes);
    list_append(&log->all, &stored->link);
    log->next = number < log->next ? log->next : number + 1;
}

static void free_oldest(struct durable *durable, struct tombstone_log *log)
{
    struct stored_tombstone *oldest = tombstone_at(log->all.first);
    if (log->unsaved == &oldest->link)
        log->unsaved = oldest->link.next;
    list_remove(&log->all, &oldest->link);
    memory_free(&durable->env.context->memory, MEMORY_TABLES, oldest,
                sizeof *oldest + oldest->bytes);
}

void tombstone_file_clear(struct durable *durable)
{
    for (int kind = 0; kind < TOMBSTONE_KINDS; kind++) {
        while (durable->tombstone_file.logs[kind].all.count > 0)
            free_oldest(durable, &durable->tombstone_file.logs[kind]);
    }
}

/* ---- writing ---- */

/* Frees the oldest tombstones that the directory no longer has. Returns the first number left. */
static uint64_t drop_removed(struct durable *durable, struct tombstone_log *log)
{
    const struct stored_tombstone *oldest;
    while ((oldest = tombstone_at(log->all.first)) != NULL &&
           directory_first_name(durable->env.directory,
                                span_of(oldest->entry, DURABLE_KEY_BYTES)) == NULL)
        free_oldest(durable, log);
    return oldest == NULL ? log->next : oldest->number;
}

void tombstone_file_note(struct durable *durable, const struct handler *handler)
{
    const struct context *context = durable->env.context;
    const struct span path = handler_index_path(handler);
    struct name_key key;
    struct session_id id;
    bool is_name = name_tombstones_parse(path, &key);
    if (!context->config->persists_topics || !(is_name || tombstones_parse(path, &id)) ||
        (handler->shard->writer != context->instance && !durable->quorum.is_majority))
        return;
    struct tombstone_log *log = &durable->tombstone_file.logs[is_name];
    if (!durable->file.is_restoring) /* a failing disk takes no changes, and must not cost memory */
        (void)drop_removed(durable, log);
    append_tombstone(durable, log, log->next,
                     span_of(handler->data, path.bytes + handler->value_bytes));
    if (log->unsaved == NULL)
        log->unsaved = log->all.last;
}

void tombstone_file_write(struct durable *durable, enum durable_channel channel,
                          struct op_writer *ops)
{
    for (int kind = 0; kind < TOMBSTONE_KINDS; kind++) {
        struct tombstone_log *log = &durable->tombstone_file.logs[kind];
        uint64_t first = drop_removed(durable, log);
        struct durable_op op = {.type = DURABLE_TOMBSTONE, .rank = (uint8_t)kind};
        for (const struct stored_tombstone *at =
                 tombstone_at(channel == DURABLE_DUMP ? log->all.first : log->unsaved);
             at != NULL; at = tombstone_at(at->link.next)) {
            op.handle = at->number;
            op.bytes = span_of(at->entry, at->bytes);
            op_stream_write(ops, &op);
        }
        if (channel == DURABLE_DUMP)
            continue;
        /* This comes last, because after a restart it makes the earlier records obsolete. */
        if (first != log->first)
            op_stream_write(
                ops, &(struct durable_op){.type = op.type, .rank = op.rank, .handle = first});
        log->first = first;
        log->unsaved = NULL;
    }
}

/* ---- reading ---- */

void tombstone_file_read(struct durable *durable, const struct durable_op *op)
{
    if (op->rank >= TOMBSTONE_KINDS || op->handle > INT64_MAX)
        return;
    struct tombstone_log *log = &durable->tombstone_file.logs[op->rank];
    if (op->bytes.bytes >= DURABLE_KEY_BYTES)
        append_tombstone(durable, log, op->handle, op->bytes);
    else if (op->handle > log->first)
        log->first = op->handle;
    log->next = log->next > log->first ? log->next : log->first;
    while (log->all.count > 0 && tombstone_at(log->all.first)->number < log->first)
        free_oldest(durable, log);
}

/* Each one that enters the directory is noted again at the end of its log, under a new number. */
void tombstone_file_restore(struct durable *durable)
{
    struct name_key key;
    struct session_id id;
    for (int kind = 0; kind < TOMBSTONE_KINDS; kind++) {
        struct tombstone_log *log = &durable->tombstone_file.logs[kind];
        for (unsigned left = log->all.count; left > 0; left--) {
            const struct stored_tombstone *oldest = tombstone_at(log->all.first);
            const struct span path = span_of(oldest->entry, DURABLE_KEY_BYTES);
            const struct span value = span_of(path.data + path.bytes, oldest->bytes - path.bytes);
            if (name_tombstones_parse(path, &key))
                name_tombstones_restore(durable, &key, value);
            else if (tombstones_parse(path, &id))
                tombstones_restore(&durable->env, id, value);
            free_oldest(durable, log);
        }
    }
}
