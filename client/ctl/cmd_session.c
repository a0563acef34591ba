#include "client/ctl/cmd_session.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/ctl/coverage.h"
#include "client/ctl/ctl.h"
#include "client/ctl/session_stats.h"
#include "client/ctl/values.h"
#include "client/lib/wait.h"
#include "client/weft_control.h"
#include "client/weft_emit.h"
#include "client/weft_rooms.h"
#include "proto/command.h"

const char *cmd_session_state_name(enum weft_session_state state)
{
    switch (state) {
    case WEFT_SESSION_ACTIVE:
        return "active";
    case WEFT_SESSION_DISCONNECTED:
        return "disconnected";
    }
    return "unknown";
}

bool cmd_session_read_id(const char *text, struct weft_session_id *id)
{
    if (weft_session_id_parse(text, id) && (id->instance != 0 || id->serial != 0))
        return true;
    (void)output_error_usage(
        "'%s' is not a session id: two groups of 16 hexadecimal digits, such as "
        "6731a0c19e02b7d4-99c2f3a1b2c3d4e5; `weftctl session ls` shows them",
        text);
    return false;
}

void cmd_session_fill(cJSON *entry, const struct weft_session_row *row, struct weft_rows at)
{
    struct weft_inbox_row inbox;
    char id[WEFT_SESSION_ID_BYTES];
    cJSON_AddStringToObject(entry, "id", weft_session_id_format(row->id, id));
    cJSON_AddStringToObject(entry, "state", cmd_session_state_name(row->state));
    values_add_text(entry, "node", row->node);
    cJSON_AddBoolToObject(entry, "conflate", row->is_conflated);
    cJSON_AddNumberToObject(entry, "queue_messages", (double)row->queue_messages);
    cJSON_AddNumberToObject(entry, "queue_bytes", (double)row->queue_bytes);
    cJSON_AddNumberToObject(entry, "conflated_total", (double)row->conflated_total);
    cJSON_AddNumberToObject(entry, "lag_ms", row->lag_ms);
    cJSON_AddNumberToObject(entry, "epoch", row->epoch);
    cJSON_AddNumberToObject(entry, "copies", row->copies);
    if (row->peak_calls > 0) {
        cJSON_AddNumberToObject(entry, "peak_calls", row->peak_calls);
        cJSON_AddNumberToObject(entry, "peak_kib", row->peak_kib);
    }
    if (weft_next_inbox(&at, &inbox) && (inbox.messages > 0 || inbox.expiry_s > 0)) {
        cJSON_AddNumberToObject(entry, "inbox_messages", inbox.messages);
        cJSON_AddNumberToObject(entry, "inbox_bytes", (double)inbox.bytes);
        if (inbox.expiry_s > 0)
            cJSON_AddNumberToObject(entry, "expiry_ms", 1000.0 * inbox.expiry_s);
    }
    cJSON *properties = cJSON_AddObjectToObject(entry, "properties");
    struct weft_rows rows = row->properties;
    struct weft_property_row property;
    while (weft_next_property(&rows, &property)) {
        char key[129];
        (void)snprintf(key, sizeof key, "%.*s", (int)property.key.bytes, property.key.data);
        values_add_text(properties, key, property.value);
    }
}

/* ---- session get ---- */

enum { SELECTORS_LIMIT = 100 };

static void append_text(cJSON *list, struct weft_text text)
{
    char *copy = strndup(text.data, text.bytes);
    if (copy != NULL)
        cJSON_AddItemToArray(list, cJSON_CreateString(copy));
    free(copy);
}

/* Adds what the session subscribes to, and the rooms that it is in. */
static void fill_subscriptions(cJSON *entry, const struct weft_subscriptions_row *row)
{
    struct weft_rows selectors = row->selectors, rooms = row->rooms;
    struct weft_text selector;
    struct weft_room_row room;
    cJSON *list = cJSON_AddArrayToObject(entry, "subscriptions");
    while (weft_next_selector(&selectors, &selector))
        append_text(list, selector);
    cJSON_AddNumberToObject(entry, "subscriptions_total", row->selectors_total);
    list = cJSON_AddArrayToObject(entry, "rooms");
    while (weft_next_room(&rooms, &room))
        append_text(list, room.room);
}

