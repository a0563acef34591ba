#include "tests/sim/checkers/check_ttls.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "mesh/write_timeouts.h"
#include "proto/topic.h"
#include "tests/sim/checkers/durability.h"

static const uint64_t MS = 1000000;

enum { PATH_BYTES = 32, DRIFT_MS = CHECK_TTLS_MS / 100 };

static bool has_ttl(uint32_t path)
{
    return path < CHECK_TTLS_PATHS - 1;
}

static struct span format_path(const struct check_ttls *check, uint32_t path, char text[PATH_BYTES])
{
    snprintf(text, PATH_BYTES, "ttl/%u/%u", check->round, path);
    return span_text(text);
}

/* Returns the index of one of this round's paths, or CHECK_TTLS_PATHS. */
static uint32_t find_path(const struct check_ttls *check, struct span name)
{
    char text[PATH_BYTES];
    uint32_t path = 0;
    while (path < CHECK_TTLS_PATHS && !span_equal(name, format_path(check, path, text)))
        path++;
    return path;
}

/* Returns the number of the write with that value; 0: none. */
static uint32_t number_in(const struct check_ttls *check, struct span value)
{
    uint32_t number = 0;
    if (value.bytes == sizeof number)
        memcpy(&number, value.data, sizeof number);
    return number <= check->count ? number : 0;
}

void check_ttls_begin_round(struct check_ttls *check, bool is_storm)
{
    check->round++;
    check->is_storm = check->may_be_early = is_storm;
    check->delay_ms = 0;
    memset(check->seen, 0, check->clients->observers * sizeof check->seen[0]);
}

void check_ttls_write(struct check_ttls *check, struct world *world, uint32_t client, uint32_t path)
{
    char text[PATH_BYTES];
    if (check->count == check->capacity) {
        check->capacity = check->capacity == 0 ? 256 : 2 * check->capacity;
        check->writes = realloc(check->writes, check->capacity * sizeof *check->writes);
        require(check->writes != NULL);
    }
    check->writes[check->count++] = (struct ttl_write){
        .path = path, .sent_ns = world->now_ns, .executed_ns = world->now_ns + SET_BEGIN_MS * MS};
    const struct topic_set set = {.path = format_path(check, path, text),
                                  .type = VALUE_BINARY,
                                  .ttl_ms = has_ttl(path) ? CHECK_TTLS_MS : 0};
    world_note(world, "value %u for %s", check->count, text);
    sim_clients_say(check->clients, world, client, KIND_SET,
                    sim_clients_correlation(MATTER_TTLS, check->count), &topic_set_schema, &set,
                    span_of(&check->count, sizeof check->count));
}

void check_ttls_fetch_all(struct check_ttls *check, struct world *world)
{
    const struct topic_fetch fetch = {.selector = span_text("ttl/**"), .limit = UINT32_MAX};
    check->open_fetches = 0;
    for (uint32_t client = 0; client < check->clients->observers; client++) {
        if (!sim_clients_is_present(check->clients, world, client))
            continue;
        check->open_fetches++;
        sim_clients_say(check->clients, world, client, KIND_FETCH,
                        sim_clients_correlation(MATTER_TTLS, 0), &topic_fetch_schema, &fetch,
                        (struct span){0});
    }
}

static void fetched(struct check_ttls *check, struct world *world, uint32_t client,
                    struct span body)
{
    struct topic_row row;
    enum error error;
    check->open_fetches--;
    while (schema_group_next(&topic_row_schema, &body, &row, &error)) {
        uint32_t number = number_in(check, row.value);
        if (number == 0 || find_path(check, row.path) == CHECK_TTLS_PATHS)
            continue;
        const struct ttl_write *write = &check->writes[number - 1];
        uint64_t due_ns =
            write->executed_ns + (CHECK_TTLS_MS + CHECK_TTLS_GRACE_MS + check->delay_ms) * MS;
        if (has_ttl(write->path) != (row.ttl_ms != 0))
            world_fail(world, "ttls", "%s has value %u with the wrong TTL",
                       world->nodes[client].name, number);
        else if (has_ttl(write->path) && (check->is_storm || world->now_ns > due_ns))
            world_fail(world, "ttls", "%s still has the expired value %u",
                       world->nodes[client].name, number);
    }
}

