/* durable.c - lifecycle of the module, and dispatch of its inputs. */
#include "mesh/durable/durable.h"

#include "mesh/durable/host/clock_jump.h"
#include "mesh/durable/host/expiry.h"
#include "mesh/durable/host/host_state.h"
#include "mesh/durable/host/hosting.h"
#include "mesh/durable/host/named_login.h"
#include "mesh/durable/host/will.h"
#include "mesh/durable/host/will_grace.h"
#include "mesh/durable/majority/quorum.h"
#include "mesh/durable/majority/routing_lease.h"
#include "mesh/durable/moves/handover.h"
#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/recovery/adoption.h"
#include "mesh/durable/recovery/isolation.h"
#include "mesh/durable/recovery/name_tombstones.h"
#include "mesh/durable/recovery/orphan_review.h"
#include "mesh/durable/recovery/peer_sync.h"
#include "mesh/durable/replicas/hint_queues.h"
#include "mesh/durable/replicas/inbox_copy.h"
#include "mesh/durable/replicas/inbox_stage.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/durable/replicas/replica_store.h"
#include "mesh/durable/replicas/replicator.h"
#include "mesh/durable/storage/disk_commit.h"
#include "mesh/durable/storage/session_backup.h"
#include "mesh/durable/storage/session_file.h"
#include "mesh/durable/storage/shard_file.h"
#include "mesh/durable/storage/state_draft.h"
#include "mesh/durable/storage/survivors.h"
#include "mesh/durable/storage/tombstone_file.h"
#include "mesh/emit/api/core.h"
#include "mesh/emit/api/inboxes.h"
#include "mesh/emit/api/lost_sessions.h"
#include "mesh/emit/api/subscriptions.h"
#include "mesh/service_base/lost_reports.h"
#include "mesh/service_base/tombstones.h"
#include "mesh/sessions/restoration.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/topics/topics.h"

enum { LATER_LOSSES_MAX = 32 };

/* ---- callbacks of mesh/emit ---- */

/* Records a change that mesh/emit has made. A session that is not durable is replicated only once
 * it has joined a group, because only the messages of its groups outlive it. */
static void on_changed(void *self, struct recipient *recipient, unsigned change)
{
    struct durable *durable = self;
    struct named *named = durable->table.by_slot[recipient->session->slot];
    if (recipient->reassigning > 0)
        session_backup_preserve(durable, named);
    if (recipient->has_stranded && named->host.life != HOST_CONNECTED)
        durable_arm(durable, &named->timer, durable_now_ns(durable) + STRANDED_MS * MS_NS);
    if (named->host.name.is_heir && cancellations_has_requests(recipient)) {
        named->host.name.is_heir = false;
        (void)name_index_register(durable, named, &named->host.name); /* else messages repeat */
    }
    if (named->host.name.retry_origins != 0 && (change & RECIPIENT_CHANGED_KEYS) != 0 &&
        named->host.life == HOST_CONNECTED && named_retry_origins(durable, named, false) == 0) {
        named->host.name.retry_origins = 0;
        (void)name_index_register(durable, named, &named->host.name); /* likewise */
    }
    if (!recipient->session->is_durable) {
        if ((change & RECIPIENT_CHANGED_RECORD) != 0 && !named->host.is_member &&
            recipient->has_had_group) {
            named->host.is_member = true;
            named_store(durable, named);
        }
        if (!named->host.is_member || (change & RECIPIENT_CHANGED_KEYS) != 0)
            return;
    }
    named_changed(durable, named, change);
}

static void on_finished(void *self, uint64_t token, enum error code)
{
    struct named *named = named_find_handle(self, token);
    (void)code; /* whatever the outcome, the will is not repeated */
    if (named != NULL)
        will_finished(self, named);
}

/* Ends this node's copy of a session that a controller has closed on another one. */
static void on_tombstone(struct durable *durable, struct session_id id)
{
    struct session *session = sessions_find(durable->env.sessions, id);
    if (session != NULL && session->terms != NULL)
        named_wake(durable, durable->table.by_slot[session->slot]);
    else if (session != NULL && !sessions_is_remnant(session))
        (void)tombstones_enforce(&durable->env, session);
}

