#include "tests/sim/workloads/defaults/data_clients.h"

/* A later write to a register would hide the loss of an earlier one. The clients therefore share a
 * small window of topics that moves on, so that every moment of a run leaves final values. */

#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "mesh/base/timer_wheel.h"
#include "proto/emit.h"
#include "proto/kind.h"

enum {
    FRAME_BYTES = 512,
    GRANT_EVERY = 64,
    RECONNECT_MS = 250,       /* at most; also the pause before a producer resends */
    SILENCE_MS = 3000,        /* then a producer tries another node */
    RETRY_TIMEOUT_MS = 12000, /* then it gives up; longer than any failure detection */
    WINDOW_TOPICS = 2,
    OLD_TOPIC_ONE_IN = 6,
    SESSION_EXPIRY_S = 86400,
};

/* A correlation is a write's number, or one of these. */
enum { CALL_HELLO = ACKNOWLEDGED_WRITES_MAX, CALL_SUBSCRIBE, CALL_FETCH_ALL };

static uint32_t draw(const struct data_clients *clients, uint32_t below)
{
    return (uint32_t)random_below(&clients->world->random[STREAM_TOPICS], below);
}

static uint32_t subscriber_of(const struct data_clients *clients)
{
    return 2 * clients->world->nodes_count;
}

static bool is_producer(const struct data_clients *clients, uint32_t client)
{
    return client >= clients->world->nodes_count && client != subscriber_of(clients);
}

static bool has_passed(const struct data_clients *clients, uint64_t since_ns, uint32_t ms)
{
    return clients->world->now_ns - since_ns > ms * MS_NS;
}

struct outgoing_call {
    enum kind kind;
    uint64_t correlation;
    const struct schema *schema;
    const void *fields;
    struct span body;
};

static void send_call(struct data_clients *clients, uint32_t client, struct outgoing_call call)
{
    uint8_t frame[FRAME_BYTES];
    struct writer out;
    writer_init(&out, frame, sizeof frame);
    envelope_encode(&(struct envelope){.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT},
                    &out);
    message_encode(call.schema, call.fields, (uint8_t)call.kind,
                   call.correlation != 0 ? MESSAGE_WANTS_ANSWER : 0, call.correlation,
                   call.body.bytes, &out);
    writer_span(&out, call.body);
    require(!out.is_bad);
    clients_send(clients->world, client, frame, sizeof frame - out.left, 0);
}

/* ---- writes ----------------------------------------------------------------------------------*/

static void end_write(struct data_clients *clients, uint32_t client, uint32_t number,
                      enum write_outcome outcome)
{
    static const char *const names[] = {"open", "acknowledged", "refused", "unknown"};
    struct recorded_write *write = &clients->check->writes[number];
    write->outcome = outcome;
    write->ended_ns = clients->world->now_ns;
    world_note(clients->world, "write %u is %s", number, names[outcome]);
    if (clients->all[client].write == number)
        clients->all[client].write = 0;
}

static void send_set(struct data_clients *clients, uint32_t client, uint32_t number,
                     struct span path)
{
    const struct data_client *self = &clients->all[client];
    const struct recorded_write *write = &clients->check->writes[number];
    const uint32_t values[] = {write->base, number};
    struct topic_set set = {.path = path, .type = VALUE_BINARY};
    if (write->kind == WRITE_APPEND) {
        set.mode = TOPIC_SET_APPEND;
    } else if (write->kind == WRITE_SWAP && write->base == 0) {
        set.constraint = TOPIC_CONSTRAINT_NO_TOPIC;
    } else if (write->kind == WRITE_SWAP && self->version.term != 0) {
        set.constraint = TOPIC_CONSTRAINT_VERSION_IS;
        set.term = self->version.term;
        set.instance = self->version.instance;
        set.n = self->version.n;
    } else if (write->kind == WRITE_SWAP) {
        set.constraint = TOPIC_CONSTRAINT_VALUE_IS;
        set.expected_bytes = sizeof write->base;
    }
    if (is_producer(clients, client)) {
        set.producer = (struct session_id){.instance = 1, .serial = client};
        set.seq = set.settled = number;
        set.age_ms = self->is_retry ? 1 + (clients->world->now_ns - write->invoked_ns) / MS_NS : 0;
    }
    struct span body =
        set.expected_bytes > 0 ? span_of(values, sizeof values) : span_of(&number, sizeof number);
    send_call(clients, client,
              (struct outgoing_call){KIND_SET, number, &topic_set_schema, &set, body});
}

