/* replicator.c - all holders of a session are sent the same changes, so they share one cursor. */
#include "mesh/durable/replicas/replicator.h"

#include "mesh/durable/host/host_state.h"
#include "mesh/durable/named.h"
#include "mesh/durable/replicas/inbox_copy.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/durable/replicas/state_codec.h"
#include "mesh/durable/storage/disk_commit.h"
#include "mesh/durable/storage/survivors.h"
#include "mesh/emit/api/subscriptions.h"
#include "mesh/service_base/placement.h"

enum {
    LAZY_AT_ONCE = 1024,
    PLACED_AT_ONCE = 256,           /* about a millisecond of work */
    PLACING_BYTES_MAX = 512 * 1024, /* unacknowledged; more would delay commits behind them */
};

static const struct state_cursor nothing;

/* ---- targets ---- */

static bool is_usable(const struct durable_peer *peer)
{
    return peer->is_member && peer->was_linked && !peer->out.has_failed;
}

static uint32_t find_holder(const struct named *named, const struct durable_peer *peer)
{
    uint32_t at = 0;
    while (at < named->host.holder_count && named->host.holders[at].peer != peer)
        at++;
    return at;
}

struct eligibility {
    const struct durable *durable;
    const struct named *named; /* a full member must hold it already; NULL: none counts as full */
    bool is_for_hints, is_leaving;
};

static bool is_small(const struct durable *durable, const struct named *named)
{
    return state_codec_is_small(durable, named_recipient(durable, named)->inbox.bytes);
}

static bool is_full_for(const struct durable *durable, const struct durable_peer *peer,
                        const struct named *named)
{
    return peer->out.full_until_ns != 0 && (peer->out.refuses_small || !is_small(durable, named));
}

/* Returns whether the peer holds the session (NULL: any) already, or has room for it. */
static bool can_hold(const struct durable *durable, const struct durable_peer *peer,
                     const struct named *named)
{
    return named == NULL || !is_full_for(durable, peer, named) ||
           find_holder(named, peer) < named->host.holder_count;
}

static bool is_eligible(const void *self, uint64_t instance)
{
    const struct eligibility *rule = self;
    const struct durable_peer *peer = durable_peer_of(rule->durable, instance);
    if (peer == NULL || !is_usable(peer))
        return false;
    bool takes_contents =
        !rule->is_for_hints || durable_now_ns(rule->durable) >= peer->out.hints_full_ns;
    return takes_contents && rule->is_leaving != member_status_is_staying(peer) &&
           can_hold(rule->durable, peer, rule->named);
}

/* Ranks the staying members. A leaving one is still better than none, or than no quorum. */
static uint32_t rank_eligible(struct eligibility rule, uint8_t bucket, uint64_t *instances,
                              uint32_t limit)
{
    require(limit <= TARGETS_OF_BUCKET_MAX);
    uint32_t count =
        placement_spread(rule.durable->env.peers, bucket, is_eligible, &rule, instances, limit);
    rule.is_leaving = true;
    if (count == 0 || count < rule.durable->quorum.replicas)
        count += placement_spread(rule.durable->env.peers, bucket, is_eligible, &rule,
                                  instances + count, limit - count);
    return count;
}

uint32_t replicator_rank_for_hints(const struct durable *durable, uint8_t bucket,
                                   uint64_t *instances, uint32_t limit)
{
    const struct eligibility rule = {.durable = durable, .is_for_hints = true};
    return rank_eligible(rule, bucket, instances, limit);
}

static struct replica_targets rank_members(const struct durable *durable, uint32_t bucket,
                                           const struct named *named)
{
    const struct eligibility rule = {.durable = durable, .named = named};
    uint64_t instances[TARGETS_OF_BUCKET_MAX];
    struct replica_targets targets = {
        .count = rank_eligible(rule, (uint8_t)bucket, instances, durable_replicas_wanted(durable))};
    for (uint32_t i = 0; i < targets.count; i++)
        targets.peers[i] = durable_peer_of(durable, instances[i]);
    return targets;
}

