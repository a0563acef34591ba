/* topic_log.c - validates, applies and serves log entries.
 * (A1) A run of entries is validated completely before its first entry is merged.
 * (A2) The first entry of a log, and no other, is SERVING. Hence `replica.have` > 0 means that the
 *      writer is a sequencer.
 * (A3) An adopted entry is in two logs but in only one list per node, and nodes may choose
 *      different lists. A chunk of a live writer's log that would omit such an entry is therefore
 *      served only by that writer. Otherwise a peer could pull each of the two logs from a node
 *      that lists the entry under the other, and never receive it. */
#include "mesh/topics/topic_log.h"

#include "mesh/replication/replica_set.h"
#include "mesh/topics/delivery/delivery.h"
#include "mesh/topics/full_snapshot.h"
#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/receipts.h"
#include "mesh/topics/join_trial.h"
#include "mesh/topics/log_chunk.h"
#include "mesh/topics/store/later_writes.h"
#include "mesh/topics/store/topic_merge.h"
#include "mesh/topics/store/topic_quota.h"
#include "mesh/topics/write/collect_requests.h"
#include "mesh/topics/write/dedup.h"
#include "mesh/topics/write/orphans.h"
#include "mesh/topics/write/sequencer_takeover.h"
#include "mesh/topics/write/write_acks.h"
#include "mesh/topics/write/writes.h"

enum { CURSOR_BYTES = 8 };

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
        topics->is_catching_up |= entry.is_retry; /* no message accompanies such a value */
        if (entry.is_dated)
            later_writes_keep(topics, log_writer, &entry);
        *failure = topic_merge_entry(topics, log_writer, &entry);
        if (*failure != ERROR_OK)
            break;
        if (entry.is_identified)
            dedup_entry_received(topics, log_writer, &entry);
        merged++;
    }
    return merged;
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
    writes_log_advanced(topics, log_writer, before);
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
    /* A member drops requests until it knows this node, and its answers may count only once it
     * serves. Its first message and its first entry show that these have happened. */
    if (replica != NULL && entries.writer == peer &&
        (!replica->writer_can_reply || (replica->have == 0 && entries.last > 0)))
        collect_requests_repeat(topics, log_writers_of(replica));
    enum replica_verdict verdict = replica_check_entries(
        replica, &topics->log, peer, message->correlation, &entries, message->body.bytes, &skip);
    if (verdict != REPLICA_REFUSE && entries.writer == topics->own.instance) {
        write_acks_received(topics, peer, message->correlation, entries.head);
        orphans_answer_received(topics, peer, message->correlation);
    }
    if (verdict != REPLICA_REFUSE && replica != NULL && entries.writer == peer)
        join_trial_head_received(topics, log_writers_of(replica), message->correlation,
                                 entries.head);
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
        log_writers_is_catching_up(topics, log_writers_of(replica), message->correlation != 0);
    if (message->correlation == 0 && !topics->is_catching_up)
        log_writers_of(replica)->pushed_ns = topics->context->now_ns;
    if (entries.horizon_ms != 0)
        receipts_note_gap(topics, entries.horizon_ms - 1);
    run_apply(topics, log_writers_of(replica), message->body, &entries, skip);
    /* An entry takes a microsecond, and several in a large tree. */
    outbox_charge(topics->context->outbox, (uint32_t)(entries.last - entries.first) * 10);
    topics->is_catching_up = false;
    delivery_report_missed(topics);
    return ERROR_OK;
}

static uint64_t position_read(struct span encoded)
{
    struct reader reader;
    reader_init(&reader, encoded);
    return reader_u64(&reader);
}

