/* lifecycle.c - the stages of a node. Readiness needs no timer: it is checked after each input, and
 * membership's redial timer expires every second. */
#include "mesh/loop/lifecycle.h"

#include "mesh/auth/auth.h"
#include "mesh/durable/moves/departure.h"
#include "mesh/durable/named.h"
#include "mesh/failover/failover.h"
#include "mesh/failover/session_replicas.h"
#include "mesh/failover/session_replicator.h"
#include "mesh/loop/core.h"
#include "mesh/loop/event_pump.h"
#include "mesh/loop/report.h"
#include "mesh/loop/services.h"
#include "mesh/session_timeouts.h"
#include "mesh/sessions/session_extras.h"
#include "mesh/sessions/session_import.h"
#include "mesh/sessions/session_lifecycle.h"
#include "mesh/sessions/session_resume.h"
#include "mesh/sessions/sessions.h"
#include "mesh/shared_config/shared_config.h"
#include "mesh/write_timeouts.h"
#include "proto/directory_entry.h"

#define FEW_FIRST_NS (UINT64_C(5) * 1000000000) /* nodes that start together are up by then */
#define FEW_INTERVAL_NS (UINT64_C(30) * 1000000000)

#define SEEDS_AWAITED_NS (2000 * MS_NS) /* a running cluster ends the wait for seeds much sooner */

/* Enough to listen for members, and to join and synchronize if one calls. Clients wait several
 * seconds for the answer to HELLO. */
#define HOLD_CLIENTS_NS (1000 * MS_NS)

/* A node that stops waits this long for the replicas of its named sessions. */
#define FLUSH_NS (1000 * MS_NS)
#define FLUSH_POLL_NS (5 * MS_NS)

/* The limits of one slice. Visiting a session costs a cache miss, and closing it some 20 us. */
enum { VISITED_AT_ONCE = 16384, CLOSED_AT_ONCE = 256 };

static void log_synced(struct mesh *mesh)
{
    uint64_t values[4] = {
        directory_handler_count(mesh->directory),
        directory_session_count(mesh->directory),
        topics_count(mesh->topics),
        (mesh->context.now_ns - mesh->joined_ns) / 1000000,
    };
    mesh->synced_topics = topics_count(mesh->topics);
    outbox_notice(mesh->context.outbox, NOTICE_SYNCED, values, NULL);
}

/* Repeats a warning while a failed link holds up the synchronization. */
static void warn_blocked_sync(struct mesh *mesh)
{
    const struct member *member = NULL;
    if (mesh->context.now_ns < mesh->slow_next_ns)
        return;
    mesh->slow_next_ns = mesh->context.now_ns + FEW_FIRST_NS;
    while ((member = membership_next(mesh->membership, member)) != NULL) {
        if (!member->is_link_failed)
            continue;
        const struct span texts[3] = {span_text(member->name), span_text(member->forward_address)};
        outbox_notice(mesh->context.outbox, NOTICE_SYNC_BLOCKED, NULL, texts);
        mesh->slow_next_ns = mesh->context.now_ns + FEW_INTERVAL_NS;
        return;
    }
}

/* Returns whether a node with persisted topics has waited long enough for members that may have
 * newer ones. One machine that stays down must not keep the others unready. */
static bool has_waited(const struct mesh *mesh)
{
    const struct mesh_config *config = mesh->context.config;
    return config->persists_topics &&
           mesh->context.now_ns - mesh->synced_ns >= config->topics_wait_ms * MS_NS;
}

/* Warns if the node becomes ready only because a wait has timed out. One that has met no peer at
 * all has logged ALONE. */
