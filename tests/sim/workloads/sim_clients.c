#include "tests/sim/workloads/sim_clients.h"

/* What a client knows, it was told: its session by WELCOME, what it serves by DONE. An answer that
 * does not fit is the node's fault, and ends the run: the check is called "sessions". */

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "proto/client.h"
#include "proto/pack.h"
#include "proto/request.h"
#include "tests/sim/workloads/speech.h"

const char *const sim_clients_paths[SIM_CLIENTS_PATHS] = {
    "a", "a/b", "a/b/c", "a/b/d", "a/x", "b", "b/c", "b/c/d/e", "c", "d/e", "d/e/f", "e"};
const char *const sim_clients_gaps[SIM_CLIENTS_GAPS] = {"gap", "gap/a", "gap/a/b"};

enum {
    GRANT_EVERY = 256,
    GRANT_MESSAGES = 1024,
    GRANT_BYTES = 1024 * 1024,
    BURST_FRAME_MESSAGES = 32,
};

static void on_frame(void *state, struct world *world, uint32_t client, struct span frame);
static void on_lost(void *state, struct world *world, uint32_t client);
static void on_due(void *state, struct world *world, uint32_t client);
static void on_delivered(void *state, struct world *world, uint32_t client, uint64_t asked,
                         uint64_t stood_ns);
static void on_gone(void *state, struct world *world, uint32_t connection);

struct sim_clients *sim_clients_new(struct world *world, uint32_t visitors, uint32_t readers)
{
    struct sim_clients *clients = calloc(1, sizeof *clients);
    require(clients != NULL);
    clients->observers = world->nodes_count;
    clients->readers = clients->observers + visitors;
    clients->count = clients->readers + readers;
    clients->grant_every = GRANT_EVERY;
    clients->all = calloc(clients->count, sizeof *clients->all);
    clients->speech = speech_new();
    require(clients->all != NULL);
    clients_new(world, clients->count,
                (struct clients_owner){.state = clients,
                                       .on_frame = on_frame,
                                       .on_lost = on_lost,
                                       .on_due = on_due,
                                       .on_delivered = on_delivered,
                                       .on_gone = on_gone});
    return clients;
}

void sim_clients_destroy(struct sim_clients **clients)
{
    for (uint32_t client = 0; *clients != NULL && client < (*clients)->count; client++)
        unacked_clear(&(*clients)->all[client].unacked);
    if (*clients != NULL) {
        free((*clients)->all);
        free((*clients)->speech);
    }
    free(*clients);
    *clients = NULL;
}

void sim_clients_watch(struct sim_clients *clients, struct sim_clients_watcher watcher)
{
    require(clients->watchers_count < SIM_CLIENTS_WATCHERS_MAX);
    clients->watchers[clients->watchers_count++] = watcher;
}

bool sim_clients_is_present(const struct sim_clients *clients, const struct world *world,
                            uint32_t client)
{
    const struct sim_client *record = &clients->all[client];
    const struct world_node *node = &world->nodes[record->node];
    return record->state == CLIENT_OPEN && world_is_running(world, record->node) &&
           node->life == record->life && !node->is_apart;
}

uint32_t sim_clients_of_session(const struct sim_clients *clients, struct session_id session)
{
    for (uint32_t client = 0; client < clients->count; client++)
        if (clients->all[client].state == CLIENT_OPEN &&
            session_id_equal(clients->all[client].session, session))
            return client;
    return UINT32_MAX;
}

/* ---- saying ----------------------------------------------------------------------------------*/

void sim_clients_say(struct sim_clients *clients, struct world *world, uint32_t client,
                     enum kind kind, uint64_t correlation, const struct schema *schema,
                     const void *fields, struct span body)
{
    speech_say(clients, world, client,
               &(struct saying){kind, correlation, schema, fields, body, 0, 0});
}

void sim_clients_ask(struct sim_clients *clients, struct world *world, uint32_t client,
                     enum kind kind, uint64_t correlation, const struct schema *schema,
                     const void *fields, struct span body)
{
    speech_say(clients, world, client,
               &(struct saying){kind, correlation, schema, fields, body, correlation, 0});
}

static void hello_say(struct sim_clients *clients, struct world *world, uint32_t client,
                      const struct client_hello *hello, struct span properties)
{
    sim_clients_say(clients, world, client, KIND_HELLO, sim_clients_correlation(MATTER_GREETING, 1),
                    &client_hello_schema, hello, properties);
}

