#include "client/ctl/cmd_history.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <string.h>

#include "client/ctl/cmd_topic.h"
#include "client/ctl/values.h"
#include "client/weft_topics.h"

enum {
    DEFAULT_MESSAGES = 100,
    PAGE_ROWS_MAX = 10000,
};

/* ---- topic publish ---- */

int cmd_history_publish(struct ctl *ctl)
{
    struct input value;
    int code = values_input_read(ctl, 1, &value);
    if (code == EXIT_COMPLETE)
        code = ctl_connect(ctl);
    if (code == EXIT_COMPLETE) {
        const struct weft_publish_options options = {.author = ctl_flag(ctl, FLAG_AUTHOR),
                                                     .timeout_ms = ctl->timeout_ms};
        const struct weft_topic_result *result =
            weft_publish_with_wait(ctl->client, ctl->words[0], &value.value, &options);
        if (result->error == WEFT_OK)
            code = cmd_topic_write_set(ctl, result);
        else
            code = cmd_topic_report_error(result->error, result->text);
    }
    values_input_clear(&value);
    return code;
}

/* ---- topic erase, replace ---- */

static int amend_message(struct ctl *ctl, struct weft_version version,
                         const struct weft_value *value)
{
    const struct weft_publish_options options = {.amends = &version,
                                                 .notify = ctl_flag(ctl, FLAG_NOTIFY) != NULL,
                                                 .timeout_ms = ctl->timeout_ms};
    const struct weft_topic_result *result =
        weft_publish_with_wait(ctl->client, ctl->words[0], value, &options);
    if (result->error == WEFT_OK)
        return cmd_topic_write_set(ctl, result);
    int code = cmd_topic_report_error(result->error, result->text);
    return result->error == WEFT_NO_SUCH_TOPIC ? EXIT_NOTHING : code;
}

int cmd_history_amend(struct ctl *ctl)
{
    struct weft_version version;
    struct input value;
    if (!weft_version_parse(ctl->words[1], &version))
        return output_error_usage("VERSION is a message's version such as 3-6731a0c19e02b7d4-17, "
                                  "not '%s'; `weftctl topic history -o wide` shows it",
                                  ctl->words[1]);
    if (cmd_topic_has_wildcard(ctl->words[0]))
        return output_error_usage("'%s' is a wildcard selector; specify a single path",
                                  ctl->words[0]);
    int code = values_input_read(ctl, 2, &value);
    if (code == EXIT_COMPLETE)
        code = ctl_connect(ctl);
    if (code == EXIT_COMPLETE)
        code = amend_message(ctl, version, value.is_present ? &value.value : NULL);
    values_input_clear(&value);
    return code;
}

/* ---- topic keep, unkeep, rules ---- */

static const struct output_column rule_columns[] = {
    {"selector", "SELECTOR", NULL, OUTPUT_TEXT, false},
    {"last", "LAST", NULL, OUTPUT_NUMBER, false},
    {"age_ms", "AGE", NULL, OUTPUT_MS, false},
    {"authors", "AUTHORS", NULL, OUTPUT_YES, false},
};

cJSON *cmd_history_new_rule(const struct weft_rule_row *rule)
{
    cJSON *entry = cJSON_CreateObject();
    values_add_text(entry, "selector", rule->selector);
    if (rule->last == 0 && rule->age_ms > 0)
        cJSON_AddNullToObject(entry, "last");
    else
        cJSON_AddNumberToObject(entry, "last", rule->last);
    if (rule->age_ms == 0)
        cJSON_AddNullToObject(entry, "age_ms");
    else
        cJSON_AddNumberToObject(entry, "age_ms", (double)rule->age_ms);
    cJSON_AddBoolToObject(entry, "authors", rule->authors);
    return entry;
}

int cmd_history_keep(struct ctl *ctl)
{
    static const struct output_view view = {.columns = rule_columns, .columns_count = 4};
    const char *age = ctl_flag(ctl, FLAG_AGE), *selector = ctl->words[0];
    struct weft_rule_row rule = {.selector = values_text(selector),
                                 .authors = ctl_flag(ctl, FLAG_AUTHORS) != NULL};
    uint64_t last = 0;
    if (!ctl_count(ctl, FLAG_LAST, "--last", 0, WEFT_MESSAGES_MAX, 0, &last))
        return EXIT_USAGE;
    if (age != NULL && (!values_parse_duration(age, &rule.age_ms) || rule.age_ms == 0))
        return output_error_usage("--age takes a time such as 30m, 12h or 7d, not '%s'", age);
    if (age == NULL && ctl_flag(ctl, FLAG_LAST) == NULL)
        return output_error_usage("specify --last, --age or both; `--last 0` keeps nothing");
    if (age != NULL && last == 0 && ctl_flag(ctl, FLAG_LAST) != NULL)
        return output_error_usage("--last 0 keeps nothing, regardless of --age; omit --age");
    rule.last = (uint32_t)last;
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_topic_result *result = weft_keep_wait(
        ctl->client, selector, rule.last, rule.age_ms, rule.authors, ctl->timeout_ms);
    return result->error != WEFT_OK
               ? cmd_topic_report_error(result->error, result->text)
               : output_finish(&ctl->output, cmd_history_new_rule(&rule), &view);
}

int cmd_history_unkeep(struct ctl *ctl)
{
    static const struct output_view view = {.columns = rule_columns, .columns_count = 1};
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_topic_result *result =
        weft_unkeep_wait(ctl->client, ctl->words[0], ctl->timeout_ms);
    if (result->error != WEFT_OK)
        return cmd_topic_report_error(result->error, result->text);
    cJSON *document = cJSON_CreateObject();
    cJSON_AddStringToObject(document, "selector", ctl->words[0]);
    return output_finish(&ctl->output, document, &view);
}

