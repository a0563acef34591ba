#include "tests/sim/checkers/check_drains.h"

#include "proto/error.h"
#include "proto/request.h"

enum {
    STEP_MS = 20,
    KNOWN_MS = 1000,  /* until all nodes know a handler */
    DRAIN_MS = 14000, /* less than WORLD_DRAIN_MS: nothing here takes long */
    AGREE_MS = 60000,
};

static const char path[] = "e/drain"; /* any session may ask below e */

static struct span value_of(uint64_t number, uint8_t bytes[8])
{
    struct writer writer;
    writer_init(&writer, bytes, 8);
    writer_u64(&writer, number);
    return span_of(bytes, 8);
}

static bool is_ours(const struct message *message)
{
    struct reader reader;
    reader_init(&reader, message->body);
    return message->body.bytes == 8 && sim_clients_matter(reader_u64(&reader)) == MATTER_DRAIN;
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_drains *check = state;
    struct response response = {.type = VALUE_BINARY};
    if (!check->is_on)
        return;
    if (message->kind == KIND_MOVE && client == check->former) {
        check->is_told = true;
    } else if (message->kind == KIND_REQUEST && is_ours(message)) {
        sim_clients_say(check->clients, world, client, KIND_RESPONSE, message->correlation,
                        &response_schema, &response, (struct span){0});
    } else if (message->kind == KIND_RESPONSE &&
               sim_clients_matter(message->correlation) == MATTER_DRAIN) {
        check->answered++;
        if (schema_decode(&response_schema, message->fields, &response) != ERROR_OK ||
            response.outcome != ERROR_OK)
            world_fail(world, "drains", "a request ends with %s while the handler's node drains",
                       error_name(response.outcome));
    }
}

void check_drains_init(struct check_drains *check, struct sim_clients *clients)
{
    *check = (struct check_drains){.clients = clients};
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = check, .on_heard = on_heard});
}

bool check_drains_explains(const struct check_drains *check, uint32_t client,
                           enum close_reason reason)
{
    return check->is_on && client == check->former && reason == CLOSE_REASON_MOVED;
}

static void serve(struct check_drains *check, struct world *world, uint32_t client)
{
    const struct registration registration = {.kind = HANDLER_REQUEST, .path = span_text(path)};
    sim_clients_say(check->clients, world, client, KIND_REGISTER,
                    sim_clients_correlation(MATTER_DRAIN, 0), &registration_schema, &registration,
                    (struct span){0});
}

/* Has the observers of all nodes but one ask the handler. */
static void ask(struct check_drains *check, struct world *world, uint32_t except)
{
    for (uint32_t client = 0; client < check->clients->observers; client++) {
        uint64_t number = sim_clients_correlation(MATTER_DRAIN, check->asked + 1);
        const struct request request = {
            .path = span_text(path), .type = VALUE_BINARY, .timeout_ms = 5000};
        uint8_t bytes[8];
        if (client == except || !sim_clients_is_present(check->clients, world, client))
            continue;
        check->asked++;
        sim_clients_say(check->clients, world, client, KIND_REQUEST, number, &request_schema,
                        &request, value_of(number, bytes));
    }
}

/* Opens the second line: the other client takes over what HELLO needs. */
static void go(struct check_drains *check, struct world *world, uint32_t node)
{
    const struct sim_client *former = &check->clients->all[check->former];
    struct sim_client *next = &check->clients->all[check->next];
    next->state = CLIENT_APART;
    next->apart_ns = world->now_ns;
    next->session = former->session;
    next->epoch = former->epoch;
    next->reconnect_ms = former->reconnect_ms;
    next->can_move = true;
    memcpy(next->token, former->token, sizeof next->token);
    sim_clients_resume(check->clients, world, check->next, node);
}

/* Returns a client with a session after that one, or UINT32_MAX. */
static uint32_t client_after(const struct check_drains *check, const struct world *world,
                             uint32_t client)
{
    for (client++; client < check->clients->count; client++) {
        if (check->clients->all[client].can_move &&
            sim_clients_is_present(check->clients, world, client))
            return client;
    }
    return UINT32_MAX;
}

static uint32_t other_node(const struct check_drains *check, const struct world *world,
                           uint32_t except)
{
    for (uint32_t node = 0; node < check->clients->observers; node++) {
        if (node != except && sim_clients_is_present(check->clients, world, node))
            return node;
    }
    return UINT32_MAX;
}

static void run(struct check_drains *check, struct world *world, uint32_t node, uint32_t other)
{
    const struct sim_client *next = &check->clients->all[check->next];
    bool has_gone = false, serves = false;
    for (uint32_t ms = 0;
         ms < DRAIN_MS && world->nodes[node].core != NULL && !world_has_failed(world);
         ms += STEP_MS) {
        if (check->is_told && !has_gone)
            go(check, world, other);
        has_gone = check->is_told;
        if (has_gone && !serves && next->state == CLIENT_OPEN) {
            serve(check, world, check->next);
            serves = true;
        }
        ask(check, world, node);
        world_run_ms(world, STEP_MS);
    }
    world_run_ms(world, KNOWN_MS);
    if (world_has_failed(world))
        return;
    if (world->nodes[node].core != NULL)
        world_fail(world, "drains", "%s has not ended", world->nodes[node].name);
    else if (check->answered != check->asked)
        world_fail(world, "drains", "%u of %u requests are not answered",
                   check->asked - check->answered, check->asked);
}

void check_drains_probe(struct check_drains *check, struct world *world)
{
    check->former = client_after(check, world, check->clients->observers - 1);
    if (check->former == UINT32_MAX || world_has_failed(world))
        return;
    check->next = client_after(check, world, check->former);
    uint32_t node = check->clients->all[check->former].node, other = other_node(check, world, node);
    if (check->next == UINT32_MAX || other == UINT32_MAX)
        return;
    check->is_on = true;
    sim_clients_vanish(check->clients, world, check->next);
    serve(check, world, check->former);
    world_run_ms(world, KNOWN_MS);
    (world->drains_briefly ? world_stop : world_drain)(world, node);
    run(check, world, node, other);
    check->is_on = false;
    sim_clients_leave(check->clients, world, check->next);
    if (world_has_failed(world))
        return;
    world_start(world, node);
    if (!world_run_until(world, world_agrees, AGREE_MS) && !world_has_failed(world))
        world_fail(world, "drains", "%s is not known to all after its restart",
                   world->nodes[node].name);
}
