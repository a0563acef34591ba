/* topic_merge.c - last-writer-wins merge.
 *
 * (M1) A topic's version never decreases. At the same version, a value supersedes a removal.
 * (M2) Every entry except a history head is in the list of exactly one log writer, ordered by
 *      position, and that writer's log contains it. Superseded entries are in no list, so a
 *      snapshot of a log omits them.
 * (M3) `topic_count`, `hash` and `quota.bytes` are sums over the current topics.
 * (M4) Tombstones are listed in order of local arrival. */
#include "mesh/topics/store/topic_merge.h"

#include "mesh/replication/replica_set.h"
#include "mesh/topics/delivery/delivery.h"
#include "mesh/topics/delivery/topic_append.h"
#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/expiry_index.h"
#include "mesh/topics/index/history.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/index/topic_owners.h"
#include "mesh/topics/index/views.h"
#include "mesh/topics/store/amendments.h"
#include "mesh/topics/store/grant_store.h"
#include "mesh/topics/store/history_merge.h"
#include "mesh/topics/store/references.h"
#include "mesh/topics/store/topic_quota.h"
#include "proto/delta.h"

#define TOMBSTONE_TTL_NS (UINT64_C(3600000000000) * TOMBSTONE_TTL_HOURS)
#define TOMBSTONE_TTL_MIN_NS (UINT64_C(1000000000) * TOMBSTONE_TTL_MIN_S)

static uint8_t *rest_new(struct topics *topics, const struct topic_entry *entry)
{
    uint8_t *copy =
        memory_new(&topics->context->memory, MEMORY_TOPICS, topic_entry_stored_bytes(entry));
    if (copy != NULL)
        topic_entry_store(entry, copy);
    return copy;
}

static void rest_free(struct topics *topics, uint8_t *rest, size_t bytes)
{
    memory_free(&topics->context->memory, MEMORY_TOPICS, rest, bytes);
}

static uint64_t hash_of(const struct topic *topic)
{
    uint64_t hash = topic_weight(topic->path_hash, topic->version.term);
    return topic_weight(topic_weight(hash, topic->version.instance), topic->version.n);
}

static void list_leave(struct topic *topic)
{
    struct log_writer *log_writer = topic->log_writer;
    if (log_writer == NULL)
        return;
    *(topic->older == NULL ? &log_writer->oldest : &topic->older->newer) = topic->newer;
    *(topic->newer == NULL ? &log_writer->newest : &topic->newer->older) = topic->older;
    if (log_writer->next_chunk == topic)
        log_writer->next_chunk = topic->newer;
    if (log_writer->unpersisted == topic)
        log_writer->unpersisted = topic->newer;
    log_writer->count--;
    topic->log_writer = NULL;
}

/* Returns the writer's last entry at or before that position, or NULL. Entries arrive in position
 * order, except those that a snapshot brought early. */
static struct topic *list_last_until(const struct log_writer *log_writer, uint64_t position)
{
    struct topic *topic = log_writer->newest;
    while (topic != NULL && topic->position > position)
        topic = topic->older;
    return topic;
}

/* Returns whether the writer already has another entry at that position. The first one wins: with
 * both listed, peers could not pull by position and would reject this node's chunks. */
static bool is_taken(const struct log_writer *log_writer, const struct topic *topic,
                     uint64_t position)
{
    const struct topic *there = list_last_until(log_writer, position);
    return there != NULL && there != topic && there->position == position;
}

static bool is_persisted(const struct topic *topic)
{
    const struct topic *unpersisted = topic->log_writer->unpersisted;
    return unpersisted == NULL || topic->position < unpersisted->position;
}

static void list_enter(struct topic *topic, struct log_writer *log_writer)
{
    struct topic *after = list_last_until(log_writer, topic->position);
    topic->log_writer = log_writer;
    topic->older = after;
    topic->newer = after == NULL ? log_writer->oldest : after->newer;
    *(topic->older == NULL ? &log_writer->oldest : &topic->older->newer) = topic;
    *(topic->newer == NULL ? &log_writer->newest : &topic->newer->older) = topic;
    if (log_writer->unpersisted == NULL || (topic->newer != NULL && is_persisted(topic)))
        log_writer->unpersisted = topic;
    log_writer->count++;
    log_writers_note_insertion(log_writer, topic->position);
}

/* Removes the entry's current state from all counters and lists. */
static void unlist_entry(struct topics *topics, struct topic *topic)
{
    if (topic_tree_has_value(topic)) {
        topics->topic_count--;
        topics->hash -= hash_of(topic);
        topic_owners_release(topics, topic->owner);
        topic->owner = NULL;
        if (topic->expires_ns != 0)
            expiry_index_remove(topics, topic);
    } else if (topic->type == TOPIC_ENTRY_REMOVED && topic->log_writer != NULL) {
        list_remove(&topics->tombstones, &topic->tombstone);
    } else if (topic->type == TOPIC_ENTRY_GRANT) {
        grant_store_withdraw(topics, topic);
    }
    topic_quota_charge(topics, topic, -1);
    list_leave(topic);
}

