/* hosting.c - hosting_advance derives the next step from the session's state, so waking a session
 * needlessly is harmless. */
#include "mesh/durable/host/hosting.h"

#include "mesh/durable/host/clock_jump.h"
#include "mesh/durable/host/expiry.h"
#include "mesh/durable/host/host_state.h"
#include "mesh/durable/host/will.h"
#include "mesh/durable/host/will_grace.h"
#include "mesh/durable/moves/handover.h"
#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/recovery/merge.h"
#include "mesh/durable/recovery/name_tombstones.h"
#include "mesh/durable/replicas/inbox_stage.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/durable/replicas/replicator.h"
#include "mesh/durable/replicas/state_codec.h"
#include "mesh/emit/api/inboxes.h"
#include "mesh/emit/api/publishing.h"
#include "mesh/emit/api/subscriptions.h"
#include "mesh/service_base/tombstones.h"
#include "mesh/sessions/session_overrides.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/sessions/user_changes.h"
#include "mesh/sessions/will_state.h"

/* A login or an end writes several directory entries. An idle log pushes the first at once, and
 * would send the others after its pause, in another frame to each member. */
static void complete_push(struct durable *durable)
{
    if (directory_is_pushing(durable->env.directory))
        durable_push_with_flush(durable);
}

void hosting_connected(struct durable *durable, struct named *named, uint64_t barrier)
{
    struct hosted_part *host = &named->host;
    struct session *session = named->session;
    host_state_set_life(durable, named, HOST_CONNECTED);
    host->connected_ns = durable_now_ns(durable);
    merge_note_login(durable, named);
    named_clear_overdue(durable, named);
    host->adopted_from = host->expires_ns = host->will_ns = host->grace_ns = 0;
    session->terms->will_limit_ns = 0;
    host->taker.instance = 0;
    name_index_update_will(durable, named);
    if (host->is_stored || session->is_durable || will_state_of(session) != WILL_NONE)
        named_store(durable, named);
    named_changed(durable, named, RECIPIENT_CHANGED_RECORD);
    send_queue_block(&session->outbound);
    host->settling++;
    named_recipient(durable, named)->holds_welcome = true;
    named_recipient(durable, named)->skips_level_0 = true;
    losses_report_summary(durable->emitter, named_recipient(durable, named));
    following_update(durable->emitter, named_recipient(durable, named));
    /* A device that picks a new name for each connection may have a will that fell due just now.
     * Nothing orders sessions of different names, but the log's pause gives that will a lead.
     * After a handover, the login's barrier follows that of the transfer in frames of its own. */
    if (will_state_of(session) == WILL_NONE && host->arriving == 0)
        complete_push(durable);
    handover_settle(durable, named,
                    (struct settlement){.barrier = barrier, .number = host->name.number});
}

/* Returns whether a durable session continues after its connection has ended for this reason. */
static bool outlives(const struct durable *durable, const struct session *session)
{
    if (session->reason == CLOSE_REASON_CLOSED_BY_CLIENT)
        return session->terms->detaches;
    return session->reason != CLOSE_REASON_CLOSED_BY_CONTROLLER &&
           user_changes_status(durable->env.context, session) != USER_BARRED;
}

/* Applies the status of the session's user, and returns it. */
static enum user_status review_user(struct durable *durable, struct named *named)
{
    enum user_status status = user_changes_status(durable->env.context, named->session);
    if (status != USER_VALID)
        will_drop(durable, named);
    if (user_changes_update_suspension(durable->env.context, named->session, status))
        named_changed(durable, named, RECIPIENT_CHANGED_RECORD);
    return status;
}

