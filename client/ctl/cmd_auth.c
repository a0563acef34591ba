#include "client/ctl/cmd_auth.h"

#include <cjson/cJSON.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/ctl/cmd_session.h"
#include "client/ctl/values.h"
#include "client/ctl/variables.h"
#include "client/weft_auth.h"
#include "proto/client.h"
#include "proto/grant.h"
#include "proto/selector.h"

enum {
    DEFAULT_RECORDS = 100,
    RETRY_PAUSE_MS = 100, /* so that a node that refuses at once is not flooded */
};

/* ---- grant set, grant ls ---- */

static const struct output_column record_columns[] = {
    {"principal", "PRINCIPAL", NULL, OUTPUT_TEXT, false},
    {"revision", "REVISION", NULL, OUTPUT_NUMBER, false},
    {"grants", "GRANTS", NULL, OUTPUT_TEXT, false},
};

static cJSON *record_new(struct weft_text principal, uint64_t revision)
{
    char digits[24]; /* cJSON would round a number of 16 digits */
    cJSON *record = cJSON_CreateObject();
    values_add_text(record, "principal", principal);
    (void)snprintf(digits, sizeof digits, "%" PRIu64, revision);
    cJSON_AddRawToObject(record, "revision", digits);
    return record;
}

/* Sets the record's revision to the stored one plus 1. Returns the exit code. */
static int choose_revision(struct ctl *ctl, struct weft_grant_record *record)
{
    const struct weft_result *result =
        weft_grants_wait(ctl->client, record->principal, NULL, 1, ctl->timeout_ms);
    struct weft_rows rows = result->rows;
    struct weft_grant_record_row stored;
    if (result->error == WEFT_ACCESS_DENIED)
        output_error_note("HINT", "without --revision, the stored record is read first");
    if (result->error != WEFT_OK)
        return output_error_result(result);
    record->revision = weft_next_grant_record(&rows, &stored) ? stored.revision + 1 : 1;
    return EXIT_COMPLETE;
}

static bool is_transient(const struct ctl *ctl, enum weft_error error)
{
    return error == WEFT_OUTCOME_UNKNOWN || error == WEFT_CLUSTER_REPARTITION ||
           (error == WEFT_SESSION_CLOSED && !weft_is_closed(ctl->client));
}

/* Sends the record, with --retry until the timeout. The revision makes repeats harmless. */
static const struct weft_result *send_record(struct ctl *ctl,
                                             const struct weft_grant_record *record)
{
    static const struct weft_result unknown = {.error = WEFT_OUTCOME_UNKNOWN};
    uint64_t end_ms = ctl_now_ms() + ctl->timeout_ms;
    const struct weft_result *result =
        weft_set_grants_wait(ctl->client, record, 1, ctl->timeout_ms);
    bool is_uncertain = false;
    while (ctl_flag(ctl, FLAG_RETRY) != NULL && is_transient(ctl, result->error)) {
        (void)poll(NULL, 0, RETRY_PAUSE_MS);
        uint64_t now_ms = ctl_now_ms();
        if (now_ms >= end_ms)
            break;
        is_uncertain = is_uncertain || weft_may_have_run(result->error);
        result = weft_set_grants_wait(ctl->client, record, 1, (uint32_t)(end_ms - now_ms));
    }
    /* A refusal of the last attempt does not describe the earlier ones. */
    return is_uncertain && result->error == WEFT_CLUSTER_REPARTITION ? &unknown : result;
}

static int write_record(struct ctl *ctl, const struct weft_grant_record *record)
{
    static const struct output_view view = {.columns = record_columns, .columns_count = 2};
    const struct weft_result *result = send_record(ctl, record);
    struct weft_rows rows = result->rows;
    struct weft_grant_record_row stored;
    if (result->error != WEFT_OK)
        return output_error_result(result);
    if (weft_next_grant_record(&rows, &stored))
        return output_error_report(weft_error_name(WEFT_UNSATISFIED_CONSTRAINT),
                                   "revision %" PRIu64
                                   " is stale: the record of %s has revision %" PRIu64
                                   ", and is unchanged",
                                   record->revision, record->principal, stored.revision);
    return output_finish(&ctl->output, record_new(values_text(record->principal), record->revision),
                         &view);
}