static void withdraw_entry(struct topics *topics, struct topic *topic)
{
    unlist_entry(topics, topic);
    rest_free(topics, topic->rest, topic_append_block_bytes(topic));
    topic->rest = NULL;
    topic->rest_bytes = 0;
}

/* In the tree, stubs and amendments are messages with a mark. */
static bool is_message(const struct topic_entry *entry)
{
    return entry->type == TOPIC_ENTRY_MESSAGE || entry->type == TOPIC_ENTRY_STUB ||
           entry->type == TOPIC_ENTRY_AMENDMENT;
}

/* A version without a time keeps that of its predecessor, so that its successors are no earlier. */
static void note_time(struct topic *topic, const struct topic_entry *entry)
{
    if (entry->written_ms != 0)
        topic->written_ms = entry->written_ms & TOPIC_TIME_MAX;
    topic->is_dated = entry->is_dated;
    topic->is_unconfirmed = entry->is_unconfirmed;
    if (topic_tree_has_value(topic))
        topic->withheld_ms = 0;
}

static void install_entry(struct topics *topics, struct topic *topic, struct log_writer *log_writer,
                          const struct topic_entry *entry, struct topic_owner *owner, bool existed)
{
    bool exists = entry->type == TOPIC_ENTRY_SET;
    if (exists && !existed) {
        topic->append = NULL;
        topic->backoff = (struct delta_backoff){0};
        topic->expires_ns = 0;
    }
    if (exists && topic->append != NULL) {
        topic->append->base_n = entry->n;
        topic->append->capacity = topic->rest_bytes;
    }
    topic->type = is_message(entry) ? (uint8_t)TOPIC_ENTRY_MESSAGE : entry->type;
    topic->version =
        (struct topic_version){.term = entry->term, .instance = entry->instance, .n = entry->n};
    topic->position = entry->position;
    note_time(topic, entry);
    if (exists && (!existed || topic->policy != entry->policy))
        topic_tree_rekey(&topics->tree, topic);
    topic->value_type = entry->value_type;
    if (exists) /* a removal is delivered under the topic's last policy */
        topic->policy = entry->policy;
    topic->value_at = (uint16_t)(topic_entry_stored_bytes(entry) - entry->value.bytes);
    topic_quota_charge(topics, topic, 1);
    list_enter(topic, log_writer);
    if (exists) {
        topics->topic_count++;
        topics->hash += hash_of(topic);
        topic->owner = owner;
        topic->is_emitted = entry->is_emitted;
        if (entry->ttl_ms != 0)
            expiry_index_add(topics, topic, entry->ttl_ms);
    } else if (topic->type == TOPIC_ENTRY_REMOVED) {
        topic->removed_ns = topics->context->now_ns;
        list_append(&topics->tombstones, &topic->tombstone);
    }
}

uint64_t topic_merge_new_term(struct topics *topics)
{
    return ++topics->term;
}

void topic_merge_next_version(struct topics *topics, const struct topic *topic,
                              struct topic_entry *entry)
{
    entry->instance = topics->own.instance;
    if (topic != NULL && views_is_inherited(topics, topic)) {
        /* Clients identify a message by its version, so histories do not share a term. */
        entry->term = is_message(entry) ? topic_merge_new_term(topics)
                                        : eras_first_term(eras_current(topics));
        entry->n = 1;
        return;
    }
    bool is_same_term = topic != NULL && topic->version.instance == topics->own.instance;
    uint64_t before = is_same_term ? topic->version.n : 0;
    entry->term = is_same_term ? topic->version.term : topic_merge_new_term(topics);
    entry->n = before + 1;
}

/* Returns whether the entry follows the version directly. */
static bool is_successor(const struct topic_version *before, const struct topic_entry *entry)
{
    return before->term == entry->term && before->instance == entry->instance &&
           before->n + 1 == entry->n;
}

/* Records that this writer's entry at that position is listed under another writer, see (A3). */
static void note_elsewhere(struct log_writer *log_writer, uint64_t position)
{
    if (log_writer->elsewhere < position)
        log_writer->elsewhere = position;
}

/* Handles an entry that is already known from another log. It moves from a dead writer to a live
 * one. If it could move between any two dead logs, a node that pulls one before the move and one
 * after it would miss the entry. With views, a snapshot covers all logs together, and the entry
 * also leaves a file for a dead node's log. There, the cut shows that its receipts are complete. */
