/* adoption.c - adopting is always safe: if another node has the session too, handover.c merges the
 * two. */
#include "mesh/durable/recovery/adoption.h"

#include "mesh/durable/host/host_state.h"
#include "mesh/durable/host/hosting.h"
#include "mesh/durable/host/login_state.h"
#include "mesh/durable/host/will.h"
#include "mesh/durable/host/will_grace.h"
#include "mesh/durable/moves/handover.h"
#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/recovery/merge.h"
#include "mesh/durable/recovery/name_tombstones.h"
#include "mesh/durable/recovery/orphan_review.h"
#include "mesh/durable/recovery/recovery_audit.h"
#include "mesh/durable/recovery/revision.h"
#include "mesh/durable/replicas/inbox_copy.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/durable/replicas/replica_state.h"
#include "mesh/durable/replicas/replicator.h"
#include "mesh/durable/replicas/state_codec.h"
#include "mesh/durable/storage/session_backup.h"
#include "mesh/durable/storage/unhosted.h"
#include "mesh/emit/api/inboxes.h"
#include "mesh/emit/api/lost_sessions.h"
#include "mesh/emit/api/publishing.h"
#include "mesh/emit/api/subscriptions.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/tombstones.h"
#include "mesh/sessions/restoration.h"
#include "mesh/sessions/session_capacity.h"
#include "mesh/sessions/session_named.h"
#include "mesh/sessions/will_state.h"
#include "mesh/topics/read/pushed_subscriptions.h"

enum {
    REVIEW_MS = 100,
    REVIEWED_AT_ONCE = 512,
    REVIEWED_PER_PAUSE_MS = 100, /* orphans that only wait take a tenth of the time at most */
    OVERFLOW_LOG_MS = 60000,
    ADOPTED_AT_ONCE = 64, /* about five milliseconds of work in a large directory */
    ADOPTED_PER_BARRIER = 512,
    OFFER_REPEAT_MS = 1000,        /* a host refuses an offer while its session is moving */
    OFFERS_BYTES_MAX = 512 * 1024, /* unacknowledged; more would delay commits behind them */
};

/* ---- hosting a replica ---- */

static struct client_hello terms_of(const struct durable_record *record)
{
    return (struct client_hello){.expiry_s = record->expiry_s,
                                 .will = record->will,
                                 .will_value = record->will_value,
                                 .will_delay_s = record->will_delay_s,
                                 .keepalive_s = record->keepalive_s};
}

/* The claim comes last, and no event is queued before it. After a failure, other modules and nodes
 * have therefore not seen the session here, and do not take it for ended. */
static struct session *restore_session(struct durable *durable, const struct durable_record *record)
{
    struct sessions *sessions = durable->env.sessions;
    const struct client_hello terms = terms_of(record);
    struct session *session = session_named_restore(sessions, record, &terms);
    if (session == NULL)
        return NULL;
    struct recipient *recipient = recipient_get(durable->emitter, session);
    session->is_announced = true;
    pushed_subscriptions_merge(durable->env.topics, session, record->pushed);
    bool is_restored = recipient != NULL && merge_restore_subscriptions(durable, session, record) &&
                       handover_claim(durable, session, record->epoch);
    if (!is_restored && recipient != NULL) {
        emit_subscriptions_remove_all(durable->emitter, recipient, false);
        recipient_free(durable->emitter, recipient);
    }
    session->is_announced = false;
    session->changes = 0;
    if (is_restored)
        return session;
    session_named_discard(sessions, session);
    return NULL;
}

/* Like restore_session, for one that is still here, frozen, and has come back in a later epoch. It
 * stays in the directory throughout: other nodes may apply any prefix of this node's log, and would
 * drop their messages for a session that had closed. */
