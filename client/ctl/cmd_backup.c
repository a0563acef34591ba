/* cmd_backup.c - the export format. Each line is a retention rule or a topic:
 *
 *     {"selector":"chat/+","last":1000,"age_ms":86400000,"authors":true}
 *     {"path":"prices/tea","type":"double","value":4.2,"policy":"conflate"}
 *
 * A topic with a TTL also has `expires_ms`, in Unix time, so that it expires on time after an
 * import. Topics that end with their session are skipped, because nothing would remove them. */
#include "client/ctl/cmd_backup.h"

#include <cjson/cJSON.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "client/ctl/cmd_history.h"
#include "client/ctl/cmd_topic.h"
#include "client/ctl/values.h"
#include "client/weft_topics.h"
#include "common/text_file.h"
#include "proto/path.h"
#include "proto/selector.h"

enum {
    PAGE_ROWS_MAX = 10000,
    PATH_BYTES = 1025,
    FILE_BYTES_MAX = INT32_MAX,
    /* SETs in flight. Half as many slow down an import over a high-latency link; many more would
     * exhaust the node's capacity for pending operations. */
    IN_FLIGHT_MAX = 256,
    IN_FLIGHT_BYTES_MAX = 4 << 20, /* of their values; one may be larger */
    ERRORS_SHOWN = 20,
};

static uint64_t wall_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* ---- export ---- */

/* Writes one object as a line, and frees it. Returns false if out of memory. */
static bool write_line(cJSON *line)
{
    bool is_written = values_write_json(stdout, line, true) && !ferror(stdout);
    cJSON_Delete(line);
    return is_written;
}

static bool write_topic(const struct weft_topic_row *row, uint64_t expires_ms)
{
    cJSON *line = cJSON_CreateObject();
    values_add_text(line, "path", row->path);
    values_add(line, &row->value);
    cJSON_AddStringToObject(line, "policy", weft_policy_name(row->policy));
    if (expires_ms > 0)
        cJSON_AddNumberToObject(line, "expires_ms", (double)expires_ms);
    return write_line(line);
}

/* Writes the rules of what the selector matches. */
static int export_rules(struct ctl *ctl, const char *selector, bool *has_rules)
{
    const struct weft_topics *topics = weft_rules_wait(ctl->client, ctl->timeout_ms);
    struct weft_rows rows = topics->rows;
    struct weft_rule_row rule;
    if (topics->error != WEFT_OK)
        return cmd_topic_report_error(topics->error, topics->text);
    while (weft_next_rule(&rows, &rule)) {
        *has_rules = true;
        struct span part = span_of(rule.selector.data, rule.selector.bytes);
        if (selector_covers(span_text(selector), part) && !write_line(cmd_history_new_rule(&rule)))
            return output_error_report("INTERNAL", "out of memory");
    }
    return EXIT_COMPLETE;
}

/* Writes the topics page by page. *left_out: those that end with their session. */
static int export_topics(struct ctl *ctl, const char *selector, uint64_t *written,
                         uint64_t *left_out)
{
    char after[PATH_BYTES] = "";
    for (bool is_more = true; is_more && !ctl_is_stdout_closed();) {
        const struct weft_fetch_options options = {.limit = PAGE_ROWS_MAX,
                                                   .after = *after == '\0' ? NULL : after,
                                                   .timeout_ms = ctl->timeout_ms};
        const struct weft_topics *topics = weft_fetch_topics_wait(ctl->client, selector, &options);
        struct weft_rows rows = topics->rows;
        struct weft_topic_row row;
        uint32_t count = 0;
        uint64_t ttl_ms = 0, now_ms = wall_ms();
        if (topics->error != WEFT_OK)
            return cmd_topic_report_error(topics->error, topics->text);
        for (; weft_next_topic_ttl(&rows, &row, &ttl_ms); count++) {
            bool is_left_out = row.creator.instance != 0;
            *left_out += is_left_out;
            *written += !is_left_out;
            (void)snprintf(after, sizeof after, "%.*s", (int)row.path.bytes, row.path.data);
            if (!is_left_out && !write_topic(&row, ttl_ms == 0 ? 0 : now_ms + ttl_ms))
                return output_error_report("INTERNAL", "out of memory");
        }
        is_more = count > 0 && count < topics->total;
    }
    return EXIT_COMPLETE;
}

