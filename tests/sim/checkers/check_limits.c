#include "tests/sim/checkers/check_limits.h"

#include <stdio.h>
#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/request.h"

static const uint64_t MS = 1000000, CALL = 1000000000;

enum {
    SOON_MS = 40,     /* beyond its limit a call waits for 50 ms at least */
    UNCLEAR_MS = 3000 /* calls wait for a second at most */
};

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message);
static void on_open(void *state, struct world *world, uint32_t client);
static void on_delivered(void *state, struct world *world, uint32_t client, uint64_t correlation,
                         uint64_t stood_ns);

void check_limits_init(struct check_limits *check, struct world *world, const struct faults *faults,
                       struct sim_clients *clients)
{
    *check = (struct check_limits){.faults = faults, .clients = clients};
    if (world->subject != SUBJECT_LIMITS)
        return;
    check->all = calloc(clients->count, sizeof *check->all);
    require(check->all != NULL);
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = check,
                                                            .on_heard = on_heard,
                                                            .on_open = on_open,
                                                            .on_delivered = on_delivered});
}

void check_limits_clear(struct check_limits *check)
{
    free(check->all);
    free(check->calls);
}

/* Adds what the time since then has given. */
static struct limited_client *limited_now(struct check_limits *check, const struct world *world,
                                          uint32_t client)
{
    struct limited_client *limited = &check->all[client];
    uint64_t full = world->rate.calls * CALL;
    uint64_t more = (world->now_ns - limited->at_ns) * world->rate.calls;
    limited->least = limited->least + more < full ? limited->least + more : full;
    limited->most = limited->most + more < full ? limited->most + more : full;
    limited->at_ns = world->now_ns;
    return limited;
}

/* A session begins with a second's worth. One that comes to another node has nothing left there. */
static void on_open(void *state, struct world *world, uint32_t client)
{
    struct check_limits *check = state;
    struct limited_client *limited = limited_now(check, world, client);
    const struct sim_client *record = &check->clients->all[client];
    bool is_new = limited->visit != record->visit;
    if (is_new)
        limited->most = world->rate.calls * CALL;
    limited->least = is_new ? limited->most : 0;
    if (is_new || limited->epoch != record->epoch) {
        limited->first = check->count;
        limited->open = 0;
    }
    limited->unclear_ns = is_new ? 0 : world->now_ns + UNCLEAR_MS * MS;
    limited->visit = record->visit;
    limited->epoch = record->epoch;
}

void check_limits_set_strict(struct check_limits *check, const struct world *world, bool is_strict)
{
    check->is_strict = is_strict;
    for (uint32_t client = 0; client < check->clients->count; client++) {
        struct limited_client *limited = limited_now(check, world, client);
        limited->most = world->rate.calls * CALL;
        limited->least = 0;
    }
}

/* ---- calls -----------------------------------------------------------------------------------*/

void check_limits_ask(struct check_limits *check, struct world *world, uint32_t client)
{
    const struct request request = {.path = span_text("nobody"), .type = VALUE_STRING};
    const struct sim_client *record = &check->clients->all[client];
    struct limited_client *limited = &check->all[client];
    if (record->state != CLIENT_OPEN)
        return;
    if (check->count == check->capacity) {
        check->capacity = check->capacity == 0 ? 256 : 2 * check->capacity;
        check->calls = realloc(check->calls, check->capacity * sizeof *check->calls);
        require(check->calls != NULL);
    }
    check->calls[check->count++] = (struct limited_call){
        .client = client,
        .visit = record->visit,
        .line = record->line,
        .was_alone = limited->open == 0 && world->now_ns >= limited->unclear_ns,
    };
    limited->open++;
    sim_clients_ask(check->clients, world, client, KIND_REQUEST,
                    sim_clients_correlation(MATTER_LIMITS, check->count), &request_schema, &request,
                    span_text("?"));
}

static struct limited_call *call_find(const struct check_limits *check, uint64_t correlation)
{
    uint32_t number = (uint32_t)correlation;
    return sim_clients_matter(correlation) == MATTER_LIMITS && number > 0 && number <= check->count
               ? &check->calls[number - 1]
               : NULL;
}

static void on_delivered(void *state, struct world *world, uint32_t client, uint64_t correlation,
                         uint64_t stood_ns)
{
    struct check_limits *check = state;
    struct limited_call *call = call_find(check, correlation);
    (void)stood_ns;
    if (call == NULL)
        return;
    const struct limited_client *limited = limited_now(check, world, client);
    call->delivered_ns = world->now_ns;
    call->is_due = call->was_alone && (limited->least >= 2 * CALL || world->only_counts_rates);
}

static void judge_refusal(const struct check_limits *check, struct world *world,
                          const struct limited_call *call, const struct message *message)
{
    struct client_error error;
    if (schema_decode(&client_error_schema, message->fields, &error) != ERROR_OK ||
        error.code != ERROR_LIMIT_REACHED || error.retry_after_ms == 0 ||
        error.retry_after_ms > 1000)
        world_fail(world, "limits", "client %u gets another error than LIMIT_REACHED",
                   call->client);
    else if (world->only_counts_rates)
        world_fail(world, "limits", "client %u is refused a call, and limits only count",
                   call->client);
    else if (call->was_alone || check->all[call->client].least >= 2 * CALL)
        world_fail(world, "limits", "client %u is refused a call within its limit", call->client);
}

static void judge_answer(const struct check_limits *check, struct world *world,
                         const struct limited_call *call)
{
    if (call->is_due && world->now_ns - call->delivered_ns > SOON_MS * MS)
        world_fail(world, "limits", "client %u waits for a call within its limit", call->client);
    else if (!world->only_counts_rates && check->all[call->client].most == 0)
        world_fail(world, "limits", "client %u gets more than its %u calls a second", call->client,
                   world->rate.calls);
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_limits *check = state;
    struct limited_call *call = call_find(check, message->correlation);
    const struct sim_client *record = &check->clients->all[client];
    if (call == NULL || call->is_told || call->client != client || call->visit != record->visit)
        return;
    struct limited_client *limited = limited_now(check, world, client);
    bool is_refused = message->kind == KIND_ERROR;
    call->is_told = true;
    limited->open -= (uint32_t)(call - check->calls) >= limited->first;
    /* Answers to what was said on an earlier line have waited. */
    bool is_judged = check->is_strict && call->line == record->line;
    if (is_judged && is_refused)
        judge_refusal(check, world, call, message);
    else if (is_judged)
        judge_answer(check, world, call);
    if (is_refused)
        return;
    limited->least -= limited->least < CALL ? limited->least : CALL;
    if (call->line == record->line)
        limited->most -= limited->most < CALL ? limited->most : CALL;
}

const char *check_limits_lacks(const void *state, const struct world *world)
{
    const struct check_limits *check = state;
    static char line[96];
    for (uint32_t client = check->clients->observers; client < check->clients->count; client++) {
        if (!sim_clients_is_present(check->clients, world, client) || check->all[client].open == 0)
            continue;
        snprintf(line, sizeof line, "client %u has no answer to %u calls", client,
                 check->all[client].open);
        return line;
    }
    return NULL;
}
