#include "tests/sim/checkers/check_topics.h"

/* What leaves for a session in one step of the world was in its queue at once. So it is seen from
 * outside what waits: how much, and whether two updates of one topic do that should be one. */

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "proto/command.h"

static const uint64_t MS = 1000000;

enum {
    /* A write takes a few round trips. A node that waits for a subscriber adds at least 1 s. */
    DELAY_MAX_MS = 500,
    SETTLE_MS = 3000, /* after a join, writes wait while their paths change sequencers */
};

/* Selectors, and the topics that they mean, a bit each. */
static const struct {
    const char *text;
    uint32_t topics;
} selectors[CHECK_TOPICS_SELECTORS] = {{"t/**", UINT32_MAX},
                                       {"t/+/x", 0x0f},
                                       {"t/always/y", 0x20},
                                       {"t/unsubscribe/**", 0x88},
                                       {"+/off/+", 0x44}};

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message);
static void on_client(void *state, struct world *world, uint32_t connection,
                      const struct message *message);
static void on_due(void *state, struct world *world, uint32_t client);

void check_topics_init(struct check_topics *check, struct world *world, struct check_sets *sets)
{
    struct sim_clients *clients = sets->clients;
    *check = (struct check_topics){.faults = sets->faults,
                                   .clients = clients,
                                   .sets = sets,
                                   .readers = calloc(clients->count, sizeof *check->readers)};
    require(check->readers != NULL);
    if (clients->readers == clients->count)
        return;
    world_watch(world, (struct world_watcher){.state = check, .on_client = on_client});
    sim_clients_watch(clients, (struct sim_clients_watcher){
                                   .state = check, .on_heard = on_heard, .on_due = on_due});
}

void check_topics_clear(struct check_topics *check)
{
    free(check->readers);
}

/* ---- saying ----------------------------------------------------------------------------------*/

void check_topics_select(struct check_topics *check, struct world *world, uint32_t client,
                         uint32_t selector)
{
    struct reading *reader = &check->readers[client];
    struct subscription subscription = {.selector = span_text(selectors[selector].text)};
    if (reader->asked.number != 0)
        return;
    /* What stands is said again as often as it is ended. */
    bool ends = (reader->stands >> selector & 1) != 0 && check->numbers % 2 == 0;
    reader->asked = (struct reading_ask){
        .selector = selector,
        .kind = ends ? KIND_UNSUBSCRIBE : KIND_SUBSCRIBE,
        .number = ++check->numbers,
    };
    for (uint32_t path = 0; path < CHECK_SETS_PATHS; path++)
        reader->topics[path].snapshots += !ends && (selectors[selector].topics >> path & 1) != 0;
    world_note(world, "client %u says %s %s", client, kind_name(reader->asked.kind),
               selectors[selector].text);
    sim_clients_say(check->clients, world, client, reader->asked.kind,
                    sim_clients_correlation(MATTER_TOPIC_READING, reader->asked.number),
                    &subscription_schema, &subscription, (struct span){0});
}

void check_topics_switch(struct check_topics *check, struct world *world, uint32_t client,
                         uint32_t other, bool is_on)
{
    struct reading *reader = &check->readers[other];
    struct sim_client *record = &check->clients->all[other];
    struct command command = {.verb = COMMAND_SET_CONFLATED,
                              .session = record->session,
                              .is_conflated = is_on,
                              .timeout_ms = 2000};
    if (reader->switched != 0)
        return; /* of two under way, either may come last */
    reader->is_merged = reader->is_plain = reader->will_be_plain = false;
    record->may_conflate = true;
    reader->switched = ++check->numbers;
    reader->switched_on = is_on;
    world_note(world, "client %u turns the switch of client %u %s", client, other,
               is_on ? "on" : "off");
    sim_clients_say(check->clients, world, client, KIND_COMMAND,
                    sim_clients_correlation(MATTER_TOPIC_SWITCH, reader->switched), &command_schema,
                    &command, (struct span){0});
}

/* ---- delays (I29) ----------------------------------------------------------------------------*/

