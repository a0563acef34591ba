/* command_explain.c - validates the question, and encodes the explanation. */
#include "mesh/commands/command_explain.h"

#include "mesh/sessions/claims.h"
#include "mesh/sessions/permission_explain.h"
#include "mesh/sessions/session_table.h"
#include "proto/selector.h"

static void refuse_strbuf(const struct service_env *env, const struct strbuf *errmsg,
                          struct command_result *reply)
{
    command_result_refuse(reply, ERROR_INVALID_ARGUMENT, "");
    reply->result.text = arena_copy(&env->context->scratch, strbuf_span(errmsg));
}

/* Reads the permission and the path. On failure, returns false and sets errmsg. */
static bool read_question(const struct command *command, struct permission_question *question,
                          struct strbuf *errmsg)
{
    strbuf_start(errmsg, "");
    question->permission = permissions_find(command->permission, errmsg);
    if (question->permission == PERMISSION_NONE)
        return false;
    strbuf_add(errmsg, permissions_name(question->permission));
    if (!permissions_takes_path(question->permission)) {
        strbuf_add(errmsg, " does not depend on a path; omit the path");
        return command->selector.bytes == 0;
    }
    strbuf_add(errmsg, " depends on a path; specify one, without wildcards");
    return selector_is_path(command->selector) &&
           selector_parse(command->selector, &question->path) == ERROR_OK;
}

/* Returns the roles of a $Roles text, comma-separated in the buffer. */
static struct span join_roles(struct span text, uint8_t buffer[EXPLANATION_ROLES_BYTES_MAX])
{
    struct writer writer;
    struct span role;
    writer_init(&writer, buffer, EXPLANATION_ROLES_BYTES_MAX);
    while (roles_set_next(&text, &role)) {
        writer_span(&writer, span_text(writer.next == buffer ? "" : ","));
        writer_span(&writer, role);
    }
    return span_of(buffer, EXPLANATION_ROLES_BYTES_MAX - writer.left);
}

/* Returns a warning about those roles of a $Roles text that have no effect; empty: all have one. */
static struct span warn_unknown_roles(struct context *context, struct span text)
{
    struct strbuf warning = {0};
    struct span role;
    while (roles_set_next(&text, &role)) {
        if (mesh_config_mentions_role(context->config, role))
            continue;
        strbuf_add(&warning, warning.bytes == 0 ? MESH_CONFIG_UNKNOWN_ROLE : ", nor ");
        strbuf_add_span(&warning, role);
    }
    return arena_copy(&context->scratch, strbuf_span(&warning));
}

/* Who a question is about. */
struct explained {
    const struct permissions *rules;
    const struct permission_set *set;
    struct span principal, roles;
    bool with_details, is_denied;
};

static void explain(const struct service_env *env, const struct command *command,
                    const struct explained *whom, struct command_result *reply)
{
    struct permission_question question = {.permissions = whom->rules, .set = whom->set};
    uint8_t roles[EXPLANATION_ROLES_BYTES_MAX];
    struct strbuf text;
    struct writer writer;
    if (!read_question(command, &question, &text)) {
        refuse_strbuf(env, &text, reply);
        return;
    }
    struct explanation explanation = {
        .is_allowed = !whom->is_denied && permissions_allow(question.permissions, whom->set,
                                                            question.permission, question.path)};
    *reply = (struct command_result){.result = {.node = span_text(env->context->config->name)}};
    if (whom->with_details) {
        if (!command_result_start_rows(env->context, EXPLANATION_DETAILS_BYTES_MAX, &writer, reply))
            return;
        const uint8_t *details = writer.next;
        if (whom->is_denied)
            writer_span(
                &writer,
                span_text("  this principal may not log in: see the shared configuration\n"));
        reply->result.text = warn_unknown_roles(env->context, whom->roles);
        session_grants_describe(env->sessions, whom->principal, &text);
        permission_explain_details(&question, strbuf_span(&text), &writer);
        explanation.principal = whom->principal;
        explanation.roles = join_roles(whom->roles, roles);
        explanation.details = span_of(details, (size_t)(writer.next - details));
    }
    size_t bytes = 4 + schema_measure(&explanation_schema, &explanation);
    if (!command_result_start_rows(env->context, bytes, &writer, reply))
        return;
    reply->rows = span_of(writer.next, bytes);
    schema_group_encode(&explanation_schema, &explanation, &writer);
}

void command_explain_session(const struct service_env *env, const struct session *session,
                             const struct command *command, bool with_details,
                             struct command_result *reply)
{
    struct explained whom = {.rules = sessions_permissions_of(env->sessions, session),
                             .set = &session->permissions,
                             .principal = session_table_principal(session),
                             .with_details = with_details};
    (void)properties_find(&session->properties, subject_key_text(KEY_ROLES), &whom.roles);
    explain(env, command, &whom, reply);
    reply->result.session = session->id;
}

/* Reads the roles and claims of a hypothetical login. Returns what is wrong with them, or NULL. */
static const char *read_login(const struct command *command, struct span groups,
                              struct roles *roles, struct claims *claims)
{
    struct span rest = command->add_roles;
    struct role role;
    enum error error;
    if (!session_id_is_none(command->session))
        return "the command specifies both a session and a hypothetical login; give only one";
    while (schema_group_next(&role_schema, &rest, &role, &error)) {
        if (roles_add(roles, role.name) != ERROR_OK)
            return "at most 32 roles, each of 1 to 64 bytes without spaces, quotes, backslashes, "
                   "brackets and commas, and not *";
    }
    if (error != ERROR_OK || claims_from_groups(claims, groups, "") != ERROR_OK)
        return "the roles or claims are malformed, or the claims exceed 4 KiB";
    return claims->dropped == 0 ? NULL
                                : "a login would drop one of these claims: names have 1 to 64 "
                                  "letters, digits, _ or -; values have 1 to 255 bytes without / "
                                  "or *, and are not +";
}

void command_explain_hypothetical(const struct service_env *env, const struct command *command,
                                  struct span claims, struct command_result *reply)
{
    char roles_text[ROLES_TEXT_BYTES_MAX];
    struct roles roles = {.count = 0};
    struct claims parsed;
    const char *invalid = read_login(command, claims, &roles, &parsed);
    if (invalid != NULL) {
        command_result_refuse(reply, ERROR_INVALID_ARGUMENT, invalid);
        return;
    }
    const struct mesh_config *config = env->context->config;
    if (roles.count == 0 && config->find_roles != NULL &&
        roles_parse(&roles, span_text(config->find_roles(config->owner, command->principal))) !=
            ERROR_OK)
        roles.count = 0;
    struct explained whom = {
        .rules = sessions_permissions(env->sessions),
        .principal = command->principal,
        .is_denied = mesh_config_lists(config->denied, config->denied_count, command->principal),
        .roles = roles_print(&roles, roles_text),
        .with_details = true};
    struct permission_set set = session_table_resolve(env->sessions, whom.principal, whom.roles,
                                                      span_of(parsed.text, parsed.bytes));
    whom.set = &set;
    explain(env, command, &whom, reply);
    permissions_set_clear(&set);
}
