#include "tests/sim/workloads/concern.h"

/* Requests to paths: visitors serve paths and stop doing so, ask, cancel, and answer at once, at
 * their next alarm, or never. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/pack.h"
#include "tests/sim/checkers/check_outcomes.h"
#include "tests/sim/workloads/speech.h"

enum {
    BURST_PERCENT = 8, /* of the seeds have bursts: they make logs outgrow their rings */
    BURST_REGISTRATIONS = 620,
    BURSTS_MAX = 2, /* of a run: they cost as much as all else */
    OWED_MAX = 8,
    OFTEN = 3,
    PACKED_MAX = 20,
    ANSWER_NOW_PERCENT = 60,
    ANSWER_LATE_PERCENT = 25, /* the rest never */
};

struct owed {
    uint64_t correlation;
    uint32_t number; /* 0: none */
};

struct visitor {
    struct owed owed[OWED_MAX];
    uint32_t visit; /* of what is owed */
    uint32_t asked; /* the number of its last request; 0: none */
    uint64_t given; /* the node's number for the last one it was given, and what it drew for it */
    uint64_t draw;
    enum error answer;
};

struct requests {
    struct sim_clients *clients;
    struct check_outcomes check;
    struct visitor *visitors; /* one for each client */
    uint32_t bursts_left;
};

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message);

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct requests *requests = calloc(1, sizeof *requests);
    require(requests != NULL);
    requests->clients = clients;
    requests->visitors = calloc(clients->count, sizeof *requests->visitors);
    require(requests->visitors != NULL);
    if (random_below(&world->random[STREAM_VISITORS], 100) < BURST_PERCENT)
        requests->bursts_left = BURSTS_MAX;
    check_outcomes_init(&requests->check, world, faults, clients);
    sim_clients_watch(clients,
                      (struct sim_clients_watcher){.state = requests, .on_heard = on_heard});
    return requests;
}

static void destroy(void *state)
{
    struct requests *requests = state;
    check_outcomes_clear(&requests->check);
    free(requests->visitors);
    free(requests);
}

/* ---- serving ---------------------------------------------------------------------------------*/

static enum error draw_answer(struct random *random)
{
    uint64_t draw = random_below(random, 10);
    return draw < 8 ? ERROR_OK : draw < 9 ? ERROR_REJECTED : ERROR_HANDLER_ERROR;
}

static void owe(struct visitor *visitor, uint32_t visit, struct owed owed)
{
    if (visitor->visit != visit)
        *visitor = (struct visitor){.visit = visit, .given = visitor->given};
    for (size_t i = 0; i < OWED_MAX; i++) {
        if (visitor->owed[i].number != 0)
            continue;
        visitor->owed[i] = owed;
        return;
    }
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct requests *requests = state;
    struct random *random = &world->random[STREAM_VISITORS];
    uint32_t number = check_outcomes_number(message->body);
    if (message->kind != KIND_REQUEST || number == 0)
        return;
    struct visitor *visitor = &requests->visitors[client];
    uint64_t draw = requests->clients->is_quiet ? 0 : random_below(random, 100);
    enum error answer = draw_answer(random);
    if (pack_may_follow(visitor->given, message->correlation) && random_below(random, 20) > 0) {
        draw = visitor->draw; /* what comes as a pack is mostly answered as one */
        answer = visitor->answer;
    }
    visitor->given = message->correlation;
    visitor->draw = draw;
    visitor->answer = answer;
    if (draw < ANSWER_NOW_PERCENT)
        check_outcomes_answer(&requests->check, world, client, message->correlation, number,
                              answer);
    else if (draw < ANSWER_NOW_PERCENT + ANSWER_LATE_PERCENT)
        owe(&requests->visitors[client], requests->clients->all[client].visit,
            (struct owed){message->correlation, number});
}

/* What is owed is answered now. */
static void alarm(void *state, struct world *world, uint32_t client)
{
    struct requests *requests = state;
    struct visitor *visitor = &requests->visitors[client];
    bool is_same = visitor->visit == requests->clients->all[client].visit;
    speech_gather(requests->clients, client);
    for (size_t i = 0; i < OWED_MAX; i++) {
        struct owed owed = visitor->owed[i];
        visitor->owed[i].number = 0;
        if (owed.number != 0 && is_same)
            check_outcomes_answer(&requests->check, world, client, owed.correlation, owed.number,
                                  draw_answer(&world->random[STREAM_VISITORS]));
    }
    speech_end(requests->clients, world);
}

static uint32_t draw_path(struct world *world)
{
    return (uint32_t)random_below(&world->random[STREAM_VISITORS], SIM_CLIENTS_PATHS);
}

static void serve(void *state, struct world *world, uint32_t client)
{
    struct requests *requests = state;
    sim_clients_register(requests->clients, world, client, KIND_REGISTER, draw_path(world));
}

static void stop_serving(void *state, struct world *world, uint32_t client)
{
    struct requests *requests = state;
    sim_clients_register(requests->clients, world, client, KIND_UNREGISTER, draw_path(world));
}

