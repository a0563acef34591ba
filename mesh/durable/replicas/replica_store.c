/* replica_store.c - a session that does not fit is refused. Any other stream that cannot be applied
 * completely is broken. Its sender then starts another one, with whole sessions. */
#include "mesh/durable/replicas/replica_store.h"

#include "mesh/durable/host/host_state.h"
#include "mesh/durable/host/hosting.h"
#include "mesh/durable/host/named_login.h"
#include "mesh/durable/host/will.h"
#include "mesh/durable/majority/ballot.h"
#include "mesh/durable/majority/routing_lease.h"
#include "mesh/durable/moves/handover.h"
#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/recovery/adoption.h"
#include "mesh/durable/recovery/merge.h"
#include "mesh/durable/replicas/hint_queues.h"
#include "mesh/durable/replicas/inbox_copy.h"
#include "mesh/durable/replicas/inbox_stage.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/durable/replicas/record_delta.h"
#include "mesh/durable/replicas/replicator.h"
#include "mesh/durable/replicas/state_codec.h"
#include "mesh/durable/storage/survivors.h"

/* Refuses a session for lack of memory. `named` is its incomplete replica, or NULL. */
static void refuse_state(struct durable *durable, struct durable_peer *peer, struct named *named,
                         const struct durable_op *op)
{
    count(durable->env.context, COUNTER_copies_refused);
    inbox_stage_drop(durable, peer->instance, op->stage);
    if (!handover_refuse(durable, peer, op))
        peer->in.is_broken = peer->in.is_full = true;
    /* This node must not claim to have survived the session (survivors.h). */
    peer->in.refused_buckets |= named == NULL ? UINT64_MAX : UINT64_C(1) << named_bucket(named);
    peer->in.buckets &= ~peer->in.refused_buckets;
    if (named == NULL)
        return;
    if (op->transfer == DURABLE_HANDOVER)
        adoption_fail_login(durable, named);
    named_destroy(durable, named);
}

static void apply_refusal(struct durable *durable, struct durable_peer *peer,
                          const struct durable_op *op)
{
    if (op->number == peer->out.stream && op->transfer == DURABLE_STAYS &&
        durable->quorum.replicas > 0)
        replicator_drop_peer(durable, peer, REPLICA_REFUSED_MS); /* which begins another stream */
    if (op->number != peer->out.stream || hint_queues_refused(durable, peer, op->handle))
        return;
    if (op->transfer == DURABLE_STAYS)
        replicator_refused(durable, peer, op->handle);
    else if (op->transfer == DURABLE_HANDOVER) /* a merge is repeated after its timeout */
        handover_refused(durable, peer, op);
}

static void apply_state(struct durable *durable, struct durable_peer *peer,
                        const struct durable_op *op)
{
    struct named *named = named_find_replica(durable, peer, op->handle);
    if (named == NULL && !op->is_whole && peer->in.refusals > 0) {
        /* The host has sent these changes before it received the refusal. */
        if (op->transfer != DURABLE_STAYS)
            (void)handover_refuse(durable, peer, op);
        return;
    }
    if (!state_codec_is_valid(op) || !record_delta_fits(named, op) ||
        (!op->is_whole && (named == NULL || named_is_stale(&named->replica)))) {
        peer->in.is_broken = true;
        return;
    }
    if (named == NULL)
        named = named_new_replica(durable, peer, op->handle);
    if (named == NULL || state_codec_apply(durable, named, &peer->in.ops, op) > 0) {
        refuse_state(durable, peer, named, op);
        return;
    }
    named->replica.stream = peer->in.stream;
    named->replica.is_continued = false; /* its source had only been cut off */
    named->replica.successor = 0;
    if (op->transfer == DURABLE_HANDOVER && op->kept_stage != 0)
        inbox_copy_note_kept(durable, named, op->kept_stage);
    if (op->transfer != DURABLE_STAYS)
        adoption_accept(durable, named, (enum durable_transfer)op->transfer);
}

static void apply_oust(struct durable *durable, const struct durable_op *op)
{
    struct name_key key;
    struct named *named = name_index_parse(op->bytes, &key) ? named_find_key(durable, &key) : NULL;
    if (op->number == 0)
        will_reported(durable, op->bytes);
    else if (named != NULL && named->host.name.number == op->number)
        hosting_ousted(durable, named, op->version);
}

/* Merges the overrides of a copy that has ended, and relays them if the session has moved on. */
static void apply_overrides(struct durable *durable, const struct durable_op *op)
{
    enum { RELAYS_MAX = 4 }; /* directories that lag could otherwise pass them in a circle */
    struct span group = op->record;
    struct name_key key;
    struct durable_record record;
    enum error error;
    if (!schema_group_next(&durable_record_schema, &group, &record, &error) ||
        !name_index_parse(record.key, &key))
        return;
    const struct name_holders holders = name_index_find(durable, &key, record.session);
    const struct named *named = named_find_key(durable, &key);
    uint64_t next = holders.has_same_session ? holders.live.instance : 0;
    if (named != NULL && session_id_equal(named->id, record.session)) {
        merge_overrides(durable, named->session, &record);
        next = host_state_receiver(durable, named);
    }
    if (op->version < RELAYS_MAX)
        peer_stream_oust(durable, next,
                         &(struct oust){.version = op->version + 1, .record = op->record});
}

