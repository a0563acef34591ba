#include "client/ctl/cmd_room.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/ctl/values.h"
#include "client/weft_rooms.h"

enum { DEFAULT_ROOMS = 100, LINE_BYTES_MAX = 1024 };

/* Adds a user's cells. */
static void add_user(cJSON *line, const struct weft_user_row *user)
{
    char id[WEFT_SESSION_ID_BYTES];
    if (user->principal.bytes > 0)
        values_add_text(line, "principal", user->principal);
    else
        cJSON_AddNullToObject(line, "principal");
    cJSON_AddNumberToObject(line, "sessions", user->sessions);
    cJSON *data = user->data.type == WEFT_JSON
                      ? cJSON_ParseWithLength(user->data.data, user->data.bytes)
                      : NULL;
    if (data != NULL)
        cJSON_AddItemToObject(line, "data", data);
    else if (user->data.bytes > 0)
        values_add_text(line, "data", (struct weft_text){user->data.data, user->data.bytes});
    else
        cJSON_AddNullToObject(line, "data");
    if (user->principal.bytes == 0)
        cJSON_AddStringToObject(line, "session", weft_session_id_format(user->session, id));
}

int cmd_room_ls(struct ctl *ctl)
{
    static const struct output_column columns[] = {
        {"room", "ROOM", NULL, OUTPUT_TEXT, false},
        {"users", "USERS", NULL, OUTPUT_NUMBER, false},
    };
    uint64_t limit = DEFAULT_ROOMS;
    char footer[80];
    if (!ctl_limit(ctl, DEFAULT_ROOMS, &limit))
        return EXIT_USAGE;
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_result *result =
        weft_rooms_wait(ctl->client, ctl->words_count > 0 ? ctl->words[0] : NULL,
                        limit < UINT32_MAX ? (uint32_t)limit : UINT32_MAX, ctl->timeout_ms);
    if (result->error != WEFT_OK)
        return output_error_result(result);
    cJSON *document = cJSON_CreateObject();
    cJSON *rooms = cJSON_AddArrayToObject(document, "rooms");
    struct weft_rows rows = result->rows;
    struct weft_room_row row;
    while (weft_next_room(&rows, &row)) {
        cJSON *line = values_add_row(rooms);
        values_add_text(line, "room", row.room);
        cJSON_AddNumberToObject(line, "users", row.users);
    }
    uint64_t total = result->total, shown = (uint64_t)cJSON_GetArraySize(rooms);
    cJSON_AddNumberToObject(document, "total", (double)total);
    (void)snprintf(footer, sizeof footer, "%llu of %llu rooms", (unsigned long long)shown,
                   (unsigned long long)total);
    const struct output_view view = {
        .list = "rooms", .columns = columns, .columns_count = 2, .footer = footer};
    code = output_finish(&ctl->output, document, &view);
    ctl_note_missing(limit, total, shown, "rooms");
    return code == EXIT_COMPLETE && total == 0 ? EXIT_NOTHING : code;
}

static const struct output_column user_columns[] = {
    {"principal", "PRINCIPAL", NULL, OUTPUT_TEXT, false},
    {"sessions", "SESSIONS", NULL, OUTPUT_NUMBER, false},
    {"data", "DATA", NULL, OUTPUT_TEXT, false},
    {"session", "SESSION", NULL, OUTPUT_TEXT, true},
};

int cmd_room_users(struct ctl *ctl)
{
    char footer[80];
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_result *result =
        weft_room_users_wait(ctl->client, ctl->words[0], ctl->timeout_ms);
    if (result->error != WEFT_OK)
        return output_error_result(result);
    cJSON *document = cJSON_CreateObject();
    cJSON *users = cJSON_AddArrayToObject(document, "users");
    struct weft_rows rows = result->rows;
    struct weft_user_row row;
    while (weft_next_user(&rows, &row)) {
        cJSON *line = values_add_row(users);
        add_user(line, &row);
    }
    uint64_t count = result->total, shown = (uint64_t)cJSON_GetArraySize(users);
    cJSON_AddNumberToObject(document, "count", (double)count);
    (void)snprintf(footer, sizeof footer, "%llu of %llu users", (unsigned long long)shown,
                   (unsigned long long)count);
    const struct output_view view = {
        .list = "users", .columns = user_columns, .columns_count = 4, .footer = footer};
    code = output_finish(&ctl->output, document, &view);
    ctl_note_missing(UINT64_MAX, count, shown, "users");
    return code == EXIT_COMPLETE && count == 0 ? EXIT_NOTHING : code;
}

