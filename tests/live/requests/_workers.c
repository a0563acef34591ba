/* _workers.c SERVER FOLDER CONCURRENCY - the worker of workers_c.py. It prints each request's text
 * and echoes it. "gate NAME" first blocks until that file exists in FOLDER, "thread NAME" does so
 * in a thread, and "hang" is never answered. It exits with 3 if it holds more than its concurrency.
 * SIGTERM stops it gracefully, and SIGUSR1 registers its path again. */
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <weft_requests.h>

struct job {
    struct weft_client *client;
    uint64_t responder;
    char text[64];
};

static struct weft_serve_options serving;
static uint32_t threads;
static volatile sig_atomic_t signalled;

static void on_signal(int number)
{
    signalled = number;
}

static void finish(struct weft_client *client, void *user)
{
    struct job *job = user;
    const struct weft_value value = weft_string(job->text);
    threads--;
    printf("answered %s\n", weft_error_name(weft_respond(client, job->responder, &value)));
    free(job);
}

static void *work(void *user)
{
    struct job *job = user;
    while (access(job->text + strlen("thread "), F_OK) != 0)
        (void)usleep(5000);
    (void)weft_post(job->client, finish, job);
    return NULL;
}

static void start_thread(struct weft_client *client, uint64_t responder, const char *text)
{
    pthread_t thread;
    struct job *job = malloc(sizeof *job);
    if (job == NULL)
        abort();
    *job = (struct job){.client = client, .responder = responder};
    (void)snprintf(job->text, sizeof job->text, "%s", text);
    threads++;
    if (pthread_create(&thread, NULL, work, job) != 0 || pthread_detach(thread) != 0)
        abort();
}

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    char text[64];
    (void)user;
    (void)snprintf(text, sizeof text, "%.*s", (int)incoming->value.bytes,
                   (const char *)incoming->value.data);
    puts(text);
    if (serving.concurrency > 0 && threads >= serving.concurrency)
        _exit(3);
    if (strncmp(text, "thread ", 7) == 0) {
        start_thread(client, incoming->responder, text);
        return;
    }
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
    if (count != 4 || chdir(words[2]) != 0)
        return 2;
    serving.concurrency = (uint32_t)strtoul(words[3], NULL, 10);
    const struct weft_options options = {.servers = words[1], .grant_messages = 64};
    struct weft_client *client = weft_new(&options);
    setlinebuf(stdout);
    (void)signal(SIGTERM, on_signal);
    (void)signal(SIGUSR1, on_signal);
    enum weft_error error = weft_serve(client, "jobs", &serving, on_request, on_registered, NULL);
    while (error == WEFT_OK && signalled != SIGTERM && !weft_is_closed(client)) {
        (void)weft_run(client, 100);
        if (signalled == SIGUSR1) {
            signalled = 0;
            error = weft_serve(client, "jobs", &serving, on_request, on_registered, NULL);
        }
    }
    if (error == WEFT_OK)
        error = weft_shutdown_wait(client, 60000);
    (void)fprintf(stderr, "ended %s\n", weft_error_name(error));
    weft_destroy(&client);
    return error != WEFT_OK;
}
