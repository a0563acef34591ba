/* shutdown.c - closes the sessions in slices, and then leaves the cluster. */
#include "mesh/loop/shutdown.h"

#include "mesh/auth/auth.h"
#include "mesh/durable/moves/departure.h"
#include "mesh/durable/named.h"
#include "mesh/failover/failover.h"
#include "mesh/loop/core.h"
#include "mesh/loop/drain_progress.h"
#include "mesh/loop/event_pump.h"
#include "mesh/loop/services.h"
#include "mesh/requests/inflight.h"
#include "mesh/sessions/sessions.h"
#include "mesh/write_timeouts.h"

/* A node that stops waits this long for the replicas of its named sessions. */
#define FLUSH_NS (1000 * MS_NS)
/* It waits this much longer for the disks of the hosts whose replicas it takes away. With the
 * default drain, the stop still ends within the 10 s after which container runtimes kill it. */
#define SYNC_NS (4000 * MS_NS)
#define FLUSH_POLL_NS (5 * MS_NS)

void shutdown_refuse_clients(struct mesh *mesh, bool is_stopping)
{
    sessions_set_ready(mesh->sessions, false);
    auth_stop(&mesh->services->auth);
    failover_stop(&mesh->services->failover, is_stopping);
    if (is_stopping)
        durable_refuse_logins(mesh->services->durable);
}

void shutdown_refuse_waiting(struct mesh *mesh, const struct session *session, bool is_closing)
{
    struct requests *requests = &mesh->services->requests;
    struct inflight *at =
        inflight_first(requests->table, INFLIGHT_CALLER, INFLIGHT_AT_SESSION, session->slot);
    while (at != nullptr) {
        uint32_t next = at->ends[INFLIGHT_CALLER].next;
        enum inflight_end_type place = at->ends[INFLIGHT_HANDLER].end_type;
        if (place == INFLIGHT_AT_QUEUE || (place == INFLIGHT_AT_MOVE && is_closing))
            requests_end_unserved(
                requests, at, ERROR_CLUSTER_ROUTING,
                span_text("the node stopped while the request waited for a worker; try again"));
        at = next == INFLIGHT_NONE ? nullptr : inflight_at(requests->table, next);
    }
}

/* Visits that many sessions, and closes them unless their input is still to be processed. */
static void close_sessions(struct mesh *mesh, uint32_t visits, bool has_backlog)
{
    struct session *session;
    for (; visits > 0 && (session = sessions_rotate_unparked(mesh->sessions)) != NULL; visits--) {
        if (session->terms != NULL && !sessions_is_attached(session))
            continue; /* its replicas adopt it */
        if (has_backlog && sessions_is_attached(session) &&
            backlog_has(&mesh->backlog, CHANNEL_CLIENT, session->connection))
            continue;
        shutdown_refuse_waiting(mesh, session, true);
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

static bool must_wait(struct mesh *mesh)
{
    uint64_t now_ns = mesh->context.now_ns, ends_ns = mesh->shutdown.ends_ns;
    if (now_ns < ends_ns)
        return !is_confirmed(mesh);
    return now_ns < ends_ns + SYNC_NS && departure_awaits_hosts(mesh->services->durable, false) &&
           !departure_confirm_log(mesh->services->durable);
}

/* Leaves the mesh when the timer expires: peers know that this node sequences no topic. */
static void leave_when_settled(struct deadline *due)
{
    struct mesh *mesh = due->owner;
    struct context *context = &mesh->context;
    struct durable *durable = mesh->services->durable;
    bool may_wait = context->now_ns < mesh->shutdown.ends_ns;
    if (durable->node.stage != DURABLE_LEFT && !must_wait(mesh) &&
        departure_audit(durable, may_wait)) {
        (void)departure_awaits_hosts(durable, true);
        mesh->shutdown.at_risk = departure_finish(durable);
        mesh->shutdown.is_alone = !departure_has_staying_member(durable);
        durable_leave(durable);
    }
    if (durable->node.stage == DURABLE_LEFT && departure_trim_file(durable)) {
        topics_seal(mesh->topics);
        membership_stop(mesh->membership);
    } else {
        context_set_timer(context, &mesh->shutdown.deadline, FLUSH_POLL_NS);
    }
}

static void stop_services(struct mesh *mesh)
{
    durable_stop(mesh->services->durable);
    mesh->shutdown.deadline = deadline_make(leave_when_settled, mesh);
    mesh->shutdown.ends_ns = mesh->context.now_ns + FLUSH_NS;
    if (topics_retire(mesh->topics))
        context_set_timer(&mesh->context, &mesh->shutdown.deadline, SET_RETIRE_MS * MS_NS);
    else
        leave_when_settled(&mesh->shutdown.deadline);
}

static void close_slice(struct deadline *due)
{
    struct mesh *mesh = due->owner;
    uint32_t visits = mesh->shutdown.unclosed < SHUTDOWN_CLOSED_AT_ONCE ? mesh->shutdown.unclosed
                                                                        : SHUTDOWN_CLOSED_AT_ONCE;
    mesh->shutdown.unclosed -= visits;
    close_sessions(mesh, visits, mesh->stage != MESH_STOPPING);
    if (mesh->shutdown.unclosed > 0)
        timer_wheel_set(mesh->context.deadlines, due, mesh->context.now_ns);
    else if (mesh->stage == MESH_STOPPING)
        stop_services(mesh);
}

static void begin_closing(struct mesh *mesh)
{
    shutdown_refuse_clients(mesh, true);
    timer_wheel_cancel(mesh->context.deadlines, &mesh->shutdown.closing);
    mesh->shutdown.closing = deadline_make(close_slice, mesh);
    mesh->shutdown.unclosed = sessions_unparked(mesh->sessions);
    close_slice(&mesh->shutdown.closing);
}

void shutdown_prepare(struct mesh *mesh)
{
    if (mesh->stage != MESH_STOPPING)
        begin_closing(mesh);
}

void shutdown_begin(struct mesh *mesh)
{
    drain_progress_end(mesh);
    if (mesh->stage == MESH_STOPPING)
        return;
    mesh->stage = MESH_STOPPING;
    begin_closing(mesh);
}

static void emit_stopped(struct mesh *mesh, enum mesh_notice_code code, const struct span texts[2])
{
    struct mesh_output output = {
        .type = MESH_STOPPED,
        .notice = {.code = code, .values = {mesh->shutdown.at_risk}, .texts = {texts[0], texts[1]}},
    };
    outbox_action(mesh->context.outbox, &output);
    mesh->stage = MESH_TERMINATED;
}

void shutdown_update(struct mesh *mesh)
{
    struct span texts[2] = {{0}};
    enum mesh_notice_code code;
    if (mesh->stage == MESH_TERMINATED)
        return;
    if (membership_is_refused(mesh->membership, &code, texts)) {
        shutdown_refuse_clients(mesh, true);
        close_sessions(mesh, sessions_unparked(mesh->sessions), false); /* its last iteration */
        emit_stopped(mesh, code, texts);
    } else if (mesh->stage == MESH_STOPPING && membership_has_left(mesh->membership)) {
        code = mesh->shutdown.is_alone ? NOTICE_DRAIN_ALONE : NOTICE_DRAIN_INCOMPLETE;
        emit_stopped(mesh, mesh->shutdown.at_risk > 0 ? code : NOTICE_LEFT, texts);
    }
}
