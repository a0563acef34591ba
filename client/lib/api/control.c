/* control.c - weft_explain and the calls of weft_control.h, weft_nodes.h and weft_config.h, each
 * one COMMAND. */
#include <stdlib.h>
#include <string.h>

#include "client/lib/api/hints.h"
#include "client/lib/client.h"
#include "client/lib/core/arguments.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/query.h"
#include "client/lib/net/comma_list.h"
#include "client/weft_auth.h"
#include "client/weft_config.h"
#include "client/weft_control.h"
#include "client/weft_nodes.h"

/* Puts the filter and its conditions into a command. */
static enum weft_error put_matching(const struct weft_client *client, struct command *command,
                                    const struct weft_matching *matching)
{
    if (matching == NULL || matching->filter == NULL)
        return last_error_set(client, WEFT_INVALID_ARGUMENT, "the filter is NULL");
    command->filter = span_text(matching->filter);
    command->dry_run = matching->dry_run;
    command->expect_max = matching->expect_max;
    if (command->filter.bytes == 0 || command->filter.bytes > FILTER_BYTES_MAX ||
        !span_is_text(command->filter))
        return last_error_filter(client, WEFT_INVALID_FILTER);
    return WEFT_OK;
}

static enum weft_error put_id(const struct weft_client *client, struct command *command,
                              struct weft_session_id session)
{
    command->session = (struct session_id){.instance = session.instance, .serial = session.serial};
    return session_id_is_none(command->session) ? last_error_session(client) : WEFT_OK;
}

/* The last arguments of each call. */
struct query_args {
    uint32_t timeout_ms;
    weft_result_fn *callback;
    void *user;
};

static enum weft_error send_command(struct weft_client *client, struct command *command,
                                    struct span body, enum weft_error error,
                                    const struct query_args *args)
{
    if (error != WEFT_OK)
        return error;
    if (client->until_complete.is_on && command->filter.bytes > 0)
        return until_complete_send(client, command, body, args->timeout_ms, args->callback,
                                   args->user);
    return query_send_command(client, command, body, args->timeout_ms, args->callback, args->user);
}

const char *weft_presumed_crashed(const struct weft_client *client)
{
    return client->coverage.presumed_crashed == NULL ? "" : client->coverage.presumed_crashed;
}

const char *weft_silent_nodes(const struct weft_client *client)
{
    return client->coverage.silent_nodes == NULL ? "" : client->coverage.silent_nodes;
}

const char *weft_stranded_nodes(const struct weft_client *client)
{
    return client->coverage.stranded_nodes == NULL ? "" : client->coverage.stranded_nodes;
}

uint32_t weft_stranded_sessions(const struct weft_client *client)
{
    return client->coverage.stranded_sessions;
}

/* ---- close ---- */

enum weft_error weft_close_matching(struct weft_client *client,
                                    const struct weft_matching *matching, const char *reason,
                                    uint32_t timeout_ms, weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_CLOSE, .text = span_text(reason)};
    struct query_args args = {timeout_ms, callback, user};
    return send_command(client, &command, (struct span){0},
                        put_matching(client, &command, matching), &args);
}

/* ---- disconnect and rebalance ---- */

enum weft_error weft_disconnect_session(struct weft_client *client, struct weft_session_id session,
                                        const char *reason, bool fires_will, uint32_t timeout_ms,
                                        weft_result_fn *callback, void *user)
{
    struct command command = {
        .verb = COMMAND_DISCONNECT, .text = span_text(reason), .fire_will = fires_will};
    struct query_args args = {timeout_ms, callback, user};
    return send_command(client, &command, (struct span){0}, put_id(client, &command, session),
                        &args);
}

enum weft_error weft_disconnect_matching(struct weft_client *client,
                                         const struct weft_matching *matching, const char *reason,
                                         bool fires_will, uint32_t timeout_ms,
                                         weft_result_fn *callback, void *user)
{
    struct command command = {
        .verb = COMMAND_DISCONNECT, .text = span_text(reason), .fire_will = fires_will};
    struct query_args args = {timeout_ms, callback, user};
    return send_command(client, &command, (struct span){0},
                        put_matching(client, &command, matching), &args);
}

