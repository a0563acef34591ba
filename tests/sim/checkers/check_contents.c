#include "tests/sim/checkers/check_contents.h"

#include <inttypes.h>

#include "mesh/base/timer_wheel.h"
#include "proto/topic.h"

enum {
    CHANGES = 16,
    MESSAGES = 8,
    RETAINED = 100,
    TTL_MS = 20000,   /* long enough to be refreshed after a node has left with the value */
    EXPIRY_MS = 3000, /* around its deadline, a value may or may not exist */
};

/* Returns whether the write was executed. A node that was declared dead can have one refused by the
 * fence of mesh/topics/index/eras.h, and that one must leave no trace. */
static bool write_topic(struct caller *caller, enum kind kind, const struct schema *schema,
                        const void *fields, struct span body)
{
    struct topic_result result = {0};
    const struct message *answer = caller_call(caller, kind, schema, fields, body);
    if (schema_decode(&topic_result_schema, answer->fields, &result) != ERROR_OK ||
        (result.code != ERROR_OK && result.code != ERROR_CLUSTER_REPARTITION))
        world_fail(caller->world, "churn", "a write fails with %s",
                   error_name((enum error)result.code));
    return result.code == ERROR_OK;
}

static void change_value(struct check_contents *check, struct caller *caller)
{
    struct random *random = &caller->world->random[STREAM_TOPICS];
    uint64_t index = random_below(random, CHECK_CONTENTS_PATHS), way = random_below(random, 4);
    const char path[] = {'v', '/', (char)('a' + index), '\0'};
    const struct topic_remove removal = {.selector = span_text(path)};
    const struct topic_set set = {
        .path = span_text(path), .type = VALUE_BINARY, .ttl_ms = way == 1 ? TTL_MS : 0};
    uint64_t number = way == 0 ? 0 : ++check->written;
    bool is_executed = way == 0 ? write_topic(caller, KIND_REMOVE, &topic_remove_schema, &removal,
                                              (struct span){0})
                                : write_topic(caller, KIND_SET, &topic_set_schema, &set,
                                              span_of(&number, sizeof number));
    if (!is_executed)
        return;
    check->values[index] = (struct expected_value){
        .number = number,
        .expires_ns = set.ttl_ms == 0 ? 0 : caller->world->now_ns + TTL_MS * MS_NS};
    world_note(caller->world, "%s is %" PRIu64 ", TTL %" PRIu64, path, number, set.ttl_ms);
}

void check_contents_change(struct check_contents *check, struct caller *caller, uint32_t node)
{
    const struct topic_rule rule = {.selector = span_text("chat"), .last = RETAINED};
    const struct topic_set message = {
        .path = rule.selector, .type = VALUE_STRING, .mode = TOPIC_SET_MESSAGE};
    caller_open(caller, node, "");
    if (check->published == 0)
        (void)caller_call(caller, KIND_KEEP, &topic_rule_schema, &rule, (struct span){0});
    for (int i = 0; i < CHANGES; i++)
        change_value(check, caller);
    for (int i = 0; i < MESSAGES; i++)
        check->published +=
            write_topic(caller, KIND_SET, &topic_set_schema, &message, span_text("hello"));
    caller_close(caller);
}

static bool is_acceptable(const struct expected_value *value, uint64_t found, uint64_t now_ns)
{
    if (value->expires_ns == 0 || now_ns + EXPIRY_MS * MS_NS < value->expires_ns)
        return found == value->number;
    return found == 0 || (found == value->number && now_ns < value->expires_ns + EXPIRY_MS * MS_NS);
}

static struct span fetch_rows(struct caller *caller, const char *selector, bool is_history)
{
    const struct topic_fetch fetch = {.selector = span_text(selector), .history = is_history};
    return caller_call(caller, KIND_FETCH, &topic_fetch_schema, &fetch, (struct span){0})->body;
}

void check_contents_verify(const struct check_contents *check, struct caller *caller, uint32_t node,
                           const char *promise)
{
    struct world *world = caller->world;
    uint64_t found[CHECK_CONTENTS_PATHS] = {0};
    uint32_t messages = 0;
    struct topic_row row;
    enum error error;
    caller_open(caller, node, "");
    struct span rows = fetch_rows(caller, "v/**", false);
    while (schema_group_next(&topic_row_schema, &rows, &row, &error))
        memcpy(&found[row.path.data[2] - 'a'], row.value.data, sizeof found[0]);
    for (int i = 0; i < CHECK_CONTENTS_PATHS; i++) {
        if (!is_acceptable(&check->values[i], found[i], world->now_ns))
            world_fail(world, promise,
                       "%s has v/%c at %" PRIu64 ", but the last write was %" PRIu64,
                       world->nodes[node].name, 'a' + i, found[i], check->values[i].number);
    }
    rows = fetch_rows(caller, "chat", true);
    while (schema_group_next(&topic_row_schema, &rows, &row, &error))
        messages++;
    if (messages != (check->published < RETAINED ? check->published : RETAINED))
        world_fail(world, promise, "%s has %u of %u messages", world->nodes[node].name, messages,
                   check->published);
    caller_close(caller);
}