/* Chooses the bucket's targets. Returns whether they have changed. */
static bool rank_bucket(struct durable *durable, uint32_t bucket)
{
    const struct replica_targets before = durable->replicator.targets[bucket];
    durable->replicator.targets[bucket] = rank_members(durable, bucket, NULL);
    return memcmp(durable->replicator.targets[bucket].peers, before.peers, sizeof before.peers) !=
           0;
}

/* Returns the targets of the session's bucket, with substitutes for those that are full. */
static struct replica_targets targets_of(const struct durable *durable, const struct named *named)
{
    const struct replica_targets *targets = &durable->replicator.targets[named_bucket(named)];
    for (uint32_t i = 0; i < targets->count; i++) {
        if (targets->peers[i]->out.full_until_ns != 0)
            return rank_members(durable, named_bucket(named), named);
    }
    return *targets;
}

/* Returns whether the targets are the session's first holders, in order. */
static bool is_placed(const struct named *named, const struct replica_targets *targets)
{
    uint32_t i = 0;
    while (i < targets->count && i < named->host.holder_count &&
           named->host.holders[i].peer == targets->peers[i])
        i++;
    return i == targets->count;
}

/* Returns whether it also has no former holders. */
static bool is_settled(const struct named *named, const struct replica_targets *targets)
{
    return named->host.holder_count == targets->count && is_placed(named, targets);
}

void replicator_place_later(struct durable *durable, struct named *named)
{
    const struct replica_targets targets = targets_of(durable, named);
    if (!named->host.is_stored || is_settled(named, &targets) ||
        list_has(&durable->replicator.placing, &named->host.in_placing))
        return;
    list_append(&durable->replicator.placing, &named->host.in_placing);
    durable_request_flush(durable);
}

static void begin_scan(struct durable *durable)
{
    durable->replicator.hosted_scan = (struct named_scan){.is_running = true};
    replicator_continue_scan(durable);
}

/* Returns whether any bucket's targets have changed. */
static bool rank_buckets(struct durable *durable)
{
    bool has_changed = false;
    durable->replicator.has_new_peers = false;
    durable->replicator.needs_sweep = true;
    durable_request_flush(durable);
    for (uint32_t bucket = 0; bucket < RECORD_BUCKETS; bucket++)
        has_changed = rank_bucket(durable, bucket) || has_changed;
    durable->replicator.placement += has_changed;
    if (durable_lacks_replicas(durable))
        quorum_begin_repair(&durable->quorum);
    survivors_targets_changed(&durable->survived);
    return has_changed;
}

void replicator_choose_targets(struct durable *durable)
{
    if (rank_buckets(durable))
        begin_scan(durable);
}

/* ---- holders ---- */

static void remove_holder(struct named *named, uint32_t at)
{
    struct hosted_part *host = &named->host;
    host->holder_count--;
    memmove(&host->holders[at], &host->holders[at + 1],
            (host->holder_count - at) * sizeof host->holders[0]);
}

/* Keeps the holders out of the record until one has confirmed. A restarted node discards a session
 * from its file if a listed holder is running, so that holder must have every committed change. */
static void note_only_copy(const struct durable *durable, struct named *named)
{
    const struct recipient *recipient = named_recipient(durable, named);
    if (named->host.is_unreplicated && (recipient->inbox.count > 0 || recipient->last_stamp != 0) &&
        durable->env.context->config->persists_topics)
        named->host.is_only_copy = true;
}

static void lose_holder(struct durable *durable, struct named *named, uint32_t at)
{
    remove_holder(named, at);
    named_update_gauge(durable, named);
    note_only_copy(durable, named);
    named_changed(durable, named, RECIPIENT_CHANGED_RECORD | RECIPIENT_CHANGED_LAZILY);
}

/* Removes the holders whose stream was abandoned. Whatever writes to holders calls this first,
 * because the scan may not have reached the session yet. */
static void prune_holders(struct durable *durable, struct named *named)
{
    for (uint32_t at = named->host.holder_count; at-- > 0;) {
        const struct holder *holder = &named->host.holders[at];
        if (holder->ticket == 0 || holder->ticket >= holder->peer->out.first_ticket)
            continue;
        named_note_absent_copy(durable, named, holder->peer->instance);
        lose_holder(durable, named, at);
    }
}

