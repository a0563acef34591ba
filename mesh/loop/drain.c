/* drain.c - polls the sessions of a node that is about to stop, and advances their moves. */
#include "mesh/loop/drain.h"

#include "mesh/auth/auth.h"
#include "mesh/durable/moves/departure.h"
#include "mesh/durable/named.h"
#include "mesh/failover/failover.h"
#include "mesh/failover/session_replicas.h"
#include "mesh/failover/session_replicator.h"
#include "mesh/loop/core.h"
#include "mesh/loop/drain_progress.h"
#include "mesh/loop/event_pump.h"
#include "mesh/loop/services.h"
#include "mesh/session_timeouts.h"
#include "mesh/sessions/session_extras.h"
#include "mesh/sessions/session_import.h"
#include "mesh/sessions/session_leaving.h"
#include "mesh/sessions/session_lifecycle.h"
#include "mesh/sessions/session_resume.h"
#include "mesh/sessions/sessions.h"
#include "proto/directory_entry.h"

/* Draining never leaves a path without its handler: the new registration is in the same log message
 * as the claim, and the old one is removed FOLLOW_NS later, when all nodes know the new one. If
 * the client cannot move like that, or not yet, callers wait for it (moving_handlers.h). */

/* One scan of 100,000 sessions takes about 2 ms. */
#define DRAIN_POLL_NS (50 * MS_NS)

/* Longer than a log entry takes to all nodes, also if it is lost once. */
#define FOLLOW_NS (2000 * MS_NS)

/* A client that stays after MOVE may not support it, or reach no other node. It then receives
 * GOODBYE and reconnects elsewhere. */
#define MOVE_TIMEOUT_NS (5000 * MS_NS)

/* A client that cannot move registers its handlers again after GOODBYE. Their callers wait until
 * then, so this is short: a log entry takes a few milliseconds. */
#define UNLIST_NS (100 * MS_NS)

/* A named session that keeps emitting is closed after this. Its client repeats what is
 * unanswered. */
#define NAMED_NS (1000 * MS_NS)

/* A client that has not reached the nodes in its MOVE by then receives the addresses of all. */
#define WIDEN_NS (300 * MS_NS)

/* The end of a drain is reserved for requests to finish, so no new ones may begin here. */
#define FINISH_NS (1500 * MS_NS)

enum {
    /* The limit of one slice. Visiting a session costs a cache miss. */
    VISITED_AT_ONCE = 16384,
    /* Minimum sessions per second. The other nodes can accept four times as many. */
    RATE_MIN = 500,
    /* Sessions moving concurrently. Clients connect more slowly on a busy machine, so many would
     * exceed MOVE_TIMEOUT_NS if all received MOVE at once. */
    MOVING_MAX = 512,
    /* All moves begin within 1/MOVING_SHARE of drain.limit. The rest is for slow ones. */
    MOVING_SHARE = 2,
};

static void schedule_drain(struct mesh *mesh, uint64_t wait_ns)
{
    struct context *context = &mesh->context;
    context_set_timer(context, &mesh->drain.deadline, wait_ns);
}

static bool is_brief(const struct mesh *mesh)
{
    return mesh->drain.stage == DRAIN_ON && mesh->context.config->drain_limit_ms == MESH_DRAIN_AUTO;
}

bool drain_is_finishing(const struct mesh *mesh)
{
    return mesh->context.now_ns + FINISH_NS >= mesh->drain.ends_ns;
}

/* Continues exactly as after MESH_STOP, which first processes the backlog. */
static void stop_after_backlog(struct mesh *mesh)
{
    drain_progress_end(mesh);
    if (!backlog_defer_stop(mesh))
        shutdown_begin(mesh);
}

