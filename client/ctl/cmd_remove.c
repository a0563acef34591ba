/* cmd_remove.c - a dry run comes first, so that one member that still sees the node prevents its
 * removal on all. If the node returns between the two rounds, the members ignore the removal. */
#include "client/ctl/cmd_remove.h"

#include <stdio.h>
#include <string.h>

#include "client/ctl/cmd_node.h"
#include "client/ctl/coverage.h"
#include "client/ctl/values.h"
#include "client/lib/wait.h"
#include "proto/command.h"

/* Returns EXIT_COMPLETE if the dry run allows the removal, and otherwise reports why not. */
static int check_dry_run(const struct weft_result *result, const char *name)
{
    struct weft_node_answer answer = {0};
    if (result->error != WEFT_OK)
        return output_error_result(result);
    while (coverage_next(result, &answer)) {
        if (answer.error == WEFT_UNSATISFIED_CONSTRAINT)
            return output_error_report("UNSATISFIED_CONSTRAINT",
                                       "%s is not dead, as %.*s sees it; stop it, and wait until "
                                       "`weftctl node ls` no longer lists it. Nothing was removed",
                                       name, (int)answer.node.bytes, answer.node.data);
    }
    if (result->matched > 0)
        return EXIT_COMPLETE;
    int code = cmd_node_report_unknown(name, "known to be absent; see `weftctl node ls --all`");
    return coverage_check(result) == EXIT_COMPLETE ? code : EXIT_PARTIAL;
}

static int write_result(struct ctl *ctl, const struct weft_result *result, const char *name)
{
    static const struct output_column columns[] = {
        {"node", "NODE", NULL, OUTPUT_TEXT, false},
        {"changed", "CHANGED", NULL, OUTPUT_YES, false},
        {"error", "ERROR", NULL, OUTPUT_TEXT, true},
    };
    struct weft_node_answer answer = {0};
    cJSON *document = cJSON_CreateObject(), *nodes = cJSON_CreateArray();
    char footer[NAME_BYTES_MAX + 64];
    values_add_text(document, "removed", values_text(name));
    while (coverage_next(result, &answer))
        cJSON_AddBoolToObject(coverage_add_node(nodes, &answer), "changed", answer.applied > 0);
    coverage_add(document, result, nodes);
    (void)snprintf(footer, sizeof footer, "removed %s, nodes %u/%u", name, result->nodes_answered,
                   result->nodes_asked);
    const struct output_view view = {
        .list = "nodes", .columns = columns, .columns_count = 3, .footer = footer};
    int code = output_finish(&ctl->output, document, &view);
    return code == EXIT_COMPLETE ? coverage_check(result) : code;
}

int cmd_remove_run(struct ctl *ctl)
{
    const char *name = ctl->words[0];
    struct command command = {
        .verb = COMMAND_REMOVE_NODE, .node = span_text(name), .dry_run = true};
    if (command.node.bytes == 0 || command.node.bytes > NAME_BYTES_MAX ||
        !span_is_text(command.node))
        return output_error_usage("a node's name is a text of 1 to %d bytes", NAME_BYTES_MAX);
    int code = ctl_connect(ctl);
    if (code == EXIT_COMPLETE)
        code = check_dry_run(wait_command(ctl->client, &command, ctl->timeout_ms), name);
    if (code != EXIT_COMPLETE)
        return code;
    (void)fprintf(stderr,
                  "weftctl: warning: a node that is only cut off looks dead too. If %s is still "
                  "running, sessions that it serves may now expire on this side, and lose their "
                  "messages\n",
                  name);
    command.dry_run = false;
    const struct weft_result *result = wait_command(ctl->client, &command, ctl->timeout_ms);
    if (result->error != WEFT_OK)
        return output_error_result(result);
    return write_result(ctl, result, name);
}

/* Adds comma-separated names to a list in which each is followed by a comma, without duplicates. */
static void add_names(char *list, size_t list_bytes, struct span names)
{
    while (names.bytes > 0) {
        struct span name = span_split(&names, ',');
        size_t used = strlen(list);
        char item[EXPECTED_NAMES_BYTES_MAX + 3];
        (void)snprintf(item, sizeof item, " %.*s,", (int)name.bytes, (const char *)name.data);
        if (strstr(list, item) == NULL && used + strlen(item) < list_bytes)
            memcpy(list + used, item, strlen(item) + 1);
    }
}

/* Returns an empty row for a node that has not answered. */
static struct status_row decode_status(const struct weft_node_answer *answer)
{
    struct span rows = span_of(answer->rows.data, answer->rows.bytes);
    struct status_row row;
    enum error error;
    if (answer->error != WEFT_OK || !schema_group_next(&status_row_schema, &rows, &row, &error))
        return (struct status_row){0};
    return row;
}

uint32_t cmd_remove_list_expected(const struct weft_result *status, char *list, size_t list_bytes)
{
    struct weft_node_answer answer = {0};
    uint32_t most = 0;
    list[0] = '\0';
    while (coverage_next(status, &answer)) {
        const struct span names = decode_status(&answer).expected;
        uint32_t count = names.bytes > 0;
        for (size_t at = 0; at < names.bytes; at++)
            count += names.data[at] == ',';
        most = count > most ? count : most;
        add_names(list, list_bytes, names);
    }
    return most;
}

void cmd_remove_note(const struct weft_result *status, char note[CMD_REMOVE_NOTE_BYTES])
{
    struct weft_node_answer answer = {0};
    char names[EXPECTED_NAMES_BYTES_MAX] = "";
    unsigned long long overdue = 0;
    while (coverage_next(status, &answer)) {
        const struct status_row row = decode_status(&answer);
        overdue += row.overdue;
        add_names(names, sizeof names, row.expected);
    }
    note[0] = '\0';
    if (overdue > 0 && names[0] == '\0')
        (void)snprintf(
            note, CMD_REMOVE_NOTE_BYTES,
            "weftctl: note: %llu overdue sessions wait until all members have answered\n", overdue);
    else if (overdue > 0)
        (void)snprintf(note, CMD_REMOVE_NOTE_BYTES,
                       "weftctl: note: %llu overdue sessions wait for%.*s; start each node again, "
                       "or run `weftctl node remove NAME` if it is gone for good\n",
                       overdue, (int)strlen(names) - 1, names);
}
