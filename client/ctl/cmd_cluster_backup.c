/* cmd_cluster_backup.c - drives the steps of proto/backup.h. Only the beginning is retried, because
 * a member forgets each page when it has sent it. */
#include "client/ctl/cmd_cluster_backup.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/random.h>

#include "client/ctl/cmd_remove.h"
#include "client/ctl/coverage.h"
#include "client/lib/core/query.h"
#include "daemon/storage/backup_file.h"

enum {
    MEMBERS_MAX = 10000,           /* as gossip.members_max */
    CHECK_MS = BACKUP_IDLE_MS / 6, /* keeps the members waiting while another one is read */
    END_MS = 2000,                 /* a silent member abandons the backup by itself */
    RETRY_MS = 250,
    BARRIER_POLL_MS = 10,
    NAMED_BYTES_MAX = 512, /* of the absent nodes, in a message */
};

struct backup_run {
    struct ctl *ctl;
    uint64_t id, nodes_min; /* nodes_min 0: the members' `expect` */
    enum backup_step step;
    bool is_answered;
    enum weft_error error; /* the first failure */
    char errmsg[1024];
    /* From the beginning: */
    uint64_t members;
    uint32_t count, expect, copies;  /* the highest expect, the lowest copies.number */
    char source[NAME_BYTES_MAX + 1]; /* supplies the topics and the shared configuration */
    uint8_t versions[SHARED_VERSIONS_BYTES_MAX];
    size_t versions_bytes;
    char names[MEMBERS_MAX][NAME_BYTES_MAX + 1];
    char absent[2 * EXPECTED_NAMES_BYTES_MAX]; /* those that have not left, as in " b, c," */
    /* While reading: */
    struct backup_page page; /* the last one; its data is no longer valid */
    uint64_t checked_ms, sessions, bytes;
    size_t record_bytes;
    uint8_t record[DISK_SEAL_BYTES + BACKUP_RECORD_BYTES_MAX]; /* from DISK_MAGIC_BYTES on */
    struct backup_file file;
};

static void __attribute__((format(printf, 3, 4)))
fail(struct backup_run *run, enum weft_error error, const char *format, ...)
{
    va_list arguments;
    if (run->error != WEFT_OK)
        return;
    run->error = error;
    va_start(arguments, format);
    (void)vsnprintf(run->errmsg, sizeof run->errmsg, format, arguments);
    va_end(arguments);
}

static void fail_node(struct backup_run *run, struct weft_text node, enum weft_error error,
                      struct weft_text text)
{
    struct span name = node.bytes > 0 ? span_of(node.data, node.bytes) : span_text("this node");
    struct span why = text.bytes > 0 ? span_of(text.data, text.bytes) : span_text("no answer");
    fail(run, error, "%.*s: %.*s", (int)name.bytes, (const char *)name.data, (int)why.bytes,
         (const char *)why.data);
}

/* ---- answers ---- */

static void add_member(struct backup_run *run, struct weft_text name,
                       const struct backup_page *page)
{
    if (run->count == 0)
        run->members = page->members;
    bool is_first_shared = page->versions.bytes > 0 && run->versions_bytes == 0;
    if (run->count == 0 || is_first_shared) /* the connected node answers first */
        (void)snprintf(run->source, sizeof run->source, "%.*s", (int)name.bytes, name.data);
    if (is_first_shared) {
        memcpy(run->versions, page->versions.data, page->versions.bytes);
        run->versions_bytes = page->versions.bytes;
    }
    if (page->versions.bytes > 0 &&
        !span_equal(page->versions, span_of(run->versions, run->versions_bytes)))
        fail(run, WEFT_CLUSTER_REPARTITION, "the nodes have different shared configurations");
    run->expect = page->expect > run->expect ? page->expect : run->expect;
    if (run->count == 0 || page->copies < run->copies)
        run->copies = page->copies;
    if (run->count < MEMBERS_MAX)
        (void)snprintf(run->names[run->count++], sizeof run->names[0], "%.*s", (int)name.bytes,
                       name.data);
}

