#include "client/ctl/config_exchange.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/ctl/coverage.h"
#include "client/ctl/ctl.h"
#include "client/ctl/values.h"
#include "common/name_set.h"
#include "mesh/shared_config/shared_text.h"
#include "mesh/shared_config/shared_versions.h"

enum { PAUSE_MS = 50 };

/* ---- pulling ---- */

/* Copies a row out of the last result. Returns false if out of memory. */
static bool copy_row(struct config_pulled *pulled, const struct weft_config_row *row)
{
    struct weft_config_row *kept = &pulled->configs[pulled->count];
    char *memory = malloc(row->text.bytes + row->changes.bytes + 1);
    if (memory == NULL)
        return false;
    *kept = *row;
    if (row->text.bytes > 0)
        kept->text.data = memcpy(memory, row->text.data, row->text.bytes);
    if (row->changes.bytes > 0)
        kept->changes.data =
            memcpy(memory + row->text.bytes, row->changes.data, row->changes.bytes);
    pulled->memory[pulled->count++] = memory;
    return true;
}

void config_exchange_clear(struct config_pulled *pulled)
{
    for (size_t i = 0; i < pulled->count; i++)
        free(pulled->memory[i]);
    pulled->count = 0;
}

char *config_exchange_copy_highest(const struct config_pulled *pulled, struct config_base *base)
{
    *base = (struct config_base){.line = 0};
    if (pulled->count == 0)
        return strdup("");
    base->versions[base->count++] = pulled->configs[0].version;
    return strndup(pulled->configs[0].text.data, pulled->configs[0].text.bytes);
}

/* Gets one version, 0: the highest. Returns EXIT_COMPLETE also if that is not current any more. */
static int pull_one(struct ctl *ctl, uint64_t version, struct config_pulled *pulled)
{
    const struct weft_result *result = weft_pull_config_wait(ctl->client, version, ctl->timeout_ms);
    struct weft_rows rows = result->rows;
    struct weft_config_row row;
    if (result->error == WEFT_INVALID_ARGUMENT && version > 0)
        return EXIT_COMPLETE;
    if (result->error != WEFT_OK)
        return output_error_result(result);
    if (weft_next_config(&rows, &row) && !copy_row(pulled, &row))
        return output_error_report("INTERNAL", "out of memory");
    return EXIT_COMPLETE;
}

int config_exchange_pull_current(struct ctl *ctl, bool all, struct config_pulled *pulled)
{
    uint64_t versions[WEFT_CONFIG_VERSIONS_MAX];
    size_t count = 0;
    for (int i = 0; i < CONFIG_TRIES; i++) {
        *pulled = (struct config_pulled){.count = 0};
        int code = pull_one(ctl, 0, pulled);
        count = weft_config_versions(ctl->client, versions);
        for (size_t other = 1; all && code == EXIT_COMPLETE && other < count; other++)
            code = pull_one(ctl, versions[other], pulled);
        if (code == EXIT_COMPLETE && (!all || pulled->count == count))
            return EXIT_COMPLETE;
        config_exchange_clear(pulled);
        if (code != EXIT_COMPLETE)
            return code;
    } /* a push has replaced one in between */
    return output_error_report("CLUSTER_REPARTITION",
                               "the shared configuration keeps changing; try again");
}

/* ---- the result of a push ---- */

static void add_version(cJSON *array, uint64_t version)
{
    char printed[SHARED_VERSION_PRINTED_BYTES];
    cJSON_AddItemToArray(array, cJSON_CreateString(shared_versions_print(version, printed)));
}

/* Describes why a node has not applied the version. */
static const char *missing_reason(const struct weft_node_answer *answer, char text[256])
{
    if (answer->error == WEFT_VERSION_MISMATCH)
        return "no `shared.file`";
    if (answer->text.bytes == 0)
        return answer->error == WEFT_CLUSTER_ROUTING ? "no answer" : weft_error_name(answer->error);
    (void)snprintf(text, 256, "%.*s", (int)answer->text.bytes, answer->text.data);
    return text;
}

/* What a push has led to. */
struct outcome {
    unsigned nodes, in_force;
    char *missing;       /* "; missing: a (why), b (why)"; free() it */
    bool is_unpersisted; /* the connected node could not persist it */
};

/* Goes through the nodes' answers, and adds them to the array. */
static struct outcome outcome_of(const struct weft_result *result, cJSON *entries)
{
    struct outcome outcome = {.nodes = 0};
    struct weft_node_answer answer = {0};
    char text[256];
    size_t bytes = 0;
    FILE *out = open_memstream(&outcome.missing, &bytes);
    while (coverage_next(result, &answer)) {
        cJSON *entry = coverage_add_node(entries, &answer);
        bool is_unpersisted = answer.error == WEFT_INTERNAL;
        outcome.nodes++;
        outcome.in_force += answer.error == WEFT_OK || is_unpersisted;
        outcome.is_unpersisted = outcome.is_unpersisted || is_unpersisted;
        if (answer.error == WEFT_OK)
            continue;
        values_add_text(entry, "why", values_text(missing_reason(&answer, text)));
        if (out != NULL && !is_unpersisted)
            (void)fprintf(out, "%s%.*s (%s)",
                          outcome.nodes - outcome.in_force == 1 ? "; missing: " : ", ",
                          (int)answer.node.bytes, answer.node.data, missing_reason(&answer, text));
    }
    if (out != NULL)
        (void)fclose(out);
    return outcome;
}

