#include "daemon/stream/local_session.h"

#include <stdlib.h>

#include "proto/response_stream.h"

enum { CREDIT_MESSAGES = 8192, CREDIT_BYTES = 256 * 1024 * 1024 };

struct local_session {
    struct core_link link;                       /* must be first */
    const struct local_session_handler *handler; /* NULL: the session has ended */
    void *user;
    uint64_t received, granted; /* sequence numbers */
    uint64_t received_bytes;    /* since the last grant */
};

static bool send_message(struct local_session *session, enum kind kind, uint64_t correlation,
                         const struct schema *schema, const void *fields, struct span body)
{
    const struct envelope envelope = {.version = WIRE_VERSION_MIN, .channel = CHANNEL_CLIENT};
    size_t bytes = ENVELOPE_CLIENT_BYTES + message_measure(schema, fields) + body.bytes;
    struct link_frame *frame = session->handler == NULL ? NULL : link_frame_new(bytes);
    struct writer writer;
    if (frame == NULL)
        return false;
    writer_init(&writer, frame->data, bytes);
    envelope_encode(&envelope, &writer);
    message_encode(schema, fields, (uint8_t)kind, MESSAGE_WANTS_ANSWER, correlation, body.bytes,
                   &writer);
    writer_span(&writer, body);
    core_link_send(&session->link, frame);
    return true;
}

uint64_t local_session_send(struct local_session *session, enum kind kind,
                            const struct schema *schema, const void *fields, struct span body)
{
    uint64_t correlation = ++session->link.io->to_core.correlations;
    return send_message(session, kind, correlation, schema, fields, body) ? correlation : 0;
}

void local_session_cancel(struct local_session *session, uint64_t correlation)
{
    (void)send_message(session, KIND_CANCEL, correlation, NULL, NULL, (struct span){0});
}

bool local_session_consumed(struct local_session *session, uint64_t correlation, uint64_t offset)
{
    const struct stream_ack ack = {.consumed = offset};
    return send_message(session, KIND_STREAM_ACK, correlation, &stream_ack_schema, &ack,
                        (struct span){});
}

static void grant_credit(struct local_session *session, uint64_t sequence)
{
    const struct client_grant grant = {
        .received_seq = sequence, .messages_limit = CREDIT_MESSAGES, .bytes_limit = CREDIT_BYTES};
    if (!send_message(session, KIND_CREDIT, 0, &client_grant_schema, &grant, (struct span){0}))
        return;
    session->granted = sequence;
    session->received_bytes = 0;
}

void local_session_acknowledge(struct local_session *session, uint64_t sequence)
{
    if (sequence >= session->granted + CREDIT_MESSAGES / 2 ||
        (sequence > session->granted && session->received_bytes >= CREDIT_BYTES / 2))
        grant_credit(session, sequence);
}

void local_session_close(struct local_session *session)
{
    if (session->handler == NULL)
        return;
    session->handler = NULL;
    core_link_close(&session->link);
}

static void end_session(struct local_session *session, enum error code, struct span errmsg)
{
    const struct local_session_handler *handler = session->handler;
    local_session_close(session);
    handler->ended(session->user, code, errmsg);
}

static void handle_message(struct local_session *session, const struct local_delivery *delivery)
{
    const struct message *message = &delivery->message;
    struct client_refused refused;
    switch (message->kind) {
    case KIND_WELCOME:
        grant_credit(session, session->received);
        session->handler->opened(session->user, message);
        break;
    case KIND_REFUSED:
        if (schema_decode(&client_refused_schema, message->fields, &refused) != ERROR_OK)
            refused = (struct client_refused){.code = ERROR_INTERNAL};
        if (refused.code == ERROR_ACCESS_DENIED && refused.retry_after_ms > 0)
            refused.code = ERROR_NOT_READY; /* the credentials may well be right */
        end_session(session, (enum error)refused.code, refused.text);
        break;
    case KIND_GOODBYE:
        end_session(session, ERROR_SESSION_CLOSED, (struct span){0});
        break;
    case KIND_PING:
        (void)send_message(session, KIND_PONG, message->correlation, NULL, NULL, (struct span){0});
        session->handler->receive(session->user, delivery); /* it may end a frame */
        break;
    default:
        session->handler->receive(session->user, delivery);
        break;
    }
}

static void read_frame(struct local_session *session, struct link_frame *frame)
{
    struct local_delivery delivery = {.payload_id = frame->payload ? frame->payload->id : 0};
    struct reader reader;
    struct envelope envelope;
    enum error error;
    session->received_bytes += frame->bytes;
    reader_init(&reader, link_frame_bytes(frame));
    bool is_valid = envelope_decode(&reader, CHANNEL_CLIENT, &envelope) == ERROR_OK;
    while (is_valid && session->handler != NULL &&
           message_next(&reader, &delivery.message, &error)) {
        session->received += kind_is_numbered(delivery.message.kind);
        delivery.sequence = session->received;
        delivery.is_last = reader.left == 0;
        handle_message(session, &delivery);
        delivery.index++;
    }
    core_link_consumed(&session->link, frame->bytes);
    link_frame_free(frame);
}

static bool is_blocked(const struct local_session *session)
{
    return session->handler->is_blocked != NULL && session->handler->is_blocked(session->user);
}

void local_session_resume(struct local_session *session)
{
    while (session->link.waiting.first != NULL && !is_blocked(session))
        read_frame(session, link_frame_dequeue(&session->link.waiting));
    if (session->handler != NULL && !is_blocked(session))
        core_link_drained(&session->link);
}

static void on_core_output(struct core_link *link)
{
    if (link->is_disconnected)
        end_session((struct local_session *)link, ERROR_SESSION_CLOSED, (struct span){0});
    else
        local_session_resume((struct local_session *)link);
}

struct local_session *local_session_open(struct io_context *io,
                                         const struct local_session_options *options)
{
    struct local_session *session = calloc(1, sizeof(*session));
    if (session == NULL ||
        !core_link_init(&session->link, options->transport, options->address, options->cookie)) {
        free(session);
        return NULL;
    }
    session->handler = options->handler;
    session->user = options->user;
    core_link_open(&session->link, io, on_core_output);
    if (local_session_send(session, KIND_HELLO, &client_hello_schema, options->hello,
                           (struct span){0}) != 0)
        return session;
    local_session_close(session);
    return NULL;
}
