/* cmd_plan.c - implements `weftctl cluster plan`. It reads the members and their settings, and
 * prints the steps. There is no plan unless every member has answered, because a silent one may
 * have the lowest quorum. */
#include "client/ctl/cmd_plan.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "client/ctl/coverage.h"
#include "client/ctl/resize.h"
#include "client/ctl/setting_rows.h"
#include "client/ctl/values.h"
#include "client/weft_nodes.h"
#include "proto/command.h"

enum { TEXT_BYTES = 1024, NAMES_BYTES = 400, VALUE_BYTES = 24, LINE_COLUMNS = 80 };

const struct argp_option cmd_plan_options[] = {
    {"nodes", FLAG_NODES, "N", 0, "number of nodes to reach", 0},
    {0},
};

const char cmd_plan_help[] =
    "  weftctl cluster plan --nodes 5\n"
    "  weftctl cluster plan --nodes 3 -o json\n\n"
    "Changes nothing. Run it again after each step. Requires the permission view_mesh. Exit 1: the "
    "safety settings do not allow N nodes. Exit 4: nodes are missing, or do not answer.\n";

/* A set of node names, for a sentence. */
struct names {
    cJSON *list;
    char text[NAMES_BYTES]; /* as many as fit */
};

struct survey {
    struct resize_cluster cluster;
    struct resize_range replicas; /* copies.number */
    struct names absent, unready;
    struct names pinned;    /* members whose file does not determine the settings of a plan */
    struct names available; /* members whose sessions.safety is not majority */
    bool has_shared_expect; /* a member's `expect` comes from the shared configuration */
    bool needs_files;       /* a member takes `expect` only from its file, or a tool writes that */
};

/* ---- reading the cluster ---- */

static void add_name(struct names *names, struct weft_text name)
{
    char text[NAME_BYTES_MAX + 1];
    const cJSON *known;
    (void)snprintf(text, sizeof text, "%.*s", (int)name.bytes, name.data);
    if (names->list == NULL)
        names->list = cJSON_CreateArray();
    cJSON_ArrayForEach(known, names->list)
    {
        if (strcmp(known->valuestring, text) == 0)
            return;
    }
    cJSON_AddItemToArray(names->list, cJSON_CreateString(text));
    size_t used = strlen(names->text);
    if (used + strlen(text) + sizeof ", " <= sizeof names->text)
        (void)snprintf(names->text + used, sizeof names->text - used, "%s%s", used == 0 ? "" : ", ",
                       text);
}

static void widen_range(struct resize_range *range, uint32_t value)
{
    range->lowest = MIN(range->lowest, value);
    range->highest = MAX(range->highest, value);
}

static void read_planned_setting(struct survey *survey, const struct weft_node_answer *answer,
                                 const char *name, struct resize_range *range)
{
    const struct weft_setting_row row = setting_rows_find(answer->rows, name);
    widen_range(range, MAX(setting_rows_number(answer->rows, name), 1));
    if (setting_rows_is_pinned(&row))
        add_name(&survey->pinned, answer->node);
}

static void read_settings(struct survey *survey, const struct weft_node_answer *answer)
{
    struct resize_cluster *cluster = &survey->cluster;
    const struct weft_text safety = setting_rows_find(answer->rows, "sessions.safety").value;
    cluster->nodes++;
    read_planned_setting(survey, answer, "writes.min_members", &cluster->min_members);
    read_planned_setting(survey, answer, "expect", &cluster->expect);
    widen_range(&survey->replicas, setting_rows_number(answer->rows, "copies.number"));
    bool is_majority = span_equal(span_of(safety.data, safety.bytes), span_text("majority"));
    cluster->has_majority_sessions |= is_majority;
    cluster->has_files |= setting_rows_find(answer->rows, "topics.file").value.bytes > 0;
    cluster->lacks_drain |= setting_rows_number(answer->rows, "drain.limit") == 0;
    if (!is_majority)
        add_name(&survey->available, answer->node);
    const struct weft_setting_row expect = setting_rows_find(answer->rows, "expect");
    survey->has_shared_expect |= setting_rows_is_from(&expect, "shared");
    survey->needs_files |= setting_rows_find(answer->rows, "shared.file").value.bytes == 0 ||
                           setting_rows_number(answer->rows, "reload.interval") > 0;
}

