/* pool_model.c - the workers and callers of pool_model.h. */
#include "tests/unit/mesh/requests/pool_model.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/hash.h"

enum { WORKERS_MAX = 8, CALLERS_MAX = 24, HEARTBEAT_MS = 1000 };

static struct model_worker workers[WORKERS_MAX];
static struct model_caller callers[CALLERS_MAX];
static uint32_t workers_count, callers_count;
static uint64_t draws, received[CLUSTER_CLIENTS];

static uint32_t draw(uint32_t bound)
{
    return (uint32_t)(hash_mix(++draws) % bound);
}

static uint64_t now_ms(void)
{
    return cluster_now_ns / 1000000;
}

/* Drops what a client has read, and grants as much credit as its inbox has space for. */
static void acknowledge(uint32_t client)
{
    const struct cluster_client *record = &cluster_clients[client];
    if (record->unacked_count == 0)
        return;
    for (size_t i = 0; i < record->unacked_count; i++)
        received[client] += kind_is_numbered(record->letters[i].message.kind);
    const struct client_grant grant = {received[client], CLUSTER_INBOX - 4, UINT32_MAX};
    cluster_forget(client);
    cluster_say(client, KIND_CREDIT, 0, &client_grant_schema, &grant, (struct span){});
}

void model_begin(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.requests_in_flight_max = MODEL_TASKS_MAX;
        cluster_nodes[i].config.sessions_max = WORKERS_MAX + CALLERS_MAX;
        cluster_start(i);
    }
    cluster_wait_ms(5000);
    memset(received, 0, sizeof received);
    draws = workers_count = callers_count = 0;
}

void model_end(void)
{
    for (uint32_t i = 0; i < workers_count; i++)
        free(workers[i].tasks);
    cluster_end();
}

struct model_worker *model_add_worker(struct model_worker worker)
{
    cr_assert_lt(workers_count, WORKERS_MAX);
    worker.client = cluster_open(worker.node, nullptr, nullptr);
    worker.tasks = calloc(MODEL_TASKS_MAX, sizeof *worker.tasks);
    workers_register(worker.client, "jobs",
                     (struct registration){.concurrency = worker.is_declared ? worker.servers : 0,
                                           .hands_back = worker.is_declared,
                                           .has_share = worker.has_share,
                                           .share = worker.share,
                                           .version = span_text(worker.version)});
    workers[workers_count] = worker;
    return &workers[workers_count++];
}

struct model_caller *model_add_caller(struct model_caller caller)
{
    cr_assert_lt(callers_count, CALLERS_MAX);
    caller.client = cluster_open(caller.node, nullptr, nullptr);
    callers[callers_count] = caller;
    return &callers[callers_count++];
}

/* ---- workers ---- */

void model_unregister(const struct model_worker *worker)
{
    const struct registration registration = {.kind = HANDLER_REQUEST, .path = span_text("jobs")};
    cluster_say(worker->client, KIND_UNREGISTER, 2, &registration_schema, &registration,
                (struct span){});
}

static uint32_t draw_length_ms(struct model_worker *worker)
{
    uint32_t ms = worker->next_ms != 0 ? worker->next_ms : worker->job_ms;
    bool is_random = worker->next_ms == 0 && worker->lengths != MODEL_CONSTANT;
    worker->next_ms = 0;
    if (!is_random)
        return ms;
    if (worker->lengths == MODEL_UNIFORM)
        return 1 + draw(2 * ms - 1);
    for (ms = 1; draw(worker->job_ms) != 0;) /* geometric, which is exponential in whole steps */
        ms++;
    return ms;
}

static void read_requests(struct model_worker *worker)
{
    const struct cluster_client *client = &cluster_clients[worker->client];
    for (size_t i = 0; i < client->unacked_count; i++) {
        const struct message *message = &client->letters[i].message;
        if (message->kind == KIND_REQUEST) {
            cr_assert_lt(worker->count, MODEL_TASKS_MAX);
            worker->tasks[worker->count++] =
                (struct model_task){.correlation = message->correlation,
                                    .arrives_ms = now_ms() + worker->round_trip_ms};
        }
        for (uint32_t at = 0; message->kind == KIND_CANCEL && at < worker->count; at++) {
            struct model_task *task = &worker->tasks[at];
            if (task->correlation == message->correlation)
                *(message->fields.bytes > 0 ? &task->is_recalled : &task->is_cancelled) = true;
        }
    }
    worker->most = worker->count > worker->most ? worker->count : worker->most;
    acknowledge(worker->client);
}

