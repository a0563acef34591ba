#include "client/ctl/cmd_topic.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/ctl/ctl.h"
#include "client/ctl/values.h"
#include "client/weft_topics.h"

/* Long listings are fetched page by page. */

enum {
    DEFAULT_LIMIT = 1000,
    PAGE_ROWS_MAX = 10000,
    PATH_BYTES = 1025,
    NAMES_SHOWN = 5, /* before a removal */
};

int cmd_topic_report_error(enum weft_error error, struct weft_text text)
{
    if (error == WEFT_INVALID_PATH && text.bytes == 0)
        text = values_text(CTL_SELECTOR_RULE);
    return output_error_weft(error, text, 0, 0);
}

void cmd_topic_add_version(cJSON *entry, struct weft_version version)
{
    char text[WEFT_VERSION_BYTES];
    cJSON_AddStringToObject(entry, "version", weft_version_format(version, text));
}

/* Adds the time until a topic expires, if it does. */
static void add_ttl(cJSON *entry, uint64_t ttl_ms)
{
    if (ttl_ms > 0)
        cJSON_AddNumberToObject(entry, "ttl_ms", (double)ttl_ms);
}

/* ---- topic ls ---- */

/* Adds to each entry the name of its sequencer: the member that gave its version, or null. */
static void name_sequencers(cJSON *entries, const struct weft_result *members)
{
    for (cJSON *entry = entries->child; entry != NULL; entry = entry->next) {
        struct weft_version version = {0};
        const cJSON *text = cJSON_GetObjectItemCaseSensitive(entry, "version");
        struct weft_rows rows = members->rows;
        struct weft_member_row member;
        bool is_found = false;
        (void)weft_version_parse(text->valuestring, &version);
        while (!is_found && members->error == WEFT_OK && weft_next_member(&rows, &member))
            is_found = member.instance == version.instance;
        if (is_found)
            values_add_text(entry, "sequencer", member.name);
        else
            cJSON_AddNullToObject(entry, "sequencer");
    }
}

static void add_topic(cJSON *entries, const struct weft_topic_row *row, uint64_t ttl_ms)
{
    cJSON *entry = values_add_row(entries);
    values_add_text(entry, "path", row->path);
    cJSON_AddStringToObject(entry, "type", values_type_name(row->value.type));
    cmd_topic_add_version(entry, row->version);
    cJSON_AddNumberToObject(entry, "bytes", row->value_bytes);
    cJSON_AddStringToObject(entry, "policy", weft_policy_name(row->policy));
    add_ttl(entry, ttl_ms);
}

/* Fetches up to `limit` entries, page by page. *total: all that match. Returns the exit code. */
static int fetch_all(struct ctl *ctl, const char *selector, uint64_t limit, cJSON *entries,
                     uint32_t *total)
{
    char after[PATH_BYTES] = "";
    uint64_t fetched = 0;
    bool is_more = true;
    *total = 0;
    while (is_more && fetched < limit) {
        uint64_t left = limit - fetched;
        const struct weft_fetch_options options = {
            .limit = left < PAGE_ROWS_MAX ? (uint32_t)left : PAGE_ROWS_MAX,
            .after = fetched == 0 ? NULL : after,
            .without_values = true,
            .timeout_ms = ctl->timeout_ms,
        };
        const struct weft_topics *topics = weft_fetch_topics_wait(ctl->client, selector, &options);
        if (topics->error != WEFT_OK)
            return cmd_topic_report_error(topics->error, topics->text);
        struct weft_rows rows = topics->rows;
        struct weft_topic_row row;
        *total = (uint32_t)fetched + topics->total;
        is_more = false;
        for (uint64_t ttl_ms; weft_next_topic_ttl(&rows, &row, &ttl_ms);) {
            add_topic(entries, &row, ttl_ms);
            (void)snprintf(after, sizeof after, "%.*s", (int)row.path.bytes, row.path.data);
            is_more = ++fetched < *total;
        }
    }
    return EXIT_COMPLETE;
}