static void on_missed(void *owner, struct session *session)
{
    will_force_reconnect(owner, session, "other nodes considered this one lost; connect again");
}

static void on_refusing(void *owner, struct session *session)
{
    struct durable *durable = owner;
    named_wake(durable, durable->table.by_slot[session->slot]);
}

static bool may_lack_logins(const void *owner)
{
    return durable_holds_input(owner);
}

/* Reacts to another node's entry for that name. */
static void wake_name(struct durable *durable, const struct name_key *key)
{
    struct named *named = named_find_key(durable, key);
    if (named != NULL) {
        expiry_reset(named);
        named_wake(durable, named);
    }
    named_wake_login(durable, key);
}

static void on_name_registered(void *self, const struct handler *handler)
{
    struct durable *durable = self;
    struct name_entry entry = {.instance = handler->shard->writer, .session = handler->session};
    struct name_key key;
    struct session_id closed;
    member_status_read(durable, handler);
    tombstone_file_note(durable, handler);
    lost_reports_note_entry(&durable->env, handler);
    if (!durable->sync.has_sent_clock)
        durable_tick_in(durable, 1); /* after the reports have been reviewed */
    if (entry.instance != durable->env.context->instance &&
        tombstones_parse(handler_index_path(handler), &closed))
        on_tombstone(durable, closed);
    if (name_tombstones_parse(handler_index_path(handler), &key))
        wake_name(durable, &key);
    if (!name_index_parse(handler_index_path(handler), &key) ||
        schema_decode(&durable_name_schema, handler_index_value(handler), &entry.name) != ERROR_OK)
        return;
    /* A joiner pulls the shards of lost nodes for hints. They are staged until complete. */
    if (handler->shard->visibility == SHARD_LOST ||
        peers_find(durable->env.peers, entry.instance) == NULL)
        return;
    lost_reports_enable(&durable->env);
    orphan_review_name_seen(durable, &key, &entry);
    name_tombstones_note_login(durable, &key, &entry);
    clock_jump_note_login(durable, entry.instance, entry.name.number);
    if (entry.instance == durable->env.context->instance)
        return;
    member_status_note_names(durable);
    wake_name(durable, &key);
}

/* ---- lifecycle ---- */

static void request_tick(struct deadline *due)
{
    struct durable *durable = due->owner;
    durable->work.is_tick_due = durable->work.has_work = durable->work.has_output = true;
    if (durable->table.named.count > 0 || !chain_is_empty(&durable->settlements.repeating))
        durable_tick_in(durable, DURABLE_TICK_MS);
}

static void review_load(struct deadline *due)
{
    struct durable *durable = due->owner;
    if (durable->node.stage == DURABLE_LEFT)
        return;
    rebalance_update(durable);
    migration_update(durable);
    departure_answer(durable);
    member_status_publish(durable);
}

struct durable *durable_new(const struct service_env *env, struct emitter *emitter)
{
    struct memory *memory = &env->context->memory;
    struct durable *durable = memory_new(memory, MEMORY_TABLES, sizeof *durable);
    struct random random;
    if (durable == NULL)
        return NULL;
    random_init(&random, env->context->config->random_seed, CONTEXT_STREAM_DURABLE);
    uint64_t salt = random_u64(&random);
    durable->env = *env;
    durable->emitter = emitter;
    durable->serials.handles = random_u64(&random) >> 2;
    durable->serials.ticket = durable->work.round = 1;
    durable->work.tick = deadline_make(request_tick, durable);
    member_status_init(durable, review_load);
    bool has_table = named_init_table(durable, salt);
    named_login_init(&durable->logins, memory, salt);
    peer_stream_init(&durable->peers, memory, salt);
    session_file_init(durable, salt);
    mark_expiry_init(durable);
    hint_queues_init(durable);
    emit_hooks_attach(&emitter->hooks, (struct emit_hooks){
                                           .owner = durable,
                                           .on_changed = on_changed,
                                           .on_finished = on_finished,
                                           .on_missed = on_missed,
                                           .on_refusing = on_refusing,
                                           .on_barrier = name_tombstones_join_barrier,
                                           .may_lack_logins = may_lack_logins,
                                           .offline_ms = expiry_offline_ms,
                                           .on_name_registered = on_name_registered,
                                       });
    if (!has_table)
        durable_destroy(&durable);
    else
        quorum_configure(durable);
    return durable;
}

