/* record_delta.c - replicas store whole records, so adoption and the file never see a delta. */
#include "mesh/durable/replicas/record_delta.h"

static struct durable_record decode_valid(struct span group)
{
    struct durable_record record;
    enum error error;
    require(schema_group_next(&durable_record_schema, &group, &record, &error));
    return record;
}

bool record_delta_fits(const struct named *named, const struct durable_op *op)
{
    if (op->kept_bytes == 0)
        return true;
    if (named == NULL || op->is_whole || op->record.bytes == 0)
        return false;
    return op->kept_bytes <= decode_valid(named->replica.record).subscriptions.bytes &&
           op->kept_bytes + op->record.bytes <= DURABLE_KEPT_BYTES_MAX;
}

void record_delta_apply(struct durable *durable, struct named *named, const struct durable_op *op)
{
    struct memory *memory = &durable->env.context->memory;
    struct span *stored = &named->replica.record;
    struct durable_record record = decode_valid(op->record);
    size_t joined_bytes = op->kept_bytes + record.subscriptions.bytes;
    uint8_t *joined = memory_new(memory, MEMORY_INBOXES, joined_bytes);
    struct writer writer;
    require_memory(joined);
    writer_init(&writer, joined, joined_bytes);
    writer_span(&writer, span_of(decode_valid(*stored).subscriptions.data, op->kept_bytes));
    writer_span(&writer, record.subscriptions);
    record.subscriptions = span_of(joined, joined_bytes);
    memory_free(memory, MEMORY_INBOXES, (void *)(uintptr_t)stored->data, stored->bytes);

    size_t bytes = sizeof(uint32_t) + schema_measure(&durable_record_schema, &record);
    uint8_t *whole = memory_new(memory, MEMORY_INBOXES, bytes);
    require_memory(whole);
    writer_init(&writer, whole, bytes);
    schema_group_encode(&durable_record_schema, &record, &writer);
    *stored = span_of(whole, bytes);
    memory_free(memory, MEMORY_INBOXES, joined, joined_bytes);
}