static void note_pace(struct check_topics *check, const struct world *world, uint32_t client)
{
    struct reading *reader = &check->readers[client];
    bool is_slow = check->clients->all[client].credit < check->clients->grant_every;
    if (is_slow || reader->is_slow)
        reader->slow_ns = world->now_ns;
    reader->is_slow = is_slow;
}

static void note_faults(struct check_topics *check, const struct world *world)
{
    for (unsigned fault = 0; fault < FAULTS; fault++)
        check->had_faults |= faults_is_on(check->faults, (enum fault)fault);
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        check->had_faults |= faults_excuse(check->faults, world, 0, node);
        if (node != world->spare && !world->nodes[node].is_ready)
            check->started_ns = world->now_ns;
    }
}

/* A reader changes its pace only at its alarms, so these samples miss no slow period. */
static void on_due(void *state, struct world *world, uint32_t client)
{
    struct check_topics *check = state;
    if (check->had_faults)
        return;
    note_faults(check, world);
    note_pace(check, world, client);
}

/* Fails if the client has waited long for the answer to a write, or for its update, although both
 * it and the writer were connected and reading all the time. */
static void judge_delay(struct check_topics *check, struct world *world, uint32_t client,
                        uint32_t number, const char *what)
{
    if (check->had_faults || world->subject != SUBJECT_MIXTURE || number == 0 ||
        number > check->sets->count)
        return;
    const struct set *set = &check->sets->sets[number - 1];
    uint64_t waited_ms = (world->now_ns - set->asked_ns) / MS;
    note_faults(check, world);
    note_pace(check, world, client);
    bool was_prompt = check->readers[client].slow_ns < set->asked_ns &&
                      check->clients->all[client].since_ns < set->asked_ns;
    bool was_calm = !check->had_faults && check->started_ns + SETTLE_MS * MS < set->asked_ns;
    if (waited_ms > DELAY_MAX_MS && set->client < check->clients->observers && was_prompt &&
        was_calm)
        world_fail(world, "topics",
                   "without faults, client %u waits %" PRIu64 " ms for the %s of write %u", client,
                   waited_ms, what, number);
}

/* Returns the number of the SET that wrote a value, or 0. */
static uint32_t number_of(struct span value)
{
    uint32_t number = 0;
    if (value.bytes >= sizeof number)
        memcpy(&number, value.data, sizeof number);
    return number;
}

/* ---- hearing ---------------------------------------------------------------------------------*/

static bool is_meant(uint32_t some, uint32_t path)
{
    for (uint32_t i = 0; i < CHECK_TOPICS_SELECTORS; i++)
        if ((some >> i & 1) != 0 && (selectors[i].topics >> path & 1) != 0)
            return true;
    return false;
}

static bool may_select(const struct reading *reader, uint32_t path)
{
    return is_meant(reader->stands | reader->doubted, path);
}

static void told_done(struct check_topics *check, struct world *world, uint32_t client,
                      const struct message *message)
{
    struct reading *reader = &check->readers[client];
    uint32_t number = (uint32_t)message->correlation;
    struct reading_ask *ask = number == reader->asked.number ? &reader->asked : &reader->vague;
    uint32_t bit = UINT32_C(1) << ask->selector;
    /* What may have been ended before cannot be ended again. */
    bool may_fail = ask->kind == KIND_UNSUBSCRIBE && (reader->doubted & bit) != 0;
    bool is_done = message->kind == KIND_DONE || (message->kind == KIND_ERROR && may_fail);
    if (!is_done || number != ask->number) {
        fail_unless_forged(check->faults, world, "topics",
                           "client %u is told %s to what it asked about topics", client,
                           kind_name(message->kind));
        return;
    }
    if (reader->will_be_plain && number > reader->plain_behind)
        reader->is_plain = true;
    check->clients->all[client].may_conflate = !reader->is_plain;
    reader->stands = ask->kind == KIND_SUBSCRIBE ? reader->stands | bit : reader->stands & ~bit;
    reader->doubted &= ~bit;
    ask->number = 0;
    for (uint32_t path = 0; path < CHECK_SETS_PATHS; path++) {
        struct known *known = &reader->topics[path];
        if (may_select(reader, path))
            continue;
        known->what = KNOWN_NOTHING;
        known->snapshots = 0;
    }
}