/* Adds a row for each text among the cells. key: NULL: a cell has its own name */
static void add_rows(cJSON *rows, const cJSON *cells, const char *key)
{
    for (const cJSON *cell = cells == NULL ? NULL : cells->child; cell != NULL; cell = cell->next) {
        if (!cJSON_IsString(cell))
            continue;
        cJSON *row = values_add_row(rows);
        cJSON_AddStringToObject(row, "key", key == NULL ? cell->string : key);
        cJSON_AddStringToObject(row, "value", cell->valuestring);
    }
}

/* Makes a table's rows. */
static cJSON *rows_by_key(const cJSON *entry)
{
    cJSON *rows = cJSON_CreateArray();
    add_rows(rows, entry, NULL);
    add_rows(rows, cJSON_GetObjectItemCaseSensitive(entry, "properties"), NULL);
    add_rows(rows, cJSON_GetObjectItemCaseSensitive(entry, "subscriptions"), "subscription");
    add_rows(rows, cJSON_GetObjectItemCaseSensitive(entry, "rooms"), "room");
    return rows;
}

/* Writes the part of the footer about a session's inbox and expiry, if it has either. */
static void describe_inbox(struct weft_rows rows, enum weft_session_state state, char *text,
                           size_t bytes)
{
    struct weft_inbox_row inbox;
    if (!weft_next_inbox(&rows, &inbox) || (inbox.messages == 0 && inbox.expiry_s == 0))
        return;
    size_t used = (size_t)snprintf(text, bytes, "; inbox: %u messages, %llu bytes", inbox.messages,
                                   (unsigned long long)inbox.bytes);
    if (inbox.expiry_s > 0)
        (void)snprintf(text + used, bytes - used,
                       state == WEFT_SESSION_ACTIVE ? "; expires %u s after a disconnect"
                                                    : "; expires in %u s",
                       inbox.expiry_s);
}

int cmd_session_get(struct ctl *ctl)
{
    static const struct output_column columns[] = {{"key", "KEY", NULL, OUTPUT_TEXT, false},
                                                   {"value", "VALUE", NULL, OUTPUT_TEXT, false}};
    struct weft_session_id id;
    if (!cmd_session_read_id(ctl->words[0], &id))
        return EXIT_USAGE;
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const char *keys = ctl_flag(ctl, FLAG_KEYS);
    struct command command = {.verb = COMMAND_GET_PROPERTIES,
                              .session = {id.instance, id.serial},
                              .keys = span_text(keys),
                              .limit = keys == NULL ? SELECTORS_LIMIT : 0,
                              .with_details = keys == NULL};
    const struct weft_result *result = wait_command(ctl->client, &command, ctl->timeout_ms);
    if (result->error != WEFT_OK)
        return output_error_result(result);
    struct weft_rows rows = result->rows, again = result->rows;
    struct weft_session_row row;
    struct weft_subscriptions_row subscriptions;
    if (!weft_next_session(&rows, &row) || !weft_next_subscriptions(&again, &subscriptions))
        return output_error_report("INVALID_MESSAGE",
                                   "the node's response does not contain the session");
    cJSON *entry = cJSON_CreateObject();
    cmd_session_fill(entry, &row, result->rows);
    if (keys == NULL)
        fill_subscriptions(entry, &subscriptions);
    cJSON *shown = rows_by_key(entry);
    session_stats_fill(entry, result->rows);
    if (keys == NULL)
        session_stats_fill_details(entry, result->rows);
    if (keys == NULL && ctl->output.format != OUTPUT_CSV) /* scripts keep the rows that they know */
        session_stats_add_rows(shown, entry);
    char inbox[112] = "", footer[208];
    describe_inbox(result->rows, row.state, inbox, sizeof inbox);
    (void)snprintf(footer, sizeof footer, "moves between nodes: %u, copies on other nodes: %u%s",
                   row.epoch, row.copies, inbox);
    const struct output_view view = {
        .rows = shown, .columns = columns, .columns_count = 2, .footer = footer};
    bool is_written = output_write(&ctl->output, entry, &view);
    cJSON_Delete(shown);
    cJSON_Delete(entry);
    return is_written ? EXIT_COMPLETE : output_error_report("INTERNAL", "out of memory");
}

