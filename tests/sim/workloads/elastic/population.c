#include "tests/sim/workloads/elastic/population.h"

#include <stdio.h>

#include "mesh/base/require.h"
#include "proto/emit.h"
#include "proto/kind.h"

enum { LIMIT_MS = 60000, STEP_MS = 10, PAUSE_MS_MOST = 1000, EXPIRY_S = 86400 };
enum call { CALL_NONE, CALL_HELLO, CALL_SUBSCRIBE, CALL_BROADCAST, CALL_OTHER };

static uint32_t draw(struct population *population, uint32_t below)
{
    return (uint32_t)random_below(&population->world->random[STREAM_DEVICES], below);
}

static void send_message(struct population *population, uint32_t client, enum kind kind,
                         enum call call, const struct schema *schema, const void *fields,
                         struct span body)
{
    static uint8_t frame[POPULATION_PAYLOAD_BYTES_MAX + 1024];
    struct writer writer;
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&(struct envelope){.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT},
                    &writer);
    message_encode(schema, fields, (uint8_t)kind, call != CALL_NONE ? MESSAGE_WANTS_ANSWER : 0,
                   call, body.bytes, &writer);
    writer_span(&writer, body);
    require(!writer.is_bad);
    clients_send(population->world, client, frame, sizeof frame - writer.left, 0);
}

static struct span name_of(uint32_t client, char text[16])
{
    snprintf(text, 16, "d%u", client);
    return span_text(text);
}

static struct emit emit_to(struct span path)
{
    return (struct emit){.path = path, .type = VALUE_BINARY, .delivery = 1};
}

uint32_t population_connected_at(const struct population *population, uint32_t node)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < population->count; i++)
        count += population->all[i].is_dialed && population->all[i].node == node;
    return count;
}

/* Returns a ready node, or UINT32_MAX. */
static uint32_t choose_node(struct population *population, const struct resident *resident)
{
    uint32_t best = UINT32_MAX, lowest = UINT32_MAX;
    if (population->balancing == BALANCING_FIXED)
        return resident->node;
    for (uint32_t node = 0; node < population->world->nodes_count; node++) {
        const struct world_node *n = &population->world->nodes[node];
        uint32_t score = draw(population, 1000);
        if (population->balancing == BALANCING_LEAST)
            score += 1000 * population_connected_at(population, node);
        if (n->core != NULL && n->is_ready && !n->was_told_to_stop && score < lowest) {
            best = node;
            lowest = score;
        }
    }
    return best;
}

static void dial(struct population *population, uint32_t client)
{
    struct resident *resident = &population->all[client];
    const struct emit will = emit_to(span_text("wills"));
    uint32_t node = choose_node(population, resident);
    uint8_t group[64];
    char name[16];
    struct writer writer;
    if (node == UINT32_MAX) {
        clients_wake_in(population->world, client, PAUSE_MS_MOST);
        return;
    }
    writer_init(&writer, group, sizeof group);
    schema_group_encode(&emit_schema, &will, &writer);
    struct client_hello hello = {.version_min = WIRE_VERSION_MIN,
                                 .version_max = WIRE_VERSION_MAX,
                                 .name = name_of(client, name),
                                 .expiry_s = EXPIRY_S};
    if (!population->omits_wills) {
        hello.will = span_of(group, sizeof group - writer.left);
        hello.will_value = span_of(&client, sizeof client);
    }
    resident->node = node;
    resident->is_dialed = true;
    clients_connect(population->world, client, node);
    send_message(population, client, KIND_HELLO, CALL_HELLO, &client_hello_schema, &hello,
                 (struct span){0});
}

