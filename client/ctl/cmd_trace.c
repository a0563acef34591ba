#include "client/ctl/cmd_trace.h"

#include <stdckdint.h>
#include <stdlib.h>

#include "client/ctl/coverage.h"
#include "client/ctl/trace_rows.h"
#include "client/ctl/values.h"
#include "client/lib/wait.h"
#include "proto/command.h"
#include "proto/trace.h"

enum {
    POLL_MS = 100,
    POLL_TIMEOUT_MS = TRACE_LEASE_MS / 2, /* a silent node must not cost the others their lease */
    NOTE_MS = 5000,                       /* between reports of lost events */
    SAMPLE_MS = 3000,
    SAMPLE_POLL_MS = 1000,
    ROWS_DEFAULT = 100,
    TOP_DEFAULT = 10,
    TOP_MAX = 512,
    BUDGET_TRIES = 4, /* a node's budget for listings refills within BUDGET_MS */
    BUDGET_MS = 250,
};

/* clang-format off */
#define CLIENT_OPTIONS                                                                             \
    {"client", FLAG_NAME, "NAME", 0, "only this client identifier, session name or principal", 0}, \
    {"address", FLAG_ADDRESS, "IP", 0, "only clients from this address", 0},                       \
    {"filter", 'f', "F", 0, "only sessions that match", 0}
/* clang-format on */

const struct argp_option cmd_trace_options[] = {
    CLIENT_OPTIONS,
    {"topic", FLAG_TOPIC, "SELECTOR", 0, "only events on these paths; MQTT's # works too", 0},
    {"path", FLAG_TOPIC, "SELECTOR", 0, "the same as --topic", 0},
    {"request", FLAG_REQUEST, "ID", 0, "only the request that an event has named", 0},
    {"trace-id", FLAG_TRACE_ID, "ID", 0, "only requests of this W3C trace", 0},
    {"traceparent", FLAG_TRACE_ID, "HEADER", 0, "the same, given a whole traceparent", 0},
    {"failed", FLAG_FAILED, NULL, 0, "only the ends of failed requests", 0},
    {"slow", FLAG_SLOW, "TIME", 0, "only the ends of requests that took at least this long", 0},
    {"reason", FLAG_REASON, "WORD", 0, "only events with this reason, such as TIMEOUT", 0},
    {"no-payloads", FLAG_NO_PAYLOADS, NULL, 0, "show only the size of each message", 0},
    {"past", FLAG_PAST, NULL, 0, "show the recent problems and slow requests, and exit", 0},
    {"limit", FLAG_LIMIT, "N", 0, "with --past: the newest N (default 100)", 0},
    {0},
};

const struct argp_option cmd_trace_subscribers_options[] = {
    CLIENT_OPTIONS,
    {"limit", FLAG_LIMIT, "N", 0, "at most N subscriptions (default 100)", 0},
    {0},
};

const struct argp_option cmd_trace_top_options[] = {
    CLIENT_OPTIONS,
    {"sample", FLAG_WAIT, "TIME", 0, "count for this long (default 3s)", 0},
    {"limit", FLAG_LIMIT, "N", 0, "N topics and N publishers (default 10)", 0},
    {0},
};

struct diagnosis {
    struct ctl *ctl;
    struct command command;
    uint8_t selector[PATH_BYTES_MAX];
};

/* Accepts MQTT's spelling as well: a final `#`, empty levels, and stars within a level. Returns
 * false if it is too long, or has a `#` level elsewhere. */
