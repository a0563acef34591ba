/* _workers.c SERVER FOLDER - the worker of workers_c.py. It prints each request's text and echoes
 * it. "gate NAME" first blocks until that file exists in FOLDER, and "hang" is never answered.
 * SIGTERM stops it gracefully, and SIGUSR1 registers its path again. */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <weft.h>

static volatile sig_atomic_t signalled;

static void on_signal(int number)
{
    signalled = number;
}

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    char text[64];
    (void)user;
    (void)snprintf(text, sizeof text, "%.*s", (int)incoming->value.bytes,
                   (const char *)incoming->value.data);
    puts(text);
    while (strncmp(text, "gate ", 5) == 0 && access(text + 5, F_OK) != 0)
        (void)usleep(5000);
    if (strcmp(text, "hang") != 0)
        (void)weft_respond(client, incoming->responder, &incoming->value);
}

static void on_registered(struct weft_client *client, enum weft_error error, struct weft_text text,
                          void *user)
{
    (void)client;
    (void)text;
    (void)user;
    (void)fprintf(stderr, "registered %s\n", weft_error_name(error));
}

int main(int count, char **words)
{
    if (count != 3 || chdir(words[2]) != 0)
        return 2;
    const struct weft_options options = {.servers = words[1], .grant_messages = 64};
    struct weft_client *client = weft_new(&options);
    setlinebuf(stdout);
    (void)signal(SIGTERM, on_signal);
    (void)signal(SIGUSR1, on_signal);
    enum weft_error error = weft_handle(client, "jobs", on_request, on_registered, NULL);
    while (error == WEFT_OK && signalled != SIGTERM && !weft_is_closed(client)) {
        (void)weft_run(client, 100);
        if (signalled == SIGUSR1) {
            signalled = 0;
            error = weft_handle(client, "jobs", on_request, on_registered, NULL);
        }
    }
    if (error == WEFT_OK)
        error = weft_shutdown_wait(client, 60000);
    (void)fprintf(stderr, "ended %s\n", weft_error_name(error));
    weft_destroy(&client);
    return error != WEFT_OK;
}
