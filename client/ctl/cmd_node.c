#include "client/ctl/cmd_node.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <string.h>

#include "client/ctl/check_notes.h"
#include "client/ctl/coverage.h"
#include "client/ctl/ctl.h"
#include "client/ctl/storage_check.h"
#include "client/ctl/values.h"
#include "client/weft_nodes.h"
#include "mesh/shared_config/shared_text.h"
#include "mesh/shared_config/shared_versions.h"
#include "proto/command.h"

/* ---- node ls ---- */

static const struct output_column member_columns[] = {
    {"name", "NODE", NULL, OUTPUT_TEXT, false},
    {"self", " ", NULL, OUTPUT_MARK, false},
    {"state", "STATE", NULL, OUTPUT_STATE, false},
    {"zone", "ZONE", NULL, OUTPUT_TEXT, false},
    {"version", "VERSION", NULL, OUTPUT_TEXT, false},
    {"sessions", "SESSIONS", NULL, OUTPUT_NUMBER, false},
    {"rtt_us", "RTT", NULL, OUTPUT_US, false},
    {"lag_ms", "LAG", NULL, OUTPUT_MS, false},
    {"address", "ADDRESS", NULL, OUTPUT_TEXT, false},
    {"instance", "INSTANCE", NULL, OUTPUT_TEXT, true},
    {"incarnation", "INCARNATION", NULL, OUTPUT_NUMBER, true},
};

const char *cmd_node_state_name(enum weft_member_state state)
{
    static const char *const names[] = {
        [WEFT_MEMBER_ALIVE] = "alive",
        [WEFT_MEMBER_SUSPECT] = "suspect",
        [WEFT_MEMBER_DEAD] = "dead",
        [WEFT_MEMBER_LEFT] = "left",
    };
    return state >= WEFT_MEMBER_ALIVE && state <= WEFT_MEMBER_LEFT ? names[state] : "unknown";
}

/* Returns the state to show. Only tables mark a failed link in it, because scripts compare the
 * state. */
static const char *state_shown(const struct ctl *ctl, const struct weft_member_row *row)
{
    bool is_table = ctl->output.format == OUTPUT_TABLE || ctl->output.format == OUTPUT_WIDE;
    if (is_table && row->is_link_failed && row->state == WEFT_MEMBER_ALIVE)
        return "alive,no-link";
    return cmd_node_state_name(row->state);
}

static void add_member(const struct ctl *ctl, cJSON *nodes, const struct weft_member_row *row)
{
    cJSON *entry = values_add_row(nodes);
    values_add_text(entry, "name", row->name);
    values_add_hex(entry, "instance", row->instance);
    values_add_decimal(entry, "incarnation", row->incarnation);
    cJSON_AddStringToObject(entry, "state", state_shown(ctl, row));
    values_add_text(entry, "zone", row->zone);
    values_add_text(entry, "version", row->version);
    values_add_text(entry, "address", row->address);
    cJSON_AddNumberToObject(entry, "sessions", row->sessions);
    cJSON_AddNumberToObject(entry, "lag_ms", (double)row->lag_us / 1000);
    if (row->is_self || row->rtt_us == 0) /* not measured, or not yet */
        cJSON_AddNullToObject(entry, "rtt_us");
    else
        cJSON_AddNumberToObject(entry, "rtt_us", (double)row->rtt_us);
    cJSON_AddBoolToObject(entry, "self", row->is_self);
    cJSON_AddBoolToObject(entry, "link_failed", row->is_link_failed);
}

int cmd_node_ls(struct ctl *ctl)
{
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_result *result =
        weft_members_wait(ctl->client, ctl_flag(ctl, FLAG_ALL) != NULL, ctl->timeout_ms);
    if (result->error != WEFT_OK)
        return output_error_result(result);
    static const struct output_view view = {.list = "nodes", OUTPUT_COLUMNS(member_columns)};
    cJSON *document = cJSON_CreateObject();
    cJSON *nodes = cJSON_AddArrayToObject(document, "nodes");
    struct weft_rows rows = result->rows;
    struct weft_member_row row;
    while (weft_next_member(&rows, &row))
        add_member(ctl, nodes, &row);
    return output_finish(&ctl->output, document, &view);
}

/* ---- node stats ---- */

static void add_counters(cJSON *entry, struct weft_rows rows)
{
    cJSON *counters = cJSON_AddObjectToObject(entry, "counters");
    struct weft_counter_row row;
    while (weft_next_counter(&rows, &row)) {
        char name[128];
        (void)snprintf(name, sizeof name, "%.*s", (int)row.name.bytes, row.name.data);
        cJSON_AddNumberToObject(counters, name, (double)row.value);
    }
}

static const cJSON *counter_of(const cJSON *node, const char *name)
{
    return cJSON_GetObjectItemCaseSensitive(cJSON_GetObjectItemCaseSensitive(node, "counters"),
                                            name);
}

/* Returns whether a node before this one has the counter: nodes of other versions have others. */
static bool has_row(const cJSON *nodes, const cJSON *node, const char *name)
{
    const cJSON *earlier = nodes->child;
    while (earlier != node && counter_of(earlier, name) == NULL)
        earlier = earlier->next;
    return earlier != node;
}

