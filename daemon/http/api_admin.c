#include "daemon/http/api_admin.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/http/api_values.h"
#include "daemon/http/json_slice.h"
#include "daemon/http/json_write.h"
#include "proto/client.h"
#include "proto/gossip.h"
#include "proto/kind.h"

/* ---- nodes ---- */

const char *api_admin_encode_members(const struct api_params *params, struct api_message *message)
{
    (void)params;
    api_routes_command(message, COMMAND_MEMBERS);
    return NULL;
}

void api_admin_render_members(struct bytebuf *out, const struct message *reply,
                              const struct api_params *params)
{
    static const char *const states[] = {"", "alive", "suspect", "dead", "left"};
    struct span rows = reply->body;
    struct member_row row;
    enum error error;
    (void)params;
    json_write_open(out, "members", '[');
    while (schema_group_next(&member_row_schema, &rows, &row, &error)) {
        json_write_open(out, NULL, '{');
        json_write_text(out, "name", row.name);
        json_write_text(out, "zone", row.zone);
        json_write_text(out, "version", row.version);
        json_write_text(out, "address", row.address);
        json_write_text(out, "state", span_text(row.state <= MEMBER_LEFT ? states[row.state] : ""));
        json_write_number(out, "sessions", row.sessions);
        json_write_bool(out, "isSelf", row.is_self);
        json_write_close(out, "}");
    }
    json_write_close(out, "]");
}

/* ---- handlers ---- */

const char *api_admin_encode_handlers(const struct api_params *params, struct api_message *message)
{
    (void)params;
    api_routes_command(message, COMMAND_HANDLER_STATS);
    return NULL;
}

static void add_handler(struct bytebuf *out, const struct handler_row *row, struct span node)
{
    static const char *const kinds[] = {"", "request", "authentication", "missing-topic", "direct"};
    json_write_open(out, NULL, '{');
    json_write_text(out, "kind", span_text(row->kind <= HANDLER_DIRECT ? kinds[row->kind] : ""));
    json_write_text(out, "path", row->path);
    json_write_text(out, "node", node);
    api_values_add_session(out, "session", row->session);
    json_write_number(out, "inFlight", row->in_flight);
    json_write_number(out, "requests", row->requests);
    json_write_number(out, "errors", row->errors);
    json_write_number(out, "meanUs", row->mean_us);
    json_write_number(out, "p99Us", row->p99_us);
    json_write_text(out, "lastError", row->last_error);
    json_write_bool(out, "isSilent", row->is_silent);
    if (row->has_share) {
        json_write_name(out, "share");
        bytebuf_printf(out, "%g", (double)row->share / REGISTRATION_SHARE_ALL);
    }
    json_write_text(out, "version", row->version);
    json_write_text(out, "principal", row->principal);
    json_write_text(out, "address", row->address);
    json_write_close(out, "}");
}

void api_admin_render_handlers(struct bytebuf *out, const struct message *reply,
                               const struct api_params *params)
{
    struct span nodes = reply->body;
    struct result result;
    struct node_answer node;
    struct handler_row row;
    enum error error;
    uint32_t listed = 0;
    (void)params;
    if (schema_decode(&result_schema, reply->fields, &result) != ERROR_OK)
        return;
    json_write_open(out, "handlers", '[');
    while (schema_group_next(&node_answer_schema, &nodes, &node, &error)) {
        result.is_complete = result.is_complete && node.code == ERROR_OK;
        for (; schema_group_next(&handler_row_schema, &node.rows, &row, &error); listed++)
            add_handler(out, &row, node.node);
    }
    json_write_close(out, "]");
    json_write_number(out, "total", result.total);
    json_write_bool(out, "isComplete", result.is_complete && listed >= result.total);
}

/* ---- sessions ---- */

const char *api_admin_encode_sessions(const struct api_params *params, struct api_message *message)
{
    struct command *command = api_routes_command(message, COMMAND_LIST_SESSIONS);
    command->filter = params->filter.bytes > 0 ? params->filter : span_text("all");
    command->keys = params->keys;
    command->sort = params->sort;
    command->limit = (uint32_t)params->limit;
    command->is_paged = api_params_have(params, PARAM_AFTER);
    if (command->is_paged && params->sort.bytes > 0)
        return "pages are ordered by id: specify either `after` or `sort`";
    if (params->after.bytes > 0 && !api_params_parse_session(params->after, &command->after))
        return "after must be empty for the first page, and then the previous page's `next`";
    return NULL;
}

