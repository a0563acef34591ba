/* check_jobs.c - sends requests to pools of workers, and checks the outcome of each. */
#include "tests/sim/checkers/check_jobs.h"

/* The value of a request is its correlation, which thus identifies it at the worker. Everything
 * else that it and its response carry is computed from its record, and compared on arrival. */

#include <stdio.h>
#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/emit.h"

enum { HEADERS_BYTES = 128, KEY_BYTES = 16, VALUE_BYTES = 8 };

static struct job *job_of(const struct check_jobs *check, uint64_t correlation)
{
    uint32_t number = (uint32_t)correlation;
    bool is_ours = sim_clients_matter(correlation) == MATTER_JOB;
    return is_ours && number > 0 && number <= check->count ? &check->jobs[number - 1] : NULL;
}

static uint32_t number_of(const struct check_jobs *check, const struct job *job)
{
    return (uint32_t)(job - check->jobs) + 1;
}

static struct span encode_value(uint64_t value, uint8_t bytes[VALUE_BYTES])
{
    struct writer writer;
    writer_init(&writer, bytes, VALUE_BYTES);
    writer_u64(&writer, value);
    return span_of(bytes, VALUE_BYTES);
}

static uint64_t decode_value(struct span body)
{
    struct reader reader;
    reader_init(&reader, body);
    return body.bytes == VALUE_BYTES ? reader_u64(&reader) : 0;
}

static struct span encode_key(const struct job *job, char text[KEY_BYTES])
{
    if (job->key == 0)
        return (struct span){0};
    snprintf(text, KEY_BYTES, "key-%u", job->key);
    return span_text(text);
}

static struct span encode_headers(const struct job *job, enum kind kind,
                                  uint8_t bytes[HEADERS_BYTES])
{
    char text[16];
    struct writer writer;
    snprintf(text, sizeof text, "%u", job->headers);
    const struct emit_header headers[] = {{span_text("kind"), span_text(kind_name(kind))},
                                          {span_text("trace"), span_text(text)}};
    writer_init(&writer, bytes, HEADERS_BYTES);
    for (size_t i = 0; i < sizeof headers / sizeof headers[0] && job->headers != 0; i++)
        schema_group_encode(&emit_header_schema, &headers[i], &writer);
    require(!writer.is_bad);
    return span_of(bytes, HEADERS_BYTES - writer.left);
}

/* ---- the parent path -------------------------------------------------------------------------*/

/* Returns whether the client has a confirmed registration, on a node that keeps its sessions. */
static bool is_serving(const struct check_jobs *check, const struct world *world, uint32_t client,
                       uint32_t path)
{
    const struct sim_client *record = &check->clients->all[client];
    const struct world_node *node = &world->nodes[record->node];
    return record->state == CLIENT_OPEN && record->asked == 0 && (record->held >> path & 1) != 0 &&
           world_is_running(world, record->node) && node->life == record->life &&
           !node->was_told_to_stop && !node->has_stopped && node->stepped_out != node->instance;
}

static struct known_worker find_known_worker(const struct check_jobs *check,
                                             const struct world *world, uint32_t node,
                                             uint32_t path)
{
    for (uint32_t client = 0; client < check->clients->count; client++) {
        const struct sim_client *record = &check->clients->all[client];
        if ((check->is_calm || record->node == node) && is_serving(check, world, client, path))
            return (struct known_worker){client, path, record->line, record->registrations};
    }
    return (struct known_worker){.client = UINT32_MAX};
}

/* Fails the world if that worker has served its path since the request was sent (I142). */
static void require_no_worker(const struct check_jobs *check, struct world *world,
                              const struct job *job, struct known_worker worker, const char *what)
{
    if (worker.client == UINT32_MAX)
        return;
    const struct sim_client *record = &check->clients->all[worker.client];
    bool is_known = check->is_calm || record->node == job->ask.caller_node;
    if (is_known && record->line == worker.line && record->registrations == worker.registrations &&
        is_serving(check, world, worker.client, worker.path))
        fail_unless_forged(check->faults, world, "jobs", "job %u %s, but client %u serves %s",
                           number_of(check, job), what, worker.client,
                           sim_clients_paths[worker.path]);
}