static const struct client_hello plain_hello = {.version_min = WIRE_VERSION_MIN,
                                                .version_max = WIRE_VERSION_MAX};

static bool takes_paths(const struct world *world, uint32_t client, const struct sim_client *record)
{
    return world->mixes_paths && record->takes_packs && (client + record->visit) % 4 != 0;
}

void sim_clients_call(struct sim_clients *clients, struct world *world, uint32_t client,
                      uint32_t node, uint32_t team, uint32_t reconnect_ms)
{
    static const char *const teams[] = {"", "red", "blue", "green"};
    struct sim_client *record = &clients->all[client];
    require(record->state == CLIENT_AWAY);
    unacked_clear(&record->unacked);
    *record = (struct sim_client){.state = CLIENT_CALLING,
                                  .node = node,
                                  .life = world->nodes[node].life,
                                  .visit = record->visit + 1,
                                  .line = record->line + 1,
                                  .team = team,
                                  .takes_packs = (client + record->visit) % 3 != 0,
                                  .reconnect_ms = reconnect_ms,
                                  .since_ns = world->now_ns,
                                  .registrations = record->registrations,
                                  .can_move = clients->are_movers && client >= clients->observers,
                                  .credit = GRANT_MESSAGES};
    clients_connect(world, client, node);
    struct client_hello hello = plain_hello;
    hello.client_type = span_text("c");
    hello.environment = span_text("simulated");
    hello.reconnect_ms = reconnect_ms;
    hello.takes_packs = record->takes_packs;
    hello.takes_paths = takes_paths(world, client, record);
    hello.can_move = record->can_move;
    for (uint32_t i = 0; i < clients->watchers_count; i++)
        if (clients->watchers[i].on_hello != NULL)
            clients->watchers[i].on_hello(clients->watchers[i].state, world, client, &hello);
    record->returns_at_once = hello.returns_at_once;
    struct property property = {.key = span_text("team"), .value = span_text(teams[record->team])};
    uint8_t body[64];
    struct writer writer;
    writer_init(&writer, body, sizeof body);
    if (record->team != 0)
        schema_group_encode(&property_schema, &property, &writer);
    for (uint32_t i = 0; i < clients->watchers_count; i++)
        if (clients->watchers[i].on_called != NULL)
            clients->watchers[i].on_called(clients->watchers[i].state, world, client);
    hello_say(clients, world, client, &hello, span_of(body, sizeof body - writer.left));
}

void sim_clients_resume(struct sim_clients *clients, struct world *world, uint32_t client,
                        uint32_t node)
{
    struct sim_client *record = &clients->all[client];
    require(record->state == CLIENT_APART);
    record->state = CLIENT_RESUMING;
    record->was_told_last = false;
    record->since_ns = world->now_ns;
    record->dialled = node;
    record->dialled_life = world->nodes[node].life;
    record->line++;
    clients_connect(world, client, node);
    struct client_hello hello = plain_hello;
    hello.session = record->session;
    hello.token = span_of(record->token, sizeof record->token);
    hello.reconnect_ms = record->reconnect_ms;
    hello.received_seq = record->received;
    hello.can_move = record->can_move;
    hello.returns_at_once = record->returns_at_once;
    hello.epoch = record->epoch;
    hello_say(clients, world, client, &hello, (struct span){0});
}

static void over(struct sim_clients *clients, struct world *world, uint32_t client)
{
    for (uint32_t i = 0; i < clients->watchers_count; i++)
        if (clients->watchers[i].on_over != NULL)
            clients->watchers[i].on_over(clients->watchers[i].state, world, client);
    clients->all[client].state = CLIENT_AWAY;
    clients->all[client].held = 0;
    clients->all[client].creates = clients->all[client].asks_to_create = 0;
    clients->all[client].decides = clients->all[client].asks_to_decide = false;
    clients->all[client].since_ns = world->now_ns;
}

/* The line is gone; whether the session is, the client's state says. */
static void line_ended(struct sim_clients *clients, struct world *world, uint32_t client)
{
    struct sim_client *record = &clients->all[client];
    bool waits = record->state == CLIENT_RESUMING ||
                 (record->state == CLIENT_OPEN && record->reconnect_ms > 0);
    if (!waits) {
        over(clients, world, client);
        return;
    }
    if (record->state == CLIENT_OPEN)
        record->apart_ns = world->now_ns;
    record->state = CLIENT_APART;
    record->was_told_last = false; /* not of its session */
    record->since_ns = world->now_ns;
}

