/* client_dispatch.c - message dispatch. Control messages go to session.c, others to the module that
 * owns their kind. A callback may destroy the client, so check is_destroyed after each message. */
#include "client/lib/client_dispatch.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/api/concurrency.h"
#include "client/lib/api/credentials.h"
#include "client/lib/api/emit.h"
#include "client/lib/api/events.h"
#include "client/lib/api/handlers.h"
#include "client/lib/api/logins.h"
#include "client/lib/api/missing_topics.h"
#include "client/lib/api/stream_reader.h"
#include "client/lib/api/stream_writer.h"
#include "client/lib/api/subscriptions.h"
#include "client/lib/api/topics.h"
#include "client/lib/client.h"
#include "client/lib/core/calls.h"
#include "client/lib/core/connection.h"
#include "client/lib/core/query.h"
#include "client/lib/core/reactor.h"
#include "client/lib/core/send_buffer.h"
#include "client/lib/core/slot_table.h"
#include "client/lib/net/transport.h"
#include "client/lib/session/advertised.h"
#include "client/lib/session/keepalive.h"
#include "client/lib/session/migration.h"
#include "client/lib/session/session.h"
#include "client/lib/session/shutdown.h"
#include "proto/pack.h"

enum { FRAMES_AT_ONCE_MAX = 16 };

static bool is_connected(const struct weft_client *client)
{
    return client->state == CLIENT_GREETING || client->state == CLIENT_OPEN ||
           client->reading_from == SLOT_FORMER;
}

/* Answers a message of a kind that this version does not know, if the node waits for an answer. */
static void reject_unknown(struct weft_client *client, const struct message *message)
{
    if ((message->flags & MESSAGE_WANTS_ANSWER) == 0)
        return;
    const struct client_error answer = {.code = ERROR_VERSION_MISMATCH};
    (void)send_buffer_put(&client_connection(client, client->reading_from)->buffer,
                          &client_error_schema, &answer, KIND_ERROR, message->correlation,
                          (struct span){0});
}

/* Passes DONE or ERROR to the slot with its number. */
static void dispatch_reply(struct weft_client *client, const struct message *message)
{
    struct client_error reply = {0};
    if (message->kind == KIND_ERROR &&
        schema_decode(&client_error_schema, message->fields, &reply) != ERROR_OK)
        reply = (struct client_error){.code = ERROR_INVALID_MESSAGE};
    if (reply.retry_after_ms > 0)
        client->retry_ns = reactor_now_ns() + client_ms_to_ns(reply.retry_after_ms);
    struct slot *slot = slot_table_find_any(&client->slots, message->correlation);
    if (slot != NULL && slot->on_reply != NULL)
        slot->on_reply(slot, &reply);
    else if (message->correlation == SEND_BUFFER_UNANSWERED && message->kind == KIND_ERROR)
        emit_on_refusal(client, &reply);
}

/* Passes RESPONSE to its request, which may be a stream or a scatter request. */
static void dispatch_response(struct weft_client *client, const struct message *message)
{
    if (!calls_on_response(client, message) && !stream_reader_on_response(client, message))
        calls_scatter_on_response(client, message);
}

/* Delivers a topic message, through the merge during a migration. */
static void dispatch_topic_message(struct weft_client *client, const struct message *message)
{
    uint64_t seq = client->reading_from == SLOT_FORMER ? 0 : client->connection.credit.received_seq;
    if (client->ended_merge != NULL && migration_is_late_duplicate(client, message))
        return;
    if (client->migration == NULL || migration_merge_accept(client, message))
        subscriptions_deliver(client, message, seq);
}

/* Handles the kinds of emitted messages and of streams, and rejects unknown ones. */
static void dispatch_other(struct weft_client *client, const struct message *message)
{
    if (message->kind == KIND_DELIVER)
        inbox_on_deliver(client, message);
    else if (message->kind == KIND_STREAM_DATA)
        stream_reader_on_data(client, message);
    else if (message->kind == KIND_STREAM_ACK)
        stream_writer_on_ack(client, message);
    else if (message->kind == KIND_EMITTED)
        emit_on_result(client, message);
    else if (message->kind == KIND_SUBSCRIPTIONS)
        emit_subscriptions_on_list(client, message->body);
    else
        reject_unknown(client, message);
}

/* Keeps the addresses of MOVE, which are needed all the more if the move fails. */
/* Catches up with the socket if the client may have fallen behind. Returns false if a shutdown has
 * run out of time, so that no handler is to be started. */