static void warn_if_incomplete(struct mesh *mesh, uint32_t alive)
{
    const char *why = NULL, *seed = membership_silent_seed(mesh->membership);
    if (topics_join_was_cut_off(mesh->topics))
        why = "members were lost before all their topics had arrived";
    else if (alive < mesh->context.config->expect && has_waited(mesh))
        why = "topics.wait has passed with fewer members than expect";
    else if (alive > 1 && seed[0] != '\0' && !topics_has_met_serving_member(mesh->topics) &&
             mesh->joined_ns - mesh->started_ns >= SEEDS_AWAITED_NS)
        why = "it has met only starting nodes, and not all seeds have responded";
    if (why == NULL)
        return;
    const struct span texts[3] = {span_text(why), span_text(seed)};
    outbox_notice(mesh->context.outbox, NOTICE_INCOMPLETE, NULL, texts);
}

/* Repeats a warning while the node waits for members. */
static void warn_few_members(struct mesh *mesh, uint32_t alive)
{
    const uint64_t values[4] = {alive, mesh->context.config->expect};
    const char *seed = membership_refusing_seed(mesh->membership);
    const char *why = lifecycle_obstacle(mesh);
    if (mesh->context.now_ns < mesh->few_next_ns)
        return;
    mesh->few_next_ns = mesh->context.now_ns + FEW_INTERVAL_NS;
    const struct span texts[3] = {span_text(why != NULL ? why : ""),
                                  span_text(seed != NULL ? seed : "")};
    outbox_notice(mesh->context.outbox, why != NULL ? NOTICE_UNREADY : NOTICE_FEW_MEMBERS, values,
                  texts);
}

/* Returns whether this node has restarted with its sessions, and completes a majority that is
 * serving. The others route no messages until those sessions have a host, so it must not wait. */
static bool completes_majority(const struct mesh *mesh, uint32_t alive)
{
    const struct mesh_config *config = mesh->context.config;
    return config->sessions_need_majority && config->syncs_always && alive >= config->min_members &&
           topics_has_met_serving_member(mesh->topics) &&
           durable_has_restored(mesh->services->durable);
}

/* Returns whether this node has neither data nor evidence that its cluster has none. */
static bool is_blank(const struct mesh *mesh)
{
    return !topics_has_met_serving_member(mesh->topics) && topics_is_empty(mesh->topics) &&
           directory_session_count(mesh->directory) == 0 &&
           durable_is_empty(mesh->services->durable);
}

const char *lifecycle_obstacle(const struct mesh *mesh)
{
    const struct mesh_config *config = mesh->context.config;
    if (mesh->context.withdrawal == WITHDRAWAL_LINKS)
        return "stepped out: links to most members are broken";
    if (mesh->context.withdrawal == WITHDRAWAL_RETURNING)
        return "stepped out: rejoining";
    if (mesh->stage < MESH_READY && membership_refusing_seed(mesh->membership) != NULL)
        return "refused by a seed";
    bool is_strict = mesh->stage == MESH_EXPECTING && config->expects_strictly &&
                     has_waited(mesh) && membership_alive(mesh->membership) < config->expect;
    return is_strict && is_blank(mesh) ? "empty, and no serving member is reachable" : NULL;
}

/* Returns whether this node has the directory, the topics (with histories and grants) and the
 * shared configuration of all members that it knows now. */
static bool has_cluster_state(const struct mesh *mesh)
{
    return directory_is_synced(mesh->directory) && topics_are_synced(mesh->topics) &&
           shared_config_members_are_synced(mesh->shared);
}

/* Moves between SYNCING and EXPECTING. A member that appears late sends the node back. */
static void update_sync_stage(struct mesh *mesh)
{
    bool is_first = mesh->few_next_ns == 0;
    if (is_first && directory_is_synced(mesh->directory))
        topics_joined(mesh->topics); /* not earlier: the session directory comes first */
    bool is_synced = has_cluster_state(mesh);
    if (!is_synced)
        warn_blocked_sync(mesh);
    if (is_synced == (mesh->stage == MESH_EXPECTING))
        return;
    mesh->stage = is_synced ? MESH_EXPECTING : MESH_SYNCING;
    if (is_first) {
        mesh->synced_ns = mesh->context.now_ns;
        mesh->few_next_ns = mesh->context.now_ns + FEW_FIRST_NS;
    }
    if (is_first || (is_synced && topics_count(mesh->topics) != mesh->synced_topics))
        log_synced(mesh);
    report_status(mesh); /* NO_HANDLER may be returned only while it is synchronized */
}