/* Reports which version a push conflicts with, and its author. */
static void write_conflict(struct ctl *ctl, uint64_t own, uint64_t other)
{
    char own_printed[SHARED_VERSION_PRINTED_BYTES], printed[SHARED_VERSION_PRINTED_BYTES];
    const struct weft_result *result = weft_pull_config_wait(ctl->client, other, ctl->timeout_ms);
    struct weft_rows rows = result->rows;
    struct weft_config_row config;
    struct weft_config_change_row change = {0};
    if (result->error == WEFT_OK && weft_next_config(&rows, &config))
        (void)weft_next_config_change(&config.changes, &change);
    char *line = NULL;
    if (asprintf(&line, "%s conflicts with %s (%.*s, %.*s): pull, decide, push",
                 shared_versions_print(own, own_printed), shared_versions_print(other, printed),
                 (int)change.principal.bytes, change.principal.data, (int)change.node.bytes,
                 change.node.data) < 0)
        return;
    values_show(stdout, line);
    (void)fputc('\n', stdout);
    free(line);
}

static void write_summary(struct ctl *ctl, const struct outcome *outcome, const uint64_t *versions,
                          size_t count)
{
    char printed[SHARED_VERSION_PRINTED_BYTES], line[64];
    (void)snprintf(line, sizeof line, outcome->in_force < outcome->nodes ? "%u of %u" : "%u",
                   outcome->in_force, outcome->nodes);
    printf("%s in force on %s node%s", shared_versions_print(count > 0 ? versions[0] : 0, printed),
           line, outcome->nodes == 1 ? "" : "s");
    values_show(stdout, outcome->missing == NULL ? "" : outcome->missing);
    (void)fputc('\n', stdout);
    if (outcome->is_unpersisted)
        printf("%s could not write it to disk, and retries every minute: see its log\n",
               weft_node(ctl->client));
    for (size_t i = 1; i < count; i++)
        write_conflict(ctl, versions[0], versions[i]);
}

/* Writes the result of a push. Returns the exit code. */
static int write_outcome(struct ctl *ctl, const struct weft_result *result)
{
    static const struct output_column columns[] = {
        {"node", "NODE", NULL, OUTPUT_TEXT, false},
        {"error", "ERROR", NULL, OUTPUT_TEXT, false},
        {"why", "WHY", NULL, OUTPUT_TEXT, false},
    };
    static const struct output_view view = {
        .list = "nodes", .columns = columns, .columns_count = sizeof columns / sizeof columns[0]};
    uint64_t versions[WEFT_CONFIG_VERSIONS_MAX];
    size_t count = weft_config_versions(ctl->client, versions);
    cJSON *document = cJSON_CreateObject();
    cJSON *current = cJSON_AddArrayToObject(document, "versions");
    cJSON *entries = cJSON_CreateArray();
    struct outcome outcome = outcome_of(result, entries);
    bool is_written = true;
    for (size_t i = 0; i < count; i++)
        add_version(current, versions[i]);
    cJSON_AddNumberToObject(document, "in_force", outcome.in_force);
    coverage_add(document, result, entries);
    if (ctl->output.format == OUTPUT_TABLE || ctl->output.format == OUTPUT_WIDE)
        write_summary(ctl, &outcome, versions, count);
    else
        is_written = output_write(&ctl->output, document, &view);
    cJSON_Delete(document);
    free(outcome.missing);
    if (!is_written)
        return output_error_report("INTERNAL", "out of memory");
    bool is_whole = outcome.in_force == outcome.nodes && !outcome.is_unpersisted && count <= 1;
    return is_whole ? EXIT_COMPLETE : EXIT_PARTIAL;
}

/* ---- pushing ---- */

/* Reports an error in a line: by its number in the user's file, which may have one more line before
 * it (config_text_take_base); without a file, by its name, unless the node's message begins with
 * it. */
static int report_line(const struct config_change *change, const struct weft_result *result)
{
    struct span rest = span_text(change->text);
    struct shared_line line = {.number = 0};
    uint32_t number = result->line;
    while (shared_text_next(&rest, &line) && line.number < number)
        ;
    number += change->base->line > 0 && number >= change->base->line;
    if (change->file != NULL)
        return output_error_report(weft_error_name(result->error), "%s:%u: %.*s", change->file,
                                   number, (int)result->text.bytes, result->text.data);
    struct span message = span_of(result->text.data, result->text.bytes);
    struct span name = line.whole; /* `role desk` of `role desk view_mesh` */
    if (line.name.bytes > 0)
        name.bytes = (size_t)(line.name.data - name.data) + line.name.bytes;
    else /* a directive */
        name = config_text_setting(&line);
    bool is_named = name.bytes == 0 || (message.bytes > name.bytes &&
                                        memcmp(message.data, name.data, name.bytes) == 0);
    return output_error_report(weft_error_name(result->error), "%.*s%s%.*s",
                               is_named ? 0 : (int)name.bytes,
                               is_named ? "" : (const char *)name.data, is_named ? "" : ": ",
                               (int)message.bytes, message.data);
}