int cmd_backup_export(struct ctl *ctl)
{
    const char *selector = ctl->words_count > 0 ? ctl->words[0] : "**";
    uint64_t written = 0, left_out = 0;
    bool has_rules = false;
    int code = ctl_connect(ctl);
    if (code == EXIT_COMPLETE)
        code = export_rules(ctl, selector, &has_rules);
    if (code == EXIT_COMPLETE)
        code = export_topics(ctl, selector, &written, &left_out);
    if (fflush(stdout) != 0 && !ctl_is_stdout_closed())
        code = output_error_report("INTERNAL", "the output can't be written");
    if (code == EXIT_COMPLETE && (has_rules || ctl->words_count == 0))
        output_error_note("NOTE", "an export omits message histories, grants and the shared "
                                  "configuration; `weftd --backup` saves them");
    if (left_out > 0)
        output_error_note("NOTE",
                          "skipped %llu topics that are removed with the session that created them",
                          (unsigned long long)left_out);
    return code == EXIT_COMPLETE && written == 0 && ctl->words_count > 0 ? EXIT_NOTHING : code;
}

/* ---- reading a line ---- */

/* A parsed line. Its strings point into the line, `json` or `memory`. */
struct record {
    cJSON *json;
    char *memory;
    const char *path; /* of a topic; NULL: it is a rule */
    struct weft_value value;
    enum weft_policy policy;
    uint64_t expires_ms; /* Unix time; 0: never */
    struct weft_rule_row rule;
};

static void record_clear(struct record *record)
{
    cJSON_Delete(record->json);
    free(record->memory);
    *record = (struct record){0};
}

/* Returns the end of a name or value in valid JSON: the first of ,:]} after it. */
static const char *item_end(const char *at)
{
    bool is_in_string = false;
    for (int depth = 0; *at != '\0'; at++) {
        if (is_in_string && *at == '\\')
            at++;
        else if (*at == '"')
            is_in_string = !is_in_string;
        else if (!is_in_string && depth == 0 && strchr(",:]}", *at) != NULL)
            break;
        else if (!is_in_string)
            depth += (strchr("[{", *at) != NULL) - (strchr("]}", *at) != NULL);
    }
    return at;
}

/* Finds the text of the member "value", because cJSON would round its numbers. Returns false if
 * there is none. */
static bool find_value(const char *line, struct weft_text *text)
{
    const char *at = line + strcspn(line, "{");
    while (*at != '\0' && *at != '}') {
        const char *name = at + 1 + strspn(at + 1, " \t\r");
        const char *from = item_end(name);
        if (*from != ':')
            return false;
        from += 1 + strspn(from + 1, " \t\r");
        at = item_end(from);
        size_t bytes = (size_t)(at - from);
        while (bytes > 0 && strchr(" \t\r", from[bytes - 1]) != NULL)
            bytes--;
        *text = (struct weft_text){from, bytes};
        if (strncmp(name, "\"value\"", 7) == 0)
            return true;
    }
    return false;
}

static const char *member_text(const cJSON *object, const char *name)
{
    return cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, name));
}

/* Reads `type`, `value` and `encoding`, as values_add writes them. Returns NULL, or what is
 * wrong. */
static const char *read_value(const char *line, struct record *record)
{
    const char *type_name = member_text(record->json, "type");
    const char *encoding = member_text(record->json, "encoding");
    const char *text = member_text(record->json, "value"), *errmsg;
    enum weft_value_type type;
    struct weft_text raw;
    if (type_name == NULL || !values_parse_type(type_name, &type))
        return "`type` must be string, json, int64, double or binary";
    if (!find_value(line, &raw))
        return "it has no `value`";
    if (encoding != NULL && strcmp(encoding, "base64") != 0)
        return "`encoding` must be base64, or omitted";
    bool is_plain = encoding == NULL && type != WEFT_BINARY;
    if (text == NULL && !(is_plain && type != WEFT_STRING))
        return "its `value` is not a string";
    if (text != NULL && !(is_plain && type == WEFT_JSON))
        raw = values_text(text);
    if (!is_plain) {
        errmsg =
            values_from_text(WEFT_BINARY, raw.data, raw.bytes, &record->value, &record->memory);
        record->value.type = type;
        return errmsg;
    }
    bool is_infinite = type == WEFT_DOUBLE && text != NULL && !isfinite(strtod(text, NULL));
    if (!is_infinite)
        return values_from_text(type, raw.data, raw.bytes, &record->value, &record->memory);
    record->value = weft_double(strtod(text, NULL));
    return NULL;
}

