#include "tests/sim/workloads/concern.h"

/* With --shared, whose observers are otherwise idle, the only authentication handler loses its node
 * after each storm. The chain ends with `allow`, so a node that skips the handler's step admits
 * anyone. Observers claim a name while the node is down, and after its restart. Each must be denied
 * (I75), and with a retry delay (I76). */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/authentication.h"
#include "proto/request.h"

static const uint64_t MS = 1000000;

enum {
    STEP_MS = 500,
    ANSWER_MS = 5000,
    DOWN_MS_MAX = 12000,  /* the restart comes before or after the node is declared dead */
    RESUMABLE_MS = 50000, /* sessions.reconnect, less ANSWER_MS and the drift of clocks */
};

enum call { CALL_REGISTER = 1, CALL_LOGIN };

struct lost_work {
    struct sim_clients *clients;
    uint32_t waiting; /* calls without a reply */
};

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct lost_work *work = state;
    struct client_error error;
    if (sim_clients_matter(message->correlation) != MATTER_GATE ||
        (message->kind != KIND_DONE && message->kind != KIND_ERROR))
        return;
    const char *node = world->nodes[work->clients->all[client].node].name;
    work->waiting--;
    if ((uint32_t)message->correlation == CALL_REGISTER) {
        if (message->kind != KIND_DONE)
            world_fail(world, "logins", "%s refuses an authentication handler", node);
    } else if (message->kind == KIND_DONE) {
        world_fail(world, "logins", "%s skips the step of a lost handler", node);
    } else if (schema_decode(&client_error_schema, message->fields, &error) != ERROR_OK ||
               error.code != ERROR_ACCESS_DENIED || error.retry_after_ms == 0) {
        world_fail(world, "logins", "%s denies an undecided login without a retry delay", node);
    }
}

static void await_replies(const struct lost_work *work, struct world *world)
{
    for (uint32_t ms = 0; ms < ANSWER_MS && work->waiting > 0; ms += 10)
        world_run_ms(world, 10);
    if (work->waiting > 0 && !world_has_failed(world))
        world_fail(world, "logins", "%u calls get no reply in quiet", work->waiting);
}

static bool is_present(const struct lost_work *work, const struct world *world, uint32_t node)
{
    return node != world->spare && sim_clients_is_present(work->clients, world, node);
}

static void claim_names(struct lost_work *work, struct world *world)
{
    const struct reauthenticate claim = {.principal = span_text("suspended")};
    for (uint32_t node = 0; node < work->clients->observers; node++) {
        if (!is_present(work, world, node))
            continue;
        work->waiting++;
        sim_clients_say(work->clients, world, node, KIND_REAUTHENTICATE,
                        sim_clients_correlation(MATTER_GATE, CALL_LOGIN), &reauthenticate_schema,
                        &claim, (struct span){0});
    }
    await_replies(work, world);
}

static void probe(void *state, struct world *world)
{
    struct lost_work *work = state;
    struct random *random = &world->random[STREAM_LOGINS];
    const struct registration gate = {.kind = HANDLER_AUTHENTICATION,
                                      .path = span_text(WORLD_GATE)};
    uint32_t host = (uint32_t)random_below(random, world->nodes_count), present = 0;
    for (uint32_t node = 0; node < work->clients->observers; node++)
        present += is_present(work, world, node);
    if (present < 2 || !is_present(work, world, host))
        return;
    work->waiting++;
    sim_clients_say(work->clients, world, host, KIND_REGISTER,
                    sim_clients_correlation(MATTER_GATE, CALL_REGISTER), &registration_schema,
                    &gate, (struct span){0});
    await_replies(work, world);
    world_crash(world, host);
    uint64_t lost_ns = world->now_ns, down_ns = random_below(random, DOWN_MS_MAX) * MS;
    while (world->now_ns - lost_ns < down_ns && !world_has_failed(world)) {
        world_run_ms(world, STEP_MS);
        claim_names(work, world);
    }
    world_start(world, host);
    if (!world_run_until(world, world_agrees, 60000) && !world_has_failed(world))
        world_fail(world, "logins", "%s does not rejoin", world->nodes[host].name);
    world_run_ms(world, 2 * STEP_MS); /* for its observer */
    if (world->now_ns - lost_ns < RESUMABLE_MS * MS && !world_has_failed(world))
        claim_names(work, world);
}

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct lost_work *work = calloc(1, sizeof *work);
    (void)faults;
    require(work != NULL);
    work->clients = clients;
    if (world->subject != SUBJECT_SHARED)
        return work;
    world->auth_chain = "anonymous,handler:" WORLD_GATE ",allow";
    world->auth_silence_abstains = false;
    world->auth_step_ms = STEP_MS;
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = work, .on_heard = on_heard});
    return work;
}

const struct concern workload_lost_handler = {
    .subjects = SUBJECT_BIT(SUBJECT_SHARED),
    .create = create,
    .destroy = free,
    .probe = probe,
};