void durable_destroy(struct durable **durable)
{
    struct durable *self = *durable;
    void *item;
    if (self == NULL)
        return;
    struct context *context = self->env.context;
    emit_hooks_detach(&self->emitter->hooks);
    hint_queues_clear(self);
    for (uint32_t slot = 0; (item = slots_next(&self->logins.all, &slot)) != NULL;)
        named_login_destroy(self, item);
    for (uint32_t slot = 0; (item = slots_next(&self->table.named, &slot)) != NULL;)
        named_destroy(self, item);
    for (uint32_t slot = 0; (item = slots_next(&self->peers.all, &slot)) != NULL;)
        peer_stream_destroy(self, item);
    inbox_copy_clear(self);
    inbox_stage_clear(self);
    durable_pull_ended(self);
    session_file_clear(self);
    settlements_clear(self);
    name_tombstones_clear(self);
    departure_clear(self);
    member_status_clear(self);
    mark_expiry_clear(self);
    tombstone_file_clear(self);
    named_login_clear(&self->logins);
    peer_stream_clear(&self->peers);
    timer_wheel_cancel(context->deadlines, &self->work.tick);
    named_clear_table(self);
    memory_free(&context->memory, MEMORY_TABLES, self, sizeof *self);
    *durable = NULL;
}

void durable_set_hooks(struct durable *durable, struct durable_hooks hooks)
{
    durable->hooks = hooks;
}

/* ---- sessions ---- */

void durable_login(struct durable *durable, struct session *session)
{
    emitter_client_reached(durable->emitter);
    named_login_begin(durable, session);
}

bool durable_session_ended(struct durable *durable, struct session *session)
{
    struct named *named = durable->table.by_slot[session->slot];
    durable->work.has_work = true;
    if (named != NULL && session->leaving.withholds_will) {
        uint32_t grace_ms = will_grace_ms(durable->env.context->config);
        named->host.grace_ns = durable_now_ns(durable) +
                               (grace_ms > WILL_WITHHELD_MS ? grace_ms : WILL_WITHHELD_MS) * MS_NS;
    }
    return named != NULL && hosting_disconnected(durable, named);
}

void durable_session_changed(struct durable *durable, struct session *session, unsigned changes)
{
    struct named *named = durable->table.by_slot[session->slot];
    if (named == NULL)
        return;
    durable->work.has_work = true; /* mesh/emit may have something to send */
    if ((changes & (SESSION_CHANGED_PROPERTIES | SESSION_CHANGED_ROLES)) != 0 ||
        ((changes & SESSION_CHANGED_RECORD) != 0 && sessions_extras(session)->pushed.bytes > 0))
        named_changed(durable, named, RECIPIENT_CHANGED_RECORD);
    else if ((changes & SESSION_CHANGED_RECORD) != 0 && sessions_is_attached(session) &&
             restoration_applies(session))
        named_changed(durable, named, RECIPIENT_CHANGED_RECORD | RECIPIENT_CHANGED_LAZILY);
}

void durable_user_changed(struct durable *durable, const struct session *session)
{
    if (durable->table.by_slot[session->slot] != NULL)
        named_wake(durable, durable->table.by_slot[session->slot]);
}

bool durable_holds_input(const struct durable *durable)
{
    return durable->sync.may_be_dead &&
           (durable->sync.phase == SYNC_PROBING || durable->table.wake_scan.is_running);
}

