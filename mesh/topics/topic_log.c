/* topic_log.c - validates, applies and serves log entries.
 * (A1) A run of entries is validated completely before its first entry is merged.
 * (A2) The first entry of a log, and no other, is SERVING. Hence `replica.have` > 0 means that the
 *      writer is a sequencer.
 * (A3) An adopted entry is in two logs but in only one list per node, and nodes may choose
 *      different lists. A chunk of a live writer's log that would omit such an entry is therefore
 *      served only by that writer. Otherwise a peer could pull each of the two logs from a node
 *      that lists the entry under the other, and never receive it.
 * (A4) A chunk has the entries and the receipts of one range of positions, so a node that has a log
 *      up to a position also has its receipts. Entries in a chunk leave no receipt. */
#include "mesh/topics/topic_log.h"

#include "mesh/replication/replica_set.h"
#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/receipts.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/store/topic_merge.h"
#include "mesh/topics/store/topic_quota.h"
#include "mesh/topics/write/dedup.h"
#include "mesh/topics/write/sequencer_takeover.h"
#include "mesh/topics/write/write_acks.h"
#include "mesh/topics/write/writes.h"

enum { CURSOR_BYTES = 8, GROUP_LENGTH_BYTES = 4 };

static bool is_valid_at(const struct topic_entry *entry, uint64_t position)
{
    return entry->position == position && entry->term <= TOPICS_TERM_MAX &&
           (entry->type == TOPIC_ENTRY_SERVING) == (position == 1);
}

static bool run_is_valid(struct span body, const struct log_entries *entries)
{
    struct topic_entry entry;
    enum error error;
    uint64_t position = entries->first;
    while (topic_entry_next(&body, &entry, &error)) {
        if (!is_valid_at(&entry, position++))
            return false;
    }
    return error == ERROR_OK && position == entries->last + 1;
}

/* Merges entries and returns how many. Stops at one that fails, with its *failure. */
static uint64_t run_merge(struct topics *topics, struct log_writer *log_writer, struct span body,
                          uint64_t skip, enum error *failure)
{
    struct topic_entry entry;
    enum error error;
    uint64_t merged = 0;
    while (topic_entry_next(&body, &entry, &error)) {
        if (skip > 0) {
            skip--;
            continue;
        }
        *failure = topic_merge_entry(topics, log_writer, &entry);
        if (*failure != ERROR_OK)
            break;
        if (entry.is_identified)
            dedup_entry_received(topics, log_writer, &entry);
        merged++;
    }
    return merged;
}

/* Returns whether entries may date from a time when this node was apart from their publisher's.
 * Pushed ones are new, but the members do not all learn of a return at once. A later push follows
 * on all that was missed. */
static bool is_catching_up(const struct topics *topics, const struct log_writer *log_writer,
                           bool is_pulled)
{
    enum { PULLED_MS = 30000, PUSHED_MS = 2000 };
    uint64_t own_ns = topics->own.returned_ns;
    uint64_t returned_ns = log_writer->returned_ns > own_ns ? log_writer->returned_ns : own_ns;
    return returned_ns != 0 && returned_ns >= log_writer->pushed_ns &&
           topics->context->now_ns - returned_ns < (is_pulled ? PULLED_MS : PUSHED_MS) * MS_NS;
}

/* Notifies the modules that wait for `replica.have` to advance. */
static void log_writer_advanced(struct topics *topics, struct log_writer *log_writer,
                                uint64_t before)
{
    if (before == 0 && log_writer->replica.have > 0) {
        sequencer_map_members_changed(topics);
        topic_quota_members_changed(topics);
        write_acks_update(topics);
    }
    writes_log_advanced(topics, log_writer);
}

static struct span set_cursor(struct log_writer *log_writer, uint64_t position)
{
    struct writer writer;
    writer_init(&writer, log_writer->cursor, CURSOR_BYTES);
    writer_u64(&writer, position);
    return span_of(log_writer->cursor, CURSOR_BYTES);
}

