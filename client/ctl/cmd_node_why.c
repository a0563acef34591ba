/* cmd_node_why.c - implements `weftctl node why`. */
#include "client/ctl/cmd_node_why.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <string.h>

#include "client/ctl/cmd_node.h"
#include "client/ctl/values.h"
#include "client/weft_nodes.h"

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
