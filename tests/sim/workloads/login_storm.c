#include "tests/sim/workloads/login_storm.h"

#include <stdio.h>

#include "mesh/base/require.h"
#include "proto/emit.h"
#include "proto/kind.h"

enum {
    DEVICES_MAX = 512,
    OPERATOR = DEVICES_MAX - 1,
    GRACE_MS = 2000, /* a simulated node checks 50 passwords in that time */
    CONNECT_TIMEOUT_MS = 4000,
    POSTPONED_MS_MAX = 120000,
    DETECTION_MS = 15000,
};

struct device {
    uint32_t node, generation; /* the latter is part of its name */
    bool is_durable, has_will, is_impostor, retries;
    bool is_open, is_resumed;
    uint16_t refusal;
};

static uint32_t draw(struct world *world, uint32_t bound)
{
    return (uint32_t)random_below(&world->random[STREAM_LOGINS], bound);
}

static void send_message(struct world *world, uint32_t client, enum kind kind,
                         const struct client_hello *hello)
{
    uint8_t frame[512];
    struct writer writer;
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&(struct envelope){.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT},
                    &writer);
    message_encode(hello == NULL ? NULL : &client_hello_schema, hello, (uint8_t)kind, 0, 0, 0,
                   &writer);
    require(!writer.is_bad);
    clients_send(world, client, frame, sizeof frame - writer.left, 0);
}

static void hang_up(struct world *world, uint32_t client)
{
    if (world->clients->lines[client].connection != 0)
        clients_hang_up(world, client);
}

static void connect_device(struct device *devices, struct world *world, uint32_t client)
{
    struct device *device = &devices[client];
    char user[16], name[16] = "";
    uint8_t will[64];
    struct writer writer;
    snprintf(user, sizeof user, "d%u", client);
    if (client != OPERATOR)
        snprintf(name, sizeof name, "n%u", device->generation);
    writer_init(&writer, will, sizeof will);
    if (device->has_will)
        schema_group_encode(&emit_schema,
                            &(struct emit){.path = span_text(user), .type = VALUE_BINARY}, &writer);
    const struct client_hello hello = {
        .version_min = WIRE_VERSION_MIN,
        .version_max = WIRE_VERSION_MAX,
        .principal = span_text(user),
        .credentials = span_text(device->is_impostor ? "guess" : user),
        .name = span_text(name),
        .is_fresh = !device->is_durable && client != OPERATOR,
        .expiry_s = device->is_durable ? 3600 : 0,
        .will = span_of(will, sizeof will - writer.left),
    };
    device->is_open = false;
    device->refusal = ERROR_OK;
    hang_up(world, client);
    clients_connect(world, client, device->node);
    send_message(world, client, KIND_HELLO, &hello);
    if (device->is_impostor) /* it leaves before it can be denied */
        hang_up(world, client);
    clients_wake_in(world, client, CONNECT_TIMEOUT_MS);
}

static void on_frame(void *state, struct world *world, uint32_t client, struct span frame)
{
    struct device *device = (struct device *)state + client;
    struct reader reader;
    struct envelope envelope;
    struct message message;
    struct client_welcome welcome;
    struct client_refused refused;
    enum error error;
    reader_init(&reader, frame);
    require(envelope_decode(&reader, CHANNEL_CLIENT, &envelope) == ERROR_OK);
    while (message_next(&reader, &message, &error)) {
        if (message.kind == KIND_PING) {
            send_message(world, client, KIND_PONG, NULL);
        } else if (message.kind == KIND_WELCOME) {
            require(schema_decode(&client_welcome_schema, message.fields, &welcome) == ERROR_OK);
            device->is_open = true;
            device->is_resumed = welcome.is_resumed;
        } else if (message.kind == KIND_REFUSED) {
            require(schema_decode(&client_refused_schema, message.fields, &refused) == ERROR_OK);
            device->refusal = refused.code;
        }
    }
}

static void on_lost(void *state, struct world *world, uint32_t client)
{
    ((struct device *)state)[client].is_open = false;
    clients_wake_in(world, client, 1 + draw(world, GRACE_MS / 4));
}

static void on_due(void *state, struct world *world, uint32_t client)
{
    struct device *devices = state;
    if (devices[client].retries && !devices[client].is_open)
        connect_device(devices, world, client);
}

static void on_gone(void *state, struct world *world, uint32_t connection)
{
    (void)state;
    (void)world;
    (void)connection;
}

static void expect(struct world *world, bool holds, const char *check, const char *failure)
{
    if (!holds && !world_has_failed(world))
        world_fail(world, check, "%s", failure);
}

