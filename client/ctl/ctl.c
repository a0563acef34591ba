#include "client/ctl/ctl.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "client/ctl/values.h"
#include "client/weft_auth.h"
#include "client/weft_topics.h"

enum {
    CONNECT_MS = 5000, /* for one attempt to connect */
    EXPLAIN_MS = 1000, /* for the library to report its failure on a busy machine */
    READY_MS = 1000,   /* for a stream to become ready, however short --for is */
};

static volatile sig_atomic_t is_stopped, is_pressed;
static char ca_error[256]; /* why --ca can't be used */

const char *ctl_flag(const struct ctl *ctl, enum ctl_flag flag)
{
    return ctl->flags[flag - FLAG_ALL];
}

bool ctl_count(const struct ctl *ctl, enum ctl_flag flag, const char *name, uint64_t min,
               uint64_t max, uint64_t fallback, uint64_t *count)
{
    const char *text = ctl_flag(ctl, flag);
    *count = fallback;
    if (text == NULL || values_parse_count(text, min, max, count))
        return true;
    (void)output_error_usage("%s takes a number from %llu to %llu, not '%s'", name,
                             (unsigned long long)min, (unsigned long long)max, text);
    return false;
}

bool ctl_limit(const struct ctl *ctl, uint64_t fallback, uint64_t *limit)
{
    if (output_is_rows_only(&ctl->output))
        fallback = UINT32_MAX;
    return ctl_count(ctl, FLAG_LIMIT, "--limit", 1, UINT32_MAX, fallback, limit);
}

void ctl_note_missing(uint64_t limit, uint64_t total, uint64_t shown, const char *what)
{
    if (shown < limit && shown < total)
        output_error_note(
            "LIMIT_REACHED",
            "only %llu of %llu %s are shown: a node's response reached its size limit",
            (unsigned long long)shown, (unsigned long long)total, what);
}

bool ctl_needs_confirmation(const struct ctl *ctl)
{
    return ctl_flag(ctl, FLAG_YES) == NULL && isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

bool ctl_confirm(void)
{
    char line[16] = "";
    (void)fprintf(stderr, "Go on? [y/N] ");
    (void)fflush(stderr);
    bool is_yes = fgets(line, sizeof line, stdin) != NULL && (line[0] == 'y' || line[0] == 'Y');
    if (!is_yes)
        (void)fprintf(stderr, "Nothing was changed.\n");
    return is_yes;
}

uint64_t ctl_now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

uint64_t ctl_end_ms(const struct ctl *ctl)
{
    return ctl->for_ms == 0 ? UINT64_MAX : ctl_now_ms() + ctl->for_ms;
}

uint64_t ctl_ready_ms(const struct ctl *ctl)
{
    uint64_t wait_ms = ctl->for_ms > READY_MS ? ctl->for_ms : READY_MS;
    if (ctl->for_ms == 0 || wait_ms > ctl->timeout_ms)
        wait_ms = ctl->timeout_ms;
    return ctl_now_ms() + wait_ms;
}

/* ---- signals ---- */

static void on_signal(int number)
{
    (void)number;
    is_pressed = is_stopped;
    is_stopped = 1;
}

static void catch_signals(int flags)
{
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = flags};
    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
    (void)signal(SIGPIPE, SIG_IGN);
}

void ctl_catch_signals(void)
{
    catch_signals((int)SA_RESETHAND);
}

void ctl_catch_both_signals(void)
{
    catch_signals(0);
}

bool ctl_has_second_signal(void)
{
    return is_pressed != 0;
}

bool ctl_is_stdout_closed(void)
{
    struct pollfd out = {.fd = STDOUT_FILENO};
    return poll(&out, 1, 0) == 1 && (out.revents & (POLLERR | POLLHUP)) != 0;
}

bool ctl_is_stopped(void)
{
    return is_stopped != 0 || ferror(stdout) || ctl_is_stdout_closed();
}

