#include "client/ctl/cmd_node.h"

#include <cjson/cJSON.h>

#include "client/ctl/values.h"
#include "client/weft_nodes.h"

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

int cmd_node_report_unknown(const char *name, const char *which)
{
    (void)output_error_report("INVALID_ARGUMENT", "no member %.64s is %s", name, which);
    return EXIT_NOTHING;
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
