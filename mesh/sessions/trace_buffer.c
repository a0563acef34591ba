/* trace_buffer.c - entries are encoded rows, aligned to 8 bytes. */
#include "mesh/sessions/trace_buffer.h"

#include "mesh/base/timer_wheel.h"

enum { MERGE_MS = 60000 };

static uint32_t entry_bytes(size_t fields_bytes)
{
    return (uint32_t)((sizeof(struct trace_entry) + fields_bytes + 7) / 8 * 8);
}

static uint64_t count_of(const struct trace_row *row)
{
    return row->count == 0 ? 1 : row->count;
}

struct trace_entry *trace_buffer_append(struct trace_buffer *buffer, const struct trace_row *row)
{
    size_t bytes = schema_measure(&trace_row_schema, row);
    if (buffer->bytes + entry_bytes(bytes) > TRACE_BUFFER_BYTES)
        return NULL;
    struct trace_entry *entry = (void *)&buffer->words[buffer->bytes / 8];
    struct writer writer;
    *entry =
        (struct trace_entry){.at_ms = row->at_ms, .count = count_of(row), .bytes = (uint32_t)bytes};
    writer_init(&writer, entry->fields, bytes);
    schema_encode(&trace_row_schema, row, &writer);
    buffer->bytes += entry_bytes(bytes);
    return entry;
}

const struct trace_entry *trace_buffer_next(const struct trace_buffer *buffer, uint32_t *at)
{
    if (*at >= buffer->bytes)
        return NULL;
    const struct trace_entry *entry = (const void *)&buffer->words[*at / 8];
    *at += entry_bytes(entry->bytes);
    return entry;
}

bool trace_buffer_decode(const struct trace_entry *entry, struct trace_row *row)
{
    if (schema_decode(&trace_row_schema, span_of(entry->fields, entry->bytes), row) != ERROR_OK)
        return false;
    row->at_ms = entry->at_ms;
    row->count = entry->count;
    return true;
}

bool trace_buffer_ring_merge(struct trace_ring *ring, uint64_t key, uint64_t now_ns,
                             const struct trace_row *row)
{
    uint32_t found = ring->index[key % TRACE_RING_INDEX];
    if (found == 0)
        return false;
    struct trace_entry *entry = (void *)&ring->halves[ring->newer].words[found / 8];
    if (entry->key != key || now_ns >= entry->until_ns)
        return false;
    entry->at_ms = row->at_ms;
    entry->count += count_of(row);
    return true;
}

void trace_buffer_ring_add(struct trace_ring *ring, uint64_t key, uint64_t now_ns,
                           const struct trace_row *row)
{
    uint32_t at = ring->halves[ring->newer].bytes;
    struct trace_entry *entry = trace_buffer_append(&ring->halves[ring->newer], row);
    if (entry == NULL) {
        ring->newer ^= 1;
        at = ring->halves[ring->newer].bytes = 0;
        memset(ring->index, 0, sizeof ring->index);
        entry = trace_buffer_append(&ring->halves[ring->newer], row);
    }
    if (entry == NULL)
        return;
    entry->key = key;
    entry->until_ns = now_ns + MERGE_MS * MS_NS;
    ring->index[key % TRACE_RING_INDEX] = at + 1;
}
