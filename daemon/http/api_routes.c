#include "daemon/http/api_routes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/http/api_admin.h"
#include "daemon/http/api_emit.h"
#include "daemon/http/api_grants.h"
#include "daemon/http/api_headers.h"
#include "daemon/http/api_stream.h"
#include "daemon/http/api_values.h"
#include "daemon/http/json_slice.h"
#include "daemon/http/json_write.h"
#include "mesh/mesh_config.h"
#include "proto/client.h"
#include "proto/kind.h"
#include "proto/room.h"
#include "proto/value.h"

/* ---- members of responses ---- */

#define VERSION_FORMAT "\"%" PRIu64 "-%016" PRIx64 "-%" PRIu64 "\""

static void add_version(struct bytebuf *out, const char *name, uint64_t term, uint64_t instance,
                        uint64_t n)
{
    json_write_name(out, name);
    bytebuf_printf(out, VERSION_FORMAT, term, instance, n);
}

void api_routes_add_reason(struct bytebuf *out, const struct api_error *failure)
{
    struct span errmsg = failure->errmsg;
    json_write_open(out, "error", '{');
    json_write_text(out, "code", span_text(error_name(failure->code)));
    if (request_is_app_code(failure->app_code))
        json_write_text(out, "appCode", failure->app_code);
    json_write_text(out, "message",
                    errmsg.bytes > 0 ? errmsg : span_text(error_description(failure->code)));
    if (failure->retry_after_ms > 0)
        json_write_number(out, "retryAfter", failure->retry_after_ms);
    if (failure->line > 0) {
        json_write_number(out, "line", failure->line);
        json_write_number(out, "column", failure->column);
    }
    json_write_bool(out, "mayHaveRun", failure->may_have_run);
    json_write_close(out, "}");
}

/* ---- topics ---- */

static const char *encode_set(const struct api_params *params, struct api_message *message)
{
    struct topic_set *set = &message->of.set;
    message->kind = KIND_SET;
    message->schema = &topic_set_schema;
    set->path = params->path;
    set->ttl_ms = params->ttl_ms;
    if (params->if_absent && api_params_have(params, PARAM_IF_VERSION))
        return "give ifAbsent or ifVersion, not both";
    if (params->if_absent)
        set->constraint = TOPIC_CONSTRAINT_NO_TOPIC;
    if (api_params_have(params, PARAM_IF_VERSION)) {
        set->constraint = TOPIC_CONSTRAINT_VERSION_IS;
        set->term = params->if_version.term;
        set->instance = params->if_version.instance;
        set->n = params->if_version.n;
    }
    return api_values_encode(params, &set->type, message);
}

static const char *encode_append(const struct api_params *params, struct api_message *message)
{
    const char *errmsg = encode_set(params, message);
    message->of.set.mode = TOPIC_SET_APPEND;
    return errmsg;
}

static const char *encode_publish(const struct api_params *params, struct api_message *message)
{
    const char *errmsg = encode_set(params, message);
    message->of.set.mode = TOPIC_SET_MESSAGE;
    message->of.set.author = params->author;
    if (api_params_have(params, PARAM_AUTHOR) &&
        (params->author.bytes == 0 || params->author.bytes > PRINCIPAL_BYTES_MAX))
        return "author must have 1 to 256 bytes";
    return errmsg;
}

static const char *encode_replace(const struct api_params *params, struct api_message *message)
{
    const char *errmsg = encode_publish(params, message);
    struct topic_set *set = &message->of.set;
    set->amends = true;
    set->notify = params->notify;
    set->term = params->version.term;
    set->instance = params->version.instance;
    set->n = params->version.n;
    return errmsg;
}

static const char *encode_erase(const struct api_params *params, struct api_message *message)
{
    message->of.set.is_erased = true;
    return encode_replace(params, message);
}

static void render_version(struct bytebuf *out, const struct message *reply,
                           const struct api_params *params)
{
    struct topic_result result;
    (void)params;
    if (schema_decode(&topic_result_schema, reply->fields, &result) == ERROR_OK)
        add_version(out, "version", result.term, result.instance, result.n);
}

