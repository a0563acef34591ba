/* connection.c - flow control, pings and write ordering for a client's connections. */
#include "client/lib/core/connection.h"

#include "client/lib/client.h"
#include "client/lib/core/reactor.h"
#include "client/lib/session/migration.h"

enum {
    /* A node retains what it sent in a resumable session until the client acknowledges it, so the
     * client sends a GRANT of about 30 bytes at least every 64 messages. */
    ACK_MESSAGES_MAX = 64,
    ACK_BYTES_MAX = 64 * 1024,
    /* Read ahead beyond the window's bytes, for each of its messages: the overhead of a frame, and
     * control messages, which use no credit. */
    AHEAD_SPARE_BYTES = 256,
    /* A callback this long counts as blocking. Fast ones reach a tick of the coarse clock. */
    BLOCKED_NS = 12000000,
    /* Few enough that a process which was merely preempted soon batches its responses again. */
    EAGER_FLUSHES = 32,
};

/* Sends GRANT: the last message received, and how much more may come. Not inlined, because its
 * stack frame would slow down connection_grant, which runs on every poll. */
__attribute__((noinline)) static void send_grant(const struct weft_client *client,
                                                 struct connection *connection)
{
    struct client_credit *credit = &connection->credit;
    const struct client_grant grant = {
        .received_seq = credit->received_seq,
        .messages_limit = client->options.grant_messages,
        .bytes_limit = client->options.grant_bytes,
    };
    if (!send_buffer_put(&connection->buffer, &client_grant_schema, &grant, KIND_CREDIT, 0,
                         (struct span){0}))
        return;
    credit->granted_seq = credit->received_seq;
    credit->bytes = 0;
}

void connection_ping(struct weft_client *client)
{
    struct connection *connection = &client->connection;
    (void)send_buffer_put(&connection->buffer, NULL, NULL, KIND_PING, 1, (struct span){0});
    if (connection->credit.received_seq != connection->credit.granted_seq)
        send_grant(client, connection); /* lets the node free an idle session's messages */
    reactor_make_ready(client->context, client);
}

void connection_grant(struct weft_client *client, struct connection *connection)
{
    const struct client_credit *credit = &connection->credit;
    uint64_t messages = credit->received_seq - credit->granted_seq;
    bool is_ack_due =
        client->has_session && (messages >= ACK_MESSAGES_MAX || credit->bytes >= ACK_BYTES_MAX);
    if (!is_ack_due && messages < client->options.grant_messages / 2 &&
        credit->bytes < client->options.grant_bytes / 2)
        return;
    send_grant(client, connection);
}

void connection_catch_up(struct weft_client *client, struct connection *connection,
                         struct span unread)
{
    struct transport *transport = &connection->transport;
    uint64_t now_ns = reactor_callback_ns(client->context);
    bool was_stalled = client->context->stalled_ns > connection->caught_up_ns;
    if ((was_stalled || now_ns > transport->frame_ns + REACTOR_STALL_NS) &&
        now_ns > connection->caught_up_ns + BLOCKED_NS)
        connection->eager_flushes = EAGER_FLUSHES;
    connection->caught_up_ns = now_ns;
    if (now_ns == transport->frame_ns && !transport_may_have_more(transport, was_stalled))
        return;
    connection_exchange(client, connection, unread);
}

void connection_exchange(struct weft_client *client, struct connection *connection,
                         struct span unread)
{
    struct transport *transport = &connection->transport;
    if (transport->state == TRANSPORT_FULL)
        transport_check(transport);
    (void)send_buffer_flush(&connection->buffer, transport);
    transport_read_ahead(transport, unread, reactor_now_ns(),
                         client->options.grant_bytes +
                             (size_t)client->options.grant_messages * AHEAD_SPARE_BYTES);
}

struct send_buffer *connection_write_buffer(struct weft_client *client)
{
    const struct migration *migration = client->migration;
    return migration != NULL && migration->pending_writes > 0 ? &client->migration->held
                                                              : &client->connection.buffer;
}

void connection_on_former_write_done(struct weft_client *client)
{
    struct migration *migration = client->migration;
    if (migration == NULL || migration->pending_writes == 0 || --migration->pending_writes > 0)
        return;
    send_buffer_append(&client->connection.buffer, &migration->held);
    reactor_make_ready(client->context, client);
}
