/* cmd_node_stats.c - implements `weftctl node stats`. */
#include "client/ctl/cmd_node_stats.h"

#include <cjson/cJSON.h>
#include <stdio.h>

#include "client/ctl/cmd_node.h"
#include "client/ctl/coverage.h"
#include "client/weft_nodes.h"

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
