/* will.c - permissions are checked when the will is emitted, not when it is registered. */
#include "mesh/durable/host/will.h"

#include "mesh/durable/host/will_grace.h"
#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/recovery/isolation.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/emit/api/inboxes.h"
#include "mesh/emit/api/publishing.h"
#include "mesh/sessions/session_capacity.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/sessions/will_state.h"

enum { POSTPONED_MS = 250 };

static bool decode(const struct session *session, struct emit *emit)
{
    struct span rest = session->terms->will;
    enum error error;
    return schema_group_next(&emit_schema, &rest, emit, &error) && rest.bytes == 0;
}

const char *will_validate(const struct session *session, enum error *code)
{
    struct emit emit;
    if (will_state_of(session) == WILL_NONE)
        return NULL;
    *code = ERROR_INVALID_MESSAGE;
    if (!decode(session, &emit))
        return "a will is one group with the fields of EMIT";
    return publish_validate(&emit, session->terms->will_value, code);
}

static void clear_will(struct durable *durable, struct named *named)
{
    will_state_set(named->session, WILL_NONE);
    if (named->host.life != HOST_CONNECTED)
        name_index_update_will(durable, named);
    named_changed(durable, named, RECIPIENT_CHANGED_RECORD);
}

void will_drop(struct durable *durable, struct named *named)
{
    if (will_state_of(named->session) == WILL_REGISTERED)
        clear_will(durable, named);
}

void will_drop_all(struct durable *durable)
{
    for (uint32_t slot = 0; slot < sessions_used(durable->env.sessions); slot++) {
        struct named *named = durable->table.by_slot[slot];
        if (named == NULL)
            continue;
        will_drop(durable, named);
        named_wake(durable, named);
    }
}

static void log_unreported(struct durable *durable, const struct session *session)
{
    struct sessions *sessions = durable->env.sessions;
    count(durable->env.context, COUNTER_wills_unreported);
    if (quotas_may_log(&sessions->quotas, NULL, span_text("will")))
        client_events_log(sessions, session, NOTICE_WILL_UNREPORTED,
                          (uint64_t[4]){session->id.instance, session->id.serial},
                          (struct span[3]){session_table_principal(session)});
}

/* Reports an emitted will to the nodes that may be behind a partition. Its client may be connected
 * there, perhaps in a later login, and the will can prevail over what it has published there. */
static void report_to_absent(struct durable *durable, const struct named *named)
{
    const struct durable_peer *peer;
    struct emit emit;
    /* Clients that share a retained will share its path too, so they are probably one device. */
    bool is_retained = decode(named->session, &emit) && emit.retain;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (peer->is_member || peer->is_gone || !peer->was_member)
            continue;
        /* The other half is left to the changes of controllers, which matter more. */
        if (peer->out.ousts.bytes > REPORTED_BYTES_MAX / 2 / durable->peers.all.count) {
            log_unreported(durable, named->session);
            continue;
        }
        peer_stream_oust(durable, peer->instance, &(struct oust){.key = named->key});
        if (is_retained)
            peer_stream_oust(durable, peer->instance,
                             &(struct oust){.key = name_index_will_key(named->session)});
    }
}

void will_force_reconnect(struct durable *durable, struct session *session, const char *why)
{
    struct context *context = durable->env.context;
    struct named *named = session == NULL ? NULL : durable->table.by_slot[session->slot];
    if (named == NULL || named->host.life != HOST_CONNECTED)
        return;
    named->host.grace_ns = context->now_ns + will_grace_ms(context->config) * MS_NS;
    sessions_close(durable->env.sessions, session, CLOSE_REASON_CONNECTION_LOST, span_text(why));
}

void will_reported(struct durable *durable, struct span key)
{
    for (const struct handler *at = directory_first_name(durable->env.directory, key); at != NULL;
         at = handler_index_next_name(at))
        will_force_reconnect(durable, sessions_find(durable->env.sessions, at->session),
                             "other nodes have emitted this client's will; connect again");
}

void will_finished(struct durable *durable, struct named *named)
{
    if (will_state_of(named->session) != WILL_EMITTING)
        return;
    report_to_absent(durable, named);
    named->session->terms->will_number = named->host.name.number;
    clear_will(durable, named);
    named_wake(durable, named);
}

static void send_oust(struct durable *durable, struct named *named, uint64_t version)
{
    struct hosted_part *host = &named->host;
    host->has_ousted = true;
    peer_stream_oust(
        durable, host->adopted_from,
        &(struct oust){.key = named->key, .number = host->name.number, .version = version});
}