/* Returns whether a change waits for its commit, and needs another holder for that (quorum.h). */
static bool lacks_quorum(const struct durable *durable, const struct named *named)
{
    return durable->quorum.replicas > 0 && named->host.is_stored &&
           named->host.holder_count < durable->replicator.targets[named_bucket(named)].count &&
           named_recipient(durable, named)->ticket > durable->emitter->gate.committed;
}

static void review_holders(struct durable *durable, struct named *named)
{
    if (named->session == NULL)
        return;
    prune_holders(durable, named);
    if (lacks_quorum(durable, named))
        named_changed(durable, named, RECIPIENT_CHANGED_INBOX);
    named_review_absent_copy(durable, named);
    replicator_place_later(durable, named);
}

void replicator_continue_scan(struct durable *durable)
{
    named_continue_scan(durable, &durable->replicator.hosted_scan, review_holders);
}

void replicator_refused(struct durable *durable, struct durable_peer *peer, uint64_t handle)
{
    struct named *named = named_find_handle(durable, handle);
    peer->out.refusals++;
    peer->out.full_until_ns = durable_now_ns(durable) + REPLICA_REFUSED_MS * MS_NS;
    if (named == NULL || find_holder(named, peer) == named->host.holder_count)
        return;
    peer->out.refuses_small = peer->out.refuses_small || is_small(durable, named);
    /* The peer may have been released and chosen again since, and have stored that replica. */
    peer_stream_send(durable, peer->instance,
                     &(struct durable_op){.type = DURABLE_DROP, .handle = handle});
    lose_holder(durable, named, find_holder(named, peer));
    replicator_place_later(durable, named);
}

void replicator_retry_peer(struct durable *durable, struct durable_peer *peer)
{
    peer->out.full_until_ns = 0;
    peer->out.refuses_small = false;
    begin_scan(durable);
}

static void release_last_holder(struct durable *durable, struct named *named)
{
    struct durable_peer *peer = named->host.holders[--named->host.holder_count].peer;
    op_stream_write(peer_stream_writer(durable, peer, true),
                    &(struct durable_op){.type = DURABLE_DROP, .handle = named->handle});
}

void replicator_forget(struct durable *durable, struct named *named)
{
    prune_holders(durable, named);
    while (named->host.holder_count > 0)
        release_last_holder(durable, named);
}

void replicator_drop_peer(struct durable *durable, struct durable_peer *peer, uint64_t pause_ms)
{
    if (durable->quorum.replicas > 0 && !peer->out.has_failed)
        quorum_begin_repair(&durable->quorum);
    if (peer->out.ops.first != NULL && !peer->out.has_failed) /* it will never confirm these */
        disk_commit_await(durable, durable->serials.ticket - 1);
    peer_stream_abandon(durable, peer, pause_ms);
    (void)rank_buckets(durable);
    begin_scan(durable);
}

void replicator_confirm(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    prune_holders(durable, named);
    named_update_gauge(durable, named);
    if (durable->replicator.needs_sweep && durable->quorum.replicas > 0)
        durable_request_flush(durable);
    if (host->is_only_copy && !host->is_unreplicated) {
        host->is_only_copy = false;
        named_changed(durable, named, RECIPIENT_CHANGED_RECORD | RECIPIENT_CHANGED_LAZILY);
    }
    const struct replica_targets targets = targets_of(durable, named);
    uint32_t count = targets.count;
    if (host->holder_count <= count || count < durable->quorum.replicas ||
        host_state_is_frozen(durable, named) || !is_placed(named, &targets))
        return;
    for (uint32_t i = 0; i < count; i++) {
        if (!named_has_copy(durable, &host->holders[i]))
            return;
    }
    while (host->holder_count > count)
        release_last_holder(durable, named);
    named_changed(durable, named, RECIPIENT_CHANGED_RECORD | RECIPIENT_CHANGED_LAZILY);
}

