#include "tests/sim/checkers/check_retries.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/durability.h"

static const uint64_t MS = 1000000;

enum {
    SILENCE_MS = 3000,   /* then a producer tries another node */
    DEADLINE_MS = 40000, /* then it gives a write up */
    RETAINED = 1000,
    PATH_BYTES = 32,
    GENERATION_SHIFT = 20, /* a correlation has the write's number below it */
    GENERATIONS = 4096,
};

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message);

void check_retries_init(struct check_retries *check, const struct faults *faults,
                        struct sim_clients *clients)
{
    *check = (struct check_retries){.faults = faults, .clients = clients};
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = check, .on_heard = on_heard});
}

void check_retries_clear(struct check_retries *check)
{
    free(check->writes);
}

static enum topic_set_mode mode_of(uint32_t path)
{
    static const enum topic_set_mode modes[] = {TOPIC_SET_APPEND, TOPIC_SET_MESSAGE, TOPIC_SET_ANY};
    return modes[path % (sizeof modes / sizeof modes[0])];
}

static struct span format_path(const struct check_retries *check, uint32_t path,
                               char text[PATH_BYTES])
{
    snprintf(text, PATH_BYTES, "r/%u/%u", check->round, path);
    return span_text(text);
}

void check_retries_begin_round(struct check_retries *check, enum retries_round kind)
{
    check->round++;
    check->first = check->count;
    check->kind = kind;
}

void check_retries_keep(struct check_retries *check, struct world *world, uint32_t client)
{
    struct topic_rule rule = {.selector = span_text("r/**"), .last = RETAINED};
    check->has_rule = false;
    sim_clients_say(check->clients, world, client, KIND_KEEP,
                    sim_clients_correlation(MATTER_RETRIES, 0), &topic_rule_schema, &rule,
                    (struct span){0});
}

/* ---- producers -------------------------------------------------------------------------------*/

void check_retries_write(struct check_retries *check, uint32_t producer, uint32_t path)
{
    if (check->count == check->capacity) {
        check->capacity = check->capacity == 0 ? 256 : 2 * check->capacity;
        check->writes = realloc(check->writes, check->capacity * sizeof *check->writes);
        require(check->writes != NULL && check->capacity < 1 << GENERATION_SHIFT);
    }
    check->writes[check->count++] = (struct retried_write){.producer = producer, .path = path};
}

uint32_t check_retries_open(const struct check_retries *check)
{
    uint32_t open = 0;
    for (uint32_t i = check->first; i < check->count; i++)
        open += !check->writes[i].is_over;
    return open;
}

static void send_write(struct check_retries *check, struct world *world, uint32_t number,
                       uint32_t after, uint32_t settled)
{
    struct retried_write *write = &check->writes[number - 1];
    const struct retry_producer *producer = &check->producers[write->producer];
    char path[PATH_BYTES];
    struct topic_set set = {
        .path = format_path(check, write->path, path),
        .type = VALUE_BINARY,
        .mode = (uint8_t)mode_of(write->path),
        .producer = {.instance = 1, .serial = write->producer},
        .seq = number,
        .after = after,
        .settled = settled,
        .age_ms = write->first_ns == 0 ? 0 : 1 + (world->now_ns - write->first_ns) / MS};
    if (write->first_ns == 0)
        write->first_ns = world->now_ns;
    world_note(world, "write %u of producer %u to %s", number, write->producer, path);
    sim_clients_say(
        check->clients, world, producer->client, KIND_SET,
        sim_clients_correlation(MATTER_RETRIES, producer->generation << GENERATION_SHIFT | number),
        &topic_set_schema, &set, span_of(&number, sizeof number));
}

/* In quiet, producers stay in the healed part of the cluster. */
static bool is_usable(const struct check_retries *check, const struct world *world, uint32_t client)
{
    const struct sim_client *record = &check->clients->all[client];
    return record->state == CLIENT_OPEN &&
           (check->kind == RETRIES_STORM || !world->nodes[record->node].is_apart);
}

/* Returns whether the producer has a session. It takes another if its own is lost or silent. */
static bool connect_producer(struct check_retries *check, struct world *world,
                             struct retry_producer *producer)
{
    const struct sim_client *record = &check->clients->all[producer->client];
    if (is_usable(check, world, producer->client) && record->visit == producer->visit &&
        world->now_ns - producer->heard_ns < SILENCE_MS * MS)
        return true;
    uint32_t client =
        (uint32_t)random_below(&world->random[STREAM_MOVERS], check->clients->observers);
    if (!is_usable(check, world, client))
        return false;
    producer->client = client;
    producer->visit = check->clients->all[client].visit;
    producer->must_resend = true;
    return true;
}