void will_oust_former_host(struct durable *durable, struct named *named)
{
    if (named->host.adopted_from != 0 && !named->host.has_ousted)
        send_oust(durable, named, UINT64_MAX);
}

void will_report_to_adopter(struct durable *durable, struct named *named, uint64_t instance)
{
    struct session_terms *terms = named->session->terms;
    const struct oust oust = {
        .key = named->key, .number = terms->will_number, .version = UINT64_MAX};
    /* With a quorum, a node that is cut off adopts nothing, and its own will may have failed. */
    if (oust.number != 0 && durable->quorum.replicas == 0)
        peer_stream_oust(durable, instance, &oust);
    terms->will_number = 0;
}

void will_supersede_former_host(struct durable *durable, struct named *named)
{
    if (named->host.adopted_from != 0)
        send_oust(durable, named,
                  durable->quorum.is_majority ? UINT64_MAX : named->host.name.base_version);
}

void will_report_revision(struct durable *durable, struct named *named)
{
    const struct hosted_part *host = &named->host;
    const struct oust oust = {
        .key = named->key, .number = host->revision.number, .version = host->revision.version};
    uint64_t last = host->adopted_from;
    if (!durable->quorum.is_majority || host->name.is_served)
        return;
    peer_stream_oust(durable, last, &oust);
    /* A node of which no key is known cancels its messages when it sees the name (handover.c). */
    for (struct list_node *at = named_recipient(durable, named)->keys.first; at != NULL;
         at = at->next) {
        uint64_t origin = CONTAINER_OF(at, struct window_key, of_recipient)->origin;
        if (origin != 0 && origin != last)
            peer_stream_oust(durable, last = origin, &oust);
    }
}

static void emit_will(struct durable *durable, struct named *named)
{
    struct context *context = durable->env.context;
    struct emit emit;
    /* A device that picks a new name at each start cannot resume its session during the grace
     * period. If another connection has registered the same will, that device is back, and is not
     * reported offline. */
    if (named->host.grace_ns != 0 && name_index_has_will(durable, named)) {
        clear_will(durable, named);
    } else if (decode(named->session, &emit) &&
               publish_internal(durable->emitter, named->session, &emit,
                                named->session->terms->will_value, named->handle) == ERROR_OK) {
        will_state_set(named->session, WILL_EMITTING);
        count(context, COUNTER_wills_emitted);
        will_oust_former_host(durable, named);
    } else {
        count(context, COUNTER_wills_denied);
        clear_will(durable, named);
    }
}

/* Returns whether this node may be cut off, in which case its clients have probably reconnected
 * elsewhere and their wills would be false. A takeover cannot wait for that to be settled, because
 * it would discard the will. It also shows that the old connection has really ended, unless the
 * session was adopted, so that the connection was on another node. */
static bool may_be_isolated(const struct durable *durable, const struct named *named)
{
    if (named->host.taker.instance != 0 && named->host.adopted_from == 0)
        return durable->sync.lacks_answers;
    return durable->sync.lacks_answers || isolation_holds_wills(durable) ||
           named_recipient(durable, named)->ticket > durable->emitter->gate.committed;
}

/* A node that is cut off silently needs seconds to notice. If it emitted a will meanwhile, the
 * replica that adopts the session would emit it again. When a will falls due, its session is
 * therefore changed, so that may_be_isolated waits until the replicas have answered. */
static void probe_replicas(struct durable *durable, struct named *named, uint64_t due_ns)
{
    uint64_t now_ns = durable_now_ns(durable);
    if (now_ns < due_ns || named->session->terms->will_probed_ns >= due_ns)
        return;
    named->session->terms->will_probed_ns = now_ns;
    named_changed(durable, named, RECIPIENT_CHANGED_RECORD);
}

bool will_awaits_members(const struct durable *durable, const struct named *named)
{
    const struct hosted_part *host = &named->host;
    uint64_t now_ns = durable_now_ns(durable);
    bool is_due = will_state_of(named->session) != WILL_NONE && host->will_ns <= now_ns &&
                  host->grace_ns <= now_ns;
    bool needs_members = durable->sync.lacks_answers ||
                         recipient_is_paused(durable->emitter, named_recipient(durable, named));
    return is_due && needs_members && host->adopted_from == 0;
}