void durable_describe(const struct durable *durable, const struct session *session,
                      struct session_row *row)
{
    const struct named *named = durable->table.by_slot[session->slot];
    if (named == NULL)
        return;
    const struct hosted_part *host = &named->host;
    uint64_t now_ns = durable_now_ns(durable), second_ns = 1000 * MS_NS;
    row->copies = host->holder_count;
    if (host->life == HOST_CONNECTED)
        row->expiry_s = session->terms->expiry_s;
    else if (!host_state_ends_here(durable, named) && host->expires_ns > now_ns)
        row->expiry_s = (uint32_t)((host->expires_ns - now_ns + second_ns - 1) / second_ns);
}

uint32_t durable_sessions_due(const struct durable *durable)
{
    const struct durable_peer *peer;
    bool has_peer = false;
    for (uint32_t slot = 0; !has_peer && (peer = slots_next(&durable->peers.all, &slot)) != NULL;)
        has_peer = peer->is_member;
    bool can_replicate = has_peer && durable_replicas_wanted(durable) > 0;
    bool is_counting =
        durable->replicator.hosted_scan.is_running || durable->adoption.replica_scan.is_running;
    return durable->table.unhosted + (can_replicate ? durable->table.unreplicated : 0) +
           is_counting;
}

void durable_report(struct durable *durable)
{
    durable->env.context->counters[COUNTER_capacity_permille] =
        member_status_capacity_ppm(durable) / 1000;
}

void durable_pause_migration(struct durable *durable, uint64_t until_ns)
{
    migration_pause(&durable->migration, until_ns);
}

/* ---- members ---- */

/* Where machines keep failing for good, each would collect reports for a day. The one that was lost
 * first is therefore forgotten once many have followed it. Losses in the same minute do not count,
 * so a partition of any size keeps all its peers. */
static void limit_lost_peers(struct durable *durable)
{
    struct durable_peer *peer, *first = NULL;
    uint32_t later = 0;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (!peer->is_member && peer->in.replicas == 0 &&
            (first == NULL || peer->lost_ns < first->lost_ns))
            first = peer;
    }
    for (uint32_t slot = 0;
         first != NULL && (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (!peer->is_member && !peer->is_gone &&
            peer->lost_ns > first->lost_ns + PEER_LOST_MS * MS_NS)
            later++;
    }
    if (later >= LATER_LOSSES_MAX)
        peer_stream_destroy(durable, first);
}

/* Reports that commits no longer wait for this member. After its stream has failed, none did. */
static void report_silent_replica(struct context *context, const struct durable_peer *peer)
{
    const struct link *link = links_of_instance(context->links, peer->instance);
    const struct span texts[3] = {span_text(link == NULL ? "" : link->name)};
    if (peer->out.has_failed)
        return;
    count(context, COUNTER_replica_timeouts);
    outbox_notice(context->outbox, NOTICE_REPLICA_SILENT, NULL, texts);
}

/* Stops replicating to unresponsive members, and forgets those that were lost long ago. */
static void review_peers(struct durable *durable)
{
    struct durable_peer *peer;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        uint64_t kept_ms = peer->is_gone || !peer->had_replicas ? PEER_LOST_MS : PEER_OUSTED_MS;
        if (!peer->is_member) {
            if (peer->in.replicas == 0 && durable_now_ns(durable) - peer->lost_ns > kept_ms * MS_NS)
                peer_stream_destroy(durable, peer);
        } else if (peer->was_member && durable->sync.phase != SYNC_PROBING &&
                   peer_stream_has_timed_out(durable, peer)) {
            report_silent_replica(durable->env.context, peer);
            replicator_drop_peer(durable, peer, 0);
            isolation_note_silence(durable);
        } else if (peer->out.full_until_ns != 0 &&
                   durable_now_ns(durable) >= peer->out.full_until_ns) {
            replicator_retry_peer(durable, peer);
        }
    }
}