static struct session *reuse_session(struct durable *durable, struct named *frozen,
                                     const struct durable_record *record)
{
    struct emitter *emitter = durable->emitter;
    struct session *session = frozen->session;
    struct recipient *recipient = named_recipient(durable, frozen);
    const struct client_hello terms = terms_of(record);
    session_backup_preserve(durable, frozen);
    if (!handover_claim(durable, session, record->epoch) ||
        !session_named_update(durable->env.sessions, session, record, &terms))
        return NULL;
    pushed_subscriptions_merge(durable->env.topics, session, record->pushed);
    replicator_forget(durable, frozen);
    named_destroy(durable, frozen);
    emit_subscriptions_reset(emitter, recipient,
                             session->is_durable ? record->subscriptions : (struct span){0});
    recipient_free(emitter, recipient);
    require_memory(recipient_get(emitter, session));
    if (merge_restore_subscriptions(durable, session, record))
        return session;
    sessions_close(durable->env.sessions, session, CLOSE_REASON_MOVED, (struct span){0});
    return NULL;
}

/* Returns whether the receiver of a handover has got the session from another node instead. Its
 * epoch is then higher although it lacks what this copy has accepted, so the two must merge. */
static bool has_other_origin(const struct durable *durable, const struct named *hosted)
{
    const struct durable_name listed =
        session_names_find(durable->env.directory, hosted->id, hosted->host.transfer.receiver).name;
    return host_state_handover(durable, hosted) == HANDOVER_SENT &&
           listed.number > hosted->host.name.number && listed.base_host != 0 &&
           listed.base_host != durable->env.context->instance;
}

static bool was_handed_to(const struct durable *durable, const struct named *hosted,
                          uint64_t instance)
{
    return host_state_receiver(durable, hosted) == instance &&
           hosted->host.transfer.kind == DURABLE_HANDOVER && !has_other_origin(durable, hosted);
}

/* Returns whether the replica continues a session that this node has handed over. */
static bool continues(const struct durable *durable, const struct named *named,
                      const struct named *hosted)
{
    const struct durable_peer *source = named->replica.source;
    if (source == NULL || !session_id_equal(hosted->id, named->id) ||
        hosted->session->phase != SESSION_PHASE_OPEN)
        return false;
    bool has_left =
        host_state_is_released(durable, hosted) || was_handed_to(durable, hosted, source->instance);
    return has_left && state_codec_record(durable, named).epoch > hosted->session->epoch;
}

static bool has_group(struct span subscriptions)
{
    struct subscription subscription;
    enum error error;
    while (schema_group_next(&subscription_schema, &subscriptions, &subscription, &error)) {
        if (subscription.group.bytes > 0)
            return true;
    }
    return false;
}

/* Returns the number with which a session that is handed over outranks its sender. An adopted one
 * does so by its epoch already. If it is only pushed on, it keeps its number, and thus stays below
 * its original host, which may be serving the client behind a partition. */
static uint64_t number_after_handover(const struct durable *durable, const struct named *named,
                                      const struct durable_record *record)
{
    const struct name_entry sender = name_index_find(durable, &named->key, named->id).live;
    bool is_pushed_on = named_find_login(durable, &named->key) == NULL &&
                        sender.instance == named->replica.source->instance &&
                        sender.name.number == record->number && !sender.name.is_served;
    return record->number + !is_pushed_on;
}

static struct durable_name adopted_name(const struct durable *durable, const struct named *named,
                                        const struct durable_record *record, bool is_handover)
{
    return (struct durable_name){
        .number = is_handover ? number_after_handover(durable, named, record) : record->number,
        .base_epoch = record->epoch,
        .base_version = named->version,
        .base_host = state_codec_host(record),
        .is_fresh = record->is_fresh,
        .is_heir =
            record->subscriptions.bytes + record->cancellations.bytes == 0 && record->expiry_s > 0,
        .fresh_number = record->fresh_number};
}

static void start_timers(struct durable *durable, struct hosted_part *host,
                         const struct durable_record *record, bool is_handover)
{
    const struct mesh_config *config = durable->env.context->config;
    uint64_t now_ns = durable_now_ns(durable);
    uint64_t expires_ms =
        record->is_connected ? (uint64_t)record->expiry_s * 1000 : record->expires_in_ms;
    uint64_t will_ms =
        record->is_connected ? (uint64_t)record->will_delay_s * 1000 : record->will_in_ms;
    /* A session with a very short expiry must not end between its handover and its login. */
    if (is_handover && expires_ms < EXPIRY_LOGIN_MS)
        expires_ms = EXPIRY_LOGIN_MS;
    /* An outdated replica can be overdue although its client has returned since. If it expired at
     * once, it would discard the messages that it gets before a newer replica has merged with
     * it. */
    if (host->adopted_from != 0 && record->expiry_s > 0 && expires_ms < EXPIRY_RIVAL_MS)
        expires_ms = EXPIRY_RIVAL_MS;
    host->expires_ns = now_ns + expires_ms * MS_NS;
    host->will_ns = now_ns + will_ms * MS_NS;
    uint64_t grace_ms = will_grace_ms(config);
    if (record->is_connected)
        grace_ms += will_grace_detection_ms(config, record->keepalive_s);
    bool keeps_grace = is_handover || record->grace_ms > grace_ms;
    if (!is_handover || record->grace_ms > 0)
        host->grace_ns = now_ns + (keeps_grace ? record->grace_ms : grace_ms) * MS_NS;
}

