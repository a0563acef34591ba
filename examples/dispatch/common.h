/* common.h - what the four programs share: the login, the main loop and error handling. */
#ifndef DISPATCH_COMMON_H
#define DISPATCH_COMMON_H

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <weft.h>

/* The arguments of "%.*s" for a received text or string value, which has no NUL. */
#define TEXT(text) (int)(text).bytes, (const char *)(text).data

enum { CONNECT_MS = 10000, SHUTDOWN_MS = 10000, LOGIN_ATTEMPTS_MAX = 5 };

static volatile sig_atomic_t is_stopping;

static inline void on_signal(int number)
{
    is_stopping = number;
}

/* Exits with a message if a call has failed. */
static inline void check(struct weft_client *client, enum weft_error error, const char *action)
{
    if (error == WEFT_OK)
        return;
    fprintf(stderr, "cannot %s: %s\n", action,
            weft_is_open(client) ? weft_error_sentence(error) : weft_last_failure(client));
    weft_destroy(&client);
    exit(1);
}

/* Opens a session with the password in $PASSWORD, or exits. */
static inline struct weft_client *log_in(struct weft_options options)
{
    const char *password = getenv("PASSWORD");
    options.credentials = password;
    options.credentials_bytes = password == NULL ? 0 : strlen(password);
    (void)setvbuf(stdout, NULL, _IOLBF, 0); /* run.sh reads each line as it is printed */
    for (int attempt = 1;; attempt++) {
        struct weft_client *client = weft_new(&options);
        if (client == NULL) {
            perror(options.servers);
            exit(1);
        }
        const enum weft_error error = weft_connect(client, CONNECT_MS);
        /* A denial comes with a delay if it is temporary, as while the office fails over. */
        const uint32_t delay_ms = weft_retry_after_ms(client);
        if (error == WEFT_OK || delay_ms == 0 || attempt == LOGIN_ATTEMPTS_MAX) {
            check(client, error, "log in");
            return client;
        }
        weft_destroy(&client);
        poll(NULL, 0, (int)delay_ms);
    }
}

/* Runs callbacks until SIGINT, SIGTERM or the end of the session. Then finishes the requests that
 * are on their way, and destroys the client. Returns the exit code. */
static inline int serve_until_stopped(struct weft_client *client)
{
    char id[WEFT_SESSION_ID_BYTES];
    signal(SIGINT, on_signal);
    signal(SIGTERM, on_signal);
    printf("ready on node %s as session %s\n", weft_node(client),
           weft_session_id_format(weft_session(client), id));
    while (!is_stopping && !weft_is_closed(client))
        weft_run(client, 1000); /* also fails over if the node is lost */
    if (!weft_is_closed(client)) {
        check(client, weft_shutdown_wait(client, SHUTDOWN_MS), "finish all requests");
        printf("stopped with nothing unanswered\n");
    }
    weft_destroy(&client);
    return 0;
}

#endif
