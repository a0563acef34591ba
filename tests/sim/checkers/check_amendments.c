#include "tests/sim/checkers/check_amendments.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/durability.h"
#include "tests/sim/workloads/movers.h"

enum {
    RETAINED = 10000,
    /* One more path has a rule without room to spare, so any amendment that counted would evict. */
    FULL_PATH = CHECK_AMENDMENTS_PATHS - 1,
    FULL_MESSAGES = 4,
    REPLAYED = 5,
    RECENT = 40,   /* writes among which a target is drawn, so that amendments often meet */
    CONTESTED = 4, /* a round's first writes, which both sides of a partition keep replacing */
    PATH_BYTES = 32,
    FETCH_IS_FINAL = 1 << 30, /* in a correlation, beside the round and path */
};

static struct span format_path(const struct check_amendments *check, uint32_t path,
                               char text[PATH_BYTES])
{
    snprintf(text, PATH_BYTES, "chat/%u/%u%s", check->round, path,
             path == FULL_PATH ? "/full" : "");
    return span_text(text);
}

static void say(struct check_amendments *check, struct world *world, uint32_t client,
                enum kind kind, uint32_t number, const struct schema *schema, const void *fields)
{
    sim_clients_say(check->clients, world, client, kind,
                    sim_clients_correlation(MATTER_AMENDMENTS, number), schema, fields,
                    (struct span){0});
}

void check_amendments_begin_round(struct check_amendments *check, bool is_storm)
{
    check->round++;
    check->full_messages = 0;
    check->first = check->count;
    check->is_storm = is_storm;
}

void check_amendments_keep(struct check_amendments *check, struct world *world, uint32_t client)
{
    const struct topic_rule rule = {.selector = span_text("chat/**"), .last = RETAINED};
    const struct topic_rule full = {.selector = span_text("chat/+/+/full"), .last = FULL_MESSAGES};
    check->has_rule = false;
    say(check, world, client, KIND_KEEP, 0, &topic_rule_schema, &full);
    say(check, world, client, KIND_KEEP, 1, &topic_rule_schema, &rule);
}

static void send_write(struct check_amendments *check, struct world *world, uint32_t client,
                       struct amendment_write write)
{
    char text[PATH_BYTES];
    if (check->count == check->capacity) {
        check->capacity = check->capacity == 0 ? 256 : 2 * check->capacity;
        check->writes = realloc(check->writes, check->capacity * sizeof *check->writes);
        require(check->writes != NULL);
    }
    check->writes[check->count++] = write;
    struct amendment_write *target = &check->writes[write.message - 1];
    const struct topic_set set = {.path = format_path(check, write.path, text),
                                  .type = VALUE_BINARY,
                                  .mode = TOPIC_SET_MESSAGE,
                                  .term = target->version.term,
                                  .instance = target->version.instance,
                                  .n = target->version.n,
                                  .amends = write.kind != AMENDMENT_PUBLISH,
                                  .is_erased = write.kind == AMENDMENT_ERASE};
    target->may_be_erased = target->may_be_erased || set.is_erased;
    world_note(world, "write %u of kind %d for message %u on %s", check->count, (int)write.kind,
               write.message, text);
    sim_clients_say(check->clients, world, client, KIND_SET,
                    sim_clients_correlation(MATTER_AMENDMENTS, check->count), &topic_set_schema,
                    &set, span_of(&check->count, set.is_erased ? 0 : sizeof check->count));
}

static void send_fetch(struct check_amendments *check, struct world *world, uint32_t client,
                       uint32_t path, uint32_t flags)
{
    char text[PATH_BYTES];
    const struct topic_fetch fetch = {.selector = format_path(check, path, text),
                                      .limit = flags == 0 ? RECENT : RETAINED,
                                      .history = true};
    say(check, world, client, KIND_FETCH, flags | (check->round * CHECK_AMENDMENTS_PATHS + path),
        &topic_fetch_schema, &fetch);
}

void check_amendments_act(struct check_amendments *check, struct world *world, uint32_t client)
{
    uint32_t path = movers_draw(world, CHECK_AMENDMENTS_PATHS), choice = movers_draw(world, 8);
    uint32_t back = movers_draw(world, RECENT);
    uint32_t message =
        back < check->count - check->first ? check->writes[check->count - 1 - back].message : 0;
    struct amendment_write write = {.path = path, .message = check->count + 1};
    if (choice == 0) {
        send_fetch(check, world, client, path, 0);
        return;
    }
    if (choice == 2 && check->count - check->first >= CONTESTED)
        message = check->writes[check->first + back % CONTESTED].message;
    if (choice <= 4 && message != 0 && check->writes[message - 1].version.term != 0)
        write = (struct amendment_write){.kind = choice == 1 ? AMENDMENT_ERASE : AMENDMENT_REPLACE,
                                         .path = check->writes[message - 1].path,
                                         .message = message};
    else if (path == FULL_PATH && ++check->full_messages > FULL_MESSAGES)
        write.path = back % FULL_PATH;
    send_write(check, world, client, write);
}

