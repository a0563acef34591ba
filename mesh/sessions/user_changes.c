#include "mesh/sessions/user_changes.h"

#include "mesh/sessions/reauth.h"
#include "mesh/sessions/session_overrides.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"

static uint64_t name_of(const struct session *session)
{
    return mesh_config_user_fingerprint(session_table_principal(session));
}

enum user_status user_changes_status(const struct context *context, const struct session *session)
{
    const struct mesh_config *config = context->config;
    const struct session_terms *terms = session->terms;
    if (config->banned_count + config->revoked_count == 0 && terms->missing_password == 0)
        return USER_VALID;
    if (mesh_config_lists(config->banned, config->banned_count, session_table_principal(session)))
        return USER_BARRED;
    if (!terms->has_password)
        return USER_VALID;
    uint64_t name = name_of(session);
    const struct mesh_user *user = mesh_config_find_user(config, name);
    if (mesh_config_is_revoked(config, name))
        return USER_BARRED;
    if (terms->missing_password == 0 && (user == NULL || !user->is_missing))
        return USER_VALID;
    /* The name may now belong to somebody else. A hash that this node never had proves nothing,
     * because the files of two nodes can have different salts. */
    if (user != NULL && !user->is_missing && user->password != 0)
        return mesh_config_is_revoked(config, terms->missing_password) ? USER_BARRED : USER_VALID;
    return config->users_grace_ms == 0 ? USER_BARRED : USER_MISSING;
}

bool user_changes_update_suspension(struct context *context, struct session *session,
                                    enum user_status status)
{
    struct session_terms *terms = session->terms;
    if (status == USER_BARRED || (status == USER_MISSING) == (terms->missing_password != 0))
        return false;
    terms->missing_password = terms->missing_until_ns = 0;
    if (status == USER_MISSING) {
        terms->missing_password =
            mesh_config_find_user(context->config, name_of(session))->password;
        terms->missing_until_ns = context->now_ns + context->config->users_grace_ms * MS_NS;
        count(context, COUNTER_sessions_suspended);
    }
    return true;
}

/* Reads the roles of the session's user. Returns false unless a password has admitted it. */
static bool read_user_roles(const struct mesh_config *config, const struct session *session,
                            struct roles *roles)
{
    if (config->users_count == 0)
        return false;
    const struct mesh_user *user = mesh_config_find_user(config, name_of(session));
    if (user == NULL || user->is_missing || user->password == 0)
        return false;
    /* A durable session has no credential while it is offline. */
    bool has_password = session->terms != NULL ? session->terms->has_password
                                               : session->credential == user->password;
    return has_password && roles_parse(roles, span_text(user->roles)) == ERROR_OK;
}

void user_changes_apply_roles(struct sessions *sessions, struct session *session)
{
    struct roles roles;
    if (!read_user_roles(sessions->context->config, session, &roles) ||
        session_overrides_replace_roles(sessions, session, &roles) == ERROR_OK)
        return;
    if (session->terms == NULL || sessions_is_attached(session)) /* else a login comes first */
        reauth_revoke(sessions, session, 0);
}
