/* expiry.c - a node that is not the sequencer keeps checking an overdue value until the removal
 * arrives, so a failover needs no scan. */
#include "mesh/topics/write/expiry.h"

#include "mesh/topics/index/expiry_index.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/store/topic_merge.h"
#include "mesh/topics/write/sequencer.h"

/* Between checks of an overdue value, so a successor removes it within a second. */
#define RECHECK_NS (500 * MS_NS)

/* A timer that is this late indicates a stall. Refreshes may be waiting in the sockets, or another
 * node may have taken over, so expiry pauses for as long again. */
#define STALL_NS (1000 * MS_NS)

/* After this time, another sequencer is assumed not to remove an overdue value by itself. */
#define PATIENCE_NS (2000 * MS_NS)

/* A slice takes about a millisecond: 4,096 checks, or 256 removals. Every node applies every
 * removal, so the members share those 256, and pause after a full slice until a peer has it. That
 * limits a cluster to about 50,000 removals a second. Without the limit, peers fall so far behind
 * that they miss probes. */
enum { SLICE_WORK = 4096, WRITE_WORK = 16, BYTES_PER_WORK = 64 };
#define SLICE_PAUSE_NS (4 * MS_NS)

void expiry_start(struct topics *topics)
{
    /* An overdue value arrives with 1 ms left. */
    expiry_index_await(topics, topics->context->now_ns + MS_NS);
    topics->expiry.resume_ns = topics->context->now_ns;
    expiry_index_schedule(topics);
}

bool expiry_has_caught_up(const struct topics *topics)
{
    const struct expiry *expiry = &topics->expiry;
    return expiry->awaited == 0 || topics->context->now_ns - expiry->progress_ns >= PATIENCE_NS;
}

static bool should_resend(const struct topics *topics, const struct topic *topic)
{
    /* Running members do not pull a joiner's file, and may have forgotten the value's removal. */
    return !topic->log_writer->is_live && topic->expires_ns <= topics->expiry.awaited_ns &&
           topics->context->now_ns >= topics->expiry.progress_ns + RECHECK_NS;
}

/* Removes an overdue value, or postpones its check. Returns the work done. */
static size_t expire_value(struct topics *topics, struct topic *topic)
{
    uint64_t now_ns = topics->context->now_ns;
    size_t write_work = (size_t)WRITE_WORK * topics->sequencers.count;
    bool is_own = sequencer_map_find(topics, topic->path_hash) == topics->own.instance;
    if (is_own && sequencer_expire(topics, topic) == ERROR_OK) {
        count(topics->context, COUNTER_topics_expired);
        return write_work;
    }
    bool is_resent = !is_own && should_resend(topics, topic);
    expiry_index_postpone(topics, topic, now_ns + (is_resent ? PATIENCE_NS : RECHECK_NS));
    if (!is_resent)
        return is_own ? WRITE_WORK : 1;
    (void)topic_merge_write_copy(topics, topic); /* otherwise at the next check */
    return write_work + topic->rest_bytes / BYTES_PER_WORK;
}

/* Returns the time to wait before the next slice. */
static uint64_t run_slice(struct topics *topics)
{
    struct topic *topic;
    size_t work = 0;
    while (work < SLICE_WORK && (topic = expiry_index_next_due(topics)) != NULL)
        work += expire_value(topics, topic);
    if (work < SLICE_WORK || topics->sequencers.count < 2)
        return 0;
    topics->expiry.position = topics->acks.wanted = log_head(&topics->log);
    return SLICE_PAUSE_NS;
}

void expiry_on_timer(struct deadline *due)
{
    struct topics *topics = due->owner;
    struct expiry *expiry = &topics->expiry;
    uint64_t now_ns = topics->context->now_ns;
    /* Never twice in a row, or an overloaded node would expire nothing. */
    expiry->is_paused = !expiry->is_paused && now_ns - expiry->timer.at_ns >= STALL_NS;
    uint64_t wait_ns;
    if (expiry->is_paused)
        wait_ns = STALL_NS;
    else if (topics->is_retired || !sequencer_map_has_min_members(topics))
        wait_ns = RECHECK_NS;
    else if (topics->confirmed < expiry->position)
        wait_ns = SLICE_PAUSE_NS;
    else
        wait_ns = run_slice(topics);
    expiry->resume_ns = now_ns + wait_ns;
    expiry_index_schedule(topics);
}
