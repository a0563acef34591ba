/* full_snapshot.c - each pull has a cursor per log.
 *
 * The sender continues to merge between two chunks. It usually appends to a log's list, ahead of
 * the cursor. But if a snapshot of its own broke off, it has entries above its heads, and may later
 * insert others below them. It then starts a new generation, and its receivers start over. */
#include "mesh/topics/full_snapshot.h"

#include "mesh/replication/pull_timeout.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/receipts.h"
#include "mesh/topics/log_chunk.h"
#include "mesh/topics/write/sequencer_takeover.h"
#include "mesh/topics/write/writes.h"
#include "proto/kind.h"

/* Another source would start over, so one that has sent a chunk is asked this many times more. */
enum { REPEATS_MAX = 3 };

/* ---- receiving ---- */

/* Whoever needed the transfer starts the next. At the same peer, it continues from the cursors. */
static void end_transfer(struct topics *topics)
{
    full_snapshot_clear(topics);
    topics->snapshot.correlation = 0;
    log_hold(&topics->log, false);
}

static deadline_fn time_out;

void full_snapshot_init(struct topics *topics)
{
    topics->snapshot.timer = deadline_make(time_out, topics);
    topics->snapshot.own_generation = 1;
}

void full_snapshot_clear(struct topics *topics)
{
    timer_wheel_cancel(topics->context->deadlines, &topics->snapshot.timer);
}

void full_snapshot_peer_lost(struct topics *topics, uint64_t peer)
{
    if (topics->snapshot.correlation != 0 && topics->snapshot.source == peer)
        end_transfer(topics);
}

static void reset_cursors(struct topics *topics)
{
    struct log_writer *log;
    topics->snapshot.generation = 0;
    for (uint32_t number = 0; (log = log_writers_next(topics, &number)) != NULL;)
        log->snapshot.received = 0;
}

/* Returns false if the answer to the pull is overdue. */
static bool await_answer(struct topics *topics)
{
    struct full_snapshot *transfer = &topics->snapshot;
    uint64_t at_ns = pull_timeout_check(topics->context, transfer->source, transfer->pulled_ns,
                                        transfer->repeats);
    if (at_ns != 0)
        timer_wheel_set(topics->context->deadlines, &transfer->timer, at_ns);
    return at_ns != 0;
}

static void send_pull(struct topics *topics, uint64_t correlation)
{
    struct full_snapshot *transfer = &topics->snapshot;
    struct log_head *cursors;
    const struct log_pull pull = {.stream = LOG_TOPICS,
                                  .scope = LOG_SCOPE_ALL,
                                  .suffixes = topics->log.suffixes,
                                  .has_copies = log_claim_copies(&topics->log),
                                  .generation = transfer->generation,
                                  .forgotten = topics->persist.forgotten};
    struct outgoing message = {.kind = KIND_LOG_PULL,
                               .correlation = correlation,
                               .schema = &log_pull_schema,
                               .fields = &pull};
    uint32_t count = replica_set_heads(&topics->replicas, true, &cursors);
    for (uint32_t i = 0; i < count; i++) {
        const struct log_writer *log = log_writers_find(topics, cursors[i].writer);
        if (log != NULL && log->snapshot.received > cursors[i].have)
            cursors[i].have = log->snapshot.received;
    }
    if (count == 0 || !replica_set_heads_encode(&topics->log, cursors, count, &message.body) ||
        (transfer->generation == 0 && !log_can_respond(&topics->log, transfer->source)) ||
        !links_send(topics->context->links, transfer->source, &message)) {
        end_transfer(topics);
        return;
    }
    transfer->correlation = message.correlation;
    log_hold(&topics->log, true);
    transfer->pulled_ns = topics->context->now_ns;
    (void)await_answer(topics);
}

static void pull_next(struct topics *topics)
{
    topics->snapshot.repeats = 0;
    send_pull(topics, ++topics->log.correlation);
}

/* A repeat keeps the correlation, so that a late answer still counts. */
static void time_out(struct deadline *due)
{
    struct topics *topics = due->owner;
    struct full_snapshot *transfer = &topics->snapshot;
    if (await_answer(topics))
        return;
    if (transfer->generation != 0 && transfer->repeats++ < REPEATS_MAX)
        send_pull(topics, transfer->correlation);
    else
        end_transfer(topics);
}

