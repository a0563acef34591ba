#include "client/ctl/cmd_subscribe.h"

#include <cjson/cJSON.h>
#include <stdlib.h>
#include <string.h>

#include "client/ctl/cmd_emit.h"
#include "client/ctl/cmd_history.h"
#include "client/ctl/cmd_topic.h"
#include "client/ctl/values.h"
#include "client/weft_topics.h"

/* It prints all topics that come, also those that others subscribe this session to. */

static const struct output_column columns[] = {
    {"event", "EVENT", NULL, OUTPUT_TEXT, false},    {"path", "PATH", NULL, OUTPUT_TEXT, false},
    {"value", "VALUE", NULL, OUTPUT_TEXT, false},    {"reason", "REASON", NULL, OUTPUT_TEXT, false},
    {"resync", "RESYNC", NULL, OUTPUT_MARK, false},  {"type", "TYPE", NULL, OUTPUT_TEXT, true},
    {"version", "VERSION", NULL, OUTPUT_TEXT, true},
};

static const struct output_view view = {OUTPUT_COLUMNS(columns)};

/* With --last. Scripts know the columns that there are without it. */
static const struct output_column message_columns[] = {
    {"event", "EVENT", NULL, OUTPUT_TEXT, false},
    {"path", "PATH", NULL, OUTPUT_TEXT, false},
    {"number", "NUMBER", NULL, OUTPUT_NUMBER, false},
    {"principal", "PRINCIPAL", NULL, OUTPUT_TEXT, false},
    {"value", "VALUE", NULL, OUTPUT_TEXT, false},
    {"missed", "MISSED", NULL, OUTPUT_NUMBER, false},
    {"reason", "REASON", NULL, OUTPUT_TEXT, false},
    {"time", "TIME", NULL, OUTPUT_TEXT, true},
    {"session", "SESSION", NULL, OUTPUT_TEXT, true},
    {"type", "TYPE", NULL, OUTPUT_TEXT, true},
    {"version", "VERSION", NULL, OUTPUT_TEXT, true},
    {"amends", "AMENDS", NULL, OUTPUT_TEXT, false}, /* only with --amendments */
};

enum { MESSAGE_COLUMNS = sizeof message_columns / sizeof message_columns[0] };

static const struct output_view message_view = {.columns = message_columns,
                                                .columns_count = MESSAGE_COLUMNS - 1};
static const struct output_view amendment_view = {.columns = message_columns,
                                                  .columns_count = MESSAGE_COLUMNS};

/* With --emitted. */
static const struct output_column emitted_columns[] = {
    {"event", "EVENT", NULL, OUTPUT_TEXT, false},
    {"path", "PATH", NULL, OUTPUT_TEXT, false},
    {"value", "VALUE", NULL, OUTPUT_TEXT, false},
    {"missed", "MISSED", NULL, OUTPUT_NUMBER, false},
    {"type", "TYPE", NULL, OUTPUT_TEXT, true},
    {"delivery", "DELIVERY", NULL, OUTPUT_NUMBER, true},
    {"redelivery", "REDELIVERY", NULL, OUTPUT_MARK, true},
    {"headers", "HEADERS", NULL, OUTPUT_TEXT, true},
};

static const struct output_view emitted_view = {OUTPUT_COLUMNS(emitted_columns)};

static bool wants_emitted(const struct ctl *ctl)
{
    return ctl_flag(ctl, FLAG_EMITTED) != NULL || ctl_flag(ctl, FLAG_GROUP) != NULL ||
           ctl_flag(ctl, FLAG_DELIVERY) != NULL;
}

/* Returns the options as enum weft_subscribe_flags. */
static unsigned subscribe_flags(const struct ctl *ctl)
{
    return (ctl_flag(ctl, FLAG_LATE) != NULL ? WEFT_SUBSCRIBE_LATE : 0U) |
           (ctl_flag(ctl, FLAG_AMENDMENTS) != NULL ? WEFT_SUBSCRIBE_AMENDMENTS : 0U);
}

static const struct output_view *choose_view(const struct ctl *ctl)
{
    if (wants_emitted(ctl))
        return &emitted_view;
    if (ctl_flag(ctl, FLAG_AMENDMENTS) != NULL)
        return &amendment_view;
    return ctl_flag(ctl, FLAG_LAST) != NULL || subscribe_flags(ctl) != 0 ? &message_view : &view;
}

/* Makes a line with its first two cells. An empty path becomes null. */
static cJSON *line_new(const char *event, struct weft_text path)
{
    cJSON *line = cJSON_CreateObject();
    cJSON_AddStringToObject(line, "event", event);
    if (path.bytes == 0)
        cJSON_AddNullToObject(line, "path");
    else
        values_add_text(line, "path", path);
    return line;
}