static bool prepare_handler(struct weft_client *client, struct connection *connection)
{
    uint64_t now_ns = reactor_callback_ns(client->context);
    connection_flush_eagerly(connection);
    if (client->concurrency.has_blocked) {
        client->concurrency.has_blocked = false;
        connection_exchange(client, connection, reader_rest(client->unread));
    }
    if (now_ns < connection->caught_up_ns + REACTOR_STALL_NS)
        return true;
    connection_catch_up(client, connection, reader_rest(client->unread));
    shutdown_check_limit(client, now_ns);
    return !client->is_closing;
}

/* Passes REQUEST to its handler, unless its CANCEL has arrived, too. */
static void dispatch_request(struct weft_client *client, const struct message *message)
{
    struct connection *connection = client_connection(client, client->reading_from);
    if (!prepare_handler(client, connection))
        return;
    const struct read_ahead_cancel *cancel =
        read_ahead_find_cancel(&connection->transport.ahead, message->correlation);
    if (cancel == nullptr)
        handlers_on_request(client, message);
    else if (cancel->is_recall)
        concurrency_hand_back_unread(client, message->correlation);
    else
        concurrency_drop(client, SLOT_INCOMING, message->correlation);
}

static void dispatch_cancel(struct weft_client *client, const struct message *message)
{
    struct connection *connection = client_connection(client, client->reading_from);
    read_ahead_on_cancel(&connection->transport.ahead, message->correlation);
    handlers_on_cancel(client, message->correlation, read_ahead_is_recall(message->fields));
}

static void dispatch_login(struct weft_client *client, const struct message *message)
{
    if (prepare_handler(client, client_connection(client, client->reading_from)))
        logins_on_authenticate(client, message);
}

static void receive_pack(struct weft_client *client, const struct message *message);

static void dispatch_numbered(struct weft_client *client, const struct message *message)
{
    switch (message->kind) {
    case KIND_REQUESTS:
    case KIND_RESPONSES:
        receive_pack(client, message);
        break;
    case KIND_RESPONSE:
        dispatch_response(client, message);
        break;
    case KIND_SPREAD:
        calls_scatter_on_spread(client, message);
        break;
    case KIND_PART:
        calls_scatter_on_part(client, message);
        break;
    case KIND_REQUEST:
        dispatch_request(client, message);
        break;
    case KIND_UNREGISTER:
        if (client->reading_from == SLOT_CURRENT)
            handlers_on_unregister(client, message);
        break;
    case KIND_CANCEL:
        dispatch_cancel(client, message);
        break;
    case KIND_RESULT:
        query_on_result(client, message);
        break;
    case KIND_EVENT:
        events_on_event(client, message);
        break;
    case KIND_UPDATE:
    case KIND_UNSUBSCRIBED:
    case KIND_SNAPSHOTS_SENT:
    case KIND_MISSED:
        dispatch_topic_message(client, message);
        break;
    case KIND_TOPIC:
        topics_on_result(client, message);
        break;
    case KIND_TOPICS:
        topics_on_fetched(client, message);
        break;
    case KIND_AUTHENTICATE:
        dispatch_login(client, message);
        break;
    case KIND_MISSING_TOPIC:
        missing_topics_on_notice(client, message);
        break;
    case KIND_RENEW:
        if (client->reading_from == SLOT_CURRENT)
            credentials_renew(client);
        break;
    case KIND_DONE:
        credentials_on_done(client, message->correlation, message->body);
        dispatch_reply(client, message);
        break;
    case KIND_ERROR:
        dispatch_reply(client, message);
        break;
    case KIND_MOVE:
        if (client->reading_from == SLOT_CURRENT)
            migration_on_move(client, message);
        break;
    default:
        dispatch_other(client, message);
        break;
    }
}

/* Drops the connection that the frame came from. */
static void on_invalid_frame(struct weft_client *client)
{
    if (client->reading_from == SLOT_FORMER)
        client->migration->is_over = true;
    else
        session_on_invalid_frame(client);
}

/* Returns whether the rest of the frame is to be ignored. */
static bool must_stop_reading(const struct weft_client *client)
{
    return client->is_destroyed || client->is_closing || !is_connected(client);
}

/* The unread messages of a frame or pack. client is NULL once none need saving. */
struct reading {
    struct weft_client *client;
    struct message pack;
    struct reader reader;
};