/* ---- sending ---------------------------------------------------------------------------------*/

void check_jobs_send(struct check_jobs *check, struct world *world, uint32_t client,
                     struct job_options options)
{
    const struct sim_client *caller = &check->clients->all[client];
    uint8_t value[VALUE_BYTES], headers[HEADERS_BYTES];
    char key[KEY_BYTES];
    if (check->count == check->capacity) {
        check->capacity = check->capacity == 0 ? 1024 : 2 * check->capacity;
        check->jobs = realloc(check->jobs, check->capacity * sizeof *check->jobs);
        require(check->jobs != NULL);
    }
    struct job *job = &check->jobs[check->count++];
    *job = (struct job){.ask = {.caller = client,
                                .caller_visit = caller->visit,
                                .caller_node = caller->node,
                                .path = options.path,
                                .timeout_ms = options.timeout_ms,
                                .is_idempotent = options.is_idempotent},
                        .key = options.key,
                        .headers = options.headers,
                        .length_ms = options.length_ms,
                        .nesting = options.nesting,
                        .sent_ns = world->now_ns};
    job->own = job->parent = find_known_worker(check, world, caller->node, options.path);
    if (options.path == JOB_PATH_POOL)
        job->parent = find_known_worker(check, world, caller->node, JOB_PATH_PARENT);
    const struct request request = {.path = span_text(sim_clients_paths[options.path]),
                                    .type = VALUE_BINARY,
                                    .timeout_ms = options.timeout_ms,
                                    .is_idempotent = options.is_idempotent,
                                    .parent = options.parent,
                                    .affinity = encode_key(job, key),
                                    .headers = encode_headers(job, KIND_REQUEST, headers)};
    uint64_t correlation = sim_clients_correlation(MATTER_JOB, check->count);
    world_note(world, "job %u: client %u at %s sends it to %s, timeout %u ms, key %u%s",
               check->count, client, world->nodes[caller->node].name,
               sim_clients_paths[options.path], options.timeout_ms, options.key,
               options.is_idempotent ? ", idempotent" : "");
    sim_clients_ask(check->clients, world, client, KIND_REQUEST, correlation, &request_schema,
                    &request, encode_value(correlation, value));
}

void check_jobs_cancel(struct check_jobs *check, struct world *world, uint32_t number)
{
    const struct ask *ask = &check->jobs[number - 1].ask;
    if (ask->is_over || ask->may_be_silent)
        return;
    world_note(world, "job %u: its caller cancels it", number);
    sim_clients_say(check->clients, world, ask->caller, KIND_CANCEL,
                    sim_clients_correlation(MATTER_JOB, number), NULL, NULL, (struct span){0});
}

uint32_t check_jobs_number(const struct check_jobs *check, const struct message *message)
{
    const struct job *job =
        message->kind == KIND_REQUEST ? job_of(check, decode_value(message->body)) : NULL;
    return job == NULL ? 0 : number_of(check, job);
}

void check_jobs_answer(struct check_jobs *check, struct world *world, uint32_t client,
                       uint64_t correlation, uint32_t number, struct response response)
{
    struct job *job = &check->jobs[number - 1];
    uint8_t value[VALUE_BYTES], headers[HEADERS_BYTES];
    enum error answer = (enum error)response.outcome;
    if (answer == ERROR_MOVED) {
        job->ask.handed--;
    } else {
        response.type = VALUE_BINARY;
        response.headers = encode_headers(job, KIND_RESPONSE, headers);
        job->ask.answers |= 1U << answer;
    }
    world_note(world, "job %u: client %u answers %s", number, client, error_name(answer));
    sim_clients_say(check->clients, world, client, KIND_RESPONSE, correlation, &response_schema,
                    &response, answer == ERROR_OK ? encode_value(number, value) : (struct span){0});
}