static void pump_producer(struct check_retries *check, struct world *world, uint32_t index)
{
    struct retry_producer *producer = &check->producers[index];
    uint32_t previous[CHECK_RETRIES_PATHS] = {0}, settled = 0;
    if (!connect_producer(check, world, producer))
        return;
    bool resends = producer->must_resend;
    if (resends) {
        producer->generation = (producer->generation + 1) % GENERATIONS;
        producer->heard_ns = world->now_ns;
        producer->must_resend = false;
    }
    for (uint32_t number = check->first + 1; number <= check->count; number++) {
        struct retried_write *write = &check->writes[number - 1];
        if (write->producer != index || write->is_over)
            continue;
        write->is_over = write->first_ns != 0 && world->now_ns - write->first_ns > DEADLINE_MS * MS;
        if (write->is_over && check->kind != RETRIES_STORM && check->kind != RETRIES_MAJORITY)
            world_fail(world, "retries", "write %u has not succeeded after one failure", number);
        if (write->is_over)
            continue;
        settled = settled == 0 ? number : settled;
        if (resends || write->first_ns == 0)
            send_write(check, world, number, previous[write->path], settled);
        previous[write->path] = number;
    }
}

void check_retries_pump(struct check_retries *check, struct world *world)
{
    for (uint32_t index = 0; index < CHECK_RETRIES_PRODUCERS; index++)
        pump_producer(check, world, index);
}

static void answered(struct check_retries *check, struct world *world,
                     const struct message *message)
{
    uint32_t number = (uint32_t)message->correlation % (1 << GENERATION_SHIFT);
    uint32_t generation = (uint32_t)message->correlation >> GENERATION_SHIFT;
    struct topic_result result;
    if (number <= check->first || number > check->count ||
        schema_decode(&topic_result_schema, message->fields, &result) != ERROR_OK)
        return;
    struct retried_write *write = &check->writes[number - 1];
    struct retry_producer *producer = &check->producers[write->producer];
    struct topic_version version = {result.term, result.instance, result.n};
    world_note(world, "write %u is answered %s: %.*s", number, error_name(result.code),
               (int)result.text.bytes,
               result.text.bytes == 0 ? "" : (const char *)result.text.data);
    if (generation == producer->generation)
        producer->heard_ns = world->now_ns;
    /* An append that a returning sequencer has executed too late is lost, and must not succeed. */
    bool is_at_risk = check->kind == RETRIES_RETURNS &&
                      (mode_of(write->path) == TOPIC_SET_APPEND || world->min_members > 1);
    if (result.is_final && (check->kind == RETRIES_MAJORITY || is_at_risk))
        write->is_over = true;
    if (result.code == ERROR_CLUSTER_REPARTITION || result.code == ERROR_OUTCOME_UNKNOWN) {
        producer->must_resend |= generation == producer->generation && !write->is_over;
        return;
    }
    if (result.code != ERROR_OK)
        fail_unless_forged(check->faults, world, "retries", "write %u is answered %s", number,
                           error_name(result.code));
    else if (write->is_acknowledged && check->kind == RETRIES_LOSS &&
             topic_version_compare(&write->version, &version) != 0)
        world_fail(world, "retries", "write %u is acknowledged with two versions", number);
    write->is_over = write->is_acknowledged = true;
    write->version = version;
}

/* ---- contents --------------------------------------------------------------------------------*/

void check_retries_fetch_all(struct check_retries *check, struct world *world)
{
    char text[PATH_BYTES];
    check->open_fetches = 0;
    for (uint32_t client = 0; client < check->clients->observers; client++) {
        if (!sim_clients_is_present(check->clients, world, client))
            continue;
        for (uint32_t path = 0; path < CHECK_RETRIES_PATHS; path++, check->open_fetches++) {
            struct topic_fetch fetch = {.selector = format_path(check, path, text),
                                        .limit = RETAINED,
                                        .history = mode_of(path) == TOPIC_SET_MESSAGE};
            sim_clients_say(
                check->clients, world, client, KIND_FETCH,
                sim_clients_correlation(MATTER_RETRIES, check->round * CHECK_RETRIES_PATHS + path),
                &topic_fetch_schema, &fetch, (struct span){0});
        }
    }
}

