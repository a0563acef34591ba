/* state_draft.c - writes a large inbox to a file or a backup in slices. A slice also covers as many
 * entries as have arrived since the last one, so that a draft ends however fast the inbox grows. */
#include "mesh/durable/storage/state_draft.h"

#include "mesh/durable/named.h"
#include "mesh/durable/replicas/state_codec.h"

enum { ARRIVALS_MAX = 4096 }; /* a few milliseconds of work */

void state_draft_clear(struct state_draft *draft)
{
    named_end_walk(&draft->walk);
    while (draft->rows.first != NULL)
        op_stream_free_chunk(draft->rows.memory, op_stream_pop(&draft->rows));
    *draft = (struct state_draft){0};
}

static void write_slice(struct durable *durable, struct state_draft *draft, struct named *named,
                        struct op_writer *writer)
{
    const struct inbox *inbox = named_inbox(durable, named);
    uint64_t at = draft->walk.position > inbox->first ? draft->walk.position : inbox->first;
    uint64_t arrivals = inbox->next - draft->seen;
    /* A long pause must not cause a long slice. A growing inbox reaches its limit in the end, but
     * one that is also consumed could stay ahead forever. */
    if (arrivals > ARRIVALS_MAX &&
        draft->rows.bytes / DURABLE_ENTRY_BYTES < 2 * (uint64_t)inbox->count)
        arrivals = ARRIVALS_MAX;
    for (uint64_t end = inbox_slice_end(inbox, at + arrivals, durable_slice_bytes(durable));
         at < end; at++) {
        struct writer row;
        if (inbox_at(inbox, at) == NULL)
            continue;
        writer_init(&row, op_stream_add_rows(&draft->rows, DURABLE_ENTRY_BYTES),
                    DURABLE_ENTRY_BYTES);
        (void)state_codec_write_entries(durable, named, at, at + 1, writer, &row);
    }
    draft->walk.position = at;
    draft->seen = inbox->next;
}

/* Removes the rows of entries that were settled since their slice, and marks the new stubs. A
 * reader applies the ranges of a STATE only to the entries that it had before. */
static void update_rows(struct op_writer *rows, const struct inbox *inbox)
{
    for (struct op_chunk *chunk = rows->first; chunk != NULL; chunk = chunk->next) {
        uint32_t kept = 0;
        for (uint32_t at = 0; at < chunk->bytes; at += DURABLE_ENTRY_BYTES) {
            struct reader row;
            reader_init(&row, span_of(chunk->data + at, DURABLE_ENTRY_BYTES));
            const struct inbox_entry *entry = inbox_at(inbox, reader_u64(&row));
            if (entry == NULL)
                continue;
            if (kept != at)
                memcpy(chunk->data + kept, chunk->data + at, DURABLE_ENTRY_BYTES);
            if (entry->message == NULL)
                memset(chunk->data + kept + sizeof(uint64_t), 0, sizeof(struct session_id));
            kept += DURABLE_ENTRY_BYTES;
        }
        rows->bytes -= chunk->bytes - kept;
        chunk->bytes = kept;
    }
}

bool state_draft_write(struct durable *durable, struct state_draft *draft, struct named *named,
                       struct op_writer *writer, const struct state_cursor *since, uint8_t rank)
{
    const struct inbox *inbox = named_inbox(durable, named);
    if (draft->walk.named != named || draft->walk.position == 0 ||
        draft->since != since->position || draft->forgets != writer->forgets) {
        state_draft_clear(draft);
        if (durable_fits_step(durable, inbox, since->position)) {
            state_codec_write(durable, named, writer, since, rank, DURABLE_STAYS);
            return true;
        }
        *draft = (struct state_draft){.walk.position = since->position,
                                      .rows.memory = writer->memory,
                                      .since = since->position,
                                      .forgets = writer->forgets,
                                      .seen = inbox->next};
        named_begin_walk(named, &draft->walk);
    }
    do {
        write_slice(durable, draft, named, writer);
    } while (draft->walk.position < inbox->next && writer->bytes < MESH_PERSIST_PART_BYTES);
    if (draft->walk.position < inbox->next)
        return false;
    struct state_cursor rest = *since;
    rest.position = inbox->next;
    update_rows(&draft->rows, inbox);
    state_codec_write_rest(durable, named, writer, &rest, rank, DURABLE_STAYS,
                           (struct state_prefix){.rows = &draft->rows});
    state_draft_clear(draft);
    return true;
}