static enum error receive_acknowledgment(struct durable *durable, struct durable_peer *peer,
                                         const struct message *message)
{
    struct durable_ack ack;
    /* In a quorum, only a failing disk makes a member full, and its next stream tests that. */
    uint64_t full_ms = durable->quorum.replicas > 0 ? REPLICA_TIMEOUT_MS : REPLICA_FULL_MS;
    if (schema_decode(&durable_ack_schema, message->fields, &ack) != ERROR_OK)
        return ERROR_INVALID_MESSAGE;
    if (!peer_stream_acknowledged(durable, peer, &ack)) {
        /* A member rejects a stream if it is full, or if it has adopted this node's sessions. In
         * the second case they must not be served here before the two copies have been compared. */
        if (!ack.is_full)
            peer_sync_begin(durable, true);
        replicator_drop_peer(durable, peer, ack.is_full ? full_ms : REPLICA_BROKEN_MS);
    } else {
        peer_sync_answered(durable, peer, &ack);
    }
    return ERROR_OK;
}

enum error durable_from_node(struct durable *durable, uint64_t instance,
                             const struct message *message)
{
    struct durable_peer *peer = durable_peer_of(durable, instance);
    if (peer == NULL || !peer->is_member)
        return ERROR_OK;
    durable->work.has_work = true;
    return message->kind == KIND_REPLICATE ? replica_store_receive(durable, peer, message)
                                           : receive_acknowledgment(durable, peer, message);
}

void durable_node_joined(struct durable *durable, uint64_t instance)
{
    struct durable_peer *peer =
        instance == durable->env.context->instance ? NULL : peer_stream_get(durable, instance);
    if (peer == NULL || peer->is_member)
        return;
    peer->is_member = true;
    survivors_forget(durable, instance);
    shared_clock_note_member(durable->env.context);
    census_members_changed(durable);
    peer->is_gone = false; /* another process may have held its name for a while */
    member_status_load(durable, peer);
    rebalance_members_changed(durable);
    peer->was_linked = peer->was_linked || durable_is_reachable(durable, peer);
    if (!peer->was_member) {
        peer->was_member = true;
        replicator_peers_changed(&durable->replicator);
        peer_stream_activate(durable, peer);
    }
    durable->work.is_tick_due = durable->work.has_work = true;
    if (peer->lost_ns != 0 || durable->sync.has_sent_clock || durable->table.orphans.count > 0)
        peer_sync_probe(durable, peer);
    if (peer->lost_ns != 0 || lost_nodes_find(&durable->env, instance) != NULL)
        durable->node.reunion_ns = durable_now_ns(durable);
    if (peer->lost_ns != 0) {
        adoption_scan_replicas(durable, peer);
        if (durable->table.named.count > 0)
            durable->node.reunion_census = census_request(durable);
    }
    /* Its names count again, without being registered anew. They may be here although this process
     * has never seen it, because lost shards also come from the file and from other members. */
    if (peer->lost_ns != 0 || directory_has_log(durable->env.directory, instance, 1))
        named_wake_all(durable);
}

void durable_node_gone(struct durable *durable, uint64_t instance, bool is_permanent)
{
    mark_expiry_node_gone(durable, instance, is_permanent);
    struct durable_peer *peer = durable_peer_of(durable, instance);
    if (peer == NULL)
        return;
    peer->is_gone = peer->is_gone || is_permanent;
    census_members_changed(durable);
    if (peer->is_gone)
        chain_clear(&durable->emitter->chains, &peer->out.ousts);
    if (!peer->is_member)
        return;
    peer->is_member = false;
    rebalance_members_changed(durable);
    peer->lost_ns = durable_now_ns(durable);
    survivors_register(durable, peer);
    name_tombstones_inherit(durable, instance);
    peer->had_replicas = peer->had_replicas || peer->in.replicas > 0;
    /* The reader keeps the messages that this stream has defined, for operations that may refer to
     * them. To free them, the stream counts as broken, so that the peer starts another if it
     * returns. */
    peer->in.is_broken = peer->in.is_broken || peer->in.ops.defined.count > 0;
    op_stream_reader_clear(&peer->in.ops);
    replicator_drop_peer(durable, peer, 0);
    if (!is_permanent)
        isolation_note_death(durable);
    adoption_scan_replicas(durable, peer);
}

