#include "tests/unit/mesh/durable/devices.h"

#include <stdio.h>

#include "mesh/durable/durable_state.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/tenants.h"

enum { PATIENCE_MS = 15000 };

/* Waits in steps that begin short. */
#define AWAIT(condition)                                                                           \
    for (uint64_t waited_ms = 0; !(condition); waited_ms += waited_ms / 8 + 1) {                   \
        cr_assert_lt(waited_ms, PATIENCE_MS, "%s", #condition);                                    \
        cluster_wait_ms(waited_ms / 8 + 1);                                                        \
    }

void devices_begin(void)
{
    cluster_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.will_grace_ms = DEVICES_GRACE_MS;
}

static void await_ready(uint32_t node)
{
    AWAIT(mesh_stage(cluster_nodes[node].mesh) == MESH_READY);
}

void devices_start(uint32_t nodes)
{
    for (uint32_t node = 0; node < nodes; node++)
        cluster_start(node);
    for (uint32_t node = 0; node < nodes; node++)
        await_ready(node);
    cluster_wait_ms(500);
}

void devices_restart(uint32_t node, uint32_t seed)
{
    struct cluster_node *restarted = &cluster_nodes[node];
    if (restarted->mesh != NULL)
        cluster_crash(node);
    restarted->config.random_seed[1]++;
    restarted->config.seeds = seed != node;
    restarted->seed = seed;
    restarted->is_stopped = false;
    cluster_start(node);
    await_ready(node);
}

uint32_t devices_hello(uint32_t node, struct device device)
{
    const struct emit will = {
        .path = span_text("status"), .type = VALUE_STRING, .delivery = 1, .retain = true};
    struct client_hello hello = {
        .version_min = 1,
        .version_max = 1,
        .name = span_text(device.name == NULL ? "pump" : device.name),
        .credentials = span_text(device.principal == NULL ? "" : "eyJh.eyJi.c2ln"),
        .expiry_s = device.expiry_s,
        .will_delay_s = device.will_delay_s,
        .window = device.window,
        .keepalive_s = device.keepalive_s,
        .ping_interval_s = device.ping_interval_s,
        .is_fresh = device.is_fresh,
        .resends_calls = device.resends_calls,
    };
    uint8_t bytes[64];
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    if (device.has_will) {
        schema_group_encode(&emit_schema, &will, &writer);
        hello.will = span_of(bytes, sizeof bytes - writer.left);
        hello.will_value = span_text("offline");
    }
    uint32_t client = cluster_connect(node);
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    if (device.principal != NULL)
        tenants_verify(device.principal, "", "");
    return client;
}

const char *devices_answer(uint32_t client)
{
    struct client_welcome welcome;
    struct client_refused refused;
    AWAIT(cluster_letters(client, KIND_WELCOME) + cluster_letters(client, KIND_REFUSED) > 0);
    const struct message *message = cluster_find(client, KIND_REFUSED, 0);
    if (message != NULL) {
        cr_assert_eq(schema_decode(&client_refused_schema, message->fields, &refused), ERROR_OK);
        return error_name(refused.code);
    }
    message = cluster_find(client, KIND_WELCOME, 0);
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    cluster_clients[client].session = welcome.session;
    return welcome.is_resumed ? "resumed" : "new";
}

static uint32_t log_in(uint32_t node, struct device device, const char *expected)
{
    uint32_t client = devices_hello(node, device);
    const char *answer = devices_answer(client);
    cr_assert_str_eq(answer, expected, "%s", answer);
    cluster_wait_ms(20);
    return client;
}

uint32_t devices_open(uint32_t node, struct device device)
{
    return log_in(node, device, "new");
}

uint32_t devices_resume(uint32_t node, struct device device)
{
    return log_in(node, device, "resumed");
}

uint32_t devices_subscriber(uint32_t node, uint8_t level)
{
    uint32_t client = devices_open(node, DURABLE());
    SUBSCRIBE(client, "jobs/+", .delivery = level);
    return client;
}

uint32_t devices_witness(uint32_t node)
{
    uint32_t client = emitters_open(node);
    SUBSCRIBE(client, "status", .delivery = 1);
    return client;
}

void devices_goodbye(uint32_t client, struct client_goodbye goodbye)
{
    goodbye.reason = CLOSE_REASON_CLOSED_BY_CLIENT;
    cluster_say(client, KIND_GOODBYE, 0, &client_goodbye_schema, &goodbye, (struct span){0});
    cluster_wait_ms(5);
}

enum close_reason devices_closed(uint32_t client)
{
    const struct message *message = cluster_find(client, KIND_GOODBYE, 0);
    struct client_goodbye goodbye = {.reason = 0};
    if (message != NULL)
        cr_assert_eq(schema_decode(&client_goodbye_schema, message->fields, &goodbye), ERROR_OK);
    return (enum close_reason)goodbye.reason;
}

void devices_await(uint32_t client, enum kind kind)
{
    AWAIT(cluster_letters(client, kind) > 0);
}

void devices_emit(uint32_t client, uint8_t level, const char *value)
{
    EMIT(client, "jobs/a", value, .delivery = level);
    AWAIT(cluster_letters(client, KIND_EMITTED) + cluster_letters(client, KIND_ERROR) > 0);
    EXPECT(client, "ok");
}

const char *devices_values(uint32_t client)
{
    static char text[1024];
    size_t bytes = 0;
    text[0] = text[1] = '\0';
    for (size_t i = 0; i < cluster_clients[client].unacked_count; i++) {
        const struct message *message = &cluster_clients[client].letters[i].message;
        if (message->kind == KIND_DELIVER && message->body.bytes > 0)
            bytes += (size_t)snprintf(text + bytes, sizeof text - bytes, " %.*s",
                                      (int)message->body.bytes, (const char *)message->body.data);
        cr_assert_lt(bytes, sizeof text);
    }
    cluster_forget(client);
    return text + 1;
}

uint64_t devices_total(enum counter counter)
{
    uint64_t total = 0;
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        total += cluster_nodes[node].mesh == NULL ? 0 : cluster_count(node, counter);
    return total;
}

uint32_t devices_replicas_at(uint32_t node)
{
    const struct slots *all = &cluster_nodes[node].mesh->services->durable->table.named;
    const struct named *named;
    uint32_t replicas = 0;
    for (uint32_t cursor = 0; (named = slots_next(all, &cursor)) != NULL;)
        replicas += named->session == NULL;
    return replicas;
}

void devices_await_adoption(uint64_t count)
{
    AWAIT(devices_total(COUNTER_sessions_adopted) >= count);
}

void devices_await_replicas(void)
{
    AWAIT(devices_total(COUNTER_sessions_unreplicated) == 0);
}

bool devices_have_mark(uint32_t node, uint64_t origin)
{
    const struct emitter *emitter = cluster_nodes[node].mesh->services->emitter;
    for (uint32_t slot = 0; slot < sessions_used(emitter->env.sessions); slot++) {
        struct recipient *recipient = emitter->recipients.by_slot[slot];
        if (recipient != NULL && marks_find(&recipient->inbox.marks, origin) != NULL)
            return true;
    }
    return false;
}