/* Whether nothing is missing between what the reader knows and an update that is not marked. */
static bool follows(const struct known *known, const struct topic_version *version)
{
    if (known->what == KNOWN_VALUE)
        return known->version.term == version->term &&
               known->version.instance == version->instance && known->version.n + 1 == version->n;
    return known->what == KNOWN_VAGUELY || version->n == 1;
}

static void judge_update(struct check_topics *check, struct world *world, uint32_t client,
                         uint32_t path, const struct topic_update *update)
{
    struct reading *reader = &check->readers[client];
    struct known *known = &reader->topics[path];
    struct topic_version version = {update->term, update->instance, update->n};
    int order = topic_version_compare(&version, &known->version);
    bool is_marked = update->is_snapshot || update->is_resync;
    const char *name = check_sets_path(path);
    if (!may_select(reader, path))
        fail_unless_forged(check->faults, world, "topics",
                           "client %u hears of %s, which it does not select", client, name);
    bool undoes_expiry = known->has_expired && update->is_resync;
    if (order < 0 || (order == 0 && !update->is_snapshot && !undoes_expiry))
        fail_unless_forged(check->faults, world, "topics",
                           "client %u is told n %" PRIu64 " of %s behind n %" PRIu64, client,
                           version.n, name, known->version.n);
    if (update->is_snapshot && known->snapshots == 0)
        fail_unless_forged(check->faults, world, "topics",
                           "client %u is told a snapshot of %s that it did not ask for", client,
                           name);
    if (!is_marked && reader->is_plain && !follows(known, &version))
        fail_unless_forged(check->faults, world, "topics",
                           "client %u is told n %" PRIu64 " of %s behind n %" PRIu64 ": a hole",
                           client, version.n, name, known->version.n);
    if (known->what == KNOWN_LOST && !is_marked && version.n != 1)
        fail_unless_forged(check->faults, world, "topics", "client %u hears of %s, which it lost",
                           client, name);
    check->skipped += !is_marked && !follows(known, &version);
    check->resynced += update->is_resync;
    known->snapshots -= update->is_snapshot && known->snapshots > 0;
    known->has_expired = false;
    known->what = KNOWN_VALUE;
    known->version = version;
}

static void heard_update(struct check_topics *check, struct world *world, uint32_t client,
                         const struct message *message)
{
    struct topic_update update;
    uint32_t path = CHECK_SETS_PATHS;
    if (schema_decode(&topic_update_schema, message->fields, &update) == ERROR_OK)
        path = check_sets_find(update.path);
    if (path == CHECK_SETS_PATHS) {
        fail_unless_forged(check->faults, world, "topics",
                           "client %u hears of a topic that no client made", client);
        return;
    }
    struct topic_version version = {update.term, update.instance, update.n};
    check->heard++;
    world_note(world, "client %u hears of %s: term %" PRIu64 " n %" PRIu64 "%s%s", client,
               check_sets_path(path), update.term, update.n, update.is_snapshot ? ", snapshot" : "",
               update.is_resync ? ", resync" : "");
    check_sets_seen(check->sets, world, path, &version, message->body);
    judge_update(check, world, client, path, &update);
    if (!update.is_snapshot && !update.is_resync)
        judge_delay(check, world, client, number_of(message->body), "update");
}