static void send_write(struct data_clients *clients, uint32_t client, uint32_t number)
{
    static const char *const names[] = {"sets", "removes", "appends to", "swaps", "emits to"};
    struct data_client *self = &clients->all[client];
    struct recorded_write *write = &clients->check->writes[number];
    char text[ACKNOWLEDGED_PATH_BYTES];
    struct span path = check_acknowledged_path(write, text);
    const struct topic_remove removal = {.selector = path};
    const struct emit emit = {.path = path, .type = VALUE_BINARY, .delivery = EMIT_AT_LEAST_ONCE};
    write->node = self->node;
    world_note(clients->world, "write %u of client %u at %s %s %s, base %u", number, client,
               clients->world->nodes[self->node].name, names[write->kind], text, write->base);
    if (write->kind == WRITE_REMOVE)
        send_call(clients, client,
                  (struct outgoing_call){KIND_REMOVE, number, &topic_remove_schema, &removal, {}});
    else if (write->kind == WRITE_EMIT)
        send_call(clients, client,
                  (struct outgoing_call){KIND_EMIT, number, &emit_schema, &emit,
                                         span_of(&number, sizeof number)});
    else
        send_set(clients, client, number, path);
    self->sent_ns = clients->world->now_ns;
    self->is_awaiting = self->is_retry = true;
}

static uint32_t draw_topic(struct data_clients *clients, enum topic_family family)
{
    static const uint32_t writes_per_topic[FAMILIES] = {3, 16, 6, 12, UINT32_MAX};
    uint32_t window = clients->counts[family]++ / writes_per_topic[family];
    uint32_t topic = draw(clients, OLD_TOPIC_ONE_IN) == 0 ? draw(clients, window + 1)
                                                          : window + draw(clients, WINDOW_TOPICS);
    return topic % ACKNOWLEDGED_TOPICS_MAX;
}

static uint32_t begin_write(struct data_clients *clients, uint32_t client, enum topic_family family,
                            enum write_kind kind)
{
    struct data_client *self = &clients->all[client];
    uint32_t number = ++clients->check->count;
    require(number < ACKNOWLEDGED_WRITES_MAX);
    struct recorded_write *write = &clients->check->writes[number];
    *write = (struct recorded_write){.family = family,
                                     .kind = kind,
                                     .client = client,
                                     .topic = draw_topic(clients, family),
                                     .node = self->node,
                                     .invoked_ns = clients->world->now_ns};
    self->write = is_producer(clients, client) ? number : 0;
    self->is_retry = self->may_have_run = false;
    if (kind != WRITE_SWAP) {
        send_write(clients, client, number);
        return number;
    }
    char text[ACKNOWLEDGED_PATH_BYTES];
    const struct topic_fetch fetch = {.selector = check_acknowledged_path(write, text)};
    send_call(clients, client,
              (struct outgoing_call){KIND_FETCH, number, &topic_fetch_schema, &fetch, {}});
    self->sent_ns = clients->world->now_ns;
    self->is_awaiting = true;
    return number;
}

static const enum write_kind usual_kinds[FAMILIES] = {WRITE_SET, WRITE_APPEND, WRITE_SET,
                                                      WRITE_SWAP, WRITE_EMIT};

uint32_t data_clients_write(struct data_clients *clients, uint32_t node, enum topic_family family)
{
    if (clients->all[node].state != DATA_CLIENT_OPEN)
        return 0;
    return begin_write(clients, node, family, usual_kinds[family]);
}

/* The libraries resend neither removals nor messages of level 1. */
static void write_something(struct data_clients *clients, uint32_t client)
{
    bool retries = is_producer(clients, client);
    enum topic_family family = (enum topic_family)draw(clients, retries ? FAMILY_INBOX : FAMILIES);
    enum write_kind kind = usual_kinds[family];
    if (family == FAMILY_MIXED && draw(clients, 2) == 0)
        kind = WRITE_APPEND;
    if (family == FAMILY_REGISTER && !retries && draw(clients, 3) == 0)
        kind = WRITE_REMOVE;
    begin_write(clients, client, family, kind);
}

/* Sends a compare-and-set whose FETCH has been answered. */
static void take_base(struct data_clients *clients, uint32_t client, const struct message *message)
{
    uint32_t number = (uint32_t)message->correlation;
    struct recorded_write *write = &clients->check->writes[number];
    struct span body = message->body;
    struct topic_row row = {};
    enum error error;
    if (write->outcome != WRITE_OPEN)
        return;
    if (schema_group_next(&topic_row_schema, &body, &row, &error)) {
        require(row.value.bytes == sizeof write->base);
        memcpy(&write->base, row.value.data, sizeof write->base);
    }
    clients->all[client].version = draw(clients, 2) == 0
                                       ? (struct topic_version){row.term, row.instance, row.n}
                                       : (struct topic_version){};
    send_write(clients, client, number);
}

