/* authorize.c - UNREGISTER, UNLISTEN, CANCEL and responses need no permission. Forwarded messages
 * are not authorized again: only the session's own node knows its roles. Nodes trust each other,
 * and keys exclude unknown peers. */
#include "mesh/service_base/authorize.h"

#include "mesh/sessions/quotas.h"

#include "proto/event.h"

enum permission authorize_of_command(uint8_t verb)
{
    switch ((enum command_verb)verb) {
    case COMMAND_CLOSE:
    case COMMAND_DISCONNECT:
    case COMMAND_REBALANCE:
    case COMMAND_SET_PROPERTIES:
    case COMMAND_CHANGE_ROLES:
    case COMMAND_SET_CONFLATED:
    case COMMAND_SUBSCRIBE:
    case COMMAND_UNSUBSCRIBE:
        return PERMISSION_MODIFY_SESSION;
    case COMMAND_GET_PROPERTIES:
    case COMMAND_LIST_SESSIONS:
    case COMMAND_GRANTS:
    case COMMAND_RECENT:
    case COMMAND_TOP:
    case COMMAND_SUBSCRIBERS:
        return PERMISSION_VIEW_SESSION;
    case COMMAND_TRACE:
        return PERMISSION_TRACE;
    case COMMAND_MEMBERS:
    case COMMAND_HANDLERS:
    case COMMAND_STATUS:
    case COMMAND_COUNTERS:
    case COMMAND_VERDICTS:
    case COMMAND_HANDLER_STATS:
    case COMMAND_SETTINGS:
    case COMMAND_LOG_LINES:
    case COMMAND_EXPLAIN:
        return PERMISSION_VIEW_MESH;
    case COMMAND_GET_SHARED:
    case COMMAND_PUSH_SHARED:
    case COMMAND_BACKUP:
    case COMMAND_REMOVE_NODE:
        return PERMISSION_CONFIGURE;
    case COMMAND_ROOM_USERS:
    case COMMAND_ROOMS:
        return PERMISSION_VIEW_ROOM;
    case COMMAND_SET_GRANTS:
        return PERMISSION_MODIFY_GRANTS;
    }
    return PERMISSION_NONE;
}

enum permission authorize_of_listen(uint8_t what)
{
    if (what == LISTEN_ROOM)
        return PERMISSION_VIEW_ROOM;
    return what == LISTEN_SESSION ? PERMISSION_VIEW_SESSION : PERMISSION_VIEW_MESH;
}

enum permission authorize_of_handler(uint8_t kind)
{
    if (kind == HANDLER_DIRECT)
        return PERMISSION_NONE; /* each request is checked instead: request_access.h */
    if (kind == HANDLER_ROOM)
        return PERMISSION_ENTER_ROOM;
    return kind == HANDLER_AUTHENTICATION ? PERMISSION_AUTHENTICATE : PERMISSION_REGISTER_HANDLER;
}

/* Returns whether the session has the permission on any path; room listings are filtered later. */
static bool has_permission(const struct session *session, enum permission permission)
{
    return permission == PERMISSION_NONE ||
           permissions_allow_somewhere(&session->permissions, permission);
}

/* Returns whether a login can depend on a handler. */
static bool uses_auth_handlers(const struct auth_chain *chain)
{
    for (uint32_t i = 0; i < chain->count; i++) {
        if (chain->rules[i].step == AUTH_STEP_HANDLER)
            return true;
    }
    return false;
}

/* Returns a permission that the role grants, the session lacks, and that leads to all others:
 * `configure` replaces the permission lists, and `authenticate` admits anyone with any role.
 * PERMISSION_NONE: the session may grant the role. */
static enum permission escalated_permission(const struct service_env *env,
                                            const struct session *session, struct span name)
{
    struct roles roles = {.count = 0};
    char text[ROLES_TEXT_BYTES_MAX];
    if (roles_add(&roles, name) != ERROR_OK)
        return PERMISSION_NONE; /* an invalid role name: the command is refused for that */
    struct permission_set given = permissions_resolve(sessions_permissions(env->sessions),
                                                      roles_print(&roles, text), (struct span){0});
    if (permissions_allow_somewhere(&given, PERMISSION_CONFIGURE) &&
        !has_permission(session, PERMISSION_CONFIGURE))
        return PERMISSION_CONFIGURE;
    if (permissions_allow_somewhere(&given, PERMISSION_AUTHENTICATE) &&
        !has_permission(session, PERMISSION_AUTHENTICATE) &&
        uses_auth_handlers(sessions_chain(env->sessions)))
        return PERMISSION_AUTHENTICATE;
    return PERMISSION_NONE;
}

static bool may_grant_roles(const struct service_env *env, const struct session *session,
                            struct span groups, struct strbuf *errmsg)
{
    struct role role;
    enum error error;
    while (schema_group_next(&role_schema, &groups, &role, &error)) {
        enum permission permission = escalated_permission(env, session, role.name);
        if (permission == PERMISSION_NONE)
            continue;
        strbuf_start(errmsg, "role '");
        strbuf_add_span(errmsg, role.name);
        strbuf_add(errmsg, "' grants the permission ");
        strbuf_add(errmsg, permissions_name(permission));
        strbuf_add(errmsg, ", so only a session that has this permission can assign the role");
        return false;
    }
    return true;
}

static uint32_t count_entries(const void *directory, const struct session *session)
{
    return directory_count_own(directory, &session->id);
}

bool authorize_directory_entry(const struct service_env *env, const struct session *session)
{
    const struct quota_share share = {QUOTA_TABLE_REGISTRATIONS,
                                      directory_count_own(env->directory, NULL),
                                      ENTRIES_OF_NODE_MAX, count_entries, env->directory};
    return quotas_take_share(env->context, session, &share, 1);
}

bool authorize_is_about_self(const struct session *session, const struct command *command)
{
    return !command->is_hypothetical && (session_id_is_none(command->session) ||
                                         session_id_equal(command->session, session->id));
}

bool authorize_may_explain(const struct session *session)
{
    return has_permission(session, PERMISSION_VIEW_MESH) &&
           has_permission(session, PERMISSION_VIEW_SESSION);
}

bool authorize_command(const struct service_env *env, const struct session *session,
                       const struct command *command, struct strbuf *errmsg)
{
    enum permission needed = authorize_of_command(command->verb);
    /* The MQTT front end sends this to authorize $SYS, and discards the rows. */
    if (command->verb == COMMAND_MEMBERS && session->transport == MESH_TRANSPORT_MQTT &&
        !has_permission(session, needed))
        needed = PERMISSION_VIEW_STATS;
    if (command->verb == COMMAND_EXPLAIN && authorize_is_about_self(session, command))
        return true;
    /* Log lines and explanations concern both nodes and sessions. */
    if ((command->verb == COMMAND_LOG_LINES || command->verb == COMMAND_EXPLAIN) &&
        has_permission(session, needed))
        needed = PERMISSION_VIEW_SESSION;
    if (!has_permission(session, needed)) {
        permissions_format_denied(errmsg, needed, (struct span){0});
        return false;
    }
    return command->verb != COMMAND_CHANGE_ROLES ||
           may_grant_roles(env, session, command->add_roles, errmsg);
}
