/* drain_progress.c - records the progress of a drain. */
#include "mesh/loop/drain_progress.h"

#include "mesh/failover/failover.h"
#include "mesh/loop/core.h"
#include "mesh/loop/services.h"
#include "mesh/sessions/session_leaving.h"

bool drain_progress_retain(struct mesh *mesh, struct session *session)
{
    if (sessions_drain_has_moved(session))
        return true;
    if ((mesh->drain.stage != DRAIN_ON && session->leaving.state == SESSION_STAYS &&
         !session->leaving.is_invited) ||
        !sessions_is_attached(session))
        return false;
    session_leaving_set(mesh->sessions, session, SESSION_MOVED);
    mesh->drain.moved++;
    mesh->drain.brief.progress_ns = mesh->context.now_ns;
    services_session_moved(mesh->services, session);
    failover_follow(&mesh->services->failover, session);
    return true;
}

void drain_progress_end(struct mesh *mesh)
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
        if (session->phase == SESSION_PHASE_OPEN && sessions_is_attached(session))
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
