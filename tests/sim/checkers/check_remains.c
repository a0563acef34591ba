#include "tests/sim/checkers/check_remains.h"

#include <inttypes.h>

#include "mesh/base/require.h"
#include "mesh/base/timer_wheel.h"
#include "proto/emit.h"
#include "proto/log.h"
#include "proto/topic.h"

enum { LOGS_MS = 11 * 60 * 1000, DELIVERY_MS = 500 };

static void on_forward(void *state, struct world *world, uint32_t node,
                       const struct envelope *envelope, const struct message *message)
{
    const struct check_remains *check = state;
    struct span heads = message->body;
    struct log_head head;
    enum error error;
    (void)envelope;
    while (message->kind == KIND_LOG_COLLECTED &&
           schema_group_next(&log_head_schema, &heads, &head, &error)) {
        for (uint32_t i = 0; i < check->count; i++) {
            if (check->departures[i].instance == head.writer && check->departures[i].is_overdue)
                world_fail(world, "remains", "%s still lists the log of %016" PRIx64,
                           world->nodes[node].name, head.writer);
        }
    }
}

void check_remains_init(struct check_remains *check, struct world *world)
{
    world_watch(world, (struct world_watcher){.state = check, .on_forward = on_forward});
}

void check_remains_emit(struct check_remains *check, struct caller *caller, uint32_t node)
{
    const struct emit emit = {.path = span_text("command"), .type = VALUE_STRING, .delivery = 1};
    const struct subscription subscription = {
        .selector = emit.path, .emitted = true, .delivery = 1};
    uint32_t before = caller->deliveries;
    caller_open(caller, node, "device");
    check->device = caller->session;
    (void)caller_call(caller, KIND_SUBSCRIBE, &subscription_schema, &subscription,
                      (struct span){0});
    (void)caller_call(caller, KIND_EMIT, &emit_schema, &emit, span_text("on"));
    world_run_ms(caller->world, DELIVERY_MS);
    if (caller->deliveries != before + 1)
        world_fail(caller->world, "churn", "one message is delivered %u times",
                   caller->deliveries - before);
    caller_close(caller);
}

void check_remains_departed(struct check_remains *check, const struct world *world, uint32_t node,
                            bool is_graceful)
{
    require(check->count < CHECK_REMAINS_DEPARTURES_MAX);
    for (uint32_t i = 0; i < check->count; i++)
        check->departures[i].is_overdue =
            world->now_ns - check->departures[i].at_ns > LOGS_MS * MS_NS;
    check->departures[check->count++] = (struct departure){.instance = world->nodes[node].instance,
                                                           .at_ns = world->now_ns,
                                                           .is_graceful = is_graceful};
}

static bool has_instance(const uint8_t *block, size_t bytes, uint64_t instance)
{
    for (size_t at = 0; at + sizeof instance <= bytes; at++) {
        struct reader reader;
        reader_init(&reader, span_of(block + at, sizeof instance));
        if (reader_u64(&reader) == instance)
            return true;
    }
    return false;
}

void check_remains_verify(struct check_remains *check, struct world *world, uint32_t node)
{
    struct mesh *mesh = core_mesh(world->nodes[node].core);
    uint32_t cursor = 0;
    size_t bytes;
    while ((bytes = mesh_persist_all_sessions(mesh, check->block, &cursor)) > 0) {
        for (uint32_t i = 0; i < check->count; i++) {
            const struct departure *gone = &check->departures[i];
            /* The ID of a session names the node that opened it. */
            if (gone->is_graceful && gone->instance != check->device.instance &&
                has_instance(check->block, bytes, gone->instance))
                world_fail(world, "remains", "a session on %s still names %016" PRIx64,
                           world->nodes[node].name, gone->instance);
        }
    }
}