/* Returns whether the session was sent to a member, whose stream must not carry it again. */
static bool is_in_transfer(const struct durable *durable, const struct named *named)
{
    const struct durable_peer *receiver =
        durable_peer_of(durable, host_state_receiver(durable, named));
    return receiver != NULL && receiver->is_member && durable->quorum.replicas == 0;
}

/* The record lists the holders, so it changes with them. */
static void note_new_holders(struct durable *durable, struct named *named)
{
    named->record_count++;
    named_mark_unsaved(durable, named);
    settlements_await_commit(durable, &(struct settlement){.ticket = durable_take_ticket(durable),
                                                           .handle = named->handle});
}

/* Makes the sender of a handover the first holder, if it has kept the inbox for that. */
static void add_keeper(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    struct durable_peer *peer = host->holder_count == 0 ? inbox_copy_keeper(durable, named) : NULL;
    if (peer == NULL || !is_usable(peer))
        return;
    host->holders[host->holder_count++] = (struct holder){.peer = peer};
    note_new_holders(durable, named);
}

/* Returns whether all targets can be given the session now. */
static bool prepare_targets(struct durable *durable, struct named *named,
                            const struct replica_targets *targets)
{
    bool are_ready = true;
    for (uint32_t i = 0; i < targets->count; i++) {
        if (find_holder(named, targets->peers[i]) == named->host.holder_count)
            are_ready = inbox_copy_prepare(durable, named, targets->peers[i]) && are_ready;
    }
    return are_ready;
}

/* Holds all commits back until the session is placed, or lets them continue. The tickets that have
 * waited then commit only together with the one that carries the session. */
static void set_blocking(struct durable *durable, struct named *named, bool is_blocking)
{
    struct list *blocking = &durable->replicator.blocking;
    named->host.must_place = is_blocking;
    if (is_blocking == list_has(blocking, &named->host.in_blocking))
        return;
    if (blocking->count == 0)
        durable->replicator.notice_ns = durable_now_ns(durable) + COPY_NOTICE_MS * MS_NS;
    if (is_blocking) {
        list_append(blocking, &named->host.in_blocking);
    } else {
        list_remove(blocking, &named->host.in_blocking);
        quorum_hold_until(&durable->quorum, durable_take_ticket(durable));
    }
}

/* Moves the targets to the front of the holders. Returns false, and leaves the session queued,
 * while its inbox is being copied to one of them. */
