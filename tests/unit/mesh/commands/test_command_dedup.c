/* test_command_dedup.c - a command begins once, and each repeat gets the first answer. */
#include "mesh/commands/command_dedup.h"

#include <criterion/criterion.h>

#define S_NS UINT64_C(1000000000)

static struct mesh_config config;
static struct context context;
static struct command_dedup *dedup;

static void begin(void)
{
    mesh_config_defaults(&config);
    config.name = "a";
    config.cluster = "weft";
    config.zone = config.version = "";
    config.client_address = config.gossip_address = config.forward_address = "h:1";
    cr_assert(context_init(&context, &config));
    context.now_ns = S_NS;
    dedup = command_dedup_new(&context);
    cr_assert_not_null(dedup);
}

static void end(void)
{
    command_dedup_check(dedup);
    command_dedup_destroy(&dedup);
    arena_clear(&context.scratch);
    cr_assert_eq(context.memory.used[MEMORY_QUEUES], 0);
    context_clear(&context);
}

TestSuite(command_dedup, .init = begin, .fini = end);

static uint8_t id_bytes[COMMAND_ID_BYTES];

static struct span id(uint32_t number)
{
    memcpy(id_bytes, &number, sizeof number);
    return span_of(id_bytes, sizeof id_bytes);
}

static enum command_dedup_verdict start(uint32_t number, uint32_t *entry)
{
    return command_dedup_begin(dedup, id(number), 128, entry);
}

static void answer(uint32_t entry, uint32_t count, const char *rows)
{
    struct result result = {.code = ERROR_OK, .node = span_text("a"), .applied = count};
    command_dedup_store(dedup, entry, &result, span_text(rows));
}

Test(command_dedup, a_repeat_gets_the_whole_first_answer)
{
    uint32_t entry, again;
    cr_assert_eq(start(7, &entry), COMMAND_DEDUP_FRESH);
    cr_assert_eq(start(7, &again), COMMAND_DEDUP_RUNNING);
    answer(entry, 12, "rows");
    cr_assert_eq(start(7, &again), COMMAND_DEDUP_DONE);
    struct outgoing message;
    struct result result;
    command_dedup_recall(dedup, again, &message);
    cr_assert_eq(schema_decode(&result_schema, message.encoded_fields, &result), ERROR_OK);
    cr_assert_eq(result.applied, 12);
    cr_assert(span_equal(message.body, span_text("rows")));
    cr_assert_eq(start(8, &again), COMMAND_DEDUP_FRESH);
    answer(again, 1, "");
}

Test(command_dedup, is_remembered_for_a_minute_and_not_forgotten_at_work)
{
    uint32_t entry, other;
    cr_assert_eq(start(1, &entry), COMMAND_DEDUP_FRESH);
    context.now_ns += 59 * S_NS;
    answer(entry, 1, "");
    cr_assert_eq(start(1, &entry), COMMAND_DEDUP_DONE);
    context.now_ns += 2 * S_NS;
    cr_assert_eq(start(1, &entry), COMMAND_DEDUP_FRESH);
    context.now_ns += 600 * S_NS;
    cr_assert_eq(start(2, &other), COMMAND_DEDUP_FRESH);
    cr_assert_eq(start(1, &other), COMMAND_DEDUP_RUNNING, "it was never answered");
    answer(entry, 1, "");
    cr_assert_eq(start(1, &other), COMMAND_DEDUP_FRESH, "old, and answered now");
}

Test(command_dedup, at_its_limit_only_answered_commands_make_way)
{
    uint32_t entry, number = 0;
    while (start(number, &entry) == COMMAND_DEDUP_FRESH)
        number++;
    cr_assert_eq(number, 16384);
    cr_assert_eq(start(number, &entry), COMMAND_DEDUP_FULL);
    cr_assert_eq(start(5, &entry), COMMAND_DEDUP_RUNNING);
    answer(entry, 5, "");
    cr_assert_eq(start(5, &entry), COMMAND_DEDUP_DONE);
    cr_assert_eq(start(number, &entry), COMMAND_DEDUP_FRESH);
}

Test(command_dedup, without_memory_for_the_answer_nothing_is_begun)
{
    uint32_t entry;
    context.memory.limit[MEMORY_QUEUES] = 64;
    cr_assert_eq(start(1, &entry), COMMAND_DEDUP_FULL);
    context.memory.limit[MEMORY_QUEUES] = 1 << 20;
    cr_assert_eq(start(1, &entry), COMMAND_DEDUP_FRESH);
}