void full_snapshot_begin(struct topics *topics, uint64_t peer)
{
    if (topics->log.is_held || peer == 0)
        return;
    if (peer != topics->snapshot.source)
        reset_cursors(topics);
    topics->snapshot.source = peer;
    pull_next(topics);
}

/* One log's part of a chunk. */
struct section {
    struct log_head head;
    struct span entries, receipts;
};

static bool read_section(struct span *body, struct section *section, enum error *error)
{
    struct reader reader;
    if (!replica_set_heads_next(body, &section->head, error))
        return false;
    reader_init(&reader, *body);
    section->entries = reader_span(&reader, section->head.entries_bytes);
    section->receipts = reader_span(&reader, section->head.receipts_bytes);
    *body = reader_rest(&reader);
    if (reader.is_bad)
        *error = ERROR_INVALID_MESSAGE;
    return !reader.is_bad;
}

static bool are_sections_valid(struct span body)
{
    struct section section;
    enum error error;
    for (uint32_t count = 0; read_section(&body, &section, &error); count++) {
        if (count == HEADS_MAX || section.head.writer == 0 ||
            !log_chunk_is_valid(section.entries, section.receipts, 0))
            return false;
    }
    return error == ERROR_OK;
}

static bool is_wanted(const struct topics *topics, const struct log_head *head)
{
    return head->writer != topics->own.instance &&
           !log_writers_is_outdated(head, topics->persist.forgotten);
}

/* Fails as log_chunk_merge does. */
static enum error merge_sections(struct topics *topics, struct span body)
{
    struct section section;
    enum error error;
    while (read_section(&body, &section, &error)) {
        if (!is_wanted(topics, &section.head))
            continue;
        struct log_writer *log = log_writers_learn(topics, &section.head);
        if (log == NULL)
            return ERROR_LIMIT_REACHED;
        uint64_t last = log->snapshot.received;
        replica_witnessed(&log->replica, &topics->log, topics->snapshot.source, section.head.have);
        sequencer_takeover_head_received(topics, log);
        error = log_chunk_merge(topics, log, section.entries, section.receipts, &last);
        log->snapshot.received = last;
        if (error != ERROR_OK)
            return error;
    }
    return ERROR_OK;
}

static void advance_heads(struct topics *topics, struct span body)
{
    struct section section;
    enum error error;
    while (read_section(&body, &section, &error)) {
        struct log_writer *log = log_writers_find(topics, section.head.writer);
        if (log == NULL || !is_wanted(topics, &section.head))
            continue;
        uint64_t before = log->replica.have;
        replica_skip_to(&log->replica, &topics->log, section.head.have);
        writes_log_advanced(topics, log, before);
    }
}

enum error full_snapshot_chunk_received(struct topics *topics, uint64_t peer,
                                        const struct log_snapshot *snapshot,
                                        const struct message *message)
{
    struct full_snapshot *transfer = &topics->snapshot;
    const struct log_writer *log;
    if (message->correlation == 0 || !are_sections_valid(message->body))
        return ERROR_INVALID_MESSAGE;
    if (message->correlation != transfer->correlation || peer != transfer->source) {
        pull_timeout_was_short(topics->context, peer, message->body.bytes);
        return ERROR_OK;
    }
    pull_timeout_answered(topics->context, peer, transfer->pulled_ns);
    log_count_received(&topics->log, message->body.bytes, true);
    if (transfer->generation != 0 && transfer->generation != snapshot->generation) {
        reset_cursors(topics);
        pull_next(topics);
        return ERROR_OK;
    }
    transfer->generation = snapshot->generation;
    receipts_note_gap(topics, snapshot->horizon_ms);
    enum error error = merge_sections(topics, message->body);
    if (error == ERROR_LIMIT_REACHED) {
        count(topics->context, COUNTER_log_rejected); /* the timeout delays the next attempt */
    } else if (error != ERROR_OK || !snapshot->is_last) {
        for (uint32_t number = 0; (log = log_writers_next(topics, &number)) != NULL;)
            sequencer_takeover_chunk_received(topics, log);
        pull_next(topics);
    } else {
        count(topics->context, COUNTER_log_snapshots_in);
        transfer->covered_era = snapshot->installed;
        transfer->source = 0;
        end_transfer(topics);
        advance_heads(topics, message->body);
    }
    return ERROR_OK;
}

