/* agent.c - runs the matrix's C clients. _agents.py lists the commands and events. */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/weft_auth.h"
#include "client/weft_emit.h"
#include "client/weft_requests.h"
#include "client/weft_rooms.h"

enum { SESSIONS_MAX = 10000, LINE_BYTES = 1024, NUMBER_BYTES = 20, PATIENCE_MS = 120000 };

struct session {
    struct weft_client *client;
    uint64_t held;     /* the responder of the request that waits for `release` */
    size_t held_bytes; /* of that request, and so of its response */
};

static struct session sessions[SESSIONS_MAX]; /* by label */

#define TEXT(text) (int)(text).bytes, (text).data
#define REPORT(user, format, ...)                                                                  \
    printf("%td " format "\n", (struct session *)(user)-sessions, __VA_ARGS__)

static void report_outcome(void *user, enum weft_error error)
{
    REPORT(user, "%s %s", error == WEFT_OK ? "done" : "failed", weft_error_name(error));
}

static void report_value(void *user, struct weft_text path, struct weft_value value)
{
    int shown = value.bytes < NUMBER_BYTES ? (int)value.bytes : NUMBER_BYTES;
    REPORT(user, "value %.*s %.*s %zu", TEXT(path), shown, (const char *)value.data, value.bytes);
}

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    char id[WEFT_SESSION_ID_BYTES];
    (void)client;
    REPORT(user, "open %.*s %s", TEXT(opened->node), weft_session_id_format(opened->session, id));
}

static void on_closed(struct weft_client *client, const struct weft_closed *closed, void *user)
{
    (void)client;
    REPORT(user, "failed closed %s %.*s", weft_close_reason_name(closed->reason),
           TEXT(closed->text));
}

static void on_registered(struct weft_client *client, enum weft_error error, struct weft_text text,
                          void *user)
{
    (void)client, (void)text;
    report_outcome(user, error);
}

static void on_subscribed(struct weft_client *client, struct weft_text selector,
                          enum weft_error error, struct weft_text text, void *user)
{
    (void)selector;
    on_registered(client, error, text, user);
}

static void on_visited(struct weft_client *client, struct weft_text selector, enum weft_error error,
                       struct weft_text text, void *user)
{
    char path[256];
    (void)snprintf(path, sizeof path, "%.*s", (int)selector.bytes, selector.data);
    on_subscribed(client, selector, error, text, user);
    (void)weft_unsubscribe(client, path);
}

static void on_listening(struct weft_client *client, const struct weft_listening *got, void *user)
{
    on_registered(client, got->error, got->text, user);
}

static void on_set(struct weft_client *client, const struct weft_topic_result *got, void *user)
{
    on_registered(client, got->error, got->text, user);
}

static void on_request(struct weft_client *client, const struct weft_incoming *request, void *user)
{
    static const char hold[] = "/hold";
    struct session *session = user;
    const struct weft_text path = request->path;
    if (path.bytes < strlen(hold) ||
        memcmp(path.data + path.bytes - strlen(hold), hold, strlen(hold)) != 0) {
        (void)weft_respond(client, request->responder, &request->value);
        return;
    }
    session->held = request->responder;
    session->held_bytes = request->value.bytes;
    REPORT(user, "%s", "holding");
}

static void on_response(struct weft_client *client, const struct weft_response *got, void *user)
{
    (void)client;
    REPORT(user, "called %s %zu", weft_error_name(got->outcome),
           got->outcome == WEFT_OK ? got->value.bytes : (size_t)weft_may_have_run(got->outcome));
}

static void on_asked(struct weft_client *client, const struct weft_response *got, void *user)
{
    (void)client;
    if (got->outcome != WEFT_OK)
        REPORT(user, "unanswered %s", weft_error_name(got->outcome));
}

static void on_missing(struct weft_client *client, const struct weft_missing *missing, void *user)
{
    (void)client;
    REPORT(user, "missing %.*s", TEXT(missing->selector));
}

static void on_login(struct weft_client *client, const struct weft_login *login, void *user)
{
    (void)user;
    if (login->principal.bytes == login->name.bytes &&
        memcmp(login->principal.data, login->name.data, login->name.bytes) == 0)
        (void)weft_allow(client, login->responder, &(struct weft_allowance){0});
    else
        (void)weft_abstain(client, login->responder);
}

static void on_session(struct weft_client *client, const struct weft_session_event *got, void *user)
{
    char id[WEFT_SESSION_ID_BYTES];
    (void)client;
    REPORT(user, "session %s %s %" PRIu64, weft_session_happening_name(got->event),
           weft_session_id_format(got->session, id), got->sequence);
}

static void on_member(struct weft_client *client, const struct weft_member_event *got, void *user)
{
    (void)client;
    REPORT(user, "member %s %.*s %" PRIu64, weft_member_happening_name(got->event), TEXT(got->node),
           got->sequence);
}

static void on_room(struct weft_client *client, const struct weft_room_event *got, void *user)
{
    struct weft_rows users = got->users;
    (void)client;
    for (struct weft_user_row row; weft_next_user(&users, &row);)
        report_value(user, got->room, row.data);
}

static void on_value(struct weft_client *client, const struct weft_topic_value *got, void *user)
{
    (void)client;
    if (got->is_resync)
        REPORT(user, "resync %.*s", TEXT(got->path));
    report_value(user, got->path, got->value);
}

static void on_removed(struct weft_client *client, const struct weft_topic_removed *got, void *user)
{
    (void)client;
    REPORT(user, "removed %.*s", TEXT(got->path));
}

static void on_unsubscribed(struct weft_client *client, const struct weft_topic_unsubscribed *got,
                            void *user)
{
    (void)client;
    REPORT(user, "failed subscription %.*s", TEXT(got->selector));
}