static bool read_selector(struct diagnosis *run, const char *text)
{
    struct writer writer;
    writer_init(&writer, run->selector, sizeof run->selector);
    while (text != NULL) {
        size_t bytes = strcspn(text, "/");
        bool is_rest = strcmp(text, "#") == 0 || strcmp(text, "**") == 0;
        if (bytes == 1 && text[0] == '#' && !is_rest)
            return false;
        if (bytes == 0 || is_rest)
            writer_span(&writer, span_text(is_rest ? "**" : "#e"));
        bool is_only_stars =
            strspn(text, "*") == bytes; /* a mistaken wildcard, which nodes refuse */
        for (size_t i = 0; i < bytes && !is_rest; i++)
            writer_span(&writer,
                        text[i] == '*' && !is_only_stars ? span_text("#s") : span_of(text + i, 1));
        text = text[bytes] == '/' ? text + bytes + 1 : NULL;
        if (text != NULL)
            writer_u8(&writer, '/');
    }
    run->command.selector = span_of(run->selector, sizeof run->selector - writer.left);
    return !writer.is_bad;
}

/* Reads the options that select requests and reasons. Returns the exit code so far. */
static int read_request_options(struct ctl *ctl, struct command *command)
{
    const char *request = ctl_flag(ctl, FLAG_REQUEST), *trace = ctl_flag(ctl, FLAG_TRACE_ID);
    const char *slow = ctl_flag(ctl, FLAG_SLOW), *reason = ctl_flag(ctl, FLAG_REASON);
    uint64_t slow_ms = 0;
    if (request != nullptr &&
        (strlen(request) != 2 * sizeof command->request ||
         !span_parse_hex(span_text(request), &command->request) || command->request == 0))
        return output_error_usage("--request takes the 16 digits that an event shows as request=");
    command->trace_id = span_text(trace);
    if (trace_is_valid_parent(command->trace_id))
        command->trace_id = span_of(trace + TRACE_ID_OFFSET, TRACE_ID_BYTES);
    else if (trace != nullptr && (strlen(trace) != TRACE_ID_BYTES ||
                                  strspn(trace, "0123456789abcdefABCDEF") != TRACE_ID_BYTES))
        return output_error_usage("--trace-id and --traceparent take a trace ID of 32 hexadecimal "
                                  "digits, or a header such as 00-TRACE_ID-PARENT_ID-01");
    if (slow != nullptr && (!values_parse_duration(slow, &slow_ms) || slow_ms == 0 ||
                            ckd_mul(&command->took_us, slow_ms, 1000)))
        return output_error_usage("--slow takes a duration such as 100ms or 2s");
    command->reason = span_text(reason);
    if (reason != nullptr && (reason[0] == '\0' || strlen(reason) > NAME_BYTES_MAX))
        return output_error_usage("--reason takes one word, such as TIMEOUT or inbox_full");
    command->only_failed = ctl_flag(ctl, FLAG_FAILED) != nullptr;
    return EXIT_COMPLETE;
}

/* Prepares the command from the options, and connects. Returns the exit code so far. */
static int begin_run(struct diagnosis *run, struct ctl *ctl, uint8_t verb, const char *selector)
{
    const char *filter = ctl_flag(ctl, FLAG_FILTER), *name = ctl_flag(ctl, FLAG_NAME);
    const char *const given[] = {filter, name, ctl_flag(ctl, FLAG_ADDRESS), selector};
    for (size_t i = 0; i < sizeof given / sizeof given[0]; i++) {
        if (given[i] != NULL && given[i][0] == '\0')
            return output_error_usage("a client, address, filter or topic cannot be empty");
    }
    run->ctl = ctl;
    run->command = (struct command){.verb = verb,
                                    .filter = span_text(filter),
                                    .name = span_text(name),
                                    .address = span_text(given[2])};
    if (!read_selector(run, selector))
        return output_error_report("INVALID_PATH", CTL_SELECTOR_RULE);
    if (run->command.name.bytes > SESSION_NAME_BYTES_MAX ||
        run->command.address.bytes > ADDRESS_BYTES_MAX)
        return output_error_usage("--client or --address is too long");
    int code = read_request_options(ctl, &run->command);
    return code != EXIT_COMPLETE ? code : ctl_connect(ctl);
}

static void pause_until(struct ctl *ctl, uint64_t until_ms)
{
    for (uint64_t now_ms = ctl_now_ms(); now_ms < until_ms && !ctl_is_stopped();
         now_ms = ctl_now_ms())
        (void)weft_run(ctl->client, (int)(until_ms - now_ms));
}