/* Reports why the push was not applied, or that its outcome is unknown. */
static int report_refusal(const struct ctl *ctl, const struct config_change *change,
                          const struct weft_result *result)
{
    bool is_lost = result->error == WEFT_TIMEOUT || result->error == WEFT_SESSION_CLOSED;
    if (is_lost)
        return output_error_report("OUTCOME_UNKNOWN",
                                   "%s did not respond, so the push may or may not have been "
                                   "applied: see `weftctl config log` at another node",
                                   weft_node(ctl->client));
    if (result->error == WEFT_UNSATISFIED_CONSTRAINT)
        return output_error_report(
            "UNSATISFIED_CONSTRAINT",
            "%.*s. Nothing has changed: pull again, reapply your change, and push",
            (int)result->text.bytes, result->text.data);
    if (result->line > 0)
        return report_line(change, result);
    return output_error_result(result);
}

enum { LOCATION_BYTES = 512 };

/* Warns of each line that looks like a directive, but is a comment to this version. */
static void warn_unknown_directives(const struct config_change *change)
{
    struct span rest = span_text(change->text);
    struct shared_line line = {.number = 0};
    while (shared_text_next(&rest, &line)) {
        uint32_t number =
            line.number + (change->base->line > 0 && line.number >= change->base->line);
        struct span start = config_text_setting(&line); /* the rest may be a secret */
        struct span words = line.whole;
        if (!shared_text_is_unknown_directive(line.whole))
            continue;
        if (start.bytes == 0)
            start = shared_text_word(&words);
        char location[LOCATION_BYTES] = "";
        if (change->file != NULL)
            (void)snprintf(location, sizeof location, "%s:%u: ", change->file, number);
        output_error_note("IGNORED",
                          "%sthe line `%.*s ..` is only a comment; directives are written `#+ keep "
                          "SELECTOR ..`, `#+ jwt KID KEY` and `#+ set expect N`",
                          location, (int)start.bytes, (const char *)start.data);
    }
}

/* Checks the roles of the users and keys in a text, each only once. */
static void warn_unknown_roles(const struct ctl *ctl, const char *text)
{
    struct span rest = span_text(text);
    struct shared_line line = {.number = 0};
    struct name_set seen = {0};
    while (shared_text_next(&rest, &line)) {
        while ((line.kind == SHARED_LINE_USER || line.kind == SHARED_LINE_KEY) &&
               line.rest.bytes > 0) {
            char name[ROLE_BYTES_MAX + 1];
            struct span role = span_split(&line.rest, ',');
            (void)snprintf(name, sizeof name, "%.*s", (int)role.bytes, (const char *)role.data);
            if (name_set_add(&seen, role))
                ctl_warn_unknown_roles(ctl, name);
        }
    }
}

int config_exchange_check_deletions(struct ctl *ctl, const char *text)
{
    struct config_pulled pulled;
    struct config_base base;
    size_t kept = 0, users = 0;
    int code = config_exchange_pull_current(ctl, false, &pulled);
    if (code != EXIT_COMPLETE)
        return code;
    char *old = config_exchange_copy_highest(&pulled, &base);
    char *deleted = old == NULL ? NULL : config_text_missing(text, old, &kept);
    struct shared_line line = {.number = 0}, first = line;
    for (struct span rest = span_text(deleted == NULL ? "" : deleted);
         shared_text_next(&rest, &line);) {
        if (line.kind == SHARED_LINE_USER && line.proof.bytes > 0 && users++ == 0)
            first = line;
    }
    if (users > 0)
        output_error_note("NOTE",
                          "this push deletes the user %.*s and %zu more; if that is a mistake, "
                          "undo it with `weftctl config revert`",
                          (int)first.name.bytes, first.name.data, users - 1);
    free(deleted);
    free(old);
    config_exchange_clear(&pulled);
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the line above has freed every copied row */
    return code;
}

int config_exchange_push_text(struct ctl *ctl, const struct config_change *change, bool may_retry)
{
    const char *message = ctl_flag(ctl, FLAG_MESSAGE);
    const struct weft_result *result = weft_push_config_wait(
        ctl->client, values_text(change->text), message == NULL ? change->comment : message,
        change->base->versions, change->base->count, ctl->timeout_ms);
    if (may_retry && result->error == WEFT_UNSATISFIED_CONSTRAINT) {
        /* The other push may still be on its way. The random ID keeps parallel scripts apart. */
        int jitter_ms = (int)(weft_session(ctl->client).serial % PAUSE_MS);
        (void)weft_run(ctl->client, PAUSE_MS / 2 + jitter_ms);
        return -1;
    }
    if (result->error != WEFT_OK)
        return report_refusal(ctl, change, result);
    warn_unknown_directives(change);
    int code = write_outcome(ctl, result);
    warn_unknown_roles(ctl, change->typed != NULL ? change->typed : change->text);
    return code;
}
