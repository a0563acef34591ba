#include "tests/sim/workloads/concern.h"

/* Authentication by handlers: in some seeds visitors may claim a name, and other visitors decide
 * about them. These allow, deny, abstain, answer twice, answer too late, or stay silent. A
 * visitor without a name needs no decision, so the rest of the workload goes on. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/request.h"
#include "tests/sim/checkers/check_logins.h"

enum {
    ON_PERCENT = 50,    /* of the seeds */
    NAMED_PERCENT = 70, /* of the calls */
    OWED_MAX = 4,
};

struct owing {
    uint32_t visit, count;
    uint64_t correlations[OWED_MAX];
};

struct logins {
    struct sim_clients *clients;
    struct check_logins check;
    struct owing *all;
    bool is_on;
    uint32_t registrations;
};

static void on_hello(void *state, struct world *world, uint32_t client, struct client_hello *hello);
static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message);

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct random *random = &world->random[STREAM_LOGINS];
    struct logins *logins = calloc(1, sizeof *logins);
    require(logins != NULL);
    logins->clients = clients;
    logins->all = calloc(clients->count, sizeof *logins->all);
    require(logins->all != NULL);
    logins->is_on = random_below(random, 100) < ON_PERCENT && world->subject != SUBJECT_ROOMS &&
                    world->subject != SUBJECT_MOVERS && world->subject != SUBJECT_LIMITS &&
                    world->subject != SUBJECT_GRANTS;
    struct login_rules rules = {.ends_open = random_below(random, 2) == 0,
                                .silence_abstains = random_below(random, 3) == 0};
    if (logins->is_on) {
        world->auth_chain = rules.ends_open ? "anonymous,handler:" WORLD_GATE ",allow"
                                            : "anonymous,handler:" WORLD_GATE;
        world->auth_silence_abstains = rules.silence_abstains;
        world->auth_step_ms = CHECK_LOGINS_STEP_MS;
    }
    check_logins_init(&logins->check, world, faults, clients, rules);
    sim_clients_watch(clients, (struct sim_clients_watcher){
                                   .state = logins, .on_hello = on_hello, .on_heard = on_heard});
    return logins;
}

static void destroy(void *state)
{
    struct logins *logins = state;
    check_logins_clear(&logins->check);
    free(logins->all);
    free(logins);
}

/* A client with a name offers no properties: the handler would have to pass them on. */
static void on_hello(void *state, struct world *world, uint32_t client, struct client_hello *hello)
{
    struct logins *logins = state;
    if (!logins->is_on || client < logins->clients->observers ||
        client >= logins->clients->readers ||
        random_below(&world->random[STREAM_LOGINS], 100) >= NAMED_PERCENT)
        return;
    logins->clients->all[client].team = 0;
    hello->principal = span_text("somebody");
    hello->credentials = check_logins_claim(&logins->check, client, true);
}

/* ---- deciding --------------------------------------------------------------------------------*/

static enum decision_code draw_decision(struct random *random)
{
    uint64_t draw = random_below(random, 10);
    return draw < 6 ? DECISION_ALLOW : draw < 8 ? DECISION_DENY : DECISION_ABSTAIN;
}

static void owe(struct logins *logins, uint32_t client, uint64_t correlation)
{
    struct owing *owing = &logins->all[client];
    uint32_t visit = logins->clients->all[client].visit;
    if (owing->visit != visit)
        *owing = (struct owing){.visit = visit};
    if (owing->count < OWED_MAX)
        owing->correlations[owing->count++] = correlation;
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct logins *logins = state;
    struct random *random = &world->random[STREAM_LOGINS];
    bool is_quiet = logins->clients->is_quiet;
    if (message->kind == KIND_DONE && sim_clients_matter(message->correlation) == MATTER_GATE)
        logins->clients->all[client].decides = true;
    if (message->kind != KIND_AUTHENTICATE || !logins->is_on)
        return;
    uint64_t draw = random_below(random, 10);
    enum decision_code code = is_quiet ? DECISION_ALLOW : draw_decision(random);
    if (is_quiet || draw < 7)
        check_logins_decide(&logins->check, world, client, message->correlation, code);
    else if (draw < 9)
        owe(logins, client, message->correlation);
    if (!is_quiet && draw == 0) /* the second answer belongs to no question */
        check_logins_decide(&logins->check, world, client, message->correlation,
                            code == DECISION_ALLOW ? DECISION_DENY : DECISION_ALLOW);
}

static void alarm(void *state, struct world *world, uint32_t client)
{
    struct logins *logins = state;
    struct owing *owing = &logins->all[client];
    uint32_t count = owing->count;
    owing->count = 0;
    for (uint32_t i = 0; i < count && owing->visit == logins->clients->all[client].visit; i++)
        check_logins_decide(&logins->check, world, client, owing->correlations[i],
                            draw_decision(&world->random[STREAM_LOGINS]));
}

/* ---- acting ----------------------------------------------------------------------------------*/

static void decide_from_now(void *state, struct world *world, uint32_t client)
{
    struct logins *logins = state;
    struct registration registration = {.kind = HANDLER_AUTHENTICATION,
                                        .path = span_text(WORLD_GATE)};
    if (!logins->is_on || logins->clients->all[client].asks_to_decide)
        return;
    logins->clients->all[client].asks_to_decide = true;
    logins->check.had_decider = true;
    sim_clients_say(logins->clients, world, client, KIND_REGISTER,
                    sim_clients_correlation(MATTER_GATE, ++logins->registrations),
                    &registration_schema, &registration, (struct span){0});
}

static void reauthenticate(void *state, struct world *world, uint32_t client)
{
    struct logins *logins = state;
    if (logins->is_on)
        check_logins_reauthenticate(&logins->check, world, client);
}

static void look(void *state, struct world *world)
{
    check_logins_look(&((struct logins *)state)->check, world);
}

static void probe(void *state, struct world *world)
{
    struct logins *logins = state;
    if (logins->is_on)
        check_logins_probe(&logins->check, world);
}

static void count(const void *state, struct tally *tally)
{
    const struct check_logins *check = &((const struct logins *)state)->check;
    tally->items[TALLY_LOGIN_ALLOWED] += check->allowed;
    tally->items[TALLY_LOGIN_DENIED] += check->denied;
    tally->items[TALLY_LOGIN_SILENT] += check->silent;
    tally->items[TALLY_LOGIN_TWICE] += check->twice;
}

static const struct concern_act acts[] = {
    {"decides who may enter", 3, 9, decide_from_now},
    {"says anew who it is", 0, 3, reauthenticate},
};

const struct concern workload_logins = {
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