enum weft_error weft_rebalance(struct weft_client *client, enum weft_rebalance_action action,
                               uint32_t rate, uint32_t timeout_ms, weft_result_fn *callback,
                               void *user)
{
    struct command command = {.verb = COMMAND_REBALANCE, .action = (uint8_t)action, .limit = rate};
    return query_send_command(client, &command, (struct span){0}, timeout_ms, callback, user);
}

/* ---- properties ---- */

static struct property wire_property(const struct weft_property *property)
{
    return (struct property){
        .key = span_text(property->key),
        .value = span_text(property->value),
        .is_absent = property->value == NULL,
    };
}

static enum weft_error set_properties(struct weft_client *client, struct command *command,
                                      const struct weft_property *properties, size_t count,
                                      const struct query_args *args)
{
    size_t bytes = 0;
    if (count == 0 || properties == NULL)
        return last_error_set(client, WEFT_INVALID_ARGUMENT, "no property to set was given");
    for (size_t i = 0; i < count; i++) {
        struct property property = wire_property(&properties[i]);
        char errmsg[ARGUMENTS_ERRMSG_BYTES];
        if (!arguments_property_fits(&properties[i], errmsg))
            return last_error_set(client, WEFT_INVALID_ARGUMENT, "%s", errmsg);
        bytes += 4 + schema_measure(&property_schema, &property);
    }
    void *groups = malloc(bytes);
    if (groups == NULL)
        return WEFT_OVERLOADED;
    struct writer writer;
    writer_init(&writer, groups, bytes);
    for (size_t i = 0; i < count; i++) {
        struct property property = wire_property(&properties[i]);
        schema_group_encode(&property_schema, &property, &writer);
    }
    enum weft_error error = send_command(client, command, span_of(groups, bytes), WEFT_OK, args);
    free(groups);
    return error;
}

enum weft_error weft_set_properties(struct weft_client *client, struct weft_session_id session,
                                    const struct weft_property *properties, size_t count,
                                    uint32_t timeout_ms, weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_SET_PROPERTIES};
    struct query_args args = {timeout_ms, callback, user};
    enum weft_error error = put_id(client, &command, session);
    return error != WEFT_OK ? error : set_properties(client, &command, properties, count, &args);
}

enum weft_error weft_set_properties_matching(struct weft_client *client,
                                             const struct weft_matching *matching,
                                             const struct weft_property *properties, size_t count,
                                             uint32_t timeout_ms, weft_result_fn *callback,
                                             void *user)
{
    struct command command = {.verb = COMMAND_SET_PROPERTIES};
    struct query_args args = {timeout_ms, callback, user};
    enum weft_error error = put_matching(client, &command, matching);
    return error != WEFT_OK ? error : set_properties(client, &command, properties, count, &args);
}

/* ---- roles ---- */

enum { ROLES_BYTES = ROLES_MAX * (ROLE_BYTES_MAX + 8) };

/* Encodes comma-separated names as groups. Returns false if they are too many or too long. */
static bool roles_encode(const char *names, uint8_t buffer[ROLES_BYTES], struct span *groups)
{
    struct writer writer;
    writer_init(&writer, buffer, ROLES_BYTES);
    for (const char *at = names; at != NULL && *at != '\0';) {
        struct role role = {.name = comma_list_next(&at)};
        if (role.name.bytes > ROLE_BYTES_MAX || !span_is_text(role.name) ||
            writer.left < 4 + schema_measure(&role_schema, &role))
            return false;
        schema_group_encode(&role_schema, &role, &writer);
    }
    *groups = span_of(buffer, ROLES_BYTES - writer.left);
    return true;
}

static enum weft_error reject_roles(const struct weft_client *client)
{
    return last_error_set(client, WEFT_INVALID_ARGUMENT,
                          "the list has more than %d roles, or a role that is not valid UTF-8 "
                          "or exceeds %d bytes",
                          ROLES_MAX, ROLE_BYTES_MAX);
}

static enum weft_error change_roles(struct weft_client *client, struct command *command,
                                    const char *add, const char *remove,
                                    const struct query_args *args)
{
    uint8_t add_buffer[ROLES_BYTES], remove_buffer[ROLES_BYTES];
    enum weft_error error = WEFT_OK;
    if (roles_encode(add, add_buffer, &command->add_roles) &&
        roles_encode(remove, remove_buffer, &command->remove_roles))
        error = send_command(client, command, (struct span){0}, WEFT_OK, args);
    else
        error = reject_roles(client);
    command->add_roles = command->remove_roles = (struct span){0}; /* they point into this frame */
    return error;
}

