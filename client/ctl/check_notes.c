/* check_notes.c - most conditions hold on all nodes at once, so each gets one note, with the
 * details of the first node. */
#include "client/ctl/check_notes.h"

#include <stdio.h>
#include <string.h>

#include "client/ctl/cmd_remove.h"
#include "client/ctl/coverage.h"
#include "client/ctl/safety_notes.h"
#include "proto/command.h"

#define SPAN_ARGUMENTS(span) (int)(span).bytes, (span).bytes > 0 ? (const char *)(span).data : ""

enum { FINDINGS_MAX = 32, NODES_NAMED = 5 };

struct node_list {
    unsigned count;
    char text[NODES_NAMED * (NAME_BYTES_MAX + 2) + sizeof " and more"];
};

struct findings {
    unsigned count, evaluating;
    struct condition_row rows[FINDINGS_MAX];
    struct node_list nodes[FINDINGS_MAX], older;
};

static void add_node(struct node_list *list, struct weft_text node)
{
    size_t used = strlen(list->text);
    if (list->count < NODES_NAMED)
        (void)snprintf(list->text + used, sizeof list->text - used, "%s%.*s", used > 0 ? ", " : "",
                       SPAN_ARGUMENTS(node));
    else if (list->count == NODES_NAMED)
        (void)snprintf(list->text + used, sizeof list->text - used, " and more");
    list->count++;
}

static void add_finding(struct findings *findings, const struct condition_row *row,
                        struct weft_text node)
{
    unsigned at = 0;
    while (at < findings->count && !span_equal(findings->rows[at].name, row->name))
        at++;
    if (at == FINDINGS_MAX)
        return;
    if (at == findings->count)
        findings->rows[findings->count++] = *row;
    add_node(&findings->nodes[at], node);
}

static void collect_findings(const struct weft_result *status, bool includes_pending,
                             struct findings *findings)
{
    struct weft_node_answer answer = {0};
    struct condition_row row;
    enum error error;
    while (coverage_next(status, &answer)) {
        if (answer.error != WEFT_OK)
            continue;
        struct status_row node = coverage_status(answer.rows);
        findings->evaluating += node.reports_conditions;
        if (!node.reports_conditions)
            add_node(&findings->older, answer.node);
        while (schema_group_next(&condition_row_schema, &node.conditions, &row, &error)) {
            if (includes_pending || !row.is_pending)
                add_finding(findings, &row, answer.node);
        }
    }
}

bool check_notes_append_conditions(const struct weft_result *status, char *text, size_t text_bytes)
{
    struct findings findings = {0};
    size_t used = strlen(text);
    collect_findings(status, true, &findings);
    if (findings.evaluating == 0)
        (void)snprintf(text + used, text_bytes - used, "; no node reports conditions");
    for (unsigned i = 0; i < findings.count; i++) {
        used = strlen(text);
        (void)snprintf(text + used, text_bytes - used, "%s%.*s", i == 0 ? "; conditions: " : ", ",
                       SPAN_ARGUMENTS(findings.rows[i].name));
    }
    return findings.count > 0 || findings.evaluating == 0;
}

/* A strict check also shows the pending ones, and the nodes that are too old to have any. */
static void print_conditions(const struct weft_result *status, bool is_strict)
{
    struct findings findings = {0};
    collect_findings(status, is_strict, &findings);
    for (unsigned i = 0; i < findings.count; i++) {
        const struct condition_row *row = &findings.rows[i];
        output_error_note("note", "%.*s (%sreported by %s): %.*s. %.*s", SPAN_ARGUMENTS(row->name),
                          row->is_pending ? "pending; " : "", findings.nodes[i].text,
                          SPAN_ARGUMENTS(row->detail), SPAN_ARGUMENTS(row->remedy));
    }
    if (is_strict && findings.older.count > 0)
        output_error_note("note", "releases before 0.7.0 report no conditions: %s",
                          findings.older.text);
}

void check_notes_print(const struct ctl *ctl, const struct weft_result *status, bool has_passed)
{
    char overdue[CMD_REMOVE_NOTE_BYTES];
    cmd_remove_note(status, overdue);
    print_conditions(status, ctl_flag(ctl, FLAG_STRICT) != NULL);
    if (has_passed)
        safety_notes_print(ctl, status);
    (void)fputs(overdue, stderr);
}
