/* persist.c - each log writer's list is in position order and usually grows at its end, so the file
 * lacks its tail from `unpersisted` on. An insertion in the middle rewrites the entries after
 * it. */
#include "mesh/topics/store/persist.h"

#include "mesh/base/slots.h"
#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/receipts.h"
#include "mesh/topics/store/history_merge.h"
#include "mesh/topics/store/topic_merge.h"
#include "mesh/write_timeouts.h"

enum {
    HEAD_BYTES = 16,
    DOUBT_MS = 1000,   /* for gossip to name the members whose logs may have the file's entries */
    WALK_SLOTS = 4096, /* visited per block */
    RECEIPT_PARTS_BYTES_MAX = 128,
};

/* The cursor of a dump counts the slots of the tree, and from this value on those of receipts. */
#define FIRST_RECEIPT ((uint32_t)TREE_ENTRIES_MAX)
#define DUMP_END UINT32_MAX

static_assert(MESH_PERSIST_BYTES_MAX >=
                  HEAD_BYTES + MESH_PERSIST_PART_BYTES + TOPIC_ENTRY_BYTES_MAX,
              "a block has room for one more entry, of any size");

static void head_write(const struct topics *topics, struct writer *writer, uint8_t *block)
{
    writer_init(writer, block, MESH_PERSIST_BYTES_MAX);
    writer_u64(writer, topics->term);
    writer_u64(writer, topics->persist.forgotten);
}

static size_t written(const struct writer *writer)
{
    return MESH_PERSIST_BYTES_MAX - writer->left;
}

static void encode_entry(const struct topics *topics, struct writer *writer,
                         const struct topic *topic)
{
    uint8_t parts[TOPIC_MERGE_TTL_BYTES] MEMORY_UNINITIALIZED;
    struct topic_entry entry = topic_merge_entry_with_ttl(topics, topic, parts);
    topic_entry_encode(&entry, writer);
    require(!writer->is_bad);
}

static struct topic_entry entry_of_receipt(const struct topics *topics,
                                           const struct topic_receipt *receipt,
                                           uint8_t bytes[RECEIPT_PARTS_BYTES_MAX])
{
    const struct topic_parts parts = {.producer = receipt->producer,
                                      .seq = receipt->seq,
                                      .settled = receipt->settled,
                                      .is_keyed = receipt->is_keyed,
                                      .number = receipt->number,
                                      .age_ms = receipt->age_ms,
                                      .at_ms = topics->context->wall_ms};
    struct writer writer;
    writer_init(&writer, bytes, RECEIPT_PARTS_BYTES_MAX);
    schema_encode(&topic_parts_schema, &parts, &writer);
    require(!writer.is_bad);
    return (struct topic_entry){.type = TOPIC_ENTRY_RECEIPT,
                                .position = receipt->position,
                                .term = receipt->term,
                                .instance = receipt->instance,
                                .n = receipt->n,
                                .path = span_text("receipt"),
                                .parts = span_of(bytes, RECEIPT_PARTS_BYTES_MAX - writer.left)};
}

/* Returns whether the write was logged, under a version that an entry may have. A peer's snapshot
 * can contain any other, which would make the whole block invalid. */
static bool is_storable(const struct receipt *receipt)
{
    const struct topic_version *version = &receipt->version;
    return receipt->log_writer != NULL && version->term > 0 && version->term <= TOPICS_TERM_MAX &&
           version->instance > 0 && version->n > 0;
}

static void encode_receipt(const struct topics *topics, struct writer *writer,
                           const struct receipt *receipt)
{
    uint8_t parts[RECEIPT_PARTS_BYTES_MAX] MEMORY_UNINITIALIZED;
    if (!is_storable(receipt))
        return;
    const struct topic_receipt fields = receipts_fields_of(topics, receipt);
    const struct topic_entry entry = entry_of_receipt(topics, &fields, parts);
    topic_entry_encode(&entry, writer);
    require(!writer->is_bad);
}

