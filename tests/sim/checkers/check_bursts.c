#include "tests/sim/checkers/check_bursts.h"

#include <stdio.h>

#include "mesh/base/require.h"
#include "proto/missing.h"
#include "proto/request.h"
#include "proto/topic.h"
#include "tests/sim/workloads/movers.h"
#include "tests/sim/workloads/speech.h"

enum { CREDIT_MESSAGES = 8, CALL = BURST_ITEMS_MAX + 1 /* the correlation of calls */ };

static void send_message(const struct check_bursts *check, struct world *world, uint32_t role,
                         struct saying message)
{
    static uint8_t frame[SPEECH_FRAME_BYTES];
    struct writer writer;
    bool wants_answer =
        message.correlation != 0 && kind_is_numbered(message.kind) && message.kind != KIND_RESPONSE;
    speech_begin(&writer, frame);
    message_encode(message.schema, message.fields, (uint8_t)message.kind,
                   wants_answer ? MESSAGE_WANTS_ANSWER : 0, message.correlation, message.body.bytes,
                   &writer);
    writer_span(&writer, message.body);
    require(!writer.is_bad);
    clients_send(world, check->first_line + role, frame, sizeof frame - writer.left, 0);
}

static void grant_credit(struct check_bursts *check, struct world *world, uint32_t role)
{
    struct burst_client *client = &check->clients[role];
    const struct client_grant grant = {.received_seq = client->received,
                                       .messages_limit = CREDIT_MESSAGES,
                                       .bytes_limit = UINT32_MAX};
    client->granted = client->received;
    send_message(
        check, world, role,
        (struct saying){.kind = KIND_GRANT, .schema = &client_grant_schema, .fields = &grant});
}

static struct burst_item *item_of(struct check_bursts *check, struct span path)
{
    uint32_t index = 0;
    for (size_t i = 0; i < path.bytes; i++)
        index = path.data[i] == '/' ? 0 : 10 * index + (uint32_t)(path.data[i] - '0');
    require(index < BURST_ITEMS_MAX);
    return &check->items[index];
}

static void receive_request(struct check_bursts *check, struct world *world, uint32_t role,
                            const struct message *message)
{
    static const uint8_t value[BURST_RESPONSE_BYTES_MAX];
    struct request request;
    require(request_read(message, &request) == ERROR_OK);
    item_of(check, request.path)->is_executed = true;
    if (check->clients[role].is_hung)
        return;
    check->clients[role].handled++;
    send_message(check, world, role,
                 (struct saying){.kind = KIND_RESPONSE,
                                 .correlation = message->correlation,
                                 .schema = &response_schema,
                                 .fields = &(struct response){.type = VALUE_BINARY},
                                 .body = span_of(value, check->response_bytes)});
}

static void receive_response(struct check_bursts *check, struct world *world,
                             const struct message *message)
{
    struct response response;
    require(schema_decode(&response_schema, message->fields, &response) == ERROR_OK &&
            message->correlation - 1 < BURST_ITEMS_MAX);
    struct burst_item *item = &check->items[message->correlation - 1];
    if (item->has_outcome || (item->is_executed && !error_may_have_run(response.outcome)))
        world_fail(world, "bursts", "the outcome %s is repeated or untrue",
                   error_name(response.outcome));
    item->has_outcome = true;
    check->outcomes++;
    check->successes += response.outcome == ERROR_OK;
}

static void receive_topic(struct check_bursts *check, struct world *world,
                          const struct message *message)
{
    struct topic_update update;
    struct unsubscribed end;
    struct missing_topic notice;
    if (message->kind == KIND_UPDATE) {
        require(schema_decode(&topic_update_schema, message->fields, &update) == ERROR_OK);
        if (message->body.data[0] < item_of(check, update.path)->value)
            world_fail(world, "bursts", "a value goes backward");
        item_of(check, update.path)->value = message->body.data[0];
    } else if (message->kind == KIND_UNSUBSCRIBED) {
        require(schema_decode(&unsubscribed_schema, message->fields, &end) == ERROR_OK);
        item_of(check, end.path)->value = 0;
    } else if (message->kind == KIND_MISSING_TOPIC) {
        require(schema_decode(&missing_topic_schema, message->fields, &notice) == ERROR_OK);
        check->notices++;
        if (++item_of(check, notice.selector)->notices > 1)
            world_fail(world, "bursts", "a missing topic is reported twice");
    }
}