/* Session control: the subcommands differ only in their command, and share target selection and
 * output. With --filter no ID is accepted; without it the first argument must be an ID, so a
 * mistyped ID is never read as a filter. */

enum { CHANGES_MAX = 128 };

/* The command of a run. */
struct change {
    const char *command; /* its name in the document */
    bool has_filter, repeats;
    struct weft_session_id id;
    struct weft_matching matching;
    char **words; /* after the ID */
    size_t words_count;
    struct weft_property properties[CHANGES_MAX]; /* set */
    size_t properties_count;
    bool is_conflated;
    const char *reason, *add, *remove, *selector;
    bool shows_removed;
};

typedef const struct weft_result *change_fn(struct ctl *ctl, const struct change *change);

/* ---- target selection ---- */

/* Returns why the command cannot take --until-complete, or NULL. */
static const char *validate_repetition(const struct change *change)
{
    if (strcmp(change->command, "disconnect") == 0)
        return "is not for disconnect: each attempt would end the clients' new connections too";
    if (change->matching.expect_max > 0)
        return "excludes --expect-max: the attempts together could change more sessions";
    return change->has_filter ? NULL : "requires --filter";
}

static bool read_target(struct ctl *ctl, struct change *change)
{
    uint64_t max = 0;
    const char *filter = ctl_flag(ctl, FLAG_FILTER);
    bool is_limited = ctl_flag(ctl, FLAG_EXPECT_MAX) != NULL;
    bool is_dry = ctl_flag(ctl, FLAG_DRY_RUN) != NULL;
    if (!ctl_count(ctl, FLAG_EXPECT_MAX, "--expect-max", 1, UINT32_MAX, 0, &max))
        return false;
    change->words = ctl->words;
    change->words_count = ctl->words_count;
    change->has_filter = filter != NULL;
    change->matching =
        (struct weft_matching){.filter = filter, .dry_run = is_dry, .expect_max = (uint32_t)max};
    change->repeats = ctl_flag(ctl, FLAG_UNTIL_COMPLETE) != NULL;
    const char *invalid = change->repeats ? validate_repetition(change) : NULL;
    if (invalid != NULL) {
        (void)output_error_usage("--until-complete %s", invalid);
        return false;
    }
    if (change->has_filter)
        return true;
    if (is_dry || is_limited || ctl_flag(ctl, FLAG_YES) != NULL) {
        (void)output_error_usage("--dry-run, --expect-max and --yes require --filter");
        return false;
    }
    if (ctl->words_count == 0) {
        (void)output_error_usage("missing session: specify an ID, or --filter");
        return false;
    }
    change->words++;
    change->words_count--;
    return cmd_session_read_id(ctl->words[0], &change->id);
}

/* Words that only some subcommands take: `set`, `conflate` and those with a SELECTOR. */
static bool has_no_more(const struct change *change)
{
    if (change->words_count == 0)
        return true;
    (void)output_error_usage(
        "unexpected argument '%s': a session ID and --filter are mutually exclusive",
        change->words[0]);
    return false;
}

/* ---- results by id ---- */

static void add_previous(cJSON *document, const struct weft_result *result)
{
    cJSON *previous = cJSON_AddObjectToObject(document, "previous");
    struct weft_rows rows = result->rows;
    struct weft_property_row property;
    while (weft_next_property(&rows, &property)) {
        char key[129];
        (void)snprintf(key, sizeof key, "%.*s", (int)property.key.bytes, property.key.data);
        if (property.is_absent)
            cJSON_AddNullToObject(previous, key);
        else
            values_add_text(previous, key, property.value);
    }
}

