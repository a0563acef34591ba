#include "mesh/reload.h"

#include "mesh/auth/auth.h"
#include "mesh/core.h"
#include "mesh/event_pump.h"
#include "mesh/sessions/reauth.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/shared_config/shared_push.h"

enum { SWEPT_AT_ONCE = 512 }; /* a millisecond, or ten if all of them end */

/* Ends a session if its principal is banned or its credential revoked, even one that is just
 * opening. An operator who has replaced their own password first receives the result of that. */
static void end_if_revoked(struct mesh *mesh, struct session *session)
{
    const struct mesh_config *config = mesh->context.config;
    bool is_open = session->phase == SESSION_PHASE_OPEN;
    if (!is_open && session->phase != SESSION_PHASE_OPENING)
        return;
    if (is_open && config->banned_count > 0 &&
        mesh_config_lists(config->banned, config->banned_count, session_table_principal(session)))
        sessions_close(mesh->sessions, session, CLOSE_REASON_ACCESS_DENIED,
                       span_text("the shared configuration denies this principal"));
    else if (mesh_config_is_revoked(config, session->credential))
        reauth_revoke(mesh->sessions, session, shared_push_wait_ms(mesh->shared, session));
    else if (is_open && session->terms != NULL && session_terms_is_barred(config, session))
        sessions_close(mesh->sessions, session, CLOSE_REASON_ACCESS_DENIED,
                       span_text("the user was deleted"));
}

static void sweep_sessions(struct deadline *due)
{
    struct mesh *mesh = due->owner;
    struct reload *reload = &mesh->reload;
    for (uint32_t i = 0; i < SWEPT_AT_ONCE && reload->left > 0; i++, reload->left--) {
        struct session *session = sessions_at(mesh->sessions, reload->slot);
        reload->slot = (reload->slot + 1) % reload->slots;
        /* It may have been unparked since the reload without getting a client. */
        if (session->phase != SESSION_PHASE_OPEN || session->terms == NULL ||
            !session->is_connection_lost)
            continue;
        session_table_update_permissions(mesh->sessions, session);
        event_pump_permissions_changed(mesh, session);
        end_if_revoked(mesh, session);
    }
    if (reload->left > 0)
        timer_wheel_set(mesh->context.deadlines, due, mesh->context.now_ns + MS_NS);
}

void reload_apply(struct mesh *mesh)
{
    const struct mesh_config *config = mesh->context.config;
    struct session *session = NULL;
    sessions_reconfigured(mesh->sessions);
    topics_reconfigured(mesh->topics);
    event_pump_permissions_changed(mesh, NULL);
    auth_reconfigured(&mesh->services->auth);
    while (config->banned_count + config->revoked_count > 0 &&
           (session = sessions_next_unparked(mesh->sessions, session)) != NULL)
        end_if_revoked(mesh, session);

    /* The sweep continues where it is, so that frequent reloads cannot starve the last slots. */
    timer_wheel_cancel(mesh->context.deadlines, &mesh->reload.timer);
    mesh->reload.timer = deadline_make(sweep_sessions, mesh);
    mesh->reload.left = mesh->reload.slots = sessions_used(mesh->sessions);
    sweep_sessions(&mesh->reload.timer);
}
