/* peer_stream.c - a silent receiver is pinged rather than sent everything again; it reports a gap
 * if it lacks something. */
#include "mesh/durable/replicas/peer_stream.h"

#include "mesh/durable/name_index.h"
#include "mesh/durable/storage/disk_commit.h"
#include "mesh/service_base/lost_nodes.h"

enum {
    PING_MS = 100,
    LINK_BYTES_MAX =
        6 * 1024 * 1024, /* above the limits of mesh/emit, whose traffic waits for this */
    /* While replicas are being placed, a reader keeps messages for the inboxes that share them. */
    DEFINED_BYTES_MAX = 32 * 1024 * 1024,
    WINDOW_SLICES_MIN = 2,
    WINDOW_SLICES_MAX = 32,  /* about five milliseconds of work */
    WINDOW_DELAY_MS = 200,   /* the window grows while slices are acknowledged sooner */
    VALUE_SLICES = 16,       /* the size of a value that may be ahead of a slice on the link */
    SLOW_BYTES_PER_MS = 250, /* 2 Mbit/s; a slower link needs the doublings */
    DOUBLINGS_MAX = 4,
};

void peer_stream_init(struct peer_streams *peers, struct memory *memory, uint64_t salt)
{
    slots_init(&peers->all, memory);
    hashmap_init_trusted(&peers->by_instance, memory, MEMORY_TABLES, salt);
}

void peer_stream_clear(struct peer_streams *peers)
{
    slots_clear(&peers->all);
    hashmap_clear(&peers->by_instance);
}

struct durable_peer *peer_stream_get(struct durable *durable, uint64_t instance)
{
    struct memory *memory = &durable->env.context->memory;
    struct hashmap *by_instance = &durable->peers.by_instance;
    struct durable_peer *peer = durable_peer_of(durable, instance);
    if (peer != NULL || !hashmap_reserve(by_instance, by_instance->count + 1))
        return peer;
    peer = memory_new(memory, MEMORY_TABLES, sizeof *peer);
    if (peer == NULL || !slots_add(&durable->peers.all, peer, &peer->slot)) {
        memory_free(memory, MEMORY_TABLES, peer, sizeof *peer);
        return NULL;
    }
    require(hashmap_put(by_instance, (struct hashmap_key){.low = instance}, peer->slot));
    peer->instance = instance;
    peer->out.stream = durable_new_handle(durable);
    op_stream_writer_init(&peer->out.ops, memory, by_instance->salt);
    peer->out.ops.peer = instance;
    peer->out.needs_sweep = durable->peers.has_forgotten_peer;
    op_stream_reader_init(&peer->in.ops, &durable->emitter->store, by_instance->salt);
    return peer;
}

static void retire_chunk(struct durable *durable, struct durable_peer *peer)
{
    struct op_chunk *chunk = op_stream_pop(&peer->out.ops);
    if (peer->out.unsent == chunk)
        peer->out.unsent = chunk->next;
    chunk->next = durable->peers.spent;
    durable->peers.spent = chunk;
}

static void drop_chunks(struct durable *durable, struct durable_peer *peer)
{
    while (peer->out.ops.first != NULL)
        retire_chunk(durable, peer);
    op_stream_writer_clear(&peer->out.ops);
    peer->out.acknowledged = peer->out.sent = 0;
}

void peer_stream_destroy(struct durable *durable, struct durable_peer *peer)
{
    durable->peers.has_forgotten_peer |= !peer->is_gone;
    drop_chunks(durable, peer);
    op_stream_reader_clear(&peer->in.ops);
    chain_clear(&durable->emitter->chains, &peer->out.ousts);
    list_remove(&durable->peers.active, &peer->in_active);
    hashmap_remove(&durable->peers.by_instance, (struct hashmap_key){.low = peer->instance});
    slots_remove(&durable->peers.all, peer->slot);
    memory_free(&durable->env.context->memory, MEMORY_TABLES, peer, sizeof *peer);
}

void peer_stream_activate(struct durable *durable, struct durable_peer *peer)
{
    if (!list_has(&durable->peers.active, &peer->in_active))
        list_append(&durable->peers.active, &peer->in_active);
    durable_request_flush(durable);
}

