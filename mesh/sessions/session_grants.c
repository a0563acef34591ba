/* session_grants.c - replaces the grant values of open sessions.
 *
 * (G1) all open sessions of a principal that have grant values have the current ones, so a new
 *      session may share them */
#include "mesh/sessions/session_grants.h"

#include "mesh/sessions/session_table.h"

void session_grants_set_source(struct sessions *sessions, struct grant_source source)
{
    sessions->grant_source = source;
}

static void replace_grants(struct sessions *sessions, struct session *session,
                           struct value_set *grants, bool is_forced)
{
    if (!session->permissions.uses_grants || (session->permissions.grants == grants && !is_forced))
        return;
    value_set_release(&session->permissions.grants);
    session->permissions.grants = value_set_retain(grants);
    sessions_changed(sessions, session, SESSION_CHANGED_GRANTS);
    sessions->grant_source.changed(sessions->grant_source.self, session);
}

static void update_principal(struct sessions *sessions, struct span principal, bool is_forced)
{
    struct session *session = session_table_principals_next(sessions, principal, NULL);
    while (session != NULL && !session->permissions.uses_grants)
        session = session_table_principals_next(sessions, principal, session);
    if (session == NULL)
        return;
    struct value_set *grants = session_table_read_grants(sessions, principal);
    while (session != NULL) {
        struct session *next = session_table_principals_next(sessions, principal, session);
        replace_grants(sessions, session, grants, is_forced);
        session = next;
    }
    value_set_release(&grants);
}

void session_grants_changed(struct sessions *sessions, struct span principal)
{
    update_principal(sessions, principal, false);
}

/* A resumption is reported even if the record is now empty, because subscriptions have paused. */
void session_grants_suspend(struct sessions *sessions, bool is_suspended)
{
    if (sessions->are_grants_suspended == is_suspended)
        return;
    sessions->are_grants_suspended = is_suspended;
    for (struct session *session = sessions_next(sessions, NULL), *next; session != NULL;
         session = next) {
        next = sessions_next(sessions, session);
        struct span principal = session_table_principal(session);
        if (session_table_principals_next(sessions, principal, NULL) == session)
            update_principal(sessions, principal, !is_suspended);
    }
}

void session_grants_set_minority(struct sessions *sessions, bool is_minority)
{
    sessions->is_minority = is_minority;
}

const char *session_grants_refusal(const struct sessions *sessions, const struct session *session)
{
    bool is_operator = permissions_allow_somewhere(&session->permissions, PERMISSION_VIEW_MESH);
    if (sessions->context->disk.has_withdrawn)
        return "this node cannot write topics.file; try another node";
    if (!sessions->is_minority ||
        (session->terms == NULL && (!session->permissions.uses_grants || is_operator)))
        return NULL;
    return "this node sees fewer members than writes.min_members; try another node";
}

static void ignore_value(void *sink, struct span name, struct span value)
{
    (void)sink, (void)name, (void)value;
}

void session_grants_describe(const struct sessions *sessions, struct span principal,
                             struct strbuf *text)
{
    const struct grant_source *source = &sessions->grant_source;
    uint64_t revision = source->read == NULL || principal.bytes == 0
                            ? 0
                            : source->read(source->self, principal, ignore_value, NULL);
    if (sessions->are_grants_suspended) {
        strbuf_start(text, "grants are suspended on this node");
    } else if (revision == 0) {
        strbuf_start(text, "no record");
    } else {
        strbuf_start(text, "revision ");
        strbuf_add_number(text, revision);
    }
}