static void add_page(struct backup_run *run, const struct backup_page *page)
{
    uint8_t *content = run->record + DISK_MAGIC_BYTES;
    if (page->index != run->page.index + 1 ||
        page->data.bytes > BACKUP_RECORD_BYTES_MAX - run->record_bytes) {
        fail(run, WEFT_INVALID_MESSAGE, "a page is missing or too large");
        return;
    }
    run->page = *page;
    if (page->data.bytes > 0)
        memcpy(content + run->record_bytes, page->data.data, page->data.bytes);
    run->record_bytes += page->data.bytes;
    run->bytes += page->data.bytes;
    if (page->record == 0)
        return;
    if (page->record == BACKUP_RECORD_SHARED) /* as daemon/storage/shared_file.h specifies */
        backup_file_write_shared(&run->file, span_of(run->record, disk_seal(run->record, "WEFTSHD1",
                                                                            run->record_bytes)));
    else
        backup_file_write(&run->file, (enum backup_record)page->record,
                          span_of(content, run->record_bytes));
    run->record_bytes = 0;
    if (run->file.reason != 0)
        fail(run, WEFT_INTERNAL, "cannot write it: %s", strerror(run->file.reason));
}

static void on_result(struct weft_client *client, const struct weft_result *result, void *user)
{
    struct backup_run *run = user;
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    struct backup_page page = {0};
    (void)client;
    run->is_answered = true;
    if (run->step == BACKUP_STEP_END)
        return;
    if (result->error == WEFT_INVALID_ARGUMENT) /* no live member has the name any more */
        fail(run, WEFT_CLUSTER_REPARTITION, "the members changed during the backup");
    else if (result->error != WEFT_OK)
        fail_node(run, result->node, result->error, result->text);
    while (run->error == WEFT_OK && weft_next_node(&nodes, &answer)) {
        if (answer.error != WEFT_OK)
            fail_node(run, answer.node, answer.error, answer.text);
        else if (!query_next_row(&backup_page_schema, &answer.rows, &page))
            fail(run, WEFT_LIMIT_REACHED, "the node has no memory for a page (memory.queues)");
        else if (run->step == BACKUP_STEP_BEGIN)
            add_member(run, answer.node, &page);
        else if (run->step != BACKUP_STEP_CHECK)
            add_page(run, &page);
        if (page.members != run->members)
            fail(run, WEFT_CLUSTER_REPARTITION, "the nodes do not agree on the members");
    }
    if (!result->is_complete)
        fail(run, WEFT_CLUSTER_ROUTING, "not all members have answered");
}

/* ---- steps ---- */

/* Runs a step on one member, or on all (NULL). Returns whether nothing has failed so far. */
static bool run_step(struct backup_run *run, enum backup_step step, const char *node)
{
    struct command command = {.verb = COMMAND_BACKUP,
                              .node = span_text(node),
                              .backup = run->id,
                              .backup_step = (uint8_t)step};
    bool is_end = step == BACKUP_STEP_END;
    run->step = step;
    run->is_answered = false;
    enum weft_error error =
        query_send_command(run->ctl->client, &command, (struct span){0},
                           is_end ? END_MS : run->ctl->timeout_ms, on_result, run);
    while (error == WEFT_OK && !run->is_answered)
        (void)weft_run(run->ctl->client, RETRY_MS);
    if (error != WEFT_OK && !is_end)
        fail(run, error, "the connection to the cluster was lost");
    if (ctl_is_stopped() && !is_end)
        fail(run, WEFT_CANCELLED, "interrupted");
    if (node == NULL)
        run->checked_ms = ctl_now_ms();
    return run->error == WEFT_OK;
}

/* Removes a name from run->absent, and appends it again if is_absent. */
static void set_absent(struct backup_run *run, struct weft_text name, bool is_absent)
{
    char item[NAME_BYTES_MAX + 3];
    (void)snprintf(item, sizeof item, " %.*s,", (int)name.bytes, name.data);
    char *found = strstr(run->absent, item);
    if (found != nullptr)
        memmove(found, found + strlen(item), strlen(found + strlen(item)) + 1);
    size_t used = strlen(run->absent);
    if (is_absent && used + strlen(item) < sizeof run->absent)
        memcpy(run->absent + used, item, strlen(item) + 1);
}