static void note_absent_copies(struct durable *durable, struct named *named,
                               const struct durable_record *record)
{
    named_note_absent_copy(durable, named, record->absent_copy);
    named_note_absent_copy(durable, named, named->host.adopted_from);
}

/* Returns whether an adopted copy keeps all messages for subscriptions that it lacks. One with a
 * cancellation does not, because the listing of a lost host may still have that subscription. The
 * exceptions are likely to be outdated: a file that is not synced, and a replica whose holder was
 * stalled or suspected, and has had no answer from the host since. It may have been replaced. */
static bool may_accept_unmatched(const struct durable *durable, const struct replica_part *replica,
                                 const struct durable_record *record)
{
    if (record->cancellations.bytes == 0)
        return true;
    if (replica->source == NULL)
        return !durable->env.context->config->syncs_always;
    if (durable->quorum.is_majority) /* a ballot or a merge gives it the latest revision */
        return false;
    uint64_t silent_ns = durable->node.refuted_ns > durable->node.resumed_ns
                             ? durable->node.refuted_ns
                             : durable->node.resumed_ns;
    return silent_ns > replica->source->sync.answered_ns + STALL_BACKLOG_MS * MS_NS &&
           replica->source->lost_ns < silent_ns + DETECTION_TYPICAL_MS * MS_NS;
}

static void restore_history(struct hosted_part *host, const struct durable_record *record,
                            bool is_handover)
{
    host->is_substitute = record->is_substitute;
    host->must_release = record->must_release || !is_handover;
    host->first_number = record->first_number;
}

/* The host of an adopted session may only be cut off, and go on numbering its deliveries. With a
 * majority, it can no longer send them. */
static void restore_releases(struct durable *durable, struct named *named,
                             const struct durable_record *record)
{
    struct recipient *recipient = named_recipient(durable, named);
    recipient->releases_until = record->releases_until;
    releases_add_foreign(recipient, record->foreign_from, record->foreign_end);
    if (named->host.adopted_from == 0 || named->host.absent_copy == 0 ||
        !named->session->is_durable || durable->quorum.is_majority || !releases_are_used(recipient))
        return;
    releases_skip_positions(durable->emitter, recipient);
    named_changed(durable, named, RECIPIENT_CHANGED_INBOX | RECIPIENT_CHANGED_LAZILY);
}

/* Returns whether a will from the file would report a connected client as offline. A cluster that
 * kept running has already emitted it, or has seen the client return. With a majority, the ballot
 * has shown instead that no node has continued the session. */
static bool is_will_outdated(const struct durable *durable, const struct session *session)
{
    return durable->sync.has_joined_established &&
           !(durable->quorum.is_majority && session->is_durable);
}

static void restore_will(const struct durable *durable, struct session *session,
                         const struct durable_record *record, bool is_from_file)
{
    if (is_from_file && is_will_outdated(durable, session))
        will_state_set(session, WILL_NONE);
    if (record->will_limit_ms != 0)
        session->terms->will_limit_ns = durable_now_ns(durable) + record->will_limit_ms * MS_NS;
}

