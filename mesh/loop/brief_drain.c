/* brief_drain.c - decides which clients a drain waits for if drain.limit is `auto`. drain.c takes
 * the steps, which are those of any drain. */
#include "mesh/loop/brief_drain.h"

#include "mesh/emit/emitter.h"
#include "mesh/loop/core.h"
#include "mesh/loop/services.h"
#include "mesh/sessions/session_import.h"

enum {
    BUSY_MS = 1000, /* after a client's last request or response */
    /* Per poll, so 4,000 per second, whether or not earlier clients have moved. The shutdown would
     * send them all away at once. */
    ASKED_MAX = 200,
    /* An idle client that has not moved by then probably knows no other node. If it is only slow,
     * it resumes from its replica. The round trips are those of a connection and a login. */
    PATIENCE_MS = 500,
    PATIENCE_ROUND_TRIPS = 8,
    /* The old connection of an idle client without handlers has only updates to deliver. */
    IDLE_FOLLOW_MS = 500,
    /* Callers wait this long for the handlers of a client that was closed. */
    RETURN_MS = 1000,
    /* Until all nodes know that a handler has been registered or removed. */
    SPREAD_MS = 100,
};

static bool has_calls(const struct mesh *mesh, const struct session *session)
{
    return services_in_flight(mesh->services, session) >
               emitter_in_flight(mesh->services->emitter, session) ||
           (!session->resends_calls && backlog_awaits_scan(&mesh->backlog, session->connection));
}

static bool is_busy(const struct mesh *mesh, const struct session *session)
{
    return (uint32_t)mesh->context.wall_ms - session->stats.requested_ms < BUSY_MS ||
           has_calls(mesh, session);
}

void brief_drain_begin_poll(struct mesh *mesh)
{
    struct brief_drain *brief = &mesh->drain.brief;
    const struct member *member = NULL;
    uint64_t rtt_us = 0;
    while ((member = membership_next(mesh->membership, member)) != NULL) {
        if (member->state == MEMBER_ALIVE && member->rtt_us > rtt_us)
            rtt_us = member->rtt_us;
    }
    brief->patience_ns = PATIENCE_MS * MS_NS + PATIENCE_ROUND_TRIPS * rtt_us * 1000;
    brief->asked = brief->awaited = brief->deferred = 0;
}

static enum brief_step visit_staying(struct mesh *mesh, const struct session *session)
{
    struct brief_drain *brief = &mesh->drain.brief;
    if (session->terms == NULL && session->can_move && session->reconnect_ms > 0) {
        brief->awaited++;
        if (brief->asked == ASKED_MAX)
            return BRIEF_LEAVE_ALONE;
        brief->asked++;
        brief->progress_ns = mesh->context.now_ns;
        return BRIEF_BEGIN_MOVE;
    }
    if (!is_busy(mesh, session))
        return BRIEF_LEAVE_ALONE;
    /* Its handlers have no successor until the node stops, and the others may still call them. */
    if (session->is_durable && !brief->is_durable_turn) {
        brief->deferred++;
        return BRIEF_LEAVE_ALONE;
    }
    brief->awaited++;
    return BRIEF_BEGIN_MOVE;
}

enum brief_step brief_drain_visit(struct mesh *mesh, const struct session *session)
{
    struct brief_drain *brief = &mesh->drain.brief;
    uint64_t now_ns = mesh->context.now_ns;
    if (session->leaving.state == SESSION_STAYS)
        return visit_staying(mesh, session);
    if (session->leaving.state == SESSION_MOVE_SENT &&
        (session->leaving.awaits_pong ||
         emitter_has_unacknowledged(mesh->services->emitter, session)))
        brief->progress_ns = now_ns;
    if (session->leaving.state == SESSION_MOVE_SENT)
        brief->awaited +=
            now_ns - brief->progress_ns < brief->patience_ns || is_busy(mesh, session);
    else if (session->is_durable)
        brief->awaited +=
            now_ns - sessions_extras(session)->leaving_since_ns < 2 * SPREAD_MS * MS_NS ||
            has_calls(mesh, session);
    else
        brief->awaited++;
    return BRIEF_ADVANCE_MOVE;
}

void brief_drain_probe(struct mesh *mesh, struct session *session)
{
    session->leaving.awaits_pong = session->terms == NULL && session->can_move &&
                                   session->reconnect_ms > 0 &&
                                   session->quota.used[QUOTA_SUBSCRIPTIONS] > 0;
    if (session->leaving.awaits_pong)
        sessions_send(mesh->sessions, session,
                      &(struct outgoing){.kind = KIND_PING, .correlation = BRIEF_DRAIN_PING});
}

uint64_t brief_drain_wait_ns(const struct mesh *mesh, const struct session *session,
                             uint64_t usual_ns)
{
    if (session->leaving.state == SESSION_MOVED && !session->has_served)
        return is_busy(mesh, session) ? usual_ns : IDLE_FOLLOW_MS * MS_NS;
    return drain_is_finishing(mesh) && usual_ns > SPREAD_MS * MS_NS ? SPREAD_MS * MS_NS : usual_ns;
}

bool brief_drain_end_poll(struct mesh *mesh)
{
    struct brief_drain *brief = &mesh->drain.brief;
    bool awaits_handlers = mesh->services->requests.moving.count > 0 &&
                           mesh->context.now_ns - brief->closed_ns < RETURN_MS * MS_NS;
    bool is_done =
        brief->awaited == 0 && !awaits_handlers && session_import_count(mesh->sessions) == 0;
    brief->is_durable_turn = brief->is_durable_turn || is_done || drain_is_finishing(mesh);
    return (is_done && brief->deferred == 0) || !drain_targets_exist(mesh);
}