/* Checks one write that a node has. `last` holds each producer's previous one on that path. */
static void see_write(struct check_retries *check, struct world *world, uint32_t path,
                      uint32_t number, uint32_t last[CHECK_RETRIES_PRODUCERS])
{
    bool is_message = mode_of(path) == TOPIC_SET_MESSAGE;
    bool is_partitioned = check->kind == RETRIES_STORM || check->kind == RETRIES_MAJORITY;
    if (number <= check->first || number > check->count || check->writes[number - 1].path != path) {
        world_fail(world, "retries", "path %u has write %u, which nobody sent there", path, number);
        return;
    }
    struct retried_write *write = &check->writes[number - 1];
    if (write->seen == check->fetches && !(is_message && is_partitioned))
        world_fail(world, "retries", "write %u is on path %u twice", number, path);
    else if (number < last[write->producer] && (!is_message || check->kind == RETRIES_LOSS))
        world_fail(world, "retries", "write %u is on path %u after write %u", number, path,
                   last[write->producer]);
    write->seen = check->fetches;
    last[write->producer] = number;
}

static enum waiver waiver_of(const struct check_retries *check, const struct world *world,
                             const struct retried_write *write)
{
    bool is_message = mode_of(write->path) == TOPIC_SET_MESSAGE;
    if (check->kind == RETRIES_LOSS || (check->kind != RETRIES_STORM && world->min_members > 1) ||
        (check->kind == RETRIES_RETURNS && is_message))
        return WAIVER_NONE;
    char text[PATH_BYTES];
    return durability_waiver(world, is_message ? DURABILITY_HISTORY : DURABILITY_VALUE,
                             format_path(check, write->path, text), &write->version);
}

/* Checks that the node has each acknowledged write. A value must be some producer's last one. */
static void find_lost(const struct check_retries *check, struct world *world, uint32_t node,
                      uint32_t path, const uint32_t last[CHECK_RETRIES_PRODUCERS])
{
    bool is_empty = true;
    for (uint32_t i = 0; i < CHECK_RETRIES_PRODUCERS; i++)
        is_empty = is_empty && last[i] == 0;
    for (uint32_t number = check->first + 1; number <= check->count; number++) {
        struct retried_write *write = &check->writes[number - 1];
        if (write->path != path || !write->is_acknowledged)
            continue;
        bool is_replaced = mode_of(path) == TOPIC_SET_ANY && !is_empty &&
                           (last[write->producer] == 0 || last[write->producer] > number);
        bool is_kept = write->seen == check->fetches || is_replaced;
        enum waiver waiver = waiver_of(check, world, write);
        if (!write->is_counted)
            durability_count(world, waiver, is_kept);
        write->is_counted = true;
        if (!is_kept && waiver == WAIVER_NONE) {
            world_fail(world, "retries", "%s lacks the acknowledged write %u on path %u",
                       world->nodes[node].name, number, path);
            return;
        }
    }
}

static void fetched(struct check_retries *check, struct world *world, uint32_t client,
                    const struct message *message)
{
    uint32_t path = (uint32_t)message->correlation % CHECK_RETRIES_PATHS;
    uint32_t last[CHECK_RETRIES_PRODUCERS] = {0}, number;
    struct span body = message->body;
    struct topic_row row;
    enum error error;
    if ((uint32_t)message->correlation / CHECK_RETRIES_PATHS != check->round)
        return;
    check->fetches++;
    check->open_fetches--;
    while (schema_group_next(&topic_row_schema, &body, &row, &error)) {
        for (size_t at = 0; at + sizeof number <= row.value.bytes; at += sizeof number) {
            memcpy(&number, row.value.data + at, sizeof number);
            see_write(check, world, path, number, last);
        }
    }
    if (mode_of(path) != TOPIC_SET_MESSAGE || check->has_rule)
        find_lost(check, world, client, path, last);
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_retries *check = state;
    if (sim_clients_matter(message->correlation) != MATTER_RETRIES)
        return;
    if (message->kind == KIND_TOPIC)
        answered(check, world, message);
    else if (message->kind == KIND_TOPICS)
        fetched(check, world, client, message);
    else if (message->kind == KIND_DONE)
        check->has_rule = true;
}