static int write_done(struct ctl *ctl, const struct change *change,
                      const struct weft_result *result)
{
    static const struct output_column columns[] = {
        {"command", "COMMAND", NULL, OUTPUT_TEXT, false},
        {"session", "SESSION", NULL, OUTPUT_TEXT, false},
        {"node", "NODE", NULL, OUTPUT_TEXT, false},
        {"outcome", "OUTCOME", NULL, OUTPUT_STATE, false},
    };
    static const struct output_view view = {.columns = columns, .columns_count = 4};
    char id[WEFT_SESSION_ID_BYTES];
    cJSON *document = cJSON_CreateObject();
    cJSON_AddStringToObject(document, "command", change->command);
    cJSON_AddStringToObject(document, "session", weft_session_id_format(change->id, id));
    values_add_text(document, "node", result->node);
    cJSON_AddStringToObject(document, "outcome", weft_error_name(result->error));
    if (change->properties_count > 0)
        add_previous(document, result);
    if (change->shows_removed)
        cJSON_AddNumberToObject(document, "removed", result->removed);
    return output_finish(&ctl->output, document, &view);
}

/* ---- results by filter ---- */

static void add_counts(cJSON *entry, const struct weft_node_answer *answer, bool shows_removed)
{
    cJSON_AddNumberToObject(entry, "matched", answer->matched);
    cJSON_AddNumberToObject(entry, "applied", answer->applied);
    cJSON_AddNumberToObject(entry, "failed", answer->failed);
    if (shows_removed)
        cJSON_AddNumberToObject(entry, "removed", answer->removed);
    cJSON_AddNumberToObject(entry, "took_us", (double)answer->took_us);
}

/* Writes one node's part of the line for humans: its count, or that it did not answer. */
static void add_row(cJSON *rows, const cJSON *entry, const struct weft_node_answer *answer,
                    bool shows_removed)
{
    cJSON *row = values_add_row(rows);
    cJSON_AddStringToObject(row, "node",
                            cJSON_GetObjectItemCaseSensitive(entry, "node")->valuestring);
    if (answer->error == WEFT_OK)
        add_counts(row, answer, shows_removed);
    else
        cJSON_AddStringToObject(
            row, "took_us",
            answer->error == WEFT_CLUSTER_ROUTING ? "no answer" : weft_error_name(answer->error));
}

static cJSON *vector_document(const struct change *change, const struct weft_result *result,
                              cJSON *rows)
{
    char id[2 * sizeof result->id + 1];
    cJSON *document = cJSON_CreateObject(), *nodes = cJSON_CreateArray();
    struct weft_node_answer answer = {0};
    for (size_t i = 0; i < sizeof result->id; i++)
        (void)snprintf(id + 2 * i, 3, "%02x", result->id[i]);
    cJSON_AddStringToObject(document, "command", change->command);
    cJSON_AddStringToObject(document, "id", id);
    cJSON_AddBoolToObject(document, "dry_run", change->matching.dry_run);
    cJSON_AddNumberToObject(document, "matched", result->matched);
    cJSON_AddNumberToObject(document, "applied", result->applied);
    cJSON_AddNumberToObject(document, "failed", result->failed);
    if (change->shows_removed)
        cJSON_AddNumberToObject(document, "removed", result->removed);
    while (coverage_next(result, &answer)) {
        cJSON *entry = coverage_add_node(nodes, &answer);
        add_counts(entry, &answer, change->shows_removed);
        if (answer.text.bytes > 0)
            values_add_text(entry, "why", answer.text);
        add_row(rows, entry, &answer, change->shows_removed);
    }
    coverage_add(document, result, nodes);
    return document;
}

/* "WOULD CLOSE 37, nodes 3/3: eu-a 12, eu-b 9, eu-c 16" */
static void write_dry_line(FILE *file, const struct change *change,
                           const struct weft_result *result)
{
    struct weft_node_answer answer = {0};
    const char *before = ":";
    const char *what = strcmp(change->command, "roles") == 0 ? "change roles of" : change->command;
    (void)fputs("WOULD ", file);
    for (const char *at = what; *at != '\0'; at++)
        (void)fputc(*at >= 'a' && *at <= 'z' ? *at - 'a' + 'A' : *at, file);
    (void)fprintf(file, " %u, nodes %u/%u", result->matched, result->nodes_answered,
                  result->nodes_asked);
    while (coverage_next(result, &answer)) {
        if (answer.error == WEFT_OK)
            (void)fprintf(file, "%s %.*s %u", before, (int)answer.node.bytes, answer.node.data,
                          answer.matched);
        else
            (void)fprintf(file, "%s %.*s no answer", before, (int)answer.node.bytes,
                          answer.node.data);
        before = ",";
    }
    (void)fputc('\n', file);
}