struct op_writer *peer_stream_writer(struct durable *durable, struct durable_peer *peer,
                                     bool gates_commit)
{
    if (peer->out.ops.first == NULL) {
        peer->out.progress_ns = durable_now_ns(durable);
        if (!peer->out.has_failed)
            retry_sent(&peer->out.ping, durable->env.context, PING_MS);
    }
    peer->out.ops.ticket = gates_commit && !peer->out.has_failed ? durable_take_ticket(durable) : 0;
    peer->out.ops.is_bulk = false;
    peer_stream_activate(durable, peer);
    return &peer->out.ops;
}

struct op_writer *peer_stream_bulk_writer(struct durable *durable, struct durable_peer *peer)
{
    struct op_writer *writer = peer_stream_writer(durable, peer, false);
    writer->is_bulk = peer->out.has_bulk = true;
    return writer;
}

static uint64_t window_bytes(const struct durable *durable, const struct durable_peer *peer)
{
    return WINDOW_SLICES_MIN * durable_slice_bytes(durable) + peer->out.window_extra;
}

bool peer_stream_has_bulk_space(const struct durable *durable, const struct durable_peer *peer)
{
    /* Ousts count as delivered only when the stream is empty, and the peer's probe awaits that. */
    return peer->out.ops.bulk_bytes < window_bytes(durable, peer) &&
           chain_is_empty(&peer->out.ousts);
}

/* Adapts the window to the time that the acknowledgment of the oldest chunk has taken. */
static void adapt_window(const struct durable *durable, struct durable_peer *peer)
{
    const struct op_chunk *chunk = peer->out.ops.first;
    uint64_t *extra = &peer->out.window_extra;
    if (!chunk->is_bulk)
        return;
    if (durable_now_ns(durable) - chunk->sent_ns >= WINDOW_DELAY_MS * MS_NS)
        *extra -= *extra < chunk->bytes / 2 ? *extra : chunk->bytes / 2;
    else if (window_bytes(durable, peer) < WINDOW_SLICES_MAX * durable_slice_bytes(durable))
        *extra += chunk->bytes;
}

void peer_stream_send(struct durable *durable, uint64_t instance, const struct durable_op *op)
{
    struct durable_peer *peer = durable_peer_of(durable, instance);
    if (peer != NULL && peer->is_member)
        op_stream_write(peer_stream_writer(durable, peer, false), op);
}

void peer_stream_oust(struct durable *durable, uint64_t instance, const struct oust *oust)
{
    struct durable_peer *peer = durable_peer_of(durable, instance);
    /* After a restart, this node knows an absent one only from its file or from other members. */
    if (peer == NULL && lost_nodes_may_return(&durable->env, instance) &&
        (peer = peer_stream_get(durable, instance)) != NULL) {
        peer->lost_ns = durable_now_ns(durable);
        peer->had_replicas = true;
    }
    if (peer == NULL || peer->is_gone)
        return;
    struct oust *stored = chain_push(&durable->emitter->chains, &peer->out.ousts,
                                     sizeof *stored + oust->record.bytes);
    require_memory(stored);
    *stored = *oust;
    if (oust->record.bytes > 0)
        stored->record.data = memcpy(stored + 1, oust->record.data, oust->record.bytes);
    peer->out.has_new_ousts = true;
    peer_stream_activate(durable, peer);
}

void peer_stream_rewind(struct durable *durable, struct durable_peer *peer)
{
    peer->out.unsent = peer->out.ops.first;
    peer->out.sent = peer->out.acknowledged;
    peer_stream_activate(durable, peer);
}

/* Returns whether a quorum can do without the peer, because enough others make progress. */
static bool is_replaceable(const struct durable *durable, const struct durable_peer *peer)
{
    const struct durable_peer *other;
    uint32_t others = 0;
    if (durable->quorum.replicas == 0 || peer->out.has_failed)
        return false;
    for (uint32_t slot = 0; (other = slots_next(&durable->peers.all, &slot)) != NULL;)
        others += other != peer && !peer_stream_is_silent(durable, other, REPLICA_TIMEOUT_MS / 2);
    return others >= durable->quorum.replicas;
}