/* Follows "Retries" in docs/reference/protocol/topics.md. Returns false if the write is over. */
static bool plan_retry(struct data_client *self, const struct topic_result *result)
{
    self->is_awaiting = false;
    if (result->is_final) {
        self->is_retry = false;
        return !self->may_have_run;
    }
    self->may_have_run |= result->code == ERROR_OUTCOME_UNKNOWN;
    return result->code == ERROR_OUTCOME_UNKNOWN || result->code == ERROR_CLUSTER_REPARTITION;
}

static void take_result(struct data_clients *clients, uint32_t client, uint32_t number,
                        const struct topic_result *result)
{
    struct data_client *self = &clients->all[client];
    struct recorded_write *write = &clients->check->writes[number];
    world_note(clients->world, "write %u is answered %s, version %llx/%llx/%llu: %.*s", number,
               error_name(result->code), (unsigned long long)result->term,
               (unsigned long long)result->instance, (unsigned long long)result->n,
               (int)result->text.bytes,
               result->text.bytes == 0 ? "" : (const char *)result->text.data);
    if (write->outcome != WRITE_OPEN)
        return;
    write->code = result->code;
    if (self->write == number && plan_retry(self, result))
        return;
    /* A removal that reports no topic has promised nothing. */
    bool is_void = write->kind == WRITE_REMOVE && result->count == 0;
    bool is_unsure = error_may_have_run(result->code) ||
                     (self->may_have_run && result->code != ERROR_UNSATISFIED_CONSTRAINT);
    if (result->code == ERROR_OK)
        end_write(clients, client, number, is_void ? WRITE_UNKNOWN : WRITE_ACKNOWLEDGED);
    else
        end_write(clients, client, number, is_unsure ? WRITE_UNKNOWN : WRITE_REFUSED);
}

bool data_clients_are_busy(struct data_clients *clients)
{
    for (; clients->oldest_open <= clients->check->count; clients->oldest_open++) {
        const struct recorded_write *write = &clients->check->writes[clients->oldest_open];
        if (write->outcome != WRITE_OPEN)
            continue;
        if (!has_passed(clients, write->invoked_ns, DATA_CLIENTS_TIMEOUT_MS))
            return true;
        end_write(clients, write->client, clients->oldest_open, WRITE_UNKNOWN);
    }
    return false;
}

/* ---- connections -----------------------------------------------------------------------------*/

static void connect_client(struct data_clients *clients, uint32_t client)
{
    struct data_client *self = &clients->all[client];
    struct client_hello hello = {.version_min = WIRE_VERSION_MIN, .version_max = WIRE_VERSION_MAX};
    if (client == subscriber_of(clients)) {
        hello.name = span_text("subscriber");
        hello.expiry_s = SESSION_EXPIRY_S;
    }
    self->state = DATA_CLIENT_GREETING;
    self->received = 0;
    self->sent_ns = clients->world->now_ns;
    clients_connect(clients->world, client, self->node);
    send_call(clients, client,
              (struct outgoing_call){KIND_HELLO, CALL_HELLO, &client_hello_schema, &hello, {}});
}

static void on_lost(void *state, struct world *world, uint32_t client)
{
    struct data_clients *clients = state;
    struct data_client *self = &clients->all[client];
    self->state = DATA_CLIENT_AWAY;
    if (client == subscriber_of(clients))
        return;
    clients_wake_in(world, client, 1 + draw(clients, 2 * RECONNECT_MS));
    if (is_producer(clients, client)) {
        self->node = draw(clients, world->nodes_count);
        if (self->write != 0 && self->is_awaiting && !self->is_retry && !self->may_have_run)
            end_write(clients, client, self->write, WRITE_REFUSED); /* only its FETCH was sent */
        self->may_have_run |= self->is_awaiting;
        self->is_awaiting = false;
        return;
    }
    for (uint32_t number = clients->oldest_open; number <= clients->check->count; number++) {
        const struct recorded_write *write = &clients->check->writes[number];
        if (write->client == client && write->outcome == WRITE_OPEN)
            end_write(clients, client, number, WRITE_UNKNOWN);
    }
}