static void end_task(struct model_worker *worker, uint32_t index, enum error outcome)
{
    const struct model_task task = worker->tasks[index];
    struct response response = {.outcome = (uint16_t)outcome, .type = VALUE_STRING};
    memmove(&worker->tasks[index], &worker->tasks[index + 1],
            (--worker->count - index) * sizeof task);
    if (worker->is_declared && task.started_ms != 0) {
        response.run_us = (uint32_t)(now_ms() - task.started_ms) * 1000;
        response.wait_us = (uint32_t)(task.started_ms - task.arrives_ms) * 1000;
    }
    if (worker->is_declared || !task.is_cancelled)
        cluster_say(worker->client, KIND_RESPONSE, task.correlation, &response_schema, &response,
                    (struct span){});
}

static void run_worker(struct model_worker *worker)
{
    read_requests(worker);
    for (uint32_t i = 0; i < worker->count;) {
        const struct model_task *task = &worker->tasks[i];
        if (task->is_cancelled)
            end_task(worker, i, ERROR_HANDLER_ERROR);
        else if (task->started_ms != 0 && task->done_ms <= now_ms())
            end_task(worker, i, worker->fails ? ERROR_HANDLER_ERROR : ERROR_OK);
        else if (task->started_ms == 0 && task->is_recalled && (!worker->blocks || i == 0))
            end_task(worker, i, ERROR_MOVED);
        else
            i++;
    }
    read_requests(worker);
    for (uint32_t i = 0; i < worker->count && (worker->servers == 0 || i < worker->servers); i++) {
        struct model_task *task = &worker->tasks[i];
        if (task->started_ms != 0 || task->arrives_ms > now_ms())
            continue;
        task->started_ms = now_ms();
        task->done_ms = now_ms() + draw_length_ms(worker);
        worker->started++;
    }
}

/* ---- callers ---- */

static void read_outcomes(struct model_caller *caller)
{
    const struct cluster_client *client = &cluster_clients[caller->client];
    for (size_t i = 0; i < client->unacked_count; i++) {
        struct response response;
        if (client->letters[i].message.kind != KIND_RESPONSE)
            continue;
        cr_assert_eq(schema_decode(&response_schema, client->letters[i].message.fields, &response),
                     ERROR_OK);
        cr_assert_lt(response.outcome, MODEL_OUTCOMES);
        caller->outcomes[response.outcome]++;
    }
    acknowledge(caller->client);
}

void model_send(struct model_caller *caller, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        char key[16] = "";
        if (caller->keys > 0)
            snprintf(key, sizeof key, "key-%u", draw(caller->keys));
        caller->sent++;
        workers_ask(caller->client, ++caller->number,
                    (struct request){.timeout_ms = caller->timeout_ms, .affinity = span_text(key)});
        read_outcomes(caller);
    }
}

static void answer_heartbeats(void)
{
    for (uint32_t i = 0; i < workers_count + callers_count; i++)
        cluster_say(i < workers_count ? workers[i].client : callers[i - workers_count].client,
                    KIND_PONG, 0, nullptr, nullptr, (struct span){});
}

void model_run_ms(uint32_t ms)
{
    for (; ms > 0; ms--) {
        for (struct model_caller *caller = callers; caller < callers + callers_count; caller++) {
            read_outcomes(caller);
            if (caller->per_second > 0)
                model_send(caller, (caller->per_second + draw(1000)) / 1000);
        }
        for (uint32_t i = 0; i < workers_count; i++)
            run_worker(&workers[i]);
        if (now_ms() % HEARTBEAT_MS == 0)
            answer_heartbeats();
        cluster_wait_ms(1);
    }
}

void model_reset(void)
{
    for (uint32_t i = 0; i < callers_count; i++) {
        callers[i].sent = 0;
        memset(callers[i].outcomes, 0, sizeof callers[i].outcomes);
    }
    for (uint32_t i = 0; i < workers_count; i++)
        workers[i].started = workers[i].most = 0;
}
