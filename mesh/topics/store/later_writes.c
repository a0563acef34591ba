/* later_writes.c - a write is never dated before the version that it replaces. Only concurrent
 * writes can therefore have their times and their versions in opposite order. */
#include "mesh/topics/store/later_writes.h"

#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/store/topic_merge.h"
#include "mesh/write_timeouts.h"

/* How long after a reunion the other side's entries can take to arrive, unless this node is still
 * collecting them. At other times, a later write with a lower version only shows a wrong clock. */
constexpr uint64_t REUNION_NS = 60000 * MS_NS;

/* A node whose links work learns within this time that it was declared dead. */
constexpr uint64_t DOUBT_NS = 10000 * MS_NS;

/* A date that is further ahead comes from a wrong clock, and displaces nothing. */
constexpr uint64_t AHEAD_MS_MAX = 1000;

static void note_era(struct topics *topics)
{
    uint64_t era = eras_current(topics);
    if (era != topics->later.era && era > eras_of_term(topics->sequencers.founded))
        topics->later.doubt_until_ns = topics->context->now_ns + DOUBT_NS;
    topics->later.era = era;
}

uint64_t later_writes_time_ms(struct topics *topics, const struct topic *topic, uint64_t until_ms)
{
    struct context *context = topics->context;
    if (topics->later.read_ns != context->now_ns) {
        topics->later.read_ns = context->now_ns;
        note_era(topics);
        topics->later.clock_ms = shared_clock_arrival_ms(context);
        topics->later.until_ms = context->now_ns / MS_NS + SET_BEGIN_MS;
    }
    uint64_t latest_ms = topics->later.until_ms, time_ms = topics->later.clock_ms;
    if (until_ms != 0 && until_ms < latest_ms && latest_ms - until_ms < time_ms)
        time_ms -= latest_ms - until_ms;
    uint64_t replaced_ms = later_writes_latest_ms(topic);
    return replaced_ms > time_ms ? replaced_ms : time_ms;
}

void later_writes_note_reunion(struct topics *topics, uint64_t known)
{
    topics->later.reunion_ns = topics->context->now_ns;
    if (known > topics->later.known && known <= log_head(&topics->log))
        topics->later.known = known;
}

static bool is_reuniting(const struct topics *topics)
{
    return topics->later.reunion_ns != 0 &&
           (topics->context->now_ns - topics->later.reunion_ns < REUNION_NS ||
            sequencer_map_is_collecting(topics));
}

void later_writes_note_join(struct topics *topics)
{
    topics->later.joined_until_ns = topics->context->now_ns + REUNION_NS;
}

/* ---- displaced versions ---- */

struct displaced {
    struct list_node link;
    size_t bytes; /* of this allocation */
    struct topic_entry entry;
    struct topic_parts parts;
    uint8_t data[]; /* of their spans */
};

static void move_span(struct span *span, struct writer *writer)
{
    const uint8_t *copy = writer->next;
    writer_span(writer, *span);
    *span = span_of(copy, span->bytes);
}

static void displace(struct topics *topics, const struct topic *topic)
{
    struct topic_parts parts;
    const struct topic_entry entry = topic_merge_entry_anew(topics, topic, &parts);
    size_t bytes =
        entry.path.bytes + entry.value.bytes + parts.headers.bytes + parts.principal.bytes;
    struct displaced *kept =
        memory_new(&topics->context->memory, MEMORY_QUEUES, sizeof *kept + bytes);
    struct writer writer;
    if (kept == nullptr)
        return; /* without memory, the versions decide */
    *kept = (struct displaced){.bytes = sizeof *kept + bytes, .entry = entry, .parts = parts};
    writer_init(&writer, kept->data, bytes);
    move_span(&kept->entry.path, &writer);
    move_span(&kept->entry.value, &writer);
    move_span(&kept->parts.headers, &writer);
    move_span(&kept->parts.principal, &writer);
    list_append(&topics->later.displaced, &kept->link);
}

static struct displaced *first_displaced(const struct topics *topics)
{
    return LIST_ITEM(topics->later.displaced.first, struct displaced, link);
}

static void free_displaced(struct topics *topics, struct displaced *kept)
{
    list_remove(&topics->later.displaced, &kept->link);
    memory_free(&topics->context->memory, MEMORY_QUEUES, kept, kept->bytes);
}

void later_writes_restore(struct topics *topics)
{
    for (struct displaced *kept; (kept = first_displaced(topics)) != nullptr;) {
        const struct topic *topic =
            topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, kept->entry.path);
        if (topic != nullptr && topic->is_dated && topic->written_ms < kept->entry.written_ms &&
            !topics->is_sealed)
            (void)topic_merge_write_anew(topics, topic, &kept->entry, &kept->parts);
        free_displaced(topics, kept);
    }
}

void later_writes_clear(struct topics *topics)
{
    for (struct displaced *kept; (kept = first_displaced(topics)) != nullptr;)
        free_displaced(topics, kept);
}

/* ---- merging ---- */

void later_writes_keep(struct topics *topics, struct log_writer *log_writer,
                       const struct topic_entry *entry)
{
    if (topics->views.is_enabled || topics->is_sealed)
        return;
    struct topic *topic = topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, entry->path);
    const struct topic_version version = {entry->term, entry->instance, entry->n};
    if (topic == nullptr || topic->is_unconfirmed || topic->written_ms <= entry->written_ms ||
        topic_version_compare(&version, &topic->version) <= 0)
        return;
    if (entry->instance == topic->version.instance)
        return; /* one node's writes are not concurrent, even if a copy has a withheld time */
    bool is_own = topic->log_writer == &topics->own;
    if (!is_own || !is_reuniting(topics)) {
        if (topic->is_dated && (is_own || !topic->log_writer->is_live) &&
            topic->written_ms <= shared_clock_ms(topics->context) + AHEAD_MS_MAX)
            displace(topics, topic);
        return;
    }
    if (!topic->is_dated && topic->position <= topics->later.known)
        return;
    if (entry->term > topics->term)
        topics->term = entry->term;
    struct topic_parts parts;
    struct topic_entry later = topic_merge_entry_anew(topics, topic, &parts);
    if (topic_merge_write_anew(topics, topic, &later, &parts) != ERROR_OK)
        return; /* without memory, the versions decide */
    /* The entry's writer may have a still later write, and then does the same. This node must have
     * that answer before it lets a client build on the topic. */
    log_writer->was_apart = topics->later.has_rewritten = true;
}
