#include "client/ctl/coverage.h"

#include <stdio.h>
#include <string.h>

#include "client/ctl/values.h"
#include "client/lib/net/comma_list.h"
#include "client/weft_control.h"
#include "proto/command.h"

static const char too_late[] = "did not answer in time"; /* a reason that would add nothing */

void coverage_add(cJSON *document, const struct weft_result *result, cJSON *nodes)
{
    cJSON_AddNumberToObject(document, "nodes_asked", result->nodes_asked);
    cJSON_AddNumberToObject(document, "nodes_answered", result->nodes_answered);
    cJSON_AddBoolToObject(document, "complete", result->is_complete);
    cJSON_AddItemToObject(document, "nodes", nodes);
}

cJSON *coverage_add_node(cJSON *nodes, const struct weft_node_answer *answer)
{
    cJSON *entry = values_add_row(nodes);
    values_add_text(entry, "node", answer->node);
    if (answer->error == WEFT_OK)
        cJSON_AddNullToObject(entry, "error");
    else
        cJSON_AddStringToObject(entry, "error", weft_error_name(answer->error));
    return entry;
}

static int compare_nodes(const struct weft_node_answer *one, const struct weft_node_answer *other)
{
    int order = span_compare(span_of(one->node.data, one->node.bytes),
                             span_of(other->node.data, other->node.bytes));
    if (order == 0)
        order = (one->instance > other->instance) - (one->instance < other->instance);
    return order;
}

bool coverage_next(const struct weft_result *result, struct weft_node_answer *answer)
{
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer candidate, next;
    bool is_found = false;
    while (weft_next_node(&nodes, &candidate)) {
        if (compare_nodes(&candidate, answer) > 0 &&
            (!is_found || compare_nodes(&candidate, &next) < 0)) {
            next = candidate;
            is_found = true;
        }
    }
    if (is_found)
        *answer = next;
    return is_found;
}

void coverage_report_missed(const struct weft_node_answer *answer)
{
    const struct weft_text node = answer->node, text = answer->text;
    bool is_gap = node.bytes == 1 && node.data[0] == '?' && text.bytes > 0; /* no node to name */
    if (!is_gap)
        output_error_note("PARTIAL", "%.*s did not answer; see `weftctl node ls`, then run again",
                          (int)node.bytes, node.data);
    if (text.bytes > 0 && !span_equal(span_of(text.data, text.bytes), span_text(too_late)))
        output_error_note("PARTIAL", "%.*s%s%.*s", is_gap ? 0 : (int)node.bytes, node.data,
                          is_gap ? "" : ": ", (int)text.bytes, text.data);
}

int coverage_check(const struct weft_result *result)
{
    struct weft_node_answer answer = {0};
    bool is_partial = !result->is_complete;
    bool is_named = false;
    while (coverage_next(result, &answer)) {
        if (answer.error == WEFT_OK)
            continue;
        is_partial = is_named = true;
        if (answer.error == WEFT_CLUSTER_ROUTING)
            coverage_report_missed(&answer);
        else
            output_error_note("PARTIAL", "%.*s: %s: %.*s", (int)answer.node.bytes, answer.node.data,
                              weft_error_name(answer.error), (int)answer.text.bytes,
                              answer.text.data);
    }
    if (is_partial && !is_named)
        output_error_note("PARTIAL",
                          "%u of %u nodes answered; see `weftctl node ls`, then run again",
                          result->nodes_answered, result->nodes_asked);
    return is_partial ? EXIT_PARTIAL : EXIT_COMPLETE;
}

/* Adds a list of names with commas to the document, which may be NULL, as an array. */
static void add_names(cJSON *document, const char *key, const char *names)
{
    cJSON *list = cJSON_AddArrayToObject(document, key);
    while (list != NULL && names != NULL && *names != '\0') {
        char name[NAME_BYTES_MAX + 1];
        struct span next = comma_list_next(&names);
        (void)snprintf(name, sizeof name, "%.*s", (int)next.bytes, (const char *)next.data);
        cJSON_AddItemToArray(list, cJSON_CreateString(name));
    }
}

static void report_silent(const struct ctl *ctl, cJSON *document)
{
    const char *names = weft_silent_nodes(ctl->client);
    if (*names == '\0')
        return;
    output_error_note("NOTE",
                      "silent, and perhaps only frozen or cut off: %s; sessions there were not "
                      "reached. If they return, they get a change or close; repeat anything else. "
                      "If they are gone, use `weftctl node remove`",
                      names);
    add_names(document, "silent_nodes", names);
}

void coverage_report_lost(const struct ctl *ctl, cJSON *document)
{
    const char *names = weft_presumed_crashed(ctl->client);
    report_silent(ctl, document);
    if (*names == '\0')
        return;
    output_error_note("NOTE",
                      "presumed crashed, because connections are refused: %s; if a firewall "
                      "rejects them instead, sessions there were not reached, and get a change or "
                      "close when it is repaired",
                      names);
    add_names(document, "presumed_crashed", names);
}

void coverage_report_unreached(const struct ctl *ctl, cJSON *document)
{
    const char *names = weft_stranded_nodes(ctl->client);
    uint32_t sessions = weft_stranded_sessions(ctl->client);
    char number[16] = "";
    report_silent(ctl, document);
    if (*names == '\0')
        return;
    add_names(document, "stranded_nodes", names);
    if (sessions > 0) {
        (void)snprintf(number, sizeof number, " (%u)", sessions);
        cJSON_AddNumberToObject(document, "stranded_sessions", sessions);
    }
    output_error_note("NOTE",
                      "durable sessions%s that may match were not reached, because they exist only "
                      "on absent nodes: %s; start those, or use `weftctl node remove`",
                      number, names);
}

uint32_t coverage_count_dead(const struct ctl *ctl)
{
    const struct weft_result *members = weft_members_wait(ctl->client, true, ctl->timeout_ms);
    struct weft_rows rows = members->rows;
    struct weft_member_row row;
    uint32_t dead = 0;
    while (weft_next_member(&rows, &row))
        dead += row.state == WEFT_MEMBER_DEAD;
    return dead;
}

bool coverage_report_replicas(const struct weft_result *result)
{
    struct span rest = span_of(result->nodes.data, result->nodes.bytes);
    struct node_answer answer;
    enum error error;
    while (schema_group_next(&node_answer_schema, &rest, &answer, &error)) {
        if (answer.has_changed_replicas) {
            output_error_note("NOTE", "sessions of a lost node that await failover were changed "
                                      "too; the counts omit them");
            return true;
        }
    }
    return false;
}

int coverage_report_empty(const struct ctl *ctl)
{
    uint32_t dead = coverage_count_dead(ctl);
    if (dead > 0)
        output_error_note(
            "CLUSTER_ROUTING",
            "%u members are declared dead and were not queried: see `weftctl node ls --all`", dead);
    return EXIT_NOTHING;
}

struct status_row coverage_status(struct weft_rows rows)
{
    struct span rest = span_of(rows.data, rows.bytes);
    struct status_row row;
    enum error error;
    return schema_group_next(&status_row_schema, &rest, &row, &error) ? row
                                                                      : (struct status_row){0};
}
