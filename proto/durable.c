/* durable.c - field tables of the replication of named sessions. */
#include "proto/durable.h"

#include "proto/client.h"
#include "proto/compiled.h"
#include "proto/envelope.h"

FIELDS(durable_chunk) = {
    FIELD(durable_chunk, 1, stream, UINT, REQUIRED, UINT64_MAX),
    FIELD(durable_chunk, 2, index, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_chunk, 3, probe, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_chunk, 4, clock_ms, UINT, OPTIONAL, UINT64_MAX),
};
SCHEMA(durable_chunk);

FIELDS(durable_ack) = {
    FIELD(durable_ack, 1, stream, UINT, REQUIRED, UINT64_MAX),
    FIELD(durable_ack, 2, index, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_ack, 3, probe, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_ack, 4, head, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_ack, 5, has_gap, BOOL, OPTIONAL, 0),
    FIELD(durable_ack, 6, is_broken, BOOL, OPTIONAL, 0),
    FIELD(durable_ack, 7, is_full, BOOL, OPTIONAL, 0),
    FIELD(durable_ack, 8, is_busy, BOOL, OPTIONAL, 0),
    FIELD(durable_ack, 9, is_established, BOOL, OPTIONAL, 0),
    FIELD(durable_ack, 10, view, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_ack, 11, clock_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_ack, 20, refusals, UINT, OPTIONAL, UINT64_MAX),
};
SCHEMA(durable_ack);

FIELDS(durable_op) = {
    FIELD(durable_op, 1, type, UINT, REQUIRED, UINT8_MAX),
    FIELD(durable_op, 2, handle, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_op, 3, bytes, BYTES, OPTIONAL, LARGE_FRAME_BYTES_MAX),
    FIELD(durable_op, 4, id, ID, OPTIONAL, 0),
    FIELD(durable_op, 5, age_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_op, 6, version, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_op, 7, is_whole, BOOL, OPTIONAL, 0),
    FIELD(durable_op, 8, transfer, UINT, OPTIONAL, DURABLE_MERGE),
    FIELD(durable_op, 9, rank, UINT, OPTIONAL, UINT8_MAX),
    FIELD(durable_op, 10, record, GROUPS, OPTIONAL, UINT32_MAX),
    FIELD(durable_op, 11, entries, BYTES, OPTIONAL, UINT32_MAX),
    FIELD(durable_op, 12, ranges, BYTES, OPTIONAL, UINT32_MAX),
    FIELD(durable_op, 13, last, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_op, 14, sent, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_op, 15, marks, BYTES, OPTIONAL, UINT32_MAX),
    FIELD(durable_op, 16, retries, BYTES, OPTIONAL, UINT32_MAX),
    FIELD(durable_op, 17, has_intents, BOOL, OPTIONAL, 0),
    FIELD(durable_op, 18, intents, BYTES, OPTIONAL, UINT32_MAX),
    FIELD(durable_op, 19, number, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_op, 20, is_fresh, BOOL, OPTIONAL, 0),
    FIELD(durable_op, 21, until_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_op, 22, offset, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_op, 23, total, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_op, 27, kept_bytes, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_op, 30, gaps, BYTES, OPTIONAL, UINT32_MAX),
    FIELD(durable_op, 31, served_version, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_op, 32, epoch, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_op, 33, stage, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_op, 34, kept_stage, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_op, 35, dropped, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_op, 36, dropped_for, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_op, 37, unannounced, UINT, OPTIONAL, UINT64_MAX),
};
SCHEMA_COMPILED(durable_op);

FIELDS(durable_record) = {
    FIELD(durable_record, 1, session, ID, REQUIRED, 0),
    FIELD(durable_record, 2, epoch, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_record, 3, key, BYTES, REQUIRED, DURABLE_KEY_BYTES),
    FIELD(durable_record, 4, number, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_record, 5, is_fresh, BOOL, OPTIONAL, 0),
    FIELD(durable_record, 6, is_connected, BOOL, OPTIONAL, 0),
    FIELD(durable_record, 7, expiry_s, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_record, 8, will_delay_s, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_record, 9, window, UINT, OPTIONAL, UINT16_MAX),
    FIELD(durable_record, 10, will, GROUPS, OPTIONAL, WILL_FIELDS_BYTES_MAX),
    FIELD(durable_record, 11, will_value, BYTES, OPTIONAL, WILL_VALUE_BYTES_MAX),
    FIELD(durable_record, 12, expires_in_ms, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_record, 13, will_in_ms, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_record, 14, grace_ms, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_record, 15, properties, GROUPS, OPTIONAL, CLIENT_MESSAGE_BYTES_MAX),
    FIELD(durable_record, 16, subscriptions, GROUPS, OPTIONAL, UINT32_MAX),
    FIELD(durable_record, 17, nodes, BYTES, OPTIONAL, DURABLE_NODES_MAX * sizeof(uint64_t)),
    FIELD(durable_record, 18, placement, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_record, 19, overrides, BYTES, OPTIONAL, UINT16_MAX),
    FIELD(durable_record, 20, will_limit_ms, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_record, 24, has_password, BOOL, OPTIONAL, 0),
    FIELD(durable_record, 30, absent_copy, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_record, 31, is_substitute, BOOL, OPTIONAL, 0),
    FIELD(durable_record, 32, absent_ms, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_record, 33, fresh_number, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_record, 34, pushed, BYTES, OPTIONAL, UINT32_MAX),
    FIELD(durable_record, 35, cancellations, BYTES, OPTIONAL, UINT16_MAX),
    FIELD(durable_record, 36, first_number, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_record, 37, must_release, BOOL, OPTIONAL, 0),
    FIELD(durable_record, 38, served_number, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_record, 39, served_version, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_record, 40, held_subscriptions, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_record, 41, held_registrations, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_record, 42, restored_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_record, 43, may_be_outdated, BOOL, OPTIONAL, 0),
    FIELD(durable_record, 44, missing_password, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_record, 45, missing_ms, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_record, 46, keepalive_s, UINT, OPTIONAL, UINT16_MAX),
    FIELD(durable_record, 47, releases_until, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_record, 48, foreign_from, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_record, 49, foreign_end, UINT, OPTIONAL, UINT64_MAX),
};
SCHEMA(durable_record);

