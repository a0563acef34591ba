/* handover.c - while two nodes have one session, neither accepts messages for it. They would
 * arrive out of order, because the merge appends the loser's inbox to the winner's.
 *
 * (H1) Within one epoch, a session never accepts a message after it has refused one.
 * (H2) Every member's directory has some host of a session that moves, so that publishers there
 *      wait for it. The old host stays listed until a barrier of the new one has skipped nobody. */
#include "mesh/durable/moves/handover.h"

#include "mesh/durable/host/expiry.h"
#include "mesh/durable/host/host_state.h"
#include "mesh/durable/host/will.h"
#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/recovery/name_tombstones.h"
#include "mesh/durable/recovery/peer_sync.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/durable/replicas/replicator.h"
#include "mesh/durable/storage/session_backup.h"
#include "mesh/emit/api/inboxes.h"
#include "mesh/emit/api/lost_sessions.h"
#include "mesh/emit/api/publishing.h"
#include "mesh/emit/api/subscriptions.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/sessions/will_state.h"
#include "mesh/topics/read/pushed_subscriptions.h"

void handover_replace(struct durable *durable, struct named *named)
{
    count(durable->env.context, COUNTER_sessions_replaced);
    sessions_close(durable->env.sessions, named->session, CLOSE_REASON_REPLACED,
                   span_text("another client has connected with this session name"));
}

void handover_close(struct durable *durable, struct named *named, enum close_reason reason)
{
    host_state_set_life(durable, named, HOST_OVER);
    named->host.reason = reason;
    outbox_charge(durable->env.context->outbox, MOVE_WORK);
    sessions_close(durable->env.sessions, named->session, reason, (struct span){0});
}

bool handover_claim(struct durable *durable, struct session *session, uint32_t above)
{
    struct directory *directory = durable->env.directory;
    uint32_t highest = directory_locate(directory, session->id).epoch_highest;
    highest = highest > above ? highest : above;
    if (highest >= UINT32_MAX - 1 ||
        directory_session_claimed(directory, session->id, highest + 1) != ERROR_OK)
        return false;
    session->epoch = highest + 1;
    directory_session_changed(directory, session->id, sessions_state(session));
    return true;
}

bool handover_reclaim(struct durable *durable, struct named *named, uint32_t above)
{
    if (!handover_claim(durable, named->session, above))
        return false;
    named_changed(durable, named, RECIPIENT_CHANGED_RECORD);
    durable->hooks.opened(durable->hooks.owner, named->session);
    return true;
}

/* ---- the sender ---- */

void handover_send(struct durable *durable, struct named *named, uint64_t instance,
                   enum durable_transfer kind)
{
    struct hosted_part *host = &named->host;
    struct durable_peer *peer = durable_peer_of(durable, instance);
    host->taker.instance = 0;
    if (peer == NULL || !peer->is_member)
        return;
    /* When it is sent to the same member again, ADOPTED must last: that member may have ended the
     * session since, and thawing this copy would then bring it back. */
    if (host_state_receiver(durable, named) != instance)
        host_state_set_handover(durable, named, HANDOVER_SENT);
    session_backup_preserve(durable, named);
    window_leave_behind(durable->emitter, named_recipient(durable, named));
    window_withdraw(durable->emitter, named->id);
    host->transfer.receiver = instance;
    host->transfer.kind = kind;
    host->transfer.sent_ns = durable_now_ns(durable);
    host->transfer.version = named->version;
    host->transfer.stream = peer->out.stream;
    replicator_transfer(durable, named, peer, kind);
    host->transfer.end_bytes = peer->out.ops.popped_bytes + peer->out.ops.bytes;
    durable_arm(durable, &named->timer, host->transfer.sent_ns + 100 * MS_NS);
}

void handover_released(struct durable *durable, uint64_t instance, const struct durable_op *op)
{
    struct named *named = named_find_handle(durable, op->handle);
    if (named == NULL || host_state_receiver(durable, named) != instance ||
        named->host.transfer.version != op->version)
        return;
    session_backup_preserve(durable, named); /* the transfer may be older than the backup */
    bool is_replaced = named->host.transfer.kind == DURABLE_MERGE &&
                       !host_state_is_released(durable, named) &&
                       !name_index_find(durable, &named->key, named->id).has_same_session;
    if (!op->is_whole && !is_replaced) { /* (H2) */
        struct durable_peer *peer = durable_peer_of(durable, instance);
        require(peer != NULL); /* the operation came from its stream */
        host_state_set_handover(durable, named, HANDOVER_RELEASED);
        named->session->is_retired = true;
        sessions_note_departure(durable->env.sessions, named->session);
        named->host.transfer.stream = peer->in.stream;
        peer_sync_probe(durable, peer);
        name_index_leave_stub(durable, named);
        replicator_forget(durable, named);
        named->host.is_stored = false;
        named_update_gauge(durable, named);
        named_wake_login(durable, &named->key);
        return;
    }
    if (is_replaced)
        session_routes_note_merge(durable->emitter, named->id, durable->env.context->instance);
    handover_close(durable, named, is_replaced ? CLOSE_REASON_REPLACED : CLOSE_REASON_MOVED);
}

