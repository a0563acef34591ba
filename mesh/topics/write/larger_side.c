/* larger_side.c - all members are queried at once, so a slow minority delays no write. One query is
 * outstanding at a time, and covers all writes that were executed before it.
 *
 * (Q1) While a write waits for confirmations or for an agreement, the timer is set, or the next
 *      larger_side_request sets it. */
#include "mesh/topics/write/larger_side.h"

#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/receipts.h"
#include "mesh/topics/index/views.h"
#include "mesh/topics/store/later_writes.h"
#include "mesh/topics/write/sequencer.h"
#include "mesh/topics/write/write_acks.h"
#include "mesh/write_timeouts.h"

enum { ABSENT_AT_FIRST = 4 };

const char *const larger_side_refusal =
    "this node is not on the larger side of its cluster, so it refuses conditional writes and "
    "appends; nothing was done; try another node, or run `weftctl node remove NAME` for machines "
    "that are gone for good";

static deadline_fn end_query;

void larger_side_init(struct topics *topics)
{
    topics->side.timer = deadline_make(end_query, topics);
    topics->side.round = 1;
}

void larger_side_clear(struct topics *topics)
{
    struct larger_side *side = &topics->side;
    timer_wheel_cancel(topics->context->deadlines, &side->timer);
    memory_free(&topics->context->memory, MEMORY_DIRECTORY, side->absent,
                side->absent_capacity * sizeof side->absent[0]);
    side->absent = nullptr;
    side->absent_count = side->absent_capacity = 0;
}

/* Makes all agreements and outstanding answers void. */
static void begin_round(struct topics *topics)
{
    topics->side.round++;
    topics->side.era = eras_current(topics);
    topics->side.is_agreed = false;
    topics->side.repeats = 0;
    topics->sequencers.has_changed = true; /* parked writes may have to be refused */
    timer_wheel_cancel(topics->context->deadlines, &topics->side.timer);
}

void larger_side_set_absent(struct topics *topics, const uint64_t *instances, uint32_t count,
                            uint64_t tiebreaker)
{
    struct larger_side *side = &topics->side;
    side->tiebreaker = tiebreaker;
    if (count == side->absent_count &&
        (count == 0 || memcmp(instances, side->absent, count * sizeof *instances) == 0))
        return;
    for (side->absent_count = 0; side->absent_count < count; side->absent_count++) {
        if (!MEMORY_GROW(&topics->context->memory, MEMORY_DIRECTORY, side->absent,
                         side->absent_count, &side->absent_capacity, ABSENT_AT_FIRST))
            require_memory_failed(); /* a partial list would make the smaller side the larger */
        side->absent[side->absent_count] = instances[side->absent_count];
    }
    begin_round(topics);
}

/* ---- counting ---- */

/* Returns whether this node is a larger side together with the serving members that have agreed in
 * that round or a later one, and have its log up to that position. */
static bool is_larger(const struct topics *topics, uint64_t round, uint64_t position)
{
    const struct larger_side *side = &topics->side;
    const struct log_writer *member;
    uint32_t nodes = 1 + side->absent_count, votes = 1;
    bool breaks_tie = side->tiebreaker == topics->own.instance;
    for (uint32_t number = 0; (member = log_writers_next(topics, &number)) != nullptr;) {
        if (!log_writers_is_serving(member))
            continue;
        nodes++;
        if (member->side.agreed < round || member->side.confirmed < position)
            continue;
        votes++;
        breaks_tie = breaks_tie || member->instance == side->tiebreaker;
    }
    return 2 * votes + breaks_tie > nodes && (side->tiebreaker != 0 || side->absent_count == 0);
}

bool larger_side_is_smaller(const struct topics *topics)
{
    return topics->side.absent_count > 0 && larger_side_applies(topics) && !is_larger(topics, 0, 0);
}

bool larger_side_awaits_agreement(struct topics *topics, uint64_t path_hash)
{
    struct larger_side *side = &topics->side;
    if (side->era != eras_current(topics)) /* (D5) */
        begin_round(topics);
    side->is_agreed = side->is_agreed || is_larger(topics, side->round, 0);
    if (side->is_agreed || larger_side_is_smaller(topics))
        return false;
    side->held_paths |= UINT64_C(1) << path_hash % 64;
    return true;
}

/* ---- waiting writes ---- */

