/* log_chunk.c - a chunk never ends between an entry and a receipt of the same position. */
#include "mesh/topics/log_chunk.h"

#include "mesh/replication/followers.h"
#include "mesh/topics/delivery/delivery.h"
#include "mesh/topics/delivery/topic_append.h"
#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/receipts.h"
#include "mesh/topics/store/topic_merge.h"
#include "mesh/topics/write/writes.h"

enum {
    GROUP_LENGTH_BYTES = 4,
    LAST_CHUNK_BYTES_MAX =
        15 * 1024 * 1024, /* with all heads, a frame that every release accepts */
};

struct plan {
    uint64_t peer;           /* as in struct log_chunk */
    uint8_t reads;           /* as in struct log_pull */
    size_t bytes, bytes_max; /* the first position is included even if it is larger */
    uint64_t growing_ns;     /* a chunk ends before a value that has been appended to since */
    bool is_full, is_last;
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

static bool is_growing(const struct topic *topic, uint64_t since_ns)
{
    return topic_tree_has_value(topic) && topic->append != NULL &&
           topic->append->appended_ns > since_ns;
}

static struct log_chunk plan_chunk(const struct topics *topics, struct log_writer *log_writer,
                                   uint64_t after, struct plan *plan)
{
    uint64_t peer = plan->peer;
    uint8_t reads = plan->reads;
    struct chunk_cursor at = {.topic = first_above(topics, log_writer, after)};
    if (reads >= TOPIC_ENTRY_STUB)
        at.receipt = receipts_first_above(log_writer, after);
    struct log_chunk chunk = {.log = log_writer,
                              .after = after,
                              .begin = at,
                              .peer = peer,
                              .with_ttls = reads >= TOPIC_ENTRY_AMENDMENT};
    while (!plan->is_full && (at.topic != NULL || at.receipt != NULL)) {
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
        if (is_entry && is_growing(at.topic, plan->growing_ns))
            break;
        plan->is_full =
            plan->bytes > 0 && plan->bytes + more > plan->bytes_max && position != chunk.last;
        if (plan->is_full)
            break;
        plan->bytes += more;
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
    plan->is_last &= at.topic == NULL && at.receipt == NULL;
    return chunk;
}

static struct plan plan_chunks(const struct topics *topics, struct log_chunk *chunks,
                               uint32_t count, struct plan plan, size_t bytes_max)
{
    plan.bytes_max = bytes_max;
    plan.is_last = true;
    for (struct log_chunk *chunk = chunks; chunk < chunks + count; chunk++) {
        if (chunk->log == NULL || plan.is_full)
            *chunk = (struct log_chunk){.log = chunk->log, .after = chunk->after};
        else
            *chunk = plan_chunk(topics, chunk->log, chunk->after, &plan);
    }
    return plan;
}

/* Each append moves a whole value to the end of its log. A few values that keep growing would thus
 * be sent again and again, however little is written. They come last instead, in one answer. */
bool log_chunk_plan(struct topics *topics, uint64_t peer, const struct log_pull *pull,
                    struct log_chunk *chunks, uint32_t count, bool *is_last)
{
    bool is_of_all = pull->scope == LOG_SCOPE_ALL;
    size_t bytes_max = followers_begin_answer(&topics->log, peer, is_of_all);
    const struct link_follower *follower = followers_find(&topics->log, peer);
    if (bytes_max == 0 || follower == NULL)
        return false;
    struct plan wanted = {.peer = is_of_all ? 0 : peer,
                          .reads = is_of_all ? topics->log.reads : pull->reads,
                          .growing_ns = follower->began_ns};
    struct plan plan = plan_chunks(topics, chunks, count, wanted, bytes_max);
    if (!plan.is_full && !plan.is_last) {
        wanted.growing_ns = UINT64_MAX;
        plan = plan_chunks(topics, chunks, count, wanted, LAST_CHUNK_BYTES_MAX);
        if (!plan.is_last)
            plan = plan_chunks(topics, chunks, count, wanted, bytes_max);
    }
    *is_last = plan.is_last;
    return true;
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