/* Ends an adopted session that is not durable, and passes on the messages of its groups. */
static void continue_offline(struct durable *durable, struct named *named, bool is_member,
                             bool is_handover)
{
    struct hosted_part *host = &named->host;
    struct recipient *recipient = named_recipient(durable, named);
    if (!named->session->is_durable) {
        host->is_member = true; /* its replicas must learn which messages it passes on */
        merge_settle_passed_on(durable, named); /* it ends without a merge */
        hosting_end(durable, named, CLOSE_REASON_CONNECTION_LOST);
        /* Publishers' nodes now repeat what they had sent to this member of a group. Only its marks
         * show which of that it had received, so if it ended sooner, other members would get those
         * again. */
        host->expires_ns += is_member ? ENDING_MEMBER_MS * MS_NS : 0;
    } else if (!is_handover) {
        handover_defer_review(durable, named); /* another replica may have passed them on already */
        recipient_reassign(durable->emitter, recipient, 0, REASSIGN_IF_CONNECTED);
    } else if (is_member && named_find_login(durable, &named->key) == NULL) {
        recipient->has_stranded = true;
    }
}

/* Hosts a replica as an offline session, in place of one that it continues. Returns false, and
 * keeps the replica, at a limit. */
static bool adopt(struct durable *durable, struct named *named, bool is_handover)
{
    struct durable_record record = state_codec_record(durable, named);
    struct named *frozen = named_find_key(durable, &named->key);
    struct session *session = frozen == NULL ? restore_session(durable, &record)
                                             : reuse_session(durable, frozen, &record);
    if (session == NULL)
        return false;
    outbox_charge(durable->env.context->outbox, MOVE_WORK);
    restoration_reserve(durable->env.sessions, session, RESTORATION_HOLDINGS_OF(record));
    session->window = record.window;
    session->is_retired = false;
    sessions_note_arrival(durable->env.sessions, session);
    struct recipient *recipient = recipient_find(durable->emitter, session);
    const struct durable_peer *source = named->replica.source;
    state_codec_restore_intents(durable, recipient, named->replica.intents, is_handover);
    recipient->may_be_outdated =
        record.may_be_outdated ||
        (!is_handover && may_accept_unmatched(durable, &named->replica, &record));
    bool is_member = has_group(record.subscriptions);
    const struct durable_name name = adopted_name(durable, named, &record, is_handover);
    const struct revision revision = revision_of_replica(named, &record);
    uint64_t digest = recovery_audit_begin_adoption(durable, named, session);
    if (!named_promote(durable, named, session)) { /* the record's spans are invalid after it */
        sessions_close(durable->env.sessions, session, CLOSE_REASON_MOVED, (struct span){0});
        return false;
    }
    struct hosted_part *host = &named->host;
    host->name = name;
    host->revision = revision;
    host->name.retry_origins = named_retry_origins(durable, named, true);
    host->name.is_durable = session->is_durable;
    host->adopted_from = is_handover || source == NULL ? 0 : source->instance;
    host->login_census = session->is_durable ? census_next(durable) : 0;
    host->is_stored = true;
    restore_history(host, &record, is_handover);
    restore_will(durable, session, &record, source == NULL);
    start_timers(durable, host, &record, is_handover);
    uint64_t known_sent = recipient->inbox.sent;
    merge_mark_sent(&recipient->inbox, &record);
    marks_open_gaps(&recipient->inbox.marks);
    if (!is_handover)
        marks_list_gaps(&recipient->inbox.marks, durable->env.context);
    note_absent_copies(durable, named, &record);
    (void)name_index_register(durable, named,
                              &named->host.name); /* without memory, logins open another session */
    named_changed(durable, named, RECIPIENT_CHANGED_RECORD | RECIPIENT_CHANGED_LAZILY);
    named_update_gauge(durable, named);
    replicator_place_later(durable, named);
    durable->hooks.opened(durable->hooks.owner, session);
    recipient_drop_expired(durable->emitter, recipient, known_sent + 1);
    recovery_audit_end_adoption(durable, named, digest);
    restore_releases(durable, named, &record);
    continue_offline(durable, named, is_member, is_handover);
    if (!session_capacity_has_room(durable->env.sessions))
        member_status_review_in(durable, 0); /* the excess is pushed on */
    named_wake(durable, named);
    named_wake_login(durable, &named->key);
    return true;
}

