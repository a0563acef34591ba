#include "tests/sim/checkers/check_renewals.h"

/* Where visitors move, workload_logins.c lets everybody in. So an observer can be the handler that
 * decides about logins. */

#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "proto/authentication.h"
#include "proto/request.h"

enum {
    LASTS_MS = 8000, /* with the grace, long enough for a client to come back after its node died */
    SETTLE_MS = 500,
    EARLY_MS = 2000, /* clocks drift by up to 6 % */
    LATE_MS = 2000,
};

struct check_renewals_of {
    bool has_end; /* its login has been given one */
    struct session_id session;
};

static bool renews(uint32_t client)
{
    return client % 2 == 1;
}

static void log_in(struct check_renewals *check, struct world *world, uint32_t client,
                   bool is_renewal)
{
    const struct reauthenticate said = {
        .principal = span_text("mover"), .credentials = span_text("x"), .is_renewal = is_renewal};
    sim_clients_say(check->clients, world, client, KIND_REAUTHENTICATE,
                    sim_clients_correlation(MATTER_RENEWAL, !is_renewal), &reauthenticate_schema,
                    &said, (struct span){0});
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_renewals *check = state;
    const struct decision decision = {.code = DECISION_ALLOW, .lasts_ms = check->lasts_ms};
    if (world->subject != SUBJECT_MOVERS)
        return;
    if (message->kind == KIND_AUTHENTICATE)
        sim_clients_say(check->clients, world, client, KIND_DECISION, message->correlation,
                        &decision_schema, &decision, (struct span){0});
    else if (message->kind == KIND_RENEW && renews(client))
        log_in(check, world, client, true);
    if (message->kind == KIND_DONE &&
        message->correlation == sim_clients_correlation(MATTER_RENEWAL, 1))
        check->by_client[client] = (struct check_renewals_of){
            .has_end = true, .session = check->clients->all[client].session};
}

void check_renewals_init(struct check_renewals *check, struct sim_clients *clients)
{
    *check = (struct check_renewals){.clients = clients,
                                     .by_client = calloc(clients->count, sizeof *check->by_client)};
    require(check->by_client != NULL);
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = check, .on_heard = on_heard});
}

void check_renewals_clear(struct check_renewals *check)
{
    free(check->by_client);
}

/* Has an observer decide about logins. Returns its node; UINT32_MAX: there is none. That node must
 * be able to take in the clients of the one that dies, and they never call the spare. */
static uint32_t keeper_find(struct check_renewals *check, struct world *world)
{
    const struct registration registration = {.kind = HANDLER_AUTHENTICATION,
                                              .path = span_text(WORLD_GATE)};
    uint32_t keeper = 0;
    while (keeper < check->clients->observers &&
           (!sim_clients_is_present(check->clients, world, keeper) ||
            check->clients->all[keeper].node == world->spare))
        keeper++;
    if (keeper == check->clients->observers)
        return UINT32_MAX;
    struct sim_client *record = &check->clients->all[keeper];
    record->asks_to_decide = true;
    sim_clients_say(check->clients, world, keeper, KIND_REGISTER,
                    sim_clients_correlation(MATTER_GATE, 1), &registration_schema, &registration,
                    (struct span){0});
    world_run_ms(world, 2 * SETTLE_MS);
    return record->decides ? record->node : UINT32_MAX;
}

static void judge(const struct check_renewals *check, struct world *world, bool is_over)
{
    const struct sim_clients *clients = check->clients;
    for (uint32_t client = clients->observers; client < clients->count; client++) {
        const struct check_renewals_of *of = &check->by_client[client];
        bool is_there = sim_clients_is_present(clients, world, client) &&
                        session_id_equal(clients->all[client].session, of->session);
        if (!of->has_end || world_has_failed(world))
            continue;
        if (is_over && !renews(client) && is_there)
            world_fail(world, "renewals", "the login of client %u is over, and its session is not",
                       client);
        else if (!is_there && (!is_over || renews(client)))
            world_fail(world, "renewals", "client %u has lost its session %s", client,
                       is_over ? "although it renewed its login" : "before its login was over");
    }
}

void check_renewals_probe(struct check_renewals *check, struct world *world)
{
    struct sim_clients *clients = check->clients;
    uint32_t home = keeper_find(check, world), node = 0;
    while (node < world->nodes_count &&
           (node == home || node == world->spare || !world_is_running(world, node) ||
            world->nodes[node].is_apart))
        node++;
    if (home == UINT32_MAX || node == world->nodes_count)
        return; /* nobody can decide, or there is nowhere to go */
    memset(check->by_client, 0, clients->count * sizeof *check->by_client);
    check->lasts_ms = LASTS_MS + 1;
    for (uint32_t client = clients->observers; client < clients->count; client++)
        if (sim_clients_is_present(clients, world, client))
            log_in(check, world, client, false);
    world_run_ms(world, SETTLE_MS);
    check->lasts_ms = 0;
    world_crash(world, node);
    world_run_ms(world, LASTS_MS + WORLD_GRACE_MS - SETTLE_MS - EARLY_MS);
    judge(check, world, false);
    world_run_ms(world, EARLY_MS + LATE_MS);
    judge(check, world, true);
}
