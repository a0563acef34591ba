/* grant_store.c - why a suspension ends safely. A confirmed write is on every member that its node
 * considered alive, and those are at least `writes.min_members`. If that is a majority, any such
 * number of members includes one of them. A collection restarts whenever a member is lost or this
 * node is declared dead, so its responses are always newer than the cause of the suspension.
 * Without a majority, the response of a member that has sent a warning serves the same purpose. */
#include "mesh/topics/store/grant_store.h"

#include "mesh/sessions/session_grants.h"
#include "mesh/topics/index/log_writers.h"
#include "proto/grant.h"

/* A record's overhead besides principal and values, as for a topic. */
enum { RECORD_BYTES = 142 };

/* A node that can send a warning considers this one a member, so gossip soon makes that mutual. */
enum { WARNING_MS = 60000 };

/* A node that is lost after its warning may have sent later values, but not yet the revocation. If
 * it stays away for this long, the revocation is probably lost with it, and grants resume. */
enum { WARNER_LOST_MS = 600000 };

static bool record_of(const struct topic *topic, struct stored_grants *record)
{
    if (topic == NULL || topic->type != TOPIC_ENTRY_GRANT)
        return false;
    *record = (struct stored_grants){.principal = topic_tree_path(topic),
                                     .revision = topic->version.instance,
                                     .hash = topic->version.n,
                                     .values = topic_tree_value(topic)};
    return true;
}

bool grant_store_find(const struct topics *topics, struct span principal,
                      struct stored_grants *record)
{
    return record_of(topic_tree_find(&topics->tree, TOPIC_ENTRY_GRANT, principal), record);
}

bool grant_store_next(const struct topics *topics, struct span after, struct stored_grants *record)
{
    const struct topic_tree *tree = &topics->tree;
    return record_of(after.bytes == 0 ? topic_tree_first(tree, TOPIC_ENTRY_GRANT)
                                      : topic_tree_next_after(tree, TOPIC_ENTRY_GRANT, after),
                     record);
}

uint32_t grant_store_count(const struct topics *topics)
{
    return topics->grants.count;
}

struct topic_entry grant_store_entry_of(const struct stored_grants *record)
{
    return (struct topic_entry){.type = TOPIC_ENTRY_GRANT,
                                .term = 1,
                                .instance = record->revision,
                                .n = record->hash,
                                .path = record->principal,
                                .value = record->values};
}

bool grant_store_enforces(const struct topics *topics, const struct topic_entry *entry)
{
    const struct topic *topic = topic_tree_find(&topics->tree, TOPIC_ENTRY_GRANT, entry->path);
    const struct topic_version version = {
        .term = entry->term, .instance = entry->instance, .n = entry->n};
    return topic != NULL && !grant_store_is_suspended(topics) &&
           topic_version_compare(&topic->version, &version) >= 0;
}

uint64_t grant_store_cost(const struct stored_grants *record)
{
    return RECORD_BYTES + record->principal.bytes + record->values.bytes;
}

const char *grant_store_admit(const struct topics *topics, uint32_t added, uint64_t before,
                              uint64_t after)
{
    const struct grant_store *store = &topics->grants;
    if (added > 0 && store->count + added > GRANT_RECORDS_MAX)
        return "the cluster has reached its limit of 2,097,152 grant records; nothing was written";
    if (after > before &&
        store->bytes + (after - before) > topics->context->config->grant_memory_max)
        return "grant memory is full: shrink some records, or raise memory.grants on every node; "
               "nothing was written";
    return NULL;
}

bool grant_store_is_suspended(const struct topics *topics)
{
    return session_grants_are_withheld(topics->sessions);
}

static void update_gauges(struct topics *topics)
{
    struct context *context = topics->context;
    context->counters[COUNTER_grant_records] = topics->grants.count;
    context->counters[COUNTER_grant_bytes] = topics->grants.bytes;
    context->counters[COUNTER_grant_bytes_max] = context->config->grant_memory_max;
    context->counters[COUNTER_grants_suspended] = topics->grants.is_suspended ? 1 : 0;
}

uint64_t grant_store_read(void *topics, struct span principal, value_set_add_fn *add, void *sink)
{
    struct stored_grants record;
    if (!grant_store_find(topics, principal, &record))
        return 0;
    struct grant_cursor cursor = {.rest = record.values};
    while (grant_next(&cursor))
        add(sink, cursor.name, cursor.value);
    return record.revision;
}