static const char *read_policy(struct record *record)
{
    const char *name = member_text(record->json, "policy");
    if (name == NULL)
        return NULL;
    for (int i = WEFT_POLICY_CONFLATE; i <= WEFT_POLICY_UNSUBSCRIBE; i++) {
        record->policy = (enum weft_policy)i;
        if (strcmp(name, weft_policy_name(record->policy)) == 0)
            return NULL;
    }
    return "`policy` must be conflate, always, off or unsubscribe";
}

/* Reads a number from 0 to `most`; null or no such member: 0. Returns false for anything else. */
static bool read_limit(const cJSON *object, const char *name, double max, double *number)
{
    const cJSON *member = cJSON_GetObjectItemCaseSensitive(object, name);
    bool is_present = member != NULL && !cJSON_IsNull(member);
    *number = is_present && cJSON_IsNumber(member) ? member->valuedouble : 0;
    return (!is_present || cJSON_IsNumber(member)) && *number >= 0 && *number <= max;
}

static const char *read_rule(struct record *record)
{
    double last, age_ms;
    if (!read_limit(record->json, "last", WEFT_MESSAGES_MAX, &last))
        return "`last` must be a number up to 10000, or null";
    if (!read_limit(record->json, "age_ms", 1e15, &age_ms))
        return "`age_ms` must be a number of milliseconds, or null";
    record->rule.last = (uint32_t)last;
    record->rule.age_ms = (uint64_t)age_ms;
    record->rule.authors = cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(record->json, "authors"));
    return NULL;
}

/* Reads a line. Returns NULL, or what is wrong. record_clear frees it either way. */
static const char *record_parse(const char *line, struct record *record)
{
    *record = (struct record){.json = cJSON_Parse(line)};
    if (!span_is_text(span_text(line)))
        return "it is not valid UTF-8; save the file as UTF-8";
    if (!cJSON_IsObject(record->json))
        return "not a JSON object; `weftctl topic export` shows the line format";
    const char *selector = member_text(record->json, "selector");
    record->path = member_text(record->json, "path");
    if ((selector == NULL) == (record->path == NULL))
        return "it needs `path` for a topic, or `selector` for a rule";
    record->rule.selector = values_text(selector == NULL ? "" : selector);
    if (record->path == NULL)
        return read_rule(record);
    double expires_ms;
    if (!read_limit(record->json, "expires_ms", 1e15, &expires_ms))
        return "`expires_ms` must be a Unix time in milliseconds, or null";
    record->expires_ms = (uint64_t)expires_ms;
    const char *errmsg = read_value(line, record);
    return errmsg == NULL ? read_policy(record) : errmsg;
}

/* ---- import ---- */

/* A run of `topic import`. */
struct import {
    struct ctl *ctl;
    const char *file;
    struct weft_set_options options;
    uint64_t set, kept, refused, expired;
    uint32_t in_flight, in_flight_max;
    size_t bytes_in_flight;
    struct pending_set *limited, **limited_end; /* rejected by the rate limit */
};

/* A SET that awaits its response or a retry. */
struct pending_set {
    struct import *import;
    struct pending_set *next;
    const char *text; /* the line */
    uint32_t line;
    size_t bytes;
    char path[PATH_BYTES];
};

static void reject_line(struct import *import, uint32_t line, const char *path, const char *code,
                        struct weft_text errmsg)
{
    if (import->refused++ < ERRORS_SHOWN)
        output_error_note(code, "%s:%u: %s%s%.*s", import->file, line, path,
                          *path == '\0' ? "" : ": ", (int)errmsg.bytes, errmsg.data);
}

static void reject_line_with_error(struct import *import, uint32_t line, const char *path,
                                   enum weft_error error, struct weft_text errmsg)
{
    if (error == WEFT_TOPIC_EXISTS_MISMATCH)
        errmsg = values_text("the topic exists with another type or policy; remove it first");
    reject_line(import, line, path, weft_error_name(error),
                errmsg.bytes > 0 ? errmsg : values_text(weft_error_sentence(error)));
}

/* Returns whether a call was rejected only by the session's rate limit. */
static bool is_rate_limited(const struct weft_client *client, enum weft_error error)
{
    return error == WEFT_LIMIT_REACHED && weft_retry_after_ms(client) > 0;
}

/* Waits until the rate limit admits calls again. */
static void wait_for_limit(struct weft_client *client)
{
    for (uint32_t ms; (ms = weft_retry_after_ms(client)) > 0 && !weft_is_closed(client);)
        (void)weft_run(client, (int)ms);
}

