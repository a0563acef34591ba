/* _durable.c - a retrying publisher and a recovering subscriber for tests that lose nodes.
 *
 *     _durable publish SERVERS PATH NAME    publishes "NAME 1", "NAME 2", ..; prints `ack N` or
 *                                           `fail N ERROR` for each
 *     _durable subscribe SERVERS SELECTOR   prints `ready`, then `message PATH NUMBER VALUE` or
 *                                           `missed PATH COUNT`
 *
 * After SIGTERM the publisher waits for its outstanding calls. Both then exit with 0. */
#ifndef _POSIX_C_SOURCE
#define _POSIX_C_SOURCE 200809L
#endif

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <weft.h>
#include <weft_topics.h>

#ifndef INTERVAL_MS
#define INTERVAL_MS 5
#endif

enum { IN_FLIGHT_MAX = 50, TIMEOUT_MS = 60000 };

static volatile sig_atomic_t is_stopping;
static unsigned in_flight;
static bool is_ready, has_failed;

static void on_signal(int number)
{
    (void)number;
    is_stopping = 1;
}

static uint64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static void print_outcome(uintptr_t number, enum weft_error error)
{
    if (error == WEFT_OK)
        printf("ack %" PRIuPTR "\n", number);
    else
        printf("fail %" PRIuPTR " %s\n", number, weft_error_name(error));
}

static void on_published(struct weft_client *client, const struct weft_topic_result *result,
                         void *user)
{
    (void)client;
    in_flight--;
    print_outcome((uintptr_t)user, result->error);
}

static int publish(struct weft_client *client, const char *path, const char *name)
{
    uintptr_t number = 0;
    uint64_t next_ms = 0;
    if (weft_set_retry(client, true) != WEFT_OK)
        return 1;
    while ((!is_stopping || in_flight > 0) && !weft_is_closed(client)) {
        if (!is_stopping && in_flight < IN_FLIGHT_MAX && now_ms() >= next_ms) {
            char text[256];
            snprintf(text, sizeof text, "%s %" PRIuPTR, name, ++number);
            const struct weft_value value = weft_string(text);
            enum weft_error error =
                weft_publish(client, path, &value, TIMEOUT_MS, on_published, (void *)number);
            if (error == WEFT_OK)
                in_flight++;
            else
                print_outcome(number, error);
            next_ms = now_ms() + INTERVAL_MS;
        }
        uint64_t now = now_ms();
        weft_run(client, next_ms > now ? (int)(next_ms - now) : INTERVAL_MS);
    }
    return weft_is_closed(client);
}

static void on_message(struct weft_client *client, const struct weft_topic_value *topic, void *user)
{
    const struct weft_message_row *message = weft_told_message(client);
    (void)user;
    if (message != NULL)
        printf("message %.*s %" PRIu64 " %.*s\n", (int)topic->path.bytes, topic->path.data,
               message->number, (int)topic->value.bytes, (const char *)topic->value.data);
}

static void on_missed(struct weft_client *client, struct weft_text path, uint64_t count, void *user)
{
    (void)client;
    (void)user;
    printf("missed %.*s %" PRIu64 "\n", (int)path.bytes, path.data, count);
}

static void on_subscribed(struct weft_client *client, struct weft_text selector,
                          enum weft_error error, struct weft_text text, void *user)
{
    (void)client;
    (void)selector;
    (void)user;
    has_failed = error != WEFT_OK;
    if (has_failed)
        fprintf(stderr, "%s: %.*s\n", weft_error_name(error), (int)text.bytes, text.data);
    else if (!is_ready)
        puts("ready");
    is_ready = true;
}

static int subscribe(struct weft_client *client, const char *selector)
{
    const struct weft_watcher watcher = {.value = on_message};
    weft_watch_missed(client, on_missed, NULL);
    if (weft_subscribe_with(client, selector, WEFT_MESSAGES_MAX, &watcher, on_subscribed, NULL) !=
        WEFT_OK)
        return 1;
    while (!is_stopping && !has_failed && !weft_is_closed(client))
        weft_run(client, 100);
    return has_failed || weft_is_closed(client);
}

int main(int count, char **words)
{
    bool is_publisher = count == 5 && strcmp(words[1], "publish") == 0;
    if (!is_publisher && (count != 4 || strcmp(words[1], "subscribe") != 0)) {
        fputs("usage: _durable publish SERVERS PATH NAME | subscribe SERVERS SELECTOR\n", stderr);
        return 2;
    }
    const struct sigaction action = {.sa_handler = on_signal};
    const struct weft_options options = {.servers = words[2]};
    sigaction(SIGTERM, &action, NULL);
    setvbuf(stdout, NULL, _IOLBF, 0);
    struct weft_client *client = weft_new(&options);
    if (client == NULL)
        return 1;
    int code = is_publisher ? publish(client, words[3], words[4]) : subscribe(client, words[3]);
    if (code != 0)
        fprintf(stderr, "failed: %s\n", weft_last_failure(client));
    weft_destroy(&client);
    return code;
}