bool peer_stream_acknowledged(struct durable *durable, struct durable_peer *peer,
                              const struct durable_ack *ack)
{
    uint64_t now_ns = durable_now_ns(durable);
    if (ack->stream != peer->out.stream)
        return true;
    peer->out.ping.attempts = 0;
    /* A refused replica must not count as stored. If the refusal is lost, the stream times out. */
    if (ack->refusals > peer->out.refusals)
        return !ack->is_broken;
    for (; peer->out.acknowledged < ack->index; peer->out.acknowledged++) {
        if (peer->out.ops.first == NULL)
            return false;
        adapt_window(durable, peer);
        retire_chunk(durable, peer);
        peer->out.progress_ns = now_ns;
        retry_sent(&peer->out.ping, durable->env.context, PING_MS);
        peer->out.ping.attempts = 0;
    }
    if (peer->out.sent < peer->out.acknowledged)
        peer->out.sent = peer->out.acknowledged;
    if (ack->is_broken)
        return false;
    /* A receiver that lacks no chunk is waiting for its disk. Giving it up helps only if another
     * member can take its place. */
    if (durable->env.context->config->syncs_always && !ack->has_gap &&
        peer->out.sent > ack->index && peer->out.progress_ns != now_ns &&
        !is_replaceable(durable, peer))
        peer->out.progress_ns = now_ns;
    if (ack->has_gap && now_ns >= peer->out.rewind_ns) {
        peer->out.rewind_ns = now_ns + retry_pause_ns(durable->env.context, PING_MS, 0);
        peer_stream_rewind(durable, peer);
    }
    if (peer->out.ops.first == NULL && !peer->out.has_new_ousts &&
        !chain_is_empty(&peer->out.ousts)) {
        chain_clear(&durable->emitter->chains, &peer->out.ousts);
        peer->in.must_acknowledge = peer->in.stream != 0; /* its probe is answered now */
    }
    /* An answer to a ping does not show that its disk works again, so it gets something to save. */
    if (peer->out.has_failed && durable->quorum.replicas > 0 && peer->out.acknowledged == 0) {
        if (peer->out.ops.first == NULL)
            peer_stream_send(durable, peer->instance, &(struct durable_op){.type = DURABLE_FENCE});
    } else if (peer->out.has_failed && now_ns >= peer->out.pause_ns) {
        peer->out.has_failed = false;
        replicator_peers_changed(&durable->replicator);
    }
    peer_stream_activate(durable, peer);
    return true;
}

void peer_stream_abandon(struct durable *durable, struct durable_peer *peer, uint64_t pause_ms)
{
    if (!peer->out.has_failed && peer->out.timeouts < DOUBLINGS_MAX &&
        peer_stream_has_timed_out(durable, peer))
        peer->out.timeouts++;
    peer->out.has_bulk = false;
    peer->out.window_extra = 0;
    drop_chunks(durable, peer);
    peer->out.stream = durable_new_handle(durable);
    peer->out.first_ticket = durable->serials.ticket;
    peer->out.refusals = 0;
    peer->out.has_failed = peer->out.needs_sweep = true;
    peer->out.has_new_ousts = !chain_is_empty(&peer->out.ousts);
    peer->out.pause_ns = durable_now_ns(durable) + pause_ms * MS_NS;
    replicator_peers_changed(&durable->replicator);
    durable_request_update(durable);
    peer_stream_activate(durable, peer);
}

static bool is_stuck(const struct durable *durable, const struct durable_peer *peer, uint64_t ms)
{
    return peer->out.ops.first != NULL &&
           durable_now_ns(durable) - peer->out.progress_ns >= ms * MS_NS;
}

/* A link delivers only whole frames, so a slow one is silent while a large frame is under way. */
static uint64_t allowed_silence_ms(const struct durable *durable, const struct durable_peer *peer)
{
    uint64_t bytes = 0;
    bool is_large = peer->out.has_bulk;
    for (const struct op_chunk *chunk = peer->out.ops.first;
         chunk != NULL && bytes < FORWARD_FRAME_BYTES_AIM; chunk = chunk->next) {
        bytes += chunk->bytes;
        is_large |= chunk->bytes > OP_CHUNK_BYTES;
    }
    is_large |= peer->out.timeouts > 0 && bytes > OP_CHUNK_BYTES;
    if (!is_large || !durable_is_reachable(durable, peer))
        return REPLICA_TIMEOUT_MS;
    bytes += peer->out.has_bulk ? VALUE_SLICES * durable_slice_bytes(durable) : 0;
    return (REPLICA_TIMEOUT_MS + bytes / SLOW_BYTES_PER_MS) << peer->out.timeouts;
}

bool peer_stream_has_timed_out(const struct durable *durable, const struct durable_peer *peer)
{
    return is_stuck(durable, peer, REPLICA_TIMEOUT_MS) &&
           is_stuck(durable, peer, allowed_silence_ms(durable, peer));
}