/* Its tag is reserved in struct subscription. */
FIELDS(durable_stamp) = {
    FIELD(durable_stamp, 30, stamp, UINT, OPTIONAL, UINT64_MAX),
};
SCHEMA(durable_stamp);

FIELDS(durable_name) = {
    FIELD(durable_name, 1, number, UINT, REQUIRED, UINT64_MAX),
    FIELD(durable_name, 2, is_served, BOOL, OPTIONAL, 0),
    FIELD(durable_name, 3, base_epoch, UINT, OPTIONAL, UINT32_MAX),
    FIELD(durable_name, 4, base_version, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_name, 5, is_durable, BOOL, OPTIONAL, 0),
    FIELD(durable_name, 6, is_fresh, BOOL, OPTIONAL, 0),
    FIELD(durable_name, 7, is_certified, BOOL, OPTIONAL, 0),
    FIELD(durable_name, 8, client, BYTES, OPTIONAL, DURABLE_CLIENT_BYTES_MAX),
    FIELD(durable_name, 9, fresh_number, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_name, 10, base_host, UINT, OPTIONAL, UINT64_MAX),
    FIELD(durable_name, 11, is_heir, BOOL, OPTIONAL, 0),
    FIELD(durable_name, 12, retry_origins, UINT, OPTIONAL, UINT64_MAX),
};
SCHEMA(durable_name);

size_t durable_subscription_measure(const struct subscription *fields, uint64_t stamp)
{
    return sizeof(uint32_t) + schema_measure(&subscription_schema, fields) +
           schema_measure(&durable_stamp_schema, &(struct durable_stamp){stamp});
}

void durable_subscription_encode(const struct subscription *fields, uint64_t stamp,
                                 struct writer *writer)
{
    writer_u32(writer, (uint32_t)(durable_subscription_measure(fields, stamp) - sizeof(uint32_t)));
    schema_encode(&subscription_schema, fields, writer);
    schema_encode(&durable_stamp_schema, &(struct durable_stamp){stamp}, writer);
}

bool durable_subscription_next(struct span *groups, struct subscription *fields, uint64_t *stamp)
{
    const struct span again = *groups;
    struct durable_stamp own;
    enum error error;
    if (!schema_group_next(&subscription_schema, groups, fields, &error))
        return false;
    /* The fields of the subscription include one that a reader must understand, so they are not
     * skipped but cut off. */
    size_t known = sizeof(uint32_t) + schema_measure(&subscription_schema, fields);
    size_t bytes = again.bytes - groups->bytes;
    bool has_stamp = known < bytes &&
                     schema_decode(&durable_stamp_schema,
                                   span_of(again.data + known, bytes - known), &own) == ERROR_OK;
    *stamp = has_stamp && own.stamp <= DURABLE_STAMP_MAX ? own.stamp : 0;
    return true;
}

bool durable_ops_are_valid(struct span ops)
{
    struct durable_op op;
    enum error error;
    while (schema_group_next(&durable_op_schema, &ops, &op, &error))
        continue;
    return error == ERROR_OK;
}

bool durable_block_decode(struct span content, struct durable_block *block)
{
    struct reader reader;
    if (content.bytes < DURABLE_BLOCK_HEAD_BYTES)
        return false;
    reader_init(&reader, content);
    block->channel = reader_u8(&reader);
    block->run_ms = reader_u64(&reader);
    block->wall_ms = reader_u64(&reader);
    block->ops = span_of(content.data + DURABLE_BLOCK_HEAD_BYTES, reader.left);
    return block->channel < DURABLE_CHANNELS && durable_ops_are_valid(block->ops);
}

void durable_block_encode_head(const struct durable_block *block, struct writer *writer)
{
    writer_u8(writer, block->channel);
    writer_u64(writer, block->run_ms);
    writer_u64(writer, block->wall_ms);
}