static void add_session(struct bytebuf *out, const struct session_row *row, struct span node)
{
    static const char *const states[] = {"", "active", "disconnected", "closed"};
    struct span properties = row->properties;
    struct property property;
    enum error error;
    json_write_open(out, NULL, '{');
    api_values_add_session(out, "id", row->id);
    json_write_text(out, "state",
                    span_text(row->state <= SESSION_CLOSED ? states[row->state] : ""));
    json_write_text(out, "node", node);
    json_write_number(out, "inboxMessages", row->inbox_messages);
    json_write_number(out, "inboxBytes", row->inbox_bytes);
    if (row->has_stats) {
        json_write_number(out, "peakCalls", row->calls);
        json_write_number(out, "received", row->received);
        json_write_number(out, "sent", row->sent);
        json_write_number(out, "dropped", row->dropped);
        json_write_number(out, "inFlight", row->in_flight);
        json_write_number(out, "lastActivity", row->active_ms);
        json_write_text(out, "disconnectReason", row->disconnect_reason);
    }
    if (row->expiry_s > 0)
        json_write_number(out, "expiry", (uint64_t)row->expiry_s * 1000);
    json_write_open(out, "properties", '{');
    while (schema_group_next(&property_schema, &properties, &property, &error)) {
        json_write_key(out, property.key);
        json_write_text(out, NULL, property.value);
    }
    json_write_close(out, "}}");
}

static void add_lost_nodes(struct bytebuf *out, const struct result *result)
{
    api_values_add_nodes(out, "presumedCrashed", result->presumed_crashed);
    api_values_add_nodes(out, "silentNodes", result->silent_nodes);
}

void api_admin_render_sessions(struct bytebuf *out, const struct message *reply,
                               const struct api_params *params)
{
    struct span nodes = reply->body;
    struct result result;
    struct node_answer node;
    struct session_row row;
    enum error error;
    (void)params;
    if (schema_decode(&result_schema, reply->fields, &result) == ERROR_OK) {
        json_write_number(out, "total", result.total);
        if (!session_id_is_none(result.session))
            api_values_add_session(out, "next", result.session);
        json_write_bool(out, "isComplete", result.is_complete);
        add_lost_nodes(out, &result);
    }
    json_write_open(out, "sessions", '[');
    while (schema_group_next(&node_answer_schema, &nodes, &node, &error)) {
        while (schema_group_next(&session_row_schema, &node.rows, &row, &error))
            add_session(out, &row, node.node);
    }
    json_write_close(out, "]");
}

/* ---- changes ---- */

/* Selects one session or a filter. One is required, so that no call targets all by accident. */
static const char *select_target(const struct api_params *params, struct command *command)
{
    bool has_filter = api_params_have(params, PARAM_FILTER);
    if (has_filter == api_params_have(params, PARAM_SESSION))
        return "specify either `session` or `filter`; the filter `all` matches all sessions";
    if (has_filter && params->filter.bytes == 0)
        return "the filter is empty; `all` matches all sessions";
    if (params->timeout_ms > REQUEST_TIMEOUT_MS_MAX)
        return "timeout must be at most 5m";
    if (params->until_complete && !has_filter)
        return "untilComplete needs a filter";
    if (params->until_complete && api_params_have(params, PARAM_EXPECT_MAX))
        return "untilComplete excludes expectMax: the attempts together could change more sessions";
    command->timeout_ms = (uint32_t)params->timeout_ms;
    command->session = params->session;
    command->filter = params->filter;
    command->expect_max = (uint32_t)params->expect_max;
    /* On the wire 0 means unlimited. Nothing may change, so a dry run is enough. */
    bool expects_none = api_params_have(params, PARAM_EXPECT_MAX) && params->expect_max == 0;
    command->dry_run = has_filter && (params->dry_run || expects_none);
    return !has_filter && (params->dry_run || api_params_have(params, PARAM_EXPECT_MAX))
               ? "dryRun and expectMax need a filter"
               : NULL;
}

const char *api_admin_encode_close(const struct api_params *params, struct api_message *message)
{
    struct command *command = api_routes_command(message, COMMAND_CLOSE);
    command->text = params->reason;
    return select_target(params, command);
}

const char *api_admin_encode_disconnect(const struct api_params *params,
                                        struct api_message *message)
{
    struct command *command = api_routes_command(message, COMMAND_DISCONNECT);
    command->text = params->reason;
    command->fire_will = params->fire_will;
    return select_target(params, command);
}