static struct pending_write *oldest_waiting(const struct topics *topics)
{
    return LIST_ITEM(topics->side.waiting.first, struct pending_write, link);
}

/* Sets the time with which a value competes, and keeps the time that its successors inherit. */
static void count_time(struct topic *topic, uint64_t time_ms)
{
    uint64_t latest_ms = later_writes_latest_ms(topic);
    uint64_t withheld_ms = latest_ms > time_ms ? latest_ms - time_ms : 0;
    topic->withheld_ms = withheld_ms < UINT32_MAX ? (uint32_t)withheld_ms : UINT32_MAX;
    topic->written_ms = (latest_ms - topic->withheld_ms) & TOPIC_TIME_MAX;
}

/* An unconfirmed write must not prevail over the larger side's writes by being later, so its time
 * counts only from its confirmation on. See later_writes.h. */
static void withhold_time(struct pending_write *operation, struct topic *topic, uint64_t before_ms)
{
    if (!topic_tree_has_value(topic))
        return;
    operation->topic_key = topic->key;
    operation->written_ms = topic->written_ms;
    count_time(topic, before_ms);
}

static void release_time(const struct topics *topics, const struct pending_write *operation)
{
    struct topic *topic = operation->written_ms == 0
                              ? nullptr
                              : topic_tree_of_key(&topics->tree, operation->topic_key);
    if (topic_tree_has_value(topic) && topic->log_writer == &topics->own &&
        topic->written_ms < operation->written_ms)
        count_time(topic, operation->written_ms);
}

void larger_side_execute(struct topics *topics, struct pending_write *operation,
                         const struct topic_set *set, struct span body)
{
    struct larger_side *side = &topics->side;
    struct topic *topic = topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, set->path);
    uint64_t before_ms = topic == nullptr ? 0 : topic->written_ms;
    sequencer_set(topics, set, body, &operation->result);
    if (operation->result.code == ERROR_UNSATISFIED_CONSTRAINT && set->age_ms != 0 &&
        side->absent_count > 0)
        operation->result = (struct topic_result){
            .code = ERROR_OUTCOME_UNKNOWN,
            .is_final = true,
            .text = span_text("the condition does not hold here, but an unreachable node may have "
                              "executed the first attempt")};
    if (operation->result.code != ERROR_OK || is_larger(topics, UINT64_MAX, 0)) {
        write_acks_finish(topics, operation);
        return;
    }
    if (topic == nullptr)
        topic = topic_tree_find(&topics->tree, TOPIC_ENTRY_SET, set->path);
    withhold_time(operation, topic, before_ms);
    operation->position = log_head(&topics->log);
    if (side->unconfirmed == 0)
        side->unconfirmed = operation->position;
    pending_writes_await_side(topics, operation);
}

static void finish_confirmed(struct topics *topics, struct pending_write *operation)
{
    release_time(topics, operation);
    if (operation->position <= topics->confirmed) {
        pending_writes_finish(topics, operation);
        return;
    }
    pending_writes_activate(topics, operation); /* the others have left, so it needs none of them */
    write_acks_finish(topics, operation);
}

/* Finishes the writes that a larger side has. */
static void finish_waiting(struct topics *topics)
{
    struct larger_side *side = &topics->side;
    struct pending_write *operation;
    uint64_t confirmed = 0;
    if (side->waiting.count > 0 && is_larger(topics, 0, side->queried))
        confirmed = side->queried;
    while ((operation = oldest_waiting(topics)) != nullptr) {
        if (operation->position > confirmed && larger_side_applies(topics) &&
            !is_larger(topics, 0, operation->position))
            break;
        side->unconfirmed = operation->position + 1;
        finish_confirmed(topics, operation);
    }
    if (side->waiting.count == 0 && side->unconfirmed > side->last_waiting)
        side->unconfirmed = 0;
}

void larger_side_abandon(struct topics *topics)
{
    struct larger_side *side = &topics->side;
    struct pending_write *operation;
    if (side->unconfirmed != 0) {
        if (side->doubted_until == 0 ||
            topics->context->now_ns - side->doubted_ns > RECEIPT_TTL_MS * MS_NS)
            side->doubted_after = side->unconfirmed - 1;
        side->doubted_until = log_head(&topics->log);
        side->doubted_ns = topics->context->now_ns;
        side->unconfirmed = 0;
    }
    while ((operation = oldest_waiting(topics)) != nullptr)
        pending_writes_finish_unconfirmed(topics, operation);
}