static uint32_t count_answers(const struct weft_result *result, enum weft_error error)
{
    struct weft_node_answer answer;
    uint32_t count = 0;
    for (struct weft_rows nodes = result->nodes; weft_next_node(&nodes, &answer);)
        count += answer.error == error;
    return count;
}

static const struct weft_result *request_listing(struct diagnosis *run, uint64_t limit)
{
    run->command.limit = (uint32_t)limit;
    for (int i = 1;; i++) {
        const struct weft_result *result =
            wait_command(run->ctl->client, &run->command, run->ctl->timeout_ms);
        if (i == BUDGET_TRIES || count_answers(result, WEFT_LIMIT_REACHED) == 0)
            return result;
        pause_until(run->ctl, ctl_now_ms() + BUDGET_MS);
    }
}

static void truncate_rows(cJSON *rows, uint64_t limit)
{
    for (uint64_t count = (uint64_t)cJSON_GetArraySize(rows); count > limit; count--)
        cJSON_Delete(cJSON_DetachItemViaPointer(rows, rows->child->prev));
}

/* Writes rows as a listing, and frees them. Returns the exit code. */
static int write_listing(struct ctl *ctl, const struct weft_result *result, cJSON *rows,
                         const struct output_view *view)
{
    cJSON *document = cJSON_CreateObject(), *nodes = cJSON_CreateArray();
    struct weft_node_answer answer = {0};
    cJSON_AddItemToObject(document, view->list, rows);
    cJSON_AddNumberToObject(document, "total", result->total);
    while (coverage_next(result, &answer))
        cJSON_AddNumberToObject(coverage_add_node(nodes, &answer), "total", answer.total);
    coverage_add(document, result, nodes);
    int code = output_finish(&ctl->output, document, view);
    return code != EXIT_COMPLETE ? code : coverage_check(result);
}

/* ---- trace ---- */

/* Writes the events in order of time: of the newest `limit`, as many as *left allows. */
static void write_events(struct diagnosis *run, const struct weft_result *result, uint64_t limit,
                         uint64_t *left)
{
    cJSON *events = trace_rows_read(result, run->command.verb == COMMAND_RECENT);
    uint64_t count = (uint64_t)cJSON_GetArraySize(events);
    trace_rows_sort(events, "time");
    for (const cJSON *event = events == NULL ? NULL : events->child; event != NULL && *left > 0;
         event = event->next) {
        if (count-- <= limit)
            *left -= trace_rows_write_event(&run->ctl->output, event);
    }
    cJSON_Delete(events);
}

static int show_past(struct diagnosis *run, uint64_t limit, uint64_t left)
{
    const struct weft_result *result = request_listing(run, limit);
    if (result->error != WEFT_OK)
        return output_error_result(result);
    write_events(run, result, limit, &left);
    uint64_t shown = result->matched < limit ? result->matched : limit;
    if (result->total == 0)
        (void)fputs("weftctl: no recent disconnect, refusal, drop, or failed or slow request "
                    "matches\n",
                    stderr);
    else if (shown < result->total)
        (void)fprintf(stderr,
                      "weftctl: the newest %llu of %u events; narrow it with --reason, --path or "
                      "--client%s\n",
                      (unsigned long long)shown, result->total,
                      shown == limit ? ", or use --limit" : "");
    int code = coverage_check(result);
    if (code == EXIT_COMPLETE && result->total == 0)
        code = EXIT_NOTHING;
    (void)coverage_report_empty(run->ctl); /* warns of dead members, whose events are lost */
    return code;
}

/* What a running trace has missed. */
struct trace_gaps {
    bool has_begun;
    uint32_t absent; /* nodes */
    uint64_t lost, skipped, next_note_ms;
    int code;
};

