/* service.c - the scenarios' service in C. README.md lists its commands and events. */
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/weft_auth.h"
#include "client/weft_emit.h"
#include "client/weft_requests.h"
#include "client/weft_topics.h"

enum { WORK_MS = 300, JOBS = 65536, TOPICS = 1 << 20, LINE_BYTES = 256 };

/* A request that is answered after WORK_MS. */
struct job {
    uint64_t responder, due_ms;
    size_t bytes;
    bool stores;
};

static struct job jobs[JOBS]; /* a ring */
static size_t jobs_begun, jobs_ended;
static int8_t topics[TOPICS]; /* their values, by the number that ends their path */
static char zeros[1 << 20];
static void (*leave)(struct weft_client *client); /* of the command `work` */
static bool leaves_after_job, is_leaving;
static const struct weft_value one = {.type = WEFT_INT64, .int64 = 1};

static uint64_t now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* Copies a path without its last segment, and returns that segment. */
static const char *split_path(struct weft_text path, char parent[LINE_BYTES])
{
    (void)snprintf(parent, LINE_BYTES, "%.*s", (int)path.bytes, path.data);
    char *slash = strrchr(parent, '/');
    if (slash == NULL)
        return "";
    *slash = '\0';
    return slash + 1;
}

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    char id[WEFT_SESSION_ID_BYTES];
    (void)client, (void)user;
    printf("open %.*s %s\n", (int)opened->node.bytes, opened->node.data,
           weft_session_id_format(opened->session, id));
}

static void on_closed(struct weft_client *client, const struct weft_closed *closed, void *user)
{
    (void)client, (void)user;
    printf("closed %s\n", weft_close_reason_name(closed->reason));
}

static void on_registered(struct weft_client *client, enum weft_error error, struct weft_text text,
                          void *user)
{
    (void)client, (void)text, (void)user;
    puts(error == WEFT_OK ? "handling" : weft_error_name(error));
}

static void on_stopped(struct weft_client *client, enum weft_error error, struct weft_text text,
                       void *user)
{
    (void)client, (void)text, (void)user;
    puts(error == WEFT_OK ? "stopped" : weft_error_name(error));
}

static void on_request(struct weft_client *client, const struct weft_incoming *request, void *user)
{
    char parent[LINE_BYTES];
    const char *verb = split_path(request->path, parent);
    bool is_large = strcmp(verb, "large") == 0, stores = strcmp(verb, "store") == 0;
    (void)user;
    if (strcmp(verb, "stop") == 0)
        (void)weft_stop_handler(client, WEFT_HANDLER_REQUEST, parent, on_stopped);
    if (is_large || stores || strcmp(verb, "slow") == 0)
        jobs[jobs_begun++ % JOBS] =
            (struct job){request->responder, now_ms() + WORK_MS,
                         is_large ? (size_t)request->value.int64 : 0, stores};
    else
        (void)weft_respond(client, request->responder, NULL);
}

static void on_stored(struct weft_client *client, const struct weft_topic_result *result,
                      void *user)
{
    const struct job *job = user;
    if (result->error == WEFT_OK)
        (void)weft_respond(client, job->responder, NULL);
    else
        (void)weft_fail(client, job->responder, weft_error_name(result->error));
}

static void finish_due_jobs(struct weft_client *client)
{
    while (jobs_ended < jobs_begun && jobs[jobs_ended % JOBS].due_ms <= now_ms()) {
        struct job *job = &jobs[jobs_ended++ % JOBS];
        const struct weft_value value = weft_binary(zeros, job->bytes);
        enum weft_error error = job->stores
                                    ? weft_set_topic(client, "stored", &one, NULL, on_stored, job)
                                    : weft_respond(client, job->responder, &value);
        if (error != WEFT_OK)
            (void)weft_fail(client, job->responder, weft_error_name(error));
    }
}

static void on_set(struct weft_client *client, const struct weft_topic_result *result, void *user)
{
    (void)client, (void)user;
    printf("set %s\n", weft_error_name(result->error));
}

static void on_created(struct weft_client *client, const struct weft_topic_result *result,
                       void *user)
{
    if (result->error != WEFT_OK)
        on_set(client, result, user);
}

static void on_missing(struct weft_client *client, const struct weft_missing *missing, void *user)
{
    char path[LINE_BYTES];
    (void)snprintf(path, sizeof path, "%.*s", (int)missing->selector.bytes, missing->selector.data);
    (void)weft_set_topic(client, path, &one, NULL, on_created, user);
}

static void on_response(struct weft_client *client, const struct weft_response *response,
                        void *user)
{
    (void)client, (void)user;
    printf("called %s\n", weft_error_name(response->outcome));
}

static int8_t *topic_at(struct weft_text path)
{
    char parent[LINE_BYTES];
    return &topics[strtoul(split_path(path, parent), NULL, 10) % TOPICS];
}

static void on_value(struct weft_client *client, const struct weft_topic_value *topic, void *user)
{
    (void)client, (void)user;
    *topic_at(topic->path) = (int8_t)topic->value.int64;
}

static void on_removed(struct weft_client *client, const struct weft_topic_removed *topic,
                       void *user)
{
    (void)client, (void)user;
    *topic_at(topic->path) = 0;
}

static void on_lost(struct weft_client *client, struct weft_text why, void *user)
{
    (void)why, (void)user;
    puts("lost");
    is_leaving = leave != NULL;
    if (is_leaving)
        leave(client);
}