static bool log_in(struct device *devices, struct world *world, uint32_t client)
{
    const struct device *device = &devices[client];
    connect_device(devices, world, client);
    for (int ms = 0; ms < DETECTION_MS && !device->is_open && device->refusal == ERROR_OK; ms += 10)
        world_run_ms(world, 10);
    return device->is_open;
}

static void settle(struct world *world)
{
    expect(world, world_run_until(world, world_agrees, 60000), "logins", "members do not agree");
    world_run_ms(world, 5000);
}

static uint64_t count_wills(const struct world *world)
{
    return world_counter(world, COUNTER_wills_emitted) + world_counter(world, COUNTER_wills_denied);
}

/* Restarts each node that has no clients, so that the offline sessions there change hosts. */
static void restart_idle_nodes(struct world *world)
{
    for (uint32_t node = 2; node < world->nodes_count && node != world->spare; node++) {
        if (draw(world, 2) == 0)
            world_stop(world, node);
        else
            world_crash(world, node);
        world_run_ms(world, DETECTION_MS);
        world_start(world, node);
        settle(world);
    }
}

/* I87. All devices lose node 0 and queue at node 1, except device 0, which an impostor replaces. */
static void check_wills(struct device *devices, struct world *world, uint32_t fleet)
{
    for (uint32_t i = 0; i < fleet; i++) {
        devices[i] = (struct device){.is_durable = draw(world, 2) == 0, .has_will = true};
        expect(world, log_in(devices, world, i), "logins", "a first login fails");
        devices[i].node = 1;
        devices[i].retries = true;
        devices[i].generation = devices[i].is_durable ? 0 : draw(world, 2);
    }
    devices[0].is_impostor = true;
    world_run_ms(world, 2000);
    if (draw(world, 2) == 0)
        world_stop(world, 0);
    else
        world_crash(world, 0);
    world_run_ms(world, POSTPONED_MS_MAX / 2);
    for (uint32_t i = 1; i < fleet; i++)
        expect(world, devices[i].is_open && devices[i].is_resumed == devices[i].is_durable,
               "logins", "a device is not back in its session");
    expect(world, count_wills(world) == 0, "wills",
           "a client that awaited its check caused a will");
    expect(world, world_counter(world, COUNTER_wills_postponed) > 0, "sometimes",
           "no will was postponed");
    uint64_t end_ns = world->now_ns + (POSTPONED_MS_MAX / 2 + DETECTION_MS) * UINT64_C(1000000);
    restart_idle_nodes(world);
    while (world->now_ns < end_ns && !world_has_failed(world))
        world_run_ms(world, 100);
    expect(world, count_wills(world) == 1, "wills", "an impostor has suppressed a will");
}

/* I86. Further devices fill node 1, and some of them leave their sessions offline. */
static void check_full_node(struct device *devices, struct world *world, uint32_t fleet)
{
    uint32_t end = fleet, connected = fleet - 1;
    for (; end < OPERATOR; end++) {
        devices[end] = (struct device){.node = 1, .is_durable = true};
        if (!log_in(devices, world, end))
            break;
        if (draw(world, 4) == 0)
            hang_up(world, end);
        else
            connected++;
    }
    expect(world, devices[end].refusal == ERROR_LIMIT_REACHED && connected <= world->sessions_max,
           "capacity", "no login was refused at sessions.max");
    expect(world, end >= world->sessions_max, "capacity", "a login was refused below sessions.max");
    devices[OPERATOR].node = 1;
    expect(world, log_in(devices, world, OPERATOR), "capacity", "a full node refuses an operator");
    for (uint32_t i = 1; i < end; i++) {
        expect(world, devices[i].is_open, "capacity", "a full node has ended a connection");
        devices[i].retries = false;
        if (devices[i].is_durable)
            expect(world, log_in(devices, world, i) && devices[i].is_resumed, "capacity",
                   "a full node does not resume a session");
    }
}

void login_storm_run(struct world *world)
{
    struct device devices[DEVICES_MAX] = {0};
    uint32_t fleet = 80 + draw(world, 60);
    world->auth_chain = "users";
    world->will_grace_ms = GRACE_MS;
    world->sessions_max = 2 * fleet + draw(world, 20);
    world->network.spread_ns = draw(world, 10) * UINT64_C(1000000);
    (void)clients_new(world, DEVICES_MAX,
                      (struct clients_owner){.state = devices,
                                             .on_frame = on_frame,
                                             .on_lost = on_lost,
                                             .on_due = on_due,
                                             .on_gone = on_gone});
    for (uint32_t node = 0; node < world->nodes_count && node != world->spare; node++)
        world_start(world, node);
    settle(world);
    check_wills(devices, world, fleet);
    check_full_node(devices, world, fleet);
}