static void report_losses(struct trace_gaps *gaps)
{
    if (gaps->lost + gaps->skipped == 0)
        return;
    output_error_note("LIMIT_REACHED",
                      "%llu events were left out, and at least %llu messages were not examined; "
                      "narrow the trace with --client, --filter or --failed",
                      (unsigned long long)gaps->lost, (unsigned long long)gaps->skipped);
    gaps->lost = gaps->skipped = 0;
    gaps->next_note_ms = ctl_now_ms() + NOTE_MS;
}

static void note_gaps(const struct ctl *ctl, struct trace_gaps *gaps,
                      const struct weft_result *result)
{
    char id[WEFT_SESSION_ID_BYTES];
    uint32_t tracing = count_answers(result, WEFT_OK);
    if (result->nodes_asked - tracing > gaps->absent)
        gaps->code = coverage_check(result);
    gaps->absent = result->nodes_asked - tracing;
    if (!gaps->has_begun && tracing > 0)
        (void)fprintf(stderr, "weftctl: ready %s\n",
                      weft_session_id_format(weft_session(ctl->client), id));
    else if (result->applied > 0)
        (void)fprintf(stderr,
                      "weftctl: the trace has started anew on %u of %u nodes; their "
                      "earlier events are missing\n",
                      result->applied, result->nodes_asked);
    gaps->has_begun |= tracing > 0;
    gaps->lost += result->total - result->matched;
    gaps->skipped += result->failed;
    if (ctl_now_ms() >= gaps->next_note_ms)
        report_losses(gaps);
}

/* Polls until the stream ends. The session may change nodes, so failed polls are repeated until the
 * timeout. */
static int follow_trace(struct diagnosis *run, uint64_t left)
{
    struct ctl *ctl = run->ctl;
    struct trace_gaps gaps = {.code = EXIT_COMPLETE};
    uint64_t end_ms = ctl_end_ms(ctl), retry_until_ms = 0;
    ctl_catch_signals();
    while (run->command.action == TRACE_POLL) {
        if (gaps.has_begun && (left == 0 || ctl_is_stopped() || ctl_now_ms() >= end_ms))
            run->command.action = TRACE_STOP;
        const struct weft_result *result =
            wait_command(ctl->client, &run->command, POLL_TIMEOUT_MS);
        uint64_t now_ms = ctl_now_ms();
        if (result->error == WEFT_OK) {
            write_events(run, result, UINT64_MAX, &left);
            note_gaps(ctl, &gaps, result);
            retry_until_ms = ctl_now_ms() + ctl->timeout_ms;
        } else if (result->error == WEFT_ACCESS_DENIED || now_ms >= retry_until_ms) {
            return output_error_result(result);
        }
        if (!gaps.has_begun)
            return EXIT_ERROR;
        if (left > 0 && run->command.action == TRACE_POLL)
            pause_until(ctl, now_ms + POLL_MS);
    }
    report_losses(&gaps);
    return gaps.code;
}

int cmd_trace_run(struct ctl *ctl)
{
    struct diagnosis run = {.ctl = ctl};
    bool is_past = ctl_flag(ctl, FLAG_PAST) != NULL;
    uint64_t limit, left = ctl->count == 0 ? UINT64_MAX : ctl->count;
    if (!is_past && ctl_flag(ctl, FLAG_LIMIT) != NULL)
        return output_error_usage("--limit requires --past; --count ends a live trace");
    if (!ctl_limit(ctl, ROWS_DEFAULT, &limit))
        return EXIT_USAGE;
    int code =
        begin_run(&run, ctl, is_past ? COMMAND_RECENT : COMMAND_TRACE, ctl_flag(ctl, FLAG_TOPIC));
    if (code != EXIT_COMPLETE)
        return code;
    run.command.with_details = ctl_flag(ctl, FLAG_NO_PAYLOADS) == NULL;
    return is_past ? show_past(&run, limit, left) : follow_trace(&run, left);
}

/* ---- topic subscribers ---- */