/* Frees the replica of a session that a new one has replaced. Its groups get their messages. */
static void discard(struct durable *durable, struct named *named)
{
    const struct durable_record record = state_codec_record(durable, named);
    struct inbox *inbox = &named->replica.inbox;
    /* Publishers' nodes and logins wait for a lost node's session to be adopted. Listing it for a
     * moment makes it look adopted and ended, so that they stop waiting. */
    (void)name_index_register(durable, named,
                              &(struct durable_name){.number = record.number,
                                                     .base_epoch = record.epoch,
                                                     .base_version = named->version});
    name_index_unregister(durable, named);
    /* Its former host may only be cut off, and still have the will. If it returned after the new
     * session had ended, it would find no rival and emit that will, so it gets a notice. */
    if (named->replica.source != NULL)
        peer_stream_oust(
            durable, named->replica.source->instance,
            &(struct oust){.key = named->key, .number = record.number, .version = UINT64_MAX});
    merge_mark_sent(inbox, &record);
    for (uint64_t at = inbox->first; at < inbox->next; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry != NULL && recipient_may_reassign(entry))
            (void)window_reassign(durable->emitter, entry->message, entry->group, entry->level,
                                  named->id);
    }
    named_destroy(durable, named);
}

/* Returns whether the replica's client has discarded it, or a controller has closed it. The replica
 * of a host that failed during the close is adopted instead, so that the close is completed.
 *   hosted  this node's session with that name, or NULL */
static bool is_discarded(const struct durable *durable, const struct named *named,
                         const struct named *hosted)
{
    const struct durable_record record = state_codec_record(durable, named);
    bool is_outdated = hosted != NULL || (named->replica.source == NULL && record.expiry_s > 0);
    if (hosted != NULL && session_id_equal(hosted->id, named->id))
        return false;
    return (hosted != NULL && durable_name_discards(&hosted->host.name, record.number)) ||
           record.number <= name_tombstones_find(durable, &named->key) ||
           (is_outdated && tombstones_has(&durable->env, named->id));
}

void adoption_fail_login(struct durable *durable, const struct named *named)
{
    struct named_login *login = named_find_login(durable, &named->key);
    if (login != NULL)
        login_state_set(login, LOGIN_OVER_LIMIT);
    named_wake_login(durable, &named->key);
}

/* Hosts a session that was handed over. A node that is leaving or full takes only those that a
 * client waits for, and those of a host that is no member, which could not be refused. */
static bool accept_handover(struct durable *durable, struct named *named)
{
    bool takes_pushes = durable->status.own.state != STATUS_LEAVING &&
                        !durable_is_disk_stalled(durable) &&
                        session_capacity_has_room(durable->env.sessions);
    if (!takes_pushes && named_find_login(durable, &named->key) == NULL &&
        named->replica.source->is_member)
        return false;
    if (adopt(durable, named, true))
        return true;
    adoption_fail_login(durable, named);
    return false;
}

static void end_replaced(struct durable *durable, struct named *hosted)
{
    will_drop(durable, hosted);
    if (hosted->host.life == HOST_CONNECTED)
        handover_replace(durable, hosted);
    else
        hosting_end(durable, hosted, CLOSE_REASON_REPLACED);
    named_wake(durable, hosted);
}

/* Drops an orphan that another node has offered, and returns true, if the hosted session lacks none
 * of its messages and subscriptions. That is the usual case, and must not disturb the session. */
static bool dismiss_offer(struct durable *durable, struct named *named, struct named *hosted)
{
    enum durable_offer offer = (enum durable_offer)named->replica.rank;
    bool is_needed = merge_continues(durable, hosted, named)
                         ? merge_would_add(durable, hosted, named, offer)
                         : offer != DURABLE_CAUTIOUS_OFFER;
    if (offer == DURABLE_NO_OFFER || is_needed)
        return false;
    const struct durable_record record = state_codec_record(durable, named);
    if (merge_continues(durable, hosted, named))
        merge_overrides(durable, hosted->session, &record);
    /* The orphan is part of a quorum until this copy has its own. Its node repeats the offer. */
    if (durable->quorum.replicas == 0 ||
        (!hosted->host.is_unreplicated && hosted->host.arriving == 0))
        peer_stream_send(durable, named->replica.source->instance,
                         &(struct durable_op){.type = DURABLE_RELEASE,
                                              .handle = named->replica.source_handle,
                                              .version = named->version,
                                              .is_whole = true});
    named_destroy(durable, named);
    return true;
}