/* Saves messages for the next poll. Without memory they are lost. */
static void append_pending(struct weft_client *client, const struct message *pack,
                           struct span messages)
{
    struct pending_input *pending = &client->pending;
    size_t header = pack == NULL ? 0 : MESSAGE_HEADER_BYTES + pack->fields.bytes;
    size_t bytes = header + messages.bytes;
    uint8_t *data = bytes == 0 ? NULL : realloc(pending->data, pending->bytes + bytes);
    if (data == NULL)
        return;
    struct writer writer;
    writer_init(&writer, data + pending->bytes, bytes);
    if (pack != NULL)
        message_forward(pack->kind, pack->flags, pack->correlation, pack->fields, messages.bytes,
                        &writer);
    writer_span(&writer, messages);
    pending->data = data;
    pending->bytes += bytes;
}

/* Cleanup handlers: they save the unread messages when an exception unwinds the stack. */
static void save_unread_pack(const struct reading *reading)
{
    struct weft_client *client = reading->client;
    if (client == NULL || client->is_destroyed || reading->pack.body.bytes == 0)
        return;
    client_connection(client, client->reading_from)
        ->credit.received_seq--; /* it is counted again */
    append_pending(client, &reading->pack, reading->pack.body);
}

static void save_unread_messages(const struct reading *reading)
{
    if (reading->client == NULL || reading->client->is_destroyed)
        return;
    reading->client->unread = NULL;
    append_pending(reading->client, NULL, reader_rest(&reading->reader));
}

static void receive_pack(struct weft_client *client, const struct message *message)
{
    __attribute__((cleanup(save_unread_pack))) struct reading reading = {client, .pack = *message};
    struct message first;
    bool is_requests = message->kind == KIND_REQUESTS;
    if (pack_count(message) == 0) {
        reading.client = NULL;
        on_invalid_frame(client);
        return;
    }
    while (!must_stop_reading(client) &&
           pack_next(&reading.pack, is_requests ? KIND_REQUEST : KIND_RESPONSE, &first)) {
        if (is_requests)
            dispatch_request(client, &first);
        else
            dispatch_response(client, &first);
        if (reading.pack.body.bytes > 0)
            reactor_after_callback(client->context);
    }
    reading.client = NULL;
}

/* Handles PONG. One with a body announces new members, which may shorten the idle timeout. */
static void on_pong(struct weft_client *client, struct span addresses)
{
    if (client->state != CLIENT_OPEN)
        return;
    advertised_replace(client, addresses);
    if (client->keepalive.is_pinged || addresses.bytes > 0)
        keepalive_begin(client);
}

static void on_grant(struct weft_client *client, const struct message *message)
{
    struct client_grant grant;
    if (schema_decode(&client_grant_schema, message->fields, &grant) == ERROR_OK)
        send_buffer_acknowledge(&client->connection.buffer, grant.received_seq);
}

/* Delivers the waiting updates before a connection ends, because the session may end with it.
 * Returns false if a watcher has closed the client. */
static bool finish_updates(struct weft_client *client)
{
    return backlog_flush(client) && !client->is_closing;
}

/* Handles a control message on the current connection. */
static void dispatch_control(struct weft_client *client, const struct message *message)
{
    if (message->kind == KIND_REFUSED)
        session_on_refused(client, message);
    else if (message->kind == KIND_GOODBYE && finish_updates(client))
        session_on_goodbye(client, message);
    else if (message->kind == KIND_PING)
        (void)send_buffer_put(&client->connection.buffer, NULL, NULL, KIND_PONG,
                              message->correlation, (struct span){0});
    else if (message->kind == KIND_PONG)
        on_pong(client, message->body);
    else if (message->kind == KIND_CREDIT)
        on_grant(client, message);
    else if (message->kind == KIND_WELCOME && client->state == CLIENT_GREETING)
        session_on_welcome(client, message);
}

static void receive_message(struct weft_client *client, struct connection *connection,
                            const struct message *message)
{
    if (!kind_is_numbered(message->kind)) {
        if (client->reading_from == SLOT_CURRENT)
            dispatch_control(client, message);
        else
            migration_on_former_message(client, message);
        return;
    }
    if (client->state != CLIENT_OPEN && client->reading_from == SLOT_CURRENT)
        return;
    connection_count(connection, message);
    dispatch_numbered(client, message);
}

/* Handles messages. Returns as client_dispatch_frame does. */
static bool receive_messages(struct weft_client *client, struct span messages)
{
    __attribute__((cleanup(save_unread_messages))) struct reading reading = {.client = client};
    bool is_secret = false;
    struct message message;
    enum error error = ERROR_OK;
    reader_init(&reading.reader, messages);
    client->unread = &reading.reader;
    while (message_next(&reading.reader, &message, &error)) {
        is_secret = is_secret || kind_is_secret(message.kind);
        receive_message(client, client_connection(client, client->reading_from), &message);
        if (must_stop_reading(client)) {
            reading.client = NULL;
            client->unread = NULL;
            return true;
        }
        if (reading.reader.left > 0)
            reactor_after_callback(client->context);
    }
    reading.client = NULL;
    client->unread = NULL;
    if (client->backlog.unmeasured > 0)
        backlog_measure(client);
    if (error != ERROR_OK)
        on_invalid_frame(client);
    return is_secret;
}

