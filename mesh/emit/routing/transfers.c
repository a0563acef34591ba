/* transfers.c - a silent receiver is probed rather than sent everything again: it may only be
 * waiting for its replicas. It reports a gap if it lacks something.
 *
 * (T1) A peer's transfers have the contiguous link_seqs above `acknowledged`. */
#include "mesh/emit/routing/transfers.h"

#include "mesh/emit/state.h"

enum {
    TARGETS_MAX = 1024, /* of at most 52 bytes each, in fields of at most 64 KiB */
    PROBE_MS = 250,
    HINT_BYTES_MAX = 512 * 1024, /* unacknowledged; other frames wait behind them */
    /* Above the limit of level 0, which therefore cannot starve the other levels. */
    LINK_BYTES_MAX = EMIT_LINK_BYTES_MAX + 1024 * 1024,
};

static_assert(EMIT_WINDOW_BYTES_MAX / 2 > SETTING_MESSAGE_BYTES_MAX,
              "a peer's share of the window holds the largest message");

void transfers_init_peer(const struct emitter *emitter, struct emit_peer *peer)
{
    peer->out.link_seq = peer->out.acknowledged = emitter->transfers.made;
}

bool transfers_is_full(const struct emitter *emitter, const struct emit_peer *peer)
{
    return peer->out.transfers.count >= emitter->env.context->config->emit_window / 2 ||
           peer->out.bytes >= EMIT_WINDOW_BYTES_MAX / 2;
}

bool transfers_is_busy(const struct emitter *emitter, const struct emit_peer *peer)
{
    return peer->out.transfers.count > emitter->env.context->config->emit_window / 16 ||
           peer->out.bytes > EMIT_WINDOW_BYTES_MAX / 16 || peer->out.hint_bytes > HINT_BYTES_MAX;
}

static deadline_fn retry_transfers;

static struct transfer *open_transfer(struct emitter *emitter, struct emit_peer *peer,
                                      struct emit_message *message, uint64_t seq, uint8_t level)
{
    struct transfer *transfer = EMIT_ITEM(peer->out.transfers.last, transfer, of_peer);
    if (transfer != NULL && transfer->seq == seq && transfer->message == message &&
        !transfer->was_sent && transfer->targets.count < TARGETS_MAX)
        return transfer;
    if (transfer == NULL && peer != emitter->tables.peers) {
        peer->out.progress_ns = peer->out.acknowledged_ns = emit_now_ns(emitter);
        list_append(&emitter->transfers.sending, &peer->out.active);
        emit_wake_in(emitter, EMIT_TIMER_TRANSFERS, retry_transfers, PROBE_MS);
    }
    transfer = emit_message_pool_take(&emitter->store.pool, sizeof *transfer);
    transfer->message = emit_message_hold(message);
    transfer->seq = seq;
    transfer->opened_ns = emit_now_ns(emitter);
    transfer->level = level;
    transfer->link_seq = ++peer->out.link_seq;
    emitter->transfers.made++;
    list_append(&peer->out.transfers, &transfer->of_peer);
    peer->out.bytes += message->bytes;
    if (peer->out.unsent == NULL)
        peer->out.unsent = transfer;
    if (transfers_is_full(emitter, peer))
        routing_state_suspect_links(&emitter->routing);
    return transfer;
}

struct transfer *transfers_open(struct emitter *emitter, struct emit_peer *peer,
                                const struct window_entry *entry)
{
    return open_transfer(emitter, peer, entry->message, entry->seq, entry->level);
}

struct transfer *transfers_open_for(struct emitter *emitter, struct emit_peer *peer,
                                    const struct target *target)
{
    struct transfer *transfer =
        open_transfer(emitter, peer, target->message, target->seq,
                      target->entry != NULL ? target->entry->level : target->message->level);
    if (target->entry == NULL && !transfer->has_hint) {
        transfer->has_hint = true;
        peer->out.hint_bytes += transfer->message->bytes;
    }
    return transfer;
}

void transfers_pop(struct emitter *emitter, struct emit_peer *peer)
{
    struct transfer *transfer = transfers_first(peer);
    if (peer->out.unsent == transfer)
        peer->out.unsent = EMIT_ITEM(transfer->of_peer.next, transfer, of_peer);
    list_remove(&peer->out.transfers, &transfer->of_peer);
    peer->out.acknowledged = transfer->link_seq;
    peer->out.bytes -= transfer->message->bytes;
    peer->out.hint_bytes -= transfer->has_hint ? transfer->message->bytes : 0;
    peer->out.progress_ns = peer->out.acknowledged_ns = emit_now_ns(emitter);
    if (peer->out.transfers.count == 0)
        list_remove(&emitter->transfers.sending, &peer->out.active);
    emit_message_release(&emitter->store.pool, transfer->message);
    emit_message_pool_release(&emitter->store.pool, transfer);
}