static void move_to_log(const struct topics *topics, struct topic *topic,
                        struct log_writer *log_writer, const struct topic_entry *entry)
{
    if (topic->log_writer == log_writer)
        return;
    bool leaves_file = topics->views.is_enabled && log_writers_is_file(topics, topic->log_writer) &&
                       !log_writers_is_file(topics, log_writer);
    if (topic->log_writer->is_live || !(log_writer->is_live || leaves_file) ||
        is_taken(log_writer, topic, entry->position)) {
        note_elsewhere(log_writer, entry->position);
        return;
    }
    if (log_writer != &topics->own && !log_writers_is_abandoned(topics, topic->log_writer))
        topic->log_writer->adopted_ns = topics->context->now_ns;
    bool was_persisted = is_persisted(topic);
    struct topic *unpersisted = log_writer->unpersisted;
    note_elsewhere(topic->log_writer, topic->position);
    list_leave(topic);
    topic->position = entry->position;
    list_enter(topic, log_writer);
    if (was_persisted)
        log_writer->unpersisted = unpersisted;
}

/* Merges another copy of a current entry, which may be erased. Of two deadlines, the later one
 * holds: the other may come from a file and a wrong wall clock. */
static enum error merge_copy(struct topics *topics, struct topic *topic,
                             struct log_writer *log_writer, const struct topic_entry *entry)
{
    uint64_t left_ms = expiry_index_left_ms(topics, topic);
    if (entry->ttl_ms > left_ms && topic_tree_has_value(topic)) {
        if (left_ms != 0)
            expiry_index_remove(topics, topic);
        if (!expiry_index_reserve(topics))
            return ERROR_LIMIT_REACHED;
        expiry_index_add(topics, topic, entry->ttl_ms);
    }
    move_to_log(topics, topic, log_writer, entry);
    if (entry->type == TOPIC_ENTRY_STUB && entry->is_erased)
        amendments_erase_copy(topics, topic);
    return ERROR_OK;
}

static bool is_history_entry(const struct topic_entry *entry)
{
    return is_message(entry) || entry->type == TOPIC_ENTRY_FLOOR;
}

/* Allocates all that the change needs, before anything is changed. */
static enum error allocate_entry(struct topics *topics, const struct topic_entry *entry,
                                 const struct topic_version *version, struct topic **topic,
                                 uint8_t **rest, struct topic_owner **owner)
{
    bool is_new = *topic == NULL;
    *rest = NULL;
    *owner = NULL;
    if ((is_new && topics->tree.count >= TREE_ENTRIES_MAX) ||
        (entry->ttl_ms != 0 && !expiry_index_reserve(topics)))
        return ERROR_LIMIT_REACHED;
    if (!session_id_is_none(entry->creator)) {
        *owner = topic_owners_get(topics, entry->creator);
        if (*owner == NULL)
            return ERROR_LIMIT_REACHED;
        (*owner)->topics++; /* counted now, so that releasing another topic does not free it */
    }
    if (entry->rest.bytes > 0)
        *rest = rest_new(topics, entry);
    if (is_new && (*rest != NULL || entry->rest.bytes == 0))
        *topic = is_message(entry) ? topic_tree_add_message(&topics->tree, entry->path, version)
                                   : topic_tree_add(&topics->tree, entry->type, entry->path);
    if (*topic != NULL && (*rest != NULL || entry->rest.bytes == 0))
        return ERROR_OK;
    rest_free(topics, *rest, topic_entry_stored_bytes(entry));
    topic_owners_release(topics, *owner);
    return ERROR_LIMIT_REACHED;
}

/* Returns whether the piece follows the version directly. The first of a term names its base. */
static bool is_next_piece(const struct topic_version *before, const struct topic_entry *entry)
{
    struct topic_parts parts MEMORY_UNINITIALIZED;
    if (entry->n > 1)
        return is_successor(before, entry);
    return schema_decode(&topic_parts_schema, entry->parts, &parts) == ERROR_OK &&
           parts.amends_term == before->term && parts.amends_instance == before->instance &&
           parts.amends_n == before->n;
}

/* Returns whether the piece continues the topic's value. One from a snapshot may overlap it. */
static bool is_continued_by(const struct topic *topic, const struct topic_entry *entry)
{
    if (!topic_tree_has_value(topic) || entry->from + entry->value.bytes > TOPIC_VALUE_BYTES_MAX)
        return false;
    size_t bytes = topic_tree_value(topic).bytes;
    if (entry->base_n == 0)
        return is_next_piece(&topic->version, entry) && bytes == entry->from;
    return topic->version.term == entry->term && topic->version.instance == entry->instance &&
           topic->version.n >= entry->base_n && bytes >= entry->from &&
           bytes <= entry->from + entry->value.bytes;
}