/* ---- sending ---- */

/* Stores the pull's cursors in the logs, and starts a new generation if one is due. */
static void load_cursors(struct topics *topics, struct span cursors)
{
    struct log_writer *log = &topics->own;
    struct log_head cursor;
    enum error error;
    uint32_t number = 0;
    do {
        log->snapshot.requested = 0;
        log->snapshot.is_requested = false;
        if (log->snapshot.is_backfilled) {
            topics->snapshot.own_generation++;
            log->snapshot.is_backfilled = false;
            log->snapshot.sent = 0;
        }
    } while ((log = log_writers_next(topics, &number)) != NULL);
    while (replica_set_heads_next(&cursors, &cursor, &error)) {
        log = log_writers_find(topics, cursor.writer);
        if (log == NULL)
            continue;
        log->snapshot.requested = cursor.have;
        log->snapshot.is_requested = true;
    }
}

/* Builds the body in the scratch arena. Returns false if memory or the link has no space. */
static bool encode_sections(struct topics *topics, uint64_t peer, const struct log_pull *pull,
                            struct span *body, bool *is_last)
{
    struct arena *scratch = &topics->context->scratch;
    struct log_head *heads;
    struct writer writer;
    uint32_t count = log_writers_snapshot_heads(topics, &heads);
    struct log_chunk *chunks = count == 0 ? NULL : arena_new(scratch, count * sizeof *chunks);
    if (chunks == NULL)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        struct log_writer *log = log_writers_find(topics, heads[i].writer);
        chunks[i] = (struct log_chunk){0};
        if (log != NULL && !log_writers_is_outdated(&heads[i], pull->forgotten))
            chunks[i] = (struct log_chunk){.log = log, .after = log->snapshot.requested};
    }
    if (!log_chunk_plan(topics, peer, pull, chunks, count, is_last))
        return false;
    size_t capacity = (size_t)count * LOG_HEAD_BYTES_MAX;
    for (uint32_t i = 0; i < count; i++) {
        capacity += chunks[i].bytes;
        if (chunks[i].log != NULL && chunks[i].last > chunks[i].log->snapshot.sent)
            chunks[i].log->snapshot.sent = chunks[i].last;
    }
    uint8_t *bytes = arena_new_writer(scratch, capacity, &writer);
    if (bytes == NULL)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        if (chunks[i].bytes == 0 && (!*is_last || heads[i].have == 0))
            continue;
        heads[i].entries_bytes = chunks[i].bytes - chunks[i].receipts_bytes;
        heads[i].receipts_bytes = chunks[i].receipts_bytes;
        schema_group_encode(&log_head_schema, &heads[i], &writer);
        log_chunk_encode(topics, &chunks[i], &writer);
    }
    *body = span_of(bytes, capacity - writer.left);
    return true;
}

enum error full_snapshot_pull_received(struct topics *topics, uint64_t peer,
                                       const struct log_pull *pull, const struct message *message)
{
    struct span body = {0};
    if (message->correlation == 0 || !replica_set_heads_are_valid(message->body))
        return ERROR_INVALID_MESSAGE;
    load_cursors(topics, message->body);
    struct log_snapshot snapshot = {.stream = LOG_TOPICS,
                                    .scope = LOG_SCOPE_ALL,
                                    .generation = topics->snapshot.own_generation,
                                    .installed = topics->own.view.installed,
                                    .horizon_ms = receipts_gapless_ms(topics)};
    bool must_restart = pull->generation != 0 && pull->generation != snapshot.generation;
    if (must_restart || encode_sections(topics, peer, pull, &body, &snapshot.is_last))
        log_respond_chunk(&topics->log, peer, message->correlation, &snapshot, body);
    return ERROR_OK;
}