static const char *encode_remove(const struct api_params *params, struct api_message *message)
{
    message->kind = KIND_REMOVE;
    message->schema = &topic_remove_schema;
    message->of.remove.selector = params->selector;
    return NULL;
}

static void render_removed(struct bytebuf *out, const struct message *reply,
                           const struct api_params *params)
{
    struct topic_result result;
    (void)params;
    if (schema_decode(&topic_result_schema, reply->fields, &result) == ERROR_OK)
        json_write_number(out, "removed", result.count);
}

static const char *encode_keep(const struct api_params *params, struct api_message *message)
{
    struct topic_rule *rule = &message->of.rule;
    message->kind = KIND_KEEP;
    message->schema = &topic_rule_schema;
    *rule = (struct topic_rule){.selector = params->selector,
                                .last = (uint32_t)params->last,
                                .age_ms = params->age_ms,
                                .authors = params->authors};
    if (!api_params_have(params, PARAM_LAST) && params->age_ms == 0)
        return "specify `last` (how many messages to keep) or `age` (for how long)";
    return NULL;
}

static const char *encode_unkeep(const struct api_params *params, struct api_message *message)
{
    message->kind = KIND_KEEP;
    message->schema = &topic_rule_schema;
    message->of.rule = (struct topic_rule){.selector = params->selector, .is_removed = true};
    return NULL;
}

static const char *encode_nothing(const struct api_params *params, struct api_message *message)
{
    (void)params;
    (void)message;
    return NULL;
}

static void render_nothing(struct bytebuf *out, const struct message *reply,
                           const struct api_params *params)
{
    (void)out;
    (void)reply;
    (void)params;
}

enum { ROWS_DEFAULT = 100 };

static const char *encode_fetch(const struct api_params *params, struct api_message *message)
{
    struct topic_fetch *fetch = &message->of.fetch;
    message->kind = KIND_FETCH;
    message->schema = &topic_fetch_schema;
    fetch->selector = params->selector;
    fetch->after = params->after;
    fetch->limit = api_params_have(params, PARAM_LIMIT) ? (uint32_t)params->limit : ROWS_DEFAULT;
    return params->limit == 0 && api_params_have(params, PARAM_LIMIT) ? "limit must be at least 1"
                                                                      : NULL;
}

static const char *encode_history(const struct api_params *params, struct api_message *message)
{
    const char *errmsg = encode_fetch(params, message);
    struct topic_fetch *fetch = &message->of.fetch;
    fetch->selector = params->path;
    fetch->history = true;
    fetch->term = params->before.term;
    fetch->instance = params->before.instance;
    fetch->n = params->before.n;
    return errmsg;
}

static const char *encode_rules(const struct api_params *params, struct api_message *message)
{
    const char *errmsg = encode_fetch(params, message);
    message->of.fetch.selector = span_text("**");
    message->of.fetch.rules = true;
    message->of.fetch.limit = UINT32_MAX;
    return errmsg;
}

static void add_author(struct bytebuf *out, const struct topic_row *row)
{
    json_write_number(out, "number", row->number);
    json_write_number(out, "time", row->at_ms);
    if (row->principal.bytes > 0)
        json_write_text(out, "principal", row->principal);
    if (!session_id_is_none(row->session))
        api_values_add_session(out, "session", row->session);
}

/* Begins a row's object with the members that rows and updates share. */
static void begin_row(struct bytebuf *out, const struct topic_row *row)
{
    json_write_open(out, NULL, '{');
    json_write_text(out, "path", row->path);
    api_values_add(out, "value", row->type, row->value);
    add_version(out, "version", row->term, row->instance, row->n);
    if (row->number > 0)
        add_author(out, row);
}

static void add_row(struct bytebuf *out, const struct topic_row *row)
{
    begin_row(out, row);
    if (row->ttl_ms > 0)
        json_write_number(out, "ttl", row->ttl_ms);
    if (row->amended_ms > 0)
        json_write_number(out, "amendedAt", row->amended_ms);
    json_write_close(out, "}");
}