static void heard_end(struct check_topics *check, struct world *world, uint32_t client,
                      const struct message *message)
{
    struct reading *reader = &check->readers[client];
    struct unsubscribed ended;
    uint32_t path = CHECK_SETS_PATHS;
    if (schema_decode(&unsubscribed_schema, message->fields, &ended) == ERROR_OK)
        path = check_sets_find(ended.path);
    if (path == CHECK_SETS_PATHS) {
        fail_unless_forged(check->faults, world, "topics",
                           "client %u is told the end of what it never knew", client);
        return;
    }
    struct known *known = &reader->topics[path];
    struct topic_version version = {ended.term, ended.instance, ended.n};
    world_note(world, "client %u is told the end of %s: %s", client, check_sets_path(path),
               topic_unsubscribed_name(ended.reason));
    bool is_pressed = ended.reason == UNSUBSCRIBED_BACK_PRESSURE;
    bool is_known = known->what == KNOWN_VALUE || known->what == KNOWN_VAGUELY;
    if (!is_pressed && ended.reason != UNSUBSCRIBED_REMOVED)
        fail_unless_forged(check->faults, world, "topics", "client %u is told %s of %s", client,
                           topic_unsubscribed_name(ended.reason), check_sets_path(path));
    if (is_pressed && (reader->is_plain || check_sets_policy(path) != TOPIC_POLICY_UNSUBSCRIBE))
        fail_unless_forged(check->faults, world, "topics", "client %u loses %s by back pressure",
                           client, check_sets_path(path));
    if (!is_pressed && topic_version_compare(&version, &known->version) <= 0)
        fail_unless_forged(check->faults, world, "topics",
                           "client %u is told that %s was removed at n %" PRIu64
                           ", behind %" PRIu64,
                           client, check_sets_path(path), version.n, known->version.n);
    /* Of what it selects anew every end is told, until its snapshot comes. */
    if (!is_pressed && !is_known && reader->is_plain && known->snapshots == 0)
        fail_unless_forged(check->faults, world, "topics",
                           "client %u is told that %s was removed, which it did not know", client,
                           check_sets_path(path));
    check->dropped += is_pressed;
    check->ended += !is_pressed;
    known->has_expired = !is_pressed && version.n > 1;
    known->what = is_pressed ? KNOWN_LOST : KNOWN_NOTHING;
    if (!is_pressed)
        known->version = version;
}

/* A session begins with its switch on. In one that goes on messages may be lost: whatever comes
 * next may be anything, but not older. */
static void welcomed(struct check_topics *check, uint32_t client, const struct message *message)
{
    struct reading *reader = &check->readers[client];
    struct client_welcome welcome;
    if (check->clients->all[client].state == CLIENT_CALLING) {
        *reader = (struct reading){.is_merged = true};
        check->clients->all[client].may_conflate = true;
        return;
    }
    if (schema_decode(&client_welcome_schema, message->fields, &welcome) != ERROR_OK ||
        welcome.recovered)
        return;
    if (reader->asked.number != 0) { /* its answer may be among them */
        reader->vague = reader->asked;
        reader->doubted |= UINT32_C(1) << reader->asked.selector;
    }
    reader->asked.number = 0;
    for (uint32_t path = 0; path < CHECK_SETS_PATHS; path++)
        reader->topics[path].what = KNOWN_VAGUELY;
}

static void said_goodbye(struct check_topics *check, const struct message *message)
{
    struct client_goodbye goodbye;
    check->closed += schema_decode(&client_goodbye_schema, message->fields, &goodbye) == ERROR_OK &&
                     goodbye.reason == CLOSE_REASON_QUEUE_LIMIT_REACHED;
}

/* What waits may have been merged before it was turned off; what is answered later, comes later. */
static void switch_settled(const struct check_topics *check, struct reading *reader)
{
    reader->is_merged = reader->switched_on;
    reader->will_be_plain = !reader->switched_on;
    reader->plain_behind = check->numbers;
    reader->switched = 0;
}

static void switched(struct check_topics *check, const struct message *message)
{
    struct result result;
    uint32_t number = (uint32_t)message->correlation;
    if (schema_decode(&result_schema, message->fields, &result) != ERROR_OK ||
        result.code != ERROR_OK)
        return;
    for (uint32_t client = check->clients->readers; client < check->clients->count; client++)
        if (check->readers[client].switched == number)
            switch_settled(check, &check->readers[client]);
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_topics *check = state;
    enum sim_clients_matter matter = sim_clients_matter(message->correlation);
    if (message->kind == KIND_RESULT && matter == MATTER_TOPIC_SWITCH)
        switched(check, message);
    if (message->kind == KIND_TOPIC && matter == MATTER_TOPIC)
        judge_delay(check, world, client, (uint32_t)message->correlation, "answer");
    if (client < check->clients->readers)
        return;
    if (message->kind == KIND_UPDATE)
        heard_update(check, world, client, message);
    else if (message->kind == KIND_UNSUBSCRIBED)
        heard_end(check, world, client, message);
    else if (matter == MATTER_TOPIC_READING)
        told_done(check, world, client, message);
    else if (message->kind == KIND_GOODBYE)
        said_goodbye(check, message);
    else if (message->kind == KIND_WELCOME)
        welcomed(check, client, message);
}