/* Reports why sessions have failed. Returns whether one of them still exists, which its node shows
 * by giving a reason. */
static bool report_failed(const struct weft_result *result)
{
    struct weft_node_answer answer = {0};
    bool is_partial = false;
    while (coverage_next(result, &answer)) {
        if (answer.error != WEFT_OK || answer.failed == 0)
            continue;
        bool has_reason = answer.text.bytes > 0;
        struct weft_text why = has_reason ? answer.text : values_text("they had ended");
        output_error_note(has_reason ? "PARTIAL" : "NOTE", "%.*s: %u of %u sessions failed: %.*s",
                          (int)answer.node.bytes, answer.node.data, answer.failed, answer.matched,
                          (int)why.bytes, why.data);
        is_partial = is_partial || has_reason;
    }
    return is_partial;
}

static int write_vector(struct ctl *ctl, const struct change *change,
                        const struct weft_result *result)
{
    static const struct output_column columns[] = {
        {"node", "NODE", NULL, OUTPUT_TEXT, false},
        {"matched", "MATCHED", NULL, OUTPUT_NUMBER, false},
        {"applied", "APPLIED", NULL, OUTPUT_NUMBER, false},
        {"failed", "FAILED", NULL, OUTPUT_NUMBER, false},
        {"took_us", "TOOK", NULL, OUTPUT_US, false},
        {"removed", "REMOVED", NULL, OUTPUT_NUMBER, false},
    };
    char footer[160];
    cJSON *rows = cJSON_CreateArray();
    cJSON *document = vector_document(change, result, rows);
    coverage_report_lost(ctl, document);
    bool is_table = ctl->output.format == OUTPUT_TABLE || ctl->output.format == OUTPUT_WIDE;
    (void)snprintf(footer, sizeof footer, "%smatched %u, applied %u, failed %u, nodes %u/%u",
                   result->is_complete ? "" : "PARTIAL ", result->matched, result->applied,
                   result->failed, result->nodes_answered, result->nodes_asked);
    const struct output_view view = {.list = "nodes",
                                     .rows = rows,
                                     .columns = columns,
                                     .columns_count = change->shows_removed ? 6 : 5,
                                     .footer = footer};
    bool is_written = true;
    if (is_table && change->matching.dry_run)
        write_dry_line(stdout, change, result);
    else
        is_written = output_write(&ctl->output, document, &view);
    cJSON_Delete(rows);
    cJSON_Delete(document);
    if (!is_written)
        return output_error_report("INTERNAL", "out of memory");
    bool is_empty = !coverage_report_replicas(result) && result->matched == 0;
    int code = coverage_check(result);
    if (report_failed(result))
        return EXIT_PARTIAL;
    return code == EXIT_COMPLETE && is_empty ? coverage_report_empty(ctl) : code;
}

/* Reports an error and the nodes that did not answer: --expect-max can fail because of them. */
static int report_error(const struct weft_result *result)
{
    int code = output_error_result(result);
    return result->nodes_answered < result->nodes_asked ? coverage_check(result) : code;
}

/* ---- confirmation ---- */

/* Asks for confirmation on a terminal. Returns false, with the exit code in *code, if declined. */
static bool confirm_change(struct ctl *ctl, const struct change *change, change_fn *execute,
                           int *code)
{
    struct change trial = *change;
    if (!change->has_filter || change->matching.dry_run || !ctl_needs_confirmation(ctl))
        return true;
    trial.matching.dry_run = true;
    const struct weft_result *result = execute(ctl, &trial);
    if (result->error != WEFT_OK) {
        *code = report_error(result);
        return false;
    }
    write_dry_line(stderr, &trial, result);
    if (result->matched == 0 && (result->is_complete || !change->repeats)) {
        coverage_report_lost(ctl, NULL);
        int coverage = coverage_check(result);
        *code = coverage == EXIT_COMPLETE ? EXIT_NOTHING : coverage;
        return false;
    }
    *code = EXIT_ERROR;
    return ctl_confirm();
}