static void hang_up(struct data_clients *clients, uint32_t client)
{
    clients_hang_up(clients->world, client);
    on_lost(clients, clients->world, client);
}

static void advance_producer(struct data_clients *clients, uint32_t client)
{
    struct data_client *self = &clients->all[client];
    bool is_waiting =
        self->state == DATA_CLIENT_GREETING || (self->write != 0 && self->is_awaiting);
    if (is_waiting && has_passed(clients, self->sent_ns, SILENCE_MS))
        hang_up(clients, client);
    if (self->write == 0 || self->is_awaiting)
        return;
    if (has_passed(clients, clients->check->writes[self->write].invoked_ns, RETRY_TIMEOUT_MS))
        end_write(clients, client, self->write, self->may_have_run ? WRITE_UNKNOWN : WRITE_REFUSED);
    else if (self->state == DATA_CLIENT_OPEN)
        send_write(clients, client, self->write);
}

static void on_due(void *state, struct world *world, uint32_t client)
{
    struct data_clients *clients = state;
    struct data_client *self = &clients->all[client];
    uint32_t gap_ms = clients->gap_ms * 2 * world->nodes_count;
    if (is_producer(clients, client))
        advance_producer(clients, client);
    if (self->state == DATA_CLIENT_AWAY)
        connect_client(clients, client);
    else if (self->state == DATA_CLIENT_OPEN && self->write == 0 && gap_ms > 0)
        write_something(clients, client);
    if (gap_ms > 0 || self->write != 0 || self->state != DATA_CLIENT_OPEN)
        clients_wake_in(world, client, 1 + draw(clients, 2 * (gap_ms > 0 ? gap_ms : RECONNECT_MS)));
}

void data_clients_set_pace(struct data_clients *clients, uint32_t gap_ms)
{
    clients->gap_ms = gap_ms;
    for (uint32_t client = 0; client < subscriber_of(clients); client++)
        on_due(clients, clients->world, client);
}

static void grant_credit(struct data_clients *clients, uint32_t client)
{
    const struct client_grant grant = {.received_seq = clients->all[client].received,
                                       .messages_limit = UINT32_MAX,
                                       .bytes_limit = UINT32_MAX};
    send_call(clients, client,
              (struct outgoing_call){KIND_GRANT, 0, &client_grant_schema, &grant, {}});
}

/* A client writes as soon as it is admitted, when an outdated node would do the most harm. */
static void take_welcome(struct data_clients *clients, uint32_t client)
{
    const struct subscription subscription = {
        .selector = span_text("m/**"), .emitted = true, .delivery = EMIT_AT_LEAST_ONCE};
    clients->all[client].state = DATA_CLIENT_OPEN;
    grant_credit(clients, client);
    if (client != subscriber_of(clients))
        on_due(clients, clients->world, client);
    else if (!clients->is_subscribed)
        send_call(clients, client,
                  (struct outgoing_call){
                      KIND_SUBSCRIBE, CALL_SUBSCRIBE, &subscription_schema, &subscription, {}});
}

static void take_delivery(struct data_clients *clients, uint32_t client,
                          const struct message *message)
{
    struct emit_delivery delivery;
    require(schema_decode(&emit_delivery_schema, message->fields, &delivery) == ERROR_OK);
    check_acknowledged_delivery(clients->check, clients->world, message->body);
    const struct emit_ack ack = {.position = delivery.position};
    send_call(clients, client, (struct outgoing_call){KIND_ACK, 0, &emit_ack_schema, &ack, {}});
}

static void take_rows(struct data_clients *clients, uint32_t client, const struct message *message)
{
    struct data_client *self = &clients->all[client];
    struct topic_rows rows;
    require(schema_decode(&topic_rows_schema, message->fields, &rows) == ERROR_OK);
    if (message->correlation != CALL_FETCH_ALL && rows.code != ERROR_OK) {
        end_write(clients, client, (uint32_t)message->correlation, WRITE_REFUSED);
    } else if (message->correlation != CALL_FETCH_ALL) {
        take_base(clients, client, message);
    } else if (rows.code == ERROR_OK) {
        self->rows_bytes = message->body.bytes;
        self->rows = realloc(self->rows, self->rows_bytes + 1);
        require(self->rows != nullptr);
        if (self->rows_bytes > 0)
            memcpy(self->rows, message->body.data, self->rows_bytes);
    }
}