void check_amendments_fetch_all(struct check_amendments *check, struct world *world)
{
    check->open_fetches = 0;
    check->sweeps++;
    for (uint32_t client = 0; client < check->clients->observers; client++) {
        if (!sim_clients_is_present(check->clients, world, client))
            continue;
        for (uint32_t path = 0; path < CHECK_AMENDMENTS_PATHS; path++, check->open_fetches++)
            send_fetch(check, world, client, path, FETCH_IS_FINAL);
    }
}

static void answered(struct check_amendments *check, const struct message *message)
{
    uint32_t number = (uint32_t)message->correlation;
    struct topic_result result;
    if (number == 0 || number > check->count ||
        schema_decode(&topic_result_schema, message->fields, &result) != ERROR_OK ||
        result.code != ERROR_OK)
        return;
    struct amendment_write *write = &check->writes[number - 1];
    struct amendment_write *target = &check->writes[write->message - 1];
    write->version = (struct topic_version){result.term, result.instance, result.n};
    if (write->kind == AMENDMENT_ERASE)
        target->erasure = number;
    if (write->kind == AMENDMENT_REPLACE &&
        (target->replacement == 0 ||
         topic_version_compare(&write->version, &check->writes[target->replacement - 1].version) >
             0))
        target->replacement = number;
}

static bool has_delivered_erasure(const struct check_amendments *check,
                                  const struct amendment_write *message, uint32_t node)
{
    return message->erased_in != NULL &&
           message->erased_in[node] == 1 + check->clients->all[node].life;
}

/* Checks a value that a node serves as a message's content. Returns its write; 0: unknown. */
static uint32_t see_content(const struct check_amendments *check, struct world *world,
                            uint32_t node, struct span value)
{
    uint32_t number = 0;
    if (value.bytes == sizeof number)
        memcpy(&number, value.data, sizeof number);
    if (number == 0 || number > check->count) {
        fail_unless_forged(check->faults, world, "amendments", "%s serves what nobody wrote",
                           world->nodes[node].name);
        return 0;
    }
    uint32_t message = check->writes[number - 1].message;
    if (has_delivered_erasure(check, &check->writes[message - 1], node))
        fail_unless_forged(check->faults, world, "amendments",
                           "%s serves message %u after its erasure", world->nodes[node].name,
                           message);
    return number;
}

static void note_erasure(struct check_amendments *check, uint32_t node,
                         const struct topic_update *update)
{
    const struct topic_version version = {update->amends_term, update->amends_instance,
                                          update->amends_n};
    for (uint32_t i = check->count; i > check->first; i--) {
        struct amendment_write *message = &check->writes[i - 1];
        if (topic_version_compare(&message->version, &version) != 0)
            continue;
        if (message->erased_in == NULL)
            message->erased_in = calloc(check->clients->observers, sizeof message->erased_in[0]);
        require(message->erased_in != NULL);
        message->erased_in[node] = 1 + check->clients->all[node].life;
    }
}

static enum waiver waiver_of(const struct check_amendments *check, const struct world *world,
                             uint32_t number)
{
    const struct amendment_write *write = &check->writes[number - 1];
    char text[PATH_BYTES];
    if (!check->is_storm)
        return WAIVER_NONE;
    return durability_waiver(world, DURABILITY_HISTORY, format_path(check, write->path, text),
                             &write->version);
}

static bool is_erased_anywhere(const struct check_amendments *check, const struct world *world,
                               const struct amendment_write *message)
{
    for (uint32_t node = 0; node < check->clients->observers; node++) {
        if (sim_clients_is_present(check->clients, world, node) &&
            has_delivered_erasure(check, message, node))
            return true;
    }
    return message->erasure != 0 && waiver_of(check, world, message->erasure) == WAIVER_NONE;
}

/* A replacement without an answer may have any version. */
static bool is_outdated(const struct check_amendments *check, const struct amendment_write *message,
                        uint32_t number)
{
    return message->replacement != 0 && message->replacement != number &&
           check->writes[number - 1].version.term != 0;
}

