/* collector.c - gathers the members' log heads for all nodes that collect at the same time. Rounds
 * run one at a time, and each member has one poll outstanding.
 *
 * (R1) A request is served by a round that begins after its arrival. Every answer in its result is
 *      thus later than the start of the requester's collection, as a direct one would be.
 * (R2) A requester gets heads only if every member that has answered counts it as a sequencer. Any
 *      other member may still be writing to the requester's paths. */
#include "mesh/topics/write/collector.h"

#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/receipts.h"
#include "mesh/write_timeouts.h"
#include "proto/kind.h"

static deadline_fn advance_round;

void collector_init(struct topics *topics)
{
    topics->collector.timer = deadline_make(advance_round, topics);
}

void collector_clear(struct topics *topics)
{
    timer_wheel_cancel(topics->context->deadlines, &topics->collector.timer);
}

bool collector_is_used(const struct topics *topics)
{
    return topics->sequencers.count > topics->context->config->direct_collect_max;
}

bool collector_send(struct topics *topics, const struct log_writer *peer, uint64_t correlation,
                    struct log_gather fields, struct span heads)
{
    const struct outgoing message = {.kind = KIND_LOG_GATHER,
                                     .correlation = correlation,
                                     .schema = &log_gather_schema,
                                     .fields = &fields,
                                     .body = heads};
    return log_send(&topics->log, peer->instance, &message);
}

/* A node that is starting, or whose files are provisional, has more to exchange than heads. */
static bool is_established(const struct topics *topics)
{
    return topics->sequencers.is_open && topics->persist.is_confirmed;
}

struct span collector_encode_heads(struct topics *topics)
{
    struct log_head *heads;
    struct span body = {0};
    uint32_t count = is_established(topics) ? log_writers_lasting_heads(topics, &heads) : 0;
    if (count > 0)
        (void)replica_set_heads_encode(&topics->log, heads, count, &body);
    return body;
}

static struct log_gather describe_node(const struct topics *topics)
{
    return (struct log_gather){.op = LOG_GATHER_HEADS,
                               .horizon_ms = receipts_complete_ms(topics),
                               .forgotten = topics->persist.forgotten};
}

static void merge_answer(struct topics *topics, struct log_writer *member,
                         const struct log_gather *fields, struct span heads)
{
    struct collector *collector = &topics->collector;
    struct log_head head;
    enum error error;
    member->gather.poll = heads.bytes > 0 ? POLL_ANSWERED : POLL_OMITTED;
    collector->answers += heads.bytes > 0;
    while (replica_set_heads_next(&heads, &head, &error)) {
        if (log_writers_is_needless(topics, &head))
            continue;
        struct log_writer *log_writer = log_writers_learn(topics, &head);
        if (log_writer == NULL) {
            member->gather.poll = POLL_OMITTED; /* the result would lack one of its logs */
            continue;
        }
        struct gather_peer *log = &log_writer->gather;
        log->endorsements += head.is_member;
        if (head.have > log->highest || (head.have == log->highest && log_writer == member)) {
            log->highest = head.have;
            log->holder = member->instance;
        }
    }
    if (member->gather.poll != POLL_ANSWERED)
        return;
    if (fields->horizon_ms > collector->result.horizon_ms)
        collector->result.horizon_ms = fields->horizon_ms;
    if (fields->forgotten > collector->result.forgotten)
        collector->result.forgotten = fields->forgotten;
}

/* Every requester asks an omitted member itself, which would slow a slow one further. */
uint64_t collector_patience_ns(const struct topics *topics)
{
    return retry_pause_ns(topics->context, SET_POLL_MS, 1);
}

/* Ends the round when all polled members have answered, or when answers have stopped arriving. */
static void await_answers(struct topics *topics)
{
    struct collector *collector = &topics->collector;
    context_set_timer(topics->context, &collector->timer,
                      collector->awaited == 0 ? 0 : collector_patience_ns(topics));
}

static void poll_if_due(struct topics *topics, struct log_writer *member)
{
    const struct log_gather poll = {.op = LOG_GATHER_POLL};
    if (retry_is_due(&member->gather.retry, topics->context) &&
        collector_send(topics, member, topics->collector.round, poll, (struct span){0}))
        retry_sent(&member->gather.retry, topics->context, SET_POLL_MS);
}

