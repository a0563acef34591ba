/* replicator.c - all holders of a session are sent the same changes, so they share one cursor. */
#include "mesh/durable/replicator.h"

#include "mesh/durable/named.h"
#include "mesh/durable/peer_stream.h"
#include "mesh/durable/state_codec.h"
#include "mesh/durable/survivors.h"
#include "mesh/service_base/placement.h"

enum {
    PLACED_AT_ONCE = 256,            /* about a millisecond of work */
    PLACING_BYTES_MAX = 1024 * 1024, /* unacknowledged; more would delay commits behind them */
};

static const struct state_cursor nothing;

/* ---- targets ---- */

static bool is_usable(const struct durable_peer *peer)
{
    return peer->is_member && peer->has_streams && peer->was_linked && !peer->out.has_failed;
}

static bool is_eligible(const void *durable, uint64_t instance)
{
    const struct durable_peer *peer = durable_peer_of(durable, instance);
    return peer != NULL && is_usable(peer);
}

/* Chooses the bucket's targets. Returns whether they have changed. */
static bool rank_bucket(struct durable *durable, uint8_t bucket)
{
    struct durable_peer *ranked[TARGETS_OF_BUCKET_MAX] = {NULL};
    uint64_t instances[TARGETS_OF_BUCKET_MAX];
    uint32_t limit = durable->env.context->config->copies_number;
    require(limit <= TARGETS_OF_BUCKET_MAX);
    uint32_t count =
        placement_rank(durable->env.peers, bucket, is_eligible, durable, instances, limit);
    for (uint32_t i = 0; i < count; i++)
        ranked[i] = durable_peer_of(durable, instances[i]);
    bool has_changed = memcmp(durable->targets[bucket].peers, ranked, sizeof ranked) != 0;
    memcpy(durable->targets[bucket].peers, ranked, sizeof ranked);
    durable->targets[bucket].count = count;
    return has_changed;
}

/* Returns whether the session's targets are its first holders, in order. */
static bool is_placed(const struct durable *durable, const struct named *named)
{
    uint32_t bucket = named_bucket(named), count = durable->targets[bucket].count, i = 0;
    while (i < count && i < named->host.holder_count &&
           named->host.holders[i].peer == durable->targets[bucket].peers[i])
        i++;
    return i == count;
}

void replicator_place_later(struct durable *durable, struct named *named)
{
    if (!named->host.is_stored || is_placed(durable, named) ||
        list_has(&durable->placing, &named->host.in_placing))
        return;
    list_append(&durable->placing, &named->host.in_placing);
    durable->has_output = true;
}

void replicator_choose_targets(struct durable *durable)
{
    struct named *named;
    bool has_changed = false;
    durable->has_new_peers = false;
    durable->needs_sweep = true;
    for (uint32_t bucket = 0; bucket < RECORD_BUCKETS; bucket++)
        has_changed = rank_bucket(durable, (uint8_t)bucket) || has_changed;
    durable->placement += has_changed;
    durable->survived.is_due = durable->survived.count > 0;
    for (uint32_t slot = 0; has_changed && (named = slots_next(&durable->named, &slot)) != NULL;) {
        if (named->session != NULL)
            replicator_place_later(durable, named);
    }
    durable->has_output = true;
}

/* ---- holders ---- */

static uint32_t find_holder(const struct named *named, const struct durable_peer *peer)
{
    uint32_t at = 0;
    while (at < named->host.holder_count && named->host.holders[at].peer != peer)
        at++;
    return at;
}

static void remove_holder(struct named *named, uint32_t at)
{
    struct hosted_part *host = &named->host;
    host->holder_count--;
    memmove(&host->holders[at], &host->holders[at + 1],
            (host->holder_count - at) * sizeof host->holders[0]);
}

static void release_last_holder(struct durable *durable, struct named *named)
{
    struct durable_peer *peer = named->host.holders[--named->host.holder_count].peer;
    op_stream_write(peer_stream_writer(durable, peer, true),
                    &(struct durable_op){.type = DURABLE_DROP, .handle = named->handle});
}

