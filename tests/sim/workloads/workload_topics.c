#include "tests/sim/workloads/concern.h"

/* Topics: in some seeds there are readers. They subscribe, come and go like the others, and are
 * slow: they take nothing for a while, or a few messages at a time. Observers, one at each node,
 * set and remove topics, some in bursts, and turn readers' conflation on and off. Readers set
 * topics too, over lines that break. In some of these seeds queues are so short that they become
 * full.
 * If the nodes' memory for topics is short, there are more topics, with long values. Several
 * observers set many of them at once, so several sequencers reach the limit at the same moment.
 * For all seeds: weftsim --topic-memory 48 --runs 100 --minutes 0.5
 * With --renew-topic there is one topic. Observers create and remove it in turn, so its
 * sequencer begins many terms. They stop when a SET waits for a second. If it ends unknown, they
 * set the topic once more when all have ended, until that is confirmed. Unseen or late changes
 * of a lost sequencer must not replace that: weftsim --renew-topic --faults F5,F17 --runs 100
 * --minutes 1
 * With three nodes, each quiet phase of --renew-topic also stages such a late change. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/check_disk.h"
#include "tests/sim/checkers/check_topics.h"

static const uint64_t MS = 1000000;

enum {
    SHORT_PERCENT = 60,    /* of the seeds with readers have short queues */
    SHORT_MESSAGES = 40,   /* in one */
    SHORT_GRANT = 10,      /* readers with a short grant renew it often */
    PUBLISH_PERCENT = 16,  /* of an observer's alarms */
    BURST_PERCENT = 6,     /* of what it does then */
    PRESSURE_PERCENT = 70, /* the same, where queues are short and a reader takes nothing */
    BURST_LEAST = 8,
    BURST_SPREAD = 16,
    FILL_PERCENT = 60, /* of an observer's alarms, where memory is short; all are bursts */
    OPEN_MOST = 8,
    RENEW_WAITS_MS = 1000,
    TRICKLE_MOST = 8,
    TAKE_ALL = UINT16_MAX,
    PROBE_MS = 15000, /* a SET without an answer is given up after 10 s */
    ROUND_MS = 60,
    AGAIN_MS = 200,
    SUSPENDED_MS = 8000, /* a SET has ended unknown by then, and another one has followed */
};

struct topics_work {
    struct sim_clients *clients;
    struct check_sets sets;
    struct check_topics check;
    bool is_on, is_short;
    uint32_t probe;   /* the number of its SET */
    uint32_t renewed; /* the topic that is created and removed in turn */
    uint32_t again;   /* the SET behind those that ended unknown; 0: none */
    uint64_t unknown; /* SETs that had ended so when the last quiet ended */
    uint64_t stalls;
};

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct topics_work *work = calloc(1, sizeof *work);
    require(work != NULL);
    work->clients = clients;
    work->is_on = clients->readers < clients->count;
    work->is_short =
        work->is_on && random_below(&world->random[STREAM_TOPICS], 100) < SHORT_PERCENT;
    work->renewed = (uint32_t)random_below(&world->random[STREAM_RENEW], CHECK_SETS_FEW);
    if (work->is_short) {
        world->queue_messages = SHORT_MESSAGES;
        clients->grant_every = SHORT_GRANT;
    }
    check_sets_init(&work->sets, world, faults, clients);
    check_topics_init(&work->check, world, &work->sets);
    return work;
}

static void destroy(void *state)
{
    struct topics_work *work = state;
    check_topics_clear(&work->check);
    check_sets_clear(&work->sets);
    free(work);
}

/* ---- publishing ------------------------------------------------------------------------------*/

static enum set_way draw_way(struct random *random)
{
    uint64_t draw = random_below(random, 100);
    return draw < 80   ? SET_PLAINLY
           : draw < 86 ? SET_FOR_THE_SESSION
           : draw < 93 ? SET_CONDITIONALLY
                       : SET_REMOVES;
}

static void set_one(struct topics_work *work, struct world *world, uint32_t client)
{
    struct random *random = &world->random[STREAM_TOPICS];
    bool fills = world->topic_memory != 0;
    uint32_t path = (uint32_t)random_below(random, fills ? CHECK_SETS_PATHS : CHECK_SETS_FEW);
    enum set_way way = draw_way(random);
    uint32_t padding = fills ? (uint32_t)random_below(random, CHECK_SETS_PADDING_MAX) : 0;
    check_sets_ask(&work->sets, world, client, path, way, padding);
}

/* Returns whether updates should fill a queue while a reader is slow. */
static bool is_pressing(const struct topics_work *work)
{
    const struct sim_clients *clients = work->clients;
    for (uint32_t client = clients->readers; work->is_short && client < clients->count; client++)
        if (clients->all[client].state == CLIENT_OPEN && clients->all[client].credit == 0)
            return true;
    return false;
}