static bool place(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    prune_holders(durable, named);
    const struct replica_targets targets = targets_of(durable, named);
    if (!host->must_place && host->holder_count == 0)
        note_only_copy(durable, named);
    bool is_done = host_state_is_released(durable, named) || is_in_transfer(durable, named) ||
                   is_settled(named, &targets);
    if (!is_done && !prepare_targets(durable, named, &targets)) {
        bool is_awaited = host->must_place || lacks_quorum(durable, named) ||
                          list_has(&durable->replicator.blocking, &host->in_blocking);
        set_blocking(durable, named, is_awaited && host->holder_count < targets.count);
        replicator_place_later(durable, named);
        return false;
    }
    set_blocking(durable, named, false);
    list_remove(&durable->replicator.placing, &host->in_placing);
    if (is_done)
        return true;
    for (uint32_t rank = 0; rank < targets.count; rank++) {
        struct holder holder = {.peer = targets.peers[rank]};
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
    note_new_holders(durable, named);
    return true;
}

/* ---- writing ---- */

/* A departing member's replica is about to end, so it cannot take the place of the disk. */
static bool has_lasting_holder(const struct hosted_part *host)
{
    for (uint32_t rank = 0; rank < host->holder_count; rank++) {
        if (!host->holders[rank].peer->departure.is_departing)
            return true;
    }
    return false;
}

static void write_changes(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    if (durable->replicator.hosted_scan.is_running)
        prune_holders(durable, named);
    if (host->must_place)
        add_keeper(durable, named);
    if (host->must_place || lacks_quorum(durable, named))
        (void)place(durable, named);
    if (host->dirty != NULL)
        list_remove(host->dirty, &host->in_dirty);
    host->dirty = NULL;
    if (!has_lasting_holder(host) && named->session->is_durable)
        disk_commit_await(durable, named_recipient(durable, named)->ticket);
    bool has_record = host->replicated.record != named->record_count;
    if (has_record && host->replicated.record != 0 && named->session->is_durable)
        host->replicated.kept_bytes = named_recipient(durable, named)->kept_bytes;
    for (uint32_t rank = 0; rank < host->holder_count; rank++) {
        struct holder *holder = &host->holders[rank];
        inbox_copy_write(durable, named, peer_stream_writer(durable, holder->peer, true),
                         holder->ticket == 0 ? &nothing : &host->replicated, (uint8_t)rank,
                         DURABLE_STAYS);
        holder->ticket = holder->ticket != 0 ? holder->ticket : durable_take_ticket(durable);
    }
    host->replicated = state_codec_cursor(durable, named);
    if (has_record)
        emit_subscriptions_replicated(named_recipient(durable, named));
}

bool replicator_prepare_transfer(struct durable *durable, struct named *named, uint64_t instance,
                                 enum durable_transfer kind)
{
    struct durable_peer *peer = durable_peer_of(durable, instance);
    if (peer == NULL || !peer->is_member ||
        durable_fits_step(durable, named_inbox(durable, named), 0))
        return true;
    prune_holders(durable, named);
    bool has_inbox =
        find_holder(named, peer) < named->host.holder_count && durable->quorum.replicas == 0;
    return (has_inbox || inbox_copy_prepare(durable, named, peer)) &&
           (kind != DURABLE_HANDOVER || durable_replicas_wanted(durable) == 0 ||
            inbox_copy_prepare_kept(durable, named, peer));
}

void replicator_transfer(struct durable *durable, struct named *named, struct durable_peer *peer,
                         enum durable_transfer kind)
{
    struct hosted_part *host = &named->host;
    prune_holders(durable, named);
    uint32_t at = find_holder(named, peer);
    struct state_cursor since = nothing;
    /* Its last changes reach a holder only in the transfer, so they commit with that. As part of
     * a quorum, the receiver keeps its replica instead, because it may refuse the transfer. */
    bool was_holder = at < host->holder_count && durable->quorum.replicas == 0;
    if (was_holder) {
        since = host->replicated;
        remove_holder(named, at);
        named_update_gauge(durable, named);
        /* Should it stay silent, they commit without it, so the file must not list it any more. A
         * drain leaves the file as it is, to restore what it could not hand over. */
        if (!durable->departure.is_draining)
            named_mark_unsaved(durable, named);
    }
    named->record_count++; /* the receiver needs the times that are left now */
    host->must_place = false;
    write_changes(durable, named);
    inbox_copy_write(durable, named, peer_stream_writer(durable, peer, was_holder), &since, 0,
                     kind);
}

static bool has_backlog(const struct durable *durable, const struct named *named)
{
    const struct replica_targets targets = targets_of(durable, named);
    for (uint32_t i = 0; i < targets.count; i++) {
        if (targets.peers[i]->out.ops.bytes >= PLACING_BYTES_MAX)
            return true;
    }
    return false;
}

static void place_some(struct durable *durable)
{
    struct named *named;
    for (uint32_t left = PLACED_AT_ONCE;
         (named = EMIT_ITEM(durable->replicator.placing.first, named, host.in_placing)) != NULL;
         left--) {
        if (has_backlog(durable, named))
            return; /* its acknowledgment causes the next flush */
        if (left == 0) {
            durable_tick_in(durable, 0);
            return;
        }
        if (!place(durable, named))
            return; /* likewise */
        write_changes(durable, named);
    }
}

/* Places the sessions for which commits wait. The senders of handovers wait for those commits, and
 * without a notice they would send their sessions again. */
static void place_blocking(struct durable *durable)
{
    const struct durable_peer *peer;
    struct named *named;
    while ((named = EMIT_ITEM(durable->replicator.blocking.first, named, host.in_blocking)) !=
               NULL &&
           place(durable, named))
        write_changes(durable, named);
    if (named == NULL || durable_now_ns(durable) < durable->replicator.notice_ns)
        return;
    durable->replicator.notice_ns = durable_now_ns(durable) + COPY_NOTICE_MS * MS_NS;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (is_usable(peer))
            peer_stream_send(durable, peer->instance,
                             &(struct durable_op){.type = DURABLE_COPYING});
    }
}