void replicator_forget(struct durable *durable, struct named *named)
{
    while (named->host.holder_count > 0)
        release_last_holder(durable, named);
}

void replicator_drop_peer(struct durable *durable, struct durable_peer *peer, uint64_t pause_ms)
{
    struct named *named;
    peer_stream_abandon(durable, peer, pause_ms);
    for (uint32_t slot = 0; (named = slots_next(&durable->named, &slot)) != NULL;) {
        uint32_t at = named->session == NULL ? 0 : find_holder(named, peer);
        if (named->session == NULL || at == named->host.holder_count)
            continue;
        remove_holder(named, at);
        named_update_gauge(durable, named);
        named_changed(durable, named, RECIPIENT_CHANGED_RECORD | RECIPIENT_CHANGED_LAZILY);
    }
    replicator_choose_targets(durable);
}

void replicator_confirm(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    uint32_t count = durable->targets[named_bucket(named)].count;
    named_update_gauge(durable, named);
    if (host->holder_count <= count || host->transfer.instance != 0 || !is_placed(durable, named))
        return;
    for (uint32_t i = 0; i < count; i++) {
        if (host->holders[i].ticket == 0 || host->holders[i].ticket > durable->emitter->committed)
            return;
    }
    while (host->holder_count > count)
        release_last_holder(durable, named);
    named_changed(durable, named, RECIPIENT_CHANGED_RECORD | RECIPIENT_CHANGED_LAZILY);
}

/* Returns whether the session was sent to a member, whose stream must not carry it again. */
static bool is_in_transfer(const struct durable *durable, const struct named *named)
{
    const struct durable_peer *receiver = durable_peer_of(durable, named->host.transfer.instance);
    return receiver != NULL && receiver->is_member;
}

/* Moves the targets to the front of the holders. The record lists them, so it changes. */
static void place(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    uint32_t bucket = named_bucket(named);
    list_remove(&durable->placing, &host->in_placing);
    host->must_place = false;
    if (is_in_transfer(durable, named) || is_placed(durable, named))
        return;
    for (uint32_t rank = 0; rank < durable->targets[bucket].count; rank++) {
        struct holder holder = {.peer = durable->targets[bucket].peers[rank]};
        uint32_t at = find_holder(named, holder.peer);
        if (at < host->holder_count) {
            holder = host->holders[at];
            remove_holder(named, at);
        } else if (host->holder_count == HOLDERS_MAX) {
            release_last_holder(durable, named);
        }
        memmove(&host->holders[rank + 1], &host->holders[rank],
                (host->holder_count++ - rank) * sizeof holder);
        host->holders[rank] = holder;
    }
    named->record_count++;
    named_mark_unsaved(durable, named);
    named_await(durable, &durable->committing,
                &(struct settlement){.ticket = durable->ticket, .handle = named->handle});
}

/* ---- writing ---- */

static void write_changes(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    if (host->must_place)
        place(durable, named);
    if (host->dirty != NULL)
        list_remove(host->dirty, &host->in_dirty);
    host->dirty = NULL;
    for (uint32_t rank = 0; rank < host->holder_count; rank++) {
        struct holder *holder = &host->holders[rank];
        state_codec_write(durable, named, peer_stream_writer(durable, holder->peer, true),
                          holder->ticket == 0 ? &nothing : &host->replicated, (uint8_t)rank,
                          DURABLE_STAYS);
        holder->ticket = holder->ticket != 0 ? holder->ticket : durable->ticket;
    }
    host->replicated = state_codec_cursor(durable, named);
}