void hosting_end(struct durable *durable, struct named *named, enum close_reason reason)
{
    struct hosted_part *host = &named->host;
    struct recipient *recipient = named_recipient(durable, named);
    if (host->life >= HOST_ENDING)
        return;
    /* Once the session has gone, nothing would show that its client has retried these on the other
     * side of a partition, as it does in handover.c. They were not acknowledged. After an eviction,
     * the other copy may still expect their retries, which would then look like duplicates. */
    bool has_timed_out = host->overdue.since_ns != 0 && !host->overdue.is_evicted;
    bool ends_everywhere = host->is_discarded || has_timed_out;
    bool may_have_retried = named_commit_is_blocked(durable) || reason == CLOSE_REASON_REPLACED;
    if (durable->quorum.replicas > 0 && recipient->emitting > 0 && ends_everywhere &&
        may_have_retried)
        window_cancel_unrouted(durable->emitter, recipient, 0);
    /* Nor would anything show that the client has stored newer values through the majority. */
    if (durable->sync.lacks_members && recipient->emitting > 0 &&
        will_state_of(named->session) != WILL_EMITTING)
        window_withdraw(durable->emitter, named->id);
    /* Its user was deleted or banned. By the time that an absent node returns with a copy, the name
     * may belong to somebody else, and only a tombstone would show that. */
    host->is_discarded |= reason == CLOSE_REASON_ACCESS_DENIED && named->session->is_durable;
    host_state_set_life(durable, named, HOST_ENDING);
    named_clear_overdue(durable, named);
    host->reason = reason;
    host->expires_ns = durable_now_ns(durable);
    named->session->terms->expiry_s = 0;
    emit_subscriptions_remove_all(durable->emitter, recipient, false);
    recipient_reassign(durable->emitter, recipient, 0, REASSIGN_ALL_HELD);
    named_changed(durable, named, RECIPIENT_CHANGED_RECORD);
}

/* Returns whether an ending session may give up its name. It must first have emitted its will, or
 * the will could follow the next connection's first message. It also outlasts a session that it has
 * replaced, which would otherwise never learn of that, and it waits for other members of its groups
 * to take its messages, of which it has the only replicated copy. */
static bool has_finished(const struct durable *durable, const struct named *named)
{
    uint64_t now_ns = durable_now_ns(durable), since_ns = named->host.expires_ns;
    bool has_outlasted = now_ns >= named->host.outlast_ns || named->host.taker.instance != 0;
    bool awaits_groups = named_recipient(durable, named)->reassigning > 0 &&
                         now_ns < since_ns + ENDING_GROUPS_MS * MS_NS;
    return will_state_of(named->session) == WILL_NONE && now_ns >= since_ns && has_outlasted &&
           !awaits_groups;
}

/* Replaces a WELCOME that no quorum has confirmed by a refusal, because other nodes may not have
 * the session that it promises. A client that was replaced or closed keeps it, so as not to
 * retry. */
static bool withdraw_welcome(struct durable *durable, struct named *named)
{
    struct session *session = named->session;
    const struct recipient *recipient = named_recipient(durable, named);
    const struct client_refused refused = {
        .code = ERROR_NOT_READY,
        .text = span_text("too few nodes have stored the session; try another node")};
    if (durable->quorum.replicas == 0 || !recipient->holds_welcome ||
        recipient->ticket <= durable->emitter->gate.committed ||
        (session->reason != CLOSE_REASON_NODE_STOPPING &&
         session->reason != CLOSE_REASON_CONNECTION_LOST))
        return false;
    send_queue_drop_all(&session->outbound);
    (void)send_queue_send(&session->outbound,
                          &(struct outgoing){.kind = KIND_REFUSED,
                                             .correlation = session->hello_correlation,
                                             .schema = &client_refused_schema,
                                             .fields = &refused});
    return true;
}

static void end_connection(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    struct session *session = named->session;
    uint64_t now_ns = durable_now_ns(durable);
    host_state_set_life(durable, named, HOST_OFFLINE);
    host->expires_ns = now_ns + (uint64_t)session->terms->expiry_s * 1000 * MS_NS;
    host->will_ns = now_ns + (uint64_t)session->terms->will_delay_s * 1000 * MS_NS;
    bool is_refused = withdraw_welcome(durable, named);
    /* MQTT can report a failed link to another node only by closing the connection. */
    bool is_unroutable = transport_traits_of(session->transport)->closes_after_refusal &&
                         named_recipient(durable, named)->fence == ERROR_CLUSTER_ROUTING;
    /* A client whose credentials were revoked logs in again at once, if it has the new ones. */
    if (session->reason == CLOSE_REASON_NODE_STOPPING ||
        session->reason == CLOSE_REASON_ACCESS_DENIED || is_refused || is_unroutable)
        host->grace_ns = now_ns + will_grace_ms(durable->env.context->config) * MS_NS;
    if (named_recipient(durable, named)->holds_welcome) /* GOODBYE must not come first */
        send_queue_unblock(&session->outbound);
    /* A substitute session is reported as new until its client has certainly read a WELCOME. A
     * stopping node sends that before its GOODBYE. After any other reason, the client may have
     * stopped reading earlier, and would then rely on subscriptions that it does not have. */
    if (session->reason == CLOSE_REASON_NODE_STOPPING && !is_refused)
        host->is_substitute = false;
    named_recipient(durable, named)->holds_welcome = false;
    name_index_update_will(durable, named);
    named_changed(durable, named, RECIPIENT_CHANGED_RECORD);
}