/* Adds a table's row: the counter's value on each node that has it. */
static void add_row(cJSON *rows, const cJSON *nodes, const char *counter, bool with_zeros)
{
    cJSON *row = cJSON_CreateObject();
    bool is_shown = with_zeros;
    cJSON_AddStringToObject(row, "counter", counter);
    for (const cJSON *node = nodes->child; node != NULL; node = node->next) {
        const char *name = cJSON_GetObjectItemCaseSensitive(node, "node")->valuestring;
        const cJSON *value = counter_of(node, counter);
        if (value != NULL)
            cJSON_AddNumberToObject(row, name, value->valuedouble);
        is_shown = is_shown || (value != NULL && value->valuedouble > 0);
    }
    if (is_shown)
        cJSON_AddItemToArray(rows, row);
    else
        cJSON_Delete(row);
}

/* Makes a table's rows: one for each counter, with a column for each node. */
static cJSON *rows_by_counter(const cJSON *nodes, bool with_zeros)
{
    cJSON *rows = cJSON_CreateArray();
    for (const cJSON *node = nodes->child; node != NULL; node = node->next) {
        const cJSON *counters = cJSON_GetObjectItemCaseSensitive(node, "counters");
        for (const cJSON *counter = counters == NULL ? NULL : counters->child; counter != NULL;
             counter = counter->next) {
            if (!has_row(nodes, node, counter->string))
                add_row(rows, nodes, counter->string, with_zeros);
        }
    }
    return rows;
}

/* Makes the columns for rows_by_counter, for as many nodes as there is room. */
static size_t columns_by_node(const cJSON *nodes, struct output_column *columns)
{
    size_t count = 0;
    columns[count++] = (struct output_column){"counter", "COUNTER", NULL, OUTPUT_TEXT, false};
    for (const cJSON *node = nodes->child; node != NULL && count < OUTPUT_COLUMNS_MAX;
         node = node->next) {
        const char *name = cJSON_GetObjectItemCaseSensitive(node, "node")->valuestring;
        columns[count++] = (struct output_column){name, name, NULL, OUTPUT_NUMBER, false};
    }
    return count;
}

int cmd_node_report_unknown(const char *name, const char *which)
{
    (void)output_error_report("INVALID_ARGUMENT", "no member %.64s is %s", name, which);
    return EXIT_NOTHING;
}

int cmd_node_stats(struct ctl *ctl)
{
    const char *name = ctl->words_count > 0 ? ctl->words[0] : NULL;
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_result *result = weft_counters_wait(ctl->client, name, ctl->timeout_ms);
    if (result->error == WEFT_INVALID_ARGUMENT && name != NULL)
        return cmd_node_report_unknown(name, "alive; `weftctl node ls` lists them");
    if (result->error != WEFT_OK)
        return output_error_result(result);
    cJSON *document = cJSON_CreateObject();
    cJSON *nodes = cJSON_CreateArray();
    struct weft_node_answer answer = {0};
    while (coverage_next(result, &answer)) {
        cJSON *entry = coverage_add_node(nodes, &answer);
        if (answer.error == WEFT_OK)
            add_counters(entry, answer.rows);
    }
    coverage_add(document, result, nodes);
    struct output_column columns[OUTPUT_COLUMNS_MAX];
    size_t columns_count = columns_by_node(nodes, columns);
    if (!output_is_json(&ctl->output) && columns_count <= (size_t)cJSON_GetArraySize(nodes))
        output_error_note("LIMIT_REACHED", "only %zu of %d nodes have a column; -o json shows all",
                          columns_count - 1, cJSON_GetArraySize(nodes));
    bool with_zeros = name != NULL || ctl->output.format != OUTPUT_TABLE;
    cJSON *rows = rows_by_counter(nodes, with_zeros);
    const struct output_view view = {
        .list = "nodes", .rows = rows, .columns = columns, .columns_count = columns_count};
    bool is_written = output_write(&ctl->output, document, &view);
    cJSON_Delete(rows);
    cJSON_Delete(document);
    return is_written ? coverage_check(result) : output_error_report("INTERNAL", "out of memory");
}

static const struct output_column columns[] = {
    {"key", "KEY", NULL, OUTPUT_TEXT, false},
    {"value", "VALUE", NULL, OUTPUT_TEXT, false},
    {"from", "FROM", NULL, OUTPUT_TEXT, false},
};

/* Reports an error of the connected node, or of the node that it forwarded to. */
static int report_node_error(enum weft_error error, struct weft_text text, const char *name)
{
    if (error == WEFT_VERSION_MISMATCH)
        return output_error_report(
            "VERSION_MISMATCH",
            "%.128s runs an earlier version of weftd, which does not report its settings; on its "
            "machine, `weftd --print-config` shows them when given the same file and flags",
            name);
    return output_error_weft(error, text, 0, 0);
}

