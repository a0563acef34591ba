/* cmd_node_config.c - implements `weftctl node config`. */
#include "client/ctl/cmd_node_config.h"

#include <cjson/cJSON.h>

#include "client/ctl/cmd_node.h"
#include "client/ctl/values.h"
#include "client/weft_nodes.h"

static const struct output_column columns[] = {
    {"key", "KEY", NULL, OUTPUT_TEXT, false},
    {"value", "VALUE", NULL, OUTPUT_TEXT, false},
    {"from", "FROM", NULL, OUTPUT_TEXT, false},
};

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
        return output_error_result(result);
    struct weft_rows nodes = result->nodes;
    if (!weft_next_node(&nodes, &answer))
        return output_error_report("INTERNAL", "the node's response is malformed");
    if (answer.error != WEFT_OK)
        return output_error_weft(answer.error, answer.text, 0, 0);
    return show_config(ctl, name, answer.rows);
}