static void add_appended(struct bytebuf *out, const struct topic_update *update,
                         struct span appended)
{
    json_write_open(out, NULL, '{');
    json_write_text(out, "path", update->path);
    api_values_add(out, "added", update->type, appended);
    json_write_number(out, "from", update->from);
    add_version(out, "version", update->term, update->instance, update->n);
    json_write_close(out, "}");
}

void api_routes_add_update(struct bytebuf *out, const struct topic_update *update,
                           struct span value)
{
    if (update->from > 0) {
        add_appended(out, update, value);
        return;
    }
    const struct topic_row row = {.path = update->path,
                                  .type = update->is_erased ? VALUE_JSON : update->type,
                                  .term = update->term,
                                  .instance = update->instance,
                                  .n = update->n,
                                  .value = update->is_erased ? span_text("null") : value,
                                  .number = update->number,
                                  .at_ms = update->at_ms,
                                  .principal = update->principal,
                                  .session = update->session};
    begin_row(out, &row);
    if (update->amends_term != 0)
        add_version(out, "amends", update->amends_term, update->amends_instance, update->amends_n);
    if (update->amends_term != 0 && update->is_erased)
        json_write_bool(out, "isErased", true);
    if (update->is_late)
        json_write_bool(out, "isLate", true);
    json_write_close(out, "}");
}

/* Writes the rows of FETCH as a list of that name. */
static void add_topics(struct bytebuf *out, const char *list, const struct message *reply)
{
    struct span rows = reply->body;
    struct topic_row row;
    enum error error;
    json_write_open(out, list, '[');
    while (schema_group_next(&topic_row_schema, &rows, &row, &error))
        add_row(out, &row);
    json_write_close(out, "]");
}

static void render_topics(struct bytebuf *out, const struct message *reply,
                          const struct api_params *params)
{
    struct topic_rows rows;
    (void)params;
    if (schema_decode(&topic_rows_schema, reply->fields, &rows) == ERROR_OK)
        json_write_number(out, "total", rows.total);
    add_topics(out, "topics", reply);
}

static void render_history(struct bytebuf *out, const struct message *reply,
                           const struct api_params *params)
{
    (void)params;
    add_topics(out, "updates", reply);
}

static void render_rules(struct bytebuf *out, const struct message *reply,
                         const struct api_params *params)
{
    struct span rows = reply->body;
    struct topic_row row;
    enum error error;
    (void)params;
    json_write_open(out, "rules", '[');
    while (schema_group_next(&topic_row_schema, &rows, &row, &error)) {
        json_write_open(out, NULL, '{');
        json_write_text(out, "selector", row.path);
        json_write_number(out, "last", row.last);
        if (row.age_ms > 0)
            json_write_number(out, "age", row.age_ms);
        json_write_bool(out, "authors", row.authors);
        json_write_close(out, "}");
    }
    json_write_close(out, "]");
}

/* ---- requests ---- */

static const char *encode_request(const struct api_params *params, struct api_message *message)
{
    struct request *request = &message->of.request;
    message->kind = KIND_REQUEST;
    message->schema = &request_schema;
    request->path = params->path;
    request->to = params->session;
    request->filter = params->filter;
    request->affinity = params->affinity;
    request->is_idempotent = params->is_idempotent;
    request->timeout_ms = (uint32_t)params->timeout_ms;
    if (api_params_have(params, PARAM_SESSION) && api_params_have(params, PARAM_FILTER))
        return "give session or filter, not both";
    if (params->timeout_ms > REQUEST_TIMEOUT_MS_MAX)
        return "timeout must be at most 5m";
    if (params->wait_ms > REQUEST_TIMEOUT_MS_MAX)
        return "wait must be at most 5m";
    if (api_params_have(params, PARAM_FILTER) && params->filter.bytes == 0)
        return "the filter is empty; `all` matches all sessions";
    if (api_params_have(params, PARAM_FILTER) && params->wait_ms > 0)
        return "a request to a filter does not wait for a handler; omit `wait`";
    if (params->affinity.bytes > 0 &&
        (api_params_have(params, PARAM_SESSION) || api_params_have(params, PARAM_FILTER)))
        return "affinity chooses among the handlers of a path; omit it with session or filter";
    const char *problem = api_stream_encode(params, request);
    if (problem == NULL)
        problem = api_headers_encode(params, message, &request->headers);
    if (problem == NULL && request->headers.bytes > 0)
        problem = request_validate_headers(request->headers);
    return problem != NULL ? problem : api_values_encode(params, &request->type, message);
}

