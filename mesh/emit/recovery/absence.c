/* absence.c - the correlation identifies a report, so that its repeats have no effect. Earlier
 * releases confirm nothing, and get a report once, with the correlation 0. */
#include "mesh/emit/recovery/absence.h"

#include "mesh/emit/delivery/losses.h"
#include "mesh/emit/delivery/recipient.h"
#include "mesh/emit/recovery/routing_pause.h"
#include "mesh/emit/state.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/topics/retained_values.h"
#include "mesh/topics/topics.h"

enum {
    REVIEW_MS = 250,
    ABSENCE_MS = 1000,       /* the members that return within this time cause one report */
    REPORTS_MS = 5000,       /* and those within this time tell which side was absent */
    REPORTED_AT_ONCE = 1024, /* subscriptions */
};

/* Reports a possible loss to a slice of the subscriptions that no publisher's node waits for. */
static void notify_slice(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    for (uint32_t i = 0; i < REPORTED_AT_ONCE; i++) {
        const struct emit_subscription *subscription =
            slots_next(&emitter->subscriptions.slots, &emitter->absence.cursor);
        if (subscription == NULL) {
            emitter->absence.recipients = 0;
            emitter->absence.has_dropped = false;
            return;
        }
        struct recipient *recipient = subscription->recipient;
        if (recipient->session->is_durable &&
            recipient->subscriptions.first == &subscription->of_recipient &&
            losses_note_absence(emitter, recipient, emitter->absence.has_dropped))
            recipient_wake(emitter, recipient);
        if (subscription->level == 0 || recipient->session->is_durable)
            continue;
        recipient_report_missed(emitter, recipient, emit_selector_text(subscription->selector),
                                true);
        if (recipient->session->transport == MESH_TRANSPORT_MQTT &&
            recipient->number <= emitter->absence.recipients)
            emitter->hooks.on_missed(emitter->hooks.owner, recipient->session);
    }
    emit_wake_in(emitter, EMIT_TIMER_ABSENCE, notify_slice, 1);
}

/* Sends MISSED to the subscriptions that may have lost messages, within a second. */
static void notify_subscribers(struct emitter *emitter)
{
    emitter->absence.cursor = 0;
    emit_wake_in(emitter, EMIT_TIMER_ABSENCE, notify_slice, ABSENCE_MS);
}

/* Does that because a member has considered this node dead. MQTT has no such message, so its
 * clients must reconnect, if at least half of the nodes have reported. */
static void note_report(struct emitter *emitter, struct emit_peer *reporter)
{
    uint32_t reports = 0;
    uint64_t recipients = reporter->report.recipients = emitter->recipients.made;
    reporter->report.received_ns = emit_now_ns(emitter);
    for (uint32_t slot = 1; slot < emitter->env.peers->used; slot++) {
        const struct emit_peer *peer = &emitter->tables.peers[slot];
        if (peer->instance == 0 || peer->report.received_ns == 0 ||
            emit_now_ns(emitter) - peer->report.received_ns >= REPORTS_MS * MS_NS)
            continue;
        reports++;
        recipients = peer->report.recipients < recipients ? peer->report.recipients : recipients;
    }
    /* A node that was cut off reports all others. If their clients had to reconnect too, one
     * failed link would disconnect the whole fleet. */
    if (2 * reports >= emitter->env.peers->count)
        emitter->absence.recipients = recipients;
    notify_subscribers(emitter);
}

static bool send_barrier(struct emitter *emitter, const struct emit_peer *peer, enum kind kind,
                         uint64_t correlation, const struct emit_barrier *fields)
{
    const struct outgoing message = {.kind = (uint8_t)kind,
                                     .correlation = correlation,
                                     .schema = &emit_barrier_schema,
                                     .fields = fields};
    struct link *link = emit_link_of(emitter, peer);
    return link != NULL && send_queue_send(&link->forward, &message) == ERROR_OK;
}

void absence_report(struct emitter *emitter, struct emit_peer *peer)
{
    if (peer->report.is_due &&
        send_barrier(emitter, peer, KIND_BARRIER, peer->report.id, &peer->report.fields))
        peer->report.is_due = peer->report.id != 0;
}