static int show_config(struct ctl *ctl, const char *name, struct weft_rows rows)
{
    struct weft_setting_row row;
    cJSON *document = cJSON_CreateObject();
    values_add_text(document, "node", values_text(name));
    cJSON *settings = cJSON_AddArrayToObject(document, "settings");
    while (weft_next_setting(&rows, &row)) {
        cJSON *entry = values_add_row(settings);
        values_add_text(entry, "key", row.name);
        values_add_text(entry, "value", row.value);
        values_add_text(entry, "from", row.from);
    }
    const struct output_view view = {.list = "settings", OUTPUT_COLUMNS(columns)};
    return output_finish(&ctl->output, document, &view);
}

int cmd_node_config(struct ctl *ctl)
{
    const char *name = ctl->words[0];
    struct weft_node_answer answer;
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_result *result = weft_settings_wait(ctl->client, name, ctl->timeout_ms);
    if (result->error == WEFT_INVALID_ARGUMENT)
        return cmd_node_report_unknown(name, "alive; `weftctl node ls` lists them");
    if (result->error != WEFT_OK)
        return report_node_error(result->error, result->text, weft_node(ctl->client));
    struct weft_rows nodes = result->nodes;
    if (!weft_next_node(&nodes, &answer))
        return output_error_report("INTERNAL", "the node's response is malformed");
    if (answer.error != WEFT_OK)
        return report_node_error(answer.error, answer.text, name);
    return show_config(ctl, name, answer.rows);
}

static const struct output_column why_columns[] = {
    {"time", "TIME", NULL, OUTPUT_TEXT, false},
    {"event", "EVENT", NULL, OUTPUT_TEXT, false},
    {"by", "BY", NULL, OUTPUT_TEXT, false},
    {"helpers", "HELPERS", NULL, OUTPUT_TEXT, false},
    {"rtt_us", "RTT", NULL, OUTPUT_US, false},
    {"confirmations", "CONFIRMATIONS", NULL, OUTPUT_NUMBER, false},
    {"incarnation", "INCARNATION", NULL, OUTPUT_NUMBER, true},
};

/* Splits names at their commas into a JSON array. */
static void add_helpers(cJSON *entry, struct weft_text names)
{
    cJSON *helpers = cJSON_AddArrayToObject(entry, "helpers");
    while (names.bytes > 0) {
        const char *comma = memchr(names.data, ',', names.bytes);
        size_t bytes = comma == NULL ? names.bytes : (size_t)(comma - names.data);
        char name[160];
        (void)snprintf(name, sizeof name, "%.*s", (int)bytes, names.data);
        cJSON_AddItemToArray(helpers, cJSON_CreateString(name));
        size_t used = bytes + (comma != NULL);
        names.data += used;
        names.bytes -= used;
    }
}

/* rtt_us: NULL where there was no answer. */
static void add_rtt(cJSON *entry, uint32_t rtt_us)
{
    if (rtt_us == 0)
        cJSON_AddNullToObject(entry, "rtt_us");
    else
        cJSON_AddNumberToObject(entry, "rtt_us", rtt_us);
}

static void add_verdict(cJSON *verdicts, const struct weft_verdict_row *row)
{
    cJSON *entry = values_add_row(verdicts);
    cJSON_AddNumberToObject(entry, "at_ms", (double)row->at_ms);
    values_add_text(entry, "by", row->by);
    values_add_text(entry, "event", row->event);
    add_helpers(entry, row->helpers);
    add_rtt(entry, row->rtt_us);
    cJSON_AddNumberToObject(entry, "confirmations", row->confirmations);
    values_add_decimal(entry, "incarnation", row->incarnation);
}

/* Makes a table's rows: with the time of day, and the helpers in one cell. */
static void add_shown(cJSON *shown, const struct weft_verdict_row *row)
{
    cJSON *entry = values_add_row(shown);
    values_add_time(entry, "time", row->at_ms);
    values_add_text(entry, "event", row->event);
    values_add_text(entry, "by", row->by);
    values_add_text(entry, "helpers", row->helpers);
    add_rtt(entry, row->rtt_us);
    cJSON_AddNumberToObject(entry, "confirmations", row->confirmations);
    values_add_decimal(entry, "incarnation", row->incarnation);
}

int cmd_node_why(struct ctl *ctl)
{
    const char *name = ctl->words[0];
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_result *result = weft_verdicts_wait(ctl->client, name, ctl->timeout_ms);
    if (result->error == WEFT_INVALID_ARGUMENT)
        return cmd_node_report_unknown(name, "known; `weftctl node ls --all` lists them");
    if (result->error != WEFT_OK)
        return output_error_result(result);
    cJSON *document = cJSON_CreateObject();
    cJSON *shown = cJSON_CreateArray();
    values_add_text(document, "node", values_text(name));
    cJSON_AddStringToObject(document, "state", cmd_node_state_name(result->member_state));
    cJSON *verdicts = cJSON_AddArrayToObject(document, "verdicts");
    struct weft_rows rows = result->rows;
    struct weft_verdict_row row;
    while (weft_next_verdict(&rows, &row)) {
        add_verdict(verdicts, &row);
        add_shown(shown, &row);
    }
    char footer[192];
    (void)snprintf(footer, sizeof footer, "%s is %s, as %s sees it", name,
                   cmd_node_state_name(result->member_state), weft_node(ctl->client));
    const struct output_view view = {
        .list = "verdicts", .rows = shown, OUTPUT_COLUMNS(why_columns), .footer = footer};
    bool is_written = output_write(&ctl->output, document, &view);
    cJSON_Delete(shown);
    cJSON_Delete(document);
    return is_written ? EXIT_COMPLETE : output_error_report("INTERNAL", "out of memory");
}

