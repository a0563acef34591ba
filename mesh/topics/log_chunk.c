/* log_chunk.c - a chunk never ends between an entry and a receipt of the same position. */
#include "mesh/topics/log_chunk.h"

#include "mesh/topics/delivery/delivery.h"
#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/receipts.h"
#include "mesh/topics/store/topic_merge.h"
#include "mesh/topics/write/writes.h"

enum { GROUP_LENGTH_BYTES = 4 };

static bool is_first_above(const struct topic *topic, uint64_t position)
{
    return topic->position > position &&
           (topic->older == NULL || topic->older->position <= position);
}

/* Returns an entry of the log that is not far above the position, from a sample of all entries.
 * Among a million, sampling and the remaining walk take about a thousand steps each. */
static struct topic *sample_above(const struct topics *topics, const struct log_writer *log_writer,
                                  uint64_t position)
{
    enum { STRIDE = 1021 }; /* a prime, because sequencers may take turns */
    struct topic *best = log_writer->newest;
    for (uint32_t slot = 0; slot < topics->tree.slots.used && best->position - position > STRIDE;
         slot += STRIDE) {
        struct topic *topic = slots_get(&topics->tree.slots, slot);
        if (topic != NULL && topic->log_writer == log_writer && topic->position > position &&
            topic->position < best->position)
            best = topic;
    }
    return best;
}

/* Returns the writer's first entry above the position. A chunk begins where the last one ended,
 * unless it is a peer's first, or several peers are pulling. */
static struct topic *first_above(const struct topics *topics, const struct log_writer *log_writer,
                                 uint64_t position)
{
    struct topic *topic = log_writer->newest;
    if (topic == NULL || topic->position <= position)
        return NULL;
    if (log_writer->next_chunk != NULL && is_first_above(log_writer->next_chunk, position))
        return log_writer->next_chunk;
    if (log_writer->oldest->position > position)
        return log_writer->oldest;
    topic = sample_above(topics, log_writer, position);
    while (!is_first_above(topic, position))
        topic = topic->older;
    return topic;
}

static struct topic_entry entry_of(const struct topics *topics, const struct topic *topic,
                                   bool with_ttl, uint8_t parts[TOPIC_MERGE_TTL_BYTES])
{
    return with_ttl ? topic_merge_entry_with_ttl(topics, topic, parts)
                    : topic_merge_entry_of(topic);
}

static bool is_withheld(const struct topics *topics, uint64_t peer, const struct topic *topic)
{
    return topic->rest_bytes > TOPIC_VALUE_BYTES_MAX &&
           !context_peer_takes(topics->context, peer, topic_tree_value(topic).bytes);
}

struct log_chunk log_chunk_plan(const struct topics *topics, struct log_writer *log_writer,
                                uint64_t after, uint64_t peer, uint8_t reads, size_t bytes_max)
{
    struct chunk_cursor at = {.topic = first_above(topics, log_writer, after)};
    if (reads >= TOPIC_ENTRY_STUB)
        at.receipt = receipts_first_above(log_writer, after);
    struct log_chunk chunk = {
        .begin = at, .peer = peer, .with_ttls = reads >= TOPIC_ENTRY_AMENDMENT};
    while (bytes_max > 0 && (at.topic != NULL || at.receipt != NULL)) {
        bool is_entry =
            at.receipt == NULL || (at.topic != NULL && at.topic->position <= at.receipt->position);
        uint64_t position = is_entry ? at.topic->position : at.receipt->position;
        size_t more;
        if (is_entry) {
            uint8_t parts[TOPIC_MERGE_TTL_BYTES] MEMORY_UNINITIALIZED;
            struct topic_entry entry = entry_of(topics, at.topic, chunk.with_ttls, parts);
            more = is_withheld(topics, peer, at.topic) ? 0 : topic_entry_measure(&entry);
        } else {
            struct topic_receipt fields = receipts_fields_of(topics, at.receipt);
            more = GROUP_LENGTH_BYTES + schema_measure(&topic_receipt_schema, &fields);
        }
        if (chunk.bytes > 0 && chunk.bytes + more > bytes_max && position != chunk.last)
            break;
        chunk.bytes += (uint32_t)more;
        chunk.last = position;
        if (is_entry) {
            at.topic = at.topic->newer;
        } else {
            at.receipt = receipts_next_in_log(at.receipt);
            chunk.receipts_bytes += (uint32_t)more;
        }
    }
    log_writer->next_chunk = at.topic;
    log_writer->next_receipt = at.receipt;
    chunk.end = at;
    chunk.is_last = at.topic == NULL && at.receipt == NULL;
    return chunk;
}