void durable_link_up(struct durable *durable, uint64_t instance)
{
    struct durable_peer *peer = durable_peer_of(durable, instance);
    if (peer == NULL)
        return;
    if (!peer->was_linked) {
        peer->was_linked = durable->work.has_work = true;
        replicator_peers_changed(&durable->replicator);
    }
    peer->in.must_acknowledge = peer->in.stream != 0;
    retry_reset(&peer->out.ping);
    peer_stream_rewind(durable, peer);
}

void durable_link_refused(struct durable *durable)
{
    emitter_client_reached(durable->emitter);
}

void durable_held_dead(struct durable *durable)
{
    routing_pause_begin(durable->emitter, durable_now_ns(durable));
    if (durable->node.stage != DURABLE_STARTING)
        peer_sync_begin(durable, true);
}

/* Returns whether a timer has been due for that long. */
static bool is_late(const struct durable *durable, uint64_t ms)
{
    return timer_wheel_earliest_ns(durable->env.context->deadlines) <=
           durable_now_ns(durable) - ms * MS_NS;
}

void durable_observe_time(struct durable *durable)
{
    uint64_t now_ns = durable_now_ns(durable), gap_ns = now_ns - durable->node.seen_ns;
    bool has_started = durable->node.stage != DURABLE_STARTING;
    /* A running node with sessions has an input at least every tick. A longer gap means that it was
     * stalled, and other nodes may have adopted its sessions meanwhile. */
    if (gap_ns >= STALL_SUSPECTED_MS * MS_NS && durable->table.named.count > 0)
        durable_held_dead(durable);
    /* A node without sessions may just have been idle, but then no timer is overdue. */
    if (gap_ns >= STALL_NOTICED_MS * MS_NS && has_started &&
        (durable->table.named.count > 0 || is_late(durable, DURABLE_TICK_MS))) {
        durable->node.stalled_ns = durable->node.seen_ns;
        durable->node.resumed_ns = now_ns;
    }
    if (gap_ns >= STALL_ABANDONED_MS * MS_NS && has_started && is_late(durable, STALL_SUSPECTED_MS))
        durable->node.stale_ns = now_ns + STALL_BACKLOG_MS * MS_NS;
    durable->node.seen_ns = now_ns;
}

/* ---- progress ---- */

static bool lacks_members(const struct durable *durable)
{
    return !topics_has_min_members(durable->env.topics);
}

/* Thousands of logins or handovers may have waited for the same event. Each takes up to 50 us here,
 * and the RELEASE of a handover as long on its sender, which cannot interrupt a chunk. */
enum { STEPS_MIN = 32, STEPS_MAX = 128 };

/* Returns whether another may follow those done in this iteration, or else requests the next. */
static bool may_step(struct durable *durable, uint32_t done)
{
    bool may = done < STEPS_MIN || (done < STEPS_MAX && !durable_is_busy(durable));
    if (!may)
        durable_tick_in(durable, 0);
    return may;
}

static bool has_passed_settlement(const struct durable *durable)
{
    const struct settlement *settlement = chain_front(&durable->settlements.passing);
    return settlement != NULL && barrier_has_passed(durable->emitter, settlement->barrier);
}

static bool is_settlement_due(const struct durable *durable)
{
    return !chain_is_empty(&durable->settlements.passing) &&
           durable->work.iteration.settlements < STEPS_MIN && has_passed_settlement(durable);
}

bool durable_has_work(const struct durable *durable)
{
    return durable->work.has_work || is_settlement_due(durable) ||
           durable->sync.lacks_members != lacks_members(durable) || durable_is_lease_due(durable);
}