static void render_response(struct bytebuf *out, const struct message *reply,
                            const struct api_params *params)
{
    struct response response;
    if (schema_decode(&response_schema, reply->fields, &response) != ERROR_OK)
        return;
    if (!api_params_have(params, PARAM_FILTER)) {
        api_values_add(out, "value", response.type, reply->body);
        api_headers_add(out, response.headers);
    } else {
        json_write_number(out, "sent", response.sent);
        json_write_number(out, "answered", response.answered);
        json_write_bool(out, "isComplete", response.outcome == ERROR_OK);
        api_values_add_nodes(out, "silentNodes", response.silent_nodes);
        api_values_add_nodes(out, "strandedNodes", response.stranded_nodes);
        if (response.stranded_sessions > 0)
            json_write_number(out, "strandedSessions", response.stranded_sessions);
    }
}

/* Headers have a limit of their own, beyond which they are omitted, so they displace no value. */
enum { PARTS_BYTES_MAX = 16 * 1024 * 1024, PARTS_HEADERS_BYTES_MAX = 16 * 1024 * 1024 };

static_assert(PARTS_BYTES_MAX >= (int)SETTING_MESSAGE_BYTES_MAX, "the largest response fits");

void api_routes_collect_part(struct api_parts *parts, const struct message *message)
{
    struct bytebuf *out = &parts->json;
    struct part part;
    if (schema_decode(&part_schema, message->fields, &part) != ERROR_OK)
        return;
    if (out->data == NULL)
        bytebuf_reset(out);
    json_write_open(out, NULL, '{');
    api_values_add_session(out, "session", part.session);
    if (part.name.bytes > 0)
        json_write_text(out, "name", part.name);
    if (part.principal.bytes > 0)
        json_write_text(out, "principal", part.principal);
    bool may_have_run = error_may_have_run(part.outcome);
    if (part.outcome == ERROR_OK &&
        out->bytes - parts->headers_bytes + message->body.bytes > PARTS_BYTES_MAX)
        part = (struct part){.outcome = ERROR_LIMIT_REACHED,
                             .message = span_text("the responses exceed 16 MiB in total")};
    struct api_error failure = api_routes_error(part.outcome, part.message);
    failure.may_have_run = may_have_run;
    failure.app_code = part.app_code;
    if (part.outcome == ERROR_OK)
        api_values_add(out, "value", part.type, message->body);
    else
        api_routes_add_reason(out, &failure);
    size_t before = out->bytes;
    if (parts->headers_bytes < PARTS_HEADERS_BYTES_MAX)
        api_headers_add(out, part.headers);
    parts->headers_bytes += out->bytes - before;
    json_write_close(out, "}");
}

void api_routes_add_parts(struct bytebuf *out, const struct api_parts *parts)
{
    out->has_failed = out->has_failed || parts->json.has_failed;
    json_write_open(out, "answers", '[');
    if (parts->json.bytes > 0)
        bytebuf_append(out, parts->json.data, parts->json.bytes);
    json_write_close(out, "]");
}

/* ---- rooms ---- */

static const char *encode_rooms(const struct api_params *params, struct api_message *message)
{
    struct command *command = api_routes_command(message, COMMAND_ROOMS);
    command->selector = params->selector;
    command->limit = (uint32_t)params->limit;
    return NULL;
}