/* Notifies the waiting login that the session has ended. If this session had discarded an
 * unreachable one by a fresh login, that one can still be adopted. The login must then discard it
 * too, instead of resuming what the client has asked to forget. */
static void report_gone(struct durable *durable, const struct named *named)
{
    const struct hosted_part *host = &named->host;
    const struct durable_op gone = {.type = DURABLE_GONE,
                                    .bytes = name_key_span(&named->key),
                                    .number = host->name.number,
                                    .is_fresh = host->name.is_fresh &&
                                                durable_now_ns(durable) < host->outlast_ns};
    struct named_login *login = named_find_login(durable, &named->key);
    if (host->taker.instance != durable->env.context->instance) {
        peer_stream_send(durable, host->taker.instance, &gone);
    } else if (login != NULL && gone.is_fresh && gone.number > login->gone_number) {
        login->gone_number = gone.number;
        login->gone_is_fresh = true;
    }
}

static void log_unreported(struct context *context, struct session_id id)
{
    static const char why[] = "a lost node's share of the 32 MiB for changes of ended sessions is "
                              "full; if it returns with this session, its copy may lack them";
    count(context, COUNTER_session_overrides_dropped);
    outbox_notice(context->outbox, NOTICE_COMMAND_FORGOTTEN, (uint64_t[4]){id.instance, id.serial},
                  (struct span[3]){span_text(why)});
}

/* Sends a controller's changes to the nodes that may have another copy of a session that ends here.
 * Its client may be continuing the session on a node that is paused or cut off. Since this copy is
 * gone, no merge will follow, and a role that was removed here would stay valid there. */
static void report_overrides(struct durable *durable, const struct named *named)
{
    const struct hosted_part *host = &named->host;
    const struct durable_peer *peer;
    struct oust oust = {.key = named->key};
    if (!session_overrides_exist(named->session) || !host->is_stored ||
        !host_state_ends_here(durable, named) || named->session->is_retired)
        return;
    const struct name_holders holders = name_index_find(durable, &named->key, named->id);
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        bool may_have_copy = peer->out.has_failed || peer->instance == host->adopted_from ||
                             (holders.has_same_session && peer->instance == holders.live.instance);
        if (!may_have_copy || peer->is_gone || !peer->was_member)
            continue;
        if (peer->out.ousts.bytes > REPORTED_BYTES_MAX / durable->peers.all.count) {
            log_unreported(durable->env.context, named->id);
            continue;
        }
        if (oust.record.bytes == 0)
            oust.record = state_codec_encode_record(durable, named);
        if (oust.record.bytes > 0)
            peer_stream_oust(durable, peer->instance, &oust);
    }
}

/* Returns whether mesh/emit has nothing to pass on or to report when the inbox ends. */
static bool lacks_group_messages(const struct inbox *inbox)
{
    for (uint64_t at = inbox->first; at < inbox->next; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry != NULL && entry->group != 0)
            return false;
    }
    return true;
}

static void destroy(struct durable *durable, struct named *named)
{
    const struct hosted_part *host = &named->host;
    named->session->reason = host->reason;
    if (will_state_of(named->session) == WILL_EMITTING) /* a login has stopped waiting for it */
        window_withdraw(durable->emitter, named->id);
    report_overrides(durable, named);
    if (host_state_ends_here(durable, named))
        name_tombstones_write(durable, named);
    complete_push(durable);
    replicator_forget(durable, named);
    /* The group messages of a frozen session have gone with it. */
    if (host_state_is_frozen(durable, named) || lacks_group_messages(named_inbox(durable, named)))
        inbox_stage_discard(durable, named_inbox(durable, named));
    if (host->taker.instance != 0 && host->reason != CLOSE_REASON_MOVED)
        report_gone(durable, named);
    named_wake_login(durable, &named->key);
    named_destroy(durable, named);
}