/* ---- the session ---- */

void ctl_note_dropped(const struct weft_client *client)
{
    const char *keys = weft_dropped_properties(client);
    if (*keys != '\0')
        output_error_note("PARTIAL",
                          "the session has no property %s: %s accepts only the client properties "
                          "listed in its auth.client_properties",
                          keys, weft_node(client));
}

void ctl_note_lost(struct ctl *ctl, struct weft_text errmsg)
{
    if (!ctl->is_reconnecting)
        output_error_note("CLUSTER_ROUTING", "%.*s; looking for another node", (int)errmsg.bytes,
                          errmsg.data);
    ctl->is_reconnecting = true;
}

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    struct ctl *ctl = user;
    ctl_note_dropped(client);
    (void)snprintf(ctl->mesh, sizeof ctl->mesh, "%.*s", (int)opened->mesh.bytes, opened->mesh.data);
}

static void on_lost(struct weft_client *client, struct weft_text errmsg, void *user)
{
    struct ctl *ctl = user;
    (void)client;
    (void)errmsg;
    ctl->servers_failed++;
}

void ctl_options(const struct ctl *ctl, struct weft_options *options)
{
    *options = (struct weft_options){
        .servers = ctl->servers,
        .key_file = ctl->key_file,
        .server_keys = ctl->server_keys,
        .principal = ctl->user,
        .credentials = ctl->password,
        .credentials_bytes = ctl->password_bytes,
        .properties = ctl->properties,
        .properties_count = ctl->properties_count,
        .client_type = "cli",
        .request_timeout_ms = ctl->timeout_ms,
    };
}

static uint32_t servers_count(const char *list)
{
    uint32_t count = 1;
    for (; *list != '\0'; list++)
        count += *list == ',';
    return count;
}

/* Reads the password again: meanwhile the file may have a fresh token. */
static void on_credentials(struct weft_client *client, void *user)
{
    char password[CREDENTIALS_BYTES_MAX];
    size_t bytes = 0;
    if (values_read_password(user, password, &bytes) == EXIT_COMPLETE)
        (void)weft_give_credentials(client, password, bytes);
    explicit_bzero(password, sizeof password);
}

/* Standard input and pipes can be read once only. */
static bool is_file(const char *path)
{
    struct stat status;
    return path != NULL && stat(path, &status) == 0 && S_ISREG(status.st_mode);
}

static void on_hint(const char *message, void *user)
{
    (void)user;
    output_error_note("HINT", "%s", message);
}

struct weft_client *ctl_new_client(const struct ctl *ctl, const struct weft_options *options)
{
    struct weft_client *client = weft_new(options);
    if (client != NULL)
        weft_watch_hints(client, on_hint, NULL);
    if (client != NULL && is_file(ctl->password_file))
        weft_watch_credentials(client, on_credentials, (void *)(uintptr_t)ctl->password_file);
    if (client == NULL || ctl->ca_file == NULL || weft_trust(client, ctl->ca_file) == WEFT_OK)
        return client;
    (void)snprintf(ca_error, sizeof ca_error, "%s", weft_last_mistake(client));
    weft_destroy(&client);
    return NULL;
}

int ctl_report_no_client(const struct ctl *ctl)
{
    struct weft_options options;
    char errmsg[1024];
    int error = errno;
    if (ca_error[0] != '\0')
        return output_error_usage("--ca: %s", ca_error);
    ctl_options(ctl, &options);
    if (!weft_check_options(&options, errmsg, sizeof errmsg))
        return output_error_usage("%s", errmsg);
    return output_error_report("INTERNAL", "no session: %s", strerror(error));
}

int ctl_report_no_session(const struct ctl *ctl, const struct weft_client *client)
{
    const char *errmsg = weft_last_failure(client);
    bool is_named = strstr(errmsg, ctl->servers) != NULL; /* if there is one server */
    return output_error_report("CLUSTER_ROUTING", "no node%s%s: %s", is_named ? "" : " at ",
                               is_named ? "" : ctl->servers,
                               *errmsg == '\0' ? "none answered in time" : errmsg);
}