/* Moves the rows without a fault to the end, as each node has done. */
static void put_faults_first(cJSON *rows)
{
    cJSON *row = cJSON_GetArrayItem(rows, 0);
    for (int left = cJSON_GetArraySize(rows); left > 0 && row != NULL; left--) {
        cJSON *next = row->next;
        const char *verdict = trace_rows_text(row, "reason");
        if (strcmp(verdict, "receives") == 0 || strcmp(verdict, "shared") == 0 ||
            strcmp(verdict, "offline") == 0)
            cJSON_AddItemToArray(rows, cJSON_DetachItemViaPointer(rows, row));
        row = next;
    }
}

int cmd_trace_subscribers(struct ctl *ctl)
{
    static const struct output_column columns[] = {
        {"session", "SESSION", NULL, OUTPUT_TEXT, true},
        {"name", "NAME", NULL, OUTPUT_TEXT, false},
        {"principal", "PRINCIPAL", NULL, OUTPUT_TEXT, false},
        {"address", "ADDRESS", NULL, OUTPUT_TEXT, false},
        {"node", "NODE", NULL, OUTPUT_TEXT, false},
        {"path", "SELECTOR", NULL, OUTPUT_TEXT, false},
        {"qos", "QOS", NULL, OUTPUT_NUMBER, false},
        {"group", "GROUP", NULL, OUTPUT_TEXT, false},
        {"reason", "VERDICT", NULL, OUTPUT_TEXT, false},
        {"detail", "DETAIL", NULL, OUTPUT_TEXT, false},
    };
    struct diagnosis run = {.ctl = ctl};
    uint64_t limit;
    char footer[128] = "nothing matches; `weftctl trace --past` shows clients that have left";
    if (!ctl_limit(ctl, ROWS_DEFAULT, &limit))
        return EXIT_USAGE;
    int code = begin_run(&run, ctl, COMMAND_SUBSCRIBERS, ctl->words[0]);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_result *result = request_listing(&run, limit);
    if (result->error != WEFT_OK)
        return output_error_result(result);
    cJSON *rows = trace_rows_read(result, false);
    trace_rows_sort(rows, "name");
    put_faults_first(rows);
    truncate_rows(rows, limit);
    int shown = cJSON_GetArraySize(rows);
    if (result->total > 0)
        (void)snprintf(footer, sizeof footer, "%d of %u", shown, result->total);
    ctl_note_missing(limit, result->total, (uint64_t)shown, "subscriptions");
    const struct output_view view = {
        .list = "subscribers", OUTPUT_COLUMNS(columns), .footer = footer};
    code = write_listing(ctl, result, rows, &view);
    return code == EXIT_COMPLETE && result->total == 0 ? coverage_report_empty(ctl) : code;
}

/* ---- topic top ---- */

static void set_number(cJSON *row, const char *name, double number)
{
    cJSON_DeleteItemFromObjectCaseSensitive(row, name);
    cJSON_AddNumberToObject(row, name, number);
}

/* Adds up the nodes' rows of each topic. */
static void merge_topics(cJSON *rows)
{
    trace_rows_sort(rows, "path");
    for (cJSON *row = rows->child; row != NULL; row = row->next) {
        const char *path = trace_rows_text(row, "path");
        if (path[0] == '\0')
            continue;
        cJSON_DeleteItemFromObjectCaseSensitive(row, "node");
        while (strcmp(path, trace_rows_text(row->next, "path")) == 0) {
            cJSON *same = cJSON_DetachItemViaPointer(rows, row->next);
            set_number(row, "count",
                       trace_rows_number(row, "count") + trace_rows_number(same, "count"));
            set_number(row, "bytes",
                       trace_rows_number(row, "bytes") + trace_rows_number(same, "bytes"));
            cJSON_Delete(same);
        }
    }
}