static const struct output_column topic_columns[] = {
    {"path", "PATH", NULL, OUTPUT_TEXT, false},
    {"type", "TYPE", NULL, OUTPUT_TEXT, false},
    {"bytes", "BYTES", NULL, OUTPUT_NUMBER, false},
    {"policy", "POLICY", NULL, OUTPUT_TEXT, false},
    {"sequencer", "SEQUENCER", NULL, OUTPUT_TEXT, false},
    {"version", "VERSION", NULL, OUTPUT_TEXT, true},
    {"ttl_ms", "TTL", NULL, OUTPUT_TTL, false},
};

int cmd_topic_ls(struct ctl *ctl)
{
    uint64_t limit = DEFAULT_LIMIT;
    uint32_t total = 0;
    const char *selector = ctl->words_count > 0 ? ctl->words[0] : "**";
    if (!ctl_limit(ctl, DEFAULT_LIMIT, &limit))
        return EXIT_USAGE;
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    cJSON *document = cJSON_CreateObject();
    cJSON *entries = cJSON_AddArrayToObject(document, "topics");
    code = fetch_all(ctl, selector, limit, entries, &total);
    if (code != EXIT_COMPLETE) {
        cJSON_Delete(document);
        return code;
    }
    name_sequencers(entries, weft_members_wait(ctl->client, true, ctl->timeout_ms));
    int shown = cJSON_GetArraySize(entries);
    char footer[64];
    cJSON_AddNumberToObject(document, "shown", shown);
    cJSON_AddNumberToObject(document, "total", total);
    (void)snprintf(footer, sizeof footer, "%d of %u topics", shown, total);
    const struct output_view view = {
        .list = "topics", OUTPUT_COLUMNS(topic_columns), .optional_count = 1, .footer = footer};
    code = output_finish(&ctl->output, document, &view);
    return code == EXIT_COMPLETE && shown == 0 && ctl->words_count > 0 ? EXIT_NOTHING : code;
}

/* ---- topic get ---- */

static int show_topic(struct ctl *ctl, const struct weft_topic_row *row, uint64_t ttl_ms)
{
    static const struct output_column columns[] = {
        {"path", "PATH", NULL, OUTPUT_TEXT, false},
        {"type", "TYPE", NULL, OUTPUT_TEXT, false},
        {"version", "VERSION", NULL, OUTPUT_TEXT, false},
        {"value", "VALUE", NULL, OUTPUT_TEXT, false},
        {"ttl_ms", "TTL", NULL, OUTPUT_TTL, false},
    };
    static const struct output_view view = {
        .columns = columns, .columns_count = 5, .optional_count = 1};
    if (ctl->output.format == OUTPUT_TABLE) {
        values_print(stdout, &row->value, ctl->output.is_raw);
        return EXIT_COMPLETE;
    }
    cJSON *document = cJSON_CreateObject();
    values_add_text(document, "path", row->path);
    values_add(document, &row->value);
    cmd_topic_add_version(document, row->version);
    add_ttl(document, ttl_ms);
    return output_finish(&ctl->output, document, &view);
}

bool cmd_topic_has_wildcard(const char *selector)
{
    for (const char *at = selector; *at != '\0'; at++) {
        bool is_first = at == selector || at[-1] == '/';
        if (strncmp(at, "**", 2) == 0 ||
            (is_first && *at == '+' && (at[1] == '/' || at[1] == '\0')))
            return true;
    }
    return false;
}

int cmd_topic_get(struct ctl *ctl)
{
    struct weft_topic_row row;
    const struct weft_fetch_options options = {.limit = 1, .timeout_ms = ctl->timeout_ms};
    const char *path = ctl->words[0];
    if (cmd_topic_has_wildcard(path))
        return output_error_usage(
            "'%s' is a wildcard selector; use `weftctl topic ls` to list matching topics", path);
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_topics *topics = weft_fetch_topics_wait(ctl->client, path, &options);
    if (topics->error != WEFT_OK)
        return cmd_topic_report_error(topics->error, topics->text);
    struct weft_rows rows = topics->rows;
    uint64_t ttl_ms;
    if (weft_next_topic_ttl(&rows, &row, &ttl_ms))
        return show_topic(ctl, &row, ttl_ms);
    (void)output_error_report(weft_error_name(WEFT_NO_SUCH_TOPIC),
                              "there is no topic %s, or none that this session may read", path);
    return EXIT_NOTHING;
}