void sim_clients_break(struct sim_clients *clients, struct world *world, uint32_t client,
                       enum line_break how)
{
    clients_break(world, client, how);
    line_ended(clients, world, client);
}

void sim_clients_leave(struct sim_clients *clients, struct world *world, uint32_t client)
{
    struct client_goodbye goodbye = {.reason = CLOSE_REASON_CLOSED_BY_CLIENT};
    sim_clients_say(clients, world, client, KIND_GOODBYE, 0, &client_goodbye_schema, &goodbye,
                    (struct span){0});
    clients->all[client].state = CLIENT_LEAVING;
    clients->all[client].since_ns = world->now_ns;
}

void sim_clients_vanish(struct sim_clients *clients, struct world *world, uint32_t client)
{
    if (clients->all[client].state == CLIENT_AWAY)
        return;
    clients_hang_up(world, client);
    over(clients, world, client);
}

void sim_clients_register(struct sim_clients *clients, struct world *world, uint32_t client,
                          enum kind kind, uint32_t path)
{
    const struct registration registration = {.kind = HANDLER_REQUEST,
                                              .path = span_text(sim_clients_paths[path])};
    sim_clients_register_as(clients, world, client, kind, path, &registration);
}

void sim_clients_register_as(struct sim_clients *clients, struct world *world, uint32_t client,
                             enum kind kind, uint32_t path, const struct registration *registration)
{
    struct sim_client *record = &clients->all[client];
    if (record->asked != 0 || record->state != CLIENT_OPEN)
        return;
    world_note(world, "client %u asks %s of %s", client, kind_name(kind), sim_clients_paths[path]);
    record->asked = kind;
    record->asked_path = path;
    record->asked_number = sim_clients_correlation(MATTER_REGISTRATION, ++record->registrations);
    sim_clients_say(clients, world, client, kind, record->asked_number, &registration_schema,
                    registration, (struct span){0});
}

static void burst_write(struct writer *writer, struct sim_client *record, uint32_t number)
{
    char path[PATH_BYTES_MAX];
    int at = snprintf(path, sizeof path, "burst/%" PRIu32, number);
    while (at + 202 < (int)sizeof path)
        at += snprintf(path + at, sizeof path - (size_t)at, "/%0200d", 0);
    struct registration registration = {.kind = HANDLER_REQUEST, .path = span_text(path)};
    struct saying saying = {.schema = &registration_schema, .fields = &registration};
    for (int i = 0; i < 2; i++) {
        saying.kind = i == 0 ? KIND_REGISTER : KIND_UNREGISTER;
        saying.correlation = sim_clients_correlation(MATTER_REGISTRATION, ++record->registrations);
        speech_write(writer, record, &saying);
    }
    record->unanswered += 2;
}

void sim_clients_burst(struct sim_clients *clients, struct world *world, uint32_t client,
                       uint32_t registrations)
{
    static uint8_t frame[SPEECH_FRAME_BYTES];
    struct sim_client *record = &clients->all[client];
    struct writer writer;
    for (uint32_t i = 0; i < registrations && record->state == CLIENT_OPEN;) {
        speech_begin(&writer, frame);
        for (uint32_t j = 0; j < BURST_FRAME_MESSAGES && i < registrations; j++, i++)
            burst_write(&writer, record, i);
        speech_send(clients, world, client, &writer, frame, 0);
    }
}

/* ---- hearing ---------------------------------------------------------------------------------*/

static void grant_say(struct sim_clients *clients, struct world *world, uint32_t client)
{
    struct sim_client *record = &clients->all[client];
    record->granted = record->received;
    record->received_bytes = 0;
    struct client_grant grant = {.received_seq = record->received,
                                 .messages_limit = record->credit,
                                 .bytes_limit = record->credit == 0 ? 0 : GRANT_BYTES};
    sim_clients_say(clients, world, client, KIND_GRANT, 0, &client_grant_schema, &grant,
                    (struct span){0});
}

/* What is received beyond the credit that the node was given must be granted anew. */
static void credit_give(struct sim_clients *clients, struct world *world, uint32_t client,
                        const struct message *message)
{
    struct sim_client *record = &clients->all[client];
    record->received_bytes += message->fields.bytes + message->body.bytes;
    bool is_due = ++record->received - record->granted >= clients->grant_every ||
                  record->received_bytes >= GRANT_BYTES / 2;
    if (is_due && record->credit >= clients->grant_every)
        grant_say(clients, world, client);
}