static void watch_add_version(cJSON *line, struct weft_version version)
{
    char text[WEFT_VERSION_BYTES];
    if (version.term == 0)
        cJSON_AddNullToObject(line, "version");
    else
        cJSON_AddStringToObject(line, "version", weft_version_format(version, text));
}

/* Makes the line of an event without a value. */
static cJSON *bare_line(const char *event, struct weft_text path, struct weft_version version,
                        const char *reason)
{
    cJSON *line = line_new(event, path);
    watch_add_version(line, version);
    cJSON_AddNullToObject(line, "type");
    cJSON_AddNullToObject(line, "value");
    if (reason == NULL)
        cJSON_AddNullToObject(line, "reason");
    else
        cJSON_AddStringToObject(line, "reason", reason);
    return line;
}

static cJSON *value_line(const char *event, const struct weft_topic_value *topic)
{
    cJSON *line = line_new(event, topic->path);
    watch_add_version(line, topic->version);
    values_add(line, &topic->value);
    cJSON_AddNullToObject(line, "reason");
    return line;
}

static void on_value(struct weft_client *client, const struct weft_topic_value *topic, void *user)
{
    struct stream *stream = user;
    const struct weft_message_row *message = weft_told_message(client);
    const struct weft_marks *marks = weft_told_marks(client);
    char text[WEFT_VERSION_BYTES];
    if (ctl_stream_is_full(stream))
        return;
    cJSON *line = marks->is_erased ? bare_line("erased", topic->path, topic->version, NULL)
                                   : value_line(marks->is_amendment ? "replaced" : "value", topic);
    if (marks->is_amendment)
        cJSON_AddStringToObject(line, "amends", weft_version_format(marks->amends, text));
    if (topic->is_snapshot)
        cJSON_AddTrueToObject(line, "snapshot");
    if (topic->is_resync)
        cJSON_AddTrueToObject(line, "resync");
    if (marks->is_late)
        cJSON_AddTrueToObject(line, "late");
    if (message != NULL)
        cmd_history_add_author(line, message);
    ctl_stream_write(stream, line, choose_view(stream->ctl));
}

static void on_emitted(struct weft_client *client, const struct weft_emitted *message, void *user)
{
    struct stream *stream = user;
    const struct weft_topic_value topic = {.path = message->path, .value = message->value};
    if (ctl_stream_is_full(stream))
        return;
    cJSON *line = message->is_removed
                      ? bare_line("removed", topic.path, topic.version, NULL)
                      : value_line(message->is_emitted ? "emitted" : "value", &topic);
    cJSON_AddNumberToObject(line, "delivery", message->delivery);
    values_add_headers(line, message->headers);
    const struct weft_text principal = weft_emitted_principal(client);
    if (principal.bytes > 0 && (message->is_emitted || message->is_replay))
        values_add_text(line, "principal", principal);
    if (message->is_replay)
        cJSON_AddTrueToObject(line, "snapshot");
    if (message->is_retained)
        cJSON_AddTrueToObject(line, "retained");
    if (message->is_redelivery)
        cJSON_AddTrueToObject(line, "redelivery");
    ctl_stream_write(stream, line, choose_view(stream->ctl));
    if (ctl_stream_is_full(stream) || ferror(stdout))
        weft_detach(client); /* at once, so that no unprinted message is acknowledged */
}

static void on_removed(struct weft_client *client, const struct weft_topic_removed *topic,
                       void *user)
{
    struct stream *stream = user;
    (void)client;
    if (!ctl_stream_is_full(stream))
        ctl_stream_write(stream, bare_line("removed", topic->path, topic->version, NULL),
                         choose_view(stream->ctl));
}

static void on_missed(struct weft_client *client, struct weft_text path, uint64_t count, void *user)
{
    struct stream *stream = user;
    if (ctl_stream_is_full(stream))
        return;
    cJSON *line = bare_line("missed", path, (struct weft_version){0}, NULL);
    cJSON_AddNumberToObject(line, "missed", (double)count);
    if (weft_missed_is_unknown(client))
        cJSON_AddTrueToObject(line, "unknown");
    ctl_stream_write(stream, line, choose_view(stream->ctl));
}

static void on_unsubscribed(struct weft_client *client, const struct weft_topic_unsubscribed *topic,
                            void *user)
{
    struct stream *stream = user;
    (void)client;
    if (ctl_stream_is_full(stream))
        return;
    cJSON *line = bare_line("unsubscribed", topic->path, (struct weft_version){0},
                            weft_unsubscribed_reason_name(topic->reason));
    if (topic->selector.bytes > 0)
        values_add_text(line, "selector", topic->selector);
    ctl_stream_write(stream, line, choose_view(stream->ctl));
}