static void on_working(struct weft_client *client, struct weft_text selector, enum weft_error error,
                       struct weft_text text, void *user)
{
    (void)selector;
    on_registered(client, error, text, user);
}

static void on_job(struct weft_client *client, const struct weft_emitted *job, void *user)
{
    (void)raise(SIGSTOP);
    if (leaves_after_job)
        on_lost(client, job->path, user);
}

static uint64_t receipts[JOBS];
static size_t receipts_count, dead_letters;

static void on_held(struct weft_client *client, const struct weft_emitted *message, void *user)
{
    const char *value = message->value.data;
    (void)user;
    if (value[0] == '-') {
        weft_nack(client, weft_manual_ack(client), "negative");
    } else {
        receipts[receipts_count++] = weft_manual_ack(client);
        printf("held %.*s\n", (int)message->value.bytes, value);
    }
}

static void on_dead_letter(struct weft_client *client, const struct weft_emitted *message,
                           const char *error, void *user)
{
    (void)user;
    printf("dead %.*s %s\n", (int)message->value.bytes, (const char *)message->value.data, error);
    if (++dead_letters == 1)
        weft_nack(client, weft_manual_ack(client), "the first dead letter fails");
}

static void hold(struct weft_client *client, const char *path, char *rest)
{
    struct weft_emitted_options options = {.delivery = (enum weft_delivery)strtol(rest, &rest, 10)};
    const char *group = strtok_r(rest, " ", &rest);
    uint32_t attempts = (uint32_t)strtol(rest, NULL, 10);
    options.group = strcmp(group, "-") == 0 ? NULL : group;
    (void)weft_subscribe_emitted(client, path, &options, on_held, on_working, NULL);
    if (attempts > 0)
        (void)weft_set_max_attempts(client, path, options.group, attempts, on_dead_letter);
}

static void run_command(struct weft_client *client, char *line)
{
    char *rest = NULL;
    const char *command = strtok_r(line, " \n", &rest), *path = strtok_r(NULL, " \n", &rest);
    if (strcmp(command, "handle") == 0) {
        (void)weft_handle(client, path, on_request, on_registered, NULL);
    } else if (strcmp(command, "create") == 0) {
        (void)weft_missing_handler(client, path, on_missing, on_registered, NULL);
    } else if (strcmp(command, "call") == 0) {
        long count = strtol(rest, &rest, 10);
        const struct weft_value size = weft_int64(strtol(rest, NULL, 10));
        while (count-- > 0)
            (void)weft_request(client, path, &size, NULL, on_response, NULL, NULL);
    } else if (strcmp(command, "set") == 0) {
        puts("setting");
        (void)weft_set_topic(client, path, &one, NULL, on_set, NULL);
    } else if (strcmp(command, "work") == 0) {
        const struct weft_emitted_options options = {.delivery = WEFT_EXACTLY_ONCE};
        leave = strstr(rest, "detach") != NULL ? weft_detach : weft_close;
        leaves_after_job = strstr(rest, "job") != NULL;
        (void)weft_subscribe_emitted(client, path, &options, on_job, on_working, NULL);
    } else if (strcmp(command, "hold") == 0) {
        hold(client, path, rest);
    } else if (strcmp(command, "ack") == 0) {
        weft_ack(client, receipts[strtol(path, NULL, 10)]);
        puts("settled");
    } else if (strcmp(command, "nack") == 0) {
        weft_nack(client, receipts[strtol(path, NULL, 10)], path);
        puts("settled");
    } else if (strcmp(command, "drop") == 0) {
        (void)weft_unsubscribe_emitted(client, path, strtok_r(NULL, " \n", &rest));
    } else if (strcmp(command, "watch") == 0) {
        weft_watch(client, &(struct weft_watcher){.value = on_value, .removed = on_removed});
        (void)weft_subscribe(client, path, NULL, NULL);
    } else {
        int64_t sum = 0;
        for (size_t i = 0; i < TOPICS; i++)
            sum += topics[i];
        printf("sum %" PRId64 "\n", sum);
    }
}

int main(int count, char **words)
{
    const char *name = getenv("SERVICE_NAME"), *trusted = getenv("NODE_EXTRA_CA_CERTS");
    const struct weft_options options = {.servers = words[count - 1],
                                         .principal = getenv("SERVICE_USER"),
                                         .request_timeout_ms = 120000,
                                         .opened = on_opened,
                                         .lost = on_lost,
                                         .closed = on_closed};
    struct weft_client *client = weft_new(&options);
    if (client == NULL)
        return 1;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)setvbuf(stdin, NULL, _IONBF, 0); /* poll does not see a buffer */
    if (getenv("SERVICE_RETRY") != NULL)
        (void)weft_set_retry(client, true);
    if (name != NULL)
        (void)weft_set_name(client, name, 60, false);
    if (trusted != NULL)
        (void)weft_trust(client, trusted);
    while (!is_leaving) {
        char line[LINE_BYTES];
        struct pollfd fds[] = {{.fd = 0, .events = POLLIN},
                               {.fd = weft_fd(client), .events = POLLIN}};
        (void)poll(fds, 2, jobs_ended < jobs_begun ? 10 : -1);
        if (fds[0].revents != 0) {
            if (fgets(line, sizeof line, stdin) == NULL)
                break;
            run_command(client, line);
        }
        finish_due_jobs(client);
        (void)weft_progress(client);
    }
    weft_destroy(&client);
    if (is_leaving) {
        puts("left");
        (void)getchar();
    }
    return 0;
}
