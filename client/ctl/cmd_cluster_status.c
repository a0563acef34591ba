/* cmd_cluster_status.c - implements `weftctl cluster status`. */
#include "client/ctl/cmd_cluster_status.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <string.h>

#include "client/ctl/check_notes.h"
#include "client/ctl/cluster_view.h"
#include "client/ctl/coverage.h"
#include "client/ctl/values.h"
#include "client/weft_nodes.h"
#include "mesh/shared_config/shared_text.h"
#include "mesh/shared_config/shared_versions.h"
#include "proto/command.h"

enum {
    FULL_PERCENT = 80,     /* from here on a note appears, early enough to raise the limit */
    CLOCK_SKEW_MS = 30000, /* then times in the logs mislead */
    SETTLE_MS = 1000,      /* many times what a change takes to reach all nodes */
};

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

/* CSV has only the first columns, and gains none, because scripts count them. */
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

/* Adds the active version of the shared configuration. */
static void add_config(cJSON *entry, const struct status_row *row)
{
    char printed[SHARED_VERSION_PRINTED_BYTES];
    if (row->shared_is_refused || cluster_view_has_conflict(row))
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
        is_split = is_split || cluster_view_has_conflict(&row);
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
    struct cluster_view view = cluster_view_of(result);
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
        struct cluster_view view = cluster_view_of(result);
        if (view.is_agreed || view.ready < view.nodes || ctl_now_ms() >= end_ms)
            return result;
        cluster_view_pause(ctl);
    }
}

int cmd_cluster_status(struct ctl *ctl)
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
    struct cluster_view view = cluster_view_of(result);
    char lost[64] = "", full[80] = "", clocks[64] = "", moving[272] = "", rooms[160] = "";
    char footer[900];
    uint64_t apart_s = clock_skew_s(result, ctl->timeout_ms);
    if (apart_s > 0)
        (void)snprintf(clocks, sizeof clocks, "; clocks of nodes are %llu s apart (NTP)",
                       (unsigned long long)apart_s);
    failover_note(result, moving, sizeof moving);
    (void)cluster_view_append_named_note(result, moving, sizeof moving);
    (void)cluster_view_append_link_note(result, moving, sizeof moving);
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
