/* collect_requests.c - decides which members a collection polls, and when. The correlation of a
 * request is the number of its round. */
#include "mesh/topics/write/collect_requests.h"

#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/store/topic_quota.h"
#include "mesh/topics/write/collector.h"
#include "mesh/write_timeouts.h"
#include "proto/kind.h"

enum {
    /* The first may be among the lost members. More would outlast the writes that are waiting. */
    COLLECTORS_MAX = 2,
    /* A collector handles a frame from every member, and then waits for the silent ones. */
    PATIENCE_FACTOR = 3,
};

static bool ask_member(struct topics *topics, const struct log_writer *member)
{
    const struct sequencers *all = &topics->sequencers;
    struct topic_limits own = topic_quota_own(topics);
    struct log_collect fields = {.stream = LOG_TOPICS,
                                 .head = log_head(&topics->log),
                                 .bytes_max = own.bytes,
                                 .entries_max = own.count,
                                 .forgotten = topics->persist.forgotten,
                                 .reads = TOPIC_ENTRY_TYPES - 1,
                                 .term = all->is_open ? 0 : topics->persist.term};
    struct outgoing message = {.kind = KIND_LOG_COLLECT,
                               .correlation = all->epoch,
                               .schema = &log_collect_schema,
                               .fields = &fields};
    log_flush(&topics->log); /* so that it learns that this node serves */
    return log_send(&topics->log, member->instance, &message);
}

static void ask_if_due(struct topics *topics, struct log_writer *member)
{
    if (member->is_live && member->collect != COLLECT_ANSWERED &&
        retry_is_due(&member->asked, topics->context) && ask_member(topics, member)) {
        retry_sent(&member->asked, topics->context, SET_COLLECT_RETRY_MS);
        member->asked_epoch = topics->sequencers.epoch;
    }
}

/* Only the direct exchange carries what a start, a provisional file or suspended grants need. */
static bool may_delegate(const struct topics *topics)
{
    return collector_is_used(topics) && topics->sequencers.is_open &&
           topics->persist.is_confirmed && !topics->grants.is_suspended;
}

static bool can_collect(const struct topics *topics, const struct log_writer *member)
{
    return member != NULL && log_writers_is_serving(member) && !member->is_retired &&
           log_can_respond(&topics->log, member->instance);
}

/* Returns the lowest instance that has not been silent, so that most nodes choose the same. */
static struct log_writer *choose_collector(struct topics *topics)
{
    struct log_writer *member, *best = &topics->own;
    for (uint32_t number = 0; (member = log_writers_next(topics, &number)) != NULL;) {
        if (member->instance < best->instance && member->instance > topics->requests.last_silent &&
            can_collect(topics, member))
            best = member;
    }
    return best;
}

/* Keeps a request outstanding at a collector. Returns false if this node must ask for itself. */
static bool delegate(struct topics *topics)
{
    struct collect_requests *requests = &topics->requests;
    struct context *context = topics->context;
    if (can_collect(topics, log_writers_find(topics, requests->collector))) {
        if (context->now_ns - requests->delegated_ns <
            PATIENCE_FACTOR * collector_patience_ns(topics))
            return true;
        count(context, COUNTER_topic_collectors_silent);
        requests->last_silent = requests->collector;
        requests->silent_count++;
    }
    requests->collector = 0;
    if (!may_delegate(topics) || requests->silent_count >= COLLECTORS_MAX)
        return false;
    const struct log_writer *collector = choose_collector(topics);
    if (collector == &topics->own ||
        !collector_send(topics, collector, topics->sequencers.epoch,
                        (struct log_gather){.op = LOG_GATHER_REQUEST}, (struct span){0}))
        return false;
    requests->collector = collector->instance;
    requests->delegated_ns = context->now_ns;
    return true;
}

void collect_requests_begin(struct topics *topics, uint32_t delay_ms)
{
    struct collect_requests *requests = &topics->requests;
    struct context *context = topics->context;
    topics->sequencers.epoch++;
    if (topics->sequencers.count > context->config->direct_collect_max)
        delay_ms += context->peers * SET_BATCH_MS; /* members tend to be lost together */
    if (requests->phase != ASKING_BATCHING)
        requests->batched_ns = context->now_ns + delay_ms * MS_NS;
    requests->phase = ASKING_BATCHING;
    collect_requests_send(topics);
}

void collect_requests_send(struct topics *topics)
{
    struct collect_requests *requests = &topics->requests;
    struct context *context = topics->context;
    struct sequencers *all = &topics->sequencers;
    struct log_writer *member;
    if (requests->phase != ASKING_DIRECT && context->now_ns >= requests->batched_ns) {
        requests->phase = delegate(topics) ? ASKING_DELEGATED : ASKING_DIRECT;
        collect_requests_note_progress(topics); /* no member has been asked so far */
    }
    for (uint32_t number = 0;
         requests->phase == ASKING_DIRECT && (member = log_writers_next(topics, &number)) != NULL;)
        ask_if_due(topics, member);
    uint64_t again_ns = context->now_ns + retry_pause_ns(context, SET_COLLECT_RETRY_MS, 0);
    uint64_t next_ns = context->now_ns < all->half_ns ? all->half_ns : all->ends_ns;
    if (requests->phase == ASKING_BATCHING)
        next_ns = requests->batched_ns;
    timer_wheel_set(context->deadlines, &all->deadline, again_ns < next_ns ? again_ns : next_ns);
}

void collect_requests_repeat(struct topics *topics, struct log_writer *member)
{
    retry_reset(&member->asked);
    if (sequencer_map_is_collecting(topics) && topics->requests.phase == ASKING_DIRECT)
        ask_if_due(topics, member);
}

bool collect_requests_take_result(struct topics *topics, struct log_writer *collector,
                                  uint64_t correlation)
{
    struct collect_requests *requests = &topics->requests;
    if (collector->instance == requests->collector)
        requests->collector = 0;
    if (correlation != topics->sequencers.epoch)
        return false;
    requests->phase = ASKING_DIRECT;
    collect_requests_note_progress(topics);
    return true;
}

void collect_requests_note_progress(struct topics *topics)
{
    struct sequencers *all = &topics->sequencers;
    struct context *context = topics->context;
    uint64_t until_ns = context->now_ns + context_stretch_ns(context, SET_COLLECT_HALF_MS);
    if (until_ns <= all->half_ns)
        return;
    all->ends_ns += until_ns - all->half_ns;
    all->half_ns = until_ns;
}