/* Merges a piece, whose base value precedes it in the same log. If the base is absent, a later
 * version from another log has superseded it, and therefore the piece too. The exception is an
 * expiry, which supersedes only the base: ERROR_NO_SUCH_TOPIC then asks for the whole value. So it
 * does for a piece from a snapshot, and for the first of a term, whose base may be in any log. */
static enum error merge_piece(struct topics *topics, struct log_writer *log_writer,
                              const struct topic_entry *entry, struct topic *topic)
{
    const struct topic_version version = {entry->term, entry->instance, entry->n};
    if (references_is_to_message(entry) &&
        history_merge_is_superseded(topics, entry->path, &version))
        return ERROR_OK;
    if (topic != NULL && topic->type == TOPIC_ENTRY_REMOVED && topic->version.term == entry->term &&
        topic->version.instance == entry->instance)
        return ERROR_NO_SUCH_TOPIC;
    if (topic == NULL || !is_continued_by(topic, entry)) {
        if (entry->base_n != 0 || entry->n == 1)
            return ERROR_NO_SUCH_TOPIC;
        count(topics->context, COUNTER_log_rejected);
        return ERROR_OK;
    }
    struct span added = entry->value;
    size_t known_bytes = topic_tree_value(topic).bytes - entry->from;
    if (known_bytes > 0)
        added = span_of(added.data + known_bytes, added.bytes - known_bytes);
    if (entry->n == 1 && topic->append != NULL)
        topic_append_flush(topics, topic);
    if (!topic_append_add(topics, topic, added))
        return ERROR_LIMIT_REACHED;
    topics->hash -= hash_of(topic);
    topic_quota_charge_piece(topics, topic, added.bytes);
    list_leave(topic);
    topic->version = version;
    topic->is_emitted = false;
    topic->position = entry->position;
    note_time(topic, entry);
    list_enter(topic, log_writer);
    topics->hash += hash_of(topic);
    if (entry->n > 1) {
        topic_append_deliver(topics, topic);
    } else {
        struct topic_delta delta = delivery_delta_from(topic);
        topic->append->base_n = 1;
        topic_append_deliver_replaced(topics, topic, true, &delta);
    }
    return ERROR_OK;
}

static void merged_rule(struct topics *topics, struct topic *topic)
{
    topic->arrived_s = (uint32_t)(topics->context->now_ns / UINT64_C(1000000000));
    history_merge_rules_changed(topics);
}

/* Replaces a large value, and frees it only after it has served as the base of a delta. */
static void replace_large_value(struct topics *topics, struct topic *topic,
                                struct log_writer *log_writer, const struct topic_entry *entry,
                                struct topic_owner *owner, uint8_t *rest)
{
    struct topic_delta delta = delivery_delta_from(topic);
    bool is_resync = !is_successor(&topic->version, entry);
    uint8_t *block = topic->rest;
    size_t block_bytes = topic_append_block_bytes(topic);
    unlist_entry(topics, topic);
    topic->rest = rest;
    topic->rest_bytes = (uint32_t)topic_entry_stored_bytes(entry);
    install_entry(topics, topic, log_writer, entry, owner, true);
    delivery_fanout_value(topics, topic, is_resync, &delta);
    rest_free(topics, block, block_bytes);
}

static void note_other_age(struct topics *topics, const struct log_writer *log_writer,
                           const struct topic *local, const struct topic_version *version)
{
    eras_compare_age(topics, local, version->term);
    if (log_writer->is_live && topic_version_compare(version, &topics->persist.age) == 0)
        topics->persist.shares_age = true;
}

/* Orders an entry and a topic by their versions. For equal ones, see sequencer_expire. */
static int compare_entry(const struct topic_entry *entry, const struct topic *topic)
{
    const struct topic_version version = {entry->term, entry->instance, entry->n};
    int order = topic_version_compare(&version, &topic->version);
    if (order != 0)
        return order;
    if (entry->type == TOPIC_ENTRY_REMOVED)
        return topic_tree_has_value(topic) ? -1 : 0;
    return topic->type == TOPIC_ENTRY_REMOVED ? 1 : 0;
}

static void note_relay(const struct topics *topics, struct log_writer *log_writer,
                       const struct topic_entry *entry)
{
    if (entry->instance != log_writer->instance && entry->type == TOPIC_ENTRY_SET &&
        log_writer->is_live)
        log_writer->relayed_ns = topics->context->now_ns;
}

/* Decodes the options of the EMIT that stored the value, also if it was appended to since. */
static bool read_emit_parts(const struct topic *topic, struct topic_parts *parts)
{
    return topic_tree_has_value(topic) && topic->rest != NULL &&
           topic_entry_stored_parts(span_of(topic->rest, topic->rest_bytes), topic->value_at,
                                    parts) &&
           parts->is_emitted;
}