bool client_dispatch_frame(struct weft_client *client, struct span frame)
{
    struct reader reader;
    struct envelope envelope;
    reader_init(&reader, frame);
    enum error error = envelope_decode(&reader, CHANNEL_CLIENT, &envelope);
    struct transport *transport = &client_connection(client, client->reading_from)->transport;
    client->last_seen_ns = reactor_now_ns();
    if (transport->frame_ns == 0)
        transport->frame_ns = client->last_seen_ns;
    reactor_before_callbacks(client->context, client->last_seen_ns);
    if (error == ERROR_OK || error == ERROR_VERSION_MISMATCH)
        return receive_messages(client, reader_rest(&reader));
    on_invalid_frame(client);
    return false;
}

static void free_pending(struct pending_input *pending)
{
    explicit_bzero(pending->data, pending->bytes); /* it may have credentials */
    free(pending->data);
}

void client_dispatch_pending(struct weft_client *client)
{
    __attribute__((cleanup(free_pending))) struct pending_input pending = client->pending;
    client->pending = (struct pending_input){0};
    reactor_before_callbacks(client->context, reactor_now_ns());
    bool is_disconnected = client->reading_from == SLOT_FORMER && client->migration == NULL;
    if (!is_disconnected && !must_stop_reading(client))
        (void)receive_messages(client, span_of(pending.data, pending.bytes));
    client->reading_from = SLOT_CURRENT;
}

static int receive_frames(struct weft_client *client, int frames_max)
{
    int frames = 0;
    __attribute__((cleanup(transport_free_frame))) zmq_msg_t frame;
    (void)zmq_msg_init(&frame);
    while (frames < frames_max && transport_receive(&client->connection.transport, &frame)) {
        frames++;
        if (client_dispatch_frame(client, span_of(zmq_msg_data(&frame), zmq_msg_size(&frame))))
            explicit_bzero(zmq_msg_data(&frame), zmq_msg_size(&frame));
        reactor_claim(client->context);
        if (client->is_destroyed || client->is_closing)
            break;
    }
    return frames;
}

static bool has_transport(const struct weft_client *client)
{
    return !client->is_destroyed && !client->is_closing &&
           client->connection.transport.state != TRANSPORT_NONE;
}

/* Returns whether there is more to do at once after transport_check. */
static bool is_unfinished(const struct weft_client *client)
{
    return client->connection.transport.has_more ||
           (client->state == CLIENT_OPEN && client->connection.transport.state == TRANSPORT_UP &&
            !send_buffer_is_empty(&client->connection.buffer));
}

/* Receives, sends, and ends with transport_check. The number of frames per check doubles, so a
 * single frame costs one check and many cost few. What the callbacks send is flushed together,
 * because a frame costs as much as hundreds of small messages. */
static void exchange_frames(struct weft_client *client)
{
    int at_once = client->is_woken ? 1 : 0;
    int total = 0;
    client->is_woken = false;
    for (;;) {
        total += receive_frames(client, at_once);
        if (!has_transport(client))
            return;
        if (client->state == CLIENT_OPEN) {
            client_flush_acks(client);
            connection_grant(client, &client->connection);
            (void)send_buffer_flush(&client->connection.buffer, &client->connection.transport);
            client->context->hold_until_ns = 0;
        }
        transport_check(&client->connection.transport);
        if (client->connection.transport.state == TRANSPORT_LOST) {
            if (finish_updates(client))
                session_on_connection_lost(client);
            return;
        }
        if (!is_unfinished(client))
            return;
        if (total >= POLL_FRAMES_MAX)
            break;
        at_once = at_once == 0 ? 1 : at_once < FRAMES_AT_ONCE_MAX ? at_once * 2 : at_once;
    }
    client->is_woken = true;
    reactor_make_ready(client->context, client);
}