void adoption_accept(struct durable *durable, struct named *named, enum durable_transfer kind)
{
    struct named *hosted = named_find_key(durable, &named->key);
    const struct settlement settlement = {.release = {.instance = named->replica.source->instance,
                                                      .handle = named->replica.source_handle,
                                                      .version = named->version}};
    bool is_able = durable->node.stage < DURABLE_STOPPING && !durable->sync.lacks_members;
    bool is_vacant = hosted == NULL || continues(durable, named, hosted);
    if (is_able && kind == DURABLE_HANDOVER && !is_vacant &&
        host_state_is_released(durable, hosted)) {
        handover_close(durable, hosted, CLOSE_REASON_MOVED);
        if (!list_has(&durable->adoption.returning, &named->replica.in_returning))
            list_append(&durable->adoption.returning, &named->replica.in_returning);
        durable_request_update(durable);
        return;
    }
    if (kind == DURABLE_MERGE && hosted != NULL && merge_has_later_login(durable, hosted, named)) {
        end_replaced(durable, hosted);
        is_able = false; /* its source repeats the offer */
    }
    if (is_able && kind == DURABLE_MERGE && hosted != NULL &&
        !host_state_is_frozen(durable, hosted) && hosted->host.life != HOST_OVER) {
        if (dismiss_offer(durable, named, hosted))
            return;
        /* A source that has just returned may not know that a fresh login has discarded its copy. A
         * merge would deliver messages that the client has asked to forget. */
        if (is_discarded(durable, named, hosted))
            discard(durable, named);
        else
            merge_replica(durable, hosted, named);
    } else if (is_able && kind == DURABLE_HANDOVER && is_vacant &&
               accept_handover(durable, named)) {
        hosted = named;
        count(durable->env.context, COUNTER_sessions_taken);
    } else {
        (void)handover_refuse(durable, named->replica.source,
                              &(struct durable_op){.handle = settlement.release.handle,
                                                   .version = settlement.release.version,
                                                   .transfer = (uint8_t)kind});
        named_destroy(durable, named); /* its source continues it */
        return;
    }
    named_store(durable, hosted);
    named_changed(durable, hosted, RECIPIENT_CHANGED_INBOX);
    named_recipient(durable, hosted)->is_refusing = true;
    hosted->host.settling++;
    hosted->host.arriving++;
    handover_settle(durable, hosted, settlement);
}

void adoption_accept_returning(struct durable *durable)
{
    struct named *named;
    while ((named = EMIT_ITEM(durable->adoption.returning.first, named, replica.in_returning)) !=
           NULL) {
        const struct named *hosted = named_find_key(durable, &named->key);
        if (hosted != NULL && host_state_is_released(durable, hosted))
            return; /* its end is about to be dispatched */
        list_remove(&durable->adoption.returning, &named->replica.in_returning);
        adoption_accept(durable, named, DURABLE_HANDOVER);
    }
}

/* ---- orphans ---- */

static void review_source(struct durable *durable, struct named *named)
{
    const struct durable_peer *source = named->session == NULL ? named->replica.source : NULL;
    if (source == NULL)
        return;
    if (named_is_stale(&named->replica) && !source->in.has_stale)
        named_destroy(durable, named);
    else if (source->is_member == replica_state_is_orphan(&named->replica))
        named_set_replica_state(durable, named,
                                source->is_member ? REPLICA_FOLLOWING : REPLICA_ORPHANED, 0);
}

void adoption_continue_scan(struct durable *durable)
{
    if (durable->adoption.replica_scan.is_running)
        durable->adoption.orphans_ns = 0;
    named_continue_scan(durable, &durable->adoption.replica_scan, review_source);
}

void adoption_scan_replicas(struct durable *durable, const struct durable_peer *peer)
{
    if (peer->in.replicas > 0)
        durable->adoption.replica_scan = (struct named_scan){.is_running = true};
    adoption_continue_scan(durable);
    durable->adoption.orphans_ns = 0;
    durable_request_update(durable);
}

/* An orphan whose expiry has passed counts too, because only a census may end it (expiry.h). */
static bool is_durable(const struct durable *durable, const struct named *named)
{
    return state_codec_record(durable, named).expiry_s > 0;
}