/* Starts moving sessions to other nodes, if there are any. */
static void start_moving_sessions(struct mesh *mesh)
{
    const struct mesh_config *config = mesh->context.config;
    struct durable *durable = mesh->services->durable;
    struct drain *drain = &mesh->drain;
    if (config->drain_limit_ms == MESH_DRAIN_AUTO) {
        if (sessions_drain_connected(mesh->sessions) == 0 || !drain_targets_exist(mesh)) {
            stop_after_backlog(mesh);
            return;
        }
        departure_announce_stop(durable);
    } else {
        if (config->drain_limit_ms > 0)
            departure_begin(durable);
        if (config->drain_limit_ms == 0 || membership_alive(mesh->membership) < 2) {
            shutdown_begin(mesh);
            return;
        }
        durable_refuse_logins(durable);
    }
    shutdown_refuse_clients(mesh, false);
    mesh->stage = MESH_LEAVING;
    drain->stage = DRAIN_ON;
    drain->moved = 0;
    drain->migrated = mesh->context.counters[COUNTER_sessions_migrated];
    drain->began_ns = mesh->context.now_ns;
    drain->ends_ns = drain->began_ns + mesh_config_drain_ms(config) * MS_NS;
    drain->targets.turn = (uint32_t)(mesh->context.instance >> 32);
    drain->sessions = sessions_drain_connected(mesh->sessions);
    schedule_drain(mesh, 0);
}

void drain_begin(struct mesh *mesh)
{
    const struct mesh_config *config = mesh->context.config;
    struct drain *drain = &mesh->drain;
    if (mesh->stage >= MESH_LEAVING)
        return;
    if (mesh->stage < MESH_EXPECTING) { /* it has no clients yet */
        stop_after_backlog(mesh);
        return;
    }
    if (config->drain_limit_ms != MESH_DRAIN_AUTO || config->stop_delay_ms > 0) {
        mesh->stage = MESH_LEAVING;
        departure_announce(mesh->services->durable);
    }
    if (config->stop_delay_ms == 0) {
        start_moving_sessions(mesh);
        return;
    }
    drain->stage = DRAIN_DELAYED;
    schedule_drain(mesh, config->stop_delay_ms * MS_NS);
}

/* ---- one session ---- */

static void unlist_handlers(struct mesh *mesh, struct session *session)
{
    struct handler_cursor cursor = {0};
    enum handler_kind kind;
    struct span path;
    session_leaving_set(mesh->sessions, session,
                        sessions_drain_has_moved(session) ? SESSION_MOVED_UNLISTED
                                                          : SESSION_UNLISTED);
    lost_handlers_session_leaving(&mesh->services->auth.lost, session);
    if (!sessions_drain_has_moved(session))
        moving_handlers_announce(&mesh->services->requests.moving, session);
    while (directory_handler_of_session(mesh->directory, session->id, &cursor, &kind, &path)) {
        if ((unsigned)kind < OWNERSHIP_KIND_LISTENER)
            (void)directory_handler_unregistered(mesh->directory, kind, path, session->id);
    }
}

static void close_drained_session(struct mesh *mesh, struct session *session)
{
    bool has_moved = sessions_drain_has_moved(session);
    mesh->drain.finished += !has_moved;
    if (!has_moved)
        mesh->drain.brief.closed_ns = mesh->context.now_ns;
    if (!has_moved && session->is_replica_listed)
        session_replicas_keep_own(&mesh->services->failover, session);
    sessions_close(
        mesh->sessions, session, has_moved ? CLOSE_REASON_MOVED : CLOSE_REASON_NODE_STOPPING,
        has_moved ? span_text("the session has moved to another node") : (struct span){0});
}

/* A client that may ignore the names receives only their addresses, provided that it can be given
 * the others later. It would otherwise be stranded if those nodes failed. */
static void send_move(struct mesh *mesh, struct session *session)
{
    struct drain_destination to = drain_targets_choose(mesh, session);
    if (session->takes_any_node || !session->takes_addresses ||
        !transport_traits_of(session->transport)->receives_addresses)
        to.addresses = (struct span){0};
    session->leaving.is_steered = to.addresses.bytes > 0;
    sessions_drain_send_move(mesh->sessions, session, to.names, to.addresses);
}

/* A named client does not act on MOVE, but tries its nodes first after GOODBYE. */
static void name_destination(struct mesh *mesh, struct session *session)
{
    struct span names = drain_targets_choose(mesh, session).names;
    if (names.bytes > 0)
        sessions_drain_send_move(mesh->sessions, session, names, (struct span){0});
}

