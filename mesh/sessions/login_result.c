/* login_result.c - builds a result and applies it to a session. */
#include "mesh/sessions/login_result.h"

#include "mesh/sessions/reauth.h"
#include "mesh/sessions/session_overrides.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"

static void init_result(struct login_result *login)
{
    login->changes.set.count = login->changes.set.user_count = 0;
    login->has_end = login->is_renewal = login->has_too_many_claims = login->has_password = false;
    login->claims.bytes = login->claims.dropped = 0;
    login->credential = 0;
}

/* Adds principal and roles to the changes, which have the other properties already. */
static enum error add_identity(struct login_result *login, struct span principal, struct span text)
{
    struct roles roles;
    if (principal.bytes > PRINCIPAL_BYTES_MAX || roles_parse(&roles, text) != ERROR_OK)
        return ERROR_INVALID_ARGUMENT;
    struct property named = {.key = subject_key_text(KEY_PRINCIPAL), .value = principal};
    struct property held = {.key = subject_key_text(KEY_ROLES),
                            .value = roles_print(&roles, login->roles_text)};
    struct property_set *set = &login->changes.set;
    return properties_set_add(set, &named) && properties_set_add(set, &held)
               ? ERROR_OK
               : ERROR_INVALID_ARGUMENT;
}

enum error login_result_make(struct login_result *login, struct span principal, struct span roles,
                             struct span offered, struct span *culprit)
{
    struct property_set *set = &login->changes.set;
    init_result(login);
    enum error error = properties_set_offer(set, offered, culprit);
    return error == ERROR_OK ? add_identity(login, principal, roles) : error;
}

enum error login_result_read(struct login_result *login, struct span groups, struct span claimed)
{
    struct property property;
    struct span principal = claimed, roles = {0};
    struct strbuf errmsg;
    enum error error = ERROR_OK;
    unsigned principals = 0, sets = 0;
    init_result(login);
    if (groups.bytes > 0)
        error = properties_changes_read(&login->changes, groups, &errmsg);
    for (size_t i = 0; i < login->changes.set.count; i++)
        login->changes.set.items[i].is_granted = true;
    while (error == ERROR_OK && schema_group_next(&property_schema, &groups, &property, &error)) {
        enum key key = subject_key_of(property.key);
        if (key == KEY_PRINCIPAL) {
            principal = property.value;
            principals++;
        } else if (key == KEY_ROLES) {
            roles = property.value;
            sets++;
        }
    }
    if (error == ERROR_OK && principals <= 1 && sets <= 1)
        error = add_identity(login, principal, roles);
    else
        error = ERROR_INVALID_MESSAGE;
    return error == ERROR_OK ? ERROR_OK : ERROR_INVALID_MESSAGE;
}

enum error login_result_set_claims(struct login_result *login, struct span groups,
                                   const char *prefix)
{
    enum error error = claims_from_groups(&login->claims, groups, prefix);
    login->has_too_many_claims = error == ERROR_LIMIT_REACHED;
    return login->has_too_many_claims ? ERROR_OK : error;
}

static struct span find_identity(const struct login_result *login, struct span key)
{
    const struct property_set *set = &login->changes.set;
    size_t at = 0;
    while (!span_equal(set->items[at].key, key))
        at++; /* always present: see add_identity */
    return set->items[at].value;
}

struct span login_result_principal(const struct login_result *login)
{
    return find_identity(login, subject_key_text(KEY_PRINCIPAL));
}

struct span login_result_roles(const struct login_result *login)
{
    return find_identity(login, subject_key_text(KEY_ROLES));
}

void login_result_add_offered(struct login_result *login, struct span offered, struct span keys)
{
    struct property_keys taken;
    struct property property;
    enum error error;
    if (offered.bytes == 0 || keys.bytes == 0 || properties_keys_parse(&taken, keys) != ERROR_OK)
        return;
    while (login->changes.set.count < PROPERTIES_MAX &&
           schema_group_next(&property_schema, &offered, &property, &error)) {
        if (!property.is_absent && properties_key_is_valid(property.key) &&
            properties_keys_have(&taken, property.key))
            (void)properties_set_add(&login->changes.set, &property);
    }
}

/* Applies the result's properties to the session. */
static enum error apply_properties(struct sessions *sessions, struct session *session,
                                   const struct login_result *login,
                                   const struct property_set *changes)
{
    struct memory *memory = &sessions->context->memory;
    struct property_set previous;
    bool is_open = session->phase == SESSION_PHASE_OPEN;
    properties_compare(&session->properties, changes, &previous);
    if (previous.count == 0)
        return ERROR_OK;
    struct span principal = properties_fixed(&session->properties, KEY_PRINCIPAL);
    bool is_same = span_equal(principal, login_result_principal(login));
    if (is_open)
        session_table_principals_remove(sessions, session); /* indexed by its old principal */
    enum error error = is_same ? properties_change(&session->properties, memory, changes)
                               : properties_change_login(&session->properties, memory, changes);
    if (is_open)
        session_table_principals_add(sessions, session);
    if (error != ERROR_OK || !is_open)
        return error;
    session_table_update_permissions(sessions, session);
    sessions_changed(sessions, session, SESSION_CHANGED_PROPERTIES);
    sessions_changed(sessions, session, SESSION_CHANGED_ROLES);
    return ERROR_OK;
}

/* Makes the changes replace $Claims in full, whatever the previous login had. Returns false if
 * there is no space. */
static bool replace_claims(struct property_set *changes, const struct login_result *login)
{
    const struct property claims = {.key = subject_key_text(KEY_CLAIMS),
                                    .value = span_of(login->claims.text, login->claims.bytes),
                                    .is_absent = login->claims.bytes == 0};
    return properties_set_add(changes, &claims);
}

enum error login_result_apply(struct sessions *sessions, struct session *session,
                              const struct login_result *login)
{
    struct renewal_changes renewed;
    struct renewal *renewal = NULL;
    enum error error = ERROR_OK;
    if (login->is_renewal)
        error = reauth_compare(session, login, &renewed);
    else
        renewed.set = login->changes.set;
    if (error != ERROR_OK || !replace_claims(&renewed.set, login) ||
        !reauth_new(sessions, login, &renewal))
        return ERROR_LIMIT_REACHED;
    session_overrides_protect_properties(session, &renewed.set);
    error = apply_properties(sessions, session, login, &renewed.set);
    if (error != ERROR_OK) {
        session_table_free_renewal(sessions, &renewal);
        return error;
    }
    if (!login->is_renewal)
        session_overrides_forget_roles(sessions, session);
    if (session->credential != login->credential)
        sessions_changed(sessions, session, SESSION_CHANGED_RECORD);
    session->credential = login->credential;
    if (session->terms != NULL)
        session->terms->has_password = login->has_password;
    reauth_begin(sessions, session, renewal);
    return ERROR_OK;
}