void collector_member_lost(struct topics *topics, struct log_writer *member)
{
    if (!topics->collector.is_polling || member->gather.poll != POLL_AWAITED)
        return;
    member->gather.poll = POLL_OMITTED;
    if (--topics->collector.awaited == 0)
        await_answers(topics);
}

static void begin_round(struct topics *topics)
{
    struct collector *collector = &topics->collector;
    struct log_writer *member;
    collector->round++;
    collector->is_polling = true;
    collector->awaited = collector->answers = 0;
    collector->result = (struct log_gather){.op = LOG_GATHER_RESULT};
    for (uint32_t number = 0; (member = log_writers_next(topics, &number)) != NULL;) {
        struct gather_peer *peer = &member->gather;
        *peer = (struct gather_peer){.served = peer->requested, .retry = peer->retry};
        if (!member->is_live || !log_can_respond(&topics->log, member->instance))
            continue;
        poll_if_due(topics, member);
        peer->poll = POLL_AWAITED;
        collector->awaited++;
    }
    const struct log_gather own = describe_node(topics);
    topics->own.gather = (struct gather_peer){0};
    merge_answer(topics, &topics->own, &own, collector_encode_heads(topics));
    await_answers(topics);
}

static struct span encode_result(struct topics *topics)
{
    struct span body = {0};
    uint32_t capacity = topics->replicas.slots.count + 1, count = 0, number = 0;
    struct log_head *heads = arena_new(&topics->context->scratch, capacity * sizeof *heads);
    for (const struct log_writer *at = &topics->own; at != NULL && heads != NULL;
         at = log_writers_next(topics, &number)) {
        if (at->gather.highest > 0)
            heads[count++] = (struct log_head){.writer = at->instance,
                                               .have = at->gather.highest,
                                               .holder = at->gather.holder,
                                               .begun = at->view.begun,
                                               .is_file = log_writers_is_file(topics, at),
                                               .is_member = at->gather.poll == POLL_ANSWERED};
    }
    if (count > 0 && count <= HEADS_MAX)
        (void)replica_set_heads_encode(&topics->log, heads, count, &body);
    return body;
}

/* The members learn of a loss at different times, so the first request waits for the others. */
static void schedule_round(struct topics *topics)
{
    struct context *context = topics->context;
    if (!timer_wheel_is_set(&topics->collector.timer))
        context_set_timer(context, &topics->collector.timer, context->peers * MS_NS * SET_BATCH_MS);
}

static void end_round(struct topics *topics)
{
    struct collector *collector = &topics->collector;
    const struct log_writer *member;
    struct span heads = encode_result(topics);
    collector->is_polling = false;
    for (uint32_t number = 0; (member = log_writers_next(topics, &number)) != NULL;) {
        bool is_endorsed = member->gather.endorsements == collector->answers; /* (R2) */
        if (member->gather.served != 0)
            (void)collector_send(topics, member, member->gather.served, collector->result,
                                 is_endorsed ? heads : (struct span){0});
        if (member->gather.requested != 0)
            schedule_round(topics);
    }
}

static void advance_round(struct deadline *due)
{
    struct topics *topics = due->owner;
    if (topics->collector.is_polling)
        end_round(topics);
    else
        begin_round(topics);
}

void collector_received(struct topics *topics, struct log_writer *peer,
                        const struct log_gather *fields, const struct message *message)
{
    struct collector *collector = &topics->collector;
    if (fields->op == LOG_GATHER_REQUEST) {
        peer->gather.requested = message->correlation; /* (R1) */
        schedule_round(topics);
    } else if (fields->op == LOG_GATHER_POLL) {
        if (peer->instance == topics->requests.collector)
            topics->requests.delegated_ns = topics->context->now_ns; /* it is making progress */
        (void)collector_send(topics, peer, message->correlation, describe_node(topics),
                             collector_encode_heads(topics));
    } else if (fields->op == LOG_GATHER_HEADS) {
        retry_reset(&peer->gather.retry);
        if (!collector->is_polling || peer->gather.poll != POLL_AWAITED)
            return;
        if (message->correlation != collector->round) {
            poll_if_due(topics, peer);
            return;
        }
        collector->awaited--;
        merge_answer(topics, peer, fields, message->body);
        await_answers(topics);
    }
}