/* Returns whether this node has seen a member fall silent that may still be accepting messages. */
static bool is_silent(const struct service_env *env, const struct lost_node *lost)
{
    return lost_node_is_presumed_running(lost) && lost->source == LOST_WITNESSED &&
           lost_nodes_is_expected(env, lost);
}

static void review_absences(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    uint32_t earlier = emitter->absence.silent;
    emitter->absence.silent = 0;
    for (uint32_t i = 0; i < emitter->env.lost_nodes->count; i++)
        emitter->absence.silent += is_silent(&emitter->env, &emitter->env.lost_nodes->all[i]);
    /* Fewer than writes.min_members nodes have refused the messages of levels 1 and 2. */
    if (emitter->absence.silent < earlier && earlier >= emitter->env.context->config->min_members)
        notify_subscribers(emitter);
    bool is_pending = emitter->absence.silent > 0;
    for (uint32_t slot = 1; slot < emitter->env.peers->used; slot++) {
        struct emit_peer *peer = &emitter->tables.peers[slot];
        const struct link *link = peer->instance == 0 ? NULL : emit_link_of(emitter, peer);
        if (link != NULL && !link->forward.is_blocked) /* repeats must not fill its queue */
            absence_report(emitter, peer);
        is_pending = is_pending || (peer->instance != 0 && peer->report.is_due);
    }
    if (is_pending)
        emit_wake_in(emitter, EMIT_TIMER_REPORTS, review_absences, REVIEW_MS);
}

void absence_node_joined(struct emitter *emitter, struct emit_peer *peer)
{
    const struct service_env *env = &emitter->env;
    struct emit_barrier *fields = &peer->report.fields;
    emitter->absence.silent -=
        emitter->absence.silent > 0 && is_silent(env, lost_nodes_find(env, peer->instance));
    fields->was_absent = directory_has_lost_interest(env->directory, peer->instance);
    fields->was_dead =
        lost_nodes_may_return(env, peer->instance) || lost_nodes_is_removed(env, peer->instance);
    if (fields->was_absent)
        emitter->absence.returned_ns = peer->returned_ns = emit_now_ns(emitter);
    const struct lost_node *lost = lost_nodes_find(env, peer->instance);
    fields->has_dropped =
        lost != NULL && lost->state == LOST_EXPECTED && lost->source <= LOST_LEARNED &&
        (!lost_nodes_is_expected(env, lost) || emitter->hints.dropped_ns >= lost->lost_ns);
    fields->was_dead = fields->was_dead || fields->has_dropped;
    fields->topics_known = topics_known_of(env->topics, peer->instance);
    peer->report.id = emit_now_ns(emitter);
    peer->report.is_due = fields->was_absent || fields->was_dead;
    absence_report(emitter, peer);
    if (peer->report.is_due)
        emit_wake_in(emitter, EMIT_TIMER_REPORTS, review_absences, REVIEW_MS);
}

void absence_node_gone(struct emitter *emitter, uint64_t instance)
{
    if (!is_silent(&emitter->env, lost_nodes_find(&emitter->env, instance)))
        return;
    emitter->absence.silent++;
    emit_wake_in(emitter, EMIT_TIMER_REPORTS, review_absences, REVIEW_MS);
}

void absence_receive(struct emitter *emitter, struct emit_peer *peer, const struct message *message,
                     const struct emit_barrier *fields)
{
    uint64_t id = message->correlation;
    if (message->kind == KIND_BARRIER_DONE) {
        peer->report.is_due = peer->report.is_due && id != peer->report.id;
        return;
    }
    if (id != 0)
        (void)send_barrier(emitter, peer, KIND_BARRIER_DONE, id, fields);
    if (id != 0 && id == peer->report.received_id)
        return;
    peer->report.received_id = id;
    absence_report(emitter, peer); /* it has dropped any report from before it revived this node */
    /* A node that refutes a mere suspicion too late never sees its own death in the gossip. */
    if (fields->was_dead)
        routing_pause_begin(emitter, emit_now_ns(emitter));
    if (fields->was_absent)
        retained_values_note_absence(emitter->env.topics, peer->instance);
    emitter->absence.has_dropped = emitter->absence.has_dropped || fields->has_dropped;
    note_report(emitter, peer);
    topics_death_reported(emitter->env.topics, peer->instance, fields->topics_known);
}