void replicator_transfer(struct durable *durable, struct named *named, struct durable_peer *peer,
                         enum durable_transfer kind)
{
    struct hosted_part *host = &named->host;
    uint32_t at = find_holder(named, peer);
    struct state_cursor since = nothing;
    /* Its last changes reach a holder only in the transfer, so they commit with that. */
    bool was_holder = at < host->holder_count;
    if (was_holder) {
        since = host->replicated;
        remove_holder(named, at);
        named_update_gauge(durable, named);
    }
    named->record_count++; /* the receiver needs the times that are left now */
    host->must_place = false;
    write_changes(durable, named);
    state_codec_write(durable, named, peer_stream_writer(durable, peer, was_holder), &since, 0,
                      kind);
}

static bool has_backlog(const struct durable *durable, const struct named *named)
{
    uint32_t bucket = named_bucket(named);
    for (uint32_t i = 0; i < durable->targets[bucket].count; i++) {
        if (durable->targets[bucket].peers[i]->out.ops.bytes >= PLACING_BYTES_MAX)
            return true;
    }
    return false;
}

static void place_some(struct durable *durable)
{
    struct named *named;
    for (uint32_t left = PLACED_AT_ONCE;
         (named = EMIT_ITEM(durable->placing.first, named, host.in_placing)) != NULL; left--) {
        if (has_backlog(durable, named))
            return; /* its acknowledgment causes the next flush */
        if (left == 0) {
            durable_tick_in(durable, 0);
            return;
        }
        place(durable, named);
        write_changes(durable, named);
    }
}

/* Returns a bit for each bucket of which the peer is a target. */
static uint64_t buckets_of(const struct durable *durable, const struct durable_peer *peer)
{
    uint64_t buckets = 0;
    for (uint32_t bucket = 0; bucket < RECORD_BUCKETS; bucket++) {
        for (uint32_t i = 0; i < durable->targets[bucket].count; i++)
            buckets |= (uint64_t)(durable->targets[bucket].peers[i] == peer) << bucket;
    }
    return buckets;
}

/* Once every session is placed, the stale replicas of earlier streams are of no use. A peer also
 * learns which buckets it has, because the file may never list it (survivors.h). */
static void sweep_peers(struct durable *durable)
{
    struct durable_peer *peer;
    durable->needs_sweep = false;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers, &slot)) != NULL;) {
        uint64_t buckets = durable->reports_buckets ? buckets_of(durable, peer) : 0;
        bool is_outdated = buckets != 0 && peer->out.placement != durable->placement;
        if ((!peer->out.needs_sweep && !is_outdated) || !is_usable(peer))
            continue;
        peer->out.placement = buckets != 0 ? durable->placement : 0;
        peer->out.needs_sweep = false;
        op_stream_write(peer_stream_writer(durable, peer, false),
                        &(struct durable_op){.type = DURABLE_SWEEP,
                                             .number = buckets,
                                             .version = durable->placement});
    }
}

/* Lets the targets answer for the hosts that this node has survived, should it be lost too. */
static void pass_on_survived(struct durable *durable)
{
    struct durable_peer *peer;
    durable->survived.is_due = false;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers, &slot)) != NULL;) {
        if (is_usable(peer) && buckets_of(durable, peer) != 0)
            survivors_write(durable, peer_stream_writer(durable, peer, false));
    }
}

static void write_all(struct durable *durable, const struct list *list)
{
    while (list->first != NULL)
        write_changes(durable, CONTAINER_OF(list->first, struct named, host.in_dirty));
}

void replicator_flush(struct durable *durable)
{
    write_all(durable, &durable->urgent);
    if (durable_now_ns(durable) >= durable->lazy_ns || durable->stage >= DURABLE_STOPPING)
        write_all(durable, &durable->lazy);
    else if (durable->lazy.count > 0)
        durable_arm(durable, &durable->tick, durable->lazy_ns);
    place_some(durable);
    if (!durable->reports_buckets && durable->named.count > 0 &&
        durable->env.context->config->persists_topics)
        durable->reports_buckets = durable->needs_sweep = true;
    if (durable->needs_sweep && durable->placing.count == 0)
        sweep_peers(durable);
    if (durable->survived.is_due && durable->placing.count == 0 && durable->unhosted == 0)
        pass_on_survived(durable);
    durable->ticket++;
}