/* Returns a bit for each bucket of which the peer is a target. */
static uint64_t buckets_of(const struct durable *durable, const struct durable_peer *peer)
{
    uint64_t buckets = 0;
    for (uint32_t bucket = 0; bucket < RECORD_BUCKETS; bucket++) {
        for (uint32_t i = 0; i < durable->replicator.targets[bucket].count; i++)
            buckets |= (uint64_t)(durable->replicator.targets[bucket].peers[i] == peer) << bucket;
    }
    return buckets;
}

/* Once every session is placed, the stale replicas of earlier streams are of no use. A peer also
 * learns which buckets it has, because the file may never list it (survivors.h). */
static void sweep_peers(struct durable *durable)
{
    struct durable_peer *peer;
    durable->replicator.needs_sweep = false;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        /* A peer that has refused a replica may not have been offered all others. */
        bool has_all = durable->replicator.reports_buckets && peer->out.full_until_ns == 0;
        uint64_t buckets = has_all ? buckets_of(durable, peer) : 0;
        bool is_outdated = buckets != 0 && peer->out.placement != durable->replicator.placement;
        if ((!peer->out.needs_sweep && !is_outdated) || !is_usable(peer))
            continue;
        peer->out.placement = buckets != 0 ? durable->replicator.placement : 0;
        peer->out.needs_sweep = false;
        op_stream_write(peer_stream_writer(durable, peer, false),
                        &(struct durable_op){.type = DURABLE_SWEEP,
                                             .number = buckets,
                                             .version = durable->replicator.placement});
    }
}

/* Lets the targets answer for the hosts that this node has survived, should it be lost too. */
static void pass_on_survived(struct durable *durable)
{
    struct durable_peer *peer;
    survivors_passed_on(&durable->survived);
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        uint64_t buckets = is_usable(peer) ? buckets_of(durable, peer) : 0;
        if (buckets != 0)
            survivors_write(durable, peer_stream_writer(durable, peer, false), buckets);
    }
}

static void write_some(struct durable *durable, const struct list *list, uint32_t limit)
{
    for (; list->first != NULL && limit > 0; limit--)
        write_changes(durable, CONTAINER_OF(list->first, struct named, host.in_dirty));
}

void replicator_flush(struct durable *durable)
{
    write_some(durable, &durable->table.urgent, UINT32_MAX);
    if (durable->node.stage >= DURABLE_STOPPING)
        write_some(durable, &durable->table.lazy, UINT32_MAX);
    else if (durable_now_ns(durable) >= durable->table.lazy_ns)
        write_some(durable, &durable->table.lazy, LAZY_AT_ONCE);
    if (durable->table.lazy.count > 0)
        durable_tick_at(durable, durable->table.lazy_ns);
    place_blocking(durable);
    place_some(durable);
    inbox_copy_update(durable);
    if (!durable->replicator.reports_buckets && durable->table.named.count > 0 &&
        durable->env.context->config->persists_topics)
        durable->replicator.reports_buckets = durable->replicator.needs_sweep = true;
    /* A frozen session gets no new replica, so a stale one may be the only other copy. A quorum
     * includes the stale ones until their successors are on disk. */
    bool may_need_stale = durable->table.unreplicated > 0 &&
                          (durable->table.contested > 0 || durable->quorum.replicas > 0);
    if (durable->replicator.needs_sweep && !durable_is_placing(durable) && !may_need_stale)
        sweep_peers(durable);
    if (durable->survived.is_due && !durable_is_placing(durable) && durable->table.unhosted == 0 &&
        !durable->adoption.replica_scan.is_running)
        pass_on_survived(durable);
}