static void apply_op(struct durable *durable, struct durable_peer *peer,
                     const struct durable_op *op)
{
    struct named *named;
    switch (op->type) {
    case DURABLE_STATE:
        apply_state(durable, peer, op);
        break;
    case DURABLE_SLICE:
        peer->in.is_broken = !state_codec_apply_slice(durable, peer, op);
        /* The messages of 1 KiB of rows have taken about 25 us to read. */
        outbox_charge(durable->env.context->outbox, (uint32_t)(op->entries.bytes / 1024) * 250);
        break;
    case DURABLE_COPYING:
        peer->in.copying_ns = durable_now_ns(durable);
        break;
    case DURABLE_DROP:
        if ((named = named_find_replica(durable, peer, op->handle)) != NULL)
            named_destroy(durable, named);
        break;
    case DURABLE_SWEEP:
        if (peer->in.has_stale) {
            peer->in.has_stale = false;
            adoption_scan_replicas(durable, peer);
        }
        peer->in.buckets = op->number & ~peer->in.refused_buckets;
        peer->in.placement = op->version;
        break;
    case DURABLE_SURVIVED:
        survivors_add(durable, (struct survived_host){op->handle, op->number, op->version,
                                                      peer->instance, op->number});
        break;
    case DURABLE_POSTPONE:
        will_postpone(durable, op->id, op->age_ms);
        break;
    case DURABLE_TAKE:
        named_login_take(durable, peer->instance, op);
        break;
    case DURABLE_GONE:
        named_login_gone(durable, op);
        break;
    case DURABLE_RELEASE:
        handover_released(durable, peer->instance, op);
        adoption_released(durable, op);
        break;
    case DURABLE_REFUSED:
        apply_refusal(durable, peer, op);
        break;
    case DURABLE_CONFIRM:
    case DURABLE_CONFIRMED:
        departure_receive(durable, peer, op);
        break;
    case DURABLE_POLL:
    case DURABLE_VOTE:
        ballot_receive(durable, peer, op);
        break;
    case DURABLE_LEASE:
    case DURABLE_LEASED:
        routing_lease_receive(durable, peer, op);
        break;
    case DURABLE_OUSTED:
        apply_oust(durable, op);
        break;
    case DURABLE_OVERRIDDEN:
        apply_overrides(durable, op);
        break;
    default: /* DURABLE_FENCE, or of a later version */
        break;
    }
}

static void begin_stream(struct durable_peer *peer, uint64_t stream)
{
    peer->in.stream = stream;
    peer->in.index = 0;
    peer->in.saved = (struct disk_progress){0};
    peer->in.is_broken = peer->in.is_full = false;
    op_stream_reader_clear(&peer->in.ops);
    peer->in.has_stale = peer->in.replicas > 0;
    peer->in.refusals = peer->in.refused_buckets = 0;
}

enum error replica_store_receive(struct durable *durable, struct durable_peer *peer,
                                 const struct message *message)
{
    struct durable_chunk chunk;
    struct durable_op op;
    struct span ops = message->body;
    if (schema_decode(&durable_chunk_schema, message->fields, &chunk) != ERROR_OK ||
        !durable_ops_are_valid(ops))
        return ERROR_INVALID_MESSAGE;
    if (chunk.stream < peer->in.stream)
        return ERROR_OK;
    if (chunk.stream > peer->in.stream)
        begin_stream(peer, chunk.stream);
    if (disk_sync_is_failing(durable->env.context) && peer->in.saved.synced < peer->in.index)
        peer->in.is_broken = peer->in.is_full = true; /* so that the host chooses another holder */
    peer->in.probe = chunk.probe;
    if (chunk.clock_ms != 0)
        shared_clock_advance(durable->env.context, chunk.clock_ms);
    peer->in.must_acknowledge = true;
    peer->in.has_gap = peer->in.has_gap || chunk.index > peer->in.index;
    peer_stream_activate(durable, peer);
    if (chunk.index != peer->in.index || ops.bytes == 0)
        return ERROR_OK;
    while (!peer->in.is_broken &&
           op_stream_read(&peer->in.ops, &ops, durable_now_ns(durable), 0, &op)) {
        apply_op(durable, peer, &op);
        outbox_charge(durable->env.context->outbox, 20 * OUTBOX_MESSAGE_WORK); /* about 2 us */
    }
    if (peer->in.is_broken)
        op_stream_reader_clear(&peer->in.ops);
    else
        peer->in.index++;
    durable_tick_in(durable, DURABLE_TICK_MS);
    return ERROR_OK;
}