int cmd_room_count(struct ctl *ctl)
{
    static const struct output_column columns[] = {{"count", "COUNT", NULL, OUTPUT_NUMBER, false}};
    static const struct output_view view = {.columns = columns, .columns_count = 1};
    int code = ctl_connect(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    const struct weft_result *result =
        weft_room_count_wait(ctl->client, ctl->words[0], ctl->timeout_ms);
    if (result->error != WEFT_OK)
        return output_error_result(result);
    cJSON *document = cJSON_CreateObject();
    cJSON_AddNumberToObject(document, "count", result->total);
    return output_finish(&ctl->output, document, &view);
}

/* ---- room watch ---- */

static void on_event(struct weft_client *client, const struct weft_room_event *event, void *user)
{
    static const struct output_column columns[] = {
        {"event", "EVENT", NULL, OUTPUT_TEXT, false},
        {"count", "COUNT", NULL, OUTPUT_NUMBER, false},
        {"principal", "PRINCIPAL", NULL, OUTPUT_TEXT, false},
        {"sessions", "SESSIONS", NULL, OUTPUT_NUMBER, false},
        {"data", "DATA", NULL, OUTPUT_TEXT, false},
        {"session", "SESSION", NULL, OUTPUT_TEXT, true},
    };
    static const struct output_view view = {.columns = columns, .columns_count = 6};
    struct stream *stream = user;
    struct weft_rows rows = event->users;
    struct weft_user_row row;
    (void)client;
    bool has_user = weft_next_user(&rows, &row);
    do { /* a line for each user; one without a user if there is none */
        if (ctl_stream_is_full(stream))
            return;
        cJSON *line = cJSON_CreateObject();
        cJSON_AddStringToObject(line, "event", weft_room_happening_name(event->event));
        cJSON_AddNumberToObject(line, "count", event->count);
        if (has_user)
            add_user(line, &row);
        (void)output_stream(&stream->ctl->output, line, &view);
        cJSON_Delete(line);
        stream->lines++;
    } while (has_user && weft_next_user(&rows, &row));
}

static void on_listening(struct weft_client *client, const struct weft_listening *listening,
                         void *user)
{
    ctl_stream_acknowledge(user, client, listening->error, listening->text, 0, 0);
}

int cmd_room_watch(struct ctl *ctl)
{
    struct stream stream = {.ctl = ctl, .wanted = 1};
    struct weft_options options;
    uint64_t settle_ms = 0;
    const char *settle = ctl_flag(ctl, FLAG_SETTLE);
    if (settle != NULL && (!values_parse_duration(settle, &settle_ms) || settle_ms > UINT32_MAX))
        return output_error_usage("--settle takes a time such as 5s, not '%s'", settle);
    ctl_stream_options(&stream, &options);
    ctl_catch_signals();
    struct weft_client *client = weft_new(&options);
    if (client == NULL)
        return ctl_report_no_client(ctl);
    enum weft_error error = weft_watch_room(client, ctl->words[0], (uint32_t)settle_ms, on_event,
                                            on_listening, &stream);
    int code = error == WEFT_OK
                   ? ctl_stream_follow(&stream, client)
                   : output_error_weft(error, values_text(weft_last_mistake(client)), 0, 0);
    weft_destroy(&client);
    return code;
}

/* ---- room enter ---- */

struct entering {
    struct stream stream; /* must be first */
    bool reads;           /* standard input, a line for each update */
    bool is_in;
    char line[LINE_BYTES_MAX];
    size_t bytes;
};

static void on_entered(struct weft_client *client, enum weft_error error, struct weft_text text,
                       void *user)
{
    ctl_stream_acknowledge(user, client, error, text, 0, 0);
}

/* Enters the room, or changes the data. A text that is not JSON becomes a JSON string. */
static enum weft_error enter_or_update(struct entering *entering, struct weft_client *client,
                                       const char *text)
{
    const char *room = entering->stream.ctl->words[0];
    cJSON *json = text == NULL ? NULL : cJSON_Parse(text);
    if (text != NULL && json == NULL)
        json = cJSON_CreateString(text);
    char *printed = json == NULL ? NULL : cJSON_PrintUnformatted(json);
    struct weft_value value = weft_json(printed == NULL ? "null" : printed);
    const struct weft_value *data = printed == NULL ? NULL : &value;
    enum weft_error error = entering->is_in
                                ? weft_update_room(client, room, data)
                                : weft_enter_room(client, room, data, on_entered, entering);
    entering->is_in = entering->is_in || error == WEFT_OK;
    cJSON_free(printed);
    cJSON_Delete(json);
    return error;
}

/* Takes what has come on standard input. */
static void read_lines(struct stream *stream, struct weft_client *client)
{
    struct entering *entering = (struct entering *)(void *)stream;
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    while (entering->reads && poll(&input, 1, 0) > 0) {
        ssize_t got = read(STDIN_FILENO, entering->line + entering->bytes, 1);
        entering->reads = got > 0;
        bool is_end = got <= 0 || entering->line[entering->bytes] == '\n';
        if (!is_end && ++entering->bytes < sizeof entering->line - 1)
            continue;
        entering->line[entering->bytes] = '\0';
        if (entering->bytes > 0 && enter_or_update(entering, client, entering->line) != WEFT_OK)
            output_error_note(
                "LIMIT_REACHED",
                "a line was rejected: room, user name and data are limited to 490 bytes");
        entering->bytes = 0;
    }
}

int cmd_room_enter(struct ctl *ctl)
{
    struct entering entering = {.stream = {.ctl = ctl, .wanted = 1, .on_iteration = read_lines}};
    struct weft_options options;
    const char *data = ctl->words_count > 1 ? ctl->words[1] : NULL;
    entering.reads = data != NULL && strcmp(data, "-") == 0;
    ctl_stream_options(&entering.stream, &options);
    ctl_catch_signals(); /* so that the room is left at once */
    struct weft_client *client = weft_new(&options);
    if (client == NULL)
        return ctl_report_no_client(ctl);
    enum weft_error error = enter_or_update(&entering, client, entering.reads ? NULL : data);
    int code = error == WEFT_OK
                   ? ctl_stream_follow(&entering.stream, client)
                   : output_error_weft(error, values_text(weft_last_mistake(client)), 0, 0);
    weft_destroy(&client);
    return code;
}