const char *api_admin_encode_conflate(const struct api_params *params, struct api_message *message)
{
    struct command *command = api_routes_command(message, COMMAND_SET_CONFLATED);
    command->is_conflated = params->is_conflated;
    return select_target(params, command);
}

const char *api_admin_encode_subscribe(const struct api_params *params, struct api_message *message)
{
    struct command *command = api_routes_command(message, COMMAND_SUBSCRIBE);
    command->selector = params->selector;
    return select_target(params, command);
}

const char *api_admin_encode_unsubscribe(const struct api_params *params,
                                         struct api_message *message)
{
    struct command *command = api_routes_command(message, COMMAND_UNSUBSCRIBE);
    command->selector = params->selector;
    return select_target(params, command);
}

/* Allocates space to encode the JSON as groups; a group adds less than 20 bytes to a text. */
static bool body_begin(struct span json, struct api_message *message, uint8_t **texts,
                       struct writer *writer)
{
    size_t capacity = 16 * json.bytes + 64;
    message->memory = malloc(json.bytes + capacity);
    if (message->memory == NULL)
        return false;
    *texts = message->memory;
    writer_init(writer, message->memory + json.bytes, capacity);
    return true;
}

const char *api_admin_encode_properties(const struct api_params *params,
                                        struct api_message *message)
{
    static const char wrong[] =
        "properties must be an object of strings, such as {\"tier\": \"gold\"}; null removes one";
    struct span json = params->properties, name, value;
    struct writer writer;
    uint8_t *texts;
    if (json_slice_first_char(json) != '{')
        return wrong;
    if (!body_begin(json, message, &texts, &writer))
        return "the node has no memory for the call";
    const uint8_t *from = writer.next;
    while (json_slice_next_member(&json, &name, &value)) {
        struct property property = {.is_absent = *value.data == 'n'};
        if (!json_slice_take_text(span_of(name.data - 1, name.bytes + 2), &texts, &property.key) ||
            (!property.is_absent && !json_slice_take_text(value, &texts, &property.value)))
            return wrong;
        if (property.key.bytes > PROPERTY_KEY_BYTES_MAX ||
            property.value.bytes > PROPERTY_VALUE_BYTES_MAX)
            return "a property's name is limited to 128 bytes, and its value to 4096";
        schema_group_encode(&property_schema, &property, &writer);
    }
    message->body = span_of(from, (size_t)(writer.next - from));
    return select_target(params, api_routes_command(message, COMMAND_SET_PROPERTIES));
}

/* Encodes an array of role names as groups. Returns false if it is malformed. */
static bool put_roles(struct span json, uint8_t **texts, struct writer *writer, struct span *groups)
{
    const uint8_t *from = writer->next;
    struct span value;
    if (json.bytes > 0 && json_slice_first_char(json) != '[')
        return false;
    while (json.bytes > 0 && json_slice_next_element(&json, &value)) {
        struct role role;
        if (!json_slice_take_text(value, texts, &role.name) || role.name.bytes > ROLE_BYTES_MAX)
            return false;
        schema_group_encode(&role_schema, &role, writer);
    }
    *groups = span_of(from, (size_t)(writer->next - from));
    return true;
}

const char *api_admin_encode_roles(const struct api_params *params, struct api_message *message)
{
    struct command *command = api_routes_command(message, COMMAND_CHANGE_ROLES);
    struct writer writer;
    uint8_t *texts;
    size_t bytes = params->add.bytes + params->remove.bytes;
    if (!body_begin(span_of(params->add.data, bytes), message, &texts, &writer))
        return "the node has no memory for the call";
    if (!put_roles(params->add, &texts, &writer, &command->add_roles) ||
        !put_roles(params->remove, &texts, &writer, &command->remove_roles))
        return "add and remove must be lists of roles, such as [\"trader\"]";
    return select_target(params, command);
}

/* Uses 502, because proxies would retry after 503. */
static void mark_outcome_unknown(struct api_error *failure)
{
    failure->status = 502;
    failure->may_have_run = true;
}

