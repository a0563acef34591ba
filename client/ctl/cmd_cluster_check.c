/* cmd_cluster_check.c - implements `weftctl check cluster`. */
#include "client/ctl/cmd_cluster_check.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <string.h>

#include "client/ctl/check_notes.h"
#include "client/ctl/cluster_view.h"
#include "client/ctl/coverage.h"
#include "client/ctl/storage_check.h"
#include "client/ctl/values.h"
#include "client/weft_nodes.h"
#include "proto/command.h"

enum {
    /* The normal replication backlog while sessions change: a constant plus a fraction of all
     * sessions. */
    BACKLOG_BASE = 100,
    BACKLOG_DIVISOR = 50,
    /* The minimum timeout of each probe, however late it starts. With less, a briefly busy node
     * would be reported as lost at the end of the wait. */
    PROBE_TIMEOUT_MIN_MS = 2000,
};

enum verdict { VERDICT_OK, VERDICT_WARNING, VERDICT_CRITICAL, VERDICT_UNKNOWN };

static int print_verdict(const struct ctl *ctl, enum verdict verdict, const char *text)
{
    static const char *const names[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};
    if (!output_is_json(&ctl->output)) {
        printf("%s: ", names[verdict]);
        values_show(stdout, text);
        (void)putchar('\n');
        return (int)verdict;
    }
    static const struct output_view view = {0};
    cJSON *document = cJSON_CreateObject();
    cJSON_AddStringToObject(document, "status", names[verdict]);
    values_add_text(document, "text", values_text(text));
    (void)output_write(&ctl->output, document, &view);
    cJSON_Delete(document);
    return (int)verdict;
}

/* Returns the backlog of session replicas if it exceeds a few milliseconds of changes, else 0. A
 * member has then joined or left, and sessions would be lost with the next node failure. */
static uint64_t replica_backlog(const struct weft_result *result)
{
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    struct weft_status_row row;
    uint64_t due = 0, sessions = 0;
    while (weft_next_node(&nodes, &answer)) {
        due += answer.error == WEFT_OK ? coverage_status(answer.rows).copies_due : 0;
        if (answer.error == WEFT_OK && weft_next_status(&answer.rows, &row))
            sessions += row.sessions_here;
    }
    return due > BACKLOG_BASE + sessions / BACKLOG_DIVISOR ? due : 0;
}

/* Describes what is wrong with the shared configuration, or returns NULL. */
static const char *config_error(const struct weft_result *result)
{
    struct weft_rows nodes = result->nodes;
    struct weft_node_answer answer;
    const char *error_text = NULL;
    while (weft_next_node(&nodes, &answer)) {
        struct status_row row =
            answer.error == WEFT_OK ? coverage_status(answer.rows) : (struct status_row){0};
        if (cluster_view_has_conflict(&row))
            return "two versions of the shared configuration conflict: pull, decide, push";
        if (row.shared_is_refused)
            error_text = "a node refuses the shared configuration: see its log";
    }
    return error_text;
}

/* An error in the check's own login or permissions is no evidence about the cluster. */
static enum verdict verdict_of_error(enum weft_error error)
{
    return error == WEFT_ACCESS_DENIED ? VERDICT_UNKNOWN : VERDICT_CRITICAL;
}

/* Names the members that have answered, but are not ready. */
static void append_unready_note(const struct weft_result *result, char *text, size_t bytes)
{
    struct weft_node_answer answer = {0};
    struct weft_status_row row;
    const char *separator = "; not ready: ";
    while (coverage_next(result, &answer)) {
        if (answer.error != WEFT_OK || !weft_next_status(&answer.rows, &row) || row.is_ready)
            continue;
        size_t used = strlen(text);
        (void)snprintf(text + used, bytes - used, "%s%.*s", separator, (int)answer.node.bytes,
                       answer.node.data);
        separator = ", ";
    }
}

/* Evaluates the nodes' status without their conditions, and describes the result in *text. */
static enum verdict evaluate_status(const struct weft_result *result, uint32_t expected, char *text,
                                    size_t text_bytes)
{
    struct cluster_view view = cluster_view_of(result);
    bool are_all_ready = view.ready == view.nodes;
    if (view.ready >= expected && are_all_ready)
        (void)snprintf(text, text_bytes, "%u nodes ready%s, hashes %s", view.ready,
                       view.ready == expected ? "" : " (more than expected)",
                       view.is_agreed ? "equal" : "differ");
    else
        (void)snprintf(text, text_bytes, "%u of %u nodes ready; %u answered of %u members",
                       view.ready, expected, view.answered, view.nodes);
    bool has_failed_link = cluster_view_append_link_note(result, text, text_bytes);
    append_unready_note(result, text, text_bytes);
    if (view.ready < expected || !are_all_ready || has_failed_link)
        return VERDICT_CRITICAL;
    uint64_t due = replica_backlog(result);
    size_t used = strlen(text);
    if (due > 0)
        used += (size_t)snprintf(text + used, text_bytes - used, "; %llu copies of sessions due",
                                 (unsigned long long)due);
    const char *error_text = config_error(result);
    if (error_text != NULL)
        (void)snprintf(text + used, text_bytes - used, "; %s", error_text);
    bool has_named_due = cluster_view_append_named_note(result, text, text_bytes);
    if (due > 0 || error_text != NULL || has_named_due)
        return VERDICT_WARNING;
    return view.ready != expected || !view.is_agreed ? VERDICT_WARNING : VERDICT_OK;
}