/* Returns whether the orphan comes from a later login that didn't continue the hosted session. */
static bool replaces(const struct durable *durable, const struct named *named,
                     const struct named *hosted)
{
    const struct durable_record record = state_codec_record(durable, named);
    return !session_id_equal(hosted->id, named->id) && record.number > hosted->host.name.number &&
           (record.is_fresh || hosted->host.life == HOST_ENDING || !hosted->session->is_durable);
}

static void log_overflow(struct durable *durable)
{
    const struct named *named = EMIT_ITEM(durable->table.orphans.first, named, replica.in_orphans);
    if (durable->table.overflow == 0 || durable_now_ns(durable) < durable->adoption.overflow_log_ns)
        return;
    while (named != NULL && !named->replica.is_overflow)
        named = EMIT_ITEM(named->replica.in_orphans.next, named, replica.in_orphans);
    if (named == NULL)
        return;
    durable->adoption.overflow_log_ns = durable_now_ns(durable) + OVERFLOW_LOG_MS * MS_NS;
    outbox_notice(durable->env.context->outbox, NOTICE_SESSIONS_UNHOSTED,
                  (uint64_t[4]){named->id.instance, named->id.serial, durable->table.overflow},
                  NULL);
}

/* Returns whether the orphan was adopted, merged or dropped. */
static bool adopt_orphan(struct durable *durable, struct named *named)
{
    struct named *hosted = named_find_key(durable, &named->key);
    struct durable_peer *source = named->replica.source;
    /* The receiver of a handover may have served the client before it could answer. */
    if (hosted == NULL ? !is_discarded(durable, named, NULL) : continues(durable, named, hosted)) {
        if (!adopt(durable, named, false)) {
            /* It does not fit, but publishers must keep its messages. They find the subscriptions
             * of a replica in its lost source's shard. Those from a file are in no shard, so this
             * node lists them. */
            if (source != NULL || !is_durable(durable, named))
                unhosted_withdraw(durable, named);
            else if (!unhosted_list(durable, named))
                hints_note_loss(durable->emitter, named->id, HINTS_UNLISTED, 0);
            named_set_overflow(durable, named, true);
            return false;
        }
        count(durable->env.context, COUNTER_sessions_adopted);
    } else if (hosted == NULL) {
        discard(durable, named);
    } else if (host_state_is_frozen(durable, hosted) || hosted->host.life == HOST_OVER) {
        return false;
    } else if (replaces(durable, named, hosted) || merge_has_later_login(durable, hosted, named)) {
        end_replaced(durable, hosted);
        return false;
    } else if (session_id_equal(hosted->id, named->id) ||
               (!is_discarded(durable, named, hosted) && is_durable(durable, named))) {
        merge_replica(durable, hosted, named);
    } else {
        discard(durable, named);
    }
    if (source != NULL) /* if it returns, it must not continue a stream that lacks this session */
        source->in.is_broken = true;
    return true;
}

static bool takes_offers(const struct durable_peer *host)
{
    return host != NULL && host->is_member && !host->out.has_failed &&
           host->out.ops.bytes < OFFERS_BYTES_MAX;
}

/* Returns whether the last offer is recent, or its slices may still be queued for the host. */
static bool is_offer_pending(const struct durable *durable, const struct named *named,
                             const struct durable_peer *host)
{
    uint64_t offered_ns = named->replica.offered_ns;
    if (offered_ns == 0)
        return false;
    return durable_now_ns(durable) - offered_ns < OFFER_REPEAT_MS * MS_NS ||
           (host->out.ops.bulk_bytes > 0 && !inbox_copy_exists(named, host));
}

/* Sends an orphan to the session's host for a merge, and keeps it until the host has answered.
 * Adopting it would have the same result, but the session would refuse messages meanwhile, and
 * could move here without its will. Returns whether it was sent. */
static bool offer_orphan(struct durable *durable, struct named *named, enum durable_offer offer)
{
    struct durable_peer *host =
        durable_peer_of(durable, name_index_find(durable, &named->key, named->id).live.instance);
    if (!takes_offers(host) || is_offer_pending(durable, named, host) ||
        !inbox_copy_prepare(durable, named, host) || !named_note_offer(durable, named))
        return false;
    outbox_charge(durable->env.context->outbox, MOVE_WORK);
    inbox_copy_write(durable, named, peer_stream_writer(durable, host, false),
                     &(struct state_cursor){0}, (uint8_t)offer, DURABLE_MERGE);
    return true;
}