enum weft_error weft_change_roles(struct weft_client *client, struct weft_session_id session,
                                  const char *add, const char *remove, uint32_t timeout_ms,
                                  weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_CHANGE_ROLES};
    struct query_args args = {timeout_ms, callback, user};
    enum weft_error error = put_id(client, &command, session);
    return error != WEFT_OK ? error : change_roles(client, &command, add, remove, &args);
}

enum weft_error weft_change_roles_matching(struct weft_client *client,
                                           const struct weft_matching *matching, const char *add,
                                           const char *remove, uint32_t timeout_ms,
                                           weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_CHANGE_ROLES};
    struct query_args args = {timeout_ms, callback, user};
    enum weft_error error = put_matching(client, &command, matching);
    return error != WEFT_OK ? error : change_roles(client, &command, add, remove, &args);
}

/* ---- explanations ---- */

/* Sends an EXPLAIN about a hypothetical login. */
static enum weft_error explain_login(struct weft_client *client, struct command command,
                                     const struct weft_subject *login,
                                     const struct query_args *args)
{
    uint8_t roles[ROLES_BYTES], *claims;
    size_t bytes;
    command.is_hypothetical = true;
    command.principal = span_text(login->principal);
    enum weft_error error = arguments_check_principal(client, login->principal);
    if (error != WEFT_OK)
        return error;
    if (!roles_encode(login->roles, roles, &command.add_roles))
        return reject_roles(client);
    error = arguments_encode_claims(client, login->claims, login->claims_count, &claims, &bytes);
    error = send_command(client, &command, span_of(claims, bytes), error, args);
    free(claims);
    return error;
}

enum weft_error weft_explain(struct weft_client *client, const char *permission, const char *path,
                             const struct weft_subject *subject, uint32_t timeout_ms,
                             weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_EXPLAIN, .permission = span_text(permission)};
    struct query_args args = {timeout_ms, callback, user};
    if (permission == NULL)
        return last_error_set(client, WEFT_INVALID_ARGUMENT, "the permission is NULL");
    if (path != NULL && !arguments_normalize_path(path, &command.selector))
        return last_error_path(client, path);
    if (subject == NULL)
        return send_command(client, &command, (struct span){0}, WEFT_OK, &args);
    if (subject->session.instance == 0 && subject->session.serial == 0)
        return explain_login(client, command, subject, &args);
    if (subject->principal != NULL || subject->roles != NULL || subject->claims_count > 0)
        return last_error_set(
            client, WEFT_INVALID_ARGUMENT,
            "the subject is either a session, or a principal with roles and claims");
    return send_command(client, &command, (struct span){0},
                        put_id(client, &command, subject->session), &args);
}

/* ---- conflation ---- */

enum weft_error weft_set_conflated(struct weft_client *client, struct weft_session_id session,
                                   bool is_conflated, uint32_t timeout_ms, weft_result_fn *callback,
                                   void *user)
{
    struct command command = {.verb = COMMAND_SET_CONFLATED, .is_conflated = is_conflated};
    struct query_args args = {timeout_ms, callback, user};
    return send_command(client, &command, (struct span){0}, put_id(client, &command, session),
                        &args);
}

enum weft_error weft_set_conflated_matching(struct weft_client *client,
                                            const struct weft_matching *matching, bool is_conflated,
                                            uint32_t timeout_ms, weft_result_fn *callback,
                                            void *user)
{
    struct command command = {.verb = COMMAND_SET_CONFLATED, .is_conflated = is_conflated};
    struct query_args args = {timeout_ms, callback, user};
    return send_command(client, &command, (struct span){0},
                        put_matching(client, &command, matching), &args);
}

/* ---- topics ---- */

/* Sends SUBSCRIBE or UNSUBSCRIBE. `error` is that of the target. */
static enum weft_error send_selector(struct weft_client *client, struct command *command,
                                     const char *selector, enum weft_error error,
                                     const struct query_args *args)
{
    if (!arguments_normalize_path(selector, &command->selector))
        return last_error_path(client, selector);
    hints_selector(client, command->selector);
    return send_command(client, command, (struct span){0}, error, args);
}