void sim_clients_take(struct sim_clients *clients, struct world *world, uint32_t client,
                      uint32_t messages)
{
    clients->all[client].credit = messages < GRANT_MESSAGES ? messages : GRANT_MESSAGES;
    if (clients->all[client].state == CLIENT_OPEN)
        grant_say(clients, world, client);
}

/* The node has so many of what was said. */
static void acknowledged(struct sim_client *record, struct world *world,
                         const struct message *message)
{
    struct client_grant grant;
    if (schema_decode(&client_grant_schema, message->fields, &grant) != ERROR_OK ||
        !unacked_acknowledge(&record->unacked, grant.received_seq))
        world_fail(world, "sessions", "a GRANT that can't be");
}

/* What the node does not have is said again, in the old order and before anything new; then how
 * much may come, as a GRANT that was under way is lost. */
static void said_again(struct sim_clients *clients, struct world *world, uint32_t client)
{
    static uint8_t frame[SPEECH_FRAME_BYTES];
    const struct unacked *unacked = &clients->all[client].unacked;
    for (uint32_t i = 0; i < unacked->count; i++) {
        struct writer writer;
        speech_begin(&writer, frame);
        writer_span(&writer, span_of(unacked->kept[i].bytes, unacked->kept[i].size));
        speech_send(clients, world, client, &writer, frame, unacked->kept[i].asked);
    }
    grant_say(clients, world, client);
}

/* Whether it waits to be told if it serves something from now on, or no more. */
static bool is_registering(const struct sim_client *record)
{
    return record->asked != 0 || record->asks_to_decide != record->decides ||
           record->asks_to_create != record->creates;
}

bool sim_clients_is_lossy(const struct message *message)
{
    struct client_welcome welcome;
    return message->kind == KIND_WELCOME &&
           schema_decode(&client_welcome_schema, message->fields, &welcome) == ERROR_OK &&
           !welcome.recovered;
}

static void welcomed_back(struct sim_clients *clients, struct world *world, uint32_t client,
                          const struct client_welcome *welcome)
{
    struct sim_client *record = &clients->all[client];
    if (record->dialled != record->node || record->dialled_life != record->life ||
        welcome->epoch != record->epoch)
        unacked_clear(&record->unacked); /* a node that never heard any of it */
    record->node = record->dialled;
    record->life = record->dialled_life;
    record->epoch = welcome->epoch;
    record->received = welcome->resumed_seq;
    if (welcome->token.bytes == sizeof record->token) /* another node goes on with it */
        memcpy(record->token, welcome->token.data, sizeof record->token);
    if (!unacked_acknowledge(&record->unacked, welcome->received_seq))
        world_fail(world, "sessions",
                   "client %u is told that its node has %" PRIu64 " of its messages, of %" PRIu64
                   " to %" PRIu64,
                   client, welcome->received_seq, record->unacked.acknowledged,
                   record->unacked.acknowledged + record->unacked.count);
    record->state = CLIENT_OPEN;
    clients->said_again += record->unacked.count;
    said_again(clients, world, client);
    if (!welcome->recovered && is_registering(record)) /* the answer may be among what is lost */
        sim_clients_leave(clients, world, client);
}

static void opened(struct sim_clients *clients, struct world *world, uint32_t client)
{
    for (uint32_t i = 0; i < clients->watchers_count; i++)
        if (clients->watchers[i].on_open != NULL && clients->all[client].state == CLIENT_OPEN)
            clients->watchers[i].on_open(clients->watchers[i].state, world, client);
}

static void welcomed(struct sim_clients *clients, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct sim_client *record = &clients->all[client];
    struct client_welcome welcome;
    bool is_back = record->state == CLIENT_RESUMING;
    if ((record->state != CLIENT_CALLING && !is_back) ||
        schema_decode(&client_welcome_schema, message->fields, &welcome) != ERROR_OK ||
        (is_back ? !session_id_equal(welcome.session, record->session)
                 : welcome.token.bytes != sizeof record->token)) {
        world_fail(world, "sessions", "a WELCOME that no client waits for, or that can't be read");
        return;
    }
    record->since_ns = world->now_ns;
    if (is_back) {
        welcomed_back(clients, world, client, &welcome);
        opened(clients, world, client);
        return;
    }
    record->state = CLIENT_OPEN;
    record->session = welcome.session;
    record->reconnect_ms = welcome.reconnect_ms;
    memcpy(record->token, welcome.token.data, sizeof record->token);
    opened(clients, world, client);
}