/* Describes an incomplete result by the first of its nodes' rows that has an error. */
static void format_incomplete(const struct result *result, struct span nodes,
                              char errmsg[PARAMS_ERRMSG_BYTES])
{
    enum { REASON_BYTES_MAX = 300 }; /* the message fits with it */
    struct node_answer row, why = {.node = span_text("?")};
    enum error error;
    while (why.code == ERROR_OK && schema_group_next(&node_answer_schema, &nodes, &row, &error)) {
        if (row.code != ERROR_OK)
            why = row;
    }
    bool has_node = !span_equal(why.node, span_text("?"));
    struct span text = why.text.bytes > 0 ? span_truncated(why.text, REASON_BYTES_MAX)
                                          : span_text("sessions may have been missed");
    char summary[64] = "the command is incomplete, and has";
    if (result->nodes_answered < result->nodes_asked)
        (void)snprintf(summary, sizeof summary,
                       "only %" PRIu32 " of %" PRIu32 " nodes answered, and",
                       result->nodes_answered, result->nodes_asked);
    (void)snprintf(errmsg, PARAMS_ERRMSG_BYTES, "%s changed %" PRIu32 " sessions; %.*s%s%.*s",
                   summary, result->applied, has_node ? (int)why.node.bytes : 0,
                   (const char *)why.node.data, has_node ? ": " : "", (int)text.bytes,
                   (const char *)text.data);
}

static void check_filtered_change(const struct api_params *params, const struct result *result,
                                  struct span nodes, struct api_error *failure,
                                  char errmsg[PARAMS_ERRMSG_BYTES])
{
    bool has_limit = api_params_have(params, PARAM_EXPECT_MAX);
    bool expects_none = has_limit && params->expect_max == 0;
    if (failure->code == ERROR_OK && expects_none && result->matched > 0)
        *failure = api_routes_error(
            ERROR_LIMIT_REACHED,
            span_text("sessions match, but none was expected; nothing was changed"));
    if (failure->code == ERROR_OK && !result->is_complete && !params->dry_run) {
        format_incomplete(result, nodes, errmsg);
        *failure = api_routes_error(ERROR_CLUSTER_ROUTING, span_text(errmsg));
        if (!expects_none)
            mark_outcome_unknown(failure);
    } else if (failure->code != ERROR_OK && result->applied > 0) {
        mark_outcome_unknown(failure);
    } else if (failure->code == ERROR_LIMIT_REACHED && has_limit) {
        failure->status = 409;
    }
}

void api_admin_check_result(const struct api_route *route, const struct api_params *params,
                            const struct message *reply, struct api_error *failure,
                            char errmsg[PARAMS_ERRMSG_BYTES])
{
    struct result result;
    bool has_filter = api_params_have(params, PARAM_FILTER);
    bool is_partial = failure->code == ERROR_HANDLER_LOST || failure->code == ERROR_TIMEOUT;
    if (reply->kind == KIND_RESPONSE && has_filter && is_partial)
        failure->code = ERROR_OK; /* partial results are returned: see isComplete */
    bool changes_sessions = (route->allowed & PARAM_BIT(SESSION)) != 0;
    if (!changes_sessions || reply->kind != KIND_RESULT ||
        schema_decode(&result_schema, reply->fields, &result) != ERROR_OK)
        return;
    if (has_filter) {
        check_filtered_change(params, &result, reply->body, failure, errmsg);
    } else if (failure->code == ERROR_CLUSTER_ROUTING || failure->code == ERROR_OUTCOME_UNKNOWN) {
        failure->code = ERROR_CLUSTER_ROUTING; /* the API has one code for both, with mayHaveRun */
        mark_outcome_unknown(failure);
    }
}

void api_admin_render_changed(struct bytebuf *out, const struct message *reply,
                              const struct api_params *params)
{
    struct span nodes = reply->body;
    struct result result = {0};
    struct node_answer node;
    enum error error;
    bool is_one = !api_params_have(params, PARAM_FILTER);
    if (schema_decode(&result_schema, reply->fields, &result) != ERROR_OK)
        return;
    json_write_number(out, "matched", is_one ? 1 : result.matched + params->applied_earlier);
    json_write_number(out, "applied", is_one ? 1 : result.applied + params->applied_earlier);
    json_write_number(out, "failed", result.failed);
    json_write_bool(out, "isComplete", is_one || result.is_complete);
    add_lost_nodes(out, &result);
    json_write_open(out, "nodes", '[');
    while (!is_one && schema_group_next(&node_answer_schema, &nodes, &node, &error)) {
        json_write_open(out, NULL, '{');
        json_write_text(out, "node", node.node);
        json_write_bool(out, "isOk", node.code == ERROR_OK);
        json_write_number(out, "matched", node.matched);
        json_write_number(out, "applied", node.applied);
        json_write_text(out, "code", span_text(error_name(node.code)));
        if (node.text.bytes > 0)
            json_write_text(out, "message", node.text);
        json_write_close(out, "}");
    }
    json_write_close(out, "]");
}