static int run_change(struct ctl *ctl, const struct change *change, change_fn *execute,
                      bool needs_confirmation)
{
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE ||
        (needs_confirmation && !confirm_change(ctl, change, execute, &code)))
        return code;
    ctl_warn_unknown_roles(ctl, change->add); /* first, as the change may affect this session */
    ctl_warn_unknown_roles(ctl, change->remove);
    weft_set_until_complete(ctl->client, change->repeats);
    const struct weft_result *result = execute(ctl, change);
    if (change->repeats && result->error == WEFT_TIMEOUT) {
        if (result->nodes_asked > 0)
            (void)write_vector(ctl, change, result);
        output_error_note("TIMEOUT", "%.*s", (int)result->text.bytes, result->text.data);
        return EXIT_PARTIAL;
    }
    if (result->error != WEFT_OK)
        return report_error(result);
    return change->has_filter ? write_vector(ctl, change, result) : write_done(ctl, change, result);
}

/* ---- subcommands ---- */

static const struct weft_result *do_close(struct ctl *ctl, const struct change *change)
{
    if (change->has_filter)
        return weft_close_matching_wait(ctl->client, &change->matching, change->reason,
                                        ctl->timeout_ms);
    return weft_close_session_wait(ctl->client, change->id, change->reason, ctl->timeout_ms);
}

int cmd_session_close(struct ctl *ctl)
{
    struct change change = {.command = "close", .reason = ctl_flag(ctl, FLAG_REASON)};
    if (!read_target(ctl, &change) || !has_no_more(&change))
        return EXIT_USAGE;
    return run_change(ctl, &change, do_close, true);
}

static const struct weft_result *do_disconnect(struct ctl *ctl, const struct change *change)
{
    bool fires_will = ctl_flag(ctl, FLAG_WILL) != NULL;
    if (change->has_filter)
        return weft_disconnect_matching_wait(ctl->client, &change->matching, change->reason,
                                             fires_will, ctl->timeout_ms);
    return weft_disconnect_session_wait(ctl->client, change->id, change->reason, fires_will,
                                        ctl->timeout_ms);
}

int cmd_session_disconnect(struct ctl *ctl)
{
    struct change change = {.command = "disconnect", .reason = ctl_flag(ctl, FLAG_REASON)};
    if (!read_target(ctl, &change) || !has_no_more(&change))
        return EXIT_USAGE;
    return run_change(ctl, &change, do_disconnect, true);
}

static const struct weft_result *do_set(struct ctl *ctl, const struct change *change)
{
    if (change->has_filter)
        return weft_set_properties_matching_wait(ctl->client, &change->matching, change->properties,
                                                 change->properties_count, ctl->timeout_ms);
    return weft_set_properties_wait(ctl->client, change->id, change->properties,
                                    change->properties_count, ctl->timeout_ms);
}

/* Adds a property. Returns false, after reporting it, if there are too many. */
static bool add_change(struct change *change, const char *key, const char *value)
{
    if (change->properties_count == CHANGES_MAX) {
        (void)output_error_usage("a session has at most %d properties", CHANGES_MAX);
        return false;
    }
    change->properties[change->properties_count++] = (struct weft_property){key, value};
    return true;
}

/* Reads K=V words, cutting them at the first '='. */
static bool read_settings(struct change *change)
{
    for (size_t i = 0; i < change->words_count; i++) {
        char *word = change->words[i], *equals = strchr(word, '=');
        if (equals == NULL || equals == word) {
            (void)output_error_usage("'%s' is not KEY=VALUE%s", word,
                                     change->has_filter ? "; --filter does not take an ID" : "");
            return false;
        }
        *equals = '\0';
        if (!add_change(change, word, equals + 1))
            return false;
    }
    return true;
}