/* A refusal to resume says that the session is over, or leaves it as it was; another node's word
 * says nothing about it. */
static void refused(struct sim_clients *clients, struct world *world, uint32_t client,
                    const struct message *message)
{
    struct sim_client *record = &clients->all[client];
    struct client_refused refused = {.code = ERROR_INTERNAL};
    if (schema_decode(&client_refused_schema, message->fields, &refused) != ERROR_OK)
        world_fail(world, "sessions", "a REFUSED that can't be read");
    bool is_over = record->state == CLIENT_RESUMING &&
                   (record->dialled == record->node || record->can_move) &&
                   refused.code == ERROR_NO_SUCH_SESSION;
    clients_hang_up(world, client);
    if (is_over)
        over(clients, world, client);
    else
        line_ended(clients, world, client);
}

/* The answer to a registration must fit what the client serves already. */
static void registered(struct sim_client *record, struct world *world, enum error code)
{
    uint32_t bit = UINT32_C(1) << record->asked_path;
    bool is_new = record->asked == KIND_REGISTER;
    enum error expected = is_new ? ERROR_HANDLER_CONFLICT : ERROR_NO_HANDLER;
    if (is_new != ((record->held & bit) != 0))
        expected = ERROR_OK;
    if (code != expected)
        world_fail(world, "sessions", "%s of %s, which it %s, is answered with %s",
                   kind_name(record->asked), sim_clients_paths[record->asked_path],
                   (record->held & bit) != 0 ? "serves" : "does not serve", error_name(code));
    record->held = is_new ? record->held | bit : record->held & ~bit;
    record->asked = 0;
}

static void answered(struct sim_client *record, struct world *world, const struct message *message)
{
    struct client_error error = {.code = ERROR_OK};
    if (message->kind == KIND_ERROR &&
        schema_decode(&client_error_schema, message->fields, &error) != ERROR_OK)
        error.code = ERROR_INVALID_MESSAGE;
    if (record->asked != 0 && message->correlation == record->asked_number) {
        registered(record, world, (enum error)error.code);
    } else if (record->unanswered > 0 && error.code == ERROR_OK) {
        record->unanswered--;
    } else {
        world_fail(world, "sessions", "%s %s to something that was not asked",
                   kind_name(message->kind), error_name(error.code));
    }
}

/* The session of a client that can move outlives a node that stops. */
static void dismissed(struct sim_clients *clients, struct world *world, uint32_t client,
                      const struct message *message)
{
    struct client_goodbye goodbye;
    if (clients->all[client].can_move && clients->all[client].state == CLIENT_OPEN &&
        schema_decode(&client_goodbye_schema, message->fields, &goodbye) == ERROR_OK &&
        goodbye.reason == CLOSE_REASON_NODE_STOPPING)
        sim_clients_break(clients, world, client, LINE_CLOSED);
    else
        sim_clients_vanish(clients, world, client);
}

static void take(struct sim_clients *clients, struct world *world, uint32_t client,
                 const struct message *message)
{
    struct sim_client *record = &clients->all[client];
    record->was_told_last = message->kind == KIND_GOODBYE || message->kind == KIND_REFUSED;
    for (uint32_t i = 0; i < clients->watchers_count; i++)
        if (clients->watchers[i].on_heard != NULL)
            clients->watchers[i].on_heard(clients->watchers[i].state, world, client, message);
    if (message->kind == KIND_WELCOME)
        welcomed(clients, world, client, message);
    else if (message->kind == KIND_REFUSED)
        refused(clients, world, client, message);
    else if (message->kind == KIND_GOODBYE)
        dismissed(clients, world, client, message);
    else if (message->kind == KIND_GRANT)
        acknowledged(record, world, message);
    else if ((message->kind == KIND_DONE || message->kind == KIND_ERROR) &&
             sim_clients_matter(message->correlation) <= MATTER_QUESTION)
        answered(record, world, message);
    else if (message->kind == KIND_PING)
        sim_clients_say(clients, world, client, KIND_PONG, message->correlation, NULL, NULL,
                        (struct span){0});
}

