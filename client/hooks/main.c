/* main.c - weft-hooks, which forwards requests, logins and events of a mesh to HTTP webhooks. */

#include <argp.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/hooks/hooks.h"
#include "client/hooks/http_client.h"
#include "client/hooks/settings.h"
#include "client/hooks/timing.h"
#include "client/weft_auth.h"
#include "proto/client.h"

enum {
    POLL_MS = 1000,      /* the longest wait, and so the granularity of retries */
    STOP_MS = 10000,     /* grace period for posts in flight at shutdown */
    RECONNECT_MS = 5000, /* then others get the requests that a lost process has not answered */
    EXIT_USAGE = 2,      /* the configuration, or the command line */
    PASSWORD_FILE_BYTES = CREDENTIALS_BYTES_MAX + 8, /* with a byte-order mark and a line end */
    KEY_CHECK = 'c',
    KEY_NEW_SECRET = 's',
};

static volatile sig_atomic_t is_stopped;

static void on_signal(int number)
{
    (void)number;
    is_stopped = 1;
}

/* ---- the command line ---- */

struct cli_options {
    const char *file;
    bool is_check, is_new_secret;
};

static const struct argp_option options[] = {
    {"check", KEY_CHECK, NULL, 0, "validate the configuration and exit", 0},
    {"new-secret", KEY_NEW_SECRET, NULL, 0, "print a new secret for \"sign_file\" and exit", 0},
    {0},
};

