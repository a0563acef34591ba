/* link_receiver.c - an EMIT_ACK may be lost, and a later one must not hide its exceptions. Each
 * therefore names its range, and exceptions are kept until the sender's link_floor passes them.
 *
 * (L1) acknowledged <= committed <= received */
#include "mesh/emit/routing/link_receiver.h"

#include "mesh/emit/delivery/arrival.h"
#include "mesh/emit/state.h"
#include "mesh/queue/outbox.h"

enum { TARGET_WORK = 10 }; /* in units of outbox_charge, with its replication */

#define GAP_INTERVAL_NS (100 * MS_NS) /* all that was in transit behind a gap reports it once */

struct commit {
    uint64_t link_seq, ticket;
};

void link_receiver_clear(struct emitter *emitter, struct emit_peer *peer)
{
    chain_clear(&emitter->chains, &peer->in.commits);
    chain_clear(&emitter->chains, &peer->in.exceptions);
    list_remove(&emitter->receiver.acknowledging, &peer->in.due);
}

static void *push_record(struct emitter *emitter, struct chain *chain, size_t bytes)
{
    void *record = chain_push(&emitter->chains, chain, bytes);
    require_memory(record);
    return record;
}

static void add_exception(struct emitter *emitter, struct emit_peer *peer,
                          struct emit_exception exception)
{
    if (exception.link_seq != 0)
        *(struct emit_exception *)push_record(emitter, &peer->in.exceptions, sizeof exception) =
            exception;
}

static void schedule_ack(struct emitter *emitter, struct emit_peer *peer)
{
    if (!list_has(&emitter->receiver.acknowledging, &peer->in.due))
        list_append(&emitter->receiver.acknowledging, &peer->in.due);
}