static void received(struct sim_clients *clients, struct world *world, uint32_t client,
                     const struct message *message)
{
    if (kind_is_numbered(message->kind))
        credit_give(clients, world, client, message);
    for (uint32_t i = 0; i < clients->watchers_count; i++)
        if (clients->watchers[i].on_received != NULL)
            clients->watchers[i].on_received(clients->watchers[i].state, world, client, message);
}

/* The messages of a pack as if each had come alone. */
static void take_pack(struct sim_clients *clients, struct world *world, uint32_t client,
                      const struct message *message)
{
    const struct sim_client *record = &clients->all[client];
    struct message pack = *message, first;
    uint8_t kind = message->kind == KIND_REQUESTS ? KIND_REQUEST : KIND_RESPONSE;
    uint32_t line = record->line;
    if (!record->takes_packs || pack_count(message) < 2 ||
        (!pack_is_uniform(message) && !takes_paths(world, client, record)))
        world_fail(world, "sessions", "client %u is sent a pack that can't be", client);
    clients->requests_heard += kind == KIND_REQUEST;
    clients->responses_heard += kind == KIND_RESPONSE;
    while (record->line == line && pack_next(&pack, kind, &first))
        take(clients, world, client, &first);
}

static void coming(struct sim_clients *clients, struct world *world, uint32_t client)
{
    for (uint32_t i = 0; i < clients->watchers_count; i++)
        if (clients->watchers[i].on_coming != NULL && clients->all[client].state == CLIENT_OPEN)
            clients->watchers[i].on_coming(clients->watchers[i].state, world, client);
}

static void hear(struct sim_clients *clients, struct world *world, uint32_t client,
                 struct span frame)
{
    const struct sim_client *record = &clients->all[client];
    uint32_t line = record->line;
    struct reader reader;
    struct envelope envelope;
    struct message message;
    enum error error = ERROR_OK;
    reader_init(&reader, frame);
    if (envelope_decode(&reader, CHANNEL_CLIENT, &envelope) != ERROR_OK)
        error = ERROR_INVALID_MESSAGE;
    while (error == ERROR_OK && record->line == line && message_next(&reader, &message, &error)) {
        if (record->was_told_last) {
            world_fail(world, "sessions", "%s behind the last word", kind_name(message.kind));
            return;
        }
        coming(clients, world, client);
        if (record->state == CLIENT_AWAY || record->state == CLIENT_APART)
            return; /* the line broke under way */
        world_note(world, "client %u hears %s %" PRIu64, client, kind_name(message.kind),
                   message.correlation);
        received(clients, world, client, &message);
        if (message.kind == KIND_REQUESTS || message.kind == KIND_RESPONSES)
            take_pack(clients, world, client, &message);
        else
            take(clients, world, client, &message);
    }
    if (error != ERROR_OK)
        world_fail(world, "sessions", "client %u was sent a frame that can't be read", client);
}

static void on_frame(void *state, struct world *world, uint32_t client, struct span frame)
{
    struct sim_clients *clients = state;
    speech_gather(clients, client);
    hear(clients, world, client, frame);
    speech_end(clients, world);
}

static void on_lost(void *state, struct world *world, uint32_t client)
{
    line_ended(state, world, client);
}

static void on_due(void *state, struct world *world, uint32_t client)
{
    struct sim_clients *clients = state;
    for (uint32_t i = 0; i < clients->watchers_count; i++)
        if (clients->watchers[i].on_due != NULL)
            clients->watchers[i].on_due(clients->watchers[i].state, world, client);
}

static void on_delivered(void *state, struct world *world, uint32_t client, uint64_t asked,
                         uint64_t stood_ns)
{
    struct sim_clients *clients = state;
    uint64_t first = speech_asked_first(asked), end = first + speech_asked_count(asked);
    for (uint64_t correlation = first; correlation < end; correlation++)
        for (uint32_t i = 0; i < clients->watchers_count; i++)
            if (clients->watchers[i].on_delivered != NULL)
                clients->watchers[i].on_delivered(clients->watchers[i].state, world, client,
                                                  correlation, stood_ns);
}

static void on_gone(void *state, struct world *world, uint32_t connection)
{
    struct sim_clients *clients = state;
    for (uint32_t i = 0; i < clients->watchers_count; i++)
        if (clients->watchers[i].on_gone != NULL)
            clients->watchers[i].on_gone(clients->watchers[i].state, world, connection);
}