void adoption_released(struct durable *durable, const struct durable_op *op)
{
    struct named *named = named_find_offered(durable, op->handle);
    if (named != NULL && named->version == op->version)
        named->replica.is_continued = true;
}

/* Reviews the next orphans, and returns how many it has adopted. Each goes to the end of the list,
 * which therefore needs no cursor. */
static uint32_t review_some(struct durable *durable)
{
    uint32_t adopted = 0;
    for (uint32_t i = 0;
         i < REVIEWED_AT_ONCE && adopted < ADOPTED_AT_ONCE && durable->adoption.orphans_left > 0;
         i++) {
        struct named *named =
            CONTAINER_OF(durable->table.orphans.first, struct named, replica.in_orphans);
        durable->adoption.orphans_left--;
        outbox_charge(durable->env.context->outbox, 2 * VISIT_WORK);
        named_requeue_orphan(durable, named);
        enum orphan_verdict verdict = orphan_review_decide(durable, named);
        if (verdict == ORPHAN_IS_DUE)
            adopted += adopt_orphan(durable, named);
        if (verdict == ORPHAN_IS_OFFERED)
            adopted += offer_orphan(durable, named, DURABLE_OFFER);
        if (verdict == ORPHAN_IS_OFFERED_CAUTIOUSLY)
            adopted += offer_orphan(durable, named, DURABLE_CAUTIOUS_OFFER);
        if (verdict != ORPHAN_IS_USELESS)
            continue;
        if (named->replica.source != NULL)
            named->replica.source->in.is_broken = true;
        named_destroy(durable, named);
    }
    return adopted;
}

/* Returns whether the members have applied most adoptions so far. If they fell behind, their
 * acknowledgments would queue behind this node's log until the streams time out. */
static bool members_keep_up(struct durable *durable)
{
    if (durable->adoption.uncovered < ADOPTED_PER_BARRIER)
        return true;
    if (!barrier_has_passed(durable->emitter, durable->adoption.barrier))
        return false;
    durable->adoption.barrier = barrier_request(durable->emitter);
    durable->adoption.uncovered = 0;
    return true;
}

/* Publishes is_adopting from the first adoption of a review that takes several slices to its end.
 * Logins and higher ranks would otherwise give up on the remaining sessions after some seconds. */
static void publish_progress(struct durable *durable, bool has_adopted)
{
    bool was_adopting = durable->status.own.is_adopting;
    bool has_more = durable->adoption.replica_scan.is_running ||
                    (durable->table.orphans.count > 0 &&
                     (durable->adoption.orphans_left > 0 || durable->adoption.orphans_ns == 0));
    member_status_report_adopting(durable, has_more && (was_adopting || has_adopted));
}

void adoption_update(struct durable *durable)
{
    uint64_t now_ns = durable_now_ns(durable);
    bool is_able = durable->node.restored_ns != 0 && durable->sync.phase != SYNC_PROBING &&
                   !durable->sync.lacks_members && durable->node.stage < DURABLE_STOPPING;
    uint32_t adopted = 0;
    if (is_able && now_ns >= durable->adoption.orphans_ns && members_keep_up(durable) &&
        durable_admit_slice(durable, &durable->adoption.orphans_round)) {
        if (durable->adoption.orphans_ns == 0 || durable->adoption.orphans_left == 0 ||
            durable->adoption.orphans_left > durable->table.orphans.count)
            durable->adoption.orphans_left = durable->table.orphans.count;
        adopted = review_some(durable);
        durable->adoption.uncovered += adopted;
        uint64_t pause_ms = REVIEW_MS + durable->table.orphans.count / REVIEWED_PER_PAUSE_MS;
        durable->adoption.orphans_ns =
            now_ns + (durable->adoption.orphans_left > 0 ? 1 : pause_ms * MS_NS);
        if (durable->adoption.orphans_left == 0)
            log_overflow(durable);
    }
    publish_progress(durable, adopted > 0);
    if (durable->table.orphans.count > 0)
        durable_tick_at(durable,
                        is_able ? durable->adoption.orphans_ns : now_ns + REVIEW_MS * MS_NS);
}