static void commit(struct durable *durable)
{
    struct emitter *emitter = durable->emitter;
    const struct settlement *settlement;
    if (!named_commit_is_blocked(durable))
        emitter_committed(emitter, peer_stream_committed(durable));
    while ((settlement = chain_front(&durable->settlements.committing)) != NULL &&
           settlement->ticket <= emitter->gate.committed) {
        struct named *named = named_find_handle(durable, settlement->handle);
        if (settlement->barrier != 0)
            settlements_await_barrier(durable, settlement);
        else if (named != NULL)
            replicator_confirm(durable, named);
        settlements_pop_committed(durable);
    }
    emitter_update(emitter);
    while (has_passed_settlement(durable) &&
           may_step(durable, durable->work.iteration.settlements)) {
        durable->work.iteration.settlements++;
        outbox_charge(durable->env.context->outbox, MOVE_WORK);
        handover_settled(durable, chain_front(&durable->settlements.passing));
        settlements_pop_passed(durable);
    }
    /* From this number on, durable_has_work no longer looks for more. */
    if (durable->work.iteration.settlements >= STEPS_MIN)
        durable_tick_in(durable, 0);
}

static void update_node(struct durable *durable)
{
    quorum_configure(durable);
    if (durable->node.refutations != durable->env.context->counters[COUNTER_refutations])
        durable->node.refuted_ns = durable_now_ns(durable);
    durable->node.refutations = durable->env.context->counters[COUNTER_refutations];
    if (durable_is_disk_stalled(durable)) /* its clients can log in neither here nor elsewhere */
        peer_sync_note_disk_stall(durable);
    if (durable->sync.lacks_members != lacks_members(durable))
        peer_sync_min_members_changed(durable, !durable->sync.lacks_members);
    if (durable->work.is_tick_due || durable->logins.awake.count > 0)
        review_peers(durable);
    if (durable->work.is_tick_due) {
        settlements_repeat_barriers(durable);
        peer_sync_exchange_clocks(durable);
        limit_lost_peers(durable);
        named_continue_waking(durable);
        replicator_continue_scan(durable);
        adoption_continue_scan(durable);
        hint_queues_update(durable);
        if (durable->status.next_ns == 0)
            member_status_publish(durable);
    }
    durable->work.is_tick_due = false;
    adoption_accept_returning(durable);
    if (durable->sync.lacks_answers)
        isolation_count_members(durable);
    if (isolation_is_suspected(&durable->isolation))
        isolation_update(durable);
    if (durable->replicator.has_new_peers)
        replicator_choose_targets(durable);
    if (durable->quorum.is_repairing)
        quorum_update(durable);
    if (durable->quorum.is_majority)
        routing_lease_update(durable);
    if (durable->table.orphans.count > 0 || durable->status.own.is_adopting)
        adoption_update(durable);
    if (durable->sync.phase != SYNC_DONE)
        peer_sync_update(durable);
    census_update(durable);
    expiry_update(durable);
    if (durable->tombstones.are_ignored)
        name_tombstones_reassert(durable);
    if (durable->tombstones.count > 0)
        name_tombstones_update(durable);
}

static bool may_advance_login(struct durable *durable)
{
    return durable->logins.awake.count > 0 && may_step(durable, durable->work.iteration.logins);
}

/* Does one kind of work and returns, so that the caller handles session events in between. A
 * conflict is thus resolved before anything of that session commits. */
void durable_update(struct durable *durable)
{
    struct named *named;
    durable->work.has_work = false;
    update_node(durable);
    if (durable->table.awake.count > 0) {
        while ((named = named_pop_awake(durable)) != NULL)
            hosting_advance(durable, named);
        durable->work.has_work = true;
    } else if (may_advance_login(durable)) {
        while (may_advance_login(durable)) {
            durable->work.iteration.logins++;
            named_login_advance(durable, named_login_pop_awake(&durable->logins));
        }
        durable->work.has_work = true;
    } else {
        commit(durable);
    }
}

void durable_file_synced(struct durable *durable)
{
    struct durable_peer *peer;
    disk_commit_track_tickets(durable);
    durable->work.has_work = true;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        uint64_t before = peer->in.saved.synced;
        if (disk_sync_track(durable->env.context, MESH_FILE_SESSIONS, &peer->in.saved,
                            peer->in.index) > before) {
            peer->in.must_acknowledge = true;
            peer_stream_activate(durable, peer);
        }
    }
}