/* The list is urgent, so it must not be sent while MOVE is still queued. */
static void widen_search(struct mesh *mesh, struct session *session)
{
    if (!session->leaving.is_steered || send_queue_must_wait(&session->outbound) ||
        mesh->context.now_ns - sessions_extras(session)->leaving_since_ns < WIDEN_NS)
        return;
    session->leaving.is_steered = sessions_send_addresses(mesh->sessions, session) == 0;
}

static void request_move(struct mesh *mesh, struct session *session)
{
    session_leaving_set(mesh->sessions, session, SESSION_MOVE_SENT);
    bool can_move = session->can_move && session->reconnect_ms > 0;
    if (can_move || transport_traits_of(session->transport)->always_receives_move)
        send_move(mesh, session);
    else if (session->terms != NULL && session->takes_any_node)
        name_destination(mesh, session);
    if (!can_move)
        unlist_handlers(mesh, session);
}

/* MOVE is queued behind the client's backlog, so its timeout restarts whenever a client that had
 * run out of credit reads on. drain.limit bounds the total. */
static void await_backlog(struct mesh *mesh, struct session *session)
{
    const struct send_queue *queue = &session->outbound;
    uint32_t sent = (uint32_t)queue->credit_messages_sent;
    if (session->leaving.had_backlog && session->leaving.sent != sent)
        session_extras_edit(mesh->sessions, session)->leaving_since_ns = mesh->context.now_ns;
    session->leaving.had_backlog = send_queue_must_wait(queue);
    session->leaving.sent = sent;
}

/* A client has at most two connections, so it cannot act on MOVE while the node that it came from
 * is still finishing its calls. Closing it would lose its inbox, so its timeout begins only then,
 * or when drain.limit leaves just enough time to close it in order. */
static void await_earlier_move(struct mesh *mesh, struct session *session)
{
    const struct member *member = NULL;
    uint64_t now_ns = mesh->context.now_ns;
    if (sessions_extras(session)->arrived == 0 ||
        now_ns + 2 * MOVE_TIMEOUT_NS >= mesh->drain.ends_ns)
        return;
    while ((member = membership_next(mesh->membership, member)) != NULL) {
        const struct directory_shard *shard =
            directory_find_shard(mesh->directory, member->instance);
        if (shard != NULL && shard->visibility == SHARD_LIVE &&
            directory_shard_session(shard, session->id).state == SESSION_ACTIVE)
            session_extras_edit(mesh->sessions, session)->leaving_since_ns = now_ns;
    }
}

static bool has_finished_calls(const struct mesh *mesh, const struct session *session)
{
    uint32_t in_flight = services_in_flight(mesh->services, session);
    /* Only a durable session repeats its messages without loss, so a round waits for others.
     * A client whose calls can be paused becomes idle, and need not repeat anything. */
    bool may_repeat =
        !session->resends_calls &&
        (mesh->drain.stage == DRAIN_ON ? session->terms != NULL : session->is_durable);
    /* When a whole cluster stops, its last node has no majority for the messages in flight. */
    const struct durable *durable = mesh->services->durable;
    bool is_hopeless = mesh->drain.stage == DRAIN_ON && departure_cannot_commit(durable) &&
                       !departure_has_staying_member(durable);
    if (!session->resends_calls && backlog_awaits_scan(&mesh->backlog, session->connection))
        return false;
    return in_flight == 0 ||
           ((may_repeat || is_hopeless) &&
            mesh->context.now_ns - sessions_extras(session)->leaving_since_ns >= NAMED_NS &&
            in_flight == emitter_in_flight(mesh->services->emitter, session));
}

/* A client with a single connection is closed when nothing is in flight. If its calls overlap, that
 * never happens: it would stay until drain.limit, without its handlers, and then lose its calls.
 * So requests to its ID begin to wait at their callers, and once it owes no response, its own new
 * calls stay unread. It sends those to its next node.
 *
 * Neither helps while a request from before the move is running, and both could harm: quick calls
 * would wait for a long one, whose handler may in turn be calling this client. */
static void quiesce_session(struct mesh *mesh, struct session *session)
{
    const struct session_work work = services_work_of(mesh->services, session);
    uint64_t now_ns = mesh->context.now_ns, since_ns = sessions_extras(session)->leaving_since_ns;
    bool is_all_new = work.oldest_request_ns > since_ns;
    if (is_all_new && work.is_serving_direct && now_ns - since_ns >= BUSY_DIRECT_MS * MS_NS)
        moving_handlers_announce_direct(&mesh->services->requests.moving, session);
    session->leaving.is_paused = is_all_new && session->resends_calls && !work.is_serving &&
                                 now_ns - work.oldest_request_ns < BUSY_PAUSE_MS * MS_NS;
}

