#include "client/ctl/cmd_events.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/ctl/coverage.h"
#include "client/ctl/ctl.h"
#include "client/ctl/values.h"
#include "client/weft_events.h"
#include "common/array.h"

/* After a failover the stream continues on the new node, which first reports every live member as
 * joined and every session as opened. */

static const struct output_column columns[] = {
    {"kind", "KIND", NULL, OUTPUT_TEXT, false},
    {"event", "EVENT", NULL, OUTPUT_TEXT, false},
    {"session", "SESSION", NULL, OUTPUT_TEXT, false},
    {"node", "NODE", NULL, OUTPUT_TEXT, false},
    {"zone", "ZONE", NULL, OUTPUT_TEXT, false},
    {"reason", "REASON", NULL, OUTPUT_TEXT, false},
};

/* Of the log alone. */
static const struct output_column log_columns[] = {
    {"time", "TIME", NULL, OUTPUT_TEXT, false},   {"node", "NODE", NULL, OUTPUT_TEXT, false},
    {"level", "LEVEL", NULL, OUTPUT_TEXT, false}, {"event", "EVENT", NULL, OUTPUT_TEXT, false},
    {"reason", "WHAT", NULL, OUTPUT_TEXT, false},
};

enum { LOG_TIMEOUT_MS = 3000 }; /* a busy node answers in less */

enum { COLUMNS = sizeof columns / sizeof columns[0], KEYS_SHOWN = CTL_PROPERTIES_MAX };

struct listing {
    struct stream stream;                    /* first */
    bool has_sessions, has_members, has_log; /* which kinds are shown */
    bool is_log_required;                    /* ---- kind names the log ---- */
    struct weft_session_id log_session;      /* the last one in which logs were received */
    struct log log;
    struct output_column columns[COLUMNS + KEYS_SHOWN];
    struct output_view view;
    char *keys; /* split at commas; the columns point into it */
};

/* Makes a line with the cells that all events have. A NULL text becomes null. */
static cJSON *line_new(const char *kind, const char *event, const char *session,
                       struct weft_text node, struct weft_text zone, const char *reason)
{
    cJSON *line = cJSON_CreateObject();
    cJSON_AddStringToObject(line, "kind", kind);
    cJSON_AddStringToObject(line, "event", event);
    if (session == NULL)
        cJSON_AddNullToObject(line, "session");
    else
        cJSON_AddStringToObject(line, "session", session);
    values_add_text(line, "node", node);
    values_add_text(line, "zone", zone);
    if (reason == NULL)
        cJSON_AddNullToObject(line, "reason");
    else
        cJSON_AddStringToObject(line, "reason", reason);
    return line;
}

static void on_member(struct weft_client *client, const struct weft_member_event *event, void *user)
{
    struct listing *listing = user;
    (void)client;
    if (ctl_stream_is_full(&listing->stream))
        return; /* one frame brought more lines than --count */
    cJSON *line = line_new("member", weft_member_happening_name(event->event), NULL, event->node,
                           event->zone, NULL);
    cJSON_AddObjectToObject(line, "properties");
    ctl_stream_write(&listing->stream, line, &listing->view);
}

static void on_session(struct weft_client *client, const struct weft_session_event *event,
                       void *user)
{
    struct listing *listing = user;
    char id[WEFT_SESSION_ID_BYTES];
    struct weft_rows rows = event->properties;
    struct weft_property_row property;
    (void)client;
    if (ctl_stream_is_full(&listing->stream))
        return;
    const char *reason =
        event->event == WEFT_SESSION_ENDED ? weft_close_reason_name(event->reason) : NULL;
    cJSON *line =
        line_new("session", weft_session_happening_name(event->event),
                 weft_session_id_format(event->session, id), event->node, event->zone, reason);
    cJSON *properties = cJSON_AddObjectToObject(line, "properties");
    while (weft_next_property(&rows, &property)) {
        char key[129];
        (void)snprintf(key, sizeof key, "%.*s", (int)property.key.bytes, property.key.data);
        values_add_text(properties, key, property.value);
    }
    if (event->is_resync)
        cJSON_AddTrueToObject(line, "resync");
    ctl_stream_write(&listing->stream, line, &listing->view);
}