enum {
    PAUSE_MS = 20,         /* between two polls; too short to notice */
    STRICT_PAUSE_MS = 250, /* conditions last for seconds, and make the responses longer */
    FULL_PERCENT = 80,     /* from here on a note appears, early enough to raise the limit */
    /* The normal replication backlog while sessions change: a constant plus a fraction of all
     * sessions. */
    BACKLOG_BASE = 100,
    BACKLOG_DIVISOR = 50,
    CLOCK_SKEW_MS = 30000, /* then times in the logs mislead */
    SETTLE_MS = 1000, /* of `cluster status`; many times what a change takes to reach all nodes */
    /* The minimum timeout of each probe of `check cluster`, however late it starts. With less, a
     * briefly busy node would be reported as lost at the end of the wait. */
    PROBE_TIMEOUT_MIN_MS = 2000,
};

struct cluster_view cmd_node_cluster_view(const struct weft_result *result)
{
    struct cluster_view view = {.is_agreed = result->is_complete};
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    struct weft_status_row row, first = {0};
    while (weft_next_node(&nodes, &answer)) {
        view.nodes++;
        if (answer.error != WEFT_OK || !weft_next_status(&answer.rows, &row)) {
            view.is_agreed = false;
            continue;
        }
        if (view.answered++ == 0)
            first = row;
        view.ready += row.is_ready;
        view.topics_differ = view.topics_differ || row.topics_hash != first.topics_hash;
        if (row.members > view.members)
            view.members = row.members;
        view.is_agreed = view.is_agreed && row.members_hash == first.members_hash &&
                         row.directory_hash == first.directory_hash &&
                         row.topics_hash == first.topics_hash;
    }
    view.is_agreed = view.is_agreed && view.nodes > 0;
    return view;
}

static void pause_between_probes(const struct ctl *ctl)
{
    uint64_t now_ms = ctl_now_ms();
    uint64_t pause_ms = ctl_flag(ctl, FLAG_STRICT) != NULL ? STRICT_PAUSE_MS : PAUSE_MS;
    for (uint64_t next_ms = now_ms + pause_ms; now_ms < next_ms; now_ms = ctl_now_ms())
        (void)weft_run(ctl->client, (int)(next_ms - now_ms));
}

/* ---- cluster status ---- */

static const struct output_column status_columns[] = {
    {"node", "NODE", NULL, OUTPUT_TEXT, false},
    {"ready", "READY", NULL, OUTPUT_YES, false},
    {"sessions", "SESSIONS", NULL, OUTPUT_NUMBER, false},
    {"directory_sessions", "KNOWN", NULL, OUTPUT_NUMBER, true},
    {"lag_entries", "LAG", NULL, OUTPUT_NUMBER, false},
    {"members_hash", "MEMBERS", NULL, OUTPUT_TEXT, false},
    {"directory_hash", "DIRECTORY", NULL, OUTPUT_TEXT, false},
    {"topics_hash", "TOPICS", NULL, OUTPUT_TEXT, true},
    {"error", "ERROR", NULL, OUTPUT_TEXT, true},
    {"topics_full_percent", "FULL%", NULL, OUTPUT_NUMBER, true},
    {"config", "CONFIG", NULL, OUTPUT_TEXT, false},
};

/* CSV has only the columns of release 0.1.0, because scripts count them. */
enum { STATUS_CSV_COLUMNS = 9 };

static void add_status(cJSON *entry, const struct weft_status_row *row)
{
    cJSON_AddBoolToObject(entry, "ready", row->is_ready);
    cJSON_AddNumberToObject(entry, "sessions", row->sessions_here);
    cJSON_AddNumberToObject(entry, "directory_sessions", row->sessions);
    cJSON_AddNumberToObject(entry, "directory_handlers", row->handlers);
    cJSON_AddNumberToObject(entry, "topics", row->topics);
    cJSON_AddNumberToObject(entry, "topics_full_percent", row->topics_full);
    cJSON_AddNumberToObject(entry, "lag_entries", (double)row->behind);
    values_add_hex(entry, "members_hash", row->members_hash);
    values_add_hex(entry, "directory_hash", row->directory_hash);
    values_add_hex(entry, "topics_hash", row->topics_hash);
}

static bool has_conflict(const struct status_row *row)
{
    return shared_versions_count(row->shared_versions) > 1;
}

/* Adds the active version of the shared configuration. */
static void add_config(cJSON *entry, const struct status_row *row)
{
    char printed[SHARED_VERSION_PRINTED_BYTES];
    if (row->shared_is_refused || has_conflict(row))
        cJSON_AddStringToObject(entry, "config", row->shared_is_refused ? "refused" : "conflict");
    else if (row->shared_versions.bytes == 0)
        cJSON_AddNullToObject(entry, "config");
    else
        cJSON_AddStringToObject(
            entry, "config",
            shared_versions_print(shared_versions_at(row->shared_versions, 0), printed));
}