static void run_apply(struct topics *topics, struct log_writer *log_writer, struct span body,
                      const struct log_entries *entries, uint64_t skip)
{
    struct replica *replica = &log_writer->replica;
    struct log_entries done = *entries;
    uint64_t before = replica->have;
    enum error failure = ERROR_OK;
    uint64_t merged = run_merge(topics, log_writer, body, skip, &failure);
    done.last = before + merged;
    if (merged > 0)
        replica_applied(replica, &topics->log, &done);
    if (failure ==
        ERROR_NO_SUCH_TOPIC) { /* a piece without its base; snapshots have whole values */
        replica_pull_snapshot(replica, &topics->log, set_cursor(log_writer, replica->have));
    } else if (done.last < entries->last) {
        replica_not_applied(replica, &topics->log); /* out of memory: pulled again */
        count(topics->context, COUNTER_log_rejected);
    }
    log_writer_advanced(topics, log_writer, before);
}

enum error topic_log_entries_received(struct topics *topics, uint64_t peer,
                                      const struct message *message)
{
    struct log_entries entries;
    uint64_t skip = 0;
    if (schema_decode(&log_entries_schema, message->fields, &entries) != ERROR_OK)
        return ERROR_INVALID_MESSAGE;
    struct replica *replica = replica_set_find(&topics->replicas, entries.writer);
    if (entries.head == 0 && replica != NULL && replica->source == peer &&
        replica->correlation == message->correlation)
        sequencer_takeover_log_withdrawn(topics, log_writers_of(replica));
    enum replica_verdict verdict = replica_check_entries(
        replica, &topics->log, peer, message->correlation, &entries, message->body.bytes, &skip);
    if (verdict != REPLICA_REFUSE && entries.writer == topics->own.instance)
        write_acks_received(topics, peer, message->correlation, entries.head);
    if (verdict != REPLICA_REFUSE && replica != NULL)
        sequencer_takeover_head_received(topics, log_writers_of(replica));
    if (verdict != REPLICA_APPLY)
        return verdict == REPLICA_REFUSE ? ERROR_INVALID_MESSAGE : ERROR_OK;
    require(replica != NULL); /* an unknown writer's entries are never applied */
    if (!run_is_valid(message->body, &entries)) {
        replica_not_applied(replica, &topics->log);
        return ERROR_INVALID_MESSAGE;
    }
    topics->is_catching_up =
        is_catching_up(topics, log_writers_of(replica), message->correlation != 0);
    if (message->correlation == 0 && !topics->is_catching_up)
        log_writers_of(replica)->pushed_ns = topics->context->now_ns;
    run_apply(topics, log_writers_of(replica), message->body, &entries, skip);
    topics->is_catching_up = false;
    return ERROR_OK;
}

/* Returns whether a chunk is well-formed: its entries ascend from the cursor on. */
static bool chunk_is_valid(struct span body, uint64_t after)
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

static uint64_t position_read(struct span encoded)
{
    struct reader reader;
    reader_init(&reader, encoded);
    return reader_u64(&reader);
}

/* Merges a well-formed chunk; *last becomes the position of its last entry. */
static enum error chunk_merge(struct topics *topics, struct log_writer *log_writer,
                              struct span body, uint64_t *last)
{
    struct topic_entry entry;
    enum error error;
    while (topic_entry_next(&body, &entry, &error)) {
        topics->is_catching_up = is_catching_up(topics, log_writer, true);
        error = topic_merge_entry(topics, log_writer, &entry);
        topics->is_catching_up = false;
        if (error != ERROR_OK)
            return error;
        *last = entry.position;
    }
    return ERROR_OK;
}