static void on_listening(struct weft_client *client, const struct weft_listening *listening,
                         void *user)
{
    ctl_stream_acknowledge(user, client, listening->error, listening->text, listening->line,
                           listening->column);
}

static void on_log_line(cJSON *line, void *user)
{
    struct listing *listing = user;
    if (ctl_stream_is_full(&listing->stream))
        cJSON_Delete(line);
    else
        ctl_stream_write(&listing->stream, line, &listing->view);
}

/* Follows the log. Only if --kind names it is it required for readiness, and a refusal fatal. */
static void follow_log(struct stream *stream, struct weft_client *client)
{
    struct listing *listing = (struct listing *)stream;
    struct log *log = &listing->log;
    struct weft_session_id session = weft_session(client);
    cmd_events_log_follow(log, client);
    stream->is_over = log->is_past && log->is_answered;
    if (!listing->is_log_required || stream->is_over)
        return;
    if (log->error != WEFT_OK) {
        ctl_stream_acknowledge(stream, client, log->error, values_text(log->errmsg), 0, 0);
    } else if (log->is_answered && (session.instance != listing->log_session.instance ||
                                    session.serial != listing->log_session.serial)) {
        listing->log_session = session;
        ctl_stream_acknowledge(stream, client, WEFT_OK, values_text(""), 0, 0);
    }
}

static bool is_kind(const char *kinds, size_t bytes, const char *kind)
{
    return bytes == strlen(kind) && strncmp(kinds, kind, bytes) == 0;
}

/* Reads --kind and --past. Returns false, after reporting it, if they do not fit. Scripts that name
 * no kind get no lines of the log: they may not know them. */
static bool read_kinds(struct listing *listing)
{
    const struct ctl *ctl = listing->stream.ctl;
    bool is_past = ctl_flag(ctl, FLAG_PAST) != NULL;
    const char *kinds = ctl_flag(ctl, FLAG_KIND);
    if (is_past && kinds == NULL)
        kinds = "log";
    bool is_table = ctl->output.format == OUTPUT_TABLE || ctl->output.format == OUTPUT_WIDE;
    listing->has_sessions = listing->has_members = kinds == NULL;
    listing->has_log = kinds == NULL && is_table;
    while (kinds != NULL) {
        size_t bytes = strcspn(kinds, ",");
        bool is_session = is_kind(kinds, bytes, "session");
        bool is_member = is_kind(kinds, bytes, "member");
        bool is_log = is_kind(kinds, bytes, "log");
        if (!is_session && !is_member && !is_log) {
            (void)output_error_usage(
                "--kind takes a comma-separated list of session, member and log, not '%.*s'",
                (int)bytes, kinds);
            return false;
        }
        listing->has_sessions = listing->has_sessions || is_session;
        listing->has_members = listing->has_members || is_member;
        listing->has_log = listing->is_log_required = listing->has_log || is_log;
        kinds = kinds[bytes] == ',' ? kinds + bytes + 1 : NULL;
    }
    if (is_past && (listing->has_sessions || listing->has_members)) {
        (void)output_error_usage("--past applies only to the log: nodes do not store other events");
        return false;
    }
    if (listing->has_sessions || (ctl_flag(listing->stream.ctl, FLAG_FILTER) == NULL &&
                                  ctl_flag(listing->stream.ctl, FLAG_KEYS) == NULL))
        return true;
    (void)output_error_usage("--filter and --keys apply to session events, which --kind excludes");
    return false;
}

/* Makes the table's columns: those of all events, and one for each key in --keys. */
static bool fill_columns(struct listing *listing, const char *keys)
{
    char *rest = NULL;
    listing->keys = strdup(keys);
    if (listing->keys == NULL)
        return false;
    memcpy(listing->columns, columns, sizeof columns);
    listing->view = (struct output_view){.columns = listing->columns, .columns_count = COLUMNS};
    if (!listing->has_sessions && !listing->has_members)
        listing->view = (struct output_view){OUTPUT_COLUMNS(log_columns)};
    for (char *key = strtok_r(listing->keys, ",", &rest);
         key != NULL && listing->has_sessions && listing->view.columns_count < COLUMNS + KEYS_SHOWN;
         key = strtok_r(NULL, ",", &rest)) {
        if (key[0] != '*')
            listing->columns[listing->view.columns_count++] =
                (struct output_column){key, key, "properties", OUTPUT_TEXT, false};
    }
    return true;
}