/* Restarts the wait for RELEASE while the transfer is advancing on a slow link, or while its
 * receiver is copying an inbox to a replica. */
static void note_progress(const struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    const struct durable_peer *peer = durable_peer_of(durable, host_state_receiver(durable, named));
    if (peer == NULL || peer->out.stream != host->transfer.stream)
        return;
    uint64_t progress_ns = peer->out.ops.popped_bytes < host->transfer.end_bytes
                               ? peer->out.progress_ns
                               : peer->in.copying_ns;
    if (progress_ns > host->transfer.sent_ns)
        host->transfer.sent_ns = progress_ns;
}

/* Returns whether RELEASE may still come. */
static bool awaits_release(const struct durable *durable, const struct named *named,
                           const struct name_entry *winner)
{
    const struct hosted_part *host = &named->host;
    const struct durable_peer *peer = durable_peer_of(durable, host_state_receiver(durable, named));
    uint64_t now_ns = durable_now_ns(durable), waited_ns = now_ns - host->transfer.sent_ns;
    if (peer == NULL || waited_ns >= HANDOVER_RELEASE_MS * MS_NS)
        return false;
    if (winner != NULL) /* a transfer in an abandoned stream is sent again */
        return winner->instance == peer->instance &&
               (peer->out.stream == host->transfer.stream || peer->out.has_failed);
    if (!peer->is_member)
        return now_ns - peer->lost_ns < HANDOVER_LOST_RECEIVER_MS * MS_NS;
    return host->transfer.kind == DURABLE_HANDOVER || waited_ns < HANDOVER_MERGE_MS * MS_NS;
}

/* Continues a frozen session here. It has refused messages meanwhile, and would get later ones
 * before them, so it keeps refusing until it has claimed a new epoch (H1). */
static void thaw(struct durable *durable, struct named *named)
{
    struct recipient *recipient = named_recipient(durable, named);
    if (!host_state_is_frozen(durable, named))
        return;
    host_state_set_handover(durable, named, HANDOVER_NONE);
    recipient->is_refusing = recipient->has_refused = true;
    replicator_place_later(durable, named);
}

void handover_refused(struct durable *durable, struct durable_peer *peer,
                      const struct durable_op *op)
{
    struct named *named = named_find_handle(durable, op->handle);
    if (named == NULL || host_state_receiver(durable, named) != peer->instance ||
        named->host.transfer.version != op->version || host_state_is_released(durable, named))
        return;
    peer->push.refused_until_ns = durable_now_ns(durable) + PUSH_REFUSED_MS * MS_NS;
    thaw(durable, named);
    named_wake(durable, named);
}

bool handover_refuse(struct durable *durable, struct durable_peer *peer,
                     const struct durable_op *state)
{
    if (!peer->is_member)
        return false;
    peer->in.refusals += state->transfer == DURABLE_STAYS;
    peer_stream_send(durable, peer->instance,
                     &(struct durable_op){.type = DURABLE_REFUSED,
                                          .handle = state->handle,
                                          .version = state->version,
                                          .transfer = state->transfer,
                                          .number = peer->in.stream});
    return true;
}

/* ---- conflicts ---- */

/* Returns whether DURABLE_OUSTED may still cancel messages that were held back during an isolation.
 * It needs the session's keys, and its sender is not the winner if the session has moved on. */
static bool awaits_oust(struct durable *durable, struct named *named)
{
    const struct durable_peer *peer;
    if (durable->emitter->gate.held_seq == 0 || named_recipient(durable, named)->emitting == 0)
        return false;
    durable_arm(durable, &named->timer, durable_now_ns(durable) + 100 * MS_NS);
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (peer->was_member && !peer->is_gone && !peer_sync_is_current(durable, peer))
            return true;
    }
    return false;
}

