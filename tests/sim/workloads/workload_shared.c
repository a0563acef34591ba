#include "tests/sim/workloads/concern.h"

/* With --shared the observers push documents now and then, and nobody does anything else. Each
 * reads which documents are current, and replaces all of them, or the highest. In quiet a node is
 * away during a push, and then all ban users at once, as `weftctl config set` does. During half of
 * the storms they go on with that. */

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/check_shared.h"
#include "tests/sim/simulator/disks.h"

static const uint64_t MS = 1000000;

enum {
    PUSH_PERCENT = 10,
    PARTIAL_PERCENT = 20, /* of the pushes replace one document only */
    ANSWER_MS = 5000,
    AGREE_MS = 10000, /* after a storm */
    TOLD_MS = 2000,   /* after a push in quiet */
    START_MS = 60000,
    READY_MS = 2900, /* a node waits for documents for 3 s */
    TEXT_BYTES = 2048,
    BAN_BYTES = 16,
    BAN_ROUNDS = 4,
};

enum step { STEP_NONE, STEP_GET, STEP_PUSH };

struct pusher {
    enum step step;
    uint64_t since_ns;
    uint64_t version; /* of its last push; 0: it was refused, or not answered */
    uint32_t ban;     /* that it adds; 0: none */
};

struct shared_work {
    struct check_shared check;
    struct pusher *pushers; /* by observer */
    bool is_banning;
    uint32_t bans;
    uint32_t stored_at[CHECK_SHARED_BANS]; /* 1 + a node whose disk has the ban; 0: none is due */
};

/* ---- pushing ---------------------------------------------------------------------------------*/

static void say(struct shared_work *work, struct world *world, uint32_t client,
                const struct command *command, struct span body)
{
    struct pusher *pusher = &work->pushers[client];
    pusher->step = command->verb == COMMAND_GET_SHARED ? STEP_GET : STEP_PUSH;
    pusher->since_ns = world->now_ns;
    pusher->version = 0;
    pusher->ban = 0;
    sim_clients_say(work->check.clients, world, client, KIND_COMMAND,
                    sim_clients_correlation(MATTER_SHARED, pusher->step), &command_schema, command,
                    body);
}

/* Writes a text: some users with one of two passwords or none, some roles with some permissions. */
static size_t text_write(struct random *random, char text[TEXT_BYTES])
{
    size_t bytes = 0;
    for (int i = 0; i < CHECK_SHARED_USERS; i++) {
        uint64_t draw = random_below(random, 4);
        if (draw == 0)
            bytes += (size_t)snprintf(text + bytes, TEXT_BYTES - bytes, "user u%d\n", i);
        else if (draw < 3)
            bytes += (size_t)snprintf(text + bytes, TEXT_BYTES - bytes,
                                      "user u%d $argon2id$v=19$%" PRIu64 "\n", i, draw);
    }
    for (int i = 0; i < CHECK_SHARED_ROLES; i++) {
        if (random_below(random, 3) == 0)
            continue;
        bytes += (size_t)snprintf(text + bytes, TEXT_BYTES - bytes, "role r%d", i);
        for (int j = 0; j < CHECK_SHARED_WORDS; j++)
            if (random_below(random, 3) == 0)
                bytes += (size_t)snprintf(text + bytes, TEXT_BYTES - bytes, " %s",
                                          check_shared_words[j]);
        bytes += (size_t)snprintf(text + bytes, TEXT_BYTES - bytes, "\n");
    }
    return bytes;
}

static void push(struct shared_work *work, struct world *world, uint32_t client,
                 struct span versions)
{
    struct random *random = &world->random[STREAM_SHARED];
    char text[TEXT_BYTES];
    struct command command = {.verb = COMMAND_PUSH_SHARED, .versions = versions};
    if (versions.bytes > 8 && random_below(random, 100) < PARTIAL_PERCENT)
        command.versions.bytes = 8;
    size_t bytes = text_write(random, text);
    say(work, world, client, &command, span_of(text, bytes));
}