int cmd_history_rules(struct ctl *ctl)
{
    static const struct output_view view = {
        .list = "rules", .columns = rule_columns, .columns_count = 4};
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_topics *topics = weft_rules_wait(ctl->client, ctl->timeout_ms);
    if (topics->error != WEFT_OK)
        return cmd_topic_report_error(topics->error, topics->text);
    cJSON *document = cJSON_CreateObject();
    cJSON *entries = cJSON_AddArrayToObject(document, "rules");
    struct weft_rows rows = topics->rows;
    struct weft_rule_row rule;
    while (weft_next_rule(&rows, &rule))
        cJSON_AddItemToArray(entries, cmd_history_new_rule(&rule));
    return output_finish(&ctl->output, document, &view);
}

/* ---- topic history ---- */

void cmd_history_add_author(cJSON *entry, const struct weft_message_row *message)
{
    char text[WEFT_SESSION_ID_BYTES];
    cJSON_AddNumberToObject(entry, "number", (double)message->number);
    values_add_time(entry, "time", message->at_ms);
    if (message->principal.bytes == 0)
        cJSON_AddNullToObject(entry, "principal");
    else
        values_add_text(entry, "principal", message->principal);
    if (message->session.instance == 0)
        cJSON_AddNullToObject(entry, "session");
    else
        cJSON_AddStringToObject(entry, "session", weft_session_id_format(message->session, text));
}

/* Puts a page before the entries. Returns how many messages it has; *before: the first version. */
static uint64_t put_page(cJSON *entries, struct weft_rows rows, struct weft_version *before)
{
    struct weft_message_row message;
    cJSON *page = cJSON_CreateArray(), *later;
    uint64_t count = 0;
    while (weft_next_message(&rows, &message)) {
        cJSON *entry = cJSON_CreateObject();
        cmd_history_add_author(entry, &message);
        values_add(entry, &message.value);
        cmd_topic_add_version(entry, message.version);
        if (message.amended_ms > 0)
            values_add_time(entry, "amended", message.amended_ms);
        if (count++ == 0)
            *before = message.version;
        cJSON_InsertItemInArray(page, 0, entry);
    }
    /* cJSON walks to the index of an insertion, so the page is reversed twice at the front. */
    while ((later = cJSON_DetachItemFromArray(page, 0)) != NULL)
        cJSON_InsertItemInArray(entries, 0, later);
    cJSON_Delete(page);
    return count;
}

/* Fetches pages backwards until `limit` messages are there or no more come. Returns the exit
 * code. */
static int fetch_history(struct ctl *ctl, struct weft_version before, uint64_t limit,
                         cJSON *entries, uint64_t *total)
{
    uint64_t fetched = 0;
    bool is_more = true;
    *total = 0;
    while (is_more && fetched < limit) {
        uint64_t left = limit - fetched;
        const struct weft_topics *page = weft_history_wait(
            ctl->client, ctl->words[0], before.n == 0 ? NULL : &before,
            left < PAGE_ROWS_MAX ? (uint32_t)left : PAGE_ROWS_MAX, ctl->timeout_ms);
        if (page->error != WEFT_OK)
            return cmd_topic_report_error(page->error, page->text);
        uint64_t count = put_page(entries, page->rows, &before);
        if (fetched == 0)
            *total = page->total;
        fetched += count;
        is_more = count > 0 && count < page->total;
    }
    return EXIT_COMPLETE;
}

int cmd_history_list(struct ctl *ctl)
{
    static const struct output_column columns[] = {
        {"number", "NUMBER", NULL, OUTPUT_NUMBER, false},
        {"time", "TIME", NULL, OUTPUT_TEXT, false},
        {"principal", "PRINCIPAL", NULL, OUTPUT_TEXT, false},
        {"value", "VALUE", NULL, OUTPUT_TEXT, false},
        {"session", "SESSION", NULL, OUTPUT_TEXT, true},
        {"type", "TYPE", NULL, OUTPUT_TEXT, true},
        {"version", "VERSION", NULL, OUTPUT_TEXT, true},
        {"amended", "AMENDED", NULL, OUTPUT_TEXT, false},
    };
    const char *version = ctl_flag(ctl, FLAG_BEFORE);
    struct weft_version before = {0};
    uint64_t limit = DEFAULT_MESSAGES, total = 0;
    char footer[80];
    if (!ctl_limit(ctl, DEFAULT_MESSAGES, &limit))
        return EXIT_USAGE;
    if (version != NULL && !weft_version_parse(version, &before))
        return output_error_usage(
            "--before takes a version such as 3-6731a0c19e02b7d4-17, not '%s'", version);
    if (cmd_topic_has_wildcard(ctl->words[0]))
        return output_error_usage("'%s' is a wildcard selector; specify a single path",
                                  ctl->words[0]);
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    cJSON *document = cJSON_CreateObject();
    cJSON *entries = cJSON_AddArrayToObject(document, "messages");
    code = fetch_history(ctl, before, limit, entries, &total);
    if (code != EXIT_COMPLETE) {
        cJSON_Delete(document);
        return code;
    }
    int shown = cJSON_GetArraySize(entries);
    cJSON_AddNumberToObject(document, "shown", shown);
    cJSON_AddNumberToObject(document, "total", (double)total);
    (void)snprintf(footer, sizeof footer, "%d of %llu messages", shown, (unsigned long long)total);
    const struct output_view view = {.list = "messages",
                                     .columns = columns,
                                     .columns_count = 8,
                                     .optional_count = 1,
                                     .footer = footer};
    code = output_finish(&ctl->output, document, &view);
    return code == EXIT_COMPLETE && shown == 0 ? EXIT_NOTHING : code;
}