/* ---- topic set ---- */

/* The options of a run, and what their values point to. */
struct setting {
    struct input value;
    struct weft_value expected;
    char *expected_memory;
    struct weft_version version;
    struct weft_write_options options;
};

static int read_policy(const struct ctl *ctl, struct setting *setting)
{
    const char *name = ctl_flag(ctl, FLAG_POLICY);
    if (name == NULL)
        return EXIT_COMPLETE;
    for (int i = WEFT_POLICY_CONFLATE; i <= WEFT_POLICY_UNSUBSCRIBE; i++) {
        if (strcmp(name, weft_policy_name((enum weft_policy)i)) == 0) {
            setting->options.set.policy = (enum weft_policy)i;
            return EXIT_COMPLETE;
        }
    }
    return output_error_usage("--policy takes conflate, always, off or unsubscribe, not '%s'",
                              name);
}

/* Reads the value of --if-value as one of the VALUE's type. Returns NULL, or what is wrong. */
static const char *read_expected(const struct ctl *ctl, struct setting *setting)
{
    const char *text = ctl_flag(ctl, FLAG_IF_VALUE);
    if (text == NULL)
        return NULL;
    free(setting->expected_memory);
    setting->expected_memory = NULL;
    setting->options.set.if_value = &setting->expected;
    return values_from_text(setting->value.value.type, text, strlen(text), &setting->expected,
                            &setting->expected_memory);
}

/* Reads --if-version, if it is given; *wanted then points to it. */
static int read_version(const struct ctl *ctl, struct weft_version *version,
                        const struct weft_version **wanted)
{
    const char *text = ctl_flag(ctl, FLAG_IF_VERSION);
    if (text == NULL)
        return EXIT_COMPLETE;
    if (!weft_version_parse(text, version))
        return output_error_usage("--if-version takes a version such as 3-6731a0c19e02b7d4-17, not "
                                  "'%s'; `weftctl topic get -o json` shows it",
                                  text);
    *wanted = version;
    return EXIT_COMPLETE;
}

static int read_ttl(const struct ctl *ctl, uint64_t *ttl_ms)
{
    const char *text = ctl_flag(ctl, FLAG_TTL);
    if (text == NULL || (values_parse_duration(text, ttl_ms) && *ttl_ms > 0))
        return EXIT_COMPLETE;
    return output_error_usage("--ttl takes a time from 1ms to 365d, such as 30s or 12h, not '%s'",
                              text);
}

static int read_constraint(const struct ctl *ctl, struct setting *setting)
{
    const char *value = ctl_flag(ctl, FLAG_IF_VALUE), *version = ctl_flag(ctl, FLAG_IF_VERSION);
    setting->options.set.if_absent = ctl_flag(ctl, FLAG_IF_ABSENT) != NULL;
    if ((value != NULL) + (version != NULL) + setting->options.set.if_absent > 1)
        return output_error_usage(
            "--if-value, --if-version and --if-absent are mutually exclusive");
    int code = read_version(ctl, &setting->version, &setting->options.set.if_version);
    if (code != EXIT_COMPLETE)
        return code;
    const char *errmsg = read_expected(ctl, setting);
    return errmsg == NULL ? EXIT_COMPLETE
                          : output_error_usage("--if-value '%.40s' with --type %s: %s", value,
                                               values_type_name(setting->value.value.type), errmsg);
}

int cmd_topic_write_set(struct ctl *ctl, const struct weft_topic_result *result)
{
    static const struct output_column columns[] = {
        {"path", "PATH", NULL, OUTPUT_TEXT, false},
        {"version", "VERSION", NULL, OUTPUT_TEXT, false},
    };
    static const struct output_view view = {.columns = columns, .columns_count = 2};
    if (result->error != WEFT_OK) {
        char text[WEFT_VERSION_BYTES], message[512];
        struct weft_text words = result->text;
        if (words.bytes == 0)
            words = values_text(weft_error_sentence(result->error));
        if (result->error == WEFT_LIMIT_REACHED && result->text.bytes == 0) /* found here */
            return cmd_topic_report_error(
                result->error,
                values_text(
                    "the VALUE exceeds the limit for a topic: 1 MiB, or messages.max_bytes"));
        if (result->error == WEFT_TOPIC_EXISTS_MISMATCH)
            words = values_text("the topic exists with another type or policy: see `weftctl topic "
                                "ls`; --type sets the type of VALUE");
        if (result->version.term == 0)
            return cmd_topic_report_error(result->error, result->text);
        (void)snprintf(message, sizeof message, "%.*s; its version is %s",
                       (int)(words.bytes > 400 ? 400 : words.bytes), words.data,
                       weft_version_format(result->version, text));
        return cmd_topic_report_error(result->error, values_text(message));
    }
    cJSON *document = cJSON_CreateObject();
    values_add_text(document, "path", values_text(ctl->words[0]));
    cmd_topic_add_version(document, result->version);
    return output_finish(&ctl->output, document, &view);
}

