#include "tests/sim/workloads/workload.h"

/* Each client has one alarm. When it rings each concern hears of it; then a visitor with a session
 * does one thing, drawn by the weights of this seed. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/workloads/streams/sim_streamers.h"
#include "tests/sim/workloads/workers/sim_workers.h"

enum {
    VISITORS_MAX = 10,
    EMPTY_PERCENT = 20, /* of the seeds have no visitors */
    OBSERVER_MS = 400,
    READING_PERCENT = 40, /* of the seeds have readers of topics */
    FILLING_PERCENT = 15, /* have little memory for topics, and fill it */
    READERS_MAX = 4,
    ACTS_MAX = 64,
};

/* In the order in which they hear of an alarm, and are probed. */
static const struct concern *const concerns[] = {
    &workload_visits,    &workload_requests, &workload_commands,     &workload_listeners,
    &workload_direct,    &workload_logins,   &workload_missing,      &workload_topics,
    &workload_takeovers, &workload_shared,   &workload_messages,     &workload_rooms,
    &workload_texts,     &workload_limits,   &workload_retries,      &workload_grants,
    &workload_expiry,    &workload_devices,  &workload_lost_handler, &workload_bursts,
    &workload_tenants,   &workload_traces,   &workload_workers,      &workload_streams};
enum { CONCERNS = sizeof concerns / sizeof concerns[0] };

/* In these, visitors come back at any node. */
#define SUBJECTS_OF_MOVERS                                                                         \
    (SUBJECT_BIT(SUBJECT_MOVERS) | SUBJECT_BIT(SUBJECT_MESSAGES) | SUBJECT_BIT(SUBJECT_TEXTS) |    \
     SUBJECT_BIT(SUBJECT_ROOMS) | SUBJECT_BIT(SUBJECT_LIMITS) | SUBJECT_BIT(SUBJECT_GRANTS) |      \
     SUBJECT_BIT(SUBJECT_WORKERS) | SUBJECT_BIT(SUBJECT_STREAMS))

struct workload {
    struct sim_clients *clients;
    void *states[CONCERNS];
    uint32_t weights[ACTS_MAX], weights_sum; /* of all acts of all concerns, one after the other */
    uint32_t pause_ms;                       /* between two acts, on average */
};

static void on_due(void *state, struct world *world, uint32_t client);

static bool is_on(const struct world *world, size_t concern)
{
    return (concerns[concern]->subjects & SUBJECT_BIT(world->subject)) != 0;
}

static void draw_ways(struct workload *workload, struct random *random)
{
    uint32_t acts = 0;
    for (size_t i = 0; i < CONCERNS; i++) {
        require(acts + concerns[i]->acts_count <= ACTS_MAX);
        for (size_t j = 0; j < concerns[i]->acts_count; j++, acts++) {
            const struct concern_act *act = &concerns[i]->acts[j];
            uint64_t span = (uint64_t)act->weight_most - act->weight_least + 1;
            workload->weights[acts] = act->weight_least + (uint32_t)random_below(random, span);
            workload->weights_sum += workload->weights[acts];
        }
    }
    workload->pause_ms = 100u << random_below(random, 5);
}

struct workload *workload_new(struct world *world, const struct faults *faults)
{
    struct random *random = &world->random[STREAM_VISITORS];
    struct workload *workload = calloc(1, sizeof *workload);
    require(workload != NULL);
    bool is_empty = random_below(random, 100) < EMPTY_PERCENT;
    uint32_t visitors = 1 + (uint32_t)random_below(random, VISITORS_MAX);
    draw_ways(workload, random);
    struct random *reading = &world->random[STREAM_TOPICS];
    bool renews_topic = world->subject == SUBJECT_RENEW_TOPIC;
    if (world->topic_memory == 0 && !renews_topic && random_below(reading, 100) < FILLING_PERCENT)
        world->topic_memory = (32 + random_below(reading, 96)) * 1024;
    bool has_readers =
        random_below(reading, 100) < READING_PERCENT || world->topic_memory != 0 || renews_topic;
    uint32_t readers = 1 + (uint32_t)random_below(reading, READERS_MAX);
    if ((SUBJECT_BIT(world->subject) & SUBJECTS_MIXED) == 0) {
        is_empty = world->subject == SUBJECT_SHARED || world->subject == SUBJECT_RETRIES ||
                   world->subject == SUBJECT_EXPIRY || world->subject == SUBJECT_BURSTS ||
                   world->subject == SUBJECT_TENANTS || world->subject == SUBJECT_TRACES ||
                   world_has_devices(world);
        has_readers = world->subject == SUBJECT_DISKS;
        world->topic_memory = 0;
    }
    if (world->subject == SUBJECT_WORKERS)
        visitors = WORKERS_VISITORS;
    if (world->subject == SUBJECT_STREAMS)
        visitors = STREAMS_VISITORS;
    workload->clients = sim_clients_new(world, is_empty ? 0 : visitors, has_readers ? readers : 0);
    workload->clients->are_movers = (SUBJECT_BIT(world->subject) & SUBJECTS_OF_MOVERS) != 0;
    for (size_t i = 0; i < CONCERNS; i++)
        workload->states[i] = concerns[i]->create(world, faults, workload->clients);
    sim_clients_watch(workload->clients,
                      (struct sim_clients_watcher){.state = workload, .on_due = on_due});
    for (uint32_t client = 0; client < workload->clients->count; client++)
        clients_wake_in(world, client, 1 + random_below(random, OBSERVER_MS));
    return workload;
}