bool peer_stream_is_silent(const struct durable *durable, const struct durable_peer *peer,
                           uint64_t ms)
{
    return !durable_is_reachable(durable, peer) || peer->out.has_failed ||
           is_stuck(durable, peer, ms);
}

/* ---- sending ---- */

/* Returns the clock for a probe or its answer, or 0 in a cluster without named sessions. */
static uint64_t clock_to_send(const struct durable *durable)
{
    return durable->env.lost_nodes->is_shared ? shared_clock_ms(durable->env.context) : 0;
}

static bool send_chunk(const struct durable *durable, struct link *link,
                       const struct durable_peer *peer, struct span body)
{
    struct durable_chunk fields = {.stream = peer->out.stream, .index = peer->out.sent};
    if (peer->sync.answered < peer->sync.probe || peer->sync.is_awaited)
        fields.probe = peer->sync.probe;
    if (fields.probe != 0 && durable->status.own.state != STATUS_STARTING)
        fields.clock_ms = clock_to_send(durable);
    const struct outgoing message = {
        .kind = KIND_REPLICATE, .schema = &durable_chunk_schema, .fields = &fields, .body = body};
    return link->forward.bytes < LINK_BYTES_MAX &&
           send_queue_send(&link->forward, &message) == ERROR_OK;
}

static void write_ousts(struct durable *durable, struct durable_peer *peer)
{
    struct chain_cursor cursor = {0};
    struct oust *oust;
    peer->out.has_new_ousts = false;
    while ((oust = chain_next(&peer->out.ousts, &cursor)) != NULL) {
        if (oust->stream == peer->out.stream)
            continue;
        oust->stream = peer->out.stream;
        op_stream_write(peer_stream_writer(durable, peer, false),
                        &(struct durable_op){.type = oust->record.bytes > 0 ? DURABLE_OVERRIDDEN
                                                                            : DURABLE_OUSTED,
                                             .record = oust->record,
                                             .bytes = name_key_span(&oust->key),
                                             .number = oust->number,
                                             .version = oust->version});
    }
}

/* Completes this iteration's chunks, and finds the first that was not sent. */
static void seal_chunks(struct durable *durable, struct durable_peer *peer)
{
    struct op_writer *ops = &peer->out.ops;
    if (peer->out.has_new_ousts)
        write_ousts(durable, peer);
    if (ops->defined.count > 0 &&
        ((durable->replicator.placing.count == 0 && ops->bulk_bytes == 0) ||
         ops->defined_bytes > DEFINED_BYTES_MAX))
        op_stream_forget(peer_stream_writer(durable, peer, false));
    ops->is_sealed = true;
    if (peer->out.unsent != NULL)
        return;
    peer->out.unsent = ops->first;
    for (uint64_t index = peer->out.acknowledged; index < peer->out.sent; index++)
        peer->out.unsent = peer->out.unsent->next;
}

bool peer_stream_is_busy(const struct durable *durable)
{
    const struct durable_peer *peer;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        const struct node *node = peers_find(durable->env.peers, peer->instance);
        if (peer->in.replicas > 0 && node != NULL &&
            (node->is_suspected || !durable_is_reachable(durable, peer)))
            return true;
    }
    return durable_is_adopting(durable);
}

static bool is_established(const struct durable *durable)
{
    return durable->sync.has_joined_established ||
           (durable->node.restored_ns != 0 &&
            durable_now_ns(durable) - durable->node.restored_ns >= SYNC_ESTABLISHED_MS * MS_NS);
}

static void send_acknowledgment(struct durable *durable, struct durable_peer *peer,
                                struct link *link)
{
    /* A node that was considered dead must first learn what was done in its absence. */
    bool answers = peer->in.probe != 0 && chain_is_empty(&peer->out.ousts);
    const struct durable_ack ack = {
        .stream = peer->in.stream,
        .index = disk_sync_track(durable->env.context, MESH_FILE_SESSIONS, &peer->in.saved,
                                 peer->in.index),
        .probe = answers ? peer->in.probe : 0,
        .head = answers ? directory_log_version(durable->env.directory) : 0,
        .view = answers ? census_view(durable) : 0,
        .clock_ms = answers ? clock_to_send(durable) : 0,
        .has_gap = peer->in.has_gap,
        .is_broken = peer->in.is_broken,
        .is_full = peer->in.is_full,
        .refusals = peer->in.refusals,
        .is_busy = answers && peer_stream_is_busy(durable),
        .is_established = answers && is_established(durable),
    };
    const struct outgoing message = {
        .kind = KIND_REPLICATED, .schema = &durable_ack_schema, .fields = &ack};
    (void)send_queue_send(&link->forward, &message); /* otherwise a ping asks for it again */
    peer->in.must_acknowledge = peer->in.has_gap = false;
}