/* Returns whether the timeout has expired and the library has reported a failure or had EXPLAIN_MS
 * to do so. */
static bool is_over(const struct ctl *ctl, uint64_t end_ms)
{
    uint64_t now_ms = ctl_now_ms();
    bool is_explained = *weft_last_failure(ctl->client) != '\0';
    return now_ms >= end_ms + (is_explained ? 0 : EXPLAIN_MS);
}

/* Reports why a node refused or ended the session. The library's message may have the form
 * `ADDRESS: CODE: ..`, whose code the error line already has. */
static int report_refusal(const struct ctl *ctl, enum weft_error error, const char *errmsg,
                          uint32_t line, uint32_t column)
{
    const char *name = weft_error_name(error);
    if (error == WEFT_ACCESS_DENIED && ctl->password_file != NULL && ctl->password_bytes == 0)
        output_error_note("HINT", "the password is empty: it is read from the first line of %s",
                          strcmp(ctl->password_file, "-") == 0 ? "standard input"
                                                               : ctl->password_file);
    if (error == WEFT_ACCESS_DENIED && ctl->password_file == NULL && ctl->user != NULL)
        output_error_note("HINT", "no password was given: specify its file with --password-file");
    const char *code = strstr(errmsg, name), *rest = code == NULL ? "" : code + strlen(name);
    char *message = NULL;
    if (strncmp(rest, ": ", 2) == 0 &&
        asprintf(&message, "%.*s%s", (int)(code - errmsg), errmsg, rest + 2) < 0)
        message = NULL;
    int exit_code =
        output_error_weft(error, values_text(message == NULL ? errmsg : message), line, column);
    free(message);
    return exit_code;
}

int ctl_connect(struct ctl *ctl)
{
    if (ctl->client != NULL && weft_is_closed(ctl->client))
        weft_destroy(&ctl->client); /* a repeated listing opens another session */
    if (ctl->client == NULL) {
        struct weft_options options;
        ctl_options(ctl, &options);
        options.opened = on_opened;
        options.lost = on_lost;
        options.user = ctl;
        options.ends_with_connection = true; /* this program does not resume it */
        if (ctl->timeout_ms < CONNECT_MS)    /* so that the attempt fails first, with a reason */
            options.connect_timeout_ms = ctl->timeout_ms * 9 / 10 + 1;
        ctl->client = ctl_new_client(ctl, &options);
        if (ctl->client == NULL)
            return ctl_report_no_client(ctl);
        enum weft_error error = weft_set_retry(ctl->client, ctl_flag(ctl, FLAG_RETRY) != NULL);
        if (error != WEFT_OK)
            return output_error_weft(error, values_text(""), 0, 0);
    }
    uint64_t end_ms = ctl_now_ms() + ctl->timeout_ms;
    ctl->servers_failed = 0;
    while (!weft_is_open(ctl->client)) {
        enum weft_error error = weft_connect(ctl->client, 20);
        ctl->refusal = error == WEFT_TIMEOUT ? WEFT_OK : error;
        if (ctl->refusal != WEFT_OK)
            return report_refusal(ctl, error, weft_last_failure(ctl->client), 0, 0);
        bool is_tried = !ctl->keeps_dialing && ctl->servers_failed >= servers_count(ctl->servers);
        if (error != WEFT_OK && (is_tried || is_over(ctl, end_ms) || ctl_is_stopped()))
            return ctl_report_no_session(ctl, ctl->client);
    }
    return EXIT_COMPLETE;
}

void ctl_clear(struct ctl *ctl)
{
    if (ctl->client != NULL)
        weft_destroy(&ctl->client);
    for (size_t i = 0; i < ctl->properties_count; i++)
        free(ctl->property_texts[i]);
    explicit_bzero(ctl->password, sizeof ctl->password);
    *ctl = (struct ctl){0};
}