/* Returns whether a returning member wrote the entry, and this node has written the topic since it
 * declared that member dead. With views, such an entry was never acknowledged. */
static bool is_rival(const struct topics *topics, const struct log_writer *log_writer,
                     const struct topic_entry *entry, const struct topic *topic)
{
    return topics->is_catching_up && !topics->views.is_enabled && topic != NULL &&
           entry->instance == log_writer->instance && log_writer->lost_era != 0 &&
           topic->log_writer == &topics->own && topic->version.instance == topics->own.instance &&
           topic->position > log_writer->lost_head;
}

bool topic_merge_is_outdated(const struct topic *topic, const struct topic_set *set)
{
    struct topic_parts last;
    return set->is_emitted && set->mode == TOPIC_SET_UPDATE &&
           (!read_emit_parts(topic, &last) || !topic->is_emitted || last.published_ms == 0 ||
            last.published_ms >= set->published_ms);
}

static void report_discarded(struct topics *topics, struct log_writer *log_writer, struct span path)
{
    const struct span texts[3] = {path};
    count(topics->context, COUNTER_writes_discarded);
    if (log_writer->conflict_ns != log_writer->died_ns)
        outbox_notice(topics->context->outbox, NOTICE_WRITES_DISCARDED, NULL, texts);
    log_writer->conflict_ns = log_writer->died_ns;
}

/* Skips a superseded entry, and reports it if it is a rival's write, or its removal of a retained
 * value, which then comes back on the rival's side. */
static enum error discard_entry(struct topics *topics, struct log_writer *log_writer,
                                const struct topic_entry *entry, const struct topic *topic)
{
    bool is_write = entry->type == TOPIC_ENTRY_SET || entry->type == TOPIC_ENTRY_PIECE;
    bool is_clear =
        entry->type == TOPIC_ENTRY_REMOVED && topic_tree_has_value(topic) && topic->is_emitted;
    if ((is_write || is_clear) && is_rival(topics, log_writer, entry, topic))
        report_discarded(topics, log_writer, entry->path);
    return ERROR_OK;
}

/* Returns whether a superseding entry was written without knowledge of this node's retained value.
 * A node that starts during a partition has never lost the other side's members, nor they it, so
 * is_rival holds on neither side. Values from before the loss of a member are exempt, because that
 * member may have passed them on to the entry's writer. */
static bool reverts_retained(const struct topics *topics, const struct log_writer *log_writer,
                             const struct topic_entry *entry, const struct topic *topic)
{
    bool precedes_contact =
        !log_writer->has_joined || log_writer->is_new || entry->position <= log_writer->apart_head;
    return precedes_contact && log_writer != &topics->own && !topics->views.is_enabled &&
           topic->log_writer == &topics->own && topic->version.instance == topics->own.instance &&
           topic->position > topics->lost_head;
}

static struct topic *find_target(struct topics *topics, const struct topic_entry *entry,
                                 const struct topic_version *version)
{
    bool is_piece = entry->type == TOPIC_ENTRY_PIECE;
    if (is_message(entry) || references_is_to_message(entry))
        return topic_tree_find_message(&topics->tree, entry->path, version);
    return topic_tree_find(&topics->tree, is_piece ? TOPIC_ENTRY_SET : entry->type, entry->path);
}