/* Returns the clock skew between nodes, in seconds. They respond to the same query, so a difference
 * up to its timeout is normal. */
static uint64_t clock_skew_s(const struct weft_result *result, uint32_t timeout_ms)
{
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    uint64_t min = UINT64_MAX, max = 0;
    while (weft_next_node(&nodes, &answer)) {
        uint64_t wall_ms = answer.error == WEFT_OK ? coverage_status(answer.rows).wall_ms : 0;
        min = wall_ms != 0 && wall_ms < min ? wall_ms : min;
        max = wall_ms > max ? wall_ms : max;
    }
    uint64_t apart_ms = max > min ? max - min : 0;
    return apart_ms > CLOCK_SKEW_MS + timeout_ms ? apart_ms / 1000 : 0;
}

/* Appends a note if named sessions would be lost with the next node failure, although the cluster
 * could replicate them, and one if messages wait for unreachable ones. Returns whether it did. */
static bool append_named_note(const struct weft_result *result, char *text, size_t bytes)
{
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    uint64_t due = 0, hints = 0;
    size_t used = strlen(text);
    while (weft_next_node(&nodes, &answer)) {
        due += answer.error == WEFT_OK ? coverage_status(answer.rows).named_due : 0;
        hints += answer.error == WEFT_OK ? coverage_status(answer.rows).hints : 0;
    }
    if (due > 0)
        (void)snprintf(text + used, bytes - used, "; %llu named sessions unreplicated",
                       (unsigned long long)due);
    used = strlen(text);
    if (hints > 0)
        (void)snprintf(text + used, bytes - used, "; %llu hints for unreachable sessions",
                       (unsigned long long)hints);
    return due > 0 || hints > 0;
}

/* Appends the nodes that report a failed link, which the connected node cannot see if it reaches
 * both ends. Returns whether there are any. */
static bool append_link_note(const struct weft_result *result, char *text, size_t bytes)
{
    struct weft_node_answer answer = {0};
    bool has_failed = false;
    while (coverage_next(result, &answer)) {
        if (answer.error != WEFT_OK || coverage_status(answer.rows).links_failed == 0)
            continue;
        size_t used = strlen(text);
        (void)snprintf(text + used, bytes - used, "%s%.*s",
                       has_failed ? ", " : "; failed links on ", (int)answer.node.bytes,
                       answer.node.data);
        has_failed = true;
    }
    return has_failed;
}

/* Writes notes about the replication backlog, and about nodes whose permissions differ from the
 * first node's: a session that fails over to them would get other permissions. */
static void failover_note(const struct weft_result *result, char *text, size_t bytes)
{
    struct weft_node_answer answer = {0};
    struct weft_text other = {0};
    uint64_t hash = 0, due = 0;
    unsigned others = 0;
    size_t used = 0;
    bool is_split = false;
    while (coverage_next(result, &answer)) {
        struct status_row row =
            answer.error == WEFT_OK ? coverage_status(answer.rows) : (struct status_row){0};
        due += row.copies_due;
        is_split = is_split || has_conflict(&row);
        hash = hash == 0 ? row.rights_hash : hash;
        if (row.rights_hash != 0 && row.rights_hash != hash && others++ == 0)
            other = answer.node;
    }
    if (due > 0)
        used =
            (size_t)snprintf(text, bytes, "; %llu copies of sessions due", (unsigned long long)due);
    if (is_split)
        used += (size_t)snprintf(text + used, bytes - used,
                                 "; two versions of CONFIG: pull, decide, push (config pull)");
    if (others > 0)
        (void)snprintf(text + used, bytes - used, "; other permissions: %.*s%s",
                       other.bytes < 64 ? (int)other.bytes : 64, other.data,
                       others > 1 ? " and more" : "");
}

/* Writes a note about nodes with another rooms.everyone than the first one that has it: their users
 * are missing in that room. */
static void everyone_note(const struct weft_result *result, char *text, size_t bytes)
{
    struct weft_node_answer answer = {0};
    struct span room = {0};
    size_t used = 0;
    while (room.bytes == 0 && coverage_next(result, &answer))
        room = answer.error == WEFT_OK ? coverage_status(answer.rows).everyone : room;
    for (answer = (struct weft_node_answer){0}; used < bytes && coverage_next(result, &answer);) {
        if (answer.error == WEFT_OK && !span_equal(coverage_status(answer.rows).everyone, room))
            used += (size_t)snprintf(text + used, bytes - used, "%s%.*s",
                                     used == 0 ? "; other rooms.everyone: " : ", ",
                                     (int)answer.node.bytes, answer.node.data);
    }
}