struct emit_target transfers_describe(const struct target *target)
{
    return (struct emit_target){.session = target->route->session,
                                .epoch = target->route->epoch,
                                .delivery = target->level,
                                .group = target->group,
                                .is_continued = target->is_continued,
                                .is_inherited = target->is_inherited,
                                .is_repeat = target->is_repeat && target->seq != 0,
                                .is_dropped = target->entry != NULL && target->entry->is_dropped};
}

static bool send_transfer(struct emitter *emitter, const struct emit_peer *peer, struct link *link,
                          const struct transfer *transfer)
{
    struct writer writer;
    writer_init(&writer, emitter->tables.scratch, EMIT_SCRATCH_BYTES);
    for (struct list_node *at = transfer->targets.first; at != NULL; at = at->next) {
        const struct emit_target target =
            transfers_describe(CONTAINER_OF(at, struct target, of_transfer));
        schema_group_encode(&emit_target_schema, &target, &writer);
    }
    struct emit_forward forward = {
        .link_seq = transfer->link_seq,
        .link_floor = peer->out.acknowledged + 1,
        .seq = transfer->seq,
        .age_ms = emit_message_age_ms(transfer->message, emit_now_ns(emitter)),
        .delivery = transfer->level,
        .is_addressed = transfer->entry == NULL,
        .targets = span_of(emitter->tables.scratch, EMIT_SCRATCH_BYTES - writer.left),
    };
    struct outgoing message = {.kind = KIND_EMIT_FORWARD,
                               .correlation = transfers_next_correlation(&emitter->transfers),
                               .schema = &emit_forward_schema,
                               .fields = &forward,
                               .body = emit_message_encoded(transfer->message),
                               .is_copied = true};
    if (link->forward.bytes >= LINK_BYTES_MAX || !emit_admit_copy(emitter, transfer->message))
        return false;
    return send_queue_send(&link->forward, &message) == ERROR_OK;
}

void transfers_send(struct emitter *emitter, struct emit_peer *peer)
{
    struct link *link = peer->out.unsent == NULL ? NULL : emit_link_of(emitter, peer);
    struct transfer *transfer;
    while (link != NULL && (transfer = peer->out.unsent) != NULL) {
        if (!send_transfer(emitter, peer, link, transfer)) {
            emit_wake_in(emitter, EMIT_TIMER_TRANSFERS, retry_transfers, 1);
            return;
        }
        count(emitter->env.context,
              transfer->was_sent ? COUNTER_emit_retransmitted : COUNTER_emit_forwarded);
        transfer->was_sent = true;
        peer->out.unsent = EMIT_ITEM(transfer->of_peer.next, transfer, of_peer);
    }
}

void transfers_rewind(struct emitter *emitter, struct emit_peer *peer)
{
    peer->out.unsent = transfers_first(peer);
    transfers_send(emitter, peer);
}

void transfers_probe(struct emitter *emitter, struct emit_peer *peer)
{
    const struct transfer *unsent = peer->out.unsent;
    const struct emit_forward forward = {
        .link_seq = unsent == NULL ? peer->out.link_seq : unsent->link_seq - 1,
        .link_floor = peer->out.acknowledged + 1,
    };
    const struct outgoing message = {
        .kind = KIND_EMIT_FORWARD, .schema = &emit_forward_schema, .fields = &forward};
    struct link *link = emit_link_of(emitter, peer);
    peer->out.progress_ns = emit_now_ns(emitter);
    if (link != NULL && forward.link_seq >= forward.link_floor)
        (void)send_queue_send(&link->forward, &message);
}

static void retry_transfers(struct deadline *due)
{
    struct emitter *emitter = due->owner;
    for (struct list_node *at = emitter->transfers.sending.first; at != NULL; at = at->next) {
        struct emit_peer *peer = CONTAINER_OF(at, struct emit_peer, out.active);
        transfers_send(emitter, peer);
        if (emit_now_ns(emitter) - peer->out.progress_ns >= PROBE_MS * MS_NS)
            transfers_probe(emitter, peer);
    }
    if (emitter->transfers.sending.count > 0)
        emit_wake_in(emitter, EMIT_TIMER_TRANSFERS, retry_transfers, PROBE_MS);
}