enum error topic_log_chunk_received(struct topics *topics, uint64_t peer,
                                    const struct message *message)
{
    struct log_snapshot snapshot;
    if (schema_decode(&log_snapshot_schema, message->fields, &snapshot) != ERROR_OK ||
        snapshot.receipts_bytes > message->body.bytes)
        return ERROR_INVALID_MESSAGE;
    if (snapshot.scope == LOG_SCOPE_ALL)
        return full_snapshot_chunk_received(topics, peer, &snapshot, message);
    struct replica *replica = replica_set_find(&topics->replicas, snapshot.writer);
    enum replica_verdict verdict = replica_check_chunk(
        replica, &topics->log, peer, message->correlation, &snapshot, message->body.bytes);
    if (verdict != REPLICA_APPLY)
        return verdict == REPLICA_REFUSE ? ERROR_INVALID_MESSAGE : ERROR_OK;
    require(replica != NULL);
    struct log_writer *log_writer = log_writers_of(replica);
    sequencer_takeover_head_received(topics, log_writer);
    if (snapshot.scope == LOG_SCOPE_OFFER) {
        replica_not_applied(replica, &topics->log);
        full_snapshot_begin(topics, peer);
        return ERROR_OK;
    }
    uint64_t before = replica->have;
    uint64_t after = replica->in_snapshot ? position_read(replica->cursor) : replica->pulled_after;
    if (snapshot.head < after && snapshot.head < replica->known_head) {
        replica_decline(replica, &topics->log); /* that source would set the snapshot back */
        return ERROR_OK;
    }
    struct reader body;
    reader_init(&body, message->body);
    struct span entries = reader_span(&body, message->body.bytes - snapshot.receipts_bytes);
    struct span receipts = reader_rest(&body);
    if (!log_chunk_is_valid(entries, receipts, after)) {
        replica_not_applied(replica, &topics->log);
        count(topics->context, COUNTER_log_rejected);
        return ERROR_INVALID_MESSAGE;
    }
    enum error error = log_chunk_merge(topics, log_writer, entries, receipts, &after);
    if (error == ERROR_NO_SUCH_TOPIC) { /* the next pull gets that value whole */
        snapshot.is_last = false;
        error = ERROR_OK;
    }
    if (error != ERROR_OK) {
        replica_decline(replica, &topics->log);
        count(topics->context, COUNTER_log_rejected);
        return ERROR_OK;
    }
    if (!snapshot.is_last)
        sequencer_takeover_chunk_received(topics, log_writer);
    else
        sequencer_takeover_snapshot_ended(topics, log_writer);
    receipts_note_gap(topics, snapshot.horizon_ms);
    /* A write takes the next position, so later chunks have it. Only above the source's head may
     * this chunk have skipped an entry. */
    replica_chunk_applied(replica, &topics->log, &snapshot, set_cursor(log_writer, after),
                          after <= snapshot.head);
    writes_log_advanced(topics, log_writer, before);
    return ERROR_OK;
}

static void chunk_send(struct topics *topics, uint64_t peer, uint64_t correlation,
                       struct log_snapshot *snapshot, struct log_chunk chunk)
{
    struct writer writer;
    uint8_t *bytes = arena_new(&topics->context->scratch, chunk.bytes);
    if (bytes == NULL)
        return;
    writer_init(&writer, bytes, chunk.bytes);
    log_chunk_encode(topics, &chunk, &writer);
    snapshot->horizon_ms = receipts_gapless_ms(topics);
    snapshot->receipts_bytes = chunk.receipts_bytes;
    log_respond_chunk(&topics->log, peer, correlation, snapshot, span_of(bytes, chunk.bytes));
}

/* The ring of a quiet log can outlast a tombstone in another log. A joiner that replayed it would
 * receive the value without its removal, so it gets a snapshot of the current entries instead. */
static bool must_skip_ring(const struct topics *topics, const struct message *message,
                           const struct log_pull *pull)
{
    return topics->persist.forgotten != 0 && log_head(&topics->log) > 1 &&
           message->correlation != 0 && pull->writer == topics->own.instance && pull->have == 0;
}

enum error topic_log_pull_received(struct topics *topics, uint64_t peer,
                                   const struct message *message)
{
    struct log_pull pull;
    struct replica *replica = NULL;
    if (schema_decode(&log_pull_schema, message->fields, &pull) != ERROR_OK)
        return ERROR_INVALID_MESSAGE;
    if (pull.scope == LOG_SCOPE_ALL)
        return full_snapshot_pull_received(topics, peer, &pull, message);
    topic_quota_pull_received(topics, peer);
    if (pull.writer == topics->own.instance)
        topics->log.has_orphans = orphans_may_be_large(topics);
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
    struct log_snapshot snapshot = {.writer = pull.writer, .stream = LOG_TOPICS, .head = head};
    if (pull.scope == LOG_SCOPE_OFFER) {
        snapshot.scope = LOG_SCOPE_OFFER;
        log_respond_chunk(&topics->log, peer, message->correlation, &snapshot, (struct span){0});
        return ERROR_OK;
    }
    if (replica != NULL && log_writer->is_live && after < log_writer->elsewhere) {
        log_respond_head(&topics->log, peer, message->correlation, pull.writer, 0);
        return ERROR_OK;
    }
    struct log_chunk chunk = {.log = log_writer, .after = after};
    if (log_chunk_plan(topics, peer, &pull, &chunk, 1, &snapshot.is_last))
        chunk_send(topics, peer, message->correlation, &snapshot, chunk);
    return ERROR_OK;
}