void workload_destroy(struct workload **workload)
{
    if (*workload != NULL) {
        for (size_t i = 0; i < CONCERNS; i++)
            concerns[i]->destroy((*workload)->states[i]);
        sim_clients_destroy(&(*workload)->clients);
    }
    free(*workload);
    *workload = NULL;
}

struct sim_clients *workload_clients(struct workload *workload)
{
    return workload->clients;
}

void workload_set_quiet(struct workload *workload, struct world *world, bool is_quiet)
{
    struct random *random = &world->random[STREAM_VISITORS];
    workload->clients->is_quiet = is_quiet;
    for (uint32_t client = 0; client < workload->clients->count; client++)
        clients_wake_in(world, client, 1 + random_below(random, OBSERVER_MS));
}

/* ---- acting ----------------------------------------------------------------------------------*/

static void act(struct workload *workload, struct world *world, uint32_t client)
{
    uint64_t draw = random_below(&world->random[STREAM_VISITORS], workload->weights_sum);
    const uint32_t *weight = workload->weights;
    for (size_t i = 0; i < CONCERNS; i++) {
        for (size_t j = 0; j < concerns[i]->acts_count; j++, weight++) {
            if (draw < *weight) {
                concerns[i]->acts[j].act(workload->states[i], world, client);
                return;
            }
            draw -= *weight;
        }
    }
}

static void on_due(void *state, struct world *world, uint32_t client)
{
    struct workload *workload = state;
    const struct sim_clients *clients = workload->clients;
    bool is_visitor = client >= clients->observers && client < clients->readers;
    bool is_free = is_visitor && !clients->is_quiet && !clients->are_movers;
    bool was_open = clients->all[client].state == CLIENT_OPEN;
    for (size_t i = 0; i < CONCERNS; i++)
        if (concerns[i]->alarm != NULL && is_on(world, i))
            concerns[i]->alarm(workload->states[i], world, client);
    if (is_free && was_open && clients->all[client].state == CLIENT_OPEN)
        act(workload, world, client);
    uint64_t pause_ms = OBSERVER_MS;
    if (is_free)
        pause_ms = 1 + random_below(&world->random[STREAM_VISITORS], 2 * workload->pause_ms);
    clients_wake_in(world, client, pause_ms);
}

/* ---- all concerns ----------------------------------------------------------------------------*/

void workload_look(struct workload *workload, struct world *world)
{
    for (size_t i = 0; i < CONCERNS; i++)
        if (concerns[i]->look != NULL && is_on(world, i))
            concerns[i]->look(workload->states[i], world);
}

void workload_probe(struct workload *workload, struct world *world)
{
    for (size_t i = 0; i < CONCERNS && !world_has_failed(world); i++)
        if (concerns[i]->probe != NULL && is_on(world, i))
            concerns[i]->probe(workload->states[i], world);
}

bool workload_explains_end(const struct workload *workload, uint32_t client,
                           enum close_reason reason)
{
    for (size_t i = 0; i < CONCERNS; i++)
        if (concerns[i]->explains_end != NULL &&
            concerns[i]->explains_end(workload->states[i], client, reason))
            return true;
    return false;
}

void workload_count(const struct workload *workload, struct tally *tally)
{
    for (size_t i = 0; i < CONCERNS; i++)
        if (concerns[i]->count != NULL)
            concerns[i]->count(workload->states[i], tally);
}
