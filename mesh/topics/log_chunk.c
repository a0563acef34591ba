/* log_chunk.c - a chunk never ends between an entry and a receipt of the same position. */
#include "mesh/topics/log_chunk.h"

#include "mesh/replication/followers.h"
#include "mesh/topics/delivery/delivery.h"
#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/receipts.h"
#include "mesh/topics/sent_prefixes.h"
#include "mesh/topics/store/later_writes.h"
#include "mesh/topics/store/references.h"
#include "mesh/topics/store/topic_merge.h"

enum {
    GROUP_LENGTH_BYTES = 4,
    WHOLE_PULLS = 32, /* after a missing copy; a node that lacks all wastes 3% of its pulls */
};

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
                                   const struct log_chunk *chunk,
                                   uint8_t parts[TOPIC_MERGE_TTL_BYTES])
{
    struct topic_entry suffix;
    bool is_copy = topic->version.instance != chunk->log->instance;
    if (chunk->omits_copies && is_copy && references_make(topics, topic, parts, &suffix))
        return suffix;
    if (sent_prefixes_make_suffix(topics, chunk->receiver, topic, parts, &suffix))
        return suffix;
    return topic_merge_entry_with_ttl(topics, topic, parts);
}

/* Extends the chunk while the answer's *bytes stay within bytes_max. The answer's first position is
 * included even if it is larger. Returns whether the log has nothing more. */
static bool plan_chunk(const struct topics *topics, struct log_chunk *chunk, size_t bytes_max,
                       size_t *bytes)
{
    struct chunk_cursor at = {.topic = first_above(topics, chunk->log, chunk->after),
                              .receipt = receipts_first_above(chunk->log, chunk->after)};
    chunk->begin = at;
    while (at.topic != NULL || at.receipt != NULL) {
        bool is_entry =
            at.receipt == NULL || (at.topic != NULL && at.topic->position <= at.receipt->position);
        uint64_t position = is_entry ? at.topic->position : at.receipt->position;
        size_t more;
        if (is_entry) {
            uint8_t parts[TOPIC_MERGE_TTL_BYTES] MEMORY_UNINITIALIZED;
            struct topic_entry entry = entry_of(topics, at.topic, chunk, parts);
            more = topic_entry_measure(&entry);
        } else {
            struct topic_receipt fields = receipts_fields_of(topics, at.receipt);
            more = GROUP_LENGTH_BYTES + schema_measure(&topic_receipt_schema, &fields);
        }
        if (*bytes > 0 && *bytes + more > bytes_max && position != chunk->last)
            break;
        *bytes += more;
        chunk->bytes += (uint32_t)more;
        chunk->last = position;
        if (is_entry) {
            at.topic = at.topic->newer;
        } else {
            at.receipt = receipts_next_in_log(at.receipt);
            chunk->receipts_bytes += (uint32_t)more;
        }
    }
    chunk->log->next_chunk = at.topic;
    chunk->log->next_receipt = at.receipt;
    chunk->end = at;
    return at.topic == NULL && at.receipt == NULL;
}

bool log_chunk_plan(struct topics *topics, uint64_t peer, const struct log_pull *pull,
                    struct log_chunk *chunks, uint32_t count, bool *is_last)
{
    bool is_of_all = pull->scope == LOG_SCOPE_ALL;
    size_t bytes = 0, bytes_max = followers_begin_answer(&topics->log, peer, is_of_all);
    if (bytes_max == 0)
        return false;
    *is_last = true;
    for (struct log_chunk *chunk = chunks; chunk < chunks + count && *is_last; chunk++) {
        chunk->receiver = sent_prefixes_receiver(peer, pull);
        chunk->omits_copies = pull->has_copies;
        *is_last = chunk->log == NULL || plan_chunk(topics, chunk, bytes_max, &bytes);
    }
    return true;
}

void log_chunk_encode(struct topics *topics, const struct log_chunk *chunk, struct writer *writer)
{
    struct chunk_cursor at = chunk->begin;
    for (; at.topic != chunk->end.topic; at.topic = at.topic->newer) {
        uint8_t parts[TOPIC_MERGE_TTL_BYTES] MEMORY_UNINITIALIZED;
        struct topic_entry entry = entry_of(topics, at.topic, chunk, parts);
        topic_entry_encode(&entry, writer);
        sent_prefixes_record(topics, chunk->receiver, at.topic);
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
            (entry.type == TOPIC_ENTRY_PIECE && entry.base_n == 0) || entry.term > TOPICS_TERM_MAX)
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

/* Records a chunk's receipts below position `end`, and raises *last to that of the last one. */
static void record_receipts(struct topics *topics, struct log_writer *log_writer,
                            struct span groups, uint64_t end, uint64_t *last)
{
    struct topic_receipt receipt;
    enum error error;
    while (schema_group_next(&topic_receipt_schema, &groups, &receipt, &error) &&
           receipt.position < end) {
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
        if (entry.is_dated)
            later_writes_keep(topics, log_writer, &entry);
        error = topic_merge_entry(topics, log_writer, &entry);
        topics->is_catching_up = false;
        delivery_report_missed(topics);
        if (error == ERROR_NO_SUCH_TOPIC && entry.value.bytes == 0)
            topics->log.whole_pulls = WHOLE_PULLS;
        else if (error == ERROR_NO_SUCH_TOPIC)
            topics->log.suffixes++;
        if (error != ERROR_OK)
            break;
        *last = entry.position;
    }
    record_receipts(topics, log_writer, receipts, error == ERROR_OK ? UINT64_MAX : entry.position,
                    last);
    return error;
}