/* Returns whether an ending copy must stay until the winner has dealt with the will, and has sent
 * DURABLE_OUSTED. A winner that has adopted the session from here would otherwise take this copy's
 * end for proof that the will was emitted. One that got the session from an earlier copy on this
 * node would never send that. A login here cannot wait for the winner's grace period, within which
 * it cancels the will anyway. */
static bool awaits_adopters_will(const struct durable *durable, const struct named *named,
                                 const struct durable_name *winner)
{
    const struct hosted_part *host = &named->host;
    bool was_adopted_from_here = winner->number == host->name.number &&
                                 winner->base_host == durable->env.context->instance &&
                                 winner->base_epoch >= host->name.base_epoch;
    bool ends_with_will = host->life == HOST_ENDING && !host_state_is_frozen(durable, named) &&
                          will_state_of(named->session) == WILL_REGISTERED;
    return was_adopted_from_here && ends_with_will && host->taker.instance == 0;
}

/* Returns whether the winner may lack keys that have not committed here, and has then routed the
 * client's retries as new messages. Its own notice of that (DURABLE_OUSTED) does not outlast a
 * crash. If it still expects retries of this node's messages, the originals must go out: later ones
 * would raise the receivers' marks, and the retries would look like duplicates. */
static bool may_have_routed_retries(const struct durable *durable, const struct named *named,
                                    const struct durable_name *winner)
{
    if (durable->quorum.replicas == 0 || winner->number <= named->host.name.number)
        return false;
    bool expects_retries =
        (winner->retry_origins & durable_origin_bit(durable->env.context->instance)) != 0;
    bool has_all_keys = host_state_is_frozen(durable, named) &&
                        named_recipient(durable, named)->ticket <= durable->emitter->gate.committed;
    return !expects_retries && !has_all_keys;
}

/* Gives way to a session that ranks higher for the same name. This one's inbox is sent there to be
 * merged, unless it is ending anyway or a fresh login has discarded it. */
static enum handover_verdict lose(struct durable *durable, struct named *named,
                                  const struct name_entry *winner)
{
    struct hosted_part *host = &named->host;
    bool is_same = session_id_equal(winner->session, named->id);
    if (is_same && awaits_adopters_will(durable, named, &winner->name))
        return VERDICT_WAITS;
    /* The client is connected to the winner, so this copy's will would overwrite what it has
     * published there. So would the retries of this copy's retained writes. If the winner was only
     * adopted for the same login, its merge would take a missing will for one that was emitted. */
    if (!durable->quorum.is_majority || !is_same || host->life != HOST_OFFLINE ||
        winner->name.is_served || winner->name.number != host->name.number)
        will_drop(durable, named);
    if ((will_state_of(named->session) == WILL_EMITTING ||
         named_recipient(durable, named)->emitting > 0) &&
        winner->name.number > host->name.number)
        window_withdraw(durable->emitter, named->id);
    struct recipient *recipient = named_recipient(durable, named);
    if (recipient->emitting > 0 && may_have_routed_retries(durable, named, &winner->name))
        window_cancel_unrouted(durable->emitter, recipient, 0);
    if (winner->name.number > host->name.number)
        will_oust_former_host(durable, named);
    else
        will_report_to_adopter(durable, named, winner->instance);
    if (host->life == HOST_CONNECTED) {
        handover_replace(durable, named);
        return VERDICT_WAITS;
    }
    if (winner->name.number > host->name.number && awaits_oust(durable, named))
        return VERDICT_WAITS;
    if (host->life == HOST_ENDING ||
        (!is_same && durable_name_discards(&winner->name, host->name.number))) {
        /* A tombstone covers a login number, so after a tie it would end the winner too. */
        host->is_discarded |= host->life != HOST_ENDING && winner->name.number > host->name.number;
        thaw(durable, named);
        return is_same ? VERDICT_MOVED : VERDICT_REPLACED;
    }
    if (replicator_prepare_transfer(durable, named, winner->instance, DURABLE_MERGE))
        handover_send(durable, named, winner->instance, DURABLE_MERGE);
    return VERDICT_WAITS;
}

/* Returns whether another node lists the session in a state that is no older than this copy. */
static bool is_continuation(const struct name_entry *other, const struct named *named)
{
    const struct durable_name *own = &named->host.name;
    return session_id_equal(other->session, named->id) &&
           (other->name.number != own->number ? other->name.number > own->number
                                              : other->name.base_epoch >= own->base_epoch);
}