/* ---- at the worker ---------------------------------------------------------------------------*/

/* I144 */
static void check_owner(struct check_jobs *check, struct world *world, const struct job *job,
                        uint32_t client)
{
    bool is_sticky = job->ask.path == JOB_PATH_STICKY && job->key == 0;
    bool is_keyed = job->ask.path == JOB_PATH_POOL && job->key != 0;
    if (check->stable_from == 0 || number_of(check, job) < check->stable_from ||
        (!is_sticky && !is_keyed))
        return;
    uint32_t *owner = &check->owners[is_keyed ? job->key - 1 : JOB_KEYS + job->ask.caller];
    if (*owner != 0 && *owner != client)
        world_fail(world, "jobs", "job %u goes to client %u, but its key belongs to client %u",
                   number_of(check, job), client, *owner);
    *owner = client;
}

/* I143 */
static bool has_own_fields(const struct job *job, const struct request *request)
{
    uint8_t headers[HEADERS_BYTES];
    char key[KEY_BYTES];
    bool may_have_default_key = job->ask.path == JOB_PATH_STICKY && job->key == 0;
    return span_equal(request->path, span_text(sim_clients_paths[job->ask.path])) &&
           span_equal(encode_headers(job, KIND_REQUEST, headers), request->headers) &&
           (may_have_default_key || span_equal(encode_key(job, key), request->affinity_used));
}

static void receive_request(struct check_jobs *check, struct world *world, uint32_t client,
                            const struct message *message)
{
    const struct sim_client *worker = &check->clients->all[client];
    struct job *job = job_of(check, decode_value(message->body));
    struct request request;
    if (job == NULL || request_read(message, &request) != ERROR_OK) {
        fail_unless_forged(check->faults, world, "jobs",
                           "client %u receives a request that no client has sent", client);
        return;
    }
    uint32_t number = number_of(check, job);
    const char *fault = NULL;
    world_note(world, "job %u: client %u at %s receives it", number, client,
               world->nodes[worker->node].name);
    job->ask.handler = client;
    if (++job->ask.handed > 1 && !job->ask.is_idempotent)
        fault = "a second time";
    else if (job->ask.is_over && check_outcomes_says_no(job->ask.outcome))
        fault = "after it was reported as not executed";
    else if (check_outcomes_is_expired(check->clients, world, &job->ask, client))
        fault = "long after its deadline";
    else if (!has_own_fields(job, &request))
        fault = "with another path, key or headers";
    if (fault != NULL)
        fail_unless_forged(check->faults, world, "jobs", "client %u receives job %u %s", client,
                           number, fault);
    if (worker->asked_path != job->ask.path)
        require_no_worker(check, world, job, job->own, "goes to the parent path");
    check_owner(check, world, job, client);
}

/* ---- at the caller ---------------------------------------------------------------------------*/

/* Returns whether a response is one that a worker has sent, or else has nothing of a worker's. */
static bool is_authentic(const struct check_jobs *check, const struct job *job,
                         const struct response *response, struct span body)
{
    uint8_t headers[HEADERS_BYTES];
    if (response->outcome > ERROR_HANDLER_ERROR)
        return response->headers.bytes == 0 && body.bytes == 0;
    return (job->ask.answers >> response->outcome & 1) != 0 &&
           span_equal(encode_headers(job, KIND_RESPONSE, headers), response->headers) &&
           (response->outcome != ERROR_OK || decode_value(body) == number_of(check, job));
}