/* Builds the document. The totals come from the connected node's directory. */
static cJSON *status_document(const struct weft_result *result, const struct ctl *ctl,
                              uint32_t dead, struct weft_status_row *local)
{
    cJSON *document = cJSON_CreateObject();
    cJSON *entries = cJSON_CreateArray();
    struct weft_node_answer answer = {0};
    struct weft_status_row row;
    struct weft_text own = values_text(weft_node(ctl->client));
    while (coverage_next(result, &answer)) {
        cJSON *entry = coverage_add_node(entries, &answer);
        struct status_row more = coverage_status(answer.rows);
        if (answer.error != WEFT_OK || !weft_next_status(&answer.rows, &row))
            continue;
        add_status(entry, &row);
        cJSON_AddNumberToObject(entry, "copies_due", more.copies_due);
        cJSON_AddNumberToObject(entry, "named_due", more.named_due);
        values_add_hex(entry, "permissions_hash", more.rights_hash);
        add_config(entry, &more);
        if (answer.node.bytes == own.bytes && memcmp(answer.node.data, own.data, own.bytes) == 0)
            *local = row;
    }
    struct cluster_view view = cmd_node_cluster_view(result);
    values_add_text(document, "cluster", values_text(ctl->mesh));
    cJSON_AddNumberToObject(document, "members", local->members);
    cJSON_AddNumberToObject(document, "dead", dead);
    cJSON_AddNumberToObject(document, "sessions", local->sessions);
    cJSON_AddNumberToObject(document, "handlers", local->handlers);
    cJSON_AddNumberToObject(document, "topics", local->topics);
    cJSON_AddBoolToObject(document, "converged", view.is_agreed && view.ready == view.nodes);
    coverage_add(document, result, entries);
    return document;
}

/* Reports what is missing of --expect. Returns the exit code. */
static int check_expected(const struct cluster_view *view, uint64_t expected)
{
    if (view->ready == expected && view->nodes == expected && view->is_agreed)
        return EXIT_COMPLETE;
    output_error_note("NOT_READY", "%llu nodes expected: %u of %u ready, hashes %s",
                      (unsigned long long)expected, view->ready, view->nodes,
                      view->is_agreed ? "equal" : "differ");
    return EXIT_ERROR;
}

/* Queries all nodes. If only their hashes differ, retries for up to SETTLE_MS, because changes (at
 * least this session's) are still replicating. */
static const struct weft_result *query_status(const struct ctl *ctl)
{
    uint64_t end_ms = ctl_now_ms() + SETTLE_MS;
    for (;;) {
        const struct weft_result *result = weft_status_wait(ctl->client, ctl->timeout_ms);
        if (result->error != WEFT_OK || !result->is_complete)
            return result;
        struct cluster_view view = cmd_node_cluster_view(result);
        if (view.is_agreed || view.ready < view.nodes || ctl_now_ms() >= end_ms)
            return result;
        pause_between_probes(ctl);
    }
}

int cmd_node_cluster_status(struct ctl *ctl)
{
    uint64_t expected = 0;
    if (!ctl_count(ctl, FLAG_EXPECT, "--expect", 1, 10000, 0, &expected))
        return EXIT_USAGE;
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    uint32_t dead = coverage_count_dead(ctl); /* first, because it makes the last result invalid */
    const struct weft_result *result = query_status(ctl);
    if (result->error != WEFT_OK)
        return output_error_result(result);
    struct weft_status_row local = {0};
    cJSON *document = status_document(result, ctl, dead, &local);
    struct cluster_view view = cmd_node_cluster_view(result);
    char lost[64] = "", full[80] = "", clocks[64] = "", moving[272] = "", rooms[160] = "";
    char footer[900];
    uint64_t apart_s = clock_skew_s(result, ctl->timeout_ms);
    if (apart_s > 0)
        (void)snprintf(clocks, sizeof clocks, "; clocks of nodes are %llu s apart (NTP)",
                       (unsigned long long)apart_s);
    failover_note(result, moving, sizeof moving);
    (void)append_named_note(result, moving, sizeof moving);
    (void)append_link_note(result, moving, sizeof moving);
    everyone_note(result, rooms, sizeof rooms);
    if (dead > 0)
        (void)snprintf(lost, sizeof lost, "; %u more held dead (node ls --all)", dead);
    if (local.topics_full >= FULL_PERCENT)
        (void)snprintf(full, sizeof full, "; room for topics is %u%% full (memory.topics)",
                       local.topics_full);
    (void)snprintf(footer, sizeof footer,
                   "%s: %u members, %u sessions, %u handlers, %u topics, nodes %u/%u%s%s%s%s%s%s",
                   view.is_agreed && view.ready == view.nodes ? "converged" : "NOT CONVERGED",
                   local.members, local.sessions, local.handlers, local.topics,
                   result->nodes_answered, result->nodes_asked, lost, full, clocks, moving, rooms,
                   view.topics_differ ? "; topics differ (-o wide): writes are in transit, or the "
                                        "logs have value-withheld"
                                      : "");
    const struct output_view shown = {.list = "nodes",
                                      .columns = status_columns,
                                      .columns_count =
                                          ctl->output.format == OUTPUT_CSV
                                              ? STATUS_CSV_COLUMNS
                                              : sizeof status_columns / sizeof status_columns[0],
                                      .footer = footer};
    code = output_finish(&ctl->output, document, &shown);
    check_notes_print_spread(result);
    if (code == EXIT_COMPLETE)
        code = coverage_check(result);
    if (code == EXIT_COMPLETE && expected > 0)
        code = check_expected(&view, expected);
    return code;
}