/* Finds the type of a topic that exists. Returns false if this session can't see it. */
static bool find_type(struct ctl *ctl, enum weft_value_type *type)
{
    const struct weft_fetch_options options = {
        .limit = 1, .without_values = true, .timeout_ms = ctl->timeout_ms};
    const struct weft_topics *topics = weft_fetch_topics_wait(ctl->client, ctl->words[0], &options);
    struct weft_rows rows = topics->rows;
    struct weft_topic_row row;
    if (topics->error != WEFT_OK || !weft_next_topic(&rows, &row))
        return false;
    *type = row.value.type;
    return true;
}

/* Sets the topic. Without --type the VALUE is a string. If it is not UTF-8, or the topic has
 * another type, it is read as one of the topic's type. Returns the exit code. */
static int set_topic(struct ctl *ctl, struct setting *setting)
{
    enum weft_value_type type = WEFT_STRING;
    char text[256];
    const char *path = ctl->words[0];
    const struct weft_topic_result *result =
        weft_write_wait(ctl->client, path, &setting->value.value, &setting->options);
    bool is_no_string =
        result->error == WEFT_TOPIC_EXISTS_MISMATCH || result->error == WEFT_INVALID_ARGUMENT;
    if (!is_no_string || ctl_flag(ctl, FLAG_TYPE) != NULL)
        return cmd_topic_write_set(ctl, result);
    (void)snprintf(text, sizeof text, "%.*s", (int)result->text.bytes, result->text.data);
    struct weft_topic_result refused = *result; /* its text lives until the next call */
    refused.text = values_text(text);
    if (!find_type(ctl, &type) || type == WEFT_STRING)
        return cmd_topic_write_set(ctl, &refused);
    const char *errmsg = values_input_convert(&setting->value, type);
    if (errmsg == NULL)
        errmsg = read_expected(ctl, setting);
    if (errmsg != NULL)
        return output_error_report(
            weft_error_name(WEFT_TOPIC_EXISTS_MISMATCH),
            "the topic has the type %s, but the VALUE or --if-value does not: %s",
            values_type_name(type), errmsg);
    return cmd_topic_write_set(
        ctl, weft_write_wait(ctl->client, path, &setting->value.value, &setting->options));
}

int cmd_topic_set(struct ctl *ctl)
{
    struct setting setting = {.options.set.timeout_ms = ctl->timeout_ms};
    int code = values_input_read(ctl, 1, &setting.value);
    if (code == EXIT_COMPLETE)
        code = read_policy(ctl, &setting);
    if (code == EXIT_COMPLETE)
        code = read_constraint(ctl, &setting);
    if (code == EXIT_COMPLETE)
        code = read_ttl(ctl, &setting.options.ttl_ms);
    if (code == EXIT_COMPLETE)
        code = ctl_connect(ctl);
    if (code == EXIT_COMPLETE)
        code = set_topic(ctl, &setting);
    values_input_clear(&setting.value);
    free(setting.expected_memory);
    return code;
}

/* ---- topic append ---- */

int cmd_topic_append(struct ctl *ctl)
{
    struct input value;
    struct weft_version version;
    struct weft_write_options options = {.set.timeout_ms = ctl->timeout_ms, .append = true};
    int code = values_input_read(ctl, 1, &value);
    if (code == EXIT_COMPLETE)
        code = read_version(ctl, &version, &options.set.if_version);
    if (code == EXIT_COMPLETE)
        code = read_ttl(ctl, &options.ttl_ms);
    if (code == EXIT_COMPLETE)
        code = ctl_connect(ctl);
    if (code == EXIT_COMPLETE)
        code = cmd_topic_write_set(
            ctl, weft_write_wait(ctl->client, ctl->words[0], &value.value, &options));
    values_input_clear(&value);
    return code;
}