enum weft_error weft_subscribe_session(struct weft_client *client, struct weft_session_id session,
                                       const char *selector, uint32_t timeout_ms,
                                       weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_SUBSCRIBE};
    struct query_args args = {timeout_ms, callback, user};
    return send_selector(client, &command, selector, put_id(client, &command, session), &args);
}

enum weft_error weft_unsubscribe_session(struct weft_client *client, struct weft_session_id session,
                                         const char *selector, uint32_t timeout_ms,
                                         weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_UNSUBSCRIBE};
    struct query_args args = {timeout_ms, callback, user};
    return send_selector(client, &command, selector, put_id(client, &command, session), &args);
}

enum weft_error weft_subscribe_matching(struct weft_client *client,
                                        const struct weft_matching *matching, const char *selector,
                                        uint32_t timeout_ms, weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_SUBSCRIBE};
    struct query_args args = {timeout_ms, callback, user};
    return send_selector(client, &command, selector, put_matching(client, &command, matching),
                         &args);
}

enum weft_error weft_unsubscribe_matching(struct weft_client *client,
                                          const struct weft_matching *matching,
                                          const char *selector, uint32_t timeout_ms,
                                          weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_UNSUBSCRIBE};
    struct query_args args = {timeout_ms, callback, user};
    return send_selector(client, &command, selector, put_matching(client, &command, matching),
                         &args);
}

enum weft_error weft_close_session(struct weft_client *client, struct weft_session_id session,
                                   const char *reason, uint32_t timeout_ms,
                                   weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_CLOSE, .text = span_text(reason)};
    struct query_args args = {timeout_ms, callback, user};
    return send_command(client, &command, (struct span){0}, put_id(client, &command, session),
                        &args);
}

enum weft_error weft_get_session(struct weft_client *client, struct weft_session_id session,
                                 const char *keys, uint32_t selectors_max, uint32_t timeout_ms,
                                 weft_result_fn *callback, void *user)
{
    struct command command = {
        .verb = COMMAND_GET_PROPERTIES, .keys = span_text(keys), .limit = selectors_max};
    struct query_args args = {timeout_ms, callback, user};
    return send_command(client, &command, (struct span){0}, put_id(client, &command, session),
                        &args);
}

enum weft_error weft_get_properties(struct weft_client *client, struct weft_session_id session,
                                    const char *keys, uint32_t timeout_ms, weft_result_fn *callback,
                                    void *user)
{
    return weft_get_session(client, session, keys, 0, timeout_ms, callback, user);
}

enum weft_error weft_list_sessions_after(struct weft_client *client, const char *filter,
                                         const char *keys, struct weft_session_id after,
                                         uint32_t limit, uint32_t timeout_ms,
                                         weft_result_fn *callback, void *user)
{
    struct command command = {
        .verb = COMMAND_LIST_SESSIONS,
        .filter = span_text(filter == NULL ? "all" : filter),
        .keys = span_text(keys),
        .limit = limit,
        .is_paged = true,
        .after = {.instance = after.instance, .serial = after.serial},
    };
    return query_send_command(client, &command, (struct span){0}, timeout_ms, callback, user);
}

enum weft_error weft_list_sessions(struct weft_client *client, const char *filter, const char *keys,
                                   const char *sort, uint32_t limit, uint32_t timeout_ms,
                                   weft_result_fn *callback, void *user)
{
    struct command command = {
        .verb = COMMAND_LIST_SESSIONS,
        .filter = span_text(filter == NULL ? "all" : filter),
        .keys = span_text(keys),
        .sort = span_text(sort),
        .limit = limit,
    };
    return query_send_command(client, &command, (struct span){0}, timeout_ms, callback, user);
}

enum weft_error weft_members(struct weft_client *client, bool also_gone, uint32_t timeout_ms,
                             weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_MEMBERS, .includes_gone = also_gone};
    return query_send_command(client, &command, (struct span){0}, timeout_ms, callback, user);
}

enum weft_error weft_handlers(struct weft_client *client, uint32_t timeout_ms,
                              weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_HANDLERS};
    return query_send_command(client, &command, (struct span){0}, timeout_ms, callback, user);
}