/* Returns whether the receiver of a handover has continued and ended the session, while a cut link
 * held its RELEASE back. Thawing this copy would bring the session back in an outdated state. */
static bool has_ended_at_receiver(struct durable *durable, struct named *named,
                                  const struct name_holders *holders)
{
    struct hosted_part *host = &named->host;
    const struct name_entry *live = &holders->live;
    const struct durable_peer *peer = durable_peer_of(durable, host_state_receiver(durable, named));
    if (peer == NULL || !peer->is_member)
        return false;
    if (live->instance == peer->instance && session_id_equal(live->session, named->id) &&
        host->transfer.kind == DURABLE_HANDOVER && live->name.base_epoch == named->session->epoch &&
        live->name.base_version >= host->transfer.version)
        host_state_set_handover(durable, named, HANDOVER_ADOPTED);
    return host_state_handover(durable, named) == HANDOVER_ADOPTED && live->instance == 0 &&
           !holders->has_pending && holders->number <= host->name.number &&
           !name_index_is_listed_by(durable, named->id, peer->instance);
}

/* Returns whether the node from which the session was adopted is back, and has ended it. */
static bool has_ended_there(struct durable *durable, struct named *named,
                            const struct name_holders *holders)
{
    const struct durable_peer *peer = durable_peer_of(durable, named->host.adopted_from);
    if (peer == NULL || !peer->is_member || holders->live.instance != 0 ||
        holders->number > named->host.name.number || is_continuation(&holders->lost, named))
        return false;
    if (peer_sync_is_current(durable, peer) && directory_is_synced(durable->env.directory) &&
        !routing_pause_is_active(durable->emitter) &&
        !name_index_is_listed_by(durable, named->id, peer->instance))
        return true;
    durable_arm(durable, &named->timer, durable_now_ns(durable) + 100 * MS_NS);
    return false;
}

/* Lets the session accept messages again, in the highest epoch (H1). */
static void stop_refusing(struct durable *durable, struct named *named)
{
    struct recipient *recipient = named_recipient(durable, named);
    if (recipient->has_refused || directory_locate(durable->env.directory, named->id).instance !=
                                      durable->env.context->instance) {
        if (!handover_reclaim(durable, named, named->session->epoch)) {
            durable_arm(durable, &named->timer, durable_now_ns(durable) + 100 * MS_NS);
            return;
        }
    }
    recipient->is_refusing = recipient->has_refused = false;
}

/* Returns whether a member may still depend on the listing of a released session (H2). */
static bool is_listing_needed(const struct durable *durable, const struct named *named)
{
    const struct durable_peer *peer = durable_peer_of(durable, host_state_receiver(durable, named));
    uint64_t now_ns = durable_now_ns(durable);
    /* If the receiver is lost, members that never got its entries know only this listing, and would
     * take the session for ended without it. It stays until a replica of any rank has adopted the
     * session, or else until those members have pulled the receiver's entries (lost_hosts.h). */
    if (peer == NULL ||
        (!peer->is_member && now_ns - peer->lost_ns >= HANDOVER_ORPHANED_MS * MS_NS))
        return false;
    bool has_ended =
        directory_locate(durable->env.directory, named->id).epoch == named->session->epoch &&
        peer_sync_is_current(durable, peer);
    uint64_t limit_ms =
        peer->in.stream == named->host.transfer.stream ? HANDOVER_LISTED_MS : HANDOVER_BROKEN_MS;
    return !has_ended && now_ns - named->host.transfer.sent_ns < limit_ms * MS_NS;
}

static void review_released(struct durable *durable, struct named *named)
{
    uint64_t now_ns = durable_now_ns(durable);
    if (!is_listing_needed(durable, named))
        handover_close(durable, named, CLOSE_REASON_MOVED);
    else
        durable_arm(durable, &named->timer, now_ns + 100 * MS_NS);
}

/* Returns when to review a contested session again. After a pause, all of a node's sessions are
 * contested at once, and polling each of them every few milliseconds would leave no time for the
 * merges that they wait for. So all together are polled about 16,000 times a second at most. */
static uint64_t next_review_ns(const struct durable *durable, const struct named *named)
{
    enum { BATCH = 64, BATCH_MS = 4, DELAY_MS_MAX = 2000 };
    uint64_t delay_ms = (uint64_t)(durable->table.contested / BATCH) * BATCH_MS;
    return durable_poll_ns(durable, named->host.contested_ns) +
           (delay_ms < DELAY_MS_MAX ? delay_ms : DELAY_MS_MAX) * MS_NS;
}