enum error topic_merge_entry(struct topics *topics, struct log_writer *log_writer,
                             const struct topic_entry *entry)
{
    struct topic_version version = {
        .term = entry->term, .instance = entry->instance, .n = entry->n};
    struct topic_owner *owner;
    uint8_t *rest;
    if (entry->type == TOPIC_ENTRY_SERVING || entry->type == TOPIC_ENTRY_RECEIPT)
        return ERROR_OK;
    if (topics->on_merge != NULL)
        topics->on_merge(topics->on_merge_state, entry);
    if (entry->term > topics->term)
        topics->term = entry->term;
    struct topic *topic = find_target(topics, entry, &version);
    int order = topic == NULL ? 1 : compare_entry(entry, topic);
    if (entry->type == TOPIC_ENTRY_AGE && order != 0 && topic != NULL)
        note_other_age(topics, log_writer, topic, &version);
    if (order == 0 && topic->log_writer != NULL)
        return merge_copy(topics, topic, log_writer, entry);
    if (order <= 0)
        return discard_entry(topics, log_writer, entry, topic);
    if (is_taken(log_writer, topic, entry->position)) {
        count(topics->context, COUNTER_log_rejected);
        return ERROR_OK; /* the rest of its log is still merged */
    }
    if (entry->type == TOPIC_ENTRY_PIECE)
        return merge_piece(topics, log_writer, entry, topic);
    note_relay(topics, log_writer, entry);
    if (topic_tree_has_value(topic) && topic->append != NULL)
        topic_append_flush(topics, topic);
    enum history_verdict verdict =
        is_history_entry(entry) ? history_merge_prepare(topics, entry) : HISTORY_READY;
    if (verdict != HISTORY_READY)
        return verdict == HISTORY_SUPERSEDED ? ERROR_OK : ERROR_LIMIT_REACHED;
    enum error error = allocate_entry(topics, entry, &version, &topic, &rest, &owner);
    if (error != ERROR_OK)
        return error;
    bool existed = topic->log_writer != NULL && topic_tree_has_value(topic);
    if (existed && topic->is_emitted && reverts_retained(topics, log_writer, entry, topic))
        report_discarded(topics, log_writer, entry->path);
    if (existed && entry->type == TOPIC_ENTRY_SET && topic->rest_bytes >= DELTA_VALUE_BYTES_MIN) {
        replace_large_value(topics, topic, log_writer, entry, owner, rest);
        return ERROR_OK;
    }
    bool is_resync = existed ? !is_successor(&topic->version, entry) : entry->n != 1;
    if (existed && entry->type == TOPIC_ENTRY_REMOVED)
        topic_owners_note_removal(topics, topic);
    if (history_at(topic) != NULL)
        history_merge_end(topics, topic, entry);
    else if (topic->log_writer != NULL)
        withdraw_entry(topics, topic);
    if (existed && entry->type != TOPIC_ENTRY_SET)
        topic_append_end(topics, topic);
    topic->rest = rest;
    topic->rest_bytes = (uint32_t)topic_entry_stored_bytes(entry);
    install_entry(topics, topic, log_writer, entry, owner, existed);
    if (topic_tree_has_value(topic))
        delivery_fanout_value(topics, topic, is_resync, NULL);
    else if (existed)
        delivery_fanout_removed(topics, topic);
    else if (is_history_entry(entry))
        history_merge_commit(topics, topic, entry->type);
    else if (entry->type == TOPIC_ENTRY_RULE)
        merged_rule(topics, topic);
    else if (entry->type == TOPIC_ENTRY_GRANT)
        grant_store_merged(topics, topic);
    return ERROR_OK;
}

static uint8_t entry_type_of(const struct topic *topic)
{
    if (topic->type != TOPIC_ENTRY_MESSAGE)
        return topic->type;
    if ((topic->marks & (HISTORY_STUB | HISTORY_ERASED)) != 0)
        return TOPIC_ENTRY_STUB;
    return (topic->marks & HISTORY_AMENDMENT) != 0 ? TOPIC_ENTRY_AMENDMENT : TOPIC_ENTRY_MESSAGE;
}

static struct topic_entry stored_entry(const struct topic *topic)
{
    return (struct topic_entry){.type = entry_type_of(topic),
                                .position = topic->position,
                                .term = topic->version.term,
                                .instance = topic->version.instance,
                                .n = topic->version.n,
                                .path = topic_tree_path(topic),
                                .rest = span_of(topic->rest, topic->rest_bytes)};
}

/* Returns a value's entry with other parts than it has stored. */
static struct topic_entry entry_with_parts(const struct topic *topic, struct span parts)
{
    struct topic_entry entry = stored_entry(topic);
    entry.rest = (struct span){0};
    entry.value_type = topic->value_type;
    entry.policy = topic->policy;
    if (topic->owner != NULL)
        entry.creator = topic->owner->session;
    entry.parts = parts;
    entry.value = topic_tree_value(topic);
    return entry;
}

struct topic_entry topic_merge_entry_of(const struct topic *topic)
{
    struct topic_parts stored;
    return read_emit_parts(topic, &stored) ? entry_with_parts(topic, (struct span){0})
                                           : stored_entry(topic);
}

struct topic_entry topic_merge_entry_with_ttl(const struct topics *topics,
                                              const struct topic *topic,
                                              uint8_t parts[TOPIC_MERGE_TTL_BYTES])
{
    struct topic_parts stored, fields = {0};
    bool was_emitted = read_emit_parts(topic, &stored);
    bool is_dated = topic->is_dated && topic_tree_has_value(topic);
    if (!was_emitted && !expiry_index_has(topic) && !is_dated)
        return stored_entry(topic);
    if (was_emitted && topic->is_emitted)
        fields = (struct topic_parts){.is_emitted = true,
                                      .delivery = stored.delivery,
                                      .headers = stored.headers,
                                      .principal = stored.principal};
    fields.published_ms = is_dated ? topic->written_ms : 0;
    fields.is_unknown = topic->is_unconfirmed;
    if (expiry_index_has(topic)) {
        fields.at_ms = topics->context->wall_ms;
        fields.ttl_ms = expiry_index_left_ms(topics, topic);
    }
    struct writer writer;
    writer_init(&writer, parts, TOPIC_MERGE_TTL_BYTES);
    schema_encode(&topic_parts_schema, &fields, &writer);
    require(!writer.is_bad);
    return entry_with_parts(topic, span_of(parts, TOPIC_MERGE_TTL_BYTES - writer.left));
}

