#include "mesh/loop/reload.h"

#include "mesh/auth/auth.h"
#include "mesh/auth/auth_handlers.h"
#include "mesh/loop/core.h"
#include "mesh/loop/event_pump.h"
#include "mesh/presence/room_members.h"
#include "mesh/requests/missing_topics.h"
#include "mesh/sessions/reauth.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/sessions/user_changes.h"
#include "mesh/shared_config/shared_push.h"
#include "mesh/shared_config/shared_text.h"

enum {
    SWEPT_AT_ONCE = 512,  /* two milliseconds, or ten if all of them end */
    SWITCH_WORK = 128,    /* a session's share of the work budget, for slices of about that size */
    SKIPS_PER_VISIT = 32, /* slots that are only looked at cost that much less */
};

void reload_retention(struct mesh *mesh)
{
    const struct shared_documents *documents = &mesh->shared->documents;
    struct span text = {0};
    struct topic_rule *rules = arena_new(&mesh->context.scratch, RULES_MAX * sizeof *rules);
    struct shared_line line = {0};
    const char *errmsg;
    uint32_t count = 0;
    if (documents->count > 0)
        text = documents->held[0]->document.text;
    while (rules != NULL && count < RULES_MAX && shared_text_next(&text, &line)) {
        if (shared_text_rule(line.whole, &rules[count], &errmsg))
            count++;
    }
    topics_configure_retention(mesh->topics, rules, count);
}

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
    else if (status == USER_BARRED || (status == USER_MISSING && sessions_is_attached(session)))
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

static void update_session(struct mesh *mesh, struct session *session)
{
    /* This comes before the permissions are checked, so that renaming a role ends nothing. */
    user_changes_apply_roles(mesh->sessions, session);
    if (session->phase == SESSION_PHASE_OPEN) {
        session_table_update_permissions(mesh->sessions, session);
        event_pump_permissions_changed(mesh, session);
    }
    end_if_revoked(mesh, session);
}

void reload_switch_client(struct mesh *mesh, uint32_t connection)
{
    struct session *session = sessions_of_connection(mesh->sessions, connection);
    if (session == NULL || session->phase != SESSION_PHASE_OPEN ||
        session->reloads == mesh->sessions->reloads)
        return;
    update_session(mesh, session);
    event_pump_dispatch(mesh);
}

/* Moves up to that many unparked sessions to the new configuration, and completes the switch after
 * the last one. */
static void switch_sessions(struct mesh *mesh, uint32_t visits)
{
    struct reload *reload = &mesh->reload;
    while (visits > 0 && reload->switched < sessions_used(mesh->sessions)) {
        struct session *session = sessions_at(mesh->sessions, reload->switched++);
        bool is_open = session->phase == SESSION_PHASE_OPEN;
        if (sessions_is_parked(session) || (!is_open && session->phase != SESSION_PHASE_OPENING)) {
            visits -= reload->switched % SKIPS_PER_VISIT == 0;
            continue;
        }
        visits--;
        update_session(mesh, session);
    }
    if (reload->switched < sessions_used(mesh->sessions))
        return;
    mesh->sessions->is_switching = false;
    missing_topics_review(&mesh->services->requests);
    /* Last, because it calls handlers that are still registered, and may end other sessions. */
    auth_handlers_permissions_changed(&mesh->services->auth, NULL);
}

/* Passes on the verdict on shared documents, once they are in effect for every session. */
static void confirm_documents(struct mesh *mesh)
{
    uint64_t number = mesh->reload.documents;
    if (number == 0 || mesh->sessions->is_switching)
        return;
    mesh->reload.documents = 0;
    shared_config_on_validated(mesh->shared, number, (struct span){0}, 0);
    reload_retention(mesh);
}

/* Updates the next offline sessions, and counts all sessions for the log. */
static void sweep_sessions(struct mesh *mesh)
{
    struct reload *reload = &mesh->reload;
    for (uint32_t i = 0; i < SWEPT_AT_ONCE && reload->left > 0; i++, reload->left--) {
        struct session *session = sessions_at(mesh->sessions, reload->slot);
        reload->slot = (reload->slot + 1) % reload->slots;
        if (session->phase != SESSION_PHASE_OPEN)
            continue;
        if (session->is_durable && user_changes_status(&mesh->context, session) == USER_MISSING)
            tally_add(&reload->suspended, session);
        /* It may have been unparked since the reload without getting a client. */
        if (session->terms != NULL && !sessions_is_attached(session))
            update_session(mesh, session);
    }
    if (reload->left > 0)
        return;
    tally_log(mesh, &reload->suspended, NOTICE_USERS_MISSING);
}

static void sweep_if_switched(struct mesh *mesh)
{
    if (!mesh->sessions->is_switching)
        sweep_sessions(mesh);
    if (mesh->reload.left > 0)
        context_set_timer(&mesh->context, &mesh->reload.timer, MS_NS);
    confirm_documents(mesh);
}

static void continue_reload(struct deadline *due)
{
    struct mesh *mesh = due->owner;
    if (mesh->sessions->is_switching)
        switch_sessions(mesh, context_slice(&mesh->context, SWITCH_WORK));
    sweep_if_switched(mesh);
}

void reload_apply(struct mesh *mesh, uint64_t documents)
{
    struct reload *reload = &mesh->reload;
    /* Sessions can lag by only one reload. Two within a second are rare. */
    if (mesh->sessions->is_switching)
        switch_sessions(mesh, UINT32_MAX);
    topics_reconfigured(mesh->topics);
    sessions_reconfigured(mesh->sessions);
    room_members_reconfigured(&mesh->services->presence);
    mesh->sessions->is_switching = true;
    reload->switched = 0;
    reload->documents = documents != 0 ? documents : reload->documents;
    switch_sessions(mesh, context_slice(&mesh->context, SWITCH_WORK));
    auth_reconfigured(&mesh->services->auth);

    /* The sweep continues where it is, so that frequent reloads cannot starve the last slots. */
    timer_wheel_cancel(mesh->context.deadlines, &reload->timer);
    reload->timer = deadline_make(continue_reload, mesh);
    reload->left = reload->slots = sessions_used(mesh->sessions);
    reload->suspended.sessions = 0;
    sweep_if_switched(mesh);
}
