/* cmd_load.c - implements `weftctl handler load`. It sorts the rows of all nodes by path, and sums
 * up those of each path. */
#include "client/ctl/cmd_load.h"

#include <stdlib.h>

#include "client/ctl/coverage.h"
#include "client/ctl/values.h"
#include "client/lib/core/query.h"
#include "client/lib/wait.h"
#include "proto/command.h"

const char cmd_load_help[] =
    "  weftctl handler load -w\n"
    "  weftctl handler load -o json | jq '.paths[] | select(.waiting > 0) | .path'\n\n"
    "WORKERS are connected handlers, FAILING those avoided for their errors, and SILENT those that "
    "answer not even a ping. BUSY requests occupy the other workers' "
    "CONCURRENCY, which is absent if a worker has no limit. WAITING requests are queued at "
    "their callers' nodes. REFUSED counts OVERLOADED outcomes, until the path has had no queue for "
    "10 minutes. Add workers if requests keep waiting or REFUSED grows. REQUESTS are those that "
    "the present workers have received.\n";

struct path_load {
    uint64_t workers, unlimited, failing, silent, concurrency, busy;
    uint64_t waiting, queued, refused, requests, errors;
};

static int compare_paths(const struct handler_row *one, const struct handler_row *other)
{
    return one->kind != other->kind ? one->kind - other->kind
                                    : span_compare(one->path, other->path);
}

/* Also brings together the rows of all nodes that avoid the same worker. */
static int compare_rows(const void *a, const void *b)
{
    const struct handler_row *one = a, *other = b;
    int order = compare_paths(one, other);
    if (order == 0)
        order = one->subject - other->subject;
    return order != 0 ? order : memcmp(&one->session, &other->session, sizeof one->session);
}

/* Returns the number of rows about workers and their queues, and stores them unless `rows` is
 * NULL. */
static size_t read_rows(const struct weft_result *result, struct handler_row *rows)
{
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    struct handler_row row;
    size_t count = 0;
    while (weft_next_node(&nodes, &answer)) {
        while (query_next_row(&handler_row_schema, &answer.rows, &row)) {
            if (rows != NULL)
                rows[count] = row;
            count++;
        }
    }
    return count;
}

static struct path_load sum_rows(const struct handler_row *rows, size_t count)
{
    struct path_load load = {0};
    for (size_t i = 0; i < count; i++) {
        const struct handler_row *row = &rows[i];
        load.waiting += row->waiting;
        load.queued += row->queued;
        load.refused += row->refused;
        load.requests += row->requests;
        load.errors += row->errors;
        if (row->subject == HANDLER_ROW_AVOIDED)
            load.failing += i == 0 || compare_rows(row - 1, row) != 0;
        if (row->subject != HANDLER_ROW_REGISTRATION || row->state != SESSION_ACTIVE)
            continue;
        load.workers++;
        load.silent += row->is_silent;
        if (row->is_silent)
            continue;
        load.unlimited += row->concurrency == 0;
        load.concurrency += row->concurrency;
        load.busy += (uint64_t)row->in_flight + row->reserved;
    }
    return load;
}

static void add_path(cJSON *paths, const struct handler_row *rows, size_t count)
{
    const struct path_load load = sum_rows(rows, count);
    cJSON *entry = values_add_row(paths);
    cJSON_AddStringToObject(entry, "kind", rows->kind == HANDLER_REQUEST ? "request" : "auth");
    values_add_text(entry, "path",
                    (struct weft_text){(const char *)rows->path.data, rows->path.bytes});
    cJSON_AddNumberToObject(entry, "workers", (double)load.workers);
    cJSON_AddNumberToObject(entry, "failing", (double)load.failing);
    cJSON_AddNumberToObject(entry, "silent", (double)load.silent);
    cJSON_AddNumberToObject(entry, "busy", (double)load.busy);
    if (load.unlimited > 0)
        cJSON_AddNullToObject(entry, "concurrency");
    else
        cJSON_AddNumberToObject(entry, "concurrency", (double)load.concurrency);
    cJSON_AddNumberToObject(entry, "waiting", (double)load.waiting);
    cJSON_AddNumberToObject(entry, "queued", (double)load.queued);
    cJSON_AddNumberToObject(entry, "refused", (double)load.refused);
    cJSON_AddNumberToObject(entry, "requests", (double)load.requests);
    cJSON_AddNumberToObject(entry, "errors", (double)load.errors);
}

