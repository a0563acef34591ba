#include "daemon/storage/backup_shard.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/units.h"
#include "daemon/storage/disk.h"
#include "mesh/mesh_config.h"

enum { SHARDS_MAX = 10000 }; /* as gossip.members_max */

static_assert(SHARDS_MAX >= (int)SETTING_MEMBERS_MAX, "every member can restore a shard");

bool backup_shard_init(struct backup_shard *shard, const char *text)
{
    char first[UNITS_TEXT_BYTES];
    uint64_t index = 0, count = 0;
    size_t bytes = strcspn(text, "/");
    if (bytes >= sizeof(first) || text[bytes] != '/')
        return false;
    snprintf(first, sizeof(first), "%.*s", (int)bytes, text);
    if (!units_parse_number(first, &index) || !units_parse_number(text + bytes + 1, &count) ||
        index >= count || count > SHARDS_MAX)
        return false;
    *shard = (struct backup_shard){.index = (uint32_t)index, .count = (uint32_t)count};
    return true;
}

static void clear_pieces(struct backup_shard *shard)
{
    for (int channel = 0; channel < DURABLE_CHANNELS; channel++) {
        free(shard->pieces[channel].data);
        shard->pieces[channel] = (struct backup_pieces){0};
    }
}

void backup_shard_clear(struct backup_shard *shard)
{
    clear_pieces(shard);
    free(shard->needed);
    *shard = (struct backup_shard){0};
}

/* ---- the set of ids ---- */

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct session_id));
}

/* Sorts the ids and removes duplicates, of which a broadcast leaves one per inbox. */
static void sort_needed(struct backup_shard *shard)
{
    size_t kept = 1;
    if (shard->needed_count == 0)
        return;
    qsort(shard->needed, shard->needed_count, sizeof(shard->needed[0]), compare_ids);
    for (size_t i = 1; i < shard->needed_count; i++) {
        if (!session_id_equal(shard->needed[i], shard->needed[kept - 1]))
            shard->needed[kept++] = shard->needed[i];
    }
    shard->needed_count = kept;
}

static void add_needed(struct backup_shard *shard, struct session_id id)
{
    if (shard->needed_count == shard->needed_capacity) {
        sort_needed(shard);
        size_t capacity = 2 * shard->needed_count + 1024;
        struct session_id *grown = realloc(shard->needed, capacity * sizeof(*grown));
        if (grown == NULL) {
            shard->lacks_memory = true;
            return;
        }
        shard->needed = grown;
        shard->needed_capacity = capacity;
    }
    shard->needed[shard->needed_count++] = id;
}

static bool is_needed(const struct backup_shard *shard, struct session_id id)
{
    return shard->needed_count > 0 &&
           bsearch(&id, shard->needed, shard->needed_count, sizeof(id), compare_ids) != NULL;
}

/* Returns the id of the state to which this next piece of a channel belongs. If a message has the
 * same id, the shard merely keeps more than it needs. */
static struct session_id identify_piece(struct backup_shard *shard, uint8_t channel,
                                        const struct durable_op *piece)
{
    shard->pieces[channel].number += piece->offset == 0;
    return (struct session_id){UINT64_MAX - channel, shard->pieces[channel].number};
}

/* ---- the passes ---- */

/* A change without a record, as a node's own backup has them, names no session. Every shard keeps
 * it, and a node ignores it unless it has the session. */
static bool is_own_state(const struct backup_shard *shard, const struct durable_op *op)
{
    struct span group = op->record;
    struct durable_record record;
    enum error error;
    return !schema_group_next(&durable_record_schema, &group, &record, &error) ||
           disk_checksum(record.key.data, record.key.bytes) % shard->count == shard->index;
}

static void collect_messages(struct backup_shard *shard, struct span entries)
{
    for (size_t at = 0; at + DURABLE_ENTRY_BYTES <= entries.bytes; at += DURABLE_ENTRY_BYTES) {
        struct reader reader;
        reader_init(&reader, span_of(entries.data + at, DURABLE_ENTRY_BYTES));
        (void)reader_u64(&reader); /* the position */
        struct session_id id = {.instance = reader_u64(&reader)};
        id.serial = reader_u64(&reader);
        add_needed(shard, id);
    }
}

static void collect_piece(struct backup_shard *shard, uint8_t channel,
                          const struct durable_op *piece)
{
    struct backup_pieces *pieces = &shard->pieces[channel];
    struct session_id id = identify_piece(shard, channel, piece);
    struct durable_op op;
    enum error error;
    if (piece->bytes.bytes == 0 || (piece->offset != 0 && piece->offset != pieces->bytes))
        return;
    uint8_t *data = realloc(pieces->data, piece->offset + piece->bytes.bytes);
    if (data == NULL) {
        shard->lacks_memory = true;
        return;
    }
    memcpy(data + piece->offset, piece->bytes.data, piece->bytes.bytes);
    pieces->data = data;
    pieces->bytes = piece->offset + piece->bytes.bytes;
    struct span whole = span_of(data, pieces->bytes);
    if (whole.bytes == piece->total && schema_group_next(&durable_op_schema, &whole, &op, &error) &&
        is_own_state(shard, &op)) {
        add_needed(shard, id);
        collect_messages(shard, op.entries);
    }
}

void backup_shard_collect(struct backup_shard *shard, const struct durable_block *block)
{
    struct span rest = block->ops;
    struct durable_op op;
    enum error error;
    while (!shard->lacks_memory && schema_group_next(&durable_op_schema, &rest, &op, &error)) {
        if (op.type == DURABLE_PIECE)
            collect_piece(shard, block->channel, &op);
        else if (op.type == DURABLE_STATE && is_own_state(shard, &op))
            collect_messages(shard, op.entries);
    }
}

bool backup_shard_rewind(struct backup_shard *shard)
{
    clear_pieces(shard);
    sort_needed(shard);
    return !shard->lacks_memory;
}

static bool keeps_op(struct backup_shard *shard, uint8_t channel, const struct durable_op *op)
{
    if (op->type == DURABLE_PIECE)
        return is_needed(shard, identify_piece(shard, channel, op));
    if (op->type == DURABLE_MESSAGE)
        return is_needed(shard, op->id);
    return op->type != DURABLE_STATE || is_own_state(shard, op);
}

void backup_shard_filter(struct backup_shard *shard, const struct durable_block *block,
                         struct writer *writer)
{
    struct span rest = block->ops;
    struct durable_op op;
    enum error error;
    durable_block_encode_head(block, writer);
    for (struct span from = rest; schema_group_next(&durable_op_schema, &rest, &op, &error);
         from = rest) {
        if (keeps_op(shard, block->channel, &op))
            writer_span(writer, span_of(from.data, from.bytes - rest.bytes));
    }
}