/* ---- check cluster ---- */

enum verdict { VERDICT_OK, VERDICT_WARNING, VERDICT_CRITICAL, VERDICT_UNKNOWN };

static int print_verdict(const struct ctl *ctl, enum verdict verdict, const char *text)
{
    static const char *const names[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};
    if (!output_is_json(&ctl->output)) {
        printf("%s: ", names[verdict]);
        values_show(stdout, text);
        (void)putchar('\n');
        return (int)verdict;
    }
    static const struct output_view view = {0};
    cJSON *document = cJSON_CreateObject();
    cJSON_AddStringToObject(document, "status", names[verdict]);
    values_add_text(document, "text", values_text(text));
    (void)output_write(&ctl->output, document, &view);
    cJSON_Delete(document);
    return (int)verdict;
}

/* Returns the backlog of session replicas if it exceeds a few milliseconds of changes, else 0. A
 * member has then joined or left, and sessions would be lost with the next node failure. */
static uint64_t replica_backlog(const struct weft_result *result)
{
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    struct weft_status_row row;
    uint64_t due = 0, sessions = 0;
    while (weft_next_node(&nodes, &answer)) {
        due += answer.error == WEFT_OK ? coverage_status(answer.rows).copies_due : 0;
        if (answer.error == WEFT_OK && weft_next_status(&answer.rows, &row))
            sessions += row.sessions_here;
    }
    return due > BACKLOG_BASE + sessions / BACKLOG_DIVISOR ? due : 0;
}

/* Describes what is wrong with the shared configuration, or returns NULL. */
static const char *config_error(const struct weft_result *result)
{
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    const char *error_text = NULL;
    while (weft_next_node(&nodes, &answer)) {
        struct status_row row =
            answer.error == WEFT_OK ? coverage_status(answer.rows) : (struct status_row){0};
        if (has_conflict(&row))
            return "two versions of the shared configuration conflict: pull, decide, push";
        if (row.shared_is_refused)
            error_text = "a node refuses the shared configuration: see its log";
    }
    return error_text;
}

/* An error in the check's own login or permissions is no evidence about the cluster. */
static enum verdict verdict_of_error(enum weft_error error)
{
    return error == WEFT_ACCESS_DENIED ? VERDICT_UNKNOWN : VERDICT_CRITICAL;
}

/* Names the members that have answered, but are not ready. */
static void append_unready_note(const struct weft_result *result, char *text, size_t bytes)
{
    struct weft_node_answer answer = {0};
    struct weft_status_row row;
    const char *separator = "; not ready: ";
    while (coverage_next(result, &answer)) {
        if (answer.error != WEFT_OK || !weft_next_status(&answer.rows, &row) || row.is_ready)
            continue;
        size_t used = strlen(text);
        (void)snprintf(text + used, bytes - used, "%s%.*s", separator, (int)answer.node.bytes,
                       answer.node.data);
        separator = ", ";
    }
}

/* Evaluates the nodes' status without their conditions, and describes the result in *text. */
static enum verdict evaluate_status(const struct weft_result *result, uint32_t expected, char *text,
                                    size_t text_bytes)
{
    struct cluster_view view = cmd_node_cluster_view(result);
    bool are_all_ready = view.ready == view.nodes;
    if (view.ready >= expected && are_all_ready)
        (void)snprintf(text, text_bytes, "%u nodes ready%s, hashes %s", view.ready,
                       view.ready == expected ? "" : " (more than expected)",
                       view.is_agreed ? "equal" : "differ");
    else
        (void)snprintf(text, text_bytes, "%u of %u nodes ready; %u answered of %u members",
                       view.ready, expected, view.answered, view.nodes);
    bool has_failed_link = append_link_note(result, text, text_bytes);
    append_unready_note(result, text, text_bytes);
    if (view.ready < expected || !are_all_ready || has_failed_link)
        return VERDICT_CRITICAL;
    uint64_t due = replica_backlog(result);
    size_t used = strlen(text);
    if (due > 0)
        used += (size_t)snprintf(text + used, text_bytes - used, "; %llu copies of sessions due",
                                 (unsigned long long)due);
    const char *error_text = config_error(result);
    if (error_text != NULL)
        (void)snprintf(text + used, text_bytes - used, "; %s", error_text);
    bool has_named_due = append_named_note(result, text, text_bytes);
    if (due > 0 || error_text != NULL || has_named_due)
        return VERDICT_WARNING;
    return view.ready != expected || !view.is_agreed ? VERDICT_WARNING : VERDICT_OK;
}

/* Probes the cluster once, and describes the result in *text. Sets *status if there is one, which
 * is valid until the client's next call. */