int cmd_auth_grant_set(struct ctl *ctl)
{
    struct weft_grant_record record = {.principal = ctl->words[0]};
    struct variables grants;
    if (!ctl_count(ctl, FLAG_REVISION, "--revision", 1, 2 * GRANT_REVISION_MAX, 0,
                   &record.revision))
        return EXIT_USAGE;
    if (ctl->words_count == 1) /* NAME may have been forgotten */
        return output_error_usage("'%.100s' is taken as the principal, and no grant follows; "
                                  "`KEY=` without values revokes all",
                                  record.principal);
    int code = variables_parse(&grants, "grant", ctl->words + 1, ctl->words_count - 1);
    record.grants = grants.lists;
    record.grants_count = grants.lists_count;
    if (code == EXIT_COMPLETE)
        code = ctl_connect(ctl);
    if (code == EXIT_COMPLETE && record.revision == 0)
        code = choose_revision(ctl, &record);
    if (code == EXIT_COMPLETE)
        code = write_record(ctl, &record);
    variables_clear(&grants);
    return code;
}

/* Adds the grants as {"channel": ["7", "9"]}. */
static void add_grants_json(cJSON *record, struct weft_rows rows)
{
    cJSON *grants = cJSON_AddObjectToObject(record, "grants");
    struct weft_grant_row grant;
    while (weft_next_grant(&rows, &grant)) {
        char name[SELECTOR_VARIABLE_NAME_BYTES_MAX + 1];
        struct weft_text value;
        (void)snprintf(name, sizeof name, "%.*s", (int)grant.name.bytes, grant.name.data);
        cJSON *values = cJSON_AddArrayToObject(grants, name);
        while (weft_next_grant_value(&grant.values, &value))
            values_append_text(values, value);
    }
}

/* Adds the grants as the arguments of `grant set`: "channel=7,9 team=a". */
static void add_grants_text(cJSON *record, struct weft_rows rows)
{
    char *text = NULL;
    size_t bytes = 0;
    struct weft_grant_row grant;
    FILE *file = open_memstream(&text, &bytes);
    if (file == NULL)
        return;
    for (const char *space = ""; weft_next_grant(&rows, &grant); space = " ") {
        struct weft_text value;
        fprintf(file, "%s%.*s=", space, (int)grant.name.bytes, grant.name.data);
        for (const char *comma = ""; weft_next_grant_value(&grant.values, &value); comma = ",")
            fprintf(file, "%s%.*s", comma, (int)value.bytes, value.data);
    }
    if (fclose(file) == 0)
        values_add_text(record, "grants", (struct weft_text){text, bytes});
    free(text);
}

/* Fetches up to `limit` records, page by page. *total: all that match. Returns the exit code. */
static int fetch_records(struct ctl *ctl, const char *principal, uint64_t limit, cJSON *records,
                         uint64_t *total)
{
    char after[PRINCIPAL_BYTES_MAX + 1] = "";
    uint64_t fetched = 0;
    for (bool is_more = true; is_more && fetched < limit;) {
        uint64_t left = limit - fetched;
        const struct weft_result *page = weft_grants_wait(
            ctl->client, principal, after,
            left < GRANT_BATCH_RECORDS_MAX ? (uint32_t)left : GRANT_BATCH_RECORDS_MAX,
            ctl->timeout_ms);
        struct weft_rows rows = page->rows;
        struct weft_grant_record_row row;
        if (page->error != WEFT_OK)
            return output_error_result(page);
        for (is_more = false; weft_next_grant_record(&rows, &row); fetched++) {
            cJSON *record = record_new(row.principal, row.revision);
            (output_is_json(&ctl->output) ? add_grants_json : add_grants_text)(record, row.grants);
            cJSON_AddItemToArray(records, record);
            (void)snprintf(after, sizeof after, "%.*s", (int)row.principal.bytes,
                           row.principal.data);
            is_more = !page->is_complete && principal == NULL;
        }
        *total = principal == NULL ? page->total : fetched;
    }
    return EXIT_COMPLETE;
}

int cmd_auth_grant_ls(struct ctl *ctl)
{
    const char *principal = ctl->words_count > 0 ? ctl->words[0] : NULL;
    uint64_t limit = DEFAULT_RECORDS, total = 0;
    char footer[64];
    if (!ctl_limit(ctl, DEFAULT_RECORDS, &limit))
        return EXIT_USAGE;
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    cJSON *document = cJSON_CreateObject();
    cJSON *records = cJSON_AddArrayToObject(document, "records");
    code = fetch_records(ctl, principal, limit, records, &total);
    if (code != EXIT_COMPLETE) {
        cJSON_Delete(document);
        return code;
    }
    int shown = cJSON_GetArraySize(records);
    cJSON_AddNumberToObject(document, "shown", shown);
    cJSON_AddNumberToObject(document, "total", (double)total);
    (void)snprintf(footer, sizeof footer, "%d of %" PRIu64 " records", shown, total);
    const struct output_view view = {
        .list = "records", .columns = record_columns, .columns_count = 3, .footer = footer};
    code = output_finish(&ctl->output, document, &view);
    return code == EXIT_COMPLETE && shown == 0 && principal != NULL ? EXIT_NOTHING : code;
}

