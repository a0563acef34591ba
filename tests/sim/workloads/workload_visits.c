#include "tests/sim/workloads/concern.h"

/* Coming and going: a client that is away connects to a node, gives up if it waits too long, and
 * pings if it was silent for long. Visitors leave, or disappear without a GOODBYE. An observer
 * returns to its own node.
 * Some visitors' sessions wait for them when the line breaks. Lines break at random, and more
 * often while a message is under way, which is then lost. A client in state APART returns in
 * time or late, tries another node by mistake, or never returns. These sessions wait for a short
 * time, so that in quiet they soon end. Patient clients have sessions that wait for long, and
 * return in the end. */

#include <stdlib.h>

#include "mesh/base/require.h"

static const uint64_t MS = 1000000;

enum {
    CALL_MS = 4000,  /* a HELLO that is not answered is given up */
    IDLE_MS = 20000, /* a client that is silent for so long pings */
    TEAMS = 4,
    FRAGILE_PERCENT = 60,      /* of the seeds have lines that break */
    BREAKS_PERMILLE_MOST = 30, /* of what is said and heard */
    RECONNECT_LEAST_MS = 200,
    RECONNECT_SPREAD_MS = 2800,
    RECONNECT_LONG_MS = 60000,
    PATIENT_PERCENT = 30, /* of those whose sessions wait */
    ELSEWHERE_PERCENT = 10,
    GIVE_UP_PERCENT = 5,
    APART_MS = 8000, /* then every client gives up */
};

struct visits {
    struct sim_clients *clients;
    bool is_fragile;
    uint32_t waiting_percent; /* of the visitors ask their nodes to wait for them */
    uint32_t breaks_permille; /* of what is said and heard by them */
};

static void on_said(void *state, struct world *world, uint32_t client);
static void on_coming(void *state, struct world *world, uint32_t client);

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct random *random = &world->random[STREAM_VISITS];
    struct visits *visits = calloc(1, sizeof *visits);
    require(visits != NULL);
    (void)faults;
    *visits = (struct visits){
        .clients = clients,
        .is_fragile = random_below(random, 100) < FRAGILE_PERCENT,
        .waiting_percent = (uint32_t)random_below(random, 101),
        .breaks_permille = (uint32_t)random_below(random, BREAKS_PERMILLE_MOST + 1),
    };
    sim_clients_watch(clients, (struct sim_clients_watcher){
                                   .state = visits, .on_said = on_said, .on_coming = on_coming});
    return visits;
}

static void destroy(void *state)
{
    free(state);
}

/* ---- lines that break ------------------------------------------------------------------------*/

static bool is_fragile(const struct visits *visits, uint32_t client)
{
    const struct sim_client *record = &visits->clients->all[client];
    return visits->is_fragile && !visits->clients->is_quiet && !visits->clients->are_movers &&
           record->state == CLIENT_OPEN && record->reconnect_ms > 0;
}

static void break_perhaps(struct visits *visits, struct world *world, uint32_t client,
                          enum line_break how)
{
    struct random *random = &world->random[STREAM_VISITS];
    if (is_fragile(visits, client) && random_below(random, 1000) < visits->breaks_permille)
        sim_clients_break(visits->clients, world, client, how);
}

/* What was said is lost if the line is reset; otherwise it arrives, the answer does not. */
static void on_said(void *state, struct world *world, uint32_t client)
{
    enum line_break how = (enum line_break)random_below(&world->random[STREAM_VISITS], LINE_BREAKS);
    break_perhaps(state, world, client, how);
}

static void on_coming(void *state, struct world *world, uint32_t client)
{
    break_perhaps(state, world, client, LINE_CLOSED);
}

static void lose_line(void *state, struct world *world, uint32_t client)
{
    struct visits *visits = state;
    if (is_fragile(visits, client))
        sim_clients_break(
            visits->clients, world, client,
            (enum line_break)random_below(&world->random[STREAM_VISITS], LINE_BREAKS));
}

/* ---- coming ----------------------------------------------------------------------------------*/