/* Reads --unset K,.. and cuts the text at its commas. */
static bool read_unset(struct change *change, char *keys)
{
    char *rest = NULL;
    for (char *key = keys == NULL ? NULL : strtok_r(keys, ",", &rest); key != NULL;
         key = strtok_r(NULL, ",", &rest)) {
        if (!add_change(change, key, NULL))
            return false;
    }
    return true;
}

int cmd_session_set(struct ctl *ctl)
{
    struct change change = {.command = "set"};
    const char *unset = ctl_flag(ctl, FLAG_UNSET);
    char *keys = unset == NULL ? NULL : strdup(unset);
    int code = EXIT_USAGE;
    if (read_target(ctl, &change) && read_settings(&change) && read_unset(&change, keys)) {
        if (change.properties_count > 0)
            code = run_change(ctl, &change, do_set, false);
        else
            (void)output_error_usage("session set needs KEY=VALUE, or --unset KEY");
    }
    free(keys);
    return code;
}

static const struct weft_result *do_roles(struct ctl *ctl, const struct change *change)
{
    if (change->has_filter)
        return weft_change_roles_matching_wait(ctl->client, &change->matching, change->add,
                                               change->remove, ctl->timeout_ms);
    return weft_change_roles_wait(ctl->client, change->id, change->add, change->remove,
                                  ctl->timeout_ms);
}

int cmd_session_roles(struct ctl *ctl)
{
    struct change change = {
        .command = "roles",
        .add = ctl_flag(ctl, FLAG_ADD),
        .remove = ctl_flag(ctl, FLAG_REMOVE),
    };
    if (!read_target(ctl, &change) || !has_no_more(&change))
        return EXIT_USAGE;
    if (change.add == NULL && change.remove == NULL)
        return output_error_usage("session roles needs --add ROLE or --remove ROLE");
    return run_change(ctl, &change, do_roles, false);
}

static const struct weft_result *do_conflate(struct ctl *ctl, const struct change *change)
{
    if (change->has_filter)
        return weft_set_conflated_matching_wait(ctl->client, &change->matching,
                                                change->is_conflated, ctl->timeout_ms);
    return weft_set_conflated_wait(ctl->client, change->id, change->is_conflated, ctl->timeout_ms);
}

int cmd_session_conflate(struct ctl *ctl)
{
    struct change change = {.command = "conflate", .shows_removed = true};
    if (!read_target(ctl, &change))
        return EXIT_USAGE;
    const char *word = change.words_count == 1 ? change.words[0] : "";
    change.is_conflated = strcmp(word, "on") == 0;
    if (!change.is_conflated && strcmp(word, "off") != 0)
        return output_error_usage(
            "session conflate needs `on` or `off` after the ID, or alone with "
            "--filter");
    return run_change(ctl, &change, do_conflate, false);
}

static const struct weft_result *do_subscribe(struct ctl *ctl, const struct change *change)
{
    if (change->has_filter)
        return weft_subscribe_matching_wait(ctl->client, &change->matching, change->selector,
                                            ctl->timeout_ms);
    return weft_subscribe_session_wait(ctl->client, change->id, change->selector, ctl->timeout_ms);
}

static const struct weft_result *do_unsubscribe(struct ctl *ctl, const struct change *change)
{
    if (change->has_filter)
        return weft_unsubscribe_matching_wait(ctl->client, &change->matching, change->selector,
                                              ctl->timeout_ms);
    return weft_unsubscribe_session_wait(ctl->client, change->id, change->selector,
                                         ctl->timeout_ms);
}

static int run_select(struct ctl *ctl, const char *command, change_fn *execute)
{
    struct change change = {.command = command};
    if (!read_target(ctl, &change))
        return EXIT_USAGE;
    if (change.words_count != 1)
        return output_error_usage(
            "session %s needs one SELECTOR after the ID, or alone with --filter", command);
    change.selector = change.words[0];
    return run_change(ctl, &change, execute, false);
}

int cmd_session_subscribe(struct ctl *ctl)
{
    return run_select(ctl, "subscribe", do_subscribe);
}

int cmd_session_unsubscribe(struct ctl *ctl)
{
    return run_select(ctl, "unsubscribe", do_unsubscribe);
}