enum error topic_log_chunk_received(struct topics *topics, uint64_t peer,
                                    const struct message *message)
{
    struct log_snapshot snapshot;
    if (schema_decode(&log_snapshot_schema, message->fields, &snapshot) != ERROR_OK ||
        snapshot.receipts_bytes > message->body.bytes)
        return ERROR_INVALID_MESSAGE;
    struct replica *replica = replica_set_find(&topics->replicas, snapshot.writer);
    enum replica_verdict verdict = replica_check_chunk(
        replica, &topics->log, peer, message->correlation, &snapshot, message->body.bytes);
    if (verdict != REPLICA_APPLY)
        return verdict == REPLICA_REFUSE ? ERROR_INVALID_MESSAGE : ERROR_OK;
    require(replica != NULL);
    struct log_writer *log_writer = log_writers_of(replica);
    sequencer_takeover_head_received(topics, log_writer);
    uint64_t before = replica->have;
    uint64_t after = replica->in_snapshot ? position_read(replica->cursor) : before;
    struct reader body;
    reader_init(&body, message->body);
    struct span entries = reader_span(&body, message->body.bytes - snapshot.receipts_bytes);
    struct span receipts = reader_rest(&body);
    bool is_valid = chunk_is_valid(entries, after) && receipts_are_valid(receipts, after);
    if (!is_valid || chunk_merge(topics, log_writer, entries, &after) != ERROR_OK) {
        replica_not_applied(replica, &topics->log);
        count(topics->context, COUNTER_log_rejected);
        return is_valid ? ERROR_OK : ERROR_INVALID_MESSAGE;
    }
    if (!snapshot.is_last)
        sequencer_takeover_chunk_received(topics, log_writer);
    record_receipts(topics, log_writer, receipts, &after);
    receipts_note_gap(topics, snapshot.horizon_ms);
    replica_chunk_applied(replica, &topics->log, &snapshot, set_cursor(log_writer, after));
    log_writer_advanced(topics, log_writer, before);
    return ERROR_OK;
}

static bool is_first_above(const struct topic *topic, uint64_t position)
{
    return topic->position > position &&
           (topic->older == NULL || topic->older->position <= position);
}

/* Returns the writer's first entry above the position. A chunk usually begins where the last one
 * ended. Otherwise the search starts at the newest entry: a peer has most of a log, or none. */
static struct topic *first_above(const struct log_writer *log_writer, uint64_t position)
{
    struct topic *topic = log_writer->newest;
    if (topic == NULL || topic->position <= position)
        return NULL;
    if (log_writer->next_chunk != NULL && is_first_above(log_writer->next_chunk, position))
        return log_writer->next_chunk;
    if (log_writer->oldest->position > position)
        return log_writer->oldest;
    while (!is_first_above(topic, position))
        topic = topic->older;
    return topic;
}

/* A place in the two lists of a log. */
struct chunk_cursor {
    struct topic *topic;
    struct receipt *receipt;
    bool with_ttls; /* the peer supports them */
};

static struct topic_entry entry_at(const struct topics *topics, const struct chunk_cursor *at,
                                   uint8_t parts[TOPIC_MERGE_TTL_BYTES])
{
    return at->with_ttls ? topic_merge_entry_with_ttl(topics, at->topic, parts)
                         : topic_merge_entry_of(at->topic);
}

/* Moves the cursor to the end of a chunk, which has at least one position. Returns the chunk's
 * size, of which *receipts_bytes are receipts. */
static size_t chunk_measure(const struct topics *topics, struct chunk_cursor *at,
                            uint32_t *receipts_bytes)
{
    size_t bytes = 0;
    uint64_t last = 0;
    while (at->topic != NULL || at->receipt != NULL) {
        bool is_entry = at->receipt == NULL ||
                        (at->topic != NULL && at->topic->position <= at->receipt->position);
        uint64_t position = is_entry ? at->topic->position : at->receipt->position;
        size_t more;
        if (is_entry) {
            uint8_t parts[TOPIC_MERGE_TTL_BYTES] MEMORY_UNINITIALIZED;
            struct topic_entry entry = entry_at(topics, at, parts);
            more = topic_entry_measure(&entry);
        } else {
            struct topic_receipt fields = receipts_fields_of(topics, at->receipt);
            more = GROUP_LENGTH_BYTES + schema_measure(&topic_receipt_schema, &fields);
        }
        if (bytes > 0 && bytes + more > LOG_CHUNK_BYTES && position != last)
            break;
        bytes += more;
        last = position;
        if (is_entry) {
            at->topic = at->topic->newer;
        } else {
            at->receipt = receipts_next_in_log(at->receipt);
            *receipts_bytes += (uint32_t)more;
        }
    }
    return bytes;
}