/* Fills in run->absent, and returns the number of lost nodes, including those that have left with
 * their files. A node that has started since a loss has no such member, but expects it. */
static uint32_t find_absent(struct backup_run *run, const struct weft_result *status)
{
    struct weft_member_row row;
    uint32_t dead = 0, expected = cmd_remove_list_expected(status, run->absent, sizeof run->absent);
    const struct weft_result *result =
        weft_members_wait(run->ctl->client, true, run->ctl->timeout_ms);
    if (result->error != WEFT_OK)
        fail_node(run, result->node, result->error, result->text);
    for (struct weft_rows rows = result->rows; weft_next_member(&rows, &row);) {
        dead += row.state == WEFT_MEMBER_DEAD;
        if (row.state == WEFT_MEMBER_DEAD || row.state == WEFT_MEMBER_LEFT)
            set_absent(run, row.name, row.state == WEFT_MEMBER_DEAD);
    }
    return MAX(dead, expected);
}

/* The members on one side of a partition agree with each other, and still lack what the other side
 * has acknowledged. Any node that has not stopped in order may be such a side. Nodes that have left
 * matter if they may have all copies of a session. */
static void check_size(struct backup_run *run)
{
    struct weft_node_answer answer = {0};
    uint32_t expected = run->nodes_min > 0 ? (uint32_t)run->nodes_min : run->expect;
    uint32_t missing = expected > run->count ? expected - run->count : 0, quorum = 0;
    const struct weft_result *status = weft_status_wait(run->ctl->client, run->ctl->timeout_ms);
    if (status->error != WEFT_OK)
        fail_node(run, status->node, status->error, status->text);
    if (run->nodes_min == 0 && coverage_next(status, &answer) && answer.error == WEFT_OK)
        quorum = coverage_status(answer.rows).min_members;
    uint32_t lost = find_absent(run, status);
    lost = MAX(lost, missing);
    if (run->nodes_min == 0 && run->absent[0] != '\0')
        fail(run, WEFT_CLUSTER_REPARTITION,
             "%u of %u nodes are unreachable, and may have newer data:%.*s; reconnect or start "
             "them, run `weftctl node remove NAME` for one that is gone for good, or pass --nodes "
             "%u to back up the others",
             lost, lost + run->count, (int)MIN(strlen(run->absent) - 1, NAMED_BYTES_MAX),
             run->absent, run->count);
    if (missing > 0 && missing >= quorum)
        fail(run, WEFT_CLUSTER_REPARTITION,
             "only %u of %u nodes are alive; --nodes sets the number", run->count, expected);
    if (run->nodes_min == 0 && (lost >= run->count || lost > run->copies))
        fail(run, WEFT_CLUSTER_REPARTITION,
             "%u of %u nodes are unreachable, and may have newer data; if they are gone, pass "
             "--nodes %u",
             lost, lost + run->count, run->count);
}

/* Begins on all members, and waits up to the timeout for a cluster that is changing. */
static bool begin_members(struct backup_run *run)
{
    uint64_t end_ms = ctl_now_ms() + run->ctl->timeout_ms;
    for (;;) {
        if (run_step(run, BACKUP_STEP_BEGIN, NULL))
            check_size(run);
        if (run->error != WEFT_CLUSTER_REPARTITION || ctl_now_ms() >= end_ms || ctl_is_stopped())
            return run->error == WEFT_OK;
        (void)run_step(run, BACKUP_STEP_END, NULL);
        for (uint64_t at_ms = ctl_now_ms() + RETRY_MS; ctl_now_ms() < at_ms;)
            (void)weft_run(run->ctl->client, RETRY_MS);
        run->error = WEFT_OK;
        run->count = run->expect = 0;
        run->versions_bytes = 0;
    }
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(a, b);
}

