/* check_notes.c - prints the notes beside the verdict of `weftctl check cluster`. Most conditions
 * hold on all nodes at once, so each gets one note, with the details of the first node. Nodes with
 * other details add a short note each. */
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
    unsigned count;
    struct condition_row rows[FINDINGS_MAX];
    struct node_list nodes[FINDINGS_MAX];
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
        while (schema_group_next(&condition_row_schema, &node.conditions, &row, &error)) {
            if (includes_pending || !row.is_pending)
                add_finding(findings, &row, answer.node);
        }
    }
}

/* safety_notes_print compares the settings afresh, and scripts know its notes and its verdict.
 * This condition therefore only adds a note to a strict check. */
static bool is_about_settings(const struct condition_row *row)
{
    return span_equal(row->name, span_text("safety-settings-differ"));
}

bool check_notes_append_conditions(const struct weft_result *status, char *text, size_t text_bytes)
{
    struct findings findings = {0};
    collect_findings(status, true, &findings);
    unsigned named = 0;
    for (unsigned i = 0; i < findings.count; i++) {
        if (is_about_settings(&findings.rows[i]))
            continue;
        size_t used = strlen(text);
        (void)snprintf(text + used, text_bytes - used, "%s%.*s",
                       named++ == 0 ? "; conditions: " : ", ",
                       SPAN_ARGUMENTS(findings.rows[i].name));
    }
    return named > 0;
}

static void print_other_details(const struct weft_result *status, const struct condition_row *first)
{
    struct weft_node_answer answer = {0};
    struct condition_row row;
    enum error error;
    for (unsigned printed = 1; printed < NODES_NAMED && coverage_next(status, &answer);) {
        if (answer.error != WEFT_OK)
            continue;
        struct status_row node = coverage_status(answer.rows);
        while (schema_group_next(&condition_row_schema, &node.conditions, &row, &error)) {
            if (row.is_pending || !span_equal(row.name, first->name) ||
                span_equal(row.detail, first->detail))
                continue;
            output_error_note("note", "%.*s (on %.*s): %.*s", SPAN_ARGUMENTS(row.name),
                              SPAN_ARGUMENTS(answer.node), SPAN_ARGUMENTS(row.detail));
            printed++;
        }
    }
}

/* A strict check also shows the pending ones. */
static void print_conditions(const struct weft_result *status, bool is_strict)
{
    struct findings findings = {0};
    collect_findings(status, is_strict, &findings);
    for (unsigned i = 0; i < findings.count; i++) {
        const struct condition_row *row = &findings.rows[i];
        if (!is_strict && is_about_settings(row))
            continue;
        output_error_note("note", "%.*s (%sreported by %s): %.*s. %.*s", SPAN_ARGUMENTS(row->name),
                          row->is_pending ? "pending; " : "", findings.nodes[i].text,
                          SPAN_ARGUMENTS(row->detail), SPAN_ARGUMENTS(row->remedy));
        print_other_details(status, row);
    }
}

/* Explains the failures whose verdict suggests no remedy. */
static void print_causes(const struct weft_result *status)
{
    struct weft_node_answer answer = {0};
    struct node_list without_quorum = {0};
    bool has_hints = false;
    while (coverage_next(status, &answer)) {
        if (answer.error != WEFT_OK)
            continue;
        struct status_row node = coverage_status(answer.rows);
        has_hints = has_hints || node.hints > 0;
        if (node.min_members > status->nodes_asked)
            add_node(&without_quorum, answer.node);
    }
    if (without_quorum.count > 0)
        output_error_note("note",
                          "writes.min_members on %s exceeds the number of members, which is %u; "
                          "start the missing nodes, or see `weftctl cluster plan --nodes N`",
                          without_quorum.text, status->nodes_asked);
    if (has_hints)
        output_error_note("note",
                          "hints are messages that wait until their sessions' nodes or clients "
                          "return, or until sessions.hint_window ends; `weftctl node remove` does "
                          "not delete them");
}

bool check_notes_print(const struct ctl *ctl, const struct weft_result *status, bool has_passed,
                       char *text, size_t text_bytes)
{
    char overdue[CMD_REMOVE_NOTE_BYTES];
    cmd_remove_note(status, overdue);
    print_conditions(status, ctl_flag(ctl, FLAG_STRICT) != NULL);
    print_causes(status);
    const char *weakness = has_passed ? safety_notes_print(ctl, status) : NULL;
    (void)fputs(overdue, stderr);
    if (weakness == NULL || ctl_flag(ctl, FLAG_STRICT) == NULL)
        return false;
    size_t used = strlen(text);
    (void)snprintf(text + used, text_bytes - used, "; %s", weakness);
    return true;
}

void check_notes_print_spread(const struct weft_result *status)
{
    struct weft_node_answer answer = {0};
    for (unsigned printed = 0; printed < NODES_NAMED && coverage_next(status, &answer);) {
        if (answer.error != WEFT_OK)
            continue;
        struct status_row node = coverage_status(answer.rows);
        if (node.uneven.bytes == 0)
            continue;
        output_error_note("note", "clients are uneven (on %.*s): %.*s. %.*s",
                          SPAN_ARGUMENTS(answer.node), SPAN_ARGUMENTS(node.uneven),
                          SPAN_ARGUMENTS(node.uneven_remedy));
        printed++;
    }
}
