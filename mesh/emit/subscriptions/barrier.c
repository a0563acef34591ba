/* barrier.c - the correlation of both messages is the barrier's number. Satisfied peers leave the
 * front of their lists, so the checks between inputs are amortized O(1). */
#include "mesh/emit/subscriptions/barrier.h"

#include "mesh/directory/push_pacing.h"
#include "mesh/emit/publish/retained.h"
#include "mesh/emit/recovery/absence.h"
#include "mesh/emit/recovery/routing_pause.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/topics/retained_values.h"
#include "mesh/topics/topics.h"
#include "proto/log.h"

/* Returns whether to stop waiting for retained values, which a pause is probably holding back. */
static bool skips_values(const struct emitter *emitter, uint64_t since_ns)
{
    return barrier_expects_pause(emitter) &&
           emit_now_ns(emitter) - since_ns >= BARRIER_RETRY_MS / 2 * MS_NS;
}

static void start_barrier(struct emitter *emitter)
{
    if (emitter->hooks.on_barrier != NULL)
        emitter->hooks.on_barrier(emitter->hooks.owner);
    emitter->barrier.started++;
    emitter->barrier.is_partial = emitter->barrier.lacks_values = false;
    emitter->barrier.wants_logs = routing_pause_is_active(emitter);
    emitter->barrier.started_ns = emit_now_ns(emitter);
    emitter->barrier.head = directory_log_version(emitter->env.directory);
    emitter->barrier.write_number = emitter->retained.write_number;
    count(emitter->env.context, COUNTER_emit_barriers);
    for (uint32_t slot = 1; slot < emitter->env.peers->used; slot++) {
        struct emit_peer *peer = &emitter->tables.peers[slot];
        if (peer->instance == 0)
            continue;
        barrier_ask(emitter, peer);
        peer->barrier.has_answered = peer->barrier.is_busy = false;
        if (peer->barrier.is_silent)
            emitter->barrier.is_partial = true;
        else
            list_append(&emitter->barrier.awaited, &peer->barrier.awaited);
    }
}

static bool is_awaited(const struct emitter *emitter, const struct emit_peer *peer)
{
    return emit_link_of(emitter, peer) != NULL &&
           (!peer->barrier.has_answered ||
            !directory_has_log(emitter->env.directory, peer->instance,
                               peer->barrier.directory_head));
}

static bool is_lagging(const struct emitter *emitter, const struct emit_peer *peer)
{
    return !peer->barrier.is_silent && emit_link_of(emitter, peer) != NULL &&
           !retained_values_has_log(emitter->env.topics, peer->instance, peer->barrier.topics_head);
}

/* Returns whether the running barrier has passed. Once it is overdue, it waits for nothing. */
static bool advance_barrier(struct emitter *emitter)
{
    struct list *awaited = &emitter->barrier.awaited, *lagging = &emitter->barrier.lagging;
    bool is_overdue = emit_now_ns(emitter) - emitter->barrier.started_ns >= BARRIER_WAIT_MS * MS_NS;
    bool may_lack_values = skips_values(emitter, emitter->barrier.started_ns);
    bool has_values = retained_is_settled(emitter, emitter->barrier.write_number) &&
                      !emitter->barrier.lacks_values;
    bool has_directories = true;
    struct emit_peer *peer;
    while ((peer = EMIT_ITEM(awaited->first, emit_peer, barrier.awaited)) != NULL) {
        bool waits = is_awaited(emitter, peer);
        if (waits && !is_overdue)
            return false;
        peer->barrier.is_silent = waits && !peer->barrier.is_busy;
        emitter->barrier.is_partial = emitter->barrier.is_partial || !peer->barrier.has_answered;
        has_directories = has_directories && !waits;
        list_remove(awaited, &peer->barrier.awaited);
    }
    while ((peer = EMIT_ITEM(lagging->first, emit_peer, barrier.lagging)) != NULL) {
        bool waits = is_lagging(emitter, peer);
        if (waits && !is_overdue && !may_lack_values)
            return false;
        has_values = has_values && !waits;
        list_remove(lagging, &peer->barrier.lagging);
    }
    bool is_done = has_directories && (has_values || may_lack_values);
    if (!is_done && !is_overdue)
        return false;
    if (!is_done)
        count(emitter->env.context, COUNTER_emit_barrier_timeouts);
    if (emitter->barrier.is_partial || !is_done)
        emitter->barrier.incomplete = emitter->barrier.started;
    else if (has_values)
        emitter->barrier.complete = emitter->barrier.started;
    else
        emitter->barrier.at_retry = emitter->barrier.started;
    uint64_t now_ns = emit_now_ns(emitter), span_ns = RETAINED_CATCH_UP_MS * MS_NS;
    if (!lost_nodes_any_since(&emitter->env, 0, now_ns > span_ns ? now_ns - span_ns : 0) &&
        emitter->barrier.complete == emitter->barrier.started)
        emitter->barrier.whole = emitter->barrier.started;
    if (emit_now_ns(emitter) < emitter->retained.retry_until_ns)
        emitter->barrier.at_retry = emitter->barrier.started;
    return true;
}

