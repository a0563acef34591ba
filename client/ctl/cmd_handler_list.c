/* cmd_handler_list.c - `ls` shows the connected node's directory, and `stats` what each node knows
 * of its own handlers. Only those nodes know a worker's version, principal and address, so `ls`
 * asks them too. */
#include "client/ctl/cmd_handler_list.h"

#include <stdlib.h>

#include "client/ctl/cmd_session.h"
#include "client/ctl/coverage.h"
#include "client/ctl/values.h"
#include "client/lib/core/query.h"
#include "client/lib/wait.h"
#include "proto/command.h"
#include "proto/request.h"

/* `ls` is used to diagnose clusters, so a node that hangs must not hold it up for long. */
enum { DETAILS_TIMEOUT_MS = 500 };

static const char *handler_kind_name(uint8_t kind)
{
    static const char *const names[] = {
        [HANDLER_REQUEST] = "request",
        [HANDLER_AUTHENTICATION] = "auth",
        [HANDLER_MISSING_TOPIC] = "missing",
        [HANDLER_DIRECT] = "direct",
    };
    return kind >= HANDLER_REQUEST && kind <= HANDLER_DIRECT ? names[kind] : "unknown";
}

static void add_span(cJSON *entry, const char *name, struct span text)
{
    values_add_text(entry, name, (struct weft_text){(const char *)text.data, text.bytes});
}

/* Adds an entry with the cells that both subcommands take from the row, and returns it. */
static cJSON *add_entry(cJSON *handlers, const struct handler_row *row)
{
    char id[WEFT_SESSION_ID_BYTES];
    const struct weft_session_id session = {row->session.instance, row->session.serial};
    cJSON *entry = cJSON_CreateObject();
    cJSON_AddStringToObject(entry, "kind", handler_kind_name(row->kind));
    add_span(entry, "path", row->path);
    add_span(entry, "node", row->node);
    cJSON_AddStringToObject(entry, "session", weft_session_id_format(session, id));
    cJSON_AddStringToObject(
        entry, "state",
        row->is_silent ? "silent" : cmd_session_state_name((enum weft_session_state)row->state));
    if (row->has_share)
        cJSON_AddNumberToObject(entry, "share", (double)row->share / REGISTRATION_SHARE_ALL);
    cJSON_AddItemToArray(handlers, entry);
    return entry;
}

static void add_details(cJSON *entry, const struct handler_row *row)
{
    if (row->version.bytes > 0)
        add_span(entry, "version", row->version);
    if (row->principal.bytes > 0)
        add_span(entry, "principal", row->principal);
    if (row->address.bytes > 0)
        add_span(entry, "address", row->address);
}

/* ---- ls ---- */

/* The directory's rows, which must outlive the next command's result. */
struct listing {
    uint8_t *bytes;
    size_t count;
    struct listed {
        struct handler_row row;
        cJSON *entry;
    } * handlers;
};

static int compare_listed(const void *a, const void *b)
{
    const struct handler_row *one = &((const struct listed *)a)->row;
    const struct handler_row *other = &((const struct listed *)b)->row;
    int order = memcmp(&one->session, &other->session, sizeof one->session);
    order = order != 0 ? order : one->kind - other->kind;
    order = order != 0 ? order : span_compare(one->path, other->path);
    return order != 0 ? order : span_compare(one->node, other->node);
}

/* Adds an entry for each row. Returns false without memory. */
static bool read_listing(struct listing *listing, struct weft_rows rows, cJSON *handlers)
{
    struct handler_row row;
    size_t count = 0;
    for (struct weft_rows rest = rows; query_next_row(&handler_row_schema, &rest, &row);)
        count++;
    if (count == 0)
        return true;
    listing->bytes = malloc(rows.bytes);
    listing->handlers = calloc(count, sizeof *listing->handlers);
    if (listing->bytes == nullptr || listing->handlers == nullptr)
        return false;
    rows.data = memcpy(listing->bytes, rows.data, rows.bytes);
    while (listing->count < count && query_next_row(&handler_row_schema, &rows, &row))
        listing->handlers[listing->count++] = (struct listed){row, add_entry(handlers, &row)};
    qsort(listing->handlers, listing->count, sizeof *listing->handlers, compare_listed);
    return true;
}

/* The cells of a node that does not answer in time stay empty. */
static void ask_for_details(struct ctl *ctl, const struct listing *listing)
{
    struct command command = {.verb = COMMAND_HANDLER_STATS, .with_details = true};
    const struct weft_result *result =
        wait_command(ctl->client, &command,
                     ctl->timeout_ms < DETAILS_TIMEOUT_MS ? ctl->timeout_ms : DETAILS_TIMEOUT_MS);
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    struct listed key;
    while (result->error == WEFT_OK && weft_next_node(&nodes, &answer)) {
        while (query_next_row(&handler_row_schema, &answer.rows, &key.row)) {
            const struct listed *found =
                bsearch(&key, listing->handlers, listing->count, sizeof key, compare_listed);
            if (found != nullptr && key.row.subject == HANDLER_ROW_REGISTRATION)
                add_details(found->entry, &key.row);
        }
    }
}