void topic_merge_drop(struct topics *topics, struct topic *topic)
{
    withdraw_entry(topics, topic);
    if (topic_tree_has_value(topic))
        topic_append_end(topics, topic);
    topic_tree_remove(&topics->tree, topic);
}

void topic_merge_retract(struct topics *topics, struct topic *topic)
{
    const struct topic_version version = topic->version;
    if (!topic_tree_has_value(topic)) {
        topic_merge_drop(topics, topic);
        return;
    }
    topic_merge_end_value(topics, topic, &version);
    topic_tree_remove(&topics->tree, topic);
}

void topic_merge_end_value(struct topics *topics, struct topic *topic,
                           const struct topic_version *version)
{
    bool existed = topic_tree_has_value(topic);
    withdraw_entry(topics, topic);
    if (existed)
        topic_append_end(topics, topic);
    topic->type = TREE_HISTORY;
    topic->version = *version;
    if (existed)
        delivery_fanout_removed(topics, topic);
}

/* Returns whether the oldest tombstone has expired. Recent tombstones may be as many, and take
 * about as much memory, as the topics that the limits allow. */
static bool is_expired(const struct topics *topics, const struct topic *oldest)
{
    const struct mesh_config *config = topics->context->config;
    uint64_t age_ns = topics->context->now_ns - oldest->removed_ns;
    uint64_t used = topics->context->memory.used[MEMORY_TOPICS];
    if (topics->tombstones.count <= TOMBSTONES_MAX)
        return age_ns > TOMBSTONE_TTL_NS;
    return age_ns > TOMBSTONE_TTL_MIN_NS || topics->tombstones.count > config->topics_max ||
           used > topics->quota.bytes + topics->grants.bytes + config->topic_memory_max;
}

void topic_merge_expire_tombstones(struct topics *topics)
{
    while (topics->tombstones.first != NULL) {
        struct topic *oldest = CONTAINER_OF(topics->tombstones.first, struct topic, tombstone);
        if (!is_expired(topics, oldest))
            return;
        if (oldest->version.term > topics->persist.forgotten)
            log_writers_forget_removal(topics, oldest->version.term);
        topic_merge_drop(topics, oldest);
    }
}

void topic_merge_clear(struct topics *topics)
{
    struct topic *topic;
    while ((topic = topic_tree_next(&topics->tree, NULL)) != NULL)
        topic_merge_drop(topics, topic);
    topic_tree_clear(&topics->tree);
}

static uint32_t log_writer_check(const struct log_writer *log_writer)
{
    uint32_t count = 0;
    const struct topic *topic = log_writer->oldest;
    for (; topic != NULL; topic = topic->newer) {
        require(topic->log_writer == log_writer);
        require(topic->newer == NULL ? log_writer->newest == topic
                                     : topic->newer->position > topic->position);
        count++;
    }
    require(count == log_writer->count);
    return count;
}

void topic_merge_check(const struct topics *topics)
{
    uint32_t there = 0;
    uint32_t removed = 0, expiring = 0;
    uint64_t hash = 0;
    uint64_t bytes = 0;
    const struct topic *topic = NULL;
    topic_tree_check(&topics->tree);
    while ((topic = topic_tree_next(&topics->tree, topic)) != NULL) {
        bool is_history = topic->type == TREE_HISTORY;
        require(is_history == (topic->log_writer == NULL) && topic->version.term <= topics->term);
        removed += topic->type == TOPIC_ENTRY_REMOVED ? 1 : 0;
        there += topic_tree_has_value(topic) ? 1 : 0;
        hash += topic_tree_has_value(topic) ? hash_of(topic) : 0;
        expiring += expiry_index_has(topic) ? 1 : 0;
        bytes += topic_quota_cost(topic);
    }
    require(there == topics->topic_count && hash == topics->hash &&
            removed == topics->tombstones.count);
    require(bytes == topics->quota.bytes && expiring == topics->expiry.count);
    uint32_t listed = log_writer_check(&topics->own);
    const struct replica *replica;
    uint32_t number = 0;
    while ((replica = replica_set_next(&topics->replicas, &number)) != NULL)
        listed += log_writer_check((const struct log_writer *)replica);
    require(listed + topics->histories.count == topics->tree.count);
}

