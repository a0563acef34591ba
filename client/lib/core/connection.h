/* connection.h - a connection to a node: transport, send buffer and credit-based flow control.
 * A client has one, or two during a migration (migration.h). */
#ifndef WEFT_CLIENT_LIB_CORE_CONNECTION_H
#define WEFT_CLIENT_LIB_CORE_CONNECTION_H

#include "client/lib/core/send_buffer.h"
#include "client/lib/net/transport.h"
#include "proto/envelope.h"
#include "proto/kind.h"

struct weft_client;

/* The credit granted to the node, and how much of it is used. */
struct client_credit {
    uint64_t received_seq;
    uint64_t granted_seq; /* received_seq in the last GRANT */
    uint64_t bytes;       /* received since then */
};

/* Frames read from one connection before the next client is polled. */
enum { POLL_FRAMES_MAX = 64 };

struct connection {
    struct transport transport;
    struct send_buffer buffer;
    struct client_credit credit;
    uint64_t caught_up_ns;  /* when all that had arrived was last known to be read */
    uint32_t eager_flushes; /* so many more responses leave before the next handler starts */
};

/* Counts a received message if it uses credit. */
static inline void connection_count(struct connection *connection, const struct message *message)
{
    struct client_credit *credit = &connection->credit;
    if (!kind_is_numbered(message->kind))
        return;
    credit->received_seq++;
    credit->bytes += MESSAGE_HEADER_BYTES + message->fields.bytes + message->body.bytes;
}

/* Queues a keepalive PING on the current connection. */
void connection_ping(struct weft_client *client);

/* Queues a GRANT if enough has been received since the last one. */
void connection_grant(struct weft_client *client, struct connection *connection);

/* Sends the finished responses and reads ahead, unless nothing can have arrived since the current
 * frame. `unread` is the rest of that frame. Runs no callback. */
void connection_catch_up(struct weft_client *client, struct connection *connection,
                         struct span unread);

/* Does the same unconditionally. */
void connection_exchange(struct weft_client *client, struct connection *connection,
                         struct span unread);

/* Sends the finished responses before a handler starts, if one has blocked recently. Otherwise the
 * response of a fast handler would wait in its batch while the next one blocks. */
static inline void connection_flush_eagerly(struct connection *connection)
{
    if (connection->eager_flushes == 0 || send_buffer_is_empty(&connection->buffer))
        return;
    connection->eager_flushes--;
    (void)send_buffer_flush(&connection->buffer, &connection->transport);
}

/* Returns the buffer for a write or a command by ID, which a migration may hold back to keep them
 * in order. */
struct send_buffer *connection_write_buffer(struct weft_client *client);

/* Counts a completed write of the former connection. The last one releases the held writes. */
void connection_on_former_write_done(struct weft_client *client);

#endif