/* Probes the cluster once, and describes the result in *text. Sets *status if there is one, which
 * is valid until the client's next call. */
static enum verdict probe_cluster(struct ctl *ctl, uint32_t expected, char *text, size_t text_bytes,
                                  const struct weft_result **status)
{
    const struct weft_result *result = weft_status_wait(ctl->client, ctl->timeout_ms);
    if (result->error != WEFT_OK) {
        (void)snprintf(text, text_bytes, "%s: %.*s", weft_error_name(result->error),
                       (int)result->text.bytes, result->text.data);
        return verdict_of_error(result->error);
    }
    *status = result;
    enum verdict verdict = evaluate_status(result, expected, text, text_bytes);
    bool fails_strict = ctl_flag(ctl, FLAG_STRICT) != NULL &&
                        check_notes_append_conditions(result, text, text_bytes);
    return fails_strict && verdict == VERDICT_OK ? VERDICT_WARNING : verdict;
}

/* Returns whether a single node was requested but refused the session. The library then moved to
 * another node, whose status is no evidence about the first. */
static bool is_elsewhere(const struct ctl *ctl)
{
    return strchr(ctl->servers, ',') == NULL && ctl->servers_failed > 0;
}

/* Probes the cluster, unless the requested node itself is not ready. */
static enum verdict check_cluster(struct ctl *ctl, uint32_t expected, char *text, size_t text_bytes,
                                  const struct weft_result **status)
{
    if (!is_elsewhere(ctl))
        return probe_cluster(ctl, expected, text, text_bytes, status);
    (void)snprintf(text, text_bytes, "the node at %s is not ready; the node %s is", ctl->servers,
                   weft_node(ctl->client));
    return VERDICT_CRITICAL;
}

/* Adds the storage findings, if requested. Waiting would not help, so they are queried once. */
static enum verdict add_storage(struct ctl *ctl, uint32_t expected, enum verdict verdict,
                                char *text, size_t text_bytes)
{
    if (ctl_flag(ctl, FLAG_STORAGE) == NULL || verdict == VERDICT_UNKNOWN)
        return verdict;
    const struct weft_result *result = weft_counters_wait(ctl->client, NULL, ctl->timeout_ms);
    enum verdict found = VERDICT_CRITICAL;
    size_t used = strlen(text);
    if (result->error == WEFT_OK)
        found = (enum verdict)storage_check(result, expected, text, text_bytes);
    else
        (void)snprintf(text + used, text_bytes - used, "; storage: %s",
                       weft_error_name(result->error));
    return found > verdict ? found : verdict;
}

int cmd_cluster_check_abort(const struct ctl *ctl)
{
    if (output_is_json(&ctl->output)) /* the problem is on stdout already */
        return VERDICT_UNKNOWN;
    return print_verdict(ctl, VERDICT_UNKNOWN, output_error_last());
}

/* Reports why ctl_connect failed. timeout_text: the message if no node responded. */
static int report_no_session(const struct ctl *ctl, const char *timeout_text)
{
    if (ctl->client == NULL) /* options such as a key file can't be used */
        return print_verdict(ctl, VERDICT_UNKNOWN, output_error_last());
    if (ctl->refusal != WEFT_OK)
        return print_verdict(ctl, verdict_of_error(ctl->refusal), output_error_last());
    return print_verdict(ctl, VERDICT_CRITICAL, timeout_text);
}

int cmd_cluster_check(struct ctl *ctl)
{
    uint64_t expected = 0;
    if (!ctl_count(ctl, FLAG_NODES, "--nodes", 1, 10000, 0, &expected))
        return VERDICT_UNKNOWN;
    if (expected == 0) {
        (void)output_error_usage("check cluster needs --nodes N");
        return VERDICT_UNKNOWN;
    }
    uint64_t end_ms = ctl_now_ms() + ctl->timeout_ms;
    uint32_t least_ms =
        ctl->timeout_ms < PROBE_TIMEOUT_MIN_MS ? ctl->timeout_ms : PROBE_TIMEOUT_MIN_MS;
    char text[512] = "no node answers";
    ctl->keeps_dialing = true;
    output_error_use_json(false); /* the verdict is the only output */
    for (;;) {
        if (ctl_connect(ctl) != EXIT_COMPLETE)
            return report_no_session(ctl, text);
        /* A probe can be lost while a link is rebuilt, so it leaves time for another. */
        uint32_t whole_ms = ctl->timeout_ms;
        ctl->timeout_ms = whole_ms / 2 < least_ms ? least_ms : whole_ms / 2;
        const struct weft_result *status = NULL;
        enum verdict verdict = check_cluster(ctl, (uint32_t)expected, text, sizeof text, &status);
        ctl->timeout_ms = whole_ms;
        uint64_t now_ms = ctl_now_ms();
        if (verdict == VERDICT_OK || now_ms >= end_ms) {
            if (status != NULL)
                (void)coverage_check(status); /* names the members that did not answer */
            if (status != NULL &&
                check_notes_print(ctl, status, verdict == VERDICT_OK, text, sizeof text))
                verdict = VERDICT_WARNING;
            verdict = add_storage(ctl, (uint32_t)expected, verdict, text, sizeof text);
            return print_verdict(ctl, verdict, text);
        }
        uint32_t left_ms = (uint32_t)(end_ms - now_ms);
        ctl->timeout_ms = left_ms < least_ms ? least_ms : left_ms;
        cluster_view_pause(ctl);
        if (is_elsewhere(ctl))
            weft_destroy(&ctl->client); /* so that the next probe uses the same node */
    }
}