static void receive_outcome(struct check_jobs *check, struct world *world, uint32_t client,
                            const struct message *message)
{
    struct job *job = job_of(check, message->correlation);
    struct response response = {0};
    struct client_error error = {0};
    enum error status = message->kind == KIND_ERROR
                            ? schema_decode(&client_error_schema, message->fields, &error)
                            : schema_decode(&response_schema, message->fields, &response);
    if (status != ERROR_OK || job == NULL || job->ask.caller != client || job->ask.is_over) {
        world_fail(world, "jobs",
                   "client %u receives an outcome of job %u, which it does not await", client,
                   (uint32_t)message->correlation);
        return;
    }
    if (message->kind == KIND_ERROR)
        response.outcome = error.code;
    uint32_t number = number_of(check, job);
    const char *name = error_name(response.outcome);
    world_note(world, "job %u: it ends with %s %.*s", number, name, (int)response.message.bytes,
               response.message.bytes > 0 ? (const char *)response.message.data : "");
    job->ask.is_over = true;
    job->ask.outcome = (enum error)response.outcome;
    if (response.outcome == ERROR_MOVED || !is_authentic(check, job, &response, message->body))
        fail_unless_forged(check->faults, world, "jobs",
                           "job %u ends with %s, in a response that no worker has sent", number,
                           name);
    if (check_outcomes_says_no(job->ask.outcome) && job->ask.handed > 0)
        fail_unless_forged(check->faults, world, "jobs",
                           "job %u ends with %s, but client %u has received it", number, name,
                           job->ask.handler);
    if (job->ask.outcome == ERROR_NO_HANDLER) {
        require_no_worker(check, world, job, job->own, "ends with NO_HANDLER");
        require_no_worker(check, world, job, job->parent, "ends with NO_HANDLER");
    }
}

/* The caller's session has ended or lost messages, so its pending requests may have no outcome. */
static void on_over(void *state, struct world *world, uint32_t client)
{
    struct check_jobs *check = state;
    (void)world;
    for (uint32_t i = check->settled; i < check->count; i++)
        check->jobs[i].ask.may_be_silent |= check->jobs[i].ask.caller == client;
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    if (sim_clients_is_lossy(message))
        on_over(state, world, client);
    else if (message->kind == KIND_REQUEST)
        receive_request(state, world, client, message);
    else if ((message->kind == KIND_RESPONSE || message->kind == KIND_ERROR) &&
             sim_clients_matter(message->correlation) == MATTER_JOB)
        receive_outcome(state, world, client, message);
}

static void on_delivered(void *state, struct world *world, uint32_t client, uint64_t correlation,
                         uint64_t stood_ns)
{
    struct check_jobs *check = state;
    struct job *job = job_of(check, correlation);
    if (job != NULL)
        check_outcomes_note_arrival(world, &job->ask, check->clients->all[client].node, stood_ns);
}

void check_jobs_look(struct check_jobs *check, struct world *world)
{
    for (uint32_t i = check->settled; i < check->count; i++) {
        const struct ask *ask = &check->jobs[i].ask;
        if (ask->is_over || ask->may_be_silent)
            check->settled += i == check->settled;
        else if (check_outcomes_is_overdue(check->clients, world, ask))
            world_fail(world, "jobs", "job %u of client %u has no outcome", i + 1, ask->caller);
    }
}

void check_jobs_forget_keys(struct check_jobs *check)
{
    memset(check->owners, 0, (JOB_KEYS + check->clients->count) * sizeof *check->owners);
}

void check_jobs_init(struct check_jobs *check, const struct faults *faults,
                     struct sim_clients *clients)
{
    *check =
        (struct check_jobs){.faults = faults,
                            .clients = clients,
                            .owners = calloc(JOB_KEYS + clients->count, sizeof *check->owners)};
    require(check->owners != NULL);
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = check,
                                                            .on_heard = on_heard,
                                                            .on_over = on_over,
                                                            .on_delivered = on_delivered});
}

void check_jobs_clear(struct check_jobs *check)
{
    free(check->jobs);
    free(check->owners);
}