static void encode_changes(const struct topics *topics, struct log_writer *log_writer,
                           struct writer *writer)
{
    for (struct topic *topic = log_writer->unpersisted;
         topic != NULL && topic->position <= log_writer->persist_until &&
         written(writer) < MESH_PERSIST_PART_BYTES;
         topic = log_writer->unpersisted) {
        encode_entry(topics, writer, topic);
        log_writer->unpersisted = topic->newer;
    }
}

/* Fixes the end of this batch. Later changes go into the next one, so that a topic that changes
 * constantly is not written constantly. */
static void mark_batch_end(struct topics *topics)
{
    struct log_writer *log_writer = &topics->own;
    uint32_t number = 0;
    topics->persist.batch_ms = topics->context->now_ns / MS_NS;
    do
        log_writer->persist_until = log_writer->newest == NULL ? 0 : log_writer->newest->position;
    while ((log_writer = log_writers_next(topics, &number)) != NULL);
}

size_t persist_changes(struct topics *topics, uint8_t *block)
{
    struct writer writer;
    struct log_writer *log_writer;
    const struct receipt *receipt;
    uint32_t number = 0;
    /* An entry that is replaced between two blocks moves behind the end, so the batch would have
     * neither version. An awaited batch therefore continues until nothing is left. That happens
     * even under load, because writers run out of window while they wait for it. */
    if (!topics->persist.is_in_progress || topics->context->disk.files[MESH_FILE_TOPICS].is_awaited)
        mark_batch_end(topics);
    head_write(topics, &writer, block);
    /* Receipts come first, so that a crash between two blocks leaves no write without its own. */
    uint64_t age_ms = topics->context->now_ns / MS_NS - topics->persist.batch_ms;
    while (written(&writer) < MESH_PERSIST_PART_BYTES &&
           (receipt = receipts_take_unpersisted(topics, age_ms)) != NULL)
        encode_receipt(topics, &writer, receipt);
    encode_changes(topics, &topics->own, &writer);
    while ((log_writer = log_writers_next(topics, &number)) != NULL)
        encode_changes(topics, log_writer, &writer);
    topics->persist.is_in_progress = written(&writer) >= MESH_PERSIST_PART_BYTES;
    bool has_changes =
        written(&writer) > HEAD_BYTES || topics->term != topics->persist.written_term;
    topics->persist.written_term = topics->term;
    return has_changes ? written(&writer) : 0;
}

/* Encodes the next entry or receipt of a dump. Returns the cursor after it. */
static uint32_t dump_next(const struct topics *topics, struct writer *writer, uint32_t cursor)
{
    if (cursor < FIRST_RECEIPT) {
        const struct topic *topic = slots_next(&topics->tree.slots, &cursor);
        if (topic != NULL && topic->log_writer != NULL) /* history heads are in no log */
            encode_entry(topics, writer, topic);
        return topic == NULL ? FIRST_RECEIPT : cursor;
    }
    uint32_t slot = cursor - FIRST_RECEIPT;
    const struct receipt *receipt = slots_next(&topics->receipts.slots, &slot);
    if (receipt != NULL)
        encode_receipt(topics, writer, receipt);
    return receipt == NULL ? DUMP_END : FIRST_RECEIPT + slot;
}

size_t persist_all(const struct topics *topics, uint8_t *block, uint32_t *cursor)
{
    struct writer writer;
    if (*cursor == DUMP_END)
        return 0;
    head_write(topics, &writer, block); /* also without entries, the file needs the terms */
    for (uint32_t i = 0;
         i < WALK_SLOTS && *cursor != DUMP_END && written(&writer) < MESH_PERSIST_PART_BYTES; i++)
        *cursor = dump_next(topics, &writer, *cursor);
    return written(&writer);
}