void drain_advance_move(struct mesh *mesh, struct session *session)
{
    static const uint64_t min_ns[] = {
        [SESSION_MOVE_SENT] = MOVE_TIMEOUT_NS,
        [SESSION_UNLISTED] = UNLIST_NS,
        [SESSION_MOVED] = FOLLOW_NS,
        [SESSION_MOVED_UNLISTED] = 0,
    };
    enum session_leaving state = session->leaving.state;
    if (state == SESSION_MOVE_SENT) {
        await_backlog(mesh, session);
        await_earlier_move(mesh, session);
        widen_search(mesh, session);
    }
    if (sessions_drain_has_moved(session))
        failover_follow(&mesh->services->failover, session);
    uint64_t wait_ns =
        is_brief(mesh) ? brief_drain_wait_ns(mesh, session, min_ns[state]) : min_ns[state];
    if (mesh->context.now_ns - sessions_extras(session)->leaving_since_ns < wait_ns)
        return;
    if (state == SESSION_UNLISTED)
        quiesce_session(mesh, session);
    if (is_brief(mesh) && session->is_durable)
        return; /* its next login would take it out of this node's file */
    if (mesh->drain.stage != DRAIN_ON && !sessions_drain_has_moved(session)) {
        /* A client that has found no other node searches until its connection ends. */
        if (state == SESSION_MOVE_SENT || has_finished_calls(mesh, session))
            session_lifecycle_disconnect(mesh->sessions, session, GOODBYE_CAUSE_REBALANCE, true,
                                         span_text("the cluster is rebalancing; connect again"));
    } else if (state == SESSION_MOVE_SENT || state == SESSION_MOVED) {
        unlist_handlers(mesh, session);
    } else if ((state != SESSION_MOVED_UNLISTED ||
                emitter_drain_inbox(mesh->services->emitter, session)) &&
               has_finished_calls(mesh, session)) {
        close_drained_session(mesh, session);
    }
}

/* ---- all sessions ---- */

/* Returns how many moves should have begun by now. */
static uint64_t moves_due(const struct mesh *mesh)
{
    const struct drain *drain = &mesh->drain;
    uint64_t passed_ms = (mesh->context.now_ns - drain->began_ns) / MS_NS + 1;
    uint64_t moving_ms = mesh->context.config->drain_limit_ms / MOVING_SHARE + 1;
    uint64_t by_rate = passed_ms * RATE_MIN / 1000 + 1;
    uint64_t by_share = drain->sessions * passed_ms / moving_ms + 1;
    uint64_t due = by_rate > by_share ? by_rate : by_share;
    uint64_t limit = (uint64_t)drain->moved + drain->finished + MOVING_MAX;
    return due < limit ? due : limit;
}

static void request_due_moves(struct mesh *mesh)
{
    struct drain *drain = &mesh->drain;
    uint64_t due = moves_due(mesh);
    uint32_t end = drain->next + 4 * VISITED_AT_ONCE; /* consecutive slots are cheaper to visit */
    while (drain->notified < due && drain->next < end &&
           drain->next < sessions_used(mesh->sessions)) {
        struct session *session = sessions_at(mesh->sessions, drain->next++);
        if (session->phase != SESSION_PHASE_OPEN || !sessions_is_attached(session) ||
            session->leaving.state != SESSION_STAYS)
            continue;
        drain->notified++;
        request_move(mesh, session);
    }
}

/* Returns the next staying member in turn, or 0. */
static uint64_t next_receiver(struct mesh *mesh)
{
    const struct durable *durable = mesh->services->durable;
    const struct durable_peer *peer;
    if (!departure_has_staying_member(durable))
        return 0;
    do {
        if ((peer = slots_next(&durable->peers.all, &mesh->drain.receiver_slot)) == NULL)
            mesh->drain.receiver_slot = 0;
    } while (peer == NULL || !member_status_is_staying(peer));
    return peer->instance;
}