static void receive_former(struct weft_client *client)
{
    __attribute__((cleanup(transport_free_frame))) zmq_msg_t frame;
    (void)zmq_msg_init(&frame);
    client->reading_from = SLOT_FORMER;
    for (int i = 0;
         i < POLL_FRAMES_MAX && !migration_is_aborted(client) && !client->migration->is_over &&
         transport_receive(&client->migration->former.transport, &frame);
         i++) {
        client->migration->last_seen_ns = reactor_now_ns();
        if (client_dispatch_frame(client, span_of(zmq_msg_data(&frame), zmq_msg_size(&frame))))
            explicit_bzero(zmq_msg_data(&frame), zmq_msg_size(&frame));
        reactor_claim(client->context);
    }
    client->reading_from = SLOT_CURRENT;
}

static void poll_former(struct weft_client *client)
{
    if (client->migration->scout != NULL)
        return;
    receive_former(client);
    if (!migration_is_aborted(client))
        migration_merge_advance(client, false);
    if (migration_is_aborted(client))
        return;
    struct connection *former = &client->migration->former;
    client_flush_acks(client);
    connection_grant(client, former);
    (void)send_buffer_flush(&former->buffer, &former->transport);
    transport_check(&former->transport);
    if (client->migration->is_over || former->transport.state == TRANSPORT_LOST)
        migration_end_former(client);
    else if (former->transport.has_more ||
             (former->transport.state == TRANSPORT_UP && !send_buffer_is_empty(&former->buffer)))
        reactor_make_ready(client->context, client);
}

static void poll_attempts(struct weft_client *client)
{
    if (client->dialer.parked_count > 0)
        session_poll_parked(client);
    if (client->state == CLIENT_RESOLVING)
        session_on_resolved(client);
    if (client->state == CLIENT_DIALING) {
        transport_check(&client->connection.transport);
        if (client->connection.transport.state == TRANSPORT_UP)
            session_send_hello(client);
        else if (client->connection.transport.state == TRANSPORT_LOST)
            session_on_connection_lost(client);
    }
}

/* Starts the next request or login that waits in a limiter. Returns false if there is none. */
static bool start_turn(struct weft_client *client, uint64_t now_ns)
{
    __attribute__((cleanup(concurrency_end_turn))) struct turn turn = {0};
    shutdown_check_limit(client, now_ns);
    if (!client_accepts_calls(client) || !concurrency_next(client, now_ns, &turn))
        return false;
    if (turn.kind == HANDLER_AUTHENTICATION)
        logins_start_turn(client, &turn);
    else
        handlers_start_turn(client, &turn);
    return !client->is_destroyed;
}

/* Starts waiting requests and logins. If their callbacks take long, the rest follows in the next
 * poll, which first sends the responses and reads the CANCELs. */
static void start_waiting(struct weft_client *client)
{
    uint64_t now_ns = reactor_now_ns(), until_ns = now_ns + REACTOR_STALL_NS;
    reactor_before_callbacks(client->context, now_ns);
    client->concurrency.has_blocked = false; /* this poll has sent and read */
    while (start_turn(client, now_ns)) {
        reactor_after_callback(client->context);
        now_ns = reactor_now_ns();
        if (now_ns >= until_ns || client->concurrency.has_blocked) {
            client->is_woken = true;
            reactor_make_ready(client->context, client);
            return;
        }
    }
}

void client_dispatch_poll(struct weft_client *client)
{
    reactor_claim(client->context);
    if (client->is_disowned && client->state != CLIENT_CLOSED) {
        session_close(client);
        return;
    }
    if (client->closing.is_begun && client->state != CLIENT_CLOSED) {
        poll_attempts(client);
        if (client->state == CLIENT_GREETING || client->state == CLIENT_CLOSING)
            session_close_poll(client);
        return;
    }
    if (client->inbox.is_releasing)
        inbox_release(client);
    if (client->pending.bytes > 0 && !client->is_destroyed)
        client_dispatch_pending(client);
    if (client->streams.ready.first != nullptr && !client->is_destroyed)
        stream_reader_poll(client);
    if (client->migration != NULL)
        poll_former(client);
    if (client->is_destroyed)
        return;
    migration_update_quorum_search(client);
    poll_attempts(client);
    if (client->concurrency.is_report_due && client->state == CLIENT_OPEN)
        handlers_report_occupied(client);
    if (client->state == CLIENT_GREETING || client->state == CLIENT_OPEN)
        exchange_frames(client);
    if (client->concurrency.ready.first != NULL && !client->is_destroyed)
        start_waiting(client);
    if (client->handlers.has_stopped && !client->is_destroyed && client_accepts_calls(client))
        handlers_end_stopped(client);
    if (client->shutdown.state == SHUTDOWN_DRAINING && !client->is_destroyed)
        shutdown_advance(client);
    if (client->is_closing && !client->is_destroyed && client->state != CLIENT_CLOSED)
        session_close(client);
}