static bool awaits_answer(const struct durable_peer *peer)
{
    return peer->out.ops.first != NULL || peer->out.has_failed || peer->sync.is_awaited ||
           peer->sync.answered < peer->sync.probe;
}

/* Only a ping reveals a lost chunk, or a receiver that waits for its disk. While chunks are
 * unacknowledged, one is therefore sent several times before the stream would time out. */
static bool is_ping_due(const struct durable *durable, const struct durable_peer *peer)
{
    return retry_is_due(&peer->out.ping, durable->env.context) ||
           (peer->out.ops.first != NULL &&
            durable_now_ns(durable) - peer->out.ping.sent_ns >= REPLICA_TIMEOUT_MS / 5 * MS_NS);
}

/* Returns whether the next chunk must wait for the acknowledgment of earlier slices. */
static bool is_window_full(const struct durable *durable, const struct durable_peer *peer)
{
    uint64_t bytes = 0;
    if (!peer->out.unsent->is_bulk)
        return false;
    for (const struct op_chunk *at = peer->out.ops.first; at != peer->out.unsent; at = at->next)
        bytes += at->is_bulk ? at->bytes : 0;
    return bytes >= window_bytes(durable, peer);
}

static void flush_peer(struct durable *durable, struct durable_peer *peer)
{
    struct link *link = links_of_instance(durable->env.context->links, peer->instance);
    seal_chunks(durable, peer);
    if (link == NULL || !link->forward_up)
        return;
    if (peer->in.must_acknowledge && peer->in.refusals == 0)
        send_acknowledgment(durable, peer, link);
    struct op_chunk *chunk;
    while ((chunk = peer->out.unsent) != NULL && !is_window_full(durable, peer) &&
           send_chunk(durable, link, peer, span_of(chunk->data, chunk->bytes))) {
        peer->out.unsent = chunk->next;
        peer->out.sent++;
        chunk->sent_ns = durable_now_ns(durable);
    }
    if (peer->in.must_acknowledge) /* it counts only behind the refusals */
        send_acknowledgment(durable, peer, link);
    if (awaits_answer(peer) && is_ping_due(durable, peer)) {
        retry_sent(&peer->out.ping, durable->env.context, PING_MS);
        if (!link->forward.is_blocked)
            (void)send_chunk(durable, link, peer, (struct span){0});
    }
    if (peer->out.unsent != NULL && !link->forward.is_blocked && !is_window_full(durable, peer))
        durable_tick_in(durable, 1);
    if (peer->out.ops.first == NULL && peer->out.acknowledged > 0 && !peer->out.has_failed &&
        !durable_is_placing(durable)) {
        peer->out.has_bulk = false;
        peer->out.timeouts = 0;
    }
}

void peer_stream_flush(struct durable *durable)
{
    struct list_node *next;
    for (struct list_node *at = durable->peers.active.first; at != NULL; at = next) {
        struct durable_peer *peer = CONTAINER_OF(at, struct durable_peer, in_active);
        next = at->next;
        if (peer->is_member)
            flush_peer(durable, peer);
        if (!peer->is_member || !awaits_answer(peer))
            list_remove(&durable->peers.active, at);
    }
    if (durable->peers.active.count > 0)
        durable_tick_in(durable, PING_MS);
}

uint64_t peer_stream_committed(const struct durable *durable)
{
    uint64_t open = disk_commit_last_saved(durable) + 1;
    for (struct list_node *at = durable->peers.active.first; at != NULL; at = at->next) {
        const struct op_chunk *chunk =
            CONTAINER_OF(at, struct durable_peer, in_active)->out.ops.first;
        while (chunk != NULL && chunk->ticket == 0)
            chunk = chunk->next;
        if (chunk != NULL && chunk->ticket < open)
            open = chunk->ticket;
    }
    bool awaits_repair = open <= durable->quorum.ticket || durable->replicator.blocking.count > 0;
    return awaits_repair ? durable->emitter->gate.committed : open - 1;
}
