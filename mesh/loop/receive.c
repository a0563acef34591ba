/* receive.c - what client and peer frames have in common. All headers of a frame are validated
 * before its first message is handled, so a malformed frame has no effect. Events are delivered
 * after each message, so the next one sees their result. A frame may hold hundreds of requests or
 * responses; after those, the pump runs only if an event is pending. */
#include "mesh/loop/receive.h"

#include "mesh/auth/auth.h"
#include "mesh/failover/failover.h"
#include "mesh/loop/event_pump.h"
#include "mesh/sessions/session_lifecycle.h"

/* Cost of one message: 3 us, as a SET takes. Messages that it sends are charged separately. */
enum { MESSAGE_WORK = 32 };

enum framing receive_validate(struct reader frame, size_t bytes_max)
{
    size_t bytes;
    enum error error;
    bool is_empty = true;
    while (message_skip(&frame, &bytes, &error)) {
        if (bytes > bytes_max)
            return FRAMING_TOO_LARGE;
        is_empty = false;
    }
    return error != ERROR_OK || is_empty ? FRAMING_BAD : FRAMING_OK;
}

uint8_t receive_single_kind(unsigned kind)
{
    if (kind == KIND_REQUESTS)
        return KIND_REQUEST;
    return kind == KIND_RESPONSES ? KIND_RESPONSE : 0;
}

bool receive_pump(struct mesh *mesh, const struct message *message)
{
    if (message->kind == KIND_EMIT || message->kind == KIND_ACK ||
        message->kind == KIND_EMIT_FORWARD || message->kind == KIND_EMIT_ACK) {
        emitter_update(mesh->services->emitter);
        return event_pump_run_if_pending(mesh);
    }
    if (message->kind == KIND_REQUEST || message->kind == KIND_RESPONSE ||
        receive_single_kind(message->kind) != 0 || message->kind == KIND_STREAM_DATA ||
        message->kind == KIND_STREAM_ACK)
        return event_pump_run_if_pending(mesh);
    event_pump_run(mesh);
    return true;
}

void receive_count(struct mesh *mesh, const struct mesh_input *input, enum counter frames,
                   enum counter bytes)
{
    count(&mesh->context, frames);
    mesh->context.counters[bytes] += input->bytes.bytes;
}

void receive_disconnect(struct mesh *mesh, const struct mesh_input *input)
{
    struct mesh_output output = {
        .type = MESH_DISCONNECT,
        .channel = input->channel,
        .connection = input->connection,
    };
    outbox_action(mesh->context.outbox, &output);
}

bool receive_may_continue(struct mesh *mesh, const struct mesh_input *input,
                          const struct reader *frame, size_t *read)
{
    outbox_charge(mesh->context.outbox, MESSAGE_WORK);
    if (frame->left == 0 || backlog_has_time(mesh, input->channel))
        return true;
    *read = input->bytes.bytes - frame->left;
    return false;
}

struct span receive_rest(const struct mesh_input *input, size_t read)
{
    return span_of(input->bytes.data + read, input->bytes.bytes - read);
}

bool receive_input(struct mesh *mesh, const struct mesh_input *input, size_t *read)
{
    if (input->type == MESH_CONNECTION_LOST) {
        receive_connection_lost(mesh, input);
        return true;
    }
    return input->channel == CHANNEL_CLIENT ? receive_client_frame(mesh, input, read)
                                            : receive_peer_frame(mesh, input, read);
}

/* Cancels the login or failover of an unanswered HELLO. */
static void abandon_hello(struct mesh *mesh, struct session *session)
{
    if (session->phase == SESSION_PHASE_OPENING)
        auth_abandon(&mesh->services->auth, session);
    else if (session->phase == SESSION_PHASE_ARRIVING)
        failover_abandon(&mesh->services->failover, session);
}

/* In units of outbox_charge. Thousands may be lost at once, and each takes 10 to 20 us if its
 * session had much to read. */
enum { LOST_WORK = 150 };

void receive_connection_lost(struct mesh *mesh, const struct mesh_input *input)
{
    outbox_charge(mesh->context.outbox, LOST_WORK);
    struct session *session = sessions_of_connection(mesh->sessions, input->connection);
    if (input->channel != CHANNEL_CLIENT) {
        admission_connection_lost(mesh->admission, input->channel, input->connection);
        return;
    }
    if (session != NULL)
        abandon_hello(mesh, session);
    session_lifecycle_connection_lost(mesh->sessions, input->connection);
}

void receive_connection_revoked(struct mesh *mesh, const struct mesh_input *input)
{
    struct span reason = span_text("the node no longer accepts the client's key (curve.clients)");
    struct session *session = input->channel == CHANNEL_CLIENT
                                  ? sessions_of_connection(mesh->sessions, input->connection)
                                  : NULL;
    if (session != NULL && session->phase == SESSION_PHASE_OPEN) {
        sessions_close(mesh->sessions, session, CLOSE_REASON_ACCESS_DENIED, reason);
    } else if (session != NULL) {
        abandon_hello(mesh, session);
        sessions_reject(mesh->sessions, session, ERROR_ACCESS_DENIED, reason);
    } else {
        receive_disconnect(mesh, input);
    }
}

void receive_connection_flow(struct mesh *mesh, const struct mesh_input *input)
{
    struct session *session = sessions_of_connection(mesh->sessions, input->connection);
    if (input->channel != CHANNEL_CLIENT || session == NULL)
        return;
    if (input->type == MESH_CONNECTION_FULL)
        send_queue_block(&session->outbound);
    else
        send_queue_unblock(&session->outbound);
}