static void on_subscribed(struct weft_client *client, struct weft_text selector,
                          enum weft_error error, struct weft_text text, void *user)
{
    const struct stream *stream = user;
    bool was_ready = stream->is_ready;
    const char *unclaimed, *group;
    (void)selector;
    ctl_stream_acknowledge(user, client, error, text, 0, 0);
    if (!was_ready && stream->is_ready && weft_unclaimed(client, 0, &unclaimed, &group))
        output_error_note(
            "HINT",
            "the session also subscribes to '%s'%s%s, whose unread messages can block the others; "
            "subscribe to it too, or discard the session with --fresh",
            unclaimed, group == NULL ? "" : " in the group ", group == NULL ? "" : group);
}

/* Returns a selector as the library reads it: without outer '/'. */
static struct weft_text trimmed(const char *word)
{
    word += strspn(word, "/");
    size_t bytes = strlen(word);
    while (bytes > 0 && word[bytes - 1] == '/')
        bytes--;
    return (struct weft_text){word, bytes};
}

/* Returns whether an earlier word is the same selector: the node answers it once. */
static bool is_repeated(const struct ctl *ctl, size_t at)
{
    struct weft_text selector = trimmed(ctl->words[at]);
    for (size_t i = 0; i < at; i++) {
        struct weft_text other = trimmed(ctl->words[i]);
        if (other.bytes == selector.bytes && memcmp(other.data, selector.data, other.bytes) == 0)
            return true;
    }
    return false;
}

/* last: how many past messages of each path; UINT64_MAX without --last. */
static enum weft_error subscribe_all(struct stream *stream, struct weft_client *client,
                                     uint64_t last, const struct weft_emitted_options *emitted)
{
    const struct weft_watcher watcher = {on_value, on_removed, on_unsubscribed, stream};
    enum weft_error error = WEFT_OK;
    weft_watch(client, &watcher);
    weft_watch_missed(client, on_missed, stream);
    for (size_t i = 0; i < stream->ctl->words_count && error == WEFT_OK; i++) {
        if (is_repeated(stream->ctl, i))
            continue;
        const char *selector = stream->ctl->words[i];
        if (wants_emitted(stream->ctl))
            error = weft_subscribe_emitted(client, selector, emitted, on_emitted, on_subscribed,
                                           stream);
        else if (last == UINT64_MAX)
            error = weft_subscribe(client, selector, on_subscribed, stream);
        else
            error =
                weft_subscribe_messages(client, selector, (uint32_t)last,
                                        subscribe_flags(stream->ctl), NULL, on_subscribed, stream);
        stream->wanted++;
    }
    return error;
}

int cmd_subscribe_topics(struct ctl *ctl)
{
    struct stream stream = {.ctl = ctl};
    struct weft_options options;
    uint64_t last = subscribe_flags(ctl) != 0 ? 0 : UINT64_MAX;
    if (!ctl_count(ctl, FLAG_LAST, "--last", 0, WEFT_MESSAGES_MAX, last, &last))
        return EXIT_USAGE;
    struct weft_emitted_options emitted = {.group = ctl_flag(ctl, FLAG_GROUP)};
    if (!cmd_emit_read_delivery(ctl, &emitted.delivery))
        return EXIT_USAGE;
    if (ctl_flag(ctl, FLAG_DELIVERY) != NULL && emitted.delivery == WEFT_AT_MOST_ONCE)
        emitted.delivery = WEFT_FORCE_AT_MOST_ONCE;
    if (wants_emitted(ctl) && last != UINT64_MAX)
        return output_error_usage(
            "emitted messages have no history: omit --last, --late and --amendments");
    if (emitted.group != NULL && emitted.group[0] == '\0')
        return output_error_usage("--group needs a name");
    ctl_stream_options(&stream, &options);
    ctl_catch_signals();
    struct weft_client *client = ctl_new_client(ctl, &options);
    if (client == NULL)
        return ctl_report_no_client(ctl);
    int code = cmd_emit_name_session(ctl, client);
    if (code == EXIT_COMPLETE) {
        enum weft_error error = subscribe_all(&stream, client, last, &emitted);
        const char *errmsg = error == WEFT_INVALID_PATH       ? CTL_SELECTOR_RULE
                             : error == WEFT_INVALID_ARGUMENT ? weft_last_mistake(client)
                                                              : "";
        code = error == WEFT_OK ? ctl_stream_follow(&stream, client)
                                : output_error_weft(error, values_text(errmsg), 0, 0);
    }
    weft_destroy(&client);
    return code;
}