/* Stops when a SET waits for long: its sequencer may be lost, and has the last term so far. */
static void renew(struct topics_work *work, struct world *world, uint32_t client)
{
    const struct set *again = work->again == 0 ? NULL : &work->sets.sets[work->again - 1];
    uint64_t waits_ns = check_sets_wait_ns(&work->sets, world);
    if (work->sets.unknown > work->unknown) {
        if (waits_ns == 0 && (again == NULL || (again->is_told && again->code != ERROR_OK)))
            work->again = check_sets_ask(&work->sets, world, client, work->renewed, SET_PLAINLY, 0);
    } else if (waits_ns < RENEW_WAITS_MS * MS) {
        bool removes = random_below(&world->random[STREAM_RENEW], 2) == 0;
        check_sets_ask(&work->sets, world, client, work->renewed,
                       removes ? SET_REMOVES : SET_PLAINLY, 0);
    }
}

/* Answers may come all at once, when a node has collected what others had: there must be room. */
static void publish(struct topics_work *work, struct world *world, uint32_t client)
{
    struct random *random = &world->random[STREAM_TOPICS];
    uint32_t open = check_sets_open(&work->sets, client);
    bool is_burst =
        random_below(random, 100) < (is_pressing(work) ? PRESSURE_PERCENT : BURST_PERCENT) ||
        world->topic_memory != 0;
    if (!is_burst && open < OPEN_MOST)
        set_one(work, world, client);
    if (!is_burst || open > 0)
        return;
    uint64_t sets = BURST_LEAST + random_below(random, BURST_SPREAD);
    for (uint64_t i = 0; i < sets; i++)
        set_one(work, world, client);
}

/* ---- reading ---------------------------------------------------------------------------------*/

static void take(struct topics_work *work, struct world *world, uint32_t client, uint32_t messages)
{
    work->stalls += messages == 0;
    sim_clients_take(work->clients, world, client, messages);
}

/* Lets an observer turn the reader's conflation on or off: it gets the result whatever the
 * reader does. */
static void turn_switch(struct topics_work *work, struct world *world, uint32_t reader)
{
    struct random *random = &world->random[STREAM_TOPICS];
    uint32_t client = (uint32_t)random_below(random, work->clients->observers);
    bool is_on = random_below(random, 8) < 3;
    if (work->clients->all[client].state == CLIENT_OPEN)
        check_topics_switch(&work->check, world, client, reader, is_on);
}

static void read_on(struct topics_work *work, struct world *world, uint32_t client)
{
    struct random *random = &world->random[STREAM_TOPICS];
    uint32_t selector = (uint32_t)random_below(random, CHECK_TOPICS_SELECTORS);
    uint64_t draw = random_below(random, 100);
    bool is_slow = work->clients->all[client].credit < work->clients->grant_every;
    if (draw < 15 || work->check.readers[client].stands == 0)
        check_topics_select(&work->check, world, client, selector);
    else if (draw < 25 && world->subject != SUBJECT_RENEW_TOPIC)
        set_one(work, world, client);
    else if (draw < 32)
        turn_switch(work, world, client);
    else if (draw < 36)
        take(work, world, client, is_slow ? TAKE_ALL : 0);
    else if (draw < 40 && is_slow)
        take(work, world, client, (uint32_t)random_below(random, TRICKLE_MOST));
    else if (draw < 44 && !is_slow)
        take(work, world, client, 0);
    else if (draw < 45)
        sim_clients_leave(work->clients, world, client);
}

static void alarm(void *state, struct world *world, uint32_t client)
{
    struct topics_work *work = state;
    struct sim_clients *clients = work->clients;
    if (!work->is_on || clients->all[client].state != CLIENT_OPEN)
        return;
    bool is_reader = client >= clients->readers;
    if (clients->is_quiet) {
        if (is_reader && clients->all[client].credit < clients->grant_every)
            take(work, world, client, TAKE_ALL);
    } else if (is_reader) {
        read_on(work, world, client);
    } else if (client < clients->observers && world->subject == SUBJECT_RENEW_TOPIC) {
        renew(work, world, client);
    } else if (client < clients->observers &&
               random_below(&world->random[STREAM_TOPICS], 100) <
                   (world->topic_memory == 0 ? PUBLISH_PERCENT : FILL_PERCENT)) {
        publish(work, world, client);
    }
}

/* ---- in quiet --------------------------------------------------------------------------------*/

/* Lets an observer set a topic, again if no node has accepted it. */
static void probe_set(struct topics_work *work, struct world *world)
{
    struct random *random = &world->random[STREAM_TOPICS];
    const struct set *set = work->probe == 0 ? NULL : &work->sets.sets[work->probe - 1];
    uint32_t client = (uint32_t)random_below(random, work->clients->observers);
    uint32_t path = (uint32_t)random_below(random, CHECK_SETS_FEW);
    bool is_over = set != NULL && set->is_told && set->code != ERROR_OK;
    if ((set == NULL || is_over) && sim_clients_is_present(work->clients, world, client))
        work->probe = check_sets_ask(&work->sets, world, client, path, SET_PLAINLY, 0);
}