static void read_member(struct backup_run *run, enum backup_step step, const char *name)
{
    uint64_t end_ms = ctl_now_ms() + run->ctl->timeout_ms;
    run->page = (struct backup_page){0};
    while (run->error == WEFT_OK && run_step(run, step, name) && !run->page.is_last) {
        if (run->page.data.bytes == 0 && ctl_now_ms() >= end_ms)
            fail(run, WEFT_TIMEOUT, "%s: has not received the other members' topics in time", name);
        else if (run->page.data.bytes == 0)
            (void)weft_run(run->ctl->client, BARRIER_POLL_MS);
        if (ctl_now_ms() - run->checked_ms >= CHECK_MS)
            (void)run_step(run, BACKUP_STEP_CHECK, NULL);
    }
    run->sessions += run->page.sessions;
}

static void write_backup(struct backup_run *run, const char *path)
{
    if (!backup_file_create(&run->file, path)) {
        fail(run, WEFT_INVALID_ARGUMENT, "cannot create %.400s: %s", path, strerror(errno));
        return;
    }
    qsort(run->names, run->count, sizeof run->names[0], compare_names);
    for (uint32_t i = 0; i < run->count; i++) {
        if (strcmp(run->names[i], run->source) != 0)
            read_member(run, BACKUP_STEP_READ_SESSIONS, run->names[i]);
    }
    /* Last, so that no other member buffers sessions while the topics are read. */
    read_member(run, BACKUP_STEP_READ_ALL, run->source);
    if (run->error != WEFT_OK || !run_step(run, BACKUP_STEP_CHECK, NULL))
        backup_file_discard(&run->file);
    else if (!backup_file_commit(&run->file))
        fail(run, WEFT_INTERNAL, "cannot write it: %s", strerror(errno));
}

static int report_success(const struct backup_run *run, const char *path)
{
    static const struct output_column columns[] = {
        {"file", "FILE", NULL, OUTPUT_TEXT, false},
        {"nodes", "NODES", NULL, OUTPUT_NUMBER, false},
        {"sessions", "SESSIONS", NULL, OUTPUT_NUMBER, false},
        {"bytes", "DATA BYTES", NULL, OUTPUT_NUMBER, false},
    };
    static const struct output_view view = {OUTPUT_COLUMNS(columns)};
    if (run->absent[0] != '\0')
        (void)fprintf(stderr,
                      "weftctl: warning: the backup lacks what only these unreachable nodes "
                      "have:%.*s\n",
                      (int)MIN(strlen(run->absent) - 1, NAMED_BYTES_MAX), run->absent);
    if (strcmp(path, "-") == 0) {
        fprintf(stderr, "weftctl: backed up %u nodes with %llu sessions\n", run->count,
                (unsigned long long)run->sessions);
        return EXIT_COMPLETE;
    }
    cJSON *document = cJSON_CreateObject();
    cJSON_AddStringToObject(document, "file", path);
    cJSON_AddNumberToObject(document, "nodes", run->count);
    cJSON_AddNumberToObject(document, "sessions", (double)run->sessions);
    cJSON_AddNumberToObject(document, "bytes", (double)run->bytes);
    return output_finish(&run->ctl->output, document, &view);
}

static int back_up(struct backup_run *run, const char *path)
{
    if (!ctl_count(run->ctl, FLAG_NODES, "--nodes", 1, MEMBERS_MAX, 0, &run->nodes_min))
        return EXIT_USAGE;
    const char *refusal = backup_file_check_path(&run->file, path);
    if (refusal != NULL)
        return output_error_usage("%s %s", strcmp(path, "-") == 0 ? "standard output" : path,
                                  refusal);
    if (getentropy(&run->id, sizeof run->id) != 0)
        return output_error_report("INTERNAL", "no random numbers: %s", strerror(errno));
    int code = ctl_connect(run->ctl);
    if (code != EXIT_COMPLETE)
        return code;
    ctl_catch_signals();
    if (begin_members(run))
        write_backup(run, path);
    (void)run_step(run, BACKUP_STEP_END, NULL);
    if (run->error != WEFT_OK)
        return output_error_report(weft_error_name(run->error), "no backup was made: %s",
                                   run->errmsg);
    return report_success(run, path);
}

int cmd_cluster_backup_run(struct ctl *ctl)
{
    struct backup_run *run = calloc(1, sizeof *run);
    if (run == NULL)
        return output_error_report("INTERNAL", "out of memory");
    run->ctl = ctl;
    int code = back_up(run, ctl->words[0]);
    free(run);
    return code;
}
