/* cluster_view.c - summarizes the status of all nodes. */
#include "client/ctl/cluster_view.h"

#include <stdio.h>
#include <string.h>

#include "client/ctl/coverage.h"
#include "client/weft_nodes.h"
#include "mesh/shared_config/shared_versions.h"

enum {
    PAUSE_MS = 20,         /* between two polls; too short to notice */
    STRICT_PAUSE_MS = 250, /* conditions last for seconds, and make the responses longer */
};

struct cluster_view cluster_view_of(const struct weft_result *result)
{
    struct cluster_view view = {.is_agreed = result->is_complete};
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    struct weft_status_row row, first = {0};
    while (weft_next_node(&nodes, &answer)) {
        view.nodes++;
        if (answer.error != WEFT_OK || !weft_next_status(&answer.rows, &row)) {
            view.is_agreed = false;
            continue;
        }
        if (view.answered++ == 0)
            first = row;
        view.ready += row.is_ready;
        view.topics_differ = view.topics_differ || row.topics_hash != first.topics_hash;
        if (row.members > view.members)
            view.members = row.members;
        view.is_agreed = view.is_agreed && row.members_hash == first.members_hash &&
                         row.directory_hash == first.directory_hash &&
                         row.topics_hash == first.topics_hash;
    }
    view.is_agreed = view.is_agreed && view.nodes > 0;
    return view;
}

void cluster_view_pause(const struct ctl *ctl)
{
    uint64_t now_ms = ctl_now_ms();
    uint64_t pause_ms = ctl_flag(ctl, FLAG_STRICT) != NULL ? STRICT_PAUSE_MS : PAUSE_MS;
    for (uint64_t next_ms = now_ms + pause_ms; now_ms < next_ms; now_ms = ctl_now_ms())
        (void)weft_run(ctl->client, (int)(next_ms - now_ms));
}

bool cluster_view_has_conflict(const struct status_row *row)
{
    return shared_versions_count(row->shared_versions) > 1;
}

bool cluster_view_append_named_note(const struct weft_result *result, char *text, size_t bytes)
{
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    uint64_t due = 0, hints = 0;
    size_t used = strlen(text);
    while (weft_next_node(&nodes, &answer)) {
        due += answer.error == WEFT_OK ? coverage_status(answer.rows).named_due : 0;
        hints += answer.error == WEFT_OK ? coverage_status(answer.rows).hints : 0;
    }
    if (due > 0)
        (void)snprintf(text + used, bytes - used, "; %llu named sessions unreplicated",
                       (unsigned long long)due);
    used = strlen(text);
    if (hints > 0)
        (void)snprintf(text + used, bytes - used, "; %llu hints for unreachable sessions",
                       (unsigned long long)hints);
    return due > 0 || hints > 0;
}

bool cluster_view_append_link_note(const struct weft_result *result, char *text, size_t bytes)
{
    struct weft_node_answer answer = {0};
    bool has_failed = false;
    while (coverage_next(result, &answer)) {
        if (answer.error != WEFT_OK || coverage_status(answer.rows).links_failed == 0)
            continue;
        size_t used = strlen(text);
        (void)snprintf(text + used, bytes - used, "%s%.*s",
                       has_failed ? ", " : "; failed links on ", (int)answer.node.bytes,
                       answer.node.data);
        has_failed = true;
    }
    return has_failed;
}