static const char *difference(struct topics_work *work, struct world *world)
{
    const struct sim_clients *clients = work->clients;
    const char *found = check_sets_difference(&work->sets, world);
    if (found != NULL)
        return found;
    if (work->probe == 0 || work->sets.sets[work->probe - 1].code != ERROR_OK)
        return "no topic can be set";
    for (uint32_t client = clients->readers; client < clients->count; client++)
        if (sim_clients_is_present(clients, world, client) &&
            !check_topics_is_current(&work->check, client))
            return "a reader has not heard the last value of a topic";
    return NULL;
}

/* Suspends the topic's sequencer with its clock, while a SET for it waits in a cut. That SET
 * arrives after a later one was acknowledged, and seems to be in time, so only its era can stop
 * it. */
static void delay_set(struct topics_work *work, struct world *world)
{
    struct random *random = &world->random[STREAM_RENEW];
    uint32_t client = (uint32_t)random_below(random, world->nodes_count), sequencer = client;
    if (!sim_clients_is_present(work->clients, world, client))
        return;
    uint32_t first = check_sets_ask(&work->sets, world, client, work->renewed, SET_PLAINLY, 0);
    world_run_ms(world, AGAIN_MS);
    for (uint32_t node = 0; first != 0 && node < world->nodes_count; node++) {
        if (world->nodes[node].instance == work->sets.sets[first - 1].version.instance)
            sequencer = node;
    }
    if (sequencer == client)
        return;
    faults_disturb(world, true);
    world_cut(world, client, sequencer);
    world_pause(world, sequencer, SUSPENDED_MS, true);
    check_sets_ask(&work->sets, world, client, work->renewed, SET_PLAINLY, 0);
    world_run_ms(world, SUSPENDED_MS - AGAIN_MS);
    check_sets_ask(&work->sets, world, client, work->renewed, SET_PLAINLY, 0);
    world_run_ms(world, random_below(random, SUSPENDED_MS / 4));
    world_mend(world, client, sequencer);
    world_run_ms(world, PROBE_MS);
    faults_disturb(world, false);
}

static void probe(void *state, struct world *world)
{
    struct topics_work *work = state;
    if (world->subject == SUBJECT_RENEW_TOPIC && world->nodes_count == 3 &&
        world->spare == UINT32_MAX)
        delay_set(work, world);
    uint64_t end_ns = world->now_ns + PROBE_MS * MS;
    work->probe = 0;
    while (work->is_on && !world_has_failed(world)) {
        probe_set(work, world);
        check_sets_ask_all(&work->sets, world);
        world_run_ms(world, ROUND_MS);
        const char *found = difference(work, world);
        if (found == NULL) {
            check_sets_count_lost(&work->sets, world);
            work->unknown = work->sets.unknown;
            work->again = 0;
            if (world->disk_topics != NULL)
                check_disk_probe(&work->sets, world);
            return;
        }
        if (world->now_ns > end_ns)
            world_fail(world, "topics", "in quiet, after %d ms, %s", PROBE_MS, found);
        world_run_ms(world, AGAIN_MS);
    }
}

/* A full queue ends the session of a reader, or of a client that is away. */
static bool explains_end(const void *state, uint32_t client, enum close_reason reason)
{
    const struct topics_work *work = state;
    return reason == CLOSE_REASON_QUEUE_LIMIT_REACHED && work->is_short &&
           (client >= work->clients->readers || work->clients->all[client].reconnect_ms > 0);
}

static void count(const void *state, struct tally *tally)
{
    const struct topics_work *work = state;
    tally->items[TALLY_TOPIC_DONE] += work->sets.done;
    tally->items[TALLY_TOPIC_NOT_DONE] += work->sets.not_done;
    tally->items[TALLY_TOPIC_UNKNOWN] += work->sets.unknown;
    tally->items[TALLY_TOPIC_LOST] += work->sets.lost;
    tally->items[TALLY_TOPIC_HEARD] += work->check.heard;
    tally->items[TALLY_TOPIC_SKIPPED] += work->check.skipped;
    tally->items[TALLY_TOPIC_RESYNC] += work->check.resynced;
    tally->items[TALLY_TOPIC_ENDED] += work->check.ended;
    tally->items[TALLY_TOPIC_DROPPED] += work->check.dropped;
    tally->items[TALLY_TOPIC_STALLED] += work->stalls;
    tally->items[TALLY_TOPIC_CLOSED] += work->check.closed;
}

const struct concern workload_topics = {
    .subjects = SUBJECTS_MIXED | SUBJECT_BIT(SUBJECT_DISKS),
    .create = create,
    .destroy = destroy,
    .alarm = alarm,
    .probe = probe,
    .explains_end = explains_end,
    .count = count,
};