static void chunk_send(struct topics *topics, uint64_t peer, uint64_t correlation,
                       struct log_writer *log_writer, uint64_t head, struct chunk_cursor at)
{
    struct log *log = &topics->log;
    struct chunk_cursor end = at;
    struct log_snapshot snapshot = {.writer = log_writer->instance,
                                    .stream = LOG_TOPICS,
                                    .head = head,
                                    .horizon_ms = receipts_gapless_ms(topics)};
    if (!log_can_respond(log, peer))
        return; /* the peer pulls again later, or elsewhere */
    size_t bytes = chunk_measure(topics, &end, &snapshot.receipts_bytes);
    uint8_t *chunk = arena_new(&topics->context->scratch, bytes);
    if (chunk == NULL)
        return;
    struct writer writer;
    writer_init(&writer, chunk, bytes);
    for (; at.topic != end.topic; at.topic = at.topic->newer) {
        uint8_t parts[TOPIC_MERGE_TTL_BYTES] MEMORY_UNINITIALIZED;
        struct topic_entry entry = entry_at(topics, &at, parts);
        topic_entry_encode(&entry, &writer);
    }
    for (; at.receipt != end.receipt; at.receipt = receipts_next_in_log(at.receipt)) {
        struct topic_receipt fields = receipts_fields_of(topics, at.receipt);
        schema_group_encode(&topic_receipt_schema, &fields, &writer);
    }
    require(!writer.is_bad);
    log_writer->next_chunk = end.topic;
    log_writer->next_receipt = end.receipt;
    snapshot.is_last = end.topic == NULL && end.receipt == NULL;
    log_respond_chunk(log, peer, correlation, &snapshot, span_of(chunk, bytes));
}

/* The ring of a quiet log can outlast a tombstone in another log. A joiner that replayed it would
 * receive the value without its removal, so it gets a snapshot of the current entries instead. */
static bool must_skip_ring(const struct topics *topics, const struct message *message,
                           struct log_pull *pull)
{
    return topics->persist.forgotten != 0 && log_head(&topics->log) > 1 &&
           message->correlation != 0 &&
           schema_decode(&log_pull_schema, message->fields, pull) == ERROR_OK &&
           pull->writer == topics->own.instance && pull->have == 0;
}

enum error topic_log_pull_received(struct topics *topics, uint64_t peer,
                                   const struct message *message)
{
    struct log_pull pull;
    struct replica *replica = NULL;
    topic_quota_pull_received(topics, peer);
    enum pull_verdict verdict =
        must_skip_ring(topics, message, &pull)
            ? PULL_CHUNK
            : replica_set_pull_received(&topics->replicas, peer, message, &pull, &replica);
    if (verdict != PULL_CHUNK)
        return verdict == PULL_REFUSED ? ERROR_INVALID_MESSAGE : ERROR_OK;
    if (pull.cursor.bytes != 0 && pull.cursor.bytes != CURSOR_BYTES)
        return ERROR_INVALID_MESSAGE;
    struct log_writer *log_writer = replica == NULL ? &topics->own : log_writers_of(replica);
    uint64_t head = replica == NULL ? log_head(&topics->log) : replica->have;
    uint64_t after = pull.cursor.bytes == 0 ? pull.have : position_read(pull.cursor);
    if (replica != NULL && log_writer->is_live && after < log_writer->elsewhere) {
        log_respond_head(&topics->log, peer, message->correlation, pull.writer, 0);
        return ERROR_OK;
    }
    struct chunk_cursor at = {.topic = first_above(log_writer, after),
                              .with_ttls = pull.reads >= TOPIC_ENTRY_AMENDMENT};
    if (pull.reads >= TOPIC_ENTRY_STUB)
        at.receipt = receipts_first_above(log_writer, after);
    chunk_send(topics, peer, message->correlation, log_writer, head, at);
    return ERROR_OK;
}