bool will_awaits_logins(const struct durable *durable)
{
    const struct auth_chain *chain = sessions_chain(durable->env.sessions);
    return auth_chain_has(chain, AUTH_STEP_USERS) || auth_chain_has(chain, AUTH_STEP_HANDLER);
}

void will_request_postponement(struct durable *durable, const struct name_key *key, uint64_t age_ms)
{
    for (const struct handler *host =
             directory_first_name(durable->env.directory, name_key_span(key));
         host != NULL; host = handler_index_next_name(host)) {
        const struct durable_op op = {
            .type = DURABLE_POSTPONE, .id = host->session, .age_ms = age_ms};
        const struct durable_peer *peer = durable_peer_of(durable, host->shard->writer);
        if (host->shard->writer == durable->env.context->instance)
            will_postpone(durable, host->session, age_ms);
        else if (peer != NULL && !peer->out.has_failed)
            peer_stream_send(durable, peer->instance, &op);
    }
}

struct named *will_find_predecessor(const struct durable *durable, const struct session *login)
{
    if (will_state_of(login) == WILL_NONE || (durable->env.context->config->quotas_count == 0 &&
                                              session_capacity_has_room(durable->env.sessions)))
        return NULL;
    const struct name_key key = name_index_grace_key(login);
    for (const struct handler *at =
             directory_first_name(durable->env.directory, name_key_span(&key));
         at != NULL; at = handler_index_next_name(at)) {
        const struct session *session = sessions_find(durable->env.sessions, at->session);
        struct named *named = session == NULL ? NULL : durable->table.by_slot[session->slot];
        if (named != NULL && named->host.life == HOST_ENDING &&
            will_state_of(session) == WILL_REGISTERED)
            return named;
    }
    return NULL;
}

void will_postpone(struct durable *durable, struct session_id id, uint64_t age_ms)
{
    struct session *session = sessions_find(durable->env.sessions, id);
    if (session == NULL || will_state_of(session) == WILL_NONE)
        return;
    struct hosted_part *host = &durable->table.by_slot[session->slot]->host;
    uint64_t now_ns = durable_now_ns(durable), until_ns = now_ns + WILL_POSTPONE_MS * MS_NS;
    /* The end of a session cuts its will's delay short, so for an ending session only a longer
     * grace period can postpone the will. */
    uint64_t *due_ns = host->life == HOST_ENDING || host->grace_ns >= host->will_ns
                           ? &host->grace_ns
                           : &host->will_ns;
    bool has_returned_since =
        host->connected_ns != 0 && (now_ns - host->connected_ns) / MS_NS < age_ms;
    if (has_returned_since || *due_ns <= now_ns || *due_ns >= until_ns)
        return;
    if (session->terms->will_limit_ns == 0) {
        session->terms->will_limit_ns = *due_ns + WILL_POSTPONE_TOTAL_MS * MS_NS;
        named_changed(durable, durable->table.by_slot[session->slot], RECIPIENT_CHANGED_RECORD);
        count(durable->env.context, COUNTER_wills_postponed);
    }
    if (until_ns <= session->terms->will_limit_ns)
        *due_ns = until_ns;
}

/* After a slow login, the client's connect timeout can cross WELCOME. That client has never seen
 * its connection succeed and will retry, so its will gets the grace period. */
static void allow_for_connect_timeout(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    uint64_t now_ns = durable_now_ns(durable);
    if (named->session->terms->was_login_slow && host->grace_ns == 0 &&
        named->session->reason == CLOSE_REASON_CONNECTION_LOST &&
        now_ns - host->connected_ns < WILL_CROSSING_MS * MS_NS)
        host->grace_ns = now_ns + will_grace_ms(durable->env.context->config) * MS_NS;
}

/* Returns whether a stall of this node can be the reason why the client has no connection. A will
 * that the client or a controller has asked for is due in any case, unless it has a delay, during
 * which the stall may have kept the client from resuming its session. */
static bool may_be_due_to_stall(const struct session *session)
{
    return session->reason == CLOSE_REASON_CONNECTION_LOST ||
           session->reason == CLOSE_REASON_REPLACED ||
           session->reason == CLOSE_REASON_QUEUE_LIMIT_REACHED || session->terms->will_delay_s > 0;
}

/* Returns whether the client may have given up its connection during the last stall. For one from
 * before the stall, the node may learn that only seconds later, for example from the client's next
 * login. If the login itself had waited in the kernel, the end of the connection is in the same
 * backlog, so a connection that outlasts the backlog was not affected. */