static void on_emitted(struct weft_client *client, const struct weft_emitted *got, void *user)
{
    (void)client;
    if (got->is_removed)
        REPORT(user, "removed %.*s", TEXT(got->path));
    else
        report_value(user, got->path, got->value);
}

static void on_missed(struct weft_client *client, struct weft_text path, uint64_t count, void *user)
{
    (void)client, (void)count;
    REPORT(user, "missed %.*s", TEXT(path));
}

static enum weft_error open_session(struct weft_context *context, struct session *session,
                                    const char *servers, char **rest)
{
    const char *principal = strtok_r(NULL, " \n", rest), *name = strtok_r(NULL, " \n", rest);
    const char *expiry = strtok_r(NULL, " \n", rest), *key = strtok_r(NULL, " \n", rest);
    session->client = weft_new(&(struct weft_options){.context = context,
                                                      .servers = servers,
                                                      .server_keys = *key == '-' ? NULL : key,
                                                      .principal = principal,
                                                      .credentials = principal,
                                                      .credentials_bytes = strlen(principal),
                                                      .request_timeout_ms = PATIENCE_MS,
                                                      .opened = on_opened,
                                                      .closed = on_closed,
                                                      .user = session});
    if (session->client == NULL)
        return WEFT_INVALID_ARGUMENT;
    weft_watch(session->client, &(struct weft_watcher){.value = on_value,
                                                       .removed = on_removed,
                                                       .unsubscribed = on_unsubscribed,
                                                       .user = session});
    weft_watch_missed(session->client, on_missed, session);
    if (*name == '-')
        return WEFT_OK;
    return weft_set_name(session->client, name, (uint32_t)strtoul(expiry, NULL, 10), false);
}

static void release(struct session *session)
{
    void *zeros = calloc(session->held_bytes + 1, 1);
    const struct weft_value value = weft_binary(zeros, session->held_bytes);
    (void)weft_respond(session->client, session->held, &value);
    free(zeros);
}

/* Runs a command whose callback reports its outcome. */
static enum weft_error begin(struct session *session, const char *command, const char *path)
{
    struct weft_client *client = session->client;
    const struct weft_value here = weft_string("here");
    char filter[LINE_BYTES];
    (void)snprintf(filter, sizeof filter, "$Principal is '%s'", path == NULL ? "" : path);
    if (strcmp(command, "handle") == 0 || strcmp(command, "direct") == 0)
        return weft_handle_with(client, path,
                                &(struct weft_handler_options){.is_direct = *command == 'd'},
                                on_request, on_registered, session);
    if (strcmp(command, "missing") == 0)
        return weft_missing_handler(client, path, on_missing, on_registered, session);
    if (strcmp(command, "logins") == 0)
        return weft_authenticate_handler(client, path, on_login, on_registered, session);
    if (strcmp(command, "sessions") == 0)
        return weft_listen_sessions(client, filter, NULL, on_session, on_listening, session);
    if (strcmp(command, "members") == 0)
        return weft_listen_members(client, on_member, on_listening, session);
    if (strcmp(command, "subscribe") == 0)
        return weft_subscribe(client, path, on_subscribed, session);
    if (strcmp(command, "visit") == 0)
        return weft_subscribe(client, path, on_visited, session);
    if (strcmp(command, "recover") == 0)
        return weft_subscribe_with(client, path, 1, NULL, on_subscribed, session);
    if (strcmp(command, "emitted") == 0)
        return weft_subscribe_emitted(
            client, path, &(struct weft_emitted_options){.delivery = WEFT_AT_LEAST_ONCE},
            on_emitted, on_subscribed, session);
    if (strcmp(command, "enter") == 0)
        return weft_enter_room(client, path, &here, on_registered, session);
    if (strcmp(command, "watch") == 0)
        return weft_watch_room(client, path, 0, on_room, on_listening, session);
    if (strcmp(command, "own") == 0)
        return weft_set_topic(client, path, &here,
                              &(struct weft_set_options){.remove_with_session = true}, on_set,
                              session);
    if (strcmp(command, "call") == 0)
        return weft_request(client, path, &here, NULL, on_response, session, NULL);
    if (strcmp(command, "ask") == 0)
        return weft_request(client, path, &here, NULL, on_asked, session, NULL);
    return WEFT_INVALID_ARGUMENT;
}

static void run_command(struct weft_context *context, char *line)
{
    char *rest = NULL;
    struct session *session = &sessions[strtoul(line, &rest, 10) % SESSIONS_MAX];
    const char *command = strtok_r(rest, " \n", &rest), *path = strtok_r(NULL, " \n", &rest);
    enum weft_error error = WEFT_OK;
    if (strcmp(command, "open") == 0)
        error = open_session(context, session, path, &rest);
    else if (strcmp(command, "close") == 0)
        weft_destroy(&session->client);
    else if (strcmp(command, "release") == 0)
        release(session);
    else if ((error = begin(session, command, path)) == WEFT_OK)
        return;
    report_outcome(session, error);
}

int main(void)
{
    struct weft_context *context = weft_context_new(0);
    if (context == NULL)
        return 1;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)setvbuf(stdin, NULL, _IONBF, 0); /* poll does not see a buffer */
    for (;;) {
        char line[LINE_BYTES];
        struct pollfd fds[] = {{.fd = 0, .events = POLLIN},
                               {.fd = weft_context_fd(context), .events = POLLIN}};
        (void)poll(fds, 2, -1);
        if (fds[0].revents != 0) {
            if (fgets(line, sizeof line, stdin) == NULL)
                break;
            run_command(context, line);
        }
        (void)weft_context_progress(context);
    }
    weft_context_destroy(&context);
    return 0;
}