static void on_set(struct weft_client *client, const struct weft_topic_result *result, void *user)
{
    struct pending_set *waiting = user;
    struct import *import = waiting->import;
    import->in_flight--;
    import->bytes_in_flight -= waiting->bytes;
    if (is_rate_limited(client, result->error)) {
        *import->limited_end = waiting;
        import->limited_end = &waiting->next;
        return;
    }
    if (result->error == WEFT_OK)
        import->set++;
    else if (result->error == WEFT_UNSATISFIED_CONSTRAINT)
        import->kept++;
    else
        reject_line_with_error(import, waiting->line, waiting->path, result->error, result->text);
    free(waiting);
}

/* Waits until no more than so many SETs with so many bytes are in flight. */
static void wait_for_capacity(struct import *import, uint32_t sets_max, size_t bytes)
{
    while (import->in_flight > sets_max ||
           (import->in_flight > 0 && import->bytes_in_flight > bytes))
        (void)weft_run(import->ctl->client, -1);
}

static void send_set(struct import *import, struct pending_set *waiting,
                     const struct record *record)
{
    struct weft_write_options options = {.set = import->options};
    options.set.policy = record->policy;
    if (record->expires_ms > 0) {
        uint64_t now_ms = wall_ms();
        options.ttl_ms = record->expires_ms > now_ms ? record->expires_ms - now_ms : 1;
    }
    import->in_flight++;
    import->bytes_in_flight += waiting->bytes;
    enum weft_error error =
        weft_write(import->ctl->client, record->path, &record->value, &options, on_set, waiting);
    if (error != WEFT_OK)
        on_set(import->ctl->client, &(struct weft_topic_result){.error = error}, waiting);
}

/* Waits for capacity, and retries rate-limited SETs in order. After the first such rejection only
 * one SET is in flight, since more would be rejected too. */
static void wait_and_retry(struct import *import, uint32_t sets_max, size_t bytes)
{
    wait_for_capacity(import, sets_max, bytes);
    while (import->limited != NULL) {
        import->in_flight_max = 1;
        wait_for_capacity(import, 0, 0);
        struct pending_set *waiting = import->limited;
        import->limited = waiting->next;
        if (waiting->next == NULL)
            import->limited_end = &import->limited;
        waiting->next = NULL;
        wait_for_limit(import->ctl->client);
        struct record record;
        (void)record_parse(waiting->text, &record);
        send_set(import, waiting, &record);
        record_clear(&record);
        wait_for_capacity(import, 0, 0);
    }
}

static int import_topic(struct import *import, uint32_t line, const char *text,
                        const struct record *record)
{
    struct pending_set *waiting = calloc(1, sizeof *waiting);
    if (waiting == NULL)
        return output_error_report("INTERNAL", "out of memory");
    waiting->import = import;
    waiting->text = text;
    waiting->line = line;
    waiting->bytes = record->value.bytes;
    (void)snprintf(waiting->path, sizeof waiting->path, "%s", record->path);
    wait_and_retry(import, import->in_flight_max - 1, IN_FLIGHT_BYTES_MAX);
    send_set(import, waiting, record);
    return EXIT_COMPLETE;
}

/* Looks up the rule for exactly that selector. *is_equal: it also has the same limits. */
static enum weft_error find_rule(const struct import *import, const struct weft_rule_row *wanted,
                                 bool *is_present, bool *is_equal)
{
    const struct weft_topics *topics =
        weft_rules_wait(import->ctl->client, import->ctl->timeout_ms);
    struct weft_rows rows = topics->rows;
    struct weft_rule_row rule;
    while (weft_next_rule(&rows, &rule)) {
        if (rule.selector.bytes != wanted->selector.bytes ||
            memcmp(rule.selector.data, wanted->selector.data, rule.selector.bytes) != 0)
            continue;
        *is_present = true;
        *is_equal = rule.last == wanted->last && rule.age_ms == wanted->age_ms &&
                    rule.authors == wanted->authors;
    }
    return topics->error;
}