static bool may_have_met_stall(const struct durable *durable, const struct named *named,
                               uint64_t backlog_ns)
{
    uint64_t delay_ns = (uint64_t)named->session->terms->will_delay_s * 1000 * MS_NS;
    return named->host.connected_ns < durable->node.resumed_ns ||
           named->host.will_ns < backlog_ns + delay_ns;
}

/* Clients give up on a stalled node as on a crashed one, so their wills get the same grace period,
 * counted from the start of the stall. A will that was due before the stall gains nothing, so
 * repeated stalls cannot postpone it. */
static void allow_for_stall(const struct durable *durable, struct named *named, uint64_t due_ns)
{
    struct hosted_part *host = &named->host;
    const struct mesh_config *config = durable->env.context->config;
    /* A client that has not given up by the end of the stall gets its answer, and stays. */
    uint64_t stall_ns = durable->node.resumed_ns - durable->node.stalled_ns;
    uint64_t detection_ns =
        will_grace_detection_ms(config, named->session->terms->keepalive_s) * MS_NS;
    uint64_t until_ns = durable->node.stalled_ns +
                        (detection_ns < stall_ns ? detection_ns : stall_ns) +
                        (DURABLE_TICK_MS + will_grace_ms(config)) * MS_NS;
    uint64_t backlog_ns = durable->node.resumed_ns + STALL_BACKLOG_MS * MS_NS;
    /* After a longer stall the period is over. It is still recorded, because emit_will then looks
     * for a device that has returned under another name. */
    bool is_affected =
        durable->node.resumed_ns != 0 && may_have_met_stall(durable, named, backlog_ns) &&
        due_ns > durable->node.stalled_ns && (due_ns < until_ns || due_ns < backlog_ns);
    if (is_affected && host->grace_ns < until_ns && may_be_due_to_stall(named->session))
        host->grace_ns = until_ns;
}

/* Returns when the cluster last regained writes.min_members, or 0. A node that was frozen has seen
 * no outage, but there was one if the other members are too few without it. */
static uint64_t majority_since_ns(const struct durable *durable)
{
    bool is_needed = durable->quorum.replicas > 0 &&
                     durable->env.peers->count <= durable->env.context->config->min_members;
    return is_needed && durable->node.resumed_ns > durable->sync.rejoined_ns
               ? durable->node.resumed_ns
               : durable->sync.rejoined_ns;
}

void will_update(struct durable *durable, struct named *named)
{
    struct hosted_part *host = &named->host;
    uint64_t now_ns = durable_now_ns(durable);
    if (will_state_of(named->session) != WILL_REGISTERED)
        return;
    allow_for_connect_timeout(durable, named);
    /* While this node lacked writes.min_members it refused logins, so the client may have had no
     * node to return to. Its grace period starts again when the members are back. */
    uint64_t rejoined_ns = majority_since_ns(durable);
    uint64_t rejoin_grace_ns = rejoined_ns + will_grace_ms(durable->env.context->config) * MS_NS;
    bool has_met_outage =
        host->grace_ns != 0 || (host->connected_ns < rejoined_ns && now_ns < rejoin_grace_ns);
    if (has_met_outage && rejoined_ns != 0 && host->grace_ns < rejoin_grace_ns)
        host->grace_ns = rejoin_grace_ns;
    uint64_t due_ns = host->life == HOST_ENDING && host->expires_ns < host->will_ns
                          ? host->expires_ns
                          : host->will_ns;
    allow_for_stall(durable, named, due_ns);
    due_ns = due_ns > host->grace_ns ? due_ns : host->grace_ns;
    if (now_ns < host->grace_ns && durable->node.stage == DURABLE_SERVING &&
        (host->life == HOST_ENDING || will_awaits_logins(durable)))
        name_index_register_grace(durable, named);
    probe_replicas(durable, named, due_ns);
    if (now_ns < host->grace_ns && host->life == HOST_ENDING && host->taker.instance != 0)
        clear_will(durable, named); /* the client is back in time, with a new session */
    else if (now_ns < due_ns)
        durable_arm(durable, &named->timer, due_ns);
    else if (durable->sync.lacks_members ||
             recipient_is_paused(durable->emitter, named_recipient(durable, named)))
        durable_arm(durable, &named->timer, now_ns + POSTPONED_MS * MS_NS);
    else if (may_be_isolated(durable, named))
        durable_arm(durable, &named->timer, durable_poll_ns(durable, due_ns));
    else
        emit_will(durable, named);
}
