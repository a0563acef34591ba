/* orphans.c - adoption. Nobody follows a dead node's log, so a joiner would never receive the
 * entries that are only there. A live node's entries stay in its log until a write supersedes them,
 * so a join causes no copying.
 *
 * The path's sequencer adopts an entry at once. It may lack the entry if its collection timed out,
 * so any node adopts what remains after SET_ORPHANS_MS without progress. Concurrent copies are
 * identical.
 *
 * A copy keeps its version. If the writer was not dead after all, its later writes have higher
 * versions and win. Under a new term the copy would supersede them and resurrect removed topics. */
#include "mesh/topics/write/orphans.h"

#include "mesh/topics/index/history.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/index/topic_owners.h"
#include "mesh/topics/index/views.h"
#include "mesh/topics/store/references.h"
#include "mesh/topics/store/topic_merge.h"
#include "mesh/topics/write/sequencer.h"
#include "mesh/topics/write/write_acks.h"
#include "mesh/write_timeouts.h"

/* Limits of a slice, which takes about a millisecond. The next slice comes a tick later, so 100,000
 * small topics are copied within a second. */
enum { SLICE_TOPICS = 2048, SLICE_WRITES = 256, SLICE_BYTES = 128 * 1024 };

/* Adoption goes on without a member that is silent for this long, before others take it over. */
enum { ANSWER_MS = 2000 };
static_assert(ANSWER_MS < (int)SET_ORPHANS_MS, "the other nodes see progress");

void orphans_init(struct topics *topics)
{
    topics->orphans.adoption.timer = deadline_make(orphans_on_timer, topics);
    topics->orphans.owners.timer = deadline_make(orphans_on_timer, topics);
}

void orphans_clear(struct topics *topics)
{
    timer_wheel_cancel(topics->context->deadlines, &topics->orphans.adoption.timer);
    timer_wheel_cancel(topics->context->deadlines, &topics->orphans.owners.timer);
}

static void next_slice(struct topics *topics, struct sweep *sweep)
{
    timer_wheel_set(topics->context->deadlines, &sweep->timer, topics->context->now_ns);
}

static void start_sweep(struct topics *topics, struct sweep *sweep)
{
    sweep->is_running = true;
    sweep->is_repeated = false;
    sweep->path_bytes = 0;
    sweep->type = 0;
    next_slice(topics, sweep);
}

void orphans_restart_sweep(struct topics *topics)
{
    start_sweep(topics, &topics->orphans.adoption);
    if (topics->orphans.owners.is_running || topics->owners_by_id.count > 0)
        start_sweep(topics, &topics->orphans.owners);
}

void orphans_review_owners(struct topics *topics)
{
    if (topics->orphans.owners.is_running)
        topics->orphans.owners.is_repeated = true;
    else
        start_sweep(topics, &topics->orphans.owners);
}

void orphans_answer_received(struct topics *topics, uint64_t peer, uint64_t position)
{
    struct log_writer *member = log_writers_find(topics, peer);
    if (member == NULL || position <= member->answered)
        return;
    if (member->answered < topics->orphans.copied[0] && topics->orphans.adoption.is_running)
        next_slice(topics, &topics->orphans.adoption);
    member->answered = position;
}

/* The entries of a provisional file stay in its log, so that they can still be discarded. */
static bool is_adoptable(const struct log_writer *log_writer)
{
    return !log_writer->is_live && log_writer->file_term == 0;
}

void orphans_sweep_if_needed(struct topics *topics)
{
    const struct log_writer *log_writer;
    uint32_t number = 0;
    bool has_orphans = false;
    while ((log_writer = log_writers_next(topics, &number)) != NULL)
        has_orphans = has_orphans || (is_adoptable(log_writer) && log_writer->count > 0);
    if (has_orphans && !topics->orphans.adoption.is_running)
        start_sweep(topics, &topics->orphans.adoption);
}

bool orphans_may_be_large(const struct topics *topics)
{
    enum { FEW_BYTES_MAX = 256 * 1024 }; /* a second at 2 Mbit/s */
    const struct log_writer *log_writer;
    if (topics->quota.bytes + topics->histories.bytes <= FEW_BYTES_MAX)
        return false;
    for (uint32_t number = 0; (log_writer = log_writers_next(topics, &number)) != NULL;) {
        if (!log_writer->is_live && log_writer->count > 0)
            return true;
    }
    return false;
}

/* Copies the entry into this node's own log. A peer that lacks the target of a reference needs a
 * snapshot, so a pass uses references only once it has turned out to be large. */
static enum error adopt_entry(struct topics *topics, const struct topic *topic)
{
    uint8_t parts[TOPIC_PARTS_BYTES_MAX] MEMORY_UNINITIALIZED;
    struct topic_entry reference;
    count(topics->context, COUNTER_topics_adopted);
    if ((!topics->orphans.uses_references && topic->rest_bytes < SLICE_BYTES) ||
        !references_make(topics, topic, parts, &reference))
        return topic_merge_write_copy(topics, topic);
    topics->has_logged_parts = true;
    views_prepare_use(topics, topic);
    return topic_merge_write(topics, &reference);
}

