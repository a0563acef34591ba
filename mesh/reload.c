#include "mesh/reload.h"

#include "mesh/auth/auth.h"
#include "mesh/auth/auth_handlers.h"
#include "mesh/core.h"
#include "mesh/emit/recipient.h"
#include "mesh/event_pump.h"
#include "mesh/presence/room_members.h"
#include "mesh/requests/missing_topics.h"
#include "mesh/sessions/reauth.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/sessions/user_changes.h"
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
    bool is_named = is_open && session->terms != NULL;
    enum user_status status = is_named ? user_changes_status(&mesh->context, session) : USER_VALID;
    if (status == USER_MISSING || (is_named && session->terms->missing_password != 0))
        durable_user_changed(mesh->services->durable, session);
    if (is_open && config->banned_count > 0 &&
        mesh_config_lists(config->banned, config->banned_count, session_table_principal(session)))
        sessions_close(mesh->sessions, session, CLOSE_REASON_ACCESS_DENIED,
                       span_text("the shared configuration denies this principal"));
    else if (mesh_config_is_revoked(config, session->credential))
        reauth_revoke(mesh->sessions, session, shared_push_wait_ms(mesh->shared, session));
    else if (status == USER_BARRED || (status == USER_MISSING && !session->is_connection_lost))
        sessions_close(mesh->sessions, session, CLOSE_REASON_ACCESS_DENIED,
                       span_text("the user was deleted"));
}

static void tally_add(struct reload_tally *tally, const struct session *session)
{
    if (tally->sessions++ > 0)
        return;
    strbuf_start(&tally->principal, "");
    strbuf_add_span(&tally->principal, session_table_principal(session));
}

static void tally_log(struct mesh *mesh, struct reload_tally *tally, enum mesh_notice_code code)
{
    if (tally->sessions > 0)
        outbox_notice(mesh->context.outbox, code, (uint64_t[4]){tally->sessions},
                      (struct span[3]){strbuf_span(&tally->principal)});
}

static void recheck_session(struct mesh *mesh, struct session *session)
{
    session_table_update_permissions(mesh->sessions, session);
    event_pump_permissions_changed(mesh, session);
}

/* Returns whether an unparked session can wait for the sweep; see reload.h. */
static bool is_checked_per_message(const struct mesh *mesh, const struct session *session)
{
    const struct recipient *recipient = recipient_find(mesh->services->emitter, session);
    const struct subscription_entry *at = NULL;
    struct span selector;
    return session->transport == MESH_TRANSPORT_MQTT && session->restoration.registrations == 0 &&
           !room_members_has_everyone(&mesh->services->presence) &&
           !topics_next_selector(mesh->topics, session, &at, &selector) &&
           (recipient == NULL ||
            (recipient->follower.groups == NULL && !recipient->has_been_member));
}

static void sweep_sessions(struct deadline *due)
{
    struct mesh *mesh = due->owner;
    struct reload *reload = &mesh->reload;
    for (uint32_t i = 0; i < SWEPT_AT_ONCE && reload->left > 0; i++, reload->left--) {
        struct session *session = sessions_at(mesh->sessions, reload->slot);
        reload->slot = (reload->slot + 1) % reload->slots;
        if (session->phase != SESSION_PHASE_OPEN)
            continue;
        if (user_changes_has_removed_role(mesh->context.config, session))
            tally_add(&reload->with_removed_role, session);
        if (session->is_durable && user_changes_status(&mesh->context, session) == USER_MISSING)
            tally_add(&reload->suspended, session);
        /* It may have been unparked since the reload without getting a client. */
        bool is_offline = session->terms != NULL && session->is_connection_lost;
        if (is_offline)
            user_changes_apply_roles(mesh->sessions, session);
        if (is_offline || session->transport == MESH_TRANSPORT_MQTT)
            recheck_session(mesh, session);
        if (is_offline)
            end_if_revoked(mesh, session);
    }
    if (reload->left > 0) {
        context_set_timer(&mesh->context, due, MS_NS);
        return;
    }
    tally_log(mesh, &reload->suspended, NOTICE_USERS_MISSING);
    tally_log(mesh, &reload->with_removed_role, NOTICE_ROLES_KEPT);
}

void reload_apply(struct mesh *mesh)
{
    const struct mesh_config *config = mesh->context.config;
    struct session *session = NULL;
    sessions_reconfigured(mesh->sessions);
    while ((session = sessions_next_unparked(mesh->sessions, session)) != NULL) {
        /* This comes before the permissions are checked, so that renaming a role ends nothing. */
        if (session->phase == SESSION_PHASE_OPEN || session->phase == SESSION_PHASE_OPENING)
            user_changes_apply_roles(mesh->sessions, session);
        if (session->phase == SESSION_PHASE_OPEN && !is_checked_per_message(mesh, session))
            recheck_session(mesh, session);
    }
    missing_topics_review(&mesh->services->requests);
    room_members_reconfigured(&mesh->services->presence);
    topics_reconfigured(mesh->topics);
    /* Last, because it calls handlers that are still registered, and may end other sessions. */
    auth_handlers_permissions_changed(&mesh->services->auth, NULL);
    auth_reconfigured(&mesh->services->auth);
    while (config->banned_count + config->revoked_count > 0 &&
           (session = sessions_next_unparked(mesh->sessions, session)) != NULL)
        end_if_revoked(mesh, session);

    /* The sweep continues where it is, so that frequent reloads cannot starve the last slots. */
    timer_wheel_cancel(mesh->context.deadlines, &mesh->reload.timer);
    mesh->reload.timer = deadline_make(sweep_sessions, mesh);
    mesh->reload.left = mesh->reload.slots = sessions_used(mesh->sessions);
    mesh->reload.suspended.sessions = mesh->reload.with_removed_role.sessions = 0;
    sweep_sessions(&mesh->reload.timer);
}