static const char *encode_room_users(const struct api_params *params, struct api_message *message)
{
    struct command *command = api_routes_command(message, COMMAND_ROOM_USERS);
    command->room = params->room;
    command->limit = UINT32_MAX;
    return NULL;
}

static const char *encode_room_count(const struct api_params *params, struct api_message *message)
{
    api_routes_command(message, COMMAND_ROOM_USERS)->room = params->room;
    return NULL;
}

static void render_count(struct bytebuf *out, const struct message *reply,
                         const struct api_params *params)
{
    struct result result;
    (void)params;
    if (schema_decode(&result_schema, reply->fields, &result) == ERROR_OK)
        json_write_number(out, "count", result.total);
}

void api_routes_add_user(struct bytebuf *out, const struct room_user *user)
{
    json_write_open(out, NULL, '{');
    if (user->principal.bytes > 0)
        json_write_text(out, "principal", user->principal);
    else
        api_values_add_session(out, "session", user->session);
    json_write_number(out, "sessions", user->sessions);
    if (user->data.bytes > 0)
        api_values_add(out, "data", user->type, user->data);
    json_write_close(out, "}");
}

static void render_users(struct bytebuf *out, const struct message *reply,
                         const struct api_params *params)
{
    struct span rows = reply->body;
    struct room_user user;
    enum error error;
    render_count(out, reply, params);
    json_write_open(out, "users", '[');
    while (schema_group_next(&room_user_schema, &rows, &user, &error))
        api_routes_add_user(out, &user);
    json_write_close(out, "]");
}

static void render_rooms(struct bytebuf *out, const struct message *reply,
                         const struct api_params *params)
{
    struct span rows = reply->body;
    struct room_row room;
    enum error error;
    render_count(out, reply, params);
    json_write_open(out, "rooms", '[');
    while (schema_group_next(&room_row_schema, &rows, &room, &error)) {
        json_write_open(out, NULL, '{');
        json_write_text(out, "room", room.room);
        json_write_number(out, "users", room.users);
        json_write_close(out, "}");
    }
    json_write_close(out, "]");
}

/* ---- errors ---- */

static int status_of(unsigned code)
{
    switch ((enum error)code) {
    case ERROR_OK:
        return 200;
    case ERROR_DENIED:
    case ERROR_ACCESS_DENIED:
        return 403;
    case ERROR_NO_HANDLER:
    case ERROR_UNHANDLED:
    case ERROR_OFFLINE:
    case ERROR_NO_SUCH_SESSION:
    case ERROR_NO_SUCH_TOPIC:
        return 404;
    case ERROR_UNSATISFIED_CONSTRAINT:
    case ERROR_TOPIC_EXISTS_MISMATCH:
        return 409;
    case ERROR_REJECTED:
        return 422;
    case ERROR_LIMIT_REACHED:
        return 429;
    case ERROR_OVERLOADED:
    case ERROR_NOT_READY:
    case ERROR_CLUSTER_ROUTING:
    case ERROR_CLUSTER_REPARTITION:
    case ERROR_LEAVING:
        return 503;
    case ERROR_TIMEOUT:
    case ERROR_OUTCOME_UNKNOWN:
        return 504;
    case ERROR_INVALID_ARGUMENT:
    case ERROR_INVALID_FILTER:
    case ERROR_INVALID_PATH:
    case ERROR_INVALID_MESSAGE:
        return 400;
    case ERROR_VERSION_MISMATCH:
        return 501;
    case ERROR_HANDLER_ERROR:
    case ERROR_HANDLER_LOST:
    case ERROR_CANCELLED:
    case ERROR_SESSION_CLOSED:
    case ERROR_HANDLER_CONFLICT:
    case ERROR_NAME_IN_USE:
    case ERROR_INTERNAL:
    case ERROR_WRONG_MESH:
    case ERROR_MOVED:
        break;
    }
    return 502;
}

struct api_error api_routes_error(unsigned code, struct span errmsg)
{
    return (struct api_error){.status = status_of(code),
                              .code = (enum error)code,
                              .errmsg = errmsg,
                              .may_have_run = error_may_have_run(code)};
}