size_t persist_tail(struct topics *topics, uint8_t *block, struct persist_tail *tail)
{
    const struct log_writer *log_writer = tail->writer == topics->own.instance
                                              ? &topics->own
                                              : log_writers_find(topics, tail->writer);
    const struct topic *topic = log_writer == NULL ? NULL : log_writer->newest;
    struct writer writer;
    if (topic == NULL || topic->position <= tail->after)
        return 0;
    if (tail->until == 0)
        tail->until = topic->position;
    while (topic->older != NULL && topic->older->position > tail->after)
        topic = topic->older;
    head_write(topics, &writer, block);
    for (; topic != NULL && topic->position <= tail->until &&
           written(&writer) < MESH_PERSIST_PART_BYTES;
         topic = topic->newer) {
        encode_entry(topics, &writer, topic);
        tail->after = topic->position;
    }
    return written(&writer) > HEAD_BYTES ? written(&writer) : 0;
}

static bool are_entries_valid(struct span entries)
{
    struct topic_entry entry;
    enum error error;
    while (topic_entry_next(&entries, &entry, &error)) {
        if (entry.type == TOPIC_ENTRY_SERVING || entry.term > TOPICS_TERM_MAX)
            return false;
    }
    return error == ERROR_OK;
}

/* Returns the log writer that represents the file. Its instance is random, because peers may still
 * know another run of this node, with other entries at the same positions. */
static struct log_writer *log_writer_of_file(struct topics *topics)
{
    struct persist *persist = &topics->persist;
    while (persist->writer == 0 || persist->writer == topics->own.instance)
        persist->writer = random_u64(&topics->context->random);
    struct log_writer *log_writer = log_writers_get(topics, persist->writer);
    if (log_writer != NULL && log_writer->replica.have == 0) {
        log_writer->lost_ns = topics->context->now_ns; /* keeps it available to peers for a while */
        log_writer->replica.is_complete = true;
        topics->log.has_copies = true;
        log_writer->replica.have = 1; /* position 1 is reserved for SERVING */
    }
    return log_writer;
}

/* Returns the time since the entry was written to the file, by the wall clock. */
static uint64_t stored_ms(const struct topics *topics, const struct topic_entry *entry)
{
    struct topic_parts parts;
    uint64_t wall_ms = topics->context->wall_ms;
    if (schema_decode(&topic_parts_schema, entry->parts, &parts) != ERROR_OK)
        return 0;
    return wall_ms > parts.at_ms ? wall_ms - parts.at_ms : 0;
}

/* Deducts that time from the entry's TTL. */
static void age_ttl(const struct topics *topics, struct topic_entry *entry)
{
    if (entry->ttl_ms == 0)
        return;
    uint64_t age_ms = stored_ms(topics, entry);
    entry->ttl_ms = entry->ttl_ms > age_ms ? entry->ttl_ms - age_ms : 1;
}

static void restore_receipt(struct topics *topics, struct log_writer *file,
                            const struct topic_entry *entry)
{
    struct topic_receipt fields;
    if (entry->type != TOPIC_ENTRY_RECEIPT || !topic_entry_receipt(entry, &fields))
        return;
    fields.age_ms += stored_ms(topics, entry);
    if (fields.age_ms < RECEIPT_TTL_MS)
        receipts_add(topics, file, &fields, ERROR_OK);
}