static uint64_t higher(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* Skips what the sender has abandoned, and forgets the exceptions that it has. */
static void apply_floor(struct emitter *emitter, struct emit_peer *peer, uint64_t floor)
{
    if (floor - 1 > peer->in.received) { /* their retries are no duplicates */
        marks_open_gap(&emitter->marks, peer->instance);
        peer->in.last_break = ++emitter->receiver.link_breaks;
    }
    peer->in.received = higher(peer->in.received, floor - 1);
    peer->in.committed = higher(peer->in.committed, floor - 1);
    peer->in.acknowledged = higher(peer->in.acknowledged, floor - 1);
    while (!chain_is_empty(&peer->in.exceptions) &&
           ((const struct emit_exception *)chain_front(&peer->in.exceptions))->link_seq < floor)
        chain_pop(&emitter->chains, &peer->in.exceptions);
}

/* Returns whether the message is the next one. Otherwise prepares the reply. */
static bool admit(struct emitter *emitter, struct emit_peer *peer,
                  const struct emit_forward *forward, bool is_probe)
{
    apply_floor(emitter, peer, forward->link_floor);
    if (!is_probe && forward->link_seq == peer->in.received + 1) {
        peer->in.received++;
        return true;
    }
    bool is_gap = forward->link_seq > peer->in.received;
    if (is_gap && emit_now_ns(emitter) < peer->in.gap_ns)
        return false;
    if (is_gap) {
        peer->in.has_gap = true;
        peer->in.gap_ns = emit_now_ns(emitter) + GAP_INTERVAL_NS;
    }
    peer->in.acknowledged = forward->link_floor - 1;
    schedule_ack(emitter, peer);
    return false;
}

/* Refuses a level 0 message of an old connection that later ones have overtaken. */
static bool admit_once(struct emitter *emitter, struct emit_peer *peer, uint64_t correlation)
{
    if (correlation <= peer->in.correlation) {
        count(emitter->env.context, COUNTER_emit_dropped_link);
        return false;
    }
    return true;
}

static void await_commit(struct emitter *emitter, struct emit_peer *peer, uint64_t ticket)
{
    if (ticket <= emitter->gate.committed && chain_is_empty(&peer->in.commits)) {
        peer->in.committed = peer->in.received;
        schedule_ack(emitter, peer);
        return;
    }
    *(struct commit *)push_record(emitter, &peer->in.commits, sizeof(struct commit)) =
        (struct commit){.link_seq = peer->in.received, .ticket = ticket};
}

static void deliver(struct emitter *emitter, struct emit_peer *peer,
                    const struct emit_forward *forward, struct arrival *arrival)
{
    struct span targets = forward->targets;
    struct emit_target target;
    enum error error;
    arrival->matches = interest_index_match(&emitter->index, arrival->fields->path);
    while (targets.bytes > 0 && schema_group_next(&emit_target_schema, &targets, &target, &error)) {
        enum error code = arrival_deliver_target(arrival, &target);
        outbox_charge(emitter->env.context->outbox, TARGET_WORK);
        if (code != ERROR_OK)
            add_exception(emitter, peer,
                          (struct emit_exception){.link_seq = forward->link_seq,
                                                  .session = target.session,
                                                  .group = target.group,
                                                  .code = (uint16_t)code});
    }
    uint64_t ticket = arrival->ticket;
    uint32_t dropped = forward->is_addressed ? 0 : arrival_deliver_node(arrival);
    if (dropped > 0 || arrival->ticket != ticket) /* a broadcast fills in its count later */
        add_exception(emitter, peer,
                      (struct emit_exception){.link_seq = forward->link_seq, .dropped = dropped});
    arrival_clear(arrival);
    count(emitter->env.context, COUNTER_emit_arrived);
}

static bool is_valid(const struct emit_forward *forward)
{
    struct span targets = forward->targets;
    struct emit_target target;
    enum error error = ERROR_OK;
    while (targets.bytes > 0 && schema_group_next(&emit_target_schema, &targets, &target, &error))
        continue;
    return error == ERROR_OK &&
           (forward->link_seq == 0
                ? forward->delivery == 0
                : forward->link_floor > 0 && forward->link_floor <= forward->link_seq);
}

enum error link_receiver_receive(struct emitter *emitter, struct emit_peer *peer,
                                 const struct message *message)
{
    struct emit_forward forward = {0};
    struct emit_delivery fields = {0};
    struct arrival arrival = {.emitter = emitter, .fields = &fields, .encoded = message->body};
    if (message->fields.bytes > 0 &&
        (schema_decode(&emit_forward_schema, message->fields, &forward) != ERROR_OK ||
         !is_valid(&forward)))
        return ERROR_INVALID_MESSAGE;
    bool is_probe = message->body.bytes == 0 && forward.link_seq != 0;
    if (!is_probe && !emit_message_parse(message->body, &fields, &arrival.value))
        return ERROR_INVALID_MESSAGE;
    if (forward.link_seq == 0 ? !admit_once(emitter, peer, message->correlation)
                              : !admit(emitter, peer, &forward, is_probe))
        return ERROR_OK;

    peer->in.correlation = higher(peer->in.correlation, message->correlation);
    arrival.level = forward.delivery;
    arrival.expires_ns =
        emit_message_expiry_ns(emit_now_ns(emitter), fields.ttl_ms, forward.age_ms);
    arrival.origin = peer->instance;
    arrival.seq = forward.seq;
    deliver(emitter, peer, &forward, &arrival);
    if (forward.link_seq != 0)
        await_commit(emitter, peer, arrival.ticket);
    return ERROR_OK;
}

void link_receiver_committed(struct emitter *emitter)
{
    for (uint32_t slot = 1; slot < emitter->env.peers->used; slot++) {
        struct emit_peer *peer = &emitter->tables.peers[slot];
        const struct commit *commit;
        while ((commit = chain_front(&peer->in.commits)) != NULL &&
               commit->ticket <= emitter->gate.committed) {
            peer->in.committed = higher(peer->in.committed, commit->link_seq);
            chain_pop(&emitter->chains, &peer->in.commits);
            schedule_ack(emitter, peer);
        }
    }
}

void link_receiver_release(struct emitter *emitter, struct emit_peer *peer, uint64_t placeholder,
                           uint64_t ticket, uint32_t dropped)
{
    struct chain_cursor commits = {0}, exceptions = {0};
    struct emit_exception *exception;
    struct commit *commit;
    do {
        if ((commit = chain_next(&peer->in.commits, &commits)) == NULL)
            return; /* the member was considered dead meanwhile */
    } while (commit->ticket != placeholder);
    commit->ticket = ticket;
    while (dropped > 0 && (exception = chain_next(&peer->in.exceptions, &exceptions)) != NULL) {
        if (exception->link_seq == commit->link_seq && session_id_is_none(exception->session))
            exception->dropped += dropped;
    }
    link_receiver_committed(emitter);
}

/* Sends one acknowledgement, with the exceptions that fill up to half of the scratch buffer. */
static void send_ack(struct emitter *emitter, struct emit_peer *peer)
{
    struct emit_link_ack ack = {.after = peer->in.acknowledged, .link_seq = peer->in.committed};
    struct chain_cursor cursor = {0};
    const struct emit_exception *exception;
    uint64_t last = 0;
    struct writer writer;
    writer_init(&writer, emitter->tables.scratch, EMIT_SCRATCH_BYTES);
    while ((exception = chain_next(&peer->in.exceptions, &cursor)) != NULL &&
           exception->link_seq <= ack.link_seq) {
        if (exception->link_seq <= ack.after)
            continue;
        if (exception->link_seq != last && writer.left < EMIT_SCRATCH_BYTES / 2) {
            ack.link_seq = last;
            break;
        }
        last = exception->link_seq;
        schema_group_encode(&emit_exception_schema, exception, &writer);
    }
    ack.has_gap = peer->in.has_gap && ack.link_seq == peer->in.committed;
    const struct outgoing message = {
        .kind = KIND_EMIT_ACK,
        .schema = &emit_link_ack_schema,
        .fields = &ack,
        .body = span_of(emitter->tables.scratch, EMIT_SCRATCH_BYTES - writer.left),
        .is_copied = true,
    };
    /* If it is not sent, the peer's probe asks for it again. */
    if (!writer.is_bad)
        (void)links_send(emitter->env.context->links, peer->instance, &message);
    peer->in.acknowledged = ack.link_seq;
}

void link_receiver_flush(struct emitter *emitter)
{
    struct emit_peer *peer;
    while ((peer = EMIT_ITEM(emitter->receiver.acknowledging.first, emit_peer, in.due)) != NULL) {
        list_remove(&emitter->receiver.acknowledging, &peer->in.due);
        do
            send_ack(emitter, peer);
        while (peer->in.acknowledged < peer->in.committed);
        peer->in.has_gap = false;
    }
}
