#include "client/ctl/cmd_emit.h"

#include <cjson/cJSON.h>
#include <stdlib.h>
#include <string.h>

#include "client/ctl/cmd_topic.h"
#include "client/ctl/values.h"

bool cmd_emit_read_delivery(const struct ctl *ctl, enum weft_delivery *delivery)
{
    uint64_t level = 0;
    bool is_valid = ctl_count(ctl, FLAG_DELIVERY, "--delivery", 0, WEFT_EXACTLY_ONCE, 0, &level);
    *delivery = (enum weft_delivery)level;
    return is_valid;
}

int cmd_emit_read_headers(const struct ctl *ctl, struct weft_header *headers)
{
    for (size_t i = 0; i < ctl->repeated_count; i++) {
        const char *text = ctl->repeated[i], *equals = strchr(text, '=');
        if (equals == NULL || equals == text)
            return output_error_usage("--header takes NAME=VALUE, not '%s'", text);
        headers[i] = (struct weft_header){{text, (size_t)(equals - text)}, values_text(equals + 1)};
    }
    return EXIT_COMPLETE;
}

/* Parses a time of at least a second; 0 if the option is absent. Returns the exit code. */
static int read_time(const struct ctl *ctl, enum ctl_flag flag, const char *name, uint64_t *ms)
{
    const char *text = ctl_flag(ctl, flag);
    *ms = 0;
    if (text == NULL || (values_parse_duration(text, ms) && *ms >= 1000))
        return EXIT_COMPLETE;
    return output_error_usage("%s takes a time from 1s to 365d, such as 30s or 12h, not '%s'", name,
                              text);
}

/* ---- topic emit ---- */

static int read_options(const struct ctl *ctl, struct weft_header *headers,
                        struct weft_emit_options *options)
{
    *options = (struct weft_emit_options){.retain = ctl_flag(ctl, FLAG_RETAIN) != NULL,
                                          .headers = headers,
                                          .headers_count = ctl->repeated_count,
                                          .timeout_ms = ctl->timeout_ms};
    if (cmd_emit_read_headers(ctl, headers) != EXIT_COMPLETE)
        return EXIT_USAGE;
    if (cmd_topic_has_wildcard(ctl->words[0]))
        return output_error_usage("'%s' is a wildcard selector; specify a single path",
                                  ctl->words[0]);
    if (ctl->words_count == 1 && !options->retain)
        return output_error_usage("missing VALUE; only --retain can do without, to clear the path");
    if (!cmd_emit_read_delivery(ctl, &options->delivery))
        return EXIT_USAGE;
    if (ctl_flag(ctl, FLAG_RETRY) != NULL && options->delivery == WEFT_AT_MOST_ONCE)
        return output_error_usage("--retry needs --delivery 1 or 2");
    return read_time(ctl, FLAG_TTL, "--ttl", &options->ttl_ms);
}

static int write_result(struct ctl *ctl, const struct weft_topic_result *result)
{
    static const struct output_column columns[] = {
        {"path", "PATH", NULL, OUTPUT_TEXT, false},
        {"dropped", "DROPPED", NULL, OUTPUT_NUMBER, false},
    };
    static const struct output_view view = {.columns = columns, .columns_count = 2};
    if (result->error == WEFT_LIMIT_REACHED && result->text.bytes == 0)
        return cmd_topic_report_error(
            result->error, values_text("the VALUE exceeds messages.max_bytes, 1 MiB by default"));
    if (result->error != WEFT_OK)
        return cmd_topic_report_error(result->error, result->text);
    cJSON *document = cJSON_CreateObject();
    values_add_text(document, "path", values_text(ctl->words[0]));
    cJSON_AddNumberToObject(document, "dropped", result->dropped);
    int code = output_finish(&ctl->output, document, &view);
    return code == EXIT_COMPLETE && result->dropped > 0 ? EXIT_PARTIAL : code;
}

static const struct weft_topic_result *emit_value(struct ctl *ctl, const struct weft_value *value,
                                                  const struct weft_emit_options *options)
{
    if (ctl_flag(ctl, FLAG_WITH_SENDER) != NULL)
        return weft_emit_with_sender_wait(ctl->client, ctl->words[0], value, options);
    return weft_emit_wait(ctl->client, ctl->words[0], value, options);
}

int cmd_emit_run(struct ctl *ctl)
{
    struct weft_header headers[CTL_REPEATED_MAX];
    struct weft_emit_options options;
    struct input value;
    int code = read_options(ctl, headers, &options);
    if (code != EXIT_COMPLETE)
        return code;
    code = values_input_read(ctl, 1, &value);
    if (code == EXIT_COMPLETE)
        code = ctl_connect(ctl);
    if (code == EXIT_COMPLETE)
        code = write_result(ctl, emit_value(ctl, value.is_present ? &value.value : NULL, &options));
    values_input_clear(&value);
    return code;
}

/* ---- named sessions ---- */

static int set_will(struct weft_client *client, const char *text)
{
    const char *equals = strchr(text, '=');
    if (equals == NULL)
        return output_error_usage("--will takes PATH=VALUE, not '%s'", text);
    char *path = strndup(text, (size_t)(equals - text));
    const struct weft_value value = weft_string(equals + 1);
    const struct weft_emit_options options = {.delivery = WEFT_AT_LEAST_ONCE};
    enum weft_error error =
        path == NULL ? WEFT_OVERLOADED : weft_set_will(client, path, &value, &options, 0);
    free(path);
    if (error == WEFT_OVERLOADED)
        return output_error_report("INTERNAL", "out of memory");
    return error == WEFT_OK ? EXIT_COMPLETE
                            : output_error_usage("--will: %s", weft_last_mistake(client));
}

int cmd_emit_name_session(const struct ctl *ctl, struct weft_client *client)
{
    const char *name = ctl_flag(ctl, FLAG_NAME), *will = ctl_flag(ctl, FLAG_WILL);
    bool is_fresh = ctl_flag(ctl, FLAG_FRESH) != NULL;
    uint64_t expiry_ms;
    int code = read_time(ctl, FLAG_EXPIRY, "--expiry", &expiry_ms);
    if (code != EXIT_COMPLETE)
        return code;
    if (name == NULL)
        return will != NULL || expiry_ms > 0 || is_fresh
                   ? output_error_usage("--expiry, --fresh and --will require --name")
                   : EXIT_COMPLETE;
    enum weft_error error = weft_set_name(client, name, (uint32_t)(expiry_ms / 1000), is_fresh);
    if (error == WEFT_OVERLOADED)
        return output_error_report("INTERNAL", "out of memory");
    if (error != WEFT_OK)
        return output_error_usage("--name: %s", weft_last_mistake(client));
    return will == NULL ? EXIT_COMPLETE : set_will(client, will);
}
