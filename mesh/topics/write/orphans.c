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
#include "mesh/topics/store/topic_merge.h"
#include "mesh/topics/write/sequencer.h"
#include "mesh/write_timeouts.h"

/* Limits of a slice, which takes about a millisecond. The next slice comes a tick later, so 100,000
 * small topics are copied within a second. */
enum { SLICE_TOPICS = 2048, SLICE_WRITES = 256, SLICE_BYTES = 128 * 1024 };

static void next_slice(struct topics *topics)
{
    struct context *context = topics->context;
    timer_wheel_set(context->deadlines, &topics->sequencers.sweep, context->now_ns);
}

void orphans_restart_sweep(struct topics *topics)
{
    topics->sequencers.is_sweeping = true;
    topics->sequencers.sweeps_again = false;
    topics->sequencers.swept_bytes = 0;
    topics->sequencers.swept_type = 0;
    next_slice(topics);
}

void orphans_request_sweep(struct topics *topics)
{
    if (topics->sequencers.is_sweeping)
        topics->sequencers.sweeps_again = true;
    else
        orphans_restart_sweep(topics);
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
    if (has_orphans && !topics->sequencers.is_sweeping)
        orphans_restart_sweep(topics);
}

/* Copies the entry into this node's own log. */
static enum error adopt_entry(struct topics *topics, const struct topic *topic)
{
    count(topics->context, COUNTER_topics_adopted);
    return topic_merge_write_copy(topics, topic);
}

/* Adopts or removes the entry if that is this node's task. Returns whether it tried. */
static bool take_over_or_remove(struct topics *topics, struct topic *topic, enum error *error)
{
    const struct log_writer *log_writer = topic->log_writer;
    if (log_writer == NULL)
        return false; /* a history head; its messages are entries of their own */
    if (log_writer->file_term != 0 && !topics->sequencers.is_open)
        return false;
    bool is_orphan = is_adoptable(log_writer);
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

static void cursor_set(struct topics *topics, const struct topic *topic)
{
    struct sequencers *all = &topics->sequencers;
    struct span path = topic_tree_path(topic);
    memcpy(all->swept, path.data, path.bytes);
    all->swept_bytes = (uint16_t)path.bytes;
    all->swept_type = topic->type;
    all->swept_version = topic->version;
}

static struct topic *entry_after_cursor(struct topics *topics)
{
    const struct sequencers *all = &topics->sequencers;
    struct span path = span_of(all->swept, all->swept_bytes);
    return all->swept_type == TOPIC_ENTRY_MESSAGE
               ? topic_tree_next_after_message(&topics->tree, path, &all->swept_version)
               : topic_tree_next_after(&topics->tree, all->swept_type, path);
}

/* Asks for a confirmation after each SLICE_BYTES, and the sweep stays within two of them. Otherwise
 * the copies would fill the links and overflow the ring, and new writes would wait behind them. */
static void count_copied(struct topics *topics, size_t bytes)
{
    struct sequencers *all = &topics->sequencers;
    all->copied_bytes += bytes;
    if (all->copied_bytes < SLICE_BYTES)
        return;
    all->copied[0] = all->copied_bytes < 2 * SLICE_BYTES ? all->copied[1] : log_head(&topics->log);
    all->copied[1] = topics->acks.wanted = log_head(&topics->log);
    all->copied_bytes = 0;
}

void orphans_on_timer(struct deadline *due)
{
    struct topics *topics = due->owner;
    struct sequencers *all = &topics->sequencers;
    if (!all->is_sweeping || sequencer_map_is_collecting(topics) || views_is_changing(topics))
        return; /* the sweep restarts when the collection ends, and when a view serves */
    if (!sequencer_map_has_min_members(topics)) { /* the owners may be on the other side */
        context_set_timer(topics->context, &all->sweep, SET_ORPHANS_MS * MS_NS);
        return;
    }
    if (topics->confirmed < all->copied[0]) {
        context_set_timer(topics->context, &all->sweep, MS_NS);
        return;
    }
    struct topic *topic = entry_after_cursor(topics);
    uint64_t before = topics->log.written.total;
    uint32_t writes = 0;
    enum error error = ERROR_OK;
    for (uint32_t i = 0; i < SLICE_TOPICS && topic != NULL; i++) {
        if (writes >= SLICE_WRITES || topics->log.written.total - before >= SLICE_BYTES ||
            views_is_changing(topics))
            break;
        struct topic *next = topic_tree_next(&topics->tree, topic);
        bool is_disowned = has_unauthorized_owner(topics, topic);
        if (is_disowned)
            sequencer_clear_owner(topics, topic);
        if (is_disowned || take_over_or_remove(topics, topic, &error))
            writes++;
        if (error != ERROR_OK)
            break;
        cursor_set(topics, topic);
        topic = next;
    }
    count_copied(topics, topics->log.written.total - before);
    if (topic != NULL) {
        next_slice(topics); /* without memory the same topic is tried again at the next tick */
        return;
    }
    all->is_sweeping = false;
    log_writers_prune(topics);
    if (all->sweeps_again)
        orphans_restart_sweep(topics);
}