static enum weft_error listen_all(struct listing *listing, struct weft_client *client,
                                  const char *keys)
{
    const char *filter = ctl_flag(listing->stream.ctl, FLAG_FILTER);
    enum weft_error error = WEFT_OK;
    listing->stream.wanted = (unsigned)listing->has_sessions + (unsigned)listing->has_members +
                             (unsigned)listing->is_log_required;
    listing->stream.on_iteration = listing->has_log ? follow_log : NULL;
    uint32_t half_ms =
        listing->stream.ctl->timeout_ms / 2 + 1; /* the stream must be ready by then */
    listing->log = (struct log){
        .timeout_ms = half_ms < LOG_TIMEOUT_MS ? half_ms : LOG_TIMEOUT_MS,
        .skips_old = listing->has_sessions || listing->has_members,
        .is_past = ctl_flag(listing->stream.ctl, FLAG_PAST) != NULL,
        .shown = on_log_line,
        .user = listing,
    };
    if (listing->has_members)
        error = weft_listen_members(client, on_member, on_listening, listing);
    if (error == WEFT_OK && listing->has_sessions)
        error = weft_listen_sessions(client, filter == NULL ? "all" : filter, keys, on_session,
                                     on_listening, listing);
    return error;
}

int cmd_events_run(struct ctl *ctl)
{
    struct listing listing = {.stream = {.ctl = ctl}};
    struct weft_options options;
    const char *keys = ctl_flag(ctl, FLAG_KEYS);
    if (keys == NULL)
        keys = CTL_DEFAULT_KEYS;
    if (!read_kinds(&listing))
        return EXIT_USAGE;
    if (!fill_columns(&listing, keys))
        return output_error_report("INTERNAL", "out of memory");
    ctl_stream_options(&listing.stream, &options);
    ctl_catch_signals();
    struct weft_client *client = ctl_new_client(ctl, &options);
    int code = EXIT_ERROR;
    if (client == NULL) {
        code = ctl_report_no_client(ctl);
    } else {
        enum weft_error error = listen_all(&listing, client, keys);
        code = error == WEFT_OK ? ctl_stream_follow(&listing.stream, client)
                                : output_error_weft(error, values_text(""), 0, 0);
    }
    weft_destroy(&client);
    if (code == EXIT_COMPLETE && listing.log.is_past)
        code = listing.log.code;
    cmd_events_log_clear(&listing.log);
    free(listing.keys);
    return code;
}

/* Log following: within one response, lines are sorted by the nodes' clocks. */

enum {
    PERIOD_MS = 1000,
    MARGIN_MS = 5000, /* overlap between polls, for late responses and clock skew */
};

static const char *const level_names[] = {"error", "warn", "info"};

/* Returns the record of a node, a new one if need be. NULL: no memory. */
static struct log_seen *get_cursor(struct log *log, uint64_t instance)
{
    for (size_t i = 0; i < log->seen_count; i++)
        if (log->seen[i].instance == instance)
            return &log->seen[i];
    if (!ARRAY_RESERVE(log->seen, &log->seen_capacity, log->seen_count + 1))
        return NULL;
    log->seen[log->seen_count] = (struct log_seen){.instance = instance};
    return &log->seen[log->seen_count++];
}

/* Writes the fields as the log has them: by=ana sessions=12. */
static void add_reason(cJSON *line, const cJSON *fields)
{
    char text[1024];
    size_t used = 0;
    text[0] = '\0';
    for (const cJSON *field = fields == NULL ? NULL : fields->child;
         field != NULL && used < sizeof text; field = field->next) {
        bool is_plain = cJSON_IsString(field) && field->valuestring[0] != '\0' &&
                        strpbrk(field->valuestring, " \"=\\") == NULL;
        char *value = is_plain ? NULL : cJSON_PrintUnformatted(field);
        const char *shown = is_plain ? field->valuestring : value == NULL ? "" : value;
        used += (size_t)snprintf(text + used, sizeof text - used, "%s%s=%s", used > 0 ? " " : "",
                                 field->string, shown);
        cJSON_free(value);
    }
    values_add_text(line, "reason", values_text(text));
}