/* Files stay provisional while a silent seed may belong to a cluster that has outlived them. */
static void confirm_files(struct mesh *mesh)
{
    uint64_t wait_ns = mesh->context.config->topics_wait_ms * MS_NS;
    if (mesh->context.now_ns - mesh->synced_ns < wait_ns &&
        !(membership_has_found_seeds(mesh->membership) && topics_are_synced(mesh->topics)))
        return;
    topics_confirm_files(mesh->topics);
    mesh->is_startup_over = true;
}

static void open_if_complete(struct mesh *mesh)
{
    uint32_t alive = membership_alive(mesh->membership);
    if ((alive < mesh->context.config->expect && !has_waited(mesh) &&
         !completes_majority(mesh, alive)) ||
        lifecycle_obstacle(mesh) != NULL) {
        warn_few_members(mesh, alive);
    } else if (emitter_is_synced(mesh->services->emitter) && topics_open(mesh->topics) &&
               durable_open(mesh->services->durable, topics_restore_was_outdated(mesh->topics))) {
        mesh->stage = MESH_READY;
        sessions_set_ready(mesh->sessions, true);
        membership_set_ready(mesh->membership);
        warn_if_incomplete(mesh, alive);
        outbox_notice(mesh->context.outbox, NOTICE_READY, NULL, NULL);
    }
}

void lifecycle_ready_update(struct mesh *mesh)
{
    if (mesh->is_startup_over || context_has_stepped_out(&mesh->context))
        return;
    if (mesh->stage == MESH_JOINING && !membership_awaits_seeds(mesh->membership)) {
        mesh->stage = MESH_SYNCING; /* membership has logged JOINED or ALONE */
        mesh->joined_ns = mesh->context.now_ns;
        mesh->slow_next_ns = mesh->context.now_ns + FEW_FIRST_NS;
        shared_config_members_start(mesh->shared);
    }
    if (mesh->stage == MESH_SYNCING || mesh->stage == MESH_EXPECTING)
        update_sync_stage(mesh);
    if (mesh->stage == MESH_EXPECTING)
        open_if_complete(mesh);
    if (mesh->stage == MESH_READY)
        confirm_files(mesh);
}

bool lifecycle_holds_clients(const struct mesh *mesh)
{
    const struct mesh_config *config = mesh->context.config;
    if (mesh->stage >= MESH_READY || config->seeds > 0 || mesh->backlog.has_stop)
        return false;
    bool is_waiting_for_members =
        mesh->stage == MESH_EXPECTING && membership_alive(mesh->membership) < config->expect;
    return !is_waiting_for_members && mesh->context.now_ns - mesh->started_ns < HOLD_CLIENTS_NS;
}

static void refuse_clients(struct mesh *mesh, bool is_stopping)
{
    sessions_set_ready(mesh->sessions, false);
    auth_stop(&mesh->services->auth);
    failover_stop(&mesh->services->failover, is_stopping);
    durable_refuse_logins(mesh->services->durable);
}

/* Visits that many sessions, and closes them unless their input is still to be processed. */
static void close_sessions(struct mesh *mesh, uint32_t visits, bool has_backlog)
{
    struct session *session;
    for (; visits > 0 && (session = sessions_rotate_unparked(mesh->sessions)) != NULL; visits--) {
        if (session->terms != NULL && session->is_connection_lost)
            continue; /* its replicas adopt it */
        if (!has_backlog || session->is_connection_lost ||
            !backlog_has(&mesh->backlog, CHANNEL_CLIENT, session->connection))
            sessions_close(mesh->sessions, session,
                           sessions_drain_has_moved(session) ? CLOSE_REASON_MOVED
                                                             : CLOSE_REASON_NODE_STOPPING,
                           (struct span){0});
    }
    event_pump_dispatch(mesh);
}

static bool is_confirmed(struct mesh *mesh)
{
    return departure_confirm_log(mesh->services->durable) && mesh->context.disk.held.count == 0 &&
           durable_is_flushed(mesh->services->durable);
}