static enum verdict probe_cluster(struct ctl *ctl, uint32_t expected, char *text, size_t text_bytes,
                                  const struct weft_result **status)
{
    const struct weft_result *result = weft_status_wait(ctl->client, ctl->timeout_ms);
    if (result->error != WEFT_OK) {
        (void)snprintf(text, text_bytes, "%s: %.*s", weft_error_name(result->error),
                       (int)result->text.bytes, result->text.data);
        return verdict_of_error(result->error);
    }
    *status = result;
    enum verdict verdict = evaluate_status(result, expected, text, text_bytes);
    bool fails_strict = ctl_flag(ctl, FLAG_STRICT) != NULL &&
                        check_notes_append_conditions(result, text, text_bytes);
    return fails_strict && verdict == VERDICT_OK ? VERDICT_WARNING : verdict;
}

/* Returns whether a single node was requested but refused the session. The library then moved to
 * another node, whose status is no evidence about the first. */
static bool is_elsewhere(const struct ctl *ctl)
{
    return strchr(ctl->servers, ',') == NULL && ctl->servers_failed > 0;
}

/* Probes the cluster, unless the requested node itself is not ready. */
static enum verdict check_cluster(struct ctl *ctl, uint32_t expected, char *text, size_t text_bytes,
                                  const struct weft_result **status)
{
    if (!is_elsewhere(ctl))
        return probe_cluster(ctl, expected, text, text_bytes, status);
    (void)snprintf(text, text_bytes, "the node at %s is not ready; the node %s is", ctl->servers,
                   weft_node(ctl->client));
    return VERDICT_CRITICAL;
}

/* Adds the storage findings, if requested. Waiting would not help, so they are queried once. */
static enum verdict add_storage(struct ctl *ctl, uint32_t expected, enum verdict verdict,
                                char *text, size_t text_bytes)
{
    if (ctl_flag(ctl, FLAG_STORAGE) == NULL || verdict == VERDICT_UNKNOWN)
        return verdict;
    const struct weft_result *result = weft_counters_wait(ctl->client, NULL, ctl->timeout_ms);
    enum verdict found = VERDICT_CRITICAL;
    size_t used = strlen(text);
    if (result->error == WEFT_OK)
        found = (enum verdict)storage_check(result, expected, text, text_bytes);
    else
        (void)snprintf(text + used, text_bytes - used, "; storage: %s",
                       weft_error_name(result->error));
    return found > verdict ? found : verdict;
}

int cmd_node_cluster_check_abort(const struct ctl *ctl)
{
    if (output_is_json(&ctl->output)) /* the problem is on stdout already */
        return VERDICT_UNKNOWN;
    return print_verdict(ctl, VERDICT_UNKNOWN, output_error_last());
}

/* Reports why ctl_connect failed. timeout_text: the message if no node responded. */
static int report_no_session(const struct ctl *ctl, const char *timeout_text)
{
    if (ctl->client == NULL) /* options such as a key file can't be used */
        return print_verdict(ctl, VERDICT_UNKNOWN, output_error_last());
    if (ctl->refusal != WEFT_OK)
        return print_verdict(ctl, verdict_of_error(ctl->refusal), output_error_last());
    return print_verdict(ctl, VERDICT_CRITICAL, timeout_text);
}

int cmd_node_cluster_check(struct ctl *ctl)
{
    uint64_t expected = 0;
    if (!ctl_count(ctl, FLAG_NODES, "--nodes", 1, 10000, 0, &expected))
        return VERDICT_UNKNOWN;
    if (expected == 0) {
        (void)output_error_usage("check cluster needs --nodes N");
        return VERDICT_UNKNOWN;
    }
    uint64_t end_ms = ctl_now_ms() + ctl->timeout_ms;
    uint32_t least_ms =
        ctl->timeout_ms < PROBE_TIMEOUT_MIN_MS ? ctl->timeout_ms : PROBE_TIMEOUT_MIN_MS;
    char text[512] = "no node answers";
    ctl->keeps_dialing = true;
    output_error_use_json(false); /* the verdict is the only output */
    for (;;) {
        if (ctl_connect(ctl) != EXIT_COMPLETE)
            return report_no_session(ctl, text);
        /* A probe can be lost while a link is rebuilt, so it leaves time for another. */
        uint32_t whole_ms = ctl->timeout_ms;
        ctl->timeout_ms = whole_ms / 2 < least_ms ? least_ms : whole_ms / 2;
        const struct weft_result *status = NULL;
        enum verdict verdict = check_cluster(ctl, (uint32_t)expected, text, sizeof text, &status);
        ctl->timeout_ms = whole_ms;
        uint64_t now_ms = ctl_now_ms();
        if (verdict == VERDICT_OK || now_ms >= end_ms) {
            if (status != NULL)
                (void)coverage_check(status); /* names the members that did not answer */
            if (status != NULL &&
                check_notes_print(ctl, status, verdict == VERDICT_OK, text, sizeof text))
                verdict = VERDICT_WARNING;
            verdict = add_storage(ctl, (uint32_t)expected, verdict, text, sizeof text);
            return print_verdict(ctl, verdict, text);
        }
        uint32_t left_ms = (uint32_t)(end_ms - now_ms);
        ctl->timeout_ms = left_ms < least_ms ? least_ms : left_ms;
        pause_between_probes(ctl);
        if (is_elsewhere(ctl))
            weft_destroy(&ctl->client); /* so that the next probe uses the same node */
    }
}
