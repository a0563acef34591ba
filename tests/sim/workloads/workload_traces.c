#include "tests/sim/workloads/concern.h"

/* With --traces, an operator starts a trace between storms. Then a writer and some readers connect
 * to random nodes. The trace must show exactly what they did and received (I111), and only the
 * payloads that the operator may read (I112). */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/command.h"
#include "proto/emit.h"
#include "proto/trace.h"
#include "tests/sim/simulator/clients.h"
#include "tests/sim/workloads/movers.h"
#include "tests/sim/workloads/speech.h"

enum { OPERATOR, WRITER, FIRST_READER, CLIENTS = FIRST_READER + 4 };
enum { STEP_MS = 50, AWAIT_MS = 20000, CALL = 1, MESSAGES_MAX = 60 };
enum { SUBSCRIBES, PUBLISHES, REFUSALS, DELIVERIES, EVENTS };
enum { READABLE, SECRET, FORBIDDEN, PATHS };

static const char *const events[EVENTS] = {"subscribe", "publish", "publish_refused", "deliver"};
static const char *const paths[PATHS] = {"t/readable", "t/secret", "t/forbidden"};

static const struct mesh_permission permissions[] = {
    {"*", "view_session"},    {"*", "view_mesh"},         {"*", "trace"},
    {"*", "read:t/readable"}, {"*", "update:t/readable"}, {"*", "update:t/secret"},
};

struct traces {
    uint32_t first_line;
    uint32_t awaited; /* replies, and deliveries */
    struct session_id sessions[CLIENTS];
    int32_t untraced[CLIENTS][EVENTS]; /* what happened, less what the trace has shown */
};

static void send_call(struct traces *work, struct world *world, uint32_t client, enum kind kind,
                      const struct schema *schema, const void *fields)
{
    static uint8_t frame[SPEECH_FRAME_BYTES];
    struct span body = span_text(kind == KIND_EMIT ? "payload" : "");
    struct writer writer;
    speech_begin(&writer, frame);
    message_encode(schema, fields, (uint8_t)kind, MESSAGE_WANTS_ANSWER, CALL, body.bytes, &writer);
    writer_span(&writer, body);
    clients_send(world, work->first_line + client, frame, sizeof frame - writer.left, 0);
    work->awaited++;
}

static void check_row(struct traces *work, struct world *world, const struct trace_row *row)
{
    if (row->bytes > 0 && (row->payload.bytes > 0) != span_equal(row->path, span_text(paths[0])))
        world_fail(world, "traces", "a payload is shown without read_topic, or hidden despite it");
    for (uint32_t client = 0; client < CLIENTS; client++) {
        for (uint32_t event = 0; event < EVENTS; event++)
            work->untraced[client][event] -=
                session_id_equal(row->session, work->sessions[client]) &&
                span_equal(row->event, span_text(events[event]));
    }
}

static void on_frame(void *state, struct world *world, uint32_t line, struct span frame)
{
    struct traces *work = state;
    uint32_t client = line - work->first_line;
    struct reader reader;
    struct message message;
    struct client_welcome welcome;
    struct node_answer answer;
    struct trace_row row;
    enum error error;
    reader_init(&reader, frame);
    (void)reader_take(&reader, ENVELOPE_CLIENT_BYTES);
    while (message_next(&reader, &message, &error)) {
        work->awaited -= message.correlation == CALL || message.kind == KIND_DELIVER;
        work->untraced[client][DELIVERIES] += message.kind == KIND_DELIVER;
        work->untraced[client][REFUSALS] += message.kind == KIND_ERROR;
        if (message.kind == KIND_WELCOME &&
            schema_decode(&client_welcome_schema, message.fields, &welcome) == ERROR_OK)
            work->sessions[client] = welcome.session;
        while (message.kind == KIND_RESULT &&
               schema_group_next(&node_answer_schema, &message.body, &answer, &error)) {
            while (schema_group_next(&trace_row_schema, &answer.rows, &row, &error))
                check_row(work, world, &row);
        }
    }
}

static void on_lost(void *state, struct world *world, uint32_t line)
{
    (void)state;
    world_fail(world, "traces", "client %u has lost its connection", line);
}

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct traces *work = calloc(1, sizeof *work);
    (void)faults;
    (void)clients;
    require(work != NULL);
    if (world->subject != SUBJECT_TRACES)
        return work;
    world->permissions = permissions;
    world->permissions_count = sizeof permissions / sizeof permissions[0];
    work->first_line = clients_add_guests(
        world, CLIENTS,
        (struct clients_owner){.state = work, .on_frame = on_frame, .on_lost = on_lost});
    return work;
}

static void await_all(const struct traces *work, struct world *world)
{
    for (uint32_t ms = 0; work->awaited > 0 && !world_has_failed(world); ms += STEP_MS) {
        if (ms >= AWAIT_MS)
            world_fail(world, "traces", "%u replies or deliveries are missing", work->awaited);
        world_run_ms(world, STEP_MS);
    }
}

static void poll_trace(struct traces *work, struct world *world)
{
    const struct command poll = {
        .verb = COMMAND_TRACE, .selector = span_text("t/+"), .with_details = true};
    await_all(work, world);
    send_call(work, world, OPERATOR, KIND_COMMAND, &command_schema, &poll);
    await_all(work, world);
}

static void open_client(struct traces *work, struct world *world, uint32_t client)
{
    const struct client_hello hello = {.version_min = WIRE_VERSION_MIN,
                                       .version_max = WIRE_VERSION_MAX};
    const struct subscription subscription = {.selector = span_text(paths[READABLE]),
                                              .emitted = true,
                                              .delivery = (uint8_t)movers_draw(world, 2)};
    clients_connect(world, work->first_line + client, movers_draw_node(world, UINT32_MAX));
    send_call(work, world, client, KIND_HELLO, &client_hello_schema, &hello);
    poll_trace(work, world);
    if (client < FIRST_READER || client >= CLIENTS)
        return;
    send_call(work, world, client, KIND_SUBSCRIBE, &subscription_schema, &subscription);
    work->untraced[client][SUBSCRIBES]++;
    poll_trace(work, world);
}

static void probe(void *state, struct world *world)
{
    struct traces *work = state;
    for (uint32_t client = 0; client < CLIENTS && !world_has_failed(world); client++)
        open_client(work, world, client);
    if (world_has_failed(world))
        return;
    for (uint32_t left = 1 + movers_draw(world, MESSAGES_MAX); left > 0; left--) {
        uint32_t path = movers_draw(world, PATHS);
        const struct emit emit = {.path = span_text(paths[path]),
                                  .type = VALUE_STRING,
                                  .delivery = (uint8_t)movers_draw(world, 2)};
        send_call(work, world, WRITER, KIND_EMIT, &emit_schema, &emit);
        work->untraced[WRITER][PUBLISHES]++;
        work->awaited += path == READABLE ? CLIENTS - FIRST_READER : 0;
        if (left == 1 || movers_draw(world, 8) == 0)
            poll_trace(work, world);
    }
    for (uint32_t client = 0; client < CLIENTS && !world_has_failed(world); client++) {
        for (uint32_t event = 0; event < EVENTS; event++) {
            if (work->untraced[client][event] != 0)
                world_fail(world, "traces", "the trace lacks %d events `%s` of client %u",
                           work->untraced[client][event], events[event], client);
        }
        clients_hang_up(world, work->first_line + client);
    }
    world_run_ms(world, TRACE_LEASE_MS / 2);
}

const struct concern workload_traces = {
    .subjects = SUBJECT_BIT(SUBJECT_TRACES),
    .create = create,
    .destroy = free,
    .probe = probe,
};