static void receive_reply(struct burst_client *client, struct world *world,
                          const struct message *message)
{
    struct topic_result result = {.code = message->kind == KIND_DONE ? ERROR_OK : ERROR_INTERNAL};
    if (message->kind == KIND_TOPIC)
        require(schema_decode(&topic_result_schema, message->fields, &result) == ERROR_OK);
    if (result.code != ERROR_OK)
        world_fail(world, "bursts", "a call fails with %s", error_name(result.code));
    client->calls--;
}

static void on_frame(void *state, struct world *world, uint32_t line, struct span frame)
{
    struct check_bursts *check = state;
    uint32_t role = line - check->first_line;
    struct burst_client *client = &check->clients[role];
    size_t envelope = envelope_bytes(CHANNEL_CLIENT);
    struct reader reader;
    struct message message;
    enum error error;
    reader_init(&reader, span_of(frame.data + envelope, frame.bytes - envelope));
    while (message_next(&reader, &message, &error)) {
        client->received += kind_is_numbered(message.kind);
        if (message.kind == KIND_WELCOME) {
            client->is_open = true;
            client->calls--;
            grant_credit(check, world, role);
        } else if (message.kind == KIND_PING) {
            send_message(check, world, role, (struct saying){.kind = KIND_PONG});
        } else if (message.kind == KIND_REQUEST) {
            receive_request(check, world, role, &message);
        } else if (message.kind == KIND_RESPONSE) {
            receive_response(check, world, &message);
        } else if (message.correlation == CALL && message.kind != KIND_CANCEL) {
            receive_reply(client, world, &message);
        } else {
            receive_topic(check, world, &message);
        }
    }
}

static void on_lost(void *state, struct world *world, uint32_t line)
{
    struct check_bursts *check = state;
    struct burst_client *client = &check->clients[line - check->first_line];
    client->is_open = false;
    if (!client->may_close)
        world_fail(world, "bursts", "client %u was closed although it reads", line);
}

void check_bursts_init(struct check_bursts *check, struct world *world)
{
    check->first_line = clients_add_guests(
        world, BURST_ROLES,
        (struct clients_owner){.state = check, .on_frame = on_frame, .on_lost = on_lost});
}

void check_bursts_open(struct check_bursts *check, struct world *world)
{
    const struct client_hello hello = {.version_min = WIRE_VERSION_MIN,
                                       .version_max = WIRE_VERSION_MAX};
    *check = (struct check_bursts){.first_line = check->first_line};
    for (enum burst_role role = 0; role < BURST_ROLES; role++) {
        clients_connect(world, check->first_line + role, movers_draw_node(world, UINT32_MAX));
        check_bursts_call(check, world, role, KIND_HELLO, &client_hello_schema, &hello,
                          (struct span){0});
    }
}

void check_bursts_close(struct check_bursts *check, struct world *world)
{
    for (uint32_t role = 0; role < BURST_ROLES; role++) {
        check->clients[role].may_close = true;
        if (check->clients[role].is_open)
            clients_hang_up(world, check->first_line + role);
    }
}

void check_bursts_call(struct check_bursts *check, struct world *world, enum burst_role role,
                       enum kind kind, const struct schema *schema, const void *fields,
                       struct span body)
{
    check->clients[role].calls++;
    send_message(
        check, world, role,
        (struct saying){
            .kind = kind, .correlation = CALL, .schema = schema, .fields = fields, .body = body});
}

void check_bursts_request(struct check_bursts *check, struct world *world, uint32_t item,
                          uint32_t timeout_ms)
{
    char path[16];
    snprintf(path, sizeof path, "a/%u", item);
    const struct request request = {
        .path = span_text(path), .type = VALUE_BINARY, .timeout_ms = timeout_ms};
    send_message(check, world, BURST_USER,
                 (struct saying){.kind = KIND_REQUEST,
                                 .correlation = item + 1,
                                 .schema = &request_schema,
                                 .fields = &request});
}

void check_bursts_run(struct check_bursts *check, struct world *world, uint32_t ms)
{
    for (uint32_t passed = 0; passed < ms && !world_has_failed(world); passed += BURST_STEP_MS) {
        for (uint32_t role = 0; role < BURST_ROLES; role++) {
            const struct burst_client *client = &check->clients[role];
            if (client->is_open && !client->is_paused && client->granted < client->received)
                grant_credit(check, world, role);
        }
        world_run_ms(world, BURST_STEP_MS);
    }
}