static void send_answer(struct emitter *emitter, const struct emit_peer *peer, bool is_early)
{
    struct emit_barrier fields = {.head = directory_log_version(emitter->env.directory)};
    if (peer->survey.wants_logs && !routing_pause_encode_logs(emitter, &fields.logs))
        return; /* the peer repeats its request */
    fields.expects_retry = is_early || emit_now_ns(emitter) < emitter->retained.retry_until_ns;
    struct outgoing message = {.kind = KIND_BARRIER_DONE,
                               .correlation = peer->barrier.correlation,
                               .schema = &emit_barrier_schema,
                               .fields = &fields,
                               .is_copied = true};
    if (emit_now_ns(emitter) < emitter->retained.recent_until_ns)
        message.body =
            retained_values_heads(emitter->env.topics, emitter->tables.scratch, EMIT_SCRATCH_BYTES);
    if (context_is_large(emitter->env.context))
        directory_push_to(emitter->env.directory, peer->instance);
    (void)links_send(emitter->env.context->links, peer->instance, &message);
}

static void answer_requests(struct emitter *emitter)
{
    struct list *requesting = &emitter->barrier.requesting;
    struct list_node *next;
    for (struct list_node *at = requesting->first; at != NULL; at = next) {
        struct emit_peer *peer = CONTAINER_OF(at, struct emit_peer, barrier.requesting);
        next = at->next;
        /* A node without memory for the peer's entries refuses messages until it has them. It
         * answers, because it would otherwise block all subscriptions and joins in the cluster. */
        if (!directory_has_log(emitter->env.directory, peer->instance, peer->barrier.head) &&
            !directory_stay_incomplete(emitter->env.directory, peer->instance, peer->barrier.head))
            continue;
        /* Messages that were routed until now may have lacked the peer's interest. */
        if (peer->barrier.write_number == UINT64_MAX)
            peer->barrier.write_number = emitter->retained.write_number;
        bool is_early = !retained_is_settled(emitter, peer->barrier.write_number);
        if (is_early && !skips_values(emitter, peer->barrier.requested_ns))
            continue;
        list_remove(requesting, at);
        send_answer(emitter, peer, is_early);
    }
}

static uint64_t next_start_ns(const struct emitter *emitter)
{
    const struct context *context = emitter->env.context;
    uint64_t at_ns = emitter->barrier.started_ns + push_pacing_pause_ns(context);
    return at_ns > context->now_ns ? at_ns : context->now_ns;
}

/* Runs from a timer, so that the barrier covers a client's whole frame. The entries and the request
 * then reach each member in one frame. */
static void start_paced_barrier(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    if (emitter->barrier.started > emitter->barrier.passed ||
        emitter->barrier.started == emitter->barrier.wanted ||
        emit_now_ns(emitter) < emitter->barrier.held_until_ns)
        return;
    directory_advance_push(emitter->env.directory);
    start_barrier(emitter);
}

static deadline_fn retry_barrier;

void barrier_update(struct emitter *emitter)
{
    if (emit_now_ns(emitter) < emitter->barrier.held_until_ns) {
        emit_wake_in(emitter, EMIT_TIMER_BARRIER, retry_barrier, BARRIER_RETRY_MS);
        return;
    }
    answer_requests(emitter);
    while (emitter->barrier.passed < emitter->barrier.wanted) {
        if (emitter->barrier.started == emitter->barrier.passed) {
            if (context_is_large(emitter->env.context)) {
                emit_wake_at(emitter, EMIT_TIMER_PACING, start_paced_barrier,
                             next_start_ns(emitter));
                return;
            }
            start_barrier(emitter);
        }
        if (!advance_barrier(emitter)) {
            emit_wake_in(emitter, EMIT_TIMER_BARRIER, retry_barrier, BARRIER_RETRY_MS);
            return;
        }
        emitter->barrier.passed = emitter->barrier.started;
        emit_timers_cancel(&emitter->timers, emitter->env.context->deadlines, EMIT_TIMER_BARRIER);
    }
}