/* Adds a line to the highest document. Its passwords are hidden, which keeps them. */
static void push_ban(struct shared_work *work, struct world *world, uint32_t client,
                     struct span versions, struct span group)
{
    static char text[TEXT_BYTES + CHECK_SHARED_BANS * BAN_BYTES];
    struct shared_document document;
    enum error error;
    if (work->bans + 1 == CHECK_SHARED_BANS ||
        !schema_group_next(&shared_document_schema, &group, &document, &error))
        return;
    const struct command command = {.verb = COMMAND_PUSH_SHARED,
                                    .versions = span_of(versions.data, 8)};
    size_t bytes = document.text.bytes;
    require(bytes + BAN_BYTES <= sizeof text);
    if (bytes > 0)
        memcpy(text, document.text.data, bytes);
    bytes += (size_t)snprintf(text + bytes, BAN_BYTES, "user b%" PRIu32 "\n", ++work->bans);
    say(work, world, client, &command, span_of(text, bytes));
    work->pushers[client].ban = work->bans;
}

static bool is_stored(const struct world *world, uint32_t node, struct span answers)
{
    struct node_answer answer;
    enum error error;
    while (schema_group_next(&node_answer_schema, &answers, &answer, &error)) {
        if (span_equal(answer.node, span_text(world->nodes[node].name)))
            return answer.code == ERROR_OK;
    }
    return false;
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct shared_work *work = state;
    struct result result;
    if (sim_clients_matter(message->correlation) != MATTER_SHARED)
        return;
    struct pusher *pusher = &work->pushers[client];
    enum step step = pusher->step;
    pusher->step = STEP_NONE;
    if (step == STEP_PUSH)
        pusher->version = check_shared_answer(&work->check, world, client, message);
    if (step == STEP_PUSH && pusher->version != 0 && pusher->ban != 0 &&
        is_stored(world, client, message->body))
        work->stored_at[pusher->ban] = client + 1;
    if (step != STEP_GET || message->kind != KIND_RESULT ||
        schema_decode(&result_schema, message->fields, &result) != ERROR_OK ||
        result.code != ERROR_OK)
        return;
    if (work->is_banning)
        push_ban(work, world, client, result.versions, message->body);
    else
        push(work, world, client, result.versions);
}

static void begin(struct shared_work *work, struct world *world, uint32_t client)
{
    const struct command command = {.verb = COMMAND_GET_SHARED};
    say(work, world, client, &command, (struct span){0});
}

static void alarm(void *state, struct world *world, uint32_t client)
{
    struct shared_work *work = state;
    const struct sim_clients *clients = work->check.clients;
    if (client >= clients->observers || clients->is_quiet ||
        clients->all[client].state != CLIENT_OPEN)
        return;
    struct pusher *pusher = &work->pushers[client];
    bool is_free = pusher->step == STEP_NONE || world->now_ns - pusher->since_ns > ANSWER_MS * MS;
    if (is_free && random_below(&world->random[STREAM_SHARED], 100) < PUSH_PERCENT)
        begin(work, world, client);
}

/* ---- in quiet --------------------------------------------------------------------------------*/

static bool takes_part(const struct shared_work *work, const struct world *world, uint32_t node)
{
    return node != world->spare && disks_is_shared(world, node) &&
           sim_clients_is_present(work->check.clients, world, node);
}

/* Returns the next node after that one that takes part and has a client, or UINT32_MAX. */
static uint32_t node_after(const struct shared_work *work, const struct world *world, uint32_t node)
{
    for (uint32_t i = 1; i < world->nodes_count; i++) {
        uint32_t other = (node + i) % world->nodes_count;
        if (takes_part(work, world, other))
            return other;
    }
    return UINT32_MAX;
}

static void agree(struct shared_work *work, struct world *world, uint32_t limit_ms,
                  const char *after)
{
    uint32_t ms = 0;
    for (; ms < limit_ms && !check_shared_agrees(&work->check, world); ms += 10)
        world_run_ms(world, 10);
    if (!check_shared_agrees(&work->check, world))
        world_fail(world, "shared", "nodes have other documents %u ms after %s", ms, after);
}

/* Pushes a document at a node, and waits for the answer. Returns its version; 0: none. */
static uint64_t push_now(struct shared_work *work, struct world *world, uint32_t node)
{
    struct pusher *pusher = &work->pushers[node];
    begin(work, world, node);
    for (uint32_t ms = 0; ms < ANSWER_MS && pusher->step != STEP_NONE; ms += 10)
        world_run_ms(world, 10);
    if (pusher->version == 0 && !world_has_failed(world))
        world_fail(world, "shared", "%s takes no push in quiet", world->nodes[node].name);
    return pusher->version;
}