bool hosting_disconnected(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    struct session *session = named->session;
    struct recipient *recipient = named_recipient(durable, named);
    if (host->life != HOST_OVER) {
        (void)review_user(durable, named);
        if (session->reason == CLOSE_REASON_CLOSED_BY_CONTROLLER)
            session->is_retired = true;
        fanout_session_ended(&session->outbound);
        following_stop(durable->emitter, recipient);
        bool was_connected = host->life == HOST_CONNECTED;
        if (was_connected)
            end_connection(durable, named);
        if (session->terms->expiry_s == 0 || !outlives(durable, session)) {
            host->is_discarded |= was_connected && session->is_durable &&
                                  session->reason != CLOSE_REASON_CLOSED_BY_CONTROLLER;
            hosting_end(durable, named, session->reason);
        }
    }
    if (host->life == HOST_OVER || (host->life == HOST_ENDING && has_finished(durable, named))) {
        destroy(durable, named);
        return false;
    }
    following_update(durable->emitter, recipient);
    recipient_restart(durable->emitter, recipient);
    named_wake(durable, named);
    return true;
}

void hosting_request(struct durable *durable, struct named *named, uint64_t instance, bool is_fresh)
{
    struct hosted_part *host = &named->host;
    uint64_t now_ns = durable_now_ns(durable);
    if (host->taker.instance == 0 || now_ns >= host->taker.until_ns) {
        host->taker.since_ns = now_ns;
        host->taker.drain_ns = 0;
        host->taker.input = INPUT_UNKNOWN;
    }
    host->taker.instance = instance;
    host->taker.is_fresh = is_fresh;
    host->taker.may_resume = false;
    host->taker.until_ns = now_ns + TAKEOVER_LEASE_MS * MS_NS;
    will_oust_former_host(durable, named);
    named_wake(durable, named);
}

void hosting_ousted(struct durable *durable, struct named *named, uint64_t version)
{
    /* The client has continued on the other node, whose copy lacked the level 2 keys of these
     * messages. That node has routed the client's retries as new messages, so routing the originals
     * now would deliver them twice. */
    window_cancel_unrouted(durable->emitter, named_recipient(durable, named), version);
    if (named->session->phase != SESSION_PHASE_OPEN)
        return;
    window_withdraw(durable->emitter, named->id);
    will_drop(durable, named);
    named_wake(durable, named);
    if (named->host.life == HOST_CONNECTED)
        sessions_close(durable->env.sessions, named->session, CLOSE_REASON_CONNECTION_LOST,
                       span_text("other nodes considered this one lost; connect again"));
}

/* Returns whether the taker has waited that long. Otherwise looks again soon. */
static bool has_waited(struct durable *durable, struct named *named, uint64_t ms)
{
    uint64_t since_ns = named->host.taker.since_ns;
    if (durable_now_ns(durable) - since_ns >= ms * MS_NS)
        return true;
    durable_arm(durable, &named->timer, durable_poll_ns(durable, since_ns));
    return false;
}

static uint64_t input_ping(const struct named *named)
{
    return CLIENT_PING_AFTER_INPUT | named->host.taker.since_ns;
}

/* Returns whether input may still be in the connection's socket or front end. A busy node reads its
 * sockets in any order, so a request for the session can overtake packets that arrived before it.
 * The first call sends a PING, whose answer follows those packets. */
static bool awaits_front_end(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    if (host->taker.input == INPUT_UNKNOWN &&
        transport_traits_of(named->session->transport)->confirms_input) {
        host->taker.input = INPUT_REQUESTED;
        sessions_send(durable->env.sessions, named->session,
                      &(struct outgoing){.kind = KIND_PING, .correlation = input_ping(named)});
    }
    return host->taker.input == INPUT_REQUESTED;
}

void hosting_confirm_input(struct durable *durable, const struct session *session,
                           uint64_t correlation)
{
    struct named *named = session->terms == NULL ? NULL : durable->table.by_slot[session->slot];
    if (named == NULL || named->host.taker.input != INPUT_REQUESTED ||
        correlation != input_ping(named))
        return;
    named->host.taker.input = INPUT_CONFIRMED;
    named_wake(durable, named);
}