bool persist_restore(struct topics *topics, struct span block)
{
    struct reader reader;
    struct topic_entry entry;
    enum error error;
    if (block.bytes < HEAD_BYTES)
        return false;
    reader_init(&reader, block);
    uint64_t term = reader_u64(&reader);
    uint64_t forgotten = reader_u64(&reader);
    struct span entries = span_of(block.data + HEAD_BYTES, block.bytes - HEAD_BYTES);
    if (term > TOPICS_TERM_MAX || forgotten > term || !are_entries_valid(entries))
        return false;
    struct log_writer *log_writer = log_writer_of_file(topics);
    struct persist *persist = &topics->persist;
    persist->term = persist->written_term = term > persist->term ? term : persist->term;
    persist->forgotten = forgotten > persist->forgotten ? forgotten : persist->forgotten;
    topics->term = term > topics->term ? term : topics->term;
    while (log_writer != NULL && topic_entry_next(&entries, &entry, &error)) {
        entry.position = log_writer->replica.have + 1;
        age_ttl(topics, &entry);
        const struct topic_version version = {entry.term, entry.instance, entry.n};
        if (entry.type == TOPIC_ENTRY_AGE && topic_version_compare(&version, &persist->age) > 0)
            persist->age = version;
        if (topic_merge_entry(topics, log_writer, &entry) != ERROR_OK)
            break;
        restore_receipt(topics, log_writer, &entry);
        log_writer->replica.have = log_writer->replica.known_head = entry.position;
    }
    memset(topics->receipts.unpersisted, 0, sizeof topics->receipts.unpersisted);
    if (log_writer != NULL) {
        log_writer->unpersisted = NULL;
        log_writer->file_term = persist->term;
    }
    return true;
}

/* Grant records stay: they are never removed, so an old file cannot resurrect one. On a serving
 * node, so do retention rules, or it would trim the histories before it has received them again. */
static void drop_entries(struct topics *topics, struct log_writer *log_writer)
{
    bool has_rule = false;
    struct topic *topic, *kept = NULL;
    while ((topic = kept == NULL ? log_writer->oldest : kept->newer) != NULL) {
        has_rule = has_rule || topic->type == TOPIC_ENTRY_RULE;
        if (topic->type == TOPIC_ENTRY_GRANT ||
            (topic->type == TOPIC_ENTRY_RULE && topics->sequencers.is_open))
            kept = topic;
        else if (topic->type == TOPIC_ENTRY_MESSAGE || topic->type == TOPIC_ENTRY_FLOOR)
            history_merge_drop(topics, topic);
        else
            topic_merge_retract(topics, topic);
    }
    if (has_rule)
        history_merge_rules_changed(topics);
    if (kept == NULL)
        log_writer->replica.have = log_writer->replica.known_head = 0;
    log_writer->file_term = log_writer->wanted = 0;
    replica_unfollow(&log_writer->replica, &topics->log);
}

/* Rewinds the dead logs whose entries may have been listed under the file, to pull them again. */
static void rewind_dead_logs(struct topics *topics)
{
    struct log_writer *log_writer;
    uint32_t number = 0;
    while ((log_writer = log_writers_next(topics, &number)) != NULL) {
        if (log_writer->is_live || log_writer->instance == topics->persist.writer ||
            (log_writer->elsewhere == 0 && log_writer->file_term == 0))
            continue;
        log_writer->replica.have = log_writer->wanted = 0;
        replica_unfollow(&log_writer->replica, &topics->log);
    }
}

static bool is_own_file_older(const struct topics *topics, uint64_t forgotten)
{
    return topics->persist.writer != 0 && topics->persist.term < forgotten;
}

static bool may_discard(const struct topics *topics)
{
    const struct persist *persist = &topics->persist;
    return !persist->is_unrelated && !(persist->is_confirmed && topics->sequencers.is_open);
}

/* Returns whether the file has entries, but no live member's log has had any of them. */
static bool shares_no_entry(struct topics *topics)
{
    const struct log_writer *file = log_writers_find(topics, topics->persist.writer);
    return file != NULL && file->elsewhere == 0 && !topics->persist.shares_age;
}

bool persist_is_in_doubt(struct topics *topics, uint64_t forgotten)
{
    return may_discard(topics) && is_own_file_older(topics, forgotten) && shares_no_entry(topics);
}

static bool has_starting_peer(const struct topics *topics)
{
    const struct log_writer *log_writer;
    for (uint32_t number = 0; (log_writer = log_writers_next(topics, &number)) != NULL;) {
        if (log_writer->is_live && log_writer->replica.known_head <= 1)
            return true;
    }
    return false;
}