/* Checks the bans on the node that stored each. `agree` shows that the others have the same. */
static void check_bans(const struct shared_work *work, struct world *world)
{
    for (uint32_t ban = 1; ban <= work->bans && !world_has_failed(world); ban++) {
        uint32_t node = work->stored_at[ban] - 1;
        if (node != UINT32_MAX && takes_part(work, world, node) &&
            !work->check.lives[node].bans[ban])
            world_fail(world, "shared", "%s has dropped the ban of b%" PRIu32,
                       world->nodes[node].name, ban);
    }
}

static void ban_at_once(struct shared_work *work, struct world *world, uint32_t witness)
{
    struct random *random = &world->random[STREAM_SHARED];
    const struct shared_life *life = &work->check.lives[witness];
    bool had_conflict = life->versions[1] != 0;
    work->is_banning = true;
    for (uint32_t round = 0; round < BAN_ROUNDS; round++) {
        for (uint32_t node = 0; node < world->nodes_count; node++) {
            if (takes_part(work, world, node) && work->pushers[node].step == STEP_NONE)
                begin(work, world, node);
        }
        world_run_ms(world, random_below(random, 200));
    }
    world_run_ms(world, TOLD_MS);
    agree(work, world, TOLD_MS, "concurrent bans");
    check_bans(work, world);
    if (!had_conflict && life->versions[1] != 0 && !world_has_failed(world))
        world_fail(world, "shared", "bans of different users conflict");
    work->is_banning = random_below(random, 2) == 0;
}

static void probe(void *state, struct world *world)
{
    struct shared_work *work = state;
    uint32_t from = (uint32_t)random_below(&world->random[STREAM_SHARED], world->nodes_count);
    uint32_t away = node_after(work, world, from);
    uint32_t other = away == UINT32_MAX ? away : node_after(work, world, away);
    agree(work, world, AGREE_MS, "a storm");
    if (work->is_banning)
        check_bans(work, world);
    if (other == UINT32_MAX || other == away || world_has_failed(world))
        return;
    work->is_banning = false;
    world_crash(world, away);
    uint64_t version = push_now(work, world, other), started_ns = world->now_ns;
    world_start(world, away);
    const struct shared_life *life = &work->check.lives[away];
    while (life->ready_ns == 0 && world->now_ns - started_ns < START_MS * MS &&
           !world_has_failed(world))
        world_run_ms(world, 10);
    if (life->ready_ns - started_ns < READY_MS * MS && !world_has_failed(world) &&
        !check_shared_was_ready_with(&work->check, away, version))
        world_fail(world, "shared", "%s opens sessions without document %016" PRIx64,
                   world->nodes[away].name, version);
    if (!world_run_until(world, world_agrees, START_MS) && !world_has_failed(world))
        world_fail(world, "shared", "%s is not known to all after its restart",
                   world->nodes[away].name);
    if (!world_has_failed(world) && push_now(work, world, other) != 0)
        agree(work, world, TOLD_MS, "a push");
    memset(work->stored_at, 0, sizeof work->stored_at); /* those pushes have lifted all bans */
    for (uint32_t node = 0; node < world->nodes_count; node++)
        work->pushers[node].ban = 0;
    if (!world_has_failed(world))
        ban_at_once(work, world, other);
}

/* ---- the concern -----------------------------------------------------------------------------*/

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct shared_work *work = calloc(1, sizeof *work);
    (void)faults;
    require(work != NULL);
    work->pushers = calloc(clients->count, sizeof *work->pushers);
    require(work->pushers != NULL);
    check_shared_init(&work->check, world, clients);
    if (world->disks != NULL)
        sim_clients_watch(clients,
                          (struct sim_clients_watcher){.state = work, .on_heard = on_heard});
    return work;
}

static void destroy(void *state)
{
    struct shared_work *work = state;
    check_shared_clear(&work->check);
    free(work->pushers);
    free(work);
}

const struct concern workload_shared = {
    .subjects = SUBJECT_BIT(SUBJECT_SHARED),
    .create = create,
    .destroy = destroy,
    .alarm = alarm,
    .probe = probe,
};