/* Adopts or removes the entry if that is this node's task. Returns whether it tried. */
static bool take_over_or_remove(struct topics *topics, struct topic *topic, bool adopts,
                                enum error *error)
{
    const struct log_writer *log_writer = topic->log_writer;
    if (log_writer == NULL)
        return false; /* a history head; its messages are entries of their own */
    if (log_writer->file_term != 0 && !topics->sequencers.is_open)
        return false;
    bool is_orphan = adopts && is_adoptable(log_writer);
    bool is_abandoned = is_orphan && topics->sequencers.state != SEQUENCING_IDLE &&
                        log_writers_is_abandoned(topics, log_writer);
    bool is_owner_gone = topic_owners_of(topic) != NULL && topic_owners_of(topic)->is_gone;
    if (!is_orphan && !is_owner_gone)
        return false;
    uint64_t hash =
        topic->type == TOPIC_ENTRY_MESSAGE ? topic->history->head->path_hash : topic->path_hash;
    bool is_ours = sequencer_map_find(topics, hash) == topics->own.instance &&
                   !sequencer_map_must_wait(topics, hash);
    if (!is_ours && !is_abandoned)
        return false;
    *error = is_ours && is_owner_gone && topic_tree_has_value(topic)
                 ? sequencer_expire(topics, topic)
                 : adopt_entry(topics, topic);
    return true;
}

/* Returns whether the topic's owner is a local session that may no longer remove it. */
static bool has_unauthorized_owner(const struct topics *topics, const struct topic *topic)
{
    const struct topic_owner *owner = topic_owners_of(topic);
    const struct session *session =
        owner == NULL ? NULL : sessions_find(topics->sessions, owner->session);
    return session != NULL &&
           !sessions_is_permitted(topics->sessions, session, PERMISSION_MODIFY_TOPIC,
                                  topic_tree_path(topic));
}

static void cursor_set(struct sweep *sweep, const struct topic *topic)
{
    struct span path = topic_tree_path(topic);
    memcpy(sweep->path, path.data, path.bytes);
    sweep->path_bytes = (uint16_t)path.bytes;
    sweep->type = topic->type;
    sweep->version = topic->version;
}

static struct topic *entry_after_cursor(struct topics *topics, const struct sweep *sweep)
{
    struct span path = span_of(sweep->path, sweep->path_bytes);
    return sweep->type == TOPIC_ENTRY_MESSAGE
               ? topic_tree_next_after_message(&topics->tree, path, &sweep->version)
               : topic_tree_next_after(&topics->tree, sweep->type, path);
}

/* Queries the members after each SLICE_BYTES, and adoption stays within two of them. Otherwise
 * the copies would fill the links and overflow the ring, and new writes would wait behind them. */
static void count_copied(struct topics *topics, size_t bytes)
{
    struct orphans *all = &topics->orphans;
    all->copied_bytes += bytes;
    if (all->copied_bytes < SLICE_BYTES)
        return;
    all->copied[0] = all->copied_bytes < 2 * SLICE_BYTES ? all->copied[1] : log_head(&topics->log);
    all->copied[1] = topics->acks.wanted = log_head(&topics->log);
    all->copied_bytes = 0;
    all->uses_references = true;
    all->asked_ns = topics->context->now_ns;
    write_acks_query_all(topics);
}

/* Returns whether adoption must wait for a member's answer, and then sets its timer. */
static bool await_members(struct topics *topics)
{
    struct orphans *all = &topics->orphans;
    const struct log_writer *member;
    uint64_t until_ns = all->asked_ns + ANSWER_MS * MS_NS;
    for (uint32_t number = 0; (member = log_writers_next(topics, &number)) != NULL;) {
        if (log_writers_is_serving(member) && member->answered < all->copied[0] &&
            topics->context->now_ns < until_ns) {
            timer_wheel_set(topics->context->deadlines, &all->adoption.timer, until_ns);
            return true;
        }
    }
    return false;
}

void orphans_on_timer(struct deadline *due)
{
    struct topics *topics = due->owner;
    struct sweep *sweep = CONTAINER_OF(due, struct sweep, timer);
    bool adopts = sweep == &topics->orphans.adoption;
    if (!sweep->is_running || sequencer_map_is_collecting(topics) || views_is_changing(topics))
        return; /* the sweep restarts when the collection ends, and when a view serves */
    if (!sequencer_map_has_min_members(topics)) { /* the owners may be on the other side */
        context_set_timer(topics->context, due, SET_ORPHANS_MS * MS_NS);
        return;
    }
    if (adopts && await_members(topics))
        return;
    struct topic *topic = entry_after_cursor(topics, sweep);
    uint64_t before = topics->log.written.total;
    uint32_t writes = 0;
    enum error error = ERROR_OK;
    for (uint32_t i = 0; i < SLICE_TOPICS && topic != NULL; i++) {
        if (writes >= SLICE_WRITES || topics->log.written.total - before >= SLICE_BYTES ||
            views_is_changing(topics))
            break;
        struct topic *next = topic_tree_next(&topics->tree, topic);
        bool is_disowned = !adopts && has_unauthorized_owner(topics, topic);
        if (is_disowned)
            sequencer_clear_owner(topics, topic);
        if (is_disowned || take_over_or_remove(topics, topic, adopts, &error))
            writes++;
        if (error != ERROR_OK)
            break;
        cursor_set(sweep, topic);
        topic = next;
    }
    if (adopts)
        count_copied(topics, topics->log.written.total - before);
    if (topic != NULL) {
        next_slice(topics, sweep); /* without memory, the same topic is tried again */
        return;
    }
    sweep->is_running = false;
    topics->orphans.uses_references &= !adopts;
    log_writers_prune(topics);
    if (sweep->is_repeated)
        start_sweep(topics, sweep);
}