static void on_due(void *state, struct world *world, uint32_t client)
{
    struct population *population = state;
    const struct resident *resident = &population->all[client];
    const struct emit emit = emit_to(span_text("all"));
    uint32_t number = population->acknowledged + 1;
    if (resident->is_wanted && !resident->is_dialed)
        dial(population, client);
    if (client != 0)
        return;
    if (resident->is_open && population->is_publishing && !population->is_waiting) {
        population->is_waiting = true;
        send_message(population, 0, KIND_EMIT, CALL_BROADCAST, &emit_schema, &emit,
                     span_of(&number, sizeof number));
    }
    clients_wake_in(world, 0, 1 + draw(population, draw(population, 2) ? 20 : PAUSE_MS_MOST));
}

static void on_lost(void *state, struct world *world, uint32_t client)
{
    struct population *population = state;
    population->all[client].is_dialed = population->all[client].is_open = false;
    population->is_waiting &= client != 0;
    /* Some return only after their sessions were pushed, or just then. */
    clients_wake_in(world, client, 1 + draw(population, client % 4 == 1 ? 2500 : 300));
}

static void on_welcome(struct population *population, uint32_t client, struct span fields)
{
    struct resident *resident = &population->all[client];
    struct client_welcome welcome;
    char name[16];
    const struct span selectors[] = {name_of(client, name), span_text(client ? "all" : "wills")};
    require(schema_decode(&client_welcome_schema, fields, &welcome) == ERROR_OK);
    resident->is_open = true;
    if (resident->is_subscribed && !welcome.is_resumed)
        world_fail(population->world, "present", "the session of d%u is lost", client);
    send_message(population, client, KIND_GRANT, CALL_NONE, &client_grant_schema,
                 &(struct client_grant){.messages_limit = 1 << 20, .bytes_limit = 1 << 30},
                 (struct span){0});
    for (int i = 0; i < 2 && !resident->is_subscribed; i++)
        send_message(
            population, client, KIND_SUBSCRIBE, i == 0 ? CALL_OTHER : CALL_SUBSCRIBE,
            &subscription_schema,
            &(struct subscription){.selector = selectors[i], .emitted = true, .delivery = 1},
            (struct span){0});
}

static void on_delivery(struct population *population, uint32_t client,
                        const struct message *message)
{
    struct resident *resident = &population->all[client];
    struct emit_delivery delivery;
    uint32_t number;
    require(schema_decode(&emit_delivery_schema, message->fields, &delivery) == ERROR_OK);
    memcpy(&number, message->body.data, sizeof number);
    if (client == 0)
        world_fail(population->world, "nowill", "the will of d%u was emitted", number);
    else if (message->body.bytes > sizeof number)
        resident->parcels &= ~number;
    else if (number > resident->received + 1)
        world_fail(population->world, "durable", "d%u receives %u after %u", client, number,
                   resident->received);
    else if (number > resident->received)
        resident->received = number;
    send_message(population, client, KIND_ACK, CALL_NONE, &emit_ack_schema,
                 &(struct emit_ack){.position = delivery.position}, (struct span){0});
}

static void on_message(struct population *population, uint32_t client,
                       const struct message *message)
{
    struct client_goodbye goodbye;
    if (message->kind == KIND_PING) {
        send_message(population, client, KIND_PONG, CALL_NONE, NULL, NULL, (struct span){0});
    } else if (message->kind == KIND_WELCOME) {
        on_welcome(population, client, message->fields);
    } else if (message->kind == KIND_DELIVER) {
        on_delivery(population, client, message);
    } else if (message->kind == KIND_GOODBYE) {
        require(schema_decode(&client_goodbye_schema, message->fields, &goodbye) == ERROR_OK);
        population->all[client].is_open = false;
        population->all[client].evictions += goodbye.cause != GOODBYE_CAUSE_NONE;
    } else if (message->correlation == CALL_BROADCAST) {
        population->is_waiting = false;
        population->acknowledged += message->kind == KIND_EMITTED;
    } else if (message->correlation == CALL_SUBSCRIBE) {
        population->all[client].is_subscribed = message->kind == KIND_DONE;
    } else if (message->kind == KIND_EMITTED || message->kind == KIND_RESULT) {
        population->answers++;
    }
}