/* A member that has started since a loss does not list the dead node, but expects it. */
static void read_status(struct survey *survey, const struct weft_node_answer *answer)
{
    const struct status_row row = coverage_status(answer->rows);
    if (!row.is_ready)
        add_name(&survey->unready, answer->node);
    for (struct span rest = row.expected; rest.bytes > 0;) {
        const struct span name = span_split(&rest, ',');
        add_name(&survey->absent,
                 (struct weft_text){.data = (const char *)name.data, .bytes = name.bytes});
    }
}

static int read_answers(struct survey *survey, const struct weft_result *result,
                        void (*read)(struct survey *, const struct weft_node_answer *))
{
    struct weft_node_answer answer = {0};
    if (result->error != WEFT_OK)
        return output_error_result(result);
    if (coverage_check(result) != EXIT_COMPLETE) {
        (void)output_error_report("PARTIAL", "there is no plan until every member answers");
        return EXIT_PARTIAL;
    }
    while (coverage_next(result, &answer))
        read(survey, &answer);
    return EXIT_COMPLETE;
}

/* Lists the dead last, so that a node that dies meanwhile is counted twice instead of never. */
static int read_cluster(const struct ctl *ctl, struct survey *survey)
{
    struct weft_member_row row;
    int code =
        read_answers(survey, weft_settings_wait(ctl->client, NULL, ctl->timeout_ms), read_settings);
    if (code == EXIT_COMPLETE)
        code = read_answers(survey, weft_status_wait(ctl->client, ctl->timeout_ms), read_status);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_result *members = weft_members_wait(ctl->client, true, ctl->timeout_ms);
    if (members->error != WEFT_OK)
        return output_error_result(members);
    for (struct weft_rows rows = members->rows; weft_next_member(&rows, &row);) {
        if (row.state == WEFT_MEMBER_DEAD)
            add_name(&survey->absent, row.name);
    }
    survey->cluster.absent = (uint32_t)cJSON_GetArraySize(survey->absent.list);
    return EXIT_COMPLETE;
}

/* ---- the document ---- */

