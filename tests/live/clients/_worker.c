/* _worker.c - a worker as users write them, and its caller, each in a thread with a context of its
 * own. Every step waits for what must come of the step before. Exits with 0 if all of it comes. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>
#include <weft.h>

enum { JOBS = 5, LIMIT_S = 30, LONG_US = 20000 };

static void check(int holds, const char *claim)
{
    if (holds)
        return;
    fprintf(stderr, "FAILED: %s\n", claim);
    exit(1);
}

/* Waits in a thread that runs no context, or in a callback. */
static void wait_for(atomic_int *count, int wanted, const char *claim)
{
    for (time_t end = time(NULL) + LIMIT_S; atomic_load(count) < wanted && time(NULL) < end;)
        usleep(1000);
    check(atomic_load(count) >= wanted, claim);
}

static struct weft_client *connected(const char *server)
{
    struct weft_options options = {.servers = server, .request_timeout_ms = LIMIT_S * 1000};
    struct weft_client *client = weft_new(&options);
    check(client != NULL && weft_connect(client, LIMIT_S * 1000) == WEFT_OK, "there is a session");
    return client;
}

/* ---- the worker ---- */

static atomic_int is_serving, slow_calls, answers, kept_calls, cancelled, is_over;
static uint64_t kept;

/* Takes long each time, and begins the next job only when the caller has the last one's answer. */
static void on_slow(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    (void)user;
    wait_for(&answers, atomic_load(&slow_calls), "an answer comes while the next job is done");
    atomic_fetch_add(&slow_calls, 1);
    usleep(LONG_US);
    check(weft_respond(client, incoming->responder, NULL) == WEFT_OK, "it is answered");
}

struct job {
    struct weft_client *client;
    uint64_t responder;
    int64_t number;
    pthread_t thread;
};

static void answer(struct weft_client *client, void *user)
{
    struct job *job = user;
    struct weft_value value = weft_int64(job->number * job->number);
    check(weft_respond(client, job->responder, &value) == WEFT_OK, "a thread's answer is taken");
    pthread_join(job->thread, NULL);
    free(job);
}

static void *work(void *user)
{
    struct job *job = user;
    check(weft_post(job->client, answer, job) == WEFT_OK, "a thread hands over its answer");
    return NULL;
}

static void on_threaded(struct weft_client *client, const struct weft_incoming *incoming,
                        void *user)
{
    struct job *job = malloc(sizeof *job);
    (void)user;
    *job = (struct job){client, incoming->responder, incoming->value.int64, 0};
    check(pthread_create(&job->thread, NULL, work, job) == 0, "there is a thread");
}

static void on_kept(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    (void)client;
    (void)user;
    kept = incoming->responder;
    atomic_fetch_add(&kept_calls, 1);
}

static void on_cancelled(struct weft_client *client, uint64_t responder, void *user)
{
    (void)user;
    check(responder == kept, "it is the request that was kept");
    check(weft_respond(client, responder, NULL) == WEFT_CANCELLED, "nobody waits for it");
    atomic_fetch_add(&cancelled, 1);
}

static struct weft_client *worker;

static void *serve(void *server)
{
    worker = connected(server);
    weft_watch_cancelled(worker, on_cancelled, NULL);
    check(weft_handle_wait(worker, "slow", on_slow, NULL) == WEFT_OK, "slow is served");
    check(weft_handle_wait(worker, "square", on_threaded, NULL) == WEFT_OK, "square is served");
    check(weft_handle_wait(worker, "keep", on_kept, NULL) == WEFT_OK, "keep is served");
    atomic_store(&is_serving, 1);
    while (!atomic_load(&is_over))
        weft_run(worker, -1);
    return NULL;
}

/* ---- the caller ---- */

static void on_answer(struct weft_client *client, const struct weft_response *response, void *user)
{
    (void)client;
    check(response->outcome == *(enum weft_error *)user, weft_error_name(response->outcome));
    atomic_fetch_add(&answers, 1);
}

static void run_until(struct weft_client *client, atomic_int *count, int wanted, const char *claim)
{
    for (time_t end = time(NULL) + LIMIT_S; atomic_load(count) < wanted && time(NULL) < end;)
        weft_run(client, 20);
    check(atomic_load(count) >= wanted, claim);
}

int main(int count, char **words)
{
    enum weft_error ok = WEFT_OK, cancel = WEFT_CANCELLED;
    struct weft_request_options soon = {.timeout_ms = 100};
    pthread_t thread;
    uint64_t request;
    check(count == 2 && pthread_create(&thread, NULL, serve, words[1]) == 0, "it begins");
    struct weft_client *client = connected(words[1]);
    wait_for(&is_serving, 1, "the worker serves");

    for (int i = 0; i < JOBS; i++)
        weft_request(client, "slow", NULL, NULL, on_answer, &ok, NULL);
    run_until(client, &answers, JOBS, "all slow jobs are answered");

    for (int64_t i = 0; i < JOBS; i++) {
        struct weft_value number = weft_int64(i);
        const struct weft_response *response = weft_request_wait(client, "square", &number, NULL);
        check(response->outcome == WEFT_OK && response->value.int64 == i * i, "threads answer");
    }

    atomic_store(&answers, 0);
    weft_request(client, "keep", NULL, NULL, on_answer, &cancel, &request);
    run_until(client, &kept_calls, 1, "the worker has a request that it does not answer");
    check(weft_cancel(client, request) == WEFT_OK, "the caller cancels it");
    run_until(client, &answers, 1, "the caller hears that it cancelled");
    run_until(client, &cancelled, 1, "the worker hears that it was cancelled");
    for (int i = 0; i < 100 && atomic_load(&cancelled) < 2; i++)
        check(weft_request_wait(client, "keep", NULL, &soon)->outcome == WEFT_TIMEOUT, "in vain");
    check(atomic_load(&cancelled) >= 2, "the worker hears that the time is over");

    atomic_store(&is_over, 1);
    weft_post(worker, NULL, NULL);
    pthread_join(thread, NULL);
    weft_destroy(&worker);
    weft_destroy(&client);
    return 0;
}