void ctl_stream_write(struct stream *stream, cJSON *line, const struct output_view *view)
{
    (void)output_stream(&stream->ctl->output, line, view);
    cJSON_Delete(line);
    stream->lines++;
}

bool ctl_stream_is_full(const struct stream *stream)
{
    return stream->ctl->count > 0 && stream->lines >= stream->ctl->count;
}

void ctl_stream_acknowledge(struct stream *stream, struct weft_client *client,
                            enum weft_error error, struct weft_text text, uint32_t line,
                            uint32_t column)
{
    char id[WEFT_SESSION_ID_BYTES];
    if (error != WEFT_OK) {
        stream->error = error;
        stream->line = line;
        stream->column = column;
        (void)snprintf(stream->errmsg, sizeof stream->errmsg, "%.*s", (int)text.bytes, text.data);
        return;
    }
    if (++stream->acknowledged != stream->wanted)
        return;
    stream->is_ready = true;
    fprintf(stderr, "weftctl: ready %s\n", weft_session_id_format(weft_session(client), id));
}

static void stream_on_opened(struct weft_client *client, const struct weft_opened *opened,
                             void *user)
{
    const struct stream *stream = user;
    (void)client;
    (void)opened;
    stream->ctl->is_reconnecting = false;
}

static void stream_on_lost(struct weft_client *client, struct weft_text errmsg, void *user)
{
    struct stream *stream = user;
    (void)client;
    stream->acknowledged = 0;
    if (stream->is_ready)
        ctl_note_lost(stream->ctl, errmsg);
}

static void on_closed(struct weft_client *client, const struct weft_closed *closed, void *user)
{
    struct stream *stream = user;
    bool had_session = weft_session(client).instance != 0;
    if (closed->reason == WEFT_CLOSED_BY_CLIENT) /* after its last line */
        return;
    stream->is_closed = true;
    stream->error = closed->error;
    (void)snprintf(stream->errmsg, sizeof stream->errmsg, "%s%s%.*s",
                   had_session ? weft_close_reason_name(closed->reason) : "",
                   had_session && closed->text.bytes > 0 ? ": " : "", (int)closed->text.bytes,
                   closed->text.data);
}

void ctl_stream_options(struct stream *stream, struct weft_options *options)
{
    ctl_options(stream->ctl, options);
    options->opened = stream_on_opened;
    options->lost = stream_on_lost;
    options->closed = on_closed;
    options->user = stream;
}

int ctl_stream_follow(struct stream *stream, struct weft_client *client)
{
    const struct ctl *ctl = stream->ctl;
    uint64_t end_ms = ctl_end_ms(ctl), ready_ms = ctl_ready_ms(ctl);
    while (!ctl_is_stopped() && (!stream->is_ready || ctl_now_ms() < end_ms)) {
        if (stream->is_closed || stream->error != WEFT_OK)
            return report_refusal(ctl, stream->error, stream->errmsg, stream->line, stream->column);
        if (ctl_stream_is_full(stream) || stream->is_over)
            break;
        if (!stream->is_ready && ctl_now_ms() >= ready_ms)
            return ctl_report_no_session(ctl, client);
        if (stream->on_iteration != NULL)
            stream->on_iteration(stream, client);
        (void)weft_run(client, 100);
    }
    return EXIT_COMPLETE;
}

void ctl_warn_unknown_roles(const struct ctl *ctl, const char *roles)
{
    if (roles == NULL || *roles == '\0')
        return;
    const struct weft_result *result = weft_explain_wait(
        ctl->client, "view_mesh", NULL, &(struct weft_subject){.roles = roles}, ctl->timeout_ms);
    if (result->error == WEFT_OK && result->text.bytes > 0)
        output_error_note("warning", "%.*s", (int)result->text.bytes, result->text.data);
}