static void call(struct visits *visits, struct world *world, uint32_t client)
{
    struct sim_clients *clients = visits->clients;
    struct random *random = &world->random[STREAM_VISITORS];
    struct random *own = &world->random[STREAM_VISITS];
    bool is_observer = client < clients->observers;
    if (clients->is_quiet && !is_observer)
        return;
    uint32_t node = is_observer ? client : (uint32_t)random_below(random, world->nodes_count);
    bool has_team = !is_observer && client < clients->readers;
    uint32_t team = has_team ? (uint32_t)random_below(random, TEAMS) : 0;
    bool waits = !is_observer && random_below(own, 100) < visits->waiting_percent;
    uint32_t reconnect_ms =
        waits ? RECONNECT_LEAST_MS + (uint32_t)random_below(own, RECONNECT_SPREAD_MS) : 0;
    if (waits && random_below(own, 100) < PATIENT_PERCENT)
        reconnect_ms = RECONNECT_LONG_MS;
    if (world_is_running(world, node))
        sim_clients_call(clients, world, client, node, team, reconnect_ms);
}

static bool is_patient(const struct sim_client *record)
{
    return record->reconnect_ms == RECONNECT_LONG_MS;
}

/* In quiet at once, if its session can still be. */
static void come_back(struct visits *visits, struct world *world, uint32_t client)
{
    struct sim_clients *clients = visits->clients;
    struct random *random = &world->random[STREAM_VISITS];
    const struct sim_client *record = &clients->all[client];
    const struct world_node *home = &world->nodes[record->node];
    bool is_there = world_is_running(world, record->node) && home->life == record->life;
    uint64_t draw = clients->is_quiet ? 100 : random_below(random, 100);
    uint32_t elsewhere = (uint32_t)random_below(random, world->nodes_count);
    bool is_tired = draw < GIVE_UP_PERCENT || world->now_ns - record->apart_ns > APART_MS * MS;
    if (!is_there && (clients->is_quiet || is_tired))
        sim_clients_vanish(clients, world, client);
    else if (is_tired && !is_patient(record))
        sim_clients_vanish(clients, world, client);
    else if (draw < GIVE_UP_PERCENT + ELSEWHERE_PERCENT && elsewhere != record->node)
        sim_clients_resume(clients, world, client, elsewhere);
    else
        sim_clients_resume(clients, world, client, record->node);
}

static void alarm(void *state, struct world *world, uint32_t client)
{
    struct visits *visits = state;
    struct sim_clients *clients = visits->clients;
    const struct sim_client *record = &clients->all[client];
    bool is_long = world->now_ns - record->since_ns > CALL_MS * MS;
    if (clients->are_movers && client >= clients->observers)
        return; /* they have a concern of their own */
    switch (record->state) {
    case CLIENT_AWAY:
        call(visits, world, client);
        break;
    case CLIENT_CALLING:
    case CLIENT_LEAVING:
        if (is_long && (record->state == CLIENT_LEAVING || !is_patient(record)))
            sim_clients_vanish(clients, world, client);
        break;
    case CLIENT_OPEN:
        if (world->now_ns - record->said_ns > IDLE_MS * MS)
            sim_clients_say(clients, world, client, KIND_PING, 0, NULL, NULL, (struct span){0});
        break;
    case CLIENT_APART:
        come_back(visits, world, client);
        break;
    case CLIENT_RESUMING:
        if (is_long)
            sim_clients_break(clients, world, client, LINE_CLOSED);
        break;
    }
}

/* ---- going -----------------------------------------------------------------------------------*/

static void leave(void *state, struct world *world, uint32_t client)
{
    sim_clients_leave(((struct visits *)state)->clients, world, client);
}

static void vanish(void *state, struct world *world, uint32_t client)
{
    struct sim_clients *clients = ((struct visits *)state)->clients;
    if (!is_patient(&clients->all[client]))
        sim_clients_vanish(clients, world, client);
}

static void count(const void *state, struct tally *tally)
{
    const struct visits *visits = state;
    tally->items[TALLY_SAID_AGAIN] += visits->clients->said_again;
    tally->items[TALLY_PACK_ASKED] += visits->clients->requests_heard;
    tally->items[TALLY_PACK_ANSWERED] += visits->clients->responses_heard;
}

static const struct concern_act acts[] = {
    {"says goodbye", 0, 7, leave},
    {"is gone without a word", 0, 7, vanish},
    {"loses its line", 0, 7, lose_line},
};

const struct concern workload_visits = {
    .subjects = UINT32_MAX,
    .acts = acts,
    .acts_count = sizeof acts / sizeof acts[0],
    .create = create,
    .destroy = destroy,
    .alarm = alarm,
    .count = count,
};