/* Moves the first rows of that kind to `top`, with their rates. */
static void take_top(cJSON *top, cJSON *rows, const char *kind, uint64_t limit, uint64_t ms)
{
    for (cJSON *row = rows->child, *next; row != NULL && limit > 0; row = next) {
        next = row->next;
        if (strcmp(trace_rows_text(row, "event"), kind) != 0)
            continue;
        uint64_t rate = ((uint64_t)trace_rows_number(row, "count") * 1000 + ms / 2) / ms;
        uint64_t bytes_rate = (uint64_t)trace_rows_number(row, "bytes") * 1000 / ms;
        set_number(row, "per_second", (double)rate);
        set_number(row, "bytes_per_second", (double)bytes_rate);
        cJSON_AddItemToArray(top, cJSON_DetachItemViaPointer(rows, row));
        limit--;
    }
}

static int write_top(struct ctl *ctl, const struct weft_result *result, uint64_t limit, uint64_t ms)
{
    static const struct output_column columns[] = {
        {"event", "KIND", NULL, OUTPUT_TEXT, false},
        {"count", "MESSAGES", NULL, OUTPUT_NUMBER, false},
        {"per_second", "PER-S", NULL, OUTPUT_NUMBER, false},
        {"bytes_per_second", "BYTES/S", NULL, OUTPUT_NUMBER, false},
        {"path", "PATH", NULL, OUTPUT_TEXT, false},
        {"name", "NAME", NULL, OUTPUT_TEXT, false},
        {"principal", "PRINCIPAL", NULL, OUTPUT_TEXT, false},
        {"address", "ADDRESS", NULL, OUTPUT_TEXT, false},
        {"node", "NODE", NULL, OUTPUT_TEXT, true},
        {"session", "SESSION", NULL, OUTPUT_TEXT, true},
    };
    char footer[64];
    cJSON *rows = trace_rows_read(result, false);
    if (rows == NULL)
        return output_error_report("INTERNAL", "out of memory");
    cJSON *top = cJSON_CreateArray();
    merge_topics(rows);
    trace_rows_sort(rows, "count");
    take_top(top, rows, "topic", limit, ms);
    take_top(top, rows, "publisher", limit, ms);
    cJSON_Delete(rows);
    if (result->failed > 0)
        output_error_note("LIMIT_REACHED", "the filter was too costly for %u messages",
                          result->failed);
    (void)snprintf(footer, sizeof footer, "%u messages in %.1f s", result->total,
                   (double)ms / 1000);
    const struct output_view view = {.list = "top", OUTPUT_COLUMNS(columns), .footer = footer};
    return write_listing(ctl, result, top, &view);
}

int cmd_trace_top(struct ctl *ctl)
{
    struct diagnosis run = {.ctl = ctl};
    const char *time = ctl_flag(ctl, FLAG_WAIT);
    uint64_t limit, sample_ms = SAMPLE_MS;
    if (time != NULL && (!values_parse_duration(time, &sample_ms) || sample_ms == 0))
        return output_error_usage("--sample takes a duration such as 500ms or 10s");
    if (!ctl_count(ctl, FLAG_LIMIT, "--limit", 1, TOP_MAX, TOP_DEFAULT, &limit))
        return EXIT_USAGE;
    int code = begin_run(&run, ctl, COMMAND_TOP, ctl->words_count > 0 ? ctl->words[0] : NULL);
    if (code != EXIT_COMPLETE)
        return code;
    for (uint64_t start_ms = ctl_now_ms(), ms = 0;; ms = ctl_now_ms() - start_ms) {
        bool is_last = ms >= sample_ms || (ms > 0 && ctl_is_stopped());
        run.command.action = is_last ? TRACE_STOP : TRACE_POLL;
        /* The cluster's busiest topic need not be among the first on any node. */
        run.command.limit = is_last ? TOP_MAX : 1;
        const struct weft_result *result = wait_command(ctl->client, &run.command, POLL_TIMEOUT_MS);
        if (result->error != WEFT_OK)
            return output_error_result(result);
        if (is_last)
            return write_top(ctl, result, limit, ms);
        if (count_answers(result, WEFT_LIMIT_REACHED) > 0)
            return coverage_check(result);
        pause_until(ctl,
                    start_ms + (sample_ms - ms < SAMPLE_POLL_MS ? sample_ms : ms + SAMPLE_POLL_MS));
    }
}
