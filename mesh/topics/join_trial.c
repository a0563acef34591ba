/* join_trial.c - keeps a joiner from sequencing while its link is slower than the writes. The time
 * to reach a member's head shows that, because the member's answer waits on the link behind all
 * that it has pushed. */
#include "mesh/topics/join_trial.h"

#include "mesh/topics/full_snapshot.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/write/sequencer_takeover.h"

enum {
    BUSY_BYTES_PER_S = 32 * 1024, /* any link that is usable for a cluster carries less */
    PAUSE_MS = 500,
    GROWTH_MS = 50,       /* in that pause, writes that exceed the link by a tenth cause this */
    DELAY_MS_MAX = 2000,  /* a forwarded write must have time to begin */
    ROUND_MS_MAX = 10000, /* then a request may have been lost */
    SAMPLE_MS_MIN = 100,  /* a shorter burst may have come out of a buffer */
    LULL_MS = 5000,       /* a longer pause lowers the rates that the members report (rate.h) */
};

/* The trial advances after every input, so its timer only has to cause one. */
static void wake(struct deadline *due)
{
    (void)due;
}

void join_trial_init(struct topics *topics)
{
    topics->trial.timer = deadline_make(wake, topics);
}

void join_trial_clear(struct topics *topics)
{
    timer_wheel_cancel(topics->context->deadlines, &topics->trial.timer);
}

/* Returns the member's last reported rate, however old it is. A silent member need not be idle:
 * its answers may be waiting behind its writes. */
static uint32_t write_rate_of(const struct log_writer *member)
{
    return member->is_live ? member->replica.write_rate : 0;
}

static void begin_round(struct topics *topics)
{
    struct join_trial *trial = &topics->trial;
    struct log_writer *member;
    trial->correlation = ++topics->log.correlation;
    trial->began_ns = topics->context->now_ns;
    for (uint32_t number = 0; (member = log_writers_next(topics, &number)) != NULL;) {
        bool is_asked = write_rate_of(member) > 0 &&
                        log_request_head(&topics->log, member->instance, trial->correlation, false);
        member->trial_head = is_asked ? UINT64_MAX : 0;
    }
    context_set_timer(topics->context, &trial->timer, ROUND_MS_MAX * MS_NS);
}

void join_trial_head_received(struct topics *topics, struct log_writer *member,
                              uint64_t correlation, uint64_t head)
{
    if (correlation != 0 && correlation == topics->trial.correlation)
        member->trial_head = head;
}

/* Measures the rate at which entries have arrived since the last call. */
static void sample_receive_rate(struct topics *topics)
{
    struct join_trial *trial = &topics->trial;
    uint64_t ms = (topics->context->now_ns - trial->sampled_ns) / MS_NS;
    uint64_t bytes = topics->log.received.total - trial->sampled;
    uint64_t rate = bytes * 1000 / (ms > SAMPLE_MS_MIN ? ms : SAMPLE_MS_MIN);
    if (trial->sampled_ns != 0 && rate > trial->receive_rate_max)
        trial->receive_rate_max = rate;
    trial->sampled_ns = topics->context->now_ns;
    trial->sampled += bytes;
}

/* Returns whether the node has passed. Rounds are also quick during a lull in the writes, so they
 * count only if the link has carried about the members' rate, or once they outlast a lull. */
static bool end_round(struct topics *topics, bool has_reached_heads, uint64_t write_rate)
{
    struct join_trial *trial = &topics->trial;
    uint64_t now_ns = topics->context->now_ns, took_ns = now_ns - trial->began_ns;
    uint64_t snapshots = topics->context->counters[COUNTER_log_snapshots_in];
    bool is_quick = has_reached_heads && took_ns < trial->allowed_ns &&
                    took_ns < DELAY_MS_MAX * MS_NS && snapshots == trial->snapshots;
    sample_receive_rate(topics);
    if (!is_quick || trial->quick_since_ns == 0)
        trial->quick_since_ns = is_quick ? trial->began_ns : 0;
    if (is_quick && (trial->receive_rate_max >= write_rate - write_rate / 10 ||
                     now_ns - trial->quick_since_ns >= LULL_MS * MS_NS))
        return true;
    trial->correlation = 0;
    trial->snapshots = snapshots;
    trial->allowed_ns =
        has_reached_heads ? took_ns + context_stretch_ns(topics->context, GROWTH_MS) : 0;
    context_set_timer(topics->context, &trial->timer, PAUSE_MS * MS_NS);
    return false;
}

/* Returns whether a snapshot is bringing the entries that are in no live member's log. The first
 * collection would pull them too, but by then writes wait for this node. Among starting nodes, one
 * with a file must not stay away, because the others would begin without that file. */
static bool preload_orphans(struct topics *topics)
{
    const struct log_writer *member;
    if (topics->trial.has_preloaded)
        return topics->snapshot.correlation != 0;
    for (uint32_t number = 0; (member = log_writers_next(topics, &number)) != NULL;) {
        bool is_starting = member->replica.known_head <= 1;
        if (member->is_live && member->replica.has_orphans &&
            (topics->persist.term == 0 || !is_starting)) {
            full_snapshot_begin(topics, member->instance); /* unless one is running */
            topics->trial.has_preloaded = topics->snapshot.correlation != 0;
        }
    }
    return topics->trial.has_preloaded;
}

/* Continues the trial. Returns true once the node has passed it. */
static bool run_trial(struct topics *topics)
{
    const struct log_writer *member;
    uint64_t write_rate = 0;
    bool has_reached_heads = true, is_due = !timer_wheel_is_set(&topics->trial.timer);
    for (uint32_t number = 0; (member = log_writers_next(topics, &number)) != NULL;) {
        write_rate += write_rate_of(member);
        has_reached_heads &= !member->is_live || member->replica.have >= member->trial_head;
    }
    if (write_rate < BUSY_BYTES_PER_S)
        return true;
    if (topics->trial.correlation != 0)
        return (has_reached_heads || is_due) && end_round(topics, has_reached_heads, write_rate);
    if (is_due)
        begin_round(topics);
    return false;
}

void join_trial_advance(struct topics *topics)
{
    if (context_has_stepped_out(topics->context))
        return; /* without members, it would seem to have all logs */
    if (topics->has_joined && topics->trial.sampled_ns == 0)
        sample_receive_rate(topics); /* the first sample covers the initial transfer */
    if (!topics->has_joined || !replica_set_are_synced(&topics->replicas) ||
        preload_orphans(topics) || !run_trial(topics))
        return;
    join_trial_clear(topics);
    sequencer_takeover_start_serving(topics);
}