static void poll_session(struct mesh *mesh, struct session *session)
{
    struct drain *drain = &mesh->drain;
    /* A session that was still arriving from another node when request_due_moves passed its slot
     * would otherwise stay until drain.limit, and then lose its calls and handlers. */
    if (session->leaving.state != SESSION_STAYS)
        drain_advance_move(mesh, session);
    else if (sessions_extras(session)->arrived != 0 && session->slot < drain->next)
        request_move(mesh, session);
}

static void poll_session_briefly(struct mesh *mesh, struct session *session)
{
    enum brief_step step = brief_drain_visit(mesh, session);
    if (step == BRIEF_BEGIN_MOVE) {
        request_move(mesh, session);
        brief_drain_probe(mesh, session);
    } else if (step == BRIEF_ADVANCE_MOVE) {
        drain_advance_move(mesh, session);
    }
}

/* Advances the moves in the next slice of the current poll. */
static void poll_moves(struct mesh *mesh)
{
    struct drain *drain = &mesh->drain;
    uint32_t closed = 0;
    for (uint32_t i = 0;
         i < VISITED_AT_ONCE && closed < SHUTDOWN_CLOSED_AT_ONCE && drain->unpolled > 0; i++) {
        struct session *session = sessions_rotate_unparked(mesh->sessions);
        drain->unpolled--;
        if (session == NULL || session->phase != SESSION_PHASE_OPEN)
            continue;
        if (!sessions_is_attached(session)) {
            session_offers_disconnected(&mesh->services->failover, &drain->offers, session);
            continue;
        }
        if (drain_is_finishing(mesh))
            shutdown_refuse_waiting(mesh, session, false);
        if (session->phase != SESSION_PHASE_OPEN)
            continue; /* its queue had no space for the outcomes */
        if (is_brief(mesh))
            poll_session_briefly(mesh, session);
        else
            poll_session(mesh, session);
        closed += session->phase != SESSION_PHASE_OPEN || !sessions_is_attached(session);
    }
    event_pump_dispatch(mesh);
}

static bool is_drained(struct mesh *mesh)
{
    bool has_clients =
        sessions_drain_connected(mesh->sessions) > 0 || session_import_count(mesh->sessions) > 0;
    /* If all nodes are stopping, no handler can return. */
    bool awaits_handlers = mesh->services->requests.moving.count > 0 &&
                           departure_has_staying_member(mesh->services->durable);
    return departure_advance(mesh->services->durable, has_clients) && !awaits_handlers &&
           mesh->drain.offers.waiting == 0 && durable_is_flushed(mesh->services->durable) &&
           session_replicator_waiting(&mesh->services->failover) == 0 &&
           departure_audit(mesh->services->durable, true);
}

static void begin_poll(struct mesh *mesh)
{
    struct drain *drain = &mesh->drain;
    if (is_brief(mesh)) {
        brief_drain_begin_poll(mesh); /* it has no receiver, so it offers no sessions */
    } else {
        request_due_moves(mesh);
        drain->offers = (struct session_offers){.receiver = next_receiver(mesh)};
    }
    drain->unpolled = sessions_unparked(mesh->sessions);
}

void drain_due(struct deadline *due)
{
    struct mesh *mesh = due->owner;
    struct drain *drain = &mesh->drain;
    if (drain->stage == DRAIN_DELAYED) {
        start_moving_sessions(mesh);
        return;
    }
    drain_targets_update(mesh);
    if (drain->unpolled == 0)
        begin_poll(mesh);
    poll_moves(mesh);
    if (drain->unpolled > 0) {
        schedule_drain(mesh, 0);
        return;
    }
    if (is_brief(mesh)) {
        if (brief_drain_end_poll(mesh) || mesh->context.now_ns >= drain->ends_ns)
            stop_after_backlog(mesh);
        else
            schedule_drain(mesh, DRAIN_POLL_NS);
        return;
    }
    if (drain->finished > 0)
        session_offers_closed(&mesh->services->failover, &drain->offers);
    if (is_drained(mesh) || mesh->context.now_ns >= drain->ends_ns)
        shutdown_begin(mesh);
    else
        schedule_drain(mesh, DRAIN_POLL_NS);
}