/* Checks a row in quiet, when all nodes must agree. */
static void see_final(struct check_amendments *check, struct world *world, uint32_t node,
                      uint32_t number)
{
    uint32_t published = check->writes[number - 1].message;
    struct amendment_write *message = &check->writes[published - 1];
    const char *name = world->nodes[node].name;
    if (is_erased_anywhere(check, world, message))
        world_fail(world, "amendments", "%s has the erased message %u", name, published);
    else if (is_outdated(check, message, number) &&
             waiver_of(check, world, message->replacement) == WAIVER_NONE)
        world_fail(world, "amendments", "%s shows message %u as %u, not as %u", name, published,
                   number, message->replacement);
    else if (message->shown_at == check->sweeps && message->shown != number)
        world_fail(world, "amendments", "%s shows message %u as %u, and another node as %u", name,
                   published, number, message->shown);
    message->shown = number;
    message->shown_at = check->sweeps;
    message->seen = check->fetches;
}

/* Checks that the last fetch has returned each acknowledged message, and counts the obligations. */
static void find_lost(const struct check_amendments *check, struct world *world, uint32_t node,
                      uint32_t path)
{
    for (uint32_t i = check->first; i < check->count; i++) {
        struct amendment_write *write = &check->writes[i];
        if (write->kind != AMENDMENT_PUBLISH || write->path != path || write->version.term == 0)
            continue;
        bool is_shown = write->seen == check->fetches;
        bool is_kept = is_shown ? write->erasure == 0 && !is_outdated(check, write, write->shown)
                                : write->may_be_erased;
        uint32_t amendment = write->erasure != 0 ? write->erasure : write->replacement;
        enum waiver waiver = waiver_of(check, world, is_shown && !is_kept ? amendment : i + 1);
        if (!write->is_counted)
            durability_count(world, waiver, is_kept);
        write->is_counted = true;
        if (!is_shown && !is_kept && waiver == WAIVER_NONE)
            world_fail(world, "amendments", "%s lacks message %u, which nobody erased",
                       world->nodes[node].name, i + 1);
    }
}

static void fetched(struct check_amendments *check, struct world *world, uint32_t node,
                    const struct message *answer)
{
    uint32_t path =
        ((uint32_t)answer->correlation & ~(uint32_t)FETCH_IS_FINAL) % CHECK_AMENDMENTS_PATHS;
    bool is_final = (answer->correlation & FETCH_IS_FINAL) != 0;
    struct span body = answer->body;
    struct topic_row row;
    enum error error;
    check->fetches++;
    check->open_fetches -= is_final ? 1 : 0;
    while (schema_group_next(&topic_row_schema, &body, &row, &error)) {
        uint32_t number = see_content(check, world, node, row.value);
        if (is_final && number != 0)
            see_final(check, world, node, number);
    }
    if (is_final && check->has_rule)
        find_lost(check, world, node, path);
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_amendments *check = state;
    struct topic_update update;
    if (sim_clients_matter(message->correlation) == MATTER_AMENDMENTS) {
        if (message->kind == KIND_TOPIC)
            answered(check, message);
        else if (message->kind == KIND_TOPICS)
            fetched(check, world, client, message);
        else if (message->kind == KIND_DONE && (uint32_t)message->correlation != 0)
            check->has_rule = true;
    } else if (message->kind == KIND_UPDATE &&
               schema_decode(&topic_update_schema, message->fields, &update) == ERROR_OK &&
               update.number != 0) {
        if (update.is_erased)
            note_erasure(check, client, &update);
        else
            (void)see_content(check, world, client, message->body);
    }
}

static void on_open(void *state, struct world *world, uint32_t client)
{
    const struct subscription subscription = {
        .selector = span_text("chat/**"), .last = 1 + REPLAYED, .amendments = true};
    say(state, world, client, KIND_SUBSCRIBE, 0, &subscription_schema, &subscription);
}

void check_amendments_init(struct check_amendments *check, const struct faults *faults,
                           struct sim_clients *clients)
{
    *check = (struct check_amendments){.faults = faults, .clients = clients, .is_storm = true};
    sim_clients_watch(clients, (struct sim_clients_watcher){
                                   .state = check, .on_heard = on_heard, .on_open = on_open});
}

void check_amendments_clear(struct check_amendments *check)
{
    for (uint32_t i = 0; i < check->count; i++)
        free(check->writes[i].erased_in);
    free(check->writes);
}