static void import_rule(struct import *import, uint32_t line, const struct weft_rule_row *rule)
{
    struct weft_client *client = import->ctl->client;
    struct weft_text errmsg = {0};
    enum weft_error error;
    bool is_kept = false, is_present = false, is_equal = false;
    do {
        wait_for_limit(client);
        error = find_rule(import, rule, &is_present, &is_equal);
        is_kept = is_present && import->options.if_absent;
        if (is_rate_limited(client, error) || is_kept ||
            (error != WEFT_OK && import->options.if_absent))
            continue;
        wait_for_limit(client);
        const struct weft_topic_result *result =
            weft_keep_wait(client, rule->selector.data, rule->last, rule->age_ms, rule->authors,
                           import->ctl->timeout_ms);
        /* Only the shared configuration can change its rules, but an equal one needs no change. */
        is_kept = is_equal && result->error == WEFT_INVALID_ARGUMENT;
        error = is_kept ? WEFT_OK : result->error;
        errmsg = result->text;
    } while (is_rate_limited(client, error));
    import->kept += is_kept;
    import->set += error == WEFT_OK && !is_kept;
    if (error != WEFT_OK)
        reject_line_with_error(import, line, rule->selector.data, error, errmsg);
}

/* Applies the file's lines in order; with --dry-run only validates them. */
static int import_lines(struct import *import, char *text)
{
    bool is_dry = ctl_flag(import->ctl, FLAG_DRY_RUN) != NULL;
    int code = EXIT_COMPLETE;
    uint32_t number = 0;
    for (char *line = text, *next; line != NULL && code == EXIT_COMPLETE; line = next) {
        struct record record;
        next = strchr(line, '\n');
        if (next != NULL)
            *next++ = '\0';
        number++;
        if (line[strspn(line, " \t\r")] == '\0')
            continue;
        const char *errmsg = record_parse(line, &record);
        if (errmsg != NULL)
            reject_line(import, number, "", "INVALID_ARGUMENT", values_text(errmsg));
        else if (record.expires_ms > 0 && record.expires_ms <= wall_ms())
            import->expired++;
        else if (is_dry)
            import->set++;
        else if (record.path != NULL)
            code = import_topic(import, number, line, &record);
        else
            import_rule(import, number, &record.rule);
        record_clear(&record);
    }
    wait_and_retry(import, 0, 0);
    return code;
}

static int write_counts(const struct import *import)
{
    static const struct output_column columns[] = {
        {"set", "SET", NULL, OUTPUT_NUMBER, false},
        {"kept", "KEPT", NULL, OUTPUT_NUMBER, false},
        {"refused", "REFUSED", NULL, OUTPUT_NUMBER, false},
    };
    static const struct output_view view = {.columns = columns, .columns_count = 3};
    cJSON *document = cJSON_CreateObject();
    if (ctl_flag(import->ctl, FLAG_DRY_RUN) != NULL)
        cJSON_AddTrueToObject(document, "dry_run");
    cJSON_AddNumberToObject(document, "set", (double)import->set);
    cJSON_AddNumberToObject(document, "kept", (double)import->kept);
    cJSON_AddNumberToObject(document, "refused", (double)import->refused);
    int code = output_finish(&import->ctl->output, document, &view);
    if (code != EXIT_COMPLETE || import->refused > 0)
        return code == EXIT_COMPLETE ? EXIT_PARTIAL : code;
    return import->set + import->kept == 0 ? EXIT_NOTHING : EXIT_COMPLETE;
}

int cmd_backup_import(struct ctl *ctl)
{
    bool is_input = strcmp(ctl->words[0], "-") == 0;
    char errmsg[TEXT_FILE_ERRMSG_BYTES];
    struct text_file file;
    struct import import = {.ctl = ctl,
                            .file = is_input ? "standard input" : ctl->words[0],
                            .in_flight_max = IN_FLIGHT_MAX,
                            .options = {.if_absent = ctl_flag(ctl, FLAG_IF_ABSENT) != NULL,
                                        .timeout_ms = ctl->timeout_ms}};
    import.limited_end = &import.limited;
    if (!(is_input ? text_file_read(STDIN_FILENO, import.file, FILE_BYTES_MAX, &file, errmsg)
                   : text_file_load(import.file, FILE_BYTES_MAX, &file, errmsg)))
        return output_error_usage("%s", errmsg);
    int code = ctl_flag(ctl, FLAG_DRY_RUN) == NULL ? ctl_connect(ctl) : EXIT_COMPLETE;
    if (code == EXIT_COMPLETE)
        code = import_lines(&import, file.text);
    text_file_clear(&file);
    if (import.expired > 0)
        output_error_note("NOTE", "skipped %llu topics that have expired",
                          (unsigned long long)import.expired);
    if (import.refused > ERRORS_SHOWN)
        output_error_note("NOTE", "%llu more were refused",
                          (unsigned long long)(import.refused - ERRORS_SHOWN));
    return code == EXIT_COMPLETE ? write_counts(&import) : code;
}