bool larger_side_note_deaths(struct topics *topics, struct log_writer *member, uint32_t deaths)
{
    if (deaths <= member->side.own_deaths)
        return false;
    member->side.own_deaths = deaths;
    larger_side_abandon(topics);
    begin_round(topics);
    return true;
}

/* ---- queries ---- */

static bool encode_absent(struct topics *topics, struct span *encoded)
{
    const struct larger_side *side = &topics->side;
    *encoded = (struct span){};
    if (side->absent_count == 0)
        return true;
    struct log_head *heads =
        arena_new(&topics->context->scratch, side->absent_count * sizeof *heads);
    for (uint32_t i = 0; heads != nullptr && i < side->absent_count; i++) {
        const struct log_writer *lost = log_writers_find(topics, side->absent[i]);
        heads[i] = (struct log_head){.writer = side->absent[i],
                                     .have = lost == nullptr ? 0 : lost->replica.have};
    }
    return heads != nullptr &&
           replica_set_heads_encode(&topics->log, heads, side->absent_count, encoded);
}

static void query(struct topics *topics)
{
    struct larger_side *side = &topics->side;
    const struct log_writer *member;
    struct span absent;
    context_set_timer(topics->context, &side->timer,
                      retry_pause_ns(topics->context, VIEW_TICK_MS, side->repeats++));
    if (!encode_absent(topics, &absent))
        return;
    side->queried = side->waiting.count > 0 ? side->last_waiting : 0;
    if (topics->log.pushed < side->queried)
        log_push(&topics->log);
    const struct log_view fields = {
        .op = LOG_VIEW_SIDE_QUERY, .view = side->round, .position = side->queried};
    for (uint32_t number = 0; (member = log_writers_next(topics, &number)) != nullptr;) {
        if (log_writers_is_serving(member) &&
            (member->side.agreed < side->round || member->side.confirmed < side->queried))
            views_send(topics, member, fields, absent);
    }
}

static void end_query(struct deadline *due)
{
    struct topics *topics = due->owner;
    /* Parked writes may have expired. For the others, larger_side_request asks again. */
    topics->sequencers.has_changed |= topics->side.held_paths != 0;
}

void larger_side_advance(struct topics *topics)
{
    if (timer_wheel_is_set(&topics->side.timer))
        return;
    if (larger_side_is_smaller(topics))
        larger_side_abandon(topics);
    else
        finish_waiting(topics);
}

void larger_side_request(struct topics *topics)
{
    if (!timer_wheel_is_set(&topics->side.timer))
        query(topics);
}

/* (D3) */
static void answer_query(struct topics *topics, const struct log_writer *peer,
                         const struct log_view *fields, struct span heads)
{
    struct log_view answer = {.op = LOG_VIEW_SIDE_CONFIRM,
                              .view = fields->view,
                              .position = peer->replica.have,
                              .deaths = peer->side.deaths};
    struct log_head head;
    enum error error;
    while (replica_set_heads_next(&heads, &head, &error)) {
        const struct log_writer *absent = log_writers_find(topics, head.writer);
        if (absent != nullptr && absent->is_live)
            return;
        answer.sees_more |= absent != nullptr && absent->replica.have > head.have;
    }
    views_send(topics, peer, answer, (struct span){});
}

bool larger_side_received(struct topics *topics, struct log_writer *peer,
                          const struct log_view *fields, struct span heads)
{
    struct larger_side *side = &topics->side;
    if (fields->op == LOG_VIEW_SIDE_QUERY) {
        answer_query(topics, peer, fields, heads);
        return false;
    }
    if (larger_side_note_deaths(topics, peer, fields->deaths))
        return true;
    if (fields->view != side->round || fields->position > log_head(&topics->log))
        return false;
    bool lacks_entries = fields->sees_more && peer->side.agreed < side->round && !side->is_agreed;
    peer->side.agreed = side->round;
    if (fields->position > peer->side.confirmed)
        peer->side.confirmed = fields->position;
    write_acks_received(topics, peer->instance, 0, fields->position);
    if (timer_wheel_is_set(&side->timer) && is_larger(topics, side->round, side->queried)) {
        timer_wheel_cancel(topics->context->deadlines, &side->timer);
        side->repeats = 0;
        topics->sequencers.has_changed |= side->held_paths != 0;
        side->is_agreed = true;
        finish_waiting(topics);
    }
    return lacks_entries;
}