void log_chunk_encode(const struct topics *topics, const struct log_chunk *chunk,
                      struct writer *writer)
{
    struct chunk_cursor at = chunk->begin;
    for (; at.topic != chunk->end.topic; at.topic = at.topic->newer) {
        uint8_t parts[TOPIC_MERGE_TTL_BYTES] MEMORY_UNINITIALIZED;
        struct topic_entry entry = entry_of(topics, at.topic, chunk->with_ttls, parts);
        if (is_withheld(topics, chunk->peer, at.topic))
            context_note_withheld(topics->context, chunk->peer, entry.path);
        else
            topic_entry_encode(&entry, writer);
    }
    for (; at.receipt != chunk->end.receipt; at.receipt = receipts_next_in_log(at.receipt)) {
        struct topic_receipt fields = receipts_fields_of(topics, at.receipt);
        schema_group_encode(&topic_receipt_schema, &fields, writer);
    }
    require(!writer->is_bad);
}

static bool entries_are_valid(struct span body, uint64_t after)
{
    struct topic_entry entry;
    enum error error;
    while (topic_entry_next(&body, &entry, &error)) {
        if (entry.position <= after || entry.type == TOPIC_ENTRY_SERVING ||
            entry.type == TOPIC_ENTRY_PIECE || entry.term > TOPICS_TERM_MAX)
            return false;
        after = entry.position;
    }
    return error == ERROR_OK;
}

static bool receipts_are_valid(struct span groups, uint64_t after)
{
    struct topic_receipt receipt;
    enum error error;
    uint64_t least = after + 1;
    while (schema_group_next(&topic_receipt_schema, &groups, &receipt, &error)) {
        if (receipt.position < least)
            return false;
        least = receipt.position;
    }
    return error == ERROR_OK;
}

bool log_chunk_is_valid(struct span entries, struct span receipts, uint64_t after)
{
    return entries_are_valid(entries, after) && receipts_are_valid(receipts, after);
}

/* Records a chunk's receipts, and raises *last to the position of the last one. */
static void record_receipts(struct topics *topics, struct log_writer *log_writer,
                            struct span groups, uint64_t *last)
{
    struct topic_receipt receipt;
    enum error error;
    while (schema_group_next(&topic_receipt_schema, &groups, &receipt, &error)) {
        if (receipt.age_ms < RECEIPT_TTL_MS)
            receipts_add(topics, log_writer, &receipt, ERROR_OK);
        *last = receipt.position > *last ? receipt.position : *last;
    }
}

enum error log_chunk_merge(struct topics *topics, struct log_writer *log_writer,
                           struct span entries, struct span receipts, uint64_t *last)
{
    struct topic_entry entry;
    enum error error;
    while (topic_entry_next(&entries, &entry, &error)) {
        topics->is_catching_up = log_writers_is_catching_up(topics, log_writer, true);
        writes_keep_later(topics, log_writer, &entry);
        error = topic_merge_entry(topics, log_writer, &entry);
        topics->is_catching_up = false;
        delivery_report_missed(topics);
        if (error != ERROR_OK)
            return error;
        *last = entry.position;
    }
    record_receipts(topics, log_writer, receipts, last);
    return ERROR_OK;
}