static error_t parse_option(int key, char *text, struct argp_state *state)
{
    struct cli_options *given = state->input;
    switch (key) {
    case KEY_CHECK:
        given->is_check = true;
        return 0;
    case KEY_NEW_SECRET:
        given->is_new_secret = true;
        return 0;
    case ARGP_KEY_ARG:
        if (given->file != NULL)
            argp_error(state, "unexpected argument '%s': give only one file", text);
        given->file = text;
        return 0;
    case ARGP_KEY_END:
        if (given->file == NULL && !given->is_new_secret)
            argp_error(state, "missing configuration file, as in `weft-hooks hooks.json`");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* ---- the session ---- */

/* Supplies the first line of the password file, which is reread for each login. */
static void on_credentials(struct weft_client *client, void *user)
{
    const struct settings *settings = user;
    struct text_file file = {0};
    char errmsg[TEXT_FILE_ERRMSG_BYTES];
    if (text_file_load(settings->password_file, PASSWORD_FILE_BYTES, &file, errmsg)) {
        (void)weft_give_credentials(client, file.text, strcspn(file.text, "\n"));
        text_file_clear(&file);
    } else {
        fprintf(stderr, "weft-hooks: %s\n", errmsg);
    }
}

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    (void)client, (void)user;
    fprintf(stderr, "weft-hooks: connected to %.*s at %.*s\n", (int)opened->node.bytes,
            opened->node.data, (int)opened->address.bytes, opened->address.data);
}

static void on_lost(struct weft_client *client, struct weft_text errmsg, void *user)
{
    (void)client, (void)user;
    fprintf(stderr, "weft-hooks: no connection, trying again: %.*s\n", (int)errmsg.bytes,
            errmsg.data);
}

static void on_closed(struct weft_client *client, const struct weft_closed *closed, void *user)
{
    (void)client, (void)user;
    fprintf(stderr, "weft-hooks: the session has ended: %s%s%.*s\n",
            closed->error == WEFT_SESSION_CLOSED ? weft_close_reason_name(closed->reason)
                                                 : weft_error_name(closed->error),
            closed->text.bytes > 0 ? ": " : "", (int)closed->text.bytes, closed->text.data);
}

static struct weft_client *connect_to(struct settings *settings)
{
    struct weft_options client_options = {.servers = settings->servers,
                                          .mesh = settings->mesh,
                                          .key_file = settings->key_file,
                                          .server_keys = settings->server_keys,
                                          .principal = settings->principal,
                                          .client_type = "other",
                                          .environment = "weft-hooks " WEFT_VERSION,
                                          .reconnect_ms = RECONNECT_MS,
                                          .opened = on_opened,
                                          .lost = on_lost,
                                          .closed = on_closed};
    char errmsg[TEXT_FILE_ERRMSG_BYTES];
    struct weft_client *client = weft_new(&client_options);
    if (client == NULL) {
        if (weft_check_options(&client_options, errmsg, sizeof errmsg))
            (void)snprintf(errmsg, sizeof errmsg, "out of memory or descriptors");
        fprintf(stderr, "weft-hooks: %s\n", errmsg);
        return NULL;
    }
    if (settings->ca_file != NULL && weft_trust(client, settings->ca_file) != WEFT_OK) {
        fprintf(stderr, "weft-hooks: %s\n", weft_last_mistake(client));
        weft_destroy(&client);
        return NULL;
    }
    if (settings->password_file != NULL)
        weft_watch_credentials(client, on_credentials, settings);
    return client;
}

static void run_iteration(struct weft_client *client, struct http_client *http, struct hooks *hooks)
{
    http_client_wait(http, weft_fd(client), POLL_MS);
    (void)weft_progress(client);
    hooks_progress(hooks);
    http_client_progress(http);
    (void)weft_progress(client); /* sends the responses */
}

/* Serves until a signal, or until the session ends. */
static int serve_hooks(struct weft_client *client, struct http_client *http, struct hooks *hooks)
{
    while (!is_stopped && !weft_is_closed(client))
        run_iteration(client, http, hooks);
    if (!is_stopped)
        return EXIT_FAILURE;
    uint64_t end_ms = timing_now_ms() + STOP_MS;
    hooks_stop(hooks, STOP_MS);
    /* The library does not wait for the posts of events, which need no answer. */
    while ((!weft_is_closed(client) || http_client_count(http) > 0) && timing_now_ms() < end_ms)
        run_iteration(client, http, hooks);
    (void)weft_close_wait(client, POLL_MS);
    return EXIT_SUCCESS;
}

static int run_hooks(struct settings *settings)
{
    const struct http_options http_options = {.secrets = &settings->secrets,
                                              .networks = settings->networks,
                                              .networks_count = settings->networks_count,
                                              .ca_file = settings->ca_file};
    const struct sigaction stop = {.sa_handler = on_signal};
    (void)sigaction(SIGTERM, &stop, NULL);
    (void)sigaction(SIGINT, &stop, NULL);
    (void)signal(SIGPIPE, SIG_IGN);
    struct weft_client *client = connect_to(settings);
    struct http_client *http = client == NULL ? NULL : http_client_new(&http_options);
    struct hooks *hooks = http == NULL ? NULL : hooks_new(settings, client, http);
    int code = hooks == NULL ? EXIT_USAGE : serve_hooks(client, http, hooks);
    weft_destroy(&client);
    hooks_destroy(&hooks);
    http_client_destroy(&http);
    return code;
}

int main(int count, char **arguments)
{
    struct cli_options given = {.file = NULL};
    const struct argp argp = {.options = options,
                              .parser = parse_option,
                              .args_doc = "FILE",
                              .doc =
                                  "Forwards the requests, logins, missing topics and room events "
                                  "of a weft cluster to HTTP webhooks, and returns their "
                                  "responses.\vFILE is the configuration; see `man weft-hooks`."};
    argp_program_version = "weft-hooks " WEFT_VERSION;
    argp_err_exit_status = EXIT_USAGE;
    (void)setvbuf(stderr, NULL, _IOLBF, BUFSIZ);
    if (argp_parse(&argp, count, arguments, 0, NULL, &given) != 0 || sodium_init() < 0)
        return EXIT_USAGE;
    if (given.is_new_secret) {
        char secret[SIGNATURE_SECRET_BYTES];
        signature_new_secret(secret);
        puts(secret);
        return EXIT_SUCCESS;
    }
    static struct settings settings;
    char errmsg[TEXT_FILE_ERRMSG_BYTES];
    if (!settings_load(given.file, &settings, errmsg)) {
        fprintf(stderr, "weft-hooks: %s\n", errmsg);
        return EXIT_USAGE;
    }
    int code = given.is_check ? EXIT_SUCCESS : run_hooks(&settings);
    settings_clear(&settings);
    return code;
}