/* Closes the connection of a session that a login has requested. Input that has already arrived on
 * it is processed first, because it may hold the client's last messages, or a GOODBYE that cancels
 * the will. */
static void advance_connected(struct durable *durable, struct named *named)
{
    named_recipient(durable, named)->is_being_replaced =
        named->host.taker.instance != 0 &&
        durable_now_ns(durable) - named->host.taker.since_ns >= TAKEOVER_INPUT_MS / 2 * MS_NS;
    /* Input that waits for the link to a failed node continues when that is declared dead. */
    bool may_hold_goodbye =
        will_state_of(named->session) != WILL_NONE && durable->emitter->routing.is_congested;
    if (named->host.taker.instance == 0 || named_recipient(durable, named)->holds_welcome ||
        (durable->hooks.has_input(durable->hooks.owner, named->session) &&
         !has_waited(durable, named, may_hold_goodbye ? DETECTION_TYPICAL_MS : TAKEOVER_INPUT_MS)))
        return;
    if (awaits_front_end(durable, named) && !has_waited(durable, named, TAKEOVER_INPUT_MS))
        return;
    if (named->session->phase == SESSION_PHASE_OPEN) /* the PING may have overflowed its queue */
        handover_replace(durable, named);
}

static void advance_ending(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    if (has_finished(durable, named) ||
        (host->taker.instance != 0 && has_waited(durable, named, TAKEOVER_WILL_MS) &&
         named_recipient(durable, named)->reassigning == 0)) {
        window_report_left_behind(durable->emitter, named->id,
                                  named_recipient(durable, named)->reassigning);
        handover_close(durable, named, host->reason);
    } else if (will_state_of(named->session) == WILL_NONE) {
        durable_arm(durable, &named->timer,
                    host->expires_ns > durable_now_ns(durable)
                        ? host->expires_ns
                        : durable_poll_ns(durable, host->expires_ns));
    }
}

/* Returns whether the messages that the session has sent have reached other nodes, or have had the
 * time to. Otherwise those of its next connection could overtake them. A group's level 2 message
 * that is left behind at the handover has no replica, so no timeout applies to those: the login
 * waits for them, and is refused if they take too long. */
static bool has_drained(struct durable *durable, struct named *named)
{
    const struct recipient *recipient = named_recipient(durable, named);
    struct hosted_part *host = &named->host;
    if (host->taker.drain_ns == 0)
        host->taker.drain_ns = durable_now_ns(durable);
    uint64_t earlier_ms = (host->taker.drain_ns - host->taker.since_ns) / MS_NS;
    if (recipient->reassigning + recipient->emitting == 0)
        return true;
    if (!has_waited(durable, named,
                    TAKEOVER_EMITS_MS + (recipient->reassigning > 0 ? earlier_ms : 0)))
        return false;
    if (!window_has_group_messages(durable->emitter, recipient))
        return true;
    durable_arm(durable, &named->timer, durable_poll_ns(durable, host->taker.since_ns));
    return false;
}

static bool has_silent_member(const struct durable *durable)
{
    const struct durable_peer *peer;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (peer->is_member && peer->was_linked &&
            peer_stream_is_silent(durable, peer, TAKEOVER_SILENT_MS))
            return true;
    }
    return false;
}

/* Lets a login on this node resume the session. Its client may have discarded the session a moment
 * ago, by a fresh login on a member that cannot reach this node. The login therefore waits until
 * that name could have arrived through other members. */
static void release_to_login(struct durable *durable, struct named *named)
{
    const struct named_login *login = named_find_login(durable, &named->key);
    if (login != NULL && login->taken_from == 0 && durable->env.peers->count > 2 &&
        has_silent_member(durable) && !has_waited(durable, named, TAKEOVER_RELAY_MS)) {
        will_postpone(durable, named->id, 0);
        return;
    }
    if (!named->host.taker.may_resume)
        will_supersede_former_host(durable, named);
    named->host.taker.may_resume = true;
    named_wake_login(durable, &named->key);
}