/* Returns whether the host of an adopted session is back, but its directory is not here yet. Other
 * members may already address this copy, for subscriptions that only the host's has. */
static bool awaits_former_host(struct durable *durable, struct named *named)
{
    const struct durable_peer *peer = durable_peer_of(durable, named->host.adopted_from);
    if (peer == NULL || !peer->is_member || peer_sync_is_current(durable, peer))
        return false;
    durable_arm(durable, &named->timer, durable_now_ns(durable) + 100 * MS_NS);
    return true;
}

/* Returns whether the session has got a message that it has no subscription for, and this node may
 * still lack the entries of a copy that has one. */
static bool awaits_logs(struct durable *durable, struct named *named)
{
    struct recipient *recipient = named_recipient(durable, named);
    recipient->awaits_logs = recipient->awaits_logs && routing_pause_is_active(durable->emitter);
    if (recipient->awaits_logs)
        durable_arm(durable, &named->timer, durable_now_ns(durable) + 100 * MS_NS);
    return recipient->awaits_logs;
}

enum handover_verdict handover_review(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    struct recipient *recipient = named_recipient(durable, named);
    const struct name_holders holders = name_index_find(durable, &named->key, named->id);
    const struct name_entry own = {
        .instance = durable->env.context->instance, .session = named->id, .name = host->name};
    const struct name_entry *winner =
        name_index_outranks(&holders.live, &own) ? &holders.live : NULL;
    uint64_t now_ns = durable_now_ns(durable);
    if (host_state_is_released(durable, named)) {
        review_released(durable, named);
        return VERDICT_WAITS;
    }
    if (host_state_is_frozen(durable, named) && has_ended_at_receiver(durable, named, &holders)) {
        handover_close(durable, named, CLOSE_REASON_MOVED);
        return VERDICT_WAITS;
    }
    bool is_alone =
        holders.live.instance == 0 && !holders.has_pending && !host_state_is_frozen(durable, named);
    named_note_contest(durable, named, !is_alone);
    if (host->contested_ns != 0) {
        expiry_reset(named);
        durable_arm(durable, &named->timer, next_review_ns(durable, named));
    }
    note_progress(durable, named);
    if (host_state_is_frozen(durable, named) && awaits_release(durable, named, winner))
        return VERDICT_WAITS;
    /* A receiver that has not answered may be serving the client behind a partition. */
    named_note_absent_copy(durable, named, host_state_receiver(durable, named));
    /* A tombstone acts like the fresh session that has left it. */
    const struct name_entry tombstone = {
        .name = {.number = name_tombstones_find(durable, &named->key) + 1, .is_fresh = true}};
    if (tombstone.name.number > host->name.number)
        return lose(durable, named, &tombstone);
    if (winner != NULL) {
        recipient->is_refusing = recipient->is_refusing || holders.has_same_session;
        return lose(durable, named, winner);
    }
    thaw(durable, named);
    if (name_tombstones_apply(durable, named, tombstone.name.number - 1))
        return VERDICT_WAITS;
    /* Messages are refused while another copy is known or suspected to exist. This copy would put
     * them ahead of the earlier ones that a merge brings, or drop those for a subscription that
     * only the other copy has. A merge that is overdue ends the refusal, because publishers' nodes
     * would give up. */
    if (awaits_logs(durable, named) || host->arriving > 0 || awaits_former_host(durable, named) ||
        (holders.has_same_session && now_ns - host->contested_ns < HANDOVER_RELEASE_MS * MS_NS))
        recipient->is_refusing = true;
    else if (recipient->is_refusing || holders.has_same_session)
        stop_refusing(durable, named);
    /* The merge is overdue. The other copy may have the first messages of a node that started
     * behind a partition, and they must still pass this one's marks after it has moved. */
    if (holders.has_same_session && !recipient->is_refusing)
        marks_list_first_gaps(&recipient->inbox.marks, &durable->env.context->memory);
    return has_ended_there(durable, named, &holders) ? VERDICT_MOVED : VERDICT_STAYS;
}

void handover_defer_review(struct durable *durable, struct named *named)
{
    const struct name_holders holders = name_index_find(durable, &named->key, named->id);
    if (holders.has_same_session || holders.has_pending) /* nothing wakes it when that is live */
        named_recipient(durable, named)->is_refusing = true;
}

/* ---- settlements ---- */