static cJSON *line_of(const struct weft_node_answer *answer, const struct weft_log_line_row *row)
{
    cJSON *line = cJSON_CreateObject();
    cJSON *fields = cJSON_ParseWithLength(row->fields.data, row->fields.bytes);
    const cJSON *session = cJSON_GetObjectItemCaseSensitive(fields, "session");
    cJSON_AddStringToObject(line, "kind", "log");
    values_add_text(line, "event", row->event);
    if (cJSON_IsString(session))
        cJSON_AddStringToObject(line, "session", session->valuestring);
    else
        cJSON_AddNullToObject(line, "session");
    values_add_text(line, "node", answer->node);
    cJSON_AddNullToObject(line, "zone");
    add_reason(line, fields);
    cJSON_AddItemToObject(line, "properties", fields == NULL ? cJSON_CreateObject() : fields);
    values_add_time(line, "time", row->at_ms);
    cJSON_AddStringToObject(line, "level", row->level < 3 ? level_names[row->level] : "unknown");
    return line;
}

struct found {
    uint64_t at_ms, order;
    cJSON *line;
};

static int compare_lines(const void *one, const void *other)
{
    const struct found *a = one, *b = other;
    if (a->at_ms != b->at_ms)
        return a->at_ms < b->at_ms ? -1 : 1;
    return (a->order > b->order) - (a->order < b->order);
}

/* Adds a node's new lines to *found. Returns false if out of memory. */
static bool collect_lines(struct log *log, const struct weft_node_answer *answer, bool is_silent,
                          struct found **found, size_t *count)
{
    struct log_seen *seen = get_cursor(log, answer->instance);
    struct weft_rows rows = answer->rows;
    struct weft_log_line_row row;
    while (seen != NULL && weft_next_log_line(&rows, &row)) {
        if (row.number <= seen->number)
            continue;
        seen->number = row.number;
        struct found *more = is_silent ? NULL : realloc(*found, (*count + 1) * sizeof **found);
        if (more == NULL)
            continue;
        *found = more;
        more[*count] = (struct found){row.at_ms, *count, line_of(answer, &row)};
        ++*count;
    }
    return seen != NULL;
}

static void on_log_result(struct weft_client *client, const struct weft_result *result, void *user)
{
    struct log *log = user;
    struct found *found = NULL;
    size_t count = 0;
    (void)client;
    log->is_polling = false;
    if (result->error == WEFT_ACCESS_DENIED) {
        log->error = result->error;
        (void)snprintf(log->errmsg, sizeof log->errmsg, "%.*s", (int)result->text.bytes,
                       result->text.data);
    }
    if (result->error != WEFT_OK)
        return; /* polled again, perhaps on the next node */
    bool is_silent = log->skips_old && !log->is_answered;
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    while (weft_next_node(&nodes, &answer))
        if (answer.error == WEFT_OK && !collect_lines(log, &answer, is_silent, &found, &count))
            break;
    log->is_answered = true;
    log->answered_ms = log->polled_ms;
    log->code = log->is_past ? coverage_check(result) : EXIT_COMPLETE;
    if (count > 0)
        qsort(found, count, sizeof *found, compare_lines);
    for (size_t i = 0; i < count; i++)
        log->shown(found[i].line, log->user);
    free(found);
}

void cmd_events_log_follow(struct log *log, struct weft_client *client)
{
    uint64_t now_ms = ctl_now_ms();
    if (log->is_polling || log->error != WEFT_OK || !weft_is_open(client) ||
        (log->is_past && log->is_answered) ||
        (log->polled_ms > 0 && now_ms < log->polled_ms + PERIOD_MS))
        return;
    uint64_t age_ms = log->is_answered ? now_ms - log->answered_ms + MARGIN_MS : 0;
    log->is_polling =
        weft_log_lines(client, NULL, age_ms, log->timeout_ms, on_log_result, log) == WEFT_OK;
    log->polled_ms = now_ms;
}

void cmd_events_log_clear(struct log *log)
{
    free(log->seen);
    log->seen = NULL;
}