/* Leaves the mesh when the timer expires: peers know that this node sequences no topic. */
static void lifecycle_stop_due(struct mesh *mesh)
{
    struct context *context = &mesh->context;
    struct durable *durable = mesh->services->durable;
    bool may_wait = context->now_ns < mesh->drain.ends_ns;
    if (durable->stage != DURABLE_LEFT && (!may_wait || is_confirmed(mesh)) &&
        departure_audit(durable, may_wait)) {
        mesh->drain.at_risk = departure_finish(durable);
        durable_leave(durable);
    }
    if (durable->stage == DURABLE_LEFT && departure_trim_file(durable)) {
        topics_seal(mesh->topics);
        membership_stop(mesh->membership);
    } else {
        context_set_timer(context, &mesh->drain.deadline, FLUSH_POLL_NS);
    }
}

static void stop_services(struct mesh *mesh)
{
    durable_stop(mesh->services->durable);
    mesh->drain.ends_ns = mesh->context.now_ns + FLUSH_NS;
    if (topics_retire(mesh->topics))
        context_set_timer(&mesh->context, &mesh->drain.deadline, SET_RETIRE_MS * MS_NS);
    else
        lifecycle_stop_due(mesh);
}

static void close_slice(struct deadline *due)
{
    struct mesh *mesh = due->owner;
    uint32_t visits = mesh->drain.unclosed < CLOSED_AT_ONCE ? mesh->drain.unclosed : CLOSED_AT_ONCE;
    mesh->drain.unclosed -= visits;
    close_sessions(mesh, visits, mesh->stage != MESH_STOPPING);
    if (mesh->drain.unclosed > 0)
        timer_wheel_set(mesh->context.deadlines, due, mesh->context.now_ns);
    else if (mesh->stage == MESH_STOPPING)
        stop_services(mesh);
}

static void begin_closing(struct mesh *mesh)
{
    refuse_clients(mesh, true);
    timer_wheel_cancel(mesh->context.deadlines, &mesh->drain.closing);
    mesh->drain.closing = deadline_make(close_slice, mesh);
    mesh->drain.unclosed = sessions_unparked(mesh->sessions);
    close_slice(&mesh->drain.closing);
}

void lifecycle_stop_prepare(struct mesh *mesh)
{
    if (mesh->stage != MESH_STOPPING)
        begin_closing(mesh);
}

static bool is_connected(const struct session *session)
{
    return session->phase == SESSION_PHASE_OPEN && !session->is_connection_lost;
}

/* Ends the drain, if there is one, and counts and logs its outcome. Called when the node stops. */
static void lifecycle_drain_end(struct mesh *mesh)
{
    struct drain *drain = &mesh->drain;
    struct session *session = NULL;
    uint64_t aborted = 0;
    bool is_on = drain->stage == DRAIN_ON;
    timer_wheel_cancel(mesh->context.deadlines, &drain->deadline);
    drain->stage = DRAIN_OFF;
    if (!is_on)
        return;
    while ((session = sessions_next_unparked(mesh->sessions, session)) != NULL) {
        if (is_connected(session))
            aborted += services_in_flight(mesh->services, session);
    }
    mesh->context.counters[COUNTER_drain_cut] += aborted;
    const struct mesh_notice notice = {
        .code = NOTICE_DRAINED,
        .values = {drain->moved, drain->finished, aborted,
                   (mesh->context.now_ns - drain->began_ns) / MS_NS,
                   mesh->context.counters[COUNTER_sessions_migrated] - drain->migrated}};
    outbox_action(mesh->context.outbox,
                  &(struct mesh_output){.type = MESH_NOTICE, .notice = notice});
}

void lifecycle_stop_begin(struct mesh *mesh)
{
    if (mesh->stage == MESH_STOPPING)
        return;
    lifecycle_drain_end(mesh);
    mesh->stage = MESH_STOPPING;
    begin_closing(mesh);
}