static void burst(void *state, struct world *world, uint32_t client)
{
    struct requests *requests = state;
    if (requests->bursts_left == 0 || world->queue_messages > 0) /* no answer would have room */
        return;
    requests->bursts_left--;
    sim_clients_burst(requests->clients, world, client, BURST_REGISTRATIONS);
}

/* ---- asking ----------------------------------------------------------------------------------*/

/* As most callers are: seconds; some are in a hurry, some wait until they are told of a loss. */
static uint32_t draw_timeout_ms(struct random *random)
{
    uint64_t draw = random_below(random, 10);
    if (draw < 2)
        return 50 + (uint32_t)random_below(random, 300);
    return draw < 8 ? 1000 + (uint32_t)random_below(random, 4000) : 60000;
}

static void ask_in(struct requests *requests, struct world *world, uint32_t client, uint32_t path,
                   uint32_t timeout_ms, bool is_idempotent)
{
    struct random *random = &world->random[STREAM_VISITORS];
    bool is_large = random_below(random, 50) == 0;
    requests->visitors[client].asked =
        check_outcomes_ask(&requests->check, world, client, path, timeout_ms, is_idempotent,
                           8 + (uint32_t)random_below(random, is_large ? 40000 : 100));
}

static void ask_at(struct requests *requests, struct world *world, uint32_t client, uint32_t path)
{
    struct random *random = &world->random[STREAM_VISITORS];
    uint32_t timeout_ms = draw_timeout_ms(random);
    ask_in(requests, world, client, path, timeout_ms, random_below(random, 4) == 0);
}

static void ask(void *state, struct world *world, uint32_t client)
{
    ask_at(state, world, client, draw_path(world));
    /* Short queues have no room for so many answers. */
    uint32_t asks = world->queue_messages > 0 ? 1 : world->asks_in_a_row;
    for (uint32_t more = 1; more < asks; more++)
        ask_at(state, world, client, draw_path(world));
}

/* One behind the other, to see them arrive so; half of the time all the same, as a pack. */
static void ask_often(void *state, struct world *world, uint32_t client)
{
    struct requests *requests = state;
    struct random *random = &world->random[STREAM_VISITORS];
    uint32_t path = draw_path(world), timeout_ms = draw_timeout_ms(random);
    uint64_t together = random_below(random, 2) == 0 ? 0 : 2 + random_below(random, PACKED_MAX);
    bool is_idempotent = random_below(random, 4) == 0;
    for (int i = 0; i < OFTEN && together == 0; i++)
        ask_at(requests, world, client, path);
    if (world->queue_messages > 0 && together > OFTEN)
        together = OFTEN; /* no answers to so many would have room */
    speech_gather(requests->clients, client);
    for (uint64_t i = 0; i < together; i++)
        ask_in(requests, world, client, world->mixes_paths ? draw_path(world) : path, timeout_ms,
               is_idempotent);
    speech_end(requests->clients, world);
}

static void cancel(void *state, struct world *world, uint32_t client)
{
    struct requests *requests = state;
    sim_clients_say(requests->clients, world, client, KIND_CANCEL,
                    sim_clients_correlation(MATTER_REQUEST, requests->visitors[client].asked), NULL,
                    NULL, (struct span){0});
}

/* ---- the concern -----------------------------------------------------------------------------*/

static void look(void *state, struct world *world)
{
    check_outcomes_look(&((struct requests *)state)->check, world);
}

static void probe(void *state, struct world *world)
{
    check_outcomes_probe(&((struct requests *)state)->check, world);
}

static void count(const void *state, struct tally *tally)
{
    static const enum tally_item items[] = {
        [ERROR_OK] = TALLY_OUTCOME_OK,
        [ERROR_REJECTED] = TALLY_OUTCOME_REJECTED,
        [ERROR_HANDLER_ERROR] = TALLY_OUTCOME_HANDLER_ERROR,
        [ERROR_NO_HANDLER] = TALLY_OUTCOME_NO_HANDLER,
        [ERROR_HANDLER_LOST] = TALLY_OUTCOME_HANDLER_LOST,
        [ERROR_TIMEOUT] = TALLY_OUTCOME_TIMEOUT,
        [ERROR_CANCELLED] = TALLY_OUTCOME_CANCELLED,
    };
    const struct check_outcomes *check = &((const struct requests *)state)->check;
    for (size_t i = 0; i < sizeof items / sizeof items[0]; i++)
        if (items[i] != 0)
            tally->items[items[i]] += check->outcomes[i];
    tally->items[TALLY_HANDED_FAR] += check->handed_far;
}

static const struct concern_act acts[] = {
    {"serves one more path", 2, 9, serve},
    {"serves one path less", 0, 7, stop_serving},
    {"asks a path", 2, 9, ask},
    {"asks a path several times", 0, 3, ask_often},
    {"cancels what it asked last", 0, 7, cancel},
    {"changes much at once", 1, 1, burst},
};

const struct concern workload_requests = {
    .subjects = SUBJECTS_MIXED,
    .acts = acts,
    .acts_count = sizeof acts / sizeof acts[0],
    .create = create,
    .destroy = destroy,
    .alarm = alarm,
    .look = look,
    .probe = probe,
    .count = count,
};