/* ---- auth can-i ---- */

/* Prints "no (node eu-b, principal 42, roles member)", and the details below it. */
static void print_explanation(struct weft_text node, const struct weft_explanation_row *row)
{
    const struct {
        const char *label;
        struct weft_text text;
    } parts[] = {{", principal ", row->principal}, {", roles ", row->roles}};
    printf("%s (node ", row->is_allowed ? "yes" : "no");
    values_write(stdout, node.data, node.bytes);
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        if (parts[i].text.bytes == 0)
            continue;
        fputs(parts[i].label, stdout);
        values_write(stdout, parts[i].text.data, parts[i].text.bytes);
    }
    fputs(")\n", stdout);
    if (row->details.bytes > 0)
        values_write(stdout, row->details.data, row->details.bytes);
}

static int show_explanation(struct ctl *ctl, struct weft_text node,
                            const struct weft_explanation_row *row)
{
    static const struct output_column columns[] = {
        {"allowed", "ALLOWED", NULL, OUTPUT_YES, false},
        {"node", "NODE", NULL, OUTPUT_TEXT, false},
        {"principal", "PRINCIPAL", NULL, OUTPUT_TEXT, false},
        {"details", "DETAILS", NULL, OUTPUT_TEXT, false},
    };
    static const struct output_view view = {.columns = columns, .columns_count = 4};
    if (ctl->output.format == OUTPUT_TABLE || ctl->output.format == OUTPUT_WIDE) {
        print_explanation(node, row);
        return EXIT_COMPLETE;
    }
    cJSON *document = cJSON_CreateObject();
    cJSON_AddBoolToObject(document, "allowed", row->is_allowed);
    values_add_text(document, "node", node);
    values_add_text(document, "principal", row->principal);
    values_add_list(document, "roles", row->roles);
    values_add_text(document, "details", row->details);
    return output_finish(&ctl->output, document, &view);
}

static int explain(struct ctl *ctl, const struct weft_subject *subject)
{
    const char *path = ctl->words_count > 1 ? ctl->words[1] : NULL;
    const struct weft_result *result =
        weft_explain_wait(ctl->client, ctl->words[0], path, subject, ctl->timeout_ms);
    struct weft_rows rows = result->rows;
    struct weft_explanation_row row;
    if (result->error != WEFT_OK)
        return output_error_result(result);
    if (!weft_next_explanation(&rows, &row))
        return output_error_report(weft_error_name(WEFT_INVALID_MESSAGE),
                                   "the node's response has no explanation");
    int code = show_explanation(ctl, result->node, &row);
    if (result->text.bytes > 0)
        output_error_note("warning", "%.*s", (int)result->text.bytes, result->text.data);
    return code == EXIT_COMPLETE && !row.is_allowed ? EXIT_ERROR : code;
}

int cmd_auth_can_i(struct ctl *ctl)
{
    const char *session = ctl_flag(ctl, FLAG_SESSION);
    struct weft_subject subject = {.principal = ctl_flag(ctl, FLAG_AS),
                                   .roles = ctl_flag(ctl, FLAG_ROLE)};
    bool is_hypothetical =
        subject.principal != NULL || subject.roles != NULL || ctl->repeated_count > 0;
    struct variables claims;
    if (session != NULL && is_hypothetical)
        return output_error_usage(
            "--session can't be used with --as, --role or --claim: the session has its own");
    if (session != NULL && !cmd_session_read_id(session, &subject.session))
        return EXIT_USAGE;
    int code = variables_parse(&claims, "claim", ctl->repeated, ctl->repeated_count);
    subject.claims = claims.pairs;
    subject.claims_count = claims.pairs_count;
    if (code == EXIT_COMPLETE)
        code = ctl_connect(ctl);
    if (code == EXIT_COMPLETE)
        code = explain(ctl, session != NULL || is_hypothetical ? &subject : NULL);
    variables_clear(&claims);
    return code;
}