void grant_store_init(struct topics *topics)
{
    grant_store_suspend(topics); /* until its first collection */
    update_gauges(topics);
}

void grant_store_withdraw(struct topics *topics, const struct topic *topic)
{
    struct stored_grants record;
    require(record_of(topic, &record));
    topics->grants.count--;
    topics->grants.bytes -= grant_store_cost(&record);
}

void grant_store_merged(struct topics *topics, const struct topic *topic)
{
    struct stored_grants record;
    require(record_of(topic, &record));
    topics->grants.count++;
    topics->grants.bytes += grant_store_cost(&record);
    update_gauges(topics);
    session_grants_changed(topics->sessions, record.principal);
}

static void set_suspended(struct topics *topics, bool is_suspended)
{
    struct grant_store *store = &topics->grants;
    const uint64_t values[4] = {topics->sequencers.count, topics->context->config->min_members};
    if (store->is_suspended == is_suspended)
        return;
    store->is_suspended = is_suspended;
    update_gauges(topics);
    if (is_suspended ? store->count > 0 : store->was_logged)
        outbox_notice(topics->context->outbox,
                      is_suspended ? NOTICE_GRANTS_SUSPENDED : NOTICE_GRANTS_RESUMED, values, NULL);
    store->was_logged = is_suspended && store->count > 0;
    session_grants_suspend(topics->sessions, is_suspended);
}

void grant_store_suspend(struct topics *topics)
{
    if (topics->context->config->min_members > 1)
        set_suspended(topics, true);
}

bool grant_store_warned(struct topics *topics, uint64_t peer)
{
    struct log_writer *sender = log_writers_find(topics, peer);
    grant_store_suspend(topics);
    if (topics->context->config->min_members > 1 || topics->sequencers.state == SEQUENCING_IDLE)
        return false; /* an idle node collects before it admits clients */
    if (sender == NULL) {
        topics->grants.warned_ns = topics->context->now_ns;
        return false;
    }
    sender->has_warned = true;
    if (sender->is_live)
        set_suspended(topics, true);
    return sender->is_live;
}

void grant_store_member_joined(struct topics *topics, struct log_writer *member)
{
    uint64_t warned_ns = topics->grants.warned_ns;
    if (!member->has_joined && warned_ns != 0 &&
        topics->context->now_ns - warned_ns < WARNING_MS * MS_NS)
        member->has_warned = true;
    if (member->has_warned)
        set_suspended(topics, true);
}

static bool is_awaited_warner(const struct topics *topics, const struct log_writer *log_writer)
{
    return log_writer->has_warned &&
           (log_writer->is_live ||
            (log_writer->lost_ns != 0 &&
             topics->context->now_ns - log_writer->lost_ns < WARNER_LOST_MS * MS_NS));
}

bool grant_store_wants_collection(const struct topics *topics)
{
    const struct log_writer *log_writer;
    bool is_warned = false;
    if (!topics->grants.is_suspended)
        return false;
    for (uint32_t number = 0; (log_writer = log_writers_next(topics, &number)) != NULL;) {
        if (log_writer->has_warned && log_writer->is_live)
            return true;
        is_warned |= is_awaited_warner(topics, log_writer);
    }
    return !is_warned;
}

void grant_store_collected(struct topics *topics)
{
    struct log_writer *log_writer;
    uint32_t number = 0, members = 1;
    bool is_warned = false, has_answer = false;
    while ((log_writer = log_writers_next(topics, &number)) != NULL) {
        bool has_answered = log_writer->is_live && log_writer->collect == COLLECT_ANSWERED;
        if (log_writer->replica.have < log_writer->wanted)
            return;
        members += has_answered && log_writer->replica.have > 0;
        is_warned |= is_awaited_warner(topics, log_writer);
        has_answer |= log_writer->has_warned && has_answered;
    }
    if (is_warned && !has_answer)
        return;
    for (number = 0; (log_writer = log_writers_next(topics, &number)) != NULL;)
        log_writer->has_warned &= !log_writer->is_live;
    if (members >= topics->context->config->min_members)
        set_suspended(topics, false);
}