enum weft_error weft_handler_stats(struct weft_client *client, uint32_t timeout_ms,
                                   weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_HANDLER_STATS};
    return query_send_command(client, &command, (struct span){0}, timeout_ms, callback, user);
}

enum weft_error weft_status(struct weft_client *client, uint32_t timeout_ms,
                            weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_STATUS};
    return query_send_command(client, &command, (struct span){0}, timeout_ms, callback, user);
}

enum weft_error weft_counters(struct weft_client *client, const char *node, uint32_t timeout_ms,
                              weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_COUNTERS, .node = span_text(node)};
    return query_send_command(client, &command, (struct span){0}, timeout_ms, callback, user);
}

enum weft_error weft_verdicts(struct weft_client *client, const char *node, uint32_t timeout_ms,
                              weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_VERDICTS, .node = span_text(node)};
    return query_send_command(client, &command, (struct span){0}, timeout_ms, callback, user);
}

enum weft_error weft_settings(struct weft_client *client, const char *node, uint32_t timeout_ms,
                              weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_SETTINGS, .node = span_text(node)};
    return query_send_command(client, &command, (struct span){0}, timeout_ms, callback, user);
}

enum weft_error weft_log_lines(struct weft_client *client, const char *node, uint64_t age_ms,
                               uint32_t timeout_ms, weft_result_fn *callback, void *user)
{
    struct command command = {.verb = COMMAND_LOG_LINES, .node = span_text(node), .age_ms = age_ms};
    return query_send_command(client, &command, (struct span){0}, timeout_ms, callback, user);
}

/* ---- shared configuration ---- */

static_assert((int)WEFT_CONFIG_VERSIONS_MAX == (int)SHARED_CURRENT_MAX, "the same limit");

size_t weft_config_versions(const struct weft_client *client,
                            uint64_t versions[WEFT_CONFIG_VERSIONS_MAX])
{
    memcpy(versions, client->config_versions.list, sizeof client->config_versions.list);
    return client->config_versions.count;
}

enum weft_error weft_pull_config(struct weft_client *client, uint64_t version, uint32_t timeout_ms,
                                 weft_result_fn *callback, void *user)
{
    uint8_t wanted[SHARED_VERSION_BYTES];
    struct writer writer;
    writer_init(&writer, wanted, sizeof wanted);
    writer_u64(&writer, version);
    struct command command = {.verb = COMMAND_GET_SHARED,
                              .versions = span_of(wanted, version == 0 ? 0 : sizeof wanted)};
    return query_send_command(client, &command, (struct span){0}, timeout_ms, callback, user);
}

/* Writes the versions as nodes expect them: the highest first. */
static void write_versions(struct writer *writer, const uint64_t *versions, size_t count)
{
    uint64_t below = UINT64_MAX;
    for (size_t i = 0; i < count; i++) {
        uint64_t next = 0;
        for (size_t j = 0; j < count; j++)
            next = versions[j] < below && versions[j] > next ? versions[j] : next;
        if (next > 0)
            writer_u64(writer, next);
        below = next;
    }
}

enum weft_error weft_push_config(struct weft_client *client, struct weft_text text,
                                 const char *comment, const uint64_t *replaced, size_t count,
                                 uint32_t timeout_ms, weft_result_fn *callback, void *user)
{
    uint8_t versions[SHARED_VERSIONS_BYTES_MAX];
    struct writer writer;
    if (replaced == NULL && count > 0)
        return last_error_null(client, "replaced");
    if (text.data == NULL && text.bytes > 0)
        return last_error_null(client, "text");
    if (count > SHARED_CURRENT_MAX)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "a push replaces at most %d versions, the most that can be current",
                              SHARED_CURRENT_MAX);
    if (text.bytes > SHARED_TEXT_BYTES_MAX)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the text has %zu bytes, but the shared configuration is limited to "
                              "%d; keep some users in the nodes' local files",
                              text.bytes, SHARED_TEXT_BYTES_MAX);
    writer_init(&writer, versions, sizeof versions);
    write_versions(&writer, replaced, count);
    struct command command = {
        .verb = COMMAND_PUSH_SHARED,
        .text = span_text(comment),
        .versions = span_of(versions, sizeof versions - writer.left),
    };
    return query_send_command(client, &command, span_of(text.data, text.bytes), timeout_ms,
                              callback, user);
}