/* ---- topic rm ---- */

/* Finds how many topics match, and the first of them. */
static const struct weft_topics *find_matching(struct ctl *ctl)
{
    const struct weft_fetch_options options = {
        .limit = NAMES_SHOWN, .without_values = true, .timeout_ms = ctl->timeout_ms};
    return weft_fetch_topics_wait(ctl->client, ctl->words[0], &options);
}

/* "WOULD REMOVE 12: a/1, a/2, a/3, .." */
static void write_dry_line(FILE *file, const struct weft_topics *topics)
{
    struct weft_rows rows = topics->rows;
    struct weft_topic_row row;
    uint32_t named = 0;
    (void)fprintf(file, "WOULD REMOVE %u", topics->total);
    while (weft_next_topic(&rows, &row)) {
        char path[PATH_BYTES];
        (void)snprintf(path, sizeof path, "%.*s", (int)row.path.bytes, row.path.data);
        fputs(named++ == 0 ? ": " : ", ", file);
        values_show(file, path);
    }
    fputs(named < topics->total ? ", ..\n" : "\n", file);
}

static int dry_run(struct ctl *ctl)
{
    static const struct output_column columns[] = {
        {"matched", "MATCHED", NULL, OUTPUT_NUMBER, false},
        {"removed", "REMOVED", NULL, OUTPUT_NUMBER, false},
    };
    static const struct output_view view = {.columns = columns, .columns_count = 2};
    const struct weft_topics *topics = find_matching(ctl);
    if (topics->error != WEFT_OK)
        return cmd_topic_report_error(topics->error, topics->text);
    int code = topics->total == 0 ? EXIT_NOTHING : EXIT_COMPLETE;
    if (ctl->output.format == OUTPUT_TABLE || ctl->output.format == OUTPUT_WIDE) {
        write_dry_line(stdout, topics);
        return code;
    }
    cJSON *document = cJSON_CreateObject();
    cJSON_AddTrueToObject(document, "dry_run");
    cJSON_AddNumberToObject(document, "matched", topics->total);
    cJSON_AddNumberToObject(document, "removed", 0);
    int written = output_finish(&ctl->output, document, &view);
    return written == EXIT_COMPLETE ? code : written;
}

/* Asks for confirmation on a terminal. Returns EXIT_COMPLETE if given, else the exit code. */
static int confirm_removal(struct ctl *ctl)
{
    const struct weft_topics *topics = find_matching(ctl);
    if (topics->error != WEFT_OK)
        return cmd_topic_report_error(topics->error, topics->text);
    write_dry_line(stderr, topics);
    if (topics->total == 0)
        return EXIT_NOTHING;
    return ctl_confirm() ? EXIT_COMPLETE : EXIT_ERROR;
}

int cmd_topic_rm(struct ctl *ctl)
{
    static const struct output_column columns[] = {
        {"removed", "REMOVED", NULL, OUTPUT_NUMBER, false},
    };
    static const struct output_view view = {.columns = columns, .columns_count = 1};
    int code = ctl_connect(ctl);
    if (code == EXIT_COMPLETE && ctl_flag(ctl, FLAG_DRY_RUN) != NULL)
        return dry_run(ctl);
    if (code == EXIT_COMPLETE && cmd_topic_has_wildcard(ctl->words[0]) &&
        ctl_needs_confirmation(ctl))
        code = confirm_removal(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_topic_result *result =
        weft_remove_topics_wait(ctl->client, ctl->words[0], ctl->timeout_ms);
    if (result->error != WEFT_OK)
        return cmd_topic_report_error(result->error, result->text);
    bool is_nothing = result->removed == 0;
    cJSON *document = cJSON_CreateObject();
    cJSON_AddNumberToObject(document, "removed", result->removed);
    code = output_finish(&ctl->output, document, &view);
    return code == EXIT_COMPLETE && is_nothing ? EXIT_NOTHING : code;
}