enum error topic_merge_write(struct topics *topics, struct topic_entry *entry)
{
    struct log *log = &topics->log;
    entry->position = log_head(log) + 1;
    size_t bytes = topic_entry_measure(entry);
    uint8_t *encoded = arena_new(&topics->context->scratch, bytes);
    if (encoded == NULL)
        return ERROR_LIMIT_REACHED;
    struct writer writer;
    struct topic_entry merged;
    enum error error;
    struct span run = span_of(encoded, bytes);
    writer_init(&writer, encoded, bytes);
    topic_entry_encode(entry, &writer);
    require(!writer.is_bad && topic_entry_next(&run, &merged, &error));
    if (!merged.is_dated)
        merged.written_ms = entry->written_ms;
    merged.is_unconfirmed = false; /* its sequencer withholds its time instead */
    error = topic_merge_entry(topics, &topics->own, &merged);
    if (error != ERROR_OK)
        return error;
    log_append(log, span_of(encoded, bytes));
    if (is_history_entry(entry) || references_is_to_message(&merged))
        topics->acks.wanted = log_head(log); /* its local delivery waits for a peer */
    return ERROR_OK;
}

enum error topic_merge_write_parts(struct topics *topics, struct topic_entry *entry,
                                   const struct topic_parts *parts)
{
    uint8_t bytes[TOPIC_PARTS_BYTES_MAX] MEMORY_UNINITIALIZED;
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    schema_encode(&topic_parts_schema, parts, &writer);
    require(!writer.is_bad);
    entry->parts = span_of(bytes, sizeof bytes - writer.left);
    enum error error = topic_merge_write(topics, entry);
    entry->parts = (struct span){0}; /* they end with this frame */
    return error;
}

static enum error write_again(struct topics *topics, const struct topic *topic, bool is_renewed)
{
    uint8_t parts[TOPIC_MERGE_TTL_BYTES] MEMORY_UNINITIALIZED;
    bool has_ttl = expiry_index_has(topic) ||
                   (topic_tree_has_value(topic) && (topic->is_emitted || topic->is_dated));
    struct topic_entry entry =
        has_ttl ? topic_merge_entry_with_ttl(topics, topic, parts) : topic_merge_entry_of(topic);
    topics->has_logged_parts = topics->has_logged_parts || has_ttl;
    views_prepare_use(topics, topic);
    if (is_renewed)
        topic_merge_next_version(topics, topic, &entry);
    return topic_merge_write(topics, &entry);
}

enum error topic_merge_write_copy(struct topics *topics, const struct topic *topic)
{
    return write_again(topics, topic, false);
}

enum error topic_merge_reaffirm(struct topics *topics, const struct topic *topic)
{
    return write_again(topics, topic, views_is_inherited(topics, topic));
}

enum error topic_merge_write_removal(struct topics *topics, const struct topic *topic,
                                     uint64_t time_ms, bool is_dated)
{
    struct topic_entry entry = {
        .type = TOPIC_ENTRY_REMOVED, .path = topic_tree_path(topic), .written_ms = time_ms};
    topic_merge_next_version(topics, NULL, &entry); /* a new term: see persist.forgotten */
    if (is_dated) /* without a time, it still yields to any later write */
        entry.n = time_ms > TOPIC_REMOVAL_MS_MIN ? time_ms : TOPIC_REMOVAL_MS_MIN;
    return topic_merge_write(topics, &entry);
}

struct topic_entry topic_merge_entry_anew(const struct topics *topics, const struct topic *topic,
                                          struct topic_parts *parts)
{
    struct topic_parts stored;
    struct topic_entry entry = {.type = TOPIC_ENTRY_REMOVED, .path = topic_tree_path(topic)};
    *parts = (struct topic_parts){};
    if (topic_tree_has_value(topic)) {
        if (topic->is_emitted && read_emit_parts(topic, &stored))
            *parts = (struct topic_parts){.is_emitted = true,
                                          .delivery = stored.delivery,
                                          .headers = stored.headers,
                                          .principal = stored.principal,
                                          .is_retry = true}; /* no message accompanies it */
        parts->ttl_ms = expiry_index_left_ms(topics, topic);
        entry = entry_with_parts(topic, (struct span){});
    }
    parts->published_ms = entry.written_ms = topic->written_ms;
    return entry;
}

enum error topic_merge_write_anew(struct topics *topics, const struct topic *topic,
                                  struct topic_entry *entry, const struct topic_parts *parts)
{
    count(topics->context, COUNTER_writes_restored);
    if (entry->type == TOPIC_ENTRY_REMOVED)
        return topic_merge_write_removal(topics, topic, entry->written_ms, true);
    topic_merge_next_version(topics, NULL, entry);
    topics->has_logged_parts = true;
    return topic_merge_write_parts(topics, entry, parts);
}