struct api_error api_routes_error_of(const struct message *reply)
{
    union {
        struct client_error error;
        struct topic_result topic;
        struct topic_rows rows;
        struct response response;
        struct result result;
    } of;
    struct api_error failure;
    switch (reply->kind) {
    case KIND_DONE:
    case KIND_EMITTED:
        return api_routes_error(ERROR_OK, (struct span){0});
    case KIND_ERROR:
        if (schema_decode(&client_error_schema, reply->fields, &of.error) != ERROR_OK)
            break;
        failure = api_routes_error(of.error.code, of.error.text);
        failure.retry_after_ms = of.error.retry_after_ms;
        failure.line = of.error.line;
        failure.column = of.error.column;
        return failure;
    case KIND_TOPIC:
        if (schema_decode(&topic_result_schema, reply->fields, &of.topic) != ERROR_OK)
            break;
        failure = api_routes_error(of.topic.code, of.topic.text);
        failure.is_final = of.topic.is_final;
        return failure;
    case KIND_TOPICS:
        if (schema_decode(&topic_rows_schema, reply->fields, &of.rows) != ERROR_OK)
            break;
        return api_routes_error(of.rows.code, of.rows.text);
    case KIND_RESPONSE:
        if (schema_decode(&response_schema, reply->fields, &of.response) != ERROR_OK)
            break;
        failure = api_routes_error(of.response.outcome, of.response.message);
        failure.headers = of.response.headers;
        failure.app_code = of.response.app_code;
        return failure;
    case KIND_RESULT:
        if (schema_decode(&result_schema, reply->fields, &of.result) != ERROR_OK)
            break;
        return api_routes_error(of.result.code, of.result.text);
    default:
        break;
    }
    return api_routes_error(ERROR_INTERNAL, (struct span){0});
}

void api_routes_add_error(struct bytebuf *out, const struct api_error *failure)
{
    json_write_open(out, NULL, '{');
    api_routes_add_reason(out, failure);
    api_headers_add(out, failure->headers);
    json_write_close(out, "}");
}

/* ---- the table ---- */

#define BIT PARAM_BIT
#define TARGET_ONCE (BIT(SESSION) | BIT(FILTER) | BIT(DRY_RUN) | BIT(EXPECT_MAX) | BIT(TIMEOUT))
#define TARGET (TARGET_ONCE | BIT(UNTIL_COMPLETE))