/* A node that started with an empty disk while the cluster was down counts terms of its own, and
 * has none of the file's entries. Unless it has begun the file's age a second time, it looks like a
 * cluster that has restarted and changed every topic. A single joiner assumes the latter. Several
 * nodes, or serving ones, may be the real cluster, and must not lose all its data. */
bool persist_resolve_doubt(struct topics *topics)
{
    const struct sequencers *all = &topics->sequencers;
    struct persist *persist = &topics->persist;
    if (persist->doubted_ns == 0)
        persist->doubted_ns = topics->context->now_ns;
    if (topics->context->now_ns - persist->doubted_ns < DOUBT_MS * MS_NS ||
        !replica_set_are_synced(&topics->replicas))
        return false;
    persist->is_unrelated = all->is_age_reused || all->is_open || has_starting_peer(topics);
    return true;
}

bool persist_discard_if_stale(struct topics *topics, uint64_t forgotten)
{
    struct persist *persist = &topics->persist;
    struct log_writer *log_writer;
    uint64_t entries[4] = {0};
    if (forgotten > persist->forgotten &&
        !persist->is_unrelated) /* else peers would take it from here */
        persist->forgotten = forgotten;
    if (!may_discard(topics))
        return false;
    bool is_own_stale = is_own_file_older(topics, forgotten);
    bool has_discarded = is_own_stale;
    for (uint32_t number = 0; (log_writer = log_writers_next(topics, &number)) != NULL;) {
        bool is_stale = log_writer->instance == persist->writer
                            ? is_own_stale
                            : log_writer->file_term != 0 && log_writer->file_term < forgotten;
        if (!is_stale)
            continue;
        entries[0] += log_writer->count;
        drop_entries(topics, log_writer);
        has_discarded = true;
    }
    if (is_own_stale) {
        persist->writer = 0;
        persist->was_outdated = true;
    }
    if (has_discarded)
        rewind_dead_logs(topics);
    if (has_discarded) /* the cursors of a snapshot may have passed what is now gone */
        topics->snapshot.source = topics->snapshot.covered_era = 0;
    if (is_own_stale || entries[0] > 0) /* a peer's entries are in this node's file by now */
        outbox_notice(topics->context->outbox, NOTICE_TOPICS_OUTDATED, entries, NULL);
    return has_discarded;
}

/* Running members do not pull a joiner's file. They receive its writes only as adopted copies,
 * which have no identity, and would execute a retry on top of them. The receipts that no member has
 * replaced therefore move into this node's log, ahead of those copies. */
static void log_receipts(struct topics *topics, const struct log_writer *file)
{
    const struct receipt *receipt;
    while ((receipt = receipts_first_above(file, 0)) != NULL && receipts_is_restored(receipt) &&
           is_storable(receipt)) {
        uint8_t parts[RECEIPT_PARTS_BYTES_MAX] MEMORY_UNINITIALIZED;
        struct topic_receipt fields = receipts_fields_of(topics, receipt);
        struct topic_entry entry = entry_of_receipt(topics, &fields, parts);
        if (topic_merge_write(topics, &entry) != ERROR_OK)
            return;
        topics->has_logged_parts = true;
        fields.position = entry.position;
        receipts_add(topics, &topics->own, &fields, ERROR_OK); /* removes it from the file's log */
    }
}

void persist_joined(struct topics *topics)
{
    struct log_writer *file = log_writers_find(topics, topics->persist.writer);
    if (topics->persist.writer == 0 || file == NULL)
        return;
    file->died_ns = topics->context->now_ns; /* the sequencers adopt its topics first */
    if (file->receipts.count == 0 || !topics->sequencers.knows_age)
        return;
    log_receipts(topics, file);
    file->died_ns -= SET_ORPHANS_MS * MS_NS; /* no delay, since retries of those writes are due */
}