void handover_settle(struct durable *durable, struct named *named, struct settlement settlement)
{
    settlement.handle = settlement.release.copy = named->handle;
    settlement.release.replica_ns = durable_now_ns(durable) + HANDOVER_REPLICA_MS * MS_NS;
    settlement.ticket = named_recipient(durable, named)->ticket;
    if (settlement.barrier == 0)
        settlement.barrier = barrier_request(durable->emitter);
    bool is_committed = settlement.ticket <= durable->emitter->gate.committed;
    if (is_committed)
        settlements_await_barrier(durable, &settlement);
    else
        settlements_await_commit(durable, &settlement);
    durable_request_update(durable);
}

/* Returns whether every node that may be publishing has answered the barrier. One that was just
 * declared dead here may still follow the old host's log, and not know of that verdict yet. At the
 * end of a partition, so may any node of the other side that has not returned here yet. */
static bool has_reached_all(const struct durable *durable, uint64_t barrier)
{
    uint64_t now_ns = durable_now_ns(durable), recent_ns = HANDOVER_REFUTATION_MS * MS_NS;
    uint64_t since_ns = now_ns > recent_ns ? now_ns - recent_ns : 0;
    return barrier > durable->emitter->barrier.incomplete &&
           !lost_nodes_any_may_return(
               &durable->env, durable->env.lost_nodes->returned_ns > since_ns ? 0 : since_ns);
}

/* Returns whether the transfer has committed without a replica, as it does just after a partition,
 * when no stream is usable yet. The sender then still has the only other copy. */
static bool awaits_replica(const struct durable *durable, const struct settlement *settlement)
{
    const struct named *named = named_find_handle(durable, settlement->release.copy);
    const struct durable_peer *sender = durable_peer_of(durable, settlement->release.instance);
    bool lacks_replica =
        named != NULL && named->host.is_unreplicated && durable_replicas_wanted(durable) > 0;
    bool has_sender_room = sender != NULL && sender->out.full_until_ns == 0;
    return lacks_replica && has_sender_room &&
           durable_now_ns(durable) < settlement->release.replica_ns;
}

static void repeat_settlement(struct durable *durable, struct settlement settlement)
{
    settlement.handle = 0;
    settlements_await_repeat(durable, &settlement);
    durable_tick_in(durable, DURABLE_TICK_MS);
}

/* Sends RELEASE. If the barrier skipped a member, the former host must keep listing the session
 * (H2), so barriers are repeated, and a second RELEASE follows the first complete one. */
static void send_release(struct durable *durable, struct settlement settlement)
{
    bool is_repeat = settlement.release.until_ns != 0;
    bool is_whole = has_reached_all(durable, settlement.barrier);
    if (!is_repeat && awaits_replica(durable, &settlement)) {
        repeat_settlement(durable, settlement);
        return;
    }
    if (is_whole || !is_repeat)
        peer_stream_send(durable, settlement.release.instance,
                         &(struct durable_op){.type = DURABLE_RELEASE,
                                              .handle = settlement.release.handle,
                                              .version = settlement.release.version,
                                              .is_whole = is_whole});
    if (!is_repeat)
        settlement.release.until_ns = durable_now_ns(durable) + HANDOVER_LISTED_MS * MS_NS;
    if (!is_whole && durable_now_ns(durable) < settlement.release.until_ns)
        repeat_settlement(durable, settlement);
}

void handover_settled(struct durable *durable, const struct settlement *settlement)
{
    struct named *named = named_find_handle(durable, settlement->handle);
    if (settlement->release.instance != 0)
        send_release(durable, *settlement);
    if (named == NULL)
        return;
    struct hosted_part *host = &named->host;
    host->settling--;
    host->arriving -= settlement->release.instance != 0;
    struct recipient *recipient = named_recipient(durable, named);
    if (recipient->holds_welcome && settlement->number == host->name.number) {
        recipient->holds_welcome = recipient->skips_level_0 = false;
        /* The barrier has brought the directory of every node that may have an older session. */
        if (settlement->barrier > durable->emitter->barrier.incomplete &&
            lost_nodes_first_expected(&durable->env) == 0)
            host->login_census = 0;
        if (host->is_substitute)
            named_changed(durable, named, RECIPIENT_CHANGED_RECORD);
        host->is_substitute = false;
        send_queue_unblock(&named->session->outbound);
        recipient_wake(durable->emitter, recipient);
        replay_wake(durable->emitter, recipient);
        following_update(durable->emitter, recipient);
        pushed_subscriptions_restore(durable->env.topics, named->session);
    }
    named_wake(durable, named);
}