__attribute__((format(printf, 1, 2))) static cJSON *format_text(const char *format, ...)
{
    char text[TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    return cJSON_CreateString(text);
}

static cJSON *describe_recovery(const struct survey *survey)
{
    const struct resize_cluster *cluster = &survey->cluster;
    if (cluster->absent > 0)
        return format_text(
            "Missing: %s. Start each missing node again with its data, or repair its network. If "
            "its machine is gone for good, run `weftctl node remove NAME` instead; a node that is "
            "only cut off looks dead too. Then run the plan again for the remaining steps.",
            survey->absent.text);
    return format_text(
        "Too few nodes are running for writes.min_members. Start the stopped nodes again with "
        "their data. Only if no other node exists any more, set writes.min_members to %u on every "
        "node and reload%s; data that only the lost nodes had is then gone. Then run the plan "
        "again for the remaining steps.",
        MAX(cluster->nodes / 2 + 1, 2), cluster->nodes == 1 ? ", and start one new node" : "");
}

/* Returns whether `weftctl cluster expect` is the way to change `expect`. With majority writes,
 * the files must be edited anyway. */
static bool shares_expect(const struct survey *survey)
{
    return survey->has_shared_expect ||
           (!survey->needs_files && !resize_uses_majority(&survey->cluster));
}

static cJSON *describe_setting(const struct survey *survey, uint32_t quorum, uint32_t expect)
{
    if (shares_expect(survey) && quorum > 1)
        return format_text("Set writes.min_members to %u on every node, and reload each (SIGHUP). "
                           "Then run `weftctl cluster expect %u`.",
                           quorum, expect);
    if (shares_expect(survey))
        return format_text("Run `weftctl cluster expect %u`.", expect);
    if (quorum > 1)
        return format_text("Set writes.min_members to %u and expect to %u on every node, and "
                           "reload each (SIGHUP).",
                           quorum, expect);
    return format_text("Set expect to %u on every node, and reload each (SIGHUP).", expect);
}

static cJSON *describe_step(const struct survey *survey, const struct resize_step *step)
{
    uint32_t quorum = step->after.min_members.highest, expect = step->after.expect.highest;
    const char *plural = step->count == 1 ? "" : "s";
    switch (step->action) {
    case RESIZE_SET:
        return describe_setting(survey, quorum, expect);
    case RESIZE_START:
        if (shares_expect(survey) && quorum == 1)
            return format_text("Start %u new node%s with the same files as the others.",
                               step->count, plural);
        return format_text("Start %u new node%s with writes.min_members %u and expect %u.",
                           step->count, plural, quorum, expect);
    case RESIZE_STOP:
        return format_text(
            "Stop %u node%s of your choice (SIGTERM), and wait for exit code 0%s. After any other "
            "code, start that node again and repeat this step. Delete no data yet.",
            step->count, plural,
            resize_uses_majority(&step->after) ? " and for view-installed in another node's log"
                                               : "");
    case RESIZE_VERIFY:
        return format_text("The resize is complete once this check passes. Only then delete the "
                           "machines or data of any stopped nodes.");
    case RESIZE_RECOVER:
        break;
    }
    return describe_recovery(survey);
}

static void add_state(cJSON *object, const struct resize_cluster *cluster)
{
    cJSON_AddNumberToObject(object, "nodes", cluster->nodes);
    cJSON_AddNumberToObject(object, "min_members", cluster->min_members.highest);
    cJSON_AddNumberToObject(object, "expect", cluster->expect.highest);
    cJSON_AddNumberToObject(object, "tolerated_failures", resize_tolerance(cluster));
}

/* Returns the last step. */
static struct resize_step add_steps(cJSON *steps, const struct survey *survey, uint32_t target)
{
    static const char *const actions[] = {
        [RESIZE_SET] = "set",       [RESIZE_START] = "start",     [RESIZE_STOP] = "stop",
        [RESIZE_VERIFY] = "verify", [RESIZE_RECOVER] = "recover",
    };
    struct resize_cluster cluster = survey->cluster;
    for (uint32_t number = 1;; number++) {
        const struct resize_step step = resize_next(&cluster, target);
        cJSON *row = values_add_row(steps);
        cJSON_AddNumberToObject(row, "step", number);
        cJSON_AddItemToObject(
            row, "check",
            step.check == RESIZE_NO_CHECK
                ? cJSON_CreateNull()
                : format_text("weftctl -t 60s check cluster --nodes %u%s", cluster.nodes,
                              step.check == RESIZE_STRICT_CHECK ? " --strict" : ""));
        cJSON_AddStringToObject(row, "action", actions[step.action]);
        cJSON_AddNumberToObject(row, "count", step.count);
        add_state(row, &step.after);
        cJSON_AddItemToObject(row, "text", describe_step(survey, &step));
        if (step.action == RESIZE_SET && shares_expect(survey))
            cJSON_AddItemToObject(
                row, "command",
                format_text("weftctl cluster expect %u", step.after.expect.highest));
        if (step.action == RESIZE_VERIFY || step.action == RESIZE_RECOVER)
            return step;
        cluster = step.after;
    }
}

#define ADD_NOTE(...) cJSON_AddItemToArray(notes, format_text(__VA_ARGS__))

static void add_state_notes(cJSON *notes, const struct survey *survey)
{
    const struct resize_cluster *now = &survey->cluster;
    if (resize_uses_majority(now) && resize_can_split(now))
        ADD_NOTE("writes.min_members %u is no majority of %u nodes, so a partition can lose "
                 "acknowledged writes until that is corrected.",
                 now->min_members.lowest, now->nodes + now->absent);
    if (now->has_majority_sessions && survey->available.list != NULL)
        ADD_NOTE("sessions.safety is majority on some nodes, but not on %s. The plan does not "
                 "change that; give all nodes the same value, and reload.",
                 survey->available.text);
    if (survey->unready.list != NULL)
        ADD_NOTE("Not ready: %s. If a node is starting or stopping, let it finish, and run the "
                 "plan again.",
                 survey->unready.text);
    if (resize_uses_majority(now) && now->expect.highest > now->nodes + now->absent)
        ADD_NOTE("The plan does not count nodes that were stopped gracefully. If one is only down "
                 "for maintenance, start it first, and run the plan again.");
}

static void add_plan_notes(cJSON *notes, const struct survey *survey,
                           const struct resize_cluster *end)
{
    const struct resize_cluster *now = &survey->cluster;
    uint32_t quorum = end->min_members.highest;
    if (survey->pinned.list != NULL)
        ADD_NOTE("A flag or an environment variable sets expect or writes.min_members on %s, and "
                 "overrides the file. To change such a value, restart one node at a time.",
                 survey->pinned.text);
    if (end->nodes < now->nodes && now->lacks_drain)
        ADD_NOTE("A node without drain.limit stops without handing its sessions over. Set it "
                 "first, for example to 25s, which needs a restart.");
    if (end->nodes < now->nodes)
        ADD_NOTE("Make sure that the seeds of all nodes, and the addresses that clients and "
                 "weftctl use, include nodes that stay.");
    if (resize_uses_majority(end) && end->nodes % 2 == 0)
        ADD_NOTE("%u nodes tolerate no more failures than %u.", end->nodes, end->nodes - 1);
    if (!end->has_majority_sessions && quorum > survey->replicas.lowest + 1)
        ADD_NOTE("With copies.number %u, fewer than %u nodes hold a durable session, so the loss "
                 "of a minority can lose it. sessions.safety majority prevents that with up to 7 "
                 "nodes.",
                 survey->replicas.lowest, quorum);
}

/* ---- output ---- */

/* Wraps the text at spaces, and indents it by the width of the label. */
static void print_paragraph(const char *label, const char *text)
{
    const size_t indent = strlen(label), width = LINE_COLUMNS - indent;
    for (; text != NULL && *text != '\0'; label = "") {
        char line[TEXT_BYTES];
        size_t bytes = strcspn(text, " ");
        for (size_t at = bytes; at <= MIN(width, strlen(text)); at++)
            bytes = text[at] == ' ' || text[at] == '\0' ? at : bytes;
        (void)snprintf(line, sizeof line, "%.*s", (int)bytes, text);
        printf("%*s", (int)indent, label);
        values_show(stdout, line);
        (void)putchar('\n');
        text += bytes + strspn(text + bytes, " ");
    }
}

static void print_step(const cJSON *step, unsigned number)
{
    char label[VALUE_BYTES];
    const char *check = cJSON_GetStringValue(cJSON_GetObjectItem(step, "check"));
    int indent = snprintf(label, sizeof label, "%u. ", number);
    (void)putchar('\n');
    if (check != NULL) {
        printf("%sCheck first: %s\n", label, check);
        memset(label, ' ', strlen(label));
    }
    print_paragraph(label, cJSON_GetStringValue(cJSON_GetObjectItem(step, "text")));
    if (step->next != NULL &&
        cJSON_GetNumberValue(cJSON_GetObjectItem(step, "tolerated_failures")) < 1)
        printf("%*sNO FAILURE IS TOLERATED after this step: writes stop if any node fails.\n",
               indent, "");
}

static void print_range(const char *name, struct resize_range range)
{
    printf(", %s %u", name, range.lowest);
    if (range.highest != range.lowest)
        printf(" to %u (nodes differ)", range.highest);
}

static void print_state(const char *label, const struct resize_cluster *cluster)
{
    uint32_t failures = resize_tolerance(cluster);
    printf("%s %u node%s", label, cluster->nodes, cluster->nodes == 1 ? "" : "s");
    if (cluster->absent > 0)
        printf(" and %u missing", cluster->absent);
    print_range("writes.min_members", cluster->min_members);
    print_range("expect", cluster->expect);
    if (!resize_uses_majority(cluster))
        printf("; writes need no majority\n");
    else if (cluster->nodes < cluster->min_members.lowest)
        printf("; WRITES ARE REFUSED\n");
    else if (failures == 0)
        printf("; NO FAILURE IS TOLERATED\n");
    else
        printf("; tolerates %u failure%s\n", failures, failures == 1 ? "" : "s");
}

static void print_plan(const cJSON *notes, const cJSON *steps)
{
    const cJSON *item;
    unsigned number = 0;
    cJSON_ArrayForEach(item, notes)
    {
        print_paragraph("Note:   ", item->valuestring);
    }
    cJSON_ArrayForEach(item, steps)
    {
        print_step(item, ++number);
    }
    if (number > 1)
        printf("\nRun the plan again after each step, to confirm it and to see what remains.\n");
}

static int write_plan(const struct ctl *ctl, const struct survey *survey, uint32_t target)
{
    static const struct output_column columns[] = {
        {.name = "step"},   {.name = "check"},
        {.name = "action"}, {.name = "count"},
        {.name = "nodes"},  {.name = "min_members"},
        {.name = "expect"}, {.name = "tolerated_failures"},
        {.name = "text"},
    };
    static const struct output_view view = {.list = "steps", OUTPUT_COLUMNS(columns)};
    const char *refusal = resize_refusal(&survey->cluster, target);
    if (refusal != NULL)
        return output_error_report("UNSATISFIED_CONSTRAINT", "--nodes is %u, but %s", target,
                                   refusal);
    cJSON *document = cJSON_CreateObject();
    cJSON_AddNumberToObject(document, "target", target);
    add_state(cJSON_AddObjectToObject(document, "current"), &survey->cluster);
    cJSON_AddItemToObject(document, "missing",
                          survey->absent.list == NULL ? cJSON_CreateArray()
                                                      : cJSON_Duplicate(survey->absent.list, true));
    cJSON *notes = cJSON_AddArrayToObject(document, "notes");
    cJSON *steps = cJSON_AddArrayToObject(document, "steps");
    const struct resize_step last = add_steps(steps, survey, target);
    const int code = last.action == RESIZE_VERIFY ? EXIT_COMPLETE : EXIT_PARTIAL;
    add_state_notes(notes, survey);
    if (code == EXIT_COMPLETE)
        add_plan_notes(notes, survey, &last.after);
    if (output_is_rows_only(&ctl->output)) {
        for (const cJSON *note = cJSON_GetArrayItem(notes, 0); note != NULL; note = note->next)
            output_error_note("note", "%s", note->valuestring);
    }
    if (ctl->output.format != OUTPUT_TABLE && ctl->output.format != OUTPUT_WIDE)
        return output_finish(&ctl->output, document, &view) == EXIT_COMPLETE ? code : EXIT_ERROR;
    print_state("Now:   ", &survey->cluster);
    if (code == EXIT_COMPLETE)
        print_state("Target:", &last.after);
    print_plan(notes, steps);
    cJSON_Delete(document);
    return code;
}

int cmd_plan_run(struct ctl *ctl)
{
    const struct resize_range empty = {.lowest = UINT32_MAX};
    struct survey survey = {.cluster = {.min_members = empty, .expect = empty}, .replicas = empty};
    uint64_t target = 0;
    if (!ctl_count(ctl, FLAG_NODES, "--nodes", 1, RESIZE_NODES_MAX, 0, &target))
        return EXIT_USAGE;
    if (target == 0)
        return output_error_usage("cluster plan needs --nodes N, the size to reach");
    int code = ctl_connect(ctl);
    if (code == EXIT_COMPLETE)
        code = read_cluster(ctl, &survey);
    if (code == EXIT_COMPLETE)
        code = write_plan(ctl, &survey, (uint32_t)target);
    cJSON_Delete(survey.absent.list);
    cJSON_Delete(survey.unready.list);
    cJSON_Delete(survey.pinned.list);
    cJSON_Delete(survey.available.list);
    return code;
}