int cmd_handler_list_run(struct ctl *ctl)
{
    static const struct output_column columns[] = {
        {"kind", "KIND", NULL, OUTPUT_TEXT, false},
        {"path", "PATH", NULL, OUTPUT_TEXT, false},
        {"node", "NODE", NULL, OUTPUT_TEXT, false},
        {"session", "SESSION", NULL, OUTPUT_TEXT, false},
        {"state", "STATE", NULL, OUTPUT_STATE, false},
        {"share", "SHARE", NULL, OUTPUT_PERCENT, false},
        {"version", "VERSION", NULL, OUTPUT_TEXT, false},
        {"principal", "PRINCIPAL", NULL, OUTPUT_TEXT, false},
        {"address", "ADDRESS", NULL, OUTPUT_TEXT, false},
    };
    static const struct output_view view = {
        .list = "handlers", OUTPUT_COLUMNS(columns), .optional_count = 4};
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_result *result = weft_handlers_wait(ctl->client, ctl->timeout_ms);
    if (result->error != WEFT_OK)
        return output_error_result(result);
    struct listing listing = {};
    cJSON *document = cJSON_CreateObject();
    bool is_read =
        read_listing(&listing, result->rows, cJSON_AddArrayToObject(document, "handlers"));
    cJSON_AddBoolToObject(document, "synced", result->is_complete);
    cJSON_AddNumberToObject(document, "total", result->total);
    if (is_read)
        ctl_note_missing(UINT64_MAX, result->total, listing.count, "handlers");
    if (listing.count > 0)
        ask_for_details(ctl, &listing);
    free(listing.bytes);
    free(listing.handlers);
    if (is_read)
        return output_finish(&ctl->output, document, &view);
    cJSON_Delete(document);
    return output_error_report("INTERNAL", "out of memory");
}

/* ---- stats ---- */

static void add_statistics(cJSON *entry, const struct handler_row *row)
{
    if (row->concurrency > 0)
        cJSON_AddNumberToObject(entry, "concurrency", row->concurrency);
    cJSON_AddNumberToObject(entry, "in_flight", row->in_flight);
    cJSON_AddNumberToObject(entry, "requests", (double)row->requests);
    cJSON_AddNumberToObject(entry, "errors", (double)row->errors);
    cJSON_AddNumberToObject(entry, "avg_us", (double)row->mean_us);
    cJSON_AddNumberToObject(entry, "p99_us", (double)row->p99_us);
    if (row->last_error.bytes > 0)
        add_span(entry, "last_error", row->last_error);
    else
        cJSON_AddNullToObject(entry, "last_error");
    add_details(entry, row);
}

int cmd_handler_list_stats(struct ctl *ctl)
{
    static const struct output_column columns[] = {
        {"kind", "KIND", NULL, OUTPUT_TEXT, false},
        {"path", "PATH", NULL, OUTPUT_TEXT, false},
        {"node", "NODE", NULL, OUTPUT_TEXT, false},
        {"session", "SESSION", NULL, OUTPUT_TEXT, true},
        {"state", "STATE", NULL, OUTPUT_STATE, true},
        {"in_flight", "IN FLIGHT", NULL, OUTPUT_NUMBER, false},
        {"requests", "REQUESTS", NULL, OUTPUT_NUMBER, false},
        {"errors", "ERRORS", NULL, OUTPUT_NUMBER, false},
        {"avg_us", "AVG", NULL, OUTPUT_US, false},
        {"p99_us", "P99", NULL, OUTPUT_US, false},
        {"last_error", "LAST ERROR", NULL, OUTPUT_TEXT, false},
        {"concurrency", "CONCURRENCY", NULL, OUTPUT_NUMBER, false},
        {"share", "SHARE", NULL, OUTPUT_PERCENT, false},
        {"version", "VERSION", NULL, OUTPUT_TEXT, false},
        {"principal", "PRINCIPAL", NULL, OUTPUT_TEXT, false},
        {"address", "ADDRESS", NULL, OUTPUT_TEXT, false},
    };
    static const struct output_view view = {
        .list = "handlers", OUTPUT_COLUMNS(columns), .optional_count = 5};
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_result *result = weft_handler_stats_wait(ctl->client, ctl->timeout_ms);
    if (result->error != WEFT_OK)
        return output_error_result(result);
    cJSON *document = cJSON_CreateObject(), *nodes = cJSON_CreateArray();
    cJSON *handlers = cJSON_AddArrayToObject(document, "handlers");
    struct weft_node_answer answer = {};
    struct handler_row row;
    uint64_t total = 0;
    while (coverage_next(result, &answer)) {
        total += answer.total;
        (void)coverage_add_node(nodes, &answer);
        while (query_next_row(&handler_row_schema, &answer.rows, &row))
            add_statistics(add_entry(handlers, &row), &row);
    }
    coverage_add(document, result, nodes);
    ctl_note_missing(UINT64_MAX, total, (uint64_t)cJSON_GetArraySize(handlers), "handlers");
    bool is_written = output_write(&ctl->output, document, &view);
    cJSON_Delete(document);
    return is_written ? coverage_check(result) : output_error_report("INTERNAL", "out of memory");
}