static void on_frame(void *state, struct world *world, uint32_t client, struct span frame)
{
    struct reader reader;
    struct envelope envelope;
    struct message message;
    enum error error;
    (void)world;
    reader_init(&reader, frame);
    require(envelope_decode(&reader, CHANNEL_CLIENT, &envelope) == ERROR_OK);
    while (message_next(&reader, &message, &error))
        on_message(state, client, &message);
}

static void on_gone(void *state, struct world *world, uint32_t connection)
{
    (void)state;
    (void)world;
    (void)connection;
}

void population_init(struct population *population, struct world *world)
{
    population->world = world;
    (void)clients_new(world, POPULATION_MAX,
                      (struct clients_owner){.state = population,
                                             .on_frame = on_frame,
                                             .on_lost = on_lost,
                                             .on_due = on_due,
                                             .on_gone = on_gone});
}

static bool is_complete(const struct population *population, uint32_t client)
{
    const struct resident *resident = &population->all[client];
    return resident->is_open && resident->is_subscribed && resident->parcels == 0 &&
           (client == 0 ? !population->is_waiting : resident->received >= population->acknowledged);
}

void population_verify(struct population *population)
{
    struct world *world = population->world;
    uint32_t client = 0;
    population->is_publishing = false;
    for (uint32_t i = 0; i < population->count; i++) {
        population->all[i].is_wanted = true;
        clients_wake_in(world, i, 1 + draw(population, 100));
    }
    for (uint32_t ms = 0; ms < LIMIT_MS && client < population->count && !world_has_failed(world);
         ms += STEP_MS) {
        world_run_ms(world, STEP_MS);
        while (client < population->count && is_complete(population, client))
            client++;
    }
    if (client < population->count && !world_has_failed(world))
        world_fail(world, "durable", "d%u is %s, and has %u of %u broadcasts%s", client,
                   population->all[client].is_open ? "connected" : "not connected",
                   population->all[client].received, population->acknowledged,
                   population->all[client].parcels != 0 ? ", but lacks a parcel" : "");
}

void population_create(struct population *population, uint32_t count, uint32_t online)
{
    const struct client_goodbye goodbye = {.reason = CLOSE_REASON_CLOSED_BY_CLIENT, .detach = true};
    require(count <= POPULATION_MAX && online > 0);
    population->count = count;
    population_verify(population);
    for (uint32_t client = online; client < count; client++) {
        population->all[client].is_wanted = false;
        send_message(population, client, KIND_GOODBYE, CALL_NONE, &client_goodbye_schema, &goodbye,
                     (struct span){0});
    }
    population->is_publishing = true;
    world_run_ms(population->world, 3 * PAUSE_MS_MOST);
}

static void call(struct population *population, enum kind kind, const struct schema *schema,
                 const void *fields, struct span body)
{
    struct world *world = population->world;
    uint32_t before = population->answers;
    send_message(population, 0, kind, CALL_OTHER, schema, fields, body);
    for (uint32_t ms = 0; population->answers == before && !world_has_failed(world); ms++) {
        world_run_ms(world, 1);
        if (ms == LIMIT_MS)
            world_fail(world, "service", "a message of kind %d is not answered", (int)kind);
    }
}

void population_send_parcel(struct population *population, uint32_t client)
{
    static uint32_t payload[POPULATION_PAYLOAD_BYTES_MAX / sizeof(uint32_t)];
    char name[16];
    const struct emit emit = emit_to(name_of(client, name));
    payload[0] = population->all[client].parcels + 1; /* the next bit */
    population->all[client].parcels |= payload[0];
    call(population, KIND_EMIT, &emit_schema, &emit, span_of(payload, sizeof payload));
}

void population_command(struct population *population, const struct command *command)
{
    call(population, KIND_COMMAND, &command_schema, command, (struct span){0});
}