static void advance_offline(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    struct recipient *recipient = named_recipient(durable, named);
    if (host->taker.instance != 0)
        durable_arm(durable, &named->timer, host->taker.until_ns);
    else if (host->overdue.since_ns == 0)
        durable_arm(durable, &named->timer, host->expires_ns);
    if (recipient->has_stranded && host->taker.instance == 0) {
        recipient_reassign_stranded(durable->emitter, recipient);
        durable_arm(durable, &named->timer, durable_now_ns(durable) + STRANDED_MS * MS_NS);
    }
    bool awaits_will =
        will_state_of(named->session) == WILL_EMITTING || will_awaits_members(durable, named);
    if (host->taker.instance == 0 || (awaits_will && !has_waited(durable, named, TAKEOVER_WILL_MS)))
        return;
    if (host->taker.instance == durable->env.context->instance) {
        release_to_login(durable, named);
    } else if (host->settling == 0 && has_drained(durable, named)) {
        if (!replicator_prepare_transfer(durable, named, host->taker.instance, DURABLE_HANDOVER))
            return; /* the end of the copy wakes it, and so does the next TAKE */
        if (will_state_of(named->session) == WILL_EMITTING)
            will_finished(durable, named); /* it stays in the window, and must not be repeated */
        will_supersede_former_host(durable, named);
        handover_send(durable, named, host->taker.instance, DURABLE_HANDOVER);
    }
}

/* Closes the session if a controller has closed another copy of it. A frozen one is left to the
 * node that receives it. That node has the messages of its groups, and if both passed them on,
 * other members would get them twice. */
static bool enforce_tombstone(struct durable *durable, struct named *named)
{
    return !named->session->is_retired && !host_state_is_frozen(durable, named) &&
           tombstones_enforce(&durable->env, named->session);
}

void hosting_advance(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    uint64_t now_ns = durable_now_ns(durable);
    if (named->session->phase != SESSION_PHASE_OPEN || durable->node.stage == DURABLE_LEFT)
        return;
    clock_jump_apply(durable, named);
    if (durable->sync.phase == SYNC_PROBING) {
        handover_defer_review(durable, named);
        return;
    }
    if (now_ns >= host->taker.until_ns)
        host->taker.instance = 0;
    /* A tombstone that arrived while the session was frozen takes effect as soon as it thaws. */
    bool was_frozen = host_state_is_frozen(durable, named);
    if (enforce_tombstone(durable, named))
        return;
    enum handover_verdict verdict = handover_review(durable, named);
    if (verdict == VERDICT_WAITS || (was_frozen && enforce_tombstone(durable, named)))
        return;
    if (verdict != VERDICT_STAYS) {
        host->outlast_ns = 0;
        will_drop(durable, named);
        hosting_end(durable, named,
                    verdict == VERDICT_REPLACED ? CLOSE_REASON_REPLACED : CLOSE_REASON_MOVED);
    }
    /* A session that was adopted from a node that never received a ban has missed it, and must
     * neither stay available nor emit its will. The same goes for other changes of its user. */
    enum user_status status = review_user(durable, named);
    user_changes_apply_roles(durable->env.sessions, named->session);
    if (named->session->phase != SESSION_PHASE_OPEN)
        return;
    if (host->life == HOST_CONNECTED) {
        advance_connected(durable, named);
        return;
    }
    if (status == USER_BARRED)
        hosting_end(durable, named, CLOSE_REASON_ACCESS_DENIED);
    else if (status == USER_MISSING && now_ns < named->session->terms->missing_until_ns)
        durable_arm(durable, &named->timer, named->session->terms->missing_until_ns);
    else if (status == USER_MISSING && now_ns < host->expires_ns)
        host->expires_ns = now_ns; /* its client may be using a node that still has the user */
    if (host->taker.instance != 0 && host->taker.is_fresh) {
        host->is_discarded |= host->life != HOST_ENDING;
        hosting_end(durable, named, CLOSE_REASON_REPLACED);
    } else if (host->life == HOST_OFFLINE && host->taker.instance == 0 &&
               now_ns >= host->expires_ns && expiry_review(durable, named)) {
        hosting_end(durable, named, CLOSE_REASON_CONNECTION_LOST);
    }
    will_update(durable, named);
    if (host->life == HOST_ENDING)
        advance_ending(durable, named);
    else
        advance_offline(durable, named);
}