static enum waiver waiver_of(const struct check_ttls *check, const struct world *world,
                             const struct ttl_write *write)
{
    char text[PATH_BYTES];
    if (!check->may_be_early)
        return WAIVER_NONE;
    const struct span path = format_path(check, write->path, text);
    enum waiver waiver = durability_waiver(
        world, check->is_storm ? DURABILITY_TTL : DURABILITY_VALUE, path, &write->version);
    return waiver != WAIVER_NONE ? waiver
                                 : durability_restored_waiver(world, path, &write->version);
}

/* All writes to a path have the same TTL, so the one that expired is no older than this value. */
static void removed(struct check_ttls *check, struct world *world, uint32_t client, uint32_t path)
{
    uint32_t number = check->seen[client][path];
    check->seen[client][path] = 0;
    if (!has_ttl(path))
        fail_unless_forged(check->faults, world, "ttls", "a value without a TTL is removed");
    if (!has_ttl(path) || number == 0 || faults_can_forge(check->faults))
        return;
    uint64_t sent_ns = check->writes[number - 1].sent_ns;
    bool is_early = world->now_ns < sent_ns + (CHECK_TTLS_MS - DRIFT_MS) * MS;
    enum waiver waiver = waiver_of(check, world, &check->writes[number - 1]);
    durability_count(world, waiver, !is_early);
    if (is_early && waiver == WAIVER_NONE)
        world_fail(world, "ttls", "%s removes value %u before its TTL has run out",
                   world->nodes[client].name, number);
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_ttls *check = state;
    struct topic_update update;
    struct unsubscribed ended;
    struct topic_result result;
    uint32_t path, number = (uint32_t)message->correlation;
    bool is_answer = sim_clients_matter(message->correlation) == MATTER_TTLS;
    if (is_answer && message->kind == KIND_TOPICS) {
        fetched(check, world, client, message->body);
    } else if (is_answer && message->kind == KIND_TOPIC) {
        if (schema_decode(&topic_result_schema, message->fields, &result) == ERROR_OK &&
            result.code == ERROR_OK && number > 0 && number <= check->count)
            check->writes[number - 1].executed_ns = world->now_ns;
    } else if (message->kind == KIND_UPDATE) {
        if (schema_decode(&topic_update_schema, message->fields, &update) == ERROR_OK &&
            update.number == 0 && (path = find_path(check, update.path)) < CHECK_TTLS_PATHS) {
            number = check->seen[client][path] = number_in(check, message->body);
            if (number != 0)
                check->writes[number - 1].version =
                    (struct topic_version){update.term, update.instance, update.n};
        }
    } else if (message->kind == KIND_UNSUBSCRIBED) {
        if (schema_decode(&unsubscribed_schema, message->fields, &ended) == ERROR_OK &&
            (path = find_path(check, ended.path)) < CHECK_TTLS_PATHS)
            removed(check, world, client, path);
    }
}

static void on_open(void *state, struct world *world, uint32_t client)
{
    struct check_ttls *check = state;
    const struct subscription subscription = {.selector = span_text("ttl/**")};
    memset(check->seen[client], 0, sizeof check->seen[client]);
    sim_clients_say(check->clients, world, client, KIND_SUBSCRIBE,
                    sim_clients_correlation(MATTER_TTLS, 0), &subscription_schema, &subscription,
                    (struct span){0});
}

void check_ttls_init(struct check_ttls *check, const struct faults *faults,
                     struct sim_clients *clients)
{
    *check = (struct check_ttls){
        .faults = faults, .clients = clients, .is_storm = true, .may_be_early = true};
    check->seen = calloc(clients->observers, sizeof check->seen[0]);
    require(check->seen != NULL && clients->count == clients->observers);
    sim_clients_watch(clients, (struct sim_clients_watcher){
                                   .state = check, .on_heard = on_heard, .on_open = on_open});
}

void check_ttls_clear(struct check_ttls *check)
{
    free(check->writes);
    free(check->seen);
}
