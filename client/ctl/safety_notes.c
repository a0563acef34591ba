/* safety_notes.c - any node can host a session or sequence a topic, so the cluster is only as safe
 * as the node with the weakest settings. */
#include "client/ctl/safety_notes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/command.h"

#define PRINT_NOTE(...) (void)fprintf(stderr, "weftctl: note: " __VA_ARGS__)

enum { VALUE_BYTES = 24 };

struct range {
    unsigned lowest, highest;
};

struct survey {
    unsigned nodes;
    unsigned older;    /* nodes that do not know sessions.safety */
    unsigned majority; /* nodes on which it is `majority` */
    unsigned syncing;  /* nodes with topics.fsync `always` */
    struct range min_members, copies;
};

/* Copies a setting into `value` and returns that. It is empty if the node lacks the setting. */
static const char *find_setting(struct weft_rows rows, const char *name, char value[VALUE_BYTES])
{
    struct weft_setting_row row;
    value[0] = '\0';
    while (weft_next_setting(&rows, &row)) {
        if (row.name.bytes == strlen(name) && memcmp(row.name.data, name, row.name.bytes) == 0)
            (void)snprintf(value, VALUE_BYTES, "%.*s", (int)row.value.bytes, row.value.data);
    }
    return value;
}

static void widen_range(struct range *range, const char *value)
{
    unsigned number = (unsigned)strtoul(value, NULL, 10);
    range->lowest = MIN(range->lowest, number);
    range->highest = MAX(range->highest, number);
}

static void survey_node(struct survey *survey, struct weft_rows rows)
{
    char value[VALUE_BYTES];
    survey->nodes++;
    survey->majority += strcmp(find_setting(rows, "sessions.safety", value), "majority") == 0;
    survey->older += value[0] == '\0';
    survey->syncing += strcmp(find_setting(rows, "topics.fsync", value), "always") == 0;
    widen_range(&survey->min_members, find_setting(rows, "writes.min_members", value));
    widen_range(&survey->copies, find_setting(rows, "copies.number", value));
}

/* Counts only the replicas that every acknowledgement waits for. Further ones may lag. */
static void print_tolerance(const struct survey *survey)
{
    unsigned topics = MIN(MAX(survey->min_members.lowest, 2), survey->nodes) - 1;
    unsigned sessions =
        survey->majority == survey->nodes ? topics : MIN(topics, survey->copies.lowest);
    PRINT_NOTE("%u of %u nodes can be lost at once without losing acknowledged data\n", sessions,
               survey->nodes);
    if (survey->nodes <= survey->min_members.highest)
        PRINT_NOTE("writes.min_members is %u, so the loss of one more node stops all writes\n",
                   survey->min_members.highest);
    if (sessions < topics)
        PRINT_NOTE("topics tolerate the loss of %u, but durable sessions have copies.number %u; "
                   "sessions.safety majority protects both alike, with up to seven nodes\n",
                   topics, survey->copies.lowest);
}

static void print_difference(const char *name, struct range range)
{
    if (range.lowest != range.highest)
        PRINT_NOTE("%s differs between nodes, from %u to %u\n", name, range.lowest, range.highest);
}

static void print_contradictions(const struct survey *survey)
{
    print_difference("writes.min_members", survey->min_members);
    print_difference("copies.number", survey->copies);
    if (survey->majority == 0)
        return;
    if (survey->older > 0)
        PRINT_NOTE("sessions.safety majority is not in effect, because %u of %u nodes are older "
                   "than 0.6.0\n",
                   survey->older, survey->nodes);
    if (survey->majority + survey->older < survey->nodes)
        PRINT_NOTE("sessions.safety is majority on only %u of %u nodes\n", survey->majority,
                   survey->nodes);
    if (survey->syncing == 0)
        PRINT_NOTE("sessions.safety is majority, but topics.fsync is not always, so a power cut "
                   "can lose acknowledged data\n");
}

/* Prints nothing unless every node has reported its settings. */
static void print_settings_notes(const struct weft_result *settings)
{
    struct survey survey = {.min_members.lowest = UINT32_MAX, .copies.lowest = UINT32_MAX};
    struct weft_rows nodes = settings->nodes;
    struct weft_node_answer answer;
    if (settings->error != WEFT_OK || !settings->is_complete)
        return;
    while (weft_next_node(&nodes, &answer)) {
        if (answer.error != WEFT_OK)
            return;
        survey_node(&survey, answer.rows);
    }
    print_tolerance(&survey);
    print_contradictions(&survey);
}

void safety_notes_print(const struct ctl *ctl, const struct weft_result *status)
{
    struct weft_rows nodes = status->nodes;
    struct weft_node_answer answer;
    uint32_t members = 0, older = 0, syncing = 0, lowest = UINT32_MAX, highest = 0;
    for (; weft_next_node(&nodes, &answer); members++) {
        struct span rest = span_of(answer.rows.data, answer.rows.bytes);
        struct status_row row;
        enum error error;
        if (answer.error != WEFT_OK || !schema_group_next(&status_row_schema, &rest, &row, &error))
            continue;
        uint32_t value = row.min_members;
        lowest = value != 0 && value < lowest ? value : lowest;
        highest = value > highest ? value : highest;
        older += value == 0;
        syncing += row.syncs_always;
    }
    if (syncing > 0 && syncing < members)
        (void)fprintf(stderr, "weftctl: warning: topics.fsync is always on only %u of %u nodes\n",
                      syncing, members);
    if (highest > 1 && older > 0)
        (void)fprintf(stderr,
                      "weftctl: warning: majority writes are off, because %u of %u nodes are older "
                      "than 0.5.0\n",
                      older, members);
    if (highest > 1 && lowest <= members / 2)
        (void)fprintf(stderr,
                      "weftctl: warning: writes.min_members %u is no majority of %u nodes\n",
                      lowest, members);
    if (highest > 1)
        print_settings_notes(weft_settings_wait(ctl->client, NULL, ctl->timeout_ms));
}