static enum error receive_answer(struct emitter *emitter, struct emit_peer *peer,
                                 const struct message *message, uint64_t head)
{
    struct span body = message->body;
    struct log_head log;
    enum error error;
    peer->barrier.is_silent = false;
    if (message->correlation > peer->barrier.confirmed &&
        message->correlation <= emitter->barrier.started)
        peer->barrier.confirmed = message->correlation;
    peer->barrier.is_busy = message->correlation == 0;
    if (message->correlation == peer->barrier.asked_number) {
        retry_reset(&peer->barrier.asked);
        if (message->correlation < emitter->barrier.started)
            barrier_ask(emitter, peer); /* the later barriers have waited for this answer */
    }
    if (message->correlation != emitter->barrier.started || peer->barrier.has_answered ||
        emitter->barrier.passed == emitter->barrier.started)
        return ERROR_OK;
    peer->barrier.has_answered = true;
    peer->barrier.directory_head = head;
    while (schema_group_next(&log_head_schema, &body, &log, &error)) {
        struct emit_peer *writer = emit_peer_of(emitter, log.writer);
        if (writer == NULL || writer == emitter->tables.peers)
            continue;
        if (!list_has(&emitter->barrier.lagging, &writer->barrier.lagging)) {
            list_append(&emitter->barrier.lagging, &writer->barrier.lagging);
            writer->barrier.topics_head = 0;
        }
        if (log.have > writer->barrier.topics_head)
            writer->barrier.topics_head = log.have;
    }
    return error == ERROR_OK ? ERROR_OK : ERROR_INVALID_MESSAGE;
}

/* Answers a repeated request that waits only for a write, so that later barriers don't skip this
 * node: it still routes messages, and needs their interest. */
static void report_busy(struct emitter *emitter, const struct emit_peer *peer)
{
    const struct emit_barrier fields = {.head = directory_log_version(emitter->env.directory)};
    const struct outgoing message = {
        .kind = KIND_BARRIER_DONE, .schema = &emit_barrier_schema, .fields = &fields};
    if (directory_has_log(emitter->env.directory, peer->instance, peer->barrier.head))
        (void)links_send(emitter->env.context->links, peer->instance, &message);
}

enum error barrier_receive(struct emitter *emitter, struct emit_peer *peer,
                           const struct message *message)
{
    struct emit_barrier fields;
    if (schema_decode(&emit_barrier_schema, message->fields, &fields) != ERROR_OK)
        return ERROR_INVALID_MESSAGE;
    if (fields.was_dead || fields.was_absent) {
        absence_receive(emitter, peer, message, &fields);
        return ERROR_OK;
    }
    directory_log_head(emitter->env.directory, peer->instance, fields.head);
    if (message->kind == KIND_BARRIER_DONE) {
        routing_pause_note_answer(emitter, peer, message->correlation, &fields);
        if (fields.expects_retry)
            emitter->barrier.at_retry = emitter->barrier.started;
        if (fields.expects_retry && barrier_expects_pause(emitter))
            emitter->barrier.lacks_values = true;
        return receive_answer(emitter, peer, message, fields.head);
    }
    if (message->correlation < peer->barrier.correlation)
        return ERROR_OK;
    if (message->correlation > peer->barrier.correlation)
        peer->barrier.write_number = UINT64_MAX;
    peer->barrier.correlation = message->correlation;
    peer->barrier.head = fields.head;
    peer->survey.wants_logs = fields.wants_logs;
    if (!list_has(&emitter->barrier.requesting, &peer->barrier.requesting)) {
        list_append(&emitter->barrier.requesting, &peer->barrier.requesting);
        peer->barrier.requested_ns = emit_now_ns(emitter);
    } else {
        report_busy(emitter, peer);
    }
    return ERROR_OK;
}

void barrier_peer_lost(struct emitter *emitter, struct emit_peer *peer)
{
    const struct lost_node *lost = lost_nodes_find(&emitter->env, peer->instance);
    /* Refused connections lead to a verdict before a lease ends, and a firewall can cause them. The
     * member that has granted the lease may have answered this node's barrier already. */
    uint64_t until_ns = lost_node_is_presumed_crashed(lost) && emitter->gate.lease_ns != 0
                            ? emit_now_ns(emitter) + ROUTING_LEASE_MS * MS_NS
                            : peer->barrier.leased_until_ns;
    if (lost != NULL && lost->state != LOST_ENDED && until_ns > emitter->barrier.held_until_ns)
        emitter->barrier.held_until_ns = until_ns;
    emitter->barrier.is_partial = true;
    list_remove(&emitter->barrier.awaited, &peer->barrier.awaited);
    list_remove(&emitter->barrier.lagging, &peer->barrier.lagging);
    list_remove(&emitter->barrier.requesting, &peer->barrier.requesting);
}

static void retry_barrier(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    for (struct list_node *at = emitter->barrier.awaited.first; at != NULL; at = at->next) {
        struct emit_peer *peer = CONTAINER_OF(at, struct emit_peer, barrier.awaited);
        if (!peer->barrier.has_answered)
            barrier_ask(emitter, peer);
    }
}

void barrier_forget_whole(struct emitter *emitter)
{
    emitter->barrier.whole = 0;
}