static void take_message(struct data_clients *clients, uint32_t client,
                         const struct message *message)
{
    struct topic_result result = {};
    struct client_error failure;
    uint32_t number = (uint32_t)message->correlation;
    if (message->kind == KIND_PING) {
        send_call(clients, client, (struct outgoing_call){.kind = KIND_PONG});
    } else if (message->kind == KIND_WELCOME) {
        take_welcome(clients, client);
    } else if (message->kind == KIND_REFUSED || message->kind == KIND_GOODBYE) {
        hang_up(clients, client);
    } else if (message->kind == KIND_DELIVER) {
        take_delivery(clients, client, message);
    } else if (message->kind == KIND_TOPICS) {
        take_rows(clients, client, message);
    } else if (message->kind == KIND_DONE && number == CALL_SUBSCRIBE) {
        clients->is_subscribed = true;
    } else if (message->kind == KIND_TOPIC) {
        require(schema_decode(&topic_result_schema, message->fields, &result) == ERROR_OK);
        take_result(clients, client, number, &result);
    } else if (message->kind == KIND_EMITTED) {
        take_result(clients, client, number, &result);
    } else if (message->kind == KIND_ERROR && number > 0 && number < CALL_HELLO) {
        require(schema_decode(&client_error_schema, message->fields, &failure) == ERROR_OK);
        take_result(clients, client, number,
                    &(struct topic_result){.code = failure.code, .text = failure.text});
    }
}

static void on_frame(void *state, struct world *, uint32_t client, struct span frame)
{
    struct data_clients *clients = state;
    struct data_client *self = &clients->all[client];
    struct reader reader;
    struct envelope envelope;
    struct message message;
    enum error error;
    reader_init(&reader, frame);
    require(envelope_decode(&reader, CHANNEL_CLIENT, &envelope) == ERROR_OK);
    while (self->state != DATA_CLIENT_AWAY && message_next(&reader, &message, &error)) {
        if (kind_is_numbered(message.kind) && ++self->received % GRANT_EVERY == 0)
            grant_credit(clients, client);
        take_message(clients, client, &message);
    }
}

static void ignore_end(void *, struct world *, uint32_t)
{
}

void data_clients_init(struct data_clients *clients, struct world *world,
                       struct check_acknowledged *check)
{
    require(world->nodes_count <= DATA_CLIENTS_NODES_MAX);
    *clients = (struct data_clients){.world = world, .check = check, .oldest_open = 1};
    for (uint32_t client = 0; client < subscriber_of(clients); client++)
        clients->all[client].node = client % world->nodes_count;
    (void)clients_new(world, subscriber_of(clients) + 1,
                      (struct clients_owner){.state = clients,
                                             .on_frame = on_frame,
                                             .on_lost = on_lost,
                                             .on_due = on_due,
                                             .on_gone = ignore_end});
}

void data_clients_clear(struct data_clients *clients)
{
    for (uint32_t node = 0; node < clients->world->nodes_count; node++) {
        free(clients->all[node].rows);
        clients->all[node].rows = nullptr;
    }
}

void data_clients_fetch_all(struct data_clients *clients)
{
    const struct topic_fetch fetch = {.selector = span_text(ACKNOWLEDGED_SELECTOR),
                                      .limit = FAMILIES * ACKNOWLEDGED_TOPICS_MAX};
    const struct outgoing_call call = {KIND_FETCH, CALL_FETCH_ALL, &topic_fetch_schema, &fetch, {}};
    data_clients_clear(clients);
    for (uint32_t node = 0; node < clients->world->nodes_count; node++)
        if (clients->all[node].state == DATA_CLIENT_OPEN)
            send_call(clients, node, call);
}

void data_clients_attach(struct data_clients *clients, uint32_t node)
{
    uint32_t client = subscriber_of(clients);
    if (clients->all[client].state != DATA_CLIENT_AWAY)
        return;
    world_note(clients->world, "the subscriber connects to %s", clients->world->nodes[node].name);
    clients->all[client].node = node;
    connect_client(clients, client);
}

void data_clients_detach(struct data_clients *clients)
{
    const struct client_goodbye goodbye = {.reason = CLOSE_REASON_CLOSED_BY_CLIENT, .detach = true};
    send_call(clients, subscriber_of(clients),
              (struct outgoing_call){KIND_GOODBYE, 0, &client_goodbye_schema, &goodbye, {}});
    hang_up(clients, subscriber_of(clients));
}

bool data_clients_is_attached(const struct data_clients *clients)
{
    return clients->is_subscribed && clients->all[subscriber_of(clients)].state == DATA_CLIENT_OPEN;
}