static const struct api_route routes[] = {
    {"set", false, BIT(PATH) | BIT(VALUE),
     BIT(PATH) | BIT(VALUE) | BIT(TYPE) | BIT(IF_ABSENT) | BIT(IF_VERSION) | BIT(TTL), encode_set,
     render_version},
    {"append", false, BIT(PATH) | BIT(VALUE),
     BIT(PATH) | BIT(VALUE) | BIT(TYPE) | BIT(IF_VERSION) | BIT(TTL), encode_append,
     render_version},
    {"publish", false, BIT(PATH) | BIT(VALUE), BIT(PATH) | BIT(VALUE) | BIT(TYPE) | BIT(AUTHOR),
     encode_publish, render_version},
    {"replace", false, BIT(PATH) | BIT(VERSION) | BIT(VALUE),
     BIT(PATH) | BIT(VERSION) | BIT(VALUE) | BIT(TYPE) | BIT(NOTIFY), encode_replace,
     render_version},
    {"erase", false, BIT(PATH) | BIT(VERSION), BIT(PATH) | BIT(VERSION) | BIT(NOTIFY), encode_erase,
     render_version},
    {"remove", false, BIT(SELECTOR), BIT(SELECTOR), encode_remove, render_removed},
    {"emit", false, BIT(PATH),
     BIT(PATH) | BIT(VALUE) | BIT(TYPE) | BIT(HEADERS) | BIT(DELIVERY) | BIT(RETAIN) | BIT(TTL) |
         BIT(WITH_SENDER),
     api_emit_encode, api_emit_render},
    {"batch", false, BIT(WRITES), BIT(WRITES), encode_nothing, render_nothing}, /* api_batch.h */
    {"fetch", true, BIT(SELECTOR), BIT(SELECTOR) | BIT(AFTER) | BIT(LIMIT), encode_fetch,
     render_topics},
    {"keep", false, BIT(SELECTOR), BIT(SELECTOR) | BIT(LAST) | BIT(AGE) | BIT(AUTHORS), encode_keep,
     render_nothing},
    {"unkeep", false, BIT(SELECTOR), BIT(SELECTOR), encode_unkeep, render_nothing},
    {"rules", true, 0, 0, encode_rules, render_rules},
    {"history", true, BIT(PATH), BIT(PATH) | BIT(BEFORE) | BIT(LIMIT), encode_history,
     render_history},
    {"request", false, BIT(PATH),
     BIT(PATH) | BIT(VALUE) | BIT(TYPE) | BIT(TIMEOUT) | BIT(WAIT) | BIT(SESSION) | BIT(FILTER) |
         BIT(AFFINITY) | BIT(HEADERS) | BIT(STREAM) | BIT(RAW) | BIT(TOTAL_TIMEOUT) |
         BIT(IDEMPOTENT) | BIT(WINDOW),
     encode_request, render_response},
    {"members", true, 0, 0, api_admin_encode_members, api_admin_render_members},
    {"handlers", true, 0, 0, api_admin_encode_handlers, api_admin_render_handlers},
    {"sessions", true, 0, BIT(FILTER) | BIT(KEYS) | BIT(SORT) | BIT(AFTER) | BIT(LIMIT),
     api_admin_encode_sessions, api_admin_render_sessions},
    {"sessions/close", false, 0, TARGET | BIT(REASON), api_admin_encode_close,
     api_admin_render_changed},
    {"sessions/disconnect", false, 0, TARGET_ONCE | BIT(REASON) | BIT(FIRE_WILL),
     api_admin_encode_disconnect, api_admin_render_changed},
    {"sessions/set", false, BIT(PROPERTIES), TARGET | BIT(PROPERTIES), api_admin_encode_properties,
     api_admin_render_changed},
    {"sessions/roles", false, 0, TARGET | BIT(ADD) | BIT(REMOVE), api_admin_encode_roles,
     api_admin_render_changed},
    {"sessions/conflate", false, BIT(IS_CONFLATED), TARGET | BIT(IS_CONFLATED),
     api_admin_encode_conflate, api_admin_render_changed},
    {"sessions/subscribe", false, BIT(SELECTOR), TARGET | BIT(SELECTOR), api_admin_encode_subscribe,
     api_admin_render_changed},
    {"sessions/unsubscribe", false, BIT(SELECTOR), TARGET | BIT(SELECTOR),
     api_admin_encode_unsubscribe, api_admin_render_changed},
    {"rooms", true, 0, BIT(SELECTOR) | BIT(LIMIT), encode_rooms, render_rooms},
    {"rooms/users", true, BIT(ROOM), BIT(ROOM), encode_room_users, render_users},
    {"rooms/count", true, BIT(ROOM), BIT(ROOM), encode_room_count, render_count},
    {"grants/set", false, BIT(RECORDS), BIT(RECORDS), api_grants_encode_set, api_grants_render_set},
    {"grants", true, 0, BIT(PRINCIPAL) | BIT(AFTER) | BIT(LIMIT), api_grants_encode_list,
     api_grants_render_list},
};

const struct api_route *api_routes_next(const struct api_route *route)
{
    route = route == NULL ? routes : route + 1;
    return route == routes + sizeof routes / sizeof routes[0] ? NULL : route;
}

const struct api_route *api_routes_find(const char *name)
{
    const struct api_route *route = api_routes_next(NULL);
    while (route != NULL && strcmp(route->name, name) != 0)
        route = api_routes_next(route);
    return route;
}

void api_routes_clear(struct api_message *message)
{
    free(message->memory);
    free(message->headers);
    message->memory = message->headers = NULL;
}
