/* cold_start.c - a lost WAIT_ENDED only lets a member wait until topics.wait has passed. */
#include "mesh/topics/write/cold_start.h"

#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/views.h"
#include "mesh/topics/write/orphans.h"
#include "mesh/topics/write/sequencer_takeover.h"
#include "mesh/topics/write/write_acks.h"
#include "mesh/write_timeouts.h"

bool cold_start_set_awaiting(struct topics *topics, bool awaits_members)
{
    const struct log_view ended = {.op = LOG_VIEW_WAIT_ENDED};
    const struct log_writer *member;
    bool has_ended = topics->sequencers.awaits_members && !awaits_members, does_any_wait = false;
    topics->sequencers.awaits_members = awaits_members;
    for (uint32_t number = 0; (member = log_writers_next(topics, &number)) != nullptr;) {
        does_any_wait = does_any_wait || (member->is_live && member->awaits_members);
        if (has_ended)
            views_send(topics, member, ended, (struct span){});
    }
    return does_any_wait;
}

void cold_start_opened(struct topics *topics)
{
    const struct log_view opened = {.op = LOG_VIEW_WAIT_ENDED, .sees_more = true};
    const struct log_writer *member;
    for (uint32_t number = 0; (member = log_writers_next(topics, &number)) != nullptr;) {
        if (member->awaits_members)
            views_send(topics, member, opened, (struct span){});
    }
}

void cold_start_wait_ended(struct topics *topics, struct log_writer *member, bool is_open)
{
    member->awaits_members = false;
    /* The member has met a node that this one may not know yet, or has begun an age. */
    if (!topics->sequencers.is_open && topics->sequencers.state != SEQUENCING_IDLE &&
        (is_open || !topics->sequencers.knows_age))
        sequencer_takeover_join_again(topics);
}

static bool has_any_member_less(const struct topics *topics, uint64_t position)
{
    const struct log_writer *member;
    for (uint32_t number = 0; (member = log_writers_next(topics, &number)) != nullptr;) {
        if (log_writers_is_serving(member) && member->answered < position)
            return true;
    }
    return false;
}

/* The members have collected a provisional file when they answered this node, and views have their
 * own cut. Any other file has by now only the entries that no member's log has. */
bool cold_start_has_published_file(struct topics *topics)
{
    struct persist *persist = &topics->persist;
    struct log_writer *file = log_writers_find(topics, persist->writer);
    uint64_t now_ns = topics->context->now_ns;
    bool has_entries = file != nullptr && file->count > 0 && file->file_term == 0 &&
                       topics->sequencers.knows_age && !topics->views.is_enabled;
    if (has_entries && persist->publishing_ns == 0) {
        persist->publishing_ns = now_ns;
        file->adopted_ns = file->died_ns = now_ns - SET_ORPHANS_MS * MS_NS; /* no delay */
        orphans_restart_sweep(topics);
    }
    /* A member that is silent for this long is about to be declared dead. */
    if (persist->publishing_ns == 0 ||
        now_ns - persist->publishing_ns >= SET_COLLECT_JOIN_MS * MS_NS)
        return true;
    if (has_entries)
        return false;
    if (persist->published == 0) {
        persist->published = log_head(&topics->log);
        write_acks_query_all(topics);
    }
    return !has_any_member_less(topics, persist->published);
}