/* Returns false without memory. */
static bool add_paths(cJSON *paths, const struct weft_result *result)
{
    size_t count = read_rows(result, NULL);
    struct handler_row *rows = calloc(count + 1, sizeof *rows);
    if (rows == NULL)
        return false;
    count = read_rows(result, rows);
    qsort(rows, count, sizeof *rows, compare_rows);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && compare_paths(&rows[first], &rows[end]) == 0)
            end++;
        add_path(paths, &rows[first], end - first);
    }
    free(rows);
    return true;
}

/* Adds the nodes to the document. Returns how many rows did not fit into the result. */
static uint64_t add_coverage(cJSON *document, const struct weft_result *result)
{
    struct weft_node_answer answer = {0};
    struct weft_handler_row row;
    cJSON *nodes = cJSON_CreateArray();
    uint64_t omitted = 0;
    while (coverage_next(result, &answer)) {
        uint32_t shown = 0;
        (void)coverage_add_node(nodes, &answer);
        while (weft_next_handler(&answer.rows, &row))
            shown++;
        omitted += answer.total > shown ? answer.total - shown : 0;
    }
    coverage_add(document, result, nodes);
    cJSON_AddNumberToObject(document, "omitted", (double)omitted);
    return omitted;
}

int cmd_load_run(struct ctl *ctl)
{
    static const struct output_column columns[] = {
        {"kind", "KIND", NULL, OUTPUT_TEXT, false},
        {"path", "PATH", NULL, OUTPUT_TEXT, false},
        {"workers", "WORKERS", NULL, OUTPUT_NUMBER, false},
        {"failing", "FAILING", NULL, OUTPUT_NUMBER, false},
        {"busy", "BUSY", NULL, OUTPUT_NUMBER, false},
        {"concurrency", "CONCURRENCY", NULL, OUTPUT_NUMBER, false},
        {"waiting", "WAITING", NULL, OUTPUT_NUMBER, false},
        {"queued", "QUEUED", NULL, OUTPUT_NUMBER, true},
        {"refused", "REFUSED", NULL, OUTPUT_NUMBER, false},
        {"requests", "REQUESTS", NULL, OUTPUT_NUMBER, false},
        {"errors", "ERRORS", NULL, OUTPUT_NUMBER, true},
        {"silent", "SILENT", NULL, OUTPUT_NUMBER, false},
    };
    static const struct output_view view = {
        .list = "paths", OUTPUT_COLUMNS(columns), .optional_count = 1};
    struct command command = {.verb = COMMAND_HANDLER_STATS, .with_details = true};
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_result *result = wait_command(ctl->client, &command, ctl->timeout_ms);
    if (result->error != WEFT_OK)
        return output_error_result(result);
    cJSON *document = cJSON_CreateObject();
    bool has_paths = add_paths(cJSON_AddArrayToObject(document, "paths"), result);
    uint64_t omitted = add_coverage(document, result);
    bool is_written = has_paths && output_write(&ctl->output, document, &view);
    cJSON_Delete(document);
    if (!is_written)
        return output_error_report("INTERNAL", "out of memory");
    code = coverage_check(result);
    if (omitted == 0)
        return code;
    output_error_note("PARTIAL",
                      "%llu handlers and queues did not fit into the result, so the sums may be "
                      "too low; use the nodes' metrics",
                      (unsigned long long)omitted);
    return EXIT_PARTIAL;
}