static void emit_stopped(struct mesh *mesh, enum mesh_notice_code code, const struct span texts[2])
{
    struct mesh_output output = {
        .type = MESH_STOPPED,
        .notice = {.code = code, .values = {mesh->drain.at_risk}, .texts = {texts[0], texts[1]}},
    };
    outbox_action(mesh->context.outbox, &output);
    mesh->stage = MESH_TERMINATED;
}

void lifecycle_stop_update(struct mesh *mesh)
{
    struct span texts[2] = {{0}};
    enum mesh_notice_code code;
    if (mesh->stage == MESH_TERMINATED)
        return;
    if (membership_is_refused(mesh->membership, &code, texts)) {
        refuse_clients(mesh, true);
        close_sessions(mesh, sessions_unparked(mesh->sessions), false); /* its last iteration */
        emit_stopped(mesh, code, texts);
    } else if (mesh->stage == MESH_STOPPING && membership_has_left(mesh->membership)) {
        emit_stopped(mesh, mesh->drain.at_risk > 0 ? NOTICE_DRAIN_INCOMPLETE : NOTICE_LEFT, texts);
    }
}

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

enum {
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

/* Starts moving sessions to other nodes, if there are any. */
static void start_moving_sessions(struct mesh *mesh)
{
    const struct mesh_config *config = mesh->context.config;
    struct drain *drain = &mesh->drain;
    if (config->drain_limit_ms > 0)
        departure_begin(mesh->services->durable);
    if (config->drain_limit_ms == 0 || membership_alive(mesh->membership) < 2) {
        lifecycle_stop_begin(mesh);
        return;
    }
    refuse_clients(mesh, false);
    drain->stage = DRAIN_ON;
    drain->moved = 0;
    drain->migrated = mesh->context.counters[COUNTER_sessions_migrated];
    drain->began_ns = mesh->context.now_ns;
    drain->ends_ns = drain->began_ns + config->drain_limit_ms * MS_NS;
    drain->sessions = sessions_drain_connected(mesh->sessions);
    schedule_drain(mesh, 0);
}

void lifecycle_drain_begin(struct mesh *mesh)
{
    struct drain *drain = &mesh->drain;
    if (mesh->stage >= MESH_LEAVING)
        return;
    if (mesh->stage < MESH_EXPECTING) { /* it has no clients yet */
        lifecycle_stop_begin(mesh);
        return;
    }
    mesh->stage = MESH_LEAVING;
    departure_announce(mesh->services->durable);
    if (mesh->context.config->stop_delay_ms == 0) {
        start_moving_sessions(mesh);
        return;
    }
    drain->stage = DRAIN_DELAYED;
    schedule_drain(mesh, mesh->context.config->stop_delay_ms * MS_NS);
}

/* ---- one session ---- */

static void set_drain_state(struct mesh *mesh, struct session *session, enum session_leaving state)
{
    session->leaving.state = state;
    session_extras_edit(mesh->sessions, session)->leaving_since_ns = mesh->context.now_ns;
}

static void unlist_handlers(struct mesh *mesh, struct session *session)
{
    struct handler_cursor cursor = {0};
    enum handler_kind kind;
    struct span path;
    set_drain_state(mesh, session,
                    sessions_drain_has_moved(session) ? SESSION_MOVED_UNLISTED : SESSION_UNLISTED);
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
    if (!has_moved && session->is_replica_listed)
        session_replicas_keep_own(&mesh->services->failover, session);
    sessions_close(
        mesh->sessions, session, has_moved ? CLOSE_REASON_MOVED : CLOSE_REASON_NODE_STOPPING,
        has_moved ? span_text("the session has moved to another node") : (struct span){0});
}

static void request_move(struct mesh *mesh, struct session *session)
{
    set_drain_state(mesh, session, SESSION_MOVE_SENT);
    bool can_move = session->can_move && session->reconnect_ms > 0;
    if (can_move || transport_traits_of(session->transport)->always_receives_move)
        sessions_drain_send_move(mesh->sessions, session);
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
    return in_flight == 0 ||
           (may_repeat &&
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

void lifecycle_advance_move(struct mesh *mesh, struct session *session)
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
    }
    if (sessions_drain_has_moved(session))
        failover_follow(&mesh->services->failover, session);
    if (mesh->context.now_ns - sessions_extras(session)->leaving_since_ns < min_ns[state])
        return;
    if (state == SESSION_UNLISTED)
        quiesce_session(mesh, session);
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

bool lifecycle_drain_retain(struct mesh *mesh, struct session *session)
{
    if (sessions_drain_has_moved(session))
        return true;
    if ((mesh->drain.stage != DRAIN_ON && session->leaving.state == SESSION_STAYS) ||
        session->is_connection_lost)
        return false;
    set_drain_state(mesh, session, SESSION_MOVED);
    mesh->drain.moved++;
    services_session_moved(mesh->services, session);
    failover_follow(&mesh->services->failover, session);
    return true;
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
        if (session->phase != SESSION_PHASE_OPEN || session->is_connection_lost ||
            session->leaving.state != SESSION_STAYS)
            continue;
        drain->notified++;
        request_move(mesh, session);
    }
}

/* Returns the next staying member in turn, or 0. A member of an earlier release would refuse the
 * client of a session that has moved without it, so there are no offers beside one. */
static uint64_t next_receiver(struct mesh *mesh)
{
    const struct durable *durable = mesh->services->durable;
    const struct durable_peer *peer;
    if (!features_of_all(&mesh->context.features, FEATURE_OFFERS) ||
        !departure_has_staying_member(durable))
        return 0;
    do {
        if ((peer = slots_next(&durable->peers, &mesh->drain.receiver_slot)) == NULL)
            mesh->drain.receiver_slot = 0;
    } while (peer == NULL || !member_status_is_staying(peer));
    return peer->instance;
}

/* Advances the moves in the next slice of the current poll. */
static void poll_moves(struct mesh *mesh)
{
    struct drain *drain = &mesh->drain;
    uint32_t closed = 0;
    for (uint32_t i = 0; i < VISITED_AT_ONCE && closed < CLOSED_AT_ONCE && drain->unpolled > 0;
         i++) {
        struct session *session = sessions_rotate_unparked(mesh->sessions);
        drain->unpolled--;
        if (session == NULL || session->phase != SESSION_PHASE_OPEN)
            continue;
        if (session->is_connection_lost) {
            session_offers_disconnected(&mesh->services->failover, &drain->offers, session);
            continue;
        }
        /* A session that was still arriving from another node when request_due_moves passed its
         * slot would otherwise stay until drain.limit, and then lose its calls and handlers. */
        if (session->leaving.state != SESSION_STAYS)
            lifecycle_advance_move(mesh, session);
        else if (sessions_extras(session)->arrived != 0 && session->slot < drain->next)
            request_move(mesh, session);
        closed += !is_connected(session);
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

/* Handles the timer during a drain. */
static void lifecycle_drain_due(struct mesh *mesh)
{
    struct drain *drain = &mesh->drain;
    if (drain->stage == DRAIN_DELAYED) {
        start_moving_sessions(mesh);
        return;
    }
    if (drain->unpolled == 0) {
        request_due_moves(mesh);
        drain->offers = (struct session_offers){.receiver = next_receiver(mesh)};
        drain->unpolled = sessions_unparked(mesh->sessions);
    }
    poll_moves(mesh);
    if (drain->unpolled > 0) {
        schedule_drain(mesh, 0);
        return;
    }
    if (drain->finished > 0)
        session_offers_closed(&mesh->services->failover, &drain->offers);
    if (is_drained(mesh) || mesh->context.now_ns >= drain->ends_ns)
        lifecycle_stop_begin(mesh);
    else
        schedule_drain(mesh, DRAIN_POLL_NS);
}

void lifecycle_due(struct deadline *due)
{
    struct mesh *mesh = due->owner;
    if (mesh->stage == MESH_STOPPING)
        lifecycle_stop_due(mesh);
    else
        lifecycle_drain_due(mesh);
}