/* ---- what waits ------------------------------------------------------------------------------*/

static void note_sent(struct reading *reader, const struct message *message)
{
    struct topic_update update;
    reader->sent_boundaries += message->kind == KIND_UNSUBSCRIBED || message->kind == KIND_MISSED;
    if (message->kind != KIND_UPDATE ||
        schema_decode(&topic_update_schema, message->fields, &update) != ERROR_OK)
        return;
    reader->sent_topics |= UINT32_C(1) << check_sets_find(update.path) % CHECK_SETS_PATHS;
    reader->sent_boundaries += update.is_snapshot;
}

/* Returns how many messages may wait. A conflated subscriber has two more places for each topic,
 * start and end, and its replies do not compete with updates that never merge. */
static uint32_t bound_of(const struct reading *reader, uint32_t limit)
{
    uint32_t distinct = (uint32_t)__builtin_popcount(reader->sent_topics) + reader->sent_boundaries;
    if (reader->is_plain || distinct == 0)
        return limit;
    return limit + limit / 4 * 3 + 2 * distinct;
}

/* How many messages were in a queue at once. */
static void judge_bound(struct check_topics *check, struct world *world, uint32_t connection,
                        uint32_t bound)
{
    if (check->step != world->steps || check->step_connection != connection)
        check->step_messages = 0;
    check->step = world->steps;
    check->step_connection = connection;
    if (world->queue_messages > 0 && ++check->step_messages > bound)
        fail_unless_forged(check->faults, world, "topics",
                           "more than %u messages wait for a client", bound);
}

static void judge_together(struct check_topics *check, struct world *world, uint32_t client,
                           const struct message *message)
{
    struct reading *reader = &check->readers[client];
    struct topic_update update;
    if (reader->step != world->steps)
        reader->together = 0;
    reader->step = world->steps;
    if (message->kind != KIND_UPDATE) {
        reader->together = message->kind == KIND_UNSUBSCRIBED ? 0 : reader->together;
        return;
    }
    if (schema_decode(&topic_update_schema, message->fields, &update) != ERROR_OK)
        return; /* the reader that gets it checks it */
    uint32_t path = check_sets_find(update.path);
    uint32_t bit = path < CHECK_SETS_PATHS ? UINT32_C(1) << path : 0;
    bool is_merged = path < CHECK_SETS_PATHS && check_sets_policy(path) == TOPIC_POLICY_ALWAYS &&
                     reader->is_merged;
    if (is_merged && !update.is_snapshot && (reader->together & bit) != 0)
        fail_unless_forged(check->faults, world, "topics", "two updates of %s wait for client %u",
                           check_sets_path(path), client);
    reader->together |= is_merged ? bit : 0;
}

static void on_client(void *state, struct world *world, uint32_t connection,
                      const struct message *message)
{
    struct check_topics *check = state;
    uint32_t client = connections_dialler(&world->connections, connection)->node;
    if (!kind_is_numbered(message->kind))
        return;
    if (world->queue_messages > 0)
        note_sent(&check->readers[client], message);
    judge_bound(check, world, connection, bound_of(&check->readers[client], world->queue_messages));
    if (client >= check->clients->readers && world->clients->lines[client].connection == connection)
        judge_together(check, world, client, message);
}

/* ---- in quiet --------------------------------------------------------------------------------*/

bool check_topics_is_current(const struct check_topics *check, uint32_t client)
{
    const struct reading *reader = &check->readers[client];
    if (reader->asked.number != 0)
        return false;
    for (uint32_t path = 0; path < CHECK_SETS_PATHS; path++) {
        const struct known *known = &reader->topics[path];
        const struct topic_version *now = check_sets_now(check->sets, path);
        bool is_selected = is_meant(reader->stands & ~reader->doubted, path);
        if (!is_selected || known->what == KNOWN_LOST || known->what == KNOWN_VAGUELY)
            continue;
        bool is_right = now == NULL ? known->what == KNOWN_NOTHING
                                    : known->what == KNOWN_VALUE &&
                                          topic_version_compare(now, &known->version) == 0;
        if (!is_right)
            return false;
    }
    return true;
}