void durable_flush(struct durable *durable)
{
    if (!durable->work.has_output)
        return;
    if (durable->work.must_push)
        directory_advance_push(durable->env.directory);
    durable->work.must_push = false;
    hint_queues_flush(durable);
    replicator_flush(durable);
    inbox_stage_update(durable);
    bool is_taken = durable->serials.taken == durable->serials.ticket;
    durable->serials.ticket += is_taken;
    disk_commit_track_tickets(durable);
    peer_stream_flush(durable);
    durable->work.has_output = false;
    /* No acknowledgment will come for a ticket that needed no holder. */
    if (is_taken && peer_stream_committed(durable) > durable->emitter->gate.committed &&
        !named_commit_is_blocked(durable))
        durable_tick_in(durable, 0);
}

void durable_pull_ended(struct durable *durable)
{
    durable->work.round += !durable->work.iteration.has_refused;
    durable->work.iteration = (struct durable_iteration){0};
    peer_stream_free_spent(&durable->peers, &durable->env.context->memory);
}

/* ---- start and stop ---- */

bool durable_is_empty(const struct durable *durable)
{
    return slots_next(&durable->table.named, &(uint32_t){0}) == NULL;
}

bool durable_has_restored(const struct durable *durable)
{
    return durable->file.has_sessions;
}

bool durable_open(struct durable *durable, bool is_file_outdated)
{
    if (durable->node.stage == DURABLE_STARTING) {
        struct named *named;
        for (uint32_t slot = 0;
             is_file_outdated && (named = slots_next(&durable->table.named, &slot)) != NULL;) {
            if (named->session == NULL && named->replica.source == NULL)
                named_destroy(durable, named);
        }
        session_file_correct_downtime(durable);
        durable->node.stage = DURABLE_SERVING;
        durable->node.restored_ns = durable_now_ns(durable);
        review_peers(durable);
        peer_sync_begin(durable, false);
        durable_tick_in(durable, DURABLE_TICK_MS);
    }
    /* An answer may have come, or the directory may have caught up. */
    for (int step = SYNC_PROBING;
         step <= SYNC_SETTLING && durable->sync.phase == (enum sync_phase)step; step++)
        peer_sync_update(durable);
    if (durable->sync.phase != SYNC_DONE)
        return false;
    lost_reports_review(&durable->env);
    lost_nodes_settle(&durable->env,
                      durable->sync.has_joined_established ||
                          durable->file.age_ms > durable->env.context->config->hint_window_ms);
    member_status_enter_state(durable, STATUS_SERVING);
    shared_clock_begin_issuing(durable->env.context);
    peer_sync_begin_serving(durable);
    member_status_publish(durable);
    rebalance_members_changed(durable);
    return true;
}

static void enter_stage(struct durable *durable, enum durable_stage stage)
{
    const struct named_login *login;
    if (durable->node.stage >= stage)
        return;
    durable->node.stage = stage;
    for (uint32_t slot = 0; (login = slots_next(&durable->logins.all, &slot)) != NULL;)
        named_wake_login(durable, &login->key);
}

void durable_refuse_logins(struct durable *durable)
{
    enter_stage(durable, DURABLE_LEAVING);
}

void durable_stop(struct durable *durable)
{
    enter_stage(durable, DURABLE_STOPPING);
    durable->serials.stop_ticket = durable_take_ticket(durable);
    departure_restart_audit(durable); /* a drain may have left its audit unfinished */
}

void durable_leave(struct durable *durable)
{
    enter_stage(durable, DURABLE_LEFT);
    hints_flush_losses(durable->emitter);
}

bool durable_is_flushed(const struct durable *durable)
{
    if (durable->quorum.replicas > 0 && durable->sync.lacks_members)
        return true; /* nothing more can commit, and all that has is on enough nodes */
    bool has_pending = durable_is_placing(durable) ||
                       !chain_is_empty(&durable->settlements.committing) ||
                       durable->emitter->window.left_behind > 0;
    return !has_pending && hint_queues_are_flushed(durable) &&
           (durable->table.by_key.count == 0 ||
            peer_stream_committed(durable) >= durable->serials.stop_ticket);
}
